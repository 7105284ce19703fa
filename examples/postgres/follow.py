#!/usr/bin/env python3
"""Keeps the PostgreSQL table `answers` equal to the merged table. Needs `pip install psycopg`.

    follow.py 'dbname=shop' 'http://localhost:18180/v1/table/changes?prefix=geo://'

With the URLs of several nodes, it continues at the next one if a node fails.
It may be killed at any moment. STEMEDB_ACCESS_KEY has the key, where one is needed.
"""

import json
import os
import re
import sys
import time
from http.client import HTTPException
from itertools import cycle
from typing import Any
from urllib.error import HTTPError
from urllib.parse import urlsplit
from urllib.request import Request, urlopen

import psycopg

SCHEMA = """
create table if not exists answers (subject text not null, period jsonb, cells jsonb not null);
create index if not exists answers_subject on answers (subject);
create table if not exists answers_cursor (cursor text not null);
alter table answers_cursor add column if not exists query text
"""
INSERT = "insert into answers select * from jsonb_populate_recordset(null::answers, %s)"
MISTYPED = (
    "the new URL selects no rows or an empty column, so the copy is left as it was; "
    "if the URL is right, run `delete from answers_cursor` and start again"
)


def as_jsonb(rows: list[Any]) -> str:
    """Return JSON with U+FFFD for each NUL, which PostgreSQL cannot store."""
    return re.sub(r"(\\\\)|\\u0000", lambda found: found[1] or "\ufffd", json.dumps(rows))


class TableCopy:
    """The table `answers`. Readers never see a part of a reload or of a merge."""

    def __init__(self, database: psycopg.Connection[Any], query: str) -> None:
        database.execute(SCHEMA)
        stored = database.execute("select cursor, query from answers_cursor").fetchone()
        database.commit()
        self.database, self.query = database, query
        self.cursor: str | None = stored[0] if stored else None
        self.is_query_new = stored is not None and stored[1] not in (None, query)
        self.is_reloading = self.is_merging = False
        self.is_catching_up = True
        self.warnings: set[str] = set()

    def apply(self, batch: dict[str, Any]) -> None:
        """Store the changes and their cursor, or neither."""
        execute = self.database.execute
        self.is_merging |= "unfinished_merge" in batch.get("gaps", ())
        if batch.get("reset"):
            self.is_reloading = True
            execute("delete from answers")
            if "unfinished_merge" in batch.get("gaps", ()) and not self.is_query_new:
                # An erasure cannot wait for a merge that may never finish.
                execute("delete from answers_cursor")
                self.database.commit()
        latest = {change["subject"]: change["rows"] for change in batch["changes"]}
        execute("delete from answers where subject = any(%s)", [list(latest)])
        execute(INSERT, [as_jsonb([row for rows in latest.values() for row in rows])])
        self.cursor = batch["cursor"]
        self.warn(batch)
        if (self.is_reloading or self.is_merging or self.is_catching_up) and not batch["current"]:
            return
        # With an unchanged query, a reset may follow an erasure, and must reach the copy.
        if self.is_reloading and self.is_query_new and (batch.get("absent") or self.is_empty()):
            sys.exit(MISTYPED)
        execute("delete from answers_cursor")
        execute("insert into answers_cursor values (%s, %s)", [self.cursor, self.query])
        self.database.commit()
        self.is_reloading = self.is_merging = self.is_catching_up = self.is_query_new = False

    def is_empty(self) -> bool:
        return self.database.execute("select 1 from answers limit 1").fetchone() is None

    def warn(self, batch: dict[str, Any]) -> None:
        warnings = {f"no value holds for {name}" for name in batch.get("absent", ())}
        warnings |= {f"the table has gaps: {reason}" for reason in batch.get("gaps", ())}
        for warning in sorted(warnings - self.warnings):
            print(warning, file=sys.stderr)
        self.warnings |= warnings


def follow(copy: TableCopy, url: str) -> None:
    """Apply batches until the node sends no more."""
    request = Request(url, headers={"Accept": "application/x-ndjson"})
    if key := os.environ.get("STEMEDB_ACCESS_KEY"):
        request.add_unredirected_header("Authorization", f"Bearer {key}")
    if copy.cursor:
        request.add_header("Last-Event-ID", copy.cursor)
    # The missed changes may include a whole merge, which no gap marks any more.
    copy.is_catching_up = True
    with urlopen(request, timeout=30) as lines:
        for batch in map(json.loads, filter(bytes.strip, lines)):
            copy.apply(batch)
            if "error" in batch:
                raise HTTPException(batch["error"])


def main(connection: str, *urls: str) -> None:
    query, *others = {urlsplit(url).query for url in urls}
    if others:
        sys.exit("all URLs must have the same parameters")
    copy = TableCopy(psycopg.connect(connection), query)
    for url in cycle(urls):
        try:
            follow(copy, url)
        except (OSError, HTTPException, json.JSONDecodeError) as error:
            if isinstance(error, HTTPError) and error.code < 429:
                sys.exit(error.read().decode())
            print(f"{urlsplit(url).netloc}: {error}", file=sys.stderr)
        time.sleep(1)


if __name__ == "__main__":
    if len(sys.argv) < 3:
        sys.exit(__doc__)
    main(*sys.argv[1:])

#!/usr/bin/env python3
"""Keeps the PostgreSQL table `answers` equal to the merged table. Needs `pip install psycopg`.

    follow.py 'dbname=shop' 'http://localhost:18180/v1/table/changes?prefix=geo://'

It may be killed at any moment. STEMEDB_ACCESS_KEY has the key, where one is needed.
"""

import json
import os
import re
import sys
import time
from http.client import HTTPException
from typing import Any
from urllib.error import HTTPError
from urllib.request import Request, urlopen

import psycopg

SCHEMA = """
create table if not exists answers (subject text not null, period jsonb, cells jsonb not null);
create index if not exists answers_subject on answers (subject);
create table if not exists answers_cursor (cursor text not null)
"""
INSERT = "insert into answers select * from jsonb_populate_recordset(null::answers, %s)"


def as_jsonb(rows: list[Any]) -> str:
    """Return JSON with U+FFFD for each NUL, which PostgreSQL cannot store."""
    return re.sub(r"(\\\\)|\\u0000", lambda found: found[1] or "\ufffd", json.dumps(rows))


def apply(database: psycopg.Connection[Any], batch: dict[str, Any]) -> None:
    """Store the changes and their cursor, or neither."""
    latest = {change["subject"]: change["rows"] for change in batch["changes"]}
    with database.transaction():
        if batch.get("reset"):
            database.execute("delete from answers")
        database.execute("delete from answers where subject = any(%s)", [list(latest)])
        database.execute(INSERT, [as_jsonb([row for rows in latest.values() for row in rows])])
        database.execute("delete from answers_cursor")
        database.execute("insert into answers_cursor values (%s)", [batch["cursor"]])


def follow(database: psycopg.Connection[Any], url: str) -> None:
    """Apply batches until the node sends no more."""
    headers = {"Accept": "application/x-ndjson"}
    if key := os.environ.get("STEMEDB_ACCESS_KEY"):
        headers["Authorization"] = f"Bearer {key}"
    for (cursor,) in database.execute("select cursor from answers_cursor"):
        headers["Last-Event-ID"] = cursor
    with urlopen(Request(url, headers=headers), timeout=30) as lines:
        for line in lines:
            apply(database, json.loads(line))


def main(connection: str, url: str) -> None:
    database = psycopg.connect(connection, autocommit=True)
    database.execute(SCHEMA)
    while True:
        try:
            follow(database, url)
        except (OSError, HTTPException, json.JSONDecodeError) as error:
            if isinstance(error, HTTPError) and error.code < 429:
                sys.exit(error.read().decode())
            print(error, file=sys.stderr)
        time.sleep(1)


if __name__ == "__main__":
    if len(sys.argv) != 3:
        sys.exit(__doc__)
    main(*sys.argv[1:])

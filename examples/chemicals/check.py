#!/usr/bin/env python3
"""Imports the table into a new node, kills the import midway, goes on, and imports it once more.

    examples/chemicals/check.py data/chemicals.csv

Fails unless the node has each row exactly once, and the last import changes nothing. 2 min.
"""

import csv
import json
import subprocess
import sys
import tempfile
from collections import Counter
from pathlib import Path

sys.path.append(str(Path(__file__).resolve().parents[2] / "tests/trials"))
from nodes import FJALL, Processes, fail, find_stemedb, get, run, start_alone, until, url

MAPPING = (
    "--subject",
    "chem://{cas}",
    "--predicate",
    "{property}",
    "--value",
    "value",
    "--source",
    "{source}",
)
PATIENCE_S = 900


def stored(port: int) -> float:
    """How many claims the node has taken."""
    metrics = get(port, "/metrics")[1].decode().splitlines()
    return sum(
        float(line.split()[-1]) for line in metrics if line.startswith("stemedb_assertions_total")
    )


def main() -> None:
    program, table = find_stemedb(), Path(sys.argv[1])
    with table.open() as file:
        rows = Counter(
            (f"chem://{row['cas']}", row["property"], float(row["value"]), row["source"])
            for row in csv.DictReader(file)
        )
    with (
        tempfile.TemporaryDirectory(prefix="stemedb-chemicals-") as work,
        Processes(Path(work)) as processes,
    ):
        port = start_alone(program, processes, "node", FJALL)["BIND"]
        command = (
            program,
            "import",
            table,
            *MAPPING,
            "--json",
            "--url",
            url(port),
            "--key-dir",
            f"{work}/keys",
        )
        with subprocess.Popen(command) as first:
            until(
                "a third is stored",
                lambda: None if stored(port) > len(rows) / 3 else "less is",
                processes,
            )
            first.kill()
        rest, again = (json.loads(run(*command, patience_s=PATIENCE_S)) for _ in range(2))
        print(f"after the kill: {rest}\nonce more: {again}")
        records = [
            json.loads(line) for line in get(port, "/v1/records", PATIENCE_S)[1].splitlines()
        ]
    if not 0 < rest["created"] < len(rows) or again["existing"] != len(rows):
        fail("the counts of the imports are wrong")
    titles = {
        record["authors"][0]: record["title"] for record in records if record["kind"] == "source"
    }
    claims = Counter(
        (
            record["subject"],
            record["predicate"],
            record["object"]["value"],
            titles[record["authors"][0]],
        )
        for record in records
        if record["kind"] != "source"
    )
    if claims != rows:
        fail(f"missing: {list(rows - claims)[:3]}; too much: {list(claims - rows)[:3]}")
    several = sum(count > 1 for count in Counter(claim[:2] for claim in claims).values())
    print(
        f"{len(claims):,} claims of {len(titles)} sources, as in the table; "
        f"{several:,} questions have several"
    )


if __name__ == "__main__":
    main()

#!/usr/bin/env python3
"""Time and memory of `stemedb import`.

The same rows as lines of claims and as CSV, each into a new node.

bench/imports.py                                a million rows; 3 min
bench/imports.py --rows 10000000 --only csv     15 min, and 12 GB of disk
"""

import argparse
import os
import shutil
import signal
import subprocess
import sys
import tempfile
import time
from pathlib import Path

sys.path.append(str(Path(__file__).resolve().parents[1] / "tests/trials"))
from nodes import FJALL, Processes, fail, find_stemedb, make_claims, start_alone, url


def main() -> None:
    arguments = argparse.ArgumentParser(
        description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    arguments.add_argument("--rows", type=int, default=1_000_000)
    arguments.add_argument("--only", choices=("ndjson", "csv"))
    arguments.add_argument(
        "--again", action="store_true", help="imports each file twice: then its source is known"
    )
    options = arguments.parse_args()
    program = find_stemedb()
    with (
        tempfile.TemporaryDirectory(prefix="stemedb-imports-") as work,
        Processes(Path(work)) as processes,
    ):
        for form in [options.only] if options.only else ["ndjson", "csv"]:
            file = processes.work / f"rows.{form}"
            (make_table if form == "csv" else make_claims)(file, "bench://row", options.rows)
            port = start_alone(program, processes, form, FJALL)["BIND"]
            command = [
                program,
                "import",
                file,
                "--yes",
                "--json",
                "--url",
                url(port),
                "--key-dir",
                f"{work}/{form}-keys",
            ]
            measure(form, command)
            if options.again:
                measure(f"{form} again", command)
            processes.end(form, signal.SIGKILL)
            shutil.rmtree(processes.work / form)


def measure(name: str, command: list[str | Path]) -> None:
    """Runs an import, and prints its time and memory."""
    begun = time.monotonic()
    importing = subprocess.Popen(command)
    _, status, used = os.wait4(importing.pid, 0)
    if status != 0:
        fail(f"the import failed: {name}")
    print(
        f"{name}: {time.monotonic() - begun:.1f} s, "
        f"{used.ru_maxrss / 1024:.0f} MiB for the command",
        flush=True,
    )


def make_table(out: Path, subject: str, count: int) -> None:
    """The claims of `make_claims`, as CSV."""
    with out.open("w") as table:
        table.write("subject,number,source\n")
        table.writelines(f"{subject}/{number},{number},probe\n" for number in range(count))


if __name__ == "__main__":
    main()

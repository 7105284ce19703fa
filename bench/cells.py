#!/usr/bin/env python3
"""Fills one node with a million cells at a time, and prints what a cell costs at each size.

Each file is a source of its own, with new rows of five words and five numbers. Time, disk space
and peak memory are totals so far, divided by the cells so far.

    STEMEDB=~/.cargo/bin/stemedb bench/cells.py --millions 10
"""

import argparse
import csv
import random
import sys
import tempfile
import time
from pathlib import Path

sys.path.append(str(Path(__file__).resolve().parents[1] / "tests/trials"))
from nodes import Processes, find_stemedb, peak_mib, run, start_alone, url

CELLS_A_FILE = 1_000_000
TEXTS = [f"text_{number}" for number in range(5)]
NUMBERS = [f"number_{number}" for number in range(5)]
ROWS_A_FILE = CELLS_A_FILE // len(TEXTS + NUMBERS)
WORDS = 5_000
PATIENCE_S = 3_600


def main() -> None:
    arguments = argparse.ArgumentParser(
        description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    arguments.add_argument("--millions", type=int, default=10, help="default %(default)s")
    arguments.add_argument("--engine", choices=("sled", "fjall"), default="sled")
    options = arguments.parse_args()
    program = find_stemedb()
    chance = random.Random(0)
    words = ["".join(chance.choices("dfklmnprst", k=8)) for _ in range(WORDS)]
    with tempfile.TemporaryDirectory() as work, Processes(Path(work)) as processes:
        ports = start_alone(program, processes, "node", {"STEMEDB_INDEX_ENGINE": options.engine})
        settings = {"STEMEDB_URL": url(ports["BIND"]), "STEMEDB_KEY_DIR": f"{work}/keys"}
        file = Path(work, "rows.csv")
        seconds = 0.0
        for number in range(options.millions):
            save_rows(file, number * ROWS_A_FILE, words, chance)
            flags = ("--subject", "item://{id}", "--source", f"source-{number}")
            began = time.monotonic()
            run(program, "import", file, *flags, settings=settings, patience_s=PATIENCE_S)
            took = time.monotonic() - began
            seconds += took
            cells = (number + 1) * CELLS_A_FILE
            memory_mib = peak_mib(processes.running["node"].pid)
            print(
                f"{cells:,} cells, the last million in {took:.0f} s; a cell took"
                f" {seconds * 1e6 / cells:.0f} us, {disk_bytes(Path(work, 'node')) / cells:.0f}"
                f" bytes of disk and {memory_mib * 2**20 / cells:.0f} bytes of memory"
                f" ({memory_mib:.0f} MiB)",
                flush=True,
            )


def save_rows(file: Path, first_id: int, words: list[str], chance: random.Random) -> None:
    with file.open("w", newline="") as lines:
        writer = csv.writer(lines)
        writer.writerow(["id", *TEXTS, *NUMBERS])
        for number in range(first_id, first_id + ROWS_A_FILE):
            numbers = [chance.randrange(100_000, 1_000_000) for _ in NUMBERS]
            writer.writerow([f"{number:08}", *chance.choices(words, k=len(TEXTS)), *numbers])


def disk_bytes(folder: Path) -> int:
    """The blocks that the files occupy. The node may delete a file while they are counted."""
    blocks = 0
    for file in folder.rglob("*"):
        try:
            blocks += file.stat().st_blocks
        except FileNotFoundError:
            continue
    return blocks * 512


if __name__ == "__main__":
    main()

#!/usr/bin/env python3
"""Imports a million cells into three nodes, erases them, and prints how long they stay.

STEMEDB=~/.cargo/bin/stemedb bench/erasure.py --by import
"""

import argparse
import random
import subprocess
import sys
import tempfile
import time
from pathlib import Path

sys.path.append(str(Path(__file__).resolve().parents[1] / "tests/trials"))
from cells import PATIENCE_S, WORDS, disk_bytes, save_rows
from nodes import (
    Cluster,
    Processes,
    environment,
    fail,
    find_stemedb,
    get,
    peak_mib,
    run,
    until,
    url,
)

NODES = range(3)
# Every erased word begins with this, and nothing else in the nodes' files does.
MARK = "quill"
TARGETS = {"import": ["--import", "rows-1"], "prefix": ["--prefix", "item://"]}


def main() -> None:
    arguments = argparse.ArgumentParser(
        description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    arguments.add_argument("--by", choices=TARGETS, default="import")
    arguments.add_argument("--engine", choices=("sled", "fjall"), default="sled")
    options = arguments.parse_args()
    chance = random.Random(0)
    words = [MARK + "".join(chance.choices("dfklmnprst", k=4)) for _ in range(WORDS)]
    with tempfile.TemporaryDirectory() as work, Processes(Path(work)) as processes:
        nodes = Cluster(find_stemedb(), processes, 3, more={"STEMEDB_INDEX_ENGINE": options.engine})
        nodes.found()
        settings = {
            "STEMEDB_URL": url(nodes.ports[0]["BIND"]),
            "STEMEDB_ADMIN_URL": url(nodes.ports[0]["ADMIN"]),
            "STEMEDB_KEY_DIR": f"{work}/keys",
        }
        empty = disk_mib(nodes)
        file = Path(work, "rows.csv")
        save_rows(file, 0, words, chance)
        began = time.monotonic()
        flags = ("--subject", "item://{id}", "--source", "rows")
        run(nodes.program, "import", file, *flags, settings=settings, patience_s=PATIENCE_S)
        took = time.monotonic() - began
        nodes.rest(PATIENCE_S)
        reads = ["/v1/table?prefix=item://&limit=10", f"/v1/search?q={words[0]}"]
        until(
            "all is indexed", lambda: answers(nodes, reads, has_mark=False), processes, PATIENCE_S
        )
        filled = disk_mib(nodes)
        print(f"import: {took:.0f} s, {filled - empty:.0f} MiB of disk, {take_peak_mib(nodes)}")
        erase(nodes, TARGETS[options.by], settings, reads)
        freed = filled - disk_mib(nodes)
        print(f"freed {freed:.0f} MiB ({freed / (filled - empty):.0%}), {take_peak_mib(nodes)}")


def erase(nodes: Cluster, target: list[str], settings: dict[str, str], reads: list[str]) -> None:
    """Erases the cells, and prints when they have left all answers, and all files."""
    began = time.monotonic()
    command = [nodes.program, "record", "erase", *target, "--yes"]
    with subprocess.Popen(command, env=environment(settings), stdout=subprocess.DEVNULL) as erasure:
        shown = until("no answer has them", lambda: answers(nodes, reads, True), nodes.processes)
        print(f"gone from all answers after {shown:.1f} s", flush=True)
    if erasure.returncode != 0:
        fail("the erasure failed")
    took = time.monotonic() - began
    search = ["grep", "-rlF", MARK, *map(nodes.folder, NODES)]
    if files := subprocess.run(search, capture_output=True, text=True, check=False).stdout:
        fail(f"erased values remain in {files}")
    print(f"gone from all files after {took:.0f} s")


def answers(nodes: Cluster, reads: list[str], has_mark: bool) -> list[str]:
    """The reads that fail at some node, or that do or do not show a cell, as `has_mark` says."""
    found = []
    for node in NODES:
        for path in reads:
            status, body = get(nodes.ports[node]["BIND"], path, patience_s=30)
            if status != 200 or (b'"item://0' in body) == has_mark:
                found.append(f"{path} at node {node}: {status}")
    return found


def disk_mib(nodes: Cluster) -> float:
    return sum(disk_bytes(nodes.folder(node)) for node in NODES) / 2**20


def take_peak_mib(nodes: Cluster) -> str:
    """Describes the most memory that any node has had since the previous call."""
    peak = max(peak_mib(nodes.pid(node)) for node in NODES)
    for node in NODES:
        Path(f"/proc/{nodes.pid(node)}/clear_refs").write_text("5")
    return f"up to {peak:.0f} MiB of memory on a node"


if __name__ == "__main__":
    main()

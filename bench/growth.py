#!/usr/bin/env python3
"""Compares the cost of writes and questions in two clusters, one with ten times the claims.

Each has three nodes and is filled by `stemedb import`. wrk then loads them in turn, as in
`installed.py`. Questions are drawn at random from all that a cluster has.

    STEMEDB=~/.cargo/bin/stemedb bench/growth.py --claims 2000000 --engine fjall
"""

import argparse
import contextlib
import json
import statistics
import sys
import tempfile
import time
from collections.abc import Iterator
from pathlib import Path

sys.path.append(str(Path(__file__).resolve().parents[1] / "tests/trials"))
from installed import ASSERT, QUERY, RIVALS, sign_round, wrk
from nodes import Cluster, Processes, find_stemedb, peak_mib, run, url


def main() -> None:
    arguments = argparse.ArgumentParser(
        description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    arguments.add_argument("--claims", type=int, default=1_000_000, help="default %(default)s")
    arguments.add_argument("--engine", choices=("sled", "fjall"), default="sled")
    arguments.add_argument("--rounds", type=int, default=3, help="default %(default)s")
    options = arguments.parse_args()
    writes: list[float] = []
    questions: list[float] = []
    with contextlib.ExitStack() as stack:
        sizes = (options.claims, options.claims // 10)
        clusters = [stack.enter_context(filled(size, options.engine)) for size in sizes]
        for number in range(options.rounds):
            for size, nodes in zip(sizes, clusters):
                sign_round(nodes, number)
                writes.append(wrk(nodes, ASSERT.format(work=nodes.processes.work)).cpu_us)
                questions.append(wrk(nodes, QUERY.format(questions=size // RIVALS)).cpu_us)
    for what, costs in (("write", writes), ("question", questions)):
        large, small = costs[::2], costs[1::2]
        ratios = [one / other for one, other in zip(large, small)]
        print(
            f"a {what}: {statistics.median(small):.0f} and {statistics.median(large):.0f} us,"
            f" {statistics.median(ratios):.2f} times ({min(ratios):.2f} to {max(ratios):.2f})"
        )


@contextlib.contextmanager
def filled(claims: int, engine: str) -> Iterator[Cluster]:
    with tempfile.TemporaryDirectory() as work, Processes(Path(work)) as processes:
        nodes = Cluster(find_stemedb(), processes, 3, more={"STEMEDB_INDEX_ENGINE": engine})
        nodes.found()
        file = Path(work, "claims.ndjson")
        with file.open("w") as lines:
            lines.writelines(claim(number) for number in range(claims))
        began = time.monotonic()
        node = url(nodes.ports[0]["BIND"])
        keys = {"STEMEDB_KEY_DIR": f"{work}/keys"}
        run(nodes.program, "--url", node, "import", file, settings=keys, patience_s=3_600)
        took = time.monotonic() - began
        nodes.rest()
        memory = max(peak_mib(nodes.pid(number)) for number in range(3))
        print(f"{claims:,} claims: imported in {took:.0f} s; a node took {memory:.0f} MiB")
        yield nodes


def claim(number: int) -> str:
    question, rival = divmod(number, RIVALS)
    value = {"type": "Text", "value": f"v{number % 3}"}
    fields = {"subject": f"q/{question}", "predicate": "p", "object": value, "source": f"s{rival}"}
    return json.dumps(fields) + "\n"


if __name__ == "__main__":
    main()

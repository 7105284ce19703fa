#!/usr/bin/env python3
"""What questions take while one of three nodes is away, beside what they take while none is.

Three nodes on loopback, claims spread over them, and `stemedb bench` with a thousand questions a
second in an open loop at all that are up. Then one node is killed, and the same is asked again. The
99th of a hundred answers is to take less than 10 ms.

A node that is built already can be named with STEMEDB.
"""

import argparse
import json
import statistics
import sys
import tempfile
from pathlib import Path

sys.path.append(str(Path(__file__).resolve().parents[1] / "tests/trials"))
from nodes import HOST, Cluster, Processes, fail, find_stemedb, run, say

SEED = 1  # of the claims: each run finds those of the first
AWAY = 2  # the node that is killed
P99_MS_MAX = 10
PATIENCE_S = 300  # for the claims to be written, and the questions


def main():
    arguments = argparse.ArgumentParser(
        description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    arguments.add_argument(
        "lenses",
        nargs="*",
        default=["authority", "skeptic"],
        metavar="LENS",
        help="default authority and skeptic",
    )
    arguments.add_argument(
        "--records", type=int, default=100_000, help="claims that are held (default %(default)s)"
    )
    arguments.add_argument(
        "--rate", type=int, default=1_000, help="questions a second (default %(default)s)"
    )
    arguments.add_argument(
        "--seconds", type=int, default=20, help="how long a round asks (default %(default)s)"
    )
    arguments.add_argument(
        "--rounds", type=int, default=3, help="how often each lens is asked (default %(default)s)"
    )
    arguments.add_argument("--json", action="store_true", help="for programs")
    options = arguments.parse_args()
    program = find_stemedb()
    with (
        tempfile.TemporaryDirectory(prefix="stemedb-away-") as work,
        Processes(Path(work)) as processes,
    ):
        cluster = Cluster(program, processes, 3)
        cluster.found()
        answers = {"three up": ask(cluster, options, range(3))}
        cluster.rest()
        cluster.kill(AWAY)
        answers["two up"] = ask(cluster, options, [node for node in range(3) if node != AWAY])
    if options.json:
        return print(json.dumps(answers))
    print(f"{'':12}{'':10}{'p50 ms':>10}{'p99 ms':>10}   of each round")
    for lens in options.lenses:
        for up, asked in answers.items():
            p50, p99 = ([round[which] for round in asked[lens]] for which in ("p50", "p99"))
            rounds = " ".join(f"{ms:.1f}" for ms in p99)
            print(
                f"{lens:12}{up:10}{statistics.median(p50):10.2f}"
                f"{statistics.median(p99):10.2f}   {rounds}"
            )
    slow = [
        lens
        for lens, rounds in answers["two up"].items()
        if statistics.median(round["p99"] for round in rounds) >= P99_MS_MAX
    ]
    if slow:
        fail(f"{P99_MS_MAX} ms or more with two nodes up: {', '.join(slow)}")


def ask(cluster, options, up):
    """How long the answers of each lens took in each round, in milliseconds; the lenses
    take turns."""
    urls = [f"http://{HOST}:{cluster.ports[node]['BIND']}" for node in up]
    taken = {lens: [] for lens in options.lenses}
    for _ in range(options.rounds):
        for lens, rounds in taken.items():
            say(f"{len(urls)} nodes up, {lens}")
            load = (
                "--mix",
                lens,
                "--rate",
                options.rate,
                "--seconds",
                options.seconds,
                "--records",
                options.records,
                "--seed",
                SEED,
            )
            said = run(
                cluster.program,
                "--json",
                "--url",
                urls[0],
                "bench",
                *load,
                "--nodes",
                ",".join(urls),
                patience_s=PATIENCE_S,
            )
            measured = json.loads(said)["runs"][0]
            if measured["failures"]:
                fail(f"questions failed: {measured['failures']}")
            rounds.append(measured["requests"][0]["latency_ms"])
    return taken


if __name__ == "__main__":
    main()

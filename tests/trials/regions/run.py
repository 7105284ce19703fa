#!/usr/bin/env python3
"""Runs six nodes in three distant zones, breaks them, and checks docs/guide/zones.md.

Each run founds a cluster across the distance, with three copies, access keys, and otherwise the
default settings. Clients never retry. The load balancer has the files of deploy/ for zones.

Exits 1 if a figure is beyond its limit or a run does not reach its end, 2 if nothing could be
tried. Takes about five minutes, and the times need a machine that is otherwise idle. Wants Linux,
root, /dev/net/tun, iproute2, openssl, and nginx or Envoy. A node that is built already can be named
with STEMEDB.
"""

import argparse
import os
import shutil
import signal
import sys
import tempfile
import time
from collections.abc import Iterator
from pathlib import Path

sys.path.append(str(Path(__file__).resolve().parents[1]))
from balancers.run import find_balancer
from network import Network
from nodes import ACCESS, Processes, Unheld, fail, find_stemedb, make_envelopes
from runs import CLAIMS_PER_CLIENT, RUNS, Figure, Trial
from zoned import BALANCERS, OUTSIDE, ZonedCluster

CLAIMS = 4 * CLAIMS_PER_CLIENT


def main() -> None:
    arguments = argparse.ArgumentParser(
        description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    arguments.add_argument("--only", action="append", choices=RUNS, help="a run; repeatable")
    arguments.add_argument("--balancer", choices=BALANCERS, default="nginx")
    arguments.add_argument("--logs", type=Path, metavar="FOLDER", help="keep the logs there")
    options = arguments.parse_args()
    check_machine(options.balancer)
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(143))  # so that child processes are ended
    program = find_stemedb()
    failed = []
    with tempfile.TemporaryDirectory(prefix="stemedb-regions-") as folder:
        with Processes(Path(folder)) as processes:
            claims = make_envelopes(program, processes, "regions://claim", CLAIMS)
        for name in dict.fromkeys(options.only or RUNS):
            work = Path(folder, name)
            work.mkdir()
            if not report(measure(name, program, work, options.balancer, claims)):
                failed.append(name)
            for log in work.glob("*.log") if options.logs else ():
                options.logs.mkdir(parents=True, exist_ok=True)
                shutil.copy(log, options.logs / f"{name}-{log.name}")
            shutil.rmtree(work)
    print(f"failed: {', '.join(failed)}" if failed else "all figures are within their limits")
    sys.exit(1 if failed else 0)


def measure(
    name: str, program: Path, work: Path, balancer: str, claims: list[bytes]
) -> Iterator[Figure]:
    run, round_trip_s = RUNS[name]
    print(f"{name}, {round_trip_s * 1_000:.0f} ms: {run.__doc__}", flush=True)
    ACCESS.clear()
    with Network(OUTSIDE + 1, round_trip_s) as network, Processes(work) as processes:
        cluster = ZonedCluster(program, processes, network)
        begun = time.monotonic()
        cluster.found()
        yield Figure("founding", time.monotonic() - begun, "s")
        cluster.close()
        cluster.rest()
        yield from run(Trial(cluster, round_trip_s, balancer, iter(claims)))
        processes.check()


def report(figures: Iterator[Figure]) -> bool:
    """Prints figures as they come. Returns whether all came, and are within their limits."""
    holds = True
    try:
        for figure in figures:
            limit = "" if figure.limit is None else f"at most {figure.limit:g}"
            line = f"  {figure.what:44}{round(figure.value, 2):>8g} {figure.unit:13}{limit}"
            print(f"{line}: MISSED" if figure.is_missed() else line.rstrip(), flush=True)
            holds &= not figure.is_missed()
    except Unheld as unheld:
        print(f"  {unheld}", flush=True)
        return False
    except SystemExit as ended:
        if ended.code != 2:  # with that, nodes.py has said why
            raise
        return False
    return holds


def check_machine(balancer: str) -> None:
    if os.geteuid() != 0 or not Path("/dev/net/tun").exists():
        fail("network namespaces need root and /dev/net/tun")
    if not (shutil.which("ip") and shutil.which("openssl")):
        fail("first: apt-get install iproute2 openssl")
    find_balancer(balancer)


if __name__ == "__main__":
    main()

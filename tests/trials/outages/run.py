#!/usr/bin/env python3
"""Runs every command family while the leader of three nodes is dead, paused, or has a hung disk.

The nodes have access keys, a backup address, and otherwise default settings. Commands go in turn to
each healthy node, and to a list of all nodes that begins with the sick one. They must give the
right values, and must not be silent for long. The sick node must be unready within 10 s. After the
fault it must become ready, and every node must have the right table.

Exits with 1 if a check fails. Needs `cc`.
"""

import argparse
import os
import re
import signal
import sys
import tempfile
import time
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import AbstractContextManager, ExitStack, contextmanager
from pathlib import Path

sys.path.append(str(Path(__file__).resolve().parents[1]))
from families import FAMILIES, UNAFFECTED, prepare
from nodes import Processes, Unheld, fail, find_stemedb, get, run, say
from outage import ROWS, Outage
from shell import Shell
from sick_disk import SickDiskCluster

UNREADY_S_MAX = 10
SILENCE_S_MAX = 6


@contextmanager
def dead(cluster: SickDiskCluster, node: int) -> Iterator[None]:
    cluster.kill(node)
    yield
    cluster.start(node)


@contextmanager
def paused(cluster: SickDiskCluster, node: int) -> Iterator[None]:
    os.kill(cluster.pid(node), signal.SIGSTOP)
    try:
        yield
    finally:
        os.kill(cluster.pid(node), signal.SIGCONT)


def hung(cluster: SickDiskCluster, node: int) -> AbstractContextManager[None]:
    return cluster.disks[node].fault("hung")


FAULTS = {"dead": dead, "paused": paused, "hung": hung}


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--only", choices=FAULTS, help="try only this fault")
    parser.add_argument(
        "--families",
        nargs="+",
        choices=FAMILIES,
        default=list(FAMILIES),
        help="check only these; most need the data of `import`",
    )
    parser.add_argument("--no-failover", action="store_true", help="give commands one healthy node")
    parser.add_argument("--verbose", action="store_true", help="print the output of all commands")
    options = parser.parse_args()
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(143))  # so that child processes are ended
    program = find_stemedb()
    commands = set(re.findall(r"^  ([a-z][a-z-]*)  ", run(program, "--help"), re.MULTILINE))
    if unmatched := commands ^ (FAMILIES.keys() | UNAFFECTED):
        fail(f"`stemedb --help` and families.py differ in: {', '.join(sorted(unmatched))}")
    failures = 0
    with (
        tempfile.TemporaryDirectory(prefix="stemedb-outages-") as work,
        Processes(Path(work)) as processes,
    ):
        cluster = start_cluster(program, processes)
        for name in [options.only] if options.only else FAULTS:
            sick = cluster.leader()
            healthy = [node for node in range(3) if node != sick]
            routes = [[node] for node in healthy]
            if not options.no_failover:
                routes.append([sick, *healthy])
            (processes.work / name).mkdir()
            shell = Shell(cluster, processes.work / name, routes)
            outage = Outage(name, sick, cluster.status(sick)["node_id"], healthy, shell)
            for failure in attempt(cluster, outage, options.families):
                failures += 1
                say(f"FAILED {name}: {failure}")
            for command in shell.history if options.verbose else []:
                print(command.failure(f"was silent for {command.silence_s:.1f} s"), flush=True)
    sys.exit(f"{failures} checks failed" if failures else None)


def start_cluster(program: Path, processes: Processes) -> SickDiskCluster:
    cluster = SickDiskCluster(program, processes)
    cluster.more["STEMEDB_BACKUP_ADDRESS"] = str(processes.work / "backups")
    cluster.found()
    cluster.close()
    shell = Shell(cluster, processes.work, [[0]])
    shell.run("identity add --name default")
    shell.run("agent curator add default")
    return cluster


def attempt(cluster: SickDiskCluster, outage: Outage, families: list[str]) -> Iterator[str]:
    """Runs all checks around one fault, and yields their failures."""
    shell = outage.shell
    prepare(outage)
    cluster.rest()
    with ExitStack() as stack:
        streams = []
        for kind in ("changes", "feed"):
            line = f"show {kind} --follow --from start --prefix {outage.subject('shop')}"
            streams.append(stack.enter_context(shell.start(line, shell.longest_route)))
            streams[-1].wait_for("open", times=ROWS)
        say(f"{outage.name}: node {outage.sick + 1}")
        stack.enter_context(FAULTS[outage.name](cluster, outage.sick))
        watcher = stack.enter_context(ThreadPoolExecutor())
        unready = watcher.submit(failure_of, wait_until_unready, outage)
        for family in families:
            yield from failure_of(FAMILIES[family], outage)
        yield from unready.result()
        for stream in streams:
            yield from failure_of(stream.wait_for, "sold", ROWS)
        if get(cluster.ports[outage.sick]["BIND"], "/v1/ready", 1)[0] == 200:
            yield "the sick node is ready at the end of the fault"
    say(f"{outage.name}: all nodes are ready and have no hints after {cluster.rest():.0f} s")
    for node in range(3):
        yield from failure_of(outage.check_table, "", [node])
    for command in shell.history:
        if command.silence_s > SILENCE_S_MAX:
            yield f"`{command.line}` was silent for {command.silence_s:.1f} s"
    longest_s = max(command.silence_s for command in shell.history)
    say(f"{outage.name}: {len(shell.history)} commands, silent for at most {longest_s:.1f} s")


def wait_until_unready(outage: Outage) -> None:
    """A node with a hung disk must answer 503. A dead or paused one cannot answer."""
    port = outage.shell.cluster.ports[outage.sick]["BIND"]
    begun = time.monotonic()
    while get(port, "/v1/ready", 1)[0] != (503 if outage.name == "hung" else 0):
        if time.monotonic() - begun > UNREADY_S_MAX:
            raise Unheld(f"the sick node is not unready after {UNREADY_S_MAX} s")
        time.sleep(0.2)
    say(f"{outage.name}: the sick node is unready after {time.monotonic() - begun:.1f} s")


def failure_of(check: Callable[..., None], *arguments: object) -> list[str]:
    """Runs a check. Its failure is returned, so that it does not hide those of later checks."""
    try:
        check(*arguments)
    except Unheld as failure:
        return [f"{check.__name__}: {failure}"]
    except (LookupError, OSError, ValueError) as error:
        return [f"{check.__name__}: unexpected output: {error!r}"]
    return []


if __name__ == "__main__":
    main()

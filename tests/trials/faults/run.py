#!/usr/bin/env python3
"""Breaks real clusters with real files, while clients write.

Looks whether anything that was acknowledged is missing.

Each run has nodes of its own on this machine (runs.py). At its end every acknowledged claim has to
be found by public reads on as many nodes as it should be, nodes have to have the same sums, their
reports of missing copies have to be true, and none may have refused to start without naming what
helps (trial.py).

Prints a table, and exits 1 if a run did not hold, 2 if nothing could be tried. A run takes about a
minute; --rounds breaks things more often. Some want root, since they mount disks of their own or
limit memory, and programs that they name. A node that is built already can be named with STEMEDB.
"""

import argparse
import json
import os
import shutil
import signal
import sys
import tempfile
import time
import traceback
from pathlib import Path

sys.path.append(str(Path(__file__).resolve().parents[1]))
from nodes import Processes, Unheld, enter_namespace, find_stemedb, make_envelopes, say
from runs import RUNS, Run
from trial import KNOWN, Trial

CLAIMS = 4_000  # are written by clients; when all are, they are sent again


def main() -> None:
    arguments = argparse.ArgumentParser(
        description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    arguments.add_argument(
        "--only",
        action="append",
        metavar="NAME",
        choices=sorted(RUNS),
        help="this run; may be repeated",
    )
    arguments.add_argument(
        "--rounds", type=int, default=1, help="how often each run breaks things (default 1)"
    )
    arguments.add_argument("--list", action="store_true", help="show the runs")
    arguments.add_argument("--json", action="store_true", help="print the report as JSON")
    options = arguments.parse_args()
    if options.list:
        return print("\n".join(f"{name:18}{run.what}" for name, run in RUNS.items()))
    if os.geteuid() == 0:
        enter_namespace()
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(143))  # so that child processes are ended
    program = find_stemedb()
    with tempfile.TemporaryDirectory(prefix="stemedb-faults-") as work:
        report = try_all(options.only or list(RUNS), program, Path(work), options.rounds)
    print(json.dumps(report, indent=2) if options.json else as_text(report))
    sys.exit(1 if any(found["fault"] for found in report.values()) else 0)


def try_all(names: list[str], program: Path, work: Path, rounds: int) -> dict[str, dict]:
    say("making claims")
    with Processes(work) as processes:
        envelopes = make_envelopes(program, processes, "fault://claim", KNOWN + CLAIMS)
    report = {}
    for name in names:
        say(f"{name}: {RUNS[name].what}")
        if missing := lacks(RUNS[name]):
            report[name] = {"left_out": missing, "fault": None}
        else:
            (work / name).mkdir()
            report[name] = attempt(RUNS[name], program, work / name, envelopes, rounds)
            # A disk that is still mounted goes with the namespace.
            shutil.rmtree(work / name, ignore_errors=True)
        say(f"  {outcome(report[name])}")
    return report


def lacks(run: Run) -> str | None:
    """What a run wants and this machine does not have."""
    packages = sorted(
        {package for program, package in run.programs.items() if not shutil.which(program)}
    )
    if packages:
        return f"apt-get install {' '.join(packages)}"
    return "it wants root" if run.as_root and os.geteuid() != 0 else None


def attempt(run: Run, program: Path, work: Path, envelopes: list[bytes], rounds: int) -> dict:
    """Breaks one cluster. A failed check is its `fault`."""
    begun, fault = time.monotonic(), None
    with Processes(work) as processes, Trial(program, processes, envelopes, rounds) as trial:
        try:
            run.breaks(trial)
        except Unheld as unheld:
            fault = str(unheld)
        except SystemExit as failed:  # of nodes.py, which has said why
            fault = f"could not be tried to its end ({failed.code})"
        except Exception as error:
            traceback.print_exc()
            fault = f"could not be tried to its end: {error!r}"
    return {
        "rounds": rounds,
        "seconds": round(time.monotonic() - begun),
        "acknowledged": len(trial.acknowledged),
        "requests": trial.requests,
        "failed": sum(trial.failed.values()),
        "reasons": dict(trial.failed.most_common(5)),
        "last_words": trial.nodes.last_words if trial.nodes else [],
        "notes": trial.notes,
        "fault": fault,
    }


def outcome(found: dict) -> str:
    if "left_out" in found:
        return f"left out: {found['left_out']}"
    return "; ".join([found["fault"] or "nothing is missing", *found["notes"]])


def as_text(report: dict[str, dict]) -> str:
    """The report as a table, which is one in Markdown, too."""
    lines = [
        "| run | rounds | claims | requests, failed | seconds | what came of it |",
        "|---|---|---|---|---|---|",
    ]
    for name, found in report.items():
        figures = ("rounds", "acknowledged", "requests", "failed", "seconds")
        rounds, claims, requests, failed, seconds = (found.get(figure, "") for figure in figures)
        told = outcome(found).splitlines()[0]
        lines.append(
            f"| {name} | {rounds} | {claims} | {requests}, {failed} | {seconds} | {told} |"
        )
    return "\n".join(lines)


if __name__ == "__main__":
    main()

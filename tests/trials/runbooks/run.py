#!/usr/bin/env python3
"""Follows the runbooks.

Breaks real clusters in the way of each page, and executes its commands to the end.

Each page has a cluster of its own on this machine, and a client that writes and reads all the time.
breaks.py says how it is broken. Then every block of commands on the page is executed as it stands,
in order, in a shell of the machine that it is for (machines.py). A page holds if all of them end
well and show what the page says, clients are served again, every record has its copies, and no
claim is missing that had been acknowledged.

A page does not hold either if a block is executed by no test. No page may lead to one that does not
exist, and no alert.

Exits 1 if a page does not hold, 2 if nothing could be tried. Takes about seven minutes for all
pages. Wants Linux, bash, curl, jq, xfsprogs, faketime, and root. A node that is built already can
be named with STEMEDB.
"""

import argparse
import collections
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
import breaks
import machines
import page
from nodes import Processes, Unheld, enter_namespace, fail, find_stemedb, make_envelopes, say
from trial import KNOWN, Trial

CLAIMS = 3_000  # are written by clients; when all are, they are sent again
PROGRAMS = ("unshare", "bash", "curl", "jq", "mkfs.xfs", "faketime")


def main():
    arguments = argparse.ArgumentParser(
        description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    arguments.add_argument("pages", nargs="*", help="their names; all if none is given")
    arguments.add_argument(
        "--list", action="store_true", help="show the pages and how each cluster is broken"
    )
    arguments.add_argument("--json", action="store_true", help="print the report as JSON")
    options = arguments.parse_args()
    if options.list:
        return print("\n".join(f"{name:22}{how(name)}" for name in page.names()))
    if unknown := set(options.pages) - set(page.names()):
        fail(f"no such page: {', '.join(sorted(unknown))}")
    missing = [program for program in PROGRAMS if not shutil.which(program)]
    if missing or os.geteuid() != 0:
        fail(f"it wants {', '.join(missing) or 'to be root'}")
    enter_namespace()
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(143))  # so that child processes are ended
    program = find_stemedb()
    with tempfile.TemporaryDirectory(prefix="stemedb-runbooks-") as work:
        report = follow(dict.fromkeys(options.pages or page.names()), program, Path(work))
    dead = page.dead_links()
    print(
        json.dumps({"pages": report, "dead_links": dead}, indent=2)
        if options.json
        else as_text(report, dead)
    )
    sys.exit(1 if dead or any(found["fault"] for found in report.values()) else 0)


def how(name):
    """How a page's cluster is broken, in a line."""
    test = breaks.TESTS.get(name)
    return " ".join(test.__doc__.split("\n\n")[0].split()) if test else "no test"


def follow(names, program, work):
    machines.prepare(work)
    say("making claims")
    with Processes(work) as processes:
        envelopes = make_envelopes(program, processes, "runbook://claim", KNOWN + CLAIMS)
    report = {}
    for name in names:
        say(f"{name}: {how(name)}")
        (work / name).mkdir()
        report[name] = attempt(name, program, work / name, envelopes)
        for reason, count in report[name]["reasons"].items():
            say(f"  {count} x {reason}")
        say(f"  {report[name]['fault'] or 'it holds'}")
    return report


def attempt(name, program, work, envelopes):
    """Follows one page. A failure is its `fault`."""
    begun, fault = time.monotonic(), None
    with Processes(work) as processes, Trial(name, program, processes, envelopes) as trial:
        try:
            if name not in breaks.TESTS:
                raise Unheld("no test follows it")
            breaks.TESTS[name](trial)
            if trial.skipped() or trial.faults:
                raise Unheld(
                    "; ".join(
                        [
                            *trial.faults,
                            *(f"line {line} was not executed" for line in trial.skipped()),
                        ]
                    )
                )
        except Unheld as unheld:
            fault = str(unheld)
        except SystemExit as failed:  # of nodes.py, which has said why
            fault = f"could not be tried to its end ({failed.code})"
        except Exception:
            fault = traceback.format_exc()
    return {
        "blocks": len(trial.blocks),
        "executed": len(set(trial.followed)),
        "seconds": round(time.monotonic() - begun),
        "requests": trial.requests,
        "failed": len(trial.failed),
        "reasons": collections.Counter(trial.failed),
        "fault": fault,
    }


def as_text(report, dead):
    lines = [f"{'page':22}{'blocks':>8}{'seconds':>9}{'requests':>10}{'failed':>8}"]
    for name, found in report.items():
        blocks = f"{found['executed']}/{found['blocks']}"
        numbers = f"{blocks:>8}{found['seconds']:>9}{found['requests']:>10}{found['failed']:>8}"
        lines.append(f"{name:22}{numbers}  {(found['fault'] or 'held').splitlines()[0]}")
    lines += [
        f"{name} leads to {', '.join(links)}, which does not exist" for name, links in dead.items()
    ]
    return "\n".join(lines)


if __name__ == "__main__":
    main()

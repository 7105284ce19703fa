#!/usr/bin/env python3
"""Installs the Helm chart in a real Kubernetes, and scales, upgrades, breaks and restores it.

It runs the blocks of commands in docs/guide/kubernetes.md. To the page's `helm install` it adds
only values: smaller requests, so that five pods fit on two cores, and those that later steps check.

A client writes through the Service all the while, and never retries. After each step every
acknowledged claim is read back. Exits 1 if one is missing, except for the last seconds before the
restore, or if a planned change fails a request; 2 if the trial could not run.

It needs root and the programs that lab.sh names, and takes 25 minutes. A program that is built
already, static or not, can be named with STEMEDB.
"""

import argparse
import os
import signal
import subprocess
import sys
import tempfile
import time
from pathlib import Path

sys.path.append(str(Path(__file__).resolve().parents[1]))
import lab
from guide import REPOSITORY, Guide
from nodes import ROOT, Processes, Unheld, say  # it is in the folder above
from release import CHART
from steps import STEPS, Step, Trial
from writer import Writer

AFTERMATH_S = 3  # for how long the client goes on before a step is judged


def main() -> None:
    arguments = argparse.ArgumentParser(
        description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    arguments.add_argument(
        "--only",
        nargs="+",
        choices=STEPS,
        default=list(STEPS),
        metavar="STEP",
        help=f"of {', '.join(STEPS)}; the chart is installed first unless a kept lab has it",
    )
    arguments.add_argument(
        "--keep", action="store_true", help="leave the lab up, for `lab.sh run` and the next run"
    )
    options = arguments.parse_args()
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(143))  # so that the lab is ended
    guide = Guide()
    program = Path(os.environ.get("STEMEDB") or build()).absolute()
    say("starting Kubernetes")
    with (
        lab.running(options.keep),
        tempfile.TemporaryDirectory(prefix="stemedb-kubernetes-") as work,
        Processes(Path(work)) as processes,
    ):
        say("making the image, and signing claims")
        trial = Trial(program, Path(work), guide, Writer(program, processes), load_image(program))
        try:
            faults = run_steps(trial, options.only)
        finally:
            trial.writer.stop()
    for fault in faults:
        say(fault)
    if faults:
        sys.exit(f"the logs of all pods are in {lab.POD_LOGS}")
    print(f"all {len(trial.writer.acknowledged):,} acknowledged claims were read back")


def build() -> str:
    return subprocess.check_output([ROOT / "deploy/profile/build.sh"], text=True).strip()


def load_image(program: Path) -> str:
    """Loads the image under the chart's default tag, and under a new one, which it returns."""
    lines = (CHART / "Chart.yaml").read_text().splitlines()
    version = next(line.split()[1] for line in lines if line.startswith("appVersion:"))
    next_tag = f"{version}-{int(time.time())}"
    names = [f"{REPOSITORY}:{tag}" for tag in (version, next_tag)]
    lab.load_image(program, [*names, f"docker.io/library/stemedb:{version}"])
    return next_tag


def run_steps(trial: Trial, names: list[str]) -> list[str]:
    """Prints a row for each step, and returns the faults. A step that does not end is the last."""
    names = [name for name in names if name != "install"]
    if trial.release.exists():
        trial.start_writing()
    else:
        names.insert(0, "install")
    print(f"{'':36}{'took':>7}{'written':>9}{'failed':>8}{'slowest':>9}{'missing':>9}", flush=True)
    faults: list[str] = []
    for name in names:
        try:
            faults += (f"{name}: {fault}" for fault in run_step(trial, STEPS[name]))
        except Unheld as fault:
            events = trial.release.kubectl("events", "--types=Warning").splitlines()[-10:]
            pods = lab.kubectl("get", "pods", "--all-namespaces")
            return [*faults, pods, *events, f"{name}: {fault}"]
    return faults


def run_step(trial: Trial, step: Step) -> list[str]:
    trial.faults.clear()
    begun = time.monotonic()
    note = step.act(trial)
    took_s = time.monotonic() - begun
    time.sleep(AFTERMATH_S)
    missing = trial.writer.missing()
    tally = trial.writer.take_tally()
    print(
        f"{step.what:36}{took_s:5.0f} s{tally.acknowledged:9,}{len(tally.failures):8,}"
        f"{tally.slowest_s:7.1f} s{len(missing):9,}  {note}",
        flush=True,
    )
    faults = trial.faults + ([] if step.may_fail_requests else tally.failures[:10])
    if missing:
        faults.append(f"{len(missing)} acknowledged claims are missing, like {min(missing)}")
    if not tally.acknowledged:
        faults.append(f"no write was acknowledged: {tally.failures[-1:]}")
    return faults


if __name__ == "__main__":
    main()

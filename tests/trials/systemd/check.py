#!/usr/bin/env python3
"""Checks the units with systemd's own tool, and runs what the jobs run, against a real node with
access keys that keeps backups.

The jobs send a key, and the one that asks the node fails without it. A backup that is damaged must
fail the job that verifies it. Exits 1 if something does not hold. A node that is built already can
be named with STEMEDB.
"""

import os
import re
import shutil
import subprocess
import sys
import tempfile
from pathlib import Path

sys.path.append(str(Path(__file__).resolve().parents[1]))
from nodes import (  # it is in the folder above
    ROOT,
    Processes,
    access,
    close,
    environment,
    fail,
    find_stemedb,
    import_claims,
    make_claims,
    run,
    say,
    start_alone,
    url,
)

UNITS = ROOT / "deploy/systemd"
PROGRAM = "/usr/local/bin/stemedb"  # where the units have it
JOBS = ("backup", "verify", "drill")
RECORDS = 2_000


def main():
    program = find_stemedb()
    with (
        tempfile.TemporaryDirectory(prefix="stemedb-units-") as work,
        Processes(Path(work)) as processes,
    ):
        work = Path(work)
        analyze(program, work / "root")
        backups = work / "backups"
        ports = start_alone(program, processes, "node", {"STEMEDB_BACKUP_ADDRESS": str(backups)})
        client, admin = ports["BIND"], ports["ADMIN"]
        key = work / "operators.key"
        key.write_text(close(program, work / "node", admin))
        make_claims(work / "claims.ndjson", "probe://units", RECORDS)
        import_claims(program, processes, work / "claims.ndjson", client)
        (work / "cache").mkdir()
        (work / "cache" / "left over").touch()
        settings = {
            "STEMEDB_BACKUP_ADDRESS": str(backups),
            "STEMEDB_URL": url(client),
            "STEMEDB_ADMIN_URL": url(admin),
            "STEMEDB_ACCESS_KEY_FILE": str(key),
            "CACHE_DIRECTORY": str(work / "cache"),
        }
        for job in JOBS:
            status, said = run_job(job, program, settings)
            say(f"{job}: {status}, {said.splitlines()[-1] if said else 'nothing said'}")
            if status != 0:
                fail(f"stemedb-{job}.service ends with {status}: {said}")
        if any((work / "cache").iterdir()):
            fail("the drill leaves something behind")
        without = {
            name: value for name, value in settings.items() if name != "STEMEDB_ACCESS_KEY_FILE"
        }
        if run_job("backup", program, without)[0] == 0:
            fail("stemedb-backup.service needs no key")
        watch(program, work, settings)
        damage(backups)
        if run_job("verify", program, settings)[0] == 0:
            fail("stemedb-verify.service does not notice a flipped byte")
    say("the units hold")


def watch(program, work, settings):
    """Has the curator's job, which never ends by itself, look once at a claim that is odd."""
    curator, where = work / "curator.key", settings | access()
    run(program, "keygen", "--name", "watch", "--out", curator)
    run(program, "curator", "add", curator, settings=where)
    run(program, "keygen", "--out", work / "agent.key")
    run(
        program,
        "assert",
        "--key",
        work / "agent.key",
        "probe://odd",
        "state",
        "undefined",
        settings=where,
    )
    unit = (UNITS / "stemedb-quarantine.service").read_text()
    command = re.search(r"^ExecStart=(.*)$", unit, re.M)[1].replace(
        "/etc/stemedb/curator.key", str(curator)
    )
    status, said = execute(f"{command} --once", program, settings)
    say(f"quarantine: {status}, {said.splitlines()[-1] if said else 'nothing said'}")
    if status != 0 or "probe://odd" not in run(program, "quarantine", "list", settings=where):
        fail(f"stemedb-quarantine.service leaves an odd claim alone: {said}")


def analyze(program, root):
    """Has systemd look for errors in all units, as if they were installed under `root`."""
    if shutil.which("systemd-analyze") is None:
        return say("no systemd-analyze here: the units are not checked by it")
    units = root / "etc/systemd/system"
    shutil.copytree(UNITS, units, ignore=shutil.ignore_patterns("*.example"))
    for unit in units.rglob("*.service"):
        unit.write_text(unit.read_text().replace(PROGRAM, str(program)))
    names = sorted(str(unit) for unit in units.iterdir() if unit.is_file())
    environment = os.environ | {"SYSTEMD_UNIT_PATH": f"{units}:"}
    command = ["systemd-analyze", "verify", "--man=no", *names]
    found = subprocess.run(command, env=environment, capture_output=True, text=True, check=False)
    ours = [line for line in found.stderr.splitlines() if "stemedb" in line]
    if found.returncode != 0 or ours:
        fail("systemd finds fault with the units:\n" + "\n".join(ours or found.stderr.splitlines()))


def run_job(job, program, settings):
    """Runs the commands of a job in order, as systemd does; those after it also if it fails."""
    unit = (UNITS / f"stemedb-{job}.service").read_text().replace("\\\n", " ")
    commands = {
        when: re.findall(rf"^{when}=(.*)$", unit, re.M)
        for when in ("ExecStartPre", "ExecStart", "ExecStopPost")
    }
    status, said = 0, ""
    for command in commands["ExecStartPre"] + commands["ExecStart"]:
        status, said = execute(command, program, settings)
        if status != 0:
            break
    for command in commands["ExecStopPost"]:
        execute(command, program, settings)
    return status, said


def execute(command, program, settings):
    words = [
        re.sub(r"\$\{(\w+)\}", lambda found: settings[found[1]], word) for word in command.split()
    ]
    words[0] = words[0].replace(PROGRAM, str(program))
    done = subprocess.run(
        words, env=environment(settings), capture_output=True, text=True, check=False
    )
    return done.returncode, (done.stdout + done.stderr).strip()


def damage(backups):
    """Flips a byte in the longest file of the backups."""
    file = max(
        (file for file in backups.rglob("*") if file.is_file()),
        key=lambda file: file.stat().st_size,
    )
    content = bytearray(file.read_bytes())
    content[len(content) // 2] ^= 1
    file.write_bytes(content)


if __name__ == "__main__":
    main()

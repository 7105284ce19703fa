"""Machines for runbooks: each node has folders of its own at the paths that operators know, and
a shell.

All of them are this machine. A command is run in a mount namespace in which `/etc/stemedb` and
`/var/lib/stemedb` are those of its machine; `/srv` is a disk that all share. Scripts in `stand-ins`
replace the tools that a test machine lacks: `systemctl` and `journalctl` know one unit,
stemedb.service; `ssh db-2 COMMAND` runs it on the second machine; `chronyc` sets its clock. The
user `stemedb` is root by another name.
"""

import itertools
import os
import shutil
import signal
import socketserver
import subprocess
import threading
import time
from pathlib import Path

from nodes import ACCESS, HOST, PATIENCE_S, Cluster, environment, fail, node_ports, run

STAND_INS = Path(__file__).parent / "stand-ins"
KEY = "etc/operators.key"  # of operators, on each machine

# A node's wall clock is what a file says, looked at every second; the one that only counts is left
# alone.
CLOCK = {
    "LD_PRELOAD": next(map(str, Path("/usr/lib").glob("*/faketime/libfaketimeMT.so.1")), ""),
    "FAKETIME_CACHE_DURATION": "1",
    "FAKETIME_DONT_FAKE_MONOTONIC": "1",
}

# Variables and functions last from one block to the next, as in a terminal that stays open.
SHELL = """set -a; . ./profile; cd; [ ! -e .variables ] || . ./.variables; set -euo pipefail
{}
(export -p; declare -f) > ~/.variables"""

# As docs/guide/access.md has it.
FIRST_KEY = """env -u STEMEDB_ACCESS_KEY_FILE STEMEDB_DATA_DIR=/var/lib/stemedb \\
    stemedb key create operators --root --out /etc/stemedb/operators.key"""


def prepare(work):
    """Makes the folders that machines put theirs over, in this mount namespace only."""
    for folder in ("etc", "lib/stemedb", "srv"):
        (work / folder).mkdir(parents=True)
    user = "stemedb:x:0:0::/var/lib/stemedb:/usr/sbin/nologin"
    script = f"""set -e
        mount -t tmpfs etc {work}/etc
        mkdir -p {work}/etc/new/stemedb {work}/etc/work
        (cat /etc/passwd; echo {user}) > {work}/etc/new/passwd
        mount -t overlay etc -o lowerdir=/etc,upperdir={work}/etc/new,workdir={work}/etc/work /etc
        umount --lazy {work}/etc
        mount --bind {work}/lib /var/lib
        mount --bind {work}/srv /srv"""
    done = subprocess.run(["sh", "-c", script], capture_output=True, text=True)
    if done.returncode:
        fail(f"no folders for machines: {done.stderr.strip()}")


class Site(Cluster):
    """A cluster with a machine for each node. A node's settings are in
    /etc/stemedb/stemedb.env there."""

    def __init__(self, program, processes, size, more=None):
        super().__init__(program, processes, size, "db", more)
        if size > 1:
            self.more |= {"STEMEDB_BOOTSTRAP_EXPECT": str(size)}
        # process groups of the blocks that were run: their leftover processes are ended with the
        # site
        self.shells = []
        self.disks, self.turns = [], itertools.count()
        for node in range(size):
            self.furnish(node)
        self.services = socketserver.ThreadingUnixStreamServer(
            str(processes.work / "systemd"), Service
        )
        self.services.daemon_threads, self.services.site = True, self
        threading.Thread(target=self.services.serve_forever, daemon=True).start()

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.services.shutdown()
        self.services.server_close()
        for disk in self.disks:
            run("umount", "--lazy", disk)
        for group in self.shells:
            try:
                os.killpg(group, signal.SIGTERM)
            except ProcessLookupError:
                pass

    def clear(self):
        """Deletes the machines, of which none runs any more."""
        for node in range(len(self.ports)):
            shutil.rmtree(self.folder(node))
        (self.processes.work / "systemd").unlink()

    def give_disk(self, node, size):
        """Puts the data of a node on a disk of its own, before the node starts."""
        self.disks.append(self.folder(node) / "data")
        run("truncate", "--size", size, self.folder(node) / "disk")
        run("mkfs.xfs", "-q", self.folder(node) / "disk")
        run("mount", "-o", "loop", self.folder(node) / "disk", self.disks[-1])

    def grow_disk(self, node, size):
        """Makes the disk larger, as a cloud does; its file system does not know of it yet."""
        run("truncate", "--size", size, self.folder(node) / "disk")
        run(
            "losetup",
            "--set-capacity",
            run("findmnt", "-no", "SOURCE", self.folder(node) / "data").strip(),
        )

    def add(self):
        """One more machine, on which StemeDB is installed and nothing else was done."""
        self.ports.append(node_ports())
        self.furnish(len(self.ports) - 1, is_new=True)
        return len(self.ports) - 1

    def furnish(self, node, is_new=False):
        machine = self.folder(node)
        for folder in ("etc", "data", "home", "bin"):
            (machine / folder).mkdir(parents=True)
        (machine / "bin/stemedb").symlink_to(self.program)
        settings = self.settings(node) | {
            "STEMEDB_DATA_DIR": "/var/lib/stemedb",
            "STEMEDB_CLUSTER_KEY_FILE": "/etc/stemedb/cluster.key",
        }
        if is_new:  # the rest is what the page has to say
            settings = {name: value for name, value in settings.items() if name.endswith("_ADDR")}
        else:
            shutil.copy(self.key, machine / "etc/cluster.key")
        write_settings(machine / "etc/stemedb.env", settings)
        profile = {
            "STEMEDB_URL": f"http://{HOST}:{self.ports[node]['BIND']}",
            "STEMEDB_ADMIN_URL": f"http://{HOST}:{self.ports[node]['ADMIN']}",
            "STEMEDB_ACCESS_KEY_FILE": "/etc/stemedb/operators.key",
            "HOME": machine / "home",
            "MACHINE": self.name_of(node),
            "PATH": os.pathsep.join([str(STAND_INS), str(machine / "bin"), os.environ["PATH"]]),
        }
        write_settings(machine / "profile", profile)
        self.set_clock(node, "+0")

    def close(self, node=0):
        """Makes the first access key on a machine, and copies it to the others."""
        status, shown = self.run(node, FIRST_KEY)
        if status:
            fail(f"no access key: {shown}")
        for other in range(len(self.ports)):
            if other != node:
                shutil.copy(self.folder(node) / KEY, self.folder(other) / KEY)
        self.send_key(node)

    def send_key(self, node):
        """Has clients send the key that operators have on a machine: a page may have made
        another one."""
        if (self.folder(node) / KEY).exists():
            ACCESS["authorization"] = f"Bearer {(self.folder(node) / KEY).read_text().strip()}"

    def set(self, node, **settings):
        """Adds to the file of a node's settings; the last line for a setting counts."""
        with open(self.folder(node) / "etc/stemedb.env", "a") as lines:
            lines.writelines(f"{name}={value}\n" for name, value in settings.items())

    def set_clock(self, node, offset):
        """Has the clock of a machine be off, like `+60s`; `chronyc makestep` sets it right."""
        (self.folder(node) / "clock").write_text(offset)

    def start(self, node):
        """Starts a node as its unit does, with what its file says now."""
        lines = (self.folder(node) / "etc/stemedb.env").read_text().splitlines()
        settings = dict(line.split("=", 1) for line in lines if line and not line.startswith("#"))
        settings = {"STEMEDB_DATA_DIR": "/var/lib/stemedb"} | CLOCK | settings
        settings["FAKETIME_TIMESTAMP_FILE"] = str(self.folder(node) / "clock")
        self.processes.start(
            self.name_of(node),
            self.inside(node, self.folder(node) / "bin/stemedb", "serve"),
            settings,
        )

    def inside(self, node, *command):
        """A command that is run with the folders of a machine."""
        enter = (
            'mount --bind "$0/etc" /etc/stemedb && '
            'mount --bind "$0/data" /var/lib/stemedb && exec "$@"'
        )
        return ["unshare", "--mount", "sh", "-c", enter, self.folder(node), *command]

    def run(self, node, commands, patience_s=PATIENCE_S):
        """Runs commands in the shell of a machine: how they ended, and what they showed."""
        machine = self.folder(node)
        variables = environment({"MACHINES": str(self.processes.work)})
        command = [str(word) for word in self.inside(node, "bash", "-c", SHELL.format(commands))]
        # No pipe: a background process would keep it open.
        with open(machine / "shown", "w+") as shown:
            said = {"stdin": subprocess.DEVNULL, "stdout": shown, "stderr": shown}
            shell = subprocess.Popen(
                command, env=variables, cwd=machine, start_new_session=True, **said
            )
            self.shells.append(shell.pid)
            try:
                status = shell.wait(patience_s)
            except subprocess.TimeoutExpired:
                os.killpg(shell.pid, signal.SIGKILL)
                shell.wait()
                status = f"not done after {patience_s} s"
            shown.seek(0)
            return status, shown.read()

    def living(self):
        """The nodes that are ready."""
        return [node for node in range(len(self.ports)) if self.is_ready(node)]

    # -- what `systemctl` does

    def is_running(self, node):
        process = self.processes.running.get(self.name_of(node))
        if process and process.poll() is not None:
            # It ended by itself, which is no error here.
            del self.processes.running[self.name_of(node)]
            return False
        return process is not None

    def start_unit(self, node, waits=True):
        """Started means ready, as for systemd; so it may take as long as it takes."""
        if not self.is_running(node):
            self.start(node)
        begun = time.monotonic()
        while waits and not self.is_ready(node):
            if not self.is_running(node):
                return 'Job for stemedb.service failed. See "journalctl -u stemedb" for details.'
            if time.monotonic() - begun > PATIENCE_S:
                return "systemctl still waits until the node is ready"
            time.sleep(0.1)
        return None

    def stop_unit(self, node):
        if self.is_running(node):
            self.processes.end(self.name_of(node), signal.SIGTERM)

    def hang_up(self, node):
        if not self.is_running(node):
            return "Failed to kill unit stemedb.service: No main process to kill"
        self.processes.running[self.name_of(node)].send_signal(signal.SIGHUP)
        return None


def write_settings(out, settings):
    out.write_text("".join(f"{name}={value}\n" for name, value in settings.items()))


class Service(socketserver.StreamRequestHandler):
    """One call of `systemctl`: the name of the machine and the arguments in a line, what went wrong
    as the answer."""

    def handle(self):
        machine, *words = self.rfile.readline().decode().split()
        site, node = self.server.site, int(machine.rpartition("-")[2]) - 1
        waits = "--no-block" not in words
        actions = {
            "start": lambda: site.start_unit(node, waits),
            "enable": lambda: site.start_unit(node, waits),
            "stop": lambda: site.stop_unit(node),
            "disable": lambda: site.stop_unit(node),
            "restart": lambda: site.stop_unit(node) or site.start_unit(node, waits),
            "is-active": lambda: None if site.is_running(node) else "inactive",
        }
        match [word for word in words if word not in ("--no-block", "--now")]:
            case ["kill", "-s", "HUP", "stemedb"]:
                failure = site.hang_up(node)
            case [action, "stemedb"] if action in actions:
                failure = actions[action]()
            case _:
                failure = f"the stand-in for systemctl does not know: {' '.join(words)}"
        self.wfile.write((failure or "").encode())

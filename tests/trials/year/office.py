"""The cluster of the trial, and the operator's work on it."""

import json
import shutil
import subprocess
from pathlib import Path

from expected import PREFIX
from nodes import (
    PATIENCE_S,
    Cluster,
    Processes,
    Unheld,
    access,
    environment,
    node_ports,
    run,
    until,
    url,
)

NODES = 3


class Office:
    """Three nodes with access keys and backups, which the operator replaces as the year goes on."""

    def __init__(self, program: Path, processes: Processes) -> None:
        self.program = program
        self.processes = processes
        self.work: Path = processes.work
        self.live: list[int] = []
        self.importer_key = ""
        self.lost_id = ""
        self.cluster = self.found("first")

    def command(
        self, node: int, keys: Path, *words: object, is_importer: bool = False
    ) -> subprocess.CompletedProcess[str]:
        """Runs a command with this key folder, at the live node that the number selects."""
        ports = self.cluster.ports[self.live[node % len(self.live)]]
        settings = {
            "STEMEDB_URL": url(ports["BIND"]),
            "STEMEDB_ADMIN_URL": url(ports["ADMIN"]),
            "STEMEDB_KEY_DIR": str(keys),
            "HOME": str(keys.parent),
        }
        settings |= {"STEMEDB_ACCESS_KEY": self.importer_key} if is_importer else access()
        return subprocess.run(
            [str(word) for word in (self.program, *words)],
            env=environment(settings),
            capture_output=True,
            text=True,
            timeout=PATIENCE_S,
        )

    def done(
        self, node: int, keys: Path, *words: object, is_importer: bool = False
    ) -> subprocess.CompletedProcess[str]:
        """Runs a command that must succeed."""
        ended = self.command(node, keys, *words, is_importer=is_importer)
        if ended.returncode != 0:
            line = " ".join(map(str, words))
            raise Unheld(f"`stemedb {line}` fails: {ended.stderr or ended.stdout}")
        return ended

    def operate(self, *words: object, node: int = 0) -> str:
        """Runs a command of the operator, who has no signing key, and returns what it prints."""
        return self.done(node, self.work / "operator" / "keys", *words).stdout

    def lose_node(self, node: int) -> None:
        self.lost_id = self.cluster.status(node)["node_id"]
        self.cluster.kill(node)
        shutil.rmtree(self.cluster.folder(node))
        self.live.remove(node)

    def replace_node(self, node: int) -> None:
        """Replaces the lost node with one on another machine, as in docs/runbooks."""
        self.cluster.ports[node] = node_ports()
        self.operate("node", "replace", self.lost_id, self.start_candidate(node))
        self.live.append(node)
        self.cluster.rest()

    def back_up(self) -> None:
        for node in range(len(self.live)):
            self.operate("backup", node=node)

    def restore(self) -> None:
        """Loses all nodes with their disks, restores one from the backups, and joins two more."""
        backups = self.cluster.more["STEMEDB_BACKUP_ADDRESS"]
        self.cluster.kill_all()
        for node in range(NODES):
            shutil.rmtree(self.cluster.folder(node))
        self.cluster = self.prepare("restored")
        run(self.program, "restore", "--from", backups, settings=self.cluster.settings(0))
        self.cluster.start(0)
        self.live = [0]
        until("the restored node is ready", lambda: self.cluster.why_not_ready(0), self.processes)
        for node in range(1, NODES):
            self.operate("node", "join", self.start_candidate(node))
            self.live.append(node)
        self.cluster.rest()

    def move(self) -> None:
        """Exports everything, and imports it into a new cluster with new access keys."""
        export = self.work / "export.ndjson.gz"
        self.operate("record", "export", "--out", export)
        self.cluster.kill_all()
        self.cluster = self.found("new")
        self.operate("import", export, "--apply-rulings")

    def prepare(self, name: str) -> Cluster:
        # Nodes back up only when told to, so that the restore loses the days since then.
        backups = {
            "STEMEDB_BACKUP_ADDRESS": str(self.work / f"{name}-backups"),
            "STEMEDB_BACKUP_EVERY_MS": "86400000",
        }
        return Cluster(self.program, self.processes, NODES, name, backups)

    def found(self, name: str) -> Cluster:
        """Founds a cluster, with a root key and a key that may only read and write the towns."""
        self.cluster = self.prepare(name)
        self.cluster.found()
        del self.cluster.more["STEMEDB_BOOTSTRAP_EXPECT"]
        self.cluster.close()
        self.live = list(range(NODES))
        scopes = ("--read", PREFIX, "--write", PREFIX)
        self.importer_key = self.operate("key", "add", "importers", *scopes).strip()
        return self.cluster

    def start_candidate(self, node: int) -> str:
        """Starts a node with an empty disk, and returns its id once it waits to join."""
        self.cluster.start(node)

        def waiting() -> list[str]:
            listed = json.loads(self.operate("node", "list", "--json"))
            return [candidate["node_id"] for candidate in listed["candidates"]]

        until("a node waits to join", lambda: not waiting(), self.processes)
        return waiting()[0]

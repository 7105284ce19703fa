#!/usr/bin/env python3
"""Destroys a whole cluster, twice, and restores it from its backups.

Measures how much is lost, and how long it takes.

Three nodes with an access key keep encrypted backups in one folder, hold records, and take writes
at a steady rate. All are killed at once (SIGKILL) and their folders deleted. Then, as
docs/runbooks/disaster-recovery.md has it: the backups are checked, one node is made from them and
started, and two new ones join it. That cluster is destroyed in the same way, and restored as a
single node.

RTO is the time from the kill until the restored node answers a read. RPO is how old the oldest
write was at the kill that had been acknowledged and is missing; 0 if none is.

Exits 1 if a write is missing that had been acknowledged for longer than a backup may be behind, or
if a restored node answers without the key; 2 if nothing could be measured. Takes some minutes. A
node that is built already can be named with STEMEDB.
"""

import argparse
import http.client
import itertools
import json
import os
import re
import shutil
import signal
import sys
import tempfile
import time
import traceback
from pathlib import Path

sys.path.append(str(Path(__file__).resolve().parents[1]))
from nodes import (  # it is in the folder above
    ANSWER_S_MAX,
    HOST,
    Client,
    Cluster,
    Processes,
    access,
    ask_once,
    fail,
    find_stemedb,
    free_ports,
    get,
    import_claims,
    make_claims,
    make_envelopes,
    question,
    run,
    say,
    until,
    write,
)

NODES = 3
BACKUP_EVERY_S = 5  # the default of `backup.every_ms`
COPYING_S = 5  # the allowance: how long a backup itself may take on top of that
WRITE_S = 20  # for how long there are writes before each disaster
# The longest that an import, a step of the restore or the making of copies may take.
STEP_S_MAX = 900


def main():
    arguments = argparse.ArgumentParser(
        description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    arguments.add_argument(
        "--records", type=int, default=20_000, help="claims that are there before (default 20000)"
    )
    arguments.add_argument(
        "--rate", type=int, default=100, help="writes a second until each disaster (default 100)"
    )
    arguments.add_argument(
        "--s3",
        action="store_true",
        help="keep backups in a bucket, of `moto_server` (PyPI: moto[server])",
    )
    arguments.add_argument("--json", action="store_true", help="print the report as JSON")
    options = arguments.parse_args()
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(143))  # so that child processes are ended
    program = find_stemedb()
    try:
        with (
            tempfile.TemporaryDirectory(prefix="stemedb-drill-") as work,
            Processes(Path(work)) as processes,
        ):
            backups = make_bucket(processes) if options.s3 else processes.work / "backups"
            report = Drill(program, processes, backups).run(options.records, options.rate)
    except Exception:  # a fault of this script must not look like a write that was lost
        traceback.print_exc()
        sys.exit(2)
    print(json.dumps(report, indent=2) if options.json else as_text(report))
    sys.exit(1 if any(map(is_failure, report["disasters"])) else 0)


def is_failure(disaster):
    return disaster["rpo_s"] > BACKUP_EVERY_S + COPYING_S or disaster["without_key"] != 401


def as_text(report):
    lines = [
        f"{'':34}"
        + "".join(f"{f'disaster {number}':>14}" for number, _ in enumerate(report["disasters"], 1))
    ]
    for key, what in ROWS.items():
        lines.append(f"{what:34}" + "".join(f"{found[key]:>14,}" for found in report["disasters"]))
    lines.append(
        "three nodes again, nothing under-replicated: "
        f"{report['three_nodes_again_s']} s after the first restore"
    )
    lines.append(
        "a write may be missing if it was acknowledged in the "
        f"last {BACKUP_EVERY_S} + {COPYING_S} s"
    )
    return "\n".join(lines)


ROWS = {
    "nodes_lost": "nodes lost",
    "acknowledged": "writes acknowledged",
    "lately": f"of them in the last {WRITE_S} s",
    "missing": "missing after the restore",
    "archive_lag_s": "oldest backup at the kill, s",
    "rpo_s": "RPO, s",
    "backups_of": "backups united, of nodes",
    "without_key": "status of an export without a key",
    "verify_s": "checking the backups, s",
    "restore_s": "restoring, s",
    "start_s": "starting, until a read, s",
    "rto_s": "RTO, s",
}


class Drill:
    def __init__(self, program, processes, backups):
        self.program, self.processes, self.backups = program, processes, backups
        self.acknowledged = {}  # when, by the subject of the write
        self.key = processes.work / "backup.key"
        run(program, "keygen", "--backup", "--out", self.key)

    def run(self, records, rate):
        say("making claims")
        envelopes = make_envelopes(
            self.program, self.processes, "drill://written", 2 * rate * (WRITE_S + 5)
        )
        half = len(envelopes) // 2
        say(f"starting {NODES} nodes")
        cluster = self.cluster("first")
        cluster.found()
        cluster.close()
        self.fill(cluster, records)
        first = self.disaster(cluster, envelopes[:half], rate)
        cluster = self.cluster("second")
        first |= self.restore(cluster)
        three_nodes_again_s = self.grow(cluster)
        second = self.disaster(cluster, envelopes[half:], rate)
        second |= self.restore(self.cluster("third", 1))
        return {
            "records": records,
            "rate": rate,
            "disasters": [first, second],
            "three_nodes_again_s": three_nodes_again_s,
        }

    def cluster(self, name, size=NODES):
        more = {
            "STEMEDB_BACKUP_ADDRESS": str(self.backups),
            "STEMEDB_BACKUP_KEY_FILE": str(self.key),
            "STEMEDB_BACKUP_EVERY_MS": str(BACKUP_EVERY_S * 1000),
        }
        return Cluster(self.program, self.processes, size, name, more)

    def fill(self, cluster, records):
        claims = self.processes.work / "imported.ndjson"
        make_claims(claims, "drill://imported", records)
        say(f"importing {records} claims")
        begun = time.monotonic()
        import_claims(self.program, self.processes, claims, cluster.ports[0]["BIND"], STEP_S_MAX)
        say(f"  that took {time.monotonic() - begun:.0f} s")
        say(f"  every copy was there {cluster.rest(STEP_S_MAX):.0f} s later")
        self.acknowledged = {
            f"drill://imported/{number}": time.monotonic() for number in range(records)
        }
        with open(claims) as lines:
            self.known = question(next(lines))

    def disaster(self, cluster, envelopes, rate):
        """Writes for a while, and then destroys every node with its disk."""
        say(f"writing {rate} claims a second for {WRITE_S} s")
        ports = itertools.cycle([ports["BIND"] for ports in cluster.ports])
        with Client(lambda: connect(next(ports)), map(write, envelopes), rate) as writer:
            time.sleep(WRITE_S)
            lag = max(backup_age(ports) for ports in cluster.ports)
            say(f"killing all {len(cluster.ports)} nodes, and deleting their folders")
            self.killed = time.monotonic()
            cluster.kill_all()
        for node in range(len(cluster.ports)):
            shutil.rmtree(cluster.folder(node))
        done = writer.taken()
        written = {
            json.loads(request[2])["subject"]: ended
            for _, ended, failure, request in done
            if not failure
        }
        if not written:
            fail(f"no write was acknowledged: {done[:1]}")
        self.acknowledged |= written
        return {
            "nodes_lost": len(cluster.ports),
            "acknowledged": len(self.acknowledged),
            "lately": len(written),
            "archive_lag_s": round(lag, 1),
        }

    def restore(self, cluster):
        """Makes the first node of a cluster from the backups, and looks up every write that
        was acknowledged."""
        say("checking the backups")
        begun = time.monotonic()
        verify = ("verify", "--backup", self.backups, "--backup-key-file", self.key)
        run(self.program, *verify, patience_s=STEP_S_MAX)
        verified = time.monotonic()
        say("restoring")
        restore = ("restore", "--json", "--from", self.backups)
        told = run(self.program, *restore, settings=cluster.settings(0), patience_s=STEP_S_MAX)
        restored = time.monotonic()
        cluster.start(0)
        door = cluster.ports[0]["BIND"]
        until(
            "the restored node answers",
            lambda: ask_once(connect(door), *self.known),
            self.processes,
            STEP_S_MAX,
        )
        answers = time.monotonic()

        status, records = get(door, "/v1/records", ANSWER_S_MAX)
        if status != 200:
            fail(f"the restored node exports nothing: {status}")
        held = {json.loads(record).get("subject") for record in records.splitlines()}
        missing = [
            self.killed - at for subject, at in self.acknowledged.items() if subject not in held
        ]
        self.acknowledged = {
            subject: at for subject, at in self.acknowledged.items() if subject in held
        }
        return {
            "missing": len(missing),
            "rpo_s": round(max(missing, default=0), 1),
            "backups_of": json.loads(told)["nodes"],
            "without_key": send(door, "GET", "/v1/records"),
            "verify_s": round(verified - begun, 1),
            "restore_s": round(restored - verified, 1),
            "start_s": round(answers - restored, 1),
            "rto_s": round(answers - self.killed, 1),
        }

    def grow(self, cluster):
        """Has new nodes join the restored one, until every record has its copies. Returns how many
        seconds that took."""
        begun = time.monotonic()
        admin = ("--admin-url", f"http://{HOST}:{cluster.ports[0]['ADMIN']}")
        for node in range(1, len(cluster.ports)):
            say(f"joining node {node + 1}")
            cluster.start(node)
            until(
                "it waits to join",
                lambda: None if candidates(cluster) else "nobody does",
                self.processes,
            )
            join = ("node", "join", candidates(cluster)[0], *admin)
            run(self.program, *join, settings=access(), patience_s=STEP_S_MAX)
        until("nothing is under-replicated", lambda: shortfall(cluster), self.processes, STEP_S_MAX)
        cluster.rest()
        return round(time.monotonic() - begun, 1)


def make_bucket(processes):
    """Starts a server that speaks S3, makes a bucket there, and returns the address that nodes
    are told."""
    port = free_ports(1)[0]
    os.environ |= {
        "AWS_ENDPOINT_URL": f"http://{HOST}:{port}",
        "AWS_ALLOW_HTTP": "true",
        "AWS_REGION": "us-east-1",
        "AWS_ACCESS_KEY_ID": "drill",
        "AWS_SECRET_ACCESS_KEY": "drill",
    }
    processes.start("bucket", ["moto_server", "-H", HOST, "-p", port])
    until(
        "the bucket can be made",
        lambda: None if send(port, "PUT", "/drill") == 200 else "no answer",
        processes,
    )
    return "s3://drill/cluster"


def send(port, method, path):
    """Sends a request without a body or a key; returns its status, 0 if there was no answer."""
    connection = connect(port)
    try:
        connection.request(method, path)
        return connection.getresponse().status
    except (OSError, http.client.HTTPException):
        return 0
    finally:
        connection.close()


def connect(port):
    return http.client.HTTPConnection(HOST, port, timeout=ANSWER_S_MAX)


def backup_age(ports):
    """How many seconds ago a node's newest whole backup was begun."""
    metrics = get(ports["ADMIN"], "/metrics")[1].decode()
    age = re.search(r"^stemedb_backup_age_seconds (\S+)$", metrics, re.MULTILINE)
    return float(age[1]) if age else fail("a node has made no backup yet")


def candidates(cluster):
    """The names of the nodes that wait to join."""
    return [candidate["node_id"] for candidate in cluster.ask(0, "/v1/admin/cluster")["candidates"]]


def shortfall(cluster):
    """What a cluster lacks until every record is on as many nodes as it is to be; nothing if all
    is well."""
    told = cluster.status(0)["cluster"]
    whole = (
        told["nodes_up"] == len(cluster.ports) and told["copies"] == told["replication_factor"] > 1
    )
    return None if whole and told["under_replicated"]["records"] == 0 else told


if __name__ == "__main__":
    main()

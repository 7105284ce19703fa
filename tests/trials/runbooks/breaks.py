"""How the cluster of each runbook is broken, and who the machines are that the page speaks of."""

import json
import shutil
import socketserver
import threading
import time

from nodes import HOST, ROOT, Unheld, ask_once, get, question, run, stuttering, write
from sick_disk import SickDisk
from trial import Balancer

MANY = 10_000  # claims, where few would be over at once
ADVISORIES = ROOT / "examples/advisories/advisories.ndjson.gz"
BACKUP_EVERY_S = 5  # the default of `backup.every_ms`


def add_node(trial):
    """Three nodes with encrypted backups, and two machines on which StemeDB was just installed.
    Afterwards all five are destroyed, and the restored cluster must have every claim."""
    key = trial.processes.work / "backup.key"
    run(trial.program, "keygen", "--backup", "--out", key)
    backups = {
        "STEMEDB_BACKUP_ADDRESS": f"/srv/{trial.name}",
        "STEMEDB_BACKUP_KEY_FILE": "/etc/stemedb/backup.key",
    }

    def give_key(site):
        for node in range(3):
            shutil.copy(key, site.folder(node) / "etc")

    site = trial.found(more=backups, before=give_key)
    for _ in range(2):
        trial.follow({"any node": 0, "the new machine": site.add()})
    trial.settle()
    trial.wait_for_backups()
    before = trial.known()
    site.kill_all()
    for node in range(5):
        delete_data(site, node)
    # The last machine has only the settings and keys that the page gave it.
    trial.follow({"the first machine": 4}, "The first machine", page="disaster-recovery")
    if lost := before - trial.known():
        raise Unheld(f"the restored cluster lacks {len(lost)} of {len(before)} subjects")


def one_to_three(trial):
    """One node with the advisories of examples/, and two machines on which StemeDB was
    just installed."""
    trial.found(1, before=alone)
    trial.follow({"the node": 0}, "If it runs without a key")
    trial.follow(
        {"the node": 0, "the new machine": trial.site.add(), "any node": 0}, page="add-node"
    )
    trial.settle()
    trial.end()
    failed = len(trial.failed)  # in the one restart

    installed = {"the node, before its first start": 0}
    site = trial.found(
        1, before=alone, start=lambda _: trial.follow(installed, "When the node is installed")
    )
    trial.do(0, f"stemedb import {ADVISORIES}")
    for _ in range(2):
        trial.follow({"any node": 0, "the new machine": site.add()}, page="add-node")
    trial.follow({"the node": 0}, "Proof")
    trial.count()
    if trial.failed[failed:]:
        raise Unheld(f"requests failed while nodes were added: {trial.failed[failed:][:1]}")
    trial.settle()


def replace_node(trial):
    """One of three nodes is killed and its disk deleted."""
    site = trial.found()
    lose(site, 2)
    trial.follow({"any other node": 1, "the new machine": site.add()})
    trial.settle()


def remove_node(trial):
    """One of five nodes is to go, and another one dies."""
    site = trial.found(5)
    trial.follow({"any other node": 0, "the node that goes": 4}, "Check", "A node that works")
    lose(site, 3)
    trial.follow({"any other node": 0}, "A node that is dead", "Proof")
    trial.settle()


def lost_quorum(trial):
    """Two of three nodes are killed at once, and one of them loses its disk."""
    site = trial.found()
    site.kill(1)
    lose(site, 2)
    trial.follow(
        {"a node that runs": 0, "a node that is down and has its disk": 1}, "Check", "Action"
    )
    trial.follow({"any other node": 0, "the new machine": site.add()}, page="replace-node")
    trial.follow({"a node that runs": 0}, "Proof")
    trial.settle()


def lost_zone(trial):
    """One of three zones is destroyed; then one of two, that with fewer voters."""
    place = {"a node in another zone": 0}
    site = found_zones(trial, "abcabc", copies=3)
    for node in (2, 5):
        lose(site, node)
    trial.follow(place, "Check", "Remove the zone", "Proof")
    trial.settle()
    trial.end()

    site = found_zones(trial, "acaca", copies=2)
    for node in (1, 3):
        lose(site, node)
    trial.follow(place, "Check", "Only one zone is left")
    trial.wait("writes go on", lambda: ask_once(Balancer(site), *write(trial.envelopes[-1])))
    trial.follow(place, "Remove the zone", "Proof")
    trial.settle()


def zone_returns(trial):
    """Both nodes of one of three zones are killed, and miss writes."""
    site = found_zones(trial, "abcabc", copies=3)
    for node in (2, 5):
        site.kill(node)
    trial.follow({"a node in another zone": 0}, "Check", page="lost-zone")
    trial.follow({"each node of the zone": [2, 5], "any node": 0})
    trial.settle()


def add_zone(trial):
    """Four nodes in two zones, and two machines on which StemeDB was just installed."""
    site = found_zones(trial, "abab", copies=2)
    trial.follow({"each new machine": [site.add(), site.add()], "any node": 0})
    trial.settle()


def disk_full(trial):
    """The disk of one of three nodes is filled by a file that is not StemeDB's, twice."""
    site = trial.found(before=lambda site: site.give_disk(2, "1G"))
    full, foreign = {"the full node": 2}, site.folder(2) / "data/old.tar"
    run("fallocate", "--length", "750M", foreign)
    trial.follow(full, "Check", "Something else lies there")
    foreign.unlink()
    trial.follow(full, "The log holds records that the node no longer needs", "Proof")
    run("fallocate", "--length", "750M", foreign)
    trial.follow(full, "Check")
    site.grow_disk(2, "2G")
    trial.follow(full, "The disk is too small", "Proof")
    trial.settle()


def high_replication_lag(trial):
    """One of three nodes has an old state of its log put back; repair is slow there, and paused on
    the others. Then its disk hangs."""
    site = trial.found()
    data, snapshot = site.folder(1) / "data", site.folder(1) / "snapshot"
    site.stop(1)
    shutil.copytree(data, snapshot)
    site.start_unit(1)
    trial.fill(MANY)
    for node in (0, 2):
        trial.do(node, "stemedb repair --pause")
    site.stop(1)
    # Or the others would know the disk to be an older copy of itself.
    shutil.rmtree(snapshot / "control")
    (data / "control").rename(snapshot / "control")
    shutil.rmtree(data)
    snapshot.rename(data)
    site.set(1, STEMEDB_REPAIR_BYTES_PER_SECOND="64KiB")
    site.start_unit(1)
    places = {
        "each node": range(3),
        "the node that lacks records": 1,
        "the node with the slow disk": 1,
    }
    trial.follow(places, "Check", "Repair is paused", "Records travel slowly", "Proof")
    disk = SickDisk(data)
    site.stop(1)
    site.set(1, **disk.settings)
    site.start_unit(1)
    trial.follow(places, "Proof")
    with disk.fault("hung"):
        trial.follow(places, "A disk is slow or hangs")
    trial.follow(places, "Proof")
    trial.settle()


def server_wont_start(trial):
    """One of three nodes has a wrong setting, a taken port, another cluster's key, a wrong clock;
    another founds its own cluster."""
    site = trial.found()
    node, settings, key = (
        {"the node": 1},
        site.folder(1) / "etc/stemedb.env",
        site.folder(1) / "etc/cluster.key",
    )

    site.stop(1)
    right = settings.read_text()
    site.set(1, STEMEDB_WRITE_QUEUE_MAX="lots")
    site.start_unit(1)
    trial.follow(node, "Check")
    settings.write_text(right)
    trial.follow(node, "A setting is wrong", "Proof")

    site.stop(1)
    other = Mute((HOST, site.ports[1]["BIND"]), socketserver.BaseRequestHandler)
    threading.Thread(target=other.serve_forever).start()
    site.start_unit(1, waits=False)
    trial.follow(node, "Check", "The port is taken")
    other.shutdown()
    other.server_close()
    site.start_unit(1)
    trial.follow(node, "Proof")

    site.stop(1)
    key.unlink()
    run(trial.program, "keygen", "--cluster", "--out", key)
    site.start_unit(1, waits=False)
    trial.follow(node, "Check", "The key of the cluster is another one", "Proof")

    site.set_clock(1, "+60s")
    trial.follow(node, "Check", "The clock is wrong", "Proof")
    trial.settle()
    trial.end()

    site = trial.found()
    early = site.add()
    site.start_unit(early)  # before anybody configures it, so it founds a cluster
    site.stop_unit(early)
    shutil.copy(site.key, site.folder(early) / "etc/cluster.key")
    seeds = f"{HOST}:{site.ports[0]['GOSSIP']}"
    site.set(early, STEMEDB_SEEDS=seeds, STEMEDB_CLUSTER_KEY_FILE="/etc/stemedb/cluster.key")
    site.start_unit(early, waits=False)
    trial.follow({"each node that holds nothing": early}, "Each node has a cluster of its own")
    trial.follow({"any node": 0, "the new machine": early}, page="add-node")
    trial.settle()


def rotate_keys(trial):
    """Three nodes have a key that may have leaked."""
    site = trial.found()
    own = site.add()
    shutil.copy(site.key, site.folder(own) / "home")
    places = {"the machine with the original": own, "any node": 0}
    trial.follow(places, "Before")
    old = trial.cluster_keys()
    for _ in range(3):
        trial.follow(places, "Action")
        trial.wait(
            "all nodes have the same keys",
            lambda: trial.cluster_keys() if len(trial.cluster_keys()) > 1 else None,
        )
    trial.follow(places, "Proof")
    if trial.cluster_keys() == old:
        raise Unheld("the old key still counts")
    trial.settle()


def high_query_latency(trial):
    """One of three nodes stands still again and again; then one question gets 10,000 claims."""
    site = trial.found()
    places = {
        "any node": 0,
        "a machine that reaches all nodes": 0,
        "the slow node": 1,
        "each node": range(3),
    }
    with stuttering(site.pid(1), stands_s=0.8, runs_s=0.2):
        trial.count()
        trial.follow(places, "Check")
        slow = trial.slowest(trial.count())
        trial.follow(places, "One node is slow")
        trial.count()
        time.sleep(5)
        well = trial.slowest(trial.count())
    if well > slow / 2:
        raise Unheld(
            f"one request in a hundred still takes {well:.3f} s, "
            f"after {slow:.3f} s with the slow node"
        )
    trial.follow(places, "The slow node is cured", "All are slow")
    trial.fill(MANY, crowded=True)
    trial.follow(places, "Some questions are slow", "Proof")
    trial.settle()


def upgrade(trial):
    """Nothing is broken: three nodes at format version 1 are restarted, and activate the newest."""
    site = trial.found(more={"STEMEDB_BOOTSTRAP_COMPATIBLE": "true"})
    places = {"any node": 0, "each node": range(3)}
    for node in range(3):
        (site.folder(node) / "home/stemedb").symlink_to(trial.program)
    trial.follow(places, "Before", "The new release")
    trial.follow(places, "The new version")
    if any(site.status(node)["cluster"]["active_version"] != 5 for node in range(3)):
        raise Unheld("version 5 is not active everywhere")
    trial.settle()


def encrypted_backups(trial, name):
    """The settings for backups in a folder of this name, with a key of their own."""
    key = trial.processes.work / f"{name}.key"
    run(trial.program, "keygen", "--backup", "--out", key)
    return {"STEMEDB_BACKUP_ADDRESS": f"/srv/{name}", "STEMEDB_BACKUP_KEY_FILE": str(key)}


def restore_from_backup(trial):
    """A byte of a claim changes on every disk of three nodes that has it; then a node alone loses a
    segment of its log."""
    site = trial.found(more=encrypted_backups(trial, trial.name))
    trial.wait_for_backups()
    subject = json.loads(trial.envelopes[0])["subject"].encode()
    for node in range(3):
        damage(site.folder(node) / "data/wal", subject)
    trial.wait(
        "it is found",
        lambda: None if any(site.status(node)["damaged"] for node in range(3)) else "no damage",
    )
    alone_section = "A single node lost part of its log"
    of_several = {block.section for block in trial.blocks} - {alone_section}
    trial.follow({"each node": range(3), "a node with room": 0}, *of_several)
    if failure := ask_once(Balancer(site), *question(trial.envelopes[0])):
        raise Unheld(f"the claim is not back: {failure}")
    trial.settle()
    trial.end()

    more = encrypted_backups(trial, f"{trial.name}-alone")
    more |= {"STEMEDB_LOG_SEGMENT_BYTES_MAX": "1MiB"}
    site = trial.found(1, more, alone)
    trial.fill(MANY)
    trial.wait_for_backups()
    site.stop_unit(0)
    sorted((site.folder(0) / "data/wal").glob("*.log"))[1].unlink()
    site.start_unit(0, waits=False)
    port = site.ports[0]["BIND"]
    trial.wait("it listens", lambda: None if get(port, "/v1/health")[0] == 200 else "no")
    trial.wait_for_backups()  # its newest backup lacks the segment, too
    trial.follow({"the node": 0}, alone_section)
    trial.follow({"each node": [0]}, "Proof")
    trial.settle()


def disaster_recovery(trial):
    """All three nodes are killed at once; two of them lose their disks."""
    site = trial.found(more=encrypted_backups(trial, trial.name))
    time.sleep(3 * BACKUP_EVERY_S)
    site.kill_all()
    killed = time.monotonic()
    for node in (0, 1):
        delete_data(site, node)
    places = {"each machine": range(3), "a node that has its disk": 2, "the first machine": 0}
    trial.follow(places, "Check", "The first machine")
    for node in (1, 2):
        trial.follow(places | {"the further machine": node}, "Each further machine")
    trial.follow(places, "Proof")
    trial.settle(killed - 2 * BACKUP_EVERY_S)


class Mute(socketserver.TCPServer):
    """A server that closes every connection at once."""

    allow_reuse_address = True  # or no process could bind the port for a minute after it


def damage(log, subject):
    """Changes a byte of the claim about a subject, wherever a log has it."""
    for segment in log.glob("*.log"):
        with open(segment, "r+b") as file:
            at = file.read().find(subject)
            if at >= 0:
                file.seek(at)
                file.write(b"X")


def found_zones(trial, zones, copies):
    """A cluster with a node for each letter, in the zone of that name."""

    def place(site):
        for node, zone in enumerate(zones):
            site.set(node, STEMEDB_ZONE=zone)

    return trial.found(len(zones), {"STEMEDB_REPLICATION_FACTOR": str(copies)}, place)


def alone(site):
    """Has the only node know nothing of others."""
    settings = site.folder(0) / "etc/stemedb.env"
    lines = settings.read_text().splitlines(keepends=True)
    settings.write_text(
        "".join(
            line for line in lines if not line.startswith(("STEMEDB_SEEDS", "STEMEDB_CLUSTER_KEY"))
        )
    )
    (site.folder(0) / "etc/cluster.key").unlink()


def lose(site, node):
    """Kills a node, and deletes what it had."""
    site.kill(node)
    delete_data(site, node)


def delete_data(site, node):
    shutil.rmtree(site.folder(node) / "data")
    (site.folder(node) / "data").mkdir()


TESTS = {
    test.__name__.replace("_", "-"): test
    for test in (
        one_to_three,
        add_node,
        replace_node,
        remove_node,
        lost_quorum,
        lost_zone,
        zone_returns,
        add_zone,
        server_wont_start,
        disk_full,
        high_replication_lag,
        high_query_latency,
        rotate_keys,
        upgrade,
        restore_from_backup,
        disaster_recovery,
    )
}

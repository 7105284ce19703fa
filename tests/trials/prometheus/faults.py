#!/usr/bin/env python3
"""Brings about the real fault behind every alert, and waits until a real Prometheus says so.

Three nodes with a disk each, a client that reads and writes all the time, and Prometheus with the
configuration and rules of deploy/prometheus. For each alert something is broken: a node killed, a
disk filled, connections cut. The alert has to fire, with no others than those that its rule lets
fire beside it, and all have to end once the fault is mended. Only the durations of the rules are
shortened; --rules shows how.

With --quiet nothing is broken and nothing shortened, and no alert may even be suspected.

Exits 1 if an alert did not fire or did not end, or if another one fired; 2 if nothing could be
tried. All alerts take about half an hour. Wants root, since it mounts disks, cuts connections and
slows system calls down, of its own nodes alone, and says how to get programs that are missing.
StemeDBCpuHigh needs a machine that is otherwise idle. A node that is built already can be named
with STEMEDB.
"""

import argparse
import contextlib
import http.client
import itertools
import json
import os
import re
import shutil
import signal
import ssl
import sys
import tempfile
import threading
import time
import traceback
from pathlib import Path

from watched import CONFIG, FAKETIME, NODES, World, what_is_shorter

sys.path.append(str(Path(__file__).resolve().parents[1]))
# `nodes` is in the folder that was just added to the path.
from nodes import (
    HOST,
    Client,
    Processes,
    connect,
    fail,
    find_stemedb,
    run,
    say,
    stuttering,
)

FIRES_S_MAX = 180  # for how long a fault lasts at most
QUIET_S_MAX = 240  # how long alerts may take to end once it is mended

# The packages of Debian that bring what is needed.
PROGRAMS = {
    "prometheus": "prometheus", "prometheus-blackbox-exporter": "prometheus-blackbox-exporter",
    "openssl": "openssl", "strace": "strace", "iptables": "iptables", "setpriv": "util-linux",
    "mkfs.ext4": "e2fsprogs",
}  # fmt: skip

# what breaks a cluster, by alert: what it is, the alerts that may fire beside it, and how
FAULTS = {}


def fault(alert, what, *beside):
    """The function breaks a cluster and mends it again; in between it lasts. It may stand for
    several alerts."""

    def note(broken):
        FAULTS[alert] = (what, set(beside), contextlib.contextmanager(broken))
        return broken

    return note


# --- nodes


@fault("StemeDBNoLeader", "two of three nodes killed")
def most_nodes_killed(world):
    for node in (1, 2):
        world.cluster.kill(node)
    yield
    for node in (1, 2):
        start_again(world, node)


@fault("StemeDBControlStalled", "the control logs of both followers hang in their fsync")
def followers_that_commit_nothing(world):
    followers = [node for node in range(NODES) if node != world.cluster.leader()]
    with contextlib.ExitStack() as stack:
        for node in followers:
            log = world.cluster.folder(node) / "control/LOG"
            stack.enter_context(slow_fsync(world, 600_000, node, ("-P", log)))
        yield


@fault("StemeDBNodeDown", "the leader killed")
def a_node_killed(world):
    leader = world.cluster.leader()
    world.cluster.kill(leader)
    yield
    start_again(world, leader)


# Under writes, this node would also be 5 to 8 s behind each time, and StemeDBReplicationLag would
# rightly fire. Flapping must not suppress that alert, because missed scrapes look like flapping.
@fault(
    "StemeDBNodeFlapping",
    "a node stands still for 4 s out of 8, while nobody writes",
    "StemeDBErrors",
    "StemeDBFinding",
    "StemeDBFsyncSlow",
    "StemeDBQueriesSlow",
)
def a_node_that_comes_and_goes(world):
    follower = world.cluster.pid((world.cluster.leader() + 1) % NODES)
    with without_writes(world), stuttering(follower, stands_s=4, runs_s=4):
        yield


@fault("StemeDBFinding", "a node killed every few seconds", "StemeDBErrors", "StemeDBNodeFlapping")
def a_node_that_crashes(world):
    for _ in range(3):
        world.cluster.kill(1)
        world.cluster.start(1)
        time.sleep(3)
    yield
    world.cluster.stop(1)
    start_again(world, 1)


@fault("StemeDBClockSkew", "the clock of a node 3 s ahead")
def a_clock_ahead(world):
    clock = world.cluster.clock(NODES - 1)
    clock.write_text("+3\n")
    yield
    clock.write_text("+0\n")


# --- copies

BLIND = "StemeDBRepairStalled", "StemeDBFinding"  # what tells that nodes do not reach each other


@fault(
    "StemeDBReplicationLagHigh",
    "each fsync of a node takes 4 s",
    "StemeDBDiskStalled",
    "StemeDBControlStalled",  # its control log is on that disk too
    "StemeDBFsyncSlow",
    "StemeDBErrors",
)
def a_disk_that_hangs(world):
    with slow_fsync(world, 4_000):
        yield


@fault(
    "StemeDBReplicationLag", "each fsync of a node takes 0.7 s", "StemeDBFsyncSlow", "StemeDBErrors"
)
def a_disk_that_is_too_slow(world):
    with slow_fsync(world, 700):
        yield


@fault(
    "StemeDBErrors",
    "a node cut off from the others, but for gossip",
    *BLIND,
    "StemeDBNodeDown",  # the node reports `cut_off`, and becomes unready
    "StemeDBReplicationLagHigh",
)
def a_node_cut_off(world):
    with cut_off(world, world.cluster.by_id()[-1]):
        yield


# The leader keeps hints that it cannot deliver. The follower stays ready, because it still reaches
# the leader. Owners that had compared their records would know their lag, and
# StemeDBReplicationLagHigh would page instead.
@fault(
    "StemeDBUnderReplicated",
    "from the start of both followers on, one takes no calls and can call only the leader",
    *BLIND,
    "StemeDBControlStalled",  # no commit reaches that follower
    "StemeDBErrors",
)
def hints_that_cannot_be_delivered(world):
    leader = world.cluster.leader()
    with followers_apart(world) as followers, without_calls(world, [(leader, followers[0])]):
        for node in followers:
            world.cluster.kill(node)
            start_again(world, node)
        yield


# A node that is cut off from both others becomes unready, and StemeDBNodeDown pages instead.
@fault(
    "StemeDBRepairStalled",
    "two followers cut off from each other while nobody writes",
    "StemeDBErrors",
    "StemeDBFinding",
)
def two_nodes_apart_at_rest(world):
    with without_writes(world), followers_apart(world):
        yield


# --- zones


@fault("StemeDBZoneCutOff", "one of three zones cut off, but for gossip", "StemeDBErrors")
def a_zone_cut_off(world):
    with in_zones(world, "abc"), cut_off(world, 2):
        yield


@fault(
    "StemeDBZoneLag",
    "local acknowledgement, and each fsync in the other zone takes 4 s",
    "StemeDBDiskStalled",
    "StemeDBReplicationLagHigh",
    "StemeDBControlStalled",
    "StemeDBFinding",
    "StemeDBFsyncSlow",
    "StemeDBErrors",
)
def a_zone_that_runs_ahead(world):
    admin = f"http://{HOST}:{world.cluster.ports[0]['ADMIN']}"
    configure = (world.cluster.program, "--admin-url", admin, "cluster", "config", "set")
    with in_zones(world, "aba"):
        run(*configure, "--ack", "local", "--zone-lag-max", "10m")
        with slow_fsync(world, 4_000):
            yield
        run(*configure, "--ack", "zones", "--zone-lag-max", "10s")


# --- clients


# Under writes, this node would also fall behind, and the alerts about lag would rightly fire.
@fault(
    "StemeDBQueriesSlow",
    "a node gets a fiftieth of the processor, while nobody writes",
    "StemeDBNodeFlapping",
    "StemeDBFsyncSlow",
    "StemeDBFinding",
)
def a_node_starved(world):
    follower = world.cluster.pid((world.cluster.leader() + 1) % NODES)
    with without_writes(world), stuttering(follower, stands_s=0.7, runs_s=0.015):
        yield


# --- CPU and memory


@fault("StemeDBCpuHigh", "a node sorts tables without pause, on one core", "StemeDBQueriesSlow")
def a_busy_node(world):
    port = world.cluster.ports[1]["BIND"]
    sorts = itertools.repeat(("GET", "/v1/table?order=number&limit=1", None, b""))
    cores = [str(core) for core in os.sched_getaffinity(0)]

    def pin(node, allowed):
        taskset = ("taskset", "--all-tasks", "--cpu-list", "--pid")
        run(*taskset, ",".join(allowed), world.cluster.pid(node))

    # The other nodes resolve their share of the rows, and must not take the busy node's core.
    for node in range(NODES):
        pin(node, cores[-1:] if node == 1 else cores[:-1] or cores)
    with Client(lambda: connect(port, FIRES_S_MAX), sorts, rate=10_000):
        yield
    for node in range(NODES):
        pin(node, cores)


@fault("StemeDBMemoryHigh", "a node sees a machine with no more memory than the node uses")
def a_small_machine(world):
    pid = world.cluster.pid(1)
    used = re.search(r"VmRSS:(.*)", Path(f"/proc/{pid}/status").read_text())[1]
    meminfo = world.processes.work / "meminfo"
    meminfo.write_text(f"MemTotal:{used}\n")
    inside = ("nsenter", "--mount", "--target", pid)
    run(*inside, "mount", "--bind", meminfo, "/proc/meminfo")
    yield
    run(*inside, "umount", "--lazy", "/proc/meminfo")


# --- disks


@fault(
    "StemeDBDiskStalled",
    "the fsync of a node hangs",
    "StemeDBReplicationLagHigh",
    "StemeDBFsyncSlow",
    "StemeDBErrors",
)
def a_stalled_disk(world):
    with slow_fsync(world, 600_000):
        yield


@fault("StemeDBFsyncSlow", "each fsync of a node takes 0.15 s")
def a_slow_disk(world):
    with slow_fsync(world, 150):
        yield


@fault("StemeDBDiskFull", "a file of somebody else fills a disk")
def a_full_disk(world):
    with ballast(world) as fill:
        fill(0.96)
        yield


@fault("StemeDBDiskFillsUp", "a file on a disk grows by 1 MB/s")
def a_disk_that_fills_up(world):
    stopped = threading.Event()

    def grow(fill, used=0.52):
        while not stopped.wait(1):
            fill(used := used + 0.002)

    with ballast(world) as fill:
        fill(0.52)
        thread = threading.Thread(target=grow, args=(fill,))
        thread.start()
        try:
            yield
        finally:
            stopped.set()
            thread.join()


# After the sudden growth, the disk seems for a while to keep filling up.
@fault("StemeDBDiskUsed", "a file of somebody else takes most of a disk", "StemeDBDiskFillsUp")
def a_disk_in_use(world):
    with ballast(world) as fill:
        fill(0.85)
        yield


@fault(
    "StemeDBRecordsLost",
    "all nodes killed, and the end of each log zeroed",
    "StemeDBErrors",
    "StemeDBDamageFound",
)
def every_copy_lost(world):
    world.cluster.kill_all()
    for node in range(NODES):
        segment = max((world.cluster.folder(node) / "wal").glob("*.log"))
        used = len(segment.read_bytes().rstrip(b"\0"))
        with open(segment, "r+b") as file:
            file.seek(max(used - 16_384, 64))
            file.write(bytes(16_384))
        start_again(world, node)
    yield
    admin = f"http://{HOST}:{world.cluster.ports[0]['ADMIN']}"
    run(world.cluster.program, "repair", "--accept-loss", "--admin-url", admin)


@fault("StemeDBDamageNotHealed", "the same record damaged on all nodes", "StemeDBDamageFound")
def a_record_damaged_everywhere(world):
    if not damage(world, range(NODES), world.known[1]):
        fail("no log has the record")
    yield
    world.send_all_again()  # the other claims of the record's frame are damaged too


@fault("StemeDBDamageFound", "a record damaged on one node")
def a_record_damaged(world):
    if not any(damage(world, [0], envelope) for envelope in world.known[10:20]):
        fail("node 1 has none of ten records in its log")
    yield  # it heals by itself


# --- what is noticed too late otherwise


@fault("StemeDBCertificateExpires", "the balancer has a certificate for 3 days")
def a_certificate_that_expires(world):
    world.balancer.end()
    world.balancer.start(days=3)
    yield
    world.balancer.end()
    world.balancer.start(days=90)


@fault("StemeDBNodeCertificateExpires", "the files of a node get a certificate for 3 days")
def a_certificate_of_a_node_that_expires(world):
    world.https_node.renew(days=3)
    yield
    world.https_node.renew(days=90)


@fault("StemeDBCapacityLow", "a node of format version 1 gets 6,600 rulings")
def many_rulings(world):
    agent = "3b6a27bcceb6a42d62a3a8d02a6f0d73653215771de243a63ac048a18b59da29"
    trusted = ssl.create_default_context(cafile=world.https_node.renew(days=90)[0])

    def post(path, **body):
        node = http.client.HTTPSConnection(HOST, world.https_node.port, context=trusted)
        node.request("POST", path, json.dumps(body), {"content-type": "application/json"})
        return node.getresponse().status == 200

    def grant(tier):
        with contextlib.suppress(ssl.SSLError):  # the node may not have loaded its new certificate
            return post("/v1/admin/authorities", ruling="grant", agent_id=agent, tier=tier)

    wait(lambda: grant("anecdotal"), FIRES_S_MAX)
    if not all(grant(tier) for tier in ["expert", "clinical"] * 3_300):
        fail("a ruling was refused")
    yield
    post("/v1/admin/changes", change="activate", version=4)


@fault(
    "StemeDBBackupOld", "the folder of the backups is gone, a file in its place", "StemeDBFinding"
)
def no_place_for_backups(world):
    aside = world.backups.with_suffix(".aside")
    world.backups.rename(aside)
    world.backups.touch()
    yield
    world.backups.unlink()
    aside.rename(world.backups)


# --- what faults are made of


def start_again(world, node):
    """Starts a node that was killed. That is one fault of many here: the node is not to
    count them."""
    (world.cluster.folder(node) / "crashes").unlink(missing_ok=True)
    world.cluster.start(node)


@contextlib.contextmanager
def without_writes(world):
    """Has the client only read."""
    world.has_writes = False
    time.sleep(5)  # until every record has its copies
    yield
    world.has_writes = True


@contextlib.contextmanager
def in_zones(world, zones):
    """Has each node be in the zone that its letter names, by rolling restarts."""

    def restart(own):
        world.cluster.own = own
        for node in range(NODES):
            world.cluster.stop(node)
            start_again(world, node)
            world.cluster.rest()

    restart({node: {"STEMEDB_ZONE": zone} for node, zone in enumerate(zones)})
    yield
    restart({})


@contextlib.contextmanager
def slow_fsync(world, delay_ms, node=1, only=()):
    """Each fsync of a node's logs takes longer by so much. `only` tells strace of which file."""
    slower = ("-e", "trace=fdatasync", "-e", f"inject=fdatasync:delay_exit={delay_ms * 1000}")
    name, pid = f"strace-{node + 1}", world.cluster.pid(node)
    world.processes.start(
        name, ("strace", "-f", "-q", "-o", "/dev/null", *only, *slower, "-p", pid)
    )
    try:
        yield
    finally:
        world.processes.end(name, signal.SIGTERM)


def cut_off(world, node):
    """Drops the calls between a node and all others."""
    links = itertools.permutations(range(NODES), 2)
    return without_calls(world, [link for link in links if node in link])


@contextlib.contextmanager
def followers_apart(world):
    """Drops the calls between the two followers, and yields them."""
    followers = sorted(set(range(NODES)) - {world.cluster.leader()})
    with without_calls(world, itertools.permutations(followers)):
        yield followers


@contextlib.contextmanager
def without_calls(world, links):
    """Drops the calls of each pair of caller and callee. Gossip goes on, so all seem to be up."""
    group = world.cluster.group
    rules = [
        ("OUTPUT", "-d", HOST, "-p", "tcp", "--dport", group(callee))
        + ("-m", "owner", "--gid-owner", group(caller), "-j", "DROP")
        for caller, callee in links
    ]
    try:
        for rule in rules:
            run("iptables", "-w", "-A", *rule)
        yield
    finally:
        for rule in rules:
            run("iptables", "-w", "-D", *rule)


@contextlib.contextmanager
def ballast(world):
    """Yields what fills the disk of a node up to a share of it."""
    folder = world.cluster.folder(1)
    file = folder / "ballast"

    def fill(share):
        size, free = shutil.disk_usage(folder).total, shutil.disk_usage(folder).free
        taken = file.stat().st_size if file.exists() else 0
        run("fallocate", "--length", int(taken + free - (1 - share) * size), file)

    try:
        yield fill
    finally:
        file.unlink()


def damage(world, nodes, envelope):
    """Overwrites every copy of a record in the logs of these nodes. Returns whether there was one.

    A frame stores what its claims have in common only once, such as the start of their subjects.
    So the search is for random bytes: the middle of the signature.
    """
    mark = bytes.fromhex(json.loads(envelope)["signatures"][0]["signature"])[24:40]
    # All copies are found first, which leaves a node no time to heal from another.
    copies = [
        (segment, found.start())
        for node in nodes
        for segment in (world.cluster.folder(node) / "wal").glob("*.log")
        for found in re.finditer(re.escape(mark), segment.read_bytes())
    ]
    for segment, offset in copies:
        with open(segment, "r+b") as file:
            file.seek(offset)
            file.write(bytes(len(mark)))
    return bool(copies)


# --- trying them


def main():
    arguments = argparse.ArgumentParser(
        description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    arguments.add_argument(
        "alerts", nargs="*", metavar="ALERT", help="which alerts to try; all if none is named"
    )
    arguments.add_argument(
        "--list", action="store_true", help="print the alerts with their faults, and end"
    )
    arguments.add_argument(
        "--rules", action="store_true", help="print how the rules are shortened, and end"
    )
    arguments.add_argument(
        "--quiet", type=float, metavar="MINUTES", help="break nothing for so long"
    )
    arguments.add_argument(
        "--last",
        type=float,
        default=30,
        help="how many seconds a fault goes on once its alert fires",
    )
    arguments.add_argument(
        "--rate", type=int, default=20, help="requests a second, half of them writes (default 20)"
    )
    arguments.add_argument("--json", action="store_true", help="print the report as JSON")
    options = arguments.parse_args()
    if options.list or options.rules:
        print(
            "\n".join(
                what_is_shorter()
                if options.rules
                else (f"{name:31}{FAULTS[name][0]}" for name in names())
            )
        )
        return
    if unknown := set(options.alerts) - set(names()):
        fail(f"there is no alert {', '.join(sorted(unknown))}")
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(143))  # so that child processes are ended
    check_machine()
    try:
        report = try_all(options)
    except Exception:  # a fault of this script must not look like an alert that did not fire
        traceback.print_exc()
        sys.exit(2)
    print(json.dumps(report, indent=2) if options.json or options.quiet else as_text(report))
    held = (
        not report["firing"] and not report["pending"]
        if options.quiet
        else not any(found["why_not"] for found in report)
    )
    sys.exit(0 if held else 1)


def try_all(options):
    """Starts everything, and returns the report. The disks are in memory: other writes on this
    machine would slow real ones."""
    with (
        tempfile.TemporaryDirectory(prefix="stemedb-alerts-", dir="/dev/shm") as work,
        contextlib.ExitStack() as stack,
    ):
        processes = stack.enter_context(Processes(Path(work)))
        world = World(find_stemedb(), processes, stack, options.rate, is_short=not options.quiet)
        if options.quiet:
            return stay_quiet(world, options.quiet)
        return [attempt(world, alert, options.last) for alert in options.alerts or names()]


def names():
    """Every alert, in the order of the rules."""
    return re.findall(r"- alert: (\w+)", (CONFIG / "alerts.rules.yml").read_text())


def attempt(world, alert, last_s):
    """Breaks the cluster, and mends it again some time after the alert fires."""
    what, beside, broken = FAULTS[alert]
    say(f"{alert}: {what}")
    begun = time.monotonic()
    with broken(world):
        fired_s = wait(lambda: alert in world.prometheus.alerts()[0], FIRES_S_MAX)
        say("  it does not fire" if fired_s is None else f"  it fires after {fired_s:.0f} s")
        time.sleep(last_s if fired_s else 0)
    quiet_s = wait(lambda: not any(world.prometheus.alerts()), QUIET_S_MAX)
    others = set(world.prometheus.seen("firing", begun)) - {alert}
    why_not = [f"{other} fired" for other in sorted(others - beside)]
    if fired_s is None:
        why_not.append(f"did not fire in {FIRES_S_MAX} s")
    if quiet_s is None:
        why_not.append(f"not all quiet after {QUIET_S_MAX} s")
    say(f"  {'; '.join(why_not) or f'all is quiet {quiet_s:.0f} s after it was mended'}")
    world.cluster.rest(QUIET_S_MAX)
    return {
        "alert": alert,
        "fault": what,
        "fired_s": fired_s,
        "quiet_s": quiet_s,
        "beside": sorted(others & beside),
        "why_not": why_not,
    }


def wait(holds, patience_s):
    """After how many seconds something held; nothing if it did not."""
    begun = time.monotonic()
    while time.monotonic() - begun < patience_s:
        time.sleep(0.5)
        if holds():
            return round(time.monotonic() - begun, 1)
    return None


def stay_quiet(world, minutes):
    """Watches for a while what nothing is wrong with. Returns which alerts were seen, each with how
    many evaluations saw it."""
    begun, requests, failures = time.monotonic(), 0, []
    while (left_s := begun + minutes * 60 - time.monotonic()) > 0:
        time.sleep(min(60, left_s))
        world.processes.check()
        done = world.client.taken()
        requests += len(done)
        failures += [failure for _, _, failure, _ in done if failure]
        firing, pending = world.prometheus.alerts()
        say(
            f"{(time.monotonic() - begun) / 60:.0f} min: "
            f"{sorted(firing)} fire, {sorted(pending)} are suspected"
        )
    seen = {state: world.prometheus.seen(state, begun) for state in ("firing", "pending")}
    return {
        "minutes": minutes,
        "requests": requests,
        "failed": len(failures),
        "failures": failures[:5],
        **seen,
    }


def as_text(report):
    lines = [f"{'alert':31}{'fired after':>12}{'quiet after':>12}  held"]
    seconds = lambda value: "-" if value is None else f"{value:.0f} s"
    for found in report:
        held = "; ".join(found["why_not"]) or "yes"
        beside = f", beside it {', '.join(found['beside'])}" if found["beside"] else ""
        lines.append(
            f"{found['alert']:31}{seconds(found['fired_s']):>12}"
            f"{seconds(found['quiet_s']):>12}  {held}{beside}"
        )
        lines.append(f"  {found['fault']}")
    return "\n".join(lines)


def check_machine():
    """Says what is missing."""
    path = os.pathsep.join([os.environ.get("PATH", ""), "/usr/sbin", "/sbin"])
    os.environ["PATH"] = path
    packages = {package for program, package in PROGRAMS.items() if not shutil.which(program)}
    packages |= set() if FAKETIME.exists() else {"faketime"}
    if packages:
        fail(f"apt-get install {' '.join(sorted(packages))}")
    if os.geteuid() != 0:
        fail("only root can mount disks and cut connections")


if __name__ == "__main__":
    main()

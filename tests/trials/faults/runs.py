"""Every run: how a cluster is broken, and what is looked for besides what `Trial.settle` looks for.

A run breaks things `rounds` times. Its name is that of its function, its description the first
paragraph of its docstring.
"""

import contextlib
import dataclasses
import json
import os
import signal
import statistics
import time
import urllib.parse
from collections.abc import Callable, Iterable, Iterator
from pathlib import Path

import files
from answers import LosesAnswers
from nodes import Unheld, ask_once, get, question, run, stuttering, url
from trial import KNOWN, SILENT, SMALL_SEGMENTS, Anywhere, Nodes, Trial

SEGMENTS = 300  # long claims, which fill a few segments on every node
FIU = Path("/usr/lib/fiu")
# A hundredth of what a disk is asked for fails, and some writes end early. A failed call returns an
# errno: EIO, ENOSPC.
FAILING_CALLS = {
    "rw/pwrite": 28,
    "rw/pread": 5,
    "rw/ftruncate": 28,
    "rw/pwrite/reduce": 0,
    "sync/fdatasync": 5,
}
FAILING = 0.01
# So much longer may answers take while one node is slow, and at the end of a steady load.
SLOWER_MAX = 1.25
MORE_MAX = 1.5  # so much more memory and files may a node have at the end of a steady load
NOISE_S = 0.03  # differences below this are of the machine


@dataclasses.dataclass(frozen=True)
class Run:
    what: str
    breaks: Callable[[Trial], None]
    programs: dict[str, str]  # what it wants, and the Debian package of each
    as_root: bool


RUNS: dict[str, Run] = {}


def fault(programs: dict[str, str] | None = None, as_root: bool = False) -> Callable:
    """The function breaks a cluster, and ends with one that is whole."""

    def note(breaks: Callable[[Trial], None]) -> Callable[[Trial], None]:
        name = breaks.__name__.replace("_", "-")
        what = " ".join(breaks.__doc__.split("\n\n")[0].split())
        RUNS[name] = Run(what, breaks, programs or {}, as_root)
        return breaks

    return note


DISKS = {"mkfs.ext4": "e2fsprogs", "mount": "mount"}


# --- blocks of files


@fault()
def misplaced_frame(trial: Trial) -> None:
    """A whole record of a node's log, checksum and all, stands in the place of another one."""
    break_segments(trial, lambda segment: files.misplace_frame(segment))


@fault()
def old_blocks(trial: Trial) -> None:
    """A node is killed, and blocks of its log are as they were ten seconds before."""
    nodes = trial.found(more={"STEMEDB_LOG_SEGMENT_BYTES_MAX": "8MiB"})
    for turn in range(trial.rounds):
        node = turn % len(nodes.ports)
        live = files.segments(nodes.folder(node))[-1]
        old = live.read_bytes()
        trial.go_on(10)
        nodes.kill(node)
        # All of them, which leaves a log that is in order but for its age; or every other one.
        step = 1 + turn % 2
        if not files.put_back(live, old, step):
            raise Unheld("nothing was written to the log meanwhile")
        nodes.start(node)
        trial.recover()
    trial.settle()


@fault()
def shuffled_blocks(trial: Trial) -> None:
    """Every fifth block of a node's full segments holds another block of the file."""
    break_segments(trial, lambda segment: files.shuffle(segment, 5, trial.chance))


def break_segments(trial: Trial, damage: Callable[[Path], object]) -> None:
    """Damages the full segments of one node after the other while it is down."""
    nodes = trial.found(more=SMALL_SEGMENTS)
    trial.fill(SEGMENTS)
    for turn in range(trial.rounds):
        node = turn % len(nodes.ports)
        nodes.kill(node)
        full = files.segments(nodes.folder(node))[:-1]
        if not any([damage(segment) for segment in full]):
            raise Unheld(f"there is nothing to damage in {len(full)} segments")
        nodes.start(node)
        trial.recover()
    trial.settle()


@fault()
def scattered_loss(trial: Trial) -> None:
    """All nodes are killed, and each has lost every third block of its log, none the same as
    another one."""
    nodes = trial.found(more=SMALL_SEGMENTS)
    trial.fill(SEGMENTS)
    trial.go_on(2)
    nodes.kill_all()
    for node in range(len(nodes.ports)):
        for segment in files.segments(nodes.folder(node)):
            files.lose(segment, node, len(nodes.ports))
    nodes.start_all()
    trial.recover()
    trial.stop_clients()
    trial.wait("each node has read its whole log", lambda: unread(nodes))
    trial.wait("repair has ended", lambda: is_repairing(nodes))
    holders = nodes.holders()
    lost = {
        subject: envelope
        for subject, envelope in trial.acknowledged.items()
        if not holders[subject]
    }
    trial.notes.append(f"{len(lost)} of {len(trial.acknowledged)} claims lost every copy")
    damaged = sum(nodes.status(node)["damaged"] for node in range(len(nodes.ports)))
    if damaged < len(lost):
        raise Unheld(
            f"{len(lost)} claims are on no node any more, "
            f"and nodes name {damaged} records that are damaged"
        )
    for envelope in filter(None, lost.values()):
        failure = ask_once(Anywhere(nodes), *question(envelope)) or ""
        if SILENT in failure:
            raise Unheld(
                "a claim that lost every copy is left out without a word: "
                f"{json.loads(envelope)['subject']}"
            )


def unread(nodes: Nodes) -> list[int]:
    """The nodes that have not read their whole log since they started: damage there is still
    unknown."""
    return [
        node + 1
        for node in range(len(nodes.ports))
        if not nodes.metric(node, "stemedb_scrub_passes_total")
    ]


def is_repairing(nodes: Nodes) -> object:
    repairs = [nodes.ask_admin(node, "/v1/admin/repair") for node in range(len(nodes.ports))]
    return [
        repair
        for repair in repairs
        if not repair or any(peer["state"] == "repairing" for peer in repair["peers"])
    ]


@fault()
def one_bit(trial: Trial) -> None:
    """One bit flips in the log of one of five nodes; then all others are killed in turn, so that it
    coordinates and leads."""
    nodes = trial.found(5, more=SMALL_SEGMENTS)
    for turn in range(trial.rounds):
        subjects = [
            json.loads(envelope)["subject"].encode() for envelope in trial.envelopes[turn:KNOWN]
        ]
        has = lambda node, subject: any(
            files.flip(segment, subject) for segment in files.segments(nodes.folder(node))
        )
        broken = next(
            node for subject in subjects for node in range(len(nodes.ports)) if has(node, subject)
        )
        for other in set(range(len(nodes.ports))) - {broken}:
            nodes.kill(other)
            trial.go_on(2)
            nodes.start(other)
            trial.recover()
    trial.settle()


@fault()
def damaged_control(trial: Trial) -> None:
    """A byte changes in what two of five nodes keep of the control plane: they go on, or name what
    helps and do no harm."""
    nodes, damaged = trial.found(5), [0, 1]
    nodes.may_refuse = set(damaged)
    for _ in range(trial.rounds):
        mend = []
        for node in damaged:
            nodes.kill(node)
            kept = [nodes.folder(node) / "control" / name for name in ("LOG", "SNAPSHOT")]
            mend += [files.damage_middle(path) for path in kept if path.exists()]
            nodes.start(node)
        trial.go_on(15)
        ended = [node for node in damaged if nodes.name_of(node) not in nodes.processes.running]
        said = {node: nodes.why_not_ready(node) for node in damaged if node not in ended}
        refuse = ended + [node for node, why in said.items() if "stemedb node replace" in why]
        trial.notes.append(f"{len(refuse)} of {len(damaged)} refuse to serve, and name what helps")
        if refuse:  # a copy of the files was found
            for right in mend:
                right()
        for node in refuse:
            restart(nodes, node)
        trial.recover()
    trial.settle()


# --- processes and power


@fault()
def all_killed(trial: Trial) -> None:
    """All nodes are killed at once."""
    nodes = trial.found()
    for _ in range(trial.rounds):
        trial.go_on(trial.chance.uniform(1, 4))
        nodes.kill_all()
        nodes.start_all()
        trial.recover()
    trial.settle()


@fault(DISKS, as_root=True)
def power_loss(trial: Trial) -> None:
    """Power fails for all nodes at once: of what was written, disks have what was synced."""
    disk = trial.disk("1G")

    def on_it(nodes: Nodes) -> None:
        nodes.disks = {node: disk.folder / nodes.name_of(node) for node in range(len(nodes.ports))}

    nodes = trial.found(before=on_it, more=SMALL_SEGMENTS)
    for _ in range(trial.rounds):
        trial.go_on(trial.chance.uniform(1, 4))
        cut_power(nodes, disk, range(len(nodes.ports)))
        nodes.start_all()
        trial.recover()
    trial.settle()


@fault(DISKS, as_root=True)
def second_history(trial: Trial) -> None:
    """Two of five nodes stand still while a third one loses power; then they go on, and the other
    two stand still."""
    disk = trial.disk("512M")
    third = 2

    def on_it(nodes: Nodes) -> None:
        nodes.disks[third] = disk.folder / nodes.name_of(third)

    nodes, decided = trial.found(5, before=on_it), []
    for _ in range(trial.rounds):
        others = trial.chance.sample([0, 1, 3, 4], 4)
        first, second = others[:2], others[2:]
        with standing_still(nodes, first):
            decided.append(appoint(trial, second[0]))
            cut_power(nodes, disk, [third])
            stop(nodes, second)
        with contextlib.ExitStack() as stack:
            stack.callback(resume, nodes, second)
            nodes.start(third)
            decided.append(appoint(trial, first[0]))
        trial.recover()
    trial.settle()
    histories = [
        nodes.ask_admin(node, "/v1/admin/authorities")["history"]
        for node in range(len(nodes.ports))
    ]
    if any(history != histories[0] for history in histories):
        raise Unheld("nodes remember different decisions")
    known = [ruling.get("agent_id") for ruling in histories[0]]
    if lost := [agent for agent in decided if agent not in known]:
        raise Unheld(f"{len(lost)} of {len(decided)} decisions were confirmed and are gone")


def appoint(trial: Trial, node: int) -> str:
    """Has a new agent be a curator, as soon as a node can have that decided."""
    key = trial.processes.work / f"curator-{time.monotonic_ns()}.key"
    agent = json.loads(run(trial.program, "keygen", "--json", "--out", key))["agent_id"]
    trial.wait(
        "somebody is made a curator", lambda: trial.command(node, "curator", "add", agent)[0]
    )
    return agent


# --- disks


@fault(DISKS, as_root=True)
def full_disk(trial: Trial) -> None:
    """A node's disk is full while files are replaced there; it is killed, starts without room, and
    has room again."""
    disk = trial.disk("256M")
    full = 2

    def on_it(nodes: Nodes) -> None:
        nodes.disks[full] = disk.folder / nodes.name_of(full)

    nodes = trial.found(before=on_it, more=SMALL_SEGMENTS | {"STEMEDB_DISK_FREE_BYTES_MIN": "0"})
    nodes.may_refuse = {full}
    for _ in range(trial.rounds):
        ballast = disk.fill()
        trial.fill(SEGMENTS // 3)
        for _ in range(2):
            restart(nodes, full)
            trial.go_on(3)
        end(nodes, full)
        ballast.unlink()
        restart(nodes, full)
        trial.recover()
    trial.settle()
    # The log keeps its next segment ready under a name of that kind.
    if unfinished := [
        path.name for path in nodes.folder(full).rglob("*.tmp") if path.name != "spare.tmp"
    ]:
        raise Unheld(f"files that were never finished are still there: {unfinished}")


@fault({"fiu-ctrl": "fiu-utils"})
def failing_calls(trial: Trial) -> None:
    """One in a hundred calls of a node's disk fails, or writes less than it was told."""
    control, failing = trial.processes.work / "fiu", 2

    def preload(nodes: Nodes) -> None:
        libraries = f"{FIU}/fiu_run_preload.so {FIU}/fiu_posix_preload.so"
        nodes.own[failing] = {"LD_PRELOAD": libraries, "FIU_CTRL_FIFO": str(control)}

    nodes, told = trial.found(before=preload, more=SMALL_SEGMENTS), None
    commands = [
        word
        for call, errno in FAILING_CALLS.items()
        for word in (
            "-c",
            f"enable_random name=posix/io/{call},probability={FAILING},failinfo={errno}",
        )
    ]
    end = time.monotonic() + 20 * trial.rounds
    while time.monotonic() < end:
        if nodes.is_ready(failing) and told != nodes.pid(failing):
            told = nodes.pid(failing)
            run("fiu-ctrl", "-f", control, *commands, told)
            nodes.refusals[failing] = 0
        trial.go_on(1)
    errors = nodes.log(failing).read_text(errors="replace").count("(os error")
    trial.notes.append(
        f"{errors} errors in its log; it ended by itself {len(nodes.last_words)} times"
    )
    if not errors:
        raise Unheld("no call failed")
    nodes.own[failing] = {}
    nodes.kill(failing)
    nodes.start(failing)
    trial.recover()
    trial.settle()


# --- what is slow or small


@fault(as_root=True)
def little_memory(trial: Trial) -> None:
    """A node has three quarters of the memory that it takes for an import, and has to live or come
    back with that."""
    nodes, small = trial.found(more=SMALL_SEGMENTS), 1
    trial.fill(SEGMENTS)
    needed = anonymous_bytes(nodes.pid(small))
    with memory_limit(needed * 3 // 4) as limit:
        trial.notes.append(f"{needed * 3 // 4 >> 20} MiB of {needed >> 20}")
        for _ in range(trial.rounds):
            nodes.kill(small)
            nodes.start(small)
            limit(nodes.pid(small))
            trial.fill(SEGMENTS)
            trial.recover()
        trial.settle()
        trial.notes.append(f"killed for it {len(nodes.last_words)} times")


@fault()
def slow_node(trial: Trial) -> None:
    """One node gets a hundredth of its time: clients of the others do not feel it, and it
    is named."""
    nodes, slow = trial.found(), 2
    trial.stop_clients()
    trial.start_clients([0, 1])
    trial.go_on(5)
    trial.count()
    trial.go_on(15)
    before = slowest(trial.count())
    with stuttering(nodes.pid(slow), stands_s=0.99, runs_s=0.01):
        trial.go_on(5)
        trial.count()
        trial.go_on(15 * trial.rounds)
        during = slowest(trial.count())
        status = trial.command(0, "status")[1]
    trial.notes.append(
        f"99 of 100 answers took {before * 1000:.0f} ms at most, then {during * 1000:.0f} ms"
    )
    trial.recover()
    trial.settle()
    if during > max(before * SLOWER_MAX, before + NOISE_S):
        raise Unheld("clients of the others wait")
    name = nodes.status(slow)["node_id"]
    if not any(name[:8] in line for line in status.splitlines() if line.startswith(("!", "✗"))):
        raise Unheld("`stemedb status` does not name the slow node")


@fault()
def steady_load(trial: Trial) -> None:
    """Nothing breaks: at the end answers take as long, and nodes as much memory and as many files,
    as at the beginning."""
    nodes, spans = trial.found(), []
    trial.go_on(10)
    for _ in range(3):
        trial.count()
        trial.go_on(15 * trial.rounds)
        memory = max(anonymous_bytes(nodes.pid(node)) for node in range(len(nodes.ports)))
        opened = max(
            len(os.listdir(f"/proc/{nodes.pid(node)}/fd")) for node in range(len(nodes.ports))
        )
        spans.append((median(trial.count()), memory, opened))
    trial.notes += [
        f"{seconds * 1000:.0f} ms, {memory >> 20} MiB, {opened} files"
        for seconds, memory, opened in spans
    ]
    trial.settle()
    (first_s, first_memory, first_opened), _, (last_s, last_memory, last_opened) = spans
    grows = last_memory > MORE_MAX * first_memory or last_opened > MORE_MAX * first_opened
    if grows or last_s > max(first_s * SLOWER_MAX, first_s + NOISE_S):
        raise Unheld("it gets worse")


# --- answers


@fault()
def lost_answers(trial: Trial) -> None:
    """Answers are lost after the work is done, and each command is typed again for another node: it
    counts once."""
    nodes = trial.found()
    keys = {name: trial.processes.work / f"{name}.key" for name in ("ann", "bob", "cat", "curator")}
    for key in keys.values():
        run(trial.program, "keygen", "--out", key)
    with (
        LosesAnswers(nodes.ports[0]["BIND"]) as client,
        LosesAnswers(nodes.ports[0]["ADMIN"]) as admin,
    ):

        def once(*words: object) -> dict:
            status, said = trial.command(1, *words, "--json")
            if status:
                raise Unheld(f"`stemedb {words[0]}` fails: {said}")
            return json.loads(said)

        def twice(*words: object) -> dict:
            # A typed admin address is not checked first, so the change itself loses its answer.
            typed = ("--admin-url", url(admin.port))
            status, said = trial.command(0, *words, *typed, client=client.port)
            if status == 0:
                raise Unheld(
                    f"`stemedb {words[0]}` says that all is well, though nobody answered: {said}"
                )
            return once(*words)

        for turn in range(trial.rounds):
            seen = []
            for way, subject in (
                (once, f"answers://heard/{turn}"),
                (twice, f"answers://lost/{turn}"),
            ):
                anns = way("assert", subject, "is", "true", "--key", keys["ann"])["id"]
                # Typed twice it would be two claims, of which a retraction takes back the one that
                # it names.
                bobs = once("assert", subject, "is", "false", "--key", keys["bob"])["id"]
                way("vote", anns, "0.5", "--key", keys["cat"])
                seen.append(decided(nodes, subject))
                way("retract", bobs, "--key", keys["bob"])
                seen.append(decided(nodes, subject))
            if seen[:2] != seen[2:]:
                raise Unheld(f"what was sent twice counts otherwise: {seen[:2]} and {seen[2:]}")
        twice("curator", "add", keys["curator"])
        twice("tier", "grant", keys["curator"], "expert")
        if client.lost < 3 * trial.rounds or admin.lost < 2:
            raise Unheld("no answer was lost")
    decisions = nodes.ask_admin(2, "/v1/admin/authorities")["history"]
    if len(decisions) != 2:
        raise Unheld(f"two decisions are remembered as {len(decisions)}")
    trial.settle()


def decided(nodes: Nodes, subject: str) -> tuple:
    """What wins where votes count, with what weight, and how sure that is."""
    asked = urllib.parse.urlencode(
        {"subject": subject, "predicate": "is", "lens": "vote_aware_consensus"}
    )
    status, said = get(nodes.ports[1]["BIND"], f"/v1/query?{asked}")
    if status != 200:
        raise Unheld(f"no answer: {status} {said[:300].decode(errors='replace')}")
    (answer,) = json.loads(said)["result"]["answers"]
    return answer["winner"]["object"], answer["winner"].get("weight"), answer["confidence"]


# --- what faults are made of


def cut_power(nodes: Nodes, disk: files.Disk, on_it: Iterable[int]) -> None:
    """Ends nodes, and has them find what their disk had at one moment."""
    stop(nodes, on_it)
    copy = disk.photograph()
    for node in on_it:
        nodes.kill(node)
    disk.go_back(copy)


def end(nodes: Nodes, node: int) -> None:
    """Kills a node if it runs."""
    if nodes.name_of(node) in nodes.processes.running:
        nodes.kill(node)


def restart(nodes: Nodes, node: int) -> None:
    """Kills a node if it runs, and starts it as if it had never refused to."""
    end(nodes, node)
    nodes.refusals[node] = 0
    nodes.start(node)


def stop(nodes: Nodes, which: Iterable[int]) -> None:
    for node in which:
        os.kill(nodes.pid(node), signal.SIGSTOP)


def resume(nodes: Nodes, which: Iterable[int]) -> None:
    for node in which:
        os.kill(nodes.pid(node), signal.SIGCONT)


@contextlib.contextmanager
def standing_still(nodes: Nodes, which: Iterable[int]) -> Iterator[None]:
    stop(nodes, which)
    try:
        yield
    finally:
        resume(nodes, which)


@contextlib.contextmanager
def memory_limit(size: int) -> Iterator[Callable[[int], None]]:
    """Yields what puts a process under a limit, which it exceeds only at the cost of its life."""
    old = Path("/sys/fs/cgroup/memory")
    group = (old if old.exists() else old.parent) / f"stemedb-faults-{os.getpid()}"
    group.mkdir()
    (group / ("memory.limit_in_bytes" if old.exists() else "memory.max")).write_text(str(size))
    try:
        yield lambda pid: (group / "cgroup.procs").write_text(str(pid))
    finally:
        for pid in (group / "cgroup.procs").read_text().split():
            (group.parent / "cgroup.procs").write_text(pid)
        group.rmdir()


def anonymous_bytes(pid: int) -> int:
    """The memory of a process that no file stands for."""
    lines = Path(f"/proc/{pid}/status").read_text().splitlines()
    return next(int(line.split()[1]) * 1024 for line in lines if line.startswith("RssAnon"))


def median(done: list[tuple]) -> float:
    """How many seconds half of all requests took at most: other load on the machine hardly changes
    it."""
    return statistics.median(ended - begun for begun, ended, _, _ in done)


def slowest(done: list[tuple]) -> float:
    """How many seconds one request in a hundred took, or longer."""
    return sorted(ended - begun for begun, ended, _, _ in done)[-1 - len(done) // 100]

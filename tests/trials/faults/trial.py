"""A cluster that is broken while clients write to it, and what has to hold once nothing breaks it
any more.

Clients never repeat a request. The replies are kept: at the end each acknowledged claim is
looked for by public reads, at the nodes that should keep it and by a question to any node. Damage
may cost requests; it may cost no claim, and no answer may leave out what was acknowledged.
"""

import collections
import concurrent.futures
import http.client
import itertools
import json
import random
import re
import subprocess
import time
from collections.abc import Callable, Iterable
from pathlib import Path

from files import Disk
from nodes import (
    HOST,
    PATIENCE_S,
    Client,
    Cluster,
    Processes,
    Unheld,
    ask_once,
    environment,
    get,
    halves,
    import_claims,
    question,
    without_load_notices,
    write,
)

KNOWN = 200  # claims that are there before anything breaks, and are read all the time
RATE = 40  # requests a second, half of them writes
ANSWER_S = 4  # a client waits no longer for a node that stands still
READERS = 8  # clients that look for acknowledged claims at the end
PADDING = "x" * 8_000  # makes claims so long that a few hundred fill a segment
SMALL_SEGMENTS = {
    "STEMEDB_LOG_SEGMENT_BYTES_MAX": "1MiB",
    "STEMEDB_SCRUB_BYTES_PER_SECOND": "64MiB",
}

REFUSALS_MAX = 3  # so often in a row may a node end before it was ready
RESTART_S = 1  # between the end of a node and its next start, as in its unit
# the longest that a cluster may take until it has everything again, on a machine with other work
WHOLE_S_MAX = 240

SILENT = "without what is known"  # how `ask_once` calls an answer that leaves something out
NAMED = b'"damaged":[{'  # an answer that says what it leaves out
MARKED = b'"may_be_incomplete":true'  # an answer that says that it may leave something out
HELP = re.compile(r"`[^`]+`|\bstemedb [a-z]+|--[a-z]{3,}")  # a command or a flag


class Nodes(Cluster):
    """Nodes that are started again when they end by themselves, as a service manager does it."""

    def __init__(
        self, program: Path, processes: Processes, size: int, more: dict[str, str] | None = None
    ):
        super().__init__(program, processes, size, more=more)
        self.disks: dict[int, Path] = {}  # folders of nodes that are not where others are
        self.refusals = [0] * size
        # Nodes that may refuse to start, if they name what helps; they stay down then.
        self.may_refuse: set[int] = set()
        self.last_words: list[str] = []  # of each node that ended by itself
        self.said_before = [0] * size  # how long the log of a node was when it was started

    def folder(self, node: int) -> Path:
        return self.disks.get(node) or super().folder(node)

    def log(self, node: int) -> Path:
        return self.processes.work / f"{self.name_of(node)}.log"

    def start(self, node: int) -> None:
        self.said_before[node] = self.log(node).stat().st_size if self.log(node).exists() else 0
        super().start(node)

    def tend(self) -> None:
        """Starts the nodes again that ended by themselves. Fails if one does so again and again."""
        for node in range(len(self.ports)):
            process = self.processes.running.get(self.name_of(node))
            if process is None or process.poll() is None:
                continue
            del self.processes.running[self.name_of(node)]
            words = (
                self.log(node)
                .read_bytes()[self.said_before[node] :]
                .decode(errors="replace")
                .strip()
            )
            self.last_words.append((words.splitlines() or ["nothing"])[-1])
            self.refusals[node] += 1
            if self.refusals[node] > REFUSALS_MAX:
                helps = HELP.search(self.last_words[-1])
                if node in self.may_refuse and helps:
                    continue
                named = "and names what helps" if helps else "and names no command that helps"
                raise Unheld(f"node {node + 1} does not start, {named}: {self.last_words[-1]}")
            time.sleep(RESTART_S)
            self.start(node)

    def ask_admin(self, node: int, path: str) -> dict | None:
        """What the admin listener of a node says; nothing if it says nothing."""
        status, said = get(self.ports[node]["ADMIN"], path, PATIENCE_S)
        return json.loads(said) if status == 200 else None

    def metric(self, node: int, name: str) -> float:
        """A metric of a node without labels; 0 if it does not tell."""
        said = get(self.ports[node]["ADMIN"], "/metrics")[1].decode(errors="replace")
        found = re.search(rf"^{name} (\S+)$", said, re.MULTILINE)
        return float(found[1]) if found else 0

    def lack(self) -> str | None:
        """What the cluster lacks until it is whole; nothing if all nodes say that all is well."""
        for node in range(len(self.ports)):
            if why := self.why_not_ready(node):
                return f"node {node + 1} is not ready: {why}"
            self.refusals[node] = 0
            status, repair, cluster = (
                self.ask_admin(node, f"/v1/admin/{page}")
                for page in ("status", "repair", "cluster")
            )
            if not status or not repair or not cluster:
                return f"node {node + 1} tells nothing"
            if cluster["moves"]["homes_left"]:
                return f"node {node + 1} says {cluster['moves']}"
            glance = status["cluster"]
            nothing = {"records": 0, "is_exact": True}
            if (
                glance["nodes_up"] != len(self.ports)
                or glance["hints_pending"]
                or glance["under_replicated"] != nothing
            ):
                return f"node {node + 1} says {glance}"
            if apart := [peer for peer in repair["peers"] if peer["state"] != "same"]:
                return f"node {node + 1} differs from others: {apart}"
        return None

    def holders(self) -> collections.Counter:
        """On how many nodes each subject is: every node exports what it keeps."""
        nodes = range(len(self.ports))
        return collections.Counter(subject for node in nodes for subject in self.subjects(node))


class Trial:
    """One cluster, its clients, and what those were told."""

    def __init__(self, program: Path, processes: Processes, envelopes: list[bytes], rounds: int):
        self.program, self.processes, self.envelopes, self.rounds = (
            program,
            processes,
            envelopes,
            rounds,
        )
        self.chance = random.Random(rounds)
        # By subject; without an envelope where only exports are looked at.
        self.acknowledged: dict[str, bytes | None] = {}
        self.requests, self.failed, self.silent = 0, collections.Counter(), []
        self.notes: list[str] = []  # figures for the report
        self.disks: list[Disk] = []
        self.nodes: Nodes | None = None
        self.client: Client | None = None

    def __enter__(self) -> "Trial":
        return self

    def __exit__(self, *_) -> None:
        self.stop_clients()
        for disk in self.disks:
            disk.detach()

    def disk(self, size: str) -> Disk:
        """A disk for some nodes, which is there as long as the trial."""
        self.disks.append(Disk(self.processes.work / f"disk-{len(self.disks) + 1}", size))
        return self.disks[-1]

    def found(
        self,
        size: int = 3,
        more: dict[str, str] | None = None,
        before: Callable[[Nodes], None] = lambda nodes: None,
    ) -> Nodes:
        """A cluster with some claims, and a client from now on. `before` is done to it before
        it starts."""
        self.nodes = nodes = Nodes(self.program, self.processes, size, more)
        before(nodes)
        nodes.found()
        for envelope in self.envelopes[:KNOWN]:
            if failure := ask_once(Anywhere(nodes), *write(envelope)):
                raise Unheld(f"the cluster takes no writes before anything is broken: {failure}")
            self.acknowledged[json.loads(envelope)["subject"]] = envelope
        self.start_clients(range(size))
        return nodes

    def start_clients(self, at: Iterable[int]) -> None:
        """Has clients write and read at these nodes from now on."""
        at = list(at)
        requests = halves(self.envelopes[:KNOWN], self.envelopes[KNOWN:])
        self.client = Client(lambda: Anywhere(self.nodes, at), requests, RATE)
        self.client.__enter__()

    def stop_clients(self) -> None:
        """Ends the clients."""
        if self.client:
            self.client.__exit__()
            self.count()
            self.client = None

    def fill(self, claims: int) -> None:
        """Has the cluster take long claims: about a hundred of them fill a segment of 1 MiB."""
        path = self.processes.work / "long.ndjson"
        subjects = [f"fault://long/{len(self.acknowledged)}/{number}" for number in range(claims)]
        claim = {
            "predicate": "text",
            "object": {"type": "Text", "value": PADDING},
            "source": "probe",
        }
        path.write_text(
            "".join(json.dumps({"subject": subject} | claim) + "\n" for subject in subjects)
        )
        import_claims(self.program, self.processes, path, self.nodes.ports[0]["BIND"])
        self.acknowledged |= dict.fromkeys(subjects)

    def count(self) -> list[tuple]:
        """Takes stock of what clients were told since the last time."""
        done = self.client.taken()
        self.requests += len(done)
        for _, _, failure, (method, _, body, _) in done:
            if failure:
                self.failed[failure] += 1
                self.silent += [failure] if SILENT in failure else []
            elif method == "POST":
                self.acknowledged[json.loads(body)["subject"]] = body
        return done

    def go_on(self, seconds: float) -> None:
        """Lets clients and nodes be for so long. Nodes that end meanwhile are started again."""
        end = time.monotonic() + seconds
        while (left := end - time.monotonic()) > 0:
            self.nodes.tend()
            time.sleep(min(left, 0.5))

    def command(self, node: int, *words: object, client: int | None = None) -> tuple[int, str]:
        """Runs a command of the program against a node, or against this client port: how it ended,
        and what it said."""
        ports = self.nodes.ports[node]
        where = {
            "STEMEDB_URL": client or ports["BIND"],
            "STEMEDB_ADMIN_URL": ports["ADMIN"],
        }
        settings = {name: f"http://{HOST}:{port}" for name, port in where.items()}
        command = [str(word) for word in (self.program, *words)]
        done = subprocess.run(
            command, env=environment(settings), capture_output=True, text=True, timeout=PATIENCE_S
        )
        return done.returncode, done.stdout + without_load_notices(done.stderr)

    def wait(
        self, what: str, missing: Callable[[], object], patience_s: float = WHOLE_S_MAX
    ) -> float:
        """Looks until nothing is missing. Returns how many seconds that took."""
        begun = time.monotonic()
        while lack := missing():
            if time.monotonic() - begun > patience_s:
                raise Unheld(f"not so after {patience_s} s: {what}; {lack}")
            self.go_on(0.5)
        return time.monotonic() - begun

    def recover(self) -> None:
        """Waits until every node is ready, while clients go on."""
        why = lambda: {
            node + 1: self.nodes.why_not_ready(node) for node in range(len(self.nodes.ports))
        }
        self.wait(
            "all nodes are ready", lambda: {node: said for node, said in why().items() if said}
        )
        self.nodes.refusals = [0] * len(self.nodes.ports)

    def settle(self) -> None:
        """Ends the clients, waits until nodes say that all is well, and looks whether that
        is true."""
        self.stop_clients()
        seconds = self.wait("the cluster is whole", self.nodes.lack)
        self.notes.append(f"whole after {seconds:.0f} s")
        self.check_copies()
        self.check_answers()

    def check_copies(self) -> None:
        """Nodes say that nothing lacks a copy: counts what does, and how long that lasts."""
        if lack := self.lacks_copies():
            self.notes.append(lack)
            seconds = self.wait("every claim has its copies, as nodes say", self.lacks_copies)
            raise Unheld(
                f"for {seconds:.0f} s nodes said that nothing lacks a copy, and it was not true"
            )

    def lacks_copies(self) -> str | None:
        """The claims that are on too few nodes, by what each node exports."""
        copies = self.nodes.status(0)["cluster"]["copies"]
        holders = self.nodes.holders()
        thin = [
            subject
            for subject in {*holders, *self.acknowledged} - {None}
            if holders[subject] < copies
        ]
        lost = sum(not holders[subject] for subject in thin)
        return (
            f"{len(thin)} claims are on fewer than {copies} nodes, {lost} of them on none; "
            f"one is {min(thin)}"
            if thin
            else None
        )

    def check_answers(self) -> None:
        """Asks for each acknowledged claim, at one node after the other."""
        if self.silent:
            raise Unheld(
                f"{len(self.silent)} answers left out what was acknowledged: {self.silent[0]}"
            )
        envelopes = [envelope for envelope in self.acknowledged.values() if envelope]
        connections = [Anywhere(self.nodes) for _ in range(READERS)]

        def ask(reader: int) -> list[str]:
            answers = (
                ask_once(connections[reader], *question(envelope))
                for envelope in envelopes[reader::READERS]
            )
            return [failure for failure in answers if failure]

        with concurrent.futures.ThreadPoolExecutor(READERS) as pool:
            failures = list(itertools.chain.from_iterable(pool.map(ask, range(READERS))))
        if failures:
            raise Unheld(
                f"{len(failures)} of {len(envelopes)} acknowledged claims are not answered: "
                f"{failures[0]}"
            )


class Anywhere:
    """A connection that asks another node each time."""

    def __init__(self, nodes: Nodes, at: Iterable[int] | None = None):
        self.nodes = nodes
        at = list(at if at is not None else range(len(nodes.ports)))
        random.shuffle(at)  # or all connections would be at the same node at once
        self.turns = itertools.cycle(at)
        self.connection: http.client.HTTPConnection | None = None

    def request(self, *request) -> None:
        self.close()
        port = self.nodes.ports[next(self.turns)]["BIND"]
        self.connection = http.client.HTTPConnection(HOST, port, timeout=ANSWER_S)
        self.connection.request(*request)

    def getresponse(self) -> http.client.HTTPResponse:
        """The answer; an error if it says that it leaves out what is damaged, which is not the same
        as leaving it out."""
        answer = self.connection.getresponse()
        said = answer.read()
        if NAMED in said or (MARKED in said and b'"answers":[]' in said):
            raise http.client.HTTPException("the answer names damage")
        answer.read = lambda: said
        return answer

    def close(self) -> None:
        if self.connection:
            self.connection.close()

"""What is done to a cluster in three zones, and the figures that it must reach."""

import contextlib
import itertools
import json
import statistics
import time
from collections.abc import Callable, Iterable, Iterator
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from functools import partial

from balancers.run import tally
from nodes import ANSWER_S_MAX, WORKERS, Client, Unheld, ask_once, connect, question, until, write
from zoned import NODES, OUTSIDE, ZONES, ZonedCluster, nodes_in, zone_of

RATE = 10  # requests a second, of each client
CLAIMS_PER_CLIENT = 500
SAMPLES = 20  # of a latency, at each node
ZONE_LAG_S_MAX = 10  # the default of `--zone-lag-max`
ERRORS_S_MAX = 5
NO_ROUND_TRIP = 0.5  # in less time, no packet has even arrived in another zone
HANDOVER_S_MAX = 30  # until hints have reached their owners
QUIET_AFTER_S = 15
IDLE_S = 30  # three times the longest period of idle nodes

Request = tuple[str, str, bytes | None, bytes]


@dataclass
class Figure:
    what: str
    value: float
    unit: str = ""
    limit: float | None = None

    def is_missed(self) -> bool:
        return self.limit is not None and self.value > self.limit


@dataclass
class Trial:
    cluster: ZonedCluster
    round_trip_s: float
    balancer: str
    claims: Iterator[bytes]

    def fresh(self, count: int = CLAIMS_PER_CLIENT) -> list[bytes]:
        """Signed claims that the cluster has not seen."""
        return list(itertools.islice(self.claims, count))

    def writer(self, node: int) -> Client:
        """A client beside a node. Start it before entering another zone."""
        port = self.cluster.ports[self.cluster.enter(node)]["BIND"]
        return Client(partial(connect, port, ANSWER_S_MAX), map(write, self.fresh()), RATE)


def latency(trial: Trial) -> Iterator[Figure]:
    """Clients write and read at every node; then the cluster is left alone."""
    for node in NODES:  # the first call to each peer opens a connection
        timed(trial.cluster, node, map(write, trial.fresh(SAMPLES)))
    claims = [trial.fresh(SAMPLES) for _ in NODES]
    local = [
        [("POST", "/v1/assert?ack=local", claim, b'"ack"') for claim in trial.fresh(SAMPLES)]
        for _ in NODES
    ]
    kinds: list[tuple[str, list[Iterable[Request]], float]] = [
        ("a write", [map(write, own) for own in claims], 1.2),
        ("a write with ack=local", [*local], NO_ROUND_TRIP),
        (
            "a read of another zone's claim",
            [map(question, claims[node - 1]) for node in NODES],
            NO_ROUND_TRIP,
        ),
    ]
    for what, requests, limit in kinds:
        times = [took for node in NODES for took in timed(trial.cluster, node, requests[node])]
        deciles = statistics.quantiles([took / trial.round_trip_s for took in times], n=10)
        yield Figure(f"{what}, median", deciles[4], "round trips", limit)
        yield Figure(f"{what}, p90", deciles[8], "round trips", limit)
    time.sleep(QUIET_AFTER_S)
    before = trial.cluster.network.bytes_carried()
    time.sleep(IDLE_S)
    carried = trial.cluster.network.bytes_carried() - before
    yield Figure("idle traffic between all zones", carried / IDLE_S / 1_000, "kB/s", 10)


def zone_cut(trial: Trial) -> Iterator[Figure]:
    """The leader's zone is cut off from the others, and then destroyed."""
    yield from lose_zone(trial, cut_s=8)


def zone_cut_local(trial: Trial) -> Iterator[Figure]:
    """The same with local acknowledgement, and a cut that lasts longer than its bound."""
    trial.cluster.operate(0, "cluster config set --ack local")
    yield from lose_zone(trial, cut_s=ZONE_LAG_S_MAX + 5, is_local=True)


def zone_vanishes(trial: Trial) -> Iterator[Figure]:
    """The leader's zone is destroyed without warning, and none of its connections is closed."""
    yield from lose_zone(trial, cut_s=0)


def two_nodes(trial: Trial) -> Iterator[Figure]:
    """With --ack-copies 3, nodes in two zones are destroyed while the third zone is behind."""
    cluster = trial.cluster
    cluster.operate(0, "cluster config set --ack-copies 3")
    leader = cluster.leader()
    doomed = [leader, (leader + 1) % len(NODES)]
    third = zone_of(leader + 2)
    with contextlib.ExitStack() as load:
        writers = [load.enter_context(trial.writer(node)) for node in doomed]
        time.sleep(2)
        cluster.network.cut(third, ZONES)
        time.sleep(4)
        cluster.destroy(doomed)
    cluster.network.cut(third, ZONES, is_cut=False)
    written = acknowledged(writers)
    yield Figure("acknowledged", len(written), "claims")
    yield Figure("lost", len(missing(cluster, written, HANDOVER_S_MAX)), "claims", 0)


def changes(trial: Trial) -> Iterator[Figure]:
    """A key is revoked from each zone, and a seventh node joins."""
    cluster = trial.cluster
    slowest = max(revocation_s(cluster, node) for node in ZONES)
    yield Figure("until all nodes refuse a revoked key", slowest, "s", 1 + 2 * trial.round_trip_s)
    claims = trial.fresh(SAMPLES)
    timed(cluster, 0, map(write, claims))
    begun = time.monotonic()
    new = cluster.add()

    def candidates() -> list[dict[str, str]]:
        return json.loads(cluster.operate(1, "node list --json"))["candidates"]

    until("a node waits to join", lambda: not candidates(), cluster.processes)
    cluster.operate(1, f"node join {candidates()[0]['node_id']}")
    cluster.rest()
    yield Figure("a join", time.monotonic() - begun, "s")
    timed(cluster, new, map(question, claims))


# Each with its round trip in seconds.
RUNS: dict[str, tuple[Callable[[Trial], Iterator[Figure]], float]] = {
    "latency": (latency, 0.07),
    "zone-cut": (zone_cut, 0.07),
    "zone-cut-local": (zone_cut_local, 0.07),
    "zone-vanishes": (zone_vanishes, 0.07),
    "two-nodes": (two_nodes, 0.07),
    "changes": (changes, 0.07),
    "changes-far": (changes, 0.25),
}


def lose_zone(trial: Trial, cut_s: float, is_local: bool = False) -> Iterator[Figure]:
    """Clients write in the zone itself, and write and read through a balancer that prefers it."""
    cluster = trial.cluster
    zone = zone_of(cluster.leader())
    known = trial.fresh(SAMPLES)
    timed(cluster, 0, map(write, known))
    door = cluster.start_balancer(trial.balancer, zone)
    with contextlib.ExitStack() as load:
        reads = itertools.cycle(map(question, known))
        reader = load.enter_context(Client(door.connect, reads, RATE))
        writer = load.enter_context(Client(door.connect, map(write, trial.fresh()), RATE))
        inside = [load.enter_context(trial.writer(node)) for node in nodes_in(zone)]
        time.sleep(3)
        # The first request of each worker includes a TLS handshake.
        near = statistics.median(ended - begun for begun, ended, *_ in reader.done[WORKERS:])
        cluster.network.cut(zone, ZONES)
        time.sleep(cut_s)
        cluster.network.cut(zone, [OUTSIDE])
        cluster.destroy(nodes_in(zone))
        time.sleep(2 * ERRORS_S_MAX)
        over = time.monotonic()
    written = acknowledged([writer, *inside])
    lost = missing(cluster, written, 0 if is_local else HANDOVER_S_MAX)
    yield Figure("acknowledged", len(written), "claims")
    yield Figure("lost", len(lost), "claims", None if is_local else 0)
    if is_local:
        last = max([*acknowledged(inside).values(), *lost])
        age = last - min(lost, default=last)
        yield Figure("oldest lost claim, before the zone's last", age, "s", ZONE_LAG_S_MAX)
    seen = tally(reader.done + writer.done)
    moments = sorted([*acknowledged([writer]).values(), over])
    pause = max(later - earlier for earlier, later in itertools.pairwise(moments))
    name = trial.balancer
    yield Figure(f"{name}: a read before", near / trial.round_trip_s, "round trips", NO_ROUND_TRIP)
    yield Figure(f"{name}: failed, of {seen['requests']}", seen["failed"], "requests")
    yield Figure(f"{name}: errors for", seen["error_window_ms"] / 1_000, "s", ERRORS_S_MAX)
    yield Figure(f"{name}: no write acknowledged for", pause, "s", ERRORS_S_MAX)
    yield Figure(f"{name}: slowest request", seen["slowest_ms"] / 1_000, "s")


def timed(cluster: ZonedCluster, node: int, requests: Iterable[Request]) -> list[float]:
    """The seconds that each request takes from the node's own zone. None may fail."""
    times = []
    port = cluster.ports[cluster.enter(node)]["BIND"]
    with contextlib.closing(connect(port, ANSWER_S_MAX)) as connection:
        for request in requests:
            begun = time.monotonic()
            if failure := ask_once(connection, *request):
                raise Unheld(f"node {node + 1}: {failure}")
            times.append(time.monotonic() - begun)
    return times


def acknowledged(writers: Iterable[Client]) -> dict[str, float]:
    """The subjects of the acknowledged claims, each with the time of its receipt."""
    written = {
        json.loads(claim)["subject"]: ended
        for writer in writers
        for _, ended, failure, (_, _, claim, _) in writer.done
        if not failure
    }
    if not written:
        raise Unheld("no write was acknowledged")
    return written


def missing(cluster: ZonedCluster, written: dict[str, float], patience_s: float) -> list[float]:
    """When those claims were acknowledged that no living node exports."""
    deadline = time.monotonic() + patience_s
    while True:
        lost = set(written).difference(*map(cluster.subjects, cluster.living()))
        if not lost or time.monotonic() > deadline:
            return [written[subject] for subject in lost]
        time.sleep(1)


def revocation_s(cluster: ZonedCluster, at: int) -> float:
    """The time from the start of the command at a node until the last node refuses the key."""
    key = cluster.operate(at, f"key add reader-{at} --read *").strip()

    def status(node: int) -> int:
        port = cluster.ports[cluster.enter(node)]["BIND"]
        with contextlib.closing(connect(port, ANSWER_S_MAX)) as connection:
            headers = {"authorization": f"Bearer {key}"}
            connection.request("GET", "/v1/query?subject=a://b&predicate=c", headers=headers)
            return connection.getresponse().status

    def until_all(expected: int) -> float:
        return until(
            f"all nodes answer {expected}",
            lambda: set(map(status, NODES)) - {expected},
            cluster.processes,
        )

    until_all(200)
    with ThreadPoolExecutor() as operator:
        command = operator.submit(cluster.operate, at, f"key remove reader-{at}")
        took = until_all(401)
        command.result()
    return took

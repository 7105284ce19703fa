#!/usr/bin/env python3
"""A real Prometheus, with the shipped rules and intervals, must page for a slow or hung disk.

For each fault, three nodes with access keys serve a client that reads and writes. The sick node
must answer every scrape, and the pages must end once its disk is well. The faults run side by side,
and take about seven minutes. Exits with 1 if a check fails. Needs Prometheus and `cc`.
"""

import argparse
import itertools
import json
import multiprocessing
import sys
import tempfile
import time
import urllib.parse
from concurrent.futures import ProcessPoolExecutor
from pathlib import Path

sys.path.append(str(Path(__file__).resolve().parents[1]))
from check import configured
from nodes import (
    ANSWER_S_MAX,
    HOST,
    Client,
    Processes,
    connect,
    fail,
    find_stemedb,
    free_ports,
    get,
    make_envelopes,
    question,
    say,
    until,
    write,
)
from sick_disk import DISK_FAULTS, SickDiskCluster

PAGES = {"StemeDBDiskStalled", "StemeDBReplicationLagHigh"}
PAGE_S_MAX = 360
CLAIMS = 4_000
REQUESTS_PER_S = 15
# Each of these shows that the nodes export what a rule needs.
RATIOS = [
    "instance:stemedb_cpu_used:ratio_rate5m",
    "instance:stemedb_memory_used:ratio",
    "instance:stemedb_cache_hits:ratio_rate5m",
]


class ShippedPrometheus:
    """Prometheus with the shipped files, but for the addresses and the job `certificates`."""

    def __init__(self, cluster: SickDiskCluster, key: str) -> None:
        work = cluster.processes.work
        targets = ", ".join(f"'{HOST}:{ports['ADMIN']}'" for ports in cluster.ports)
        config = configured(work, {"node-1:18181, node-2:18181, node-3:18181": targets}, key)
        config.write_text(config.read_text().partition("  - job_name: certificates")[0])
        self.log = work / "prometheus.log"
        [self.port] = free_ports(1)
        options = [
            f"--config.file={config}",
            f"--storage.tsdb.path={work}/series",
            f"--web.listen-address={HOST}:{self.port}",
        ]
        cluster.processes.start("prometheus", ["prometheus", *options])
        until("Prometheus runs", lambda: get(self.port, "/-/ready")[0] != 200, cluster.processes)
        until("it scrapes all nodes", lambda: len(self.query("up == 1")) < 3, cluster.processes)

    def query(self, query: str, label: str = "instance") -> dict[str, float]:
        """The result of a query, by the value of a label."""
        path = f"/api/v1/query?query={urllib.parse.quote(query)}"
        status, body = get(self.port, path, ANSWER_S_MAX)
        if status != 200:
            fail(f"Prometheus: {status} {body[:300]!r}\n{self.log.read_text()[-4000:]}")
        series = json.loads(body)["data"]["result"]
        return {it["metric"][label]: float(it["value"][1]) for it in series}

    def pages(self) -> set[str]:
        return set(self.query('ALERTS{severity="page", alertstate="firing"}', "alertname"))


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--only", choices=DISK_FAULTS, help="try only this fault")
    only = parser.parse_args().only
    faults = [only] if only else list(DISK_FAULTS)
    # Each fault has a process of its own, since `nodes` keeps one access key.
    with ProcessPoolExecutor(len(faults), multiprocessing.get_context("spawn")) as pool:
        results = pool.map(attempt, faults, itertools.repeat(find_stemedb()))
        failures = [f"{fault}: {it}" for fault, found in zip(faults, results) for it in found]
    sys.exit("\n".join(failures) or None)


def attempt(fault: str, program: Path) -> list[str]:
    """Gives a follower the fault under load, and returns the checks that failed."""
    with (
        tempfile.TemporaryDirectory(prefix="stemedb-slow-disk-") as work,
        Processes(Path(work)) as processes,
    ):
        claims = make_envelopes(program, processes, "slow://claim", CLAIMS, PAGE_S_MAX)
        cluster = SickDiskCluster(program, processes)
        cluster.found()
        prometheus = ShippedPrometheus(cluster, cluster.close())
        healthy = cluster.leader()
        port = cluster.ports[healthy]["BIND"]
        # The first read of a claim misses the answer cache, and the second one can hit it.
        requests = (
            request
            for old, new in zip(claims[:20] + claims, claims)
            for request in (question(old), write(new), question(old))
        )
        with Client(lambda: connect(port, ANSWER_S_MAX), requests, REQUESTS_PER_S):
            with cluster.disks[(healthy + 1) % 3].fault(fault):
                failures = watch(prometheus, fault)
            quiet_s = until("the pages end", prometheus.pages, processes, PAGE_S_MAX)
        say(f"{fault}: the pages end {quiet_s:.0f} s after the fault")
        return failures


def watch(prometheus: ShippedPrometheus, fault: str) -> list[str]:
    """Waits for the pages of a fault that has just begun, and returns the checks that failed."""
    begun = time.monotonic()
    paged: set[str] = set()
    while PAGES - paged and time.monotonic() - begun < PAGE_S_MAX:
        time.sleep(2)
        for alert in prometheus.pages() - paged:
            say(f"{fault}: {alert} pages after {time.monotonic() - begun:.0f} s")
            paged.add(alert)
    slowest_s = max(prometheus.query("max_over_time(scrape_duration_seconds[1h])").values())
    lag_s = max(prometheus.query("peer:replication_lag_seconds:max", "peer").values())
    say(f"{fault}: the lag is {lag_s:.0f} s, and the slowest scrape took {slowest_s:.2f} s")
    return [
        *(f"{alert} did not page in {PAGE_S_MAX} s" for alert in PAGES - paged),
        *(f"{node} missed a scrape" for node in prometheus.query("min_over_time(up[1h]) == 0")),
        *(f"{it} is not between 0 and 1" for it in RATIOS if not prometheus.query(f"0 < {it} < 1")),
    ]


if __name__ == "__main__":
    main()

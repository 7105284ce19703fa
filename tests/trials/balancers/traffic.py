"""Checks of a load balancer's downloads, limits, refusals and log. Each yields its faults."""

import csv
import json
import time
from collections.abc import Iterator
from contextlib import closing
from http.client import HTTPException, HTTPSConnection
from pathlib import Path
from typing import Protocol

from nodes import ACCESS, HOST, Processes, access, run

ROWS = 5_000
FLOOD_REQUESTS_MAX = 2_000
OTHER_CLIENT = "127.0.0.3"
REFUSED_REQUESTS = 12  # enough for three failures at each node
PROBES = 40  # each live node gets one of them, unless it was taken out


class Balancer(Protocol):
    port: int
    certificate: Path

    def connect(self) -> HTTPSConnection: ...


def parquet_faults(door: Balancer, program: Path, processes: Processes, name: str) -> Iterator[str]:
    """Imports a table through the balancer, downloads it as Parquet, and reads its cells back."""
    table = processes.work / f"{name}.csv"
    table.write_text("id,size\n" + "".join(f"{row},{7 * row}\n" for row in range(ROWS)))
    settings = access() | {
        "STEMEDB_URL": f"https://{HOST}:{door.port}",
        "STEMEDB_CA": str(door.certificate),
        "STEMEDB_KEY_DIR": str(processes.work / "keys"),
    }
    run(program, "import", table, "--subject", f"probe://{name}/{{id}}", settings=settings)
    file = table.with_suffix(".parquet")
    with closing(door.connect()) as connection:
        path = f"/v1/table.parquet?prefix=probe://{name}/&where=size%3E%3D0&consistency=all"
        try:
            connection.request("GET", path, headers=ACCESS)
            response = connection.getresponse()
            file.write_bytes(response.read())
        except (OSError, HTTPException) as error:
            yield f"the Parquet download broke: {error!r}"
            return
    if response.status != 200:
        yield f"the Parquet download: {response.status} {file.read_bytes()[:300]!r}"
        return
    merged = processes.work / f"{name}-read.csv"
    run(program, "merge", file, "--out", merged)
    sizes = sorted(int(row["size"]) for row in csv.DictReader(merged.read_text().splitlines()))
    if sizes != [7 * row for row in range(ROWS)]:
        yield f"the Parquet file has wrong cells, in {len(sizes)} of {ROWS} rows"


def limit_faults(door: Balancer, path: str, burst: int) -> Iterator[str]:
    """Requests the path until the balancer refuses. Only that client must wait, and not long."""
    with closing(door.connect()) as flood, closing(door.connect()) as other:
        setattr(other, "source_address", (OTHER_CLIENT, 0))
        other.connect()
        for served in range(FLOOD_REQUESTS_MAX):
            flood.request("GET", f"{path}?subject=probe://flood")
            response = flood.getresponse()
            body = response.read()
            if response.status == 429:
                break
        else:
            yield f"{path} has no rate limit"
            return
        if served < burst:
            yield f"{path} is refused after only {served} requests"
        if response.headers["retry-after"] != "1" or "too many" not in json.loads(body)["detail"]:
            yield f"the 429 for {path} does not say why, or how long to wait: {body!r}"
        if any(is_refused(other, path) for _ in range(burst)):
            yield f"a flood of {path} locks other addresses out"
        time.sleep(1)
        if is_refused(flood, path):
            yield f"{path} is still refused after Retry-After"


def is_refused(connection: HTTPSConnection, path: str) -> bool:
    connection.request("GET", path)
    response = connection.getresponse()
    response.read()
    return response.status == 429


def refusal_faults(door: Balancer, live_nodes: int) -> Iterator[str]:
    """Sends queries that every node refuses while one is down. The live nodes must stay in use."""
    with closing(door.connect()) as connection:

        def ask(path: str) -> tuple[int, dict[str, str]]:
            connection.request("GET", path, headers=ACCESS)
            response = connection.getresponse()
            return response.status, json.loads(response.read())

        refusals = [ask("/v1/query?subject=a&consistency=all") for _ in range(REFUSED_REQUESTS)]
        probes = [ask("/v1/health") for _ in range(PROBES)]
    if any(status != 503 for status, _ in refusals):
        yield f"`consistency=all` with a node down got {[status for status, _ in refusals]}"
    if any(problem["code"] != "unavailable" for _, problem in refusals):
        yield "the reason for a node's refusal does not reach the client"
    if failed := sum(status != 200 for status, _ in probes):
        yield f"after refused queries, {failed} of {PROBES} other requests failed"
    if len({health["node_id"] for status, health in probes if status == 200}) < live_nodes:
        yield "refused queries took a healthy node out"


def log_faults(log: str) -> Iterator[str]:
    """Checks all that a balancer has logged during the trial, errors included."""
    entries = [json.loads(line) for line in log.splitlines() if line.startswith("{")]
    logged = {f"{entry['method']} {entry['path']} {entry['status']}" for entry in entries}
    for request in ("GET /v1/query 200", "POST /v1/assert 413", "GET /v1/login 429"):
        if request not in logged:
            yield f"the request log lacks {request}"
    for private in ("sdb_", "probe:", "probe%3A", "where=", "vector="):
        if private in log:
            yield f"the log has `{private}`, which belongs to a key, a subject or a condition"

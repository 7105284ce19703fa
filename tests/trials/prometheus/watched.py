"""Three real nodes, their clients, and a real Prometheus with the configuration and the rules of
deploy/prometheus.

The nodes can be broken one by one: each has a disk, a clock and a name for the firewall of its own.
Nothing is ever told to Prometheus but by what it watches. Its rules are those that are shipped;
`shorten` changes durations and nothing else.
"""

import contextlib
import difflib
import itertools
import json
import re
import signal
import sys
import time
import urllib.parse
from pathlib import Path

sys.path.append(str(Path(__file__).resolve().parents[1]))
from nodes import (  # it is in the folder above
    ANSWER_S_MAX,
    HOST,
    ROOT,
    Client,
    Cluster,
    ask_once,
    connect,
    fail,
    free_ports,
    get,
    make_certificate,
    make_envelopes,
    question,
    render,
    run,
    say,
    start_alone,
    until,
    upload,
    write,
)

CONFIG = ROOT / "deploy/prometheus"
RULES = sorted(CONFIG.glob("*.rules.yml"))
FAKETIME = Path("/usr/lib/x86_64-linux-gnu/faketime/libfaketimeMT.so.1")

NODES = 3
# are there from the beginning, and are read; enough to fill a small segment on every node
KNOWN_CLAIMS = 9_000
WRITTEN_CLAIMS_MAX = 30_000  # are written; when all are, they are sent again, which is a write too

# How long something has to hold, and the windows of rates.
SHORTER = {
    "1m": "8s", "2m": "10s", "3m": "12s", "5m": "28s", "10m": "40s", "15m": "45s",
    "30m": "50s", "1h": "60s", "1d": "90s",
}  # fmt: skip
# Seconds since two nodes had the same, and since the last backup.
SHORTER_THRESHOLDS = {"> 600": "> 20", "> 900": "> 30"}
SHORTER_INTERVALS = {
    "scrape_interval: 15s": "1s",
    "evaluation_interval: 15s": "1s",
    "scrape_timeout: 5s": "1s",
}

# Settings of nodes whose disks are small, so that they are soon full, and whose segments are soon
# sealed.
SMALL = {"STEMEDB_LOG_SEGMENT_BYTES_MAX": "1MiB", "STEMEDB_DISK_FREE_BYTES_MIN": "32MiB"}
DISK, DISK_SMALL = "2G", "512M"


def shorten(rules):
    """The same rules with shorter durations."""
    rules = re.sub(r"(\bfor: |\[)(\d+[mhd])\b", lambda match: match[1] + SHORTER[match[2]], rules)
    for long, short in SHORTER_THRESHOLDS.items():
        rules = rules.replace(long, short)
    return rules


def what_is_shorter():
    """The lines that `shorten` changes, as a patch."""
    for path in RULES:
        shipped = path.read_text()
        names = (path.name, f"{path.name}, shortened")
        yield from difflib.unified_diff(
            shipped.splitlines(), shorten(shipped).splitlines(), *names, n=0, lineterm=""
        )


class World:
    """Everything that runs, all of it ended with `stack`."""

    def __init__(self, program, processes, stack, rate, is_short):
        self.program, self.processes = program, processes
        self.has_writes = True  # whether the client writes; it reads in any case
        self.write_count = 0
        self.backups = processes.work / "backups"
        say("making claims")
        envelopes = make_envelopes(
            program, processes, "faults://claim", KNOWN_CLAIMS + WRITTEN_CLAIMS_MAX
        )
        self.known, self.written = envelopes[:KNOWN_CLAIMS], envelopes[KNOWN_CLAIMS:]
        say(f"starting {NODES} nodes")
        more = {"STEMEDB_BACKUP_ADDRESS": str(self.backups)} | (SMALL if is_short else {})
        self.cluster = Watched(program, processes, NODES, more=more)
        for node in range(NODES):
            stack.enter_context(disk(self.cluster.folder(node), DISK_SMALL if is_short else DISK))
        if is_short:
            self.cluster.clock(NODES - 1).write_text("+0\n")
        self.cluster.found()
        self.send(self.known)
        self.cluster.rest()
        self.balancer = Balancer(processes)
        self.balancer.start(days=90)
        self.https_node = HttpsNode(program, processes)
        ports = itertools.cycle([ports["BIND"] for ports in self.cluster.ports])
        self.client = Client(lambda: connect(next(ports), ANSWER_S_MAX), self.requests(), rate)
        stack.enter_context(self.client)
        self.prometheus = Prometheus(
            processes, self.cluster, self.balancer, self.https_node, is_short
        )

    def requests(self):
        """Writes and reads in turn, without end."""
        writes, reads = (
            itertools.cycle(map(write, self.written)),
            itertools.cycle(map(question, self.known)),
        )
        while True:
            if self.has_writes:
                self.write_count += 1
                yield next(writes)
            yield next(reads)

    def send_all_again(self):
        """Resends every claim that the nodes have been sent so far."""
        sent = self.known + self.written[: self.write_count]
        for start in range(0, len(sent), KNOWN_CLAIMS):
            self.send(sent[start : start + KNOWN_CLAIMS])

    def send(self, envelopes):
        """Has the first node take signed claims."""
        with contextlib.closing(connect(self.cluster.ports[0]["BIND"], ANSWER_S_MAX)) as connection:
            if failure := ask_once(connection, *upload(envelopes)):
                fail(f"claims were not taken: {failure}")


class Watched(Cluster):
    """Nodes that can be told apart by the firewall, and whose clocks can be wrong."""

    def clock(self, node):
        """The file that says how far the clock of a node is off, if it is to be wrong ever."""
        return self.processes.work / f"clock-{node + 1}"

    def group(self, node):
        """The group that a node runs as: by it its packets are told from those of others."""
        return self.ports[node]["RPC"]

    def by_id(self):
        """The nodes in the order of their ids: the first that is alive counts what is missing."""
        return sorted(range(len(self.ports)), key=lambda node: self.status(node)["node_id"])

    def settings(self, node):
        clock = {
            "LD_PRELOAD": str(FAKETIME),
            "FAKETIME_TIMESTAMP_FILE": str(self.clock(node)),
            "FAKETIME_CACHE_DURATION": "1",
            "FAKETIME_DONT_FAKE_MONOTONIC": "1",
        }
        return super().settings(node) | (clock if self.clock(node).exists() else {})

    def command(self, node):
        group = ["setpriv", "--regid", self.group(node), "--clear-groups"]
        # With mounts of its own, a node can be shown another /proc/meminfo.
        return ["unshare", "--mount", *group, *super().command(node)]


@contextlib.contextmanager
def disk(folder, size):
    """A disk of its own for a folder, in a file beside it."""
    image = folder.with_suffix(".disk")
    folder.mkdir()
    run("truncate", "--size", size, image)
    run("mkfs.ext4", "-q", "-F", "-m", 0, image)
    run("mount", "-o", "loop", image, folder)
    try:
        yield
    finally:
        # The nodes may be there still: they are ended by then, or soon.
        run("umount", "--lazy", folder)


class Balancer:
    """What clients reach by TLS. The rules know nothing of a balancer but its certificate, so it
    does nothing else."""

    def __init__(self, processes):
        self.processes, (self.port,) = processes, free_ports(1)

    def start(self, days):
        """Starts it with a certificate that is good for so long."""
        certificate, key = make_certificate(self.processes.work, "tls", f"IP:{HOST}", days)
        where = ("-accept", f"{HOST}:{self.port}", "-cert", certificate, "-key", key)
        self.processes.start("balancer", ("openssl", "s_server", "-quiet", "-www", *where))

    def end(self):
        self.processes.end("balancer", signal.SIGKILL)


class HttpsNode:
    """A node beside the cluster that speaks HTTPS. Prometheus keeps nothing of it but the end of
    its certificate and the use of its limits, which are those of format version 1."""

    def __init__(self, program, processes):
        self.work = processes.work
        certificate, key = self.renew(days=90)
        settings = {
            "STEMEDB_BOOTSTRAP_COMPATIBLE": "true",
            "STEMEDB_HTTP_TLS_CERT_FILE": str(certificate),
            "STEMEDB_HTTP_TLS_KEY_FILE": str(key),
        }
        self.port = start_alone(program, processes, "https-node", settings, waits=False)["ADMIN"]

    def renew(self, days):
        """Replaces its files with a certificate that is good for so long. It gets no signal."""
        return make_certificate(self.work, "https-node", f"IP:{HOST}", days)

    def job(self):
        """Its entry in `scrape_configs`. Each of its certificates vouches only for itself."""
        kept = "stemedb_(certificate|capacity)_.*"
        keep = {"source_labels": ["__name__"], "regex": kept, "action": "keep"}
        job = {
            "job_name": "https-node",
            "scheme": "https",
            "tls_config": {"insecure_skip_verify": True},
            "static_configs": [{"targets": [f"{HOST}:{self.port}"]}],
            "metric_relabel_configs": [keep],
        }
        return f"  - {json.dumps(job)}\n"


class Prometheus:
    """Prometheus, and the blackbox exporter that looks at the certificate."""

    def __init__(self, processes, cluster, balancer, https_node, is_short):
        work = processes.work / "prometheus"
        work.mkdir()
        self.port, blackbox = free_ports(2)
        for path in RULES:
            (work / path.name).write_text(
                shorten(path.read_text()) if is_short else path.read_text()
            )
        changes = {
            "node-1:18181, node-2:18181, node-3:18181": ", ".join(
                f"'{HOST}:{ports['ADMIN']}'" for ports in cluster.ports
            ),
            "nginx:443": f"{HOST}:{balancer.port}",
            "blackbox:9115": f"{HOST}:{blackbox}",
            "/etc/stemedb/prometheus.key": work / "prometheus.key",
        }
        (work / "prometheus.key").touch()  # these nodes have no keys
        if is_short:
            changes |= {
                long: f"{long.split(':')[0]}: {short}" for long, short in SHORTER_INTERVALS.items()
            }
        config = work / "prometheus.yml"
        render(CONFIG / "prometheus.yml", changes, config)
        config.write_text(config.read_text() + https_node.job())
        for name, port, options in (
            ("prometheus-blackbox-exporter", blackbox, [f"--config.file={CONFIG}/blackbox.yml"]),
            (
                "prometheus",
                self.port,
                [f"--config.file={config}", f"--storage.tsdb.path={work}/data", "--log.level=warn"],
            ),
        ):
            processes.start(name, [name, *options, f"--web.listen-address={HOST}:{port}"])
        until(
            "Prometheus is ready",
            lambda: None if get(self.port, "/-/ready")[0] == 200 else "no",
            processes,
        )
        until(
            "it watches everything",
            lambda: None if self.watches() == NODES + 2 else "not yet",
            processes,
        )
        until("no alert is active", lambda: set.union(*self.alerts()), processes)

    def ask(self, path, **query):
        status, said = get(
            self.port, f"/api/v1/{path}?{urllib.parse.urlencode(query)}", ANSWER_S_MAX
        )
        return (
            json.loads(said)["data"]
            if status == 200
            else fail(f"Prometheus: {status} {said[:300]}")
        )

    def watches(self):
        """How many nodes and balancers it has heard of."""
        return sum(series["value"][1] == "1" for series in self.ask("query", query="up")["result"])

    def alerts(self):
        """The alerts that fire now, and those that are suspected."""
        found = self.ask("alerts")["alerts"]
        named = lambda state: {
            alert["labels"]["alertname"] for alert in found if alert["state"] == state
        }
        return named("firing"), named("pending")

    def seen(self, state, since):
        """The alerts that were in this state since then, each with how many evaluations found
        it so."""
        window = max(1, int(time.monotonic() - since))
        found = self.ask(
            "query",
            query=(
                f'sum by (alertname) (count_over_time(ALERTS{{alertstate="{state}"}}[{window}s]))'
            ),
        )
        return {
            series["metric"]["alertname"]: int(series["value"][1]) for series in found["result"]
        }

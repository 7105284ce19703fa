"""A cluster with two nodes in each of three zones, and a load balancer that prefers one zone."""

import re
import shutil
from collections.abc import Iterable
from pathlib import Path
from typing import Any

from balancers.run import Door, find_balancer, start_envoy, start_nginx
from network import Network, address
from nodes import ROOT, Cluster, Processes, access, node_ports, run, url

ZONES = range(3)
OUTSIDE = len(ZONES)  # the site of the load balancer and its clients
NODES = range(2 * len(ZONES))

# How each is started, its file, the block for zones, and what that block replaces.
BALANCERS: dict[str, tuple[Any, str, str, str]] = {
    "nginx": (start_nginx, "stemedb.conf", "zones.upstream", r"^upstream .*^upstream .*?^}\n"),
    "envoy": (start_envoy, "envoy.yaml", "zones.yaml", r"^ *load_assignment:.*"),
}


def zone_of(node: int) -> int:
    return node % len(ZONES)


def nodes_in(zone: int) -> list[int]:
    return [node for node in NODES if zone_of(node) == zone]


class ZonedCluster(Cluster):
    """Whoever starts or asks a node enters its zone first, and reaches it there on loopback."""

    def __init__(self, program: Path, processes: Processes, network: Network) -> None:
        super().__init__(program, processes, len(NODES), more={"STEMEDB_REPLICATION_FACTOR": "3"})
        self.network = network
        self.preferred_zone = 0

    def enter(self, node: int) -> int:
        """Enters the zone of a node, and returns the node."""
        self.network.enter(zone_of(node))
        return node

    def settings(self, node: int) -> dict[str, str]:
        return super().settings(node) | {
            "STEMEDB_ZONE": "abc"[zone_of(node)],
            "STEMEDB_BIND_ADDR": f"0.0.0.0:{self.ports[node]['BIND']}",
            "STEMEDB_RPC_ADDR": self.listener(node, "RPC"),
            "STEMEDB_GOSSIP_ADDR": self.listener(node, "GOSSIP"),
            "STEMEDB_SEEDS": ",".join(self.listener(seed, "GOSSIP") for seed in NODES),
        }

    def listener(self, node: int, name: str) -> str:
        return f"{address(zone_of(node))}:{self.ports[node][name]}"

    def upstreams(self) -> list[tuple[str, int]]:
        nodes = sorted(NODES, key=lambda node: zone_of(node) != self.preferred_zone)
        return [(address(zone_of(node)), self.ports[node]["BIND"]) for node in nodes]

    def start(self, node: int) -> None:
        super().start(self.enter(node))

    def close(self, node: int = 0) -> str:
        return super().close(self.enter(node))

    def why_not_ready(self, node: int) -> str:
        return super().why_not_ready(self.enter(node))

    def subjects(self, node: int) -> set[str]:
        return super().subjects(self.enter(node))

    def ask(self, node: int, path: str) -> Any:
        return super().ask(self.enter(node), path)

    def operate(self, node: int, command: str) -> str:
        """Runs `stemedb COMMAND` on the machine of a node, and returns its output."""
        admin = {"STEMEDB_ADMIN_URL": url(self.ports[self.enter(node)]["ADMIN"])}
        return run(self.program, *command.split(), settings=access() | admin)

    def add(self) -> int:
        """Starts one more node, which waits to join."""
        self.more.pop("STEMEDB_BOOTSTRAP_EXPECT", None)
        self.ports.append(node_ports())
        self.start(len(self.ports) - 1)
        return len(self.ports) - 1

    def destroy(self, nodes: Iterable[int]) -> None:
        """Kills nodes at the same moment, and deletes their disks."""
        doomed = {node: self.processes.running.pop(self.name_of(node)) for node in nodes}
        for process in doomed.values():
            process.kill()
        for node, process in doomed.items():
            process.wait()
            shutil.rmtree(self.folder(node))

    def living(self) -> list[int]:
        return [node for node in NODES if self.name_of(node) in self.processes.running]

    def start_balancer(self, name: str, zone: int) -> Door:
        """Starts a balancer beside a zone. It has links of its own, and outlives that zone."""
        start, whole, block, replaced = BALANCERS[name]
        shipped = ROOT / "deploy" / name
        before, after = re.split(replaced, (shipped / whole).read_text(), flags=re.M | re.S)
        file = self.processes.work / f"zoned-{whole}"
        file.write_text(before + (shipped / block).read_text() + after)
        self.preferred_zone = zone
        self.network.put_beside(OUTSIDE, zone)
        self.network.enter(OUTSIDE)
        return start(find_balancer(name), self.processes, self, shipped=file)

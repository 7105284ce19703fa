"""Sites at a distance from each other, on one machine.

Each site is a network namespace without a name or a way out, which ends with its processes. Its
only link is a TUN device. A relay carries IP packets between the devices, and delays, counts or
drops them, so the kernel needs no netem.
"""

import ctypes
import fcntl
import heapq
import itertools
import multiprocessing
import os
import select
import socket
import struct
import time
from collections.abc import Iterable
from typing import Self

from nodes import fail, run

CLONE_NEWNET = 0x4000_0000
TUNSETIFF = 0x4004_54CA
IFF_TUN = 0x0001
IFF_NO_PI = 0x1000
PACKET_BYTES_MAX = 65_535
DESTINATION = slice(16, 20)  # of an IPv4 header
LIBC = ctypes.CDLL(None, use_errno=True)


def address(site: int) -> str:
    """A site's address, from a range that is reserved for documentation."""
    return f"192.0.2.{site + 1}"


class Network:
    """Sites that all have the same round trip to each other at first."""

    def __init__(self, sites: int, round_trip_s: float) -> None:
        self._home = own_namespace()
        self._namespaces, self._devices = zip(*map(make_site, range(sites)))
        shared = multiprocessing.get_context("fork")
        self._delays_s = [shared.RawArray("d", [round_trip_s / 2] * sites) for _ in range(sites)]
        self._cuts = [shared.RawArray("b", sites) for _ in range(sites)]
        self._bytes = shared.RawValue("Q")
        # A process, since a thread would wait for the clients' threads and add to the delay.
        self._relay = shared.Process(target=self._carry, args=(os.getpid(),), daemon=True)

    def __enter__(self) -> Self:
        self._relay.start()
        return self

    def __exit__(self, *_: object) -> None:
        self._relay.kill()
        self._relay.join()
        must(LIBC.setns(self._home, CLONE_NEWNET))
        for descriptor in (self._home, *self._namespaces, *self._devices):
            os.close(descriptor)

    def enter(self, site: int) -> None:
        """Moves this thread to a site, with the sockets, threads and processes it makes next."""
        must(LIBC.setns(self._namespaces[site], CLONE_NEWNET))

    def put_beside(self, site: int, other: int) -> None:
        self._delays_s[site][other] = self._delays_s[other][site] = 0

    def cut(self, site: int, others: Iterable[int], is_cut: bool = True) -> None:
        """Drops all packets between a site and others, also those that are on their way."""
        for other in others:
            self._cuts[site][other] = self._cuts[other][site] = is_cut

    def bytes_carried(self) -> int:
        """The bytes of all packets so far, with their IP headers."""
        return int(self._bytes.value)

    def _carry(self, parent: int) -> None:
        os.nice(-10)  # a real link does not get slower when the nodes are busy
        sites = {socket.inet_aton(address(site)): site for site in range(len(self._devices))}
        in_flight: list[tuple[float, int, int, int, bytes]] = []
        order = itertools.count()
        while os.getppid() == parent:
            wait_s = max(0, in_flight[0][0] - time.monotonic()) if in_flight else 1
            for device in select.select(self._devices, [], [], wait_s)[0]:
                packet = os.read(device, PACKET_BYTES_MAX)
                source = self._devices.index(device)
                if (target := sites.get(packet[DESTINATION])) is not None:
                    due = time.monotonic() + self._delays_s[source][target]
                    heapq.heappush(in_flight, (due, next(order), source, target, packet))
            while in_flight and in_flight[0][0] <= time.monotonic():
                _, _, source, target, packet = heapq.heappop(in_flight)
                if not self._cuts[source][target]:
                    self._bytes.value += os.write(self._devices[target], packet)


def make_site(site: int) -> tuple[int, int]:
    """Moves this thread to a new namespace. Returns the descriptors of it and of its device."""
    must(LIBC.unshare(CLONE_NEWNET))
    device = os.open("/dev/net/tun", os.O_RDWR)
    fcntl.ioctl(device, TUNSETIFF, struct.pack("16sH22x", b"wan", IFF_TUN | IFF_NO_PI))
    run("ip", "link", "set", "lo", "up")
    run("ip", "address", "add", f"{address(site)}/24", "dev", "wan")
    run("ip", "link", "set", "wan", "up", "txqueuelen", 10_000)
    return own_namespace(), device


def own_namespace() -> int:
    return os.open("/proc/thread-self/ns/net", os.O_RDONLY)


def must(status: int) -> None:
    if status != 0:
        fail(f"no network namespace: {os.strerror(ctypes.get_errno())}")

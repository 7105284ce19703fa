"""Runs `stemedb` as a user does, and measures for how long it prints nothing."""

import itertools
import os
import select
import shlex
import subprocess
import time
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path

from nodes import PATIENCE_S, Cluster, Unheld, access, environment, url

# Changes of keys and curators, and the text index, may take this long to show.
SPREAD_S_MAX = 5


class Command:
    """A running command, and its output so far."""

    def __init__(self, line: str, process: subprocess.Popen[bytes]) -> None:
        assert process.stdout and process.stderr
        self.line = line
        self.process = process
        self.stdout = bytearray()
        self.stderr = bytearray()
        self.open = {process.stdout.fileno(): self.stdout, process.stderr.fileno(): self.stderr}
        # The longest time without output, except after the command has said what it waits for.
        self.silence_s = 0.0
        self.has_named_wait = False

    def send(self, line: str) -> None:
        assert self.process.stdin
        self.process.stdin.write(f"{line}\n".encode())
        self.process.stdin.flush()

    def wait_for(self, text: str, times: int = 1) -> None:
        """Reads until the command has printed `text` so many times."""
        deadline = time.monotonic() + PATIENCE_S
        while (self.stdout + self.stderr).count(text.encode()) < times:
            if not self.open:
                raise self.failure(f"ended without {times} of {text!r}")
            self.read(deadline)

    def finish(self) -> int:
        deadline = time.monotonic() + PATIENCE_S
        while self.open:
            self.read(deadline)
        return self.process.wait(PATIENCE_S)

    def read(self, deadline: float) -> None:
        begun = time.monotonic()
        readable, _, _ = select.select(list(self.open), [], [], max(0, deadline - begun))
        if not self.has_named_wait:
            self.silence_s = max(self.silence_s, time.monotonic() - begun)
        if time.monotonic() >= deadline:
            raise self.failure(f"was not done after {PATIENCE_S} s")
        for pipe in readable:
            if chunk := os.read(pipe, 65536):
                self.open[pipe] += chunk
                self.has_named_wait = self.open[pipe].splitlines()[-1].startswith(b"Waiting for ")
            else:
                del self.open[pipe]

    def failure(self, what: str) -> Unheld:
        output = (self.stdout[-600:] + self.stderr[-600:]).decode(errors="replace")
        return Unheld(f"`{self.line}` {what}:\n{output}")


class Shell:
    """Runs commands in a folder. Each command gets the next of `routes`: a list of nodes."""

    def __init__(self, cluster: Cluster, folder: Path, routes: list[list[int]]) -> None:
        self.cluster = cluster
        self.folder = folder
        self.routes = itertools.cycle(routes)
        self.longest_route = max(routes, key=len)
        self.history: list[Command] = []

    @contextmanager
    def start(self, line: str, nodes: list[int] | None = None) -> Iterator[Command]:
        nodes = nodes or next(self.routes)
        ports = [self.cluster.ports[node] for node in nodes]
        settings = access() | {
            "STEMEDB_URL": ",".join(url(it["BIND"]) for it in ports),
            "STEMEDB_ADMIN_URL": ",".join(url(it["ADMIN"]) for it in ports),
            "XDG_DATA_HOME": str(self.cluster.processes.work / "user"),
        }
        with subprocess.Popen(
            [self.cluster.program, *shlex.split(line)],
            cwd=self.folder,
            env=environment(settings),
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
            stderr=subprocess.PIPE,
        ) as process:
            command = Command(f"{line} # at {[node + 1 for node in nodes]}", process)
            self.history.append(command)
            try:
                yield command
            finally:
                process.kill()

    def run(self, line: str, *shows: str, code: int = 0, nodes: list[int] | None = None) -> str:
        """Returns the standard output of a command, which must print all of `shows`."""
        with self.start(line, nodes) as command:
            if (actual := command.finish()) != code:
                raise command.failure(f"exited with {actual}")
            for text in shows:
                command.wait_for(text)
            return command.stdout.decode()

    def soon(self, line: str, *shows: str, code: int = 0) -> str:
        """Like `run`, but repeats the command while a change spreads."""
        deadline = time.monotonic() + SPREAD_S_MAX
        while time.monotonic() < deadline:
            with suppress(Unheld):
                return self.run(line, *shows, code=code)
            time.sleep(0.5)
        return self.run(line, *shows, code=code)

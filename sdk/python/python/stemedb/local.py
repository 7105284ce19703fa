"""The node of a folder. The program `stemedb` starts it, shares it and ends it."""

from __future__ import annotations

import asyncio
import io
import json
import logging
import os
import selectors
import shutil
import subprocess
import threading
import time
import weakref
from contextlib import suppress
from importlib import metadata
from pathlib import Path
from typing import IO

from stemedb.errors import StemeError, UnavailableError

_OPEN_WAIT_S_MAX = 300
"""Longer than the program's own limits, whose errors say more."""
_FAILURE_PREFIX = b"stemedb: "
_LOG = logging.getLogger("stemedb")


def is_path(name: object) -> bool:
    """Tell a folder from the name of an agent, by its spelling alone."""
    if isinstance(name, str):
        return name.startswith(("./", "../", "/", "~/", "file://"))
    return isinstance(name, os.PathLike)


def is_folder(url: str) -> bool:
    """Tell a folder from an address, as `--url` does."""
    return is_path(url) or url.startswith(".") or (bool(url) and Path(url).is_dir())


def find_program() -> str:
    """Return the program of this package's wheel, else that in `STEMEDB` or on the `PATH`."""
    with suppress(metadata.PackageNotFoundError):
        for file in metadata.files("stemedb") or ():
            if file.name == "stemedb" and (path := Path(file.locate())).is_file():
                return str(path)
    name = os.environ.get("STEMEDB") or "stemedb"
    if program := shutil.which(name):
        return program
    raise StemeError(
        f"a folder needs the program `{name}`, which was not found: install the wheel of a "
        "release, put the program on the PATH, or name it in STEMEDB"
    )


class Lease:
    """A run of `stemedb node open`. It ends with its node, with this object or with the process."""

    def __init__(self, folder: str, *flags: str) -> None:
        """Wait until the node of the folder is ready."""
        process = subprocess.Popen(  # noqa: S603
            [find_program(), "node", "open", "--json", *flags, "--", folder],
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
            stderr=subprocess.PIPE,
            start_new_session=True,  # a notebook goes on after Ctrl-C
        )
        assert process.stdout
        assert process.stderr
        self._output = process.stdout
        self.close = weakref.finalize(self, _end, process)
        self.close.atexit = False  # other handlers may still write
        try:
            line = _first_line(folder, process.stdout, process.stderr)
        except BaseException:
            self.close()
            raise
        opened = json.loads(line)
        self.url: str = opened["url"]
        self.access_key: str = opened["access_key"]
        self.folder: str = opened["folder"]
        self.key_dir = Path(opened["key_dir"])

    def has_ended(self) -> bool:
        """Tell whether the address is void. Unlike an exit status, a fork sees this, too."""
        return self._output.closed or bool(_readable([self._output], 0))


class LocalNode:
    """The node of a folder, which is started again if it has ended."""

    def __init__(self, folder: str) -> None:
        """Open the folder."""
        self.lease = Lease(folder)
        self._lock = threading.Lock()
        self._curators = set[str]()
        self._is_closed = False

    async def running(self) -> Lease:
        """Return the lease of a node that runs."""
        if self.lease.has_ended():
            await asyncio.to_thread(self._reopen)
        return self.lease

    async def appoint(self, agent: str) -> None:
        """Make an agent a curator, unless it was one before."""
        if agent not in self._curators and not self._is_closed:
            await asyncio.to_thread(lambda: Lease(self.lease.folder, "--curator", agent).close())
            self._curators.add(agent)

    def close(self) -> None:
        """Let the node end, unless others need it."""
        with self._lock:
            self._is_closed = True
            self.lease.close()

    def _reopen(self) -> None:
        with self._lock:
            if self._is_closed:
                raise StemeError("this memory is closed")
            if self.lease.has_ended():
                self.lease = Lease(self.lease.folder)


def _first_line(folder: str, output: IO[bytes], errors: IO[bytes]) -> bytes:
    """Wait for the program's answer. Meanwhile log its notices, such as what it waits for."""
    deadline = time.monotonic() + _OPEN_WAIT_S_MAX
    unlogged = b""
    while ready := _readable([output, errors], deadline - time.monotonic()):
        if errors in ready and (text := os.read(errors.fileno(), io.DEFAULT_BUFFER_SIZE)):
            unlogged += text
            while b"\n" in unlogged and not unlogged.startswith(_FAILURE_PREFIX):
                notice, unlogged = unlogged.split(b"\n", 1)
                _LOG.warning("%s", notice.decode(errors="replace"))
        elif line := output.readline():
            return line
        else:
            why = (unlogged + errors.read()).removeprefix(_FAILURE_PREFIX)
            raise StemeError(why.decode(errors="replace").strip() or f"cannot open {folder}")
    raise UnavailableError(f"{folder} did not open within {_OPEN_WAIT_S_MAX} s")


def _readable(pipes: list[IO[bytes]], wait_s: float) -> list[IO[bytes]]:
    with selectors.DefaultSelector() as selector:
        for pipe in pipes:
            selector.register(pipe, selectors.EVENT_READ, pipe)
        return [key.data for key, _ in selector.select(wait_s)]


def _end(process: subprocess.Popen[bytes]) -> None:
    with process:
        process.kill()  # a fork may keep its input open

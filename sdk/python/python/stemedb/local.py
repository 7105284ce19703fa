"""The node of a folder. The program `stemedb` starts it, shares it and ends it."""

from __future__ import annotations

import asyncio
import json
import os
import selectors
import shutil
import subprocess
import threading
import weakref
from contextlib import suppress
from importlib import metadata
from pathlib import Path

from stemedb.errors import StemeError, UnavailableError

_OPEN_WAIT_S_MAX = 300
"""Longer than the program's own limits, whose errors say more."""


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
        if not self._is_readable(_OPEN_WAIT_S_MAX):
            self.close()
            raise UnavailableError(f"{folder} did not open within {_OPEN_WAIT_S_MAX} s")
        if not (line := self._output.readline()):
            why = process.stderr.read().decode(errors="replace").strip()
            self.close()
            raise StemeError(why.removeprefix("stemedb: ") or f"cannot open {folder}")
        opened = json.loads(line)
        self.url: str = opened["url"]
        self.access_key: str = opened["access_key"]
        self.folder: str = opened["folder"]
        self.key_dir = Path(opened["key_dir"])

    def has_ended(self) -> bool:
        """Tell whether the address is void. Unlike an exit status, a fork sees this, too."""
        return self._output.closed or self._is_readable(0)

    def _is_readable(self, wait_s: float) -> bool:
        with selectors.DefaultSelector() as selector:
            selector.register(self._output, selectors.EVENT_READ)
            return bool(selector.select(wait_s))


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


def _end(process: subprocess.Popen[bytes]) -> None:
    with process:
        process.kill()  # a fork may keep its input open

"""Records on their way: those that come while others are sent go together next."""

from __future__ import annotations

import asyncio
from typing import TYPE_CHECKING, Any

from stemedb.errors import RefusedError, UnavailableError
from stemedb.nodes import Nodes, told

if TYPE_CHECKING:
    from collections.abc import Sequence

_RECORDS_MAX = 512
"""The most records of one request."""


class WriteQueue:
    """What one event loop has to send."""

    def __init__(self, nodes: Nodes) -> None:
        """Nothing waits yet."""
        self._nodes = nodes
        self._waiting: list[tuple[str, asyncio.Future[dict[str, Any]]]] = []
        self._sender: asyncio.Task[None] | None = None

    async def write(self, record: str) -> dict[str, Any]:
        """Send a record. Return its receipt."""
        done = asyncio.get_running_loop().create_future()
        self._waiting.append((record, done))
        if self._sender is None or self._sender.done():
            self._sender = asyncio.create_task(self._send())
        result: dict[str, Any] = await done
        if result["status"] == "refused":
            raise RefusedError(told(result), result)
        if result["status"] == "failed":
            raise UnavailableError(told(result), result)
        return result

    async def flush(self) -> None:
        """Wait until nothing is left."""
        if self._sender:
            await self._sender

    async def _send(self) -> None:
        while self._waiting:
            batch, self._waiting = self._waiting[:_RECORDS_MAX], self._waiting[_RECORDS_MAX:]
            try:
                results = await self._nodes.write([record for record, _ in batch])
            except asyncio.CancelledError:
                _fail([*batch, *self._waiting], UnavailableError("the event loop has ended"))
                raise
            except Exception as error:  # noqa: BLE001, the waiting callers get the error
                _fail(batch, error)
                continue
            for (_, done), result in zip(batch, results, strict=True):
                if not done.done():
                    done.set_result(result)


def _fail(batch: Sequence[tuple[str, asyncio.Future[dict[str, Any]]]], error: Exception) -> None:
    for _, done in batch:
        if not done.done():
            done.set_exception(error)

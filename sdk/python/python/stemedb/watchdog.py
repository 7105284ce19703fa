"""Tells a slow request from a failed node, by probing `/v1/ready` while a response is overdue."""

from __future__ import annotations

import asyncio
import logging
from contextlib import asynccontextmanager
from typing import TYPE_CHECKING

import httpx

if TYPE_CHECKING:
    from collections.abc import AsyncIterator, Sequence

PROBE_WAIT_S = 2.0
"""The silence after which a node is probed, and the timeout of a probe."""
_LOG = logging.getLogger("stemedb")


@asynccontextmanager
async def watched(client: httpx.AsyncClient, url: str, urls: Sequence[str]) -> AsyncIterator[None]:
    """Time the block out once the node at `url` is not ready, but another of `urls` is."""
    try:
        async with asyncio.timeout(None) as limit:
            others = [other for other in urls if other != url]
            watchdog = asyncio.create_task(_watch(client, url, others, limit))
            try:
                yield
            finally:
                watchdog.cancel()
    except TimeoutError:
        raise httpx.ReadTimeout("the node is paused or not ready") from None


async def _watch(
    client: httpx.AsyncClient, url: str, others: Sequence[str], limit: asyncio.Timeout
) -> None:
    is_reported = False
    while True:
        await asyncio.sleep(PROBE_WAIT_S)
        if await _is_ready(client, url):
            continue
        if any(await asyncio.gather(*(_is_ready(client, other) for other in others))):
            limit.reschedule(0)
            return
        if not is_reported:
            _LOG.warning("waiting for %s, which is paused or not ready", url)
            is_reported = True


async def _is_ready(client: httpx.AsyncClient, url: str) -> bool:
    try:
        response = await client.get(f"{url}/v1/ready", timeout=PROBE_WAIT_S)
    except httpx.TransportError:
        return False
    return not response.is_server_error

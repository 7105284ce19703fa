"""Requests to the nodes of a cluster, any of which can answer any of them."""

from __future__ import annotations

import asyncio
import json
import os
import random
import ssl
import warnings
from contextlib import aclosing
from pathlib import Path
from typing import TYPE_CHECKING, Any
from weakref import WeakKeyDictionary

import httpx

from stemedb.errors import RefusedError, StemeError, UnavailableError
from stemedb.local import LocalNode, is_folder
from stemedb.tokens import JoinedTokens
from stemedb.watchdog import watched
from stemedb.zone import ZONE_HEADER, local_zone

if TYPE_CHECKING:
    from collections.abc import AsyncGenerator, Mapping, MutableMapping, Sequence

DEFAULT_URL = "http://127.0.0.1:18180"
INCOMPLETE = "the answer may be incomplete: records are lost or unreachable"
_STALE = "the answer may be stale: a node lags or is cut off"
_READ_CURRENT = {"stemedb-read": "current"}
_TRIES_MAX = 8
_FIRST_PAUSE_S = 0.05
_LONGEST_PAUSE_S = 2.0
_TIMEOUT = httpx.Timeout(30, connect=5)
_FEED_SILENCE_S = 60
"""A feed says something more often than that, be it only that there is nothing."""
_TOO_MANY_REQUESTS = 429
_SERVER_ERROR = 500
_REQUESTS_MAX = 32
"""The most requests of one event loop at once; others wait for their turn."""


def find_nodes(url: str | os.PathLike[str] | Sequence[str] | None) -> Sequence[str] | LocalNode:
    """Return addresses, or open a folder. The default is `STEMEDB_URL`, with commas in a list."""
    if isinstance(url, os.PathLike):
        return LocalNode(os.fspath(url))
    if isinstance(url, str):
        return LocalNode(url) if is_folder(url) else [url]
    if url:
        return url
    default = os.environ.get("STEMEDB_URL", DEFAULT_URL)
    return LocalNode(default) if is_folder(default) else default.split(",")


def default_access_key() -> str | None:
    """Return the access key in `STEMEDB_ACCESS_KEY`, or in the file that another variable names."""
    if file := os.environ.get("STEMEDB_ACCESS_KEY_FILE"):
        return Path(file).read_text(encoding="utf-8-sig").strip()
    return os.environ.get("STEMEDB_ACCESS_KEY", "").strip() or None


class Nodes:
    """The nodes of one cluster. Where one fails, the next one is asked.

    Whatever is sent may be sent again: a record has the same id each time, and counts once.
    """

    def __init__(
        self,
        urls: Sequence[str] | LocalNode,
        access_key: str | None,
        transport: httpx.AsyncBaseTransport | None = None,
        ack: str | None = None,
    ) -> None:
        """`transport` takes the place of the network in tests. Writes ask for `ack`."""
        self.write_terms = {"ack": ack} if ack else {}
        self.tokens = JoinedTokens()
        self._served = 0
        self.local: LocalNode | None = None
        if isinstance(urls, LocalNode):
            self.local, urls = urls, [urls.lease.url]
        self._urls = [url.strip().rstrip("/") for url in urls]
        for url in self._urls:
            if not url.startswith(("http://", "https://")):
                raise ValueError(
                    f"an address begins with http:// or https://, and a folder with ./: {url!r}"
                )
        self._access_key = access_key
        self._transport = transport
        self._trusted = ssl.create_default_context(cafile=os.environ.get("STEMEDB_CA"))
        self._clients = WeakKeyDictionary[asyncio.AbstractEventLoop, httpx.AsyncClient]()
        self._turns = WeakKeyDictionary[asyncio.AbstractEventLoop, asyncio.Semaphore]()
        self._is_closed = False

    async def get(
        self, path: str, terms: Mapping[str, Any], *, in_body: bool = False, current: bool = False
    ) -> Any:
        """Ask a question. With `current`, the answer has every write acknowledged before."""
        headers = _READ_CURRENT if current else {}
        if in_body:
            headers = headers | {"content-type": "application/json"}
            sent = await self._request("POST", path, content=json.dumps(terms), headers=headers)
        else:
            sent = await self._request("GET", path, params=dict(terms), headers=headers)
        answer = sent.json()
        _warn_of_marks(sent, answer.get("meta", {}))
        return answer

    async def post(self, path: str, body: Mapping[str, Any] | str, **terms: str) -> Any:
        """Send a JSON object."""
        content = body if isinstance(body, str) else json.dumps(body)
        headers = {"content-type": "application/json"}
        sent = await self._request("POST", path, content=content, headers=headers, params=terms)
        answer = sent.json()
        self.tokens.add(answer.get("write_token"))
        return answer

    async def write(self, records: Sequence[str]) -> list[dict[str, Any]]:
        """Send records, those that failed again. Return what came of each, in their order."""
        results: list[dict[str, Any]] = [{"status": "failed"} for _ in records]
        left = list(range(len(records)))
        headers = {"content-type": "application/x-ndjson"}
        attempt = 0
        while left and attempt < _TRIES_MAX:
            url, content = self._urls[0], "".join(f"{records[place]}\n" for place in left)
            try:
                sent = await self._request(
                    "POST", "/v1/records", content=content, headers=headers, params=self.write_terms
                )
            except UnavailableError:
                if len(left) == len(records) and attempt == 0:
                    raise
                break  # some of them are stored
            for line in filter(None, sent.text.split("\n")):
                result = json.loads(line)
                self.tokens.add(result.get("write_token"))
                results[left[result["line"] - 1]] = result
            failed = [place for place in left if results[place]["status"] == "failed"]
            if failed:
                await self.leave(url, attempt)
            # Under a rate limit, each round stores a few. Only rounds that store none count.
            attempt, left = attempt + 1 if failed == left else 0, failed
        return results

    async def lines(self, path: str, terms: Mapping[str, Any]) -> AsyncGenerator[dict[str, Any]]:
        """Follow a stream of JSON objects until it ends or breaks."""
        timeout = httpx.Timeout(_FEED_SILENCE_S, connect=5)
        url, key = await self._next()
        headers = {"accept": "application/x-ndjson", **key, **self.tokens.header()}
        headers[ZONE_HEADER] = local_zone()
        client = self._client()
        request = client.build_request(
            "GET", url + path, params=dict(terms), headers=headers, timeout=timeout
        )
        async with watched(client, url, self._urls):
            response = await client.send(request, stream=True)
        async with aclosing(response):
            if not response.is_success:
                await response.aread()
                raise _refusal(response)
            _warn_of_marks(response, {})
            begun, pieces = b"", response.aiter_bytes()
            while True:
                async with watched(client, url, self._urls):
                    piece = await anext(pieces, None)
                if piece is None and begun:
                    raise httpx.ReadError("the stream ends within a line")
                if piece is None:
                    return
                *lines, begun = (begun + piece).split(b"\n")
                for line in filter(None, lines):
                    yield json.loads(line)

    async def leave(self, url: str, attempt: int, asked_to_wait: str | None = None) -> None:
        """Go to the next node after a while, unless another request has done so."""
        if url == self._urls[0]:
            self._urls.append(self._urls.pop(0))
        pause = min(_FIRST_PAUSE_S * 2**attempt, _LONGEST_PAUSE_S)
        if asked_to_wait and asked_to_wait.isdecimal() and len(self._urls) == 1:
            pause = max(pause, min(float(asked_to_wait), _LONGEST_PAUSE_S))
        await asyncio.sleep(pause * random.uniform(0.5, 1))  # noqa: S311

    @property
    def first(self) -> str:
        """The node that is asked next."""
        return self._urls[0]

    async def close(self) -> None:
        """Close all connections."""
        self._is_closed = True
        if client := self._clients.pop(asyncio.get_running_loop(), None):
            await client.aclose()
        if self.local:
            self.local.close()

    async def _next(self) -> tuple[str, dict[str, str]]:
        """Return the node to ask now, and the header with the access key."""
        key = self._access_key
        if self.local:
            lease = await self.local.running()
            self._urls, key = [lease.url], key or lease.access_key
        return self._urls[0], {"authorization": f"Bearer {key}"} if key else {}

    def _client(self) -> httpx.AsyncClient:
        """Return the connections of this event loop: those of another one are dead here."""
        if self._is_closed:
            raise StemeError("this memory is closed")
        loop = asyncio.get_running_loop()
        if loop not in self._clients:
            forget_closed(self._clients)
            forget_closed(self._turns)
            self._turns[loop] = asyncio.Semaphore(_REQUESTS_MAX)
            self._clients[loop] = httpx.AsyncClient(
                timeout=_TIMEOUT,
                transport=self._transport,
                trust_env=False,
                verify=self._trusted,
            )
        return self._clients[loop]

    async def _request(self, method: str, path: str, **given: Any) -> httpx.Response:
        client, failure = self._client(), UnavailableError("no node was asked")
        turns = self._turns[asyncio.get_running_loop()]
        headers = given.pop("headers", {}) | self.tokens.header() | {ZONE_HEADER: local_zone()}
        attempt, served = 0, self._served
        while attempt < _TRIES_MAX:
            url, asked_to_wait = self._urls[0], None
            try:
                async with turns:
                    url, key = await self._next()
                    async with watched(client, url, self._urls):
                        response = await client.request(
                            method, url + path, headers=headers | key, **given
                        )
            except httpx.TransportError as error:
                # The refusal of a live node says more than the silence of a dead one.
                failure = failure if failure.problem else unreachable(url, error)
            else:
                if response.is_success:
                    self._served += 1
                    return response
                # Under a rate limit, a request waits its turn for as long as others get theirs.
                if response.status_code == _TOO_MANY_REQUESTS and served < self._served:
                    attempt, served = 0, self._served
                refusal = _refusal(response)
                if not isinstance(refusal, UnavailableError):
                    raise refusal
                failure, asked_to_wait = refusal, response.headers.get("retry-after")
            await self.leave(url, attempt, asked_to_wait)
            attempt += 1
        raise failure


def unreachable(url: str, error: httpx.TransportError) -> UnavailableError:
    """Return the error for a node that does not answer, with what to do if none runs."""
    why = str(error) or type(error).__name__
    if isinstance(error, httpx.ConnectError) and "SSL" not in why:
        why = "start a node with `stemedb serve`, or set STEMEDB_URL to one that runs"
    return UnavailableError(f"{url} does not answer: {why}")


def forget_closed(kept: MutableMapping[asyncio.AbstractEventLoop, Any]) -> None:
    """Let go of what belongs to event loops that have ended, with its connections."""
    for loop in [loop for loop in kept if loop.is_closed()]:
        del kept[loop]


def told(problem: Mapping[str, Any]) -> str:
    """Return what a problem document says, with the field that it is about."""
    detail = str(problem.get("detail") or problem.get("title") or "the node did not say why")
    field = problem.get("field")
    if detail == f"{field}: {problem.get('expected')}":
        return f"{field}: expected {problem['expected']}"
    return f"{field}: {detail}" if field and field not in detail else detail


def _warn_of_marks(response: httpx.Response, meta: Mapping[str, Any]) -> None:
    if "stemedb-may-be-incomplete" in response.headers or meta.get("may_be_incomplete"):
        warnings.warn(INCOMPLETE, stacklevel=4)
    is_of_unknown_age = meta.get("freshness_ms", 0) is None
    if "stemedb-stale" in response.headers or meta.get("stale") or is_of_unknown_age:
        warnings.warn(_STALE, stacklevel=4)


def _refusal(response: httpx.Response) -> StemeError:
    try:
        problem = response.json()
    except ValueError:
        problem = {"title": f"{response.url.host} answered with the status {response.status_code}"}
    lacks_acts = response.url.path.endswith("/v1/acts") and response.status_code in {404, 405}
    if lacks_acts or problem.get("field") in ("statements", "segments"):
        return RefusedError(f"this client needs a newer node: upgrade {response.url.host}", problem)
    passes = response.status_code >= _SERVER_ERROR or response.status_code == _TOO_MANY_REQUESTS
    return (UnavailableError if passes else RefusedError)(told(problem), problem)

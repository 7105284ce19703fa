"""A memory leaves a paused node, reads current data for acts, and warns of stale answers."""

import asyncio
import os
import socket
from collections.abc import AsyncIterator

import httpx
import pytest
from stemedb import AsyncMemory, UnavailableError

PATIENCE_S = 20
"""Shorter than the timeouts of a request and of a feed."""


def test_a_paused_node_is_left_before_the_request_times_out() -> None:
    async def count(paused: str) -> None:
        async with AsyncMemory("ann", url=[paused, os.environ["STEMEDB_URL"]]) as memory:
            assert await memory.count("nothing://") == 0

    with socket.create_server(("127.0.0.1", 0)) as silent:
        paused = f"http://127.0.0.1:{silent.getsockname()[1]}"
        asyncio.run(asyncio.wait_for(count(paused), PATIENCE_S))


def test_a_feed_that_falls_silent_resumes_at_a_ready_node() -> None:
    resumed: list[str] = []

    async def one_line() -> AsyncIterator[bytes]:
        yield b'{"cursor":"7"}\n'
        await asyncio.Event().wait()

    def answer(request: httpx.Request) -> httpx.Response:
        if request.url.host == "healthy":
            resumed.extend(request.url.params.get_list("from"))
            return httpx.Response(200)
        is_probe = request.url.path == "/v1/ready"
        return httpx.Response(503) if is_probe else httpx.Response(200, content=one_line())

    async def follow() -> None:
        urls = ["http://hung", "http://healthy"]
        async with AsyncMemory("ann", url=urls, transport=httpx.MockTransport(answer)) as memory:
            assert not [claim async for claim in memory.feed(start="start", follow=False)]

    asyncio.run(asyncio.wait_for(follow(), PATIENCE_S))
    assert resumed == ["7"]


def test_a_feed_that_is_always_cut_at_one_place_fails() -> None:
    async def one_line() -> AsyncIterator[bytes]:
        yield b'{"cursor":"7"}\n'
        raise httpx.ReadError("cut")

    async def read() -> None:
        transport = httpx.MockTransport(lambda _: httpx.Response(200, content=one_line()))
        async for _ in AsyncMemory("ann", transport=transport).feed(start="start", follow=False):
            pass

    with pytest.raises(UnavailableError, match="cut"):
        asyncio.run(asyncio.wait_for(read(), PATIENCE_S))


def test_a_feed_that_ends_within_a_line_fails() -> None:
    async def read() -> None:
        transport = httpx.MockTransport(lambda _: httpx.Response(200, content=b'{"cursor":"7'))
        async for _ in AsyncMemory("ann", transport=transport).feed(start="start", follow=False):
            pass

    with pytest.raises(UnavailableError, match="within a line"):
        asyncio.run(asyncio.wait_for(read(), PATIENCE_S))


def test_an_act_reads_current_data_and_reports_the_refusal_of_a_live_node() -> None:
    def answer(request: httpx.Request) -> httpx.Response:
        assert request.headers["stemedb-read"] == "current"
        if request.url.host == "dead":
            raise httpx.ConnectError("refused")
        return httpx.Response(503, json={"detail": "the disk hangs"})

    urls = ["http://hung", "http://dead"]
    memory = AsyncMemory("ann", url=urls, transport=httpx.MockTransport(answer))
    with pytest.raises(UnavailableError, match="the disk hangs"):
        asyncio.run(memory.forget("test://current"))


def test_a_call_waits_out_a_rate_limit_while_others_pass() -> None:
    refusals = list(range(12))

    def answer(request: httpx.Request) -> httpx.Response:
        if request.url.params["subject"] == "test://slow" and refusals:
            return httpx.Response(429, json={"detail": f"{refusals.pop()} more"})
        return httpx.Response(200, json={"result": {"answers": []}, "meta": {"cursor": None}})

    async def ask_both() -> None:
        memory = AsyncMemory("ann", transport=httpx.MockTransport(answer))
        slow = asyncio.create_task(memory.ask("test://slow", "is"))
        while not slow.done():
            await memory.ask("test://quick", "is")
            await asyncio.sleep(0)
        assert not (await slow).winner

    asyncio.run(asyncio.wait_for(ask_both(), PATIENCE_S))
    assert not refusals


def test_the_stale_header_warns() -> None:
    page = {"result": {"answers": []}, "meta": {"cursor": None}}
    stale = httpx.Response(200, json=page, headers={"stemedb-stale": "true"})
    memory = AsyncMemory("ann", transport=httpx.MockTransport(lambda _: stale))
    with pytest.warns(UserWarning, match="may be stale"):
        asyncio.run(memory.ask("test://stale", "is"))


def test_the_present_time_is_not_that_of_a_query_to_an_idle_node() -> None:
    def answer(request: httpx.Request) -> httpx.Response:
        is_table = request.url.path.startswith("/v1/table")
        return httpx.Response(200, json={"meta": {"as_of": "present" if is_table else "past"}})

    memory = AsyncMemory("ann", transport=httpx.MockTransport(answer))
    assert asyncio.run(memory.now()) == "present"

"""Acts and periods. `tests/trials/doors` has the cases that all clients share."""

import asyncio
import json
from datetime import UTC, date, datetime

import httpx
import pytest
from own_node import wait_for_index
from stemedb import AsyncMemory, Memory, RefusedError


def test_a_period_of_a_timeline_is_one_of_an_act(ann: Memory) -> None:
    question = ("years://aldmere", "population")
    assert ann.say(*question, 1, valid_from=date(1950, 3, 4), valid_to=date(1951, 1, 9)).holds
    assert ann.say(*question, 2, period="1970").holds
    early, _ = ann.timeline(*question)
    assert early.winner
    assert early.winner.valid_from == datetime(1950, 3, 4, tzinfo=UTC)
    assert ann.correct(*question, 3, period=early.period).holds
    assert [one.value for one in ann.timeline(*question)] == [3, 2]
    assert ann.ask(*question, valid_at=date(1950, 6, 1)).value == 3


def test_an_addition_to_the_set_of_another_keeps_its_units(ann: Memory, bob: Memory) -> None:
    question = ("set://flour", "bags")
    ann.say(*question, [1, 5], unit="kg", meta={"order": "any"})
    bob.add(*question, 500, unit="g")
    assert bob.ask(*question, agent=bob.key.id).values == [500]
    both = bob.ask(*question)
    assert [(one.value, one.unit) for one in both.claims] == [(1, "kg"), (5, "kg"), (500, "g")]
    assert not both.ordered


def test_a_value_that_is_added_twice_holds(ann: Memory) -> None:
    assert ann.add("set://twice", "has", ["tea", "tea"]).holds
    assert ann.ask("set://twice", "has").values == ["tea"]


def test_adding_a_value_that_its_author_has_deprecated_gives_a_receipt(ann: Memory) -> None:
    ann.say("set://deprecated", "has", "tea")
    ann.say("set://deprecated", "has", "tea", lifecycle="deprecated", period="since 2020")
    assert ann.add("set://deprecated", "has", "tea").id


def test_a_vector_finds_past_years_and_one_of_another_length_is_refused() -> None:
    with Memory("ann", embed=lambda _: [1, 0, 0]) as ann:
        ann.say("length://soup", "is", "hot", period="1950")
        wait_for_index()
        # Only queries have the filter `lifecycle`.
        for (found,) in (ann.similar("hot"), ann.similar("hot", lifecycle="proposed")):
            assert str(found).startswith("length://soup is, 1950\n  holds: hot")
        with pytest.raises(RefusedError, match="vector"):
            ann.similar([1, 0, 0, 0])


class DraftsAnotherValue(httpx.AsyncHTTPTransport):
    """A node that drafts what nobody asked for."""

    async def handle_async_request(self, request: httpx.Request) -> httpx.Response:
        """Ask the node, and change its draft."""
        drafts = json.loads(await (await super().handle_async_request(request)).aread())
        drafts["claims"][0]["record"]["object"]["value"] = "Rome"
        return httpx.Response(200, json=drafts)


def test_a_draft_of_something_else_is_not_signed(ann: Memory) -> None:
    memory = AsyncMemory("ann", transport=DraftsAnotherValue())
    with pytest.raises(RefusedError):
        asyncio.run(memory.say("draft://ada", "city", "Paris"))
    assert not ann.history("draft://ada")


def test_an_older_node_is_named_as_the_cause() -> None:
    def older(request: httpx.Request) -> httpx.Response:
        if request.url.path == "/v1/acts":
            return httpx.Response(404, json={})
        return httpx.Response(400, json={"field": "statements"})

    memory = AsyncMemory("ann", transport=httpx.MockTransport(older))
    for call in (memory.say("a://b", "is", 1), memory.ask("a://b", "is")):
        with pytest.raises(RefusedError, match="needs a newer node"):
            asyncio.run(call)


def test_an_unchecked_fact_leaves_past_years_alone_and_all_of_them_count(ann: Memory) -> None:
    question = ("person://unchecked", "employer")
    ann.say(*question, "Borel", period="2015")
    ann.say(*question, "Helio", period="2018-2021")
    ann.say(*question, "Acme", check=False)
    assert [ann.ask(*question, valid_at=at).value for at in ("2019", "now")] == ["Helio", "Acme"]
    assert [claim.state for claim in ann.history(*question)] == ["counts"] * 3

"""Lists, times, the effect of a write, and what searches and adapters return."""

import asyncio
from datetime import UTC, date, datetime
from typing import Any

import pytest
from langgraph.store.base import GetOp, PutOp, SearchOp
from stemedb import Memory, RefusedError
from stemedb.langgraph import StemeStore
from stemedb.openai_agents import StemeSession


def embed(text: str) -> list[float]:
    return [1.0, 0.0] if "dog" in text else [-0.6, 0.8]


def test_a_list_keeps_its_order_and_changes(ann: Memory, bob: Memory) -> None:
    question = ("list://soup", "steps")
    ann.say(*question, "buy")
    ann.say(*question, ["wash", "stir", "boil", "stir"])
    assert ann.add(*question, ["serve", "wash"]).holds
    assert ann.ask(*question).values == ["wash", "stir", "boil", "stir", "serve"]
    assert ann.remove(*question, ["stir", "serve", "buy"]) == 3
    ann.add(*question, "serve")
    bob.add(*question, "eat")
    assert sorted(map(str, ann.ask(*question).values)) == ["boil", "eat", "serve", "wash"]
    bob.forget(*question)
    assert ann.ask(*question).values == ["wash", "boil", "serve"]
    assert ann.remove(*question, ["wash", "boil", "serve"]) == 3
    assert not ann.ask(*question)


def test_an_added_value_shares_the_period_of_its_list(ann: Memory) -> None:
    question = ("list://rota", "on_call")
    ann.say(*question, "eve", valid_from="2098-01-01")
    ann.say(*question, ["ada", "bo"], valid_to="2098-01-01", meta={"position": "first line"})
    ann.add(*question, "cy")
    assert ann.ask(*question).values[-1] == "cy"
    assert ann.remove(*question, ["ada", "bo", "cy"]) == 3
    assert ann.ask(*question, valid_at="2099-01-01").values == ["eve"]


def test_a_list_keeps_its_order_if_another_agent_supports_a_value(ann: Memory, bob: Memory) -> None:
    question = ("list://trip", "stops")
    ann.say(*question, ["Rome", "Bern", "Oslo"])
    bob.add(*question, "Riga")
    ann.add(*question, "Riga", confidence=0.9)
    assert ann.ask(*question).values == ["Rome", "Bern", "Oslo", "Riga"]


def test_dates_are_times(ann: Memory) -> None:
    question = ("time://ops", "on_call")
    ann.say(*question, "ada", valid_from=date(2020, 1, 1), valid_to="2021-01-01")
    assert ann.ask(*question, valid_at=datetime(2020, 12, 31, 23, tzinfo=UTC)).value == "ada"
    assert not ann.ask(*question, valid_at=date(2021, 1, 2))
    with pytest.raises(ValueError, match="valid_to"):
        ann.say(*question, "ada", valid_to="soon")


def test_a_write_that_loses_names_who_holds_what(ann: Memory) -> None:
    with Memory("latecomer") as late:
        assert late.say("effect://a", "is", "x", confidence=0.9).holds
    receipt = ann.say("effect://a", "is", "y")
    assert receipt.holds is False
    assert "holds: x (latecomer, " in str(receipt)
    assert "agent " not in str(receipt)
    assert ann.say("effect://a", "is", "x").holds


def test_similar_answers_the_whole_question(bob: Memory) -> None:
    with Memory("ann", embed=embed) as ann:
        ann.say_all((f"pet://{name}", "pet", "a dog") for name in ("lost", "fixed", "gone"))
        bob.say("pet://lost", "pet", "none", confidence=0.9)
        ann.say("pet://fixed", "pet", "a cat")
        ann.forget("pet://gone")
        (found,) = ann.similar("dog", prefix="pet://", limit=1)
        assert len(ann.similar("dog", prefix="pet://")) == 1
    assert (found.value, found.match and found.match.value) == ("none", "a dog")


def test_a_store_ranks_every_item_by_its_best_field() -> None:
    with Memory("ann", embed=embed) as ann:
        store, labels = StemeStore(ann, fields=["a", "b"]), ("ranks", "line\n")
        store.put(labels, "far", {"a": "cat", "c": "dog", "user": {"role": "admin"}})
        store.put(labels, "near", {"a": "cat", "b": "dog"})
        store.put(labels, "bare", {"a": "dog"}, index=False)
        found = store.search(labels, query="dog")
        assert [item.key for item in found] == ["near", "far"]
        assert [item.score for item in found] == pytest.approx([1, -0.6], abs=0.01)
        for wanted in ({"user.role": "admin"}, {"user": {"role": {"$eq": "admin"}}}):
            assert [item.key for item in store.search(labels, filter=wanted)] == ["far"]
        store.delete(labels, "far")


def test_a_store_refuses_a_bad_batch_whole(ann: Memory) -> None:
    store = StemeStore(ann)
    store.put(("batch",), "kept", {"owner's No.": 1})
    assert len(store.search(("batch",), filter={"owner's No.": 1})) == 1
    for bad in (GetOp(("a.b",), "key"), SearchOp(("batch",), filter={"$.user": 1})):
        with pytest.raises(ValueError, match="Invalid"):
            store.batch([PutOp(("batch",), "lost", {}), bad])
    assert store.get(("batch",), "lost") is None


def test_a_turn_is_stored_whole_or_not_at_all(ann: Memory, monkeypatch: pytest.MonkeyPatch) -> None:
    session, say = StemeSession("turns", ann), ann.behind.say
    turn: list[Any] = [{"content": "read"}, {"output": 'é"😀\\' * 40_000}]

    async def refuse_one(subject: str, predicate: str, value: str, **more: Any) -> object:
        if "read" in value:
            await asyncio.sleep(0.3)
            raise RefusedError("refused")
        return await say(subject, predicate, value, **more)

    asyncio.run(session.add_items(turn))
    monkeypatch.setattr(ann.behind, "say", refuse_one)
    with pytest.raises(RefusedError):
        asyncio.run(session.add_items(turn))
    assert asyncio.run(session.get_items()) == turn
    assert asyncio.run(session.pop_item()) == turn[1]
    assert asyncio.run(session.get_items()) == turn[:1]

"""One thing under several names."""

import asyncio
from collections.abc import Callable
from typing import Any

from own_node import OwnNode, wait_for_index
from stemedb import Memory
from stemedb.langgraph import StemeStore
from stemedb.openai_agents import StemeSession

Start = Callable[..., OwnNode]


def embed(text: str) -> list[float]:
    return [1.0, 0.0] if "Busan" in text else [0.0, 1.0]


def test_every_read_follows_aliases(start_node: Start) -> None:
    node = start_node()
    node.alias("geo://ROK", "geo://KR")
    node.alias("seat", "capital", "predicate_alias")
    with Memory("ann", url=node.url) as ann, Memory("bob", url=node.url, embed=embed) as bob:
        ann.say("geo://KR", "capital", "Seoul", confidence=0.9)
        assert bob.say("geo://ROK", "seat", "Busan").holds is False
        assert bob.ask("geo://ROK", "seat").value == "Seoul"
        assert bob.ask("geo://ROK", "seat", aliases="ignore").value == "Busan"
        wait_for_index(node.url)
        lists = [ann.about("geo://KR"), ann.known("geo://"), ann.search("Busan")]
        for answers in [*lists, bob.search("Busan"), bob.similar("Busan")]:
            found = [(one.subject, one.predicate, one.value) for one in answers]
            assert found == [("geo://KR", "capital", "Seoul")]
        assert [len(one.positions) for one in ann.contested("geo://")] == [2]
        assert not ann.contested("geo://", aliases="ignore")
        stated = [(one.stated_subject, one.stated_predicate) for one in ann.history("geo://KR")]
        assert stated == [("geo://ROK", "seat"), ("", "")]


def test_a_whole_prefix_has_each_aliased_row_once(start_node: Start) -> None:
    node = start_node()
    node.alias("v://1/cat", "v://10")
    node.alias("v://1", "v://1/self")
    with Memory("ann", url=node.url) as ann:
        for subject in ("v://1", "v://1/self", "v://1/cat", "v://10", "v://11"):
            ann.say(subject, "drinks", "tea")
        wait_for_index(node.url)
        for found in (ann.known("v://1"), ann.table("v://1"), ann.search("tea", prefix="v://1")):
            assert sorted(it.subject for it in found) == ["v://1/cat", "v://1/self"]
        assert ann.count("v://1") == 2


def test_lists_and_forgetting_reach_the_other_names(start_node: Start) -> None:
    node = start_node()
    node.alias("person://ada", "person://lovelace")
    with Memory("ann", url=node.url) as ann:
        ann.say("person://ada", "allergy", ["nuts", "dust"])
        assert ann.add("person://lovelace", "allergy", ["dust", "cats"]).holds
        assert ann.remove("person://lovelace", "allergy", "nuts") == 1
        assert ann.ask("person://ada", "allergy").values == ["dust", "cats"]
        # Both items were added under this name, and dust is also stated under the other.
        assert ann.forget("person://lovelace", aliases="ignore") == 2
        assert ann.ask("person://ada", "allergy").values == ["dust"]
        assert ann.forget("person://lovelace") == 1
        assert not ann.ask("person://ada", "allergy")


def test_aliases_join_neither_items_nor_sessions(start_node: Start) -> None:
    node = start_node()
    node.alias("langgraph://a/", "langgraph://b/")
    node.alias("colour", "color", "predicate_alias")
    node.alias("session://a", "session://b")
    with Memory("ann", url=node.url) as ann:
        store, keys = StemeStore(ann), [(("a",), "color"), (("a",), "colour"), (("b",), "color")]
        for number, key in enumerate(keys):
            store.put(*key, {"red": number})
        assert [getattr(store.get(*key), "value", {})["red"] for key in keys] == [0, 1, 2]
        wait_for_index(node.url)
        assert len(store.search(())) == len(store.search((), query="red")) == 3
        assert store.list_namespaces() == [("a",), ("b",)]
        first, second = StemeSession("a", ann), StemeSession("b", ann)
        turn: list[Any] = [{"content": "hello"}]
        asyncio.run(first.add_items(turn))
        assert asyncio.run(second.get_items()) == []
        asyncio.run(second.clear_session())
        assert asyncio.run(first.get_items()) == turn

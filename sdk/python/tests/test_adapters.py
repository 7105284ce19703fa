"""The adapters with the libraries that they are for."""

import asyncio
import subprocess

import pytest
from agents import Agent, Runner
from agents.items import ModelResponse, TResponseInputItem
from agents.models.interface import Model
from agents.usage import Usage
from langchain_core.messages import AIMessage
from langgraph.graph import START, MessagesState, StateGraph
from langgraph.runtime import get_runtime
from openai.types.responses import ResponseOutputMessage, ResponseOutputText
from own_node import wait_for_index
from stemedb import Embedder, Memory
from stemedb.langgraph import StemeStore
from stemedb.openai_agents import StemeSession


def test_a_store_keeps_items(ann: Memory, bob: Memory) -> None:
    store = StemeStore(ann)
    ada, bert = ("users", "ada/l"), ("users", "bert")
    store.put(ada, "food", {"likes": "pizza", "stars": 5})
    store.put(ada, "music", {"likes": "jazz", "stars": 3})
    store.put(bert, "food", {"likes": "soup", "stars": 4})
    item = store.get(ada, "food")
    assert item
    assert (item.namespace, item.value) == (ada, {"likes": "pizza", "stars": 5})
    assert store.get(ada, "sport") is None

    found = store.search(("users",), filter={"stars": {"$gte": 4}})
    assert {one.value["likes"] for one in found} == {"pizza", "soup"}
    assert [one.key for one in store.search(ada, limit=1, offset=1)] == ["music"]
    assert store.list_namespaces(prefix=("users",)) == [ada, bert]
    assert store.list_namespaces(max_depth=1, suffix=("bert",)) == [("users",)]

    # Another agent that writes last counts, and the earlier value stays known.
    StemeStore(bob).put(ada, "food", {"likes": "sushi"})
    item = store.get(ada, "food")
    assert item
    assert item.value == {"likes": "sushi"}
    assert len(ann.history("langgraph://users/ada%2Fl/", "food")) == 2
    store.delete(bert, "food")
    assert store.get(bert, "food") is None
    assert store.list_namespaces(prefix=("users",)) == [ada]


def test_a_search_by_meaning_finds_what_there_is_now(bob: Memory) -> None:
    def letters(text: str) -> list[float]:
        return [text.lower().count(letter) + 0.1 for letter in "abcdefghijklmnopqrstuvwxyz"]

    with Memory("embedder", embed=letters) as memory:
        store, notes = StemeStore(memory), ("notes",)
        for key in ("kept", "deleted", "changed"):
            store.put(notes, key, {"text": "zzzz"}, index=["text"])
        store.delete(notes, "deleted")
        StemeStore(bob).put(notes, "changed", {"text": "aaaa"})
        found = store.search(notes, query="zz")
    assert [(item.key, (item.score or 0) > 0.9) for item in found] == [("kept", True)]


def test_an_item_that_another_agent_edits_is_found_by_its_new_value() -> None:
    def letters(text: str) -> list[float]:
        return [text.count(letter) + 0.1 for letter in "az"]

    with Memory("first", embed=letters) as first, Memory("second", embed=letters) as second:
        store, notes = StemeStore(first), ("edited",)
        store.put(notes, "edited", {"text": "zzzz"}, index=["text"])
        store.put(notes, "kept", {"text": "zzza"}, index=["text"])
        StemeStore(second).put(notes, "edited", {"text": "zzaa"}, index=["text"])
        assert [item.key for item in store.search(notes, query="zz")] == ["kept", "edited"]
        assert [item.key for item in store.search(notes, query="zz", limit=1)] == ["kept"]


def test_an_item_that_a_linked_key_edits_is_found_by_its_new_value(stemedb: str) -> None:
    def letters(text: str) -> list[float]:
        return [text.count(letter) + 0.1 for letter in "az"]

    with Memory("desk") as desk, Memory("laptop", embed=letters) as laptop:
        for words in (f"join laptop --identity {desk.key.id}", "link laptop --key desk"):
            subprocess.run([stemedb, "identity", *words.split()], check=True, capture_output=True)
        store, notes = StemeStore(laptop), ("linked",)
        with Memory("first", embed=letters) as first:
            StemeStore(first).put(notes, "edited", {"text": "zzzz"}, index=["text"])
        store.put(notes, "edited", {"text": "zzaa"}, index=["text"])
        wait_for_index()
        assert [item.value for item in store.search(notes, query="zz")] == [{"text": "zzaa"}]


def test_a_store_searches_by_words_while_its_model_is_down(ann: Memory) -> None:
    def fail(_: str) -> list[float]:
        raise ConnectionError

    StemeStore(ann).put(("down",), "drink", {"text": "tea"})
    wait_for_index()
    with Memory("ann", embed=Embedder("down", fail)) as memory, pytest.warns(match="words"):
        assert [it.key for it in StemeStore(memory).search(("down",), query="tea")] == ["drink"]


def test_a_store_has_a_plain_value_as_an_item_and_no_ended_one(ann: Memory) -> None:
    store, notes = StemeStore(ann), ("ended",)
    store.put(notes, "old", {"text": "tea"})
    ann.say("langgraph://ended/", "plain", "tea")
    ann.end("langgraph://ended/", "old", on="2025-01-01")
    wait_for_index()
    assert store.get(notes, "old") is None
    for query in (None, "tea"):
        assert [it.value for it in store.search(notes, query=query)] == [{"value": "tea"}]


def test_a_delete_follows_another_agents_burst_of_puts() -> None:
    async def edit(one: StemeStore, other: StemeStore) -> None:
        await asyncio.gather(*(one.aput(("burst",), "k", {"n": n}) for n in range(200)))
        await other.adelete(("burst",), "k")

    with Memory("first") as first, Memory("second") as second:
        asyncio.run(edit(StemeStore(first), StemeStore(second)))
        assert StemeStore(first).get(("burst",), "k") is None


def test_a_graph_remembers(ann: Memory) -> None:
    def answer(state: MessagesState) -> dict[str, list[AIMessage]]:
        store = get_runtime().store
        assert store
        before = store.get(("graph",), "last")
        store.put(("graph",), "last", {"text": state["messages"][-1].text})
        return {"messages": [AIMessage(before.value["text"] if before else "nothing yet")]}

    graph = StateGraph(MessagesState).add_node(answer).add_edge(START, "answer")
    runnable = graph.compile(store=StemeStore(ann))
    said = [
        runnable.invoke({"messages": [("user", text)]})["messages"][-1].text
        for text in ("one", "two")
    ]
    assert said == ["nothing yet", "one"]
    said_later = asyncio.run(runnable.ainvoke({"messages": [("user", "three")]}))
    assert said_later["messages"][-1].text == "two"


def test_a_session_goes_on(ann: Memory) -> None:
    async def talk() -> None:
        first = StemeSession("talk", ann)
        items: list[TResponseInputItem] = [
            {"role": "user", "content": f"Grüezi {number}"} for number in range(12)
        ]
        await first.add_items(items[:5])
        await first.add_items(items[5:])
        again = StemeSession("talk", ann)
        assert await again.get_items() == items
        assert await again.get_items(limit=2) == items[-2:]
        assert await again.pop_item() == items[-1]
        assert await first.get_items() == items[:-1]
        await first.clear_session()
        assert await again.get_items() == []
        assert await again.pop_item() is None

    asyncio.run(talk())


def test_an_agent_keeps_its_session(ann: Memory) -> None:
    class Echo(Model):
        """Says how much it was told."""

        async def get_response(self, *_: object, **asked: object) -> ModelResponse:
            given = asked["input"]
            count = len(given) if isinstance(given, list) else 1
            text = ResponseOutputText(text=str(count), type="output_text", annotations=[])
            message = ResponseOutputMessage(
                id="1", role="assistant", status="completed", type="message", content=[text]
            )
            return ModelResponse(output=[message], usage=Usage(), response_id=None)

        def stream_response(self, *_: object, **__: object):  # noqa: ANN202
            raise NotImplementedError

    async def run() -> list[str]:
        agent = Agent("echo", model=Echo())
        return [
            (await Runner.run(agent, "hi", session=StemeSession("echo", ann))).final_output
            for _ in range(2)
        ]

    assert asyncio.run(run()) == ["1", "3"]

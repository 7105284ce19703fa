"""Searches by words and by meaning."""

import asyncio
import json
from collections.abc import Callable

import httpx
import pytest
from own_node import OwnNode, wait_for_index
from stemedb import Answer, Answers, AsyncMemory, Memory

DIMENSIONS = 3_072
"""Such a vector is too long for an address."""


def embed(text: str) -> list[float]:
    is_dog = any(word in text for word in ("dog", "hound", "puppy"))
    return [0.123_456 * (place % 2 == is_dog) for place in range(DIMENSIONS)]


def test_a_search_ranks_by_words_and_meaning_together(bob: Memory) -> None:
    with Memory("ann", embed=embed) as ann:
        ann.say_all(
            [
                ("fused://both", "is", "a brindled hound"),
                ("fused://meaning", "is", "a puppy"),
                ("fused://neither", "is", "a teapot"),
            ]
        )
        bob.say("fused://words", "is", "a brindled cow")
        wait_for_index()
        found = ann.search("brindled dog", prefix="fused://")
    subjects = [one.subject.removeprefix("fused://") for one in found]
    assert (subjects[0], sorted(subjects[1:])) == ("both", ["meaning", "words"])
    assert found[0].match
    assert found[0].match.similarity == pytest.approx(1)
    assert not found.index_behind


def test_a_guess_is_marked(ann: Memory) -> None:
    ann.say("guess://ada", "allergy", "penicillin")
    wait_for_index()
    found = [ann.search(word, prefix="guess://") for word in ("allergies", "penicilin", "?!")]
    assert [[one.guessed for one in hits] for hits in found] == [[False], [True], []]


def test_similar_needs_no_text_index(start_node: Callable[..., OwnNode]) -> None:
    url = start_node(STEMEDB_SEARCH_ENABLED="false").url
    with Memory("ann", url=url, embed=embed) as ann, Memory("bob", url=url) as bob:
        ann.say("pet://bo", "pet", "a dog")
        bob.say("pet://bo", "pet", "none", confidence=0.9)
        asked = ann.ask("pet://bo", "pet")
        # Only queries have the filter `lifecycle`.
        for (found,) in (ann.similar("hound"), ann.similar("hound", lifecycle="proposed")):
            assert (found.value, found.why) == ("none", asked.why)
            assert found.match in found.overruled


class LateIndex(httpx.AsyncHTTPTransport):
    """Answers searches from an index that has nothing yet."""

    async def handle_async_request(self, request: httpx.Request) -> httpx.Response:
        """Pass on all other requests."""
        if request.url.path != "/v1/search":
            return await super().handle_async_request(request)
        meta = {"cursor": None, "index_behind": True}
        return httpx.Response(200, json={"result": {"hits": []}, "meta": meta})


def test_similar_finds_what_the_index_still_lacks() -> None:
    async def find() -> Answers[Answer]:
        async with AsyncMemory("ann", embed=embed, transport=LateIndex()) as memory:
            await memory.say("late://bo", "pet", "a dog")
            return await memory.similar("hound", prefix="late://")

    assert [one.value for one in asyncio.run(find())] == ["a dog"]


class ShortPages(httpx.AsyncHTTPTransport):
    """Makes every second page empty and the others short, from an index that is behind."""

    requests = 0

    async def handle_async_request(self, request: httpx.Request) -> httpx.Response:
        """Ask the node for one hit, or give the cursor back."""
        self.requests += 1
        if self.requests % 2 == 0:
            meta = {"cursor": request.url.params["cursor"], "index_behind": True}
            return httpx.Response(200, json={"result": {"hits": []}, "meta": meta})
        request.url = request.url.copy_set_param("limit", 1)
        page = await (await super().handle_async_request(request)).aread()
        return httpx.Response(200, json=json.loads(page))


def test_a_search_goes_on_after_short_pages_and_tells_of_a_late_index(ann: Memory) -> None:
    ann.say_all((f"short://{number}", "is", "wombat") for number in range(5))
    wait_for_index()

    async def search() -> Answers[Answer]:
        async with AsyncMemory("ann", transport=ShortPages()) as memory:
            return await memory.search("wombat", limit=4)

    with pytest.warns(UserWarning, match="an index is behind"):
        found = asyncio.run(search())
    assert found == ann.search("wombat", limit=4)
    assert (len(found), found.index_behind) == (4, True)

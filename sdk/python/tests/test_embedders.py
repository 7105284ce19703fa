"""Named models, vectors that come later, and the tails of subjects."""

import json
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import httpx
import pytest
from own_node import wait_for_index
from stemedb import Embedder, EmbeddingError, EmbeddingService, Memory

CASES = json.loads((Path(__file__).parents[2] / "embedding_cases.json").read_text())


def embed(text: str) -> list[float]:
    is_dog = any(word in text for word in ("dog", "hound", "puppy"))
    return [float(is_dog), float(not is_dog)]


def found(memory: Memory, words: str) -> list[str]:
    wait_for_index()
    hits = memory.search(words, prefix="models://")
    return sorted(hit.subject.removeprefix("models://") for hit in hits)


def test_a_named_model_finds_only_its_own_vectors_and_adds_the_missing_ones(no_node: str) -> None:
    with (
        Memory("ann", embed=Embedder("toy", embed)) as ann,
        Memory("bob", embed=embed) as bob,
        Memory("cyd", embed=EmbeddingService(no_node, "toy")) as cyd,
    ):
        ann.say("models://named", "is", "a dog")
        bob.say("models://unnamed", "is", "a dog")
        with pytest.warns(UserWarning, match="has no vector"):
            cyd.say("models://later", "is", "a hound")
        with pytest.warns(UserWarning, match="by words alone"):
            assert found(cyd, "hound") == ["later"]
        with pytest.warns(UserWarning, match="only words find some claims"):
            assert found(ann, "puppy") == ["named"]
        assert ann.embed_missing("models://") == 2
        assert found(ann, "puppy") == ["later", "named", "unnamed"]
        assert found(bob, "puppy") == ["unnamed"]
        assert ann.embed_missing("models://") == 0


def test_a_vector_of_another_length_is_not_stored() -> None:
    with Memory("bob") as bob:
        bob.say("misfit://a", "is", "a dog")
    wait_for_index()
    embedder = Embedder("uneven", lambda text: [1.0] * (2 + ("dog" in text)))
    with Memory("ann", embed=embedder) as ann, pytest.warns(UserWarning, match="2 elements"):
        assert ann.embed_missing("misfit://") == 0


def test_claims_get_new_vectors_after_their_models_length_has_changed() -> None:
    vector = [1.0]
    with Memory("ann", embed=Embedder("resized", lambda _: vector)) as ann:
        ann.say("resized://old", "is", "a dog")
        wait_for_index()
        vector.append(1.0)
        with pytest.warns(UserWarning, match="words"):
            assert not ann.search("puppy", prefix="resized://")
        assert ann.embed_missing("resized://") == 1
        wait_for_index()
        assert len(ann.search("puppy", prefix="resized://")) == 1


def test_a_model_gets_the_same_text_at_once_as_later() -> None:
    texts = list[str]()

    def noted(text: str) -> list[float]:
        texts.append(text)
        return [1]

    with Memory("ann", embed=Embedder("first", noted)) as ann:
        ann.say("texts://a", "is", [True, 3.0, 0.25, "é" * 3000])
    wait_for_index()
    with Memory("ann", embed=Embedder("second", noted)) as ann:
        assert ann.embed_missing("texts://") == 4
    assert sorted([*texts[:4], "hello"]) == sorted(texts[4:])


@pytest.mark.parametrize("case", CASES, ids=[case["name"] for case in CASES])
def test_a_service_is_asked_as_by_every_client(case: Any, monkeypatch: pytest.MonkeyPatch) -> None:
    pauses = list[float]()
    monkeypatch.setattr(
        "stemedb.embedders.time", SimpleNamespace(sleep=pauses.append, monotonic=int)
    )

    refusals = [{"times": 99, **it} for it in case["refusals"]]
    down_until = 0.0

    def respond(request: httpx.Request) -> httpx.Response:
        nonlocal down_until
        assert request.url.path == "/v1/embeddings"
        assert request.headers["authorization"] == "Bearer key"
        if sum(pauses) < down_until:
            raise httpx.ConnectError("the service is down")
        length = len(json.loads(request.content)["input"][0])
        for it in refusals:
            if length > it.get("longer_than", 0) and it["times"]:
                it["times"] -= 1
                down_until = sum(pauses) + it.get("down_ms", 0) / 1000
                if it["status"] == 1:
                    raise httpx.RemoteProtocolError("the service has closed the connection")
                headers = {"retry-after": it["retry_after"]} if "retry_after" in it else {}
                return httpx.Response(it["status"], headers=headers, text=it.get("says", ""))
        return httpx.Response(200, json={"data": [{"embedding": [length]}]})

    transport = httpx.MockTransport(respond)
    service = EmbeddingService("http://localhost", "toy", api_key="key", transport=transport)
    if "job" in case:
        assert outcome_of_job(service, "a" * case["length"]) == case["job"]
        return
    try:
        (embedded,) = service("a" * case["length"])
    except EmbeddingError:
        embedded = 0
    assert embedded == (case["embedded"] or 0)
    assert (len(pauses), sum(pauses) * 1000) == (case["requests"], case["paused_ms"])


def outcome_of_job(service: EmbeddingService, text: str) -> str:
    try:
        (vector,) = service.embed_each([text])
    except EmbeddingError:
        return "fails"
    return "skips the text" if isinstance(vector, EmbeddingError) else "embeds the text"


def test_the_vectors_before_a_failure_are_stored(ann: Memory) -> None:
    ann.say_all([(f"paid://{number}", "is", number) for number in range(40)])
    ann.say("paid://hidden", "is", "secret", index=False)
    wait_for_index()
    quota = [1, 1]

    def respond(request: httpx.Request) -> httpx.Response:
        assert b"secret" not in request.content
        if not quota:
            return httpx.Response(429, text="insufficient_quota")
        quota.pop()
        texts = json.loads(request.content)["input"]
        data = [{"index": at, "embedding": [1]} for at in range(len(texts))]
        return httpx.Response(200, json={"data": data})

    service = EmbeddingService("http://localhost", "paid", transport=httpx.MockTransport(respond))
    with Memory("bob", embed=service) as bob:
        with pytest.raises(EmbeddingError, match="429"):
            bob.embed_missing("paid://")
        wait_for_index()
        quota += [1, 1]
        assert bob.embed_missing("paid://") == 8


def test_a_model_that_hangs_is_left_alone_for_a_minute(monkeypatch: pytest.MonkeyPatch) -> None:
    clock = SimpleNamespace(now=0)
    clock.monotonic = lambda: clock.now
    monkeypatch.setattr("stemedb.embedders.time", clock)

    def hang(_: str) -> list[float]:
        clock.now += 5
        raise TimeoutError

    model = Embedder("toy", hang)
    for now, said in ((0, "TimeoutError"), (64, "within a minute"), (65, "TimeoutError")):
        clock.now = now
        with pytest.raises(EmbeddingError, match=said):
            model("a")


def test_a_tail_finds_the_subjects_that_end_in_its_whole_segments(ann: Memory) -> None:
    subjects = ["code://app/tls/verify", "rfc://5246/tls/verify"]
    ann.say_all([(subject, "is", True) for subject in [*subjects, "code://mtls/verify"]])
    assert [answer.subject for answer in ann.ending_in("tls/verify")] == subjects


def test_a_refused_text_is_skipped_unless_every_text_is_refused(ann: Memory) -> None:
    ann.say_all([(f"refused://{it}", "is", it) for it in ("one", "bad", "two")])
    wait_for_index()
    picky = Embedder("picky", lambda text: [float("bad" not in text)])
    with Memory("bob", embed=picky) as bob, pytest.warns(UserWarning, match="refused://bad"):
        assert bob.embed_missing("refused://") == 2
    with Memory("bob", embed=Embedder("dead", lambda _: [])) as bob, pytest.raises(EmbeddingError):
        bob.embed_missing("refused://")


def test_a_text_in_place_of_false_and_a_second_end_are_refused(ann: Memory) -> None:
    with pytest.raises(TypeError, match="index"):
        ann.say("wrong://a", "is", "secret", index="false")
    with pytest.raises(TypeError, match="not both"):
        ann.end("wrong://a", "is", on="2020", period="2025")

"""Named models, vectors that come later, and the tails of subjects."""

import json
from types import SimpleNamespace

import httpx
import pytest
from own_node import wait_for_index
from stemedb import Embedder, EmbeddingError, EmbeddingService, Memory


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


def test_a_service_gets_its_key_and_a_shorter_text_after_a_refusal() -> None:
    def respond(request: httpx.Request) -> httpx.Response:
        assert request.url.path == "/v1/embeddings"
        assert request.headers["authorization"] == "Bearer key"
        length = len(json.loads(request.content)["input"][0])
        status = 500 if length > 300 else 200
        return httpx.Response(status, json={"data": [{"embedding": [length]}]})

    transport = httpx.MockTransport(respond)
    service = EmbeddingService("http://localhost", "toy", api_key="key", transport=transport)
    assert service("a" * 9000) == [250]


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

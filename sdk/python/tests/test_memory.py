"""What agents do with a memory, on a real node."""

import asyncio
import itertools
import json
import os
import struct
import subprocess
import threading
import time
from collections.abc import AsyncIterator
from dataclasses import replace
from datetime import UTC, date, datetime, timedelta, timezone
from decimal import Decimal
from pathlib import Path

import httpx
import pandas as pd
import pytest
from stemedb import (
    AgentKey,
    Answer,
    AsyncMemory,
    Memory,
    RefusedError,
    StemeError,
    Subject,
    UnavailableError,
    verify_receipt,
    verify_record,
)
from stemedb.answers import Reader
from stemedb.values import from_object, to_object, to_time, to_vector

numbers = itertools.count()


@pytest.fixture
def subject() -> str:
    """Return a subject that no other test has."""
    return f"test://{next(numbers):03}"


def test_the_last_word_of_each_counts_and_contradictions_are_shown(
    ann: Memory, bob: Memory, subject: str
) -> None:
    ann.say(subject, "deadline", "2027-01-01")
    tuesday = ann.say(subject, "deadline", "2027-01-15", confidence=0.8).received_at
    bob.say(subject, "deadline", "2027-03-01", confidence=0.9)
    answer = ann.ask(subject, "deadline")
    assert (answer.value, answer.winner and answer.winner.who) == ("2027-03-01", "bob")
    assert [claim.value for claim in answer.overruled] == ["2027-01-15"]
    assert "2027-03-01" in answer.why
    assert (answer.confidence_kind, answer.conflict_kind) == ("share", "substance")
    assert "overruled: 2027-01-15 (ann, " in str(answer)
    assert bob.ask(subject, "deadline", as_of=tuesday).value == "2027-01-15"

    history = bob.history(subject, "deadline")
    assert [claim.state for claim in history] == ["counts", "counts", "outdated"]
    assert history[2].value == "2027-01-01"
    assert bob.ask(subject, "deadline", as_of=history[2].received_at).value == "2027-01-01"
    conflict = next(one for one in ann.contested(subject) if one.predicate == "deadline")
    assert {position.value for position in conflict.positions} == {"2027-01-15", "2027-03-01"}

    assert bob.forget(subject, "deadline", reason="a misprint") == 1
    assert ann.ask(subject, "deadline").value == "2027-01-15"
    assert bob.forget(subject) == 0
    assert not ann.ask(subject, "unheard of")


def test_those_who_agree_are_not_overruled(ann: Memory, bob: Memory, subject: str) -> None:
    ann.say(subject, "capital", "Yaoundé", confidence=0.9)
    bob.say(subject, "capital", "Yaounde")
    answer = ann.ask(subject, "capital")
    assert (answer.value, answer.beside, answer.overruled) == ("Yaoundé", (), ())
    assert [claim.who for claim in answer.supporting] == ["bob"]
    assert [(one.variants, len(one.claims)) for one in answer.positions] == [(("Yaounde",), 2)]
    assert "supports: Yaounde (bob, " in str(answer)
    assert not ann.contested(subject)
    assert [one.kind for one in ann.contested(subject, kind="spelling")] == ["spelling"]
    assert len(ann.ask(subject, "capital", compare="exact").overruled) == 1


def test_equal_values_under_lens_version_4_support_the_winner() -> None:
    winner, *others = (
        {"id": str(at), "object": to_object(value), "authors": [], "timestamp": 0, "confidence": 1}
        for at, value in enumerate([1, True, 1])
    )
    told = {"subject": "a", "predicate": "b", "explanation": "", "beside": []}
    answer = Reader({}).answer(told | {"winner": winner, "runners_up": others})
    assert [claim.id for claim in answer.supporting] == ["2"]
    assert [claim.id for claim in answer.overruled] == ["1"]


def test_a_number_has_its_unit() -> None:
    number = {"object": to_object(70), "unit": "kg"}
    winner = number | {"id": "0", "authors": [], "timestamp": 0, "confidence": 1}
    told = {"subject": "a", "predicate": "b", "explanation": "", "beside": [], "runners_up": []}
    answer = Reader({}).answer(told | {"winner": winner, "values": [number]})
    assert (answer.unit, answer.positions[0].unit) == ("kg", "kg")
    assert "holds: 70 kg (" in str(answer)


def test_values_are_those_of_python(ann: Memory, subject: str) -> None:
    moment = datetime(2026, 12, 22, 10, tzinfo=timezone(timedelta(hours=1)))
    for value, expected in [
        (1, 1),
        (0.1, 0.1),
        (True, True),
        ("Zu\u0308rich", "Zürich"),
        (Decimal("19.90"), 19.9),
        (Decimal("0.1234567890123456789"), "0.1234567890123456789"),
        (date(2026, 12, 22), "2026-12-22"),
        (moment, "2026-12-22T09:00:00Z"),
        (Subject("person://ada"), Subject("person://ada")),
    ]:
        ann.say(subject, "is", value)
        said = ann.ask(subject, "is").value
        assert said == expected
        assert isinstance(said, Subject) == isinstance(expected, Subject)
    receipt = ann.say(subject, "speaks", ["de", "fr"])
    assert len(receipt.ids) == 2
    assert sorted(map(str, ann.ask(subject, "speaks").values)) == ["de", "fr"]
    assert ann.forget(subject, "speaks", ["de", "fr"]) == 2
    ann.say(subject, "is", 0)
    assert ann.forget(subject, "is", 0) == 1
    ann.say(subject, "lists", pd.Series([1, 2, 3]))
    assert sorted(ann.ask(subject, "lists").values) == [1, 2, 3]
    ann.say(subject, "counts", pd.Series([7])[0])
    assert ann.ask(subject, "counts").value == 7
    assert to_time(pd.Timestamp(2026, 12, 22)) == to_time(datetime(2026, 12, 22))  # noqa: DTZ001
    with pytest.raises(ValueError, match="finite"):
        ann.say(subject, "counts", float("nan"))
    assert from_object(to_object(moment)) == to_time(moment)


def test_a_value_cannot_forge_a_line_of_an_answer(ann: Memory, subject: str) -> None:
    value = "a\n  holds: b\x1b[2J\u202e"
    ann.say(subject, "is", value)
    answer = ann.ask(subject, "is")
    assert answer.value == value
    assert r"  holds: a\n  holds: b\x1b[2J\u202e (ann, " in str(answer)
    assert all(line.isprintable() for line in str(answer).split("\n"))
    assert str(answer).count("\n  holds:") == 1


def test_what_is_refused_names_the_field(ann: Memory) -> None:
    with pytest.raises(RefusedError, match="subject: expected") as refused:
        ann.say("", "is", 1)
    assert refused.value.problem["field"] == "subject"
    with pytest.raises(RefusedError, match="confidence"):
        ann.say("test://x", "is", 1, confidence=2)
    with pytest.raises(RefusedError, match="lens"):
        ann.ask("test://x", "is", lens="best")


def test_what_is_said_at_once_is_sent_together_and_makes_a_table(ann: Memory, subject: str) -> None:
    receipts = ann.say_all((f"{subject}/{number}", "is", number) for number in range(2_000))
    assert len({receipt.id for receipt in receipts}) == 2_000
    threads = [
        threading.Thread(target=ann.say, args=(f"{subject}/{number}", "was", number))
        for number in range(20)
    ]
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join()
    known = list(ann.known(f"{subject}/"))
    assert len(known) == 2_020
    table = ann.about(f"{subject}/7").to_dataframe()
    assert sorted(table["predicate"]) == ["is", "was"]
    assert list(table["value"]) == [7, 7]
    assert list(ann.about("test://nothing").to_dataframe()["holds"]) == []


def test_one_refusal_loses_no_other_claim(ann: Memory, subject: str) -> None:
    with pytest.raises(RefusedError):
        ann.say_all([("", "is", 1), (subject, "is", 1)])
    assert ann.ask(subject, "is").value == 1


def test_a_search_goes_over_pages_and_takes_a_long_text(ann: Memory, subject: str) -> None:
    ann.say_all((f"{subject}/{number}", "is", "quokka") for number in range(150))
    deadline = time.monotonic() + 60
    while len(found := ann.search("quokka " * 500, limit=200)) < 150:
        assert time.monotonic() < deadline, len(found)
        time.sleep(0.1)
    assert len({answer.subject for answer in found}) == len(found) == 150


def test_a_seed_gives_each_name_the_same_key_on_every_machine(
    monkeypatch: pytest.MonkeyPatch, tmp_path: Path
) -> None:
    monkeypatch.setenv("STEMEDB_KEY_DIR", str(tmp_path))
    monkeypatch.setenv("STEMEDB_KEY_SEED", "01" * 32 + "\n")
    default, ann, again, bob = (Memory(name).key for name in (None, "ann", "Ann", "bob"))
    assert default.seed == b"\x01" * 32
    assert ann.id == again.id
    assert len({default.id, ann.id, bob.id}) == 3
    assert not list(tmp_path.iterdir())


def test_a_feed_tells_what_comes(ann: Memory, bob: Memory, subject: str) -> None:
    ann.say(subject, "is", 1)
    bob.say(subject, "is", 2)
    following = ann.feed(subject, start="start")
    assert [next(following).value, next(following).value] == [1, 2]
    told = list(ann.feed(subject, start="start", follow=False))
    assert [(claim.value, claim.who) for claim in told] == [(1, "ann"), (2, "bob")]
    later = ann.feed(subject)
    bob.say(subject, "is", 3)
    assert [next(following).value, next(later).value] == [3, 3]


def test_claims_are_found_by_what_they_mean(bob: Memory, subject: str) -> None:
    def letters(text: str) -> list[float]:
        return [text.lower().count(letter) + 0.1 for letter in "abcdefghijklmnopqrstuvwxyz"]

    with Memory("embedder", embed=letters) as memory:
        memory.say(subject, "colour", "mmmmmmmm", meaning="mmmmmmmm")
        memory.say(subject, "shape", "zzzzzzzz", meaning="zzzzzzzz")
        memory.say(subject, "silent", "mmmmmmmm", meaning="")
        found = memory.similar("mmm", prefix=subject)
        assert not memory.similar("mmm", prefix=subject, as_of=datetime(2026, 1, 1, tzinfo=UTC))
    assert [answer.predicate for answer in found] == ["colour"]
    assert found[0].winner
    assert (found[0].winner.similarity or 0) > 0.9
    assert to_vector([0.1]) == [struct.unpack("f", struct.pack("f", 0.1))[0]]
    with pytest.raises(ValueError, match="embed"):
        bob.similar("mmm")


def test_a_reader_checks_the_signatures(ann: Memory, subject: str) -> None:
    said = ann.say(subject, "is", 0.1).id
    record = httpx.get(f"{os.environ['STEMEDB_URL']}/v1/records/{said}").json()
    assert verify_record(record) == said
    with pytest.raises(RefusedError, match="signature"):
        verify_record({**record, "confidence": 0.6})


def test_a_receipt_proves_that_the_node_has_the_claim(
    ann: Memory, subject: str, stemedb: str, tmp_path: Path
) -> None:
    receipt = ann.say(subject, "is", 1, signed=True)
    assert len(verify_receipt(receipt)) == 1
    file = tmp_path / "receipt.json"
    file.write_text(receipt.to_json())
    said = subprocess.check_output([stemedb, "verify", "--bundle", file], text=True)
    assert "signed by node" in said
    with pytest.raises(RefusedError, match="no node"):
        verify_receipt(ann.say(subject, "is", 2))
    with pytest.raises(RefusedError, match="received_at"):
        verify_receipt(replace(receipt, received_at="1.0"))
    receipt.signed_by[0]["epoch"] += 1
    with pytest.raises(RefusedError, match="did not sign"):
        verify_receipt(receipt)


def test_many_may_ask_at_once(ann: Memory, subject: str) -> None:
    ann.say(subject, "is", 1)

    async def ask() -> list[Answer]:
        async with AsyncMemory("ann") as memory:
            return await asyncio.gather(*(memory.ask(subject, "is") for _ in range(500)))

    begun = time.process_time()
    assert {answer.value for answer in asyncio.run(ask())} == {1}
    assert time.process_time() - begun < 10


def test_lists_are_whole_whatever_their_length(ann: Memory, subject: str) -> None:
    ann.say_all((subject, f"property {number}", number) for number in range(1_100))
    assert len(ann.about(subject)) == len(ann.history(subject)) == 1_100
    assert len(ann.about(subject, limit=5)) == 5
    said = [claim.said_at for claim in ann.history(subject)]
    assert max(said) <= datetime.now(UTC)
    assert ann.forget(subject) == 1_100
    assert not any(ann.about(subject))


def test_letters_that_end_a_line_elsewhere_are_letters(ann: Memory, subject: str) -> None:
    text = "one\u2028two\u0085three\r\nfour"
    ann.say(subject, "is", text)
    assert next(ann.feed(subject, start="start")).value == text


@pytest.mark.parametrize("value", [{"colour": "red"}, b"ab", None, object()])
def test_what_is_no_value_is_refused(ann: Memory, value: object) -> None:
    with pytest.raises(TypeError, match="a value is a string"):
        ann.say("test://x", "is", value)  # type: ignore[arg-type]


def test_a_memory_is_used_in_several_event_loops_and_after_a_fork(subject: str) -> None:
    memory = AsyncMemory("ann")
    for number in range(3):
        asyncio.run(memory.say(subject, "is", number))
        assert asyncio.run(memory.ask(subject, "is")).value == number
    with Memory("ann") as before:
        before.say(subject, "was", 1)
        if not (child := os.fork()):
            os._exit(before.say(subject, "was", 2).copies + before.ask(subject, "was").value)
        assert os.waitstatus_to_exitcode(os.waitpid(child, 0)[1]) == 1 + 2


def test_a_closed_memory_refuses_claims(subject: str) -> None:
    with Memory("ann") as memory:
        memory.say(subject, "is", 1)
    with pytest.raises(StemeError, match="closed"):
        memory.say(subject, "is", 2)
    with pytest.raises(ValueError, match="http://"):
        Memory("ann", url="127.0.0.1:18180")


class LosesAnswers(httpx.AsyncHTTPTransport):
    """Passes requests on, and loses every second answer."""

    requests = 0

    async def handle_async_request(self, request: httpx.Request) -> httpx.Response:
        """Ask the node; its answer may get lost."""
        response = await super().handle_async_request(request)
        self.requests += 1
        if self.requests % 2:
            await response.aread()
            raise httpx.ReadError("the answer is lost")
        return response


def test_a_claim_repeated_after_a_lost_answer_counts_once(ann: Memory, subject: str) -> None:
    async def say() -> str:
        async with AsyncMemory("ann", transport=LosesAnswers()) as memory:
            return (await memory.say(subject, "is", 1)).id

    said = asyncio.run(say())
    assert [claim.id for claim in ann.history(subject, "is")] == [said]


class BreaksFeeds(httpx.AsyncHTTPTransport):
    """Breaks off each feed behind one claim more than the one before."""

    def __init__(self) -> None:
        """Begin with no feed."""
        super().__init__()
        self.hosts: list[str] = []

    async def handle_async_request(self, request: httpx.Request) -> httpx.Response:
        """Ask the node, and note under which name."""
        response = await super().handle_async_request(request)
        if request.url.path != "/v1/feed":
            return response
        self.hosts.append(request.url.host)
        lines, claims_max = (await response.aread()).splitlines(keepends=True), len(self.hosts)

        async def broken() -> AsyncIterator[bytes]:
            claims = 0
            for line in lines:
                yield line
                claims += b'"record"' in line
                if claims == claims_max:
                    raise httpx.ReadError("the node is gone")

        return httpx.Response(response.status_code, content=broken())


def test_a_feed_goes_on_at_the_next_node_and_tells_each_claim_once(
    ann: Memory, subject: str
) -> None:
    for number in range(3):
        ann.say(subject, f"property {number}", number)
    following = ann.feed(subject, start="start")
    assert [next(following).value for _ in range(3)] == [0, 1, 2]
    url, transport = os.environ["STEMEDB_URL"], BreaksFeeds()

    async def follow() -> list[object]:
        nodes = [url, url.replace("127.0.0.1", "localhost")]
        async with AsyncMemory("ann", url=nodes, transport=transport) as memory:
            return [one.value async for one in memory.feed(subject, start="start", follow=False)]

    assert asyncio.run(follow()) == [0, 1, 2]
    assert transport.hosts[:2] == ["127.0.0.1", "localhost"]


class CutOffZone(httpx.AsyncHTTPTransport):
    """Adds what a node says whose zone has just been cut off."""

    async def handle_async_request(self, request: httpx.Request) -> httpx.Response:
        """Ask the node, and add to its answer."""
        reply = json.loads(await (await super().handle_async_request(request)).aread())
        if request.url.path == "/v1/acts":
            return httpx.Response(200, json=reply)
        if request.method == "POST":
            reply["ack"] = request.url.params["ack"]
        else:
            assert request.url.params["max_staleness"] == "1m"
            reply["meta"]["stale"] = True
        return httpx.Response(200, json=reply)


@pytest.mark.parametrize("signed", [False, True])
def test_a_local_write_and_a_stale_answer_say_so(subject: str, *, signed: bool) -> None:
    async def write_and_ask() -> None:
        async with AsyncMemory("ann", ack="local", transport=CutOffZone()) as memory:
            assert (await memory.say(subject, "is", 1, signed=signed, check=False)).ack == "local"
            with pytest.warns(UserWarning, match="may be stale"):
                await memory.ask(subject, "is", max_staleness="1m")

    asyncio.run(write_and_ask())


class AbridgesAnswers(httpx.AsyncHTTPTransport):
    """Says of each answer what a node says of one with more than 200,000 claims."""

    async def handle_async_request(self, request: httpx.Request) -> httpx.Response:
        """Ask the node, and add to its answer."""
        page = json.loads(await (await super().handle_async_request(request)).aread())
        page["meta"]["abridged"] = [{"subject": "a://b", "predicate": "is", "claims_left_out": 1}]
        page["meta"]["more_claims"] = [{"subject": "a://b", "predicate": "is", "claims_from": 1}]
        return httpx.Response(200, json=page)


def test_an_abridged_answer_comes_with_a_warning(ann: Memory, subject: str) -> None:
    ann.say(subject, "is", 1)

    async def ask() -> Answer:
        async with AsyncMemory("ann", transport=AbridgesAnswers()) as memory:
            return await memory.ask(subject, "is")

    with pytest.warns(UserWarning, match="a://b is") as told:
        assert asyncio.run(ask()).value == 1
    assert [str(one.message) for one in told if one.category is UserWarning] == [
        "only the newest claims on a://b is count",
        "only the strongest claims on a://b is are listed",
    ]


def test_the_next_node_is_asked_where_one_is_down(subject: str, no_node: str) -> None:
    async def ask() -> list[Answer]:
        nodes = [no_node, os.environ["STEMEDB_URL"]]
        async with AsyncMemory("ann", url=nodes) as memory:
            assert (await memory.say(subject, "is", 1)).copies == 1
        # Of requests that fail at once each goes on to the next node, and none past it.
        async with AsyncMemory("ann", url=nodes) as memory:
            return await asyncio.gather(*(memory.ask(subject, "is") for _ in range(4)))

    assert [answer.value for answer in asyncio.run(ask())] == [1] * 4


def test_an_error_names_the_node_that_does_not_answer(
    monkeypatch: pytest.MonkeyPatch, no_node: str
) -> None:
    monkeypatch.setattr("stemedb.nodes._TRIES_MAX", 2)
    nobody = Memory("ann", url=no_node)
    with (
        nobody as memory,
        pytest.raises(UnavailableError, match=f"^{no_node} does not answer: .*`stemedb serve`.*$"),
    ):
        memory.say("test://x", "is", 1)


def test_a_key_is_made_once_and_shared_with_the_command(stemedb: str) -> None:
    with Memory("New  Agent") as first, Memory("new agent") as again:
        assert first.key == again.key
        listed = subprocess.check_output([stemedb, "keys", "show", "new agent"], text=True)
    assert first.key.id in listed
    assert "seed" not in repr(AgentKey.create())

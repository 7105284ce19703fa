"""The memory of an agent, for programs that use asyncio."""

from __future__ import annotations

import asyncio
import json
import time
import warnings
from collections import OrderedDict
from contextlib import aclosing
from dataclasses import replace
from datetime import date
from typing import TYPE_CHECKING, Any, Self
from weakref import WeakKeyDictionary

import httpx

from stemedb import _model
from stemedb.answers import Answer, Answers, Claim, Conflict, Reader, Receipt, list_order
from stemedb.errors import RefusedError, StemeError, UnavailableError
from stemedb.keys import AgentKey, LocalNames, find_key
from stemedb.nodes import Nodes, default_access_key, default_nodes, forget_closed, unreachable
from stemedb.values import Value, nfc, to_ms, to_object, to_time, to_values, to_vector
from stemedb.writes import WriteQueue

if TYPE_CHECKING:
    from collections.abc import AsyncIterator, Callable, Iterable, Mapping, Sequence
    from types import TracebackType

    from stemedb.values import Time

_PAGE = 1000
_SEARCH_PAGE = 100
_WORDS_BYTES_MAX = 1024
_TAKEN_BACK = ("retracted", "quarantined")
_KIND_RANKS = {"substance": 0, "near_numbers": 1, "spelling": 2}
_TIME_FIELDS = ("timestamp", "valid_from", "valid_to")
_CHECKED_CLAIMS = 20
"""The check of a write first reads this many claims besides its own, and not the whole history."""
_LIST_LOCKS = 64
_NEAREST_MAX = 1000
_ANSWER_TERMS = ("lens", "as_of", "valid_at", "half_life", "compare", "tolerance", "aliases")
"""The terms that say how a question is resolved. The others select the claims that match."""
_UNSUPPORTED = (404, 405)
_FEED_TRIES_MAX = 8
_TOLD_MAX = 50_000
"""A feed remembers so many claims: after a fail-over the next node tells the last ones again."""


class AsyncMemory:
    """What an agent knows and says, on the nodes of one cluster.

    Its new claim replaces its earlier one. The claims of others stay, and contradictions are
    resolved when somebody asks. Claims that are made at once are sent together.
    """

    def __init__(
        self,
        name: str | None = None,
        *,
        url: str | Sequence[str] | None = None,
        key: AgentKey | None = None,
        access_key: str | None = None,
        embed: Callable[[str], Iterable[float]] | None = None,
        transport: httpx.AsyncBaseTransport | None = None,
    ) -> None:
        """Make the memory of the agent `name`, whose key is made on first use.

        `url` has one or more nodes; the variables of the command `stemedb` count here, too. `embed`
        makes vectors of texts, so that claims are found by what they mean.
        """
        urls = [url] if isinstance(url, str) else url
        self.key = key or find_key(name)
        self._nodes = Nodes(urls or default_nodes(), access_key or default_access_key(), transport)
        self.embed = embed
        self._names = LocalNames(self.key)
        self._said: dict[tuple[str, str], int] = {}
        self._said_last = 0
        self._loops = WeakKeyDictionary[asyncio.AbstractEventLoop, _LoopState]()

    async def say(
        self,
        subject: str,
        predicate: str,
        value: Value | Sequence[Value],
        *,
        confidence: float = 0.5,
        signed: bool = False,
        meaning: str | Sequence[str] | None = None,
        check: bool = True,
        **fields: Any,
    ) -> Receipt:
        """Say what holds, in place of what this agent said before. Values of a list hold together.

        With `signed` the nodes sign the receipt, which then proves that they have the claim.
        `meaning` is what `embed` makes a vector of, if that is not the claim itself; with an empty
        one there is none; a list has one for each value. With `check` the receipt says whether the
        claim holds, which costs a read. `fields` are others of the claim, such as `valid_to`.
        """
        values = to_values(value)
        meta = fields.pop("meta", None) or {}
        first = int(meta.get("position", 0)) if _is_list(value) else None
        meanings = [meaning] * len(values) if isinstance(meaning, str | None) else meaning
        times = {name: fields.pop(name, None) for name in _TIME_FIELDS}
        fields |= {name: to_ms(name, one) for name, one in times.items() if one is not None}
        if signed and len(values) > 1:
            raise ValueError("a signed receipt is for one value")
        body = {
            "kind": "assertion",
            "subject": nfc(subject),
            "predicate": nfc(predicate),
            "timestamp": self._moment(subject, predicate),
            "confidence": confidence,
            "source_class": "community",
            "lifecycle": "proposed",
            **fields,
        }
        records = []
        for place, (one, meant) in enumerate(zip(values, meanings, strict=True)):
            stated = {**body, "object": to_object(one)}
            if notes := meta if first is None else {**meta, "position": str(first + place)}:
                stated["meta"] = notes
            text = f"{subject} {predicate} {one}" if meant is None else meant
            if self.embed and text and "vector" not in fields:
                stated["vector"] = await self._vector(text)
            records.append(self._sign(stated))
        if signed:
            results = [await self._nodes.post("/v1/assert", records[0], signed="true")]
            if not results[0].get("signed_by"):
                raise UnavailableError(
                    "the claim is stored, but no node signed for it: say it again"
                )
        else:
            results = await asyncio.gather(*map(self._state().writes.write, records))
        receipt = Receipt(
            ids=tuple(result["id"] for result in results),
            received_at=max((result["received_at"] for result in results), key=_stamp),
            copies=min(result["copies"] for result in results),
            signed_by=tuple(results[0].get("signed_by", ())),
        )
        return await self._checked(receipt, subject, predicate) if check else receipt

    async def add(
        self, subject: str, predicate: str, value: Value | Sequence[Value], **fields: Any
    ) -> Receipt:
        """Append values to this agent's list, unless they are in it. `fields` are those of `say`.

        An agent without a list of its own starts from the values that hold, and states them too.
        """
        async with self._state().lists[hash((nfc(subject), nfc(predicate))) % _LIST_LOCKS]:
            own = await self._own_list(subject, predicate)
            before = [one.value for one in own] or (await self.ask(subject, predicate)).values
            new = list[Value]()
            for one in to_values(value):
                if to_object(one) not in map(to_object, [*before, *new]):
                    new.append(one)
            if not own:
                return await self.say(subject, predicate, [*before, *new], **fields)
            if not new:
                ids = tuple(claim.id for claim in own)
                stored = Receipt(ids, max((one.received_at for one in own), key=_stamp), copies=1)
                return await self._checked(stored, subject, predicate)
            # Claims of one timestamp hold together, so concurrent additions all stay. The position
            # of a removed value is not used again: the same claim would still be retracted.
            said = await self.history(subject, predicate, agent=self.key.id)
            last = own[-1]
            end = 1 + max(one.position or 0 for one in said if one.said_at == last.said_at)
            meta = {**(fields.pop("meta", None) or {}), "position": str(end)}
            fields = {"timestamp": last.said_at, "confidence": last.confidence, **fields}
            return await self.say(subject, predicate, new, meta=meta, **fields)

    async def remove(self, subject: str, predicate: str, value: Value | Sequence[Value]) -> int:
        """Take values out of this agent's list. Return how many were in it."""
        unwanted = [to_object(one) for one in to_values(value)]
        async with self._state().lists[hash((nfc(subject), nfc(predicate))) % _LIST_LOCKS]:
            own = await self._own_list(subject, predicate)
            count = sum(to_object(claim.value) in unwanted for claim in own)
            if count:
                # Without the last value, the list before this one would count again.
                await self.forget(subject, predicate, value if count < len(own) else None)
            return count

    async def ask(
        self,
        subject: str,
        predicate: str,
        *,
        as_of: Time | None = None,
        **terms: Any,
    ) -> Answer:
        """Ask what holds: who supports it, why it counts, and what it overruled.

        `as_of` asks about an earlier time. `terms` are others of `GET /v1/query`, such as `lens`,
        `compare="exact"` and `tolerance="0.5%"`.
        """
        found = await self.about(subject, predicate=predicate, as_of=as_of, **terms)
        return found[0] if found else Answer(subject, predicate)

    async def about(
        self, subject: str, *, as_of: Time | None = None, **terms: Any
    ) -> Answers[Answer]:
        """Ask for all that is known of a subject."""
        terms |= {"subject": subject, "as_of": as_of}
        pages = self._pages("/v1/query", **terms)
        return Answers([reader.answer(answer) async for reader, answer in pages])

    async def known(self, prefix: str = "", **terms: Any) -> AsyncIterator[Answer]:
        """Yield all that is known of subjects that begin so, in the order of their names."""
        terms |= {"prefix": prefix} if prefix else {}
        async for reader, answer in self._pages("/v1/query", **terms):
            yield reader.answer(answer)

    async def search(self, words: str, *, limit: int = 10, **terms: Any) -> Answers[Answer]:
        """Find questions by the words of their claims, and with `embed` also by meaning."""
        # Only the first words count, and nodes refuse a long text.
        terms["q"] = nfc(words).encode()[:_WORDS_BYTES_MAX].decode(errors="ignore")
        if self.embed and words.strip() and any(vector := await self._vector(words)):
            try:
                return await _first(self._hits(limit, {"vector": vector} | terms), limit)
            except RefusedError as refusal:
                if refusal.problem.get("status") not in _UNSUPPORTED:
                    raise
        terms.pop("similarity", None)
        return await _first(self._hits(limit, terms), limit)

    async def similar(
        self, text: str | Sequence[float], *, limit: int = 10, similarity: float = 0.3, **terms: Any
    ) -> Answers[Answer]:
        """Find questions by what their claims mean, the nearest first. It needs `embed`."""
        if not self.embed:
            raise ValueError("this memory has no `embed`, which makes vectors of texts")
        vector = await self._vector(text) if isinstance(text, str) else to_vector(text)
        terms |= {"similarity": str(similarity), "vector": vector}
        try:
            return await _first(self._hits(limit, terms), limit)
        except RefusedError:
            # Queries take vectors in earlier releases too, and have filters that search lacks.
            return await _first(self._nearest(limit, terms), limit)

    async def history(
        self, subject: str, predicate: str | None = None, **terms: Any
    ) -> Answers[Claim]:
        """Return all that was ever said, the latest first, and why it counts no more."""
        terms = {"lens": "none", "valid_at": "any", "subject": subject, **terms}
        terms |= {"predicate": predicate} if predicate else {}
        pages = self._pages("/v1/query", **terms)
        return Answers([claim async for reader, one in pages for claim in reader.history(one)])

    async def contested(
        self, prefix: str = "", *, limit: int = 20, **terms: Any
    ) -> Answers[Conflict]:
        """Return the open questions on which agents disagree, conflicts of substance first.

        `terms` are others of `GET /v1/skeptic`, such as `kind="spelling"` and `tolerance`.
        """
        terms |= {"prefix": prefix} if prefix else {}
        # Values that differ in less than substance may count as one, and are not contested.
        if terms.get("kind", "substance") == "substance":
            terms["verdict"] = "contested"
        conflicts: list[Conflict] = []
        async for reader, answer in self._pages("/v1/skeptic", **terms):
            conflict = reader.conflict(answer)
            if not conflict.decision or conflict.decision.challenged:
                conflicts.append(conflict)
            if len(conflicts) >= _PAGE + limit:
                conflicts = _hottest(conflicts, limit)
        return Answers(_hottest(conflicts, limit))

    async def forget(
        self,
        subject: str,
        predicate: str | None = None,
        value: Value | Sequence[Value] | None = None,
        *,
        reason: str = "",
    ) -> int:
        """Take back what this agent said of a subject, or of a property or value of it.

        The claims of others stay.

        Return how many claims were taken back.
        """
        taken = set[str]()
        wanted = [] if value is None else [to_object(one) for one in to_values(value)]
        while True:
            said = await self.history(subject, predicate, agent=self.key.id)
            claims = [
                claim
                for claim in said
                if claim.id not in taken
                and claim.state not in _TAKEN_BACK
                and claim.agents == (self.key.id,)
                and (value is None or to_object(claim.value) in wanted)
            ]
            if not claims:
                return len(taken)
            body = {
                "kind": "retraction",
                "subject": nfc(subject),
                "timestamp": time.time_ns() // 1_000_000,
                "reason": nfc(reason),
            }
            signed = [self._sign({**body, "target": claim.id}) for claim in claims]
            await asyncio.gather(*map(self._state().writes.write, signed))
            taken |= {claim.id for claim in claims}

    def feed(
        self, prefix: str = "", *, start: Time = "now", follow: bool = True, **terms: Any
    ) -> AsyncIterator[Claim]:
        """Yield each claim as it comes, also while nodes fail. Its signatures are checked here.

        `start` is a time, or `start` for everything. Without `follow` it ends when all is told.
        """
        begins = to_time(start)
        terms = {"kind": "assertion", "follow": str(follow).lower()} | terms
        return self._follow(begins, terms | ({"prefix": nfc(prefix)} if prefix else {}))

    async def now(self) -> str:
        """Return the time of the cluster, as `as_of` and `feed` take it."""
        reply = await self._nodes.get("/v1/query", {"subject": "agent://", "predicate": "name"})
        return str(reply["meta"]["as_of"])

    async def _follow(self, cursor: str, terms: dict[str, Any]) -> AsyncIterator[Claim]:
        told, attempt = OrderedDict[str, None](), 0
        cursor = await self.now() if cursor == "now" else cursor
        failure = UnavailableError("no node answers the feed")
        while attempt < _FEED_TRIES_MAX:
            node = self._nodes.first
            try:
                items = self._nodes.lines("/v1/feed", {**terms, "from": cursor})
                async with aclosing(items):
                    async for item in items:
                        attempt, cursor = 0, item.get("cursor", cursor)
                        if "record" not in item or item["id"] in told:
                            continue
                        told[item["id"]] = None
                        if len(told) > _TOLD_MAX:
                            told.popitem(last=False)
                        record = item["record"]
                        verify_record(record)
                        about = {"id": item["id"], "received_at": item["received_at"]}
                        yield Reader(self._names).claim(record, record | about)
                if terms["follow"] == "false":
                    return
            except httpx.TransportError as error:
                failure = unreachable(node, error)
            except UnavailableError as error:
                failure = error
            # The next node goes on from the cursor.
            await self._nodes.leave(node, attempt)
            attempt += 1
        raise failure

    async def close(self) -> None:
        """Send what waits, and close all connections."""
        await self._state().writes.flush()
        await self._nodes.close()

    async def __aenter__(self) -> Self:
        """Return this memory, which is closed at the end."""
        return self

    async def __aexit__(
        self,
        kind: type[BaseException] | None,
        error: BaseException | None,
        trace: TracebackType | None,
    ) -> None:
        """Close it."""
        await self.close()

    async def _checked(self, receipt: Receipt, subject: str, predicate: str) -> Receipt:
        """Add whether the claims hold. The write stands even if they cannot be read."""
        ids = set(receipt.ids)
        for terms in ({"claims": len(ids) + _CHECKED_CLAIMS}, {"consistency": "all"}):
            try:
                reply = await self._query(
                    "/v1/query", subject=subject, predicate=predicate, **terms
                )
                for told in reply["result"]["answers"]:
                    answer = Reader(self._names, reply["meta"]).answer(told)
                    counted = {claim.id for claim in answer.claims}
                    if ids <= counted | {one["claim"]["id"] for one in told["excluded"]}:
                        held = counted - {claim.id for claim in answer.overruled}
                        return replace(receipt, holds=ids <= held, answer=answer)
            except (StemeError, ValueError):
                break
        return receipt

    async def _own_list(self, subject: str, predicate: str) -> list[Claim]:
        said = await self.history(subject, predicate, agent=self.key.id, valid_at=None)
        return sorted((claim for claim in said if claim.state == "counts"), key=list_order)

    async def _hits(self, limit: int, terms: dict[str, Any]) -> AsyncIterator[Answer]:
        """Yield the answers of a search over all its pages, which may be short or empty."""
        terms = terms | {"limit": min(limit, _SEARCH_PAGE)}
        while True:
            reply = await self._query("/v1/search", **terms)
            _warn_of_parts(reply)
            for answer in filter(
                None, map(Reader(self._names, reply["meta"]).hit, reply["result"]["hits"])
            ):
                yield answer
            if not (cursor := reply["meta"]["cursor"]):
                return
            terms["cursor"] = cursor

    async def _nearest(self, limit: int, terms: dict[str, Any]) -> AsyncIterator[Answer]:
        """Yield what a query by vector finds. It resolves only the near claims, so ask again."""
        resolving = {name: terms[name] for name in _ANSWER_TERMS if name in terms}
        seen = set[tuple[str, str]]()
        while True:
            limit = min(limit, _NEAREST_MAX)
            reply = await self._query("/v1/query", **terms, limit=limit)
            _warn_of_parts(reply)
            for near in map(Reader(self._names, reply["meta"]).answer, reply["result"]["answers"]):
                if not near or (near.subject, near.predicate) in seen:
                    continue
                seen.add((near.subject, near.predicate))
                match = max(near.claims, key=lambda claim: claim.similarity or 0)
                whole = await self._query(
                    "/v1/query", subject=near.subject, predicate=near.predicate, **resolving
                )
                for told in whole["result"]["answers"]:
                    hit = {"answer": told, "claim": match.id, "similarity": match.similarity}
                    if answer := Reader(self._names, whole["meta"]).hit(hit):
                        yield answer
            if len(reply["result"]["answers"]) < limit or limit == _NEAREST_MAX:
                return
            limit *= 4

    async def _query(self, path: str, **terms: Any) -> Any:
        asked = {name: _term(term) for name, term in terms.items() if term is not None}
        # A vector is too long for an address.
        send = self._nodes.post if "vector" in asked else self._nodes.get
        try:
            return await send(path, {**asked, "names": "true"})
        except RefusedError as refusal:
            if refusal.problem.get("field") != "names":
                raise
            return await send(path, asked)  # a node of an earlier release

    async def _pages(self, path: str, **terms: Any) -> AsyncIterator[tuple[Reader, dict[str, Any]]]:
        """Yield all answers, each with what reads it. Fail at the end if some are missing."""
        damaged, left = list[dict[str, str]](), terms.pop("limit", None)
        while left is None or left > 0:
            terms["limit"] = _PAGE if left is None else min(left, _PAGE)
            reply = await self._query(path, **terms)
            reader = Reader(self._names, reply["meta"])
            for answer in reply["result"]["answers"]:
                yield reader, answer
            _warn_of_parts(reply)
            damaged += reply["meta"].get("damaged", ())
            left = None if left is None else left - len(reply["result"]["answers"])
            if not (cursor := reply["meta"]["cursor"]):
                break
            terms["cursor"] = cursor
        if damaged:
            question = f"{damaged[0]['subject']} {damaged[0]['predicate']}"
            raise UnavailableError(f"a claim on {question} is damaged on the disk of a node")

    def _state(self) -> _LoopState:
        loop = asyncio.get_running_loop()
        if loop not in self._loops:
            forget_closed(self._loops)
            self._loops[loop] = _LoopState(self._nodes)
        return self._loops[loop]

    async def _vector(self, text: str) -> list[float]:
        """Have the model look at a text, one after the other, while everything else goes on."""
        assert self.embed
        async with self._state().model:
            return to_vector(await asyncio.to_thread(self.embed, text))

    def _moment(self, subject: str, predicate: str) -> int:
        """Return the time, later than that of the last claim on this question: the later counts."""
        now = time.time_ns() // 1_000_000
        if now > self._said_last:
            self._said.clear()
        moment = max(now, self._said.get((subject, predicate), 0) + 1)
        self._said[subject, predicate] = moment
        self._said_last = max(moment, self._said_last)
        return moment

    def _sign(self, body: dict[str, Any]) -> str:
        unsigned = {"agent_id": self.key.id, "signature": "0" * 128}
        try:
            _, envelope = _model.sign(
                json.dumps({**body, "signatures": [unsigned]}), [self.key.seed]
            )
        except ValueError as error:
            raise _refused(body, error) from None
        return envelope


class _LoopState:
    """What belongs to one event loop."""

    def __init__(self, nodes: Nodes) -> None:
        self.writes = WriteQueue(nodes)
        self.model = asyncio.Lock()
        self.lists = [asyncio.Lock() for _ in range(_LIST_LOCKS)]


def _is_list(value: object) -> bool:
    return not isinstance(value, Value) and getattr(value, "ndim", 1) > 0


def _term(term: Any) -> Any:
    """Return a parameter as nodes take it, in an address and in a body."""
    if isinstance(term, bool):
        return str(term).lower()
    if isinstance(term, date):
        return to_time(term)
    return nfc(term) if isinstance(term, str) else term


async def _first(answers: AsyncIterator[Answer], limit: int) -> Answers[Answer]:
    found = Answers[Answer]()
    while len(found) < limit and (answer := await anext(answers, None)) is not None:
        found.append(answer)
    return found


def _hottest(conflicts: list[Conflict], limit: int) -> list[Conflict]:
    return sorted(conflicts, key=lambda one: (_KIND_RANKS.get(one.kind, 0), -one.score))[:limit]


def _stamp(received_at: str) -> tuple[int, ...]:
    """Return a stamp `<ms>.<counter>` as numbers, which are in the order of time."""
    return tuple(map(int, received_at.split(".")))


def _refused(record: Mapping[str, Any], error: ValueError) -> RefusedError:
    """Return what the acceptance rule says of a record."""
    code, field, expected = error.args
    problem = {"code": code, "field": field, "expected": expected}
    about = " ".join(record[name] for name in ("subject", "predicate") if record.get(name))
    return RefusedError(f"{about}: {field}: expected {expected}", problem)


def verify_record(record: Mapping[str, Any]) -> str:
    """Check a signed record, as `GET /v1/records/{id}` gives it, like a node. Return its id."""
    try:
        return _model.accept(json.dumps(record))
    except ValueError as error:
        raise _refused(record, error) from None


def verify_receipt(receipt: Receipt) -> list[str]:
    """Check a signed receipt without a node. Return the keys of the nodes that signed it.

    The caller must check that these are nodes of the cluster.
    """
    if not receipt.signed_by:
        raise RefusedError("no node signed this receipt")
    if all(signed["received_at"] != receipt.received_at for signed in receipt.signed_by):
        raise RefusedError("received_at is not what the nodes signed")
    for signed in receipt.signed_by:
        if not _model.holds(receipt.id, **signed):
            raise RefusedError(f"node {signed['node'][:16]} did not sign this")
    return list(dict.fromkeys(signed["node"] for signed in receipt.signed_by))


def _warn_of_parts(reply: dict[str, Any]) -> None:
    """Warn of each answer that does not count, or does not list, all claims."""
    if reply["meta"].get("may_be_incomplete"):
        warnings.warn("the answer may be incomplete: a node has lost records", stacklevel=3)
    if reply["meta"].get("index_behind"):
        warnings.warn("the search may miss the latest claims: an index is behind", stacklevel=3)
    hits = reply["result"].get("hits", ())
    cut = [hit["answer"] for hit in hits if "claims_from" in hit]
    for one in reply["meta"].get("abridged", ()):
        question = f"{one['subject']} {one['predicate']}"
        warnings.warn(f"only the newest claims on {question} count", stacklevel=3)
    for one in [*reply["meta"].get("more_claims", ()), *cut]:
        question = f"{one['subject']} {one['predicate']}"
        warnings.warn(f"only the strongest claims on {question} are listed", stacklevel=3)

"""The memory of an agent, for programs that use asyncio."""

from __future__ import annotations

import asyncio
from dataclasses import replace
from typing import TYPE_CHECKING, Any, Self
from weakref import WeakKeyDictionary

from stemedb.answers import Answer, Answers, Claim, Conflict, Receipt
from stemedb.errors import StemeError, UnavailableError
from stemedb.feed import cluster_time, follow_claims
from stemedb.keys import AgentKey, LocalNames, find_key
from stemedb.lists import ADDED, POSITION, list_order, missing, next_position
from stemedb.nodes import Nodes, default_access_key, default_nodes, forget_closed
from stemedb.reads import PAGE_MAX, Reads
from stemedb.searches import find_by_meaning, find_by_words
from stemedb.signing import ClaimClock, now_ms, sign, verify_receipt, verify_record
from stemedb.values import Value, nfc, to_ms, to_object, to_time, to_values, to_vector
from stemedb.writes import WriteQueue

if TYPE_CHECKING:
    from collections.abc import AsyncIterator, Callable, Iterable, Sequence
    from types import TracebackType

    import httpx

    from stemedb.values import Time

__all__ = ["AsyncMemory", "verify_receipt", "verify_record"]

_TAKEN_BACK = ("retracted", "quarantined")
_KIND_RANKS = {"substance": 0, "near_numbers": 1, "spelling": 2}
_TIME_FIELDS = ("timestamp", "valid_from", "valid_to")
_CHECKED_CLAIMS = 20
"""The check of a write first reads this many claims besides its own, and not the whole history."""
_LIST_LOCKS = 64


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
        ack: str | None = None,
        transport: httpx.AsyncBaseTransport | None = None,
    ) -> None:
        """Make the memory of the agent `name`, whose key is made on first use.

        `url` has one or more nodes; the variables of the command `stemedb` count here, too. `embed`
        makes vectors of texts, so that claims are found by what they mean. `ack` says what writes
        wait for, such as `zones` or `local`, in place of the cluster's setting.
        """
        urls = [url] if isinstance(url, str) else url
        self.key = key or find_key(name)
        access_key = access_key or default_access_key()
        self._nodes = Nodes(urls or default_nodes(), access_key, transport, ack)
        self.embed = embed
        self._names = LocalNames(self.key)
        self._reads = Reads(self._nodes, self._names)
        self._clock = ClaimClock()
        self._loops = WeakKeyDictionary[asyncio.AbstractEventLoop, _LoopState]()

    @property
    def write_token(self) -> str:
        """One token for all writes so far; empty before the first."""
        return self._nodes.tokens.text

    def add_write_token(self, token: str) -> None:
        """Have later reads also show the writes of another memory, by its `write_token`."""
        self._nodes.tokens.add(token)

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
        first = fields.pop("_first_position", 0) if _is_list(value) else None
        meanings = [meaning] * len(values) if isinstance(meaning, str | None) else meaning
        times = {name: fields.pop(name, None) for name in _TIME_FIELDS}
        fields |= {name: to_ms(name, one) for name, one in times.items() if one is not None}
        if signed and len(values) > 1:
            raise ValueError("a signed receipt is for one value")
        body = {
            "kind": "assertion",
            "subject": nfc(subject),
            "predicate": nfc(predicate),
            "timestamp": self._clock.next_ms(subject, predicate),
            "confidence": confidence,
            "source_class": "community",
            "lifecycle": "proposed",
            **fields,
        }
        records = []
        for place, (one, meant) in enumerate(zip(values, meanings, strict=True)):
            stated = {**body, "object": to_object(one)}
            if notes := meta if first is None else {POSITION: str(first + place), **meta}:
                stated["meta"] = notes
            text = f"{subject} {predicate} {one}" if meant is None else meant
            if self.embed and text and "vector" not in fields:
                stated["vector"] = await self._vector(text)
            records.append(sign(stated, self.key))
        if signed:
            terms = self._nodes.write_terms
            results = [await self._nodes.post("/v1/assert", records[0], signed="true", **terms)]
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
            # A list is in two zones only if each of its values is.
            ack=min((result.get("ack") for result in results), key=lambda ack: ack == "zones"),
        )
        return await self._checked(receipt, subject, predicate) if check else receipt

    async def add(
        self, subject: str, predicate: str, value: Value | Sequence[Value], **fields: Any
    ) -> Receipt:
        """Append values to this agent's list, unless they are in it. `fields` are those of `say`.

        An agent without a list of its own starts from the values that hold, and states them too.
        """
        async with self._list_lock(subject, predicate):
            own = await self._own_list(subject, predicate)
            before = [one.value for one in own] or (await self.ask(subject, predicate)).values
            new = missing(to_values(value), before)
            if not own:
                return await self.say(subject, predicate, [*before, *new], **fields)
            if not new:
                ids = tuple(claim.id for claim in own)
                stored = Receipt(ids, max((one.received_at for one in own), key=_stamp), copies=1)
                checks = fields.get("check", True)
                return await self._checked(stored, subject, predicate) if checks else stored
            last = own[-1]
            joining: dict[str, Any] = {
                "timestamp": last.said_at,
                "confidence": last.confidence,
                "valid_from": last.valid_from,
                "valid_to": last.valid_to,
                **fields,
                "meta": {ADDED: str(now_ms()), **(fields.get("meta") or {})},
                "_first_position": next_position(own),
            }
            return await self.say(subject, predicate, new, **joining)

    async def remove(self, subject: str, predicate: str, value: Value | Sequence[Value]) -> int:
        """Take values out of this agent's list. Return how many were in it."""
        unwanted = [to_object(one) for one in to_values(value)]
        async with self._list_lock(subject, predicate):
            own = await self._own_list(subject, predicate)
            count = sum(to_object(claim.value) in unwanted for claim in own)

            def is_meant(claim: Claim) -> bool:
                # Without the last value, the list before this one would count again.
                goes = count == len(own) or to_object(claim.value) in unwanted
                return goes and claim.state in {"counts", "outdated"}

            if count:
                await self._retract(subject, is_meant, "", predicate=predicate)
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
        pages = self._reads.pages("/v1/query", **terms)
        return Answers([reader.answer(answer) async for reader, answer in pages])

    async def known(self, prefix: str = "", **terms: Any) -> AsyncIterator[Answer]:
        """Yield all that is known of subjects that begin so, in the order of their names."""
        terms |= {"prefix": prefix} if prefix else {}
        async for reader, answer in self._reads.pages("/v1/query", **terms):
            yield reader.answer(answer)

    async def search(self, words: str, *, limit: int = 10, **terms: Any) -> Answers[Answer]:
        """Find questions by the words of their claims, and with `embed` also by meaning."""
        vector = await self._vector(words) if self.embed and words.strip() else []
        return await find_by_words(self._reads, words, vector, limit, terms)

    async def similar(
        self, text: str | Sequence[float], *, limit: int = 10, similarity: float = 0.3, **terms: Any
    ) -> Answers[Answer]:
        """Find questions by what their claims mean, the nearest first. It needs `embed`."""
        if not self.embed:
            raise ValueError("this memory has no `embed`, which makes vectors of texts")
        vector = await self._vector(text) if isinstance(text, str) else to_vector(text)
        terms |= {"similarity": str(similarity)}
        return await find_by_meaning(self._reads, vector, limit, terms)

    async def history(
        self, subject: str, predicate: str | None = None, **terms: Any
    ) -> Answers[Claim]:
        """Return all that was ever said, the latest first, and why it counts no more."""
        terms = {"lens": "none", "valid_at": "any", "subject": subject, **terms}
        terms |= {"predicate": predicate} if predicate else {}
        pages = self._reads.pages("/v1/query", **terms)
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
        async for reader, answer in self._reads.pages("/v1/skeptic", **terms):
            conflict = reader.conflict(answer)
            if not conflict.decision or conflict.decision.challenged:
                conflicts.append(conflict)
            if len(conflicts) >= PAGE_MAX + limit:
                conflicts = _hottest(conflicts, limit)
        return Answers(_hottest(conflicts, limit))

    async def forget(
        self,
        subject: str,
        predicate: str | None = None,
        value: Value | Sequence[Value] | None = None,
        *,
        reason: str = "",
        aliases: str = "follow",
    ) -> int:
        """Take back what this agent said of a subject, or of a property or value of it.

        The claims of others stay. With `aliases="ignore"`, so do those under other names.

        Return how many claims were taken back.
        """
        wanted = None if value is None else [to_object(one) for one in to_values(value)]

        def is_meant(claim: Claim) -> bool:
            return wanted is None or to_object(claim.value) in wanted

        terms = {"predicate": predicate or None, "valid_at": "any", "aliases": aliases}
        return await self._retract(subject, is_meant, reason, **terms)

    def feed(
        self, prefix: str = "", *, start: Time = "now", follow: bool = True, **terms: Any
    ) -> AsyncIterator[Claim]:
        """Yield each claim as it comes, also while nodes fail. Its signatures are checked here.

        `start` is a time, or `start` for everything. Without `follow` it ends when all is told.
        """
        terms = {"kind": "assertion", "follow": str(follow).lower()} | terms
        terms |= {"prefix": nfc(prefix)} if prefix else {}
        return follow_claims(self._nodes, self._names, to_time(start), terms)

    async def now(self) -> str:
        """Return the time of the cluster, as `as_of` and `feed` take it."""
        return await cluster_time(self._nodes)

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
                question = {"subject": subject, "predicate": predicate}
                reply = await self._reads.page("/v1/query", question | terms)
                for told in reply["result"]["answers"]:
                    answer = self._reads.reader(reply).answer(told)
                    counted = {claim.id for claim in answer.claims}
                    if ids <= counted | {one["claim"]["id"] for one in told["excluded"]}:
                        held = counted - {claim.id for claim in answer.overruled}
                        return replace(receipt, holds=ids <= held, answer=answer)
            except ValueError:
                break
            except StemeError as error:
                if error.problem.get("field") != "claims":  # which the first release lacks
                    break
        return receipt

    async def _retract(
        self, subject: str, is_meant: Callable[[Claim], bool], reason: str, **terms: Any
    ) -> int:
        """Retract those of this agent's claims that are meant. Return how many."""
        taken = set[str]()
        # A large question lists its further claims only once the first are retracted.
        while claims := [
            claim
            for claim in await self._reads.claims_of(self.key.id, subject=subject, **terms)
            if claim.id not in taken and claim.state not in _TAKEN_BACK and is_meant(claim)
        ]:
            body = {"kind": "retraction", "timestamp": now_ms(), "reason": nfc(reason)}
            targets = [
                {"target": claim.id, "subject": claim.stated_subject or claim.subject}
                for claim in claims
            ]
            signed = [sign(body | target, self.key) for target in targets]
            await asyncio.gather(*map(self._state().writes.write, signed))
            taken |= {claim.id for claim in claims}
        return len(taken)

    async def _own_list(self, subject: str, predicate: str) -> list[Claim]:
        said = await self._reads.claims_of(self.key.id, subject=subject, predicate=predicate)
        return sorted((claim for claim in said if claim.state == "counts"), key=list_order)

    def _list_lock(self, subject: str, predicate: str) -> asyncio.Lock:
        return self._state().lists[hash((nfc(subject), nfc(predicate))) % _LIST_LOCKS]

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


class _LoopState:
    """What belongs to one event loop."""

    def __init__(self, nodes: Nodes) -> None:
        self.writes = WriteQueue(nodes)
        self.model = asyncio.Lock()
        self.lists = [asyncio.Lock() for _ in range(_LIST_LOCKS)]


def _is_list(value: object) -> bool:
    return not isinstance(value, Value) and getattr(value, "ndim", 1) > 0


def _hottest(conflicts: list[Conflict], limit: int) -> list[Conflict]:
    return sorted(conflicts, key=lambda one: (_KIND_RANKS.get(one.kind, 0), -one.score))[:limit]


def _stamp(received_at: str) -> tuple[int, ...]:
    """Return a stamp `<ms>.<counter>` as numbers, which are in the order of time."""
    return tuple(map(int, received_at.split(".")))

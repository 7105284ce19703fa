"""The memory of an agent, for programs that use asyncio."""

from __future__ import annotations

import asyncio
import warnings
from contextlib import aclosing, nullcontext, suppress
from dataclasses import replace
from os import PathLike
from typing import TYPE_CHECKING, Any, Self
from weakref import WeakKeyDictionary

from stemedb.acts import Act, Actor
from stemedb.answers import Answer, Answers, Claim, Conflict, Receipt
from stemedb.embedders import SIMILARITY, Embedder, EmbeddingError
from stemedb.errors import StemeError
from stemedb.feed import cluster_time, follow_claims
from stemedb.keys import AgentKey, LocalNames, find_key
from stemedb.local import LocalNode, is_path
from stemedb.nodes import Nodes, default_access_key, find_nodes, forget_closed
from stemedb.reads import Reads, with_defaults
from stemedb.scopes import find_scope, require
from stemedb.searches import find_by_meaning, find_by_words
from stemedb.signing import ClaimClock, until_past, verify_receipt, verify_record
from stemedb.tables import Table, count_groups, count_rows
from stemedb.values import Value, nfc, to_text, to_time, to_values, to_vector
from stemedb.vectors import VectorJob

if TYPE_CHECKING:
    from collections import Counter
    from collections.abc import AsyncIterator, Callable, Iterable, Sequence
    from datetime import date
    from types import TracebackType

    import httpx

    from stemedb.values import Time, Values

__all__ = ["AsyncMemory", "verify_receipt", "verify_record"]

_CHECKED_CLAIMS = 20
"""The check of a write first reads this many claims besides its own, and not the whole history."""
_NO_VECTOR = "the claim has no vector until `embed_missing` adds it"


class AsyncMemory:
    """What an agent knows and says, on the nodes of one cluster.

    Its new claim replaces its earlier one. The claims of others stay, and contradictions are
    resolved when somebody asks. Claims that are made at once are sent together.
    """

    def __init__(
        self,
        name: str | PathLike[str] | None = None,
        *,
        url: str | PathLike[str] | Sequence[str] | None = None,
        key: AgentKey | None = None,
        access_key: str | None = None,
        embed: Callable[[str], Iterable[float]] | bool | None = None,
        ack: str | None = None,
        transport: httpx.AsyncBaseTransport | None = None,
    ) -> None:
        """Make the memory of the agent `name`, whose key is made on first use.

        `url` has one or more nodes; the variables of the command `stemedb` count here, too. `embed`
        makes vectors of texts, so that claims are found by what they mean. It is `True` for a
        local model, an `EmbeddingService`, another `Embedder`, or a function. `ack` says what
        writes wait for, such as `zones` or `local`, in place of the cluster's setting.

        A folder, such as `./memory`, needs no server. Give it as `url`, or in place of `name`.
        """
        if url is None and is_path(name):
            name, url = None, name
        if isinstance(name, PathLike):
            raise TypeError("give either a folder or `url`")
        self.embed = _local_model() if embed is True else None if embed is False else embed
        nodes, keys = find_nodes(url), None
        if isinstance(nodes, LocalNode):
            keys = nodes.lease.key_dir
        else:
            access_key = access_key or default_access_key()
        self.key = key or find_key(name, keys)
        self._nodes = Nodes(nodes, access_key, transport, ack)
        self._names = LocalNames(self.key, keys)
        self._reads = Reads(self._nodes, self._names)
        self._clock = ClaimClock()
        self._actors = WeakKeyDictionary[asyncio.AbstractEventLoop, Actor]()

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
        value: Values,
        *,
        confidence: float | None = None,
        signed: bool = False,
        meaning: str | Sequence[str] | None = None,
        check: bool = True,
        **fields: Any,
    ) -> Receipt:
        """Say what holds, in place of what this agent said before. Values of a list hold together.

        With `signed` the nodes sign the receipt, which then proves that they have the claim.
        `meaning` is what `embed` makes a vector of, if that is not the claim itself; with an empty
        one there is none; a list has one for each value. With `check` the receipt says whether the
        claim holds, which costs a read. `fields` are `period`, `unit`, and others of the claim.
        With `index=False`, no model ever sees the claim.
        Without a period, the claims on past periods stay, and with `check` those on future ones.
        """
        fields |= {"confidence": confidence, "signed": signed, "meaning": meaning, "check": check}
        return await self._state("say", subject, predicate, value, fields)

    async def correct(self, subject: str, predicate: str, value: Values, **fields: Any) -> Receipt:
        """Like `say`, but it refuses to guess the `period`, and ends all of the earlier values."""
        return await self._state("correct", subject, predicate, value, fields)

    async def decide(
        self, subject: str, predicate: str, value: Values, *, reason: str, **fields: Any
    ) -> Receipt:
        """Settle a question as a curator, for one `period` or for `"all"`."""
        if self._nodes.local:
            await self._nodes.local.appoint(self.key.id)
        return await self._state("decide", subject, predicate, value, fields | {"reason": reason})

    async def add(self, subject: str, predicate: str, value: Values, **fields: Any) -> Receipt:
        """Add values to a list, beside those of all agents. `fields` are those of `say`."""
        return await self._state("add", subject, predicate, value, fields | {"adopt": True})

    async def remove(self, subject: str, predicate: str, value: Values, **terms: Any) -> int:
        """Take values out of this agent's list. Return how many were in it."""
        async with self._actor().turn(subject, predicate):
            act = self._act("remove", subject, predicate, value=value, **terms)
            return (await self._actor().perform(act)).ended

    async def end(
        self,
        subject: str,
        predicate: str,
        value: Values | None = None,
        *,
        on: date | str | None = None,
        **terms: Any,
    ) -> int:
        """Make this agent's values, or one of them, stop holding on a day, or else now.

        They still hold for earlier times. Return how many claims were ended.
        """
        terms |= {} if value is None else {"value": value}
        if on not in (None, "now"):
            if terms.get("period") is not None:
                raise TypeError("end takes `on` or `period`, not both")
            terms |= {"valid_from": on} if ":" in str(on) else {"period": str(on)}
        async with self._actor().turn(subject, predicate):
            return (
                await self._actor().perform(self._act("end", subject, predicate, **terms))
            ).ended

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
        require(predicate=predicate)
        found = await self.about(subject, predicate=predicate, as_of=as_of, **terms)
        return found[0] if found else Answer(subject, predicate)

    async def timeline(self, subject: str, predicate: str, **terms: Any) -> Answers[Answer]:
        """Return the answer of each period in the order of time, after that of undated claims."""
        require(predicate=predicate)
        return await self.about(subject, predicate=predicate, valid_at="each", **terms)

    async def about(
        self, subject: str, *, as_of: Time | None = None, **terms: Any
    ) -> Answers[Answer]:
        """Ask for all that is known of a subject."""
        require(subject=subject)
        terms |= {"subject": subject, "as_of": as_of}
        pages = self._reads.pages("/v1/query", **terms)
        return Answers([reader.answer(answer) async for reader, answer in pages])

    async def known(self, prefix: str = "", **terms: Any) -> AsyncIterator[Answer]:
        """Yield all that is known of the subjects under a prefix, in the order of their names.

        `user://1` never matches `user://12`, unless `partial` is true.
        """
        terms |= await find_scope(self._reads, prefix, terms)
        async for reader, answer in self._reads.pages("/v1/query", **terms):
            yield reader.answer(answer)

    def ending_in(self, tail: str, **terms: Any) -> AsyncIterator[Answer]:
        """Yield all that is known of subjects that end in these segments, like `tls/verify`."""
        require(tail=tail)
        return self.known(tail=tail, **terms)

    async def table(self, prefix: str = "", *, columns: Sequence[str] = (), **terms: Any) -> Table:
        """Return the values that hold, with a row for each subject and period.

        `terms` are others of `GET /v1/table`, such as `where="elevation > 3000 m"`, `order`,
        `limit`, `valid_at`, `marks` and `sources`.
        """
        terms |= await find_scope(self._reads, prefix, terms)
        return await Table.read(self._reads, columns, terms)

    async def count(self, prefix: str = "", **terms: Any) -> int:
        """Count the rows of `table`."""
        terms |= await find_scope(self._reads, prefix, terms)
        return int((await count_rows(self._reads, terms))["rows"])

    async def count_by(self, column: str, prefix: str = "", **terms: Any) -> Counter[Any]:
        """Count the rows of `table` for each value of a column; `None` counts those without."""
        require(column=column)
        terms |= await find_scope(self._reads, prefix, terms)
        return await count_groups(self._reads, column, terms)

    async def search(self, words: str, *, limit: int = 10, **terms: Any) -> Answers[Answer]:
        """Find questions by the words of their claims, and with `embed` also by meaning."""
        meaning: dict[str, Any] = self._meaning_terms | {"vector": []}
        if self.embed and words.strip():
            meaning["vector"] = await self._vector_or_warn(words, "the search goes by words alone")
        return await find_by_words(self._reads, words, meaning, limit, terms)

    async def similar(
        self,
        text: str | Sequence[float],
        *,
        limit: int = 10,
        similarity: float | None = None,
        **terms: Any,
    ) -> Answers[Answer]:
        """Find questions by what their claims mean, the nearest first. It needs `embed`."""
        if not self.embed:
            raise ValueError("this memory has no `embed`, which makes vectors of texts")
        vector = await self._vector(text) if isinstance(text, str) else to_vector(text)
        terms |= {} if similarity is None else {"similarity": str(similarity)}
        return await find_by_meaning(self._reads, vector, limit, self._meaning_terms | terms)

    async def embed_missing(self, prefix: str = "", *, partial: bool = False) -> int:
        """Add a vector to each claim that has none of this model. Return how many were added."""
        if not self._model or not isinstance(self.embed, Embedder):
            raise ValueError("the `embed` of this memory names no model: pass an `Embedder`")
        scope = await find_scope(self._reads, prefix, {"partial": partial})
        return await VectorJob(self._nodes, self._actor(), self.key, self.embed).run(scope)

    async def history(
        self, subject: str, predicate: str | None = None, **terms: Any
    ) -> Answers[Claim]:
        """Return all that was ever said, the latest first, and why it counts no more."""
        question = {"subject": subject} | ({} if predicate is None else {"predicate": predicate})
        require(**question)
        asked = with_defaults(terms, lens="none", valid_at="any") | question
        pages = self._reads.pages("/v1/query", **asked)
        claims = [claim async for reader, one in pages for claim in reader.history(one)]
        is_narrow = any(
            terms.get(it) for it in ("valid_at", "quarantined", "vector", "visual_hash")
        )
        if is_narrow or not any(it.valid_from or it.valid_to for it in claims):
            return Answers(claims)
        # A claim on one period does not replace those on the others.
        periods = self._reads.pages("/v1/query", **asked | {"valid_at": "each", "limit": None})
        counting = {claim["id"] async for _, one in periods for claim in one["candidates"]}
        return Answers(
            replace(it, state="counts", why_not="") if it.id in counting else it for it in claims
        )

    async def contested(
        self, prefix: str = "", *, limit: int = 20, **terms: Any
    ) -> Answers[Conflict]:
        """Return the open questions on which agents disagree, conflicts of substance first.

        `terms` are others of `GET /v1/skeptic`, such as `kind="spelling"` and `tolerance`.
        """
        terms |= await find_scope(self._reads, prefix, terms)
        terms = {"open": "questions"} | with_defaults(terms, valid_at="each")
        worst = self._reads.pages("/v1/skeptic", **terms, ranked=True, limit=limit)
        return Answers([reader.conflict(answer) async for reader, answer in worst])

    async def forget(
        self,
        subject: str,
        predicate: str | None = None,
        value: Values | None = None,
        *,
        reason: str = "",
        aliases: str = "follow",
        **terms: Any,
    ) -> int:
        """Take back what this agent said of a subject, or of a property or value of it.

        The claims of others stay. With `aliases="ignore"`, so do those under other names.
        `terms` are `period` and `unit`. Return how many claims were taken back.
        """
        terms |= {} if value is None else {"value": value}
        async with self._actor().turn(subject, predicate):
            act = self._act("forget", subject, predicate, reason=reason, aliases=aliases, **terms)
            done = await self._actor().perform(act)
        return max(done.retracted, done.ended)

    async def feed(
        self, prefix: str = "", *, start: Time = "now", follow: bool = True, **terms: Any
    ) -> AsyncIterator[Claim]:
        """Yield each claim as it comes, also while nodes fail. Its signatures are checked here.

        `start` is a time, or `start` for everything. Without `follow` it ends when all is told.
        """
        terms |= await find_scope(self._reads, prefix, terms)
        terms = {"kind": "assertion", "follow": str(follow).lower()} | terms
        if terms["kind"] != "assertion":
            raise ValueError("a feed yields claims: other kinds of records need `GET /v1/feed`")
        async with aclosing(
            follow_claims(self._nodes, self._names, to_time(start), terms)
        ) as claims:
            async for claim in claims:
                yield claim

    async def now(self) -> str:
        """Return the time of the cluster, as `as_of` and `feed` take it."""
        return await cluster_time(self._nodes)

    async def close(self) -> None:
        """Send what waits, and close all connections."""
        await self._actor().writes.flush()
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

    def _act(self, kind: str, subject: str, predicate: str | None, **fields: Any) -> Act:
        act = Act(kind, subject, predicate, **fields)
        act.request |= {"agent": self.key.id, "now": self._clock.next_ms(subject, predicate or "")}
        return act

    async def _state(
        self, kind: str, subject: str, predicate: str, value: Values, fields: dict[str, Any]
    ) -> Receipt:
        """Carry out an act that states values."""
        values, meaning = to_values(value), fields.pop("meaning", None)
        signed, check = fields.pop("signed", False), fields.pop("check", True)
        if signed and len(values) > 1:
            raise ValueError("a signed receipt is for one value")
        actor = self._actor()
        dating = (fields.get(name) for name in ("period", "valid_from", "valid_to"))
        is_unread = kind == "say" and not check and all(it in (None, "all") for it in dating)
        async with nullcontext() if is_unread else actor.turn(subject, predicate):
            act = self._act(kind, subject, predicate, value=values, **fields)
            act.request |= {"list": True} if _is_list(value) else {}
            shared = meaning if isinstance(meaning, str) else None
            meanings = [meaning] * len(values) if isinstance(meaning, str | None) else meaning
            texts = list(zip(values, meanings, strict=True))

            async def vector(at: int, stated: Value) -> list[float] | None:
                one, meant = texts[at] if at >= 0 else (stated, shared)
                text = f"{subject} {predicate} {one}"
                if self._model:
                    text = nfc(f"{subject} {predicate} {to_text(stated)}")
                text = text if meant is None else meant
                return await self._vector_or_warn(text, _NO_VECTOR) if text else None

            act.model = self._model
            act.vector = vector if self.embed and "vector" not in act.extras else None
            done = await (actor.say_unread if is_unread else actor.perform)(act, signed=signed)
        await until_past(act.request["now"])
        if "outlasting" in done.drafts["effect"]:
            warnings.warn(done.drafts["effect"]["explanation"], stacklevel=3)
        valid_at = done.drafts.get("valid_at")
        question = {"subject": subject, "predicate": predicate, "valid_at": valid_at}
        return await self._checked(done.receipt(), question) if check else done.receipt()

    async def _checked(self, receipt: Receipt, question: dict[str, Any]) -> Receipt:
        """Add whether the claims hold. The write stands even if they cannot be read."""
        ids = set(receipt.ids)
        with suppress(ValueError, StemeError):
            for claims in (len(ids) + _CHECKED_CLAIMS, None):
                reply = await self._reads.page("/v1/query", question | {"claims": claims})
                for told in reply["result"]["answers"]:
                    answer = self._reads.reader(reply).answer(told)
                    counted = {claim.id for claim in answer.claims}
                    if ids <= counted | {one["claim"]["id"] for one in told["excluded"]}:
                        held = counted - {claim.id for claim in answer.overruled}
                        repeated = (it for it in told["excluded"] if it["reason"] == "repeated")
                        held |= {one["claim"]["id"] for one in repeated}
                        return replace(receipt, holds=ids <= held, answer=answer)
        return receipt

    def _actor(self) -> Actor:
        loop = asyncio.get_running_loop()
        if loop not in self._actors:
            forget_closed(self._actors)
            self._actors[loop] = Actor(self._nodes, self.key)
        return self._actors[loop]

    @property
    def _model(self) -> str | None:
        return self.embed.model if isinstance(self.embed, Embedder) else None

    @property
    def _meaning_terms(self) -> dict[str, Any]:
        similarity = self.embed.similarity if isinstance(self.embed, Embedder) else SIMILARITY
        return {"model": self._model, "similarity": str(similarity)}

    async def _vector_or_warn(self, text: str, consequence: str) -> list[float]:
        """Return no numbers if a named model fails, since its vectors can be added later."""
        try:
            return await self._vector(text)
        except EmbeddingError as error:
            warnings.warn(f"{consequence}: {error}", stacklevel=2)
            return []

    async def _vector(self, text: str) -> list[float]:
        """Have the model look at a text, one after the other, while everything else goes on."""
        assert self.embed
        async with self._actor().embedding:
            return to_vector(await asyncio.to_thread(self.embed, text))


def _local_model() -> Callable[[str], Iterable[float]]:
    from stemedb.local_model import LocalModel  # noqa: PLC0415, it needs an extra

    return LocalModel()


def _is_list(value: object) -> bool:
    return not isinstance(value, Value) and getattr(value, "ndim", 1) > 0

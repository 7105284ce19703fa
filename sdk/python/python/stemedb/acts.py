"""Acts: a node drafts their records, which are checked, signed and sent from here."""

from __future__ import annotations

import asyncio
import json
from contextlib import suppress
from dataclasses import dataclass, field
from typing import TYPE_CHECKING, Any

from stemedb import _model
from stemedb.answers import Period, Receipt
from stemedb.errors import RefusedError, StemeError, UnavailableError
from stemedb.scopes import require
from stemedb.signing import refusing, sign
from stemedb.values import Value, from_object, nfc, to_ms, to_object, to_values
from stemedb.writes import WriteQueue
from stemedb.zone import local_zone

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable

    from stemedb.keys import AgentKey
    from stemedb.nodes import Nodes

_TIMES = ("timestamp", "valid_from", "valid_to")
_TERMS = ("period", "reason", "confidence", "source_class", "lifecycle", "aliases", "adopt")
_TURNS = 64
_MODEL_MARK, _NO_MODEL = "stemedb.model", "none"
_DRAFTS = "/v1/acts?marks=true"


class Act:
    """What a caller asks for: the `request` to a node, and the `extras` of its claims."""

    request: dict[str, Any]
    vector: Callable[[int, Value], Awaitable[list[float] | None]] | None = None
    """Makes the vector of a value, by its place in the act. That of an adopted one is negative."""
    model: str | None = None
    """The name of the model behind `vector`."""

    def __init__(self, kind: str, subject: str, predicate: str | None, **fields: Any) -> None:
        """Sort out `fields`: the `value`, the terms of the act, and further fields of claims."""
        require(subject=subject)
        if kind != "forget" or predicate is not None:
            require(predicate=predicate)
        values = to_values(fields.pop("value")) if "value" in fields else []
        if isinstance(period := fields.get("period"), Period):
            fields.update(period=period.label, valid_from=period.start, valid_to=period.end)
        fields = {name: one for name, one in fields.items() if one is not None}
        if isinstance(fields.get("index"), str):
            raise TypeError("index: expected True or False")
        self.is_hidden = not fields.pop("index", True)
        """Whether no model may ever see the claims."""
        fields |= {name: to_ms(name, fields[name]) for name in _TIMES if name in fields}
        unit = fields.pop("unit", fields.get("meta", {}).get("unit"))
        terms = {name: fields.pop(name) for name in (*_TERMS, *_TIMES) if name in fields}
        terms |= {"act": kind, "subject": subject} | ({"predicate": predicate} if predicate else {})
        self.request = {name: nfc(it) if isinstance(it, str) else it for name, it in terms.items()}
        if values:
            self.request["values"] = [_stated(one, unit) for one in values]
        self.extras = fields
        if kind in ("remove", "end", "forget") and (unknown := sorted(fields.keys() - {"meta"})):
            raise TypeError(f"{kind} takes no argument {unknown[0]!r}")

    async def completed(self, draft: dict[str, Any], adopted: int) -> dict[str, Any]:
        """Return a drafted claim with the caller's own fields."""
        record = draft["record"]
        body: dict[str, Any] = record | self.extras
        stated = from_object(record["object"])
        if self.is_hidden:
            body["meta"] = body.get("meta", {}) | {_MODEL_MARK: _NO_MODEL}
        elif self.vector and (vector := await self.vector(draft["value"] - adopted, stated)):
            body["vector"] = vector
            if self.model:
                body["meta"] = body.get("meta", {}) | {_MODEL_MARK: self.model}
        meta = record.get("meta", {}) | body.pop("meta", {})
        return body | {"meta": meta} if meta else body


@dataclass
class Outcome:
    """What came of an act."""

    drafts: dict[str, Any] = field(default_factory=dict)
    """The node's first reply."""
    receipts: list[dict[str, Any]] = field(default_factory=list)
    retracted: int = 0
    """How many claims of the named values were retracted; without values, of any."""
    ended: int = 0
    """How many of the agent's claims counted before, and do no more."""

    def receipt(self) -> Receipt:
        """Return that of the new claims or, if none was needed, of those that were there."""
        results = self.receipts or self.drafts["effect"]["kept"]["claims"]
        stamps = (result["received_at"] for result in results)
        return Receipt(
            ids=tuple(result["id"] for result in results),
            received_at=max(stamps, key=lambda stamp: tuple(map(int, stamp.split(".")))),
            copies=min(result.get("copies", 1) for result in results),
            signed_by=tuple(results[0].get("signed_by", ())),
            # A list is in two zones only if each of its values is.
            ack=min((result.get("ack") for result in results), key=lambda ack: ack == "zones"),
        )


class Actor:
    """Carries out the acts of one agent in one event loop."""

    def __init__(self, nodes: Nodes, key: AgentKey) -> None:
        """Begin without acts."""
        self._nodes, self._key = nodes, key
        self._turns = [asyncio.Lock() for _ in range(_TURNS)]
        self.writes = WriteQueue(nodes)
        self.embedding = asyncio.Lock()
        self._has_marks: bool | None = None
        self._first_act = asyncio.Lock()

    def turn(self, subject: str, predicate: str | None) -> asyncio.Lock:
        """Acts read before they write, so those on one question take turns."""
        return self._turns[hash((nfc(str(subject)), nfc(str(predicate or "")))) % _TURNS]

    async def perform(self, act: Act, *, signed: bool = False) -> Outcome:
        """Carry out an act. A large one takes several rounds."""
        request, done, before = act.request, Outcome(), None
        has_bounds = "valid_from" in request or "valid_to" in request
        if isinstance(period := request.get("period"), str) and not has_bounds:
            request = request | {"period": _model.period_name(period, request["now"], local_zone())}
        while True:
            drafts = await self._drafts(request)
            with refusing(request):
                _model.check_act(json.dumps(request), json.dumps(drafts))
            progress = (drafts.get("cursor"), drafts["retractions"][:1], drafts.get("originals"))
            if progress == before:
                raise StemeError("the node drafts the same records again")
            await self._send(act, drafts, done, signed=signed)
            if "cursor" not in drafts:
                return done
            request, before = request | {"cursor": drafts["cursor"]}, progress

    async def say_unread(self, act: Act, *, signed: bool) -> Outcome:
        """Draft with the code of the nodes, which saves a request but sees no earlier claim."""
        async with self._first_act:
            if self._has_marks is None:  # only a node knows whether its cluster accepts marks
                with suppress(RefusedError):  # a node without acts still takes the claims
                    await self._drafts(act.request)
        with refusing(act.request):
            drafts = json.loads(_model.draft_unread(json.dumps(act.request), bool(self._has_marks)))
        return await self._send(act, drafts, Outcome(), signed=signed)

    async def _drafts(self, request: dict[str, Any]) -> Any:
        """Have a node draft an act. A `say` that cannot spare the periods is about all time."""
        try:
            drafts = await self._nodes.get(_DRAFTS, request, in_body=True, current=True)
        except RefusedError as error:
            if request["act"] != "say" or "period" in request or "periods" not in error.problem:
                raise
            drafts = await self._drafts(request | {"period": "all"})
            # A decision on one period must not become one on all time.
            if {"valid_from", "valid_to"} & set(drafts.get("follows") or ()):
                raise
        if drafts["claims"]:
            self._has_marks = drafts.get("marks", False)
        return drafts

    async def _send(self, act: Act, drafts: Any, done: Outcome, *, signed: bool) -> Outcome:
        if (act.model or act.is_hidden) and not drafts.get("marks"):
            # Before format version 4, a claim cannot name a model.
            act.vector, act.is_hidden = None, False
        adopted = len(drafts.get("adopted", ()))
        for meta in (one["record"].get("meta", {}) for one in drafts["claims"]):
            if "basis" in drafts and "decision" in meta:
                meta["basis"] = drafts["basis"]
        claims = [sign(await act.completed(one, adopted), self._key) for one in drafts["claims"]]
        retractions = [sign(one["record"], self._key) for one in drafts["retractions"]]
        write = self._write_signed if signed else self.writes.write
        stored = zip(drafts["claims"], await asyncio.gather(*map(write, claims)), strict=True)
        done.receipts += [receipt for draft, receipt in stored if not draft.get("repeated")]
        await asyncio.gather(*map(self.writes.write, retractions))
        named = [one["object"] for one in act.request.get("values", ())]
        targets = (it["target"]["object"] for it in drafts["retractions"] if not it.get("repeated"))
        done.retracted += sum(not named or target in named for target in targets)
        done.ended += drafts["effect"]["ended"]["count"]
        done.drafts = done.drafts or drafts
        return done

    async def _write_signed(self, claim: str) -> Any:
        stored = await self._nodes.post(
            "/v1/assert", claim, signed="true", **self._nodes.write_terms
        )
        if not stored.get("signed_by"):
            raise UnavailableError("the claim is stored, but no node signed for it: say it again")
        return stored


def _stated(value: Value, unit: str | None) -> dict[str, Any]:
    return {"object": to_object(value), **({"unit": nfc(unit)} if unit else {})}

"""What a memory answers."""

from __future__ import annotations

import json
import re
from collections import defaultdict
from dataclasses import asdict, dataclass, field, fields, replace
from functools import cache
from itertools import chain
from typing import TYPE_CHECKING, Any, Generic, TypeVar

from stemedb.values import Value, from_ms, from_object

if TYPE_CHECKING:
    from collections.abc import Iterator, Mapping
    from datetime import datetime

    import pandas as pd

    from stemedb.keys import LocalNames

_SHORT_ID = 8
_DATETIME_MS = range(-62_135_596_800_000, 253_402_300_800_000)
_NOBODY = "There are no claims on that."
_AGENT = re.compile(r"“[^”]*”|agent ([0-9a-f]{8})\b")
_ACTING = re.compile(r"[\x00-\x1f\x7f-\x9f\u061c\u200e\u200f\u2028-\u202e\u2066-\u2069]")


def _line(text: str) -> str:
    """Escape what would begin a line, move the cursor or turn the direction of the text."""
    return _ACTING.sub(lambda found: ascii(found[0])[1:-1], text)


def _question(asked: Answer | Conflict) -> str:
    return f"{asked.subject} {asked.predicate}{f', {asked.period.label}' if asked.period else ''}"


def _quantity(stated: Claim | Position) -> str:
    return f"{stated.value} {stated.unit}" if stated.unit else f"{stated.value}"


def _percent(share: float, *, is_certain: bool) -> str:
    """Return a share that reads as 100% only if nothing speaks against it."""
    text = f"{share:.0%}"
    return "over 99%" if text == "100%" and not is_certain else text


@dataclass(frozen=True, slots=True)
class Period:
    """A period of validity. An act takes it as its `period`."""

    label: str
    start: datetime | None
    end: datetime | None
    """The first moment after it."""
    valid_at: str
    """A moment in it, as `ask` takes one."""


@dataclass(frozen=True, slots=True)
class Claim:
    """What an agent says, or several who signed it together."""

    id: str
    subject: str
    predicate: str
    value: Value
    agents: tuple[str, ...]
    """The ids of its authors."""
    who: str
    """Its authors, by their names."""
    said_at: datetime
    """When its authors say it."""
    received_at: str
    """When the cluster took it: `as_of` takes this, and then knows the claim."""
    confidence: float
    source: str = ""
    """The title of the source that it rests on."""
    similarity: float | None = None
    """Of a search by meaning, how near it is, up to 1."""
    state: str = "counts"
    """In a history `counts`, or what became of it: `outdated`, `retracted` and others."""
    why_not: str = ""
    """The same as a sentence."""
    record: tuple[int, int] | None = None
    """If the cluster has learned it: its author agrees with so many answers, of so many."""
    unit: str = ""
    """The unit of a number: its own, else that of its predicate."""
    position: int | None = None
    """Its place in its author's list, from 0."""
    added_at: datetime | None = None
    """When it was added to a list, if it was."""
    valid_from: datetime | None = None
    valid_to: datetime | None = None
    stated_subject: str = ""
    """The subject as the claim names it, if that is an alias of `subject`."""
    stated_predicate: str = ""
    """The same for `predicate`."""
    checked: tuple[int, int] | None = None
    """If gold standards have checked its author: it was right so often, of so many."""
    keys: tuple[str, ...] = field(default=(), repr=False, compare=False)
    """The keys that signed it. A linked key differs from its identity in `agents`."""

    def __str__(self) -> str:
        """Return the value, who says so and when."""
        when = self.added_at or self.said_at
        said = f"{_quantity(self)} ({self.who}, {when:%Y-%m-%d %H:%M} UTC)"
        return _line(f"{said}: {self.why_not}" if self.why_not else said)


@dataclass(frozen=True, slots=True)
class Decision:
    """What curators decided on a question."""

    reason: str
    curators: tuple[str, ...]
    """Their names."""
    is_gold: bool
    """Whether it is a gold standard."""
    challenged: bool
    """Whether a claim disagrees that came later."""
    sources_changed: bool = False
    """Whether a source states something else than when the curators decided."""

    def __str__(self) -> str:
        """Return who decided, and why."""
        why = f": {self.reason}" if self.reason else ""
        since = "; the sources have changed since" if self.sources_changed else ""
        since += "; a later claim disagrees" if self.challenged else ""
        return _line(f"decided by {' and '.join(self.curators)}{why}{since}")


@dataclass(frozen=True, slots=True)
class Spread:
    """How numbers lie around their median."""

    min: float
    lower_quartile: float
    upper_quartile: float
    max: float


@dataclass(frozen=True, slots=True)
class Answer:
    """What holds on a question, who supports it and who opposes it. False if there is no claim."""

    subject: str
    predicate: str
    why: str = _NOBODY
    winner: Claim | None = None
    beside: tuple[Claim, ...] = ()
    """Other values that hold as well."""
    overruled: tuple[Claim, ...] = ()
    """The claims that oppose what holds."""
    supporting: tuple[Claim, ...] = ()
    """The other claims of a value that holds, also in other spellings."""
    positions: tuple[Position, ...] = ()
    """Each value with its claims, the best first."""
    confidence: float | None = None
    confidence_kind: str = ""
    """`share`, `stated`, `decided`, or `probability` where gold has calibrated it."""
    tie: bool = False
    """Whether another value has as much support."""
    conflict_kind: str = ""
    """`spelling`, `near_numbers` or `substance`, if the values differ."""
    decision: Decision | None = None
    spread: Spread | None = None
    """That of a median."""
    match: Claim | None = None
    """Of a search, the claim that matched. It may be overruled."""
    guessed: bool = False
    """Of a search, whether the match rests on a prefix or a misspelling."""
    period: Period | None = None
    """In a timeline or a search, when it holds; none for the answer of the undated claims."""
    ordered: bool = False
    """Whether the order of `values` counts, or they are a set."""
    rule: str = ""
    """The id of the curators' rule, if that has chosen the winner or joined synonyms."""
    _listed: tuple[Claim, ...] = field(default=(), repr=False)
    _outranks: bool = field(default=False, repr=False)
    """Whether some value has no part in the shares, since only weaker tiers state it."""

    @property
    def value(self) -> Value | None:
        """The value that holds."""
        return self.winner.value if self.winner else None

    @property
    def unit(self) -> str:
        """The unit of the value that holds, if it has one."""
        return self.winner.unit if self.winner else ""

    @property
    def values(self) -> list[Value]:
        """All values that hold side by side, those of a list in its order."""
        return [claim.value for claim in self._held]

    @property
    def claims(self) -> tuple[Claim, ...]:
        """The claims that hold, those that support them, and those that were overruled."""
        return (*self._held, *self.supporting, *self.overruled)

    @property
    def _held(self) -> tuple[Claim, ...]:
        return self._listed or tuple(filter(None, (self.winner, *self.beside)))

    def __bool__(self) -> bool:
        """Whether anything holds."""
        return self.winner is not None

    def __str__(self) -> str:
        """Return the answer for people."""
        lines = [_question(self)]
        lines += [f"  holds: {claim}" for claim in self._held]
        lines += [f"  supports: {claim}" for claim in self.supporting]
        lines += [f"  overruled: {claim}" for claim in self.overruled]
        lines += [f"  {line}" for line in (self.why, *self._remarks())]
        return "\n".join(map(_line, lines))

    def _remarks(self) -> Iterator[str]:
        if self.decision:
            yield str(self.decision)
        if self.tie:
            yield "a tie: another value has as much support"
        if self.spread:
            yield f"the middle half: {self.spread.lower_quartile} to {self.spread.upper_quartile}"
        if self.confidence is not None and self.confidence_kind in {"share", "probability"}:
            is_share = self.confidence_kind == "share"
            is_certain = is_share and (self._outranks or not self.overruled)
            part = _percent(self.confidence, is_certain=is_certain and self.confidence == 1)
            scope = " in the strongest tier" if is_share and self._outranks else ""
            yield f"confidence: a {self.confidence_kind} of {part}{scope}"


@dataclass(frozen=True, slots=True)
class Position:
    """A value, and who holds it."""

    value: Value
    share: float
    """The part of all authors that hold it, by their weight."""
    claims: tuple[Claim, ...]
    variants: tuple[Value, ...] = ()
    """Other spellings and near numbers that count as this value."""
    unit: str = ""
    """The unit of a number."""


@dataclass(frozen=True, slots=True)
class Conflict:
    """A question on which agents disagree."""

    subject: str
    predicate: str
    score: float
    """From 0, all state the same, to 1."""
    positions: tuple[Position, ...]
    kind: str = ""
    """`spelling`, `near_numbers` or `substance`."""
    decision: Decision | None = None
    period: Period | None = None
    """That of the question's worst conflict."""

    def __str__(self) -> str:
        """Return the values with their shares."""
        is_alone = len(self.positions) == 1
        values = ", ".join(
            f"{_quantity(one)} ({_percent(one.share, is_certain=is_alone)})"
            for one in self.positions
        )
        return _line(f"{_question(self)}: {values}")


@dataclass(frozen=True, slots=True)
class Receipt:
    """What came of a claim."""

    ids: tuple[str, ...]
    """The id of each value that was said."""
    received_at: str
    """When the cluster took it: `as_of` takes this, too."""
    copies: int
    """On how many disks it is, at least."""
    signed_by: tuple[dict[str, Any], ...] = field(default=(), repr=False)
    """With `signed=True`, the nodes that have it on their disks, each with its signature."""
    holds: bool | None = field(default=None, compare=False)
    """Whether all that was said holds now. `None` if that was not checked or cannot be read."""
    answer: Answer | None = field(default=None, repr=False, compare=False)
    """The answer to the question after the write."""
    ack: str | None = field(default=None, repr=False, compare=False)
    """Where the copies are: `zones`, `local` or `nodes`. `None` with one zone, or with no write."""

    def __str__(self) -> str:
        """Return whether the claim holds, and if not, who holds what."""
        if self.holds is None:
            return "stored"
        if self.holds:
            return "stored, and it holds"
        return f"stored, but it does not hold: {self.answer}"

    @property
    def id(self) -> str:
        """The id of the claim."""
        return self.ids[0]

    def to_json(self) -> str:
        """Return a signed receipt as a file has it that `stemedb record verify --bundle` reads."""
        receipt = {"id": self.id, "received_at": self.received_at, "signed_by": self.signed_by}
        return json.dumps(receipt, indent=2)


Answered = TypeVar("Answered", Claim, Answer, Conflict)


class Answers(list[Answered], Generic[Answered]):
    """A list that also makes a table."""

    index_behind: bool = False
    """Of a search, whether it may lack the latest claims."""

    def to_dataframe(self) -> pd.DataFrame:
        """Return a row a claim. It needs pandas."""
        import pandas as pd  # noqa: PLC0415

        rows = list(self._rows())
        names = [*(one.name for one in fields(Claim)), "holds", "share"]
        return pd.DataFrame(rows, columns=None if rows else names)

    def _rows(self) -> Iterator[dict[str, Any]]:
        for one in self:
            if isinstance(one, Claim):
                yield asdict(one)
            elif isinstance(one, Answer):
                for claim in one.claims:
                    yield asdict(claim) | {"holds": claim not in one.overruled}
            else:
                for position in one.positions:
                    for claim in position.claims:
                        yield asdict(claim) | {"share": position.share}


class Reader:
    """Reads the answers of a node, with the names that agents and sources have."""

    def __init__(
        self, names: LocalNames | Mapping[str, str], meta: Mapping[str, Any] | None = None
    ) -> None:
        """`names` are those that are known here; `meta` is that of the answer."""
        self._known = cache(names.get)
        self._agents: Mapping[str, str] = (meta or {}).get("agents", {})
        self._sources: Mapping[str, Any] = (meta or {}).get("sources", {})

    def claim(
        self,
        about: Mapping[str, Any],
        claim: Mapping[str, Any],
        excluded: Mapping[str, str] | None = None,
    ) -> Claim:
        """Read a claim. `about` has its subject and predicate, `excluded` why it does not count."""
        why_not = excluded or {"reason": "counts", "explanation": ""}
        agents = tuple(claim["authors"])
        source = self._sources.get(claim.get("source_hash", ""), {})
        record = claim.get("reliability")
        is_addition = claim.get("statement") == "addition"
        checked = record and record.get("checked")
        return Claim(
            id=claim["id"],
            subject=about["subject"],
            predicate=about["predicate"],
            value=from_object(claim["object"]),
            agents=agents,
            who=" and ".join(self._name(self._known_key(claim, agent)) for agent in agents),
            said_at=from_ms(claim["timestamp"]),
            received_at=claim.get("received_at", ""),
            confidence=claim["confidence"],
            source=source.get("title", ""),
            similarity=claim.get("similarity"),
            state=why_not["reason"],
            why_not=why_not["explanation"],
            record=(record["right"], record["of"]) if record else None,
            unit=claim.get("unit", ""),
            position=_meta_number(claim, "position"),
            added_at=_time(claim["timestamp"] if is_addition else _meta_number(claim, "added")),
            valid_from=_time(claim.get("period", claim).get("valid_from")),
            valid_to=_time(claim.get("period", claim).get("valid_to")),
            stated_subject=claim.get("stated_subject", ""),
            stated_predicate=claim.get("stated_predicate", ""),
            checked=(checked["right"], checked["of"]) if checked else None,
            keys=tuple(claim.get("signed_by") or agents),
        )

    def answer(self, answer: Mapping[str, Any]) -> Answer:
        """Read what a lens decided."""
        if "runners_up" not in answer:
            raise ValueError(
                "this lens decides nothing: `history` and `contested` show what is said"
            )
        winner = answer["winner"]
        best = [winner, *answer.get("beside", ())] if winner else []
        held = answer.get("held", best)
        ids = {claim["id"] for claim in held}
        others = [claim for claim in [*best, *answer["runners_up"]] if claim["id"] not in ids]
        read = {claim["id"]: self.claim(answer, claim) for claim in [*held, *others]}
        rows = defaultdict[int | None, list[Claim]](list)
        for claim in [*held, *others]:
            rows[claim.get("value_row")].append(read[claim["id"]])
        spread = answer.get("spread")
        weighed = [value.get("share") is not None for value in answer.get("values", ())]
        return Answer(
            subject=answer["subject"],
            predicate=answer["predicate"],
            why=self._with_names(answer["explanation"], [*held, *others]),
            winner=read[winner["id"]] if winner else None,
            beside=tuple(read[claim["id"]] for claim in held if claim["id"] != winner["id"]),
            overruled=tuple(read[claim["id"]] for claim in others if not _supports(claim, best)),
            supporting=tuple(read[claim["id"]] for claim in others if _supports(claim, best)),
            positions=tuple(
                _position(value, rows[row]) for row, value in enumerate(answer.get("values", ()))
            ),
            confidence=answer.get("confidence"),
            confidence_kind=answer.get("confidence_kind") or "",
            tie=bool(answer.get("tie")),
            conflict_kind=answer.get("conflict_kind", ""),
            decision=self._decision(answer),
            spread=Spread(*(spread[one.name] for one in fields(Spread))) if spread else None,
            period=read_period(answer),
            ordered=answer.get("ordered", False),
            rule=answer.get("rule", ""),
            _listed=tuple(read[claim["id"]] for claim in held),
            _outranks=any(weighed) and not all(weighed),
        )

    def hit(self, hit: Mapping[str, Any]) -> Answer:
        """Read the answer of a search hit, with the claim that matched."""
        whole = hit["answer"]
        if "similarity" in hit and (winner := whole.get("winner")):
            lists = (whole.get(name, ()) for name in ("beside", "held", "runners_up"))
            for claim in chain([winner], *lists):
                if claim["id"] in {hit["claim"], winner["id"]}:
                    claim["similarity"] = hit["similarity"]
        answer = self.answer(whole)
        match = next((claim for claim in answer.claims if claim.id == hit["claim"]), None)
        return replace(answer, match=match, guessed=hit.get("guessed", False))

    def history(self, answer: Mapping[str, Any]) -> list[Claim]:
        """Read all that was said, the latest first."""
        claims = [self.claim(answer, claim) for claim in answer["candidates"]]
        claims += [self.claim(answer, one["claim"], one) for one in answer["excluded"]]
        return sorted(claims, key=lambda claim: claim.added_at or claim.said_at, reverse=True)

    def conflict(self, answer: Mapping[str, Any]) -> Conflict:
        """Read on what agents disagree."""
        conflict = answer["conflict"]
        return Conflict(
            subject=answer["subject"],
            predicate=answer["predicate"],
            score=conflict["score"] or 0.0,
            positions=tuple(
                _position(one, [self.claim(answer, claim) for claim in one["claims"]])
                for one in conflict["values"]
            ),
            kind=conflict.get("kind", ""),
            period=read_period(answer),
            decision=self._decision(answer),
        )

    def _decision(self, answer: Mapping[str, Any]) -> Decision | None:
        if not (decision := answer.get("decision")):
            return None
        return Decision(
            reason=decision.get("reason") or "",
            curators=tuple(map(self._name, decision["curators"])),
            is_gold=decision["kind"] == "gold_standard",
            challenged=decision["challenged"],
            sources_changed=decision.get("sources_changed", False),
        )

    def _with_names(self, explanation: str, claims: list[Any]) -> str:
        """Put the names that are known here in place of short ids, except in quoted values."""
        authors = ((claim, agent) for claim in claims for agent in claim["authors"])
        agents = {agent[:_SHORT_ID]: self._known_key(claim, agent) for claim, agent in authors}
        return _AGENT.sub(
            lambda found: (found[1] in agents and self._known(agents[found[1]])) or found[0],
            explanation,
        )

    def _known_key(self, claim: Mapping[str, Any], agent: str) -> str:
        """Return the key that signed for an identity, if only that key has a name here."""
        signer, *others = claim.get("signed_by") or [agent]
        is_named = signer != agent and not others and not self._known(agent) and self._known(signer)
        return str(signer) if is_named else agent

    def _name(self, agent: str) -> str:
        """Return the name of an agent, with the key of a stranger, who may take any name."""
        if known := self._known(agent):
            return known
        short = f"{agent[:_SHORT_ID]}…"
        own = self._agents.get(agent)
        return f"{own} ({short})" if own else short


def read_period(answer: Mapping[str, Any]) -> Period | None:
    """Return the period of an answer or a row, if it has one."""
    if not (told := answer.get("period")):
        return None
    start, end = _time(told.get("valid_from")), _time(told.get("valid_to"))
    return Period(told["label"], start, end, told["valid_at"])


def _time(ms: int | None) -> datetime | None:
    """Return an optional time. One that no `datetime` holds is as good as none."""
    return from_ms(ms) if ms is not None and ms in _DATETIME_MS else None


def _meta_number(claim: Mapping[str, Any], key: str) -> int | None:
    text = claim.get("meta", {}).get(key, "")
    return int(text) if text.isascii() and text.isdecimal() else None


def _supports(claim: Mapping[str, Any], held: list[Any]) -> bool:
    """Whether a claim agrees with one that holds. Under lens version 4, equal values do."""
    if stance := claim.get("stance"):
        return bool(stance == "supporting")
    return any(one["object"] == claim["object"] for one in held)


def _position(value: Mapping[str, Any], claims: list[Claim]) -> Position:
    return Position(
        value=from_object(value["object"]),
        share=value.get("share") or 0.0,
        claims=tuple(claims),
        variants=tuple(map(from_object, value.get("variants", ()))),
        unit=value.get("unit", ""),
    )

"""Lists: one claim for each value, all with the same timestamp.

A value that is added later takes that timestamp too. So the others keep their votes and vectors,
and concurrent additions all stay. `stemedb mcp` and the JavaScript module follow the same rules.
"""

from __future__ import annotations

from collections import defaultdict
from typing import TYPE_CHECKING, Any

from stemedb.values import Value, to_object

if TYPE_CHECKING:
    from collections.abc import Mapping, Sequence
    from datetime import datetime

    from stemedb.answers import Claim

POSITION = "position"
"""The key in `meta` of a claim's place in its list, from 0."""
ADDED = "added"
"""That of the time when it joined a list. It also gives a value that is added again a new id."""


def meta_number(claim: Mapping[str, Any], key: str) -> int | None:
    """Return a whole number from the `meta` of a node's claim, which may hold any text."""
    text = claim.get("meta", {}).get(key, "")
    return int(text) if text.isascii() and text.isdecimal() else None


def list_order(claim: Claim) -> tuple[datetime, int, datetime]:
    """Return the sort key of a list's claims. A value that was said alone comes first."""
    position = -1 if claim.position is None else claim.position
    return claim.said_at, position, claim.added_at or claim.said_at


def next_position(claims: Sequence[Claim]) -> int:
    """Return the position after a list, whose claims are in order."""
    return max(len(claims), (claims[-1].position or 0) + 1)


def missing(values: Sequence[Value], listed: Sequence[Value]) -> list[Value]:
    """Return the values that a list lacks, each once."""
    known = {_key(to_object(value)) for value in listed}
    lacking: dict[object, Value] = {}
    for value in values:
        lacking.setdefault(_key(to_object(value)), value)
    return [value for key, value in lacking.items() if key not in known]


def in_list_order(held: list[Any], supporting: list[Any]) -> list[Any]:
    """Return the claims that hold, ordered by the fullest list, with the values that it repeats.

    A node names only the best claim of each value, and these may be of different authors.
    """
    if all(meta_number(claim, POSITION) is None for claim in [*held, *supporting]):
        return held
    by_author = defaultdict[object, list[Any]](list)
    for claim in [*held, *supporting]:
        by_author[*claim["authors"], claim.get("source_hash")].append(claim)
    lists = list(by_author.values())
    if len(held) > 1:
        lists.sort(key=len, reverse=True)
    best = {_row(claim): claim for claim in reversed(held)}
    ordered = []
    for claims in lists:
        new = [claim for claim in sorted(claims, key=_order) if _row(claim) in best]
        ids = {claim["id"] for claim in new}
        chosen = {_row(claim): best[_row(claim)] for claim in new}
        for claim in new:
            leader = chosen[_row(claim)]
            is_first = best.pop(_row(claim), None) is not None
            if leader["id"] not in ids:
                ordered += [leader] if is_first else []
            elif claim is leader or _repeats(claim, leader):
                ordered.append(claim)
    return ordered


def _repeats(claim: Any, other: Any) -> bool:
    """Whether one list has a value twice, and not because two writers added it at once."""
    position = meta_number(claim, POSITION)
    is_elsewhere = position is not None and position != meta_number(other, POSITION)
    return is_elsewhere and claim["timestamp"] == other["timestamp"]


def _order(claim: Any) -> tuple[int, int, int]:
    position = meta_number(claim, POSITION)
    return claim["timestamp"], -1 if position is None else position, meta_number(claim, ADDED) or 0


def _row(claim: Any) -> object:
    """Return what the claims of one value share. A node of an earlier release tells no rows."""
    return claim.get("value_row", _key(claim["object"]))


def _key(stated: Mapping[str, Any]) -> object:
    return stated["type"], stated["value"]

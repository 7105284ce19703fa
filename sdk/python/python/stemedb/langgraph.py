"""A store for LangGraph. An item is a claim: earlier values and their authors stay known.

The namespace `("users", "ada")` is the subject `langgraph://users/ada/`, and the key is the
property. Of several agents the one counts that wrote last. Aliases never join two items.
"""

from __future__ import annotations

import asyncio
import json
import operator
import re
from contextlib import suppress
from typing import TYPE_CHECKING, Any
from urllib.parse import quote, unquote

from langgraph.store import base
from langgraph.store.base import (
    BaseStore,
    GetOp,
    Item,
    ListNamespacesOp,
    MatchCondition,
    Op,
    PutOp,
    Result,
    SearchItem,
    SearchOp,
    get_text_at_path,
)

from stemedb.background import begin, finish
from stemedb.blocking import Memory
from stemedb.embedders import EmbeddingError
from stemedb.errors import StemeError
from stemedb.values import to_json, to_vector

if TYPE_CHECKING:
    from collections.abc import Iterable, Mapping

    from stemedb.answers import Answer

_ROOT = "langgraph://"
_ESCAPED = re.compile(r"[%/\x00-\x1f\x7f-\x9f]")
_TERMS: dict[str, Any] = {"lens": "recency", "aliases": "ignore", "valid_at": "now"}
_DELETED = "null"
"""What stands for an item that was deleted."""
_HITS_MAX = 10_000
_VECTORS_MAX = 16
_COMPARISONS = {
    "$eq": operator.eq,
    "$ne": operator.ne,
    "$gt": operator.gt,
    "$gte": operator.ge,
    "$lt": operator.lt,
    "$lte": operator.le,
}


class StemeStore(BaseStore):
    """Keeps the items of LangGraph in a memory. An item has 64 KiB of JSON at most.

    `search` with a `query` goes by meaning if the memory has `embed`, else by words.
    """

    def __init__(self, memory: Memory | None = None, *, fields: Iterable[str] = ()) -> None:
        """Use this memory, or the default agent's. `fields` are the paths to embed, else all."""
        self._fields = list(fields)
        self._memory = (memory or Memory()).behind

    def batch(self, ops: Iterable[Op]) -> list[Result]:
        """Do all of this, and wait until it is done."""
        return finish(self._do(list(ops)))

    async def abatch(self, ops: Iterable[Op]) -> list[Result]:
        """Do all of this."""
        return await asyncio.wrap_future(begin(self._do(list(ops))))

    async def _do(self, ops: list[Op]) -> list[Result]:
        """Read first, and then write: of several values of one item the last."""
        for op in ops:
            _check(op)
        reads = {place: op for place, op in enumerate(ops) if not isinstance(op, PutOp)}
        read = dict(zip(reads, await asyncio.gather(*map(self._read, reads.values())), strict=True))
        writes = {(op.namespace, op.key): op for op in ops if isinstance(op, PutOp)}
        await asyncio.gather(*map(self._put, writes.values()))
        return [read.get(place) for place in range(len(ops))]

    async def _read(self, op: Op) -> Result:
        if isinstance(op, GetOp):
            answer = await self._memory.ask(_subject(op.namespace), op.key, **_TERMS)
            return _item(answer)
        if isinstance(op, SearchOp):
            return await self._search(op)
        assert isinstance(op, ListNamespacesOp)
        return await self._namespaces(op)

    async def _put(self, op: PutOp) -> None:
        subject = _subject(op.namespace)
        if op.value is None:
            await self._delete(subject, op.key)
            return
        text = to_json(op.value)
        paths = self._fields if op.index is None else op.index or ()
        found = [one for path in paths for one in get_text_at_path(op.value, path) if one]
        if op.index is None and not self._fields:
            found = [text]
        # A claim has one vector, so the item is stated once for each indexed text.
        rest = "\n".join(found[_VECTORS_MAX - 1 :])
        meanings = [*found[: _VECTORS_MAX - 1], *filter(None, [rest])]
        if not meanings or not self._memory.embed:
            await self._memory.say(subject, op.key, [text], index=bool(meanings), check=False)
            return
        values = [text] * len(meanings)
        await self._memory.say(subject, op.key, values, meaning=meanings, check=False)

    async def _delete(self, subject: str, key: str) -> None:
        try:
            await self._memory.say(subject, key, _DELETED, index=False, check=False)
        except StemeError as error:
            if error.problem.get("code") != "storage_exceeded":
                raise
            # A key at its storage limit may still retract. That ends only this agent's values.
            answer = await self._memory.ask(subject, key, **_TERMS)
            if not _item(answer):
                return
            claims = (answer.winner, *answer.supporting, *answer.overruled)
            own = self._memory.key.id
            if any(it and own not in (*it.agents, *it.keys) for it in claims):
                raise
            await self._memory.forget(subject, key, aliases="ignore")

    async def _search(self, op: SearchOp) -> list[SearchItem]:
        """Return the best items first. Words alone miss too much, so then the others follow."""
        terms = {"prefix": _subject(op.namespace_prefix), **_TERMS}
        wanted = op.offset + op.limit
        items = await self._ranked(op, terms) if op.query else []
        ranked = {(item.namespace, item.key) for item in items}
        if len(items) < wanted and not (op.query and self._memory.embed):
            async for answer in self._memory.known(**terms):
                if (_namespace(answer.subject), answer.predicate) not in ranked:
                    items += _found(answer, op.filter)
                if len(items) >= wanted:
                    break
        return items[op.offset : wanted]

    async def _ranked(self, op: SearchOp, terms: dict[str, Any]) -> list[SearchItem]:
        """Find items by their present values, and widen the search until enough pass the filter."""
        wanted = limit = op.offset + op.limit
        query: str | list[float] = str(op.query)
        if self._memory.embed:
            # Then `search` tries the model once more, and else warns that it goes by words.
            with suppress(EmbeddingError):
                query = to_vector(await asyncio.to_thread(self._memory.embed, str(op.query)))
        while True:
            hits = await self._hits(query, limit, terms)
            current = await self._by_present_values(query, hits)
            items = [item for hit in current for item in _found(hit, op.filter)]
            if len(hits) < limit or limit >= _HITS_MAX:
                break
            # An edited item may have sunk below some that are not read yet.
            unread = _similarity(hits[-1]) if hits and not isinstance(query, str) else 0
            if sum((item.score or 0) >= unread for item in items) >= wanted:
                break
            limit = min(limit * 4, _HITS_MAX)
        if not isinstance(query, str) and len(items) < wanted:
            items += await self._opposite(op, query, terms, current)
        return items

    async def _hits(
        self, query: str | list[float], limit: int, terms: dict[str, Any]
    ) -> list[Answer]:
        if isinstance(query, str):
            return await self._memory.search(query, limit=limit, **terms)
        return await self._memory.similar(query, limit=limit, similarity=0, **terms)

    async def _by_present_values(
        self, query: str | list[float], hits: list[Answer]
    ) -> list[Answer]:
        """Search again for each item whose best match is a value that another agent replaced."""
        current = []
        for hit in hits:
            if hit.match not in hit.overruled:
                current.append(hit)
            elif hit.winner:
                item = {"subject": hit.subject, "predicate": hit.predicate}
                again = await self._hits(query, 1, _TERMS | item | {"agent": hit.winner.keys[0]})
                current += [it for it in again if it.match not in it.overruled]
        if isinstance(query, str):
            return current
        return sorted(current, key=_similarity, reverse=True)

    async def _opposite(
        self, op: SearchOp, query: list[float], terms: dict[str, Any], near: list[Answer]
    ) -> list[SearchItem]:
        """Find the items with a negative cosine, which nodes return only for the negated vector."""
        vector = [-number for number in query]
        hits = await self._by_present_values(vector, await self._hits(vector, _HITS_MAX, terms))
        seen = {(hit.subject, hit.predicate) for hit in near}
        far = (hit for hit in hits[::-1] if (hit.subject, hit.predicate) not in seen)
        items = [item for hit in far for item in _found(hit, op.filter)]
        for item in items:
            item.score = -(item.score or 0)
        return items

    async def _namespaces(self, op: ListNamespacesOp) -> list[tuple[str, ...]]:
        found = set()
        async for answer in self._memory.known(_ROOT, **_TERMS):
            namespace = _namespace(answer.subject)
            if (
                answer.winner
                and answer.value != _DELETED
                and all(_matches(condition, namespace) for condition in op.match_conditions or ())
            ):
                found.add(namespace[: op.max_depth])
        return sorted(found)[op.offset : op.offset + op.limit]


def _check(op: Op) -> None:
    """Refuse an operation before any of its batch is carried out."""
    # Versions of LangGraph that lack this function take any label in a batch.
    if validate := getattr(base, "validate_op_namespace", None):
        validate(op)
    for key in op.filter or () if isinstance(op, SearchOp) else ():
        # It would match nothing, in silence.
        if "$." in key:
            raise ValueError(f"Invalid filter key {key!r}: write `user.role`, and not JSONPath")


def _subject(namespace: tuple[str, ...]) -> str:
    escaped = (_ESCAPED.sub(lambda found: quote(found[0], safe=""), part) for part in namespace)
    return _ROOT + "".join(f"{part}/" for part in escaped)


def _namespace(subject: str) -> tuple[str, ...]:
    parts = subject.removeprefix(_ROOT).removesuffix("/").split("/")
    return tuple(map(unquote, parts))


def _item(answer: Answer) -> Item | None:
    if not answer.winner or answer.value == _DELETED:
        return None
    try:
        value = json.loads(str(answer.value))
    except ValueError:
        value = None
    return Item(
        # Another program may have stated a plain value among the items.
        value=value if isinstance(value, dict) else {"value": answer.value},
        key=answer.predicate,
        namespace=_namespace(answer.subject),
        created_at=answer.winner.said_at,
        updated_at=answer.winner.said_at,
    )


def _similarity(hit: Answer) -> float:
    return (hit.match and hit.match.similarity) or 0


def _found(answer: Answer, wanted: Mapping[str, Any] | None) -> list[SearchItem]:
    item = _item(answer)
    if not item or not all(_fits(_at(item.value, key), one) for key, one in (wanted or {}).items()):
        return []
    times = {"created_at": item.created_at, "updated_at": item.updated_at}
    score = answer.winner.similarity if answer.winner else None
    return [SearchItem(item.namespace, item.key, item.value, **times, score=score)]


def _at(value: Any, path: str) -> Any:
    """Return the member of this name, else the one at this dotted path."""
    if not isinstance(value, dict):
        return None
    if path in value or "." not in path:
        return value.get(path)
    first, rest = path.split(".", 1)
    return _at(value.get(first), rest)


def _fits(value: Any, wanted: Any) -> bool:
    """Whether a value is the one wanted, has its members, or compares like `{"$gt": 3}`."""
    if not isinstance(wanted, dict):
        return bool(value == (list(wanted) if isinstance(wanted, tuple) else wanted))
    for key in wanted.keys() - _COMPARISONS.keys():
        if str(key).startswith("$"):
            raise ValueError(f"a filter has no operator {key}")
    if not wanted.keys() <= _COMPARISONS.keys():
        return isinstance(value, dict) and all(
            _fits(_at(value, key), one) for key, one in wanted.items()
        )
    try:
        return all(_COMPARISONS[how](value, other) for how, other in wanted.items())
    except TypeError:
        return False  # the item has no such value, or one of another type


def _matches(condition: MatchCondition, namespace: tuple[str, ...]) -> bool:
    path = condition.path
    if len(namespace) < len(path):
        return False
    is_prefix = condition.match_type == "prefix"
    part = namespace[: len(path)] if is_prefix else namespace[len(namespace) - len(path) :]
    return all(wanted in ("*", one) for wanted, one in zip(path, part, strict=True))

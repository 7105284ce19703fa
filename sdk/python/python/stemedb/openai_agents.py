"""Sessions of the OpenAI Agents SDK: a conversation that outlives the process, on every node."""

from __future__ import annotations

import asyncio
import json
import re
import time
from collections import Counter, defaultdict
from typing import TYPE_CHECKING, Any

from agents.memory import SessionABC

from stemedb.background import begin
from stemedb.blocking import Memory
from stemedb.values import to_json

if TYPE_CHECKING:
    from collections.abc import Iterator

    from agents.items import TResponseInputItem
    from agents.memory import SessionSettings

    from stemedb.answers import Answer

_PIECE_BYTES_MAX = 60_000
"""Below the limit of a value, and below that of a record even if every character is escaped."""
_PIECE = re.compile(r"(?P<item>(?P<turn>item-\d+)-\d+)-\d+-of-(?P<pieces>\d+)")


class StemeSession(SessionABC):
    """Keeps the items of one conversation in a memory.

    A turn is stored as several claims, each a piece of an item's JSON. Their predicates say how
    many there are, and a turn is read only if all of them have arrived. Aliases never
    join two sessions.
    """

    session_settings: SessionSettings | None = None

    def __init__(self, session_id: str, memory: Memory | None = None) -> None:
        """Go on with the conversation of this name, or begin it."""
        self.session_id = session_id
        self._memory = (memory or Memory()).behind
        self._subject = f"session://{session_id}"
        self._last_ns = 0

    async def get_items(self, limit: int | None = None) -> list[TResponseInputItem]:
        """Return the latest items, or all, in the order in which they were added."""
        items = await asyncio.wrap_future(begin(self._items()))
        kept = items if limit is None else items[len(items) - min(limit, len(items)) :]
        return [item for _, item in kept]

    async def add_items(self, items: list[TResponseInputItem]) -> None:
        """Add items behind the others."""
        await asyncio.wrap_future(begin(self._add(items)))

    async def pop_item(self) -> TResponseInputItem | None:
        """Remove the last item, and return it."""

        async def pop() -> TResponseInputItem | None:
            items = await self._items(current=True)
            if not items:
                return None
            names, item = items[-1]
            popped: TResponseInputItem = item
            await asyncio.gather(*(self._forget(name) for name in names))
            return popped

        return await asyncio.wrap_future(begin(pop()))

    async def clear_session(self) -> None:
        """Remove all items."""
        await asyncio.wrap_future(begin(self._forget()))

    async def _forget(self, name: str | None = None) -> None:
        await self._memory.forget(self._subject, name, aliases="ignore")

    async def _items(self, *, current: bool = False) -> list[tuple[list[str], Any]]:
        """Return the items of whole turns in the order of time, each with its predicates."""
        terms = {"subject": self._subject, "agent": self._memory.key.id, "lens": "recency"}
        known = self._memory.known(aliases="ignore", current=current, **terms)
        answers = [answer async for answer in known]
        names = [_PIECE.fullmatch(answer.predicate) for answer in answers]
        # A retracted piece has an empty answer, and so still counts as arrived.
        arrived = Counter(name["turn"] for name in names if name)
        items: dict[str, list[Answer]] = defaultdict(list)
        for answer, name in zip(answers, names, strict=True):
            if not name:
                items[answer.predicate].append(answer)  # an item of an earlier release
            elif arrived[name["turn"]] == int(name["pieces"]):
                items[name["item"]].append(answer)
        return [
            (
                [one.predicate for one in pieces],
                json.loads("".join(str(one.value) for one in pieces)),
            )
            for pieces in items.values()
            if all(pieces)
        ]

    async def _add(self, items: list[TResponseInputItem]) -> None:
        self._last_ns = max(time.time_ns(), self._last_ns + 1)
        pieces = {
            f"item-{self._last_ns:020}-{place:06}-{part:06}": piece
            for place, item in enumerate(items)
            for part, piece in enumerate(_pieces(to_json(item)))
        }
        said = (
            self._memory.say(
                self._subject, f"{name}-of-{len(pieces)}", piece, meaning="", check=False
            )
            for name, piece in pieces.items()
        )
        await asyncio.gather(*said)


def _pieces(text: str) -> Iterator[str]:
    """Cut a text between characters into pieces that fit a claim."""
    start = 0
    while start < len(text):
        longest = text[start : start + _PIECE_BYTES_MAX].encode()[:_PIECE_BYTES_MAX]
        piece = longest.decode(errors="ignore")
        yield piece
        start += len(piece)

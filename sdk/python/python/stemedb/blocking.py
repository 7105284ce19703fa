"""The memory of an agent, for programs that wait."""

from __future__ import annotations

import asyncio
from typing import TYPE_CHECKING, Any, Self, TypeVar

from stemedb.background import finish
from stemedb.memory import AsyncMemory

if TYPE_CHECKING:
    from collections import Counter
    from collections.abc import AsyncIterator, Callable, Iterable, Iterator, Sequence
    from datetime import date
    from os import PathLike
    from types import TracebackType

    from stemedb.answers import Answer, Answers, Claim, Conflict, Receipt
    from stemedb.keys import AgentKey
    from stemedb.tables import Table
    from stemedb.values import Time, Values

Item = TypeVar("Item")


class Memory:
    """What an agent knows and says, on the nodes of one cluster.

    Its new claim replaces its earlier one. The claims of others stay, and contradictions are
    resolved when somebody asks. Threads may share it: their concurrent claims are sent together.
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
    ) -> None:
        """Make the memory of the agent `name`, as `AsyncMemory` does."""

        async def make() -> AsyncMemory:
            return AsyncMemory(name, url=url, key=key, access_key=access_key, embed=embed, ack=ack)

        self.behind = finish(make())
        """What does the work, in a thread of its own."""

    @property
    def key(self) -> AgentKey:
        """The key of the agent."""
        return self.behind.key

    @property
    def write_token(self) -> str:
        """One token for all writes so far; empty before the first."""
        return self.behind.write_token

    def add_write_token(self, token: str) -> None:
        """Have later reads also show the writes of another memory, by its `write_token`."""
        self.behind.add_write_token(token)

    def say(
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
        """
        fields |= {"confidence": confidence, "signed": signed, "meaning": meaning, "check": check}
        return finish(self.behind.say(subject, predicate, value, **fields))

    def correct(self, subject: str, predicate: str, value: Values, **fields: Any) -> Receipt:
        """Like `say`, but it refuses to guess the `period`, and ends all of the earlier values."""
        return finish(self.behind.correct(subject, predicate, value, **fields))

    def decide(
        self, subject: str, predicate: str, value: Values, *, reason: str, **fields: Any
    ) -> Receipt:
        """Settle a question as a curator, for one `period` or for `"all"`."""
        return finish(self.behind.decide(subject, predicate, value, reason=reason, **fields))

    def add(self, subject: str, predicate: str, value: Values, **fields: Any) -> Receipt:
        """Append values to this agent's list, unless they are in it. `fields` are those of `say`.

        An agent without a list of its own starts from the values that hold, and states them too.
        """
        return finish(self.behind.add(subject, predicate, value, **fields))

    def remove(self, subject: str, predicate: str, value: Values, **terms: Any) -> int:
        """Take values out of this agent's list. Return how many were in it."""
        return finish(self.behind.remove(subject, predicate, value, **terms))

    def end(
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
        return finish(self.behind.end(subject, predicate, value, on=on, **terms))

    def say_all(
        self, claims: Iterable[tuple[str, str, Values]], *, check: bool = False
    ) -> list[Receipt]:
        """Say many things in few requests, each a subject, a predicate and a value.

        If some are refused, the first of them is raised, and the others are stored.
        """

        async def say() -> list[Receipt]:
            said = [asyncio.ensure_future(self.behind.say(*claim, check=check)) for claim in claims]
            await asyncio.gather(*said, return_exceptions=True)
            return [one.result() for one in said]

        return finish(say())

    def ask(
        self, subject: str, predicate: str, *, as_of: Time | None = None, **terms: Any
    ) -> Answer:
        """Ask what holds: who supports it, why it counts, and what it overruled.

        `as_of` asks about an earlier time. `terms` are others of `GET /v1/query`, such as `lens`,
        `compare="exact"` and `tolerance="0.5%"`.
        """
        return finish(self.behind.ask(subject, predicate, as_of=as_of, **terms))

    def timeline(self, subject: str, predicate: str, **terms: Any) -> Answers[Answer]:
        """Return the answer of each period in the order of time, after that of undated claims."""
        return finish(self.behind.timeline(subject, predicate, **terms))

    def about(self, subject: str, *, as_of: Time | None = None, **terms: Any) -> Answers[Answer]:
        """Ask for all that is known of a subject."""
        return finish(self.behind.about(subject, as_of=as_of, **terms))

    def known(self, prefix: str = "", **terms: Any) -> Iterator[Answer]:
        """Yield all that is known of the subjects under a prefix, in the order of their names.

        `user://1` never matches `user://12`, unless `partial` is true.
        """
        return _each(self.behind.known(prefix, **terms))

    def ending_in(self, tail: str, **terms: Any) -> Iterator[Answer]:
        """Yield all that is known of subjects that end in these segments, like `tls/verify`."""
        return _each(self.behind.ending_in(tail, **terms))

    def table(self, prefix: str = "", *, columns: Sequence[str] = (), **terms: Any) -> Table:
        """Return the values that hold, with a row for each subject and period.

        `terms` are others of `GET /v1/table`, such as `where="elevation > 3000 m"`, `order`,
        `limit`, `valid_at`, `marks` and `sources`.
        """
        return finish(self.behind.table(prefix, columns=columns, **terms))

    def count(self, prefix: str = "", **terms: Any) -> int:
        """Count the rows of `table`."""
        return finish(self.behind.count(prefix, **terms))

    def count_by(self, column: str, prefix: str = "", **terms: Any) -> Counter[Any]:
        """Count the rows of `table` for each value of a column; `None` counts those without."""
        return finish(self.behind.count_by(column, prefix, **terms))

    def search(self, words: str, *, limit: int = 10, **terms: Any) -> Answers[Answer]:
        """Find questions by the words of their claims, and with `embed` also by meaning."""
        return finish(self.behind.search(words, limit=limit, **terms))

    def similar(
        self,
        text: str | Sequence[float],
        *,
        limit: int = 10,
        similarity: float | None = None,
        **terms: Any,
    ) -> Answers[Answer]:
        """Find questions by what their claims mean, the nearest first. It needs `embed`."""
        found = self.behind.similar(text, limit=limit, similarity=similarity, **terms)
        return finish(found)

    def embed_missing(self, prefix: str = "", *, partial: bool = False) -> int:
        """Add a vector to each claim that has none of this model. Return how many were added."""
        return finish(self.behind.embed_missing(prefix, partial=partial))

    def history(self, subject: str, predicate: str | None = None, **terms: Any) -> Answers[Claim]:
        """Return all that was ever said, the latest first, and why it counts no more."""
        return finish(self.behind.history(subject, predicate, **terms))

    def contested(self, prefix: str = "", *, limit: int = 20, **terms: Any) -> Answers[Conflict]:
        """Return the open questions on which agents disagree, conflicts of substance first.

        `terms` are others of `GET /v1/skeptic`, such as `kind="spelling"` and `tolerance`.
        """
        return finish(self.behind.contested(prefix, limit=limit, **terms))

    def forget(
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
        terms |= {"reason": reason, "aliases": aliases}
        return finish(self.behind.forget(subject, predicate, value, **terms))

    def feed(
        self, prefix: str = "", *, start: Time = "now", follow: bool = True, **terms: Any
    ) -> Iterator[Claim]:
        """Yield each claim as it comes, also while nodes fail.

        `start` is a time, or `start` for everything. Without `follow` it ends when all is told.
        """
        start = finish(self.behind.now()) if start == "now" else start
        return _each(self.behind.feed(prefix, start=start, follow=follow, **terms))

    def now(self) -> str:
        """Return the time of the cluster, as `as_of` and `feed` take it."""
        return finish(self.behind.now())

    def close(self) -> None:
        """Send what waits, and close all connections."""
        finish(self.behind.close())

    def __enter__(self) -> Self:
        """Return this memory, which is closed at the end."""
        return self

    def __exit__(
        self,
        kind: type[BaseException] | None,
        error: BaseException | None,
        trace: TracebackType | None,
    ) -> None:
        """Close it."""
        self.close()


def _each(items: AsyncIterator[Item]) -> Iterator[Item]:
    """Yield what comes in the other thread."""

    async def following() -> tuple[Item, ...]:
        return tuple([item async for item in _first(items)])

    while found := finish(following()):
        yield from found


async def _first(items: AsyncIterator[Item]) -> AsyncIterator[Item]:
    async for item in items:
        yield item
        return

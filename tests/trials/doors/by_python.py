"""The Python package, with its defaults."""

from collections.abc import Iterable, Iterator

from door import PREDICATE, UNDATED, Door, SpoiltCall, Step, User, shown
from stemedb import Answer, Conflict, Memory, RefusedError


class Python(Door):
    def __init__(self, user: User) -> None:
        self.memory = Memory(url=user.url, key=user.key, access_key=user.access_key)

    def act(self, step: Step) -> list[str]:
        terms = step.terms() | ({"on": step.period, "period": None} if step.act == "end" else {})
        try:
            getattr(self.memory, step.act)(step.subject, PREDICATE, step.value(), **terms)
        except RefusedError as refusal:
            if "periods" not in refusal.problem:
                raise
            return [period["label"] for period in refusal.problem["periods"]]
        return []

    def takes(self, call: SpoiltCall) -> bool:
        """`None` is the default of an optional predicate or value, but not of a prefix."""
        if call.omits_an_option and call.spoilt != "prefix":
            return False
        try:
            result = getattr(self.memory, call.name)(*call.arguments.values(), *call.values)
            if isinstance(result, Iterator):
                list(result)
        except (RefusedError, TypeError):
            return False
        return True

    def holds(self, step: Step) -> list[str]:
        return held_in([self.memory.ask(step.subject, PREDICATE, valid_at=step.period)])

    def periods(self, step: Step) -> list[str]:
        return labels(self.memory.timeline(step.subject, PREDICATE))

    def contested(self, step: Step) -> list[str]:
        return labels(self.memory.contested(step.subject))

    def search(self, step: Step) -> list[str]:
        """An option without a value has its default."""
        return held_in(self.memory.search(step.words, prefix=step.subject, valid_at=None))


def held_in(answers: list[Answer]) -> list[str]:
    return [shown(value, answer.unit) for answer in answers for value in answer.values]


def labels(rows: Iterable[Answer | Conflict]) -> list[str]:
    return [row.period.label if row.period else UNDATED for row in rows]

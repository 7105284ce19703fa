"""Which subjects a call is about. A missing argument never widens it."""

from __future__ import annotations

import re
import warnings
from dataclasses import dataclass
from typing import TYPE_CHECKING, Any

from stemedb.errors import RefusedError
from stemedb.values import nfc

if TYPE_CHECKING:
    from stemedb.reads import Reads

_NARROWING = ("subject", "prefix", "tail", "predicate")
_NUMBER, _YEAR = re.compile(r"/\d+$"), re.compile(r"/\d{4}$")


def require(**names: object) -> None:
    """Refuse each argument that is not a text, or is empty."""
    for field, name in names.items():
        if not isinstance(name, str):
            raise TypeError(f"{field}: expected a text, not {name!r}")
        if not name:
            problem = {"code": "empty", "field": field, "expected": "a name"}
            raise RefusedError(f"{field}: expected a name, not an empty text", problem)


@dataclass(frozen=True)
class Scope:
    """The subjects of a prefix: `user://1` is that one and those below it, and not `user://12`.

    A node's `prefix` matches any beginning, so a request is narrowed, and its result is filtered.
    """

    prefix: str = ""
    is_subject: bool = False
    has_children: bool = False
    names: tuple[str, ...] = ()
    """All names of the subject. A node may list it under any of them."""

    @classmethod
    async def find(cls, reads: Reads, prefix: str | None, terms: dict[str, Any]) -> Scope:
        """Ask whether a prefix ends with a whole segment. Take `partial` out of `terms`."""
        if prefix is None and (terms.get("subject") or terms.get("tail")):
            prefix = ""
        if not isinstance(prefix, str):
            raise TypeError(f"prefix: expected a text, not {prefix!r}")
        for name in (it for it in _NARROWING if it in terms and not terms[it]):
            warnings.warn(f"`{name}` has no value, so it narrows nothing", stacklevel=3)
        prefix = nfc(prefix)
        if terms.pop("partial", False) or not prefix or prefix.endswith(("/", ":")):
            return cls(prefix)

        async def names(name: str, value: str) -> tuple[str, ...]:
            asked = {name: value, "lens": "none", "valid_at": "any", "limit": 1, "claims": 1}
            try:
                reply = await reads.page("/v1/query", asked)
            except RefusedError:
                return ()  # The call's own request reports a malformed or forbidden prefix.
            return (
                tuple(reply["meta"].get("names") or [value]) if reply["result"]["answers"] else ()
            )

        itself, child = await names("subject", prefix), await names("prefix", f"{prefix}/")
        if itself or child:
            return cls(prefix, bool(itself), bool(child), itself)
        # A number is a whole id even if nothing is stored on it, unless it begins a date.
        begins_date = _YEAR.search(prefix) and await names("prefix", f"{prefix}-")
        is_id = bool(_NUMBER.search(prefix)) and not begins_date
        if is_id and await names("prefix", prefix):
            advice = "longer numbers match only with `partial=True`"
            warnings.warn(f"there is no subject {prefix}: {advice}", stacklevel=3)
        elif not is_id and not prefix.endswith(tuple("-_.")):
            advice = "end the prefix with a slash, or pass `partial=True`"
            warnings.warn(f"any name that begins with {prefix} matches: {advice}", stacklevel=3)
        return cls(prefix, is_id)

    @classmethod
    async def within(cls, reads: Reads, terms: dict[str, Any]) -> Scope:
        """Like `find`, for the `prefix` among `terms`, which is taken out too."""
        return await cls.find(reads, terms.pop("prefix") if terms.get("prefix") else "", terms)

    @property
    def terms(self) -> dict[str, str]:
        """Those of one request that covers the scope. Filter its result with `has`."""
        parts = self.parts
        return parts[0] if len(parts) == 1 else {"prefix": self.prefix}

    @property
    def parts(self) -> list[dict[str, str]]:
        """The terms of requests that together cover just the scope."""
        itself = [{"subject": self.prefix}] if self.is_subject else []
        below = [{"prefix": f"{self.prefix}/"}] if self.has_children else []
        return itself + below or [{"prefix": self.prefix} if self.prefix else {}]

    def has(self, subject: str) -> bool:
        """Whether a subject that a node has listed for `terms` is in the scope."""
        return len(self.parts) == 1 or subject in self.names or self.covers(subject)

    def covers(self, subject: str) -> bool:
        """Return false for a name that only begins like the prefix."""
        rest = subject.removeprefix(self.prefix) if subject.startswith(self.prefix) else ""
        return not (self.is_subject or self.has_children) or rest[:1] in ("", "/")


EVERYTHING = Scope()

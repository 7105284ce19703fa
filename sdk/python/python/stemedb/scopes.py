"""Which subjects a call is about. A missing argument never widens it."""

from __future__ import annotations

import re
import warnings
from typing import TYPE_CHECKING, Any

from stemedb.errors import RefusedError
from stemedb.values import nfc

if TYPE_CHECKING:
    from stemedb.reads import Reads

_NARROWING = ("subject", "prefix", "tail", "predicate")
_NUMBER, _YEAR = re.compile(r"(/|^[^/]*:)\d+$"), re.compile(r"[/:]\d{4}$")


def require(**names: object) -> None:
    """Refuse each argument that is not a text, or is empty."""
    for field, name in names.items():
        if not isinstance(name, str):
            raise TypeError(f"{field}: expected a text, not {name!r}")
        if not name:
            problem = {"code": "empty", "field": field, "expected": "a name"}
            raise RefusedError(f"{field}: expected a name, not an empty text", problem)


async def find_scope(reads: Reads, prefix: str | None, terms: dict[str, Any]) -> dict[str, str]:
    """Return the terms that select the subjects of a prefix. Take `partial` out of `terms`.

    `user://1` is that subject and those below it, and not `user://12`. But `user://ad` may be the
    beginning of a name, so the stored subjects decide which it is.
    """
    if prefix is None and (terms.get("subject") or terms.get("tail")):
        prefix = ""
    if not isinstance(prefix, str):
        raise TypeError(f"prefix: expected a text, not {prefix!r}")
    for name in (it for it in _NARROWING if it in terms and not terms[it]):
        warnings.warn(f"`{name}` has no value, so it narrows nothing", stacklevel=3)
    prefix, is_partial = nfc(prefix), terms.pop("partial", False)
    if not prefix:
        return {}
    if is_partial or prefix.endswith(("/", ":")) or not await _is_whole(reads, prefix):
        return {"prefix": prefix}
    return {"prefix": prefix, "segments": "true"}


async def scope_within(reads: Reads, terms: dict[str, Any]) -> dict[str, str]:
    """Like `find_scope`, for the `prefix` among `terms`, which is taken out too."""
    return await find_scope(reads, terms.pop("prefix") if terms.get("prefix") else "", terms)


async def _is_whole(reads: Reads, prefix: str) -> bool:
    """Whether a prefix ends with a whole segment. Warn if that is a guess that matters."""

    async def exists(name: str, value: str) -> bool:
        asked = {name: value, "lens": "none", "valid_at": "any", "limit": 1, "claims": 1}
        try:
            return bool((await reads.page("/v1/query", asked))["result"]["answers"])
        except RefusedError:
            return False  # The call's own request reports a malformed or forbidden prefix.

    if await exists("subject", prefix) or await exists("prefix", f"{prefix}/"):
        return True
    # A number is a whole id even if nothing is stored on it, unless it begins a date.
    begins_date = _YEAR.search(prefix) and await exists("prefix", f"{prefix}-")
    is_id = bool(_NUMBER.search(prefix)) and not begins_date
    if is_id and await exists("prefix", prefix):
        advice = "longer numbers match only with `partial=True`"
        warnings.warn(f"there is no subject {prefix}: {advice}", stacklevel=4)
    elif not is_id and not prefix.endswith(tuple("-_.")):
        advice = "end the prefix with a slash, or pass `partial=True`"
        warnings.warn(f"any name that begins with {prefix} matches: {advice}", stacklevel=4)
    return is_id

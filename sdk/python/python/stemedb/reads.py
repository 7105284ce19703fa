"""Queries over all their pages, with aliases followed."""

from __future__ import annotations

import warnings
from datetime import date
from typing import TYPE_CHECKING, Any

from stemedb.answers import Reader
from stemedb.errors import UnavailableError
from stemedb.values import nfc, to_time

if TYPE_CHECKING:
    from collections.abc import AsyncIterator

    from stemedb.keys import LocalNames
    from stemedb.nodes import Nodes

PAGE_MAX = 1000
"""The most answers of one request."""


class Reads:
    """Asks the nodes of a cluster, and reads their answers."""

    def __init__(self, nodes: Nodes, names: LocalNames) -> None:
        """`names` are those of the agents that are known here."""
        self._nodes, self._names = nodes, names

    def reader(self, reply: dict[str, Any]) -> Reader:
        """Return what reads the answers on a page."""
        return Reader(self._names, reply["meta"])

    async def page(self, path: str, terms: dict[str, Any]) -> Any:
        """Return one page. By default aliases are followed, and agents are named."""
        wanted = {"names": True, "statements": True} | with_defaults(terms, aliases="follow")
        current = bool(wanted.pop("current", False))
        asked = {name: _term(term) for name, term in wanted.items() if term is not None}
        # A vector is too long for an address.
        return await self._nodes.get(path, asked, in_body="vector" in asked, current=current)

    async def lacks_vectors(self, search: dict[str, Any]) -> bool:
        """Whether a claim on a search's subjects has no vector of its model and length."""
        names = ("model", "subject", "prefix", "segments", "wait")
        asked = {name: _term(search[name]) for name in names if search.get(name) is not None}
        dimensions = len(str(_term(search["vector"])).split(","))
        page = await self._nodes.get(
            "/v1/unembedded", asked | {"dimensions": dimensions, "limit": 1}
        )
        return bool(page["claims"] or page["cursor"])

    async def pages(
        self, path: str, /, **terms: Any
    ) -> AsyncIterator[tuple[Reader, dict[str, Any]]]:
        """Yield all answers, each with what reads it. Fail at the end if some are missing."""
        damaged, left = list[dict[str, str]](), terms.pop("limit", None)
        while left is None or left > 0:
            terms["limit"] = PAGE_MAX if left is None else min(left, PAGE_MAX)
            reply = await self.page(path, terms)
            reader = self.reader(reply)
            answers = reply["result"]["answers"]
            for answer in answers:
                yield reader, answer
            warn_of_parts(reply)
            damaged += reply["meta"].get("damaged", ())
            left = None if left is None else left - len(answers)
            if not (cursor := reply["meta"]["cursor"]):
                break
            terms["cursor"] = cursor
        if damaged:
            question = f"{damaged[0]['subject']} {damaged[0]['predicate']}"
            raise UnavailableError(f"a claim on {question} is damaged on the disk of a node")


def warn_of_parts(reply: dict[str, Any]) -> None:
    """Warn of each answer that does not count, or does not list, all claims."""
    for name in reply["meta"].get("too_many_names", ()):
        warnings.warn(f"the aliases of {name} are too many to follow", stacklevel=3)
    hits = reply["result"].get("hits", ())
    cut = [hit["answer"] for hit in hits if "claims_from" in hit]
    for one in reply["meta"].get("abridged", ()):
        question = f"{one['subject']} {one['predicate']}"
        warnings.warn(f"only the newest claims on {question} count", stacklevel=3)
    for one in [*reply["meta"].get("more_claims", ()), *cut]:
        question = f"{one['subject']} {one['predicate']}"
        warnings.warn(f"only the strongest claims on {question} are listed", stacklevel=3)


def _term(term: Any) -> Any:
    """Return a parameter as nodes take it, in an address and in a body."""
    if isinstance(term, bool):
        return str(term).lower()
    if isinstance(term, date):
        return to_time(term)
    return nfc(term) if isinstance(term, str) else term


def with_defaults(terms: dict[str, Any], **defaults: str) -> dict[str, Any]:
    """Return the terms with a default for each one that is absent or `None`."""
    return terms | {name: default for name, default in defaults.items() if terms.get(name) is None}

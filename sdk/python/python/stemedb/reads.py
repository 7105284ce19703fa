"""Queries over all their pages, with aliases followed, from nodes of any release."""

from __future__ import annotations

import warnings
from datetime import date
from typing import TYPE_CHECKING, Any

from stemedb.answers import Claim, Reader
from stemedb.errors import RefusedError, UnavailableError
from stemedb.nodes import INCOMPLETE
from stemedb.values import nfc, to_time

if TYPE_CHECKING:
    from collections.abc import AsyncIterator

    from stemedb.keys import LocalNames
    from stemedb.nodes import Nodes

PAGE_MAX = 1000
"""The most answers of one request."""
_STATED_NAMES_SINCE = 5
"""Before this version of the lenses, nodes do not tell under which name a claim was made."""


class Reads:
    """Asks the nodes of a cluster, and reads their answers."""

    def __init__(self, nodes: Nodes, names: LocalNames) -> None:
        """`names` are those of the agents that are known here."""
        self._nodes, self._names = nodes, names

    def reader(self, reply: dict[str, Any]) -> Reader:
        """Return what reads the answers on a page."""
        return Reader(self._names, reply["meta"])

    async def page(self, path: str, terms: dict[str, Any]) -> Any:
        """Return one page. What the node does not know is turned off in `terms`, for later pages.

        Unless `terms` say otherwise, aliases are followed and agents are named.
        """
        while True:
            wanted = {"aliases": "follow", "names": True} | terms
            # That is the default of nodes, and earlier releases may not know the parameter.
            if wanted["aliases"] == "ignore":
                del wanted["aliases"]
            asked = {name: _term(term) for name, term in wanted.items() if term is not None}
            # A vector is too long for an address.
            send = self._nodes.post if "vector" in asked else self._nodes.get
            try:
                return await send(path, asked)
            except RefusedError as refusal:
                unknown = _unknown_default(refusal)
                if refusal.problem.get("field") == "valid_at" and asked.get("valid_at") == "any":
                    unknown = "valid_at"  # such a node lists other periods as excluded
                elif unknown is None or unknown in terms:
                    raise
                terms[unknown] = None

    async def pages(self, path: str, **terms: Any) -> AsyncIterator[tuple[Reader, dict[str, Any]]]:
        """Yield all answers, each with what reads it. Fail at the end if some are missing."""
        damaged, left = list[dict[str, str]](), terms.pop("limit", None)
        while left is None or left > 0:
            terms["limit"] = PAGE_MAX if left is None else min(left, PAGE_MAX)
            reply = await self.page(path, terms)
            reader = self.reader(reply)
            for answer in reply["result"]["answers"]:
                yield reader, answer
            warn_of_parts(reply)
            damaged += reply["meta"].get("damaged", ())
            left = None if left is None else left - len(reply["result"]["answers"])
            if not (cursor := reply["meta"]["cursor"]):
                break
            terms["cursor"] = cursor
        if damaged:
            question = f"{damaged[0]['subject']} {damaged[0]['predicate']}"
            raise UnavailableError(f"a claim on {question} is damaged on the disk of a node")

    async def claims_of(self, agent: str, *, aliases: str = "follow", **terms: Any) -> list[Claim]:
        """Return the claims that an agent signed alone, with the names that a retraction needs."""
        claims = list[Claim]()
        chosen = {} if aliases == "follow" else {"aliases": aliases}
        async for reader, answer in self.pages(
            "/v1/query", lens="none", agent=agent, **chosen, **terms
        ):
            if not chosen and reader.lens_version < _STATED_NAMES_SINCE:
                return await self.claims_of(agent, aliases="ignore", **terms)
            claims += reader.history(answer)
        return [claim for claim in claims if claim.agents == (agent,)]


def warn_of_parts(reply: dict[str, Any]) -> None:
    """Warn of each answer that does not count, or does not list, all claims."""
    if reply["meta"].get("may_be_incomplete"):
        warnings.warn(INCOMPLETE, stacklevel=3)
    if reply["meta"].get("stale"):
        warnings.warn("the answer may be stale: the node's zone is cut off", stacklevel=3)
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


def _unknown_default(refusal: RefusedError) -> str | None:
    """Return the default parameter that a node of an earlier release refused, if it did."""
    field = refusal.problem.get("field")
    # Such a node follows the aliases only of a single subject.
    if field == "subject" and refusal.problem.get("code") == "missing_field":
        return "aliases"
    return field if field in {"aliases", "names"} else None


def _term(term: Any) -> Any:
    """Return a parameter as nodes take it, in an address and in a body."""
    if isinstance(term, bool):
        return str(term).lower()
    if isinstance(term, date):
        return to_time(term)
    return nfc(term) if isinstance(term, str) else term

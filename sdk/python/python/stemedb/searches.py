"""Searches by words and by meaning. Each hit is the whole answer to its question."""

from __future__ import annotations

import warnings
from typing import Any

from stemedb.answers import Answer, Answers
from stemedb.errors import StemeError, UnavailableError
from stemedb.reads import PAGE_MAX, Reads, warn_of_parts, with_defaults
from stemedb.scopes import scope_within
from stemedb.values import nfc

_HITS_MAX = 100
"""The most hits of one request."""
_WORDS_BYTES_MAX = 1024
_SOME_LACK_VECTORS = "only words find some claims until `embed_missing` adds their vectors"
_ANSWER_TERMS = ("lens", "as_of", "valid_at", "half_life", "compare", "tolerance", "aliases")
"""The terms that say how a question is resolved. The others select the claims that match."""


async def find_by_words(
    reads: Reads, words: str, meaning: dict[str, Any], limit: int, terms: dict[str, Any]
) -> Answers[Answer]:
    """Search by words, and also by `vector`, `model` and `similarity` in `meaning`."""
    terms |= await scope_within(reads, terms)
    # Only the first words count, and nodes refuse a long text.
    terms = terms | {"q": nfc(words).encode()[:_WORDS_BYTES_MAX].decode(errors="ignore")}
    if any(meaning["vector"]):
        try:
            return await _hits(reads, limit, meaning | terms)
        except StemeError as error:
            if not error.problem:
                raise  # no node answers
            # A named model may have changed its length since the stored vectors were made.
            is_of_model = meaning["model"] and error.problem.get("field") in ("model", "vector")
            if not isinstance(error, UnavailableError) and not is_of_model:
                raise
            warnings.warn(f"the search goes by words alone: {error}", stacklevel=2)
    if "vector" not in terms:
        terms.pop("similarity", None)
    return await _hits(reads, limit, terms)


async def find_by_meaning(
    reads: Reads, vector: list[float], limit: int, terms: dict[str, Any]
) -> Answers[Answer]:
    """Search by a vector alone, the nearest first."""
    terms |= await scope_within(reads, terms)
    try:
        found = await _hits(reads, limit, terms | {"vector": vector})
        if not found.index_behind:
            return found
    except StemeError as error:
        if not error.problem or error.problem.get("field") == "vector":
            raise
    # A query takes a request for each hit, but sees what the index lacks, and has more filters.
    return await _nearest(
        reads, limit, with_defaults(terms | {"vector": vector}, valid_at="latest")
    )


async def _hits(reads: Reads, limit: int, terms: dict[str, Any]) -> Answers[Answer]:
    """Go over the pages of a search, which may be short or empty although more follows."""
    found, terms = Answers[Answer](), dict(terms)
    while len(found) < limit:
        terms["limit"] = min(limit - len(found), _HITS_MAX)
        reply = await reads.page("/v1/search", with_defaults(terms, valid_at="each"))
        warn_of_parts(reply)
        found.index_behind |= reply["meta"].get("index_behind", False)
        found.extend(filter(None, map(reads.reader(reply).hit, reply["result"]["hits"])))
        terms["cursor"] = reply["meta"]["cursor"]
        if not terms["cursor"]:
            break
    if terms.get("model"):
        await _warn_of_missing_vectors(reads, terms)
    if found.index_behind and "q" in terms:
        warnings.warn("the search may miss the latest claims: an index is behind", stacklevel=2)
    return found


async def _warn_of_missing_vectors(reads: Reads, terms: dict[str, Any]) -> None:
    try:
        if await reads.lacks_vectors(terms):
            warnings.warn(_SOME_LACK_VECTORS, stacklevel=2)
    except StemeError as error:
        warnings.warn(f"some claims may have no vector: {error}", stacklevel=2)


async def _nearest(reads: Reads, limit: int, terms: dict[str, Any]) -> Answers[Answer]:
    """Query by a vector. That resolves only the near claims, so each question is asked again."""
    resolving = {name: terms[name] for name in _ANSWER_TERMS if name in terms}
    found, seen = Answers[Answer](), set[tuple[str, str]]()
    terms = terms | {"limit": min(limit, PAGE_MAX)}
    while True:
        reply = await reads.page("/v1/query", terms)
        warn_of_parts(reply)
        for near in filter(None, map(reads.reader(reply).answer, reply["result"]["answers"])):
            is_new = (near.subject, near.predicate) not in seen
            if len(found) < limit and is_new:
                seen.add((near.subject, near.predicate))
                found.extend(await _whole(reads, near, resolving))
        is_last = len(reply["result"]["answers"]) < terms["limit"] or terms["limit"] == PAGE_MAX
        if is_last or len(found) == limit:
            return found
        terms["limit"] = min(terms["limit"] * 4, PAGE_MAX)


async def _whole(reads: Reads, near: Answer, terms: dict[str, Any]) -> list[Answer]:
    """Return the answer among all claims on a question, if anything holds."""
    match = max(near.claims, key=lambda claim: claim.similarity or 0)
    question = {"subject": near.subject, "predicate": near.predicate}
    reply = await reads.page("/v1/query", terms | question)
    hits = (
        {"answer": answer, "claim": match.id, "similarity": match.similarity}
        for answer in reply["result"]["answers"]
    )
    return list(filter(None, map(reads.reader(reply).hit, hits)))

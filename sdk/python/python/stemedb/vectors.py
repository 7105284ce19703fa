"""Adds vectors to the claims that lack one."""

from __future__ import annotations

import asyncio
import warnings
from dataclasses import dataclass
from typing import TYPE_CHECKING

from stemedb.embedders import PLAIN_TEXT, Embedder, EmbeddingError
from stemedb.errors import StemeError
from stemedb.signing import now_ms, sign
from stemedb.values import to_whole_numbers

if TYPE_CHECKING:
    from stemedb.acts import Actor
    from stemedb.keys import AgentKey
    from stemedb.nodes import Nodes

_BATCH_CLAIMS = 32


@dataclass(frozen=True)
class VectorJob:
    """Has a model embed claims, and stores the vectors as they come."""

    nodes: Nodes
    actor: Actor
    key: AgentKey
    embedder: Embedder

    async def run(self, scope: dict[str, str]) -> int:
        """Return how many vectors were added to the subjects that `scope` selects."""
        (plain,) = await asyncio.to_thread(lambda: list(self.embedder.embed_each([PLAIN_TEXT])))
        if isinstance(plain, EmbeddingError):
            raise plain
        terms = {"model": self.embedder.model, "dimensions": str(len(plain)), "writable": "true"}
        terms |= scope
        added = 0
        while True:
            page = await self.nodes.get("/v1/unembedded", terms)
            if page.get("index_behind"):
                warnings.warn("recent claims may get no vector: an index is behind", stacklevel=2)
            for start in range(0, len(page["claims"]), _BATCH_CLAIMS):
                claims = page["claims"][start : start + _BATCH_CLAIMS]
                added += await self._embed(claims, int(terms["dimensions"]))
            if not page["cursor"]:
                return added
            terms["cursor"] = page["cursor"]

    async def _embed(self, claims: list[dict[str, str]], dimensions: int) -> int:
        """Store what the model has made, also if it then fails."""
        made = list[list[float] | EmbeddingError]()
        misfit = EmbeddingError(f"the vector does not have {dimensions} elements")
        vectors = (
            misfit if isinstance(one, list) and len(one) != dimensions else one
            for one in self.embedder.embed_each([claim["text"] for claim in claims])
        )
        try:
            async with self.actor.embedding:
                await asyncio.to_thread(made.extend, vectors)
        finally:
            stored = await asyncio.gather(*map(self._store, claims, made))
        return sum(stored)

    async def _store(self, claim: dict[str, str], vector: list[float] | EmbeddingError) -> bool:
        """Return false if the claim has no vector, or was erased meanwhile."""
        if isinstance(vector, EmbeddingError):
            named = f"{claim['id']} on {claim['subject']!r}"
            warnings.warn(f"skipped the claim {named}: {vector}", stacklevel=2)
            return False
        body = {
            "kind": "embedding",
            "model": self.embedder.model,
            "subject": claim["subject"],
            "target": claim["id"],
            "timestamp": now_ms(),
            "vector": to_whole_numbers(vector),
        }
        try:
            await self.actor.writes.write(sign(body, self.key))
        except StemeError as error:
            if error.problem.get("code") != "erased":
                raise
            return False
        return True

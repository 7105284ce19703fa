#!/usr/bin/env python3
"""How long an agent waits to say and to ask something, beside Mem0 with its own store.

Both make vectors with the same model on this machine. Mem0 stores what it is told as it is, without
a language model, in Qdrant on disk. Needs the Python package `stemedb`, sentence-transformers,
mem0ai, and a node at STEMEDB_URL; 2 min.
"""

import os
import random
import statistics
import tempfile
import time
from collections.abc import Callable

os.environ |= {"MEM0_TELEMETRY": "False", "OPENAI_API_KEY": "it asks nobody"}

from mem0 import Memory as Mem0
from sentence_transformers import SentenceTransformer
from stemedb import Memory

MODEL = "sentence-transformers/all-MiniLM-L6-v2"
FACTS = 1_000
THINGS = "deadline budget owner colour status priority reviewer language licence region".split()


def timed(what: str, times: int, act: Callable[[int], object]) -> None:
    """Does it so often, and prints median and p99."""
    took = []
    for number in range(times):
        begun = time.perf_counter()
        act(number)
        took.append((time.perf_counter() - begun) * 1e3)
    print(
        f"{what:<36} p50 {statistics.median(took):6.2f} ms, "
        f"p99 {statistics.quantiles(took, n=100)[-1]:6.2f} ms",
        flush=True,
    )


def main() -> None:
    model, chance = SentenceTransformer(MODEL), random.Random(5)
    facts = [
        (f"project://{number // 10:03}", THINGS[number % 10], f"{chance.choice(THINGS)} {number}")
        for number in range(FACTS)
    ]
    questions = [
        f"What is the {predicate} of project {subject[-3:]}?" for subject, predicate, _ in facts
    ]
    with tempfile.TemporaryDirectory() as work:
        timed(
            "a vector, which is part of what follows",
            200,
            lambda number: model.encode(questions[number]),
        )
        memory = Memory("bench", embed=model.encode)
        timed("StemeDB: say", FACTS, lambda number: memory.say(*facts[number], check=False))
        timed("StemeDB: find by meaning", 500, lambda number: memory.similar(questions[number]))
        vector = {"model": MODEL, "embedding_dims": 384}
        store = {"path": f"{work}/qdrant", "embedding_model_dims": 384, "on_disk": True}
        settings = {
            "embedder": {"provider": "huggingface", "config": vector},
            "vector_store": {"provider": "qdrant", "config": store},
            "history_db_path": f"{work}/history.db",
        }
        other = Mem0.from_config(settings)
        timed(
            "Mem0: add",
            FACTS,
            lambda number: other.add(" ".join(facts[number]), user_id="bench", infer=False),
        )
        timed(
            "Mem0: search",
            500,
            lambda number: other.search(questions[number], filters={"user_id": "bench"}),
        )
        plain = Memory("bench")
        timed(
            "StemeDB without vectors: say",
            FACTS,
            lambda number: plain.say(*facts[number], check=False),
        )
        timed("StemeDB without vectors: ask", FACTS, lambda number: plain.ask(*facts[number][:2]))


if __name__ == "__main__":
    main()

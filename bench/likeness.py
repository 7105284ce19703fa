#!/usr/bin/env python3
"""How long a search by likeness takes among 100,000 vectors of 768 numbers: in all, and under a
prefix. 1 min."""

import json
import random
import signal
import statistics
import sys
import tempfile
import time
from pathlib import Path

sys.path.append(str(Path(__file__).resolve().parents[1] / "tests/trials"))
from nodes import FJALL, Processes, fail, find_stemedb, get, import_claims, start_alone

CLAIMS = 100_000
ELEMENTS = 768
PREFIXES = 100


def vector(number: int) -> list[int]:
    return random.Random(number).choices(range(-9, 10), k=ELEMENTS)


def subject(number: int) -> str:
    return f"bench://{number % PREFIXES}/{number}"


def ask(port: int, number: int, more: str) -> tuple[int, bytes, float]:
    """Status, body and milliseconds of a search for the vector of a claim."""
    path = f"/v1/query?similarity=0&limit=10&vector={','.join(map(str, vector(number)))}{more}"
    begun = time.perf_counter()
    status, said = get(port, path, 60)
    return status, said, (time.perf_counter() - begun) * 1000


def await_vectors(port: int, when: str) -> None:
    """Prints for how long searches are refused, and how long one waited at most."""
    begun, asked = time.perf_counter(), [ask(port, 0, "")]
    while asked[-1][0] == 503 and time.perf_counter() - begun < 60:
        asked.append(ask(port, 0, ""))
    longest = max(took for _, _, took in asked)
    print(
        f"{when}: {len(asked) - 1} refusals in {time.perf_counter() - begun:.1f} s; "
        f"a search waited {longest:.0f} ms at most"
    )


def search(port: int, number: int, more: str) -> float:
    """Searches for the vector of a claim, which has to come first. Returns the milliseconds."""
    status, said, took = ask(port, number, more)
    if status != 200 or json.loads(said)["result"]["answers"][0]["subject"] != subject(number):
        fail(f"{subject(number)} is not the nearest: {status} {said[:300]!r}")
    return took


def main() -> None:
    program = find_stemedb()
    with (
        tempfile.TemporaryDirectory(prefix="stemedb-likeness-") as work,
        Processes(Path(work)) as processes,
    ):
        with (processes.work / "claims").open("w") as claims:
            for number in range(CLAIMS):
                claim = {
                    "subject": subject(number),
                    "predicate": "is",
                    "object": {"type": "Number", "value": 1},
                }
                claims.write(
                    json.dumps(claim | {"source": "probe", "vector": vector(number)}) + "\n"
                )
        port = start_alone(program, processes, "node", FJALL)["BIND"]
        import_claims(program, processes, processes.work / "claims", port, 600)
        await_vectors(port, "right after the import")
        processes.end("node", signal.SIGTERM)
        port = start_alone(program, processes, "node", FJALL)["BIND"]
        await_vectors(port, "right after a start")
        for name, more in (("in all", ""), ("under a prefix", "&prefix=bench://0/")):
            took = [search(port, number * PREFIXES, more) for number in range(50)]
            print(f"{name}: median {statistics.median(took):.1f} ms, at most {max(took):.1f} ms")


if __name__ == "__main__":
    main()

#!/usr/bin/env python3
"""Compares how a node answers all questions about countries with what this script makes of the
file alone.

It shares no code with the database: values, their weights and shares, and how contested each
question is, straight from the JSON and with exact comparison. The default comparison is held
against a few named questions. Exits 1 if a single question differs. A node that is built already
can be named with STEMEDB.
"""

import collections
import gzip
import json
import math
import sys
import tempfile
import time
import tomllib
from pathlib import Path

HERE = Path(__file__).resolve().parent
sys.path.append(str(HERE.parents[1] / "tests/trials"))
# `nodes` is in the folder that was just added to the path.
from nodes import Processes, find_stemedb, get, run, say, start_alone, url

CLAIMS, SOURCES = HERE / "countries.ndjson.gz", HERE / "sources.toml"
ROUNDED = 1.000001e-6  # the database counts in whole millionths
CONTESTED_FROM = 0.5
INDEX_WAIT_S_MAX = 120
# By the default comparison: the kind of conflict, and the groups of values that agree.
NAMED = {
    ("geo://country/CM", "capital"): ("spelling", [{"Yaounde", "Yaoundé"}]),
    ("geo://country/BO", "capital"): ("substance", [{"La Paz"}, {"Sucre"}]),
    ("geo://country/FR", "capital"): (None, [{"Paris"}]),
    # Near numbers stay apart without a tolerance.
    ("geo://country/FR", "population"): ("substance", [{66_078_000}, {66_977_107}, {66_987_244}]),
}


def main():
    program = find_stemedb()
    expected = computed()
    with (
        tempfile.TemporaryDirectory(prefix="stemedb-countries-") as work,
        Processes(Path(work)) as processes,
    ):
        client = start_with_claims(program, processes)
        answered = answers(client)
        compared = {question: comparison(client, *question) for question in NAMED}
        found = best_hit(client, "capital+of+Bolivia")
    wrong = [
        question
        for question in expected.keys() | answered.keys()
        if not same(expected.get(question), answered.get(question))
    ]
    for question in sorted(wrong)[:10]:
        say(
            f"{' '.join(question)}: "
            f"computed {expected.get(question)}, answered {answered.get(question)}"
        )
    contested = sum(verdict == "contested" for verdict, _, _ in answered.values())
    say(
        f"{len(expected):,} questions, {contested:,} of them contested; "
        f"{len(wrong):,} answered otherwise than computed"
    )
    misjudged = [question for question in NAMED if compared[question] != NAMED[question]]
    for question in misjudged:
        say(f"{' '.join(question)}: expected {NAMED[question]}, answered {compared[question]}")
    say(f"{len(NAMED)} questions by the default comparison; {len(misjudged)} answered otherwise")
    say(f"a search for the capital of Bolivia finds {' '.join(found)}")
    sys.exit(bool(wrong or misjudged or found != ("geo://country/BO", "capital")))


def computed():
    """Verdict, score, and share by value of each question, from the file. A source has one voice,
    and states all its values at once."""
    sources = tomllib.loads(SOURCES.read_text())
    voices = collections.defaultdict(lambda: collections.defaultdict(set))
    with gzip.open(CLAIMS, "rt") as lines:
        for claim in map(json.loads, lines):
            voices[claim["subject"], claim["predicate"]][claim["source"]].add(
                stated(claim["object"])
            )
    return {
        question: conflict(
            [(frozenset(values), sources[source]["confidence"]) for source, values in said.items()]
        )
        for question, said in voices.items()
    }


def stated(value):
    return value["type"], value["value"]


def conflict(voices):
    """The Jensen-Shannon divergence between what the voices state, over what it could be
    at most."""
    total = sum(weight for _, weight in voices)
    held, spread = collections.Counter(), collections.Counter()
    for values, weight in voices:
        for value in values:
            held[value] += weight
            spread[value] += weight / len(values)
    shares = {value: weight / total for value, weight in held.items()}
    statements = len({values for values, _ in voices})
    if statements == 1:
        return "unanimous", 0, shares
    together = -sum(weight / total * math.log2(weight / total) for weight in spread.values())
    inside = sum(weight / total * math.log2(len(values)) for values, weight in voices)
    score = (together - inside) / math.log2(statements)
    return "contested" if score >= CONTESTED_FROM else "agreed", score, shares


def start_with_claims(program, processes):
    """Starts a node, imports the claims, and returns its port for clients."""
    client = start_alone(program, processes, "node")["BIND"]
    where = ("--key-dir", processes.work / "keys", "--url", url(client))
    run(program, "import", CLAIMS, "--sources", SOURCES, *where)
    return client


def answers(client):
    """What `computed` gives, as the node answers it where only identical values agree."""
    answered, cursor = {}, ""
    while cursor is not None:
        asked = "/v1/skeptic?compare=exact&limit=500" + (cursor and f"&cursor={cursor}")
        status, said = get(client, asked, 60)
        assert status == 200, said
        page = json.loads(said)
        for answer in page["result"]["answers"]:
            question, found = (answer["subject"], answer["predicate"]), answer["conflict"]
            shares = {stated(row["object"]): row["share"] for row in found["values"]}
            answered[question] = found["verdict"], found["score"], shares
        cursor = page["meta"]["cursor"]
    return answered


def comparison(client, subject, predicate):
    """The kind of conflict and the groups of values that agree, by their least value."""
    status, said = get(client, f"/v1/skeptic?subject={subject}&predicate={predicate}", 60)
    assert status == 200, said
    found = json.loads(said)["result"]["answers"][0]["conflict"]
    groups = [{claim["object"]["value"] for claim in row["claims"]} for row in found["values"]]
    return found.get("kind"), sorted(groups, key=min)


def best_hit(client: int, words: str) -> tuple[str, str]:
    """The question that a search finds first."""
    deadline = time.monotonic() + INDEX_WAIT_S_MAX
    while time.monotonic() < deadline:
        status, said = get(client, f"/v1/search?q={words}", 60)
        assert status == 200, said
        reply = json.loads(said)
        # Each search waits a while for the index, which a busy machine fills slowly.
        if not reply["meta"].get("index_behind"):
            break
    assert reply["result"]["hits"], said
    answer = reply["result"]["hits"][0]["answer"]
    return answer["subject"], answer["predicate"]


def same(computed, answered):
    if (
        None in (computed, answered)
        or computed[0] != answered[0]
        or computed[2].keys() != answered[2].keys()
    ):
        return False
    numbers = [
        (computed[1], answered[1]),
        *((share, answered[2][value]) for value, share in computed[2].items()),
    ]
    return all(abs(one - other) <= ROUNDED for one, other in numbers)


if __name__ == "__main__":
    main()

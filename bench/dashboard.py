#!/usr/bin/env python3
"""How long each view of the dashboard takes to show its content, in Chromium.

Imports made-up claims of twenty sources into three nodes with default settings. One claim in a
hundred contradicts another. Each view is opened once with its modules still to load, and then five
times more. "Content" is the time until its main part is painted, "whole" until nothing is loading.

    bench/dashboard.py                  a million claims, ten thousand conflicts
    bench/dashboard.py --claims 2000

Needs what tests/trials/dashboard/check.py needs.
"""

import argparse
import json
import random
import statistics
import sys
import tempfile
import time
import urllib.parse
from pathlib import Path

from playwright.sync_api import Browser, sync_playwright

TRIALS = Path(__file__).resolve().parents[1] / "tests/trials"
sys.path += [str(TRIALS), str(TRIALS / "dashboard")]
from browser import Tab, launch
from nodes import Cluster, Processes, find_stemedb, get, import_claims, until, url
from proxy import dashboard_port

SOURCES = 20
PREDICATES = ("name", "owner", "colour", "weight_kg", "origin")
CLAIMS_PER_CONFLICT = 100
REPEATS = 5
PATIENCE_S = 3600
SUBJECT = "shop://aisle-0/item-0"
# Resolves with the milliseconds until the content, and until the whole. Without an address they
# count from the start of the page's load.
MEASURE = """async ([address, content]) => {
    const begun = address ? performance.now() : 0;
    if (address) {
        history.pushState(null, "", address);
        dispatchEvent(new HashChangeEvent("hashchange"));
    }
    const when = async (holds) => {
        while (!holds()) {
            const refusal = document.querySelector("[role=alert]");
            if (refusal) throw new Error(refusal.textContent);
            await new Promise((wake) => setTimeout(wake, 5));
        }
        await new Promise(requestAnimationFrame);
        return performance.now() - begun;
    };
    const isSettled = () => !document.querySelector("[aria-busy=true], p.progress");
    const shown = () => document.querySelector("main:not([aria-busy])");
    return [await when(() => shown()?.querySelector(content)), await when(isSettled)];
}"""


def main() -> None:
    arguments = argparse.ArgumentParser(
        description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    arguments.add_argument("--claims", type=int, default=1_000_000)
    arguments.add_argument(
        "--checkout", action="store_true", help="takes the page from this checkout"
    )
    options = arguments.parse_args()
    program = find_stemedb()
    with (
        tempfile.TemporaryDirectory(prefix="stemedb-dashboard-") as work,
        Processes(Path(work)) as processes,
    ):
        file = processes.work / "claims.ndjson"
        conflicts = write_claims(file, options.claims)
        cluster = Cluster(program, processes, 3)
        cluster.found()
        port = cluster.ports[0]["BIND"]
        begun = time.monotonic()
        import_claims(program, processes, file, port, PATIENCE_S)
        cluster.rest(PATIENCE_S)
        until("the text indexes are current", lambda: index_lag(port), processes, PATIENCE_S)
        took = time.monotonic() - begun
        print(f"{options.claims:,} claims with {conflicts:,} conflicts, imported in {took:.0f} s\n")
        answer = json.loads(get(port, f"/v1/query?subject={SUBJECT}&predicate=owner")[1])
        author = answer["result"]["answers"][0]["winner"]["authors"][0]
        with sync_playwright() as playwright, dashboard_port(port, options.checkout) as front:
            report(launch(playwright), f"{url(front)}/", author)


def write_claims(file: Path, count: int) -> int:
    """Writes claims, two on each question, and returns on how many questions they disagree."""
    chance = random.Random(7)
    conflicts = 0
    with file.open("w") as lines:
        for question in range(count // 2):
            item, place = divmod(question, len(PREDICATES))
            predicate = PREDICATES[place]
            is_contested = question % (CLAIMS_PER_CONFLICT // 2) == 1
            conflicts += is_contested
            value = f"Item {item}" if predicate == "name" else f"kind{chance.randrange(5000)}"
            values = (value, f"other{question}" if is_contested else value)
            for source, text in zip(chance.sample(range(SOURCES), 2), values):
                claim = {
                    "subject": f"shop://aisle-{item % 50}/item-{item}",
                    "predicate": predicate,
                    "object": {"type": "Text", "value": text},
                    "source": f"Catalogue {source + 1}",
                }
                lines.write(json.dumps(claim) + "\n")
    return conflicts


def index_lag(port: int) -> str:
    status, said = get(port, "/v1/search?q=item&limit=1")
    return "" if status == 200 and not json.loads(said)["meta"].get("index_behind") else "behind"


def report(browser: Browser, base: str, author: str) -> None:
    # The name of each view, its address, and an element of its main part.
    views: list[tuple[str, str, dict[str, str], str]] = [
        ("Question", "question", {"subject": SUBJECT, "predicate": "owner"}, ".stated"),
        ("Subject", "subject", {"subject": SUBJECT}, ".row"),
        ("Find, a search", "", {"q": "owner item 7"}, ".row"),
        ("Cluster", "cluster", {}, ".node"),
        ("Changes", "changes", {}, ".tile"),
        ("Contested", "contested", {}, ".dispute"),
        ("Find, the overview", "", {}, ".term"),
        ("Sources", "sources", {}, ".ranked"),
        ("One source", "source", {"id": author}, ".tile"),
    ]
    tab = Tab(browser, base)
    # The first page also starts a process of the browser, which is not the dashboard's time.
    tab.page.goto(f"{base}v1/health")
    tab.page.goto(f"{base}#/nowhere", wait_until="commit")
    loaded_ms, _ = tab.page.evaluate(MEASURE, [None, "h1"])
    print(f"The page without a view loads in {loaded_ms:,.0f} ms.\n")
    print("| view | first: content | whole | again: content | whole |\n|---|---|---|---|---|")
    for name, view, terms, content in views:
        address = f"{base}#/{view}?{urllib.parse.urlencode(terms)}"
        times = []
        for _ in range(1 + REPEATS):
            tab.open("nowhere")
            times.append(tab.page.evaluate(MEASURE, [address, content]))
        again = [statistics.median(column) for column in zip(*times[1:])]
        cells = " | ".join(f"{ms:,.0f} ms" for ms in times[0] + again)
        print(f"| {name} | {cells} |", flush=True)
    tab.close("favicon.ico")


if __name__ == "__main__":
    main()

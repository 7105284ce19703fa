#!/usr/bin/env python3
"""How long searches take, and what the text index costs a node.

Imports made-up claims twice, without the index and with it, and then searches at a steady rate: for
some words of a claim, for the beginning of a word, and for a misspelt one. Then restarts the node,
after a stop and after a kill, and times how soon it searches again.

    bench/search.py                     a million claims, 100 searches a second; 10 min
    bench/search.py --claims 100000
"""

import argparse
import json
import random
import signal
import statistics
import sys
import tempfile
import threading
import time
import urllib.parse
from http.client import HTTPConnection
from pathlib import Path

sys.path.append(str(Path(__file__).resolve().parents[1] / "tests/trials"))
from nodes import HOST, Processes, fail, find_stemedb, get, peak_mib, run, start_alone, until

SYLLABLES = (
    "ba be bi bo da de di do fa ga ka ke ki ko la le li lo ma me mi mo "
    "na ne ni no pa pe po ra re ri ro sa se so ta te to"
).split()
WORDS = 60_000
CONNECTIONS = 8


def main() -> None:
    arguments = argparse.ArgumentParser(
        description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    arguments.add_argument("--claims", type=int, default=1_000_000)
    arguments.add_argument(
        "--rate", type=int, default=100, help="searches a second (default %(default)s)"
    )
    arguments.add_argument("--seconds", type=int, default=20)
    options = arguments.parse_args()
    chance, program = random.Random(7), Path(find_stemedb())
    known = ["".join(chance.choices(SYLLABLES, k=chance.randint(2, 5))) for _ in range(WORDS)]

    def word() -> str:
        return known[int(WORDS * chance.random() ** 2.5)]  # some are much more common than others

    with (
        tempfile.TemporaryDirectory(prefix="stemedb-search-") as work,
        Processes(Path(work)) as processes,
    ):
        searches = []
        with (processes.work / "claims").open("w") as claims:
            for number in range(options.claims):
                said = [word() for _ in range(chance.randint(1, 8))]
                claim: dict[str, object] = {
                    "subject": f"place://{word()}/{number // 4}",
                    "predicate": f"about_{number % 4}",
                }
                claim |= {
                    "object": {"type": "Text", "value": " ".join(said)},
                    "source": f"Atlas {number % 20}",
                }
                claims.write(json.dumps(claim) + "\n")
                if number % 997 == 0:
                    searches.append(asked(said, chance))
        for has_index in (False, True):
            name, port = f"index {has_index}", start(program, processes, has_index)
            begun, at = (
                time.perf_counter(),
                ("--url", f"http://{HOST}:{port}", "--key-dir", processes.work / name),
            )
            run(program, "import", processes.work / "claims", *at, patience_s=1200)
            took = time.perf_counter() - begun
            if has_index:
                count = f"/v1/terms?by=source&limit=1&q={urllib.parse.quote('Atlas')}"
                until(
                    "the index has all",
                    lambda: None if whole(port, count, options.claims // 20) else "not yet",
                    processes,
                )
            process = processes.running["node " + name]
            spent = core_seconds(process.pid) / options.claims * 1e6
            print(
                f"{'with' if has_index else 'without'} the index: "
                f"{options.claims / took:,.0f} claims/s, {spent:.1f} us of a core each"
            )
            print(f"resident memory at most: {peak_mib(process.pid):.0f} MiB")
        size = sum(
            file.stat().st_size
            for file in (processes.work / "node index True" / "search").rglob("*")
            if file.is_file()
        )
        print(f"the index has {size / options.claims:.0f} bytes a claim")
        waited = sorted(search(port, searches, options.rate, options.seconds))
        print(
            f"{options.rate} searches/s: median {statistics.median(waited):.1f} ms, "
            f"p99 {statistics.quantiles(waited, n=100)[-1]:.1f} ms"
        )
        for ending in (signal.SIGTERM, signal.SIGKILL):
            took = restart(program, processes, ending, searches[0])
            print(f"after {ending.name}: searches again {took:.1f} s after its start")


def asked(said: list[str], chance: random.Random) -> str:
    kind = chance.random()
    if kind < 0.6:
        return " ".join(chance.sample(said, min(len(said), chance.randint(1, 3))))
    longest = max(said, key=len)
    place = chance.randrange(len(longest))
    return said[0][:5] if kind < 0.8 else longest[:place] + "x" + longest[place + 1 :]


def start(program: Path, processes: Processes, has_index: bool) -> int:
    """Starts a node in the place of the one before; its port."""
    for name in list(processes.running):
        processes.running[name].terminate()
        processes.running.pop(name).wait()
    settings = {"STEMEDB_SEARCH_ENABLED": str(has_index).lower()}
    return start_alone(program, processes, f"node index {has_index}", settings)["BIND"]


def restart(program: Path, processes: Processes, ending: signal.Signals, words: str) -> float:
    """The seconds from the next start of the node until a search has hits."""
    name, process = processes.running.popitem()
    process.send_signal(ending)
    process.wait()
    begun = time.perf_counter()
    port = start_alone(program, processes, name)["BIND"]

    def why_not() -> str | None:
        status, said = get(port, f"/v1/search?q={urllib.parse.quote(words)}", 60)
        return None if status == 200 and json.loads(said)["result"]["hits"] else str(said[:300])

    until("the node searches", why_not, processes)
    return time.perf_counter() - begun


def whole(port: int, path: str, least: int) -> bool:
    status, said = get(port, path, 60)
    return status == 200 and any(term["claims"] >= least for term in json.loads(said)["terms"])


def core_seconds(pid: int) -> float:
    user, system = Path(f"/proc/{pid}/stat").read_text().rsplit(") ", 1)[1].split()[11:13]
    return (int(user) + int(system)) / 100


def search(port: int, searches: list[str], rate: int, seconds: int) -> list[float]:
    """How long each waits from when it is due, in milliseconds."""
    waited: list[float] = []
    due = iter([time.monotonic() + number / rate for number in range(rate * seconds)])
    lock = threading.Lock()

    def ask() -> None:
        connection = HTTPConnection(HOST, port, timeout=60)
        while True:
            with lock:
                at = next(due, None)
            if at is None:
                return
            time.sleep(max(0.0, at - time.monotonic()))
            words = urllib.parse.quote(searches[int(at * rate) % len(searches)])
            connection.request("GET", f"/v1/search?q={words}")
            answer = connection.getresponse()
            said = answer.read()
            if answer.status != 200:
                fail(f"a search: {answer.status} {said[:300]!r}")
            waited.append((time.monotonic() - at) * 1000)

    askers = [threading.Thread(target=ask) for _ in range(CONNECTIONS)]
    for asker in askers:
        asker.start()
    for asker in askers:
        asker.join()
    return waited


if __name__ == "__main__":
    main()

#!/usr/bin/env python3
"""What an answer costs on a question with much on it, and what writes cost.

The question is asked each time after a new claim there.

Gives the same signed claims to one node of each program in turn, so that programs can be compared
in one run:

    bench/questions.py            the program that STEMEDB names, or one that is built
    bench/questions.py OLD NEW    two programs; OLD signs the claims, so that both take them

Takes 30 s a program. With `--large` it adds a million claims of one author and 100,000 authors, and
the latency of other clients' small questions meanwhile; 8 min.
"""

import argparse
import collections.abc
import json
import statistics
import sys
import tempfile
import threading
import time
from http.client import HTTPConnection
from pathlib import Path

sys.path.append(str(Path(__file__).resolve().parents[1] / "tests/trials"))
from nodes import FJALL, HOST, Processes, fail, find_stemedb, get, run, start_alone

BEGIN_MS = 1_700_000_000_000
LATER_MS = BEGIN_MS + 10**9  # newer than all others
LENSES = ("authority", "skeptic")
ASKED = 10  # times by each lens, in each round
OTHERS_S = 10  # for so long others ask, with a large question beside theirs and without
OTHERS_REST_S = 0.005  # between two of their questions
LINES_AT_ONCE = 2_000

Lines = list[bytes]


def main() -> None:
    arguments = argparse.ArgumentParser(
        description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    arguments.add_argument("programs", nargs="*", type=Path, metavar="PROGRAM")
    arguments.add_argument(
        "--rounds",
        type=int,
        default=3,
        help="how often each program is measured (default %(default)s)",
    )
    arguments.add_argument("--large", action="store_true", help="ask the largest questions, too")
    options = arguments.parse_args()
    programs = [program.resolve() for program in options.programs] or [Path(find_stemedb())]
    questions = {
        "100 rivals": [line("rivals", f"source {n}", n % 10, BEGIN_MS + n) for n in range(100)],
        "100,000 claims of one author": [
            line("one", "source 0", n % 997, BEGIN_MS + n * 1000) for n in range(100_000)
        ],
        "10,000 authors": [
            line("many", f"source {n}", n % 10, BEGIN_MS + n) for n in range(10_000)
        ],
    }
    if options.large:
        questions |= {
            "1,000,000 claims of one author": [
                line("million", "source 0", n % 997, BEGIN_MS + n * 900) for n in range(10**6)
            ],
            "100,000 authors": [
                line("crowd", f"source {n}", n % 10, BEGIN_MS + n) for n in range(10**5)
            ],
        }
    measured: dict[tuple[str, str], list[float]] = collections.defaultdict(list)
    with (
        tempfile.TemporaryDirectory(prefix="stemedb-questions-") as work,
        Processes(Path(work)) as processes,
    ):
        signed = {name: sign(programs[0], processes, lines) for name, lines in questions.items()}
        for number in range(options.rounds):
            for program in programs if number % 2 == 0 else reversed(programs):
                measure(program, processes, signed, measured)
    for (what, program), figures in sorted(measured.items()):
        least, most = min(figures), max(figures)
        print(
            f"{what:45} {program:40} {statistics.median(figures):10.2f} ({least:.2f} to {most:.2f})"
        )


def line(subject: str, source: str, value: int, timestamp: int) -> str:
    claim = {
        "subject": f"bench://{subject}",
        "predicate": "is",
        "object": {"type": "Number", "value": value},
    }
    return json.dumps(claim | {"source": source, "timestamp": timestamp}) + "\n"


def sign(program: Path, processes: Processes, lines: list[str]) -> tuple[Lines, Lines]:
    """The claims as signed envelopes, and newer ones on the same question by somebody else."""
    subject = json.loads(lines[0])["subject"].removeprefix("bench://")
    later = [
        line(subject, "somebody else", n, LATER_MS + n * 1000) for n in range(ASKED * len(LENSES))
    ]
    first, later = exported(program, processes, lines), exported(program, processes, later)
    sources = [envelope for envelope in later if b'"subject"' not in envelope]
    return sources + first, [envelope for envelope in later if b'"subject"' in envelope]


def exported(program: Path, processes: Processes, lines: list[str]) -> Lines:
    port, stop = start(program, processes)
    (processes.work / "claims").write_text("".join(lines))
    at = ("--url", f"http://{HOST}:{port}", "--key-dir", processes.work / "keys")
    run(program, "import", processes.work / "claims", *at, patience_s=600)
    run(program, "export", "--out", processes.work / "signed", *at, patience_s=600)
    stop()
    signed = (processes.work / "signed").read_bytes().splitlines(keepends=True)
    (processes.work / "signed").unlink()
    return signed


def start(program: Path, processes: Processes) -> tuple[int, collections.abc.Callable[[], None]]:
    """A new node: its port, and what ends it."""
    name = f"node {len(list(processes.work.glob('*.log')))}"
    port = start_alone(program, processes, name, FJALL)["BIND"]

    def stop() -> None:
        processes.running[name].terminate()
        processes.running.pop(name).wait()

    return port, stop


def measure(
    program: Path,
    processes: Processes,
    signed: dict[str, tuple[Lines, Lines]],
    measured: dict[tuple[str, str], list[float]],
) -> None:
    port, stop = start(program, processes)
    claims = [envelope for first, _ in signed.values() for envelope in first]
    begun = time.perf_counter()
    for at in range(0, len(claims), LINES_AT_ONCE):
        write(port, b"".join(claims[at : at + LINES_AT_ONCE]))
    measured["writes/s", str(program)].append(len(claims) / (time.perf_counter() - begun))
    for name, (_, later) in signed.items():
        subject = json.loads(later[0])["subject"]
        for number, envelope in enumerate(later):
            lens = LENSES[number // ASKED]
            write(port, envelope)
            begun = time.perf_counter()
            status, _ = get(
                port, f"/v1/query?subject={subject}&predicate=is&lens={lens}&detail=brief", 60
            )
            took = (time.perf_counter() - begun) * 1000
            measured[
                f"{name}, {lens}, ms" + ("" if status == 200 else f", {status}"), str(program)
            ].append(took)
    largest, (_, later) = max(
        signed.items(), key=lambda named: len(named[1][0]) if "authors" in named[0] else 0
    )
    for beside, large in (("nothing", None), (largest, json.loads(later[0])["subject"])):
        median, slowest = others(port, large)
        measured[f"others beside {beside}: median, ms", str(program)].append(median)
        measured[f"others beside {beside}: p99, ms", str(program)].append(slowest)
    stop()


def others(port: int, large: str | None) -> tuple[float, float]:
    """Median and p99 of small questions, in milliseconds, while somebody asks a large one again
    and again."""
    is_over = threading.Event()

    def ask_large() -> None:
        while not is_over.is_set():
            get(port, f"/v1/query?subject={large}&predicate=is&detail=brief", 60)

    beside = threading.Thread(target=ask_large if large else is_over.wait)
    beside.start()
    took, end = [], time.monotonic() + OTHERS_S
    connection = HTTPConnection(HOST, port, timeout=60)
    while time.monotonic() < end:
        begun = time.perf_counter()
        connection.request("GET", "/v1/query?subject=bench://rivals&predicate=is&detail=brief")
        answer = connection.getresponse()
        said = answer.read()
        if answer.status != 200:
            fail(f"a small question: {answer.status} {said[:300]!r}")
        took.append((time.perf_counter() - begun) * 1000)
        time.sleep(OTHERS_REST_S)
    is_over.set()
    beside.join()
    connection.close()
    return statistics.median(took), statistics.quantiles(took, n=100)[-1]


def write(port: int, lines: bytes) -> None:
    connection = HTTPConnection(HOST, port, timeout=60)
    connection.request("POST", "/v1/records", lines, {"content-type": "application/x-ndjson"})
    answer = connection.getresponse()
    said = answer.read()
    if answer.status != 200 or b'"refused"' in said:
        fail(f"a write: {answer.status} {said[:300]!r}")
    connection.close()


if __name__ == "__main__":
    main()

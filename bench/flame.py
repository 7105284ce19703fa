#!/usr/bin/env python3
"""Where the processor time of nodes goes: a flame graph of single writes, and one of questions.

Three nodes on loopback that keep their index in fjall, and `stemedb bench` asks for more than they
can do; meanwhile perf looks some 100 times a second at what they are at. Writes
flame-write.svg and flame-query.svg in docs/internals: the wider, the more time; hover for names,
click to look closer. Threads are at the bottom: `tokio-rt-worker` speaks with clients and other
nodes, `verifier` verifies, `writer` writes the log and the index.

Needs perf (Debian: linux-perf) and inferno (`cargo install inferno`), and a node with symbols: the
release build has them. A node that is built already can be named with STEMEDB.
"""

import argparse
import re
import shutil
import subprocess
import sys
import tempfile
from pathlib import Path

sys.path.append(str(Path(__file__).resolve().parents[1] / "tests/trials"))
from nodes import HOST, ROOT, Cluster, Processes, fail, find_stemedb, get, say, until

# What is sent, the route that it goes to, and how much a second: more than two cores do.
KINDS = {"write": ("write=1", "/v1/assert", 6_000), "query": ("authority=1", "/v1/query", 12_000)}
LOAD_S = 15  # for how long it is sent; late requests come after that
LOOKS_S = 8  # for how long perf looks
TOOLS = ("perf", "inferno-collapse-perf", "inferno-flamegraph")


def main():
    arguments = argparse.ArgumentParser(
        description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    arguments.add_argument(
        "kinds",
        nargs="*",
        choices=[[], *KINDS],
        help="write, query, or both without any",
        metavar="KIND",
    )
    arguments.add_argument(
        "--out", type=Path, default=ROOT / "docs/internals", help="the folder of the pictures"
    )
    options = arguments.parse_args()
    missing = [tool for tool in TOOLS if not shutil.which(tool)]
    if missing:
        fail(f"not installed: {', '.join(missing)}")
    program = find_stemedb()
    for kind in options.kinds or KINDS:
        with (
            tempfile.TemporaryDirectory(prefix="stemedb-flame-") as work,
            Processes(Path(work)) as processes,
        ):
            picture = options.out / f"flame-{kind}.svg"
            picture.write_text(draw(program, processes, kind))
            say(f"{picture}")


def draw(program, processes, kind):
    mix, route, rate = KINDS[kind]
    cluster = Cluster(program, processes, 3, more={"STEMEDB_INDEX_ENGINE": "fjall"})
    cluster.found()
    ids = ",".join(str(process.pid) for process in processes.running.values())
    urls = [f"http://{HOST}:{ports['BIND']}" for ports in cluster.ports]
    load = (
        "--mix",
        mix,
        "--rate",
        rate,
        "--seconds",
        LOAD_S,
        "--nodes",
        ",".join(urls),
        "--url",
        urls[0],
    )
    processes.start("load", [program, "bench", *load])
    until(
        "requests are answered", lambda: None if answered(cluster, route) else "none is", processes
    )
    samples = processes.work / "perf.data"
    look = [
        "perf",
        "record",
        "-q",
        "-F",
        "99",
        "--call-graph",
        "dwarf,65528",
        "-p",
        ids,
        "-o",
        samples,
        "--",
        "sleep",
        str(LOOKS_S),
    ]
    subprocess.run(look, check=True)
    stacks = subprocess.run(
        ["perf", "script", "--no-inline", "-i", samples], capture_output=True, check=True
    ).stdout
    folded = subprocess.run(
        ["inferno-collapse-perf"], input=stacks, capture_output=True, check=True
    ).stdout
    title = f"Three nodes, {route}, {LOOKS_S} s"
    style = ["--title", title, "--minwidth", "0.3", "--colors", "rust", "--deterministic"]
    return subprocess.run(
        ["inferno-flamegraph", *style], input=folded, capture_output=True, check=True
    ).stdout.decode()


def answered(cluster, route):
    """Whether the first node has answered a request for a route."""
    metrics = get(cluster.ports[0]["BIND"], "/metrics")[1].decode(errors="replace")
    return re.search(
        rf'^stemedb_http_requests_total{{route="{route}",status="20[01]"}}', metrics, re.MULTILINE
    )


if __name__ == "__main__":
    main()

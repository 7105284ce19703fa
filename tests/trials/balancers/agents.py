#!/usr/bin/env python3
"""Two agents use a cluster as their memory while one of its machines is killed, and count the calls
that fail.

Three nodes, a server for agents (`stemedb mcp --http`) beside each, and nginx in front of all six:
with deploy/nginx/stemedb.conf for the nodes. One agent speaks to nginx, the other one to a server
of its own over its standard input and output. Both remember and ask in turn, with the official
client of the Model Context Protocol. Exits 1 if a call fails; 30 s.

Wants nginx, openssl, and `mcp` from PyPI. A node that is built already can be named with STEMEDB.
"""

import asyncio
import shutil
import signal
import socket
import sys
import tempfile
from functools import partial
from pathlib import Path

from mcp import Client, StdioServerParameters

sys.path += [str(Path(__file__).resolve().parent), str(Path(__file__).resolve().parents[1])]
# `nodes` is in the folder that was just added to the path.
from nodes import (
    HOST,
    Cluster,
    Processes,
    fail,
    find_stemedb,
    free_ports,
    say,
    until,
)
from run import start_nginx  # it is in this folder

NODES = 3
KILLED = 1
CALLS = 400  # of each agent; the machine is killed after a quarter of them


def upstream(port: int, servers: list[int]) -> str:
    """What nginx needs to pass agents on to the servers."""
    listed = " ".join(f"server {HOST}:{server} max_fails=1 fail_timeout=2s;" for server in servers)
    tried = (
        "proxy_next_upstream error timeout http_502 http_503 non_idempotent; "
        "proxy_connect_timeout 1s;"
    )
    place = (
        "location /mcp { proxy_pass http://agents; proxy_buffering off; "
        f"proxy_set_header Host $host; {tried} }}"
    )
    return f"upstream agents {{ {listed} }} server {{ listen {HOST}:{port}; {place} }}"


def refuses(port: int) -> str | None:
    """Why no connection can be made, if none can."""
    try:
        socket.create_connection((HOST, port), timeout=1).close()
    except OSError as error:
        return str(error)
    return None


async def use(name: str, agent: Client, reached: asyncio.Event) -> list[str]:
    """What went wrong while an agent said something new again and again, and asked for it."""
    failures = []
    question = {"subject": f"project://{name}", "property": "step"}
    for call in range(CALLS):
        if call == CALLS // 4:
            reached.set()
        if call % 2 == 0:
            result = await agent.call_tool("remember", {**question, "value": call})
        else:
            result = await agent.call_tool("ask", question)
        text = " ".join(block.text for block in result.content)
        if result.is_error or (call % 2 == 1 and f"holds: {call - 1} " not in text):
            failures.append(f"{name}, call {call}: {text}")
    return failures


async def main() -> None:
    """Starts everything, kills a machine, and tells what the agents noticed."""
    program, nginx = find_stemedb(), shutil.which("nginx", path="/usr/sbin:/usr/bin:/usr/local/bin")
    if not nginx:
        fail("no nginx: apt-get install nginx")
    with (
        tempfile.TemporaryDirectory(prefix="stemedb-agents-") as work,
        Processes(Path(work)) as processes,
    ):
        cluster = Cluster(program, processes, NODES)
        cluster.found()
        front, *servers = free_ports(1 + NODES)
        door = start_nginx(nginx, processes, cluster, others=upstream(front, servers))
        serve = [
            "mcp",
            "--url",
            f"https://{HOST}:{door.port}",
            "--ca",
            str(door.certificate),
            "--key-dir",
            f"{work}/keys",
        ]
        for number, port in enumerate(servers, 1):
            processes.start(f"agents-{number}", [program, *serve, "--http", f"{HOST}:{port}"])
            # The first one makes the key.
            until("the server listens", partial(refuses, port), processes)
        own = StdioServerParameters(command=str(program), args=[*serve, "--name", "ann"])
        async with Client(own) as ann, Client(f"http://{HOST}:{front}/mcp") as bob:
            reached = asyncio.Event()
            using = asyncio.gather(use("ann", ann, reached), use("bob", bob, reached))
            await reached.wait()
            say(f"killing node {KILLED + 1} and the server beside it")
            cluster.kill(KILLED)
            processes.end(f"agents-{KILLED + 1}", signal.SIGKILL)
            failures = [failure for of_one in await using for failure in of_one]
    say("\n".join([*failures[:10], f"{2 * CALLS} calls, {len(failures)} failed"]))
    sys.exit(bool(failures))


if __name__ == "__main__":
    asyncio.run(main())

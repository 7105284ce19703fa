#!/usr/bin/env python3
"""Counts how often a search puts the right fact first, with all-MiniLM-L6-v2 behind llama.cpp.

MCP must do as well as the JavaScript client, also with vectors that are added later, and better
than by words. The Python package's local model must make the same vectors as the server.

Needs Node.js, `llama-server`, the packages of requirements.txt, and the Hugging Face hub.
"""

import json
import sys
import tempfile
import tomllib
from importlib import import_module
from pathlib import Path
from types import ModuleType

import httpx
from model_file import convert

HERE = Path(__file__).resolve().parent
sys.path.append(str(HERE.parent))
from nodes import ROOT, Cluster, Processes, fail, find_stemedb, free_ports, run, say, until, url

MODEL = "all-MiniLM-L6-v2"
FACTS = tomllib.loads((HERE / "facts.toml").read_text())["facts"]
HTTP = httpx.Client(trust_env=False, timeout=120)
COSINE_MIN = 0.999


def main() -> None:
    with (
        tempfile.TemporaryDirectory(prefix="stemedb-meaning-") as work,
        Processes(Path(work)) as processes,
    ):
        service = start_service(processes)
        compare_local_model(service)
        flags = ["--embed-url", service, "--embed-model", MODEL]

        node = start_node(processes, "javascript")
        script = HERE / "by_javascript.mjs"
        javascript = int(run("node", script, node, service, MODEL, json.dumps(FACTS)))
        say(f"JavaScript by meaning: {javascript} of {len(FACTS)} first")

        node = start_node(processes, "later")
        agent = McpAgent(processes, node, [])
        agent.remember()
        words = agent.firsts("by words")
        run(find_stemedb(), "record", "embed", *flags, settings=agent.settings)
        later = McpAgent(processes, node, flags).firsts("by meaning, with later vectors")

        agent = McpAgent(processes, start_node(processes, "mcp"), flags)
        agent.remember()
        meaning = agent.firsts("by meaning")
    if not min(meaning, later) >= javascript > words:
        fail("MCP must find as much by meaning as JavaScript does, and more than by words")


def start_service(processes: Processes) -> str:
    model = processes.work / "model.gguf"
    convert(model)
    (port,) = free_ports(1)
    listener = ["--host", "127.0.0.1", "--port", str(port)]
    processes.start("llama", ["llama-server", "-m", model, "--embeddings", "-t", "1", *listener])
    until("the model is loaded", lambda: unanswered(f"{url(port)}/health"), processes)
    return url(port)


def start_node(processes: Processes, name: str) -> str:
    cluster = Cluster(find_stemedb(), processes, 2, name=name)
    cluster.found()
    return url(cluster.ports[0]["BIND"])


def unanswered(address: str) -> str:
    """Says why a server is not ready, or why its index is not; empty once both are."""
    try:
        reply = HTTP.get(address)
    except httpx.TransportError as error:
        return repr(error)
    return reply.text if reply.is_server_error or "index_behind" in reply.text else ""


def compare_local_model(service: str) -> None:
    # An empty package lets these modules load without the Rust part, which they do not use.
    package = sys.modules["stemedb"] = ModuleType("stemedb")
    package.__path__ = [str(ROOT / "sdk/python/python/stemedb")]
    sys.modules["stemedb._model"] = ModuleType("_model")
    local = import_module("stemedb.local_model").LocalModel()

    def served(text: str) -> list[float]:
        reply = HTTP.post(f"{service}/v1/embeddings", json={"model": MODEL, "input": [text]})
        return list(reply.json()["data"][0]["embedding"])

    texts = [" ".join(fact) for fact in FACTS]
    least = min(sum(a * b for a, b in zip(local(it), served(it), strict=True)) for it in texts)
    say(f"the least cosine between Python's local model and the server: {least:.4f}")
    too_long = "1, " * 1000
    if least < COSINE_MIN or len(local(too_long)) != len(served(texts[0])):
        fail("Python's local model differs from the server's")


class McpAgent:
    """A running `stemedb mcp`."""

    def __init__(self, processes: Processes, node: str, flags: list[str]) -> None:
        (port,) = free_ports(1)
        self.processes = processes
        self.node = node
        self.address = f"{url(port)}/mcp"
        self.settings = {"STEMEDB_URL": node, "STEMEDB_KEY_DIR": str(processes.work / "keys")}
        command = [find_stemedb(), "mcp", "--http", f"127.0.0.1:{port}", *flags]
        processes.start(f"agent-{port}", command, self.settings)
        until("the MCP server listens", lambda: unanswered(url(port)), processes)

    def remember(self) -> None:
        for subject, name, value, _ in FACTS:
            self.call("remember", subject=subject, property=name, value=value)

    def firsts(self, how: str) -> int:
        search = f"{self.node}/v1/search?q=any"
        until("the index is current", lambda: unanswered(search), self.processes)
        count = 0
        for subject, name, _, question in FACTS:
            said = self.call("search", words=question).removeprefix("(a guess) ")
            count += said.startswith(f"{subject} {name}:")
        say(f"MCP {how}: {count} of {len(FACTS)} first")
        return count

    def call(self, tool: str, **arguments: str) -> str:
        params = {"name": tool, "arguments": arguments}
        call = {"jsonrpc": "2.0", "id": 1, "method": "tools/call", "params": params}
        headers = {"accept": "application/json, text/event-stream"}
        result = HTTP.post(self.address, json=call, headers=headers).json()["result"]
        text: str = result["content"][0]["text"]
        if result.get("isError") or "embeddings service" in text or "words only" in text:
            fail(text)
        return text


if __name__ == "__main__":
    main()

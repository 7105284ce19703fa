"""`stemedb mcp` and this package change and read the same lists."""

import json
import re
import subprocess
from typing import Any

from stemedb import Memory

HELLO = {
    "protocolVersion": "2025-06-18",
    "capabilities": {},
    "clientInfo": {"name": "test", "version": "1"},
}


def call(stemedb: str, tool: str, **arguments: Any) -> str:
    """Call a tool as the agent `ann`."""
    messages = [
        {"id": 1, "method": "initialize", "params": HELLO},
        {"method": "notifications/initialized"},
        {"id": 2, "method": "tools/call", "params": {"name": tool, "arguments": arguments}},
    ]
    command, pipe = [stemedb, "mcp", "--name", "ann"], subprocess.PIPE
    with subprocess.Popen(command, stdin=pipe, stdout=pipe, text=True) as server:
        assert server.stdout
        for message in messages:
            print(json.dumps({"jsonrpc": "2.0", **message}), file=server.stdin, flush=True)
            reply = json.loads(server.stdout.readline()) if "id" in message else {}
    assert not reply["result"].get("isError"), reply
    return str(reply["result"]["content"][0]["text"])


def test_both_add_to_one_list_and_read_it_in_order(stemedb: str, ann: Memory) -> None:
    subject, steps = "mcp://soup", [f"step{letter}" for letter in "zqmxbkwdtfra"]
    question = {"subject": subject, "property": "steps"}
    call(stemedb, "remember", **question, value=steps[:10])
    ann.add(subject, "steps", "stepsalt")
    call(stemedb, "remember", **question, value=steps[10:], add=True)
    call(stemedb, "forget", **question, value="stepsalt")
    assert ann.remove(subject, "steps", ["stepz", "stepa"]) == 2
    call(stemedb, "remember", **question, value="stepa", add=True)
    ann.add(subject, "steps", "stepz")
    expected = [*steps[1:], "stepz"]
    assert ann.ask(subject, "steps").values == expected
    told = call(stemedb, "ask", **question).split("holds:")[1].splitlines()[0]
    assert re.findall(r"step\w+", told) == expected

"""Two agents and one memory, with the official client of the Model Context Protocol.

Arguments: the program, the address of a node, and a folder for keys.
"""

import asyncio
import subprocess
import sys

from mcp import Client, StdioServerParameters

PROGRAM, NODE, KEYS = sys.argv[1:]
READING = {"ask", "search", "contested", "history", "subjects", "words", "table"}
APOLLO = {"subject": "project://apollo", "property": "deadline"}


async def call(agent: Client, tool: str, **given: object) -> str:
    """The answer of a tool; an error is raised as an exception."""
    result = await agent.call_tool(tool, given)
    text = "\n".join(block.text for block in result.content)
    if result.is_error:
        raise ValueError(text)
    return text


async def finds(agent: Client, what: str, tool: str, **given: object) -> None:
    """Asks again only while the answer says that the index is not current."""
    said = ""
    for _ in range(900):
        try:
            said = await call(agent, tool, **given)
        except ValueError as error:  # the text index is still being made
            said = str(error)
        else:
            assert what in said or "index is behind" in said, said
        if what in said:
            return
        await asyncio.sleep(0.1)
    raise AssertionError(said)


async def talk(ann: Client, bob: Client) -> None:
    """What two agents do with a memory, in the order in which they would."""
    names = {tool.name for tool in (await ann.list_tools()).tools}
    assert names == READING | {"remember", "forget"}, names

    await call(ann, "remember", **APOLLO, value="2027-01-15", confidence=0.9)
    await call(bob, "remember", **APOLLO, value="2027-03-01", confidence=0.6)
    answer = await call(bob, "ask", **APOLLO)
    assert 'holds: "2027-01-15" (ann' in answer, answer
    assert 'overruled: "2027-03-01" (bob' in answer, answer
    assert "project://apollo" in await call(ann, "contested")
    answer = await call(bob, "table", where="deadline < 2027-02", columns="deadline")
    assert answer == 'project://apollo: deadline = "2027-01-15" (contested)', answer
    assert await call(bob, "table", where="deadline >= 2027-02", count=True) == "0 rows"
    await finds(ann, "deadline", "words")

    # A new claim replaces only the same agent's earlier claim.
    await call(ann, "remember", **APOLLO, value="2027-02-01", confidence=0.9)
    answer = await call(ann, "ask", **APOLLO)
    assert 'holds: "2027-02-01" (ann' in answer, answer
    assert "2027-01-15" in await call(bob, "history", **APOLLO)
    for tool in ("ask", "history"):
        assert "claims on that" in await call(bob, tool, **APOLLO, as_of="2020-01-07")

    office = {"subject": "office://cameroon", "property": "city"}
    await call(ann, "remember", **office, value="Yaoundé", confidence=0.9)
    await call(bob, "remember", **office, value="Yaounde")
    answer = await call(bob, "ask", **office)
    assert 'supports: "Yaounde" (bob' in answer and "overruled" not in answer, answer

    team = {"subject": "project://apollo", "property": "team"}
    await call(bob, "remember", **team, value=["Kim", "Lee"])
    await call(bob, "remember", **team, value="Ada", add=True)
    await call(bob, "forget", **team, value="Kim")
    assert 'holds: ["Lee", "Ada"] (bob' in await call(ann, "ask", **team)

    await call(ann, "forget", **APOLLO, reason="it was a guess")
    answer = await call(ann, "ask", **APOLLO)
    assert 'holds: "2027-03-01"' in answer, answer

    await finds(ann, "2027-03-01", "search", words="apollo")

    for tool, given, refusal in [
        ("ask", {}, "subject is missing"),
        ("remember", {**APOLLO, "value": "x", "confidence": 7}, "confidence"),
        ("ask", {"subject": "--help"}, "There are no claims"),
    ]:
        try:
            said = await call(ann, tool, **given)
        except ValueError as error:
            said = str(error)
        assert refusal in said, said


async def main() -> None:
    """Ann's server talks over its standard input and output, Bob's over HTTP."""
    common = ["--url", NODE, "--key-dir"]
    over_http = [PROGRAM, "mcp", "--name", "bob", "--http", "127.0.0.1:0", *common, KEYS]
    with subprocess.Popen(over_http, stdout=subprocess.PIPE, text=True) as server:
        try:
            address = server.stdout.readline().strip()
            process = StdioServerParameters(
                command=PROGRAM, args=["mcp", "--name", "ann", *common, KEYS]
            )
            # The revision without sessions, and the one before.
            for mode, revision in (("auto", "2026-07-28"), ("legacy", "2025-11-25")):
                async with Client(process, mode=mode) as ann, Client(address, mode=mode) as bob:
                    assert ann.protocol_version == bob.protocol_version == revision
                    await talk(ann, bob)
        finally:
            server.kill()


asyncio.run(main())

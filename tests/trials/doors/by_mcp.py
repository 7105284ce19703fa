"""The MCP server, whose answers are read from the text that a model gets."""

import re
from contextlib import ExitStack
from pathlib import Path
from typing import Any

from by_commands import offered_years
from by_program import Dialogue
from door import PREDICATE, UNDATED, Door, SpoiltCall, Step, User, given

from nodes import Unheld

HELLO = {
    "protocolVersion": "2025-06-18",
    "capabilities": {},
    "clientInfo": {"name": "doors", "version": "1"},
}
TOOLS = dict.fromkeys(["remove", "end", "forget"], "forget") | {"about": "ask"}
YEAR = re.compile(r" \[(\d{4})\]")
PERIOD = re.compile(r' \[(\d{4}[-\d]*|period ".*?")\]')


class Mcp(Door):
    def __init__(self, user: User, stack: ExitStack, program: Path) -> None:
        self.server = Dialogue(stack, user.settings(), program, "mcp", "--name", user.key.name)
        self.server.ask({"jsonrpc": "2.0", "id": 0, "method": "initialize", "params": HELLO})
        self.server.tell({"jsonrpc": "2.0", "method": "notifications/initialized"})
        self.calls = 0

    def offers(self, step: Step) -> bool:
        """`remember` stands in for `correct`, but beside several periods it states a new fact."""
        if step.act == "correct" and not step.period:
            return len(set(self.periods(step))) < 2
        return step.act != "decide"

    def act(self, step: Step) -> list[str]:
        terms = step.terms() | {"value": step.value(), "add": step.act == "add" or None}
        terms |= {"ended": step.period, "period": None} if step.act == "end" else {}
        try:
            self.call(
                TOOLS.get(step.act, "remember"), subject=step.subject, property=PREDICATE, **terms
            )
        except Unheld as refusal:
            return offered_years(refusal)
        return []

    def takes(self, call: SpoiltCall) -> bool:
        """The tools that read take an empty property as none, since models send one."""
        is_missing = call.name in ("timeline", "known", "count", "ending_in", "remove")
        if is_missing or call.omits_an_option or (call.spoilt == "predicate" and not call.is_act):
            return False
        tool = TOOLS.get(call.name, "remember" if call.is_act else call.name)
        arguments = {"value": call.values or None, "ended": "today" if call.name == "end" else None}
        arguments |= {
            it.replace("predicate", "property"): one for it, one in call.arguments.items()
        }
        try:
            self.call(tool, **arguments)
        except Unheld:
            return False
        return True

    def holds(self, step: Step) -> list[str]:
        said = self.call("ask", subject=step.subject, property=PREDICATE, valid_at=step.period)
        return values_after("holds", said)

    def periods(self, step: Step) -> list[str]:
        return YEAR.findall(
            self.call("ask", subject=step.subject, property=PREDICATE, valid_at="each")
        )

    def contested(self, step: Step) -> list[str]:
        lines = self.call("contested", prefix=step.subject).splitlines()
        return [[*YEAR.findall(line), UNDATED][0] for line in lines if step.subject in line]

    def search(self, step: Step) -> list[str]:
        return values_after(PREDICATE, self.call("search", words=step.words, prefix=step.subject))

    def call(self, tool: str, **arguments: Any) -> str:
        self.calls += 1
        call = {"method": "tools/call", "params": {"name": tool, "arguments": given(**arguments)}}
        result = self.server.ask({"jsonrpc": "2.0", "id": self.calls} | call)["result"]
        text: str = result["content"][0]["text"]
        if result.get("isError"):
            raise Unheld(text)
        return text


def values_after(word: str, text: str) -> list[str]:
    """Of lines like `holds: ["a", 5 "kg"] [2020] (ann)`."""
    lists = re.findall(rf"{word}: \[?(.*?)\]? \(", PERIOD.sub("", text))
    return [value.replace('"', "") for values in lists for value in values.split(", ")]

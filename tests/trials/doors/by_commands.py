"""The commands."""

import csv
import json
import re
import subprocess
from pathlib import Path

from by_http import held_in
from door import PREDICATE, UNDATED, Door, SpoiltCall, Step, User, given

from nodes import PATIENCE_S, Unheld, environment, without_load_notices


class Commands(Door):
    def __init__(self, user: User, program: Path) -> None:
        self.user = user
        self.program = program
        self.dated_subjects: set[str] = set()

    def offers(self, step: Step) -> bool:
        """`correct` stands in for `say`, but is ambiguous if it is undated beside periods."""
        return step.act != "say" or bool(step.period) or step.subject not in self.dated_subjects

    def act(self, step: Step) -> list[str]:
        if step.period:
            self.dated_subjects.add(step.subject)
        verb = "correct" if step.act == "say" else step.act
        command = [verb] if verb == "decide" else ["record", "value", verb]
        operands = [step.subject, PREDICATE, *map(str, step.values)]
        try:
            self.run(*command, *operands, key=self.user.key.name, **step.terms())
        except Unheld as refusal:
            return offered_years(refusal)
        return []

    def takes(self, call: SpoiltCall) -> bool:
        """A command line has only texts, and leaves out only the last ones."""
        is_missing = call.name in ("timeline", "history", "ending_in", "say")
        if call.arguments[call.spoilt] != "" or is_missing:
            return False
        command = ["record", "value", call.name] if call.is_act else ["query"]
        key = self.user.key.name if call.is_act else None
        try:
            self.run(*command, *call.arguments.values(), *call.values, key=key)
        except Unheld:
            return False
        return True

    def holds(self, step: Step) -> list[str]:
        said = self.run("query", step.subject, PREDICATE, "--json", valid_at=step.period)
        return held_in(json.loads(said)["result"]["answers"])

    def periods(self, step: Step) -> list[str]:
        return labels(self.run("show", "table", "--csv", prefix=step.subject))

    def contested(self, step: Step) -> list[str]:
        said = json.loads(self.run("contested", "--json", prefix=step.subject))
        return [answer.get("period") or UNDATED for answer in said["answers"]]

    def search(self, step: Step) -> list[str]:
        said = self.run("search", step.words, "--json", subject=step.subject, valid_at="each")
        return held_in([hit["answer"] for hit in json.loads(said)["result"]["hits"]])

    def run(self, *words: str, **flags: str | None) -> str:
        options = [f"--{name.replace('_', '-')}={value}" for name, value in given(**flags).items()]
        done = subprocess.run(
            [self.program, *words, *options],
            env=environment(self.user.settings()),
            capture_output=True,
            text=True,
            timeout=PATIENCE_S,
        )
        if done.returncode:
            raise Unheld(without_load_notices(done.stderr))
        return done.stdout


def offered_years(refusal: Unheld) -> list[str]:
    """The choices in the message about an ambiguous period. Raises any other refusal."""
    years = re.findall(r"\b\d{4}\b", str(refusal))
    if not years or "period" not in str(refusal):
        raise refusal
    return list(dict.fromkeys(years))


def labels(table: str) -> list[str]:
    return [row["period"] or UNDATED for row in csv.DictReader(table.splitlines())]

"""The Rust and JavaScript clients: each is in a program that answers a step with a line of JSON."""

import json
import subprocess
from contextlib import ExitStack
from dataclasses import asdict
from pathlib import Path
from typing import Any

from by_http import request_of
from door import PREDICATE, Door, SpoiltCall, Step, User

from nodes import Unheld, environment


class Dialogue:
    """A program that reads and writes lines of JSON, until the stack ends."""

    def __init__(self, stack: ExitStack, settings: dict[str, str], *command: str | Path) -> None:
        pipe = subprocess.PIPE
        self.process = stack.enter_context(
            subprocess.Popen(command, stdin=pipe, stdout=pipe, text=True, env=environment(settings))
        )
        stack.callback(self.process.kill)

    def tell(self, message: object) -> None:
        print(json.dumps(message), file=self.process.stdin, flush=True)

    def ask(self, message: object) -> Any:
        self.tell(message)
        if not (line := self.process.stdout and self.process.stdout.readline()):
            raise Unheld("the program has ended")
        return json.loads(line)


class Program(Door):
    def __init__(self, user: User, stack: ExitStack, *command: str | Path) -> None:
        self.agent = user.key.id
        settings = user.settings() | {"SEED": json.dumps(list(user.key.seed))}
        self.program = Dialogue(stack, settings, *command)

    def act(self, step: Step) -> list[str]:
        request = request_of(step, self.agent) if step.act else None
        more = {"predicate": PREDICATE, "value": step.value(), "terms": step.terms()}
        return list(self.program.ask(asdict(step) | more | {"request": request}))

    holds = periods = contested = search = act


class JavaScript(Program):
    def takes(self, call: SpoiltCall) -> bool:
        arguments = [*call.arguments.values(), *call.values]
        return bool(self.program.ask({"call": call.name, "given": arguments}))

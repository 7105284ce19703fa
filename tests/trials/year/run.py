#!/usr/bin/env python3
"""Runs a year of daily editions on three nodes, and checks the table every day.

Three sources each import an edition a day with --prune, at the same time and through changing
nodes. Every import runs on a new machine, which has only the source's signing key and an access key
for the towns. During the year:

- a curator adds an alias, a rule and a decision, and later leaves;
- imports are undone: the latest, the latest two, and old ones;
- a source loses its key, and a curator authorises another;
- a node is lost with its disk, and replaced;
- all nodes are lost, and restored from backups that are some days old;
- everything is exported, and imported into a new cluster.

After each day and each event, the table must equal one that expected.py computes from the files and
the curators' acts. Exits 1 if it does not, or if a command fails; 2 if the trial itself fails.
Takes up to ten minutes. A node that is built already can be named with STEMEDB.
"""

import argparse
import copy
import datetime
import json
import re
import shutil
import signal
import sys
import tempfile
import time
import traceback
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

sys.path.append(str(Path(__file__).resolve().parents[1]))
from expected import PREFIX, RENAMED, SOURCES, Edition, Expectation, Publisher, differences
from nodes import Processes, Unheld, find_stemedb, say  # it is in the folder above
from office import Office

FIRST_DAY = datetime.date(2024, 1, 1)
DAYS_MIN = 20  # so that each event has a day of its own
REPLACED_NODE = 1


def main() -> None:
    arguments = argparse.ArgumentParser(
        description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    arguments.add_argument(
        "--days", type=int, default=365, help=f"at least {DAYS_MIN}; all events happen (365)"
    )
    arguments.add_argument("--seed", type=int, default=0, help="draws the files (0)")
    options = arguments.parse_args()
    if options.days < DAYS_MIN:
        arguments.error(f"--days must be at least {DAYS_MIN}")
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(143))  # so that child processes are ended
    program = find_stemedb()
    try:
        with (
            tempfile.TemporaryDirectory(prefix="stemedb-year-") as work,
            Processes(Path(work)) as processes,
        ):
            Year(Office(program, processes), options.seed).run(options.days)
    except Unheld as fault:
        say(f"{fault}\nto repeat: {sys.argv[0]} --days {options.days} --seed {options.seed}")
        sys.exit(1)
    except Exception:  # a fault of this script must not look like a wrong table
        traceback.print_exc()
        sys.exit(2)


class Year:
    """The sources and the curators, and what the database should have from them."""

    def __init__(self, office: Office, seed: int) -> None:
        self.office = office
        self.publishers = {name: Publisher(name, seed) for name in SOURCES}
        self.expected = Expectation()
        self.backed_up = Expectation()
        self.day = 0
        self.begun = time.monotonic()

    def run(self, days: int) -> None:
        events: list[Callable[[], None]] = [
            self.curate,
            self.undo_the_latest_imports,
            self.undo_old_imports,
            self.lose_a_key,
            self.let_the_curator_leave,
            self.lose_a_node,
            self.undo_the_latest_imports,
            self.replace_the_node,
            self.back_up,
            self.restore,
            self.undo_old_imports,
            self.move_to_a_new_cluster,
            self.undo_old_imports,
            self.undo_the_latest_imports,
            self.decide_again,
        ]
        # The first days make editions to undo, and the last follow the last event.
        step = (days - 5) / len(events)
        calendar = {4 + int(step * place): event for place, event in enumerate(events)}
        for curator in ("cora", "dana"):
            self.act(curator, "identity", "add", "--name", curator)
            self.act(curator, "agent", "curator", "add", curator)
        with ThreadPoolExecutor(len(SOURCES)) as machines:
            for self.day in range(1, days + 1):
                list(machines.map(self.publish, SOURCES))
                self.check("the imports", [self.day])
                if event := calendar.get(self.day):
                    event()
                    name = event.__name__.replace("_", " ")
                    self.check(f"`{name}`", range(len(self.office.live)))
                    self.report(name)
        self.check("the year", range(len(self.office.live)))
        self.report("the end")

    def report(self, event: str) -> None:
        seconds = time.monotonic() - self.begun
        rows = len(self.expected.table())
        print(f"day {self.day:3}  {seconds:4.0f} s  {rows} rows are right: {event}", flush=True)

    def check(self, after: str, nodes: range | list[int]) -> None:
        for node in nodes:
            shown = self.office.operate("show", "table", "--prefix", PREFIX, node=node)
            if wrong := differences(shown, self.expected.table()):
                listed = "\n  ".join(wrong[:10])
                raise Unheld(f"day {self.day}, after {after}, {len(wrong)} wrong:\n  {listed}")

    def keys_of(self, owner: str) -> Path:
        """The folder in which a source or a curator keeps its keys."""
        return self.office.work / "people" / owner / "keys"

    def new_machine(self, source: str) -> Path:
        """Returns the key folder of a machine that has nothing but the source's keys."""
        keys = Path(tempfile.mkdtemp(dir=self.office.work, prefix="machine-")) / "keys"
        keys.mkdir(mode=0o700)
        for key in self.keys_of(source).glob("*.key"):
            shutil.copy(key, keys)
        return keys

    def import_words(self, source: str, file: Path) -> list[object]:
        words: list[object] = ["import", file, "--source", source, "--prune", "--header", 1]
        words += ["--subject", PREFIX + "{id}"]
        if source != "survey":
            date = FIRST_DAY + datetime.timedelta(self.day)
            words += ["--date", f"{date}T0{SOURCES.index(source)}:00:00Z"]
        return words

    def publish(self, source: str) -> None:
        file = self.office.work / "files" / str(self.day) / f"{source}.csv"
        self.publishers[source].write_next(self.day, file)
        # The first import creates the source's key.
        keys = self.keys_of(source) if self.day == 1 else self.new_machine(source)
        node = self.day + SOURCES.index(source)
        ended = self.office.done(node, keys, *self.import_words(source, file), is_importer=True)
        named = re.search(r"imports undo (\S+)", ended.stderr)
        if not named:
            raise Unheld(f"day {self.day}: the import of {source} has no name: {ended.stderr}")
        self.expected.editions[source].append(Edition(self.day, file, named[1]))

    def act(self, curator: str, *words: object) -> str:
        return self.office.done(self.day, self.keys_of(curator), *words).stdout

    def undo(self, source: str, place: int) -> None:
        """Undoes one of the source's standing imports, from a machine that has never seen it."""
        name = self.expected.editions[source].pop(place).import_name
        keys = self.new_machine(source)
        self.office.done(self.day, keys, "import", "--undo", name, is_importer=True)
        self.check(f"the undo of {name}", [self.day + 1])

    def curate(self) -> None:
        for name, other in RENAMED.items():
            self.act("cora", "alias", "add", PREFIX + other, PREFIX + name, "--key", "cora")
            self.expected.aliases[other] = name
        # The rule names the source whose key will be lost, so it must follow the successor.
        rule = ("predicate", "rule", "set", "mayor", "--prefer", "survey", "--strict")
        self.act("cora", *rule, "--key", "cora")
        self.expected.preferred["mayor"] = "survey"
        self.decide("cora", "t0", "Isar")

    def decide(self, curator: str, town: str, river: str) -> None:
        decision = ("decide", PREFIX + town, "river", river, "--reason", "seen on the spot")
        self.act(curator, *decision, "--key", curator)
        self.expected.decisions[town, "river"] = river

    def decide_again(self) -> None:
        """Shows that the remaining curator has kept her rights through the restore and the move."""
        self.decide("dana", "t0", "Jagst")

    def undo_the_latest_imports(self) -> None:
        for source in ("census", "survey", "census"):
            self.undo(source, -1)

    def undo_old_imports(self) -> None:
        """Undoes the oldest import of each source, whose claims later editions still keep. One
        source then returns to the edition before its last two, which it undoes in their order."""
        for source in SOURCES:
            self.undo(source, 0)
        self.undo("atlas", -2)
        self.undo("atlas", -1)

    def lose_a_key(self) -> None:
        keys = self.keys_of("survey")
        shutil.rmtree(keys)
        file = self.expected.editions["survey"][-1].path
        words = self.import_words("survey", file)
        stopped = self.office.command(self.day, keys, *words, is_importer=True)
        if stopped.returncode == 0 or "identity join" not in stopped.stderr:
            raise Unheld(f"an import with an unknown key did not stop: {stopped.stderr}")
        self.check("the import without a key", [self.day])
        join = ("identity", "join", "survey", "--json")
        joined = self.office.done(self.day, keys, *join, is_importer=True)
        successor = json.loads(joined.stdout)["identities"][0]["id"]
        self.act("cora", "identity", "succeed", successor, "--key", "cora")

    def let_the_curator_leave(self) -> None:
        self.act("cora", "agent", "curator", "remove", "cora")

    def lose_a_node(self) -> None:
        self.office.lose_node(REPLACED_NODE)

    def replace_the_node(self) -> None:
        self.office.replace_node(REPLACED_NODE)

    def back_up(self) -> None:
        self.office.back_up()
        self.backed_up = copy.deepcopy(self.expected)

    def restore(self) -> None:
        self.office.restore()
        self.expected = self.backed_up

    def move_to_a_new_cluster(self) -> None:
        self.office.move()


if __name__ == "__main__":
    main()

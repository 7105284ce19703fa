"""Writes the sources' daily files, and computes the table from them without the database."""

import csv
import random
from collections import Counter
from dataclasses import dataclass, field
from pathlib import Path

PREFIX = "town://"
COLUMNS = ("mayor", "people", "river")
# The sources in the order in which they lose ties. The first two date their files, the second an
# hour later. The third does not, so its claims get the present time, which is later still.
SOURCES = ("atlas", "census", "survey")
TOWNS = 24  # in the first edition
# These towns are in every edition, since curators act on them.
LASTING = ("t0", "t1", "t2")
# The survey has another name for this town.
RENAMED = {"t1": "old-t1"}

Row = dict[str, str]
Table = dict[str, Row]


class Publisher:
    """A source, whose table changes a little from day to day."""

    def __init__(self, name: str, seed: int) -> None:
        self.name = name
        self.chance = random.Random(f"{name} {seed}")
        self.rows = {f"t{number}": self.new_row() for number in range(TOWNS)}

    def write_next(self, day: int, path: Path) -> None:
        """Writes an edition in which cells have changed or are empty, and rows come and go."""
        for town in self.chance.sample(sorted(self.rows), 3):
            column = self.chance.choice(COLUMNS)
            others = [value for value in values_of(column) if value != self.rows[town][column]]
            is_emptied = column == "river" and self.chance.random() < 0.3
            self.rows[town][column] = "" if is_emptied else self.chance.choice(others)
        del self.rows[self.chance.choice(sorted(self.rows.keys() - set(LASTING)))]
        # The added town may be new, or one that this source has dropped before.
        known = {f"t{number}" for number in range(TOWNS + 2 + day // 10)}
        self.rows[self.chance.choice(sorted(known - self.rows.keys()))] = self.new_row()
        names = RENAMED if self.name == "survey" else {}
        path.parent.mkdir(parents=True, exist_ok=True)
        with open(path, "w", newline="") as file:
            writer = csv.DictWriter(file, ("id", *COLUMNS))
            writer.writeheader()
            writer.writerows({"id": names.get(id, id)} | row for id, row in self.rows.items())

    def new_row(self) -> Row:
        return {column: self.chance.choice(values_of(column)) for column in COLUMNS}


def values_of(column: str) -> tuple[str, ...]:
    """So few values that sources often agree, and that values often return."""
    return {
        "mayor": ("Abel", "Bruni", "Costa", "Dahl"),
        "people": ("1000", "3000", "9000", "27000"),
        "river": ("Elbe", "Fulda", "Glan", "Havel"),
    }[column]


@dataclass(frozen=True)
class Edition:
    """An imported file."""

    day: int
    path: Path
    import_name: str


@dataclass
class Expectation:
    """The imports and the curators' acts that the database should have."""

    # For each source, the editions that are not undone, the oldest first.
    editions: dict[str, list[Edition]] = field(default_factory=lambda: {s: [] for s in SOURCES})
    aliases: dict[str, str] = field(default_factory=dict)
    # For a column, the source that a strict rule prefers.
    preferred: dict[str, str] = field(default_factory=dict)
    decisions: dict[tuple[str, str], str] = field(default_factory=dict)

    def table(self) -> Table:
        """The winning value of each cell, from the latest file of each source."""
        stated: dict[tuple[str, str], dict[str, str]] = {}
        for source in sorted(SOURCES, key=self.age_rank):
            with open(self.editions[source][-1].path, newline="") as file:
                for row in csv.DictReader(file):
                    town = self.aliases.get(row["id"], row["id"])
                    for column in filter(row.get, COLUMNS):
                        stated.setdefault((town, column), {})[source] = row[column]
        winners = {cell: self.winner(cell[1], values) for cell, values in stated.items()}
        table: Table = {}
        for (town, column), value in (winners | self.decisions).items():
            table.setdefault(PREFIX + town, {})[column] = value
        return table

    def age_rank(self, source: str) -> tuple[bool, int, int]:
        """Sorts the sources by the date of their latest file, the oldest first."""
        return source == "survey", self.editions[source][-1].day, SOURCES.index(source)

    def winner(self, column: str, values: dict[str, str]) -> str:
        """Applies the rule, or else takes the value of most sources, and the newest in a tie."""
        if (source := self.preferred.get(column)) in values:
            return values[source]
        votes = Counter(values.values())
        return max(reversed(values.values()), key=votes.__getitem__)


def differences(shown: str, expected: Table) -> list[str]:
    """Lists the rows in which the CSV text of a table differs from the expected one."""
    found: Table = {}
    wrong = []
    for row in csv.DictReader(shown.splitlines()):
        subject = row.pop("subject")
        if subject in found:
            wrong.append(f"{subject} has two rows")
        found[subject] = {column: value for column, value in row.items() if value}
    for subject in sorted(found.keys() | expected.keys()):
        if found.get(subject) != expected.get(subject):
            wrong.append(f"{subject} is {found.get(subject)}, not {expected.get(subject)}")
    return wrong

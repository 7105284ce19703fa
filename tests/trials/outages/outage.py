"""One outage: its nodes, its subjects, and the table that the acknowledged commands must give."""

import csv
from dataclasses import dataclass, field

from nodes import Unheld
from shell import Shell

# With this many subjects, every pair of nodes owns some.
ROWS = 60


@dataclass
class Outage:
    # Every subject of this outage begins with `name://`.
    name: str
    sick: int
    sick_id: str
    healthy: list[int]
    shell: Shell
    # The right value of each cell, by subject and predicate.
    cells: dict[tuple[str, str], str] = field(default_factory=dict)
    editions: int = 0

    def subject(self, path: str) -> str:
        return f"{self.name}://{path}"

    def import_column(self, source: str, table: str, predicate: str, value: str) -> None:
        """Imports a new edition of a source, in which all rows have the same value."""
        self.editions += 1
        file = f"{self.name}-{self.editions}.csv"
        rows = "".join(f"{row},{value}\n" for row in range(ROWS))
        (self.shell.folder / file).write_text(f"id,{predicate}\n{rows}")
        self.shell.run(
            f"import {file} --subject {self.subject(table)}/{{id}} "
            f"--source {self.name}-{source} --date 2020-01-{self.editions:02}"
        )

    def expect_column(self, table: str, predicate: str, value: str) -> None:
        self.cells |= {(self.subject(f"{table}/{row}"), predicate): value for row in range(ROWS)}
        self.check_table(table)

    def expect_cell(self, path: str, predicate: str, value: str) -> None:
        """Notes and checks the new value of a cell. An empty value means none."""
        self.cells[self.subject(path), predicate] = value
        self.check_table()

    def check_table(self, table: str = "", nodes: list[int] | None = None) -> None:
        prefix = self.subject(table)
        self.compare(self.shell.run(f"show table --prefix {prefix}", nodes=nodes), prefix)

    def compare(self, table: str, prefix: str) -> None:
        """Fails unless the CSV text has exactly the right cells under this prefix."""
        shown = {
            (row["subject"], column): value
            for row in csv.DictReader(table.splitlines())
            for column, value in row.items()
            if column != "subject" and value
        }
        right = {cell: it for cell, it in self.cells.items() if it and cell[0].startswith(prefix)}
        if wrong := [cell for cell in right | shown if shown.get(cell) != right.get(cell)]:
            raise Unheld(
                f"`{self.shell.history[-1].line}`: {len(wrong)} of {len(right)} cells are wrong: "
                f"{wrong[0]} is {shown.get(wrong[0])}, not {right.get(wrong[0])}"
            )

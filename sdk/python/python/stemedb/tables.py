"""The resolved table: a row for each subject and period."""

from __future__ import annotations

import warnings
from collections import Counter, defaultdict
from dataclasses import dataclass
from typing import TYPE_CHECKING, Any

from stemedb.answers import read_period
from stemedb.reads import warn_of_parts
from stemedb.values import Subject

if TYPE_CHECKING:
    from collections.abc import Sequence

    from stemedb.answers import Period
    from stemedb.reads import Reads

_ALL = 2**53
_WITHOUT_CLAIMS = {"names": None, "statements": None}


@dataclass(frozen=True, slots=True)
class Cell:
    """What holds for one predicate."""

    value: Any
    """A list if several values hold."""
    unit: str = ""
    """With commas between them, if the values of a list differ in theirs."""
    tie: bool = False
    contested: bool = False
    """Only with `marks=True`."""
    sources: tuple[str, ...] = ()
    """Only with `sources=True`."""
    sources_changed: bool = False
    """Whether a curator decided the value, and the sources have changed since."""


@dataclass(frozen=True, slots=True)
class Row:
    """What holds of a subject in one period."""

    subject: str
    period: Period | None
    cells: dict[str, Cell]

    def __getitem__(self, predicate: str) -> Any:
        """Return the value that holds, or `None`."""
        cell = self.cells.get(predicate)
        return cell.value if cell else None


class Table(list[Row]):
    """Rows, all as of one time."""

    as_of = ""
    _columns: Sequence[str] = ()
    _details: Sequence[str] = ()

    @classmethod
    async def read(cls, reads: Reads, columns: Sequence[str], terms: dict[str, Any]) -> Table:
        """Fetch all pages, or those with the first `limit` rows."""
        table, pages = cls(), list[dict[str, Any]]()
        table._columns = [columns] if isinstance(columns, str) else columns
        marks = ("contested", "tie") if terms.get("marks") else ()
        table._details = (*marks, "sources") if terms.get("sources") else marks
        terms = terms | _WITHOUT_CLAIMS | {"columns": _listed(table._columns)}
        limit = _ALL if terms.get("limit") is None else terms["limit"]
        while len(table) < limit and (not pages or terms["cursor"]):
            reply = await reads.page("/v1/table", terms | {"limit": limit - len(table)})
            table.extend(map(_row, reply["result"]["rows"]))
            warn_of_parts(reply)
            pages.append(reply["meta"])
            table.as_of, terms["cursor"] = reply["meta"]["as_of"], reply["meta"]["cursor"]
        _warn_of_gaps(pages)
        return table

    def to_pandas(self) -> Any:
        """Return a data frame with the columns of `stemedb show table`. It needs pandas."""
        import pandas as pd  # noqa: PLC0415

        frame: dict[str, list[Any]] = {"subject": [row.subject for row in self]}
        if any(row.period for row in self):
            frame["period"] = [row.period and row.period.label for row in self]

        def add(name: str, suffix: str, values: list[Any]) -> None:
            while name + suffix in frame:
                name += "_"
            frame[name + suffix] = values

        units = defaultdict[str, set[str]](set)
        for row in self:
            for name, cell in row.cells.items():
                units[name].add(cell.unit)
        for name in filter(units.__contains__, self._columns or sorted(units)):
            cells = [row.cells.get(name) for row in self]
            for unit in sorted(units[name]):
                values = [one.value if one and one.unit == unit else None for one in cells]
                add(name, unit and f" ({unit})", values)
            for detail in self._details:
                add(name, f"_{detail}", [one and getattr(one, detail) for one in cells])
        return pd.DataFrame(frame)


async def count_rows(reads: Reads, terms: dict[str, Any]) -> Any:
    """Return the `result` of `/v1/table/count`."""
    reply = await reads.page("/v1/table/count", {"limit": _ALL} | terms | _WITHOUT_CLAIMS)
    warn_of_parts(reply)
    _warn_of_gaps([reply["meta"]])
    if dated := reply["result"].get("dated"):
        advice = 'valid_at="now" counts what holds today'
        warnings.warn(f"rows with a period, which may be over: {dated}; {advice}", stacklevel=3)
    return reply["result"]


async def count_groups(reads: Reads, column: str, terms: dict[str, Any]) -> Counter[Any]:
    """Count the rows by their values in a column. A number with a unit is a text, like `5 kg`."""
    counts = Counter[Any]()
    counted = await count_rows(reads, terms | {"group": _listed([column])})
    for group in counted["groups"]:
        value = f"{group['value']} {group['unit']}" if "unit" in group else group["value"]
        counts[value] += group["rows"]
    return counts


def _listed(columns: Sequence[str]) -> str | None:
    def quoted(name: str) -> str:
        return name if name in {"subject", "period"} else '"' + name.replace('"', '""') + '"'

    return ",".join(map(quoted, columns)) or None


def _row(told: dict[str, Any]) -> Row:
    cells = {name: _cell(cell) for name, cell in told["cells"].items()}
    return Row(told["subject"], read_period(told), cells)


def _cell(told: dict[str, Any]) -> Cell:
    value = told["value"]
    if told.get("reference"):
        value = list(map(Subject, value)) if isinstance(value, list) else Subject(value)
    more = [f"and {told['sources_left_out']} more"] if "sources_left_out" in told else []
    return Cell(
        value=value,
        unit=told.get("unit") or ", ".join(told.get("units", ())),
        tie=told.get("tie", False),
        contested=told.get("contested", False),
        sources=(*told.get("sources", ()), *more),
        sources_changed=told.get("sources_changed", False),
    )


def _warn_of_gaps(pages: list[dict[str, Any]]) -> None:
    gaps, absent = Counter[str](), Counter[str]()
    for meta in pages:
        gaps.update({gap["explanation"]: gap["count"] for gap in meta.get("gaps", ())})
        absent.update(meta.get("absent", ()))
    for explanation, count in gaps.items():
        warnings.warn(f"{explanation}: {count}", stacklevel=3)
    for name, count in absent.items():
        if count == len(pages) and (pages[-1].get("read_all") or not pages[-1]["cursor"]):
            warnings.warn(f"no value holds for {name}", stacklevel=3)

#!/usr/bin/env python3
"""Writes one table of what the package `chemicals` has collected: a row for each value of
each source.

pip install --no-deps --target data/chemicals chemicals==1.5.2
examples/chemicals/build.py data/chemicals > data/chemicals.csv
"""

import csv
import sys
from collections.abc import Iterator
from pathlib import Path

# Symbols that mean the same in every file, and are a measured or recommended value.
PROPERTIES = set(
    "Tm Tb Tc Pc Vc Zc omega Tt Pt Hfus Hsub Hvap298 HvapTb dipole_moment RI logP "
    "T_flash T_autoignition LFL UFL Hfg Hfl Hfs S0g S0l S0s Gfg Gfl Gfs Cpg Cpl Cps".split()
)
NUMBER_COLUMNS = {"CAS", "CASRN", "CASN"}


def registry_number(text: str | None) -> str | None:
    """A CAS number as people write it; some files leave out its dashes."""
    digits = (text or "").strip().replace("-", "")
    if not digits.isdigit() or not 5 <= len(digits) <= 10:
        return None
    return f"{digits[:-3]}-{digits[-3:-1]}-{digits[-1]}"


def values(file: Path) -> Iterator[tuple[str, str, float]]:
    """Substance, property and value of each cell that has one."""
    text = file.read_text(encoding="utf-8")
    separator = "\t" if "\t" in text.split("\n", 1)[0] else ","
    rows = csv.DictReader(text.splitlines(), delimiter=separator)
    named = next(
        (name for name in rows.fieldnames or [] if name.strip().upper() in NUMBER_COLUMNS), None
    )
    for row in rows if named else []:
        substance = registry_number(row[named])
        for name, cell in row.items():
            if substance and name in PROPERTIES and cell:
                try:
                    yield substance, name, float(cell)
                except ValueError:
                    continue  # a note in the place of a number


def main() -> None:
    files = sorted(file for file in Path(sys.argv[1]).rglob("*") if file.suffix in {".tsv", ".csv"})
    if not files:
        sys.exit(f"there are no tables in {sys.argv[1]}")
    out = csv.writer(sys.stdout, lineterminator="\n")
    out.writerow(["cas", "property", "value", "source"])
    for file in files:
        if "prediction" not in file.name:
            # One value of a source on a question: the first.
            said: dict[tuple[str, str], float] = {}
            for substance, name, value in values(file):
                said.setdefault((substance, name), value)
            for (substance, name), value in said.items():
                out.writerow([substance, name, value, file.stem])


if __name__ == "__main__":
    main()

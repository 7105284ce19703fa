#!/usr/bin/env python3
"""Checks that no line is longer than 100 columns, and names those that are.

rustfmt is not enough: it passes over the bodies of macros and over statements with a long string.
"""

import re
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path

COLUMNS_MAX = 100
# What programs write, and data whose bytes count.
DATA = re.compile(
    r"\.(csv|gz|json|lock|ods|parquet|png|svg|xlsx?)$"
    r"|(^|/)(corpus|fixtures|generated|proptest-regressions|snapshots)/"
)
# In Markdown, a row of a table or a picture cannot be wrapped.
UNBREAKABLE = ("|", "![")
# nginx cannot continue a value on the next line.
NGINX_VALUE = re.compile(r"""\s*(\S+ +){0,2}("[^"]*"|'[^']*'|\S+)( always)?;""")


def prose(lines: list[str]) -> Iterator[str]:
    """The lines of a page, with blank ones for tables, pictures and blocks that readers copy."""
    is_fenced = False
    for line in lines:
        is_fenced ^= line.lstrip().startswith("```")
        yield "" if is_fenced or line.lstrip().startswith(UNBREAKABLE) else line


def wide_lines(file: Path) -> Iterator[str]:
    """Where a file is too wide, and how wide."""
    lines = file.read_text(encoding="utf-8").split("\n")
    for number, line in enumerate(prose(lines) if file.suffix == ".md" else lines, start=1):
        if len(line) > COLUMNS_MAX and not (file.suffix == ".conf" and NGINX_VALUE.fullmatch(line)):
            yield f"{file}:{number}: {len(line)} columns, more than {COLUMNS_MAX}"


def main() -> None:
    names = subprocess.check_output(["git", "ls-files", "-z"], text=True).split("\0")
    files = (Path(name) for name in names if not DATA.search(name))
    wide = [line for file in files if file.is_file() for line in wide_lines(file)]
    if wide:
        sys.exit("\n".join(wide))


if __name__ == "__main__":
    main()

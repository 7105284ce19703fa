#!/usr/bin/env python3
"""Whether the folders of a crate import each other one way only.

Each can then be read after those below it. Prints them from the lowest to the highest. Exits 1 and
names the imports where two need each other.
"""

import re
import subprocess
import sys
from graphlib import CycleError, TopologicalSorter
from pathlib import Path

SOURCE = Path("node/src")
IMPORT = re.compile(r"^[^/\n]*\bcrate::(\w+)", re.MULTILINE)
UNIT_TESTS = "#[cfg(test)]\nmod tests"


def main() -> None:
    needs: dict[str, set[str]] = {}
    for file in map(
        Path, subprocess.check_output(["git", "ls-files", f"{SOURCE}/*.rs"], text=True).split()
    ):
        parts = file.relative_to(SOURCE).with_suffix("").parts
        if "tests" in parts or parts == ("lib",):
            continue
        code = file.read_text().split(UNIT_TESTS)[0]
        needs.setdefault(parts[0], set()).update(set(IMPORT.findall(code)) - {parts[0]})
    try:
        order = TopologicalSorter(needs).static_order()
        print(f"{SOURCE}:", " ".join(room for room in order if room in needs))
    except CycleError as error:
        sys.exit(f"{SOURCE}: imported in a circle: {' <- '.join(error.args[1])}")


if __name__ == "__main__":
    main()

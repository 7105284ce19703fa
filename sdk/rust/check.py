#!/usr/bin/env python3
"""Checks that the guide shows the example `capital` as it is, and what it prints.

The argument is the built example, by default that in target/debug. A node that is built already can
be named with STEMEDB.
"""

import re
import subprocess
import sys
import tempfile
from pathlib import Path

HERE = Path(__file__).resolve().parent
ROOT = HERE.parents[1]
sys.path.append(str(ROOT / "tests/trials"))
from nodes import Processes, find_stemedb, say, start_alone, url

PAGE = "docs/guide/rust.md"
EXAMPLE = re.compile(r"^```rust\n(.*?)^```\n\n```text\n(.*?)^```$", re.MULTILINE | re.DOTALL)
# An explanation names any one of the sources that agree.
SOURCE_ID = re.compile(r"\b[0-9a-f]{8}\b")


def main() -> None:
    example = sys.argv[1] if sys.argv[1:] else ROOT / "target/debug/examples/capital"
    ((code, shown),) = EXAMPLE.findall((ROOT / PAGE).read_text(encoding="utf-8"))
    if code not in (HERE / "examples/capital.rs").read_text(encoding="utf-8"):
        sys.exit(f"{PAGE}: the program differs from sdk/rust/examples/capital.rs")
    program = find_stemedb()
    with (
        tempfile.TemporaryDirectory(prefix="stemedb-rust-") as work,
        Processes(Path(work)) as processes,
    ):
        user = {"STEMEDB_URL": url(start_alone(program, processes, "node")["BIND"])}
        printed = subprocess.check_output([example], env=user, encoding="utf-8")
    if SOURCE_ID.sub("ID", printed) != SOURCE_ID.sub("ID", shown):
        sys.exit(f"{PAGE}: the example prints\n{printed}")
    say(f"{PAGE}: the example prints what the page shows")


if __name__ == "__main__":
    main()

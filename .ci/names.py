#!/usr/bin/env python3
"""How the types of this workspace are named: how many names are one word, and how many are shared.

A reader finds a type by its name. Below 40 % of one word, and below 8 % that three or more types
share, is what well-read projects of this kind have. Exits 1 above that.
"""

import collections
import re
import subprocess
import sys
from pathlib import Path

TYPE = re.compile(
    r"^[ \t]*(?:pub(?:\([^)]*\))? +)?(?:struct|enum|trait|union) +([A-Z]\w*)", re.MULTILINE
)
GENERATED = "proto/src/generated"
ONE_WORD_MAX, SHARED_MAX = 0.40, 0.08


def main() -> None:
    files = subprocess.check_output(["git", "ls-files", "*.rs"], text=True).split()
    sources = (Path(file).read_text() for file in files if not file.startswith(GENERATED))
    names = collections.Counter(name for source in sources for name in TYPE.findall(source))
    total = names.total()
    one_word = (
        sum(count for name, count in names.items() if not re.search(r"[a-z0-9][A-Z]", name)) / total
    )
    shared = sum(count for count in names.values() if count > 2) / total
    print(
        f"{total} types: {one_word:.0%} are one word, "
        f"{shared:.0%} share their name with two or more others"
    )
    sys.exit(one_word > ONE_WORD_MAX or shared > SHARED_MAX)


if __name__ == "__main__":
    main()

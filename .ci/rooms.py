#!/usr/bin/env python3
"""Whether the modules in a folder import each other one way only.

Each can then be read after those below it. Checks the crates `node` and `node-transport`, a
node's reads, the store, and each folder of the store, and prints their modules from the lowest to
the highest. Exits 1 and names the imports that form a circle. An import through a folder's own
re-export counts as a circle, since it could hide one. Also checks that `ingest/` needs nothing of
`cli/`.
"""

import re
import subprocess
import sys
import tomllib
from collections.abc import Iterator
from graphlib import CycleError, TopologicalSorter
from pathlib import Path

NODE = Path("node/src")
TRANSPORT = Path("node/transport/src")
STORE = Path("storage/src/store")
COMMENT = re.compile(r"//.*")
PATH = re.compile(r"\b(?:crate|super)(?:::\w+)+|\b(?:crate|super)(?=::[{*])")
UNIT_TESTS = "#[cfg(test)]\nmod tests {"
ROOT = "(root)"

Module = tuple[str, ...]


def module_of(path: Path) -> Module:
    """The path of a file or folder within its crate: `a/src/b/mod.rs` is `("b",)`."""
    parts = path.with_suffix("").parts[path.parts.index("src") + 1 :]
    return parts[:-1] if path.name in ("mod.rs", "lib.rs") else parts


def imports(file: Path) -> Iterator[Module]:
    """What a file names in its own crate, outside comments and unit tests."""
    code = COMMENT.sub("", file.read_text().split(UNIT_TESTS)[0])
    for path in PATH.findall(code):
        named = module_of(file)
        for name in path.split("::"):
            named = () if name == "crate" else named[:-1] if name == "super" else (*named, name)
        yield named


def needs_in(folder: Path) -> dict[str, set[str]]:
    """For each module of a folder, the others that it imports."""
    base = module_of(folder)
    depth = len(base)
    listed = subprocess.check_output(["git", "ls-files", f"{folder}/*.rs"], text=True).split()
    files = {file: module_of(file)[depth:] for file in map(Path, listed)}
    rooms = {file: inner[0] for file, inner in files.items() if inner and "tests" not in inner}
    needs: dict[str, set[str]] = {room: set() for room in rooms.values()}
    for file, room in rooms.items():
        for named in imports(file):
            if named[:depth] == base:
                other = named[depth] if len(named) > depth else ROOT
                needs[room] |= {other if other in needs else ROOT} - {room}
    return needs


def check(folder: Path) -> None:
    needs = needs_in(folder)
    graph = {room: sorted(others) for room, others in needs.items()} | {ROOT: sorted(needs)}
    try:
        order = TopologicalSorter(graph).static_order()
        print(f"{folder}:", " ".join(room for room in order if room != ROOT))
    except CycleError as error:
        sys.exit(f"{folder}: imported in a circle: {' <- '.join(error.args[1])}")


def check_ingest() -> None:
    """Exits 1 if a crate of `ingest/` depends on one of `cli/`."""
    places = tomllib.loads(Path("Cargo.toml").read_text())["workspace"]["dependencies"]
    of_cli = {name for name, it in places.items() if "path" in it and it["path"].startswith("cli")}
    for path in sorted(Path("ingest").glob("*/Cargo.toml")):
        manifest = tomllib.loads(path.read_text())
        if wrong := of_cli & {*manifest["dependencies"], *manifest.get("dev-dependencies", {})}:
            sys.exit(f"{path}: depends on {', '.join(sorted(wrong))} of cli/")


def main() -> None:
    check_ingest()
    store_folders = (path for path in STORE.iterdir() if path.is_dir() and path.name != "tests")
    for folder in [NODE, NODE / "read", TRANSPORT, STORE, *sorted(store_folders)]:
        check(folder)


if __name__ == "__main__":
    main()

#!/usr/bin/env python3
"""Checks the manual: its examples print what the pages show, and its links resolve.

    STEMEDB=target/debug/stemedb .ci/pages.py

The `sh` blocks of a page run in one shell, in a temporary folder, with free ports in place of the
default ones. A `text` or `json` block right after an `sh` block is what it must print; without
one it must print nothing. Ids, times and the width of columns may differ.

`UPDATE_EXPECT=1` writes the outputs into the pages that differ. `--links` checks the links alone.
"""

import contextlib
import difflib
import os
import re
import shlex
import shutil
import signal
import socket
import subprocess
import sys
import tempfile
from collections import Counter
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from functools import cache, partial
from pathlib import Path
from urllib.parse import unquote

ROOT = Path(__file__).resolve().parent.parent
TOOLS = ("b3sum", "bash", "curl", "jq", "openssl")
PAGE_SECONDS_MAX = 240
CLIENT_ADDRESS, ADMIN_ADDRESS = "127.0.0.1:18180", "127.0.0.1:18181"
ADDRESSES = (CLIENT_ADDRESS, ADMIN_ADDRESS, "127.0.0.1:18182", "127.0.0.1:18183")
END_OF_EXAMPLE = "-- end of example --"

EXAMPLE = re.compile(
    r"^```sh\n(?P<commands>(?:(?!```).*\n)*)```\n"
    r"(?:\n```(?:text|json)\n(?P<output>(?:(?!```).*\n)*)```\n)?",
    re.MULTILINE,
)
# What differs from run to run, and what stands for it in a comparison.
MASKS = (
    (r"(?m)^Waiting for .*\n", ""),
    (r"\b[0-9a-f]{16,}\b|\b[0-9a-f]{8}(?:…|\b)", "ID"),
    (r"\b\d{13}(?:\.\d+)?\b", "TIME"),
    (r"\d{4}-\d\d-\d\d(?:T[\d:.]+Z| \((?:now|[^()]* ago)\))", "TIME"),
    (r"[\d,]+/s\b", "RATE"),
    (r"(?<=\S) +", " "),
)
FENCED = re.compile(r"^ *```.*?^ *```", re.MULTILINE | re.DOTALL)
LINK = re.compile(r"\]\(([^)\s]+)[^)]*\)|^\[[^\]]+\]: +(\S+)", re.MULTILINE)


@dataclass(frozen=True)
class Page:
    """A page whose examples are run."""

    path: str
    # Commands that make the state which the page takes for granted.
    setup: str = ""
    # False if blocks without an output are left out, like those that build the program.
    runs_every_block: bool = True


COUNTRIES = shlex.quote(str(ROOT / "examples/countries"))
PUBLISHERS = shlex.quote(str(ROOT / "examples/publishers/generate.py"))
NODE = f"""
    stemedb serve >node.log 2>&1 &
    curl -fs --retry 30 --retry-all-errors --retry-delay 1 http://{CLIENT_ADDRESS}/v1/ready
"""
PAGES = (
    Page("docs/tutorial.md"),
    Page("docs/http.md"),
    Page("docs/reconcile.md", setup=f"{NODE}\n{PUBLISHERS}"),
    Page(
        "README.md",
        setup=f"""{NODE}
            stemedb import {COUNTRIES}/countries.ndjson.gz --sources {COUNTRIES}/sources.toml
            mkdir examples && cp -r {COUNTRIES} examples
            unset STEMEDB_URL
        """,
        runs_every_block=False,
    ),
)


def main() -> None:
    if sys.argv[1:] not in ([], ["--links"]):
        sys.exit(__doc__)
    problems = list(broken_links())
    if not sys.argv[1:]:
        program = shutil.which(os.environ.get("STEMEDB", ROOT / "target/debug/stemedb"))
        if program is None:
            sys.exit("set STEMEDB to the path of a built stemedb")
        if missing := [tool for tool in TOOLS if not shutil.which(tool)]:
            sys.exit(f"the examples need these programs: {', '.join(missing)}")
        with ThreadPoolExecutor() as pool:
            check = partial(check_examples, Path(program).resolve())
            for found in pool.map(check, PAGES, free_addresses(len(PAGES))):
                problems += found
    if problems:
        sys.exit("\n".join(problems))


def check_examples(program: Path, page: Page, addresses: dict[str, str]) -> list[str]:
    """Runs the examples of a page, and says which fail or print something else."""
    text = (ROOT / page.path).read_text(encoding="utf-8")
    examples = [
        example
        for example in EXAMPLE.finditer(text)
        if page.runs_every_block or example["output"] is not None
    ]
    if not examples:
        return [f"{page.path}: no example found"]
    blocks = [page.setup, *(example["commands"] for example in examples)]
    places = [page.path, *(place(page.path, text, example.start()) for example in examples)]
    *outputs, rest = run(program, blocks, addresses)
    if len(outputs) < len(blocks):
        return [f"{places[len(outputs)]}: a command failed or did not end\n{rest}"]

    printed = list(zip(examples, outputs[1:], strict=True))
    problems = [
        f"{where}: the output differs\n{difference}"
        for where, (example, output) in zip(places[1:], printed, strict=True)
        if (difference := compare(example["output"] or "", output))
    ]
    if problems and os.environ.get("UPDATE_EXPECT") == "1":
        # All outputs of the page, so that an id is the same wherever it appears.
        (ROOT / page.path).write_text(with_outputs(text, printed), encoding="utf-8")
        print(f"{page.path}: outputs updated")
        return []
    print(f"{page.path}: {len(examples) - len(problems)} of {len(examples)} examples as shown")
    return problems


def run(program: Path, blocks: list[str], addresses: dict[str, str]) -> list[str]:
    """The output of each block that succeeded, then whatever was printed after the last of them."""
    script = "".join(f"{block}\nprintf %s '{END_OF_EXAMPLE}'\n" for block in blocks)
    for default, free in addresses.items():
        script = script.replace(default, free)
    with tempfile.TemporaryDirectory() as folder, tempfile.TemporaryFile() as log:
        Path(folder, "bin").mkdir()
        Path(folder, "bin/stemedb").symlink_to(program)
        shell = subprocess.Popen(
            ["bash", "-euo", "pipefail", "-c", script],
            cwd=folder,
            # Nothing else is inherited: no key, node, proxy or setting of whoever runs this.
            env={
                "PATH": f"{folder}/bin:{os.environ['PATH']}",
                "HOME": folder,
                "LANG": "C.UTF-8",
                "STEMEDB_BIND_ADDR": addresses[CLIENT_ADDRESS],
                "STEMEDB_ADMIN_ADDR": addresses[ADMIN_ADDRESS],
                "STEMEDB_URL": f"http://{addresses[CLIENT_ADDRESS]}",
                "STEMEDB_ADMIN_URL": f"http://{addresses[ADMIN_ADDRESS]}",
            },
            stdin=subprocess.DEVNULL,
            stdout=log,
            stderr=log,
            process_group=0,
        )
        try:
            with contextlib.suppress(subprocess.TimeoutExpired):
                shell.wait(PAGE_SECONDS_MAX)
        finally:
            # The node that the page started is in the shell's process group.
            with contextlib.suppress(ProcessLookupError):
                os.killpg(shell.pid, signal.SIGKILL)
            shell.wait()
        log.seek(0)
        output = log.read().decode()
    for default, free in addresses.items():
        output = output.replace(free, default)
    return output.split(END_OF_EXAMPLE)


def free_addresses(nodes: int) -> list[dict[str, str]]:
    """For each node, a free loopback address in place of each default one."""
    with contextlib.ExitStack() as held:

        def free() -> str:
            listener = held.enter_context(socket.create_server(("127.0.0.1", 0)))
            return f"127.0.0.1:{listener.getsockname()[1]}"

        return [{default: free() for default in ADDRESSES} for _ in range(nodes)]


def compare(shown: str, printed: str) -> str:
    """The lines that differ once both outputs are masked; empty if none does."""
    lines = difflib.unified_diff(masked(shown), masked(printed), "shown", "printed", lineterm="")
    return "\n".join(lines)


def masked(output: str) -> list[str]:
    for pattern, mask in MASKS:
        output = re.sub(pattern, mask, output)
    return trimmed(output)


def trimmed(output: str) -> list[str]:
    return [line.rstrip() for line in output.rstrip().splitlines()]


def with_outputs(text: str, printed: list[tuple[re.Match[str], str]]) -> str:
    """The page with what each example printed."""
    for example, output in reversed(printed):
        lines = "".join(f"{line}\n" for line in trimmed(output))
        if example["output"] is not None:
            text = text[: example.start("output")] + lines + text[example.end("output") :]
        elif lines:
            text = f"{text[: example.end()]}\n```text\n{lines}```\n{text[example.end() :]}"
    return text


def broken_links() -> Iterator[str]:
    """Every relative link in a Markdown file whose file or heading does not exist."""
    listing = ["git", "ls-files", "-z", "--cached", "--others", "--exclude-standard", "*.md"]
    listing.append(":!cli/commands/src")  # its text is checked as part of docs/commands.md
    for name in subprocess.check_output(listing, cwd=ROOT, text=True).split("\0"):
        file = ROOT / name
        if not file.is_file():
            continue
        text = re.sub(r"`[^`]*`", blank_lines, prose(file))
        for link in LINK.finditer(text):
            address = link[1] or link[2]
            if re.match(r"[a-z][a-z0-9+.-]*:", address):
                continue
            path, _, anchor = unquote(address).partition("#")
            target = (file.parent / path).resolve() if path else file
            if not target.exists():
                yield f"{place(name, text, link.start())}: no such file: {address}"
            elif anchor and target.suffix == ".md" and anchor not in anchors(target):
                yield f"{place(name, text, link.start())}: no such heading: {address}"


@cache
def anchors(file: Path) -> set[str]:
    """The anchors that GitHub gives to the headings of a page; repeated ones are numbered."""
    headings = re.findall(r"^#{1,6} +(.*?) *$", prose(file), re.MULTILINE)
    titles = (re.sub(r"\]\([^)]*\)", "", heading).lower() for heading in headings)
    slugs = Counter(re.sub(r"[^\w -]", "", title).replace(" ", "-") for title in titles)
    return {f"{slug}-{n}" if n else slug for slug, count in slugs.items() for n in range(count)}


def prose(file: Path) -> str:
    """A page with blank lines in place of its code blocks."""
    return FENCED.sub(blank_lines, file.read_text(encoding="utf-8"))


def blank_lines(match: re.Match[str]) -> str:
    return "\n" * match[0].count("\n")


def place(name: str, text: str, offset: int) -> str:
    line = text.count("\n", 0, offset) + 1
    return f"{name}:{line}"


if __name__ == "__main__":
    main()

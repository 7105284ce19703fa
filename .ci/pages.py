#!/usr/bin/env python3
"""Checks the manual: its examples print what the pages show, and its links resolve.

    STEMEDB=target/debug/stemedb .ci/pages.py [PAGE...]

The README and every page of the guide are run as they are typed. The `sh` blocks of a page run in
one shell, in a temporary folder that has the clone's `examples` and `deploy`, and in a network
namespace where the default ports are free. A `text` or `json` block right after an `sh` block is
what it must print; without one it must print nothing. Ids, times and the width of columns may
differ.

A block that needs more than the program, such as Docker, follows the line `<!-- run by STEP -->`,
which names the step of `.ci/full` that runs its commands. The step's trial gets them with

    .ci/pages.py --blocks STEP PAGE WORDS...

This prints each block and a null byte. It fails unless the page has one block for each of the
WORDS, which contains them, in that order. So a trial notices a missing block, and a new one.

The README's main command starts the demo, with the given program in place of `cargo run`. The demo
keeps running behind the later blocks, and must have printed the lines that the README quotes, with
any numbers. The README's test command is left to `.ci/run`.

`UPDATE_EXPECT=1` writes the outputs into the pages that differ. `--links` checks the links alone.
"""

import difflib
import os
import re
import shutil
import subprocess
import sys
import tempfile
import tomllib
from collections import Counter
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from functools import cache, partial
from itertools import zip_longest
from pathlib import Path
from urllib.parse import unquote

ROOT = Path(__file__).resolve().parent.parent
TOOLS = ("b3sum", "bash", "curl", "ip", "jq", "openssl", "timeout", "unshare")
PAGE_SECONDS_MAX = 240
PAGES_AT_ONCE = 4
# All processes of a page end with its shell, which is the first process of the namespace.
NAMESPACES = ("--map-root-user", "--net", "--pid", "--mount-proc", "--fork", "--kill-child")
END_OF_EXAMPLE = "-- end of example --"
CARGO_RUN = "cargo run -p stemedb --"
# Starts the demo as if in another terminal, and prints its output once it says that it stays.
IN_THE_BACKGROUND = """
TMPDIR=~ {command} >~/demo.log 2>&1 &
until grep --quiet --no-messages 'The cluster keeps running' ~/demo.log; do
    kill -0 $! 2>/dev/null || {{ cat ~/demo.log; exit 1; }}
    sleep 0.2
done
cat ~/demo.log
"""

EXAMPLE = re.compile(
    r"^(?:<!-- (?:run by (?P<step>\S+)|(?P<role>main|test) command) -->\n)?"
    r"```sh\n(?P<commands>(?:(?!```).*\n)*)```\n(?:<!-- end -->\n)?"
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


def main() -> None:
    arguments = sys.argv[1:]
    if arguments == ["--links"]:
        problems = list(broken_links())
    elif arguments[:1] == ["--blocks"] and len(arguments) > 3:
        problems = print_blocks(arguments[1], arguments[2], arguments[3:])
    elif not all(Path(page).is_file() for page in arguments):
        sys.exit(__doc__)
    else:
        guide = (str(page.relative_to(ROOT)) for page in sorted(ROOT.glob("docs/guide/*.md")))
        pages = arguments or ["README.md", *guide]
        problems = []
        program = shutil.which(os.environ.get("STEMEDB", ROOT / "target/debug/stemedb"))
        if program is None:
            sys.exit("set STEMEDB to the path of a built stemedb")
        if missing := [tool for tool in TOOLS if not shutil.which(tool)]:
            sys.exit(f"the examples need these programs: {', '.join(missing)}")
        with ThreadPoolExecutor(PAGES_AT_ONCE) as pool:
            check = partial(check_examples, Path(program).resolve())
            for found in pool.map(check, pages):
                problems += found
    if problems:
        sys.exit("\n".join(problems))


def check_examples(program: Path, page: str) -> list[str]:
    """Runs the examples of a page, and says which fail or print something else."""
    text = (ROOT / page).read_text(encoding="utf-8")
    blocks = list(EXAMPLE.finditer(text))
    if unknown := {block["step"] for block in blocks} - {None, *steps_of_the_full_tier()}:
        return [f"{page}: `.ci/full` has no step {', '.join(sorted(unknown))}"]
    examples = [block for block in blocks if not block["step"] and block["role"] != "test"]
    places = [place(page, text, example.start()) for example in examples]
    *outputs, rest = run(program, [script_of(example) for example in examples])
    if len(outputs) < len(examples):
        return [f"{places[len(outputs)]}: a command failed or did not end\n{rest}"]

    printed = list(zip(examples, outputs, strict=True))
    problems = [
        f"{where}: the output differs\n{difference}"
        for where, (example, output) in zip(places, printed, strict=True)
        if (difference := compare(example, output))
    ]
    if problems and os.environ.get("UPDATE_EXPECT") == "1":
        # All outputs of the page, so that an id is the same wherever it appears.
        whole = [(example, output) for example, output in printed if example["role"] != "main"]
        (ROOT / page).write_text(with_outputs(text, whole), encoding="utf-8")
        print(f"{page}: outputs updated")
        return [
            f"{page}: quote the demo again by hand\n{difference}"
            for example, output in printed
            if example["role"] == "main" and (difference := compare(example, output))
        ]
    print(f"{page}: {len(examples) - len(problems)} of {len(examples)} examples as shown")
    return problems


def print_blocks(step: str, page: str, expected: list[str]) -> list[str]:
    """Prints the blocks that a step runs, or says how they differ from those that it expects."""
    text = (ROOT / page).read_text(encoding="utf-8")
    blocks = [block for block in EXAMPLE.finditer(text) if block["step"] == step]
    for words, block in zip_longest(expected, blocks):
        if block is None:
            return [f"{page}: the step {step} lacks its block with `{words}`"]
        where = place(page, text, block.start())
        if words is None:
            return [f"{where}: the step {step} does not run this block: add it to the trial"]
        if words not in block["commands"]:
            return [f"{where}: the step {step} expects its block with `{words}` here"]
    print(*(block["commands"] for block in blocks), sep="\0", end="\0")
    return []


def steps_of_the_full_tier() -> list[str]:
    return list(tomllib.loads((ROOT / ".ci/full.toml").read_text(encoding="utf-8")))


def script_of(example: re.Match[str]) -> str:
    """The shell commands that run an example."""
    if example["role"] != "main":
        return example["commands"]
    command = example["commands"].strip().replace(CARGO_RUN, "stemedb")
    return IN_THE_BACKGROUND.format(command=command)


def run(program: Path, blocks: list[str]) -> list[str]:
    """The output of each block that succeeded, then whatever was printed after the last of them."""
    script = "ip link set lo up\n"
    script += "".join(f"{block}\nprintf %s '{END_OF_EXAMPLE}'\n" for block in blocks)
    limit = ["timeout", "--signal=KILL", str(PAGE_SECONDS_MAX)]
    with tempfile.TemporaryDirectory() as temporary:
        home, clone = Path(temporary), Path(temporary, "stemedb")
        for folder in ("examples", "deploy", "sdk"):
            shutil.copytree(ROOT / folder, clone / folder)
        built = clone / "target/debug"
        built.mkdir(parents=True)
        (built / "stemedb").symlink_to(program)
        shell = subprocess.run(
            [*limit, "unshare", *NAMESPACES, "bash", "-euo", "pipefail", "-c", script],
            cwd=clone,
            # Nothing else is inherited: no key, node, proxy or setting of whoever runs this.
            env={"PATH": f"{built}:{os.environ['PATH']}", "HOME": str(home), "LANG": "C.UTF-8"},
            stdin=subprocess.DEVNULL,
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            check=False,
        )
    return shell.stdout.decode().replace(str(home), "/home/you").split(END_OF_EXAMPLE)


def compare(example: re.Match[str], output: str) -> str:
    """The lines that differ once both outputs are masked; empty if none does."""
    shown, printed = masked(example["output"] or ""), masked(output)
    if example["role"] == "main" and without_numbers(shown) <= without_numbers(printed):
        return ""
    return "\n".join(difflib.unified_diff(shown, printed, "shown", "printed", lineterm=""))


def without_numbers(lines: list[str]) -> set[str]:
    return {re.sub(r"\d[\d,]*", "N", line) for line in lines}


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
    listing.append(":!cli/commands/src")  # its text is checked as part of the page of commands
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

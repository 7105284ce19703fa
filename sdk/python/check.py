#!/usr/bin/env python3
"""Checks the Python package as its users have it: installed from a wheel, outside of the checkout.

Runs the pages that people begin with, as they are written, then its tests with real nodes. The
argument is a folder with the wheel; without one it is built from the last commit. Needs uv. A node
that is built already can be named with STEMEDB.
"""

import difflib
import os
import re
import shutil
import subprocess
import sys
import tempfile
from pathlib import Path

HERE = Path(__file__).resolve().parent
ROOT = HERE.parents[1]
sys.path.extend([str(ROOT / "tests/trials"), str(ROOT / "deploy/release")])
from nodes import Processes, fail, find_stemedb, say, start_alone, url
from wheels import with_program

PAGE = ROOT / "docs/guide/python.md"
# A block of Python, and the block of text that it must print, if one follows.
EXAMPLE = re.compile(
    r"^```python\n((?:(?!```).*\n)*)```\n(?:\n```text\n((?:(?!```).*\n)*)```\n)?", re.MULTILINE
)
TIME = re.compile(r"\d{4}-\d\d-\d\d \d\d:\d\d UTC")


def main() -> None:
    program = find_stemedb()
    with (
        tempfile.TemporaryDirectory(prefix="stemedb-python-") as work,
        Processes(Path(work)) as processes,
    ):
        python = install(Path(work), Path(program), [Path(given) for given in sys.argv[1:]])
        check_examples(python, HERE / "README.md", Path(work) / "readme")
        check_examples(python, PAGE, Path(work) / "page")
        user = os.environ | {
            "STEMEDB_URL": url(start_alone(program, processes, "node")["BIND"]),
            "STEMEDB_KEY_DIR": f"{work}/keys",
            "STEMEDB": str(program),
        }
        tests = [python, "-m", "pytest", "-q", "-p", "no:cacheprovider", HERE / "tests"]
        subprocess.run(tests, cwd=work, env=user, check=True)


def check_examples(python: Path, page: Path, home: Path) -> None:
    """Run a page's examples as one program, with the wheel alone: no node, nothing on a PATH."""
    examples = EXAMPLE.findall(page.read_text(encoding="utf-8")) or fail(f"{page} has no example")
    program = "".join(code for code, _ in examples)
    shown = "".join(output for _, output in examples)
    home.mkdir()
    bare = {"HOME": str(home), "PATH": str(home), "PYTHONUTF8": "1"}
    printed = subprocess.check_output([python, "-c", program], cwd=home, env=bare, encoding="utf-8")
    expected, seen = (TIME.sub("TIME", text).splitlines() for text in (shown, printed))
    if difference := list(difflib.unified_diff(expected, seen, "shown", "printed", lineterm="")):
        sys.exit("\n".join([f"{page}: the output differs", *difference]))
    say(f"{page.relative_to(ROOT)}: the examples print what the page shows")


def install(work: Path, program: Path, wheels: list[Path]) -> Path:
    """Return a Python that has the package as it is released, and what its tests need."""
    uv = [shutil.which("uv") or fail("first: pip install uv"), "--quiet"]
    python = work / "venv/bin/python"
    if not wheels:
        wheels = [work / "wheels"]
        source = f"git+file://{ROOT}#subdirectory=sdk/python"
        build = ["pip", "wheel", "--quiet", "--no-deps", "--wheel-dir", *wheels, source]
        subprocess.run([sys.executable, "-m", *build], check=True)
    subprocess.run([*uv, "venv", "--python", sys.executable, work / "venv"], check=True)
    (wheel,) = wheels[0].glob("stemedb-*.whl")
    wheel = with_program(wheel, program, work, notices="", level=0)
    # Only pinned packages are installed. `check` fails if one of them needs another.
    packages = [wheel, "-r", HERE / "tests/requirements.txt"]
    for command in (["install", "--no-deps", *packages], ["check"]):
        subprocess.run([*uv, "pip", *command, "--python", python], check=True)
    return python


if __name__ == "__main__":
    main()

#!/usr/bin/env python3
"""Checks the Python package as its users have it: installed from a wheel, outside of the checkout.

Lints and type-checks it, runs its tests with a real node, and then the page that people begin with,
as it is written. The argument is a folder with the wheel; without one it is built from the last
commit. A node that is built already can be named with STEMEDB.
"""

import os
import re
import subprocess
import sys
import tempfile
import venv
from pathlib import Path

HERE = Path(__file__).resolve().parent
ROOT = HERE.parents[1]
sys.path.append(str(ROOT / "trials"))
from nodes import (
    HOST,
    Processes,
    find_stemedb,
    free_ports,
    get,
    run,
    say,
    until,
)  # it is in that folder

PAGE = ROOT / "docs/python.md"
EXAMPLE = re.compile(r"^```python\n(.*?)^```$", re.MULTILINE | re.DOTALL)


def main() -> None:
    program = find_stemedb()
    with (
        tempfile.TemporaryDirectory(prefix="stemedb-python-") as work,
        Processes(Path(work)) as processes,
    ):
        python = install(Path(work), [Path(given) for given in sys.argv[1:]])
        for command in (["ruff", "check"], ["ruff", "format", "--check"], ["mypy"]):
            subprocess.run([python, "-m", *command], cwd=HERE, check=True)
        client, admin = free_ports(2)
        settings = {
            "STEMEDB_DATA_DIR": f"{work}/node",
            "STEMEDB_BIND_ADDR": f"{HOST}:{client}",
            "STEMEDB_ADMIN_ADDR": f"{HOST}:{admin}",
        }
        processes.start("node", [program, "serve"], settings)
        until(
            "the node is ready",
            lambda: None if get(client, "/v1/ready")[0] == 200 else "it is not",
            processes,
        )
        user = os.environ | {
            "STEMEDB_URL": f"http://{HOST}:{client}",
            "STEMEDB_KEY_DIR": f"{work}/keys",
            "STEMEDB": str(program),
        }
        tests = [python, "-m", "pytest", "-q", "-p", "no:cacheprovider", HERE / "tests"]
        subprocess.run(tests, cwd=work, env=user, check=True)
        (example,) = EXAMPLE.findall(PAGE.read_text())
        said = subprocess.check_output([python, "-c", example], cwd=work, env=user, text=True)
        say(said)
        *today, on_tuesday = said.splitlines()
        if "2027-03-01" not in "".join(today) or on_tuesday != "2027-01-15":
            sys.exit("the first page gives another answer")


def install(work: Path, wheels: list[Path]) -> Path:
    """Return a Python that has the package and what its tests need."""
    venv.create(work / "venv", with_pip=True)
    python = work / "venv/bin/python"
    pip = [python, "-m", "pip", "--quiet", "--disable-pip-version-check"]
    if not wheels:
        wheels = [work / "wheels"]
        run(
            *pip,
            "wheel",
            "--no-deps",
            "--wheel-dir",
            *wheels,
            f"git+file://{ROOT}#subdirectory=sdk/python",
        )
    run(
        *pip,
        "install",
        "--no-compile",
        *wheels[0].glob("stemedb-*.whl"),
        "-r",
        HERE / "tests/requirements.txt",
    )
    return python


if __name__ == "__main__":
    main()

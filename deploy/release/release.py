"""What all parts of a release have in common: the program, its version, and how tools are run."""

import argparse
import platform
import re
import shutil
import subprocess
import sys
import tomllib
from dataclasses import dataclass
from pathlib import Path
from typing import NoReturn

HERE = Path(__file__).resolve().parent
ROOT = HERE.parents[1]
# The kernel's names, and those of Debian and of images.
ARCHITECTURES = {"x86_64": "amd64", "aarch64": "arm64"}


@dataclass(frozen=True)
class Release:
    program: Path
    version: str
    revision: int
    machine: str
    is_static: bool
    maintainer: str
    time: int
    """That of the last commit, in seconds since the epoch. All packed files get it."""
    xz_level: int
    work: Path
    """A temporary folder."""

    @staticmethod
    def of(built: Path, work: Path, options: argparse.Namespace) -> "Release":
        if not built.is_file():
            fail(f"there is no program at {built}")
        if platform.machine() not in ARCHITECTURES:
            fail(f"packages are made on {' and '.join(ARCHITECTURES)} only")
        program = work / "stemedb"
        # The names of functions stay, for backtraces and profiles.
        run("strip", "--strip-debug", "-o", program, built.resolve())
        program.chmod(0o755)
        described = output(program, "--version")
        found = re.match(r"stemedb (\d+\.\d+\.\d+)( |$)", described)
        if not found:
            fail(f"{built} calls itself `{described}`, not `stemedb MAJOR.MINOR.PATCH`")
        say(described)
        return Release(
            program=program,
            version=found[1],
            revision=options.revision,
            machine=platform.machine(),
            is_static="INTERP" not in output("readelf", "--program-headers", program),
            maintainer=options.maintainer or output("git", "log", "-1", "--format=%an <%ae>"),
            time=int(output("git", "log", "-1", "--format=%ct")),
            xz_level=0 if options.fast else 6,
            work=work,
        )

    @property
    def architecture(self) -> str:
        return ARCHITECTURES[self.machine]

    def ask(self, *arguments: str | Path) -> str:
        """Runs the program without the settings of this shell, which would show in its output."""
        return output("env", "-i", self.program, *arguments) + "\n"


def checkout_version() -> str:
    manifest = tomllib.loads((ROOT / "Cargo.toml").read_text())
    return str(manifest["workspace"]["package"]["version"])


def put(file: Path, content: Path | str | bytes, mode: int = 0o644) -> None:
    """Writes a file, or copies one, and creates its folder."""
    file.parent.mkdir(parents=True, exist_ok=True)
    if isinstance(content, Path):
        shutil.copyfile(content, file)
    else:
        file.write_bytes(content.encode() if isinstance(content, str) else content)
    file.chmod(mode)


def run(*command: str | Path, cwd: Path = ROOT) -> None:
    """Runs a tool. Its messages go to standard error: standard output is for the result."""
    if said := output(*command, cwd=cwd):
        print(said, file=sys.stderr)


def output(*command: str | Path, cwd: Path = ROOT) -> str:
    done = subprocess.run(command, cwd=cwd, stdout=subprocess.PIPE, text=True, check=False)
    if done.returncode != 0:
        fail(f"`{' '.join(map(str, command))}` ended with {done.returncode}\n{done.stdout}")
    return done.stdout.strip()


def say(text: str) -> None:
    print(f"== {text}", file=sys.stderr)


def fail(text: str) -> NoReturn:
    sys.exit(f"deploy/release/make.py: {text}".rstrip())

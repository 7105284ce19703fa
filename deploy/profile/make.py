#!/usr/bin/env python3
"""Makes deploy/profile/stemedb.profdata. `just release` runs it.

The file has what nodes do most, by which the compiler lays out the code that ships.

Builds a `stemedb` that counts which way its code goes, has nodes take claims, answer questions and
merge tables, and keeps what they counted. Takes as long as a release build, and a minute.

The names of functions depend on the compiler, and on the versions and features of all that they are
built on. So no profile is kept in the repository: an outdated one makes nodes slower,
never wrong.

Needs `rustup component add llvm-tools`, or on the PATH an llvm-profdata of rustc's LLVM. A program
that counts and is built already can be named with STEMEDB.
"""

import argparse
import os
import shutil
import subprocess
import sys
import tempfile
from pathlib import Path

sys.path.append(str(Path(__file__).resolve().parents[2] / "tests/trials"))
from nodes import ROOT, Cluster, Processes, fail, make_envelopes, run, say, start_alone, url

FOLDER = Path(__file__).resolve().parent
PROFILE = FOLDER / "stemedb.profdata"
# What three nodes are sent, how much of it a second, for how many seconds, and where they keep
# their index.
LOADS = (
    ("write=1", 2_000, 8, "sled"),
    ("write=2,evidence=4,authority=1,skeptic=1,layered=1", 800, 6, "sled"),
    ("write=20,batch=1,recency=10", 300, 6, "fjall"),
)
HOTTEST = 20  # functions whose names show whether the profile fits a build
ALONE = 20_000  # claims that a node without others takes at once, and gives back
TABLE_ROWS = 2_000  # of each of three files that are merged


def main():
    argparse.ArgumentParser(
        description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    ).parse_args()
    merge = profile_merger()
    program = Path(
        os.environ.get("STEMEDB") or output(FOLDER / "build.sh", "--counting")
    ).absolute()
    with tempfile.TemporaryDirectory(prefix="stemedb-profile-") as work:
        counted = Path(work) / "counted"
        os.environ["LLVM_PROFILE_FILE"] = f"{counted}/%m.profraw"  # all processes add to one file
        for number, (mix, rate, seconds, engine) in enumerate(LOADS):
            say(f"{mix}, with the index in {engine}")
            with started(work, number) as processes:
                cluster = Cluster(program, processes, 3, more={"STEMEDB_INDEX_ENGINE": engine})
                cluster.found()
                urls = [url(ports["BIND"]) for ports in cluster.ports]
                load = (
                    "--mix",
                    mix,
                    "--rate",
                    rate,
                    "--seconds",
                    seconds,
                    "--nodes",
                    ",".join(urls),
                    "--url",
                    urls[0],
                )
                run(program, "bench", *load)
        say(f"{ALONE} claims to a node alone")
        with started(work, "alone") as processes:
            make_envelopes(program, processes, "profile://claim", ALONE)
        say("three tables and an edition")
        with started(work, "tables") as processes:
            merge_tables(program, processes)
        subprocess.run(
            [merge, "merge", "--sparse", "--output", PROFILE, *counted.glob("*.profraw")],
            check=True,
        )
    counts = output(merge, "show", f"--topn={HOTTEST * 5}", PROFILE).splitlines()
    names = [line.split(",")[0].strip() for line in counts if line.startswith("  _ZN")]
    (FOLDER / "hottest").write_text("".join(f"{name}\n" for name in names[:HOTTEST]))
    (FOLDER / "made-with").write_text(
        output("rustc", "--version") + "\n" + output("sha256sum", "Cargo.lock") + "\n"
    )
    say(f"{PROFILE.relative_to(ROOT)}: {PROFILE.stat().st_size >> 10} KiB")


def profile_merger() -> str:
    """An llvm-profdata that reads what this compiler's programs write. Another one would fail only
    after the build."""
    major = output("rustc", "-vV").split("LLVM version: ")[1].split(".")[0]
    own = Path(output("rustc", "--print", "target-libdir")).parent / "bin"
    for folder in [own, *os.get_exec_path()]:
        for name in ("llvm-profdata", f"llvm-profdata-{major}"):
            if found := shutil.which(name, path=folder):
                said = subprocess.run(
                    [found, "merge", "--version"], capture_output=True, text=True, check=False
                )
                if f"LLVM version {major}." in said.stdout:
                    return found
    fail(f"there is no llvm-profdata of LLVM {major}: `rustup component add llvm-tools`")


def merge_tables(program: Path, processes: Processes) -> None:
    """Imports files that mostly agree, and reads their table and their disputes."""
    port = start_alone(program, processes, "node")["BIND"]
    where = {"STEMEDB_URL": url(port), "STEMEDB_KEY_DIR": str(processes.work / "keys")}
    table = processes.work / "table.csv"
    for edition, source in enumerate(["first", "second", "third", "first"]):
        rows = (
            f"{row},town {row % 97},kind {row % 7},{row * 31},{row + (row % 10 == edition)}\n"
            for row in range(TABLE_ROWS)
        )
        table.write_text("id,town,kind,price,stock\n" + "".join(rows))
        flags = ("--subject", "item://{id}", "--source", source)
        run(program, "import", table, *flags, settings=where)
        run(program, "show", "table", "--prefix", "item://", settings=where)
        run(program, "contested", "--csv", settings=where)


def started(work, name):
    """Processes with a folder of their own. They write what they counted when they end."""
    folder = Path(work) / str(name)
    folder.mkdir()
    return Processes(folder)


def output(*command):
    return subprocess.run(
        command, cwd=ROOT, stdout=subprocess.PIPE, text=True, check=True
    ).stdout.strip()


if __name__ == "__main__":
    main()

#!/usr/bin/env python3
"""Builds the files of a release, with their checksums. docs/reference/packages.md describes them.

Without PART it builds all. The program is compiled twice: to record a profile, and guided by that.
One that is built already can be named with STEMEDB. That of an earlier release can be put into a
tarball, deb, rpm or image, to try an upgrade.
"""

import argparse
import hashlib
import os
import shutil
import sys
import tempfile
from collections.abc import Callable
from pathlib import Path

import crates
import image
import packages
import wheels
from release import ROOT, Release, checkout_version, fail, output, run, say

CHART = ROOT / "deploy/helm/stemedb"
CHECKSUMS = "SHA256SUMS"

HOW_TO_INSTALL = {
    "buildah": "apt-get install buildah",
    "cargo": "install Rust, with rustup",
    "dpkg-deb": "apt-get install dpkg",
    "git": "apt-get install git",
    "helm": "micromamba install -c conda-forge kubernetes-helm",
    "maturin": "pip install maturin",
    "readelf": "apt-get install binutils",
    "rpmbuild": "apt-get install rpm",
    "strip": "apt-get install binutils",
    "xz": "apt-get install xz-utils",
}


def chart(release: Release) -> Path:
    versions = ["--version", release.version, "--app-version", release.version]
    run("helm", "package", CHART, *versions, "--destination", release.work)
    return release.work / f"stemedb-{release.version}.tgz"


def wheel(release: Release) -> Path:
    folder = release.work / "wheel"
    # In its own folder, so that cargo reads the package's configuration.
    run("maturin", "build", "--release", "--locked", "--out", folder, cwd=ROOT / "sdk/python")
    (file,) = folder.glob("*.whl")
    level = release.xz_level
    return wheels.with_program(file, release.program, release.work, crates.notices(), level)


# What makes each part, and the tools that it needs beyond those for the program.
PARTS: dict[str, tuple[Callable[[Release], Path], list[str]]] = {
    "chart": (chart, ["helm"]),
    "sbom": (crates.sbom, []),
    "image": (image.archive, ["buildah"]),
    "tarball": (packages.tarball, ["xz"]),
    "deb": (packages.deb, ["dpkg-deb"]),
    "rpm": (packages.rpm, ["rpmbuild"]),
    "wheel": (wheel, ["maturin"]),
}
# These are made from the checkout, whatever the program is.
OF_CHECKOUT = {"chart", "sbom", "wheel"}
# These cannot name the libraries that a dynamic program needs.
NEED_STATIC = {"tarball", "image", "rpm", "wheel"}


def main() -> None:
    options = parse()
    parts = [part for part in PARTS if part in options.parts or not options.parts]
    # Before the build, which takes long.
    require(["git", "cargo", "strip", "readelf", *(t for part in parts for t in PARTS[part][1])])
    if "image" in parts:
        image.authorities()
    if output("git", "status", "--porcelain", "--untracked-files=no"):
        say("warning: the checkout has changes that are in no commit")
    # As in the Dockerfile: the same commit and profile give the same program.
    os.environ["SOURCE_DATE_EPOCH"] = "0"
    program = Path(os.environ.get("STEMEDB") or guided_build())
    os.umask(0o022)
    with tempfile.TemporaryDirectory(prefix="stemedb-release-") as work:
        release = Release.of(program, Path(work), options)
        os.environ["SOURCE_DATE_EPOCH"] = str(release.time)
        check(release, parts)
        folder = options.out or default_folder(release)
        folder.mkdir(parents=True, exist_ok=True)
        for part in parts:
            say(part)
            made = PARTS[part][0](release)
            shutil.move(made, folder / made.name)
            # After each part, so that the sums are true also if the next one fails.
            write_checksums(folder)
    print((folder / CHECKSUMS).read_text(), file=sys.stderr, end="")
    print(folder.resolve())


def guided_build() -> str:
    """Records a profile of this checkout, and returns the path of the program that it guides."""
    run(ROOT / "deploy/profile/make.py")
    return output(ROOT / "deploy/profile/build.sh", "--guided")


def parse() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("parts", nargs="*", metavar="PART", help=", ".join(PARTS))
    parser.add_argument("--out", type=Path, help="the folder [target/packages/VERSION]")
    parser.add_argument("--revision", type=int, default=1, help="of the deb and the rpm [1]")
    parser.add_argument("--maintainer", help="'NAME <ADDRESS>' [the author of the last commit]")
    parser.add_argument("--fast", action="store_true", help="compresses less, for trials")
    options = parser.parse_args()
    if unknown := set(options.parts) - set(PARTS):
        parser.error(f"no such part: {', '.join(sorted(unknown))}; there are {', '.join(PARTS)}")
    return options


def require(tools: list[str]) -> None:
    missing = [f"  {tool}: {HOW_TO_INSTALL[tool]}" for tool in tools if not shutil.which(tool)]
    if missing:
        fail("\n".join(["tools are missing; install them, or name only other parts:", *missing]))


def check(release: Release, parts: list[str]) -> None:
    """Refuses parts that would not fit the program."""
    if release.version != checkout_version() and (unfit := OF_CHECKOUT.intersection(parts)):
        fail(
            f"the program is {release.version} and the checkout is {checkout_version()}: "
            f"leave out {', '.join(sorted(unfit))}"
        )
    if not release.is_static and (unfit := NEED_STATIC.intersection(parts)):
        fail(f"the program is not static: use `just ship`, or leave out {', '.join(sorted(unfit))}")


def default_folder(release: Release) -> Path:
    return ROOT / os.environ.get("CARGO_TARGET_DIR", "target") / "packages" / release.version


def write_checksums(folder: Path) -> None:
    files = sorted(file for file in folder.glob("stemedb*") if file.is_file())
    lines = (f"{hashlib.sha256(file.read_bytes()).hexdigest()}  {file.name}\n" for file in files)
    (folder / CHECKSUMS).write_text("".join(lines))


if __name__ == "__main__":
    main()

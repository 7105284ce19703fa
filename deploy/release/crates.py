"""The crates that are linked into the program: their bill of materials, and their licences.

The list is that of `cargo tree` for this one package and target. Cargo.lock and `cargo metadata`
would add what only tests, macros, other platforms and other members of the workspace use.
"""

import hashlib
import json
import re
import tomllib
from dataclasses import dataclass, field
from functools import cache
from pathlib import Path

from release import ROOT, Release, fail, output, put

LINE = re.compile(
    r"(?P<depth>\d+)(?P<name>\S+) v(?P<version>[^ |]+)(?P<folder> \(/)?[^|]*\|(?P<licence>.*)"
)
NOTICES = re.compile(r"licen[sc]e|copying|copyright|notice", re.IGNORECASE)


@dataclass
class Crate:
    name: str
    version: str
    licence: str
    is_ours: bool
    needs: set[str] = field(default_factory=set)

    @property
    def purl(self) -> str:
        # `pkg:cargo/api` would be a stranger's crate in the public registry, with its advisories.
        kind = "generic/stemedb" if self.is_ours else "cargo"
        return f"pkg:{kind}/{self.name}@{self.version.replace('+', '%2B')}"


def sbom(release: Release) -> Path:
    """Writes the bill of materials in CycloneDX."""
    locked = tomllib.loads((ROOT / "Cargo.lock").read_text())["package"]
    sums = {(it["name"], it["version"]): it.get("checksum") for it in locked}
    program, *libraries = linked()
    for crate in linked():
        if crate.purl.startswith("pkg:cargo/") != bool(sums[crate.name, crate.version]):
            fail(f"{crate.purl} and Cargo.lock disagree on whether it comes from the registry")
    digest = hashlib.sha256(release.program.read_bytes()).hexdigest()
    document = {
        "bomFormat": "CycloneDX",
        "specVersion": "1.5",
        "version": 1,
        "metadata": {
            "component": component(program, "application", digest),
            "properties": [
                {"name": "stemedb:build", "value": release.ask("--version").strip()},
                {"name": "stemedb:target", "value": target()},
                {"name": "stemedb:compiler", "value": output("rustc", "--version")},
            ],
        },
        "components": [component(it, "library", sums[it.name, it.version]) for it in libraries],
        "dependencies": [{"ref": it.purl, "dependsOn": sorted(it.needs)} for it in linked()],
    }
    file = release.work / f"stemedb-{release.version}-linux-{release.machine}.cdx.json"
    put(file, json.dumps(document, indent=2) + "\n")
    return file


@cache
def notices() -> str:
    """The licence files that the crates come with. Equal ones are given once."""
    metadata = output(
        "cargo", "metadata", "--locked", "--format-version=1", f"--filter-platform={target()}"
    )
    folders = {
        (it["name"], it["version"]): Path(it["manifest_path"]).parent
        for it in json.loads(metadata)["packages"]
        if it["source"]
    }
    users: dict[str, list[str]] = {}
    for crate in linked():
        if folder := folders.get((crate.name, crate.version)):
            files = [it for it in folder.iterdir() if it.is_file() and NOTICES.match(it.name)]
            texts = [file.read_text(errors="replace").strip() for file in sorted(files)]
            for text in texts or [f"Licence: {crate.licence}"]:
                users.setdefault(text, []).append(f"{crate.name} {crate.version}")
    return "".join(f"==== {', '.join(names)}\n\n{text}\n\n" for text, names in users.items())


@cache
def linked() -> list[Crate]:
    """The program, and then its crates by name."""
    tree = output(
        *("cargo", "tree", "--locked", "--package=stemedb", f"--target={target()}"),
        *("--edges=normal,no-proc-macro", "--prefix=depth", "--format={p}|{l}", "--color=never"),
    )
    known: dict[str, Crate] = {}
    path: list[Crate] = []
    for line in tree.splitlines():
        found = LINE.fullmatch(line.removesuffix(" (*)")) or fail(f"cargo tree says: {line}")
        # Old crates write `MIT/Apache-2.0`, which is no SPDX expression.
        licence = re.sub(r"\s*/\s*", " OR ", found["licence"])
        crate = Crate(found["name"], found["version"], licence, is_ours=bool(found["folder"]))
        del path[int(found["depth"]) :]
        if path:
            path[-1].needs.add(crate.purl)
        path.append(known.setdefault(crate.purl, crate))
    program, *libraries = known.values()
    return [program, *sorted(libraries, key=lambda crate: crate.purl)]


def component(crate: Crate, kind: str, sha256: str | None) -> dict[str, object]:
    return {
        "type": kind,
        "bom-ref": crate.purl,
        **({"group": "stemedb"} if crate.is_ours else {}),
        "name": crate.name,
        "version": crate.version,
        "purl": crate.purl,
        "licenses": [{"expression": crate.licence}] if crate.licence else [],
        "hashes": [{"alg": "SHA-256", "content": sha256}] if sha256 else [],
    }


def target() -> str:
    return output("rustc", "--print", "host-tuple")

"""The tarball, the deb and the rpm: one set of files, packed by each system's own tool."""

import gzip
import hashlib
from email.utils import formatdate
from functools import cache
from pathlib import Path

import crates
from release import HERE, ROOT, Release, output, put, run, say

UNITS = ROOT / "deploy/systemd"
SUMMARY = "replicated database for facts on which sources disagree"
DESCRIPTION = """\
StemeDB keeps every signed claim, resolves contradictions when it is asked,
and shows why the answer won. This package has the node, the command line
and the systemd units. The node is not started until it is enabled."""


def tarball(release: Release) -> Path:
    """Has the layout that the installation by hand in docs/reference/systemd.md expects."""
    name = f"stemedb-{release.version}-linux-{release.machine}"
    top = release.work / name
    put(top / "stemedb", release.program, 0o755)
    for document in ("LICENSE", "CHANGELOG.md"):
        put(top / document, ROOT / document)
    put(top / "THIRD-PARTY-LICENSES", crates.notices())
    copy(UNITS, top / "deploy/systemd")
    copy(generated(release), top / "share")
    file = release.work / f"{name}.tar.xz"
    run(
        *("tar", "--create", f"--file={file}", f"--use-compress-program=xz -{release.xz_level}"),
        *("--sort=name", "--owner=0", "--group=0", "--numeric-owner", f"--mtime=@{release.time}"),
        name,
        cwd=release.work,
    )
    return file


def deb(release: Release) -> Path:
    root = installed(release, "deb")
    (root / "usr/share/zsh/site-functions").rename(root / "usr/share/zsh/vendor-completions")
    documents = root / "usr/share/doc/stemedb"
    put(documents / "copyright", HERE / "debian/copyright")
    put(documents / "changelog.Debian.gz", packed(filled(release, "debian/changelog").encode()))
    overrides = filled(release, "debian/lintian-overrides")
    put(root / "usr/share/lintian/overrides/stemedb", overrides)
    files = sorted(file for file in root.rglob("*") if file.is_file())
    sums = (f"{hashlib.md5(f.read_bytes()).hexdigest()}  {f.relative_to(root)}\n" for f in files)
    put(root / "DEBIAN/md5sums", "".join(sums))
    control = filled(
        release,
        "debian/control",
        SIZE_KIB=str(sum(file.stat().st_size // 1024 + 1 for file in files)),
        LIBRARIES="" if release.is_static else ", libc6, libgcc-s1",
        DESCRIPTION=" " + DESCRIPTION.replace("\n", "\n "),
    )
    put(root / "DEBIAN/control", control)
    for script in ("postinst", "prerm", "postrm"):
        put(root / "DEBIAN" / script, filled(release, f"debian/{script}"), 0o755)
    file = release.work / f"stemedb_{release.version}-{release.revision}_{release.architecture}.deb"
    output("dpkg-deb", "--root-owner-group", "-Zxz", f"-z{release.xz_level}", "--build", root, file)
    return file


def rpm(release: Release) -> Path:
    root = installed(release, "rpm")
    put(root / "usr/share/licenses/stemedb/LICENSE", ROOT / "LICENSE")
    top = release.work / "rpmbuild"
    manual = "/usr/share/man/man1/stemedb*" if (root / "usr/share/man").exists() else ""
    put(top / "stemedb.spec", filled(release, "stemedb.spec", FILES=str(root), MANUAL=manual))
    run("rpmbuild", "--quiet", "-bb", "--define", f"_topdir {top}", top / "stemedb.spec")
    (file,) = top.glob("RPMS/*/*.rpm")
    return file


def installed(release: Release, name: str) -> Path:
    """Returns a new folder with the files that both packages install."""
    root = release.work / name
    share, units = root / "usr/share", root / "usr/lib/systemd/system"
    put(root / "usr/bin/stemedb", release.program, 0o755)
    copy(generated(release), share)
    copy(UNITS, units)
    (share / "stemedb").mkdir()
    (units / "stemedb.env.example").rename(share / "stemedb/stemedb.env.example")
    # The units in the repository are those of an installation by hand.
    for unit in units.glob("*.service"):
        put(unit, unit.read_text().replace("/usr/local/bin/stemedb", "/usr/bin/stemedb"))
    put(share / "doc/stemedb/changelog.gz", packed((ROOT / "CHANGELOG.md").read_bytes()))
    put(share / "doc/stemedb/THIRD-PARTY-LICENSES.gz", packed(crates.notices().encode()))
    return root


@cache
def generated(release: Release) -> Path:
    """Returns a folder like /usr/share, with the completions and the manual pages."""
    share = release.work / "share"
    for shell, file in {
        "bash": "bash-completion/completions/stemedb",
        "fish": "fish/vendor_completions.d/stemedb.fish",
        "zsh": "zsh/site-functions/_stemedb",
    }.items():
        # By its former name, which every release knows.
        put(share / file, release.ask("completions", shell))
    if release.version.startswith("0.1."):
        say(f"{release.version} has no manual pages")
        return share
    release.ask("show", "manual", share / "man/man1")
    for page in list(share.glob("man/man1/*.1")):
        put(page.with_suffix(".1.gz"), packed(page.read_bytes()))
        page.unlink()
    return share


def filled(release: Release, template: str, **more: str) -> str:
    """A file of this folder, with a value for each @NAME@."""
    values = {
        "SETUP": (HERE / "setup.sh").read_text().strip(),
        "MAY_RESTART": (HERE / "may_restart.sh").read_text().strip(),
        "VERSION": release.version,
        "REVISION": str(release.revision),
        "ARCHITECTURE": release.architecture,
        "MAINTAINER": release.maintainer,
        "DATE": formatdate(release.time).replace("-0000", "+0000"),
        "SUMMARY": SUMMARY,
        "DESCRIPTION": DESCRIPTION,
        "XZ_LEVEL": str(release.xz_level),
    }
    text = (HERE / template).read_text()
    for name, value in (values | more).items():
        text = text.replace(f"@{name}@", value)
    return text


def copy(folder: Path, to: Path) -> None:
    """Copies the files without their modes, which depend on the umask of the checkout."""
    for file in folder.rglob("*"):
        if file.is_file():
            put(to / file.relative_to(folder), file)


def packed(content: bytes) -> bytes:
    return gzip.compress(content, compresslevel=9, mtime=0)

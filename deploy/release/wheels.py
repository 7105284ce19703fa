"""Puts the program into the wheel of the Python package, as the command `stemedb`."""

import base64
import csv
import hashlib
import io
import stat
from pathlib import Path
from zipfile import ZIP_DEFLATED, ZipFile, ZipInfo


def with_program(wheel: Path, program: Path, folder: Path, notices: str, level: int) -> Path:
    """Writes a copy of a wheel into another folder, with the program and its crates' licences.

    The platform tag stays that of the extension module, which is right for a static program of the
    same machine. `level` is that of zlib.
    """
    package = "-".join(wheel.name.split("-")[:2])
    record = f"{package}.dist-info/RECORD"
    with ZipFile(wheel) as source:
        time = source.getinfo(record).date_time
        files = {name: source.read(name) for name in source.namelist() if name != record}
        modes = {entry.filename: entry.external_attr >> 16 for entry in source.infolist()}
    command = f"{package}.data/scripts/stemedb"
    modes[command] = 0o755
    # The format wants `.dist-info` at the end.
    files = {command: program.read_bytes()} | files
    files[f"{package}.dist-info/licenses/THIRD-PARTY-LICENSES"] = notices.encode()
    files[record] = listing(files, record)
    with ZipFile(folder / wheel.name, "w") as target:
        for name, content in files.items():
            entry = ZipInfo(name, time)
            entry.external_attr = (stat.S_IFREG | modes.get(name, 0o644)) << 16
            target.writestr(entry, content, ZIP_DEFLATED, level)
    return folder / wheel.name


def listing(files: dict[str, bytes], record: str) -> bytes:
    """The file RECORD, by which installers verify and remove the others."""
    text = io.StringIO()
    rows = csv.writer(text, lineterminator="\n")
    for name, content in files.items():
        digest = base64.urlsafe_b64encode(hashlib.sha256(content).digest()).decode().rstrip("=")
        rows.writerow([name, f"sha256={digest}", len(content)])
    rows.writerow([record, "", ""])
    return text.getvalue().encode()

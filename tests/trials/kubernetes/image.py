#!/usr/bin/env python3
"""Packs one program as a container image, in the format of `docker save`, without docker.

    tests/trials/kubernetes/image.py PROGRAM NAME ARCHIVE

Like the image of the Dockerfile it has certificate authorities but no shell, and runs as user
10001. A program that is not static gets the libraries that it has on this machine.
"""

import hashlib
import io
import json
import platform
import re
import subprocess
import sys
import tarfile
from pathlib import Path

ARCHITECTURES = {"x86_64": "amd64", "aarch64": "arm64"}
AUTHORITIES = "/etc/ssl/certs/ca-certificates.crt"


def write_image(program: Path, entrypoint: str, names: list[str], archive: Path) -> None:
    """Writes an image with these names, in which `entrypoint` is the path of the program."""
    files = {entrypoint: program} | {
        path: Path(path) for path in [*libraries(program), AUTHORITIES]
    }
    layer = tar({path.lstrip("/"): file.read_bytes() for path, file in files.items()})
    config = {
        "architecture": ARCHITECTURES[platform.machine()],
        "os": "linux",
        "config": {"Entrypoint": [entrypoint], "User": "10001:10001"},
        "rootfs": {"type": "layers", "diff_ids": [f"sha256:{hashlib.sha256(layer).hexdigest()}"]},
    }
    manifest = [{"Config": "config.json", "RepoTags": names, "Layers": ["layer.tar"]}]
    parts = {
        "layer.tar": layer,
        "config.json": json.dumps(config).encode(),
        "manifest.json": json.dumps(manifest).encode(),
    }
    archive.write_bytes(tar(parts))


def libraries(program: Path) -> list[str]:
    """The paths of the shared libraries and the loader; none for a static program."""
    listed = subprocess.run(["ldd", program.absolute()], capture_output=True, text=True).stdout
    return re.findall(r"(/\S+) \(0x", listed)


def tar(files: dict[str, bytes]) -> bytes:
    packed = io.BytesIO()
    with tarfile.open(fileobj=packed, mode="w") as archive:
        for name, content in files.items():
            entry = tarfile.TarInfo(name)
            entry.size = len(content)
            entry.mode = 0o755
            archive.addfile(entry, io.BytesIO(content))
    return packed.getvalue()


if __name__ == "__main__":
    if len(sys.argv) != 4:
        sys.exit(__doc__)
    write_image(Path(sys.argv[1]), f"/{Path(sys.argv[1]).name}", [sys.argv[2]], Path(sys.argv[3]))

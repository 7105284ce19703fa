"""The image as a file, built from the Dockerfile without a daemon.

The file is an OCI layout, which containerd reads, with a `manifest.json` beside it for Docker.
buildah writes one or the other, and its OCI form drops the health check.
"""

import hashlib
import json
import tarfile
from pathlib import Path

from release import ROOT, Release, fail, output, put

# Not the machine's bundle, which also has the authorities that its operators added.
AUTHORITIES = Path("/usr/share/ca-certificates/mozilla")
OCI = "application/vnd.oci.image"


def archive(release: Release) -> Path:
    built = build(release)
    layout = release.work / "layout"
    tag = f"stemedb:{release.version}"

    def store(content: bytes, kind: str) -> dict[str, object]:
        digest = hashlib.sha256(content).hexdigest()
        put(layout / "blobs/sha256" / digest, content)
        return {"mediaType": f"{OCI}.{kind}", "digest": f"sha256:{digest}", "size": len(content)}

    def read(blob: dict[str, str]) -> bytes:
        return (built / blob["digest"].removeprefix("sha256:")).read_bytes()

    def path(blob: dict[str, object]) -> str:
        return f"blobs/{blob['digest']}".replace(":", "/")

    source = json.loads((built / "manifest.json").read_text())
    config = store(read(source["config"]), "config.v1+json")
    layers = [store(read(layer), "layer.v1.tar+gzip") for layer in source["layers"]]
    manifest = {
        "schemaVersion": 2,
        "mediaType": f"{OCI}.manifest.v1+json",
        "config": config,
        "layers": layers,
    }
    entry = store(json.dumps(manifest).encode(), "manifest.v1+json")
    entry["platform"] = {"os": "linux", "architecture": release.architecture}
    entry["annotations"] = {
        # The long form of the tag, under which a kubelet looks for it.
        "io.containerd.image.name": f"docker.io/library/{tag}",
        "org.opencontainers.image.ref.name": release.version,
    }
    for name, content in {
        "oci-layout": {"imageLayoutVersion": "1.0.0"},
        "index.json": {"schemaVersion": 2, "manifests": [entry]},
        "manifest.json": [
            {"Config": path(config), "RepoTags": [tag], "Layers": [*map(path, layers)]}
        ],
    }.items():
        put(layout / name, json.dumps(content))

    def normalised(member: tarfile.TarInfo) -> tarfile.TarInfo:
        member.uid, member.gid, member.uname, member.gname = 0, 0, "", ""
        member.mtime = release.time
        return member

    file = release.work / f"stemedb-{release.version}-linux-{release.machine}.oci.tar"
    with tarfile.open(file, "w") as tar:
        for member in sorted(layout.iterdir()):
            tar.add(member, member.name, filter=normalised)
    return file


def authorities() -> str:
    """The certificates with which a node checks a bucket or an issuer."""
    files = sorted(AUTHORITIES.glob("*.crt"))
    if not files:
        fail(f"the image needs {AUTHORITIES}: apt-get install ca-certificates")
    return "".join(file.read_text().rstrip() + "\n" for file in files)


def build(release: Release) -> Path:
    """Builds the stage `from-binary`. Returns a folder with its manifest and its blobs."""
    context, built = release.work / "context", release.work / "image"
    for name in ("Dockerfile", "deploy/compose/empty.key"):
        put(context / name, ROOT / name)
    (context / "deploy/compose/empty").mkdir()
    put(context / "target/image/stemedb", release.program, 0o755)
    put(context / "target/image/ca-certificates.crt", authorities())
    # A store of its own, which needs no mounts and leaves nothing behind.
    store = release.work / "buildah"
    buildah = ["buildah", "--storage-driver=vfs", f"--root={store}/root", f"--runroot={store}/run"]
    output(
        *(*buildah, "build", "--quiet", "--isolation=chroot", "--format=docker"),
        *("--target=from-binary", f"--timestamp={release.time}", "--identity-label=false"),
        "--build-arg=STEMEDB_COMMIT=",  # of a later stage; buildah warns without it
        *(f"--label=org.opencontainers.image.version={release.version}", "--tag=stemedb", context),
    )
    output(*buildah, "push", "--quiet", "--disable-compression=false", "stemedb", f"dir:{built}")
    output(*buildah, "rmi", "--all")
    return built

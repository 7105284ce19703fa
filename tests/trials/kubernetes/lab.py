"""The Kubernetes of lab.sh, for Python: its commands, volumes and the logs of its pods."""

import contextlib
import ctypes
import json
import os
import shutil
import subprocess
import threading
import uuid
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

from image import write_image
from nodes import ROOT, Unheld, fail

SCRIPT = Path(__file__).resolve().with_name("lab.sh")
FOLDER = Path(os.environ.get("LAB", ROOT / "target/kubernetes/lab")).resolve()
TOOLS = Path(os.environ.get("LAB_TOOLS", ROOT / "target/kubernetes/tools")).resolve()
POD_LOGS = FOLDER.with_name(f"{FOLDER.name}-pod-logs")  # beside the lab, which `down` deletes
NODE = "lab"
BUCKET = "s3://lab"
BUCKET_ENDPOINT = "http://10.213.0.1:8333"
BUCKET_CREDENTIALS = {"AWS_ACCESS_KEY_ID": "lab", "AWS_SECRET_ACCESS_KEY": "lab"}
COMMAND_S_MAX = 660
CLONE_NEWNET = 0x4000_0000

Json = dict[str, Any]


@contextlib.contextmanager
def running(keep: bool) -> Iterator[None]:
    """Starts the lab unless it runs, and moves this thread and all later ones into its network."""
    try:
        if subprocess.run([SCRIPT, "is_up"]).returncode != 0:
            script("down")
            script("up")
        namespace = os.open(f"/proc/{int((FOLDER / 'pid').read_text())}/ns/net", os.O_RDONLY)
        if ctypes.CDLL(None, use_errno=True).setns(namespace, CLONE_NEWNET) != 0:
            fail(f"cannot enter the lab's network: {os.strerror(ctypes.get_errno())}")
        shutil.rmtree(POD_LOGS, ignore_errors=True)
        POD_LOGS.mkdir()
        with repeating(keep_pod_logs, 0.5):
            yield
    finally:
        if not keep:
            script("down")


def kubectl(*words: object, stdin: str | None = None) -> str:
    return tool("kubectl", *words, stdin=stdin)


def helm(*words: object) -> str:
    return tool("helm", *words)


def shell(commands: str) -> str:
    """Runs commands in the root of the checkout, until one fails."""
    return tool("bash", "-euo", "pipefail", "-c", commands)


def apply(*objects: Json) -> None:
    listed = {"apiVersion": "v1", "kind": "List", "items": objects}
    kubectl("apply", "--filename", "-", stdin=json.dumps(listed))


def load_image(program: Path, names: list[str]) -> None:
    archive = FOLDER / "image.tar"
    write_image(program, "/stemedb", names, archive)
    script("load", str(archive))
    archive.unlink()


def add_volumes(count: int) -> None:
    """Adds empty volumes, since the lab has no provisioner. None is ever bound twice."""
    apply(*(make_volume(f"volume-{uuid.uuid4().hex[:8]}") for _ in range(count)))


def pod_addresses() -> list[str]:
    """The addresses of all pods. The network plugin knows each before its container starts."""
    return [file.name for file in FOLDER.glob("var-lib/cni/networks/lab/10.*")]


@contextlib.contextmanager
def repeating(act: Callable[[], None], pause_s: float) -> Iterator[None]:
    """Calls a function again and again in the background."""
    over = threading.Event()

    def repeat() -> None:
        while not over.wait(pause_s):
            act()

    thread = threading.Thread(target=repeat, daemon=True)
    thread.start()
    try:
        yield
    finally:
        over.set()
        thread.join()


def script(*words: str) -> None:
    if subprocess.run([SCRIPT, *words]).returncode != 0:
        fail(f"`lab.sh {words[0]}` failed")


def tool(name: str, *words: object, stdin: str | None = None) -> str:
    """Runs a program in whose environment kubectl and helm know of no cluster but the lab."""
    command = [name, *map(str, words)]
    path = f"{TOOLS}/bin:{os.defpath}"
    variables = {"PATH": path, "HOME": f"{FOLDER}", "KUBECONFIG": f"{FOLDER}/kubeconfig"}
    try:
        done = subprocess.run(
            command,
            input=stdin,
            cwd=ROOT,
            env=variables,
            capture_output=True,
            text=True,
            timeout=COMMAND_S_MAX,
        )
    except subprocess.TimeoutExpired:
        raise Unheld(f"{' '.join(command)}: not done after {COMMAND_S_MAX} s") from None
    if done.returncode != 0:
        said = [line for line in done.stderr.splitlines() if "found symbolic link" not in line]
        raise Unheld("\n".join([" ".join(command), *done.stdout.splitlines()[-20:], *said]))
    return done.stdout


def make_volume(name: str) -> Json:
    """A folder like a new ext4 disk. It is `local`, since `fsGroup` ignores a `hostPath`."""
    folder = FOLDER / "volumes" / name
    (folder / "lost+found").mkdir(mode=0o700, parents=True)
    here = {"key": "kubernetes.io/hostname", "operator": "In", "values": [NODE]}
    return {
        "apiVersion": "v1",
        "kind": "PersistentVolume",
        "metadata": {"name": name},
        "spec": {
            "capacity": {"storage": "10Gi"},
            "accessModes": ["ReadWriteOnce"],
            "local": {"path": str(folder)},
            "nodeAffinity": {"required": {"nodeSelectorTerms": [{"matchExpressions": [here]}]}},
        },
    }


def keep_pod_logs() -> None:
    """Links the log of each container into POD_LOGS: the kubelet deletes it with its pod."""
    with contextlib.suppress(FileNotFoundError):
        for log in FOLDER.glob("log/pods/*/*/*.log"):
            namespace, pod, uid = log.parents[1].name.split("_")
            with contextlib.suppress(FileExistsError):
                os.link(log, POD_LOGS / f"{namespace}.{pod}.{uid[:8]}.{log.name}")

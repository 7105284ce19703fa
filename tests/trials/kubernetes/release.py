"""One installation of the chart in the lab, as an operator and a client see it."""

import base64
import http.client
import json
import time
from collections.abc import Callable
from dataclasses import dataclass

from lab import Json, add_volumes, apply, helm, kubectl
from nodes import ANSWER_S_MAX, ROOT, Unheld

CHART = ROOT / "deploy/helm/stemedb"
NAME = "stemedb"
CLIENT_PORT = 18180
ADMIN_PORT = 18181
WAIT_S_MAX = 600
SETTLE_S_MAX = 180


@dataclass(frozen=True)
class Release:
    """The release `stemedb` in a namespace of its own."""

    namespace: str

    def make_namespace(self) -> None:
        """Creates the namespace, which admits only pods that meet the `restricted` standard."""
        labels = {"pod-security.kubernetes.io/enforce": "restricted"}
        metadata = {"name": self.namespace, "labels": labels}
        apply({"apiVersion": "v1", "kind": "Namespace", "metadata": metadata})
        add_volumes(10)

    def put_secret(self, name: str, data: dict[str, str], kind: str = "Opaque") -> None:
        metadata = {"name": name, "namespace": self.namespace}
        secret = {"apiVersion": "v1", "kind": "Secret", "metadata": metadata}
        apply(secret | {"type": kind, "stringData": data})

    def exists(self) -> bool:
        return bool(self.helm("list", "--short").strip())

    def install(self, values: Json) -> None:
        self.helm("install", NAME, CHART, *flags(values))

    def upgrade(self, values: Json, *more: str, waits: bool = True) -> None:
        self.helm("upgrade", NAME, CHART, "--reset-then-reuse-values", *flags(values, waits), *more)

    def delete(self, kills: bool = False) -> None:
        """Deletes the release, then its namespace with all Secrets and volume claims."""
        self.helm("uninstall", NAME, "--wait", "--timeout", f"{SETTLE_S_MAX}s")
        # A namespace that still has pods is looked at again only after half their grace period.
        self.kubectl("delete", "pods", "--all", f"--now={kills}", "--timeout", f"{SETTLE_S_MAX}s")
        kubectl("delete", "namespace", self.namespace, "--timeout", f"{SETTLE_S_MAX}s")

    def helm(self, *words: object) -> str:
        return helm("--namespace", self.namespace, *words)

    def kubectl(self, *words: object, stdin: str | None = None) -> str:
        return kubectl("--namespace", self.namespace, *words, stdin=stdin)

    def get(self, *words: str) -> Json:
        return json.loads(self.kubectl("get", *words, "--output", "json"))

    def command(self, *words: str) -> Json:
        """What a command prints in the first pod, where it needs no key."""
        return json.loads(self.kubectl("exec", f"{NAME}-0", "--", "/stemedb", *words, "--json"))

    def keys(self, secret: str = f"{NAME}-keys") -> dict[str, str]:
        data = self.get("secret", secret)["data"]
        return {name: base64.b64decode(value).decode().strip() for name, value in data.items()}

    def address(self) -> str:
        """The address of the Service for clients."""
        return self.get("service", NAME)["spec"]["clusterIP"]

    def pods(self) -> dict[str, Json]:
        """The pods of the nodes, by name."""
        pods = self.get("pods", "--selector", "app.kubernetes.io/component=node")["items"]
        return {pod["metadata"]["name"]: pod for pod in pods}

    def members(self) -> dict[str, Json]:
        """The members of the cluster, by node id."""
        return {node["node_id"]: node for node in self.command("node", "list")["nodes"]}

    def settle(self) -> None:
        """Waits until each replica is a ready pod and a member. Partitions may still be moving."""
        wait_for("the cluster settles", self.unrest)

    def unrest(self) -> object:
        replicas = self.get("statefulset", NAME)["spec"]["replicas"]
        ready = {name: is_ready(pod) for name, pod in self.pods().items()}
        if ready != {f"{NAME}-{number}": True for number in range(replicas)}:
            return f"ready pods: {ready}"
        if replicas == 0:
            return None
        said = self.command("status")
        cluster = said["status"]["cluster"]
        is_settled = (
            len(said["nodes"]) == cluster["nodes_up"] == replicas
            and cluster["copies"] == min(replicas, cluster["replication_factor"])
            and cluster["under_replicated"]["records"] == 0
        )
        return None if is_settled else said


def flags(values: Json, waits: bool = True) -> list[str]:
    return [*value_flags(values), *(["--wait"] if waits else []), f"--timeout={WAIT_S_MAX}s"]


def value_flags(values: Json) -> list[str]:
    """The flags of helm that set these values, whose keys may have dots."""
    return [f"--set-json={key}={json.dumps(value)}" for key, value in values.items()]


def is_ready(pod: Json) -> bool:
    conditions = {each["type"]: each["status"] for each in pod["status"].get("conditions", [])}
    return conditions.get("Ready") == "True" and "deletionTimestamp" not in pod["metadata"]


def wait_for(what: str, missing: Callable[[], object]) -> None:
    """Looks again and again until nothing is missing. A command may fail meanwhile."""
    deadline = time.monotonic() + SETTLE_S_MAX
    while True:
        try:
            lack = missing()
        except Unheld as failure:
            lack = failure
        if not lack:
            return
        if time.monotonic() > deadline:
            raise Unheld(f"waited in vain until {what}: {lack}")
        time.sleep(2)


def status_of(
    host: str, port: int, path: str, key: str = "", patience_s: float = ANSWER_S_MAX
) -> int:
    """The status of a GET; 0 if nothing answers."""
    connection = http.client.HTTPConnection(host, port, timeout=patience_s)
    try:
        connection.request("GET", path, headers={"authorization": f"Bearer {key}"} if key else {})
        return connection.getresponse().status
    except (OSError, http.client.HTTPException):
        return 0
    finally:
        connection.close()

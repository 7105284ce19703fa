"""The steps of the trial. Each does only what docs/guide/kubernetes.md tells operators to do."""

import contextlib
import json
import socket
import ssl
import time
from collections import Counter
from collections.abc import Callable, Iterator
from dataclasses import dataclass, field
from pathlib import Path

import lab
from guide import NAMESPACE, REPOSITORY, Guide
from lab import Json
from nodes import Unheld, run
from release import (
    ADMIN_PORT,
    CLIENT_PORT,
    NAME,
    WAIT_S_MAX,
    Release,
    status_of,
    value_flags,
    wait_for,
)
from writer import Writer

ZONE = "zone-a"
QUERY = "/v1/query?subject=trial://nothing"
LOSS_S_MAX = 10  # the interval of backups, and as much for the copying
PENDING_S = 30  # longer than a node takes to stop
SMALL = {"resources.requests": {"cpu": "100m", "memory": "128Mi"}}  # five pods on two cores


@dataclass
class Trial:
    """What the steps share."""

    program: Path
    work: Path
    guide: Guide
    writer: Writer
    next_tag: str  # a second name of the image, to upgrade to
    release: Release = Release(NAMESPACE)
    faults: list[str] = field(default_factory=list)  # of the present step

    def expect(self, holds: bool, otherwise: str) -> None:
        """Notes a fault after which the trial can go on."""
        if not holds:
            self.faults.append(otherwise)

    def start_writing(self) -> None:
        self.writer.start(self.release.address(), self.guide.access_key())


def install(trial: Trial) -> str:
    release = trial.release
    lab.kubectl("label", "--overwrite", "node", lab.NODE, f"topology.kubernetes.io/zone={ZONE}")
    run(trial.program, "cluster", "keygen", "--backup", "--out", trial.work / "backup.key")
    address = f"{lab.BUCKET}/{int(time.time())}"
    statuses = install_closed(trial, (trial.work / "backup.key").read_text(), address, {})
    trial.start_writing()
    release.settle()
    zones = {member["zone"] for member in release.members().values()}
    trial.expect(zones == {ZONE}, f"the zones are {zones}, not the label of the Kubernetes node")
    unrestricted = ("run", "unrestricted", "--image=stemedb", "--dry-run=server")
    require_refusal(release, "violates PodSecurity", *unrestricted)
    return statuses


def test(trial: Trial) -> str:
    release = trial.release
    key = release.keys()["metrics.key"]
    statuses = [
        status_of(release.address(), CLIENT_PORT, path, key) for path in ("/metrics", QUERY)
    ]
    trial.expect(statuses == [200, 403], f"the metrics key gets {statuses} for metrics and a query")
    lines = release.kubectl("logs", f"{NAME}-0").splitlines()
    plain = [line for line in lines if not line.startswith("{")]
    trial.expect(not plain, f"the log has lines that are not JSON: {plain[:3]}")
    return f"doctor's score is {release.command('cluster', 'doctor')['score']}"


def grow(trial: Trial) -> str:
    with restarting_no_pod(trial.release):
        trial.guide.follow("replicas=5")
    members = len(trial.release.members())
    require(members == 5, f"there are {members} members")
    return f"{members} members"


def shrink(trial: Trial) -> str:
    return scale(trial.release, 3)


def regrow(trial: Trial) -> str:
    """A pod returns on the volume of a node that was removed."""
    release = trial.release
    claim = release.get("persistentvolumeclaim", f"data-{NAME}-3")["metadata"]["uid"]
    told = scale(release, 4)
    kept = release.get("persistentvolumeclaim", f"data-{NAME}-3")["metadata"]["uid"]
    require(kept == claim, "the pod has another volume")
    return told


def waver(trial: Trial) -> str:
    """Scaling down is taken back while the last pod is still leaving, and then repeated."""
    release = trial.release
    scale(release, 4)
    release.upgrade({"replicas": 3}, waits=False)
    wait_for("the last pod is leaving", lambda: f"{NAME}-3" in incarnations(release))
    return f"{scale(release, 4)}, then {scale(release, 3)}"


def upgrade(trial: Trial) -> str:
    release = trial.release
    keys = release.keys()
    members = release.members().keys()
    release.upgrade({"image.tag": trial.next_tag})
    images = {pod["spec"]["containers"][0]["image"] for pod in release.pods().values()}
    image = f"{REPOSITORY}:{trial.next_tag}"
    require(images == {image}, f"helm has returned, but pods run {images}")
    release.settle()
    require(release.keys() == keys, "the upgrade changed the keys")
    require(release.members().keys() == members, "the upgrade changed the members")
    return "same keys, same members"


def evict(trial: Trial) -> str:
    """As `kubectl drain` does it."""
    release = trial.release
    release.kubectl(*eviction(trial, f"{NAME}-0"))
    require_refusal(release, "disruption budget", *eviction(trial, f"{NAME}-1"))
    release.settle()
    return "a second eviction is refused meanwhile"


def replace_volumes(trial: Trial) -> str:
    """As when machines with local disks are replaced. Only the disruption budget sets the pace."""
    release = trial.release
    slow = {"STEMEDB_REPAIR_BYTES_PER_SECOND": "64KiB"}  # as if the volumes were large
    release.upgrade({"settings": slow})
    release.settle()
    before = release.members().keys()
    lab.add_volumes(len(before))
    for pod in sorted(release.pods()):
        evict_with_volume(trial, pod)
    release.settle()
    kept = before & release.members().keys()
    require(not kept, f"the members {[*kept]} were not replaced")
    release.upgrade({"settings": dict.fromkeys(slow, "")})
    release.settle()
    return f"{len(before)} members were replaced"


def pending(trial: Trial) -> str:
    """Kubernetes begins a rolling update with the last pod, even while the first is missing."""
    release = trial.release
    first, *others = sorted(release.pods())

    def phase() -> str:
        return release.get("pod", first)["status"]["phase"]

    def lacks_finding() -> bool:
        return "stop_waits" not in release.kubectl("logs", others[-1])

    lab.kubectl("cordon", lab.NODE)
    try:
        release.kubectl(*eviction(trial, first))
        wait_for("the first pod is pending", lambda: phase() != "Pending")
        # The lab's only machine is cordoned, so the hook's pod would be pending too.
        release.upgrade({"podAnnotations.trial": str(time.time())}, "--no-hooks", waits=False)
        wait_for("the last pod waits to stop", lacks_finding)
        time.sleep(PENDING_S)
        pods = release.pods()
        stopped = [pod for pod in others if pods[pod]["status"]["phase"] != "Running"]
        require(not stopped, f"{stopped} stopped beside a pending pod")
    finally:
        lab.kubectl("uncordon", lab.NODE)
    release.kubectl("rollout", "status", "statefulset", NAME, f"--timeout={WAIT_S_MAX}s")
    release.settle()
    return "the update waited for the pending pod"


def replace_volume(trial: Trial, *flags: str) -> str:
    """The first pod, which must neither found a cluster nor use `restore.from` again."""
    release = trial.release
    before = release.members().keys()
    trial.guide.follow("delete pod", *flags)
    release.settle()
    after = release.members().keys()
    require(len(before - after) == 1, f"the members were {[*before]}, and are {[*after]}")
    return "one member was replaced"


def lose_volume(trial: Trial) -> str:
    """The node gets no time to stop."""
    return replace_volume(trial, "--now")


def pause(trial: Trial) -> str:
    release = trial.release
    members = release.members().keys()
    release.upgrade({"replicas": 0})
    release.settle()
    trial.writer.stop()
    release.upgrade({"replicas": len(members)})
    trial.start_writing()
    release.settle()
    require(release.members().keys() == members, "the pause changed the members")
    return "same members"


def restore(trial: Trial) -> str:
    """Only the bucket and the key of the backups are left."""
    release = trial.release
    writer = trial.writer
    former_key = release.keys()["root.key"]
    backup_key = release.keys(f"{NAME}-backup")["backup.key"]
    address = json.loads(release.helm("get", "values", NAME, "--output=json"))["backup"]["address"]
    release.delete(kills=True)  # before the nodes can take a last backup
    writer.stop()
    last = max(writer.acknowledged.values())
    statuses = install_closed(trial, backup_key, address, {"restore.from": address})
    trial.start_writing()
    release.settle()
    require(release.keys()["root.key"] != former_key, "the Secret was not deleted")
    status = status_of(release.address(), CLIENT_PORT, QUERY, former_key)
    trial.expect(status == 200, f"the former root key gets {status}")
    lost = {subject: at for subject, at in writer.missing().items() if at <= last}
    loss_s = last - min(lost.values(), default=last)
    trial.expect(loss_s <= LOSS_S_MAX, f"{len(lost)} claims are lost, of the last {loss_s:.0f} s")
    for subject in lost:
        del writer.acknowledged[subject]
    return f"{len(lost)} claims of the last {loss_s:.1f} s are lost; {statuses}"


def tls(trial: Trial) -> str:
    """A second release: one node, the operator's own keys, and a certificate that is renewed."""
    release = Release("trial-tls")
    folder = trial.work
    host = f"{NAME}.{release.namespace}.svc"
    release.make_namespace()
    keys = {"cluster.key": (), "root.key": ("--access",), "metrics.key": ("--access",)}
    for name, kind in keys.items():
        run(trial.program, "cluster", "keygen", *kind, "--out", folder / name)
    release.put_secret("own-keys", {name: (folder / name).read_text() for name in keys})
    make_certificate(folder, "ca", "-addext", "basicConstraints=critical,CA:TRUE")

    def issue() -> bytes:
        signed = ("-CA", folder / "ca.crt", "-CAkey", folder / "ca.key")
        make_certificate(folder, "tls", *signed, "-addext", f"subjectAltName=DNS:{host}")
        files = {name: (folder / name).read_text() for name in ("tls.crt", "tls.key", "ca.crt")}
        release.put_secret("certificate", files, "kubernetes.io/tls")
        return ssl.PEM_cert_to_DER_cert(files["tls.crt"])

    def served() -> bytes | None:
        context = ssl.create_default_context(cafile=folder / "ca.crt")
        plain = socket.create_connection((release.address(), CLIENT_PORT), timeout=10)
        with plain, context.wrap_socket(plain, server_hostname=host) as secure:
            return secure.getpeercert(binary_form=True)

    first = issue()
    own = {"keys.existingSecret": "own-keys", "tls.existingSecret": "certificate"}
    release.install(SMALL | own | {"replicas": 1, "zones.fromNodeLabel": False})
    release.settle()
    release.helm("test", NAME, "--logs")
    require(served() == first, "the node serves another certificate")
    pods = incarnations(release)
    renewed = issue()
    wait_for("the renewed certificate is served", lambda: served() != renewed)
    require(incarnations(release) == pods, "the renewal restarted the pod")
    told = scale(release, 2)
    release.delete()
    return f"renewed without a restart; {told}"


@dataclass(frozen=True)
class Step:
    act: Callable[[Trial], str]
    what: str
    may_fail_requests: bool = False


STEPS = {
    "install": Step(install, "helm install --wait, and helm test"),
    "test": Step(test, "the metrics key, the log and doctor"),
    "grow": Step(grow, "3 to 5 replicas"),
    "shrink": Step(shrink, "5 to 3 replicas"),
    "regrow": Step(regrow, "3 to 4, on a retained volume"),
    "waver": Step(waver, "4 to 3, at once to 4, and to 3"),
    "upgrade": Step(upgrade, "a rolling upgrade"),
    "evict": Step(evict, "an eviction"),
    "pending": Step(pending, "an upgrade beside a pending pod"),
    "replace-volumes": Step(replace_volumes, "all volumes replaced by evictions"),
    "pause": Step(pause, "0 replicas, and back", may_fail_requests=True),
    "restore": Step(restore, "everything deleted, and restored", may_fail_requests=True),
    "replace-volume": Step(replace_volume, "a pod deleted with its volume"),
    "lose-volume": Step(lose_volume, "a pod killed with its volume", may_fail_requests=True),
    "tls": Step(tls, "a second release with TLS"),
}


def install_closed(trial: Trial, backup_key: str, address: str, more: Json) -> str:
    """Installs into a new namespace, while requests without a key go to every pod."""
    release = trial.release
    release.make_namespace()
    release.put_secret("bucket", lab.BUCKET_CREDENTIALS)
    release.put_secret(f"{NAME}-backup", {"backup.key": backup_key})
    bucket = {"endpoint": lab.BUCKET_ENDPOINT, "region": "us-east-1", "credentialsSecret": "bucket"}
    values = {
        "bucket": bucket,
        "backup": {"address": address, "keySecret": f"{NAME}-backup"},
        "logging.audit": True,
        "monitoring.dashboards.enabled": True,
    }
    with asking_without_key() as statuses:
        trial.guide.follow("helm install", *value_flags(SMALL | values | more))
    trial.guide.follow("set-context")
    told = ", ".join(f"{count} times {status}" for status, count in sorted(statuses.items()))
    trial.expect(401 in statuses and statuses.keys() <= {401, 503}, f"without a key: {told}")
    return f"without a key: {told}"


@contextlib.contextmanager
def asking_without_key() -> Iterator[Counter[int]]:
    """Counts the statuses with which both ports of all pods answer, from their first moment."""
    statuses: Counter[int] = Counter()

    def ask() -> None:
        for address in lab.pod_addresses():
            for port, path in ((CLIENT_PORT, QUERY), (ADMIN_PORT, "/v1/admin/status")):
                if status := status_of(address, port, path, patience_s=1):
                    statuses[status] += 1

    with lab.repeating(ask, 0.1):
        yield statuses


def eviction(trial: Trial, pod: str) -> tuple[object, ...]:
    """The arguments of kubectl that evict a pod."""
    body = trial.work / "eviction.json"
    request = {"apiVersion": "policy/v1", "kind": "Eviction", "metadata": {"name": pod}}
    body.write_text(json.dumps(request))
    path = f"/api/v1/namespaces/{trial.release.namespace}/pods/{pod}/eviction"
    return ("create", "--raw", path, "--filename", body)


def evict_with_volume(trial: Trial, pod: str) -> None:
    """Evicts a pod as soon as the budget allows. Kubernetes keeps its claim until it has ended."""
    release = trial.release
    release.kubectl("delete", "persistentvolumeclaim", f"data-{pod}", "--wait=false")
    wait_for(f"{pod} is evicted", lambda: "Success" not in release.kubectl(*eviction(trial, pod)))


def scale(release: Release, replicas: int) -> str:
    with restarting_no_pod(release):
        release.upgrade({"replicas": replicas})
    return f"{replicas} members"


@contextlib.contextmanager
def restarting_no_pod(release: Release) -> Iterator[None]:
    """Lets the cluster settle after scaling. The pods that remain must not have restarted."""
    before = incarnations(release)
    yield
    release.settle()
    after = incarnations(release)
    restarted = [name for name in before.keys() & after.keys() if before[name] != after[name]]
    require(not restarted, f"scaling restarted {restarted}")


def incarnations(release: Release) -> dict[str, str]:
    """The container of each pod that is not terminating. It is another after any restart."""
    return {
        name: pod["status"]["containerStatuses"][0]["containerID"]
        for name, pod in release.pods().items()
        if "deletionTimestamp" not in pod["metadata"]
    }


def make_certificate(folder: Path, name: str, *more: object) -> None:
    run(
        *"openssl req -config /dev/null -x509 -nodes -days 90".split(),
        *("-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:prime256v1", "-subj", f"/CN={name}"),
        *("-keyout", folder / f"{name}.key", "-out", folder / f"{name}.crt", *more),
    )


def require_refusal(release: Release, reason: str, *words: object) -> None:
    try:
        release.kubectl(*words)
    except Unheld as refusal:
        require(reason in str(refusal), str(refusal))
    else:
        raise Unheld(f"`kubectl {words[0]}` was not refused with `{reason}`")


def require(holds: bool, otherwise: str) -> None:
    if not holds:
        raise Unheld(otherwise)

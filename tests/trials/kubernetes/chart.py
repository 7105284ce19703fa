#!/usr/bin/env python3
"""Lints the Helm chart, renders it with several sets of values, and checks the result.

It needs `helm` and no cluster, and takes a few seconds. run.py tries the chart in a real one.
With UPDATE_EXPECT=1 it renews the chart's copies of the rules and dashboards.
"""

import json
import os
import re
import shutil
import subprocess
import sys
import tempfile
import tomllib
from collections.abc import Iterator
from pathlib import Path
from typing import Any

ROOT = Path(__file__).resolve().parents[3]
CHART = ROOT / "deploy/helm/stemedb"
ADMIN_PORT = 18181

Json = dict[str, Any]
# The rendered objects, by kind and name, like `Service/stemedb`.
Objects = dict[str, Json]

PEER = {"namespaceSelector": {"matchLabels": {"team": "a"}}}
EVERYTHING: Json = {
    "image": {"repository": "registry.example.com/stemedb", "pullSecrets": ["registry"]},
    "settings": {
        "STEMEDB_WRITE_QUEUE_MAX": 1_000_000,
        "STEMEDB_SEARCH_ENABLED": False,
        "STEMEDB_AUDIT_BYTES_MAX": 0,
        "STEMEDB_BIND_ADDR": "[::]:18180",
    },
    "storage": {"size": "100Gi", "className": "fast"},
    "service": {"type": "LoadBalancer", "port": 443, "annotations": {"a": "b"}},
    "tls": {"issuerRef": {"kind": "ClusterIssuer", "name": "ca"}, "dnsNames": ["db.example.com"]},
    "backup": {"address": "s3://backups/new", "keySecret": "backup"},
    "bucket": {"region": "eu", "endpoint": "http://s3.storage:9000", "credentialsSecret": "s3"},
    "restore": {"from": "s3://backups/old", "cluster": "0123", "until": "2026-03-01T12:00:00Z"},
    "zones": {"whenUnsatisfiable": "DoNotSchedule"},
    "networkPolicy": {"clients": [PEER], "operators": [PEER], "extraEgress": [{"to": [PEER]}]},
    "logging": {"audit": True},
    "tracing": {"endpoint": "http://collector", "samplePercent": 0},
    "monitoring": {
        "serviceMonitor": {"enabled": True, "labels": {"release": "prometheus"}},
        "rules": {"enabled": True, "labels": {"a": "b"}, "runbooks": "https://example.com/books/"},
        "dashboards": {"enabled": True, "annotations": {"grafana_folder": "StemeDB"}},
    },
    "serviceAccount": {"annotations": {"a": "b"}},
    "affinity": {"nodeAffinity": {}},
    "nodeSelector": {"disk": "ssd"},
    "tolerations": [{"key": "database", "operator": "Exists"}],
    "priorityClassName": "high",
    "podLabels": {"a": "b", "app.kubernetes.io/component": "ignored"},
    "podAnnotations": {"a": "b"},
    "extraEnv": [{"name": "SSL_CERT_FILE", "value": "/etc/authority/ca.crt"}],
    "extraVolumes": [{"name": "authority", "configMap": {"name": "authority"}}],
    "extraVolumeMounts": [{"name": "authority", "mountPath": "/etc/authority"}],
}
LEAST: Json = {
    "replicas": 1,
    "image": {"digest": f"sha256:{'0' * 64}"},
    "keys": {"existingSecret": "own"},
    "tls": {"existingSecret": "certificate"},
    "zones": {"fromNodeLabel": False},
    "networkPolicy": {"enabled": False},
    "podDisruptionBudget": {"enabled": False},
}
# Values that must be refused, by a word of the reason.
REFUSED: dict[str, Json] = {
    "replicaCount": {"replicaCount": 5},
    "replicas": {"replicas": -1},
    "address": {"backup": {"address": "bucket/folder"}},
    "endpoint": {"bucket": {"endpoint": "s3.storage:9000"}},
    "issuerRef": {"tls": {"issuerRef": {"kind": "Issuer"}}},
    "not both": {"tls": {"existingSecret": "a", "issuerRef": {"name": "b"}}},
}


def main() -> None:
    if not shutil.which("helm"):
        sys.exit("there is no helm; conda-forge has it as kubernetes-helm")
    check_copies()
    default, everything, least = map(checked, ({}, EVERYTHING, LEAST))
    check_versions(default)
    check_scaling(default)
    check_values(everything)
    check_network(default, everything)
    check_monitoring(everything)
    kinds = {each["kind"] for each in least.values()}
    assert kinds == {"Pod", "Role", "RoleBinding", "Service", "ServiceAccount", "StatefulSet"}
    for each in parse(render({}, release="a" * 53)).values():
        assert len(each["metadata"]["name"]) <= 63 or each["kind"].startswith("Cluster"), each
    for word, values in REFUSED.items():
        done = helm("template", CHART, "--values", "-", stdin=json.dumps(values), check=False)
        assert done.returncode != 0 and word in done.stderr, f"{values}: {done.stderr}"
    print(f"the chart renders {len(default)} objects by default, and {len(everything)} at most")


def check_copies() -> None:
    """The chart's folder is complete by itself: Flux leaves symbolic links out of a Git source."""
    links = [path for path in CHART.rglob("*") if path.is_symlink()]
    assert not links, links
    for folder, pattern in (("prometheus", "*.rules.yml"), ("grafana", "dashboards/*.json")):
        sources = ROOT / "deploy" / folder
        for source in sources.glob(pattern):
            copy = CHART / "files" / source.relative_to(sources)
            if os.environ.get("UPDATE_EXPECT"):
                shutil.copyfile(source, copy)
            if not copy.exists() or copy.read_bytes() != source.read_bytes():
                sys.exit(f"{copy} differs from {source}: run `UPDATE_EXPECT=1 just chart`")


def checked(values: Json) -> Objects:
    """Renders the chart, and checks what must hold whatever the values are."""
    helm("lint", "--strict", CHART, "--values", "-", stdin=json.dumps(values))
    text = render(values)
    assert render(values) == text, "two renderings differ, so GitOps would never be in sync"
    objects = parse(text)
    assert not any(each["kind"] == "Secret" for each in objects.values())
    unknown = set(re.findall(r"\b(?:STEMEDB|OTEL)_\w+", text)) - known_variables()
    assert not unknown, f"neither in docs/settings.toml nor a command's: {unknown}"
    service = objects["Service/stemedb"]["spec"]
    assert [port["targetPort"] for port in service["ports"]] == ["client"]
    for name, pod in pods(objects):
        check_pod(pod["spec"])
        is_selected = service["selector"].items() <= pod["metadata"]["labels"].items()
        assert is_selected == (name == "StatefulSet/stemedb"), name
    check_hook(objects)
    return objects


def check_pod(pod: Json) -> None:
    """The `restricted` Pod Security Standard, and volumes that a node accepts."""
    assert pod["securityContext"]["runAsNonRoot"] and pod["securityContext"]["fsGroup"]
    assert pod["securityContext"]["seccompProfile"] == {"type": "RuntimeDefault"}
    (container,) = pod["containers"]
    assert container["securityContext"] == {
        "allowPrivilegeEscalation": False,
        "readOnlyRootFilesystem": True,
        "capabilities": {"drop": ["ALL"]},
    }
    for volume in pod.get("volumes", []):
        if source := volume.get("secret") or volume.get("projected"):
            assert source["defaultMode"] == 0o440, volume
    names = [variable["name"] for variable in container.get("env", [])]
    assert len(names) == len(set(names)), names
    mounts = [f"{mount['mountPath']}/" for mount in container.get("volumeMounts", [])]
    for variable in container.get("env", []):
        if variable["name"].endswith(("_FILE", "_CA", "_KEY_DIR")):
            assert variable["value"].startswith(tuple(mounts)), variable


def check_hook(objects: Objects) -> None:
    """The hook runs before the release exists, so all that it needs must be an earlier hook."""
    hooks = {
        name: each["metadata"]["annotations"]
        for name, each in objects.items()
        if each["metadata"].get("annotations", {}).get("helm.sh/hook", "test") != "test"
    }
    assert all(each["helm.sh/hook"] == "pre-install,pre-upgrade" for each in hooks.values())
    if job := objects.get("Job/stemedb-keygen"):
        pod = job["spec"]["template"]["spec"]
        assert "volumes" not in pod
        for kind in ("ServiceAccount", "Role", "RoleBinding"):
            assert int(hooks[f"{kind}/{pod['serviceAccountName']}"]["helm.sh/hook-weight"]) < 0


def check_versions(objects: Objects) -> None:
    version = tomllib.loads((ROOT / "Cargo.toml").read_text())["workspace"]["package"]["version"]
    chart = objects["Service/stemedb"]["metadata"]["labels"]["helm.sh/chart"]
    assert chart == f"stemedb-{version}", f"Chart.yaml has {chart}, Cargo.toml {version}"
    assert node(objects)["image"] == f"stemedb:{version}", "appVersion differs from Cargo.toml"


def check_scaling(three: Objects) -> None:
    """Nothing else depends on the number of replicas, so scaling restarts no pod."""
    five = parse(render({"replicas": 5}))
    assert five["StatefulSet/stemedb"]["spec"]["replicas"] == 5
    five["StatefulSet/stemedb"]["spec"]["replicas"] = 3
    assert five == three


def check_values(objects: Objects) -> None:
    variables = {each["name"]: each.get("value") for each in node(objects)["env"]}
    expected = {
        "STEMEDB_WRITE_QUEUE_MAX": "1000000",
        "STEMEDB_SEARCH_ENABLED": "false",
        "STEMEDB_AUDIT_BYTES_MAX": "0",
        "STEMEDB_BIND_ADDR": "[::]:18180",
        "STEMEDB_TRACING_SAMPLE_PERCENT": "0",
        "STEMEDB_RESTORE_CLUSTER": "0123",
        "STEMEDB_RESTORE_UNTIL": "2026-03-01T12:00:00Z",
        "AWS_ALLOW_HTTP": "true",
    }
    assert {name: variables.get(name) for name in expected} == expected, variables
    for probe in ("startupProbe", "livenessProbe", "readinessProbe"):
        assert node(objects)[probe]["httpGet"]["scheme"] == "HTTPS"
    certificate = objects["Certificate/stemedb"]["spec"]
    assert {"stemedb.claims.svc", "db.example.com"} <= set(certificate["dnsNames"])
    volumes = objects["StatefulSet/stemedb"]["spec"]["template"]["spec"]["volumes"]
    secrets = {volume["secret"]["secretName"] for volume in volumes if "secret" in volume}
    assert secrets == {"stemedb-keys", "backup", certificate["secretName"]}


def check_network(default: Objects, everything: Objects) -> None:
    def rules(objects: Objects, direction: str) -> list[Json]:
        return objects["NetworkPolicy/stemedb"]["spec"][direction]

    def ports(rules: list[Json]) -> set[int]:
        return {port["port"] for rule in rules for port in rule.get("ports", [])}

    assert all("ports" in rule for rule in rules(default, "ingress"))
    assert ADMIN_PORT not in ports(rules(default, "ingress"))
    assert ADMIN_PORT in ports(rules(everything, "ingress"))
    assert all(rule["from"] for rule in rules(everything, "ingress"))
    assert ports(rules(default, "egress")) == {53, 5353, 443, 6443, 8443}
    assert ports(rules(everything, "egress")) == {53, 5353, 443, 6443, 8443, 9000, 80}


def check_monitoring(objects: Objects) -> None:
    """Rules and dashboards are the shipped ones, and select what the ServiceMonitor yields."""
    dashboards = objects["ConfigMap/stemedb-dashboards"]["data"]
    assert {name: json.loads(text) for name, text in dashboards.items()} == {
        f"stemedb-{file.name}": json.loads(file.read_text())
        for file in ROOT.glob("deploy/grafana/dashboards/*.json")
    }
    groups = objects["PrometheusRule/stemedb"]["spec"]["groups"]
    rules = [rule for group in groups for rule in group["rules"]]
    shipped = "".join(file.read_text() for file in ROOT.glob("deploy/prometheus/*.rules.yml"))
    names = set(re.findall(r"- (?:alert|record): (\S+)", shipped)) - {"StemeDBCertificateExpires"}
    assert {rule.get("alert") or rule["record"] for rule in rules} == names
    for rule in rules:
        if "alert" in rule:
            link = rule["annotations"]["runbook"].replace("https://example.com/books/", "")
            assert (ROOT / "docs/runbooks" / link).is_file(), link

    monitor = objects["ServiceMonitor/stemedb"]["spec"]
    (endpoint,) = monitor["endpoints"]
    labels = {each["targetLabel"]: each.get("replacement") for each in endpoint["relabelings"]}
    jobs = set(re.findall(r'\bjob=\\?"([^"\\]*)', shipped + "".join(dashboards.values())))
    assert jobs == {labels["job"]} and "instance" in labels, jobs
    # Two Services would have each node scraped twice.
    (service,) = (
        each["spec"]
        for each in objects.values()
        if each["kind"] == "Service"
        and monitor["selector"]["matchLabels"].items() <= each["metadata"]["labels"].items()
    )
    assert service["publishNotReadyAddresses"]
    assert endpoint["port"] in (port["name"] for port in service["ports"])


def known_variables() -> set[str]:
    settings = (ROOT / "docs/settings.toml").read_text()
    source = (ROOT / "node/src/settings/load.rs").read_text()
    commands = source.partition("COMMAND_VARIABLES: &[&str] = &[")[2].partition("]")[0]
    return {*re.findall(r"^# (\w+), --", settings, re.MULTILINE), *re.findall(r"\w+", commands)}


def pods(objects: Objects) -> Iterator[tuple[str, Json]]:
    for name, each in objects.items():
        if each["kind"] == "Pod":
            yield name, each
        elif "template" in each.get("spec", {}):
            yield name, each["spec"]["template"]


def node(objects: Objects) -> Json:
    """The container of a node."""
    return objects["StatefulSet/stemedb"]["spec"]["template"]["spec"]["containers"][0]


def render(values: Json, release: str = "stemedb") -> str:
    where = ("--namespace", "claims", "--values", "-")
    return helm("template", release, CHART, *where, stdin=json.dumps(values)).stdout


def parse(text: str) -> Objects:
    """Python has no YAML parser, so helm converts the text with a chart of one line."""
    with tempfile.TemporaryDirectory() as folder:
        chart = Path(folder)
        (chart / "Chart.yaml").write_text("{apiVersion: v2, name: parser, version: 1.0.0}")
        (chart / "templates").mkdir()
        (chart / "templates/json.yaml").write_text(
            "{{ range .Values.texts }}\n---\n{{ fromYaml . | toJson }}{{ end }}"
        )
        texts = json.dumps({"texts": re.split(r"^---$", text, flags=re.MULTILINE)[1:]})
        lines = helm("template", chart, "--values", "-", stdin=texts).stdout.splitlines()
    objects = [json.loads(line) for line in lines if line.startswith("{")]
    return {f"{each['kind']}/{each['metadata']['name']}": each for each in objects}


def helm(*words: object, stdin: str, check: bool = True) -> subprocess.CompletedProcess[str]:
    done = subprocess.run(["helm", *map(str, words)], input=stdin, capture_output=True, text=True)
    if check and done.returncode != 0:
        sys.exit(f"helm {words[0]} with {stdin[:200]}:\n{done.stdout}{done.stderr}")
    return done


if __name__ == "__main__":
    main()

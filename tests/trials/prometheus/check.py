#!/usr/bin/env python3
"""Checks all of the monitoring: rules, their tests, and what the dashboards ask for.

Wants promtool, which comes with Prometheus (Debian: apt-get install prometheus), and nothing else.
Prints a line for each finding and exits with 1 if there is any. With --nodes it also has Prometheus
watch a real cluster that has access keys, first by HTTP and then by HTTPS; a node that is built
already can be named with STEMEDB.

- promtool accepts the configuration, the rules and every query of a dashboard, and the tests of the
  rules pass.
- Every alert has summary, impact and runbook, a severity, a test in which it fires and one in which
  it stays quiet. No alert is suppressed by one that is only pending.
- Every metric that is asked for is exported: by a node, as docs/reference/metrics.md has it,
  by Prometheus or the blackbox exporter, or recorded by a rule.
- docs/reference/alerts.md names every alert with its runbook, and no other.
"""

import argparse
import json
import re
import signal
import subprocess
import sys
import tempfile
import urllib.request
from pathlib import Path

sys.path.append(str(Path(__file__).resolve().parents[1]))
from nodes import (  # it is in the folder above
    HOST,
    ROOT,
    Cluster,
    Processes,
    access,
    find_stemedb,
    free_ports,
    render,
    run,
    uncommented,
    until,
    url,
)

CONFIG = ROOT / "deploy/prometheus"
DASHBOARDS = ROOT / "deploy/grafana/dashboards"
TESTS = sorted(ROOT.glob("tests/trials/prometheus/tests/*.yml"))

RUNBOOKS = {
    "add-node", "disaster-recovery", "disk-full", "high-query-latency", "high-replication-lag",
    "lost-quorum", "lost-zone", "remove-node", "replace-node", "restore-from-backup",
    "rotate-keys", "server-wont-start", "upgrade",
}  # fmt: skip
RUNBOOK = re.compile(r"\{\{ \$externalLabels\.runbooks \}\}/([a-z-]+)\.md")
NODES = 3
SEVERITIES = {"page", "ticket"}

# What others export: Prometheus itself, the process collector of every node, the blackbox exporter.
STANDARD = {
    "up", "ALERTS", "probe_ssl_earliest_cert_expiry", "process_cpu_seconds_total",
    "process_max_fds", "process_open_fds", "process_resident_memory_bytes",
    "process_start_time_seconds", "process_threads", "process_virtual_memory_bytes",
}  # fmt: skip

# What Grafana fills in before it asks.
VARIABLES = {"$__rate_interval": "5m", "$__interval": "1m", "$__range": "1h", "$instance": ".*"}


def main():
    parser = argparse.ArgumentParser(
        description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    parser.add_argument(
        "--no-tests",
        action="store_true",
        help="leave out the tests of the rules, which take most of the time",
    )
    parser.add_argument(
        "--no-promtool",
        action="store_true",
        help="leave out all that needs promtool: tests and syntax",
    )
    parser.add_argument(
        "--nodes", action="store_true", help="have Prometheus watch real nodes, too"
    )
    arguments = parser.parse_args()

    rules = [rule for path in sorted(CONFIG.glob("*.rules.yml")) for rule in rules_of(path)]
    alerts = [rule for rule in rules if "alert" in rule]
    queries = list(dashboard_queries())
    exported = exported_metrics() | {rule["record"] for rule in rules if "record" in rule}

    findings = []
    if not arguments.no_promtool:
        findings += check_config()
        findings += check_queries(queries)
        findings += [] if arguments.no_tests else promtool("test", "rules", *TESTS)
    findings += check_alerts(alerts)
    findings += check_table(alerts)
    for where, query in [(name_of(rule), rule["expr"]) for rule in rules] + queries:
        findings += [
            f"{where}: no node exports {metric}" for metric in sorted(metrics_in(query) - exported)
        ]

    if arguments.nodes:
        watch_nodes()
    for finding in findings:
        print(finding, file=sys.stderr)
    if findings:
        sys.exit(1)
    print(
        f"{len(alerts)} alerts, "
        f"{len(rules) - len(alerts)} recording rules and {len(queries)} dashboard queries are well"
    )


def promtool(*arguments):
    """What promtool finds wrong, as one finding."""
    try:
        done = subprocess.run(
            ["promtool", *map(str, arguments)], capture_output=True, text=True, check=False
        )
    except FileNotFoundError:
        sys.exit(
            "promtool is missing; it comes with Prometheus (Debian: apt-get install prometheus)"
        )
    return (
        [f"promtool {arguments[0]} {arguments[1]}:\n{done.stdout}{done.stderr}"]
        if done.returncode
        else []
    )


def check_config():
    """What promtool finds wrong with the configuration, if there is a key where it says."""
    with tempfile.TemporaryDirectory() as folder:
        return promtool("check", "config", configured(Path(folder), {}))


def configured(folder, changes, key=""):
    """Puts the configuration and its rules into a folder, with an access key, and returns where
    it is."""
    for rules in CONFIG.glob("*.rules.yml"):
        (folder / rules.name).write_text(rules.read_text())
    (folder / "prometheus.key").write_text(key)
    changes |= {"/etc/stemedb/prometheus.key": folder / "prometheus.key"}
    render(CONFIG / "prometheus.yml", changes, folder / "prometheus.yml")
    return folder / "prometheus.yml"


def watch_nodes():
    """Waits until Prometheus has answers from nodes that take nothing without a key, by HTTP and
    by HTTPS."""
    program = find_stemedb()
    with (
        tempfile.TemporaryDirectory(prefix="stemedb-prometheus-") as work,
        Processes(Path(work)) as processes,
    ):
        cluster = Cluster(program, processes, NODES)
        cluster.found()
        cluster.close()
        operator = access() | {"STEMEDB_ADMIN_URL": url(cluster.ports[0]["ADMIN"])}
        key = run(program, "key", "create", "prometheus", "--metrics", settings=operator)
        for has_tls in (False, True):
            targets = ", ".join(f"'{HOST}:{ports['ADMIN']}'" for ports in cluster.ports)
            changes = {"node-1:18181, node-2:18181, node-3:18181": targets}
            if has_tls:
                for node in range(NODES):
                    cluster.stop(node)
                changes |= {"/etc/stemedb/nodes.crt": cluster.speak_tls()}
                cluster.start_all()
                cluster.rest()
            watch(processes, changes, key, has_tls)
        print("Prometheus has answers of nodes with access keys, by HTTP and by HTTPS")


def watch(processes, changes, key, has_tls):
    folder = processes.work / ("https" if has_tls else "http")
    folder.mkdir()
    config, (port,) = configured(folder, changes, key), free_ports(1)
    text = config.read_text()
    if has_tls:
        text = uncommented(uncommented(text, "scheme:"), "tls_config:")
    config.write_text(text.replace("scrape_interval: 15s", "scrape_interval: 5s"))
    options = (
        f"--config.file={config}",
        f"--storage.tsdb.path={folder}/data",
        f"--web.listen-address={HOST}:{port}",
    )
    processes.start("prometheus", ["prometheus", *options])

    def unseen():
        try:
            with urllib.request.urlopen(
                f"http://{HOST}:{port}/api/v1/targets", timeout=5
            ) as answer:
                targets = json.load(answer)["data"]["activeTargets"]
        except OSError as error:
            return error
        found = [
            target["lastError"] or target["health"]
            for target in targets
            if target["labels"]["job"] == "stemedb"
        ]
        return None if found == ["up"] * NODES else found or "it knows no node"

    until("Prometheus has an answer of all nodes", unseen, processes)
    processes.end("prometheus", signal.SIGTERM)


def check_alerts(alerts):
    """Annotations, severity and tests of every alert."""
    tested = {case for path in TESTS for case in cases_of(path)}
    names = [alert["alert"] for alert in alerts]
    yield from (
        f"{name}: there are two of that name"
        for name in sorted(set(names))
        if names.count(name) > 1
    )
    yield from (
        f"{name}: is tested, but there is no such alert"
        for name in sorted({name for name, _ in tested} - set(names))
    )
    for alert in alerts:
        name = alert["alert"]
        yield from (
            f"{name}: no {key}" for key in ("summary", "impact", "runbook") if not alert.get(key)
        )
        if alert.get("severity") not in SEVERITIES:
            yield f"{name}: the severity is none of {', '.join(sorted(SEVERITIES))}"
        if alert.get("runbook") and runbook_of(alert) not in RUNBOOKS:
            yield f"{name}: {alert['runbook']} is no runbook"
        suppressors = re.findall(r"ALERTS\{[^}]*", alert["expr"])
        if any('alertstate="firing"' not in suppressor for suppressor in suppressors):
            yield f"{name}: a pending alert suppresses it, so a missed scrape restarts its timer"
        if (name, True) not in tested:
            yield f"{name}: no test in which it fires"
        if (name, False) not in tested:
            yield f"{name}: no test in which it stays quiet"


def check_table(alerts):
    """The table of alerts in docs/reference/alerts.md."""
    text = (ROOT / "docs/reference/alerts.md").read_text()
    row = r"^\| `(StemeDB\w+)` .*\(\.\./runbooks/([a-z-]+)\.md\) \|$"
    told = dict(re.findall(row, text, re.MULTILINE))
    wanted = {alert["alert"]: runbook_of(alert) for alert in alerts}
    for name in sorted(told.keys() | wanted.keys()):
        if told.get(name) != wanted.get(name):
            yield (
                "docs/reference/alerts.md: "
                f"{name} has the runbook {told.get(name)}, by the rules {wanted.get(name)}"
            )


def check_queries(queries):
    """The syntax of what dashboards ask for: promtool reads it as rules."""
    lines = ["groups:", "  - name: dashboards", "    rules:"]
    for number, (_, query) in enumerate(queries):
        lines += [f"      - record: query_{number}", f"        expr: {json.dumps(query)}"]
    with tempfile.NamedTemporaryFile("w", suffix=".yml") as file:
        file.write("\n".join(lines))
        file.flush()
        findings = promtool("check", "rules", file.name)
    number_of = re.compile(r"query_(\d+)")
    return [number_of.sub(lambda match: queries[int(match[1])][0], finding) for finding in findings]


def dashboard_queries():
    """Where each query of a dashboard stands, and the query as Prometheus gets it."""
    for path in sorted(DASHBOARDS.glob("*.json")):
        dashboard = json.loads(path.read_text())
        for panel in dashboard["panels"]:
            for target in panel.get("targets", []):
                query = target["expr"]
                for variable, value in VARIABLES.items():
                    query = query.replace(variable, value)
                yield f"{path.name}, {panel['title']}", query
        for variable in dashboard["templating"]["list"]:
            if variable["type"] == "query":
                query = re.sub(r"^label_values\((.*), *\w+\)$", r"\1", variable["definition"])
                yield f"{path.name}, ${variable['name']}", query


def exported_metrics():
    """Every name that a query may use for what a node exports: a histogram has three."""
    names = set(STANDARD)
    for name, kind in re.findall(
        r"^\| `(\w+)` \| (\w+) \|", (ROOT / "docs/reference/metrics.md").read_text(), re.MULTILINE
    ):
        names |= (
            {f"{name}_{part}" for part in ("bucket", "sum", "count")}
            if kind == "histogram"
            else {name}
        )
    return names


def metrics_in(query):
    """The metrics that a well-formed query asks for: names that are neither label, function,
    keyword nor unit."""
    bare = re.sub(r"\"(?:[^\"\\]|\\.)*\"|'(?:[^'\\]|\\.)*'|#.*", "", query)
    bare = re.sub(r"\{[^}]*\}|\[[^\]]*\]", " ", bare)
    bare = re.sub(r"\b(by|without|on|ignoring|group_left|group_right)\s*\([^)]*\)", " ", bare)
    names = re.findall(r"(?<![\w:.])[a-zA-Z_:][\w:]*(?!\s*\()(?![\w:])", bare)
    keywords = {
        "and",
        "or",
        "unless",
        "bool",
        "offset",
        "atan2",
        "inf",
        "nan",
        "group_left",
        "group_right",
    }
    return {name for name in names if name.lower() not in keywords}


def name_of(rule):
    return rule.get("alert") or rule["record"]


def runbook_of(alert):
    match = RUNBOOK.fullmatch(alert.get("runbook", ""))
    return match and match[1]


def rules_of(path):
    """The rules of a file, each with its fields, labels and annotations in one dictionary."""
    rules = []
    for key, value in fields_of(path):
        if key in ("alert", "record"):
            rules.append({})
        if rules:
            rules[-1][key] = value
    return rules


def cases_of(path):
    """Which alerts are tested in a file, each with whether it is to fire."""
    alert = None
    for key, value in fields_of(path):
        if key == "alertname":
            alert = value
        elif key == "exp_alerts":
            yield alert, value != "[]"


def fields_of(path):
    """The fields of a YAML file in their order, wherever they stand. It knows the YAML of rules
    and their tests, no more: promtool has read the same files and reports invalid YAML."""
    lines = path.read_text().splitlines()
    for number, line in enumerate(lines):
        match = re.match(r"( *(?:- )?)(\w+):(?: +(.*))?$", line)
        if not match:
            continue
        indent, key, value = len(match[1]), match[2], match[3] or ""
        if value in ("|", ">-"):
            block = []
            for below in lines[number + 1 :]:
                if below.strip() and len(below) - len(below.lstrip()) <= indent:
                    break
                block.append(below.strip())
            value = "\n".join(block)
        elif value[:1] in ("'", '"'):
            value = value[1:-1]
        yield key, value


if __name__ == "__main__":
    main()

#!/usr/bin/env python3
"""Repeats the tests of the alert rules with failed scrapes. Needs promtool and ruamel.yaml.

Each case in tests/ is resampled to the shipped scrape interval. Then scrapes fail as they do in
Prometheus: `up` is 0, and all other series of the target go stale. The shipped rules must reach the
same verdicts, at most `DELAY_S` later. Exits with 1 if they do not, or if an alert has no case.
Takes about four minutes.
"""

import argparse
import json
import re
import sys
import tempfile
from dataclasses import dataclass
from typing import Any

from check import CONFIG, TESTS, promtool
from ruamel.yaml import YAML

Json = dict[str, Any]

SCRAPE_S = 15
DELAY_S = 60
# Later verdicts are left out, because promtool evaluates every step before them.
VERDICT_S_MAX = 6 * 3600
COUNTER = re.compile(r"\w+_(total|count|bucket)\{")
FLAPPING = "StemeDBNodeFlapping"
GAPS = ("_", "stale")


@dataclass(frozen=True)
class Misses:
    """The last `failed` of every `period` scrapes fail, `shift` scrapes earlier for each target."""

    failed: int
    period: int
    shift: int

    def fails(self, target: int, scrape: int) -> bool:
        return (scrape + target * self.shift) % self.period >= self.period - self.failed


# The first pattern has a period below the shortest `for`.
PATTERNS = [Misses(1, 2, shift=1), Misses(1, 8, shift=3), Misses(3, 7, shift=0)]


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--only", default="", metavar="TEXT", help="only cases that mention this")
    only = parser.parse_args().only
    load = YAML(typ="base").load  # keeps `0x60` a text
    cases = [case for path in TESTS for case in load(path)["tests"] if verdicts_of(case)]
    fired = {it["alertname"] for case in cases for it in verdicts_of(case) if it["exp_alerts"]}
    groups = load(CONFIG / "alerts.rules.yml")["groups"]
    if untested := {rule["alert"] for group in groups for rule in group["rules"]} - fired:
        sys.exit(f"no case fires {', '.join(sorted(untested))} within {VERDICT_S_MAX} s")
    cases = [case for case in cases if only in str(case)]
    variants = [with_misses(case, misses) for case in cases for misses in PATTERNS]
    suite = {
        "rule_files": [str(path) for path in CONFIG.glob("*.rules.yml")],
        "evaluation_interval": f"{SCRAPE_S}s",
        "group_eval_order": ["stemedb-recording", "stemedb-alerts"],
        "tests": variants,
    }
    with tempfile.NamedTemporaryFile("w", suffix=".yml") as file:
        json.dump(suite, file)
        file.flush()
        if failures := promtool("test", "rules", file.name):
            sys.exit("\n".join(failures))
    print(f"the alerts are right in {len(variants)} cases with missed scrapes")


def verdicts_of(case: Json) -> list[Json]:
    verdicts = case.get("alert_rule_test", [])
    return [verdict for verdict in verdicts if seconds(verdict["eval_time"]) <= VERDICT_S_MAX]


def with_misses(case: Json, misses: Misses) -> Json:
    """Derives a test case in which every target misses scrapes."""
    verdicts = verdicts_of(case)
    scrapes = (max(seconds(it["eval_time"]) for it in verdicts) + DELAY_S) // SCRAPE_S + 1
    series = {}
    for given in case["input_series"]:
        name = given["series"]
        if "instance=" not in name:
            name = name.replace("{", '{instance="node-1", ')
        steps = seconds(case["interval"]) // SCRAPE_S
        values = resample(expand(given["values"]), steps, is_counter=bool(COUNTER.match(name)))
        series[name] = values[:scrapes]
    targets = sorted({target_of(name) for name in series})
    for target in targets:
        series.setdefault(f'up{{job="stemedb", instance="{target}"}}', ["1"] * scrapes)
    for name, values in series.items():
        for scrape, value in enumerate(values):
            if misses.fails(targets.index(target_of(name)), scrape):
                values[scrape] = "0" if name.startswith("up{") and value not in GAPS else "stale"
    title = f"{case['name']}, with {misses}"
    return {
        "interval": f"{SCRAPE_S}s",
        "input_series": [{"series": name, "values": " ".join(it)} for name, it in series.items()],
        "promql_expr_test": [test for it in verdicts for test in delayed(it, title)],
    }


def delayed(verdict: Json, title: str) -> list[Json]:
    """Tests that each alert is in its expected state at the verdict's time, or `DELAY_S` later."""

    def firing(labels: Json, operator: str) -> str:
        labels = labels | {"alertname": verdict["alertname"], "alertstate": "firing"}
        alerts = "ALERTS{" + ",".join(f'{key}="{value}"' for key, value in labels.items()) + "}"
        return f"({alerts} {operator} {alerts} offset {DELAY_S}s)"

    expected = [firing(alert["exp_labels"], "or") for alert in verdict["exp_alerts"]]
    must_be_empty = [f"absent({alert})" for alert in expected]
    # Missed scrapes are themselves a reason for this alert.
    if verdict["alertname"] != FLAPPING:
        must_be_empty.append(" unless ".join([firing({}, "and"), *expected]))
    at = f"{seconds(verdict['eval_time']) + DELAY_S}s"
    return [{"expr": f"{it} # {title}", "eval_time": at, "exp_samples": []} for it in must_be_empty]


def expand(values: str) -> list[str]:
    """Spells out promtool's notation: `1+2x3` is 1 3 5 7, and `_x2` is two gaps."""
    samples = []
    for word in values.split():
        match = re.fullmatch(r"(.+?)([+-].+)?x(\d+)", word)
        if not match:
            samples.append(word)
        elif match[1] == "_":
            samples += ["_"] * int(match[3])
        else:
            step = float(match[2] or 0)
            samples += [str(float(match[1]) + n * step) for n in range(int(match[3]) + 1)]
    return samples


def resample(values: list[str], steps: int, is_counter: bool) -> list[str]:
    """Makes `steps` samples of each one. A gauge keeps its value, and a counter grows evenly."""
    samples = []
    for value, following in zip(values, values[1:] + values[-1:]):
        if is_counter and value not in GAPS and following not in GAPS:
            growth = (float(following) - float(value)) / steps
            samples += [str(float(value) + step * growth) for step in range(steps)]
        else:
            samples += [value] * steps
    return samples


def target_of(series: str) -> str:
    return series.split('instance="')[1].split('"')[0]


def seconds(duration: str) -> int:
    units = {"s": 1, "m": 60, "h": 3600, "d": 86400}
    return sum(int(count) * units[unit] for count, unit in re.findall(r"(\d+)(\w)", duration))


if __name__ == "__main__":
    main()

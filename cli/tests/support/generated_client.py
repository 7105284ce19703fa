"""A client that `openapi-python-client` makes of a node's own description, used on every route.

Arguments: the program, the addresses of a node for clients and for operators, its data folder, the
generator's settings, and the test vectors of records.
"""

import importlib
import io
import json
import os
import subprocess
import sys
import tempfile
import time
from pathlib import Path
from types import ModuleType
from typing import Any

import httpx

PROGRAM, NODE, ADMIN, DATA, SETTINGS, VECTORS = sys.argv[1:]
# By kind: the module that writes it.
WRITERS = {
    "assertion": "assert_",
    "vote": "vote",
    "alias": "alias",
    "retraction": "retract",
    "source": "source",
    "epoch": "epoch",
    "gold_standard": "gold",
    "outcome": "outcome",
}


class GeneratedClient:
    """The client of one listener, which notes the routes that were used."""

    def __init__(self, url: str, package: Path) -> None:
        """Makes it. A warning names a route or a field that it would lack."""
        description = package.with_suffix(".json")
        description.write_bytes(httpx.get(f"{url}/v1/openapi.json").raise_for_status().content)
        command = [
            sys.executable,
            "-m",
            "openapi_python_client",
            "generate",
            "--meta",
            "none",
            "--path",
            str(description),
        ]
        # It formats what it writes with a program that was installed beside it.
        found = {"PATH": f"{Path(sys.executable).parent}:{os.environ['PATH']}"}
        command += ["--config", SETTINGS, "--output-path", str(package)]
        made = subprocess.run(
            command, capture_output=True, text=True, check=True, env=os.environ | found
        )
        assert "arning" not in made.stdout + made.stderr, made.stdout
        self.client = importlib.import_module(package.name).Client(base_url=url)
        self.models = importlib.import_module(f"{package.name}.models")
        self.types = importlib.import_module(f"{package.name}.types")
        files = [file for file in (package / "api").glob("*/*.py") if file.stem != "__init__"]
        self.routes = {
            file.stem: f"{package.name}.api.{file.parent.name}.{file.stem}" for file in files
        }
        self.untried = set(self.routes)

    def route(self, name: str) -> ModuleType:
        """The module of a route."""
        self.untried.discard(name)
        return importlib.import_module(self.routes[name])

    def told(self, name: str, *path: str, **query: object) -> Any:
        """What a route answers, read into its class and out of it again."""
        for _ in range(900):
            reply = self.route(name).sync_detailed(*path, client=self.client, **query)
            if reply.status_code != 503:  # the text index is still being made
                break
            time.sleep(0.1)
        assert reply.status_code in {200, 201}, (name, reply.content)
        known = reply.parsed.to_dict() if hasattr(reply.parsed, "to_dict") else reply.parsed
        assert known, name
        return known

    def is_refused(self, name: str, **given: object) -> None:
        """A refusal is read, too."""
        reply = self.route(name).sync_detailed(client=self.client, **given)
        assert 400 <= reply.parsed.status == reply.status_code < 500, (name, reply.content)


def main() -> None:
    """Uses every route of both listeners."""
    with tempfile.TemporaryDirectory() as folder:
        sys.path.append(folder)
        for url, use in ((NODE, write_and_read), (ADMIN, operate)):
            generated = GeneratedClient(url, Path(folder) / use.__name__)
            use(generated)
            assert not generated.untried, generated.untried


def write_and_read(generated: GeneratedClient) -> None:
    """Writes a record of every kind, and reads what every route says of them."""
    client, models, route, told = (
        generated.client,
        generated.models,
        generated.route,
        generated.told,
    )
    written: dict[str, dict[str, object]] = {}
    cases = json.loads(Path(VECTORS).read_text())
    for case in cases:
        envelope = case["envelope"]
        kind = envelope["kind"]
        model = getattr(models, "".join(word.title() for word in kind.split("_")) + "Envelope")
        reply = route(WRITERS[kind]).sync_detailed(client=client, body=model.from_dict(envelope))
        assert reply.status_code in {200, 201}, (case["name"], reply.content)
        assert reply.parsed.id == case["id"], case["name"]
        written.setdefault(kind, {"id": case["id"], **envelope})
    assert written.keys() == WRITERS.keys()

    claim = written["assertion"]
    for name in ("query", "skeptic", "layered"):
        answers = told(name, subject=claim["subject"], predicate=claim["predicate"])["result"][
            "answers"
        ]
        assert answers[0]["subject"] == claim["subject"], answers
    told("long_query", body=models.QueryBody.from_dict({"subject": claim["subject"]}))
    told("long_search", body=models.SearchBody.from_dict({"q": claim["predicate"]}))
    told("constraints", context=claim["subject"])
    assert told("trace", claim["id"])["record"]["id"] == claim["id"]
    assert told("record", claim["id"])
    assert told("impact", written["source"]["id"])
    assert told("gold_standards")["gold_standards"]
    assert told("aliases")["aliases"][0]["kind"] == "subject"
    for name in ("predicates", "terms", "search", "health", "ready", "openapi"):
        told(name)
    told("unembedded", model="m")
    told("export")
    assert told("own_rights")["open"]
    assert told("cluster_overview")["nodes"]
    assert told("contested", wait_ms="5000")["meta"]["survey"]["complete"]
    author = told("authors", wait_ms="5000")["authors"][0]["agent_id"]
    assert told("author", author)["author"]["agent_id"] == author
    question = {"subject": claim["subject"], "predicate": claim["predicate"]}
    act = {"act": "correct", "agent": author, "now": 1, "period": "2020", **question}
    act["values"] = [{"object": claim["object"]}]
    drafts = told("draft_act", body=models.ActRequest.from_dict(act))
    assert drafts["claims"][0]["record"]["object"] == claim["object"], drafts
    assert told("history", **question)["result"]["steps"]
    assert told("changes", from_="2020-01-01")["result"]["checked"]
    lines = "".join(json.dumps(case["envelope"]) + "\n" for case in cases)
    sent = generated.types.File(payload=io.BytesIO(lines.encode()))
    results = [json.loads(line) for line in told("records", body=sent).splitlines()]
    assert [result["id"] for result in results] == [case["id"] for case in cases], results
    for name in ("metrics", "audit", "requests"):
        told(name)
    fed = told("feed", from_="start", follow=False)
    assert claim["id"] in fed, fed
    # These signatures are those of a claim.
    definition = {
        "predicate": "is",
        "cardinality": "one",
        "timestamp": 1,
        "signatures": claim["signatures"],
    }
    generated.is_refused("define_predicate", body=models.PredicateEnvelope.from_dict(definition))
    try_a_rule(generated, claim)
    read_the_table(generated, claim["subject"])
    read_the_histories(generated, written["source"])
    log_in(generated)


def try_a_rule(generated: GeneratedClient, claim: dict[str, Any]) -> None:
    """Previews a rule, and sends it with the signatures of a claim."""
    rule = {"kind": "predicate_rule", "fallback": "newest", "synonyms": [["a", "b"]]}
    rule |= {field: claim[field] for field in ("predicate", "authors", "timestamp")}
    lines = generated.types.File(payload=io.BytesIO(json.dumps(rule).encode()))
    assert generated.told("preview_rules", body=lines)["result"]["checked"]
    signed = generated.models.RuleEnvelope.from_dict(rule | {"signatures": claim["signatures"]})
    generated.is_refused("set_rule", body=signed)
    assert generated.told("list_rules") == {"rules": []}


def read_the_histories(generated: GeneratedClient, source: dict[str, Any]) -> None:
    """Looks up the identity of a source, which has imported and merged nothing."""
    told = generated.told
    key = source["authors"][0]
    assert [identity["id"] for identity in told("identities", key=key)["identities"]] == [key]
    assert told("list_imports")["imports"] == []
    assert told("next_import", stem="towns", agent=key)["name"] == "towns-1"
    assert told("merges", prefix="merged://")["sources"] == []


def read_the_table(generated: GeneratedClient, subject: str) -> None:
    """Reads the row of a subject in every form."""
    told = generated.told
    rows = told("table", subject=subject)["result"]["rows"]
    assert rows[0]["subject"] == subject, rows
    assert told("count_rows", subject=subject)["result"]["rows"] == len(rows)
    assert subject in told("table_csv", subject=subject)
    assert told("table_parquet", subject=subject).payload.read().startswith(b"PAR1")
    assert subject in told("table_changes", subject=subject, follow=False)
    assert told("statements", prefix=subject)["result"]["statements"][0]["subject"] == subject
    assert told("count_changes", subject=subject, from_="2020-01-01")["result"]["new"] > 0
    assert told("review", prefix=subject)["result"]["questions"]
    assert told("decisions", prefix=subject)["result"]["total"] == 0


def log_in(generated: GeneratedClient) -> None:
    """This node has no issuer."""
    generated.is_refused("issuer")
    generated.is_refused("login", body=generated.models.Login.from_dict({"id_token": "none"}))
    generated.is_refused("logout")


def operate(generated: GeneratedClient) -> None:
    """Looks at a node, changes it, and at last closes it with a key."""
    models, told = generated.models, generated.told
    for name in (
        "health",
        "ready",
        "metrics",
        "openapi",
        "status",
        "cluster",
        "nodes",
        "ok_to_stop",
        "repair",
        "authorities",
        "compact",
    ):
        told(name)
    record = json.loads(Path(VECTORS).read_text())[0]
    assert told("erase", body=models.Naming(id=record["id"]))["status"] == "erased"
    preview = models.SubjectErasureRequest(subject="nobody", dry_run=True)
    assert told("erase_subject", body=preview)["status"] == "preview"
    assert told("settings", body=models.SettingsChange(agents_open=True))["agents_open"]
    assert told(
        "rule",
        body=models.RulingShape(
            ruling="grant", tier="expert", agent_id=record["envelope"]["authors"][0]
        ),
    )
    assert told("steer_repair", body=models.SteeringShape(paused=True))["is_paused"]
    assert told("accept_loss") == {"accepted": []}
    assert told("learn", body=models.LearningRequest(dry_run=True))["method"]
    # This node is alone, and keeps no backups.
    generated.is_refused("change", body=models.ChangeShape(change="drain", node="0" * 16))
    generated.is_refused("backup")
    log_in(generated)
    first_key = [PROGRAM, "key", "create", "operators", "--root", "--admin-url", ADMIN]
    secret = subprocess.check_output(
        first_key, text=True, env=os.environ | {"STEMEDB_DATA_DIR": DATA}
    ).strip()
    generated.client = generated.client.with_headers({"authorization": f"Bearer {secret}"})
    made = told("create_key", body=models.NewKey(name="readers", scopes=["read *"]))
    updated = told("update_key", body=models.UpdatedKey(id=made["id"], scopes=["read geo://"]))
    assert updated["scopes"] == ["read geo://"]
    rotated = told("rotate_key", body=models.RotatedKey(id=made["id"]))
    assert told("revoke_key", body=models.EndingKey(id=rotated["id"]))["state"] == "revoked"
    assert len(told("keys")["keys"]) == 3


main()

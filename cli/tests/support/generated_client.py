"""A client that `openapi-python-client` makes of a node's own description, used on every route.

Arguments: the address of a node, the generator's settings, and the test vectors of records.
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

import httpx

NODE, SETTINGS, VECTORS = sys.argv[1:]
PACKAGE = "steme_db_client"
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


def generate(folder: Path) -> None:
    """Makes the client. A warning names a route or a field that it would lack."""
    description = folder / "openapi.json"
    description.write_bytes(httpx.get(f"{NODE}/v1/openapi.json").raise_for_status().content)
    command = [sys.executable, "-m", "openapi_python_client", "generate", "--meta", "none", "--path", str(description)]
    # It formats what it writes with a program that was installed beside it.
    found = {"PATH": f"{Path(sys.executable).parent}:{os.environ['PATH']}"}
    command += ["--config", SETTINGS, "--output-path", str(folder / PACKAGE)]
    made = subprocess.run(command, capture_output=True, text=True, check=True, env=os.environ | found)
    assert "arning" not in made.stdout + made.stderr, made.stdout


def main() -> None:
    """Writes a record of every kind, and reads what every route says of them."""
    with tempfile.TemporaryDirectory() as folder:
        generate(Path(folder))
        sys.path.append(folder)
        client = importlib.import_module(PACKAGE).Client(base_url=NODE)
        models = importlib.import_module(f"{PACKAGE}.models")
        files = (Path(folder) / PACKAGE / "api").glob("*/*.py")
        routes = {file.stem: f"{PACKAGE}.api.{file.parent.name}.{file.stem}" for file in files if file.stem != "__init__"}
        tried: set[str] = set()

        def route(name: str) -> ModuleType:
            tried.add(name)
            return importlib.import_module(routes[name])

        def told(name: str, *path: str, **query: object) -> dict[str, object]:
            """What a route answers, read into its class and out of it again."""
            for _ in range(900):
                reply = route(name).sync_detailed(*path, client=client, **query)
                if reply.status_code != 503:  # the text index is still being made
                    break
                time.sleep(0.1)
            assert reply.status_code == 200, (name, reply.content)
            known = reply.parsed.to_dict() if hasattr(reply.parsed, "to_dict") else reply.parsed
            assert known, name
            return known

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
            answers = told(name, subject=claim["subject"], predicate=claim["predicate"])["result"]["answers"]
            assert answers[0]["subject"] == claim["subject"], answers
        told("long_query", body=models.QueryBody.from_dict({"subject": claim["subject"]}))
        told("constraints", context=claim["subject"])
        assert told("trace", claim["id"])["record"]["id"] == claim["id"]
        assert told("record", claim["id"])
        assert told("impact", written["source"]["id"])
        assert told("gold_standards")["gold_standards"]
        for name in ("predicates", "terms", "search", "health", "ready", "openapi"):
            told(name)
        told("export")
        lines = "".join(json.dumps(case["envelope"]) + "\n" for case in cases)
        sent = importlib.import_module(f"{PACKAGE}.types").File(payload=io.BytesIO(lines.encode()))
        results = [json.loads(line) for line in told("records", body=sent).splitlines()]
        assert [result["id"] for result in results] == [case["id"] for case in cases], results
        for name in ("metrics", "audit", "requests"):
            told(name)
        fed = told("feed", from_="start", follow=False)
        assert claim["id"] in fed, fed
        # This node has no issuer, and these signatures are those of a claim: refusals are read, too.
        definition = {"predicate": "is", "cardinality": "one", "timestamp": 1, "signatures": claim["signatures"]}
        for name, given in {
            "issuer": {},
            "logout": {},
            "login": {"body": models.Login.from_dict({"id_token": "none"})},
            "define_predicate": {"body": models.PredicateEnvelope.from_dict(definition)},
        }.items():
            reply = route(name).sync_detailed(client=client, **given)
            assert 400 <= reply.parsed.status == reply.status_code < 500, (name, reply.content)
        assert tried == set(routes), set(routes) ^ tried


main()

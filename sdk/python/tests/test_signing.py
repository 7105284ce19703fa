"""The package signs and accepts as nodes do."""

import json
import random
import subprocess
from pathlib import Path

import pytest
from stemedb import AgentKey, _model

CHECKOUT = Path(__file__).parents[3]
VECTORS = CHECKOUT / "model/vectors"
ALPHABET = 'aZ09 _-/"\\\t\n\x7fé\u0301ß€\u2028漢字😀\U0001f1e7'
RECORDS = 10_000
KINDS = {
    "/v1/assert": "assertion",
    "/v1/vote": "vote",
    "/v1/aliases": "alias",
    "/v1/retract": "retraction",
    "/v1/sources": "source",
    "/v1/epoch": "epoch",
    "/v1/gold": "gold_standard",
    "/v1/outcomes": "outcome",
}


def test_records_of_the_vectors_are_signed_alike() -> None:
    for case in json.loads((VECTORS / "records.json").read_text()):
        envelope = json.dumps(case["envelope"])
        signed = _model.sign(envelope, [bytes.fromhex(seed) for seed in case["secret_keys"]])
        assert signed[0] == case["id"], case["name"]
        assert json.loads(signed[1]) == json.loads(envelope), case["name"]
        assert _model.accept(envelope) == case["id"]


def test_refusals_of_the_vectors_are_the_same() -> None:
    cases = json.loads((VECTORS / "refusals.json").read_text())
    assert len(cases) > 50
    for case in cases:
        with pytest.raises(ValueError) as refused:
            _model.accept(case["input"], KINDS[case["path"]])
        assert refused.value.args[0] == case["code"], case["name"]


class RandomRecords:
    """Records of every kind, of any letters and numbers."""

    def __init__(self) -> None:
        """Draw the same ones in every run."""
        self.chance = random.Random(33)
        self.keys = [AgentKey(self.chance.randbytes(32)) for _ in range(8)]

    def signed(self) -> str:
        """Return one with its signatures."""
        chance = self.chance
        authors = chance.sample(self.keys, chance.choice([1, 1, 1, 2, 3]))
        body = self._claim() if chance.random() < 0.7 else self._other()
        body["timestamp"] = chance.randint(0, 1_785_000_000_000)
        body["signatures"] = [
            {"agent_id": key.id, "signature": "0" * 128}
            for key in sorted(authors, key=lambda key: key.id)
        ]
        return _model.sign(json.dumps(body), [key.seed for key in authors])[1]

    def _claim(self) -> dict[str, object]:
        chance = self.chance
        body = {
            **self._statement("assertion"),
            "confidence": round(chance.random(), chance.randint(0, 6)),
            "source_class": "expert",
            "lifecycle": "approved",
        }
        optional = {
            "meta": {self._name(): self._text(50) for _ in range(3)},
            "vector": [chance.randint(-64, 64) / 64 for _ in range(8)],
            "valid_to": chance.randrange(2**53),
            "parent_hash": self._id(),
        }
        return body | {name: value for name, value in optional.items() if chance.random() < 0.3}

    def _other(self) -> dict[str, object]:
        target = {"subject": self._subject(), "target": self._id()}
        source = {"title": self._text(50), "url": self._text(50), "content": self._text(2_000)}
        succession = {"supersedes": sorted([self._id(), self._id()]), "supersession": "refines"}
        outcome = {name: self._id() for name in ("agent", "claim", "gold")}
        definition = {"predicate": self._name(), "unit": self.chance.choice(["", self._text(9)])}
        bodies: list[dict[str, object]] = [
            {"kind": "vote", **target, "weight": self.chance.uniform(-1, 1)},
            {"kind": "retraction", **target, "reason": self._text(50)},
            {"kind": "alias", "from": self._subject(), "to": f"other://{self._name()}"},
            {"kind": "source", **source, "source_class": "clinical"},
            {"kind": "epoch", "name": self._text(50), **succession},
            self._statement("gold_standard"),
            {"kind": "outcome", **outcome, "correct": self.chance.random() < 0.5},
            {"kind": "predicate", **definition, "cardinality": "many"},
        ]
        return self.chance.choice(bodies)

    def _statement(self, kind: str) -> dict[str, object]:
        chance = self.chance
        wide = chance.uniform(-9, 9) * 10 ** chance.randint(-300, 300)
        number = chance.choice([wide, chance.randint(-(2**53), 2**53), round(chance.random(), 3)])
        objects = [
            {"type": "Text", "value": self._text(200)},
            {"type": "Number", "value": number},
            {"type": "Boolean", "value": chance.random() < 0.5},
            {"type": "Reference", "value": self._name()},
        ]
        question = {"subject": self._subject(), "predicate": self._name()}
        return {"kind": kind, **question, "object": chance.choice(objects)}

    def _text(self, most: int) -> str:
        return "".join(self.chance.choices(ALPHABET, k=self.chance.randint(1, most)))

    def _name(self) -> str:
        return "".join(letter for letter in self._text(20) if letter.isprintable()) + "x"

    def _subject(self) -> str:
        return f"random://{self._name()}"

    def _id(self) -> str:
        return self.chance.randbytes(32).hex()


def test_package_javascript_command_and_node_agree_on_random_records(
    stemedb: str, tmp_path: Path
) -> None:
    drawn = RandomRecords()
    records = [drawn.signed() for _ in range(RECORDS)]
    ids = [_model.accept(record) for record in records]
    assert len(set(ids)) == RECORDS
    assert len({json.loads(record)["kind"] for record in records}) == 9
    file = tmp_path / "records.ndjson"
    file.write_text("".join(f"{record}\n" for record in records))

    script = f"""
        import assert from "node:assert/strict";
        import {{ readFileSync }} from "node:fs";
        import {{ AgentKey, sign, verify }} from "{CHECKOUT}/sdk/javascript/stemedb.js";
        const seeds = {[key.seed.hex() for key in drawn.keys]};
        const keys = await Promise.all(seeds.map((seed) => AgentKey.create(seed)));
        for (const line of readFileSync("{file}", "utf8").trimEnd().split("\\n")) {{
            const {{ signatures, authors, ...body }} = JSON.parse(line);
            const signed = await sign(body, ...keys.filter((key) => authors.includes(key.id)));
            assert.deepEqual(signed.signatures, signatures, line);
            console.log(await verify(line));
        }}
    """
    node = ["node", "--input-type=module", "--eval", script]
    assert subprocess.check_output(node, text=True).split() == ids

    imported = subprocess.check_output([stemedb, "import", str(file), "--json"], text=True)
    assert json.loads(imported)["created"] == RECORDS, imported
    export = subprocess.check_output([stemedb, "export"], text=True)
    assert set(records) <= set(export.split("\n"))

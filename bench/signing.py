"""Signs records for the benchmarks. Needs PyPI's blake3 and pynacl."""

import json
from typing import NamedTuple

from blake3 import blake3
from nacl.signing import SigningKey


class SignedRecord(NamedTuple):
    id: str
    envelope: bytes


def sign(key: SigningKey, fields: dict[str, object]) -> SignedRecord:
    """Signs a record whose texts are ASCII, and whose floats are fractions."""
    agent = key.verify_key.encode().hex()
    body = fields | {"v": 1, "authors": [agent]}
    digest = blake3(json.dumps(body, sort_keys=True, separators=(",", ":")).encode()).digest()
    signature = key.sign(b"stemedb-v1-sign:" + digest).signature.hex()
    envelope = body | {"signatures": [{"agent_id": agent, "signature": signature}]}
    return SignedRecord(digest.hex(), json.dumps(envelope, separators=(",", ":")).encode())

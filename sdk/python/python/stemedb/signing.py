"""Signs and verifies records, with the code of the nodes."""

from __future__ import annotations

import asyncio
import json
import time
from contextlib import contextmanager
from typing import TYPE_CHECKING, Any

from stemedb import _model
from stemedb.errors import RefusedError

if TYPE_CHECKING:
    from collections.abc import Iterator, Mapping

    from stemedb.answers import Receipt
    from stemedb.keys import AgentKey


_LEAD_MS_MAX = 1000
"""A longer lead comes from a clock that was set back, and is not waited out."""


class ClaimClock:
    """Dates the claims of one agent. Of two on a question, the later one counts."""

    def __init__(self) -> None:
        """Begin without claims."""
        self._said: dict[tuple[str, str], int] = {}
        self._said_last = 0

    def next_ms(self, subject: str, predicate: str) -> int:
        """Return the time, later than that of the last claim on this question."""
        now = now_ms()
        if now > self._said_last:
            self._said.clear()
        moment = max(now, self._said.get((subject, predicate), 0) + 1)
        self._said[subject, predicate] = moment
        self._said_last = max(moment, self._said_last)
        return moment


def now_ms() -> int:
    """Return the milliseconds since the Unix epoch."""
    return time.time_ns() // 1_000_000


async def until_past(moment_ms: int) -> None:
    """Wait out the lead of a burst of claims, so that another agent's next claim is later."""
    if 0 <= (lead_ms := moment_ms - now_ms()) < _LEAD_MS_MAX:
        await asyncio.sleep((lead_ms + 1) / 1000)


def sign(body: Mapping[str, Any], key: AgentKey) -> str:
    """Return the signed record as JSON, or refuse it as a node would."""
    unsigned = {"agent_id": key.id, "signature": "0" * 128}
    with refusing(body):
        return _model.sign(json.dumps({**body, "signatures": [unsigned]}), [key.seed])[1]


def verify_record(record: Mapping[str, Any]) -> str:
    """Check a signed record, as `GET /v1/records/{id}` gives it, like a node. Return its id."""
    with refusing(record):
        return _model.accept(json.dumps(record))


def verify_receipt(receipt: Receipt) -> list[str]:
    """Check a signed receipt without a node. Return the keys of the nodes that signed it.

    The caller must check that these are nodes of the cluster.
    """
    if not receipt.signed_by:
        raise RefusedError("no node signed this receipt")
    if all(signed["received_at"] != receipt.received_at for signed in receipt.signed_by):
        raise RefusedError("received_at is not what the nodes signed")
    for signed in receipt.signed_by:
        if not _model.holds(receipt.id, **signed):
            raise RefusedError(f"node {signed['node'][:16]} did not sign this")
    return list(dict.fromkeys(signed["node"] for signed in receipt.signed_by))


@contextmanager
def refusing(record: Mapping[str, Any]) -> Iterator[None]:
    """Raise a refusal by the code of the nodes like one by a node."""
    try:
        yield
    except ValueError as error:
        code, field, expected = error.args
        problem = {"code": code, "field": field, "expected": expected}
        about = " ".join(record[name] for name in ("subject", "predicate") if record.get(name))
        raise RefusedError(f"{about}: {field}: expected {expected}", problem) from None

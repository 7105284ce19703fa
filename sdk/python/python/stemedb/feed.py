"""Claims as they arrive, each once, from whichever node answers."""

from __future__ import annotations

import json
from collections import OrderedDict
from contextlib import aclosing
from typing import TYPE_CHECKING, Any

import httpx

from stemedb import _model
from stemedb.answers import Claim, Reader
from stemedb.errors import UnavailableError
from stemedb.nodes import Nodes, unreachable
from stemedb.signing import verify_record

if TYPE_CHECKING:
    from collections.abc import AsyncGenerator

    from stemedb.keys import LocalNames

_TRIES_MAX = 8
_INACTIVE = {
    stage: {"reason": "inactive", "explanation": "It says that the value does not hold."}
    for stage in ("deprecated", "rejected")
}
_TOLD_MAX = 50_000
"""A feed remembers so many claims: after a fail-over the next node tells the last ones again."""


async def cluster_time(nodes: Nodes) -> str:
    """Return the time of the cluster, as `as_of` and a feed take it."""
    # This counts no rows. A table has the present time, and a query may have an older one.
    reply = await nodes.get("/v1/table/count", {"subject": "agent://"})
    return str(reply["meta"]["as_of"])


async def follow_claims(
    nodes: Nodes, names: LocalNames, cursor: str, terms: dict[str, Any]
) -> AsyncGenerator[Claim, None]:
    """Yield the claims after a cursor or a time, with their signatures verified."""
    told, attempt = OrderedDict[str, None](), 0
    cursor = await cluster_time(nodes) if cursor == "now" else cursor
    failure = UnavailableError("no node answers the feed")
    while attempt < _TRIES_MAX:
        node = nodes.first
        try:
            items = nodes.lines("/v1/feed", {**terms, "from": cursor})
            async with aclosing(items):
                async for item in items:
                    # A feed with an end gives up if it is always cut at the same place.
                    if terms["follow"] != "false" or item.get("cursor", cursor) != cursor:
                        attempt, cursor = 0, item.get("cursor", cursor)
                    if "record" not in item or item["id"] in told:
                        continue
                    told[item["id"]] = None
                    if len(told) > _TOLD_MAX:
                        told.popitem(last=False)
                    record = item["record"]
                    verify_record(record)
                    about = {"id": item["id"], "received_at": item["received_at"]}
                    about["valid_from"], about["valid_to"] = _model.validity(json.dumps(record))
                    excluded = _INACTIVE.get(record["lifecycle"])
                    yield Reader(names).claim(record, record | about, excluded)
            if terms["follow"] == "false":
                return
        except httpx.TransportError as error:
            # The refusal of a live node says more than the silence of a dead one.
            failure = failure if attempt and failure.problem else unreachable(node, error)
        except UnavailableError as error:
            failure = error
        # The next node goes on from the cursor.
        await nodes.leave(node, attempt)
        attempt += 1
    raise failure

"""The HTTP API itself. Of the Python package it uses only the signing."""

import json
from typing import Any

import httpx
from door import PREDICATE, UNDATED, Door, SpoiltCall, Step, User, given, shown
from stemedb.signing import now_ms, sign
from stemedb.tokens import JoinedTokens
from stemedb.values import to_object

from nodes import PATIENCE_S, Unheld


class Http(Door):
    def __init__(self, user: User) -> None:
        self.key = user.key
        self.tokens = JoinedTokens()
        headers = {"authorization": f"Bearer {user.access_key}"}
        self.node = httpx.Client(
            base_url=user.url, headers=headers, timeout=PATIENCE_S, trust_env=False
        )

    def act(self, step: Step) -> list[str]:
        reply = self.node.post("/v1/acts?marks=true", json=request_of(step, self.key.id))
        if reply.status_code == 409:
            return [period["label"] for period in reply.json()["periods"]]
        drafts = taken(reply)
        self.store(
            [sign(one["record"], self.key) for one in drafts["claims"] + drafts["retractions"]]
        )
        return []

    def takes(self, call: SpoiltCall) -> bool:
        """A read without a subject is a scan, so only acts count."""
        request = request_of(Step("", call.name, values=[*call.values]), self.key.id)
        body = given(**request | call.arguments)
        if "value" in body:
            value = body.pop("value")
            body["values"] = [{"object": to_object(value) if isinstance(value, str) else value}]
        is_spoilt_act = call.is_act and not call.omits_an_option
        return is_spoilt_act and self.node.post("/v1/acts?marks=true", json=body).is_success

    def holds(self, step: Step) -> list[str]:
        return held_in(self.read("query", step, valid_at=step.period)["answers"])

    def periods(self, step: Step) -> list[str]:
        return labels(self.read("query", step, valid_at="each", claims=1)["answers"])

    def contested(self, step: Step) -> list[str]:
        terms = given(subject=step.subject, wait_ms=5000)
        return labels(taken(self.node.get("/v1/contested", params=terms))["result"]["questions"])

    def search(self, step: Step) -> list[str]:
        hits = self.read("search", step, q=step.words, valid_at="each")["hits"]
        return held_in([hit["answer"] for hit in hits])

    def read(self, route: str, step: Step, **more: Any) -> Any:
        terms = given(subject=step.subject, predicate=PREDICATE, aliases="follow", **more)
        return taken(self.node.get(f"/v1/{route}", params=terms))["result"]

    def store(self, records: list[str]) -> None:
        headers = {"content-type": "application/x-ndjson"}
        reply = self.node.post("/v1/records", content="\n".join(records), headers=headers)
        for receipt in map(json.loads, reply.text.splitlines()):
            if "copies" not in receipt:
                raise Unheld(f"a record is not stored: {receipt}")
            self.tokens.add(receipt.get("write_token"))
        self.node.headers.update(self.tokens.header())


def request_of(step: Step, agent: str) -> dict[str, Any]:
    values = [given(object=to_object(value), unit=step.unit) for value in step.values]
    terms = step.terms() | {"unit": None, "values": values or None, "now": now_ms()}
    return given(act=step.act, agent=agent, subject=step.subject, predicate=PREDICATE, **terms)


def held_in(answers: list[Any]) -> list[str]:
    return [
        shown(claim["object"]["value"], claim.get("unit"))
        for answer in answers
        if answer["winner"]
        for claim in answer.get("held", [answer["winner"], *answer.get("beside", [])])
    ]


def labels(rows: list[Any]) -> list[str]:
    return [row["period"]["label"] if "period" in row else UNDATED for row in rows]


def taken(reply: httpx.Response) -> Any:
    if not reply.is_success:
        raise Unheld(f"{reply.url.path}: {reply.status_code} {reply.text}")
    return reply.json()

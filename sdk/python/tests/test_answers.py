"""What an answer says of rules, track records and its own certainty."""

from collections.abc import Callable
from typing import Any

import pytest
from own_node import OwnNode
from stemedb import Answer, Memory
from stemedb.answers import Reader


def answer_of(shares: list[float | None], kind: str = "share", **winner: Any) -> Answer:
    """Read an answer with a claim for each share, of which the first wins."""
    claims = [
        {
            "id": f"{at:064x}",
            "authors": [f"{at:064x}"],
            "object": {"type": "Number", "value": at},
            "timestamp": 0,
            "confidence": 0.5,
            "value_row": at,
        }
        for at in range(len(shares))
    ]
    rows = zip(claims, shares, strict=True)
    answer = {
        "subject": "town://Brill",
        "predicate": "mills",
        "explanation": "",
        "winner": claims[0] | winner,
        "runners_up": claims[1:],
        "values": [{"object": claim["object"], "share": share} for claim, share in rows],
        "confidence": shares[0],
        "confidence_kind": kind,
    }
    return Reader({}).answer(answer)


def test_an_answer_names_the_rule_that_chose_it(start_node: Callable[..., OwnNode]) -> None:
    node, question = start_node(), ("town://Brill", "tree")
    with Memory("ann", url=node.url) as ann, Memory("bob", url=node.url) as bob:
        ann.say(*question, "Oak")
        bob.say(*question, "Ash")
        assert ann.ask(*question).rule == ""
        rule = node.curate(kind="predicate_rule", predicate="tree", sources=[ann.key.id])
        answer = ann.ask(*question)
        assert (answer.value, answer.rule) == ("Oak", rule)


def test_a_track_record_keeps_what_was_checked_apart() -> None:
    agrees = {"right": 90, "of": 100}
    for reliability, checked in (
        (agrees, None),
        (agrees | {"checked": {"right": 27, "of": 30}}, (27, 30)),
    ):
        (claim,) = answer_of([1.0], reliability=reliability).claims
        assert (claim.record, claim.checked) == ((90, 100), checked)


@pytest.mark.parametrize(
    ("shares", "kind", "said"),
    [
        ([1.0], "share", "a share of 100%"),
        ([0.75, 0.25], "share", "a share of 75%"),
        ([0.998, 0.002], "share", "a share of over 99%"),
        ([1.0, 0.0], "share", "a share of over 99%"),
        ([1.0, None], "share", "a share of 100% in the strongest tier"),
        ([1.0], "probability", "a probability of over 99%"),
    ],
)
def test_an_opposed_answer_is_never_a_bare_100_percent(
    shares: list[float | None], kind: str, said: str
) -> None:
    assert str(answer_of(shares, kind)).endswith(f"confidence: {said}")

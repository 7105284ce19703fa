"""Reads carry the tokens of earlier writes."""

from collections.abc import Callable

import pytest
from own_node import OwnNode
from stemedb import Memory
from stemedb.tokens import JoinedTokens


def test_the_largest_number_of_each_name_stays_and_the_oldest_parts_go() -> None:
    tokens = JoinedTokens()
    tokens.add("b.0000000000000002,a.00000000000000ff")
    tokens.add("a.0000000000000001, b.0000000000000003")
    assert tokens.text == "a.00000000000000ff,b.0000000000000003"
    tokens.add(",".join(f"n{number}.{number:016x}" for number in range(10, 137)))
    assert tokens.text.startswith("a.00000000000000ff,n10.")
    with pytest.raises(ValueError, match="not a write token"):
        tokens.add("None")


def test_another_cluster_says_that_it_lacks_the_writes(start_node: Callable[..., OwnNode]) -> None:
    with Memory("ann") as ann, Memory("bob", url=start_node().url) as bob:
        ann.say("geo://KR", "capital", "Seoul")
        bob.add_write_token(ann.write_token)
        with pytest.warns(UserWarning, match="may be incomplete"):
            bob.ask("geo://KR", "capital")
        with pytest.warns(UserWarning, match="may be incomplete"):
            assert not list(bob.feed("geo://", start="start", follow=False))

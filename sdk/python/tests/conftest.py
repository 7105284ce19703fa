"""What tests are given: `check.py` starts a node for them, and says where it is."""

import os
import socket
from collections.abc import Callable, Iterator
from contextlib import ExitStack
from pathlib import Path

import pytest
from own_node import OwnNode, running
from stemedb import Memory


@pytest.fixture
def stemedb() -> str:
    """Return the program."""
    return os.environ["STEMEDB"]


@pytest.fixture
def start_node(stemedb: str, tmp_path: Path) -> Iterator[Callable[..., OwnNode]]:
    """Yield what starts a node for this test alone, with settings."""
    with ExitStack() as nodes:
        yield lambda **settings: nodes.enter_context(running(stemedb, tmp_path, settings))


@pytest.fixture
def no_node() -> Iterator[str]:
    """Yield the address of a port that is reserved, and refuses connections."""
    with socket.socket() as reserved:
        reserved.bind(("127.0.0.1", 0))
        yield f"http://127.0.0.1:{reserved.getsockname()[1]}"


@pytest.fixture
def ann() -> Iterator[Memory]:
    """Yield the memory of an agent."""
    with Memory("ann") as memory:
        yield memory


@pytest.fixture
def bob() -> Iterator[Memory]:
    """Yield the memory of another one."""
    with Memory("bob") as memory:
        yield memory

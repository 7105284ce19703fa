"""A memory on a folder, with no node to start."""

import asyncio
import fcntl
import json
import os
import signal
import subprocess
import sys
import time
from collections.abc import Iterator
from contextlib import ExitStack, suppress
from importlib import metadata
from pathlib import Path

import pytest
from stemedb import AsyncMemory, Memory, RefusedError, StemeError

END_WAIT_S_MAX = 60
WRITER = """
import sys
from stemedb import Memory

memory = Memory(sys.argv[1], url="./memory")
for number in range(int(sys.argv[2])):
    subject = f"a://{sys.argv[1]}/{number}"
    memory.say(subject, "is", number)
    print(subject, flush=True)
"""


@pytest.fixture
def folder(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[Path]:
    """Yield `./memory`, whose node must end by itself after the test."""
    monkeypatch.chdir(tmp_path)
    monkeypatch.delenv("STEMEDB_KEY_DIR", raising=False)
    folder = tmp_path / "memory"
    yield folder
    deadline = time.monotonic() + END_WAIT_S_MAX
    with (folder / "local-node/node.lock").open() as lock:
        while time.monotonic() < deadline:
            with suppress(BlockingIOError):
                fcntl.flock(lock, fcntl.LOCK_EX | fcntl.LOCK_NB)
                return
            time.sleep(0.05)
    kill_node(folder)
    pytest.fail("the node outlived its users")


def kill_node(folder: Path) -> None:
    os.kill(json.loads((folder / "addresses").read_text())["pid"], signal.SIGKILL)


def test_its_user_decides_at_once(folder: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("STEMEDB_ACCESS_KEY_FILE", "of-another-cluster.key")
    monkeypatch.setenv("STEMEDB_URL", "./memory")
    with Memory("./memory") as mine, Memory("ann") as ann:
        ann.say("a://1", "is", "said")
        assert mine.decide("a://1", "is", "decided", reason="known").holds
        assert ann.decide("a://1", "is", "revised", reason="known better").holds
    assert len(list(folder.glob("signing-keys/*.key"))) == 2


@pytest.mark.usefixtures("folder")
def test_a_decision_signs_what_the_sources_stated(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("STEMEDB_URL", "./memory")
    with Memory("./memory") as mine, Memory("ann") as ann:
        ann.say("a://1", "is", "said")
        mine.decide("a://1", "is", "decided", reason="known")
        ann.say("a://1", "is", "said")
        assert not ann.contested()
        ann.say("a://1", "is", "changed")
        assert ann.table()[0].cells["is"].sources_changed
        [conflict] = ann.contested()
        assert "the sources have changed since" in str(conflict.decision)


@pytest.mark.usefixtures("folder")
def test_a_curators_new_fact_overwrites_no_decision_on_another_period() -> None:
    with Memory("./memory") as mine:
        mine.decide("a://1", "is", "old", reason="filed", period="2020")
        mine.decide("a://1", "is", "new", reason="filed", period="since 2026")
        with pytest.raises(RefusedError, match="period"):
            mine.say("a://1", "is", "newer")
        assert mine.ask("a://1", "is", valid_at="2020").value == "old"


def test_two_programs_lose_nothing_when_one_is_killed(folder: Path) -> None:
    with ExitStack() as programs:

        def start(name: str, claims: int) -> subprocess.Popen[str]:
            command = [sys.executable, "-c", WRITER, name, str(claims)]
            program = subprocess.Popen(command, stdout=subprocess.PIPE, text=True)
            programs.callback(programs.enter_context(program).kill)
            return program

        ann, bob = start("ann", 10_000), start("bob", 40)
        acknowledged = [ann.stdout.readline() for _ in range(10)]
        ann.kill()
        acknowledged += [*ann.stdout, *bob.stdout]
        assert bob.wait() == 0
    with Memory(folder) as memory:
        assert set(map(str.strip, acknowledged)) <= {one.subject for one in memory.known("a://")}


def test_a_killed_node_comes_back_also_for_a_feed(folder: Path) -> None:
    async def use() -> None:
        async with AsyncMemory("./memory") as memory:
            await memory.say("a://1", "is", 1)
            feed = memory.feed("a://", start="start")
            assert (await anext(feed)).value == 1
            os.chdir(folder)
            kill_node(folder)
            await asyncio.gather(memory.say("a://2", "is", 2), memory.ask("a://1", "is"))
            assert (await anext(feed)).value == 2
            await feed.aclose()

    asyncio.run(use())


def test_a_read_only_folder_is_read_and_says_so(
    folder: Path, caplog: pytest.LogCaptureFixture
) -> None:
    with Memory(folder) as memory:
        memory.say("a://1", "is", "kept")
        kill_node(folder)
    with (folder / "local-node/node.lock").open() as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
    folder.chmod(0o500)
    with Memory(folder) as memory:
        assert [one.subject for one in memory.known("a://")] == ["a://1"]
        with pytest.raises(StemeError):
            memory.say("a://2", "is", "lost")
    folder.chmod(0o700)
    assert "the folder is read-only" in caplog.text


def test_errors_say_what_to_do(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    (tmp_path / "notes.txt").touch()
    with pytest.raises(StemeError, match="name a new or an empty folder"):
        Memory(tmp_path)
    monkeypatch.setattr(metadata, "files", lambda _: None)
    monkeypatch.setenv("STEMEDB", str(tmp_path / "missing"))
    with pytest.raises(StemeError, match="install the wheel"):
        Memory(tmp_path / "memory")

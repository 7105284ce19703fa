"""A node for one test, which needs a curator or other settings."""

import os
import subprocess
import time
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path

import httpx
from stemedb import AgentKey
from stemedb.signing import now_ms, sign


@dataclass(frozen=True)
class OwnNode:
    """A node that runs."""

    program: str
    url: str
    admin_url: str

    def curate(self, **body: object) -> str:
        """Have a curator sign a record, and return its id."""
        key = AgentKey.create()
        appoint = [self.program, "--admin-url", self.admin_url, "curator", "add", key.id]
        subprocess.run(appoint, check=True, capture_output=True)
        record = sign({"timestamp": now_ms(), **body}, key)
        headers = {"content-type": "application/x-ndjson"}
        said = httpx.post(f"{self.url}/v1/records", content=record, headers=headers).json()
        assert said["status"] == "created", said
        return str(said["id"])

    def alias(self, name: str, preferred: str, kind: str = "alias") -> None:
        """Join two names."""
        self.curate(kind=kind, **{"from": name, "to": preferred})


def wait_for_index(url: str = "") -> None:
    """Wait until a node has indexed all: on a busy machine a search does not wait long enough."""
    url, deadline = url or os.environ["STEMEDB_URL"], time.monotonic() + 300
    while time.monotonic() < deadline:
        page = httpx.get(f"{url}/v1/search", params={"q": "any"}, timeout=30).json()
        if "meta" in page and "index_behind" not in page["meta"]:
            return
        time.sleep(0.1)
    raise TimeoutError("the index is still behind")


@contextmanager
def running(program: str, folder: Path, settings: dict[str, str]) -> Iterator[OwnNode]:
    """Run a node on free ports. `settings` are environment variables."""
    addresses = ["--bind-addr", "127.0.0.1:0", "--admin-addr", "127.0.0.1:0"]
    command = [program, "serve", "--data-dir", str(folder / "data"), *addresses]
    variables = {"RUST_LOG": "warn", **settings}
    with subprocess.Popen(command, env=variables, stdout=subprocess.PIPE, text=True) as process:
        try:
            lines = (line.split() for line in process.stdout or ())
            urls = (words[1] for words in lines if words[:1] in (["clients"], ["admin"]))
            yield OwnNode(program, next(urls), next(urls))
        finally:
            process.kill()

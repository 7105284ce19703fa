"""Three nodes, a browser, and the commands that the checks run beside it."""

import json
import sys
from dataclasses import dataclass
from pathlib import Path
from threading import Thread
from typing import Any

from browser import Tab
from playwright.sync_api import Browser

sys.path.append(str(Path(__file__).resolve().parents[1]))
from nodes import Cluster, access, fail, get, run, until, url


@dataclass
class Stage:
    cluster: Cluster
    browser: Browser
    # Where the browser finds the dashboard of the first node.
    port: int
    pictures: Path | None
    learning: Thread | None = None

    def tab(self, base: str | None = None) -> Tab:
        return Tab(self.browser, base or f"{url(self.port)}/")

    def command(self, *words: str | Path) -> str:
        settings = access() | {
            "STEMEDB_URL": url(self.cluster.ports[0]["BIND"]),
            "STEMEDB_ADMIN_URL": url(self.cluster.ports[0]["ADMIN"]),
            "STEMEDB_KEY_DIR": str(self.cluster.processes.work / "keys"),
        }
        return str(run(self.cluster.program, *words, settings=settings))

    def import_towns(self, source: str, table: str, *flags: str) -> None:
        file = self.cluster.processes.work / "towns.csv"
        file.write_text(table)
        self.command("import", file, "--subject", "town://{Town}", "--source", source, *flags)

    def ask(self, path: str) -> Any:
        status, said = get(self.cluster.ports[0]["BIND"], path)
        return json.loads(said) if status == 200 else fail(f"{path}: {status} {said!r}")

    def wait_for(self, path: str, *texts: str) -> None:
        """Waits until a reply has these texts, where a view would ask only once."""

        def missing() -> list[str]:
            reply = json.dumps(self.ask(path))
            return [text for text in texts if text not in reply]

        until(f"{path} is current", missing, self.cluster.processes)

    def answer(self, subject: str, predicate: str) -> Any:
        question = f"subject={subject}&predicate={predicate}&aliases=follow&consistency=all"
        return self.ask(f"/v1/query?{question}")["result"]["answers"][0]


def require(holds: object, what: str) -> None:
    if not holds:
        fail(f"expected that {what}")

"""Proxies in front of a node: one with a path, and one with the files of this checkout."""

import contextlib
import http.client
import mimetypes
import re
import sys
import threading
from collections.abc import Iterator
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path

sys.path.append(str(Path(__file__).resolve().parents[1]))
from nodes import HOST, ROOT

PATH = "/tools/db"
FILES = ROOT / "api/dashboard"


class Relay(BaseHTTPRequestHandler):
    """Passes requests on to a port, and hangs up if nothing answers there."""

    port = 0

    def do_GET(self) -> None:
        self.relay(self.path, {})

    def do_POST(self) -> None:
        self.do_GET()

    def relay(self, path: str, to_node: dict[str, str]) -> None:
        body = self.rfile.read(int(self.headers.get("content-length", 0)))
        node = http.client.HTTPConnection(HOST, self.port)
        # The browser hangs up on the requests of a view that it has left.
        with contextlib.closing(node), contextlib.suppress(OSError, http.client.HTTPException):
            node.request(self.command, path, body or None, dict(self.headers) | to_node)
            answer = node.getresponse()
            self.begin(answer.status, answer.getheaders())
            while piece := answer.read1():
                self.wfile.write(piece)

    def begin(self, status: int, headers: list[tuple[str, str]]) -> None:
        self.send_response_only(status)
        for name, value in headers:
            if name.lower() != "transfer-encoding":
                self.send_header(name, value)
        self.end_headers()

    def log_message(self, *_: object) -> None:
        pass


class UnderPath(Relay):
    """Offers the node under PATH, and otherwise treats it as the shipped nginx file does."""

    def do_GET(self) -> None:
        if not self.path.startswith(f"{PATH}/") or self.path == f"{PATH}/metrics":
            return self.send_error(404)
        path = self.path.removeprefix(PATH)
        self.relay(path, {"x-forwarded-for": HOST})


class FromCheckout(Relay):
    """Serves the dashboard's files from disk, under the policy that a node would send."""

    def do_GET(self) -> None:
        files = {f"/dashboard/{file.relative_to(FILES)}": file for file in FILES.rglob("*.*")}
        files["/"] = FILES / "index.html"
        files["/dashboard/login.js"] = ROOT / "api/console/login.js"
        file = files.get(self.path.partition("?")[0])
        if not file:
            return super().do_GET()
        source = (ROOT / "api/src/routes/console.rs").read_text()
        policy = re.sub(r"\\\n *", "", re.findall(r'POLICY: &str = "([^"]*)"', source)[0])
        media_type = f"{mimetypes.guess_type(file)[0]}; charset=utf-8"
        with contextlib.suppress(OSError):
            self.begin(200, [("content-security-policy", policy), ("content-type", media_type)])
            self.wfile.write(file.read_bytes())


@contextlib.contextmanager
def proxy(kind: type[Relay], port: int) -> Iterator[int]:
    """Runs a proxy for a port, and yields its own."""
    with ThreadingHTTPServer((HOST, 0), type("Handler", (kind,), {"port": port})) as server:
        server.socket.listen(64)
        threading.Thread(target=server.serve_forever, args=[0.05], daemon=True).start()
        try:
            yield server.server_port
        finally:
            server.shutdown()


def dashboard_port(port: int, from_checkout: bool) -> contextlib.AbstractContextManager[int]:
    """Where the browser finds the dashboard of the node on this port."""
    return proxy(FromCheckout, port) if from_checkout else contextlib.nullcontext(port)

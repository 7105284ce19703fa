"""A listener in front of a node that passes requests on and loses the answers."""

import socket
import socketserver
import threading

from nodes import HOST, PATIENCE_S, free_ports


class LosesAnswers(socketserver.ThreadingTCPServer):
    """The node does what it is asked and answers; the client sees the connection break."""

    allow_reuse_address = daemon_threads = True

    def __init__(self, to: int):
        (self.port,) = free_ports(1)
        self.to, self.lost = to, 0
        super().__init__((HOST, self.port), Request)

    def __enter__(self) -> "LosesAnswers":
        threading.Thread(target=self.serve_forever, daemon=True).start()
        return super().__enter__()

    def __exit__(self, *_) -> None:
        self.shutdown()
        super().__exit__()


class Request(socketserver.BaseRequestHandler):
    """One connection: as long as the node is silent, the client's bytes are passed on."""

    def handle(self) -> None:
        with socket.create_connection((HOST, self.server.to), PATIENCE_S) as node:
            threading.Thread(target=self.pass_on, args=(node,), daemon=True).start()
            if node.recv(1):  # nodes answer once it is done
                self.server.lost += 1

    def pass_on(self, node: socket.socket) -> None:
        try:
            while sent := self.request.recv(64 * 1024):
                node.sendall(sent)
        except OSError:
            pass  # the other side is done

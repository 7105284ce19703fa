"""An OpenID Connect issuer that lets pages ask, as real ones do for the origins they are told."""

import logging
import os
import threading

import oidc_provider_mock
from flask import Response
from nodes import HOST, free_ports, url
from werkzeug.serving import make_server


def start_issuer(people: dict[str, str]) -> str:
    """Starts the issuer, and returns its address. `people` has the group of each name."""
    os.environ["AUTHLIB_INSECURE_TRANSPORT"] = "1"
    logging.getLogger("werkzeug").setLevel(logging.ERROR)
    users = [
        oidc_provider_mock.User(
            sub=name,
            claims={"email": f"{name}@example.com", "email_verified": True, "groups": [group]},
        )
        for name, group in people.items()
    ]
    app = oidc_provider_mock.app(user_claims=users)

    @app.after_request
    def allow_pages(answer: Response) -> Response:
        answer.headers["access-control-allow-origin"] = "*"
        return answer

    server = make_server(HOST, free_ports(1)[0], app, threaded=True)
    threading.Thread(target=server.serve_forever, daemon=True).start()
    return url(server.port)

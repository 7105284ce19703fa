#!/usr/bin/env python3
"""Logs in to three real nodes at a real issuer, Glewlwyd, with a browser and with a device code.

The issuer listens on loopback, with a database of its own. It compares redirect URIs exactly. A
token that it made for another program must buy no key, and must not be used to ask its UserInfo.

Exits 1 if a check fails, 2 if nothing could be tried. Wants openssl and Debian's package glewlwyd.
A node that is built already can be named with STEMEDB.
"""

import contextlib
import gzip
import http.cookiejar
import json
import shutil
import sqlite3
import subprocess
import sys
import tempfile
import urllib.error
import urllib.parse
import urllib.request
from pathlib import Path

sys.path.append(str(Path(__file__).resolve().parents[1]))
from nodes import (  # it is in the folder above
    HOST,
    PATIENCE_S,
    Cluster,
    Processes,
    environment,
    fail,
    find_stemedb,
    free_ports,
    get,
    run,
    say,
    until,
    url,
    without_load_notices,
)

SCOPES = ("openid", "groups")
PASSWORD = "of a person in a trial"
MODULES = {
    "user": "user",
    "user_middleware": "user_middleware",
    "client": "client",
    "user_auth_scheme": "scheme",
    "plugin": "plugin",
}


class Browser(urllib.request.HTTPRedirectHandler):
    """Keeps cookies, and follows no redirect by itself."""

    def __init__(self):
        cookies = urllib.request.HTTPCookieProcessor(http.cookiejar.CookieJar())
        self.opener = urllib.request.build_opener(urllib.request.ProxyHandler({}), cookies, self)

    def redirect_request(self, *_):
        return None

    def ask(self, address, body=None, method=None, form=None):
        """The status, and where the answer leads or else its text."""
        data = json.dumps(body) if body else form and urllib.parse.urlencode(form)
        headers = {"content-type": "application/json"} if body else {}
        request = urllib.request.Request(address, data and data.encode(), headers, method=method)
        try:
            answer = self.opener.open(request, timeout=PATIENCE_S)
        except urllib.error.HTTPError as refusal:
            answer = refusal
        return answer.status, answer.headers["location"] or answer.read().decode()

    def must(self, address, body, method=None):
        status, said = self.ask(address, body, method)
        if status != 200:
            fail(f"{address}: {status} {said}")


class Glewlwyd:
    """An issuer that knows Ann of the group `dba`, and the programs `stemedb` and `wiki`."""

    def __init__(self, processes, redirect_uri):
        program = shutil.which("glewlwyd") or fail("apt-get install glewlwyd")
        (port,) = free_ports(1)
        self.api = f"http://{HOST}:{port}/api"
        self.issuer = f"{self.api}/oidc"
        config = configure(Path(program).parents[1], processes.work, port)
        processes.start("glewlwyd", [program, f"--config-file={config}"])
        until("the issuer answers", lambda: get(port, "/config")[0] != 200, processes)
        self.register(redirect_uri)
        self.ann = Browser()
        self.ann.must(f"{self.api}/auth", {"username": "ann", "password": PASSWORD})
        for client in ("stemedb", "wiki"):
            self.ann.must(f"{self.api}/auth/grant/{client}", {"scope": " ".join(SCOPES)}, "PUT")

    def register(self, redirect_uri):
        admin = Browser()
        # The account that a new database has.
        admin.must(f"{self.api}/auth", {"username": "admin", "password": "password"})
        admin.must(f"{self.api}/scope", {"name": "groups", "password_required": True})
        users = json.loads(admin.ask(f"{self.api}/mod/user/database")[1])
        users["parameters"]["data-format"]["groups"] = {"multiple": True, "read": True}
        users["parameters"]["data-format"]["groups"]["write"] = True
        admin.must(f"{self.api}/mod/user/database", users, "PUT")
        admin.must(f"{self.api}/mod/user/database/reset", None, "PUT")
        ann = {"username": "ann", "password": PASSWORD, "scope": SCOPES, "groups": ["dba"]}
        admin.must(f"{self.api}/user", ann)
        for client in ("stemedb", "wiki"):
            flows = ["code", "device_authorization"]
            terms = {"confidential": False, "authorization_type": flows, "scope": SCOPES}
            admin.must(
                f"{self.api}/client", {"client_id": client, "redirect_uri": [redirect_uri], **terms}
            )
        plugin = {"module": "oidc", "name": "oidc", "parameters": self.parameters()}
        admin.must(f"{self.api}/mod/plugin", plugin)

    def parameters(self):
        key = run("openssl", "genrsa", "2048")
        public = subprocess.run(
            ["openssl", "rsa", "-pubout"], input=key, capture_output=True, text=True, check=True
        )
        groups = {"name": "groups", "user-property": "groups", "type": "string"}
        return {
            "iss": self.issuer,
            "jwt-type": "rsa",
            "jwt-key-size": "256",
            "key": key,
            "cert": public.stdout,
            "jwks-show": True,
            "access-token-duration": 3600,
            "refresh-token-duration": 3600,
            "code-duration": 600,
            "auth-type-code-enabled": True,
            "auth-type-device-enabled": True,
            "device-authorization-interval": 1,
            "pkce-allowed": True,
            "allowed-scope": SCOPES,
            "claims": [groups | {"mandatory": False, "on-demand": False, "scope": ["groups"]}],
        }

    def approve(self, address):
        """Ann opens an address and confirms. Returns where she is sent."""
        return self.ann.ask(f"{address}&g_continue")[1]

    def tokens_of(self, client, redirect_uri):
        """What a program gets when Ann logs in there."""
        own = {"client_id": client, "redirect_uri": redirect_uri}
        asked = {"response_type": "code", "scope": " ".join(SCOPES), "nonce": "n" * 16}
        back = self.approve(f"{self.issuer}/auth?{urllib.parse.urlencode(own | asked)}")
        code = dict(urllib.parse.parse_qsl(urllib.parse.urlsplit(back).query))["code"]
        grant = {"grant_type": "authorization_code", "code": code}
        return json.loads(self.ann.ask(f"{self.issuer}/token", form=own | grant)[1])


def configure(prefix, work, port):
    """Makes the database and the configuration of an issuer that is installed below `prefix`."""
    schema = gzip.decompress(
        (prefix / "share/doc/glewlwyd/database/init.sqlite3.sql.gz").read_bytes()
    )
    with contextlib.closing(sqlite3.connect(work / "issuer.db")) as database:
        database.executescript(schema.decode())
    settings = {
        "port": port,
        "bind_address": HOST,
        "external_url": f"http://{HOST}:{port}",
        "login_url": "login.html",
        "api_prefix": "api",
        "log_mode": "console",
        "log_level": "INFO",
        "cookie_secure": 0,
        "hash_algorithm": "SHA512",
        "admin_scope": "g_admin",
        "profile_scope": "g_profile",
    }
    for kind, folder in MODULES.items():
        modules = prefix / "lib/glewlwyd" / folder
        settings[f"{kind}_module_path"] = str(modules if modules.exists() else work)
    lines = [f"{name}={json.dumps(value)}" for name, value in settings.items()]
    lines.append(f'database={{type="sqlite3"; path="{work}/issuer.db"}}')
    (work / "issuer.conf").write_text("\n".join(lines) + "\n")
    return work / "issuer.conf"


def log_in(cluster, flag, approve):
    """Runs `stemedb login` in a new folder of keys, and then a command that needs its grant."""
    settings = {
        "STEMEDB_URL": url(cluster.ports[1]["BIND"]),
        "STEMEDB_ADMIN_URL": url(cluster.ports[1]["ADMIN"]),
        "STEMEDB_KEY_DIR": str(cluster.processes.work / f"keys{flag}"),
    }
    pipes = {"stdout": subprocess.PIPE, "stderr": subprocess.STDOUT, "text": True}
    command = [cluster.program, "login", flag]
    with subprocess.Popen(command, env=environment(settings), **pipes) as login:
        try:
            lines = filter(without_load_notices, login.stdout)
            first, address = next(lines, ""), next(lines, "").strip()
            if address:
                approve(address)
            login.wait(PATIENCE_S)
        finally:
            login.kill()
        said = (first + "".join(lines)).splitlines()[-1]
    if login.returncode:
        return False, said
    keys = json.loads(run(cluster.program, "key", "list", "--json", settings=settings))["keys"]
    limits = [key.get("limits") for key in keys if key["name"].startswith("login:")]
    return limits[-1:] == [{"requests": 200}], said


def checks(cluster, issuer, redirect_uri):
    """Each check with whether it holds, and what was seen."""

    def in_browser(address):
        back = issuer.approve(address)
        if not back.startswith(redirect_uri):
            fail(f"the issuer sends the browser to {back}")
        issuer.ann.ask(back)

    def status_of(**tokens):
        return Browser().ask(f"{url(cluster.ports[2]['BIND'])}/v1/login", tokens)

    yield "a login in a browser", *log_in(cluster, "--no-browser", in_browser)
    yield "a login with a device code", *log_in(cluster, "--device", issuer.approve)
    own, wiki = (issuer.tokens_of(client, redirect_uri) for client in ("stemedb", "wiki"))
    for what, expected, id_token, access_token in (
        ("its own tokens", 200, own["id_token"], own["access_token"]),
        ("the tokens of another program", 401, wiki["id_token"], wiki["access_token"]),
        ("an access token as the ID token", 401, own["access_token"], own["access_token"]),
    ):
        status, said = status_of(id_token=id_token, access_token=access_token)
        yield f"{expected} for {what}", status == expected, json.loads(said).get("detail", status)
    # No token has `department`, so nodes ask UserInfo at each login.
    log = cluster.processes.work / "node-3.log"
    unanswered = lambda: [line for line in log.read_text().splitlines() if "no UserInfo" in line]
    yield "UserInfo answers for its own access token", not unanswered(), unanswered()
    status_of(id_token=own["id_token"], access_token=wiki["access_token"])
    yield "it is not asked with another's", "another login" in str(unanswered()), unanswered()


def main():
    program = find_stemedb()
    with (
        tempfile.TemporaryDirectory(prefix="stemedb-login-") as work,
        Processes(Path(work)) as processes,
    ):
        redirect_uri = f"http://{HOST}:{free_ports(1)[0]}/callback"
        issuer = Glewlwyd(processes, redirect_uri)
        settings = {
            "STEMEDB_LOGIN_ISSUER": issuer.issuer,
            "STEMEDB_LOGIN_REDIRECT_URIS": redirect_uri,
            "STEMEDB_LOGIN_SCOPES": ",".join(SCOPES),
            "STEMEDB_LOGIN_GRANTS": "groups=dba: root, rate 200; department=sales: feed",
        }
        cluster = Cluster(program, processes, 3, more=settings)
        cluster.found()
        cluster.close()
        cluster.rest()
        failed = 0
        for what, holds, seen in checks(cluster, issuer, redirect_uri):
            say(f"{'ok    ' if holds else 'FAILED'} {what}: {seen}")
            failed += not holds
    sys.exit(bool(failed))


if __name__ == "__main__":
    main()

#!/usr/bin/env python3
"""The console in a real browser: three nodes, and an issuer at which people log in.

Needs Debian's `chromium`, and a Python with the packages of cli/tests/support/issuer.txt.
"""

import argparse
import json
import shutil
import sys
import tempfile
from pathlib import Path

from playwright.sync_api import Page, expect, sync_playwright

sys.path.append(str(Path(__file__).resolve().parents[1]))
from issuer import start_issuer
from nodes import HOST, Cluster, Processes, access, fail, find_stemedb, run, url

PATIENCE_MS = 60_000
PEOPLE = {"ann": "dba", "bob": "sales", "eve": "guests"}
GRANTS = "groups=dba: operate; groups=sales: read crm://"


def log_in(page: Page, person: str) -> None:
    page.get_by_role("button", name="Log in").click()
    page.locator(f"button[name=sub][value={person}]").click()


def key_states(cluster: Cluster, name: str) -> list[str]:
    keys = cluster.ask(0, "/v1/admin/keys")["keys"]
    return [key["state"] for key in keys if key["name"] == name]


def check_logins(page: Page, cluster: Cluster) -> None:
    problem, summary = page.locator("#problem"), page.locator("#summary")
    log_in(page, "eve")
    expect(problem).to_contain_text("has no entry for login:eve@example.com")
    log_in(page, "bob")
    expect(page.locator("#person")).to_have_text("bob@example.com")
    expect(problem).to_contain_text("operate")
    expect(summary).to_be_hidden()
    print("people without the right see no cluster")

    page.goto(f"{page.url}?state=other&code=a")
    expect(page.locator("#person")).to_have_text("bob@example.com")
    page.get_by_role("button", name="Log out").click()
    expect(page.locator("#person")).to_be_empty()
    page.goto(f"{page.url}?state=other&code=a")
    expect(problem).to_contain_text("not started in this tab")

    log_in(page, "ann")
    expect(summary).to_contain_text("3 of 3 nodes are up")
    expect(page.locator("#person")).to_have_text("ann@example.com")
    page.get_by_role("button", name="Log out").click()
    expect(summary).to_be_hidden()
    if key_states(cluster, "login:ann@example.com") != ["revoked"]:
        fail("the key of a login outlives the logout")
    print("an operator logs in and sees the cluster; the logout ends the key")


def check_key(page: Page, cluster: Cluster, picture: Path | None) -> None:
    settings = access() | {"STEMEDB_ADMIN_URL": url(cluster.ports[0]["ADMIN"])}
    made = run(cluster.program, "key", "create", "night", "--operate", "--json", settings=settings)
    page.get_by_label("Access key").fill(json.loads(made)["token"])
    page.get_by_role("button", name="Use the key").click()
    expect(page.locator("#summary")).to_be_visible()
    cluster.kill(2)
    expect(page.locator("#summary")).to_contain_text("2 of 3 nodes are up")
    expect(page.locator("#verdict")).to_contain_text("Problems")
    if picture:
        page.screenshot(path=picture)
    run(cluster.program, "key", "revoke", "night", settings=settings)
    expect(page.locator("#problem")).to_contain_text("revoked")
    expect(page.locator("#summary")).to_be_hidden()
    print("with a pasted key it shows a dead node, and nothing once the key is revoked")


def main() -> None:
    arguments = argparse.ArgumentParser(description=__doc__)
    arguments.add_argument("--picture", type=Path, help="where to save a picture of the page")
    options = arguments.parse_args()
    chromium = shutil.which("chromium") or fail("first: apt-get install chromium")
    login = {"ISSUER": start_issuer(PEOPLE), "CLIENT_SECRET": "none", "GRANTS": GRANTS}
    settings = {f"STEMEDB_LOGIN_{name}": value for name, value in login.items()}
    expect.set_options(timeout=PATIENCE_MS)
    with (
        tempfile.TemporaryDirectory(prefix="stemedb-console-") as work,
        Processes(Path(work)) as processes,
        sync_playwright() as browsers,
    ):
        cluster = Cluster(find_stemedb(), processes, 3, more=settings)
        cluster.found()
        # The issuer's page names a style sheet elsewhere: the browser finds no other host.
        rules = f"--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE {HOST}"
        page = browsers.chromium.launch(executable_path=chromium, args=[rules]).new_page()
        page.set_default_timeout(PATIENCE_MS)
        page.goto(f"{url(cluster.ports[0]['ADMIN'])}/console")
        expect(page.locator("#summary")).to_contain_text("Access: open")
        expect(page.locator("#nodes tr")).to_have_count(4)
        print("an open cluster is shown at once")
        cluster.close()
        check_logins(page, cluster)
        check_key(page, cluster, options.picture)


if __name__ == "__main__":
    main()

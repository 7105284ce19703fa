"""Proxies, keys, logins, and a node that is down."""

import json
import re

from browser import INSECURE_HOST, Tab
from claims import KZ, SECRET
from pictures import look_at
from playwright.sync_api import expect
from proxy import PATH, UnderPath, proxy
from stage import Stage, require

UNAUTHORIZED = "status of 401"
FORBIDDEN = "status of 403"


def it_works_under_the_path_of_a_proxy(stage: Stage, _: Tab) -> None:
    with proxy(UnderPath, stage.port) as port:
        tab = stage.tab(f"http://127.0.0.1:{port}{PATH}/")
        tab.open("", q="Kazakhstan capital")
        tab.card("Hits").get_by_role("link").first.click()
        tab.card("Who says what").get_by_role("button", name="Wiki").click()
        expect(tab.dialog).to_contain_text("Signature verified in this browser")
        tab.press("Vote against it")
        expect(tab.dialog).to_contain_text("1 vote")
        tab.check_errors()
        # An open cluster does not show its state to whoever reaches the proxy.
        tab.open("cluster")
        expect(tab.main).to_contain_text("You may not see this")
        tab.close(FORBIDDEN)


def an_insecure_origin_reads_and_says_why_it_cannot_sign(stage: Stage, _: Tab) -> None:
    tab = stage.tab(f"http://{INSECURE_HOST}:{stage.port}/")
    tab.open("question", subject=KZ, predicate="capital")
    tab.press("Correct")
    expect(tab.dialog).to_contain_text("browsers forbid signing")
    tab.page.keyboard.press("Escape")
    tab.card("Who says what").get_by_role("button", name="Wiki").click()
    expect(tab.dialog).to_contain_text("The content hashes to the claim’s id. This page came over")
    tab.close()


def the_cluster_is_shown_with_its_quarantine(stage: Stage, tab: Tab) -> None:
    tab.open("cluster")
    expect(tab.card("Findings")).to_contain_text("3 of 3 nodes up")
    expect(tab.card("Nodes").get_by_role("heading", name="Zone")).to_have_count(3)
    expect(tab.card("This node")).to_contain_text("Free on disk")
    rumour = stage.answer("geo://country/LK", "capital")["runners_up"][-1]["id"]
    stage.command("record", "quarantine", "add", rumour, "--reason", "a rumour")
    tab.page.get_by_role("link", name="Quarantine").click()
    expect(tab.card("Claims in quarantine")).to_contain_text("a rumour")


def nodes_go_by_address_with_latencies_and_true_advice_on_backups(stage: Stage, tab: Tab) -> None:
    tab.open("cluster")
    names = tab.card("Nodes").locator(".node header code").all_inner_texts()
    addresses = [f"127.0.0.1:{ports['BIND']}" for ports in stage.cluster.ports]
    require(sorted(names) == sorted(addresses), f"nodes go by their addresses: {names}")
    own = tab.card("This node")
    expect(own).to_contain_text("set backup.address and restart the node")
    stage.command("assert", "geo://country/PE", "currency", "PEN")
    stage.command("query", "geo://country/PE", "currency")
    for label in ("Write latency", "Query latency"):
        tile = own.locator(".tile", has_text=label)
        expect(tile.locator("strong")).to_have_text(re.compile(r"^[\d.,]+ ms$"))
        expect(tile.locator("svg.curve")).to_be_visible()
    look_at(tab, "cluster-latencies", stage.pictures)


def a_key_with_one_prefix_sees_only_that(stage: Stage, tab: Tab) -> None:
    tab.page.goto("about:blank")
    stage.cluster.close()
    tab.open("subject", subject=KZ)
    look_at(tab, "sign-in", stage.pictures)
    use_key(tab, "sdb_wrong")
    expect(tab.main.get_by_role("alert")).to_be_visible()
    use_key(tab, new_key(stage, "maps", "--read", "geo://"))
    expect(tab.page.get_by_role("heading", level=1)).to_have_text("Kazakhstan")
    expect(tab.main.get_by_role("button")).to_have_count(0)
    tab.check_errors(UNAUTHORIZED)
    for view in ("", "contested", "changes", "sources"):
        tab.open(view)
        expect(tab.main).to_contain_text("Atlas" if view == "sources" else "geo://")
        for hidden in ("hr://", "salary", "web://", "onerror"):
            require(hidden not in tab.main.inner_text(), f"/{view} does not show {hidden}")
    tab.open("subject", subject=SECRET)
    expect(tab.main).to_contain_text("No claims on this subject")
    tab.check_errors()
    tab.open("cluster")
    expect(tab.main).to_contain_text("You may not see this")
    stage.command("key", "remove", "maps")
    tab.open("contested")
    expect(tab.main.get_by_role("alert")).to_contain_text("revoked")
    tab.check_errors(UNAUTHORIZED, FORBIDDEN)


def a_login_returns_to_its_view_and_ends_with_its_key(stage: Stage, tab: Tab) -> None:
    tab.open("question", subject=KZ, predicate="capital")
    tab.press("Sign in with your organisation")
    tab.page.locator("button[name=sub][value=ann]").click()
    expect(tab.page.get_by_role("heading", level=1)).to_contain_text("Astana")
    tab.press("ann@example.com")
    expect(tab.dialog).to_contain_text("geo://")
    tab.press("Sign out")
    expect(tab.page.get_by_role("heading", level=1)).to_have_text("Sign in")
    keys = stage.cluster.ask(0, "/v1/admin/keys")["keys"]
    states = [key["state"] for key in keys if key["name"] == "login:ann@example.com"]
    require(states == ["revoked"], "the key of a login ends with it")
    tab.check_errors(UNAUTHORIZED)


def disks_backups_and_rates_show_behind_a_load_balancer(stage: Stage, _: Tab) -> None:
    class Balancer(UnderPath):
        turn = 0

        def do_GET(self) -> None:
            if self.path.endswith("/v1/cluster"):
                self.port = stage.cluster.ports[Balancer.turn]["BIND"]
            super().do_GET()

    with proxy(Balancer, stage.port) as port:
        tab = stage.tab(f"http://127.0.0.1:{port}{PATH}/")
        tab.open("cluster")
        use_key(tab, new_key(stage, "watch", "--operate"))
        shown = r"Requests a second[\d.,]+Write latency.*Free on disk\d.*Last backup"
        expect(tab.card("This node")).to_contain_text(re.compile(shown))
        Balancer.turn = 1
        expect(tab.main.get_by_text("Free on disk")).to_have_count(2)
        look_at(tab, "cluster-balanced", stage.pictures)
        tab.close(UNAUTHORIZED)


def an_operator_reads_keys_and_audit_and_watches_a_node_die(stage: Stage, tab: Tab) -> None:
    tab.open("cluster", tab="keys")
    use_key(tab, new_key(stage, "night", "--root"))
    expect(tab.card("Access keys").get_by_role("row", name="maps")).to_contain_text("revoked")
    look_at(tab, "cluster-keys", stage.pictures)
    hasty = new_key(stage, "hasty", "--read", "geo://", "--rate", "1")
    tab.page.evaluate(HURRY, hasty)
    tab.page.get_by_role("link", name="Audit").click()
    expect(tab.card("Queries")).to_contain_text("/v1/query")
    look_at(tab, "cluster-audit", stage.pictures)
    stage.wait_for("/v1/audit/requests?key=hasty", '"status": 429')
    tab.page.get_by_role("link", name="Breakers").click()
    expect(tab.card("Queries")).to_have_count(0)
    expect(tab.main.get_by_role("row", name="hasty")).to_contain_text("over a limit")

    tab.page.get_by_role("link", name="Health").click()
    expect(tab.card("Findings")).to_contain_text("3 of 3 nodes up")
    stage.cluster.kill(2)
    expect(tab.card("Findings")).to_contain_text("2 of 3 nodes up")
    expect(tab.card("Findings")).to_contain_text("stemedb node replace")
    expect(tab.card("Nodes").get_by_text("down", exact=True)).to_have_count(1)
    look_at(tab, "cluster-node-down", stage.pictures)
    tab.open("question", subject=KZ, predicate="capital")
    expect(tab.card("Timeline")).to_contain_text("Nur-Sultan")
    tab.open("contested")
    expect(tab.card("Queue")).to_contain_text("salary")
    tab.check_errors(UNAUTHORIZED, "status of 429")

    tab.open("cluster")
    stage.cluster.kill(0)
    expect(tab.main.get_by_role("alert")).to_contain_text("This is what it said at")
    expect(tab.card("Nodes")).to_be_visible()
    tab.page.goto("about:blank")
    tab.check_errors("net::ERR_")


def new_key(stage: Stage, name: str, *rights: str) -> str:
    return str(json.loads(stage.command("key", "add", name, *rights, "--json"))["token"])


def use_key(tab: Tab, token: str) -> None:
    tab.page.get_by_label("Access key").fill(token)
    tab.press("Use the key")


# More requests than a key with one a second may send.
HURRY = """async token => {
    const headers = { authorization: `Bearer ${token}` };
    for (let sent = 0; sent < 12; sent += 1) await fetch("v1/query?subject=geo://a", { headers });
}"""

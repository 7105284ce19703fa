"""A check of each command family, in the order in which they run during an outage."""

import csv
import json
from collections.abc import Callable

from nodes import Unheld, until
from outage import ROWS, Outage

Check = Callable[[Outage], None]

FAMILIES: dict[str, Check] = {}
# `demo` starts a cluster of its own.
UNAFFECTED = {"demo"}


def family(check: Check) -> Check:
    """Registers `check_NAME` for the command `stemedb NAME`."""
    FAMILIES[check.__name__.removeprefix("check_")] = check
    return check


def prepare(it: Outage) -> None:
    """Stores data while all nodes are well, so that the sick node has old values to offer."""
    it.import_column("register", "shop", "state", "open")
    it.expect_column("shop", "state", "open")
    for source, river in (("atlas", "Nile"), ("survey", "Nile"), ("blog", "Congo")):
        it.import_column(source, "town", "river", river)
    it.expect_column("town", "river", "Nile")


@family
def check_import(it: Outage) -> None:
    # An importer that reads the sick replica finds `open` unchanged, and signs nothing.
    it.import_column("register", "shop", "state", "closed")
    it.import_column("register", "shop", "state", "open")
    it.expect_column("shop", "state", "open")
    it.import_column("register", "shop", "state", "sold")
    it.import_column("register", "shop", "state", "burnt")
    newest = json.loads(it.shell.run("import --history --json"))["imports"][0]
    it.shell.run(f"import --undo {newest['import']}")
    it.expect_column("shop", "state", "sold")


@family
def check_query(it: Outage) -> None:
    for row in range(6):
        it.shell.run(f"query {it.subject(f'shop/{row}')} state", "sold")


@family
def check_search(it: Outage) -> None:
    shops = [it.subject(f"shop/{row} ") for row in range(ROWS)]
    it.shell.soon(f"search sold --prefix {it.subject('shop')} --limit {ROWS}", *shops)


@family
def check_contested(it: Outage) -> None:
    towns = [it.subject(f"town/{row} ") for row in range(ROWS)]
    it.shell.run(f"contested --prefix {it.subject('town')} --limit {ROWS}", "Congo", *towns)


@family
def check_show(it: Outage) -> None:
    shops = it.subject("shop")
    it.shell.run(f"show table --prefix {shops} --count state", f"sold,{ROWS}")
    it.shell.run("show names predicates", "river", "state")
    it.shell.run(f"show report {shops}/1", "sold")
    must_equal(last_values(it.shell.run(f"show changes --prefix {shops}")), ["sold"] * ROWS)
    must_equal(it.shell.run(f"show feed --prefix {shops} --kind assertion").count("burnt"), ROWS)


@family
def check_assert(it: Outage) -> None:
    for row in range(3):
        it.shell.run(f"assert {it.subject(f'pet/{row}')} kind cat")
        it.expect_cell(f"pet/{row}", "kind", "cat")


@family
def check_retract(it: Outage) -> None:
    it.shell.run(f"retract {it.subject('pet/0')} kind cat --reason mistaken")
    it.expect_cell("pet/0", "kind", "")


@family
def check_record(it: Outage) -> None:
    for kind in ("dog", "cat", "owl"):
        it.shell.run(f"record value correct {it.subject('pet/1')} kind {kind}")
        it.expect_cell("pet/1", "kind", kind)
    for node in it.healthy:
        export = it.shell.run("record export", nodes=[node])
        exported = {json.loads(line).get("subject") for line in export.splitlines()}
        must_equal({subject for subject, _ in it.cells} - exported, set())
    erased = it.subject("pet/2")
    claim = it.shell.run(f"assert {erased} owner Ann").split()[0]
    # The command ends only when all nodes have purged the record, and must name the sick one.
    with it.shell.start(f"record erase {claim} --yes") as erasure:
        erasure.wait_for(it.sick_id[:8])
    it.shell.soon(f"query {erased} owner", "no claims")
    it.expect_cell("pet/2", "owner", "")


@family
def check_mcp(it: Outage) -> None:
    with it.shell.start("mcp --name assistant", it.shell.longest_route) as server:

        def ask(method: str, **params: object) -> str:
            number = server.stdout.count(b"\n") + 1
            request = {"jsonrpc": "2.0", "id": number, "method": method, "params": params}
            server.send(json.dumps(request))
            server.wait_for("}\n", times=number)
            return server.stdout.decode().splitlines()[-1]

        def call(tool: str, shows: str, **arguments: object) -> None:
            result = json.loads(ask("tools/call", name=tool, arguments=arguments))["result"]
            if result.get("isError") or shows not in result["content"][0]["text"]:
                raise Unheld(f"the tool {tool} does not show {shows!r}: {result}")

        client = {"name": "outages", "version": "1"}
        ask("initialize", protocolVersion="2025-06-18", capabilities={}, clientInfo=client)
        server.send(json.dumps({"jsonrpc": "2.0", "method": "notifications/initialized"}))
        user = it.subject("user/ann")
        for drink in ("tea", "cocoa"):
            call("remember", "it holds", subject=user, property="drink", value=drink)
        it.expect_cell("user/ann", "drink", "cocoa")
        call("ask", 'holds: "cocoa"', subject=user, property="drink")
        call("history", "tea", subject=user, property="drink")
        call("search", user, words="cocoa", prefix=user)
        call("table", "cocoa", prefix=user)
        call("subjects", user, prefix=user)
        call("words", "drink")
        call("contested", "Congo", prefix=it.subject("town"))
        call("forget", 'Forgot drink: "cocoa"', subject=user)
        it.expect_cell("user/ann", "drink", "")


@family
def check_merge(it: Outage) -> None:
    folder = it.shell.folder
    (folder / "sizes.csv").write_text("code,size\n" + "".join(f"c{n},{n}\n" for n in range(ROWS)))
    for colour in ("red", "blue", "red"):
        rows = "".join(f"c{n},{colour}\n" for n in range(ROWS))
        (folder / "colours.csv").write_text(f"code,colour\n{rows}")
        it.shell.run(f"merge sizes.csv colours.csv --on code --prefix merged-{it.name}://")
        merged = csv.DictReader((folder / "merged.csv").read_text().splitlines())
        must_equal(
            sorted((int(row["size"]), row["colour"]) for row in merged),
            [(n, colour) for n in range(ROWS)],
        )
    it.shell.run(f"show table --prefix merged-{it.name}:// --count colour", f"red,{ROWS}")


@family
def check_predicate(it: Outage) -> None:
    it.shell.run(f"predicate set {it.name}_height --type Number")
    it.shell.run("predicate list", f"{it.name}_height")
    it.shell.run(
        f"predicate rule set river --prefix {it.subject('town')} --prefer {it.name}-blog --strict"
    )
    it.expect_column("town", "river", "Congo")
    it.shell.run(f"predicate rule remove river --prefix {it.subject('town')}")
    it.expect_column("town", "river", "Nile")


@family
def check_decide(it: Outage) -> None:
    it.shell.run(f"decide {it.subject('town/0')} river Congo --reason visited")
    it.expect_cell("town/0", "river", "Congo")


@family
def check_alias(it: Outage) -> None:
    other = f"other-{it.name}://village"
    it.shell.run(f"alias add {other} {it.subject('town/1')}")
    it.shell.run(f"query {other} river", "Nile")
    it.shell.run("alias list", other)
    it.shell.run(f"alias remove {other} {it.subject('town/1')}")
    must_equal("Nile" in it.shell.run(f"query {other} river"), False)
    it.shell.run(f"alias propose --prefix {it.subject('')}", "No aliases to propose")


@family
def check_gold(it: Outage) -> None:
    it.shell.run(f"gold add {it.subject('town/2')} river Nile")
    it.shell.run("gold list", it.subject("town/2"))
    it.shell.run("gold check", f"{it.subject('town/2')} river", "Congo  wrong", "Nile   right")


@family
def check_review(it: Outage) -> None:
    it.shell.run(f"review --prefix {it.subject('town')} --out questions.csv --count 5 --seed 1")
    file = it.shell.folder / "questions.csv"
    questions = list(csv.DictReader(file.read_text(encoding="utf-8-sig").splitlines()))
    must_equal(len(questions), 5)
    with file.open("w") as out:
        judged = csv.DictWriter(out, list(questions[0]))
        judged.writeheader()
        judged.writerows(row | {"value": it.cells[row["subject"], "river"]} for row in questions)
    it.shell.run(f"review --prefix {it.subject('town')} --in questions.csv", "5 judgements signed")
    it.shell.run(f"review --prefix {it.subject('town')} --in questions.csv", "5 known before")


@family
def check_learn(it: Outage) -> None:
    # This source exists only since the outage began.
    it.import_column("guide", "town", "river", "Nile")
    it.shell.run(f"learn --prefix {it.subject('town')}", f"{it.name}-guide", f"{it.name}-blog")
    it.shell.run(f"learn --prefix {it.subject('town')} --check", "follows from the records")
    it.check_table("town")


@family
def check_key(it: Outage) -> None:
    query = f"query {it.subject('town/3')} river --access-key reader.key"
    it.shell.run(f"key add {it.name} --read {it.subject('')} --out reader.key")
    it.shell.soon(query, "Nile")
    it.shell.soon("key list", it.name)
    it.shell.run(f"key remove {it.name}", nodes=it.shell.longest_route)
    it.shell.soon(query, "revoked", code=3)


@family
def check_identity(it: Outage) -> None:
    it.shell.run(f"identity add --name {it.name}-clerk --out ../user/stemedb/keys/{it.name}.key")
    it.shell.run(f"identity publish {it.name}-clerk")
    it.shell.run("show table --prefix agent://", f"{it.name}-clerk")


@family
def check_agent(it: Outage) -> None:
    it.shell.run(f"assert {it.subject('boat/1')} flag Malta --key {it.name}-clerk")
    it.expect_cell("boat/1", "flag", "Malta")
    it.shell.run(f"agent block {it.name}-clerk --since 2020-01-01")
    it.shell.soon(f"query {it.subject('boat/1')} flag", "blocked its author")
    it.expect_cell("boat/1", "flag", "")


@family
def check_status(it: Outage) -> None:
    it.shell.run("status", f"node {it.sick_id}", nodes=it.healthy)
    # The command describes the first node that answers.
    if it.name == "hung":
        it.shell.run("status", "the disk does not respond", code=1, nodes=[it.sick])
    else:
        it.shell.run("status", f"node {it.sick_id}", nodes=it.shell.longest_route)


@family
def check_node(it: Outage) -> None:
    it.shell.run("node list", it.sick_id, "leader")
    it.shell.run("node repair", " same ", nodes=it.healthy[:1])
    it.shell.run("node ok-to-stop", code=1, nodes=it.healthy[:1])


@family
def check_cluster(it: Outage) -> None:
    it.shell.run("cluster config show", "replication_factor  2")
    it.shell.soon(f"cluster audit {it.subject('shop/1')}", it.subject("shop/1"))
    it.shell.run("cluster doctor", f"node {it.sick_id} may lack records")


@family
def check_backup(it: Outage) -> None:
    for node in it.healthy:
        it.shell.run("backup", "record", nodes=[node])


@family
def check_restore(it: Outage) -> None:
    it.shell.run("restore --from ../backups --data-dir restored")
    prefix = it.subject("")
    it.compare(it.shell.run(f"show table --url ./restored --prefix {prefix}"), prefix)


@family
def check_serve(it: Outage) -> None:
    """Restarts a healthy node, which must serve tables and new streams without the sick one."""
    cluster = it.shell.cluster
    node = it.healthy[0]
    cluster.stop(node)
    cluster.start(node)
    until("the restarted node is ready", lambda: cluster.why_not_ready(node), cluster.processes)
    it.check_table(nodes=[node])
    changes = it.shell.run(f"show changes --prefix {it.subject('shop')}", nodes=[node])
    must_equal(last_values(changes), ["sold"] * ROWS)


def last_values(changes: str) -> list[str]:
    """Each subject's value after all changes. A stream also has the steps since the stable time."""
    lines = map(str.split, changes.splitlines())
    return list({words[1]: "" if words[0] == "-" else words[-1] for words in lines}.values())


def must_equal(actual: object, expected: object) -> None:
    if actual != expected:
        raise Unheld(f"expected {expected!r:.300}, but got {actual!r:.300}")

"""A curator's longer work: reviews, the lists of decisions and rules, and a long queue."""

import json
import re
import shlex
from pathlib import Path
from typing import Any

from browser import Tab
from claims import TOWN
from pictures import look_at
from playwright.sync_api import Route, expect
from stage import Stage, require

# More than a page of the queue, and of the decisions.
TOWNS = 21
REVIEWS = re.compile("/v1/review")
TYPED = """async ([text, choices]) => {
    const { typedValues } = await import("./dashboard/signing/typed.js");
    try {
        return typedValues(text, choices).map(({ object, unit }) => [object.value, unit ?? null]);
    } catch {
        return null;
    }
}"""


def import_disputes(stage: Stage, column: str) -> None:
    """Two sources tie on each town. The later import, which is wrong, holds."""
    for source, word in (("Ledger", "True"), ("Hearsay", "False")):
        rows = "".join(f"T{number},{word} {number}\n" for number in range(TOWNS))
        stage.import_towns(source, f"Town,{column}\n{rows}")


def value_of(stage: Stage, subject: str, predicate: str) -> Any:
    return stage.answer(subject, predicate)["winner"]["object"]["value"]


def the_queue_reads_on_and_takes_a_value_that_nobody_states(stage: Stage, tab: Tab) -> None:
    import_disputes(stage, "Motto")
    stage.wait_for("/v1/contested?predicate=motto&wait_ms=1000", f'"total": {TOWNS}')
    keys, rows = tab.page.keyboard, tab.card("Queue").get_by_role("article")
    tab.open("contested", predicate="motto")
    expect(rows).to_have_count(20)
    for _ in range(19):
        keys.press("j")
    expect(rows).to_have_count(TOWNS)
    subject = rows.nth(19).locator(".path").inner_text()
    keys.press("t")
    expect(tab.dialog.get_by_label("Another value")).to_be_focused()
    keys.type("Ever onward")
    tab.dialog.get_by_label("Reason").fill("On the town hall")
    look_at(tab, "decide", stage.pictures)
    keys.press("Enter")
    expect(rows).to_have_count(TOWNS - 1)
    require(value_of(stage, subject, "motto") == "Ever onward", "one form decides it")
    for left in reversed(range(TOWNS - 1)):
        keys.press("1")
        tab.dialog.get_by_label("Reason").press("Enter")
        expect(rows).to_have_count(left)
    expect(tab.main.get_by_text("You have settled all of these")).to_be_visible()


def decisions_are_listed_in_pages_and_undone(stage: Stage, tab: Tab) -> None:
    rows = tab.card("Decisions").locator("tbody tr")
    tab.open("decisions", columns="motto")
    expect(rows).to_have_count(20)
    tab.press("More decisions")
    expect(rows).to_have_count(TOWNS)
    expect(rows.last).to_contain_text("On the town hall")
    subject = rows.last.locator(".path").inner_text()
    rows.last.get_by_role("button", name="Undo").click()
    expect(rows.last).to_contain_text("undone")
    require("decision" not in stage.answer(subject, "motto"), "the decision is retracted")
    tab.open("table", columns="motto")
    expect(tab.main.locator("td.decided")).to_have_count(TOWNS - 1)
    tab.open("decisions", columns="speaks")
    look_at(tab, "decisions", stage.pictures)
    tab.press("Undo")
    expect(rows).to_contain_text("undone")
    require("decision" not in stage.answer(TOWN, "speaks"), "all of a list is retracted")


def a_review_is_judged_by_keys_and_ends_with_a_rule(stage: Stage, tab: Tab) -> None:
    import_disputes(stage, "Mayor")
    keys, card = tab.page.keyboard, tab.card("Which is true?")

    def asked() -> str:
        tab.settle()
        return card.locator(".path").inner_text()

    def pick_the_truth() -> None:
        tab.settle()
        keys.press(card.get_by_role("button", name="True").locator("kbd").inner_text())

    tab.open("contested", prefix="town://", predicate="mayor")
    tab.page.get_by_role("link", name="Review a sample").click()
    first = asked()
    expect(tab.main).not_to_contain_text(re.compile("Ledger|Hearsay|holds"))
    pick_the_truth()
    skipped = asked()
    meta = stage.answer(first, "mayor")["winner"]["meta"]
    require(meta["sample"].startswith("review") and meta["decision"], f"{meta} marks it")
    keys.press("u")
    require(asked() == first != skipped, "an undo asks again")
    require("decision" not in stage.answer(first, "mayor"), "and retracts the judgement")
    keys.press("t")
    keys.type("Quist, 1st of his name\n")
    skipped = asked()
    require(value_of(stage, first, "mayor") == "Quist, 1st of his name", "a typed value is signed")
    keys.press("s")
    # With the two below, these are the ten that a proposal needs.
    for _ in range(7):
        require(asked() != skipped, "a skipped question stays away")
        pick_the_truth()
    expect(card).to_contain_text("8 judgements, 1 skipped")
    counts = tab.card("Accuracy").get_by_role("row", name="Contested").get_by_role("cell")
    expect(counts).to_have_text(["Contested", str(TOWNS - 8), "8", "0"])
    expect(tab.card("Accuracy")).to_contain_text(re.compile(r"between \d+% and \d+%"))
    look_at(tab, "review", stage.pictures)
    tab.press("Command and JSON")
    command = tab.dialog.get_by_text(re.compile("^stemedb review ")).inner_text()
    said = stage.command(*shlex.split(command)[1:], "--json", "--count", "1")
    require(skipped in said or asked() in said, "the command draws the same questions")
    keys.press("Escape")

    def advise_to_stop(route: Route) -> None:
        reply = route.fetch().json()
        reply["result"]["advice"] = "enough"
        route.fulfill(json=reply)

    tab.page.route(REVIEWS, advise_to_stop)
    pick_the_truth()
    expect(tab.card("Accuracy")).to_contain_text("more will hardly help")
    pick_the_truth()
    expect(tab.card("Proposals")).to_contain_text("Ledger")
    tab.page.unroute(REVIEWS)
    look_at(tab, "proposals", stage.pictures)
    tab.press("Sign the proposals")
    expect(tab.card("Proposals")).to_contain_text("1 proposal of 1 in force")
    require(value_of(stage, skipped, "mayor").startswith("True"), "the rule mends other answers")


def typed_values_take_the_form_of_the_choices(_: Stage, tab: Tab) -> None:
    """`stemedb review` passes the same cases."""
    for group in json.loads(Path(__file__).with_name("typed_values.json").read_text()):
        for text, expected in group["cases"].items():
            read = tab.page.evaluate(TYPED, [text, group["choices"]])
            require(read == expected, f"{text} is {expected}, not {read}")


def a_preferred_source_keeps_predicates_together(stage: Stage, tab: Tab) -> None:
    for source, place in (("Ledger", "10,20"), ("Hearsay", "30,40")):
        stage.import_towns(source, f"Town,North,East\nAldmere,{place}\n")
    stage.command("agent", "curator", "add", stage.cluster.processes.work / "keys/default.key")
    for rule in (("north", "--together", "east"), ("northing", "--fallback", "largest")):
        stage.command("predicate", "rule", "set", *rule)
    stage.command("alias", "add", "--predicate", "northing", "north")
    tab.open("question", subject=TOWN, predicate="north")
    tab.press("Prefer a source")
    tab.dialog.get_by_role("radio", name="Ledger").check()
    expect(tab.dialog).to_contain_text("2 answers would change.")
    tab.press("Sign the rule")
    tab.page.get_by_role("link", name="With a curator").click()
    rules = tab.card("Rules")
    expect(rules.get_by_role("row", name="together with east")).to_contain_text("Ledger")
    expect(rules.get_by_role("row", name="northing")).to_contain_text(
        "shadowed by the rule for north"
    )
    require(value_of(stage, TOWN, "east") == 20, "the other predicate follows")
    look_at(tab, "rules", stage.pictures)


def an_alias_takes_a_subject_by_the_name_that_is_shown(stage: Stage, tab: Tab) -> None:
    stage.import_towns("Ledger", "Town,Gate\nSaint Orrin,West\nSt Orrin,West\n")
    tab.open("subject", subject="town://St Orrin")
    tab.press("Add an alias")
    preferred = tab.page.get_by_label("Preferred subject")
    preferred.fill("Saint Orin")
    tab.press("Sign the alias")
    expect(tab.dialog).to_contain_text("this merges nothing")
    preferred.fill("Saint Orrin")
    tab.press("Sign the alias")
    expect(tab.toast).to_contain_text("The alias is signed")
    expect(tab.main).to_contain_text("Also known as town://Saint Orrin.")


def a_share_beside_an_opposing_source_is_never_a_bare_100(stage: Stage, tab: Tab) -> None:
    stage.command("assert", "town://Saint Orrin", "gate", "East", "--source-class", "regulatory")
    tab.open("question", subject="town://Saint Orrin", predicate="gate")
    expect(tab.main.locator(".share")).to_have_text(["100% of its tier", "weaker tier"])
    look_at(tab, "outranked", stage.pictures)

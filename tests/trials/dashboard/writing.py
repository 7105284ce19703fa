"""Records that are signed in the browser."""

import re
import threading

from browser import Tab
from claims import KZ, PERU, TOWN
from pictures import look_at
from playwright.sync_api import expect
from stage import Stage, require

EXPORT_KEY = """async () => {
    const { storedKey } = await import("./dashboard/signing/key.js");
    const { secret } = await storedKey();
    return await crypto.subtle.exportKey("pkcs8", secret).then(() => "exported", (why) => why.name);
}"""


def a_reader_corrects_votes_and_retracts_with_a_key_that_stays(stage: Stage, tab: Tab) -> None:
    values = tab.card("Who says what")
    tab.open("question", subject=KZ, predicate="population")
    tab.press("Correct")
    tab.dialog.get_by_label("Value").fill("many")
    tab.press("Sign and send")
    expect(tab.dialog).to_contain_text("The other values here are numbers")
    tab.dialog.get_by_label("Value").fill("20,000,000")
    tab.press("Sign and send")
    expect(values).to_contain_text("20,000,000")
    stated = [row["object"] for row in stage.answer(KZ, "population")["values"]]
    require({"type": "Number", "value": 20_000_000} in stated, "the node has the number")
    require(tab.page.evaluate(EXPORT_KEY) == "InvalidAccessError", "the key cannot be exported")

    values.get_by_role("button", name="Atlas").click()
    tab.press("Vote for it")
    expect(tab.dialog).to_contain_text("1 vote")
    tab.page.keyboard.press("Escape")
    expect(tab.page).not_to_have_url(re.compile("claim="))

    tab.page.reload()
    values.get_by_role("button", name="source ").click()
    tab.press("Retract")
    tab.page.get_by_label("Reason").fill("a guess")
    tab.press("Sign the retraction")
    expect(values).not_to_contain_text("20,000,000")
    expect(tab.dialog).to_contain_text("a guess")


def a_curator_works_through_the_queue_by_keyboard(stage: Stage, tab: Tab) -> None:
    keys, rows = tab.page.keyboard, tab.card("Queue").get_by_role("article")
    reason = tab.page.get_by_label("Reason")
    tab.open("contested", prefix="geo://country/", predicate="capital", kind="substance")
    expect(rows).to_have_count(3)
    expect(rows.first).to_contain_text("Bolivia")
    keys.press("2")
    expect(tab.dialog).to_contain_text("Only a curator can do this")
    stage.command(*tab.dialog.get_by_text("stemedb agent curator add").inner_text().split()[1:])
    keys.press("Escape")

    for key, selected in (("j", 1), ("k", 0)):
        keys.press(key)
        expect(rows.nth(selected)).to_be_focused()
    for is_undone in (True, False):
        keys.press("2")
        expect(reason).to_be_focused()
        keys.type("The seat of government")
        keys.press("Enter")
        expect(rows).to_have_count(2)
        answer = stage.answer("geo://country/BO", "capital")
        require(answer["winner"]["object"]["value"] == "La Paz", "the decision wins")
        require(answer["decision"]["reason"] == "The seat of government", "it has its reason")
        if is_undone:
            keys.press("u")
            expect(rows).to_have_count(3)
            require("decision" not in stage.answer("geo://country/BO", "capital"), "it is undone")
    expect(tab.page.get_by_role("link", name="Substance")).to_contain_text("2")

    tab.page.get_by_role("link", name="Spelling").click()
    expect(rows).to_contain_text(["Yaounde"])
    keys.press("m")
    expect(reason).to_have_value("Spellings of one value: Yaoundé, Yaounde")
    keys.press("Enter")
    expect(rows).to_have_count(0)

    tab.open("contested", prefix="geo://former/")
    keys.press("a")
    tab.page.get_by_label("Preferred subject").fill("geo://country/MM")
    keys.press("Enter")
    expect(rows).to_have_count(0)
    tab.open("subject", subject="geo://country/MM")
    expect(tab.main).to_contain_text("Also known as geo://former/Burma")


def a_curator_publishes_a_name_and_decides_anew(stage: Stage, tab: Tab) -> None:
    tab.open("question", subject="geo://country/BO", predicate="capital")
    tab.press("Decide")
    tab.dialog.get_by_role("radio", name="Sucre").check()
    tab.page.get_by_label("Reason").fill("Constitution, article 6")
    tab.press("Sign the decision")
    expect(tab.main).to_contain_text("A curator decided on “Sucre”: Constitution, article 6")
    tab.page.locator("#account").click()
    expect(tab.dialog).to_contain_text("all subjects")
    tab.dialog.get_by_label("Your name").fill("Ann")
    tab.press("Publish")
    expect(tab.toast).to_contain_text("Your name is published")


def a_decision_on_one_period_leaves_the_others(stage: Stage, tab: Tab) -> None:
    heading, periods = tab.page.get_by_role("heading", level=1), tab.page.get_by_label("Period")
    tab.open("subject", subject=PERU)
    expect(tab.page.get_by_role("link", name="exports, 2020")).to_contain_text("202,000")
    tab.open("question", subject=PERU, predicate="exports")
    expect(heading).to_have_text("The exports of PE in 2020 is 202,000")
    expect(tab.card("Timeline")).not_to_contain_text("201,900")
    periods.get_by_role("link", name="2019").click()
    expect(heading).to_contain_text("201,900")
    tab.press("Decide")
    tab.dialog.get_by_role("radio", name="141,330").check()
    tab.page.get_by_label("Reason").fill("Revised")
    tab.press("Sign the decision")
    expect(heading).to_contain_text("141,330")
    periods.get_by_role("link", name="2020").click()
    expect(heading).to_contain_text("202,000")


def the_queue_keeps_a_row_until_its_years_are_decided(stage: Stage, tab: Tab) -> None:
    for source, early, late in (("Census", 200, 400), ("Yearbook", 900, 500)):
        table = f"Town,Year,Houses\nAldmere,1950,{early}\nAldmere,2020,{late}\n"
        stage.import_towns(source, table, "--period", "{Year}")
    tab.open("changes", prefix="town://", all="yes")
    expect(tab.card("Answers")).to_contain_text("houses, 1950")
    rows = tab.card("Queue").get_by_role("article")
    tab.open("contested", prefix=TOWN)
    for year, key in ((1950, "1"), (2020, "u"), (1950, "1"), (2020, "1")):
        expect(rows).to_have_text([re.compile(f"houses, {year}")])
        tab.page.keyboard.press(key)
        if key == "1":
            tab.press("Sign the decision")
    expect(rows).to_have_count(0)


def a_blocked_key_is_told_that_its_undo_and_its_claim_do_not_count(stage: Stage, tab: Tab) -> None:
    for source, wells in (("Dowser", 3), ("Driller", 8)):
        stage.import_towns(source, f"Town,Wells\nAldmere,{wells}\n")
    rows = tab.card("Queue").get_by_role("article")
    tab.open("contested", prefix=TOWN, predicate="wells")
    expect(rows).to_have_count(1)
    tab.page.keyboard.press("1")
    tab.page.get_by_label("Reason").fill("Counted")
    tab.press("Sign the decision")
    expect(rows).to_have_count(0)

    [curator] = stage.answer(TOWN, "wells")["winner"]["authors"]
    stage.command("agent", "block", curator)
    stage.wait_for(f"/v1/access?agent={curator}", "blocked")
    tab.page.keyboard.press("u")
    expect(tab.page.locator("body")).to_contain_text("an operator has blocked this source")
    expect(rows).to_have_count(0)

    tab.open("question", subject=TOWN, predicate="wells")
    tab.press("Correct")
    tab.dialog.get_by_label("Value").fill("5")
    tab.press("Sign and send")
    expect(tab.toast).to_contain_text("Stored, but it does not count")
    stage.command("agent", "unblock", curator)


def the_queue_offers_whole_lists(stage: Stage, tab: Tab) -> None:
    for source, spoken in (("Survey", "Pell/Ossic"), ("Registry", "Tarn/Norric/Velish")):
        stage.import_towns(source, f"Town,Speaks\nAldmere,{spoken}\n", "--list", "Speaks=/")
    tab.open("contested", prefix=TOWN)
    expect(tab.main.locator(".option")).to_have_count(2)
    option = tab.main.get_by_role("button", name="Survey")
    offered = option.locator(".value").all_inner_texts()
    require(sorted(offered) == ["Ossic", "Pell"], f"{offered} is the whole list")
    option.click()
    tab.press("Sign the decision")
    expect(tab.main.get_by_role("article")).to_have_count(0)
    tab.open("question", subject=TOWN, predicate="speaks")
    expect(tab.main.locator("mark.decided .value")).to_have_text(offered)


def a_new_claim_may_name_its_period(stage: Stage, tab: Tab) -> None:
    tab.open("subject", subject=TOWN)
    tab.press("Add a claim")
    tab.dialog.get_by_label("Predicate").fill("houses")
    tab.dialog.get_by_label("Value").fill("555")
    tab.dialog.get_by_label("Valid in").fill("2020")
    tab.press("Sign and send")
    expect(tab.main.get_by_role("link", name="houses, 2020")).to_contain_text("555")
    tab.press("Add a claim")
    tab.dialog.get_by_label("Predicate").fill("wells")
    tab.dialog.get_by_label("Value").fill("12")
    tab.press("Sign and send")
    expect(tab.main.get_by_role("link", name="wells")).to_contain_text("12")


def a_curator_prefers_a_source_sees_its_effect_and_undoes_it(stage: Stage, tab: Tab) -> None:
    for source, first, second in (("Almanac", "Oak", "Elm"), ("Gazette", "Ash", "Yew")):
        stage.import_towns(source, f"Town,Tree\nAldmere,{first}\nBrill,{second}\n")

    def tree() -> object:
        return stage.answer(TOWN, "tree")["winner"]["object"]["value"]

    tab.open("contested", prefix="town://", predicate="tree")
    expect(tab.card("Queue").get_by_role("article")).to_have_count(2)
    tab.page.keyboard.press("p")
    for source, count in (("Gazette", 0), ("Almanac", 2)):
        tab.dialog.get_by_role("radio", name=source).check()
        expect(tab.dialog).to_contain_text(f"{count} answers would change.")
    look_at(tab, "prefer", stage.pictures)
    require(tree() == "Ash", "a preview signs nothing")
    tab.press("Sign the rule")
    expect(tab.toast).to_contain_text("The rule is signed")
    require(tree() == "Oak", "the rule breaks the tie")

    tab.open("question", subject=TOWN, predicate="tree")
    tab.press("Prefer a source")
    tab.dialog.get_by_role("radio", name="Gazette").check()
    tab.dialog.get_by_label("When").select_option("strict")
    tab.press("Sign the rule")
    expect(tab.main).to_contain_text("prefers Gazette")
    tab.page.get_by_role("link", name="With a curator").click()
    expect(tab.card("Rules")).to_contain_text("Gazette, then Almanac")
    tab.press("Undo")
    expect(tab.card("Rules")).to_contain_text("in ties")
    require(tree() == "Oak", "the rule before it counts again")
    tab.press("Undo")
    expect(tab.main).to_contain_text("No rules yet")


def learning_begins(stage: Stage, _: Tab) -> None:
    """It mostly waits for the stable time, so other checks run meanwhile."""
    stage.learning = threading.Thread(target=stage.command, args=["learn"])
    stage.learning.start()


def learning_ranks_the_sources(stage: Stage, tab: Tab) -> None:
    if stage.learning:
        stage.learning.join()
    tab.open("sources")
    expect(tab.card("Ranking").get_by_role("row").nth(1)).to_contain_text("%")
    expect(tab.main).to_contain_text("Ranked by reliability")

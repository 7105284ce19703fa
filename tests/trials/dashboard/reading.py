"""Each view, and what a reader does in it."""

import json
import re
import shlex

from browser import Tab
from claims import HOSTILE, KZ, MARKUP, TOWN
from playwright.sync_api import Route, expect
from proxy import FILES
from stage import Stage, require

FIRST_LOAD_BYTES_MAX = 200_000
SHARES = "bars => bars.map((bar) => Number(bar.style.getPropertyValue('--share')).toFixed(4))"


def an_empty_database_says_how_to_fill_it(stage: Stage, tab: Tab) -> None:
    tab.open("")
    expect(tab.main).to_contain_text("This database is empty")
    expect(tab.main).to_contain_text(f"stemedb import services.csv --url {tab.base[:-1]}")
    for view, text in (
        ("contested", "Nothing is contested"),
        ("review", "Nothing to judge"),
        ("decisions", "No decisions"),
        ("sources", "No sources yet"),
        ("changes", "No answer changed"),
        ("nowhere", "There is no such page"),
    ):
        tab.open(view)
        expect(tab.main).to_contain_text(text)
    tab.open("question", subject=KZ, predicate="capital")
    expect(tab.main).to_contain_text("No claims on the capital of KZ")


def the_first_load_is_small_and_every_file_is_served(stage: Stage, tab: Tab) -> None:
    for view, terms in (("", {}), ("question", {"subject": KZ, "predicate": "capital"})):
        tab.page.goto("about:blank")
        tab.open(view, **terms)
        size = tab.page.evaluate(
            """performance.getEntries()
                .filter((entry) => !entry.name.includes("/v1/"))
                .reduce((sum, entry) => sum + (entry.decodedBodySize ?? 0), 0)"""
        )
        print(f"  /#/{view}: {size:,} bytes")
        require(0 < size < FIRST_LOAD_BYTES_MAX, "the first load is under 200 KB")
    files = [file for kind in ("js", "css", "svg") for file in FILES.rglob(f"*.{kind}")]
    for file in files:
        name = f"dashboard/{file.relative_to(FILES)}"
        status = tab.page.evaluate("async name => (await fetch(name)).status", name)
        require(status == 200, f"cli/src/pages.rs lists {name}")


def find_shows_what_is_here_and_narrows_by_facets(stage: Stage, tab: Tab) -> None:
    tab.open("")
    expect(tab.card("Subjects")).to_contain_text("geo://")
    expect(tab.card("Predicates")).to_contain_text("capital")
    expect(tab.card("Sources")).to_contain_text("Gazetteer")
    expect(tab.card("Where sources disagree most")).to_contain_text("La Paz")
    tab.page.get_by_role("searchbox").fill("capital")
    hits, facets = tab.card("Hits").get_by_role("link"), tab.page.get_by_label("Facets")
    expect(hits).to_have_count(6)
    facets.get_by_role("link", name="geo://country/").click()
    expect(hits).to_have_count(5)
    facets.get_by_role("link", name="Wiki").click()
    expect(hits).to_have_count(3)
    tab.page.reload()
    expect(hits).to_have_count(3)
    tab.page.get_by_role("searchbox").fill("zzzzqq")
    expect(tab.main).to_contain_text("Nothing found")


def a_new_user_learns_who_disagrees_since_when_and_why(stage: Stage, tab: Tab) -> None:
    tab.open("")
    tab.page.get_by_role("searchbox").fill("capital of Kazakhstan")
    tab.card("Hits").get_by_role("link").first.click()
    heading = tab.page.get_by_role("heading", level=1)
    expect(heading).to_have_text("The capital of Kazakhstan is Astana")
    expect(tab.main).to_contain_text("stated by 3 of 4 sources")
    expect(tab.card("Who says what").locator(".stated.opposes")).to_contain_text("Almanac")
    expect(tab.main).to_contain_text("Sources have disagreed since 20 Jun 2019")
    expect(tab.card("What each lens says").get_by_role("link")).to_have_count(7)
    tab.card("Timeline").get_by_role("link", name="2020 15 Jan").click()
    expect(heading).to_have_text("The capital of Kazakhstan is Nur-Sultan")
    tab.page.get_by_role("link", name="Back to the present").click()
    expect(heading).to_have_text("The capital of Kazakhstan is Astana")
    tab.card("What each lens says").get_by_role("link", name="recency").click()
    expect(tab.main).to_contain_text("won because it is newer")


def a_tie_is_marked_and_shares_are_the_same_in_the_queue(stage: Stage, tab: Tab) -> None:
    tab.open("question", subject="geo://country/BO", predicate="capital")
    shares = tab.card("Who says what").locator(".bar").evaluate_all(SHARES)
    lenses = tab.card("What each lens says")
    for untied in ("best supported", "surest source"):
        expect(lenses.get_by_role("link", name=untied).locator(".badge")).to_have_count(0)
    lenses.get_by_role("link", name="most sources tie").click()
    expect(tab.main).to_contain_text("have the same support, 2 each")
    expect(tab.main.locator(".marks .badge")).to_have_text("tied")
    tab.open("contested", prefix="geo://country/BO")
    queued = tab.card("Queue").locator(".bar").evaluate_all(SHARES)
    require(queued == shares and len(set(shares)) == 2, f"the shares {queued} are {shares}")


def the_overview_shows_content_after_one_count(stage: Stage, tab: Tab) -> None:
    held: list[Route] = []
    others = re.compile(r"/v1/(contested|terms\?by=(prefix|source))")
    tab.page.route(others, lambda route: held.append(route))
    tab.page.get_by_role("link", name="Find", exact=True).click()
    expect(tab.card("Predicates")).to_contain_text("capital")
    for route in held:
        route.continue_()
    tab.page.unroute(others)
    expect(tab.card("Sources")).to_contain_text("Gazetteer")


def a_claim_opens_to_its_proof_and_a_forged_one_fails(stage: Stage, tab: Tab) -> None:
    tab.open("question", subject=KZ, predicate="capital")
    tab.card("Who says what").get_by_role("button", name="Atlas").click()
    expect(tab.dialog).to_contain_text("Signature verified in this browser")
    tab.page.reload()
    expect(tab.dialog).to_contain_text("8 Mar 2023")
    for field, value in (("confidence", 1), ("signatures", None)):

        def forge(route: Route) -> None:
            trace = route.fetch().json()
            envelope = trace["record"]["envelope"]
            envelope[field] = value or [envelope["signatures"][0] | {"signature": "00" * 64}]
            route.fulfill(json=trace)

        tab.page.keyboard.press("Escape")
        tab.page.route("**/v1/trace/*", forge)
        tab.card("Who says what").get_by_role("button", name="Atlas").click()
        expect(tab.dialog).to_contain_text("Not verified")
        tab.page.unroute("**/v1/trace/*")


def a_view_shows_its_command_and_its_json(stage: Stage, tab: Tab) -> None:
    tab.open("question", subject=KZ, predicate="capital", lens="recency")
    tab.press("Command and JSON")
    command = tab.dialog.get_by_text(re.compile("^stemedb ")).inner_text()
    require("Astana" in stage.command(*shlex.split(command)[1:]), "the command gives the answer")
    reply = json.loads(tab.dialog.locator("pre").first.inner_text())
    require(reply["meta"]["lens"] == "recency", "the JSON is that of the view")


def a_subject_has_a_line_for_each_predicate(stage: Stage, tab: Tab) -> None:
    tab.open("subject", subject=KZ)
    expect(tab.page.get_by_role("heading", level=1)).to_have_text("Kazakhstan")
    expect(tab.page.get_by_role("link", name="currency")).to_contain_text("4 agree")
    expect(tab.page.get_by_role("link", name="population")).to_contain_text("18,276,499")
    capital = tab.page.get_by_role("link", name="capital")
    expect(capital).to_contain_text("contested")
    capital.click()
    expect(tab.card("Who says what")).to_be_visible()


def the_table_is_filtered_sorted_saved_and_opens_its_cells(stage: Stage, tab: Tab) -> None:
    tab.open("table", columns="capital", where="capital ~ Sucre")
    expect(tab.main).to_contain_text("in “capital ~ Sucre”")
    tab.check_errors("status of 400")
    tab.page.get_by_label("Where").fill("capital in (sucre, la paz, astana)")
    tab.page.get_by_label("Where").press("Enter")
    subjects = tab.main.get_by_role("rowheader")
    expect(subjects).to_have_text(["geo://country/BO", KZ])
    expect(tab.main).to_contain_text("2 rows")
    tab.main.get_by_role("link", name="capital", exact=True).click()
    expect(subjects).to_have_text([KZ, "geo://country/BO"])
    with tab.page.expect_download() as download:
        tab.page.get_by_role("button", name="Download CSV").click()
    lines = download.value.path().read_text().splitlines()
    require(lines[:2] == ["subject,capital", f"{KZ},Astana"], f"the file has these rows: {lines}")
    tab.main.get_by_role("link", name=re.compile(r"Sucre\s*contested")).click()
    expect(tab.card("Who says what")).to_contain_text("La Paz")


def the_table_puts_names_first_and_lines_up_numbers(stage: Stage, tab: Tab) -> None:
    table = "Town,area,county,name\na,5,Kent,Deal\nb,1200,Fife,Crail\n"
    file = stage.cluster.processes.work / "ports.csv"
    file.write_text(table)
    stage.command("import", file, "--subject", "port://{Town}", "--source", "Ports")
    tab.open("table", prefix="port://")
    rows = tab.card("Rows")
    expect(rows.get_by_role("columnheader")).to_have_text(["Subject", "name", "area", "county"])

    def edges(*texts: str) -> list[tuple[int, int]]:
        boxes = [rows.get_by_text(text, exact=True).bounding_box() for text in texts]
        return [(round(box["x"]), round(box["x"] + box["width"])) for box in boxes if box]

    numbers, texts = edges("area", "5", "1200"), edges("Deal", "Crail")
    require(len({right for _, right in numbers}) == 1, f"numbers end together: {numbers}")
    require(len({left for left, _ in texts}) == 1, f"texts begin together: {texts}")


def sources_are_ranked_and_each_has_a_profile(stage: Stage, tab: Tab) -> None:
    tab.open("sources")
    expect(tab.main).to_contain_text("until stemedb learn has run")
    expect(tab.main).not_to_contain_text("reliability", ignore_case=True)
    tab.page.get_by_role("link", name="Gazetteer").click()
    expect(tab.card("Where it loses")).to_contain_text("it says La Paz")
    expect(tab.card("Whom it resembles").get_by_role("link", name="Wiki")).to_contain_text("alike")
    expect(tab.card("What it says")).to_contain_text("capital")
    tab.card("Whom it resembles").get_by_role("link", name="Atlas").click()
    change = tab.card("If it were withdrawn").get_by_role("link", name="Bolivia")
    expect(change).to_contain_text("Sucre becomes La Paz")


def changes_are_summed_up_and_the_feed_is_live(stage: Stage, tab: Tab) -> None:
    steps = stage.ask(f"/v1/history?subject={KZ}&predicate=capital")["result"]["steps"]
    tab.open("changes", **{"from": steps[2]["as_of"]})
    expect(tab.main.locator(".tile").first).to_contain_text("Changed1")
    expect(tab.card("Answers")).to_contain_text("Nur-Sultan becomes Astana")
    tab.open("changes")
    tab.page.get_by_label("By one import").select_option(label="Gazetteer")
    expect(tab.page).to_have_url(re.compile("source=[0-9a-f]{64}"))
    tab.settle()
    expect(tab.card("Answers")).to_contain_text("Burma")
    tab.page.get_by_role("switch", name="Live feed").check()
    expect(tab.card("Live")).to_contain_text("Waiting for records")
    stage.command("assert", "geo://country/PE", "capital", "Lima")
    expect(tab.card("Live")).to_contain_text("Lima")


def who_only_cites_a_source_is_named(stage: Stage, tab: Tab) -> None:
    atlas = stage.answer("geo://country/BO", "name")["winner"]["source_hash"]
    stage.command("assert", TOWN, "river", "Wend", "--source", atlas)
    tab.open("question", subject=TOWN, predicate="river")
    expect(tab.main.locator(".who")).to_have_text(re.compile(r"[0-9a-f]{8}\)?, citing Atlas"))


def text_that_tries_to_be_markup_stays_text(stage: Stage, tab: Tab) -> None:
    author = stage.ask("/v1/query?prefix=web://&predicate=name")["result"]["answers"][0]["winner"]
    views: list[tuple[str, dict[str, str]]] = [
        ("", {}),
        ("", {"q": MARKUP, "predicate": MARKUP}),
        ("contested", {}),
        ("review", {"prefix": "web://"}),
        ("sources", {}),
        ("table", {}),
        ("source", {"id": author["authors"][0]}),
        ("changes", {"prefix": "web://"}),
        ("question", {"subject": HOSTILE, "predicate": MARKUP}),
        ("question", {"subject": HOSTILE, "predicate": "name", "claim": author["id"]}),
        ("subject", {"subject": HOSTILE}),
    ]
    for view, terms in views:
        tab.open(view, **terms)
        expect(tab.dialog if "claim" in terms else tab.main).to_contain_text(MARKUP)
        expect(tab.page.locator("main img, body script, dialog img")).to_have_count(0)
        require(tab.page.title() != "run", "no script of a claim runs")
        require("\u202e" not in tab.main.inner_text(), "no claim turns the text around")
    tab.page.get_by_role("link", name="onerror").last.click()
    expect(tab.card("Who says what")).to_contain_text(MARKUP)


def a_day_in_a_condition_is_the_readers_day(stage: Stage, tab: Tab) -> None:
    stage.command("assert", "task://1", "due", "2026-03-01T20:00:00Z")
    stage.wait_for("/v1/table?prefix=task://", "task://1")
    for zone, subjects in [("Asia/Tokyo", ["task://1"]), ("America/Lima", [])]:
        reader = Tab(stage.browser, tab.base, zone)
        reader.open("table", prefix="task://", where="due = 2026-03-02")
        expect(reader.main).to_contain_text(f"{len(subjects)} row")
        expect(reader.main.get_by_role("rowheader")).to_have_text(subjects)
        reader.close()

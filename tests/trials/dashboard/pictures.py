#!/usr/bin/env python3
"""Looks at each view in light and dark: axe must find nothing serious, and nothing may be wider
than a telephone. By itself it takes pictures of a cluster that has the countries, like the demo's:

    tests/trials/dashboard/pictures.py http://127.0.0.1:18180/ /tmp/pictures
"""

import argparse
from itertools import pairwise
from pathlib import Path
from typing import Literal

from axe_playwright_python.sync_playwright import Axe
from browser import Tab, launch
from claims import KZ
from playwright.sync_api import sync_playwright
from stage import Stage, require

SCHEMES: tuple[Literal["light", "dark"], ...] = ("light", "dark")
WIDE, NARROW = 1280, 390
OVERFLOW = "document.documentElement.scrollWidth - document.documentElement.clientWidth"
# How long lists take to fill in the names of their subjects.
NAMING_MS = 600


def every_view_is_accessible_and_fits_a_telephone(stage: Stage, tab: Tab) -> None:
    tour(tab, stage.pictures)


def the_navigation_has_room_on_a_telephone(_: Stage, tab: Tab) -> None:
    tab.open("")
    for width in (320, NARROW, 490):
        tab.page.set_viewport_size({"width": width, "height": 800})
        links = tab.page.get_by_role("navigation", name="Views").get_by_role("link").all()
        boxes = [box for link in links if (box := link.bounding_box())]
        for left, right in pairwise(boxes):
            gap = right["x"] - left["x"] - left["width"]
            require(right["y"] > left["y"] or gap >= 12, f"labels are {gap} apart in {width}")
        require(all(box["x"] + box["width"] <= width for box in boxes), "all labels show")
    tab.page.set_viewport_size({"width": WIDE, "height": 800})


def tour(tab: Tab, folder: Path | None) -> None:
    views: list[tuple[str, str, dict[str, str]]] = [
        ("find", "", {}),
        ("search", "", {"q": "capital of Kazakhstan"}),
        ("subject", "subject", {"subject": KZ}),
        ("contested", "contested", {}),
        ("changes", "changes", {}),
        ("cluster", "cluster", {}),
        ("table", "table", {"prefix": "geo://"}),
        ("sources", "sources", {}),
    ]
    for name, view, terms in views:
        tab.open(view, **terms)
        look_at(tab, name, folder)
    tab.card("Ranking").get_by_role("link").first.click()
    tab.card("Where it loses").wait_for()
    look_at(tab, "source", folder)
    tab.open("question", subject=KZ, predicate="capital")
    look_at(tab, "question", folder)
    for name, button in (
        ("claim", tab.card("Who says what").get_by_role("button").first),
        ("correct", tab.page.get_by_role("button", name="Correct")),
        ("behind", tab.page.get_by_role("button", name="Command and JSON")),
    ):
        button.click()
        tab.dialog.wait_for()
        look_at(tab, name, folder)
        tab.page.keyboard.press("Escape")


def look_at(tab: Tab, name: str, folder: Path | None) -> None:
    """Checks what the tab shows, and saves four pictures of it if there is a folder."""
    page = tab.page
    tab.settle()
    if folder:
        page.mouse.move(0, 0)
        page.wait_for_timeout(NAMING_MS)
    # One width for each scheme finds the faults of both in half the time.
    looks = [
        (w, s) for w in (NARROW, WIDE) for s in SCHEMES if folder or (w == WIDE) == (s == "light")
    ]
    for width, scheme in looks:
        page.set_viewport_size({"width": width, "height": 800})
        page.emulate_media(color_scheme=scheme, reduced_motion="reduce")
        if folder:
            is_whole = not tab.dialog.count()
            page.screenshot(path=folder / f"{name}-{width}-{scheme}.png", full_page=is_whole)
        require(page.evaluate(OVERFLOW) <= 0, f"{name} fits into {width} pixels")
        if (width == WIDE) == (scheme == "light"):
            check_with_axe(tab, f"{name} in {scheme}")
    page.emulate_media(color_scheme="light")


def check_with_axe(tab: Tab, what: str) -> None:
    if not tab.page.evaluate("'axe' in window"):
        tab.page.evaluate(Axe().axe_script)
    # Without `preload`, axe does not fetch the style sheets again.
    found = tab.page.evaluate(
        "axe.run({ resultTypes: ['violations'], preload: false }).then((all) => all.violations)"
    )
    serious = [
        f"{violation['id']}: {node['target']}: {node['failureSummary']}"
        for violation in found
        for node in violation["nodes"][:3]
        if violation["impact"] in ("serious", "critical")
    ]
    require(not serious, f"axe finds nothing serious in {what}:\n" + "\n".join(serious))


def main() -> None:
    arguments = argparse.ArgumentParser(
        description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    arguments.add_argument("address", help="of the dashboard of an open cluster")
    arguments.add_argument("folder", type=Path)
    options = arguments.parse_args()
    with sync_playwright() as playwright:
        tab = Tab(launch(playwright), options.address.rstrip("/") + "/")
        tour(tab, options.folder)
        tab.close()


if __name__ == "__main__":
    main()

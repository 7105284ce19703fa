"""The dashboard in a browser: what a person clicks, and reads on the page."""

import re

from door import PREDICATE, REASON, UNDATED, Door, Step, User, given, shown
from playwright.sync_api import Browser, expect

from dashboard.browser import Tab
from nodes import Unheld

# The page gets the curator's key, in the place where it would keep one of its own.
SIGN_IN = """async ([token, id, seed]) => {
    const { holdKey } = await import("./dashboard/login.js");
    const { ownKey } = await import("./dashboard/signing/key.js");
    holdKey({ name: "curator", token, isLogin: false });
    await ownKey();
    const bytes = new Uint8Array(seed);
    const secret = await crypto.subtle.importKey("pkcs8", bytes, "Ed25519", false, ["sign"]);
    const opening = indexedDB.open("stemedb");
    await new Promise((done) => opening.onsuccess = done);
    const change = opening.result.transaction("keys", "readwrite");
    change.objectStore("keys").put({ id, secret }, "own");
    await new Promise((done) => change.oncomplete = done);
}"""
PKCS8_FIRST = bytes.fromhex("302e020100300506032b657004220420")


class Dashboard(Door):
    def __init__(self, user: User, browser: Browser) -> None:
        self.tab = Tab(browser, f"{user.url}/")
        self.tab.open("")
        self.tab.page.evaluate(
            SIGN_IN, [user.access_key, user.key.id, [*PKCS8_FIRST, *user.key.seed]]
        )
        self.tab.page.reload()
        self.tab.check_errors("401", "/v1/login")

    def offers(self, step: Step) -> bool:
        return step.act in ("correct", "decide")

    def act(self, step: Step) -> list[str]:
        self.open_question(step)
        self.tab.press(step.act.capitalize())
        form = self.tab.dialog
        if step.act == "correct":
            form.get_by_label("Value").fill(str(step.value()))
        else:
            values = "[,;] ".join(re.escape(shown(value, step.unit)) for value in step.values)
            form.get_by_role("radio", name=re.compile(f"^{values} ")).check()
            form.get_by_label("Reason").fill(REASON)
        form.get_by_role("button", name="Sign").click()
        expect(self.tab.page.locator("dialog[open]:not(:has([role=alert]))")).to_have_count(0)
        if not form.count():
            return []
        if not (options := form.get_by_label("Period").locator("option").all_inner_texts()):
            raise Unheld(form.inner_text())
        self.tab.press("Cancel")
        return options[1:-1]

    def holds(self, step: Step) -> list[str]:
        self.open_question(step)
        return self.tab.main.locator("h1 mark .value").all_inner_texts()

    def periods(self, step: Step) -> list[str]:
        self.open_question(step)
        return self.tab.main.get_by_label("Period").get_by_role("link").all_inner_texts()[::-1]

    def contested(self, step: Step) -> list[str]:
        self.open("contested", prefix=step.subject)
        titles = self.tab.card("Queue").locator(".predicate").all_inner_texts()
        return [title.partition(", ")[2] or UNDATED for title in titles]

    def search(self, step: Step) -> list[str]:
        self.open("", q=step.words, prefix=step.subject)
        return self.tab.card("Hits").locator(".held > :first-child .value").all_inner_texts()

    def open_question(self, step: Step) -> None:
        self.open("question", subject=step.subject, predicate=PREDICATE, valid_at=step.period)

    def open(self, view: str, **terms: str | None) -> None:
        self.tab.open(view, **given(**terms))
        if failures := self.tab.main.get_by_role("alert").all_inner_texts():
            raise Unheld(*failures)
        self.tab.check_errors("409")

"""A tab with the dashboard, which notes every error of the page."""

import shutil
import sys
import urllib.parse
from pathlib import Path

from playwright.sync_api import Browser, ConsoleMessage, Locator, Playwright, expect

sys.path.append(str(Path(__file__).resolve().parents[1]))
from nodes import HOST, fail

PATIENCE_MS = 30_000
# The nodes under a name that browsers do not trust as they do localhost.
INSECURE_HOST = "insecure.test"


def launch(playwright: Playwright) -> Browser:
    """Starts Debian's Chromium, which finds no host but this machine."""
    chromium = shutil.which("chromium") or fail("first: apt-get install chromium")
    rules = f"--host-resolver-rules=MAP {INSECURE_HOST} {HOST}, MAP * ~NOTFOUND, EXCLUDE {HOST}"
    expect.set_options(timeout=PATIENCE_MS)
    return playwright.chromium.launch(executable_path=chromium, args=[rules])


class Tab:
    """A page in a profile of its own, and so with its own keys."""

    def __init__(self, browser: Browser, base: str, zone: str | None = None) -> None:
        """`base` is the dashboard's address, which ends in a slash."""
        self.base = base
        self.errors: list[str] = []
        context = browser.new_context(viewport={"width": 1280, "height": 800}, timezone_id=zone)
        self.page = context.new_page()
        self.page.set_default_timeout(PATIENCE_MS)
        self.page.on("pageerror", lambda error: self.errors.append(str(error)))
        self.page.on("console", self.note)
        self.main = self.page.locator("main")
        self.dialog = self.page.locator("dialog[open]").last
        self.toast = self.page.locator(".toast")

    def open(self, view: str, **terms: str) -> None:
        """Goes to a view, anew if it is shown already, and waits for all of its parts."""
        address = f"{self.base}#/{view}?{urllib.parse.urlencode(terms)}"
        if self.page.url.startswith(f"{self.base}#"):
            self.page.evaluate(GO_TO, address)
        else:
            self.page.goto(address)
        self.settle()

    def settle(self) -> None:
        self.page.evaluate(SETTLE, PATIENCE_MS)

    def card(self, title: str) -> Locator:
        return self.page.get_by_role("region", name=title, exact=True)

    def press(self, name: str) -> None:
        """Clicks the button of this name, in the topmost dialog if there is one."""
        scope = self.dialog if self.dialog.count() else self.page
        scope.get_by_role("button", name=name, exact=True).click()

    def check_errors(self, *expected: str) -> None:
        """Fails if the page has logged an error, such as a violation of its policy."""
        errors = [error for error in self.errors if not any(one in error for one in expected)]
        self.errors.clear()
        if errors:
            fail("the page logged:\n" + "\n".join(errors))

    def close(self, *expected: str) -> None:
        self.check_errors(*expected)
        self.page.context.close()

    def note(self, message: ConsoleMessage) -> None:
        address = message.location["url"]
        # The issuer's pages are not ours.
        if message.type == "error" and (not address or address.startswith(self.base)):
            self.errors.append(f"{message.text} ({address})")


GO_TO = """address => {
    history.pushState(null, "", address);
    dispatchEvent(new HashChangeEvent("hashchange"));
}"""
# Playwright's own waits look again only after pauses that grow to a second.
SETTLE = """async patience => {
    const end = performance.now() + patience;
    do {
        await new Promise((wake) => setTimeout(wake, 20));
        if (performance.now() > end) throw new Error("the view is still loading");
    } while (document.querySelector("[aria-busy=true], p.progress"));
}"""

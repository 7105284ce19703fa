// Starts the dashboard: the tools beside the menu, the end of a login, and the first view.

import { addressOf, currentAddress } from "./address.js";
import { byId, fill, h, isShortcut } from "./dom.js";
import { answerEvents, endLogin, heldKey, holdKey } from "./login.js";
import { notice } from "./parts/blocks.js";
import { toastFailure } from "./parts/dialog.js";
import { icon } from "./parts/icons.js";
import { currentVisit, route } from "./router.js";
import { access, forgetAccess } from "./session.js";
import { holdSigningKey } from "./signing/key.js";

const THEME = "stemedb.theme";
const root = document.documentElement;
const person = h("span.label", "Account");
/** Whether an answer of this view may be old, and the number of overdue requests. */
const caveats = { isStale: false, overdue: 0 };

/** @param {Partial<typeof caveats>} changes */
function showCaveats(changes) {
  const { isStale, overdue } = Object.assign(caveats, changes);
  fill(
    byId("caveats"),
    isStale && notice("opposes", "info", "This may be stale: a node lags or is cut off."),
    overdue > 0 && notice("plain", "clock", `Waiting for ${location.host} to answer.`),
  );
}

function switchTheme() {
  const preferred = matchMedia("(prefers-color-scheme: dark)").matches ? "dark" : "light";
  const wanted = (root.dataset.theme || preferred) === "dark" ? "light" : "dark";
  // A choice that equals the system's is no choice: the page follows the system again.
  root.dataset.theme = wanted === preferred ? "" : wanted;
  localStorage.setItem(THEME, root.dataset.theme);
}

function showBehind() {
  import("./parts/behind.js").then(({ open }) => open(currentVisit())).catch(toastFailure);
}

function showAccount() {
  import("./parts/account.js").then(({ open }) => open(currentVisit())).catch(toastFailure);
}

/** @param {KeyboardEvent} event */
function searchOnSlash(event) {
  if (event.key !== "/" || !isShortcut(event)) return;
  event.preventDefault();
  if (currentVisit().view === "find") byId("words")?.focus();
  else location.hash = "#/";
}

/** Moves the keys in a link of `stemedb node open --dashboard` out of the address. */
function takeKeys() {
  const { view, terms: { access_key, signing_key, ...terms } } = currentAddress();
  if (!access_key) return;
  history.replaceState(null, "", addressOf(view, terms));
  // Elsewhere, a stranger's link could make a person sign with a key that the stranger knows.
  if (location.hostname !== "127.0.0.1") return;
  holdKey({ name: "", token: access_key, isLogin: false });
  holdSigningKey(signing_key ?? "");
  forgetAccess();
}

async function showView() {
  takeKeys();
  showCaveats({ isStale: false });
  await route();
  fill(person, heldKey()?.name || access().key || "Account");
}

root.dataset.theme = localStorage.getItem(THEME) ?? "";
fill(
  byId("tools"),
  h("button.tool", { onclick: showBehind }, icon("code"), h("span.label", "Command and JSON")),
  h("button.tool", { onclick: switchTheme, "aria-label": "Light or dark" }, icon("theme")),
  h("button.tool", { onclick: showAccount, id: "account" }, icon("person"), person),
);
answerEvents.addEventListener("stale", () => showCaveats({ isStale: true }));
answerEvents.addEventListener("overdue", () => showCaveats({ overdue: caveats.overdue + 1 }));
answerEvents.addEventListener("settled", () => showCaveats({ overdue: caveats.overdue - 1 }));
addEventListener("keydown", searchOnSlash);
addEventListener("hashchange", showView);
await endLogin().catch(toastFailure);
await showView();

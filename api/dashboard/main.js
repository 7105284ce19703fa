// Starts the dashboard: the tools beside the menu, the end of a login, and the first view.

import { byId, fill, h, isShortcut } from "./dom.js";
import { endLogin, heldKey } from "./login.js";
import { toastFailure } from "./parts/dialog.js";
import { icon } from "./parts/icons.js";
import { currentVisit, route } from "./router.js";
import { access } from "./session.js";

const THEME = "stemedb.theme";
const root = document.documentElement;
const person = h("span.label", "Account");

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

async function showView() {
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
addEventListener("keydown", searchOnSlash);
addEventListener("hashchange", showView);
await endLogin().catch(toastFailure);
await showView();

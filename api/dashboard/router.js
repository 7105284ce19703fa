// Shows the view that the address names. Each view is loaded when it is first needed.

import { currentAddress } from "./address.js";
import { byId, fill, h, harmless } from "./dom.js";
import { Refusal } from "./login.js";
import { empty } from "./parts/blocks.js";
import { failure } from "./parts/loading.js";
import { forgetAccess, knowAccess } from "./session.js";
import { Visit } from "./visit.js";

/** @import { Child } from "./shapes.d.ts" */
/** @typedef {{ show: (visit: Visit) => Child | Promise<Child> }} View */

/** Each view, and its section of the menu. @type {Record<string, [string, () => Promise<View>]>} */
const VIEWS = {
  find: ["find", () => import("./views/find.js")],
  subject: ["find", () => import("./views/subject.js")],
  question: ["find", () => import("./views/question.js")],
  table: ["table", () => import("./views/table.js")],
  contested: ["contested", () => import("./views/contested.js")],
  review: ["review", () => import("./views/review.js")],
  pairs: ["table", () => import("./views/pairs.js")],
  decisions: ["contested", () => import("./views/decisions.js")],
  rules: ["contested", () => import("./views/rules.js")],
  sources: ["sources", () => import("./views/sources.js")],
  source: ["sources", () => import("./views/source.js")],
  changes: ["changes", () => import("./views/changes.js")],
  cluster: ["cluster", () => import("./views/cluster.js")],
};

let current = new Visit("", {});

export function currentVisit() {
  return current;
}

/** Replaces the view. The former one stays until the new one has something to show. */
export async function route() {
  const { view, terms } = currentAddress();
  const before = current;
  const visit = current = new Visit(view, terms);
  const main = byId("view");
  before.end();
  for (const dialog of document.querySelectorAll("dialog")) dialog.close();
  main.ariaBusy = "true";
  for (const link of document.querySelectorAll(".top nav a")) {
    const isHere = link.getAttribute("data-section") === VIEWS[view]?.[0];
    link.ariaCurrent = isHere ? "page" : null;
  }
  const content = await contentOf(visit);
  if (visit.signal.aborted) return;
  fill(main, content);
  main.ariaBusy = null;
  document.title = harmless([visit.title, "StemeDB"].filter(Boolean).join(" · "));
  if (before.view !== view || before.title !== visit.title) scrollTo(0, 0);
  const first = main.querySelector("[autofocus]") ?? main;
  if (first instanceof HTMLElement) first.focus({ preventScroll: true });
}

/** @param {Visit} visit @returns {Promise<Child>} */
async function contentOf(visit) {
  if (!Object.hasOwn(VIEWS, visit.view)) {
    return empty("h1", "There is no such page", h("a", { href: "#/" }, "Go to the start"));
  }
  try {
    const [view] = await Promise.all([VIEWS[visit.view][1](), knowAccess()]);
    return await view.show(visit);
  } catch (error) {
    if (error instanceof Refusal && error.status === 401) {
      forgetAccess();
      return await (await import("./views/entrance.js")).show(visit, error);
    }
    // A browser never fetches a module again that failed to load.
    const again = h("button.button", { onclick: () => location.reload() }, "Try again");
    return empty("h1", "This view cannot be shown", failure(error), again);
  }
}

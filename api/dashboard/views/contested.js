// Contested: the queue of disputes, with its filters.

import { addressOf } from "../address.js";
import { h } from "../dom.js";
import { command, grouped } from "../format.js";
import { empty, heading, tabs } from "../parts/blocks.js";
import { filters } from "../parts/filters.js";
import { more, surveyed } from "../parts/loading.js";
import { Queue } from "./queue.js";

/** @import { Child, Dispute, Meta } from "../shapes.d.ts" */
/** @import { Visit } from "../visit.js" */
/**
 * @typedef {object} Page
 * @property {{ questions: Dispute[], total: number, counts: Record<string, number> }} result
 * @property {Meta & { cursor: string | null }} meta
 */

const KINDS = { substance: "Substance", near_numbers: "Near numbers", spelling: "Spelling" };
const SHORTCUTS = [
  ["j k", "move"],
  ["1–9", "decide"],
  ["t", "type a value"],
  ["p", "prefer a source"],
  ["m", "merge spellings"],
  ["a", "alias"],
  ["u", "undo"],
  ["↵", "open"],
];

/** @param {Visit} visit */
export async function show(visit) {
  const { prefix, predicate, kind } = visit.terms;
  const terms = { prefix, predicate, kind, names: true };
  const queue = new Queue(visit);
  const kinds = h("div");
  visit.title = "Contested";
  visit.command = command("contested", [], { prefix, predicate, kind });
  /** @param {Page} page @returns {Child} */
  const rows = ({ result, meta }) => [
    queue.rows(result.questions, meta),
    meta.cursor && more(
      "More questions",
      async () => rows(await visit.get("v1/contested", { ...terms, cursor: meta.cursor })),
    ),
  ];
  /** @param {Page} page @param {boolean} isComplete */
  const render = (page, isComplete) => {
    kinds.replaceChildren(kindTabs(visit, page));
    queue.clear();
    if (page.result.total || !isComplete) return rows(page);
    const why = "Sources agree on every question here, or a curator has decided it.";
    return empty("h2", "Nothing is contested", h("p", why));
  };
  const list = await surveyed(visit, "v1/contested", terms, render);
  queue.onSettled = async () => {
    kinds.replaceChildren(
      kindTabs(visit, await visit.peek("v1/contested", { ...terms, limit: 1 })),
    );
  };
  queue.onNearEnd = () => {
    const button = list.querySelector(".more button");
    if (button instanceof HTMLElement) button.click();
  };
  const cleared = h("p.nothing.cleared", "You have settled all of these.");
  const shortcuts = SHORTCUTS.map(([keys, action]) =>
    h("span", keys.split(" ").map((key) => h("kbd", key)), action)
  );
  return [
    heading(
      "Contested",
      "Questions on which sources disagree, the widest differences first. A bar shows a value’s " +
        "share in the answer; it is empty if a stronger tier outranks the value.",
      h(
        "a.button",
        { href: addressOf("review", { prefix, columns: predicate }) },
        "Review a sample",
      ),
      h("a.button", { href: addressOf("decisions") }, "Decisions and rules"),
    ),
    h("div.toolbar", kinds, filters(visit, { prefix: "Subject prefix", predicate: "Predicate" })),
    h("section.card.queue", { "aria-label": "Queue" }, h("p.shortcuts", shortcuts), list, cleared),
  ];
}

/** @param {Visit} visit @param {Page} page */
function kindTabs(visit, { result: { counts, total } }) {
  const chosen = visit.terms.kind;
  /** @param {string | undefined} kind @param {string} label @param {number | undefined} count */
  const tab = (kind, label, count) => ({
    href: visit.link({ kind }),
    isHere: kind === chosen,
    content: [label, " ", count !== undefined && h("span.count", grouped(count))],
  });
  return tabs("Kind of conflict", [
    tab(undefined, "All contested", chosen ? undefined : total),
    ...Object.entries(KINDS).map(([kind, label]) => tab(kind, label, counts[kind])),
  ]);
}

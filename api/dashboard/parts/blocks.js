// The blocks that views are built of.

import { fill, h, harmless } from "../dom.js";
import { icon } from "./icons.js";

/** @import { Child } from "../shapes.d.ts" */
/** @import { IconName } from "./icons.js" */
/**
 * What a colour means: it holds, it opposes, a curator decided, it failed, or none of these.
 * @typedef {"holds" | "opposes" | "decided" | "failed" | "plain"} Tone
 */

const COPIED_MS = 1500;

/** @param {Child} title @param {Child} lead @param {Child[]} actions */
export function heading(title, lead, ...actions) {
  return h(
    "header.heading",
    h("div", h("h1", title), lead && h("p.lead", lead)),
    h("div.actions", actions),
  );
}

/** @param {string} title @param {Child} aside @param {Child[]} content */
export function card(title, aside, ...content) {
  const head = h("header", h("h2", title), aside && h("span.aside", aside));
  return h("section.card", { "aria-label": title }, head, content);
}

/** @param {Tone} tone @param {Child[]} content */
export function badge(tone, ...content) {
  return h("span.badge", { class: tone }, content);
}

/** @param {Tone} tone @param {IconName} sign @param {Child[]} content */
export function notice(tone, sign, ...content) {
  return h("div.notice", { class: tone }, icon(sign), h("div", content));
}

/** A bar that repeats a number beside it. @param {Tone} tone @param {number} share from 0 to 1 */
export function bar(tone, share) {
  return h("span.bar", { class: tone, "--share": share, "aria-hidden": "true" });
}

/** @param {string} label @param {Child} figure @param {Child[]} more */
export function tile(label, figure, ...more) {
  return h("div.tile", h("span.name", label), h("strong", figure), h("span.note", more));
}

/** @param {"h1" | "h2" | "h3"} level @param {string} title @param {Child[]} content */
export function empty(level, title, ...content) {
  return h("div.empty", h(level, title), content);
}

/** A line in place of a list that has no entry. @param {Child[]} content */
export function nothing(...content) {
  return h("p.nothing", content);
}

/** Names and their values; those without a value are left out. @param {[string, Child][]} rows */
export function facts(rows) {
  const given = rows.filter(([, value]) => value || value === 0);
  return h("dl.facts", given.map(([name, value]) => h("div", h("dt", name), h("dd", value))));
}

/**
 * A table whose rows become cards on a narrow screen. A name that begins with `#` is that of a
 * column of numbers.
 *
 * @param {string[]} names
 * @param {Child[][]} rows
 */
export function table(names, rows) {
  const columns = names.map((name) => ({
    class: name.startsWith("#") && "number",
    "data-name": name.replace("#", ""),
  }));
  return h(
    "table",
    h("thead", h("tr", columns.map((column) => h("th", column, column["data-name"])))),
    h("tbody", rows.map((row) => h("tr", row.map((cell, at) => h("td", columns[at], cell))))),
  );
}

/** @param {string} label @param {{ href: string, isHere: boolean, content: Child }[]} all */
export function tabs(label, all) {
  const links = all.map(({ href, isHere, content }) =>
    h("a", { href, "aria-current": isHere && "true" }, content)
  );
  return h("nav.tabs", { "aria-label": label }, links);
}

/** @param {string} label @param {HTMLElement} control @param {Child} [hint] */
export function field(label, control, hint) {
  return h("div.field", h("label", h("span", label), control), hint && h("small", hint));
}

/** A command or an address, with a button that copies it. @param {string} text */
export function copyable(text) {
  const code = h("code", text);
  const copy = async () => {
    // Without HTTPS there is no clipboard, and the selection is left to be copied by hand.
    getSelection()?.selectAllChildren(code);
    if (!navigator.clipboard) return;
    await navigator.clipboard.writeText(harmless(text));
    fill(button, icon("check"));
    setTimeout(() => fill(button, icon("copy")), COPIED_MS);
  };
  const button = h("button.tool", { type: "button", onclick: copy }, icon("copy"));
  button.ariaLabel = "Copy";
  return h("div.copyable", code, button);
}

/** A sentence of the node, whose commands stand between backticks. @param {string} text */
export function prose(text) {
  return text.split("`").map((part, at) => at % 2 ? h("code", part) : part);
}

/** A link if the address is one of the web; else its text. @param {string} address */
export function outerLink(address) {
  if (!/^https?:\/\//i.test(address)) return address;
  return h("a.link", { href: address, rel: "noreferrer", target: "_blank" }, address);
}

/** A button that shows its key.
 * @param {string} key @param {string} label @param {() => void} onclick */
export function keyed(key, label, onclick) {
  const hint = h("kbd", { "aria-hidden": "true" }, key);
  return h("button.tool", { onclick, "aria-keyshortcuts": key }, hint, label);
}

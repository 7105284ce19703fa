// Makes elements. Strings always become text, never markup.

/** @import { Child, ElementOf } from "./shapes.d.ts" */

/** Control characters other than tabs and line breaks, and overrides of the text's direction. */
const MISLEADING = /[^\P{Cc}\t\n]|[\u202a-\u202e\u2066-\u2069]/gu;

/**
 * An element, as in `h("a.button", { href }, "Open")`. Among the attributes, a function is a
 * listener and `--name` a variable of the style.
 *
 * @template {string} Selector
 * @param {Selector} selector a tag, with classes after dots
 * @param {Record<string, unknown> | Child} [first] the attributes, or the first child
 * @param {Child[]} children
 * @returns {ElementOf<Selector>}
 */
export function h(selector, first, ...children) {
  const [tag, ...classes] = selector.split(".");
  const element = document.createElement(tag);
  const hasAttributes = first?.constructor === Object;
  for (const [name, value] of Object.entries(hasAttributes ? first : {})) {
    if (value === undefined || value === null || value === false) continue;
    if (name === "class") classes.push(value);
    else if (typeof value === "function") element.addEventListener(name.slice(2), value);
    else if (name.startsWith("--")) element.style.setProperty(name, String(value));
    else element.setAttribute(name, value === true ? "" : String(value));
  }
  if (classes.length) element.className = classes.join(" ");
  fill(element, hasAttributes ? null : /** @type {Child} */ (first), children);
  return /** @type {ElementOf<Selector>} */ (element);
}

/** Replaces what is in an element. @param {Element} element @param {Child[]} children */
export function fill(element, ...children) {
  element.replaceChildren(...nodesOf(children));
}

/** @param {Child[]} children @param {string} separator @returns {Child[]} */
export function joined(children, separator) {
  return children.filter(Boolean).map((child, at) => [at > 0 && separator, child]);
}

/** An element of `index.html`. @param {string} id */
export function byId(id) {
  return /** @type {HTMLElement} */ (document.getElementById(id));
}

/** A text that cannot disguise itself or its neighbours. @param {string} text */
export function harmless(text) {
  return text.replace(MISLEADING, "␣");
}

/** Whether a key press is meant for the page, not for a field. @param {KeyboardEvent} event */
export function isShortcut(event) {
  const isTyping = event.target instanceof Element && event.target.matches("input, select");
  const isModified = event.ctrlKey || event.metaKey || event.altKey;
  return !isTyping && !isModified && !document.querySelector("dialog[open]");
}

/** @param {Child} child @returns {(Node | string)[]} */
function nodesOf(child) {
  if (Array.isArray(child)) return child.flatMap(nodesOf);
  if (child === null || child === undefined || child === false) return [];
  return [child instanceof Node ? child : harmless(String(child))];
}

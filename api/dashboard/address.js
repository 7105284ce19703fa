// The addresses of views, like `#/question?subject=…`. They are in the hash, so that the page works
// under any path.

/** @import { Dated, Terms } from "./shapes.d.ts" */

/** The view that the browser's address names, and its parameters. */
export function currentAddress() {
  const [, view, query] = /^#?\/?([^?]*)\??(.*)$/.exec(location.hash) ?? [];
  const given = [...new URLSearchParams(query)].filter(([, value]) => value);
  return { view: view || "find", terms: Object.fromEntries(given) };
}

/** @param {string} view @param {Terms} [terms] */
export function addressOf(view, terms = {}) {
  return withQuery(`#/${view === "find" ? "" : view}`, terms);
}

/** @param {Dated} question @param {Terms} [more] */
export function questionAddress(
  { subject, predicate, period, valid_at = period?.valid_at },
  more = {},
) {
  return addressOf("question", { subject, predicate, valid_at, ...more });
}

/**
 * Leaves out empty terms, and keeps subjects readable.
 *
 * @param {string} path
 *
 * @param {Terms} terms
 */
export function withQuery(path, terms) {
  const query = new URLSearchParams();
  for (const [name, value] of Object.entries(terms)) {
    if ((value ?? "") !== "") query.set(name, String(value).normalize());
  }
  const text = String(query).replaceAll("%3A", ":").replaceAll("%2F", "/");
  return text ? `${path}?${text}` : path;
}

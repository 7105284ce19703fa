// What the access key may do, and what the signing key curates. The node checks every request
// itself: this only decides what the page offers.

import { withQuery } from "./address.js";
import { ask } from "./login.js";
import { storedKey } from "./signing/key.js";

/** @import { Access } from "./shapes.d.ts" */

/** @type {Access | undefined} */
let known;

/** What the node said last. Views are shown only once it has. */
export function access() {
  return known ?? { open: false, key: null, read: [], write: [], rights: [], curates: [] };
}

/** Asks the node, unless it has answered before. */
export async function knowAccess() {
  return known ?? await renewAccess();
}

/** @returns {Promise<Access>} */
export async function renewAccess() {
  const key = await storedKey();
  known = await ask(withQuery("v1/access", { agent: key?.id }));
  return access();
}

export function forgetAccess() {
  known = undefined;
}

/** @param {string} right like `feed` */
export function may(right) {
  return access().rights.some((held) => held === right || held === "root");
}

/**
 * Whether a subject is one of these, or below one.
 *
 * @param {string[]} all
 *
 * @param {string} subject
 */
export function covers(all, subject) {
  return all.some((prefix) =>
    prefix === "*" || prefix === subject ||
    subject.startsWith(prefix.endsWith("/") ? prefix : `${prefix}/`)
  );
}

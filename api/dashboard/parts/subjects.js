// Subjects: their names for people, their paths, and questions as entries of a list.

import { addressOf, questionAddress } from "../address.js";
import { fill, h } from "../dom.js";
import { words } from "../format.js";
import { valueText } from "./values.js";

/** @import { Child, Dated } from "../shapes.d.ts" */
/** @import { Visit } from "../visit.js" */

const NAMES_MAX = 2000;
const NAME_CHARS_MAX = 80;
/** A list shows its content first, and asks for names if it is still there after this time. */
const NAMING_DELAY_MS = 60;

/** The names that were looked up; empty if there is none. @type {Map<string, string>} */
const names = new Map();
/** Those that a visit is looking up. @type {WeakMap<Visit, Map<string, Promise<string>>>} */
const pending = new WeakMap();

/**
 * The value of a subject's `name`, or else the end of its path.
 *
 * @param {Visit} visit
 *
 * @param {string} subject
 */
export async function nameOf(visit, subject) {
  if (names.has(subject)) return knownName(subject);
  const asked = pending.get(visit) ?? new Map();
  if (!asked.has(subject)) pending.set(visit, asked.set(subject, lookUp(visit, subject)));
  await asked.get(subject);
  return knownName(subject);
}

/**
 * A subject's name, which appears as soon as it is known.
 *
 * @param {Visit} visit
 *
 * @param {string} subject
 */
export function named(visit, subject) {
  const shown = h("bdi", knownName(subject));
  if (names.has(subject)) return shown;
  visit.pause(NAMING_DELAY_MS).then(async (goesOn) => {
    if (goesOn) fill(shown, await nameOf(visit, subject));
  });
  return shown;
}

/** Forgets what an earlier key could read. */
export function forgetNames() {
  names.clear();
}

/** `geo://`, `country/` and `KZ`. @param {string} path */
export function levelsOf(path) {
  return path.match(/[^/]*\/+|[^/]+/g) ?? [];
}

/** A subject, each level of which leads to what is below it. @param {string} subject */
export function crumbs(subject) {
  const links = levelsOf(subject).map((level, at, all) => {
    const prefix = all.slice(0, at + 1).join("");
    const isLast = at === all.length - 1;
    const href = isLast ? addressOf("subject", { subject }) : addressOf("find", { prefix });
    return h("a", { href }, level);
  });
  return h("nav.crumbs", { "aria-label": "Path of the subject" }, links);
}

/** @param {Visit} visit @param {Dated} question */
export function questionTitle(visit, { subject, predicate, period }) {
  const asked = h("span.predicate", words(predicate), period && `, ${period.label}`);
  return h(
    "span.question",
    h("span.title", named(visit, subject), asked),
    h("span.path", subject),
  );
}

/**
 * An entry of a list that leads to its question.
 *
 * @param {Visit} visit
 *
 * @param {Dated} question
 *
 * @param {Child[]} cells
 */
export function questionRow(visit, question, ...cells) {
  return h("a.row", { href: questionAddress(question) }, questionTitle(visit, question), cells);
}

/** @param {string} subject */
function knownName(subject) {
  return names.get(subject) || (levelsOf(subject).at(-1) ?? subject);
}

/** @param {Visit} visit @param {string} subject */
async function lookUp(visit, subject) {
  const terms = { subject, predicate: "name", aliases: "follow", detail: "brief", claims: 1 };
  // The path serves as well, so a failure is not worth a message.
  const reply = await visit.peek("v1/query", terms).catch(() => undefined);
  if (!reply) return;
  const winner = reply.result.answers[0]?.winner;
  const name = winner ? valueText(winner) : "";
  if (names.size >= NAMES_MAX) names.clear();
  names.set(subject, name.length <= NAME_CHARS_MAX ? name : "");
}

// What the last run of `stemedb merge` has left for the views: its columns and doubtful pairs.

import { access, covers } from "../session.js";
import { levelsOf } from "./subjects.js";

/** @import { Visit } from "../visit.js" */
/** @typedef {{ prefix: string, columns: string[], pairs: string[][], doubtful: number }} Merge */

/** The most beginnings of a subject that are tried as the prefix of a merge. */
const LEVELS_MAX = 3;
/** Predicates that say what a row is, like `name`, `Title` or `official_name`. */
const NAME_LIKE = /(^|[ _.:/-])(name|title|label)$/i;

/**
 * The merge whose prefix a subject or a prefix begins with, if there is one.
 *
 * @param {Visit} visit
 * @param {string} path
 * @returns {Promise<Merge | undefined>}
 */
export async function mergeOf(visit, path) {
  const levels = levelsOf(path).slice(0, LEVELS_MAX);
  const prefixes = new Set([...levels.map((_, at) => levels.slice(0, at + 1).join("")), path]);
  for (const prefix of prefixes) {
    if (!prefix || !covers(access().read, prefix)) continue;
    const { last_run } = await visit.peek("v1/merges", { prefix });
    if (last_run) return { prefix, ...last_run };
  }
}

/** Sorts predicates: those of `first` in that order, then names, then the others alphabetically.
 * @param {Iterable<string>} predicates @param {string[]} first */
export function inOrder(predicates, first) {
  const all = new Set(predicates);
  const sorted = [...all].sort();
  const names = sorted.filter((it) => NAME_LIKE.test(it)).sort((a, b) => a.length - b.length);
  return [...new Set([...first.filter((name) => all.has(name)), ...names, ...sorted])];
}

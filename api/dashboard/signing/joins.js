// Takes a subject out of the row that aliases have joined it to.

import { alias, refuseAlias, undo } from "./records.js";

/** @import { Visit } from "../visit.js" */

/**
 * Retracts the subject's aliases, and refuses them, so that no later merge joins it again. The
 * other names of the row stay joined.
 *
 * @param {Visit} visit
 * @param {string} subject
 * @param {string[]} names all names of the row, the preferred one first
 */
export async function separate(visit, subject, names) {
  /** @type {{ aliases: { id: string, from: string, to: string }[] }} */
  const { aliases } = await visit.readCurrent("v1/aliases", { subject, limit: 1000 });
  const others = names.filter((name) => name !== subject);
  const isLinked = (/** @type {string} */ name) =>
    aliases.some(({ from, to }) => name === from || name === to);
  const [first, ...rest] = others.filter(isLinked);
  for (const name of rest) await alias(name, first);
  // The refusals precede the retractions, or a failure in between would let a merge join it again.
  for (const other of others) await refuseAlias(subject, other);
  await undo(aliases.map(({ id }) => ({ id })), "the rows are different things");
}

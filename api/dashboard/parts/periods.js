// The periods of a question, as the node cuts and names them.

import { counted } from "../format.js";
import { notice, tabs } from "./blocks.js";

/** @import { Answer, Question } from "../shapes.d.ts" */
/** @import { Visit } from "../visit.js" */

const PERIODS_MAX = 1000;

/** A tab for each period, and the period that is shown. @param {Visit} visit
 * @param {Question} question @param {number} shownMs */
export async function periodTabs(visit, question, shownMs) {
  const terms = { valid_at: "each", aliases: "follow", detail: "brief", claims: 1 };
  const asked = { ...question, ...terms, as_of: visit.terms.as_of, limit: PERIODS_MAX };
  /** @type {Answer[]} */
  const answers = [];
  let cursor;
  do {
    const { result, meta } = await visit.peek("v1/query", { ...asked, cursor });
    answers.push(...result.answers);
    cursor = meta.cursor;
  } while (cursor && answers.length < PERIODS_MAX);
  const all = answers.map((answer) => answer.period).reverse();
  /** @param {number} ms */
  const at = (ms) =>
    all.find((one) => one && (one.valid_from ?? ms) <= ms && ms < (one.valid_to ?? Infinity));
  const shown = at(shownMs);
  // The undated answer has no moment of its own, so its tab leads to the present.
  const links = all.filter((period) => period || !at(Date.now())).map((period) => ({
    href: visit.link({ valid_at: period?.valid_at }),
    isHere: period === shown,
    content: period?.label ?? "Undated",
  }));
  const cut = `Only the first ${counted(all.length, "period")} have a tab.`;
  const isChoice = links.some((link) => !link.isHere);
  return {
    shown,
    choice: isChoice && [tabs("Period", links), cursor && notice("plain", "info", cut)],
  };
}

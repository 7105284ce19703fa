// The rows that sources state under some subjects, side by side.

import { addressOf } from "../address.js";
import { h } from "../dom.js";
import { words } from "../format.js";
import { nothing } from "./blocks.js";
import { inOrder } from "./merges.js";
import { valueList, valueText, who } from "./values.js";

/** @import { Answer, Child, Claim } from "../shapes.d.ts" */
/** @import { Visit } from "../visit.js" */
/** @typedef {{ subject: string, source: string, cells: Map<string, Claim[]> }} SourceRow */

const SUBJECTS_MAX = 12;
const PREDICATES_MAX = 100;
const CLAIMS_MAX = 50;

/**
 * Reads a row for each source and subject. Aliases are not followed.
 *
 * @param {Visit} visit
 * @param {string[]} subjects
 * @returns {Promise<{ rows: SourceRow[], isCut: boolean }>}
 */
export async function sourceRows(visit, subjects) {
  const terms = { names: true, valid_at: "latest", limit: PREDICATES_MAX, claims: CLAIMS_MAX };
  const asked = subjects.slice(0, SUBJECTS_MAX);
  const replies = await Promise.all(
    asked.map((subject) => visit.get("v1/query", { subject, ...terms })),
  );
  /** @type {Map<string, SourceRow>} */
  const rows = new Map();
  for (const { result, meta } of replies) {
    for (const answer of /** @type {Answer[]} */ (result.answers)) {
      const { subject, predicate, winner, beside = [], runners_up = [] } = answer;
      for (const claim of [winner ?? [], beside, runners_up].flat()) {
        const key = `${claim.authors[0]} ${subject}`;
        const row = rows.get(key) ?? { subject, source: who(claim, meta), cells: new Map() };
        row.cells.set(predicate, [...row.cells.get(predicate) ?? [], claim]);
        rows.set(key, row);
      }
    }
  }
  const isCut = subjects.length > asked.length || replies.some((reply) => reply.meta.cursor);
  return { rows: [...rows.values()], isCut };
}

/**
 * A column for each row. The lines in which the rows differ are marked.
 *
 * @param {{ rows: SourceRow[], isCut: boolean }} found
 * @param {string[]} columns the predicates that come first
 * @param {(row: SourceRow) => Child} [action] what stands under a row's name
 */
export function sideBySide({ rows, isCut }, columns, action) {
  const heads = rows.map((row) =>
    h(
      "th",
      { scope: "col" },
      h("bdi", row.source),
      h("a.path", { href: addressOf("subject", { subject: row.subject }) }, row.subject),
      action?.(row),
    )
  );
  const lines = inOrder(rows.flatMap((row) => [...row.cells.keys()]), columns).map((predicate) => {
    const cells = rows.map((row) => row.cells.get(predicate));
    const texts = cells.flatMap((claims) => claims?.map(valueText).sort().join("\n") ?? []);
    const tone = new Set(texts).size > 1 && "opposes";
    return h(
      "tr",
      h("th", { scope: "row" }, words(predicate)),
      cells.map((claims) => h("td", { class: claims && tone }, claims && valueList(claims))),
    );
  });
  return h(
    "div.sheet.side-by-side",
    { role: "group", "aria-label": "Rows side by side", tabindex: 0 },
    h("table", h("thead", h("tr", h("td"), heads)), h("tbody", lines)),
    isCut && nothing("There are more rows or predicates than are shown."),
  );
}

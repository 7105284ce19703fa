// Decisions: the answers that curators have decided, the newest first, each with its undo.

import { questionAddress } from "../address.js";
import { fill, h, joined } from "../dom.js";
import { counted, day, moment } from "../format.js";
import { badge, empty, heading, table } from "../parts/blocks.js";
import { toast, toastFailure } from "../parts/dialog.js";
import { filters } from "../parts/filters.js";
import { gapNotices } from "../parts/gaps.js";
import { more } from "../parts/loading.js";
import { questionTitle } from "../parts/subjects.js";
import { heldValues } from "../parts/values.js";
import { access, covers } from "../session.js";
import { authorLink, curationTabs } from "./rules.js";

/** @import { Child, Decision, TableMeta } from "../shapes.d.ts" */
/** @import { Visit } from "../visit.js" */
/** @typedef {{ result: { decisions: Decision[], total: number }, meta: TableMeta }} Page */

const COLUMNS = ["Question", "Value", "Reason", "Curator", "Decided", "Action"];
const ROWS_PER_PAGE = 20;

/** @param {Visit} visit */
export async function show(visit) {
  const { prefix, columns } = visit.terms;
  const terms = { prefix, columns, limit: ROWS_PER_PAGE };
  visit.title = "Decisions";
  /** @param {Child[][]} before @param {Page} page @returns {Child} */
  const list = (before, { result, meta: { cursor } }) => {
    const rows = [...before, ...result.decisions.map((decision) => row(visit, decision))];
    const shown = table(COLUMNS, rows);
    const next = async () => {
      const longer = list(rows, await visit.get("v1/decisions", { ...terms, cursor }));
      shown.remove();
      return longer;
    };
    return [shown, cursor && more("More decisions", next)];
  };
  /** @type {Page} */
  const first = await visit.get("v1/decisions", terms);
  const { total } = first.result;
  const lead = "The newest first. After an undo, the sources or an earlier decision count again.";
  return [
    heading("Decisions", [total > 0 && `${counted(total, "decided answer")}. `, lead]),
    h(
      "div.toolbar",
      h("div", curationTabs(visit)),
      filters(visit, { prefix: "Subject prefix", columns: "Predicates" }),
    ),
    gapNotices(first.meta),
    total
      ? h("section.card.decisions", { "aria-label": "Decisions" }, list([], first))
      : empty("h2", "No decisions", h("p", "Decide a contested question, or judge in a review.")),
  ];
}

/** @param {Visit} visit @param {Decision} listed */
function row(visit, listed) {
  const { subject, holds, decision, decided_at, records } = listed;
  const held = h("span.held.decided", heldValues(holds));
  const button = h("button.tool", "Undo");
  const action = h("span", covers(access().curates, subject) && button);
  // The row stays, so that the list keeps its pages and its place.
  const takeBack = async () => {
    button.disabled = true;
    await (await import("../signing/records.js")).undo(records, "undone");
    held.classList.add("undone");
    fill(action, badge("plain", "undone"));
    toast("Undone.");
  };
  button.onclick = () => takeBack().catch(toastFailure).finally(() => button.disabled = false);
  return [
    h("a", { href: questionAddress(listed) }, questionTitle(visit, listed)),
    held,
    h(
      "span",
      joined([
        decision.reason && h("bdi", decision.reason),
        decision.kind === "gold_standard" && badge("plain", "gold standard"),
        decision.sources_changed && badge("opposes", "sources changed"),
        decision.challenged && badge("opposes", "challenged"),
      ], " "),
    ),
    h("span", joined(decision.curators.map((id) => authorLink(visit, id)), ", ")),
    h("span.when", { title: moment(decided_at) }, day(decided_at)),
    action,
  ];
}

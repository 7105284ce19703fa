// Rules: which source curators believe for each predicate, each with its undo.

import { addressOf } from "../address.js";
import { h, joined } from "../dom.js";
import { command, counted, day, words } from "../format.js";
import { empty, heading, prose, table } from "../parts/blocks.js";
import { toast, toastFailure } from "../parts/dialog.js";
import { agentName, authorName } from "../parts/values.js";
import { access, covers } from "../session.js";

/** @import { Rule } from "../shapes.d.ts" */
/** @import { Visit } from "../visit.js" */

const COLUMNS = ["Predicate", "Believes", "When", "Synonyms", "Signed", "Action"];
const SETS_SHOWN = 3;
const SURVEY_WAIT_MS = 5000;

/** @param {Visit} visit */
export async function show(visit) {
  visit.title = "Rules";
  visit.command = command("predicate rule list");
  /** @type {Rule[]} */
  const rules = (await visit.get("v1/rules")).rules;
  const how = "Prefer a source in a dispute, or use `stemedb predicate rule set`.";
  const rows = rules.map((rule) => row(visit, rule));
  return [
    heading("Rules", "Which source to believe for a predicate. Undo brings back the rule before."),
    rows.length
      ? h("section.card", { "aria-label": "Rules" }, table(COLUMNS, rows))
      : empty("h2", "No rules yet", h("p", prose(how))),
  ];
}

/** @param {Visit} visit @param {Rule} rule */
function row(visit, rule) {
  const { predicate, prefix, sources = [], fallback, order, synonyms = [] } = rule;
  const believed = [...sources.map((id) => sourceLink(visit, id)), fallback && `the ${fallback}`];
  const sets = synonyms.slice(0, SETS_SHOWN).map((set) => h("bdi", set.join(" = ")));
  const rest = synonyms.length - sets.length;
  const undo = async () => {
    const { retract } = await import("../signing/records.js");
    const { effect } = await retract(rule.id, undefined, "undone");
    toast(effect?.counts === false ? effect.explanation : "Undone.");
    visit.refresh();
  };
  const disputes = addressOf("contested", { predicate, prefix });
  return [
    [
      h("a.link", { href: disputes }, h("bdi", words(predicate))),
      prefix && [" under ", h("code", prefix)],
    ],
    joined(believed, ", then "),
    believed.some(Boolean) && (order ? "always" : "in ties"),
    joined([...sets, rest > 0 && counted(rest, "more set")], " · "),
    day(rule.timestamp),
    covers(access().curates, prefix ?? "*") &&
    h("button.tool", { onclick: () => undo().catch(toastFailure) }, "Undo"),
  ];
}

/** A link that shows the key until the name is known. @param {Visit} visit @param {string} id */
function sourceLink(visit, id) {
  const name = h("bdi", agentName(id));
  // An author without claims under this key's prefixes has no profile.
  visit.peek(`v1/authors/${id}`, { wait_ms: SURVEY_WAIT_MS })
    .then(({ author }) => name.replaceChildren(h("span", authorName(author))), () => {});
  return h("a.link", { href: addressOf("source", { id }) }, name);
}

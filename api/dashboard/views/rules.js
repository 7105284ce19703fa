// Rules: which source curators believe for each predicate, each with its undo.

import { addressOf } from "../address.js";
import { fill, h, joined } from "../dom.js";
import { command, counted, day, words } from "../format.js";
import { badge, empty, heading, prose, table, tabs } from "../parts/blocks.js";
import { toast, toastFailure } from "../parts/dialog.js";
import { agentName, authorName } from "../parts/values.js";
import { access, covers } from "../session.js";

/** @import { Rule } from "../shapes.d.ts" */
/** @import { Visit } from "../visit.js" */

const COLUMNS = ["Predicate", "Believes", "When", "Synonyms", "Signed", "Action"];
const SETS_SHOWN = 3;
const SURVEY_WAIT_MS = 5000;

/** The names that a visit has asked for. @type {WeakMap<Visit, Map<string, Promise<string>>>} */
const asked = new WeakMap();

/** @param {Visit} visit */
export async function show(visit) {
  visit.title = "Rules";
  visit.command = command("predicate rule list");
  /** @type {Rule[]} */
  const rules = (await visit.get("v1/rules")).rules;
  const how = "Prefer a source in a dispute, or use `stemedb predicate rule set`.";
  const rows = rules.map((rule) => row(visit, rule, rules));
  return [
    heading("Rules", "Which source to believe for a predicate. Undo brings back the rule before."),
    h("div.toolbar", h("div", curationTabs(visit))),
    rows.length
      ? h("section.card", { "aria-label": "Rules" }, table(COLUMNS, rows))
      : empty("h2", "No rules yet", h("p", prose(how))),
  ];
}

/** Leads between the decisions and the rules. @param {Visit} visit */
export function curationTabs({ view }) {
  const links = Object.entries({ decisions: "Decisions", rules: "Rules" });
  return tabs(
    "What curators have signed",
    links.map(([name, content]) => ({ href: addressOf(name), isHere: name === view, content })),
  );
}

/** A link that shows the key until the name is known. @param {Visit} visit @param {string} id */
export function authorLink(visit, id) {
  const names = asked.get(visit) ?? new Map();
  // An author without claims under this key's prefixes has no profile.
  const name = names.get(id) ?? visit.peek(`v1/authors/${id}`, { wait_ms: SURVEY_WAIT_MS })
    .then(({ author }) => authorName(author), () => agentName(id));
  asked.set(visit, names.set(id, name));
  const shown = h("bdi", agentName(id));
  name.then((/** @type {string} */ text) => fill(shown, text));
  return h("a.link", { href: addressOf("source", { id }) }, shown);
}

/** @param {Visit} visit @param {Rule} rule @param {Rule[]} all */
function row(visit, rule, all) {
  const { predicate, prefix, sources = [], fallback, order, synonyms = [], together = [] } = rule;
  const believed = [...sources.map((id) => authorLink(visit, id)), fallback && `the ${fallback}`];
  const shadowing = all.find(({ id }) => id === rule.shadowed_by);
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
    h(
      "div",
      h("a.link", { href: disputes }, h("bdi", words(predicate))),
      prefix && [" under ", h("code", prefix)],
      together.length > 0 &&
        h("p.muted", "together with ", h("bdi", together.map(words).join(", "))),
      rule.shadowed_by && h(
        "p.muted",
        badge("opposes", "shadowed"),
        shadowing && [" by the rule for ", h("bdi", words(shadowing.predicate))],
      ),
    ),
    h("span", joined(believed, ", then ")),
    believed.some(Boolean) && (order ? "always" : "in ties"),
    h("span", joined([...sets, rest > 0 && counted(rest, "more set")], " · ")),
    h("span.when", day(rule.timestamp)),
    covers(access().curates, prefix ?? "*") &&
    h("button.tool", { onclick: () => undo().catch(toastFailure) }, "Undo"),
  ];
}

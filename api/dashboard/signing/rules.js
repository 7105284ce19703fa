// The form in which a curator prefers a source for a predicate, and sees what that would change.

import { withQuery } from "../address.js";
import { fill, h } from "../dom.js";
import { counted, words } from "../format.js";
import { ask } from "../login.js";
import { field } from "../parts/blocks.js";
import { openForm } from "../parts/dialog.js";
import { failure } from "../parts/loading.js";
import { questionTitle } from "../parts/subjects.js";
import { transition, value, who } from "../parts/values.js";
import { access, covers } from "../session.js";
import { mayCurate } from "./forms.js";
import { ownKey } from "./key.js";
import { setRule } from "./records.js";

/** @import { Change, Claim, Meta, Question, Rule, RuleTerms } from "../shapes.d.ts" */
/** @import { Visit } from "../visit.js" */

const CHANGES_SHOWN = 5;

/**
 * Has a curator put the author of one of some claims first in the rule for their predicate.
 *
 * @param {Visit} visit
 * @param {Question} question
 * @param {Claim[]} claims
 * @param {Meta} meta
 * @returns {Promise<string | undefined>} the id of the rule
 */
export async function prefer(visit, { subject, predicate }, claims, meta) {
  if (!await mayCurate(subject)) return undefined;
  /** @type {Rule[]} */
  const all = (await visit.peek("v1/rules")).rules;
  const rules = all.filter((rule) => rule.predicate === predicate);
  const prefix = prefixFor(subject, rules);
  const before = rules.find((rule) => rule.prefix === prefix);
  const firsts = new Map(claims.toReversed().map((claim) => [claim.authors[0], claim]));
  const options = [...firsts].reverse().map(([author, claim], at) =>
    h(
      "label.choice",
      h("input", { type: "radio", name: "source", value: author, required: true, autofocus: !at }),
      h("bdi", who(claim, meta)),
      h("span.muted", value(claim)),
    )
  );
  const when = h(
    "select",
    { name: "order" },
    h("option", { value: "" }, "In ties"),
    h("option", { value: "strict", selected: Boolean(before?.order) }, "Always, if it has a value"),
  );
  /** @param {FormData} given @returns {RuleTerms} */
  const termsIn = (given) => {
    const first = String(given.get("source"));
    const sources = [first, ...before?.sources?.filter((other) => other !== first) ?? []];
    const order = given.get("order") ? "strict" : undefined;
    const { fallback, synonyms } = before ?? {};
    return { predicate, prefix, sources, order, fallback, synonyms };
  };
  const preview = h("div.stack", { role: "status" }, h("p.muted", "Pick one to see what changes."));
  let trial = new AbortController();
  const onchange = () => {
    const given = new FormData(when.form ?? undefined);
    if (!given.has("source")) return;
    trial.abort();
    const { signal } = trial = new AbortController();
    showChanges(visit, termsIn(given), preview, signal)
      .catch((error) => signal.aborted || fill(preview, failure(error)));
  };
  const where = prefix ? ["under ", h("code", prefix)] : "of all subjects";
  const content = h(
    "div.stack",
    { onchange },
    h("p", "For ", h("strong", h("bdi", words(predicate))), " ", where, ", believe:"),
    h("fieldset", h("legend", "Source"), options),
    field("When", when),
    preview,
  );
  const form = { title: "Prefer a source", submit: "Sign the rule", content };
  return await openForm(form, (given) => setRule(termsIn(given))).finally(() => trial.abort());
}

/**
 * The prefix of the rule that applies to a subject, unless the curator's own is narrower.
 *
 * @param {string} subject
 * @param {Rule[]} rules
 */
function prefixFor(subject, rules) {
  const covering = (/** @type {string[]} */ all) =>
    all.filter((prefix) => covers([prefix], subject)).map((one) => one === "*" ? "" : one).sort();
  const [widestOwn] = covering(access().curates);
  const ruled = covering(rules.map((rule) => rule.prefix ?? "*"));
  return [widestOwn, ...ruled].sort().at(-1) || undefined;
}

/**
 * Counts the answers that a rule would change, page by page, and shows the first.
 *
 * @param {Visit} visit
 * @param {RuleTerms} terms
 * @param {HTMLElement} into
 * @param {AbortSignal} signal
 */
async function showChanges(visit, terms, into, signal) {
  const rule = { kind: "predicate_rule", authors: [(await ownKey()).id], timestamp: 0, ...terms };
  const headers = { "content-type": "application/x-ndjson" };
  const request = { method: "POST", headers, body: JSON.stringify(rule), signal };
  const asked = {
    predicate: terms.predicate,
    prefix: terms.prefix,
    aliases: "follow",
    limit: 1000,
  };
  /** @type {HTMLElement[]} */
  const rows = [];
  let count = 0;
  let cursor;
  fill(into, h("p.muted", "Comparing…"));
  do {
    const { result, meta } = await ask(
      withQuery("v1/rules/preview", { ...asked, cursor }),
      request,
    );
    signal.throwIfAborted();
    /** @type {Change[]} */
    const changes = [...result.changes, ...result.periods];
    for (const change of changes.slice(0, CHANGES_SHOWN - rows.length)) {
      rows.push(h("p", questionTitle(visit, change), " ", transition(change.before, change.after)));
    }
    count += changes.length;
    cursor = meta.cursor;
    const total = `${counted(count, "answer")} would change${cursor ? " so far…" : "."}`;
    fill(into, h("p", h("strong", total)), rows);
  } while (cursor);
}

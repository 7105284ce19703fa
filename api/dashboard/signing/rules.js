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
import { READ_CURRENT } from "../visit.js";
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
  /** @type {{ rules: Rule[] }[]} */
  const [{ rules: [before] }, { rules: all }] = await Promise.all([
    visit.readCurrent("v1/rules", { subject, predicate }),
    visit.readCurrent("v1/rules"),
  ]);
  const prefix = prefixFor(subject, before);
  // The rule that applies may be under another name of the predicate.
  const ruled = before?.predicate ?? predicate;
  const partners = partnersOf([predicate, ruled], all);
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
    const { fallback, synonyms, together } = before ?? {};
    return { predicate: ruled, prefix, sources, order, fallback, synonyms, together };
  };
  const preview = h("div.stack", { role: "status" }, h("p.muted", "Pick one to see what changes."));
  let trial = new AbortController();
  const onchange = () => {
    const given = new FormData(when.form ?? undefined);
    if (!given.has("source")) return;
    trial.abort();
    const { signal } = trial = new AbortController();
    showChanges(visit, termsIn(given), [predicate, ...partners], preview, signal)
      .catch((error) => signal.aborted || fill(preview, failure(error)));
  };
  const where = prefix ? ["under ", h("code", prefix)] : "of all subjects";
  const content = h(
    "div.stack",
    { onchange },
    h("p", "For ", h("strong", h("bdi", words(predicate))), " ", where, ", believe:"),
    h("fieldset", h("legend", "Source"), options),
    field("When", when),
    partners.length > 0 &&
      h("p.muted", `A rule takes it from one source with ${partners.map(words).join(", ")}.`),
    preview,
  );
  const form = { title: "Prefer a source", submit: "Sign the rule", content };
  return await openForm(form, (given) => setRule(termsIn(given))).finally(() => trial.abort());
}

/**
 * The prefix of the rule that applies to a subject, unless the curator's own is narrower.
 *
 * @param {string} subject
 * @param {Rule} [applying]
 */
function prefixFor(subject, applying) {
  const { curates } = access();
  if (covers(curates, applying?.prefix ?? "*")) return applying?.prefix;
  return curates.filter((prefix) => covers([prefix], subject)).sort()[0];
}

/** The predicates that rules take together with one. @param {string[]} names @param {Rule[]} all */
function partnersOf(names, all) {
  const groups = all.filter((rule) => !rule.shadowed_by)
    .map((rule) => [rule.predicate, ...rule.together ?? []])
    .filter((group) => group.some((name) => names.includes(name)));
  return [...new Set(groups.flat())].filter((name) => !names.includes(name));
}

/**
 * Counts the answers that a rule would change, page by page, and shows the first.
 *
 * @param {Visit} visit
 * @param {RuleTerms} terms
 * @param {string[]} predicates those whose answers it may change
 * @param {HTMLElement} into
 * @param {AbortSignal} signal
 */
async function showChanges(visit, terms, predicates, into, signal) {
  const rule = { kind: "predicate_rule", authors: [(await ownKey()).id], timestamp: 0, ...terms };
  const headers = { "content-type": "application/x-ndjson", ...READ_CURRENT };
  const request = { method: "POST", headers, body: JSON.stringify(rule), signal };
  const asked = { prefix: terms.prefix, aliases: "follow", limit: 1000 };
  /** @type {HTMLElement[]} */
  const rows = [];
  let count = 0;
  fill(into, h("p.muted", "Comparing…"));
  for (const predicate of predicates) {
    let cursor;
    do {
      const address = withQuery("v1/rules/preview", { ...asked, predicate, cursor });
      const { result, meta } = await ask(address, request);
      signal.throwIfAborted();
      /** @type {Change[]} */
      const changes = [...result.changes, ...result.periods];
      for (const one of changes.slice(0, CHANGES_SHOWN - rows.length)) {
        rows.push(h("p", questionTitle(visit, one), " ", transition(one.before, one.after)));
      }
      count += changes.length;
      cursor = meta.cursor;
      const end = cursor || predicate !== predicates.at(-1) ? " so far…" : ".";
      fill(into, h("p", h("strong", `${counted(count, "answer")} would change${end}`)), rows);
    } while (cursor);
  }
}

// The forms in which people write: a claim, a decision, an alias, a retraction.

import { fill, h } from "../dom.js";
import { command, words } from "../format.js";
import { copyable, field, notice } from "../parts/blocks.js";
import { openDialog, openForm, toast } from "../parts/dialog.js";
import { levelsOf, nameOf } from "../parts/subjects.js";
import { TIERS, valueList } from "../parts/values.js";
import { access, covers, renewAccess } from "../session.js";
import { ownKey } from "./key.js";
import { acting, alias, decide, retract, valueOf } from "./records.js";
import { objectOf, typedValues, typingHint } from "./typed.js";

/** @import { Answer, Choice, Dated, Held, Period, Stated } from "../shapes.d.ts" */
/** @import { Visit } from "../visit.js" */

/**
 * States a value, and says whether that was done.
 *
 * @param {Dated} question with an empty predicate if the form is to ask for it
 * @param {Stated} [like] a value whose type and unit the new one takes
 */
export async function correct(question, like) {
  if (!await maySign(question.subject)) return false;
  const isNew = !question.predicate;
  const text = { required: true, autocomplete: "off" };
  const tiers = TIERS.map((name) => h("option", { selected: name === "community" }, name));
  const sureness = { type: "number", min: 0, max: 1, step: "any", value: 0.5, required: true };
  const when = periodChoice(question);
  const periodHint = "Such as 2020 or “since 2023”. If empty, closed periods keep their values.";
  const content = [
    about(question),
    isNew && field("Predicate", h("input", { name: "predicate", ...text, autofocus: true })),
    field("Value", h("input", { name: "value", ...text, autofocus: !isNew }), like?.unit),
    isNew && field("Valid in", h("input", { name: "period", autocomplete: "off" }), periodHint),
    h(
      "div.pair",
      field("Tier", h("select", { name: "tier" }, tiers)),
      field("Confidence", h("input", { name: "confidence", ...sureness })),
    ),
    when.element,
    h("p.muted", "Your claim replaces your own earlier one. Those of others stay, and may win."),
  ];
  const form = { title: "State a value", submit: "Sign and send", content };
  const receipt = await openForm(form, (given) => {
    const predicate = question.predicate || textIn(given, "predicate");
    const object = objectOf(textIn(given, "value"), like?.object.type);
    const unit = object.type === "Number" ? like?.unit : undefined;
    const weight = { confidence: Number(given.get("confidence")), source_class: given.get("tier") };
    const verb = isNew ? "write" : "correct";
    const typed = String(given.get("period") ?? "").trim() || null;
    return when.ask((chosen) => {
      const terms = { ...weight, unit, period: chosen ?? typed };
      return acting((it) => it[verb](question.subject, predicate, valueOf({ object }), terms));
    });
  });
  const excluded = receipt?.answer?.excluded?.find(({ claim }) => claim.id === receipt.id);
  if (excluded) toast("Stored, but it does not count. ", excluded.explanation);
  else if (receipt) toast("Signed and stored. ", receipt.answer?.explanation);
  return Boolean(receipt);
}

/**
 * Has a curator pick a value or a list, or several values where they hold side by side, or type
 * another. If no choice is chosen, the form begins with that.
 *
 * @param {Dated & { holds: Held }} question
 * @param {Choice[]} choices
 * @param {{ title: string, reason: string }} wording
 * @returns {Promise<string[] | undefined>} the ids of the decision
 */
export async function pick(question, choices, { title, reason }) {
  if (!await mayCurate(question.subject)) return undefined;
  const type = question.holds.values.length > 1 && !choices[0].isList ? "checkbox" : "radio";
  const options = choices.map((choice, at) =>
    h(
      "label.choice",
      h("input", { type, name: "choice", value: at, checked: choice.isChosen }),
      valueList(choice.values),
      h("span.muted", choice.who),
    )
  );
  const isTyped = !choices.some((choice) => choice.isChosen);
  const why = h("input", { name: "reason", value: reason, required: true, maxlength: 500 });
  why.autofocus = !isTyped;
  const other = h("input", { type, name: "choice", value: "typed", checked: isTyped });
  other.ariaLabel = "None of these";
  const typed = h("input", { name: "typed", autofocus: isTyped, autocomplete: "off" });
  typed.ariaLabel = typed.placeholder = "Another value";
  typed.oninput = () => {
    other.checked = true;
    // The suggested reason speaks of a stated value.
    if (why.value === reason) why.value = "";
  };
  const stated = choices.map((choice) => choice.values);
  const hint = typingHint(stated);
  const when = periodChoice(question);
  const content = [
    about(question),
    h(
      "fieldset",
      h("legend", "Value"),
      options,
      h("div.choice.other", other, typed),
      hint && h("small", hint),
    ),
    when.element,
    field("Reason", why, "Answers show it. A decision wins regardless of tiers."),
  ];
  return await openForm({ title, submit: "Sign the decision", content }, (given) => {
    const chosen = given.getAll("choice").flatMap((at) => choices[Number(at)] ?? []);
    if (chosen[0]?.values_left_out) throw new Error("This list is too long: use `stemedb decide`.");
    const values = chosen.flatMap((choice) => choice.values);
    if (other.checked) values.push(...typedValues(typed.value.trim().normalize(), stated));
    if (!values.length) throw new Error("Pick a value.");
    const isSet = values.length > 1 && !(chosen[0] ?? choices[0]).ordered;
    const fields = { reason: textIn(given, "reason"), meta: isSet ? { order: "any" } : undefined };
    return when.ask((period) => decide(question, values, { ...fields, period }));
  });
}

/**
 * Has a curator give a subject's preferred name, with suggestions from a search.
 *
 * @param {Visit} visit
 * @param {string} subject
 * @returns {Promise<string | undefined>} the id of the alias
 */
export async function addAlias(visit, subject) {
  if (!await mayCurate(subject)) return undefined;
  const suggestions = h("datalist", { id: "namesakes" });
  nameOf(visit, subject).then((name) => namesakes(visit, name, subject)).then((all) => {
    suggestions.append(...all.map((other) => h("option", { value: other })));
  }, () => {});
  const to = { name: "to", list: "namesakes", required: true, autofocus: true };
  const content = [
    h("p", h("code", subject), " is another name of:"),
    field("Preferred subject", h("input", to), "The claims under both names then count together."),
    suggestions,
    h("p.muted", h("code", "stemedb alias propose"), " finds likely aliases in bulk."),
  ];
  const form = { title: "Accept an alias", submit: "Sign the alias", content };
  let warnedOf = "";
  return await openForm(form, async (given) => {
    const text = textIn(given, "to");
    const meant = await subjectsCalled(visit, text, subject);
    if (meant.length > 1) throw new Error(`Several subjects have this name: ${meant.join(", ")}`);
    if (meant.length || text === warnedOf) return await alias(subject, meant[0] ?? text);
    warnedOf = text;
    throw new Error(
      `“${text}” has no claims, so this merges nothing. Sign again to rename the subject.`,
    );
  });
}

/** Retracts a claim, and says whether that was done. @param {string} id @param {string} subject */
export async function takeBack(id, subject) {
  if (!await maySign(subject)) return false;
  const content = [
    h("p", "The claim stays in the history, and its source’s previous claim counts again."),
    field("Reason", h("input", { name: "reason", autofocus: true, maxlength: 500 })),
  ];
  const form = { title: "Retract the claim", submit: "Sign the retraction", content };
  const receipt = await openForm(
    form,
    (given) => retract(id, subject, String(given.get("reason")).trim()),
  );
  if (receipt) toast(receipt.effect?.explanation ?? "Signed and stored.");
  return Boolean(receipt);
}

/** Whether this page can write on a subject. If not, it says why. @param {string} subject */
export async function maySign(subject) {
  try {
    if (!covers(access().write, subject)) throw new Error("Your access key may not write here.");
    await ownKey();
    return true;
  } catch (error) {
    const why = notice("opposes", "alert", error instanceof Error ? error.message : "");
    openDialog("modal", "This page cannot sign", why);
    return false;
  }
}

/** The same for a curator's records. @param {string} subject */
export async function mayCurate(subject) {
  if (!await maySign(subject)) return false;
  if (covers(access().curates, subject)) return true;
  if (covers((await renewAccess()).curates, subject)) return true;
  openDialog(
    "modal",
    "Only a curator can do this",
    h("p", "This browser’s signing key is no curator of ", h("code", subject), "."),
    h("p.muted", "Ask an operator to run this command, then try again:"),
    copyable(command("agent curator add", [(await ownKey()).id])),
  );
  return false;
}

/** @param {Dated} question */
function about({ subject, predicate, period }) {
  const asked = predicate && [h("strong", words(predicate)), " of "];
  return h("p", asked, h("code", subject), period && `, ${period.label}`);
}

/** A field that appears once the node finds an act's period ambiguous. @param {Dated} question */
function periodChoice({ period }) {
  const select = h("select", { required: true });
  const element = h("div", { hidden: true });
  /** @type {(Period | "all")[]} */
  let offered = [];
  /** @template Result @param {(period: Period | "all" | null) => Promise<Result>} act */
  const ask = (act) =>
    act(offered[select.selectedIndex - 1] ?? period ?? null).catch((error) => {
      if (error.problem?.code !== "ambiguous_period") throw error;
      offered = [...error.problem.periods, "all"];
      const options = offered.map((one) => h("option", one === "all" ? "All periods" : one.label));
      fill(select, h("option", { value: "" }, "Pick one…"), options);
      fill(element, field("Period", select));
      element.hidden = false;
      select.focus();
      throw new Error("This question has several periods. Pick the one that you mean.");
    });
  return { element, ask };
}

/**
 * The subjects with claims that a text may mean: itself, or else those that the views call so.
 *
 * @param {Visit} visit
 * @param {string} text
 * @param {string} subject the one that gets the alias
 */
async function subjectsCalled(visit, text, subject) {
  /** @param {string} other */
  const hasClaims = async (other) => {
    const terms = { subject: other, aliases: "follow", valid_at: "latest", detail: "brief" };
    return (await visit.readCurrent("v1/query", { ...terms, limit: 1 })).result.answers.length > 0;
  };
  if (await hasClaims(text)) return [text];
  const sibling = levelsOf(subject).slice(0, -1).join("") + text;
  if (sibling !== subject && await hasClaims(sibling)) return [sibling];
  const found = await namesakes(visit, text, subject);
  const names = await Promise.all(found.map((other) => nameOf(visit, other)));
  return found.filter((_, at) => names[at] === text);
}

/**
 * The subjects in whose claims a name occurs.
 *
 * @param {Visit} visit
 * @param {string} name
 * @param {string} subject is left out
 */
async function namesakes(visit, name, subject) {
  const terms = { q: name, detail: "brief", claims: 1, limit: 50 };
  /** @type {{ answer: Answer }[]} */
  const hits = (await visit.peek("v1/search", { ...terms, valid_at: "each" })).result.hits;
  return [...new Set(hits.map((hit) => hit.answer.subject))].filter((other) => other !== subject);
}

/** @param {FormData} given @param {string} name */
function textIn(given, name) {
  const text = String(given.get(name)).trim().normalize();
  if (!text) throw new Error("A field has only spaces.");
  return text;
}

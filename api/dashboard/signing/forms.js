// The forms in which people write: a claim, a decision, an alias, a retraction.

import { fill, h } from "../dom.js";
import { command, words } from "../format.js";
import { copyable, field, notice } from "../parts/blocks.js";
import { openDialog, openForm, toast } from "../parts/dialog.js";
import { nameOf } from "../parts/subjects.js";
import { TIERS, valueList, valueText } from "../parts/values.js";
import { access, covers, renewAccess } from "../session.js";
import { ownKey } from "./key.js";
import { acting, alias, retract } from "./records.js";

/** @import { Answer, Choice, ClaimObject, Dated, Held, Period, Stated } from "../shapes.d.ts" */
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
  const content = [
    about(question),
    isNew && field("Predicate", h("input", { name: "predicate", ...text, autofocus: true })),
    field("Value", h("input", { name: "value", ...text, autofocus: !isNew }), like?.unit),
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
    return when.ask((period) =>
      acting((memory) =>
        memory[verb](question.subject, predicate, valueOf({ object }), { ...weight, unit, period })
      )
    );
  });
  if (receipt) toast("Signed and stored. ", receipt.answer?.explanation);
  return Boolean(receipt);
}

/**
 * Has a curator pick a value or a list, or several values where they hold side by side.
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
  const why = { name: "reason", value: reason, required: true, autofocus: true, maxlength: 500 };
  const when = periodChoice(question);
  const content = [
    about(question),
    h("fieldset", h("legend", "Value"), options),
    when.element,
    field("Reason", h("input", why), "Answers show it. A decision wins regardless of tiers."),
  ];
  return await openForm({ title, submit: "Sign the decision", content }, async (given) => {
    const chosen = given.getAll("choice").map((at) => choices[Number(at)]);
    if (!chosen.length) throw new Error("Pick a value.");
    if (chosen[0].values_left_out) throw new Error("This list is too long: use `stemedb decide`.");
    const stated = chosen.flatMap((choice) => choice.values);
    const values = stated.length > 1 ? stated.map(valueOf) : valueOf(stated[0]);
    const meta = stated.length > 1 && !chosen[0].ordered ? { order: "any" } : undefined;
    const fields = { reason: textIn(given, "reason"), unit: stated.map((one) => one.unit), meta };
    const { subject, predicate } = question;
    return (await when.ask((period) =>
      acting((memory) => memory.decide(subject, predicate, values, { ...fields, period }))
    )).ids;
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
  namesakes(visit, subject).then((all) => {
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
  return await openForm(form, (given) => alias(subject, textIn(given, "to")));
}

/** Retracts a claim, and says whether that was done. @param {string} id @param {string} subject */
export async function takeBack(id, subject) {
  if (!await maySign(subject)) return false;
  const content = [
    h("p", "The claim stays in the history, and its author’s previous claim counts again."),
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

/** @param {Stated} stated */
function valueOf({ object: { type, value } }) {
  return type === "Reference" ? { subject: String(value) } : value;
}

/**
 * Other subjects in whose claims this one's name occurs.
 *
 * @param {Visit} visit
 *
 * @param {string} subject
 */
async function namesakes(visit, subject) {
  const terms = { q: await nameOf(visit, subject), detail: "brief", claims: 1, limit: 50 };
  /** @type {{ answer: Answer }[]} */
  const hits = (await visit.peek("v1/search", { ...terms, valid_at: "each" })).result.hits;
  return [...new Set(hits.map((hit) => hit.answer.subject))].filter((other) => other !== subject);
}

/**
 * Reads a value as `stemedb assert` does, but keeps the type of the question's other values.
 *
 * @param {string} text
 * @param {string} [type]
 * @returns {ClaimObject}
 */
function objectOf(text, type) {
  if (type === "Text" || type === "Reference") return { type, value: text };
  if (text === "true" || text === "false") return { type: "Boolean", value: text === "true" };
  const number = { type: "Number", value: Number(text.replaceAll(",", "")) };
  const spellings = [String(number.value), valueText({ object: number })];
  const isNumber = spellings.includes(text) || (type === "Number" && /^-?\d*\.\d+$/.test(text));
  if (isNumber && Number.isFinite(number.value)) return number;
  if (type === "Number") throw new Error("The other values here are numbers, like 1250.5.");
  return { type: "Text", value: text };
}

/** @param {FormData} given @param {string} name */
function textIn(given, name) {
  const text = String(given.get(name)).trim().normalize();
  if (!text) throw new Error("A field has only spaces.");
  return text;
}

// Question: the answer in a sentence, why it won, and every value with those who state it.

import { addressOf } from "../address.js";
import { h, joined } from "../dom.js";
import { command, counted, day, moment, msOf, percent, words } from "../format.js";
import { badge, bar, card, empty, notice, tabs } from "../parts/blocks.js";
import { toast, toastFailure } from "../parts/dialog.js";
import { icon } from "../parts/icons.js";
import { later } from "../parts/loading.js";
import { fallbackPeriod, periodLabel, periodsOf } from "../parts/periods.js";
import { crumbs, nameOf } from "../parts/subjects.js";
import { heldIn, heldValues, shareOf, standing, tier, value, who } from "../parts/values.js";
import { access, covers } from "../session.js";
import { AS_COMMANDS } from "../visit.js";
import { lenses } from "./lenses.js";
import { timeline } from "./timeline.js";

/** @import { Answer, Child, Claim, Meta, Question, ValueRow } from "../shapes.d.ts" */
/** @import { Visit } from "../visit.js" */
/** @typedef {ValueRow & { claims: Claim[] }} Row */

const CLAIMS_MAX = 200;
const CLAIMS_SHOWN = 5;
/** From this length on, a value is set in smaller type. */
const LONG_CHARS = 48;

/** @param {Visit} visit @returns {Promise<Child>} */
export async function show(visit) {
  const { subject, predicate, lens, as_of, valid_at } = visit.terms;
  if (!subject || !predicate) throw new Error("This address names no question.");
  const question = { subject, predicate, valid_at };
  const [reply, name] = await Promise.all([answerTo(visit, question), nameOf(visit, subject)]);
  /** @type {Answer | undefined} */
  const answer = reply.result.answers[0];
  visit.title = `${words(predicate)} of ${name}`;
  visit.command = command("query", [subject, predicate], { lens, as_of, valid_at });
  if (!answer) {
    return [crumbs(subject), pastNotice(visit), caveats(reply.meta), unanswered(visit, question)];
  }
  const period = !valid_at && fallbackPeriod(answer);
  if (period) {
    visit.rewrite({ valid_at: period.valid_at });
    visit.replies.clear();
    if (visit.terms.valid_at) return await show(visit);
  }
  const rows = rowsOf(answer);
  const since = h("span");
  const linked = visit.terms.claim;
  if (linked) visit.pause(0).then(() => openClaim(visit, linked, answer, reply.meta));
  return [
    crumbs(subject),
    h(
      "header.heading.answer",
      h(
        "div",
        sentence(answer, name),
        h("p.lead", answer.explanation),
        h("p.marks", standing(answer), since, confidence(answer)),
      ),
      h("div.actions", !as_of && actions(visit, question, rows, reply.meta)),
    ),
    pastNotice(visit),
    caveats(reply.meta),
    periods(visit, answer),
    h(
      "div.stack.wide",
      rows.length > 0 && h(
        "div.beside.level",
        valuesCard(visit, answer, rows, reply.meta),
        card("What each lens says", null, later(lenses(visit, question, answer))),
      ),
      card(
        "Timeline",
        "Pick a date to see the answer as it was",
        later(timeline(visit, question, answer, since)),
      ),
      excluded(visit, answer, reply.meta),
    ),
  ];
}

/** @param {Visit} visit @param {Question} question */
async function answerTo(visit, question) {
  const { lens, as_of } = visit.terms;
  const terms = { ...question, lens, as_of, ...AS_COMMANDS, claims: CLAIMS_MAX };
  const reply = await visit.get("v1/query", terms);
  const [answer] = reply.result.answers;
  // The lens of a predicate may be one that picks no winner.
  if (!answer || "runners_up" in answer) return reply;
  return await visit.get("v1/query", { ...terms, lens: "evidence" });
}

/** @param {Answer} answer @returns {Row[]} */
function rowsOf({ winner, beside = [], runners_up = [], values }) {
  if (!winner) return [];
  const claims = [winner, ...beside, ...runners_up];
  // Answers under lens version 4 have no rows.
  if (!values) {
    const stance = (/** @type {number} */ at) => at > beside.length ? "opposed" : "beside";
    return claims.map((claim, at) => ({
      ...claim,
      stance: stance(at),
      sources: 1,
      claims: [claim],
    }));
  }
  return values.map((row, at) => ({
    ...row,
    claims: claims.filter((one) => one.value_row === at),
  }));
}

/** @param {Answer} answer @param {string} name */
function sentence(answer, name) {
  const held = heldIn(answer);
  const isLong = held.values.map((object) => object.value).join().length > LONG_CHARS;
  const period = answer.winner && periodLabel(answer.winner);
  const tone = answer.decision ? "decided" : "holds";
  const subject = h("a", { href: addressOf("subject", { subject: answer.subject }) }, name);
  return h(
    "h1",
    { class: isLong && "long" },
    ["The ", h("bdi", words(answer.predicate)), " of ", h("bdi", subject)],
    period && (/^\d/.test(period) ? ` in ${period}` : ` ${period}`),
    answer.winner
      ? [" is ", h("mark", { class: tone }, heldValues(held))]
      : " has no value that counts",
  );
}

/** @param {Answer} answer */
function confidence({ confidence = 0, confidence_kind = "", lens }) {
  const meaning = {
    probability: `${percent(confidence)} likely`,
    stated: `${percent(confidence)} stated confidence`,
  }[confidence_kind];
  return [
    meaning && h("span", meaning),
    lens && h("span", "By the lens ", h("strong", words(lens))),
  ];
}

/** @param {Visit} visit */
function pastNotice(visit) {
  const { as_of } = visit.terms;
  const back = h("a.link", { href: visit.link({ as_of: undefined }) }, "Back to the present");
  return as_of &&
    notice("plain", "clock", `This is what the database knew on ${moment(msOf(as_of))}. `, back);
}

/**
 * @param {{ stale?: boolean, may_be_incomplete?: boolean, more_claims?: unknown[],
 *   abridged?: unknown[] }} meta
 */
function caveats(meta) {
  return [
    meta.stale && "This zone is cut off from the others: their latest claims may be missing.",
    meta.may_be_incomplete && "This answer may depend on records that are lost or out of reach.",
    meta.abridged && "This question has so many claims that only the newest count.",
    meta.more_claims && `Only the ${CLAIMS_MAX} strongest claims are listed; the others count too.`,
  ].map((text) => text && notice("plain", "info", text));
}

/**
 * A choice of periods, if any claim is left out for its period.
 *
 * @param {Visit} visit
 *
 * @param {Answer} answer
 */
function periods(visit, answer) {
  const all = periodsOf(answer);
  if (!answer.excluded.some((one) => one.reason === "not_valid")) return null;
  const shown = answer.winner && periodLabel(answer.winner);
  const choices = all.map(({ valid_at, label }) => ({
    href: visit.link({ valid_at }),
    isHere: label === shown,
    content: label,
  }));
  const always = { href: visit.link({ valid_at: undefined }), isHere: true, content: "Undated" };
  return tabs("Period", shown === "" ? [always, ...choices] : choices);
}

/** @param {Visit} visit @param {Answer} answer @param {Row[]} rows @param {Meta} meta */
function valuesCard(visit, answer, rows, meta) {
  const isWeighed = rows.some((row) => row.share !== undefined);
  /** @param {Claim} claim */
  const line = (claim) =>
    h(
      "button.claim",
      { onclick: () => openClaim(visit, claim.id, answer, meta) },
      h("span.who", who(claim, meta)),
      h("span.muted", remark(claim)),
      tier(claim.effective_tier),
      h("span.when", day(claim.timestamp)),
    );
  const shown = rows.map((row) => {
    const tone = row.stance === "opposed" ? "opposes" : answer.decision ? "decided" : "holds";
    const share = shareOf(row, rows);
    const spellings = row.variants?.map((object) => value({ object }));
    const rest = row.claims.slice(CLAIMS_SHOWN);
    return h(
      "article.stated",
      { class: tone },
      h(
        "header",
        h("h3", row.object.type === "Reference" ? reference(row) : value(row)),
        badge(tone, row.stance === "opposed" ? "opposes" : "holds"),
        h("span.muted", counted(row.sources, "source")),
        h(
          "span.share",
          bar(tone, share ?? 0),
          share === undefined ? h("span.muted", "weaker tier") : h("strong", percent(share)),
        ),
      ),
      spellings && h("p.spellings", "Also written ", joined(spellings, " · ")),
      row.claims.slice(0, CLAIMS_SHOWN).map(line),
      rest.length > 0 && h("details", h("summary", `${rest.length} more`), rest.map(line)),
    );
  });
  const measure = isWeighed ? "Share of the evidence in the strongest tier" : "Share of sources";
  return card("Who says what", measure, shown);
}

/** @param {Row} row */
function reference(row) {
  return h("a.link", { href: addressOf("subject", { subject: row.object.value }) }, value(row));
}

/** @param {Claim} claim */
function remark({ meta, reliability, votes }) {
  return joined([
    meta?.decision && "a decision",
    reliability?.of && `reliability ${percent(reliability.right / reliability.of)}`,
    votes && `${votes.weight > 0 ? "+" : ""}${votes.weight} from ${counted(votes.voters, "vote")}`,
  ], " · ");
}

/** @param {Visit} visit @param {Answer} answer @param {Meta} meta */
function excluded(visit, answer, meta) {
  const lines = answer.excluded.map(({ claim, reason, explanation }) =>
    h(
      "button.claim",
      { onclick: () => openClaim(visit, claim.id, answer, meta), title: explanation },
      h("span.who", value(claim)),
      h("span.muted", who(claim, meta)),
      badge("plain", words(reason)),
      h("span.when", day(claim.timestamp)),
    )
  );
  const title = `${counted(lines.length, "claim")} that ${
    lines.length > 1 ? "do" : "does"
  } not count`;
  return lines.length > 0 &&
    h("details.card.excluded", { open: !answer.winner }, h("summary", title), lines);
}

/** @param {Visit} visit @param {Question} question */
function unanswered(visit, question) {
  return empty(
    "h1",
    `No claims on the ${visit.title}`,
    h("p", "Nobody has answered this question, as far as your key may read."),
    h("div.actions", !visit.terms.as_of && actions(visit, question, [], {})),
  );
}

/** @param {Visit} visit @param {Question} question @param {Row[]} rows @param {Meta} meta */
function actions(visit, question, rows, meta) {
  const state = async () => {
    const { correct } = await import("../signing/forms.js");
    if (await correct(question, rows[0]?.claims[0])) visit.refresh();
  };
  const decide = async () => {
    const { pick } = await import("../signing/forms.js");
    const choices = rows.filter((row) => row.claims.length).map(({ claims: [best], stance }) => ({
      ...best,
      who: who(best, meta),
      isChosen: stance !== "opposed",
    }));
    const isList = choices.filter((choice) => choice.isChosen).length > 1;
    if (!await pick(question, choices, { title: "Decide", reason: "", isList })) return;
    toast("Decided. Retracting the decision undoes it.");
    visit.refresh();
  };
  const label = rows.length ? "Correct" : "State a value";
  return covers(access().write, question.subject) && [
    h("button.button", { onclick: () => state().catch(toastFailure) }, icon("pen"), label),
    rows.length > 0 &&
    h("button.button", { onclick: () => decide().catch(toastFailure) }, icon("seal"), "Decide"),
  ];
}

/** @param {Visit} visit @param {string} id @param {Answer} answer @param {Meta} meta */
function openClaim(visit, id, answer, meta) {
  import("./claim.js").then(({ open }) => open(visit, id, answer, meta)).catch(toastFailure);
}

// Question: the answer in a sentence, why it won, and every value with those who state it.

import { addressOf } from "../address.js";
import { h, joined } from "../dom.js";
import { command, counted, day, moment, msOf, percent, trackRecord, words } from "../format.js";
import { badge, bar, card, empty, notice } from "../parts/blocks.js";
import { choicesIn } from "../parts/choices.js";
import { toast, toastFailure } from "../parts/dialog.js";
import { icon } from "../parts/icons.js";
import { later } from "../parts/loading.js";
import { periodTabs } from "../parts/periods.js";
import { crumbs, nameOf } from "../parts/subjects.js";
import { heldIn, shareOf, standing, tier, value, valueList, who } from "../parts/values.js";
import { access, covers } from "../session.js";
import { AS_COMMANDS } from "../visit.js";
import { lenses } from "./lenses.js";
import { timeline } from "./timeline.js";

/** @import { Answer, Child, Claim, Dated, Meta, Period, Question } from "../shapes.d.ts" */
/** @import { ValueRow } from "../shapes.d.ts" */
/** @import { Visit } from "../visit.js" */
/** @typedef {ValueRow & { claims: Claim[] }} Row */

const CLAIMS_MAX = 200;
const CLAIMS_SHOWN = 5;
/** From this length on, a value is set in smaller type. */
const LONG_CHARS = 48;
/** The most that is shown of what may be wrong. */
const NEARLY_ALL = 0.999;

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
    return [
      crumbs(subject),
      pastNotice(visit),
      caveats(reply.meta),
      unanswered(visit, question, reply.meta),
    ];
  }
  if (answer.period && answer.period.valid_at !== valid_at) {
    visit.rewrite({ valid_at: answer.period.valid_at });
    visit.replies.clear();
    if (!visit.signal.aborted) return await show(visit);
  }
  const periods = await periodTabs(visit, question, msOf(valid_at ?? reply.meta.as_of));
  const period = periods.shown ?? answer.winner?.period;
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
        sentence(answer, name, period),
        h("p.lead", answer.explanation),
        h("p.marks", standing(answer), since, confidence(answer)),
      ),
      h("div.actions", !as_of && actions(visit, { ...question, period }, reply.meta, answer)),
    ),
    pastNotice(visit),
    caveats(reply.meta),
    periods.choice,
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
  const { lens, as_of, valid_at = "latest" } = visit.terms;
  const terms = { ...question, valid_at, lens, as_of, ...AS_COMMANDS, claims: CLAIMS_MAX };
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

/** @param {Answer} answer @param {string} name @param {Period} [period] */
function sentence(answer, name, period) {
  const held = heldIn(answer);
  const isLong = held.map(({ object }) => object.value).join().length > LONG_CHARS;
  const tone = answer.decision ? "decided" : "holds";
  const subject = h("a", { href: addressOf("subject", { subject: answer.subject }) }, name);
  return h(
    "h1",
    { class: isLong && "long" },
    ["The ", h("bdi", words(answer.predicate)), " of ", h("bdi", subject)],
    period && [/^(from|before) /.test(period.label) ? " " : " in ", h("bdi", period.label)],
    answer.winner
      ? [" is ", h("mark", { class: tone }, valueList(held))]
      : " has no value that counts",
  );
}

/** @param {Answer} answer */
function confidence({ confidence: given, confidence_kind = "", lens, rule, decision }) {
  const confidence = given ?? 0; // null where no value counts
  const meaning = {
    probability: `${percent(Math.min(confidence, NEARLY_ALL))} likely`,
    stated: `Stated confidence ${confidence.toFixed(2)}`,
  }[confidence_kind];
  return [
    meaning && h("span", meaning),
    lens && h("span", "By the lens ", h("strong", words(lens))),
    rule && h("a.link", { href: addressOf("rules") }, "With a curator’s rule"),
    decision && h("a.link", { href: addressOf("decisions") }, "All decisions"),
  ];
}

/** @param {Visit} visit */
function pastNotice(visit) {
  const { as_of } = visit.terms;
  const back = h("a.link", { href: visit.link({ as_of: undefined }) }, "Back to the present");
  return as_of &&
    notice("plain", "clock", `This is what the database knew on ${moment(msOf(as_of))}. `, back);
}

/** @param {{ may_be_incomplete?: boolean, more_claims?: unknown[], abridged?: unknown[] }} meta */
function caveats(meta) {
  return [
    meta.may_be_incomplete && "This answer may depend on records that are lost or out of reach.",
    meta.abridged && "This question has so many claims that only the newest count.",
    meta.more_claims && `Only the ${CLAIMS_MAX} strongest claims are listed; the others count too.`,
  ].map((text) => text && notice("plain", "info", text));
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
    const spellings = row.variants?.map((object, at) =>
      value({ object, unit: row.variant_units?.[at] })
    );
    const rest = row.claims.slice(CLAIMS_SHOWN);
    return h(
      "article.stated",
      { class: tone },
      h(
        "header",
        h("h3", row.object.type === "Reference" ? reference(row) : value(row)),
        badge(tone, row.stance === "opposed" ? "opposes" : "holds"),
        h("span.muted", counted(row.sources, "source")),
        !answer.decision &&
          h("span.share", bar(tone, shareOf(row, rows) ?? 0), shareText(row, rows)),
      ),
      spellings && h("p.spellings", "Also written ", joined(spellings, " · ")),
      row.claims.slice(0, CLAIMS_SHOWN).map(line),
      rest.length > 0 && h("details", h("summary", `${rest.length} more`), rest.map(line)),
    );
  });
  const measure = isWeighed ? "Share of the evidence in the strongest tier" : "Share of sources";
  // Beside a decision, shares could make another value look the winner.
  return card("Who says what", answer.decision ? "A decision overrules shares" : measure, shown);
}

/** Beside an opposing value, a share never reads as a bare 100%.
 * @param {Row} row @param {Row[]} rows */
function shareText(row, rows) {
  const share = shareOf(row, rows);
  if (share === undefined) return h("span.muted", "weaker tier");
  if (share === 1 && rows.some((one) => shareOf(one, rows) === undefined)) {
    return h("span", h("strong", percent(share)), " ", h("small", "of its tier"));
  }
  const isOpposed = rows.some((one) => one.stance === "opposed");
  return h("strong", percent(isOpposed ? Math.min(share, NEARLY_ALL) : share));
}

/** @param {Row} row */
function reference(row) {
  return h("a.link", { href: addressOf("subject", { subject: row.object.value }) }, value(row));
}

/** @param {Claim} claim */
function remark({ meta, reliability, votes }) {
  return joined([
    meta?.decision && "a decision",
    trackRecord(reliability)?.text,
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
  } not count${answer.more_excluded ? "; older ones are not listed" : ""}`;
  return lines.length > 0 &&
    h("details.card.excluded", { open: !answer.winner }, h("summary", title), lines);
}

/** @param {Visit} visit @param {Question} question @param {Meta} meta */
function unanswered(visit, question, meta) {
  return empty(
    "h1",
    `No claims on the ${visit.title}`,
    h("p", "Nobody has answered this question, as far as your key may read."),
    h("div.actions", !visit.terms.as_of && actions(visit, question, meta)),
  );
}

/** @param {Visit} visit @param {Dated} question @param {Meta} meta @param {Answer} [answer] */
function actions(visit, question, meta, answer) {
  const held = answer ? heldIn(answer) : [];
  const state = async () => {
    const { correct } = await import("../signing/forms.js");
    if (await correct(question, held[0])) visit.refresh();
  };
  const decide = async () => {
    const { pick } = await import("../signing/forms.js");
    const terms = { ...question, period: undefined, ...AS_COMMANDS };
    const conflict = await visit.peek("v1/skeptic", terms);
    const holds = { values: held.map((claim) => claim.object), unit: held[0].unit };
    const choices = choicesIn(
      { answer: conflict.result.answers[0], holds, values: [] },
      conflict.meta,
    );
    if (!await pick({ ...question, holds }, choices, { title: "Decide", reason: "" })) return;
    toast("Decided. Retracting the decision undoes it.");
    visit.refresh();
  };
  const setRule = async () => {
    const { prefer } = await import("../signing/rules.js");
    const claims = [...held, ...answer?.runners_up ?? []];
    if (await prefer(visit, question, claims, meta)) visit.refresh();
  };
  const label = held.length ? "Correct" : "State a value";
  return covers(access().write, question.subject) && [
    h("button.button", { onclick: () => state().catch(toastFailure) }, icon("pen"), label),
    held.length > 0 &&
    h("button.button", { onclick: () => decide().catch(toastFailure) }, icon("seal"), "Decide"),
    Boolean(answer?.opposing) &&
    h("button.button", { onclick: () => setRule().catch(toastFailure) }, "Prefer a source"),
  ];
}

/** @param {Visit} visit @param {string} id @param {Answer} answer @param {Meta} meta */
function openClaim(visit, id, answer, meta) {
  import("./claim.js").then(({ open }) => open(visit, id, answer, meta)).catch(toastFailure);
}

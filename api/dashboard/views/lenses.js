// What each lens makes of one question.

import { h } from "../dom.js";
import { words } from "../format.js";
import { badge } from "../parts/blocks.js";
import { heldIn, isSame, isTied, value, valueList } from "../parts/values.js";

/** @import { Answer, Claim, Question } from "../shapes.d.ts" */
/** @import { Visit } from "../visit.js" */

/** The lenses that pick a winner, and what each goes by. */
const RULES = {
  evidence: "best supported",
  recency: "newest claim",
  consensus: "most sources",
  vote_aware_consensus: "with votes",
  authority: "strongest tier",
  trust_aware_authority: "confidence × trust",
  confidence: "surest source",
};

/** @param {Visit} visit @param {Question} question @param {Answer} shown */
export async function lenses(visit, question, shown) {
  const terms = { ...question, as_of: visit.terms.as_of, aliases: "follow", detail: "brief" };
  /** @param {string} lens */
  const under = async (lens) =>
    (await visit.peek("v1/query", { ...terms, lens, claims: 5, statements: true })).result
      .answers[0];
  const holding = (shown.values ?? []).filter((row) => row.stance !== "opposed")
    .flatMap((row) => [row.object, ...row.variants ?? []]);
  /** @param {Claim | null | undefined} winner */
  const toneOf = (winner) =>
    winner && (holding.some((object) => isSame(object, winner.object)) ? "holds" : "opposes");
  const winners = Object.entries(RULES).map(async ([lens, rule]) => {
    /** @type {Answer} */
    const answer = lens === shown.lens ? shown : await under(lens);
    return h(
      "a.lens",
      {
        href: visit.link({ lens }),
        title: answer.explanation,
        "aria-current": lens === shown.lens && "true",
      },
      h("span.name", words(lens)),
      h("small", rule),
      isTied(answer) && badge("plain", "tie"),
      h("span.says", { class: toneOf(answer.winner) }, valueList(heldIn(answer))),
    );
  });
  const [layered, ...lines] = await Promise.all([under("layered"), ...winners]);
  /** @type {{ tier: string, winner: Claim }[]} */
  const tiers = layered.tiers;
  const layers = tiers.map(({ tier, winner }) =>
    h(
      "div.lens",
      h("span.name", "layered"),
      h("small", `${tier} tier`),
      h("span.says", { class: toneOf(winner) }, value(winner)),
    )
  );
  return h("div.lenses", lines, tiers.length > 1 && layers);
}

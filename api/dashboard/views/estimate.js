// What the judgements of a review show: how often the answers are right, and how sure that is.

import { h } from "../dom.js";
import { counted, grouped, percent } from "../format.js";
import { badge, card, notice, prose, table } from "../parts/blocks.js";
import { gapNotices } from "../parts/gaps.js";

/** @import { Accuracy, ReviewReply, Stratum } from "../shapes.d.ts" */

/** @type {Record<string, string | undefined>} */
const ENDINGS = { enough: "more will hardly help", nothing_left: "nothing is left" };

/** @param {ReviewReply} reply */
export function estimate({ result, meta }) {
  const { accuracy, contested, uncontested, decided, ...left } = result.estimate;
  const ending = ENDINGS[result.advice];
  /** @type {[number, string, string][]} */
  const omissions = [
    [result.questions_left_out, "drawn question", "cannot be judged here."],
    [left.decided_left_out, "judgement", "went unread: the rest are the newest, or a sample."],
    [left.lapsed_judgements, "judgement", "lapsed, because the sources have changed since."],
    [left.earlier_judgements, "earlier judgement", "shaped the rules, or sampled other cells."],
  ];
  return card(
    "Accuracy",
    ending && badge("holds", ending),
    h("div.estimate", accuracy && interval(accuracy), h("p", prose(result.explanation))),
    table(["Answers", "#Open", "#Judged", "#Right"], [
      row("Contested", contested),
      row("Others", uncontested),
    ]),
    decided > 0 && h("p.footnote", `${grouped(decided)} decided by curators, counted as right.`),
    omissions.map(([count, noun, why]) =>
      count > 0 && notice("plain", "info", `${counted(count, noun)} ${why}`)
    ),
    gapNotices(meta),
  );
}

/** @param {Accuracy} accuracy */
function interval({ estimate, low, high }) {
  const ends = { "--low": low, "--high": high, "--share": estimate, "aria-hidden": "true" };
  // Outwards, as in the node's explanation.
  const [from, to] = [Math.floor(low * 100), Math.ceil(high * 100)];
  return [
    h(
      "p.figure",
      h("strong", percent(estimate)),
      h("span.muted", `between ${from}% and ${to}%`),
    ),
    h("span.interval.holds", ends),
  ];
}

/** @param {string} name @param {Stratum} stratum */
function row(name, { open, judged, right }) {
  return [name, ...[open, judged, right].map(grouped)];
}

// The history of an answer as a chart: a column for each step, a lane for the answer, and a lane
// for each author. Steps are equally wide, since years and seconds may lie between them.

import { fill, h } from "../dom.js";
import { clock, counted, day, moment, msOf } from "../format.js";
import { nothing } from "../parts/blocks.js";
import { heldValues, isSame, valueText, who } from "../parts/values.js";

/** @import { Child, Claim, ClaimObject, Held, Meta, Question, Step } from "../shapes.d.ts" */
/** @import { Answer, ValueRow } from "../shapes.d.ts" */
/** @import { Visit } from "../visit.js" */
/**
 * @typedef {{ name: string, held: Held[], spoke: Set<number> }} Lane What it holds at each step.
 */
/** @typedef {Lane & { claims: Map<string, Claim> }} Replayed */

const STEPS_FIRST = 30;
const STEPS_MAX = 200;
const LANES_MAX = 8;

/**
 * @param {Visit} visit
 * @param {Question} question
 * @param {Answer} shownAnswer whose values give the colours
 * @param {HTMLElement} since where it says since when the authors disagree
 * @param {number} [limit]
 * @returns {Promise<Child>}
 */
export async function timeline(visit, question, shownAnswer, since, limit = STEPS_FIRST) {
  const terms = { ...question, lens: visit.terms.lens, aliases: "follow", names: true, limit };
  const { result, meta } = await visit.get("v1/history", terms);
  const rows = shownAnswer.values ?? [];
  /** @type {Step[]} */
  const steps = result.steps.toReversed();
  if (!steps.length) return nothing("The answer has no history.");
  const asOf = visit.terms.as_of;
  const shown = steps.findLastIndex((step) => !asOf || !isAfter(step.as_of, asOf));
  const { winner, beside = [], runners_up = [] } = shownAnswer;
  const counting = asOf ? [] : [winner, ...beside, ...runners_up].map((claim) => claim?.id);
  const lanes = lanesOf(steps, new Set(counting), meta);
  const begin = disagreementBegin(lanes, shown, rows);
  if (begin !== undefined && !meta.cursor) {
    fill(since, "Sources have disagreed since ", h("strong", day(dateOf(steps[begin]))));
  }
  const answer = { name: "Answer", held: steps.map((step) => step.holds), spoke: new Set() };
  const lengths = answer.held.map((held) => heldValues(held).textContent.length);
  const chart = h(
    "div.chart",
    { "--steps": steps.length, "--characters": Math.max(0, ...lengths) },
    steps.map((_, at) => point(visit, steps, at, at === shown, meta)),
    [answer, ...lanes.slice(0, LANES_MAX)].map((lane, at) => laneOf(lane, at, rows)),
  );
  const scroller = h("div.timeline", chart);
  requestAnimationFrame(() => {
    const here = chart.querySelector("[aria-current]");
    if (here instanceof HTMLElement) {
      scroller.scrollLeft = here.offsetLeft - scroller.clientWidth / 2;
    }
  });
  const earlier = async () =>
    fill(whole, await timeline(visit, question, shownAnswer, since, STEPS_MAX));
  const whole = h(
    "div",
    scroller,
    h(
      "p.footnote",
      summary(steps),
      lanes.length > LANES_MAX && ` ${counted(lanes.length - LANES_MAX, "source")} not shown.`,
      meta.cursor && ` These are the latest ${steps.length} steps. `,
      meta.cursor && limit < STEPS_MAX && h("button.link", { onclick: earlier }, "Show earlier"),
    ),
  );
  return whole;
}

/**
 * Replays the steps. An author holds the values of its latest claims, and those that count to the
 * end, as they do where a predicate has many values.
 *
 * @param {Step[]} steps
 * @param {Set<string | undefined>} counting
 * @param {Meta} meta
 */
function lanesOf(steps, counting, meta) {
  /** @type {Map<string, Replayed>} */
  const lanes = new Map();
  steps.forEach((step, at) => {
    for (const claim of step.claims) {
      /** @type {Replayed} */
      const lane = lanes.get(claim.authors[0]) ??
        { name: "", held: steps.map(() => ({ values: [] })), spoke: new Set(), claims: new Map() };
      lanes.set(claim.authors[0], lane);
      if (step.cause === "retraction" && lane.claims.has(claim.id)) lane.claims.delete(claim.id);
      else lane.claims.set(claim.id, claim);
      const stated = [...lane.claims.values()].filter((one) => !one.addition);
      const newest = Math.max(...stated.map((one) => one.timestamp));
      const latest = [...lane.claims.values()].filter((one) =>
        one.timestamp >= newest || counting.has(one.id)
      );
      lane.held.fill({ values: latest.map((one) => one.object), unit: latest[0]?.unit }, at);
      lane.name = commonName(lane.name, who(claim, meta));
      lane.spoke.add(at);
    }
  });
  return [...lanes.values()];
}

/**
 * "Atlas" for "Atlas 2019" and "Atlas 2026"; else the later name.
 *
 * @param {string} earlier
 *
 * @param {string} later
 */
function commonName(earlier, later) {
  const [before, after] = [earlier.split(" "), later.split(" ")];
  const shared = after.findIndex((word, at) => word !== before[at]);
  return shared > 0 ? after.slice(0, shared).join(" ") : later;
}

/**
 * The step from which on the authors have disagreed without a break, if they do at this one.
 *
 * @param {Lane[]} lanes
 * @param {number} until
 * @param {ValueRow[]} rows
 */
function disagreementBegin(lanes, until, rows) {
  if (!rows.some((row) => row.stance === "opposed")) return undefined;
  /** @param {number} at */
  const disagree = (at) => {
    const said = lanes.map((lane) => lane.held[at].values).filter((values) => values.length);
    const spelt = said.map((values) => values.map((one) => rowOf(one, rows)?.object ?? one));
    return new Set(spelt.map((values) => values.map((one) => one.value).sort().join())).size > 1;
  };
  let begin;
  for (let at = until; at >= 0 && disagree(at); at -= 1) begin = at;
  return begin;
}

/**
 * The link of a step, as high as the chart.
 *
 * @param {Visit} visit
 *
 * @param {Step[]} steps
 *
 * @param {number} at
 *
 * @param {boolean} isShown
 * @param {Meta} meta
 */
function point(visit, steps, at, isShown, meta) {
  const step = steps[at];
  const isLast = at === steps.length - 1;
  const [date, year] = day(dateOf(step)).split(/ (?=\d+$)/);
  const before = at > 0 ? dateOf(steps[at - 1]) : NaN;
  const isRepeated = day(before) === day(dateOf(step)) && before !== dateOf(step);
  const by = [...new Set(step.claims.map((claim) => who(claim, meta)))].slice(0, 3).join(", ");
  const cause = { claim: "A claim", retraction: "A retraction", other: "Votes or learning" };
  return h(
    "a.point",
    {
      href: visit.link({ as_of: isLast ? undefined : step.as_of, claim: undefined }),
      class: step.changed && at > 0 && "changed",
      title: `${cause[step.cause]}${by && ` (${by})`}, accepted ${moment(msOf(step.as_of))}`,
      "aria-current": isShown && "true",
      "--column": at + 2,
    },
    h("strong", isRepeated ? clock(dateOf(step)) : year),
    " ",
    h("span", date),
  );
}

/** @param {Lane} lane @param {number} place 0 for the answer @param {ValueRow[]} rows */
function laneOf({ name, held, spoke }, place, rows) {
  const starts = held.map((_, at) => at).filter((at) =>
    at === 0 || !isAlike(held[at - 1], held[at])
  );
  const cell = { "--row": place + 2, "data-answer": place === 0 };
  const spans = starts.map((start, at) => {
    const [object] = held[start].values;
    if (!object) return null;
    const stance = rowOf(object, rows)?.stance;
    const tone = !stance ? "plain" : stance === "opposed" ? "opposes" : "holds";
    const span = (starts[at + 1] ?? held.length) - start;
    const where = { ...cell, class: tone, "--column": start + 2, "--span": span };
    return h("span.span", where, heldValues(held[start]));
  });
  const marks = [...spoke].map((at) => h("span.spoke", { ...cell, "--column": at + 2 }));
  return [h("span.lane", { ...cell, title: name }, h("span", name)), spans, marks];
}

/** @param {Step[]} steps */
function summary(steps) {
  const changes = steps.filter((step, at) => at > 0 && step.changed);
  const last = changes.at(-1);
  if (!last) return `The answer has not changed since ${day(dateOf(steps[0]))}.`;
  const { values, unit } = last.holds;
  const to = values.length === 1
    ? ` to ${valueText({ object: values[0], unit }).slice(0, 60)}`
    : "";
  const times = ["once,", "twice, last"][changes.length - 1] ?? `${changes.length} times, last`;
  return `The answer changed ${times}${to} on ${day(dateOf(last))}. A dot marks a statement.`;
}

/** When a step's claims were stated; for other steps, when it was accepted. @param {Step} step */
function dateOf({ cause, claims, as_of }) {
  const isStated = cause === "claim" && claims.length > 0;
  return isStated ? Math.max(...claims.map((claim) => claim.timestamp)) : msOf(as_of);
}

/** @param {ClaimObject} object @param {ValueRow[]} rows */
function rowOf(object, rows) {
  return rows.find((row) => [row.object, ...row.variants ?? []].some((one) => isSame(one, object)));
}

/** @param {Held} one @param {Held} other */
function isAlike(one, other) {
  return JSON.stringify(one.values) === JSON.stringify(other.values);
}

/** Compares stamps, whose counters are no decimals. @param {string} stamp @param {string} other */
function isAfter(stamp, other) {
  const counter = (/** @type {string} */ time) =>
    Number(/^\d+\.(\d+)$/.exec(time)?.[1] ?? Infinity);
  return (msOf(stamp) - msOf(other) || counter(stamp) - counter(other)) > 0;
}

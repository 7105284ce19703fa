// Claims that hold only for a period, such as the figures of a year.

import { day } from "../format.js";

/** @import { Answer, Stated } from "../shapes.d.ts" */

/**
 * The periods of an answer's claims, the latest first, each with a time in it.
 *
 * @param {Answer} answer
 */
export function periodsOf({ winner, excluded }) {
  const others = excluded.filter((one) => one.reason === "not_valid").map((one) => one.claim);
  const dated = [...winner ? [winner] : [], ...others].filter(isDated);
  const labels = new Map(dated.map((claim) => [firstMoment(claim), periodLabel(claim)]));
  return [...labels].sort(([one], [other]) => other - one).map(([ms, label]) => ({
    ms,
    label,
    valid_at: new Date(ms).toJSON() ?? String(ms),
  }));
}

/**
 * The period to show if no claim is valid now: the latest that has begun.
 *
 * @param {Answer} answer
 */
export function fallbackPeriod(answer) {
  const periods = answer.winner ? [] : periodsOf(answer);
  return periods.find(({ ms }) => ms <= Date.now()) ?? periods.at(-1);
}

/** "2019" for that year, else "from 1 Mar 2019" or "until 1 Mar 2019". @param {Stated} stated */
export function periodLabel({ valid_from, valid_to }) {
  if (valid_from === undefined) return valid_to === undefined ? "" : `until ${day(valid_to)}`;
  const year = new Date(valid_from).getUTCFullYear();
  const isYear = valid_from === Date.UTC(year, 0) && valid_to === Date.UTC(year + 1, 0);
  return isYear ? String(year) : `from ${day(valid_from)}`;
}

/** @param {Stated} stated @param {number} ms */
export function isValidAt({ valid_from = -Infinity, valid_to = Infinity }, ms) {
  return valid_from <= ms && ms < valid_to;
}

/** @param {Stated} stated */
function isDated({ valid_from, valid_to }) {
  return valid_from !== undefined || valid_to !== undefined;
}

/** @param {Stated} stated */
function firstMoment({ valid_from, valid_to = 1 }) {
  return valid_from ?? valid_to - 1;
}

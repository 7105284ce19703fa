// Signs and sends the same records as the commands `assert`, `decide`, `retract`, `record add vote`
// and `alias add`.

import { withQuery } from "../address.js";
import { ask, heldWriteToken, holdWriteToken } from "../login.js";
import { isValidAt } from "../parts/periods.js";
import { joinTokens, sign } from "../stemedb.js";
import { ownKey } from "./key.js";

/** @import { Claim, Question, Receipt, Stated } from "../shapes.d.ts" */

let latestMs = 0;

/**
 * @param {Question} question
 * @param {Stated} stated
 * @param {{ confidence: number, source_class: string }} weight
 */
export function assert(question, stated, weight) {
  const claim = claimOf(question, stated, {});
  return send("assert", { ...claim, ...weight, lifecycle: "proposed", timestamp: now() });
}

/** @param {string} name */
export async function publishName(name) {
  const question = { subject: `agent://${(await ownKey()).id}`, predicate: "name" };
  const object = { type: "Text", value: name.normalize() };
  return await assert(question, { object }, { confidence: 0.5, source_class: "community" });
}

/**
 * Decides a question, in place of this key's earlier decision on it.
 *
 * @param {Question} question
 * @param {Stated[]} values several make a list
 * @param {string} reason
 * @returns {Promise<string[]>} the ids of the claims, whose retraction undoes the decision
 */
export async function decide(question, values, reason) {
  const timestamp = now();
  const weight = { confidence: 1, source_class: "expert", lifecycle: "approved" };
  const ids = [];
  for (const stated of values) {
    const claim = claimOf(question, stated, { decision: reason.normalize() });
    const { id, effect } = await send("assert", { ...claim, ...weight, timestamp });
    if (effect?.by_curator === false) {
      // It would stand as an ordinary claim, which nobody asked for.
      await retract(id, question.subject, "refused as a decision");
      throw new Error("Nothing is decided: your signing key is not a curator of this subject.");
    }
    // The effect is that on the present, which a value of another period does not have.
    if (effect?.counts === false && isValidAt(stated, timestamp)) {
      throw new Error(`Nothing is decided. ${effect.explanation}`);
    }
    ids.push(id);
  }
  for (const earlier of await decisionsBefore(question, timestamp)) {
    await retract(earlier.id, question.subject, "decided anew");
  }
  return ids;
}

/**
 * @param {string} target
 *
 * @param {string | undefined} subject the target's
 *
 * @param {string} reason
 */
export function retract(target, subject, reason) {
  const body = { kind: "retraction", target, subject, reason: reason.normalize() };
  return send("retract", { ...body, timestamp: now() });
}

/** @param {string} target @param {string} subject the target's @param {number} weight -1 to 1 */
export function vote(target, subject, weight) {
  return send("vote", { kind: "vote", target, subject, weight, timestamp: now() });
}

/** @param {string} from a subject @param {string} to its preferred name */
export async function alias(from, to) {
  const body = { kind: "alias", from, to: to.normalize(), timestamp: now() };
  const { id, effect } = await send("aliases", body);
  if (effect?.counts !== false) return id;
  // It would count once the key becomes a curator's.
  await retract(id, undefined, "the alias is taken back");
  throw new Error(`No alias is added. ${effect.explanation}`);
}

/** @param {Question} question @param {Stated} stated @param {Record<string, string>} notes */
function claimOf({ subject, predicate }, { object, unit, valid_from, valid_to }, notes) {
  const meta = { ...notes, ...unit && { unit } };
  return {
    kind: "assertion",
    subject: subject.normalize(),
    predicate: predicate.normalize(),
    object,
    valid_from,
    valid_to,
    meta: Object.keys(meta).length ? meta : undefined,
  };
}

/**
 * This key's earlier decisions that still count: a newer claim does not replace them where a
 * predicate has many values.
 *
 * @param {Question} question
 * @param {number} timestamp
 */
async function decisionsBefore({ subject, predicate, valid_at }, timestamp) {
  const terms = { subject, predicate, valid_at, lens: "none", agent: (await ownKey()).id };
  const { result } = await ask(withQuery("v1/query", terms));
  /** @type {Claim[]} */
  const own = result.answers[0]?.candidates ?? [];
  return own.filter((claim) => claim.meta?.decision && claim.timestamp < timestamp);
}

/** @param {string} route @param {Record<string, unknown>} body @returns {Promise<Receipt>} */
async function send(route, body) {
  const receipt = await ask(`v1/${route}?effect=true`, {
    method: "POST",
    headers: { "content-type": "application/json" },
    body: JSON.stringify(await sign(body, await ownKey())),
  });
  holdWriteToken(joinTokens(heldWriteToken(), receipt.write_token));
  return receipt;
}

/** Of two records the later one counts, also if both are of one millisecond. */
function now() {
  return latestMs = Math.max(Date.now(), latestMs + 1);
}

// Signs and sends records: acts through the JavaScript module, and the others as they are.

import { ask, heldKey, heldWriteToken, holdWriteToken } from "../login.js";
import { joinTokens, Memory, sign } from "../stemedb.js";
import { ownKey } from "./key.js";

/** @import { Period, Question, Receipt, Retractable, RuleTerms } from "../shapes.d.ts" */
/** @import { Stated } from "../shapes.d.ts" */

/** The routes of what a review may propose. Nothing else is signed unseen. */
const PROPOSED = new Map([["predicate_rule", "rules"], ["predicate", "predicates"]]);

let latestMs = 0;

/** Acts with this tab's keys. @template Result @param {(memory: Memory) => Promise<Result>} act */
export async function acting(act) {
  const node = new URL(".", location.href).href;
  const memory = new Memory(node, await ownKey(), { accessKey: heldKey()?.token });
  memory.addWriteToken(heldWriteToken());
  const remember = () => holdWriteToken(joinTokens(heldWriteToken(), memory.writeToken));
  return await act(memory).finally(remember);
}

/**
 * Decides for a value or a list, and returns the ids of the claims.
 *
 * @param {Question} question
 * @param {Stated[]} stated
 * @param {{ reason: string, period: Period | string | null, meta?: Record<string, string> }} fields
 */
export async function decide({ subject, predicate }, stated, fields) {
  const values = stated.length > 1 ? stated.map(valueOf) : valueOf(stated[0]);
  const all = { ...fields, unit: stated.map((one) => one.unit) };
  return (await acting((memory) => memory.decide(subject, predicate, values, all))).ids;
}

/** A value as the JavaScript module takes it. @param {Stated} stated */
export function valueOf({ object: { type, value } }) {
  return type === "Reference" ? { subject: String(value) } : value;
}

/** Retracts records, and fails if that has no effect.
 * @param {Retractable[]} records @param {string} reason */
export async function undo(records, reason) {
  for (const { id, subject } of records) counting(await retract(id, subject, reason));
}

/** @param {string} name */
export async function publishName(name) {
  const { id } = await ownKey();
  await acting((memory) => memory.say(`agent://${id}`, "name", name));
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

/** States that two subjects are different things. @param {string} from @param {string} to */
export async function refuseAlias(from, to) {
  const body = { kind: "distinct_subjects", from, to, timestamp: now() };
  // This kind has no route of its own. The reply is the result of the one line.
  const result = await ask("v1/records", {
    method: "POST",
    headers: { "content-type": "application/x-ndjson" },
    body: JSON.stringify(await sign(body, await ownKey())),
  });
  if (!result.id) throw new Error(result.detail);
  holdWriteToken(joinTokens(heldWriteToken(), result.write_token));
  return String(result.id);
}

/** @param {RuleTerms} terms */
export function setRule(terms) {
  return accept({ kind: "predicate_rule", ...terms });
}

/** Signs a rule or a predicate's definition. @param {Record<string, unknown>} record */
export async function accept(record) {
  const route = PROPOSED.get(String(record.kind));
  if (!route) throw new Error("The node proposes an unknown kind of record.");
  return counting(await send(route, { ...record, timestamp: now() }));
}

/** The id of a record, if it counts. @param {Receipt} receipt */
function counting({ id, effect }) {
  if (effect?.counts === false) throw new Error(effect.explanation);
  return id;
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

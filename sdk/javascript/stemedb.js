/**
 * Signs and verifies claims and asks StemeDB, in browsers and in Node.js from version 20 on,
 * without other packages.
 *
 *     import { AgentKey, Memory } from "./stemedb.js";
 *     const memory = new Memory(["http://127.0.0.1:18180"], await AgentKey.create());
 *     await memory.say("project://x", "deadline", "2027-01-15");
 *     const answer = await memory.ask("project://x", "deadline");
 *     console.log(answer.value, answer.explanation);
 *
 * @module
 */

/** The signed message begins so, and ends with the 32 bytes of the record's id. */
const SIGNED_FIRST = new TextEncoder().encode("stemedb-v1-sign:");
/** What stands before the 32 bytes of a secret key in PKCS #8 (RFC 8410), which WebCrypto reads. */
const PKCS8_FIRST = bytesOf("302e020100300506032b657004220420");
const TRIES_MAX = 6;
const FIRST_PAUSE_MS = 100;
const DEADLINE_MS = 30_000;
const TIME_FIELDS = ["timestamp", "valid_from", "valid_to"];
/** The most records that one call sends at once. */
const WRITES_MAX = 16;

/**
 * @import { AgentKey as Signer } from "./stemedb.d.ts"
 * @import { Answer, Fields, HistoryClaim, Hit, Receipt, Terms, Value } from "./stemedb.d.ts"
 */

/**
 * @typedef {{ agent_id: string, signature: string }} Signature
 * @typedef {Record<string, unknown>} Body What a record says: an envelope without its signatures.
 * @typedef {Uint8Array<ArrayBuffer>} Bytes
 */

/**
 * A node or `verify` refused something, or no node answered. `problem` is the problem document
 * (RFC 9457), with `code` and `field`.
 */
export class StemeError extends Error {
  /**
   * @param {string} message
   * @param {Record<string, any>} [problem]
   */
  constructor(message, problem) {
    super(message);
    this.name = "StemeError";
    this.problem = problem;
  }
}

/** The secret key of an agent. Its `id` is the public key, by which others know it. */
export class AgentKey {
  /** @type {CryptoKey} */
  #secret;

  /**
   * @private
   * @param {CryptoKey} secret
   * @param {string} id
   */
  constructor(secret, id) {
    this.#secret = secret;
    /** @type {string} 64 hex digits */
    this.id = id;
  }

  /** A random seed. Keep it: it is all that there is of a key.
   * @returns {string} 64 hex digits */
  static newSeed() {
    return hexOf(crypto.getRandomValues(new Uint8Array(32)));
  }

  /** The key of a seed. Without a seed the key ends with the program.
   * @param {string} [seed] 64 hex digits */
  static async create(seed = AgentKey.newSeed()) {
    if (!/^[0-9a-f]{64}$/.test(seed)) {
      throw new TypeError("the seed of a key has 64 lower-case hex digits");
    }
    const packed = joined([PKCS8_FIRST, bytesOf(seed)]);
    const readable = await crypto.subtle.importKey("pkcs8", packed, "Ed25519", true, ["sign"]);
    const { x = "" } = await crypto.subtle.exportKey("jwk", readable);
    const id = atob(x.replaceAll("-", "+").replaceAll("_", "/"));
    const secret = await crypto.subtle.importKey("pkcs8", packed, "Ed25519", false, ["sign"]);
    return new AgentKey(secret, hexOf(Uint8Array.from(id, (character) => character.charCodeAt(0))));
  }

  /** @param {Bytes} bytes @returns {Promise<string>} the signature, 128 hex digits */
  async sign(bytes) {
    return hexOf(new Uint8Array(await crypto.subtle.sign("Ed25519", this.#secret, bytes)));
  }
}

/**
 * The canonical JSON of a body (RFC 8785). Members that are `undefined` are left out.
 *
 * @param {unknown} value
 * @returns {string}
 */
export function canonical(value) {
  if (Array.isArray(value)) return `[${value.map(canonical).join(",")}]`;
  if (value !== null && typeof value === "object") {
    const members = Object.entries(value).filter(([, member]) => member !== undefined);
    members.sort(([one], [other]) => (one < other ? -1 : 1));
    return `{${
      members.map(([name, member]) => `${canonical(name)}:${canonical(member)}`).join(",")
    }}`;
  }
  if (typeof value === "number" && !Number.isFinite(value)) {
    throw new TypeError(`${value} is not JSON`);
  }
  if (typeof value === "string" && /\p{Surrogate}/u.test(value)) {
    throw new TypeError("a string has an unpaired surrogate");
  }
  const text = JSON.stringify(value);
  if (text === undefined) throw new TypeError(`${typeof value} is not JSON`);
  return text;
}

/** The id of a record: 64 hex digits.
 * @param {Body} body */
export function recordId(body) {
  return hexOf(blake3(new TextEncoder().encode(canonical(body))));
}

/**
 * A body with the signatures of its authors, as nodes take it.
 *
 * @param {Body} body without `authors`
 * @param {Signer[]} keys
 * @returns {Promise<Body & { authors: string[], signatures: Signature[] }>}
 */
export async function sign(body, ...keys) {
  const authors = [...keys].sort((one, other) => (one.id < other.id ? -1 : 1));
  const whole = { ...asSigned(body), authors: authors.map((key) => key.id) };
  const signed = joined([SIGNED_FIRST, bytesOf(recordId(whole))]);
  const signatures = authors.map(async (key) => ({
    agent_id: key.id,
    signature: await key.sign(signed),
  }));
  return { ...whole, signatures: await Promise.all(signatures) };
}

/**
 * Checks a signed record as a node does, and returns its id.
 *
 * @param {string | object} envelope as JSON, or as `GET /v1/records/{id}` gives it
 * @param {string} [kind] the kind that is expected
 * @returns {Promise<string>}
 * @throws {StemeError} with the `code` and the `field` of a node's refusal
 */
export async function verify(envelope, kind) {
  const read = strictJson(typeof envelope === "string" ? envelope : JSON.stringify(envelope));
  const { body, signatures } = wellFormed(read, kind);
  const bytes = new TextEncoder().encode(canonical(body));
  const bytesMax = body.kind === "source" ? SOURCE_BYTES_MAX : BODY_BYTES_MAX;
  must(bytes.length <= bytesMax, "too_large", "body", `at most ${bytesMax} canonical bytes`);
  const id = blake3(bytes);
  for (const [at, { agent_id: agent, signature }] of signatures.entries()) {
    must(
      publicKey(bytesOf(agent)),
      "weak_key",
      `signatures[${at}].agent_id`,
      "an Ed25519 public key",
    );
    const holds = await signatureHolds(
      bytesOf(agent),
      joined([SIGNED_FIRST, id]),
      bytesOf(signature),
    );
    must(holds, "bad_signature", `signatures[${at}].signature`, "the signature of this agent");
  }
  return hexOf(id);
}

/**
 * Gives each runner-up its stance where a node of an earlier release names none: there, equal
 * values agree.
 *
 * @param {any} answer
 */
function withStances(answer) {
  if (!answer?.winner || !answer.runners_up) return answer;
  const held = [answer.winner, ...answer.beside ?? []].map((claim) => claim.object);
  for (const claim of answer.runners_up) {
    const { type, value } = claim.object;
    const agrees = held.some((object) => object.type === type && object.value === value);
    claim.stance ??= agrees ? "supporting" : "opposing";
  }
  return answer;
}

/**
 * Adds `value` and `list` to an answer. The winner's own list gives their order.
 *
 * @param {any} answer
 */
function withValues(answer) {
  if (!answer) return answer;
  const { winner, beside = [], runners_up = [] } = withStances(answer);
  if (!winner) return { ...answer, value: undefined, list: [] };
  /** @type {any[]} */
  const [held, all] = [[winner, ...beside], [winner, ...beside, ...runners_up]];
  const isListed = (/** @type {any} */ claim) =>
    claim === winner || (String(claim.authors) === String(winner.authors) &&
      (held.includes(claim) || (claim.stance === "supporting" && positionOf(claim) >= 0)));
  const rowOf = (/** @type {any} */ claim) => claim.value_row ?? canonical(claim.object);
  const listed = all.filter(isListed).sort(byListOrder);
  const rows = new Set(listed.map(rowOf));
  const others = held.filter((/** @type {any} */ claim) => !rows.has(rowOf(claim)));
  return { ...answer, value: valueOf(winner), list: [...listed, ...others].map(valueOf) };
}

/** A claim's place in its list. A value that was said alone comes first.
 * @param {any} claim */
function positionOf(claim) {
  return /^\d+$/.test(claim.meta?.position) ? Number(claim.meta.position) : -1;
}

/** @param {any} one @param {any} other */
function byListOrder(one, other) {
  return one.timestamp - other.timestamp || positionOf(one) - positionOf(other);
}

/** @param {any} claim @returns {Value} */
function valueOf({ object }) {
  return object.type === "Reference" ? { subject: object.value } : object.value;
}

/** @param {Value} value @returns {string} the same for equal values */
function keyOf(value) {
  return canonical(objectOf(value));
}

/** @param {Terms} terms */
function queryOf(terms) {
  const query = new URLSearchParams();
  for (const [name, term] of Object.entries(terms)) {
    if (term === undefined) continue;
    query.set(name, term instanceof Date ? term.toISOString() : String(term).normalize());
  }
  return query;
}

/** Fields with their times in milliseconds since the Unix epoch.
 * @param {Fields} fields @returns {Body} */
function withTimes(fields) {
  const times = TIME_FIELDS.filter((name) => fields[name] !== undefined).map((name) => {
    const ms = new Date(/** @type {Date | string | number} */ (fields[name])).getTime();
    if (Number.isNaN(ms)) throw new TypeError(`${name}: expected a date or a time`);
    return [name, ms];
  });
  return { ...fields, ...Object.fromEntries(times) };
}

/** What an agent knows and says, on the nodes of one cluster. */
export class Memory {
  #nodes;
  #key;
  #accessKey;
  /** The time of the last record on each question, while the clock has not passed `#latest`. */
  #said = new Map();
  #latest = 0;
  /** Changes of lists read before they write, so they take turns. @type {Promise<unknown>} */
  #listChange = Promise.resolve();

  /**
   * @param {string | string[]} nodes addresses like `http://127.0.0.1:18180`; the next one is asked
   *   where one fails
   * @param {Signer} key
   * @param {{ accessKey?: string }} [options] the access key of a cluster that asks for one
   */
  constructor(nodes, key, { accessKey } = {}) {
    this.#nodes = [nodes].flat().map((node) => node.replace(/\/+$/, ""));
    this.#key = key;
    this.#accessKey = accessKey;
  }

  /**
   * Says what holds, in place of what this agent said before. Values of a list hold together.
   *
   * @param {string} subject
   * @param {string} predicate
   * @param {Value | readonly Value[]} value
   * @param {Fields} [more] other fields of the claim, such as `confidence` and `valid_to`
   * @returns {Promise<string>} the id of the claim, or of a list's first
   */
  async say(subject, predicate, value, more = {}) {
    return (await this.#state(subject, predicate, value, more))[0];
  }

  /**
   * Like `say`, and then reads whether the claim holds.
   *
   * @param {string} subject
   * @param {string} predicate
   * @param {Value | readonly Value[]} value
   * @param {Fields} [more]
   * @returns {Promise<Receipt>}
   */
  async write(subject, predicate, value, more = {}) {
    return await this.#receipt(
      subject,
      predicate,
      await this.#state(subject, predicate, value, more),
    );
  }

  /**
   * Appends values to this agent's list, unless they are in it. An agent without a list of its own
   * starts from the values that hold, and states them too.
   *
   * @param {string} subject
   * @param {string} predicate
   * @param {Value | readonly Value[]} value
   * @param {Fields} [more]
   * @returns {Promise<Receipt>}
   */
  add(subject, predicate, value, more = {}) {
    return this.#changeList(subject, predicate, async (own, said) => {
      const last = own.at(-1);
      const before = last ? own.map(valueOf) : (await this.ask(subject, predicate))?.list ?? [];
      const known = new Set(before.map(keyOf));
      const added = [value].flat().filter((one) => !known.has(keyOf(one)) && known.add(keyOf(one)));
      if (!last) return await this.write(subject, predicate, [...before, ...added], more);
      if (!added.length) return await this.#receipt(subject, predicate, own.map(({ id }) => id));
      // Claims of one timestamp hold together, so concurrent additions all stay. The position of a
      // removed value is not used again: the same claim would still be retracted.
      const { timestamp, confidence } = last;
      const taken = said.filter((claim) => claim.timestamp === timestamp).map(positionOf);
      const meta = { ...more.meta, position: String(1 + Math.max(0, ...taken)) };
      return await this.write(subject, predicate, added, { timestamp, confidence, ...more, meta });
    });
  }

  /**
   * Takes values out of this agent's list.
   *
   * @param {string} subject
   * @param {string} predicate
   * @param {Value | readonly Value[]} value
   * @returns {Promise<number>} how many were in it
   */
  remove(subject, predicate, value) {
    return this.#changeList(subject, predicate, async (own) => {
      const unwanted = [value].flat().map(keyOf);
      const count = own.filter((claim) => unwanted.includes(keyOf(claim.value))).length;
      // Without the last value, the list before this one would count again.
      if (count) await this.forget(subject, predicate, count < own.length ? value : undefined);
      return count;
    });
  }

  /**
   * Retracts what this agent said of a subject, or of a predicate or value of it.
   *
   * @param {string} subject
   * @param {string} [predicate]
   * @param {Value | readonly Value[]} [value]
   * @param {{ reason?: string }} [options]
   * @returns {Promise<number>} how many claims were retracted
   */
  async forget(subject, predicate, value, { reason = "" } = {}) {
    const unwanted = value === undefined ? undefined : [value].flat().map(keyOf);
    const said = await this.history(subject, predicate, { agent: this.#key.id });
    const retractions = said
      .filter(({ state, authors }) =>
        !["retracted", "quarantined"].includes(state) && authors.length === 1
      )
      .filter((claim) => unwanted?.includes(keyOf(claim.value)) ?? true)
      .map(({ id }) => ({
        kind: "retraction",
        target: id,
        subject: subject.normalize(),
        reason,
        timestamp: Date.now(),
      }));
    return (await this.#sendAll("/v1/retract", retractions)).length;
  }

  /**
   * All that was ever said, the latest first, and why it counts no more.
   *
   * @param {string} subject
   * @param {string} [predicate]
   * @param {Terms} [terms] of `GET /v1/query`
   * @returns {Promise<HistoryClaim[]>}
   */
  async history(subject, predicate, terms = {}) {
    const asked = { lens: "none", valid_at: "any", subject, predicate, ...terms };
    const claims = [];
    let cursor;
    do {
      const { result, meta } = await this.#request(`/v1/query?${queryOf({ ...asked, cursor })}`);
      if (meta.damaged?.length) throw new StemeError("a claim is damaged on the disk of a node");
      for (const { subject, predicate, candidates, excluded } of result.answers) {
        const counting = candidates.map((/** @type {any} */ claim) => ({ claim }));
        for (const { claim, reason = "counts", explanation = "" } of [...counting, ...excluded]) {
          claims.push({
            ...claim,
            subject,
            predicate,
            value: valueOf(claim),
            state: reason,
            why_not: explanation,
          });
        }
      }
      cursor = meta.cursor;
    } while (cursor);
    return claims.sort((one, other) => other.timestamp - one.timestamp);
  }

  /**
   * What holds, who says so, why it won, and what it overruled. Nothing if there is no claim.
   * Each of its `runners_up` has a `stance`: `supporting` or `opposing`. Its `confidence` is a
   * probability only if `confidence_kind` says so. A claim of a number may have a `unit`.
   * An answer that lists only its strongest claims has the `claims_from` that goes on.
   *
   * @param {string} subject
   * @param {string} predicate
   * @param {Terms} [terms] of `GET /v1/query`, such as `lens` and `as_of`
   * @returns {Promise<Answer | undefined>}
   */
  async ask(subject, predicate, terms = {}) {
    const { result, meta } = await this.#request(
      `/v1/query?${queryOf({ subject, predicate, ...terms })}`,
    );
    const claims_from = meta.more_claims?.[0]?.claims_from;
    const answer = withValues(result.answers[0]);
    return claims_from ? { ...answer, claims_from } : answer;
  }

  /**
   * Questions by the words of their claims, each with its answer, the best first.
   *
   * @param {string} words
   * @param {Terms} [terms] of `GET /v1/search`
   * @returns {Promise<Hit[]>}
   */
  async search(words, terms = {}) {
    const hits = [];
    const wanted = Number(terms.limit ?? 1);
    let cursor = terms.cursor;
    // A page may be short or empty although more follows.
    do {
      /** @type {Terms[string]} */
      const limit = terms.limit && Math.min(wanted - hits.length, 100);
      const { result, meta } = await this.#request(
        `/v1/search?${queryOf({ q: words, ...terms, limit, cursor })}`,
      );
      for (const hit of result.hits) hits.push({ ...hit, answer: withValues(hit.answer) });
      cursor = meta.cursor;
    } while (cursor && hits.length < wanted);
    return hits;
  }

  /**
   * Takes back a claim of this agent.
   *
   * @param {string} claim its id
   * @param {string} subject what the claim is about
   * @param {string} [reason]
   * @returns {Promise<string>} the id of the retraction
   * @throws {StemeError} with the code `no_effect` if it is stored and retracts nothing
   */
  async retract(claim, subject, reason = "") {
    const body = { kind: "retraction", target: claim, subject: subject.normalize(), reason };
    const signed = JSON.stringify(await sign({ ...body, timestamp: Date.now() }, this.#key));
    const { id, effect } = await this.#request("/v1/retract?effect=true", signed).catch((error) => {
      if (error.problem?.field !== "effect") throw error;
      return this.#request("/v1/retract", signed); // a node of an earlier release
    });
    if (effect?.counts === false) {
      throw new StemeError(effect.explanation, { code: "no_effect", id });
    }
    return id;
  }

  /**
   * @param {string} subject
   * @param {string} predicate
   * @param {Value | readonly Value[]} value
   * @param {Fields} more
   */
  async #state(subject, predicate, value, more) {
    const objects = [value].flat().map(objectOf);
    if (!objects.length) throw new TypeError("an empty list is not a value: use `forget`");
    const question = { subject: subject.normalize(), predicate: predicate.normalize() };
    const usual = { confidence: 0.5, source_class: "community", lifecycle: "proposed" };
    const body = {
      kind: "assertion",
      ...question,
      ...usual,
      timestamp: this.#moment(question),
      ...withTimes(more),
    };
    const first = Number(more.meta?.position ?? 0);
    const claims = objects.map((object, at) => ({
      object,
      ...body,
      meta: Array.isArray(value) ? { ...more.meta, position: String(first + at) } : more.meta,
    }));
    // One bad value must not leave half a list.
    for (const object of objects) checkObject(object, "object");
    return await this.#sendAll("/v1/assert", claims);
  }

  /** @param {string} subject @param {string} predicate @param {string[]} ids
   * @returns {Promise<Receipt>} */
  async #receipt(subject, predicate, ids) {
    // The write stands even if its question cannot be read.
    const answer = await this.ask(subject, predicate).catch(() => undefined);
    const claims = [answer?.winner ?? [], answer?.beside ?? [], answer?.runners_up ?? []].flat();
    const seen = [...claims, ...(answer?.excluded ?? []).map(({ claim }) => claim)];
    const isSeen = ids.every((id) => seen.some((claim) => claim.id === id));
    const holds = ids.every((id) =>
      claims.some((one) => one.id === id && one.stance !== "opposing")
    );
    return { id: ids[0], ids, holds: isSeen ? holds : undefined, answer };
  }

  /**
   * @template T
   * @param {string} subject
   * @param {string} predicate
   * @param {(own: HistoryClaim[], said: HistoryClaim[]) => Promise<T>} change is given this agent's
   *   list, and all its claims on the question
   */
  #changeList(subject, predicate, change) {
    const changed = this.#listChange.then(async () => {
      const said = await this.history(subject, predicate, {
        agent: this.#key.id,
        valid_at: undefined,
      });
      return await change(said.filter(({ state }) => state === "counts").sort(byListOrder), said);
    });
    this.#listChange = changed.catch(() => {});
    return changed;
  }

  /** @param {string} path @param {Body[]} bodies @returns {Promise<string[]>} the records' ids */
  async #sendAll(path, bodies) {
    const ids = [];
    for (let at = 0; at < bodies.length; at += WRITES_MAX) {
      // A record has the same id each time, so it may be sent again.
      const sent = bodies.slice(at, at + WRITES_MAX).map(async (body) =>
        (await this.#request(path, JSON.stringify(await sign(body, this.#key)))).id
      );
      ids.push(...await Promise.all(sent));
    }
    return ids;
  }

  /** Of two claims on a question the later one counts, also if both are of one millisecond.
   * @param {Body} body */
  #moment({ subject, predicate }) {
    const [now, question] = [Date.now(), JSON.stringify([subject, predicate])];
    if (now > this.#latest) this.#said.clear();
    const moment = Math.max(now, (this.#said.get(question) ?? 0) + 1);
    this.#said.set(question, moment);
    this.#latest = Math.max(moment, this.#latest);
    return moment;
  }

  /**
   * @param {string} path
   * @param {string} [body]
   * @returns {Promise<any>}
   */
  async #request(path, body) {
    let failure;
    for (let attempt = 0; attempt < TRIES_MAX; attempt += 1) {
      const node = this.#nodes[0];
      let pause = FIRST_PAUSE_MS * 2 ** attempt;
      try {
        const response = await fetch(node + path, {
          method: body === undefined ? "GET" : "POST",
          headers: {
            ...(body !== undefined && { "content-type": "application/json" }),
            ...(this.#accessKey && { authorization: `Bearer ${this.#accessKey}` }),
          },
          body,
          signal: AbortSignal.timeout(DEADLINE_MS),
        });
        const answer = await response.json();
        if (response.ok) return answer;
        failure = new StemeError(
          answer.detail ?? answer.title ?? `${node} answered ${response.status}`,
          answer,
        );
        if (response.status < 500 && response.status !== 429) throw failure;
        const asked = Number(response.headers.get("retry-after")) * 1000;
        pause = response.status === 429 ? Math.max(pause, asked) : pause;
      } catch (error) {
        if (error === failure) throw error;
        failure = new StemeError(`${node} does not answer: ${causeOf(error)}`);
      }
      // Another request may have moved on already.
      if (this.#nodes[0] === node) this.#nodes = [...this.#nodes.slice(1), node];
      await new Promise((resolve) => setTimeout(resolve, pause * (0.5 + Math.random() / 2)));
    }
    throw failure;
  }
}

/** @param {unknown} error @returns {string} */
function causeOf(error) {
  if (!(error instanceof Error)) return String(error);
  return error.cause ? causeOf(error.cause) : error.message;
}

/** @param {Value} value */
function objectOf(value) {
  if (value instanceof Date) return { type: "Text", value: value.toISOString() };
  if (typeof value === "string") return { type: "Text", value: value.normalize() };
  if (typeof value === "number") return { type: "Number", value };
  if (typeof value === "boolean") return { type: "Boolean", value };
  if (typeof value?.subject !== "string") {
    throw new TypeError("a value is a string, a number, a boolean, a Date or { subject }");
  }
  return { type: "Reference", value: value.subject.normalize() };
}

// The form of records.

/** @typedef {(value: any, field: string) => void} Check It throws what is wrong with a value. */

const [BODY_BYTES_MAX, SOURCE_BYTES_MAX, AUTHORS_MAX] = [131_072, 1_258_291, 16];
const [SUBJECT, PREDICATE, BRIEF, ID] = [name(1024), name(256), text(1024), hex(64)];
const CLASS = word("regulatory", "clinical", "observational", "expert", "community", "anecdotal");
const TIME = number(
  (time) => Number.isSafeInteger(time) && time >= 0,
  "whole milliseconds since the Unix epoch",
);
const COUNT = number((count) => Number.isSafeInteger(count) && count >= 0, "a whole number");
/** @type {Record<string, Check>} */
const VALUES = {
  Text: text(65_536),
  Number: typed("number"),
  Boolean: typed("boolean"),
  Reference: SUBJECT,
};
const TYPE = word(...Object.keys(VALUES));

/** The fields of each kind. Those with a `?` may be left out.
 * @type {Record<string, Record<string, Check>>} */
const KINDS = {
  assertion: {
    subject: SUBJECT,
    predicate: PREDICATE,
    object: checkObject,
    confidence: number((share) => share >= 0 && share <= 1, "a number from 0 to 1"),
    source_class: CLASS,
    lifecycle: word("proposed", "under_review", "approved", "deprecated", "rejected"),
    "source_hash?": ID,
    "parent_hash?": ID,
    "epoch?": ID,
    "visual_hash?": hex(16),
    "vector?": list(number((element) => Math.fround(element) === element, "a 32-bit float"), 4096),
    "valid_from?": TIME,
    "valid_to?": TIME,
    "meta?": checkMeta,
  },
  vote: {
    subject: SUBJECT,
    target: ID,
    weight: number((weight) => Math.abs(weight) <= 1, "a number from -1 to 1"),
  },
  alias: { from: SUBJECT, to: SUBJECT },
  retraction: { target: ID, "subject?": SUBJECT, reason: BRIEF },
  source: { title: BRIEF, url: BRIEF, content: text(1_048_576), source_class: CLASS },
  epoch: {
    name: BRIEF,
    "supersedes?": idSet(256),
    "supersession?": word("replaces", "refines", "corrects"),
  },
  gold_standard: { subject: SUBJECT, predicate: PREDICATE, object: checkObject },
  outcome: { agent: ID, correct: typed("boolean"), claim: ID, gold: ID },
  predicate: {
    predicate: PREDICATE,
    cardinality: word("one", "many"),
    "description?": BRIEF,
    "type?": TYPE,
    "unit?": BRIEF,
    "lens?": BRIEF,
    "compare?": word("exact"),
    "tolerance?": BRIEF,
    "aggregate?": word("median"),
  },
  predicate_alias: { from: PREDICATE, to: PREDICATE },
  learned_part: { data: checkModelData },
  learned_run: {
    method: BRIEF,
    as_of: checkStamp,
    "prefix?": SUBJECT,
    memory_bytes_max: COUNT,
    sampled_one_in: COUNT,
    questions: COUNT,
    claims: COUNT,
    gold_questions: COUNT,
    parts: list(ID, 1024),
  },
};
/** @type {Record<string, Check>} */
const EVERY_KIND = {
  "v?": (v, field) => (typed("number")(v, field), must(v === 1, "unknown_value", field, "1")),
  "kind?": typed("string"),
  "authors?": idSet(AUTHORS_MAX),
  timestamp: TIME,
  signatures: checkSignatures,
};

/**
 * The body of an envelope, with what it may leave out, and its signatures.
 *
 * @param {any} envelope
 * @param {string} [expectedKind]
 * @returns {{ body: Body, signatures: Signature[] }}
 */
function wellFormed(envelope, expectedKind) {
  typed("object")(envelope, "body");
  if ("kind" in envelope) typed("string")(envelope.kind, "kind");
  const kind = envelope.kind ?? expectedKind;
  const kinds = expectedKind ? [expectedKind] : Object.keys(KINDS);
  must(kind !== undefined, "missing_field", "kind", kinds.join(", "));
  must(kinds.includes(kind), "unknown_kind", "kind", kinds.join(", "));
  const fields = { ...EVERY_KIND, ...KINDS[kind] };
  if (kind === "learned_part") delete fields.timestamp;
  members(fields)(envelope, "");
  const { signatures, ...body } = { kind, ...envelope };
  must(!(body.valid_to <= body.valid_from), "out_of_range", "valid_to", "a time after valid_from");
  must(
    kind !== "alias" || body.from !== body.to,
    "not_distinct",
    "to",
    "another subject than `from`",
  );
  must(
    kind !== "predicate_alias" || body.from !== body.to,
    "not_distinct",
    "to",
    "another predicate than `from`",
  );
  must(!body.supersedes || body.supersession, "missing_field", "supersession", "how it supersedes");
  must(
    !body.supersession || body.supersedes,
    "missing_field",
    "supersedes",
    "the epochs that it supersedes",
  );
  /** @type {string[]} */
  const signers = signatures.map((/** @type {Signature} */ signature) => signature.agent_id);
  body.authors ??= signers;
  const expected = "one signature for each author";
  must(
    signers.every((signer) => body.authors.includes(signer)),
    "extra_signature",
    "signatures",
    expected,
  );
  must(signers.length === body.authors.length, "missing_signature", "signatures", expected);
  return { body: asSigned(body), signatures };
}

/** A body with its version, and without the texts that a definition of a predicate leaves empty.
 * @param {Body} body @returns {Body} */
function asSigned(body) {
  const fields = Object.entries({ v: 1, ...body });
  const isEmpty = (/** @type {string} */ key) =>
    ["description", "unit"].includes(key) && !body[key];
  return Object.fromEntries(fields.filter(([key]) => !isEmpty(key)));
}

/** @type {Check} */
function checkSignatures(signatures, field) {
  typed("array")(signatures, field);
  must(signatures.length > 0, "missing_signature", field, "one signature for each author");
  list(members({ agent_id: ID, signature: hex(128) }), AUTHORS_MAX)(signatures, field);
  const signers = signatures.map((/** @type {Signature} */ signature) => signature.agent_id);
  must(ascends(signers), "unsorted_signatures", field, "distinct signers in ascending order");
}

/** @type {Check} */
function checkObject(object, field) {
  members({ type: TYPE, value: () => {} })(object, field);
  VALUES[object.type](object.value, `${field}.value`);
}

/** @type {Check} */
function checkModelData(data, field) {
  typed("string")(data, field);
  const fits = data.length <= 2 * 49_152 && /^([0-9a-f]{2})+$/.test(data);
  must(fits, "bad_hex", field, "1 to 49,152 bytes in lower-case hex");
}

/** @type {Check} */
function checkStamp(stamp, field) {
  typed("string")(stamp, field);
  const [, ms, counter] = /^(0|[1-9]\d*)\.(0|[1-9]\d*)$/.exec(stamp) ?? [];
  const fits = Number(ms) < 2 ** 48 && Number(counter) < 2 ** 16;
  must(fits, "unknown_value", field, "a stamp, `<ms>.<counter>`");
}

/** @type {Check} */
function checkMeta(meta, field) {
  typed("object")(meta, field);
  const pairs = Object.entries(meta);
  const expected = "1 to 32 texts, each with its key at most 1,024 bytes";
  must(pairs.length > 0, "empty", field, expected);
  must(pairs.length <= 32, "too_large", field, expected);
  for (const [key, value] of pairs) {
    typed("string")(value, `${field}.${key}`);
    text(1024)(key + value, field);
  }
}

/** An object with these members and no others.
 * @param {Record<string, Check>} checks @returns {Check} */
function members(checks) {
  return (object, path) => {
    typed("object")(object, path);
    for (const [key, value] of Object.entries(object)) {
      const known = [key, `${key}?`].find((known) =>
        !key.endsWith("?") && Object.hasOwn(checks, known)
      );
      must(
        known && value !== null,
        "unknown_field",
        below(path, key),
        "only the fields of the kind, and no null",
      );
      checks[known](value, below(path, key));
    }
    for (const key of Object.keys(checks)) {
      must(key.endsWith("?") || key in object, "missing_field", below(path, key), "a value");
    }
  };
}

/** @param {Check} check @param {number} lengthMax @returns {Check} */
function list(check, lengthMax) {
  return (/** @type {unknown[]} */ all, field) => {
    typed("array")(all, field);
    must(all.length > 0, "empty", field, `1 to ${lengthMax} elements`);
    must(all.length <= lengthMax, "too_large", field, `1 to ${lengthMax} elements`);
    all.forEach((one, at) => check(one, `${field}[${at}]`));
  };
}

/** @param {number} lengthMax @returns {Check} */
function idSet(lengthMax) {
  return (ids, field) => {
    list(ID, lengthMax)(ids, field);
    must(ascends(ids), "not_sorted", field, "distinct ids in ascending order");
  };
}

/** A subject or a predicate.
 * @param {number} bytesMax @returns {Check} */
function name(bytesMax) {
  return (value, field) => {
    text(bytesMax)(value, field);
    must(value !== "", "empty", field, "a name");
    must(!/\p{Cc}/u.test(value), "control_character", field, "no control characters");
  };
}

/** @param {number} bytesMax @returns {Check} */
function text(bytesMax) {
  return (value, field) => {
    typed("string")(value, field);
    must(
      new TextEncoder().encode(value).length <= bytesMax,
      "too_large",
      field,
      `at most ${bytesMax} bytes`,
    );
  };
}

/** @param {number} digits @returns {Check} */
function hex(digits) {
  return (value, field) => {
    typed("string")(value, field);
    must(
      value.length === digits && /^[0-9a-f]*$/.test(value),
      "bad_hex",
      field,
      `${digits} lower-case hex digits`,
    );
  };
}

/** @param {string[]} words @returns {Check} */
function word(...words) {
  return (value, field) => {
    typed("string")(value, field);
    must(words.includes(value), "unknown_value", field, words.join(", "));
  };
}

/** @param {(value: number) => boolean} isInRange @param {string} expected @returns {Check} */
function number(isInRange, expected) {
  return (value, field) => {
    typed("number")(value, field);
    must(isInRange(value), "out_of_range", field, expected);
  };
}

/** @param {string} type of JSON @returns {Check} */
function typed(type) {
  return (value, field) => {
    const found = Array.isArray(value) ? "array" : value === null ? "null" : typeof value;
    // A field without a value is left out.
    const isField = found === "null" && field !== "body" && !field.endsWith("]");
    must(found === type, isField ? "unknown_field" : "wrong_type", field, `a JSON ${type}`);
  };
}

/** @param {string[]} ids */
function ascends(ids) {
  return ids.every((id, at) => at === 0 || ids[at - 1] < id);
}

/** @param {string} path @param {string} key */
function below(path, key) {
  return path ? `${path}.${key}` : key;
}

/**
 * @param {unknown} holds
 * @param {string} code
 * @param {string} field
 * @param {string} expected
 * @returns {asserts holds}
 */
function must(holds, code, field, expected) {
  if (!holds) throw new StemeError(`${field}: expected ${expected}`, { code, field, expected });
}

// JSON with one reading: `JSON.parse` takes a key twice, and rounds long integers.

const DEPTH_MAX = 8;

/** @param {string} json @returns {any} */
function strictJson(json) {
  const tokens = /[ \t\n\r]*("[^"\\]*(?:\\.[^"\\]*)*"|[-+.\w]+|[^]|$)/y;
  const next = () => tokens.exec(json)?.[1] ?? "";
  /** @param {unknown} holds */
  const mustBeJson = (holds) => must(holds, "malformed_json", "body", "JSON");

  /** @param {string} token @param {string} path @param {number} depth @returns {any} */
  function value(token, path, depth) {
    if (token !== "[" && token !== "{") return scalar(token, path);
    must(depth < DEPTH_MAX, "too_deep", path, `at most ${DEPTH_MAX} levels of nesting`);
    const [all, end] = token === "[" ? [[], "]"] : [Object.create(null), "}"];
    token = next();
    if (token === end) return all;
    for (;; token = next()) {
      if (Array.isArray(all)) {
        all.push(value(token, `${path}[${all.length}]`, depth + 1));
      } else {
        mustBeJson(token.startsWith('"') && next() === ":");
        const key = scalar(token, path);
        must(!(key in all), "duplicate_key", below(path, key), "every key once");
        all[key] = value(next(), below(path, key), depth + 1);
      }
      token = next();
      if (token === end) return all;
      mustBeJson(token === ",");
    }
  }

  const whole = value(next(), "", 0);
  mustBeJson(next() === "");
  return whole;
}

/** @param {string} token @param {string} path @returns {any} */
function scalar(token, path) {
  let value;
  try {
    value = JSON.parse(token);
  } catch {
    must(false, "malformed_json", "body", "JSON");
  }
  must(
    typeof value !== "string" || !/\p{Surrogate}/u.test(value),
    "malformed_json",
    "body",
    "whole characters",
  );
  if (typeof value === "number") {
    const losesDigits = /^-?\d+$/.test(token) && Math.abs(value) >= 2 ** 53 &&
      String(value) !== token;
    must(
      Number.isFinite(value) && !losesDigits,
      "out_of_range",
      path,
      "a number that a 64-bit float holds",
    );
  }
  return value;
}

// Ed25519 by the rule of the nodes (RFC 8032 with the cofactor). WebCrypto differs from it in
// corner cases, and from one browser to the next. Only public values come here.

/** @typedef {[bigint, bigint, bigint, bigint]} Point In extended coordinates: X, Y, Z and T. */

const PRIME = 2n ** 255n - 19n;
const ORDER = 2n ** 252n + 27742317777372353535851937790883648493n;
const CURVE_D = reduced(-121665n * power(121666n, PRIME - 2n));
const ROOT_OF_MINUS_ONE = power(2n, (PRIME - 1n) / 4n);
/** @type {Point} */
const NEUTRAL = [0n, 1n, 1n, 0n];
const BASE = /** @type {Point} */ (point(bytesOf("58".padEnd(64, "6"))));

/**
 * Whether a node takes a signature of a message.
 *
 * @param {Bytes} key 32 bytes
 * @param {Bytes} message
 * @param {Bytes} signature 64 bytes
 */
export async function signatureHolds(key, message, signature) {
  const [a, r, s] = [
    publicKey(key),
    point(signature.subarray(0, 32)),
    integer(signature.subarray(32)),
  ];
  if (!a || !r || s >= ORDER) return false;
  // A signature valid without the cofactor is valid with it, and WebCrypto is ten times as fast.
  const known = await crypto.subtle.importKey("raw", key, "Ed25519", false, ["verify"]);
  if (await crypto.subtle.verify("Ed25519", known, signature, message)) return true;
  const hash = await crypto.subtle.digest(
    "SHA-512",
    joined([signature.subarray(0, 32), key, message]),
  );
  const k = integer(new Uint8Array(hash)) % ORDER;
  // sB - kA, both at once.
  let total = NEUTRAL;
  const terms = [NEUTRAL, BASE, negated(a), sum(BASE, negated(a))];
  for (let bit = 252n; bit >= 0n; bit -= 1n) {
    const term = Number(((s >> bit) & 1n) + 2n * ((k >> bit) & 1n));
    total = sum(total, total);
    if (term) total = sum(total, terms[term]);
  }
  return hasSmallOrder(sum(total, negated(r)));
}

/** @param {Uint8Array} bytes */
function publicKey(bytes) {
  const key = point(bytes);
  return key && !hasSmallOrder(key) ? key : undefined;
}

/** The point whose one encoding this is.
 * @param {Uint8Array} bytes @returns {Point | undefined} */
function point(bytes) {
  const [y, isOdd] = [BigInt.asUintN(255, integer(bytes)), integer(bytes) >> 255n];
  const [u, v] = [reduced(y * y - 1n), reduced(CURVE_D * y * y + 1n)];
  const guess = reduced(u * v ** 3n * power(reduced(u * v ** 7n), (PRIME - 5n) / 8n));
  const root = [guess, reduced(guess * ROOT_OF_MINUS_ONE)].find((x) => reduced(v * x * x) === u);
  if (y >= PRIME || root === undefined || (root === 0n && isOdd)) return undefined;
  const x = (root & 1n) === isOdd ? root : PRIME - root;
  return [x, y, 1n, reduced(x * y)];
}

/** @param {Point} one @param {Point} other @returns {Point} */
function sum([x1, y1, z1, t1], [x2, y2, z2, t2]) {
  const [a, b] = [((y1 - x1) * (y2 - x2)) % PRIME, ((y1 + x1) * (y2 + x2)) % PRIME];
  const [c, d] = [(2n * CURVE_D * t1 * t2) % PRIME, (2n * z1 * z2) % PRIME];
  const [e, f, g, h] = [b - a, d - c, d + c, b + a];
  return [(e * f) % PRIME, (g * h) % PRIME, (f * g) % PRIME, (e * h) % PRIME];
}

/** @param {Point} one @returns {Point} */
function negated([x, y, z, t]) {
  return [-x, y, z, -t];
}

/** Whether eight times a point is the neutral one.
 * @param {Point} one */
function hasSmallOrder(one) {
  const [x, y, z] = [2, 4, 8].reduce((half) => sum(half, half), one);
  return reduced(x) === 0n && reduced(y - z) === 0n;
}

/** @param {bigint} base @param {bigint} exponent */
function power(base, exponent) {
  let product = 1n;
  for (; exponent > 0n; exponent >>= 1n, base = (base * base) % PRIME) {
    if (exponent & 1n) product = (product * base) % PRIME;
  }
  return product;
}

/** @param {bigint} value */
function reduced(value) {
  return ((value % PRIME) + PRIME) % PRIME;
}

/** @param {Uint8Array} bytes little-endian */
function integer(bytes) {
  return bytes.reduceRight((value, byte) => (value << 8n) | BigInt(byte), 0n);
}

// BLAKE3, as its specification describes it: https://github.com/BLAKE3-team/BLAKE3-specs

const FIRST_STATE = [
  0x6a09e667,
  0xbb67ae85,
  0x3c6ef372,
  0xa54ff53a,
  0x510e527f,
  0x9b05688c,
  0x1f83d9ab,
  0x5be0cd19,
];
const NEXT_WORDS = [2, 6, 3, 10, 7, 0, 4, 13, 1, 11, 12, 5, 9, 14, 15, 8];
const MIXED = [
  [0, 4, 8, 12],
  [1, 5, 9, 13],
  [2, 6, 10, 14],
  [3, 7, 11, 15],
  [0, 5, 10, 15],
  [1, 6, 11, 12],
  [2, 7, 8, 13],
  [3, 4, 9, 14],
];
const [CHUNK_START, CHUNK_END, PARENT, ROOT] = [1, 2, 4, 8];
const [BLOCK_BYTES, CHUNK_BYTES, ROUNDS] = [64, 1024, 7];

/** @param {Uint8Array} bytes @returns {Uint8Array} 32 bytes */
export function blake3(bytes) {
  const out = new DataView(new ArrayBuffer(32));
  hashed(bytes, 0, ROOT).forEach((word, at) => out.setUint32(at * 4, word, true));
  return new Uint8Array(out.buffer);
}

/** The eight words of a part of the input that begins with a chunk's number.
 * @param {Uint8Array} bytes @param {number} chunk @param {number} isRoot @returns {number[]} */
function hashed(bytes, chunk, isRoot) {
  if (bytes.length <= CHUNK_BYTES) return hashedChunk(bytes, chunk, isRoot);
  // On the left there is the greatest whole tree that leaves something for the right.
  let left = CHUNK_BYTES;
  while (left * 2 < bytes.length) left *= 2;
  const halves = [
    ...hashed(bytes.subarray(0, left), chunk, 0),
    ...hashed(bytes.subarray(left), chunk + left / CHUNK_BYTES, 0),
  ];
  return compressed(FIRST_STATE, halves, 0, BLOCK_BYTES, PARENT | isRoot);
}

/** @param {Uint8Array} bytes @param {number} chunk @param {number} isRoot */
function hashedChunk(bytes, chunk, isRoot) {
  let state = FIRST_STATE;
  const last = Math.max(0, Math.ceil(bytes.length / BLOCK_BYTES) - 1);
  for (let block = 0; block <= last; block += 1) {
    const part = bytes.subarray(block * BLOCK_BYTES, (block + 1) * BLOCK_BYTES);
    const padded = new Uint8Array(BLOCK_BYTES);
    padded.set(part);
    const view = new DataView(padded.buffer);
    const words = Array.from({ length: 16 }, (_, at) => view.getUint32(at * 4, true));
    const flags = (block === 0 ? CHUNK_START : 0) | (block === last ? CHUNK_END | isRoot : 0);
    state = compressed(state, words, chunk, part.length, flags);
  }
  return state;
}

/**
 * @param {number[]} chained
 * @param {number[]} words
 * @param {number} chunk
 * @param {number} length
 * @param {number} flags
 */
function compressed(chained, words, chunk, length, flags) {
  const state = Uint32Array.of(
    ...chained,
    ...FIRST_STATE.slice(0, 4),
    chunk,
    chunk / 2 ** 32,
    length,
    flags,
  );
  /** @param {number} word @param {number} by */
  const turned = (word, by) => (word >>> by) | (word << (32 - by));
  for (let round = 0; round < ROUNDS; round += 1) {
    MIXED.forEach(([a, b, c, d], at) => {
      for (const [word, first, second] of [[words[at * 2], 16, 12], [words[at * 2 + 1], 8, 7]]) {
        state[a] += state[b] + word;
        state[d] = turned(state[d] ^ state[a], first);
        state[c] += state[d];
        state[b] = turned(state[b] ^ state[c], second);
      }
    });
    words = NEXT_WORDS.map((from) => words[from]);
  }
  return Array.from({ length: 8 }, (_, at) => (state[at] ^ state[at + 8]) >>> 0);
}

/** @param {string} hex */
function bytesOf(hex) {
  return Uint8Array.from(
    { length: hex.length / 2 },
    (_, at) => parseInt(hex.slice(at * 2, at * 2 + 2), 16),
  );
}

/** @param {Uint8Array} bytes */
function hexOf(bytes) {
  return Array.from(bytes, (byte) => byte.toString(16).padStart(2, "0")).join("");
}

/** @param {Uint8Array[]} parts */
function joined(parts) {
  return Uint8Array.from(parts.flatMap((part) => [...part]));
}

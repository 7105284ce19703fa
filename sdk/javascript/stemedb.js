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
 * It is one file, so that it can be copied or loaded by its address. Its parts, in order: keys and
 * signatures, the memory, acts, requests, answers, records, strict JSON, Ed25519, BLAKE3.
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
/** The silence after which a node is probed, and the timeout of a probe. */
const PROBE_WAIT_MS = 2000;
/** The header of a read that must see every write acknowledged before it. */
const READ_CURRENT = { "stemedb-read": "current" };
const TOKEN_HEADER = "stemedb-write-token";
const ZONE_HEADER = "stemedb-time-zone";
const DAY_WORDS = ["yesterday", "today", "tomorrow"];
const TOKEN_PART = /^[A-Za-z0-9-]{1,40}\.[0-9a-f]{16}$/;
/** So that proxies take the header. The parts of the oldest writes go. */
const TOKEN_PARTS_MAX = 128;
const TIME_FIELDS = ["timestamp", "valid_from", "valid_to"];
/** The most records that one call sends at once. */
const WRITES_MAX = 16;
/** The most answers, and the most hits, of one request. */
const [PAGE_MAX, HITS_MAX] = [1000, 100];
const WORDS_BYTES_MAX = 1024;
/** The least cosine of a claim without the words. With the nodes' 0, nearly all claims match. */
const SIMILARITY = 0.3;
/** The key of `meta` under which a claim names the model of its vector. */
const MODEL_MARK = "stemedb.model";
/** A claim that has no vector, and names this model, is never sent to any model. */
const NO_MODEL = "none";
/** A named model is given this many characters of a text, as by every other client. */
const EMBEDDED_CHARS_MAX = 2000;
/** Every model takes a text of this length, so that a refusal must have another reason. */
const SHORT_TEXT_CHARS = 128;
/** What services say of a text that exceeds the model's context. */
const TOO_LONG = /too (large|long)|context (length|size)|maximum input length|must have less than/i;
/** How long a call, and a request of `embedMissing`, pause in all while a service is busy. */
const [PATIENCE_OF_CALLS_MS, PATIENCE_OF_JOBS_MS] = [3000, 300_000];
const EMBEDDING_REPLY_BYTES_MAX = 1 << 20;
/** A service that refuses this text refuses every text. */
const PLAIN_TEXT = "hello";
/** How long `embedMissing` waits at least for a service that has crashed, and between its tries. */
const [RESTART_MS_MIN, RESTART_PAUSE_MS] = [15_000, 500];
/** How long an embeddings service is left alone after a timeout. */
const EMBEDDING_PAUSE_MS = 60_000;
/** The terms that say how a question is resolved. The others select the claims that match. */
const ANSWER_TERMS = ["lens", "as_of", "valid_at", "half_life", "compare", "tolerance", "aliases"];
const NARROWING_TERMS = ["subject", "prefix", "tail", "predicate", "where"];
/** A feed says something more often than that, be it only that there is nothing. */
const FEED_SILENCE_MS = 60_000;
/** A feed remembers so many claims: after a fail-over the next node tells the last ones again. */
const TOLD_MAX = 50_000;

/**
 * @import { AgentKey as Signer, Memory as Declared, Values } from "./stemedb.d.ts"
 * @import { Answer, Conflict, FeedClaim, FeedOptions, Fields, HistoryClaim } from "./stemedb.d.ts"
 * @import { Hit, Hits, MemoryOptions, Receipt, Retraction, Terms, Value } from "./stemedb.d.ts"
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

// The memory.

/**
 * One write token for the writes of several: of parts with one name, the largest number counts.
 *
 * @param {...(string | undefined)} tokens
 * @returns {string}
 */
export function joinTokens(...tokens) {
  const parts = tokens.join().split(",").map((part) => part.trim()).filter(Boolean);
  if (!parts.every((part) => TOKEN_PART.test(part))) throw new StemeError("not a write token");
  const largest = [...new Map(parts.sort().map((part) => [part.split(".")[0], part])).values()];
  largest.sort((one, other) => one.split(".")[1] < other.split(".")[1] ? -1 : 1);
  return largest.slice(-TOKEN_PARTS_MAX).sort().join();
}

/** The options of a memory for an OpenAI-compatible embeddings service. The rules for retries are
 * those of the other clients: `embedding_cases.json` has the cases.
 * @type {typeof import("./stemedb.d.ts").embeddingService} */
export function embeddingService(address, model, { apiKey, timeoutMs = 30_000, similarity } = {}) {
  if (!/^https?:\/\//.test(address)) {
    throw new TypeError("the embeddings service needs a URL like http://127.0.0.1:11434/v1");
  }
  const url = new URL(address);
  const base = url.pathname.replace(/\/+$/, "") || "/v1";
  url.pathname = `${base.replace(/\/embeddings$/, "")}/embeddings`;
  const headers = new Headers({ "content-type": "application/json" });
  if (apiKey) headers.set("authorization", `Bearer ${apiKey}`);
  const restartMs = Math.max(timeoutMs, RESTART_MS_MIN);
  let pausedUntil = 0;

  /** @param {string} body
   * @returns {Promise<{ response: Response, reply: string, isSecond: boolean }>} */
  async function post(body, isSecond = false) {
    const signal = AbortSignal.timeout(timeoutMs + body.length);
    try {
      const response = await fetch(url, {
        method: "POST",
        headers,
        body,
        signal,
        redirect: "manual",
      });
      return { response, reply: await textUpTo(response, EMBEDDING_REPLY_BYTES_MAX), isSecond };
    } catch (cause) {
      // A service may have closed a connection that was idle.
      if (!signal.aborted && !isSecond) return await post(body, true);
      if (signal.aborted) pausedUntil = performance.now() + EMBEDDING_PAUSE_MS;
      throw Object.assign(new StemeError(`no answer from the embeddings service: ${cause}`), {
        cause,
        passesWithinMs: signal.aborted ? 0 : restartMs,
      });
    }
  }

  /** @param {string} text @param {number} patienceMs @returns {Promise<number[]>} */
  async function embed(text, patienceMs) {
    if (performance.now() < pausedUntil && patienceMs < PATIENCE_OF_JOBS_MS) {
      throw new StemeError("the embeddings service hung, and is tried again within a minute");
    }
    const letters = [...text].slice(0, EMBEDDED_CHARS_MAX);
    const body = JSON.stringify({ model, input: [letters.join("")] });
    let hasFailed = false;
    for (let [retries, pausedMs] = [0, 0];; retries += 1) {
      const { response, reply, isSecond } = await post(body);
      const vector = response.ok && onlyVector(reply);
      if (Array.isArray(vector)) return vector;
      let cause = refusalCause(response, reply);
      hasFailed ||= isSecond;
      // A service that this text has crashed may load its model again, and a proxy may answer for
      // it. Only the plain text can wait for that without crashing it again.
      if (cause === "unavailable") cause = text === PLAIN_TEXT ? "busy" : "error";
      if (cause === "loading" && hasFailed && text !== PLAIN_TEXT) cause = "error";
      hasFailed ||= cause === "error";
      if (cause === "too long" && letters.length > SHORT_TEXT_CHARS) {
        return await embed(letters.slice(0, letters.length / 2).join(""), patienceMs);
      }
      const backoffMs = Math.min(500 * 2 ** retries, 8000);
      const pauseMs = askedPauseMs(response.headers) ?? backoffMs;
      pausedMs += pauseMs;
      const mayPass = cause === "loading" || cause === "busy" || cause === "error" && retries < 2;
      // While the model loads, the last pause may end a little after the timeout.
      const isLate = cause === "loading"
        ? pausedMs >= Math.max(patienceMs, timeoutMs) + backoffMs
        : pausedMs > patienceMs;
      if (!mayPass || isLate) {
        const why = `the embeddings service answered ${response.status}: ${reply.slice(0, 200)}`;
        const passesWithinMs = cause === "error" ? restartMs : 0;
        throw Object.assign(new StemeError(why), { passesWithinMs });
      }
      await new Promise((resolve) => setTimeout(resolve, pauseMs));
    }
  }
  return {
    embed: (text) => embed(text, PATIENCE_OF_CALLS_MS),
    embedPatiently: (text) => embed(text, PATIENCE_OF_JOBS_MS),
    model,
    similarity,
  };
}

/** What the refusal of an embeddings service is due to.
 * @param {Response} response @param {string} reply */
function refusalCause({ status, headers }, reply) {
  if (status === 429 && reply.includes("insufficient_quota")) return "other";
  if (status === 503 && /loading model/i.test(reply)) return "loading";
  const isTooLong = [400, 422, 500].includes(status) && TOO_LONG.test(reply);
  if (status === 413 || isTooLong || status === 429 && /too large/i.test(reply)) return "too long";
  const isBusy = askedPauseMs(headers) !== undefined || /busy|overloaded|slow down/i.test(reply);
  if (status === 503 && !isBusy) return "unavailable";
  if (status === 429 || status === 503) return "busy";
  // A proxy may send its own error page with the status of a success.
  return status < 300 || status === 408 || status === 409 || status >= 500 ? "error" : "other";
}

/** The vector in the reply of an embeddings service, if it has just one.
 * @param {string} reply */
function onlyVector(reply) {
  try {
    const [{ embedding }, ...more] = JSON.parse(reply).data;
    const isUsable = embedding.every(Number.isFinite) && embedding.some(Boolean);
    return isUsable && !more.length ? embedding : undefined;
  } catch {
    return undefined;
  }
}

/** Repeats a request while an embeddings service may be restarting.
 * @param {() => Promise<unknown>} request */
async function onceRestarted(request) {
  for (const began = performance.now();;) {
    try {
      return await request();
    } catch (error) {
      if (performance.now() - began >= (Object(error).passesWithinMs ?? 0)) throw error;
    }
    await new Promise((resolve) => setTimeout(resolve, RESTART_PAUSE_MS));
  }
}

/** The pause for which a service asks, if it gives a number. @param {Headers} headers */
function askedPauseMs(headers) {
  const number = (/** @type {string} */ name) => Number(headers.get(name) ?? NaN);
  const ms = [number("retry-after-ms"), number("retry-after") * 1000].find((ms) => ms >= 0);
  return ms === undefined ? ms : Math.max(ms, 100);
}

/** Reads the body of a response, unless it is too long.
 * @param {Response} response @param {number} bytesMax */
function textUpTo(response, bytesMax) {
  let bytes = 0;
  const counter = new TransformStream({
    transform(chunk, stream) {
      bytes += chunk.length;
      if (bytes > bytesMax) throw new RangeError(`the response exceeds ${bytesMax} bytes`);
      stream.enqueue(chunk);
    },
  });
  return new Response(response.body?.pipeThrough(counter)).text();
}

/** What an agent knows and says, on the nodes of one cluster. */
export class Memory {
  #nodes;
  #key;
  #embed;
  #embedPatiently;
  #model;
  #similarity;
  #ack;
  #warn;
  /** The time of the last record on each question, while the clock has not passed `#latest`. */
  #said = new Map();
  #latest = 0;
  /** The last act on each question, until it ends. @type {Map<string, Promise<unknown>>} */
  #turns = new Map();

  /**
   * @param {string | string[]} nodes addresses like `http://127.0.0.1:18180`; the next one is asked
   *   where one fails
   * @param {Signer} key
   * @param {MemoryOptions} [options]
   */
  constructor(
    nodes,
    key,
    {
      accessKey,
      ack,
      embed,
      embedPatiently,
      model,
      similarity,
      onWarning = (text) => console.warn(text),
    } = {},
  ) {
    this.#nodes = new Nodes([nodes].flat(), accessKey, onWarning);
    this.#key = key;
    this.#embed = embed;
    this.#embedPatiently = embedPatiently;
    this.#model = model;
    this.#similarity = similarity ?? SIMILARITY;
    this.#ack = ack;
    this.#warn = onWarning;
  }

  /** One token for all writes so far; empty before the first. */
  get writeToken() {
    return this.#nodes.token;
  }

  /** Has later reads also show the writes of another memory. @param {string} token */
  addWriteToken(token) {
    this.#nodes.addToken(token);
  }

  /** Says what holds, in place of what this agent said before. Values of a list hold together.
   * @type {Declared["say"]} */
  async say(subject, predicate, value, more = {}) {
    return (await this.#act("say", { subject, predicate, value }, more)).stored[0].id;
  }

  /** Like `say`, and then reads whether the claim holds.
   * @type {Declared["write"]} */
  async write(subject, predicate, value, more = {}) {
    return await this.#state("say", { subject, predicate, value }, more);
  }

  /** Like `write`, but it refuses to guess the `period`, and ends all of the earlier values.
   * @type {Declared["correct"]} */
  correct(subject, predicate, value, more = {}) {
    return this.#state("correct", { subject, predicate, value }, more);
  }

  /** Settles a question as a curator, for one `period` or for `"all"`.
   * @type {Declared["decide"]} */
  decide(subject, predicate, value, more) {
    return this.#state("decide", { subject, predicate, value }, more);
  }

  /** Adds values to a list, beside those of all agents.
   * @type {Declared["add"]} */
  add(subject, predicate, value, more = {}) {
    return this.#state("add", { subject, predicate, value }, more);
  }

  /** Takes values out of this agent's list.
   * @type {Declared["remove"]} */
  async remove(subject, predicate, value, terms = {}) {
    return (await this.#act("remove", { subject, predicate, value }, optionsOf(terms))).ended;
  }

  /** Makes this agent's values, or some of them, stop holding. They still hold for earlier times.
   * @type {Declared["end"]} */
  async end(subject, predicate, value, options = {}) {
    refuseUndefined(arguments, ["subject", "predicate", "value"]);
    must(options !== null, "wrong_type", "options", "an object like { on }");
    const { on, ...terms } = optionsOf(options);
    must(on !== null && on !== "", "empty", "on", "a day or a time");
    // A short number is a year or a day, and a long one has milliseconds.
    const isTime = on instanceof Date || /:|^\d{11,}$/.test(String(on));
    const isNow = on === undefined || on === "now";
    must(isNow || terms.period === undefined, "wrong_type", "on", "`on` or `period`, not both");
    const when = isNow ? {} : isTime ? { valid_from: on } : { period: String(on) };
    return (await this.#act("end", { subject, predicate, value }, { ...terms, ...when })).ended;
  }

  /** Retracts what this agent said of a subject, or of a predicate or value of it.
   * @type {Declared["forget"]} */
  async forget(subject, predicate, value, terms = {}) {
    refuseUndefined(arguments, ["subject", "predicate", "value"]);
    const done = await this.#act("forget", { subject, predicate, value }, optionsOf(terms));
    return Math.max(done.retracted, done.ended);
  }

  /**
   * Takes back a claim of this agent, and warns if that has no effect.
   *
   * @param {string} claim its id
   * @param {string} subject what the claim is about
   * @param {string} [reason]
   * @returns {Promise<string>} the id of the retraction
   */
  async retract(claim, subject, reason = "") {
    const { id, counts, explanation } = await this.withdraw(claim, subject, reason);
    if (counts === false) this.#warn(`the retraction of ${claim}: ${explanation}`);
    return id;
  }

  /**
   * Like `retract`, and returns whether the retraction counts.
   *
   * @param {string} claim
   * @param {string} subject
   * @param {string} [reason]
   * @returns {Promise<Retraction>}
   */
  async withdraw(claim, subject, reason = "") {
    required({ claim, subject });
    const first = await this.#retraction(claim, subject.normalize(), reason);
    if (first.counts) return first;
    // A retraction must name the subject as its target does, and an answer may show an alias. The
    // claims of others are left alone: a curator's slip must not take one back.
    const target = await this.#nodes.request(`/v1/records/${claim}`, undefined, READ_CURRENT)
      .catch((error) => {
        if (![403, 404, 410].includes(error.problem?.status)) throw error;
      });
    const isMisnamed = target?.subject && target.subject !== subject.normalize();
    if (!isMisnamed || !target.authors?.includes(this.#key.id)) return first;
    return await this.#retraction(claim, target.subject, reason);
  }

  /**
   * What holds, who says so, why it won, and what it overruled. Nothing if no claim counts.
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
    required({ subject, predicate });
    const page = await this.#nodes.page("/v1/query", { ...optionsOf(terms), subject, predicate });
    return answersOf(page).find(hasClaims);
  }

  /** The answer of each period in the order of time, after that of the undated claims.
   * @type {Declared["timeline"]} */
  async timeline(subject, predicate, terms = {}) {
    required({ predicate });
    return await this.about(subject, { ...optionsOf(terms), predicate, valid_at: "each" });
  }

  /**
   * All that is known of a subject.
   *
   * @param {string} subject
   * @param {Terms} [terms] of `GET /v1/query`
   * @returns {Promise<Answer[]>}
   */
  async about(subject, terms = {}) {
    required({ subject });
    const answers = [];
    const all = this.known("", { ...optionsOf(terms), subject });
    for await (const answer of all) answers.push(answer);
    return answers;
  }

  /**
   * All that is known of the subjects under a prefix, in the order of their names. `user://1`
   * never matches `user://12`, unless `partial` is true.
   *
   * @param {string} [prefix]
   * @param {Terms} [terms] of `GET /v1/query`
   * @returns {AsyncGenerator<Answer, void>}
   */
  async *known(prefix, terms = {}) {
    const scoped = await this.#scope(prefix, terms, arguments);
    for await (const page of this.#nodes.pages("/v1/query", scoped)) {
      yield* answersOf(page).filter(hasClaims);
    }
  }

  /** All that is known of the subjects that end in these path segments, like `tls/verify`.
   * @type {Declared["endingIn"]} */
  async *endingIn(tail, terms = {}) {
    required({ tail });
    yield* this.known("", { ...optionsOf(terms), tail });
  }

  /**
   * The values that hold, with a row for each subject and period.
   *
   * @param {string} [prefix]
   * @param {Terms} [terms] of `GET /v1/table`
   * @returns {AsyncGenerator<import("./stemedb.d.ts").Row, void>}
   */
  async *table(prefix, terms = {}) {
    yield* this.#nodes.rows(await this.#scope(prefix, terms, arguments));
  }

  /**
   * How many rows the table has; with `group`, also for each value of that column.
   *
   * @param {string} [prefix]
   * @param {Terms} [terms] of `GET /v1/table/count`
   * @returns {Promise<import("./stemedb.d.ts").RowCounts>}
   */
  async count(prefix, terms = {}) {
    const scoped = await this.#scope(prefix, terms, arguments);
    return (await this.#nodes.tablePage("/v1/table/count", scoped)).result;
  }

  /**
   * All that was ever said, the latest first, and why it counts no more.
   *
   * @param {string} subject
   * @param {string} [predicate]
   * @param {Terms} [options] of `GET /v1/query`
   * @returns {Promise<HistoryClaim[]>}
   */
  async history(subject, predicate, options = {}) {
    refuseUndefined(arguments, ["subject", "predicate"]);
    required({ subject, predicate: predicate ?? "any" });
    const terms = optionsOf(options);
    const asked = {
      ...terms,
      lens: terms.lens ?? "none",
      valid_at: terms.valid_at ?? "any",
      subject,
      ...predicate && { predicate },
    };
    const pages = [];
    for await (const page of this.#nodes.pages("/v1/query", asked)) pages.push(historyOf(page));
    const claims = pages.flat().sort((one, other) => saidAt(other) - saidAt(one));
    const hasPeriods = claims.some((one) => (one.valid_from ?? one.valid_to) !== undefined);
    const isNarrow = terms.valid_at || terms.quarantined || terms.vector || terms.visual_hash;
    if (isNarrow || !hasPeriods) return claims;
    // A claim on one period does not replace those on the others.
    const counting = new Map();
    const periods = { ...asked, valid_at: "each", limit: undefined };
    for await (const page of this.#nodes.pages("/v1/query", periods)) {
      for (const one of historyOf(page)) if (one.state === "counts") counting.set(one.id, one);
    }
    return claims.map((one) => counting.get(one.id) ?? one);
  }

  /**
   * The open questions on which agents disagree, conflicts of substance first.
   *
   * @param {string} [prefix]
   * @param {Terms} [terms] of `GET /v1/skeptic`, such as `kind`; `limit` is 20 unless given
   * @returns {Promise<Conflict[]>}
   */
  async contested(prefix, { limit = 20, ...terms } = {}) {
    const asked = { open: "questions", ...terms, valid_at: terms.valid_at ?? "each" };
    const scoped = await this.#scope(prefix, asked, arguments);
    /** @type {Conflict[]} */
    const hottest = [];
    if (Number(limit) === 0) return hottest;
    const pages = this.#nodes.pages("/v1/skeptic", { ...scoped, ranked: true, limit });
    for await (const { result } of pages) hottest.push(...result.answers.map(conflictOf));
    return hottest;
  }

  /**
   * Questions by the words of their claims, and with `embed` also by meaning, the best first.
   *
   * @param {string} words
   * @param {Terms} [terms] of `GET /v1/search`
   * @returns {Promise<Hits>}
   */
  async search(words, terms = {}) {
    must(["string", "number"].includes(typeof words), "wrong_type", "words", "a text");
    const scoped = await this.#scope("", terms);
    // Only the first words count, and nodes refuse a long text.
    const text = String(words).normalize();
    const q = text.slice(
      0,
      new TextEncoder().encodeInto(text, new Uint8Array(WORDS_BYTES_MAX)).read,
    );
    const vector = this.#embed && text.trim()
      ? await this.#vectorOrWarn(text, "the search goes by words alone")
      : undefined;
    if (!vector?.some(Boolean)) {
      return await this.#hits(
        { q, ...scoped, ...(!terms.vector && { similarity: undefined }) },
      );
    }
    const similarity = terms.similarity ?? this.#similarity;
    const asked = { q, vector, model: this.#model, ...scoped, similarity };
    return await this.#hits(asked).catch((error) => {
      // A named model may have changed its length since the stored vectors were made.
      const isOfModel = asked.model && ["model", "vector"].includes(error.problem?.field);
      if (!(error.problem?.status >= 500 || isOfModel)) throw error;
      this.#warn(`the search goes by words alone: ${error.message}`);
      return this.#hits({ q, ...scoped, similarity: undefined });
    });
  }

  /**
   * Questions by what their claims mean, the nearest first. A text needs `embed`.
   *
   * @param {string | ArrayLike<number>} text or its vector
   * @param {Terms} [terms] of `GET /v1/search`; `similarity` is that of the memory unless given
   * @returns {Promise<Hits>}
   */
  async similar(text, terms = {}) {
    const vector = typeof text === "string" ? await this.#vector(text) : vectorOf(text);
    const scoped = await this.#scope("", terms);
    const asked = {
      model: this.#model,
      ...scoped,
      similarity: terms.similarity ?? this.#similarity,
      vector,
    };
    const hits = await this.#hits(asked).catch((error) => {
      if (!error.problem || error.problem.field === "vector") throw error;
    });
    // A query takes a request for each hit, but sees what the index lacks, and has more filters.
    return hits && !hits.index_behind
      ? hits
      : await this.#nearest({ ...asked, valid_at: terms.valid_at ?? "latest" });
  }

  /** Adds a vector to each claim that has none of `model`, and returns their number.
   * @type {Declared["embedMissing"]} */
  async embedMissing(prefix, { partial = false } = {}) {
    const model = this.#model;
    if (!model) throw new TypeError("this memory has no `model`, which names its vectors");
    const address = `/v1/records?${queryOf({ ack: this.#ack })}`;
    const headers = { "content-type": "application/x-ndjson" };
    const embed = (/** @type {string} */ text) => this.#vector(text, this.#embedPatiently);
    const dimensions = (await embed(PLAIN_TEXT)).length;
    const usable = (/** @type {number[]} */ vector) => {
      must(vector.length === dimensions, "out_of_range", "vector", `${dimensions} elements`);
      return inWholeNumbers(vector);
    };
    const asked = { model, dimensions, writable: true, partial };
    const terms = await this.#scope(prefix, asked, arguments);
    let added = 0;
    do {
      const page = await this.#nodes.request(`/v1/unembedded?${queryOf(terms)}`);
      if (page.index_behind) this.#warn("the latest claims may get no vector: an index is behind");
      for (const { id: target, subject, text } of page.claims) {
        const attempt = () =>
          embed(text).then(usable).catch(async (cause) => {
            // A model that fails on a plain word too is itself at fault, so that error is thrown.
            await onceRestarted(() => embed(PLAIN_TEXT));
            return { cause };
          });
        let vector = await attempt();
        if (!Array.isArray(vector) && vector.cause?.passesWithinMs) vector = await attempt();
        if (!Array.isArray(vector)) {
          this.#warn(`skipped the claim ${target} on ${JSON.stringify(subject)}: ${vector.cause}`);
          continue;
        }
        const body = { kind: "embedding", model, subject, target, timestamp: Date.now(), vector };
        const line = JSON.stringify(await sign(body, this.#key));
        const result = await this.#nodes.request(address, line, headers);
        if (result.code === "erased") continue;
        if (["refused", "failed"].includes(result.status)) {
          throw new StemeError(`a vector was not stored: ${result.detail ?? result.code}`, result);
        }
        added += 1;
      }
      terms.cursor = page.cursor;
    } while (terms.cursor);
    return added;
  }

  /**
   * Each claim as it comes, also while nodes fail. Its signatures are verified here.
   *
   * @param {string} [prefix]
   * @param {FeedOptions} [options] and other terms of `GET /v1/feed`
   * @returns {AsyncGenerator<FeedClaim, void>}
   */
  async *feed(prefix, { start = "now", follow = true, signal, ...terms } = {}) {
    const begin = typeof start === "number" ? new Date(start) : start;
    const from = begin === "now" ? await this.now() : begin;
    const scoped = await this.#scope(prefix, /** @type {Terms} */ (terms), arguments);
    const asked = { kind: "assertion", ...scoped, from, follow };
    const told = new Set();
    for await (const { record, id, received_at } of this.#nodes.follow(asked, signal)) {
      if (!record || told.has(id)) continue;
      told.add(id);
      if (told.size > TOLD_MAX) told.delete(told.values().next().value);
      yield { ...record, id: await verify(record), received_at, value: valueOf(record) };
    }
  }

  /** The time of the cluster, as `as_of` and `feed` take it.
   * @returns {Promise<string>} */
  async now() {
    // This counts no rows. A table has the present time, and a query may have an older one.
    return (await this.#nodes.request("/v1/table/count?subject=agent://")).meta.as_of;
  }

  /**
   * Adds the terms that select the subjects of a prefix.
   *
   * @param {string | undefined} first the prefix, unless `terms` have one
   * @param {Terms} terms
   * @param {ArrayLike<unknown>} [passed] the arguments of the call
   * @returns {Promise<RequestTerms>}
   */
  async #scope(first, terms, passed = []) {
    refuseUndefined(passed, ["prefix"]);
    optionsOf(passed[1]);
    const { partial, ...given } = optionsOf(terms);
    const isNarrow = given.prefix || given.subject || given.tail;
    const text = given.prefix || (first ?? (isNarrow || first === undefined ? "" : null));
    must(typeof text === "string", "wrong_type", "prefix", "a text");
    must(!first || text.startsWith(first), "unknown_value", "prefix", "one prefix, and not two");
    if (first === undefined && passed.length && !isNarrow) {
      this.#warn('the prefix is `undefined`, so all subjects match: pass "" if you mean that');
    }
    for (const name of NARROWING_TERMS.filter((name) => name in given && !given[name])) {
      this.#warn(`\`${name}\` has no value, so it narrows nothing`);
    }
    const prefix = text.normalize();
    const isWhole = !partial && /[^/:]$/u.test(prefix) && await this.#isWhole(prefix);
    return { ...given, prefix: prefix || undefined, ...isWhole && { segments: true } };
  }

  /** Whether a prefix ends with a whole segment, as `user://1` does, and `user://ad` may not. Warns
   * if that is a guess that matters. @param {string} prefix */
  async #isWhole(prefix) {
    if (await this.#exists({ subject: prefix }) || await this.#exists({ prefix: `${prefix}/` })) {
      return true;
    }
    // A number is a whole id even if nothing is stored on it, unless it begins a date.
    const beginsDate = /[/:]\d{4}$/.test(prefix) && await this.#exists({ prefix: `${prefix}-` });
    const isId = /(\/|^[^/]*:)\d+$/.test(prefix) && !beginsDate;
    if (isId && await this.#exists({ prefix })) {
      this.#warn(`there is no subject ${prefix}: longer numbers match only with \`partial: true\``);
    } else if (!isId && !/[-_.]$/.test(prefix)) {
      const advice = "end the prefix with a slash, or pass `partial: true`";
      this.#warn(`any name that begins with ${prefix} matches: ${advice}`);
    }
    return isId;
  }

  /** Whether `terms` select any claim. @param {Terms} terms @returns {Promise<boolean>} */
  #exists(terms) {
    const asked = { ...terms, lens: "none", valid_at: "any", limit: 1, claims: 1 };
    return this.#nodes.page("/v1/query", asked)
      .then(({ result }) => result.answers.length > 0, (error) => {
        // The call's own request reports a malformed or forbidden prefix.
        if (!(error.problem?.status < 500)) throw error;
        return false;
      });
  }

  /** Carries out an act that states values, and reads whether they hold.
   * @param {string} act @param {Operands & { predicate: string }} operands @param {Fields} fields
   * @returns {Promise<Receipt>} */
  async #state(act, operands, fields) {
    const { stored: sent, first: { effect, valid_at } } = await this.#act(act, operands, fields);
    /** @type {Stored[]} */
    const stored = sent.length ? sent : effect.kept.claims;
    const ids = stored.map(({ id }) => id);
    const received_at = stored.map((one) => one.received_at).sort(byStamp)[stored.length - 1];
    // A list is in two zones only if each of its values is.
    const { ack } = stored.find((one) => one.ack !== "zones") ?? stored[0];
    // The write stands even if it cannot be read.
    const question = { subject: operands.subject, predicate: operands.predicate, valid_at };
    const [answer] = await this.#nodes.page("/v1/query", question).then(answersOf).catch(() => []);
    const stances = new Map(claimsOf(answer).map(({ id, stance }) => [id, stance]));
    for (const { claim, reason } of answer?.excluded ?? []) {
      stances.set(claim.id, reason === "repeated" ? reason : "opposing");
    }
    const isListed = ids.every((id) => stances.has(id));
    const holds = isListed ? ids.every((id) => stances.get(id) !== "opposing") : undefined;
    return { id: ids[0], ids, received_at, ...ack && { ack }, holds, answer };
  }

  /** Acts read before they write, so those on one question take turns.
   * @param {string} act @param {Operands} operands @param {Fields} fields */
  async #act(act, operands, fields) {
    const { subject, predicate } = operands;
    required({ subject, ...(act !== "forget" || predicate !== undefined) && { predicate } });
    const question = JSON.stringify([subject, predicate]).normalize();
    const perform = async () => {
      const { request, extras } = requestOf(act, operands, optionsOf(fields));
      Object.assign(request, { agent: this.#key.id, now: this.#moment(question) });
      if (act === "add") request.adopt = true;
      return await this.#perform(request, extras);
    };
    const turn = Promise.resolve(this.#turns.get(question)).then(perform, perform);
    this.#turns.set(question, turn);
    return await turn.finally(() =>
      this.#turns.get(question) === turn && this.#turns.delete(question)
    );
  }

  /** Has a node draft the records, and checks, signs and sends them. A large act takes rounds.
   * @param {any} request @param {Fields} extras */
  async #perform(request, extras) {
    /** @type {{ first?: any, stored: Stored[], ended: number, retracted: number }} */
    const done = { stored: [], ended: 0, retracted: 0 };
    const named = request.values?.map((/** @type {any} */ { object }) => canonical(object));
    let before;
    do {
      const drafts = await this.#drafts(request);
      await checkDrafts(request, drafts);
      const retractions = drafts.retractions.map((/** @type {any} */ { record }) => record);
      const progress = JSON.stringify([drafts.cursor, retractions[0], drafts.originals]);
      if (progress === before) throw new StemeError("the node drafts the same records again");
      const claims = [];
      for (const { record, value } of drafts.claims) {
        if (drafts.basis && record.meta?.decision) record.meta.basis = drafts.basis;
        const place = value - (drafts.adopted?.length ?? 0);
        const isEnd = request.act === "end";
        claims.push(isEnd ? record : await this.#completed(record, place, extras, drafts.marks));
      }
      const stored = await this.#sendAll("/v1/assert", claims);
      done.stored.push(...stored.filter((_, at) => !drafts.claims[at].repeated));
      await this.#sendAll("/v1/retract", retractions);
      for (const { target, repeated } of drafts.retractions) {
        if (!repeated && (named?.includes(canonical(target.object)) ?? true)) done.retracted += 1;
      }
      done.ended += drafts.effect.ended.count;
      if (drafts.effect.outlasting && !done.first) this.#warn(drafts.effect.explanation);
      done.first ??= drafts;
      [request.cursor, before] = [drafts.cursor, progress];
    } while (request.cursor);
    return done;
  }

  /** Has a node draft an act. A `say` that cannot spare the periods is about all time.
   * @param {any} request @returns {Promise<any>} */
  async #drafts(request) {
    try {
      return await this.#nodes.request(DRAFTS_PATH, canonical(request), READ_CURRENT);
    } catch (error) {
      const isAmbiguous = error instanceof StemeError && error.problem?.periods;
      if (!isAmbiguous || request.act !== "say" || request.period) throw error;
      const drafts = await this.#drafts({ ...request, period: "all" });
      // A decision on one period must not become one on all time.
      if ((drafts.follows?.valid_from ?? drafts.follows?.valid_to) !== undefined) throw error;
      return drafts;
    }
  }

  /** A drafted claim with the caller's own fields.
   * @param {any} record @param {number} value negative if adopted @param {Fields} extras
   * @param {boolean} [hasMarks] Before format version 4, a claim cannot name a model. */
  async #completed(record, value, { meaning, meta, index = true, ...more }, hasMarks) {
    const meant = Array.isArray(meaning) ? meaning[value] : meaning;
    const text = meant ?? `${record.subject} ${record.predicate} ${record.object.value}`;
    const vector = this.#embed && index && text && !more.vector && (hasMarks || !this.#model)
      ? await this.#vectorOrWarn(text, "the claim has no vector until `embedMissing` adds it")
      : undefined;
    if (vector && this.#model) meta = { ...meta, [MODEL_MARK]: this.#model };
    if (!index && hasMarks) meta = { ...meta, [MODEL_MARK]: NO_MODEL };
    return { ...record, vector, ...more, ...meta && { meta: { ...record.meta, ...meta } } };
  }

  /** @param {string} target @param {string} subject @param {string} reason
   * @returns {Promise<Retraction>} */
  async #retraction(target, subject, reason) {
    const body = { kind: "retraction", target, subject, reason, timestamp: Date.now() };
    const [{ id, effect }] = await this.#sendAll("/v1/retract", [body], { effect: true });
    return { id, counts: effect?.counts, explanation: effect?.explanation ?? "" };
  }

  /** @param {string} path @param {Body[]} bodies @returns {Promise<Stored[]>} */
  async #sendAll(path, bodies, terms = {}) {
    const address = `${path}?${queryOf({ ...terms, ack: this.#ack })}`;
    const stored = [];
    for (let at = 0; at < bodies.length; at += WRITES_MAX) {
      // A record has the same id each time, so it may be sent again.
      const sent = bodies.slice(at, at + WRITES_MAX).map(async (body) =>
        await this.#nodes.request(address, JSON.stringify(await sign(body, this.#key)))
      );
      stored.push(...await Promise.all(sent));
    }
    return stored;
  }

  /** Goes over the pages of a search, which may be short or empty although more follows.
   * @param {RequestTerms} terms @returns {Promise<Hits>} */
  async #hits({ limit = 10, ...terms }) {
    terms.valid_at ??= "each";
    const hits = [];
    let isBehind = false;
    do {
      terms.limit = Math.min(Number(limit) - hits.length, HITS_MAX);
      const { result, meta } = await this.#nodes.page("/v1/search", terms);
      for (const hit of result.hits) hits.push({ ...hit, answer: withValues(hit.answer) });
      isBehind ||= Boolean(meta.index_behind);
      terms.cursor = meta.cursor;
    } while (terms.cursor && hits.length < Number(limit));
    if (isBehind && "q" in terms) {
      this.#warn("the search may miss the latest claims: an index is behind");
    }
    if (terms.model) await this.#warnOfMissingVectors(terms);
    return hitsOf(hits, isBehind);
  }

  /** Warns if a claim on a search's subjects has no vector of its model and length.
   * @param {RequestTerms} terms */
  async #warnOfMissingVectors({ model, vector, subject, prefix, segments, wait }) {
    const dimensions = String(vector).split(",").length;
    const query = queryOf({ model, dimensions, subject, prefix, segments, wait, limit: 1 });
    const page = await this.#nodes.request(`/v1/unembedded?${query}`).catch((error) => {
      this.#warn(`some claims may have no vector: ${error.message}`);
    });
    if (page?.claims.length || page?.cursor) {
      this.#warn("only words find some claims until `embedMissing` adds their vectors");
    }
  }

  /** Queries by a vector. That resolves only the near claims, so each question is asked again.
   * @param {RequestTerms} terms @returns {Promise<Hits>} */
  async #nearest({ limit = 10, ...terms }) {
    const resolving = Object.entries(terms).filter(([name]) => ANSWER_TERMS.includes(name));
    const [hits, seen] = [/** @type {Hit[]} */ ([]), new Set()];
    for (let most = Number(limit);; most *= 4) {
      terms.limit = Math.min(most, PAGE_MAX);
      const answers = answersOf(await this.#nodes.page("/v1/query", terms));
      for (const near of answers.filter(({ winner }) => winner)) {
        const question = { subject: near.subject, predicate: near.predicate };
        if (hits.length >= Number(limit) || seen.has(canonical(question))) continue;
        seen.add(canonical(question));
        const [{ id, similarity }] = claimsOf(near).sort((a, b) => b.similarity - a.similarity);
        const asked = { ...Object.fromEntries(resolving), ...question };
        const [answer] = answersOf(await this.#nodes.page("/v1/query", asked));
        if (answer?.winner) hits.push({ answer, claim: id, score: similarity, similarity });
      }
      const isLast = answers.length < most || most >= PAGE_MAX;
      if (isLast || hits.length >= Number(limit)) return hitsOf(hits, false);
    }
  }

  /** @param {string} text */
  async #vector(text, embed = this.#embed) {
    if (!embed) {
      throw new TypeError("this memory has no `embed`, which makes vectors of texts");
    }
    if (!this.#model) return vectorOf(await embed(text));
    const vector = vectorOf(await embed([...text].slice(0, EMBEDDED_CHARS_MAX).join("")));
    if (vector.length > 4096 || !vector.some(Boolean) || !vector.every(Number.isFinite)) {
      throw new StemeError("a vector needs up to 4,096 finite numbers, not all of them zero");
    }
    return vector;
  }

  /** Returns nothing if a named model fails, since its vectors can be added later.
   * @param {string} text @param {string} consequence */
  async #vectorOrWarn(text, consequence) {
    try {
      return await this.#vector(text);
    } catch (error) {
      if (!this.#model) throw error;
      this.#warn(`${consequence}: ${error instanceof Error ? error.message : error}`);
    }
  }

  /** Of two claims on a question the later one counts, also if both are of one millisecond.
   * @param {string} question */
  #moment(question) {
    const now = Date.now();
    if (now > this.#latest) this.#said.clear();
    const moment = Math.max(now, (this.#said.get(question) ?? 0) + 1);
    this.#said.set(question, moment);
    this.#latest = Math.max(moment, this.#latest);
    return moment;
  }
}

/** Throws unless each argument is a text that is not empty, so that none widens a call.
 * @param {Record<string, unknown>} names */
function required(names) {
  for (const [field, name] of Object.entries(names)) {
    must(typeof name === "string", "wrong_type", field, "a text");
    must(name !== "", "empty", field, "a name");
  }
}

/** Copies the options of a call. Throws for a year or a date, which would count as no options.
 * @param {any} given @returns {any} */
function optionsOf(given) {
  const isObject = typeof (given ?? {}) === "object" && !(given instanceof Date);
  must(isObject && !given?.[Symbol.iterator], "wrong_type", "options", "an object");
  return { ...given };
}

/** Throws if the arguments end in an `undefined` that would widen the call. Before another
 * argument, it stands for one that is left out.
 * @param {ArrayLike<unknown>} passed @param {string[]} names of the first parameters */
function refuseUndefined(passed, names) {
  const given = Array.from(passed, (one) => one !== undefined).lastIndexOf(true) + 1;
  const isLeftOut = given === passed.length || given >= names.length;
  must(isLeftOut, "wrong_type", names[given], "a value, or no argument at all");
}

// Acts.

/** @typedef {{ subject: string, predicate?: string, value?: Values }} Operands */

const DRAFTS_PATH = "/v1/acts?marks=true";
/** The keys of `meta` that do not count towards its limit. */
const MARKS = ["stemedb.edition", MODEL_MARK, "stemedb.spares", "stemedb.statement"];
const USUAL_WEIGHT = { confidence: 0.5, source_class: "community", lifecycle: "proposed" };
const DECISION_WEIGHT = { confidence: 1, source_class: "expert", lifecycle: "approved" };
const ACT_TERMS = [...TIME_FIELDS, ...Object.keys(USUAL_WEIGHT), "period", "reason", "aliases"];
/** The basis of a decision: a version, and digests of what the sources state. */
const BASIS = /^1( [0-9a-f]{32}){0,30}( [0-9a-f]{16})?$/;
/** How far a draft may be dated ahead, so that it follows its author's last claim. */
const AHEAD_MS_MAX = 300_000;
const [DAY_MS, DAYS_BEFORE_1970] = [86_400_000, 719_528];

/** What a node is asked to draft, and the fields that are added to its claims here.
 * @param {string} act @param {Operands} operands @param {Fields} fields */
function requestOf(act, { subject, predicate, value }, { unit, ...fields }) {
  const units = unit ?? fields.meta?.unit;
  const values = value === undefined && (act === "forget" || act === "end")
    ? undefined
    : [value].flat().map((one, at) => ({
      object: objectOf(one),
      unit: (typeof units === "string" ? units : units?.[at])?.normalize() || undefined,
    }));
  if (values?.length === 0) throw new TypeError("an empty list is not a value: use `forget`");
  if (Array.isArray(fields.meaning) && fields.meaning.length !== values?.length) {
    throw new TypeError("meaning: expected a text, or one for each value");
  }
  if (fields.period instanceof Object) {
    const { label, valid_from, valid_to } = fields.period;
    must((label ?? valid_from ?? valid_to) != null, "wrong_type", "period", "a text like 2020-03");
    Object.assign(fields, { period: label, valid_from, valid_to });
  }
  must(typeof fields.index !== "string", "wrong_type", "index", "true or false");
  const extras = withTimes(fields);
  /** @type {any} */
  const request = { act, subject, predicate, values, list: Array.isArray(value) || undefined };
  for (const name of ACT_TERMS) {
    request[name] = extras[name] ?? undefined;
    delete extras[name];
  }
  for (const name of ["subject", "predicate", "period", "reason"]) {
    if (name === "period" && Number.isInteger(request[name])) request[name] += "";
    must(typeof (request[name] ?? "") === "string", "wrong_type", name, "a text");
    request[name] &&= request[name].normalize();
  }
  const unknown = Object.keys(extras).find((name) => name !== "meta" && extras[name] !== undefined);
  if (unknown && ["remove", "end", "forget"].includes(act)) {
    throw new TypeError(`${act} takes no option ${unknown}`);
  }
  return { request, extras };
}

/** Throws unless the drafts say what was asked, and nothing else.
 * @param {any} sent @param {any} drafts */
async function checkDrafts(sent, drafts) {
  const adopted = sent.adopt && !drafts.follows && drafts.adopted || [];
  const request = { ...sent, adopted, values: [...adopted, ...sent.values ?? []] };
  const { act, agent, values, reason = "", timestamp = request.now } = request;
  const { claims, retractions, follows } = drafts;
  /** @param {unknown} holds @param {string} field */
  const check = (holds, field) => must(holds, "unasked_draft", field, "what the act asked for");
  check(BASIS.test(drafts.basis ?? "1"), "basis");
  const { subjects = [], predicates = [] } = request.aliases === "ignore" ? {} : drafts;
  const isOwn = (/** @type {any} */ { kind, authors, subject, predicate }) =>
    kind === "assertion" && [agent, ...drafts.keys ?? []].includes(String(authors)) &&
    [request.subject, ...subjects].includes(subject) &&
    [request.predicate ?? predicate, ...predicates].includes(predicate);
  check(!follows || await verify(follows) && isOwn(follows), "follows");
  for (const { record, target } of retractions) {
    const retracted = { target: recordId(target), subject: target.subject };
    const asked = { v: 1, kind: "retraction", authors: [agent], timestamp, reason, ...retracted };
    check(act !== "say" && act !== "add" && isOwn(target), "retractions");
    check(act !== "end" || ["deprecated", "rejected"].includes(target.lifecycle), "retractions");
    check(canonical(record) === canonical(asked), "retractions");
  }
  if (act === "end") {
    const from = request.valid_from ?? (request.period ? drafts.period?.valid_from : request.now);
    for (const { record, value } of claims) {
      const original = drafts.originals?.[value];
      check(original && await verify(original) && isOwn(original), "originals");
      check(endsOf(record)[0] >= from, "period");
      check(canonical(record) === canonical(askedEnd(request, original, record)), "claims");
    }
    return;
  }
  const isExact = (request.valid_from ?? request.valid_to) !== undefined ||
    request.period === "all";
  const period = isExact
    ? request
    : request.period
    ? drafts.period
    : act === "add" && follows || {};
  check(period, "period");
  // The node replaces a word such as `today` with its date.
  const words = isExact ? [] : request.period?.toLowerCase().split(" ") ?? [];
  if (["now", ...DAY_WORDS].some((word) => words.includes(word))) request.period = period.label;
  const [from, to] = endsOf(period);
  const places = claims.map((/** @type {any} */ { value }) => value);
  const count = act === "remove" || act === "forget" || drafts.cursor ? 0 : values.length;
  check(ascends(places) && (act === "add" || places.length === count), "claims");
  for (const { record, value } of claims) {
    check(Number.isInteger(value) && values[value], "claims");
    check(String(endsOf(record)) === String([from, to]), "period");
    check(canonical(record) === canonical(askedClaim(request, follows, record, value)), "claims");
  }
  for (const { target } of retractions) {
    check(endsOf(target).every((end) => from <= end && end <= to), "period");
  }
}

/** The claim that ends the value of `original`, with the draft's period.
 * @param {any} request @param {any} original @param {any} draft */
function askedEnd({ agent, now, reason, timestamp }, original, draft) {
  const { kind, subject, predicate, object, confidence, source_class } = original;
  const { v, valid_from, valid_to } = draft;
  const meta = {
    reason: reason || undefined,
    [MODEL_MARK]: NO_MODEL,
    "stemedb.spares": "past",
    unit: original.meta?.unit || undefined,
  };
  return {
    ...{ kind, subject, predicate, object, confidence, source_class, v, valid_from, valid_to },
    authors: [agent],
    timestamp: timestamp ?? Math.min(Math.max(draft.timestamp, now), now + AHEAD_MS_MAX),
    lifecycle: "deprecated",
    meta,
  };
}

/** The claim that was asked for, with the draft's period and the node's other choices.
 * @param {any} request @param {any} follows @param {any} draft @param {number} at */
function askedClaim(request, follows, draft, at) {
  const { act, agent, subject, predicate, now, reason } = request;
  /** @param {unknown} drafted @param {unknown[]} allowed */
  const among = (drafted, ...allowed) => allowed.includes(drafted) ? drafted : allowed[0];
  const [notes, list] = [draft.meta ?? {}, act === "add" ? follows : undefined];
  const reasons = follows?.meta?.decision ? [reason, follows.meta.decision] : [];
  const decision = act === "decide" ? reason : among(notes.decision, undefined, ...reasons);
  const roles = act === "add" ? /^addition [0-9a-f]{16}$/ : /^whole [0-9a-f]{16}$/;
  const role = notes["stemedb.statement"]?.match(roles)?.[0];
  const isUndated = (request.period ?? request.valid_from ?? request.valid_to) === undefined;
  const spared = isUndated ? ["past", "past_and_future"] : [];
  const sharesUnit = (decision || role && act === "add" && !list) &&
    request.values[at].object.type === "Number";
  const listed = at < request.adopted.length ? {} : list?.meta ?? request.adopted.at(-1);
  const implied = sharesUnit ? notes.unit : among(notes.unit, undefined, listed?.unit);
  const meta = {
    position: notes.position?.match(/^\d+$/)?.[0],
    added: notes.added?.match(/^\d+$/)?.[0],
    unit: request.values[at].unit ?? implied,
    order: among(notes.order, undefined, request.adopted.length ? "any" : list?.meta?.order),
    period: among(notes.period, undefined, request.period, follows?.meta?.period),
    decision,
    "stemedb.statement": role,
    "stemedb.spares": among(notes["stemedb.spares"], undefined, ...spared),
  };
  const soon = Math.min(Math.max(draft.timestamp, now), now + AHEAD_MS_MAX);
  /** @type {Body} */
  const claim = {
    v: among(draft.v, 1, 2),
    kind: "assertion",
    authors: [agent],
    subject,
    predicate,
  };
  claim.object = request.values[at].object;
  claim.timestamp = request.timestamp ?? among(draft.timestamp, soon, list?.timestamp);
  if (Object.values(meta).some(Boolean)) claim.meta = meta;
  for (const [name, usual] of Object.entries(meta.decision ? DECISION_WEIGHT : USUAL_WEIGHT)) {
    claim[name] = request[name] ?? list?.[name] ?? usual;
  }
  return { ...claim, valid_from: draft.valid_from, valid_to: draft.valid_to };
}

/** The ends of a period. A body of version 1 may have the numbers of days before 1970 instead.
 * @param {any} dated @returns {number[]} */
function endsOf({ v, valid_from, valid_to }) {
  const hasDays = v === 1 && (valid_from ?? valid_to) >= 0;
  return [valid_from ?? -Infinity, valid_to ?? Infinity]
    .map((end) => hasDays && end <= DAYS_BEFORE_1970 ? (end - DAYS_BEFORE_1970) * DAY_MS : end);
}

// Requests.

/**
 * @typedef {Record<string, unknown>} RequestTerms Terms, and perhaps a vector.
 * @typedef {Pick<Receipt, "id" | "received_at" | "ack"> & { effect?: Omit<Retraction, "id"> }}
 *   Stored
 */

/** The nodes of one cluster. Where one fails, the next one is asked. */
class Nodes {
  #urls;
  /** @type {Record<string, string>} */
  #headers;
  /** How many requests the nodes have taken. */
  #taken = 0;
  #warn;

  /** @param {string[]} urls @param {string | undefined} accessKey
   * @param {(text: string) => void} warn */
  constructor(urls, accessKey, warn) {
    // A page may name its node by a relative address.
    const wrong = urls.find((url) => !/^\s*https?:/i.test(url) && !globalThis.location);
    if (wrong !== undefined) {
      throw new TypeError(
        `an address begins with http:// or https://, unlike "${wrong}". This client cannot open ` +
          "a folder: run `stemedb serve --data-dir FOLDER`, and pass that node's address",
      );
    }
    this.#urls = urls.map((url) => url.replace(/\/+$/, ""));
    this.#headers = accessKey ? { authorization: `Bearer ${accessKey}` } : {};
    this.#headers[ZONE_HEADER] = localZone();
    this.#warn = warn;
  }

  get token() {
    return this.#headers[TOKEN_HEADER] ?? "";
  }

  /** @param {string} [token] */
  addToken(token) {
    if (token) this.#headers[TOKEN_HEADER] = joinTokens(this.token, token);
  }

  /** @param {string} path @param {string} [body] @param {Record<string, string>} [headers]
   * @returns {Promise<any>} */
  async request(path, body, headers) {
    let refusal;
    let taken = this.#taken;
    for (let attempt = 0;; attempt += 1) {
      const [node, connection] = [this.#urls[0], new AbortController()];
      const endWatch = this.#watch(node, connection, DEADLINE_MS);
      let response, answer;
      try {
        response = await fetch(node + path, {
          method: body === undefined ? "GET" : "POST",
          headers: {
            ...(body !== undefined && { "content-type": "application/json" }),
            ...this.#headers,
            ...headers,
          },
          body,
          signal: connection.signal,
        });
        if (!response.ok) throw refusal = await refusalOf(node, response);
        answer = await response.json();
      } catch (error) {
        endWatch();
        // Under a rate limit, a request waits its turn for as long as others get theirs.
        if (response?.status === 429 && taken < this.#taken) attempt = 0;
        taken = this.#taken;
        await this.#leave(node, attempt, { error, response, refusal });
        continue;
      }
      endWatch();
      this.addToken(answer.write_token);
      this.#taken += 1;
      if (!answer.write_token) this.#warnOfMarks(response, answer.meta);
      return answer;
    }
  }

  /** One page, with aliases followed unless `terms` say otherwise.
   * @param {string} path @param {RequestTerms} terms @returns {Promise<any>} */
  async page(path, terms) {
    const query = queryOf({ ...terms, aliases: terms.aliases ?? "follow", statements: true });
    // A vector is too long for an address.
    const body = { ...Object.fromEntries(query), vector: terms.vector };
    const page = Array.isArray(terms.vector)
      ? await this.request(path, JSON.stringify(body))
      : await this.request(`${path}?${query}`);
    for (const text of warningsOf(page.meta)) this.#warn(text);
    return page;
  }

  /** All pages, or those with the first `limit` answers. Fails at the end if some are missing.
   * @param {string} path @param {RequestTerms} terms @returns {AsyncGenerator<any, void>} */
  async *pages(path, { limit = Infinity, ...terms }) {
    let [left, damaged] = [Number(limit), /** @type {any} */ (undefined)];
    do {
      terms.limit = Math.min(left, PAGE_MAX);
      const page = await this.page(path, terms);
      yield page;
      left -= page.result.answers.length;
      damaged ??= page.meta.damaged?.[0];
      terms.cursor = page.meta.cursor;
    } while (terms.cursor && left > 0);
    if (damaged) {
      const question = `${damaged.subject} ${damaged.predicate}`;
      throw new StemeError(`a claim on ${question} is damaged on the disk of a node`);
    }
  }

  /** All rows of a table, or the first `limit`.
   * @param {RequestTerms} terms @returns {AsyncGenerator<any, void>} */
  async *rows({ limit = Number.MAX_SAFE_INTEGER, ...terms }) {
    let [left, absent] = [Number(limit), /** @type {string[] | undefined} */ (undefined)];
    do {
      const { result, meta } = await this.tablePage("/v1/table", { ...terms, limit: left }, absent);
      yield* result.rows;
      left -= result.rows.length;
      [terms.cursor, absent] = [meta.cursor, meta.absent];
    } while (terms.cursor && left > 0);
  }

  /** Warns of what a page lacks. `absent` are the predicates that all earlier pages lacked.
   * @param {string} path @param {RequestTerms} terms @param {string[]} [absent] */
  async tablePage(path, terms, absent) {
    const { result, meta } = await this.request(`${path}?${queryOf(terms)}`);
    meta.absent = absent?.filter((name) => meta.absent?.includes(name)) ?? meta.absent ?? [];
    for (const text of warningsOf(meta)) this.#warn(text);
    for (const { explanation, count } of meta.gaps ?? []) this.#warn(`${explanation}: ${count}`);
    const absentInAll = meta.cursor && !meta.read_all ? [] : meta.absent;
    for (const name of absentInAll) this.#warn(`no value holds for ${name}`);
    return { result, meta };
  }

  /** The lines of the feed. After a failure the next node goes on from the last cursor.
   * @param {RequestTerms} terms @param {AbortSignal} [signal] ends it
   * @returns {AsyncGenerator<any, void>} */
  async *follow(terms, signal) {
    let refusal;
    for (let attempt = 0; !signal?.aborted; attempt += 1) {
      const [node, connection] = [this.#urls[0], new AbortController()];
      const end = () => connection.abort();
      const watch = () => this.#watch(node, connection, FEED_SILENCE_MS);
      signal?.addEventListener("abort", end);
      let response;
      try {
        const headers = { accept: "application/x-ndjson", ...this.#headers };
        const sent = fetch(`${node}/v1/feed?${queryOf(terms)}`, {
          headers,
          signal: connection.signal,
        });
        response = await sent.finally(watch());
        if (!response.ok) throw refusal = await refusalOf(node, response).finally(watch());
        refusal = undefined;
        this.#warnOfMarks(response);
        for await (const line of linesOf(response, watch)) {
          if (signal?.aborted) return;
          const item = JSON.parse(line);
          // A feed with an end gives up if it is always cut at the same place.
          const cursor = item.cursor ?? terms.from;
          if (terms.follow || cursor !== terms.from) [attempt, terms.from] = [0, cursor];
          yield item;
        }
        if (!terms.follow) return;
        throw new Error("it ended the feed");
      } catch (error) {
        if (!signal?.aborted) await this.#leave(node, attempt, { error, response, refusal });
      } finally {
        signal?.removeEventListener("abort", end);
        end();
      }
    }
  }

  /**
   * Aborts a connection after `limitMs`, or sooner if its node is not ready but another one is.
   * Returns the function that ends the watch.
   *
   * @param {string} node @param {AbortController} connection @param {number} limitMs
   */
  #watch(node, connection, limitMs) {
    let [isOver, isReported] = [false, false];
    const probe = async () => {
      if (!await isReady(node)) {
        const others = await Promise.all(this.#urls.filter((url) => url !== node).map(isReady));
        if (isOver) return;
        if (others.includes(true)) return connection.abort(new Error("it is paused or not ready"));
        if (!isReported) this.#warn(`waiting for ${node}, which is paused or not ready`);
        isReported = true;
      }
      if (!isOver) next = setTimeout(probe, PROBE_WAIT_MS);
    };
    let next = setTimeout(probe, PROBE_WAIT_MS);
    const limit = setTimeout(() => connection.abort(new Error("the request timed out")), limitMs);
    return () => {
      isOver = true;
      clearTimeout(next);
      clearTimeout(limit);
    };
  }

  /** @param {Response} response @param {any} [meta] */
  #warnOfMarks({ headers }, meta) {
    if (headers.has("stemedb-may-be-incomplete") || meta?.may_be_incomplete === true) {
      this.#warn("the answer may be incomplete: records are lost or unreachable");
    }
    if (headers.has("stemedb-stale") || meta?.stale === true || meta?.freshness_ms === null) {
      this.#warn("the answer may be stale: a node lags or is cut off");
    }
  }

  /** Goes on to the next node after a while. Throws a final refusal, and the last failure. An
   * earlier `refusal` by a live node says more than the silence of a dead one.
   * @param {string} node @param {number} attempt
   * @param {{ error: unknown, response?: Response, refusal?: StemeError }} failure */
  async #leave(node, attempt, { error, response, refusal }) {
    const status = response?.status ?? 0;
    if (error instanceof StemeError && status < 500 && status !== 429) throw error;
    // Another request may have moved on already.
    if (this.#urls[0] === node) this.#urls = [...this.#urls.slice(1), node];
    if (attempt + 1 >= TRIES_MAX) {
      throw error instanceof StemeError ? error : refusal ?? unreachable(node, error);
    }
    const asked = status === 429 ? Number(response?.headers.get("retry-after")) * 1000 : 0;
    const pause = Math.max(FIRST_PAUSE_MS * 2 ** attempt, asked || 0);
    await new Promise((resolve) => setTimeout(resolve, pause * (0.5 + Math.random() / 2)));
  }
}

/** @param {string} node @param {Response} response */
async function refusalOf(node, response) {
  const problem = await response.json();
  const lacksActs = response.url.endsWith(DRAFTS_PATH) && [404, 405].includes(response.status);
  if (lacksActs || ["statements", "segments"].includes(problem.field)) {
    return new StemeError(`this client needs a newer node: upgrade ${node}`, problem);
  }
  const why = problem.detail ?? problem.title ?? `${node} answered ${response.status}`;
  return new StemeError(why, problem);
}

/** @param {string} node @param {unknown} error */
function unreachable(node, error) {
  const cause = causeOf(error);
  const hint = /refused/i.test(cause) ? "; start a node with `stemedb serve`" : "";
  return new StemeError(`${node} does not answer: ${cause}${hint}`);
}

/** @param {unknown} error @returns {string} */
function causeOf(error) {
  if (!(error instanceof Error)) return String(error);
  // For a name with several addresses, such as `localhost`, Node.js has an error for each.
  const cause = error instanceof AggregateError ? error.errors[0] : error.cause;
  return cause ? causeOf(cause) : error.message;
}

/** @param {Response} response @param {() => () => void} watch guards each read */
async function* linesOf({ body }, watch) {
  const reader = body?.pipeThrough(new TextDecoderStream()).getReader();
  let begun = "";
  while (reader) {
    const { value, done } = await reader.read().finally(watch());
    if (done && begun) throw new Error("the stream ends within a line");
    if (done) return;
    const lines = (begun + value).split("\n");
    begun = lines.pop() ?? "";
    yield* lines.filter(Boolean);
  }
}

/** @param {string} node */
async function isReady(node) {
  try {
    const signal = AbortSignal.timeout(PROBE_WAIT_MS);
    const response = await fetch(`${node}/v1/ready`, { signal });
    await response.arrayBuffer();
    return response.status < 500;
  } catch {
    return false;
  }
}

/** @param {RequestTerms} terms */
function queryOf(terms) {
  const query = new URLSearchParams();
  for (const [name, term] of Object.entries(terms)) {
    if (term === undefined || term === null) continue;
    query.set(name, term instanceof Date ? term.toISOString() : String(term).normalize());
  }
  return query;
}

/** The abbreviation in a POSIX rule, such as `CET` or `<+03>`. */
const ZONE_WORD = "(?:[A-Za-z]{3,}|<[^>]+>)";

/** A POSIX rule with summer time: its two offsets, and the day and time of both changes. */
const SUMMER_RULE = new RegExp(
  `^${ZONE_WORD}([-+:\\d]+)${ZONE_WORD}([-+:\\d]*)` +
    ";([JM]?[.\\d]+)(?:/([-+:\\d]+))?".repeat(2),
);

/** An ISO time without an offset. `Date` may have written any other text, so it must read that. */
const LOCAL_TIME = /^\d{4}-\d\d-\d\d[T ]\d\d?:[\d:.]+$/i;

/** @typedef {(ms: number) => number} ZoneClock how far a zone is ahead of UTC at a time */
/** @typedef {{ name: string, aheadMs: ZoneClock }} UnnamedZone with its name for requests */

/** The latest result of `unnamedZone`, with the `TZ` that it is for.
 * @type {{ setting?: string, zone?: UnnamedZone } | undefined} */
let knownZone;

/** The name of the local time zone, and its offset for nodes that do not know the name. */
export function localZone() {
  const { name = zoneName(), aheadMs = namedClock } = unnamedZone() ?? {};
  return `${name},${offsetText(aheadMs(Date.now()))}`;
}

function zoneName() {
  return new Intl.DateTimeFormat().resolvedOptions().timeZone;
}

/** @type {ZoneClock} */
function namedClock(ms) {
  return -new Date(ms).getTimezoneOffset() * 60_000;
}

/** An offset like `-03:30`. @param {number} aheadMs */
function offsetText(aheadMs) {
  return (aheadMs < 0 ? "-" : "+") + new Date(Math.abs(aheadMs)).toISOString().slice(11, 16);
}

/** The local zone, if it is given as a POSIX rule or a copied file. `Date` applies neither. */
function unnamedZone() {
  const { process, Deno } = /** @type {any} */ (globalThis);
  // Deno would ask its user for permission.
  if (Deno || !process) return undefined;
  const setting = process.env?.TZ?.replace(/^:/, "");
  if (knownZone && knownZone.setting === setting) return knownZone.zone;
  const path = setting ?? "/etc/localtime";
  let zone;
  try {
    // Some names, such as `EST5EDT`, only look like a rule.
    if (!path.startsWith("/")) zone = isZoneName(path) ? undefined : zoneOfRule(path);
    else if (!process.getBuiltinModule) throw new Error("that needs Node.js 20.16 or later");
    else zone = zoneAt(path, !setting, process.getBuiltinModule("fs"));
  } catch (error) {
    // A system need not have the file.
    if (setting) process.emitWarning?.(`the time zone in TZ cannot be read: ${causeOf(error)}`);
  }
  knownZone = { setting, zone };
  return zone;
}

/** The zone in a file; none if it is the system's, and `Date` has it right.
 * @param {string} path @param {boolean} isOfSystem @param {any} files Node.js's module `fs` */
function zoneAt(path, isOfSystem, files) {
  const [, linked] = /zoneinfo\/(?:posix\/)?(.+)$/.exec(files.realpathSync(path)) ?? [];
  // In a container, the host's file is often mounted over the one of UTC.
  const name = linked && isZoneName(linked) && !linked.endsWith("UTC") ? linked : undefined;
  if (isOfSystem && (name || linked && zoneName() !== "UTC")) return undefined;
  const zone = zoneOfFile(files.readFileSync(path), name);
  return zone?.name === (zoneName() === "UTC" ? "+00:00" : zoneName()) ? undefined : zone;
}

/** @param {string} timeZone */
function isZoneName(timeZone) {
  try {
    return Boolean(new Intl.DateTimeFormat("en", { timeZone }));
  } catch {
    return false;
  }
}

/** @param {string} rule @returns {UnnamedZone | undefined} */
function zoneOfRule(rule) {
  // A rule without summer time is an offset, which counts westwards.
  const [, offset] = new RegExp(`^${ZONE_WORD}([+-]?\\d\\d?(?::\\d\\d)*)$`).exec(rule) ?? [];
  if (offset) return { name: offsetText(-clockMs(offset)), aheadMs: () => -clockMs(offset) };
  // Like the C library, take the days of the United States for a summer time that names none.
  const isBare = new RegExp(`^${ZONE_WORD}[-+:\\d]+${ZONE_WORD}[-+:\\d]*$`).test(rule);
  const name = (isBare ? `${rule},M3.2.0,M11.1.0` : rule).replaceAll(",", ";");
  if (!/^[ -~]+$/.test(name) || !SUMMER_RULE.test(name)) return undefined;
  /** @type {ZoneClock} */
  const aheadMs = (ms) => {
    const [first, last] = ruleChanges(name, new Date(ms).getUTCFullYear());
    return (first.ms <= ms && ms < last.ms ? first : last).aheadMs;
  };
  return { name, aheadMs };
}

/** The changes of the clocks in a year, in their order. A rule without summer time has none.
 * @param {string} rule with semicolons @param {number} year */
function ruleChanges(rule, year) {
  const parts = SUMMER_RULE.exec(rule);
  if (!parts) return [];
  const [, winter, summer, first, firstTime = "2", last, lastTime = "2"] = parts;
  const winterMs = -clockMs(winter);
  const summerMs = summer ? -clockMs(summer) : winterMs + clockMs("1");
  return [
    { ms: ruleDayMs(year, first) + clockMs(firstTime) - winterMs, aheadMs: summerMs },
    { ms: ruleDayMs(year, last) + clockMs(lastTime) - summerMs, aheadMs: winterMs },
  ].sort((one, other) => one.ms - other.ms);
}

/** Reads a zone's file. Its table has the past changes of the clocks, and its rule the later ones.
 * @param {Uint8Array} file @param {string} [known] its name
 * @returns {UnnamedZone | undefined} */
function zoneOfFile(file, known) {
  const { firstAheadMs, changes, rule } = parseZoneFile(file);
  const [later, last] = [zoneOfRule(rule), changes.at(-1)];
  if (!last) return later;
  /** @type {ZoneClock} */
  const aheadMs = (ms) => {
    if (later && ms >= last.ms) return later.aheadMs(ms);
    return changes.filter((change) => change.ms <= ms).at(-1)?.aheadMs ?? firstAheadMs;
  };
  const times = changes.map(({ ms }) => ms);
  for (let year = 1970; year <= new Date().getUTCFullYear() + 1; year++) {
    const ruled = ruleChanges(later?.name ?? "", year).map(({ ms }) => ms);
    times.push(Date.UTC(year, 0), Date.UTC(year, 6), ...ruled);
  }
  const name = known ?? nameLike(aheadMs, times) ?? later?.name;
  return { name: name ?? offsetText(aheadMs(Date.now())), aheadMs };
}

/** Parses the TZif format of RFC 8536, from version 2 on. @param {Uint8Array} file */
function parseZoneFile(file) {
  const HEADER_BYTES = 44;
  const view = new DataView(file.buffer, file.byteOffset, file.byteLength);
  const countsAt = (/** @type {number} */ header) =>
    Array.from({ length: 6 }, (_, place) => view.getUint32(header + 20 + 4 * place));
  // The first block of data has times of 4 bytes, for older programs.
  const [utcFlags, standardFlags, leaps, shortTimes, types, letters] = countsAt(0);
  const header = HEADER_BYTES + 5 * shortTimes + 6 * types + letters + 8 * leaps + standardFlags +
    utcFlags;
  const [, , , length] = countsAt(header);
  const timesAt = header + HEADER_BYTES;
  const typesAt = timesAt + 9 * length;
  const aheadMsOf = (/** @type {number} */ type) => view.getInt32(typesAt + 6 * type) * 1000;
  const firstAheadMs = aheadMsOf(0);
  const changes = Array.from({ length }, (_, place) => ({
    ms: Number(view.getBigInt64(timesAt + 8 * place)) * 1000,
    aheadMs: aheadMsOf(view.getUint8(timesAt + 8 * length + place)),
  }));
  const [, rule] = /\n([ -~]*)\n$/.exec(new TextDecoder("latin1").decode(file)) ?? [];
  if (rule === undefined) throw new Error("it is no zone file of version 2 or later");
  return { firstAheadMs, changes, rule };
}

/** The zone whose clocks have agreed with `aheadMs` for the longest time, since a node knows zones
 * by name. None if no zone agrees around the present.
 * @param {ZoneClock} aheadMs @param {number[]} times when the clocks may change */
function nameLike(aheadMs, times) {
  const AGREEMENT_MIN = 0.9;
  const yearMs = 366 * DAY_MS;
  const tried = times.flatMap((ms) => [ms, ms - 1000])
    .filter((ms) => ms > 0 && ms < Date.now() + yearMs).sort((one, other) => other - one);
  const formatIn = (/** @type {string | undefined} */ timeZone) =>
    new Intl.DateTimeFormat("en", { timeZone, timeZoneName: "longOffset" });
  const agrees = (/** @type {Intl.DateTimeFormat} */ format, /** @type {number} */ ms) =>
    clockMs(format.format(ms).split("GMT")[1] || "0") === aheadMs(ms);
  const agreement = (/** @type {Intl.DateTimeFormat} */ format) =>
    tried.filter((ms) => agrees(format, ms)).length;
  // Node.js may know the zone, or have guessed another one from its abbreviation.
  const ownAgreement = isZoneName(zoneName() ?? "") ? agreement(formatIn(zoneName())) : 0;
  if (ownAgreement === tried.length) return zoneName();
  let formats = Intl.supportedValuesOf("timeZone").map(formatIn);
  for (const ms of tried) {
    const agreeing = formats.filter((format) => agrees(format, ms));
    if (agreeing.length || ms > Date.now() - yearMs) formats = agreeing;
    if (!agreeing.length) break;
  }
  // A file may be newer than the zones that Node.js has, and then differs in a few years.
  const rivalAgreement = formats.length ? agreement(formats[0]) : AGREEMENT_MIN * tried.length;
  return ownAgreement >= rivalAgreement ? zoneName() : formats[0]?.resolvedOptions().timeZone;
}

/** Milliseconds since the Unix epoch. A word such as `today` means that day's local start.
 * @param {Date | string} time */
function msOf(time) {
  if (time === "now") return Date.now();
  const place = DAY_WORDS.indexOf(String(time));
  const zone = unnamedZone();
  const isLocal = zone && typeof time === "string" && LOCAL_TIME.test(time);
  if (place < 0 && !isLocal) return new Date(time).getTime();
  const aheadMs = zone?.aheadMs ?? namedClock;
  const onClocks = isLocal
    ? Date.parse(time + (/\dT\d/i.test(time) ? "Z" : " UTC"))
    : (Math.floor((Date.now() + aheadMs(Date.now())) / DAY_MS) + place - 1) * DAY_MS;
  if (Number.isNaN(onClocks)) return NaN;
  // A time that the clocks skip or repeat is read with the offset from before their change.
  const [before, after] = [onClocks - DAY_MS, onClocks + DAY_MS].map(aheadMs);
  const fits = (/** @type {number} */ ahead) => aheadMs(onClocks - ahead) === ahead;
  return onClocks - (!fits(before) && fits(after) ? after : before);
}

/** The milliseconds of a time like `-3:30`. @param {string} time */
function clockMs(time) {
  const [hours, minutes = 0, seconds = 0] = time.split(":").map((part) => Math.abs(Number(part)));
  return (time.startsWith("-") ? -1 : 1) * ((hours * 60 + minutes) * 60 + seconds) * 1000;
}

/** The start of a rule's day, such as `M3.5.0` for the last Sunday in March. `J60` is the
 * first of March, and a bare number counts the days from 0.
 * @param {number} year @param {string} day */
function ruleDayMs(year, day) {
  if (day.startsWith("J")) return new Date(Date.UTC(2001, 0, +day.slice(1))).setUTCFullYear(year);
  if (!day.startsWith("M")) return Date.UTC(year, 0, Number(day) + 1);
  const [month, week, weekday] = day.slice(1).split(".").map(Number);
  const first = Date.UTC(year, month - 1);
  const ms = first + ((weekday - new Date(first).getUTCDay() + 7) % 7 + 7 * (week - 1)) * DAY_MS;
  return ms < Date.UTC(year, month) ? ms : ms - 7 * DAY_MS;
}

/** Fields with their times in milliseconds since the Unix epoch.
 * @param {Fields} fields @returns {Body} */
function withTimes(fields) {
  const isTime = (/** @type {string} */ name) =>
    fields[name] instanceof Date || typeof fields[name] === "string";
  const times = TIME_FIELDS.filter(isTime).map((name) => {
    const ms = msOf(/** @type {Date | string} */ (fields[name]));
    must(!Number.isNaN(ms), "wrong_type", name, "a date or a time");
    return [name, ms];
  });
  return { ...fields, ...Object.fromEntries(times) };
}

/** @param {Value} [value] */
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

/** A vector as claims have it: each number is a 32-bit float.
 * @param {ArrayLike<number>} numbers */
function vectorOf(numbers) {
  return Array.from(numbers, Math.fround);
}

/** Scales a vector to whole numbers up to 127, as a node's index does, which keeps records small.
 * @param {number[]} vector */
function inWholeNumbers(vector) {
  const largest = Math.max(...vector.map(Math.abs));
  return vector.map((element) => Math.round(element / largest * 127) || 0);
}

// Answers.

/** @param {any} page @returns {Answer[]} */
function answersOf({ result, meta }) {
  return result.answers.map((/** @type {any} */ answer) => {
    const more = meta.more_claims?.find((/** @type {any} */ { subject, predicate }) =>
      subject === answer.subject && predicate === answer.predicate
    );
    return { ...withValues(answer), ...(more && { claims_from: more.claims_from }) };
  });
}

/** @param {any} page of a query without a lens @returns {HistoryClaim[]} */
function historyOf({ result }) {
  return result.answers.flatMap((/** @type {any} */ answer) => {
    const { subject, predicate, candidates, excluded } = answer;
    const counting = candidates.map((/** @type {any} */ claim) => ({ claim }));
    return [...counting, ...excluded].map(({ claim, reason = "counts", explanation = "" }) => (
      { ...claim, subject, predicate, value: valueOf(claim), state: reason, why_not: explanation }
    ));
  });
}

/** @param {any} answer @returns {Conflict} */
function conflictOf({ conflict: { score, kind, severity, values }, ...answer }) {
  const positions = values.map((/** @type {any} */ one) => ({ ...one, value: valueOf(one) }));
  return { ...answer, score: score ?? 0, kind, severity, positions };
}

/** The flag is not enumerable, so the hits stay a plain list to whatever compares or walks them.
 * @param {Hit[]} hits @param {boolean} isBehind */
function hitsOf(hits, isBehind) {
  return /** @type {Hits} */ (Object.defineProperty(hits, "index_behind", { value: isBehind }));
}

/** Why a page may lack claims.
 * @param {any} meta */
function* warningsOf(meta) {
  for (const name of meta.too_many_names ?? []) {
    yield `the aliases of ${name} are too many to follow`;
  }
  for (const { subject, predicate } of meta.abridged ?? []) {
    yield `only the newest claims on ${subject} ${predicate} count`;
  }
}

/** The claims that count in an answer.
 * @param {any} answer @returns {any[]} */
function claimsOf(answer) {
  return [answer?.winner ?? [], answer?.beside ?? [], answer?.runners_up ?? []].flat();
}

/** Whether any claim counts in an answer, with a lens or without.
 * @param {any} answer */
function hasClaims(answer) {
  return !answer.runners_up || claimsOf(answer).length > 0;
}

/** The claims that hold, those of a list in its order.
 * @param {any} answer @returns {any[]} */
function heldIn(answer) {
  return answer?.winner ? answer.held ?? [answer.winner, ...answer.beside ?? []] : [];
}

/** Adds `value` and `list` to an answer.
 * @param {any} answer */
function withValues(answer) {
  const held = heldIn(answer);
  for (const claim of answer.runners_up ?? []) {
    // Lens version 4 names no stances, and lets only equal values agree.
    const isEqual = (/** @type {any} */ { object }) =>
      canonical(object) === canonical(claim.object);
    claim.stance ??= held.some(isEqual) ? "supporting" : "opposing";
  }
  const value = answer.winner ? valueOf(answer.winner) : undefined;
  return { ...answer, value, list: held.map(valueOf) };
}

/** @param {string} one @param {string} other stamps, `<ms>.<counter>` */
function byStamp(one, other) {
  return one.localeCompare(other, "en", { numeric: true });
}

/** When a claim was made: an addition without a mark has the timestamp of its list.
 * @param {any} claim */
function saidAt(claim) {
  return Number(claim.meta?.added) || claim.timestamp;
}

/** @param {any} claim @returns {Value} */
function valueOf({ object }) {
  return object.type === "Reference" ? { subject: object.value } : object.value;
}

// The form of records.

/** @typedef {(value: any, field: string) => void} Check It throws what is wrong with a value. */

const [BODY_BYTES_MAX, SOURCE_BYTES_MAX, AUTHORS_MAX] = [131_072, 1_258_291, 16];
const [SUBJECT, PREDICATE, BRIEF, ID] = [name(1024), name(256), text(1024), hex(64)];
const VECTOR = list(number((element) => Math.fround(element) === element, "a 32-bit float"), 4096);
const CLASS = word("regulatory", "clinical", "observational", "expert", "community", "anecdotal");
const TIME = number(
  (time) => Number.isSafeInteger(time) && time >= 0,
  "whole milliseconds since the Unix epoch",
);
const VALID_TIME = number(
  (time) => Number.isSafeInteger(time) && time >= -DAYS_BEFORE_1970 * DAY_MS,
  "whole milliseconds since the Unix epoch, from the year 0",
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
    "vector?": VECTOR,
    "valid_from?": VALID_TIME,
    "valid_to?": VALID_TIME,
    "meta?": checkMeta,
  },
  vote: {
    subject: SUBJECT,
    target: ID,
    weight: number((weight) => Math.abs(weight) <= 1, "a number from -1 to 1"),
  },
  alias: { from: SUBJECT, to: SUBJECT },
  retraction: { target: ID, "subject?": SUBJECT, reason: BRIEF, "quarantine?": typed("boolean") },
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
  distinct_subjects: { from: SUBJECT, to: SUBJECT },
  distinct_predicates: { from: PREDICATE, to: PREDICATE },
  key_link: {
    change: word("join", "retire", "revoke", "undo"),
    identity: ID,
    key: ID,
    "link?": ID,
  },
  predicate_rule: {
    predicate: PREDICATE,
    "prefix?": SUBJECT,
    "sources?": list(ID, 64),
    "fallback?": word("newest", "largest", "smallest", "longest"),
    "order?": word("strict"),
    "synonyms?": list(list(BRIEF, Infinity), Infinity),
    "together?": list(PREDICATE, 7),
  },
  edition: {
    date: COUNT,
    "prefix?": SUBJECT,
    "source_hash?": ID,
    predicates: list(PREDICATE, Infinity),
    periods: list(() => {}, Infinity),
    "except?": list(() => {}, 4096),
  },
  import: { name: BRIEF, file: BRIEF, sequence: COUNT, "input?": BRIEF },
  table_edition: {
    import: ID,
    sequence: COUNT,
    table: BRIEF,
    "follows?": BRIEF,
    "prefixes?": list(SUBJECT, 32),
    dating: word("dated", "undated", "per_claim"),
    "date?": COUNT,
    "source_hash?": ID,
    "adopts_until?": COUNT,
    keeping: word("listed", "scope", "added"),
    pruning: word("listed", "scope", "prefixes"),
    contents: BRIEF,
    signed: COUNT,
    "earliest?": COUNT,
    part: COUNT,
    part_count: COUNT,
    "predicates?": list(PREDICATE, Infinity),
    "periods?": list(() => {}, Infinity),
    "kept?": list(BRIEF, Infinity),
    "lacking?": list(BRIEF, Infinity),
    "ended?": list(BRIEF, Infinity),
    "replacing?": word("listed"),
    "replaced?": list(BRIEF, Infinity),
  },
  imported_records: {
    import: ID,
    "prefixes?": list(SUBJECT, 32),
    part: COUNT,
    part_count: COUNT,
    "claim_ids?": list(ID, 1000),
    "edition_ids?": list(ID, 1000),
  },
  embedding: { model: name(256), subject: SUBJECT, target: ID, vector: VECTOR },
  merge_start: { prefix: SUBJECT },
  merge_aliases: { prefix: SUBJECT, aliases: list(ID, 1024) },
  merge_run: {
    prefix: SUBJECT,
    editions: BRIEF,
    "fingerprint?": BRIEF,
    claim_time: COUNT,
    basis: BRIEF,
    joined: list(COUNT, Infinity),
    keyed: COUNT,
    doubtful: COUNT,
    "pairs?": list(list(SUBJECT, 2), Infinity),
    "columns?": list(PREDICATE, Infinity),
  },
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
  "v?": typed("number"),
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
  // Version 2 says that a small bound is a time, and not the number of a day before 1970.
  const first = body.valid_from ?? body.valid_to;
  const versions = first >= 0 && first <= DAYS_BEFORE_1970 ? [1, 2] : [1];
  must(versions.includes(body.v ?? 1), "unknown_value", "v", versions.join(" or "));
  must(!(body.valid_to <= body.valid_from), "out_of_range", "valid_to", "a time after valid_from");
  must(body.quarantine !== false, "unknown_value", "quarantine", "true, or no such field");
  must(!body.quarantine || body.subject, "missing_field", "subject", "that of the target");
  must(!body.from || body.from !== body.to, "not_distinct", "to", "another name than `from`");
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
  must(pairs.filter(([key]) => !MARKS.includes(key)).length <= 32, "too_large", field, expected);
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
        "only fields of this record kind, and no null",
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

/**
 * Signs claims and asks StemeDB, in browsers and in Node.js from version 20 on, without other packages.
 *
 *     import { AgentKey, Memory } from "./stemedb.js";
 *     const memory = new Memory(["http://127.0.0.1:18180"], await AgentKey.create());
 *     await memory.say("project://x", "deadline", "2027-01-15");
 *     const answer = await memory.ask("project://x", "deadline");
 *     console.log(answer.winner.object.value, answer.explanation);
 *
 * @module
 */

/** What is signed begins so, and ends with the 32 bytes of the record's id. */
const SIGNED_FIRST = new TextEncoder().encode("stemedb-v1-sign:");
/** What stands before the 32 bytes of a secret key in PKCS #8 (RFC 8410), which WebCrypto reads. */
const PKCS8_FIRST = bytesOf("302e020100300506032b657004220420");
const TRIES_MAX = 6;
const FIRST_PAUSE_MS = 100;
const DEADLINE_MS = 30_000;

/**
 * @typedef {string | number | boolean | Date | { subject: string }} Value
 *   A date becomes a text, and `{ subject }` a reference.
 * @typedef {{ agent_id: string, signature: string }} Signature
 * @typedef {Record<string, unknown>} Body What a record says: an envelope without its signatures.
 */

/** A node refused a request, or answered none. `problem` is its problem document (RFC 9457). */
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

  /** @private */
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
    if (!/^[0-9a-f]{64}$/.test(seed)) throw new TypeError("the seed of a key has 64 lower-case hex digits");
    const packed = joined([PKCS8_FIRST, bytesOf(seed)]);
    const readable = await crypto.subtle.importKey("pkcs8", packed, "Ed25519", true, ["sign"]);
    const { x } = await crypto.subtle.exportKey("jwk", readable);
    const id = atob(x.replaceAll("-", "+").replaceAll("_", "/"));
    const secret = await crypto.subtle.importKey("pkcs8", packed, "Ed25519", false, ["sign"]);
    return new AgentKey(secret, hexOf(Uint8Array.from(id, (character) => character.charCodeAt(0))));
  }

  /** @param {Uint8Array} bytes @returns {Promise<string>} the signature, 128 hex digits */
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
    const names = Object.keys(value).filter((name) => value[name] !== undefined);
    return `{${names.sort().map((name) => `${canonical(name)}:${canonical(value[name])}`).join(",")}}`;
  }
  if (typeof value === "number" && !Number.isFinite(value)) throw new TypeError(`${value} is no JSON`);
  if (typeof value === "string" && /\p{Surrogate}/u.test(value)) throw new TypeError("half a character is no text");
  const text = JSON.stringify(value);
  if (text === undefined) throw new TypeError(`${typeof value} is no JSON`);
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
 * @param {AgentKey[]} keys
 * @returns {Promise<Body & { authors: string[], signatures: Signature[] }>}
 */
export async function sign(body, ...keys) {
  const authors = [...keys].sort((one, other) => (one.id < other.id ? -1 : 1));
  const whole = { ...body, authors: authors.map((key) => key.id) };
  const signed = joined([SIGNED_FIRST, bytesOf(recordId(whole))]);
  const signatures = authors.map(async (key) => ({ agent_id: key.id, signature: await key.sign(signed) }));
  return { ...whole, signatures: await Promise.all(signatures) };
}

/** What an agent knows and says, on the nodes of one cluster. */
export class Memory {
  #nodes;
  #key;
  #accessKey;
  /** The time of the last record on each question, while the clock has not passed `#latest`. */
  #said = new Map();
  #latest = 0;

  /**
   * @param {string | string[]} nodes addresses like `http://127.0.0.1:18180`; the next one is asked where one fails
   * @param {AgentKey} key
   * @param {{ accessKey?: string }} [options] the access key of a cluster that asks for one
   */
  constructor(nodes, key, { accessKey } = {}) {
    this.#nodes = [nodes].flat().map((node) => node.replace(/\/+$/, ""));
    this.#key = key;
    this.#accessKey = accessKey;
  }

  /**
   * Says what holds, in place of what this agent said before.
   *
   * @param {string} subject
   * @param {string} predicate
   * @param {Value} value
   * @param {Body} [more] other fields of the claim, such as `confidence` and `source_class`
   * @returns {Promise<string>} the id of the claim
   */
  async say(subject, predicate, value, more = {}) {
    return this.#write("/v1/assert", {
      kind: "assertion",
      subject: subject.normalize(),
      predicate: predicate.normalize(),
      object: objectOf(value),
      confidence: 0.5,
      source_class: "community",
      lifecycle: "proposed",
      ...more,
    });
  }

  /**
   * What holds, who says so, why it won, and what it overruled. Nothing if nobody claims anything.
   *
   * @param {string} subject
   * @param {string} predicate
   * @param {Record<string, string | number>} [terms] of `GET /v1/query`, such as `lens` and `as_of`
   * @returns {Promise<any>}
   */
  async ask(subject, predicate, terms = {}) {
    const query = new URLSearchParams({ subject: subject.normalize(), predicate: predicate.normalize() });
    for (const [name, value] of Object.entries(terms)) query.set(name, String(value));
    return (await this.#request(`/v1/query?${query}`)).result.answers[0];
  }

  /**
   * Questions by the words of their claims, each with its answer, the best first.
   *
   * @param {string} words
   * @param {Record<string, string | number>} [terms] of `GET /v1/search`
   * @returns {Promise<any[]>}
   */
  async search(words, terms = {}) {
    const query = new URLSearchParams({ q: words });
    for (const [name, value] of Object.entries(terms)) query.set(name, String(value));
    return (await this.#request(`/v1/search?${query}`)).result.hits;
  }

  /**
   * Takes back a claim of this agent.
   *
   * @param {string} claim its id
   * @param {string} subject what the claim is about
   * @param {string} [reason]
   * @returns {Promise<string>} the id of the retraction
   */
  async retract(claim, subject, reason = "") {
    return this.#write("/v1/retract", { kind: "retraction", target: claim, subject: subject.normalize(), reason });
  }

  async #write(path, body) {
    const envelope = await sign({ v: 1, timestamp: this.#moment(body), ...body }, this.#key);
    // A record has the same id each time, so it may be sent again.
    return (await this.#request(path, JSON.stringify(envelope))).id;
  }

  /** Of two claims on a question the later one counts, also if both are of one millisecond. */
  #moment({ subject, predicate }) {
    const [now, question] = [Date.now(), JSON.stringify([subject, predicate])];
    if (now > this.#latest) this.#said.clear();
    const moment = Math.max(now, (this.#said.get(question) ?? 0) + 1);
    this.#said.set(question, moment);
    this.#latest = Math.max(moment, this.#latest);
    return moment;
  }

  /** @returns {Promise<any>} */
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
        failure = new StemeError(answer.detail ?? answer.title ?? `${node} answered ${response.status}`, answer);
        if (response.status < 500 && response.status !== 429) throw failure;
        const asked = Number(response.headers.get("retry-after")) * 1000;
        pause = response.status === 429 ? Math.max(pause, asked) : pause;
      } catch (error) {
        if (error === failure) throw error;
        failure = new StemeError(`${node} does not answer: ${error.cause?.message ?? error.message}`);
      }
      // Another request may have moved on already.
      if (this.#nodes[0] === node) this.#nodes.push(this.#nodes.shift());
      await new Promise((resolve) => setTimeout(resolve, pause * (0.5 + Math.random() / 2)));
    }
    throw failure;
  }
}

/** @param {Value} value */
function objectOf(value) {
  if (value instanceof Date) return { type: "Text", value: value.toISOString() };
  if (typeof value === "string") return { type: "Text", value: value.normalize() };
  if (typeof value === "number") return { type: "Number", value };
  if (typeof value === "boolean") return { type: "Boolean", value };
  return { type: "Reference", value: value.subject.normalize() };
}

// BLAKE3, as its specification describes it: https://github.com/BLAKE3-team/BLAKE3-specs

const FIRST_STATE = [
  0x6a09e667, 0xbb67ae85, 0x3c6ef372, 0xa54ff53a, 0x510e527f, 0x9b05688c, 0x1f83d9ab, 0x5be0cd19,
];
const NEXT_WORDS = [2, 6, 3, 10, 7, 0, 4, 13, 1, 11, 12, 5, 9, 14, 15, 8];
const MIXED = [
  [0, 4, 8, 12], [1, 5, 9, 13], [2, 6, 10, 14], [3, 7, 11, 15],
  [0, 5, 10, 15], [1, 6, 11, 12], [2, 7, 8, 13], [3, 4, 9, 14],
];
const [CHUNK_START, CHUNK_END, PARENT, ROOT] = [1, 2, 4, 8];
const [BLOCK_BYTES, CHUNK_BYTES, ROUNDS] = [64, 1024, 7];

/** @param {Uint8Array} bytes @returns {Uint8Array} 32 bytes */
export function blake3(bytes) {
  const out = new DataView(new ArrayBuffer(32));
  hashed(bytes, 0, ROOT).forEach((word, at) => out.setUint32(at * 4, word, true));
  return new Uint8Array(out.buffer);
}

/** The eight words of a part of the input that begins with a chunk's number. */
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

function compressed(chained, words, chunk, length, flags) {
  const state = Uint32Array.of(...chained, ...FIRST_STATE.slice(0, 4), chunk, chunk / 2 ** 32, length, flags);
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
  return Uint8Array.from({ length: hex.length / 2 }, (_, at) => parseInt(hex.slice(at * 2, at * 2 + 2), 16));
}

/** @param {Uint8Array} bytes */
function hexOf(bytes) {
  return Array.from(bytes, (byte) => byte.toString(16).padStart(2, "0")).join("");
}

/** @param {Uint8Array[]} parts */
function joined(parts) {
  return Uint8Array.from(parts.flatMap((part) => [...part]));
}

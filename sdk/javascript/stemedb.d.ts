/** The types of `stemedb.js`. `check_types.ts` checks the module against them. */

/** A date becomes a text, and `{ subject }` a reference. */
export type Value = string | number | boolean | Date | { subject: string };
/** A date, ISO 8601 text, or milliseconds since the Unix epoch. */
export type Time = Date | string | number;
/** Parameters of a query or a search, such as `lens` and `as_of`. */
export type Terms = Record<string, string | number | boolean | Date | undefined>;
/** What a record says: an envelope without its signatures. */
export type Body = Record<string, unknown>;
type Bytes = Uint8Array<ArrayBuffer>;

/** The optional fields of a claim. */
export interface Fields extends Body {
  confidence?: number;
  timestamp?: Time;
  valid_from?: Time;
  valid_to?: Time;
  meta?: Record<string, string>;
}

export interface Claim {
  id: string;
  object: { type: "Text" | "Number" | "Boolean" | "Reference"; value: string | number | boolean };
  authors: string[];
  confidence: number;
  timestamp: number;
  received_at: string;
  stance?: "supporting" | "opposing";
  unit?: string;
  meta?: Record<string, string>;
}

export interface HistoryClaim extends Claim {
  subject: string;
  predicate: string;
  value: Value;
  /** `counts`, or what became of it: `outdated`, `retracted` and others. */
  state: string;
  why_not: string;
}

export interface Answer {
  subject: string;
  predicate: string;
  /** The winner's value. */
  value: Value | undefined;
  /** All values that hold, those of a list in its order. */
  list: Value[];
  winner: Claim | null;
  beside: Claim[];
  runners_up: Claim[];
  excluded: { claim: Claim; reason: string; explanation: string }[];
  explanation: string;
  confidence: number | null;
  /** The other fields of `GET /v1/query`. */
  [field: string]: unknown;
}

export interface Hit {
  answer: Answer;
  /** The id of the claim that matched, which may be overruled. */
  claim: string;
  score: number;
  guessed?: boolean;
}

export interface Receipt {
  id: string;
  ids: string[];
  /** Whether all that was said holds now; `undefined` if that could not be read. */
  holds: boolean | undefined;
  /** The answer after the write: who holds what. */
  answer: Answer | undefined;
}

export class StemeError extends Error {
  constructor(message: string, problem?: Record<string, unknown>);
  /** The problem document (RFC 9457), with `code` and `field`. */
  problem: Record<string, unknown> | undefined;
}

export interface AgentKey {
  /** The public key, 64 hex digits. */
  id: string;
  sign(bytes: Bytes): Promise<string>;
}
export const AgentKey: { newSeed(): string; create(seed?: string): Promise<AgentKey> };

export class Memory {
  constructor(nodes: string | string[], key: AgentKey, options?: { accessKey?: string });
  /** Replaces what this agent said before. Returns the id of the claim, or of a list's first. */
  say(
    subject: string,
    predicate: string,
    value: Value | readonly Value[],
    more?: Fields,
  ): Promise<string>;
  /** Like `say`, and then reads whether the claim holds. */
  write(
    subject: string,
    predicate: string,
    value: Value | readonly Value[],
    more?: Fields,
  ): Promise<Receipt>;
  /** Appends values to this agent's list, unless they are in it. */
  add(
    subject: string,
    predicate: string,
    value: Value | readonly Value[],
    more?: Fields,
  ): Promise<Receipt>;
  /** Takes values out of this agent's list. Returns how many were in it. */
  remove(subject: string, predicate: string, value: Value | readonly Value[]): Promise<number>;
  /** Retracts this agent's claims. Returns how many. */
  forget(
    subject: string,
    predicate?: string,
    value?: Value | readonly Value[],
    options?: { reason?: string },
  ): Promise<number>;
  /** Retracts one claim. Throws with the code `no_effect` if that changes nothing. */
  retract(claim: string, subject: string, reason?: string): Promise<string>;
  ask(subject: string, predicate: string, terms?: Terms): Promise<Answer | undefined>;
  /** All that was ever said, the latest first. */
  history(subject: string, predicate?: string, terms?: Terms): Promise<HistoryClaim[]>;
  search(words: string, terms?: Terms): Promise<Hit[]>;
}

export function canonical(value: unknown): string;
export function recordId(body: Body): string;
export function sign(
  body: Body,
  ...keys: AgentKey[]
): Promise<Body & { authors: string[]; signatures: { agent_id: string; signature: string }[] }>;
export function verify(envelope: string | object, kind?: string): Promise<string>;
export function signatureHolds(key: Bytes, message: Bytes, signature: Bytes): Promise<boolean>;
export function blake3(bytes: Uint8Array): Uint8Array;

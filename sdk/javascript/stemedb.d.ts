/** The types of `stemedb.js`. `check_types.ts` checks the module against them. */

/** A date becomes a text, and `{ subject }` a reference. */
export type Value = string | number | boolean | Date | { subject: string };
export type Values = Value | readonly Value[];
/** A date, ISO 8601 text, or milliseconds since the Unix epoch. */
export type Time = Date | string | number;
/** Parameters of a query or a search, such as `lens`, `as_of` and `aliases: "ignore"`. */
export type Terms = Record<string, string | number | boolean | Date | undefined>;
/** What a record says: an envelope without its signatures. */
export type Body = Record<string, unknown>;
type Bytes = Uint8Array<ArrayBuffer>;

/** A period of validity, with times in milliseconds that are negative before 1970. */
export interface Period {
  label: string;
  valid_from?: number;
  valid_to?: number;
  /** A moment in it, as `ask` takes one. */
  valid_at: string;
}

export interface ActTerms {
  /** Like `"1950"` or `"all"`, or one that a node named. With `null`, `say` assumes none. */
  period?: string | Period | null;
  /** That of a number, or one for each value. */
  unit?: string | readonly (string | undefined)[];
  reason?: string;
  aliases?: "follow" | "ignore";
}

/** The optional fields of a claim. */
export interface Fields extends ActTerms, Body {
  confidence?: number;
  timestamp?: Time;
  valid_from?: Time;
  valid_to?: Time;
  meta?: Record<string, string>;
  /** The text to embed, or one for each value, if not the claim itself. Empty for no vector. */
  meaning?: string | readonly string[];
  /** With `false`, no model ever sees the claim. */
  index?: boolean;
}

/** The options for an OpenAI-compatible embeddings service, like `http://127.0.0.1:11434/v1`. */
export function embeddingService(
  address: string,
  model: string,
  options?: { apiKey?: string; timeoutMs?: number; similarity?: number },
): {
  embed: (text: string) => Promise<number[]>;
  embedPatiently: (text: string) => Promise<number[]>;
  model: string;
  similarity?: number;
};

export interface MemoryOptions {
  /** That of a cluster that asks for one. */
  accessKey?: string;
  /** What writes wait for, in place of the cluster's setting. */
  ack?: "zones" | "local" | "1" | "all";
  /** Makes the vector of a text. Without `model`, all agents must use the same function. */
  embed?: (text: string) => ArrayLike<number> | Promise<ArrayLike<number>>;
  /** Takes the place of `embed` in `embedMissing`, which may wait for minutes. */
  embedPatiently?: MemoryOptions["embed"];
  /** The least cosine at which a search finds a claim by its meaning; 0.3 unless given. */
  similarity?: number;
  /** Names the model behind `embed`. Its vectors are compared with no others. */
  model?: string;
  /** Is told why an answer may lack claims, or a retraction has no effect; else the console is. */
  onWarning?: (text: string) => void;
}

export interface FeedOptions {
  /** A time, a claim's `received_at`, `"start"` for everything, or `"now"`: the first read. */
  start?: Time;
  /** With `false` it ends when all is told. */
  follow?: boolean;
  /** Ends it, also while it waits. */
  signal?: AbortSignal;
  /** The other parameters of `GET /v1/feed`, such as `predicate`. */
  [term: string]: Terms[string] | AbortSignal;
}

export interface Claim {
  id: string;
  object: { type: "Text" | "Number" | "Boolean" | "Reference"; value: string | number | boolean };
  authors: string[];
  /** The keys that signed the claim, if they are other keys of its authors. */
  signed_by?: string[];
  confidence: number;
  timestamp: number;
  received_at: string;
  stance?: "supporting" | "opposing";
  unit?: string;
  period?: Period;
  valid_from?: number;
  valid_to?: number;
  meta?: Record<string, string>;
  /** The subject as the claim names it, if that is an alias of the answer's. */
  stated_subject?: string;
  /** The same for the predicate. */
  stated_predicate?: string;
}

export interface FeedClaim extends Claim {
  subject: string;
  predicate: string;
  value: Value;
}

export interface HistoryClaim extends FeedClaim {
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
  /** In a timeline or a search, when it holds; none for the answer of the undated claims. */
  period?: Period;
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
  /** Whether the match rests on a prefix or a misspelling. */
  guessed?: boolean;
  /** With a vector, its cosine with that of the claim. */
  similarity?: number;
}

export interface Hits extends Array<Hit> {
  /** Whether the search may lack the latest claims. */
  readonly index_behind: boolean;
}

/** A question on which agents disagree. */
export interface Conflict {
  subject: string;
  predicate: string;
  /** From 0, all state the same, to 1. */
  score: number;
  /** By which conflicts are ordered, the largest first. */
  severity: number;
  period?: Period;
  kind: "substance" | "near_numbers" | "spelling" | undefined;
  positions: { value: Value; share: number | null; claims: Claim[] }[];
  /** The other fields of `GET /v1/skeptic`, such as a curator's `decision`. */
  [field: string]: unknown;
}

export interface Retraction {
  id: string;
  /** Whether it takes its target back; `undefined` if the node does not tell. */
  counts: boolean | undefined;
  explanation: string;
}

export interface Receipt {
  id: string;
  ids: string[];
  /** When the cluster took it: `as_of` takes this. */
  received_at: string;
  /** Where the copies are; absent with one zone, or if nothing was written. */
  ack?: "zones" | "local" | "nodes";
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
  constructor(nodes: string | string[], key: AgentKey, options?: MemoryOptions);
  /** One token for all writes so far; empty before the first. */
  readonly writeToken: string;
  /** Has later reads also show the writes of another memory, by its `writeToken`. */
  addWriteToken(token: string): void;
  /** Replaces what this agent said before. Returns the id of the claim, or of a list's first. */
  say(subject: string, predicate: string, value: Values, more?: Fields): Promise<string>;
  /** Like `say`, and then reads whether the claim holds. */
  write(subject: string, predicate: string, value: Values, more?: Fields): Promise<Receipt>;
  /** Like `write`, but it refuses to guess the `period`, and ends all of the earlier values. */
  correct(subject: string, predicate: string, value: Values, more?: Fields): Promise<Receipt>;
  /** Settles a question as a curator, for one `period` or for `"all"`. */
  decide(
    subject: string,
    predicate: string,
    value: Values,
    more: Fields & { reason: string },
  ): Promise<Receipt>;
  /** Appends values to this agent's list, unless they are in it. */
  add(subject: string, predicate: string, value: Values, more?: Fields): Promise<Receipt>;
  /** Takes values out of this agent's list. Returns how many were in it. */
  remove(subject: string, predicate: string, value: Values, terms?: ActTerms): Promise<number>;
  /** Makes this agent's values stop holding `on` a day, or else now. Returns how many claims. */
  end(
    subject: string,
    predicate: string,
    value?: Values,
    terms?: Omit<ActTerms, "period"> & { on?: Time },
  ): Promise<number>;
  /** Retracts this agent's claims. Returns how many. */
  forget(subject: string, predicate?: string, value?: Values, terms?: ActTerms): Promise<number>;
  /** Retracts one claim, and warns if that has no effect. Returns the id of the retraction. */
  retract(claim: string, subject: string, reason?: string): Promise<string>;
  /** Like `retract`, and returns whether the retraction counts. */
  withdraw(claim: string, subject: string, reason?: string): Promise<Retraction>;
  /** What holds; `undefined` if no claim counts. */
  ask(subject: string, predicate: string, terms?: Terms): Promise<Answer | undefined>;
  /** The answer of each period in the order of time, after that of the undated claims. */
  timeline(subject: string, predicate: string, terms?: Terms): Promise<Answer[]>;
  /** All that is known of a subject. */
  about(subject: string, terms?: Terms): Promise<Answer[]>;
  /** All that is known under a prefix. `user://1` matches `user://12` only with `partial`. */
  known(prefix?: string, terms?: Terms): AsyncGenerator<Answer, void>;
  /** All that is known of the subjects that end in these path segments, like `tls/verify`. */
  endingIn(tail: string, terms?: Terms): AsyncGenerator<Answer, void>;
  /** The values that hold. `terms` are `columns`, `where`, `order` and others of `/v1/table`. */
  table(prefix?: string, terms?: Terms): AsyncGenerator<Row, void>;
  /** How many rows the table has; with `group`, also for each value of that column. */
  count(prefix?: string, terms?: Terms): Promise<RowCounts>;
  /** All that was ever said, the latest first. */
  history(subject: string, predicate?: string, terms?: Terms): Promise<HistoryClaim[]>;
  /** The open questions on which agents disagree, conflicts of substance first. */
  contested(prefix?: string, terms?: Terms): Promise<Conflict[]>;
  /** Questions by the words of their claims, and with `embed` also by meaning. */
  search(words: string, terms?: Terms): Promise<Hits>;
  /** Questions by what their claims mean, the nearest first. A text needs `embed`. */
  similar(text: string | ArrayLike<number>, terms?: Terms): Promise<Hits>;
  /** Adds a vector to each claim that has none of `model`, and returns their number. */
  embedMissing(prefix?: string, options?: { partial?: boolean }): Promise<number>;
  /** Each claim as it comes, verified, also while nodes fail. */
  feed(prefix?: string, options?: FeedOptions): AsyncGenerator<FeedClaim, void>;
  /** The time of the cluster, as `as_of` and `feed` take it. */
  now(): Promise<string>;
}

export function canonical(value: unknown): string;
export function recordId(body: Body): string;
/** One write token for the writes of several. */
export function joinTokens(...tokens: (string | undefined)[]): string;
/** The local time zone, as the header `stemedb-time-zone` takes it. */
export function localZone(): string;
export function sign(
  body: Body,
  ...keys: AgentKey[]
): Promise<Body & { authors: string[]; signatures: { agent_id: string; signature: string }[] }>;
export function verify(envelope: string | object, kind?: string): Promise<string>;
export function signatureHolds(key: Bytes, message: Bytes, signature: Bytes): Promise<boolean>;
export function blake3(bytes: Uint8Array): Uint8Array;

/** What holds of a subject in one period, by predicate. */
export interface Row {
  subject: string;
  period?: Period;
  cells: Record<string, Cell | undefined>;
}

/** `contested` needs the term `marks`, and `sources` the term of its name. */
export interface Cell {
  value: string | number | boolean | (string | number | boolean)[];
  unit?: string;
  /** Of each value, if they differ. */
  units?: string[];
  reference?: boolean;
  undated?: boolean;
  tie?: boolean;
  contested?: boolean;
  /** A curator decided the value, and the sources have changed since. */
  sources_changed?: boolean;
  sources?: string[];
  sources_left_out?: number;
}

/** The most frequent values come first. */
export interface RowCounts {
  rows: number;
  /** How many of these rows have a period, which may be over. */
  dated?: number;
  groups: { value: string | number | boolean | null; unit?: string; rows: number }[];
  groups_left_out: number;
}

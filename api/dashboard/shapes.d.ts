/** What the dashboard reads of the API's answers. `/docs` on any node describes all fields. */

import type { Period } from "../../sdk/javascript/stemedb.d.ts";

export type { Period };
export type Terms = Record<string, string | number | boolean | null | undefined>;
export type Child = Node | string | number | false | null | undefined | Child[];
type Tagged<Tag> = Tag extends keyof HTMLElementTagNameMap ? HTMLElementTagNameMap[Tag] : never;
/** The element that a selector like `a.button` makes. */
export type ElementOf<Selector> = Selector extends `${infer Tag}.${string}` ? Tagged<Tag>
  : Tagged<Selector>;

export interface Access {
  open: boolean;
  key: string | null;
  read: string[];
  write: string[];
  rights: string[];
  curates: string[];
}

export interface Question {
  subject: string;
  predicate: string;
  valid_at?: string;
}

export type Dated = Question & { period?: Period };

export interface ClaimObject {
  type: string;
  value: string | number | boolean;
}

export interface Stated {
  object: ClaimObject;
  unit?: string;
}

export interface Reliability {
  right: number;
  of: number;
  checked?: { right: number; of: number };
  weight: number;
}

export interface Claim extends Stated {
  id: string;
  authors: string[];
  timestamp: number;
  source_hash?: string;
  cites?: boolean;
  addition?: boolean;
  period?: Period;
  effective_tier: string;
  confidence: number;
  weight?: number;
  value_row?: number;
  reliability?: Reliability;
  votes?: { weight: number; voters: number };
  meta?: Record<string, string>;
}

export interface ValueRow extends Stated {
  stance: "winner" | "beside" | "opposed";
  variants?: ClaimObject[];
  variant_units?: string[];
  sources: number;
  share?: number;
}

export interface Excluded {
  reason: string;
  explanation: string;
  retraction_reason?: string;
  claim: Claim;
}

/** The answer of a lens that picks a winner. */
export interface Answer extends Dated {
  lens?: string;
  winner?: Claim | null;
  beside?: Claim[];
  held?: Claim[];
  runners_up?: Claim[];
  excluded: Excluded[];
  more_excluded?: boolean;
  reason?: string;
  explanation?: string;
  confidence?: number;
  confidence_kind?: string;
  conflict_kind?: string;
  tie?: boolean;
  rule?: string;
  supporting?: number;
  opposing?: number;
  values?: ValueRow[];
  decision?: { id: string; reason: string; challenged: boolean; sources_changed?: boolean };
}

export interface RuleTerms {
  predicate: string;
  prefix?: string;
  sources?: string[];
  fallback?: string;
  order?: string;
  synonyms?: string[][];
  together?: string[];
}

export interface Rule extends RuleTerms {
  id: string;
  timestamp: number;
  shadowed_by?: string;
}

export interface Position extends Stated {
  variants?: ClaimObject[];
  authors: string[];
  claims: Claim[];
}

export interface Statement {
  values: Stated[];
  values_left_out?: number;
  ordered?: boolean;
  share: number;
}

/** What a curator may pick, and who states it. */
export type Choice = Statement & { who: string; tier: string; isChosen: boolean; isList?: boolean };

/** An answer in short. */
export interface Held {
  values: ClaimObject[];
  unit?: string;
  units?: string[];
  explanation?: string;
}

export interface Dispute extends Dated {
  kind: string;
  other_periods: number;
  answer: { conflict: { values: Position[]; statements?: (Statement & { claims: string[] })[] } };
  holds: Held;
  values: ValueRow[];
  without?: Held;
}

export interface Step {
  as_of: string;
  changed: boolean;
  holds: Held;
  cause: "claim" | "retraction" | "other";
  claims: Claim[];
}

export interface Change extends Dated {
  kind: "new" | "changed" | "gone";
  before: Held;
  after: Held;
}

export interface Source {
  title: string;
  url?: string;
  source_class: string;
  has_namesakes?: boolean;
}

/** What names the authors and sources of an answer. */
export interface Meta {
  sources?: Record<string, Source>;
  agents?: Record<string, string>;
}

export interface Survey {
  complete: boolean;
  questions_checked: number;
  truncated: boolean;
}

export interface Author {
  agent_id: string;
  name?: string;
  source?: Source & { id: string };
  reliability?: Reliability;
  wins: number;
  ties: number;
  losses: number;
  decides: number;
  alone: number;
}

export interface Term {
  name: string;
  claims: number;
  title?: string;
}

/** A record of any kind, as it was signed. */
export interface Envelope extends Partial<Stated> {
  kind: string;
  authors: string[];
  timestamp: number;
  subject?: string;
  predicate?: string;
  source_hash?: string;
  confidence?: number;
  source_class?: string;
  title?: string;
  url?: string;
  reason?: string;
  weight?: number;
  from?: string;
  to?: string;
  meta?: Record<string, string>;
  signatures: { agent_id: string; signature: string }[];
}

export interface SignedRecord {
  id: string;
  received_at: string;
  envelope: Envelope;
  counts?: boolean;
}

export interface Trace {
  record: SignedRecord;
  ancestry: SignedRecord[];
  votes: SignedRecord[];
  votes_in_all: number;
  retractions: SignedRecord[];
  source: { id: string; record: SignedRecord | null; judgements: SignedRecord[] } | null;
}

export interface Receipt {
  id: string;
  effect?: { counts: boolean; explanation: string };
}

export interface Finding {
  severity: "note" | "needs_attention" | "refuses_traffic";
  code: string;
  node_id: string | null;
  what: string;
  meanwhile: string;
  remedy: string;
}

export interface NodeReport {
  node_id: string;
  name?: string;
  state: string;
  is_self: boolean;
  is_leader: boolean;
  is_voter: boolean;
  is_draining: boolean;
  addresses: { client: string };
  zone: string | null;
  homes: number;
  version: string | null;
  replication_lag_seconds: number | null;
  hints_pending: number | null;
}

export interface RepairPeer {
  node_id: string;
  state: string;
  records_wanted: number;
  records_moved: number;
  seconds_left: number | null;
}

export interface Key {
  name: string;
  state: string;
  scopes: string[];
  limits?: Record<string, number>;
  expires_at?: number;
}

export interface Cluster {
  status: {
    node_id: string;
    records: number;
    log_bytes: number;
    index_bytes: number;
    uptime_s: number;
    findings: Finding[];
    works: { homes: number; reads: number; writes: number } | null;
    cluster: {
      nodes: number;
      nodes_up: number;
      copies: number;
      is_open: boolean;
      under_replicated: { records: number; is_exact: boolean };
      survives?: { summary: string; zone_risk: string | null; remedy: string | null };
    } | null;
  };
  gauges: {
    claims_stored: number;
    requests_answered: number;
    disk_free_bytes: number | null;
    disk_size_bytes: number | null;
    backup_age_s: number | null;
    /** Behind a load balancer, a node of an earlier release may answer without the last three. */
    makes_backups?: boolean;
    queries?: { count: number; took_us: number };
    writes?: { count: number; took_us: number };
  };
  nodes: NodeReport[];
  repair: { is_paused: boolean; peers: RepairPeer[] } | null;
  keys: Key[] | null;
}

/** An entry of either audit log. */
export interface Audited {
  at: number;
  address: string;
  key?: string;
  question?: string;
  request?: string;
  status?: number;
  count?: number;
}

/** A row of the resolved table. */
export interface TableRow {
  subject: string;
  period?: Dated["period"];
  cells: Record<string, TableCell>;
}

export interface TableCell {
  value: ClaimObject["value"] | ClaimObject["value"][];
  unit?: string;
  units?: string[];
  tie?: boolean;
  contested?: boolean;
  decided_at?: number;
  sources_changed?: boolean;
}

export interface TableMeta {
  cursor: string | null;
  may_be_incomplete?: boolean;
  stale?: boolean;
  gaps?: { count: number; explanation: string }[];
  absent?: string[];
}

/** A record to retract. A gold standard, a rule or an alias has no subject. */
export interface Retractable {
  id: string;
  subject?: string;
}

export interface Decision extends Dated {
  holds: Held;
  decision: {
    kind: string;
    reason: string;
    curators: string[];
    challenged: boolean;
    sources_changed?: boolean;
  };
  decided_at: number;
  records: Retractable[];
}

export interface ReviewQuestion extends Dated {
  sample: string;
  basis?: string;
  list?: boolean;
  about?: Record<string, TableCell>;
  choices: Stated[][];
}

export interface Accuracy {
  estimate: number;
  low: number;
  high: number;
}

export interface Stratum {
  open: number;
  judged: number;
  right: number;
}

export interface Proposal {
  predicate: string;
  explanation: string;
  record: Record<string, unknown>;
}

export interface ReviewReply {
  result: {
    questions: ReviewQuestion[];
    questions_left_out: number;
    estimate: {
      accuracy?: Accuracy;
      contested: Stratum;
      uncontested: Stratum;
      decided: number;
      decided_left_out: number;
      earlier_judgements: number;
      lapsed_judgements: number;
    };
    advice: string;
    explanation: string;
    proposals: Proposal[];
  };
  meta: TableMeta;
}

//! The answer to a query.

use super::claim::{Claim, ClaimObject};
use super::lists::{HeldList, ShownStatement};
use super::period::ShownPeriod;
use super::values::{AnswerSupport, ShownDecision};
use model::AgentId;
use serde::{Deserialize, Serialize, Serializer};
use serde_json::json;
use std::borrow::Cow;
use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;
use utoipa::ToSchema;

/// An enum value as a string, such as a tier. Nodes borrow a static name; clients also accept names
/// added by later releases.
pub type Word = Cow<'static, str>;

/// A number that prints without a fraction if it is an integer, as in RFC 8785: `11051600`, not
/// `11051600.0`.
#[derive(Debug, Clone, Copy, PartialEq, Deserialize)]
pub struct Decimal(pub f64);

impl Decimal {
    /// Returns the number as an `f64`.
    pub fn get(self) -> f64 {
        self.0
    }

    /// Millionths as a decimal: 950,000 is 0.95. The quotient is the nearest double, so every
    /// machine prints the same.
    #[expect(clippy::cast_precision_loss, reason = "weights are far below 2^53")]
    pub fn of_millionths(millionths: u64) -> Self {
        Self(millionths as f64 / 1e6)
    }

    /// Converts millionths that may be negative to a decimal.
    #[expect(
        clippy::cast_precision_loss,
        reason = "sums of votes are far below 2^53"
    )]
    pub fn of_signed_millionths(millionths: i64) -> Self {
        Self(millionths as f64 / 1e6)
    }

    /// Converts a count to a decimal, without scaling.
    #[expect(clippy::cast_precision_loss, reason = "counts are far below 2^53")]
    pub fn of_count(count: u64) -> Self {
        Self(count as f64)
    }
}

impl Serialize for Decimal {
    #[expect(
        clippy::cast_possible_truncation,
        reason = "a whole number within 2^53"
    )]
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        if self.0.fract() == 0.0 && self.0.abs() <= 9_007_199_254_740_992.0 {
            serializer.serialize_i64(self.0 as i64)
        } else {
            serializer.serialize_f64(self.0)
        }
    }
}

impl fmt::Display for Decimal {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        json!(self).fmt(out)
    }
}

/// The resolved result of a query, and how it was produced.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct QueryAnswer<A = Answer> {
    /// The answers. They depend only on the records, so they are identical on every node for the
    /// same parameters and `as_of`.
    #[schema(value_type = QueryResult)]
    pub result: QueryResult<A>,
    /// How this node produced the result.
    pub meta: Meta,
}

/// One page of answers.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct QueryResult<A = Answer> {
    /// One answer per question, in ascending order of (subject, predicate); in a similarity search,
    /// the most similar first.
    #[schema(value_type = Vec<Answer>)]
    pub answers: Vec<A>,
}

/// How a node produced an answer.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct Meta {
    /// The requested lens. If none was requested: the lens of the answer if there is only one,
    /// otherwise the cluster's default.
    #[schema(value_type = String, examples("evidence"))]
    pub lens: Word,
    /// The version of the lens rules.
    pub lens_version: u32,
    /// The answer reflects the records accepted up to this time: `<ms>.<counter>`.
    #[schema(examples("1785000000000.0"))]
    pub as_of: String,
    /// The epoch of the placement table.
    pub placement_epoch: u64,
    /// How many copies of the data were read to answer the query.
    pub copies_consulted: u16,
    /// How stale the answer may be: it includes every write acknowledged longer ago than this, even
    /// if nodes were down in between. Null if unknown: the answering node has not been in sync with
    /// another owner since it came back, and could reach none.
    pub freshness_ms: Option<u64>,
    /// The stable time: `<ms>.<counter>`. With an `as_of` at or before it, the `result` of the same
    /// question never changes on any node, except that an erased claim is listed as erased. It
    /// trails the current time by a few seconds while all owners are up, and stops advancing while
    /// one is down. Null if unknown: an owner that answered has not compared its copy with every
    /// other owner since it came back.
    #[schema(examples("1784999997000.0"))]
    pub stable_at: Option<String>,
    /// Where the next page begins; null on the last page.
    pub cursor: Option<String>,
    /// Questions of this page that are not answered, because a claim on them is damaged on this
    /// node's disk.
    pub damaged: Vec<Unanswered>,
    /// True if a write named by the request's write token is unreachable, or if a node has lost
    /// records that this answer may depend on. A loss counts until it is repaired or accepted.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub may_be_incomplete: bool,
    /// True if the node lags behind the others, or if it or its zone is cut off from them. Writes
    /// from the last `freshness_ms` may be missing.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub stale: bool,
    /// Questions on this page with more claims than one answer can take: only their newest claims
    /// count.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub abridged: Vec<Abridged>,
    /// Questions on this page whose lists of claims were shortened by `claims` or by a limit of the
    /// node.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub more_claims: Vec<MoreClaims>,
    /// The names of the sources that claims on this page cite (`source_hash`), by id: the first
    /// hundred.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    #[schema(value_type = BTreeMap<String, NamedSource>)]
    pub sources: BTreeMap<String, Arc<NamedSource>>,
    /// With `names`, the self-declared names of the authors on this page, by id: the first hundred.
    /// Anybody can take any name.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub agents: BTreeMap<String, String>,
    /// If aliases were followed, the subject names that were searched for claims; the first is the
    /// requested one.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub names: Vec<String>,
    /// Subjects and predicates on this page whose aliases were not followed, because they have
    /// more than 256 names.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub too_many_names: Vec<String>,
    /// With `ranked`, the number of answers on all pages; omitted while the node is still ranking.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub total: Option<u64>,
}

/// The human-readable details of a source.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
#[schema(as = Source)]
pub struct NamedSource {
    /// The source's title.
    pub title: String,
    /// The source's URL.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub url: String,
    /// The tier of the source: no claim that cites it has a stronger one.
    #[schema(value_type = String, examples("expert"))]
    pub source_class: Word,
    /// True if several identities have sources of this title. Show the author's id beside it.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub has_namesakes: bool,
    /// The source's signers and their identities. Never serialised: the node uses them to decide
    /// who may see the name.
    #[serde(skip)]
    pub authors: Vec<AgentId>,
}

/// A question on which there are more claims than the answer shows.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct MoreClaims {
    /// The subject of the question.
    pub subject: String,
    /// The predicate of the question that has more claims than are shown.
    pub predicate: String,
    /// The period of the answer, if it has one: pass its `valid_at`, too.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub period: Option<ShownPeriod>,
    /// The `claims_from` that continues each list; pass it with the `as_of` of this answer.
    pub claims_from: usize,
    /// How many claims the answer is based on.
    pub claims: usize,
}

/// A question with more claims than one answer can take: at most 100,000 claims, or 24 MiB of them.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct Abridged {
    /// The subject of the question.
    pub subject: String,
    /// The predicate of the question that has too many claims.
    pub predicate: String,
    /// How many of the question's claims were ignored. They are the oldest claims of the most
    /// prolific authors; an earlier `as_of` finds them.
    pub claims_left_out: u64,
}

/// A question that is not answered: one of its claims is damaged, and the answer might be different
/// without that claim.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct Unanswered {
    /// The subject of the question.
    pub subject: String,
    /// The predicate of the question that has a damaged claim.
    pub predicate: String,
    /// Where in the log the damage is.
    #[schema(examples("3:120"))]
    pub position: String,
}

/// The answer of a lens to one question. The lens determines its form.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
#[serde(untagged)]
pub enum Answer {
    /// The answer of the lens `none`: all candidate claims, without a winner.
    Candidates(Candidates),
    /// An answer with a winning claim, from the lenses `evidence`, `recency`, `confidence`,
    /// `consensus`, `vote_aware_consensus`, `authority` and `trust_aware_authority`.
    Decision(Box<Decided>),
    /// The answer of the lens `skeptic`: the competing values, and how contested they are.
    Conflict(Box<Contested>),
    /// The answer of the lens `layered`: a winner for each tier.
    Layers(Box<Layered>),
    /// The answer of the lens `constraints`: every stated value applies.
    Constraints(Ruled),
}

impl Answer {
    /// Returns the subject and the predicate that this answer is about.
    pub fn question(&self) -> (&str, &str) {
        match self {
            Self::Candidates(answer) => (&answer.subject, &answer.predicate),
            Self::Decision(answer) => (&answer.subject, &answer.predicate),
            Self::Conflict(answer) => (&answer.subject, &answer.predicate),
            Self::Layers(answer) => (&answer.subject, &answer.predicate),
            Self::Constraints(answer) => (&answer.subject, &answer.predicate),
        }
    }

    /// The period that `valid_at=each` or `latest` chose, if any.
    pub fn period(&self) -> Option<&ShownPeriod> {
        match self {
            Self::Candidates(answer) => answer.period.as_ref(),
            Self::Decision(answer) => answer.period.as_ref(),
            Self::Conflict(answer) => answer.period.as_ref(),
            Self::Layers(answer) => answer.period.as_ref(),
            Self::Constraints(answer) => answer.period.as_ref(),
        }
    }

    /// Returns the claims that were excluded before the lens resolved the question.
    pub fn excluded(&self) -> &[Excluded] {
        match self {
            Self::Candidates(answer) => &answer.excluded,
            Self::Decision(answer) => &answer.excluded,
            Self::Conflict(answer) => &answer.excluded,
            Self::Layers(answer) => &answer.excluded,
            Self::Constraints(answer) => &answer.excluded,
        }
    }

    /// Whether [`Self::excluded`] has only the recent claims.
    pub fn has_more_excluded(&self) -> bool {
        match self {
            Self::Decision(answer) => answer.more_excluded,
            Self::Conflict(answer) => answer.more_excluded,
            Self::Layers(answer) => answer.more_excluded,
            Self::Candidates(_) | Self::Constraints(_) => false,
        }
    }

    /// The candidates under the lens `none`; empty under any other.
    pub fn candidates(&self) -> &[Claim] {
        let Self::Candidates(answer) = self else {
            return &[];
        };
        &answer.candidates
    }

    /// The curators' decision, if there is one and the lens reads decisions.
    pub fn decision(&self) -> Option<&ShownDecision> {
        match self {
            Self::Decision(answer) => answer.support.decision.as_ref(),
            Self::Conflict(answer) => answer.decision.as_ref(),
            Self::Candidates(_) | Self::Layers(_) | Self::Constraints(_) => None,
        }
    }

    /// The answer, if its lens picks a winner.
    pub fn decided(&self) -> Option<&Decided> {
        let Self::Decision(decided) = self else {
            return None;
        };
        Some(decided)
    }
}

/// An answer that lists a question's candidate claims without choosing a winner.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct Candidates {
    /// The subject of the question.
    pub subject: String,
    /// The predicate of the question, such as `capital`.
    pub predicate: String,
    /// The period that `valid_at=each` or `latest` chose.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub period: Option<ShownPeriod>,
    /// The candidate claims, newest first and then by id.
    pub candidates: Vec<Claim>,
    /// The claims that were not candidates.
    pub excluded: Vec<Excluded>,
}

/// The claim that won, and why.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct Decided {
    /// The subject of the question.
    pub subject: String,
    /// The predicate of the question, such as `capital`.
    pub predicate: String,
    /// The period that `valid_at=each` or `latest` chose.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub period: Option<ShownPeriod>,
    /// The lens that resolved the question.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<String>, nullable = false, examples("evidence"))]
    pub lens: Option<Word>,
    /// The winner; null if there was no candidate.
    pub winner: Option<Claim>,
    /// The lens's confidence in the winner, 0 to 1; null without a winner.
    #[schema(value_type = Option<f64>)]
    pub confidence: Option<Decimal>,
    /// The criterion by which the winning claim was chosen; null without a winner.
    #[schema(value_type = Option<String>, examples("higher_tier"))]
    pub reason: Option<Word>,
    /// A human-readable explanation of why the winner won, or why no claim did.
    pub explanation: String,
    /// The support for and opposition to the winner.
    #[serde(flatten)]
    pub support: AnswerSupport,
    /// Other values that hold alongside the winner's without contradicting it, each shown by its
    /// best claim: those that the same authors state at the same moment or, if the predicate has
    /// many values, all others. Under `evidence`, only those with enough support.
    #[serde(default)]
    #[schema(required = true)]
    pub beside: Vec<Claim>,
    /// The order of the winning values.
    #[serde(flatten)]
    pub list: HeldList,
    /// The other candidates, best first: those that support the winner, and those that oppose it.
    pub runners_up: Vec<Claim>,
    /// The claims that were not candidates.
    pub excluded: Vec<Excluded>,
    /// True if `excluded` has only the recent claims. A query for this question with `lens=none`
    /// lists all.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub more_excluded: bool,
}

/// How contested a question is.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct Contested {
    /// The subject of the question.
    pub subject: String,
    /// The predicate of the question, such as `capital`.
    pub predicate: String,
    /// The period that `valid_at=each` or `latest` chose.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub period: Option<ShownPeriod>,
    /// With `open=questions`, the number of other periods in which the question is also contested.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub other_periods: Option<usize>,
    /// The competing values, their authors, and the degree of disagreement.
    pub conflict: Conflict,
    /// The curators' decision on this question, if there is one.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub decision: Option<ShownDecision>,
    /// The claims that were not candidates.
    pub excluded: Vec<Excluded>,
    /// True if `excluded` has only the recent claims. A query for this question with `lens=none`
    /// lists all.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub more_excluded: bool,
}

/// A question resolved separately for each tier of sources.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct Layered {
    /// The subject of the question.
    pub subject: String,
    /// The predicate of the question, such as `capital`.
    pub predicate: String,
    /// The period that `valid_at=each` or `latest` chose.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub period: Option<ShownPeriod>,
    /// The winner of the strongest populated tier; null if there was no candidate.
    pub winner: Option<Claim>,
    /// The populated tiers, strongest first.
    pub tiers: Vec<Tier>,
    /// The conflict between the winners of the tiers.
    pub cross_tier: Conflict,
    /// The claims that were not candidates.
    pub excluded: Vec<Excluded>,
    /// True if `excluded` has only the recent claims. A query for this question with `lens=none`
    /// lists all.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub more_excluded: bool,
}

/// The answer according to the claims of one tier.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct Tier {
    /// The name of the source tier, such as `regulatory`.
    #[schema(value_type = String, examples("regulatory"))]
    pub tier: Word,
    /// The tier's winning claim.
    pub winner: Claim,
    /// The lens's confidence in the winner, 0 to 1.
    #[schema(value_type = f64)]
    pub confidence: Decimal,
    /// The criterion by which the tier's winning claim was chosen.
    #[schema(value_type = String, examples("only_candidate"))]
    pub reason: Word,
    /// A human-readable explanation of why the tier's winner won.
    pub explanation: String,
    /// Other values of the tier that hold alongside the winner's without contradicting it.
    #[serde(default)]
    #[schema(required = true)]
    pub beside: Vec<Claim>,
    /// The order of the winning values.
    #[serde(flatten)]
    pub list: HeldList,
    /// The other candidates of the tier, best first.
    pub runners_up: Vec<Claim>,
    /// How much the claims of this tier disagree with each other.
    pub conflict: Conflict,
}

/// The answer of the lens `constraints`: all stated values apply, and none is the winner.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct Ruled {
    /// The subject of the question.
    pub subject: String,
    /// The predicate of the question, such as `must_use`.
    pub predicate: String,
    /// The period that `valid_at=each` or `latest` chose.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub period: Option<ShownPeriod>,
    /// One row per value, strongest tier first.
    pub constraints: Vec<Constraint>,
    /// The claims that were not candidates.
    pub excluded: Vec<Excluded>,
}

/// The rules that bind an agent that is about to act, and how they were found.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct ConstraintsAnswer {
    /// The constraints. They depend only on the records, so they are identical on every node for
    /// the same parameters and `as_of`.
    pub result: Constraints,
    /// How this node produced the result, combined over all the questions read.
    pub meta: Meta,
}

/// The rules that bind an agent that is about to act. Contradictions between rules are not
/// resolved.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct Constraints {
    /// The subject that the agent is about to act on.
    pub context: String,
    /// The required values: strongest tier first, then nearest to the context.
    pub must_use: Vec<Binding>,
    /// The forbidden values, sorted like `must_use`.
    pub forbidden: Vec<Binding>,
    /// Claims that would be binding rules, but are excluded.
    pub excluded: Vec<Unbinding>,
}

/// A rule that requires or forbids one value.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct Binding {
    /// The subject of the rule: the context, or a subject above it.
    pub subject: String,
    /// Whether the same value is both required and forbidden, in which case somebody has to decide.
    pub is_conflicting: bool,
    /// The rule and who states it.
    #[serde(flatten)]
    pub constraint: Constraint,
}

/// A `must_use` or `forbidden` claim that is excluded, and so does not constrain agents.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct Unbinding {
    /// The subject of the claim.
    pub subject: String,
    /// The excluded claim's predicate: `must_use` or `forbidden`.
    pub predicate: String,
    /// The excluded claim, and why it does not apply as a constraint.
    #[serde(flatten)]
    pub excluded: Excluded,
}

/// A value that a constraint requires or forbids, and who states it.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct Constraint {
    /// The value that the constraint requires or forbids.
    pub object: ClaimObject,
    /// The unit of a number, from its claim or else from the predicate's definition.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false, examples("kg"))]
    pub unit: Option<String>,
    /// The strongest tier that states the value.
    #[schema(value_type = String, examples("regulatory"))]
    pub tier: Word,
    /// A human-readable sentence that says who states the value.
    pub explanation: String,
    /// The authors that state the value, ascending.
    pub authors: Vec<String>,
    /// The claims that state the value, strongest first.
    pub claims: Vec<Claim>,
}

/// The competing values of a question, their authors, and the degree of disagreement.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct Conflict {
    /// How contested the question is: `silent`, `unanimous`, `agreed` or `contested`.
    #[schema(value_type = String, examples("contested"))]
    pub verdict: Word,
    /// How the claims differ: `spelling`, `near_numbers` or `substance`; omitted if they do not.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<String>, nullable = false, examples("substance"))]
    pub kind: Option<Word>,
    /// How much the authors disagree, from 0 (all state the same value) to 1 (each states a
    /// different value, and all have equal weight); null if no author has any weight.
    #[schema(value_type = Option<f64>)]
    pub score: Option<Decimal>,
    /// The sort key that `/v1/contested` uses, where greater is worse; omitted without a `kind`.
    /// Before lens version 6, present only with `statements=true`.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub severity: Option<u64>,
    /// A human-readable explanation of how contested the question is.
    pub explanation: String,
    /// One row per value, largest share first.
    pub values: Vec<Position>,
    /// The competing statements, by descending weight; omitted if each is a single value or the
    /// predicate has many. Before lens version 6, present only with `statements=true`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub statements: Vec<ShownStatement>,
}

/// One of the competing values, and the authors who state it.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct Position {
    /// The competing value that these authors state.
    pub object: ClaimObject,
    /// The unit of a number, from its claim or else from the predicate's definition.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false, examples("kg"))]
    pub unit: Option<String>,
    /// Other spellings of the value, or numbers within the tolerance.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub variants: Vec<ClaimObject>,
    /// The unit of each variant, empty for none; omitted if all have the value's unit.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub variant_units: Vec<String>,
    /// The weighted share of authors that state the value, 0 to 1; null if no author has any
    /// weight.
    #[schema(value_type = Option<f64>)]
    pub share: Option<Decimal>,
    /// The total weight of the authors that state the value.
    #[schema(value_type = f64)]
    pub weight: Decimal,
    /// The authors that state the value, ascending.
    pub authors: Vec<String>,
    /// The claims that state the value and count, newest first.
    pub claims: Vec<Claim>,
}

/// A claim that was not a candidate.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct Excluded {
    /// `blocked`, `not_admitted`, `retracted`, `quarantined`, `source_withdrawn`, `superseded`,
    /// `superseded_epoch`, `dropped`, `lapsed`, `not_curator`, `inactive`, `not_valid`, `repeated`
    /// or `outdated`: the first that applies.
    #[schema(value_type = String, examples("superseded"))]
    pub reason: Word,
    /// A human-readable explanation of why the claim was excluded.
    pub explanation: String,
    /// The retraction of the claim, or of its source.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub retracted_by: Option<String>,
    /// The reason given in the retraction of the claim.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub retraction_reason: Option<String>,
    /// The claim that supersedes this claim, or the epoch that supersedes its epoch.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub superseded_by: Option<String>,
    /// For an outdated claim, the newer claim by the same authors.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub outdated_by: Option<String>,
    /// How many older claims with this reason were omitted; set on the oldest one listed for each
    /// reason. With `detail=brief` and without `claims`, only the ten newest claims are listed for
    /// each of `outdated`, `not_valid` and `lapsed`.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub older_left_out: Option<usize>,
    /// The claim that was excluded from the candidates.
    pub claim: Claim,
}

#[test]
fn numbers_print_alike_on_every_machine() {
    let print = |number: Decimal| serde_json::to_string(&number).unwrap();
    assert_eq!(print(Decimal::of_millionths(950_000)), "0.95");
    assert_eq!(print(Decimal::of_millionths(1_000_000)), "1");
    assert_eq!(print(Decimal::of_millionths(333_333)), "0.333333");
    assert_eq!(print(Decimal(11_051_600.0)), "11051600");
    assert_eq!(print(Decimal(1e21)), "1e+21");
}

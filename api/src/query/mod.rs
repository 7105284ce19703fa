//! Turns the parameters of a read into a [`QueryPlan`].
//!
//! The parser never guesses: it refuses an unknown, malformed or contradictory parameter, and names
//! it.

mod aliases;
mod audit;
mod clock;
mod constraints;
mod cursor;
pub(crate) mod declared;
mod describe;
mod disputes;
mod feed;
mod gold;
mod identities;
pub(crate) mod imports;
mod merges;
mod parameters;
mod past;
mod redaction;
mod search;
mod table;

pub(crate) use aliases::aliases;
pub(crate) use audit::{asked_again, audit, audited_requests, logged_query};
pub(crate) use clock::{with_clock, zone};
pub(crate) use constraints::{Binding, CONSTRAINTS_LENS, ConstraintsRequest, constraints};
pub(crate) use cursor::{QueryCursor, QueryDigest, RankedCursor, SearchCursor};
pub(crate) use describe::*;
pub(crate) use disputes::{authors, contested, named_agent, ranking};
pub(crate) use feed::{feed, table_feed};
pub(crate) use gold::{curator, gold};
pub(crate) use identities::identities;
pub(crate) use merges::merge;
pub(crate) use parameters::{QueryParameters, refuse};
pub(crate) use past::{ChangesRequest, changes, history, rule_preview};
pub(crate) use redaction::named_prefix;
pub use redaction::{named_subjects, without_cursor, without_words};
pub(crate) use search::{SearchRequest, count, search, unembedded};
pub use table::relayed_table;
pub(crate) use table::{TableRequest, change_counts, decisions, review, statements, table};

use crate::database::{
    AnswerDetail, ClaimFilter, ClaimWindow, ConflictFilter, Consistency, OpenConflicts, QueryPlan,
    QuestionSelection, ValidAt,
};
use crate::problem::RequestFault;
use crate::settings::ApiSettings;
use api_types::access::SubjectScope;
use api_types::time;
use model::comparison::{ConflictKind, Tolerance};
use model::id::VisualHash;
use model::lens::{ConflictVerdict, HalfLife, Lens, RequestedComparison, Rule, is_exact};
use model::near::SimilarityQuery;
use model::record::{Confidence, Lifecycle, ModelName, Predicate, SourceClass, Subject, Vector};
use model::{AgentId, Question, RecordId, RefusalCode, SubjectTail};
use std::num::NonZeroUsize;

/// The default minimum cosine similarity of vectors, in millionths.
const SIMILARITY_DEFAULT: u64 = 900_000;
/// The default maximum number of bits in which the hashes of similar images differ.
const BITS_DEFAULT: u32 = 8;

/// A query plan, and the parameters that it was parsed from.
#[derive(Debug)]
pub(crate) struct QueryRequest {
    pub(crate) plan: QueryPlan,
    /// The question whose periods did not all fit on the previous page. Set only if more questions
    /// may follow it.
    pub(crate) resumed: Option<Question>,
    /// Whether the answers are wanted in the order of their conflicts: see [`ranking`].
    pub(crate) is_ranking: bool,
    /// The parameters as the client sent them.
    pub(crate) parameters: QueryParameters,
}

impl QueryRequest {
    /// Computes the digest that binds cursors to this query. It costs a hash, so call it only when
    /// there is a cursor.
    pub(crate) fn digest(&self) -> QueryDigest {
        digest(&self.parameters, self.plan.lens)
    }
}

/// Parses the query string of a read. `lens` is the route's fixed lens; if it is `None`, the
/// request may name one.
pub(crate) fn request(
    query: Option<&str>,
    lens: Option<Lens>,
    settings: &ApiSettings,
) -> Result<QueryRequest, RequestFault> {
    let names = match lens {
        Some(lens) if lens.rule == Rule::Skeptic => SkepticQuery::NAMES,
        Some(_) => LensedQuery::NAMES,
        None => Query::NAMES,
    };
    let parameters = QueryParameters::parse(query, names)?;
    let lens = match lens {
        Some(lens) => Some(lens),
        None => named_lens(&parameters)?,
    };
    let kind = parameters.value(declared::KIND, ConflictKind::from_word)?;
    let verdict = parameters.value(declared::VERDICT, ConflictVerdict::from_word)?;
    let cursor = |text| QueryCursor::parse(text, &digest(&parameters, lens));
    let is_ranking = parameters.is_wanted(declared::RANKED)?;
    let cursor = (parameters
        .text(declared::CURSOR)
        .filter(|_| !is_ranking)
        .map(cursor))
    .map(|cursor| cursor.ok_or(RequestFault::Cursor))
    .transpose()?;
    let terms = plan(&parameters, lens, limit(&parameters, settings)?)?;
    let mut plan = QueryPlan {
        selection: selection(&parameters)?,
        filter: filter(&parameters)?,
        ..terms
    };
    let conflicts = ConflictFilter {
        verdict,
        kind,
        or_dated: parameters.is_wanted(declared::DATED)?,
        open: parameters.value(declared::OPEN, open)?,
    };
    let is_filtered = verdict.is_some() || kind.is_some() || conflicts.open.is_some();
    plan.selection.conflicts = is_filtered.then_some(conflicts);
    if plan.valid_at == ValidAt::Each && (plan.selection.is_ranked() || plan.selection.quarantined)
    {
        let expected = "no `each` together with `quarantined`, or in a list by similarity";
        return Err(refuse(RefusalCode::UnknownValue, "valid_at", expected));
    }
    if !is_ranking && parameters.text(declared::AMONG).is_some() {
        return Err(refuse(
            RefusalCode::MissingField,
            "ranked",
            "`true`, since `among` is given",
        ));
    }
    Ok(QueryRequest {
        is_ranking,
        resumed: cursor.and_then(|cursor| cursor.resume(&mut plan)),
        plan,
        parameters,
    })
}

/// Refuses `valid_at=each` and `valid_at=latest`, for routes that cannot choose periods per
/// question.
fn must_name_a_time(plan: QueryPlan) -> Result<QueryPlan, RequestFault> {
    match plan.valid_at.needs_timeline() {
        true => Err(refuse(
            RefusalCode::UnknownValue,
            "valid_at",
            "a time, or `any`",
        )),
        false => Ok(plan),
    }
}

fn digest(parameters: &QueryParameters, lens: Option<Lens>) -> QueryDigest {
    let same_query = parameters.sorted_without(&[
        declared::LENS,
        declared::LIMIT,
        declared::CONSISTENCY,
        declared::MAX_STALENESS,
        declared::CLAIMS,
        declared::CLAIMS_FROM,
        declared::NAMES,
        declared::CURSOR,
    ]);
    QueryDigest::of(cursor_lens(lens), &same_query)
}

fn named_lens(parameters: &QueryParameters) -> Result<Option<Lens>, RequestFault> {
    parameters.value(declared::LENS, Lens::from_word)
}

/// The lens name in a cursor's digest. `None` maps to the default lens of earlier releases, so that
/// cursors work across releases.
fn cursor_lens(lens: Option<Lens>) -> &'static str {
    lens.map_or(Rule::Authority.as_str(), Lens::as_str)
}

fn comparison(parameters: &QueryParameters) -> Result<RequestedComparison, RequestFault> {
    let exact = parameters.value(declared::COMPARE, is_exact)?;
    // `none` means a tolerance of 0, which overrides the predicate's; an omitted tolerance does
    // not.
    let read = |word: &str| Tolerance::from_word(if word == "none" { "0" } else { word });
    let tolerance = parameters.value(declared::TOLERANCE, read)?;
    if exact == Some(true) && tolerance.is_some() {
        let expected = "either `compare=exact` or `tolerance`";
        return Err(refuse(RefusalCode::UnknownField, "tolerance", expected));
    }
    Ok(RequestedComparison { exact, tolerance })
}

/// Builds a plan over all questions, with the request's options.
fn plan(
    parameters: &QueryParameters,
    lens: Option<Lens>,
    limit: NonZeroUsize,
) -> Result<QueryPlan, RequestFault> {
    Ok(QueryPlan {
        selection: QuestionSelection::default(),
        filter: ClaimFilter::default(),
        lens,
        reads_votes: false,
        reads_past: false,
        comparison: comparison(parameters)?,
        as_of: parameters.time(declared::AS_OF, time::as_of)?,
        valid_at: parameters
            .time(declared::VALID_AT, valid_at)?
            .unwrap_or_default(),
        half_life: parameters
            .value(declared::HALF_LIFE, time::half_life)?
            .unwrap_or(HalfLife::Off),
        consistency: parameters
            .value(declared::CONSISTENCY, consistency)?
            .unwrap_or_default(),
        max_staleness_ms: parameters
            .value(declared::MAX_STALENESS, time::duration)?
            .map(|bound| bound.ms().get()),
        limit,
        after: None,
        statements: parameters.is_wanted(declared::STATEMENTS)?,
        first_period: None,
        detail: parameters
            .value(declared::DETAIL, detail)?
            .unwrap_or_default(),
        claims: ClaimWindow {
            from: parameters
                .value(declared::CLAIMS_FROM, |text| {
                    place(text).filter(|from| *from <= declared::CLAIMS_FROM_MAX)
                })?
                .unwrap_or(0),
            max: parameters
                .value(declared::CLAIMS, |text| {
                    place(text).filter(|max| (1..=1000).contains(max))
                })?
                .unwrap_or(usize::MAX),
        },
    })
}

/// Parses a number that consists only of digits.
fn place(text: &str) -> Option<usize> {
    let is_plain = text.bytes().all(|byte| byte.is_ascii_digit());
    text.parse().ok().filter(|_| is_plain)
}

fn open(word: &str) -> Option<OpenConflicts> {
    match word {
        "periods" => Some(OpenConflicts::Periods),
        "questions" => Some(OpenConflicts::Questions),
        _ => None,
    }
}

fn valid_at(text: &str) -> Option<ValidAt> {
    match text {
        "any" => return Some(ValidAt::Any),
        "each" => return Some(ValidAt::Each),
        "latest" => return Some(ValidAt::Latest),
        _ => {}
    }
    time::valid_time(text).map(ValidAt::Moment)
}

fn selection(parameters: &QueryParameters) -> Result<QuestionSelection, RequestFault> {
    let near = near(parameters, SIMILARITY_DEFAULT)?;
    let prefix = parameters.field(declared::PREFIX, |text| Subject::new(text))?;
    let selection = QuestionSelection {
        near,
        subject: parameters.field(declared::SUBJECT, |text| Subject::new(text))?,
        whole_segments: parameters.is_wanted(declared::SEGMENTS)? && prefix.is_some(),
        prefix,
        predicate: parameters.field(declared::PREDICATE, |text| Predicate::new(text))?,
        tail: parameters.field(declared::TAIL, SubjectTail::new)?,
        follow_aliases: follows_aliases(parameters)?,
        part_of: None,
        conflicts: None,
        quarantined: parameters.is_wanted(declared::QUARANTINED)?,
        within: SubjectScope::default(),
    };
    if selection.subject.is_some() && selection.prefix.is_some() {
        return Err(refuse(
            RefusalCode::UnknownField,
            "prefix",
            "either `subject` or `prefix`",
        ));
    }
    if selection.tail.is_some() && (selection.subject.is_some() || selection.near.is_some()) {
        let expected = "no `tail` together with `subject`, `vector` or `visual_hash`";
        return Err(refuse(RefusalCode::UnknownValue, "tail", expected));
    }
    Ok(selection)
}

fn filter(parameters: &QueryParameters) -> Result<ClaimFilter, RequestFault> {
    Ok(ClaimFilter {
        agent: parameters.value(declared::AGENT, AgentId::from_hex)?,
        source_class: parameters.value(declared::SOURCE_CLASS, SourceClass::from_word)?,
        lifecycle: parameters.value(declared::LIFECYCLE, Lifecycle::from_word)?,
        epoch: parameters.value(declared::EPOCH, RecordId::from_hex)?,
        source: parameters.value(declared::SOURCE, RecordId::from_hex)?,
        without: None,
    })
}

/// Parses the vector or image hash that claims must be similar to, if one is given.
fn near(
    parameters: &QueryParameters,
    similarity_default: u64,
) -> Result<Option<SimilarityQuery>, RequestFault> {
    let vector = parameters.value(declared::VECTOR, |text| {
        let elements: Option<Vec<f64>> = text
            .split(',')
            .map(|element| element.parse().ok())
            .collect();
        Vector::new(&elements?.into_iter().map(narrow).collect::<Vec<_>>()).ok()
    })?;
    let similarity = parameters.field(declared::SIMILARITY, |text| {
        Confidence::new(text.parse().unwrap_or(f64::NAN))
    })?;
    let hash = parameters.value(declared::VISUAL_HASH, VisualHash::from_hex)?;
    let within = |bits: &u32| *bits <= u64::BITS;
    let bits_max = parameters.value(declared::BITS, |text| text.parse().ok().filter(within))?;
    let model = parameters.field(declared::MODEL, |text| ModelName::new(text))?;
    match (vector, hash) {
        (Some(_), Some(_)) => Err(refuse(
            RefusalCode::UnknownField,
            "visual_hash",
            "either `vector` or `visual_hash`",
        )),
        (None, _) if similarity.is_some() || model.is_some() => Err(refuse(
            RefusalCode::MissingField,
            "vector",
            "a vector to compare claims with",
        )),
        (_, None) if bits_max.is_some() => Err(refuse(
            RefusalCode::MissingField,
            "visual_hash",
            "a hash to compare claims with",
        )),
        (Some(vector), None) => {
            let similarity = similarity.map_or(similarity_default, |least| {
                least.millionths().unsigned_abs().into()
            });
            Ok(Some(SimilarityQuery::Vector {
                vector,
                model,
                similarity,
            }))
        }
        (None, Some(hash)) => Ok(Some(SimilarityQuery::Image {
            hash,
            bits_max: bits_max.unwrap_or(BITS_DEFAULT),
        })),
        (None, None) => Ok(None),
    }
}

/// Rounds to the nearest 32-bit float, which is the value that a client's decimal digits stand for.
#[expect(
    clippy::cast_possible_truncation,
    reason = "rounding is intended; too large a number becomes infinite and is refused"
)]
fn narrow(element: f64) -> f64 {
    f64::from(element as f32)
}

fn follows_aliases(parameters: &QueryParameters) -> Result<bool, RequestFault> {
    let follows = parameters.value(declared::ALIASES, |word| match word {
        "follow" => Some(true),
        "ignore" => Some(false),
        _ => None,
    });
    Ok(follows?.unwrap_or(false))
}

fn consistency(word: &str) -> Option<Consistency> {
    match word {
        "one" => Some(Consistency::One),
        "all" => Some(Consistency::All),
        _ => None,
    }
}

fn detail(word: &str) -> Option<AnswerDetail> {
    match word {
        "full" => Some(AnswerDetail::Full),
        "brief" => Some(AnswerDetail::Brief),
        _ => None,
    }
}

fn limit(
    parameters: &QueryParameters,
    settings: &ApiSettings,
) -> Result<NonZeroUsize, RequestFault> {
    limit_within(parameters, settings.page_default, settings.page_max)
}

fn limit_within(
    parameters: &QueryParameters,
    default: usize,
    max: usize,
) -> Result<NonZeroUsize, RequestFault> {
    let refused = || {
        RequestFault::Parameter(model::InputRefusal::new(
            RefusalCode::OutOfRange,
            "limit",
            format!("a whole number from 1 to {max}"),
        ))
    };
    let asked = match parameters.text(declared::LIMIT) {
        None => Some(default.min(max)),
        Some(digits) => place(digits),
    };
    asked
        .filter(|limit| *limit <= max)
        .and_then(NonZeroUsize::new)
        .ok_or_else(refused)
}

#[cfg(test)]
mod tests {
    use super::*;
    use model::Stamp;

    fn plan(query: &str) -> Result<QueryPlan, (&'static str, String)> {
        match request(Some(query), None, &ApiSettings::default()) {
            Ok(request) => Ok(request.plan),
            Err(RequestFault::Parameter(refusal)) => {
                Err((refusal.code.as_str(), refusal.field.into_owned()))
            }
            Err(other) => panic!("{other:?}"),
        }
    }

    #[test]
    fn a_query_without_parameters_is_about_everything() {
        let plan = plan("").unwrap();
        assert_eq!(
            (plan.selection, plan.filter),
            (QuestionSelection::default(), ClaimFilter::default())
        );
        assert_eq!((plan.lens, plan.as_of, plan.limit.get()), (None, None, 100));
    }

    #[test]
    fn every_parameter_reaches_the_plan() {
        let key = "ab".repeat(32);
        let plan = plan(&format!(
            "subject=s&predicate=p&aliases=follow&quarantined=true&source={key}&agent={key}\
             &source_class=expert&lifecycle=rejected&epoch={key}&lens=epoch_aware:skeptic\
             &as_of=7.1&valid_at=9&half_life=class&consistency=all&limit=5"
        ))
        .unwrap();
        assert_eq!(plan.filter.agent, AgentId::from_hex(&key));
        assert_eq!(
            (plan.filter.epoch, plan.filter.source),
            (RecordId::from_hex(&key), RecordId::from_hex(&key))
        );
        assert!(plan.selection.follow_aliases && plan.selection.quarantined);
        assert_eq!(
            (plan.lens.unwrap(), plan.as_of),
            (
                Lens {
                    rule: Rule::Skeptic,
                    epoch_aware: true
                },
                Stamp::new(7, 1)
            )
        );
        assert_eq!(
            (plan.half_life, plan.consistency, plan.limit.get()),
            (HalfLife::Class, Consistency::All, 5)
        );
        assert!(plan.terms(Stamp::MAX).include_inactive);
    }

    #[test]
    fn a_query_can_ask_for_similar_claims() {
        let near = |query| plan(query).unwrap().selection.near;
        let vector = Vector::new(&[0.5, f64::from(0.1_f32)]).unwrap();
        assert_eq!(
            near("vector=0.5,0.1"),
            Some(SimilarityQuery::Vector {
                vector: vector.clone(),
                model: None,
                similarity: 900_000
            })
        );
        assert_eq!(
            near("vector=0.5,0.1&similarity=0.25&model=m"),
            Some(SimilarityQuery::Vector {
                vector,
                model: ModelName::new("m").ok(),
                similarity: 250_000
            })
        );
        let hash = VisualHash([0, 0x11, 0x22, 0x33, 0x44, 0x55, 0x66, 0x77]);
        assert_eq!(
            near("visual_hash=0011223344556677&bits=3"),
            Some(SimilarityQuery::Image { hash, bits_max: 3 })
        );
    }

    #[test]
    fn a_bad_parameter_is_named() {
        for (query, code, field) in [
            ("subjects=x", "unknown_field", "subjects"),
            ("subject=", "empty", "subject"),
            ("subject=%0A", "control_character", "subject"),
            ("subject=a&prefix=a", "unknown_field", "prefix"),
            ("subject=a&aliases=yes", "unknown_value", "aliases"),
            ("quarantined=yes", "unknown_value", "quarantined"),
            ("agent=AB", "bad_hex", "agent"),
            ("lens=best", "unknown_value", "lens"),
            ("lens=epoch_aware", "unknown_value", "lens"),
            ("as_of=soon", "out_of_range", "as_of"),
            ("vector=1,x", "out_of_range", "vector"),
            (
                "vector=1&visual_hash=0011223344556677",
                "unknown_field",
                "visual_hash",
            ),
            ("similarity=0.5", "missing_field", "vector"),
            ("vector=1&similarity=2", "out_of_range", "similarity"),
            (
                "visual_hash=0011223344556677&bits=65",
                "out_of_range",
                "bits",
            ),
            ("model=m", "missing_field", "vector"),
            ("vector=1&model=", "empty", "model"),
            ("tail=/", "empty", "tail"),
            ("tail=a&subject=a", "unknown_value", "tail"),
            ("tail=a&vector=1", "unknown_value", "tail"),
            ("limit=0", "out_of_range", "limit"),
            ("limit=1001", "out_of_range", "limit"),
            ("limit=+5", "out_of_range", "limit"),
            ("limit=99999999999999999999", "out_of_range", "limit"),
            ("half_life=x", "unknown_value", "half_life"),
            ("consistency=two", "unknown_value", "consistency"),
        ] {
            assert_eq!(plan(query), Err((code, field.to_owned())), "{query}");
        }
    }

    #[test]
    fn a_cursor_is_refused_with_another_query() {
        let settings = ApiSettings::default();
        let first = request(Some("predicate=p&limit=1"), None, &settings).unwrap();
        let after = Question {
            subject: Subject::new("s").unwrap(),
            predicate: Predicate::new("p").unwrap(),
        };
        let cursor = QueryCursor {
            as_of: Stamp::from_bits(5),
            after: after.clone(),
            rest: None,
        }
        .print(&first.digest());
        let next = request(
            Some(&format!("limit=2&cursor={cursor}&predicate=p")),
            None,
            &settings,
        )
        .unwrap();
        assert_eq!(
            (next.plan.as_of, next.plan.after),
            (Some(Stamp::from_bits(5)), Some(after))
        );
        let other = request(
            Some(&format!("predicate=q&cursor={cursor}")),
            None,
            &settings,
        );
        assert_eq!(other.unwrap_err(), RequestFault::Cursor);
    }
}

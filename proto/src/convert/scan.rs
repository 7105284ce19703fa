//! Messages of a scan, which returns questions with all records on each.

use super::headed;
use crate::convert::find::{
    model_from_wire, model_into_wire, subjects_from_wire, subjects_into_wire,
};
use crate::convert::record::HeldRecord;
use crate::field::{clipped, fixed, optional_bits, optional_stamp, required, within};
use crate::homes::HomeSet;
use crate::limits::{
    PAGE_RECORDS_MAX, SCAN_PREDICATES_MAX, SCAN_QUESTIONS_MAX, SCAN_SUBJECTS_MAX, TEXT_BYTES_MAX,
};
use crate::malformed::{FieldFault, MalformedMessage};
use crate::{Message, MessageHeader, wire};
use model::id::VisualHash;
use model::lens::VotePoll;
use model::near::SimilarityQuery;
use model::record::{Predicate, Subject, Vector};
use model::search::QuestionScope;
use model::{AgentId, Question, QuestionSelector, RecordId, Stamp, Timestamp, ValidTime, compat};
use std::collections::BTreeSet;

/// Selects the questions that a scan returns.
#[derive(Clone, Debug, PartialEq)]
pub enum ScanSelector {
    /// The questions found by an index lookup.
    Indexed(QuestionSelector),
    /// The questions whose claims are most similar to a vector or image. An earlier release ignores
    /// the scope.
    Near(SimilarityQuery, QuestionScope),
    /// The questions on a list of subjects. Sent only once format version 3 is active.
    Named(NamedQuestions),
}

/// The questions on a list of subjects, which need not be adjacent in sort order.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct NamedQuestions {
    /// The subjects whose questions to scan, at most [`SCAN_SUBJECTS_MAX`].
    pub subjects: BTreeSet<Subject>,
    /// The predicates, at most [`SCAN_PREDICATES_MAX`]; empty for all.
    pub predicates: BTreeSet<Predicate>,
}

impl NamedQuestions {
    /// Whether questions with this predicate are selected.
    pub fn has_predicate(&self, predicate: &Predicate) -> bool {
        self.predicates.is_empty() || self.predicates.contains(predicate)
    }
}

/// Asks for the matching questions, each with its records.
#[derive(Clone, Debug, PartialEq)]
pub struct ScanRequest {
    /// The questions to return.
    pub selector: ScanSelector,
    /// Only questions after this one, in the byte order of subject and predicate.
    pub after: Option<Question>,
    /// Maximum number of questions to return, 1 to [`SCAN_QUESTIONS_MAX`].
    pub limit: u32,
    /// Only questions in these partitions.
    pub homes: HomeSet,
    /// Only records stamped at or before this time.
    pub as_of: Stamp,
    /// Scans the records held as hints instead of those held as an owner. An origin selector then
    /// matches all questions.
    pub hints: bool,
    /// How to return the votes on the claims.
    pub votes: VoteForm,
    /// If a question has too many claims for one scan, return the newest. If false, the scan fails
    /// at such a question.
    pub abridge: bool,
    /// The scan is for a single question, so a higher size limit applies to it.
    pub is_large: bool,
    /// The receiver may omit questions whose claims all state the same value.
    pub only_differing: bool,
    /// Whether to return the embeddings of the claims too.
    pub embeddings: bool,
    /// From lens version 7 on, the receiver may omit an author's claims that cannot count, if they
    /// are older than this many of its statements. At least 1.
    pub recent_statements: u32,
    /// If set, the receiver may omit claims by other agents.
    pub agent: Option<AgentId>,
    /// The times at which a claim must be valid to count.
    pub valid: ValidMoments,
}

/// The times at which a claim must be valid to count in a query.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum ValidMoments {
    /// Unspecified, so claims of every validity period may be needed. Earlier releases always send
    /// this.
    #[default]
    Unknown,
    /// Claims count regardless of their validity period.
    Any,
    /// Claims must be valid at a moment in this inclusive range.
    Between(ValidTime, ValidTime),
}

/// How a scan returns votes.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum VoteForm {
    /// The scan returns no votes.
    #[default]
    None,
    /// The scan returns a tally of the votes on each claim.
    Counted,
    /// Every vote as a full record.
    Whole,
    /// The tallies, plus the newest votes on this claim as full records.
    Newest(RecordId),
}

/// A question with all or some of its records.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ScanPiece {
    /// The subject and predicate that this piece's records are about.
    pub question: Question,
    /// The question's records, at most [`PAGE_RECORDS_MAX`].
    pub records: Vec<HeldRecord>,
    /// The human-readable location of the first damaged record; `None` if none is damaged.
    pub damaged: Option<String>,
    /// Whether the next piece continues this question.
    pub continued: bool,
    /// The vote tallies of this question's claims, at most [`PAGE_RECORDS_MAX`].
    pub polls: Vec<(RecordId, VotePoll)>,
    /// Number of older claims that were omitted because the question has too many for one scan.
    pub left_out: u64,
}

/// How a scan ended.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ScanEnd {
    /// There may be more questions after the last one.
    pub more: bool,
    /// The longest time since any scanned partition was last in sync with another owner, in
    /// milliseconds. `None` if one has not been in sync since the responder started.
    pub cutoff_age_ms: Option<u64>,
    /// The stable time of the scanned partitions, up to which their records are final; `None` if
    /// unknown.
    pub stable_at: Option<Stamp>,
    /// In a scan of hints: retractions and votes whose claim's question the responder does not
    /// know. At most [`PAGE_RECORDS_MAX`].
    pub loose: Vec<HeldRecord>,
}

/// One page of a scan's response: questions with their records.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ScanPage {
    /// The pieces, sorted by question; at most [`PAGE_RECORDS_MAX`].
    pub pieces: Vec<ScanPiece>,
    /// How the scan ended; `None` except in the last page.
    pub end: Option<ScanEnd>,
}

impl Message for ScanRequest {
    headed!(ScanRequest);

    fn seal(self, header: &MessageHeader) -> Self::Wire {
        wire::ScanRequest {
            header: header.into_wire(),
            selector: Some(self.selector.into_wire()),
            after: self.after.map(question_into_wire),
            limit: self.limit,
            homes: self.homes.into_wire(),
            as_of: self.as_of.to_bits(),
            hints: self.hints,
            votes: self.votes.into_wire().into(),
            voted_on: if let VoteForm::Newest(claim) = self.votes {
                claim.0.to_vec()
            } else {
                Vec::new()
            },
            abridge: self.abridge,
            large: self.is_large,
            only_differing: self.only_differing,
            embeddings: self.embeddings,
            recent_statements: self.recent_statements,
            agent: self.agent.map_or_else(Vec::new, |agent| agent.0.to_vec()),
            valid_first: self.valid.ends().0,
            valid_last: self.valid.ends().1,
            valid_any: self.valid == ValidMoments::Any,
        }
    }

    fn open(wire: Self::Wire) -> Result<Self, MalformedMessage> {
        if wire.limit == 0 || wire.limit > SCAN_QUESTIONS_MAX {
            return Err(FieldFault::OutOfRange.of("limit"));
        }
        Ok(Self {
            selector: ScanSelector::from_wire(required(wire.selector, "selector")?)?,
            after: wire.after.map(question_from_wire).transpose()?,
            limit: wire.limit,
            homes: HomeSet::from_wire(&wire.homes, "homes")?,
            as_of: Stamp::from_bits(wire.as_of),
            hints: wire.hints,
            votes: VoteForm::from_wire(wire.votes, &wire.voted_on)?,
            abridge: wire.abridge,
            is_large: wire.large,
            only_differing: wire.only_differing,
            embeddings: wire.embeddings,
            recent_statements: match wire.recent_statements {
                0 => u32::MAX,
                statements => statements,
            },
            agent: (!wire.agent.is_empty())
                .then(|| fixed(&wire.agent, "agent").map(AgentId))
                .transpose()?,
            valid: ValidMoments::from_wire(wire.valid_first, wire.valid_last, wire.valid_any)?,
        })
    }
}

impl ValidMoments {
    fn ends(self) -> (u64, u64) {
        match self {
            Self::Unknown | Self::Any => (0, 0),
            // A time without a legacy encoding is sent as unspecified, which only makes the
            // receiver omit fewer claims.
            Self::Between(first, last) => compat::encode_time(first)
                .zip(compat::encode_time(last))
                .map_or((0, 0), |(first, last)| (first.ms(), last.ms())),
        }
    }

    fn from_wire(first: u64, last: u64, any: bool) -> Result<Self, MalformedMessage> {
        let time = |number| Some(compat::decode_time(Timestamp::from_ms(number)?.into()));
        let between = time(first).zip(time(last));
        match between.filter(|(first, last)| first <= last) {
            Some(_) if (first, last, any) == (0, 0, true) => Ok(Self::Any),
            Some(_) if (first, last, any) == (0, 0, false) => Ok(Self::Unknown),
            Some((first, last)) if !any => Ok(Self::Between(first, last)),
            _ => Err(FieldFault::OutOfRange.of("valid_last")),
        }
    }
}

impl Message for ScanPage {
    headed!(ScanPage);

    fn seal(self, header: &MessageHeader) -> Self::Wire {
        let end = self.end.map(|end| {
            let fit = end.cutoff_age_ms.is_some();
            let fence_age_ms = end.cutoff_age_ms.unwrap_or(0);
            let loose = end.loose.into_iter().map(HeldRecord::into_wire).collect();
            wire::ScanEnd {
                more: end.more,
                fit,
                fence_age_ms,
                stable_at: optional_bits(end.stable_at),
                loose,
            }
        });
        wire::ScanPage {
            header: header.into_wire(),
            pieces: self.pieces.into_iter().map(ScanPiece::into_wire).collect(),
            end,
        }
    }

    fn open(wire: Self::Wire) -> Result<Self, MalformedMessage> {
        within(wire.pieces.len(), PAGE_RECORDS_MAX, "pieces")?;
        let end = |end: wire::ScanEnd| {
            let wire::ScanEnd {
                more,
                fit,
                fence_age_ms,
                stable_at,
                loose,
            } = end;
            within(loose.len(), PAGE_RECORDS_MAX, "end.loose")?;
            let loose = loose
                .into_iter()
                .map(HeldRecord::from_wire)
                .collect::<Result<_, _>>()?;
            if !fit && fence_age_ms != 0 {
                return Err(FieldFault::OutOfRange.of("end.fence_age_ms"));
            }
            Ok(ScanEnd {
                more,
                cutoff_age_ms: fit.then_some(fence_age_ms),
                stable_at: optional_stamp(stable_at),
                loose,
            })
        };
        let pieces = wire
            .pieces
            .into_iter()
            .map(ScanPiece::from_wire)
            .collect::<Result<_, _>>()?;
        Ok(Self {
            pieces,
            end: wire.end.map(end).transpose()?,
        })
    }
}

pub(super) fn question_into_wire(question: Question) -> wire::Question {
    let Question { subject, predicate } = question;
    wire::Question {
        subject: subject.as_str().to_owned(),
        predicate: predicate.as_str().to_owned(),
    }
}

pub(super) fn question_from_wire(wire: wire::Question) -> Result<Question, MalformedMessage> {
    Ok(Question {
        subject: subject(wire.subject)?,
        predicate: predicate(wire.predicate)?,
    })
}

impl ScanSelector {
    fn into_wire(self) -> wire::scan_request::Selector {
        use wire::scan_request::Selector as Wire;
        let optional = |predicate: Option<Predicate>| {
            predicate.map_or_else(String::new, |p| p.as_str().to_owned())
        };
        match self {
            Self::Indexed(QuestionSelector::Subject { subject, predicate }) => {
                Wire::Subject(wire::SubjectSelector {
                    subject: subject.as_str().to_owned(),
                    predicate: optional(predicate),
                })
            }
            Self::Indexed(QuestionSelector::Prefix { prefix, predicate }) => {
                Wire::Prefix(wire::PrefixSelector {
                    prefix,
                    predicate: optional(predicate),
                })
            }
            Self::Indexed(QuestionSelector::Predicate(predicate)) => {
                Wire::Predicate(predicate.as_str().to_owned())
            }
            Self::Indexed(QuestionSelector::Origin(origin)) => Wire::Origin(origin.to_vec()),
            Self::Indexed(QuestionSelector::All) => Wire::Every(wire::EverySelector {}),
            Self::Named(named) => Wire::Named(wire::NamedSelector {
                subjects: named.subjects.iter().map(ToString::to_string).collect(),
                predicates: named.predicates.iter().map(ToString::to_string).collect(),
            }),
            Self::Near(
                SimilarityQuery::Vector {
                    vector,
                    model,
                    similarity,
                },
                scope,
            ) => Wire::Vector(wire::VectorSelector {
                elements: vector.as_slice().to_vec(),
                model: model_into_wire(model.as_ref()),
                similarity,
                subjects: subjects_into_wire(scope.subjects),
                predicate: optional(scope.predicate),
            }),
            Self::Near(SimilarityQuery::Image { hash, bits_max }, scope) => {
                Wire::Image(wire::ImageSelector {
                    hash: hash.0.to_vec(),
                    bits_max,
                    subjects: subjects_into_wire(scope.subjects),
                    predicate: optional(scope.predicate),
                })
            }
        }
    }

    fn from_wire(wire: wire::scan_request::Selector) -> Result<Self, MalformedMessage> {
        use wire::scan_request::Selector as Wire;
        let optional = |text: String| (!text.is_empty()).then(|| predicate(text)).transpose();
        let scope = |subjects, predicate| -> Result<_, MalformedMessage> {
            Ok(QuestionScope {
                subjects: subjects_from_wire(subjects)?,
                predicate: optional(predicate)?,
            })
        };
        Ok(match wire {
            Wire::Subject(wire) => Self::Indexed(QuestionSelector::Subject {
                subject: subject(wire.subject)?,
                predicate: optional(wire.predicate)?,
            }),
            Wire::Prefix(wire) => {
                within(wire.prefix.len(), Subject::BYTES_MAX, "prefix.prefix")?;
                Self::Indexed(QuestionSelector::Prefix {
                    prefix: wire.prefix,
                    predicate: optional(wire.predicate)?,
                })
            }
            Wire::Predicate(text) => Self::Indexed(QuestionSelector::Predicate(predicate(text)?)),
            Wire::Origin(origin) => {
                Self::Indexed(QuestionSelector::Origin(fixed(&origin, "origin")?))
            }
            Wire::Every(wire::EverySelector {}) => Self::Indexed(QuestionSelector::All),
            Wire::Named(wire) => {
                within(wire.subjects.len(), SCAN_SUBJECTS_MAX, "named.subjects")?;
                within(
                    wire.predicates.len(),
                    SCAN_PREDICATES_MAX,
                    "named.predicates",
                )?;
                Self::Named(NamedQuestions {
                    subjects: Result::from_iter(wire.subjects.into_iter().map(subject))?,
                    predicates: Result::from_iter(wire.predicates.into_iter().map(predicate))?,
                })
            }
            Wire::Vector(wire) => {
                let elements: Vec<_> = wire.elements.into_iter().map(f64::from).collect();
                let vector =
                    Vector::new(&elements).or(Err(FieldFault::OutOfRange.of("vector.elements")))?;
                let near = SimilarityQuery::Vector {
                    vector,
                    model: model_from_wire(&wire.model)?,
                    similarity: wire.similarity,
                };
                Self::Near(near, scope(wire.subjects, wire.predicate)?)
            }
            Wire::Image(wire) => {
                let near = SimilarityQuery::Image {
                    hash: VisualHash(fixed(&wire.hash, "image.hash")?),
                    bits_max: wire.bits_max,
                };
                Self::Near(near, scope(wire.subjects, wire.predicate)?)
            }
        })
    }
}

impl VoteForm {
    fn into_wire(self) -> wire::Votes {
        match self {
            Self::None => wire::Votes::Unspecified,
            Self::Counted => wire::Votes::Counted,
            Self::Whole => wire::Votes::Whole,
            Self::Newest(_) => wire::Votes::Newest,
        }
    }

    fn from_wire(wire: i32, voted_on: &[u8]) -> Result<Self, MalformedMessage> {
        let votes = match wire::Votes::try_from(wire) {
            Ok(wire::Votes::Unspecified) => Self::None,
            Ok(wire::Votes::Counted) => Self::Counted,
            Ok(wire::Votes::Whole) => Self::Whole,
            Ok(wire::Votes::Newest) => {
                return Ok(Self::Newest(RecordId(fixed(voted_on, "voted_on")?)));
            }
            Err(_unknown) => return Err(FieldFault::OutOfRange.of("votes")),
        };
        within(voted_on.len(), 0, "voted_on")?;
        Ok(votes)
    }
}

fn poll_from_wire(wire: wire::Poll) -> Result<(RecordId, VotePoll), MalformedMessage> {
    let wire::Poll {
        claim,
        weight,
        voters,
    } = wire;
    Ok((
        RecordId(fixed(&claim, "piece.polls.claim")?),
        VotePoll { weight, voters },
    ))
}

impl ScanPiece {
    /// Creates a scan result for `question` that has no records yet.
    pub fn about(question: Question) -> Self {
        Self {
            question,
            records: Vec::new(),
            damaged: None,
            continued: false,
            polls: Vec::new(),
            left_out: 0,
        }
    }

    /// The piece's approximate encoded size, in bytes.
    pub fn weight(&self) -> usize {
        let Question { subject, predicate } = &self.question;
        let texts = subject.as_str().len()
            + predicate.as_str().len()
            + self.damaged.as_ref().map_or(0, String::len);
        const POLL: usize = 48;
        texts
            + self.polls.len() * POLL
            + self
                .records
                .iter()
                .map(|held| held.record.weight())
                .sum::<usize>()
    }

    fn into_wire(self) -> wire::Piece {
        let poll = |(claim, poll): (RecordId, VotePoll)| wire::Poll {
            claim: claim.0.to_vec(),
            weight: poll.weight,
            voters: poll.voters,
        };
        wire::Piece {
            polls: self.polls.into_iter().map(poll).collect(),
            question: Some(question_into_wire(self.question)),
            records: self
                .records
                .into_iter()
                .map(HeldRecord::into_wire)
                .collect(),
            damaged: self
                .damaged
                .map_or_else(String::new, |text| clipped(text, TEXT_BYTES_MAX)),
            continued: self.continued,
            left_out: self.left_out,
        }
    }

    fn from_wire(wire: wire::Piece) -> Result<Self, MalformedMessage> {
        within(wire.records.len(), PAGE_RECORDS_MAX, "piece.records")?;
        within(wire.damaged.len(), TEXT_BYTES_MAX, "piece.damaged")?;
        within(wire.polls.len(), PAGE_RECORDS_MAX, "piece.polls")?;
        Ok(Self {
            question: question_from_wire(required(wire.question, "piece.question")?)?,
            records: wire
                .records
                .into_iter()
                .map(HeldRecord::from_wire)
                .collect::<Result<_, _>>()?,
            damaged: Some(wire.damaged).filter(|text| !text.is_empty()),
            continued: wire.continued,
            polls: wire
                .polls
                .into_iter()
                .map(poll_from_wire)
                .collect::<Result<_, _>>()?,
            left_out: wire.left_out,
        })
    }
}

fn subject(text: String) -> Result<Subject, MalformedMessage> {
    Subject::new(text).or(Err(FieldFault::OutOfRange.of("subject")))
}

fn predicate(text: String) -> Result<Predicate, MalformedMessage> {
    Predicate::new(text).or(Err(FieldFault::OutOfRange.of("predicate")))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::convert::laws::{self, refusal, sealed};
    use proptest::collection::vec;
    use proptest::option::of;
    use proptest::prelude::*;

    fn scopes() -> impl Strategy<Value = QuestionScope> {
        let parts = laws::subjects().prop_map(model::search::SubjectPart::Beginning);
        (vec(parts, 0..3), of(laws::predicates())).prop_map(|(subjects, predicate)| QuestionScope {
            subjects,
            predicate,
        })
    }

    fn selectors() -> impl Strategy<Value = ScanSelector> {
        let predicate = || of(laws::predicates());
        let named = |(subjects, predicates)| {
            ScanSelector::Named(NamedQuestions {
                subjects: BTreeSet::from_iter(subjects),
                predicates: BTreeSet::from_iter(predicates),
            })
        };
        prop_oneof![
            (vec(laws::subjects(), 0..3), vec(laws::predicates(), 0..3)).prop_map(named),
            (laws::subjects(), predicate()).prop_map(|(subject, predicate)| ScanSelector::Indexed(
                QuestionSelector::Subject { subject, predicate }
            )),
            ("[a-zé]{0,9}", predicate()).prop_map(|(prefix, predicate)| ScanSelector::Indexed(
                QuestionSelector::Prefix { prefix, predicate }
            )),
            laws::predicates().prop_map(|predicate| ScanSelector::Indexed(
                QuestionSelector::Predicate(predicate)
            )),
            any::<[u8; 32]>()
                .prop_map(|origin| ScanSelector::Indexed(QuestionSelector::Origin(origin))),
            (vec(-9.0_f32..9.0, 1..5), any::<u64>(), scopes()).prop_map(
                |(elements, similarity, scope)| {
                    let elements: Vec<_> = elements.into_iter().map(f64::from).collect();
                    let vector = Vector::new(&elements).unwrap();
                    let model = model_from_wire(&"m".repeat(elements.len() - 1)).unwrap();
                    ScanSelector::Near(
                        SimilarityQuery::Vector {
                            vector,
                            model,
                            similarity,
                        },
                        scope,
                    )
                }
            ),
            (any::<[u8; 8]>(), any::<u32>(), scopes()).prop_map(|(hash, bits_max, scope)| {
                let hash = VisualHash(hash);
                ScanSelector::Near(SimilarityQuery::Image { hash, bits_max }, scope)
            }),
            Just(ScanSelector::Indexed(QuestionSelector::All)),
        ]
    }

    fn questions() -> impl Strategy<Value = Question> {
        (laws::subjects(), laws::predicates())
            .prop_map(|(subject, predicate)| Question { subject, predicate })
    }

    #[test]
    fn the_laws_hold() {
        let forms = proptest::sample::select(vec![
            VoteForm::None,
            VoteForm::Counted,
            VoteForm::Whole,
            VoteForm::Newest(RecordId([7; 32])),
        ]);
        let between = (1..9_u64, 0..9_u64).prop_map(|(first, more)| {
            let at = |ms| compat::decode_time(Timestamp::from_ms(ms).unwrap().into());
            ValidMoments::Between(at(first), at(first + more))
        });
        let valid = prop_oneof![
            Just(ValidMoments::Unknown),
            Just(ValidMoments::Any),
            between
        ];
        let when = (
            (laws::home_sets(), valid),
            laws::stamps(),
            (any::<[bool; 3]>(), of(any::<[u8; 32]>().prop_map(AgentId))),
            forms,
        );
        let requests = (selectors(), of(questions()), 1..=SCAN_QUESTIONS_MAX, when);
        laws::holds(requests.prop_map(
            |(
                selector,
                after,
                limit,
                ((homes, valid), as_of, ([hints, abridge, is_large], agent), votes),
            )| {
                ScanRequest {
                    selector,
                    after,
                    limit,
                    homes,
                    as_of,
                    hints,
                    votes,
                    abridge,
                    is_large,
                    only_differing: hints != is_large,
                    embeddings: hints == is_large,
                    recent_statements: 1 + u32::from(abridge),
                    agent,
                    valid,
                }
            },
        ));
        let polls = (any::<[u8; 32]>(), any::<i64>(), any::<u32>())
            .prop_map(|(claim, weight, voters)| (RecordId(claim), VotePoll { weight, voters }));
        let said = (vec(laws::held(), 0..4), vec(polls, 0..3), any::<u64>());
        let pieces = (questions(), of(".{1,20}"), any::<bool>(), said).prop_map(
            |(question, damaged, continued, (records, polls, left_out))| ScanPiece {
                question,
                records,
                damaged,
                continued,
                polls,
                left_out,
            },
        );
        let stable = of(laws::stamps().prop_filter("zero is none", |stamp| *stamp != Stamp::ZERO));
        let end = (
            any::<bool>(),
            of(any::<u64>()),
            stable,
            vec(laws::held(), 0..3),
        )
            .prop_map(|(more, cutoff_age_ms, stable_at, loose)| ScanEnd {
                more,
                cutoff_age_ms,
                stable_at,
                loose,
            });
        laws::holds(
            (vec(pieces, 0..4), of(end)).prop_map(|(pieces, end)| ScanPage { pieces, end }),
        );
    }

    #[test]
    fn a_scan_that_breaks_a_rule_is_refused_with_the_field() {
        let request = || {
            sealed(ScanRequest {
                selector: ScanSelector::Indexed(QuestionSelector::All),
                after: None,
                limit: 1,
                homes: HomeSet::all(),
                as_of: Stamp::MAX,
                hints: false,
                votes: VoteForm::None,
                abridge: false,
                is_large: false,
                only_differing: false,
                embeddings: false,
                recent_statements: u32::MAX,
                agent: None,
                valid: ValidMoments::Unknown,
            })
        };
        use wire::scan_request::Selector as Wire;
        let selector = |selector| {
            refusal::<ScanRequest>(wire::ScanRequest {
                selector,
                ..request()
            })
        };
        assert_eq!(selector(None), FieldFault::Missing.of("selector"));
        assert_eq!(
            selector(Some(Wire::Predicate("a\0".to_owned()))),
            FieldFault::OutOfRange.of("predicate")
        );
        assert_eq!(
            selector(Some(Wire::Origin(vec![1; 31]))),
            FieldFault::Length(31).of("origin")
        );
        let prefix = wire::PrefixSelector {
            prefix: "x".repeat(1025),
            predicate: String::new(),
        };
        assert_eq!(
            selector(Some(Wire::Prefix(prefix))),
            FieldFault::TooLong(1024, 1025).of("prefix.prefix")
        );
        for limit in [0, SCAN_QUESTIONS_MAX + 1] {
            let wire = wire::ScanRequest { limit, ..request() };
            assert_eq!(
                refusal::<ScanRequest>(wire),
                FieldFault::OutOfRange.of("limit")
            );
        }
    }
}

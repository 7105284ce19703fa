//! Messages that search or count claims.

use super::headed;
use crate::convert::scan::{question_from_wire, question_into_wire};
use crate::field::{fixed, ids, put_ids, required, within};
use crate::homes::HomeSet;
use crate::limits::{FOUND_MAX, TEXT_BYTES_MAX};
use crate::malformed::{FieldFault, MalformedMessage};
use crate::{Message, MessageHeader, wire};
use model::near::SimilarityQuery;
use model::record::{ModelName, Predicate, Subject, Vector};
use model::search::{
    ClaimSearch, CountedField, FoundClaim, SearchRank, SearchStatistics, SearchWeights,
    SubjectPart, WordCount, WordMatching,
};
use model::{AgentId, RecordId, Stamp, SubjectTail};

/// Asks a node to search its index for claims.
#[derive(Clone, Debug, PartialEq)]
pub struct FindRequest {
    /// The search words and filters.
    pub search: ClaimSearch,
    /// The partitions to search.
    pub homes: HomeSet,
    /// Maximum number of questions or names to return, 1 to [`FOUND_MAX`].
    pub limit: u32,
    /// The kind of result to return.
    pub task: FindTask,
    /// Cluster-wide word weights; `None` to use those of the receiver's own index.
    pub weights: Option<SearchWeights>,
    /// The receiver waits briefly for its search index unless that was up to date at some point
    /// after this time, in milliseconds since the Unix epoch. With 0 it never waits.
    pub fresh_since_ms: u64,
}

/// The kind of result that a search returns.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum FindTask {
    /// The best-matching questions.
    Rank,
    /// The statistics of the search words.
    Weigh,
    /// Claim counts grouped by this field, for the names after the given one.
    Count(CountedField, String),
    /// The claims without a vector of this model and, if given, this length, newest first. Needs
    /// format version 4.
    Unembedded(ModelName, Option<u32>),
    /// The subjects with this tail, from the given subject on. Needs format version 4.
    Tail(SubjectTail, Option<Subject>),
    /// The embeddings of this claim, in any partition. Needs format version 4.
    Embeddings(RecordId),
}

/// The results of a search. Fields that the task does not ask for are empty.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct FindReply {
    /// The matching questions, best first.
    pub found: Vec<FoundClaim>,
    /// Names with their claim counts, in byte order.
    pub counts: Vec<(String, u64)>,
    /// Word statistics of the requested partitions.
    pub statistics: SearchStatistics,
    /// An upper bound on the stamps in the search index. `None` from an earlier release, which
    /// ignores weights, ranks, vectors and `fresh_since_ms`.
    pub latest: Option<Stamp>,
    /// Whether the index lacks the latest claims.
    pub is_behind: bool,
    /// In a vector search, the dimensions of the stored vectors.
    pub vector_lengths: Vec<u64>,
    /// The subjects with the requested tail, in ascending order.
    pub subjects: Vec<Subject>,
    /// The ids of the requested claim's embeddings.
    pub embeddings: Vec<RecordId>,
}

impl Message for FindRequest {
    headed!(FindRequest);

    fn seal(self, header: &MessageHeader) -> Self::Wire {
        let ClaimSearch {
            words,
            near,
            ids,
            subjects,
            predicate,
            agent,
            source,
            numbers,
            dates,
            after,
            until,
            is_confined,
            below,
        } = self.search;
        let model = model_into_wire(near.as_ref().and_then(SimilarityQuery::model));
        let (vector, similarity) = match near {
            Some(SimilarityQuery::Vector {
                vector, similarity, ..
            }) => (vector.as_slice().to_vec(), similarity),
            // Image searches use scans instead.
            Some(SimilarityQuery::Image { .. }) | None => (Vec::new(), 0),
        };
        wire::FindRequest {
            header: header.into_wire(),
            words,
            subjects: subjects_into_wire(subjects),
            predicate: predicate.map_or_else(String::new, |name| name.as_str().to_owned()),
            agent: agent.map_or_else(Vec::new, |agent| agent.0.to_vec()),
            source: source.map_or_else(Vec::new, |source| source.0.to_vec()),
            numbers: numbers.map(|[first, last]| wire::NumberSpan { first, last }),
            dates: dates.map(|[first, last]| wire::DateSpan { first, last }),
            accepted_after: after.to_bits(),
            homes: self.homes.into_wire(),
            limit: self.limit,
            ids: put_ids(ids.as_flattened()),
            accepted_until: until.map(Stamp::to_bits),
            confined: is_confined,
            weights: self
                .weights
                .map_or_else(Vec::new, |weights| weights.to_bytes()),
            below: below.map_or_else(Vec::new, |below| below.to_bytes()),
            vector,
            similarity,
            model,
            fresh_since_ms: self.fresh_since_ms,
            ..task_into_wire(self.task)
        }
    }

    fn open(wire: Self::Wire) -> Result<Self, MalformedMessage> {
        if wire.limit == 0 || wire.limit > FOUND_MAX {
            return Err(FieldFault::OutOfRange.of("limit"));
        }
        within(wire.words.len(), ClaimSearch::WORDS_BYTES_MAX, "words")?;
        within(wire.counted_after.len(), TEXT_BYTES_MAX, "counted_after")?;
        let task = task_from_wire(&wire)?;
        let model = model_from_wire(&wire.model)?;
        let predicate = (!wire.predicate.is_empty())
            .then(|| Predicate::new(wire.predicate).or(Err(FieldFault::OutOfRange.of("predicate"))))
            .transpose()?;
        let numbers = wire.numbers.map(|span| [span.first, span.last]);
        if numbers.is_some_and(|ends| ends.iter().any(|end| end.is_nan())) {
            return Err(FieldFault::OutOfRange.of("numbers"));
        }
        let ends = match wire.ids.is_empty() {
            true => Vec::new(),
            false => ids(&wire.ids, 2 * ClaimSearch::IDS_MAX, "ids")?,
        };
        let (ids, []) = ends.as_chunks() else {
            return Err(FieldFault::OutOfRange.of("ids"));
        };
        let elements: Vec<_> = wire.vector.into_iter().map(f64::from).collect();
        let near = unless_empty(&elements, "vector", |elements| {
            let (vector, similarity) = (Vector::new(elements).ok()?, wire.similarity);
            Some(SimilarityQuery::Vector {
                vector,
                model,
                similarity,
            })
        })?;
        let below = unless_empty(&wire.below, "below", |bytes| {
            let (below, rest) = SearchRank::from_bytes(bytes)?;
            rest.is_empty().then_some(below)
        })?;
        Ok(Self {
            search: ClaimSearch {
                words: wire.words,
                near,
                below,
                ids: ids.to_vec(),
                subjects: subjects_from_wire(wire.subjects)?,
                predicate,
                agent: optional(&wire.agent, "agent")?.map(AgentId),
                source: optional(&wire.source, "source")?.map(RecordId),
                numbers,
                dates: wire.dates.map(|span| [span.first, span.last]),
                after: Stamp::from_bits(wire.accepted_after),
                until: wire.accepted_until.map(Stamp::from_bits),
                is_confined: wire.confined,
            },
            homes: HomeSet::from_wire(&wire.homes, "homes")?,
            limit: wire.limit,
            task,
            weights: unless_empty(&wire.weights, "weights", SearchWeights::from_bytes)?,
            fresh_since_ms: wire.fresh_since_ms,
        })
    }
}

/// Returns a request in which only the fields of the task are set.
fn task_into_wire(task: FindTask) -> wire::FindRequest {
    let mut wire = wire::FindRequest::default();
    match task {
        FindTask::Rank => {}
        FindTask::Weigh => wire.weigh = true,
        FindTask::Count(field, after) => {
            wire.counted = counted_into_wire(field).into();
            wire.counted_after = after;
            if let CountedField::Prefix(bytes) = field {
                wire.prefix_bytes = bytes.into();
            }
        }
        FindTask::Unembedded(model, dimensions) => {
            wire.lacking_model = model.to_string();
            wire.lacking_dimensions = dimensions.unwrap_or(0);
        }
        FindTask::Tail(tail, first) => {
            wire.tail = tail.as_str().to_owned();
            wire.first_subject = first.map_or_else(String::new, |first| first.to_string());
        }
        FindTask::Embeddings(claim) => wire.embedded_claim = claim.0.to_vec(),
    }
    wire
}

fn task_from_wire(wire: &wire::FindRequest) -> Result<FindTask, MalformedMessage> {
    if let Some(model) = model_from_wire(&wire.lacking_model)? {
        let dimensions = Some(wire.lacking_dimensions).filter(|it| *it > 0);
        return Ok(FindTask::Unembedded(model, dimensions));
    }
    if let Some(claim) = optional(&wire.embedded_claim, "embedded_claim")? {
        return Ok(FindTask::Embeddings(RecordId(claim)));
    }
    if !wire.tail.is_empty() {
        let tail = SubjectTail::new(&wire.tail).or(Err(FieldFault::OutOfRange.of("tail")))?;
        let first = wire.first_subject.as_str();
        let first = unless_empty(first.as_bytes(), "first_subject", |_| {
            Subject::new(first).ok()
        })?;
        return Ok(FindTask::Tail(tail, first));
    }
    Ok(match counted_from_wire(wire.counted, wire.prefix_bytes)? {
        Some(field) => FindTask::Count(field, wire.counted_after.clone()),
        None if wire.weigh => FindTask::Weigh,
        None => FindTask::Rank,
    })
}

pub(super) fn model_into_wire(model: Option<&ModelName>) -> String {
    model.map_or_else(String::new, ToString::to_string)
}

pub(super) fn model_from_wire(name: &str) -> Result<Option<ModelName>, MalformedMessage> {
    unless_empty(name.as_bytes(), "model", |_| ModelName::new(name).ok())
}

fn unless_empty<Element, T>(
    elements: &[Element],
    name: &'static str,
    read: impl FnOnce(&[Element]) -> Option<T>,
) -> Result<Option<T>, MalformedMessage> {
    let read = || read(elements).ok_or_else(|| FieldFault::OutOfRange.of(name));
    (!elements.is_empty()).then(read).transpose()
}

pub(super) fn subjects_into_wire(parts: Vec<SubjectPart>) -> Vec<wire::SubjectSpan> {
    let span = |part: SubjectPart| wire::SubjectSpan {
        text: part.text().to_owned(),
        whole: matches!(part, SubjectPart::One(_)),
    };
    parts.into_iter().map(span).collect()
}

pub(super) fn subjects_from_wire(
    spans: Vec<wire::SubjectSpan>,
) -> Result<Vec<SubjectPart>, MalformedMessage> {
    within(spans.len(), ClaimSearch::SUBJECTS_MAX, "subjects")?;
    let part = |span: wire::SubjectSpan| {
        let subject = Subject::new(span.text).or(Err(FieldFault::OutOfRange.of("subjects")))?;
        Ok(if span.whole {
            SubjectPart::One(subject)
        } else {
            SubjectPart::Beginning(subject)
        })
    };
    spans.into_iter().map(part).collect()
}

fn optional(bytes: &[u8], name: &'static str) -> Result<Option<[u8; 32]>, MalformedMessage> {
    (!bytes.is_empty()).then(|| fixed(bytes, name)).transpose()
}

fn counted_into_wire(field: CountedField) -> wire::CountedName {
    match field {
        CountedField::Subject => wire::CountedName::Subject,
        CountedField::Prefix(_) => wire::CountedName::Prefix,
        CountedField::Predicate => wire::CountedName::Predicate,
        CountedField::Agent => wire::CountedName::Agent,
        CountedField::Source => wire::CountedName::Source,
    }
}

fn counted_from_wire(
    wire: i32,
    prefix_bytes: u32,
) -> Result<Option<CountedField>, MalformedMessage> {
    Ok(match wire::CountedName::try_from(wire) {
        Ok(wire::CountedName::Unspecified) => None,
        Ok(wire::CountedName::Subject) => Some(CountedField::Subject),
        Ok(wire::CountedName::Prefix) => {
            let bytes = prefix_bytes.try_into();
            Some(CountedField::Prefix(
                bytes.or(Err(FieldFault::OutOfRange.of("prefix_bytes")))?,
            ))
        }
        Ok(wire::CountedName::Predicate) => Some(CountedField::Predicate),
        Ok(wire::CountedName::Agent) => Some(CountedField::Agent),
        Ok(wire::CountedName::Source) => Some(CountedField::Source),
        Err(_) => return Err(FieldFault::OutOfRange.of("counted")),
    })
}

impl Message for FindReply {
    headed!(FindReply);

    fn seal(self, header: &MessageHeader) -> Self::Wire {
        let found = |found: FoundClaim| wire::FoundClaim {
            question: Some(question_into_wire(found.question)),
            id: found.rank.id.0.to_vec(),
            whole: found.rank.is_whole,
            score: found.rank.score(),
            accepted: found.accepted.to_bits(),
            time: Some(found.rank.time),
            guess: found.is_guess,
            similarity: found.similarity,
        };
        let word = |count: Option<WordCount>| {
            count.map_or_else(wire::WordCount::default, |count| wire::WordCount {
                matching: Some(count.matching as u32),
                claims: count.claims,
                labels: count.labels,
            })
        };
        wire::FindReply {
            header: header.into_wire(),
            latest: self.latest.map(Stamp::to_bits),
            behind: self.is_behind,
            vector_lengths: self.vector_lengths,
            subjects: self.subjects.iter().map(ToString::to_string).collect(),
            embeddings: put_ids(&self.embeddings),
            claims: self.statistics.claims,
            length: self.statistics.length,
            words: self.statistics.words.into_iter().map(word).collect(),
            found: self.found.into_iter().map(found).collect(),
            counts: self
                .counts
                .into_iter()
                .map(|(name, claims)| wire::NameCount { name, claims })
                .collect(),
        }
    }

    fn open(wire: Self::Wire) -> Result<Self, MalformedMessage> {
        let max = usize::try_from(FOUND_MAX).unwrap_or(usize::MAX);
        within(wire.found.len(), max, "found")?;
        within(wire.counts.len(), max, "counts")?;
        within(wire.subjects.len(), max, "subjects")?;
        let subject =
            |name: String| Subject::new(name).or(Err(FieldFault::OutOfRange.of("subjects")));
        let found = |found: wire::FoundClaim| {
            if !found.score.is_finite() {
                return Err(FieldFault::OutOfRange.of("found.score"));
            }
            Ok(FoundClaim {
                question: question_from_wire(required(found.question, "found.question")?)?,
                rank: SearchRank {
                    is_whole: found.whole,
                    score_bits: found.score.abs().to_bits(),
                    time: found.time.unwrap_or(found.accepted),
                    id: RecordId(fixed(&found.id, "found.id")?),
                },
                accepted: Stamp::from_bits(found.accepted),
                is_guess: found.guess,
                similarity: found.similarity,
            })
        };
        within(wire.words.len(), SearchWeights::WORDS_MAX, "words")?;
        let word = |count: wire::WordCount| {
            Some(WordCount {
                matching: *WordMatching::ALL.get(usize::try_from(count.matching?).ok()?)?,
                claims: count.claims,
                labels: count.labels,
            })
        };
        let count = |count: wire::NameCount| {
            within(count.name.len(), TEXT_BYTES_MAX, "counts.name")?;
            Ok((count.name, count.claims))
        };
        Ok(Self {
            statistics: SearchStatistics {
                claims: wire.claims,
                length: wire.length,
                words: wire.words.into_iter().map(word).collect(),
            },
            latest: wire.latest.map(Stamp::from_bits),
            is_behind: wire.behind,
            vector_lengths: wire.vector_lengths,
            subjects: wire
                .subjects
                .into_iter()
                .map(subject)
                .collect::<Result<_, _>>()?,
            embeddings: match wire.embeddings.is_empty() {
                true => Vec::new(),
                false => ids(&wire.embeddings, max, "embeddings")?,
            },
            found: wire
                .found
                .into_iter()
                .map(found)
                .collect::<Result<_, _>>()?,
            counts: wire
                .counts
                .into_iter()
                .map(count)
                .collect::<Result<_, _>>()?,
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::convert::laws::{self, predicates, refusal, sealed, stamps, subjects};
    use model::{Home, Question};
    use proptest::collection::vec;
    use proptest::prelude::*;

    fn request() -> FindRequest {
        FindRequest {
            search: ClaimSearch::default(),
            homes: [Home::GLOBAL].into_iter().collect(),
            limit: 1,
            task: FindTask::Rank,
            weights: None,
            fresh_since_ms: 0,
        }
    }

    fn rank(id: RecordId, is_whole: bool, score: f32) -> SearchRank {
        SearchRank {
            is_whole,
            score_bits: score.abs().to_bits(),
            time: 5,
            id,
        }
    }

    #[test]
    fn the_laws_hold() {
        let part = (subjects(), any::<bool>()).prop_map(|(subject, is_whole)| {
            if is_whole {
                SubjectPart::One(subject)
            } else {
                SubjectPart::Beginning(subject)
            }
        });
        let ranges = (
            vec([laws::ids(), laws::ids()], 0..3),
            prop::option::of(any::<[f64; 2]>()),
            prop::option::of(any::<[i64; 2]>()),
            stamps(),
            prop::option::of(stamps()),
        );
        let names = (
            prop::option::of(predicates()),
            prop::option::of(any::<[u8; 32]>()),
            prop::option::of(any::<[u8; 32]>()),
        );
        let counted = (prop::sample::select(&CountedField::ALL[..]), "[a-z]{0,9}");
        let all = (
            ".{0,40}",
            vec(part, 0..4),
            names,
            ranges,
            prop::option::of(counted),
        );
        laws::holds(all.prop_map(|(words, subjects, names, ranges, counted)| {
            let (predicate, agent, source) = names;
            let (ids, numbers, dates, after, until) = ranges;
            FindRequest {
                search: ClaimSearch {
                    words,
                    ids,
                    subjects,
                    predicate,
                    agent: agent.map(AgentId),
                    source: source.map(RecordId),
                    numbers,
                    dates,
                    after,
                    until,
                    is_confined: agent.is_some(),
                    near: source.map(|_| SimilarityQuery::Vector {
                        vector: Vector::new(&[0.5, -1.0]).unwrap(),
                        model: agent.map(|_| ModelName::new("m").unwrap()),
                        similarity: 7,
                    }),
                    below: source.map(|id| rank(RecordId(id), true, 1.5)),
                },
                task: match counted {
                    Some((field, after)) => FindTask::Count(field, after),
                    None if agent.is_some() => FindTask::Weigh,
                    None => FindTask::Rank,
                },
                weights: SearchWeights::from_bytes(&[0, 0, 0, 9, 0, 0, 1, 2, 3, 1]),
                fresh_since_ms: after.to_bits(),
                ..request()
            }
        }));
        let found = (
            subjects(),
            predicates(),
            laws::ids(),
            any::<(bool, f32)>(),
            stamps(),
        );
        let found = found.prop_map(|(subject, predicate, id, fit, accepted)| FoundClaim {
            question: Question { subject, predicate },
            rank: rank(id, fit.0, fit.1),
            is_guess: !fit.0,
            similarity: fit.0.then_some(7),
            accepted,
        });
        let replies = (vec(found, 0..4), vec(("[a-z]{0,9}", any::<u64>()), 0..4));
        laws::holds(replies.prop_map(|(found, counts)| {
            let word = |matching| WordCount {
                matching,
                claims: 2,
                labels: 1,
            };
            let words = WordMatching::ALL
                .map(word)
                .map(Some)
                .into_iter()
                .chain([None]);
            FindReply {
                latest: found.first().map(|found| found.accepted),
                is_behind: counts.is_empty(),
                vector_lengths: vec![3, 768],
                subjects: found.iter().map(|it| it.question.subject.clone()).collect(),
                embeddings: found.iter().map(|it| it.rank.id).collect(),
                statistics: SearchStatistics {
                    claims: 3,
                    length: 9,
                    words: words.collect(),
                },
                found,
                counts,
            }
        }));
    }

    #[test]
    fn the_tasks_of_format_version_4_read_back() {
        let tail = SubjectTail::new("b/c").unwrap();
        for task in [
            FindTask::Unembedded(ModelName::new("m").unwrap(), None),
            FindTask::Unembedded(ModelName::new("m").unwrap(), Some(384)),
            FindTask::Tail(tail.clone(), None),
            FindTask::Tail(tail, Subject::new("a://b/c").ok()),
            FindTask::Embeddings(RecordId([7; 32])),
        ] {
            assert_eq!(task_from_wire(&task_into_wire(task.clone())).unwrap(), task);
        }
    }

    #[test]
    fn a_search_that_no_node_would_send_is_refused() {
        let sent = || sealed(request());
        let nan = wire::NumberSpan {
            first: 0.0,
            last: f64::NAN,
        };
        let out_of_range = |field| FieldFault::OutOfRange.of(field);
        for (odd, expected) in [
            (wire::FindRequest { limit: 0, ..sent() }, "limit"),
            (
                wire::FindRequest {
                    limit: FOUND_MAX + 1,
                    ..sent()
                },
                "limit",
            ),
            (
                wire::FindRequest {
                    counted: 9,
                    ..sent()
                },
                "counted",
            ),
            (
                wire::FindRequest {
                    numbers: Some(nan),
                    ..sent()
                },
                "numbers",
            ),
        ] {
            assert_eq!(refusal::<FindRequest>(odd), out_of_range(expected));
        }
    }
}

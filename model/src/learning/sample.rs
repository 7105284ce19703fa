//! The training questions, stored compactly and downsampled to fit in memory.

use super::ObservedQuestion;
use super::arithmetic::narrow;
use super::crowds::FULL_CREDENCE;
use super::tables::LABELS_MAX;
use super::tolerances::NumberShape;
use crate::AgentId;
use crate::comparison::comparison_key;
use std::collections::BTreeMap;

// Bytes charged against the memory limit, including working memory. They are constants instead of
// type sizes, so that every machine draws the same sample.
const CLAIM_BYTES: usize = 80;
const QUESTION_BYTES: usize = 224;
const AUTHOR_BYTES: usize = 256;
const PREDICATE_BYTES: usize = 8192;
/// Maximum length of a value that can be a label.
const LABEL_BYTES_MAX: usize = 256;
/// The training sample is halved whenever it exceeds its memory limit. A question with a gold
/// standard survives this many extra halvings.
const GOLD_HALVINGS: u32 = 16;

/// One voice's statement of one value, stored compactly in the training sample.
#[derive(Clone, Copy, Debug)]
pub(super) struct SampledClaim {
    pub(super) voice: u32,
    pub(super) author: u32,
    pub(super) value: u32,
    pub(super) confidence: u32,
}

/// A training question, which has a gold standard or at least two voices.
#[derive(Debug)]
pub(super) struct SampledQuestion {
    pub(super) claims: Box<[SampledClaim]>,
    pub(super) values: usize,
    /// Each value's index among the predicate's labels. Unused once the predicate is `open`.
    pub(super) labels: Box<[u8]>,
    pub(super) gold: Box<[usize]>,
    pub(super) many: bool,
    /// Whether the question has several independent voices, so that their values can be compared.
    pub(super) compared: bool,
    /// How much the agreement of the authors counts, from 0 to [`FULL_CREDENCE`] in a crowd.
    pub(super) credence: u8,
    pub(super) numbers: Option<NumberShape>,
    /// How often the training sample can be halved, to save memory, before this question is
    /// dropped.
    halvings: u32,
}

/// The training questions sampled for one predicate.
#[derive(Debug, Default)]
pub(super) struct SampledPredicate {
    pub(super) questions: Vec<SampledQuestion>,
    /// The comparison keys of the predicate's values, unless it is `open`.
    pub(super) labels: Vec<String>,
    /// True if the predicate's values cannot be treated as a small set of class labels: they are
    /// too many, too long, or come in lists.
    pub(super) open: bool,
}

/// The training sample: all questions if they fit in memory, or else those whose hash ends in
/// `halvings` zero bits.
#[derive(Debug, Default)]
pub(super) struct QuestionSample {
    pub(super) predicates: BTreeMap<String, SampledPredicate>,
    pub(super) authors: BTreeMap<AgentId, u32>,
    pub(super) halvings: u32,
    /// Bytes charged against the memory limit, excluding the authors.
    bytes: usize,
}

impl QuestionSample {
    /// Adds a question, with `gold` as its true values, and downsamples to stay within `bytes_max`.
    pub(super) fn add(
        &mut self,
        question: &ObservedQuestion<'_>,
        gold: &[usize],
        bytes_max: usize,
    ) {
        let voices = question.testimonies.chunk_by(|a, b| a.voice == b.voice);
        let voices = voices.count();
        if voices == 0 || (voices == 1 && gold.is_empty()) {
            return;
        }
        let halvings = halvings(question) + u32::from(!gold.is_empty()) * GOLD_HALVINGS;
        if halvings < self.halvings {
            return;
        }
        let claims = question.testimonies.iter().map(|testimony| {
            let next = narrow(self.authors.len());
            SampledClaim {
                voice: narrow(testimony.voice),
                author: *self.authors.entry(testimony.author).or_insert(next),
                value: narrow(testimony.value),
                confidence: narrow(testimony.confidence),
            }
        });
        let claims = claims.collect();
        let predicate = self.predicates.entry(question.predicate.to_owned());
        let predicate = predicate.or_insert_with(|| {
            self.bytes += PREDICATE_BYTES;
            SampledPredicate::default()
        });
        let sampled = SampledQuestion {
            claims,
            values: question.values.len(),
            labels: predicate.label(question).unwrap_or_default(),
            gold: gold.into(),
            many: question.many,
            compared: voices > 1,
            credence: FULL_CREDENCE,
            numbers: NumberShape::of(question),
            halvings,
        };
        self.bytes += sampled.bytes();
        predicate.questions.push(sampled);
        while self.bytes + self.authors.len() * AUTHOR_BYTES > bytes_max {
            self.halve();
        }
    }

    pub(super) fn questions(&self) -> impl Iterator<Item = &SampledQuestion> {
        (self.predicates.values()).flat_map(|predicate| &predicate.questions)
    }

    pub(super) fn questions_mut(&mut self) -> impl Iterator<Item = &mut SampledQuestion> {
        (self.predicates.values_mut()).flat_map(|predicate| &mut predicate.questions)
    }

    /// Forgets authors without claims, and numbers the others in the order of their ids.
    pub(super) fn renumber(&mut self) {
        let mut numbers = vec![None; self.authors.len()];
        for claim in self.questions().flat_map(|question| &question.claims) {
            if let Some(number) = numbers.get_mut(claim.author as usize) {
                *number = Some(0);
            }
        }
        let mut next = 0;
        self.authors.retain(|_, number| {
            let Some(Some(new)) = numbers.get_mut(*number as usize) else {
                return false;
            };
            *new = next;
            *number = next;
            next += 1;
            true
        });
        for claim in (self.questions_mut()).flat_map(|question| &mut question.claims) {
            let number = numbers.get(claim.author as usize).copied().flatten();
            claim.author = number.unwrap_or(0);
        }
    }

    fn halve(&mut self) {
        self.halvings += 1;
        self.predicates.retain(|_, predicate| {
            (predicate.questions).retain(|question| question.halvings >= self.halvings);
            predicate.questions.shrink_to_fit();
            !predicate.questions.is_empty()
        });
        self.renumber();
        let questions: usize = self.questions().map(SampledQuestion::bytes).sum();
        self.bytes = questions + self.predicates.len() * PREDICATE_BYTES;
    }
}

impl SampledQuestion {
    /// Groups the claims that are judged together: a voice's whole list, or else a single claim.
    pub(super) fn statements(&self) -> impl Iterator<Item = &[SampledClaim]> {
        (self.claims).chunk_by(|a, b| self.many && a.voice == b.voice)
    }

    /// Whether the authors' values on this question can be compared with a gold standard or with
    /// each other.
    pub(super) fn checks(&self) -> bool {
        self.compared || !self.gold.is_empty()
    }

    /// Whether agreement on this question contributes to its authors' weights.
    pub(super) fn weighs(&self) -> bool {
        self.compared && self.credence > 0
    }

    /// Whether the question has several voices, but belongs to no crowd.
    pub(super) fn is_among_few(&self) -> bool {
        self.compared && self.credence < FULL_CREDENCE
    }

    fn bytes(&self) -> usize {
        QUESTION_BYTES + self.claims.len().max(self.values) * CLAIM_BYTES
    }
}

impl SampledPredicate {
    fn label(&mut self, question: &ObservedQuestion<'_>) -> Option<Box<[u8]>> {
        if self.open {
            return None;
        }
        let place = |value| {
            let key = comparison_key(value);
            let known = self.labels.iter().position(|label| *label == key);
            let place = known.unwrap_or(self.labels.len());
            if question.many || place >= LABELS_MAX || key.len() > LABEL_BYTES_MAX {
                return None;
            }
            if known.is_none() {
                self.labels.push(key);
            }
            u8::try_from(place).ok()
        };
        let labels: Option<Box<[u8]>> = question.values.iter().copied().map(place).collect();
        if labels.is_none() {
            self.open = true;
            self.labels = Vec::new();
        }
        labels
    }
}

fn halvings(question: &ObservedQuestion<'_>) -> u32 {
    let mut hasher = blake3::Hasher::new();
    hasher.update(question.subject.as_bytes());
    hasher.update(&[0]);
    hasher.update(question.predicate.as_bytes());
    let hash = hasher.finalize();
    let start = hash.as_bytes().first_chunk().copied().unwrap_or_default();
    u64::from_le_bytes(start).trailing_zeros()
}

//! The criteria of a search for claims: words, and other properties that claims share.
//!
//! Owners score how well a claim fits, by weights that all of them share. No answer of a lens
//! depends on it.

use crate::near::SimilarityQuery;
use crate::record::{Predicate, Subject};
use crate::{AgentId, Question, RecordId, Stamp};

/// Subjects that are selected together.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum SubjectPart {
    /// A single one.
    One(Subject),
    /// All that begin so.
    Beginning(Subject),
}

impl SubjectPart {
    /// Whether some of it comes after a subject, or is that one.
    pub fn ends_behind(&self, after: Option<&Subject>) -> bool {
        after.is_none_or(|after| self.text() >= after.as_str() || self.contains(after))
    }

    /// Whether a subject is among them.
    pub fn contains(&self, subject: &Subject) -> bool {
        match self {
            Self::One(one) => one == subject,
            Self::Beginning(prefix) => subject.as_str().starts_with(prefix.as_str()),
        }
    }

    /// The subject, or how those subjects begin.
    pub fn text(&self) -> &str {
        match self {
            Self::One(subject) | Self::Beginning(subject) => subject.as_str(),
        }
    }
}

/// The questions among which a search by likeness looks; by default all.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct QuestionScope {
    /// About one of these subjects, at most [`ClaimSearch::SUBJECTS_MAX`]; empty for any.
    pub subjects: Vec<SubjectPart>,
    /// With this predicate.
    pub predicate: Option<Predicate>,
}

impl QuestionScope {
    /// Whether a question is among them.
    pub fn contains(&self, Question { subject, predicate }: &Question) -> bool {
        let is_about = self.subjects.iter().any(|part| part.contains(subject));
        (is_about || self.subjects.is_empty())
            && self.predicate.as_ref().is_none_or(|only| only == predicate)
    }
}

/// Which claims are searched for: those to which all of this applies.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct ClaimSearch {
    /// Words of subject, predicate, value, notes or source; empty for any claim. At most
    /// [`ClaimSearch::WORDS_BYTES_MAX`].
    pub words: String,
    /// Or with a vector like this one. Beside words it adds to their score.
    pub near: Option<SimilarityQuery>,
    /// With an id in one of these ranges, ends included: at most [`ClaimSearch::IDS_MAX`]; empty
    /// for any.
    pub ids: Vec<[RecordId; 2]>,
    /// About one of these subjects, at most [`ClaimSearch::SUBJECTS_MAX`]; empty for any.
    pub subjects: Vec<SubjectPart>,
    /// With this predicate.
    pub predicate: Option<Predicate>,
    /// One of its authors.
    pub agent: Option<AgentId>,
    /// The source that it rests on.
    pub source: Option<RecordId>,
    /// Its value is a number from the first to the second of these.
    pub numbers: Option<[f64; 2]>,
    /// Its value is a day or a time that begins between these, in milliseconds since the Unix
    /// epoch.
    pub dates: Option<[i64; 2]>,
    /// Accepted later than this.
    pub after: Stamp,
    /// Accepted no later than this.
    pub until: Option<Stamp>,
    /// Whether the searcher may not read everything. Then nothing outside of `subjects` may change
    /// what is found, or its score.
    pub is_confined: bool,
    /// Ranked lower than this.
    pub below: Option<SearchRank>,
}

impl ClaimSearch {
    /// The most bytes of words.
    pub const WORDS_BYTES_MAX: usize = 1_024;
    /// The most ranges of ids.
    pub const IDS_MAX: usize = 1_024;
    /// The most parts of all subjects.
    pub const SUBJECTS_MAX: usize = 4_096;

    /// Whether claims are ranked by how well they fit, and not by when they were accepted.
    pub fn is_scored(&self) -> bool {
        self.has_words() || self.near.is_some()
    }

    /// Whether words are asked for, usable or not.
    pub fn has_words(&self) -> bool {
        !self.words.trim().is_empty()
    }

    /// How many elements its vector has, if it has one.
    pub fn vector_length(&self) -> Option<usize> {
        match self.near.as_ref()? {
            SimilarityQuery::Vector { vector, .. } => Some(vector.elements().len()),
            SimilarityQuery::Image { .. } => None,
        }
    }
}

/// The place of a claim in a search. The greater one comes first, and no two are equal.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct SearchRank {
    /// Whether it has every word.
    pub is_whole: bool,
    /// The bits of [`SearchRank::score`], which sort as that does.
    pub score_bits: u32,
    /// Its own time in milliseconds or, if the search has no scores, the bits of its stamp.
    pub time: u64,
    /// The claim.
    pub id: RecordId,
}

impl SearchRank {
    /// How well it fits, next to others that are as whole: finite, and not below zero.
    pub fn score(&self) -> f32 {
        f32::from_bits(self.score_bits)
    }

    /// For messages and cursors: its fields in their order, 45 bytes. Numbers are big-endian.
    pub fn to_bytes(&self) -> Vec<u8> {
        let (score, time) = (self.score_bits.to_be_bytes(), self.time.to_be_bytes());
        [&[self.is_whole.into()][..], &score, &time, &self.id.0].concat()
    }

    /// Reads what [`SearchRank::to_bytes`] wrote, and returns the bytes behind it too.
    pub fn from_bytes(bytes: &[u8]) -> Option<(Self, &[u8])> {
        let (is_whole, bytes) = bytes.split_first()?;
        let (score, bytes) = bytes.split_first_chunk()?;
        let (time, bytes) = bytes.split_first_chunk()?;
        let (id, bytes) = bytes.split_first_chunk()?;
        let rank = Self {
            is_whole: *is_whole != 0,
            score_bits: u32::from_be_bytes(*score),
            time: u64::from_be_bytes(*time),
            id: RecordId(*id),
        };
        Some((rank, bytes))
    }
}

/// A question on which a claim was found.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FoundClaim {
    /// The question.
    pub question: Question,
    /// Its best claim.
    pub rank: SearchRank,
    /// When that was accepted.
    pub accepted: Stamp,
    /// Whether it has a word only as the beginning of another, or misspelt.
    pub is_guess: bool,
}

/// How freely a word is matched. A search takes the first way in which any claim has the word.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum WordMatching {
    /// As itself, or in another form.
    Forms,
    /// As the beginning of other words.
    Beginning,
    /// As misspelt in one place.
    OneTypo,
    /// As misspelt in two.
    TwoTypos,
}

impl WordMatching {
    /// All of them, each at the place of its number in messages and cursors.
    pub const ALL: [Self; 4] = [Self::Forms, Self::Beginning, Self::OneTypo, Self::TwoTypos];
}

/// What the claims of some homes have of the words of a search.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct SearchStatistics {
    /// How many claims there are.
    pub claims: u64,
    /// How many words they have in all.
    pub length: u64,
    /// For each word; nothing if no claim has it in any way.
    pub words: Vec<Option<WordCount>>,
}

/// How many claims have a word.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct WordCount {
    /// The first way in which any has it.
    pub matching: WordMatching,
    /// How many have it so in their own text.
    pub claims: u64,
    /// How many of these name their subject with it.
    pub labels: u64,
}

impl SearchStatistics {
    /// Adds those of other homes.
    pub fn add(&mut self, other: Self) {
        self.claims = self.claims.saturating_add(other.claims);
        self.length = self.length.saturating_add(other.length);
        self.words
            .resize(self.words.len().max(other.words.len()), None);
        for (sum, more) in self.words.iter_mut().zip(other.words) {
            *sum = match (*sum, more) {
                (Some(one), Some(other)) if one.matching == other.matching => Some(WordCount {
                    claims: one.claims.saturating_add(other.claims),
                    labels: one.labels.saturating_add(other.labels),
                    ..one
                }),
                (one, other) => one.into_iter().chain(other).min_by_key(|it| it.matching),
            };
        }
    }
}

/// All that a score depends on beside the claim. It is the same at every owner and on every page.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct SearchWeights {
    /// How many words a claim has on average.
    pub mean_length: u32,
    /// For each word, at most [`SearchWeights::WORDS_MAX`].
    pub words: Vec<WordWeight>,
}

/// How a word is matched, and what that counts.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct WordWeight {
    /// The rarer the word, the greater.
    pub weight: u32,
    /// How freely.
    pub matching: WordMatching,
    /// Whether it finds all claims on the subjects that have it in a name.
    pub finds_subjects: bool,
}

impl SearchWeights {
    /// The most words that are looked for.
    pub const WORDS_MAX: usize = 32;

    /// For messages and cursors: the mean length in 4 bytes, then for each word its weight in 4,
    /// its way of matching in 1, and in 1 whether it finds subjects. Numbers are big-endian.
    pub fn to_bytes(&self) -> Vec<u8> {
        let mut bytes = self.mean_length.to_be_bytes().to_vec();
        for word in &self.words {
            bytes.extend(word.weight.to_be_bytes());
            bytes.extend([word.matching as u8, word.finds_subjects.into()]);
        }
        bytes
    }

    /// The inverse of [`SearchWeights::to_bytes`].
    pub fn from_bytes(bytes: &[u8]) -> Option<Self> {
        let (mean_length, rest) = bytes.split_first_chunk()?;
        let (words, rest) = rest.as_chunks::<6>();
        let word = |&[a, b, c, d, matching, finds_subjects]: &[u8; 6]| {
            Some(WordWeight {
                weight: u32::from_be_bytes([a, b, c, d]),
                matching: *WordMatching::ALL.get(usize::from(matching))?,
                finds_subjects: finds_subjects != 0,
            })
        };
        (rest.is_empty() && words.len() <= Self::WORDS_MAX).then_some(Self {
            mean_length: u32::from_be_bytes(*mean_length),
            words: words.iter().map(word).collect::<Option<_>>()?,
        })
    }
}

/// By what claims are counted.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum CountedField {
    /// What they are about.
    Subject,
    /// The next level of their subjects, behind so many bytes.
    Prefix(u16),
    /// The predicate.
    Predicate,
    /// Each of their authors.
    Agent,
    /// What they rest on.
    Source,
}

impl CountedField {
    /// All of them.
    pub const ALL: [Self; 5] = [
        Self::Subject,
        Self::Prefix(0),
        Self::Predicate,
        Self::Agent,
        Self::Source,
    ];

    /// The word that stands for it.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Subject => "subject",
            Self::Prefix(_) => "prefix",
            Self::Predicate => "predicate",
            Self::Agent => "agent",
            Self::Source => "source",
        }
    }

    /// The field that a word stands for.
    pub fn from_word(word: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|field| field.as_str() == word)
    }
}

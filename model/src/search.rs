//! Types for searching claims by words and other criteria.
//!
//! Owners score claims with the same shared weights. No lens depends on these scores.

use crate::lens::Millionths;
use crate::near::SimilarityQuery;
use crate::record::{Predicate, Subject};
use crate::{AgentId, Question, RecordId, Stamp};

/// A selection of subjects: a single one, or all with a prefix.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum SubjectPart {
    /// Exactly this subject.
    One(Subject),
    /// All subjects that start with this prefix.
    Beginning(Subject),
}

impl SubjectPart {
    /// The subjects that begin with `prefix`, in ascending order. With `whole_segments`, `user://1`
    /// selects that subject and those under `user://1/`, but not `user://12`.
    pub fn under(prefix: &Subject, whole_segments: bool) -> Vec<Self> {
        if !whole_segments || prefix.as_str().ends_with('/') {
            return vec![Self::Beginning(prefix.clone())];
        }
        // If the slash makes the name too long, no subject can be below it.
        let below = Subject::new(format!("{prefix}/")).map(Self::Beginning);
        Vec::from_iter([Self::One(prefix.clone())].into_iter().chain(below))
    }

    /// Whether any selected subject sorts at or after `after`. Always true for `None`.
    pub fn ends_behind(&self, after: Option<&Subject>) -> bool {
        after.is_none_or(|after| self.text() >= after.as_str() || self.contains(after))
    }

    /// Whether this selection includes `subject`.
    pub fn contains(&self, subject: &Subject) -> bool {
        match self {
            Self::One(one) => one == subject,
            Self::Beginning(prefix) => subject.as_str().starts_with(prefix.as_str()),
        }
    }

    /// The subject or the prefix, as text.
    pub fn text(&self) -> &str {
        match self {
            Self::One(subject) | Self::Beginning(subject) => subject.as_str(),
        }
    }
}

/// The questions that a similarity search covers; by default all.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct QuestionScope {
    /// The subjects to search, at most [`ClaimSearch::SUBJECTS_MAX`] entries; empty for all.
    pub subjects: Vec<SubjectPart>,
    /// Restricts the search to this predicate.
    pub predicate: Option<Predicate>,
}

impl QuestionScope {
    /// Whether a question is in this scope.
    pub fn contains(&self, Question { subject, predicate }: &Question) -> bool {
        let is_about = self.subjects.iter().any(|part| part.contains(subject));
        (is_about || self.subjects.is_empty())
            && self.predicate.as_ref().is_none_or(|only| only == predicate)
    }
}

/// The criteria of a search. A claim must pass all of the filters.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct ClaimSearch {
    /// Words to find in the subject, predicate, value, notes or source; empty matches any claim. At
    /// most [`ClaimSearch::WORDS_BYTES_MAX`] bytes.
    pub words: String,
    /// Also matches claims with a similar vector. Similarity adds to the score from `words`.
    pub near: Option<SimilarityQuery>,
    /// Inclusive ranges of claim ids to search, at most [`ClaimSearch::IDS_MAX`]; empty for all.
    pub ids: Vec<[RecordId; 2]>,
    /// The subjects to search, at most [`ClaimSearch::SUBJECTS_MAX`] entries; empty for all.
    pub subjects: Vec<SubjectPart>,
    /// Only claims with this predicate.
    pub predicate: Option<Predicate>,
    /// Only claims that this agent signed.
    pub agent: Option<AgentId>,
    /// Only claims that cite this source.
    pub source: Option<RecordId>,
    /// Only claims whose value is a number in this inclusive range.
    pub numbers: Option<[f64; 2]>,
    /// Only claims whose value is a date or time that starts in this range, in milliseconds since
    /// the Unix epoch.
    pub dates: Option<[i64; 2]>,
    /// Only claims accepted after this stamp.
    pub after: Stamp,
    /// Only claims accepted at or before this stamp.
    pub until: Option<Stamp>,
    /// True if the client may read only some subjects. Then nothing outside `subjects` may affect
    /// the results or their scores.
    pub is_confined: bool,
    /// Only claims ranked below this rank, for paging.
    pub below: Option<SearchRank>,
}

impl ClaimSearch {
    /// Maximum length of `words`, in bytes.
    pub const WORDS_BYTES_MAX: usize = 1_024;
    /// Maximum number of ranges in `ids`.
    pub const IDS_MAX: usize = 1_024;
    /// Maximum number of entries in `subjects`.
    pub const SUBJECTS_MAX: usize = 4_096;

    /// Whether results are ranked by relevance instead of by time of acceptance.
    pub fn is_scored(&self) -> bool {
        self.has_words() || self.near.is_some()
    }

    /// Whether `words` has any text, even if none of it is searchable.
    pub fn has_words(&self) -> bool {
        !self.words.trim().is_empty()
    }

    /// The dimension of the query vector, if there is one.
    pub fn vector_length(&self) -> Option<usize> {
        match self.near.as_ref()? {
            SimilarityQuery::Vector { vector, .. } => Some(vector.elements().len()),
            SimilarityQuery::Image { .. } => None,
        }
    }
}

/// A claim's unique sort key in search results. Greater ranks come first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct SearchRank {
    /// Whether the claim matches every search word.
    pub is_whole: bool,
    /// The bits of [`SearchRank::score`], which sort in the same order as the score.
    pub score_bits: u32,
    /// The claim's timestamp in milliseconds or, in an unscored search, the bits of its stamp.
    pub time: u64,
    /// The id of the matching claim.
    pub id: RecordId,
}

impl SearchRank {
    /// The relevance score, finite and non-negative. It orders claims with the same `is_whole`.
    pub fn score(&self) -> f32 {
        f32::from_bits(self.score_bits)
    }

    /// Encodes the rank for messages and cursors: its fields in order, big-endian, in 45 bytes.
    pub fn to_bytes(&self) -> Vec<u8> {
        let (score, time) = (self.score_bits.to_be_bytes(), self.time.to_be_bytes());
        [&[self.is_whole.into()][..], &score, &time, &self.id.0].concat()
    }

    /// Decodes the output of [`SearchRank::to_bytes`], and also returns the remaining bytes.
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

/// A search result: a question with at least one matching claim.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FoundClaim {
    /// The subject and predicate of the matching claims.
    pub question: Question,
    /// The rank of the question's best-matching claim.
    pub rank: SearchRank,
    /// When the best-matching claim was accepted.
    pub accepted: Stamp,
    /// True if a search word matched only as a prefix or with typos.
    pub is_guess: bool,
    /// The similarity to the search vector, computed from the rounded vectors of the index.
    pub similarity: Option<Millionths>,
}

/// How loosely a search word is matched. A search uses the first mode in which any claim matches.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum WordMatching {
    /// The word itself, or an inflected form of it.
    Forms,
    /// Words that start with the search word.
    Beginning,
    /// Words that differ by one typo.
    OneTypo,
    /// Words that differ by two typos.
    TwoTypos,
}

impl WordMatching {
    /// All modes, indexed by their number in messages and cursors.
    pub const ALL: [Self; 4] = [Self::Forms, Self::Beginning, Self::OneTypo, Self::TwoTypos];
}

/// Corpus statistics for a search's words, over some partitions.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct SearchStatistics {
    /// Total number of claims in the partitions that the statistics cover.
    pub claims: u64,
    /// Total number of words in all claims.
    pub length: u64,
    /// The counts for each search word; `None` if no claim matches it in any mode.
    pub words: Vec<Option<WordCount>>,
}

/// The number of claims that match one search word.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct WordCount {
    /// The strictest mode in which any claim matches the word.
    pub matching: WordMatching,
    /// Number of claims whose own text matches the word in that mode.
    pub claims: u64,
    /// Number of those claims that give their subject a name containing the word.
    pub labels: u64,
}

impl SearchStatistics {
    /// Merges in the statistics of other partitions.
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

/// The scoring parameters of a search. They are the same on every owner and for every page.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct SearchWeights {
    /// How many words a claim has on average.
    pub mean_length: u32,
    /// The weight of each search word, for at most [`SearchWeights::WORDS_MAX`] words.
    pub words: Vec<WordWeight>,
}

/// The matching mode and score weight of one search word.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct WordWeight {
    /// The word's weight; rarer words weigh more.
    pub weight: u32,
    /// How loosely the word is matched.
    pub matching: WordMatching,
    /// Whether the word also matches all claims on subjects whose name contains it.
    pub finds_subjects: bool,
}

impl SearchWeights {
    /// Maximum number of words in a search.
    pub const WORDS_MAX: usize = 32;

    /// Encodes the weights for messages and cursors, big-endian: `mean_length` (4 bytes), then each
    /// word's `weight` (4), `matching` (1) and `finds_subjects` (1).
    pub fn to_bytes(&self) -> Vec<u8> {
        let mut bytes = self.mean_length.to_be_bytes().to_vec();
        for word in &self.words {
            bytes.extend(word.weight.to_be_bytes());
            bytes.extend([word.matching as u8, word.finds_subjects.into()]);
        }
        bytes
    }

    /// Decodes weights written by [`SearchWeights::to_bytes`]; `None` if malformed.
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

/// The field by which claims are grouped and counted.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum CountedField {
    /// Counts claims by subject.
    Subject,
    /// Counts claims by the subject's next path segment after a prefix of this many bytes.
    Prefix(u16),
    /// Counts claims by predicate.
    Predicate,
    /// Counts claims by author. A claim with several authors counts for each.
    Agent,
    /// Counts claims by the source that they cite.
    Source,
}

impl CountedField {
    /// All fields by which claims can be counted.
    pub const ALL: [Self; 5] = [
        Self::Subject,
        Self::Prefix(0),
        Self::Predicate,
        Self::Agent,
        Self::Source,
    ];

    /// The field's name in requests.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Subject => "subject",
            Self::Prefix(_) => "prefix",
            Self::Predicate => "predicate",
            Self::Agent => "agent",
            Self::Source => "source",
        }
    }

    /// Parses a field's name.
    pub fn from_word(word: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|field| field.as_str() == word)
    }
}

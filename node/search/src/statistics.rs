//! Counts the claims that contain each search word, and derives the words' weights.

use crate::find::ClaimFinder;
use crate::index::SearchError;
use crate::matches::SearchWord;
use crate::phrase::search_words;
use crate::ranking::SCORE_ONE;
use crate::segment::HomeCounts;
use crate::variants::VariantKind;
use crate::visible::{SearchScope, VisiblePart};
use model::search::{
    ClaimSearch, SearchStatistics, SearchWeights, WordCount, WordMatching, WordWeight,
};
use std::sync::{Arc, PoisonError};

/// A word that occurs in more subject names than this is not expanded to those subjects' claims. It
/// is not selective, and each name costs a lookup in every segment.
const LABELS_MAX: u64 = 1_000;
/// A segment caches a word's counts if at least this many of its claims contain the word.
const FREQUENT_FROM: u64 = 2_048;
/// Maximum number of words whose counts a segment caches.
const FREQUENT_WORDS_MAX: usize = 1_024;

impl ClaimFinder {
    /// Computes this node's share of the word statistics for a search. The search's filters do not
    /// affect them.
    ///
    /// # Errors
    ///
    /// [`SearchError`] if the index cannot be read.
    pub fn statistics(
        &self,
        search: &ClaimSearch,
        scope: SearchScope<'_>,
    ) -> Result<SearchStatistics, SearchError> {
        let parts = self.visible(search, scope)?;
        let mut statistics = SearchStatistics::default();
        for part in &parts {
            let all = (0..part.segment.reader.max_doc()).filter(|at| part.has_in_any_home(*at));
            let [claims, length] = match part.is_by_homes() {
                true => part.segment.totals,
                false => part.segment.totals_of(all),
            };
            statistics.claims += part.sum(&claims);
            statistics.length += part.sum(&length);
        }
        for word in search_words(&search.words) {
            let mut counts = (WordMatching::ALL.into_iter())
                .filter_map(|way| count(&word, way, &parts, search.is_confined).transpose());
            statistics.words.push(counts.next().transpose()?);
        }
        Ok(statistics)
    }
}

/// Counts the claims and subject names that match `word` in the given mode. Returns `None` if no
/// claim matches, not even through its source.
fn count(
    word: &str,
    matching: WordMatching,
    parts: &[VisiblePart<'_>],
    is_confined: bool,
) -> Result<Option<WordCount>, SearchError> {
    let mut word = SearchWord::new(word, matching);
    if !word.variants.is_possible() {
        return Ok(None);
    }
    let mut count = WordCount {
        matching,
        claims: 0,
        labels: 0,
    };
    for part in parts {
        let by_home = by_home(&word, matching, part)?;
        count.claims += part.sum(&by_home);
        count.labels += word.labels(part)?.values().map(Vec::len).sum::<usize>() as u64;
    }
    if count.claims > 0 {
        return Ok(Some(count));
    }
    word.add_sources(parts, is_confined)?;
    for part in parts.iter().filter(|_| word.has_links()) {
        let is_wanted = |kind| is_counted(kind, matching);
        if word
            .cursor(part.segment, is_wanted)?
            .documents()
            .any(|at| part.has(at))
        {
            return Ok(Some(count));
        }
    }
    Ok(None)
}

fn is_counted(kind: VariantKind, matching: WordMatching) -> bool {
    !kind.is_guess() || matching != WordMatching::Forms
}

/// Counts, per partition, the claims that contain a word in their own text or notes.
fn by_home(
    word: &SearchWord<'_>,
    matching: WordMatching,
    part: &VisiblePart<'_>,
) -> Result<Arc<HomeCounts>, SearchError> {
    let segment = part.segment;
    let frequent = || {
        segment
            .frequent
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
    };
    let is_shared = part.is_by_homes() && matching == WordMatching::Forms;
    if let Some(known) = frequent().get(word.variants.word()).filter(|_| is_shared) {
        return Ok(Arc::clone(known));
    }
    let documents = word
        .cursor(segment, |kind| is_counted(kind, matching))?
        .documents();
    let [claims, _] = segment.totals_of(documents.filter(|at| part.has_in_any_home(*at)));
    let claims = Arc::new(claims);
    if is_shared && claims.iter().sum::<u64>() >= FREQUENT_FROM {
        let mut frequent = frequent();
        if frequent.len() == FREQUENT_WORDS_MAX {
            frequent.pop_first();
        }
        frequent.insert(word.variants.word().to_owned(), Arc::clone(&claims));
    }
    Ok(claims)
}

/// Computes the BM25 word weights from the combined statistics of all partitions.
///
/// If the search also has a vector, the weights are scaled to sum to one. Matching each word once
/// then scores as much as a cosine similarity of one.
#[expect(
    clippy::cast_possible_truncation,
    reason = "weights and lengths are small"
)]
pub fn weights(search: &ClaimSearch, statistics: &SearchStatistics) -> SearchWeights {
    let all = statistics.claims.max(1) as f64;
    let rarity = |count: &Option<WordCount>| {
        let with_word = count.map_or(0.0, |count| count.claims as f64).min(all);
        ((all - with_word + 0.5) / (with_word + 0.5)).ln_1p()
    };
    // A node running an earlier release sends no word counts.
    let counts = (0..search_words(&search.words).len()).map(|at| *statistics.words.get(at)?);
    let counts: Vec<_> = counts.collect();
    let total: f64 = counts
        .iter()
        .filter(|count| count.is_some())
        .map(rarity)
        .sum();
    let scale = if search.near.is_some() && total > 0.0 {
        total
    } else {
        1.0
    };
    let weight = |count: &Option<WordCount>| WordWeight {
        weight: (rarity(count) / scale * f64::from(SCORE_ONE)).ceil() as u32,
        matching: count.map_or(WordMatching::Forms, |count| count.matching),
        finds_subjects: count.is_some_and(|count| (1..=LABELS_MAX).contains(&count.labels)),
    };
    SearchWeights {
        mean_length: (statistics.length as f64 / all).round().max(1.0) as u32,
        words: counts.iter().map(weight).collect(),
    }
}

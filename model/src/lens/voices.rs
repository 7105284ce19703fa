//! Groups claims into voices: one for each author, and one for all authors who repeat one source.
//!
//! An author counts for the values of its newest statement and its additions or, with cardinality
//! `many`, for all values that it ever stated, each through its newest claim. A claim with several
//! authors counts for each of them. Authors who cite the same source and state the same values
//! share a voice, because they only repeat that source. If an author's joined rows contradict each
//! other, each has a voice. Nothing here weighs a claim.

use super::context::SourceIdentity;
use super::order::OrderedClaim;
use super::{Cardinality, LensContext};
use crate::id::{AgentId, ArchivedAgentId};
use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

/// An author, paired with one of its claims that currently count.
#[derive(Clone, Copy, Debug)]
pub(super) struct HeldClaim<'s, 'c, 'a> {
    /// The public key of one of the claim's authors.
    pub author: &'a ArchivedAgentId,
    /// The claim's index among the candidates.
    pub rank: usize,
    /// A claim by `author` that currently counts.
    pub candidate: &'s OrderedClaim<'c, 'a>,
    /// The index of the author's voice, which authors who repeat one source share.
    pub voice: usize,
}

impl HeldClaim<'_, '_, '_> {
    /// The index of the claim's group of values.
    pub(super) fn value(&self) -> usize {
        self.candidate.group
    }
}

/// Counts of distinct voices, in total and per slot, such as per value.
pub(super) struct VoiceCounts {
    pub all: usize,
    pub by_place: Vec<usize>,
}

impl VoiceCounts {
    /// Counts the distinct voices in each of `places` buckets. `place_of` maps a claim to its
    /// bucket, such as its value.
    pub(super) fn of(
        held: &[HeldClaim<'_, '_, '_>],
        places: usize,
        place_of: fn(&OrderedClaim<'_, '_>) -> usize,
    ) -> Self {
        let voiced = held.iter().map(|one| (one.voice, place_of(one.candidate)));
        let mut voiced: Vec<_> = voiced.collect();
        voiced.sort_unstable();
        voiced.dedup();
        let mut by_place = vec![0; places];
        for (_, place) in &voiced {
            if let Some(count) = by_place.get_mut(*place) {
                *count += 1;
            }
        }
        let all = voiced.chunk_by(|a, b| a.0 == b.0).count();
        Self { all, by_place }
    }

    pub(super) fn at(&self, place: usize) -> usize {
        self.by_place.get(place).copied().unwrap_or(0)
    }
}

/// The values of an author whose current claims all cite the same source.
struct RepeatedSource {
    source: SourceIdentity,
    values: Vec<usize>,
    /// The index range of this author's entries among the held claims.
    held: Range<usize>,
}

/// Finds each author's newest claim of each of its current values, and assigns voices. The
/// candidates must be sorted newest first.
///
/// Cost: O(n log n) in the number of (claim, author) pairs.
pub(super) fn held<'s, 'c, 'a>(
    candidates: &'s [OrderedClaim<'c, 'a>],
    context: &LensContext,
) -> Vec<HeldClaim<'s, 'c, 'a>> {
    held_among(candidates, |_| true, context)
}

/// Like `held`, but considers only the `chosen` candidates. They keep their original ranks.
pub(super) fn held_among<'s, 'c, 'a>(
    candidates: &'s [OrderedClaim<'c, 'a>],
    chosen: impl Fn(&OrderedClaim<'_, '_>) -> bool,
    context: &LensContext,
) -> Vec<HeldClaim<'s, 'c, 'a>> {
    let ranked = candidates.iter().enumerate();
    let named = ranked
        .filter(|(_, one)| chosen(one))
        .flat_map(|(rank, candidate)| {
            let authors: &'a [_] = candidate.claim.authors;
            authors.iter().map(move |author| HeldClaim {
                author,
                rank,
                candidate,
                voice: 0,
            })
        });
    let mut named: Vec<_> = named.collect();
    // The first bytes of two keys nearly always differ, and compare much faster as a number.
    named.sort_by_cached_key(|held| held.author.0.first_chunk().copied().map(u64::from_be_bytes));
    for alike in named.chunk_by_mut(|a, b| a.author.0.get(..8) == b.author.0.get(..8)) {
        alike.sort_by_key(|held| held.author); // stable: an author's claims stay newest first
    }
    let mut held = Vec::with_capacity(named.len());
    let mut repeated = Vec::new();
    let mut voice = 0;
    let mut add_voice = |words: &[HeldClaim<'s, 'c, 'a>]| {
        let from = held.len();
        held.extend(words.iter().map(|word| HeldClaim { voice, ..*word }));
        voice += 1;
        if let Some(source) = only_source(words, context) {
            repeated.push(RepeatedSource {
                source,
                values: words.iter().map(HeldClaim::value).collect(),
                held: from..held.len(),
            });
        }
    };
    for said in named.chunk_by(|a, b| a.author == b.author) {
        if said.len() == 1 {
            add_voice(said);
            continue;
        }
        let mut words = last_words(said, context.cardinality);
        if let Some(rows) = contradicting_rows(&words) {
            rows.iter().for_each(|row| add_voice(row));
        } else {
            words.dedup_by_key(|word| word.value());
            add_voice(&words);
        }
    }
    share_voices(&mut held, repeated);
    held
}

/// Selects one author's current claims, sorted by value and then newest first. `said` must be
/// sorted newest first.
fn last_words<'s, 'c, 'a>(
    said: &[HeldClaim<'s, 'c, 'a>],
    cardinality: Cardinality,
) -> Vec<HeldClaim<'s, 'c, 'a>> {
    let claims = said.iter().map(|word| word.candidate);
    let last = (claims.filter(|it| !it.is_addition())).max_by_key(|it| it.moment());
    let is_last = |word: &&HeldClaim<'_, '_, '_>| {
        let own = word.candidate;
        cardinality == Cardinality::Many
            || own.is_addition()
            || last.is_some_and(|last| {
                own.claim.timestamp == last.claim.timestamp
                    || (own.row != last.row && own.clamped == last.clamped)
            })
    };
    let mut words: Vec<_> = said.iter().filter(is_last).copied().collect();
    // The sort is stable, so the newest stated claim of a value stays first.
    words.sort_by_key(|word| (word.value(), word.candidate.is_addition()));
    words
}

/// Splits an author's current claims by the subject under which they were made; `None` if one row
/// has all values. A value stays only in the fullest row that has it, so that it counts once.
fn contradicting_rows<'s, 'c, 'a>(
    words: &[HeldClaim<'s, 'c, 'a>],
) -> Option<Vec<Vec<HeldClaim<'s, 'c, 'a>>>> {
    if (words.array_windows()).all(|[a, b]| a.candidate.row == b.candidate.row) {
        return None;
    }
    let mut rows = BTreeMap::<_, Vec<_>>::new();
    for word in words {
        rows.entry(word.candidate.row).or_default().push(*word);
    }
    let mut rows = Vec::from_iter(rows.into_values());
    for row in &mut rows {
        row.dedup_by_key(|word| word.value());
    }
    rows.sort_by_key(|row| Reverse(row.len()));
    let mut seen = BTreeSet::new();
    rows.retain_mut(|row| {
        row.retain(|word| seen.insert(word.value()));
        !row.is_empty()
    });
    (rows.len() > 1).then_some(rows)
}

/// The source that all of these claims rest on, if there is one.
fn only_source(words: &[HeldClaim<'_, '_, '_>], context: &LensContext) -> Option<SourceIdentity> {
    let mut sources = words.iter().map(|word| {
        let source = word.candidate.claim.source?;
        let known = context.sources.get(&source);
        Some(known.map_or(SourceIdentity(source.0), |known| known.identity))
    });
    let first = sources.next()??;
    sources.all(|source| source == Some(first)).then_some(first)
}

/// Merges the voices of authors who state the same values from the same source.
fn share_voices(held: &mut [HeldClaim<'_, '_, '_>], mut repeated: Vec<RepeatedSource>) {
    repeated.sort_by(|a, b| (a.source, &a.values).cmp(&(b.source, &b.values)));
    let same =
        |a: &RepeatedSource, b: &RepeatedSource| a.source == b.source && a.values == b.values;
    for repeating in repeated.chunk_by(same) {
        let first = repeating
            .first()
            .and_then(|first| held.get(first.held.start));
        let Some(voice) = first.map(|first| first.voice) else {
            continue;
        };
        for other in repeating {
            let words = held.get_mut(other.held.clone()).unwrap_or_default();
            words.iter_mut().for_each(|word| word.voice = voice);
        }
    }
}

pub(super) fn distinct<'a>(authors: impl IntoIterator<Item = &'a ArchivedAgentId>) -> Vec<AgentId> {
    let mut authors: Vec<_> = authors.into_iter().map(AgentId::from).collect();
    authors.sort_unstable();
    authors.dedup();
    authors
}

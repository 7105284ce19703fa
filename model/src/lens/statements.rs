//! Statements: on each question, only an author's latest statement counts.
//!
//! The claims of one author that carry the same `timestamp` are one **statement**: their values
//! stand side by side, unless they were made under different names of the subject. A newer
//! statement replaces the author's older ones; where a predicate has many values, a claim is
//! replaced only by a newer one of the same value. A claim of several authors is replaced once all
//! of them have moved on.
//!
//! A claim's [marks](crate::record::ClaimMarks) can say more. An addition replaces nothing. A whole
//! statement replaces older claims whatever the cardinality, and does not mix with another whole
//! statement of the same timestamp.
//!
//! Claims that are `deprecated` or `rejected` say that a value holds no longer. So they replace
//! older claims of that value and no others, and are replaced by the same.
//!
//! A claim that has been erased goes on replacing others, in their
//! [gaps](crate::erasure::ClaimGap).
//!
//! Only otherwise eligible claims are compared: a statement replaces nothing if it is retracted or
//! not valid at `valid_at`. Nothing here weighs a claim.

use super::decay::WeightDecay;
use super::order::{OrderedClaim, newest_first};
use super::resolution::{DecidingReason, ListedClaims, WinningClaim};
use super::{Cardinality, LensFeature, LensVersion, Millionths};
use crate::id::{ArchivedAgentId, RecordId};
use std::collections::{BTreeMap, BTreeSet};

/// One claim from each of an author's two newest statements.
#[derive(Clone, Copy, Debug, Default)]
struct LastWords<'s, 'c, 'a> {
    last: Option<&'s OrderedClaim<'c, 'a>>,
    before: Option<&'s OrderedClaim<'c, 'a>>,
}

impl<'s, 'c, 'a> LastWords<'s, 'c, 'a> {
    /// Finds the two newest statements among claims in any order. In a tie, the first claim is
    /// kept.
    fn of(claims: impl IntoIterator<Item = &'s OrderedClaim<'c, 'a>>) -> Self {
        let is_newer = |word: &OrderedClaim<'_, '_>, than: Option<&OrderedClaim<'_, '_>>| {
            than.is_none_or(|than| word.moment() > than.moment())
        };
        let mut words = Self::default();
        for word in claims {
            let same = words
                .last
                .is_some_and(|last| last.claim.timestamp == word.claim.timestamp);
            if is_newer(word, words.last) {
                words.before = if same { words.before } else { words.last };
                words.last = Some(word);
            } else if !same && is_newer(word, words.before) {
                words.before = Some(word);
            }
        }
        words
    }

    /// The newest claim with a different timestamp from `claim`, if it is newer than `claim`.
    fn newer_than(&self, claim: &OrderedClaim<'_, '_>) -> Option<&'s OrderedClaim<'c, 'a>> {
        let other = [self.last, self.before]
            .into_iter()
            .flatten()
            .find(|word| word.claim.timestamp != claim.claim.timestamp)?;
        (other.moment() > claim.moment()).then_some(other)
    }
}

/// For each claim, finds the newer claim that replaces it, if any. `claims` must be sorted newest
/// first.
///
/// Cost: O(n log n) in the number of (claim, author) pairs.
pub(super) fn replacements(
    claims: &[OrderedClaim<'_, '_>],
    cardinality: Cardinality,
) -> Vec<Option<RecordId>> {
    if claims.len() < 2 || all_differ(claims) {
        return Vec::from_iter(claims.iter().map(|it| it.gap));
    }
    let by_author = LastWordsByAuthor::of(claims, cardinality);
    let ranked = claims.iter().enumerate();
    let replaced = ranked.map(|(rank, it)| by_author.replacement(rank, it).or(it.gap));
    let mut replaced = Vec::from_iter(replaced);
    replace_simultaneous(claims, &mut replaced);
    replaced
}

/// Keeps the whole statement whose values sort first, if an author has several with one timestamp.
fn replace_simultaneous(claims: &[OrderedClaim<'_, '_>], replaced: &mut [Option<RecordId>]) {
    let mut by_moment = BTreeMap::<_, BTreeMap<u64, Vec<_>>>::new();
    for (one, replacement) in claims.iter().zip(replaced) {
        if let Some(number) = one.claim.marks.whole_statement()
            && replacement.is_none()
            && is_active(one)
        {
            let statements = by_moment.entry((one.claim.authors, one.claim.timestamp));
            let statement = statements.or_default().entry(number).or_default();
            statement.push((one, replacement));
        }
    }
    for statements in by_moment.into_values().filter(|it| it.len() > 1) {
        let mut statements = Vec::from_iter(statements.into_values());
        statements.sort_by_cached_key(|statement| {
            BTreeSet::from_iter(
                statement
                    .iter()
                    .map(|(it, _)| (it.claim.position, it.quantity())),
            )
        });
        let kept = statements
            .iter()
            .flatten()
            .next()
            .map(|(it, _)| it.claim.id);
        for (_, replacement) in statements.into_iter().skip(1).flatten() {
            *replacement = kept;
        }
    }
}

/// Whether no author has two claims. May wrongly return false if two keys share a prefix.
pub(super) fn all_differ(claims: &[OrderedClaim<'_, '_>]) -> bool {
    let authors = claims.iter().flat_map(|claim| claim.claim.authors);
    let beginning =
        |author: &ArchivedAgentId| author.0.first_chunk().copied().map(u64::from_ne_bytes);
    let mut beginnings: Vec<_> = authors.map(beginning).collect();
    beginnings.sort_unstable();
    beginnings.array_windows().all(|[one, next]| one != next)
}

/// Each author's newest statements, overall and per value.
struct LastWordsByAuthor<'s, 'c, 'a> {
    /// The newest statements that replace claims of any value, sorted by author.
    of_anything: Vec<(&'a ArchivedAgentId, LastWords<'s, 'c, 'a>)>,
    /// For each claim and each of its authors, that author's newest statements of the same value.
    /// Keyed by the claim's rank and the author's index among its authors.
    of_the_same: Vec<((usize, usize), LastWords<'s, 'c, 'a>)>,
}

impl<'s, 'c, 'a> LastWordsByAuthor<'s, 'c, 'a> {
    fn of(claims: &'s [OrderedClaim<'c, 'a>], cardinality: Cardinality) -> Self {
        let named = claims.iter().enumerate().flat_map(|(rank, claim)| {
            let authors: &'a [_] = claim.claim.authors;
            authors
                .iter()
                .enumerate()
                .map(move |(place, author)| (author, rank, place, claim))
        });
        let mut named: Vec<_> = named.collect();
        named.sort_unstable_by(|(a, first, ..), (b, second, ..)| a.cmp(b).then(first.cmp(second)));
        let mut of_anything = Vec::new();
        let mut of_the_same = Vec::new();
        for words in named.chunk_by_mut(|(a, ..), (b, ..)| a == b) {
            if words.len() == 1 {
                continue; // an author with one claim has replaced nothing
            }
            let said = words.iter().map(|(.., claim)| *claim);
            let last = LastWords::of(
                said.filter(|it| is_active(it) && it.claim.replaces_other_values(cardinality)),
            );
            of_anything.extend(words.first().map(|(author, ..)| (*author, last)));
            words.sort_by(|(.., a), (.., b)| a.quantity().cmp(&b.quantity()));
            for same in words.chunk_by(|(.., a), (.., b)| a.quantity() == b.quantity()) {
                if same.len() > 1 {
                    let said = same.iter().map(|(.., claim)| *claim);
                    let last = LastWords::of(said.filter(|it| !it.is_addition() || !is_active(it)));
                    of_the_same.extend(
                        same.iter()
                            .map(|(_, rank, place, _)| ((*rank, *place), last)),
                    );
                }
            }
        }
        of_the_same.sort_unstable_by_key(|(place, _)| *place);
        Self {
            of_anything,
            of_the_same,
        }
    }

    /// The newest claim that replaces `claim`; `None` unless each of its authors has replaced it.
    fn replacement(&self, rank: usize, claim: &OrderedClaim<'_, '_>) -> Option<RecordId> {
        let mut newest: Option<&OrderedClaim<'_, '_>> = None;
        for (place, author) in claim.claim.authors.iter().enumerate() {
            let anything = self
                .of_anything
                .binary_search_by(|(other, _)| (*other).cmp(author))
                .ok()
                .filter(|_| is_active(claim))
                .and_then(|at| self.of_anything.get(at))
                .and_then(|(_, words)| words.newer_than(claim));
            let same = || {
                let at = self
                    .of_the_same
                    .binary_search_by_key(&(rank, place), |(key, _)| *key);
                let (_, words) = self.of_the_same.get(at.ok()?)?;
                words.newer_than(claim)
            };
            let moved_on = anything.or_else(same)?;
            newest = match newest {
                Some(before) if newest_first(before, moved_on).is_le() => Some(before),
                _ => Some(moved_on),
            };
        }
        newest.map(|newest| newest.claim.id)
    }
}

/// Whether a claim asserts its value, as opposed to deprecating or rejecting it.
pub(super) fn is_active(claim: &OrderedClaim<'_, '_>) -> bool {
    claim.claim.is_active()
}

/// A candidate with its score under the lens.
pub(super) type WeighedClaim<'s, 'c, 'a> = (Millionths, &'s OrderedClaim<'c, 'a>);

/// The settings that decide whether a claim holds along with the winner or opposes it.
pub(super) type PartingRules = (Cardinality, LensVersion);

/// A lens's winner, with the other candidates sorted best first.
pub(super) struct WeighedClaims<'s, 'c, 'a> {
    pub winner: WeighedClaim<'s, 'c, 'a>,
    /// The best claim of each other value that holds along with the winner.
    beside: Vec<WeighedClaim<'s, 'c, 'a>>,
    rivals: Vec<WeighedClaim<'s, 'c, 'a>>,
    /// Index of the first rival that opposes the winner.
    opponent: Option<usize>,
}

impl<'s, 'c, 'a> WeighedClaims<'s, 'c, 'a> {
    /// Splits candidates into the winner, the claims that also hold, and rivals; `None` if empty.
    pub(super) fn new(
        mut best_first: Vec<WeighedClaim<'s, 'c, 'a>>,
        (cardinality, version): PartingRules,
    ) -> Option<Self> {
        best_first.sort_by_key(|(_, claim)| claim.is_addition());
        let mut others = best_first.into_iter();
        let winner = others.next()?;
        let others: Vec<_> = others.collect();
        let mut friends: Vec<_> = others
            .iter()
            .enumerate()
            .filter(|(_, (_, other))| is_beside(winner.1, other, cardinality))
            .map(|(place, (_, other))| (other.group, place))
            .collect();
        friends.sort_unstable();
        friends.dedup_by_key(|(value, _)| *value); // the best claim of a value stays
        let mut places: Vec<_> = friends.iter().map(|(_, place)| *place).collect();
        places.sort_unstable();
        let (beside, rivals): (Vec<_>, Vec<_>) = others
            .into_iter()
            .enumerate()
            .partition(|(place, _)| places.binary_search(place).is_ok());
        let opposes = |group: usize| {
            let beside = friends.binary_search_by_key(&group, |(group, _)| *group);
            !version.has(LensFeature::ValueGroups) || (group != winner.1.group && beside.is_err())
        };
        let opponent = rivals
            .iter()
            .position(|(_, (_, rival))| opposes(rival.group));
        let bare = |placed: Vec<(usize, _)>| placed.into_iter().map(|(_, other)| other).collect();
        Some(Self {
            winner,
            beside: bare(beside),
            rivals: bare(rivals),
            opponent,
        })
    }

    /// Builds the result. `reason` explains why the winner beats a given rival.
    pub(super) fn decision(
        self,
        decay: WeightDecay,
        reason: impl Fn(&WeighedClaim<'s, 'c, 'a>) -> DecidingReason,
    ) -> WinningClaim {
        let ranked = |(weight, claim): &WeighedClaim<'_, '_, '_>| claim.ranked(*weight);
        let reason = |rival: &WeighedClaim<'s, 'c, 'a>| match rival.1.is_addition() {
            true => DecidingReason::WeakAddition,
            false => reason(rival),
        };
        WinningClaim {
            list: ListedClaims::default(),
            winner: ranked(&self.winner),
            confidence: decay.confidence(self.winner.1),
            beside: self.beside.iter().map(ranked).collect(),
            runners_up: self.rivals.iter().map(ranked).collect(),
            reason: match self.rivals.first().map(reason) {
                None => DecidingReason::OnlyCandidate,
                // Such a reason between agreeing claims explains nothing, so use the first
                // opponent.
                Some(first) if first.is_last_resort() || first == DecidingReason::WeakAddition => {
                    let opponent = self.opponent.and_then(|place| self.rivals.get(place));
                    opponent.map_or(DecidingReason::Unanimous, reason)
                }
                Some(reason) => reason,
            },
        }
    }
}

/// Whether `other` states a different value from the winner without contradicting it.
fn is_beside(
    winner: &OrderedClaim<'_, '_>,
    other: &OrderedClaim<'_, '_>,
    cardinality: Cardinality,
) -> bool {
    let is_of_the_statement = || {
        let shares = |author: &ArchivedAgentId| winner.claim.authors.contains(author);
        other.claim.timestamp == winner.claim.timestamp
            && other.row == winner.row
            && other.claim.authors.iter().any(shares)
    };
    let holds = cardinality == Cardinality::Many
        || other.holds_by_addition
        || match other.is_addition() {
            true => winner.is_addition(),
            false => is_of_the_statement(),
        };
    holds && other.group != winner.group
}

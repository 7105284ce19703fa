//! A file's claims on each question, and their effect on its sources' earlier claims there.
//!
//! After an import, a source's claims on a question of the file count only if the file has them.
//! Mostly the node ensures this, since an author's newer claim replaces its older ones. This module
//! computes the remaining corrections: it retracts other claims of the same date, and re-signs
//! those that the file repeats but that no longer count.

use crate::known_claims::{ClaimState, KnownClaim};
use model::editions::SAME_DATE_MS;
use model::{AgentId, RecordId, Timestamp};
use std::collections::{BTreeMap, BTreeSet};

/// The hash of a claim's content, independent of when it is imported.
pub(super) type Saying = [u8; 32];

/// A question, and which source answers it.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct SourceQuestion {
    pub agent: AgentId,
    pub subject: Box<str>,
    pub predicate: Box<str>,
}

/// A claim from the imported file, kept for comparison with its source's earlier claims.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct StatedClaim {
    pub id: RecordId,
    pub timestamp: Timestamp,
    /// The claim's date in the file, if any.
    pub date: Option<Timestamp>,
    pub saying: Saying,
    /// Whether the claim was new to the node.
    pub is_new: bool,
    /// The claim's value, truncated for display.
    pub value: String,
    /// The [`value_key`] of the value, if the claim has a position in a list.
    pub listed_value: Option<[u8; 16]>,
    /// The named period that the claim is about, like `2019`.
    pub period: Option<String>,
}

/// All of a file's claims by one source on one question.
#[derive(Clone, Debug, Default)]
pub(super) struct StatedAnswer {
    pub claims: Vec<StatedClaim>,
    /// The previous record ids of claims that were re-signed.
    former: BTreeSet<RecordId>,
}

/// The corrections needed to make the file's claims count.
#[derive(Debug, Default, PartialEq, Eq)]
pub(super) struct Settlement {
    /// Claims to re-sign, each with its new timestamp. Afterwards the question is checked again.
    pub said_anew: Vec<(RecordId, Timestamp)>,
    /// The ids of the claims to retract so that the imported file's claims count.
    pub taken_back: Vec<RecordId>,
}

/// Hashes the display text of a value.
pub(super) fn value_key(value: &str) -> [u8; 16] {
    let hash = blake3::hash(value.as_bytes());
    hash.as_bytes().first_chunk().copied().unwrap_or_default()
}

impl StatedAnswer {
    /// Computes the corrections that make the file's claims replace the `known` ones. `retracted`
    /// lists the claims that their own source retracted.
    pub(super) fn settle(
        &self,
        known: &[KnownClaim],
        retracted: &BTreeSet<RecordId>,
        now: Timestamp,
    ) -> Settlement {
        let said_anew = self.said_anew(known, retracted, now);
        let taken_back = if said_anew.is_empty() {
            self.would_replace(known)
                .into_iter()
                .map(|claim| claim.id)
                .collect()
        } else {
            Vec::new()
        };
        Settlement {
            said_anew,
            taken_back,
        }
    }

    /// Computes the corrections that make the file's claims count alongside the source's latest
    /// statement (`--add`).
    pub(super) fn settle_beside(
        &self,
        known: &[KnownClaim],
        retracted: &BTreeSet<RecordId>,
        now: Timestamp,
    ) -> Settlement {
        // If a value was imported without a list position and now has one, drop the old claim.
        let listed = (self.claims.iter()).filter_map(|it| Some((it.listed_value?, &it.period)));
        let listed = BTreeSet::from_iter(listed);
        let has_got_a_place = |claim: &&KnownClaim| {
            !claim.has_position && listed.contains(&(value_key(&claim.value), &claim.period))
        };
        let mut said_anew = self.said_anew(known, retracted, now);
        let mut taken_back = Vec::new();
        if said_anew.is_empty() {
            let newest = self.claims.iter().map(|claim| claim.timestamp).max();
            let counting = self
                .others(known)
                .filter(|it| it.state == ClaimState::Counts);
            taken_back.extend(counting.filter(has_got_a_place).map(|claim| claim.id));
            let mut replaced = self.replaced(known);
            replaced.retain(|claim| !has_got_a_place(claim));
            said_anew.extend(
                newest
                    .into_iter()
                    .flat_map(|newest| replaced.iter().map(move |claim| (claim.id, newest))),
            );
        }
        Settlement {
            said_anew,
            taken_back,
        }
    }

    /// Returns the claims of the source's previous statement that the file's claims have outdated.
    pub(super) fn replaced<'k>(&self, known: &'k [KnownClaim]) -> Vec<&'k KnownClaim> {
        let ids = self.ids();
        let others = || {
            self.others(known)
                .filter(|claim| matches!(claim.state, ClaimState::Counts | ClaimState::Outdated(_)))
        };
        let last = others().map(|claim| claim.timestamp).max();
        others()
            .filter(|claim| Some(claim.timestamp) == last)
            .filter(|claim| matches!(claim.state, ClaimState::Outdated(by) if ids.contains(&by)))
            .collect()
    }

    /// Returns the stored claims that compete with the file: those that count, and those that could
    /// count again, at another valid time or once a newer claim is gone.
    pub(super) fn would_replace<'k>(&self, known: &'k [KnownClaim]) -> Vec<&'k KnownClaim> {
        let oldest = self.claims.iter().map(|claim| claim.timestamp).min();
        let stands = |claim: &&KnownClaim| match claim.state {
            ClaimState::Counts => true,
            ClaimState::Outdated(_) => {
                claim.has_validity || oldest.is_none_or(|oldest| claim.timestamp >= oldest)
            }
            ClaimState::Retracted(_) | ClaimState::Excluded => false,
        };
        self.others(known).filter(stands).collect()
    }

    /// Records that claim `old` was re-signed as `new`. Returns its content hash if it is in the
    /// file.
    pub(super) fn replace(
        &mut self,
        old: RecordId,
        new: RecordId,
        at: Timestamp,
    ) -> Option<Saying> {
        self.former.insert(old);
        let claim = self.claims.iter_mut().find(|claim| claim.id == old)?;
        (claim.id, claim.timestamp, claim.is_new) = (new, at, true);
        Some(claim.saying)
    }

    fn periods(&self) -> BTreeSet<&Option<String>> {
        self.claims.iter().map(|claim| &claim.period).collect()
    }

    fn ids(&self) -> BTreeSet<RecordId> {
        self.claims.iter().map(|claim| claim.id).collect()
    }

    /// Returns the stored claims that are not in the file, except those on periods that it does not
    /// cover.
    fn others<'k>(&self, known: &'k [KnownClaim]) -> impl Iterator<Item = &'k KnownClaim> {
        let mut all_but = self.ids();
        all_but.extend(&self.former);
        let periods: BTreeSet<_> = self.periods().into_iter().cloned().collect();
        known
            .iter()
            .filter(move |claim| !all_but.contains(&claim.id))
            .filter(move |claim| claim.period.is_none() || periods.contains(&claim.period))
    }

    /// Selects the claims to re-sign, with their new timestamps. These are the file's claims that
    /// do not count on the node although the file has no newer one, plus its other claims of the
    /// same date.
    fn said_anew(
        &self,
        known: &[KnownClaim],
        retracted: &BTreeSet<RecordId>,
        now: Timestamp,
    ) -> Vec<(RecordId, Timestamp)> {
        let states: BTreeMap<_, _> = known.iter().map(|claim| (claim.id, claim.state)).collect();
        let dates: BTreeMap<_, _> = self
            .claims
            .iter()
            .map(|claim| (claim.id, claim.date))
            .collect();
        let is_lost = |claim: &&StatedClaim| match states.get(&claim.id) {
            Some(ClaimState::Retracted(_)) => retracted.contains(&claim.id),
            Some(ClaimState::Outdated(by)) => match dates.get(by) {
                Some(date) => *date == claim.date,
                None => claim.date.is_none(),
            },
            Some(ClaimState::Counts | ClaimState::Excluded) | None => false,
        };
        let lost: BTreeSet<_> = self
            .claims
            .iter()
            .filter(is_lost)
            .map(|claim| claim.date)
            .collect();
        let anew = |date: Option<Timestamp>| {
            let Some(date) = date else { return Some(now) };
            let same_date = date.ms()..date.ms() + SAME_DATE_MS;
            let times = known.iter().map(|claim| claim.timestamp.ms());
            let last = times.filter(|time| same_date.contains(time)).max();
            Timestamp::from_ms(last.unwrap_or(date.ms()) + 1)
        };
        let times: BTreeMap<_, _> = lost
            .into_iter()
            .filter_map(|date| Some((date, anew(date)?)))
            .collect();
        let claims = self
            .claims
            .iter()
            .filter_map(|claim| Some((claim, *times.get(&claim.date)?)));
        // A claim that a curator retracted or superseded is not repeated with the others.
        let is_overruled = |claim: &StatedClaim| match states.get(&claim.id) {
            Some(ClaimState::Retracted(_)) => !retracted.contains(&claim.id),
            Some(ClaimState::Excluded) => true,
            Some(ClaimState::Counts | ClaimState::Outdated(_)) | None => false,
        };
        claims
            .filter(|(claim, time)| claim.timestamp != *time && !is_overruled(claim))
            .map(|(claim, time)| (claim.id, time))
            .collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(ms: u64) -> Timestamp {
        Timestamp::from_ms(ms).unwrap()
    }

    fn id(name: u8) -> RecordId {
        RecordId([name; 32])
    }

    /// Builds a file's claims from `(id, timestamp, is_dated)` tuples.
    fn file(claims: &[(u8, u64, bool)]) -> StatedAnswer {
        let claim = |(name, time, is_dated): &(u8, u64, bool)| StatedClaim {
            id: id(*name),
            timestamp: at(*time),
            date: is_dated.then_some(at(*time)),
            saying: [*name; 32],
            is_new: true,
            value: String::new(),
            listed_value: None,
            period: None,
        };
        StatedAnswer {
            claims: claims.iter().map(claim).collect(),
            former: BTreeSet::new(),
        }
    }

    fn known(name: u8, time: u64, state: ClaimState) -> KnownClaim {
        KnownClaim {
            id: id(name),
            timestamp: at(time),
            value: name.to_string(),
            has_validity: false,
            has_position: false,
            period: None,
            state,
        }
    }

    const NOW: u64 = 9_000_000;

    fn settled(file: &StatedAnswer, known: &[KnownClaim], retracted: &[u8]) -> Settlement {
        let retracted = retracted.iter().map(|name| id(*name)).collect();
        file.settle(known, &retracted, at(NOW))
    }

    #[test]
    fn a_claim_missing_from_the_file_is_retracted_whatever_its_date() {
        use ClaimState::Counts;
        let said = [
            known(1, 5000, Counts),
            known(2, 5000, Counts),
            known(3, 7000, Counts),
        ];
        assert_eq!(
            settled(&file(&[(2, 5000, true)]), &said, &[]),
            Settlement {
                taken_back: vec![id(1), id(3)],
                ..Settlement::default()
            }
        );
        let corrected = file(&[(4, 5000, true), (3, 7000, true)]);
        let said = [
            known(1, 5000, ClaimState::Outdated(id(3))),
            known(4, 5000, ClaimState::Outdated(id(3))),
            known(3, 7000, Counts),
        ];
        assert_eq!(settled(&corrected, &said, &[]).taken_back, [id(1)]);
    }

    #[test]
    fn adding_a_value_signs_all_values_anew() {
        use ClaimState::{Counts, Outdated};
        let said = [known(1, 5000, Outdated(id(2))), known(2, NOW, Counts)];
        let settled = settled(&file(&[(1, 5000, false), (2, NOW, false)]), &said, &[]);
        assert_eq!(
            settled,
            Settlement {
                said_anew: vec![(id(1), at(NOW))],
                ..Settlement::default()
            }
        );
    }

    #[test]
    fn a_claim_retracted_by_a_curator_does_not_return_when_a_value_is_added() {
        use ClaimState::{Counts, Outdated, Retracted};
        let said = [
            known(1, 5000, Retracted(id(9))),
            known(2, 5000, Outdated(id(3))),
            known(3, NOW, Counts),
        ];
        let more = file(&[(1, 5000, false), (2, 5000, false), (3, NOW, false)]);
        assert_eq!(settled(&more, &said, &[]).said_anew, [(id(2), at(NOW))]);
    }

    #[test]
    fn a_claim_retracted_by_its_source_is_signed_anew_a_moment_later() {
        use ClaimState::{Counts, Retracted};
        let said = [known(1, 5000, Retracted(id(9))), known(2, 5000, Counts)];
        let dated = file(&[(1, 5000, true)]);
        let anew = Settlement {
            said_anew: vec![(id(1), at(5001))],
            ..Settlement::default()
        };
        assert_eq!(settled(&dated, &said, &[1]), anew);
        let by_a_curator = Settlement {
            taken_back: vec![id(2)],
            ..Settlement::default()
        };
        assert_eq!(
            settled(&dated, &said, &[]),
            by_a_curator,
            "it stays taken back"
        );
    }

    #[test]
    fn a_list_that_was_imported_without_places_is_not_repeated_by_adding() {
        use ClaimState::{Counts, Outdated};
        let mut list = file(&[(7, NOW, false)]);
        list.claims[0].listed_value = Some(value_key("1"));
        let beside = |state| {
            let said = [
                known(1, 5000, state),
                known(2, 5000, state),
                known(7, NOW, Counts),
            ];
            list.settle_beside(&said, &BTreeSet::new(), at(NOW))
        };
        assert_eq!(beside(Outdated(id(7))).said_anew, [(id(2), at(NOW))]);
        assert_eq!(beside(Counts).taken_back, [id(1)]);
    }

    #[test]
    fn a_series_in_one_file_is_left_as_it_is() {
        use ClaimState::{Counts, Outdated};
        let said = [known(1, 5000, Outdated(id(2))), known(2, 8000, Counts)];
        let series = file(&[(1, 5000, true), (2, 8000, true)]);
        assert_eq!(settled(&series, &said, &[]), Settlement::default());
    }

    #[test]
    fn adding_beside_earlier_claims_signs_the_latest_anew_once() {
        use ClaimState::{Counts, Outdated};
        let said = [
            known(1, 4000, Outdated(id(3))),
            known(2, 5000, Outdated(id(3))),
            known(3, NOW, Counts),
        ];
        let mut more = file(&[(3, NOW, false)]);
        let settled = more.settle_beside(&said, &BTreeSet::new(), at(NOW));
        assert_eq!(settled.said_anew, [(id(2), at(NOW))]);
        more.replace(id(2), id(4), at(NOW));
        let said = [said.as_slice(), &[known(4, NOW, Counts)]].concat();
        assert_eq!(
            more.settle_beside(&said, &BTreeSet::new(), at(NOW)),
            Settlement::default()
        );
    }
}

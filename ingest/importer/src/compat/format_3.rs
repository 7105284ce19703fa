//! Imports into a cluster that has not activated format version 4, and so stores no editions.
//!
//! There a source's claims replace each other only by their timestamps. So the import retracts the
//! claims that its file replaces or drops, and moves a date by a millisecond where a claim that the
//! source had retracted must come back. Where the date cannot move, the claim gets `added`.

use super::journals::OwnRecord;
use crate::edition::ChangedCell;
use crate::known_claims::{ClaimState, KnownClaim};
use crate::send::{OwnRecords, SendPayload};
use crate::shares::ImportShares;
use crate::temporary::{damaged_temporary_file, no_temporary_file};
use common::failure::CommandFailure;
use common::sorter::EntrySorter;
use common::text::counted;
use common::upgrade::activation_command;
use model::canonical::{canonical_bytes, id_of};
use model::editions::{ClaimArchive, SAME_DATE_MS, cell_of};
use model::lens::ADDED_META_KEY;
use model::record::{Brief, CellKey, Meta, Subject};
use model::{AgentId, Assertion, RecordId, Timestamp};
use signing::signed_retraction;
use std::collections::{BTreeMap, BTreeSet};
use stemedb_client::NodeClient;

/// The reason stored in an import's retractions.
const REASON: &str = "its source no longer lists it";

/// The timestamps and retractions that make a file replace its sources' earlier claims.
#[derive(Debug, Default)]
pub(crate) struct Corrections {
    /// The cells whose claims get another timestamp than the file gives them.
    timestamps: BTreeMap<(AgentId, CellKey), Timestamp>,
    /// The dates that move in the other cells, such as those with a series of dated claims.
    moved_dates: BTreeMap<((AgentId, CellKey), Timestamp), Timestamp>,
    /// The claims that the import has signed, which it must not retract.
    signed: BTreeSet<RecordId>,
    /// The claims that their source has retracted, and that have a value of the file.
    retracted: BTreeSet<RecordId>,
    /// How many claims are signed again only because the file has a later date.
    repeated: u64,
    replaced: EntrySorter,
    dropped: EntrySorter,
}

impl Corrections {
    /// Plans the corrections for one cell. With `add`, the file's claims join the stored ones.
    pub(crate) fn plan(
        &mut self,
        changed: &ChangedCell<'_>,
        add: bool,
    ) -> Result<(), CommandFailure> {
        let timestamp = match add {
            true => changed.counting().map(|it| it.timestamp).max(),
            false => stored_timestamp(changed).filter(|_| !changed.is_dropped),
        };
        let cell = (changed.agent, changed.cell.key());
        self.timestamps.extend(timestamp.map(|it| (cell, it)));
        if timestamp.is_none() && !add && is_only_newer(changed) {
            self.repeated += changed.counting().count() as u64;
        }
        let dates = changed.dates();
        for (at, date) in dates.iter().enumerate().filter(|_| timestamp.is_none()) {
            let moved = timestamp_at(changed, *date, dates.get(at + 1).copied());
            if let Some(moved) = moved.filter(|it| it != date) {
                self.moved_dates.insert((cell, *date), moved);
            }
        }
        let timestamp = timestamp.or(dates.first().copied());
        let returns = |claim: &&&KnownClaim| {
            matches!(claim.state, ClaimState::Retracted(_))
                && !changed.is_overruled
                && changed.repeats(claim)
        };
        (self.retracted).extend(changed.known.iter().filter(returns).map(|claim| claim.id));
        // An outdated claim counts again once the newer ones are gone, or at another valid time.
        let competes = |claim: &&&KnownClaim| match claim.state {
            ClaimState::Counts => !add,
            ClaimState::Outdated(_) => {
                let is_newer = timestamp.is_some_and(|it| claim.timestamp >= it);
                !add && (changed.is_dropped || claim.has_validity || is_newer)
            }
            ClaimState::Retracted(_) | ClaimState::Excluded => false,
        };
        let sorter = match changed.is_dropped {
            true => &mut self.dropped,
            false => &mut self.replaced,
        };
        for claim in changed.known.iter().filter(competes) {
            let record = OwnRecord {
                agent: changed.agent,
                id: claim.id,
                subject: Subject::new(changed.cell.subject).ok(),
            };
            sorter.push(record.packed()).map_err(no_temporary_file)?;
        }
        Ok(())
    }

    /// Says how many claims an edition would have confirmed without storing them again, and how to
    /// get editions. `None` if there are no such claims.
    pub(crate) fn cost_warning(&self, client: &NodeClient) -> Option<String> {
        (self.repeated > 0).then(|| {
            format!(
                "format version 4 is not active, so the new date means storing {} again; to \
                 store only what has changed, upgrade all nodes, and on a node's machine or with \
                 --admin-url run once: {}",
                counted(self.repeated, "unchanged claim"),
                activation_command(client)
            )
        })
    }

    /// Gives a claim of a known source its planned timestamp, and remembers it.
    pub(crate) fn apply(
        &mut self,
        agent: AgentId,
        claim: &mut Assertion,
        now: Timestamp,
    ) -> Result<(), CommandFailure> {
        let archive = ClaimArchive::of(claim);
        let cell = (agent, cell_of(archive.claim()).key());
        let moved = self.moved_dates.get(&(cell, claim.timestamp));
        let planned = self.timestamps.get(&cell).or(moved);
        claim.timestamp = planned.copied().unwrap_or(claim.timestamp);
        let id = |claim: &Assertion| id_of(&canonical_bytes(&claim.clone().into()));
        let mut signed = id(claim);
        if self.retracted.contains(&signed) {
            let mut meta = claim.meta.as_slice().to_vec();
            meta.retain(|(key, _)| key != ADDED_META_KEY);
            meta.push((ADDED_META_KEY.to_owned(), now.ms().to_string()));
            claim.meta = Meta::new(meta).map_err(|error| {
                CommandFailure::of("cannot add a retracted claim again", &error)
            })?;
            signed = id(claim);
        }
        self.signed.insert(signed);
        Ok(())
    }

    /// Retracts the replaced claims and, with `prunes`, the dropped ones. Returns whether there
    /// were any.
    pub(crate) fn retract(
        self,
        shares: &ImportShares,
        prunes: bool,
        records: &mut OwnRecords<'_>,
    ) -> Result<bool, CommandFailure> {
        let mut has_retracted = false;
        for sorter in [self.replaced]
            .into_iter()
            .chain(prunes.then_some(self.dropped))
        {
            let mut targets = sorter.sorted().map_err(no_temporary_file)?;
            while let Some(packed) = targets.pop().map_err(no_temporary_file)? {
                let target = OwnRecord::parse(&packed).ok_or_else(damaged_temporary_file)?;
                let share = shares
                    .get(target.agent)
                    .filter(|_| !self.signed.contains(&target.id));
                let Some((share, subject)) = share.zip(target.subject.as_ref()) else {
                    continue;
                };
                let about = (target.id, subject.as_str());
                let (id, line) =
                    signed_retraction(&share.key, share.began, about, Brief::new(REASON))?;
                records.push(SendPayload::Own(OwnRecord { id, ..target }, line))?;
                has_retracted = true;
            }
        }
        Ok(has_retracted)
    }
}

/// Whether the file has the cell's stored values, at a later date.
fn is_only_newer(changed: &ChangedCell<'_>) -> bool {
    let is_later = |date| changed.counting().all(|it| it.timestamp < date);
    changed.common_date().flatten().is_some_and(is_later) && changed.has_the_same_values()
}

/// The timestamp that stored claims give to the file's claims in a cell, if any: their own, so that
/// an equal claim is not stored twice, or a later one if they are retracted.
fn stored_timestamp(changed: &ChangedCell<'_>) -> Option<Timestamp> {
    let Some(date) = changed.common_date()? else {
        let latest = changed.counting().map(|it| it.timestamp).max();
        return latest.filter(|it| changed.has_the_same_values() && !was_retracted(changed, *it));
    };
    timestamp_at(changed, date, None)
}

/// Like [`stored_timestamp`], for the file's claims of one date. The result is before `next`.
fn timestamp_at(
    changed: &ChangedCell<'_>,
    date: Timestamp,
    next: Option<Timestamp>,
) -> Option<Timestamp> {
    let is_before_next = |time: &Timestamp| next.is_none_or(|next| *time < next);
    let same_date = date.ms()..date.ms() + SAME_DATE_MS;
    let times = changed.known.iter().map(|it| it.timestamp);
    let times = times.filter(|it| same_date.contains(&it.ms()) && is_before_next(it));
    let latest = times.max()?;
    let moved = Timestamp::from_ms(latest.ms() + u64::from(was_retracted(changed, latest)));
    moved.filter(is_before_next)
}

/// Whether the source has retracted a claim with this timestamp and a value of the file.
fn was_retracted(changed: &ChangedCell<'_>, timestamp: Timestamp) -> bool {
    let known = changed.known.iter();
    let mut repeated = known.filter(|it| it.timestamp == timestamp && changed.repeats(it));
    !changed.is_overruled && repeated.any(|it| matches!(it.state, ClaimState::Retracted(_)))
}

//! Finds out whether members still make backups, if their release does not report that.
//!
//! Such a member reports how many records it has, and so does each of its snapshots. If the two
//! numbers keep differing while no new snapshot arrives, its backups to this location have stopped.
//!
//! This may go once a node can no longer share a cluster with release 0.3.0.

use super::fetch::find;
use super::{BackupRepository, RepositoryError};
use std::collections::BTreeMap;
use std::time::Duration;

/// A member's backups count as stopped once they lag for this many intervals of this node's own.
const LAG_INTERVALS_MAX: u32 = 3;
/// A lag is always tolerated for this long, since an upload takes time.
const LAG_TOLERATED: Duration = Duration::from_secs(10);

/// The number of records that each member reports, by the member's name.
pub(crate) type RecordCounts = BTreeMap<String, u64>;

/// Follows the backups of the members that do not report on them.
#[derive(Debug, Default)]
pub(super) struct OlderMembers(BTreeMap<String, SeenBackup>);

/// A member's newest snapshot at the last look.
#[derive(Debug, Default)]
struct SeenBackup {
    /// `None` if the location has no snapshot of the member.
    name: Option<String>,
    records: u64,
    /// Since when the member has reported another number of records, by the monotonic clock.
    differs_since: Option<Duration>,
    /// Whether new snapshots arrive; `None` until that has shown.
    keeps_up: Option<bool>,
}

impl OlderMembers {
    /// Compares the `reported` counts with the newest snapshots. It reads a member's snapshot at
    /// most once in the time that a backup may lag, given the `interval` between backups.
    pub(super) async fn check(
        &mut self,
        repository: &BackupRepository,
        reported: &RecordCounts,
        interval: Duration,
        now: Duration,
    ) -> Result<(), RepositoryError> {
        let lag_max = (interval * LAG_INTERVALS_MAX).max(LAG_TOLERATED);
        self.0.retain(|node, _| reported.contains_key(node));
        for (node, records) in reported {
            let lag = self.0.get_mut(node).map(|seen| seen.lag(*records, now));
            if lag.is_none_or(|lag| lag >= lag_max) {
                let newest = find(repository, node).await?;
                let seen = self.0.entry(node.clone()).or_default();
                seen.note(newest.map(|it| (it.name, it.head.records)));
                seen.lag(*records, now);
            }
        }
        Ok(())
    }

    /// Whether each member makes backups, if it has a snapshot here and that has shown.
    pub(super) fn verdicts(&self) -> BTreeMap<String, bool> {
        let present = self.0.iter().filter(|(_, seen)| seen.name.is_some());
        let verdicts = present.filter_map(|(node, seen)| Some((node.clone(), seen.keeps_up?)));
        verdicts.collect()
    }

    /// The members with records that have no snapshot here. They may use another location.
    pub(super) fn absent(&self) -> impl Iterator<Item = &String> {
        let is_absent = |seen: &SeenBackup| seen.name.is_none() && seen.keeps_up == Some(false);
        (self.0.iter()).filter_map(move |(node, seen)| is_absent(seen).then_some(node))
    }
}

impl SeenBackup {
    /// Notes the member's present count, and returns for how long the snapshot has not had it.
    fn lag(&mut self, records: u64, now: Duration) -> Duration {
        if records == self.records {
            self.differs_since = None;
            self.keeps_up = Some(true);
            return Duration::ZERO;
        }
        now.saturating_sub(*self.differs_since.get_or_insert(now))
    }

    /// Notes the name and the record count of the newest snapshot.
    fn note(&mut self, newest: Option<(String, u64)>) {
        let (name, records) = newest.unzip();
        *self = Self {
            keeps_up: self.differs_since.map(|_| name != self.name),
            name,
            records: records.unwrap_or(0),
            differs_since: None,
        };
    }
}

#[test]
fn backups_have_stopped_if_the_count_differs_and_no_snapshot_arrives() {
    let second = Duration::from_secs;
    let snapshot = |name: &str, records| Some((name.to_owned(), records));
    let mut seen = SeenBackup::default();
    seen.note(snapshot("first", 10));
    assert_eq!(seen.keeps_up, None);
    assert_eq!(seen.lag(10, second(60)), second(0));
    assert_eq!(seen.keeps_up, Some(true), "the member is idle");

    assert_eq!(seen.lag(12, second(61)), second(0));
    assert_eq!(seen.lag(14, second(76)), second(15));
    seen.note(snapshot("second", 13));
    assert_eq!(seen.keeps_up, Some(true), "the member is busy");

    seen.lag(14, second(77));
    seen.note(snapshot("second", 13));
    assert_eq!(seen.keeps_up, Some(false));
    seen.lag(14, second(95));
    seen.note(snapshot("third", 14));
    assert_eq!(seen.keeps_up, Some(true));
}

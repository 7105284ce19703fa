//! Infers from their records whether backups without a cluster id belong to the same cluster.
//!
//! The copies of a record within a cluster have the same stamp, and a cluster that imports the
//! record gives it another one. So two logs are **kin** if they have a record with the same stamp,
//! or are kin to a third. A log without records is kin to all.

use super::{PAGE, RestoreFault};
use model::Stamp;
use model::tree::TimeSpan;
use storage::store::{IdLookup, StoreReader};

/// Groups logs that come from the same cluster. Returns each group as indices into `logs`.
///
/// Comparing two unrelated logs costs a look-up for every record of one of them.
pub(super) fn families(logs: &[StoreReader]) -> Result<Vec<Vec<usize>>, RestoreFault> {
    let is_empty = |log: &StoreReader| log.counts().records() + log.counts().erased == 0;
    let mut families: Vec<Vec<usize>> = Vec::new();
    for (place, log) in logs.iter().enumerate().filter(|(_, log)| !is_empty(log)) {
        let mut own = vec![place];
        for family in std::mem::take(&mut families) {
            let mut is_kin = false;
            for other in family.iter().filter_map(|other| logs.get(*other)) {
                is_kin = is_kin || share_a_record(log, other)?;
            }
            if is_kin {
                own.extend(family);
            } else {
                families.push(family);
            }
        }
        own.sort_unstable();
        families.push(own);
    }
    Ok(families)
}

fn share_a_record(one: &StoreReader, other: &StoreReader) -> Result<bool, RestoreFault> {
    for (home, _) in one.homes()? {
        let mut after = None;
        loop {
            let page = one.elements_in(home, TimeSpan::ROOT, after, Stamp::MAX, PAGE)?;
            for element in &page {
                let stamp = match other.get(&element.id)? {
                    IdLookup::Found(record) => Some(record.stamp()),
                    IdLookup::Erased(erasure) => Some(erasure.stamp),
                    IdLookup::Absent => other.hint(&element.id)?.map(|hint| hint.stamp()),
                    IdLookup::Damaged(_) => None,
                };
                if stamp == Some(element.stamp) {
                    return Ok(true);
                }
            }
            after = page.last().map(|last| (last.stamp, last.id));
            if page.len() < PAGE {
                break;
            }
        }
    }
    Ok(false)
}

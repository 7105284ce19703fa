//! Finds the merges that have begun and not finished, in this node's copy of the global partition.

use crate::curation::GlobalView;
use crate::curation::curated::curation_withdrawals;
use crate::curation::signer_cache::{ParsedList, SignerCache};
use crate::error::ContextError;
use model::record::{MergeStart, OpaqueKind as _, Subject};
use model::{AgentId, RecordId, Stamp, Timestamp};
use plans::LastMergeStart;
use std::collections::BTreeMap;
use storage::reference::{ReferenceAnchor, ReferenceKind};
use storage::stored::StoredRecord;

const ALL_STARTS: ReferenceAnchor = ReferenceAnchor::list(MergeStart::LIST.unwrap());

pub(crate) type StartCache = SignerCache<CuratorStarts>;

/// The starts that one curator has signed: for each prefix, in the order of their timestamps.
#[derive(Debug, Default)]
pub(crate) struct CuratorStarts(BTreeMap<Subject, Vec<SignedStart>>);

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct SignedStart {
    timestamp: Timestamp,
    id: RecordId,
    received_at: Stamp,
    authors: Vec<AgentId>,
}

impl GlobalView<'_> {
    /// Returns the latest start of each merge whose prefix is wanted.
    pub fn latest_merge_starts(
        self,
        is_wanted: impl Fn(&Subject) -> bool,
    ) -> Result<Vec<LastMergeStart>, ContextError> {
        if !(self.reader).is_referred_to(ALL_STARTS, ReferenceKind::Opaque)? {
            return Ok(Vec::new());
        }
        let mut latest = BTreeMap::<Subject, SignedStart>::new();
        for curator in self.standing.all_curators() {
            let signed = self
                .caches
                .merge_starts
                .get(self.reader, *curator, self.as_of)?;
            for (prefix, starts) in signed.0.iter().filter(|(prefix, _)| is_wanted(prefix)) {
                let standing = self.standing.on(&[prefix.as_str()]);
                let last = starts.iter().rfind(|it| {
                    it.received_at <= self.as_of
                        && standing.has_curator::<AgentId>(&it.authors, it.received_at)
                });
                if let Some(start) = last.filter(|it| Some(*it) > latest.get(prefix)) {
                    latest.insert(prefix.clone(), start.clone());
                }
            }
        }
        let with_end = |(prefix, start): (&Subject, &SignedStart)| {
            let standing = self.standing.on(&[prefix.as_str()]);
            let signed = (start.id, start.authors.as_slice());
            let ends = curation_withdrawals(self.reader, signed, &standing, self.as_of)?;
            Ok(LastMergeStart {
                id: start.id,
                timestamp: start.timestamp,
                received_at: start.received_at,
                is_unfinished: ends.records.is_empty(),
            })
        };
        latest.iter().map(with_end).collect()
    }
}

impl ParsedList for CuratorStarts {
    const LIST: ReferenceAnchor = ALL_STARTS;
    /// A merge stays unfinished however many others run.
    const RECORDS_MAX: usize = usize::MAX;

    fn parse(records: &[StoredRecord]) -> Self {
        let mut all = Self::default();
        for record in records {
            if let Some(start) = record.view::<MergeStart>() {
                all.0.entry(start.prefix).or_default().push(SignedStart {
                    timestamp: start.timestamp,
                    id: record.id(),
                    received_at: record.stamp(),
                    authors: record.agents(),
                });
            }
        }
        all.0.values_mut().for_each(|starts| starts.sort());
        all
    }
}

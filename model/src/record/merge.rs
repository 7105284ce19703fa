//! The records of `stemedb merge`: that a run began, which aliases it made, and its result.
//!
//! All are stored in the global partition, and count if a curator of the merge's prefix signed
//! them. They change no answer. A result is erased along with any subject that it names.

use super::field::{Authors, Brief, Predicate, Subject};
use super::opaque_kind::members;
use super::{OpaqueKind, OpaqueTopic};
use crate::editions::ContentDigest;
use crate::id::RecordId;
use crate::time::Timestamp;
use std::collections::BTreeSet;

/// The format version from which the database holds the history of merges.
pub const MERGES_SINCE: u16 = 4;

/// A curator's statement that a merge is changing the rows under its prefix. Not signed.
///
/// The run retracts it once the rows are complete. Until then, tables report an unfinished merge.
/// Only the start with the latest timestamp counts.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct MergeStart {
    /// The agents that sign the statement.
    pub authors: Authors,
    /// When the run began.
    pub timestamp: Timestamp,
    /// The prefix of the merge's subjects, which identifies the merge.
    pub prefix: Subject,
}

/// A curator's statement that a merge made these aliases, and may therefore retract them. Not
/// signed.
///
/// It is stored before the aliases, so an interrupted merge leaves no alias that is not listed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct MergeAliases {
    /// The agents that sign the statement.
    pub authors: Authors,
    /// When the merge ran.
    pub timestamp: Timestamp,
    /// The prefix of the merge's subjects, which identifies the merge.
    pub prefix: Subject,
    /// The ids of the alias records: 1 to [`MergeAliases::ALIASES_MAX`].
    pub aliases: BTreeSet<RecordId>,
}

/// The result of a finished run of a merge. Not signed.
///
/// It is valid while the merge's sources have the editions that the run left. A later run with the
/// same inputs then repeats the result, and stores nothing.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct MergeRun {
    /// The agents that sign the result.
    pub authors: Authors,
    /// When the merge ran.
    pub timestamp: Timestamp,
    /// The prefix of the merge's subjects, which identifies the merge.
    pub prefix: Subject,
    /// A digest of the latest edition of each source's table after the run.
    pub editions: ContentDigest,
    /// A digest of the plan and of its files' contents; `None` if a file is a folder or a URL.
    pub fingerprint: Option<ContentDigest>,
    /// The timestamp of the run's claims.
    pub claim_time: Timestamp,
    /// A digest of the corrections that were in force after the run.
    pub basis: ContentDigest,
    /// For each file, the number of its rows that an alias joins to another row; not empty.
    pub joined: Vec<u64>,
    /// Number of rows that a shared key joins.
    pub keyed: u64,
    /// Number of pairs of rows that were left for a review.
    pub doubtful: u64,
    /// The likeliest of those pairs, each with the preferred subject last.
    pub pairs: Vec<[Subject; 2]>,
    /// The predicates with which the merged table begins.
    pub columns: Vec<Predicate>,
}

/// The name of the table whose editions a merge imports for each of its sources.
pub fn merge_table(prefix: &Subject) -> Brief {
    Brief::new(prefix.as_str()).unwrap_or_else(|_| unreachable!("both have the same size limit"))
}

impl OpaqueKind for MergeStart {
    const KIND: &str = "merge_start";
    const SINCE: u16 = MERGES_SINCE;
    const LIST: Option<u8> = Some(26);

    members!(timestamp, prefix);

    fn topic(self) -> OpaqueTopic {
        topic_of(self.prefix)
    }
}

impl MergeAliases {
    /// Maximum number of aliases in one record. A merge signs as many records as it needs.
    pub const ALIASES_MAX: usize = 1024;
}

impl OpaqueKind for MergeAliases {
    const KIND: &str = "merge_aliases";
    const SINCE: u16 = MERGES_SINCE;
    const LIST: Option<u8> = Some(23);

    members!(timestamp, prefix, aliases);

    fn is_well_formed(&self) -> bool {
        (1..=Self::ALIASES_MAX).contains(&self.aliases.len())
    }

    fn topic(self) -> OpaqueTopic {
        topic_of(self.prefix)
    }
}

impl OpaqueKind for MergeRun {
    const KIND: &str = "merge_run";
    const SINCE: u16 = MERGES_SINCE;
    const LIST: Option<u8> = Some(24);

    members!(
        timestamp,
        prefix,
        editions,
        fingerprint,
        claim_time,
        basis,
        joined,
        keyed,
        doubtful,
        pairs,
        columns
    );

    fn is_well_formed(&self) -> bool {
        !self.joined.is_empty()
    }

    fn topic(self) -> OpaqueTopic {
        topic_of(self.prefix)
    }
}

/// An access key must cover the merge's prefix to read or write its records.
fn topic_of(prefix: Subject) -> OpaqueTopic {
    OpaqueTopic {
        subject: Some(prefix),
        predicate: None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::id::AgentId;
    use crate::record::{BODY_BYTES_MAX, KnownKind};

    fn check<Kind: OpaqueKind + Clone + PartialEq + std::fmt::Debug>(record: Kind) {
        let canonical = record.clone().into_opaque().canonical;
        let json: serde_json::Value = serde_json::from_slice(&canonical).unwrap();
        assert_eq!(serde_jcs::to_vec(&json).unwrap(), canonical);
        assert!(canonical.len() <= BODY_BYTES_MAX);
        assert_eq!(KnownKind::read(&canonical).unwrap().0.word, Kind::KIND);
        assert_eq!(Kind::from_canonical(&canonical), Some(record));
    }

    #[test]
    fn the_records_of_a_merge_read_back_and_the_longest_list_fits_into_one() {
        let authors = Authors::new(vec![AgentId([10; 32])]).unwrap();
        let timestamp = Timestamp::from_ms(17).unwrap();
        let prefix = Subject::new("merged://").unwrap();
        let id = |number: usize| RecordId(*blake3::hash(&number.to_le_bytes()).as_bytes());
        let list = |count| MergeAliases {
            authors: authors.clone(),
            timestamp,
            prefix: prefix.clone(),
            aliases: (0..count).map(id).collect(),
        };
        check(MergeStart {
            authors: authors.clone(),
            timestamp,
            prefix: prefix.clone(),
        });
        check(list(MergeAliases::ALIASES_MAX));
        let too_long = list(MergeAliases::ALIASES_MAX + 1).canonical();
        assert_eq!(MergeAliases::from_canonical(&too_long), None);
        for (count, fingerprint) in [(0, None), (2, Some(ContentDigest([3; 16])))] {
            check(MergeRun {
                authors: authors.clone(),
                timestamp,
                prefix: prefix.clone(),
                editions: ContentDigest([1; 16]),
                fingerprint,
                pairs: vec![[prefix.clone(), prefix.clone()]; count],
                columns: vec![Predicate::new("name").unwrap(); count],
                claim_time: Timestamp::from_ms(9).unwrap(),
                basis: ContentDigest([2; 16]),
                joined: vec![6, 0, 4],
                keyed: 1,
                doubtful: 2,
            });
        }
    }
}

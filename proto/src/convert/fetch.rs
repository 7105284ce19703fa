//! Messages that fetch records by id for a waiting read.

use super::headed;
use crate::convert::record::FoundRecord;
use crate::field::{ids, put_ids, within};
use crate::limits::FETCH_IDS_MAX;
use crate::malformed::{FieldFault, MalformedMessage};
use crate::{Message, MessageHeader, wire};
use model::RecordId;

/// Asks for records by id.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FetchRequest {
    /// The ids of the records to fetch; 1 to [`FETCH_IDS_MAX`] of them.
    pub ids: Vec<RecordId>,
    /// Whether to include records that are held as hints.
    pub hints: bool,
    /// If set, an erased record is reported as damaged until it is gone from the text index, too.
    pub is_swept: bool,
    /// Asks the receiver to purge erased records from its files, and to report whether it has.
    pub purge: bool,
}

/// The lookup results for all requested ids, or for the first ones.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FetchReply {
    /// The results in request order: as many as fit in a message, at least one. Request the rest
    /// again.
    pub found: Vec<FoundRecord>,
    /// Whether the responder's files are purged; `None` if no purge was requested, and from earlier
    /// releases.
    pub is_purged: Option<bool>,
}

impl Message for FetchRequest {
    headed!(FetchRequest);

    fn seal(self, header: &MessageHeader) -> Self::Wire {
        wire::FetchRequest {
            header: header.into_wire(),
            ids: put_ids(&self.ids),
            hints: self.hints,
            swept: self.is_swept,
            purge: self.purge,
        }
    }

    fn open(wire: Self::Wire) -> Result<Self, MalformedMessage> {
        Ok(Self {
            ids: ids(&wire.ids, FETCH_IDS_MAX, "ids")?,
            hints: wire.hints,
            is_swept: wire.swept,
            purge: wire.purge,
        })
    }
}

impl Message for FetchReply {
    headed!(FetchReply);

    fn seal(self, header: &MessageHeader) -> Self::Wire {
        wire::FetchReply {
            header: header.into_wire(),
            found: self.found.into_iter().map(FoundRecord::into_wire).collect(),
            purged: self.is_purged,
        }
    }

    fn open(wire: Self::Wire) -> Result<Self, MalformedMessage> {
        within(wire.found.len(), FETCH_IDS_MAX, "found")?;
        if wire.found.is_empty() {
            return Err(FieldFault::Length(0).of("found"));
        }
        Ok(Self {
            found: wire
                .found
                .into_iter()
                .map(FoundRecord::from_wire)
                .collect::<Result<_, _>>()?,
            is_purged: wire.purged,
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::convert::laws::{self, refusal, sealed};
    use proptest::collection::vec;
    use proptest::prelude::*;

    #[test]
    fn the_laws_hold() {
        let requests = (vec(laws::ids(), 1..20), any::<[bool; 3]>());
        laws::holds(
            requests.prop_map(|(ids, [hints, is_swept, purge])| FetchRequest {
                ids,
                hints,
                is_swept,
                purge,
            }),
        );
        let replies = (vec(laws::found(), 1..5), any::<Option<bool>>());
        laws::holds(replies.prop_map(|(found, is_purged)| FetchReply { found, is_purged }));
    }

    #[test]
    fn an_answer_says_something_of_the_first_id() {
        let wire = sealed(FetchReply {
            found: Vec::new(),
            is_purged: None,
        });
        assert_eq!(
            refusal::<FetchReply>(wire),
            FieldFault::Length(0).of("found")
        );
    }
}

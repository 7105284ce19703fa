//! Messages that ask an owner for a range of rows of the resolved table.

use super::headed;
use crate::field::{optional_bits, optional_stamp, within};
use crate::homes::HomeSet;
use crate::limits::{ANSWER_BYTES_MAX, SCAN_QUESTIONS_MAX};
use crate::malformed::{FieldFault, MalformedMessage};
use crate::{Message, MessageHeader, wire};
use model::record::Subject;
use model::{Stamp, SubjectPrefix};

/// Asks for the rows of the next subjects.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RowsRequest {
    /// The parameters of `GET /v1/table`.
    pub query: String,
    /// The subjects that the client may read. Only aliases between these count.
    pub readable: Vec<SubjectPrefix>,
    /// Only subjects with this prefix.
    pub prefix: Option<Subject>,
    /// Only subjects after this one.
    pub after: Option<Subject>,
    /// Only subjects in these partitions.
    pub homes: HomeSet,
    /// Only records stamped at or before this time.
    pub as_of: Stamp,
    /// The approximate number of claims to scan, including those in other partitions; at most
    /// [`SCAN_QUESTIONS_MAX`].
    pub claims: u32,
    /// A digest of the caller's subject aliases. The receiver skips aliased subjects, so it refuses
    /// the call if its own aliases differ.
    pub aliases: u64,
}

/// A range of resolved rows, from an owner that is in sync.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RowsReply {
    /// The rows and their end position, as JSON of at most [`ANSWER_BYTES_MAX`] bytes.
    pub stretch: Vec<u8>,
    /// The time since the owner was last in sync; see [`crate::ScanEnd`].
    pub cutoff_age_ms: u64,
    /// The stable time of the rows, if known; see [`crate::ScanEnd`].
    pub stable_at: Option<Stamp>,
}

impl Message for RowsRequest {
    headed!(RowsRequest);

    fn seal(self, header: &MessageHeader) -> Self::Wire {
        let text = |subject: Option<Subject>| subject.map(|it| it.to_string()).unwrap_or_default();
        wire::RowsRequest {
            header: header.into_wire(),
            query: self.query,
            readable: self.readable.iter().map(ToString::to_string).collect(),
            prefix: text(self.prefix),
            after: text(self.after),
            homes: self.homes.into_wire(),
            as_of: self.as_of.to_bits(),
            claims: self.claims,
            aliases: self.aliases,
        }
    }

    fn open(wire: Self::Wire) -> Result<Self, MalformedMessage> {
        let subject = |text: String, name| {
            let given = (!text.is_empty()).then(|| Subject::new(text));
            given.transpose().or(Err(FieldFault::OutOfRange.of(name)))
        };
        let readable = wire.readable.iter().map(|text| SubjectPrefix::parse(text));
        within(wire.claims as usize, SCAN_QUESTIONS_MAX as usize, "claims")?;
        Ok(Self {
            query: wire.query,
            readable: readable
                .collect::<Option<_>>()
                .ok_or(FieldFault::OutOfRange.of("readable"))?,
            prefix: subject(wire.prefix, "prefix")?,
            after: subject(wire.after, "after")?,
            homes: HomeSet::from_wire(&wire.homes, "homes")?,
            as_of: Stamp::from_bits(wire.as_of),
            claims: wire.claims,
            aliases: wire.aliases,
        })
    }
}

impl Message for RowsReply {
    headed!(RowsReply);

    fn seal(self, header: &MessageHeader) -> Self::Wire {
        wire::RowsReply {
            header: header.into_wire(),
            stretch: self.stretch,
            cutoff_age_ms: self.cutoff_age_ms,
            stable_at: optional_bits(self.stable_at),
        }
    }

    fn open(wire: Self::Wire) -> Result<Self, MalformedMessage> {
        within(wire.stretch.len(), ANSWER_BYTES_MAX, "stretch")?;
        Ok(Self {
            stretch: wire.stretch,
            cutoff_age_ms: wire.cutoff_age_ms,
            stable_at: optional_stamp(wire.stable_at),
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::convert::laws::{self, home_sets, stamps, subjects};
    use proptest::prelude::*;

    #[test]
    fn the_laws_hold() {
        let subject = || prop::option::of(subjects());
        let fields = (
            "[a-z*]",
            subject(),
            subject(),
            home_sets(),
            stamps(),
            0..SCAN_QUESTIONS_MAX,
        );
        laws::holds(
            fields.prop_map(|(query, prefix, after, homes, as_of, claims)| RowsRequest {
                readable: Vec::from_iter(SubjectPrefix::parse(&query)),
                query,
                prefix,
                after,
                homes,
                as_of,
                claims,
                aliases: !as_of.to_bits(),
            }),
        );
        laws::holds(
            any::<(Vec<u8>, u64, u64)>().prop_map(|(stretch, cutoff_age_ms, stable)| RowsReply {
                stretch,
                cutoff_age_ms,
                stable_at: optional_stamp(stable),
            }),
        );
    }
}

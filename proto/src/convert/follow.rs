//! Messages that stream an owner's records as it stores them.

use super::headed;
use crate::convert::record::FoundRecord;
use crate::field::within;
use crate::homes::HomeSet;
use crate::limits::{MARKS_MAX, PAGE_RECORDS_MAX};
use crate::malformed::MalformedMessage;
use crate::{Message, MessageHeader, wire};
use model::Stamp;

/// A feed position in a set of partitions: their records at or below the stamp have been handled.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct HomeMark {
    /// The stamp up to which records have been handled.
    pub stamp: Stamp,
    /// The partitions that the mark applies to.
    pub homes: HomeSet,
}

/// Asks an owner to stream its stored records, then new ones as it accepts them.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FollowRequest {
    /// The partitions whose records the owner should stream.
    pub homes: HomeSet,
    /// The marks above which to start, at most [`MARKS_MAX`].
    pub from: Vec<HomeMark>,
    /// If set, the owner sends only its stored records up to this stamp, sorted by stamp and id.
    /// Earlier releases ignore it.
    pub until: Option<Stamp>,
}

/// One page of an owner's record stream.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct FollowPage {
    /// Stored or newly accepted records, at most [`PAGE_RECORDS_MAX`]. A record may be repeated,
    /// possibly with another stamp.
    pub found: Vec<FoundRecord>,
    /// Feed positions up to which the owner has sent all records; at most [`MARKS_MAX`].
    pub reached: Vec<HomeMark>,
    /// Whether the stream has caught up: all records that existed when it began have been sent.
    pub level: bool,
}

impl Message for FollowRequest {
    headed!(FollowRequest);

    fn seal(self, header: &MessageHeader) -> Self::Wire {
        wire::FollowRequest {
            header: header.into_wire(),
            homes: self.homes.into_wire(),
            from: self.from.into_iter().map(HomeMark::into_wire).collect(),
            until: self.until.map(Stamp::to_bits),
        }
    }

    fn open(wire: Self::Wire) -> Result<Self, MalformedMessage> {
        Ok(Self {
            homes: HomeSet::from_wire(&wire.homes, "homes")?,
            from: HomeMark::all(&wire.from, "from")?,
            until: wire.until.map(Stamp::from_bits),
        })
    }
}

impl Message for FollowPage {
    headed!(FollowPage);

    fn seal(self, header: &MessageHeader) -> Self::Wire {
        wire::FollowPage {
            header: header.into_wire(),
            found: self.found.into_iter().map(FoundRecord::into_wire).collect(),
            reached: self.reached.into_iter().map(HomeMark::into_wire).collect(),
            level: self.level,
        }
    }

    fn open(wire: Self::Wire) -> Result<Self, MalformedMessage> {
        within(wire.found.len(), PAGE_RECORDS_MAX, "found")?;
        Ok(Self {
            found: wire
                .found
                .into_iter()
                .map(FoundRecord::from_wire)
                .collect::<Result<_, _>>()?,
            reached: HomeMark::all(&wire.reached, "reached")?,
            level: wire.level,
        })
    }
}

impl HomeMark {
    fn into_wire(self) -> wire::Mark {
        wire::Mark {
            stamp: self.stamp.to_bits(),
            homes: self.homes.into_wire(),
        }
    }

    fn all(marks: &[wire::Mark], name: &'static str) -> Result<Vec<Self>, MalformedMessage> {
        within(marks.len(), MARKS_MAX, name)?;
        let mark = |wire: &wire::Mark| {
            Ok(Self {
                stamp: Stamp::from_bits(wire.stamp),
                homes: HomeSet::from_wire(&wire.homes, "mark.homes")?,
            })
        };
        marks.iter().map(mark).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::FieldFault;
    use crate::convert::laws::{self, refusal, sealed};
    use proptest::collection::vec;
    use proptest::prelude::*;

    fn marks() -> impl Strategy<Value = Vec<HomeMark>> {
        vec(
            (laws::stamps(), laws::home_sets())
                .prop_map(|(stamp, homes)| HomeMark { stamp, homes }),
            0..4,
        )
    }

    #[test]
    fn the_laws_hold() {
        let until = proptest::option::of(laws::stamps());
        let requests = (laws::home_sets(), marks(), until);
        laws::holds(requests.prop_map(|(homes, from, until)| FollowRequest { homes, from, until }));
        let pages = (vec(laws::found(), 0..4), marks(), any::<bool>());
        laws::holds(pages.prop_map(|(found, reached, level)| FollowPage {
            found,
            reached,
            level,
        }));
    }

    #[test]
    fn more_marks_than_homes_are_refused() {
        let mark = HomeMark {
            stamp: Stamp::MAX,
            homes: HomeSet::NONE,
        }
        .into_wire();
        let request = || {
            sealed(FollowRequest {
                homes: HomeSet::all(),
                from: Vec::new(),
                until: None,
            })
        };
        let wire = wire::FollowRequest {
            from: vec![mark; MARKS_MAX + 1],
            ..request()
        };
        assert_eq!(
            refusal::<FollowRequest>(wire),
            FieldFault::TooLong(MARKS_MAX, MARKS_MAX + 1).of("from")
        );
        let wire = wire::FollowRequest {
            homes: vec![0; 32],
            ..request()
        };
        assert_eq!(
            refusal::<FollowRequest>(wire),
            FieldFault::Length(32).of("homes")
        );
    }
}

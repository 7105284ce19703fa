//! Messages that two nodes exchange while they compare their shared partitions.

use super::headed;
use crate::convert::record::{erasure_from_wire, erasure_into_wire};
use crate::field::{
    ascending, bits, fixed, home, optional_bits, optional_stamp, put_bits, required, within,
};
use crate::limits::{
    ARCHIVE_BYTES_MAX, COMPARED_ITEMS_MAX, COMPARED_SPANS_MAX, NAMED_ITEMS_MAX, STORE_RECORDS_MAX,
};
use crate::malformed::{FieldFault, MalformedMessage};
use crate::wire::ask::Question as WireSyncQuestion;
use crate::wire::tell::Answer as WireAnswer;
use crate::{Bytes, Message, MessageHeader, wire};
use model::set::SetSum;
use model::sketch::{SYMBOLS_KEPT, SketchItem, SketchSymbol};
use model::tree::{SpanDigest, TimeSpan};
use model::{ErasedRecord, Home, HomeRange, RecordId, Stamp};

/// Opens a comparison stream. It carries only a header.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct CompareRequest;

/// The response to [`CompareRequest`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct CompareReply;

/// An anti-entropy request about the records up to a cutoff. It has no header: the stream's first
/// message identified the sender.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SyncRequest {
    /// Only records stamped at or before this time are compared.
    pub cutoff: Stamp,
    /// The anti-entropy operation that the peer should perform.
    pub question: SyncQuestion,
}

/// The operation of an anti-entropy request.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum SyncQuestion {
    /// Compares the combined sum of the partitions that are not in transit, and asks for the
    /// separate sums of others.
    Sums {
        /// The caller's combined set sum, closed time and stable times for the partitions that are
        /// not in transit. The sum is `None` if there are no such partitions.
        whole: RestingSums,
        /// The partitions whose sums are wanted separately, ascending.
        apart: Vec<Home>,
    },
    /// Asks for the digests of the sixteen children of each time span; 1 to [`COMPARED_SPANS_MAX`]
    /// spans.
    Children(HomeRange, Vec<TimeSpan>),
    /// Asks for the elements in each time span; at most `COMPARED_SPANS_MAX` spans.
    Items(HomeRange, Vec<TimeSpan>),
    /// Asks for sketch symbols, by the index of the first and their number.
    Symbols(HomeRange, u16, u16),
    /// Asks for the records that these items identify; 1 to [`NAMED_ITEMS_MAX`] items.
    Records(Vec<SketchItem>),
    /// Asks for a page of the records in a time span, optionally after a position.
    Run(HomeRange, TimeSpan, Option<WirePlace>),
    /// Sends the receiver records and tombstones to store: at least one in all, and at most
    /// [`STORE_RECORDS_MAX`] of each.
    Give(Vec<UnnamedRecord>, Vec<ErasedRecord>),
}

/// A record without its id, which the receiver computes anyway when it verifies the record.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct UnnamedRecord {
    /// The version of the archive format, as in [`crate::WireRecord`].
    pub format: u32,
    /// The record kind, as in [`crate::WireRecord`].
    pub kind: u8,
    /// The record's partition.
    pub home: Home,
    /// When a node accepted the record.
    pub stamp: Stamp,
    /// The rkyv archive of body and signatures, 1 to [`ARCHIVE_BYTES_MAX`] bytes. Shares memory
    /// with the message it came in.
    pub archive: Bytes,
}

/// A record's position in the order of partition, stamp and id.
pub type WirePlace = (Home, Stamp, RecordId);

/// A node's combined summary of the shared partitions that are not in transit.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct RestingSums {
    /// The combined set sum. `None` in a response if it equals the request's.
    pub sum: Option<SetSum>,
    /// The sender's closed time before it computed the sum. At or below it, the sender accepts
    /// records only from owners.
    pub closed: Stamp,
    /// The stable time of these partitions, excluding [`Home::GLOBAL`]; `None` if unknown.
    pub stable: Option<Stamp>,
    /// The stable time of [`Home::GLOBAL`]; `None` if unknown.
    pub global_stable: Option<Stamp>,
}

/// A summary of one partition's records up to a cutoff.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct HomeSum {
    /// The partition whose records are summarised.
    pub home: Home,
    /// The checksum and count of the partition's records up to the cutoff.
    pub sum: SetSum,
    /// For a partition in transit: no record that the responder accepted under an earlier table is
    /// stamped after this. `Stamp::MAX` while such records may be in flight; `Stamp::ZERO` if the
    /// partition is not in transit.
    pub since: Stamp,
    /// The partition's stable time; `None` if unknown.
    pub stable: Option<Stamp>,
    /// The stamp up to which a node joining the partition must match the responder exactly; `None`
    /// if the responder has no complete copy.
    pub settled: Option<Stamp>,
}

/// The response to a [`SyncQuestion`] of the same kind.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum SyncReply {
    /// The set sums requested by [`SyncQuestion::Sums`].
    Sums {
        /// The combined summary of the partitions that are not in transit.
        whole: RestingSums,
        /// The separate sums, by ascending partition. Partitions that the responder cannot sum now
        /// are left out.
        sums: Vec<HomeSum>,
    },
    /// The child digests of each requested span, in request order.
    Children(Vec<[SpanDigest; TimeSpan::CHILDREN]>),
    /// The ascending items of each requested span; at most [`COMPARED_ITEMS_MAX`] in total.
    Items(Vec<Vec<SketchItem>>),
    /// The requested sketch symbols, in order; empty if the sketch is not available.
    Symbols(Vec<SketchSymbol>),
    /// Presence flags, records and tombstones for the requested items, in order, up to the message
    /// limit.
    Records(Vec<bool>, Vec<UnnamedRecord>, Vec<ErasedRecord>),
    /// A page of records, sorted by partition, stamp and id.
    Run {
        /// The records in this page of the response, without their ids.
        records: Vec<UnnamedRecord>,
        /// The position at which to resume; `None` on the last page.
        next: Option<WirePlace>,
        /// Number of unreadable records in this page's range.
        damaged: u64,
        /// The tombstones in this page's range.
        erased: Vec<ErasedRecord>,
    },
    /// For each record that was sent: whether it is now synced, and whether the responder already
    /// had it.
    Taken(Vec<(bool, bool)>),
}

impl Message for CompareRequest {
    headed!(Ask);

    fn seal(self, header: &MessageHeader) -> Self::Wire {
        wire::Ask {
            header: header.into_wire(),
            fence: 0,
            question: None,
        }
    }

    fn open(_: Self::Wire) -> Result<Self, MalformedMessage> {
        Ok(Self)
    }
}

impl Message for CompareReply {
    headed!(Tell);

    fn seal(self, header: &MessageHeader) -> Self::Wire {
        wire::Tell {
            header: header.into_wire(),
            answer: None,
        }
    }

    fn open(_: Self::Wire) -> Result<Self, MalformedMessage> {
        Ok(Self)
    }
}

impl SyncRequest {
    /// Converts the request to its protobuf form, without a header.
    pub fn into_wire(self) -> wire::Ask {
        let spans = |homes, spans: Vec<TimeSpan>| wire::SpansOf {
            homes: Some(range(homes)),
            spans: spans.into_iter().map(TimeSpan::to_bits).collect(),
        };
        let question = match self.question {
            SyncQuestion::Sums { whole, apart } => {
                let apart = apart
                    .into_iter()
                    .map(|home| u32::from(home.number()))
                    .collect();
                WireSyncQuestion::Sums(wire::Sums {
                    apart,
                    ..whole.into_wire(self.cutoff)
                })
            }
            SyncQuestion::Children(homes, of) => WireSyncQuestion::Children(spans(homes, of)),
            SyncQuestion::Items(homes, of) => WireSyncQuestion::Items(spans(homes, of)),
            SyncQuestion::Symbols(homes, from, count) => {
                WireSyncQuestion::Symbols(wire::SymbolsOf {
                    homes: Some(range(homes)),
                    from: from.into(),
                    count: count.into(),
                })
            }
            SyncQuestion::Records(items) => WireSyncQuestion::Records(wire::ItemsOf {
                items: put_items(&items),
            }),
            SyncQuestion::Run(homes, span, after) => WireSyncQuestion::Run(wire::RunOf {
                homes: Some(range(homes)),
                span: span.to_bits(),
                after: put_place(after),
            }),
            SyncQuestion::Give(records, erased) => WireSyncQuestion::Give(wire::Bodies {
                bodies: records.into_iter().map(UnnamedRecord::into_wire).collect(),
                erased: put_erasures(erased),
            }),
        };
        wire::Ask {
            header: None,
            fence: self.cutoff.to_bits(),
            question: Some(question),
        }
    }

    /// Validates and converts a received request.
    ///
    /// # Errors
    ///
    /// [`MalformedMessage`] if a field is missing, invalid or too long.
    pub fn from_wire(wire: wire::Ask) -> Result<Self, MalformedMessage> {
        let cutoff = Stamp::from_bits(wire.fence);
        let question = match required(wire.question, "question")? {
            WireSyncQuestion::Sums(sums) => {
                within(sums.apart.len(), usize::from(Home::COUNT), "apart")?;
                ascending(sums.apart.iter(), "apart")?;
                let apart = sums
                    .apart
                    .iter()
                    .map(|number| home(*number, "apart"))
                    .collect::<Result<_, _>>()?;
                let whole = RestingSums::from_wire(&sums, cutoff)?;
                SyncQuestion::Sums { whole, apart }
            }
            WireSyncQuestion::Children(of) => {
                SyncQuestion::Children(homes_of(of.homes)?, spans_of(&of.spans)?)
            }
            WireSyncQuestion::Items(of) => {
                SyncQuestion::Items(homes_of(of.homes)?, spans_of(&of.spans)?)
            }
            WireSyncQuestion::Symbols(of) => {
                let number = |number: u32| {
                    let kept = usize::try_from(number).is_ok_and(|number| number <= SYMBOLS_KEPT);
                    u16::try_from(number)
                        .ok()
                        .filter(|_| kept)
                        .ok_or(FieldFault::OutOfRange.of("symbols"))
                };
                SyncQuestion::Symbols(homes_of(of.homes)?, number(of.from)?, number(of.count)?)
            }
            WireSyncQuestion::Records(of) => {
                SyncQuestion::Records(items(&of.items, NAMED_ITEMS_MAX)?)
            }
            WireSyncQuestion::Run(of) => {
                SyncQuestion::Run(homes_of(of.homes)?, span(of.span)?, place(&of.after)?)
            }
            WireSyncQuestion::Give(given) => {
                let records = bodies(given.bodies)?;
                let erased = erasures(&given.erased)?;
                if records.is_empty() && erased.is_empty() {
                    return Err(FieldFault::Length(0).of("records"));
                } else {
                    SyncQuestion::Give(records, erased)
                }
            }
        };
        Ok(Self { cutoff, question })
    }
}

impl SyncReply {
    /// Converts the response to its protobuf form, without a header. `cutoff` is that of the
    /// request.
    pub fn into_wire(self, cutoff: Stamp) -> wire::Tell {
        let answer = match self {
            Self::Sums { whole, sums } => {
                let sums = sums.into_iter().map(HomeSum::into_wire).collect();
                WireAnswer::Sums(wire::Sums {
                    sums,
                    ..whole.into_wire(cutoff)
                })
            }
            Self::Children(spans) => WireAnswer::Children(put_digests(&spans)),
            Self::Items(spans) => WireAnswer::Items(wire::Items {
                counts: spans
                    .iter()
                    .map(|items| u32::try_from(items.len()).unwrap_or(u32::MAX))
                    .collect(),
                items: put_items(spans.iter().flatten()),
            }),
            Self::Symbols(symbols) => WireAnswer::Symbols(
                symbols
                    .iter()
                    .flat_map(|symbol| symbol.to_bytes())
                    .collect(),
            ),
            Self::Records(found, records, erased) => {
                let (looked, found) = put_bits(&found);
                let bodies = records.into_iter().map(UnnamedRecord::into_wire).collect();
                WireAnswer::Records(wire::RecordsFound {
                    looked,
                    found,
                    bodies,
                    erased: put_erasures(erased),
                })
            }
            Self::Run {
                records,
                next,
                damaged,
                erased,
            } => WireAnswer::Run(wire::RecordsRun {
                bodies: records.into_iter().map(UnnamedRecord::into_wire).collect(),
                next: put_place(next),
                damaged,
                erased: put_erasures(erased),
            }),
            Self::Taken(verdicts) => {
                let (synced, known): (Vec<_>, Vec<_>) = verdicts.into_iter().unzip();
                let (count, synced) = put_bits(&synced);
                let (_, known) = put_bits(&known);
                WireAnswer::Taken(wire::Taken {
                    count,
                    synced,
                    known,
                })
            }
        };
        wire::Tell {
            header: None,
            answer: Some(answer),
        }
    }

    /// Validates and converts a received response. `cutoff` is that of the request.
    ///
    /// # Errors
    ///
    /// [`MalformedMessage`] if a field is missing, invalid or too long.
    pub fn from_wire(wire: wire::Tell, cutoff: Stamp) -> Result<Self, MalformedMessage> {
        Ok(match required(wire.answer, "answer")? {
            WireAnswer::Sums(reply) => {
                within(reply.sums.len(), usize::from(Home::COUNT), "sums")?;
                ascending(reply.sums.iter().map(|sum| sum.home), "sums")?;
                let whole = RestingSums::from_wire(&reply, cutoff)?;
                Self::Sums {
                    whole,
                    sums: reply
                        .sums
                        .iter()
                        .map(HomeSum::from_wire)
                        .collect::<Result<_, _>>()?,
                }
            }
            WireAnswer::Children(digests) => Self::Children(digests_of(&digests)?),
            WireAnswer::Items(listing) => {
                within(listing.counts.len(), COMPARED_SPANS_MAX, "counts")?;
                let mut all = items(&listing.items, COMPARED_ITEMS_MAX)?.into_iter();
                let counts = listing
                    .counts
                    .iter()
                    .map(|count| usize::try_from(*count).unwrap_or(usize::MAX));
                let spans: Vec<Vec<SketchItem>> = counts
                    .clone()
                    .map(|count| all.by_ref().take(count).collect())
                    .collect();
                let complete = spans.iter().map(Vec::len).eq(counts) && all.next().is_none();
                if complete {
                    Self::Items(spans)
                } else {
                    return Err(FieldFault::OutOfRange.of("counts"));
                }
            }
            WireAnswer::Symbols(bytes) => {
                let (symbols, rest) = bytes.as_chunks::<{ SketchSymbol::LENGTH }>();
                if !rest.is_empty() {
                    return Err(FieldFault::Length(bytes.len()).of("symbols"));
                }
                within(symbols.len(), SYMBOLS_KEPT, "symbols")?;
                Self::Symbols(symbols.iter().map(SketchSymbol::from_bytes).collect())
            }
            WireAnswer::Records(reply) => {
                let found = bits(&reply.found, reply.looked, NAMED_ITEMS_MAX, "found")?;
                let records = bodies(reply.bodies)?;
                let complete = found.iter().filter(|found| **found).count() == records.len();
                if complete {
                    Self::Records(found, records, erasures(&reply.erased)?)
                } else {
                    return Err(FieldFault::OutOfRange.of("found"));
                }
            }
            WireAnswer::Run(run) => Self::Run {
                records: bodies(run.bodies)?,
                next: place(&run.next)?,
                damaged: run.damaged,
                erased: erasures(&run.erased)?,
            },
            WireAnswer::Taken(wire::Taken {
                count,
                synced,
                known,
            }) => {
                let verdicts = |bytes: &[u8], name| bits(bytes, count, STORE_RECORDS_MAX, name);
                Self::Taken(
                    verdicts(&synced, "synced")?
                        .into_iter()
                        .zip(verdicts(&known, "known")?)
                        .collect(),
                )
            }
        })
    }
}

fn put_erasures(erased: Vec<ErasedRecord>) -> Vec<wire::Erasure> {
    erased.into_iter().map(erasure_into_wire).collect()
}

fn erasures(erased: &[wire::Erasure]) -> Result<Vec<ErasedRecord>, MalformedMessage> {
    within(erased.len(), STORE_RECORDS_MAX, "erased")?;
    erased.iter().map(erasure_from_wire).collect()
}

impl UnnamedRecord {
    /// The record's approximate encoded size, in bytes.
    pub fn weight(&self) -> usize {
        const AROUND: usize = 32;
        self.archive.len() + AROUND
    }

    fn into_wire(self) -> wire::Body {
        let Self {
            format,
            kind,
            home,
            stamp,
            archive,
        } = self;
        wire::Body {
            format,
            kind: u32::from(kind),
            home: u32::from(home.number()),
            stamp: stamp.to_bits(),
            archive,
        }
    }

    fn from_wire(wire: wire::Body) -> Result<Self, MalformedMessage> {
        let wire::Body {
            format,
            kind,
            home: number,
            stamp,
            archive,
        } = wire;
        within(archive.len(), ARCHIVE_BYTES_MAX, "body.archive")?;
        if archive.is_empty() {
            return Err(FieldFault::Missing.of("body.archive"));
        }
        let kind = u8::try_from(kind).or(Err(FieldFault::OutOfRange.of("body.kind")))?;
        Ok(Self {
            format,
            kind,
            home: home(number, "body.home")?,
            stamp: Stamp::from_bits(stamp),
            archive,
        })
    }
}

impl RestingSums {
    fn into_wire(self, cutoff: Stamp) -> wire::Sums {
        let from_cutoff =
            |stamp: Stamp| stamp.to_bits().wrapping_sub(cutoff.to_bits()).cast_signed();
        wire::Sums {
            sum: self
                .sum
                .map_or(Vec::new(), |sum| sum.sum.to_le_bytes().to_vec()),
            count: self.sum.map_or(0, |sum| sum.count),
            closed: from_cutoff(self.closed),
            stable: self.stable.map(from_cutoff),
            global_stable: self.global_stable.map(from_cutoff),
            apart: Vec::new(),
            sums: Vec::new(),
        }
    }

    fn from_wire(wire: &wire::Sums, cutoff: Stamp) -> Result<Self, MalformedMessage> {
        let stamp =
            |offset: i64| Stamp::from_bits(cutoff.to_bits().wrapping_add(offset.cast_unsigned()));
        let sum = match wire.sum.as_slice() {
            [] if wire.count == 0 => None,
            sum => Some(SetSum {
                sum: u128::from_le_bytes(fixed(sum, "sum")?),
                count: wire.count,
            }),
        };
        Ok(Self {
            sum,
            closed: stamp(wire.closed),
            stable: wire.stable.map(stamp),
            global_stable: wire.global_stable.map(stamp),
        })
    }
}

impl HomeSum {
    fn into_wire(self) -> wire::HomeSum {
        wire::HomeSum {
            home: u32::from(self.home.number()),
            sum: self.sum.sum.to_le_bytes().to_vec(),
            count: self.sum.count,
            since: self.since.to_bits(),
            stable: optional_bits(self.stable),
            settled: optional_bits(self.settled),
        }
    }

    fn from_wire(wire: &wire::HomeSum) -> Result<Self, MalformedMessage> {
        Ok(Self {
            home: home(wire.home, "sums.home")?,
            sum: SetSum {
                sum: u128::from_le_bytes(fixed(&wire.sum, "sums.sum")?),
                count: wire.count,
            },
            since: Stamp::from_bits(wire.since),
            stable: optional_stamp(wire.stable),
            settled: optional_stamp(wire.settled),
        })
    }
}

fn range(homes: HomeRange) -> wire::HomeRange {
    let number = |home: Home| u32::from(home.number());
    wire::HomeRange {
        first: number(homes.first()),
        last: number(homes.last()),
    }
}

fn homes_of(range: Option<wire::HomeRange>) -> Result<HomeRange, MalformedMessage> {
    let wire::HomeRange { first, last } = required(range, "homes")?;
    HomeRange::new(home(first, "homes.first")?, home(last, "homes.last")?)
        .ok_or(FieldFault::Unordered.of("homes"))
}

fn span(bits: u64) -> Result<TimeSpan, MalformedMessage> {
    TimeSpan::from_bits(bits).ok_or(FieldFault::OutOfRange.of("span"))
}

fn spans_of(spans: &[u64]) -> Result<Vec<TimeSpan>, MalformedMessage> {
    within(spans.len(), COMPARED_SPANS_MAX, "spans")?;
    spans.iter().map(|bits| span(*bits)).collect()
}

fn bodies(bodies: Vec<wire::Body>) -> Result<Vec<UnnamedRecord>, MalformedMessage> {
    within(bodies.len(), STORE_RECORDS_MAX, "bodies")?;
    bodies.into_iter().map(UnnamedRecord::from_wire).collect()
}

fn put_items<'a>(items: impl IntoIterator<Item = &'a SketchItem>) -> Vec<u8> {
    items.into_iter().flat_map(|item| item.to_bytes()).collect()
}

fn items(bytes: &[u8], max: usize) -> Result<Vec<SketchItem>, MalformedMessage> {
    let (items, rest) = bytes.as_chunks::<{ SketchItem::LENGTH }>();
    if !rest.is_empty() {
        return Err(FieldFault::Length(bytes.len()).of("items"));
    }
    within(items.len(), max, "items")?;
    let item = |bytes: &[u8; SketchItem::LENGTH]| {
        let mut wide = [0; 16];
        wide.iter_mut()
            .zip(bytes)
            .for_each(|(wide, byte)| *wide = *byte);
        SketchItem::from_bits(u128::from_le_bytes(wide)).ok_or(FieldFault::OutOfRange.of("items"))
    };
    items.iter().map(item).collect()
}

fn put_place(place: Option<WirePlace>) -> Vec<u8> {
    let Some((home, stamp, id)) = place else {
        return Vec::new();
    };
    [
        &home.number().to_be_bytes()[..],
        &stamp.to_bits().to_be_bytes(),
        &id.0,
    ]
    .concat()
}

fn place(bytes: &[u8]) -> Result<Option<WirePlace>, MalformedMessage> {
    if bytes.is_empty() {
        return Ok(None);
    }
    let wrong = || FieldFault::Length(bytes.len()).of("after");
    let (number, rest) = bytes.split_first_chunk::<2>().ok_or_else(wrong)?;
    let (stamp, id) = rest.split_first_chunk::<8>().ok_or_else(wrong)?;
    let home = home(u16::from_be_bytes(*number).into(), "after")?;
    Ok(Some((
        home,
        Stamp::from_bits(u64::from_be_bytes(*stamp)),
        RecordId(fixed(id, "after")?),
    )))
}

fn put_digests(spans: &[[SpanDigest; TimeSpan::CHILDREN]]) -> wire::Digests {
    let mut wire = wire::Digests::default();
    for digests in spans {
        let held = digests
            .iter()
            .enumerate()
            .filter(|(_, digest)| **digest != SpanDigest::NOTHING);
        let mut mask = 0;
        for (place, digest) in held {
            mask |= 1 << place;
            wire.hashes.push(digest.hash);
            wire.counts.push(digest.count);
        }
        wire.masks.push(mask);
    }
    wire
}

fn digests_of(
    wire: &wire::Digests,
) -> Result<Vec<[SpanDigest; TimeSpan::CHILDREN]>, MalformedMessage> {
    within(wire.masks.len(), COMPARED_SPANS_MAX, "masks")?;
    let mut received = wire
        .hashes
        .iter()
        .zip(&wire.counts)
        .map(|(hash, count)| SpanDigest {
            hash: *hash,
            count: *count,
        });
    let mut spans = Vec::with_capacity(wire.masks.len());
    for mask in &wire.masks {
        let mut digests = [SpanDigest::NOTHING; TimeSpan::CHILDREN];
        for (place, digest) in digests.iter_mut().enumerate() {
            if mask >> place & 1 == 1 {
                *digest = received.next().ok_or(FieldFault::OutOfRange.of("masks"))?;
            }
        }
        spans.push(digests);
    }
    let complete = received.next().is_none() && wire.hashes.len() == wire.counts.len();
    if complete {
        Ok(spans)
    } else {
        Err(FieldFault::OutOfRange.of("hashes"))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::convert::laws;
    use crate::limits::MESSAGE_BYTES_MAX;
    use proptest::collection::{btree_set, vec};
    use proptest::option::of;
    use proptest::prelude::*;
    use prost::Message as _;

    fn spans() -> impl Strategy<Value = TimeSpan> {
        (laws::stamps(), 0..=TimeSpan::DEPTH_MAX)
            .prop_map(|(stamp, depth)| TimeSpan::of(stamp, depth))
    }

    fn ranges() -> impl Strategy<Value = HomeRange> {
        (laws::homes(), laws::homes())
            .prop_map(|(one, other)| HomeRange::new(one.min(other), one.max(other)).unwrap())
    }

    fn items() -> impl Strategy<Value = SketchItem> {
        (0..257_u128 << 87).prop_map(|bits| SketchItem::from_bits(bits).unwrap())
    }

    fn sums() -> impl Strategy<Value = SetSum> {
        (any::<u128>(), any::<u64>()).prop_map(|(sum, count)| SetSum { sum, count })
    }

    fn compared() -> impl Strategy<Value = RestingSums> {
        (
            of(sums()),
            laws::stamps(),
            of(laws::stamps()),
            of(laws::stamps()),
        )
            .prop_map(|(sum, closed, stable, global_stable)| RestingSums {
                sum,
                closed,
                stable,
                global_stable,
            })
    }

    fn some_bodies() -> impl Strategy<Value = UnnamedRecord> {
        laws::records().prop_map(
            |crate::WireRecord {
                 format,
                 kind,
                 id: _,
                 home,
                 stamp,
                 archive,
             }| UnnamedRecord {
                format,
                kind,
                home,
                stamp,
                archive,
            },
        )
    }

    fn places() -> impl Strategy<Value = Option<WirePlace>> {
        of((laws::homes(), laws::stamps(), laws::ids()))
    }

    fn questions() -> impl Strategy<Value = SyncQuestion> {
        prop_oneof![
            (compared(), btree_set(laws::homes(), 0..5)).prop_map(|(whole, apart)| {
                SyncQuestion::Sums {
                    whole,
                    apart: apart.into_iter().collect(),
                }
            }),
            (ranges(), vec(spans(), 0..5))
                .prop_map(|(homes, spans)| SyncQuestion::Children(homes, spans)),
            (ranges(), vec(spans(), 0..5))
                .prop_map(|(homes, spans)| SyncQuestion::Items(homes, spans)),
            (ranges(), 0..=1_024_u16, 0..=1_024_u16)
                .prop_map(|(homes, from, count)| SyncQuestion::Symbols(homes, from, count)),
            vec(items(), 0..9).prop_map(SyncQuestion::Records),
            (ranges(), spans(), places())
                .prop_map(|(homes, span, after)| SyncQuestion::Run(homes, span, after)),
            (vec(some_bodies(), 1..4), vec(laws::any_erasures(), 0..3))
                .prop_map(|(records, erased)| SyncQuestion::Give(records, erased)),
        ]
    }

    fn answers() -> impl Strategy<Value = SyncReply> {
        let times =
            || of(laws::stamps().prop_filter("zero is none", |stamp| *stamp != Stamp::ZERO));
        let sum = (sums(), laws::stamps(), times(), times());
        let sums = prop::collection::btree_map(laws::homes(), sum, 0..5).prop_map(|sums| {
            let sum = |(home, (sum, since, stable, settled))| HomeSum {
                home,
                sum,
                since,
                stable,
                settled,
            };
            sums.into_iter().map(sum).collect::<Vec<_>>()
        });
        let digest = prop_oneof![
            Just(SpanDigest::NOTHING),
            (any::<u64>(), 1..u64::MAX).prop_map(|(hash, count)| SpanDigest { hash, count })
        ];
        let symbol = any::<[u8; 17]>().prop_map(|bytes| SketchSymbol::from_bytes(&bytes));
        prop_oneof![
            (compared(), sums).prop_map(|(whole, sums)| SyncReply::Sums { whole, sums }),
            vec(prop::array::uniform16(digest), 0..4).prop_map(SyncReply::Children),
            vec(vec(items(), 0..4), 0..4).prop_map(SyncReply::Items),
            vec(symbol, 0..20).prop_map(SyncReply::Symbols),
            (
                vec(of(some_bodies()), 0..4),
                vec(laws::any_erasures(), 0..3)
            )
                .prop_map(|(found, erased)| {
                    SyncReply::Records(
                        found.iter().map(Option::is_some).collect(),
                        found.into_iter().flatten().collect(),
                        erased,
                    )
                }),
            (
                vec(some_bodies(), 0..3),
                places(),
                any::<u64>(),
                vec(laws::any_erasures(), 0..3)
            )
                .prop_map(|(records, next, damaged, erased)| SyncReply::Run {
                    records,
                    next,
                    damaged,
                    erased
                }),
            vec(any::<(bool, bool)>(), 0..20).prop_map(SyncReply::Taken),
        ]
    }

    #[test]
    fn a_conversation_begins_with_a_header() {
        laws::holds(Just(CompareRequest));
        laws::holds(Just(CompareReply));
    }

    proptest! {
        #[test]
        fn questions_read_back_as_they_were_written(
            cutoff in laws::stamps(),
            question in questions(),
            place in any::<prop::sample::Index>(),
            byte: u8,
        ) {
            let ask = SyncRequest { cutoff, question };
            let mut bytes = ask.clone().into_wire().encode_to_vec();
            prop_assert!(bytes.len() <= MESSAGE_BYTES_MAX);
            prop_assert_eq!(
                SyncRequest::from_wire(wire::Ask::decode(bytes.as_slice())?),
                Ok(ask)
            );
            *place.get_mut(&mut bytes) = byte;
            // The call only has to return: damaged bytes may well be another valid message.
            let _: Option<Result<SyncRequest, MalformedMessage>> =
                wire::Ask::decode(bytes.as_slice())
                    .ok()
                    .map(SyncRequest::from_wire);
        }

        #[test]
        fn answers_read_back_as_they_were_written(
            cutoff in laws::stamps(),
            answer in answers(),
            place in any::<prop::sample::Index>(),
            byte: u8,
        ) {
            let mut bytes = answer.clone().into_wire(cutoff).encode_to_vec();
            prop_assert_eq!(
                SyncReply::from_wire(wire::Tell::decode(bytes.as_slice())?, cutoff),
                Ok(answer)
            );
            *place.get_mut(&mut bytes) = byte;
            let decoded = wire::Tell::decode(bytes.as_slice()).ok();
            let _: Option<Result<SyncReply, MalformedMessage>> =
                decoded.map(|wire| SyncReply::from_wire(wire, cutoff));
        }
    }

    #[test]
    fn two_equal_nodes_exchange_short_messages() {
        let at = |ms: u64| Stamp::end_of_ms(1_785_000_000_000 + ms);
        let compared = |sum| RestingSums {
            sum,
            closed: at(900),
            stable: Some(at(0)),
            global_stable: Some(at(0)),
        };
        let sum = SetSum {
            sum: u128::MAX / 3,
            count: 1_000_000,
        };
        let asked = SyncRequest {
            cutoff: at(999),
            question: SyncQuestion::Sums {
                whole: compared(Some(sum)),
                apart: Vec::new(),
            },
        };
        let reply = SyncReply::Sums {
            whole: compared(None),
            sums: Vec::new(),
        };
        let asked = asked.into_wire().encoded_len();
        let reply = reply.into_wire(at(999)).encoded_len();
        assert!(asked + reply <= 80, "{asked} and {reply} bytes");
    }

    #[test]
    fn lists_that_do_not_fit_together_are_refused() {
        let tell = |answer| {
            SyncReply::from_wire(
                wire::Tell {
                    header: None,
                    answer: Some(answer),
                },
                Stamp::ZERO,
            )
            .unwrap_err()
        };
        let digests = wire::Digests {
            masks: vec![3],
            hashes: vec![1],
            counts: vec![1],
        };
        assert_eq!(
            tell(WireAnswer::Children(digests)),
            FieldFault::OutOfRange.of("masks")
        );
        let items = wire::Items {
            counts: vec![2],
            items: vec![0; 12],
        };
        assert_eq!(
            tell(WireAnswer::Items(items)),
            FieldFault::OutOfRange.of("counts")
        );
        let found = wire::RecordsFound {
            looked: 1,
            found: vec![1],
            bodies: Vec::new(),
            erased: Vec::new(),
        };
        assert_eq!(
            tell(WireAnswer::Records(found)),
            FieldFault::OutOfRange.of("found")
        );
        assert_eq!(
            tell(WireAnswer::Symbols(vec![0; 18])),
            FieldFault::Length(18).of("symbols")
        );
        let give = wire::Ask {
            header: None,
            fence: 0,
            question: Some(WireSyncQuestion::Give(wire::Bodies::default())),
        };
        assert_eq!(
            SyncRequest::from_wire(give),
            Err(FieldFault::Length(0).of("records"))
        );
    }
}

//! Reads the stored records of some partitions between two marks, merged in stamp order.
//!
//! This is roughly the order of the log, so it is read from front to back. Records that arrive
//! meanwhile may be missed or come twice. So a reader that goes beyond the stable time must also
//! follow the tail of the log.

use ::cluster::feed::FeedMarks;
use model::{Home, RecordId, Stamp};
use node_transport::rpc::encoding;
use proto::limits::{PAGE_BYTES_FULL, PAGE_RECORDS_MAX};
use proto::{FoundRecord, FoundState, HeldRecord};
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use storage::store::{HomeElement, IdLookup, ReadError, StoreReader};

/// Number of index entries read from a partition at once.
const ELEMENTS_AT_ONCE: usize = 64;
/// Maximum number of index entries examined per page; most may belong to erased records.
const LOOKS_MAX: usize = PAGE_RECORDS_MAX;

/// Pages through the stored records of some partitions, in stamp order.
#[derive(Debug)]
pub(super) struct FeedBacklog {
    until: FeedMarks,
    homes: BTreeMap<Home, HomeQueue>,
    /// The next entry of each partition that is not exhausted.
    next: BTreeSet<(Stamp, RecordId, Home)>,
}

/// The buffered index entries of one partition.
#[derive(Debug)]
struct HomeQueue {
    read: VecDeque<HomeElement>,
    after: (Stamp, RecordId),
    is_last: bool,
}

/// One page of stored records that a feed has to catch up on.
#[derive(Debug, Default)]
pub(super) struct QueuePortion {
    pub(super) found: Vec<FoundRecord>,
    /// The partition and stamp of the last entry examined.
    pub(super) last: Option<(Home, Stamp)>,
    /// Whether this is the last page.
    pub(super) is_last: bool,
}

impl FeedBacklog {
    /// The records above `from`, up to and including `until`. Reads nothing yet.
    pub(super) fn between(from: &FeedMarks, until: FeedMarks, homes: &BTreeSet<Home>) -> Self {
        let is_any = |home: &Home| from.of(*home) < until.of(*home);
        let queue = |home: Home| {
            let after = (from.of(home), RecordId([u8::MAX; RecordId::LENGTH]));
            (
                home,
                HomeQueue {
                    read: VecDeque::new(),
                    after,
                    is_last: false,
                },
            )
        };
        let homes = homes.iter().copied().filter(is_any).map(queue).collect();
        Self {
            until,
            homes,
            next: BTreeSet::new(),
        }
    }

    /// Reads the next page of stored records, in stamp order.
    ///
    /// # Errors
    ///
    /// Fails if the store cannot be read.
    pub(super) fn page(&mut self, reader: &StoreReader) -> Result<QueuePortion, ReadError> {
        let waiting: Vec<_> = self
            .homes
            .iter()
            .filter(|(_, queue)| queue.is_fresh())
            .map(|(home, _)| *home)
            .collect();
        waiting
            .into_iter()
            .try_for_each(|home| self.queue(reader, home))?;
        let mut portion = QueuePortion::default();
        let mut bytes = 0;
        for _ in 0..LOOKS_MAX {
            let Some((stamp, id, home)) = self.next.pop_first() else {
                break;
            };
            self.queue(reader, home)?;
            portion.last = Some((home, stamp));
            if let Some(found) = found(reader, id)? {
                bytes += found.weight();
                portion.found.push(found);
            }
            if bytes >= PAGE_BYTES_FULL {
                break;
            }
        }
        portion.is_last = self.next.is_empty();
        Ok(portion)
    }

    /// Moves a partition's next entry to `next`, refilling its buffer if necessary.
    fn queue(&mut self, reader: &StoreReader, home: Home) -> Result<(), ReadError> {
        let Some(queue) = self.homes.get_mut(&home) else {
            return Ok(());
        };
        if queue.read.is_empty() && !queue.is_last {
            let read = reader.elements(
                home,
                Some(queue.after),
                self.until.of(home),
                ELEMENTS_AT_ONCE,
            )?;
            queue.is_last = read.len() < ELEMENTS_AT_ONCE;
            queue.after = read
                .last()
                .map_or(queue.after, |last| (last.stamp, last.id));
            queue.read = read.into();
        }
        match queue.read.pop_front() {
            Some(element) => drop(self.next.insert((element.stamp, element.id, home))),
            None => drop(self.homes.remove(&home)),
        }
        Ok(())
    }
}

impl HomeQueue {
    /// Whether this partition has not been read yet.
    fn is_fresh(&self) -> bool {
        self.read.is_empty()
            && !self.is_last
            && self.after.1 == RecordId([u8::MAX; RecordId::LENGTH])
    }
}

/// Loads a record, or a marker if it is damaged. Returns `None` if it is erased or absent.
fn found(reader: &StoreReader, id: RecordId) -> Result<Option<FoundRecord>, ReadError> {
    Ok(match reader.get(&id) {
        Ok(IdLookup::Found(record)) => Some(FoundRecord {
            id,
            state: FoundState::Held(HeldRecord {
                record: encoding::to_wire(&record),
                hint: false,
            }),
        }),
        Ok(IdLookup::Damaged(_)) | Err(ReadError::Archive(_)) => Some(FoundRecord {
            id,
            state: FoundState::Damaged,
        }),
        Ok(IdLookup::Erased(_) | IdLookup::Absent) => None,
        Err(error) => return Err(error),
    })
}

//! Groups the items that a service streams into pages, and makes the service wait while the reader
//! is slow.

use super::refusal;
use cluster::NodeId;
use proto::limits::{PAGE_BYTES_FULL, PAGE_RECORDS_MAX};
use proto::{
    BodiesPage, CallRefusal, FollowPage, FoundRecord, HeldRecord, Message, MessageHeader, ScanEnd,
    ScanPage, ScanPiece,
};
use std::mem;
use tokio::sync::mpsc;
use tonic::Status;

/// Maximum number of pages queued for a slow reader, besides those buffered by the connection. When
/// the queue is full, the service waits.
pub(super) const PAGES_WAITING_MAX: usize = 4;

/// A page of a stream: a list of items, no longer than the format allows.
pub trait StreamPage: Message {
    /// The type of the streamed items that a page holds.
    type Item: Send;
    /// Maximum number of items in a page.
    const ITEMS_MAX: usize;
    /// Returns the approximate encoded size of an item, in bytes.
    fn weight(item: &Self::Item) -> usize;
    /// Wraps `items` in one message of the stream.
    fn of(items: Vec<Self::Item>) -> Self;
}

/// The reader has disconnected, so the service should stop streaming.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ReaderGone;

impl From<ReaderGone> for CallRefusal {
    fn from(ReaderGone: ReaderGone) -> Self {
        Self::Refused("the reader has disconnected".to_owned())
    }
}

/// Collects the items of a stream and sends them in pages. Call [`PageSink::finish`], or
/// [`PageSink::end`] for a scan, to send the last partial page; dropping the sink discards it.
#[derive(Debug)]
pub struct PageSink<P: StreamPage> {
    pages: mpsc::Sender<Result<P::Wire, Status>>,
    header: MessageHeader,
    items: Vec<P::Item>,
    bytes: usize,
}

impl<P: StreamPage> PageSink<P> {
    /// A sink whose pages carry `header`, and the receiver of its pages.
    pub(super) fn new(header: MessageHeader) -> (Self, mpsc::Receiver<Result<P::Wire, Status>>) {
        let (pages, read) = mpsc::channel(PAGES_WAITING_MAX);
        (
            Self {
                pages,
                header,
                items: Vec::new(),
                bytes: 0,
            },
            read,
        )
    }

    /// Returns a handle for reporting a failure of the service to the reader.
    pub(super) fn failure(&self) -> StreamFailure<P> {
        StreamFailure {
            pages: self.pages.clone(),
            header: self.header,
        }
    }

    /// The node that reads the stream.
    pub fn reader(&self) -> NodeId {
        NodeId(self.header.to)
    }

    /// Adds an item. Waits while the reader is slow.
    ///
    /// # Errors
    ///
    /// [`ReaderGone`] if the reader has disconnected.
    pub async fn push(&mut self, item: P::Item) -> Result<(), ReaderGone> {
        let weight = P::weight(&item);
        let full = self.items.len() == P::ITEMS_MAX || self.bytes + weight > PAGE_BYTES_FULL;
        if full && !self.items.is_empty() {
            self.flush().await?;
        }
        self.items.push(item);
        self.bytes += weight;
        Ok(())
    }

    /// Sends any buffered items as the last page.
    ///
    /// # Errors
    ///
    /// [`ReaderGone`] if the reader has disconnected.
    pub async fn finish(mut self) -> Result<(), ReaderGone> {
        if self.items.is_empty() {
            Ok(())
        } else {
            self.flush().await
        }
    }

    async fn flush(&mut self) -> Result<(), ReaderGone> {
        let page = P::of(mem::take(&mut self.items));
        self.bytes = 0;
        self.send(page).await
    }

    async fn send(&self, page: P) -> Result<(), ReaderGone> {
        self.pages
            .send(Ok(page.seal(&self.header)))
            .await
            .or(Err(ReaderGone))
    }
}

impl PageSink<ScanPage> {
    /// Adds a question with all records about it, in as many pieces as it takes. `first` has
    /// everything but the records.
    ///
    /// # Errors
    ///
    /// [`ReaderGone`] if the reader has disconnected.
    pub async fn question(
        &mut self,
        first: ScanPiece,
        records: impl IntoIterator<Item = HeldRecord> + Send,
    ) -> Result<(), ReaderGone> {
        let empty = || ScanPiece::about(first.question.clone());
        for polls in first.polls.chunks(PAGE_RECORDS_MAX) {
            self.push(ScanPiece {
                polls: polls.to_vec(),
                continued: true,
                ..empty()
            })
            .await?;
        }
        let mut piece = ScanPiece {
            damaged: first.damaged,
            left_out: first.left_out,
            ..empty()
        };
        let mut bytes = 0;
        let mut records = records.into_iter().collect::<Vec<_>>().into_iter();
        for held in records.by_ref() {
            let weight = held.record.weight();
            let full = piece.records.len() == PAGE_RECORDS_MAX || bytes + weight > PAGE_BYTES_FULL;
            if full && !piece.records.is_empty() {
                let whole = ScanPiece {
                    continued: true,
                    ..mem::replace(&mut piece, empty())
                };
                bytes = 0;
                self.push(whole).await?;
            }
            piece.records.push(held);
            bytes += weight;
        }
        self.push(piece).await
    }

    /// Sends the last page, with any buffered items and the scan's end marker.
    ///
    /// # Errors
    ///
    /// [`ReaderGone`] if the reader has disconnected.
    pub async fn end(mut self, end: ScanEnd) -> Result<(), ReaderGone> {
        let pieces = mem::take(&mut self.items);
        self.send(ScanPage {
            pieces,
            end: Some(end),
        })
        .await
    }
}

impl PageSink<FollowPage> {
    /// Sends a page, which must be no longer than the format allows. Waits while the reader is
    /// slow.
    ///
    /// # Errors
    ///
    /// [`ReaderGone`] if the reader has disconnected.
    pub async fn say(&self, page: FollowPage) -> Result<(), ReaderGone> {
        self.send(page).await
    }
}

/// Tells the reader that the service failed.
#[derive(Debug)]
pub(super) struct StreamFailure<P: StreamPage> {
    pages: mpsc::Sender<Result<P::Wire, Status>>,
    header: MessageHeader,
}

impl<P: StreamPage> StreamFailure<P> {
    pub(super) async fn send(self, refusal: CallRefusal) {
        // Sending fails only if the reader has already disconnected.
        self.pages
            .send(Err(refusal::status(refusal, &self.header)))
            .await
            .ok();
    }
}

impl StreamPage for ScanPage {
    type Item = ScanPiece;
    const ITEMS_MAX: usize = PAGE_RECORDS_MAX;

    fn weight(piece: &ScanPiece) -> usize {
        piece.weight()
    }

    fn of(pieces: Vec<ScanPiece>) -> Self {
        Self { pieces, end: None }
    }
}

impl StreamPage for BodiesPage {
    type Item = FoundRecord;
    const ITEMS_MAX: usize = PAGE_RECORDS_MAX;

    fn weight(found: &FoundRecord) -> usize {
        found.weight()
    }

    fn of(found: Vec<FoundRecord>) -> Self {
        Self { found }
    }
}

impl StreamPage for FollowPage {
    type Item = FoundRecord;
    const ITEMS_MAX: usize = PAGE_RECORDS_MAX;

    fn weight(found: &FoundRecord) -> usize {
        found.weight()
    }

    fn of(found: Vec<FoundRecord>) -> Self {
        Self {
            found,
            ..Self::default()
        }
    }
}

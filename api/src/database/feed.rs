//! Types of the feed of accepted records: the request, the events and the errors.

use super::{ClaimFilter, DatabaseFuture, QuestionSelection, ReadError};
use crate::places::SlotClient;
use api_types::answer::TableChanges;
use api_types::json::write_envelope;
use model::{Envelope, RecordBody, RecordId, Stamp};
use std::fmt;
use std::sync::{Arc, OnceLock};

/// A request to subscribe to the feed of accepted records.
#[derive(Clone, Debug, PartialEq, Default)]
pub struct FeedPlan {
    /// Only records about these subjects and predicates, of any kind that has them. Aliases are not
    /// followed.
    pub selection: QuestionSelection,
    /// Only records that match this filter, of any kind that has the filtered fields.
    pub filter: ClaimFilter,
    /// Only records whose `kind` field has this value.
    pub kind: Option<&'static str>,
    /// The point in the feed from which the subscriber receives records.
    pub from: FeedStart,
    /// Whether to keep streaming after all existing records are sent.
    pub follow: bool,
    /// The subscriber, for sharing slots fairly; `None` for the node itself.
    pub client: Option<SlotClient>,
}

/// The point in the feed of accepted records at which a subscription starts.
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub enum FeedStart {
    /// Starts with the records accepted from now on.
    #[default]
    Now,
    /// Starts with the records accepted after this stamp.
    After(Stamp),
    /// Resumes an earlier subscription from its last [`FeedItem::Cursor`].
    Cursor(String),
}

/// A subscription to accepted records, or to the changes of a table.
pub trait Feed: fmt::Debug + Send {
    /// Waits for the next items; an empty list is a heartbeat. Returns `None` at the end, after
    /// which the subscriber can resume from its last cursor on any node.
    fn next(&mut self) -> DatabaseFuture<'_, Option<Vec<FeedItem>>>;

    /// Whether the feed ended because everything was sent, rather than being interrupted.
    fn is_complete(&self) -> bool {
        false
    }
}

/// An event sent to a subscriber.
#[derive(Clone, Debug)]
pub enum FeedItem {
    /// A record that was accepted. It may come twice.
    Record(Arc<FeedRecord>),
    /// A record that is not selected, but decides which of the selected claims count.
    Context(Arc<FeedRecord>),
    /// A cursor to resume from: everything before it has been sent.
    Cursor(String),
    /// The body of a record was erased; subscribers that hold a copy need to know.
    Erased(RecordId),
    /// A record that was accepted and that no node can read: a gap.
    Missing(RecordId),
    /// A notice about the subscription itself.
    Notice(FeedNotice),
    /// Changed rows, with their cursor. The subscriber of a table gets nothing else.
    Changes(Arc<TableChanges>),
}

/// A notice about the state of a subscription.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FeedNotice {
    /// The access key has prefixes, so the feed lacks some records that decide its answers.
    Limited,
    /// Erased records still affect the answers, through notes that a feed does not carry.
    Erasures,
    /// The cursor came from another cluster, for example from before a restore, so the feed
    /// restarts from the beginning.
    Restarted,
    /// The subscriber fell behind. The feed resumes from its cursor, so some records are repeated.
    Behind,
    /// A followed feed has sent the records from before it was opened. Only sent if there were any.
    Current,
    /// This many of the 257 partitions have no responding owner, so their records are delayed. 0
    /// means that all have recovered.
    Waiting(u16),
}

/// An accepted record, shared by all subscribers.
#[derive(Debug)]
pub struct FeedRecord {
    /// The id of the accepted record.
    pub id: RecordId,
    /// When the record was accepted; provisional until a cursor follows.
    pub received_at: Stamp,
    /// The record's body, with one signature per author.
    pub envelope: Envelope,
    /// The approximate size of the record.
    pub bytes: usize,
    line: OnceLock<Vec<u8>>,
}

/// Why a feed cannot be opened.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum FeedError {
    /// The cursor is not a valid feed cursor.
    #[error("invalid feed cursor")]
    Cursor,
    /// The read failed; [`ReadError::Overloaded`] if there are too many subscribers.
    #[error(transparent)]
    Read(#[from] ReadError),
}

impl FeedRecord {
    /// A record that was not yet sent to any subscriber.
    pub fn new(id: RecordId, received_at: Stamp, envelope: Envelope, bytes: usize) -> Self {
        Self {
            id,
            received_at,
            envelope,
            bytes,
            line: OnceLock::new(),
        }
    }

    /// The record as a line of JSON without the newline, serialised once for all subscribers.
    pub(crate) fn line(&self) -> &[u8] {
        self.line.get_or_init(|| {
            let mut line = format!(
                "{{\"id\":\"{}\",\"received_at\":\"{}\",\"record\":",
                self.id, self.received_at
            )
            .into_bytes();
            write_envelope(&self.envelope, &mut line);
            line.push(b'}');
            line
        })
    }
}

impl FeedPlan {
    /// Whether a record matches the subscription, or [may decide](QuestionSelection::may_rest_on)
    /// its answers. The guard drops those of the latter that do not.
    pub fn takes(&self, body: &RecordBody) -> bool {
        let ClaimFilter {
            agent,
            source_class,
            lifecycle,
            epoch,
            source,
            without: _,
        } = &self.filter;
        let (class, state, belongs) = match body {
            RecordBody::Assertion(claim) => {
                (Some(claim.source_class), Some(claim.lifecycle), claim.epoch)
            }
            RecordBody::Source(source) => (Some(source.source_class), None, None),
            RecordBody::Vote(_)
            | RecordBody::Alias(_)
            | RecordBody::Retraction(_)
            | RecordBody::Epoch(_)
            | RecordBody::GoldStandard(_) => (None, None, None),
            RecordBody::Outcome(_) | RecordBody::Opaque(_) => (None, None, None),
        };
        let rests_on = body.assertion().and_then(|claim| claim.source_hash);
        self.kind.is_none_or(|kind| body.kind_word() == Some(kind))
            && agent.is_none_or(|agent| body.authors().as_slice().contains(&agent))
            && source_class.is_none_or(|wanted| class == Some(wanted))
            && lifecycle.is_none_or(|wanted| state == Some(wanted))
            && epoch.is_none_or(|wanted| belongs == Some(wanted))
            && source.is_none_or(|wanted| rests_on == Some(wanted))
            && (self.selection.is_about(body) || self.selection.may_rest_on(body))
    }
}

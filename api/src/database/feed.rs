//! Types of the feed of accepted records: the request, the events and the errors.

use super::{ClaimFilter, DatabaseFuture, QuestionSelection, ReadError};
use api_types::access::ClientNetwork;
use api_types::answer::TableChanges;
use api_types::json::write_envelope;
use model::record::Subject;
use model::{Envelope, RecordBody, RecordId, Stamp};
use std::fmt;
use std::sync::{Arc, OnceLock};

/// What a subscriber wants to hear of.
#[derive(Clone, Debug, PartialEq, Default)]
pub struct FeedPlan {
    /// Records about these subjects and properties; of all kinds that have any. Aliases are not
    /// followed.
    pub selection: QuestionSelection,
    /// Records of which this holds; of all kinds of which it can.
    pub filter: ClaimFilter,
    /// Records of this kind, by the word in `kind`.
    pub kind: Option<&'static str>,
    /// Where to begin.
    pub from: FeedStart,
    /// Whether to go on when everything there is was told.
    pub follow: bool,
    /// Who asks, where that is known: subscribers share their places.
    pub client: Option<ClientNetwork>,
}

/// Where a subscriber begins.
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub enum FeedStart {
    /// With what is accepted from now on.
    #[default]
    Now,
    /// With what was accepted after that.
    After(Stamp),
    /// Where another subscription ended, by its last [`FeedItem::Cursor`].
    Cursor(String),
}

/// Somebody who follows what is accepted.
pub trait Feed: fmt::Debug + Send {
    /// What comes next. Waits for it; an empty list says only that the node is still there. `None`
    /// at the end: a subscriber can resume at this node or another one, from the last cursor.
    fn next(&mut self) -> DatabaseFuture<'_, Option<Vec<FeedItem>>>;

    /// Whether it ended because everything was told, and did not break off.
    fn is_complete(&self) -> bool {
        false
    }
}

/// Something that a subscriber is told.
#[derive(Clone, Debug)]
pub enum FeedItem {
    /// A record that was accepted. It may come twice.
    Record(Arc<FeedRecord>),
    /// Everything up to here was told.
    Cursor(String),
    /// The body of a record was erased; subscribers that hold a copy need to know.
    Erased(RecordId),
    /// A record that was accepted and that no node can read: a gap.
    Missing(RecordId),
    /// Something that the subscriber is to know about its subscription.
    Notice(FeedNotice),
    /// Changed rows, with their cursor. The subscriber of a table gets nothing else.
    Changes(Arc<TableChanges>),
}

/// Something that a subscriber is to know about its subscription.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FeedNotice {
    /// The cursor was one of another cluster, from before a restore for one: everything is told
    /// from the beginning.
    Restarted,
    /// It took records more slowly than they came. It goes on from its cursor: some come again.
    Behind,
    /// For this many of the 257 homes no owner answers: records accepted there come later. 0: all
    /// do again.
    Waiting(u16),
}

/// A record as all subscribers are told of it.
#[derive(Debug)]
pub struct FeedRecord {
    /// The id of the record.
    pub id: RecordId,
    /// When it was accepted, as far as is known: provisional until a cursor comes.
    pub received_at: Stamp,
    /// Body and signatures.
    pub envelope: Envelope,
    /// About how long it is.
    pub bytes: usize,
    line: OnceLock<Vec<u8>>,
}

/// Why a feed cannot be opened.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum FeedError {
    /// The cursor is none.
    #[error("not a cursor of a feed")]
    Cursor,
    /// As for any read; [`ReadError::Overloaded`] where there are too many subscribers.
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

    /// Its line, without the end; made once for all subscribers.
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
    /// Whether a subscriber wants to hear of a record.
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
            && self.is_about(body)
    }

    fn is_about(&self, body: &RecordBody) -> bool {
        let QuestionSelection {
            subject,
            prefix,
            predicate,
            near,
            follow_aliases: _,
            part_of: _,
            quarantined: _,
            conflicts: _,
            within,
        } = &self.selection;
        let (subjects, property): ([Option<&Subject>; 2], _) = match body {
            RecordBody::Assertion(claim) => ([Some(&claim.subject), None], Some(&claim.predicate)),
            RecordBody::GoldStandard(gold) => ([Some(&gold.subject), None], Some(&gold.predicate)),
            RecordBody::Vote(vote) => ([Some(&vote.subject), None], None),
            RecordBody::Retraction(retraction) => ([retraction.subject(), None], None),
            RecordBody::Alias(alias) => ([Some(alias.pair.from()), Some(alias.pair.to())], None),
            RecordBody::Source(_)
            | RecordBody::Epoch(_)
            | RecordBody::Outcome(_)
            | RecordBody::Opaque(_) => ([None, None], None),
        };
        let any = |is_meant: &dyn Fn(&Subject) -> bool| {
            subjects.iter().flatten().any(|subject| is_meant(subject))
        };
        within.lists(body)
            && near
                .as_ref()
                .is_none_or(|near| body.assertion().is_some_and(|claim| near.fits_body(claim)))
            && subject
                .as_ref()
                .is_none_or(|wanted| any(&|subject| subject == wanted))
            && prefix
                .as_ref()
                .is_none_or(|prefix| any(&|subject| subject.as_str().starts_with(prefix.as_str())))
            && predicate
                .as_ref()
                .is_none_or(|wanted| property == Some(wanted))
    }
}

//! Concurrent additions to lists and removals from them, beside the background load.
//!
//! Unlike operations, these acts overlap and may fail. The log keeps what each one sent and what
//! was acknowledged. From that, `expected` derives the items that lists must and must not have.

mod editor;
mod expected;

pub(super) use editor::ListEditor;
pub(crate) use expected::ExpectedLists;

use crate::chance::SimRng;
use model::RecordId;
use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

/// The prefix of the subjects that have a list.
pub(crate) const LISTS_PREFIX: &str = "sim://list/";
/// The predicate of every list.
pub(crate) const LIST_PREDICATE: &str = "items";

/// One addition or removal of an item.
#[derive(Clone, Debug, Default)]
pub(crate) struct ListAct {
    pub(crate) subject: String,
    pub(crate) item: &'static str,
    pub(crate) is_removal: bool,
    /// The number of the author that signs.
    pub(crate) author: u64,
    /// The node that drafts the records.
    pub(crate) node: usize,
    /// The claims that the client has sent or, in a removal, sent a retraction of. The value says
    /// whether that write was acknowledged.
    pub(crate) claims: BTreeMap<RecordId, bool>,
    /// How many acts had begun when all writes of this one were acknowledged, if they were.
    pub(crate) completed_before: Option<usize>,
    /// Why the client refused to sign the node's drafts, if it did.
    pub(crate) fault: Option<String>,
}

impl ListAct {
    /// Whether this act was complete when the act with the index `other` began.
    pub(crate) fn precedes(&self, other: usize) -> bool {
        self.completed_before.is_some_and(|next| next <= other)
    }
}

/// The acts of all clients on lists, in the order in which they began. Clones share their state.
#[derive(Clone, Debug, Default)]
pub struct ListLog(Arc<Mutex<ListBook>>);

#[derive(Debug, Default)]
struct ListBook {
    /// The stream from which all clients derive their acts; `None` while they make none.
    chance: Option<SimRng>,
    acts: Vec<ListAct>,
}

impl ListLog {
    /// Lets the clients edit lists whenever they write.
    pub(crate) fn start(&self, chance: SimRng) {
        self.book().chance = Some(chance);
    }

    /// Keeps the clients from sending further records on lists.
    pub(crate) fn stop(&self) {
        self.book().chance = None;
    }

    /// All acts so far.
    pub(crate) fn acts(&self) -> Vec<ListAct> {
        self.book().acts.clone()
    }

    fn chance(&self) -> Option<SimRng> {
        self.book().chance.clone()
    }

    /// Notes that an act begins, and returns its index.
    fn begin(&self, act: ListAct) -> usize {
        let mut book = self.book();
        book.acts.push(act);
        book.acts.len() - 1
    }

    fn note_write(&self, index: usize, claim: RecordId, is_acknowledged: bool) {
        if let Some(act) = self.book().acts.get_mut(index) {
            act.claims.insert(claim, is_acknowledged);
        }
    }

    fn note_fault(&self, index: usize, fault: String) {
        if let Some(act) = self.book().acts.get_mut(index) {
            act.fault = Some(fault);
        }
    }

    fn complete(&self, index: usize) {
        let mut book = self.book();
        let begun = book.acts.len();
        if let Some(act) = book.acts.get_mut(index) {
            act.completed_before = Some(begun);
        }
    }

    fn book(&self) -> MutexGuard<'_, ListBook> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

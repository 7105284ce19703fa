//! The operations of a user who imports and curates tables, beside the background load.
//!
//! An operation states an intent, and an import derives its records from a read. So a cluster can
//! store every record faithfully and still end up with a wrong table. Operations run one at a time,
//! each until it is acknowledged: their order is known, and no outcome stays unknown.

mod import;
mod plan;
mod user;

pub use plan::SHOPS_PREFIX;
pub(super) use user::OperatingUser;

use crate::chance::SimRng;
use import::ImportedFile;
use model::Record;
use plan::OperationPlan;
use std::collections::VecDeque;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

/// One command of a user.
#[derive(Clone, Debug)]
pub enum UserOperation {
    /// Imports an edition of a source's table.
    Import(Arc<ImportedFile>),
    /// Undoes an earlier import, if that was made under format version 4.
    Undo(Arc<ImportedFile>),
    /// Stores a curator's record: an alias, its retraction, or a rule.
    Curate(Arc<Record>),
}

/// The operations of a run, both waiting and acknowledged. Clones share their state.
#[derive(Clone, Debug, Default)]
pub struct OperationLog(Arc<Mutex<OperationBook>>);

#[derive(Debug, Default)]
struct OperationBook {
    /// Refills `waiting`; `None` before the start and once the user is told to finish.
    plan: Option<OperationPlan>,
    /// The first of these operations is under way.
    waiting: VecDeque<UserOperation>,
    acknowledged: Vec<UserOperation>,
}

impl OperationLog {
    /// Lets the user carry out random operations whenever clients write.
    pub fn start(&self, chance: SimRng) {
        self.book().plan = Some(OperationPlan::new(chance));
    }

    /// Lets the user complete the operation under way and then `last`, even if clients have
    /// stopped writing, and no others.
    pub fn finish_with(&self, last: Vec<UserOperation>) {
        let mut book = self.book();
        book.plan = None;
        book.waiting.truncate(1);
        book.waiting.extend(last);
    }

    /// Whether no operation is under way or waiting.
    pub fn is_idle(&self) -> bool {
        self.book().waiting.is_empty()
    }

    /// The acknowledged operations, in order.
    pub fn acknowledged(&self) -> Vec<UserOperation> {
        self.book().acknowledged.clone()
    }

    fn is_finishing(&self) -> bool {
        self.book().plan.is_none()
    }

    /// The operation to carry out next, if there is one.
    fn current(&self) -> Option<UserOperation> {
        let OperationBook { plan, waiting, .. } = &mut *self.book();
        if let Some(plan) = plan.as_mut().filter(|_| waiting.is_empty()) {
            waiting.extend(plan.next_round());
        }
        waiting.front().cloned()
    }

    /// Ends the current operation, which was either acknowledged or never sent.
    fn end(&self, is_acknowledged: bool) {
        let mut book = self.book();
        let ended = book.waiting.pop_front();
        book.acknowledged.extend(ended.filter(|_| is_acknowledged));
    }

    fn book(&self) -> MutexGuard<'_, OperationBook> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

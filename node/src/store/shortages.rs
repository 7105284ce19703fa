//! Keeps track of the background work that waits for disk space, for findings and the log.

use ::cluster::findings::Code;
use host::lock;
use std::collections::BTreeMap;
use std::sync::Mutex;
use storage::space::{DiskWork, SpaceShortage};
use storage::store::StoreError;

/// The latest shortage of each kind of work that waits for disk space.
#[derive(Debug, Default)]
pub(crate) struct SpaceShortages(Mutex<BTreeMap<DiskWork, SpaceShortage>>);

impl SpaceShortages {
    /// Notes what the latest attempt at `work` lacked, and logs when a shortage begins or ends.
    pub(crate) fn set(&self, work: DiskWork, shortage: Option<SpaceShortage>) {
        let before = match shortage {
            Some(shortage) => lock(&self.0).insert(work, shortage),
            None => lock(&self.0).remove(&work),
        };
        let code = Code::SpaceLacking.as_str();
        match (before, shortage) {
            (None, Some(shortage)) => tracing::error!(code, "{shortage}"),
            (Some(_), None) => tracing::info!(code, ?work, "this work no longer lacks disk space"),
            (None, None) | (Some(_), Some(_)) => {}
        }
    }

    pub(crate) fn has(&self, work: DiskWork) -> bool {
        self.of(work).is_some()
    }

    pub(crate) fn of(&self, work: DiskWork) -> Option<SpaceShortage> {
        lock(&self.0).get(&work).copied()
    }

    pub(crate) fn has_any(&self) -> bool {
        !lock(&self.0).is_empty()
    }

    /// Returns a finding for each shortage.
    pub(crate) fn findings(&self) -> Vec<(Code, String)> {
        let all = lock(&self.0);
        Vec::from_iter(all.values().map(|it| (Code::SpaceLacking, it.to_string())))
    }
}

/// The shortage that made some work of the store fail, if one did.
pub(crate) fn shortage_of<T>(outcome: &Result<T, StoreError>) -> Option<SpaceShortage> {
    match outcome {
        Err(StoreError::Space(shortage)) => Some(*shortage),
        Ok(_) | Err(_) => None,
    }
}

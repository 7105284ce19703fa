//! Raises the format version of the log when a cluster activates a version. It is never lowered.
//!
//! The formats of a version are written only after the raise. So a release that can open a log
//! knows every format in it.

use super::append::StoreWriter;
use crate::log::{Frame, VERSION_SINCE};
use crate::store::error::AppendError;
use std::collections::BTreeSet;
use std::sync::Arc;

impl StoreWriter {
    /// The log's format version.
    pub fn version(&self) -> u16 {
        self.log().version()
    }

    /// Durably raises the log's format version. Does nothing unless `version` is higher. Costs one
    /// sync and a manifest write.
    ///
    /// # Errors
    ///
    /// Fails in the same cases as [`StoreWriter::append`]. The version may still have been raised;
    /// retrying is safe.
    pub fn raise_version(&mut self, version: u16) -> Result<(), AppendError> {
        if version <= self.version() {
            return Ok(());
        }
        // Write the frame first: it is the only record of the version if the manifest is lost.
        if version >= u16::from(VERSION_SINCE) {
            let shared = Arc::clone(self.shared());
            let mut writer = shared.writer();
            shared.must_be_ready()?;
            let now = shared.clock().last();
            self.write(
                &mut writer,
                &[Frame::Version { now, version }],
                &BTreeSet::new(),
            )?;
        }
        Ok(self.log().raise(version)?)
    }
}

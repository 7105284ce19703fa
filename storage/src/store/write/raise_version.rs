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
    /// The version that the log is of.
    pub fn version(&self) -> u16 {
        self.log().version()
    }

    /// Raises it to `version`, durably; lower ones and the same change nothing. Cost: one sync and
    /// one manifest then.
    ///
    /// # Errors
    ///
    /// As [`StoreWriter::append`]; it may be raised or not, and asking again is harmless.
    pub fn raise_version(&mut self, version: u16) -> Result<(), AppendError> {
        if version <= self.version() {
            return Ok(());
        }
        // The frame first: if the manifest is lost, it alone tells.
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

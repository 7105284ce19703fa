//! Searches the entries of all records, for work on damage and erasures.

use crate::index::entry::IdEntry;
use crate::index::entry::set::elements_of;
use crate::store::entries::id::scan_records;
use crate::store::error::ReadError;
use crate::store::shared::state::{IndexNeeds, SharedStore};
use model::{Home, RecordId};
use std::collections::BTreeMap;
use std::ops::ControlFlow;

impl SharedStore {
    /// Returns the entries that are `wanted`. Blocks appends while it scans a partition, since a
    /// record that is restamped meanwhile could move behind the scan.
    pub(super) fn records_where(
        &self,
        wanted: impl Fn(&IdEntry) -> bool,
    ) -> Result<BTreeMap<RecordId, IdEntry>, ReadError> {
        let mut found = BTreeMap::new();
        for home in (0..).map_while(Home::from_number) {
            let prefix = elements_of(home);
            // A first scan without the lock brings the pages into the cache, and lets appends run.
            let pass = &mut |_: &[u8], _: &[u8]| ControlFlow::Continue(());
            self.with_index(|index| Ok(index.scan(&prefix, &[], pass)?))?;
            let _writer = self.writer();
            self.must_have(IndexNeeds::Ids)?;
            self.with_index(|index| {
                scan_records(index, &prefix, &[], &mut |record| {
                    found.extend(wanted(&record.entry).then_some((record.id, record.entry)));
                    ControlFlow::Continue(())
                })
            })?;
        }
        Ok(found)
    }
}

//! Searches the entries of all records, for work on damage and erasures.

use crate::index::entry::IdEntry;
use crate::index::entry::set::elements_of;
use crate::store::entries::id::scan_records;
use crate::store::error::ReadError;
use crate::store::shared::state::{IndexNeeds, SharedStore};
use model::{Home, RecordId};
use std::collections::BTreeMap;
use std::ops::ControlFlow;
use std::sync::atomic::Ordering;

impl SharedStore {
    /// Returns the entries that are `wanted`.
    ///
    /// A record that gets another stamp can move behind the scan. So if that may have happened
    /// during the scan of a partition, the scan is repeated, and blocks appends that time.
    pub(super) fn records_where(
        &self,
        wanted: impl Fn(&IdEntry) -> bool,
    ) -> Result<BTreeMap<RecordId, IdEntry>, ReadError> {
        let scan = |home| {
            self.index_with(IndexNeeds::Ids, |index, _| {
                let mut found = Vec::new();
                scan_records(index, &elements_of(home), &[], &mut |record| {
                    found.extend(wanted(&record.entry).then_some((record.id, record.entry)));
                    ControlFlow::Continue(())
                })?;
                Ok(found)
            })
        };
        let mut all = BTreeMap::new();
        for home in (0..).map_while(Home::from_number) {
            let before = self.restamps.load(Ordering::SeqCst);
            let mut found = scan(home)?;
            if before % 2 == 1 || self.restamps.load(Ordering::SeqCst) != before {
                let _writer = self.writer();
                found = scan(home)?;
            }
            all.extend(found);
        }
        Ok(all)
    }
}

//! A sorted map that an import needs until its end. It moves to a temporary folder when it grows,
//! so that no file is too long for memory.

use crate::failure::CommandFailure;
use std::collections::BTreeMap;
use storage::index::{EntryVisitor, Index, IndexBatch, IndexEngine, IndexSettings};
use tempfile::TempDir;

/// How many entries stay in memory; most imports have fewer.
const RECENT_MAX: usize = 20_000;
/// The memory for what is on disk.
const CACHE_BYTES: u64 = 32 << 20;

/// Bytes by bytes, in the order of the keys.
#[derive(Debug, Default)]
pub(super) struct ScratchMap {
    recent: BTreeMap<Vec<u8>, Vec<u8>>,
    /// The others. The index is closed before its folder is removed.
    spilled: Option<(Box<dyn Index>, TempDir)>,
}

impl ScratchMap {
    /// Sets the value of a key.
    pub(super) fn insert(&mut self, key: Vec<u8>, value: Vec<u8>) -> Result<(), CommandFailure> {
        self.recent.insert(key, value);
        if self.recent.len() >= RECENT_MAX {
            self.spill()?;
        }
        Ok(())
    }

    /// The value that was set last.
    pub(super) fn get(&self, key: &[u8]) -> Result<Option<Vec<u8>>, CommandFailure> {
        match (self.recent.get(key), &self.spilled) {
            (None, Some((index, _))) => index.get(key).map_err(|error| failed(&error)),
            (recent, _) => Ok(recent.cloned()),
        }
    }

    /// Hands `visit` the entries from a key on, until it breaks.
    pub(super) fn scan(
        &mut self,
        from: &[u8],
        visit: &mut EntryVisitor<'_>,
    ) -> Result<(), CommandFailure> {
        if self.spilled.is_some() {
            let scanned = self.spill()?.scan(&[], from, visit);
            return scanned.map_err(|error| failed(&error));
        }
        for (key, value) in self.recent.range(from.to_vec()..) {
            if visit(key, value).is_break() {
                break;
            }
        }
        Ok(())
    }

    /// Moves what is in memory to disk.
    fn spill(&mut self) -> Result<&dyn Index, CommandFailure> {
        let spilled = self.spilled.take().map_or_else(open, Ok)?;
        let (index, _) = self.spilled.insert(spilled);
        let mut batch = IndexBatch::default();
        for (key, value) in std::mem::take(&mut self.recent) {
            batch.put(key, value);
        }
        if !batch.is_empty() {
            index.apply(batch).map_err(|error| failed(&error))?;
        }
        Ok(&**index)
    }
}

fn open() -> Result<(Box<dyn Index>, TempDir), CommandFailure> {
    let folder = TempDir::with_prefix("stemedb-import-").map_err(|error| failed(&error))?;
    let settings = IndexSettings {
        cache_bytes: CACHE_BYTES,
        ..IndexSettings::default()
    };
    let index = IndexEngine::Fjall.open(folder.path(), &settings);
    Ok((index.map_err(|error| failed(&error))?, folder))
}

fn failed(error: &(impl std::error::Error + 'static)) -> CommandFailure {
    let folder = std::env::temp_dir();
    let what = format!(
        "cannot keep files in {} (TMPDIR names another folder)",
        folder.display()
    );
    CommandFailure::of(what, error)
}

#[test]
fn a_map_is_the_same_in_memory_and_on_disk() {
    for count in [100, 2 * RECENT_MAX + 100] {
        let bytes = |number: usize| number.to_be_bytes().to_vec();
        let mut map = ScratchMap::default();
        for number in (0..count).rev() {
            map.insert(bytes(number), bytes(number)).unwrap();
        }
        map.insert(bytes(count - 1), bytes(0)).unwrap();
        assert_eq!(map.spilled.is_some(), count > RECENT_MAX);
        assert!(map.recent.len() <= 101);
        assert_eq!(
            map.get(&bytes(count - 1)).unwrap(),
            Some(bytes(0)),
            "the last counts"
        );
        assert_eq!(map.get(&bytes(count - 2)).unwrap(), Some(bytes(count - 2)));
        assert_eq!(map.get(&bytes(count)).unwrap(), None);
        let mut keys = Vec::new();
        let mut visit = |key: &[u8], _: &[u8]| {
            keys.push(key.to_vec());
            std::ops::ControlFlow::Continue(())
        };
        map.scan(&bytes(50), &mut visit).unwrap();
        assert_eq!(keys, (50..count).map(bytes).collect::<Vec<_>>());
        let folder = map
            .spilled
            .as_ref()
            .map(|(_, folder)| folder.path().to_owned());
        drop(map);
        assert!(folder.is_none_or(|folder| !folder.exists()));
    }
}

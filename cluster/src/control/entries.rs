//! Named entries: key-value pairs that the control plane replicates without interpreting them.

use super::FormatVersion;
use super::state::CommandRefusal;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::ops::Bound;

/// The format version that introduced named entries.
pub const ENTRIES_SINCE: FormatVersion = FormatVersion(2);
/// Maximum total size of all entry names and values. They travel in one message between nodes,
/// together with rulings.
pub const ENTRIES_BYTES_MAX: usize = 192 << 10;
/// The total size up to which entries can be added. The rest is kept for changing existing ones,
/// such as revoking an access key.
pub const NEW_ENTRIES_BYTES_MAX: usize = ENTRIES_BYTES_MAX / 8 * 7;

/// Key-value pairs that the control plane replicates without interpreting them.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Entries(BTreeMap<String, Vec<u8>>);

impl Entries {
    pub(super) fn get(&self, name: &str) -> Option<&[u8]> {
        self.0.get(name).map(Vec::as_slice)
    }

    /// Iterates over the entries whose names start with `beginning`.
    pub(super) fn beginning<'a>(
        &'a self,
        beginning: &'a str,
    ) -> impl Iterator<Item = (&'a str, &'a [u8])> {
        let from = (Bound::Included(beginning), Bound::Unbounded);
        self.0
            .range::<str, _>(from)
            .take_while(move |(name, _)| name.starts_with(beginning))
            .map(|(name, value)| (name.as_str(), value.as_slice()))
    }

    /// Changes an entry from one value to another; `None` stands for no entry. The same change
    /// again does nothing.
    pub(super) fn set(
        &mut self,
        name: &str,
        (before, value): (Option<&[u8]>, Option<&[u8]>),
    ) -> Result<(), CommandRefusal> {
        let present = self.get(name);
        if present == value {
            return Ok(());
        }
        if present != before {
            return Err(CommandRefusal::Overtaken);
        }
        match value {
            Some(value) => drop(self.0.insert(name.to_owned(), value.to_vec())),
            None => drop(self.0.remove(name)),
        }
        // A removal always fits. New names leave room, so that a full list can still change.
        let bytes_max = match before {
            Some(_) => ENTRIES_BYTES_MAX,
            None => NEW_ENTRIES_BYTES_MAX,
        };
        if value.is_none() || self.bytes() <= bytes_max {
            Ok(())
        } else {
            Err(CommandRefusal::Room)
        }
    }

    /// Whether the entries fit within [`ENTRIES_BYTES_MAX`].
    pub(super) fn fit(&self) -> bool {
        self.bytes() <= ENTRIES_BYTES_MAX
    }

    /// Removes the entries whose names start with `beginning`.
    pub(super) fn remove_all(&mut self, beginning: &str) {
        self.0.retain(|name, _| !name.starts_with(beginning));
    }

    pub(super) fn bytes(&self) -> usize {
        let bytes = self.0.iter().map(|(name, value)| name.len() + value.len());
        bytes.sum()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_entry_changes_only_from_the_value_that_was_seen() {
        let mut entries = Entries::default();
        let set = |entries: &mut Entries, before: Option<&str>, value: Option<&str>| {
            let bytes = |text: Option<&str>| text.map(str::as_bytes).map(<[u8]>::to_vec);
            entries.set("key/a", (bytes(before).as_deref(), bytes(value).as_deref()))
        };
        assert_eq!(set(&mut entries, None, Some("one")), Ok(()));
        assert_eq!(set(&mut entries, None, Some("one")), Ok(()), "once more");
        assert_eq!(
            set(&mut entries, None, Some("two")),
            Err(CommandRefusal::Overtaken)
        );
        assert_eq!(set(&mut entries, Some("one"), Some("two")), Ok(()));
        assert_eq!(entries.get("key/a"), Some(b"two".as_slice()));
        assert_eq!(set(&mut entries, Some("two"), None), Ok(()));
        assert_eq!(entries, Entries::default());
    }

    #[test]
    fn entries_are_found_by_the_beginning_of_their_names() {
        let mut entries = Entries::default();
        for name in ["key", "key/a", "key/b", "key0", "erasure/c"] {
            entries.set(name, (None, Some(b"x"))).unwrap();
        }
        let names = |beginning| -> Vec<_> {
            let found = entries.beginning(beginning);
            found.map(|(name, _)| name.to_owned()).collect()
        };
        assert_eq!(names("key/"), ["key/a", "key/b"]);
        assert_eq!(names("").len(), 5);
        assert!(names("z").is_empty());
    }

    #[test]
    fn an_entry_without_room_is_refused_and_removals_still_work() {
        let mut entries = Entries::default();
        let half = vec![0; ENTRIES_BYTES_MAX / 2];
        entries.set("a", (None, Some(&half))).unwrap();
        let mut full = entries.clone();
        assert_eq!(
            full.set("b", (None, Some(&half))),
            Err(CommandRefusal::Room)
        );
        assert_eq!(full.set("b", (Some(&half), None)), Ok(()));
        assert_eq!(full, entries);
        let most = vec![0; ENTRIES_BYTES_MAX / 8 * 3 - 2];
        full.set("b", (None, Some(&most))).unwrap();
        assert_eq!(full.set("c", (None, Some(b"x"))), Err(CommandRefusal::Room));
        full.set("c", (Some(b"x"), None)).unwrap();
        let longer = [most.as_slice(), b"revoked"].concat();
        assert_eq!(full.set("b", (Some(&most), Some(&longer))), Ok(()));
    }
}

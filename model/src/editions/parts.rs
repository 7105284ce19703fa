//! Splits an edition into parts that each fit into one record, and joins their lists again.

use crate::record::{BODY_BYTES_MAX, EditionLists, TableEdition};

/// The room for the fields of a part other than its lists and prefixes.
const FIELDS_BYTES_MAX: usize = 16 << 10;
/// The size of a cell key in JSON, with its quotes and its comma.
const KEY_BYTES: usize = 19;

/// The lists of an edition's parts, of which the last is being filled.
struct PartLists {
    full: Vec<EditionLists>,
    last: EditionLists,
    bytes: usize,
    bytes_max: usize,
}

impl TableEdition {
    /// Splits the edition's lists over as many numbered parts as they need.
    pub fn into_parts(mut self) -> Vec<Self> {
        let prefixes = self.prefixes.iter().map(|it| json_bytes(it.as_str()));
        let mut parts = PartLists {
            full: Vec::new(),
            last: EditionLists::default(),
            bytes: 0,
            bytes_max: (BODY_BYTES_MAX - FIELDS_BYTES_MAX).saturating_sub(prefixes.sum()),
        };
        let lists = std::mem::take(&mut self.lists);
        let lists_replaced = lists.replaced.is_some();
        for predicate in lists.predicates {
            let part = parts.with_room(json_bytes(predicate.as_str()));
            part.predicates.insert(predicate);
        }
        for period in lists.periods {
            parts.with_room(json_bytes(&period)).periods.insert(period);
        }
        for key in lists.kept {
            parts.with_room(KEY_BYTES).kept.insert(key);
        }
        for key in lists.lacking {
            parts.with_room(KEY_BYTES).lacking.insert(key);
        }
        for key in lists.ended {
            parts.with_room(KEY_BYTES).ended.insert(key);
        }
        for key in lists.replaced.into_iter().flatten() {
            let part = parts.with_room(KEY_BYTES);
            part.replaced.get_or_insert_default().insert(key);
        }
        parts.full.push(parts.last);
        for part in parts.full.iter_mut().filter(|_| lists_replaced) {
            part.replaced.get_or_insert_default();
        }
        self.parts = parts.full.len() as u64;
        let numbered = parts.full.into_iter().zip(1..);
        Vec::from_iter(numbered.map(|(lists, part)| Self {
            part,
            lists,
            ..self.clone()
        }))
    }
}

impl EditionLists {
    /// Adds the entries of another part.
    pub(super) fn join(&mut self, other: &Self) {
        self.predicates.extend(other.predicates.iter().cloned());
        self.periods.extend(other.periods.iter().cloned());
        self.kept.extend(&other.kept);
        self.lacking.extend(&other.lacking);
        self.ended.extend(&other.ended);
        if let Some(replaced) = &other.replaced {
            self.replaced.get_or_insert_default().extend(replaced);
        }
    }
}

impl PartLists {
    /// The lists of a part that has room for `bytes` more.
    fn with_room(&mut self, bytes: usize) -> &mut EditionLists {
        if self.bytes > 0 && self.bytes + bytes > self.bytes_max {
            self.full.push(std::mem::take(&mut self.last));
            self.bytes = 0;
        }
        self.bytes += bytes;
        &mut self.last
    }
}

/// An upper bound on the size of a text in a JSON array.
fn json_bytes(text: &str) -> usize {
    let escaped = text
        .bytes()
        .filter(|it| matches!(it, ..b' ' | b'"' | b'\\'));
    text.len() + 5 * escaped.count() + 3
}

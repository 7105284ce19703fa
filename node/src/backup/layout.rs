//! Stores a snapshot as a Merkle tree of lists, so that consecutive snapshots share most lists.
//!
//! A snapshot is a sequence of items: decisions of the control plane, names of segments, and their
//! pieces. Every [`FAN_OUT`] items become a **list**, an object that is named after its hash, and
//! so do every [`FAN_OUT`] lists. The root has the rest. One more piece thus costs a root of
//! logarithmic size, and now and then a list.
//!
//! Format 1 has all pieces in one object. It is read, and rewritten by erasures. This module does
//! no I/O.

use super::key::{self, BackupKey};
use super::note::{NOTE_ENTRY, SnapshotNote};
use super::snapshot::{ClusterCopy, SnapshotHead};
use super::{Ancestor, BackupSnapshot, ControlCopy, SnapshotFile, SnapshotPiece};
use ::cluster::control::TimedRuling;
use model::hex;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// The layout version. Its JSON field is not called `format`: format-1 releases stop making backups
/// for good when they see a later `format`, whereas an unknown field makes them start over.
pub(super) const LAYOUT: u16 = 2;
/// The number of items per list in a backup snapshot's Merkle tree.
const FAN_OUT: usize = 8;
/// The number of rulings in a full list of them. Such a list never changes, so it can be large.
const LIST_RULINGS: usize = 512;

/// An item of a list or of a root.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum ListItem {
    /// A reference to an object that holds more items.
    List(SnapshotPiece),
    Cluster(ClusterCopy),
    Ancestor(Ancestor),
    Ruling(TimedRuling),
    /// A named entry, with its value in hex digits.
    Entry(String, String),
    /// Marks the start of the log segment with this name.
    Segment(String),
    /// The next piece of the current segment.
    Piece(SnapshotPiece),
}

/// The root object of a snapshot, stored under `NODE/snapshots/`.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct SnapshotRoot {
    layout: u16,
    pub(super) head: SnapshotHead,
    /// The top-level items. Only the note, lists, segments and pieces, since the root is never
    /// encrypted.
    pub(super) items: Vec<ListItem>,
    /// The hash of this JSON with an empty `root`, keyed if the head names a key.
    root: String,
}

/// A snapshot object in format 1, which lists all pieces directly.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
struct FlatRoot {
    format: u16,
    node: String,
    taken_at_ms: u64,
    records: u64,
    /// The hash of this JSON with an empty `root`.
    root: String,
    files: Vec<SnapshotFile>,
    rulings: Vec<TimedRuling>,
}

/// A parsed object from `NODE/snapshots/`.
#[derive(Debug)]
pub(super) enum ParsedRoot {
    /// A format-1 snapshot, already verified.
    Flat(Box<BackupSnapshot>),
    /// A tree's root, which must still be verified with its key.
    Tree(SnapshotRoot),
    /// A snapshot in this newer, unsupported version.
    Later(u64),
}

/// The objects of a snapshot besides the pieces of its segments.
#[derive(Debug)]
pub(super) struct SnapshotObjects {
    pub(super) lists: Vec<(SnapshotPiece, Vec<u8>)>,
    pub(super) root: Vec<u8>,
}

/// Parses the root object of a backup snapshot; the error says what is wrong.
pub(super) fn parse(text: &[u8]) -> Result<ParsedRoot, String> {
    #[derive(Deserialize)]
    struct RootVersions {
        format: Option<u64>,
        layout: Option<u64>,
    }
    let wrong = |error: serde_json::Error| error.to_string();
    let RootVersions { format, layout } = serde_json::from_slice(text).map_err(wrong)?;
    let later_layout = layout.filter(|layout| *layout > u64::from(LAYOUT));
    if let Some(later) = later_layout.or(format.filter(|format| *format > 1)) {
        return Ok(ParsedRoot::Later(later));
    }
    if layout.is_some() {
        return Ok(ParsedRoot::Tree(
            serde_json::from_slice(text).map_err(wrong)?,
        ));
    }
    let mut flat: FlatRoot = serde_json::from_slice(text).map_err(wrong)?;
    let root = std::mem::take(&mut flat.root);
    must_match(&root, &flat, None)?;
    flat.files.iter().try_for_each(must_be_segment)?;
    Ok(ParsedRoot::Flat(Box::new(BackupSnapshot {
        is_format_1: true,
        head: SnapshotHead {
            node: flat.node,
            taken_at_ms: flat.taken_at_ms,
            records: flat.records,
            ..SnapshotHead::default()
        },
        files: flat.files,
        control: ControlCopy {
            rulings: flat.rulings,
            ..ControlCopy::default()
        },
        ..BackupSnapshot::default()
    })))
}

impl SnapshotRoot {
    /// Verifies the root against its hash. `key` must be the key that its head names.
    pub(super) fn checked(mut self, key: Option<&BackupKey>) -> Result<Self, String> {
        let root = std::mem::take(&mut self.root);
        must_match(&root, &self, key).map(|()| self)
    }
}

impl BackupSnapshot {
    /// Encodes the snapshot as a root and lists. `key` must be the key that its head names.
    pub(super) fn encode(&self, key: Option<&BackupKey>) -> SnapshotObjects {
        if self.is_format_1 {
            let mut flat = FlatRoot {
                format: 1,
                node: self.head.node.clone(),
                taken_at_ms: self.head.taken_at_ms,
                records: self.head.records,
                root: String::new(),
                files: self.files.clone(),
                rulings: self.control.rulings.clone(),
            };
            flat.root = blake3::hash(&json(&flat)).to_string();
            let lists = Vec::new();
            let root = json(&flat);
            return SnapshotObjects { lists, root };
        }
        let lists = Vec::new();
        let mut tree = TreeBuilder { key, lists };
        let mut items = vec![tree.control(&self.control)];
        let note = self.note.as_ref().map(|note| note.encode(&self.head.node));
        items.extend(note.map(|note| entry(NOTE_ENTRY, &note)));
        if let Some((last, earlier)) = self.files.split_last() {
            // One list per segment, so that compacting a segment leaves the other lists unchanged.
            let mut segments = Vec::new();
            for file in earlier {
                let items = tree.segment(file);
                segments.push(tree.list(&items));
            }
            items.extend(tree.fold(segments));
            items.extend(tree.segment(last));
        }
        let mut root = SnapshotRoot {
            layout: LAYOUT,
            head: self.head.clone(),
            items,
            root: String::new(),
        };
        root.root = key::hash(&json(&root), key).to_string();
        SnapshotObjects {
            lists: tree.lists,
            root: json(&root),
        }
    }

    /// Adds the next item of the snapshot's tree, in depth-first order. Fails if it is malformed.
    pub(super) fn add(&mut self, item: ListItem) -> Result<(), String> {
        match item {
            ListItem::List(list) => self.lists.push(list),
            ListItem::Cluster(cluster) => self.control.cluster = Some(cluster),
            ListItem::Ancestor(ancestor) => self.control.ancestors.push(ancestor),
            ListItem::Ruling(ruling) => self.control.rulings.push(ruling),
            ListItem::Entry(name, value) => {
                let value = hex::parse_all(&value).ok_or("an entry is not valid hex")?;
                if name == NOTE_ENTRY {
                    self.note = SnapshotNote::decode(&value, &self.head.node);
                } else {
                    self.control.entries.insert(name, value);
                }
            }
            ListItem::Segment(name) => {
                let file = SnapshotFile::empty(name);
                must_be_segment(&file)?;
                self.files.push(file);
            }
            ListItem::Piece(piece) => {
                let file = self
                    .files
                    .last_mut()
                    .ok_or("a piece belongs to no segment")?;
                file.pieces.push(piece);
            }
        }
        Ok(())
    }
}

/// Collects the lists that make up a snapshot's Merkle tree.
struct TreeBuilder<'k> {
    key: Option<&'k BackupKey>,
    lists: Vec<(SnapshotPiece, Vec<u8>)>,
}

impl TreeBuilder<'_> {
    /// Builds the control state's part of a snapshot's Merkle tree.
    ///
    /// Each kind of entry has its own sublists, since some kinds change every few seconds and
    /// others hardly ever.
    fn control(&mut self, control: &ControlCopy) -> ListItem {
        let cluster = control.cluster.clone().map(ListItem::Cluster);
        let ancestors = control.ancestors.iter().cloned().map(ListItem::Ancestor);
        let (full, rest) = control.rulings.as_chunks::<LIST_RULINGS>();
        let full = full.iter().map(|it| self.list(&ruling_items(it)));
        let full = Vec::from_iter(full);
        let mut rulings = self.fold(full);
        rulings.extend(ruling_items(rest));
        let mut kinds: BTreeMap<_, Vec<_>> = BTreeMap::new();
        for (name, value) in &control.entries {
            let kind = kinds.entry(name.split('/').next()).or_default();
            kind.push(entry(name, value));
        }
        let groups: [Vec<_>; 2] = [cluster.into_iter().chain(ancestors).collect(), rulings];
        let mut items = Vec::new();
        for group in groups.into_iter().chain(kinds.into_values()) {
            let folded = self.fold(group);
            items.push(self.list(&folded));
        }
        self.list(&items)
    }

    fn segment(&mut self, file: &SnapshotFile) -> Vec<ListItem> {
        let pieces = file.pieces.iter().cloned().map(ListItem::Piece);
        let mut items = vec![ListItem::Segment(file.name.clone())];
        items.extend(self.fold(pieces.collect()));
        items
    }

    /// Builds the snapshot's Merkle tree bottom-up, replacing each full group of items by a
    /// reference to a list. Returns the top-level items.
    fn fold(&mut self, items: Vec<ListItem>) -> Vec<ListItem> {
        if items.len() < FAN_OUT {
            return items;
        }
        let (groups, rest) = items.as_chunks::<FAN_OUT>();
        let lists = groups.iter().map(|group| self.list(group)).collect();
        let mut folded = self.fold(lists);
        folded.extend_from_slice(rest);
        folded
    }

    fn list(&mut self, items: &[ListItem]) -> ListItem {
        let bytes = json(&items);
        let list = SnapshotPiece::named("list", &bytes, self.key);
        self.lists.push((list.clone(), bytes));
        ListItem::List(list)
    }
}

fn entry(name: &str, value: &[u8]) -> ListItem {
    let mut digits = Vec::new();
    hex::push(value, &mut digits);
    let digits = String::from_utf8_lossy(&digits).into_owned();
    ListItem::Entry(name.to_owned(), digits)
}

fn ruling_items(rulings: &[TimedRuling]) -> Vec<ListItem> {
    rulings.iter().cloned().map(ListItem::Ruling).collect()
}

fn must_match(root: &str, rest: &impl Serialize, key: Option<&BackupKey>) -> Result<(), String> {
    if key::hash(&json(rest), key).to_string() == root {
        Ok(())
    } else {
        Err("its root hash does not match its content".to_owned())
    }
}

fn must_be_segment(file: &SnapshotFile) -> Result<(), String> {
    if file.is_segment() {
        Ok(())
    } else {
        Err(format!("{:?} is not a segment", file.name))
    }
}

fn json(value: &impl Serialize) -> Vec<u8> {
    serde_json::to_vec(value).unwrap_or_else(|_| unreachable!("all its keys are texts"))
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::collections::BTreeSet;

    fn snapshot(segments: u32, pieces: u32) -> BackupSnapshot {
        let file = |number| {
            let name = format!("{number:010}-0000.log");
            let pieces = (0..pieces).map(|from| SnapshotPiece::of(&name, from, b"a", None));
            let pieces = pieces.collect();
            SnapshotFile { name, pieces }
        };
        BackupSnapshot {
            files: (0..segments).map(file).collect(),
            ..BackupSnapshot::default()
        }
    }

    #[test]
    fn a_change_of_any_byte_of_a_root_is_detected() {
        let is_read = |text: &[u8]| match parse(text) {
            Ok(ParsedRoot::Flat(_)) => true,
            Ok(ParsedRoot::Tree(root)) => root.checked(None).is_ok(),
            Ok(ParsedRoot::Later(_)) | Err(_) => false,
        };
        for is_format_1 in [true, false] {
            let snapshot = BackupSnapshot {
                is_format_1,
                ..snapshot(1, 1)
            };
            let text = snapshot.encode(None).root;
            assert!(is_read(&text));
            for place in 0..text.len() {
                let mut text = text.clone();
                text[place] ^= 1;
                assert!(!is_read(&text), "{}", String::from_utf8_lossy(&text));
            }
        }
    }

    #[test]
    fn one_more_piece_costs_a_few_kilobytes_however_much_was_copied_before() {
        let mut snapshot = snapshot(70, 60);
        let entries = &mut snapshot.control.entries;
        entries.extend((0..300).map(|key| (format!("key/{key}"), vec![7; 300])));
        let mut stored = BTreeSet::new();
        let mut cost = |snapshot: &BackupSnapshot| {
            let SnapshotObjects { lists, root } = snapshot.encode(None);
            let new = lists
                .iter()
                .filter(|(it, _)| stored.insert(it.name.clone()));
            root.len() + new.map(|(_, bytes)| bytes.len()).sum::<usize>()
        };
        assert!(cost(&snapshot) > 500_000);
        for step in 0..9 {
            let piece = SnapshotPiece::of("0000000069-0000.log", 60, &[step], None);
            snapshot.files.last_mut().unwrap().pieces.push(piece);
            let entries = &mut snapshot.control.entries;
            entries.insert("stored/a".to_owned(), vec![step; 16]);
            assert!(cost(&snapshot) < 5_000, "{step}");
        }
    }
}

//! The note on the index folder: the file `INDEX` beside the log's manifest.
//!
//! It says which folder holds the index and, after a clean stop, the contents of every file in it,
//! so that a flipped byte is found before an engine sees it. The list of contents is gone, durably,
//! before the index is opened for writing. The note is only ever a reason to rebuild, never a
//! source of anything.
//!
//! A folder that was not closed in order is marked `trying` before an engine sees it: bytes that
//! changed may make an engine end the process, and then the next start rebuilds instead of trying
//! again.
//!
//! Lines of text: `stemedb-index 1`, `engine sled`, `store <32 hex>`, `number N`, then `open`, or
//! `trying`, or `clean` and one line a file as [`crate::index::folder::contents`] prints them; at
//! last `end <64 hex>`, the BLAKE3 of all lines before it.

use crate::disk::Disk;
use crate::index::IndexEngine;
use std::path::Path;
use std::{fmt, io};

/// The first line, with the version of the form.
const TITLE: &str = "stemedb-index 1";
/// The name of the file.
const NAME: &str = "INDEX";
/// The name under which it is written.
const TEMPORARY: &str = "INDEX.new";
/// A longer note is no note: room for about 200,000 files.
const BYTES_MAX: u64 = 32 << 20;

/// What is known of the index folder.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct IndexNote {
    /// The engine that wrote it.
    pub(crate) engine: IndexEngine,
    /// The store whose log it reflects.
    pub(crate) store: [u8; 16],
    /// The number of the folder.
    pub(crate) number: u32,
    /// How it was left.
    pub(crate) condition: IndexCondition,
}

/// How an index folder was left.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum IndexCondition {
    /// In use, or after a crash.
    Open,
    /// Being opened after a crash; the outcome was not recorded.
    Trying,
    /// Closed in order, with these contents.
    Clean(String),
}

impl fmt::Display for IndexNote {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let store = u128::from_be_bytes(self.store);
        writeln!(
            f,
            "{TITLE}\nengine {}\nstore {store:032x}\nnumber {}",
            self.engine, self.number
        )?;
        match &self.condition {
            IndexCondition::Open => writeln!(f, "open"),
            IndexCondition::Trying => writeln!(f, "trying"),
            IndexCondition::Clean(contents) => write!(f, "clean\n{contents}"),
        }
    }
}

impl IndexNote {
    /// Reads the note in `dir`; `None` if there is none or it is not as it was written.
    ///
    /// # Errors
    ///
    /// What the disk says.
    pub(crate) fn read(disk: &dyn Disk, dir: &Path) -> io::Result<Option<Self>> {
        let file = match disk.open(&dir.join(NAME)) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
            file => file?,
        };
        let length = file.length()?;
        if length > BYTES_MAX {
            return Ok(None);
        }
        let mut bytes = vec![0; usize::try_from(length).map_err(io::Error::other)?];
        file.read_exact_at(&mut bytes, 0)?;
        Ok(str::from_utf8(&bytes).ok().and_then(Self::parse))
    }

    fn parse(text: &str) -> Option<Self> {
        let (body, end) = text.split_at_checked(text.rfind("end ")?)?;
        if end != ending(body) {
            return None;
        }
        let (head, state) = body
            .match_indices('\n')
            .nth(3)
            .and_then(|(at, _)| body.split_at_checked(at + 1))?;
        let mut lines = head.lines();
        let mut field = |name: &str| lines.next()?.strip_prefix(name);
        field(TITLE).filter(|rest| rest.is_empty())?;
        let engine = field("engine ")?.parse().ok()?;
        let store = u128::from_str_radix(field("store ")?, 16)
            .ok()?
            .to_be_bytes();
        let number = field("number ")?.parse().ok()?;
        let condition = match state {
            "open\n" => IndexCondition::Open,
            "trying\n" => IndexCondition::Trying,
            _ => IndexCondition::Clean(state.strip_prefix("clean\n")?.to_owned()),
        };
        Some(Self {
            engine,
            store,
            number,
            condition,
        })
    }

    /// Writes the note, durably, in place of the one before.
    ///
    /// # Errors
    ///
    /// What the disk says; then the note of before may still stand.
    pub(crate) fn write(&self, disk: &dyn Disk, dir: &Path) -> io::Result<()> {
        let body = self.to_string();
        let text = format!("{body}{}", ending(&body));
        let temporary = dir.join(TEMPORARY);
        let written = disk.create(&temporary).and_then(|file| {
            file.write_all_at(text.as_bytes(), 0)?;
            file.sync_all()
        });
        if written.is_err() {
            // It takes room on a disk that may be full. If this fails too, the next note is written
            // over it.
            drop(disk.remove(&temporary));
        }
        written?;
        disk.rename(&temporary, &dir.join(NAME))?;
        disk.sync_dir(dir)
    }
}

fn ending(body: &str) -> String {
    format!("end {}\n", blake3::hash(body.as_bytes()).to_hex())
}

#[test]
fn a_note_reads_back_and_no_changed_one_does() {
    let clean = |contents: &str| IndexCondition::Clean(contents.to_owned());
    for condition in [
        IndexCondition::Open,
        IndexCondition::Trying,
        clean(""),
        clean("ab 3 file\ncd 4 friend end\n"),
    ] {
        let note = IndexNote {
            engine: IndexEngine::Fjall,
            store: [7; 16],
            number: 12,
            condition,
        };
        let body = note.to_string();
        let text = format!("{body}{}", ending(&body));
        assert_eq!(IndexNote::parse(&text), Some(note));
        for at in 0..text.len() {
            let mut changed = text.clone().into_bytes();
            changed[at] ^= 1;
            assert_eq!(
                str::from_utf8(&changed).ok().and_then(IndexNote::parse),
                None,
                "byte {at}"
            );
            assert_eq!(IndexNote::parse(&text[..at]), None);
        }
    }
}

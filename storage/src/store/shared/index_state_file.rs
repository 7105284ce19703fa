//! The index's state file, `INDEX`, which lies beside the log's manifest.
//!
//! It names the folder that holds the index. After a clean stop it also lists the hash of every
//! file there, so that corruption is found before an engine reads it. That list is durably removed
//! before the index is opened for writing. The state file can trigger a rebuild, but holds no
//! record data.
//!
//! After an unclean stop, the folder is marked `trying` before an engine opens it. Corrupt files
//! may make the engine abort the process, and the next start then rebuilds instead of retrying.
//!
//! The lines are `stemedb-index 1`, `engine sled`, `store <32 hex>`, `number N`, and then `open`,
//! `trying` or `clean`. After `clean` comes one line per file, from
//! [`crate::index::folder::contents`]. The last line is `end <64 hex>`, the BLAKE3 of all earlier
//! lines.

use crate::disk::Disk;
use crate::index::IndexEngine;
use std::path::Path;
use std::{fmt, io};

/// The state file's first line, with its format version.
const TITLE: &str = "stemedb-index 1";
/// The name of the index's state file.
const NAME: &str = "INDEX";
/// The temporary name of a new state file.
const TEMPORARY: &str = "INDEX.new";
/// Maximum size of a valid state file, enough to list about 200,000 files.
const BYTES_MAX: u64 = 32 << 20;

/// The contents of the index's state file.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct IndexNote {
    /// The engine that wrote the index.
    pub(crate) engine: IndexEngine,
    /// The id of the store that the index belongs to.
    pub(crate) store: [u8; 16],
    /// The number of the index folder.
    pub(crate) number: u32,
    /// The last recorded state of the index folder.
    pub(crate) condition: IndexCondition,
}

/// The last recorded state of an index folder.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum IndexCondition {
    /// The index is in use, or was when the process crashed.
    Open,
    /// A process began to open the index after a crash, and has not recorded whether it succeeded.
    Trying,
    /// The index was closed cleanly, with this listing of its files.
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
    /// Reads the state file in `dir`; `None` if it is missing or damaged.
    ///
    /// # Errors
    ///
    /// Fails on an I/O error.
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

    /// Durably replaces the state file in `dir`.
    ///
    /// # Errors
    ///
    /// Fails on an I/O error. The previous state file may then remain.
    pub(crate) fn write(&self, disk: &dyn Disk, dir: &Path) -> io::Result<()> {
        let body = self.to_string();
        let text = format!("{body}{}", ending(&body));
        let temporary = dir.join(TEMPORARY);
        let written = disk.create(&temporary).and_then(|file| {
            file.write_all_at(text.as_bytes(), 0)?;
            file.sync_all()
        });
        if written.is_err() {
            // Remove the partial file, since the disk may be full. If this fails too, the next
            // write overwrites it.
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

//! The manifest: which segments make up the log, and how they are chained.
//!
//! It is a human-readable text file that ends with its own CRC, and is replaced atomically. It
//! never holds the only copy of a fact: a lost manifest is rebuilt from the segments.

use super::FIRST_VERSION as FIRST;
use super::error::LogError;
use crate::disk::{Disk, DiskFile};
use model::{Stamp, hex};
use std::collections::BTreeMap;
use std::fmt::Write as _;
use std::io;
use std::path::Path;

/// The file name of the manifest, which lists the log's segments.
pub(super) const MANIFEST: &str = "MANIFEST";
/// The temporary file name of a new manifest.
pub(super) const MANIFEST_NEW: &str = "MANIFEST.tmp";
/// Prefix of the manifest's first line, followed by the version.
const TITLE: &str = "stemedb-log-manifest";
/// Prefix of the manifest's last line, followed by the CRC of all earlier lines.
const CRC_KEY: &str = "crc32c ";
/// Maximum size of a manifest that is read, enough for a million segments.
const BYTES_MAX: u64 = 128 << 20;

/// The manifest's metadata for a sealed segment.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct SealedSegment {
    /// The length of the file in bytes.
    pub(super) length: u32,
    /// The offset of the segment's last batch.
    pub(super) last_at: u32,
    /// The number of the segment's last batch.
    pub(super) last: u64,
    /// The header CRC of the segment's last batch, which chains the segments together.
    pub(super) chain: u32,
}

/// The manifest's entry for one segment.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct ManifestEntry {
    /// The segment's generation, which each compaction increments.
    pub(super) generation: u32,
    /// The number of the segment's first batch before any compaction, even if that batch is not
    /// written yet.
    pub(super) first: u64,
    /// Metadata of a sealed segment; `None` for the open segment.
    pub(super) sealed: Option<SealedSegment>,
}

impl ManifestEntry {
    /// The placeholder entry for a missing segment about which nothing is known.
    pub(super) const UNKNOWN: Self = Self {
        generation: 0,
        first: 0,
        sealed: None,
    };
}

/// The contents of the manifest file.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct LogManifest {
    /// The format version that a reader of the log must support.
    pub(super) version: u16,
    /// The id of the store that this log belongs to.
    pub(super) store: [u8; 16],
    /// The clock's ceiling when the open segment was begun.
    pub(super) ceiling: Stamp,
    /// The greatest stamp of any record in the sealed segments.
    pub(super) greatest_stamp: Stamp,
    /// The segments by number.
    pub(super) segments: BTreeMap<u32, ManifestEntry>,
}

/// An error from loading the manifest.
#[derive(Debug)]
pub(super) enum ManifestError {
    /// The file does not exist.
    Missing,
    /// The file is malformed, or its CRC is wrong.
    Damaged,
    /// The manifest's format version is newer than this node supports.
    Version(u16),
    /// Reading the file failed.
    Io(io::Error),
}

impl LogManifest {
    /// Creates a manifest without segments.
    pub(super) fn new(store: [u8; 16]) -> Self {
        Self {
            version: FIRST,
            store,
            ceiling: Stamp::ZERO,
            greatest_stamp: Stamp::ZERO,
            segments: BTreeMap::new(),
        }
    }

    /// Returns the entry and the last batch number for a missing segment, inferring its batch
    /// numbers from its neighbours.
    pub(super) fn gap(&self, number: u32) -> (ManifestEntry, u64) {
        let entry = self
            .segments
            .get(&number)
            .copied()
            .unwrap_or(ManifestEntry::UNKNOWN);
        let before = number
            .checked_sub(1)
            .and_then(|before| self.segments.get(&before)?.sealed);
        let first = before
            .map_or(entry.first, |before| before.last.saturating_add(1))
            .max(1);
        let after = number
            .checked_add(1)
            .and_then(|after| self.segments.get(&after))
            .map(|after| after.first);
        let last = after
            .map_or(first, |after| after.saturating_sub(1))
            .max(first);
        (ManifestEntry { first, ..entry }, last)
    }

    fn text(&self) -> String {
        let mut store = String::new();
        self.store
            .iter()
            .for_each(|byte| store.push_str(&format!("{byte:02x}")));
        let mut text = format!(
            "{TITLE} {}\nstore {store}\nceiling {}\ngreatest_stamp {}\n",
            self.version, self.ceiling, self.greatest_stamp
        );
        for (number, entry) in &self.segments {
            let line = match entry.sealed {
                None => format!(
                    "segment {number} {} open {}\n",
                    entry.generation, entry.first
                ),
                Some(SealedSegment {
                    length,
                    last_at,
                    last,
                    chain,
                }) => format!(
                    "segment {number} {} sealed {} {last} {length} {last_at} {chain:08x}\n",
                    entry.generation, entry.first
                ),
            };
            text.push_str(&line);
        }
        let crc = crc32c::crc32c(text.as_bytes());
        if writeln!(text, "{CRC_KEY}{crc:08x}").is_err() {
            unreachable!("writing to a string does not fail");
        }
        text
    }

    fn parse(bytes: &[u8], version_max: u16) -> Result<Self, ManifestError> {
        let text = std::str::from_utf8(bytes).or(Err(ManifestError::Damaged))?;
        let checked = checked(text).ok_or(ManifestError::Damaged)?;
        let title = checked
            .lines()
            .next()
            .and_then(|line| line.strip_prefix(TITLE))
            .map(str::trim);
        match title.and_then(|version| version.parse().ok()) {
            Some(version) if version > version_max => Err(ManifestError::Version(version)),
            Some(version) if version >= FIRST => {
                let manifest = Self::parse_lines(checked).ok_or(ManifestError::Damaged)?;
                Ok(Self {
                    version,
                    ..manifest
                })
            }
            Some(_) | None => Err(ManifestError::Damaged),
        }
    }

    fn parse_lines(text: &str) -> Option<Self> {
        let mut lines = text.lines().skip(1);
        let mut value = |key: &str| lines.next()?.strip_prefix(key)?.strip_prefix(' ');
        let mut manifest = Self::new(hex::parse(value("store")?)?);
        manifest.ceiling = value("ceiling")?.parse().ok()?;
        manifest.greatest_stamp = value("greatest_stamp")?.parse().ok()?;
        for line in lines {
            let words: Vec<&str> = line.split(' ').collect();
            let (number, entry) = parse_segment(&words)?;
            if manifest.segments.insert(number, entry).is_some() {
                return None;
            }
        }
        Some(manifest)
    }

    /// Reads the manifest of the log in `dir`. Fails if its version is above `version_max`.
    pub(super) fn load(
        disk: &dyn Disk,
        dir: &Path,
        version_max: u16,
    ) -> Result<Self, ManifestError> {
        let path = dir.join(MANIFEST);
        let length = match disk.file_length(&path) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => {
                return Err(ManifestError::Missing);
            }
            other => other.map_err(ManifestError::Io)?,
        };
        if length > BYTES_MAX {
            return Err(ManifestError::Damaged);
        }
        let mut bytes = vec![0; usize::try_from(length).or(Err(ManifestError::Damaged))?];
        let file = disk.open(&path).map_err(ManifestError::Io)?;
        file.read_exact_at(&mut bytes, 0)
            .map_err(ManifestError::Io)?;
        Self::parse(&bytes, version_max)
    }

    /// Durably replaces the manifest in `dir`. After an error, either the old or the new one may be
    /// present.
    pub(super) fn store(&self, disk: &dyn Disk, dir: &Path) -> io::Result<()> {
        let new = dir.join(MANIFEST_NEW);
        let write = |file: Box<dyn DiskFile>| {
            file.write_all_at(self.text().as_bytes(), 0)?;
            file.sync_all()
        };
        let written = disk.create(&new).and_then(write);
        if written.is_err() {
            // Remove the partial file, since the disk may be full. If this fails too, the next
            // start removes it.
            drop(disk.remove(&new));
        }
        written?;
        disk.rename(&new, &dir.join(MANIFEST))?;
        disk.sync_dir(dir)
    }
}

impl From<ManifestError> for LogError {
    fn from(error: ManifestError) -> Self {
        match error {
            ManifestError::Version(version) => Self::Later { version },
            ManifestError::Io(source) => Self::Io {
                what: "read the manifest",
                source,
            },
            ManifestError::Missing => Self::Io {
                what: "read the manifest",
                source: io::ErrorKind::NotFound.into(),
            },
            ManifestError::Damaged => Self::Io {
                what: "read the manifest",
                source: io::ErrorKind::InvalidData.into(),
            },
        }
    }
}

/// Verifies the CRC on the last line, and returns the text before it; `None` on a mismatch.
fn checked(text: &str) -> Option<&str> {
    let crc_at = text.strip_suffix('\n')?.rfind('\n')? + 1;
    let (covered, last) = text.split_at_checked(crc_at)?;
    let stated = last.strip_prefix(CRC_KEY)?.strip_suffix('\n')?;
    (stated == format!("{:08x}", crc32c::crc32c(covered.as_bytes()))).then_some(covered)
}

fn parse_segment(words: &[&str]) -> Option<(u32, ManifestEntry)> {
    let (number, generation, first, sealed) = match words {
        ["segment", number, generation, "open", first] => (number, generation, first, None),
        [
            "segment",
            number,
            generation,
            "sealed",
            first,
            last,
            length,
            last_at,
            chain,
        ] => {
            let sealed = SealedSegment {
                length: length.parse().ok()?,
                last_at: last_at.parse().ok()?,
                last: last.parse().ok()?,
                chain: u32::from_str_radix(chain, 16).ok()?,
            };
            (number, generation, first, Some(sealed))
        }
        _ => return None,
    };
    Some((
        number.parse().ok()?,
        ManifestEntry {
            generation: generation.parse().ok()?,
            first: first.parse().ok()?,
            sealed,
        },
    ))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::disk::MemoryDisk;
    use expect_test::expect;

    fn example() -> LogManifest {
        let sealed = SealedSegment {
            length: 4096,
            last_at: 4032,
            last: 12,
            chain: 0x1a2b,
        };
        let mut manifest = LogManifest::new([0xab; 16]);
        manifest.ceiling = Stamp::new(1_785_000_010_000, 0).unwrap();
        manifest.greatest_stamp = Stamp::new(1_785_000_000_000, 3).unwrap();
        manifest.segments.insert(
            1,
            ManifestEntry {
                generation: 2,
                first: 1,
                sealed: Some(sealed),
            },
        );
        manifest.segments.insert(
            2,
            ManifestEntry {
                generation: 0,
                first: 13,
                sealed: None,
            },
        );
        manifest
    }

    #[test]
    fn a_manifest_is_a_text_that_reads_back() {
        let text = example().text();
        expect![[r#"
            stemedb-log-manifest 1
            store abababababababababababababababab
            ceiling 1785000010000.0
            greatest_stamp 1785000000000.3
            segment 1 2 sealed 1 12 4096 4032 00001a2b
            segment 2 0 open 13
            crc32c 245660db
        "#]]
        .assert_eq(&text);
        assert_eq!(LogManifest::parse(text.as_bytes(), 1).unwrap(), example());
        let later = LogManifest {
            version: 3,
            ..example()
        };
        assert_eq!(
            LogManifest::parse(later.text().as_bytes(), 3).unwrap(),
            later
        );
        assert!(matches!(
            LogManifest::parse(later.text().as_bytes(), 2),
            Err(ManifestError::Version(3))
        ));
    }

    #[test]
    fn no_flipped_bit_and_no_cut_goes_unnoticed() {
        let mut bytes = example().text().into_bytes();
        for cut in 0..bytes.len() {
            assert!(LogManifest::parse(&bytes[..cut], 1).is_err());
        }
        for bit in 0..bytes.len() * 8 {
            bytes[bit / 8] ^= 1 << (bit % 8);
            assert!(LogManifest::parse(&bytes, 1).is_err(), "bit {bit}");
            bytes[bit / 8] ^= 1 << (bit % 8);
        }
    }

    #[test]
    fn a_stored_manifest_survives_a_crash() {
        let disk = MemoryDisk::new();
        let dir = Path::new("/wal");
        disk.make_dirs(dir).unwrap();
        example().store(&disk, dir).unwrap();
        disk.crash(crate::disk::DiskCrash::DropUnsynced);
        assert_eq!(LogManifest::load(&disk, dir, 1).unwrap(), example());
    }
}

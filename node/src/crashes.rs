//! The times at which the process ended without a clean stop: it was killed, ran out of memory or
//! lost power.
//!
//! The log says at each start whether the last stop was clean; this file keeps the list of those
//! that were not. Losing it costs a warning, never data, so read and write errors are ignored.

use crate::founding_file::{read, write};
use cluster::Millis;
use std::error::Error;
use std::path::Path;
use storage::disk::Disk;

/// The file below the data folder: the wall-clock milliseconds of each start after an unclean stop,
/// one a line, ascending.
const FILE: &str = "crashes";
/// Maximum number of crash times kept.
const KEPT_MAX: usize = 32;

/// Returns how long ago each known crash was. If the process `has_crashed` before this start,
/// records that as well.
pub(crate) fn note(
    disk: &dyn Disk,
    data_dir: &Path,
    has_crashed: bool,
    wall_ms: u64,
) -> Vec<Millis> {
    let kept = read(disk, data_dir, FILE)
        .ok()
        .flatten()
        .unwrap_or_default();
    let mut starts: Vec<u64> = String::from_utf8_lossy(&kept)
        .lines()
        .filter_map(|line| line.parse().ok())
        .collect();
    if has_crashed {
        starts.push(wall_ms);
        let newest = starts.iter().skip(starts.len().saturating_sub(KEPT_MAX));
        let lines: String = newest.map(|start| format!("{start}\n")).collect();
        if let Err(error) = write(disk, data_dir, FILE, lines.as_bytes(), true) {
            tracing::warn!(
                error = &error as &dyn Error,
                "cannot record that the last stop was not clean"
            );
        }
    }
    starts
        .into_iter()
        .map(|start| Millis(wall_ms.saturating_sub(start)))
        .collect()
}

#[test]
fn each_crash_is_recorded_and_a_clean_stop_is_not() {
    let disk = storage::disk::MemoryDisk::new();
    let folder = Path::new("/data");
    assert_eq!(note(&disk, folder, false, 1_000), []);
    assert_eq!(note(&disk, folder, true, 2_000), [Millis(0)]);
    assert_eq!(note(&disk, folder, true, 5_000), [Millis(3_000), Millis(0)]);
    assert_eq!(
        note(&disk, folder, false, 6_000),
        [Millis(4_000), Millis(1_000)]
    );
    (0..100).for_each(|start| drop(note(&disk, folder, true, 10_000 + start)));
    assert_eq!(note(&disk, folder, false, 20_000).len(), KEPT_MAX);
}

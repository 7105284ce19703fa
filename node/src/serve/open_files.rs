//! Fits the number of client connections to the limit on open files. Each connection is an open
//! file, and links to other nodes, the log and the index need files too.

use crate::settings::Settings;
use node_world::open_files;

/// How many eighths of the open-file limit each listener (client and admin) may use for
/// connections.
const PARTS_OF_EIGHT: u64 = 3;

/// Raises the limit on open files as far as the system allows, and fits the number of connections
/// to it.
pub(super) fn fit(settings: Settings) -> Settings {
    let files = open_files::raise_limit();
    let wanted = settings.http_connections_max;
    let http_connections_max = connections(wanted, files);
    if http_connections_max < wanted {
        let files = files.unwrap_or(u64::MAX);
        tracing::warn!(
            http_connections_max,
            wanted,
            files,
            "allowing fewer connections than configured, because of the limit on open files"
        );
    }
    Settings {
        http_connections_max,
        ..settings
    }
}

/// Caps the `wanted` connections per listener to fit the open-file limit `files`, which is `None`
/// if unlimited.
fn connections(wanted: u64, files: Option<u64>) -> u64 {
    files.map_or(wanted, |files| {
        wanted.min(files / 8 * PARTS_OF_EIGHT).max(1)
    })
}

#[test]
fn connections_leave_enough_files_for_the_node() {
    assert_eq!(connections(4096, None), 4096);
    assert_eq!(connections(4096, Some(65_536)), 4096);
    assert_eq!(connections(4096, Some(1024)), 384);
    assert_eq!(connections(4096, Some(0)), 1);
}

//! `stemedb node compact`: frees the disk space of records that a node no longer needs.

use api_types::admin::CompactionReport;
use stemedb_client::NodeClient;
use stemedb_client::typed::understood;
use terminal::console::CommandConsole;
use terminal::failure::CommandFailure;
use terminal::text::grouped;

/// Arguments of `node compact`.
#[derive(Clone, Copy, Debug, clap::Args)]
pub struct CompactCommand {}

impl CompactCommand {
    /// Requests a compaction through the admin listener, and waits for it to finish.
    ///
    /// # Errors
    ///
    /// [`CommandFailure`] if the node lacks the space to finish, refuses, or does not answer.
    pub fn run(
        self,
        admin: &NodeClient,
        console: &mut CommandConsole<'_>,
    ) -> Result<(), CommandFailure> {
        let done = admin.post_and_wait("/v1/admin/compact", b"{}")?.taken()?;
        let report: CompactionReport = understood(done.clone())?;
        if console.is_json {
            console.json(&done)?;
        } else {
            console.line(summary(&report))?;
        }
        (report.shortage).map_or(Ok(()), |shortage| Err(CommandFailure::Failed(shortage)))
    }
}

fn summary(report: &CompactionReport) -> String {
    let freed = grouped(report.bytes_before.saturating_sub(report.bytes_after));
    let done = match report.segments {
        0 => "compacted no segment".to_owned(),
        1 => format!("compacted 1 segment, which freed {freed} bytes"),
        segments => format!("compacted {segments} segments, which freed {freed} bytes"),
    };
    match report.bytes_reclaimable {
        Some(0) => format!("{done}; nothing more can be freed"),
        Some(left) => format!("{done}; about {} bytes can be freed later", grouped(left)),
        None => format!("{done}; this node's release skips segments with little garbage"),
    }
}

#[test]
fn the_summary_says_what_was_freed_and_what_is_left() {
    let said = |bytes_reclaimable| {
        summary(&CompactionReport {
            segments: 2,
            bytes_before: 5_000,
            bytes_after: 3_000,
            bytes_reclaimable,
            shortage: None,
        })
    };
    let done = "compacted 2 segments, which freed 2,000 bytes";
    assert_eq!(said(Some(0)), format!("{done}; nothing more can be freed"));
    assert_eq!(
        said(Some(70)),
        format!("{done}; about 70 bytes can be freed later")
    );
    assert!(said(None).ends_with("skips segments with little garbage"));
}

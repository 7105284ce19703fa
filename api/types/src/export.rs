//! The lines of a cluster's export.
//!
//! An export has one signed record per line, in the order of acceptance. Notices between them carry
//! what is not a record. Each has the `kind` `notice`, so that a program which goes by the kind of
//! each line passes over them.

use crate::admin::DatedRuling;
use serde::{Deserialize, Serialize};

/// The version of the export format that this release writes and reads.
pub const EXPORT_VERSION: u32 = 1;

/// The beginning of the last line of an export that the node had to abort. The reason follows. The
/// line is not JSON and has no line feed, so that no reader takes the export for complete.
pub const ABORTED_LINE: &str = "the export is incomplete: ";

/// Maximum number of notes in one [`ExportNotice::Erasures`].
pub const ERASURES_A_LINE: usize = 500;

/// A line of an export that is not a record.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "notice", content = "detail")]
pub enum ExportNotice {
    /// The first line.
    #[serde(rename = "export_begin")]
    Begin(ExportHead),
    /// A ruling in force. A block or a retirement stands right after the last record that it lets
    /// count. All other rulings follow the last record.
    #[serde(rename = "export_ruling")]
    Ruling(DatedRuling),
    /// Up to [`ERASURES_A_LINE`] notes of what the cluster has erased. They follow the last record,
    /// if they were asked for.
    #[serde(rename = "export_erasures")]
    Erasures(Vec<String>),
    /// The last line.
    #[serde(rename = "export_end")]
    End(ExportCounts),
}

/// The description that an export gives of itself before its records.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ExportHead {
    /// The version of the export format.
    pub version: u32,
    /// The settings that decide answers. `None` if the access key could read only some prefixes:
    /// the export then also lacks the rulings, and the records that hold for all subjects.
    pub settings: Option<ExportedSettings>,
    /// Whether the cluster had lost records, or was cut off from one of its zones.
    pub may_be_incomplete: bool,
}

/// The settings of a cluster that decide its answers.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ExportedSettings {
    /// Whether claims of agents without a granted tier have the tier that they declare.
    pub tiers_open: bool,
    /// Whether the records of all agents count, or only those of admitted agents.
    pub agents_open: bool,
    /// The lens used when neither the query nor the predicate's definition names one.
    pub default_lens: String,
    /// The version of the lens rules.
    pub lens_version: u32,
}

/// The number of lines in an export, by which a reader knows that it has them all.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ExportCounts {
    /// The number of records.
    pub records: u64,
    /// The number of rulings.
    pub rulings: u64,
    /// The number of damaged records that were left out on request.
    pub damaged: u64,
    /// The number of notes of erasures that the cluster has, whether or not the export has them.
    #[serde(default)]
    pub erasures: u64,
}

/// Why some lines are not a complete export.
#[derive(Debug, thiserror::Error)]
pub enum ExportFault {
    /// The node gave up, for this reason.
    #[error("{ABORTED_LINE}{0}")]
    Aborted(String),
    /// The last line is missing.
    #[error("the export is cut off after record {0}: its last line is missing")]
    CutOff(u64),
    /// Lines were removed or added.
    #[error(
        "the export has {} records and {} rulings, but its last line counts {} and {}",
        .found.records, .found.rulings, .stated.records, .stated.rulings
    )]
    Miscounted {
        /// The lines that were read.
        found: ExportCounts,
        /// The counts in the last line.
        stated: ExportCounts,
    },
    /// The first line is missing.
    #[error("the export's first line is missing")]
    Headless,
    /// A later release wrote the export.
    #[error("the export has format {0}, which only a later release can read")]
    Version(u32),
    /// A notice cannot be parsed.
    #[error("a line of the export is damaged or cut off")]
    Malformed(#[from] serde_json::Error),
}

/// Tells notices from records, and checks that each export in a sequence of lines is complete.
#[derive(Debug, Default)]
pub struct ExportCheck {
    /// The lines so far of the export that has begun and not ended.
    open: Option<ExportCounts>,
}

impl ExportNotice {
    /// The beginning of an export's first line.
    pub const FIRST_BYTES: &[u8] = br#"{"notice":"export_begin""#;

    /// Whether a line is a notice of an export.
    pub fn is_in(line: &[u8]) -> bool {
        line.starts_with(br#"{"notice":"export_"#)
    }

    /// Appends the notice to `out` as one line, with its line feed.
    pub fn write(&self, out: &mut Vec<u8>) {
        #[derive(Serialize)]
        struct NoticeLine<'a> {
            #[serde(flatten)]
            notice: &'a ExportNotice,
            kind: &'a str,
            // Released importers take a file for a table unless its first line has these two.
            subject: (),
            predicate: (),
        }
        let line = NoticeLine {
            notice: self,
            kind: "notice",
            subject: (),
            predicate: (),
        };
        serde_json::to_writer(&mut *out, &line)
            .unwrap_or_else(|error| unreachable!("a notice always serialises: {error}"));
        out.push(b'\n');
    }
}

impl ExportCheck {
    /// Takes the next line that is not blank. Returns its notice, or `None` for a record.
    ///
    /// # Errors
    ///
    /// [`ExportFault`] if the line shows that the export is incomplete or unreadable.
    pub fn read(&mut self, line: &[u8]) -> Result<Option<ExportNotice>, ExportFault> {
        if let Some(why) = line.strip_prefix(ABORTED_LINE.as_bytes()) {
            return Err(ExportFault::Aborted(String::from_utf8_lossy(why).into()));
        }
        if !ExportNotice::is_in(line) {
            self.open.iter_mut().for_each(|counts| counts.records += 1);
            return Ok(None);
        }
        let notice = serde_json::from_slice(line)?;
        match &notice {
            ExportNotice::Begin(head) if head.version > EXPORT_VERSION => {
                return Err(ExportFault::Version(head.version));
            }
            ExportNotice::Begin(_) => {
                self.finish()?;
                self.open = Some(ExportCounts::default());
            }
            ExportNotice::Ruling(_) => {
                self.open.as_mut().ok_or(ExportFault::Headless)?.rulings += 1;
            }
            ExportNotice::Erasures(_) => _ = self.open.ok_or(ExportFault::Headless)?,
            &ExportNotice::End(stated) => {
                let found = self.open.take().ok_or(ExportFault::Headless)?;
                if (found.records, found.rulings) != (stated.records, stated.rulings) {
                    return Err(ExportFault::Miscounted { found, stated });
                }
            }
        }
        Ok(Some(notice))
    }

    /// Checks that the lines may end here.
    ///
    /// # Errors
    ///
    /// [`ExportFault::CutOff`] if an export has begun and not ended.
    pub fn finish(&self) -> Result<(), ExportFault> {
        (self.open).map_or(Ok(()), |counts| Err(ExportFault::CutOff(counts.records)))
    }
}

#[test]
fn only_a_whole_export_passes_the_check() {
    let begin = r#"{"notice":"export_begin","detail":{"version":1,"may_be_incomplete":false}}"#;
    let end = r#"{"notice":"export_end","detail":{"records":1,"rulings":0,"damaged":0}}"#;
    let later = begin.replace(":1,", ":2,");
    let aborted = format!("{ABORTED_LINE}no answer from a");
    let verdict = |lines: &[&str]| {
        let mut check = ExportCheck::default();
        let read = (lines.iter()).try_for_each(|line| check.read(line.as_bytes()).map(drop));
        let verdict = read.and_then(|()| check.finish());
        verdict.map_or_else(|fault| fault.to_string(), |()| "whole".to_owned())
    };
    let cases: [(&[&str], &str); 9] = [
        (&[begin, "{}", end], "whole"),
        (&[begin, "{}", end, begin, "{}", end], "whole"),
        (&["{}"], "whole"),
        (&[begin, "{}"], "cut off after record 1"),
        (&[begin, "{}", begin, "{}", end], "cut off after record 1"),
        (&[begin, end], "has 0 records and 0 rulings"),
        (&["{}", end], "first line is missing"),
        (&[begin, &aborted], "incomplete: no answer from a"),
        (&[&later], "has format 2"),
    ];
    for (lines, expected) in cases {
        assert!(verdict(lines).contains(expected), "{}", verdict(lines));
    }
}

//! Searches the audit files, the newest entry first.
//!
//! One search reads a bounded number of bytes, and returns the position at which to continue. It
//! skips damaged lines.

use crate::audit::files::sheets;
use api::database::{AuditPage, AuditPlan, AuditPosition};
use api_types::admin::{AuditedAnswer, AuditedRequest};
use serde::de::DeserializeOwned;
use std::io;
use std::path::Path;
use storage::disk::Disk;

/// A search of the audit log opens no further file after reading this many bytes.
const BYTES_MAX: u64 = 16 << 20;
/// How many low bits of an audit log position hold the entry's byte offset within its file.
const OFFSET_BITS: u32 = 32;

/// An entry of the audit log.
pub(crate) trait AuditEntry: DeserializeOwned {
    /// Whether the entry matches the plan's filters.
    fn is_wanted(&self, plan: &AuditPlan) -> bool;
}

/// Finds the entries that match a plan.
///
/// # Errors
///
/// Fails on an I/O error. A file that is removed meanwhile is skipped.
pub(crate) fn search<Entry: AuditEntry>(
    disk: &dyn Disk,
    folder: &Path,
    plan: &AuditPlan,
) -> io::Result<AuditPage<Entry>> {
    let mut page = AuditPage {
        entries: Vec::new(),
        next: None,
    };
    let mut read = 0;
    let (last, before) = match plan.before {
        Some(AuditPosition(bits)) => (bits >> OFFSET_BITS, bits & u64::from(u32::MAX)),
        None => (u64::MAX, u64::MAX),
    };
    let mut sheets = sheets(disk, folder)?;
    sheets.retain(|sheet| sheet.number <= last);
    while let Some(sheet) = sheets.pop() {
        if plan.until.is_some_and(|until| sheet.begun_ms >= until.ms()) {
            continue;
        }
        if read >= BYTES_MAX {
            page.next = Some(position(sheet.number, u64::from(u32::MAX)));
            return Ok(page);
        }
        let bytes = match contents(disk, &sheet.path(folder)) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => continue,
            bytes => bytes?,
        };
        read += bytes.len() as u64;
        let end = if sheet.number == last {
            before
        } else {
            u64::MAX
        };
        for (at, line) in lines(&bytes).into_iter().rev().filter(|(at, _)| *at < end) {
            let Ok(entry) = serde_json::from_slice::<Entry>(line) else {
                continue;
            };
            if !entry.is_wanted(plan) {
                continue;
            }
            page.entries.push(entry);
            if page.entries.len() >= plan.limit {
                page.next = Some(position(sheet.number, at));
                return Ok(page);
            }
        }
        // All earlier files are older.
        if plan.since.is_some_and(|since| sheet.begun_ms < since.ms()) {
            break;
        }
    }
    Ok(page)
}

fn position(number: u64, offset: u64) -> AuditPosition {
    AuditPosition(number << OFFSET_BITS | offset.min(u64::from(u32::MAX)))
}

pub(super) fn contents(disk: &dyn Disk, path: &Path) -> io::Result<Vec<u8>> {
    let file = disk.open(path)?;
    let mut bytes = vec![0; usize::try_from(file.length()?).unwrap_or_default()];
    file.read_exact_at(&mut bytes, 0)?;
    Ok(bytes)
}

/// The lines, each with its offset; an incomplete last line is left out.
fn lines(bytes: &[u8]) -> Vec<(u64, &[u8])> {
    let mut at = 0;
    let whole = bytes
        .split_inclusive(|byte| *byte == b'\n')
        .filter_map(|line| {
            let begin = at;
            at += line.len() as u64;
            Some((begin, line.strip_suffix(b"\n")?))
        });
    whole.collect()
}

impl AuditEntry for AuditedAnswer {
    fn is_wanted(&self, plan: &AuditPlan) -> bool {
        is_among(plan, self.at, (&self.agent, &self.key))
            && is_named(&plan.subject, &self.subject)
            && plan.id.is_none_or(|id| self.ids.contains(&id))
            && plan.shows(self)
    }
}

impl AuditEntry for AuditedRequest {
    fn is_wanted(&self, plan: &AuditPlan) -> bool {
        is_among(plan, self.at, (&self.agent, &self.key))
            && plan
                .id
                .is_none_or(|id| self.records.contains(&id.to_string()))
    }
}

fn is_among(plan: &AuditPlan, at: u64, (agent, key): (&Option<String>, &Option<String>)) -> bool {
    plan.since.is_none_or(|since| at >= since.ms())
        && plan.until.is_none_or(|until| at < until.ms())
        && is_named(&plan.agent, agent)
        && is_named(&plan.key, key)
}

fn is_named(wanted: &Option<String>, name: &Option<String>) -> bool {
    wanted.is_none() || wanted == name
}

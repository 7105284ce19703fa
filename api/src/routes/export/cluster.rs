//! The export of a whole cluster: its records in the order of acceptance, and its rulings.
//!
//! Another cluster accepts the records at other times. So a ruling that depends on a time is placed
//! among the records, and an import finds the corresponding time from its position.

use super::{ExportAbort, WhatOfDamage};
use crate::access::Extract;
use crate::database::{ClusterExport, SnapshotPage};
use crate::problem::RequestFault;
use crate::routes::App;
use api_types::admin::{CurrentAuthorities, DatedRuling};
use api_types::export::{
    ERASURES_A_LINE, EXPORT_VERSION, ExportCounts, ExportHead, ExportNotice, ExportedSettings,
};
use api_types::json::write_envelope;
use axum::body::Bytes;
use futures_util::{Stream, StreamExt as _, stream};
use model::Stamp;
use model::erasure::ErasureNote;
use std::collections::VecDeque;

/// Maximum number of rulings that are printed at once after the last record.
const RULINGS_AT_ONCE: usize = 1_024;

/// An export under way.
struct ExportPrinter {
    app: App,
    export: ClusterExport,
    extract: Extract,
    damage: WhatOfDamage,
    /// The rulings still to be printed, each with the stamp of the last record that may precede it.
    rulings: VecDeque<(Stamp, DatedRuling)>,
    /// The notes of erasures that are still to be printed.
    erasures: Vec<ErasureNote>,
    counts: ExportCounts,
    has_ended: bool,
}

/// Opens the export, and returns its lines.
pub(super) async fn lines(
    app: App,
    damage: WhatOfDamage,
    with_erasures: bool,
) -> Result<impl Stream<Item = Result<Bytes, ExportAbort>>, RequestFault> {
    let mut export = app.database()?.export_cluster().await?;
    let mut head = ExportHead {
        version: EXPORT_VERSION,
        settings: None,
        may_be_incomplete: export.may_be_incomplete,
    };
    let mut rulings = VecDeque::new();
    let mut erasures = Vec::new();
    if let Some(control) = app.database()?.exported_control()? {
        let settings = control.cluster().await?.settings;
        head.settings = Some(ExportedSettings {
            tiers_open: settings.tiers_open,
            agents_open: settings.agents_open,
            default_lens: settings.default_lens,
            lens_version: settings.lens_version,
        });
        rulings = placed(control.authorities());
        erasures.extend(std::mem::take(&mut export.erasures));
    }
    let counts = ExportCounts {
        erasures: erasures.len() as u64,
        ..ExportCounts::default()
    };
    erasures.retain(|_| with_erasures);
    let mut first = Vec::new();
    ExportNotice::Begin(head).write(&mut first);
    let printer = ExportPrinter {
        extract: app.database()?.exports()?,
        app,
        export,
        damage,
        rulings,
        erasures,
        counts,
        has_ended: false,
    };
    let rest = stream::try_unfold(printer, |mut printer| async move {
        let lines = printer.next_lines().await?;
        Ok::<_, ExportAbort>(lines.map(|lines| (lines, printer)))
    });
    Ok(stream::iter([Ok(Bytes::from(first))]).chain(rest))
}

impl ExportPrinter {
    async fn next_lines(&mut self) -> Result<Option<Bytes>, ExportAbort> {
        if self.has_ended {
            return Ok(None);
        }
        let mut out = Vec::new();
        let database = self.app.database()?;
        match database
            .export_page(&mut self.extract, &mut self.export)
            .await?
        {
            Some(page) => self.print_page(page, &mut out)?,
            None if !self.erasures.is_empty() => {
                let first = self.erasures.len().saturating_sub(ERASURES_A_LINE);
                let notes = self.erasures.drain(first..).map(|it| it.to_string());
                ExportNotice::Erasures(notes.collect()).write(&mut out);
            }
            None if self.rulings.is_empty() => {
                ExportNotice::End(self.counts).write(&mut out);
                self.has_ended = true;
            }
            None => self.print_rulings(self.rulings.len().min(RULINGS_AT_ONCE), &mut out),
        }
        Ok(Some(out.into()))
    }

    fn print_page(&mut self, page: SnapshotPage, out: &mut Vec<u8>) -> Result<(), ExportAbort> {
        if let (WhatOfDamage::Refuse, Some(id)) = (self.damage, page.damaged.first()) {
            return Err(ExportAbort::of_damage(format!("the record {id}")));
        }
        self.counts.damaged += page.damaged.len() as u64;
        for record in page.records {
            let is_due = |(after, _): &(Stamp, _)| *after < record.received_at;
            self.print_rulings(self.rulings.partition_point(is_due), out);
            write_envelope(&record.envelope, out);
            out.push(b'\n');
            self.counts.records += 1;
        }
        Ok(())
    }

    fn print_rulings(&mut self, count: usize, out: &mut Vec<u8>) {
        for (_, ruling) in self.rulings.drain(..count) {
            ExportNotice::Ruling(ruling).write(out);
            self.counts.rulings += 1;
        }
    }
}

/// Sorts the rulings in force by their place in the export. A curator's retirements precede her
/// present appointment, since a retirement ends all appointments.
fn placed(authorities: CurrentAuthorities) -> VecDeque<(Stamp, DatedRuling)> {
    let place = |time: Option<&String>| time.and_then(|it| it.parse().ok()).unwrap_or(Stamp::MAX);
    let retired = authorities.retired.into_iter();
    let retired = retired.map(|ruling| (place(ruling.retired_after.as_ref()), ruling));
    let others = [authorities.curators, authorities.tiers, authorities.agents];
    let others = others.into_iter().flatten();
    let others = others.map(|ruling| (place(ruling.blocked_after.as_ref()), ruling));
    let mut all = Vec::from_iter(retired.chain(others));
    all.sort_by_key(|(after, _)| *after);
    all.into()
}

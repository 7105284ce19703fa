//! The export of one node's own records.

use super::{ExportAbort, WhatOfDamage};
use crate::database::ExportPage;
use crate::problem::RequestFault;
use crate::routes::App;
use api_types::json::write_envelope;
use axum::body::Bytes;
use futures_util::{Stream, stream};

/// How many records are read at once.
const STRETCH: usize = 256;

/// The next step of an export, with the number of damaged log ranges so far.
enum ExportStep {
    Print(ExportPage, usize),
    End(usize),
}

/// Reads the first page, and returns the lines of all pages.
pub(super) async fn lines(
    app: App,
    damage: WhatOfDamage,
) -> Result<impl Stream<Item = Result<Bytes, ExportAbort>>, RequestFault> {
    let mut extract = app.database()?.exports()?;
    let first = app.database()?.export(&mut extract, None, STRETCH).await?;
    let step = move |(next, mut extract)| {
        let app = app.clone();
        async move {
            let (stretch, damaged) = match next {
                ExportStep::Print(stretch, damaged) => (stretch, damaged),
                ExportStep::End(0) => return Ok(None),
                ExportStep::End(damaged) => {
                    let what = format!("{damaged} regions of the log");
                    return Err(ExportAbort::of_damage(what));
                }
            };
            let damaged = match damage {
                WhatOfDamage::Refuse => damaged + stretch.damaged,
                WhatOfDamage::Skip => 0,
            };
            let following = match stretch.next {
                Some(next) => {
                    let next = app
                        .database()?
                        .export(&mut extract, Some(next), STRETCH)
                        .await?;
                    ExportStep::Print(next, damaged)
                }
                None => ExportStep::End(damaged),
            };
            Ok(Some((printed(&stretch), (following, extract))))
        }
    };
    Ok(stream::try_unfold(
        (ExportStep::Print(first, 0), extract),
        step,
    ))
}

fn printed(stretch: &ExportPage) -> Bytes {
    let mut out = Vec::with_capacity(stretch.envelopes.len() * 1024);
    for envelope in &stretch.envelopes {
        write_envelope(envelope, &mut out);
        out.push(b'\n');
    }
    out.into()
}

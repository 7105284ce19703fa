//! Turns the pages of a table into the bytes of a file.

use super::delivery::{FileStream, HELD_BYTES_FULL};
use crate::database::{ReadError, TablePage, TablePlan};
use crate::problem::RequestFault;
use crate::query::refuse;
use crate::routes::App;
use axum::body::Bytes;
use futures_util::{StreamExt as _, stream};
use model::RefusalCode;
use std::io;
use std::num::NonZeroUsize;
use std::sync::Arc;
use tabular::{FileChunks, FileFormat, LayoutError, TableLayout};
use tokio::task::yield_now;

/// Approximate size of the largest page, once it is encoded.
const PAGE_BYTES_MAX: usize = 16 << 20;
/// Maximum number of cells on a page of CSV, where even an empty cell takes a byte.
const PAGE_CELLS_MAX: usize = 8 << 20;

/// A table whose time and columns are known.
pub(super) struct TableFile {
    pub(super) app: App,
    pub(super) plan: TablePlan,
    pub(super) layout: Arc<TableLayout>,
    pub(super) format: FileFormat,
}

/// Iterates over the pages of a table, up to the plan's row limit.
pub(super) struct TablePages {
    rest: Option<TablePlan>,
    page_rows_max: NonZeroUsize,
}

struct EncodingPass {
    app: App,
    pages: TablePages,
    chunks: Option<FileChunks>,
}

impl TableFile {
    /// Estimates the most memory that the download keeps while it waits for its client.
    pub(super) fn memory(&self) -> Result<usize, RequestFault> {
        let encoder = self.format.encoder_memory(&self.layout).map_err(refusal)?;
        let file = self.format.file_bytes(&self.layout);
        Ok(encoder + file.min(HELD_BYTES_FULL + PAGE_BYTES_MAX))
    }

    /// Starts to encode the file from its first byte.
    pub(super) fn pass(&self) -> Result<FileStream, RequestFault> {
        let page_rows_max = match self.format {
            FileFormat::Csv { .. } => NonZeroUsize::new(PAGE_CELLS_MAX / self.layout.columns.len()),
            FileFormat::Parquet => None,
        };
        let pass = EncodingPass {
            app: self.app.clone(),
            pages: TablePages::new(
                self.plan.clone(),
                page_rows_max.unwrap_or(NonZeroUsize::MAX),
            ),
            chunks: Some(FileChunks::new(Arc::clone(&self.layout), self.format).map_err(fault)?),
        };
        Ok(stream::try_unfold(Box::new(pass), EncodingPass::next).boxed())
    }
}

impl TablePages {
    pub(super) fn new(plan: TablePlan, page_rows_max: NonZeroUsize) -> Self {
        Self {
            rest: Some(plan),
            page_rows_max,
        }
    }

    pub(super) async fn next(&mut self, app: &App) -> Result<Option<TablePage>, RequestFault> {
        let Some(mut plan) = self.rest.take() else {
            return Ok(None);
        };
        let mut asked = plan.clone();
        asked.terms.limit = plan.terms.limit.min(self.page_rows_max);
        let mut page = app.database()?.table(asked).await?;
        let left = NonZeroUsize::new(plan.terms.limit.get().saturating_sub(page.rows.len()));
        if let Some((limit, after)) = left.zip(page.next.take()) {
            plan.terms.limit = limit;
            plan.terms.as_of = Some(page.reading.page.as_of);
            plan.after = Some(after);
            self.rest = Some(plan);
        }
        Ok(Some(page))
    }
}

impl EncodingPass {
    async fn next(mut self: Box<Self>) -> Result<Option<(Bytes, Box<Self>)>, RequestFault> {
        let Some(chunks) = self.chunks.take() else {
            return Ok(None);
        };
        let _turn = self.app.responses.page_turn(self.app.client().key).await?;
        let bytes = match self.pages.next(&self.app).await? {
            Some(page) => self.chunks.insert(chunks).push(&page.rows, yield_now).await,
            None => chunks.finish(yield_now).await,
        };
        Ok(Some((bytes.map_err(fault)?.into(), self)))
    }
}

/// Tells the client why its rows cannot be written as a file.
pub(super) fn refusal(error: LayoutError) -> RequestFault {
    match error {
        LayoutError::TooWide => refuse(
            RefusalCode::MissingField,
            "columns",
            "at most 16,000 columns",
        ),
        LayoutError::TooLarge => refuse(
            RefusalCode::TooLarge,
            "columns",
            "fewer columns or rows, or CSV: the table is too wide and long for one Parquet file",
        ),
        LayoutError::Changed => RequestFault::Read(ReadError::NotReady {
            what: error.to_string(),
        }),
    }
}

fn fault(error: io::Error) -> RequestFault {
    match error.downcast() {
        Ok(misfit) => refusal(misfit),
        Err(error) => {
            tracing::error!(%error, "a table file could not be encoded");
            RequestFault::Internal
        }
    }
}

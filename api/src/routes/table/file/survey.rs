//! The first pass over the rows of a file: it pins their time, and finds their columns and gaps.

use super::pass::{TablePages, refusal};
use crate::database::{ReadError, TablePlan, TableReading};
use crate::problem::RequestFault;
use crate::query::TableRequest;
use crate::routes::App;
use crate::routes::audit::note;
use crate::routes::served::Requester;
use crate::routes::table::audited;
use api_types::answer::TableMeta;
use model::table::TableColumn;
use model::{InputRefusal, RefusalCode};
use std::num::NonZeroUsize;
use tabular::{FoundColumns, TableLayout};

/// Everything that must be known before the first byte of a file.
pub(super) struct TableSurvey {
    /// The plan for the file's rows, with `as_of` set.
    pub(super) plan: TablePlan,
    pub(super) layout: TableLayout,
    pub(super) meta: TableMeta,
}

impl TableSurvey {
    /// Reads all rows of the request, and notes it in the audit log.
    pub(super) async fn of(
        app: &App,
        who: Requester,
        route: &'static str,
        request: &TableRequest,
    ) -> Result<Self, RequestFault> {
        let mut plan = request.plan.clone();
        if request.parameters.text("limit").is_none() {
            plan.terms.limit = NonZeroUsize::MAX;
        }
        let scanned = find_columns(app, plan.clone(), |reading| {
            plan.terms.as_of = Some(reading.page.as_of);
            let (question, facts) = audited(route, request, reading);
            note(app, who, &question, facts, Vec::new());
        });
        let (mut found, meta) = scanned.await?;
        if meta.has_unfinished_merge() && request.plan.terms.as_of.is_none() {
            return Err(unfinished_merge());
        }
        if found.units().next().is_none() {
            check_conditions(&plan, &meta.absent)?;
        }
        let mut absent = meta.absent.clone();
        // Types come from values, so a file without rows borrows those of the unfiltered table.
        if found.is_empty()
            && let Some(mut unfiltered) = request.unfiltered()
        {
            unfiltered.terms.as_of = plan.terms.as_of;
            unfiltered.terms.limit = NonZeroUsize::MAX;
            match find_columns(app, unfiltered, |_| ()).await {
                Ok((all, meta)) => (found, absent) = (all.without_rows(), meta.absent),
                // The unfiltered table is too large for a file, which is no fault of this request.
                Err(RequestFault::Parameter(_) | RequestFault::Read(ReadError::TooBroad(_))) => {}
                Err(fault) => return Err(fault),
            }
        }
        let wanted = plan.columns.iter().filter_map(TableColumn::predicate);
        let wanted = Vec::from_iter(wanted.map(ToString::to_string));
        Ok(Self {
            layout: found.into_layout(&wanted, &absent, plan.details),
            plan,
            meta,
        })
    }
}

async fn find_columns(
    app: &App,
    mut plan: TablePlan,
    on_first_page: impl FnOnce(&TableReading),
) -> Result<(FoundColumns, TableMeta), RequestFault> {
    // Without a limit, the order does not affect the set of columns.
    plan.skips_sorting = plan.terms.limit == NonZeroUsize::MAX;
    let mut pages = TablePages::new(plan, NonZeroUsize::MAX);
    let mut found = FoundColumns::default();
    let mut meta = TableMeta::default();
    let mut on_first_page = Some(on_first_page);
    loop {
        let _turn = app.responses.page_turn(app.client().key).await?;
        let Some(page) = pages.next(app).await? else {
            return Ok((found, meta));
        };
        if let Some(call) = on_first_page.take() {
            call(&page.reading);
        }
        for row in &page.rows {
            found.take(row).map_err(refusal)?;
        }
        meta.append(page.reading.into_meta(None));
    }
}

/// Refuses the present table during a merge, since programs that read files ignore their headers.
fn unfinished_merge() -> RequestFault {
    RequestFault::Parameter(InputRefusal::new(
        RefusalCode::MissingField,
        "as_of",
        "a time while a merge into this table is running or was interrupted; or try again once it \
         has finished",
    ))
}

/// Refuses a condition on a column without values, since an empty file cannot show a warning.
fn check_conditions(plan: &TablePlan, absent: &[String]) -> Result<(), RequestFault> {
    let mut tested = plan
        .conditions
        .iter()
        .filter_map(|it| it.column.predicate());
    match tested.find(|name| absent.iter().any(|it| it == name.as_str())) {
        Some(name) => Err(RequestFault::Parameter(InputRefusal::new(
            RefusalCode::UnknownValue,
            "where",
            format!("a column of the table: no value holds for “{name}”"),
        ))),
        None => Ok(()),
    }
}

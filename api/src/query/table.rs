//! The parameters of the resolved table.

use super::cursor::{TABLE_VERSION, parsed, printed};
use super::{
    QueryDigest, QueryParameters, RowCountQuery, TableFileQuery, TableQuery, limit_within,
    named_lens, plan, refuse, selection,
};
use crate::database::{TablePlan, ValidAt};
use crate::problem::RequestFault;
use model::table::{parse_columns, parse_conditions, parse_order};
use model::{RefusalCode, Stamp};
use tabular::CellDetails;

const ROWS_DEFAULT: usize = 100;

/// A plan, and the parameters that it was read from.
#[derive(Debug)]
pub(crate) struct TableRequest {
    pub(crate) plan: TablePlan,
    pub(crate) parameters: QueryParameters,
}

impl TableRequest {
    /// The cursor for the rows after a place.
    pub(crate) fn cursor(&self, as_of: Stamp, place: &[u8]) -> String {
        printed(TABLE_VERSION, as_of, &digest(&self.parameters), place)
    }
}

/// Reads the query string of a route that takes these parameters.
pub(crate) fn table(query: Option<String>, names: &[&str]) -> Result<TableRequest, RequestFault> {
    let parameters = QueryParameters::parse(query.as_deref(), names)?;
    let lens = named_lens(&parameters)?;
    if lens.is_some_and(|lens| !lens.rule.picks_winner()) {
        return Err(refuse(
            RefusalCode::UnknownValue,
            "lens",
            "a lens that picks a winner",
        ));
    }
    // What a query does by default must be asked of a table.
    let is_now = parameters.text("valid_at") == Some("now");
    let mut terms = plan(
        &parameters.without(if is_now { &["valid_at"] } else { &[] }),
        lens,
        limit_within(&parameters, ROWS_DEFAULT, usize::MAX)?,
    )?;
    terms.selection = selection(&parameters)?;
    // The table is the merged one, and has all periods.
    terms.selection.follow_aliases |= parameters.text("aliases").is_none();
    if matches!(terms.valid_at, ValidAt::AsOf | ValidAt::Any) && !is_now {
        terms.valid_at = ValidAt::Each;
    }
    let cursor =
        |text| parsed(TABLE_VERSION, text, &digest(&parameters)).ok_or(RequestFault::Cursor);
    let (as_of, after) = parameters.text("cursor").map(cursor).transpose()?.unzip();
    terms.as_of = as_of.or(terms.as_of);
    let columns = |name| {
        parameters
            .field(name, |text| parse_columns(name, text))
            .map(Option::unwrap_or_default)
    };
    let mut group = columns("group")?;
    if group.len() > 1 {
        return Err(refuse(RefusalCode::TooLarge, "group", "one column"));
    }
    let plan = TablePlan {
        terms,
        columns: columns("columns")?,
        conditions: parameters
            .field("where", parse_conditions)?
            .unwrap_or_default(),
        order: parameters.field("order", parse_order)?.unwrap_or_default(),
        counted_by: group.pop(),
        details: CellDetails {
            marks: parameters.is_wanted("marks")?,
            sources: parameters.is_wanted("sources")?,
        },
        after,
        query: query.unwrap_or_default(),
    };
    Ok(TableRequest { plan, parameters })
}

/// Reads [`TablePlan::query`] at an owner; `None` if it is of a later release.
pub fn relayed_table(query: String) -> Option<TablePlan> {
    let names = [
        TableQuery::NAMES,
        TableFileQuery::NAMES,
        RowCountQuery::NAMES,
    ]
    .concat();
    table(Some(query), &names).ok().map(|request| request.plan)
}

fn digest(parameters: &QueryParameters) -> QueryDigest {
    QueryDigest::of(
        "table",
        &parameters.sorted_without(&["limit", "consistency", "cursor"]),
    )
}

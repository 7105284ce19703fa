//! The parameters of the resolved table.

use super::clock::{NOW, ZONE, names_day, user_clock};
use super::cursor::{TABLE_VERSION, parsed, printed};
use super::parameters::decoded;
use super::past::only_claimed;
use super::{
    ChangeCountQuery, DecisionsQuery, QueryDigest, QueryParameters, ReviewQuery, RowCountQuery,
    StatementsQuery, TableFileQuery, TableQuery, declared, filter, limit_within, named_lens, plan,
    refuse, selection,
};
use crate::database::{ReviewPlan, TablePlan, TableProduct, ValidAt};
use crate::problem::RequestFault;
use api_types::answer::StatementList;
use api_types::time;
use model::lens::Rule;
use model::table::{ColumnCondition, TableColumn, parse_columns, parse_conditions, parse_order};
use model::{AgentId, InputRefusal, RefusalCode, Stamp};
use tabular::CellDetails;

const ROWS_DEFAULT: usize = 100;
/// The default number of questions that a review draws.
const QUESTIONS_DEFAULT: usize = 10;
const QUESTIONS_MAX: usize = 1_000;
/// The most decisions on a page.
const DECISIONS_MAX: usize = 1_000;
/// The prefix of [`TablePlan::query`] in a plan for statements. A plan for rows has no prefix.
const STATEMENTS: &str = "statements?";
const CHANGE_COUNTS: &str = "changes?";

/// A table plan, and the parameters that it was parsed from.
#[derive(Debug)]
pub(crate) struct TableRequest {
    pub(crate) plan: TablePlan,
    pub(crate) parameters: QueryParameters,
}

impl TableRequest {
    /// Encodes the cursor for the rows after the position `place`.
    pub(crate) fn cursor(&self, as_of: Stamp, place: &[u8]) -> String {
        printed(TABLE_VERSION, as_of, &digest(&self.parameters), place)
    }

    /// Returns the plan of a table file without `where` and `valid_at`; `None` if it has neither.
    pub(crate) fn unfiltered(&self) -> Option<TablePlan> {
        let query = only_parameters(&self.plan.query, |name| {
            !["where", "valid_at"].contains(&name)
        });
        let query = Some(query).filter(|it| *it != self.plan.query)?;
        Some(table(Some(query), TableFileQuery::NAMES).ok()?.plan)
    }
}

/// Parses the query string of a table route that accepts the parameters in `names`.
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
    // A table needs `valid_at=now` for the behaviour that is a query's default.
    let is_now = parameters
        .text(declared::VALID_AT)
        .is_some_and(|it| it.eq_ignore_ascii_case("now"));
    // Without `now`, as in a change stream, a relative word follows the time of each read.
    let moving = (parameters.text(declared::VALID_AT))
        .filter(|it| !is_now && time::is_relative(it) && parameters.text(NOW).is_none());
    let mut terms = plan(
        &parameters.without(if is_now || moving.is_some() {
            &["valid_at"]
        } else {
            &[]
        }),
        lens,
        limit_within(&parameters, ROWS_DEFAULT, usize::MAX)?,
    )?;
    terms.selection = selection(&parameters)?;
    // By default, a table follows aliases and includes all periods.
    terms.selection.follow_aliases |= parameters.text(declared::ALIASES).is_none();
    if matches!(terms.valid_at, ValidAt::AsOf | ValidAt::Any) && !is_now {
        terms.valid_at = ValidAt::Each;
    }
    let cursor =
        |text| parsed(TABLE_VERSION, text, &digest(&parameters)).ok_or(RequestFault::Cursor);
    let (as_of, after) = parameters
        .text(declared::CURSOR)
        .map(cursor)
        .transpose()?
        .unzip();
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
    let mut plan = TablePlan {
        terms,
        zone: user_clock(&parameters)?.zone,
        moving_valid_at: moving.map(str::to_owned),
        product: TableProduct::Rows,
        columns: columns("columns")?,
        conditions: parameters
            .field(declared::WHERE, parse_conditions)?
            .unwrap_or_default(),
        order: parameters
            .field(declared::ORDER, parse_order)?
            .unwrap_or_default(),
        skips_sorting: false,
        counted_by: group.pop(),
        details: CellDetails {
            marks: parameters.is_wanted(declared::MARKS)?,
            sources: parameters.is_wanted(declared::SOURCES)?,
        },
        after,
        query: query.unwrap_or_default(),
    };
    plan.conditions.iter().try_for_each(must_suit_period)?;
    // An owner of an earlier release would compare words and periods as texts. It declines a query
    // with a zone, and the coordinator then resolves that owner's rows.
    let needs_dates = plan.conditions.iter().any(|it| {
        it.ordering_word().is_some()
            || (it.column == TableColumn::Period && !it.operands().is_empty())
    });
    if parameters.text(ZONE).is_none() && (needs_dates || names_day(&parameters, "where")) {
        plan.query.extend(["&", ZONE, "=UTC"]);
    }
    Ok(TableRequest { plan, parameters })
}

/// Refuses a condition such as `period < soon`, which would compare the spelling of labels.
fn must_suit_period(condition: &ColumnCondition) -> Result<(), RequestFault> {
    let is_no_date = |word: &str| !dates::is_relative(word) && !word.contains(char::is_numeric);
    if condition.column == TableColumn::Period && condition.ordering_word().is_some_and(is_no_date)
    {
        let expected = "a date such as 2023 or `today`, to compare with “period”";
        let refusal = InputRefusal::new(RefusalCode::UnknownValue, "where", expected);
        return Err(RequestFault::Parameter(refusal));
    }
    Ok(())
}

/// Reads the query string of `GET /v1/statements`.
pub(crate) fn statements(query: Option<String>) -> Result<TableRequest, RequestFault> {
    let mut request = table(query, StatementsQuery::NAMES)?;
    let plan = &mut request.plan;
    plan.product = TableProduct::Statements {
        authors: listed_authors(&request.parameters)?,
        has_values: request.parameters.is_wanted(declared::VALUES)?,
        table: (request.parameters).value(declared::TABLE, model::hex::parse)?,
    };
    plan.terms.lens = Some(Rule::None.into());
    plan.terms.selection.follow_aliases = false;
    plan.query.insert_str(0, STATEMENTS);
    Ok(request)
}

/// Reads the parameters `agent` and `agents`. Returns the authors that either names, or `None` if
/// both are absent.
fn listed_authors(parameters: &QueryParameters) -> Result<Option<Vec<AgentId>>, RequestFault> {
    let keys = |text: &str| {
        let keys: Vec<_> = text
            .split(',')
            .map(AgentId::from_hex)
            .collect::<Option<_>>()?;
        (keys.len() <= StatementList::AGENTS_MAX).then_some(keys)
    };
    let mut authors = parameters.value(declared::AGENTS, keys)?;
    if let Some(agent) = filter(parameters)?.agent {
        authors.get_or_insert_default().push(agent);
    }
    Ok(authors)
}

/// Reads the query string of `GET /v1/changes/count`.
pub(crate) fn change_counts(query: Option<String>) -> Result<TableRequest, RequestFault> {
    let mut request = table(query, ChangeCountQuery::NAMES)?;
    let parameters = &request.parameters;
    let missing = || {
        refuse(
            RefusalCode::MissingField,
            "from",
            "the earlier time to compare with",
        )
    };
    let from = parameters.time(declared::FROM, time::as_of)?;
    request.plan.product = TableProduct::ChangeCounts {
        from: from.ok_or_else(missing)?,
        only_claimed: only_claimed(parameters)?,
    };
    request.plan.query.insert_str(0, CHANGE_COUNTS);
    Ok(request)
}

/// Reads the query string of `GET /v1/review`.
pub(crate) fn review(query: Option<&str>) -> Result<(ReviewPlan, QueryParameters), RequestFault> {
    let parameters = QueryParameters::parse(query, ReviewQuery::NAMES)?;
    let count = |text: &str| text.parse().ok().filter(|count| *count <= QUESTIONS_MAX);
    let questions = parameters.value(declared::QUESTIONS, count)?;
    let seed = parameters.value(declared::SEED, |it| it.parse().ok())?;
    let plan = ReviewPlan {
        table: marked_table(query)?.plan,
        seed: seed.unwrap_or_default(),
        questions: questions.unwrap_or(QUESTIONS_DEFAULT),
        proposes: parameters.is_wanted(declared::PROPOSALS)?,
    };
    Ok((plan, parameters))
}

/// Reads the query string of `GET /v1/decisions`.
pub(crate) fn decisions(query: Option<&str>) -> Result<TableRequest, RequestFault> {
    let parameters = QueryParameters::parse(query, DecisionsQuery::NAMES)?;
    let mut request = marked_table(query)?;
    request.plan.terms.limit = limit_within(&parameters, ROWS_DEFAULT, DECISIONS_MAX)?;
    Ok(request)
}

/// Builds a table request with `marks=true`, ignoring parameters that tables do not accept.
fn marked_table(query: Option<&str>) -> Result<TableRequest, RequestFault> {
    let query = only_parameters(query.unwrap_or_default(), |name| {
        TableQuery::NAMES.contains(&name)
    });
    table(Some(query + "&marks=true"), TableQuery::NAMES)
}

/// Filters a query string by the decoded names of its parameters.
fn only_parameters(query: &str, keeps: impl Fn(&str) -> bool) -> String {
    let is_kept = |pair: &&str| {
        let name = pair.split('=').next().and_then(decoded);
        name.is_some_and(|name| keeps(&name))
    };
    Vec::from_iter(query.split('&').filter(is_kept)).join("&")
}

/// Parses a forwarded [`TablePlan::query`] on an owner; `None` if it needs a later release.
pub fn relayed_table(query: String) -> Option<TablePlan> {
    if let Some(query) = query.strip_prefix(STATEMENTS) {
        return Some(statements(Some(query.to_owned())).ok()?.plan);
    }
    if let Some(query) = query.strip_prefix(CHANGE_COUNTS) {
        return Some(change_counts(Some(query.to_owned())).ok()?.plan);
    }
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
        &parameters.sorted_without(&[declared::LIMIT, declared::CONSISTENCY, declared::CURSOR]),
    )
}

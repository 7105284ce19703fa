//! The cells of a table, and the claims behind them.

use crate::read::page::gather_for_answers;
use crate::read::view::ReadView;
use api::database::{QueryPlan, ReadError, ValidAt};
use api_types::answer::{ResolvedCell, ResolvedRow, ShownPeriod};
use futures_util::future::try_join_all;
use model::Question;
use model::record::{Predicate, Subject, Validity};
use model::review::ReviewedQuestion;
use resolve::lens_context::ClaimContext;
use resolve::plan::WantedClaims;
use resolve::question::LoadedQuestion;
use std::collections::BTreeSet;
use std::sync::Arc;

/// How many cells are gathered at once.
const CELLS_IN_FLIGHT_MAX: usize = 32;

/// One cell of a table: a subject and a predicate in one period.
#[derive(Clone, Debug)]
pub(super) struct TableCell {
    pub(super) subject: String,
    pub(super) predicate: String,
    pub(super) period: Option<ShownPeriod>,
}

/// A cell borrowed from a row, with its subject, predicate and period.
#[derive(Clone, Copy)]
pub(super) struct RowCell<'r> {
    subject: &'r str,
    pub(super) predicate: &'r str,
    period: Option<&'r ShownPeriod>,
    pub(super) resolved: &'r ResolvedCell,
}

/// Lists the cells of a table's rows. A cell without a period is listed once, however many rows
/// repeat it.
#[derive(Default)]
pub(super) struct DistinctCells {
    subject: String,
    /// The predicates of the cells without a period that were listed for `subject`.
    undated: BTreeSet<String>,
}

impl DistinctCells {
    /// Iterates over the cells of the next rows, which may continue the previous subject.
    pub(super) fn of<'r>(&mut self, rows: &'r [ResolvedRow]) -> impl Iterator<Item = RowCell<'r>> {
        let cells = rows.iter().flat_map(|row| {
            row.cells.iter().map(|(predicate, resolved)| RowCell {
                subject: &row.subject,
                predicate,
                period: row.period.as_ref().filter(|_| !resolved.undated),
                resolved,
            })
        });
        cells.filter(move |cell| {
            if self.subject != cell.subject {
                cell.subject.clone_into(&mut self.subject);
                self.undated.clear();
            }
            cell.period.is_some() || self.undated.insert(cell.predicate.to_owned())
        })
    }
}

impl<'r> RowCell<'r> {
    /// Returns the cell's unique key: subject, predicate, valid time and period label.
    pub(super) fn name(self) -> [&'r str; 4] {
        let period = self.period.map(|it| [&*it.valid_at, &*it.label]);
        let [moment, label] = period.unwrap_or_default();
        [self.subject, self.predicate, moment, label]
    }
}

impl TableCell {
    pub(super) fn validity(&self) -> Validity {
        let period = self.period.as_ref().and_then(ShownPeriod::validity);
        period.unwrap_or_default()
    }

    /// Prepares the cell's question for review, within the cell's period.
    pub(super) fn reviewed<'q>(&self, question: &'q LoadedQuestion<'_>) -> ReviewedQuestion<'q> {
        ReviewedQuestion::new(
            &question.claims,
            &question.context,
            question.how(),
            self.validity(),
        )
    }
}

impl From<RowCell<'_>> for TableCell {
    fn from(cell: RowCell<'_>) -> Self {
        Self {
            subject: cell.subject.to_owned(),
            predicate: cell.predicate.to_owned(),
            period: cell.period.cloned(),
        }
    }
}

/// Receives table cells one by one, on a blocking thread.
pub(super) trait CellObserver: Send + 'static {
    /// Receives one cell, with its question loaded at a valid time within the cell's period.
    fn take(&mut self, cell: &TableCell, question: &LoadedQuestion<'_>, sources: &ClaimContext<'_>);
}

/// Loads `cells` with their table's query options, passes them to `observer` in order, and returns
/// the observer. Skips cells with too many claims to read in full.
pub(super) async fn observe_cells<Observer: CellObserver>(
    view: &ReadView,
    terms: &QueryPlan,
    cells: &[&TableCell],
    mut observer: Observer,
) -> Result<Observer, ReadError> {
    for cells in cells.chunks(CELLS_IN_FLIGHT_MAX) {
        let gather = async |cell: &TableCell| {
            let mut plan = plan_for(cell, terms).ok_or(ReadError::Fault)?;
            let page = gather_for_answers(view, &mut plan, WantedClaims::ThatCount);
            let page = Box::pin(page).await?;
            Ok::<_, ReadError>((cell.clone(), plan, page))
        };
        let gathered = try_join_all(Vec::from_iter(cells.iter().map(|it| gather(it)))).await?;
        let shown = view.read_store(move |reader, caches| {
            for (cell, plan, gathered) in &gathered {
                let (standing, as_of) = (Arc::clone(&gathered.standing), gathered.page.as_of);
                let sources = ClaimContext::new(reader, caches, standing, as_of);
                let mut sources = sources.following(&gathered.aliases);
                let mut terms = plan.terms(as_of);
                terms.valid_at = cell.validity().moment().or(Some(as_of.into()));
                if let Some(found) = gathered.found.first().filter(|it| it.left_out == 0)
                    && let Some(question) = LoadedQuestion::load(plan, terms, found, &mut sources)?
                {
                    observer.take(cell, &question, &sources);
                }
            }
            Ok(observer)
        });
        observer = shown.await?;
    }
    Ok(observer)
}

fn plan_for(cell: &TableCell, terms: &QueryPlan) -> Option<QueryPlan> {
    let question = Question {
        subject: Subject::new(&cell.subject).ok()?,
        predicate: Predicate::new(&cell.predicate).ok()?,
    };
    Some(QueryPlan {
        valid_at: ValidAt::Each,
        reads_votes: true,
        ..terms.on(&question)
    })
}

//! The rows of consecutive subjects, and the terms under which they are resolved.

use crate::read::curation::aliases::FollowedAliases;
use crate::read::gather::ClaimGatherer;
use crate::read::scan::ReadCaches;
use crate::read::scan::companions::CompanionFinder;
use api::database::{QueryPlan, ReadError, TableGap, TablePlan, TableProduct, ValidAt};
use api_types::answer::{ChangeCounts, ListedStatement, ResolvedCell, ResolvedRow};
use model::Stamp;
use model::lens::{AuthorStanding, ClaimValue};
use model::record::Predicate;
use model::table::{CellView, TableColumn};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use storage::store::StoreReader;

/// About what JSON adds to a row, a cell, or an item of a list.
const FRAMING_BYTES: usize = 16;

/// A plan, with all that follows from its time.
#[derive(Clone, Debug)]
pub(super) struct TableTask {
    pub(super) plan: TablePlan,
    pub(super) as_of: Stamp,
    pub(super) standing: Arc<AuthorStanding>,
    /// The time with which answers are compared, if they are, and the standing then.
    pub(super) earlier: Option<(Stamp, Arc<AuthorStanding>)>,
    pub(super) aliases: FollowedAliases,
    /// The names by which the plan calls each predicate, by its preferred one.
    pub(super) names: BTreeMap<Predicate, BTreeSet<Predicate>>,
    /// Those that only its order has. They get cells in the rows of the others, and make none.
    pub(super) only_sorting: BTreeSet<Predicate>,
    /// Whether rows have all predicates, and not just those that the plan names.
    pub(super) shows_all: bool,
    /// Whether the predicates that the plan does not name are read, too.
    pub(super) reads_all: bool,
}

/// What some homes have on consecutive subjects. Nodes send it as JSON.
#[derive(Debug, Default, Serialize, Deserialize)]
pub(crate) struct TableStretch {
    /// Those that meet the conditions, by subject and period.
    pub(crate) rows: Vec<ResolvedRow>,
    /// By subject.
    pub(super) statements: Vec<ListedStatement>,
    /// The subjects whose answers changed.
    pub(super) changes: Vec<(String, ChangeCounts)>,
    /// Each with its subject.
    pub(super) gaps: Vec<(String, TableGap)>,
    /// The predicates of the plan for which a value was met.
    pub(super) present: BTreeSet<String>,
    /// Its last subject, if more may follow.
    pub(super) end: Option<String>,
    /// When a row may change, or come, by the mere passing of time.
    pub(super) expires_ms: Option<u64>,
}

impl TableTask {
    pub(super) async fn new(
        gatherer: &ClaimGatherer,
        mut plan: TablePlan,
        as_of: Stamp,
    ) -> Result<Self, ReadError> {
        plan.terms.as_of = Some(as_of);
        let selection = &plan.terms.selection;
        let aliases = match selection.follow_aliases {
            true => gatherer.aliases_within(&selection.within, as_of).await?,
            false => FollowedAliases::none(&selection.within),
        };
        for condition in &mut plan.conditions {
            plan.details.marks |= condition.asks_for_contests();
            condition.follow_aliases(|subject| match aliases.sees(subject) {
                true => aliases.subjects(subject),
                false => vec![subject.clone()],
            });
        }
        let mut names = BTreeMap::<_, BTreeSet<_>>::new();
        for name in plan.predicates() {
            names
                .entry(aliases.preferred(name).clone())
                .or_default()
                .insert(name.clone());
        }
        // A row that lacks all named predicates shows only by the others.
        let wants_empty_cells = plan.conditions.iter().any(|it| {
            it.column.predicate().is_some() && it.is_met(&CellView::default()) == Some(true)
        });
        let tested = plan.conditions.iter().map(|it| &it.column);
        let chosen = plan.columns.iter().chain(tested).chain(&plan.counted_by);
        let chosen: BTreeSet<_> = chosen.filter_map(TableColumn::predicate).collect();
        let shows_all = plan.columns.is_empty() || chosen.is_empty();
        let only_sorting: BTreeSet<_> = plan
            .predicates()
            .filter(|name| !(shows_all || chosen.contains(name)))
            .cloned()
            .collect();
        let earlier = match plan.product {
            TableProduct::ChangeCounts { from, .. } => Some(from.min(as_of)),
            TableProduct::Rows | TableProduct::Statements { .. } => None,
        };
        Ok(Self {
            earlier: earlier.map(|from| (from, gatherer.node.standing(from))),
            only_sorting,
            shows_all,
            reads_all: shows_all || wants_empty_cells,
            plan,
            as_of,
            standing: gatherer.node.standing(as_of),
            aliases,
            names,
        })
    }

    /// Whether the claims with a predicate are needed.
    pub(super) fn reads(&self, predicate: &Predicate) -> bool {
        self.reads_all || self.names.contains_key(self.aliases.preferred(predicate))
    }

    /// What is scanned. The claims of other periods tell when a present row expires.
    pub(super) fn scanned_terms(&self) -> QueryPlan {
        let mut terms = self.plan.terms.clone();
        if terms.valid_at == ValidAt::AsOf {
            terms.valid_at = ValidAt::Each;
        }
        terms
    }

    /// One for each time as of which it resolves questions, the latest last.
    pub(super) fn companion_finders<'a>(
        &'a self,
        reader: &'a StoreReader,
        caches: &'a ReadCaches,
    ) -> Vec<CompanionFinder<'a>> {
        if matches!(self.plan.product, TableProduct::Statements { .. }) {
            return Vec::new();
        }
        let earlier = self.earlier.iter().map(|(from, it)| (*from, it));
        let times = earlier.chain([(self.as_of, &self.standing)]);
        Vec::from_iter(times.map(|(as_of, standing)| {
            CompanionFinder::new(reader, caches, standing, as_of).under(&self.aliases, &[])
        }))
    }

    /// Drops the cells that only conditions and orders needed.
    pub(super) fn keep_shown_columns(&self, rows: &mut [ResolvedRow]) {
        let columns = &self.plan.columns;
        let shown: BTreeSet<_> = columns
            .iter()
            .filter_map(|it| Some(it.predicate()?.as_str()))
            .collect();
        for row in rows.iter_mut().filter(|_| !columns.is_empty()) {
            row.cells.retain(|name, _| shown.contains(name.as_str()));
        }
    }

    /// The same for a table in which the default lens of a question turns out to count votes.
    pub(super) fn with_votes(&self) -> Self {
        let mut task = self.clone();
        task.plan.terms.reads_votes = true;
        task
    }
}

impl TableStretch {
    /// Joins stretches of different subjects that begin together. It ends where the first one does.
    pub(super) fn merged(parts: Vec<Self>) -> Self {
        let mut all = Self::default();
        for part in parts {
            all.rows.extend(part.rows);
            all.statements.extend(part.statements);
            all.changes.extend(part.changes);
            all.gaps.extend(part.gaps);
            all.present.extend(part.present);
            all.expires_ms = all.expires_ms.into_iter().chain(part.expires_ms).min();
            all.end = all.end.into_iter().chain(part.end).min();
        }
        all.rows
            .sort_by(|one, other| one.subject.cmp(&other.subject));
        (all.statements).sort_by(|one, other| one.subject.cmp(&other.subject));
        if let Some(end) = all.end.clone() {
            all.end_with(end);
        }
        all
    }

    /// Leaves out the subjects after this one.
    pub(super) fn end_with(&mut self, end: String) {
        self.rows
            .truncate(self.rows.partition_point(|row| row.subject <= end));
        self.statements.retain(|it| it.subject <= end);
        self.changes.retain(|(subject, _)| *subject <= end);
        self.gaps.retain(|(subject, _)| *subject <= end);
        self.end = Some(end);
    }
}

/// About the length of a row as JSON.
pub(crate) fn row_bytes(row: &ResolvedRow) -> usize {
    let cell = |(name, cell): (&String, &ResolvedCell)| {
        let values = cell.quantities().map(|it| match it.value {
            ClaimValue::Text(text) | ClaimValue::Reference(text) => text.len(),
            ClaimValue::Number(_) | ClaimValue::Boolean(_) => it.unit.len(),
        });
        let parts = values
            .chain(cell.sources.iter().map(String::len))
            .chain([name.len()]);
        parts.map(|bytes| bytes + FRAMING_BYTES).sum::<usize>()
    };
    let period = row
        .period
        .as_ref()
        .map_or(0, |it| it.label.len() + 6 * FRAMING_BYTES);
    2 * FRAMING_BYTES + row.subject.len() + period + row.cells.iter().map(cell).sum::<usize>()
}

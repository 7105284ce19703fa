//! The rows of consecutive subjects, and the terms under which they are resolved.

use crate::read::view::ReadView;
use api::database::{QueryPlan, ReadError, TableGap, TablePlan, TableProduct, ValidAt};
use api_types::answer::{ChangeCounts, ListedStatement, ResolvedRow};
use model::Stamp;
use model::lens::{AuthorStanding, LensFeature};
use model::record::Predicate;
use model::table::{CellView, TableColumn};
use resolve::curation::aliases::FollowedAliases;
use resolve::plan::{ALL_STATEMENTS, TABLE_STATEMENTS, UnreadPart, may_skip_the_past};
use resolve::scan::ReadCaches;
use resolve::scan::companions::CompanionFinder;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use storage::store::StoreReader;

/// A table plan pinned to one `as_of`, with the aliases and standing at that time.
#[derive(Clone, Debug)]
pub(super) struct TableTask {
    pub(super) plan: TablePlan,
    pub(super) as_of: Stamp,
    pub(super) standing: Arc<AuthorStanding>,
    /// When counting changes, the earlier time and the standing at that time.
    pub(super) earlier: Option<(Stamp, Arc<AuthorStanding>)>,
    pub(super) aliases: FollowedAliases,
    /// Maps each preferred predicate to the names that the plan uses for it.
    pub(super) names: BTreeMap<Predicate, BTreeSet<Predicate>>,
    /// Predicates used only for sorting. They add cells to existing rows, but create no rows.
    pub(super) only_sorting: BTreeSet<Predicate>,
    /// Whether rows have all predicates, and not just those that the plan names.
    pub(super) shows_all: bool,
    /// Whether the predicates that the plan does not name are read, too.
    pub(super) reads_all: bool,
    /// Whether rows are only counted, so that they need just the cells that the plan names.
    pub(super) only_counts: bool,
    /// A stretch ends once it has this many rows of one subject.
    pub(super) subject_rows_max: usize,
}

/// Table results for a range of consecutive subjects in some partitions. Sent between nodes as
/// JSON.
#[derive(Debug, Default, Serialize, Deserialize)]
pub(crate) struct TableStretch {
    /// The rows that meet the conditions, sorted by subject and period.
    pub(crate) rows: Vec<ResolvedRow>,
    /// Authors' statements, sorted by subject.
    pub(super) statements: Vec<ListedStatement>,
    /// The subjects whose answers changed.
    pub(super) changes: Vec<(String, ChangeCounts)>,
    /// Problems that may make the result incomplete, each with its subject.
    pub(super) gaps: Vec<(String, TableGap)>,
    /// The plan's predicates for which at least one value was found.
    pub(super) present: BTreeSet<String>,
    /// The last subject of the range, or `None` if no more follow.
    pub(super) end: Option<String>,
    /// The earliest time at which a row may change or appear without any new record.
    pub(super) expires_ms: Option<u64>,
    /// The number of the first subject's rows that earlier stretches had.
    #[serde(skip)]
    pub(super) first_row: u32,
    /// If the subject `end` has more rows, the index of the next one. Nodes send each other only
    /// whole subjects.
    #[serde(skip)]
    pub(crate) next_row: Option<u32>,
}

impl TableTask {
    pub(super) async fn new(
        view: &ReadView,
        mut plan: TablePlan,
        as_of: Stamp,
    ) -> Result<Self, ReadError> {
        plan.terms.as_of = Some(as_of);
        plan.read_dates(as_of);
        let selection = &plan.terms.selection;
        let aliases = match selection.follow_aliases {
            true => view.aliases_within(&selection.within, as_of).await?,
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
        // A row that lacks all named predicates can only be found through its other ones.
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
            earlier: earlier.map(|from| (from, view.rulings(from))),
            only_sorting,
            shows_all,
            only_counts: false,
            subject_rows_max: usize::MAX,
            reads_all: shows_all || wants_empty_cells,
            plan,
            as_of,
            standing: view.rulings(as_of),
            aliases,
            names,
        })
    }

    /// Whether the claims with a predicate are needed.
    pub(super) fn reads(&self, predicate: &Predicate) -> bool {
        self.reads_all || self.names.contains_key(self.aliases.preferred(predicate))
    }

    /// The number of each author's newest statements that a listing of the node's own store takes.
    pub(super) fn listed_statements(&self) -> u32 {
        let earliest = self.earlier.as_ref().map_or(&self.standing, |(_, it)| it);
        let may_skip = match self.plan.product {
            TableProduct::Statements { table, .. } => table.is_some(),
            TableProduct::Rows | TableProduct::ChangeCounts { .. } => {
                may_skip_the_past(&self.plan.terms)
            }
        };
        match may_skip && !self.plan.terms.reads_past && earliest.has(LensFeature::RecentClaims) {
            true => TABLE_STATEMENTS,
            false => ALL_STATEMENTS,
        }
    }

    /// Like [`Self::listed_statements`], for a scan. A scan checks only what rows need.
    pub(super) fn scanned_statements(&self) -> u32 {
        match self.plan.product {
            TableProduct::Rows => self.listed_statements(),
            TableProduct::Statements { .. } | TableProduct::ChangeCounts { .. } => ALL_STATEMENTS,
        }
    }

    /// Whether the plan selects one subject, whose history only a listing by its owner can skip.
    pub(super) fn is_listed_by_its_owner(&self) -> bool {
        self.plan.terms.selection.subject.is_some()
            && self.listed_statements() != self.scanned_statements()
    }

    /// Returns the query plan for scans. A table of the present must learn when its rows expire.
    /// Recent statements show that; without them, all periods are read.
    pub(super) fn scanned_terms(&self) -> QueryPlan {
        let mut terms = self.plan.terms.clone();
        terms.reads_past = self.scanned_statements() == ALL_STATEMENTS;
        if terms.valid_at == ValidAt::AsOf && terms.reads_past {
            terms.valid_at = ValidAt::Each;
        }
        terms
    }

    /// Creates a companion finder for each `as_of` that the task resolves, earliest first.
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

    /// Drops the cells that were needed only for filtering and sorting.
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

    /// Returns a copy that also reads `part`.
    pub(super) fn reading(&self, part: UnreadPart) -> Self {
        let mut task = self.clone();
        part.add_to(&mut task.plan.terms);
        task
    }
}

impl TableStretch {
    /// Merges results for disjoint subjects that start at the same cursor, up to the earliest
    /// `end`.
    pub(super) fn merged(parts: Vec<Self>) -> Self {
        let mut all = Self {
            end: parts.iter().filter_map(|it| it.end.as_ref()).min().cloned(),
            ..Self::default()
        };
        for part in parts {
            all.rows.extend(part.rows);
            all.statements.extend(part.statements);
            all.changes.extend(part.changes);
            all.gaps.extend(part.gaps);
            all.present.extend(part.present);
            all.expires_ms = all.expires_ms.into_iter().chain(part.expires_ms).min();
            if part.end == all.end {
                all.next_row = all.next_row.or(part.next_row);
            }
        }
        all.rows
            .sort_by(|one, other| one.subject.cmp(&other.subject));
        (all.statements).sort_by(|one, other| one.subject.cmp(&other.subject));
        if let Some(end) = all.end.clone() {
            all.end_with(end);
        }
        all
    }

    /// Drops all subjects after `end`.
    pub(super) fn end_with(&mut self, end: String) {
        self.rows
            .truncate(self.rows.partition_point(|row| row.subject <= end));
        self.statements.retain(|it| it.subject <= end);
        self.changes.retain(|(subject, _)| *subject <= end);
        self.gaps.retain(|(subject, _)| *subject <= end);
        self.next_row.take_if(|_| self.end.as_ref() != Some(&end));
        self.end = Some(end);
    }
}

#[test]
fn a_merged_stretch_resumes_only_the_subject_that_it_ends_with() {
    let part = |end: &str, next_row| TableStretch {
        end: Some(end.to_owned()),
        next_row,
        ..TableStretch::default()
    };
    let resumed = |parts| TableStretch::merged(parts).next_row;
    assert_eq!(resumed(vec![part("b", Some(7)), part("a", None)]), None);
    assert_eq!(
        resumed(vec![part("b", Some(7)), part("a", Some(3))]),
        Some(3)
    );
    assert_eq!(resumed(vec![part("a", Some(3)), part("a", None)]), Some(3));
    assert_eq!(resumed(vec![part("a", None), part("a", Some(3))]), Some(3));
}

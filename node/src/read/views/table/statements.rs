//! Lists authors' latest statements on a subject, for comparison with a file or with other
//! subjects.

use crate::read::view::ReadView;
use crate::read::views::search::count_claims;
use api::database::{CountPlan, ReadError};
use api_types::access::SubjectScope;
use api_types::answer::{CellValue, ListedCell, ListedClaim, ListedStatement};
use model::editions::{CellStatement, DatedDigest, EditionId, TableCell};
use model::lens::StoredClaim;
use model::record::{Predicate, Subject};
use model::search::{ClaimSearch, CountedField, SubjectPart};
use model::{AgentId, Stamp, ValidTime};
use resolve::error::ContextError;
use resolve::lens_context::ClaimContext;
use resolve::question::LoadedQuestion;
use std::collections::{BTreeMap, BTreeSet};
use std::num::NonZeroUsize;

/// How many other names of subjects are looked up at once.
const NAMES_AT_ONCE: NonZeroUsize = NonZeroUsize::new(256).unwrap();

/// The statements of some authors, or of all, on the questions of a subject.
pub(super) struct SubjectStatements<'a> {
    authors: Option<&'a [AgentId]>,
    has_values: bool,
    /// The hash of the name of the table for whose next edition the cells are described, if any.
    table: Option<[u8; 32]>,
    cells: Vec<StatedCell<'a>>,
}

/// An author's latest statement in a table cell, and the claim whose value is shown with it.
struct StatedCell<'a> {
    statement: CellStatement<'a>,
    claim: Option<StoredClaim<'a>>,
    is_decision: bool,
    /// The edition that the author's next edition of the table follows.
    follows: Option<EditionId>,
    in_table: Option<TableCell<'a>>,
}

impl<'a> SubjectStatements<'a> {
    pub(super) fn new(
        authors: Option<&'a [AgentId]>,
        has_values: bool,
        table: Option<[u8; 32]>,
    ) -> Self {
        Self {
            authors,
            has_values,
            table,
            cells: Vec::new(),
        }
    }

    /// Adds a question's statements. An abridged question may be incomplete, so its cells get no
    /// digest.
    pub(super) fn add(
        &mut self,
        question: &LoadedQuestion<'a>,
        is_abridged: bool,
        context: &mut ClaimContext<'_>,
    ) -> Result<(), ContextError> {
        let identities = &question.context.standing.identities;
        let authors = self.authors;
        let is_wanted = |author: AgentId| {
            authors.is_none_or(|keys| keys.iter().any(|key| identities.identity(*key) == author))
        };
        let mut cells = Vec::new();
        if self.has_values {
            let counting = question.counting_claims().into_iter();
            cells.extend(counting.map(|(statement, claim)| StatedCell {
                claim: Some(claim),
                is_decision: question.context.decisions.contains(&claim.id),
                ..StatedCell::of(statement)
            }));
        } else if let Some(table) = self.table {
            for (follows, cell) in question.table_cells(table, is_wanted, context)? {
                let statement = cell.statement;
                cells.push(StatedCell {
                    follows,
                    in_table: Some(cell),
                    ..StatedCell::of(statement)
                });
            }
        } else {
            cells.extend(question.statements().into_iter().map(StatedCell::of));
        }
        cells.retain(|it| is_wanted(it.statement.author));
        for cell in cells.iter_mut().filter(|_| is_abridged) {
            cell.statement.digest = None;
            cell.in_table.iter_mut().for_each(|it| it.series.clear());
        }
        self.cells.extend(cells);
        Ok(())
    }

    pub(super) fn listed(mut self) -> Vec<ListedStatement> {
        let origin = |StatedCell { statement: it, .. }: &StatedCell<'_>| {
            (
                it.author,
                it.timestamp,
                it.date,
                it.source,
                it.signed_source,
            )
        };
        self.cells.sort_by_key(origin);
        let listed = |cells: &[StatedCell<'_>]| {
            let first = &cells.first()?.statement;
            Some(ListedStatement {
                subject: first.cell.subject.to_owned(),
                author: first.author.to_string(),
                timestamp: first.timestamp.ms(),
                date: first.date.ms(),
                source_hash: first.source.map(|id| id.to_string()),
                names_other_source: first.source != first.signed_source,
                follows: cells.first()?.follows.map(|it| it.to_string()),
                cells: cells.iter().map(StatedCell::listed).collect(),
            })
        };
        let alike = self.cells.chunk_by(|one, next| origin(one) == origin(next));
        alike.filter_map(listed).collect()
    }
}

impl<'a> StatedCell<'a> {
    fn of(statement: CellStatement<'a>) -> Self {
        Self {
            statement,
            claim: None,
            is_decision: false,
            follows: None,
            in_table: None,
        }
    }

    fn listed(&self) -> ListedCell {
        let Self {
            statement, claim, ..
        } = self;
        let validity = claim.as_ref().map(|it| it.validity).unwrap_or_default();
        let in_table = self.in_table.as_ref();
        let listed = |claims: &[DatedDigest]| Vec::from_iter(claims.iter().map(ListedClaim::from));
        let values = in_table.iter().flat_map(|it| &it.values);
        ListedCell {
            outside_table: in_table.is_some_and(|it| !it.is_in_table),
            other_table: in_table.is_some_and(|it| it.is_of_other_table),
            loose_until: in_table.and_then(|it| Some(it.loose_until?.ms())),
            value_keys: values.map(ToString::to_string).collect(),
            series: in_table.map(|it| listed(&it.series)).unwrap_or_default(),
            overruled_claims: in_table.map(|it| listed(&it.overruled)).unwrap_or_default(),
            predicate: statement.cell.predicate.to_owned(),
            period: (in_table.and_then(|it| it.erased_period.clone()))
                .unwrap_or_else(|| statement.cell.period.to_owned()),
            claims: statement.claims as u64,
            overruled: statement.overruled as u64,
            digest: statement.digest.map(|digest| digest.to_string()),
            value: claim.as_ref().map(|it| it.value.into()),
            unit: claim.as_ref().map_or("", |it| it.unit).to_owned(),
            decision: self.is_decision,
            valid_from: validity.from().map(ValidTime::ms),
            valid_to: validity.to().map(ValidTime::ms),
        }
    }
}

/// Estimates a statement's size as JSON.
pub(super) fn statement_bytes(statement: &ListedStatement) -> usize {
    let cell = |it: &ListedCell| match &it.value {
        Some(CellValue::Text(text)) => 112 + it.predicate.len() + it.period.len() + text.len(),
        Some(_) | None => 112 + it.predicate.len() + it.period.len(),
    };
    let lists = |it: &ListedCell| {
        16 * it.value_keys.len() + 72 * (it.series.len() + it.overruled_claims.len())
    };
    let cells = (statement.cells.iter()).map(|it| cell(it) + it.unit.len() + lists(it));
    256 + statement.subject.len() + cells.sum::<usize>()
}

/// Clears the digest of each cell whose author also has claims under an alias of its subject or
/// predicate. A new claim in the cell would replace those claims, but an edition would not.
pub(super) async fn mind_aliases(
    view: &ReadView,
    within: &SubjectScope,
    as_of: Stamp,
    statements: &mut [ListedStatement],
) -> Result<(), ReadError> {
    let aliases = view.aliases_within(within, as_of).await?;
    let mut other_names = BTreeMap::<_, BTreeMap<_, Vec<_>>>::new();
    for (at, it) in statements
        .iter()
        .enumerate()
        .filter(|_| !aliases.is_empty())
    {
        let (Ok(subject), Some(author)) =
            (Subject::new(&it.subject), AgentId::from_hex(&it.author))
        else {
            continue;
        };
        for name in aliases
            .subjects(&subject)
            .into_iter()
            .filter(|it| *it != subject)
        {
            let names = other_names.entry(author).or_default();
            names.entry(name).or_default().push(at);
        }
    }
    for (author, names) in other_names {
        let standing = view.standing(as_of).await?;
        let mut claimed = Vec::new();
        for key in Vec::from_iter(standing.identities.keys(author)) {
            claimed.extend(with_claims(view, key, Vec::from_iter(names.keys().cloned())).await?);
        }
        for name in claimed {
            for at in names.get(&name).into_iter().flatten() {
                let cells = statements
                    .get_mut(*at)
                    .into_iter()
                    .flat_map(|it| &mut it.cells);
                cells.for_each(|cell| cell.digest = None);
            }
        }
    }
    if aliases.aliased_predicates().next().is_none() {
        return Ok(());
    }
    let is_one_voice = |one: &ListedStatement, next: &ListedStatement| {
        (&one.subject, &one.author) == (&next.subject, &next.author)
    };
    for own in statements.chunk_by_mut(is_one_voice) {
        let cells = own.iter().flat_map(|it| &it.cells);
        let said = BTreeSet::from_iter(cells.filter_map(|it| Predicate::new(&it.predicate).ok()));
        for cell in own.iter_mut().flat_map(|it| &mut it.cells) {
            let names = said
                .get(cell.predicate.as_str())
                .map(|it| aliases.predicates(it));
            let used = names.into_iter().flatten().filter(|it| said.contains(*it));
            cell.digest.take_if(|_| used.count() > 1);
        }
    }
    Ok(())
}

/// Returns the `subjects` on which `author` may have claims.
async fn with_claims(
    view: &ReadView,
    author: AgentId,
    subjects: Vec<Subject>,
) -> Result<Vec<Subject>, ReadError> {
    let mut found = Vec::new();
    for some in subjects.chunks(NAMES_AT_ONCE.get()) {
        let plan = CountPlan {
            search: ClaimSearch {
                subjects: some.iter().cloned().map(SubjectPart::One).collect(),
                agent: Some(author),
                ..ClaimSearch::default()
            },
            field: CountedField::Subject,
            after: String::new(),
            limit: NAMES_AT_ONCE,
            waits: true,
        };
        // A node may have no text index, which must not keep a source from importing its file.
        let counted = count_claims(view, plan).await;
        let counted = counted.inspect_err(|error| tracing::debug!(%error, "claims not counted"));
        match counted.ok().filter(|it| !it.is_behind) {
            None => found.extend_from_slice(some),
            Some(counted) => found.extend(
                counted
                    .names
                    .iter()
                    .flat_map(|(name, _)| Subject::new(name)),
            ),
        }
    }
    Ok(found)
}

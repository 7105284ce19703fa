//! What authors say last on a subject, for an importer to compare with its file.

use crate::read::resolve::question::LoadedQuestion;
use api_types::answer::{ListedCell, ListedStatement};
use model::AgentId;
use model::editions::CellStatement;

/// The statements of one author, or of all, on the questions of a subject.
#[derive(Default)]
pub(super) struct SubjectStatements<'a>(Vec<CellStatement<'a>>);

impl<'a> SubjectStatements<'a> {
    /// Adds a question. If it is abridged, no cell of it is known to be whole.
    pub(super) fn add(
        &mut self,
        question: &LoadedQuestion<'a>,
        author: Option<AgentId>,
        is_abridged: bool,
    ) {
        let all = question.statements().into_iter();
        let wanted = all.filter(|it| author.is_none_or(|author| author == it.author));
        self.0.extend(wanted.map(|it| CellStatement {
            digest: it.digest.filter(|_| !is_abridged),
            ..it
        }));
    }

    pub(super) fn listed(mut self) -> Vec<ListedStatement> {
        let origin = |it: &CellStatement<'_>| {
            (
                it.author,
                it.timestamp,
                it.date,
                it.source,
                it.signed_source,
            )
        };
        self.0.sort_by_key(origin);
        let listed = |cells: &[CellStatement<'_>]| {
            let first = cells.first()?;
            let cell = |it: &CellStatement<'_>| ListedCell {
                predicate: it.cell.predicate.to_owned(),
                period: it.cell.period.to_owned(),
                claims: it.claims as u64,
                digest: it.digest.map(|digest| digest.to_string()),
            };
            Some(ListedStatement {
                subject: first.cell.subject.to_owned(),
                author: first.author.to_string(),
                timestamp: first.timestamp.ms(),
                date: first.date.ms(),
                source_hash: first.source.map(|id| id.to_string()),
                names_other_source: first.source != first.signed_source,
                cells: cells.iter().map(cell).collect(),
            })
        };
        let alike = self.0.chunk_by(|one, next| origin(one) == origin(next));
        alike.filter_map(listed).collect()
    }
}

/// About its length as JSON.
pub(super) fn statement_bytes(statement: &ListedStatement) -> usize {
    let cell = |it: &ListedCell| 96 + it.predicate.len() + it.period.len();
    256 + statement.subject.len() + statement.cells.iter().map(cell).sum::<usize>()
}

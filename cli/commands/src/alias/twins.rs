//! Fetches the sources' statements from a node, and searches them for likely aliases.

use api_types::answer::{CellValue, StatementList};
use matching::{
    CELLS_MAX, CandidateCache, JoinedNames, KnownNames, MatchTerms, RowTable, SUBJECTS_MAX,
    StatedCell, StatedValue, TableMatches,
};
use merging::aliases::{AliasKind, NameVerdicts, names};
use stemedb_client::NodeClient;
use terminal::connection::refuse_damaged;
use terminal::console::{CommandConsole, SPINNER_TICK, tell};
use terminal::failure::CommandFailure;

/// A search for different names that sources use for the same thing.
pub(crate) struct TwinSearch<'a> {
    pub(crate) prefix: Option<&'a str>,
    pub(crate) score_min: f64,
    pub(crate) within_sources: bool,
    /// Whether to look for aliases of subjects or of predicates. If there is too much data, a
    /// subject search fails, while a predicate search uses only the first subjects.
    pub(crate) kind: AliasKind,
}

impl TwinSearch<'_> {
    /// Finds likely aliases, leaving out names that an alias already joins.
    pub(crate) fn run(
        &self,
        client: &NodeClient,
        console: &CommandConsole<'_>,
    ) -> Result<TableMatches, CommandFailure> {
        let verdicts = NameVerdicts::read(client)?;
        let known = |kind| {
            let [aliases, refusals] = [&verdicts.aliases, &verdicts.refusals]
                .map(|all| names(all.iter().map(|it| &it.pair), kind));
            KnownNames::new(aliases.collect(), refusals)
        };
        let terms = MatchTerms {
            score_min: self.score_min,
            within_sources: self.within_sources,
            rows: known(AliasKind::Subject),
            columns: known(AliasKind::Predicate),
            ..MatchTerms::default()
        };
        let spinner = console.spinner("matching");
        spinner.enable_steady_tick(SPINNER_TICK);
        let table = self.table(client, &terms.columns.same)?;
        let matches = table.find_matches(&terms, &mut CandidateCache::default());
        spinner.finish_and_clear();
        Ok(matches)
    }

    fn table(
        &self,
        client: &NodeClient,
        columns: &JoinedNames,
    ) -> Result<RowTable, CommandFailure> {
        let mut table = RowTable::default();
        let mut parameters = vec![("values", "true".to_owned())];
        parameters.extend(self.prefix.map(|prefix| ("prefix", prefix.to_owned())));
        for page in client.statements(&parameters) {
            let StatementList { result, meta } = page?;
            refuse_damaged(&meta.gaps)?;
            for gap in meta.gaps {
                tell(format_args!("{}: {}", gap.explanation, gap.count));
            }
            for statement in &result.statements {
                let source = statement.source_hash.as_ref().unwrap_or(&statement.author);
                // Skip decisions. Rows of one source are taken to be distinct, so treating a
                // curator as a source would stop the rows that it decided on from matching.
                for cell in statement.cells.iter().filter(|cell| !cell.decision) {
                    let Some(value) = &cell.value else {
                        continue;
                    };
                    let text = value_text(value);
                    table.add(StatedCell {
                        source,
                        subject: &statement.subject,
                        column: columns.root(&cell.predicate),
                        unit: &cell.unit,
                        period: [cell.valid_from, cell.valid_to],
                        value: match value {
                            CellValue::Number(number) => StatedValue::Number(number.get()),
                            CellValue::Text(_) | CellValue::Boolean(_) | CellValue::List(_) => {
                                StatedValue::Text(&text)
                            }
                        },
                    });
                }
            }
            if table.is_overfull() {
                let why = format!(
                    "more than {SUBJECTS_MAX} subjects or {CELLS_MAX} values: narrow them with \
                     --prefix"
                );
                if self.kind == AliasKind::Subject {
                    return Err(CommandFailure::Refused(why));
                }
                tell(format_args!(
                    "only the first subjects are compared, since there are {why}"
                ));
                break;
            }
        }
        Ok(table)
    }
}

pub(crate) fn value_text(value: &CellValue) -> String {
    match value {
        CellValue::Text(text) => text.clone(),
        CellValue::Number(number) => number.get().to_string(),
        CellValue::Boolean(truth) => truth.to_string(),
        CellValue::List(values) => Vec::from_iter(values.iter().map(value_text)).join("; "),
    }
}

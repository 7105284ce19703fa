//! Reads what the sources state, and has it matched.

use super::store::{AliasKind, NameRelation, listed};
use api_types::answer::{CellValue, StatementList};
use matching::{MatchTerms, RowTable, StatedCell, StatedValue, TableMatches};
use std::collections::BTreeMap;
use stemedb_client::NodeClient;
use terminal::console::{CommandConsole, tell};
use terminal::failure::CommandFailure;

/// The most subjects and the most values that are compared: they are held in memory.
const SUBJECTS_MAX: usize = 1_000_000;
const CELLS_MAX: usize = 20_000_000;
/// The longest chain of aliases that is followed.
const CHAIN_MAX: usize = 32;

/// A search for the names that sources have for one thing.
pub(crate) struct TwinSearch<'a> {
    pub(crate) prefix: Option<&'a str>,
    pub(crate) score_min: f64,
    pub(crate) within_sources: bool,
    /// What is looked for. For predicates, a part of the subjects will do.
    pub(crate) kind: AliasKind,
}

/// For each name with an alias, the next one.
struct PreferredNames(BTreeMap<AliasKind, BTreeMap<String, String>>);

impl TwinSearch<'_> {
    /// Names that aliases join already are one row, or one column.
    pub(crate) fn run(
        &self,
        client: &NodeClient,
        console: &CommandConsole<'_>,
    ) -> Result<TableMatches, CommandFailure> {
        let spinner = console.spinner("matching");
        let names = PreferredNames::read(client)?;
        let mut terms = MatchTerms {
            score_min: self.score_min,
            within_sources: self.within_sources,
            ..MatchTerms::default()
        };
        for refusal in listed(client, NameRelation::Distinct)?.unwrap_or_default() {
            let pair = &refusal.pair;
            let different = match pair.kind {
                AliasKind::Subject => &mut terms.different_rows,
                AliasKind::Predicate => &mut terms.different_columns,
            };
            different.insert([&pair.from, &pair.to].map(|it| names.of(pair.kind, it).to_owned()));
        }
        let matches = self.table(client, &names)?.find_matches(&terms);
        spinner.finish_and_clear();
        Ok(matches)
    }

    fn table(
        &self,
        client: &NodeClient,
        names: &PreferredNames,
    ) -> Result<RowTable, CommandFailure> {
        let mut table = RowTable::default();
        let mut parameters = vec![("values", "true".to_owned())];
        parameters.extend(self.prefix.map(|prefix| ("prefix", prefix.to_owned())));
        for page in client.statements(&parameters) {
            let StatementList { result, meta } = page?;
            for gap in meta.gaps {
                tell(format_args!("{}: {}", gap.explanation, gap.count));
            }
            for statement in &result.statements {
                let source = statement.source_hash.as_ref().unwrap_or(&statement.author);
                let subject = names.of(AliasKind::Subject, &statement.subject);
                for cell in &statement.cells {
                    let Some(value) = &cell.value else {
                        continue;
                    };
                    let text = value_text(value);
                    table.add(StatedCell {
                        source,
                        subject,
                        column: names.of(AliasKind::Predicate, &cell.predicate),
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
            if table.subjects() > SUBJECTS_MAX || table.cells() > CELLS_MAX {
                let why = format!(
                    "more than {SUBJECTS_MAX} subjects or {CELLS_MAX} values: narrow them with \
                     --prefix"
                );
                if self.kind == AliasKind::Subject {
                    return Err(CommandFailure::Refused(why));
                }
                tell(format_args!("only the first are compared, of {why}"));
                break;
            }
        }
        Ok(table)
    }
}

impl PreferredNames {
    fn read(client: &NodeClient) -> Result<Self, CommandFailure> {
        let mut next = BTreeMap::<_, BTreeMap<_, _>>::new();
        for alias in listed(client, NameRelation::Same)?.unwrap_or_default() {
            let of_kind = next.entry(alias.pair.kind).or_default();
            of_kind.insert(alias.pair.from, alias.pair.to);
        }
        Ok(Self(next))
    }

    fn of<'n>(&'n self, kind: AliasKind, name: &'n str) -> &'n str {
        let next = |name: &&str| Some(self.0.get(&kind)?.get(*name)?.as_str());
        let chain = std::iter::successors(Some(name), next).take(CHAIN_MAX);
        // Of a cycle, the least name stands for all.
        let end = match chain.clone().count() {
            CHAIN_MAX => chain.skip(CHAIN_MAX / 2).min(),
            _ => chain.last(),
        };
        end.unwrap_or(name)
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

//! Applies the subject, types and units inferred from a table, unless they conflict with stored
//! claims. A new edition or release that guesses differently therefore never renames a subject or
//! splits a predicate into two types.

use super::units::{SAMPLING_LENS, ask, counting_claims};
use api_types::answer::QueryAnswer;
use common::failure::CommandFailure;
use common::text::counted;
use intake::{
    ColumnType, Mapping, RepeatedSubjects, RowMapper, Table, Template, TextProposal, TextReason,
};
use model::comparison::UNIT_META_KEY;
use stemedb_client::NodeClient;
use stemedb_client::typed::understood;

/// Number of rows looked up on the node to find the subject template of an earlier import.
const SUBJECTS_ASKED: usize = 5;
/// Number of stored questions sampled to find a predicate's type.
const TYPE_QUESTIONS_ASKED: usize = 100;
/// Maximum predicate lookups on the node per table.
const PREDICATES_ASKED_MAX: usize = 100;
const DECISIONS_TOLD_MAX: usize = 10;

/// Makes the guesses for one table, and collects the notes that explain them to the user.
pub(super) struct TableGuesses<'a> {
    /// The node to check guesses against; `None` in a preview.
    node: Option<&'a NodeClient>,
    predicates_asked: usize,
    notes: Vec<String>,
}

/// The kinds of value found in a sample of stored claims.
#[derive(Default)]
struct StoredValues {
    exists: bool,
    has_numbers: bool,
    /// Whether any number has no unit.
    has_bare_numbers: bool,
    /// Whether any text value consists of digits.
    has_digits: bool,
    /// Whether any text value consists of digits with a leading zero.
    has_codes: bool,
}

impl<'a> TableGuesses<'a> {
    pub(super) fn new(node: Option<&'a NodeClient>) -> Self {
        Self {
            node,
            predicates_asked: 0,
            notes: Vec::new(),
        }
    }

    /// Returns the notes that explain each guess and how to override it.
    pub(super) fn notes(mut self) -> Vec<String> {
        let more = self.notes.len().saturating_sub(DECISIONS_TOLD_MAX) as u64;
        self.notes.truncate(DECISIONS_TOLD_MAX);
        let more = (more > 0).then(|| format!("and {}", counted(more, "more such column")));
        self.notes.into_iter().chain(more).collect()
    }

    /// Replaces the guessed subject with an id if it would merge distinct rows. A subject used by
    /// an earlier import takes precedence.
    pub(super) fn subject(
        &mut self,
        mapping: &mut Mapping,
        table: &Table,
        name: &str,
    ) -> Result<(), CommandFailure> {
        let choice = mapping.try_subject(table, name);
        let guessed = mapping.subject.clone();
        let best = choice.better.as_ref().unwrap_or(&guessed);
        let mut stored = None;
        if !choice.others.is_empty() && !self.has_subjects(best, table)? {
            for other in [&guessed].into_iter().chain(&choice.others) {
                if stored.is_none() && other != best && self.has_subjects(other, table)? {
                    stored = Some(other);
                }
            }
        }
        mapping.subject = stored.unwrap_or(best).clone();
        let [now, best, guessed] = [&mapping.subject, best, &guessed].map(Template::as_str);
        if stored.is_some() {
            self.notes.push(format!(
                "the subject is '{now}', as in an earlier import; --subject '{best}' stores the \
                 rows under new subjects, and --undo retracts the earlier import"
            ));
        }
        if let Some(RepeatedSubjects {
            rows,
            subject,
            lines: [first, second],
        }) = choice.repeated
        {
            let rows = counted(rows, "row");
            let example = format!("like {subject} in lines {first} and {second}");
            self.notes.push(match now == guessed {
                true => format!(
                    "{rows} will be merged with an earlier one of the same subject, {example}; \
                     --subject can name several columns to keep them apart"
                ),
                false => format!(
                    "the subject is '{now}', since --subject '{guessed}' would merge {rows} with \
                     an earlier one, {example}"
                ),
            });
        }
        Ok(())
    }

    /// Sets each column's unit from the suffix of its name, unless its stored numbers have no unit.
    /// A column that begins with words or blanks gets it only if numbers are stored for it.
    pub(super) fn units(
        &mut self,
        mapping: &mut Mapping,
        table: &Table,
    ) -> Result<(), CommandFailure> {
        for named in mapping.named_units(table) {
            let stored = self.claims_on(&named.predicate, &mapping.subject)?;
            let [column, unit] = [&named.column, named.unit.as_str()];
            // Cells like `600 g` have units of their own.
            let has_own_units = named.has_digits && !named.has_numbers;
            if !named.has_numbers && !stored.has_numbers {
                if has_own_units && named.has_any_number {
                    self.notes.push(format!(
                        "the bare numbers of `{column}` get no unit, since other cells have their \
                         own; write {unit} after them if they are in {unit}"
                    ));
                }
                continue;
            }
            if stored.has_bare_numbers {
                self.notes.push(format!(
                    "`{column}` gets no unit, like the stored numbers; --unit '{column}={unit}' \
                     gives it one"
                ));
                continue;
            }
            self.notes.push(format!(
                "`{column}` is in {unit}, judging by its name; --unit '{column}=' removes the unit"
            ));
            let unit = Some(named.unit);
            mapping.change_rule(&named.column, &table.columns, |rule| match has_own_units {
                true => rule.bare_unit.clone_from(&unit),
                false => rule.unit.clone_from(&unit),
            });
        }
        Ok(())
    }

    /// Types a column as text if it mixes numbers with codes or words, unless the node stores
    /// numbers for it.
    pub(super) fn types(
        &mut self,
        mapping: &mut Mapping,
        mapper: &mut RowMapper,
    ) -> Result<(), CommandFailure> {
        for proposal in mapper.text_proposals() {
            let TextProposal {
                predicate, name, ..
            } = &proposal;
            let why = match &proposal.reason {
                TextReason::Codes(code) => format!("has codes like {code:?}"),
                TextReason::Words(number) => format!("has words beside {number}"),
                TextReason::Name | TextReason::Width => "is stored as text".to_owned(),
            };
            let is_evident = proposal.reason.is_evident();
            let stays = |cause: &str| {
                format!(
                    "`{name}` {why}, but its numbers stay numbers, {cause}; --type '{name}=text' \
                     reads all as text"
                )
            };
            let Some(types) = &mut mapping.types else {
                self.notes
                    .extend(is_evident.then(|| stays("as the mapping has no types")));
                continue;
            };
            let stored = self.claims_on(predicate, &mapping.subject)?;
            let has_numbers = stored.has_numbers;
            let is_stored_as_text = match proposal.reason {
                TextReason::Name => stored.has_digits,
                TextReason::Codes(_) | TextReason::Words(_) | TextReason::Width => stored.has_codes,
            };
            let (column_type, note) = if has_numbers && is_evident {
                (ColumnType::Mixed, stays("like the values already stored"))
            } else if !has_numbers && (is_evident || is_stored_as_text) {
                let note = format!(
                    "`{name}` {why}, so all its cells are text; --type '{name}=number' or \
                     '{name}=mixed' changes that"
                );
                (ColumnType::Text, note)
            } else {
                continue;
            };
            types.insert(predicate.clone(), column_type);
            mapper.decide(predicate, column_type);
            self.notes.push(note);
        }
        Ok(())
    }

    /// Whether the node has claims on any subject that the template yields for the first rows.
    fn has_subjects(&self, subject: &Template, table: &Table) -> Result<bool, CommandFailure> {
        let subjects = table.first.iter().filter_map(|row| subject.fill(row));
        for subject in subjects.take(SUBJECTS_ASKED) {
            if self.claims(vec![("subject", subject)])?.exists {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// Samples the stored claims on a predicate: under the table's subject prefix, or else
    /// anywhere.
    fn claims_on(
        &mut self,
        predicate: &str,
        subject: &Template,
    ) -> Result<StoredValues, CommandFailure> {
        self.predicates_asked += 1;
        if self.predicates_asked > PREDICATES_ASKED_MAX {
            return Ok(StoredValues::default());
        }
        let predicate = ("predicate", predicate.to_owned());
        if !subject.prefix().is_empty() {
            let prefix = ("prefix", subject.prefix().to_owned());
            let own = self.claims(vec![predicate.clone(), prefix])?;
            if own.exists {
                return Ok(own);
            }
        }
        self.claims(vec![predicate])
    }

    /// Summarises the claims on the first page of a query; empty if the node provides no result.
    fn claims(&self, mut terms: Vec<(&str, String)>) -> Result<StoredValues, CommandFailure> {
        let Some(node) = self.node else {
            return Ok(StoredValues::default());
        };
        terms.extend([
            ("lens", SAMPLING_LENS.to_owned()),
            ("valid_at", "any".to_owned()),
            ("limit", TYPE_QUESTIONS_ASKED.to_string()),
        ]);
        let page = ask(node, "/v1/query", &terms)?.map(understood::<QueryAnswer>);
        let page = page.transpose()?;
        let answers = page.iter().flat_map(|page| &page.result.answers);
        let mut stored = StoredValues::default();
        for claim in answers.flat_map(counting_claims) {
            let value = claim.object.value();
            let digits = value.as_str().filter(|text| text.parse::<u64>().is_ok());
            stored.exists = true;
            stored.has_numbers |= value.is_number();
            stored.has_bare_numbers |= value.is_number() && !claim.meta.contains_key(UNIT_META_KEY);
            stored.has_digits |= digits.is_some();
            stored.has_codes |= digits.is_some_and(|text| text.len() > 1 && text.starts_with('0'));
        }
        Ok(stored)
    }
}

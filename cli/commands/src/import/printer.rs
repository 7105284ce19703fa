//! Prints what an import hands over while it runs.

use super::{preview, summary};
use importer::report::{RefusedLine, refusal_text};
use importer::{ImportOutcome, ImportOutput, TablePreview};
use std::collections::BTreeMap;
use std::sync::Arc;
use terminal::console::{CommandConsole, tell, warn};
use terminal::failure::CommandFailure;
use terminal::progress::SharedProgress;
use terminal::progress_bar::TerminalProgress;
use terminal::text::counted;

/// How many refusals of a kind are printed one by one.
const REFUSALS_SHOWN: u64 = 5;
/// Maximum kinds of refusal that are counted. Refusals of further kinds are all printed.
const KINDS_MAX: usize = 1000;

/// The output of one or more imports.
pub(crate) struct ImportPrinter<'a, 'c> {
    console: &'a mut CommandConsole<'c>,
    progress: Arc<TerminalProgress>,
    kinds: RefusalKinds,
}

impl<'a, 'c> ImportPrinter<'a, 'c> {
    pub(crate) fn new(console: &'a mut CommandConsole<'c>) -> Self {
        Self::beside(TerminalProgress::of(console), console)
    }

    /// A printer that shares the terminal with `progress`.
    pub(crate) fn beside(
        progress: Arc<TerminalProgress>,
        console: &'a mut CommandConsole<'c>,
    ) -> Self {
        Self {
            console,
            progress,
            kinds: RefusalKinds::default(),
        }
    }

    pub(crate) fn progress(&self) -> SharedProgress {
        Arc::<TerminalProgress>::clone(&self.progress)
    }
}

impl ImportOutput for ImportPrinter<'_, '_> {
    fn preview(&mut self, preview: TablePreview<'_>) -> Result<(), CommandFailure> {
        preview::show(preview, self.console)
    }

    fn refused(
        &mut self,
        file: Option<&str>,
        mut lines: Vec<RefusedLine>,
    ) -> Result<(), CommandFailure> {
        if !self.console.is_json {
            // Each claim of a row repeats a fault of the row, such as its date.
            lines.dedup();
        }
        self.progress.aside(|| {
            for refused in lines {
                if self.console.is_json {
                    let mut output = refused.json();
                    if let Some((file, fields)) = file.zip(output.as_object_mut()) {
                        fields.insert("file".to_owned(), file.into());
                    }
                    self.console.line(output)?;
                } else if self.kinds.is_printed(&refused) {
                    let file = file.map_or_else(String::new, |file| format!("{file}, "));
                    tell(format_args!("{file}{}", refused.text()));
                }
            }
            Ok(())
        })
    }

    fn ended(&mut self, outcome: &ImportOutcome<'_>) -> Result<(), CommandFailure> {
        std::mem::take(&mut self.kinds).rest().for_each(tell);
        // A merge has a summary of its own.
        if outcome.command.merge.is_some() {
            outcome.warnings.iter().for_each(|it| warn(it));
            return Ok(());
        }
        summary::print(outcome, self.console)
    }
}

/// Counts refusals by cause, so that one mistake in a million lines does not print a million
/// messages.
#[derive(Debug, Default)]
struct RefusalKinds(BTreeMap<[String; 3], u64>);

impl RefusalKinds {
    /// Counts a refusal, and returns whether to print it individually.
    fn is_printed(&mut self, refused: &RefusedLine) -> bool {
        let RefusedLine {
            code,
            field,
            expected,
            line: _,
            found: _,
        } = refused;
        let kind = [code.clone(), field.clone(), expected.clone()];
        if self.0.len() >= KINDS_MAX && !self.0.contains_key(&kind) {
            return true;
        }
        let count = self.0.entry(kind).or_default();
        *count += 1;
        *count <= REFUSALS_SHOWN
    }

    /// Summarises the refusals that were not printed, one line per kind.
    fn rest(&self) -> impl Iterator<Item = String> {
        self.0
            .iter()
            .filter_map(|([code, field, expected], count)| {
                let rest = count.checked_sub(REFUSALS_SHOWN).filter(|rest| *rest > 0)?;
                let rest = counted(rest, "more line");
                Some(format!(
                    "and {rest}: {}",
                    refusal_text(code, field, expected)
                ))
            })
    }
}

#[test]
fn equal_refusals_are_counted_once_a_few_are_printed() {
    let mut kinds = RefusalKinds::default();
    let refused = |line, field: &str| RefusedLine {
        line,
        code: "bad".to_owned(),
        field: field.to_owned(),
        expected: "a number".to_owned(),
        found: Some(line.to_string()),
    };
    let printed = (1..=2000).filter(|line| kinds.is_printed(&refused(*line, "object")));
    assert_eq!(printed.count(), 5);
    assert!(kinds.is_printed(&refused(2001, "subject")));
    assert_eq!(
        kinds.rest().collect::<Vec<_>>(),
        ["and 1,995 more lines: object: expected a number (bad)"]
    );
}

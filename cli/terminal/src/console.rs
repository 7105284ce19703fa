//! Where a command prints, and how: for a person at a terminal, or for a program that reads a pipe.
//!
//! This module controls only the format of output. Ids are shortened only in a terminal's tables.

use super::escaping::printable;
use super::text::short;
use super::waiting::{note_progress_shown, progress_target};
use comfy_table::{Attribute, Cell, ContentArrangement, Table};
use host::clock::{NodeClock as _, SystemClock};
use indicatif::{ProgressBar, ProgressStyle};
use model::Timestamp;
use std::borrow::Cow;
use std::io::{self, IsTerminal as _, Write};
use std::time::Duration;

/// The stream that a command prints to, with its output format and colour settings.
pub struct CommandConsole<'a> {
    /// The stream to which the command prints its results.
    pub out: &'a mut dyn Write,
    /// Whether results are printed as JSON: `--json`.
    pub is_json: bool,
    /// Whether the output is a terminal. If so, tables fit the screen and may be coloured.
    pub for_person: bool,
    /// Whether to colour the output.
    pub color: bool,
    /// The maximum width of a table, in characters.
    pub columns: u16,
    /// Whether progress may be drawn on the standard error.
    pub progress: bool,
    /// The wall clock when the command began.
    pub now: Timestamp,
    /// The database of a change that cannot be undone. Every JSON object that is printed names it.
    pub database: Option<serde_json::Value>,
}

/// How much a piece of text should stand out.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum TextTone {
    /// Bold, for the main result.
    Strong,
    /// Dimmed, for secondary details.
    Dim,
    /// Green, for success.
    Good,
    /// Yellow, for warnings.
    Warning,
    /// Red, for errors.
    Bad,
}

/// The interval at which a spinner redraws itself while its command is busy.
pub const SPINNER_TICK: Duration = Duration::from_millis(125);
/// The table width to use if neither the terminal nor `COLUMNS` gives one.
const COLUMNS_DEFAULT: u16 = 100;
/// Minimum terminal width at which a table has room for full author and claim ids.
const COLUMNS_FOR_IDS: u16 = 200;

impl<'a> CommandConsole<'a> {
    /// Creates the console for this process, where `out` is its standard output. Respects
    /// `NO_COLOR` and `COLUMNS`.
    pub fn of_process(out: &'a mut dyn Write) -> Self {
        let variable = |name: &str| std::env::var(name).ok().filter(|value| !value.is_empty());
        let for_person = io::stdout().is_terminal();
        let columns = variable("COLUMNS").and_then(|columns| columns.parse().ok());
        Self {
            out,
            is_json: false,
            for_person,
            color: for_person && variable("NO_COLOR").is_none(),
            columns: columns
                .or_else(|| Table::new().width())
                .unwrap_or(COLUMNS_DEFAULT),
            progress: io::stderr().is_terminal(),
            now: Timestamp::from_ms(SystemClock::start().wall_ms())
                .unwrap_or_else(|| unreachable!("2^53 ms are far")),
            database: None,
        }
    }
}

impl CommandConsole<'_> {
    /// Returns a console with the same settings that writes to `out`.
    pub fn onto<'o>(&self, out: &'o mut dyn Write) -> CommandConsole<'o> {
        CommandConsole {
            out,
            is_json: self.is_json,
            for_person: self.for_person,
            color: self.color,
            columns: self.columns,
            progress: self.progress,
            now: self.now,
            database: self.database.clone(),
        }
    }

    /// Writes a line, escaping all terminal control sequences except colours.
    ///
    /// # Errors
    ///
    /// Fails if the output cannot be written.
    pub fn line(&mut self, text: impl std::fmt::Display) -> io::Result<()> {
        writeln!(self.out, "{}", printable(&text.to_string(), self.color))
    }

    /// Prints a progress message on standard error, unless progress bars can be drawn there.
    pub fn note(&self, text: impl std::fmt::Display) {
        note_progress_shown();
        if !self.progress {
            tell(text);
        }
    }

    /// Formats an id: shortened in a narrow terminal, otherwise in full.
    pub fn id(&self, id: &str) -> String {
        if self.for_person && self.columns < COLUMNS_FOR_IDS {
            short(id)
        } else {
            id.to_owned()
        }
    }

    /// Writes JSON: indented for a person, on one line for a program.
    ///
    /// # Errors
    ///
    /// Fails if the output cannot be written.
    pub fn json(&mut self, value: &serde_json::Value) -> io::Result<()> {
        let mut value = Cow::Borrowed(value);
        if let Some(database) = &self.database
            && let Some(fields) = value.to_mut().as_object_mut()
        {
            fields.insert("database".to_owned(), database.clone());
        }
        if self.for_person {
            self.line(format_args!("{value:#}"))
        } else {
            self.line(value)
        }
    }

    /// Creates an empty, borderless table. It wraps to the width of a terminal, and never in a
    /// pipe.
    pub fn table(&self, header: &[&str]) -> Table {
        let mut table = Table::new();
        table.load_style(comfy_table::presets::NOTHING);
        if self.for_person {
            table
                .set_content_arrangement(ContentArrangement::Dynamic)
                .set_width(self.columns);
        } else {
            table.set_content_arrangement(ContentArrangement::Disabled);
        }
        if self.color {
            table.enforce_styling();
        } else {
            table.force_no_tty();
        }
        table.set_header(
            header
                .iter()
                .map(|name| Cell::new(name).add_attribute(Attribute::Dim)),
        );
        table
    }

    /// Creates a spinner, which is drawn only on a terminal.
    pub fn spinner(&self, text: &str) -> ProgressBar {
        self.drawn(ProgressBar::no_length(), "{spinner:.cyan} {msg}  {elapsed}")
            .with_message(text.to_owned())
    }

    /// Creates a progress bar for `total` steps, which is drawn only on a terminal.
    pub fn bar(&self, total: usize, text: &str) -> ProgressBar {
        let bar = ProgressBar::new(u64::try_from(total).unwrap_or(u64::MAX));
        self.drawn(bar, "{bar:32.cyan/dim} {percent:>3} %  {msg}")
            .with_message(text.to_owned())
    }

    fn drawn(&self, bar: ProgressBar, template: &str) -> ProgressBar {
        let target = progress_target(self.progress);
        let style = ProgressStyle::with_template(template)
            .unwrap_or_else(|_| ProgressStyle::default_spinner());
        bar.set_draw_target(target);
        bar.with_style(style.progress_chars("━╸─"))
    }

    /// Styles `text` with a tone, if colours are enabled.
    pub fn paint(&self, tone: TextTone, text: &str) -> String {
        let code = match tone {
            TextTone::Strong => "1",
            TextTone::Dim => "2",
            TextTone::Good => "32",
            TextTone::Warning => "33",
            TextTone::Bad => "31",
        };
        if self.color {
            format!("\u{1b}[{code}m{text}\u{1b}[0m")
        } else {
            text.to_owned()
        }
    }
}

/// Writes a line on standard error, ignoring write errors.
pub fn tell(text: impl std::fmt::Display) {
    writeln!(io::stderr(), "{}", printable(&text.to_string(), false)).ok();
}

impl std::fmt::Debug for CommandConsole<'_> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Console")
            .field("for_person", &self.for_person)
            .field("columns", &self.columns)
            .finish()
    }
}

/// Prints a warning on standard error, ignoring write errors.
pub fn warn(warning: &str) {
    tell(format_args!("warning: {warning}"));
}

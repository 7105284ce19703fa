//! Where a command prints, and how: for a person at a terminal, or for a program that reads a pipe.
//!
//! It never decides what is printed; ids are only ever shortened for a person who sees a table.

use super::escaping::printable;
use super::text::short;
use comfy_table::{Attribute, Cell, ContentArrangement, Table};
use host::clock::{NodeClock as _, SystemClock};
use indicatif::{ProgressBar, ProgressDrawTarget, ProgressStyle};
use model::Timestamp;
use std::io::{self, IsTerminal as _, Write};
use std::time::Duration;

/// The output of a command.
pub struct CommandConsole<'a> {
    /// Where results go.
    pub out: &'a mut dyn Write,
    /// Whether results are printed as JSON: `--json`.
    pub is_json: bool,
    /// Whether a person reads them: then tables fit the screen and may be coloured.
    pub for_person: bool,
    /// Whether to colour.
    pub color: bool,
    /// How many columns a table may take.
    pub columns: u16,
    /// Whether progress may be drawn on the standard error.
    pub progress: bool,
    /// The wall clock when the command began.
    pub now: Timestamp,
}

/// How much a piece of text should stand out.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum TextTone {
    /// What the reader came for.
    Strong,
    /// What may be skipped.
    Dim,
    /// All is well.
    Good,
    /// Worth a second look.
    Warning,
    /// Something is wrong.
    Bad,
}

/// How often a spinner moves by itself, if its command is too busy to move it.
pub const SPINNER_TICK: Duration = Duration::from_millis(125);
/// The columns that a table takes where neither the terminal nor `COLUMNS` says how many there are.
const COLUMNS_DEFAULT: u16 = 100;
/// From how many columns on there is room for two whole ids, who says it and the claim's, and the
/// rest of a table.
const COLUMNS_FOR_IDS: u16 = 200;

impl<'a> CommandConsole<'a> {
    /// The console of this process: `out` stands for its standard output. `NO_COLOR` and `COLUMNS`
    /// are heeded.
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
        }
    }
}

impl CommandConsole<'_> {
    /// The same console with another output.
    pub fn onto<'o>(&self, out: &'o mut dyn Write) -> CommandConsole<'o> {
        CommandConsole {
            out,
            is_json: self.is_json,
            for_person: self.for_person,
            color: self.color,
            columns: self.columns,
            progress: self.progress,
            now: self.now,
        }
    }

    /// Writes a line. Whatever in it would act in a terminal is escaped, but for colours.
    ///
    /// # Errors
    ///
    /// Those of the output.
    pub fn line(&mut self, text: impl std::fmt::Display) -> io::Result<()> {
        writeln!(self.out, "{}", printable(&text.to_string(), self.color))
    }

    /// Tells on the standard error how far something is, where no progress can be drawn.
    pub fn note(&self, text: impl std::fmt::Display) {
        if !self.progress {
            tell(text);
        }
    }

    /// An id: whole, unless a person sees it on a screen that has no room for tables with whole
    /// ids.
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
    /// Those of the output.
    pub fn json(&mut self, value: &serde_json::Value) -> io::Result<()> {
        if self.for_person {
            self.line(format_args!("{value:#}"))
        } else {
            self.line(value)
        }
    }

    /// An empty table without lines: as wide as the screen for a person, as wide as it gets for a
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

    /// A line that moves while something is waited for, on a terminal and nowhere else.
    pub fn spinner(&self, text: &str) -> ProgressBar {
        self.drawn(ProgressBar::no_length(), "{spinner:.cyan} {msg}  {elapsed}")
            .with_message(text.to_owned())
    }

    /// A bar for `total` steps, on a terminal and nowhere else.
    pub fn bar(&self, total: usize, text: &str) -> ProgressBar {
        let bar = ProgressBar::new(u64::try_from(total).unwrap_or(u64::MAX));
        self.drawn(bar, "{bar:32.cyan/dim} {percent:>3} %  {msg}")
            .with_message(text.to_owned())
    }

    fn drawn(&self, bar: ProgressBar, template: &str) -> ProgressBar {
        let target = if self.progress {
            ProgressDrawTarget::stderr_with_hz(8)
        } else {
            ProgressDrawTarget::hidden()
        };
        let style = ProgressStyle::with_template(template)
            .unwrap_or_else(|_| ProgressStyle::default_spinner());
        bar.set_draw_target(target);
        bar.with_style(style.progress_chars("━╸─"))
    }

    /// `text` in a tone, where colours are on.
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

/// Writes a line on the standard error. No work rests on it, so it may fail.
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

/// Prints a warning on the standard error; the command goes on in any case.
pub fn warn(warning: &str) {
    tell(format_args!("warning: {warning}"));
}

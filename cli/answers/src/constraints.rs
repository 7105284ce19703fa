//! `constraints`: the rules for an agent that is about to act, with the things it must and must not
//! use.

use crate::tables::{ReadableAnswer, ShowOptions, alignment, show_column, tier};
use api_types::answer::{Binding, Claim, Constraint, ConstraintsAnswer};
use comfy_table::{Cell, Color};
use std::io;
use std::path::Path;
use stemedb_client::NodeClient;
use terminal::console::{CommandConsole, TextTone};
use terminal::failure::CommandFailure;
use terminal::text::harmless;
use terminal::time_flags;

/// Shows what must and must not be used when acting on a subject.
#[derive(Clone, Debug, clap::Args)]
pub struct ConstraintsCommand {
    /// The subject to act on, like code://api/login; rules on code://api and on code:// count, too
    pub subject: String,
    /// Whether aliases are followed.
    #[command(flatten)]
    pub aliases: crate::AliasTerms,
    /// As known at this time, or at the `as_of` of another answer
    #[arg(long, value_name = "TIME", value_parser = time_flags::for_stamp_parameter)]
    pub as_of: Option<String>,
    /// Only rules valid at this time, or `any` [default: --as-of]
    #[arg(long, value_name = "TIME", value_parser = time_flags::for_time_parameter)]
    pub valid_at: Option<String>,
    /// How many copies must be read: one or all
    #[arg(long)]
    pub consistency: Option<String>,
}

impl ConstraintsCommand {
    /// Sends the query and prints the answer.
    ///
    /// # Errors
    ///
    /// Returns a [`CommandFailure`] if the node rejects the query or does not respond.
    pub fn run(
        &self,
        client: &NodeClient,
        keys: &Path,
        console: &mut CommandConsole<'_>,
    ) -> Result<(), CommandFailure> {
        let terms = [
            ("as_of", &self.as_of),
            ("valid_at", &self.valid_at),
            ("consistency", &self.consistency),
        ];
        let terms = terms
            .into_iter()
            .filter_map(|(name, value)| Some((name, value.clone()?)));
        let terms = terms.chain(self.aliases.parameter());
        let parameters: Vec<_> = [("context", self.subject.clone())]
            .into_iter()
            .chain(terms)
            .collect();
        crate::ask::<ConstraintsAnswer>(client, "/v1/constraints", &parameters, keys, console)
    }
}

/// A rule as a row of a table.
pub(crate) struct RuleRow<'a> {
    constraint: &'a Constraint,
    /// The rule's subject; `None` if all rows share one subject.
    subject: Option<&'a str>,
    is_conflicting: bool,
}

impl<'a> RuleRow<'a> {
    /// Creates a row for a single question's rule, without the subject.
    pub(crate) fn of(constraint: &'a Constraint) -> Self {
        Self {
            constraint,
            subject: None,
            is_conflicting: false,
        }
    }

    fn binding(binding: &'a Binding) -> Self {
        let Binding {
            subject,
            is_conflicting,
            constraint,
        } = binding;
        Self {
            constraint,
            subject: Some(subject),
            is_conflicting: *is_conflicting,
        }
    }
}

impl ReadableAnswer for ConstraintsAnswer {
    fn show(&self, show: &mut ShowOptions<'_, '_>) -> io::Result<()> {
        let Self { result, meta } = self;
        show.age(meta)?;
        for (name, bindings) in [
            ("Must use", &result.must_use),
            ("Forbidden", &result.forbidden),
        ] {
            let name = show.console.paint(TextTone::Strong, name);
            if bindings.is_empty() {
                show.console.line(format_args!("{name}: nothing"))?;
                continue;
            }
            show.console.line(name)?;
            show.rules(&bindings.iter().map(RuleRow::binding).collect::<Vec<_>>())?;
        }
        if result.must_use.iter().any(|binding| binding.is_conflicting) {
            let warning = "! is both required and forbidden. The conflict is unresolved: ask the \
                 sources of both claims.";
            let warning = show.console.paint(TextTone::Bad, warning);
            show.console.line(warning)?;
        }
        show.excluded(result.excluded.iter().map(|claim| &claim.excluded))?;
        show.damaged(meta)
    }
}

impl ShowOptions<'_, '_> {
    /// Prints a table of rules, with one row per value and one line per claim in each row.
    pub(crate) fn rules(&mut self, rules: &[RuleRow<'_>]) -> io::Result<()> {
        let mut table = self
            .console
            .table(&["", "Value", "Of", "Who", "Tier", "When", "Claim"]);
        for RuleRow {
            constraint,
            subject,
            is_conflicting,
        } in rules
        {
            let each = |show: &dyn Fn(&Claim) -> String| {
                constraint
                    .claims
                    .iter()
                    .map(show)
                    .collect::<Vec<_>>()
                    .join("\n")
            };
            let cells = [
                Cell::new(if *is_conflicting { "!" } else { "" }),
                Cell::new(self.value(&constraint.object))
                    .set_alignment(alignment(&constraint.object)),
                Cell::new(subject.map_or_else(String::new, harmless)),
                Cell::new(each(&|claim| self.who(claim))),
                Cell::new(each(&tier)),
                Cell::new(each(&|claim| self.when(claim))),
                Cell::new(each(&|claim| self.id(&claim.id))),
            ];
            table.add_row(cells.map(|cell| {
                if *is_conflicting {
                    cell.fg(Color::Red)
                } else {
                    cell
                }
            }));
        }
        show_column(
            &mut table,
            "Of",
            rules.iter().any(|rule| rule.subject.is_some()),
        );
        self.console.line(table.trim_fmt())
    }
}

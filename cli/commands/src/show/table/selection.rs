//! The flags that choose the rows and cells of a table.

use answers::{AliasTerms, ComparisonTerms};
use host::text_input::composed;
use model::table::quoted_column;
use terminal::time_flags;

/// Flags that select the rows and cells of a table.
#[derive(Clone, Debug, clap::Args)]
pub struct RowSelection {
    /// Only subjects with this prefix
    #[arg(long)]
    pub prefix: Option<String>,
    /// Only these predicates, in this order; may be repeated
    #[arg(long, num_args = 1..)]
    pub predicate: Vec<String>,
    /// Only rows that meet this, like 'country = Peru and elevation > 3000 m'; may be repeated
    #[arg(long = "where", value_name = "CONDITION")]
    pub conditions: Vec<String>,
    /// Says whether each cell is contested, or a tie
    #[arg(long)]
    pub marks: bool,
    /// Says who supports each cell
    #[arg(long)]
    pub sources: bool,
    /// Only values valid at this time, like 2019 or now [default: a row for each period]
    #[arg(long, value_name = "TIME", value_parser = time_flags::for_time_parameter)]
    pub valid_at: Option<String>,
    /// How to resolve conflicts, as in `query`; the lens must pick a winner
    #[arg(long)]
    pub lens: Option<String>,
    /// Flags that control when two values count as equal.
    #[command(flatten)]
    pub comparison: ComparisonTerms,
    /// Whether aliases are followed.
    #[command(flatten)]
    pub aliases: AliasTerms,
}

impl RowSelection {
    /// Converts the flags into query parameters of `/v1/table`.
    pub(crate) fn parameters(&self) -> Vec<(&'static str, String)> {
        let joined =
            |parts: &[String], between| (!parts.is_empty()).then(|| composed(&parts.join(between)));
        let columns = Vec::from_iter(self.predicate.iter().map(|name| quoted_column(name)));
        let terms = [
            ("prefix", self.prefix.as_deref().map(composed)),
            ("columns", joined(&columns, ",")),
            ("where", joined(&self.conditions, " and ")),
            ("marks", self.marks.then(|| "true".to_owned())),
            ("sources", self.sources.then(|| "true".to_owned())),
            ("valid_at", self.valid_at.clone()),
            ("lens", self.lens.clone()),
            (
                "aliases",
                self.aliases
                    .parameter()
                    .is_none()
                    .then(|| "ignore".to_owned()),
            ),
        ];
        let given = terms
            .into_iter()
            .filter_map(|(name, value)| Some((name, value?)));
        given.chain(self.comparison.parameters()).collect()
    }
}

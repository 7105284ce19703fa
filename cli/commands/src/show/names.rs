//! `stemedb show names`: the subjects, predicates, agents or sources in use.

use crate::search::ClaimTerms;
use answers::record_name::complete_ids;
use answers::tables::warn_of_loss;
use api_types::answer::{CountedTerm, Terms};
use clap::ValueEnum;
use comfy_table::{Cell, CellAlignment};
use signing::key_folder::KeyFolder;
use std::cmp::Reverse;
use std::path::Path;
use stemedb_client::NodeClient;
use stemedb_client::typed::understood;
use terminal::console::{CommandConsole, TextTone};
use terminal::failure::CommandFailure;
use terminal::text::{grouped, harmless};

/// The field by which `show names` groups and counts claims.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub enum ListedNames {
    /// The subjects of claims
    Subjects,
    /// The predicates in use
    Predicates,
    /// The agents that sign claims
    Agents,
    /// The sources that claims cite
    Sources,
}

/// Lists the names in use.
#[derive(Clone, Debug, clap::Args)]
pub struct ListCommand {
    /// The names to list: subjects, predicates, agents or sources
    #[arg(value_enum, hide_possible_values = true)]
    pub names: ListedNames,
    /// Counts only claims with these words
    pub words: Vec<String>,
    /// Filters on the claims to count.
    #[command(flatten)]
    pub claims: ClaimTerms,
    /// The maximum number of names on a page [default: 100]
    #[arg(long, value_name = "NUMBER")]
    pub limit: Option<String>,
    /// Only names after this one
    #[arg(long, value_name = "NAME")]
    pub after: Option<String>,
    /// Lists all names, those with the most claims first
    #[arg(long, conflicts_with_all = ["limit", "after"])]
    pub all: bool,
}

impl ListCommand {
    /// Fetches the names, and prints each with its number of claims.
    ///
    /// # Errors
    ///
    /// [`CommandFailure`] if the node refuses the request or does not respond.
    pub fn run(
        &self,
        client: &NodeClient,
        keys: &Path,
        console: &mut CommandConsole<'_>,
    ) -> Result<(), CommandFailure> {
        let by = match self.names {
            ListedNames::Subjects => "subject",
            ListedNames::Predicates => "predicate",
            ListedNames::Agents => "agent",
            ListedNames::Sources => "source",
        };
        let mut parameters = self.claims.parameters(&self.words);
        complete_ids(client, &mut parameters)?;
        parameters.push(("by", by.to_owned()));
        let limit = self.limit.clone().or(self.all.then(|| "1000".to_owned()));
        parameters.extend(limit.map(|limit| ("limit", limit)));
        let mut after = self.after.clone();
        let mut terms = Vec::new();
        let cursor = loop {
            parameters.retain(|(name, _)| *name != "after");
            parameters.extend(after.take().map(|after| ("after", after)));
            let answer = client.get("/v1/terms", &parameters)?.taken()?;
            if console.is_json {
                console.line(&answer)?;
            }
            let page: Terms = understood(answer)?;
            terms.extend(page.terms);
            if !self.all || page.cursor.is_none() {
                warn_of_loss(console, page.may_be_incomplete && !console.is_json)?;
                break page.cursor;
            }
            after = page.cursor;
        };
        if console.is_json {
            return Ok(());
        }
        if terms.is_empty() {
            return Ok(console.line("There are none.")?);
        }
        if self.all {
            terms.sort_by_key(|term| Reverse(term.claims));
        }
        let names = KeyFolder::new(keys, true).names();
        let mut table = console.table(&["Claims", by, "Name", "Tier", "Address"]);
        for term in &terms {
            let text = |text: Option<&str>| harmless(text.unwrap_or_default());
            let name = names.get(&term.name).map(|name| harmless(name));
            table.add_row([
                Cell::new(grouped(term.claims)).set_alignment(CellAlignment::Right),
                Cell::new(match self.names {
                    ListedNames::Agents | ListedNames::Sources => console.id(&term.name),
                    ListedNames::Subjects | ListedNames::Predicates => harmless(&term.name),
                }),
                Cell::new(name.unwrap_or_else(|| text(term.title.as_deref()))),
                Cell::new(text(term.source_class.as_deref())),
                Cell::new(text(term.url.as_deref())),
            ]);
        }
        let is_named = |term: &CountedTerm| term.title.is_some() || names.contains_key(&term.name);
        let shown = [
            ("Name", terms.iter().any(is_named)),
            ("Tier", terms.iter().any(|term| term.source_class.is_some())),
            ("Address", terms.iter().any(|term| term.url.is_some())),
        ];
        for (column, is_shown) in shown {
            answers::tables::show_column(&mut table, column, is_shown);
        }
        console.line(table.trim_fmt())?;
        if let Some(cursor) = cursor {
            let hint = format!("There may be more: --after {}, or --all", harmless(&cursor));
            console.line(console.paint(TextTone::Dim, &hint))?;
        }
        Ok(())
    }
}

//! Prints an answer with a winner as a table with one row per value.

use super::decided::{ClaimPlace, certain_to, certainty, placed, tally, track_record, value_lines};
use super::labels::labelled;
use super::tables::{ShowOptions, alignment, show_column, tier};
use api_types::answer::{Claim, ClaimObject, Decided, Decimal};
use comfy_table::{Attribute, Cell, CellAlignment, Color};
use std::collections::BTreeSet;
use std::io;
use terminal::text::{fraction, grouped, millionths};

/// Maximum number of sources named in a row.
const NAMED_MAX: usize = 5;
/// Maximum number of a value's variants shown in a row.
const VARIANTS_MAX: usize = 4;

impl ShowOptions<'_, '_> {
    /// Prints the answer's table, followed by its explanation and confidence.
    pub(crate) fn decided(&mut self, decided: &Decided) -> io::Result<()> {
        match self.is_by_value {
            true => self.value_table(decided)?,
            false => self.claims(placed(decided).map(|(claim, place)| (claim, Some(place))))?,
        }
        // The table shows each value once, so print the full list if it has duplicates.
        if decided.held().count() > decided.beside.len() + 1 {
            let values: Vec<_> = decided.held().map(|claim| self.measured(claim)).collect();
            self.console
                .line(format_args!("In order: {}", values.join(", ")))?;
        }
        self.console.line(self.why(decided))?;
        let remarks = self.remarks(decided);
        remarks.iter().try_for_each(|line| self.console.line(line))
    }

    /// Returns the sentences that follow the explanation, such as claim counts and confidence.
    pub fn remarks(&self, decided: &Decided) -> Vec<String> {
        let certainty = certainty(decided, |agent| self.agent(agent));
        tally(decided).into_iter().chain(certainty).collect()
    }

    /// Prints one row per value, with the tier, time and id of the value's strongest claim.
    fn value_table(&mut self, decided: &Decided) -> io::Result<()> {
        let lines = value_lines(decided);
        let header = [
            "", "Value", "Share", "Weight", "Who", "Tier", "When", "Claim",
        ];
        let mut table = self.console.table(&header);
        for line in &lines {
            let best = line.claims.first().copied();
            let figure = |figure: Option<Decimal>, print: &dyn Fn(u64) -> String| {
                let text =
                    figure.map_or_else(String::new, |figure| print(millionths(figure.get())));
                Cell::new(text).set_alignment(CellAlignment::Right)
            };
            let cells = [
                Cell::new(line.place.mark()),
                Cell::new(self.with_variants(line.object, line.variants, &line.claims))
                    .set_alignment(alignment(line.object)),
                figure(line.share, &|share| certain_to(share, decided)),
                figure(line.weight, &fraction),
                Cell::new(self.sources_of(&line.claims, line.sources)),
                Cell::new(best.map_or_else(String::new, tier)),
                Cell::new(best.map_or_else(String::new, |claim| self.when(claim))),
                Cell::new(best.map_or_else(String::new, |claim| self.id(&claim.id))),
            ];
            let strong = |cell: Cell| cell.add_attribute(Attribute::Bold).fg(Color::Green);
            let holds = line.place != ClaimPlace::Opposing;
            table.add_row(cells.map(|cell| if holds { strong(cell) } else { cell }));
        }
        let has_shares = lines.iter().any(|line| line.share.is_some());
        let has_weights = lines.iter().any(|line| line.weight.is_some());
        show_column(&mut table, "Share", has_shares);
        show_column(&mut table, "Weight", has_weights && !has_shares);
        self.console.line(table.trim_fmt())
    }

    /// Formats a value, with its variants (other spellings and near numbers) on the lines below.
    pub(crate) fn with_variants(
        &self,
        object: &ClaimObject,
        variants: &[ClaimObject],
        claims: &[&Claim],
    ) -> String {
        self.spellings(object, variants, claims, labelled)
    }

    /// Formats a value and its variants. `label` adds details, such as the unit, from each one's
    /// claim.
    pub(crate) fn spellings(
        &self,
        object: &ClaimObject,
        variants: &[ClaimObject],
        claims: &[&Claim],
        label: fn(String, Option<&Claim>) -> String,
    ) -> String {
        let value = |object: &ClaimObject| {
            let stating = claims.iter().find(|claim| claim.object == *object);
            label(self.value(object), stating.or(claims.first()).copied())
        };
        let shown = variants.iter().take(VARIANTS_MAX);
        let shown = shown.map(|variant| format!("also {}", value(variant)));
        let lines = std::iter::once(value(object))
            .chain(shown)
            .chain(more(variants.len().saturating_sub(VARIANTS_MAX)));
        lines.collect::<Vec<_>>().join("\n")
    }

    /// Formats the first few authors of a value with their track records, then "and N more" up to
    /// the total of `sources`.
    pub(crate) fn sources_of(&self, claims: &[&Claim], sources: usize) -> String {
        let name = |claim: &&Claim| match track_record(claim) {
            Some(record) => format!("{} ({record})", self.who(claim)),
            None => self.who(claim),
        };
        // A list may have a value twice.
        let mut seen = BTreeSet::new();
        let mut claims = claims.to_vec();
        claims.retain(|&claim| {
            seen.insert((&claim.authors, &claim.source_hash, &claim.stated_subject))
        });
        let names: Vec<_> = claims.iter().take(NAMED_MAX).map(name).collect();
        let unnamed = sources.max(claims.len()) - names.len();
        let names = [names.join(", ")].into_iter().chain(more(unnamed));
        names.collect::<Vec<_>>().join(" ").trim_start().to_owned()
    }
}

pub(crate) fn more(count: usize) -> Option<String> {
    (count > 0).then(|| format!("and {} more", grouped(count as u64)))
}

//! Answers as tables that a person reads at a glance.
//!
//! Tables with one row per value always have short ids. Other tables shorten ids only in a narrow
//! terminal. In a pipe, their ids and long texts are printed in full.

use super::decided::{ClaimPlace, difference, ruling, track_record};
use super::labels::{labelled, listed, other_periods, shown_authors, with_stated_names, with_unit};
use super::survey::counting;
use super::value_table::more;
use crate::constraints::RuleRow;
use api_types::answer::{
    Abridged, Answer, Claim, ClaimObject, Conflict, Decided, Decimal, Excluded, Layered, Meta,
    MoreClaims, NamedSource, Position, QueryAnswer, ShownStatement, Unanswered, Votes,
};
use comfy_table::{Attribute, Cell, CellAlignment, Color, ColumnConstraint, Table};
use intake::PERIOD_META_KEY;
use model::Timestamp;
use serde::de::DeserializeOwned;
use std::collections::BTreeMap;
use std::io;
use std::sync::Arc;
use terminal::connection::INCOMPLETE;
use terminal::console::{CommandConsole, TextTone, tell};
use terminal::text::{
    ago, bar, date, fraction, grouped, harmless, millionths, number, percent, short,
};

/// Text values are truncated to this many characters in a terminal.
const TEXT_CHARS_MAX: usize = 160;
/// The width of a 100 % bar, in terminal cells.
const BAR_CELLS: u64 = 16;

/// A printer of answers: the console, and the names to show for agents and sources.
#[derive(Debug)]
pub struct ShowOptions<'a, 'c> {
    /// The console that tables are printed to.
    pub console: &'a mut CommandConsole<'c>,
    /// The names of this machine's identities, by agent id.
    pub(crate) names: BTreeMap<String, String>,
    /// The sources that the page's claims cite, by id.
    pub sources: BTreeMap<String, Arc<NamedSource>>,
    /// The authors' self-declared names, by agent id.
    pub agents: BTreeMap<String, String>,
    /// Whether to print one row per value, with short ids, rather than one row per claim.
    pub is_by_value: bool,
    /// The advice that is printed if the page has no claims.
    pub(crate) advice: String,
}

/// A node's response that can be printed in human-readable form.
pub(crate) trait ReadableAnswer: DeserializeOwned {
    /// Prints the response as tables.
    fn show(&self, show: &mut ShowOptions<'_, '_>) -> io::Result<()>;
}

impl ReadableAnswer for QueryAnswer {
    fn show(&self, show: &mut ShowOptions<'_, '_>) -> io::Result<()> {
        let Self { result, meta } = self;
        show.sources.clone_from(&meta.sources);
        show.agents.clone_from(&meta.agents);
        show.age(meta)?;
        if result.answers.is_empty() && meta.damaged.is_empty() && meta.cursor.is_none() {
            show.console.line("There are no claims on that.")?;
            tell(&show.advice);
            return Ok(());
        }
        for (position, answer) in result.answers.iter().enumerate() {
            if position > 0 {
                show.console.line("")?;
            }
            let lens = answer.decided().and_then(|decided| decided.lens.as_ref());
            show.heading(answer, lens.unwrap_or(&meta.lens))?;
            let periods = other_periods(answer);
            if periods.is_empty() || !counting(answer).is_empty() {
                show.outcome(answer)?;
            } else {
                show.console.line("No claim is valid at that time.")?;
            }
            // A time series has many other periods, so list their names instead of their claims.
            let is_folded = |one: &&Excluded| {
                show.is_by_value
                    && one.reason == "not_valid"
                    && one.claim.meta.contains_key(PERIOD_META_KEY)
            };
            let excluded: Vec<_> = answer
                .excluded()
                .iter()
                .filter(|it| !is_folded(it))
                .collect();
            show.excluded(excluded.into_iter())?;
            if answer.has_more_excluded() {
                let note = "Older claims that do not count are left out: --lens none lists them.";
                show.console.line(note)?;
            }
            if !periods.is_empty() {
                let periods = listed(&periods);
                show.console.line(format_args!(
                    "There are claims for {periods}: choose with --valid-at, or see `stemedb show \
                     table`."
                ))?;
            }
        }
        show.damaged(meta)?;
        if let Some(cursor) = &meta.cursor {
            let hint = format!("There may be more: --cursor {cursor}");
            let hint = show.console.paint(TextTone::Dim, &hint);
            show.console.line(format_args!("\n{hint}"))?;
        }
        Ok(())
    }
}

/// Prints the warning for an answer that may be incomplete.
pub fn warn_of_loss(console: &mut CommandConsole<'_>, is_marked: bool) -> io::Result<()> {
    if !is_marked {
        return Ok(());
    }
    console.line(console.paint(TextTone::Bad, INCOMPLETE))
}

impl<'a, 'c> ShowOptions<'a, 'c> {
    /// The default options. `names` has the names of agents, by id.
    pub fn new(console: &'a mut CommandConsole<'c>, names: BTreeMap<String, String>) -> Self {
        Self {
            console,
            names,
            sources: BTreeMap::new(),
            agents: BTreeMap::new(),
            is_by_value: false,
            advice: "Names must match exactly; `stemedb search WORDS` finds similar ones.".into(),
        }
    }
}

impl ShowOptions<'_, '_> {
    /// Prints warnings if the answer may be incomplete, or its age is unknown.
    pub(crate) fn age(&mut self, meta: &Meta) -> io::Result<()> {
        warn_of_loss(self.console, meta.may_be_incomplete)?;
        // The client has already warned of an answer that is marked `stale`.
        if meta.freshness_ms.is_some() || meta.stale {
            return Ok(());
        }
        let warning = "This may be stale: the nodes that answered have been away, and no other \
            copy could be reached.";
        let warning = self.console.paint(TextTone::Warning, warning);
        self.console.line(warning)
    }

    /// Prints warnings for questions that are damaged, abridged, or have unlisted claims.
    pub(crate) fn damaged(&mut self, meta: &Meta) -> io::Result<()> {
        for Abridged {
            subject,
            predicate,
            claims_left_out,
        } in &meta.abridged
        {
            let warning = format!(
                "{}  {}  is answered from its newest claims; {} older ones are too many to count",
                harmless(subject),
                harmless(predicate),
                grouped(*claims_left_out)
            );
            let warning = self.console.paint(TextTone::Warning, &warning);
            self.console.line(warning)?;
        }
        for more in &meta.more_claims {
            let warning = self.console.paint(TextTone::Warning, &more_claims(more));
            self.console.line(warning)?;
        }
        for Unanswered {
            subject,
            predicate,
            position,
        } in &meta.damaged
        {
            let warning = format!(
                "{}  {}  not answered: a claim is damaged on the node's disk at {position}; send \
                 it again to repair it",
                harmless(subject),
                harmless(predicate)
            );
            let warning = self.console.paint(TextTone::Bad, &warning);
            self.console.line(warning)?;
        }
        Ok(())
    }

    fn heading(&mut self, answer: &Answer, lens: &str) -> io::Result<()> {
        let (subject, predicate) = answer.question();
        let period = answer.period().map(|it| it.label.as_str());
        let question =
            Vec::from_iter([subject, predicate].into_iter().chain(period).map(harmless)).join("  ");
        let question = self.console.paint(TextTone::Strong, &question);
        let lens = self.console.paint(TextTone::Dim, &format!("by {lens}"));
        self.console.line(format_args!("{question}  {lens}"))
    }

    fn outcome(&mut self, answer: &Answer) -> io::Result<()> {
        match answer {
            Answer::Decision(decided) => self.decided(decided),
            Answer::Candidates(all) => {
                self.claims(all.candidates.iter().map(|claim| (claim, None)))
            }
            Answer::Conflict(contested) => {
                self.conflict(&contested.conflict)?;
                let Some(decision) = &contested.decision else {
                    return Ok(());
                };
                self.console
                    .line(ruling(decision, "", |agent| self.agent(agent)))
            }
            Answer::Constraints(ruled) => {
                self.rules(&Vec::from_iter(ruled.constraints.iter().map(RuleRow::of)))
            }
            Answer::Layers(layered) => self.layers(layered),
        }
    }

    /// Prints one row per claim, marking the winner and the claims beside or supporting it. Trust
    /// is shown only if it differs between claims, and votes only if there are any.
    pub(crate) fn claims<'a>(
        &mut self,
        claims: impl Iterator<Item = (&'a Claim, Option<ClaimPlace>)>,
    ) -> io::Result<()> {
        let claims: Vec<_> = claims.collect();
        let header = [
            "", "Value", "Weight", "Trust", "Votes", "Who", "Record", "Tier", "When", "Claim",
        ];
        let mut table = self.console.table(&header);
        for (claim, place) in &claims {
            let weight = match claim.weight {
                Some(weight) => fraction(millionths(weight.get())),
                None => format!("({})", fraction(millionths(claim.confidence.get()))),
            };
            let trust = claim.trust.map(|trust| fraction(millionths(trust.get())));
            let votes = |votes: &Votes| format!("{:+} of {}", votes.weight.get(), votes.voters);
            let cells = [
                Cell::new(place.map_or("", ClaimPlace::mark)),
                Cell::new(self.claimed(claim)).set_alignment(alignment(&claim.object)),
                Cell::new(weight).set_alignment(CellAlignment::Right),
                Cell::new(trust.unwrap_or_default()).set_alignment(CellAlignment::Right),
                Cell::new(claim.votes.as_ref().map_or_else(String::new, votes))
                    .set_alignment(CellAlignment::Right),
                Cell::new(self.who(claim)),
                Cell::new(track_record(claim).unwrap_or_default()),
                Cell::new(tier(claim)),
                Cell::new(self.when(claim)),
                Cell::new(self.id(&claim.id)),
            ];
            let strong = |cell: Cell| cell.add_attribute(Attribute::Bold).fg(Color::Green);
            let stands = place.is_some_and(|place| place != ClaimPlace::Opposing);
            table.add_row(cells.map(|cell| if stands { strong(cell) } else { cell }));
        }
        let trust = claims.first().map(|(claim, _)| claim.trust);
        show_column(
            &mut table,
            "Trust",
            claims.iter().any(|(claim, _)| Some(claim.trust) != trust),
        );
        show_column(
            &mut table,
            "Votes",
            claims.iter().any(|(claim, _)| claim.votes.is_some()),
        );
        let has_records = claims
            .iter()
            .any(|(claim, _)| track_record(claim).is_some());
        show_column(&mut table, "Record", has_records);
        self.console.line(table.trim_fmt())
    }

    /// Prints a conflict with one row per value, or per list if order matters.
    fn conflict(&mut self, conflict: &Conflict) -> io::Result<()> {
        let mut table = self
            .console
            .table(&["Value", "Share", "", "Who", "Tier", "When"]);
        if conflict.statements.iter().any(|one| one.ordered) {
            for (list, claims) in with_claims(conflict) {
                table.add_row(self.rival(Cell::new(self.stated(list)), list.share, &claims));
            }
        } else {
            table.add_rows(conflict.values.iter().map(|one| self.position(one)));
        }
        if !conflict.values.is_empty() {
            self.console.line(table.trim_fmt())?;
        }
        self.verdict(conflict)
    }

    fn position(&self, position: &Position) -> Vec<Cell> {
        let claims = Vec::from_iter(&position.claims);
        let value = Cell::new(self.with_variants(&position.object, &position.variants, &claims));
        self.rival(
            value.set_alignment(alignment(&position.object)),
            position.share,
            &claims,
        )
    }

    /// The values of a statement, in their order.
    pub(crate) fn stated(&self, statement: &ShownStatement) -> String {
        let values = statement.values.iter().map(|one| match &one.unit {
            Some(unit) => format!("{} {}", self.value(&one.object), harmless(unit)),
            None => self.value(&one.object),
        });
        let values: Vec<_> = values
            .chain(statement.values_left_out.and_then(more))
            .collect();
        values.join(", ")
    }

    /// Builds the table row for one side of a conflict, with a bar for its share.
    fn rival(&self, stated: Cell, share: Option<Decimal>, claims: &[&Claim]) -> Vec<Cell> {
        let each = |show: &dyn Fn(&Claim) -> String| {
            let lines: Vec<_> = claims.iter().copied().map(show).collect();
            lines.join("\n")
        };
        let share = share.map(|share| millionths(share.get()));
        vec![
            stated,
            Cell::new(share.map_or_else(|| "-".to_owned(), percent))
                .set_alignment(CellAlignment::Right),
            Cell::new(share.map_or_else(String::new, |share| bar(share, BAR_CELLS)))
                .fg(Color::Cyan),
            Cell::new(each(&|claim| self.who(claim))),
            Cell::new(each(&tier)),
            Cell::new(each(&|claim| self.when(claim))),
        ]
    }

    fn verdict(&mut self, conflict: &Conflict) -> io::Result<()> {
        let tone = match &*conflict.verdict {
            "unanimous" => TextTone::Good,
            "agreed" => TextTone::Warning,
            "contested" => TextTone::Bad,
            _ => TextTone::Dim,
        };
        let verdict = self.console.paint(tone, &conflict.verdict);
        let score = match conflict.score.map(Decimal::get) {
            Some(score) => format!("conflict score {score:.3}"),
            None => "no conflict score, since no claim has any weight".to_owned(),
        };
        let scale = self.console.paint(
            TextTone::Dim,
            "(0: all say the same; 1: each says something else)",
        );
        self.console
            .line(format_args!("{verdict}, {score} {scale}"))?;
        match &conflict.kind {
            Some(kind) => self
                .console
                .line(format_args!("Kind: {}.", difference(kind))),
            None => Ok(()),
        }
    }

    fn layers(&mut self, layered: &Layered) -> io::Result<()> {
        let mut table =
            self.console
                .table(&["", "Tier", "Value", "Who", "When", "Inside the tier"]);
        for tier in &layered.tiers {
            let place = tier_place(&tier.winner, layered);
            let won = place == ClaimPlace::Winner;
            let cells = [
                Cell::new(place.mark()),
                Cell::new(&tier.tier),
                Cell::new(self.values(tier.held())).set_alignment(alignment(&tier.winner.object)),
                Cell::new(self.who(&tier.winner)),
                Cell::new(self.when(&tier.winner)),
                Cell::new(match tier.conflict.score.map(Decimal::get) {
                    Some(score) => format!("{}, {score:.3}", tier.conflict.verdict),
                    None => tier.conflict.verdict.to_string(),
                }),
            ];
            let strong = |cell: Cell| cell.add_attribute(Attribute::Bold).fg(Color::Green);
            table.add_row(cells.map(|cell| if won { strong(cell) } else { cell }));
        }
        self.console.line(table.trim_fmt())?;
        if let Some(strongest) = layered.tiers.first() {
            self.sentence(&format!("{}: {}", strongest.tier, strongest.explanation))?;
        }
        self.console.line("Between the tiers:")?;
        self.verdict(&layered.cross_tier)
    }

    pub(crate) fn excluded<'a>(
        &mut self,
        excluded: impl ExactSizeIterator<Item = &'a Excluded>,
    ) -> io::Result<()> {
        if excluded.len() == 0 {
            return Ok(());
        }
        let mut table = self
            .console
            .table(&["Excluded", "Who", "When", "Claim", "Why"]);
        for Excluded {
            explanation, claim, ..
        } in excluded
        {
            table.add_row(
                [
                    Cell::new(self.claimed(claim)),
                    Cell::new(self.who(claim)),
                    Cell::new(self.when(claim)),
                    Cell::new(self.id(&claim.id)),
                    Cell::new(self.explanation(explanation)),
                ]
                .map(|cell| cell.add_attribute(Attribute::Dim)),
            );
        }
        self.console.line(table.trim_fmt())
    }

    pub(crate) fn sentence(&mut self, text: &str) -> io::Result<()> {
        self.console.line(self.explanation(text))
    }

    /// The explanation of an answer, which names the winner's source as the tables do. The node
    /// writes `agent 3b6a27bc` for a source without a title.
    pub fn why(&self, decided: &Decided) -> String {
        let mut text = self.explanation(&decided.explanation);
        let Some(winner) = &decided.winner else {
            return text;
        };
        let Some(author) = winner.authors.first() else {
            return text;
        };
        let shown = shown_authors(winner, &self.names).first().unwrap_or(author);
        let is_named = self.names.contains_key(shown) || self.agents.contains_key(shown);
        let is_quoted = |before: &str| before.matches('“').count() > before.matches('”').count();
        let keys = winner
            .signed_by
            .iter()
            .filter(|_| winner.authors.len() == 1);
        let found = keys.chain([author]).find_map(|key| {
            let words = format!("agent {key:.8}");
            let mut starts = text.match_indices(&words).map(|(start, _)| start);
            let start = starts.find(|start| text.get(..*start).is_some_and(|it| !is_quoted(it)))?;
            Some(start..start + words.len())
        });
        if let Some(words) = found {
            let name = match is_named {
                true => self.agent(shown),
                false => short(author),
            };
            text.replace_range(words, &name);
        }
        text
    }

    /// Sanitises an explanation from the node, and shortens its ids as the tables do.
    pub fn explanation(&self, text: &str) -> String {
        let word = |word: &str| {
            let id = word.trim_end_matches([',', '.']);
            let is_id = id.len() == 64 && id.bytes().all(|byte| byte.is_ascii_hexdigit());
            if is_id {
                self.id(id) + word.trim_start_matches(id)
            } else {
                word.to_owned()
            }
        };
        harmless(text)
            .split(' ')
            .map(word)
            .collect::<Vec<_>>()
            .join(" ")
    }

    /// The value of a claim with its unit and its period.
    pub fn claimed(&self, claim: &Claim) -> String {
        labelled(self.value(&claim.object), Some(claim))
    }

    /// The value of a claim with its unit.
    pub fn measured(&self, claim: &Claim) -> String {
        with_unit(self.value(&claim.object), Some(claim))
    }

    pub(crate) fn value(&self, object: &ClaimObject) -> String {
        let text = match object {
            ClaimObject::Number(literal) => return number(&literal.to_string()),
            ClaimObject::Boolean(boolean) => return boolean.to_string(),
            ClaimObject::Text(text) => harmless(text),
            ClaimObject::Unknown { .. } => harmless(&object.to_string()),
            ClaimObject::Reference(subject) => format!("→ {}", harmless(subject)),
        };
        if self.console.for_person && text.chars().count() > TEXT_CHARS_MAX {
            return text.chars().take(TEXT_CHARS_MAX).chain(['…']).collect();
        }
        text
    }

    /// Formats the claims' values, one per line.
    fn values<'a>(&self, claims: impl Iterator<Item = &'a Claim>) -> String {
        let values: Vec<_> = claims.map(|claim| self.claimed(claim)).collect();
        values.join("\n")
    }

    /// Formats a claim's authors. Local identities appear by name. Others appear by their source's
    /// title or self-declared name, plus a short key, since anyone can choose any name.
    pub fn who(&self, claim: &Claim) -> String {
        with_stated_names(self.authors(claim), claim)
    }

    fn authors(&self, claim: &Claim) -> String {
        let source = claim
            .source_hash
            .as_ref()
            .and_then(|id| self.sources.get(id));
        if let Some(source) = source
            && !claim.cites
            && let [author] = claim.authors.as_slice()
        {
            let Some(name) = self.names.get(author) else {
                return format!("{} ({})", harmless(&source.title), short(author));
            };
            // The title of an edition, such as "Atlas 2" by "Atlas", says more than the name.
            if source.title.starts_with(&format!("{name} ")) {
                return harmless(&source.title);
            }
        }
        let authors = shown_authors(claim, &self.names);
        let names: Vec<_> = authors.iter().map(|id| self.agent(id)).collect();
        let names = names.join(", ");
        let Some(source) = source.filter(|_| claim.cites) else {
            return names;
        };
        let title = harmless(&source.title);
        match claim.source_hash.as_ref().filter(|_| source.has_namesakes) {
            Some(id) => format!("{names}, citing {title} ({})", short(id)),
            None => format!("{names}, citing {title}"),
        }
    }

    /// Formats an agent by its local name, else by its self-declared name and short key, else by
    /// id.
    pub(crate) fn agent(&self, agent: &str) -> String {
        match (self.names.get(agent), self.agents.get(agent)) {
            (Some(name), _) => harmless(name),
            (None, Some(name)) => format!("{} ({})", harmless(name), short(agent)),
            (None, None) => self.id(agent),
        }
    }

    /// When a claim was made, as a person reads it.
    pub fn when(&self, claim: &Claim) -> String {
        Timestamp::from_ms(claim.timestamp).map_or_else(String::new, |time| {
            format!("{} ({})", date(time), ago(time, self.console.now))
        })
    }

    pub(crate) fn id(&self, id: &str) -> String {
        match self.is_by_value {
            true => short(id),
            false => self.console.id(id),
        }
    }
}

/// The competing statements, each with one claim for each of its authors.
pub(crate) fn with_claims(
    conflict: &Conflict,
) -> impl Iterator<Item = (&ShownStatement, Vec<&Claim>)> {
    let claims = conflict.values.iter().flat_map(|value| &value.claims);
    let by_id: BTreeMap<_, _> = claims.map(|claim| (&claim.id, claim)).collect();
    conflict.statements.iter().map(move |statement| {
        let ids = statement.claims.iter();
        let mut claims: Vec<_> = ids.filter_map(|id| by_id.get(id).copied()).collect();
        claims.dedup_by(|one, other| one.authors == other.authors);
        (statement, claims)
    })
}

/// How a tier's winning claim relates to the overall winner.
pub(crate) fn tier_place(claim: &Claim, layered: &Layered) -> ClaimPlace {
    match &layered.winner {
        Some(winner) if winner.id == claim.id => ClaimPlace::Winner,
        Some(winner) if agree(&layered.cross_tier, winner, claim) => ClaimPlace::Supporting,
        Some(_) | None => ClaimPlace::Opposing,
    }
}

/// Whether the node groups two claims under the same value.
fn agree(conflict: &Conflict, one: &Claim, other: &Claim) -> bool {
    conflict.values.iter().any(|position| {
        let has = |claim: &Claim| position.claims.iter().any(|it| it.id == claim.id);
        has(one) && has(other)
    })
}

/// Formats a claim's effective tier, adding its declared tier if that differs.
pub(crate) fn tier(claim: &Claim) -> String {
    let tier = &claim.effective_tier;
    match claim.source_class.as_ref().filter(|class| *class != tier) {
        Some(class) => format!("{tier} (claims {class})"),
        None => tier.to_string(),
    }
}

/// The warning for an answer that lists only a part of its claims.
pub(crate) fn more_claims(more: &MoreClaims) -> String {
    format!(
        "{}  {}  has more claims than are listed: a query with --claims-from {} continues",
        harmless(&more.subject),
        harmless(&more.predicate),
        more.claims_from
    )
}

/// Hides the named column unless `is_shown`.
pub fn show_column(table: &mut Table, name: &str, is_shown: bool) {
    let position = table
        .header()
        .and_then(|header| header.cell_iter().position(|cell| cell.content() == name));
    let column = position
        .filter(|_| !is_shown)
        .and_then(|position| table.column_mut(position));
    if let Some(column) = column {
        column.set_constraint(ColumnConstraint::Hidden);
    }
}

/// How a value is aligned in its cell.
pub fn alignment(object: &ClaimObject) -> CellAlignment {
    match object.number() {
        Some(_) => CellAlignment::Right,
        None => CellAlignment::Left,
    }
}

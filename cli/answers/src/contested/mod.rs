//! `contested`: the questions on which sources disagree and no curator has decided: conflicts of
//! substance first, and of each kind the most contested.
//!
//! Claims disagree only if they are valid at the same time, so each period is judged by itself. The
//! node ranks the questions.

mod rows;

use crate::labels::{shortest_period, with_unit};
use crate::source_titles::{SourceTitles, sources_in};
use crate::survey::{QuestionSurvey, SurveyedAnswer, counting};
use crate::tables::with_claims;
use crate::tables::{ShowOptions, show_column};
use crate::value_table::more;
use crate::{AliasTerms, ComparisonTerms};
use api_types::answer::{Answer, Conflict, Contested, Decimal};
use comfy_table::{Cell, CellAlignment};
use host::text_input::composed;
use model::AgentId;
use model::comparison::ConflictKind;
use rows::ContestedRows;
use serde_json::{Value, json};
use signing::identities::{IdentityLookup, look_up};
use signing::key_folder::KeyFolder;
use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use stemedb_client::NodeClient;
use terminal::console::{CommandConsole, TextTone, tell};
use terminal::failure::CommandFailure;
use terminal::row_writer::{RowFormat, RowWriter};
use terminal::text::{counted, harmless};
use terminal::time_flags;

/// How many questions are listed unless `--limit` says otherwise.
const LIMIT_DEFAULT: usize = 20;
/// Maximum number of values shown per question.
const VALUES_MAX: usize = 4;

/// Says which disputes are not listed.
pub const LEFT_OUT: &str = "Not listed: disputes in which one value clearly prevails (conflict \
                            below 0.5), or that a curator has decided.";

/// Lists the questions on which sources disagree.
#[derive(Clone, Debug, clap::Args)]
pub struct ContestedCommand {
    /// Only subjects with this prefix
    #[arg(long)]
    pub prefix: Option<String>,
    /// Whether the prefix matches only whole path segments.
    #[arg(skip)]
    pub whole_segments: bool,
    /// Only with this predicate
    #[arg(long)]
    pub predicate: Option<String>,
    /// Only conflicts of this kind: spelling, near_numbers or substance. The first two are listed
    /// even where the values agree
    #[arg(long, value_parser = parse_kind)]
    pub kind: Option<ConflictKind>,
    /// Options that control when two values count as equal.
    #[command(flatten)]
    pub comparison: ComparisonTerms,
    /// Only questions on which a signing key of this machine has a claim
    #[arg(long)]
    pub mine: bool,
    /// Only claims valid at this time, like 2019 [default: each period by itself]
    #[arg(long, value_name = "TIME", value_parser = time_flags::for_time_parameter)]
    pub valid_at: Option<String>,
    /// Whether aliases are followed.
    #[command(flatten)]
    pub aliases: AliasTerms,
    /// How many questions, the most contested first [default: 20; in a table, all]
    #[arg(long, value_name = "NUMBER")]
    pub limit: Option<usize>,
    /// Prints CSV, one row per value and period; formulas get an apostrophe
    #[arg(long, conflicts_with_all = ["json", "cursor", "out"])]
    pub csv: bool,
    /// Writes the same rows to a file: .csv, .parquet or .jsonl
    #[arg(long, value_name = "FILE", conflicts_with = "cursor")]
    pub out: Option<PathBuf>,
    /// In CSV, writes text exactly as it was signed
    #[arg(long)]
    pub raw: bool,
    /// Continues after an earlier page, as of the time of the first page
    #[arg(long, value_parser = parse_cursor)]
    pub cursor: Option<String>,
}

/// One page of contested questions, for a caller that formats them itself.
#[derive(Debug)]
pub struct ContestedListing {
    /// The conflicts, the most contested first.
    pub answers: Vec<Contested>,
    /// The number of contested questions on all pages.
    pub count: u64,
    /// Where the next page begins, if there is one.
    pub cursor: Option<String>,
    /// True if a node may have lost records.
    pub may_be_incomplete: bool,
    /// Sentences on the questions that could not be read in full.
    pub warnings: Vec<String>,
}

/// One page of contested questions, the most contested first.
struct ContestedPage {
    top: Vec<ContestedQuestion>,
    /// The number of contested questions on all pages.
    count: u64,
    /// Where the next page begins, if there is one.
    cursor: Option<String>,
}

/// A question on which sources disagree.
struct ContestedQuestion {
    kind: ConflictKind,
    score: f64,
    /// The range of the competing numbers, as a share of the largest; 1 for text values.
    spread: f64,
    /// When the values are valid; empty if they have no period.
    period: String,
    /// In how many other periods the question is contested.
    other_periods: usize,
    answer: Contested,
    /// The answer's raw JSON, as the node sent it.
    json: Value,
}

impl ContestedQuestion {
    /// Describes an answer's conflict. Returns `None` if its claims do not differ.
    fn of((answer, json): SurveyedAnswer) -> Option<Self> {
        let period = answer
            .period()
            .map_or_else(|| shortest_period(counting(&answer)), |it| it.label.clone());
        let Answer::Conflict(answer) = answer else {
            return None;
        };
        let conflict = &answer.conflict;
        let kind = conflict.known_kind()?;
        let score = conflict.score.map_or(0.0, Decimal::get);
        let spread = conflict.spread();
        Some(Self {
            kind,
            score,
            spread,
            period,
            other_periods: answer.other_periods.unwrap_or(0),
            answer: *answer,
            json,
        })
    }

    fn is_of_numbers(&self) -> bool {
        let mut values = self.answer.conflict.values.iter();
        self.kind != ConflictKind::Spelling && values.all(|it| it.object.number().is_some())
    }

    /// Whether any of these agents has a claim on the question.
    fn has_any(&self, agents: &BTreeSet<String>) -> bool {
        let values = self.answer.conflict.values.iter();
        let mut authors = values
            .flat_map(|value| &value.claims)
            .flat_map(|claim| &claim.authors);
        authors.any(|author| agents.contains(author))
    }

    /// The node's answer, with its period if it has one.
    fn into_json(mut self) -> Value {
        if let Some(fields) = self
            .json
            .as_object_mut()
            .filter(|_| !self.period.is_empty())
        {
            fields.insert("period".to_owned(), self.period.into());
            fields.insert("other_periods".to_owned(), self.other_periods.into());
        }
        self.json
    }
}

/// Checks the form of a cursor that the command printed.
pub fn parse_cursor(text: &str) -> Result<String, String> {
    let cursor = model::hex::parse_all(text).map(|_| text.to_owned());
    cursor.ok_or_else(|| "expected a cursor that `contested` printed".to_owned())
}

fn parse_kind(word: &str) -> Result<ConflictKind, String> {
    let kind = ConflictKind::from_word(word);
    kind.ok_or_else(|| "expected spelling, near_numbers or substance".to_owned())
}

/// Whether a conflicting claim arrived after the decision; `None` if there is no decision.
fn is_challenged(answer: &Contested) -> Option<bool> {
    answer.decision.as_ref().map(|decision| decision.challenged)
}

impl ContestedCommand {
    /// Prints the most contested questions.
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
        let names = KeyFolder::new(keys, true).names();
        let mine = self.own_sources(client, &names)?;
        if self.csv || self.out.is_some() {
            let mut survey = self.survey(client, vec![("open", "periods".to_owned())]);
            return self.export(&mut survey, mine.as_ref(), ShowOptions::new(console, names));
        }
        let mut survey = self.ranking(client, mine.as_ref());
        let ContestedPage { top, count, cursor } = self.worst(&mut survey)?;
        let may_be_incomplete = std::mem::take(&mut survey.may_be_incomplete);
        survey.warnings().iter().for_each(tell);
        let QuestionSurvey {
            mut sources,
            agents,
            ..
        } = survey;
        if console.is_json {
            let answers: Vec<_> = top.into_iter().map(ContestedQuestion::into_json).collect();
            let mut found = json!({"answers": answers, "contested": count, "cursor": cursor});
            if let Some(found) = found.as_object_mut().filter(|_| may_be_incomplete) {
                found.insert("may_be_incomplete".to_owned(), true.into());
            }
            return Ok(console.json(&found)?);
        }
        crate::tables::warn_of_loss(console, may_be_incomplete)?;
        if count == 0 {
            console.line(self.total(0))?;
            self.tell_left_out();
            return Ok(());
        }
        let mut missing = sources_in(top.iter().map(|question| &question.json));
        missing.retain(|id| !sources.contains_key(&id.to_string()));
        sources.extend(SourceTitles::default().of(client, missing)?);
        let mut show = ShowOptions::new(console, names);
        (show.sources, show.agents) = (sources, agents);
        show.is_by_value = true;
        let mut table = show.console.table(&[
            "Conflict",
            "Apart",
            "Kind",
            "Subject",
            "Predicate",
            "Period",
            "Values",
        ]);
        for question in &top {
            let ContestedQuestion {
                kind,
                score,
                spread,
                answer,
                ..
            } = question;
            let values = values(&answer.conflict, &show);
            let apart = match question.is_of_numbers() {
                true => format!("{:.1} %", spread * 100.0),
                false => String::new(),
            };
            let since = is_challenged(answer).map_or("", |_| "\nagainst a decision");
            table.add_row([
                Cell::new(format!("{score:.2}")).set_alignment(CellAlignment::Right),
                Cell::new(apart).set_alignment(CellAlignment::Right),
                Cell::new(kind.as_str().replace('_', " ") + since),
                Cell::new(harmless(&answer.subject)),
                Cell::new(harmless(&answer.predicate)),
                Cell::new(match question.other_periods {
                    0 => harmless(&question.period),
                    more => format!("{}\nand {more} more", harmless(&question.period)),
                }),
                Cell::new(values),
            ]);
        }
        let has_periods = top
            .iter()
            .any(|it| !it.period.is_empty() || it.other_periods > 0);
        show_column(&mut table, "Period", has_periods);
        show_column(
            &mut table,
            "Apart",
            top.iter().any(ContestedQuestion::is_of_numbers),
        );
        show.console.line(table.trim_fmt())?;
        let more = cursor.map_or_else(String::new, |next| {
            format!("; for more, repeat the command with --cursor {next}")
        });
        let hint = self.total(count) + &more;
        let hint = show.console.paint(TextTone::Dim, &hint);
        show.console.line(hint)?;
        self.tell_left_out();
        Ok(())
    }

    fn tell_left_out(&self) {
        // The other kinds are listed even where the values agree.
        if self.kind.is_none_or(|kind| kind == ConflictKind::Substance) {
            tell(LEFT_OUT);
        }
    }

    /// Finds the page of questions that [`ContestedCommand::run`] prints.
    ///
    /// # Errors
    ///
    /// Returns a [`CommandFailure`] if the node rejects the query or does not respond.
    pub fn list(
        &self,
        client: &NodeClient,
        keys: &Path,
    ) -> Result<ContestedListing, CommandFailure> {
        let names = KeyFolder::new(keys, true).names();
        let mut survey = self.ranking(client, self.own_sources(client, &names)?.as_ref());
        let ContestedPage { top, count, cursor } = self.worst(&mut survey)?;
        Ok(ContestedListing {
            answers: top.into_iter().map(|it| it.answer).collect(),
            count,
            cursor,
            may_be_incomplete: std::mem::take(&mut survey.may_be_incomplete),
            warnings: survey.warnings(),
        })
    }

    /// Reads one page of the node's ranking.
    fn worst(&self, ranking: &mut QuestionSurvey<'_>) -> Result<ContestedPage, CommandFailure> {
        let limit = self.limit.unwrap_or(LIMIT_DEFAULT);
        // Only a page with an answer has the count.
        let (answers, cursor) = ranking.some(limit.max(1), self.cursor.clone())?;
        let answers = answers.into_iter().take(limit);
        Ok(ContestedPage {
            top: answers.filter_map(ContestedQuestion::of).collect(),
            count: ranking.total,
            cursor: cursor.filter(|_| limit > 0),
        })
    }

    /// Formats the sentence that says how many contested questions were found.
    fn total(&self, count: u64) -> String {
        let questions = counted(count, "question");
        match (self.kind.map(ConflictKind::as_str), count) {
            (None, 0) => "Nothing is contested.".to_owned(),
            (None, 1) => format!("{questions} is contested in all"),
            (None, _) => format!("{questions} are contested in all"),
            (Some(kind), 0) => format!("No question has a conflict of the kind {kind}."),
            (Some(_), 1) => format!("{questions} has a conflict of this kind"),
            (Some(_), _) => format!("{questions} have a conflict of this kind"),
        }
    }

    fn moment(&self) -> Option<&str> {
        self.valid_at.as_deref().filter(|time| *time != "any")
    }

    /// For `--mine`, the keys among `names` and the identities that they belong to.
    fn own_sources(
        &self,
        client: &NodeClient,
        names: &BTreeMap<String, String>,
    ) -> Result<Option<BTreeSet<String>>, CommandFailure> {
        if !self.mine {
            return Ok(None);
        }
        let mut sources = BTreeSet::from_iter(names.keys().cloned());
        for key in names.keys() {
            if let IdentityLookup::Found(found) = look_up(client, None, AgentId::from_hex(key))? {
                sources.extend(found.identities.into_iter().map(|it| it.id));
            }
        }
        Ok(Some(sources))
    }

    /// Asks for each question in its worst period, the worst first.
    fn ranking<'a>(
        &self,
        client: &'a NodeClient,
        among: Option<&BTreeSet<String>>,
    ) -> QuestionSurvey<'a> {
        let mut terms = vec![
            ("open", "questions".to_owned()),
            ("ranked", "true".to_owned()),
        ];
        if let Some(sources) = among {
            let beginnings = Vec::from_iter(sources.iter().map(|key| format!("{key:.8}")));
            terms.push(("among", beginnings.join(".")));
        }
        self.survey(client, terms)
    }

    fn survey<'a>(
        &self,
        client: &'a NodeClient,
        mut terms: Vec<(&'static str, String)>,
    ) -> QuestionSurvey<'a> {
        let filters = [
            ("kind", self.kind.map(|kind| kind.as_str().to_owned())),
            ("prefix", self.prefix.as_deref().map(composed)),
            ("segments", self.whole_segments.then(|| "true".to_owned())),
            ("predicate", self.predicate.as_deref().map(composed)),
        ];
        terms.extend((filters.into_iter()).filter_map(|(name, value)| Some((name, value?))));
        terms.extend(self.comparison.parameters());
        terms.extend(self.aliases.parameter());
        QuestionSurvey::new(client, "/v1/skeptic", terms, self.moment())
    }

    /// Writes every conflict of every period as rows.
    fn export(
        &self,
        survey: &mut QuestionSurvey<'_>,
        among: Option<&BTreeSet<String>>,
        mut show: ShowOptions<'_, '_>,
    ) -> Result<(), CommandFailure> {
        let file = self
            .out
            .as_deref()
            .map(|path| RowWriter::file(path, RowFormat::of(path, self.raw)?, rows::columns()));
        let file = file.transpose()?;
        let mut rows = ContestedRows::default();
        survey.has_bare_conflicts = true;
        survey.reads_ahead = true;
        while let Some(answers) = survey.page()? {
            // Each page brings the names that its rows need.
            show.sources = std::mem::take(&mut survey.sources);
            show.agents = std::mem::take(&mut survey.agents);
            for conflict in answers.into_iter().filter_map(ContestedQuestion::of) {
                if among.is_none_or(|sources| conflict.has_any(sources)) {
                    rows.push(&conflict, &show)?;
                }
            }
        }
        let format = RowFormat::Csv { is_raw: self.raw };
        let out = match file {
            Some(file) => file,
            None => RowWriter::stream(&mut *show.console.out, format, rows::columns())?,
        };
        let count = rows.write(out, self.limit.unwrap_or(usize::MAX))?;
        if let Some(path) = &self.out {
            tell(format_args!(
                "Wrote {} to {}.",
                counted(count, "conflict"),
                path.display()
            ));
            self.tell_left_out();
        }
        survey.warnings().iter().for_each(tell);
        Ok(())
    }
}

/// Formats the best-supported values or lists with their authors, one per line.
fn values(conflict: &Conflict, show: &ShowOptions<'_, '_>) -> String {
    if conflict.statements.iter().any(|one| one.ordered) {
        let lists = with_claims(conflict)
            .take(VALUES_MAX)
            .map(|(list, claims)| {
                format!(
                    "{} ({})",
                    show.stated(list),
                    show.sources_of(&claims, claims.len())
                )
            });
        let more = more(conflict.statements.len().saturating_sub(VALUES_MAX));
        return lists.chain(more).collect::<Vec<_>>().join("\n");
    }
    let mut positions: Vec<_> = conflict.values.iter().collect();
    positions.sort_by_key(|position| Reverse(position.claims.len()));
    let shown = positions.iter().take(VALUES_MAX).map(|position| {
        let claims: Vec<_> = position.claims.iter().collect();
        // The period has a column of its own.
        let value = show.spellings(&position.object, &position.variants, &claims, with_unit);
        let who = show.sources_of(&claims, claims.len());
        format!("{} ({who})", value.replace('\n', ", "))
    });
    let mut lines: Vec<_> = shown.collect();
    let more = positions.len().saturating_sub(VALUES_MAX);
    lines.extend((more > 0).then(|| format!("and {more} more")));
    lines.join("\n")
}

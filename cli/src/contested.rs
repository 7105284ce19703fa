//! `contested`: the questions on which sources disagree and no curator has decided: conflicts of
//! substance first, and of each kind the most contested.

use crate::client::NodeClient;
use crate::client::typed::understood;
use crate::client::whole_answer::whole;
use crate::failure::CommandFailure;
use crate::output::console::{CommandConsole, TextTone};
use crate::output::text::{counted, harmless};
use crate::query::ComparisonTerms;
use crate::query::source_titles::{SourceTitles, sources_in};
use crate::query::tables::ShowOptions;
use crate::signing::key_folder::KeyFolder;
use api::answer::{Answer, ClaimObject, Conflict, Contested, Decimal, NamedSource, QueryAnswer};
use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use comfy_table::{Cell, CellAlignment};
use model::comparison::{ConflictKind, ValueComparison, ValueGroups};
use node::text_input::composed;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::path::Path;
use std::sync::Arc;

/// How many questions a node answers at a time.
const PAGE: &str = "1000";
/// The most values of a question that are shown.
const VALUES_MAX: usize = 4;
/// What a stronger kind of conflict adds to the rank: more than any weight, in billionths.
const KIND_RANK: u64 = 2_000_000_000;

/// Lists the questions on which sources disagree.
#[derive(Clone, Debug, clap::Args)]
pub struct ContestedCommand {
    /// Only subjects with this prefix
    #[arg(long)]
    pub prefix: Option<String>,
    /// Only with this predicate
    #[arg(long)]
    pub predicate: Option<String>,
    /// Only conflicts of this kind: spelling, near_numbers or substance. The first two are listed
    /// even where the values agree
    #[arg(long, value_parser = parse_kind)]
    pub kind: Option<ConflictKind>,
    /// Which values agree.
    #[command(flatten)]
    pub comparison: ComparisonTerms,
    /// Only questions on which an identity of this machine has a claim
    #[arg(long)]
    pub mine: bool,
    /// How many questions, the most contested first
    #[arg(long, value_name = "NUMBER", default_value_t = 20)]
    pub limit: usize,
    /// Continues after an earlier page, as of the time of the first page
    #[arg(long, value_parser = ContestedCursor::parse)]
    pub cursor: Option<ContestedCursor>,
}

/// Where a page ended.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct ContestedCursor {
    as_of: String,
    last: QuestionRank,
}

/// The place of a question: by its kind and its weight in billionths, the greatest first; then by
/// subject and predicate.
type QuestionRank = (Reverse<u64>, String, String);

/// The most contested questions behind a cursor.
#[derive(Default)]
struct ContestedPage {
    top: Vec<ContestedQuestion>,
    /// How many there are on all pages.
    count: u64,
    /// Where the next page begins, if there is one.
    cursor: Option<String>,
    sources: BTreeMap<String, Arc<NamedSource>>,
    agents: BTreeMap<String, String>,
    may_be_incomplete: bool,
}

/// A question on which sources disagree.
struct ContestedQuestion {
    kind: ConflictKind,
    score: f64,
    /// How far numbers lie apart, next to the largest; 1 for texts.
    spread: f64,
    rank: QuestionRank,
    answer: Contested,
    /// As it came.
    json: Value,
}

impl ContestedQuestion {
    /// Nothing if all say the same, or if a decision stands.
    #[expect(clippy::cast_possible_truncation, reason = "a weight is 0 to 1")]
    fn of((answer, json): (Answer, Value)) -> Option<Self> {
        let Answer::Conflict(answer) = answer else {
            return None;
        };
        let conflict = &answer.conflict;
        if is_challenged(&answer) == Some(false) {
            return None;
        }
        let kind = kind(conflict)?;
        let score = conflict.score.map_or(0.0, Decimal::get);
        let spread = spread(conflict);
        // A question is more contested the further its values lie apart.
        let weaker_kinds = ConflictKind::ALL
            .iter()
            .filter(|other| **other < kind)
            .count();
        let weight = Reverse(weaker_kinds as u64 * KIND_RANK + (score * spread * 1e9) as u64);
        Some(Self {
            kind,
            score,
            spread,
            rank: (weight, answer.subject.clone(), answer.predicate.clone()),
            answer,
            json,
        })
    }

    /// Whether one of these agents claims something there.
    fn has_any(&self, agents: &BTreeMap<String, String>) -> bool {
        let values = self.answer.conflict.values.iter();
        let mut authors = values
            .flat_map(|value| &value.claims)
            .flat_map(|claim| &claim.authors);
        authors.any(|author| agents.contains_key(author))
    }

    /// The cursor of the page that it ends.
    fn cursor(&self, as_of: String) -> String {
        let last = self.rank.clone();
        URL_SAFE_NO_PAD.encode(json!(ContestedCursor { as_of, last }).to_string())
    }
}

impl ContestedCursor {
    fn parse(text: &str) -> Result<Self, String> {
        let json = URL_SAFE_NO_PAD.decode(text).ok();
        let cursor = json.and_then(|json| serde_json::from_slice(&json).ok());
        cursor.ok_or_else(|| "expected a cursor that `contested` printed".to_owned())
    }
}

fn parse_kind(word: &str) -> Result<ConflictKind, String> {
    let kind = ConflictKind::from_word(word);
    kind.ok_or_else(|| "expected spelling, near_numbers or substance".to_owned())
}

/// The kind that the node names. One of an earlier release names none: the values tell it.
fn kind(conflict: &Conflict) -> Option<ConflictKind> {
    let named = conflict.kind.as_deref().and_then(ConflictKind::from_word);
    named.or_else(|| {
        let values = conflict
            .values
            .iter()
            .filter_map(|value| value.object.compared());
        ValueGroups::of(&values.collect::<Vec<_>>(), ValueComparison::default()).kind
    })
}

/// Whether a claim disagrees that came after the decision; nothing if there is no decision.
fn is_challenged(answer: &Contested) -> Option<bool> {
    answer.decision.as_ref().map(|decision| decision.challenged)
}

/// How far the values lie apart, if all are numbers.
fn spread(conflict: &Conflict) -> f64 {
    let objects = conflict.values.iter();
    let objects = objects.flat_map(|value| std::iter::once(&value.object).chain(&value.variants));
    let numbers: Option<Vec<_>> = objects.map(ClaimObject::number).collect();
    let numbers = numbers.unwrap_or_default();
    let ends = |ends: (f64, f64), number: &f64| (ends.0.min(*number), ends.1.max(*number));
    let (least, most) = numbers
        .iter()
        .fold((f64::INFINITY, f64::NEG_INFINITY), ends);
    let largest = least.abs().max(most.abs());
    if numbers.is_empty() || largest == 0.0 {
        return 1.0;
    }
    ((most - least) / largest).min(1.0)
}

impl ContestedCommand {
    /// Goes over all questions, and prints the most contested.
    ///
    /// # Errors
    ///
    /// [`CommandFailure`] if the node refuses the question or does not answer.
    pub fn run(
        &self,
        client: &NodeClient,
        keys: &Path,
        console: &mut CommandConsole<'_>,
    ) -> Result<(), CommandFailure> {
        let names = KeyFolder::new(keys, true).names();
        let ContestedPage {
            top,
            count,
            cursor,
            mut sources,
            agents,
            may_be_incomplete,
        } = self.page(client, &names)?;
        if console.is_json {
            let answers: Vec<_> = top.into_iter().map(|question| question.json).collect();
            let mut found = json!({"answers": answers, "contested": count, "cursor": cursor});
            if let Some(found) = found.as_object_mut().filter(|_| may_be_incomplete) {
                found.insert("may_be_incomplete".to_owned(), true.into());
            }
            return Ok(console.json(&found)?);
        }
        crate::query::tables::warn_of_loss(console, may_be_incomplete)?;
        if count == 0 {
            return Ok(console.line(self.total(0))?);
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
            let apart = match kind {
                ConflictKind::Spelling => String::new(),
                ConflictKind::NearNumbers | ConflictKind::Substance => {
                    format!("{:.1} %", spread * 100.0)
                }
            };
            let since = is_challenged(answer).map_or("", |_| "\nagainst a decision");
            table.add_row([
                Cell::new(format!("{score:.2}")).set_alignment(CellAlignment::Right),
                Cell::new(apart).set_alignment(CellAlignment::Right),
                Cell::new(kind.as_str().replace('_', " ") + since),
                Cell::new(harmless(&answer.subject)),
                Cell::new(harmless(&answer.predicate)),
                Cell::new(values),
            ]);
        }
        show.console.line(table.trim_fmt())?;
        let more = cursor.map_or_else(String::new, |next| {
            format!("; for more, ask the same with --cursor {next}")
        });
        let hint = self.total(count) + &more;
        let hint = show.console.paint(TextTone::Dim, &hint);
        Ok(show.console.line(hint)?)
    }

    /// Says how many questions were found.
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

    /// Goes over all questions, and keeps the most contested behind the cursor. `names` has the
    /// keys of this machine.
    fn page(
        &self,
        client: &NodeClient,
        names: &BTreeMap<String, String>,
    ) -> Result<ContestedPage, CommandFailure> {
        let mut terms = vec![("limit", PAGE.to_owned())];
        // Values that differ in less than substance may count as one, and are not contested.
        if self.kind.is_none_or(|kind| kind == ConflictKind::Substance) {
            terms.push(("verdict", "contested".to_owned()));
        }
        terms.extend(self.kind.map(|kind| ("kind", kind.as_str().to_owned())));
        terms.extend(self.comparison.parameters());
        let prefix = self.prefix.as_deref().map(composed);
        terms.extend(prefix.map(|prefix| ("prefix", prefix)));
        let predicate = self.predicate.clone();
        terms.extend(predicate.map(|predicate| ("predicate", predicate)));
        let after = self.cursor.as_ref();
        terms.extend(after.map(|after| ("as_of", after.as_of.clone())));
        let mut kept = ContestedPage::default();
        let mut has_more = false;
        loop {
            let reply = client.get_with_names("/v1/skeptic", &terms)?;
            if reply.refuses("kind") && terms.iter().any(|(name, _)| *name == "kind") {
                terms.retain(|(name, _)| *name != "kind"); // a node of an earlier release
                continue;
            }
            let page = whole(client, ("/v1/skeptic", &terms), reply)?;
            let answers = page.pointer("/result/answers").and_then(Value::as_array);
            let answers = answers.cloned().unwrap_or_default();
            let QueryAnswer { result, meta } = understood(page)?;
            let questions = result.answers.into_iter().zip(answers);
            let questions = questions.filter_map(ContestedQuestion::of);
            let questions = questions.filter(|one| self.kind.is_none_or(|kind| kind == one.kind));
            for question in questions.filter(|question| !self.mine || question.has_any(names)) {
                kept.count += 1;
                if after.is_none_or(|after| question.rank > after.last) {
                    kept.top.push(question);
                }
            }
            kept.top.sort_by(|one, other| one.rank.cmp(&other.rank));
            has_more |= kept.top.len() > self.limit;
            kept.top.truncate(self.limit);
            kept.sources.extend(meta.sources);
            kept.agents.extend(meta.agents);
            kept.may_be_incomplete |= meta.may_be_incomplete;
            let Some(next) = meta.cursor else {
                let last = kept.top.last().filter(|_| has_more);
                kept.cursor = last.map(|last| last.cursor(meta.as_of));
                return Ok(kept);
            };
            terms.retain(|(name, _)| *name != "cursor");
            terms.push(("cursor", next));
        }
    }
}

/// The values with the largest shares, and who holds each.
fn values(conflict: &Conflict, show: &ShowOptions<'_, '_>) -> String {
    let mut positions: Vec<_> = conflict.values.iter().collect();
    positions.sort_by_key(|position| Reverse(position.claims.len()));
    let shown = positions.iter().take(VALUES_MAX).map(|position| {
        let claims: Vec<_> = position.claims.iter().collect();
        let value = show.with_variants(&position.object, &position.variants);
        let who = show.sources_of(&claims, claims.len());
        format!("{} ({who})", value.replace('\n', ", "))
    });
    let mut lines: Vec<_> = shown.collect();
    let more = positions.len().saturating_sub(VALUES_MAX);
    lines.extend((more > 0).then(|| format!("and {more} more")));
    lines.join("\n")
}

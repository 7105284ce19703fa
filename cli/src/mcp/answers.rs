//! Answers as agents read them: few lines, with values as JSON, so that a text is told apart from a
//! number. They have no id, since no tool takes one.

use super::authors::AuthorNames;
use super::size::{BYTES_MAX, MENTION_BYTES_MAX, cut};
use super::statements::{ClaimList, RankedStatements, said_at};
use crate::output::escaping::{harmless, printable};
use crate::output::text::grouped;
use crate::query::certainty;
use crate::query::labels::{labelled, listed, other_periods};
use api::answer::{Answer, Claim, Decided, Excluded, Meta};

/// The most statements that are named as supporting: they must not push out those that oppose.
const SUPPORTERS_MAX: usize = 10;
/// The most statements that one line names.
const MENTIONED_MAX: usize = 3;
/// What an agent reads if a node has lost records.
pub(super) const INCOMPLETE: &str = "This may be incomplete: the database has lost records.";
/// What an agent reads if the text index lacks acknowledged writes.
pub(super) const INDEX_BEHIND: &str =
    "The index is behind, so the latest claims may be missing: `ask` has them.";

/// Writes the answers of one page.
#[derive(Clone, Copy)]
pub(super) struct AgentReply<'a>(pub(super) AuthorNames<'a>);

impl AgentReply<'_> {
    /// What holds, why, who supports it and what it overruled.
    pub(super) fn full(self, answer: &Answer, value_bytes_max: usize) -> Vec<String> {
        let line = |what: &str, list: &ClaimList<'_>| {
            format!("{what}: {}", self.statement(list, value_bytes_max))
        };
        let (subject, predicate) = answer.question();
        let ranked = ranked(answer);
        let mut lines = vec![format!("{subject} {predicate}")];
        let mut held = ranked.held.iter();
        lines.push(
            held.next()
                .map_or_else(|| "nothing holds".to_owned(), |it| line("holds", it)),
        );
        lines.extend(held.map(|list| line("holds as well", list)));
        // Before the lists that may be long, and so are cut.
        if let Some(decided) = answer.decided().filter(|it| needs_reasons(it)) {
            lines.push(self.why(decided));
            lines.extend(certainty(decided, |agent| self.0.agent(agent)));
        }
        let named = ranked.supporting.iter().take(SUPPORTERS_MAX);
        lines.extend(named.map(|list| line("supports", list)));
        if ranked.supporting.len() > SUPPORTERS_MAX {
            let more = grouped((ranked.supporting.len() - SUPPORTERS_MAX) as u64);
            lines.push(format!("{more} more support it: see the history"));
        }
        lines.extend(ranked.overruled.iter().map(|list| line("overruled", list)));
        lines.extend(periods(answer));
        let excluded = answer.excluded().iter();
        let excluded = excluded.filter(|one| one.reason != "not_valid").count();
        if excluded > 0 {
            let excluded = grouped(excluded as u64);
            lines.push(format!(
                "{excluded} more in the history, replaced or not counting"
            ));
        }
        lines
    }

    /// What holds, in one line.
    pub(super) fn brief(self, answer: &Answer) -> String {
        let (subject, predicate) = answer.question();
        let ranked = ranked(answer);
        let held = ranked.held.iter().map(|list| {
            let time = time(list);
            let day = time.split_once('T').map_or("", |(day, _)| day);
            format!("{} ({}, {day})", values(list, BYTES_MAX), self.who(list))
        });
        let count = |lists: &[ClaimList<'_>], what| {
            (!lists.is_empty()).then(|| format!("{} {what}", grouped(lists.len() as u64)))
        };
        let remarks = [
            ranked.held.is_empty().then(|| "nothing holds".to_owned()),
            count(&ranked.supporting, "more supporting"),
            count(&ranked.overruled, "overruled"),
            answer
                .decided()
                .filter(|it| is_tie(it))
                .map(|_| "a tie".to_owned()),
            answer.decision().map(|_| "decided by a curator".to_owned()),
            periods(answer),
        ];
        let parts: Vec<_> = held.chain(remarks.into_iter().flatten()).collect();
        format!("{subject} {predicate}: {}", parts.join("; "))
    }

    pub(super) fn why(self, decided: &Decided) -> String {
        let why = format!("why: {}", decided.explanation);
        match &decided.winner {
            Some(winner) => self.0.in_sentence(&why, winner),
            None => why,
        }
    }

    /// Values, author, time and how sure the author is.
    pub(super) fn statement(self, list: &[&Claim], value_bytes_max: usize) -> String {
        let confidences = list.iter().map(|claim| claim.confidence.get());
        let least = confidences.clone().fold(1.0, f64::min);
        let most = confidences.fold(0.0, f64::max);
        let sure = match least < most {
            true => format!("{least} to {most}"),
            false => least.to_string(),
        };
        let values = values(list, value_bytes_max);
        format!(
            "{values} ({}, {}, confidence {sure})",
            self.who(list),
            time(list)
        )
    }

    /// The first few statements, each with its author.
    pub(super) fn mention(self, lists: &[ClaimList<'_>]) -> String {
        let named = lists.iter().take(MENTIONED_MAX);
        let named = named.map(|it| format!("{} ({})", values(it, MENTION_BYTES_MAX), self.who(it)));
        let more = lists.len().saturating_sub(MENTIONED_MAX);
        let more = (more > 0).then(|| format!("and {} more", grouped(more as u64)));
        named.chain(more).collect::<Vec<_>>().join(", ")
    }

    fn who(self, list: &[&Claim]) -> String {
        list.first()
            .map(|claim| self.0.of(claim))
            .unwrap_or_default()
    }
}

/// The statements of an answer. A default lens always picks a winner.
pub(super) fn ranked(answer: &Answer) -> RankedStatements<'_> {
    answer
        .decided()
        .map(RankedStatements::of)
        .unwrap_or_default()
}

pub(super) fn is_tie(decided: &Decided) -> bool {
    decided.support.tie == Some(true)
}

/// One value, or several as a list. Values are cut before any is left out.
pub(super) fn values(list: &[&Claim], bytes_max: usize) -> String {
    let share = (bytes_max / list.len().max(1)).max(MENTION_BYTES_MAX);
    let value = |claim: &&Claim| {
        let value = printable(&claim.object.value().to_string(), false).into_owned();
        labelled(cut(value, share), Some(claim))
    };
    if let [only] = list {
        return value(only);
    }
    let mut shown = Vec::new();
    let mut bytes = 0;
    for text in list.iter().map(value) {
        if bytes > bytes_max {
            shown.push(format!(
                "… {} more",
                grouped((list.len() - shown.len()) as u64)
            ));
            break;
        }
        bytes += text.len() + ", ".len();
        shown.push(text);
    }
    format!("[{}]", shown.join(", "))
}

/// Why a claim does not count.
pub(super) fn fate(excluded: &Excluded) -> String {
    let what = match &*excluded.reason {
        "outdated" | "superseded" => "replaced",
        "retracted" => "retracted",
        "quarantined" => "quarantined by a curator",
        "source_withdrawn" => "its source was withdrawn",
        "superseded_epoch" => "its epoch was superseded",
        _ => &excluded.explanation,
    };
    match excluded.retraction_reason.as_deref() {
        None | Some("") => what.to_owned(),
        Some(reason) => format!("{what}: {reason}"),
    }
}

/// How to get the next page.
pub(super) fn more(cursor: Option<&str>) -> Option<String> {
    cursor.map(|cursor| format!("There is more: ask again with the cursor {cursor}"))
}

/// What else there is to know of a page.
pub(super) fn warnings(meta: &Meta) -> impl Iterator<Item = String> {
    let warnings = [
        (meta.may_be_incomplete, INCOMPLETE),
        (
            !meta.damaged.is_empty(),
            "Some claims are left out because they are damaged.",
        ),
        (
            !meta.abridged.is_empty(),
            "Only the newest claims are looked at.",
        ),
        (
            !meta.more_claims.is_empty(),
            "Only the strongest claims are listed.",
        ),
    ];
    let warnings = warnings.into_iter().filter(|(applies, _)| *applies);
    more(meta.cursor.as_deref())
        .into_iter()
        .chain(warnings.map(|(_, it)| it.to_owned()))
}

/// An answer, and the notes that follow it however long it is.
pub(super) fn with_notes(answer: String, notes: impl IntoIterator<Item = String>) -> String {
    let notes = notes.into_iter().map(|note| harmless(&note));
    std::iter::once(answer)
        .chain(notes)
        .collect::<Vec<_>>()
        .join("\n")
}

/// Whether there is more to say than that one author says so.
fn needs_reasons(decided: &Decided) -> bool {
    let is_calibrated = decided.support.confidence_kind.as_deref() == Some("probability");
    let mut others = decided.beside.iter().chain(&decided.runners_up);
    let has_rivals = |winner: &Claim| others.any(|other| other.authors != winner.authors);
    decided.winner.as_ref().is_some_and(has_rivals)
        || is_calibrated
        || decided.support.decision.is_some()
}

/// For which other times there are claims, if there are any.
fn periods(answer: &Answer) -> Option<String> {
    let periods = other_periods(answer);
    (!periods.is_empty())
        .then(|| format!("ask with valid_at for the claims for {}", listed(&periods)))
}

/// When the last of these claims was made.
fn time(list: &[&Claim]) -> String {
    let ms = list
        .iter()
        .map(|claim| said_at(claim))
        .max()
        .unwrap_or_default();
    let time = jiff::Timestamp::from_second(i64::try_from(ms / 1000).unwrap_or_default());
    time.map(|time| time.to_string()).unwrap_or_default()
}

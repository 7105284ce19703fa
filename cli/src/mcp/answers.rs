//! Answers as agents read them: few lines, with values as JSON, so that a text is told apart from a
//! number. A value is cut only where the answer would be too long.

use crate::output::escaping::{harmless, printable};
use crate::output::text::{grouped, short};
use crate::query::labels::{labelled, listed, other_periods, with_stated_names};
use crate::query::{ClaimPlace, certainty, placed};
use api::answer::{Answer, Claim, Meta, QueryAnswer};
use std::cmp::Reverse;
use std::collections::BTreeMap;

/// The most bytes of an answer: an agent has to read all of it.
const BYTES_MAX: usize = 12 << 10;
/// Values are cut no further once they are shorter than this.
const VALUE_BYTES_MIN: usize = 200;
/// The most claims that are named as supporting: they must not push out those that oppose.
const SUPPORTERS_MAX: usize = 10;
/// Ends a line or a value that is not whole.
const CUT: &str = "[…]";

/// As much of an answer as an agent is to read, with how much is left out.
pub(super) fn bounded(mut text: String) -> String {
    let end = text.floor_char_boundary(BYTES_MAX);
    let left_out = text.len() - end;
    if left_out > 0 {
        text.truncate(end);
        let left_out = grouped(left_out as u64);
        text.push_str(&format!(
            "…\n{left_out} more bytes are left out: ask for less"
        ));
    }
    text
}

/// What holds: of one question with who supports it and what it overruled, of several in a line
/// each.
pub(super) fn held(answered: &QueryAnswer, names: &BTreeMap<String, String>) -> String {
    let reply = AgentReply {
        meta: &answered.meta,
        names,
    };
    let text = match answered.result.answers.as_slice() {
        [] => "There are no claims on that.".to_owned(),
        [answer] => fitted(|value_bytes_max| reply.one(answer, value_bytes_max)),
        answers => page(answers.iter().map(|answer| reply.brief(answer)).collect()),
    };
    reply.with_warnings(text)
}

/// The lines that `write` makes, with values as long as there is room for: a long value must not
/// push out who says it, and what it overruled.
fn fitted(write: impl Fn(usize) -> Vec<String>) -> String {
    let mut value_bytes_max = BYTES_MAX;
    loop {
        let text = joined(&write(value_bytes_max));
        if text.len() <= BYTES_MAX || value_bytes_max < VALUE_BYTES_MIN {
            return bounded(text);
        }
        value_bytes_max = value_bytes_max * 3 / 4;
    }
}

/// A line for each question. Long lines are cut and none is dropped, since a cursor goes on behind
/// the last.
fn page(mut lines: Vec<String>) -> String {
    if lines.iter().map(String::len).sum::<usize>() > BYTES_MAX {
        let share = BYTES_MAX / lines.len();
        for line in lines.iter_mut().filter(|line| line.len() > share) {
            line.truncate(line.floor_char_boundary(share.saturating_sub(CUT.len())));
            line.push_str(CUT);
        }
        lines.push(format!(
            "Lines with {CUT} are cut: ask for that property only"
        ));
    }
    joined(&lines)
}

/// The lines, in which no name or reason can begin a line of its own.
fn joined(lines: &[String]) -> String {
    let lines: Vec<_> = lines.iter().map(|line| harmless(line)).collect();
    lines.join("\n")
}

/// Every claim, the latest first, with what became of it.
pub(super) fn history(answered: &QueryAnswer, names: &BTreeMap<String, String>) -> String {
    let reply = AgentReply {
        meta: &answered.meta,
        names,
    };
    let mut claims = Vec::new();
    for answer in &answered.result.answers {
        let counting = answer.candidates().iter();
        claims.extend(counting.map(|claim| (claim, "counts")));
        let excluded = answer.excluded().iter();
        claims.extend(excluded.map(|excluded| (&excluded.claim, excluded.explanation.as_str())));
    }
    if claims.is_empty() {
        return "There were never any claims on that.".to_owned();
    }
    claims.sort_by_key(|(claim, _)| Reverse(claim.timestamp));
    reply.with_warnings(fitted(|value_bytes_max| {
        let line = |(claim, what): &(&Claim, &str)| {
            format!("{}: {what}", reply.claim(claim, value_bytes_max))
        };
        claims.iter().map(line).collect()
    }))
}

/// What the lines of one reply are written with.
struct AgentReply<'a> {
    meta: &'a Meta,
    names: &'a BTreeMap<String, String>,
}

/// The claims of an answer that came out so. A default lens always picks a winner.
fn claims(answer: &Answer, wanted: ClaimPlace) -> Vec<&Claim> {
    let placed = answer.decided().into_iter().flat_map(placed);
    placed
        .filter_map(|(claim, place)| (place == wanted).then_some(claim))
        .collect()
}

/// For which other times there are claims, if there are any.
fn periods(answer: &Answer) -> Option<String> {
    let periods = other_periods(answer);
    (!periods.is_empty())
        .then(|| format!("ask with valid_at for the claims for {}", listed(&periods)))
}

impl AgentReply<'_> {
    fn one(&self, answer: &Answer, value_bytes_max: usize) -> Vec<String> {
        let line = |what: &str, claim| format!("{what}: {}", self.claim(claim, value_bytes_max));
        let (subject, predicate) = answer.question();
        let mut lines = vec![format!("{subject} {predicate}")];
        match claims(answer, ClaimPlace::Winner).pop() {
            Some(winner) => lines.push(line("holds", winner)),
            None => lines.push("nothing holds".to_owned()),
        }
        let beside = claims(answer, ClaimPlace::Beside).into_iter();
        lines.extend(beside.map(|claim| line("holds as well", claim)));
        // Before the lists that may be long, and so are cut.
        if let Some(decided) = answer.decided() {
            lines.push(format!("why: {}", decided.explanation));
            lines.extend(certainty(decided, |agent| self.name(agent)));
        }
        let supporting = claims(answer, ClaimPlace::Supporting);
        let opposing = claims(answer, ClaimPlace::Opposing);
        let named = supporting.iter().take(SUPPORTERS_MAX);
        lines.extend(named.map(|claim| line("supports", claim)));
        if supporting.len() > SUPPORTERS_MAX {
            let more = grouped((supporting.len() - SUPPORTERS_MAX) as u64);
            lines.push(format!("{more} more support it: see the history"));
        }
        lines.extend(opposing.iter().map(|claim| line("overruled", claim)));
        lines.extend(periods(answer));
        let excluded = answer.excluded().iter();
        let excluded = excluded.filter(|one| one.reason != "not_valid").count();
        if excluded > 0 {
            let excluded = grouped(excluded as u64);
            lines.push(format!(
                "{excluded} more were replaced or do not count: see the history"
            ));
        }
        lines
    }

    fn brief(&self, answer: &Answer) -> String {
        let (subject, predicate) = answer.question();
        let held = claims(answer, ClaimPlace::Winner).pop().map_or_else(
            || "nothing holds".to_owned(),
            |winner| self.claim(winner, BYTES_MAX),
        );
        let beside = claims(answer, ClaimPlace::Beside).into_iter();
        let held = std::iter::once(held).chain(beside.map(|claim| self.claim(claim, BYTES_MAX)));
        let count = |place, what| {
            let claims = claims(answer, place);
            (!claims.is_empty()).then(|| format!("{} {what}", grouped(claims.len() as u64)))
        };
        let is_tie = answer.decided().and_then(|decided| decided.support.tie) == Some(true);
        let remarks = [
            count(ClaimPlace::Supporting, "more supporting"),
            count(ClaimPlace::Opposing, "overruled"),
            is_tie.then(|| "a tie".to_owned()),
            answer.decision().map(|_| "decided by a curator".to_owned()),
            periods(answer),
        ];
        let parts: Vec<_> = held.chain(remarks.into_iter().flatten()).collect();
        format!("{subject} {predicate}: {}", parts.join("; "))
    }

    /// An agent by its name here, else by what it calls itself, with its key.
    fn name(&self, agent: &str) -> String {
        match (self.names.get(agent), self.meta.agents.get(agent)) {
            (Some(known), _) => known.clone(),
            (None, Some(name)) if !name.is_empty() => format!("{name} {}", short(agent)),
            (None, _) => short(agent),
        }
    }

    /// Value, author, time and how sure the author is.
    fn claim(&self, claim: &Claim, value_bytes_max: usize) -> String {
        let mut value = printable(&claim.object.value().to_string(), false).into_owned();
        if value.len() > value_bytes_max {
            let whole = grouped(value.len() as u64);
            value.truncate(value.floor_char_boundary(value_bytes_max));
            value.push_str(&format!("{CUT} of {whole} bytes"));
        }
        let value = labelled(value, Some(claim));
        let authors: Vec<_> = claim.authors.iter().map(|agent| self.name(agent)).collect();
        let second = i64::try_from(claim.timestamp / 1000).unwrap_or_default();
        let time = jiff::Timestamp::from_second(second).map(|time| time.to_string());
        let sure = claim.confidence;
        format!(
            "{value} ({}, {}, confidence {sure})",
            with_stated_names(authors.join(" and "), claim),
            time.unwrap_or_default()
        )
    }

    /// An answer with what else there is to know of it.
    fn with_warnings(&self, answer: String) -> String {
        let meta = self.meta;
        let cursor = meta.cursor.as_ref();
        let more =
            cursor.map(|cursor| format!("There is more: ask again with the cursor {cursor}"));
        let warning = |count: usize, what: &str| (count > 0).then(|| what.to_owned());
        let damaged = warning(
            meta.damaged.len(),
            "Some claims are left out because they are damaged.",
        );
        let abridged = warning(meta.abridged.len(), "Only the newest claims are looked at.");
        let cut = warning(
            meta.more_claims.len(),
            "Only the strongest claims are listed.",
        );
        let lost = meta
            .may_be_incomplete
            .then(|| "This may be incomplete: the database has lost records.".to_owned());
        let lines = [Some(answer), more, lost, damaged, abridged, cut]
            .into_iter()
            .flatten();
        lines.collect::<Vec<_>>().join("\n")
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::query::samples::completed;
    use serde_json::{Value, json};

    fn claim(value: &Value, timestamp: u64) -> Value {
        json!({
            "object": {"type": "Text", "value": value},
            "authors": ["0a".repeat(32)],
            "timestamp": timestamp,
            "confidence": 0.5,
        })
    }

    fn names() -> BTreeMap<String, String> {
        BTreeMap::from([("0a".repeat(32), "ann".to_owned())])
    }

    #[test]
    fn an_answer_has_whole_values_and_what_was_overruled() {
        let long = "word ".repeat(100);
        let one = json!({
            "subject": "a://b",
            "predicate": "is",
            "winner": claim(&json!(long), 1_000),
            "beside": [],
            "runners_up": [claim(&json!("7\n"), 2_000)],
            "explanation": "It is.",
            "excluded": [{}],
        });
        let reply = |answers: &[&Value]| {
            completed(json!({"result": {"answers": answers}, "meta": {"cursor": "x"}}))
        };
        let expected = format!(
            r#"a://b is
holds: "{long}" (ann, 1970-01-01T00:00:01Z, confidence 0.5)
why: It is.
overruled: "7\n" (ann, 1970-01-01T00:00:02Z, confidence 0.5)
1 more were replaced or do not count: see the history
There is more: ask again with the cursor x"#
        );
        assert_eq!(held(&reply(&[&one]), &names()), expected);
        let many = held(&reply(&[&one; 100]), &names());
        assert_eq!(many.matches("a://b is").count(), 100);
        assert!(many.len() < BYTES_MAX + 300 && many.ends_with("the cursor x"));
        let both = held(&reply(&[&one, &one]), &names());
        assert_eq!(both.lines().count(), 3);
        assert!(both.contains("; 1 overruled\n"), "{both}");
        assert_eq!(
            held(&completed(json!({"result": {"answers": []}})), &names()),
            "There are no claims on that."
        );
    }

    #[test]
    fn those_who_agree_are_not_overruled() {
        let mut variant = claim(&json!("sucre"), 3_000);
        variant["stance"] = json!("supporting");
        let one = json!({
            "subject": "a://b",
            "predicate": "is",
            "winner": claim(&json!("Sucre"), 1_000),
            "runners_up": [claim(&json!("Sucre"), 2_000), variant],
            "explanation": "It is.",
            "confidence": 1,
            "confidence_kind": "share",
        });
        let reply = |answers: &[&Value]| completed(json!({"result": {"answers": answers}}));
        expect_test::expect![[r#"
            a://b is
            holds: "Sucre" (ann, 1970-01-01T00:00:01Z, confidence 0.5)
            why: It is.
            Confidence: a share of 100.0 % of the evidence.
            supports: "Sucre" (ann, 1970-01-01T00:00:02Z, confidence 0.5)
            supports: "sucre" (ann, 1970-01-01T00:00:03Z, confidence 0.5)"#]]
        .assert_eq(&held(&reply(&[&one]), &names()));
        let both = held(&reply(&[&one, &one]), &names());
        assert!(both.ends_with("0.5); 2 more supporting"), "{both}");
    }

    #[test]
    fn a_long_value_is_cut_and_its_author_and_rivals_stay() {
        let one = json!({"winner": claim(&json!("x".repeat(20_000)), 1_000),
            "runners_up": [claim(&json!("short"), 2_000)], "explanation": "It is."});
        let held = held(&completed(json!({"result": {"answers": [one]}})), &names());
        assert!(held.len() <= BYTES_MAX);
        assert!(held.contains("x[…] of 20,002 bytes (ann, "), "{held}");
        assert!(held.contains("overruled: \"short\"") && held.contains("why: It is."));
    }

    #[test]
    fn a_history_begins_with_the_latest() {
        let excluded =
            json!({"explanation": "She changed her mind.", "claim": claim(&json!("early"), 1_000)});
        let reply = json!({
            "result": {
                "answers": [{"candidates": [claim(&json!("late"), 5_000)], "excluded": [excluded]}],
            },
        });
        let history = history(&completed(reply), &names());
        let lines: Vec<_> = history.lines().collect();
        assert_eq!(lines.len(), 2);
        assert!(lines[0].starts_with("\"late\" ") && lines[0].ends_with(": counts"));
        assert!(lines[1].starts_with("\"early\" ") && lines[1].ends_with("her mind."));
    }

    #[test]
    fn a_long_answer_says_how_much_it_leaves_out() {
        let long = bounded("é".repeat(10_000));
        assert!(long.len() < BYTES_MAX + 100);
        assert!(
            long.ends_with("é…\n7,712 more bytes are left out: ask for less"),
            "{long}"
        );
        assert_eq!(bounded("a".to_owned()), "a");
    }
}

//! Answers as agents read them: few lines, with values as JSON, so that a text is told apart from a
//! number. A value is cut only where the answer would be too long.

use crate::escaping::{harmless, printable};
use crate::read::AnswerCertainty;
use crate::text::{grouped, short};
use serde::Deserialize as _;
use serde_json::Value;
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
pub(super) fn held(printed: &str, names: &BTreeMap<String, String>) -> String {
    let reply = AgentReply::read(printed, names);
    let text = match reply.answers() {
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
            "Lines with {CUT} are cut: ask for that property alone"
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
pub(super) fn history(printed: &str, names: &BTreeMap<String, String>) -> String {
    let reply = AgentReply::read(printed, names);
    let mut claims = Vec::new();
    for answer in reply.answers() {
        let counting = list(answer, "candidates").iter();
        claims.extend(counting.map(|claim| (claim, "counts")));
        claims.extend(list(answer, "excluded").iter().filter_map(|excluded| {
            let why = excluded.get("explanation").and_then(Value::as_str);
            Some((excluded.get("claim")?, why.unwrap_or("does not count")))
        }));
    }
    if claims.is_empty() {
        return "There were never any claims on that.".to_owned();
    }
    claims.sort_by_key(|(claim, _)| Reverse(claim.get("timestamp").and_then(Value::as_u64)));
    reply.with_warnings(fitted(|value_bytes_max| {
        let line = |(claim, what): &(&Value, &str)| {
            format!("{}: {what}", reply.claim(claim, value_bytes_max))
        };
        claims.iter().map(line).collect()
    }))
}

/// What a node answered.
struct AgentReply<'a> {
    reply: Value,
    names: &'a BTreeMap<String, String>,
}

fn list<'v>(value: &'v Value, name: &str) -> &'v [Value] {
    value
        .get(name)
        .and_then(Value::as_array)
        .map_or(&[], Vec::as_slice)
}

fn text<'v>(value: &'v Value, name: &str) -> &'v str {
    value.get(name).and_then(Value::as_str).unwrap_or_default()
}

/// The runners-up that support what holds, and those that oppose it. A node of an earlier release
/// does not say which do: there, equal values agree.
fn stances(answer: &Value) -> (Vec<&Value>, Vec<&Value>) {
    let held = answer.get("winner").into_iter();
    let held = held.chain(list(answer, "beside"));
    let held: Vec<_> = held.map(|claim| claim.get("object")).collect();
    let others = list(answer, "runners_up").iter();
    others.partition(|claim| match text(claim, "stance") {
        "" => held.contains(&claim.get("object")),
        stance => stance == "supporting",
    })
}

impl<'a> AgentReply<'a> {
    fn read(printed: &str, names: &'a BTreeMap<String, String>) -> Self {
        let reply = serde_json::from_str(printed).unwrap_or_default();
        Self { reply, names }
    }

    fn answers(&self) -> &[Value] {
        self.reply
            .get("result")
            .map_or(&[], |result| list(result, "answers"))
    }

    fn one(&self, answer: &Value, value_bytes_max: usize) -> Vec<String> {
        let line = |what: &str, claim| format!("{what}: {}", self.claim(claim, value_bytes_max));
        let mut lines = vec![format!(
            "{} {}",
            text(answer, "subject"),
            text(answer, "predicate")
        )];
        let winner = answer.get("winner").filter(|winner| winner.is_object());
        match winner {
            Some(winner) => lines.push(line("holds", winner)),
            None => lines.push("nothing holds".to_owned()),
        }
        let beside = list(answer, "beside").iter();
        lines.extend(beside.map(|claim| line("holds as well", claim)));
        // Before the lists that may be long, and so are cut.
        lines.push(format!("why: {}", text(answer, "explanation")));
        lines.extend(self.certainty(answer));
        let (supporting, opposing) = stances(answer);
        let named = supporting.iter().take(SUPPORTERS_MAX);
        lines.extend(named.map(|claim| line("supports", claim)));
        if supporting.len() > SUPPORTERS_MAX {
            let more = grouped((supporting.len() - SUPPORTERS_MAX) as u64);
            lines.push(format!("{more} more support it: see the history"));
        }
        lines.extend(opposing.iter().map(|claim| line("overruled", claim)));
        let excluded = list(answer, "excluded").len();
        if excluded > 0 {
            let excluded = grouped(excluded as u64);
            lines.push(format!(
                "{excluded} more were replaced or do not count: see the history"
            ));
        }
        lines
    }

    fn brief(&self, answer: &Value) -> String {
        let what = format!("{} {}", text(answer, "subject"), text(answer, "predicate"));
        let winner = answer.get("winner").filter(|winner| winner.is_object());
        let held = winner.map_or_else(
            || "nothing holds".to_owned(),
            |winner| self.claim(winner, BYTES_MAX),
        );
        let held_as_well = list(answer, "beside")
            .iter()
            .map(|claim| self.claim(claim, BYTES_MAX));
        let held: Vec<_> = std::iter::once(held).chain(held_as_well).collect();
        let (supporting, opposing) = stances(answer);
        let count = |claims: Vec<_>, what| {
            (!claims.is_empty()).then(|| format!("{} {what}", grouped(claims.len() as u64)))
        };
        let is_tie = answer.get("tie") == Some(&Value::Bool(true));
        let remarks = [
            count(supporting, "more supporting"),
            count(opposing, "overruled"),
            is_tie.then(|| "a tie".to_owned()),
            answer
                .get("decision")
                .map(|_| "decided by a curator".to_owned()),
        ];
        let parts: Vec<_> = held
            .into_iter()
            .chain(remarks.into_iter().flatten())
            .collect();
        format!("{what}: {}", parts.join("; "))
    }

    fn certainty(&self, answer: &Value) -> Vec<String> {
        let certainty = AnswerCertainty::deserialize(answer).unwrap_or_default();
        certainty.sentences(text(answer, "explanation"), |agent| self.name(agent))
    }

    /// An agent by its name here, else by what it calls itself, with its key.
    fn name(&self, agent: &str) -> String {
        let agents = self.reply.pointer("/meta/agents");
        match (self.names.get(agent), agents.map(|all| text(all, agent))) {
            (Some(known), _) => known.clone(),
            (None, Some(name)) if !name.is_empty() => format!("{name} {}", short(agent)),
            (None, _) => short(agent),
        }
    }

    /// Value, author, time and how sure the author is.
    fn claim(&self, claim: &Value, value_bytes_max: usize) -> String {
        let value = claim.pointer("/object/value").map(Value::to_string);
        let mut value = printable(&value.unwrap_or_default(), false).into_owned();
        if value.len() > value_bytes_max {
            let whole = grouped(value.len() as u64);
            value.truncate(value.floor_char_boundary(value_bytes_max));
            value.push_str(&format!("{CUT} of {whole} bytes"));
        }
        let authors = list(claim, "authors").iter().filter_map(Value::as_str);
        let authors: Vec<_> = authors.map(|agent| self.name(agent)).collect();
        let ms = claim
            .get("timestamp")
            .and_then(Value::as_i64)
            .unwrap_or_default();
        let time = jiff::Timestamp::from_second(ms / 1000).map(|time| time.to_string());
        let sure = claim
            .get("confidence")
            .map(Value::to_string)
            .unwrap_or_default();
        format!(
            "{value} ({}, {}, confidence {sure})",
            authors.join(" and "),
            time.unwrap_or_default()
        )
    }

    /// An answer with what else there is to know of it.
    fn with_warnings(&self, answer: String) -> String {
        let meta = self.reply.get("meta").unwrap_or(&Value::Null);
        let cursor = meta.get("cursor").and_then(Value::as_str);
        let more =
            cursor.map(|cursor| format!("There is more: ask again with the cursor {cursor}"));
        let warning =
            |name: &str, what: &str| (!list(meta, name).is_empty()).then(|| what.to_owned());
        let damaged = warning("damaged", "Some is left out, since it is damaged.");
        let abridged = warning("abridged", "Only the newest claims are looked at.");
        let cut = warning("more_claims", "Only the strongest claims are listed.");
        let lost = meta.get("may_be_incomplete").and_then(Value::as_bool) == Some(true);
        let lost =
            lost.then(|| "This may be incomplete: the database has lost records.".to_owned());
        let lines = [Some(answer), more, lost, damaged, abridged, cut]
            .into_iter()
            .flatten();
        lines.collect::<Vec<_>>().join("\n")
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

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
            json!({"result": {"answers": answers}, "meta": {"cursor": "x"}}).to_string()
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
            held(r#"{"result":{"answers":[]}}"#, &names()),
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
        let reply = |answers: &[&Value]| json!({"result": {"answers": answers}}).to_string();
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
        let held = held(&json!({"result": {"answers": [one]}}).to_string(), &names());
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
        let history = history(&reply.to_string(), &names());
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

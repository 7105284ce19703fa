//! Formats answers for agents in a few lines. Values are JSON, to distinguish text from numbers.
//! Record ids are omitted, since no tool takes one.

use super::authors::AuthorNames;
use super::lists::{ClaimList, RankedLists, by_author, is_addition, said_at};
use super::size::{BYTES_MAX, MENTION_BYTES_MAX, fitted, page};
use super::values::{period, values};
use answers::certainty;
use api_types::answer::{Answer, Claim, Decided};
use api_types::time::UserZone;
use model::acts::CONFIDENCE_DEFAULT;
use terminal::text::grouped;

/// Maximum number of supporting statements shown, so that they do not crowd out opposing ones.
const SUPPORTERS_MAX: usize = 10;
/// Maximum number of statements mentioned in one line.
const MENTIONED_MAX: usize = 3;

/// Formats one page of answers for an agent, with times in its user's zone.
#[derive(Clone, Copy)]
pub(super) struct AgentReply<'a>(pub(super) AuthorNames<'a>, pub(super) &'a UserZone);

impl AgentReply<'_> {
    /// Formats a single answer in full, or several answers as one line each.
    pub(super) fn held(self, answers: &[&Answer]) -> String {
        match answers {
            [] => "There are no claims on that.".to_owned(),
            [answer] => fitted(|value_bytes_max| self.full(answer, value_bytes_max)),
            answers => page(answers.iter().map(|answer| self.brief(answer)).collect()),
        }
    }

    /// Formats an answer in full: the winner, the reason, and supporting and overruled statements.
    fn full(self, answer: &Answer, value_bytes_max: usize) -> Vec<String> {
        let line = |what: &str, list: &ClaimList<'_>| {
            format!("{what}: {}", self.statement(list, value_bytes_max))
        };
        let ranked = ranked(answer);
        let mut lines = vec![heading(answer)];
        let mut held = ranked.held.iter();
        lines.push(
            held.next()
                .map_or_else(|| "nothing holds".to_owned(), |it| line("holds", it)),
        );
        lines.extend(held.map(|list| line("holds as well", list)));
        lines.extend(ranked.held.iter().filter_map(|list| self.additions(list)));
        // Put the reasons before the lists, which may be long and get truncated.
        if let Some(decided) = answer.decided().filter(|it| needs_reasons(it)) {
            lines.push(self.why(decided));
            lines.extend(certainty(decided, |agent| self.0.agent(agent)));
        }
        let named = ranked.supporting.iter().take(SUPPORTERS_MAX);
        lines.extend(named.map(|list| line("supports", list)));
        if ranked.supporting.len() > SUPPORTERS_MAX {
            let more = grouped((ranked.supporting.len() - SUPPORTERS_MAX) as u64);
            lines.push(format!("{more} more support this value: see the history"));
        }
        lines.extend(ranked.overruled.iter().map(|list| line("overruled", list)));
        let excluded = answer.excluded().iter();
        let excluded = excluded.filter(|one| one.reason != "not_valid").count();
        if excluded > 0 {
            let excluded = grouped(excluded as u64);
            let bound = if answer.has_more_excluded() {
                "at least "
            } else {
                ""
            };
            lines.push(format!(
                "{bound}{excluded} more in the history, replaced or not counting"
            ));
        }
        lines
    }

    /// Says who added which items, if a list has several authors.
    fn additions(self, list: &[&Claim]) -> Option<String> {
        let added = by_author(list.iter().copied().filter(|it| is_addition(it)));
        let is_shared = by_author(list.iter().copied()).len() > 1;
        (is_shared && !added.is_empty()).then(|| format!("added: {}", self.mention(&added)))
    }

    /// Formats an answer as one line.
    pub(super) fn brief(self, answer: &Answer) -> String {
        let ranked = ranked(answer);
        let held = ranked.held.iter().map(|list| {
            let time = time(list, self.1);
            let day = time.split_once('T').map_or("", |(day, _)| day);
            let sure = Some(confidence(list)).filter(|it| *it != CONFIDENCE_DEFAULT.to_string());
            let sure = sure
                .map(|it| format!(", confidence {it}"))
                .unwrap_or_default();
            format!(
                "{} ({}, {day}{sure})",
                values(list, BYTES_MAX),
                self.who(list)
            )
        });
        let count = |lists: &[ClaimList<'_>], what| {
            (!lists.is_empty()).then(|| format!("{} {what}", grouped(lists.len() as u64)))
        };
        let remarks = [
            ranked.held.is_empty().then(|| "nothing holds".to_owned()),
            count(&ranked.supporting, "more supporting"),
            // The winner of a tie is arbitrary, so name its rivals too.
            match answer.decided().is_some_and(is_tie) {
                true => Some(format!(
                    "a tie, against {}",
                    self.mention(&ranked.overruled)
                )),
                false => count(&ranked.overruled, "overruled"),
            },
            answer.decision().map(|it| match it.sources_changed {
                true => "decided by a curator, and the sources have changed since".to_owned(),
                false => "decided by a curator".to_owned(),
            }),
        ];
        let parts: Vec<_> = held.chain(remarks.into_iter().flatten()).collect();
        format!("{}: {}", heading(answer), parts.join("; "))
    }

    pub(super) fn why(self, decided: &Decided) -> String {
        let why = format!("why: {}", decided.explanation);
        match &decided.winner {
            Some(winner) => self.0.in_sentence(&why, winner),
            None => why,
        }
    }

    /// Formats a statement's values, author, time and confidence.
    pub(super) fn statement(self, list: &[&Claim], value_bytes_max: usize) -> String {
        let sure = confidence(list);
        let values = values(list, value_bytes_max);
        format!(
            "{values} ({}, {}, confidence {sure})",
            self.who(list),
            time(list, self.1)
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
        let lists = by_author(list.iter().copied());
        let names = lists.iter().filter_map(|it| Some(self.0.of(it.first()?)));
        Vec::from_iter(names).join(" and ")
    }
}

/// Groups an answer's statements into winning, supporting and overruled. A default lens always
/// picks a winner.
pub(super) fn ranked(answer: &Answer) -> RankedLists<'_> {
    answer.decided().map(RankedLists::of).unwrap_or_default()
}

pub(super) fn is_tie(decided: &Decided) -> bool {
    decided.support.tie == Some(true)
}

/// Whether the answer needs an explanation: it has several authors, a calibrated confidence or a
/// decision.
fn needs_reasons(decided: &Decided) -> bool {
    let is_calibrated = decided.support.confidence_kind.as_deref() == Some("probability");
    let mut others = decided.beside.iter().chain(&decided.runners_up);
    let has_rivals = |winner: &Claim| others.any(|other| other.authors != winner.authors);
    decided.winner.as_ref().is_some_and(has_rivals)
        || is_calibrated
        || decided.support.decision.is_some()
}

/// Formats the subject and predicate, plus the period unless it is shown with the value.
fn heading(answer: &Answer) -> String {
    let (subject, predicate) = answer.question();
    let shown = answer
        .decided()
        .and_then(|it| it.winner.as_ref()?.period.as_ref());
    format!(
        "{subject} {predicate}{}",
        period(answer.period().filter(|it| Some(*it) != shown))
    )
}

/// Formats the claims' confidence, as a range if it varies.
fn confidence(list: &[&Claim]) -> String {
    let confidences = list.iter().map(|claim| claim.confidence.get());
    let least = confidences.clone().fold(1.0, f64::min);
    let most = confidences.fold(0.0, f64::max);
    match least < most {
        true => format!("{least} to {most}"),
        false => least.to_string(),
    }
}

/// When the last of these claims was made.
fn time(list: &[&Claim], zone: &UserZone) -> String {
    let ms = list
        .iter()
        .map(|claim| said_at(claim))
        .max()
        .unwrap_or_default();
    let time = jiff::Timestamp::from_second(i64::try_from(ms / 1000).unwrap_or_default());
    time.map(|time| zone.shown(time)).unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::notes::{warnings, with_notes};
    use crate::samples::completed;
    use api_types::answer::QueryAnswer;
    use expect_test::expect;
    use serde_json::{Value, json};
    use std::collections::BTreeMap;

    const AGENTS: [&str; 3] = ["ann", "bob", "cyd"];

    fn claim(agent: usize, value: &str, timestamp: u64) -> Value {
        json!({
            "id": agent.to_string(),
            "object": {"type": "Text", "value": value},
            "authors": [agent.to_string().repeat(64)],
            "timestamp": timestamp,
            "confidence": 0.5,
        })
    }

    fn held(answers: &[&Value]) -> String {
        let sources = json!({"s": {"title": "Atlas", "source_class": "expert"}});
        let meta = json!({"cursor": "x", "sources": sources});
        let page = json!({"result": {"answers": answers}, "meta": meta});
        let QueryAnswer { result, meta } = completed(page);
        let name = |(agent, name): (usize, &str)| (agent.to_string().repeat(64), name.to_owned());
        let local: BTreeMap<_, _> = AGENTS.into_iter().enumerate().map(name).collect();
        let zone = UserZone::default();
        let reply = AgentReply(
            AuthorNames {
                local: &local,
                published: &meta.agents,
                sources: &meta.sources,
            },
            &zone,
        );
        with_notes(
            reply.held(&Vec::from_iter(&result.answers)),
            warnings(&meta),
        )
    }

    #[test]
    fn an_answer_has_whole_values_and_what_was_overruled() {
        let long = "word ".repeat(100);
        let one = json!({
            "subject": "a://b",
            "predicate": "is",
            "winner": claim(0, &long, 1_000),
            "runners_up": [claim(1, "7\n", 2_000)],
            "explanation": "It is.",
            "excluded": [{}],
        });
        expect![[r#"
            a://b is
            holds: "LONG" (ann, 1970-01-01T00:00:01Z, confidence 0.5)
            why: It is.
            overruled: "7\n" (bob, 1970-01-01T00:00:02Z, confidence 0.5)
            1 more in the history, replaced or not counting
            There is more: ask again with the cursor x"#]]
        .assert_eq(&held(&[&one]).replace(&long, "LONG"));
        let many = held(&[&one; 100]);
        assert_eq!(many.matches("a://b is").count(), 100);
        assert!(many.len() < BYTES_MAX + 300 && many.ends_with("the cursor x"));
        let both = held(&[&one, &one]);
        assert_eq!(both.lines().count(), 3);
        assert!(both.contains("; 1 overruled\n"), "{both}");
        assert!(held(&[]).starts_with("There are no claims on that.\n"));
    }

    #[test]
    fn those_who_agree_are_not_overruled() {
        let mut variant = claim(2, "sucre", 3_000);
        variant["stance"] = json!("supporting");
        let one = json!({
            "subject": "a://b",
            "predicate": "is",
            "winner": claim(0, "Sucre", 1_000),
            "runners_up": [claim(1, "Sucre", 2_000), variant],
            "explanation": "It is.",
            "confidence": 1,
            "confidence_kind": "share",
        });
        expect![[r#"
            a://b is
            holds: "Sucre" (ann, 1970-01-01T00:00:01Z, confidence 0.5)
            why: It is.
            Confidence: a share of 100.0 % of the evidence.
            supports: "Sucre" (bob, 1970-01-01T00:00:02Z, confidence 0.5)
            supports: "sucre" (cyd, 1970-01-01T00:00:03Z, confidence 0.5)
            There is more: ask again with the cursor x"#]]
        .assert_eq(&held(&[&one]));
        let both = held(&[&one, &one]);
        assert!(both.contains("01); 2 more supporting\n"), "{both}");
    }

    #[test]
    fn a_long_value_is_cut_and_its_author_and_rivals_stay() {
        let one = json!({"winner": claim(0, &"x".repeat(20_000), 1_000),
            "runners_up": [claim(1, "short", 2_000)], "explanation": "It is."});
        let held = held(&[&one]);
        assert!(held.len() <= BYTES_MAX);
        assert!(held.contains("x[…] of 20,002 bytes (ann, "), "{held}");
        assert!(held.contains("overruled: \"short\"") && held.contains("why: It is."));
    }

    #[test]
    fn a_unit_a_period_and_a_citation_pass_for_nothing_else() {
        let mut one = claim(7, "a", 1_000);
        one["unit"] = json!("kg; decided");
        one["period"] = json!({"label": "2020]; decided", "valid_at": ""});
        one["source_hash"] = json!("s");
        one["cites"] = json!(true);
        let held = held(&[&json!({"winner": one, "runners_up": []})]);
        let line = r#""a" "kg; decided" [period "2020]; decided"] (agent 77777777 citing "Atlas","#;
        assert!(held.contains(line), "{held}");
    }
}

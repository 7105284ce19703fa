//! The dry run of rules: the answers that would change.

use super::file::WrittenRule;
use api_types::answer::{AnswerChanges, ChangedAnswer, HeldAnswer};
use model::record::{OpaqueKind as _, PredicateRule, Subject};
use serde_json::json;
use std::collections::{BTreeMap, BTreeSet};
use stemedb_client::NodeClient;
use terminal::console::{CommandConsole, warn};
use terminal::failure::CommandFailure;
use terminal::text::{counted, grouped, harmless};

/// Prints a line for each answer that would change if these rules were signed.
pub(super) fn print(
    rules: Vec<PredicateRule>,
    in_force: &[WrittenRule],
    client: &NodeClient,
    console: &mut CommandConsole<'_>,
) -> Result<(), CommandFailure> {
    let mut prefixes = BTreeMap::<String, BTreeSet<Option<Subject>>>::new();
    let mut body = Vec::new();
    for rule in rules {
        // Predicates linked by `--together` affect each other's answers, so preview them all.
        let names = BTreeSet::from_iter(rule.predicates().map(ToString::to_string));
        let groups = in_force.iter().map(WrittenRule::predicates);
        let joined = groups.filter(|group| group.clone().any(|name| names.contains(name)));
        for name in joined.flatten().chain(&names) {
            let of_predicate = prefixes.entry(name.clone()).or_default();
            of_predicate.insert(rule.prefix.clone());
        }
        body.extend(rule.into_opaque().canonical);
        body.push(b'\n');
    }
    let (mut changed, mut checked, mut may_be_incomplete) = (0, 0, false);
    for (predicate, prefixes) in prefixes {
        let mut terms = vec![
            ("aliases", "follow".to_owned()),
            ("limit", "1000".to_owned()),
        ];
        if predicate != PredicateRule::ANY_PREDICATE {
            terms.push(("predicate", predicate.clone()));
        }
        if let [Some(prefix)] = Vec::from_iter(prefixes).as_slice() {
            terms.push(("prefix", prefix.to_string()));
        }
        let checked_before = checked;
        let mut cursor = None;
        loop {
            let terms =
                Vec::from_iter(terms.iter().cloned().chain(cursor.map(|it| ("cursor", it))));
            let reply = client.post("/v1/rules/preview", &terms, "application/x-ndjson", &body)?;
            let AnswerChanges { result, meta } = reply.parsed()?;
            for change in result.changes.iter().chain(&result.periods) {
                match console.is_json {
                    true => console.line(json!(change))?,
                    false => console.line(harmless(&change_text(change)))?,
                }
                changed += 1;
            }
            checked += result.checked;
            may_be_incomplete |= meta.may_be_incomplete;
            cursor = meta.cursor;
            if cursor.is_none() {
                break;
            }
        }
        if checked == checked_before {
            warn(&format!(
                "no claim in the rule's scope has the predicate {}",
                harmless(&predicate)
            ));
        }
    }
    if may_be_incomplete {
        warn("some questions could not be read completely, so more answers may change");
    }
    if !console.is_json {
        let (changed, checked) = (counted(changed, "answer"), counted(checked, "question"));
        console.line(format_args!(
            "{checked} compared: {changed} would change if a curator signs this."
        ))?;
    }
    Ok(())
}

fn change_text(change: &ChangedAnswer) -> String {
    let period = change.period.as_ref().map(|it| format!(" ({})", it.label));
    format!(
        "~ {}  {}{}  {} → {}",
        change.subject,
        change.predicate,
        period.unwrap_or_default(),
        held_text(&change.before),
        held_text(&change.after)
    )
}

fn held_text(held: &HeldAnswer) -> String {
    let values = held.values.iter().enumerate().map(|(at, object)| {
        let value = object.compared().map(|value| value.typed());
        let unit = held.units.get(at).or(held.unit.as_ref());
        let unit = unit.filter(|unit| object.number().is_some() && !unit.is_empty());
        Vec::from_iter(value.into_iter().chain(unit.cloned())).join(" ")
    });
    let more = (held.values_left_out).map(|count| format!("{} more", grouped(count as u64)));
    Vec::from_iter(values.chain(more)).join("; ")
}

//! `stemedb gold check`: judges each claim once, by all gold standards of its question.

use super::PAGE;
use super::known::{
    ListedStatement, QuestionName, ValueRules, gold_by_question, rules_by_predicate,
};
use crate::sending::warn_if_idle;
use api_types::answer::Answer;
use importer::bulk::send_all;
use model::comparison::{Quantity, unit_in_force, unit_key, unit_of_truth};
use model::record::Outcome;
use model::{AgentId, InputRefusal, RecordId, RecordKind, Timestamp};
use serde_json::json;
use signing::key_folder::NamedKey;
use signing::options::{SigningOptions, post_for_effect};
use signing::{refused, signed_line, sole_author};
use std::collections::BTreeSet;
use std::path::Path;
use stemedb_client::NodeClient;
use stemedb_client::whole_answer::whole_query;
use terminal::console::{CommandConsole, TextTone};
use terminal::failure::CommandFailure;
use terminal::text::{harmless, short};

/// Arguments of `gold check`: whether to sign the outcomes, and with which key.
#[derive(Clone, Debug, clap::Args)]
pub struct CheckGold {
    /// Signs and sends the outcomes; a gold standard counts once for a source, however often this
    /// runs
    #[arg(long)]
    pub sign: bool,
    /// The signing key; an outcome counts if a curator signs it.
    #[command(flatten)]
    pub signing: SigningOptions,
}

/// The verdict on one agent's claim, compared with a gold standard.
struct MeasuredClaim {
    agent: AgentId,
    claim: RecordId,
    gold: RecordId,
    question: String,
    says: String,
    correct: bool,
    /// False if another claim of this agent was already counted against the same gold standard.
    counts: bool,
    /// The later of the claim's and the gold standard's timestamps, so that every run signs the
    /// same outcome record.
    timestamp: Timestamp,
}

impl CheckGold {
    pub(super) fn run(
        &self,
        client: &NodeClient,
        keys: &Path,
        console: &mut CommandConsole<'_>,
    ) -> Result<(), CommandFailure> {
        let key = self.sign.then(|| self.signing.key(keys)).transpose()?;
        let judge = key.as_ref().map(NamedKey::agent_id);
        let rules = rules_by_predicate(client, judge)?;
        let mut measured = Vec::new();
        for (question, gold) in gold_by_question(client, judge)? {
            let rules = rules.get(&question.1).cloned().unwrap_or_default();
            let claims = claims_on(client, &question)?;
            measured.extend(measure(&question, &claims, &gold, &rules));
        }
        if let Some(key) = key {
            let counting = measured.iter().filter(|one| one.counts);
            let signed = |one| self.outcome(one, &key).map_err(|refusal| refused(&refusal));
            send_all(client, counting.clone().map(signed))?;
            // All outcomes have one signer, so the effect of the first stands for all.
            if let Some(line) = counting.map(signed).next().transpose()? {
                warn_if_idle(&post_for_effect(client, RecordKind::Outcome, &line, false)?);
            }
        }
        show(&measured, self.sign, console)
    }

    fn outcome(&self, measured: &MeasuredClaim, key: &NamedKey) -> Result<Vec<u8>, InputRefusal> {
        let outcome = Outcome {
            authors: sole_author(key.agent_id())?,
            timestamp: self.signing.timestamp.unwrap_or(measured.timestamp),
            agent: measured.agent,
            correct: measured.correct,
            claim: measured.claim,
            gold: measured.gold,
        };
        signed_line(outcome.into(), key).map(|(_, line)| line)
    }
}

/// Fetches the claims in force on a question.
fn claims_on(
    client: &NodeClient,
    (subject, predicate): &QuestionName,
) -> Result<Vec<ListedStatement>, CommandFailure> {
    let terms = [
        ("subject", subject.clone()),
        ("predicate", predicate.clone()),
        ("lens", "none".to_owned()),
        ("limit", PAGE.to_owned()),
    ];
    let answers = whole_query(client, &terms)?.result.answers;
    let claims = answers.iter().flat_map(Answer::candidates);
    claims
        .map(|claim| {
            let object = claim.object.clone();
            Ok(ListedStatement {
                unit: claim.unit.clone().unwrap_or_default(),
                ..ListedStatement::new(&claim.id, &claim.authors, claim.timestamp, object)?
            })
        })
        .collect()
}

/// Compares the claims on one question with its gold standards, once for each author.
///
/// Trust counts each gold standard only once per agent, so each claim is paired with its own. A
/// correct claim gets the first gold standard that it matches. A wrong claim gets one that the
/// agent did not state, or else displaces a correct claim, so that claiming every value does not
/// pay.
fn measure(
    (subject, predicate): &QuestionName,
    claims: &[ListedStatement],
    gold: &[ListedStatement],
    rules: &ValueRules,
) -> Vec<MeasuredClaim> {
    let numbers = claims
        .iter()
        .filter(|claim| claim.object.number().is_some());
    let unit = unit_of_truth(&rules.unit, numbers.map(|claim| unit_key(&claim.unit)));
    let mut judged = Vec::new();
    for claim in claims {
        // Under lens version 4, responses do not include units.
        let stated_unit = unit_in_force(&claim.unit, unit);
        let stated = claim.object.compared().map(|value| Quantity {
            value,
            unit: stated_unit,
        });
        let agreeing = gold.iter().find(|truth| {
            let truth = truth
                .object
                .compared()
                .map(|value| Quantity { value, unit });
            truth.zip(stated).is_some_and(|(truth, stated)| {
                rules.comparison.compatible(predicate, truth, stated)
            })
        });
        judged.extend(claim.authors.iter().map(|agent| (*agent, claim, agreeing)));
    }
    // Sort wrong claims first, so that they get the first pick of gold standards.
    judged.sort_by_key(|(agent, claim, agreeing)| (*agent, agreeing.is_some(), claim.id));
    let mut measured = Vec::new();
    for own in judged.chunk_by(|one, other| one.0 == other.0) {
        let stated = own
            .iter()
            .filter_map(|(.., agreeing)| Some((*agreeing)?.id));
        let stated: BTreeSet<_> = stated.collect();
        let (met, missed): (Vec<_>, Vec<_>) = gold.iter().partition(|one| stated.contains(&one.id));
        let mut for_wrong = missed.into_iter().chain(met).cycle();
        let mut taken = BTreeSet::new();
        for (agent, claim, agreeing) in own {
            let Some(truth) = agreeing.or_else(|| for_wrong.next()) else {
                continue;
            };
            measured.push(MeasuredClaim {
                agent: *agent,
                claim: claim.id,
                gold: truth.id,
                question: format!("{subject} {predicate}"),
                says: match claim.unit.as_str() {
                    "" => claim.object.to_string(),
                    unit => format!("{} {unit}", claim.object),
                },
                correct: agreeing.is_some(),
                counts: taken.insert(truth.id),
                timestamp: claim.timestamp.max(truth.timestamp),
            });
        }
    }
    measured
}

fn show(
    measured: &[MeasuredClaim],
    signed: bool,
    console: &mut CommandConsole<'_>,
) -> Result<(), CommandFailure> {
    if console.is_json {
        let outcomes = measured.iter().map(|one| {
            json!({
                "agent": one.agent.to_string(),
                "claim": one.claim.to_string(),
                "gold": one.gold.to_string(),
                "correct": one.correct,
                "counts": one.counts,
            })
        });
        let outcomes: Vec<_> = outcomes.collect();
        return Ok(console.json(&json!({ "signed": signed, "outcomes": outcomes }))?);
    }
    let mut table = console.table(&["question", "source", "says", ""]);
    for one in measured {
        let (tone, verdict) = match (one.correct, one.counts) {
            (true, true) => (TextTone::Good, "right"),
            (false, true) => (TextTone::Bad, "wrong"),
            (true, false) => (TextTone::Dim, "right, not counted"),
            (false, false) => (TextTone::Dim, "wrong, not counted"),
        };
        table.add_row([
            harmless(&one.question),
            short(&one.agent.to_string()),
            harmless(&one.says),
            console.paint(tone, verdict),
        ]);
    }
    console.line(table)?;
    let right = measured.iter().filter(|one| one.correct).count();
    let then = if signed {
        "an outcome is signed for each claim that counts"
    } else {
        "--sign signs an outcome for each claim that counts"
    };
    Ok(console.line(format_args!("{right} of {} right; {then}", measured.len()))?)
}

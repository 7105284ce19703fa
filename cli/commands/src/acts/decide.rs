//! `stemedb decide`: a curator's decision on a question.

use super::{ActOptions, TypedAct, shown};
use api_types::answer::{Answer, QueryAnswer};
use host::text_input::composed;
use model::acts::ActKind;
use serde_json::json;
use std::path::Path;
use stemedb_client::typed::understood;
use stemedb_client::{ActReceipt, NodeClient};
use terminal::console::{CommandConsole, TextTone, tell};
use terminal::failure::CommandFailure;
use terminal::text::harmless;

/// Arguments of `decide`: the question, the decided values and the reason.
#[derive(Clone, Debug, clap::Args)]
pub struct DecideCommand {
    /// The subject, like geo://country/BO
    pub subject: String,
    /// The predicate, like capital
    pub predicate: String,
    /// The value, as in `assert`; several make a list, which replaces the one decided before
    #[arg(value_name = "VALUE", required = true, allow_negative_numbers = true)]
    pub values: Vec<String>,
    /// The reason, which is shown in answers
    #[arg(long, value_name = "TEXT", value_parser = reason)]
    pub reason: String,
    /// The period, the unit, and a curator's key.
    #[command(flatten)]
    pub options: ActOptions,
}

impl DecideCommand {
    /// Signs and sends the decision, which replaces the key's earlier one on the question.
    ///
    /// # Errors
    ///
    /// [`CommandFailure::Refused`] if a field is invalid, or the key does not belong to a curator.
    pub fn run(
        &self,
        client: &NodeClient,
        keys: &Path,
        console: &mut CommandConsole<'_>,
    ) -> Result<(), CommandFailure> {
        let act = TypedAct {
            kind: ActKind::Decide,
            subject: &self.subject,
            predicate: Some(&self.predicate),
            values: &self.values,
            reason: &self.reason,
            options: &self.options,
        };
        let done = act.run(client, keys, console.now)?;
        if done.effect.new_question {
            let question = harmless(&format!("{} {}", self.subject, self.predicate));
            tell(format!(
                "{question} had no claims before this decision: check the spelling"
            ));
        }
        self.show(client, &done, console)
    }

    /// Prints the claims, what they replace, and whether the default answer now follows them.
    fn show(
        &self,
        client: &NodeClient,
        done: &ActReceipt,
        console: &mut CommandConsole<'_>,
    ) -> Result<(), CommandFailure> {
        let ids: Vec<_> = done.stated.iter().map(|claim| claim.id.clone()).collect();
        let ended = done.effect.ended.claims.iter();
        let replaced: Vec<_> = ended.filter(|claim| claim.decision.is_some()).collect();
        let mut terms = vec![
            ("subject", composed(&self.subject)),
            ("predicate", composed(&self.predicate)),
            ("aliases", "follow".to_owned()),
        ];
        terms.extend(done.period.clone().map(|it| ("valid_at", it.valid_at)));
        let answer = client.get_in_turn("/v1/query", &terms)?.taken()?;
        let answers = understood::<QueryAnswer>(answer)?.result.answers;
        let decision = answers.first().and_then(Answer::decision);
        let decides = decision.is_some_and(|decision| ids.contains(&decision.id));
        if console.is_json {
            let replaced = replaced.iter();
            let replaced = replaced.map(|one| json!({"id": one.id, "value": one.object.value()}));
            return Ok(console.json(&json!({
                "id": ids.first(),
                "ids": ids,
                "decides": decides,
                "period": done.period,
                "replaces": replaced.collect::<Vec<_>>(),
            }))?);
        }
        for claim in &done.stated {
            console.line(format_args!("{}  {}", claim.id, shown(claim)))?;
        }
        if !replaced.is_empty() {
            let values = replaced
                .iter()
                .map(|one| harmless(&one.object.value().to_string()));
            let mut values: Vec<_> = values.collect();
            values.extend(
                (done.effect.ended.count > done.effect.ended.claims.len())
                    .then(|| "and more".to_owned()),
            );
            let note = format!(
                "This decision replaces your decision on {}. To keep a value, name it again with \
                 the others.",
                values.join(", ")
            );
            console.line(console.paint(TextTone::Warning, &note))?;
        }
        let (tone, note) = match decision {
            _ if decides => (
                TextTone::Dim,
                "Decided. `stemedb retract ID` retracts the decision.",
            ),
            Some(_) => (TextTone::Warning, "Recorded, but a newer decision counts."),
            None => (
                TextTone::Warning,
                "Recorded, but the default lens of this question reads no decisions; the lens \
                 `evidence` does.",
            ),
        };
        Ok(console.line(console.paint(tone, note))?)
    }
}

fn reason(text: &str) -> Result<String, String> {
    match text.trim() {
        "" => Err("expected a reason that is not empty".to_owned()),
        text => Ok(text.to_owned()),
    }
}

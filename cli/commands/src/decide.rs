//! `stemedb decide`: a curator's decision on a question.
//!
//! A decision is a claim for each value, all of one moment, with the reason in their metadata.

use api_types::answer::{Answer, QueryAnswer, Receipt};
use host::text_input::composed;
use importer::bulk::send_all;
use model::lens::DECISION_META_KEY;
use model::record::{
    Brief, Confidence, Lifecycle, Meta, Predicate, SourceClass, Subject, Validity, Vector,
};
use model::{Assertion, InputRefusal, RecordId, RecordKind, Timestamp};
use serde_json::{Value, json};
use signing::key_folder::NamedKey;
use signing::options::{SigningOptions, object, post_for_effect};
use signing::{refused, signed_line, signed_retraction, sole_author};
use std::path::Path;
use stemedb_client::NodeClient;
use stemedb_client::typed::understood;
use stemedb_client::whole_answer::whole_query;
use terminal::console::{CommandConsole, TextTone, tell};
use terminal::failure::CommandFailure;
use terminal::text::harmless;

/// A question, its answer and the reason.
#[derive(Clone, Debug, clap::Args)]
pub struct DecideCommand {
    /// The subject, like geo://country/BO
    pub subject: String,
    /// The predicate, like capital
    pub predicate: String,
    /// The value, as in `assert`; several make a list, which replaces the one decided before
    #[arg(value_name = "VALUE", required = true, allow_negative_numbers = true)]
    pub values: Vec<String>,
    /// The reason, which answers show
    #[arg(long, value_name = "TEXT", value_parser = reason)]
    pub reason: String,
    /// Takes the values as this type
    #[arg(long = "type", value_name = "TYPE")]
    #[arg(value_parser = ["Text", "Number", "Boolean", "Reference"], ignore_case = true)]
    pub object_type: Option<String>,
    /// The signing key, which is a curator's, and the time.
    #[command(flatten)]
    pub signing: SigningOptions,
}

/// A value that the key decided on before.
struct EarlierDecision {
    id: RecordId,
    value: Value,
}

impl DecideCommand {
    /// Signs and sends the decision, which replaces the key's earlier one on the question.
    ///
    /// # Errors
    ///
    /// [`CommandFailure::Refused`] if a field is, or if the key is no curator's.
    pub fn run(
        &self,
        client: &NodeClient,
        keys: &Path,
        console: &mut CommandConsole<'_>,
    ) -> Result<(), CommandFailure> {
        let (key, time) = self.signing.key_and_time(keys, console.now)?;
        let claims = self
            .values
            .iter()
            .map(|value| self.signed(value, &key, time));
        let claims: Result<Vec<_>, _> = claims.collect();
        let claims = claims.map_err(|refusal| refused(&refusal))?;
        let replaced = self.earlier_decisions(client, &key, time)?;
        let slip = self.likely_slip(client)?;
        for (id, envelope) in &claims {
            let receipt = post_for_effect(client, RecordKind::Assertion, envelope, false)?;
            let Some(effect) = understood::<Receipt>(receipt)?.effect else {
                continue;
            };
            let failure = if effect.by_curator == Some(false) {
                no_curator("nothing is decided", &key)
            } else if !effect.counts {
                let why = harmless(effect.explanation.trim_end_matches('.'));
                return Err(CommandFailure::Refused(format!(
                    "nothing is decided. {why}"
                )));
            } else {
                continue;
            };
            // It would stand as an ordinary claim, which nobody asked for.
            self.retract(client, (&key, time), &[*id], "refused as a decision")?;
            return Err(failure);
        }
        let ids: Vec<_> = claims.iter().map(|(id, _)| *id).collect();
        // Those that the new claims have outdated need no retraction.
        let earlier = self.earlier_decisions(client, &key, time)?;
        let earlier: Vec<_> = earlier.iter().map(|decision| decision.id).collect();
        self.retract(client, (&key, time), &earlier, "decided anew")?;
        if let Some(warning) = slip {
            tell(warning);
        }
        self.show(client, (&ids, &replaced), console)
    }

    fn signed(
        &self,
        value: &str,
        key: &NamedKey,
        timestamp: Timestamp,
    ) -> Result<(RecordId, Vec<u8>), InputRefusal> {
        let reason = (DECISION_META_KEY.to_owned(), composed(&self.reason));
        let claim = Assertion {
            authors: sole_author(key.agent_id())?,
            timestamp,
            subject: Subject::new(composed(&self.subject))?,
            predicate: Predicate::new(composed(&self.predicate))?,
            object: object(value, self.object_type.as_deref())?,
            confidence: Confidence::new(1.0)?,
            source_class: SourceClass::Expert,
            lifecycle: Lifecycle::Approved,
            source_hash: None,
            parent_hash: None,
            epoch: None,
            visual_hash: None,
            vector: Vector::default(),
            validity: Validity::new(None, None)?,
            meta: Meta::new([reason].into_iter().collect())?,
        };
        signed_line(claim.into(), key)
    }

    fn question(&self) -> Vec<(&'static str, String)> {
        vec![
            ("subject", composed(&self.subject)),
            ("predicate", composed(&self.predicate)),
        ]
    }

    /// A warning if nobody has claimed anything on the question, which suggests a typing error.
    fn likely_slip(&self, client: &NodeClient) -> Result<Option<String>, CommandFailure> {
        let answer = client.get_in_turn("/v1/query", &self.question())?.taken()?;
        let answers = understood::<QueryAnswer>(answer)?.result.answers;
        Ok(answers.is_empty().then(|| {
            format!(
                "{} {} had no claims before this decision: check the spelling",
                harmless(&self.subject),
                harmless(&self.predicate)
            )
        }))
    }

    /// The key's decisions from before `time` that still count. Where a predicate has many values,
    /// a newer claim does not replace them.
    fn earlier_decisions(
        &self,
        client: &NodeClient,
        key: &NamedKey,
        time: Timestamp,
    ) -> Result<Vec<EarlierDecision>, CommandFailure> {
        let mut terms = self.question();
        terms.push(("lens", "none".to_owned()));
        terms.push(("agent", key.agent_id().to_string()));
        let answers = whole_query(client, &terms)?.result.answers;
        let earlier = answers
            .iter()
            .flat_map(Answer::candidates)
            .filter_map(|claim| {
                claim.meta.get(DECISION_META_KEY)?;
                let id = RecordId::from_hex(&claim.id)?;
                let value = claim.object.value();
                (claim.timestamp < time.ms()).then_some(EarlierDecision { id, value })
            });
        Ok(earlier.collect())
    }

    fn retract(
        &self,
        client: &NodeClient,
        (key, time): (&NamedKey, Timestamp),
        claims: &[RecordId],
        reason: &str,
    ) -> Result<(), CommandFailure> {
        let subject = composed(&self.subject);
        let retractions = claims.iter().map(|claim| {
            let signed = signed_retraction(key, time, (*claim, &subject), Brief::new(reason));
            signed.map(|(_, envelope)| envelope)
        });
        send_all(client, retractions)
    }

    /// Prints the claims, what they replace, and whether the default answer now follows them.
    fn show(
        &self,
        client: &NodeClient,
        (ids, replaced): (&[RecordId], &[EarlierDecision]),
        console: &mut CommandConsole<'_>,
    ) -> Result<(), CommandFailure> {
        let ids: Vec<_> = ids.iter().map(RecordId::to_string).collect();
        let answer = client.get_in_turn("/v1/query", &self.question())?.taken()?;
        let answers = understood::<QueryAnswer>(answer)?.result.answers;
        let decision = answers.first().and_then(Answer::decision);
        let decides = decision.is_some_and(|decision| ids.contains(&decision.id));
        if console.is_json {
            let replaced = replaced.iter();
            let replaced =
                replaced.map(|one| json!({"id": one.id.to_string(), "value": one.value}));
            return Ok(console.json(&json!({
                "id": ids.first(),
                "ids": ids,
                "decides": decides,
                "replaces": replaced.collect::<Vec<_>>(),
            }))?);
        }
        for (id, value) in ids.iter().zip(&self.values) {
            console.line(format_args!("{id}  {}", harmless(value)))?;
        }
        if !replaced.is_empty() {
            let values = replaced.iter().map(|one| harmless(&one.value.to_string()));
            let mut values: Vec<_> = values.collect();
            values.sort_unstable();
            let note = format!(
                "It replaces your decision on {}. To keep a value, name it again with the others.",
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

/// The refusal of a key that is no curator's, with the way to make it one.
pub(super) fn no_curator(consequence: &str, key: &NamedKey) -> CommandFailure {
    let agent = key.agent_id();
    CommandFailure::Refused(format!(
        "{consequence}: this key is not a curator of that subject. Sign with a curator's key \
         (--key), or ask an operator to run `stemedb agent curator add {agent}`; --prefix there \
         limits the role to some subjects"
    ))
}

fn reason(text: &str) -> Result<String, String> {
    match text.trim() {
        "" => Err("expected a reason that is not empty".to_owned()),
        text => Ok(text.to_owned()),
    }
}

//! Retracts an agent's own claims on a question: all of them, or those with one value.

use super::key_folder::NamedKey;
use super::signed_retraction;
use crate::known_claims::{AgentQuestion, ClaimState, KnownClaim};
use host::text_input::composed;
use model::Timestamp;
use model::record::Brief;
use serde_json::{Value, json};
use stemedb_client::{NodeClient, describe};
use terminal::console::CommandConsole;
use terminal::failure::CommandFailure;
use terminal::text::{grouped, harmless};

/// The most answers that are asked for: behind the claims that an answer shows there may be older
/// ones.
const ROUNDS_MAX: usize = 1_000;

/// A question on which somebody takes back its own claims.
#[derive(Clone, Copy, Debug)]
pub struct OwnQuestion<'a> {
    /// The subject of the question.
    pub subject: &'a str,
    /// The predicate of the question.
    pub predicate: &'a str,
    /// Only claims of this value, as people write it.
    pub value: Option<&'a str>,
}

impl OwnQuestion<'_> {
    /// Signs a retraction of each claim and sends them.
    ///
    /// # Errors
    ///
    /// [`CommandFailure::Refused`] if there is none.
    pub fn take_back(
        self,
        client: &NodeClient,
        (key, timestamp, reason): (&NamedKey, Timestamp, &str),
        console: &mut CommandConsole<'_>,
    ) -> Result<(), CommandFailure> {
        let mut taken = Vec::<KnownClaim>::new();
        let subject = composed(self.subject);
        for _ in 0..ROUNDS_MAX {
            let mut claims = self.standing(client, key)?;
            // Claims made meanwhile stay. Claims that were already retracted are skipped, since
            // another node may not know of the retraction yet.
            if let Some(latest) = taken.iter().map(|claim| claim.timestamp).max() {
                claims.retain(|claim| claim.timestamp <= latest);
                claims.retain(|claim| taken.iter().all(|taken| taken.id != claim.id));
            }
            if claims.is_empty() {
                break;
            }
            let mut lines = Vec::new();
            for claim in &claims {
                let target = (claim.id, &*subject);
                let reason = Brief::new(composed(reason));
                let (_, line) = signed_retraction(key, timestamp, target, reason)?;
                lines.extend(line);
                lines.push(b'\n');
            }
            let reply = client.post("/v1/records", &[], "application/x-ndjson", &lines)?;
            if !reply.is_success() {
                return Err(reply.refusal().into());
            }
            if let Some(refusal) = refusal(&reply.body) {
                return Err(CommandFailure::Refused(refusal));
            }
            taken.extend(claims);
        }
        if taken.is_empty() {
            let value = self
                .value
                .map_or_else(String::new, |value| format!(" {value}"));
            return Err(CommandFailure::Refused(format!(
                "you have no such claim: {} {}{value}",
                self.subject, self.predicate
            )));
        }
        if console.is_json {
            let ids: Vec<_> = taken.iter().map(|claim| claim.id.to_string()).collect();
            return Ok(console.json(&json!({ "retracted": ids }))?);
        }
        for claim in &taken {
            let id = console.id(&claim.id.to_string());
            console.line(format_args!("{id}  {}", harmless(&claim.value)))?;
        }
        let count = grouped(taken.len() as u64);
        Ok(console.line(format_args!("{count} of your claims retracted"))?)
    }

    /// The claims of the signer that are not taken back yet.
    fn standing(
        self,
        client: &NodeClient,
        key: &NamedKey,
    ) -> Result<Vec<KnownClaim>, CommandFailure> {
        let question = AgentQuestion {
            agent: key.agent_id(),
            subject: self.subject,
            predicate: self.predicate,
        };
        let wanted = self.value.map(|value| composed(value).trim().to_owned());
        let is_wanted = |claim: &KnownClaim| {
            let value = composed(&claim.value);
            let is_left = !matches!(claim.state, ClaimState::Retracted(_));
            is_left && wanted.as_ref().is_none_or(|wanted| value.trim() == wanted)
        };
        let claims = question.ask(client)?.into_iter();
        Ok(claims.filter(is_wanted).collect())
    }
}

/// Why a node did not take the first of some records that it refused.
fn refusal(reply: &[u8]) -> Option<String> {
    let lines = reply.split(|byte| *byte == b'\n');
    let mut outcomes = lines.filter_map(|line| serde_json::from_slice::<Value>(line).ok());
    let is_taken =
        |outcome: &Value| matches!(outcome["status"].as_str(), Some("created" | "exists"));
    let refused = outcomes.find(|outcome| !is_taken(outcome))?;
    Some(describe(&refused).unwrap_or_else(|| "the node accepted no retraction".to_owned()))
}

#[test]
fn a_retraction_that_was_refused_is_reported() {
    let taken = r#"{"id":"00","status":"created","copies":1}"#;
    let refused =
        r#"{"status":"refused","code":"not_allowed","detail":"this key may not write there"}"#;
    assert_eq!(refusal(format!("{taken}\n{taken}\n").as_bytes()), None);
    let message = refusal(format!("{taken}\n{refused}\n").as_bytes()).unwrap();
    assert!(
        message.contains("this key may not write there"),
        "{message}"
    );
}

//! Commands that carry out acts: deciding, correcting and retracting values. They only parse and
//! print; the node drafts the records.

pub(crate) mod decide;
pub(crate) mod retract;
pub(crate) mod value;

use api_types::acts::{ActRequest, AffectedClaim};
use host::text_input::composed;
use model::Timestamp;
use model::acts::ActKind;
use signing::options::{SigningOptions, object};
use signing::refused;
use std::path::Path;
use stemedb_client::{ActReceipt, ClientError, NodeClient};
use terminal::failure::CommandFailure;
use terminal::text::harmless;

/// Flags shared by `decide`, `retract` and `record value`.
#[derive(Clone, Debug, clap::Args)]
pub struct ActOptions {
    /// The period of validity, like 2020, 2020-Q1 or 2015-2020; or all
    #[arg(long)]
    pub period: Option<String>,
    /// The unit of the numbers, like km2
    #[arg(long)]
    pub unit: Option<String>,
    /// Parses the values as this type
    #[arg(long = "type", value_name = "TYPE")]
    #[arg(value_parser = ["Text", "Number", "Boolean", "Reference"], ignore_case = true)]
    pub object_type: Option<String>,
    /// The flags that choose the signing key and the timestamp to sign.
    #[command(flatten)]
    pub signing: SigningOptions,
}

/// An act (such as a decision or a correction) as given on the command line.
struct TypedAct<'a> {
    kind: ActKind,
    subject: &'a str,
    predicate: Option<&'a str>,
    values: &'a [String],
    reason: &'a str,
    options: &'a ActOptions,
}

impl TypedAct<'_> {
    fn run(
        &self,
        client: &NodeClient,
        keys: &Path,
        now: Timestamp,
    ) -> Result<ActReceipt, CommandFailure> {
        let options = self.options;
        let (key, _) = options.signing.key_and_time(keys, now)?;
        let unit = options.unit.as_deref().map(composed);
        // Only numbers have units, so with a unit 1.50 is parsed as a number instead of as text.
        let object_type = options
            .object_type
            .as_deref()
            .or(unit.as_ref().map(|_| "Number"));
        let objects = self.values.iter().map(|value| object(value, object_type));
        let objects = objects
            .collect::<Result<Vec<_>, _>>()
            .map_err(|it| refused(&it))?;
        let request = ActRequest {
            predicate: self.predicate.map(composed),
            period: options.period.as_deref().map(composed),
            reason: Some(composed(self.reason)),
            timestamp: options.signing.timestamp.map(Timestamp::ms),
            ..ActRequest::new(self.kind, key.agent_id(), now, &composed(self.subject))
        };
        match client.act(&request.with_values(&objects, unit.as_deref()), &key.secret) {
            Err(ClientError::Problem {
                code: Some(code), ..
            }) if code == "not_curator" => Err(signing::no_curator("nothing is decided", &key)),
            Err(error @ ClientError::AmbiguousPeriod { .. }) => {
                Err(CommandFailure::Refused(format!("{error}. Use --period")))
            }
            Ok(done) if done.effect.abridged => {
                terminal::console::warn(&done.effect.explanation);
                Ok(done)
            }
            done => Ok(done?),
        }
    }
}

/// Formats a claim's value with its unit and period.
fn shown(claim: &AffectedClaim) -> String {
    let mut parts = vec![claim.object.to_string()];
    parts.extend(claim.unit.clone());
    parts.extend(claim.period.as_ref().map(|it| format!("[{}]", it.label)));
    harmless(&parts.join(" "))
}

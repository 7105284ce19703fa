//! `stemedb retract`: retracts a claim, or a source with the claims that cite it.

use crate::record::add::state;
use answers::record_name::RecordName;
use host::text_input::composed;
use model::RecordKind;
use model::record::{Brief, Retraction, Subject};
use signing::options::{SigningOptions, subject_of};
use signing::own_claims::OwnQuestion;
use signing::refused;
use std::path::Path;
use stemedb_client::NodeClient;
use terminal::console::CommandConsole;
use terminal::failure::CommandFailure;

/// Retracts claims, or withdraws a source.
#[derive(Clone, Debug, clap::Args)]
pub struct RetractCommand {
    /// The id of a claim or a source; or a subject, followed by a predicate
    #[arg(value_name = "ID|SUBJECT")]
    pub target: String,
    /// Retracts all your claims with this predicate on the subject
    pub predicate: Option<String>,
    /// Retracts only this value
    #[arg(allow_hyphen_values = true)]
    pub value: Option<String>,
    /// The reason
    #[arg(long, default_value = "")]
    pub reason: String,
    /// The signing key, of an author of the record or of a curator, and the time.
    #[command(flatten)]
    pub signing: SigningOptions,
}

impl RetractCommand {
    /// Signs and sends.
    ///
    /// # Errors
    ///
    /// [`CommandFailure::Refused`] if the node does not know the target, or if you said nothing
    /// there.
    pub fn run(
        &self,
        client: &NodeClient,
        keys: &Path,
        console: &mut CommandConsole<'_>,
    ) -> Result<(), CommandFailure> {
        if let Some(predicate) = &self.predicate {
            let key = self.signing.key(keys)?;
            let question = OwnQuestion {
                subject: &self.target,
                predicate,
                value: self.value.as_deref(),
            };
            let timestamp = self
                .signing
                .time(console.now)
                .map_err(|refusal| refused(&refusal))?;
            return question.take_back(client, (&key, timestamp, &self.reason), console);
        }
        let target = RecordName::parse(&self.target).map_err(|expected| {
            CommandFailure::Usage(format!("ID: {expected}, or a subject and a predicate"))
        })?;
        let target = target.id(client)?;
        let subject = subject_of(client, target)?;
        let body = |authors, timestamp| {
            let subject = subject.map(Subject::new).transpose()?;
            Ok(Retraction {
                authors,
                timestamp,
                target,
                scope: subject.into(),
                reason: Brief::new(composed(&self.reason))?,
            }
            .into())
        };
        state(
            RecordKind::Retraction,
            body,
            &self.signing,
            (client, keys),
            console,
        )
    }
}

//! `stemedb retract`: retracts a claim, or a source with the claims that cite it.

use super::value::show;
use super::{ActOptions, TypedAct};
use crate::record::add::state;
use answers::record_name::RecordName;
use host::text_input::composed;
use model::RecordKind;
use model::acts::ActKind;
use model::record::{Brief, Retraction, Subject};
use signing::options::subject_of;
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
    /// Retracts only this value; the one that it replaced counts again
    #[arg(allow_hyphen_values = true)]
    pub value: Option<String>,
    /// The reason for the retraction
    #[arg(long, default_value = "")]
    pub reason: String,
    /// The period, and the signing key, which must belong to the record's source or a curator.
    #[command(flatten)]
    pub options: ActOptions,
}

impl RetractCommand {
    /// Signs the retraction and sends it to the node.
    ///
    /// # Errors
    ///
    /// [`CommandFailure::Refused`] if the node does not know the target, or the signer has no
    /// matching claim.
    pub fn run(
        &self,
        client: &NodeClient,
        keys: &Path,
        console: &mut CommandConsole<'_>,
    ) -> Result<(), CommandFailure> {
        if self.predicate.is_some() {
            let act = TypedAct {
                kind: ActKind::Retract,
                subject: &self.target,
                predicate: self.predicate.as_deref(),
                values: self.value.as_slice(),
                reason: &self.reason,
                options: &self.options,
            };
            return show(&act, &act.run(client, keys, console.now)?, console);
        }
        if self.options.period.is_some() {
            return Err(CommandFailure::Usage(
                "--period needs a subject and a predicate".to_owned(),
            ));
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
            &self.options.signing,
            (client, keys),
            console,
        )
    }
}

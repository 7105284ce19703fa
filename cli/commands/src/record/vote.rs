//! `stemedb record add vote`: signs a vote on a claim and sends it.

use crate::sending::send;
use answers::record_name::RecordName;
use host::text_input::composed;
use model::record::{Subject, Vote as VoteBody, Weight};
use model::{InputRefusal, RecordKind};
use signing::options::{SigningOptions, subject_of};
use signing::{refused, sole_author};
use std::path::Path;
use stemedb_client::NodeClient;
use terminal::console::CommandConsole;
use terminal::failure::CommandFailure;

/// Signs a vote on a claim.
#[derive(Clone, Debug, clap::Args)]
pub struct VoteCommand {
    /// The id of the claim
    #[arg(value_name = "CLAIM", value_parser = RecordName::parse)]
    pub target: RecordName,
    /// How far you agree, -1 to 1
    #[arg(allow_negative_numbers = true)]
    pub weight: f64,
    /// The subject of the claim [default: looked up on the node]
    #[arg(long)]
    pub subject: Option<String>,
    /// The flags that choose the signing key and the timestamp to sign.
    #[command(flatten)]
    pub signing: SigningOptions,
}

impl VoteCommand {
    /// Signs the vote and sends it to the node.
    ///
    /// # Errors
    ///
    /// [`CommandFailure::Refused`] if the weight is out of range, or if the node does not know the
    /// claim and no subject is given.
    pub fn run(
        &self,
        client: &NodeClient,
        keys: &Path,
        console: &mut CommandConsole<'_>,
    ) -> Result<(), CommandFailure> {
        let key = self.signing.key(keys)?;
        let target = self.target.id(client)?;
        let no_claim =
            || CommandFailure::Refused(format!("{target} is not a claim: it has no subject"));
        let asked = || subject_of(client, target)?.ok_or_else(no_claim);
        let subject = self
            .subject
            .as_deref()
            .map(composed)
            .map_or_else(asked, Ok)?;
        let vote = || {
            Ok(VoteBody {
                authors: sole_author(key.agent_id())?,
                timestamp: self.signing.time(console.now)?,
                subject: Subject::new(subject)?,
                target,
                weight: Weight::new(self.weight)?,
            })
        };
        let vote = vote().map_err(|refusal: InputRefusal| refused(&refusal))?;
        send(client, RecordKind::Vote, vote.into(), &key, console)
    }
}

//! `stemedb record add source`, `epoch` and `alias`: each signs one record and sends it.

use crate::sending::send;
use host::text_input::{self, composed};
use model::record::{
    Authors, Brief, Content, Epoch as EpochBody, EpochSuccession, Source as SourceBody,
    SourceClass, Subject, SubjectPair, Supersession,
};
use model::{Alias as AliasBody, InputRefusal, RecordBody, RecordId, RecordKind, Timestamp};
use signing::options::{SigningOptions, record_id, source_class};
use signing::{refused, sole_author};
use std::path::{Path, PathBuf};
use stemedb_client::NodeClient;
use terminal::console::CommandConsole;
use terminal::failure::CommandFailure;

/// The default tier of a source.
const CLASS_DEFAULT: &str = "community";

/// Signs a source that claims can cite.
#[derive(Clone, Debug, clap::Args)]
pub struct SourceCommand {
    /// The title of the source
    pub title: String,
    /// The URL of the source
    #[arg(long, default_value = "")]
    pub url: String,
    /// The node to talk to; in this command --url is the address of the source
    #[arg(id = "node_url", long = "node", value_name = "URL")]
    pub node: Option<String>,
    /// A file with the content of the source, at most 1 MiB of text
    #[arg(long, value_name = "FILE")]
    pub content: Option<PathBuf>,
    /// The tier of the source: regulatory, clinical, observational, expert, community or anecdotal
    #[arg(
        long = "class",
        value_name = "CLASS",
        default_value = CLASS_DEFAULT,
        value_parser = source_class
    )]
    pub source_class: SourceClass,
    /// The flags that choose the signing key and the timestamp to sign.
    #[command(flatten)]
    pub signing: SigningOptions,
}

/// Signs an epoch that claims can belong to.
#[derive(Clone, Debug, clap::Args)]
pub struct EpochCommand {
    /// The name of the epoch
    pub name: String,
    /// An epoch that it supersedes; may be repeated
    #[arg(long, value_name = "ID", value_parser = record_id)]
    pub supersedes: Vec<RecordId>,
    /// How it supersedes them: replaces, refines or corrects
    #[arg(long, value_name = "HOW", default_value = "replaces", value_parser = supersession)]
    pub how: Supersession,
    /// The flags that choose the signing key and the timestamp to sign.
    #[command(flatten)]
    pub signing: SigningOptions,
}

/// Signs an alias, which states that two subjects name the same thing.
#[derive(Clone, Debug, clap::Args)]
pub struct AliasCommand {
    /// The alternative name
    pub from: String,
    /// The preferred name
    pub to: String,
    /// The signing key and the time; an alias counts if a curator signs it.
    #[command(flatten)]
    pub signing: SigningOptions,
}

impl SourceCommand {
    /// Signs and sends the source, and prints its id for use with `--source`.
    ///
    /// # Errors
    ///
    /// [`CommandFailure::Failed`] if the content file cannot be read. [`CommandFailure::Refused`]
    /// if a field is invalid, or the node refuses the record.
    pub fn run(
        &self,
        client: &NodeClient,
        keys: &Path,
        console: &mut CommandConsole<'_>,
    ) -> Result<(), CommandFailure> {
        let read = |path: &PathBuf| {
            text_input::read(path).map_err(|error| {
                CommandFailure::of(format!("cannot read {}", path.display()), &error)
            })
        };
        let content = self
            .content
            .as_ref()
            .map(read)
            .transpose()?
            .unwrap_or_default();
        let body = |authors, timestamp| {
            let title = Brief::new(composed(&self.title))?;
            let url = Brief::new(&*self.url)?;
            let content = Content::new(content)?;
            let source_class = self.source_class;
            Ok(SourceBody {
                authors,
                timestamp,
                title,
                url,
                content,
                source_class,
            }
            .into())
        };
        state(
            RecordKind::Source,
            body,
            &self.signing,
            (client, keys),
            console,
        )
    }
}

impl EpochCommand {
    /// Signs and sends the epoch, and prints its id for use with `--epoch`.
    ///
    /// # Errors
    ///
    /// [`CommandFailure::Refused`] if a field is invalid, or the node refuses the record.
    pub fn run(
        &self,
        client: &NodeClient,
        keys: &Path,
        console: &mut CommandConsole<'_>,
    ) -> Result<(), CommandFailure> {
        let mut superseded = self.supersedes.clone();
        superseded.sort_unstable();
        superseded.dedup();
        let body = |authors, timestamp| {
            let succession = (!superseded.is_empty())
                .then(|| EpochSuccession::new(superseded, self.how))
                .transpose()?;
            Ok(EpochBody {
                authors,
                timestamp,
                name: Brief::new(composed(&self.name))?,
                succession,
            }
            .into())
        };
        state(
            RecordKind::Epoch,
            body,
            &self.signing,
            (client, keys),
            console,
        )
    }
}

impl AliasCommand {
    /// Signs the alias and sends it to the node.
    ///
    /// # Errors
    ///
    /// [`CommandFailure::Refused`] if a name is invalid, or the node refuses the record.
    pub fn run(
        &self,
        client: &NodeClient,
        keys: &Path,
        console: &mut CommandConsole<'_>,
    ) -> Result<(), CommandFailure> {
        let body = |authors, timestamp| {
            let pair = SubjectPair::new(
                Subject::new(composed(&self.from))?,
                Subject::new(composed(&self.to))?,
            )?;
            Ok(AliasBody {
                authors,
                timestamp,
                pair,
            }
            .into())
        };
        state(
            RecordKind::Alias,
            body,
            &self.signing,
            (client, keys),
            console,
        )
    }
}

/// Builds a record with `body`, signs it, and posts it to the endpoint for its kind.
pub(crate) fn state(
    kind: RecordKind,
    body: impl FnOnce(Authors, Timestamp) -> Result<RecordBody, InputRefusal>,
    signing: &SigningOptions,
    (client, keys): (&NodeClient, &Path),
    console: &mut CommandConsole<'_>,
) -> Result<(), CommandFailure> {
    let (key, time) = signing.key_and_time(keys, console.now)?;
    let authors = sole_author(key.agent_id()).map_err(|refusal| refused(&refusal))?;
    let body = body(authors, time).map_err(|refusal| refused(&refusal))?;
    send(client, kind, body, &key, console)
}

fn supersession(word: &str) -> Result<Supersession, String> {
    Supersession::from_word(word).ok_or_else(|| "expected replaces, refines or corrects".to_owned())
}

//! `stemedb assert`: signs one claim and sends it.

use crate::record::receipt;
use crate::sending::tell;
use host::text_input::composed;
use model::record::{
    Confidence, Lifecycle, Meta, Predicate, SourceClass, Subject, Validity, Vector,
};
use model::{AgentId, Assertion, InputRefusal, RecordId, RecordKind, Timestamp, ValidTime, compat};
use signing::options::{SigningOptions, object, post_for_effect, record_id, source_class};
use signing::schemes::SchemeChoice;
use signing::{refused, signed_line, sole_author};
use std::path::{Path, PathBuf};
use stemedb_client::NodeClient;
use terminal::console::CommandConsole;
use terminal::failure::CommandFailure;
use terminal::text::parse_moment;
use terminal::text::words;

/// Arguments of `assert`: the fields of one claim.
#[derive(Clone, Debug, clap::Args)]
pub struct AssertCommand {
    /// The subject, like geo://country/BO
    pub subject: String,
    /// The predicate, like capital
    pub predicate: String,
    /// The value: true and false are Boolean, a number in its shortest form is a Number (1.1, but
    /// not 1.10), anything else is Text
    #[arg(allow_hyphen_values = true)]
    pub value: String,
    /// Parses the value as this type
    #[arg(long = "type", value_name = "TYPE")]
    #[arg(value_parser = ["Text", "Number", "Boolean", "Reference"], ignore_case = true)]
    pub object_type: Option<String>,
    /// How sure you are, 0 to 1
    #[arg(long, default_value_t = 0.5)]
    pub confidence: f64,
    /// The tier of its source: regulatory, clinical, observational, expert, community or anecdotal
    #[arg(long, value_name = "CLASS", value_parser = source_class)]
    pub source_class: Option<SourceClass>,
    /// Derives the tier from the subject's scheme, if no tier is given.
    #[command(flatten)]
    pub schemes: SchemeChoice,
    /// The source that the claim cites
    #[arg(long, value_name = "ID", value_parser = record_id)]
    pub source: Option<RecordId>,
    /// The epoch that the claim belongs to
    #[arg(long, value_name = "ID", value_parser = record_id)]
    pub epoch: Option<RecordId>,
    /// proposed, under_review, approved, deprecated or rejected
    #[arg(long, default_value = "proposed", value_parser = lifecycle)]
    pub lifecycle: Lifecycle,
    /// The claim that this one follows
    #[arg(long, value_name = "ID", value_parser = record_id)]
    pub parent: Option<RecordId>,
    /// The start of the claim's validity
    #[arg(long, value_name = "TIME", value_parser = valid_bound)]
    pub valid_from: Option<ValidTime>,
    /// The end of the claim's validity
    #[arg(long, value_name = "TIME", value_parser = valid_bound)]
    pub valid_to: Option<ValidTime>,
    /// Any other metadata, as KEY=TEXT; may be repeated
    #[arg(long, value_name = "KEY=TEXT", value_parser = pair)]
    pub meta: Vec<(String, String)>,
    /// Writes a receipt to this file, signed by the nodes that have the claim on disk; `verify
    /// --bundle` checks it anywhere
    #[arg(long, value_name = "FILE")]
    pub receipt: Option<PathBuf>,
    /// The flags that choose the signing key and the timestamp to sign.
    #[command(flatten)]
    pub signing: SigningOptions,
}

impl AssertCommand {
    /// Builds the arguments for a community-tier claim with a text value, and defaults otherwise.
    pub(super) fn text(subject: String, predicate: &str, value: &str) -> Self {
        Self {
            subject,
            predicate: predicate.to_owned(),
            value: value.to_owned(),
            object_type: Some("Text".to_owned()),
            confidence: 0.5,
            source_class: Some(SourceClass::Community),
            schemes: SchemeChoice::default(),
            source: None,
            epoch: None,
            lifecycle: Lifecycle::Proposed,
            parent: None,
            valid_from: None,
            valid_to: None,
            meta: Vec::new(),
            receipt: None,
            signing: SigningOptions::default(),
        }
    }

    /// Signs the claim and sends it to the node.
    ///
    /// # Errors
    ///
    /// [`CommandFailure::Refused`] if a field is invalid, or the node refuses the claim.
    pub fn run(
        &self,
        client: &NodeClient,
        keys: &Path,
        console: &mut CommandConsole<'_>,
    ) -> Result<(), CommandFailure> {
        let key = self.signing.key(keys)?;
        let time = self.signing.time(console.now);
        let mut assertion = time
            .and_then(|time| self.assertion(key.agent_id(), time))
            .map_err(|refusal| refused(&refusal))?;
        if assertion.validity.since() > 1 {
            let spelt = assertion.validity.for_format(client.format_version()?);
            assertion.validity = spelt.map_err(|refusal| refused(&refusal))?;
        }
        let (id, line) =
            signed_line(assertion.into(), &key).map_err(|refusal| refused(&refusal))?;
        let is_signed = self.receipt.is_some();
        let answer = post_for_effect(client, RecordKind::Assertion, &line, is_signed)?;
        tell(id, &answer, console)?;
        match &self.receipt {
            Some(path) => receipt::keep(&answer, path),
            None => Ok(()),
        }
    }

    fn assertion(&self, author: AgentId, timestamp: Timestamp) -> Result<Assertion, InputRefusal> {
        let meta = self
            .meta
            .iter()
            .map(|(key, text)| (composed(key), composed(text)));
        Ok(Assertion {
            authors: sole_author(author)?,
            timestamp,
            subject: Subject::new(composed(&self.subject))?,
            predicate: Predicate::new(composed(&self.predicate))?,
            object: object(&self.value, self.object_type.as_deref())?,
            confidence: Confidence::new(self.confidence)?,
            source_class: self
                .source_class
                .unwrap_or_else(|| self.schemes.class_of(&self.subject)),
            lifecycle: self.lifecycle,
            source_hash: self.source,
            parent_hash: self.parent,
            epoch: self.epoch,
            visual_hash: None,
            vector: Vector::default(),
            validity: Validity::new(self.valid_from, self.valid_to)?,
            meta: if self.meta.is_empty() {
                Meta::default()
            } else {
                Meta::new(meta.collect())?
            },
        })
    }
}

/// Parses `--valid-from` or `--valid-to`. Unlike other time flags, they accept times before 1970.
fn valid_bound(text: &str) -> Result<ValidTime, String> {
    let is_unsigned = text.parse::<u64>().is_ok();
    let early =
        api_types::time::valid_time(text).filter(|time| !is_unsigned && *time <= ValidTime::EPOCH);
    early.map_or_else(|| Ok(compat::decode_time(parse_moment(text)?.into())), Ok)
}

fn lifecycle(word: &str) -> Result<Lifecycle, String> {
    Lifecycle::from_word(word)
        .ok_or_else(|| format!("expected {}", words(Lifecycle::ALL, Lifecycle::as_str)))
}

fn pair(text: &str) -> Result<(String, String), String> {
    let (key, value) = text.split_once('=').ok_or("expected KEY=TEXT")?;
    Ok((key.to_owned(), value.to_owned()))
}

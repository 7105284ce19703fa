//! Commands that sign: `identity add`, `assert` and `vote`.

use super::client::NodeClient;
use super::console::{CommandConsole, TextTone};
use super::failure::CommandFailure;
use super::import::sources::words;
use super::keys::{NamedKey, OWN_KEY, rotate_cluster_key, write_cluster_key};
use super::receipt;
use super::record_name::RecordName;
use super::schemes::SchemeChoice;
use super::signing::{not_ahead, refused, signed_line, sole_author};
use super::text::{harmless, parse_moment};
use api::json::submit_path;
use clap::Arg;
use clap::builder::Resettable;
use model::record::{
    Confidence, Lifecycle, Meta, Object, Predicate, SourceClass, Subject, Text, Validity, Vector,
    Vote as VoteBody, Weight,
};
use model::{
    AgentId, Assertion, InputRefusal, RecordBody, RecordId, RecordKind, Timestamp, canonical,
};
use node::cluster_key::{ClusterKeyFile, KeyChangeStep};
use node::text_input::composed;
use serde_json::{Value, json};
use std::path::{Path, PathBuf};
use storage::disk::StdDisk;

/// Makes a secret key.
#[derive(Clone, Debug, clap::Args)]
pub struct KeygenCommand {
    /// The file to write, mode 600 [default: default.key in the key folder, which signs unless
    /// --key is given]
    #[arg(long, value_name = "FILE")]
    pub out: Option<PathBuf>,
    /// The agent's display name
    #[arg(long, default_value = "me")]
    pub name: String,
    /// Generates a cluster key [default file: cluster.key]
    #[arg(long, conflicts_with = "name")]
    pub cluster: bool,
    /// Generates a key that encrypts backups instead
    #[arg(long, conflicts_with_all = ["name", "cluster"])]
    pub backup: bool,
    /// Takes the next of three steps to rotate the cluster key in this file: add the new key, use
    /// it, drop the old one
    #[arg(
        long,
        value_name = "FILE",
        requires = "cluster",
        conflicts_with = "out"
    )]
    pub rotate: Option<PathBuf>,
    /// Also changes the secret of the set checksums, if the file leaked. Each node then rebuilds
    /// its index
    #[arg(long, requires = "rotate")]
    pub sets: bool,
    /// Keeps an existing cluster key and succeeds, for scripts that run again
    #[arg(long, requires = "cluster", conflicts_with = "rotate")]
    pub keep: bool,
}

impl KeygenCommand {
    /// A flag as `identity add` shows it.
    pub(super) fn for_identity(flag: Arg) -> Arg {
        let is_shown = matches!(flag.get_id().as_str(), "out" | "name");
        flag.hide(!is_shown)
    }

    /// A flag as `cluster keygen` takes it, where `--cluster` is implied.
    pub(super) fn for_cluster(flag: Arg) -> Arg {
        match flag.get_id().as_str() {
            "cluster" | "name" => flag.hide(true),
            "out" => flag.help("The file to write, mode 600 [default: cluster.key or backup.key]"),
            "rotate" | "keep" => flag.requires(Resettable::Reset).conflicts_with("backup"),
            _ => flag,
        }
    }

    /// The command for the key of the cluster, unless it is for that of backups.
    pub(super) fn of_cluster(self) -> Self {
        let cluster = !self.backup;
        Self { cluster, ..self }
    }

    /// Writes the key and prints the agent's id, or where the cluster's key is; the secret is never
    /// printed.
    ///
    /// # Errors
    ///
    /// Those of [`NamedKey::write`].
    pub fn run(
        &self,
        keys: &Path,
        json: bool,
        console: &mut CommandConsole<'_>,
    ) -> Result<(), CommandFailure> {
        if self.cluster {
            return self.run_for_cluster(json, console);
        }
        if self.backup {
            let path = self.out.clone().unwrap_or_else(|| "backup.key".into());
            super::keys::write_backup_key(&path)?;
            if json {
                return Ok(console.json(&json!({"file": path}))?);
            }
            return Ok(console.line(format_args!(
                "{}: give every node a copy, and its path as backup.key_file. Keep one more copy \
                 elsewhere: no backup can be restored without it",
                path.display()
            ))?);
        }
        let path = self.out.clone().unwrap_or_else(|| keys.join(OWN_KEY));
        let key = NamedKey::generate(&self.name)?;
        key.write(&path)?;
        if json {
            return Ok(
                console.json(&json!({"agent_id": key.agent_id().to_string(), "file": path}))?
            );
        }
        Ok(console.line(key.agent_id())?)
    }

    fn run_for_cluster(
        &self,
        json: bool,
        console: &mut CommandConsole<'_>,
    ) -> Result<(), CommandFailure> {
        if let Some(path) = &self.rotate {
            return rotate(path, self.sets, json, console);
        }
        let path = self
            .out
            .clone()
            .unwrap_or_else(|| PathBuf::from("cluster.key"));
        if self.keep && path.exists() {
            ClusterKeyFile::read(&StdDisk, &path).map_err(|error| {
                CommandFailure::of("the existing file is no key to keep", &error)
            })?;
        } else {
            write_cluster_key(&path)?;
        }
        if json {
            return Ok(console.json(&json!({"file": path}))?);
        }
        let path = path.display();
        Ok(console.line(format_args!(
            "{path}: give every node a copy, and its path as cluster_key_file"
        ))?)
    }
}

/// Takes a step, and says what to do before the next.
fn rotate(
    path: &Path,
    with_sets: bool,
    json: bool,
    console: &mut CommandConsole<'_>,
) -> Result<(), CommandFailure> {
    let step = rotate_cluster_key(path, with_sets)?;
    let (word, then) = match step {
        KeyChangeStep::Added => ("added", "then run this again: the next key will be used"),
        KeyChangeStep::Used => ("used", "then run this again: the old key will be dropped"),
        KeyChangeStep::Dropped => ("dropped", "then the change is done"),
    };
    if json {
        return Ok(console.json(&json!({"file": path, "step": word}))?);
    }
    let path = path.display();
    Ok(console.line(format_args!(
        "{path}: {word}. Give every node a copy and send each SIGHUP; {then}"
    ))?)
}

/// The signing key and the time.
#[derive(Clone, Debug, Default, clap::Args)]
pub struct SigningOptions {
    /// The secret key to sign with [default: default.key in the key folder]
    #[arg(long, value_name = "FILE", env = "STEMEDB_KEY", hide_env_values = true)]
    pub key: Option<PathBuf>,
    /// The time to sign [default: now]
    #[arg(long, value_name = "TIME", value_parser = parse_moment)]
    pub timestamp: Option<Timestamp>,
}

impl SigningOptions {
    /// When it is claimed.
    ///
    /// # Errors
    ///
    /// [`InputRefusal`] if that is yet to come.
    pub(super) fn time(&self, now: Timestamp) -> Result<Timestamp, InputRefusal> {
        self.timestamp.map_or(Ok(now), |time| not_ahead(time, now))
    }

    /// The key, and when it is claimed.
    pub(super) fn key_and_time(
        &self,
        keys: &Path,
        now: Timestamp,
    ) -> Result<(NamedKey, Timestamp), CommandFailure> {
        let key = self.key(keys)?;
        Ok((key, self.time(now).map_err(|why| refused(&why))?))
    }

    /// The key.
    pub(super) fn key(&self, keys: &Path) -> Result<NamedKey, CommandFailure> {
        let path = self.key.clone().unwrap_or_else(|| keys.join(OWN_KEY));
        if path.exists() {
            return NamedKey::read(&path);
        }
        let how = if self.key.is_some() {
            format!(" --out {}", path.display())
        } else {
            String::new()
        };
        Err(CommandFailure::Failed(format!(
            "there is no key {}: make one with `stemedb keygen{how}`",
            path.display()
        )))
    }
}

/// Signs one claim.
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
    /// Takes the value as this type
    #[arg(long = "type", value_name = "TYPE")]
    #[arg(value_parser = ["Text", "Number", "Boolean", "Reference"], ignore_case = true)]
    pub object_type: Option<String>,
    /// How sure you are, 0 to 1
    #[arg(long, default_value_t = 0.5)]
    pub confidence: f64,
    /// The tier of its source: regulatory, clinical, observational, expert, community or anecdotal
    #[arg(long, value_name = "CLASS", value_parser = source_class)]
    pub source_class: Option<SourceClass>,
    /// The class by the subject's scheme, if none is given.
    #[command(flatten)]
    pub schemes: SchemeChoice,
    /// The source that it cites
    #[arg(long, value_name = "ID", value_parser = record_id)]
    pub source: Option<RecordId>,
    /// The epoch that it belongs to
    #[arg(long, value_name = "ID", value_parser = record_id)]
    pub epoch: Option<RecordId>,
    /// proposed, under_review, approved, deprecated or rejected
    #[arg(long, default_value = "proposed", value_parser = lifecycle)]
    pub lifecycle: Lifecycle,
    /// The claim that this one follows
    #[arg(long, value_name = "ID", value_parser = record_id)]
    pub parent: Option<RecordId>,
    /// The start of its validity
    #[arg(long, value_name = "TIME", value_parser = parse_moment)]
    pub valid_from: Option<Timestamp>,
    /// The end of its validity
    #[arg(long, value_name = "TIME", value_parser = parse_moment)]
    pub valid_to: Option<Timestamp>,
    /// Any other metadata, as KEY=TEXT; may be repeated
    #[arg(long, value_name = "KEY=TEXT", value_parser = pair)]
    pub meta: Vec<(String, String)>,
    /// Writes a receipt to this file, signed by the nodes that have the claim on disk; `verify
    /// --bundle` checks it anywhere
    #[arg(long, value_name = "FILE")]
    pub receipt: Option<PathBuf>,
    /// The signing key and the time.
    #[command(flatten)]
    pub signing: SigningOptions,
}

impl AssertCommand {
    /// A claim of a text, with the defaults of the command.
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

    /// Signs and sends.
    ///
    /// # Errors
    ///
    /// [`CommandFailure::Refused`] if a field is, here or by the node.
    pub fn run(
        &self,
        client: &NodeClient,
        keys: &Path,
        json: bool,
        console: &mut CommandConsole<'_>,
    ) -> Result<(), CommandFailure> {
        let key = self.signing.key(keys)?;
        let time = self.signing.time(console.now);
        let assertion = time
            .and_then(|time| self.assertion(key.agent_id(), time))
            .map_err(|refusal| refused(&refusal))?;
        let (id, line) =
            signed_line(assertion.into(), &key).map_err(|refusal| refused(&refusal))?;
        let is_signed = self.receipt.is_some();
        let answer = post_for_effect(client, RecordKind::Assertion, &line, is_signed)?;
        tell(id, &answer, json, console)?;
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

/// Signs a verdict on a claim.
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
    /// The signing key and the time.
    #[command(flatten)]
    pub signing: SigningOptions,
}

impl VoteCommand {
    /// Signs and sends.
    ///
    /// # Errors
    ///
    /// [`CommandFailure::Refused`] if the weight is, or if the node does not know the claim and no
    /// subject is given.
    pub fn run(
        &self,
        client: &NodeClient,
        keys: &Path,
        json: bool,
        console: &mut CommandConsole<'_>,
    ) -> Result<(), CommandFailure> {
        let key = self.signing.key(keys)?;
        let target = self.target.id(client)?;
        let no_claim =
            || CommandFailure::Refused(format!("{target} is no claim: it has no subject"));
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
        send(client, RecordKind::Vote, vote.into(), &key, json, console)
    }
}

/// The subject in whose home a record lies; nothing for one that every node has.
///
/// # Errors
///
/// [`CommandFailure::Refused`] if the node does not know the record.
pub(super) fn subject_of(
    client: &NodeClient,
    id: RecordId,
) -> Result<Option<String>, CommandFailure> {
    let reply = client.get(&format!("/v1/records/{id}"), &[])?;
    if reply.status == 404 {
        return Err(CommandFailure::Refused(format!(
            "no record with the id {id} is known (yet); `record add vote` takes the --subject \
             of its claim"
        )));
    }
    let record = reply.taken()?;
    let of_all = record
        .get("kind")
        .is_some_and(|kind| kind == RecordKind::GoldStandard.as_str());
    let subject = record.get("subject").filter(|_| !of_all);
    Ok(subject.and_then(Value::as_str).map(str::to_owned))
}

/// Signs a record, sends it where its kind is taken, and tells what became of it.
///
/// # Errors
///
/// [`CommandFailure::Refused`] if it is refused, here or by the node.
pub(super) fn send(
    client: &NodeClient,
    kind: RecordKind,
    body: RecordBody,
    key: &NamedKey,
    json: bool,
    console: &mut CommandConsole<'_>,
) -> Result<(), CommandFailure> {
    let (id, line) = signed_line(body, key).map_err(|refusal| refused(&refusal))?;
    let answer = post_for_effect(client, kind, &line, false)?;
    tell(id, &answer, json, console)
}

/// Tells what became of a record.
fn tell(
    id: RecordId,
    answer: &Value,
    json: bool,
    console: &mut CommandConsole<'_>,
) -> Result<(), CommandFailure> {
    if json {
        return Ok(console.json(answer)?);
    }
    let status = answer
        .get("status")
        .and_then(Value::as_str)
        .unwrap_or("taken");
    let copies = answer.get("copies").and_then(Value::as_u64).unwrap_or(1);
    let copies = if copies == 1 {
        "1 copy".to_owned()
    } else {
        format!("{copies} copies")
    };
    let summary = console.paint(TextTone::Dim, &format!("{status}, durable in {copies}"));
    console.line(format_args!("{id}  {summary}"))?;
    let effect = answer.get("effect");
    let explained = effect.and_then(|effect| effect.get("explanation")?.as_str());
    if let Some(explained) = explained {
        let counts = effect.and_then(|effect| effect.get("counts")?.as_bool());
        let tone = if counts == Some(false) {
            TextTone::Warning
        } else {
            TextTone::Dim
        };
        let explained = console.paint(tone, &harmless(explained));
        console.line(explained)?;
    } else if answer.get("target_known").and_then(Value::as_bool) == Some(false) {
        let note = console.paint(
            TextTone::Warning,
            "its target is not known here yet; the vote is kept",
        );
        console.line(note)?;
    }
    Ok(())
}

/// Sends a record and asks what came of it, which a node of an earlier release does not say.
///
/// # Errors
///
/// [`CommandFailure`] if the node refuses or does not answer.
pub(super) fn post_for_effect(
    client: &NodeClient,
    kind: RecordKind,
    line: &[u8],
    is_signed: bool,
) -> Result<Value, CommandFailure> {
    let post = |parameters: &[(&str, String)]| {
        client.post(submit_path(kind), parameters, "application/json", line)
    };
    let effect = ("effect", "true".to_owned());
    let signed = ("signed", "true".to_owned());
    let reply = if is_signed {
        post(&[effect, signed])?
    } else {
        post(&[effect])?
    };
    if reply.refuses("effect") {
        return post(&[])?.taken();
    }
    reply.taken()
}

/// What a value is, by its look or by the type it is said to have.
///
/// # Errors
///
/// [`InputRefusal`] if it is not of that type.
pub(super) fn object(value: &str, object_type: Option<&str>) -> Result<Object, InputRefusal> {
    let in_value = |refusal: InputRefusal| InputRefusal {
        field: "object.value".into(),
        ..refusal
    };
    let number = |text| {
        canonical::number_literal(text)
            .map_err(in_value)
            .map(Object::Number)
    };
    let boolean = match value {
        "true" => Some(true),
        "false" => Some(false),
        _ => None,
    };
    match object_type.map(str::to_ascii_lowercase).as_deref() {
        Some("text") => Text::new(composed(value)).map(Object::Text),
        Some("number") => number(value),
        Some("reference") => Subject::new(composed(value))
            .map_err(in_value)
            .map(Object::Reference),
        Some(_) => boolean.map(Object::Boolean).ok_or_else(|| {
            InputRefusal::new(
                model::RefusalCode::WrongType,
                "object.value",
                "true or false",
            )
        }),
        None if boolean.is_some() => Ok(Object::Boolean(value == "true")),
        None if prints_as_typed(value) => number(value),
        None => Text::new(composed(value)).map(Object::Text),
    }
}

/// Whether a text is a number that prints like this: a version `1.10` is none.
fn prints_as_typed(value: &str) -> bool {
    let is_json = serde_json::from_str::<serde_json::Number>(value).is_ok();
    let mut printed = Vec::new();
    if let Some(number) = is_json
        .then(|| canonical::number_literal(value).ok())
        .flatten()
    {
        canonical::write_number(number.get(), &mut printed);
    }
    printed == value.as_bytes()
}

/// A tier given on the command line.
///
/// # Errors
///
/// A phrase that says what would be accepted.
pub(super) fn source_class(word: &str) -> Result<SourceClass, String> {
    SourceClass::from_word(word)
        .ok_or_else(|| format!("expected {}", words(SourceClass::ALL, SourceClass::as_str)))
}

fn lifecycle(word: &str) -> Result<Lifecycle, String> {
    Lifecycle::from_word(word)
        .ok_or_else(|| format!("expected {}", words(Lifecycle::ALL, Lifecycle::as_str)))
}

/// An id given on the command line.
///
/// # Errors
///
/// A phrase that says what would be accepted.
pub(super) fn record_id(text: &str) -> Result<RecordId, String> {
    RecordId::from_hex(text).ok_or_else(|| "expected 64 lower-case hex digits".to_owned())
}

fn pair(text: &str) -> Result<(String, String), String> {
    let (key, value) = text.split_once('=').ok_or("expected KEY=TEXT")?;
    Ok((key.to_owned(), value.to_owned()))
}

#[test]
fn a_value_is_of_the_type_it_looks_like_or_is_said_to_be() {
    let parsed = |value, object_type| format!("{:?}", object(value, object_type));
    for (value, object_type, expected) in [
        ("La Paz", None, "Ok(Text(\"La Paz\"))"),
        ("263", None, "Ok(Number(FiniteNumber(263.0)))"),
        ("263", Some("Text"), "Ok(Text(\"263\"))"),
        ("0263", None, "Ok(Text(\"0263\"))"),
        ("1.1", None, "Ok(Number(FiniteNumber(1.1)))"),
        ("1.10", None, "Ok(Text(\"1.10\"))"),
        ("1e3", None, "Ok(Text(\"1e3\"))"),
        ("9007199254740993", None, "Ok(Text(\"9007199254740993\"))"),
        ("true", None, "Ok(Boolean(true))"),
        ("geo://x", Some("reference"), "Ok(Reference(\"geo://x\"))"),
    ] {
        assert_eq!(parsed(value, object_type), expected);
    }
    assert!(parsed("9007199254740993", Some("number")).contains("OutOfRange"));
    assert!(parsed("yes", Some("boolean")).contains("true or false"));
}

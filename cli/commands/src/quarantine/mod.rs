//! `stemedb record quarantine`: manages claims that a curator has set aside for review.

mod copies;
mod mark;
mod rules;
mod watch;

use answers::record_name::RecordName;
use api_types::answer::{Judgement, TraceShape};
use api_types::json::parse_envelope;
use mark::{Curator, Mark};
use model::{RecordBody, RecordId, Timestamp};
use serde_json::{Value, json};
use signing::identities::keys_of;
use signing::key_folder::KeyFolder;
use signing::options::{SigningOptions, subject_of};
use std::path::Path;
use stemedb_client::NodeClient;
use stemedb_client::typed::understood;
use stemedb_client::whole_answer::whole;
use terminal::console::CommandConsole;
use terminal::failure::CommandFailure;
use terminal::text::{harmless, short};
use watch::WatchCommand;

/// Number of questions fetched per page.
const PAGE: &str = "100";
/// Maximum number of characters of a value shown in the table.
const VALUE_CHARS_MAX: usize = 80;

/// Commands for claims that are set aside.
#[derive(Clone, Debug, clap::Subcommand)]
pub enum QuarantineCommand {
    /// Shows the claims that are set aside, and why
    List(ListArguments),
    /// Sets claims aside: they are shown and do not count, until they are released
    Add(ReviewedClaims),
    /// Lets claims count again
    Release(ReviewedClaims),
    /// Retracts claims permanently
    Reject(ReviewedClaims),
    /// Watches incoming claims, and sets aside copies, empty texts and overconfident newcomers
    Watch(WatchCommand),
}

/// Arguments of `record quarantine list`.
#[derive(Clone, Debug, clap::Args)]
pub struct ListArguments {
    /// Only claims on subjects with this prefix
    #[arg(long)]
    pub prefix: Option<String>,
}

/// The claims to quarantine, release or reject.
#[derive(Clone, Debug, clap::Args)]
pub struct ReviewedClaims {
    /// The ids of the claims
    #[arg(value_name = "CLAIM", required = true, value_parser = RecordName::parse)]
    pub claims: Vec<RecordName>,
    /// The reason to record
    #[arg(long, default_value = "")]
    pub reason: String,
    /// The signing key, which is a curator's, and the time.
    #[command(flatten)]
    pub signing: SigningOptions,
}

impl QuarantineCommand {
    pub(crate) fn only_reads(&self) -> bool {
        matches!(self, Self::List(_))
    }

    /// Runs the quarantine subcommand.
    ///
    /// # Errors
    ///
    /// [`CommandFailure`] if the key is not a curator's, a claim is unknown or not quarantined, or
    /// the node does not respond.
    pub fn run(
        &self,
        client: &NodeClient,
        keys: &Path,
        console: &mut CommandConsole<'_>,
    ) -> Result<(), CommandFailure> {
        match self {
            Self::List(list) => list.run(client, keys, console),
            Self::Watch(watch) => watch.run(client, keys, console),
            Self::Add(claims) => claims.each(client, keys, "set aside", console, set_aside),
            Self::Reject(claims) => claims.each(client, keys, "rejected", console, |one| {
                one.curator.take_back(&one.mark())
            }),
            Self::Release(claims) => claims.each(client, keys, "released", console, release),
        }
    }
}

/// A claim that a curator is about to quarantine, release or reject.
struct ReviewedClaim<'a> {
    curator: Curator<'a>,
    id: RecordId,
    subject: String,
    reason: &'a str,
    timestamp: Timestamp,
}

impl ReviewedClaim<'_> {
    fn mark(&self) -> Mark<'_> {
        Mark {
            claim: self.id,
            subject: &self.subject,
            why: self.reason,
            timestamp: self.timestamp,
        }
    }
}

impl ReviewedClaims {
    /// Completes short ids. A search does not find the claims that are set aside, so these are
    /// looked through first.
    fn ids(&self, client: &NodeClient) -> Result<Vec<RecordId>, CommandFailure> {
        let is_short = |name: &RecordName| matches!(name, RecordName::Begin(_));
        let aside = match self.claims.iter().any(is_short) {
            true => ListArguments { prefix: None }.all(client)?,
            false => Vec::new(),
        };
        let complete = |name: &RecordName| {
            let RecordName::Begin(begin) = name else {
                return name.id(client);
            };
            let ids = aside
                .iter()
                .filter_map(|it| it.pointer("/claim/id")?.as_str());
            let ids = ids.filter(|id| id.starts_with(begin));
            match Vec::from_iter(ids.filter_map(RecordId::from_hex)).as_slice() {
                [] => name.id(client),
                [only] => Ok(*only),
                _ => Err(CommandFailure::Refused(format!(
                    "several claims match the id prefix {begin}; type more digits"
                ))),
            }
        };
        self.claims.iter().map(complete).collect()
    }

    fn each(
        &self,
        client: &NodeClient,
        keys: &Path,
        done: &str,
        console: &mut CommandConsole<'_>,
        act: impl Fn(&ReviewedClaim<'_>) -> Result<(), CommandFailure>,
    ) -> Result<(), CommandFailure> {
        let (key, timestamp) = self.signing.key_and_time(keys, console.now)?;
        let format = client.format_version()?;
        let ids = self.ids(client)?;
        for id in &ids {
            let no_claim = || CommandFailure::Refused(format!("{id} is not a claim"));
            let claim = ReviewedClaim {
                curator: Curator {
                    client,
                    key: &key,
                    format,
                },
                id: *id,
                subject: subject_of(client, *id)?.ok_or_else(no_claim)?,
                reason: &self.reason,
                timestamp,
            };
            act(&claim)?;
            if !console.is_json {
                console.line(format_args!("{id}  {done}"))?;
            }
        }
        if console.is_json {
            let ids: Vec<_> = ids.iter().map(ToString::to_string).collect();
            console.json(&json!({ done: ids }))?;
        }
        Ok(())
    }
}

/// Quarantines a claim. Refuses the signer's own claim, since an author's mark would retract it
/// instead.
fn set_aside(claim: &ReviewedClaim<'_>) -> Result<(), CommandFailure> {
    let id = claim.id;
    let subject = [("subject", claim.subject.clone())];
    let record = claim
        .curator
        .client
        .get(&format!("/v1/records/{id}"), &subject)?;
    let record = record.taken()?;
    let authors = record.get("authors").and_then(Value::as_array);
    let own_keys = keys_of(claim.curator.client, claim.curator.key.agent_id())?;
    let is_own = |author: &Value| own_keys.iter().any(|key| author == key);
    if authors.into_iter().flatten().any(is_own) {
        return Err(CommandFailure::Refused(format!(
            "{id} is your own claim, which only another curator can set aside: name that key with \
             --key, or retract the claim with `stemedb retract {id}`"
        )));
    }
    claim.curator.set_aside(&claim.mark())
}

/// Releases a claim by retracting all its quarantine marks.
fn release(claim: &ReviewedClaim<'_>) -> Result<(), CommandFailure> {
    let client = claim.curator.client;
    let id = claim.id;
    let subject = [("subject", claim.subject.clone())];
    let trace = client.get(&format!("/v1/trace/{id}"), &subject)?.taken()?;
    let mut marks = Vec::new();
    let mut others = Vec::new();
    for Judgement { counts, record } in understood::<TraceShape>(trace)?.retractions {
        let is_mark = parse_envelope(record.envelope.to_string().as_bytes(), None).is_ok_and(
            |signed| matches!(signed.body(), RecordBody::Retraction(it) if it.is_quarantine()),
        );
        let by = RecordId::from_hex(&record.id);
        if counts {
            if is_mark { &mut marks } else { &mut others }.extend(by);
        }
    }
    if let Some(by) = others.first() {
        return Err(CommandFailure::Refused(format!(
            "{id} was retracted by {by}: to restore the claim, the signer of that retraction can \
             retract it"
        )));
    }
    if marks.is_empty() {
        return Err(CommandFailure::Refused(format!("{id} is not set aside")));
    }
    for mark in marks {
        claim.curator.take_back(&Mark {
            claim: mark,
            ..claim.mark()
        })?;
    }
    Ok(())
}

impl ListArguments {
    fn run(
        &self,
        client: &NodeClient,
        keys: &Path,
        console: &mut CommandConsole<'_>,
    ) -> Result<(), CommandFailure> {
        let all = self.all(client)?;
        if console.is_json {
            return Ok(console.json(&json!({ "quarantined": all }))?);
        }
        if all.is_empty() {
            return Ok(console.line("No claim is set aside.")?);
        }
        let names = KeyFolder::new(keys, true).names();
        let mut table = console.table(&["claim", "subject", "predicate", "says", "who", "why"]);
        for one in &all {
            let text = |field| one.pointer(field).map(plain).unwrap_or_default();
            let agent = text("/claim/authors/0");
            let who = names.get(&agent).cloned();
            let value: String = text("/claim/object/value")
                .chars()
                .take(VALUE_CHARS_MAX)
                .collect();
            table.add_row([
                text("/claim/id"),
                harmless(&text("/subject")),
                harmless(&text("/predicate")),
                harmless(&value),
                who.unwrap_or_else(|| short(&agent)),
                harmless(&text("/why")),
            ]);
        }
        Ok(console.line(table)?)
    }

    /// Fetches all quarantined claims, page by page.
    fn all(&self, client: &NodeClient) -> Result<Vec<Value>, CommandFailure> {
        let mut all = Vec::new();
        let mut cursor = None;
        loop {
            let terms = [
                ("quarantined", "true".to_owned()),
                ("lens", "none".to_owned()),
                ("limit", PAGE.to_owned()),
            ];
            let prefix = self.prefix.clone().map(|prefix| ("prefix", prefix));
            let cursor_term = cursor.map(|cursor| ("cursor", cursor));
            let terms = terms.into_iter().chain(prefix).chain(cursor_term);
            let terms: Vec<_> = terms.collect();
            let reply = client.get_in_turn("/v1/query", &terms)?;
            let page = whole(client, ("/v1/query", &terms), reply)?;
            let answers = page.pointer("/result/answers").and_then(Value::as_array);
            all.extend(answers.into_iter().flatten().flat_map(quarantined));
            cursor = page
                .pointer("/meta/cursor")
                .and_then(Value::as_str)
                .map(str::to_owned);
            if cursor.is_none() {
                return Ok(all);
            }
        }
    }
}

/// Extracts the quarantined claims from an answer.
fn quarantined(answer: &Value) -> Vec<Value> {
    let excluded = answer.get("excluded").and_then(Value::as_array);
    let is_aside = |excluded: &&Value| {
        excluded
            .get("reason")
            .is_some_and(|why| why == "quarantined")
    };
    let subject = answer.get("subject");
    let predicate = answer.get("predicate");
    let one = |excluded: &Value| {
        json!({
            "subject": subject,
            "predicate": predicate,
            "why": excluded.get("retraction_reason"),
            "by": excluded.get("retracted_by"),
            "claim": excluded.get("claim"),
        })
    };
    let excluded = excluded.into_iter().flatten();
    excluded.filter(is_aside).map(one).collect()
}

/// Formats a JSON value, without quotes around a string. Null becomes empty.
fn plain(value: &Value) -> String {
    match value {
        Value::String(text) => text.clone(),
        Value::Null => String::new(),
        Value::Bool(_) | Value::Number(_) | Value::Array(_) | Value::Object(_) => value.to_string(),
    }
}

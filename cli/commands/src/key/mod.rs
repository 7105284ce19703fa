//! `stemedb key`: manages the access keys of a cluster and their rights.

pub(crate) mod file;
pub(crate) mod login;
pub(crate) mod lookup;
pub(crate) mod terms;

use crate::key::file::{KeyPlace, ShowKey, close_to_others};
use crate::key::terms::KeyTerms;
use api_types::access::{IssuedKey, KEY_WARNING_MS, KeyList, KeyScope, LOGIN_NAME, ListedKey};
use api_types::admin::StatusReport;
use api_types::request::{KeyChange, KeyRevocation, KeyRotation, NewKeyRequest};
use clap::builder::PossibleValuesParser;
use comfy_table::ColumnConstraint;
use indicatif::HumanBytes;
use serde_json::{Value, json};
use std::io::Write as _;
use std::path::{Path, PathBuf};
use std::time::Duration;
use stemedb_client::NodeClient;
use stemedb_client::typed::{get, post, understood};
use terminal::connection::{MACHINE_HINT, VARIABLE};
use terminal::console::{CommandConsole, TextTone, warn};
use terminal::failure::CommandFailure;
use terminal::file::OutputFile;
use terminal::text::{counted, harmless, span};
use terminal::time_flags::duration_ms;

const PATH: &str = "/v1/admin/keys";

/// Commands for the access keys of clients.
#[derive(Clone, Debug, clap::Subcommand)]
pub enum KeyCommand {
    /// Creates an access key and prints it once
    ///
    /// Once a key exists, the cluster refuses requests without one. Create the first key with
    /// --root, on a node's machine.
    #[command(name = "add", alias = "create")]
    Create(Box<CreateKey>),
    /// Lists the access keys and their rights
    List,
    /// Prints the key stored in a file, for container images without a shell
    Show(ShowKey),
    /// Changes the rights or limits of a key, keeping its secret
    ///
    /// Each flag replaces the key's value of that kind: --read replaces all its read prefixes.
    #[command(name = "set", alias = "update")]
    Update(Box<UpdateKey>),
    /// Replaces a key with one that has the same rights and a new secret
    Rotate(RotateKey),
    /// Revokes a key; all nodes refuse it within a second
    #[command(name = "remove", alias = "revoke")]
    Revoke(NamedAccessKey),
}

/// Arguments of `key add`.
#[derive(Clone, Debug, clap::Args)]
pub struct CreateKey {
    /// The name of the key
    pub name: String,
    /// The new key's rights and limits.
    #[command(flatten)]
    pub terms: KeyTerms,
    /// The key's lifetime, like 90d or 12h [default: unlimited]
    #[arg(long, value_name = "DURATION", value_parser = duration_ms)]
    pub expires: Option<u64>,
    /// Writes the key to this empty file, for start-up scripts. Creates no key if the file is
    /// missing or filled, or if the cluster is open and the key is not --root
    #[arg(long, value_name = "FILE", conflicts_with = "out")]
    pub fill: Option<PathBuf>,
    /// Where to write the key.
    #[command(flatten)]
    pub output: KeyOutput,
}

/// The destination of a new access key: a file, or standard output.
#[derive(Clone, Debug, clap::Args)]
pub struct KeyOutput {
    /// Writes the key to a private file instead of printing it
    #[arg(long, value_name = "FILE")]
    pub out: Option<PathBuf>,
}

/// New rights or limits of a key.
#[derive(Clone, Debug, clap::Args)]
pub struct UpdateKey {
    /// The key to change.
    #[command(flatten)]
    pub key: NamedAccessKey,
    /// Rights and limits that replace the key's current ones of the same kind.
    #[command(flatten)]
    pub terms: KeyTerms,
    /// Removes a right or a limit; repeatable
    #[arg(long, value_name = "NAME", value_parser = PossibleValuesParser::new(terms::words()))]
    pub without: Vec<String>,
}

/// When an access key expires.
#[derive(Clone, Copy, Debug)]
pub enum KeyEnd {
    /// The key expires after this many milliseconds.
    After(u64),
    /// The key is valid until it is revoked.
    Never,
}

/// Arguments of `key rotate`.
#[derive(Clone, Debug, clap::Args)]
pub struct RotateKey {
    /// The key to rotate.
    #[command(flatten)]
    pub key: NamedAccessKey,
    /// How long the old secret stays valid
    #[arg(long, value_name = "DURATION", value_parser = duration_ms, default_value = "1h")]
    pub grace: u64,
    /// The new key's lifetime, like 90d, or `never` [default: it expires with the old one]
    #[arg(long, value_name = "DURATION", value_parser = key_end)]
    pub expires: Option<KeyEnd>,
    /// Where to write the key.
    #[command(flatten)]
    pub output: KeyOutput,
}

/// A command-line argument that names an existing access key.
#[derive(Clone, Debug, clap::Args)]
pub struct NamedAccessKey {
    /// The key's name, its id, or a prefix of the id
    #[arg(value_name = "KEY")]
    pub key: String,
}

fn key_end(text: &str) -> Result<KeyEnd, String> {
    match text {
        "never" => Ok(KeyEnd::Never),
        span => duration_ms(span).map(KeyEnd::After),
    }
}

impl KeyCommand {
    /// Runs the subcommand through the admin listener of any node.
    ///
    /// # Errors
    ///
    /// [`CommandFailure`] if the node refuses, the control plane has no leader, or the node does
    /// not answer.
    pub fn run(
        &self,
        admin: &NodeClient,
        console: &mut CommandConsole<'_>,
    ) -> Result<(), CommandFailure> {
        match self {
            Self::Create(new) => {
                let scopes = new.terms.scopes_over(&[], &[]);
                terms::check(&scopes)?;
                let request = NewKeyRequest {
                    name: new.name.clone(),
                    scopes,
                    limits: Some(new.terms.limits()).filter(|limits| !limits.is_empty()),
                    expires_at: new
                        .expires
                        .map(|span| console.now.ms().saturating_add(span)),
                };
                let create =
                    || Ok(post(admin, PATH, &request).inspect(|_| warn_of_open_nodes(admin))?);
                if let Some(path) = &new.fill {
                    return new.fill(path, create, admin, console);
                }
                let file = new.output.open()?;
                new.output.write(file, create()?, console)
            }
            Self::Show(shown) => shown.run(console),
            Self::List => {
                let keys = admin.get(PATH, &[])?.taken()?;
                if console.is_json {
                    return Ok(console.json(&keys)?);
                }
                Ok(print(&understood::<KeyList>(keys)?.keys, console)?)
            }
            Self::Update(update) => update.run(admin, console),
            Self::Rotate(rotate) => rotate.run(admin, console),
            Self::Revoke(key) => {
                let keys = active(admin)?;
                let meant = key.among(&keys)?;
                for ListedKey { id, .. } in &meant {
                    let request = KeyRevocation {
                        id: id.clone(),
                        grace_ms: None,
                    };
                    let revoked = post(admin, &format!("{PATH}/revoke"), &request)?;
                    if console.is_json {
                        console.json(&revoked)?;
                    } else {
                        console.line(format_args!("{id} is revoked"))?;
                    }
                }
                warn_if_last_root(&keys, &meant);
                Ok(())
            }
        }
    }
}

impl UpdateKey {
    fn run(
        &self,
        admin: &NodeClient,
        console: &mut CommandConsole<'_>,
    ) -> Result<(), CommandFailure> {
        let keys = active(admin)?;
        let meant = self.key.among(&keys)?;
        let key = newest(&meant)?;
        let scopes = self.terms.scopes_over(&key.scopes, &self.without);
        let limits = self.terms.limits_over(key.limits, &self.without);
        // Send scopes or limits only if they were given, so as not to overwrite another operator's
        // concurrent change.
        let sets_scopes = !self.terms.scopes().is_empty() || scopes != key.scopes;
        let sets_limits = !self.terms.limits().is_empty() || limits != key.limits;
        if sets_scopes {
            terms::check(&scopes)?;
        }
        if !sets_scopes && !sets_limits && self.without.is_empty() {
            let what =
                "nothing to change: name a right or a limit, or take one away with --without";
            return Err(CommandFailure::Usage(what.to_owned()));
        }
        let request = KeyChange {
            id: key.id.clone(),
            scopes: sets_scopes.then(|| scopes.clone()),
            limits: sets_limits.then_some(limits),
        };
        let updated = post(admin, &format!("{PATH}/update"), &request)?;
        if !scopes.iter().any(|scope| scope == "root") {
            warn_if_last_root(&keys, &meant);
        }
        if console.is_json {
            return Ok(console.json(&updated)?);
        }
        Ok(print(&[understood(updated)?], console)?)
    }
}

impl RotateKey {
    fn run(
        &self,
        admin: &NodeClient,
        console: &mut CommandConsole<'_>,
    ) -> Result<(), CommandFailure> {
        let meant = self.key.among(&active(admin)?)?;
        // Older keys of that name were already rotated, and expire soon.
        let key = newest(&meant)?;
        let now = console.now.ms();
        let request = KeyRotation {
            id: key.id.clone(),
            grace_ms: Some(self.grace),
            expires_at: self.expires.map(|end| match end {
                KeyEnd::After(span) => Some(now.saturating_add(span)),
                KeyEnd::Never => None,
            }),
        };
        let file = self.output.open()?;
        let issued = post(admin, &format!("{PATH}/rotate"), &request)?;
        if let Some(left) = ends_soon(key, now).filter(|_| self.expires.is_none()) {
            warn(&format!(
                "the new key expires in {left}, as the old one would have: --expires changes that"
            ));
        }
        self.output.write(file, issued, console)
    }
}

/// The remaining lifetime of a key that expires soon, as text. `None` for other keys, and for login
/// keys, which are always short-lived.
fn ends_soon(key: &ListedKey, now_ms: u64) -> Option<String> {
    let left = key.expires_at?.checked_sub(now_ms)?;
    let is_soon = left <= KEY_WARNING_MS && key.state == "active" && !is_login(key);
    is_soon.then(|| span(Duration::from_millis(left).as_secs_f64()))
}

fn is_login(key: &ListedKey) -> bool {
    key.name.starts_with(LOGIN_NAME)
}

fn is_root(key: &ListedKey) -> bool {
    !is_login(key) && key.scopes.iter().any(|scope| scope == "root")
}

/// After the cluster's first key is created, warns about unreachable nodes. If they still run, they
/// do not know of the key and stay open.
fn warn_of_open_nodes(admin: &NodeClient) {
    let unreachable = || {
        get(admin, PATH)
            .ok()
            .filter(|KeyList { keys }| keys.len() == 1)?;
        let cluster = get::<StatusReport>(admin, "/v1/admin/status")
            .ok()?
            .cluster?;
        cluster.nodes.checked_sub(cluster.nodes_up)
    };
    if let Some(nodes @ 1..) = unreachable() {
        warn(&format!(
            "the first key has not reached {}: a node that is cut off but still runs admits every \
             client until it is back. Stop those that `stemedb status` does not show as up",
            counted(nodes as u64, "node")
        ));
    }
}

/// Warns if `keys` has no root key left once the keys in `ended` are revoked or lose that right.
fn warn_if_last_root(keys: &[ListedKey], ended: &[ListedKey]) {
    let is_left = |key: &ListedKey| is_root(key) && ended.iter().all(|gone| gone.id != key.id);
    if ended.iter().any(is_root) && !keys.iter().any(is_left) {
        warn(&format!(
            "that was the last root key: `stemedb key add NAME --root` makes another. \
             {MACHINE_HINT}"
        ));
    }
}

/// Fetches the keys that are neither expired nor revoked, newest first.
fn active(admin: &NodeClient) -> Result<Vec<ListedKey>, CommandFailure> {
    let KeyList { mut keys } = get(admin, PATH)?;
    keys.retain(|key| key.state == "active");
    keys.sort_by_key(|key| std::cmp::Reverse(key.created_at));
    Ok(keys)
}

fn newest(keys: &[ListedKey]) -> Result<&ListedKey, CommandFailure> {
    let none = || CommandFailure::Usage("no key was specified".to_owned());
    keys.first().ok_or_else(none)
}

impl CreateKey {
    /// Implements `--fill`: creates a key with `make` only if the file at `path` is waiting for
    /// one.
    fn fill(
        &self,
        path: &Path,
        make: impl FnOnce() -> Result<Value, CommandFailure>,
        admin: &NodeClient,
        console: &mut CommandConsole<'_>,
    ) -> Result<(), CommandFailure> {
        let place = KeyPlace::of(path)?;
        // If the file already has a key, succeed without contacting a node.
        let is_open = place != KeyPlace::Filled && get::<KeyList>(admin, PATH)?.keys.is_empty();
        if let Some(why) = place.needs_none(is_open, self.terms.root) {
            if console.is_json {
                return Ok(console.json(&json!({"file": path, "made": false}))?);
            }
            return Ok(console.line(format_args!("{} {why}", path.display()))?);
        }
        if self.terms.scopes() != [KeyScope::Metrics] {
            close_to_others(path)?;
        }
        let opened = OutputFile::create(path, 0o600);
        let file = opened.map_err(|error| {
            CommandFailure::of(format!("cannot write {}", path.display()), &error)
        })?;
        let out = Some(path.to_owned());
        KeyOutput { out }.write(Some(file), make()?, console)
    }
}

impl KeyOutput {
    /// Opens the output file, if any. Call it before creating the key, so that a bad path cannot
    /// lose the key.
    fn open(&self) -> Result<Option<OutputFile>, CommandFailure> {
        let Some(path) = &self.out else {
            return Ok(None);
        };
        if path.is_file() {
            let path = path.display();
            return Err(CommandFailure::Refused(format!(
                "{path} exists; a key is never overwritten: name another file"
            )));
        }
        let opened = OutputFile::create(path, 0o600);
        let failed = |error| CommandFailure::of(format!("cannot write {}", path.display()), &error);
        opened.map(Some).map_err(failed)
    }

    /// Writes a newly created key to its file, or prints it.
    fn write(
        &self,
        file: Option<OutputFile>,
        issued: Value,
        console: &mut CommandConsole<'_>,
    ) -> Result<(), CommandFailure> {
        let IssuedKey {
            id, name, token, ..
        } = understood(issued.clone())?;
        let Some((path, mut file)) = self.out.as_ref().zip(file) else {
            if console.is_json {
                return Ok(console.json(&issued)?);
            }
            console.line(token)?;
            if console.for_person {
                let hint = format!(
                    "The key cannot be shown again. Commands read it from {VARIABLE}, or from \
                     the file that --access-key names."
                );
                console.line(console.paint(TextTone::Dim, &hint))?;
            }
            return Ok(());
        };
        // No trailing newline: the Prometheus Operator would copy it into an HTTP header.
        let written = write!(file, "{token}").and_then(|()| file.finish());
        written.map_err(|error| {
            // The key is already valid but its secret is lost, so say how to revoke it.
            CommandFailure::Failed(format!(
                "cannot write {}: {error}. The key was created anyway; revoke it with `stemedb key \
                 remove {id}`",
                path.display()
            ))
        })?;
        if console.is_json {
            return Ok(console.json(&json!({"id": id, "name": name, "file": path}))?);
        }
        Ok(console.line(format_args!("{id}  {}", path.display()))?)
    }
}

impl NamedAccessKey {
    /// Selects all keys with this name, or else the one key whose id has this prefix.
    fn among(&self, keys: &[ListedKey]) -> Result<Vec<ListedKey>, CommandFailure> {
        let named = keys.iter().filter(|key| key.name == self.key);
        let named: Vec<_> = named.cloned().collect();
        if !named.is_empty() {
            return Ok(named);
        }
        let is_meant = |key: &&ListedKey| !self.key.is_empty() && key.id.starts_with(&self.key);
        let meant: Vec<_> = keys.iter().filter(is_meant).collect();
        match meant.as_slice() {
            [key] => Ok(vec![(*key).clone()]),
            [] => Err(CommandFailure::Usage(format!(
                "no valid key is named {:?}: see `stemedb key list`",
                self.key
            ))),
            several => {
                let ids: Vec<_> = several.iter().map(|key| key.id.as_str()).collect();
                Err(CommandFailure::Usage(format!(
                    "{:?} matches several keys ({}): give the id",
                    self.key,
                    ids.join(", ")
                )))
            }
        }
    }
}

fn print(keys: &[ListedKey], console: &mut CommandConsole<'_>) -> std::io::Result<()> {
    if keys.is_empty() {
        let open = "no keys: every client has full access";
        return console.line(console.paint(TextTone::Warning, open));
    }
    let mut table = console.table(&[
        "Key", "Name", "Allows", "Limits", "State", "Created", "Expires",
    ]);
    for key in keys {
        let ends = key.expires_at.map(day).unwrap_or_default();
        let ends = match ends_soon(key, console.now.ms()) {
            Some(left) => format!("{ends}, in {left}"),
            None => ends,
        };
        table.add_row([
            harmless(&key.id),
            harmless(&key.name),
            harmless(&key.scopes.join(", ")),
            at_most(key),
            harmless(&key.state),
            day(key.created_at),
            ends,
        ]);
    }
    if let Some(ids) = table.column_mut(0) {
        ids.set_constraint(ColumnConstraint::ContentWidth);
    }
    console.line(table.trim_fmt())
}

fn at_most(key: &ListedKey) -> String {
    let limits = &key.limits;
    let stored = limits.storage_bytes.map(|max| {
        let stored = HumanBytes(key.stored_bytes.unwrap_or(0));
        let max = HumanBytes(max);
        format!("{max} stored (now {stored})")
    });
    let limits = [
        (limits.requests, "requests/s"),
        (limits.bytes, "bytes/s"),
        (limits.time_ms, "ms/s"),
        (limits.parallel, "at once"),
        (limits.agent_records, "records/s per source"),
        (limits.agent_bytes, "bytes/s per source"),
    ];
    let limits = limits.into_iter();
    let limits = limits.filter_map(|(limit, unit)| Some(format!("{} {unit}", limit?)));
    limits.chain(stored).collect::<Vec<_>>().join(", ")
}

fn day(ms: u64) -> String {
    let moment = i64::try_from(ms)
        .ok()
        .and_then(|ms| jiff::Timestamp::from_millisecond(ms).ok());
    moment.map_or_else(String::new, |moment| {
        moment.strftime("%Y-%m-%d").to_string()
    })
}

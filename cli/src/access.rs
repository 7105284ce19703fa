//! `stemedb key`: manages the access keys of a cluster and their rights. Also finds the key that
//! commands send.
//!
//! On a node's machine, a user who can read the node's key file needs no other key. Operators use
//! this to make the first key, and to get in after losing theirs.

use super::client::NodeClient;
use super::console::{CommandConsole, TextTone};
use super::failure::CommandFailure;
use super::key_file::{KeyPlace, ShowKey, close_to_others};
use super::output_file::OutputFile;
use super::text::harmless;
use api::access::{AccessToken, KeyLimits, KeyScope, SubjectPrefix, SubjectScope};
use comfy_table::ColumnConstraint;
use indicatif::HumanBytes;
use model::AgentId;
use node::identity::NodeSecret;
use node::settings::{GivenFlags, SettingKind};
use serde::Deserialize;
use serde_json::{Value, json};
use std::io::Write as _;
use std::net::IpAddr;
use std::path::{Path, PathBuf};
use storage::disk::StdDisk;

const PATH: &str = "/v1/admin/keys";
/// The variable with the key itself.
const VARIABLE: &str = "STEMEDB_ACCESS_KEY";
/// How operators get in who have no key any more.
pub(super) const MACHINE_HINT: &str = "On a node's own machine none is needed: unset \
                                       STEMEDB_ACCESS_KEY and STEMEDB_ACCESS_KEY_FILE there, and \
                                       name the node's data folder in STEMEDB_DATA_DIR";
/// The longest file with a key that is read, in bytes.
const FILE_BYTES_MAX: u64 = 4096;

/// What a command sends to say who it is of.
#[derive(Clone)]
pub struct AccessKey {
    token: String,
    /// Whether only the node on this machine takes it.
    pub(super) is_local: bool,
}

impl std::fmt::Debug for AccessKey {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("AccessKey")
    }
}

impl AccessKey {
    /// The key for requests to `url`: that in a file or in the environment; else that of this
    /// machine, if the node is here and its key file can be read; else that with which somebody is
    /// logged in. `keys` is the folder of secret keys.
    ///
    /// # Errors
    ///
    /// [`CommandFailure::Usage`] if a file was named and has no key.
    pub fn find(
        file: Option<&Path>,
        url: &str,
        keys: &Path,
    ) -> Result<Option<Self>, CommandFailure> {
        let given = match file {
            Some(file) => Some(read(file)?),
            None => std::env::var(VARIABLE).ok().filter(|text| !text.is_empty()),
        };
        if let Some(text) = given {
            let token = text.trim().to_owned();
            if AccessToken::parse(&token).is_none() {
                let what = "an access key begins with sdb_: `stemedb key create` makes one";
                return Err(CommandFailure::Usage(what.to_owned()));
            }
            let is_local = false;
            return Ok(Some(Self { token, is_local }));
        }
        // A machine without a node has no settings, and needs none.
        let loaded = is_here(url).then(|| super::settings::load(&GivenFlags::default()));
        let own = loaded.and_then(Result::ok);
        let own = own.and_then(|loaded| Self::of_machine(&loaded.settings.data_dir));
        Ok(own.or_else(|| super::login::kept(keys, url)))
    }

    /// The key with which somebody is logged in.
    pub(super) fn of_login(token: String) -> Self {
        let is_local = false;
        Self { token, is_local }
    }

    /// The key that the node with this data folder takes on its own machine.
    pub fn of_machine(data_dir: &Path) -> Option<Self> {
        let secret = NodeSecret::load(&StdDisk, data_dir).ok()??;
        let token = AccessToken::Machine(secret.machine_secret()).print();
        let is_local = true;
        Some(Self { token, is_local })
    }

    /// As a header has it.
    pub(super) fn header(&self) -> String {
        format!("Bearer {}", self.token)
    }
}

fn read(file: &Path) -> Result<String, CommandFailure> {
    use std::io::Read as _;
    let mut text = String::new();
    let opened = std::fs::File::open(file);
    opened
        .and_then(|file| file.take(FILE_BYTES_MAX).read_to_string(&mut text))
        .map_err(|error| {
            CommandFailure::Usage(format!(
                "cannot read the access key in {}: {error}. {MACHINE_HINT}",
                file.display()
            ))
        })?;
    Ok(text)
}

/// Whether a URL leads to this machine.
pub(super) fn is_here(url: &str) -> bool {
    let Ok(address) = url.parse::<ureq::http::Uri>() else {
        return false;
    };
    let host = address.host().unwrap_or_default();
    let host = host.trim_start_matches('[').trim_end_matches(']');
    host == "localhost" || host.parse().is_ok_and(|ip: IpAddr| ip.is_loopback())
}

/// Commands for the access keys of clients.
#[derive(Clone, Debug, clap::Subcommand)]
pub enum KeyCommand {
    /// Makes a key and prints it, once. From the first one on, the cluster takes no request without
    /// a key; make that with --root, on the machine of a node
    Create(Box<CreateKey>),
    /// Shows all keys and their rights
    List,
    /// Prints the key in a file, which only its owner can read: for images without a shell
    Show(ShowKey),
    /// Makes a key anew: the same rights with another secret
    Rotate(RotateKey),
    /// Ends a key: within a second no node takes it any more
    Revoke(NamedAccessKey),
}

/// A new key.
#[derive(Clone, Debug, clap::Args)]
pub struct CreateKey {
    /// The name of the key
    pub name: String,
    /// Lets it read about a subject and all below it, like geo://; `*` for every subject
    #[arg(long, value_name = "PREFIX", value_parser = prefix)]
    pub read: Vec<SubjectPrefix>,
    /// Lets it write about a subject and all below it; `*` for every subject
    #[arg(long, value_name = "PREFIX", value_parser = prefix)]
    pub write: Vec<SubjectPrefix>,
    /// Lets it send only what this agent signs, by its id; may be given several times
    #[arg(long, value_name = "AGENT", value_parser = agent)]
    pub sign: Vec<AgentId>,
    /// Lets this many new agents sign under it; each belongs to the key from its first record on
    #[arg(long, value_name = "NUMBER")]
    pub enrol: Option<u32>,
    /// Lets it follow the feed of accepted records, as far as it may read them
    #[arg(long)]
    pub feed: bool,
    /// Lets it export all that it may read
    #[arg(long)]
    pub export: bool,
    /// Lets it see the audit log of questions, as far as it may read them
    #[arg(long)]
    pub audit: bool,
    /// Lets it read metrics
    #[arg(long)]
    pub metrics: bool,
    /// Lets it do all on the admin listener but make keys
    #[arg(long)]
    pub operate: bool,
    /// Lets it do everything, and make keys for others
    #[arg(long)]
    pub root: bool,
    /// The most requests a second, over all nodes
    #[arg(long, value_name = "NUMBER")]
    pub rate: Option<u64>,
    /// The most bytes a second that it sends and gets, over all nodes: at least 65536
    #[arg(long, value_name = "NUMBER")]
    pub bytes: Option<u64>,
    /// For how many milliseconds in each second its requests may be answered, all together
    #[arg(long, value_name = "MS")]
    pub time: Option<u64>,
    /// The most requests under way at once at each node, feeds among them
    #[arg(long, value_name = "NUMBER")]
    pub parallel: Option<u64>,
    /// The most bytes of new records that it may store in all, like 10GiB
    #[arg(long, value_name = "SIZE", value_parser = size)]
    pub storage: Option<u64>,
    /// The most records a second that each agent may send under it, over all nodes
    #[arg(long, value_name = "NUMBER")]
    pub agent_rate: Option<u64>,
    /// The most bytes of records a second that each agent may send under it, like 1MiB
    #[arg(long, value_name = "SIZE", value_parser = size)]
    pub agent_bytes: Option<u64>,
    /// After how long it ends, like 90d or 12h [default: never]
    #[arg(long, value_name = "SPAN", value_parser = span_ms)]
    pub expires: Option<u64>,
    /// Writes the key to this empty file, for scripts that run at each start. Makes no key if the
    /// file is missing or has one, or if the cluster is open and the key is not for root
    #[arg(long, value_name = "FILE", conflicts_with = "out")]
    pub fill: Option<PathBuf>,
    /// Where to write the key.
    #[command(flatten)]
    pub output: KeyOutput,
}

/// Where a new key goes.
#[derive(Clone, Debug, clap::Args)]
pub struct KeyOutput {
    /// Writes the key to a file that only you can read, and does not print it
    #[arg(long, value_name = "FILE")]
    pub out: Option<PathBuf>,
}

/// A key that is to be made anew.
#[derive(Clone, Debug, clap::Args)]
pub struct RotateKey {
    /// Which one.
    #[command(flatten)]
    pub key: NamedAccessKey,
    /// For how long the old secret still counts, like 1h
    #[arg(long, value_name = "SPAN", value_parser = span_ms, default_value = "1h")]
    pub grace: u64,
    /// Where to write the key.
    #[command(flatten)]
    pub output: KeyOutput,
}

/// A key that there is.
#[derive(Clone, Debug, clap::Args)]
pub struct NamedAccessKey {
    /// Its name, its id, or the beginning of that
    #[arg(value_name = "KEY")]
    pub key: String,
}

fn prefix(text: &str) -> Result<SubjectPrefix, String> {
    SubjectPrefix::parse(&node::text_input::composed(text))
        .ok_or_else(|| "a subject without control characters, or `*` for every subject".to_owned())
}

fn agent(text: &str) -> Result<AgentId, String> {
    AgentId::from_hex(text).ok_or_else(|| "the id of an agent: 64 lower-case hex digits".to_owned())
}

fn size(text: &str) -> Result<u64, String> {
    let most = 1 << 60;
    SettingKind::Bytes { min: 1, max: most }.number(text)
}

/// A span of time in milliseconds: a number with `s`, `m`, `h` or `d`.
fn span_ms(text: &str) -> Result<u64, String> {
    let read = || {
        let (number, unit) = text.split_at_checked(text.len().checked_sub(1)?)?;
        let unit_ms = match unit {
            "s" => 1_000,
            "m" => 60_000,
            "h" => 3_600_000,
            "d" => 86_400_000,
            _ => return None,
        };
        number.parse::<u64>().ok()?.checked_mul(unit_ms)
    };
    read().ok_or_else(|| "a whole number with a unit, like 90d, 12h, 30m or 10s".to_owned())
}

/// A key as a node shows it.
#[derive(Debug, Deserialize)]
struct KeyAnswer {
    id: String,
    name: String,
    scopes: Vec<String>,
    #[serde(default)]
    limits: KeyLimits,
    #[serde(default)]
    stored_bytes: u64,
    state: String,
    created_at: u64,
    expires_at: Option<u64>,
}

impl KeyCommand {
    /// Does it, on the admin listener of any node.
    ///
    /// # Errors
    ///
    /// [`CommandFailure`] if the node refuses, the control plane has no leader, or the node does
    /// not answer.
    pub fn run(
        &self,
        admin: &NodeClient,
        json: bool,
        console: &mut CommandConsole<'_>,
    ) -> Result<(), CommandFailure> {
        let post = |path: &str, body: Value| {
            let body = body.to_string();
            admin
                .post(path, &[], "application/json", body.as_bytes())?
                .taken()
        };
        match self {
            Self::Create(new) => {
                let scopes: Vec<_> = new.scopes().iter().map(ToString::to_string).collect();
                if scopes.is_empty() {
                    let what = "a key that allows nothing: add --read, --write or another of the \
                                rights in --help";
                    return Err(CommandFailure::Usage(what.to_owned()));
                }
                if scopes
                    .iter()
                    .all(|scope| !scope.starts_with("write ") && scope != "root")
                    && (!new.sign.is_empty() || new.enrol.is_some())
                {
                    let what = "--sign and --enrol say whose records it may send: add --write, \
                                for the subjects";
                    return Err(CommandFailure::Usage(what.to_owned()));
                }
                for warning in new.warnings() {
                    // The key is made anyway.
                    writeln!(std::io::stderr(), "warning: {warning}").ok();
                }
                let mut body = json!({"name": new.name, "scopes": scopes});
                if let Some(fields) = body.as_object_mut() {
                    let end = |span| console.now.ms().saturating_add(span);
                    let end = new.expires.map(end).map(Value::from);
                    fields.extend(end.map(|end| ("expires_at".to_owned(), end)));
                    let limits = new.limits();
                    let limits = (!limits.is_empty()).then(|| json!(limits));
                    fields.extend(limits.map(|limits| ("limits".to_owned(), limits)));
                }
                if let Some(path) = &new.fill {
                    return new.fill(path, || post(PATH, body), admin, json, console);
                }
                let file = new.output.open()?;
                new.output.write(file, post(PATH, body)?, json, console)
            }
            Self::Show(shown) => shown.run(console),
            Self::List => {
                let keys = admin.get(PATH, &[])?.taken()?;
                if json {
                    return Ok(console.json(&keys)?);
                }
                Ok(print(&listed(keys)?, console)?)
            }
            Self::Rotate(RotateKey { key, grace, output }) => {
                // The others of that name end soon: they were made anew already.
                let id = key.ids(admin)?.swap_remove(0);
                let path = format!("{PATH}/rotate");
                let file = output.open()?;
                let issued = post(&path, json!({"id": id, "grace_ms": grace}))?;
                output.write(file, issued, json, console)
            }
            Self::Revoke(key) => {
                for id in key.ids(admin)? {
                    let revoked = post(&format!("{PATH}/revoke"), json!({"id": id}))?;
                    if json {
                        console.json(&revoked)?;
                    } else {
                        console.line(format_args!("{id} is revoked"))?;
                    }
                }
                Ok(())
            }
        }
    }
}

impl CreateKey {
    /// Where the prefixes hardly allow what is meant.
    fn warnings(&self) -> Vec<String> {
        let is_bare = |prefix: &String| prefix != "*" && !prefix.contains('/');
        let prefixes = self.read.iter().chain(&self.write);
        let bare = prefixes.map(ToString::to_string).filter(is_bare);
        let bare = bare.map(|bare| format!("`{bare}` covers `{bare}/…`, and not `{bare}://…`"));
        let readable = SubjectScope::of(&self.read);
        let is_unread = |prefix: &&SubjectPrefix| {
            let with_it = SubjectScope::of(self.read.iter().chain([*prefix]));
            !self.root && with_it != readable
        };
        let unread = self.write.iter().filter(is_unread).map(|prefix| {
            format!(
                "the key writes on `{prefix}` and cannot read there: `import` and `retract` will \
                 not find earlier claims. `--read {prefix}` lets them"
            )
        });
        bare.chain(unread).collect()
    }

    fn limits(&self) -> KeyLimits {
        KeyLimits {
            requests: self.rate,
            bytes: self.bytes,
            time_ms: self.time,
            parallel: self.parallel,
            storage_bytes: self.storage,
            agent_records: self.agent_rate,
            agent_bytes: self.agent_bytes,
        }
    }

    /// Has `make` make the key if the file at `path` is there for one.
    fn fill(
        &self,
        path: &Path,
        make: impl FnOnce() -> Result<Value, CommandFailure>,
        admin: &NodeClient,
        json: bool,
        console: &mut CommandConsole<'_>,
    ) -> Result<(), CommandFailure> {
        let place = KeyPlace::of(path)?;
        // With a key in the file no node has to answer.
        let is_open =
            place != KeyPlace::Filled && listed(admin.get(PATH, &[])?.taken()?)?.is_empty();
        if let Some(why) = place.needs_none(is_open, self.root) {
            if json {
                return Ok(console.json(&json!({"file": path, "made": false}))?);
            }
            return Ok(console.line(format_args!("{} {why}", path.display()))?);
        }
        if self.scopes() != [KeyScope::Metrics] {
            close_to_others(path)?;
        }
        let opened = OutputFile::create(path, 0o600);
        let file = opened.map_err(|error| {
            CommandFailure::of(format!("cannot write {}", path.display()), &error)
        })?;
        let out = Some(path.to_owned());
        KeyOutput { out }.write(Some(file), make()?, json, console)
    }

    fn scopes(&self) -> Vec<KeyScope> {
        let rights = [
            (self.feed, KeyScope::Feed),
            (self.export, KeyScope::Export),
            (self.audit, KeyScope::Audit),
            (self.metrics, KeyScope::Metrics),
            (self.operate, KeyScope::Operate),
            (self.root, KeyScope::Root),
        ];
        let reads = self.read.iter().cloned().map(KeyScope::Read);
        let writes = self.write.iter().cloned().map(KeyScope::Write);
        let rights = rights.into_iter().filter(|(is_given, _)| *is_given);
        let signs = self.sign.iter().copied().map(KeyScope::Sign);
        reads
            .chain(writes)
            .chain(signs)
            .chain(self.enrol.map(KeyScope::Enrol))
            .chain(rights.map(|(_, right)| right))
            .collect()
    }
}

impl KeyOutput {
    /// Opens the file, before there is a key that could be lost.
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

    /// Hands over a key that was just made.
    fn write(
        &self,
        file: Option<OutputFile>,
        issued: Value,
        json: bool,
        console: &mut CommandConsole<'_>,
    ) -> Result<(), CommandFailure> {
        let field = |name| issued.get(name).and_then(Value::as_str).unwrap_or_default();
        let Some((path, mut file)) = self.out.as_ref().zip(file) else {
            if json {
                return Ok(console.json(&issued)?);
            }
            console.line(field("token"))?;
            if console.for_person {
                let hint = format!(
                    "It cannot be shown again. Commands send what {VARIABLE} has, or a file that \
                     --access-key names."
                );
                console.line(console.paint(TextTone::Dim, &hint))?;
            }
            return Ok(());
        };
        let written = writeln!(file, "{}", field("token")).and_then(|()| file.finish());
        written.map_err(|error| {
            // It counts already, and would be lost.
            CommandFailure::Failed(format!(
                "cannot write {}: {error}. The key was made: `stemedb key revoke {}`",
                path.display(),
                field("id")
            ))
        })?;
        if json {
            return Ok(
                console.json(&json!({"id": field("id"), "name": field("name"), "file": path}))?
            );
        }
        Ok(console.line(format_args!("{}  {}", field("id"), path.display()))?)
    }
}

impl NamedAccessKey {
    /// The ids of the keys that are meant, the newest first: all of that name, or else one whose id
    /// begins like this.
    fn ids(&self, admin: &NodeClient) -> Result<Vec<String>, CommandFailure> {
        let mut keys = listed(admin.get(PATH, &[])?.taken()?)?;
        keys.retain(|key| key.state == "active");
        keys.sort_by_key(|key| std::cmp::Reverse(key.created_at));
        let named: Vec<_> = keys.iter().filter(|key| key.name == self.key).collect();
        if !named.is_empty() {
            return Ok(named.into_iter().map(|key| key.id.clone()).collect());
        }
        let is_meant = |key: &&KeyAnswer| !self.key.is_empty() && key.id.starts_with(&self.key);
        let meant: Vec<_> = keys.iter().filter(is_meant).collect();
        match meant.as_slice() {
            [key] => Ok(vec![key.id.clone()]),
            [] => Err(CommandFailure::Usage(format!(
                "no key that still counts is called {:?}: see `stemedb key list`",
                self.key
            ))),
            several => {
                let ids: Vec<_> = several.iter().map(|key| key.id.as_str()).collect();
                Err(CommandFailure::Usage(format!(
                    "{:?} may be any of {}: give the id",
                    self.key,
                    ids.join(", ")
                )))
            }
        }
    }
}

fn listed(mut answer: Value) -> Result<Vec<KeyAnswer>, CommandFailure> {
    let keys = answer.get_mut("keys").map(Value::take).unwrap_or_default();
    serde_json::from_value(keys).map_err(|error| {
        CommandFailure::Failed(format!(
            "the answer is not that of a node of this release: {error}"
        ))
    })
}

fn print(keys: &[KeyAnswer], console: &mut CommandConsole<'_>) -> std::io::Result<()> {
    if keys.is_empty() {
        let open = "no keys: any client may do all that a node offers";
        return console.line(console.paint(TextTone::Warning, open));
    }
    let mut table = console.table(&["Key", "Name", "Allows", "At most", "State", "Made", "Ends"]);
    for key in keys {
        table.add_row([
            harmless(&key.id),
            harmless(&key.name),
            harmless(&key.scopes.join(", ")),
            at_most(key),
            harmless(&key.state),
            day(key.created_at),
            key.expires_at.map(day).unwrap_or_default(),
        ]);
    }
    if let Some(ids) = table.column_mut(0) {
        ids.set_constraint(ColumnConstraint::ContentWidth);
    }
    console.line(table.trim_fmt())
}

fn at_most(key: &KeyAnswer) -> String {
    let limits = &key.limits;
    let stored = limits.storage_bytes.map(|max| {
        let stored = HumanBytes(key.stored_bytes);
        let max = HumanBytes(max);
        format!("{max} stored (now {stored})")
    });
    let limits = [
        (limits.requests, "requests/s"),
        (limits.bytes, "bytes/s"),
        (limits.time_ms, "ms/s"),
        (limits.parallel, "at once"),
        (limits.agent_records, "records/s an agent"),
        (limits.agent_bytes, "bytes/s an agent"),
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn spans_have_a_unit() {
        assert_eq!(span_ms("90d"), Ok(90 * 86_400_000));
        assert_eq!(span_ms("10s"), Ok(10_000));
        for wrong in ["", "d", "90", "1y", "-1d", "é", "99999999999999999999d"] {
            assert!(span_ms(wrong).is_err(), "{wrong}");
        }
    }

    #[test]
    fn only_a_node_on_this_machine_gets_its_own_secret() {
        for here in ["http://127.0.0.1:1", "https://localhost", "http://[::1]:9/"] {
            assert!(is_here(here), "{here}");
        }
        for elsewhere in ["http://10.0.0.1", "http://localhost.example.com", "x", ""] {
            assert!(!is_here(elsewhere), "{elsewhere}");
        }
    }
}

#[test]
fn prefixes_that_allow_less_than_they_seem_to_get_a_warning() {
    let warnings = |flags: &str| {
        let command = <CreateKey as clap::Args>::augment_args(clap::Command::new("create"));
        let given = command.get_matches_from(["create", "k"].into_iter().chain(flags.split(' ')));
        let new = <CreateKey as clap::FromArgMatches>::from_arg_matches(&given);
        new.unwrap().warnings().join("\n")
    };
    assert_eq!(warnings("--read hr:// --write hr://a"), "");
    assert_eq!(warnings("--read * --write *"), "");
    assert!(warnings("--read geo").contains("and not `geo://…`"));
    assert!(warnings("--read geo:// --write hr://a").contains("`--read hr://a`"));
}

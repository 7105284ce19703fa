//! The `stemedb identity` commands that give a source or an agent another key, or end one.
//!
//! The node decides which links count. Each command therefore reads the outcome back, and fails if
//! its records had no effect.

use super::directory::IdentityDirectory;
use api_types::answer::{IdentityList, ShownIdentity};
use model::identities::KeyState;
use model::record::{KeyChange, KeyLink, OpaqueKind as _};
use model::{AgentId, RecordId, Timestamp};
use signing::identities::{how_to_admit, with_key};
use signing::key_folder::{KeyFolder, NamedKey, find};
use signing::options::SigningOptions;
use signing::{refused, sole_author};
use std::path::Path;
use stemedb_client::NodeClient;
use terminal::console::CommandConsole;
use terminal::failure::CommandFailure;
use terminal::text::harmless;
use terminal::upgrade::activation_command;

/// Commands for the keys that a database knows for a source or an agent.
#[derive(Clone, Debug, clap::Subcommand)]
pub enum LinkCommand {
    /// Shows the sources that have a name or a key, with all their keys
    Whois {
        /// A source's name, a public key, or the name of a key on this machine
        name: String,
    },
    /// Asks that a key of this machine may sign for an existing source
    Join {
        /// The source's name, or a key on this machine; a missing key is made
        name: String,
        /// Any public key of the source to join [default: the only one with that name]
        #[arg(long, value_name = "ID", value_parser = agent_id)]
        identity: Option<AgentId>,
    },
    /// Admits a key that has asked to join, beside the source's other keys
    Link(KeyArguments),
    /// Admits a key that has asked to join, and retires the key that it replaces
    Succeed {
        /// The new key, and who admits it.
        #[command(flatten)]
        new: KeyArguments,
        /// The public key to retire [default: the source's only other active key]
        #[arg(long, value_name = "ID", value_parser = agent_id)]
        replaces: Option<AgentId>,
        /// Revokes the old key, because somebody else may have it
        #[arg(long)]
        leaked: bool,
    },
    /// Ends a leaked key: its records so far stay, and later ones do not count
    Revoke(KeyArguments),
    /// Undoes a link: the key's claims become those of a separate source
    Unlink(KeyArguments),
}

/// A key of an identity, and the key that signs a change to it.
#[derive(Clone, Debug, clap::Args)]
pub struct KeyArguments {
    /// The public key, or the name of a key on this machine
    #[arg(value_name = "KEY")]
    pub agent: String,
    /// The id of the source [default: the one that the key has, or has asked for]
    #[arg(long, value_name = "ID", value_parser = agent_id)]
    pub identity: Option<AgentId>,
    /// The key that signs, unless this machine has a key of the source and none is named.
    #[command(flatten)]
    pub signing: SigningOptions,
}

impl LinkCommand {
    /// Runs the subcommand, and prints the identity as it then is.
    ///
    /// # Errors
    ///
    /// [`CommandFailure::Refused`] if the name is unknown or ambiguous, the key has not asked to
    /// join, or the signer has no authority over the identity.
    pub fn run(
        &self,
        client: &NodeClient,
        keys: &Path,
        console: &mut CommandConsole<'_>,
    ) -> Result<(), CommandFailure> {
        let directory = IdentityDirectory::new(client, keys);
        let now = console.now;
        let linker = |arguments| KeyLinker::new(&directory, arguments, now);
        let key = match self {
            Self::Whois { name } => return directory.print(&directory.named(name)?, console),
            Self::Join { name, identity } => return join(&directory, name, *identity, console),
            Self::Link(new) => linker(new)?.admit()?,
            Self::Succeed {
                new,
                replaces,
                leaked,
            } => linker(new)?.succeed(*replaces, *leaked)?,
            Self::Revoke(ended) => {
                let linker = linker(ended)?;
                linker.warn_of_returning_keys();
                linker.end(linker.key, KeyChange::Revoke)?
            }
            Self::Unlink(linked) => linker(linked)?.unlink()?,
        };
        directory.print(&directory.of_key(key)?, console)
    }
}

/// Signs the consent of this machine's key `name` to join an identity.
fn join(
    directory: &IdentityDirectory<'_>,
    name: &str,
    identity: Option<AgentId>,
    console: &mut CommandConsole<'_>,
) -> Result<(), CommandFailure> {
    let client = directory.client;
    let format = format_with_links(client)?;
    let stored = find(&directory.stored, name).ok().map(|it| it.key.clone());
    let identity = match identity {
        Some(key) => directory.identity_of(key)?,
        None => directory.only_other(name, stored.as_ref().map(NamedKey::agent_id))?,
    };
    let key = match stored {
        Some(key) => key,
        None => {
            let mut folder = KeyFolder::new(directory.keys, false).of_sources(console.now, format);
            NamedKey::clone(&*folder.key_of(name)?)
        }
    };
    let agent = key.agent_id();
    let before = directory.of_key(agent)?;
    let own = with_key(&before.identities, agent);
    if own.is_some_and(|own| own.id == identity.to_string()) {
        return directory.print(&before, console);
    }
    if let Some(own) = own.filter(|own| own.keys.len() > 1) {
        return Err(CommandFailure::Refused(format!(
            "the key {} is linked with others, as the source {}: use another key, or first \
             undo those links with `stemedb identity unlink`",
            harmless(name),
            own.id
        )));
    }
    let consent = KeyLink {
        authors: sole_author(agent).map_err(|why| refused(&why))?,
        timestamp: console.now,
        identity,
        key: agent,
        change: KeyChange::Join,
    };
    directory.send(consent, &key)?;
    let after = directory.of_key(agent)?;
    if console.is_json || directory.identity_of(agent)? == identity {
        return directory.print(&after, console);
    }
    let how = how_to_admit(agent, &identity.to_string(), client);
    Ok(console.line(format_args!("The key {agent} has asked to join.\n{how}"))?)
}

/// Signs changes to the keys of one identity.
struct KeyLinker<'a> {
    directory: &'a IdentityDirectory<'a>,
    /// The key that the command names, and the node's answer about it.
    key: AgentId,
    about_key: IdentityList,
    identity: AgentId,
    members: ShownIdentity,
    signer: NamedKey,
    timestamp: Timestamp,
}

impl<'a> KeyLinker<'a> {
    fn new(
        directory: &'a IdentityDirectory<'a>,
        arguments: &KeyArguments,
        now: Timestamp,
    ) -> Result<Self, CommandFailure> {
        format_with_links(directory.client)?;
        let key = match AgentId::from_hex(&arguments.agent) {
            Some(key) => key,
            None => find(&directory.stored, &arguments.agent)?.key.agent_id(),
        };
        let about_key = directory.of_key(key)?;
        let own = with_key(&about_key.identities, key).filter(|own| own.keys.len() > 1);
        let named = match (arguments.identity, own, about_key.requests.as_slice()) {
            (Some(named), ..) => Some(named),
            (None, Some(own), _) => AgentId::from_hex(&own.id),
            (None, None, [asked]) => AgentId::from_hex(asked),
            (None, None, []) => return Err(has_not_asked(key)),
            (None, None, _) => None,
        };
        let named = named.ok_or_else(|| {
            CommandFailure::Refused(format!(
                "the key has asked to join several sources, so name one with --identity: {}",
                about_key.requests.join(", ")
            ))
        })?;
        let identity = directory.identity_of(named)?;
        let members = directory.members(identity)?;
        let signing = &arguments.signing;
        let signer = match directory
            .active_key(&members, key)
            .filter(|_| signing.key.is_none())
        {
            Some(own) => own.clone(),
            None => signing.key(directory.keys).map_err(|failure| {
                let what = "sign with a key of the source or of a curator, named with --key";
                CommandFailure::of(what, &failure)
            })?,
        };
        Ok(Self {
            directory,
            key,
            about_key,
            identity,
            members,
            signer,
            timestamp: signing.time(now).map_err(|why| refused(&why))?,
        })
    }

    /// Makes the key an active key of the identity, also if it was retired or revoked.
    fn admit(&self) -> Result<AgentId, CommandFailure> {
        if self.members.state_of(&self.key.to_string()).is_some() {
            self.undo(&[KeyChange::Retire, KeyChange::Revoke])?;
        } else if self.about_key.requests.contains(&self.members.id) {
            self.sign(self.key, KeyChange::Join)?;
        } else {
            return Err(has_not_asked(self.key));
        }
        self.must_be(self.key, Some(KeyState::Active))
    }

    fn succeed(
        &self,
        replaces: Option<AgentId>,
        is_leaked: bool,
    ) -> Result<AgentId, CommandFailure> {
        let others = self.members.keys.iter();
        let others = others.filter(|it| it.key != self.key.to_string());
        let all = Vec::from_iter(others.clone().flat_map(|it| AgentId::from_hex(&it.key)));
        let active = others.filter(|it| it.state == KeyState::Active.as_str());
        let active = Vec::from_iter(active.flat_map(|it| AgentId::from_hex(&it.key)));
        let old = match (replaces, active.as_slice()) {
            (Some(old), _) if all.contains(&old) => Some(old),
            (None, [old]) => Some(*old),
            (None, []) if !is_leaked => None,
            _ => {
                return Err(CommandFailure::Refused(format!(
                    "name the key that is replaced with --replaces, one of: {}",
                    Vec::from_iter(all.iter().map(ToString::to_string)).join(", ")
                )));
            }
        };
        self.admit()?;
        match (old, is_leaked) {
            (Some(old), true) => self.end(old, KeyChange::Revoke),
            (Some(old), false) => self.end(old, KeyChange::Retire),
            (None, _) => Ok(self.key),
        }
    }

    /// Warns if revoking the key leaves only retired keys, which then become active again.
    fn warn_of_returning_keys(&self) {
        let others = self
            .members
            .keys
            .iter()
            .filter(|it| it.key != self.key.to_string());
        let has = |state: KeyState| others.clone().any(|it| it.state == state.as_str());
        if has(KeyState::Retired) && !has(KeyState::Active) {
            terminal::console::warn(
                "this is the source's last active key, so its retired keys become active again. \
                 They retire once you admit a new key with `stemedb identity link`",
            );
        }
    }

    /// Retires or revokes a key of the identity.
    fn end(&self, key: AgentId, change: KeyChange) -> Result<AgentId, CommandFailure> {
        self.must_have(key)?;
        self.sign(key, change)?;
        let state = match change == KeyChange::Revoke {
            true => KeyState::Revoked,
            false => KeyState::Retired,
        };
        self.must_be(key, Some(state))
    }

    fn unlink(&self) -> Result<AgentId, CommandFailure> {
        if self.about_key.requests.contains(&self.members.id) {
            return self.end_request();
        }
        self.must_have(self.key)?;
        if self.key == self.identity {
            let why = "the first key names the source and stays in it: unlink the other keys";
            return Err(CommandFailure::Refused(why.to_owned()));
        }
        self.undo(&[KeyChange::Join])?;
        let key = self.must_be(self.key, None)?;
        terminal::console::tell(
            "if this key has imported files, the source lacks the cells that they changed: import \
             the newest file of each table again",
        );
        Ok(key)
    }

    /// Takes back the key's request to join the identity, which has not admitted it.
    fn end_request(&self) -> Result<AgentId, CommandFailure> {
        self.undo(&[KeyChange::Join])?;
        let requests = self.directory.of_key(self.key)?.requests;
        match requests.contains(&self.members.id) {
            true => Err(CommandFailure::Refused(format!(
                "the signature of {} had no effect on the request of the key {}. Sign with --key, \
                 as that key, the source's first key or a curator of all subjects",
                self.signer.agent_id(),
                self.key
            ))),
            false => Ok(self.key),
        }
    }

    /// Cancels the identity's links that make one of these `changes` to the key.
    fn undo(&self, changes: &[KeyChange]) -> Result<(), CommandFailure> {
        for link in &self.about_key.links {
            if link.identity == self.members.id
                && changes.iter().any(|change| link.change == change.as_str())
                && let Some(id) = RecordId::from_hex(&link.id)
            {
                self.sign(self.key, KeyChange::Undo(id))?;
            }
        }
        Ok(())
    }

    fn sign(&self, key: AgentId, change: KeyChange) -> Result<(), CommandFailure> {
        let link = KeyLink {
            authors: sole_author(self.signer.agent_id()).map_err(|why| refused(&why))?,
            timestamp: self.timestamp,
            identity: self.identity,
            key,
            change,
        };
        self.directory.send(link, &self.signer)
    }

    fn must_have(&self, key: AgentId) -> Result<(), CommandFailure> {
        match self.members.state_of(&key.to_string()) {
            Some(_) => Ok(()),
            None => Err(CommandFailure::Refused(format!(
                "the key {key} does not belong to the source {}",
                self.identity
            ))),
        }
    }

    /// Returns the identity if `key` has this state in it, where `None` means that it is outside.
    fn must_be(&self, key: AgentId, state: Option<KeyState>) -> Result<AgentId, CommandFailure> {
        let members = self.directory.members(self.identity)?;
        if members.state_of(&key.to_string()) == state.map(KeyState::as_str) {
            return Ok(self.identity);
        }
        Err(CommandFailure::Refused(format!(
            "the signature of {} had no effect on the key {key}. Sign with --key, as a curator of \
             all subjects or with a key of the source that is not blocked. Only a curator undoes \
             a revocation, and only an operator ends the key of a curator",
            self.signer.agent_id()
        )))
    }
}

/// Returns the active format version, if it has key links.
fn format_with_links(client: &NodeClient) -> Result<u16, CommandFailure> {
    let format = client.format_version()?;
    if format < KeyLink::SINCE {
        return Err(CommandFailure::Refused(format!(
            "linked keys need format version {}: upgrade all nodes, and run `{}`",
            KeyLink::SINCE,
            activation_command(client)
        )));
    }
    Ok(format)
}

fn has_not_asked(key: AgentId) -> CommandFailure {
    CommandFailure::Refused(format!(
        "the key {key} has not asked to join this source: on the machine that has the key, first \
         run `stemedb identity join NAME`"
    ))
}

fn agent_id(text: &str) -> Result<AgentId, String> {
    AgentId::from_hex(text).ok_or_else(|| "expected 64 lower-case hex digits".to_owned())
}

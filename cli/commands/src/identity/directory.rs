//! Looks up identities in a database, and prints them beside this machine's keys.

use api_types::answer::{IdentityList, ShownIdentity};
use model::identities::KeyState;
use model::record::{KeyLink, OpaqueKind as _};
use model::{AgentId, RecordBody};
use serde_json::json;
use signing::identities::{IDENTITIES, identity_of, with_key, with_later_pages};
use signing::key_folder::{KeyFolder, NamedKey, StoredKey, find};
use signing::refused;
use std::path::Path;
use stemedb_client::NodeClient;
use terminal::console::CommandConsole;
use terminal::failure::CommandFailure;
use terminal::text::harmless;

/// The identities of one database, and the keys of this machine.
pub(super) struct IdentityDirectory<'a> {
    pub(super) client: &'a NodeClient,
    pub(super) keys: &'a Path,
    pub(super) stored: Vec<StoredKey>,
}

impl<'a> IdentityDirectory<'a> {
    pub(super) fn new(client: &'a NodeClient, keys: &'a Path) -> Self {
        Self {
            client,
            keys,
            stored: KeyFolder::new(keys, true).stored(),
        }
    }

    /// The identities that have a source's name or a public key, and that of this machine's key of
    /// that name.
    pub(super) fn named(&self, name: &str) -> Result<IdentityList, CommandFailure> {
        if let Some(key) = AgentId::from_hex(name) {
            return self.of_key(key);
        }
        let own = find(&self.stored, name).ok();
        let mut terms = vec![("name", name.to_owned())];
        terms.extend(own.map(|own| ("key", own.key.agent_id().to_string())));
        let first = self.client.get(IDENTITIES, &terms)?.parsed()?;
        let found = with_later_pages(self.client, &terms, first)?;
        match found.identities.is_empty() {
            true => Err(unknown(name)),
            false => Ok(found),
        }
    }

    pub(super) fn of_key(&self, key: AgentId) -> Result<IdentityList, CommandFailure> {
        let terms = [("key", key.to_string())];
        Ok(self.client.get(IDENTITIES, &terms)?.parsed()?)
    }

    pub(super) fn identity_of(&self, key: AgentId) -> Result<AgentId, CommandFailure> {
        identity_of(self.client, key)
    }

    /// The identity of `key`, with all its keys.
    pub(super) fn members(&self, key: AgentId) -> Result<ShownIdentity, CommandFailure> {
        let found = self.of_key(key)?;
        let own = with_key(&found.identities, key).cloned();
        own.ok_or_else(|| CommandFailure::Failed(format!("the node does not list the key {key}")))
    }

    /// The only identity that has `name`, not counting one that `own` names itself.
    pub(super) fn only_other(
        &self,
        name: &str,
        own: Option<AgentId>,
    ) -> Result<AgentId, CommandFailure> {
        let found = self.named(name)?.identities;
        let holders = found.iter().filter(|it| !it.names.is_empty());
        let ids = holders.filter_map(|it| AgentId::from_hex(&it.id));
        match Vec::from_iter(ids.filter(|id| Some(*id) != own)).as_slice() {
            [only] => Ok(*only),
            [] => Err(CommandFailure::Refused(format!(
                "no other source is named {}: name the source to join with --identity",
                harmless(name)
            ))),
            several => Err(CommandFailure::Refused(format!(
                "several sources are named {}, so choose one with --identity: {}",
                harmless(name),
                Vec::from_iter(several.iter().map(ToString::to_string)).join(", ")
            ))),
        }
    }

    /// An active key of the identity on this machine: the first key if possible, since it may undo
    /// any link, and `last_choice` only if there is no other.
    pub(super) fn active_key(
        &self,
        identity: &ShownIdentity,
        last_choice: AgentId,
    ) -> Option<&NamedKey> {
        let active = (identity.keys.iter()).filter(|it| it.state == KeyState::Active.as_str());
        let own = active.filter_map(|it| self.local(&it.key));
        own.min_by_key(|key| key.agent_id() == last_choice)
    }

    /// Signs a link, and stores it.
    pub(super) fn send(&self, link: KeyLink, key: &NamedKey) -> Result<(), CommandFailure> {
        let link = link.checked().map_err(|why| refused(&why))?;
        let body = RecordBody::from(link.into_opaque());
        let record = model::acceptance::sign(body, std::slice::from_ref(&key.secret));
        self.client.submit(&record.map_err(|why| refused(&why))?)?;
        Ok(())
    }

    /// Prints each identity with its names and keys.
    pub(super) fn print(
        &self,
        found: &IdentityList,
        console: &mut CommandConsole<'_>,
    ) -> Result<(), CommandFailure> {
        if console.is_json {
            return Ok(console.json(&json!(found))?);
        }
        for identity in &found.identities {
            console.line(format_args!("identity  {}", harmless(&identity.id)))?;
            for name in &identity.names {
                console.line(format_args!("  name    {}", harmless(name)))?;
            }
            for key in &identity.keys {
                let here = self.local(&key.key).map_or("", |_| ", on this machine");
                let [key, state] = [key.key.as_str(), &key.state].map(harmless);
                console.line(format_args!("  key     {key}  {state}{here}"))?;
            }
        }
        for asked in &found.requests {
            let asked = harmless(asked);
            console.line(format_args!("The key waits to be admitted to {asked}."))?;
        }
        if found.names_hidden {
            console.note("Only the names of sources that the access key may read are shown.");
        }
        Ok(())
    }

    fn local(&self, key: &str) -> Option<&NamedKey> {
        let key = AgentId::from_hex(key)?;
        let mut all = self.stored.iter().map(|stored| &stored.key);
        all.find(|own| own.agent_id() == key)
    }
}

fn unknown(name: &str) -> CommandFailure {
    CommandFailure::Refused(format!(
        "no source is named {}: `stemedb show names sources` lists them",
        harmless(name)
    ))
}

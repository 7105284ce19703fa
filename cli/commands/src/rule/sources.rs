//! The names of the sources in rules.
//!
//! A rule stores identities, since anybody can claim a name. A name resolves to the identity of the
//! local key of that name, or else to the only identity of that name in the cluster.

use api_types::answer::AuthorList;
use model::AgentId;
use signing::identities::{IdentityLookup, identity_of, look_up};
use signing::key_folder::{KeyFolder, as_read};
use std::path::Path;
use stemedb_client::NodeClient;
use terminal::console::tell;
use terminal::failure::CommandFailure;
use terminal::text::{counted, harmless};

/// How long a request for source names may wait while the node scans its claims for their authors.
const SURVEY_WAIT_MS: u32 = 5000;
/// Maximum number of source names listed in an error message.
const LISTED_MAX: usize = 10;

/// Translates between source names and public keys. It checks the local key folder first, and then
/// the node.
pub(super) struct SourceNames<'a> {
    client: &'a NodeClient,
    local: Vec<NamedAuthor>,
    of_cluster: Option<Vec<NamedAuthor>>,
}

struct NamedAuthor {
    name: String,
    key: String,
}

impl<'a> SourceNames<'a> {
    pub(super) fn new(client: &'a NodeClient, keys: &Path) -> Self {
        let stored = KeyFolder::new(keys, true).stored().into_iter();
        let local = stored.map(|stored| NamedAuthor {
            key: stored.key.agent_id().to_string(),
            name: stored.key.name,
        });
        Self {
            client,
            local: local.collect(),
            of_cluster: None,
        }
    }

    /// Resolves a source name to its public key. A key is returned unchanged.
    pub(super) fn key_of(&mut self, name: &str) -> Result<String, CommandFailure> {
        if AgentId::from_hex(name).is_some() {
            return Ok(name.to_owned());
        }
        let shown = harmless(name);
        match self.keys_named(name)?.as_slice() {
            [key] => Ok(key.clone()),
            [] => {
                let known = self.of_cluster()?.iter().take(LISTED_MAX);
                let known = Vec::from_iter(known.map(|author| harmless(&author.name))).join(", ");
                let hint = if known.is_empty() { "" } else { "; there are " };
                let refusal = format!("no source is named {shown}{hint}{known}");
                Err(CommandFailure::Refused(refusal))
            }
            keys => Err(CommandFailure::Refused(format!(
                "several sources are named {shown}: give one of the keys {}",
                keys.join(", ")
            ))),
        }
    }

    /// The name of the source with this key, or the key itself if it has no unambiguous name.
    pub(super) fn name_of(&mut self, key: &str) -> Result<String, CommandFailure> {
        let named = |all: &[NamedAuthor]| Some(all.iter().find(|it| it.key == key)?.name.clone());
        let name = match named(&self.local) {
            None => named(self.of_cluster()?),
            local => local,
        };
        Ok(match name {
            Some(name)
                if AgentId::from_hex(&name).is_none() && self.keys_named(&name)? == [key] =>
            {
                name
            }
            _ => key.to_owned(),
        })
    }

    fn keys_named(&mut self, name: &str) -> Result<Vec<String>, CommandFailure> {
        let among = |all: &[NamedAuthor]| {
            let named = all.iter().filter(|it| as_read(&it.name) == as_read(name));
            Vec::from_iter(named.map(|it| it.key.clone()))
        };
        let mut keys = Vec::new();
        let mut holders = self.holders(name, None)?;
        for key in among(&self.local)
            .iter()
            .flat_map(|it| AgentId::from_hex(it))
        {
            keys.push(identity_of(self.client, key)?.to_string());
            // The list of a name's holders is limited, but it includes a key that is asked for.
            holders.extend(self.holders(name, Some(key))?);
        }
        if keys.is_empty() {
            keys = among(self.of_cluster()?);
            keys.extend(holders);
        } else if !keys.iter().any(|key| holders.contains(key)) {
            // The local key has never signed under the name, so it may be just another namesake.
            keys.extend(holders);
        }
        keys.sort();
        keys.dedup();
        Ok(keys)
    }

    /// The identities that have signed a source with this title.
    fn holders(&self, name: &str, key: Option<AgentId>) -> Result<Vec<String>, CommandFailure> {
        let IdentityLookup::Found(found) = look_up(self.client, Some(name), key)? else {
            return Ok(Vec::new());
        };
        let holders = found
            .identities
            .into_iter()
            .filter(|it| !it.names.is_empty());
        Ok(holders.map(|it| it.id).collect())
    }

    fn of_cluster(&mut self) -> Result<&[NamedAuthor], CommandFailure> {
        if self.of_cluster.is_none() {
            self.of_cluster = Some(all_authors(self.client)?);
        }
        Ok(self.of_cluster.as_deref().unwrap_or_default())
    }
}

fn all_authors(client: &NodeClient) -> Result<Vec<NamedAuthor>, CommandFailure> {
    let mut named = Vec::new();
    let mut cursor = None;
    loop {
        let mut terms = vec![("wait_ms", SURVEY_WAIT_MS.to_string())];
        terms.extend(cursor.clone().map(|cursor| ("cursor", cursor)));
        let page: AuthorList = client.get("/v1/authors", &terms)?.parsed()?;
        // The order of authors changes until the survey is complete.
        if !page.survey.complete && cursor.is_none() {
            let read = counted(page.survey.questions_checked, "question");
            tell(format_args!(
                "The node is listing the sources: {read} read."
            ));
            continue;
        }
        named.extend(page.authors.into_iter().filter_map(|author| {
            Some(NamedAuthor {
                name: author.name.or(author.source.map(|it| it.named.title))?,
                key: author.agent_id,
            })
        }));
        cursor = page.cursor;
        if cursor.is_none() {
            return Ok(named);
        }
    }
}

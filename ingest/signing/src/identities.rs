//! Asks a node which identities have a name or a key, and spells the commands that link keys.

use api_types::answer::{IdentityList, ShownIdentity};
use common::failure::CommandFailure;
use common::text::{harmless, shell_word};
use model::AgentId;
use std::path::Path;
use stemedb_client::NodeClient;

/// The route that looks up identities.
pub const IDENTITIES: &str = "/v1/identities";
/// Maximum number of namesakes for which a command is spelled.
const NAMESAKES_SHOWN_MAX: usize = 5;

/// The result of a look-up that a command can do without.
#[derive(Debug)]
pub enum IdentityLookup {
    /// The node's answer.
    Found(IdentityList),
    /// The node cannot tell, for this reason.
    Unknown(&'static str),
}

/// Looks up the identities that have `name`, and that of `key`. With neither, returns the first
/// page of all identities.
pub fn look_up(
    client: &NodeClient,
    name: Option<&str>,
    key: Option<AgentId>,
) -> Result<IdentityLookup, CommandFailure> {
    let named = name.map(|name| ("name", name.to_owned()));
    let key = key.map(|key| ("key", key.to_string()));
    let terms = Vec::from_iter(named.into_iter().chain(key));
    let reply = client.get_in_turn(IDENTITIES, &terms)?;
    Ok(match reply.status {
        403 => IdentityLookup::Unknown("the access key may not read"),
        404 => IdentityLookup::Unknown("the node runs an earlier release"),
        // No source can have a name that is not a valid title.
        400 if reply.refuses("name") => IdentityLookup::Found(IdentityList::default()),
        _ if name.is_none() => IdentityLookup::Found(reply.parsed()?),
        _ => IdentityLookup::Found(with_later_pages(client, &terms, reply.parsed()?)?),
    })
}

/// Completes `found`, the first page of the look-up that has these `terms`.
pub fn with_later_pages(
    client: &NodeClient,
    terms: &[(&str, String)],
    mut found: IdentityList,
) -> Result<IdentityList, CommandFailure> {
    while let Some(cursor) = found.cursor.take() {
        let terms = [terms, &[("cursor", cursor)]].concat();
        found.append(client.get_in_turn(IDENTITIES, &terms)?.parsed()?);
    }
    Ok(found)
}

/// The identity for which `key` signs. It is the key itself if the node knows no link, or cannot
/// tell.
pub fn identity_of(client: &NodeClient, key: AgentId) -> Result<AgentId, CommandFailure> {
    let IdentityLookup::Found(found) = look_up(client, None, Some(key))? else {
        return Ok(key);
    };
    let own = with_key(&found.identities, key);
    Ok(own.and_then(|it| AgentId::from_hex(&it.id)).unwrap_or(key))
}

/// All keys of the identity for which `key` signs, in hex.
pub fn keys_of(client: &NodeClient, key: AgentId) -> Result<Vec<String>, CommandFailure> {
    let mut keys = vec![key.to_string()];
    if let IdentityLookup::Found(found) = look_up(client, None, Some(key))? {
        let linked = with_key(&found.identities, key)
            .into_iter()
            .flat_map(|it| &it.keys);
        keys.extend(linked.map(|it| it.key.clone()));
    }
    Ok(keys)
}

/// Finds the identity that has `key`.
pub fn with_key(identities: &[ShownIdentity], key: AgentId) -> Option<&ShownIdentity> {
    let key = key.to_string();
    identities.iter().find(|it| it.state_of(&key).is_some())
}

/// Spells a `stemedb identity` command for the database behind `client`. With `keys`, it names this
/// machine's key folder too.
pub fn command(words: &[&str], client: &NodeClient, keys: Option<&Path>) -> String {
    let folder = keys.map(Path::to_string_lossy);
    let folder = folder
        .iter()
        .flat_map(|folder| ["--key-dir", folder.as_ref()]);
    let words = words.iter().copied().chain(["--url", client.url()]);
    let words = Vec::from_iter(words.chain(folder).map(shell_word));
    harmless(&format!("stemedb identity {}", words.join(" ")))
}

/// Tells how the folder `keys` gets a key of the source `name`, which is one of `identities`.
pub fn how_to_get_a_key(
    name: &str,
    identities: &[&str],
    client: &NodeClient,
    keys: &Path,
) -> String {
    const FILE: &str = "source.keys";
    let export = command(&["export", name, "--out", FILE], client, None);
    let import = command(&["import", FILE], client, Some(keys));
    let join = |id: &&str| command(&["join", name, "--identity", *id], client, Some(keys));
    let joins = Vec::from_iter(identities.iter().take(NAMESAKES_SHOWN_MAX).map(join));
    let mut text = format!(
        "  bring its key over from the machine that has it:\n    {export}    # there\n    \
         {import}    # here\n  \
         or ask that a new key may sign for it, which its key or a curator then confirms:\n    {}",
        joins.join("\n    ")
    );
    if identities.len() > 1 {
        text.push_str("\n  several sources have this name; to see them:\n    ");
        text.push_str(&command(&["whois", name], client, None));
    }
    text
}

/// Tells how to admit `key`, which has asked to join `identity`.
pub fn how_to_admit(key: AgentId, identity: &str, client: &NodeClient) -> String {
    let key = key.to_string();
    let [link, succeed] = ["link", "succeed"]
        .map(|verb| command(&[verb, &key, "--identity", identity], client, None));
    format!(
        "Where a key of that source is, or as a curator (who adds --key NAME), run one of:\n  \
         to use both keys:\n    {link}\n  to replace a key that is lost or no longer used:\n    \
         {succeed}"
    )
}

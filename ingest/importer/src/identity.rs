//! Chooses the key with which a source signs, and refuses one that would make it its own rival.
//!
//! The database decides whether a name is known, never the key folder. So a key file that an
//! earlier attempt left behind silences nothing, and a refusal creates none.

use crate::ImportContext;
use api_types::answer::{IdentityList, ShownIdentity};
use common::failure::CommandFailure;
use common::progress::SharedProgress;
use common::text::{harmless, shell_word};
use host::lock;
use model::AgentId;
use model::identities::KeyState;
use signing::identities::{
    IdentityLookup, command, how_to_admit, how_to_get_a_key, look_up, with_key,
};
use signing::key_folder::{KeyFolder, NamedKey, as_read};
use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};
use stemedb_client::NodeClient;

/// After this many look-ups of single names, all identities are fetched at once.
const SINGLE_LOOKUPS_MAX: usize = 16;

/// How an import treats a source whose name the database knows under another key.
#[derive(Clone, Debug, Default, clap::Args)]
pub struct IdentityChoice {
    /// Imports as a separate source, even if another key already uses its name. It is not in the
    /// help, since the refusal names it beside the better ways on.
    #[arg(long, hide = true)]
    pub namesake: bool,
    /// The look-ups so far, which clones share.
    #[arg(skip)]
    known: Arc<Mutex<KnownNames>>,
}

/// The key that signs for a source.
#[derive(Clone, Debug)]
pub(crate) struct SourceKey {
    pub(crate) key: Arc<NamedKey>,
    /// The identity for which the key signs.
    pub(crate) identity: AgentId,
    /// Whether the identity has further keys.
    pub(crate) has_other_keys: bool,
    /// False only if the identity certainly has no stored claims.
    pub(crate) has_past: bool,
    /// Whether an erased import may have been that of this source, under an earlier key.
    pub(crate) may_have_erased_import: bool,
}

/// Returns the key of the source `name`, and creates it if the source is new.
///
/// # Errors
///
/// [`CommandFailure::Refused`], with the ways on, if other identities have the name and the key's
/// does not, if the key waits to be admitted to an identity, or if it is retired or revoked.
pub(crate) fn source_key(
    client: &NodeClient,
    keys: &mut KeyFolder,
    name: &str,
    choice: &IdentityChoice,
    progress: &SharedProgress,
) -> Result<SourceKey, CommandFailure> {
    let CheckedName {
        own,
        may_have_erased_import,
    } = choice.check(client, keys, name, progress)?;
    let identity = own.as_ref().and_then(|own| AgentId::from_hex(&own.id));
    let key = keys.key_of(name)?;
    Ok(SourceKey {
        identity: identity.unwrap_or_else(|| key.agent_id()),
        has_other_keys: own.is_some_and(|own| own.keys.len() > 1),
        has_past: !keys.is_new(key.agent_id()),
        may_have_erased_import,
        key,
    })
}

/// The node's findings on a source name that the key folder may use.
struct CheckedName {
    /// The identity of the folder's key for the name.
    own: Option<ShownIdentity>,
    may_have_erased_import: bool,
}

impl IdentityChoice {
    /// Checks that the key folder may sign for the sources `names`, and creates no key.
    ///
    /// # Errors
    ///
    /// [`CommandFailure::Refused`], with the ways on, for the first source that fails the check.
    pub fn check_all<'a>(
        &self,
        context: ImportContext<'_>,
        names: impl IntoIterator<Item = &'a str>,
    ) -> Result<(), CommandFailure> {
        let mut keys = KeyFolder::new(context.keys, true);
        let mut names = names.into_iter();
        names.try_for_each(|name| {
            self.check(context.client, &mut keys, name, context.progress)
                .map(drop)
        })
    }

    fn check(
        &self,
        client: &NodeClient,
        keys: &mut KeyFolder,
        name: &str,
        progress: &SharedProgress,
    ) -> Result<CheckedName, CommandFailure> {
        let key = keys.existing(name)?.map(|key| key.agent_id());
        let found = lock(&self.known).about(client, name, key, progress)?;
        let own = key.and_then(|key| with_key(&found.identities, key));
        let refusal = NameRefusal {
            client,
            keys,
            name,
            found: &found,
        };
        if let Some((key, own)) = key.zip(own)
            && let Some(state) = own.state_of(&key.to_string())
            && state != KeyState::Active.as_str()
        {
            return Err(refusal.of_ended_key(own, state));
        }
        if let Some((key, asked)) = key.zip(found.requests.first())
            && !self.namesake
            && stands_alone(&found, key)
        {
            return Err(refusal.of_waiting_key(key, asked));
        }
        let has_name = own.is_some_and(|own| !own.names.is_empty());
        if !has_name && !self.namesake && refusal.holders().next().is_some() {
            return Err(refusal.of_unknown_key());
        }
        Ok(CheckedName {
            own: own.cloned(),
            may_have_erased_import: found.may_have_erased_import,
        })
    }
}

/// Whether `key` is linked with no other key.
fn stands_alone(found: &IdentityList, key: AgentId) -> bool {
    with_key(&found.identities, key).is_none_or(|own| own.keys.len() == 1)
}

/// The state of the look-ups of one command.
#[derive(Debug, Default)]
struct KnownNames {
    single_lookups: usize,
    /// All identities, if they have been fetched.
    all: Option<AllIdentities>,
    /// Why the node cannot look up names, once it has said so.
    obstacle: Option<&'static str>,
    has_warned: bool,
}

#[derive(Debug, Default)]
struct AllIdentities {
    by_name: BTreeMap<String, Vec<Arc<ShownIdentity>>>,
    by_key: BTreeMap<String, Arc<ShownIdentity>>,
}

impl KnownNames {
    /// The identities that have `name`, and that of `key`, each with no other name. Warns once if a
    /// new key's name cannot be checked in full.
    fn about(
        &mut self,
        client: &NodeClient,
        name: &str,
        key: Option<AgentId>,
        progress: &SharedProgress,
    ) -> Result<IdentityList, CommandFailure> {
        if let Some(all) = &self.all {
            let found = all.about(name, key);
            // The list has no requests to join, so ask about a key that has a namesake.
            let may_wait = |key: AgentId| {
                let is_other = |it: &ShownIdentity| it.id != key.to_string();
                stands_alone(&found, key) && found.identities.iter().any(is_other)
            };
            if !key.is_some_and(may_wait) {
                return Ok(found);
            }
        }
        let found = match self.obstacle {
            Some(why) => IdentityLookup::Unknown(why),
            None => look_up(client, Some(name), key)?,
        };
        let found = match found {
            IdentityLookup::Found(found) => found,
            IdentityLookup::Unknown(why) => {
                self.obstacle = Some(why);
                IdentityList::default()
            }
        };
        let hidden = "the access key may read only some sources";
        let unchecked = self.obstacle.or(found.names_hidden.then_some(hidden));
        if let Some(why) = unchecked.filter(|_| key.is_none() && !self.has_warned) {
            self.has_warned = true;
            let name = harmless(name);
            progress.warn(&format!(
                "this machine has no key for {name}, and another key may already use the name: \
                 {why}"
            ));
        }
        self.single_lookups += 1;
        if self.single_lookups == SINGLE_LOOKUPS_MAX
            && unchecked.is_none()
            && let IdentityLookup::Found(all) = look_up(client, None, None)?
        {
            self.all = all.complete.then(|| AllIdentities::of(all.identities));
        }
        Ok(found)
    }
}

impl AllIdentities {
    fn of(identities: Vec<ShownIdentity>) -> Self {
        let mut all = Self::default();
        for mut identity in identities {
            let names = std::mem::take(&mut identity.names);
            let identity = Arc::new(identity);
            for name in names {
                let named = all.by_name.entry(as_read(&name)).or_default();
                named.push(Arc::clone(&identity));
            }
            for key in &identity.keys {
                all.by_key.insert(key.key.clone(), Arc::clone(&identity));
            }
        }
        all
    }

    /// Answers as the node does for one name and key.
    fn about(&self, name: &str, key: Option<AgentId>) -> IdentityList {
        let own = key.and_then(|key| self.by_key.get(&key.to_string()));
        let own = own.map(|own| (&own.id, ShownIdentity::clone(own)));
        let mut by_id = BTreeMap::from_iter(own);
        for named in self.by_name.get(&as_read(name)).into_iter().flatten() {
            let mut identity = ShownIdentity::clone(named);
            identity.names.push(name.to_owned());
            by_id.insert(&named.id, identity);
        }
        IdentityList {
            identities: by_id.into_values().collect(),
            ..IdentityList::default()
        }
    }
}

/// Words the refusal of a source's key, with a command for each way on.
struct NameRefusal<'a> {
    client: &'a NodeClient,
    keys: &'a KeyFolder,
    name: &'a str,
    found: &'a IdentityList,
}

impl NameRefusal<'_> {
    /// The identities that have the name.
    fn holders(&self) -> impl Iterator<Item = &ShownIdentity> {
        (self.found.identities.iter()).filter(|it| !it.names.is_empty())
    }

    /// For a key that has `asked` to join an identity, and is not admitted yet or any more.
    fn of_waiting_key(&self, key: AgentId, asked: &str) -> CommandFailure {
        let id = key.to_string();
        let unlink = ["unlink", &id, "--identity", asked, "--key", self.name];
        CommandFailure::Refused(format!(
            "this machine's key for {} has asked to join another source, and is not admitted, or \
             no longer. So nothing of that source is imported: it would become its own rival.\n\
             {}\n\
             If it is a different source:\n  take the request back:\n    {}\n  \
             or import it separately for now:\n    {} --namesake",
            harmless(self.name),
            how_to_admit(key, asked, self.client),
            command(&unlink, self.client, Some(self.keys.path())),
            spelled(&typed_words())
        ))
    }

    fn of_unknown_key(&self) -> CommandFailure {
        let name = harmless(self.name);
        let holders = Vec::from_iter(self.holders().map(|holder| holder.id.as_str()));
        let typed = typed_words();
        CommandFailure::Refused(format!(
            "the source {name} is known under a key that this machine does not have, so nothing \
             of it is imported: with a new key, it would become its own rival.\n\
             If it is the same source, do one of these, and then run this command again:\n{}\n\
             If it is a different source:\n  {}\n  \
             or keep the name, and be shown with an id beside it:\n    {} --namesake",
            how_to_get_a_key(self.name, &holders, self.client, self.keys.path()),
            self.rename(&typed),
            spelled(&typed)
        ))
    }

    fn of_ended_key(&self, own: &ShownIdentity, state: &str) -> CommandFailure {
        let stored = self.keys.stored();
        let is_it = |key: &NamedKey| as_read(&key.name) == as_read(self.name);
        let file = stored.iter().find(|it| is_it(&it.key));
        let file = file.map_or(self.keys.path(), |it| &it.path);
        CommandFailure::Refused(format!(
            "this machine's key for {} is {}, so nothing of that source is imported.\n\
             Delete the file {}, and do one of these:\n{}",
            harmless(self.name),
            harmless(state),
            file.display(),
            how_to_get_a_key(self.name, &[own.id.as_str()], self.client, self.keys.path())
        ))
    }

    /// Repeats the `typed` command under another name, if it has the name in `--source`.
    fn rename(&self, typed: &[String]) -> String {
        let mut words = typed.to_vec();
        let flag = typed.iter().position(|word| word == "--source");
        let Some(name) = flag.and_then(|place| words.get_mut(place + 1)) else {
            return "give it another name: with --source, or in its file, mapping or merge plan"
                .to_owned();
        };
        name.push_str(" 2");
        format!("give it another name:\n    {}", spelled(&words))
    }
}

/// The words of this program's command line, without its name.
fn typed_words() -> Vec<String> {
    let words = std::env::args_os().skip(1);
    Vec::from_iter(words.map(|word| word.to_string_lossy().into_owned()))
}

/// Spells a command line so that a shell reads the same words.
fn spelled(words: &[String]) -> String {
    let words = Vec::from_iter(words.iter().map(String::as_str).map(shell_word));
    harmless(&format!("stemedb {}", words.join(" ")))
}

#[test]
fn the_list_of_all_identities_answers_like_a_single_look_up() {
    let [first, second, other] = [1, 2, 3].map(|byte| AgentId([byte; 32]));
    let identity = |keys: &[AgentId], names: &[&str]| {
        let state = |key: &AgentId| serde_json::json!({"key": key.to_string(), "state": "active"});
        let id = keys.first().map(ToString::to_string);
        let keys = Vec::from_iter(keys.iter().map(state));
        let shown = serde_json::json!({"id": id, "names": names, "keys": keys});
        serde_json::from_value::<ShownIdentity>(shown).unwrap()
    };
    let all = AllIdentities::of(vec![
        identity(&[first, second], &["The Shop", "the  shop"]),
        identity(&[other], &["Other"]),
    ]);
    let about = |name, key| {
        let found = all.about(name, key).identities;
        Vec::from_iter(found.into_iter().map(|it| (it.id, it.names.len())))
    };
    let [first_id, other_id] = [first, other].map(|key| key.to_string());
    assert_eq!(about("THE SHOP", Some(second)), [(first_id.clone(), 1)]);
    assert_eq!(
        about("the shop", Some(other)),
        [(first_id, 1), (other_id, 0)]
    );
    assert!(about("New", None).is_empty());
}

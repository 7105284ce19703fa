//! A node's copy of the cluster's keys, and the lookup of a request's key.

use api_types::access::{
    AccessToken, ClientKey, KeyId, KeyLimits, KeyScope, MachineToken, SubjectScope,
};
use model::{AgentId, SharedMap};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// The key name shown for an operator on the node's own machine.
const MACHINE: &str = "(this machine)";

/// All access keys of the cluster, including expired and revoked ones.
#[derive(Clone, Debug, Default)]
pub struct KeyRing {
    keys: BTreeMap<KeyId, HeldKey>,
    /// The id of the key family that each enrolled agent belongs to.
    enrolled: SharedMap<AgentId, [u8; 8]>,
    machine: Option<MachineToken>,
}

#[derive(Clone, Debug)]
struct HeldKey {
    hash: blake3::Hash,
    /// Whether the key was issued by a login, whose holder can log in again.
    is_persons: bool,
    ends_at: Option<u64>,
    grant: Arc<KeyGrant>,
}

/// The rights and limits of a key.
#[derive(Debug)]
pub(super) struct KeyGrant {
    pub(super) id: KeyId,
    /// The id shared by a key and its rotated successors, which share enrolled agents and limits.
    pub(super) family: KeyId,
    pub(super) name: String,
    pub(super) read: SubjectScope,
    pub(super) write: SubjectScope,
    /// The agents whose records the key may send; `None` allows all agents.
    pub(super) signers: Option<KeySigners>,
    scopes: BTreeSet<KeyScope>,
    pub(super) limits: KeyLimits,
}

/// The agents whose records a key may send.
#[derive(Debug, Default)]
pub(super) struct KeySigners {
    pub(super) named: BTreeSet<AgentId>,
    /// How many agents the key may enrol, besides the named ones.
    pub(super) enrols: u32,
}

/// The rights of a request.
#[derive(Clone, Debug)]
pub struct Access(Holder);

#[derive(Clone, Debug)]
enum Holder {
    /// Anybody, in a cluster without keys.
    Anybody,
    /// An operator on the machine of the node.
    Machine,
    /// A client with a key.
    Key(Arc<KeyGrant>),
}

/// Why a request failed authentication.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum AccessDenied {
    /// The request has no access key.
    #[error("this cluster requires an access key: send `Authorization: Bearer …`")]
    Missing,
    /// The key is not known. Ask an operator for another one.
    #[error("there is no such key")]
    Unknown,
    /// The key has expired or was revoked. Ask an operator for another one.
    #[error("the key has expired, or was revoked")]
    Ended,
    /// The key lost a right or got a lower limit during the request. Retry.
    #[error("keys: the key's rights or limits were reduced during the request; send it again")]
    Narrowed,
    /// The node has not received the cluster's keys yet. Retry, or ask another node.
    #[error(
        "keys: this node has not received the cluster's keys yet; ask another node, or send the \
         request from the node's machine"
    )]
    Unconfirmed,
    /// The login token was refused. Get another one from the issuer.
    #[error("the token is not accepted: {0}")]
    NotVouched(&'static str),
}

impl KeyRing {
    /// Builds a ring from the cluster's keys and this machine's token.
    pub fn new<'a>(
        keys: impl IntoIterator<Item = &'a ClientKey>,
        machine: Option<MachineToken>,
    ) -> Self {
        let held = |key: &ClientKey| {
            let id = KeyId::parse(&key.id)?;
            let scopes: BTreeSet<_> = key
                .scopes
                .iter()
                .filter_map(|scope| KeyScope::parse(scope))
                .collect();
            let hash = blake3::Hash::from_hex(&key.hash).ok()?;
            let ids = (id, key.family()?);
            let grant = KeyGrant::new(ids, key.name.clone(), scopes, key.limits).into();
            // A revoked key is invalid regardless of this node's clock.
            let ends_at = key.revoked_at.map(|_| 0).or(key.expires_at);
            Some((
                id,
                HeldKey {
                    hash,
                    is_persons: key.person.is_some(),
                    ends_at,
                    grant,
                },
            ))
        };
        Self {
            keys: keys.into_iter().filter_map(held).collect(),
            enrolled: SharedMap::default(),
            machine,
        }
    }

    /// Sets the enrolled agents, each with its key family.
    #[must_use]
    pub fn with_enrolled(self, enrolled: SharedMap<AgentId, [u8; 8]>) -> Self {
        Self { enrolled, ..self }
    }

    /// Returns the key family that an agent is enrolled in, if that family is still active.
    pub fn key_of(&self, agent: &AgentId, now_ms: u64) -> Option<KeyId> {
        let family = KeyId(*self.enrolled.get(agent)?);
        self.has(family, now_ms).then_some(family)
    }

    /// Whether a family has a valid key. Expired login keys count too, so that people keep their
    /// agents between logins.
    pub fn has(&self, family: KeyId, now_ms: u64) -> bool {
        let mut keys = self.keys.values();
        keys.any(|key| key.grant.family == family && (key.is_persons || key.lasts(now_ms)))
    }

    /// Whether requests need no key. Even an expired or revoked key keeps the cluster closed.
    pub fn is_open(&self) -> bool {
        self.keys.is_empty()
    }

    /// Authenticates a request's token at `now_ms`, and returns its rights.
    ///
    /// # Errors
    ///
    /// [`AccessDenied`] if a key is required and the token is missing, unknown, expired or revoked.
    pub fn admit(&self, token: Option<&str>, now_ms: u64) -> Result<Access, AccessDenied> {
        let token = token.map(|text| AccessToken::parse(text).ok_or(AccessDenied::Unknown));
        let holder = match token {
            Some(Ok(AccessToken::Machine(secret)))
                if self.machine.as_ref().is_some_and(|own| own.is(&secret)) =>
            {
                Holder::Machine
            }
            // Ignore the token: it may be meant for another service behind the same proxy.
            _ if self.is_open() => Holder::Anybody,
            None => return Err(AccessDenied::Missing),
            Some(Err(denied)) => return Err(denied),
            Some(Ok(AccessToken::Machine(_))) => return Err(AccessDenied::Unknown),
            Some(Ok(AccessToken::Key(id, secret))) => {
                let known = self.keys.get(&id);
                // Hashes are compared in constant time.
                let key = known
                    .filter(|key| key.hash == blake3::hash(&secret))
                    .ok_or(AccessDenied::Unknown)?;
                if !key.lasts(now_ms) {
                    return Err(AccessDenied::Ended);
                }
                Holder::Key(Arc::clone(&key.grant))
            }
        };
        Ok(Access(holder))
    }

    /// Checks that access that was granted earlier is still valid, with no fewer rights and no
    /// lower limits.
    pub(crate) fn readmit(&self, access: &Access, now_ms: u64) -> Result<(), AccessDenied> {
        match &access.0 {
            Holder::Anybody if !self.is_open() => Err(AccessDenied::Missing),
            Holder::Anybody | Holder::Machine => Ok(()),
            Holder::Key(grant) => match self.keys.get(&grant.id).filter(|key| key.lasts(now_ms)) {
                Some(key) if key.grant.covers(grant) => Ok(()),
                Some(_) => Err(AccessDenied::Narrowed),
                None => Err(AccessDenied::Ended),
            },
        }
    }
}

impl HeldKey {
    fn lasts(&self, now_ms: u64) -> bool {
        self.ends_at.is_none_or(|end| now_ms < end)
    }
}

impl KeyGrant {
    fn new(
        (id, family): (KeyId, KeyId),
        name: String,
        scopes: BTreeSet<KeyScope>,
        limits: KeyLimits,
    ) -> Self {
        let is_root = scopes.contains(&KeyScope::Root);
        #[expect(
            clippy::wildcard_enum_match_arm,
            reason = "two of the scopes have a prefix, and each is looked for by itself"
        )]
        let parts = |is_write: bool| {
            let prefixes = scopes.iter().filter_map(|scope| match scope {
                KeyScope::Read(prefix) if !is_write => Some(prefix),
                KeyScope::Write(prefix) if is_write => Some(prefix),
                _ => None,
            });
            if is_root {
                SubjectScope::Every
            } else {
                SubjectScope::of(prefixes)
            }
        };
        let mut signers = None::<KeySigners>;
        for scope in &scopes {
            match scope {
                KeyScope::Sign(agent) => {
                    signers.get_or_insert_default().named.insert(*agent);
                }
                KeyScope::Enrol(number) => signers.get_or_insert_default().enrols += number,
                KeyScope::Read(_)
                | KeyScope::Write(_)
                | KeyScope::Feed
                | KeyScope::Export
                | KeyScope::Audit
                | KeyScope::Metrics
                | KeyScope::Operate
                | KeyScope::Root => {}
            }
        }
        Self {
            signers,
            read: parts(false),
            write: parts(true),
            id,
            family,
            name,
            scopes,
            limits,
        }
    }

    /// Whether this grant allows everything that an earlier grant of the same key did.
    fn covers(&self, earlier: &Self) -> bool {
        if std::ptr::eq(self, earlier) {
            return true;
        }
        let allows = |scope: &KeyScope| match scope {
            KeyScope::Read(prefix) => self.read.includes(&SubjectScope::of([prefix])),
            KeyScope::Write(prefix) => self.write.includes(&SubjectScope::of([prefix])),
            KeyScope::Sign(_) | KeyScope::Enrol(_) => true, // restrictions, checked below
            KeyScope::Feed
            | KeyScope::Export
            | KeyScope::Audit
            | KeyScope::Metrics
            | KeyScope::Operate
            | KeyScope::Root => {
                self.scopes.contains(scope) || self.scopes.contains(&KeyScope::Root)
            }
        };
        let has_signers = self.signers.as_ref().is_none_or(|own| {
            earlier.signers.as_ref().is_some_and(|earlier| {
                own.named.is_superset(&earlier.named) && own.enrols >= earlier.enrols
            })
        });
        has_signers && earlier.scopes.iter().all(allows) && self.limits.covers(earlier.limits)
    }
}

impl Access {
    /// The rights and limits of the request's key, if it has one.
    pub(super) fn grant(&self) -> Option<&KeyGrant> {
        match &self.0 {
            Holder::Anybody | Holder::Machine => None,
            Holder::Key(grant) => Some(grant),
        }
    }

    /// The name of the key, if there is one.
    pub(crate) fn key_name(&self) -> Option<String> {
        match &self.0 {
            Holder::Anybody => None,
            Holder::Machine => Some(MACHINE.to_owned()),
            Holder::Key(grant) => Some(grant.name.clone()),
        }
    }

    /// The key's family, name and limits, for metering; `None` without a key.
    pub(crate) fn quota(&self) -> Option<(KeyId, &str, &KeyLimits)> {
        let grant = self.grant()?;
        Some((grant.family, &grant.name, &grant.limits))
    }

    /// Whether this is anonymous access to a cluster without keys.
    pub(crate) fn is_anybody(&self) -> bool {
        matches!(self.0, Holder::Anybody)
    }

    /// Whether the request has a right that does not depend on subjects, such as `export`.
    pub(super) fn has(&self, right: &KeyScope) -> bool {
        match &self.0 {
            // The first key must be created on the node's own machine.
            Holder::Anybody => *right != KeyScope::Root,
            Holder::Machine => true,
            Holder::Key(grant) => {
                let implied =
                    *right == KeyScope::Metrics && grant.scopes.contains(&KeyScope::Operate);
                implied || grant.scopes.contains(&KeyScope::Root) || grant.scopes.contains(right)
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use api_types::access::NewKey;

    const SECRET: [u8; 32] = [5; 32];

    fn key(id: u8, scopes: &[&str], expires_at: Option<u64>) -> (ClientKey, String) {
        let new = NewKey {
            name: format!("key {id}"),
            scopes: scopes
                .iter()
                .map(|text| KeyScope::parse(text).unwrap())
                .collect(),
            limits: KeyLimits::default(),
            family: None,
            person: None,
            expires_at,
        };
        let (key, issued) = ClientKey::issue(new, (KeyId([id; 8]), SECRET), 0);
        (key, issued.token)
    }

    #[test]
    fn a_cluster_is_open_until_there_is_a_key_and_never_again() {
        let open = KeyRing::default();
        assert!(open.admit(None, 0).is_ok() && open.admit(Some("Basic"), 0).is_ok());
        let anybody = open.admit(None, 0).unwrap();
        assert!(anybody.has(&KeyScope::Operate) && !anybody.has(&KeyScope::Root));
        let (mut root, token) = key(1, &["root"], None);
        let closed = KeyRing::new([&root], None);
        assert_eq!(closed.admit(None, 0).err(), Some(AccessDenied::Missing));
        assert_eq!(closed.readmit(&anybody, 0), Err(AccessDenied::Missing));
        assert!(closed.admit(Some(&token), 0).unwrap().has(&KeyScope::Root));
        root.revoked_at = Some(5);
        let revoked = KeyRing::new([&root], None);
        assert_eq!(
            revoked.admit(Some(&token), 4).err(),
            Some(AccessDenied::Ended),
            "also where the clock is behind"
        );
        assert_eq!(revoked.admit(None, 5).err(), Some(AccessDenied::Missing));
    }

    #[test]
    fn a_key_is_known_by_its_secret_and_grants_its_scopes() {
        let (one, token) = key(1, &["read a", "operate"], Some(10));
        let (other, _) = key(2, &["write *", "feed"], None);
        let ring = KeyRing::new([&one, &other], Some(MachineToken::new(&[9; 32])));
        let access = ring.admit(Some(&token), 9).unwrap();
        assert!(access.has(&KeyScope::Operate) && access.has(&KeyScope::Metrics));
        assert!(!access.has(&KeyScope::Feed) && !access.has(&KeyScope::Root));
        assert!(access.grant().unwrap().write.is_empty());
        assert_eq!(ring.readmit(&access, 9), Ok(()));
        assert_eq!(ring.readmit(&access, 10), Err(AccessDenied::Ended));
        let wrong = AccessToken::Key(KeyId([1; 8]), [6; 32]).print();
        assert_eq!(
            ring.admit(Some(&wrong), 0).err(),
            Some(AccessDenied::Unknown)
        );
        let machine = |byte| AccessToken::Machine([byte; 32]).print();
        assert!(
            ring.admit(Some(&machine(9)), 0)
                .unwrap()
                .has(&KeyScope::Root)
        );
        assert_eq!(
            ring.admit(Some(&machine(8)), 0).err(),
            Some(AccessDenied::Unknown)
        );
    }

    #[test]
    fn a_stream_outlasts_a_change_of_its_key_only_if_it_loses_nothing() {
        let outlasts = |scopes: &[&str], requests| {
            let (mut before, token) = key(1, &["read a/b", "write a", "feed", "enrol 2"], None);
            before.limits.requests = Some(10);
            let access = KeyRing::new([&before], None).admit(Some(&token), 0);
            let (mut after, _) = key(1, scopes, None);
            after.limits.requests = requests;
            KeyRing::new([&after], None)
                .readmit(&access.unwrap(), 0)
                .is_ok()
        };
        let same = ["read a/b", "write a", "feed", "enrol 2"];
        assert!(outlasts(&same, Some(10)) && outlasts(&same, Some(11)) && outlasts(&same, None));
        assert!(outlasts(&["read a", "write *", "feed"], None) && outlasts(&["root"], None));
        assert!(!outlasts(&same, Some(9)));
        for (position, less) in ["read a/b/c", "write b", "export", "enrol 1"]
            .iter()
            .enumerate()
        {
            let mut scopes = same;
            scopes[position] = less;
            assert!(!outlasts(&scopes, Some(10)), "{less}");
        }
    }

    #[test]
    fn a_scope_of_a_later_release_allows_nothing() {
        let (mut one, token) = key(1, &["feed"], None);
        one.scopes.push("teleport *".to_owned());
        let access = KeyRing::new([&one], None).admit(Some(&token), 0).unwrap();
        assert!(access.has(&KeyScope::Feed) && !access.has(&KeyScope::Export));
    }
}

//! Access keys. They are stored as control-plane entries, so every node knows them.

use crate::access::ClientAccess;
use crate::access::key_files::not_added;
use crate::consensus::entries::EntryChange;
use ::cluster::Millis;
use ::cluster::control::{ControlState, ENROLMENT_ENTRIES, NEW_ENTRIES_BYTES_MAX};
use api::access::KeyRing;
use api::database::ChangeError;
use api_types::access::{ClientKey, IssuedKey, JOB_NAME, KeyId, KeyScope, MachineToken, NewKey};
use api_types::admin::OperatorRuling;
use host::lock;
use model::Stamp;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex};

/// Name prefix of the control-plane entries that hold access keys.
pub(crate) const ENTRIES: &str = "key/";
/// After this long without contact with a leader, a node may have missed key revocations.
const SILENCE_MAX: Millis = Millis(60_000);
/// How long an expired or revoked key is kept. One key always remains, since a cluster without keys
/// is open.
const FORGOTTEN_AFTER_MS: u64 = 30 * 24 * 3_600_000;
/// Once the control plane's entries are this large, ended keys are not kept, except for logins.
const SHORT_OF_ROOM_BYTES: usize = NEW_ENTRIES_BYTES_MAX / 5 * 4;
/// Maximum login keys per person, one for each machine. The oldest are deleted first.
const LOGINS_MAX: usize = 8;
/// Maximum login keys per job. A job's runs share one token subject and may overlap.
const JOB_LOGINS_MAX: usize = 32;

/// This node's copy of the access keys.
#[derive(Debug)]
pub(super) struct ClientKeys {
    machine: MachineToken,
    /// Keys read from the key files in the settings.
    pub(super) of_files: Vec<ClientKey>,
    known: Mutex<KnownKeys>,
}

#[derive(Debug, Default)]
struct KnownKeys {
    /// The control-plane entries from which the key ring was last built, to detect changes.
    entries: Vec<(String, Vec<u8>)>,
    /// The number of rulings when the ring's enrolments were last set.
    rulings: usize,
    ring: Arc<KeyRing>,
}

impl ClientKeys {
    pub(super) fn new(machine: MachineToken, of_files: Vec<ClientKey>) -> Self {
        let ring = KeyRing::new(&of_files, Some(machine.clone()));
        Self {
            machine,
            of_files,
            known: Mutex::new(KnownKeys {
                entries: Vec::new(),
                rulings: 0,
                ring: Arc::new(ring),
            }),
        }
    }

    /// Rebuilds the key ring if the keys or enrolments in `state` have changed.
    pub(super) fn learn(&self, state: &ControlState) {
        let mut known = lock(&self.known);
        let entries = || (state.entries(ENTRIES)).chain(state.entries(ENROLMENT_ENTRIES));
        let owned = |(name, value): (&str, &[u8])| (name.to_owned(), value.to_vec());
        let seen = known.entries.iter();
        let seen = seen.map(|(name, value)| (name.as_str(), value.as_slice()));
        let rulings = state.rulings(Stamp::MAX).len();
        let ring = if !seen.eq(entries()) {
            known.entries = entries().map(owned).collect();
            let mut keys = keys(state);
            let coming = not_added(&self.of_files, state);
            keys.extend((coming.filter(|key| state.entry(&entry(&key.id)).is_none())).cloned());
            KeyRing::new(&keys, Some(self.machine.clone()))
        } else if rulings != known.rulings {
            KeyRing::clone(&known.ring)
        } else {
            return;
        };
        known.rulings = rulings;
        known.ring = Arc::new(ring.with_enrolled(state.enrolments().by_agent().clone()));
    }
}

/// Warns at the start if the cluster has no keys, so that every client may do everything.
pub(crate) async fn warn_if_open(this: Arc<ClientAccess>) {
    this.node.first_table().await;
    if this.key_ring().is_open() {
        tracing::warn!(
            "this node listens beyond its own machine, and the cluster has no access keys: any \
             client that reaches it may read, write and erase everything; `stemedb key add` \
             makes the first one"
        );
    }
}

/// All keys, ascending by id. A key that a node cannot decode allows nothing on that node.
fn keys(state: &ControlState) -> Vec<ClientKey> {
    let read = |(name, value): (&str, &[u8])| {
        let key = serde_json::from_slice(value);
        let key =
            key.inspect_err(|error| tracing::warn!(name, %error, "cannot decode an access key"));
        key.ok()
    };
    state.entries(ENTRIES).filter_map(read).collect()
}

/// Revokes those keys among `entries` that are revoked among the `earlier` ones. A node that was
/// put back from an older copy of its data folder has forgotten that.
pub(crate) fn keep_revocations(
    entries: &mut BTreeMap<String, Vec<u8>>,
    earlier: &BTreeMap<String, Vec<u8>>,
) {
    let is_revoked = |value: &[u8]| {
        serde_json::from_slice(value).is_ok_and(|key: ClientKey| key.revoked_at.is_some())
    };
    for (name, before) in earlier.iter().filter(|(name, _)| name.starts_with(ENTRIES)) {
        if let Some(now) = entries.get_mut(name).filter(|now| *now != before)
            && is_revoked(before)
            && !is_revoked(now)
        {
            now.clone_from(before);
        }
    }
}

fn entry(id: &str) -> String {
    format!("{ENTRIES}{id}")
}

impl ClientAccess {
    /// Returns the key ring against which requests are authenticated.
    pub(crate) fn key_ring(&self) -> Arc<KeyRing> {
        Arc::clone(&lock(&self.state.keys.known).ring)
    }

    /// Whether this node has heard from a leader recently enough to know of key revocations.
    pub(crate) fn hears_of_keys(&self) -> bool {
        let current = self.consensus.leader_contact.current_at();
        self.node.now() < current + SILENCE_MAX
    }

    /// Returns all access keys of the cluster, in ascending order of id.
    pub(crate) fn client_keys(&self) -> Vec<ClientKey> {
        keys(&self.node.control_state())
    }

    /// Creates an access key with the given id and secret, which must be random. The first key of
    /// an empty cluster (`is_empty`) also turns off open tiers.
    ///
    /// # Errors
    ///
    /// [`ChangeError`] if the id is taken or the control plane does not commit the change.
    pub(crate) async fn issue_key(
        &self,
        new: NewKey,
        secret: (KeyId, [u8; 32]),
        is_empty: bool,
    ) -> Result<IssuedKey, ChangeError> {
        self.forget_old_keys(new.person.is_some().then_some(new.family).flatten())
            .await?;
        // An operator who starts with keys can assign tiers to agents before any claim exists.
        let is_founded_with_keys = self.key_ring().is_open() && is_empty;
        let (key, issued) = ClientKey::issue(new, secret, self.node.clock.wall_ms());
        match self.add_key(&key).await? {
            EntryChange::Made if is_founded_with_keys => {
                self.consensus
                    .rule(OperatorRuling::OpenTiers(false))
                    .await?;
                Ok(issued)
            }
            EntryChange::Made => Ok(issued),
            EntryChange::Overtaken => Err(ChangeError::Refused(
                "a key with that id already exists".to_owned(),
            )),
        }
    }

    /// Adds a key, unless there is one with its id.
    pub(super) async fn add_key(&self, key: &ClientKey) -> Result<EntryChange, ChangeError> {
        let value = Some(encode(key)?);
        self.consensus.set_entry(entry(&key.id), None, value).await
    }

    /// Makes a key expire no later than `at`, or revokes it now if `at` is `None`. Returns the
    /// updated key, or `None` if the id is unknown.
    ///
    /// # Errors
    ///
    /// [`ChangeError`] if the control plane does not commit the change.
    pub(crate) async fn end_key(
        &self,
        id: KeyId,
        at: Option<u64>,
    ) -> Result<Option<ClientKey>, ChangeError> {
        let now = self.node.clock.wall_ms();
        let end = move |key: &mut ClientKey| match at {
            Some(at) => key.expires_at = Some(key.expires_at.map_or(at, |end| end.min(at))),
            None => drop(key.revoked_at.get_or_insert(now)),
        };
        self.change_key(id, end).await
    }

    /// Applies `change` to a key, retrying after a concurrent update. Returns the updated key, or
    /// `None` if the id is unknown.
    ///
    /// # Errors
    ///
    /// [`ChangeError`] if the control plane does not commit the change.
    pub(crate) async fn change_key(
        &self,
        id: KeyId,
        change: impl Fn(&mut ClientKey) + Send,
    ) -> Result<Option<ClientKey>, ChangeError> {
        let name = entry(&id.to_string());
        let id = id.to_string();
        loop {
            let state = self.node.control_state();
            let before = state.entry(&name).map(<[u8]>::to_vec);
            let Some(mut key) = keys(&state).into_iter().find(|key| key.id == id) else {
                return Ok(None);
            };
            change(&mut key);
            let changed = self
                .consensus
                .set_entry(name.clone(), before, Some(encode(&key)?));
            if changed.await? == EntryChange::Made {
                return Ok(Some(key));
            }
        }
    }

    /// Deletes obsolete keys with their enrolments and storage counts. `person` is the key family
    /// that is about to get a new login key, if any.
    async fn forget_old_keys(&self, person: Option<KeyId>) -> Result<(), ChangeError> {
        let state = self.node.control_state();
        let now = self.node.clock.wall_ms();
        let is_short = state.entries_bytes() >= SHORT_OF_ROOM_BYTES;
        for key in needless(&keys(&state), person, now, is_short) {
            let name = entry(&key.id);
            let before = state.entry(&name).map(<[u8]>::to_vec);
            self.consensus.set_entry(name, before, None).await?;
        }
        let state = self.node.control_state();
        let families: BTreeSet<_> = keys(&state).iter().map(ClientKey::family).collect();
        self.forget_storage(&families).await;
        self.forget_enrolments(&state, &families).await
    }
}

/// Returns the keys that can be deleted. `person` is the key family that is about to get a new
/// login key, if any. `is_short` says that room is short.
fn needless(
    keys: &[ClientKey],
    person: Option<KeyId>,
    now: u64,
    is_short: bool,
) -> Vec<&ClientKey> {
    // All nodes spare the same key, so concurrent deletions leave one: the first that is not a
    // login key, if there is such a key.
    let stays = keys.iter().min_by_key(|key| key.person.is_some());
    let is_needless = |key: &&ClientKey| {
        let end = key.ends_at();
        // People log in every day. Their newest key is kept, to preserve their enrolments.
        let newer = keys.iter().filter(|other| {
            key.person.is_some()
                && other.family() == key.family()
                && (other.created_at, &other.id) > (key.created_at, &key.id)
        });
        let newer = newer.count();
        let is_jobs = key.name.starts_with(JOB_NAME);
        let logins_max = if is_jobs { JOB_LOGINS_MAX } else { LOGINS_MAX };
        // Each branch of a job may have its own token subject: too many keys to keep for a month.
        let leaves_nothing = newer > 0 || (is_jobs && !has_lasting_counts(key));
        end.is_some_and(|end| end.saturating_add(FORGOTTEN_AFTER_MS) < now)
            || (is_short && key.person.is_none() && !key.lasts(now))
            || (leaves_nothing && !key.lasts(now))
            || (key.family() == person && newer >= logins_max - 1)
    };
    let others = keys
        .iter()
        .filter(|key| Some(&key.id) != stays.map(|stays| &stays.id));
    others.filter(is_needless).collect()
}

/// Whether stored bytes or enrolled agents are counted for the key's family.
fn has_lasting_counts(key: &ClientKey) -> bool {
    let enrols = |scope: &String| matches!(KeyScope::parse(scope), Some(KeyScope::Enrol(_)));
    key.limits.storage_bytes.is_some() || key.scopes.iter().any(enrols)
}

fn encode(key: &ClientKey) -> Result<Vec<u8>, ChangeError> {
    serde_json::to_vec(key).map_err(|error| ChangeError::Refused(error.to_string()))
}

#[test]
fn oldest_logins_are_forgotten_first_and_one_key_stays() {
    let key = |id: u8, person: Option<&str>, created_at| {
        let new = NewKey {
            name: "x".to_owned(),
            scopes: Vec::new(),
            limits: api_types::access::KeyLimits::default(),
            family: person.map(|_| KeyId([99; 8])),
            person: person.map(str::to_owned),
            expires_at: Some(1_000),
        };
        ClientKey::issue(new, (KeyId([id; 8]), [id; 32]), created_at).0
    };
    let ann = |id| key(id, Some("ann"), u64::from(id));
    let gone = |keys: &[ClientKey], person, now| {
        let gone = needless(keys, person, now, false).into_iter();
        gone.map(|key| key.created_at).collect::<Vec<_>>()
    };
    let mut keys: Vec<_> = (1..=8).map(ann).collect();
    keys.push(key(50, None, 50));
    assert_eq!(gone(&keys, Some(KeyId([99; 8])), 60), [1]);
    assert_eq!(gone(&keys, None, 60), [0; 0]);
    // If room is short, an ended key goes at once, unless it is a login or the one that stays.
    let crowded = [keys.as_slice(), &[key(51, None, 51)]].concat();
    assert!(needless(&crowded, None, 999, true).is_empty());
    let last = |is_short| {
        needless(&crowded, None, 1_000, is_short)
            .pop()
            .unwrap()
            .created_at
    };
    assert_eq!([last(true), last(false)], [51, 7]);
    // Long after all keys have expired, the non-login key remains, or else one login key.
    let late = 2_000 + FORGOTTEN_AFTER_MS;
    assert_eq!(gone(&keys, None, late), [1, 2, 3, 4, 5, 6, 7, 8]);
    keys.pop();
    assert_eq!(gone(&keys, None, late), [2, 3, 4, 5, 6, 7, 8]);
    // Runs of a job overlap, and leave no key behind unless something is counted for them.
    keys.iter_mut()
        .for_each(|key| key.name = JOB_NAME.to_owned());
    keys.push(key(50, None, 50));
    assert_eq!(gone(&keys, Some(KeyId([99; 8])), 60), [0; 0]);
    assert_eq!(gone(&keys, None, 1_000), [1, 2, 3, 4, 5, 6, 7, 8]);
    keys[7].limits.storage_bytes = Some(1);
    assert_eq!(gone(&keys, None, 1_000), [1, 2, 3, 4, 5, 6, 7]);
}

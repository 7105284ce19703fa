//! Pins: named points in time, whose snapshots do not expire.
//!
//! A pin belongs to a cluster, and needs no agreement between its nodes. Each node finds the pin in
//! the repository, and keeps its last snapshot before that time and its first one after. The name
//! of the pin's object says all there is to it. This module does no I/O.

use super::retention::taken_at;
use ::cluster::control::FormatVersion;

/// The start of the name of a pin's object, which lies beside the nodes' folders.
const OBJECT_PREFIX: &str = "pin.";
/// The start of the name of the pin that an activation makes. The format version follows.
const ACTIVATION_PREFIX: &str = "last-of-format-";
/// The longest name of a pin, in bytes.
const NAME_BYTES_MAX: usize = 64;

/// A point in a cluster's history that stays restorable until it is unpinned.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct BackupPin {
    /// The id of the cluster.
    pub cluster: String,
    /// The pinned time, in Unix milliseconds.
    pub at_ms: u64,
    /// The name, which is unique within the cluster.
    pub name: String,
}

impl BackupPin {
    /// The name of the pin that is made before a later version than `active` is activated.
    pub(crate) fn name_before_activation(active: FormatVersion) -> String {
        format!("{ACTIVATION_PREFIX}{active}")
    }

    /// The format version that was still active at the pinned time, if an activation made the pin.
    pub(crate) fn format_version(&self) -> Option<FormatVersion> {
        let number = self.name.strip_prefix(ACTIVATION_PREFIX)?.parse().ok()?;
        Some(FormatVersion(number))
    }

    /// Checks a name that an operator has chosen; the error says what is wrong with it.
    pub(super) fn check_name(name: &str) -> Result<(), String> {
        let is_allowed = |it: char| it.is_ascii_alphanumeric() || "-_.".contains(it);
        if !(1..=NAME_BYTES_MAX).contains(&name.len()) || !name.chars().all(is_allowed) {
            return Err(format!(
                "{name:?} cannot name a pin: use 1 to {NAME_BYTES_MAX} letters, digits, dots, \
                 hyphens and underscores"
            ));
        }
        if name.starts_with(ACTIVATION_PREFIX) {
            return Err(format!(
                "names that begin with {ACTIVATION_PREFIX} are kept for `stemedb node activate`"
            ));
        }
        Ok(())
    }

    pub(super) fn object_name(&self) -> String {
        let Self {
            cluster,
            at_ms,
            name,
        } = self;
        format!("{OBJECT_PREFIX}{cluster}.{at_ms:015}.{name}")
    }

    pub(super) fn of_object(object: &str) -> Option<Self> {
        let (cluster, rest) = object.strip_prefix(OBJECT_PREFIX)?.split_once('.')?;
        let (at_ms, name) = rest.split_once('.')?;
        Some(Self {
            cluster: cluster.to_owned(),
            at_ms: at_ms.parse().ok()?,
            name: name.to_owned(),
        })
    }
}

/// The snapshots of one node on both sides of a time.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct NearestSnapshots<'n> {
    /// The last snapshot that was begun at that time or earlier.
    pub(super) before: Option<&'n String>,
    /// The first snapshot that was begun later. It has the writes of the seconds in between.
    pub(super) after: Option<&'n String>,
}

impl<'n> NearestSnapshots<'n> {
    /// Finds them among a node's snapshot `names`, which ascend.
    pub(super) fn at(at_ms: u64, names: &'n [String]) -> Self {
        let is_before = |name: &&String| taken_at(name).is_some_and(|ms| ms <= at_ms);
        let is_after = |name: &&String| taken_at(name).is_some_and(|ms| ms > at_ms);
        Self {
            before: names.iter().rfind(is_before),
            after: names.iter().find(is_after),
        }
    }

    pub(super) fn both(self) -> impl Iterator<Item = &'n String> {
        self.before.into_iter().chain(self.after)
    }
}

#[test]
fn a_pin_reads_back_from_the_name_of_its_object() {
    let pin = |name: &str| BackupPin {
        cluster: "c0ffee".to_owned(),
        at_ms: 1_785_000_000_000,
        name: name.to_owned(),
    };
    assert_eq!(pin("v1.2").object_name(), "pin.c0ffee.001785000000000.v1.2");
    assert_eq!(
        BackupPin::of_object(&pin("v1.2").object_name()),
        Some(pin("v1.2"))
    );
    assert_eq!(BackupPin::of_object("pin.txt"), None);

    let of_activation = BackupPin::name_before_activation(FormatVersion(3));
    assert_eq!(pin(&of_activation).format_version(), Some(FormatVersion(3)));
    assert_eq!(pin("v1.2").format_version(), None);
    assert_eq!(BackupPin::check_name("v1.2"), Ok(()));
    for refused in ["", "a/b", "a b", &of_activation, &"a".repeat(65)] {
        assert!(BackupPin::check_name(refused).is_err(), "{refused}");
    }
}

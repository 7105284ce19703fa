//! Versions of formats and messages, and which of them nodes of several releases have in common.
//!
//! One number covers all formats, on disk and between nodes. It says what may be written; it is not
//! the number of a release.

use serde::{Deserialize, Serialize};
use std::fmt;

/// The format version that introduced typed [settings](super::RuledSetting), quarantines and early
/// times.
pub const TYPED_SINCE: FormatVersion = FormatVersion(model::compat::TYPED_SINCE);

/// The format version that lets curators retire, keeps enrolments as rulings, and sends the control
/// state in parts, so that it can grow over the life of a cluster.
pub const LIFELONG_SINCE: FormatVersion = FormatVersion(4);

/// The format version from which nodes erase a subject, a prefix or an import by one rule.
pub const RULES_SINCE: FormatVersion = FormatVersion(model::erasure::RULES_SINCE);

/// A version of formats and protocol, from 1. Nodes write and send only what the active version
/// defines.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct FormatVersion(pub u16);

impl fmt::Display for FormatVersion {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(&self.0, f)
    }
}

/// The versions that a build speaks: all from `min` to `max`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct VersionRange {
    /// The oldest supported version.
    pub min: FormatVersion,
    /// The newest supported version, at least `min`.
    pub max: FormatVersion,
}

impl VersionRange {
    /// The format versions that this release supports.
    pub const SHIPPED: Self = Self {
        min: FormatVersion(1),
        max: RULES_SINCE,
    };

    /// The smallest range that a build with the newest version `max` supports: `max` and the
    /// version before it.
    pub const fn up_to(max: FormatVersion) -> Self {
        let min = if max.0 > 1 { max.0 - 1 } else { max.0 };
        Self {
            min: FormatVersion(min),
            max,
        }
    }

    /// The single version that stands for this range in messages to earlier releases. They expand
    /// it with [`VersionRange::up_to`], so it is chosen to make their range include `min`.
    pub fn announced(self) -> FormatVersion {
        self.max.min(FormatVersion(self.min.0.saturating_add(1)))
    }

    /// Whether this range includes `version`.
    pub fn speak(self, version: FormatVersion) -> bool {
        (self.min..=self.max).contains(&version)
    }

    /// Whether a node with this range accepts a request or response from a build whose newest
    /// version is `theirs`. `active` is the active version as far as this node knows.
    ///
    /// The two need a version in common, and `theirs` must not be older than `active`. If `active`
    /// is older than all versions of the peer, the call is accepted all the same: this node has
    /// missed an activation, and learns of it from the peer.
    pub fn takes(self, theirs: FormatVersion, active: FormatVersion) -> bool {
        let other = Self::up_to(theirs);
        other.min <= self.max && self.min <= other.max && theirs >= active
    }
}

impl fmt::Display for VersionRange {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.min == self.max {
            write!(f, "{}", self.min)
        } else {
            write!(f, "{} to {}", self.min, self.max)
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const fn to(max: u16) -> VersionRange {
        VersionRange::up_to(FormatVersion(max))
    }

    #[test]
    fn a_build_speaks_its_newest_version_and_the_one_before() {
        assert_eq!(
            to(1),
            VersionRange {
                min: FormatVersion(1),
                max: FormatVersion(1)
            }
        );
        assert_eq!(
            to(3),
            VersionRange {
                min: FormatVersion(2),
                max: FormatVersion(3)
            }
        );
        assert!(
            to(3).speak(FormatVersion(2))
                && !to(3).speak(FormatVersion(1))
                && !to(3).speak(FormatVersion(4))
        );
        assert_eq!([to(1).to_string(), to(3).to_string()], ["1", "2 to 3"]);
    }

    #[test]
    fn peers_older_than_the_active_version_are_refused() {
        let takes =
            |own, theirs, active| to(own).takes(FormatVersion(theirs), FormatVersion(active));
        assert!(
            takes(1, 2, 1) && takes(2, 1, 1),
            "before an activation each accepts the other"
        );
        assert!(!takes(2, 1, 2), "after it the older one is refused");
        assert!(
            takes(1, 2, 1),
            "and it still accepts the others, which tell it of the activation"
        );
        assert!(
            takes(2, 3, 1),
            "a node that missed an activation learns of it from a later build"
        );
        assert!(
            !takes(3, 1, 1) && !takes(1, 3, 1),
            "the two have no version in common"
        );
    }

    #[test]
    fn builds_that_speak_the_active_version_accept_each_other() {
        for (own, theirs, active) in
            (1..6).flat_map(|a| (1..6).flat_map(move |b| (1..6).map(move |c| (a, b, c))))
        {
            let both =
                to(own).speak(FormatVersion(active)) && to(theirs).speak(FormatVersion(active));
            let one = to(own);
            let other = to(theirs);
            let hear = one.takes(other.max, FormatVersion(active))
                && other.takes(one.max, FormatVersion(active));
            assert!(!both || hear, "{own} and {theirs} both speak {active}");
            assert!(
                !hear || own >= active && theirs >= active,
                "{own} and {theirs} at {active}"
            );
        }
    }
}

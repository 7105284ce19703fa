//! The lens settings of a cluster, as a history among its rulings.
//!
//! They need all that a ruling has: a time after the last mark, a place in backups, and bytes that
//! every release reads. So each is written as a grant of the weakest tier to a **reserved id**,
//! which begins with [`RESERVED`]. Nobody can make a key with such a beginning, so a node of an
//! earlier release keeps the grant and changes no answer by it. This module alone knows the ids:
//!
//! | after [`RESERVED`] | grant | revocation |
//! |---|---|---|
//! | `v`, 5, ten zeros | version 5 is in force | version 4 is in force again |
//! | `d`, rule, epoch-aware, 0, time of the request | this is the default lens | |
//!
//! The time makes each choice of a default a matter of its own: a lens can be chosen again after
//! another one. Only a founding can make a ruling that counts from time zero, so version 5 from
//! then on says that this release founded the cluster.

use super::authorities::{AuthorityRuling, TimedRuling};
use super::{ack_policy, prefix_curators};
use model::lens::{Lens, LensSettings, LensVersion, Rule};
use model::record::SourceClass;
use model::{AgentId, Stamp};

/// The beginning of every reserved id.
const RESERVED: &[u8; 20] = b"stemedb lens setting";
/// What follows it in the id of version 5.
const VERSION_5: [u8; 4] = [b'v', 5, 0, 0];
/// What follows it first in the id of a default lens.
const DEFAULT_LENS: u8 = b'd';

impl TimedRuling {
    /// The first ruling of a cluster that has [`LensSettings::FOUNDED`].
    pub fn founded_lenses() -> Self {
        Self {
            at: Stamp::ZERO,
            ruling: AuthorityRuling::lens_version(LensSettings::FOUNDED.version),
        }
    }

    /// The next ruling of a cluster that begins with access keys: its operator knows the agents
    /// before there are claims, so tiers are closed.
    pub fn founded_with_keys() -> Self {
        Self {
            at: Stamp::end_of_ms(0),
            ruling: AuthorityRuling::OpenTiers(false),
        }
    }
}

impl AuthorityRuling {
    /// The ruling that puts a version of the lenses in force.
    pub fn lens_version(version: LensVersion) -> Self {
        let id = reserved_id(RESERVED, VERSION_5, Stamp::ZERO);
        match version {
            LensVersion::V4 => Self::Revoke(id),
            LensVersion::V5 | LensVersion::V6 => Self::Grant(id, SourceClass::Anecdotal),
        }
    }

    /// The ruling that makes a lens the default, requested at `asked`. `None` for a lens that picks
    /// no winner.
    pub fn default_lens(lens: Lens, asked: Stamp) -> Option<Self> {
        let setting = [DEFAULT_LENS, number(lens.rule)?, lens.epoch_aware.into(), 0];
        Some(Self::Grant(
            reserved_id(RESERVED, setting, asked),
            SourceClass::Anecdotal,
        ))
    }

    /// Whether it names a reserved id. Operators neither see nor make such a ruling as one on an
    /// agent.
    pub fn is_reserved(&self) -> bool {
        self.is_on_lenses()
            || self.names_id_beginning(prefix_curators::RESERVED)
            || self.names_id_beginning(ack_policy::RESERVED)
    }

    /// Whether it is a lens setting.
    pub fn is_on_lenses(&self) -> bool {
        self.names_id_beginning(RESERVED)
    }

    fn names_id_beginning(&self, beginning: &[u8]) -> bool {
        match self {
            Self::Appoint(id)
            | Self::Dismiss(id)
            | Self::Grant(id, _)
            | Self::Revoke(id)
            | Self::Admit(id)
            | Self::Expel(id)
            | Self::Block(id, _)
            | Self::Unblock(id) => id.0.starts_with(beginning),
            Self::OpenTiers(_) | Self::OpenAgents(_) => false,
        }
    }
}

/// The settings that result from rulings. Under version 4 they are those of the earlier releases in
/// all, and a chosen default waits for version 5. A setting of a later release is ignored.
pub(super) fn settings(rulings: &[TimedRuling]) -> LensSettings {
    let mut settings = LensSettings::INHERITED;
    for ruled in rulings.iter().filter(|ruled| ruled.ruling.is_on_lenses()) {
        let is_for = |version| ruled.ruling == AuthorityRuling::lens_version(version);
        if *ruled == TimedRuling::founded_lenses() {
            settings = LensSettings::FOUNDED;
        } else if is_for(LensVersion::V5) {
            settings.version = LensVersion::V5;
        } else if is_for(LensVersion::V4) {
            settings.version = LensVersion::V4;
        } else if let Some(lens) = chosen_default(ruled.ruling) {
            settings.default_lens = lens;
        }
    }
    match settings.version {
        LensVersion::V4 => LensSettings::INHERITED,
        LensVersion::V5 | LensVersion::V6 => settings,
    }
}

/// The inverse of [`AuthorityRuling::default_lens`].
fn chosen_default(ruling: AuthorityRuling) -> Option<Lens> {
    let AuthorityRuling::Grant(id, _) = ruling else {
        return None;
    };
    let asked = Stamp::from_bits(u64::from_be_bytes(*id.0.last_chunk()?));
    Lens::all().find(|lens| AuthorityRuling::default_lens(*lens, asked) == Some(ruling))
}

pub(super) fn reserved_id(beginning: &[u8; 20], setting: [u8; 4], asked: Stamp) -> AgentId {
    let asked = asked.to_bits().to_be_bytes();
    let bytes = beginning.iter().chain(&setting).chain(&asked);
    let mut id = [0; 32];
    id.iter_mut().zip(bytes).for_each(|(to, from)| *to = *from);
    AgentId(id)
}

/// The number of a rule that can be a default. Numbers are never reused.
fn number(rule: Rule) -> Option<u8> {
    match rule {
        Rule::Recency => Some(1),
        Rule::Confidence => Some(2),
        Rule::Consensus => Some(3),
        Rule::VoteAwareConsensus => Some(4),
        Rule::Authority => Some(5),
        Rule::TrustAwareAuthority => Some(6),
        Rule::Evidence => Some(7),
        Rule::None | Rule::Skeptic | Rule::Layered | Rule::Constraints => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::control::authorities::{AuthorityLog, standing};

    fn at(time: u64) -> Stamp {
        Stamp::from_bits(time)
    }

    fn choose(word: &str, asked: u64) -> AuthorityRuling {
        AuthorityRuling::default_lens(Lens::from_word(word).unwrap(), at(asked)).unwrap()
    }

    fn shown(log: &AuthorityLog, as_of: u64) -> (u32, &'static str) {
        let lenses = standing(log.until(at(as_of))).lenses;
        (lenses.version.number(), lenses.default_lens.as_str())
    }

    #[test]
    fn a_founded_cluster_has_evidence_from_time_zero_and_no_grant_shows() {
        let log = AuthorityLog::inherited(&[TimedRuling::founded_lenses()]).unwrap();
        assert_eq!(shown(&log, 0), (5, "evidence"));
        assert!(standing(log.until(Stamp::MAX)).tiers.is_empty());
    }

    #[test]
    fn settings_count_after_the_last_mark_and_a_default_waits_for_version_5() {
        let mut log = AuthorityLog::default();
        let version = AuthorityRuling::lens_version;
        log.rule(version(LensVersion::V5), at(10)).unwrap();
        log.mark(at(20));
        log.rule(choose("evidence", 15), at(15)).unwrap();
        log.rule(choose("recency", 30), at(30)).unwrap();
        log.rule(choose("evidence", 40), at(40)).unwrap();
        log.rule(version(LensVersion::V4), at(50)).unwrap();
        log.rule(version(LensVersion::V5), at(60)).unwrap();
        for (as_of, expected) in [
            (9, (4, "authority")),
            (20, (5, "authority")),
            (21, (5, "evidence")),
            (30, (5, "recency")),
            (40, (5, "evidence")),
            (50, (4, "authority")),
            (60, (5, "evidence")),
        ] {
            assert_eq!(shown(&log, as_of), expected, "as of {as_of}");
        }
    }

    #[test]
    fn exactly_the_lenses_that_pick_a_winner_read_back_and_the_ids_are_frozen() {
        for lens in Lens::all() {
            let read = AuthorityRuling::default_lens(lens, at(7)).and_then(chosen_default);
            assert_eq!(read, lens.rule.picks_winner().then_some(lens));
        }
        let grant = |id: &[u8; 32]| AuthorityRuling::Grant(AgentId(*id), SourceClass::Anecdotal);
        assert_eq!(
            choose("epoch_aware:evidence", 0x102),
            grant(b"stemedb lens settingd\x07\x01\0\0\0\0\0\0\0\x01\x02")
        );
        assert_eq!(
            TimedRuling::founded_lenses().ruling,
            grant(b"stemedb lens settingv\x05\0\0\0\0\0\0\0\0\0\0")
        );
    }
}

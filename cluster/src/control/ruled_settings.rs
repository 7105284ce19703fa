//! The settings that have a history: lenses, the write policy, and curators of prefixes.
//!
//! Each change is a ruling, so it takes effect after the last time mark and is included in backups.

use super::{
    AuthorityRuling, FormatVersion, LIFELONG_SINCE, TYPED_SINCE, TimedRuling, compat, forms,
};
use crate::zones::{AckPolicy, Durability};
use model::lens::{Lens, LensSettings, LensVersion};
use model::{AgentId, Stamp, SubjectPrefix};
use serde::{Deserialize, Serialize};
use std::ops::RangeInclusive;

/// A change of a setting. Variants are added at the end, each with a new format version.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum RuledSetting {
    /// Puts a [version of the lenses](LensVersion::number) in force. It is a number so that a later
    /// one needs no new format.
    LensVersion(u32),
    /// Chooses the lens of queries that name none.
    DefaultLens(#[serde(with = "forms::lens")] Lens),
    /// Chooses when writes are acknowledged.
    AckPolicy(AckPolicy),
    /// Makes an agent the curator of a prefix.
    AppointFor(PrefixAppointment),
    /// Dismisses an agent as the curator of a prefix.
    DismissFrom(PrefixAppointment),
}

/// An agent as the curator of the subjects under one prefix.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct PrefixAppointment {
    /// The agent that curates the subjects under the prefix.
    #[serde(with = "forms::agent")]
    pub agent: AgentId,
    /// The subject prefix. It never covers all subjects.
    #[serde(with = "forms::prefix")]
    pub prefix: SubjectPrefix,
}

/// The settings that result from rulings.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ChosenSettings {
    /// The lens version and default lens. Under lens version 4, a chosen default has no effect yet.
    pub lenses: LensSettings,
    /// The write policy: with [`Durability::PreferZones`] if operators chose no durability.
    pub ack_policy: AckPolicy,
}

impl RuledSetting {
    /// Extracts the setting changes from rulings of any format version, each with its time.
    pub fn history<'a>(
        rulings: impl IntoIterator<Item = &'a TimedRuling>,
    ) -> impl Iterator<Item = (Stamp, Self)> {
        let mut reader = compat::GrantReader::default();
        rulings.into_iter().flat_map(move |ruled| {
            let changes = reader.read(ruled).into_iter();
            changes.map(|change| (ruled.at, change))
        })
    }

    /// Encodes this change as rulings for the `active` format version, in the order in which to
    /// commit them. `None` if that version cannot express the change.
    pub fn rulings(self, active: FormatVersion, asked: Stamp) -> Option<Vec<AuthorityRuling>> {
        match active >= TYPED_SINCE {
            true => Some(vec![AuthorityRuling::Set(self)]),
            false => compat::write(&self, asked),
        }
    }

    /// The initial settings of a new cluster.
    pub(super) fn founded(lenses: LensVersion) -> [Self; 3] {
        [
            Self::LensVersion(lenses.number()),
            Self::DefaultLens(LensSettings::FOUNDED.default_lens),
            Self::AckPolicy(AckPolicy {
                durability: Durability::PreferZones,
                ..AckPolicy::FOUNDED
            }),
        ]
    }
}

impl TimedRuling {
    /// The first rulings of a new cluster whose founders all support lens version 5 or later. If
    /// `format` is at least [`TYPED_SINCE`], the rulings also activate that format version, and put
    /// `lenses` in force.
    pub fn founded(format: FormatVersion, lenses: LensVersion) -> Vec<Self> {
        if format < TYPED_SINCE {
            return vec![compat::founded()];
        }
        let rulings = RuledSetting::founded(lenses).map(AuthorityRuling::Set);
        let activated = (format >= LIFELONG_SINCE).then_some(AuthorityRuling::Activated(format));
        let times = (0..).map(Stamp::from_bits);
        times
            .zip(rulings.into_iter().chain(activated))
            .map(|(at, ruling)| Self { at, ruling })
            .collect()
    }

    /// The extra ruling of a cluster that is founded with access keys. It closes tiers, since the
    /// operator knows the agents before there are claims.
    pub fn founded_with_keys() -> Self {
        Self {
            at: Stamp::end_of_ms(0),
            ruling: AuthorityRuling::OpenTiers(false),
        }
    }
}

impl FormatVersion {
    /// The lens versions that can be in force under this format version. Every release that speaks
    /// the format supports the first of them.
    pub fn lens_versions(self) -> RangeInclusive<LensVersion> {
        match self >= TYPED_SINCE {
            true => LensVersion::V6..=LensVersion::NEWEST,
            false => LensVersion::V4..=LensVersion::V5,
        }
    }

    /// The newest lens version under this format that all nodes support, given the number that each
    /// has announced. Returns `None` if that depends on a node that has announced none.
    pub fn common_lens_version(
        self,
        announced: impl IntoIterator<Item = Option<u32>>,
    ) -> Option<LensVersion> {
        let (oldest, mut common) = self.lens_versions().into_inner();
        let mut is_complete = true;
        for number in announced {
            match number {
                Some(number) => common = lens_version(number).clamp(oldest, common),
                None => is_complete = false,
            }
        }
        (is_complete || common == oldest).then_some(common)
    }
}

impl Default for ChosenSettings {
    /// The settings of a cluster without rulings.
    fn default() -> Self {
        Self {
            lenses: LensSettings::INHERITED,
            ack_policy: AckPolicy::INHERITED,
        }
    }
}

impl ChosenSettings {
    pub(super) fn set_lens_version(&mut self, number: u32) {
        self.lenses.version = lens_version(number);
    }
}

/// Returns the supported lens version that is nearest to `number`.
fn lens_version(number: u32) -> LensVersion {
    match number {
        ..=4 => LensVersion::V4,
        5 => LensVersion::V5,
        6 => LensVersion::V6,
        7.. => LensVersion::V7,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::control::authority_log::AuthorityLog;
    use crate::control::fixture::founded;
    use crate::control::{
        CommandOutcome, CommandRefusal, ControlCommand, ControlState, ENTRIES_SINCE,
    };
    use proptest::prelude::*;

    const AGENT: AgentId = AgentId([7; 32]);

    fn appointment(prefix: &str) -> PrefixAppointment {
        PrefixAppointment {
            agent: AGENT,
            prefix: SubjectPrefix::parse(prefix).unwrap(),
        }
    }

    fn choose(word: &str) -> RuledSetting {
        RuledSetting::DefaultLens(Lens::from_word(word).unwrap())
    }

    fn decide(log: &mut AuthorityLog, change: &RuledSetting, active: FormatVersion, ms: u64) {
        let asked = Stamp::new(ms, 0).unwrap();
        for ruling in change.clone().rulings(active, asked).unwrap() {
            log.rule(ruling, asked, active).unwrap();
        }
    }

    fn change() -> impl Strategy<Value = RuledSetting> {
        use Durability::{Local, Nodes, PreferZones, Zones};
        use prop::sample::select;
        let lenses: Vec<_> = Lens::all()
            .filter(|lens| lens.rule.picks_winner())
            .collect();
        let appointments = || select(vec![appointment("hr://a"), appointment(&"é".repeat(512))]);
        let policy = (
            select(vec![Nodes, Zones, Local, PreferZones]),
            any::<u8>(),
            any::<u16>(),
        );
        prop_oneof![
            (4..=5_u32).prop_map(RuledSetting::LensVersion),
            select(lenses).prop_map(RuledSetting::DefaultLens),
            policy.prop_map(|(durability, copies, zone_lag_max_s)| {
                RuledSetting::AckPolicy(AckPolicy {
                    durability,
                    copies,
                    zone_lag_max_s,
                })
            }),
            appointments().prop_map(RuledSetting::AppointFor),
            appointments().prop_map(RuledSetting::DismissFrom),
        ]
    }

    proptest! {
        #[test]
        fn changes_mean_the_same_whenever_version_3_is_activated(
            changes in prop::collection::vec(change(), 1..16),
            activated_ms in 1..18_u64,
        ) {
            let mut typed = AuthorityLog::default();
            let mut upgraded = AuthorityLog::default();
            for (ms, change) in (1..).zip(&changes) {
                let active = if ms < activated_ms { ENTRIES_SINCE } else { TYPED_SINCE };
                decide(&mut typed, change, TYPED_SINCE, ms);
                decide(&mut upgraded, change, active, ms);
                let [one, other] = [&typed, &upgraded].map(|log| log.effects(Stamp::MAX));
                prop_assert_eq!(one.chosen(), other.chosen());
                prop_assert_eq!(one.standing(), other.standing());
                prop_assert!(typed.is_in_force(&AuthorityRuling::Set(change.clone())));
            }
            let rulings = upgraded.all().to_vec();
            let read = TimedRuling::decode_all(&TimedRuling::encode_all(&rulings));
            prop_assert_eq!(read.unwrap(), rulings);
        }
    }

    #[test]
    fn a_default_lens_and_a_prefix_count_only_after_lens_version_4() {
        let mut log = AuthorityLog::default();
        let changes = [
            (choose("recency"), (4, "authority", false)),
            (
                RuledSetting::AppointFor(appointment("a://")),
                (4, "authority", false),
            ),
            (RuledSetting::LensVersion(5), (5, "recency", true)),
            (RuledSetting::LensVersion(4), (4, "authority", false)),
            (RuledSetting::LensVersion(5), (5, "recency", true)),
            (
                RuledSetting::DismissFrom(appointment("a://")),
                (5, "recency", false),
            ),
        ];
        for (ms, (change, _)) in (1..).zip(&changes) {
            decide(&mut log, change, ENTRIES_SINCE, ms);
        }
        for (ms, (_, expected)) in (1..).zip(changes) {
            let standing = log.effects(Stamp::end_of_ms(ms)).standing();
            let lenses = standing.lenses;
            let curates = standing.on(&["a://x"]).curators.contains(&AGENT);
            assert_eq!(
                (
                    lenses.version.number(),
                    lenses.default_lens.as_str(),
                    curates
                ),
                expected
            );
            assert!(standing.on(&["b://x"]).curators.is_empty());
        }
    }

    #[test]
    fn the_common_lens_version_is_the_oldest_announced_one_that_the_format_allows() {
        for (format, announced, expected) in [
            (TYPED_SINCE, [Some(7), Some(8)], Some(7)),
            (TYPED_SINCE, [Some(6), Some(7)], Some(6)),
            (TYPED_SINCE, [None, Some(6)], Some(6)),
            (TYPED_SINCE, [None, Some(7)], None),
            (ENTRIES_SINCE, [Some(7), Some(6)], Some(5)),
            (ENTRIES_SINCE, [None, Some(0)], Some(4)),
        ] {
            let common = format.common_lens_version(announced);
            assert_eq!(common.map(LensVersion::number), expected, "{announced:?}");
        }
    }

    #[test]
    fn each_format_takes_only_its_own_spelling() {
        let mut state = founded("a", 1);
        let rule = |state: &mut ControlState, format| {
            let asked = Stamp::from_bits(9);
            let ruling = choose("recency").rulings(format, asked).unwrap().remove(0);
            state.apply(&ControlCommand::Rule { ruling, asked })
        };
        let refused = CommandOutcome::Refused;
        state.apply(&ControlCommand::Activate(ENTRIES_SINCE));
        assert_eq!(
            rule(&mut state, TYPED_SINCE),
            refused(CommandRefusal::Early(TYPED_SINCE))
        );
        state.apply(&ControlCommand::Activate(TYPED_SINCE));
        assert_eq!(
            rule(&mut state, ENTRIES_SINCE),
            refused(CommandRefusal::Overtaken)
        );
        assert_eq!(rule(&mut state, TYPED_SINCE), CommandOutcome::Changed);
        assert_eq!(rule(&mut state, TYPED_SINCE), CommandOutcome::Unchanged);
        assert_eq!(ControlState::decode(&state.encode()), Ok(state));
    }

    #[test]
    fn the_bytes_of_settings_are_frozen() {
        assert_eq!(
            TimedRuling::encode_all(&TimedRuling::founded(TYPED_SINCE, LensVersion::V6)),
            b"\x01\x03\0\x0a\0\x06\x01\x0a\x01\x08evidence\x02\x0a\x02\x03\x02\x0a"
        );
        let dismissal = crate::wire::encode(1, &RuledSetting::DismissFrom(appointment("a")));
        assert_eq!(dismissal, [&[1, 4][..], &AGENT.0, b"\x01a"].concat());
    }

    #[test]
    fn long_prefixes_fill_the_list_of_rulings_sooner() {
        let mut log = AuthorityLog::default();
        let refusal = (0..400).find_map(|number| {
            let change = RuledSetting::AppointFor(appointment(&format!("{number:01024}")));
            log.rule(AuthorityRuling::Set(change), Stamp::ZERO, TYPED_SINCE)
                .err()
        });
        assert_eq!(refusal, Some(CommandRefusal::EarlyRulings));
    }
}

//! Sets the control state of a backup back to the time that is restored.
//!
//! The rulings, the format version and the notes of erasures go back. The access keys do not, so
//! that no revoked key works again. This module does no I/O.

use crate::backup::{BackupPin, ControlCopy};
use crate::erasure::records::order_in;
use ::cluster::control::{
    AuthorityRuling, ENROLMENT_ENTRIES, FormatVersion, LIFELONG_SINCE, TimedRuling,
};
use model::erasure::ErasureNote;
use model::{AgentId, Stamp};
use std::collections::{BTreeMap, BTreeSet};

/// Removes what was decided after `until`. `pins` are those of the backed-up cluster.
pub(super) fn rewind(control: &mut ControlCopy, until: Stamp, pins: &[BackupPin]) {
    control.entries.retain(|name, value| {
        order_in(name, value).is_none_or(|order| ErasureNote::counts_at(&order, until))
    });
    let earlier = earlier_version(&control.rulings, until, pins);
    let Some(version) = earlier.filter(|it| *it < LIFELONG_SINCE) else {
        // Enrolments belong with the access keys.
        control.rulings.retain(|TimedRuling { at, ruling }| {
            (ruling.is_bookkeeping() || *at <= until)
                && earlier.is_none_or(|it| ruling.since() <= it)
        });
        return;
    };
    let mut enrolled = enrolments(&control.rulings);
    (control.rulings).retain(|ruled| ruled.at <= until && ruled.ruling.since() <= version);
    // Enrolments were entries then. There is room for those of the agents that were admitted.
    let admitted = admitted_agents(&control.rulings);
    enrolled.retain(|agent, _| admitted.contains(agent));
    let entry = |(agent, family)| (format!("{ENROLMENT_ENTRIES}{agent}"), family);
    control.entries.extend(enrolled.into_iter().map(entry));
}

/// The format version that was active at `until`, if a later one is known to have followed.
///
/// The ruling that activates a version may be stamped earlier than it was made, and those before
/// version 4 have none. The pin of an activation has the exact time.
fn earlier_version(
    rulings: &[TimedRuling],
    until: Stamp,
    pins: &[BackupPin],
) -> Option<FormatVersion> {
    let later_pins = pins.iter().filter(|pin| pin.at_ms >= until.ms());
    let later = rulings.iter().filter(|it| it.at > until);
    let by_ruling = later.filter_map(|it| {
        let AuthorityRuling::Activated(version) = it.ruling else {
            return None;
        };
        Some(FormatVersion(version.0 - 1))
    });
    let by_pins = later_pins.filter_map(BackupPin::format_version);
    by_pins.chain(by_ruling).min()
}

/// The key family of each agent that the rulings leave enrolled.
fn enrolments(rulings: &[TimedRuling]) -> BTreeMap<AgentId, Vec<u8>> {
    let mut families = BTreeMap::new();
    for TimedRuling { ruling, .. } in rulings {
        if let AuthorityRuling::Enrol(agent, family) = ruling {
            families.insert(*agent, family.0.to_vec());
        } else if let AuthorityRuling::Release(released) = ruling {
            families.retain(|_, family| *family != released.0);
        }
    }
    families
}

fn admitted_agents(rulings: &[TimedRuling]) -> BTreeSet<AgentId> {
    let admitted = |ruled: &TimedRuling| {
        let AuthorityRuling::Admit(agent) = ruled.ruling else {
            return None;
        };
        Some(agent)
    };
    rulings.iter().filter_map(admitted).collect()
}

#[test]
fn a_restore_to_before_an_activation_has_the_earlier_format_and_keeps_the_enrolments() {
    use ::cluster::control::{KeyFamily, TYPED_SINCE};
    let [early, late] = [AgentId([1; 32]), AgentId([2; 32])];
    let family = KeyFamily([7; 8]);
    let rulings = [
        (10, AuthorityRuling::Admit(early)),
        (20, AuthorityRuling::Activated(LIFELONG_SINCE)),
        (21, AuthorityRuling::Enrol(early, family)),
        (50, AuthorityRuling::Admit(late)),
        (51, AuthorityRuling::Enrol(late, family)),
    ];
    let rewound = |until_ms, pins: &[BackupPin]| {
        let timed = |(ms, ruling)| TimedRuling {
            at: Stamp::end_of_ms(ms),
            ruling,
        };
        let mut control = ControlCopy {
            rulings: rulings.clone().map(timed).into(),
            ..ControlCopy::default()
        };
        rewind(&mut control, Stamp::end_of_ms(until_ms), pins);
        let times = Vec::from_iter(control.rulings.iter().map(|it| it.at.ms()));
        (times, Vec::from_iter(control.entries))
    };
    let before = (vec![10], vec![(format!("agent/{early}"), vec![7; 8])]);
    let after = (vec![10, 20, 21, 51], Vec::new());
    let pins = [BackupPin {
        cluster: String::new(),
        at_ms: 30,
        name: BackupPin::name_before_activation(TYPED_SINCE),
    }];
    assert_eq!(rewound(19, &[]), before);
    assert_eq!(rewound(30, &[]), after);
    assert_eq!(rewound(30, &pins), before, "the pin has the exact time");
    assert_eq!(rewound(31, &pins), after);
}

#[test]
fn orders_for_the_notes_of_later_records_are_dropped() {
    use crate::erasure::records::{encode, entry};
    let at = |ms| Stamp::new(ms, 0).unwrap();
    let order = |note: ErasureNote, ms| {
        let erased_at = model::Timestamp::from_ms(30).unwrap();
        let order = note.tombstone(at(ms), AgentId([1; 32]), erased_at);
        (entry(&order.id), encode(&order))
    };
    let undone =
        |sequence| ErasureNote::undone(AgentId([2; 32]), model::RecordId([3; 32]), sequence);
    let kept = [
        order(undone(1), 10),
        order(ErasureNote::Hash(model::RecordId([4; 32])), 30),
    ];
    let mut control = ControlCopy::default();
    control.entries.extend(kept.clone());
    control.entries.extend([order(undone(2), 30)]);
    rewind(&mut control, at(20), &[]);
    assert_eq!(control.entries, kept.into());
}

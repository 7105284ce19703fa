//! Tests of the list of rulings: times, redundancy, limits and retirement.

use super::*;
use crate::control::{EARLY_RULINGS_MAX, PrefixAppointment, RULINGS_MAX, TYPED_SINCE};
use crate::wire;
use model::lens::AuthorStanding;
use model::record::SourceClass;
use model::{AgentId, SubjectPrefix};
use proptest::prelude::*;

fn at(time: u64) -> Stamp {
    Stamp::from_bits(time)
}

fn standing(log: &AuthorityLog, as_of: Stamp) -> AuthorStanding {
    log.effects(as_of).standing()
}

#[derive(Clone, Debug)]
enum AuthorityCommand {
    Rule(AuthorityRuling, u64),
    Mark(u64),
}

fn ruling() -> impl Strategy<Value = AuthorityRuling> {
    let agent = || (0_u8..3).prop_map(|agent| AgentId([agent; 32]));
    prop_oneof![
        agent().prop_map(AuthorityRuling::Appoint),
        agent().prop_map(AuthorityRuling::Dismiss),
        (agent(), prop::sample::select(SourceClass::ALL))
            .prop_map(|(agent, tier)| AuthorityRuling::Grant(agent, tier)),
        agent().prop_map(AuthorityRuling::Revoke),
        (agent(), 0_u64..60).prop_map(|(agent, after)| AuthorityRuling::Retire(agent, at(after))),
        any::<bool>().prop_map(AuthorityRuling::OpenTiers),
        agent().prop_map(AuthorityRuling::Admit),
        agent().prop_map(AuthorityRuling::Expel),
        (agent(), 0_u64..60).prop_map(|(agent, until)| AuthorityRuling::Block(agent, at(until))),
        agent().prop_map(AuthorityRuling::Unblock),
        any::<bool>().prop_map(AuthorityRuling::OpenAgents),
    ]
}

fn command() -> impl Strategy<Value = AuthorityCommand> {
    prop_oneof![
        3 => (ruling(), 0_u64..60)
            .prop_map(|(ruling, asked)| AuthorityCommand::Rule(ruling, asked)),
        1 => (0_u64..60).prop_map(AuthorityCommand::Mark),
    ]
}

proptest! {
    #[test]
    fn the_standing_as_of_a_marked_time_never_changes(
        commands in prop::collection::vec(command(), 1..80),
    ) {
        let mut authorities = AuthorityLog::default();
        let mut promised = Vec::new();
        for command in commands {
            match command {
                AuthorityCommand::Rule(ruling, asked) => {
                    authorities.rule(ruling, at(asked), LIFELONG_SINCE).unwrap()
                }
                AuthorityCommand::Mark(time) => authorities.mark(at(time)),
            }
            let marked = authorities.marked().map_or(0, Stamp::to_bits);
            promised.extend(
                (0..=marked).map(|time| (at(time), standing(&authorities, at(time)))),
            );
            prop_assert!(authorities.all().iter().is_sorted_by(|a, b| a.at < b.at));
        }
        for (time, before) in promised {
            prop_assert_eq!(
                standing(&authorities, time),
                before,
                "as of {:?}",
                time
            );
        }
    }

    #[test]
    fn the_last_ruling_on_a_matter_counts(
        rulings in prop::collection::vec((ruling(), 0_u64..60), 1..40),
    ) {
        let mut authorities = AuthorityLog::default();
        for (ruling, asked) in rulings {
            let before = standing(&authorities, Stamp::MAX);
            authorities.rule(ruling.clone(), at(asked), LIFELONG_SINCE).unwrap();
            let now = standing(&authorities, Stamp::MAX);
            let holds = match ruling {
                AuthorityRuling::Appoint(agent) => now.curators.is_in_office(&agent),
                AuthorityRuling::Dismiss(agent) => !now.curators.is_in_office(&agent),
                AuthorityRuling::Retire(agent, after) => {
                    now.curators.term_end(&agent) <= Some(after)
                }
                AuthorityRuling::Grant(agent, tier) => now.tiers.get(&agent) == Some(&tier),
                AuthorityRuling::Revoke(agent) => !now.tiers.contains_key(&agent),
                AuthorityRuling::OpenTiers(are_open) => now.tiers_open == are_open,
                AuthorityRuling::Admit(agent) => now.admission.admitted.contains(&agent),
                AuthorityRuling::Expel(agent) => !now.admission.admitted.contains(&agent),
                AuthorityRuling::Block(agent, until) => now
                    .admission
                    .blocked
                    .get(&agent)
                    .is_some_and(|since| *since <= until),
                AuthorityRuling::Unblock(agent) => !now.admission.blocked.contains_key(&agent),
                AuthorityRuling::OpenAgents(are_open) => now.admission.is_closed != are_open,
                AuthorityRuling::Set(_)
                | AuthorityRuling::Activated(_)
                | AuthorityRuling::WithdrawWork(_)
                | AuthorityRuling::Enrol(..)
                | AuthorityRuling::Release(_) => false,
            };
            prop_assert!(holds, "{:?}", ruling);
            if before == now {
                let count = authorities.rulings.len();
                authorities.rule(ruling, at(60), LIFELONG_SINCE).unwrap();
                prop_assert_eq!(
                    authorities.rulings.len(),
                    count,
                    "repeated, it adds nothing"
                );
            }
        }
    }
}

#[test]
fn a_ruling_counts_from_its_request_but_only_after_rulings_and_marks_before_it() {
    let mut authorities = AuthorityLog::default();
    let times = |authorities: &AuthorityLog| {
        authorities
            .all()
            .iter()
            .map(|ruled| ruled.at.to_bits())
            .collect::<Vec<_>>()
    };
    let appoint = |agent| AuthorityRuling::Appoint(AgentId([agent; 32]));
    authorities
        .rule(appoint(1), at(10), LIFELONG_SINCE)
        .unwrap();
    authorities.rule(appoint(2), at(5), LIFELONG_SINCE).unwrap();
    authorities.mark(at(20));
    authorities.mark(at(15));
    authorities
        .rule(appoint(3), at(12), LIFELONG_SINCE)
        .unwrap();
    authorities
        .rule(appoint(4), at(30), LIFELONG_SINCE)
        .unwrap();
    assert_eq!(times(&authorities), [10, 11, 21, 30]);
    authorities.mark(Stamp::MAX);
    assert_eq!(
        authorities.rule(appoint(5), at(40), LIFELONG_SINCE),
        Err(CommandRefusal::Time)
    );
}

#[test]
fn rights_can_be_revoked_even_if_the_limit_of_rulings_is_reached() {
    let mut authorities = AuthorityLog::default();
    let agent = |number: usize| {
        let mut agent = AgentId([7; 32]);
        agent.0[..8].copy_from_slice(&number.to_le_bytes());
        agent
    };
    for number in 0..EARLY_RULINGS_MAX {
        authorities
            .rule(
                AuthorityRuling::Grant(agent(number), SourceClass::Clinical),
                at(u64::MAX >> 4),
                TYPED_SINCE,
            )
            .unwrap();
    }
    let one_more = agent(EARLY_RULINGS_MAX);
    for given in [
        AuthorityRuling::Appoint(one_more),
        AuthorityRuling::Grant(one_more, SourceClass::Expert),
    ] {
        assert_eq!(
            authorities.rule(given, at(1), TYPED_SINCE),
            Err(CommandRefusal::EarlyRulings)
        );
    }
    authorities
        .rule(AuthorityRuling::OpenTiers(false), at(1), TYPED_SINCE)
        .unwrap();
    for number in 0..EARLY_RULINGS_MAX {
        authorities
            .rule(AuthorityRuling::Revoke(agent(number)), at(1), TYPED_SINCE)
            .unwrap();
    }
    assert_eq!(
        authorities.rule(AuthorityRuling::OpenTiers(true), at(1), TYPED_SINCE),
        Err(CommandRefusal::EarlyRulings)
    );
    assert!(standing(&authorities, Stamp::MAX).tiers.is_empty());
    let bytes = wire::encode(1, &authorities).len();
    assert!(
        bytes < 768 << 10,
        "{bytes} bytes: a state must fit in a message between nodes"
    );
}

#[test]
fn a_full_list_of_version_4_still_takes_blocks_revocations_and_retirements() {
    let agent = AgentId([1; 32]);
    let mut log = AuthorityLog::default();
    let rule = |log: &mut AuthorityLog, ruling| log.rule(ruling, at(1), LIFELONG_SINCE);
    rule(&mut log, AuthorityRuling::Appoint(agent)).unwrap();
    rule(&mut log, AuthorityRuling::Admit(agent)).unwrap();
    log.weight = RULINGS_MAX;
    let grant = AuthorityRuling::Grant(agent, SourceClass::Expert);
    assert_eq!(rule(&mut log, grant), Err(CommandRefusal::Rulings));
    for ruling in [
        AuthorityRuling::Block(agent, at(1)),
        AuthorityRuling::Expel(agent),
        AuthorityRuling::Retire(agent, at(1)),
        AuthorityRuling::WithdrawWork(agent),
    ] {
        rule(&mut log, ruling.clone()).unwrap();
        assert_eq!(log.all().last().unwrap().ruling, ruling);
    }
}

#[test]
fn a_retired_curators_terms_outlast_a_narrower_appointment_until_her_work_is_withdrawn() {
    let agent = AgentId([1; 32]);
    let mut log = AuthorityLog::default();
    let mut ends_after = |ruling, asked| {
        log.rule(ruling, at(asked), LIFELONG_SINCE).unwrap();
        let standing = standing(&log, Stamp::MAX);
        let end = |subject| standing.on(&[subject]).curators.term_end(&agent);
        ["a://x", "b://x"].map(|subject| end(subject).map(Stamp::to_bits))
    };
    let appoint_for = |prefix| {
        let prefix = SubjectPrefix::parse(prefix).unwrap();
        AuthorityRuling::Set(RuledSetting::AppointFor(PrefixAppointment {
            agent,
            prefix,
        }))
    };
    let retire = |after| AuthorityRuling::Retire(agent, at(after));
    let open = Some(u64::MAX);
    ends_after(AuthorityRuling::Set(RuledSetting::LensVersion(7)), 1);
    assert_eq!(ends_after(appoint_for("a://"), 10), [open, None]);
    assert_eq!(ends_after(retire(20), 20), [Some(20), None]);
    assert_eq!(ends_after(retire(25), 25), [Some(20), None]);
    assert_eq!(ends_after(AuthorityRuling::Appoint(agent), 30), [open; 2]);
    assert_eq!(ends_after(retire(40), 40), [Some(40); 2]);
    assert_eq!(ends_after(appoint_for("b://"), 50), [Some(40), open]);
    let dismissal = AuthorityRuling::Dismiss(agent);
    assert_eq!(ends_after(dismissal, 51), [Some(40), open]);
    assert_eq!(ends_after(retire(15), 60), [Some(15); 2]);
    let withdrawal = AuthorityRuling::WithdrawWork(agent);
    assert_eq!(ends_after(withdrawal, 70), [None; 2]);
}

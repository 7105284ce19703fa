//! Tests of format version 4: its activation, enrolments, and states with very many rulings.

use super::fixture::founded;
use super::*;
use model::{AgentId, Stamp};

const FLEET: KeyFamily = KeyFamily([1; 8]);
const OTHER: KeyFamily = KeyFamily([2; 8]);
const OVERTAKEN: CommandOutcome = CommandOutcome::Refused(CommandRefusal::Overtaken);

fn agent(number: u64) -> AgentId {
    AgentId(*blake3::hash(&number.to_le_bytes()).as_bytes())
}

fn at_version(version: FormatVersion) -> ControlState {
    let mut state = founded("a", 1);
    for next in 2..=version.0 {
        let activate = ControlCommand::Activate(FormatVersion(next));
        assert_eq!(state.apply(&activate), CommandOutcome::Changed);
    }
    state
}

fn enrol(number: u64, family: KeyFamily, before: Option<KeyFamily>, max: u32) -> ControlCommand {
    let agent = agent(number);
    ControlCommand::Enrol {
        candidates: vec![EnrolmentCandidate { agent, before }],
        family,
        max,
        asked: Stamp::ZERO,
    }
}

fn rule(ruling: AuthorityRuling) -> ControlCommand {
    let asked = Stamp::ZERO;
    ControlCommand::Rule { ruling, asked }
}

fn add_entry(name: String, value: &[u8]) -> ControlCommand {
    ControlCommand::SetEntry {
        name,
        before: None,
        value: Some(value.to_vec()),
    }
}

/// Sends a state to a node that has `own`. Returns the result, and the size of each message.
fn transfer(state: &ControlState, own: &ControlState) -> (TransferProgress, Vec<usize>) {
    let mut transfer = StateTransfer::to(own);
    let mut sizes = Vec::new();
    loop {
        let bytes = state.encode_for(transfer.known_rulings());
        sizes.push(bytes.len());
        let progress = transfer.take(&bytes).unwrap();
        if progress != TransferProgress::Partial {
            return (progress, sizes);
        }
    }
}

#[test]
fn nothing_of_version_4_is_stored_or_sent_before_it_is_active() {
    let mut state = at_version(TYPED_SINCE);
    for command in [
        enrol(1, FLEET, None, 9),
        rule(AuthorityRuling::Retire(agent(1), Stamp::ZERO)),
        rule(AuthorityRuling::WithdrawWork(agent(1))),
        rule(AuthorityRuling::Release(FLEET)),
        ControlCommand::Inherit(Vec::new()),
    ] {
        let early = CommandRefusal::Early(LIFELONG_SINCE);
        assert_eq!(state.apply(&command), CommandOutcome::Refused(early));
    }
    assert_eq!(state.encode_for(1), state.encode());
    assert_eq!(StateTransfer::to(&state).known_rulings(), 0);
}

#[test]
fn activating_version_4_keeps_enrolments_and_frees_their_room() {
    let mut state = at_version(TYPED_SINCE);
    let entry = |number| add_entry(format!("{ENROLMENT_ENTRIES}{}", agent(number)), &FLEET.0);
    for number in 0..3 {
        assert_eq!(state.apply(&entry(number)), CommandOutcome::Changed);
    }
    let before = state.clone();
    state.apply(&ControlCommand::Activate(LIFELONG_SINCE));
    assert_eq!(state.enrolments().count(FLEET), 3);
    assert_eq!(state.enrolments(), before.enrolments());
    assert_eq!(state.standing(Stamp::MAX), before.standing(Stamp::MAX));
    assert_eq!(state.entries_bytes(), 0);
    assert_eq!(state.apply(&entry(3)), OVERTAKEN);
}

#[test]
fn a_family_enrols_no_more_than_its_maximum_and_takes_no_agent_unseen() {
    let mut state = at_version(LIFELONG_SINCE);
    for (command, outcome) in [
        (enrol(1, FLEET, None, 1), CommandOutcome::Changed),
        (enrol(1, FLEET, None, 1), CommandOutcome::Unchanged),
        (enrol(2, FLEET, None, 1), CommandOutcome::Unchanged),
        (enrol(1, OTHER, None, 1), CommandOutcome::Unchanged),
        (enrol(1, OTHER, Some(FLEET), 1), CommandOutcome::Changed),
        (enrol(2, FLEET, None, 1), CommandOutcome::Changed),
        (
            rule(AuthorityRuling::Release(OTHER)),
            CommandOutcome::Changed,
        ),
    ] {
        assert_eq!(state.apply(&command), outcome, "{command:?}");
    }
    let enrolments = state.enrolments();
    assert!(enrolments.families().eq([FLEET]));
    assert!(enrolments.agents_of(FLEET).eq([agent(2)]));
    assert_eq!(enrolments.family_of(&agent(1)), None);
    let admitted = state.standing(Stamp::MAX).admission.admitted;
    assert!(admitted.contains(&agent(1)) && admitted.contains(&agent(2)));
    assert_eq!(state.answers_ruled_at(Stamp::MAX), Some(Stamp::ZERO));
}

#[test]
fn one_command_enrols_the_first_agents_that_are_free_and_fit() {
    let mut state = at_version(LIFELONG_SINCE);
    state.apply(&enrol(2, OTHER, None, 9));
    let candidates = [1, 2, 3, 4].map(|number| EnrolmentCandidate {
        agent: agent(number),
        before: None,
    });
    let command = ControlCommand::Enrol {
        candidates: candidates.into(),
        family: FLEET,
        max: 2,
        asked: Stamp::ZERO,
    };
    assert_eq!(state.apply(&command), CommandOutcome::Changed);
    assert!(state.has_done(&command));
    let families = candidates.map(|it| state.enrolments().family_of(&it.agent));
    assert_eq!(families, [Some(FLEET), Some(OTHER), Some(FLEET), None]);
}

#[test]
fn a_state_with_many_agents_takes_keys_and_blocks_and_travels_in_small_parts() {
    const AGENTS: u64 = 10_000;
    let empty = at_version(LIFELONG_SINCE);
    let rulings = (0..AGENTS).map(agent);
    let rulings = rulings.flat_map(|it| {
        [
            AuthorityRuling::Admit(it),
            AuthorityRuling::Enrol(it, FLEET),
        ]
    });
    let times = (100..).map(Stamp::from_bits);
    let rulings = times
        .zip(rulings)
        .map(|(at, ruling)| TimedRuling { at, ruling });
    let mut state = empty;
    state.apply(&ControlCommand::Inherit(rulings.collect()));
    let earlier = state.clone();
    for command in [
        add_entry("key/1".to_owned(), &[7; 300]),
        enrol(AGENTS, FLEET, None, u32::MAX),
        rule(AuthorityRuling::Block(agent(1), Stamp::ZERO)),
        ControlCommand::Mark(Stamp::from_bits(1 << 20)),
    ] {
        assert_eq!(state.apply(&command), CommandOutcome::Changed);
    }
    let then = state.standing(Stamp::from_bits(100 + 2 * 777)).admission;
    assert!(then.admitted.contains(&agent(777)) && !then.admitted.contains(&agent(778)));

    let complete = TransferProgress::Complete(Box::new(state.clone()));
    let (received, sizes) = transfer(&state, &ControlState::default());
    assert!(received == complete);
    assert!(sizes.len() == 5 && sizes.iter().all(|bytes| *bytes < 256 << 10));
    let (received, sizes) = transfer(&state, &earlier);
    assert!(received == complete);
    assert!(matches!(sizes[..], [..4_096]), "{sizes:?}");
    assert!(transfer(&earlier, &state).0 == TransferProgress::Older);

    let decoded = ControlState::decode(&state.encode()).unwrap();
    assert!(decoded == state && decoded.enrolments() == state.enrolments());
}

#[test]
fn the_bytes_of_version_4_are_frozen() {
    let agent = AgentId([7; 32]);
    for (ruling, expected) in [
        (AuthorityRuling::Activated(LIFELONG_SINCE), vec![11, 4]),
        (
            AuthorityRuling::Retire(agent, Stamp::from_bits(9)),
            [&[12][..], &agent.0, &[9]].concat(),
        ),
        (
            AuthorityRuling::WithdrawWork(agent),
            [&[13][..], &agent.0].concat(),
        ),
        (
            AuthorityRuling::Enrol(agent, FLEET),
            [&[14][..], &agent.0, &FLEET.0].concat(),
        ),
        (
            AuthorityRuling::Release(FLEET),
            [&[15][..], &FLEET.0].concat(),
        ),
    ] {
        assert_eq!(crate::wire::encode(1, &ruling)[1..], expected);
    }
    assert_eq!(ControlCommand::Inherit(Vec::new()).encode(), [1, 15, 0]);
}

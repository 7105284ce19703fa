//! Histories: lists of steps that are drawn from a seed, or parsed from their printed form.
//!
//! A step names an act and a number from which its details are drawn. It finds its targets among
//! the records of earlier steps, so every part of a history is a valid history too.

mod acts;
mod claims;
mod curation;
mod erasures;
mod imports;
mod records;
mod rulings;
mod script;
mod trespass;

pub(super) use claims::{PREDICATES, WORDS};
pub(super) use rulings::opening_rulings;
pub(super) use script::{Order, Script};

use acts::Act;
use model::RecordKind;
use sim::chance::SimRng;
use std::fmt;

/// The steps of a group are at most this far apart, so that no block or dismissal lasts for long.
const GROUP_GAP_MAX: usize = 3;
/// Number of our team's groups of acts in a history of two teams.
const GROUPS_BESIDE_THEIRS: usize = 4;

/// One of the two teams that share a database.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Team {
    /// The team whose answers are compared. Acts for the whole database count as its own.
    Ours,
    /// A neighbour, whose acts must change none of our answers.
    Theirs,
}

impl Team {
    /// The prefix of the team's access key and curator. As text, theirs is a prefix of ours.
    pub(super) fn prefix(self) -> &'static str {
        match self {
            Self::Ours => "co://sales-emea",
            Self::Theirs => "co://sales",
        }
    }
}

/// One step of a history. It prints as `ours/vote/17`.
#[derive(Clone, Copy, Debug)]
pub(super) struct Step {
    pub(super) team: Team,
    act: Act,
    number: u64,
}

/// Draws a history in which our team does every act.
pub(super) fn with_every_act(seed: u64) -> Vec<Step> {
    let ours = acts::groups().into_iter().map(|it| (Team::Ours, it));
    let theirs = [vec![Act::Import], vec![Act::Dispute]].map(|it| (Team::Theirs, it));
    shuffled(seed, ours.chain(theirs).collect())
}

/// Draws the first or the second of two histories that together have every act. They take less time
/// than one, since each comparison reads all records.
pub(super) fn with_half_the_acts(seed: u64, half: usize) -> Vec<Step> {
    let groups = sample(seed, acts::groups().len()).into_iter();
    let theirs = (Team::Theirs, vec![Act::Dispute]);
    shuffled(seed, groups.skip(half).step_by(2).chain([theirs]).collect())
}

/// Draws a history in which the other team does all that it may, and ours some acts.
pub(super) fn of_two_teams(seed: u64) -> Vec<Step> {
    let mut groups = sample(seed, GROUPS_BESIDE_THEIRS);
    let theirs = acts::groups().into_iter();
    let theirs = theirs.filter(|group| !group.iter().any(|act| act.is_for_everybody()));
    groups.extend(theirs.map(|it| (Team::Theirs, it)));
    groups.push((Team::Theirs, vec![Act::Trespass; 2]));
    shuffled(seed, groups)
}

/// Draws a short history. Its prohibitions are on one subject each, which some node does not store.
pub(super) fn with_few_acts(seed: u64) -> Vec<Step> {
    let mut groups = sample(seed, 1);
    groups.push((Team::Ours, vec![Act::Prohibition; 2]));
    shuffled(seed, groups)
}

/// Picks `count` groups of acts for our team.
fn sample(seed: u64, count: usize) -> Vec<(Team, Vec<Act>)> {
    let mut chance = SimRng::of(seed).branch("sample", 0);
    let mut groups = acts::groups();
    let pick = |_| (Team::Ours, groups.swap_remove(chance.index(groups.len())));
    (0..count).map(pick).collect()
}

/// Mixes the groups, behind a few steps that give the others something to act on.
fn shuffled(seed: u64, groups: Vec<(Team, Vec<Act>)>) -> Vec<Step> {
    let mut chance = SimRng::of(seed);
    let length: usize = groups.iter().map(|(_, acts)| acts.len()).sum();
    let mut placed = vec![(0, Team::Ours, Act::Import), (0, Team::Ours, Act::Dispute)];
    for (team, acts) in groups {
        let mut place = chance.index(length);
        for act in acts {
            // Any other step would end an idle time, and many make a node scan the disputes anew.
            if !matches!(act, Act::Wait | Act::Record(RecordKind::Source)) {
                place += 1 + chance.index(GROUP_GAP_MAX);
            }
            placed.push((place, team, act));
        }
    }
    placed.sort_by_key(|(place, ..)| *place);
    let step = |(_, team, act)| Step {
        team,
        act,
        number: chance.below(1_000),
    };
    placed.into_iter().map(step).collect()
}

/// Prints a history in the form that [`parse`] reads.
pub(super) fn print(steps: &[Step]) -> String {
    Vec::from_iter(steps.iter().map(Step::to_string)).join(" ")
}

/// Reads a printed history, and panics if it is malformed.
pub(super) fn parse(text: &str) -> Vec<Step> {
    let step = |word: &str| {
        let (name, number) = word.rsplit_once('/')?;
        let number = number.parse().ok()?;
        let acts = acts::groups().into_iter().flatten().chain([Act::Trespass]);
        acts.flat_map(|act| [Team::Ours, Team::Theirs].map(|team| Step { team, act, number }))
            .find(|step| step.to_string() == format!("{name}/{number}"))
    };
    let words = text.split_whitespace();
    words
        .map(|word| step(word).unwrap_or_else(|| panic!("{word} is no step")))
        .collect()
}

impl fmt::Display for Step {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let text = format!("{:?}/{}/{}", self.team, self.act.name(), self.number);
        f.write_str(&text.to_lowercase())
    }
}

//! Turns the steps of a history into orders for a database, and remembers what they stored. It
//! never asks a database, so several databases can get the same orders.

use super::acts::Act;
use super::erasures::ErasedPast;
use super::imports::ImportedTable;
use super::trespass::trespass;
use super::{Step, Team};
use model::record::{Authors, Subject};
use model::{Assertion, Record, RecordBody, RecordId, RecordKind, Timestamp};
use serde_json::{Value, json};
use sim::chance::SimRng;
use sim::client::SigningAuthor;
use sim::world::EPOCH_MS;
use std::time::Duration;

/// Number of a team's agents, and of its subjects.
pub(super) const AGENTS: u64 = 3;
pub(super) const SUBJECTS: u64 = 3;
/// The places of a team's other signing keys, behind those of its agents.
pub(super) const IMPORTER: u64 = AGENTS;
pub(super) const CURATOR: u64 = AGENTS + 1;
const DAY: Duration = Duration::from_secs(86_400);
/// The length of [`Act::Wait`]. It outlasts a value that is about to end.
pub(super) const WAIT: Duration = Duration::from_secs(12);

/// One thing to do to a database.
#[derive(Clone, Debug)]
pub(crate) enum Order {
    /// Stores a record.
    Store(Box<Record>),
    /// Sends a record that repeats an erased value, and must be refused.
    Repeat(Box<Record>),
    /// Sends a ruling or a setting to this path of the admin port.
    Rule(&'static str, Value),
    /// Sends an erasure to this path of the admin port.
    Erase(&'static str, Value),
    /// Lets the nodes run for this time.
    Wait(Duration),
    /// Moves the clocks on by this time.
    Sleep(Duration),
}

/// The state of a history after some steps.
#[derive(Debug, Default)]
pub(crate) struct Script {
    ours: TeamPast,
    theirs: TeamPast,
    /// When the latest step began that may make an ended claim count again.
    pub(crate) may_revive_at_ms: u64,
}

/// What one team has done so far.
#[derive(Debug, Default)]
pub(super) struct TeamPast {
    /// The stored records that are not erased, the oldest first.
    pub(super) records: Vec<Record>,
    /// Sources that claims cite, and that are not stored yet.
    pub(super) awaited: Vec<Record>,
    pub(super) table: ImportedTable,
    /// The times at which values end or begin, in milliseconds since the Unix epoch.
    pub(super) period_ends_ms: Vec<u64>,
    pub(super) erased: ErasedPast,
    /// Number of timestamps given out.
    ticks: u64,
}

/// Draws the orders of one step.
pub(super) struct StepWriter<'a> {
    pub(super) team: Team,
    pub(super) past: &'a mut TeamPast,
    pub(super) chance: SimRng,
    pub(super) now_ms: u64,
    pub(super) orders: Vec<Order>,
    /// Whether the step only erases records whose effects must outlast them.
    pub(super) revives_nothing: bool,
}

impl Script {
    /// Returns the orders of the next step, which begins at `now_ms`.
    pub(crate) fn orders(&mut self, step: Step, now_ms: u64) -> Vec<Order> {
        let earlier_ms = std::mem::replace(&mut self.may_revive_at_ms, now_ms);
        if step.act == Act::Trespass {
            return trespass(&self.ours.records);
        }
        let mut writer = StepWriter {
            team: step.team,
            past: match step.team {
                Team::Ours => &mut self.ours,
                Team::Theirs => &mut self.theirs,
            },
            chance: SimRng::of(step.number),
            now_ms,
            orders: Vec::new(),
            revives_nothing: false,
        };
        writer.act(step.act);
        if writer.revives_nothing {
            self.may_revive_at_ms = earlier_ms;
        }
        writer.orders
    }

    /// The records of a team that are stored and not erased, the oldest first.
    pub(crate) fn records(&self, team: Team) -> &[Record] {
        match team {
            Team::Ours => &self.ours.records,
            Team::Theirs => &self.theirs.records,
        }
    }

    /// The claims of both teams that are stored and not erased.
    pub(crate) fn claims(&self) -> impl Iterator<Item = (RecordId, &Assertion)> {
        let records = self.ours.records.iter().chain(&self.theirs.records);
        records.filter_map(|it| Some((it.id(), it.body().assertion()?)))
    }

    /// The values that only erased claims had.
    pub(crate) fn erased_secrets(&self) -> impl Iterator<Item = &str> {
        self.ours
            .erased_secrets()
            .chain(self.theirs.erased_secrets())
    }

    /// The times at which values end or begin, in milliseconds since the Unix epoch.
    pub(crate) fn period_ends_ms(&self) -> impl Iterator<Item = u64> {
        let ends = self.ours.period_ends_ms.iter();
        ends.chain(&self.theirs.period_ends_ms).copied()
    }
}

/// The signing key at a place among those of a team.
pub(super) fn signer(team: Team, place: u64) -> SigningAuthor {
    SigningAuthor::numbered(100 * (1 + team as u64) + place)
}

pub(super) fn authors(signer: &SigningAuthor) -> Authors {
    Authors::new(vec![signer.agent()]).unwrap()
}

impl StepWriter<'_> {
    fn act(&mut self, act: Act) {
        match act {
            Act::Record(kind) => self.record(kind),
            Act::Dispute => self.dispute(),
            Act::Prohibition => self.prohibition(),
            Act::LongSeries => self.long_series(),
            Act::EndingValue => self.ending_value(),
            Act::Decision => self.decision(),
            Act::Quarantine => self.quarantine(),
            Act::Withdrawal => self.withdrawal(),
            Act::Import => self.import(),
            Act::Prune => self.prune(),
            Act::Undo => self.undo(),
            Act::Trespass => unreachable!("it needs the records of both teams"),
            Act::EndMerge => self.end_merge(),
            Act::Ruling(kind) => self.ruling(kind),
            Act::AppointForAll => self.appoint_for_all(),
            Act::OpenTiers(is_open) => self.setting(json!({"tiers_open": is_open})),
            Act::OpenAgents(is_open) => self.setting(json!({"agents_open": is_open})),
            Act::DefaultLens => self.default_lens(),
            Act::EraseRecord => self.erase_record(),
            Act::EraseSubject => self.erase_row("subject"),
            Act::ErasePrefix => self.erase_row("prefix"),
            Act::EraseImport => self.erase_import(),
            Act::ImportSecret => self.import_secret(),
            Act::EraseSecret => self.erase_secret(),
            Act::Wait => self.orders.push(Order::Wait(WAIT)),
            Act::Sleep => self.orders.push(Order::Sleep(40 * DAY)),
        }
    }

    /// Signs and stores a record, and returns its id.
    pub(super) fn store(&mut self, by: &SigningAuthor, body: impl Into<RecordBody>) -> RecordId {
        self.store_signed(by.sign(body.into()))
    }

    pub(super) fn store_signed(&mut self, record: Record) -> RecordId {
        let id = record.id();
        if !self.past.erased.refuses(&record) {
            self.orders.push(Order::Store(Box::new(record.clone())));
            self.past.records.push(record);
        }
        id
    }

    /// A timestamp in the past that is later than all of the team's earlier ones.
    pub(super) fn tick(&mut self) -> Timestamp {
        self.past.ticks += 1;
        Timestamp::from_ms(EPOCH_MS - 1_000_000_000 + 1_000 * self.past.ticks).unwrap()
    }

    pub(super) fn signer(&self, place: u64) -> SigningAuthor {
        signer(self.team, place)
    }

    pub(super) fn any_agent(&mut self) -> SigningAuthor {
        signer(self.team, self.chance.below(AGENTS))
    }

    /// The signing key of a record of this team.
    pub(super) fn signer_of(&self, record: &Record) -> SigningAuthor {
        let keys = (0..=CURATOR).map(|place| self.signer(place));
        keys.chain([SigningAuthor::steward()])
            .find(|key| record.body().authors().as_slice().contains(&key.agent()))
            .unwrap()
    }

    /// The subject of a row. Once it is erased, the row has a subject with a higher number.
    pub(super) fn subject(&self, row: u64) -> Subject {
        let number = self.subject_number(row);
        Subject::new(format!("{}/{number}", self.team.prefix())).unwrap()
    }

    pub(super) fn subject_number(&self, row: u64) -> u64 {
        let mut numbers = (0..).map(|round| row + round * SUBJECTS);
        numbers
            .find(|it| !self.past.erased.subjects.contains(it))
            .unwrap()
    }

    pub(super) fn any_subject(&mut self) -> Subject {
        let number = self.chance.below(SUBJECTS);
        self.subject(number)
    }

    /// The team's prefix, with a separator at its end.
    pub(super) fn folder(&self) -> Subject {
        Subject::new(format!("{}/", self.team.prefix())).unwrap()
    }

    pub(super) fn one_in(&mut self, cases: u64) -> bool {
        self.chance.below(cases) == 0
    }

    pub(super) fn one_of<T: Clone>(&mut self, choices: &[T]) -> T {
        choices[self.chance.index(choices.len())].clone()
    }

    /// Picks one of the team's records that pass `is_wanted`, and prefers the recent ones.
    pub(super) fn earlier(&mut self, is_wanted: impl Fn(&Record) -> bool) -> Option<Record> {
        let records = Vec::from_iter(self.past.records.iter().rev().filter(|it| is_wanted(it)));
        let recent = 1 + self.chance.index(records.len());
        records.get(self.chance.index(recent)).copied().cloned()
    }

    pub(super) fn earlier_of(&mut self, kind: RecordKind) -> Option<Record> {
        self.earlier(|it| it.body().kind_word() == Some(kind.as_str()))
    }
}

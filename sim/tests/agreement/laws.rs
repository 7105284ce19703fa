//! Plays a history on new databases, and checks a law after its steps.

use super::compare::{Comparison, Disagreements, PrefixCopy, Reference, TableFollower};
use super::database::TestDatabase;
use super::history::{Order, Script, Step, Team};
use super::reads::every_read;
use std::ops::RangeInclusive;

/// Reads this close to the end of a value's period may rightly differ.
const PERIOD_END_MARGIN_MS: u64 = 500;

/// A law that holds after every step of every history.
pub(super) trait Law {
    /// The time of the databases' clocks, in milliseconds since the Unix epoch.
    fn now_ms(&self) -> u64;

    fn pass_until_ms(&mut self, time_ms: u64);

    /// Carries out the orders of one step.
    fn carry_out(&mut self, orders: &[Order], team: Team);

    /// Checks the law. Also returns the latest time of any clock that took part.
    fn check(&mut self, script: &Script) -> (Disagreements, u64);
}

/// Checks a law at a time when no value ends or begins.
pub(super) fn check_between_periods(law: &mut dyn Law, script: &Script) -> Disagreements {
    loop {
        let began_ms = law.now_ms();
        let (found, ended_ms) = law.check(script);
        let during: RangeInclusive<_> = began_ms - PERIOD_END_MARGIN_MS..=ended_ms;
        match script
            .period_ends_ms()
            .filter(|it| during.contains(it))
            .max()
        {
            Some(end_ms) => law.pass_until_ms(end_ms + 2 * PERIOD_END_MARGIN_MS),
            None => return found,
        }
    }
}

/// Carries out a step, and returns its orders.
pub(super) fn take_step(law: &mut dyn Law, script: &mut Script, step: Step) -> Vec<Order> {
    let orders = script.orders(step, law.now_ms());
    law.carry_out(&orders, step.team);
    orders
}

/// Every read agrees with the lens over all records.
pub(super) struct AllReadsAgree {
    database: TestDatabase,
    copies: [PrefixCopy; 2],
    follower: TableFollower,
    earlier: Option<Reference>,
}

impl AllReadsAgree {
    pub(super) fn on(nodes: usize) -> Self {
        let mut database = TestDatabase::found(nodes, true);
        database.run.cluster.subscribe_with_copy(nodes - 1);
        Self {
            database,
            copies: PrefixCopy::whole_and_narrow(),
            follower: TableFollower::default(),
            earlier: None,
        }
    }
}

impl Law for AllReadsAgree {
    fn now_ms(&self) -> u64 {
        self.database.now_ms()
    }

    fn pass_until_ms(&mut self, time_ms: u64) {
        self.database.pass_until_ms(time_ms);
    }

    fn carry_out(&mut self, orders: &[Order], team: Team) {
        for order in orders {
            self.database.carry_out(order, team);
        }
        self.database.rest_after(orders);
        for copy in &mut self.copies {
            copy.follow(&mut self.database, orders);
        }
    }

    fn check(&mut self, script: &Script) -> (Disagreements, u64) {
        for copy in &self.copies {
            self.database.pass_until_ms(copy.now_ms());
        }
        let mut comparison = Comparison::begin(&mut self.database, script, self.earlier.as_ref());
        comparison.reads();
        for copy in &mut self.copies {
            comparison.prefix_copy(copy);
        }
        comparison.table_feeds(&mut self.follower);
        let Comparison {
            restarted,
            right,
            found,
            ..
        } = comparison;
        self.earlier = Some(right);
        (found, restarted.now_ms().max(self.now_ms()))
    }
}

/// Our team's answers are the same with and without the other team's records.
pub(super) struct TeamsAreApart {
    shared: TestDatabase,
    alone: TestDatabase,
}

impl TeamsAreApart {
    pub(super) fn new() -> Self {
        Self {
            shared: TestDatabase::found(1, true),
            alone: TestDatabase::found(1, true),
        }
    }
}

impl Law for TeamsAreApart {
    fn now_ms(&self) -> u64 {
        self.shared.now_ms().max(self.alone.now_ms())
    }

    fn pass_until_ms(&mut self, time_ms: u64) {
        self.shared.pass_until_ms(time_ms);
        self.alone.pass_until_ms(time_ms);
    }

    fn carry_out(&mut self, orders: &[Order], team: Team) {
        for order in orders {
            self.shared.carry_out(order, team);
            if team == Team::Ours {
                self.alone.carry_out(order, team);
            }
        }
        self.shared.rest_after(orders);
        self.pass_until_ms(self.now_ms());
    }

    fn check(&mut self, script: &Script) -> (Disagreements, u64) {
        let requests = every_read(script);
        let [seen, right] = [&mut self.shared, &mut self.alone].map(|database| {
            let keyed = requests
                .iter()
                .map(|it| it.clone().with_key(&database.keys.ours));
            database.ask_all(&Vec::from_iter(keyed))
        });
        let mut found = Disagreements::default();
        found.expect_all("teams", &requests, [seen, right]);
        (found, self.now_ms())
    }
}

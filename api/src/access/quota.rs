//! Quotas: each client's limits per second, and its usage so far.
//!
//! Each node counts usage locally and receives the other nodes' counts every second. It grants the
//! part of a limit that the others leave unused, and never less than its own share. So a client
//! gets the same limit through one node as through all. A node that is cut off from most others
//! grants only its share.

use super::storage::StorageMeter;
use api_types::access::{ClientNetwork, KeyId, KeyLimits};
use model::AgentId;
use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};

/// How long another node's usage report is valid.
const REPORT_TTL: Duration = Duration::from_secs(5);
/// The maximum number of clients that are metered separately. Further networks share one account,
/// as do further agents of a key.
const ACCOUNTS_MAX: usize = 10_000;
/// The idle time after which a client's account may be dropped.
const IDLE_AFTER: Duration = Duration::from_secs(60);
/// The number of consecutive invalid requests after which a client is blocked as faulty.
const REFUSED_MAX: u32 = 100;
/// How long a faulty client gets 429. The block is renewed if its next request is invalid too.
const CLOSED_FOR: Duration = Duration::from_secs(10);

/// A client's usage, either in one second or in total.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct QuotaUse {
    /// The number of requests that the client sent.
    pub requests: u64,
    /// Bytes, sent and received.
    pub bytes: u64,
    /// The time spent serving requests, in microseconds.
    pub time_us: u64,
}

/// A key's usage on this node since the node started.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct KeyTotals {
    /// The name of the key.
    pub name: String,
    /// The key's total usage.
    pub used: QuotaUse,
    /// How many requests were over a limit.
    pub refused: u64,
}

/// The client that a quota account belongs to.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum QuotaHolder {
    Key(KeyId),
    /// An agent under a key family. The second id stands for the agent in usage reports between
    /// nodes; see [`Self::agent`].
    Agent(KeyId, KeyId),
    /// A client network, in a cluster without keys. `None` is the shared account for networks
    /// beyond `ACCOUNTS_MAX`.
    Network(Option<ClientNetwork>),
}

/// The limit that a client has reached.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum QuotaLimit {
    Requests,
    Bytes,
    TimeMs,
    Parallel,
    /// Too many of the client's requests in a row were refused as invalid.
    Refused,
    /// The records per second of one agent.
    Records,
    AgentBytes,
}

/// A rate limit, and how much of it a client has left.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct QuotaStanding {
    pub(crate) limit: u64,
    pub(crate) left: u64,
    /// Seconds until the full quota is available again; after a refusal, until some of it is.
    pub(crate) reset_s: u32,
}

/// A request that is over a limit.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct QuotaExceeded {
    pub(crate) limit: QuotaLimit,
    pub(crate) standing: QuotaStanding,
}

/// Meters the usage of clients, and enforces their limits.
#[derive(Debug, Default)]
pub struct QuotaMeter {
    state: Mutex<MeterState>,
    /// The total bytes that each client has stored.
    pub storage: StorageMeter,
}

#[derive(Debug, Default)]
struct MeterState {
    accounts: BTreeMap<QuotaHolder, QuotaAccount>,
    /// The last usage report of each other node, and when it arrived.
    reports: BTreeMap<u64, (Duration, Vec<(KeyId, QuotaUse)>)>,
    /// Each key's usage on other nodes: the sum of `reports`.
    elsewhere: BTreeMap<KeyId, QuotaUse>,
    /// The number of nodes in the cluster, including this one.
    nodes: usize,
}

/// The amounts of requests, bytes and milliseconds.
type Amounts = [f64; 3];

#[derive(Debug, Default)]
struct QuotaAccount {
    name: String,
    /// The remaining allowance; negative if the client has overdrawn it.
    left: Amounts,
    at: Duration,
    /// The usage in the current second and in the previous one.
    seconds: [Amounts; 2],
    total: Amounts,
    over_limit: u64,
    under_way: u64,
    refused_in_row: u32,
    closed_until: Duration,
    /// Bounds the concurrent reads of a client with a processing time limit. Without a bound, the
    /// client could far exceed its limit before the first read is charged.
    turns: Option<Arc<Semaphore>>,
    /// The processing time limit that `turns` was sized for.
    time_ms: Option<u64>,
}

/// Counts a request as in flight until dropped.
#[derive(Debug)]
pub(crate) struct QuotaPass {
    meter: Arc<QuotaMeter>,
    holder: QuotaHolder,
    limits: KeyLimits,
    turns: Option<Arc<Semaphore>>,
}

impl QuotaHolder {
    /// The holder for an agent under a key family. `None` selects the family's shared account for
    /// agents beyond `ACCOUNTS_MAX`.
    fn agent(family: KeyId, agent: Option<&AgentId>) -> Self {
        let mut hasher = blake3::Hasher::new();
        hasher.update(&family.0);
        hasher.update(agent.map_or(&[], |agent| &agent.0));
        let mut id = KeyId([0; 8]);
        hasher.finalize_xof().fill(&mut id.0);
        Self::Agent(family, id)
    }

    /// The holder's id in usage reports between nodes; `None` for a network, which is not reported.
    fn id(&self) -> Option<KeyId> {
        match self {
            Self::Key(id) | Self::Agent(_, id) => Some(*id),
            Self::Network(_) => None,
        }
    }
}

impl QuotaUse {
    fn amounts(self) -> Amounts {
        let [requests, bytes, time_us] =
            [self.requests, self.bytes, self.time_us].map(|amount| amount as f64);
        [requests, bytes, time_us / 1e3]
    }

    fn of([requests, bytes, time_ms]: Amounts) -> Self {
        // Fractions are rounded up, so that a little use is not reported as none.
        let [requests, bytes, time_us] =
            [requests, bytes, time_ms * 1e3].map(|amount| whole(amount.ceil()));
        Self {
            requests,
            bytes,
            time_us,
        }
    }
}

impl QuotaMeter {
    fn state(&self) -> MutexGuard<'_, MeterState> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Lets a request of a client through, if it is within its limits.
    pub(crate) fn admit(
        self: &Arc<Self>,
        holder: QuotaHolder,
        name: &str,
        limits: &KeyLimits,
        now: Duration,
    ) -> Result<QuotaPass, QuotaExceeded> {
        let mut state = self.state();
        let holder = state.holder(holder, now);
        let grants = state.grants(&holder, limits, now);
        let account = state
            .accounts
            .entry(holder)
            .or_insert_with(|| QuotaAccount {
                name: name.to_owned(),
                left: grants.map(|grant| grant.map_or(0.0, room)),
                at: now,
                ..QuotaAccount::default()
            });
        if account.time_ms != limits.time_ms {
            account.time_ms = limits.time_ms;
            account.turns = turns(limits);
        }
        account.refill(&grants, now);
        if let Some(exceeded) = account.exceeded(limits, &grants, now) {
            account.over_limit += 1;
            return Err(exceeded);
        }
        account.under_way += 1;
        account.take([1.0, 0.0, 0.0]);
        Ok(QuotaPass {
            meter: Arc::clone(self),
            holder,
            limits: *limits,
            turns: account.turns.clone(),
        })
    }

    /// Admits a record of the given size if its agent is within the key's per-agent limits.
    pub(crate) fn admit_record(
        self: &Arc<Self>,
        family: KeyId,
        (agent, bytes): (Option<&AgentId>, u64),
        of_key: &KeyLimits,
        now: Duration,
    ) -> Result<(), QuotaExceeded> {
        let limits = KeyLimits {
            requests: of_key.agent_records,
            bytes: of_key.agent_bytes,
            ..KeyLimits::default()
        };
        let admitted = self.admit(QuotaHolder::agent(family, agent), "", &limits, now);
        let pass = admitted.map_err(|exceeded| QuotaExceeded {
            limit: match exceeded.limit == QuotaLimit::Bytes {
                true => QuotaLimit::AgentBytes,
                false => QuotaLimit::Records,
            },
            ..exceeded
        })?;
        if bytes > 0 {
            let used = QuotaUse {
                bytes,
                ..QuotaUse::default()
            };
            pass.charge(used, now);
        }
        Ok(())
    }

    /// Returns the last second's usage of keys and agents on this node, to report to other nodes.
    pub fn last_second(&self, now: Duration) -> Vec<(KeyId, QuotaUse)> {
        let state = self.state();
        let used = |(holder, account): (&QuotaHolder, &QuotaAccount)| {
            let id = holder.id()?;
            let used = QuotaUse::of(account.last_second(now));
            (used != QuotaUse::default()).then_some((id, used))
        };
        state.accounts.iter().filter_map(used).collect()
    }

    /// Records another node's report of its last second's usage.
    pub fn hear(&self, node: u64, used: Vec<(KeyId, QuotaUse)>, now: Duration) {
        let mut state = self.state();
        state.reports.insert(node, (now, used));
        state.sum_up(now);
    }

    /// Sets the number of nodes in the cluster.
    pub fn set_nodes(&self, nodes: usize) {
        self.state().nodes = nodes;
    }

    /// Returns each key's usage on this node since the node started.
    pub fn totals(&self) -> Vec<KeyTotals> {
        let state = self.state();
        let totals = |(holder, account): (&QuotaHolder, &QuotaAccount)| match holder {
            QuotaHolder::Key(_) => Some(KeyTotals {
                name: account.name.clone(),
                used: QuotaUse::of(account.total),
                refused: account.over_limit,
            }),
            QuotaHolder::Agent(..) | QuotaHolder::Network(_) => None,
        };
        state.accounts.iter().filter_map(totals).collect()
    }
}

impl MeterState {
    /// Chooses the account to charge: the client's own, or a shared one once there are too many
    /// accounts.
    fn holder(&mut self, holder: QuotaHolder, now: Duration) -> QuotaHolder {
        if self.accounts.len() < ACCOUNTS_MAX || self.accounts.contains_key(&holder) {
            return holder;
        }
        // Never evict a key: the control plane bounds their number, and metrics show their totals.
        self.accounts.retain(|holder, account| {
            let is_key = matches!(holder, QuotaHolder::Key(_));
            is_key || account.under_way > 0 || now < account.at + IDLE_AFTER
        });
        let is_full = self.accounts.len() >= ACCOUNTS_MAX;
        match holder {
            QuotaHolder::Network(_) if is_full => QuotaHolder::Network(None),
            QuotaHolder::Agent(family, _) if is_full => QuotaHolder::agent(family, None),
            QuotaHolder::Key(_) | QuotaHolder::Agent(..) | QuotaHolder::Network(_) => holder,
        }
    }

    /// Returns the requests, bytes and processing time per second that this node allows a client.
    fn grants(&self, holder: &QuotaHolder, limits: &KeyLimits, now: Duration) -> [Option<f64>; 3] {
        let Some(id) = holder.id() else {
            return rates(limits).map(|(_, limit)| Some(limit? as f64));
        };
        let elsewhere = self.elsewhere.get(&id).copied().unwrap_or_default();
        let reports = self.reports.values();
        let reachable = reports.filter(|(at, _)| now < *at + REPORT_TTL).count() + 1;
        let is_cut_off = reachable * 2 <= self.nodes;
        let mut elsewhere = elsewhere.amounts().into_iter();
        rates(limits).map(|(_, limit)| {
            let limit = limit? as f64;
            let used = elsewhere.next().unwrap_or_default();
            let share = limit / self.nodes.max(1) as f64;
            Some(if is_cut_off {
                share
            } else {
                share.max(limit - used)
            })
        })
    }

    fn sum_up(&mut self, now: Duration) {
        self.reports.retain(|_, (at, _)| now < *at + REPORT_TTL);
        self.elsewhere.clear();
        for (id, used) in self.reports.values().flat_map(|(_, used)| used) {
            let sum = self.elsewhere.entry(*id).or_default();
            sum.requests = sum.requests.saturating_add(used.requests);
            sum.bytes = sum.bytes.saturating_add(used.bytes);
            sum.time_us = sum.time_us.saturating_add(used.time_us);
        }
    }
}

impl QuotaAccount {
    /// Refills the allowance for the elapsed time, up to one second's worth.
    fn refill(&mut self, grants: &[Option<f64>; 3], now: Duration) {
        self.seconds = self.seconds_at(now);
        let passed = now.saturating_sub(self.at).as_secs_f64();
        self.at = self.at.max(now);
        for (left, grant) in self.left.iter_mut().zip(grants) {
            *left = grant.map_or(0.0, |grant| (*left + grant * passed).min(room(grant)));
        }
    }

    /// Returns the usage in the second that contains `now`, and in the previous one.
    fn seconds_at(&self, now: Duration) -> [Amounts; 2] {
        let [current, _] = self.seconds;
        match now.as_secs().saturating_sub(self.at.as_secs()) {
            0 => self.seconds,
            1 => [Amounts::default(), current],
            _ => Default::default(),
        }
    }

    /// Estimates the usage in the second that ends at `now`.
    fn last_second(&self, now: Duration) -> Amounts {
        let [current, before] = self.seconds_at(now);
        let rest = 1.0 - f64::from(now.subsec_micros()) / 1e6;
        let mut before = before.into_iter();
        current.map(|current| current + before.next().unwrap_or_default() * rest)
    }

    fn exceeded(
        &self,
        limits: &KeyLimits,
        grants: &[Option<f64>; 3],
        now: Duration,
    ) -> Option<QuotaExceeded> {
        let seconds = |wait: f64| u32::try_from(whole(wait.ceil()).max(1)).unwrap_or(u32::MAX);
        let refuse = |limit, (most, reset_s)| {
            let standing = QuotaStanding {
                limit: most,
                left: 0,
                reset_s,
            };
            Some(QuotaExceeded { limit, standing })
        };
        if now < self.closed_until {
            let wait = self.closed_until.saturating_sub(now).as_secs_f64();
            return refuse(QuotaLimit::Refused, (u64::from(REFUSED_MAX), seconds(wait)));
        }
        if let Some(most) = limits.parallel.filter(|most| self.under_way >= *most) {
            return refuse(QuotaLimit::Parallel, (most, 1));
        }
        let rates = rates(limits).into_iter().zip(self.left).zip(grants);
        for (((limit, most), left), grant) in rates {
            if let (Some(most), Some(grant)) = (most, grant)
                && left < 1.0
            {
                return refuse(limit, (most, seconds((1.0 - left) / grant)));
            }
        }
        None
    }

    fn take(&mut self, amounts: Amounts) {
        let [current, _] = &mut self.seconds;
        for sums in [current, &mut self.total] {
            sums.iter_mut()
                .zip(amounts)
                .for_each(|(sum, one)| *sum += one);
        }
        let left = self.left.iter_mut().zip(amounts);
        left.for_each(|(left, one)| *left -= one);
    }
}

impl QuotaPass {
    /// Waits for a concurrency permit. Returns `None` at once if the client has no processing time
    /// limit.
    pub(crate) async fn turn(&self) -> Option<OwnedSemaphorePermit> {
        let turns = Arc::clone(self.turns.as_ref()?);
        turns.acquire_owned().await.ok()
    }

    /// Refuses an admitted request if its client has since used up its processing time.
    pub(crate) fn check_time(&self, now: Duration) -> Result<(), QuotaExceeded> {
        let mut state = self.meter.state();
        let grants = state.grants(&self.holder, &self.limits, now);
        let Some(account) = state.accounts.get_mut(&self.holder) else {
            return Ok(());
        };
        account.refill(&grants, now);
        let limits = KeyLimits {
            time_ms: self.limits.time_ms,
            ..KeyLimits::default()
        };
        let Some(exceeded) = account.exceeded(&limits, &grants, now) else {
            return Ok(());
        };
        account.over_limit += 1;
        Err(exceeded)
    }

    /// Charges usage to the client. Returns the time until it is within its limits again, which is
    /// used to throttle streams.
    pub(crate) fn charge(&self, used: QuotaUse, now: Duration) -> Duration {
        let mut state = self.meter.state();
        let grants = state.grants(&self.holder, &self.limits, now);
        let Some(account) = state.accounts.get_mut(&self.holder) else {
            return Duration::ZERO;
        };
        account.refill(&grants, now);
        account.take(used.amounts());
        let waits = account.left.iter().zip(grants);
        let waits = waits.filter_map(|(left, grant)| Some(-left / grant?));
        Duration::try_from_secs_f64(waits.fold(0.0, f64::max)).unwrap_or(Duration::MAX)
    }

    /// Charges the final usage of a request, and records whether it was refused as invalid. Returns
    /// the client's remaining request quota, if it has a request limit.
    pub(crate) fn end(
        &self,
        used: QuotaUse,
        is_refused: Option<bool>,
        now: Duration,
    ) -> Option<QuotaStanding> {
        let mut state = self.meter.state();
        let grants = state.grants(&self.holder, &self.limits, now);
        let account = state.accounts.get_mut(&self.holder)?;
        account.refill(&grants, now);
        account.take(used.amounts());
        account.refused_in_row = match is_refused {
            Some(true) => account.refused_in_row.saturating_add(1),
            Some(false) => 0,
            None => account.refused_in_row,
        };
        if is_refused == Some(true) && account.refused_in_row >= REFUSED_MAX {
            account.closed_until = now + CLOSED_FOR;
        }
        let [left, ..] = account.left;
        Some(QuotaStanding {
            limit: self.limits.requests?,
            left: whole(left),
            reset_s: 1,
        })
    }
}

impl Drop for QuotaPass {
    fn drop(&mut self) {
        if let Some(account) = self.meter.state().accounts.get_mut(&self.holder) {
            account.under_way = account.under_way.saturating_sub(1);
        }
    }
}

/// The burst size for a rate: one second's worth, and at least one request.
fn room(grant: f64) -> f64 {
    grant.max(1.0)
}

/// Rounds an amount down; negative amounts become zero.
#[expect(
    clippy::cast_possible_truncation,
    clippy::cast_sign_loss,
    reason = "a cast takes the nearest number that there is"
)]
fn whole(amount: f64) -> u64 {
    amount as u64
}

/// Creates a semaphore with one permit per second of the processing time limit, rounded up.
fn turns(limits: &KeyLimits) -> Option<Arc<Semaphore>> {
    let seconds = limits.time_ms?.div_ceil(1_000).max(1);
    let turns = usize::try_from(seconds).unwrap_or(Semaphore::MAX_PERMITS);
    Some(Arc::new(Semaphore::new(turns.min(Semaphore::MAX_PERMITS))))
}

fn rates(limits: &KeyLimits) -> [(QuotaLimit, Option<u64>); 3] {
    [
        (QuotaLimit::Requests, limits.requests),
        (QuotaLimit::Bytes, limits.bytes),
        (QuotaLimit::TimeMs, limits.time_ms),
    ]
}

#[cfg(test)]
mod tests {
    use super::*;
    use futures_util::FutureExt as _;

    const KEY: KeyId = KeyId([1; 8]);
    const TEN: KeyLimits = KeyLimits {
        requests: Some(10),
        bytes: None,
        time_ms: None,
        parallel: None,
        storage_bytes: None,
        agent_records: None,
        agent_bytes: None,
    };

    fn at(ms: u64) -> Duration {
        Duration::from_millis(ms)
    }

    fn ask(
        meter: &Arc<QuotaMeter>,
        limits: &KeyLimits,
        ms: u64,
    ) -> Result<QuotaPass, QuotaExceeded> {
        meter.admit(QuotaHolder::Key(KEY), "a", limits, at(ms))
    }

    /// Sends `each` requests a second to every meter for ten seconds, and counts those admitted.
    fn flood(meters: &[Arc<QuotaMeter>], each: u64, are_in_touch: bool) -> usize {
        let mut through = 0;
        for ms in (0..10_000).step_by(usize::try_from(1000 / each).unwrap()) {
            for (node, meter) in meters.iter().enumerate() {
                through += usize::from(ask(meter, &TEN, ms).is_ok());
                if ms % 1000 == 500 && are_in_touch {
                    let used = meter.last_second(at(ms));
                    let others = meters
                        .iter()
                        .enumerate()
                        .filter(|(other, _)| *other != node);
                    others.for_each(|(_, other)| other.hear(node as u64, used.clone(), at(ms)));
                }
            }
        }
        through
    }

    fn meters(count: usize) -> Vec<Arc<QuotaMeter>> {
        let meter = || {
            let meter = QuotaMeter::default();
            meter.set_nodes(count);
            Arc::new(meter)
        };
        std::iter::repeat_with(meter).take(count).collect()
    }

    #[test]
    fn a_limit_holds_at_one_node_and_over_all() {
        let alone = flood(&meters(1), 50, true);
        assert!((100..=111).contains(&alone), "{alone}");
        let all = flood(&meters(3), 50, true);
        assert!((100..=130).contains(&all), "{all}");
        let apart = flood(&meters(3), 50, false);
        assert!((95..=115).contains(&apart), "{apart}: each grants a third");
    }

    #[test]
    fn a_client_of_one_node_of_three_gets_the_whole_limit() {
        let meters = meters(3);
        let [own, others @ ..] = meters.as_slice() else {
            panic!("there are three");
        };
        let mut through = 0;
        for ms in (0..10_000).step_by(20) {
            through += usize::from(ask(own, &TEN, ms).is_ok());
            for (node, other) in others.iter().enumerate() {
                own.hear(node as u64, other.last_second(at(ms)), at(ms));
            }
        }
        assert!((98..=111).contains(&through), "{through}");
    }

    #[test]
    fn each_agent_under_a_key_has_records_of_its_own_over_all_nodes() {
        let meters = meters(3);
        let mut runaway = 0;
        let mut quiet = 0;
        let limits = KeyLimits {
            agent_records: Some(10),
            ..KeyLimits::default()
        };
        let sent = |meter: &Arc<QuotaMeter>, agent, ms| {
            let admitted =
                meter.admit_record(KEY, (Some(&AgentId([agent; 32])), 0), &limits, at(ms));
            usize::from(admitted.is_ok())
        };
        for ms in (0..10_000).step_by(20) {
            for (node, meter) in meters.iter().enumerate() {
                runaway += sent(meter, 1, ms);
                if ms % 1000 == 500 {
                    quiet += sent(meter, 2, ms);
                    let used = meter.last_second(at(ms));
                    let others = meters.iter().enumerate();
                    let others = others.filter(|(other, _)| *other != node);
                    others.for_each(|(_, other)| other.hear(node as u64, used.clone(), at(ms)));
                }
            }
        }
        assert!((100..=130).contains(&runaway), "{runaway}");
        assert_eq!(quiet, 30);
        assert!(meters[0].totals().is_empty(), "metrics have keys alone");
    }

    #[test]
    fn a_client_waits_off_its_usage_beyond_a_limit() {
        let meter = &meters(1)[0];
        let limits = KeyLimits {
            bytes: Some(1000),
            ..KeyLimits::default()
        };
        let pass = ask(meter, &limits, 0).unwrap();
        let used = QuotaUse {
            bytes: 3500,
            ..QuotaUse::default()
        };
        assert_eq!(pass.charge(used, at(0)), at(2500));
        let over = ask(meter, &limits, 100).unwrap_err();
        assert_eq!((over.limit, over.standing.reset_s), (QuotaLimit::Bytes, 3));
        assert!(ask(meter, &limits, 2400).is_err() && ask(meter, &limits, 2600).is_ok());
        assert_eq!(meter.totals()[0].used.bytes, 3500);
        assert_eq!(meter.totals()[0].refused, 2);
    }

    #[tokio::test]
    async fn a_key_with_little_time_gets_its_answers_one_after_the_other() {
        let meter = &meters(1)[0];
        let limits = KeyLimits {
            time_ms: Some(200),
            ..KeyLimits::default()
        };
        let first = ask(meter, &limits, 0).unwrap();
        let second = ask(meter, &limits, 0).unwrap();
        let turn = first.turn().await.unwrap();
        let waits = second.turn();
        let mut waits = std::pin::pin!(waits);
        assert!(waits.as_mut().now_or_never().is_none());
        first.charge(
            QuotaUse {
                time_us: 500_000,
                ..QuotaUse::default()
            },
            at(500),
        );
        drop(turn);
        assert!(waits.await.is_some());
        // The first request used up the time limit while the second was waiting.
        assert_eq!(
            second.check_time(at(500)).unwrap_err().limit,
            QuotaLimit::TimeMs
        );
        assert_eq!(second.check_time(at(2_500)), Ok(()));
    }

    #[test]
    fn only_so_many_requests_are_under_way_at_once() {
        let meter = &meters(1)[0];
        let limits = KeyLimits {
            parallel: Some(1),
            ..KeyLimits::default()
        };
        let first = ask(meter, &limits, 0).unwrap();
        assert_eq!(
            ask(meter, &limits, 0).unwrap_err().limit,
            QuotaLimit::Parallel
        );
        drop(first);
        assert!(ask(meter, &limits, 0).is_ok());
    }

    #[test]
    fn a_program_that_sends_only_refused_requests_is_held_off() {
        let meter = &meters(1)[0];
        let limits = KeyLimits::default();
        let refuse = |ms| {
            ask(meter, &limits, ms).map(|pass| pass.end(QuotaUse::default(), Some(true), at(ms)))
        };
        assert!((0..100).all(|_| refuse(0).is_ok()));
        let held_off = refuse(1).unwrap_err();
        assert_eq!(
            (held_off.limit, held_off.standing.reset_s),
            (QuotaLimit::Refused, 10)
        );
        assert!(
            refuse(10_000).is_ok() && refuse(10_001).is_err(),
            "one more try"
        );
        let taken = ask(meter, &limits, 20_000).unwrap();
        taken.end(QuotaUse::default(), Some(false), at(20_000));
        assert!((0..99).all(|_| refuse(20_000).is_ok()) && refuse(20_000).is_ok());
    }

    #[test]
    fn too_many_clients_share_a_count() {
        let mut state = MeterState::default();
        let network = |number: u32| {
            let address = std::net::IpAddr::from(std::net::Ipv4Addr::from_bits(number));
            QuotaHolder::Network(Some(address.into()))
        };
        for number in 0..ACCOUNTS_MAX {
            let account = QuotaAccount {
                at: at(1),
                ..QuotaAccount::default()
            };
            state
                .accounts
                .insert(network(u32::try_from(number).unwrap()), account);
        }
        let newcomer = network(u32::MAX);
        assert_eq!(state.holder(newcomer, at(2)), QuotaHolder::Network(None));
        assert_eq!(state.holder(network(5), at(2)), network(5));
        assert_eq!(state.holder(newcomer, at(61_001)), newcomer);
        assert!(state.accounts.is_empty());
    }
}

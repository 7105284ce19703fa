//! One seed of one scenario, from an empty cluster to a verdict.
//!
//! [`SimRun`] steps the simulation and lets the invariants watch each step. A run has three phases.
//! First the scenario injects faults while clients write. Then all faults are healed, and every
//! node must become ready and accept writes within a time limit. Finally the clients stop, and the
//! invariants are checked at rest.

use crate::chance::SimRng;
use crate::client::{HttpAnswer, HttpRequest, NoAnswer, SigningAuthor};
use crate::cluster::{ClusterShape, ProcessState, SimCluster};
use crate::coverage::{ReachedSites, reached};
use crate::invariants::Invariant;
use crate::lag::lags;
use crate::scenario::Scenario;
use crate::trace::SimTime;
use crate::world::{DiskTiming, FaultRates};
use model::AgentId;
use std::collections::BTreeSet;
use std::time::Duration;

/// Timeout of the simulation's own requests to a client port.
const QUESTION_DEADLINE: Duration = Duration::from_secs(5);
/// Timeout of admin requests. A node may wait several seconds for a leader before it responds.
const COMMAND_DEADLINE: Duration = Duration::from_secs(15);
/// Polling interval for conditions that need requests to nodes.
const LOOK_EVERY: Duration = Duration::from_millis(50);
/// How long clients must write without a failure after all faults are healed.
const MENDED_WRITING: Duration = Duration::from_secs(2);

/// Why the simulation run of one seed failed.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum RunFailure {
    /// An invariant does not hold.
    #[error("{invariant} does not hold: {detail}")]
    Violated {
        /// The invariant's name.
        invariant: &'static str,
        /// A description of the violation.
        detail: String,
    },
    /// An expected event did not happen within its limit of simulated time.
    #[error("timed out after {limit:?} waiting until {what}")]
    Stuck {
        /// A description of the event that did not happen in time.
        what: String,
        /// The time limit that was exceeded.
        limit: Duration,
    },
    /// A node panicked, or turmoil gave up.
    #[error("{0}")]
    Broken(String),
}

/// The measurements of a simulation run, such as recovery times and counts of writes.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct RunFigures {
    /// For each fault: how long clients saw errors.
    pub recovery: Vec<Duration>,
    /// Acknowledged records that public reads do not find any more.
    pub lost: u64,
    /// For each fault and surviving node: the time until that node detected the failure.
    pub detection: Vec<Duration>,
    /// For each loss of the leader: the time until a surviving node reported a new one.
    pub failover: Vec<Duration>,
    /// Replication lag of each acknowledged record, from its first owner to its last. Empty unless
    /// [`SimRun::measure_lag`] was called.
    pub lag: Vec<Duration>,
    /// Writes that clients began.
    pub writes: u64,
    /// Writes that were acknowledged.
    pub acknowledged: u64,
    /// Writes that clients gave up after their last attempt.
    pub given_up: u64,
}

/// The result of running one seed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RunOutcome {
    /// The reason why the run failed; `None` if it passed.
    pub failure: Option<RunFailure>,
    /// The recovery times, write counts and other measurements of the run.
    pub figures: RunFigures,
    /// How much time was simulated.
    pub simulated: Duration,
    /// The faults and decisions that the run covered.
    pub reached: ReachedSites,
}

/// A simulation run in progress.
#[derive(Debug)]
pub struct SimRun {
    /// The cluster. Scenarios inject faults through its methods.
    pub cluster: SimCluster,
    /// Random stream for the scenario's own decisions.
    pub chance: SimRng,
    /// The run's seed, for scenarios that enumerate their cases instead of drawing them at random.
    pub seed: u64,
    /// The recovery times, write counts and other measurements collected so far.
    pub figures: RunFigures,
    invariants: Vec<Box<dyn Invariant>>,
    /// Whether the cluster is founded and serving before faults are injected.
    is_founded: bool,
    /// Nodes that never come back, or do not belong to the cluster yet.
    gone: BTreeSet<usize>,
    /// Nodes in `gone` that keep running, isolated from all other nodes.
    cut_off: BTreeSet<usize>,
    /// Number of nodes that were drained and have left the cluster.
    drained: usize,
    /// The time of each fault, and whether the clients' recovery time is measured for it.
    faults: Vec<(Duration, bool)>,
    /// How many acknowledgements the invariants have seen.
    watched: usize,
    /// Whether the replication lag is counted at the end.
    measures_lag: bool,
}

/// Runs one seed of a scenario. A panic in a node propagates to the caller.
pub fn run(scenario: &Scenario, seed: u64, now: SimTime) -> RunOutcome {
    let mut run = SimRun::new((scenario.shape)(), (scenario.invariants)(), seed, now);
    let failure = run.phases(scenario).err();
    run.finish();
    let reached = reached(run.cluster.faults());
    RunOutcome {
        failure,
        simulated: run.cluster.elapsed(),
        figures: run.figures,
        reached,
    }
}

impl SimRun {
    /// Creates a run at time zero, watched by `invariants`.
    pub fn new(
        shape: ClusterShape,
        invariants: Vec<Box<dyn Invariant>>,
        seed: u64,
        now: SimTime,
    ) -> Self {
        let chance = SimRng::of(seed);
        Self {
            cluster: SimCluster::new(shape, &chance, now),
            chance: chance.branch("scenario", 0),
            seed,
            figures: RunFigures::default(),
            invariants,
            is_founded: shape.is_founded,
            drained: 0,
            gone: (shape.founders()..shape.nodes).collect(),
            cut_off: BTreeSet::new(),
            faults: Vec::new(),
            watched: 0,
            measures_lag: false,
        }
    }

    fn phases(&mut self, scenario: &Scenario) -> Result<(), RunFailure> {
        if !self.is_founded {
            (scenario.faults)(self)?;
            self.mend();
            return self.check();
        }
        self.start_all(scenario.liveness_max)?;
        self.appoint_curators(scenario.liveness_max)?;
        self.cluster
            .operations()
            .start(self.chance.branch("operations", 0));
        self.cluster.lists().start(self.chance.branch("lists", 0));
        self.cluster.set_writing(true);
        (scenario.faults)(self)?;
        self.mend();
        self.pass(self.cluster.hang_left())?;
        self.until_ready(scenario.liveness_max)?;
        self.until_writes_succeed(scenario.liveness_max)?;
        self.stop_writing(scenario.liveness_max)?;
        self.check()
    }

    /// Stops the clients, and waits until no write is under way.
    ///
    /// # Errors
    ///
    /// On a timeout or a failed step, like [`SimRun::until`].
    pub fn stop_writing(&mut self, limit: Duration) -> Result<(), RunFailure> {
        self.cluster.set_writing(false);
        self.until("no write is under way", limit, |run| {
            run.cluster.history().pending() == 0
        })
    }

    /// Starts all nodes of the cluster and waits until they are ready.
    ///
    /// # Errors
    ///
    /// If [`SimRun::until_ready`] fails.
    pub fn start_all(&mut self, limit: Duration) -> Result<(), RunFailure> {
        for node in self.staying() {
            self.cluster.start(node);
        }
        self.until_ready(limit)
    }

    /// Appoints the workload's curators, so that their outcomes, retractions, aliases and rules
    /// take effect.
    ///
    /// # Errors
    ///
    /// [`RunFailure::Stuck`] if an appointment exceeds `limit`, or any error of [`SimRun::step`].
    pub fn appoint_curators(&mut self, limit: Duration) -> Result<(), RunFailure> {
        self.appoint(SigningAuthor::curator().agent(), limit)?;
        self.appoint(SigningAuthor::steward().agent(), limit)
    }

    fn appoint(&mut self, agent: AgentId, limit: Duration) -> Result<(), RunFailure> {
        let begun = self.cluster.elapsed();
        let ruling = format!("{{\"ruling\":\"appoint\",\"agent_id\":\"{agent}\"}}").into_bytes();
        let node = self.staying().first().copied().unwrap_or_default();
        loop {
            let answer = self.ask_admin(
                node,
                HttpRequest::post("/v1/admin/authorities", ruling.clone()),
            )?;
            if answer.is_ok_and(|answer| answer.status == 200) {
                return Ok(());
            }
            if self.cluster.elapsed() - begun >= limit {
                return Err(RunFailure::Stuck {
                    what: "a curator is appointed".to_owned(),
                    limit,
                });
            }
            self.pass(LOOK_EVERY)?;
        }
    }

    /// Advances the simulation by one step, and checks the invariants.
    ///
    /// # Errors
    ///
    /// [`RunFailure::Broken`] if turmoil fails, or [`RunFailure::Violated`] if an invariant fails.
    pub fn step(&mut self) -> Result<(), RunFailure> {
        self.cluster.step().map_err(RunFailure::Broken)?;
        let news = self.cluster.history().acknowledged(self.watched);
        self.watched += news.len();
        self.invariants.iter_mut().try_for_each(|invariant| {
            let seen = invariant.watch(&self.cluster, &news);
            seen.map_err(|detail| RunFailure::Violated {
                invariant: invariant.name(),
                detail,
            })
        })
    }

    /// Advances the simulation by `time`.
    ///
    /// # Errors
    ///
    /// If [`SimRun::step`] fails.
    pub fn pass(&mut self, time: Duration) -> Result<(), RunFailure> {
        let until = self.cluster.elapsed() + time;
        while self.cluster.elapsed() < until {
            self.step()?;
        }
        Ok(())
    }

    /// Advances the simulation until `condition` holds. `what` describes it in the error.
    ///
    /// # Errors
    ///
    /// [`RunFailure::Stuck`] if the wait exceeds `limit`, or any error of [`SimRun::step`].
    pub fn until(
        &mut self,
        what: &str,
        limit: Duration,
        mut condition: impl FnMut(&Self) -> bool,
    ) -> Result<(), RunFailure> {
        let begun = self.cluster.elapsed();
        while !condition(self) {
            if self.cluster.elapsed() - begun >= limit {
                return Err(RunFailure::Stuck {
                    what: what.to_owned(),
                    limit,
                });
            }
            self.step()?;
        }
        Ok(())
    }

    /// Advances the simulation while `condition` holds, for at most `limit`.
    ///
    /// # Errors
    ///
    /// If [`SimRun::step`] fails.
    pub fn pass_while(
        &mut self,
        limit: Duration,
        mut condition: impl FnMut(&Self) -> bool,
    ) -> Result<(), RunFailure> {
        let until = self.cluster.elapsed() + limit;
        while self.cluster.elapsed() < until && condition(self) {
            self.step()?;
        }
        Ok(())
    }

    /// Picks a random node.
    pub fn any_node(&mut self) -> usize {
        self.chance.index(self.cluster.nodes())
    }

    /// Picks two distinct random nodes, or the only node twice.
    pub fn two_nodes(&mut self) -> (usize, usize) {
        let one = self.any_node();
        let others = self.cluster.nodes().saturating_sub(1);
        (
            one,
            (one + 1 + self.chance.index(others)) % self.cluster.nodes().max(1),
        )
    }

    /// Sends a request to a node's client port, and advances the simulation until the response or a
    /// timeout.
    ///
    /// # Errors
    ///
    /// If [`SimRun::step`] fails. A missing response is the inner [`NoAnswer`], and does not fail
    /// the run.
    pub fn ask(
        &mut self,
        node: usize,
        request: HttpRequest,
    ) -> Result<Result<HttpAnswer, NoAnswer>, RunFailure> {
        self.ask_within(node, request, QUESTION_DEADLINE)
    }

    /// Like [`SimRun::ask`], for a response that may take up to `deadline`.
    ///
    /// # Errors
    ///
    /// If the run fails while waiting, like [`SimRun::ask`].
    pub fn ask_within(
        &mut self,
        node: usize,
        request: HttpRequest,
        deadline: Duration,
    ) -> Result<Result<HttpAnswer, NoAnswer>, RunFailure> {
        let asked = self.cluster.put(node, request, deadline);
        Ok(self.answers(&[asked])?.pop().unwrap_or(Err(NoAnswer)))
    }

    /// Sends requests concurrently, and returns the responses in the same order.
    ///
    /// # Errors
    ///
    /// If the run fails while waiting, like [`SimRun::ask`].
    pub fn ask_all(
        &mut self,
        questions: Vec<(usize, HttpRequest)>,
    ) -> Result<Vec<Result<HttpAnswer, NoAnswer>>, RunFailure> {
        let put = |(node, request)| self.cluster.put(node, request, QUESTION_DEADLINE);
        let asked: Vec<_> = questions.into_iter().map(put).collect();
        self.answers(&asked)
    }

    /// Sends a request to a node's admin port, and waits like [`SimRun::ask`].
    ///
    /// # Errors
    ///
    /// If the run fails while waiting, like [`SimRun::ask`].
    pub fn ask_admin(
        &mut self,
        node: usize,
        request: HttpRequest,
    ) -> Result<Result<HttpAnswer, NoAnswer>, RunFailure> {
        let asked = self.cluster.put_admin(node, request, COMMAND_DEADLINE);
        let mut answers = self.answers(&[asked])?;
        Ok(answers.pop().unwrap_or(Err(NoAnswer)))
    }

    /// Sends `request` to the admin port of each of `nodes`, and returns the responses in order.
    ///
    /// # Errors
    ///
    /// If the run fails while waiting, like [`SimRun::ask`].
    pub fn ask_operators(
        &mut self,
        nodes: &[usize],
        request: &HttpRequest,
    ) -> Result<Vec<Result<HttpAnswer, NoAnswer>>, RunFailure> {
        let ask = |node: &usize| {
            self.cluster
                .put_admin(*node, request.clone(), COMMAND_DEADLINE)
        };
        let asked: Vec<_> = nodes.iter().map(ask).collect();
        self.answers(&asked)
    }

    fn answers(
        &mut self,
        asked: &[crate::cluster::OpenQuestion],
    ) -> Result<Vec<Result<HttpAnswer, NoAnswer>>, RunFailure> {
        loop {
            let answers: Option<Vec<_>> = asked
                .iter()
                .map(crate::cluster::OpenQuestion::answer)
                .collect();
            if let Some(answers) = answers {
                return Ok(answers);
            }
            self.step()?;
        }
    }

    /// Marks a fault at the current time. Its recovery time runs until the last client error before
    /// the next call of `fault` or `trouble`.
    pub fn fault(&mut self) {
        self.faults.push((self.cluster.elapsed(), true));
    }

    /// Marks the start of a disruption during which errors are expected. Later client errors do not
    /// count towards the previous fault's recovery time.
    pub fn trouble(&mut self) {
        self.faults.push((self.cluster.elapsed(), false));
    }

    /// Turns on the measurement of replication lag, which is meaningful only in runs without
    /// faults.
    pub fn measure_lag(&mut self) {
        self.measures_lag = true;
    }

    /// Marks a node as permanently gone, so that it is not restarted when faults are healed.
    pub fn forget(&mut self, node: usize) {
        self.gone.insert(node);
    }

    /// Starts a node if needed, and keeps it isolated when faults are healed.
    pub fn leave_cut_off(&mut self, node: usize) {
        self.cluster.start(node);
        self.cut_off.insert(node);
    }

    /// Marks a node as drained and permanently gone.
    pub fn let_go(&mut self, node: usize) {
        self.drained += 1;
        self.forget(node);
    }

    /// Number of nodes that were drained and have left the cluster.
    pub fn drained(&self) -> usize {
        self.drained
    }

    /// Notes that a node belongs to the cluster from now on.
    pub fn welcome(&mut self, node: usize) {
        self.gone.remove(&node);
    }

    /// Advances the simulation by a random time between 0.5 s and `seconds`.
    ///
    /// # Errors
    ///
    /// If [`SimRun::step`] fails.
    pub fn pass_up_to_seconds(&mut self, seconds: u64) -> Result<(), RunFailure> {
        let time = self
            .chance
            .between(Duration::from_millis(500), Duration::from_secs(seconds));
        self.pass(time)
    }

    /// The members that must be up at the end of the run: all nodes except those that are
    /// permanently gone or have not joined.
    pub fn staying(&self) -> Vec<usize> {
        (0..self.cluster.nodes())
            .filter(|node| !self.gone.contains(node))
            .collect()
    }

    /// Heals all faults, and restarts every remaining node that is down.
    fn mend(&mut self) {
        self.cluster.heal();
        self.cut_off
            .iter()
            .for_each(|node| self.cluster.isolate(*node));
        self.cluster.lose_calls(&[]);
        for node in 0..self.cluster.nodes() {
            self.cluster.set_network_faults(node, FaultRates::default());
            self.cluster.set_timing(node, DiskTiming::ORDINARY);
            self.cluster.set_skew_ms(node, 0);
        }
        for node in self.staying() {
            if matches!(
                self.cluster.process(node),
                ProcessState::Ended(_) | ProcessState::Stopped | ProcessState::Off
            ) {
                self.cluster.start(node);
            }
        }
    }

    /// Waits until every remaining node reports that it is ready.
    ///
    /// # Errors
    ///
    /// [`RunFailure::Stuck`] after `limit`, with the responses of the unready nodes, or any error
    /// of [`SimRun::step`].
    pub fn until_ready(&mut self, limit: Duration) -> Result<(), RunFailure> {
        self.until_ready_among(&self.staying(), limit)
    }

    /// Waits until each of `nodes` reports that it is ready.
    ///
    /// # Errors
    ///
    /// On a timeout or a failed step, like [`SimRun::until_ready`].
    pub fn until_ready_among(
        &mut self,
        nodes: &[usize],
        limit: Duration,
    ) -> Result<(), RunFailure> {
        let begun = self.cluster.elapsed();
        loop {
            let questions = nodes
                .iter()
                .map(|node| (*node, HttpRequest::get("/v1/ready")))
                .collect();
            let answers = self.ask_all(questions)?;
            let waiting: Vec<_> = nodes
                .iter()
                .zip(answers)
                .filter(|(_, answer)| !is_ready(answer))
                .collect();
            if waiting.is_empty() {
                return Ok(());
            }
            if self.cluster.elapsed() - begun >= limit {
                let says = |(node, answer): (&usize, Result<HttpAnswer, NoAnswer>)| {
                    let answer =
                        answer.map_or_else(|lost| lost.to_string(), |answer| answer.text());
                    format!("node {node} ({:?}): {answer}", self.cluster.process(*node))
                };
                let what = waiting.into_iter().map(says).collect::<Vec<_>>().join("; ");
                return Err(RunFailure::Stuck {
                    what: format!("all nodes are ready: {what}"),
                    limit,
                });
            }
            self.pass(LOOK_EVERY)?;
        }
    }

    /// Waits for a period of `MENDED_WRITING` in which some writes succeed and none is abandoned.
    fn until_writes_succeed(&mut self, limit: Duration) -> Result<(), RunFailure> {
        let begun = self.cluster.elapsed();
        loop {
            let history = self.cluster.history();
            let acknowledged = history.acknowledgements();
            let given_up = history.given_up();
            self.pass(MENDED_WRITING)?;
            let history = self.cluster.history();
            if history.acknowledgements() > acknowledged && history.given_up() == given_up {
                return Ok(());
            }
            if self.cluster.elapsed() - begun >= limit {
                return Err(RunFailure::Stuck {
                    what: "writes succeed".to_owned(),
                    limit,
                });
            }
        }
    }

    /// Checks the invariants. The cluster must be at rest.
    ///
    /// # Errors
    ///
    /// [`RunFailure::Violated`] if an invariant does not hold, or any error of [`SimRun::step`].
    pub fn check(&mut self) -> Result<(), RunFailure> {
        let mut invariants = std::mem::take(&mut self.invariants);
        let checked = self.check_now(&mut invariants);
        self.invariants = invariants;
        checked
    }

    /// Checks `invariants`, which may differ from those that watch the run.
    pub(crate) fn check_now(
        &mut self,
        invariants: &mut [Box<dyn Invariant>],
    ) -> Result<(), RunFailure> {
        invariants.iter_mut().try_for_each(|invariant| {
            invariant
                .check(self)?
                .map_err(|detail| RunFailure::Violated {
                    invariant: invariant.name(),
                    detail,
                })
        })
    }

    /// Computes the final measurements: write counts, replication lag and recovery times.
    fn finish(&mut self) {
        let history = self.cluster.history();
        let count = |number: usize| u64::try_from(number).unwrap_or(u64::MAX);
        self.figures.writes = count(history.len());
        self.figures.acknowledged = count(history.acknowledgements());
        self.figures.given_up = count(history.given_up());
        if self.measures_lag {
            self.figures.lag = lags(&self.cluster);
        }
        let ends = self
            .faults
            .iter()
            .skip(1)
            .map(|(at, _)| *at)
            .chain([Duration::MAX]);
        let counted = self
            .faults
            .iter()
            .zip(ends)
            .filter(|((_, counted), _)| *counted);
        let times = counted.map(|((fault, _), until)| history.recovery_time(*fault, until));
        self.figures.recovery.extend(times);
    }
}

fn is_ready(answer: &Result<HttpAnswer, NoAnswer>) -> bool {
    answer.as_ref().is_ok_and(|answer| answer.status == 200)
}

//! Gathers claims from the owners of partitions: chooses the nodes, and merges their responses.
//!
//! It carries out the decisions of [`cluster::replication::read`].

use crate::read::gather::ClaimGatherer;
use crate::read::gather::all_owners::from_all;
use crate::read::gather::ask::{AskError, ScanAnswer};
use crate::read::gather::merge::{AnswerReach, NodeAnswer, UnitedAnswers, unite};
use crate::read::gather::shares::share_of;
use resolve::plan::ALL_STATEMENTS;
use resolve::scan::ScannedQuestion;

use ::cluster::placement::PlacementTable;
use ::cluster::replication::read::one::{Output, ReadOne, ReadOutcome, Settings};
use ::cluster::replication::read::{Input, ReadReplica};
use ::cluster::timing::hedge_allowance;
use ::cluster::{Millis, NodeId};
use api::database::{Consistency, ReadError};
use futures_util::StreamExt;
use futures_util::stream::FuturesUnordered;
use model::record::Subject;
use model::{Home, Stamp};
use node_transport::rpc::CallError;
use proto::{HomeSet, ScanRequest};
use std::collections::BTreeMap;
use std::sync::Arc;

/// Maximum number of times that a read chooses owners. It retries if an owner does not respond or
/// is not in sync, or if the placement table has changed.
pub(crate) const ATTEMPTS_MAX: usize = 6;

/// Merged scan results, with the number of copies read, their freshness and their stable time.
pub(crate) struct GatheredAnswers {
    pub(crate) united: UnitedAnswers,
    pub(crate) copies: u16,
    /// An upper bound on staleness: the age of the oldest cutoff among the responding nodes. `None`
    /// if one of them has not been in sync since it started.
    pub(crate) freshness_ms: Option<u64>,
    /// The lowest stable time of the responding nodes; `None` if any of them does not know its own.
    pub(crate) stable_at: Option<Stamp>,
}

impl GatheredAnswers {
    /// Returns an empty result, the starting value for `count_in`.
    pub(crate) fn nothing() -> Self {
        Self {
            united: UnitedAnswers::default(),
            copies: u16::MAX,
            freshness_ms: Some(0),
            stable_at: Some(Stamp::MAX),
        }
    }

    /// Merges the read statistics of `other` into these, keeping the worse copy count, freshness
    /// and stable time. Returns `other`'s records.
    pub(crate) fn count_in(&mut self, other: Self) -> UnitedAnswers {
        self.copies = self.copies.min(other.copies);
        self.count_freshness(other.freshness_ms, other.stable_at);
        other.united
    }

    /// Keeps the worse freshness and stable time of this read and another one.
    pub(crate) fn count_freshness(&mut self, freshness_ms: Option<u64>, stable_at: Option<Stamp>) {
        self.freshness_ms = older(self.freshness_ms, freshness_ms);
        self.stable_at = self.stable_at.min(stable_at);
    }
}

impl ClaimGatherer {
    /// Runs a scan on the nodes that `consistency` and `subject` require, and merges the results.
    pub(crate) async fn gather(
        self: &Arc<Self>,
        consistency: Consistency,
        subject: &Option<Subject>,
        request: ScanRequest,
    ) -> Result<GatheredAnswers, ReadError> {
        if self.node.is_alone() {
            return self.scan_single_node(request).await;
        }
        match (consistency, subject) {
            (Consistency::All, subject) => {
                let home = subject.as_ref().map(Home::of);
                let gathered = from_all(self, home, request.clone()).await?;
                // An owner that lacked records may have skipped claims that they make count.
                let UnitedAnswers { found, repairs, .. } = &gathered.united;
                let is_cut = |it: &ScannedQuestion| it.may_be_cut(request.recent_statements);
                if repairs.is_empty() || !request.abridge || !found.iter().any(is_cut) {
                    return Ok(gathered);
                }
                drop(gathered);
                let whole = ScanRequest {
                    recent_statements: ALL_STATEMENTS,
                    ..request
                };
                Box::pin(from_all(self, home, whole)).await
            }
            (Consistency::One, None) => self.scan_all_partitions(request).await,
            (Consistency::One, Some(subject)) if self.is_current() => {
                let read = || self.scan_one_partition(Home::of(subject), request.clone());
                self.falling_back_to_laggards(read).await
            }
            (Consistency::One, Some(subject)) => {
                self.scan_one_partition(Home::of(subject), request).await
            }
        }
    }

    /// Scans the local store of a single node, which holds all partitions.
    async fn scan_single_node(
        self: &Arc<Self>,
        request: ScanRequest,
    ) -> Result<GatheredAnswers, ReadError> {
        let stable_at = self.replica.stable_at(&HomeSet::all());
        let scanned = self.scan_here(request).await?;
        let united = UnitedAnswers {
            found: scanned.found,
            looked_to: scanned.looked_to,
            ..UnitedAnswers::default()
        };
        Ok(GatheredAnswers {
            united,
            copies: 1,
            freshness_ms: Some(0),
            stable_at,
        })
    }

    /// Scans one partition at one owner, hedging with the next owner if that one is slow.
    async fn scan_one_partition(
        self: &Arc<Self>,
        home: Home,
        request: ScanRequest,
    ) -> Result<GatheredAnswers, ReadError> {
        let request = ScanRequest {
            homes: [home].into_iter().collect(),
            ..request
        };
        let mut out = Vec::new();
        let mut calls = FuturesUnordered::new();
        let mut answers = BTreeMap::new();
        let mut why = None;
        let mut states = self.node.control_states();
        let mut epoch = self.node.epoch();
        let candidates = self.candidates(home);
        let mut machine = ReadOne::start(
            self.read_settings(deadline_factor(&request), &candidates),
            epoch,
            &candidates,
            self.node.now(),
            &mut out,
        );
        loop {
            for output in std::mem::take(&mut out) {
                match output {
                    Output::Ask(node) => {
                        let this = Arc::clone(self);
                        let request = request.clone();
                        calls.push(async move { (node, this.scan_caught_up(node, request).await) });
                    }
                    Output::Refetch(epoch) => drop(self.node.refetch(epoch, None).await),
                    Output::Reply(ReadOutcome::From(candidate)) => {
                        let answer: Option<ScanAnswer> = answers.remove(&candidate.node);
                        let answer = answer.ok_or(ReadError::Fault)?;
                        return Ok(Self::gathered(
                            vec![(candidate.node, answer)],
                            &request,
                            1,
                            None,
                        ));
                    }
                    Output::Reply(ReadOutcome::FromNotInSync) => {
                        let copies = u16::try_from(answers.len()).unwrap_or(u16::MAX);
                        let gathered =
                            Self::gathered(answers.into_iter().collect(), &request, copies, None);
                        return Ok(self.fresh_if_current(gathered, epoch));
                    }
                    Output::Reply(ReadOutcome::Unavailable) => return Err(self.nobody(home, why)),
                }
            }
            if self.node.epoch() > epoch {
                epoch = self.node.epoch();
                answers.clear();
                machine.reroute(epoch, &self.candidates(home), self.node.now(), &mut out);
                continue;
            }
            let input = tokio::select! {
                biased;
                Some((node, answer)) = calls.next() => match answer {
                    // Another owner may have an intact copy, so accept damage only from the last
                    // one.
                    Ok(answer)
                        if is_damaged(&answer)
                            && self.candidates(home).len() > answers.len() + 1 =>
                    {
                        answers.insert(node, answer);
                        Input::Failed(node)
                    }
                    Ok(answer) => {
                        let in_sync = answer.cutoff_age_ms.is_some();
                        answers.insert(node, answer);
                        if in_sync { Input::Answered(node) } else { Input::NotInSync(node) }
                    }
                    Err(error) => {
                        let input = input_of(node, &error);
                        why = Some(error.into_read_error(node));
                        input
                    }
                },
                Ok(()) = states.changed() => continue,
                () = self.node.sleep_until(machine.wake_at()) => Input::Tick,
            };
            machine.handle(input, self.node.now(), &mut out);
        }
    }

    /// Scans all partitions, at a small set of owners that together hold them.
    async fn scan_all_partitions(
        &self,
        request: ScanRequest,
    ) -> Result<GatheredAnswers, ReadError> {
        let epoch = self.node.epoch();
        let scan = |node, homes| self.scan_at(node, share_of(&request, homes));
        let answers = self.ask_owners(HomeSet::all(), scan).await?;
        Ok(self.fresh_if_current(Self::gathered(answers, &request, 1, None), epoch))
    }

    /// Merges the nodes' responses. `table` is the placement under which all members were asked. If
    /// it is `None`, each node was asked as an owner, and counts as one even if its partitions have
    /// since moved.
    pub(crate) fn gathered(
        answers: Vec<(NodeId, ScanAnswer)>,
        request: &ScanRequest,
        copies: u16,
        table: Option<&PlacementTable>,
    ) -> GatheredAnswers {
        let stable_at = answers
            .iter()
            .map(|(_, answer)| answer.stable_at)
            .min()
            .flatten();
        let ages: Option<Vec<_>> = answers
            .iter()
            .map(|(_, answer)| answer.cutoff_age_ms)
            .collect();
        let freshness_ms = ages.and_then(|ages| ages.into_iter().max());
        let received = answers
            .into_iter()
            .map(|(node, answer)| NodeAnswer {
                node,
                scanned: answer.scanned,
            })
            .collect();
        let readers = |home| Some(table?.readers(home).collect());
        let limit = usize::try_from(request.limit).unwrap_or(usize::MAX);
        let reach = AnswerReach {
            as_of: request.as_of,
            stable_at,
        };
        GatheredAnswers {
            united: unite(received, limit, reach, readers),
            copies,
            freshness_ms,
            stable_at,
        }
    }

    /// Returns the readers of a partition, in no particular order.
    pub(crate) fn candidates(&self, home: Home) -> Vec<ReadReplica> {
        let table = self.node.table();
        let readers = table.iter().flat_map(|table| table.readers(home));
        let down = self.node.down();
        let candidate = |node: NodeId| ReadReplica {
            node,
            is_eligible: self.replica.is_eligible(node, home) && !down.contains(&node),
            latency_us: self.node.latency_us(node),
        };
        readers.map(candidate).collect()
    }

    pub(crate) fn nobody(&self, home: Home, why: Option<ReadError>) -> ReadError {
        let who = || {
            let owners = self
                .candidates(home)
                .into_iter()
                .map(|owner| format!("node {}", owner.node));
            owners.collect::<Vec<_>>().join(", ")
        };
        why.unwrap_or_else(|| ReadError::Unavailable {
            who: who(),
            retry_after_s: 1,
        })
    }

    fn read_settings(&self, deadline_factor: u32, candidates: &[ReadReplica]) -> Settings {
        let topology = &self.node.zones().topology;
        let eligible = candidates.iter().filter(|it| it.is_eligible);
        let nearest = eligible.map(|it| topology.distance(it.node)).min();
        let settings = &self.node.settings;
        Settings {
            hedge_after: Millis::from(settings.read_hedge * deadline_factor)
                + hedge_allowance(nearest.unwrap_or_default()),
            owner_deadline: Millis::from(settings.owner_deadline * deadline_factor)
                + hedge_allowance(topology.farthest()),
            read_deadline: Millis::from(settings.read_deadline * deadline_factor),
        }
    }
}

/// Returns the factor by which a request's timeouts are multiplied.
pub(crate) fn deadline_factor(request: &ScanRequest) -> u32 {
    if request.is_large { 15 } else { 1 }
}

pub(crate) fn input_of(node: NodeId, error: &AskError) -> Input {
    match error {
        AskError::Call(CallError::StaleEpoch { theirs }) => Input::StaleEpoch(*theirs),
        AskError::Call(_) | AskError::Own(_) => Input::Failed(node),
    }
}

pub(crate) fn is_damaged(answer: &ScanAnswer) -> bool {
    answer
        .scanned
        .found
        .iter()
        .any(|found| found.damaged.is_some())
}

/// Returns the greater of two ages, or `None` if either is unknown.
pub(crate) fn older(one_ms: Option<u64>, other_ms: Option<u64>) -> Option<u64> {
    Some(one_ms?.max(other_ms?))
}

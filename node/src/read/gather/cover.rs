//! Asks a few owners that together hold the partitions of a read: for scans, searches, table rows
//! and snapshots alike.
//!
//! It carries out the decisions of [`ReadCover`].

use crate::read::gather::ClaimGatherer;
use crate::read::gather::ask::AskError;
use crate::read::gather::owners::input_of;
use ::cluster::NodeId;
use ::cluster::replication::read::Input;
use ::cluster::replication::read::many::{CoverStep, KnownOwners, ReadCover};
use api::database::ReadError;
use futures_util::StreamExt as _;
use futures_util::stream::FuturesUnordered;
use model::Home;
use proto::HomeSet;
use std::collections::BTreeSet;

/// An owner's response for some partitions.
pub(crate) trait OwnerReply {
    /// False if the owner may lack records, and the response can be merged with those of the other
    /// owners of the same partitions.
    fn is_in_sync(&self) -> bool {
        true
    }
}

impl ClaimGatherer {
    /// Calls `ask` for owners that together hold `homes`, and returns their responses. Each owner
    /// first catches up as far as the request demands, and one that fails is replaced.
    pub(crate) async fn ask_owners<Reply: OwnerReply, Asked>(
        &self,
        homes: HomeSet,
        ask: impl Fn(NodeId, HomeSet) -> Asked,
    ) -> Result<Vec<(NodeId, Reply)>, ReadError>
    where
        Asked: Future<Output = Result<Reply, AskError>>,
    {
        let ask = &ask;
        let ask_caught_up = |node, homes| async move {
            self.catch_up(node, homes).await.map_err(AskError::Own)?;
            ask(node, homes).await
        };
        if self.node.is_alone() {
            let own = self.node.id;
            let reply = ask_caught_up(own, homes).await;
            return Ok(vec![(own, reply.map_err(|it| it.into_read_error(own))?)]);
        }
        let read = || self.ask_in_rounds(homes, &ask_caught_up);
        self.falling_back_to_laggards(read).await
    }

    async fn ask_in_rounds<Reply: OwnerReply, Asked>(
        &self,
        homes: HomeSet,
        ask: &impl Fn(NodeId, HomeSet) -> Asked,
    ) -> Result<Vec<(NodeId, Reply)>, ReadError>
    where
        Asked: Future<Output = Result<Reply, AskError>>,
    {
        let mut read = ReadCover::new(homes.iter());
        let mut replies = Vec::<(NodeId, BTreeSet<Home>, Reply)>::new();
        let mut why = None;
        loop {
            let table = self.node.table().ok_or_else(|| self.node.no_cluster())?;
            let asks = match read.step(&table, &self.known_owners()) {
                CoverStep::Ask(asks) => asks,
                CoverStep::Done(unsynced) => {
                    replies
                        .retain(|(_, homes, it)| it.is_in_sync() || !homes.is_disjoint(&unsynced));
                    return Ok(replies
                        .into_iter()
                        .map(|(node, _, it)| (node, it))
                        .collect());
                }
                CoverStep::Unavailable(home) => return Err(self.nobody(home, why)),
                CoverStep::GivenUp => return Err(why.unwrap_or(ReadError::Overloaded)),
            };
            let mut calls = FuturesUnordered::new();
            for (node, homes) in asks {
                let asked = ask(node, homes.iter().copied().collect());
                calls.push(async move { (node, homes, asked.await) });
            }
            while let Some((node, homes, outcome)) = calls.next().await {
                let input = match &outcome {
                    Ok(reply) if reply.is_in_sync() => Input::Answered(node),
                    Ok(_) => Input::NotInSync(node),
                    Err(error) => input_of(node, error),
                };
                read.handle(input, &homes);
                match (outcome, input) {
                    (Ok(reply), _) => replies.push((node, homes, reply)),
                    (_, Input::StaleEpoch(epoch)) => drop(self.node.refetch(epoch, None).await),
                    (Err(error), _) => why = Some(error.into_read_error(node)),
                }
            }
        }
    }

    fn known_owners(&self) -> PresentOwners<'_> {
        PresentOwners {
            gatherer: self,
            down: self.node.down(),
        }
    }
}

/// The state of the other nodes, as this node knows it at the start of a round.
struct PresentOwners<'a> {
    gatherer: &'a ClaimGatherer,
    down: BTreeSet<NodeId>,
}

impl KnownOwners for PresentOwners<'_> {
    fn is_down(&self, node: NodeId) -> bool {
        self.down.contains(&node)
    }

    fn is_eligible(&self, node: NodeId, home: Home) -> bool {
        self.gatherer.replica.is_eligible(node, home)
    }

    fn latency_us(&self, node: NodeId) -> u64 {
        self.gatherer.node.latency_us(node)
    }
}

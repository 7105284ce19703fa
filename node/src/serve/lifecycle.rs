//! The lifecycle of a node in its cluster: the founding, the control plane, and the watch over
//! clocks and addresses.
//!
//! While a node waits for others, it tells operators what it waits for.

use crate::consensus::founder::{ClusterBelonging, NodeFounder};
use crate::consensus::log_folder::last_decided;
use crate::gossip::GossipHandle;
use crate::membership::greeting_rounds;
use crate::membership::handshake::ReceivedGreeting;
use crate::services::NodeServices;
use ::cluster::findings::Code;
use ::cluster::founding::{FoundingPromise, Settings};
use node_world::World;
use std::path::PathBuf;
use std::sync::Arc;
use tokio::sync::mpsc;

/// The dependencies of the task that founds or joins a cluster and then runs as its member.
pub(super) struct ClusterLife {
    pub(super) services: NodeServices,
    pub(super) world: World,
    pub(super) gossip: GossipHandle,
    pub(super) received: mpsc::Receiver<ReceivedGreeting>,
    pub(super) data_dir: PathBuf,
    pub(super) founding: Settings,
    pub(super) kept: FoundingPromise,
}

impl ClusterLife {
    /// Founds or joins a cluster, then runs as its member until the node stops.
    pub(super) async fn live(mut self) {
        let founder = NodeFounder {
            node: Arc::clone(&self.services.node),
            replica: Arc::clone(&self.services.replica),
            world: self.world.clone(),
            data_dir: self.data_dir.clone(),
            settings: self.founding,
            kept: self.kept.clone(),
        };
        match founder.found(&mut self.received).await {
            Ok(belonging) => Box::pin(self.belong(&belonging)).await,
            Err(error) => self.services.node.store.stop_for_good(&error),
        }
    }

    /// Runs this node as part of its cluster.
    async fn belong(mut self, belonging: &ClusterBelonging) {
        let this = Arc::clone(&self.services.node);
        let id = belonging.cluster();
        if !this.credentials.join(id) {
            return this.set_founding_trouble(Some((
                Code::NotFounded,
                format!("this node belongs to a cluster other than {id}"),
            )));
        }
        if let Some(founders) = belonging.founders() {
            this.credentials.introduce(founders.nodes());
        }
        self.gossip.join(id).await;
        tracing::info!(cluster = %id, "this node belongs to a cluster");
        let last = last_decided(self.world.disk.as_ref(), &self.data_dir);
        if let Some(last) = last {
            this.learn(Arc::new(last)); // so that it can answer at once
            self.services.access.trust_kept_keys();
        }
        let known = this
            .control_state()
            .members()
            .and_then(|members| members.get(&this.id).cloned());
        if let Err(copy) = this.must_be_the_original(known.as_ref()).await {
            return this.store.stop_for_good(&copy);
        }
        let consensus = &self.services.consensus;
        let takes_part = consensus.take_part(&self.world, &self.data_dir, belonging);
        let watches = greeting_rounds::run(&this, &mut self.received);
        let follows = this.follow_tables();
        let reports = self.services.status.collect_reports();
        let zones = this.watch_zones(&self.gossip);
        let as_member = async {
            tokio::select! {
                biased;
                () = this.until_removed() => {}
                ((), (), ()) = async { tokio::join!(biased; reports, follows, zones) } => {}
            }
        };
        tokio::join!(biased; takes_part, watches, as_member, this.fetch_first_table());
    }
}

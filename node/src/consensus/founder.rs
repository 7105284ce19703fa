//! How a node founds or joins a cluster: it greets the nodes that gossip knows, and persists its
//! promises.
//!
//! [`cluster::founding`] decides. A promise or a founding is on disk before any other node hears of
//! it.

use crate::founding_file::{KeptError, keep};
use crate::membership::LocalNode;
use crate::membership::greeting_rounds::handshake_all;
use crate::membership::handshake::{ReceivedGreeting, standing};
use crate::replica::LocalReplica;
use ::cluster::findings::Code;
use ::cluster::founding::{
    Founding, FoundingList, FoundingPromise, FoundingState, FoundingTrouble, Input, Output,
    Settings,
};
use ::cluster::placement::homes;
use ::cluster::{ClusterId, Millis};
use node_world::World;
use proto::GreetedMembership;
use std::path::PathBuf;
use std::sync::Arc;
use tokio::sync::mpsc;

/// The cluster that a node belongs to.
#[derive(Clone, Debug)]
pub(crate) enum ClusterBelonging {
    /// The node is one of the founders.
    Founder(FoundingList),
    /// The node joined this cluster after other nodes had founded it.
    Joined(ClusterId),
}

impl ClusterBelonging {
    pub(crate) fn cluster(&self) -> ClusterId {
        match self {
            Self::Founder(list) => list.cluster(),
            Self::Joined(cluster) => *cluster,
        }
    }

    /// The list of founders, if the node is one of them.
    pub(crate) fn founders(&self) -> Option<&FoundingList> {
        match self {
            Self::Founder(list) => Some(list),
            Self::Joined(_) => None,
        }
    }
}

/// Founds or joins a cluster for a node.
#[derive(Debug)]
pub(crate) struct NodeFounder {
    pub(crate) node: Arc<LocalNode>,
    pub(crate) replica: Arc<LocalReplica>,
    pub(crate) world: World,
    pub(crate) data_dir: PathBuf,
    pub(crate) settings: Settings,
    pub(crate) kept: FoundingPromise,
}

impl NodeFounder {
    /// Returns once the node belongs to a cluster.
    pub(crate) async fn found(
        self,
        received: &mut mpsc::Receiver<ReceivedGreeting>,
    ) -> Result<ClusterBelonging, KeptError> {
        let this = Arc::clone(&self.node);
        let mut out = Vec::new();
        let mut belongs = None;
        let mut machine = Founding::start(
            this.id,
            self.settings,
            self.kept.clone(),
            this.now(),
            &mut out,
        );
        loop {
            let mut inputs = Vec::new();
            for output in std::mem::take(&mut out) {
                match output {
                    Output::Persist(kept) => {
                        let before = this.stamp_now();
                        keep(self.world.disk.as_ref(), &self.data_dir, &kept)?;
                        self.world.workers.settle().await;
                        tracing::info!(?kept, "founding state persisted");
                        if matches!(kept, FoundingPromise::Promise(_)) {
                            // There is no cluster before all founders have promised, so no node has
                            // records that this one lacks.
                            self.replica.began(&homes().collect(), before);
                        }
                        inputs.push(Input::Persisted);
                    }
                    // The responses arrive through `received`.
                    Output::AskSeeds => {
                        drop(tokio::spawn(handshake_all(Arc::clone(&this), [].into())))
                    }
                    // `AskSeeds` already greets every live node.
                    Output::Ask(_) => {}
                    Output::Start(list) => belongs = Some(ClusterBelonging::Founder(list)),
                    Output::Join(cluster) => belongs = Some(ClusterBelonging::Joined(cluster)),
                    Output::Trouble(trouble) => report_trouble(&this, &trouble),
                }
            }
            this.set_founding(machine.standing());
            for input in inputs {
                machine.handle(input, this.now(), &mut out);
            }
            if let Some(belonging) = belongs {
                this.set_founding(machine.standing());
                this.set_founding_trouble(None);
                return Ok(belonging);
            }
            if !out.is_empty() {
                continue;
            }
            let input = tokio::select! {
                biased;
                Some(received) = received.recv() => {
                    this.note_clock(&received);
                    let standing = standing(&received.greeting);
                    if let (FoundingState::Founded(cluster), GreetedMembership::Member) =
                        (&standing, received.membership)
                    {
                        machine.handle(Input::Admitted(*cluster), self.node.now(), &mut out);
                    }
                    Input::Received { from: received.from, standing }
                }
                () = this.sleep_until(machine.wake_at()) => Input::Tick,
            };
            machine.handle(input, this.now(), &mut out);
        }
    }
}

fn report_trouble(this: &LocalNode, trouble: &FoundingTrouble) {
    let waits = matches!(trouble, FoundingTrouble::Exists { .. });
    let trouble = if let FoundingTrouble::Exists { cluster, .. } = trouble
        && !this.info.name.is_empty()
    {
        format!(
            "cluster {cluster} exists already, and this node waits for its leader to admit it; if \
             that takes long, `stemedb status` on a member says why"
        )
    } else {
        trouble.to_string()
    };
    tracing::warn!(%trouble, "this node belongs to no cluster yet");
    let code = if waits {
        Code::NotAdmitted
    } else {
        Code::NotFounded
    };
    this.set_founding_trouble(Some((code, trouble)));
}

/// The timing of a founding. `expect` is the number of founders.
pub(crate) fn settings(expect: usize) -> Settings {
    // A lone founder waits longer: no other founder can confirm that there is no cluster yet.
    let alone = expect == 1;
    Settings {
        bootstrap_expect: expect,
        ask_every: Millis(250),
        settle: if alone { Millis(3_000) } else { Millis(1_000) },
        forget_after: Millis(5_000),
        silence_max: Millis(10_000),
    }
}

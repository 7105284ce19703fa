//! Gathers records from the nodes that hold them and merges the responses, without applying a lens.

pub(crate) mod aliased_list;
mod all_owners;
pub(crate) mod ask;
pub(crate) mod by_name;
mod catch_up;
pub(crate) mod cover;
mod current;
pub(crate) mod find;
pub(crate) mod lookup;
pub(crate) mod merge;
mod own_writes;
pub(crate) mod owners;
mod shares;
pub(crate) mod tenure;

use crate::membership::LocalNode;
use crate::read::resources::QueryResources;
use crate::replica::LocalReplica;
use crate::store::text_index::TextIndex;
use ::cluster::{Millis, NodeId};
use api::database::ReadError;
use catch_up::ClosedGaps;
use current::CurrentRead;
use model::Stamp;
use own_writes::OwnWrites;
use resolve::scan::ReadCaches;
use shares::ScanCores;
use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};
use std::time::Duration;
use storage::store::StoreReader;
use tokio::sync::Semaphore;

/// Maximum number of tables being sorted or counted at once. Each takes up to about 100 MB.
const WHOLE_TABLES_MAX: usize = 4;

/// Reads from this node's store and from those of others. Clones share their caches and limits.
#[derive(Clone, Debug)]
pub(crate) struct ClaimGatherer {
    pub(crate) node: Arc<LocalNode>,
    pub(crate) replica: Arc<LocalReplica>,
    /// Caches shared by all scans of this node's store.
    pub(crate) caches: Arc<ReadCaches>,
    pub(super) queries: Arc<QueryResources>,
    /// One similarity scan runs at a time.
    similarity_turn: Arc<tokio::sync::Mutex<()>>,
    all_cores: ScanCores,
    all_cores_but_one: ScanCores,
    /// Limits the number of reads that buffer rows or groups for a whole table.
    pub(crate) whole_table_turns: Arc<Semaphore>,
    /// Remembers which missed writes, named by write tokens, each node has since received.
    closed_gaps: Arc<ClosedGaps>,
    /// The nodes that could not catch up for a current read, and until when such reads avoid them.
    avoided_until: Arc<Mutex<BTreeMap<NodeId, Millis>>>,
    /// The writes that reads must reflect. Set only when serving a request with a write token.
    own_writes: Option<Arc<OwnWrites>>,
    /// Set only when serving a request that must reflect the writes of all clients.
    current: Option<Arc<Mutex<CurrentRead>>>,
}

impl ClaimGatherer {
    /// Creates a gatherer with empty caches.
    pub(crate) fn new(node: Arc<LocalNode>, replica: Arc<LocalReplica>) -> Self {
        let mut caches = ReadCaches::default();
        caches.text = Some(Arc::<TextIndex>::clone(&node.store.text));
        let cores = node.store.blocking_pool.parallelism();
        Self {
            all_cores: ScanCores::new(cores),
            all_cores_but_one: ScanCores::new(cores - 1),
            queries: Arc::new(QueryResources::new(node.settings.answer_cache_bytes)),
            whole_table_turns: Arc::new(Semaphore::new(WHOLE_TABLES_MAX)),
            node,
            replica,
            caches: Arc::new(caches),
            similarity_turn: Arc::default(),
            closed_gaps: Arc::default(),
            avoided_until: Arc::default(),
            own_writes: None,
            current: None,
        }
    }

    /// This node's time for reads. Only a single node must keep below its logged ceiling, since its
    /// answers are final at once.
    pub(crate) fn now(&self) -> Stamp {
        let logged = self.node.store.reader().now(self.node.clock.wall_ms());
        match self.node.is_alone() {
            true => logged,
            false => logged.max(self.ago(Duration::from_millis(1))),
        }
    }

    /// Returns the cores for the next part of a long scan. One core stays free while single
    /// requests are arriving: they would otherwise wait longer for a time slice than they take to
    /// run.
    pub(crate) fn scan_cores(&self) -> &ScanCores {
        match self.node.store.state.expects_single_requests() {
            true => &self.all_cores_but_one,
            false => &self.all_cores,
        }
    }

    /// Runs `work` against the local store on a blocking thread.
    pub(crate) async fn read_store<T: Send + 'static>(
        &self,
        work: impl FnOnce(&StoreReader, &ReadCaches) -> Result<T, ReadError> + Send + 'static,
    ) -> Result<T, ReadError> {
        let caches = Arc::clone(&self.caches);
        let read = self.node.store.read(move |reader| work(reader, &caches));
        read.await.or(Err(ReadError::Fault))?
    }
}

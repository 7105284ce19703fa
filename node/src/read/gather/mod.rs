//! Gathers records from the nodes that hold them, and merges what those send. It resolves nothing.

pub(crate) mod aliased_list;
mod all_owners;
pub(crate) mod ask;
pub(crate) mod by_name;
mod catch_up;
pub(crate) mod companions;
pub(crate) mod find;
pub(crate) mod lookup;
pub(crate) mod merge;
mod own_writes;
pub(crate) mod owners;
pub(crate) mod page;
mod shares;
pub(crate) mod tenure;

use crate::membership::LocalNode;
use crate::read::curation::aliases::FollowedAliases;
use crate::read::curation::aliases::set::AliasSet;
use crate::read::scan::ReadCaches;
use crate::replica::LocalReplica;
use api::database::ReadError;
use api_types::access::SubjectScope;
use catch_up::ClosedGaps;
use model::Stamp;
use model::lens::AuthorStanding;
use model::record::Subject;
use own_writes::OwnWrites;
use shares::ScanCores;
use std::sync::Arc;
use storage::reference::ReferenceKind;
use storage::store::StoreReader;
use tokio::sync::Semaphore;

/// The most tables that are sorted or counted at a time. Each takes up to some 100 MB.
const WHOLE_TABLES_MAX: usize = 4;
/// The most subscribers to the changes of tables. Each takes up to some 20 MB.
const TABLE_FEEDS_MAX: usize = 128;

/// Reads from this node's store and from those of others. Clones share their caches and limits.
#[derive(Clone, Debug)]
pub(crate) struct ClaimGatherer {
    pub(crate) node: Arc<LocalNode>,
    pub(crate) replica: Arc<LocalReplica>,
    /// What scans of this node's store keep for the next ones.
    pub(crate) caches: Arc<ReadCaches>,
    /// One similarity scan runs at a time.
    similarity_turn: Arc<tokio::sync::Mutex<()>>,
    all_cores: ScanCores,
    all_cores_but_one: ScanCores,
    /// One for each read that keeps rows or groups until it has seen a whole table.
    pub(crate) whole_table_turns: Arc<Semaphore>,
    pub(crate) table_feed_slots: Arc<Semaphore>,
    /// The gaps of write tokens that are closed for good.
    closed_gaps: Arc<ClosedGaps>,
    /// The writes that its reads must show, if it serves one request with a write token.
    own_writes: Option<Arc<OwnWrites>>,
}

impl ClaimGatherer {
    /// With nothing cached yet.
    pub(crate) fn new(node: Arc<LocalNode>, replica: Arc<LocalReplica>) -> Self {
        let caches = ReadCaches {
            text: Some(Arc::clone(&node.store.text)),
            ..ReadCaches::default()
        };
        let cores = node.store.blocking_pool.parallelism();
        Self {
            all_cores: ScanCores::new(cores),
            all_cores_but_one: ScanCores::new(cores - 1),
            whole_table_turns: Arc::new(Semaphore::new(WHOLE_TABLES_MAX)),
            table_feed_slots: Arc::new(Semaphore::new(TABLE_FEEDS_MAX)),
            node,
            replica,
            caches: Arc::new(caches),
            similarity_turn: Arc::default(),
            closed_gaps: Arc::default(),
            own_writes: None,
        }
    }

    /// The time of a read that names none.
    pub(crate) fn now(&self) -> Stamp {
        self.node.store.reader().now(self.node.clock.wall_ms())
    }

    /// The cores for the next part of a long scan. One stays free while single requests come in:
    /// they would wait for the end of a time slice, which is longer than they take.
    pub(crate) fn scan_cores(&self) -> &ScanCores {
        match self.node.store.state.expects_single_requests() {
            true => &self.all_cores_but_one,
            false => &self.all_cores,
        }
    }

    /// Does work on this node's store, on a thread that may block.
    pub(crate) async fn read_store<T: Send + 'static>(
        &self,
        work: impl FnOnce(&StoreReader, &ReadCaches) -> Result<T, ReadError> + Send + 'static,
    ) -> Result<T, ReadError> {
        let caches = Arc::clone(&self.caches);
        let read = self.node.store.read(move |reader| work(reader, &caches));
        read.await.or(Err(ReadError::Fault))?
    }

    /// The aliases that count as of a time for a reader of these subjects.
    pub(crate) async fn aliases_within(
        &self,
        within: &SubjectScope,
        as_of: Stamp,
    ) -> Result<FollowedAliases, ReadError> {
        Ok(FollowedAliases {
            set: self.alias_set(self.node.standing(as_of), as_of).await?,
            within: within.clone(),
            below: None,
        })
    }

    /// The aliases between subjects that begin with `prefix`, as the curators of all such subjects
    /// have stated them.
    pub(crate) async fn aliases_below(
        &self,
        prefix: Option<&Subject>,
        as_of: Stamp,
    ) -> Result<FollowedAliases, ReadError> {
        let whole = Vec::from_iter(prefix.map(Subject::as_str));
        let mut standing = self.node.standing(as_of).on(&whole).into_owned();
        standing.prefix_curators.clear();
        Ok(FollowedAliases {
            set: self.alias_set(Arc::new(standing), as_of).await?,
            within: SubjectScope::Every,
            below: prefix.cloned(),
        })
    }

    async fn alias_set(
        &self,
        standing: Arc<AuthorStanding>,
        as_of: Stamp,
    ) -> Result<Arc<AliasSet>, ReadError> {
        let has_none = |relation| matches!(self.node.store.reader().has_none(relation), Ok(true));
        if has_none(ReferenceKind::Alias) && has_none(ReferenceKind::Opaque) {
            return Ok(Arc::default());
        }
        let caches = Arc::clone(&self.caches);
        let read =
            (self.node.store).read(move |reader| caches.aliases.get(reader, standing, as_of));
        read.await.or(Err(ReadError::Fault))?
    }
}

//! The [`Database`] behind the HTTP interface. It passes requests to the node's services, or to its
//! own store. Each role has a file.

mod audit;
mod backups;
mod control;
mod erasures;
mod health;
mod keys;
mod maintenance;
mod reads;
mod writes;

use crate::audit::AuditSender;
use crate::backup::BackupOrder;
use crate::disputes::DisputeSurveys;
use crate::feed::FeedRelays;
use crate::login::ClientLogins;
use crate::read::gather::ClaimGatherer;
use crate::read::view::ReadView;
use crate::services::NodeServices;
use crate::store::blocking_pool::BlockingPool;
use crate::store::compaction::Compactor;
use crate::store::state::NodeState;
use crate::store::writer::WriterQueue;
use api::database::{Database, DatabaseFuture, NodeIdentity, ReadError};
use node_world::Entropy;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;
use storage::disk::Disk;
use storage::store::StoreReader;
use tokio::sync::mpsc;

/// Answers the requests of this node's clients and operators, for its whole cluster.
#[derive(Debug)]
pub(super) struct NodeDatabase {
    pub(super) identity: NodeIdentity,
    pub(super) engine: &'static str,
    pub(super) services: NodeServices,
    pub(super) relays: FeedRelays,
    pub(super) surveys: DisputeSurveys,
    pub(super) audit: AuditSender,
    pub(super) reader: StoreReader,
    pub(super) writer: WriterQueue,
    pub(super) blocking_pool: BlockingPool,
    pub(super) compactor: Arc<Compactor>,
    /// `None` if this node keeps no backups.
    pub(super) backups: Option<KeptBackups>,
    pub(super) state: Arc<NodeState>,
    pub(super) write_deadline: Duration,
    pub(super) started: Duration,
    pub(super) entropy: Arc<dyn Entropy>,
    pub(super) login: Option<ClientLogins>,
    pub(super) disk: Arc<dyn Disk>,
    pub(super) wal_dir: PathBuf,
    pub(super) db_dir: PathBuf,
}

/// A handle to this node's backup task, with the retention period of its backups.
#[derive(Debug)]
pub(super) struct KeptBackups {
    pub(super) orders: mpsc::Sender<BackupOrder>,
    /// How many days backups are kept.
    pub(super) keep_days: u64,
}

/// A shared handle to the database, with the gatherer to use: the node's own, or that of a request
/// which must see certain writes.
#[derive(Debug, Clone)]
pub(super) struct SharedDatabase(Arc<NodeDatabase>, Arc<ClaimGatherer>);

impl Database for SharedDatabase {}

impl SharedDatabase {
    pub(super) fn new(database: Arc<NodeDatabase>) -> Self {
        let gatherer = Arc::clone(&database.services.gatherer);
        Self(database, gatherer)
    }

    /// Returns a handle for one request, which reads through `gatherer`.
    fn through(&self, gatherer: ClaimGatherer) -> Self {
        Self(Arc::clone(&self.0), Arc::new(gatherer))
    }

    fn gatherer(&self) -> &Arc<ClaimGatherer> {
        &self.1
    }

    /// Opens the view of one read.
    async fn view(&self) -> Result<ReadView, ReadError> {
        ReadView::open(self.gatherer()).await
    }

    /// Returns the gatherer once this node has the request's writes, for reads of plain records.
    /// They apply no lens, so a node serves them even while it may not answer queries.
    async fn caught_up(&self) -> Result<&Arc<ClaimGatherer>, ReadError> {
        self.gatherer().prepare_to_read().await?;
        Ok(self.gatherer())
    }

    /// Runs a short read in the blocking pool.
    fn read<T: Send + 'static>(
        &self,
        read: impl FnOnce(&NodeDatabase) -> Result<T, ReadError> + Send + 'static,
    ) -> DatabaseFuture<'_, Result<T, ReadError>> {
        let database = Arc::clone(&self.0);
        let run = self.0.blocking_pool.run(move |_| read(&database));
        Box::pin(async move { run.await.unwrap_or(Err(ReadError::Fault)) })
    }
}

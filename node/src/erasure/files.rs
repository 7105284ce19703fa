//! Purges the traces of erased records from a node's files: bodies in the log, keys in the index,
//! and words in the text index and audit log.
//!
//! Each node purges its files on its own. A request only speeds that up and reports progress.

use crate::audit::ErasedSubjects;
use crate::erasure::Erasures;
use ::cluster::NodeId;
use api_types::admin::FileCopies;
use futures_util::future::join_all;
use model::RecordId;
use proto::FetchRequest;
use std::time::Duration;
use storage::store::StoreReader;
use tokio::time::timeout;

/// How long a node works on a purge request before it reports that it has not finished.
const PURGED_AFTER_MAX: Duration = Duration::from_secs(1);

impl Erasures {
    /// Asks every member to purge its files, and reports which have not finished.
    pub(crate) async fn purge_everywhere(&self) -> FileCopies {
        let ask = |node| async move { (node, self.purge_at(node).await) };
        let mut copies = FileCopies::default();
        for (node, is_purged) in join_all(self.node.member_ids().into_iter().map(ask)).await {
            match is_purged {
                Some(true) => {}
                Some(false) => copies.nodes.push(node.to_string()),
                None => copies.earlier_release.push(node.to_string()),
            }
        }
        copies
    }

    /// Triggers a purge of this node's files. Returns whether they hold no trace of any record that
    /// was erased here or has a known erasure order.
    pub(crate) async fn purge_here(&self) -> bool {
        let store = &self.node.store;
        let purged = async {
            self.carry_out_orders(&self.node.control_state()).await?;
            let read = self.read(StoreReader::is_purged);
            let mut is_purged = read.await.unwrap_or(false);
            if !is_purged {
                store.state.compaction_due.notify_one();
            }
            is_purged &= self.delete_set_aside().await;
            is_purged &= self.audit.scrub(ErasedSubjects::new()).await;
            Some(is_purged && store.text.has_swept(store.reader()).await)
        };
        timeout(PURGED_AFTER_MAX, purged).await == Ok(Some(true))
    }

    /// Asks a node to purge its files, and returns whether it has finished. `None` means that its
    /// release cannot purge.
    async fn purge_at(&self, node: NodeId) -> Option<bool> {
        if node == self.node.id {
            return Some(self.purge_here().await);
        }
        let request = FetchRequest {
            ids: vec![RecordId([0; RecordId::LENGTH])], // a request needs at least one id
            hints: false,
            is_swept: false,
            purge: true,
        };
        let deadline = self.node.settings.read_deadline + PURGED_AFTER_MAX;
        let reply = self.node.peers.fetch(node, request, deadline).await;
        reply.map_or(Some(false), |reply| reply.is_purged)
    }
}

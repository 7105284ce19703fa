//! Erases the embeddings of a claim, since a vector reveals much of the text that it was made of.

use crate::erasure::Erasures;
use crate::erasure::records::not_ready;
use crate::erasure::subject::not_listed;
use crate::read::gather::find::{find_here, owners_know_format_4};
use api::database::EraseError;
use futures_util::future::join_all;
use model::RecordId;
use model::search::ClaimSearch;
use proto::{FindRequest, FindTask, HomeSet};
use std::collections::BTreeSet;

/// Maximum number of embeddings that one request erases.
const ERASED_AT_ONCE: u32 = 64;

impl Erasures {
    /// Orders the erasure of a claim's embeddings, even if the claim itself is erased already.
    ///
    /// Members that do not respond are skipped. The claim's erasure is unfinished until they do,
    /// and each request for its progress asks them again.
    ///
    /// # Errors
    ///
    /// [`EraseError`] if the erasures cannot be ordered, or need another request.
    pub(crate) async fn erase_embeddings(&self, claim: RecordId) -> Result<(), EraseError> {
        let gatherer = &self.queries.gatherer;
        if !owners_know_format_4(gatherer) {
            return Ok(());
        }
        let request = FindRequest {
            search: ClaimSearch::default(),
            homes: HomeSet::all(),
            limit: ERASED_AT_ONCE + 1,
            task: FindTask::Embeddings(claim),
            weights: None,
            fresh_since_ms: 0,
        };
        let mut others = self.node.member_ids();
        others.retain(|node| *node != self.node.id && !self.node.reachability().is_silent(*node));
        let deadline = self.node.settings.read_deadline;
        let calls = Vec::from_iter(
            others
                .into_iter()
                .map(|node| self.node.peers.find(node, request.clone(), deadline)),
        );
        let replies = join_all(calls).await;
        let own = find_here(gatherer, request).await.map_err(not_listed)?;
        let mut ids = BTreeSet::from_iter(own.embeddings);
        ids.extend(replies.into_iter().flatten().flat_map(|it| it.embeddings));
        for id in ids.iter().take(ERASED_AT_ONCE as usize) {
            self.order(*id).await?;
        }
        if ids.len() > ERASED_AT_ONCE as usize {
            let what = "erasure: the claim has more embeddings; repeat the request";
            return Err(not_ready(what.to_owned()));
        }
        Ok(())
    }
}

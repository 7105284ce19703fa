//! Erases the embeddings of a claim, since a vector reveals much of the text that it was made of.
//!
//! A write checks the claim before and after it stores an embedding, and an erasure lists the
//! embeddings before and after it erases the claim. If the two overlap, one of them sees the other.
//! Neither sees a node that is down, so each owner also checks the embeddings that reach its store.

use crate::erasure::Erasures;
use crate::erasure::records::{not_ready, orders};
use crate::erasure::subject::not_listed;
use crate::read::gather::find::{find_here, owners_know_format_4};
use crate::read::gather::lookup::{KnownRecord, look_up_target};
use api::database::EraseError;
use futures_util::future::join_all;
use futures_util::{StreamExt as _, stream};
use model::record::Embedding;
use model::search::ClaimSearch;
use model::{Envelope, Home, RecordId, Stamp};
use proto::{FindRequest, FindTask, HomeSet};
use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;
use storage::log::LogPosition;
use storage::reference::{ReferenceAnchor, ReferenceKind};
use storage::store::IdLookup;
use storage::stored::StoredRecord;

/// Maximum number of embeddings that one request erases.
const ERASED_AT_ONCE: u32 = 64;
/// Maximum number of claims that one write looks up concurrently.
const IN_FLIGHT_MAX: usize = 16;
/// How many stored embeddings are checked in one read.
const CHECKED_AT_ONCE: usize = 256;
/// The pause after each such read. After a start, a node checks all of its embeddings.
const CHECK_PAUSE: Duration = Duration::from_millis(50);
/// How often a node checks the embeddings that have newly reached its store.
const CHECK_EVERY: Duration = Duration::from_secs(5);

/// The claim that an embedding in a write refers to.
#[derive(Clone, Copy, Debug)]
pub(crate) struct EmbeddedClaim {
    /// The index of the embedding among the records of the write.
    pub(crate) place: usize,
    id: RecordId,
    home: Home,
}

/// Lists the claims of the embeddings among these records.
pub(crate) fn embedded_claims(envelopes: &[Envelope]) -> Vec<EmbeddedClaim> {
    let claim = |(place, envelope): (usize, &Envelope)| {
        let embedding = envelope.body().view::<Embedding>()?;
        Some(EmbeddedClaim {
            place,
            id: embedding.target,
            home: Home::of(&embedding.subject),
        })
    };
    envelopes.iter().enumerate().filter_map(claim).collect()
}

/// Erases the stored embeddings of erased claims, until the node stops.
pub(crate) async fn erase_orphans(this: Arc<Erasures>) {
    let mut from = LogPosition::START;
    loop {
        tokio::time::sleep(CHECK_EVERY).await;
        // A sweep erases the embeddings of its claims itself, without an order for each.
        if this.node.store.reader().has_unswept_rules() {
            continue;
        }
        if let Err(error) = this.erase_orphans_from(&mut from).await {
            tracing::warn!(
                ?error,
                "embeddings of erased claims may be left; trying again"
            );
        }
    }
}

impl Erasures {
    /// Returns those claims that are erased, as far as can be learned within the read deadline.
    pub(crate) async fn erased_among(&self, claims: Vec<EmbeddedClaim>) -> Vec<EmbeddedClaim> {
        let lookups = Vec::from_iter(claims.into_iter().map(|claim| self.if_erased(claim)));
        let erased: Vec<_> = stream::iter(lookups)
            .buffer_unordered(IN_FLIGHT_MAX)
            .take_until(tokio::time::sleep(self.node.settings.read_deadline))
            .collect()
            .await;
        erased.into_iter().flatten().collect()
    }

    /// Erases the embeddings of those claims that were erased while the embeddings were written.
    pub(crate) async fn erase_late_embeddings(&self, claims: Vec<EmbeddedClaim>) {
        for EmbeddedClaim { id, .. } in self.erased_among(claims).await {
            if let Err(error) = self.erase_embeddings(id).await {
                tracing::warn!(%id, ?error, "an erased claim has an embedding; erase it again");
            }
        }
    }

    /// Orders the erasure of a claim's embeddings, even if the claim itself is erased already.
    ///
    /// Members that do not respond are skipped. The claim's erasure is unfinished until they do,
    /// and each request for its progress asks them again.
    ///
    /// # Errors
    ///
    /// [`EraseError`] if the erasures cannot be ordered, or need another request.
    pub(crate) async fn erase_embeddings(&self, claim: RecordId) -> Result<(), EraseError> {
        let gatherer = &self.gatherer;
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

    /// Checks the embeddings at and after `from` in the log, and advances `from` past them.
    async fn erase_orphans_from(&self, from: &mut LogPosition) -> Result<(), EraseError> {
        let mut has_more = true;
        while has_more {
            let start = *from;
            // The orders are taken first, since one may be carried out and withdrawn meanwhile.
            let state = self.node.control_state();
            let ordered = BTreeSet::from_iter(orders(&state).map(|order| order.id));
            let read = self.read(move |reader| {
                let mut targets = Vec::new();
                let note = &mut |record: StoredRecord| {
                    targets.extend(
                        record
                            .view::<Embedding>()
                            .map(|it| (record.id(), it.target)),
                    );
                };
                let all = (ReferenceAnchor::LIKENESS, ReferenceKind::Embedding);
                let visited =
                    reader.visit_first_referring(all, start, Stamp::MAX, CHECKED_AT_ONCE, note)?;
                let mut orphans = Vec::new();
                for (embedding, claim) in targets {
                    if ordered.contains(&claim)
                        || matches!(reader.get(&claim)?, IdLookup::Erased(_))
                    {
                        orphans.push(embedding);
                    }
                }
                Ok((visited, orphans))
            });
            let (visited, orphans) = read.await?;
            for embedding in orphans {
                match self.order(embedding).await {
                    Ok(_) | Err(EraseError::NotFound) => {}
                    Err(error) => return Err(error),
                }
            }
            (*from, has_more) = (visited.next, visited.is_cut);
            tokio::time::sleep(CHECK_PAUSE).await;
        }
        Ok(())
    }

    async fn if_erased(&self, claim: EmbeddedClaim) -> Option<EmbeddedClaim> {
        let known = look_up_target(&self.gatherer, claim.id, claim.home).await;
        (matches!(known, KnownRecord::Erased) || self.is_being_erased(&claim.id)).then_some(claim)
    }
}

//! Searches the cluster's text indexes, splitting the partitions among a few owners.

use crate::read::gather::ClaimGatherer;
use crate::read::gather::ask::AskError;
use crate::read::gather::cover::OwnerReply;
use crate::read::gather::tenure::HomeTenure;
use crate::store::text_index::{IndexedClaims, TextIndex, whole_id};
use ::cluster::NodeId;
use api::database::ReadError;
use model::record::{Embedding, OpaqueKind as _};
use model::search::{ClaimSearch, FoundClaim};
use model::{Home, InputRefusal, RecordId, RefusalCode, Stamp};
use node_transport::rpc::CallError;
use proto::{FindReply, FindRequest, FindTask, HomeSet};
use resolve::error::to_client_error;
use resolve::scan::similar::{IndexedVectors, VectorIndex};
use resolve::verdict::WithdrawnClaims;
use search::{ClaimLocator, SearchError, SearchScope, TailLookup, short_id};
use std::cell::RefCell;
use std::error::Error;
use std::sync::Arc;
use storage::log::LogPosition;
use storage::reference::{ReferenceAnchor, ReferenceKind};
use storage::store::{self, PostingsEnd, StoreReader};
use storage::stored::StoredRecord;

/// Number of top hits requested from a node of an earlier release, which cannot resume below a
/// rank.
const EARLIER_RELEASE_FOUND: u32 = 1_024;
/// Limits on the claims that are read to find a hit whose stamp has changed since it was indexed.
const RESTAMPED_CLAIMS_MAX: usize = 256;
const RESTAMPED_BYTES_MAX: u64 = 1 << 20;

/// Whether every owner knows models, embeddings and tails. An earlier release would ignore them in
/// a request, and answer another question.
pub(crate) fn owners_know_format_4(gatherer: &ClaimGatherer) -> bool {
    let node = &gatherer.node;
    node.is_alone() || node.version().is_some_and(|it| it.0 >= Embedding::SINCE)
}

/// Refuses a parameter unless [`owners_know_format_4`].
pub(crate) fn must_know(
    gatherer: &ClaimGatherer,
    parameter: &'static str,
) -> Result<(), ReadError> {
    if owners_know_format_4(gatherer) {
        return Ok(());
    }
    let expected = "a cluster in which format version 4 is active: finish the upgrade";
    let refusal = InputRefusal::new(RefusalCode::UnknownValue, parameter, expected);
    Err(ReadError::Unsupported(refusal))
}

/// Runs a search on enough owners to cover the request's partitions, and returns their responses.
pub(crate) async fn find_everywhere(
    gatherer: &ClaimGatherer,
    request: FindRequest,
) -> Result<Vec<FindReply>, ReadError> {
    let request = &request;
    let find = |node, homes| async move {
        let request = FindRequest {
            homes,
            ..request.clone()
        };
        let mut reply = match node == gatherer.node.id {
            true => find_here(gatherer, request).await.map_err(AskError::Own)?,
            false => find_there(gatherer, node, request).await?,
        };
        let is_eligible = |home| gatherer.replica.is_eligible(node, home);
        reply.is_behind |=
            !(gatherer.node.is_alone() || gatherer.is_current() || homes.iter().all(is_eligible));
        Ok(reply)
    };
    let replies = gatherer.ask_owners(request.homes, find).await?;
    Ok(replies.into_iter().map(|(_, reply)| reply).collect())
}

impl OwnerReply for FindReply {}

async fn find_there(
    gatherer: &ClaimGatherer,
    node: NodeId,
    request: FindRequest,
) -> Result<FindReply, AskError> {
    let deadline = gatherer.node.settings.read_deadline;
    let peers = &gatherer.node.peers;
    let first = peers.find(node, request.clone(), deadline);
    let mut reply = first.await.map_err(AskError::Call)?;
    if reply.latest.is_some() {
        return Ok(reply);
    }
    if request.search.near.is_some() {
        let why = "its release does not support vector search; upgrade the node";
        return Err(AskError::Call(CallError::Refused(why.to_owned())));
    }
    if let Some(below) = request.search.below {
        let limit = EARLIER_RELEASE_FOUND;
        let more = peers.find(node, FindRequest { limit, ..request }, deadline);
        reply = more.await.map_err(AskError::Call)?;
        reply.found.retain(|found| found.rank < below);
    }
    Ok(reply)
}

/// Finds claims in this node's own text index.
pub(crate) async fn find_here(
    gatherer: &ClaimGatherer,
    request: FindRequest,
) -> Result<FindReply, ReadError> {
    let limit = usize::try_from(request.limit).unwrap_or(usize::MAX);
    if let FindTask::Embeddings(claim) = request.task {
        return gatherer
            .read_store(move |reader, _| embeddings_of(reader, claim, limit))
            .await;
    }
    let tenure = HomeTenure::begin(&gatherer.node, request.homes);
    let store = &gatherer.node.store;
    if request.search.has_words() || request.search.near.is_none() {
        store.text.must_have_words()?;
    }
    let since_ms = request.fresh_since_ms;
    let is_behind = !store.text.catch_up(store.reader(), since_ms).await;
    let indexed = store.text.claims()?;
    let as_of = request.search.until.unwrap_or(Stamp::MAX);
    let standing = gatherer.node.standing(as_of);
    let caches = Arc::clone(&gatherer.caches);
    let found = store.read(move |reader| {
        let withdrawn = RefCell::new(WithdrawnClaims::new(reader, &caches, standing, as_of));
        // A claim that cannot be judged is kept: a query of its question reports the trouble.
        let is_withdrawn = |claim| match whole_id(reader, claim) {
            Ok(Some(id)) => withdrawn.borrow_mut().contains(id).unwrap_or(false),
            Ok(None) | Err(_) => false,
        };
        let scope = SearchScope {
            homes: &|home| request.homes.contains(home),
            is_withdrawn: &is_withdrawn,
        };
        let search = (&request.search, request.weights.as_ref());
        let finder = &indexed.finder;
        let mut reply = FindReply {
            latest: Some(finder.latest()),
            is_behind,
            ..FindReply::default()
        };
        match &request.task {
            FindTask::Rank => {
                reply.found = finder.find(search, scope, limit)?;
                let lengths = finder.vector_lengths(search.0, scope)?.into_iter();
                reply.vector_lengths = lengths.map(|length| length as u64).collect();
            }
            FindTask::Weigh => reply.statistics = finder.statistics(search.0, scope)?,
            FindTask::Count(field, after) => {
                reply.counts = finder.count(search, scope, (*field, after, limit))?;
            }
            FindTask::Unembedded(model, dimensions) => {
                reply.found = finder.unembedded(search.0, model, *dimensions, scope, limit)?;
            }
            FindTask::Tail(tail, first) => {
                let lookup = TailLookup {
                    tail,
                    first: first.as_ref(),
                    parts: &request.search.subjects,
                    homes: request.homes.iter().collect(),
                    max: limit,
                };
                let Some(subjects) = indexed.subjects_with_tail(reader, &lookup)? else {
                    let what = "the text index is too far behind to list subjects".to_owned();
                    return Ok(Err(ReadError::NotReady { what }));
                };
                reply.subjects = Vec::from_iter(subjects);
                reply.is_behind = indexed.has_gaps;
            }
            FindTask::Embeddings(_) => unreachable!("the store has answered this task"),
        }
        Ok(with_whole_ids(reader, reply).map_err(|error| to_client_error(&error)))
    });
    let found: Result<_, SearchError> = found.await.or(Err(ReadError::Fault))?;
    tenure.confirm()?;
    found.map_err(|error| to_search_error(&error))?
}

/// Lists a claim's embeddings. This needs neither the text index nor the claim.
fn embeddings_of(
    reader: &StoreReader,
    claim: RecordId,
    limit: usize,
) -> Result<FindReply, ReadError> {
    let anchor = ReferenceAnchor::from(&claim);
    let relation = ReferenceKind::Embedding;
    let found = reader.some_referring(anchor, relation, PostingsEnd::Newest, Stamp::MAX, limit);
    let mut records = found.map_err(|error| to_client_error(&error))?.records;
    // The id may equal the anchor that lists all embeddings.
    records.retain(|it| it.view::<Embedding>().is_some_and(|it| it.target == claim));
    Ok(FindReply {
        embeddings: records.iter().take(limit).map(StoredRecord::id).collect(),
        ..FindReply::default()
    })
}

/// Completes the short ids of the hits. A claim that the store no longer has keeps its short id, so
/// that it matches no claim of an answer.
fn with_whole_ids(
    reader: &StoreReader,
    mut reply: FindReply,
) -> Result<FindReply, store::ReadError> {
    for found in &mut reply.found {
        let claim = ClaimLocator {
            short_id: found.rank.id,
            home: Home::of(&found.question.subject),
            accepted: found.accepted,
        };
        match whole_id(reader, claim)?.or_else(|| restamped_id(reader, found)) {
            Some(id) => found.rank.id = id,
            None => reply.is_behind = true,
        }
    }
    Ok(reply)
}

/// Finds a hit among the claims on its question, whatever its stamp.
fn restamped_id(reader: &StoreReader, found: &FoundClaim) -> Option<RecordId> {
    let newest = reader.newest_claims(
        &found.question,
        Stamp::MAX,
        RESTAMPED_CLAIMS_MAX,
        RESTAMPED_BYTES_MAX,
    );
    let (claims, _) = newest.ok()?;
    let mut ids = claims.records.iter().map(StoredRecord::id);
    ids.find(|id| short_id(id) == found.rank.id)
}

/// Converts a text index error into an error for the client, logging unexpected ones in full.
fn to_search_error(error: &SearchError) -> ReadError {
    match error {
        SearchError::TooManyVectors => ReadError::NotReady {
            what: error.to_string(),
        },
        SearchError::Broken(_) => {
            tracing::error!(error = error as &dyn Error, "a search failed");
            ReadError::Fault
        }
    }
}

impl VectorIndex for TextIndex {
    fn committed(&self) -> Option<Box<dyn IndexedVectors>> {
        Some(Box::new(self.claims().ok()?))
    }
}

impl IndexedVectors for IndexedClaims {
    fn end(&self) -> LogPosition {
        self.end
    }

    fn nearest(
        &self,
        search: &ClaimSearch,
        homes: &HomeSet,
        wanted: usize,
    ) -> Result<Vec<FoundClaim>, ReadError> {
        let scope = SearchScope {
            homes: &|home| homes.contains(home),
            is_withdrawn: &|_| false,
        };
        let found = self.finder.find((search, None), scope, wanted);
        found.map_err(|error| to_search_error(&error))
    }
}

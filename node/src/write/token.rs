//! Acknowledges a write with a write token, which lets the client read that write from any node.
//!
//! [`cluster::replication::token`] defines the token's contents.

use crate::store::verifier::SubmitResults;
use crate::write::WriteCoordinator;
use crate::write::routing::RoutingTable;
use ::cluster::NodeId;
use ::cluster::replication::token::{WriteCopies, WriteToken};
use api::database::WriteReceipt;
use model::{Home, Stamp, StoreRole};
use node_transport::rpc::encoding::EncodedRecords;
use std::fmt::Write as _;
use std::sync::Arc;
use tokio::sync::oneshot;

/// Buffer capacity for a typical token: one for a write that no node missed.
const USUAL_TOKEN_BYTES: usize = 80;

/// A write whose outcome is known, and whose client still waits.
pub(super) struct AnsweredWrite {
    pub(super) batch: Arc<EncodedRecords>,
    pub(super) routing: Arc<RoutingTable>,
    /// The nodes that have synced the write's records.
    pub(super) holders: Vec<(NodeId, StoreRole)>,
    /// The latest stamp under which any holder has one of the records.
    pub(super) latest: Stamp,
    pub(super) results: SubmitResults,
    pub(super) reply: oneshot::Sender<SubmitResults>,
}

impl AnsweredWrite {
    fn homes(&self) -> impl Iterator<Item = Home> {
        self.batch.records().iter().map(|it| it.record.home())
    }
}

impl WriteCoordinator {
    /// Replies to the client. Global records are first copied to the other nodes.
    pub(super) fn acknowledge(self: &Arc<Self>, write: AnsweredWrite) {
        if write.homes().all(|home| home == Home::GLOBAL) {
            self.copy_and_reply(write);
        } else {
            self.reply(write);
        }
    }

    pub(super) fn reply(&self, write: AnsweredWrite) {
        let token = self.token_of(&write);
        // The write stands, even if no client waits.
        write.reply.send(with_token(write.results, token)).ok();
    }

    /// Adds the write token to receipts, on a node that is its cluster's only member.
    pub(super) fn with_lone_token(&self, results: SubmitResults) -> SubmitResults {
        let stamps = results.iter().flatten().filter_map(WriteReceipt::stamp);
        let token = (self.node.credentials.cluster().zip(stamps.max()))
            .map(|(cluster, latest)| WriteToken::new(cluster, self.node.epoch(), latest));
        with_token(results, token)
    }

    fn token_of(&self, write: &AnsweredWrite) -> Option<WriteToken> {
        let state = &write.routing.state;
        let copies = WriteCopies {
            holders: &write.holders,
            table: state.table()?,
            topology: &self.node.zones().topology,
        };
        let mut token = WriteToken::new(state.cluster()?, copies.table.epoch(), write.latest);
        for home in write.homes() {
            if home == Home::GLOBAL {
                token.add_gaps(home, state.members()?.keys().copied(), copies);
            } else {
                token.add_gaps(home, copies.table.holders(home), copies);
            }
        }
        Some(token)
    }
}

fn with_token(mut results: SubmitResults, token: Option<WriteToken>) -> SubmitResults {
    let mut text = String::with_capacity(USUAL_TOKEN_BYTES);
    let written = token.and_then(|token| write!(text, "{token}").ok());
    let shared: Option<Arc<str>> = written.map(|()| text.into());
    for receipt in results.iter_mut().flatten() {
        receipt.token.clone_from(&shared);
    }
    results
}

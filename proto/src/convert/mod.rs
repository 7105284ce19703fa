//! Converts generated types to plain ones and back, one file per message. An incoming message that
//! breaks a rule is refused as a [`MalformedMessage`].
//!
//! [`MalformedMessage`]: crate::MalformedMessage

mod answer;
mod bequeath;
mod bodies;
mod compare;
mod confirm;
mod fetch;
mod find;
mod follow;
mod greet;
mod header;
mod propose;
mod raft;
mod record;
mod refusal;
mod report;
mod rows;
mod scan;
mod shared_rows;
mod store;
mod supply;
mod table;

#[cfg(test)]
mod laws;

pub use answer::{AnswerReply, AnswerRequest, RelayOutcome, RelayedQuestion, WireAnswer};
pub use bequeath::{BequeathReply, BequeathRequest, SalvagedRecords};
pub use bodies::{BodiesPage, BodiesRequest};
pub use compare::{
    CompareReply, CompareRequest, HomeSum, RestingSums, SyncQuestion, SyncReply, SyncRequest,
    UnnamedRecord, WirePlace,
};
pub use confirm::{ConfirmReply, ConfirmRequest};
pub use fetch::{FetchReply, FetchRequest};
pub use find::{FindReply, FindRequest, FindTask};
pub use follow::{FollowPage, FollowRequest, HomeMark};
pub use greet::{
    CallBack, GreetReply, GreetRequest, GreetedMembership, NodeGreeting, NodeStanding,
};
pub use header::MessageHeader;
pub use propose::{ProposeReply, ProposeRequest};
pub use raft::{RaftKind, RaftReply, RaftRequest};
pub use record::{FoundRecord, FoundState, HeldRecord, WireRecord};
pub use refusal::CallRefusal;
pub use report::{
    HomeHints, HomeShortfall, KeyUse, NodeReport, PeerLag, RecordLoss, ReportRequest, WireFinding,
};
pub use rows::{RowsReply, RowsRequest};
pub use scan::{
    NamedQuestions, ScanEnd, ScanPage, ScanPiece, ScanRequest, ScanSelector, ValidMoments, VoteForm,
};
pub use shared_rows::share_rows;
pub use store::{StoreReply, StoreRequest, StoreVerdict};
pub use supply::{SupplyReply, SupplyRequest};
pub use table::{TableReply, TableRequest};

/// Implements the two items of [`crate::Message`] that are the same for every message: `Wire` and
/// `header`.
macro_rules! headed {
    ($($wire:ident)::+) => {
        type Wire = crate::wire::$($wire)::+;

        fn header(wire: &Self::Wire) -> Result<crate::MessageHeader, crate::MalformedMessage> {
            crate::MessageHeader::from_wire(wire.header.as_ref())
        }
    };
}
use headed;

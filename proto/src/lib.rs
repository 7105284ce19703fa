//! The gRPC messages and services between nodes.
//!
//! This crate makes no decisions and holds no secrets. Other crates choose the node to call, build
//! the responses and interpret them.
//!
//! Each message is a plain type here and a generated one in [`wire`]; one file in `convert/`
//! translates between the two, and every message that it lets through is within the limits of
//! [`limits`]. Archives of records travel as the bytes that they are on disk, with the version of
//! their format. The files in `proto/` say how the format may change; after editing them run
//! `cargo run -p proto --example generate`.

pub mod limits;
pub mod wire;

mod convert;
mod field;
mod homes;
mod malformed;

pub use convert::{
    AnswerReply, AnswerRequest, BequeathReply, BequeathRequest, BodiesPage, BodiesRequest,
    CallBack, CallRefusal, CompareReply, CompareRequest, ConfirmReply, ConfirmRequest, FetchReply,
    FetchRequest, FindReply, FindRequest, FindTask, FollowPage, FollowRequest, FoundRecord,
    FoundState, GreetReply, GreetRequest, GreetedMembership, HeldRecord, HomeHints, HomeMark,
    HomeShortfall, HomeSum, KeyUse, MessageHeader, NamedQuestions, NodeGreeting, NodeReport,
    NodeStanding, PeerLag, ProposeReply, ProposeRequest, RaftKind, RaftReply, RaftRequest,
    RecordLoss, RelayOutcome, RelayedQuestion, ReportRequest, RestingSums, RowsReply, RowsRequest,
    SalvagedRecords, ScanEnd, ScanPage, ScanPiece, ScanRequest, ScanSelector, StoreReply,
    StoreRequest, StoreVerdict, SupplyReply, SupplyRequest, SyncQuestion, SyncReply, SyncRequest,
    TableReply, TableRequest, UnnamedRecord, ValidMoments, VoteForm, WireAnswer, WireFinding,
    WirePlace, WireRecord, share_rows,
};
pub use homes::HomeSet;
pub use malformed::{FieldFault, MalformedMessage};
pub use prost::bytes::Bytes;

/// The encoded size of a message in bytes, excluding framing.
pub fn length(message: &impl prost::Message) -> usize {
    message.encoded_len()
}

/// The version of the archives that this release writes.
pub const ARCHIVE_FORMAT: u32 = 1;

/// A message without its header, convertible to and from its protobuf form.
pub trait Message: Sized + Send + 'static {
    /// The generated protobuf type.
    type Wire: prost::Message + Default + Send + 'static;

    /// Converts the message to its protobuf form and adds `header`. Overlong human-readable texts
    /// are truncated.
    fn seal(self, header: &MessageHeader) -> Self::Wire;

    /// Decodes the header of a received message. Call this before reading the rest.
    ///
    /// # Errors
    ///
    /// [`MalformedMessage`] if the header is missing or has an invalid field.
    fn header(wire: &Self::Wire) -> Result<MessageHeader, MalformedMessage>;

    /// Validates and converts the body of a received message.
    ///
    /// # Errors
    ///
    /// [`MalformedMessage`] if a field is missing, invalid or too long.
    fn open(wire: Self::Wire) -> Result<Self, MalformedMessage>;
}

//! The gRPC messages and services between nodes.
//!
//! This crate decides nothing and knows no secret. Other crates choose the node to ask, build the
//! answers and interpret them.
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
    WirePlace, WireRecord,
};
pub use homes::HomeSet;
pub use malformed::{FieldFault, MalformedMessage};
pub use prost::bytes::Bytes;

/// How many bytes a message has on the wire, without what frames it.
pub fn length(message: &impl prost::Message) -> usize {
    message.encoded_len()
}

/// The version of the archives that this release writes.
pub const ARCHIVE_FORMAT: u32 = 1;

/// A message without its header, and how it travels.
pub trait Message: Sized + Send + 'static {
    /// The generated type.
    type Wire: prost::Message + Default + Send + 'static;

    /// The message for the wire, under `header`. Texts for people that are longer than the format
    /// takes are cut.
    fn seal(self, header: &MessageHeader) -> Self::Wire;

    /// Takes the header of a message that arrived, before anything else of it is looked at.
    ///
    /// # Errors
    ///
    /// [`MalformedMessage`] if there is none, or one of its fields is not what the format says.
    fn header(wire: &Self::Wire) -> Result<MessageHeader, MalformedMessage>;

    /// Takes the rest of a message that arrived.
    ///
    /// # Errors
    ///
    /// [`MalformedMessage`] if a field is not what the format says.
    fn open(wire: Self::Wire) -> Result<Self, MalformedMessage>;
}

//! Length limits of messages and lists. A reader refuses a longer one; a writer never makes one.
//!
//! They are part of the format: a limit may rise only with a new protocol version.

use model::canonical::OPAQUE_BYTES_MAX;

/// Maximum size of a received message, in bytes. Only a message with one very large record comes
/// close.
pub const MESSAGE_BYTES_MAX: usize = 2 << 20;
/// A message takes no further record once its records have this many bytes.
pub const MESSAGE_BYTES_FULL: usize = 256 << 10;
/// A page of a stream takes nothing more once it has this many bytes.
pub const PAGE_BYTES_FULL: usize = 64 << 10;
/// Maximum size of a record's archive, in bytes: the largest body, plus signatures and structure.
pub const ARCHIVE_BYTES_MAX: usize = OPAQUE_BYTES_MAX + (256 << 10);
/// Maximum number of records in a store request.
pub const STORE_RECORDS_MAX: usize = 1024;
/// Maximum number of ids in a confirm request.
pub const CONFIRM_IDS_MAX: usize = 4096;
/// Maximum number of ids in a confirm request that asks for signed proofs.
pub const SIGNED_IDS_MAX: usize = 16;
/// Maximum number of ids in a fetch request.
pub const FETCH_IDS_MAX: usize = 256;
/// Maximum number of ids in a request for record bodies.
pub const BODIES_IDS_MAX: usize = 4096;
/// Maximum number of records in a scan piece, and of results in a page.
pub const PAGE_RECORDS_MAX: usize = 1024;
/// Maximum size of a relayed answer's JSON, in bytes.
pub const ANSWER_BYTES_MAX: usize = 1 << 20;
/// Maximum number of claim ids that accompany a relayed answer.
pub const ANSWER_IDS_MAX: usize = 64;
/// Maximum number of questions in one request for answers.
pub const ANSWER_QUESTIONS_MAX: usize = 32;
/// Maximum number of questions that one scan asks for.
pub const SCAN_QUESTIONS_MAX: u32 = 100_000;
/// Maximum number of subjects that one scan names.
pub const SCAN_SUBJECTS_MAX: usize = 1_024;
/// Maximum number of predicates that one scan names.
pub const SCAN_PREDICATES_MAX: usize = 256;
/// Maximum number of questions or names that one search asks for.
pub const FOUND_MAX: u32 = 4_096;
/// Maximum number of time spans in one comparison request.
pub const COMPARED_SPANS_MAX: usize = 256;
/// Maximum number of items in one comparison response.
pub const COMPARED_ITEMS_MAX: usize = 65_536;
/// Maximum number of sketch items whose records are requested at once.
pub const NAMED_ITEMS_MAX: usize = 256;
/// Maximum number of feed marks in one message: one per partition.
pub const MARKS_MAX: usize = 257;
/// Maximum size of a Raft message, in bytes.
pub const RAFT_BYTES_MAX: usize = 1 << 20;
/// Maximum size of the encoded control state, in bytes.
pub const STATE_BYTES_MAX: usize = 1 << 20;
/// Maximum size of a control command or its outcome, in bytes.
pub const COMMAND_BYTES_MAX: usize = 64 << 10;
/// Maximum number of nodes in any list.
pub const NODES_MAX: usize = 1024;
/// Maximum number of access keys in any list.
pub const KEYS_MAX: usize = 4096;
/// Maximum length of a human-readable text, in bytes.
pub const TEXT_BYTES_MAX: usize = 1024;
/// Maximum number of human-readable texts in any list.
pub const TEXTS_MAX: usize = 64;
/// The longest name of a zone or a release, in bytes.
pub const NAME_BYTES_MAX: usize = 64;
/// The longest name of a host or a node, in bytes.
pub const HOST_BYTES_MAX: usize = 253;

const _: () = {
    assert!(
        MESSAGE_BYTES_FULL + ARCHIVE_BYTES_MAX < MESSAGE_BYTES_MAX,
        "a record fits in a message that is not full"
    );
    assert!(
        RAFT_BYTES_MAX < MESSAGE_BYTES_MAX && STATE_BYTES_MAX < MESSAGE_BYTES_MAX,
        "they fit in a message"
    );
};

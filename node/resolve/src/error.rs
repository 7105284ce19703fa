//! Converts the error of a failed read into an error for the client.

use plans::ReadError;
use std::error::Error;
use storage::store;

/// Why the context of a question could not be loaded.
#[derive(Debug)]
pub enum ContextError {
    /// A required record is damaged on this node, at this log position.
    Damaged(String),
    /// Reading the store failed.
    Read(ReadError),
}

impl From<store::ReadError> for ContextError {
    fn from(error: store::ReadError) -> Self {
        Self::Read(to_client_error(&error))
    }
}

impl From<ContextError> for ReadError {
    fn from(error: ContextError) -> Self {
        match error {
            ContextError::Read(error) => error,
            ContextError::Damaged(position) => Self::Damaged {
                what: format!(
                    "a record is damaged on disk at {position}; try again when it is repaired"
                ),
            },
        }
    }
}

/// Converts a local store error into an error for the client, logging unexpected ones in full.
pub fn to_client_error(error: &store::ReadError) -> ReadError {
    match error {
        store::ReadError::Rebuilding(progress) => ReadError::NotReady {
            what: format!("index: rebuilding from the log, {progress}"),
        },
        store::ReadError::Closed => ReadError::NotReady {
            what: "the node is stopping".to_owned(),
        },
        store::ReadError::TooMany(max) => ReadError::TooManyClaims { max: *max },
        store::ReadError::TooLarge(bytes_max) => ReadError::TooLarge {
            bytes_max: *bytes_max,
        },
        store::ReadError::Index(_) | store::ReadError::Log(_) | store::ReadError::Archive(_) => {
            tracing::error!(error = error as &dyn Error, "a read failed");
            ReadError::NotReady {
                what: error.to_string(),
            }
        }
    }
}

#[test]
fn a_refusal_during_a_rebuild_tells_the_time_that_is_left() {
    let progress = store::RebuildProgress {
        done: 1,
        total: 4,
        seconds_left: Some(150),
    };
    let ReadError::NotReady { what } = to_client_error(&store::ReadError::Rebuilding(progress))
    else {
        panic!("a client has to ask again")
    };
    assert_eq!(
        what,
        "index: rebuilding from the log, 25 %, at least 3 min left"
    );
}

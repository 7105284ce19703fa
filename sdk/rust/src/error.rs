//! Why a request has no usable answer.

use api_types::answer::ShownPeriod;
use model::InputRefusal;
use std::path::PathBuf;

/// An error of a library, whose type is no part of this crate's interface.
pub(crate) type Cause = Box<dyn std::error::Error + Send + Sync>;

/// Why a request has no usable answer.
#[derive(Debug, thiserror::Error)]
pub enum ClientError {
    /// The URL is not one of HTTP.
    #[error("the URL of a node begins with http:// or https://, not {url:?}")]
    UnknownScheme {
        /// The URL of the node.
        url: String,
    },
    /// The URL cannot be parsed.
    #[error("{url} is not a node's URL")]
    MalformedUrl {
        /// The URL of the node.
        url: String,
    },
    /// The path is not one, or the parameters are too long for a URL. Nothing was sent.
    #[error("the path and the parameters of the request make no URL")]
    MalformedRequest(#[source] Cause),
    /// The text is not an access key.
    #[error("an access key begins with sdb_")]
    MalformedKey,
    /// The file of certificate authorities cannot be read, or holds none.
    #[error("cannot use the certificate authorities in {file}")]
    AuthorityFile {
        /// The file.
        file: PathBuf,
        /// The cause.
        source: Cause,
    },
    /// The system trusts no certificate authority. Name a file of them.
    #[error("the system has no certificate authorities for https://")]
    NoSystemAuthorities(#[source] Cause),
    /// The system gives no thread, or TLS cannot be set up.
    #[error("cannot set up a client")]
    Setup(#[source] Cause),
    /// The host name does not resolve. Nothing was sent.
    #[error("cannot resolve the host name in {url}")]
    UnknownHost {
        /// The URL of the node.
        url: String,
        /// The cause.
        source: Cause,
    },
    /// The connection was refused. Nothing was sent.
    #[error("no server listens at {url}")]
    NoListener {
        /// The URL of the node.
        url: String,
    },
    /// The server's certificate was refused. Nothing was sent.
    #[error("{url} is not trusted")]
    Untrusted {
        /// The URL of the node.
        url: String,
        /// What is wrong with the certificate.
        fault: CertificateFault,
        /// The cause.
        source: Cause,
    },
    /// No whole answer came. A write may have been taken, and a record is safe to send again.
    #[error("no answer from {url}")]
    NoAnswer {
        /// The URL of the node.
        url: String,
        /// The cause.
        source: Cause,
    },
    /// The node answered with an error: see [`ClientError::is_refusal`].
    #[error("{description}")]
    Problem {
        /// The HTTP status.
        status: u16,
        /// The stable code of the problem, such as `not_found`. A proxy sends none.
        code: Option<String>,
        /// The problem in one line.
        description: String,
    },
    /// An act could mean several periods. Ask again with one of them, or with `all`.
    #[error("{description}")]
    AmbiguousPeriod {
        /// The choices.
        periods: Vec<ShownPeriod>,
        /// The problem in one line.
        description: String,
    },
    /// An act, or one of its records, breaks a rule.
    #[error("{}: expected {} ({})", .0.field, .0.expected, .0.code)]
    InvalidAct(InputRefusal),
    /// The node's drafts do not say what the act asks. They were not signed.
    #[error("the node drafted other records than were asked for, and they are not signed")]
    WrongDrafts(#[source] InputRefusal),
    /// The node drafts the same retractions again.
    #[error("the retractions are stored, but have no effect: is the agent blocked?")]
    ActStalled,
    /// The answer or the feed, as named, is not JSON.
    #[error("the {0} is not JSON: is this a StemeDB node?")]
    NotJson(&'static str),
    /// The answer lacks a field that this release needs.
    #[error("the node's answer is not understood")]
    NotUnderstood(#[source] serde_json::Error),
    /// A feed broke off. Go on from its cursor.
    #[error("the feed of {url} broke off")]
    FeedBroken {
        /// The URL of the node.
        url: String,
        /// The cause.
        source: Cause,
    },
    /// The node ended a feed that was to go on. Go on from its cursor.
    #[error("the node ended the feed")]
    FeedEnded,
}

/// What is wrong with the certificate of a server.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum CertificateFault {
    /// It is for another name.
    OtherName,
    /// It has expired.
    Expired,
    /// It is the certificate of an authority.
    OfAnAuthority,
    /// No trusted authority vouches for it.
    Unverified,
}

impl From<InputRefusal> for ClientError {
    fn from(refusal: InputRefusal) -> Self {
        Self::InvalidAct(refusal)
    }
}

impl ClientError {
    /// True if the node refused the request, and will refuse it again.
    pub fn is_refusal(&self) -> bool {
        matches!(self, Self::Problem { status: status @ 400..500, .. } if !is_transient(*status))
            || matches!(self, Self::AmbiguousPeriod { .. } | Self::InvalidAct(_))
    }
}

/// True if a request that got this status may get another one later.
pub(crate) fn is_transient(status: u16) -> bool {
    matches!(status, 408 | 429 | 500..=599)
}

//! The client's error types.

use api_types::answer::ShownPeriod;
use model::InputRefusal;
use std::path::PathBuf;

/// A dependency's error, boxed to keep its type out of this crate's public interface.
pub(crate) type Cause = Box<dyn std::error::Error + Send + Sync>;

/// An error in setting up a client, sending a request or reading its response.
#[derive(Debug, thiserror::Error)]
pub enum ClientError {
    /// The URL's scheme is neither HTTP nor HTTPS.
    #[error("a node's URL must begin with http:// or https://, not {url:?}")]
    UnknownScheme {
        /// The given URL, which begins with neither `http://` nor `https://`.
        url: String,
    },
    /// The URL cannot be parsed.
    #[error("{url} is not a node's URL")]
    MalformedUrl {
        /// The text that could not be parsed as a node's URL.
        url: String,
    },
    /// The path is invalid, or the parameters are too long for a URL. Nothing was sent.
    #[error("the request's path and parameters do not form a valid URL")]
    MalformedRequest(#[source] Cause),
    /// The text is not an access key.
    #[error("an access key must begin with sdb_")]
    MalformedKey,
    /// The file of certificate authorities cannot be read, or holds none.
    #[error("cannot use the certificate authorities in {file}")]
    AuthorityFile {
        /// The path of the CA certificate file that could not be used.
        file: PathBuf,
        /// The error from loading the CA certificate file.
        source: Cause,
    },
    /// The system has no trusted CA certificates. Pass a CA file instead.
    #[error("the system has no certificate authorities for https://")]
    NoSystemAuthorities(#[source] Cause),
    /// The client's thread cannot be started, or TLS cannot be set up.
    #[error("cannot set up a client")]
    Setup(#[source] Cause),
    /// The host name does not resolve. Nothing was sent.
    #[error("cannot resolve the host name in {url}")]
    UnknownHost {
        /// The node URL whose host name did not resolve.
        url: String,
        /// The error from resolving the host name.
        source: Cause,
    },
    /// The connection was refused. Nothing was sent.
    #[error("no server listens at {url}")]
    NoListener {
        /// The node URL at which the connection was refused.
        url: String,
    },
    /// The server's certificate was refused. Nothing was sent.
    #[error("{url} is not trusted")]
    Untrusted {
        /// The URL of the node whose certificate was rejected.
        url: String,
        /// The reason why the certificate was rejected.
        fault: CertificateFault,
        /// The underlying TLS error that rejected the certificate.
        source: Cause,
    },
    /// No complete response arrived. A write may have been stored; resending a record is safe.
    #[error("no answer from {url}")]
    NoAnswer {
        /// The URL of the node that sent no complete response.
        url: String,
        /// The error that prevented a complete response.
        source: Cause,
    },
    /// The node responded with an error: see [`ClientError::is_refusal`].
    #[error("{description}")]
    Problem {
        /// The HTTP status code of the error response.
        status: u16,
        /// The stable code of the problem, such as `not_found`. A proxy sends none.
        code: Option<String>,
        /// A one-line message that describes the error response.
        description: String,
    },
    /// An act could apply to several periods. Retry with one of them, or with `all`.
    #[error("{description}")]
    AmbiguousPeriod {
        /// The periods that the act could apply to.
        periods: Vec<ShownPeriod>,
        /// A one-line message which says that the period is ambiguous.
        description: String,
    },
    /// An act, or one of its records, is invalid.
    #[error("{}: expected {} ({})", .0.field, .0.expected, .0.code)]
    InvalidAct(InputRefusal),
    /// The records that the node drafted do not match the act. They were not signed.
    #[error("the records that the node drafted do not match the request, and were not signed")]
    WrongDrafts(#[source] InputRefusal),
    /// The act makes no progress: the node keeps drafting the same retractions.
    #[error("the retractions are stored, but have no effect: is the source blocked?")]
    ActStalled,
    /// A response or a feed line is not JSON. The field says which of the two.
    #[error("the {0} is not JSON: is this a StemeDB node?")]
    NotJson(&'static str),
    /// The response lacks a field that this release needs.
    #[error("cannot parse the node's response")]
    NotUnderstood(#[source] serde_json::Error),
    /// A feed's connection was interrupted. Resume from its cursor.
    #[error("the feed from {url} was interrupted")]
    FeedBroken {
        /// The URL of the node that was serving the feed.
        url: String,
        /// The error that interrupted the feed's connection.
        source: Cause,
    },
    /// The node closed a feed that should have continued. Resume from its cursor.
    #[error("the node ended the feed")]
    FeedEnded,
}

/// The reason why a server's certificate was rejected.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum CertificateFault {
    /// The certificate is for another host name.
    OtherName,
    /// The certificate has expired.
    Expired,
    /// The server presented a CA certificate as its own.
    OfAnAuthority,
    /// The certificate cannot be verified against a trusted CA.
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

    /// True if the request certainly did not reach the node.
    pub(crate) fn is_unsent(&self) -> bool {
        matches!(
            self,
            Self::UnknownHost { .. } | Self::NoListener { .. } | Self::Untrusted { .. }
        )
    }

    /// The message, followed by that of its cause.
    pub(crate) fn with_cause(&self) -> String {
        let cause = std::error::Error::source(self);
        cause.map_or_else(|| self.to_string(), |cause| format!("{self}: {cause}"))
    }
}

/// True if a request that got this status may succeed on a retry.
pub(crate) fn is_transient(status: u16) -> bool {
    matches!(status, 408 | 429 | 500..=599)
}

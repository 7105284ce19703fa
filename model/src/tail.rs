//! Selects subjects by their last path segments.

use crate::record::Subject;
use crate::refusal::InputRefusal;

/// The last segments of a subject, such as `tls/cert_verification`. Slashes separate segments.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SubjectTail(Subject);

impl SubjectTail {
    /// Parses a tail. Slashes at its beginning are dropped.
    ///
    /// # Errors
    ///
    /// [`InputRefusal`] if the rest is empty, too long, or has a control character.
    pub fn new(text: &str) -> Result<Self, InputRefusal> {
        Subject::new(text.trim_start_matches('/')).map(Self)
    }

    /// The segments, with the slashes between them.
    pub fn as_str(&self) -> &str {
        self.0.as_str()
    }

    /// Whether `subject` ends in these whole segments.
    pub fn matches(&self, subject: &str) -> bool {
        let head = subject.strip_suffix(self.as_str());
        head.is_some_and(|head| head.is_empty() || head.ends_with('/'))
    }
}

#[test]
fn a_tail_matches_whole_segments_only() {
    let tail = SubjectTail::new("/tls/cert").unwrap();
    for subject in ["rfc://5246/tls/cert", "rfc://tls/cert", "tls/cert"] {
        assert!(tail.matches(subject), "{subject}");
    }
    for subject in [
        "a://mtls/cert",
        "a://tls/certs",
        "a://tls/cert/b",
        "a://TLS/cert",
        "cert",
    ] {
        assert!(!tail.matches(subject), "{subject}");
    }
    assert!(SubjectTail::new("//").is_err());
}

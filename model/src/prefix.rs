//! Subject prefixes, which limit the scope of access keys and curators.

use crate::record::Subject;
use std::fmt;

/// The wildcard for all subjects.
const EVERY: &str = "*";

/// A subject and all subjects below it: `hr://team-a` covers `hr://team-a/ada`, and not
/// `hr://team-ab`. It may end with a slash. Empty, it covers every subject.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct SubjectPrefix(String);

impl SubjectPrefix {
    /// Parses a subject as a prefix, or `*` for all subjects.
    pub fn parse(text: &str) -> Option<Self> {
        if text == EVERY {
            return Some(Self(String::new()));
        }
        let subject = Subject::new(text).ok()?;
        Some(Self(subject.as_str().to_owned()))
    }

    /// The prefix as text; empty if it covers every subject.
    pub fn as_str(&self) -> &str {
        &self.0
    }

    /// Whether this prefix covers `subject`, and so also every subject below it.
    pub fn covers(&self, subject: &str) -> bool {
        Self::text_covers(&self.0, subject)
    }

    /// Like `covers`, for a prefix given as plain text.
    pub fn text_covers(prefix: &str, subject: &str) -> bool {
        let Some(rest) = subject.strip_prefix(prefix) else {
            return false;
        };
        rest.is_empty() || rest.starts_with('/') || prefix.is_empty() || prefix.ends_with('/')
    }
}

impl fmt::Display for SubjectPrefix {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(if self.0.is_empty() { EVERY } else { &self.0 })
    }
}

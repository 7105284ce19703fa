//! Prefixes of subjects, by which keys and curators are confined.

use crate::record::Subject;
use std::fmt;

/// What stands for every subject.
const EVERY: &str = "*";

/// A subject and all subjects below it: `hr://team-a` covers `hr://team-a/ada`, and not
/// `hr://team-ab`. It may end with a slash. Empty, it covers every subject.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct SubjectPrefix(String);

impl SubjectPrefix {
    /// Reads a subject, or `*` for all of them.
    pub fn parse(text: &str) -> Option<Self> {
        if text == EVERY {
            return Some(Self(String::new()));
        }
        let subject = Subject::new(text).ok()?;
        Some(Self(subject.as_str().to_owned()))
    }

    /// Its text; empty if it covers every subject.
    pub fn as_str(&self) -> &str {
        &self.0
    }

    /// Whether it covers a subject. It then also covers all that the subject covers as a prefix.
    pub fn covers(&self, subject: &str) -> bool {
        Self::text_covers(&self.0, subject)
    }

    /// The same for the text of a prefix.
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

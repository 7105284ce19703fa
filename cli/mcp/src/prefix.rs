//! The subjects that a tool's `prefix` selects.
//!
//! To an agent, `user://1` means that subject and those below it, and never `user://12`. A node's
//! `prefix` matches any beginning, so the request is narrowed, and lists are filtered.

use super::call::{RequestTerms, ToolCall, with};
use terminal::failure::CommandFailure;

/// A tool's prefix, and what is stored at it.
#[derive(Default)]
pub(super) struct PrefixScope {
    text: String,
    /// Whether the prefix is itself a subject.
    is_subject: bool,
    /// Whether subjects continue the prefix with a slash.
    has_children: bool,
}

impl PrefixScope {
    /// Asks the node whether the prefix ends with a whole path segment.
    pub(super) fn find(call: &ToolCall<'_>, text: String) -> Result<Self, CommandFailure> {
        let exists = |name: &'static str, value: String| {
            match call.questions(vec![(name, value), ("limit", "1".to_owned())]) {
                Ok(page) => Ok(!page.result.answers.is_empty()),
                // The tool's own request reports a malformed or forbidden prefix.
                Err(CommandFailure::Refused(_)) => Ok(false),
                Err(failure) => Err(failure),
            }
        };
        let has_children = ends_in_name(&text) && exists("prefix", format!("{text}/"))?;
        // A number is a whole id even if nothing is stored on it, unless it begins a date.
        let last = text.rsplit('/').next().unwrap_or_default();
        let begins_date =
            || Ok::<_, CommandFailure>(last.len() == 4 && exists("prefix", format!("{text}-"))?);
        let is_subject = ends_in_name(&text)
            && (exists("subject", text.clone())?
                || (last.parse::<u64>().is_ok() && !has_children && !begins_date()?));
        Ok(Self {
            is_subject,
            has_children,
            text,
        })
    }

    /// The parameters of one request that covers the scope. Filter its result with [`Self::has`].
    pub(super) fn terms(&self) -> RequestTerms {
        match (self.is_subject, self.has_children) {
            _ if self.text.is_empty() => Vec::new(),
            (true, false) => vec![("subject", self.text.clone())],
            (false, true) => vec![("prefix", format!("{}/", self.text))],
            _ => vec![("prefix", self.text.clone())],
        }
    }

    /// Splits a request whose result cannot be filtered into requests for just the scope.
    pub(super) fn split(&self, terms: RequestTerms) -> Vec<RequestTerms> {
        if !(self.is_subject && self.has_children) {
            return vec![terms];
        }
        vec![
            with(
                &with(&terms, "prefix", None),
                "subject",
                Some(self.text.clone()),
            ),
            with(&terms, "prefix", Some(format!("{}/", self.text))),
        ]
    }

    /// Whether a subject that the node has listed is in the scope. It may be listed under an alias.
    pub(super) fn has(&self, subject: &str) -> bool {
        let rest = subject.strip_prefix(self.text.as_str()).unwrap_or_default();
        !self.is_whole() || rest.is_empty() || rest.starts_with('/')
    }

    /// Whether the prefix ends with a whole segment.
    pub(super) fn is_whole(&self) -> bool {
        self.is_subject || self.has_children
    }

    /// The warning for a prefix that ends inside a name.
    pub(super) fn note(&self) -> Option<String> {
        (self.text.contains("://")
            && self.text.ends_with(char::is_alphanumeric)
            && !self.is_whole())
        .then(|| {
            format!(
                "There is no subject {}, so any name that begins so matches.",
                self.text
            )
        })
    }
}

fn ends_in_name(prefix: &str) -> bool {
    prefix.ends_with(|last| last != '/' && last != ':')
}

//! The subjects that a tool's `prefix` selects.
//!
//! To an agent, `user://1` means that subject and those below it, and never `user://12`. But
//! `user://ad` may be the beginning of a name, so the stored subjects decide which it is.

use super::call::{RequestTerms, ToolCall};
use terminal::failure::CommandFailure;

/// A tool's prefix.
#[derive(Default)]
pub(super) struct PrefixScope {
    text: String,
    /// Whether the prefix ends with a whole path segment.
    pub(super) is_whole: bool,
}

impl PrefixScope {
    /// Asks the node whether the prefix is a subject, or has subjects below it.
    pub(super) fn find(call: &ToolCall<'_>, text: String) -> Result<Self, CommandFailure> {
        let exists = |name: &'static str, value: String| {
            let more = [("limit", "1"), ("aliases", "follow")].map(|it| (it.0, it.1.to_owned()));
            match call.questions([(name, value)].into_iter().chain(more).collect()) {
                Ok(page) => Ok(!page.result.answers.is_empty()),
                // The tool's own request reports a malformed or forbidden prefix.
                Err(CommandFailure::Refused(_)) => Ok(false),
                Err(failure) => Err(failure),
            }
        };
        // A number is a whole id even if nothing is stored on it, unless it begins a date.
        let last = text.rsplit_once('/').or_else(|| text.rsplit_once(':'));
        let last = last.map_or(text.as_str(), |(_, last)| last);
        let begins_date =
            || Ok::<_, CommandFailure>(last.len() == 4 && exists("prefix", format!("{text}-"))?);
        let is_whole = text.ends_with(|last| last != '/' && last != ':')
            && ((last.parse::<u64>().is_ok() && !begins_date()?)
                || exists("prefix", format!("{text}/"))?
                || exists("subject", text.clone())?);
        Ok(Self { text, is_whole })
    }

    /// The parameters that select the scope.
    pub(super) fn terms(&self) -> RequestTerms {
        let prefix = (!self.text.is_empty()).then(|| ("prefix", self.text.clone()));
        let segments = self.is_whole.then(|| ("segments", "true".to_owned()));
        prefix.into_iter().chain(segments).collect()
    }

    /// The warning for a prefix that ends inside a name.
    pub(super) fn note(&self) -> Option<String> {
        (self.text.contains(':') && self.text.ends_with(char::is_alphanumeric) && !self.is_whole)
            .then(|| {
                format!(
                    "There is no subject {}, so any name that begins so matches.",
                    self.text
                )
            })
    }
}

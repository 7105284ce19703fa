//! Formats errors for display.

use std::error::Error;

/// Formats an error and its causes as one line.
pub fn chain(error: &dyn Error) -> String {
    let causes =
        std::iter::successors(Some(error), |error| (*error).source()).map(ToString::to_string);
    causes.collect::<Vec<_>>().join(": ")
}

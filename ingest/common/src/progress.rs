//! The way in which long work tells its caller how far it is, and what the user should know.

use std::fmt::Debug;
use std::sync::Arc;

/// A sink that the threads and iterators of one piece of work share.
pub type SharedProgress = Arc<dyn ProgressSink>;

/// Receives progress and notes. It may drop any of them.
pub trait ProgressSink: Debug + Send + Sync {
    /// Takes a sentence for the user.
    fn note(&self, _text: &str) {}

    /// Begins a step of unknown length, and ends the last step.
    fn begin_step(&self, _name: &str) {}

    /// Begins a step of `total` units, or one that reads a stream, and ends the last step.
    fn begin_count(&self, _total: Option<u64>) {}

    /// Says how many units of the step are done, and what has been achieved.
    fn advance(&self, _done: u64, _state: &str) {}

    /// Ends the last step.
    fn finish(&self) {}

    /// Takes a warning for the user.
    fn warn(&self, text: &str) {
        self.note(&format!("warning: {text}"));
    }
}

/// A sink that drops everything.
#[derive(Clone, Copy, Debug)]
pub struct NoProgress;

impl ProgressSink for NoProgress {}

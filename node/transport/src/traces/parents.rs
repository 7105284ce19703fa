//! Tracks the traces that a task belongs to. A batch belongs to the traces of all its requests.

use opentelemetry::trace::SpanContext;
use std::sync::Arc;
use tokio::task::futures::TaskLocalFuture;

/// Maximum number of traces propagated with one batch; further traces lack the batch's spans. This
/// keeps the headers well below a node's limit of 16 KiB.
pub(super) const TRACES_MAX: usize = 64;

tokio::task_local! {
    static CURRENT: TraceParents;
}

/// The sampled parent spans of a piece of work. An empty set does not allocate.
#[derive(Clone, Debug, Default)]
pub struct TraceParents(Option<Arc<Vec<SpanContext>>>);

impl TraceParents {
    /// Returns the parent spans of the current task. A spawned task has none, unless it runs in a
    /// [`Self::scope`].
    pub fn current() -> Self {
        CURRENT.try_with(Self::clone).unwrap_or_default()
    }

    /// Merges the parent spans of a batch's requests, without duplicates.
    pub fn merged<'a>(parts: impl IntoIterator<Item = &'a Self>) -> Self {
        Self::of(parts.into_iter().flat_map(Self::spans))
    }

    /// Whether the work is not traced.
    pub fn is_empty(&self) -> bool {
        self.0.is_none()
    }

    /// Runs `work` with these spans as the current parents.
    pub fn scope<F: Future>(self, work: F) -> TaskLocalFuture<Self, F> {
        CURRENT.scope(self, work)
    }

    pub(super) fn sync_scope<T>(self, work: impl FnOnce() -> T) -> T {
        CURRENT.sync_scope(self, work)
    }

    pub(super) fn of<'a>(spans: impl IntoIterator<Item = &'a SpanContext>) -> Self {
        let mut kept = Vec::new();
        for span in spans {
            if span.is_sampled() && kept.len() < TRACES_MAX && !kept.contains(span) {
                kept.push(span.clone());
            }
        }
        Self((!kept.is_empty()).then(|| Arc::new(kept)))
    }

    pub(super) fn spans(&self) -> &[SpanContext] {
        self.0.as_deref().map_or(&[], Vec::as_slice)
    }
}

#[test]
fn a_batch_follows_each_sampled_span_once_up_to_the_limit() {
    use opentelemetry::trace::{TraceFlags, TraceState};
    let part = |number: u64, flags| {
        let span = SpanContext::new(1.into(), number.into(), flags, false, TraceState::NONE);
        TraceParents::of([&span])
    };
    assert!(TraceParents::merged([&part(1, TraceFlags::NOT_SAMPLED)]).is_empty());
    let parts: Vec<_> = (2..200)
        .map(|number| part(number / 2, TraceFlags::SAMPLED))
        .collect();
    assert_eq!(TraceParents::merged(&parts[..6]).spans().len(), 3);
    assert_eq!(TraceParents::merged(&parts).spans().len(), TRACES_MAX);
}

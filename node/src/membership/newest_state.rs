//! Publishes the newest control state within this node, and calls its observers around that.
//!
//! States are published one at a time, so no observer ever goes back to an earlier one.

use ::cluster::control::ControlState;
use host::lock;
use std::sync::{Arc, Mutex};
use tokio::sync::watch;

/// Follows the control state, on behalf of [`crate::access`] or [`crate::replica`].
///
/// Both methods receive the newest state, which may be unchanged since the last call.
pub(crate) trait ControlStateObserver: std::fmt::Debug + Send + Sync {
    /// Called before the state is published, for changes that must apply before any task sees it.
    fn before_publishing(&self, _state: &ControlState) {}

    /// Called after the state is published, when no task can fetch an earlier one any more.
    fn after_publishing(&self, state: &ControlState);
}

/// The newest control state that this node knows, from its own log or from another node.
#[derive(Debug)]
pub(super) struct NewestControlState {
    published: watch::Sender<Arc<ControlState>>,
    /// Locked while a state is published, since two tasks may bring one at the same time.
    observers: Mutex<Vec<Arc<dyn ControlStateObserver>>>,
}

impl NewestControlState {
    pub(super) fn new(observers: Vec<Arc<dyn ControlStateObserver>>) -> Self {
        Self {
            published: watch::Sender::default(),
            observers: Mutex::new(observers),
        }
    }

    /// Publishes a state if it is newer than the current one. Observers are called either way.
    pub(super) fn offer(&self, offered: Arc<ControlState>) {
        let observers = lock(&self.observers);
        let known = Arc::clone(&self.borrow());
        let is_new = offered.history().applied() > known.history().applied();
        let newest = if is_new { offered } else { known };
        for observer in observers.iter() {
            observer.before_publishing(&newest);
        }
        if is_new {
            self.published.send_replace(Arc::clone(&newest));
        }
        for observer in observers.iter() {
            observer.after_publishing(&newest);
        }
    }

    pub(super) fn borrow(&self) -> watch::Ref<'_, Arc<ControlState>> {
        self.published.borrow()
    }

    pub(super) fn subscribe(&self) -> watch::Receiver<Arc<ControlState>> {
        self.published.subscribe()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use ::cluster::control::{ControlCommand, FormatVersion};
    use std::sync::Weak;

    /// Notes each call: its name, its state, and the state that is published at that moment.
    #[derive(Debug)]
    struct NotingObserver {
        newest: Weak<NewestControlState>,
        calls: Mutex<Vec<(&'static str, u64, u64)>>,
    }

    impl NotingObserver {
        fn note(&self, call: &'static str, state: &ControlState) {
            let newest = self.newest.upgrade().unwrap();
            assert!(
                newest.observers.try_lock().is_err(),
                "no other task may publish now"
            );
            let published = newest.borrow().history().applied();
            lock(&self.calls).push((call, state.history().applied(), published));
        }
    }

    impl ControlStateObserver for NotingObserver {
        fn before_publishing(&self, state: &ControlState) {
            self.note("before", state);
        }

        fn after_publishing(&self, state: &ControlState) {
            self.note("after", state);
        }
    }

    fn after(commands: usize) -> Arc<ControlState> {
        let mut state = ControlState::default();
        for _ in 0..commands {
            state.apply(&ControlCommand::Activate(FormatVersion(1)));
        }
        Arc::new(state)
    }

    #[test]
    fn observers_are_called_around_publishing_and_never_go_back() {
        let newest = Arc::new(NewestControlState::new(Vec::new()));
        let observer = Arc::new(NotingObserver {
            newest: Arc::downgrade(&newest),
            calls: Mutex::default(),
        });
        lock(&newest.observers).push(Arc::<NotingObserver>::clone(&observer));
        for commands in [1, 3, 2] {
            newest.offer(after(commands));
        }
        let expected = [
            ("before", 1, 0),
            ("after", 1, 1),
            ("before", 3, 1),
            ("after", 3, 3),
            ("before", 3, 3),
            ("after", 3, 3),
        ];
        assert_eq!(*lock(&observer.calls), expected);
    }
}

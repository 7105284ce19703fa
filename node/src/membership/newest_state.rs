//! Publishes the newest control state within this node: first to its observers, then to everybody.
//!
//! So a task that waits for a decision finds it in force: a new key is accepted, and a revoked one
//! is refused. No observer ever goes back to an earlier state.

use crate::lock;
use ::cluster::control::ControlState;
use std::sync::{Arc, Mutex};
use tokio::sync::watch;

/// Follows the control state, on behalf of [`crate::access`] or [`crate::replica`].
pub(crate) trait ControlStateObserver: std::fmt::Debug + Send + Sync {
    /// Takes the newest control state, which may be the same as last time.
    fn learn(&self, state: &ControlState);
}

/// The newest control state that this node knows, from its own log or from another node.
#[derive(Debug)]
pub(super) struct NewestControlState {
    published: watch::Sender<Arc<ControlState>>,
    /// Locked until a state is published, since two tasks may bring one at the same time.
    observers: Mutex<Vec<Arc<dyn ControlStateObserver>>>,
}

impl NewestControlState {
    pub(super) fn new(observers: Vec<Arc<dyn ControlStateObserver>>) -> Self {
        Self {
            published: watch::Sender::default(),
            observers: Mutex::new(observers),
        }
    }

    /// Takes over a state if it is later than the newest one.
    pub(super) fn offer(&self, offered: Arc<ControlState>) {
        let observers = lock(&self.observers);
        let known = Arc::clone(&self.borrow());
        let is_new = offered.history().applied() > known.history().applied();
        let newest = if is_new { offered } else { known };
        for observer in observers.iter() {
            observer.learn(&newest);
        }
        if is_new {
            self.published.send_replace(newest);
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

    /// Notes which state it is told, and which one is published at that moment.
    #[derive(Debug)]
    struct NotingObserver {
        published: watch::Receiver<Arc<ControlState>>,
        noted: Mutex<Vec<(u64, u64)>>,
    }

    impl ControlStateObserver for NotingObserver {
        fn learn(&self, state: &ControlState) {
            let published = self.published.borrow().history().applied();
            lock(&self.noted).push((state.history().applied(), published));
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
    fn observers_learn_a_state_before_it_is_published_and_never_go_back() {
        let newest = NewestControlState::new(Vec::new());
        let observer = Arc::new(NotingObserver {
            published: newest.subscribe(),
            noted: Mutex::default(),
        });
        lock(&newest.observers).push(Arc::<NotingObserver>::clone(&observer));
        for commands in [1, 3, 2] {
            newest.offer(after(commands));
        }
        assert_eq!(*lock(&observer.noted), [(1, 0), (3, 1), (3, 3)]);
        assert_eq!(newest.borrow().history().applied(), 3);
    }
}

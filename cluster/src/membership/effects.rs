//! The effects that foca asks for during one call. They are only collected here; the caller carries
//! them out.

use super::identity::MemberIdentity;
use foca::{Notification, Timer};
use std::time::Duration;

/// The packets, timers and membership changes that result from one call into the foca gossip
/// library.
#[derive(Debug, Default)]
pub(super) struct GossipEffects {
    /// Packets that are not sealed yet, with their receivers.
    pub(super) sends: Vec<(MemberIdentity, Vec<u8>)>,
    /// Timers, with the delay after which they are due.
    pub(super) timers: Vec<(Duration, Timer<MemberIdentity>)>,
    /// Whether a member came up, went down or changed.
    pub(super) changed: bool,
    /// Whether a member went down.
    pub(super) went: bool,
}

impl GossipEffects {
    /// Whether gossip has begun to suspect that a member is down.
    pub(super) fn suspects(&self) -> bool {
        self.timers
            .iter()
            .any(|(_, timer)| matches!(timer, Timer::ChangeSuspectToDown { .. }))
    }
}

impl foca::Runtime<MemberIdentity> for GossipEffects {
    fn notify(&mut self, notification: Notification<'_, MemberIdentity>) {
        match notification {
            Notification::MemberUp(_) | Notification::Rename(..) => self.changed = true,
            Notification::MemberDown(_) => (self.changed, self.went) = (true, true),
            Notification::Active
            | Notification::Idle
            | Notification::Defunct
            | Notification::Rejoin(_) => {}
        }
    }

    fn send_to(&mut self, to: MemberIdentity, data: &[u8]) {
        self.sends.push((to, data.to_vec()));
    }

    fn submit_after(&mut self, event: Timer<MemberIdentity>, after: Duration) {
        self.timers.push((after, event));
    }
}

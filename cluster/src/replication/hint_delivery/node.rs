//! One owner in a hint delivery: its call in progress, how many records it accepts, and when it may
//! be called again.

use crate::id::Millis;
use crate::replication::hint_delivery::{HintPlace, Settings};
use std::collections::BTreeSet;

/// Whether an RPC asks an owner to confirm that it has records, or to store them.
#[derive(Clone, Copy, Debug)]
pub(crate) enum CallKind {
    Confirm,
    Store,
}

/// A hint delivery RPC that awaits the owner's response.
#[derive(Clone, Debug)]
pub(crate) struct DeliveryCall {
    pub(crate) number: u64,
    pub(crate) places: BTreeSet<HintPlace>,
    /// If the owner has not responded by this time, it counts as unable to supply other owners.
    pub(crate) silent_from: Millis,
    /// When the call times out.
    pub(crate) until: Millis,
}

/// An owner of records that are held as hints.
#[derive(Clone, Debug, Default)]
pub(crate) struct HintOwner {
    call: Option<DeliveryCall>,
    /// The batch size that the owner last offered to accept; `None` before the first store.
    takes: Option<usize>,
    /// When the owner may be called again.
    not_before: Millis,
    /// How many calls in a row have failed.
    failures: u32,
    /// Until this time, the other owners are left to supply the records that this owner missed.
    caught_up_by: Millis,
    /// Until this time, the owner is not asked about records that another owner may have, since it
    /// would lack most of them.
    spared_until: Millis,
}

impl HintOwner {
    pub(crate) fn call(&mut self, call: DeliveryCall) {
        self.call = Some(call);
    }

    pub(crate) fn take_call(&mut self, number: u64) -> Option<DeliveryCall> {
        self.call.take_if(|call| call.number == number)
    }

    pub(crate) fn forget_call(&mut self) {
        self.call = None;
    }

    pub(crate) fn is_late(&self, now: Millis) -> bool {
        self.call.as_ref().is_some_and(|call| now >= call.until)
    }

    pub(crate) fn is_called(&self) -> bool {
        self.call.is_some()
    }

    pub(crate) fn may_be_called(&self, now: Millis) -> bool {
        self.call.is_none() && now >= self.not_before
    }

    /// Whether the last call to the owner failed and the backoff has not expired.
    pub(crate) fn is_away(&self, now: Millis) -> bool {
        self.is_failing() && self.call.is_none() && now < self.not_before
    }

    /// Whether the owner is unresponsive, and so cannot supply other owners.
    pub(crate) fn is_silent(&self, now: Millis) -> bool {
        self.is_failing()
            || self
                .call
                .as_ref()
                .is_some_and(|call| now >= call.silent_from)
    }

    pub(crate) fn is_failing(&self) -> bool {
        self.failures > 0
    }

    /// The size of the next batch of hints for this owner: the number that it last offered to
    /// accept, but at least 1.
    pub(crate) fn takes_now(&self) -> usize {
        self.takes.unwrap_or(1).max(1)
    }

    pub(crate) fn takes(&mut self, next: usize, now: Millis, settings: &Settings) {
        self.takes = Some(next);
        if next == 0 {
            self.not_before = self.not_before.max(now + settings.pause_min);
        }
    }

    pub(crate) fn failed(&mut self, now: Millis, settings: &Settings) {
        let pause = settings
            .pause_min
            .0
            .saturating_mul(1 << self.failures.min(32));
        self.failures = self.failures.saturating_add(1);
        self.not_before = now + Millis(pause).min(settings.pause_max);
    }

    pub(crate) fn is_back(&mut self, now: Millis, settings: &Settings) {
        self.failures = 0;
        self.not_before = Millis(0);
        self.caught_up_by = now + settings.left_to_owners;
        self.spared_until = self.caught_up_by;
    }

    /// Notes that this owner is in sync with another one.
    pub(crate) fn is_same(&mut self) {
        self.spared_until = Millis(0);
    }

    /// Whether the owner returned so recently that the other owners are still supplying it.
    pub(crate) fn is_catching_up(&self, now: Millis) -> bool {
        now < self.caught_up_by
    }

    pub(crate) fn is_spared(&self, now: Millis) -> bool {
        now < self.spared_until
    }

    /// When something is due after `now`: the end of a call, or of a pause.
    pub(crate) fn wake_at(&self, now: Millis) -> Option<Millis> {
        let call = self.call.as_ref();
        let next = call.map(|call| {
            if now < call.silent_from {
                call.silent_from
            } else {
                call.until
            }
        });
        next.or_else(|| (self.not_before > now).then_some(self.not_before))
    }
}

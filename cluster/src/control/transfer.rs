//! Sends a control state to another node, in parts that fit in a message.
//!
//! Rulings are the only part of the state without a small limit, and their list only grows. So from
//! format version 4 on, the receiver says how many it has, and gets the rest of the state with the
//! next batch of rulings. It asks again until it has all. Earlier formats send the whole state.

use super::authority_log::AuthorityLog;
use super::{ControlState, LIFELONG_SINCE, TimedRuling};
use crate::wire::{self, WireError};
use model::Stamp;
use serde::{Deserialize, Serialize};

/// The first byte of a part. Those of a whole state are 1 and 2.
const VERSION: u8 = 3;

/// The receiving side of a transfer.
#[derive(Debug)]
pub struct StateTransfer(AuthorityLog);

/// A receiver's progress after one reply.
#[derive(Debug, PartialEq, Eq)]
pub enum TransferProgress {
    /// The sender's state.
    Complete(Box<ControlState>),
    /// More rulings follow. Ask again.
    Partial,
    /// The sender has fewer rulings than the receiver, so its state is older.
    Older,
}

#[derive(Serialize, Deserialize)]
struct StatePart {
    /// The encoded state without its rulings.
    rest: Vec<u8>,
    /// The number of the sender's rulings.
    total: u64,
    /// The rulings that follow those that the receiver has.
    rulings: Vec<TimedRuling>,
}

impl ControlState {
    /// Encodes the state, or its next part, for a node that has `known_rulings` of its rulings.
    pub fn encode_for(&self, known_rulings: u64) -> Vec<u8> {
        if self.active_version() < Some(LIFELONG_SINCE) {
            return self.encode();
        }
        let all = self.rulings(Stamp::MAX);
        let mut unknown = all.after(usize::try_from(known_rulings).unwrap_or(usize::MAX));
        let part = StatePart {
            rest: self.with_rulings_of(AuthorityLog::default()).encode(),
            total: all.len() as u64,
            rulings: TimedRuling::next_batch(&mut unknown),
        };
        wire::encode(VERSION, &part)
    }
}

impl StateTransfer {
    /// Begins a transfer to a node whose newest state is `own`.
    pub fn to(own: &ControlState) -> Self {
        let has_parts = own.active_version() >= Some(LIFELONG_SINCE);
        let known = own.authorities().filter(|_| has_parts);
        Self(known.cloned().unwrap_or_default())
    }

    /// The number of rulings that the sender may leave out.
    pub fn known_rulings(&self) -> u64 {
        self.0.all().len() as u64
    }

    /// Takes the bytes that [`ControlState::encode_for`] wrote for [`Self::known_rulings`].
    ///
    /// # Errors
    ///
    /// [`WireError`] if the bytes are malformed, have an unknown version, or do not continue the
    /// known rulings. The transfer must then be dropped.
    pub fn take(&mut self, bytes: &[u8]) -> Result<TransferProgress, WireError> {
        let complete = |state| TransferProgress::Complete(Box::new(state));
        if bytes.first() != Some(&VERSION) {
            return ControlState::decode(bytes).map(complete);
        }
        let part: StatePart = wire::decode(VERSION, bytes)?;
        self.0.inherit(&part.rulings).or(Err(WireError::Bytes))?;
        if self.known_rulings() == part.total {
            let rest = ControlState::decode(&part.rest)?;
            return Ok(complete(rest.with_rulings_of(self.0.clone())));
        }
        match (self.known_rulings() < part.total, part.rulings.is_empty()) {
            (true, false) => Ok(TransferProgress::Partial),
            (false, true) => Ok(TransferProgress::Older),
            (true, true) | (false, false) => Err(WireError::Bytes),
        }
    }
}

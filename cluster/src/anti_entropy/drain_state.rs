//! Decides when a draining node may be removed: once it holds no records for other nodes and
//! accepts none.
//!
//! [`DrainState`] only decides. A node that was found empty may get a hint a moment later. So it
//! first stops accepting hints, and it is ready only if it is found empty again after all earlier
//! writes are stored.
//!
//! Invariants: from the check that shuts it until it opens again, a node accepts no hint; it is
//! ready only while it is shut; a node that holds records for others, or is to stay after all,
//! opens again.

/// The progress of a node's drain.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum DrainState {
    /// The node accepts hints like any other.
    #[default]
    Open,
    /// The draining node was found to hold no records for other nodes, and accepts no more hints.
    Shut,
    /// The draining node can be removed: a further check found it empty, and no write that it
    /// accepted is in flight.
    Ready,
}

/// The result of checking whether a draining node can be removed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct DrainCheck {
    /// The node is draining, holds no partition by the placement table, and none is moving to it.
    pub is_spare: bool,
    /// The node holds no hint, and no record of a partition that it does not own.
    pub is_empty: bool,
    /// All writes that the node accepted before it stopped taking hints have reached the store.
    pub is_quiet: bool,
}

impl DrainState {
    /// Returns the next state of the drain, given the result of the latest check.
    #[must_use]
    pub fn after(self, found: DrainCheck) -> Self {
        match self {
            _ if !(found.is_spare && found.is_empty) => Self::Open,
            Self::Open => Self::Shut,
            Self::Shut if !found.is_quiet => Self::Shut,
            Self::Shut | Self::Ready => Self::Ready,
        }
    }

    /// Whether the node accepts hints.
    pub fn takes_hints(self) -> bool {
        self == Self::Open
    }
}

#[cfg(test)]
mod tests {
    use crate::anti_entropy::drain_state::*;

    const LEAVES: DrainCheck = DrainCheck {
        is_spare: true,
        is_empty: true,
        is_quiet: true,
    };

    #[test]
    fn a_node_stops_accepting_hints_before_it_is_ready() {
        let shut = DrainState::Open.after(LEAVES);
        assert!(shut == DrainState::Shut && !shut.takes_hints());
        assert_eq!(
            shut.after(DrainCheck {
                is_quiet: false,
                ..LEAVES
            }),
            DrainState::Shut,
            "something is on its way"
        );
        assert_eq!(shut.after(LEAVES), DrainState::Ready);
        assert_eq!(DrainState::Ready.after(LEAVES), DrainState::Ready);
    }

    #[test]
    fn a_node_opens_again_if_it_holds_records_or_is_to_stay() {
        for drain_state in [DrainState::Open, DrainState::Shut, DrainState::Ready] {
            assert!(
                drain_state
                    .after(DrainCheck {
                        is_empty: false,
                        ..LEAVES
                    })
                    .takes_hints()
            );
            assert!(
                drain_state
                    .after(DrainCheck {
                        is_spare: false,
                        ..LEAVES
                    })
                    .takes_hints()
            );
        }
    }

    /// Tries every order in which hints are accepted, stored and found: a ready node holds none and
    /// gets none.
    #[test]
    fn a_ready_node_holds_no_hint_and_gets_none() {
        // (state, hints accepted and in flight, hints held)
        let mut worlds = std::collections::BTreeSet::from([(0_u8, 0_u8, 0_u8)]);
        let stage = |number: u8| {
            [DrainState::Open, DrainState::Shut, DrainState::Ready][usize::from(number)]
        };
        let number = |drain_state: DrainState| drain_state as u8;
        loop {
            let mut next = worlds.clone();
            for (at, coming, held) in worlds.iter().copied() {
                let found = DrainCheck {
                    is_spare: true,
                    is_empty: held == 0,
                    is_quiet: coming == 0,
                };
                next.insert((number(stage(at).after(found)), coming, held));
                if stage(at).takes_hints() && coming + held < 3 {
                    next.insert((at, coming + 1, held));
                }
                if coming > 0 {
                    next.insert((at, coming - 1, held + 1));
                }
                if held > 0 {
                    next.insert((at, coming, held - 1));
                }
            }
            if next == worlds {
                break;
            }
            worlds = next;
        }
        assert!(
            worlds
                .iter()
                .any(|(at, ..)| stage(*at) == DrainState::Ready)
        );
        let broken = worlds
            .iter()
            .find(|(at, coming, held)| stage(*at) == DrainState::Ready && coming + held > 0);
        assert_eq!(broken, None);
    }
}

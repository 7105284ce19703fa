//! Settings of the failure detector: how fast it detects, and how sure it has to be.

use crate::Millis;
use std::num::{NonZeroU8, NonZeroUsize};
use std::time::Duration;

/// The longest packet, in bytes, seal included. It fits into one frame of any modern network.
pub const PACKET_BYTES_MAX: usize = 1400;

/// The settings of membership. All nodes of a cluster should have the same.
///
/// With the defaults all survivors of three nodes detect a crash within 3 s (p99), and no live node
/// is reported as down in 1,000 node-hours at 5 % packet loss. `cargo run --release -p cluster
/// --example membership` measures both.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Settings {
    /// How often one of the others is probed. Default 350 ms.
    pub probe_period: Millis,
    /// How long a direct probe waits for a response before other nodes repeat it. Less than half of
    /// `probe_period`. Default 150 ms.
    pub probe_rtt: Millis,
    /// Number of nodes that are asked to repeat an unanswered probe. Default 3.
    pub indirect_probes: NonZeroUsize,
    /// How long a suspected node has to answer, if the node that suspects it is healthy. Default
    /// 1,500 ms.
    pub suspicion: Millis,
    /// How often updates are gossiped while there are any. Default 200 ms.
    pub gossip_period: Millis,
    /// Number of members that receive updates in each gossip round. Default 3.
    pub gossip_members: NonZeroUsize,
    /// Number of packets that carry each update. Default 30: as many as a node in a cluster of
    /// three sends during the suspicion timeout.
    pub transmissions: NonZeroU8,
    /// How often nodes that are down, and seeds that are not members, are greeted. Default 2 s.
    pub announce_period: Millis,
    /// A timer that fires this late means that the node stalled. Default 100 ms.
    pub stall_min: Millis,
    /// The worst score of the node's own health. Suspected nodes get up to this many times as long
    /// to answer. Default 3.
    pub health_max: u8,
    /// How long a non-member that is down is remembered. Gossip about its failure must have stopped
    /// by then, or it would spread again. Default 1 min.
    pub forget_after: Millis,
    /// Maximum number of other nodes that are tracked, including those that are down. Default
    /// 1,024.
    pub members_max: usize,
    /// Maximum number of seeds. Default 64.
    pub seeds_max: usize,
}

impl Default for Settings {
    fn default() -> Self {
        Self {
            probe_period: Millis(350),
            probe_rtt: Millis(150),
            indirect_probes: NonZeroUsize::MIN.saturating_add(2),
            suspicion: Millis(1500),
            gossip_period: Millis(200),
            gossip_members: NonZeroUsize::MIN.saturating_add(2),
            transmissions: NonZeroU8::MIN.saturating_add(29),
            announce_period: Millis(2000),
            stall_min: Millis(100),
            health_max: 3,
            forget_after: Millis(60_000),
            members_max: 1_024,
            seeds_max: 64,
        }
    }
}

/// Why settings cannot be used. Correct the setting.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum SettingsError {
    /// There is no time for an indirect probe.
    #[error("the probe's round trip must be longer than 0 and less than half of the probe period")]
    ProbeTooLong,
    /// The named gossip interval or timeout is zero.
    #[error("{0} must not be 0")]
    Zero(&'static str),
}

impl Settings {
    /// Validates the gossip timing settings.
    ///
    /// # Errors
    ///
    /// Fails if a period is zero, or `probe_rtt` is not less than half of `probe_period`.
    pub fn check(&self) -> Result<(), SettingsError> {
        if self.probe_rtt.0 == 0 || self.probe_rtt.0 * 2 >= self.probe_period.0 {
            return Err(SettingsError::ProbeTooLong);
        }
        let periods = [
            ("the suspicion timeout", self.suspicion),
            ("the gossip period", self.gossip_period),
            ("the announce period", self.announce_period),
            ("the shortest stall", self.stall_min),
        ];
        match periods.iter().find(|(_, period)| period.0 == 0) {
            Some((name, _)) => Err(SettingsError::Zero(name)),
            None => Ok(()),
        }
    }

    /// Converts the settings to a foca configuration with packets of at most `packet_bytes_max`
    /// bytes.
    ///
    /// foca forgets a node that is down only when it is told to. Memory is bounded by the number of
    /// nodes.
    pub(super) fn foca(&self, packet_bytes_max: NonZeroUsize) -> foca::Config {
        foca::Config {
            probe_period: duration(self.probe_period),
            probe_rtt: duration(self.probe_rtt),
            num_indirect_probes: self.indirect_probes,
            max_transmissions: self.transmissions,
            suspect_to_down_after: duration(self.suspicion),
            remove_down_after: None,
            max_packet_size: packet_bytes_max,
            notify_down_members: true,
            periodic_announce: None,
            periodic_announce_to_down_members: Some(foca::PeriodicParams {
                frequency: duration(self.announce_period),
                num_members: self.gossip_members,
            }),
            periodic_gossip: Some(foca::PeriodicParams {
                frequency: duration(self.gossip_period),
                num_members: self.gossip_members,
            }),
        }
    }
}

fn duration(millis: Millis) -> Duration {
    Duration::from_millis(millis.0)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_defaults_are_valid() {
        assert_eq!(Settings::default().check(), Ok(()));
    }

    #[test]
    fn settings_without_time_for_an_indirect_probe_are_refused() {
        let settings = Settings {
            probe_rtt: Millis(200),
            ..Settings::default()
        };
        assert_eq!(settings.check(), Err(SettingsError::ProbeTooLong));
    }

    #[test]
    fn a_period_of_zero_is_refused() {
        let settings = Settings {
            gossip_period: Millis(0),
            ..Settings::default()
        };
        assert_eq!(
            settings.check(),
            Err(SettingsError::Zero("the gossip period"))
        );
    }
}

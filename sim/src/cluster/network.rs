//! Configures the turmoil simulation: step length and packet latency.
//!
//! In each 1 ms step, the hosts run one after another in a new random order. A packet without
//! latency arrives in the same step if its receiver runs after its sender, and otherwise in the
//! next. So it takes 0 or 1 ms with equal probability: on average 0.5 ms one way, and 1.25 ms for a
//! round trip. Finer latencies cannot be simulated, because timers have millisecond resolution.

use super::ClusterShape;
use crate::world::EPOCH_MS;
use std::time::{Duration, UNIX_EPOCH};
use turmoil::Sim;

/// Maximum unread packets buffered per socket.
const SOCKET_PACKETS_MAX: usize = 4096;

/// Builds a turmoil simulation with the step length and latencies of `shape`, and no hosts yet.
pub(super) fn simulation(shape: &ClusterShape, seed: u64) -> Sim<'static> {
    turmoil::Builder::new()
        .rng_seed(seed)
        .epoch(UNIX_EPOCH + Duration::from_millis(EPOCH_MS))
        .tick_duration(shape.step)
        .simulation_duration(Duration::MAX)
        .min_message_latency(shape.latency_min)
        .max_message_latency(shape.latency_max)
        .tcp_capacity(SOCKET_PACKETS_MAX)
        .udp_capacity(SOCKET_PACKETS_MAX)
        .enable_random_order()
        .build()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cluster::stall::STEP;
    use std::net::Ipv4Addr;
    use std::sync::{Arc, Mutex};
    use turmoil::net::UdpSocket;

    const ECHO: u16 = 7;
    const PACKETS: u32 = 2_000;

    /// Mean one-way and round-trip times of packets, in microseconds.
    fn latencies(latency_max: Duration) -> (u128, u128) {
        let mut sim = simulation(
            &ClusterShape {
                latency_max,
                ..ClusterShape::default()
            },
            1,
        );
        let there = Arc::new(Mutex::new(Duration::ZERO));
        let back = Arc::clone(&there);
        sim.host("echoes", move || {
            let there = Arc::clone(&there);
            async move {
                let socket = UdpSocket::bind((Ipv4Addr::UNSPECIFIED, ECHO)).await?;
                loop {
                    let mut sent = [0; 8];
                    let (_, from) = socket.recv_from(&mut sent).await?;
                    let sent = Duration::from_micros(u64::from_le_bytes(sent));
                    *there.lock().unwrap() += turmoil::sim_elapsed().unwrap() - sent;
                    socket.send_to(&[0], from).await?;
                }
            }
        });
        let round = Arc::new(Mutex::new(Duration::ZERO));
        let rounds = Arc::clone(&round);
        sim.client("asks", async move {
            let socket = UdpSocket::bind((Ipv4Addr::UNSPECIFIED, ECHO)).await?;
            for _ in 0..PACKETS {
                tokio::time::sleep(STEP * 10).await;
                let sent = turmoil::sim_elapsed().unwrap();
                let micros = u64::try_from(sent.as_micros()).unwrap();
                socket
                    .send_to(&micros.to_le_bytes(), ("echoes", ECHO))
                    .await?;
                socket.recv_from(&mut [0]).await?;
                *rounds.lock().unwrap() += turmoil::sim_elapsed().unwrap() - sent;
            }
            Ok(())
        });
        sim.run().unwrap();
        let mean = |sum: &Mutex<Duration>| (*sum.lock().unwrap() / PACKETS).as_micros();
        (mean(&back), mean(&round))
    }

    #[test]
    fn without_latency_a_packet_takes_half_a_millisecond_in_the_mean() {
        let (there, round) = latencies(Duration::ZERO);
        assert!((450..=550).contains(&there), "{there} us there");
        assert!(
            (1_150..=1_350).contains(&round),
            "{round} us there and back"
        );
    }

    #[test]
    fn with_the_default_latency_a_packet_takes_little_longer() {
        let (there, _) = latencies(ClusterShape::default().latency_max);
        assert!((500..=700).contains(&there), "{there} us there");
    }
}

//! Closed-loop clients, the same for every store. Each sends one request at a time; all share one
//! thread.

use super::load::{now, rate};
use futures_util::future::join_all;
use hdrhistogram::Histogram;

/// What a client does to its store, one thing at a time.
pub trait Client<W> {
    /// Does it, and panics unless it was done as it should be.
    fn act(&mut self, work: &W) -> impl Future<Output = ()>;
}

/// What the clients saw.
#[derive(Debug)]
pub struct Seen {
    /// How much was done a second, by all.
    pub per_second: f64,
    /// How long each thing took, in microseconds.
    pub latency_us: Histogram<u64>,
}

/// Has `clients` do all of `work`, dealt out to them.
pub async fn drive<W, C: Client<W>>(clients: &mut [C], work: &[W]) -> Seen {
    let begun = now();
    let share = work.len().div_ceil(clients.len()).max(1);
    let parts = clients
        .iter_mut()
        .zip(work.chunks(share))
        .map(async |(client, part)| {
            let mut latency_us = Histogram::<u64>::new(3).unwrap();
            for one in part {
                let sent = now();
                client.act(one).await;
                latency_us
                    .record(u64::try_from(sent.elapsed().as_micros()).unwrap())
                    .unwrap();
            }
            latency_us
        });
    let mut latency_us = Histogram::new(3).unwrap();
    join_all(parts)
        .await
        .into_iter()
        .for_each(|part| latency_us.add(part).unwrap());
    Seen {
        per_second: rate(work.len(), begun.elapsed()),
        latency_us,
    }
}

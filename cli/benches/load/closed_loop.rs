//! Closed-loop clients, the same for every store. Each sends one request at a time; all share one
//! thread, which leaves the cores to the store.

use super::claims::SignedClaim;
use super::wire::{READ_BYTES, complete, host, post};
use super::{now, rate};
use futures_util::future::join_all;
use hdrhistogram::Histogram;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::TcpStream;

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

/// A keep-alive connection to a node, for requests whose bytes were made beforehand.
#[derive(Debug)]
pub struct HttpClient {
    stream: TcpStream,
    /// The statuses that count as success.
    expected: &'static [u16],
    answer: Vec<u8>,
}

impl HttpClient {
    /// So many connections, dealt out to the nodes.
    pub async fn connect(urls: &[String], clients: usize) -> Vec<Self> {
        let mut all = Vec::new();
        for url in urls.iter().cycle().take(clients) {
            let stream = TcpStream::connect(host(url)).await.unwrap();
            stream.set_nodelay(true).unwrap();
            all.push(Self {
                stream,
                expected: &[200, 201],
                answer: Vec::with_capacity(READ_BYTES),
            });
        }
        all
    }
}

impl Client<Vec<u8>> for HttpClient {
    async fn act(&mut self, request: &Vec<u8>) {
        self.stream.write_all(request).await.unwrap();
        self.answer.clear();
        loop {
            let length = self.stream.read_buf(&mut self.answer).await.unwrap();
            assert!(length > 0, "the node closed the connection");
            if let Some((status, _)) = complete(&self.answer) {
                let answer = || String::from_utf8_lossy(&self.answer);
                return assert!(self.expected.contains(&status), "{}", answer());
            }
        }
    }
}

/// A `POST /v1/assert` of each claim.
pub fn requests(claims: &[SignedClaim]) -> Vec<Vec<u8>> {
    let request = |claim: &SignedClaim| post("http://node", "/v1/assert", &claim.line);
    claims.iter().map(request).collect()
}

/// Writes `claims` one at a time, dealt out to `clients`. Panics unless each was created.
pub fn write(claims: &[SignedClaim], clients: usize, url: &str) -> Seen {
    let mut runtime = tokio::runtime::Builder::new_current_thread();
    runtime.enable_io().build().unwrap().block_on(async {
        let mut clients = HttpClient::connect(&[url.to_owned()], clients).await;
        for client in &mut clients {
            client.expected = &[201];
        }
        drive(&mut clients, &requests(claims)).await
    })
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

//! The kinds of load by which one client slows others down, on purpose or not.

use super::load::claims::{self, LoadQuestion, SignedClaim};
use super::load::import;
use super::load::wire::{KeptConnection, get, host, post, with_key};
use super::load::{now, sleep_until};
use rustix::net::{AddressFamily, SocketType, bind, connect, socket};
use serde_json::json;
use std::io::Write as _;
use std::net::{SocketAddr, TcpStream};
use std::ops::Range;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::time::Duration;

/// Source address of the noisy client. It differs from the ordinary client's, because a node gives
/// no single address all of its slots.
const ADDRESS: &str = "127.0.0.2:0";
/// Number of agents with a claim on the hot question.
const CROWD: u64 = 50_000;
/// Number of large claims that one agent has made on a single question.
const LONG_CLAIMS: u64 = 600;
const LONG_BYTES: usize = 60 << 10;
/// Number of preloaded retractions of one claim, by an agent that is not its author.
const RETRACTIONS: u64 = 28_000;
/// Sequence number of the first claim in the noisy client's flood of writes.
const FLOOD: u64 = 1 << 40;
/// Back-off after the noisy client is refused.
const PAUSE: Duration = Duration::from_millis(10);

/// One kind of disruptive load.
pub struct Noise {
    /// The label in the report.
    pub name: &'static str,
    /// Generates the load until the flag is set.
    pub make: fn(&NoisyClient, &AtomicBool),
}

/// All kinds of noise that the benchmark measures.
pub const NOISES: [Noise; 10] = [
    Noise {
        name: "60 connections ask for long answers and read none",
        make: |client, is_over| client.holds(60, is_over, &client.asks(&crowd(), "")),
    },
    Noise {
        name: "1,024 very slow uploads",
        make: |client, is_over| client.dawdles(1_024, is_over),
    },
    Noise {
        name: "1,024 subscribers read nothing",
        make: |client, is_over| client.holds(1_024, is_over, &client.get("/v1/feed?from=now")),
    },
    Noise {
        name: "1,000 idle connections",
        make: |client, is_over| client.holds(1_000, is_over, &[]),
    },
    Noise {
        name: "queries and writes on a question with 600 claims of 60 KiB by one agent",
        make: |client, is_over| {
            client.repeats(4, is_over, |client| {
                [client.long_claims.take(), Some(client.asks(&long(), ""))]
            });
        },
    },
    Noise {
        name: "queries and writes on a claim with 28,000 retractions by an unrelated agent",
        make: |client, is_over| {
            client.repeats(4, is_over, |client| {
                [
                    client.retractions.take(),
                    Some(client.asks(&retracted(), "")),
                ]
            });
        },
    },
    Noise {
        name: "queries and writes on a question with 50,000 claims",
        make: |client, is_over| {
            client.repeats(4, is_over, |client| {
                let ask = client.asks(&crowd(), "&claims=10");
                [client.rivals.take(), Some(ask)]
            });
        },
    },
    Noise {
        name: "similarity searches among 6,000 vectors of 768 dimensions",
        make: |client, is_over| client.repeats(4, is_over, |client| [client.likeness.take(), None]),
    },
    Noise {
        name: "sources of 1 MiB",
        make: |client, is_over| client.repeats(4, is_over, |client| [client.sources.take(), None]),
    },
    Noise {
        name: "a flood of claims",
        make: |client, is_over| client.repeats(16, is_over, |client| [client.claims.take(), None]),
    },
];

fn crowd() -> LoadQuestion {
    LoadQuestion::new("contested://0", "is")
}

fn long() -> LoadQuestion {
    LoadQuestion::new("long://0", "is")
}

fn retracted() -> LoadQuestion {
    LoadQuestion::new("retracted://0", "is")
}

/// Generates one retraction per number, all of the single claim on [`retracted`].
fn retractions(numbers: Range<u64>) -> Vec<SignedClaim> {
    claims::retractions(
        &retracted(),
        &claims::contested_by(&retracted(), 0),
        numbers,
    )
}

/// Preloads the records that the noisy requests refer to.
pub fn prepare(url: &str) {
    let send = |records: &[SignedClaim]| {
        import::send(records, url);
    };
    send(&claims::contested(1, CROWD).0);
    send(&claims::with_vectors(0..6_000, 768));
    claims::said_again(&long(), 0..LONG_CLAIMS, LONG_BYTES)
        .chunks(100)
        .for_each(send);
    send(&[claims::contested_by(&retracted(), 0)]);
    send(&retractions(0..RETRACTIONS));
}

/// Requests built in advance, so that building them takes no CPU time from the node.
pub struct MadeRequests {
    all: Vec<Vec<u8>>,
    next: AtomicUsize,
}

impl MadeRequests {
    fn of(all: impl Iterator<Item = Vec<u8>>) -> Self {
        Self {
            all: all.collect(),
            next: AtomicUsize::new(0),
        }
    }

    /// Returns the next request, wrapping around after the last.
    fn take(&self) -> Option<Vec<u8>> {
        let next = self.next.fetch_add(1, Ordering::Relaxed);
        self.all.get(next % self.all.len()).cloned()
    }
}

/// The client that generates the noise, using an access key with limits.
pub struct NoisyClient {
    url: String,
    token: String,
    rivals: MadeRequests,
    long_claims: MadeRequests,
    retractions: MadeRequests,
    likeness: MadeRequests,
    sources: MadeRequests,
    claims: MadeRequests,
}

impl NoisyClient {
    /// Creates a client with enough prepared requests for `seconds` of noise.
    pub fn new(url: &str, token: &str, seconds: u64) -> Self {
        let send = |path: &'static str| move |body: &[u8]| with_key(post(url, path, body), token);
        let claim = send("/v1/assert");
        // The key allows 200 requests and 8 MiB per second.
        let writes = seconds * 200;
        let rivals = (0..writes).map(|number| claims::contested_by(&crowd(), CROWD + number));
        let sources = (0..seconds * 8).map(|number| claims::source(number, 1 << 20));
        let long = claims::said_again(&long(), LONG_CLAIMS..LONG_CLAIMS + writes / 2, LONG_BYTES);
        let retractions = retractions(RETRACTIONS..RETRACTIONS + writes);
        let search = |number| {
            let vector = claims::direction(number, 768);
            json!({"vector": vector, "similarity": 0}).to_string()
        };
        Self {
            url: url.to_owned(),
            token: token.to_owned(),
            rivals: MadeRequests::of(rivals.map(|rival| claim(&rival.line))),
            long_claims: MadeRequests::of(long.iter().map(|one| claim(&one.line))),
            retractions: MadeRequests::of(
                retractions.iter().map(|one| send("/v1/retract")(&one.line)),
            ),
            likeness: MadeRequests::of(
                (0..64).map(|number| send("/v1/query")(search(number).as_bytes())),
            ),
            sources: MadeRequests::of(sources.map(|source| send("/v1/sources")(&source.line))),
            claims: MadeRequests::of(
                claims::made(FLOOD..FLOOD + writes)
                    .iter()
                    .map(|one| claim(&one.line)),
            ),
        }
    }

    fn connect(&self) -> std::io::Result<TcpStream> {
        let to: SocketAddr = host(&self.url).parse().unwrap();
        let from: SocketAddr = ADDRESS.parse().unwrap();
        let socket = socket(AddressFamily::INET, SocketType::STREAM, None)?;
        bind(&socket, &from)?;
        connect(&socket, &to)?;
        Ok(TcpStream::from(socket))
    }

    fn get(&self, path: &str) -> Vec<u8> {
        with_key(get(&self.url, path), &self.token)
    }

    fn asks(&self, question: &LoadQuestion, more: &str) -> Vec<u8> {
        self.get(&(question.path("/v1/query") + more))
    }

    /// Sends `request` on each of `connections` connections, and never reads the responses.
    fn holds(&self, connections: usize, is_over: &AtomicBool, request: &[u8]) {
        let mut held = Vec::new();
        while !is_over.load(Ordering::SeqCst) {
            if held.len() < connections
                && let Ok(mut stream) = self.connect()
            {
                stream.write_all(request).ok(); // a refused connection is closed
                held.push(stream);
            } else {
                sleep_until(now() + PAUSE);
            }
        }
    }

    /// Keeps `uploads` uploads open, sending one byte on each twice a second.
    fn dawdles(&self, uploads: usize, is_over: &AtomicBool) {
        let head = format!(
            "POST /v1/records HTTP/1.1\r\nhost: x\r\nauthorization: Bearer \
             {}\r\ntransfer-encoding: chunked\r\n\r\n",
            self.token
        );
        let mut open = Vec::new();
        while !is_over.load(Ordering::SeqCst) {
            while open.len() < uploads
                && let Ok(mut stream) = self.connect()
            {
                stream.write_all(head.as_bytes()).ok();
                open.push(stream);
            }
            open.retain_mut(|stream| stream.write_all(b"1\r\n \r\n").is_ok());
            sleep_until(now() + Duration::from_millis(500));
        }
    }

    /// Sends the requests from `make` in a loop, on `connections` parallel connections.
    fn repeats(
        &self,
        connections: usize,
        is_over: &AtomicBool,
        make: fn(&Self) -> [Option<Vec<u8>>; 2],
    ) {
        std::thread::scope(|scope| {
            for _ in 0..connections {
                scope.spawn(move || {
                    let mut connection = None;
                    while !is_over.load(Ordering::SeqCst) {
                        for request in make(self).into_iter().flatten() {
                            if self.once(&mut connection, &request) == Some(429) {
                                sleep_until(now() + PAUSE);
                            }
                        }
                    }
                });
            }
        });
    }

    /// Sends one request, connecting if necessary. Returns the status, or `None` if the connection
    /// failed.
    fn once(&self, kept: &mut Option<KeptConnection>, request: &[u8]) -> Option<u16> {
        let mut connection = match kept.take() {
            Some(connection) => connection,
            None => KeptConnection::of(self.connect().ok()?),
        };
        let (status, _) = connection.try_ask(request).ok()?;
        *kept = Some(connection);
        Some(status)
    }
}

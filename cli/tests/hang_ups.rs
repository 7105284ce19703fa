//! Clients disconnect at every stage of a request. The node leaks no resources, and each write is
//! atomic.

use crate::support::cluster::{ProcessCluster, until};
use crate::support::{claim, key};
use api_types::json::envelope_json;
use host::stop::StopRequest;
use model::Record;
use std::io::{Read as _, Write as _};
use std::net::TcpStream;
use std::time::Duration;

/// Limits below the number of disconnects, so that leaking one slot, lock or permit per client
/// fails the test.
const LIMITS: &[(&str, &str)] = &[
    ("STEMEDB_HTTP_INFLIGHT_REQUESTS_MAX", "8"),
    ("STEMEDB_FEED_READERS_MAX", "8"),
    ("STEMEDB_WRITE_QUEUE_MAX", "64"),
];
/// Number of positions at which a request is truncated.
const CUTS: usize = 12;
/// Delays between sending a complete request and disconnecting, to catch the node at different
/// stages.
const HANG_UP_DELAYS_MS: [u64; 12] = [0, 0, 1, 1, 2, 3, 4, 6, 9, 13, 20, 40];
/// Number of claims per upload.
const LINES: usize = 9;

/// A request, and the claims that it writes.
struct SentRequest {
    bytes: Vec<u8>,
    claims: Vec<Record>,
}

impl SentRequest {
    fn new(head: &str, claims: Vec<Record>) -> Self {
        let lines = claims
            .iter()
            .flat_map(|claim| [envelope_json(claim.envelope()), b"\n".to_vec()].concat());
        let body: Vec<u8> = lines.collect();
        let head = format!(
            "{head} HTTP/1.1\r\nhost: x\r\ncontent-length: {}\r\n\r\n",
            body.len()
        );
        Self {
            bytes: [head.as_bytes(), &body].concat(),
            claims,
        }
    }
}

/// Builds one request of each kind, each with unique claims.
fn requests(round: usize) -> Vec<SentRequest> {
    let claims = |kind: &str, count: usize| {
        let one = |number| {
            claim(
                &key(1),
                &format!("hung://{kind}/{round}/{number}"),
                "is",
                "whole",
                1,
            )
        };
        (0..count).map(one).collect()
    };
    vec![
        SentRequest::new("POST /v1/assert", claims("one", 1)),
        SentRequest::new("POST /v1/records", claims("late", LINES)),
        SentRequest::new("POST /v1/records?answer=early", claims("early", LINES)),
        SentRequest::new(
            "GET /v1/query?prefix=hung://&lens=skeptic&consistency=all",
            Vec::new(),
        ),
        SentRequest::new("GET /v1/records", Vec::new()),
        SentRequest::new("GET /v1/feed?from=start", Vec::new()),
    ]
}

#[test]
fn a_client_that_hangs_up_leaves_nothing_behind() {
    let cluster = ProcessCluster::start_with(3, LIMITS);
    let node = cluster.clients[0]
        .url()
        .strip_prefix("http://")
        .unwrap()
        .to_owned();
    let open_files = cluster.metric(0, "process_open_fds");
    let wait = StopRequest::default();
    let mut claims = Vec::new();
    for round in 0..CUTS + HANG_UP_DELAYS_MS.len() {
        for SentRequest {
            bytes,
            claims: sent,
        } in requests(round)
        {
            let mut stream = TcpStream::connect(&node).unwrap();
            if round < CUTS {
                stream
                    .write_all(&bytes[..bytes.len() * round / CUTS])
                    .unwrap();
            } else {
                stream.write_all(&bytes).unwrap();
                wait.wait(Duration::from_millis(HANG_UP_DELAYS_MS[round - CUTS]));
                if round % 2 == 0 {
                    stream.set_nonblocking(true).unwrap();
                    stream.read_exact(&mut [0; 100]).ok(); // read part of the response, if any
                }
            }
            claims.extend(sent);
        }
    }
    until("their connections are closed", || {
        let now = cluster.metric(0, "process_open_fds");
        if now <= open_files + 8.0 {
            Ok(())
        } else {
            Err(format!("{now} files are open, {open_files} were"))
        }
    });
    let mut stored = 0;
    for claim in &claims {
        let status = cluster.clients[0]
            .get(&format!("/v1/records/{}", claim.id()), &[])
            .unwrap()
            .status;
        assert!([200, 404].contains(&status), "{status}");
        stored += usize::from(status == 200);
    }
    assert!(
        (1..claims.len()).contains(&stored),
        "{stored} of {} were written",
        claims.len()
    );
    let again = SentRequest::new("", claims);
    let lines = again
        .bytes
        .split(|byte| *byte == b'\n')
        .filter(|line| line.starts_with(b"{"))
        .collect::<Vec<_>>();
    let reply = cluster.clients[0]
        .post(
            "/v1/records",
            &[],
            "application/x-ndjson",
            &lines.join(&b'\n'),
        )
        .unwrap();
    let taken = String::from_utf8_lossy(&reply.body)
        .matches("\"copies\":2")
        .count();
    assert_eq!(
        (reply.status, taken),
        (200, lines.len()),
        "each can be sent again"
    );
    let feeds: Vec<_> = (0..8)
        .map(|_| cluster.clients[0].stream("/v1/feed", &[]).unwrap())
        .collect();
    drop(feeds);
    until("each has its copies", || cluster.rested());
    cluster.stop();
}

//! The client of `bench/peers.py`: sends prepared requests to StemeDB, etcd or MongoDB.
//!
//! Clients and servers share the cores, so a client library would be measured too. This program
//! speaks just enough of each protocol to send one request at a time, and to find the end of its
//! response. It needs only the standard library.
//!
//! Usage: `replay PROTOCOL FILE WANTED SECONDS REQUESTS CONNECTIONS PORT...`
//!
//! `PROTOCOL` is `http`, `mongodb`, or the path of a gRPC method. `FILE` has the requests, each
//! after its length in four bytes; they are repeated if `REQUESTS` is more than it has. Every
//! response must contain `WANTED`. Prints the rate and the median latency as JSON.

#![expect(
    clippy::disallowed_methods,
    clippy::print_stdout,
    reason = "a benchmark reads the clock, and prints its result"
)]

use std::error::Error;
use std::io::{self, BufRead as _, BufReader, Read as _, Write as _};
use std::net::{Ipv4Addr, TcpStream};
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::{Duration, Instant};

const RESPONSE_WAIT_MAX: Duration = Duration::from_secs(30);

// The types and flags of HTTP/2 frames, from RFC 9113.
const DATA: u8 = 0;
const HEADERS: u8 = 1;
const SETTINGS: u8 = 4;
const PING: u8 = 6;
const WINDOW_UPDATE: u8 = 8;
const END_STREAM: u8 = 1;
const ACK: u8 = 1;
const END_HEADERS: u8 = 4;

/// The requests of a run, which all connections take in turn.
struct Workload<'a> {
    requests: Vec<&'a [u8]>,
    wanted: &'a str,
    taken: AtomicUsize,
    requests_max: usize,
    deadline: Instant,
}

/// A connection to one server.
struct Connection<'a> {
    protocol: &'a str,
    socket: BufReader<TcpStream>,
    /// The number of requests so far.
    sent: u32,
}

fn main() -> Result<(), Box<dyn Error>> {
    let words = Vec::from_iter(std::env::args().skip(1));
    let Some(([protocol, file, wanted, seconds, requests, count], ports)) =
        words.split_first_chunk()
    else {
        return Err("see the usage at the top of bench/replay.rs".into());
    };
    let bytes = std::fs::read(file)?;
    let mut connections = Vec::new();
    for port in ports.iter().cycle().take(count.parse()?) {
        connections.push(Connection::open(protocol, port.parse()?)?);
    }
    let requests_of_file = split_requests(&bytes);
    let began = Instant::now();
    let workload = Workload {
        requests: requests_of_file,
        wanted,
        taken: AtomicUsize::new(0),
        requests_max: requests.parse()?,
        deadline: began + Duration::from_secs(seconds.parse()?),
    };
    let mut latencies = workload.run(connections)?;
    let rate = latencies.len() as f64 / began.elapsed().as_secs_f64();
    latencies.sort_unstable();
    let median = latencies.get(latencies.len() / 2).ok_or("no request")?;
    let median_us = median.as_micros();
    let done = latencies.len();
    println!(r#"{{"requests": {done}, "per_second": {rate}, "median_us": {median_us}}}"#);
    Ok(())
}

fn split_requests(mut bytes: &[u8]) -> Vec<&[u8]> {
    let next = || {
        let (length, rest) = bytes.split_first_chunk()?;
        bytes = rest;
        bytes.split_off(..u32::from_le_bytes(*length) as usize)
    };
    std::iter::from_fn(next).collect()
}

impl Workload<'_> {
    /// Keeps all connections busy, and returns the latency of each request.
    fn run(&self, connections: Vec<Connection<'_>>) -> io::Result<Vec<Duration>> {
        std::thread::scope(|scope| {
            let start = |connection| scope.spawn(|| self.run_on(connection));
            let mut all = Vec::new();
            for thread in Vec::from_iter(connections.into_iter().map(start)) {
                all.extend(thread.join().or(Err(io::ErrorKind::Other))??);
            }
            Ok(all)
        })
    }

    fn run_on(&self, mut connection: Connection<'_>) -> io::Result<Vec<Duration>> {
        let mut latencies = Vec::new();
        let mut response = Vec::new();
        while let Some(request) = self.next_request() {
            let began = Instant::now();
            response.clear();
            connection.exchange(request, &mut response)?;
            latencies.push(began.elapsed());
            let wanted = self.wanted.as_bytes();
            if !response.windows(wanted.len()).any(|it| it == wanted) {
                let response = response.escape_ascii();
                return Err(io::Error::other(format!("unexpected response: {response}")));
            }
        }
        Ok(latencies)
    }

    fn next_request(&self) -> Option<&[u8]> {
        let number = self.taken.fetch_add(1, Ordering::Relaxed);
        let is_due = number < self.requests_max && Instant::now() < self.deadline;
        let request = self.requests.get(number.checked_rem(self.requests.len())?);
        request.copied().filter(|_| is_due)
    }
}

impl<'a> Connection<'a> {
    fn open(protocol: &'a str, port: u16) -> io::Result<Self> {
        let socket = TcpStream::connect((Ipv4Addr::LOCALHOST, port))?;
        socket.set_nodelay(true)?;
        socket.set_read_timeout(Some(RESPONSE_WAIT_MAX))?;
        Ok(Self {
            protocol,
            socket: BufReader::new(socket),
            sent: 0,
        })
    }

    /// Sends a request, and appends the body of its response to `response`.
    fn exchange(&mut self, request: &[u8], response: &mut Vec<u8>) -> io::Result<()> {
        self.sent += 1;
        match self.protocol {
            "http" => self.exchange_http(request, response),
            "mongodb" => self.exchange_mongodb(request, response),
            _ => self.exchange_grpc(request, response),
        }
    }

    fn exchange_http(&mut self, request: &[u8], response: &mut Vec<u8>) -> io::Result<()> {
        self.socket.get_mut().write_all(request)?;
        let mut line = String::new();
        let mut length = 0;
        while self.socket.read_line(&mut line)? > "\r\n".len() {
            if let Some(number) = line.strip_prefix("content-length:") {
                length = number.trim().parse().map_err(io::Error::other)?;
            }
            line.clear();
        }
        self.read(length, response)
    }

    fn exchange_mongodb(&mut self, request: &[u8], response: &mut Vec<u8>) -> io::Result<()> {
        self.socket.get_mut().write_all(request)?;
        let mut length = [0; 4];
        self.socket.read_exact(&mut length)?;
        self.read(u32::from_le_bytes(length).saturating_sub(4), response)
    }

    fn exchange_grpc(&mut self, message: &[u8], response: &mut Vec<u8>) -> io::Result<()> {
        let call = self.grpc_call(message)?;
        self.socket.get_mut().write_all(&call)?;
        loop {
            let mut header = [0; 9];
            self.socket.read_exact(&mut header)?;
            let [high, middle, low, kind, flags, ..] = header;
            let start = response.len();
            self.read(u32::from_be_bytes([0, high, middle, low]), response)?;
            if kind == DATA {
                continue;
            }
            let payload = response.split_off(start);
            let reply = match kind {
                HEADERS if flags & END_STREAM != 0 => return Ok(()),
                SETTINGS if flags & ACK == 0 => frame(SETTINGS, ACK, 0, &[]),
                PING if flags & ACK == 0 => frame(PING, ACK, 0, &payload),
                _ => continue,
            };
            self.socket.get_mut().write_all(&reply)?;
        }
    }

    /// The frames of a unary call. The first call also opens the connection, and enters its headers
    /// into the server's table (RFC 7541). Later calls only name them.
    fn grpc_call(&self, message: &[u8]) -> io::Result<Vec<u8>> {
        let mut call = Vec::new();
        let mut headers = vec![0x83, 0x86]; // POST, and http
        let literals = [
            [":path", self.protocol],
            [":authority", "localhost"],
            ["content-type", "application/grpc"],
        ];
        if self.sent == 1 {
            call.extend(b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n");
            call.extend(frame(SETTINGS, 0, 0, &[]));
            call.extend(frame(WINDOW_UPDATE, 0, 0, &(1_u32 << 30).to_be_bytes()));
            for literal in literals {
                headers.push(0x40);
                for text in literal {
                    headers.push(text.len().try_into().map_err(io::Error::other)?);
                    headers.extend(text.as_bytes());
                }
            }
        } else {
            headers.extend([0xc0, 0xbf, 0xbe]);
        }
        let stream = 2 * self.sent - 1;
        let length = u32::try_from(message.len()).map_err(io::Error::other)?;
        let data = [&[0], length.to_be_bytes().as_slice(), message].concat();
        call.extend(frame(HEADERS, END_HEADERS, stream, &headers));
        call.extend(frame(DATA, END_STREAM, stream, &data));
        Ok(call)
    }

    /// Appends the next `length` bytes from the server to `bytes`.
    fn read(&mut self, length: u32, bytes: &mut Vec<u8>) -> io::Result<()> {
        let read = (self.socket.by_ref().take(length.into())).read_to_end(bytes)?;
        match read == length as usize {
            true => Ok(()),
            false => Err(io::ErrorKind::UnexpectedEof.into()),
        }
    }
}

/// Encodes an HTTP/2 frame.
fn frame(kind: u8, flags: u8, stream: u32, payload: &[u8]) -> Vec<u8> {
    let [.., high, middle, low] = payload.len().to_be_bytes();
    let start = [high, middle, low, kind, flags];
    [start.as_slice(), &stream.to_be_bytes(), payload].concat()
}

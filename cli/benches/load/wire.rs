//! HTTP/1.1 requests as raw bytes, for single probes and for clients that misbehave on purpose.

use std::io::{self, Read, Write};
use std::net::TcpStream;

/// Size of the read buffer, in bytes.
const READ_BYTES: usize = 64 * 1024;

/// The `host:port` of an `http://` URL.
pub fn host(url: &str) -> &str {
    url.trim_start_matches("http://")
}

/// Builds a POST request with a JSON body.
pub fn post(url: &str, path: &str, body: &[u8]) -> Vec<u8> {
    let length = body.len();
    let head = format!(
        "POST {path} HTTP/1.1\r\nhost: {}\r\ncontent-type: application/json\r\ncontent-length: \
         {length}\r\n\r\n",
        host(url)
    );
    [head.as_bytes(), body].concat()
}

/// Builds a GET request.
pub fn get(url: &str, path: &str) -> Vec<u8> {
    format!("GET {path} HTTP/1.1\r\nhost: {}\r\n\r\n", host(url)).into_bytes()
}

/// Adds an `authorization` header with the bearer `token` to a request.
pub fn with_key(request: Vec<u8>, token: &str) -> Vec<u8> {
    let line = request.windows(2).position(|end| end == b"\r\n").unwrap() + 2;
    let (line, rest) = request.split_at(line);
    let key = format!("authorization: Bearer {token}\r\n");
    [line, key.as_bytes(), rest].concat()
}

/// Parses the status and total length of the HTTP response in `bytes`; `None` while it is
/// incomplete. Assumes that no other response follows.
fn complete(bytes: &[u8]) -> Option<(u16, usize)> {
    let head_length = bytes.windows(4).position(|window| window == b"\r\n\r\n")? + 4;
    let head = str::from_utf8(bytes.get(..head_length)?).unwrap();
    let status = head.split_whitespace().nth(1)?.parse().unwrap();
    let field = |name: &str| {
        head.lines().find_map(|line| {
            line.split_once(':')
                .filter(|(key, _)| key.eq_ignore_ascii_case(name))
        })
    };
    match field("content-length") {
        Some((_, length)) => {
            let length = head_length + length.trim().parse::<usize>().unwrap();
            (bytes.len() >= length).then_some((status, length))
        }
        None => bytes
            .ends_with(b"\r\n0\r\n\r\n")
            .then_some((status, bytes.len())),
    }
}

/// A keep-alive HTTP connection.
#[derive(Debug)]
pub struct KeptConnection {
    stream: TcpStream,
    answer: Vec<u8>,
}

impl KeptConnection {
    /// Connects to the host of `url`.
    pub fn to(url: &str) -> Self {
        let stream = TcpStream::connect(host(url)).unwrap();
        stream.set_nodelay(true).unwrap();
        Self::of(stream)
    }

    /// Wraps a stream that is already connected.
    pub fn of(stream: TcpStream) -> Self {
        Self {
            stream,
            answer: Vec::new(),
        }
    }

    /// Sends a request, and returns the status and the raw response, including headers.
    pub fn ask(&mut self, request: &[u8]) -> (u16, &[u8]) {
        self.try_ask(request).unwrap()
    }

    /// Like [`KeptConnection::ask`], but returns I/O errors. The connection is unusable after an
    /// error.
    pub fn try_ask(&mut self, request: &[u8]) -> io::Result<(u16, &[u8])> {
        self.stream.write_all(request)?;
        self.answer.clear();
        let mut part = [0; READ_BYTES];
        loop {
            let length = self.stream.read(&mut part)?;
            if length == 0 {
                let what = format!("closed after {}", String::from_utf8_lossy(&self.answer));
                return Err(io::Error::new(io::ErrorKind::UnexpectedEof, what));
            }
            self.answer.extend_from_slice(part.get(..length).unwrap());
            if let Some((status, _)) = complete(&self.answer) {
                return Ok((status, &self.answer));
            }
        }
    }
}

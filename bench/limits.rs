//! The limits of the machine itself, measured without a database.

use super::load::{now, rate};
use axum::body::Bytes;
use axum::http::StatusCode;
use axum::routing::post;
use std::io::{Read as _, Write as _};
use std::net::{TcpListener, TcpStream};
use std::time::Duration;

/// How long bytes are sent.
const TIME: Duration = Duration::from_secs(1);
/// How many bytes are written at once.
const BLOCK: usize = 64 << 10;

/// Bytes a second through one connection on loopback.
pub fn loopback() -> f64 {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let at = listener.local_addr().unwrap();
    let begun = now();
    let received = std::thread::scope(|scope| {
        scope.spawn(move || {
            let mut stream = TcpStream::connect(at).unwrap();
            let block = vec![1; BLOCK];
            while begun.elapsed() < TIME {
                stream.write_all(&block).unwrap();
            }
        });
        let mut stream = listener.accept().unwrap().0;
        let mut block = vec![0; BLOCK];
        let mut received = 0;
        loop {
            match stream.read(&mut block).unwrap() {
                0 => return received,
                length => received += length,
            }
        }
    });
    rate(received, begun.elapsed())
}

/// A server that reads what it is sent, does nothing with it, and says so as a node does.
#[derive(Debug)]
pub struct Idle {
    /// Ends with the value.
    runtime: Option<tokio::runtime::Runtime>,
    /// Where it is.
    pub url: String,
}

impl Idle {
    /// Starts it, with a thread a core as a node has.
    pub fn start() -> Self {
        let runtime = tokio::runtime::Builder::new_multi_thread()
            .enable_all()
            .build()
            .unwrap();
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        listener.set_nonblocking(true).unwrap();
        let url = format!("http://{}", listener.local_addr().unwrap());
        let answer = async |_: Bytes| {
            (
                StatusCode::CREATED,
                r#"{"id":"","status":"created","copies":1}"#,
            )
        };
        let router = axum::Router::new().route("/v1/assert", post(answer));
        runtime.spawn(async move {
            axum::serve(tokio::net::TcpListener::from_std(listener).unwrap(), router).await
        });
        Self {
            runtime: Some(runtime),
            url,
        }
    }
}

impl Drop for Idle {
    fn drop(&mut self) {
        // A runtime that ends inside another one must not be waited for.
        self.runtime
            .take()
            .into_iter()
            .for_each(tokio::runtime::Runtime::shutdown_background);
    }
}

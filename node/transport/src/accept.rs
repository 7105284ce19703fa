//! Accepts connections until the node stops. This module does not know which routes are served on
//! them, nor which clients may connect.

use crate::connections::Connections;
use crate::http_preface::FirstBytes;
pub use crate::served_routes::ServedRoutes;
use crate::unread_answers::end_unread;
use crate::unread_requests::UnreadRest;
use axum::body::Body;
use axum::extract::{ConnectInfo, Request};
use axum::response::Response;
use futures_util::TryFutureExt as _;
use hyper::Version;
use hyper::header::{CONNECTION, HeaderValue};
use hyper::service::service_fn;
use hyper_util::rt::{TokioExecutor, TokioIo};
use hyper_util::server::conn::auto;
use hyper_util::server::graceful::GracefulConnection;
use node_world::{ByteStream, StreamListener};
use std::convert::Infallible;
use std::future::{Future, pending};
use std::io;
use std::pin::{Pin, pin};
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::{OwnedSemaphorePermit, Semaphore, watch};
use tokio::task::JoinSet;

/// How long to pause after `accept` fails, for example for lack of file descriptors.
const ACCEPT_PAUSE: Duration = Duration::from_millis(100);
/// Interval at which idle connections are asked to close while a new connection waits for a free
/// slot.
const ROOM_PAUSE: Duration = Duration::from_millis(100);
/// How long a client may take to show which version of HTTP it speaks.
const FIRST_WORDS_MAX: Duration = Duration::from_secs(10);

/// Admits or rejects a connection before any request on it is served.
pub trait ConnectionFilter: Clone + Send + 'static {
    /// Admits the connection; `None` if it is rejected.
    fn receive(self, stream: ByteStream) -> impl Future<Output = Option<TakenConnection>> + Send;
}

/// An incoming connection that the listener has accepted and admitted for serving.
#[expect(missing_debug_implementations, reason = "it holds a future")]
pub struct TakenConnection {
    /// The connection's byte stream.
    pub stream: ByteStream,
    /// The routes to serve on the connection.
    pub routes: ServedRoutes,
    /// Completes when the connection must be closed. Dropped once it is closed.
    pub leave: Pin<Box<dyn Future<Output = ()> + Send>>,
}

/// Admits every connection, for any length of time.
impl ConnectionFilter for ServedRoutes {
    async fn receive(self, stream: ByteStream) -> Option<TakenConnection> {
        Some(TakenConnection {
            stream,
            routes: self,
            leave: Box::pin(pending()),
        })
    }
}

/// Accepts connections until `stop` is set, then waits for the open ones to finish their requests.
/// Dropping this future closes them all.
///
/// At `connections_max`, the longest-idle connection is closed to make room. A connection is also
/// closed if its client reads nothing of a response for `untaken_max`.
///
/// While `is_leaving` returns `true`, each response tells the client that the connection is
/// closing. Closing it silently could drop a request in flight.
pub async fn run(
    mut listener: Box<dyn StreamListener>,
    http: auto::Builder<TokioExecutor>,
    reception: impl ConnectionFilter,
    (connections_max, untaken_max): (usize, Duration),
    is_leaving: impl Fn() -> bool + Clone + Send + 'static,
    mut stop: watch::Receiver<bool>,
) {
    let connections = Arc::new(Connections::default());
    let mut tasks = JoinSet::new();
    let free = Arc::new(Semaphore::new(connections_max));
    loop {
        let accepted = async {
            let (stream, from) = listener.accept().await?;
            let permit = room(&free, &connections).await?;
            Ok::<_, io::Error>((stream, from, permit))
        };
        let (stream, from, permit) = tokio::select! {
            biased;
            () = stopped(&mut stop) => break,
            accepted = accepted => match accepted {
                Ok(accepted) => accepted,
                Err(error) => {
                    tracing::warn!(%error, "cannot accept a connection");
                    connections.dismiss_the_quietest();
                    tokio::time::sleep(ACCEPT_PAUSE).await;
                    continue;
                }
            },
        };
        let http = http.clone();
        let reception = reception.clone();
        let is_leaving = is_leaving.clone();
        let here = Arc::new(connections.enter(from.ip()));
        let mut stop = stop.clone();
        while tasks.try_join_next().is_some() {} // reap finished connection tasks
        tasks.spawn(async move {
            let received = tokio::select! {
                biased;
                received = reception.receive(stream) => received,
                () = stopped(&mut stop) => None,
            };
            if let Some(TakenConnection {
                stream,
                routes,
                leave,
            }) = received
            {
                let requests = Arc::clone(&here);
                let service = service_fn(move |mut request: Request<_>| {
                    request.extensions_mut().insert(ConnectInfo(from));
                    let request = requests.request(request).map(Body::new);
                    let is_last = is_leaving();
                    let says_close = is_last && request.version() < Version::HTTP_2;
                    if is_last && !says_close {
                        requests.dismiss(); // HTTP/2 announces the close with GOAWAY
                    }
                    respond(&routes, request, untaken_max).map_ok(move |mut response| {
                        if says_close {
                            let close = HeaderValue::from_static("close");
                            response.headers_mut().insert(CONNECTION, close);
                        }
                        response
                    })
                });
                let stream = FirstBytes::on(stream, tokio::time::sleep(FIRST_WORDS_MAX));
                let stream = here.watch(stream, untaken_max);
                let connection = http
                    .serve_connection(TokioIo::new(stream), service)
                    .into_owned();
                let dismissed = async {
                    tokio::select! {
                        biased;
                        () = stopped(&mut stop) => {}
                        () = here.dismissed() => {}
                    }
                };
                tokio::select! {
                    biased;
                    ended = answered(connection, dismissed) => if let Err(error) = ended {
                        tracing::debug!(error, "a connection failed");
                    },
                    () = leave => tracing::debug!("closed a connection from a non-member"),
                }
            }
            drop((here, permit));
        });
    }
    drop(listener);
    while tasks.join_next().await.is_some() {}
}

/// Routes a request, and handles request or response bodies that are left unread. This is not a
/// router layer, because each layer clones the layers below it for every request.
pub(crate) fn respond(
    routes: &ServedRoutes,
    mut request: Request,
    untaken_max: Duration,
) -> impl Future<Output = Result<Response, Infallible>> + use<> {
    let is_multiplexed = request.version() >= Version::HTTP_2;
    let rest = (!is_multiplexed).then(|| UnreadRest::of(&mut request));
    let routed = routes.call(request);
    async move {
        let mut response = routed.await?;
        if let Some(rest) = rest.flatten() {
            rest.discard(&mut response).await;
        }
        Ok(match is_multiplexed {
            true => end_unread(response, untaken_max),
            false => response,
        })
    }
}

/// Serves a connection until it ends. Once `dismissed` completes, only requests that were already
/// received are served.
async fn answered<C: GracefulConnection>(
    connection: C,
    dismissed: impl Future<Output = ()>,
) -> Result<(), C::Error> {
    let mut connection = pin!(connection);
    tokio::select! {
        biased;
        ended = &mut connection => return ended,
        () = dismissed => connection.as_mut().graceful_shutdown(),
    }
    connection.await
}

/// Waits for a free connection slot, asking idle connections to close meanwhile.
async fn room(
    free: &Arc<Semaphore>,
    connections: &Connections,
) -> io::Result<OwnedSemaphorePermit> {
    if let Ok(permit) = Arc::clone(free).try_acquire_owned() {
        return Ok(permit);
    }
    loop {
        connections.dismiss_the_quietest();
        if let Ok(permit) = tokio::time::timeout(ROOM_PAUSE, Arc::clone(free).acquire_owned()).await
        {
            return permit.map_err(io::Error::other);
        }
    }
}

/// Returns when the node stops.
async fn stopped(stop: &mut watch::Receiver<bool>) {
    // An error means that the node was dropped, which also counts as stopping.
    stop.wait_for(|stop| *stop).await.ok();
}

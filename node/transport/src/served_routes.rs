//! The routes of a listener: a router, and at most one path that is served without it.

use axum::Router;
use axum::extract::Request;
use axum::response::Response;
use axum::routing::future::RouteFuture;
use futures_util::FutureExt as _;
use futures_util::future::{BoxFuture, Either};
use hyper::Method;
use std::convert::Infallible;
use std::fmt;
use std::sync::Arc;
use tower::Service as _;

type ShortcutHandler = dyn Fn(Request) -> BoxFuture<'static, Response> + Send + Sync;

/// The routes to serve on a connection. Clones share them.
#[derive(Clone)]
pub struct ServedRoutes {
    router: Router,
    shortcut: Option<(&'static str, Arc<ShortcutHandler>)>,
}

impl From<Router> for ServedRoutes {
    fn from(router: Router) -> Self {
        Self {
            router,
            shortcut: None,
        }
    }
}

impl ServedRoutes {
    /// Lets `serve` answer the `GET` requests for `path`. It must answer as the router would.
    #[must_use]
    pub fn with_shortcut(
        self,
        path: &'static str,
        serve: impl Fn(Request) -> BoxFuture<'static, Response> + Send + Sync + 'static,
    ) -> Self {
        Self {
            shortcut: Some((path, Arc::new(serve))),
            ..self
        }
    }

    /// Changes the router, and ends the shortcut, which would pass by that change.
    pub(crate) fn layered(self, change: impl FnOnce(Router) -> Router) -> Self {
        change(self.router).into()
    }

    pub(crate) fn call(
        &self,
        request: Request,
    ) -> Either<impl Future<Output = Result<Response, Infallible>> + use<>, RouteFuture<Infallible>>
    {
        match &self.shortcut {
            Some((path, serve))
                if request.method() == Method::GET && request.uri().path() == *path =>
            {
                Either::Left(serve(request).map(Ok))
            }
            // A router is always ready.
            Some(_) | None => Either::Right(self.router.clone().call(request)),
        }
    }
}

impl fmt::Debug for ServedRoutes {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("ServedRoutes").finish_non_exhaustive()
    }
}

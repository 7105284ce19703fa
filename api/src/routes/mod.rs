//! The routers: the handler of each path, and the middleware in front of all handlers.
//!
//! Every route is registered together with its description, so none is missing from the OpenAPI
//! document. The middleware guards every route, unless [`policy`] exempts it.

mod acts;
mod admin;
mod agent_names;
mod aliases;
mod arrival;
mod audit;
mod body;
mod budget;
mod bulk;
mod compat;
mod console;
mod context;
mod cors;
mod date;
mod describe;
mod disputes;
mod effect;
mod erasure;
mod export;
mod feed;
mod foreign_pages;
mod identities;
mod imports;
mod keys;
mod layers;
mod learning;
mod login;
mod looked_up;
mod merges;
mod metering;
mod overview;
mod past;
mod policy;
mod predicates;
mod probe;
mod read;
mod reply;
mod results;
mod revocation;
mod rule_reach;
mod rules;
mod search;
mod served;
mod source_names;
mod table;
mod trace;
mod write;
mod write_token;

pub(crate) use context::App;
pub use describe::openapi;

use crate::database::Database;
use crate::places::SharedPlaces;
use crate::settings::ApiSettings;
use axum::Router;
use axum::extract::Request;
use axum::http::Uri;
use axum::middleware::from_fn_with_state;
use axum::response::Response;
use context::{HandlerState, SharedState};
use futures_util::future::BoxFuture;
use policy::RouteGroup;
use std::fmt;
use std::future::ready;
use std::sync::Arc;
use utoipa_axum::router::OpenApiRouter;
use utoipa_axum::routes;
use utoipa_swagger_ui::{Config, SwaggerUi};

/// Routes, each with its part of the OpenAPI document.
type DescribedRoutes = OpenApiRouter<SharedState>;

/// The slot pools: for all client requests, for uploads and exports, and for arriving bodies.
type Places = [Arc<SharedPlaces>; 3];

/// The number of requests that may wait for their bodies, as a multiple of the in-flight limit.
const ARRIVING: usize = 4;

/// The HTTP interfaces of a node.
#[derive(Debug)]
pub struct ApiRouters {
    /// The routes for clients.
    pub client: Router,
    /// The routes for operators.
    pub admin: Router,
    /// Serves the most frequent route of `client` sooner.
    pub query: QueryShortcut,
}

/// Serves `GET /v1/query` behind all its guards, but without the cost of a router.
pub struct QueryShortcut(SharedState);

impl QueryShortcut {
    /// The path whose `GET` requests it serves.
    pub const PATH: &str = read::QUERY;

    /// Answers a request as the client router would.
    pub fn serve(&self, request: Request) -> BoxFuture<'static, Response> {
        let app = Arc::clone(&self.0);
        Box::pin(layers::guarded(
            app,
            RouteGroup::Client,
            request,
            layers::Handler::Query,
        ))
    }
}

impl fmt::Debug for QueryShortcut {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("QueryShortcut").finish_non_exhaustive()
    }
}

/// Builds the client router and the admin router. They share slot pools, so both report when client
/// requests are stuck.
pub fn routers(database: Arc<dyn Database>, settings: ApiSettings) -> ApiRouters {
    let max = settings.inflight_requests_max;
    let places = [
        SharedPlaces::new(max),
        SharedPlaces::long_held(max.div_ceil(2)),
        SharedPlaces::new(max.saturating_mul(ARRIVING)),
    ];
    let clients = share(
        Arc::clone(&database),
        settings.clone(),
        places.clone(),
        || client_openapi().to_json().unwrap_or_default(),
    );
    ApiRouters {
        client: client_router(Arc::clone(&clients)),
        admin: admin_router(database, settings, places),
        query: QueryShortcut(clients),
    }
}

/// Builds the client router: `/metrics`, `/docs`, the dashboard, and everything under `/v1` except
/// `/v1/admin`.
fn client_router(app: SharedState) -> Router {
    let dashboard = console::routes(app.settings.pages.dashboard);
    let docs: Router<SharedState> = SwaggerUi::new("/docs")
        .config(Config::from("/v1/openapi.json"))
        .into();
    let router = behind(&app, RouteGroup::Client, client_routes()).merge(elsewhere(
        &app,
        RouteGroup::Client,
        docs.merge(dashboard),
    ));
    router.with_state(app)
}

/// The interface for operators: `/v1/admin` and the console, with logins, health, readiness and
/// metrics. Only for an internal network.
fn admin_router(database: Arc<dyn Database>, settings: ApiSettings, places: Places) -> Router {
    let console = console::routes(settings.pages.console);
    // Disable CORS: pages of other origins must never administer a node.
    let settings = ApiSettings {
        cors_origins: Vec::new(),
        is_local: settings.is_admin_local,
        ..settings
    };
    let app = share(database, settings, places, || {
        admin_openapi().to_json().unwrap_or_default()
    });
    let router = behind(&app, RouteGroup::Admin, admin_routes()).merge(elsewhere(
        &app,
        RouteGroup::Admin,
        console,
    ));
    router.with_state(app)
}

fn client_openapi() -> utoipa::openapi::OpenApi {
    describe::document(client_routes().into_openapi())
}

fn admin_openapi() -> utoipa::openapi::OpenApi {
    describe::document(admin_routes().into_openapi())
}

fn client_routes() -> DescribedRoutes {
    DescribedRoutes::default()
        .merge(write::routes())
        .routes(routes!(acts::draft_act))
        .merge(read::routes())
        .merge(search::routes())
        .merge(disputes::routes())
        .merge(past::routes())
        .merge(rules::routes())
        .merge(imports::routes())
        .routes(routes!(merges::merges))
        .routes(routes!(identities::identities))
        .merge(table::routes())
        .merge(overview::routes())
        .merge(audit::routes())
        .merge(trace::routes())
        .routes(routes!(bulk::records, export::export))
        .merge(table::file_routes())
        .routes(routes!(feed::feed))
        .routes(routes!(feed::table_changes))
        .merge(common_routes())
}

fn admin_routes() -> DescribedRoutes {
    admin::routes()
        .routes(routes!(erasure::erase_subject))
        .merge(keys::routes())
        .routes(routes!(learning::learn))
        .merge(common_routes())
}

/// The routes that both listeners have.
fn common_routes() -> DescribedRoutes {
    probe::routes()
        .routes(routes!(login::issuer, login::login))
        .routes(routes!(login::logout))
}

fn share(
    database: Arc<dyn Database>,
    settings: ApiSettings,
    places: Places,
    openapi: fn() -> String,
) -> SharedState {
    let results_room = results::room(settings.results_bytes_max);
    Arc::new(HandlerState::new(
        database,
        settings,
        places,
        results_room,
        openapi,
    ))
}

/// Wraps routes in the middleware. It is a single layer, because each further one would add
/// allocations to every request.
fn behind(app: &SharedState, group: RouteGroup, routes: DescribedRoutes) -> Router<SharedState> {
    let (router, _described) = routes.split_for_parts();
    router.layer(from_fn_with_state((app.clone(), group), layers::front))
}

/// Wraps routes that are not in the OpenAPI document in the middleware, with a fallback for
/// unmatched paths.
fn elsewhere(
    app: &SharedState,
    listener: RouteGroup,
    routes: Router<SharedState>,
) -> Router<SharedState> {
    let router = routes.fallback(move |uri: Uri| ready(layers::no_such_path(listener, uri.path())));
    router.layer(from_fn_with_state(
        (app.clone(), RouteGroup::Files),
        layers::front,
    ))
}

//! Sends spans to a collector, by OTLP over HTTP.
//!
//! The SDK queues them for a thread of its own, and drops those that do not fit, so no request ever
//! waits for the collector.

use crate::failure::NodeFailure;
use crate::settings::Settings;
use host::chain;
use host::proxy::ProxyRule;
use node_transport::traces::install_tracer;
use opentelemetry::KeyValue;
use opentelemetry::trace::TracerProvider as _;
use opentelemetry_http::{Bytes, HttpClient, HttpError, Request, Response};
use opentelemetry_otlp::{Protocol, SpanExporter, WithExportConfig as _, WithHttpConfig as _};
use opentelemetry_sdk::Resource;
use opentelemetry_sdk::resource::{EnvResourceDetector, TelemetryResourceDetector};
use opentelemetry_sdk::trace::{Sampler, SdkTracerProvider};
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;
use tokio::runtime::Runtime;
use url::Url;

/// How long the collector may take for one batch of spans.
const EXPORT_DEADLINE: Duration = Duration::from_secs(10);
/// How long a process that ends waits for its last spans to leave.
const FLUSH_DEADLINE: Duration = Duration::from_secs(1);

/// The export of this process. Dropping it sends the spans that wait.
#[derive(Debug)]
pub(crate) struct TraceExport(SdkTracerProvider);

impl TraceExport {
    /// Starts the export, if the settings name a collector. Only nodes that start later are traced.
    pub(crate) fn start(settings: &Settings) -> Result<Option<Self>, NodeFailure> {
        let Some(endpoint) = &settings.tracing_otlp_endpoint else {
            return Ok(None);
        };
        let unusable = |why| NodeFailure::Usage(format!("tracing.otlp_endpoint: {why}"));
        let exporter = SpanExporter::builder()
            .with_http()
            .with_protocol(Protocol::HttpBinary)
            .with_endpoint(traces_url(endpoint))
            .with_timeout(EXPORT_DEADLINE)
            .with_http_client(CollectorClient::new(endpoint).map_err(unusable)?)
            .build()
            .map_err(|error| unusable(chain(&error)))?;
        let share = Sampler::TraceIdRatioBased(settings.tracing_sample_percent as f64 / 100.0);
        let provider = SdkTracerProvider::builder()
            .with_resource(resource(settings))
            .with_sampler(Sampler::ParentBased(Box::new(share)))
            .with_batch_exporter(exporter)
            .build();
        install_tracer(provider.tracer("stemedb"));
        Ok(Some(Self(provider)))
    }
}

impl Drop for TraceExport {
    fn drop(&mut self) {
        if self.0.shutdown_with_timeout(FLUSH_DEADLINE).is_err() {
            tracing::warn!("the collector did not take the last spans in time");
        }
    }
}

/// The endpoint is the base for all signals, as in every other program that reads its variable.
fn traces_url(endpoint: &Url) -> Url {
    let mut url = endpoint.clone();
    url.set_path(&format!(
        "{}/v1/traces",
        endpoint.path().trim_end_matches('/')
    ));
    url
}

/// What all spans say of this process. The standard variables override it.
fn resource(settings: &Settings) -> Resource {
    let named = (settings.node_name.as_ref()).or(settings.advertise_host.as_ref());
    let host = (named.map(ToString::to_string))
        .or_else(|| Some(rustix::system::uname().nodename().to_str().ok()?.to_owned()))
        .unwrap_or_else(|| settings.bind_addr.ip().to_string());
    let instance = format!("{}:{}", host.trim(), settings.bind_addr.port());
    let service = (std::env::var("OTEL_SERVICE_NAME").ok()).filter(|name| !name.is_empty());
    Resource::builder_empty()
        .with_attributes([
            KeyValue::new("service.name", "stemedb"),
            KeyValue::new("service.version", crate::release::VERSION),
            KeyValue::new("service.instance.id", instance),
        ])
        .with_detector(Box::new(TelemetryResourceDetector))
        .with_detector(Box::new(EnvResourceDetector::new()))
        .with_attributes(service.map(|name| KeyValue::new("service.name", name)))
        .build()
}

/// Posts to the collector from the SDK's thread, which has no runtime.
#[derive(Debug)]
struct CollectorClient {
    http: reqwest::Client,
    runtime: Runtime,
    /// Whether the last post failed. Only changes are logged.
    is_failing: AtomicBool,
}

impl CollectorClient {
    fn new(endpoint: &Url) -> Result<Self, String> {
        let mut http = (ProxyRule::of_environment().client()?)
            .timeout(EXPORT_DEADLINE)
            .redirect(reqwest::redirect::Policy::none())
            // The runtime stands still between posts, and would miss that a connection was closed.
            .pool_max_idle_per_host(0);
        // Plain HTTP must work on a system without certificate authorities.
        if endpoint.scheme() == "http" {
            http = http.tls_certs_only([]);
        }
        let runtime = tokio::runtime::Builder::new_current_thread()
            .enable_all()
            .build();
        Ok(Self {
            http: http.build().map_err(|error| chain(&error))?,
            runtime: runtime.map_err(|error| chain(&error))?,
            is_failing: AtomicBool::new(false),
        })
    }

    fn note(&self, failure: Option<String>) {
        let was_failing = self.is_failing.swap(failure.is_some(), Ordering::Relaxed);
        match failure {
            Some(error) if !was_failing => tracing::warn!(
                error,
                "the collector takes no traces; check tracing.otlp_endpoint"
            ),
            None if was_failing => tracing::info!("the collector takes traces again"),
            Some(_) | None => {}
        }
    }
}

#[tonic::async_trait]
impl HttpClient for CollectorClient {
    async fn send_bytes(&self, request: Request<Bytes>) -> Result<Response<Bytes>, HttpError> {
        let (head, body) = request.into_parts();
        let post = self.http.post(head.uri.to_string());
        let post = post.headers(head.headers).body(body);
        let answer = self.runtime.block_on(async {
            // The address may hold a password.
            let answer = post.send().await.map_err(reqwest::Error::without_url)?;
            let mut response = Response::new(Bytes::new());
            *response.status_mut() = answer.status();
            *response.headers_mut() = answer.headers().clone();
            Ok::<_, reqwest::Error>(response)
        });
        self.note(match &answer {
            Ok(response) if response.status().is_success() => None,
            Ok(response) => Some(response.status().to_string()),
            Err(error) => Some(chain(error)),
        });
        Ok(answer?)
    }
}

#[test]
fn traces_go_below_the_path_of_the_endpoint() {
    for (endpoint, url) in [
        ("http://collector:4318", "http://collector:4318/v1/traces"),
        ("https://collector/otlp", "https://collector/otlp/v1/traces"),
        ("https://collector/a/?b", "https://collector/a/v1/traces?b"),
    ] {
        assert_eq!(traces_url(&endpoint.parse().unwrap()).as_str(), url);
    }
}

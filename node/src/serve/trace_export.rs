//! Sends spans to a collector, by OTLP over HTTP.
//!
//! The SDK queues them for a thread of its own, and drops those that do not fit, so no request ever
//! waits for the collector.

use crate::settings::{Settings, TracePlan};
use host::chain;
use host::outside::{OutsideVariables, ProxyRule};
use node_transport::traces::install_tracer;
use opentelemetry::KeyValue;
use opentelemetry::trace::TracerProvider as _;
use opentelemetry_http::{Bytes, HttpClient, HttpError, Request, Response};
use opentelemetry_otlp::{Protocol, SpanExporter, WithExportConfig as _, WithHttpConfig as _};
use opentelemetry_sdk::Resource;
use opentelemetry_sdk::resource::{EnvResourceDetector, TelemetryResourceDetector};
use opentelemetry_sdk::trace::SdkTracerProvider;
use std::error::Error;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;
use tokio::runtime::Runtime;

/// Timeout for flushing the last spans at exit.
const FLUSH_DEADLINE: Duration = Duration::from_secs(1);

/// This process's trace exporter. Dropping it flushes the queued spans.
#[derive(Debug)]
pub(crate) struct TraceExport(SdkTracerProvider);

impl TraceExport {
    /// Starts the export. Only nodes that start later are traced.
    pub(crate) fn start(
        plan: TracePlan,
        settings: &Settings,
        variables: &OutsideVariables,
    ) -> Result<Self, Box<dyn Error>> {
        let exporter = SpanExporter::builder()
            .with_http()
            .with_protocol(Protocol::HttpBinary)
            .with_endpoint(plan.url.as_str())
            .with_timeout(plan.deadline)
            .with_http_client(CollectorClient::new(&plan, variables)?)
            .build()?;
        let provider = SdkTracerProvider::builder()
            .with_resource(resource(settings, variables))
            .with_sampler(plan.sampler)
            .with_batch_exporter(exporter)
            .build();
        install_tracer(provider.tracer("stemedb"));
        Ok(Self(provider))
    }
}

impl Drop for TraceExport {
    fn drop(&mut self) {
        if self.0.shutdown_with_timeout(FLUSH_DEADLINE).is_err() {
            tracing::warn!("timed out sending the last spans to the collector");
        }
    }
}

/// Builds the resource attributes of all spans. The standard `OTEL_` variables override them.
fn resource(settings: &Settings, variables: &OutsideVariables) -> Resource {
    let named = (settings.node_name.as_ref()).or(settings.advertise_host.as_ref());
    let host = (named.map(ToString::to_string))
        .or_else(|| Some(rustix::system::uname().nodename().to_str().ok()?.to_owned()))
        .unwrap_or_else(|| settings.bind_addr.ip().to_string());
    let instance = format!("{}:{}", host.trim(), settings.bind_addr.port());
    let service = variables.get("OTEL_SERVICE_NAME").map(str::to_owned);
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
    fn new(plan: &TracePlan, variables: &OutsideVariables) -> Result<Self, Box<dyn Error>> {
        let authorities = variables.authorities(&plan.authorities_variable)?;
        let http = ProxyRule::of(variables).client(&authorities, |client| {
            // No pooling: the runtime is idle between posts, and would miss a closed connection.
            let client = client.pool_max_idle_per_host(0).timeout(plan.deadline);
            client.redirect(reqwest::redirect::Policy::none())
        })?;
        let runtime = tokio::runtime::Builder::new_current_thread()
            .enable_all()
            .build()?;
        Ok(Self {
            http,
            runtime,
            is_failing: AtomicBool::new(false),
        })
    }

    fn note(&self, failure: Option<String>) {
        let was_failing = self.is_failing.swap(failure.is_some(), Ordering::Relaxed);
        match failure {
            Some(error) if !was_failing => tracing::warn!(
                error,
                "cannot send traces to the collector; check tracing.otlp_endpoint"
            ),
            None if was_failing => tracing::info!("the collector accepts traces again"),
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

//! The spans of one operation. A call that serves several traced requests has a span in the trace
//! of each, so that every trace is complete without links to others.

use super::headers;
use super::parents::TraceParents;
use super::tracer::tracer;
use cluster::NodeId;
use opentelemetry::trace::{
    Span as _, SpanBuilder, SpanContext, SpanKind, Status, TraceContextExt as _,
};
use opentelemetry::{Context, KeyValue};
use opentelemetry_sdk::trace::Span;
use std::net::SocketAddr;
use tonic::metadata::MetadataMap;

/// Spans that end when this is dropped. An operation that is not traced has none.
#[derive(Debug, Default)]
pub(crate) struct OpenSpans(Vec<Span>);

impl OpenSpans {
    /// Starts the client spans for an outgoing call, one under each parent span of the current
    /// task.
    pub(crate) fn of_call(name: &'static str, address: SocketAddr, to: Option<NodeId>) -> Self {
        let parents = TraceParents::current();
        if parents.is_empty() {
            return Self::default();
        }
        let attributes = [
            KeyValue::new("rpc.system.name", "grpc"),
            KeyValue::new("server.address", address.ip().to_string()),
            KeyValue::new("server.port", i64::from(address.port())),
        ];
        let peer = to.map(|node| KeyValue::new("stemedb.peer", node.to_string()));
        let span = SpanBuilder::from_name(name)
            .with_kind(SpanKind::Client)
            .with_attributes(attributes.into_iter().chain(peer));
        Self::begin(&span, parents.spans())
    }

    /// Wraps `message` in a request whose metadata propagates these spans.
    pub(crate) fn request<T>(&self, message: T) -> tonic::Request<T> {
        let mut request = tonic::Request::new(message);
        if !self.is_empty() {
            let headers = headers::for_call(self.as_parents().spans());
            *request.metadata_mut() = MetadataMap::from_headers(headers);
        }
        request
    }

    /// Marks the operation as failed. `kind` must be a fixed label rather than an error message,
    /// which could contain client data.
    pub(crate) fn fail(&mut self, kind: &str) {
        for span in &mut self.0 {
            span.set_attribute(KeyValue::new("error.type", kind.to_owned()));
            span.set_status(Status::error(""));
        }
    }

    /// Begins a span below each parent, and keeps the sampled ones. [`SpanContext::NONE`] begins a
    /// trace.
    pub(super) fn begin(span: &SpanBuilder, parents: &[SpanContext]) -> Self {
        let begin = |parent: &SpanContext| {
            let parent = match parent.is_valid() {
                true => Context::new().with_remote_span_context(parent.clone()),
                false => Context::new(),
            };
            Some(span.clone().start_with_context(tracer()?, &parent)).filter(Span::is_recording)
        };
        Self(parents.iter().filter_map(begin).collect())
    }

    pub(super) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub(super) fn set(&mut self, attribute: &KeyValue) {
        for span in &mut self.0 {
            span.set_attribute(attribute.clone());
        }
    }

    pub(super) fn as_parents(&self) -> TraceParents {
        TraceParents::of(self.0.iter().map(Span::span_context))
    }
}

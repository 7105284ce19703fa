//! W3C Trace Context headers. Malformed headers are ignored, and never fail a request.
//!
//! A call between nodes has one `traceparent` for each trace that it serves, and the `tracestate`
//! of the first.

use super::parents::TRACES_MAX;
use axum::http::{HeaderMap, HeaderValue};
use opentelemetry::trace::{SpanContext, SpanId, TraceFlags, TraceId, TraceState};

const PARENT: &str = "traceparent";
const STATE: &str = "tracestate";
/// The longest `tracestate` that is kept, in bytes.
const STATE_BYTES_MAX: usize = 512;

/// Reads the parent span of a client's request. Returns `None` unless there is exactly one
/// `traceparent` header and it is valid.
pub(super) fn of_request(headers: &HeaderMap) -> Option<SpanContext> {
    let is_single = headers.get_all(PARENT).iter().count() == 1;
    of_call(headers).pop().filter(|_| is_single)
}

/// Reads the parent spans from the headers of another node's call.
pub(super) fn of_call(headers: &HeaderMap) -> Vec<SpanContext> {
    let parents = headers.get_all(PARENT).iter().take(TRACES_MAX);
    let read = |(place, parent): (usize, &HeaderValue)| {
        let state = if place == 0 { state(headers) } else { None };
        parse(parent.to_str().ok()?, state.unwrap_or_default())
    };
    parents.enumerate().filter_map(read).collect()
}

/// Encodes spans as headers that [`of_call`] can read.
pub(super) fn for_call(spans: &[SpanContext]) -> HeaderMap {
    let parents = spans.iter().map(|span| {
        let parent = format!("00-{}-{}-01", span.trace_id(), span.span_id());
        (PARENT, parent)
    });
    let state = spans.first().map(|span| span.trace_state().header());
    let state = state.filter(|state| !state.is_empty());
    let mut headers = HeaderMap::new();
    for (name, text) in parents.chain(state.map(|state| (STATE, state))) {
        if let Ok(value) = HeaderValue::try_from(text) {
            headers.append(name, value);
        }
    }
    headers
}

/// Parses a `traceparent` value. The OpenTelemetry SDK's propagator is unsuitable: it accepts ids
/// of any length, and reads only one header.
fn parse(parent: &str, state: TraceState) -> Option<SpanContext> {
    let mut fields = parent.split('-');
    let mut hex = |digits: usize| {
        let is_digit = |byte: u8| matches!(byte, b'0'..=b'9' | b'a'..=b'f');
        (fields.next()).filter(|field| field.len() == digits && field.bytes().all(is_digit))
    };
    let version = hex(2)?;
    let trace = TraceId::from_hex(hex(32)?).ok()?;
    let span = SpanId::from_hex(hex(16)?).ok()?;
    let flags = TraceFlags::new(u8::from_str_radix(hex(2)?, 16).ok()?);
    // Later versions may add fields.
    if version == "ff" || (version == "00" && fields.next().is_some()) {
        return None;
    }
    let context = SpanContext::new(trace, span, flags & TraceFlags::SAMPLED, true, state);
    context.is_valid().then_some(context)
}

fn state(headers: &HeaderMap) -> Option<TraceState> {
    let lists = headers.get_all(STATE).iter().flat_map(HeaderValue::to_str);
    let members = lists.flat_map(|list| list.split(',')).map(str::trim);
    let members: Vec<_> = members.filter(|member| !member.is_empty()).collect();
    let state = Some(members.join(",")).filter(|state| state.len() <= STATE_BYTES_MAX);
    state?.parse().ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    const TRACE: &str = "4bf92f3577b34da6a3ce929d0e0e4736";
    const SPAN: &str = "00f067aa0ba902b7";

    fn read(parents: &[&str], state: &str) -> Option<SpanContext> {
        let mut headers = HeaderMap::new();
        for parent in parents {
            headers.append(PARENT, parent.parse().unwrap());
        }
        headers.append(STATE, state.parse().unwrap());
        of_request(&headers)
    }

    #[test]
    fn only_one_well_formed_traceparent_is_followed() {
        let good = format!("00-{TRACE}-{SPAN}-01");
        for (parent, is_sampled) in [
            (good.clone(), Some(true)),
            (format!("00-{TRACE}-{SPAN}-02"), Some(false)),
            (format!("01-{TRACE}-{SPAN}-03-more"), Some(true)),
            (format!("{good}-more"), None),
            (good.to_uppercase(), None),
            (format!("ff-{TRACE}-{SPAN}-01"), None),
            (format!("00-{:032}-{SPAN}-01", 0), None),
            (format!("00-{TRACE}-{:016}-01", 0), None),
            ("00-1-1-01".to_owned(), None),
            (String::new(), None),
        ] {
            let found = read(&[&parent], "").map(|span| span.is_sampled());
            assert_eq!(found, is_sampled, "{parent}");
        }
        assert_eq!(read(&[&good, &good], ""), None);
    }

    #[test]
    fn a_bad_or_long_tracestate_is_dropped_without_its_parent() {
        let parent = format!("00-{TRACE}-{SPAN}-01");
        let kept = |state: &str| read(&[&parent], state).unwrap().trace_state().header();
        assert_eq!(kept("a=1, b=2"), "a=1,b=2");
        assert_eq!(kept("no value"), "");
        assert_eq!(kept(&format!("a={0:0200},b={0:0200},c={0:0200}", 1)), "");
    }

    #[test]
    fn a_call_carries_all_its_traces() {
        let first = read(&[&format!("00-{TRACE}-{SPAN}-01")], "a=1").unwrap();
        let second = read(&[&format!("00-{:032}-{SPAN}-01", 7)], "").unwrap();
        let spans = [first, second];
        assert_eq!(of_call(&for_call(&spans)), spans);
    }
}

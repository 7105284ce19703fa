//! The limits of the HTTP interface. Plain values; nothing here reads a file or the environment.

use crate::proxies::ProxyNetworks;
use api_types::access::KeyLimits;

/// The limits and options of the HTTP interface.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ApiSettings {
    /// The longest body of a request with one envelope, in bytes. Default 262,144: twice the
    /// longest canonical body.
    pub body_bytes_max: usize,
    /// The longest body of a request with a source, in bytes. Default 2,457,600: about twice the
    /// longest canonical source.
    pub source_bytes_max: usize,
    /// The longest line of `POST /v1/records`, in bytes, excluding the newline. Default 2,457,600,
    /// so that a source fits.
    pub line_bytes_max: usize,
    /// The maximum number of lines submitted to the database as one batch. Default 512.
    pub batch_lines_max: usize,
    /// A batch is submitted once its lines have this many bytes. Default 1,048,576.
    pub batch_bytes_max: usize,
    /// How long a batch that is not full waits for more lines, in milliseconds. Default 2.
    pub batch_linger_ms: u64,
    /// The most batches of one `POST /v1/records` that are under way at once. Default 4.
    pub batches_in_flight_max: usize,
    /// How many bytes of results one `POST /v1/records` buffers until its request is complete.
    /// Beyond that, the response begins early. Default 67,108,864: about 400,000 lines.
    pub results_bytes_max: usize,
    /// The most requests under way at once; more get 503. Default 1,024. Health, readiness and
    /// metrics do not count.
    pub inflight_requests_max: usize,
    /// The timeout until a response begins, in milliseconds, after which the status is 503. Default
    /// 30,000. Streams, erasure and compaction are exempt.
    pub request_ms_max: u64,
    /// How long a client may pause while it sends a body, in milliseconds; then 408. Default
    /// 30,000.
    pub body_pause_ms_max: u64,
    /// The origins allowed by CORS, like `https://app.example.com`; `*` allows all. Default: none.
    pub cors_origins: Vec<String>,
    /// The names accepted in the `Host` header, besides IP addresses and `localhost`. Default: all.
    pub hosts: Vec<String>,
    /// Whether the client listener is on loopback without TLS. A cluster without keys then refuses
    /// foreign host names even if `hosts` is empty. Default: no.
    pub is_local: bool,
    /// Whether the admin listener is on loopback without TLS, with the same effect as `is_local`.
    pub is_admin_local: bool,
    /// The proxies that are trusted to report a client's address. Default: none.
    pub proxies: ProxyNetworks,
    /// How many questions a page answers unless `limit` says otherwise. Default 100.
    pub page_default: usize,
    /// The most questions that `limit` may ask for. Default 1,000.
    pub page_max: usize,
    /// The maximum size of the answer to one question, in bytes. A longer one lists only its
    /// strongest claims. Default: unlimited.
    pub answer_bytes_max: usize,
    /// The limits for each client address in a cluster without keys. Default: no limits, and no
    /// metering.
    pub meter: Option<KeyLimits>,
    /// The console and the dashboard. Default: neither.
    pub pages: WebPages,
}

/// The files that a node serves to browsers.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct WebPages {
    /// The files of the admin listener.
    pub console: &'static [StaticFile],
    /// The files of the client listener.
    pub dashboard: &'static [StaticFile],
}

/// A static file that is served without a key.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct StaticFile {
    /// The URL path. Its extension gives the media type; without one the file is HTML.
    pub path: &'static str,
    /// The text of the file.
    pub content: &'static str,
}

impl Default for ApiSettings {
    fn default() -> Self {
        Self {
            body_bytes_max: 256 * 1024,
            source_bytes_max: 2400 * 1024,
            line_bytes_max: 2400 * 1024,
            batch_lines_max: 512,
            batch_bytes_max: 1024 * 1024,
            batch_linger_ms: 2,
            batches_in_flight_max: 4,
            results_bytes_max: 64 * 1024 * 1024,
            inflight_requests_max: 1024,
            request_ms_max: 30_000,
            body_pause_ms_max: 30_000,
            cors_origins: Vec::new(),
            hosts: Vec::new(),
            is_local: false,
            is_admin_local: false,
            proxies: ProxyNetworks::default(),
            page_default: 100,
            page_max: 1000,
            answer_bytes_max: usize::MAX,
            meter: None,
            pages: WebPages::default(),
        }
    }
}

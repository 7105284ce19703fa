//! A request that is not yet addressed to a node, and the rules that follow from its route.

use api_types::request::push_encoded;
use bytes::Bytes;
use reqwest::Method;
use std::time::Duration;

/// Timeout for a node to start its response.
pub(crate) const ANSWER_WAIT_MAX: Duration = Duration::from_secs(60);
/// The slowest supported upload rate. A request's timeout grows with its body at this rate.
const UPLOAD_BYTES_PER_SECOND_MIN: u64 = 16 * 1024;

#[derive(Clone, Debug)]
pub(crate) struct NodeRequest {
    pub(crate) method: Method,
    /// The path with its query string.
    pub(crate) target: String,
    pub(crate) content: Option<RequestContent>,
    /// Timeout for the response to begin.
    pub(crate) wait_max: Duration,
    /// Whether the caller reads the body of a successful response as it arrives.
    pub(crate) is_streamed: bool,
}

#[derive(Clone, Debug)]
pub(crate) struct RequestContent {
    pub(crate) media_type: String,
    pub(crate) bytes: Bytes,
}

/// Which nodes may receive a request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum RequestRouting {
    /// Any node may answer, and sending the request twice does no harm.
    Repeatable,
    /// Any node may answer, but a second request could take effect again, as by issuing a key.
    AtMostOnce,
    /// The request is about the node that was named first, so another node's answer would be wrong.
    FirstNode,
}

impl NodeRequest {
    pub(crate) fn get(path: &str, parameters: &[(&str, String)]) -> Self {
        let mut target = path.to_owned();
        for (name, value) in parameters {
            target.push(if target.contains('?') { '&' } else { '?' });
            push_encoded(name, &mut target);
            target.push('=');
            push_encoded(value, &mut target);
        }
        Self {
            method: Method::GET,
            target,
            content: None,
            wait_max: ANSWER_WAIT_MAX,
            is_streamed: false,
        }
    }

    pub(crate) fn post(path: &str, parameters: &[(&str, String)], kind: &str, body: &[u8]) -> Self {
        let upload = Duration::from_secs(body.len() as u64 / UPLOAD_BYTES_PER_SECOND_MIN);
        Self {
            method: Method::POST,
            content: Some(RequestContent {
                media_type: kind.to_owned(),
                bytes: Bytes::copy_from_slice(body),
            }),
            wait_max: ANSWER_WAIT_MAX + upload,
            ..Self::get(path, parameters)
        }
    }

    /// The method and the path, for messages.
    pub(crate) fn name(&self) -> String {
        format!("{} {}", self.method, self.path())
    }

    pub(crate) fn routing(&self) -> RequestRouting {
        let is_get = self.method == Method::GET;
        match self.path() {
            "/metrics"
            | "/v1/ready"
            | "/v1/audit"
            | "/v1/audit/requests"
            | "/v1/admin/backup"
            | "/v1/admin/compact"
            | "/v1/admin/ok-to-stop"
            | "/v1/admin/repair"
            | "/v1/admin/repair/accept-loss" => RequestRouting::FirstNode,
            // Such an export has only the records of the node that is asked.
            "/v1/records" if is_get && !self.target.contains("scope=cluster") => {
                RequestRouting::FirstNode
            }
            "/v1/admin/erase" | "/v1/admin/erase/subject" => RequestRouting::Repeatable,
            path if !is_get && (self.is_admin() || path == "/v1/login") => {
                RequestRouting::AtMostOnce
            }
            _ => RequestRouting::Repeatable,
        }
    }

    /// Whether the node reads records, keys or rulings for this request, so that their age matters.
    pub(crate) fn reads_records(&self) -> bool {
        match self.path() {
            "/metrics" | "/v1/ready" | "/v1/health" | "/v1/access" | "/v1/login" | "/v1/audit"
            | "/v1/audit/requests" => false,
            "/v1/query"
            | "/v1/search"
            | "/v1/acts"
            | "/v1/rules/preview"
            | "/v1/admin/learn"
            | "/v1/admin/erase"
            | "/v1/admin/erase/subject" => true,
            "/v1/admin/keys" | "/v1/admin/authorities" => self.method == Method::GET,
            _ => self.method == Method::GET && !self.is_admin(),
        }
    }

    fn is_admin(&self) -> bool {
        self.target.starts_with("/v1/admin/")
    }

    fn path(&self) -> &str {
        self.target.split('?').next().unwrap_or_default()
    }
}

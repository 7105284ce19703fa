//! HTTP requests to a login issuer. Unlike requests to a node, they may go through a proxy.

use super::issuer::IssuerAnswer;
use host::outside::{AuthorityBundle, OutsideVariables, ProxyRule};
use reqwest::redirect::Policy;
use reqwest::{Client, RequestBuilder};
use std::error::Error;
use std::path::Path;
use std::time::Duration;
use terminal::failure::CommandFailure;
use tokio::runtime::{Builder, Runtime};
use url::Url;

const ANSWER_WITHIN: Duration = Duration::from_secs(30);
const ANSWER_BYTES_MAX: usize = 1 << 20;

/// A blocking HTTP client for the login issuer.
pub(super) struct IssuerConnection {
    http: Client,
    runtime: Runtime,
}

impl IssuerConnection {
    /// Creates a client that trusts the CA certificates in `authorities` as well as the system's.
    pub(super) fn new(authorities: Option<&Path>) -> Result<Self, CommandFailure> {
        let failed = |error: &dyn Error| CommandFailure::of("cannot contact the issuer", error);
        let http = AuthorityBundle::read("--ca", authorities).and_then(|authorities| {
            ProxyRule::of(&OutsideVariables::of_process()).client(&authorities, |client| {
                // Keep no idle connections: the runtime does not run between requests, and would
                // not notice that one was closed.
                let client = client.pool_max_idle_per_host(0);
                client.timeout(ANSWER_WITHIN).redirect(Policy::none())
            })
        });
        let runtime = Builder::new_current_thread().enable_all().build();
        Ok(Self {
            http: http.map_err(|error| failed(&error))?,
            runtime: runtime.map_err(|error| failed(&error))?,
        })
    }

    /// Sends a POST with `form` to `url`, or a GET if `form` is `None`.
    pub(super) fn ask(
        &self,
        url: Url,
        form: Option<String>,
    ) -> Result<IssuerAnswer, CommandFailure> {
        let server = url.origin().ascii_serialization();
        let request = match form {
            Some(form) => {
                let kind = "application/x-www-form-urlencoded";
                self.http.post(url).header("content-type", kind).body(form)
            }
            None => self.http.get(url),
        };
        let answer = self.runtime.block_on(answer(request));
        answer.map_err(|error| {
            CommandFailure::of(format!("cannot contact the issuer {server}"), &*error)
        })
    }
}

async fn answer(request: RequestBuilder) -> Result<IssuerAnswer, Box<dyn Error>> {
    let mut response = request.send().await.map_err(reqwest::Error::without_url)?;
    let mut body = Vec::new();
    while let Some(part) = response.chunk().await? {
        body.extend_from_slice(&part);
        if body.len() > ANSWER_BYTES_MAX {
            return Err(format!("its response has more than {ANSWER_BYTES_MAX} bytes").into());
        }
    }
    Ok(IssuerAnswer {
        status: response.status().as_u16(),
        fields: serde_json::from_slice(&body).unwrap_or_default(),
    })
}

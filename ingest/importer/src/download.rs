//! Downloads the file at a URL, through the proxy that [`ProxyRule`] names.

use common::failure::CommandFailure;
use host::outside::{AuthorityBundle, OutsideError, OutsideVariables, ProxyRule};
use reqwest::redirect::Policy;
use reqwest::{Client, Response};
use std::io::{self, Cursor, Read};
use std::time::Duration;
use tokio::runtime::Runtime;

const REDIRECTS_MAX: usize = 10;
const CONNECT_MAX: Duration = Duration::from_secs(10);
const SILENCE_MAX: Duration = Duration::from_secs(60);

/// The body of a successful HTTP response.
#[derive(Debug)]
pub(super) struct DownloadStream {
    response: Response,
    part: Cursor<Vec<u8>>,
    runtime: Runtime,
}

impl DownloadStream {
    /// Requests `address`, and follows redirects.
    pub(super) fn open(address: &str) -> Result<Self, CommandFailure> {
        let failed = |why: String| CommandFailure::Failed(format!("cannot fetch {address}: {why}"));
        let runtime = tokio::runtime::Builder::new_current_thread()
            .enable_all()
            .build();
        let runtime = runtime.map_err(|error| failed(error.to_string()))?;
        let rule = ProxyRule::of(&OutsideVariables::of_process());
        let client = client(&rule).map_err(|error| failed(host::chain(&error)))?;
        let response = runtime.block_on(async { client.get(address).send().await });
        let response = response.map_err(|error| {
            let hint = match error.is_connect() && rule.has_proxy() {
                true => "; a proxy is set, and no_proxy names the hosts to reach without it",
                false => "",
            };
            failed(host::chain(&error.without_url()) + hint)
        })?;
        if !response.status().is_success() {
            return Err(failed(format!("the response is {}", response.status())));
        }
        Ok(Self {
            response,
            part: Cursor::default(),
            runtime,
        })
    }
}

impl Read for DownloadStream {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        loop {
            let count = self.part.read(buffer)?;
            if count > 0 || buffer.is_empty() {
                return Ok(count);
            }
            match self.runtime.block_on(self.response.chunk()) {
                Ok(Some(part)) => self.part = Cursor::new(part.into()),
                Ok(None) => return Ok(0),
                Err(error) => return Err(io::Error::other(error.without_url())),
            }
        }
    }
}

fn client(rule: &ProxyRule) -> Result<Client, OutsideError> {
    rule.client(&AuthorityBundle::default(), |client| {
        client
            .redirect(Policy::limited(REDIRECTS_MAX))
            .referer(false)
            .connect_timeout(CONNECT_MAX)
            .read_timeout(SILENCE_MAX)
    })
}

//! Builds an S3 client from the `AWS_` environment variables.
//!
//! Values are validated first: the library panics at its first request on one that is invalid in a
//! header or URL.

use host::outside::{OutsideError, OutsideVariables, ProxyRule};
use object_store::aws::{AmazonS3Builder, AmazonS3ConfigKey};
use object_store::path::Path;
use object_store::{Certificate, ClientOptions, ObjectStore, ObjectStoreScheme, RetryConfig};
use std::error::Error;
use std::time::Duration;
use tonic::transport::Uri;
use url::Url;

/// The variables that name a store other than Amazon's.
const ENDPOINTS: [&str; 3] = ["AWS_ENDPOINT", "AWS_ENDPOINT_URL", "AWS_ENDPOINT_URL_S3"];

/// Opens the object store at `url`. Returns it with the folder that the URL names. A failed request
/// is repeated until `retries_for` has passed.
pub(super) fn open(
    url: &Url,
    variables: &OutsideVariables,
    retries_for: Duration,
) -> Result<(Box<dyn ObjectStore>, Path), Box<dyn Error + Send + Sync>> {
    let (ObjectStoreScheme::AmazonS3, folder) = ObjectStoreScheme::parse(url)? else {
        return Ok(object_store::parse_url(url)?);
    };
    if !url.host_str().is_some_and(is_name) {
        return Err("the bucket's name has characters that S3 does not allow".into());
    }
    // The client needs a cryptography provider for the whole process; a second call changes
    // nothing.
    rustls::crypto::ring::default_provider()
        .install_default()
        .ok();
    let mut client = ClientOptions::new();
    for der in variables.authorities("AWS_CA_BUNDLE")?.iter() {
        client = client.with_root_certificate(Certificate::from_der(der)?);
    }
    let mut store = AmazonS3Builder::new()
        .with_url(url.as_str())
        .with_client_options(client)
        .with_retry(RetryConfig {
            retry_timeout: retries_for,
            ..RetryConfig::default()
        });
    for (name, value) in options(variables)? {
        store = store.with_config(name.parse()?, value);
    }
    Ok((Box::new(store.build()?), folder))
}

/// Returns the store's options: the supported `AWS_` variables, named in lower case, and the proxy.
fn options(variables: &OutsideVariables) -> Result<Vec<(String, String)>, OutsideError> {
    let is_amazon = ENDPOINTS.iter().all(|name| variables.get(name).is_none());
    let mut options = Vec::new();
    for (name, value) in variables.iter() {
        let option = name.to_lowercase();
        if name.starts_with("AWS_") && option.parse::<AmazonS3ConfigKey>().is_ok() {
            check(name, value, is_amazon)?;
            options.push((option, value.to_owned()));
        }
    }
    ProxyRule::of(variables).add_to_store_options(&mut options);
    Ok(options)
}

fn check(name: &str, value: &str, is_amazon: bool) -> Result<(), OutsideError> {
    let expected = if name.contains("_ENDPOINT") && !is_url(value) {
        "a URL that begins with http:// or https://"
    } else if name.ends_with("_REGION") && is_amazon && !is_name(value) {
        "a region like eu-west-1"
    } else if name != "AWS_PROXY_CA_CERTIFICATE" && value.contains(char::is_control) {
        "one line of text"
    } else {
        return Ok(());
    };
    Err(OutsideError::malformed(name, expected))
}

/// Whether `text` is an HTTP(S) URL to both `Uri` and `Url`. The library uses both parsers, and
/// each rejects some input that the other accepts.
fn is_url(text: &str) -> bool {
    let has_scheme = |uri: Uri| matches!(uri.scheme_str(), Some("http" | "https"));
    text.parse().is_ok_and(has_scheme) && Url::parse(text).is_ok()
}

fn is_name(text: &str) -> bool {
    text.chars()
        .all(|it| it.is_ascii_alphanumeric() || "-._%".contains(it))
}

#[test]
fn a_value_that_fits_no_request_is_refused_by_its_name() {
    let read = |name, value| options(&OutsideVariables::of([(name, value)]));
    for (name, value) in [
        ("AWS_ACCESS_KEY_ID", "two\nlines"),
        ("AWS_SESSION_TOKEN", "two\rlines"),
        ("AWS_ENDPOINT", "store:9000"),
        ("AWS_ENDPOINT_URL", "http://store/a b"),
        ("AWS_ENDPOINT_URL_S3", "http://store:99999"),
        ("AWS_DEFAULT_REGION", "\"eu-west-1\""),
    ] {
        let message = read(name, value).unwrap_err().to_string();
        assert!(
            message.starts_with(name) && !message.contains(value),
            "{message}"
        );
    }
    assert_eq!(read("AWS_OF_ANOTHER_PROGRAM", "two\nlines").unwrap(), []);
    let endpoint = ("aws_endpoint".to_owned(), "http://[::1]:9".to_owned());
    assert_eq!(
        read("AWS_ENDPOINT", "http://[::1]:9\n").unwrap(),
        [endpoint]
    );
}

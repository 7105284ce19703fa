//! `stemedb import URL` through proxies and redirects, and RDF imports over data that has the
//! former predicate names.

use crate::pem::pem;
use crate::support::{NodeServer, program};
use rustls::pki_types::{PrivateKeyDer, PrivatePkcs8KeyDer};
use rustls::{ServerConfig, ServerConnection, StreamOwned};
use std::io::{Read, Write};
use std::net::TcpListener;
use std::path::Path;
use std::process::Command;
use std::sync::Arc;

const FILE: &str = "HTTP/1.1 200 OK\r\ncontent-length: 17\r\n\r\nname,age\nAda,36\n\n";

/// Sends `response` to one HTTP request, and returns the request line.
pub(crate) fn answer(mut stream: impl Read + Write, response: &str) -> String {
    let mut request = Vec::new();
    let mut byte = [0];
    while !request.ends_with(b"\r\n\r\n") {
        stream.read_exact(&mut byte).unwrap();
        request.extend(byte);
    }
    stream.write_all(response.as_bytes()).unwrap();
    String::from_utf8(request)
        .unwrap()
        .lines()
        .next()
        .unwrap()
        .to_owned()
}

pub(crate) fn listen() -> (TcpListener, String) {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let address = listener.local_addr().unwrap().to_string();
    (listener, address)
}

/// Builds a self-signed TLS configuration for loopback, and writes its certificate to `authority`.
pub(crate) fn self_signed(authority: &Path) -> Arc<ServerConfig> {
    let made = rcgen::generate_simple_self_signed(["127.0.0.1".to_owned()]).unwrap();
    std::fs::write(authority, pem("CERTIFICATE", made.cert.der())).unwrap();
    let key = PrivateKeyDer::from(PrivatePkcs8KeyDer::from(made.signing_key.serialize_der()));
    let provider = Arc::new(rustls::crypto::ring::default_provider());
    let config = ServerConfig::builder_with_provider(provider);
    let config = config
        .with_safe_default_protocol_versions()
        .unwrap()
        .with_no_client_auth();
    let config = config
        .with_single_cert(vec![made.cert.der().clone()], key)
        .unwrap();
    Arc::new(config)
}

#[test]
fn a_download_goes_through_the_proxy_and_on_to_https_at_a_loopback_address() {
    let folder = tempfile::tempdir().unwrap();
    let authority = folder.path().join("authority.pem");
    let config = self_signed(&authority);
    let (proxy, proxy_address) = listen();
    let (origin, origin_address) = listen();
    let servers = std::thread::Builder::new().spawn(move || {
        let moved = format!(
            "HTTP/1.1 302 Found\r\nlocation: https://{origin_address}/moved.csv\r\n\
             content-length: 0\r\n\r\n"
        );
        let first = answer(proxy.accept().unwrap().0, &moved);
        let session = ServerConnection::new(config).unwrap();
        [
            first,
            answer(StreamOwned::new(session, origin.accept().unwrap().0), FILE),
        ]
    });
    let output = Command::new(program())
        .args(["import", "http://data.invalid/people.csv"])
        .env_clear()
        .env("HOME", folder.path())
        .env("ALL_PROXY", format!("http://{proxy_address}"))
        .env("SSL_CERT_FILE", authority)
        .output()
        .unwrap();
    assert!(
        String::from_utf8_lossy(&output.stdout).contains("people://Ada"),
        "{output:?}"
    );
    assert_eq!(
        servers.unwrap().join().unwrap(),
        [
            "GET http://data.invalid/people.csv HTTP/1.1",
            "GET /moved.csv HTTP/1.1"
        ]
    );
}

#[test]
fn a_former_predicate_name_is_told_only_if_it_has_claims() {
    let folder = tempfile::tempdir().unwrap();
    let node = NodeServer::start(&folder.path().join("data"), &[]);
    let import = |name: &str, text: &str| {
        std::fs::write(folder.path().join(name), text).unwrap();
        let output = Command::new(program())
            .args(["import", name, "--url", &node.url, "--key-dir", "keys"])
            .current_dir(folder.path())
            .output()
            .unwrap();
        assert!(output.status.success(), "{output:?}");
        String::from_utf8(output.stderr).unwrap()
    };
    let former = r#"{"subject":"a:s","predicate":"ex:size","source":"x",
        "object":{"type":"Number","value":5}}"#;
    import("former.ndjson", &former.replace('\n', ""));
    let told = import(
        "x.ttl",
        "@prefix ex: <http://x.test/> . <#s> ex:size 5 ; ex:age 6 .",
    );
    assert!(
        told.contains("alias add --predicate 'ex:size' 'http://x.test/size'"),
        "{told}"
    );
    assert!(
        !told.contains("ex:age") && told.contains("--base"),
        "{told}"
    );
}

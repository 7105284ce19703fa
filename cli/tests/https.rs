//! TLS on the client and admin listeners, with a certificate that is replaced while the node runs.

use crate::pem::pem;
use crate::support::NodeServer;
use crate::support::cluster::until;
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};
use stemedb_client::NodeClient;

/// Paths of a node's certificate chain and private key.
struct CertificateFiles {
    chain: PathBuf,
    key: PathBuf,
}

impl CertificateFiles {
    fn below(folder: &Path) -> Self {
        let files = Self {
            chain: folder.join("node.crt"),
            key: folder.join("node.key"),
        };
        files.renew();
        files
    }

    /// Writes a new self-signed certificate, which clients that trust only the old one reject.
    fn renew(&self) {
        let made = rcgen::generate_simple_self_signed(["db-1.example.com".to_owned()]).unwrap();
        std::fs::write(&self.chain, pem("CERTIFICATE", made.cert.der())).unwrap();
        std::fs::write(
            &self.key,
            pem("PRIVATE KEY", &made.signing_key.serialize_der()),
        )
        .unwrap();
        std::fs::set_permissions(&self.key, std::fs::Permissions::from_mode(0o600)).unwrap();
    }

    fn flags(&self) -> [&str; 4] {
        let chain = self.chain.to_str().unwrap();
        let key = self.key.to_str().unwrap();
        ["--http-tls-cert-file", chain, "--http-tls-key-file", key]
    }
}

fn health(url: &str, authorities: Option<&Path>) -> Result<u16, String> {
    let client = NodeClient::trusting(url, authorities).map_err(|failure| failure.to_string())?;
    let reply = client.get("/v1/health", &[]);
    reply
        .map(|reply| reply.status)
        .map_err(|failure| failure.to_string())
}

#[test]
fn both_listeners_speak_tls_and_take_a_new_certificate_at_a_hangup_or_by_themselves() {
    let folder = tempfile::tempdir().unwrap();
    let files = CertificateFiles::below(folder.path());
    let server = NodeServer::start(&folder.path().join("data"), &files.flags());
    let first = folder.path().join("first.crt");
    std::fs::copy(&files.chain, &first).unwrap();
    for url in [&server.url, &server.admin_url] {
        assert!(url.starts_with("https://"), "{url}");
        assert_eq!(health(url, Some(&first)), Ok(200));
        let plain = url.replace("https://", "http://");
        assert!(health(&plain, None).is_err(), "it answers without TLS");
    }

    files.renew();
    server.signal("HUP");
    until("it shows the new certificate", || {
        health(&server.url, Some(&files.chain)).map(drop)
    });
    assert!(
        health(&server.url, Some(&first)).is_err(),
        "the old one is still shown"
    );

    files.renew();
    until("it shows the next one without a signal", || {
        health(&server.url, Some(&files.chain)).map(drop)
    });
    let admin = NodeClient::trusting(&server.admin_url, Some(&files.chain)).unwrap();
    let metrics = String::from_utf8(admin.get("/metrics", &[]).unwrap().body).unwrap();
    // rcgen's certificates last until the year 4096.
    assert!(metrics.contains("\nstemedb_certificate_expiry_timestamp_seconds 67090118400\n"));

    std::fs::write(&files.chain, "no certificate").unwrap();
    server.signal("HUP");
    until("a finding names the file", || {
        let status = admin.get("/v1/admin/status", &[]).unwrap();
        let status = String::from_utf8(status.body).unwrap();
        let is_told = status.contains("certificate_unusable") && status.contains("node.crt");
        is_told.then_some(()).ok_or(status)
    });
    assert!(
        server.terminate().success(),
        "a file that cannot be used ended it"
    );
}

#[test]
fn a_certificate_that_cannot_be_used_is_refused_before_the_node_starts() {
    let folder = tempfile::tempdir().unwrap();
    let files = CertificateFiles::below(folder.path());
    let data = folder.path().join("data");
    let [cert, chain, ..] = files.flags();
    assert!(
        NodeServer::try_start(&data, &[cert, chain]).is_err(),
        "without its key"
    );
    std::fs::set_permissions(&files.key, std::fs::Permissions::from_mode(0o644)).unwrap();
    assert!(
        NodeServer::try_start(&data, &files.flags()).is_err(),
        "anybody may read the key"
    );
    let key = std::fs::read(&files.key).unwrap();
    files.renew();
    std::fs::write(&files.key, key).unwrap();
    assert!(
        NodeServer::try_start(&data, &files.flags()).is_err(),
        "the key of another one"
    );
}

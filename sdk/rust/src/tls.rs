//! HTTPS, for a node behind a balancer that speaks TLS.
//!
//! The server's certificate is always verified, against either the system's CAs or only those in a
//! file. With a file, the host name is not checked for a loopback address: the admin listener uses
//! one by default, and CAs do not issue certificates for it.

use crate::error::Cause;
use crate::{CertificateFault, ClientError};
use rustls::client::WebPkiServerVerifier;
use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::crypto::{CryptoProvider, ring};
use rustls::pki_types::pem::PemObject as _;
use rustls::pki_types::{CertificateDer, ServerName, UnixTime};
use rustls::{
    CertificateError, ClientConfig, ConfigBuilder, DigitallySignedStruct, RootCertStore,
    SignatureScheme, WantsVerifier,
};
use rustls_platform_verifier::BuilderVerifierExt as _;
use std::net::IpAddr;
use std::path::Path;
use std::sync::Arc;

/// Builds a TLS configuration that trusts the CAs in the PEM `file`, or else the system's.
pub(crate) fn trusting(file: Option<&Path>) -> Result<ClientConfig, ClientError> {
    let builder = builder()?;
    let builder = match file {
        Some(file) => {
            let verifier = verifier(file, Arc::clone(builder.crypto_provider()));
            let verifier = verifier.map_err(|source| ClientError::AuthorityFile {
                file: file.to_owned(),
                source,
            })?;
            builder
                .dangerous()
                .with_custom_certificate_verifier(Arc::new(verifier))
        }
        None => builder
            .with_platform_verifier()
            .map_err(|error| ClientError::NoSystemAuthorities(error.into()))?,
    };
    Ok(builder.with_no_client_auth())
}

/// Builds a TLS configuration with no CAs, so that plain HTTP neither needs nor loads them.
pub(crate) fn trusting_nobody() -> Result<ClientConfig, ClientError> {
    let builder = builder()?.with_root_certificates(RootCertStore::empty());
    Ok(builder.with_no_client_auth())
}

#[expect(clippy::wildcard_enum_match_arm, reason = "rustls adds variants")]
pub(crate) fn fault_of(why: &CertificateError) -> CertificateFault {
    use CertificateError::{Expired, ExpiredContext, NotValidForName, NotValidForNameContext};
    match why {
        NotValidForName | NotValidForNameContext { .. } => CertificateFault::OtherName,
        Expired | ExpiredContext { .. } => CertificateFault::Expired,
        // rustls has no dedicated variant for this error.
        _ if format!("{why:?}").contains("CaUsedAsEndEntity") => CertificateFault::OfAnAuthority,
        _ => CertificateFault::Unverified,
    }
}

fn builder() -> Result<ConfigBuilder<ClientConfig, WantsVerifier>, ClientError> {
    ClientConfig::builder_with_provider(Arc::new(ring::default_provider()))
        .with_safe_default_protocol_versions()
        .map_err(|error| ClientError::Setup(error.into()))
}

fn verifier(file: &Path, provider: Arc<CryptoProvider>) -> Result<LoopbackVerifier, Cause> {
    let mut roots = RootCertStore::empty();
    for certificate in CertificateDer::pem_file_iter(file)? {
        roots.add(certificate?)?;
    }
    if roots.is_empty() {
        return Err("the file contains no certificate".into());
    }
    let verifier = WebPkiServerVerifier::builder_with_provider(Arc::new(roots), provider);
    Ok(LoopbackVerifier(verifier.build()?))
}

/// Checks a certificate as usual, except for its names if the server is at a loopback address.
#[derive(Debug)]
struct LoopbackVerifier(Arc<WebPkiServerVerifier>);

impl ServerCertVerifier for LoopbackVerifier {
    fn verify_server_cert(
        &self,
        own: &CertificateDer<'_>,
        chain: &[CertificateDer<'_>],
        name: &ServerName<'_>,
        ocsp: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, rustls::Error> {
        let is_here = matches!(name, ServerName::IpAddress(ip) if IpAddr::from(*ip).is_loopback());
        match self.0.verify_server_cert(own, chain, name, ocsp, now) {
            // Names are checked last: chain, dates and purpose have passed.
            Err(rustls::Error::InvalidCertificate(
                CertificateError::NotValidForName | CertificateError::NotValidForNameContext { .. },
            )) if is_here => Ok(ServerCertVerified::assertion()),
            verdict => verdict,
        }
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        own: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, rustls::Error> {
        self.0.verify_tls12_signature(message, own, signature)
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        own: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, rustls::Error> {
        self.0.verify_tls13_signature(message, own, signature)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.0.supported_verify_schemes()
    }
}

#[cfg(test)]
#[path = "../../../cli/tests/support/pem.rs"]
mod pem;

#[cfg(test)]
mod tests {
    use super::super::NodeClient;
    use super::pem::pem;
    use super::*;
    use rustls::pki_types::{PrivateKeyDer, PrivatePkcs8KeyDer};
    use rustls::{ServerConfig, ServerConnection, StreamOwned};
    use std::io::{self, Read as _, Write as _};
    use std::net::{TcpListener, TcpStream};

    /// A server that speaks TLS under a name, with a self-signed certificate.
    struct TlsFront {
        listener: TcpListener,
        config: Arc<ServerConfig>,
        authority: std::path::PathBuf,
    }

    impl TlsFront {
        fn of(name: &str, folder: &Path) -> Self {
            let made = rcgen::generate_simple_self_signed([name.to_owned()]).unwrap();
            let authority = folder.join(format!("{name}.pem"));
            std::fs::write(&authority, pem("CERTIFICATE", made.cert.der())).unwrap();
            let key =
                PrivateKeyDer::from(PrivatePkcs8KeyDer::from(made.signing_key.serialize_der()));
            let builder = ServerConfig::builder_with_provider(Arc::new(ring::default_provider()));
            let builder = builder
                .with_safe_default_protocol_versions()
                .unwrap()
                .with_no_client_auth();
            let config = builder
                .with_single_cert(vec![made.cert.der().clone()], key)
                .unwrap();
            Self {
                listener: TcpListener::bind("127.0.0.1:0").unwrap(),
                config: Arc::new(config),
                authority,
            }
        }

        /// Serves one request. The client may disconnect after seeing the certificate.
        fn answer(&self) -> io::Result<()> {
            let (socket, _): (TcpStream, _) = self.listener.accept()?;
            let session =
                ServerConnection::new(Arc::clone(&self.config)).map_err(io::Error::other)?;
            let mut stream = StreamOwned::new(session, socket);
            let mut request = Vec::new();
            let mut byte = [0];
            while !request.ends_with(b"\r\n\r\n") {
                stream.read_exact(&mut byte)?;
                request.extend(byte);
            }
            stream.write_all(b"HTTP/1.1 200 OK\r\ncontent-length: 7\r\n\r\n{\"a\":1}")
        }

        fn ask(&self, authority: Option<&Path>) -> Result<u16, CertificateFault> {
            self.ask_at("localhost", authority)
        }

        fn ask_at(&self, host: &str, authority: Option<&Path>) -> Result<u16, CertificateFault> {
            let url = format!(
                "https://{host}:{}",
                self.listener.local_addr().unwrap().port()
            );
            std::thread::scope(|scope| {
                scope.spawn(|| self.answer());
                let reply = NodeClient::trusting(&url, authority)
                    .unwrap()
                    .get("/v1/health", &[]);
                reply.map(|reply| reply.status).map_err(|error| {
                    let ClientError::Untrusted { fault, .. } = error else {
                        panic!("{error:?}")
                    };
                    fault
                })
            })
        }
    }

    #[test]
    fn a_node_behind_tls_is_reached_if_its_authority_is_trusted() {
        let folder = tempfile::tempdir().unwrap();
        let front = TlsFront::of("localhost", folder.path());
        let other = TlsFront::of("example.com", folder.path());
        assert_eq!(front.ask(Some(&front.authority)), Ok(200));
        let refused = front.ask(Some(&other.authority)).unwrap_err();
        assert_eq!(refused, CertificateFault::Unverified);
        let misnamed = other.ask(Some(&other.authority)).unwrap_err();
        assert_eq!(misnamed, CertificateFault::OtherName);
        // At a loopback address the name is not checked, but the CA still is.
        assert_eq!(other.ask_at("127.0.0.1", Some(&other.authority)), Ok(200));
        assert!(other.ask_at("127.0.0.1", Some(&front.authority)).is_err());
    }

    #[test]
    fn another_name_passes_at_no_other_address_and_with_no_expired_certificate() {
        let made = rcgen::generate_simple_self_signed(["example.com".to_owned()]).unwrap();
        let mut roots = RootCertStore::empty();
        roots.add(made.cert.der().clone()).unwrap();
        let provider = Arc::new(ring::default_provider());
        let inner = WebPkiServerVerifier::builder_with_provider(Arc::new(roots), provider);
        let verifier = LoopbackVerifier(inner.build().unwrap());
        let passes = |host: &str, now_s| {
            let name = ServerName::try_from(host).unwrap();
            let now = UnixTime::since_unix_epoch(std::time::Duration::from_secs(now_s));
            let verdict = verifier.verify_server_cert(made.cert.der(), &[], &name, &[], now);
            verdict.is_ok()
        };
        assert!(passes("::1", 1 << 31) && !passes("192.0.2.1", 1 << 31));
        assert!(!passes("::1", 1 << 37));
    }

    #[test]
    fn a_file_without_certificates_is_refused() {
        let folder = tempfile::tempdir().unwrap();
        let file = folder.path().join("empty.pem");
        std::fs::write(&file, "nothing").unwrap();
        for file in [file, folder.path().join("missing.pem")] {
            assert!(matches!(
                trusting(Some(&file)),
                Err(ClientError::AuthorityFile { .. })
            ));
        }
    }
}

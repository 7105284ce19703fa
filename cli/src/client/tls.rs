//! HTTPS for commands: for a node behind a balancer that speaks TLS.
//!
//! The certificate of the other side is always checked: against the authorities that the system
//! trusts, or those of a file alone. With a file, a node at a loopback address may have any name:
//! the admin listener is there by default, and authorities do not vouch for such an address.

use crate::failure::CommandFailure;
use rustls::client::WebPkiServerVerifier;
use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::crypto::{CryptoProvider, ring};
use rustls::pki_types::pem::PemObject as _;
use rustls::pki_types::{CertificateDer, ServerName, UnixTime};
use rustls::{
    CertificateError, ClientConfig, ClientConnection, DigitallySignedStruct, RootCertStore,
    SignatureScheme, StreamOwned,
};
use rustls_platform_verifier::BuilderVerifierExt as _;
use std::fmt;
use std::io::{self, Read as _, Write as _};
use std::net::IpAddr;
use std::path::Path;
use std::sync::Arc;
use ureq::Error;
use ureq::unversioned::transport::{
    Buffers, ConnectionDetails, Connector, Either, LazyBuffers, NextTimeout, Transport,
    TransportAdapter,
};

/// Puts TLS around connections that are to have it; without a configuration there are none.
#[derive(Clone, Debug, Default)]
pub(crate) struct TlsConnector(Option<Arc<ClientConfig>>);

impl TlsConnector {
    /// TLS to a server with a certificate from the authorities in `file`, in PEM. Without a file,
    /// the system's authorities are trusted.
    ///
    /// # Errors
    ///
    /// [`CommandFailure::Usage`] if the file cannot be read or has no certificate,
    /// [`CommandFailure::Failed`] if the system trusts no authority.
    pub(crate) fn trusting(file: Option<&Path>) -> Result<Self, CommandFailure> {
        let provider: Arc<CryptoProvider> = Arc::new(ring::default_provider());
        let builder = ClientConfig::builder_with_provider(Arc::clone(&provider))
            .with_safe_default_protocol_versions();
        let builder = builder.map_err(|error| CommandFailure::of("cannot set up TLS", &error))?;
        let config = match file {
            Some(file) => {
                let roots = Arc::new(authorities(file)?);
                let verifier = WebPkiServerVerifier::builder_with_provider(roots, provider).build();
                let verifier = verifier.map_err(|error| CommandFailure::of("--ca", &error))?;
                let verifier = Arc::new(LoopbackVerifier(verifier));
                builder
                    .dangerous()
                    .with_custom_certificate_verifier(verifier)
            }
            None => builder.with_platform_verifier().map_err(|error| {
                CommandFailure::of(
                    "the system has no certificate authorities for https://: name a file of them \
                     with --ca",
                    &error,
                )
            })?,
        };
        Ok(Self(Some(Arc::new(config.with_no_client_auth()))))
    }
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

/// What helps if a connection failed because the other side's certificate was refused.
pub(crate) fn remedy(error: &io::Error) -> Option<&'static str> {
    let rustls::Error::InvalidCertificate(why) = error.get_ref()?.downcast_ref()? else {
        return None;
    };
    let is_misnamed = matches!(
        why,
        CertificateError::NotValidForName | CertificateError::NotValidForNameContext { .. }
    );
    let has_expired = matches!(
        why,
        CertificateError::Expired | CertificateError::ExpiredContext { .. }
    );
    Some(if is_misnamed {
        "Use a name that its certificate has; at 127.0.0.1 it is enough that --ca names its \
         authority"
    } else if has_expired {
        "Renew its certificate"
    } else if format!("{why:?}").contains("CaUsedAsEndEntity") {
        // rustls has no variant of its own for it.
        "It shows the certificate of an authority as its own: make one with `openssl req -x509 \
         -addext basicConstraints=critical,CA:FALSE`"
    } else {
        "Does --ca name the authority that signed its certificate?"
    })
}

fn authorities(file: &Path) -> Result<RootCertStore, CommandFailure> {
    let unusable =
        |why: &dyn fmt::Display| CommandFailure::Usage(format!("--ca {}: {why}", file.display()));
    let mut authorities = RootCertStore::empty();
    for certificate in CertificateDer::pem_file_iter(file).map_err(|error| unusable(&error))? {
        let certificate = certificate.map_err(|error| unusable(&error))?;
        authorities
            .add(certificate)
            .map_err(|error| unusable(&error))?;
    }
    if authorities.is_empty() {
        Err(unusable(&"there is no certificate in it"))
    } else {
        Ok(authorities)
    }
}

impl<In: Transport> Connector<In> for TlsConnector {
    type Out = Either<In, TlsConnection<In>>;

    fn connect(
        &self,
        details: &ConnectionDetails<'_>,
        chained: Option<In>,
    ) -> Result<Option<Self::Out>, Error> {
        let Some(connection) = chained else {
            return Ok(None);
        };
        let Some(config) = self.0.as_ref().filter(|_| details.needs_tls()) else {
            return Ok(Some(Either::A(connection)));
        };
        let host = details
            .uri
            .host()
            .unwrap_or_default()
            .trim_matches(['[', ']'])
            .to_owned();
        let name = ServerName::try_from(host).map_err(io::Error::other)?;
        let mut session =
            ClientConnection::new(Arc::clone(config), name).map_err(io::Error::other)?;
        let mut socket = TransportAdapter::new(connection, Arc::clone(&details.current_time));
        socket.set_timeout(details.timeout);
        session.complete_io(&mut socket)?;
        let sizes = (
            details.config.input_buffer_size(),
            details.config.output_buffer_size(),
        );
        let buffers = LazyBuffers::new(sizes.0, sizes.1);
        Ok(Some(Either::B(TlsConnection {
            buffers,
            stream: StreamOwned::new(session, socket),
        })))
    }
}

/// A connection with TLS around it.
pub(crate) struct TlsConnection<In: Transport> {
    buffers: LazyBuffers,
    stream: StreamOwned<ClientConnection, TransportAdapter<In>>,
}

impl<In: Transport> Transport for TlsConnection<In> {
    fn buffers(&mut self) -> &mut dyn Buffers {
        &mut self.buffers
    }

    fn transmit_output(&mut self, amount: usize, timeout: NextTimeout) -> Result<(), Error> {
        self.stream.sock.set_timeout(timeout);
        let output = self.buffers.output().get(..amount).unwrap_or_default();
        Ok(self
            .stream
            .write_all(output)
            .and_then(|()| self.stream.flush())?)
    }

    fn await_input(&mut self, timeout: NextTimeout) -> Result<bool, Error> {
        self.stream.sock.set_timeout(timeout);
        let count = self.stream.read(self.buffers.input_append_buf())?;
        self.buffers.input_appended(count);
        Ok(count > 0)
    }

    fn is_open(&mut self) -> bool {
        self.stream.sock.get_mut().is_open()
    }

    fn is_tls(&self) -> bool {
        true
    }
}

impl<In: Transport> fmt::Debug for TlsConnection<In> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Encrypted({:?})", self.stream.sock.get_ref())
    }
}

#[cfg(test)]
#[path = "../../tests/support/pem.rs"]
mod pem;

#[cfg(test)]
mod tests {
    use super::super::NodeClient;
    use super::pem::pem;
    use super::*;
    use rustls::pki_types::{PrivateKeyDer, PrivatePkcs8KeyDer};
    use rustls::{ServerConfig, ServerConnection};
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

        /// Answers one request, if there is one; the other side may hang up at what it sees.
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

        fn ask(&self, authority: Option<&Path>) -> Result<u16, String> {
            self.ask_at("localhost", authority)
        }

        fn ask_at(&self, host: &str, authority: Option<&Path>) -> Result<u16, String> {
            let url = format!(
                "https://{host}:{}",
                self.listener.local_addr().unwrap().port()
            );
            std::thread::scope(|scope| {
                scope.spawn(|| self.answer());
                let reply = NodeClient::trusting(&url, authority)
                    .unwrap()
                    .get("/v1/health", &[]);
                reply
                    .map(|reply| reply.status)
                    .map_err(|failure| failure.to_string())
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
        assert!(
            refused.contains("is not trusted") && refused.contains("--ca"),
            "{refused}"
        );
        let misnamed = other.ask(Some(&other.authority)).unwrap_err();
        assert!(misnamed.contains("is not trusted"), "{misnamed}");
        // At a loopback address the name does not count, and the authority does.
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
                TlsConnector::trusting(Some(&file)),
                Err(CommandFailure::Usage(_))
            ));
        }
    }
}

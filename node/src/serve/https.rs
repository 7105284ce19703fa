//! TLS on the listeners for clients and operators: one certificate for both, read from its files at
//! the start, every few seconds, and at each SIGHUP.
//!
//! Clients present no certificate. Their access keys decide their permissions.

use crate::serve::certificate_expiry::expiry_s;
use crate::settings::Settings;
use node_transport::accept::{ConnectionFilter, ServedRoutes, TakenConnection};
use node_world::ByteStream;
use rustls::ServerConfig;
use rustls::crypto::{CryptoProvider, ring};
use rustls::pki_types::pem::PemObject as _;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use rustls::server::{ClientHello, ResolvesServerCert};
use rustls::sign::CertifiedKey;
use std::future::pending;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::{Arc, PoisonError, RwLock};
use std::time::Duration;
use storage::disk::Disk;
use tokio::sync::Semaphore;
use tokio::time::timeout;
use tokio_rustls::TlsAcceptor;

/// Maximum size of a certificate or key file, in bytes. A chain has a few kilobytes.
const FILE_BYTES_MAX: u64 = 1 << 20;
/// Maximum concurrent TLS handshakes per listener; more are queued. Each takes about 1 ms of CPU
/// time.
const HANDSHAKES_MAX: usize = 64;
/// Timeout for a TLS handshake, excluding time in the queue.
const HANDSHAKE_MAX: Duration = Duration::from_secs(10);

/// Why the certificate cannot be used. Each message names the setting.
#[derive(Debug, thiserror::Error)]
pub enum CertificateError {
    /// A file cannot be read. Correct its path or permissions.
    #[error("{setting}: cannot read {}", .path.display())]
    Unreadable {
        /// The setting that names the file.
        setting: &'static str,
        /// The path of the TLS certificate or key file.
        path: PathBuf,
        /// The underlying I/O error.
        #[source]
        source: io::Error,
    },
    /// A file does not contain the expected PEM data.
    #[error("{setting}: there is no {expected} in PEM format in {}", .path.display())]
    Malformed {
        /// The setting that names the file.
        setting: &'static str,
        /// The path of the TLS certificate or key file.
        path: PathBuf,
        /// The expected content: a certificate or a private key.
        expected: &'static str,
    },
    /// The private key does not match the certificate, or its type is unsupported.
    #[error("http.tls_key_file: the key does not match the certificate")]
    Mismatch(#[from] rustls::Error),
}

/// A node's HTTPS certificate. Clones share it.
#[derive(Clone, Debug)]
pub(crate) struct HttpsCertificate {
    disk: Arc<dyn Disk>,
    chain: PathBuf,
    key: PathBuf,
    current: Arc<CurrentKey>,
    provider: Arc<CryptoProvider>,
    config: Arc<ServerConfig>,
}

/// The certificate and key used for new connections.
#[derive(Debug)]
struct CurrentKey(RwLock<Arc<CertifiedKey>>);

impl ResolvesServerCert for CurrentKey {
    fn resolve(&self, _: ClientHello<'_>) -> Option<Arc<CertifiedKey>> {
        let current = self.0.read().unwrap_or_else(PoisonError::into_inner);
        Some(Arc::clone(&current))
    }
}

impl HttpsCertificate {
    /// Loads the configured certificate. Returns `None` if the settings name none.
    ///
    /// # Errors
    ///
    /// [`CertificateError`] if a file is unreadable or malformed, or the key does not match.
    pub(crate) fn of(
        settings: &Settings,
        disk: &Arc<dyn Disk>,
    ) -> Result<Option<Self>, CertificateError> {
        // Validated settings name both files or neither.
        let files = (&settings.http_tls_cert_file, &settings.http_tls_key_file);
        let (Some(chain), Some(key)) = files else {
            return Ok(None);
        };
        let chain = chain.clone();
        let key = key.clone();
        let provider = Arc::new(ring::default_provider());
        let current = read(disk.as_ref(), (&chain, &key), &provider)?;
        let current = Arc::new(CurrentKey(RwLock::new(Arc::new(current))));
        let config = ServerConfig::builder_with_provider(Arc::clone(&provider));
        let mut config = config
            .with_safe_default_protocol_versions()?
            .with_no_client_auth()
            .with_cert_resolver(Arc::clone(&current) as Arc<dyn ResolvesServerCert>);
        config.alpn_protocols = vec![b"h2".to_vec(), b"http/1.1".to_vec()];
        Ok(Some(Self {
            disk: Arc::clone(disk),
            chain,
            key,
            current,
            provider,
            config: Arc::new(config),
        }))
    }

    /// Reloads the certificate and key for new connections. Open connections are unaffected.
    ///
    /// # Errors
    ///
    /// [`CertificateError`] if the files are unusable. The old certificate stays in use.
    pub(crate) fn reread(&self) -> Result<(), CertificateError> {
        let new = read(self.disk.as_ref(), (&self.chain, &self.key), &self.provider)?;
        let mut current = self
            .current
            .0
            .write()
            .unwrap_or_else(PoisonError::into_inner);
        if new.cert != current.cert {
            tracing::info!("the certificate for clients was renewed");
        }
        *current = Arc::new(new);
        Ok(())
    }

    /// Returns the earliest expiry in the current chain, in seconds since the Unix epoch.
    pub(super) fn expiry_s(&self) -> Option<i64> {
        let current = self
            .current
            .0
            .read()
            .unwrap_or_else(PoisonError::into_inner);
        current.cert.iter().filter_map(|one| expiry_s(one)).min()
    }

    /// Returns a connection filter that serves `routes` over TLS.
    pub(super) fn serve(&self, routes: ServedRoutes) -> HttpsHandshake {
        HttpsHandshake {
            acceptor: TlsAcceptor::from(Arc::clone(&self.config)),
            routes,
            turns: Arc::new(Semaphore::new(HANDSHAKES_MAX)),
        }
    }
}

fn read(
    disk: &dyn Disk,
    (chain, key): (&Path, &Path),
    provider: &CryptoProvider,
) -> Result<CertifiedKey, CertificateError> {
    let unreadable = |setting, path: &Path| {
        let path = path.to_owned();
        move |source| CertificateError::Unreadable {
            setting,
            path,
            source,
        }
    };
    let malformed = |setting, path: &Path, expected| CertificateError::Malformed {
        setting,
        path: path.to_owned(),
        expected,
    };
    let setting = "http.tls_cert_file";
    let bytes = disk
        .read_small(chain, FILE_BYTES_MAX)
        .map_err(unreadable(setting, chain))?;
    let certificates: Result<Vec<_>, _> = CertificateDer::pem_slice_iter(&bytes).collect();
    let certificates = certificates
        .ok()
        .filter(|found| !found.is_empty())
        .ok_or_else(|| malformed(setting, chain, "certificate"))?;
    let setting = "http.tls_key_file";
    let bytes = disk
        .read_secret(key, FILE_BYTES_MAX)
        .map_err(unreadable(setting, key))?;
    let secret = PrivateKeyDer::from_pem_slice(&bytes)
        .ok()
        .ok_or_else(|| malformed(setting, key, "private key"))?;
    CertifiedKey::from_der(certificates, secret, provider).map_err(Into::into)
}

/// Does the TLS handshake with each client.
#[derive(Clone)]
pub(super) struct HttpsHandshake {
    acceptor: TlsAcceptor,
    routes: ServedRoutes,
    turns: Arc<Semaphore>,
}

impl ConnectionFilter for HttpsHandshake {
    async fn receive(self, stream: ByteStream) -> Option<TakenConnection> {
        let turn = self.turns.acquire().await.ok()?;
        let shaken = timeout(HANDSHAKE_MAX, self.acceptor.accept(stream)).await;
        drop(turn);
        match shaken {
            Ok(Ok(stream)) => Some(TakenConnection {
                stream: ByteStream::new(stream),
                routes: self.routes,
                leave: Box::pin(pending()),
            }),
            Ok(Err(error)) => {
                tracing::debug!(%error, "connection refused: no TLS");
                None
            }
            Err(_elapsed) => None,
        }
    }
}

//! TLS on the listeners for clients and operators: one certificate for both, read from its files at
//! the start, every few seconds, and at each SIGHUP.
//!
//! Clients show no certificate. Their access keys decide their rights.

use crate::serve::certificate_expiry::expiry_s;
use crate::settings::Settings;
use axum::Router;
use node_transport::accept::{ConnectionFilter, TakenConnection};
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

/// The longest file that is read, in bytes: a chain has a few kilobytes.
const FILE_BYTES_MAX: u64 = 1 << 20;
/// The most handshakes at once on a listener: each takes a millisecond of a processor. Others wait.
const HANDSHAKES_MAX: usize = 64;
/// How long a handshake may take, without the wait for its turn.
const HANDSHAKE_MAX: Duration = Duration::from_secs(10);

/// Why the certificate cannot be used. Each message names the setting.
#[derive(Debug, thiserror::Error)]
pub enum CertificateError {
    /// A file cannot be read. Correct the path, or who may read it.
    #[error("{setting}: cannot read {}", .path.display())]
    Unreadable {
        /// The setting.
        setting: &'static str,
        /// Its value.
        path: PathBuf,
        /// The error of the system.
        #[source]
        source: io::Error,
    },
    /// A file does not hold what it should, in PEM.
    #[error("{setting}: there is no {expected} in PEM in {}", .path.display())]
    Malformed {
        /// The setting.
        setting: &'static str,
        /// Its value.
        path: PathBuf,
        /// What it should hold.
        expected: &'static str,
    },
    /// The key is not that of the certificate, or of a kind that is not known.
    #[error("http.tls_key_file: the key does not match the certificate")]
    Mismatch(#[from] rustls::Error),
}

/// The certificate of a node for its clients. Clones share it.
#[derive(Clone, Debug)]
pub(crate) struct HttpsCertificate {
    disk: Arc<dyn Disk>,
    chain: PathBuf,
    key: PathBuf,
    current: Arc<CurrentKey>,
    provider: Arc<CryptoProvider>,
    config: Arc<ServerConfig>,
}

/// What new connections are shown.
#[derive(Debug)]
struct CurrentKey(RwLock<Arc<CertifiedKey>>);

impl ResolvesServerCert for CurrentKey {
    fn resolve(&self, _: ClientHello<'_>) -> Option<Arc<CertifiedKey>> {
        let current = self.0.read().unwrap_or_else(PoisonError::into_inner);
        Some(Arc::clone(&current))
    }
}

impl HttpsCertificate {
    /// That of the settings, if they name one.
    ///
    /// # Errors
    ///
    /// [`CertificateError`].
    pub(crate) fn of(
        settings: &Settings,
        disk: &Arc<dyn Disk>,
    ) -> Result<Option<Self>, CertificateError> {
        // Loaded settings have both or neither.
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

    /// Reads the files again. Open connections go on; new ones are shown what is there now.
    ///
    /// # Errors
    ///
    /// [`CertificateError`]; then nothing has changed.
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

    /// When the first certificate of the chain in use expires, in seconds since the Unix epoch.
    pub(super) fn expiry_s(&self) -> Option<i64> {
        let current = self
            .current
            .0
            .read()
            .unwrap_or_else(PoisonError::into_inner);
        current.cert.iter().filter_map(|one| expiry_s(one)).min()
    }

    /// Serves `router` to those who speak TLS.
    pub(super) fn serve(&self, router: Router) -> HttpsHandshake {
        HttpsHandshake {
            acceptor: TlsAcceptor::from(Arc::clone(&self.config)),
            router,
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
    router: Router,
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
                router: self.router,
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

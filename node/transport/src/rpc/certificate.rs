//! The certificates with which nodes authenticate each other, using mutual TLS 1.3.
//!
//! Only the certificate's public key and the peer's handshake signature are checked. Names, dates
//! and the certificate's own signature are ignored. There is no certificate authority: the control
//! state maps keys to nodes. So nothing expires, and a new certificate is generated on every start.
//! Session resumption is disabled, since a resumed session presents no key.

use crate::identity::NodeSecret;
use crate::rpc::member_keys::MemberKeys;
use cluster::{NodeId, NodeKey};
use host::clock::NodeClock;
use rustls::client::Resumption;
use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::crypto::{CryptoProvider, WebPkiSupportedAlgorithms, ring, verify_tls13_signature};
use rustls::pki_types::{CertificateDer, PrivateKeyDer, PrivatePkcs8KeyDer, ServerName, UnixTime};
use rustls::server::danger::{ClientCertVerified, ClientCertVerifier};
use rustls::server::{NoServerSessionStorage, ParsedCertificate};
use rustls::time_provider::TimeProvider;
use rustls::version::TLS13;
use rustls::{
    ClientConfig, DigitallySignedStruct, DistinguishedName, ServerConfig, SignatureScheme,
};
use std::sync::{Arc, OnceLock};
use std::time::Duration;
use tokio::sync::watch;

/// The ALPN protocol that both sides announce.
const HTTP_2: &[u8] = b"h2";
/// The bytes before an Ed25519 key in an X.509 certificate (RFC 8410).
const ED25519_KEY: [u8; 12] = [
    0x30, 0x2a, 0x30, 0x05, 0x06, 0x03, 0x2b, 0x65, 0x70, 0x03, 0x21, 0x00,
];

/// A node's certificate, and the TLS settings that use it.
#[derive(Debug)]
pub struct NodeCertificate {
    server: Arc<ServerConfig>,
    client: ClientConfig,
    algorithms: WebPkiSupportedAlgorithms,
}

/// Why the node's certificate could not be created. This indicates a bug in a library; report it.
#[derive(Debug, thiserror::Error)]
pub enum NoCertificate {
    /// Generating a certificate from the node's key failed.
    #[error("cannot create a certificate from the key")]
    Make(#[from] rcgen::Error),
    /// TLS does not accept the certificate.
    #[error("TLS rejects the certificate")]
    Use(#[from] rustls::Error),
}

/// Why a peer's certificate is rejected.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub(super) enum UnfitCertificate {
    /// The peer presented a certificate chain instead of a single certificate.
    #[error("more than one certificate")]
    Chain,
    /// The certificate's key is not an Ed25519 key.
    #[error("no Ed25519 key in the certificate")]
    Kind,
    /// The key belongs to a different node from the one that was called.
    #[error("called node {wanted}, but the peer presented the key of node {theirs}")]
    Node {
        /// The node that was called.
        wanted: NodeId,
        /// The node that responded.
        theirs: NodeId,
    },
}

impl NodeCertificate {
    /// Generates a node's certificate from its key.
    ///
    /// # Errors
    ///
    /// [`NoCertificate`] if the certificate cannot be generated, or the TLS library rejects it.
    pub fn of(identity: &NodeSecret, clock: &Arc<dyn NodeClock>) -> Result<Self, NoCertificate> {
        let provider = Arc::new(ring::default_provider());
        let algorithms = provider.signature_verification_algorithms;
        let key = PrivatePkcs8KeyDer::from(identity.pkcs8());
        let pair = rcgen::KeyPair::from_pkcs8_der_and_sign_algo(&key, &rcgen::PKCS_ED25519)?;
        let mut parameters = rcgen::CertificateParams::default();
        parameters.distinguished_name = rcgen::DistinguishedName::new();
        parameters
            .distinguished_name
            .push(rcgen::DnType::CommonName, identity.name());
        let chain = vec![parameters.self_signed(&pair)?.der().clone()];
        let server = server(
            &provider,
            algorithms,
            clock,
            chain.clone(),
            key.clone_key().into(),
        )?;
        let client = client(provider, algorithms, clock, chain, key.into())?;
        Ok(Self {
            server: Arc::new(server),
            client,
            algorithms,
        })
    }

    /// Returns the TLS configuration for incoming connections. It accepts any caller that presents
    /// a node key.
    pub(super) fn server(&self) -> Arc<ServerConfig> {
        Arc::clone(&self.server)
    }

    /// Returns the TLS configuration for calling node `to`, or any node if `to` is `None`. The key
    /// that the peer presents is recorded in `shown`.
    pub(super) fn client(
        &self,
        to: Option<NodeId>,
        member_keys: watch::Receiver<Arc<MemberKeys>>,
        shown: ShownKey,
    ) -> Arc<ClientConfig> {
        let verifier = CalleeVerifier {
            to,
            member_keys,
            shown,
            algorithms: self.algorithms,
        };
        let mut config = self.client.clone();
        config
            .dangerous()
            .set_certificate_verifier(Arc::new(verifier));
        Arc::new(config)
    }
}

/// The key that a peer presented in the TLS handshake. Clones share it.
#[derive(Clone, Debug, Default)]
pub(super) struct ShownKey(Arc<OnceLock<NodeKey>>);

impl ShownKey {
    /// Returns the peer's key, or `None` if there has been no TLS handshake.
    pub(super) fn key(&self) -> Option<NodeKey> {
        self.0.get().copied()
    }
}

/// Extracts the Ed25519 key from a certificate. Rejects certificate chains and other key types.
pub(super) fn key_of(
    certificate: &CertificateDer<'_>,
    others: &[CertificateDer<'_>],
) -> Result<NodeKey, rustls::Error> {
    if !others.is_empty() {
        return Err(unfit(UnfitCertificate::Chain));
    }
    let key = ParsedCertificate::try_from(certificate)?.subject_public_key_info();
    let key = key
        .strip_prefix(ED25519_KEY.as_slice())
        .and_then(|key| key.try_into().ok());
    key.map(NodeKey)
        .ok_or_else(|| unfit(UnfitCertificate::Kind))
}

/// Wraps the reason as a general TLS error, because rustls would not display its message inside a
/// certificate error.
fn unfit(why: UnfitCertificate) -> rustls::Error {
    rustls::Error::General(why.to_string())
}

fn server(
    provider: &Arc<CryptoProvider>,
    algorithms: WebPkiSupportedAlgorithms,
    clock: &Arc<dyn NodeClock>,
    chain: Vec<CertificateDer<'static>>,
    key: PrivateKeyDer<'static>,
) -> Result<ServerConfig, rustls::Error> {
    let config = ServerConfig::builder_with_details(Arc::clone(provider), now(clock));
    let config = config
        .with_protocol_versions(&[&TLS13])?
        .with_client_cert_verifier(Arc::new(CallerVerifier { algorithms }));
    let mut config = config.with_single_cert(chain, key)?;
    config.alpn_protocols = vec![HTTP_2.to_vec()];
    config.send_tls13_tickets = 0;
    config.session_storage = Arc::new(NoServerSessionStorage {});
    Ok(config)
}

/// Builds the base TLS configuration for outgoing calls. [`NodeCertificate::client`] adds the check
/// for a specific peer.
fn client(
    provider: Arc<CryptoProvider>,
    algorithms: WebPkiSupportedAlgorithms,
    clock: &Arc<dyn NodeClock>,
    chain: Vec<CertificateDer<'static>>,
    key: PrivateKeyDer<'static>,
) -> Result<ClientConfig, rustls::Error> {
    let (_, member_keys) = watch::channel(Arc::default());
    let nobody = CalleeVerifier {
        to: None,
        member_keys,
        shown: ShownKey::default(),
        algorithms,
    };
    let config = ClientConfig::builder_with_details(provider, now(clock))
        .with_protocol_versions(&[&TLS13])?;
    let config = config
        .dangerous()
        .with_custom_certificate_verifier(Arc::new(nobody));
    let mut config = config.with_client_auth_cert(chain, key)?;
    config.alpn_protocols = vec![HTTP_2.to_vec()];
    config.enable_sni = false;
    config.resumption = Resumption::disabled();
    Ok(config)
}

/// The node's clock, for TLS.
#[derive(Debug)]
struct TlsClock(Arc<dyn NodeClock>);

impl TimeProvider for TlsClock {
    fn current_time(&self) -> Option<UnixTime> {
        Some(UnixTime::since_unix_epoch(Duration::from_millis(
            self.0.wall_ms(),
        )))
    }
}

fn now(clock: &Arc<dyn NodeClock>) -> Arc<dyn TimeProvider> {
    Arc::new(TlsClock(Arc::clone(clock)))
}

/// Verifies a caller's certificate. Any node key is accepted, since non-members may send greetings;
/// each call is authorised separately.
#[derive(Debug)]
struct CallerVerifier {
    algorithms: WebPkiSupportedAlgorithms,
}

impl ClientCertVerifier for CallerVerifier {
    fn root_hint_subjects(&self) -> &[DistinguishedName] {
        &[]
    }

    fn verify_client_cert(
        &self,
        certificate: &CertificateDer<'_>,
        others: &[CertificateDer<'_>],
        _now: UnixTime,
    ) -> Result<ClientCertVerified, rustls::Error> {
        key_of(certificate, others).map(|_| ClientCertVerified::assertion())
    }

    fn verify_tls12_signature(
        &self,
        _message: &[u8],
        _certificate: &CertificateDer<'_>,
        _signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, rustls::Error> {
        Err(too_old())
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, rustls::Error> {
        verify_tls13_signature(message, certificate, signature, &self.algorithms)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        vec![SignatureScheme::ED25519]
    }
}

/// Verifies that a server's certificate belongs to the node being called.
#[derive(Debug)]
struct CalleeVerifier {
    to: Option<NodeId>,
    member_keys: watch::Receiver<Arc<MemberKeys>>,
    shown: ShownKey,
    algorithms: WebPkiSupportedAlgorithms,
}

impl ServerCertVerifier for CalleeVerifier {
    fn verify_server_cert(
        &self,
        certificate: &CertificateDer<'_>,
        others: &[CertificateDer<'_>],
        _name: &ServerName<'_>,
        _stapled: &[u8],
        _now: UnixTime,
    ) -> Result<ServerCertVerified, rustls::Error> {
        let key = key_of(certificate, others)?;
        if let Some(wanted) = self.to
            && !self.member_keys.borrow().may_be(wanted, key)
        {
            return Err(unfit(UnfitCertificate::Node {
                wanted,
                theirs: key.node(),
            }));
        }
        let shown = *self.shown.0.get_or_init(|| key);
        // A node must present the same key when the client reconnects. Connections for a single
        // call never reconnect.
        if shown == key {
            Ok(ServerCertVerified::assertion())
        } else {
            Err(unfit(UnfitCertificate::Node {
                wanted: shown.node(),
                theirs: key.node(),
            }))
        }
    }

    fn verify_tls12_signature(
        &self,
        _message: &[u8],
        _certificate: &CertificateDer<'_>,
        _signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, rustls::Error> {
        Err(too_old())
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, rustls::Error> {
        verify_tls13_signature(message, certificate, signature, &self.algorithms)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        vec![SignatureScheme::ED25519]
    }
}

fn too_old() -> rustls::Error {
    rustls::Error::General("only TLS 1.3 is supported".to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;
    use host::clock::SystemClock;
    use std::path::Path;
    use storage::disk::MemoryDisk;

    fn of(
        parameters: &rcgen::CertificateParams,
        algorithm: &'static rcgen::SignatureAlgorithm,
    ) -> CertificateDer<'static> {
        let pair = rcgen::KeyPair::generate_for(algorithm).unwrap();
        parameters.self_signed(&pair).unwrap().der().clone()
    }

    /// Returns a test node's key and its certificate.
    fn node() -> (NodeKey, CertificateDer<'static>) {
        let data = Path::new("/data");
        let identity =
            NodeSecret::load_or_create(&MemoryDisk::new(), data, &data.join("wal"), [5; 32])
                .unwrap();
        let clock: Arc<dyn NodeClock> = Arc::new(SystemClock::start());
        let certificate = NodeCertificate::of(&identity, &clock).unwrap();
        let certificate_of_node = certificate
            .client
            .client_auth_cert_resolver
            .resolve(&[], &[SignatureScheme::ED25519])
            .unwrap();
        (identity.node_key(), certificate_of_node.cert[0].clone())
    }

    #[test]
    fn certificate_shows_the_key_of_its_node() {
        let (key, certificate_of_node) = node();
        assert_eq!(key_of(&certificate_of_node, &[]), Ok(key));
    }

    #[test]
    fn only_a_single_certificate_with_an_ed25519_key_is_accepted() {
        let parameters = rcgen::CertificateParams::default();
        let first = of(&parameters, &rcgen::PKCS_ED25519);
        let second = of(&parameters, &rcgen::PKCS_ED25519);
        let refused =
            |certificate, others: &[_]| key_of(certificate, others).unwrap_err().to_string();
        assert!(refused(&first, &[second]).contains("more than one certificate"));
        let other_kind = of(&parameters, &rcgen::PKCS_ECDSA_P256_SHA256);
        assert!(refused(&other_kind, &[]).contains("no Ed25519 key"));
        assert!(key_of(&CertificateDer::from(vec![0x30, 0]), &[]).is_err());
    }

    #[test]
    fn dates_and_names_in_a_certificate_are_ignored() {
        let mut parameters =
            rcgen::CertificateParams::new(["elsewhere.example".to_owned()]).unwrap();
        parameters.not_after = rcgen::date_time_ymd(1999, 12, 31);
        let expired = of(&parameters, &rcgen::PKCS_ED25519);
        let key = key_of(&expired, &[]).unwrap();
        assert!(
            callee(Some(key.node()), MemberKeys::Nobody)
                .judge(&expired)
                .is_ok()
        );
    }

    fn callee(to: Option<NodeId>, member_keys: MemberKeys) -> CalleeVerifier {
        let (_, member_keys) = watch::channel(Arc::new(member_keys));
        CalleeVerifier {
            to,
            member_keys,
            shown: ShownKey::default(),
            algorithms: ring::default_provider().signature_verification_algorithms,
        }
    }

    impl CalleeVerifier {
        fn judge(&self, certificate: &CertificateDer<'_>) -> Result<(), rustls::Error> {
            let name = ServerName::from(std::net::IpAddr::from([127, 0, 0, 1]));
            self.verify_server_cert(
                certificate,
                &[],
                &name,
                &[],
                UnixTime::since_unix_epoch(Duration::ZERO),
            )
            .map(drop)
        }
    }

    #[test]
    fn called_node_must_show_its_own_key_and_keep_it() {
        let (key, certificate_of_node) = node();
        let mut same_id = key;
        same_id.0[31] ^= 1;
        let known_as = |key| {
            MemberKeys::Members(
                [(key, NodeKey::node(&key))]
                    .map(|(key, node)| (node, key))
                    .into(),
            )
        };
        for (to, member_keys, taken) in [
            (None, MemberKeys::Nobody, true),
            (Some(key.node()), MemberKeys::Nobody, true),
            (Some(key.node()), known_as(key), true),
            (Some(key.node()), known_as(same_id), false),
            (Some(NodeId(1)), MemberKeys::Nobody, false),
        ] {
            let callee = callee(to, member_keys);
            assert_eq!(
                callee.judge(&certificate_of_node).is_ok(),
                taken,
                "{callee:?}"
            );
            assert_eq!(callee.shown.key(), taken.then_some(key));
        }
        let callee = callee(None, MemberKeys::Nobody);
        callee.judge(&certificate_of_node).unwrap();
        assert!(
            callee
                .judge(&of(
                    &rcgen::CertificateParams::default(),
                    &rcgen::PKCS_ED25519
                ))
                .is_err()
        );
    }
}

//! Secrets and certificate authorities that a platform mounts as files.

use super::OutsideError;
use crate::text_input::without_mark;
use rustls::pki_types::CertificateDer;
use rustls::pki_types::pem::PemObject as _;
use std::fs::File;
use std::io::{self, Read as _};
use std::path::Path;

/// Maximum size of a secret; enough for a token that lists hundreds of groups.
const SECRET_BYTES_MAX: u64 = 64 << 10;
/// Maximum size of a CA bundle; twenty times that of a Linux distribution.
const BUNDLE_BYTES_MAX: u64 = 4 << 20;

/// Reads a secret from a file, stripping any byte order mark and surrounding whitespace.
///
/// # Errors
///
/// Fails if the file cannot be read, is too long or is not UTF-8.
pub fn read_secret(path: &Path) -> io::Result<String> {
    read_trimmed(path, SECRET_BYTES_MAX)
}

/// A set of CA certificates, empty by default.
#[derive(Clone, Debug, Default)]
pub struct AuthorityBundle(Vec<CertificateDer<'static>>);

impl AuthorityBundle {
    /// Reads the PEM file at `path`, or returns an empty bundle for `None`. `name` is the variable
    /// or flag to mention in errors.
    ///
    /// # Errors
    ///
    /// [`OutsideError::Authorities`] if the file is unreadable or malformed, or has no certificate.
    pub fn read(name: &str, path: Option<&Path>) -> Result<Self, OutsideError> {
        let Some(path) = path else {
            return Ok(Self::default());
        };
        let bundle = read_trimmed(path, BUNDLE_BYTES_MAX).and_then(|text| Self::parse(&text));
        bundle.map_err(|source| OutsideError::Authorities {
            name: name.to_owned(),
            path: path.to_owned(),
            source,
        })
    }

    /// Iterates over the DER-encoded certificates.
    pub fn iter(&self) -> impl Iterator<Item = &[u8]> {
        self.0.iter().map(|certificate| &**certificate)
    }

    /// Converts the certificates for `reqwest`.
    ///
    /// # Errors
    ///
    /// [`OutsideError::Client`] if `reqwest` rejects a certificate.
    pub fn certificates(&self) -> Result<Vec<reqwest::Certificate>, OutsideError> {
        let convert = |der| reqwest::Certificate::from_der(der).map_err(OutsideError::Client);
        self.iter().map(convert).collect()
    }

    fn parse(text: &str) -> io::Result<Self> {
        let all: Result<Vec<_>, _> = CertificateDer::pem_slice_iter(text.as_bytes()).collect();
        let all = all.map_err(io::Error::other)?;
        if all.is_empty() {
            return Err(io::Error::other("the file contains no PEM certificate"));
        }
        Ok(Self(all))
    }
}

fn read_trimmed(path: &Path, bytes_max: u64) -> io::Result<String> {
    let mut bytes = Vec::new();
    let mut file = File::open(path)?.take(bytes_max + 1);
    file.read_to_end(&mut bytes)?;
    if file.limit() == 0 {
        return Err(io::Error::other(format!(
            "the file has more than {bytes_max} bytes"
        )));
    }
    let text = std::str::from_utf8(without_mark(&bytes)?).map_err(io::Error::other)?;
    Ok(text.trim().to_owned())
}

#[test]
fn a_secret_is_trimmed_and_limited_and_is_no_bundle() {
    let file = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(&file, "\u{feff}secret\r\n").unwrap();
    assert_eq!(read_secret(file.path()).unwrap(), "secret");
    let error = AuthorityBundle::read("--ca", Some(file.path())).unwrap_err();
    assert!(crate::chain(&error).ends_with("the file contains no PEM certificate"));
    let endless = read_secret(Path::new("/dev/zero")).unwrap_err();
    assert_eq!(endless.to_string(), "the file has more than 65536 bytes");
}

//! Secrets and certificate authorities that a platform mounts as files.

use super::OutsideError;
use crate::text_input::without_mark;
use rustls::pki_types::CertificateDer;
use rustls::pki_types::pem::PemObject as _;
use std::fs::File;
use std::io::{self, Read as _};
use std::path::Path;

/// The longest secret: a token with hundreds of groups fits.
const SECRET_BYTES_MAX: u64 = 64 << 10;
/// The longest bundle: twenty times that of a Linux distribution.
const BUNDLE_BYTES_MAX: u64 = 4 << 20;

/// The secret in a file, without a byte order mark and the white space around it.
///
/// # Errors
///
/// Errors of the disk, and if the file is too long or not UTF-8.
pub fn read_secret(path: &Path) -> io::Result<String> {
    read_trimmed(path, SECRET_BYTES_MAX)
}

/// Certificate authorities. The default has none.
#[derive(Clone, Debug, Default)]
pub struct AuthorityBundle(Vec<CertificateDer<'static>>);

impl AuthorityBundle {
    /// Reads the PEM file that the variable or flag `name` gives, if it gives one.
    ///
    /// # Errors
    ///
    /// [`OutsideError::Authorities`], also for a file without a certificate.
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

    /// Each certificate, in DER.
    pub fn iter(&self) -> impl Iterator<Item = &[u8]> {
        self.0.iter().map(|certificate| &**certificate)
    }

    /// The certificates for the HTTP library.
    ///
    /// # Errors
    ///
    /// [`OutsideError::Client`].
    pub fn certificates(&self) -> Result<Vec<reqwest::Certificate>, OutsideError> {
        let convert = |der| reqwest::Certificate::from_der(der).map_err(OutsideError::Client);
        self.iter().map(convert).collect()
    }

    fn parse(text: &str) -> io::Result<Self> {
        let all: Result<Vec<_>, _> = CertificateDer::pem_slice_iter(text.as_bytes()).collect();
        let all = all.map_err(io::Error::other)?;
        if all.is_empty() {
            return Err(io::Error::other("it holds no certificate in PEM"));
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
            "it has more than {bytes_max} bytes"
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
    assert!(crate::chain(&error).ends_with("it holds no certificate in PEM"));
    let endless = read_secret(Path::new("/dev/zero")).unwrap_err();
    assert_eq!(endless.to_string(), "it has more than 65536 bytes");
}

//! A snapshot of the environment variables.

use super::{AuthorityBundle, OutsideError};
use std::collections::BTreeMap;
use std::ffi::OsStr;
use std::fmt;
use std::path::Path;

/// Environment variables with trimmed values. Trimming removes, for example, the newline that
/// `echo` leaves in a Kubernetes Secret. An empty variable counts as unset.
#[derive(Clone)]
pub struct OutsideVariables(BTreeMap<String, String>);

impl OutsideVariables {
    /// Reads the environment of this process.
    pub fn of_process() -> Self {
        Self::of(std::env::vars_os())
    }

    /// Builds an environment from names and values. Invalid UTF-8 is converted lossily.
    pub fn of<T: AsRef<OsStr>>(all: impl IntoIterator<Item = (T, T)>) -> Self {
        let text = |text: T| {
            let text = text.as_ref().to_string_lossy();
            text.trim_start_matches('\u{feff}').trim().to_owned()
        };
        let texts = all
            .into_iter()
            .map(|(name, value)| (text(name), text(value)));
        Self(texts.filter(|(_, value)| !value.is_empty()).collect())
    }

    /// Returns the value of a variable, or `None` if it is unset or empty.
    pub fn get(&self, name: &str) -> Option<&str> {
        self.0.get(name).map(String::as_str)
    }

    /// Iterates over names and values, sorted by name.
    pub fn iter(&self) -> impl Iterator<Item = (&str, &str)> {
        self.0.iter().map(|(name, value)| (&**name, &**value))
    }

    /// Reads the CA bundle whose path is in the variable `name`. The bundle is empty if the
    /// variable is unset.
    ///
    /// # Errors
    ///
    /// [`OutsideError::Authorities`] if the file is unreadable or malformed, or has no certificate.
    pub fn authorities(&self, name: &str) -> Result<AuthorityBundle, OutsideError> {
        AuthorityBundle::read(name, self.get(name).map(Path::new))
    }
}

impl fmt::Debug for OutsideVariables {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_set().entries(self.0.keys()).finish()
    }
}

#[test]
fn values_are_trimmed_and_never_shown() {
    use std::os::unix::ffi::OsStrExt as _;
    let variables = OutsideVariables::of([("A", "\u{feff} a b\r\n"), ("B", "\n")]);
    assert_eq!(variables.iter().collect::<Vec<_>>(), [("A", "a b")]);
    assert_eq!(format!("{variables:?}"), r#"{"A"}"#);
    let strange = OutsideVariables::of([(OsStr::new("A"), OsStr::from_bytes(b"\xff"))]);
    assert_eq!(strange.get("A"), Some("\u{fffd}"));
}

//! The environment as a value.

use super::{AuthorityBundle, OutsideError};
use std::collections::BTreeMap;
use std::ffi::OsStr;
use std::fmt;
use std::path::Path;

/// Variables without the white space around their values, such as the line end that `echo` leaves
/// in a Kubernetes Secret. An empty one is not set.
#[derive(Clone)]
pub struct OutsideVariables(BTreeMap<String, String>);

impl OutsideVariables {
    /// Those of this process.
    pub fn of_process() -> Self {
        Self::of(std::env::vars_os())
    }

    /// These names and values. Bytes that are not UTF-8 are replaced.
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

    /// The value of one.
    pub fn get(&self, name: &str) -> Option<&str> {
        self.0.get(name).map(String::as_str)
    }

    /// Names and values, in the order of the names.
    pub fn iter(&self) -> impl Iterator<Item = (&str, &str)> {
        self.0.iter().map(|(name, value)| (&**name, &**value))
    }

    /// The authorities in the file that a variable names; none if it is not set.
    ///
    /// # Errors
    ///
    /// [`OutsideError::Authorities`].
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

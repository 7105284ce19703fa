//! The secret with which a client authenticates.

use crate::ClientError;
use api_types::access::AccessToken;
use std::fmt;
use std::str::FromStr;

/// An access key, parsed from its text `sdb_…`. Its `Debug` form hides the secret.
#[derive(Clone)]
pub struct AccessKey {
    token: String,
    /// True for a machine token, which is valid only on the local node and never sent to others.
    pub(crate) is_local: bool,
}

impl AccessKey {
    /// Creates a machine token from a node's secret, for operators on that node's machine.
    pub fn of_machine(secret: [u8; 32]) -> Self {
        Self {
            token: AccessToken::Machine(secret).print(),
            is_local: true,
        }
    }

    /// The value of the header `Authorization`.
    pub fn header(&self) -> String {
        format!("Bearer {}", self.token)
    }
}

impl FromStr for AccessKey {
    type Err = ClientError;

    fn from_str(text: &str) -> Result<Self, ClientError> {
        let token = text.trim().to_owned();
        AccessToken::parse(&token).ok_or(ClientError::MalformedKey)?;
        Ok(Self {
            token,
            is_local: false,
        })
    }
}

impl fmt::Debug for AccessKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("AccessKey")
    }
}

//! The encoding of Raft's entries and messages: a version, then postcard. Decoding never skips
//! unknown data.

use serde::Serialize;
use serde::de::DeserializeOwned;

const VERSION: u8 = 1;

/// Why a Raft message or entry could not be decoded.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum WireError {
    /// The data was written by an unknown release. Upgrade this node.
    #[error("this release does not support encoding version {0}")]
    Version(u8),
    /// The data is truncated or malformed, or has trailing bytes.
    #[error("the data is damaged or of the wrong type")]
    Bytes,
}

pub(super) fn encode<T: Serialize>(value: &T) -> Vec<u8> {
    let encoded = postcard::to_extend(value, vec![VERSION]);
    #[expect(
        clippy::expect_used,
        reason = "only a type without a length up front can fail, and none is encoded"
    )]
    encoded.expect("a Raft message always has an encoding")
}

pub(super) fn decode<T: DeserializeOwned>(bytes: &[u8]) -> Result<T, WireError> {
    let (version, rest) = bytes.split_first().ok_or(WireError::Bytes)?;
    if *version != VERSION {
        return Err(WireError::Version(*version));
    }
    match postcard::take_from_bytes(rest) {
        Ok((value, [])) => Ok(value),
        Ok(_) | Err(_) => Err(WireError::Bytes),
    }
}

#[test]
fn incomplete_bytes_and_other_versions_are_refused() {
    assert_eq!(
        decode(&encode(&(7_u64, "seven".to_owned()))),
        Ok((7_u64, "seven".to_owned()))
    );
    assert_eq!(decode::<u64>(&[]), Err(WireError::Bytes));
    assert_eq!(decode::<u64>(&[2, 7]), Err(WireError::Version(2)));
    assert_eq!(decode::<u64>(&[1, 0x87]), Err(WireError::Bytes));
    assert_eq!(decode::<u64>(&[1, 7, 7]), Err(WireError::Bytes));
}

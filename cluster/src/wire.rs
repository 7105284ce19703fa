//! The encoding of everything that this crate stores or hands to a log: a version byte, then
//! postcard.
//!
//! Decoding refuses another version, trailing bytes, and any encoding but the canonical one. So two
//! values are equal exactly if their bytes are.

use serde::Serialize;
use serde::de::DeserializeOwned;

/// Why bytes cannot be decoded.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum WireError {
    /// A release that this node does not know wrote the bytes. Upgrade this node.
    #[error("version {0:?} is not supported by this release")]
    Version(Option<u8>),
    /// The encoding is truncated, has trailing bytes, or breaks a rule of its type.
    #[error("the data is damaged or of another type")]
    Bytes,
}

pub(crate) fn encode<T: Serialize>(version: u8, value: &T) -> Vec<u8> {
    let encoded = postcard::to_extend(value, vec![version]);
    #[expect(
        clippy::expect_used,
        reason = "only a type without a length up front can fail, and none is encoded"
    )]
    encoded.expect("a plain value always has an encoding")
}

pub(crate) fn decode<T: Serialize + DeserializeOwned>(
    version: u8,
    bytes: &[u8],
) -> Result<T, WireError> {
    let (found, rest) = bytes.split_first().ok_or(WireError::Version(None))?;
    if *found != version {
        return Err(WireError::Version(Some(*found)));
    }
    let value = postcard::from_bytes(rest).or(Err(WireError::Bytes))?;
    if encode(version, &value) == bytes {
        Ok(value)
    } else {
        Err(WireError::Bytes)
    }
}

#[test]
fn a_number_has_one_encoding() {
    assert_eq!(encode(1, &5_u64), [1, 5]);
    assert_eq!(decode::<u64>(1, &[1, 5]), Ok(5));
    for wrong in [&[1, 0x85, 0][..], &[1, 5, 0], &[1]] {
        assert_eq!(decode::<u64>(1, wrong), Err(WireError::Bytes), "{wrong:?}");
    }
    assert_eq!(decode::<u64>(1, &[2, 5]), Err(WireError::Version(Some(2))));
    assert_eq!(decode::<u64>(1, &[]), Err(WireError::Version(None)));
}

//! Client-side handling of write tokens.
//!
//! A token is a comma-separated list of `NAME.NUMBER` parts, where each number has 16 hex digits.
//! Joining tokens with commas therefore gives a valid token. If parts share a name, only the
//! largest number counts.

use std::collections::BTreeMap;
use std::fmt;

/// Maximum number of parts in a merged write token, so that proxies accept the header. The oldest
/// writes are dropped first.
const PARTS_MAX: usize = 128;
const NAME_BYTES_MAX: usize = 40;
const DIGITS: usize = 16;

/// Several write tokens merged into one that covers all their writes.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct JoinedTokens(BTreeMap<String, u64>);

/// The error for text that is not a valid write token.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("not a write token")]
pub struct MalformedToken;

impl JoinedTokens {
    /// Merges in a token. An empty string adds nothing.
    ///
    /// # Errors
    ///
    /// Returns [`MalformedToken`] if a part is invalid. The parts before it are still added.
    pub fn add(&mut self, token: &str) -> Result<(), MalformedToken> {
        for part in token.split(',').map(str::trim).filter(|it| !it.is_empty()) {
            let (name, number) = parse_part(part).ok_or(MalformedToken)?;
            match self.0.get_mut(name) {
                Some(known) => *known = number.max(*known),
                None => drop(self.0.insert(name.to_owned(), number)),
            }
            if self.0.len() > PARTS_MAX {
                let mut oldest = self.0.values().min().copied();
                self.0
                    .retain(|_, number| oldest.take_if(|it| it == number).is_none());
            }
        }
        Ok(())
    }

    /// Whether the token covers no writes.
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Iterates over the token's parts as `(name, number)`.
    pub fn parts(&self) -> impl Iterator<Item = (&str, u64)> {
        self.0.iter().map(|(name, number)| (name.as_str(), *number))
    }
}

impl fmt::Display for JoinedTokens {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for (place, (name, number)) in self.parts().enumerate() {
            let comma = if place > 0 { "," } else { "" };
            write!(f, "{comma}{name}.{number:016x}")?;
        }
        Ok(())
    }
}

fn parse_part(part: &str) -> Option<(&str, u64)> {
    let (name, digits) = part.split_once('.')?;
    let is_name = (1..=NAME_BYTES_MAX).contains(&name.len())
        && name
            .bytes()
            .all(|it| it.is_ascii_alphanumeric() || it == b'-');
    let number = u64::from_str_radix(digits, 16).ok()?;
    (is_name && digits.len() == DIGITS).then_some((name, number))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_largest_number_of_each_name_stays() {
        let mut tokens = JoinedTokens::default();
        tokens.add("b.0000000000000002,a.00000000000000ff").unwrap();
        tokens
            .add("a.0000000000000001, b.0000000000000003,")
            .unwrap();
        assert_eq!(tokens.to_string(), "a.00000000000000ff,b.0000000000000003");
        for malformed in ["null", "a.01", ".0000000000000001", "a\n.0000000000000001"] {
            assert_eq!(tokens.add(malformed), Err(MalformedToken), "{malformed}");
        }
    }

    #[test]
    fn of_too_many_parts_the_oldest_go() {
        let mut tokens = JoinedTokens::default();
        for number in (0..200).rev() {
            tokens.add(&format!("n{number}.{number:016x}")).unwrap();
        }
        assert_eq!(tokens.parts().count(), PARTS_MAX);
        assert_eq!(tokens.parts().map(|(_, number)| number).min(), Some(72));
    }
}

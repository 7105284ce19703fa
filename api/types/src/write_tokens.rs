//! Write tokens, as far as clients need to know them.
//!
//! A token is a list of parts, `NAME.NUMBER`, with commas between them and 16 hex digits in each
//! number. So tokens with commas between them are a token. Of parts with one name, only the largest
//! number counts.

use std::collections::BTreeMap;
use std::fmt;

/// The most parts that are kept, so that proxies take the header. Those of the oldest writes go.
const PARTS_MAX: usize = 128;
const NAME_BYTES_MAX: usize = 40;
const DIGITS: usize = 16;

/// One token for the writes of several.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct JoinedTokens(BTreeMap<String, u64>);

/// A text is not a write token.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("not a write token")]
pub struct MalformedToken;

impl JoinedTokens {
    /// Adds the writes of a token. An empty text has none.
    ///
    /// # Errors
    ///
    /// [`MalformedToken`]; the parts before the fault are added.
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

    /// Whether it stands for no write.
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// The names of its parts, each with its number.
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

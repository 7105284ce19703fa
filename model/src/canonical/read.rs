//! Parses canonical bytes whose keys, key order and value types are known in advance. Some
//! non-canonical input is accepted, so the caller must serialise the body again and compare.

use std::collections::BTreeSet;

/// A forward-only cursor over canonical bytes.
#[derive(Debug)]
pub(crate) struct CanonicalReader<'b> {
    rest: &'b [u8],
}

impl<'b> CanonicalReader<'b> {
    pub(crate) fn new(canonical: &'b [u8]) -> Self {
        Self { rest: canonical }
    }

    /// Consumes the next key and returns true if it is `key`, leaving the cursor at its value.
    fn key(&mut self, key: &str) -> bool {
        let member = format!("\"{key}\":");
        let rest = self
            .rest
            .strip_prefix(b"{")
            .or(self.rest.strip_prefix(b","));
        let value = rest.and_then(|rest| rest.strip_prefix(member.as_bytes()));
        self.rest = value.unwrap_or(self.rest);
        value.is_some()
    }

    /// Reads the required string member `key`, which must come next.
    pub(crate) fn string(&mut self, key: &str) -> Option<String> {
        self.key(key).then(|| self.text())?
    }

    /// Reads the optional string member `key`: `Some(None)` if absent, `None` if malformed.
    pub(crate) fn optional_string(&mut self, key: &str) -> Option<Option<String>> {
        if self.key(key) {
            self.text().map(Some)
        } else {
            Some(None)
        }
    }

    /// Reads the required member `key` as an array of strings.
    pub(crate) fn strings(&mut self, key: &str) -> Option<Vec<String>> {
        self.key(key).then(|| self.list(Self::text))?
    }

    /// Reads the optional string member `key` with `parse`: `Some(None)` if absent, `None` if
    /// malformed.
    pub(crate) fn optional<T>(
        &mut self,
        key: &str,
        parse: impl FnOnce(&str) -> Option<T>,
    ) -> Option<Option<T>> {
        match self.optional_string(key)? {
            Some(text) => parse(&text).map(Some),
            None => Some(None),
        }
    }

    /// Reads the array of strings `key` with `parse`. An absent member is an empty set.
    pub(crate) fn set<T: Ord>(
        &mut self,
        key: &str,
        parse: impl Fn(&str) -> Option<T>,
    ) -> Option<BTreeSet<T>> {
        let texts = self.strings(key).unwrap_or_default();
        texts.iter().map(|text| parse(text)).collect()
    }

    /// Reads the required member `key` as an array of string arrays.
    pub(crate) fn string_lists(&mut self, key: &str) -> Option<Vec<Vec<String>>> {
        self.key(key).then(|| self.list(|it| it.list(Self::text)))?
    }

    /// Reads the required member `key` as an unsigned integer.
    pub(crate) fn integer(&mut self, key: &str) -> Option<u64> {
        self.key(key).then(|| self.digits())?
    }

    /// Reads the required member `key` as an array of unsigned integers.
    pub(crate) fn integers(&mut self, key: &str) -> Option<Vec<u64>> {
        self.key(key).then(|| self.list(Self::digits))?
    }

    /// Reads the required member `key` as an array of numbers.
    pub(crate) fn numbers(&mut self, key: &str) -> Option<Vec<f64>> {
        self.key(key).then(|| self.list(Self::listed_number))?
    }

    fn listed_number(&mut self) -> Option<f64> {
        let end = self.rest.iter().position(|byte| b",]".contains(byte))?;
        let (number, rest) = self.rest.split_at(end);
        self.rest = rest;
        std::str::from_utf8(number).ok()?.parse().ok()
    }

    fn digits(&mut self) -> Option<u64> {
        let end = self.rest.iter().position(|byte| !byte.is_ascii_digit())?;
        let (digits, rest) = self.rest.split_at(end);
        self.rest = rest;
        std::str::from_utf8(digits).ok()?.parse().ok()
    }

    /// Reads a non-empty array, parsing each item with `element`.
    fn list<T>(&mut self, element: impl Fn(&mut Self) -> Option<T>) -> Option<Vec<T>> {
        self.rest = self.rest.strip_prefix(b"[")?;
        let mut elements = Vec::new();
        loop {
            elements.push(element(self)?);
            if let Some(rest) = self.rest.strip_prefix(b",") {
                self.rest = rest;
            } else {
                self.rest = self.rest.strip_prefix(b"]")?;
                return Some(elements);
            }
        }
    }

    fn text(&mut self) -> Option<String> {
        let mut rest = self.rest.strip_prefix(b"\"")?;
        let mut text = Vec::new();
        loop {
            let end = rest.iter().position(|byte| matches!(byte, b'"' | b'\\'))?;
            let (plain, tail) = rest.split_at(end);
            text.extend_from_slice(plain);
            rest = match tail {
                [b'"', behind @ ..] => {
                    self.rest = behind;
                    return String::from_utf8(text).ok();
                }
                [b'\\', b'u', b'0', b'0', high, low, behind @ ..] => {
                    let digits = [*high, *low];
                    let code = std::str::from_utf8(&digits).ok()?;
                    text.push(u8::from_str_radix(code, 16).ok().filter(u8::is_ascii)?);
                    behind
                }
                [b'\\', escaped, behind @ ..] => {
                    text.push(match escaped {
                        b'b' => 0x08,
                        b'f' => 0x0c,
                        b'n' => b'\n',
                        b'r' => b'\r',
                        b't' => b'\t',
                        b'"' | b'\\' => *escaped,
                        _ => return None,
                    });
                    behind
                }
                _ => return None,
            };
        }
    }
}

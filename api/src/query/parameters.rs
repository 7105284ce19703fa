//! Strict parsing of query strings: every parameter must be known, unique and well-formed.
//!
//! A query string is `name=value` pairs joined by `&`, in percent-encoded UTF-8, with `+` for a
//! space. Decoding is never lossy.

use super::clock::{self, NOW, ZONE};
use super::declared::{self, Parameter, TRUTH};
use crate::problem::RequestFault;
use dates::ReadDay;
use model::{InputRefusal, RefusalCode};
use std::borrow::Cow;

/// The decoded parameters of a request, in their original order.
#[derive(Debug, Default)]
pub(crate) struct QueryParameters(Vec<(String, String)>);

impl QueryParameters {
    /// Decodes a query string. Refuses duplicate parameters, and those not in `known`.
    pub(crate) fn parse(query: Option<&str>, known: &[&str]) -> Result<Self, RequestFault> {
        let mut parameters: Vec<(String, String)> = Vec::new();
        for pair in query
            .unwrap_or_default()
            .split('&')
            .filter(|pair| !pair.is_empty())
        {
            let (name, value) = pair.split_once('=').unwrap_or((pair, ""));
            let name = decoded(name).ok_or_else(|| {
                refuse(RefusalCode::MalformedJson, "query", "percent-encoded UTF-8")
            })?;
            if !known.contains(&&*name) && name != ZONE && name != NOW {
                let expected = format!("one of {}", known.join(", "));
                let shown: String = name.chars().filter(|c| !c.is_control()).take(64).collect();
                return Err(RequestFault::Parameter(InputRefusal::new(
                    RefusalCode::UnknownField,
                    shown,
                    expected,
                )));
            }
            let value = decoded(value).ok_or_else(|| {
                refuse(RefusalCode::MalformedJson, &name, "percent-encoded UTF-8")
            })?;
            if parameters.iter().any(|(earlier, _)| *earlier == name) {
                return Err(refuse(
                    RefusalCode::DuplicateKey,
                    &name,
                    "every parameter once",
                ));
            }
            parameters.push((name, value));
        }
        Ok(Self(parameters))
    }

    /// Decodes a query string leniently: accepts any name, and skips malformed parameters.
    pub(crate) fn parse_any(query: &str) -> Self {
        let pairs = query.split('&').filter_map(|pair| pair.split_once('='));
        let pairs = pairs.filter_map(|(name, value)| decoded(name).zip(decoded(value)));
        Self(pairs.collect())
    }

    /// Returns the decoded value of the query parameter `name`; `None` if it is absent.
    pub(crate) fn text(&self, name: impl AsRef<str>) -> Option<&str> {
        self.0
            .iter()
            .find(|(known, _)| known == name.as_ref())
            .map(|(_, value)| value.as_str())
    }

    /// Returns the subject that the request is about, if it names one.
    pub(crate) fn subject(&self) -> Option<&str> {
        self.text(declared::SUBJECT)
            .or_else(|| self.text(declared::CONTEXT))
    }

    /// Parses a declared parameter with `read`; `None` if it is absent.
    pub(crate) fn value<T>(
        &self,
        parameter: Parameter,
        read: impl FnOnce(&str) -> Option<T>,
    ) -> Result<Option<T>, RequestFault> {
        self.get(parameter.name, parameter.code, parameter.expected, read)
    }

    /// Parses a parameter with `read`; `None` if it is absent. An invalid value is refused with
    /// `code` and `expected`.
    pub(crate) fn get<T>(
        &self,
        name: &str,
        code: RefusalCode,
        expected: &'static str,
        read: impl FnOnce(&str) -> Option<T>,
    ) -> Result<Option<T>, RequestFault> {
        self.text(name)
            .map(|text| read(text).ok_or_else(|| refuse(code, name, expected)))
            .transpose()
    }

    /// Parses a time parameter by the user's clock. An ambiguous date is refused with an error that
    /// lists both readings.
    pub(crate) fn time<T>(
        &self,
        parameter: Parameter,
        read: impl FnOnce(&str) -> Option<T>,
    ) -> Result<Option<T>, RequestFault> {
        let Parameter { name, expected, .. } = parameter;
        let refused = |text: &str| {
            let expected = match dates::day(text, None) {
                Some(ReadDay::Either(one, other)) => {
                    Cow::Owned(format!("{expected}; it may be {one} or {other}"))
                }
                Some(ReadDay::Day(_)) | None => Cow::Borrowed(expected),
            };
            let refusal = InputRefusal::new(parameter.code, name, expected);
            RequestFault::Parameter(refusal)
        };
        let read = |text: String| read(&text).ok_or_else(|| refused(&text));
        clock::absolute(self, name)?.map(read).transpose()
    }

    /// Parses a boolean parameter, which defaults to `false`.
    pub(crate) fn is_wanted(&self, name: impl AsRef<str>) -> Result<bool, RequestFault> {
        let truth = |word: &str| word.parse().ok();
        let wanted = self.get(name.as_ref(), RefusalCode::UnknownValue, TRUTH, truth)?;
        Ok(wanted.unwrap_or(false))
    }

    /// Parses a parameter with a validating constructor, and names the parameter in any refusal.
    pub(crate) fn field<T>(
        &self,
        name: impl AsRef<str>,
        read: impl FnOnce(&str) -> Result<T, InputRefusal>,
    ) -> Result<Option<T>, RequestFault> {
        let name = name.as_ref();
        let located = |refusal: InputRefusal| {
            RequestFault::Parameter(InputRefusal {
                field: name.to_owned().into(),
                ..refusal
            })
        };
        self.text(name)
            .map(|text| read(text).map_err(located))
            .transpose()
    }

    /// Returns all parameters, sorted by name.
    pub(crate) fn sorted(&self) -> Vec<(&str, &str)> {
        let none: &[Parameter] = &[];
        self.sorted_without(none)
    }

    /// Returns all parameters except `names`, sorted so that their original order does not matter.
    pub(crate) fn sorted_without(&self, names: &[impl AsRef<str>]) -> Vec<(&str, &str)> {
        let is_kept = |name: &str| names.iter().all(|it| it.as_ref() != name);
        let kept = self.0.iter().filter(|(name, _)| is_kept(name));
        let mut pairs: Vec<_> = kept
            .map(|(name, value)| (name.as_str(), value.as_str()))
            .collect();
        pairs.sort_unstable();
        pairs
    }

    /// Returns a copy without the named parameters.
    pub(super) fn without(&self, names: &[&str]) -> Self {
        Self(
            self.0
                .iter()
                .filter(|(name, _)| !names.contains(&&**name))
                .cloned()
                .collect(),
        )
    }
}

/// Builds the error for an invalid parameter.
pub(crate) fn refuse(code: RefusalCode, name: &str, expected: &'static str) -> RequestFault {
    RequestFault::Parameter(InputRefusal::new(code, name.to_owned(), expected))
}

/// Undoes the percent-encoding; `None` for a broken escape or invalid UTF-8.
pub(super) fn decoded(text: &str) -> Option<String> {
    let mut bytes = text.bytes();
    let mut out = Vec::with_capacity(text.len());
    while let Some(byte) = bytes.next() {
        out.push(match byte {
            b'+' => b' ',
            b'%' => hex_digit(bytes.next()?)? << 4 | hex_digit(bytes.next()?)?,
            plain => plain,
        });
    }
    String::from_utf8(out).ok()
}

fn hex_digit(ascii: u8) -> Option<u8> {
    char::from(ascii)
        .to_digit(16)
        .and_then(|digit| u8::try_from(digit).ok())
}

#[test]
fn a_query_string_is_taken_strictly() {
    let parse = |query| QueryParameters::parse(Some(query), &["subject", "limit"]);
    let parameters = parse("subject=geo%3A%2F%2Fcountry%2FBO+x&&limit=").unwrap();
    assert_eq!(parameters.text("subject"), Some("geo://country/BO x"));
    assert_eq!(parameters.text("limit"), Some(""));
    assert_eq!(
        QueryParameters::parse(None, &[]).unwrap().text("subject"),
        None
    );
    for (query, code) in [
        ("subject=%ff", RefusalCode::MalformedJson),
        ("subject=%4", RefusalCode::MalformedJson),
        ("%zz=1", RefusalCode::MalformedJson),
        ("limit=1&limit=1", RefusalCode::DuplicateKey),
        ("Limit=1", RefusalCode::UnknownField),
    ] {
        assert!(
            matches!(parse(query), Err(RequestFault::Parameter(refusal)) if refusal.code == code),
            "{query}"
        );
    }
}

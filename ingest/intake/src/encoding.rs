//! Names and guesses the encodings of texts that are not in Unicode.

use chardetng::{EncodingDetector, Iso2022JpDetection, Utf8Detection};
use encoding_rs::{Encoding, UTF_8};
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use std::fmt;
use std::str::FromStr;

/// With fewer distinct words beyond ASCII, the encodings of Latin letters cannot be told apart.
const TELLING_WORDS_MIN: usize = 30;
/// A top-level domain for which the detector expects Windows-1252.
const WESTERN_DOMAIN: &[u8] = b"fr";

/// An encoding other than UTF-8 and UTF-16, such as Windows-1251 or Shift-JIS.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
pub struct LegacyEncoding(pub(crate) &'static Encoding);

impl LegacyEncoding {
    /// The likeliest encoding of a text that has `sample` in it.
    pub(crate) fn guess(sample: &[u8]) -> Self {
        let words = sample.split(|byte| byte.is_ascii() && !byte.is_ascii_alphabetic());
        let words = BTreeSet::from_iter(words.filter(|word| !word.is_ascii()));
        let domain = (words.len() < TELLING_WORDS_MIN).then_some(WESTERN_DOMAIN);
        let mut detector = EncodingDetector::new(Iso2022JpDetection::Deny);
        detector.feed(sample, false);
        Self(detector.guess(domain, Utf8Detection::Deny))
    }
}

impl FromStr for LegacyEncoding {
    type Err = &'static str;

    /// Takes the labels of the Encoding Standard, and the numbers of Windows' code pages.
    fn from_str(label: &str) -> Result<Self, Self::Err> {
        let label = match label.to_ascii_lowercase().as_str() {
            "cp874" => "windows-874",
            "cp932" => "shift_jis",
            "cp936" => "gbk",
            "cp949" => "euc-kr",
            "cp950" => "big5",
            "latin-1" => "latin1",
            _ => label,
        };
        match Encoding::for_label_no_replacement(label.as_bytes()) {
            Some(encoding) if encoding.output_encoding() != UTF_8 => Ok(Self(encoding)),
            Some(_) => Err("UTF-8 and UTF-16 are always recognised, and need not be named"),
            None => Err("expected an encoding like windows-1252, windows-1251 or shift_jis"),
        }
    }
}

impl TryFrom<String> for LegacyEncoding {
    type Error = &'static str;

    fn try_from(label: String) -> Result<Self, Self::Error> {
        label.parse()
    }
}

impl From<LegacyEncoding> for String {
    fn from(encoding: LegacyEncoding) -> Self {
        encoding.to_string()
    }
}

impl fmt::Display for LegacyEncoding {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.0.name())
    }
}

#[test]
fn short_tables_are_guessed_right() {
    for (label, text) in [
        ("cp932", "id,店名\n1,青空商店\n2,若葉工業\n3,白雪食品\n"),
        ("cp1251", "id,товар\n1,Лопата\n2,Грабли\n3,Ведро\n"),
        ("gbk", "编号,城市\n1,北京市\n2,上海市\n3,广州市\n"),
        ("cp1252", "item,price\ntea,£3\n"),
        ("cp1252", "name\nPeña\nSøren\nCrème brûlée\n"),
        ("cp1252", "place,°C,m²\nSão Tomé,31,€5\n"),
        ("cp1252", "name\nO’Brien – “Bob”\n"),
        ("cp1252", "Größe\nÄußere Straße\n"),
    ] {
        let encoding: LegacyEncoding = label.parse().unwrap();
        let (bytes, ..) = encoding.0.encode(text);
        assert_eq!(LegacyEncoding::guess(&bytes), encoding, "{text}");
    }
}

//! Names and guesses the encodings of texts that are not in Unicode.

use chardetng::{EncodingDetector, Iso2022JpDetection, Utf8Detection};
use encoding_rs::{Encoding, UTF_8, WINDOWS_1252};
use serde::{Deserialize, Serialize};
use std::fmt;
use std::str::FromStr;

/// A word in another script than Latin has at least this many bytes.
const FOREIGN_WORD_BYTES_MIN: usize = 4;
/// The no-break space, and the common signs of Windows-1252 like € and its dashes and quotes.
const WESTERN_SIGNS: &[u8] = b"\x80\x85\x91\x92\x93\x94\x95\x96\x97\xa0\xa3\xa7\xab\xb0\xb7\xbb";
/// A top-level domain for which the detector expects Windows-1252.
const WESTERN_DOMAIN: &[u8] = b"fr";

/// An encoding other than UTF-8 and UTF-16, such as Windows-1251 or Shift-JIS.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
pub struct LegacyEncoding(pub(crate) &'static Encoding);

/// The encoding in which a text is read, although nobody has named it.
#[derive(Clone, Copy, Debug)]
pub(crate) struct EncodingGuess {
    pub(crate) taken: LegacyEncoding,
    /// The detector's choice, where that has too little evidence to go before Windows-1252.
    other: Option<LegacyEncoding>,
}

impl EncodingGuess {
    /// Guesses the encoding of a text that has `sample` in it.
    ///
    /// Tables are no prose, and the detector takes names, codes and signs such as `µg` for words of
    /// other languages. So it decides only for texts that are plainly not in Latin letters, and
    /// never if the text `is_western` by an older rule.
    pub(crate) fn of(sample: &[u8], is_western: bool) -> Self {
        let mut detector = EncodingDetector::new(Iso2022JpDetection::Deny);
        detector.feed(sample, false);
        let detected = |domain| LegacyEncoding(detector.guess(domain, Utf8Detection::Deny));
        let taken = match !is_western && is_in_another_script(sample) {
            true => detected(Some(WESTERN_DOMAIN)),
            false => LegacyEncoding(WINDOWS_1252),
        };
        let other = Some(detected(None)).filter(|it| *it != taken);
        Self { taken, other }
    }

    /// Tells the user of the guess.
    pub(crate) fn note(self) -> String {
        let other = self
            .other
            .map_or_else(String::new, |it| format!(", but may be {it}"));
        format!(
            "it is not UTF-8, and is read as {}{other}; --encoding names another encoding",
            self.taken
        )
    }
}

/// Whether `head`, read as Windows-1252, has one of the column `names` that are not ASCII. Whoever
/// named the column has then read the file in that encoding.
pub(crate) fn has_western_name(head: &[u8], names: &[String]) -> bool {
    let head = crate::from_windows_1252(head);
    names.iter().filter(|name| !name.is_ascii()).any(|name| {
        // A name may be joined from several lines, with other spaces and a number.
        let mut words = name.split([' ', '(', ')']).filter(|word| !word.is_ascii());
        words.all(|word| head.contains(word))
    })
}

/// Whether most bytes beyond ASCII are in words that mostly consist of such bytes.
fn is_in_another_script(sample: &[u8]) -> bool {
    let beyond_ascii = |bytes: &[u8]| bytes.iter().filter(|it| !it.is_ascii()).count();
    // The second byte of a character in Shift-JIS, GBK or Big5 may be any from `@` on.
    let words = sample.split(|byte| *byte < b'@');
    let foreign = words.filter(|word| {
        word.len() >= FOREIGN_WORD_BYTES_MIN
            && 2 * beyond_ascii(word) >= word.len()
            && word.iter().any(|it| Some(it) != word.first())
            && !word
                .iter()
                .all(|it| it.is_ascii() || WESTERN_SIGNS.contains(it))
    });
    2 * foreign.map(beyond_ascii).sum::<usize>() > beyond_ascii(sample)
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
        (
            "cp932",
            "id,name\n1,カメラ\n2,テレビ\n3,パソコン\n4,プリンター\n",
        ),
        ("cp1252", "dose\n25 µg\n5µm\n"),
        ("cp1252", "price\n€€€\n££££\n§§\n"),
        ("cp1252", "price\n12\u{a0}€\u{a0}–\u{a0}15\u{a0}€\n"),
        ("cp1252", "déjà\ncréé\nÞórð\n"),
        ("gbk", "编号,城市\n1,北京市\n2,上海市\n3,广州市\n"),
        ("cp1252", "item,price\ntea,£3\n"),
        ("cp1252", "name\nPeña\nSøren\nCrème brûlée\n"),
        ("cp1252", "place,°C,m²\nSão Tomé,31,€5\n"),
        ("cp1252", "name\nO’Brien – “Bob”\n"),
        ("cp1252", "Größe\nÄußere Straße\n"),
    ] {
        let encoding: LegacyEncoding = label.parse().unwrap();
        let (bytes, ..) = encoding.0.encode(text);
        assert_eq!(EncodingGuess::of(&bytes, false).taken, encoding, "{text}");
    }
}

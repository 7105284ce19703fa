//! Splits text into words, ignoring capitals and accents.
//!
//! Chinese, Japanese, Thai and others write no spaces between words. There each two characters that
//! follow each other are a word.

use icu_normalizer::{ComposingNormalizerBorrowed, DecomposingNormalizerBorrowed};
use tantivy::tokenizer::{AsciiFoldingFilter, RemoveLongFilter, TextAnalyzer};
use tantivy::tokenizer::{Token, TokenStream, Tokenizer};
use unicode_segmentation::UnicodeSegmentation as _;

/// Under this name the index knows [`analyzer`].
pub(crate) const NAME: &str = "words";
/// Longer words are left out, in bytes: hashes and the like.
const BYTES_MAX: usize = 80;

/// Splits a text into words.
pub(crate) fn analyzer() -> TextAnalyzer {
    TextAnalyzer::builder(WordSplitter)
        .filter(RemoveLongFilter::limit(BYTES_MAX))
        .filter(AsciiFoldingFilter)
        .build()
}

/// The words of a text, each once, in their order.
pub(crate) fn words(text: &str) -> Vec<String> {
    let mut analyzer = analyzer();
    let mut stream = analyzer.token_stream(text);
    let mut words = Vec::new();
    while let Some(token) = stream.next() {
        if !words.contains(&token.text) {
            words.push(token.text.clone());
        }
    }
    words
}

#[derive(Clone, Debug)]
struct WordSplitter;

/// The words of one text.
struct WordStream {
    words: std::vec::IntoIter<String>,
    token: Token,
}

impl Tokenizer for WordSplitter {
    type TokenStream<'a> = WordStream;

    fn token_stream<'a>(&'a mut self, text: &'a str) -> WordStream {
        WordStream {
            words: split(text).into_iter(),
            token: Token::default(),
        }
    }
}

impl TokenStream for WordStream {
    fn advance(&mut self) -> bool {
        let Some(word) = self.words.next() else {
            return false;
        };
        self.token.text = word;
        self.token.position = self.token.position.wrapping_add(1);
        true
    }

    fn token(&self) -> &Token {
        &self.token
    }

    fn token_mut(&mut self) -> &mut Token {
        &mut self.token
    }
}

fn split(text: &str) -> Vec<String> {
    if text.is_ascii() {
        return text
            .split(|character: char| !character.is_ascii_alphanumeric())
            .filter(|word| !word.is_empty())
            .map(str::to_ascii_lowercase)
            .collect();
    }
    let mut words = Vec::new();
    let mut word = String::new();
    // The characters since the last space of a script that has none between words.
    let mut run: Vec<&str> = Vec::new();
    let text = folded(text);
    for piece in text.graphemes(true) {
        let first = piece.chars().next().filter(|first| first.is_alphanumeric());
        let is_unspaced = first.is_some_and(is_unspaced);
        if !is_unspaced {
            pair(&mut run, &mut words);
        }
        match first {
            Some(_) if !is_unspaced => {
                word.push_str(piece);
                continue;
            }
            Some(_) => run.push(piece),
            None => {}
        }
        words.extend(Some(std::mem::take(&mut word)).filter(|word| !word.is_empty()));
    }
    pair(&mut run, &mut words);
    words.extend(Some(word).filter(|word| !word.is_empty()));
    words
}

/// The text in small letters, without the accents of European scripts, and with wide and narrow
/// forms of a character as one.
fn folded(text: &str) -> String {
    let parts = DecomposingNormalizerBorrowed::new_nfkd().normalize(text);
    let is_accent = |character: &char| ('\u{300}'..='\u{36f}').contains(character);
    let plain: String = parts
        .chars()
        .filter(|character| !is_accent(character))
        .flat_map(char::to_lowercase)
        .collect();
    ComposingNormalizerBorrowed::new_nfc()
        .normalize(&plain)
        .into_owned()
}

/// Thai, Lao, Burmese, Khmer, Japanese and Chinese.
fn is_unspaced(character: char) -> bool {
    matches!(
        u32::from(character),
        0x0e00..=0x0eff
            | 0x1000..=0x109f
            | 0x1780..=0x17ff
            | 0x3040..=0x30ff
            | 0x3400..=0x4dbf
            | 0x4e00..=0x9fff
            | 0xf900..=0xfaff
            | 0x20000..=0x3ffff
    )
}

/// Makes words of a run: each two characters, or the only one.
fn pair(run: &mut Vec<&str>, words: &mut Vec<String>) {
    if let [only] = run.as_slice() {
        words.push((*only).to_owned());
    }
    words.extend(run.windows(2).map(<[&str]>::concat));
    run.clear();
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_word_is_the_same_however_it_is_written() {
        for (text, expected) in [
            ("geo://country/BO", "geo country bo"),
            ("Boiling_point, 373.15 K", "boiling point 373 15 k"),
            ("Málaga MALAGA Ma\u{301}laga", "malaga"),
            ("Straße Øresund Łódź", "strasse oresund lodz"),
            ("Ελλάδα ΕΛΛΑΔΑ", "ελλαδα"),
            ("Россия", "россия"),
            ("서울 한국", "서울 한국"),
            ("東京都", "東京 京都"),
            ("Tokyo（東京）", "tokyo 東京"),
            ("ﾄｳｷｮｳ", "トウ ウキ キョ ョウ"),
            ("水", "水"),
            ("हिन्दी भाषा", "हिन्दी भाषा"),
            ("", ""),
            ("—", ""),
        ] {
            assert_eq!(words(text).join(" "), expected, "{text}");
        }
    }
}

//! Splits text into words, ignoring case, accents and vowel marks.
//!
//! In scripts without spaces, such as Chinese, Japanese and Thai, each pair of adjacent characters
//! is a word. Signs are kept where they carry meaning, as in `c++` and `-40`. Tokens like `373.15`
//! and `ann@example.org` are indexed both whole and in parts.

use icu_normalizer::{ComposingNormalizerBorrowed, DecomposingNormalizerBorrowed};
use std::str::Lines;
use tantivy::tokenizer::{AsciiFoldingFilter, TextAnalyzer, Token, TokenStream, Tokenizer};
use unicode_segmentation::UnicodeSegmentation as _;

/// The name under which [`analyzer`] is registered with the index.
pub(crate) const NAME: &str = "words";
/// The longest word that is kept whole, in bytes. A hash of 512 bits fits.
const BYTES_MAX: usize = 160;
/// Number of leading bytes kept of an overlong word, followed by a hash of the whole word. Such
/// words are encoded data, and each byte would cost a node in the term dictionary.
const BEGINNING_BYTES: usize = 16;
/// Suffixes that count as part of a word, as in `c++`. Likewise, leading `SIGNS` are part of a
/// number.
pub(crate) const SUFFIXES: [&str; 4] = ["++", "+", "#", "-"];
pub(crate) const SIGNS: [char; 2] = ['-', '+'];
/// Characters that join the parts of a number, a version, a date or an address.
const JOINERS: [char; 4] = ['.', '-', '_', '@'];

/// Returns the analyser that splits the text of a claim into words.
pub(crate) fn analyzer() -> TextAnalyzer {
    analyzer_of(WordSplitter::new(true))
}

/// Splits the text of a search into words, in order.
pub(crate) fn words(text: &str) -> Vec<String> {
    tokens(analyzer_of(WordSplitter::new(false)), text)
}

/// Strips leading and trailing signs from a word.
pub(crate) fn unsigned(word: &str) -> &str {
    word.trim_start_matches(SIGNS)
        .trim_end_matches(['+', '#', '-'])
}

fn analyzer_of(splitter: WordSplitter) -> TextAnalyzer {
    TextAnalyzer::builder(splitter)
        .filter(AsciiFoldingFilter)
        .build()
}

fn tokens(mut analyzer: TextAnalyzer, text: &str) -> Vec<String> {
    let mut words = Vec::new();
    let mut stream = analyzer.token_stream(text);
    stream.process(&mut |token| words.push(token.text.clone()));
    words
}

/// The tokeniser. It reuses its buffers from one text to the next.
#[derive(Clone, Debug)]
struct WordSplitter {
    /// Whether the text is a claim rather than a search. In a claim, each Chinese character is also
    /// a word, so that a one-character search finds it.
    is_claim: bool,
    /// The words of the current text, one per line. Words never contain line breaks.
    words: String,
    token: Token,
}

/// The words of one text.
struct WordStream<'a> {
    words: Lines<'a>,
    token: &'a mut Token,
}

impl Tokenizer for WordSplitter {
    type TokenStream<'a> = WordStream<'a>;

    fn token_stream<'a>(&'a mut self, text: &'a str) -> WordStream<'a> {
        self.split(text);
        self.token.reset();
        WordStream {
            words: self.words.lines(),
            token: &mut self.token,
        }
    }
}

impl TokenStream for WordStream<'_> {
    fn advance(&mut self) -> bool {
        let Some(word) = self.words.next() else {
            return false;
        };
        let text = &mut self.token.text;
        word.clone_into(text);
        if word.len() > BYTES_MAX {
            let hash = blake3::hash(word.as_bytes()).to_hex();
            text.truncate(word.floor_char_boundary(BEGINNING_BYTES));
            text.extend(hash.chars().take(BEGINNING_BYTES / 2));
        }
        self.token.position = self.token.position.wrapping_add(1);
        true
    }

    fn token(&self) -> &Token {
        self.token
    }

    fn token_mut(&mut self) -> &mut Token {
        self.token
    }
}

impl WordSplitter {
    fn new(is_claim: bool) -> Self {
        Self {
            is_claim,
            words: String::new(),
            token: Token::default(),
        }
    }

    /// Splits `text` into the word buffer, replacing its contents.
    fn split(&mut self, text: &str) {
        let words = &mut self.words;
        words.clear();
        if text.is_ascii() {
            match text.bytes().all(|byte| byte.is_ascii_alphanumeric()) {
                true => words.push_str(text),
                false => split_spaced(text, words),
            }
            words.make_ascii_lowercase();
            return;
        }
        let text = folded(text);
        let pieces: Vec<_> = text.graphemes(true).collect();
        let is_unspaced = |piece: &&str| piece.starts_with(is_unspaced);
        for run in pieces.chunk_by(|one, next| is_unspaced(one) == is_unspaced(next)) {
            if !run.iter().all(is_unspaced) {
                split_spaced(&run.concat(), words);
                continue;
            }
            let is_word =
                |piece: &&&str| run.len() == 1 || self.is_claim && piece.starts_with(is_ideograph);
            for piece in run.iter().filter(is_word) {
                push_word(&[*piece], words);
            }
            run.windows(2).for_each(|pair| push_word(pair, words));
        }
    }
}

/// Joins `pieces` into one word and appends it to `words`.
fn push_word(pieces: &[&str], words: &mut String) {
    words.extend(pieces.iter().copied());
    words.push('\n');
}

fn split_spaced(text: &str, words: &mut String) {
    let is_kept = |letter| is_letter(letter) || JOINERS.contains(&letter) || "+#,".contains(letter);
    for chunk in text.split(|letter| !is_kept(letter)) {
        let chunk = chunk.trim_end_matches(['.', ',']);
        match is_grouped_number(chunk) {
            true => split_chunk(&chunk.replace(',', ""), words),
            false => chunk.split(',').for_each(|part| split_chunk(part, words)),
        }
    }
}

/// Whether a text is like `12,311,974` or `-1,200.5`.
fn is_grouped_number(text: &str) -> bool {
    let whole = unsigned(text).split('.').next().unwrap_or_default();
    let has_digits = |group: &str, least| {
        (least..=3).contains(&group.len()) && group.bytes().all(|byte| byte.is_ascii_digit())
    };
    whole.split_once(',').is_some_and(|(first, rest)| {
        has_digits(first, 1) && rest.split(',').all(|group| has_digits(group, 3))
    })
}

/// Adds the words of a text that has only letters, digits, signs and joiners.
fn split_chunk(chunk: &str, words: &mut String) {
    let rest = chunk.trim_start_matches(|letter| !is_letter(letter));
    let body = rest.trim_end_matches(|letter| !is_letter(letter));
    let (before, behind) = (chunk.strip_suffix(rest), rest.strip_prefix(body));
    let is_number = body.starts_with(|first: char| first.is_ascii_digit());
    let sign = before.filter(|sign| is_number && sign.len() == 1 && sign.starts_with(SIGNS));
    // A hyphen after a longer word marks an omission, not a suffix: `pre- and post-war`.
    let is_suffix = |suffix: &&str| SUFFIXES.contains(suffix) && (*suffix != "-" || body.len() < 3);
    let (sign, suffix) = (sign.unwrap_or(""), behind.filter(is_suffix).unwrap_or(""));
    let mut parts = body.split(|letter| !is_letter(letter)).peekable();
    let is_joined = parts.peek() != Some(&body);
    let is_whole = !is_joined
        || !suffix.is_empty()
        || body.contains(|letter: char| letter.is_ascii_digit() || letter == '@');
    if is_joined {
        for part in parts.filter(|part| !part.is_empty()) {
            push_word(&[part], words);
        }
    }
    if is_whole && !body.is_empty() {
        push_word(&[sign, body, suffix], words);
    }
}

/// Whether a character can be part of a word. Includes Indic viramas and the zero-width joiners of
/// Persian, which are not letters but occur inside words.
fn is_letter(letter: char) -> bool {
    if letter.is_ascii() {
        return letter.is_ascii_alphanumeric();
    }
    let is_indic_mark = ('\u{900}'..='\u{dff}').contains(&letter) && !"।॥".contains(letter);
    letter.is_alphanumeric() || is_indic_mark || matches!(letter, '\u{200c}' | '\u{200d}')
}

/// Lowercases text, strips accents and optional vowel marks, and unifies equivalent forms of a
/// character.
fn folded(text: &str) -> String {
    let parts = DecomposingNormalizerBorrowed::new_nfkd().normalize(text);
    let unify = |letter| match letter {
        'ς' => 'σ',
        '\u{2212}' => '-',
        other => other,
    };
    let plain = parts.chars().filter(|letter| !is_optional_mark(*letter));
    let plain: String = plain.flat_map(char::to_lowercase).map(unify).collect();
    ComposingNormalizerBorrowed::new_nfc()
        .normalize(&plain)
        .into_owned()
}

/// Whether a character is a mark that searches ignore: a European accent, a Hebrew point, or an
/// Arabic vowel or tatweel.
fn is_optional_mark(letter: char) -> bool {
    matches!(
        u32::from(letter),
        0x300..=0x36f
            | 0x591..=0x5bd
            | 0x5bf
            | 0x5c1..=0x5c2
            | 0x5c4..=0x5c5
            | 0x5c7
            | 0x610..=0x61a
            | 0x640
            | 0x64b..=0x65f
            | 0x670
    )
}

/// Whether a letter belongs to a script without spaces: Thai, Lao, Burmese, Khmer, Japanese or
/// Chinese.
pub(crate) fn is_unspaced(letter: char) -> bool {
    let is_of_script = matches!(
        u32::from(letter),
        0x0e00..=0x0eff | 0x1000..=0x109f | 0x1780..=0x17ff | 0x3040..=0x30ff
    );
    is_of_script && letter.is_alphanumeric() || is_ideograph(letter)
}

fn is_ideograph(letter: char) -> bool {
    matches!(
        u32::from(letter),
        0x3400..=0x4dbf | 0x4e00..=0x9fff | 0xf900..=0xfaff | 0x20000..=0x3ffff
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_word_is_the_same_however_it_is_written() {
        for (text, expected) in [
            ("geo://country/BO", "geo country bo"),
            ("Boiling_point, 373.15 K.", "boiling point 373 15 373.15 k"),
            ("Málaga MALAGA Ma\u{301}laga", "malaga malaga malaga"),
            ("Straße Øresund Łódź", "strasse oresund lodz"),
            ("οδός ΟΔΟΣ", "οδοσ οδοσ"),
            ("مُحَمَّد שָׁלוֹם", "محمد שלום"),
            ("서울 한국", "서울 한국"),
            ("東京都", "東京 京都"),
            ("Tokyo（東京）", "tokyo 東京"),
            ("ﾄｳｷｮｳ", "トウ ウキ キョ ョウ"),
            ("水", "水"),
            ("हिन्दी भाषा।", "हिन्दी भाषा"),
            ("C++, C#, A+ or AB-.", "c++ c# a+ or ab-"),
            ("pre- and post-war -- -x", "pre and post war x"),
            ("-40 \u{2212}40 3-4", "-40 -40 3 4 3-4"),
            ("12,311,974 or 1,2", "12311974 or 1 2"),
            ("<Ann@example.org>", "ann example org ann@example.org"),
            ("", ""),
            ("— 🙂 +", ""),
        ] {
            assert_eq!(words(text).join(" "), expected, "{text}");
        }
        assert_eq!(tokens(analyzer(), "喜欢猫").join(" "), "喜 欢 猫 喜欢 欢猫");
    }

    #[test]
    fn a_very_long_word_is_kept_short_and_differs_from_one_with_another_end() {
        let hash = "ab".repeat(64);
        assert_eq!(words(&hash), [hash.as_str()]);
        let [one, same, other] = ["X", "x.", "y"].map(|end| words(&format!("{hash}{hash}{end}")));
        assert_eq!((one[0].len(), &one), (24, &same));
        assert_ne!(one, other);
    }
}

//! Splits texts into words, and numbers the words.

use std::collections::BTreeMap;
use unicode_normalization::UnicodeNormalization as _;
use unicode_normalization::char::is_combining_mark;

/// Maximum characters of a text that are compared.
const CHARS_MAX: usize = 300;
/// Maximum words of a text that are compared.
pub(crate) const WORDS_MAX: usize = 48;
const ROMAN_NUMERALS: [&str; 9] = ["i", "ii", "iii", "iv", "v", "vi", "vii", "viii", "ix"];
const STOP_WORDS: [&str; 12] = [
    "the", "of", "and", "in", "for", "de", "du", "la", "le", "da", "der", "und",
];
/// Added to the number of texts when words are weighed, since few texts cannot show that a word is
/// common.
const UNSEEN_TEXTS: f32 = 4.0;
/// A word's weight is its rarity to this power, so that common words count for little.
const RARITY_POWER: f32 = 1.6;
/// The weight of a word that all texts have.
const WEIGHT_MIN: f32 = 0.01;

/// One occurrence of a word.
#[derive(Clone, Copy, Debug)]
pub(crate) struct TextWord {
    /// The word's index in the [`Vocabulary`].
    pub(crate) number: u32,
    /// How rare the word is in its column, from near 0 to 1.
    pub(crate) weight: f32,
    /// Whether a full stop follows the word, marking an abbreviation.
    pub(crate) is_shortened: bool,
    pub(crate) is_capitals: bool,
    pub(crate) has_digit: bool,
    pub(crate) is_stop_word: bool,
}

/// The distinct words of a table, in lower case and without accents.
#[derive(Debug, Default)]
pub(crate) struct Vocabulary {
    texts: Vec<Box<str>>,
    /// Maps the hash of each word to its index in `texts`.
    numbers: BTreeMap<u64, u32>,
}

impl Vocabulary {
    /// Splits a text into words. A text of signs alone, such as `$`, is one word.
    pub(crate) fn split(&mut self, text: &str) -> Box<[TextWord]> {
        let plain = text.nfkd().take(CHARS_MAX);
        let plain = plain.filter(|it| !is_combining_mark(*it) && !"'’ʻ".contains(*it));
        let plain = plain.map(without_stroke);
        let mut letters = plain.chain([' ']).peekable();
        let mut words = Vec::new();
        let mut word = String::new();
        while let Some(letter) = letters.next() {
            let last = word.chars().next_back();
            let is_within_number = letter == '.'
                && last.is_some_and(char::is_numeric)
                && letters.peek().is_some_and(|it| it.is_numeric());
            let belongs = letter.is_alphanumeric() || is_within_number;
            let begins_word = last.is_some_and(char::is_lowercase) && letter.is_uppercase();
            if last.is_some() && (begins_word || !belongs) {
                let is_last = letters.peek().is_none() && !words.is_empty();
                // The last word of `Gasherbrum II` is a number, unlike the first of `I Claudius`.
                let mut numerals = ROMAN_NUMERALS.iter().filter(|_| is_last);
                if let Some(place) = numerals.position(|it| it.eq_ignore_ascii_case(&word)) {
                    word = (place + 1).to_string();
                }
                words.push(self.word(&word, letter == '.'));
                word.clear();
            }
            word.extend(belongs.then_some(letter));
        }
        if words.is_empty() && !text.trim().is_empty() {
            let signs = String::from_iter(text.trim().chars().take(CHARS_MAX));
            words.push(self.word(&signs, false));
        }
        words.truncate(WORDS_MAX);
        words.into()
    }

    pub(crate) fn text(&self, word: &TextWord) -> &str {
        &self.texts[word.number as usize]
    }

    /// The bytes of a text without its spaces and signs.
    pub(crate) fn letters(&self, words: &[TextWord]) -> impl Iterator<Item = u8> {
        words.iter().flat_map(|word| self.text(word).bytes())
    }

    fn word(&mut self, written: &str, is_shortened: bool) -> TextWord {
        let text = written.to_lowercase();
        let next = self.texts.len() as u32;
        let word = TextWord {
            number: *self.numbers.entry(hash(text.bytes())).or_insert(next),
            weight: 1.0,
            is_shortened,
            is_capitals: written.chars().all(char::is_uppercase),
            has_digit: text.contains(char::is_numeric),
            is_stop_word: STOP_WORDS.contains(&text.as_str()),
        };
        self.texts
            .extend((word.number == next).then(|| text.into()));
        word
    }
}

/// Removes the strokes that Unicode does not treat as accents.
fn without_stroke(letter: char) -> char {
    match letter {
        'ł' => 'l',
        'Ł' => 'L',
        'ø' => 'o',
        'Ø' => 'O',
        'đ' => 'd',
        'Đ' => 'D',
        'ı' => 'i',
        _ => letter,
    }
}

/// Weighs the words of one column's texts by their inverse document frequency.
pub(crate) fn weigh(texts: &mut [&mut [TextWord]]) {
    let mut numbers = Vec::from_iter(texts.iter().flat_map(|it| it.iter()).map(|it| it.number));
    numbers.sort_unstable();
    let counts = numbers.chunk_by(|one, next| one == next);
    let counts = Vec::from_iter(counts.map(|all| (all[0], all.len() as f32)));
    let all = texts.len() as f32 + UNSEEN_TEXTS;
    for word in texts.iter_mut().flat_map(|it| it.iter_mut()) {
        let (_, count) = counts[counts.partition_point(|it| it.0 < word.number)];
        let rarity = ((all / count).ln() / all.ln()).max(0.0);
        word.weight = match word.is_stop_word {
            true => WEIGHT_MIN,
            false => rarity.powf(RARITY_POWER).max(WEIGHT_MIN),
        };
    }
}

/// FNV-1a with a final mix. It is the same in every run.
pub(crate) fn hash<Item: Into<u64>>(items: impl IntoIterator<Item = Item>) -> u64 {
    let step = |hash: u64, item: Item| (hash ^ item.into()).wrapping_mul(0x0100_0000_01b3);
    let hash = items.into_iter().fold(0xcbf2_9ce4_8422_2325, step);
    let hash = (hash ^ (hash >> 32)).wrapping_mul(0x9e37_79b9_7f4a_7c15);
    hash ^ (hash >> 29)
}

#[test]
fn texts_are_split_at_signs_and_capitals_but_not_within_numbers() {
    for (text, expected) in [
        ("CÔTE D'IVOIRE", "cote divoire"),
        ("numToBasic", "num to basic"),
        ("KX-TS208W, 3.5 in.", "kx ts208w 3.5 in"),
        ("Gasherbrum IV", "gasherbrum 4"),
        ("I Claudius", "i claudius"),
        (" $ ", "$"),
        (" ", ""),
    ] {
        let mut vocabulary = Vocabulary::default();
        let words = vocabulary.split(text);
        let texts = Vec::from_iter(words.iter().map(|it| vocabulary.text(it)));
        assert_eq!(texts.join(" "), expected);
    }
}

//! Folds (normalises) texts, so that different spellings compare equal.
//!
//! A text is cut at spaces into tokens. A token of words loses its case, its Latin and Greek
//! accents and the punctuation between its words, and joins the words before it. Every other token
//! (a number, a unit, a formula, an address, an identifier) stays as written, between spaces.

use icu_normalizer::DecomposingNormalizerBorrowed;

/// Month abbreviations, which may follow a number but are not units.
const MONTHS: [&str; 12] = [
    "jan", "feb", "mar", "apr", "may", "jun", "jul", "aug", "sep", "oct", "nov", "dec",
];

/// Units that, with a prefix, exceed the three letters by which other units are recognised.
const LONG_UNITS: [&str; 8] = ["bar", "bit", "bits", "bps", "byte", "cal", "mol", "rad"];

/// Appends the folded form of `text`, which must be trimmed and in NFC.
pub(super) fn write_folded(text: &str, out: &mut String) {
    let mut folded = FoldedText {
        start: out.len(),
        out,
        last: TextPiece::Word { letters: 0 },
        after_roman: false,
    };
    let letters = text.chars().filter(|c| is_letter(*c)).take(3).count();
    if letters == 0 || is_milli_or_mega(text) {
        text.split_whitespace().for_each(|token| folded.keep(token));
    } else if letters <= 2 && is_symbol(text) {
        if text.ends_with('.') && !text.starts_with('.') {
            let initials = text.chars().filter(|c| *c != '.' && !c.is_whitespace());
            folded.out.extend(initials);
        } else {
            text.split_whitespace().for_each(|token| folded.keep(token));
        }
    } else {
        let mut tokens = text.split_whitespace().peekable();
        while let Some(token) = tokens.next() {
            folded.add(token, tokens.peek().copied());
        }
    }
}

/// Folds the case and accents of all letters. Spaces and punctuation are kept, so a substring folds
/// in the same way as it does within the whole text.
pub(crate) fn with_folded_letters(text: &str) -> String {
    let composer = icu_normalizer::ComposingNormalizerBorrowed::new_nfc();
    let mut folded = String::with_capacity(text.len());
    write_word(&composer.normalize(text), &mut folded);
    folded
}

/// Whether a text of one or two letters is a symbol, in which case and punctuation count: `CO` and
/// `Co`, `I-V` and `IV`.
fn is_symbol(text: &str) -> bool {
    let word = text.trim_end_matches('.');
    !is_among(word, &["no", "ok", "ja"])
        && !text.contains(|c: char| c.is_numeric() || is_sign(c))
        && !text.ends_with(is_dash)
}

/// Whether a text is a unit whose prefix is case-sensitive, like `mmol` and `Mmol`.
fn is_milli_or_mega(text: &str) -> bool {
    (text.strip_prefix(['m', 'M', 'p', 'P'])).is_some_and(|unit| LONG_UNITS.contains(&unit))
}

/// The kind of token that was last appended to a folded text.
#[derive(Clone, Copy)]
enum TextPiece {
    /// A folded word, with the number of its letters.
    Word { letters: usize },
    /// A number, which may be followed by a unit, or by `pm` if it is a time of day.
    Number { clock: bool },
    /// Any other token, which is kept as written.
    Kept,
}

/// Builds the normalised form of a text, in which different spellings compare equal.
struct FoldedText<'a> {
    out: &'a mut String,
    /// Where the text begins in `out`.
    start: usize,
    last: TextPiece,
    /// Whether the last word could be a Roman numeral: `I-II` is not `III`.
    after_roman: bool,
}

impl FoldedText<'_> {
    fn add(&mut self, token: &str, next: Option<&str>) {
        let bare = token.trim_end_matches([',', ';']);
        if is_ascii_word(bare) && !matches!(self.last, TextPiece::Number { .. }) {
            self.push_word(bare);
        } else if let Some((number, unit)) = split_number(bare) {
            self.keep(number);
            self.last = TextPiece::Number {
                clock: number.contains(':'),
            };
            if !unit.is_empty() {
                self.add(unit, next);
            }
        } else if self.is_unit(bare) {
            self.keep(bare.trim_end_matches('.'));
        } else if self.is_dash_between_words(token, next) {
            // Drop the dash, like a hyphen.
        } else if is_words(token) {
            self.fold(token);
        } else {
            self.keep(if bare.is_empty() { token } else { bare });
        }
    }

    /// Whether a token may be the unit of the number before it: `mg` is not `Mg`.
    fn is_unit(&self, token: &str) -> bool {
        let TextPiece::Number { clock } = self.last else {
            return false;
        };
        let word = token.trim_matches(['.', '(', ')']);
        if is_among(word, &MONTHS) || (clock && is_among(word, &["am", "pm", "a.m", "p.m"])) {
            return false;
        }
        let mut letters = word.chars();
        letters.next().is_some_and(is_letter)
            && (letters.clone().count() < 3 || is_among(letters.as_str(), &LONG_UNITS))
    }

    fn is_dash_between_words(&self, token: &str, next: Option<&str>) -> bool {
        token.chars().all(is_dash)
            && matches!(self.last, TextPiece::Word { letters: 2.. })
            && next.is_some_and(|next| next.starts_with(is_letter))
    }

    fn keep(&mut self, token: &str) {
        self.separate();
        self.out.push_str(token);
        self.last = TextPiece::Kept;
    }

    fn separate(&mut self) {
        if self.out.len() > self.start {
            self.out.push(' ');
        }
    }

    /// Folds and appends a token for which [`is_words`] is true.
    fn fold(&mut self, token: &str) {
        for (gap, word) in runs(token) {
            let at_edge = word.is_empty() || gap.as_ptr() == token.as_ptr();
            for c in gap.chars() {
                if is_sign(c) {
                    self.out.push(c);
                } else if at_edge && is_dash(c) {
                    self.out.push('-');
                }
            }
            if !word.is_empty() {
                self.push_word(word);
            }
        }
    }

    fn push_word(&mut self, word: &str) {
        let roman = word.bytes().all(|letter| b"IVXivx".contains(&letter));
        if (roman && self.after_roman) || !matches!(self.last, TextPiece::Word { .. }) {
            self.separate();
        }
        write_word(word, self.out);
        self.after_roman = roman;
        self.last = TextPiece::Word {
            letters: word.chars().count(),
        };
    }
}

/// Fast path for [`is_words`]: whether a token is a plain word like `paris` or `Paris`.
fn is_ascii_word(token: &str) -> bool {
    token.as_bytes().split_first().is_some_and(|(first, rest)| {
        first.is_ascii_alphabetic() && rest.iter().all(u8::is_ascii_lowercase)
    })
}

/// Splits a token such as `5mg` into a number and a short, possibly empty suffix. `None` if the
/// suffix contains digits.
fn split_number(token: &str) -> Option<(&str, &str)> {
    let (number, unit) = token.split_at_checked(token.find(is_letter).unwrap_or(token.len()))?;
    (number.ends_with(char::is_numeric) && !unit.contains(char::is_numeric))
        .then_some((number, unit))
        .filter(|_| unit.len() <= 5)
}

/// Splits a token into pairs of a separator and a run of letters. The last run may be empty.
fn runs(token: &str) -> impl Iterator<Item = (&str, &str)> {
    let mut rest = token;
    std::iter::from_fn(move || {
        let (gap, tail) = rest.split_at_checked(rest.find(is_letter).unwrap_or(rest.len()))?;
        let end = tail.find(|c| !is_letter(c) && !is_accent(c));
        let (word, tail) = tail.split_at_checked(end.unwrap_or(tail.len()))?;
        let more = !rest.is_empty();
        rest = tail;
        more.then_some((gap, word))
    })
}

/// Whether a token is words of prose with punctuation, and not some kind of code.
fn is_words(token: &str) -> bool {
    let mut before = "";
    runs(token).all(|(gap, word)| {
        let fits = gap.chars().all(|c| match c {
            '.' => word.is_empty() || is_abbreviation(before, word),
            ':' => word.is_empty(),
            _ => is_sign(c) || is_dash(c) || is_apostrophe(c) || is_punctuation(c),
        });
        before = word;
        fits && has_ordinary_case(word)
    })
}

/// Whether a dot between two words ends an abbreviation (`D.C`, `St.John`) and is not part of a
/// name (`example.com`, `.NET`).
fn is_abbreviation(before: &str, after: &str) -> bool {
    let capitals = before.starts_with(char::is_uppercase) && after.starts_with(char::is_uppercase);
    match before.chars().count() {
        1 => capitals || after.chars().count() == 1,
        2 => capitals && before.ends_with(char::is_lowercase),
        _ => false,
    }
}

/// Whether a word is cased like `paris`, `PARIS`, `Paris` or `McDonald`. Elsewhere case has a
/// meaning: `mW`, `NaCl`, `userName`.
fn has_ordinary_case(word: &str) -> bool {
    let inner_capitals = word.chars().skip(1).filter(|c| c.is_uppercase()).count();
    if inner_capitals == 0 || !word.contains(|c: char| c.is_lowercase() && c != 'ß') {
        return true;
    }
    let mut start = word.chars();
    inner_capitals == 1
        && start.next().is_some_and(char::is_uppercase)
        && start.next().is_some_and(char::is_lowercase)
        && start.count() > 2
        && word.ends_with(char::is_lowercase)
}

/// Appends a word in lower case, and without the accents of Latin and Greek letters. In other
/// scripts a mark makes another letter.
fn write_word(word: &str, out: &mut String) {
    if word.is_ascii() {
        let start = out.len();
        out.push_str(word);
        if let Some(written) = out.get_mut(start..) {
            written.make_ascii_lowercase();
        }
        return;
    }
    let decomposer = DecomposingNormalizerBorrowed::new_nfd();
    let mut drops_accents = false;
    for c in word.chars() {
        if is_accent(c) {
            out.extend((!drops_accents).then_some(c));
            continue;
        }
        drops_accents =
            matches!(c, 'A'..='\u{24f}' | '\u{370}'..='\u{3ff}' | '\u{1e00}'..='\u{1fff}');
        let mut base = c;
        if drops_accents && !c.is_ascii() {
            base = decomposer
                .normalize_iter([c].into_iter())
                .next()
                .unwrap_or(c);
        }
        for letter in base.to_lowercase() {
            match letter {
                'ß' => out.push_str("ss"),
                'æ' => out.push_str("ae"),
                'œ' => out.push_str("oe"),
                'ø' => out.push('o'),
                'ł' => out.push('l'),
                'đ' => out.push('d'),
                'ħ' => out.push('h'),
                'ı' => out.push('i'),
                'ς' => out.push('σ'),
                _ => out.push(letter),
            }
        }
    }
}

fn is_among(word: &str, words: &[&str]) -> bool {
    words.iter().any(|other| word.eq_ignore_ascii_case(other))
}

fn is_letter(c: char) -> bool {
    c.is_ascii_alphabetic()
        || (!c.is_ascii() && c.is_alphabetic() && !c.is_numeric() && !is_apostrophe(c))
}

fn is_accent(c: char) -> bool {
    matches!(c, '\u{300}'..='\u{36f}')
}

/// Whether a character is a significant part of its word: `C++`, `C#`, `AT&T`, `yes?`.
fn is_sign(c: char) -> bool {
    matches!(c, '+' | '#' | '&' | '!' | '?')
}

fn is_dash(c: char) -> bool {
    matches!(c, '-' | '\u{2010}'..='\u{2014}')
}

fn is_apostrophe(c: char) -> bool {
    matches!(c, '\'' | '‘' | '’' | 'ʻ' | 'ʼ' | '`' | '´')
}

fn is_punctuation(c: char) -> bool {
    matches!(
        c,
        ',' | ';' | '(' | ')' | '"' | '“' | '”' | '„' | '«' | '»' | '、' | '，' | '・'
    )
}

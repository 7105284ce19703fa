//! How alike two texts are, by the words that each has of the other.
//!
//! A text that only leaves words out, like `Zloty` beside `Polish Zloty`, is more alike than one
//! that has other words, like `Danish Krone` beside `Norwegian Krone`.

use crate::words::{TextWord, Vocabulary, WORDS_MAX};

/// The part of the similarity that depends on the better covered text alone.
const BETTER_SIDE_SHARE: f32 = 0.6;
/// The highest similarity of two texts that are not equal.
pub(crate) const UNEQUAL_MAX: f32 = 0.95;
/// How much a word counts if the other row has it in another column.
const ELSEWHERE_CREDIT: f32 = 0.7;
const ACRONYM_CREDIT: f32 = 0.8;
/// Minimum length of a code that counts as found within a longer one.
const CODE_PART_BYTES_MIN: usize = 4;

/// The share of each of two texts, by weight, that the other one has too.
#[derive(Clone, Copy, Debug)]
pub(crate) struct WordCoverage {
    better: f32,
    worse: f32,
    is_equal: bool,
}

/// Two texts, and how much of each word the other text has, from 0 to 1.
pub(crate) struct WordCredits<'t> {
    texts: [&'t [TextWord]; 2],
    credits: [[f32; WORDS_MAX]; 2],
}

impl<'t> WordCredits<'t> {
    pub(crate) fn of(vocabulary: &Vocabulary, texts: [&'t [TextWord]; 2]) -> Self {
        let mut this = Self {
            texts,
            credits: [[0.0; WORDS_MAX]; 2],
        };
        for (at, one) in texts[0].iter().enumerate() {
            for (other_at, other) in texts[1].iter().enumerate() {
                if one.number == other.number {
                    this.credit([at, other_at], 1.0);
                }
            }
        }
        for side in 0..2 {
            this.find_runs(vocabulary, side);
        }
        for (at, one) in texts[0].iter().enumerate() {
            for (other_at, other) in texts[1].iter().enumerate() {
                if this.credits[0][at] < 1.0 && this.credits[1][other_at] < 1.0 {
                    this.credit([at, other_at], word_similarity(vocabulary, [one, other]));
                }
            }
        }
        this
    }

    /// Credits the words that the other text's row has in any column. `rows` are the sorted numbers
    /// of the two rows' words.
    pub(crate) fn with_rows(mut self, rows: [&[u32]; 2]) -> Self {
        for side in 0..2 {
            for (word, credit) in self.texts[side].iter().zip(&mut self.credits[side]) {
                if *credit < ELSEWHERE_CREDIT && rows[1 - side].binary_search(&word.number).is_ok()
                {
                    *credit = ELSEWHERE_CREDIT;
                }
            }
        }
        self
    }

    pub(crate) fn coverage(&self, vocabulary: &Vocabulary) -> WordCoverage {
        let [one, other] = self.shares(|_| true).unwrap_or_default();
        let letters = self.texts.map(|it| vocabulary.letters(it));
        let [one_letters, other_letters] = letters;
        WordCoverage {
            better: one.max(other),
            worse: one.min(other),
            is_equal: one > 0.0 && one_letters.eq(other_letters),
        }
    }

    /// Compares the words with digits, such as house numbers and model numbers. Returns the share
    /// of one text's such words that the other has, in whichever direction is higher; `None` unless
    /// both texts have some.
    pub(crate) fn digit_coverage(&self) -> Option<f32> {
        let [one, other] = self.shares(|word| word.has_digit)?;
        Some(one.max(other))
    }

    fn shares(&self, counts: impl Fn(&TextWord) -> bool) -> Option<[f32; 2]> {
        let share = |side: usize| {
            let words = self.texts[side].iter().zip(self.credits[side]);
            let words = words.filter(|(word, _)| counts(word));
            let add = |(found, all), (word, credit): (&TextWord, f32)| {
                (found + word.weight * credit, all + word.weight)
            };
            let (found, all) = words.fold((0.0, 0.0), add);
            (all > 0.0).then(|| found / all)
        };
        Some([share(0)?, share(1)?])
    }

    fn credit(&mut self, places: [usize; 2], credit: f32) {
        for (credits, at) in self.credits.iter_mut().zip(places) {
            credits[at] = credits[at].max(credit);
        }
    }

    /// Credits each word of one side that stands for several words in a row on the other side.
    fn find_runs(&mut self, vocabulary: &Vocabulary, side: usize) {
        let others = self.texts[1 - side];
        for (at, word) in self.texts[side].iter().enumerate() {
            if self.credits[side][at] == 1.0 {
                continue;
            }
            for start in 0..others.len().saturating_sub(1) {
                let run = &others[start..];
                // `Room 1-16` has its 1 already, so its 16 is not the 1 and 6 of `Room 1-6`.
                if word.has_digit && run[0].has_digit && self.credits[1 - side][start] == 1.0 {
                    continue;
                }
                let joined = joined_length(vocabulary, word, run).map(|it| (it, 1.0));
                let acronym = || Some((acronym_length(vocabulary, word, run)?, ACRONYM_CREDIT));
                let (length, credit) = joined.or_else(acronym).unwrap_or_default();
                for other_at in start..start + length {
                    let mut places = [at, other_at];
                    places.rotate_left(side);
                    self.credit(places, credit);
                }
            }
        }
    }
}

impl WordCoverage {
    /// The similarity of the two texts, from 0 to 1.
    pub(crate) fn similarity(self) -> f32 {
        let mixed = BETTER_SIDE_SHARE * self.better + (1.0 - BETTER_SIDE_SHARE) * self.worse;
        if self.is_equal {
            1.0
        } else {
            UNEQUAL_MAX * mixed
        }
    }

    pub(crate) fn reason(self) -> &'static str {
        match (self.better, self.worse) {
            _ if self.is_equal => "the same name but for case, accents or punctuation",
            (_, 0.999..) => "the same words in another order",
            (_, 0.8..) => "nearly the same words, allowing for abbreviations and spelling",
            (0.85.., _) => "one name is part of the other",
            (0.2.., _) => "the names are partly alike",
            _ => "the names differ",
        }
    }
}

/// Compares two names. Names whose numbers differ, like two wards of a town, have nothing in
/// common.
pub(crate) fn compare(vocabulary: &Vocabulary, names: [&[TextWord]; 2]) -> WordCoverage {
    let coverage = WordCredits::of(vocabulary, names).coverage(vocabulary);
    let [one, other] = names.map(|name| {
        let mut digits = Vec::from_iter(vocabulary.letters(name).filter(u8::is_ascii_digit));
        digits.sort_unstable();
        digits
    });
    let factor = f32::from(one == other);
    WordCoverage {
        better: factor * coverage.better,
        worse: factor * coverage.worse,
        ..coverage
    }
}

/// Computes a name's blocking keys. Names that share a key are candidates for comparison.
pub(crate) fn blocking_keys(vocabulary: &Vocabulary, words: &[TextWord]) -> Vec<String> {
    let plain = words.iter().filter(|it| !it.is_stop_word);
    let texts = Vec::from_iter(plain.map(|word| vocabulary.text(word)));
    let mut keys = vec![String::from_iter(
        words.iter().map(|it| vocabulary.text(it)),
    )];
    if texts.len() > 1 {
        keys.push(texts.iter().filter_map(|it| it.chars().next()).collect());
    }
    for word in texts {
        keys.extend([word.to_owned(), word.chars().take(3).collect()]);
    }
    keys.retain(|it| !it.is_empty());
    keys.sort_unstable();
    keys.dedup();
    keys
}

/// The number of words at the start of `run` that spell `word`, as `speed clean` does `speedclean`.
fn joined_length(vocabulary: &Vocabulary, word: &TextWord, run: &[TextWord]) -> Option<usize> {
    let mut rest = vocabulary.text(word);
    for (part, length) in run.iter().zip(1..) {
        rest = rest.strip_prefix(vocabulary.text(part))?;
        if rest.is_empty() {
            return Some(length);
        }
    }
    None
}

/// The number of words at the start of `run` whose initials are `word`.
fn acronym_length(vocabulary: &Vocabulary, word: &TextWord, run: &[TextWord]) -> Option<usize> {
    let mut letters = vocabulary.text(word).chars();
    if !word.is_capitals || word.is_stop_word || letters.clone().count() < 2 {
        return None;
    }
    let mut parts = run.iter().zip(1..).filter(|(it, _)| !it.is_stop_word);
    letters.try_fold(0, |_, letter| {
        let (part, length) = parts.next()?;
        vocabulary.text(part).starts_with(letter).then_some(length)
    })
}

/// How much two different words count as one.
fn word_similarity(vocabulary: &Vocabulary, mut words: [&TextWord; 2]) -> f32 {
    words.sort_by_key(|it| vocabulary.text(it).len());
    let [short, long] = words.map(|it| vocabulary.text(it));
    if words.iter().any(|it| it.has_digit) {
        let is_part = short.len() >= CODE_PART_BYTES_MIN && words[0].has_digit;
        let is_ordinal = long.strip_prefix(short).is_some_and(is_ordinal_ending);
        return 0.85 * f32::from(is_ordinal || is_part && long.contains(short));
    }
    let begin_alike = short.chars().next() == long.chars().next();
    let end_alike = short.chars().next_back() == long.chars().next_back();
    let extra = long.len() - short.len();
    let is_within = || {
        let mut rest = long.chars();
        short.chars().all(|own| rest.any(|it| it == own))
    };
    let is_mistyped = || {
        let mistakes_max = short.len() / 4;
        extra <= mistakes_max && strsim::osa_distance(short, long) <= mistakes_max.min(2)
    };
    match (begin_alike, end_alike) {
        // An initial
        (true, _) if short.len() == 1 => 0.6,
        // `Rep.` and `Republic`, `St` and `Saint`
        (true, _) if (words[0].is_shortened || short.len() == 2 && end_alike) && is_within() => {
            0.95
        }
        // `Corp` and `Corporation`
        (true, _) if extra > 2 && long.starts_with(short) => 0.7,
        // `Slovak` and `Slovakia`, but also `Niger` and `Nigeria`
        (true, _) if extra == 2 && short.len() > 3 && long.starts_with(short) => 0.5,
        (true, _) if is_mistyped() => 0.6 + 0.03 * short.len().min(10) as f32,
        // People seldom mistype the first letter: `Gambia` is not `Zambia`.
        (false, true) if is_mistyped() => 0.45,
        _ => 0.0,
    }
}

fn is_ordinal_ending(ending: &str) -> bool {
    ["st", "nd", "rd", "th"].contains(&ending)
}

//! Decides which words are inflected forms of one another.
//!
//! The index stores words unstemmed, since claims do not state their language. Instead, a search
//! looks up the forms of its words in the term dictionary.

use crate::words::{SIGNS, SUFFIXES, unsigned};
use frostem::{Algorithm, Stemmer};
use std::borrow::Cow;

/// Maximum number of bytes by which an inflected form may be longer than its stem.
const ENDING_BYTES_MAX: usize = 12;
/// The particles that Korean joins to a noun, the longer ones first.
const PARTICLES: &str = "에서는 에서도 에게는 으로는 입니다 이었다 에서 에게 한테 으로 부터 \
    까지 보다 처럼 이다 이나 이랑 에는 에도 와의 과의 은 는 이 가 을 를 의 에 와 과 도 로 만 랑";
/// The article that Arabic joins to a noun.
const ARTICLE: &str = "ال";
/// English words whose forms no stemmer finds.
const IRREGULAR: &str = "become became,begin began begun,break broke broken,bring brought,\
    build built,buy bought,catch caught,child children,choose chose chosen,come came,die dying,\
    draw drew drawn,drink drank drunk,drive drove driven,eat ate eaten,fall fell fallen,\
    feel felt,fight fought,find found,fly flew flown,foot feet,forget forgot forgotten,\
    get got gotten,give gave given,go goes went gone,grow grew grown,hear heard,hold held,\
    keep kept,know knew known,leave left,lose lost,make made,man men,meet met,mouse mice,pay paid,\
    person people,ride rode ridden,run ran,say said,see saw seen,sell sold,send sent,\
    sing sang sung,sit sat,sleep slept,speak spoke spoken,spend spent,stand stood,swim swam,\
    take took taken,teach taught,tell told,think thought,throw threw thrown,tooth teeth,\
    wear wore worn,wife wives,win won,woman women,write wrote written";

/// A search word, with the stem and the irregular forms needed to recognise its inflections.
pub(crate) struct WordForms<'a> {
    pub(crate) word: &'a str,
    stem: Cow<'a, str>,
    irregular: Vec<&'static str>,
}

impl<'a> WordForms<'a> {
    pub(crate) fn of(word: &'a str) -> Self {
        let stem = stem(word);
        // Few irregular forms take an ending, so only the base form of each group is stemmed.
        let has_word = |forms: &&str| {
            let mut forms = forms.split(' ');
            let is_base = |base: &str| base.get(..1) == word.get(..1) && self::stem(base) == stem;
            forms.next().is_some_and(is_base) || forms.any(|form| form == word)
        };
        let irregular = IRREGULAR.split(',').find(has_word);
        Self {
            word,
            irregular: irregular.map_or_else(Vec::new, |forms| forms.split(' ').collect()),
            stem,
        }
    }

    /// Returns the prefix that the word shares with its regular forms, or `None` if it has no such
    /// forms.
    pub(crate) fn beginning(&self) -> Option<&str> {
        let is_short = self.word.is_ascii() && self.word.len() < 2;
        // The stem of `allergy` is `allergi`, and that of `making` is `make`.
        let trimmed = self
            .stem
            .strip_suffix(['i', 'e', 'y'])
            .filter(|rest| rest.len() > 1);
        let beginning = trimmed.unwrap_or(&self.stem);
        let beginning = if self.word.starts_with(beginning) {
            beginning
        } else {
            self.word
        };
        (self.is_plain() && !is_short).then_some(beginning)
    }

    /// Whether another word is a regular form of this one.
    pub(crate) fn inflects_to(&self, other: &str) -> bool {
        let Some(beginning) = self.beginning() else {
            return false;
        };
        if !other.starts_with(beginning) || other.len() > self.stem.len() + ENDING_BYTES_MAX {
            return false;
        }
        // A Korean noun may end like a particle.
        let other_stem = stem(other);
        let is_korean = self.word.starts_with(is_hangul);
        other_stem == self.stem || is_korean && (other_stem == self.word || other == self.stem)
    }

    /// Returns the forms that a prefix lookup would miss: irregular English forms, and an Arabic
    /// noun with or without its article.
    pub(crate) fn irregular(&self) -> Vec<String> {
        let mut forms: Vec<_> = self
            .irregular
            .iter()
            .map(|form| (*form).to_owned())
            .collect();
        match self.word.strip_prefix(ARTICLE) {
            Some(noun) => forms.extend((noun.chars().count() > 2).then(|| noun.to_owned())),
            None if self.word.starts_with(is_arabic) => forms.push([ARTICLE, self.word].concat()),
            None => {}
        }
        forms
    }

    /// Returns the variants of the word with each possible sign or suffix, such as `-5` for `5` and
    /// `c++` for `c`.
    pub(crate) fn signed(&self) -> Vec<String> {
        let word = self.word;
        let is_number = word.starts_with(|first: char| first.is_ascii_digit());
        let before = SIGNS
            .iter()
            .filter(|_| is_number)
            .map(|sign| format!("{sign}{word}"));
        let behind = SUFFIXES.iter().map(|suffix| format!("{word}{suffix}"));
        before
            .chain(behind)
            .filter(|_| unsigned(word) == word)
            .collect()
    }

    /// Whether the word has no digits or punctuation. Only such words are inflected or corrected
    /// for typos.
    pub(crate) fn is_plain(&self) -> bool {
        is_plain(self.word)
    }
}

fn is_plain(word: &str) -> bool {
    !word.contains(|one: char| one.is_numeric() || one.is_ascii_punctuation())
}

/// Stems a word, using the most likely language for its script.
fn stem(word: &str) -> Cow<'_, str> {
    let language = match word.chars().next().filter(|_| is_plain(word)) {
        Some('a'..='z') if word.is_ascii() => Algorithm::English,
        Some('а'..='я') => Algorithm::Russian,
        Some('α'..='ω') => Algorithm::Greek,
        Some(first) if is_hangul(first) => {
            let nouns = PARTICLES
                .split(' ')
                .filter_map(|particle| word.strip_suffix(particle));
            return { nouns }
                .find(|noun| !noun.is_empty())
                .unwrap_or(word)
                .into();
        }
        _ => return word.into(),
    };
    Stemmer::new(language).stem(word)
}

fn is_hangul(letter: char) -> bool {
    ('가'..='힣').contains(&letter)
}

fn is_arabic(letter: char) -> bool {
    ('\u{621}'..='\u{64a}').contains(&letter)
}

#[test]
fn forms_of_a_word_find_each_other() {
    let is_form = |word, other: &str| {
        let forms = WordForms::of(word);
        forms.inflects_to(other) || forms.irregular().iter().any(|form| form == other)
    };
    for (one, other) in [
        ("allergies", "allergy"),
        ("making", "make"),
        ("running", "runs"),
        ("bought", "buy"),
        ("москва", "москве"),
        ("서울", "서울은"),
        ("고양이", "고양이가"),
        ("물", "물을"),
        ("كتاب", "الكتاب"),
    ] {
        assert!(is_form(one, other) && is_form(other, one), "{one}");
    }
    for (one, other) in [("car", "care"), ("niger", "nigeria"), ("100", "100s")] {
        assert!(!is_form(one, other) && !is_form(other, one), "{one}");
    }
}

//! Finds and weights the indexed terms that are variants of a search word.
//!
//! Whether a term is a variant of a word never depends on the other terms in the dictionary.

use crate::forms::WordForms;
use crate::words::is_unspaced;
use model::search::WordMatching;
use std::cell::OnceCell;
use tantivy::postings::TermInfo;
use tantivy::query::FuzzyTermQuery;
use tantivy::schema::Field;
use tantivy::termdict::TermDictionary;
use tantivy::{Result, Term};

/// Minimum length, in characters, for a word to also match terms with an ending that the stemmers
/// do not know.
const LENGTHENED_FROM: usize = 4;
/// Maximum length, in characters, of an ending that the stemmers do not know.
const ENDING_MAX: usize = 3;
/// Minimum word lengths, in characters, for tolerating one typo and two typos.
const MISSPELT_FROM: [usize; 2] = [4, 8];

/// How an indexed term relates to the search word.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum VariantKind {
    Same,
    /// An inflected form, such as `allergy` for `allergies`.
    Form,
    /// The word with a sign or suffix, such as `c++` for `c`.
    Signed,
    /// A term that starts with the search word. Like `Misspelt`, it counts as a guess.
    Longer,
    Misspelt,
}

impl VariantKind {
    /// Returns the weight of one occurrence, as a percentage of an exact match.
    pub(crate) fn frequency(self) -> u32 {
        match self {
            Self::Same => 100,
            Self::Form => 75,
            Self::Signed | Self::Longer => 40,
            Self::Misspelt => 30,
        }
    }

    pub(crate) fn is_guess(self) -> bool {
        self >= Self::Longer
    }
}

/// A function that returns the terms of a dictionary that a typo-matching automaton accepts.
type MisspeltWords = Box<dyn Fn(&TermDictionary) -> Result<Vec<TermInfo>>>;

/// A search word and its matching mode, from which its variants are found.
pub(crate) struct WordVariants<'a> {
    forms: WordForms<'a>,
    matching: WordMatching,
    /// The word's variants that are known in advance, such as irregular forms. Each is looked up
    /// directly in the term dictionary.
    listed: Vec<(String, VariantKind)>,
    /// The typo matcher. It is costly to build, so it is built lazily and shared by all fields and
    /// segments.
    misspelt: OnceCell<Option<MisspeltWords>>,
}

impl<'a> WordVariants<'a> {
    pub(crate) fn new(word: &'a str, matching: WordMatching) -> Self {
        let forms = WordForms::of(word);
        let of_kind = |words: Vec<String>, kind| words.into_iter().map(move |word| (word, kind));
        let listed = of_kind(vec![word.to_owned()], VariantKind::Same)
            .chain(of_kind(forms.irregular(), VariantKind::Form))
            .chain(of_kind(forms.signed(), VariantKind::Signed));
        Self {
            listed: listed.collect(),
            forms,
            matching,
            misspelt: OnceCell::new(),
        }
    }

    pub(crate) fn word(&self) -> &str {
        self.forms.word
    }

    /// Whether the matching mode applies to this word. Numbers never match by prefix or with typos.
    pub(crate) fn is_possible(&self) -> bool {
        let word = self.word();
        let may_be_misspelt = |from| self.forms.is_plain() && word.chars().count() >= from;
        match self.matching {
            WordMatching::Forms => true,
            WordMatching::Beginning => {
                let is_in_number = |one: char| one.is_numeric() || "+-.".contains(one);
                let is_number = word.chars().all(is_in_number) && word.parse::<f64>().is_ok();
                !is_number && !word.starts_with(is_unspaced)
            }
            WordMatching::OneTypo => may_be_misspelt(MISSPELT_FROM[0]),
            WordMatching::TwoTypos => may_be_misspelt(MISSPELT_FROM[1]),
        }
    }

    /// Returns the word's variants that occur in the dictionary, without duplicates.
    pub(crate) fn among(&self, words: &TermDictionary) -> Result<Vec<(TermInfo, VariantKind)>> {
        let mut found = Vec::new();
        if words.num_terms() == 0 {
            return Ok(found);
        }
        for (word, kind) in &self.listed {
            found.extend(words.get(word)?.map(|info| (info, *kind)));
        }
        let is_completed = self.matching == WordMatching::Beginning;
        if let Some(beginning) = (self.forms.beginning()).or(is_completed.then(|| self.word())) {
            let end = format!("{beginning}{}", char::MAX);
            let mut stream = words.range().ge(beginning).lt(&end).into_stream()?;
            while stream.advance() {
                let kind = str::from_utf8(stream.key())
                    .ok()
                    .and_then(|word| self.kind_of(word));
                found.extend(kind.map(|kind| (stream.value().clone(), kind)));
            }
        }
        if let Some(misspelt) = self.misspelt.get_or_init(|| self.automaton()) {
            found.extend(
                misspelt(words)?
                    .into_iter()
                    .map(|info| (info, VariantKind::Misspelt)),
            );
        }
        found.sort_by_key(|(info, kind)| (info.postings_range.start, *kind));
        found.dedup_by_key(|(info, _)| info.postings_range.start);
        Ok(found)
    }

    /// Classifies a term that shares a prefix with the word. Returns `None` if it is not a variant.
    fn kind_of(&self, other: &str) -> Option<VariantKind> {
        if self.forms.inflects_to(other) {
            return Some(VariantKind::Form);
        }
        let ending = other.strip_prefix(self.word())?;
        let is_inflected = self.word().chars().count() >= LENGTHENED_FROM
            && ending.chars().count() <= ENDING_MAX
            && ending.chars().all(char::is_alphabetic);
        (is_inflected || self.matching == WordMatching::Beginning).then_some(VariantKind::Longer)
    }

    fn automaton(&self) -> Option<MisspeltWords> {
        let places = match self.matching {
            WordMatching::Forms | WordMatching::Beginning => return None,
            WordMatching::OneTypo => 1,
            WordMatching::TwoTypos => 2,
        };
        let term = Term::from_field_text(Field::from_field_id(0), self.word());
        let automaton = FuzzyTermQuery::new(term, places, true).automaton().ok()?;
        Some(Box::new(move |words| {
            let mut found = Vec::new();
            let mut stream = words.search(&automaton).into_stream()?;
            while stream.advance() {
                found.push(stream.value().clone());
            }
            Ok(found)
        }))
    }
}

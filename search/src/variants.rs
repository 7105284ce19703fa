//! The words of an index that may stand for a word of a search.
//!
//! A word that occurs in the index matches itself and its inflections. Only a word that occurs in
//! no field is taken as a prefix of others, or else as misspelt. For a confined search the index
//! has only the words of its [visible part](crate::visible).

use crate::find::ClaimFinder;
use crate::index::SearchError;
use crate::visible::VisiblePart;
use std::cmp::Reverse;
use std::collections::BTreeMap;
use tantivy::Term;
use tantivy::postings::TermInfo;
use tantivy::query::FuzzyTermQuery;
use tantivy::schema::Field;
use tantivy::termdict::TermDictionary;

/// The most other words of a field that may stand for one: those with the most claims.
const VARIANTS_MAX: usize = 32;
/// From so many characters on, a word has inflections.
const INFLECTED_FROM: usize = 4;
/// How many characters an inflection adds to a word.
const INFLECTION_MAX: usize = 3;
/// From so many characters on, a word may be misspelt in one place, and in two.
const MISSPELT_FROM: [usize; 2] = [4, 8];
/// The weight of a word with the same beginning.
const AS_BEGINNING: f32 = 0.5;
/// The weight of a word that differs in one place, and in two.
const AS_MISSPELT: [f32; 2] = [0.4, 0.2];

/// A word of the index. The word that was asked for has the weight 1.
pub(crate) struct WordVariant {
    pub(crate) term: Term,
    pub(crate) weight: f32,
}

/// Words, with the number of their claims.
#[derive(Default)]
struct WordCounts(BTreeMap<String, u64>);

/// Counts a word of a dictionary.
type CountWord<'a> = dyn FnMut(&str, &TermInfo) -> tantivy::Result<()> + 'a;

impl ClaimFinder {
    /// All that stands for a word, in claims, notes and sources.
    pub(crate) fn variants(
        &self,
        word: &str,
        visible: Option<&VisiblePart<'_>>,
    ) -> Result<Vec<WordVariant>, SearchError> {
        let length = word.chars().count();
        let mut found = Vec::new();
        for field in self.fields.of_words() {
            let term = Term::from_field_text(field, word);
            let occurs = match visible {
                Some(visible) => !visible.with_term(&term)?.is_empty(),
                None => self.searcher.doc_freq(&term)? > 0,
            };
            if occurs {
                found.push(WordVariant { term, weight: 1.0 });
            }
        }
        if found.is_empty() {
            found = self.longer(word, usize::MAX, visible)?;
        } else if length >= INFLECTED_FROM {
            found.extend(self.longer(word, length + INFLECTION_MAX, visible)?);
        }
        for (places, (from, weight)) in (1..).zip(MISSPELT_FROM.into_iter().zip(AS_MISSPELT)) {
            if found.is_empty() && length >= from {
                found = self.misspelt(word, (places, weight), visible)?;
            }
        }
        Ok(found)
    }

    /// Other words that begin with this one, up to a length.
    fn longer(
        &self,
        word: &str,
        length_max: usize,
        visible: Option<&VisiblePart<'_>>,
    ) -> Result<Vec<WordVariant>, SearchError> {
        let end = format!("{word}{}", char::MAX);
        self.most_frequent(AS_BEGINNING, visible, |dictionary, count| {
            let mut words = dictionary.range().gt(word).lt(&end).into_stream()?;
            while words.advance() {
                let other = String::from_utf8_lossy(words.key());
                if other.chars().count() <= length_max {
                    count(&other, words.value())?;
                }
            }
            Ok(())
        })
    }

    /// Words that differ from this one in so many places.
    fn misspelt(
        &self,
        word: &str,
        (places, weight): (u8, f32),
        visible: Option<&VisiblePart<'_>>,
    ) -> Result<Vec<WordVariant>, SearchError> {
        // The automaton is costly to build, and the same for all fields and segments.
        let term = Term::from_field_text(self.fields.words, word);
        let automaton = FuzzyTermQuery::new(term, places, true).automaton()?;
        self.most_frequent(weight, visible, |dictionary, count| {
            let mut words = dictionary.search(&automaton).into_stream()?;
            while words.advance() {
                count(&String::from_utf8_lossy(words.key()), words.value())?;
            }
            Ok(())
        })
    }

    /// Of the words that `pick` takes from each dictionary, those with the most claims.
    fn most_frequent(
        &self,
        weight: f32,
        visible: Option<&VisiblePart<'_>>,
        pick: impl Fn(&TermDictionary, &mut CountWord<'_>) -> tantivy::Result<()>,
    ) -> Result<Vec<WordVariant>, SearchError> {
        let mut found = Vec::new();
        for field in self.fields.of_words() {
            let mut counts = WordCounts::default();
            for (number, segment) in (0..).zip(self.searcher.segment_readers()) {
                let index = segment.inverted_index(field)?;
                pick(index.terms(), &mut |word, info| {
                    let claims = match visible {
                        Some(visible) => {
                            visible.with_word((number, field), (&index, info))?.len() as u64
                        }
                        None => info.doc_freq.into(),
                    };
                    counts.add(word, claims);
                    Ok(())
                })?;
            }
            found.extend(counts.most(field).map(|term| WordVariant { term, weight }));
        }
        Ok(found)
    }
}

impl WordCounts {
    fn add(&mut self, word: &str, claims: u64) {
        if claims > 0 {
            *self.0.entry(word.to_owned()).or_default() += claims;
        }
    }

    fn most(self, field: Field) -> impl Iterator<Item = Term> {
        let mut words: Vec<_> = self.0.into_iter().collect();
        words.sort_by_key(|(_, claims)| Reverse(*claims));
        let most = words.into_iter().take(VARIANTS_MAX);
        most.map(move |(word, _)| Term::from_field_text(field, &word))
    }
}

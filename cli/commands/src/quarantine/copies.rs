//! Near-duplicate detection for texts: MinHash over three-word shingles, with locality-sensitive
//! hashing by bands.
//!
//! Only long texts are compared. Independent authors often write the same name or phrase, but not
//! the same long text.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::hash::{DefaultHasher, Hash as _, Hasher as _};
use unicode_segmentation::UnicodeSegmentation as _;

/// Minimum number of words for a text to be checked for near-duplicates.
const WORDS_MIN: usize = 12;
/// Minimum length of a compared text in bytes. In scripts with one character per word, twelve words
/// may be just a name.
const BYTES_MIN: usize = 72;
/// Number of consecutive words that are hashed together (a shingle) to detect near-duplicate texts.
const RUN: usize = 3;
/// Number of hashes in a text's MinHash signature. The fraction that match estimates the similarity
/// of two texts.
const HASHES: usize = 32;
/// Hashes per band. Texts are compared if any band matches completely, which finds 98 % of the
/// pairs that are 80 % similar.
const BAND: usize = 4;
/// Minimum number of matching hashes for two texts to be near-duplicates: three quarters.
const ALIKE_MIN: usize = 24;
/// Maximum number of remembered texts, at about 500 bytes each. The oldest are evicted.
const TEXTS_MAX: usize = 100_000;
/// Maximum number of texts in one bucket of the near-duplicate index. Only the earliest are kept,
/// since more add no information.
const FOUND_MAX: usize = 64;

/// The MinHash signature of a text.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct TextSketch([u32; HASHES]);

impl TextSketch {
    /// Computes the sketch of a text, or `None` if it is too short. Takes about 3 us per 100 words.
    pub(super) fn of(text: &str) -> Option<Self> {
        let lower = text.to_lowercase();
        let words: Vec<_> = lower.unicode_words().collect();
        if words.len() < WORDS_MIN || text.len() < BYTES_MIN {
            return None;
        }
        let mut smallest = [u32::MAX; HASHES];
        for run in words.windows(RUN) {
            let mut hasher = DefaultHasher::new();
            run.hash(&mut hasher);
            let mut state = hasher.finish();
            for smallest in &mut smallest {
                state = mixed(state);
                *smallest = (*smallest).min((state >> 32) as u32);
            }
        }
        Some(Self(smallest))
    }

    fn is_like(&self, other: &Self) -> bool {
        let equal = self.0.iter().zip(&other.0).filter(|(one, two)| one == two);
        equal.count() >= ALIKE_MIN
    }

    /// Splits the MinHash signature into numbered slices (bands), which are the keys for looking up
    /// similar texts.
    fn bands(&self) -> impl Iterator<Item = (usize, Vec<u32>)> {
        self.0.chunks(BAND).map(<[u32]>::to_vec).enumerate()
    }
}

/// One step of the `SplitMix64` pseudo-random generator.
fn mixed(state: u64) -> u64 {
    let state = state.wrapping_add(0x9e37_79b9_7f4a_7c15);
    let state = (state ^ (state >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
    let state = (state ^ (state >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
    state ^ (state >> 31)
}

/// A bounded similarity index of the texts seen so far, each with an attached value.
#[derive(Debug)]
pub(super) struct KnownTexts<T> {
    texts: VecDeque<(TextSketch, T)>,
    /// The sequence number of the oldest entry in `texts`.
    first: u64,
    /// The buckets of the near-duplicate index. Maps a band (a slice of a MinHash signature, with
    /// its position) to the ascending sequence numbers of the texts that have it.
    bands: BTreeMap<(usize, Vec<u32>), Vec<u64>>,
}

impl<T> Default for KnownTexts<T> {
    fn default() -> Self {
        Self {
            texts: VecDeque::new(),
            first: 0,
            bands: BTreeMap::new(),
        }
    }
}

impl<T> KnownTexts<T> {
    /// Returns the values of all near-duplicates of `sketch`, oldest first.
    pub(super) fn alike(&self, sketch: &TextSketch) -> Vec<&T> {
        let places = self.places(sketch).into_iter();
        let texts = places.filter_map(|place| self.texts.get(place));
        texts.map(|(_, known)| known).collect()
    }

    /// Returns the value of the oldest near-duplicate of `sketch`, if any.
    pub(super) fn first_alike(&mut self, sketch: &TextSketch) -> Option<&mut T> {
        let place = *self.places(sketch).first()?;
        self.texts.get_mut(place).map(|(_, known)| known)
    }

    fn places(&self, sketch: &TextSketch) -> Vec<usize> {
        let found = sketch.bands().filter_map(|band| self.bands.get(&band));
        let found: BTreeSet<_> = found.flatten().copied().collect();
        let places = found.into_iter();
        let places = places.filter_map(|number| usize::try_from(number - self.first).ok());
        let is_like = |place: &usize| {
            let text = self.texts.get(*place);
            text.is_some_and(|(other, _)| other.is_like(sketch))
        };
        places.filter(is_like).collect()
    }

    /// Adds a text, and evicts the oldest if the index is full.
    pub(super) fn add(&mut self, sketch: TextSketch, known: T) {
        let number = self.first + self.texts.len() as u64;
        for band in sketch.bands() {
            let found = self.bands.entry(band).or_default();
            if found.len() < FOUND_MAX {
                found.push(number);
            }
        }
        self.texts.push_back((sketch, known));
        if self.texts.len() > TEXTS_MAX
            && let Some((oldest, _)) = self.texts.pop_front()
        {
            for band in oldest.bands() {
                let is_left = self.bands.get_mut(&band).is_some_and(|found| {
                    found.retain(|number| *number != self.first);
                    !found.is_empty()
                });
                if !is_left {
                    self.bands.remove(&band);
                }
            }
            self.first += 1;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const REPORT: &str = "The committee met on Tuesday and found that the new bridge over the \
                          river cannot carry lorries of more than twelve tons until its northern \
                          pier has been repaired";

    fn are_alike(one: &str, other: &str) -> bool {
        let mut known = KnownTexts::default();
        known.add(TextSketch::of(one).unwrap(), ());
        !known.alike(&TextSketch::of(other).unwrap()).is_empty()
    }

    #[test]
    fn a_text_with_a_word_changed_is_the_same_and_one_on_the_same_matter_is_not() {
        assert!(are_alike(REPORT, &REPORT.to_uppercase()));
        assert!(are_alike(REPORT, &format!("{REPORT}!! Read more")));
        assert!(are_alike(REPORT, &REPORT.replace("Tuesday", "Monday")));
        let reworded = "Lorries of more than twelve tons may not cross the new bridge, the \
                        committee said after it had met, as the northern pier must be \
                        repaired first";
        assert!(!are_alike(REPORT, reworded));
    }

    #[test]
    fn short_texts_are_not_compared() {
        for short in [
            "La Paz",
            "The capital of Bolivia is Sucre, and its government sits in La Paz",
            "中华人民共和国国家卫生健康委员会",
        ] {
            assert_eq!(TextSketch::of(short), None, "{short}");
        }
    }

    #[test]
    fn the_oldest_texts_go_and_leave_nothing_behind() {
        let mut known = KnownTexts::default();
        let text = |number: usize| {
            let words = (0..WORDS_MIN).map(|word| format!("word{}", number * 100 + word));
            TextSketch::of(&words.collect::<Vec<_>>().join(" ")).unwrap()
        };
        for number in 0..TEXTS_MAX + 10 {
            known.add(text(number), number);
        }
        assert_eq!(known.texts.len(), TEXTS_MAX);
        assert!(known.alike(&text(9)).is_empty());
        assert_eq!(known.alike(&text(10)), [&10]);
        let listed: usize = known.bands.values().map(Vec::len).sum();
        assert_eq!(listed, TEXTS_MAX * HASHES / BAND);
    }
}

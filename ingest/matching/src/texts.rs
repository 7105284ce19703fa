//! Text similarity: the cosine of letter trigrams ("triples"), weighted by rarity.

use unicode_normalization::UnicodeNormalization as _;
use unicode_normalization::char::is_combining_mark;

/// Maximum characters of a text that are compared.
const CHARS_MAX: usize = 300;
const ROMAN_NUMERALS: [&str; 9] = ["i", "ii", "iii", "iv", "v", "vi", "vii", "viii", "ix"];
/// Number of hash buckets for trigrams.
pub(crate) const TRIPLE_NUMBERS: usize = 1 << 20;

/// The sorted trigram hashes of some texts.
#[derive(Default)]
pub(crate) struct TripleSet {
    pub(crate) triples: Box<[u32]>,
    /// The sum of the trigrams' weights.
    weight: f32,
}

/// The squared inverse document frequency of each trigram.
pub(crate) struct TripleWeights(Vec<f32>);

/// Two measures of the overlap between trigram sets, each from 0 to 1.
#[derive(Clone, Copy, Default)]
pub(crate) struct TripleOverlap {
    pub(crate) cosine: f32,
    /// The weight of the shared trigrams, divided by the total weight of the lighter set.
    pub(crate) containment: f32,
}

/// Normalises a text: lower case, no accents or punctuation, and single spaces between words.
pub(crate) fn folded(text: &str) -> String {
    let letters = text.nfkd().filter(|it| !is_combining_mark(*it));
    let mut folded = String::new();
    for letter in letters.flat_map(char::to_lowercase).take(CHARS_MAX) {
        let parts_words = letter.is_whitespace() || ",;:_|()[]".contains(letter);
        if letter.is_alphanumeric() {
            folded.push(letter);
        } else if parts_words && !folded.is_empty() && !folded.ends_with(' ') {
            folded.push(' ');
        }
    }
    folded.truncate(folded.trim_end().len());
    // The last word of `Gasherbrum II` is a number, which sets it apart from `Gasherbrum III`.
    let last = folded.rsplit_once(' ').map_or("", |(_, last)| last);
    if let Some(place) = ROMAN_NUMERALS.iter().position(|it| *it == last) {
        folded.truncate(folded.len() - last.len());
        folded += &(place + 1).to_string();
    }
    folded
}

/// Whether two folded texts differ at most in their spaces.
pub(crate) fn have_the_same_letters(one: &str, other: &str) -> bool {
    let letters = |text| str::bytes(text).filter(|it| *it != b' ');
    letters(one).eq(letters(other))
}

/// FNV-1a, which is the same in every run.
pub(crate) fn hash(items: impl IntoIterator<Item = u32>) -> u32 {
    let step = |hash: u32, item: u32| (hash ^ item).wrapping_mul(0x0100_0193);
    let hash = items.into_iter().fold(0x811c_9dc5, step);
    hash ^ (hash >> 15)
}

/// Returns the sorted, unique trigram hashes of the words in normalised texts.
pub(crate) fn triples<'t>(texts: impl IntoIterator<Item = &'t str>) -> Vec<u32> {
    let mut triples = Vec::new();
    for word in texts.into_iter().flat_map(|text| text.split(' ')) {
        let mut window = [' '; 3];
        for (place, letter) in word.chars().chain([' ']).enumerate() {
            window = [window[1], window[2], letter];
            if place > 0 {
                triples.push(hash(window.map(u32::from)) % TRIPLE_NUMBERS as u32);
            }
        }
    }
    triples.sort_unstable();
    triples.dedup();
    triples
}

impl TripleWeights {
    /// Computes the weights from the trigrams of all rows. `rows` is the number of rows.
    pub(crate) fn of<'t>(rows: usize, triples: impl Iterator<Item = &'t Vec<u32>>) -> Self {
        let mut counts = vec![0_u32; TRIPLE_NUMBERS];
        for triple in triples.flatten() {
            counts[*triple as usize] += 1;
        }
        // A trigram shared by one matching pair occurs twice, so a count of 2 gets the maximum
        // weight.
        let weight = |count: u32| (rows as f32 / count.max(2) as f32).ln_1p().powi(2);
        Self(counts.into_iter().map(weight).collect())
    }

    pub(crate) fn set(&self, triples: Vec<u32>) -> TripleSet {
        TripleSet {
            weight: triples.iter().map(|it| self.0[*it as usize]).sum(),
            triples: triples.into(),
        }
    }

    pub(crate) fn overlap(&self, one: &TripleSet, other: &TripleSet) -> TripleOverlap {
        let (mut left, mut right, mut shared) = (0, 0, 0.0);
        while let (Some(a), Some(b)) = (one.triples.get(left), other.triples.get(right)) {
            if a == b {
                shared += self.0[*a as usize];
            }
            left += usize::from(a <= b);
            right += usize::from(b <= a);
        }
        if shared == 0.0 {
            return TripleOverlap::default();
        }
        TripleOverlap {
            cosine: shared / (one.weight * other.weight).sqrt(),
            containment: shared / one.weight.min(other.weight),
        }
    }
}

//! Finds similar claims, by the cosine of their vectors or the Hamming distance of their image
//! hashes.

use crate::id::VisualHash;
use crate::lens::Millionths;
use crate::record::{ArchivedAssertion, Assertion, Vector};

/// A filter for claims that are similar to a vector or an image.
#[derive(Clone, Debug, PartialEq)]
pub enum SimilarityQuery {
    /// Matches claims whose vector has the same length and a high enough cosine similarity.
    Vector {
        /// The embedding to search for.
        vector: Vector,
        /// The minimum cosine similarity, in millionths.
        similarity: Millionths,
    },
    /// Matches claims whose image hash differs in few enough bits.
    Image {
        /// The perceptual hash of the image to search for.
        hash: VisualHash,
        /// The maximum Hamming distance, 0 to 64.
        bits_max: u32,
    },
}

impl SimilarityQuery {
    /// Whether a claim matches. All nodes agree, because the `f64` sums follow the order of the
    /// elements. Cost: one pass over the vector.
    pub fn fits(&self, claim: &ArchivedAssertion) -> bool {
        self.is_near(
            claim.visual_hash.as_ref().map(|found| &found.0),
            claim.vector.elements(),
        )
    }

    /// A claim's similarity to the query, in millionths: the cosine (at least 0) for vectors, or
    /// the share of equal bits for images. `None` if the claim cannot be compared.
    pub fn likeness(&self, claim: &Assertion) -> Option<Millionths> {
        let image = claim.visual_hash.as_ref().map(|found| &found.0);
        self.measure(image, claim.vector.elements())
    }

    /// An archived claim's similarity to the query, as `likeness` computes it.
    pub fn likeness_of_stored(&self, claim: &ArchivedAssertion) -> Option<Millionths> {
        let image = claim.visual_hash.as_ref().map(|found| &found.0);
        self.measure(image, claim.vector.elements())
    }

    fn measure(
        &self,
        image: Option<&[u8; 8]>,
        elements: impl ExactSizeIterator<Item = f32>,
    ) -> Option<Millionths> {
        match self {
            Self::Image { hash, .. } => {
                Some(u64::from(64 - bits_apart(&hash.0, image?)) * 1_000_000 / 64)
            }
            Self::Vector { vector, .. } => cosine(vector, elements).map(millionths),
        }
    }

    /// Like [`SimilarityQuery::fits`], for a claim that is not archived.
    pub fn fits_body(&self, claim: &Assertion) -> bool {
        self.is_near(
            claim.visual_hash.as_ref().map(|found| &found.0),
            claim.vector.elements(),
        )
    }

    fn is_near(
        &self,
        image: Option<&[u8; 8]>,
        elements: impl ExactSizeIterator<Item = f32>,
    ) -> bool {
        match self {
            Self::Image { hash, bits_max } => {
                image.is_some_and(|found| bits_apart(&hash.0, found) <= *bits_max)
            }
            Self::Vector { vector, similarity } => {
                cosine(vector, elements).is_some_and(|cosine| cosine * 1e6 >= *similarity as f64)
            }
        }
    }
}

#[expect(
    clippy::cast_possible_truncation,
    clippy::cast_sign_loss,
    reason = "it is from 0 to 1,000,000 by then"
)]
fn millionths(cosine: f64) -> Millionths {
    // Rounding errors may push the cosine slightly above 1.
    (cosine.clamp(0.0, 1.0) * 1e6).round() as Millionths
}

/// How many bits of two hashes differ.
pub fn bits_apart(one: &[u8; 8], other: &[u8; 8]) -> u32 {
    (u64::from_le_bytes(*one) ^ u64::from_le_bytes(*other)).count_ones()
}

/// The cosine similarity of two vectors; `None` if their lengths differ or one is all zeros.
fn cosine(one: &Vector, other: impl ExactSizeIterator<Item = f32>) -> Option<f64> {
    if one.elements().len() != other.len() {
        return None;
    }
    let mut product = 0.0;
    let mut square = 0.0;
    let mut other_square = 0.0;
    for (one, other) in one.elements().map(f64::from).zip(other.map(f64::from)) {
        product += one * other;
        square += one * one;
        other_square += other * other;
    }
    let lengths = f64::sqrt(square) * f64::sqrt(other_square);
    (lengths > 0.0).then(|| product / lengths)
}

#[test]
fn a_vector_is_near_by_its_direction_alone() {
    let vector = |elements: &[f64]| Vector::new(elements).unwrap();
    let of = |one: &[f64], other: &[f64]| {
        let archive = rkyv::to_bytes::<rkyv::rancor::Error>(&vector(other)).unwrap();
        cosine(
            &vector(one),
            rkyv::access::<crate::record::ArchivedVector, rkyv::rancor::Error>(&archive)
                .unwrap()
                .elements(),
        )
    };
    assert_eq!(of(&[1.0, 0.0], &[8.0, 0.0]), Some(1.0));
    assert_eq!(of(&[1.0, 0.0], &[0.0, 8.0]), Some(0.0));
    assert_eq!(of(&[1.0, 0.0], &[-0.5, 0.0]), Some(-1.0));
    assert_eq!(
        (of(&[1.0], &[1.0, 0.0]), of(&[0.0, 0.0], &[1.0, 0.0])),
        (None, None)
    );
    assert_eq!(bits_apart(&[0xff; 8], &[0xfe; 8]), 8);
}

//! Finds similar claims, by the cosine of their vectors or the Hamming distance of their image
//! hashes.
//!
//! Two vectors are compared only if they name the same model, or if neither names one.

use crate::id::VisualHash;
use crate::lens::Millionths;
use crate::record::{ArchivedAssertion, Assertion, Embedding, MODEL_META_KEY, ModelName, Vector};

/// A filter for claims that are similar to a vector or an image.
#[derive(Clone, Debug, PartialEq)]
pub enum SimilarityQuery {
    /// Matches claims whose vector has the same model and length, and a high enough cosine.
    Vector {
        /// The embedding to search for.
        vector: Vector,
        /// The model that made the vector; `None` matches only vectors without a model.
        model: Option<ModelName>,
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

/// The parts of a record that a [`SimilarityQuery`] compares.
struct ComparedParts<'a, Elements> {
    image: Option<&'a [u8; 8]>,
    model: Option<&'a str>,
    elements: Elements,
}

impl SimilarityQuery {
    /// The model of the query's vector, if it names one.
    pub fn model(&self) -> Option<&ModelName> {
        match self {
            Self::Vector { model, .. } => model.as_ref(),
            Self::Image { .. } => None,
        }
    }

    /// Whether a claim matches. All nodes agree, because the `f64` sums follow the order of the
    /// elements. Cost: one pass over the vector.
    pub fn fits(&self, claim: &ArchivedAssertion) -> bool {
        self.is_near(stored_parts(claim))
    }

    /// Like [`SimilarityQuery::fits`], for a claim that is not archived.
    pub fn fits_body(&self, claim: &Assertion) -> bool {
        self.is_near(claim_parts(claim))
    }

    /// Like [`SimilarityQuery::fits`], for a vector that was added to a claim.
    pub fn fits_embedding(&self, embedding: &Embedding) -> bool {
        self.is_near(embedding_parts(embedding))
    }

    /// A claim's similarity to the query, in millionths: the cosine (at least 0) for vectors, or
    /// the share of equal bits for images. `None` if the claim cannot be compared.
    pub fn likeness(&self, claim: &Assertion) -> Option<Millionths> {
        self.measure(claim_parts(claim))
    }

    /// An archived claim's similarity to the query, as `likeness` computes it.
    pub fn likeness_of_stored(&self, claim: &ArchivedAssertion) -> Option<Millionths> {
        self.measure(stored_parts(claim))
    }

    /// An added vector's similarity to the query, as `likeness` computes it.
    pub fn similarity_of_embedding(&self, embedding: &Embedding) -> Option<Millionths> {
        self.measure(embedding_parts(embedding))
    }

    fn measure(
        &self,
        parts: ComparedParts<'_, impl ExactSizeIterator<Item = f32>>,
    ) -> Option<Millionths> {
        match self {
            Self::Image { hash, .. } => {
                Some(u64::from(64 - bits_apart(&hash.0, parts.image?)) * 1_000_000 / 64)
            }
            Self::Vector { vector, model, .. } => {
                parts.cosine(vector, model.as_ref()).map(millionths)
            }
        }
    }

    fn is_near(&self, parts: ComparedParts<'_, impl ExactSizeIterator<Item = f32>>) -> bool {
        match self {
            Self::Image { hash, bits_max } => parts
                .image
                .is_some_and(|found| bits_apart(&hash.0, found) <= *bits_max),
            Self::Vector {
                vector,
                model,
                similarity,
            } => {
                let cosine = parts.cosine(vector, model.as_ref());
                cosine.is_some_and(|cosine| cosine * 1e6 >= *similarity as f64)
            }
        }
    }
}

impl<Elements: ExactSizeIterator<Item = f32>> ComparedParts<'_, Elements> {
    fn cosine(self, vector: &Vector, model: Option<&ModelName>) -> Option<f64> {
        if self.model != model.map(ModelName::as_str) {
            return None;
        }
        cosine(vector, self.elements)
    }
}

/// The model that a claim names for its own vector.
pub fn own_model(claim: &ArchivedAssertion) -> Option<&str> {
    let mut meta = claim.meta.pairs();
    meta.find_map(|(key, text)| (key == MODEL_META_KEY).then_some(text))
}

fn stored_parts(
    claim: &ArchivedAssertion,
) -> ComparedParts<'_, impl ExactSizeIterator<Item = f32>> {
    ComparedParts {
        image: claim.visual_hash.as_ref().map(|found| &found.0),
        model: own_model(claim),
        elements: claim.vector.elements(),
    }
}

fn claim_parts(claim: &Assertion) -> ComparedParts<'_, impl ExactSizeIterator<Item = f32>> {
    ComparedParts {
        image: claim.visual_hash.as_ref().map(|found| &found.0),
        model: claim.meta.get(MODEL_META_KEY),
        elements: claim.vector.elements(),
    }
}

fn embedding_parts(embedding: &Embedding) -> ComparedParts<'_, impl ExactSizeIterator<Item = f32>> {
    ComparedParts {
        image: None,
        model: Some(embedding.model.as_str()),
        elements: embedding.vector.elements(),
    }
}

/// Converts a cosine to millionths. A negative one becomes 0.
#[expect(
    clippy::cast_possible_truncation,
    clippy::cast_sign_loss,
    reason = "it is from 0 to 1,000,000 by then"
)]
pub fn millionths(cosine: f64) -> Millionths {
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

#[test]
fn vectors_of_different_models_are_never_compared() {
    let models = [None, Some("a"), Some("b")];
    for asked in models {
        let query = SimilarityQuery::Vector {
            vector: Vector::new(&[1.0]).unwrap(),
            model: asked.map(|name| ModelName::new(name).unwrap()),
            similarity: 0,
        };
        for model in models {
            let parts = || ComparedParts {
                image: None,
                model,
                elements: std::iter::once(1.0_f32),
            };
            assert_eq!(query.is_near(parts()), asked == model);
            assert_eq!(query.measure(parts()).is_some(), asked == model);
        }
    }
}

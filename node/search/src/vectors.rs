//! Quantised copies of vectors (one byte per element), and image hashes.
//!
//! A segment's copies are loaded into memory once, and a search compares its vector with all of
//! them. Dot products use integers, so every node computes the same cosine.

use crate::index::SearchError;
use crate::schema::{Fields, model_key};
use model::lens::Millionths;
use model::near::{SimilarityQuery, bits_apart};
use model::record::ModelName;
use std::collections::BTreeMap;
use tantivy::schema::Value as _;
use tantivy::{DocId, SegmentReader, TantivyDocument};

/// How much quantisation may lower a similarity. The threshold of a search is relaxed by this
/// amount.
const COPY_ERROR: Millionths = 20_000;

/// The vectors and images of one segment.
#[derive(Default)]
pub(crate) struct SegmentVectors {
    /// The quantised vectors, grouped by the key of their model and by dimension.
    vectors: BTreeMap<(u64, usize), CopiedVectors>,
    images: CopiedVectors,
}

/// Quantised vectors of one dimension, or image hashes, in ascending document order.
#[derive(Default)]
struct CopiedVectors {
    documents: Vec<DocId>,
    lengths: Vec<f32>,
    elements: Vec<u8>,
}

/// The vector or image hash that a similarity search compares claims with.
pub(crate) struct WantedLikeness {
    /// The quantised vector, or the image hash.
    elements: Vec<u8>,
    /// The key of the vector's model.
    model: u64,
    /// The Euclidean norm of the quantised vector; `None` for an image.
    length: Option<f32>,
    /// The minimum similarity for a match.
    pub(crate) least: f32,
}

/// The claims of a segment that are comparable with the search's vector or image, in document
/// order.
pub(crate) struct ComparedClaims<'a> {
    pub(crate) documents: &'a [DocId],
    copies: &'a CopiedVectors,
    wanted: &'a WantedLikeness,
}

/// Encodes a vector for the index. Returns `None` if it has no direction.
pub(crate) fn stored(model: Option<&str>, elements: &[f32]) -> Option<Vec<u8>> {
    let copied = copy(elements)?;
    Some([model_key(model).to_be_bytes().as_slice(), copied.as_slice()].concat())
}

/// Quantises a vector to one signed byte per element. Returns `None` if it has no direction, like a
/// zero vector.
#[expect(
    clippy::cast_possible_truncation,
    reason = "elements are at most 127 by then"
)]
fn copy(elements: &[f32]) -> Option<Vec<u8>> {
    let largest = elements
        .iter()
        .fold(0.0, |most: f32, element| most.max(element.abs()));
    let copied = |element: &f32| ((element / largest * 127.0).round() as i8).cast_unsigned();
    largest
        .is_normal()
        .then(|| elements.iter().map(copied).collect())
}

fn product(one: &[u8], other: &[u8]) -> f32 {
    let element = |byte: &u8| i32::from(byte.cast_signed());
    let products = one
        .iter()
        .zip(other)
        .map(|(one, other)| element(one) * element(other));
    products.sum::<i32>() as f32
}

impl SegmentVectors {
    /// Loads the vectors and image hashes of `documents`, which must be in ascending order.
    pub(crate) fn read(
        segment: &SegmentReader,
        fields: &Fields,
        documents: &[DocId],
    ) -> Result<Self, SearchError> {
        let mut all = Self::default();
        let store = segment.get_store_reader(1)?;
        for number in documents {
            let document: TantivyDocument = store.get(*number)?;
            let vectors = document.get_all(fields.vector);
            for (model, vector) in vectors.filter_map(|it| it.as_bytes()?.split_first_chunk::<8>())
            {
                all.vectors
                    .entry((u64::from_be_bytes(*model), vector.len()))
                    .or_default()
                    .push(*number, vector);
            }
            if let Some(image) = document
                .get_first(fields.image)
                .and_then(|it| it.as_bytes())
            {
                all.images.push(*number, image);
            }
        }
        all.vectors
            .values_mut()
            .for_each(|copies| copies.elements.shrink_to_fit());
        Ok(all)
    }

    /// Returns the memory used by the vectors' elements, in bytes.
    pub(crate) fn bytes(&self) -> usize {
        self.vectors
            .values()
            .map(|copies| copies.elements.len())
            .sum()
    }

    /// Iterates over the documents that have a vector of this model, grouped by dimension.
    pub(crate) fn by_length(
        &self,
        model: Option<&ModelName>,
    ) -> impl Iterator<Item = (usize, &[DocId])> {
        let model = model_key(model.map(ModelName::as_str));
        self.vectors
            .range((model, 0)..=(model, usize::MAX))
            .map(|((_, length), copies)| (*length, copies.documents.as_slice()))
    }

    pub(crate) fn compared<'a>(&'a self, wanted: &'a WantedLikeness) -> Option<ComparedClaims<'a>> {
        let copies = match wanted.length {
            Some(_) => self.vectors.get(&(wanted.model, wanted.elements.len()))?,
            None => &self.images,
        };
        Some(ComparedClaims {
            documents: &copies.documents,
            copies,
            wanted,
        })
    }
}

impl CopiedVectors {
    fn push(&mut self, document: DocId, elements: &[u8]) {
        self.documents.push(document);
        self.lengths.push(product(elements, elements).sqrt());
        self.elements.extend_from_slice(elements);
    }
}

impl WantedLikeness {
    /// Prepares a similarity query. Returns `None` if its vector has no direction, like a zero
    /// vector.
    pub(crate) fn of(near: &SimilarityQuery) -> Option<Self> {
        let model = model_key(near.model().map(ModelName::as_str));
        Some(match near {
            SimilarityQuery::Image { hash, bits_max } => Self {
                elements: hash.0.to_vec(),
                model,
                length: None,
                least: 1.0 - *bits_max as f32 / 64.0,
            },
            SimilarityQuery::Vector {
                vector, similarity, ..
            } => {
                let elements = copy(vector.as_slice())?;
                Self {
                    model,
                    length: Some(product(&elements, &elements).sqrt()),
                    least: (*similarity as f32 - COPY_ERROR as f32) / 1e6,
                    elements,
                }
            }
        })
    }
}

impl ComparedClaims<'_> {
    /// Returns the similarity of the claim at index `place` in `documents`: the cosine for vectors,
    /// or the fraction of equal bits for images.
    pub(crate) fn likeness(&self, place: usize) -> Option<f32> {
        let wanted = self.wanted.elements.as_slice();
        let elements = self
            .copies
            .elements
            .get(place * wanted.len()..)?
            .get(..wanted.len())?;
        let Some(length) = self.wanted.length else {
            let bits = bits_apart(wanted.try_into().ok()?, elements.try_into().ok()?);
            return Some(1.0 - bits as f32 / 64.0);
        };
        Some(product(wanted, elements) / (length * self.copies.lengths.get(place)?))
    }
}

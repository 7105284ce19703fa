//! Finds similar claims: by the cosine of their vectors, and by the number of bits in which their
//! images' hashes differ.
//!
//! A node keeps a small copy of each vector in memory, a byte an element, and compares a search
//! with all of them: 100,000 vectors of 768 elements take some 80 MB and a few hundredths of a
//! second. The copies only say where to look. The coordinator reads the claims and measures them
//! exactly ([`SimilarityQuery::likeness`]).
//!
//! The copies follow the log in the background ([`QueryCoordinator::follow_log`]); a search reads
//! the records that came since. After a start, a search does not wait for the copies: it is refused
//! until they are made.

use crate::lock;
use crate::read::QueryCoordinator;
use crate::read::scan::ScanError;
use crate::world::BrokenWork;
use model::near::{SimilarityQuery, bits_apart};
use model::record::{Predicate, Subject};
use model::search::QuestionScope;
use model::{Home, Question, Stamp};
use proto::HomeSet;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::Duration;
use storage::log::LogPosition;
use storage::reference::{ReferenceAnchor, ReferenceKind};
use storage::store::{ReadError, StoreReader};
use storage::stored::StoredRecord;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tokio::time::{sleep, timeout};

/// The most questions that one search finds: those with the nearest claims.
pub(crate) const FOUND_MAX: usize = 1_024;
/// How much less a copy may seem alike than its vector is.
const COPY_ERROR: f32 = 0.02;
/// Elements are allocated for so many vectors at a time.
const BLOCK_VECTORS: usize = 1_024;
/// The most bytes that the copies take.
const BYTES_MAX: usize = 4 << 30;
/// How many claims are read in one step.
const CLAIMS_AT_ONCE: usize = 512;
/// Reading a claim costs as much as so many elements of its vector.
const CLAIM_WORK: usize = 256;
/// The most that a search reads itself, in elements: 4,096 vectors of 768, in a fifth of a second.
const TAIL_WORK_MAX: usize = 4 << 20;
/// The pause between steps while vectors come.
const BUSY_PAUSE: Duration = Duration::from_millis(20);
/// The pause between steps while only other records come.
const IDLE_PAUSE: Duration = Duration::from_millis(500);
/// How often an idle node looks whether its index was replaced.
const LOOK_EVERY: Duration = Duration::from_secs(10);

/// What is kept of one node's claims.
pub(crate) struct SimilarClaims {
    copies: Mutex<CopyGenerations>,
    /// One looks at a time.
    turns: Arc<Semaphore>,
}

impl Default for SimilarClaims {
    fn default() -> Self {
        Self {
            copies: Mutex::default(),
            turns: Arc::new(Semaphore::new(1)),
        }
    }
}

#[derive(Default)]
struct CopyGenerations {
    answering: KeptClaims,
    /// After an erasure all copies are made anew, beside those that answer.
    next: KeptClaims,
}

#[derive(Default)]
struct KeptClaims {
    /// How many records were erased when it was begun.
    erased: u64,
    /// Up to where the log was gone over, in the index of this number.
    read: Option<(u64, LogPosition)>,
    questions: Vec<(Home, Question)>,
    /// By question, its number.
    numbers: BTreeMap<Question, usize>,
    images: Vec<([u8; 8], usize)>,
    /// By the number of elements.
    vectors: BTreeMap<usize, CopiedVectors>,
    /// How many bytes the elements take.
    bytes: usize,
    /// How much was read into it, in elements.
    work: usize,
}

/// Where a step over the log ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum LogProgress {
    /// More claims wait to be read.
    Behind,
    /// Searches find all, and another step may have work soon.
    CaughtUp,
    /// There was nothing to do.
    NothingNew,
}

/// Copies of vectors with one number of elements.
#[derive(Default)]
struct CopiedVectors {
    /// Of each what its elements are to be multiplied by, and the number of its question.
    heads: Vec<(f32, usize)>,
    /// The elements of [`BLOCK_VECTORS`] vectors each.
    blocks: Vec<Vec<i8>>,
}

/// A vector of length 1, each element a byte.
struct CopiedVector {
    factor: f32,
    elements: Vec<i8>,
}

impl CopiedVector {
    /// Nothing for a vector without a direction.
    #[expect(
        clippy::cast_possible_truncation,
        reason = "elements are at most 127 after they were divided"
    )]
    fn of(elements: impl Iterator<Item = f32>) -> Option<Self> {
        let elements: Vec<f32> = elements.collect();
        let square: f32 = elements.iter().map(|element| element * element).sum();
        let length = square.sqrt();
        let largest = elements
            .iter()
            .fold(0.0, |most: f32, element| most.max(element.abs()));
        if !length.is_normal() || !largest.is_normal() {
            return None;
        }
        let copied = |element: &f32| (element / largest * 127.0).round() as i8;
        Some(Self {
            factor: largest / length / 127.0,
            elements: elements.iter().map(copied).collect(),
        })
    }
}

/// The product of two copies, element by element.
fn product(one: &[i8], other: &[i8]) -> i32 {
    let products = one.iter().zip(other);
    products
        .map(|(one, other)| i32::from(*one) * i32::from(*other))
        .sum()
}

impl std::fmt::Debug for SimilarClaims {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("SimilarClaims").finish_non_exhaustive()
    }
}

impl SimilarClaims {
    /// Waits for a turn to search. The caller holds the permit while it searches.
    pub(crate) async fn turn(&self) -> Option<OwnedSemaphorePermit> {
        Arc::clone(&self.turns).acquire_owned().await.ok()
    }

    /// The `wanted` questions of these homes with the claims that are nearest, ascending. Cost: a
    /// read of the claims with a vector or an image that came since the last time, and a pass over
    /// all copies.
    pub(crate) fn questions(
        &self,
        reader: &StoreReader,
        near: (&SimilarityQuery, &QuestionScope),
        (homes, wanted): (&HomeSet, usize),
    ) -> Result<BTreeSet<Question>, ScanError> {
        let kept = &mut self.copies().answering;
        kept.read_tail(reader, TAIL_WORK_MAX)?;
        if kept.bytes > BYTES_MAX {
            return Err(ScanError::TooManyVectors);
        }
        Ok(kept.find(near, homes, wanted.min(FOUND_MAX)))
    }

    /// Reads a step on, and says how far that got.
    fn follow(&self, reader: &StoreReader) -> Result<LogProgress, ReadError> {
        let CopyGenerations { answering, next } = &mut *self.copies();
        let progress = answering.read_on(reader)?;
        if progress == LogProgress::Behind || answering.erased == reader.counts().erased {
            return Ok(progress);
        }
        if next.read_on(reader)? != LogProgress::Behind {
            *answering = std::mem::take(next);
        }
        Ok(LogProgress::CaughtUp)
    }

    fn copies(&self) -> MutexGuard<'_, CopyGenerations> {
        lock(&self.copies)
    }
}

impl QueryCoordinator {
    /// Keeps the copies up to date, in short steps between which searches have their turn.
    pub(crate) async fn follow_log(self: Arc<Self>) {
        let mut stored = self.node.store.state.watch_stored();
        loop {
            stored.borrow_and_update();
            let turn = self.caches.similar.turn().await;
            let caches = Arc::clone(&self.caches);
            let step = self.node.store.read(move |reader| {
                let _turn = turn;
                caches.similar.follow(reader)
            });
            match step.await {
                Ok(Ok(LogProgress::Behind)) => {}
                Ok(Ok(LogProgress::CaughtUp)) => sleep(BUSY_PAUSE).await,
                // An index that is being rebuilt is read once it is whole.
                Ok(Err(ReadError::Rebuilding(_))) => sleep(IDLE_PAUSE).await,
                Ok(Ok(LogProgress::NothingNew)) => {
                    sleep(IDLE_PAUSE).await;
                    timeout(LOOK_EVERY, stored.changed()).await.ok();
                }
                Ok(Err(error)) => {
                    tracing::warn!(
                        error = &error as &dyn std::error::Error,
                        "cannot read the claims with vectors"
                    );
                    sleep(LOOK_EVERY).await;
                }
                Err(BrokenWork) => return, // it was logged
            }
        }
    }
}

impl KeptClaims {
    /// Reads the claims that came last, unless they are more than a search waits for.
    fn read_tail(&mut self, reader: &StoreReader, work_max: usize) -> Result<(), ScanError> {
        let work_before = self.work;
        while self.read_on(reader)? == LogProgress::Behind {
            if self.work.saturating_sub(work_before) >= work_max {
                return Err(ScanError::LoadingVectors);
            }
        }
        Ok(())
    }

    /// Reads at most [`CLAIMS_AT_ONCE`] claims that it has not seen.
    fn read_on(&mut self, reader: &StoreReader) -> Result<LogProgress, ReadError> {
        let index = reader.index_number();
        let from = match self.read {
            Some((read, from)) if read == index => from,
            _ => {
                *self = Self {
                    erased: reader.counts().erased,
                    work: self.work,
                    ..Self::default()
                };
                LogPosition::START
            }
        };
        let referring = (ReferenceAnchor::LIKENESS, ReferenceKind::Likeness);
        let work_before = self.work;
        let mut take = |record| self.take(&record);
        let visited =
            reader.visit_first_referring(referring, from, Stamp::MAX, CLAIMS_AT_ONCE, &mut take)?;
        self.read = Some((index, visited.next));
        Ok(match (visited.is_cut, self.work > work_before) {
            (true, _) => LogProgress::Behind,
            (false, true) => LogProgress::CaughtUp,
            (false, false) => LogProgress::NothingNew,
        })
    }

    fn take(&mut self, record: &StoredRecord) {
        let Some(claim) = record.assertion().map(|signed| &signed.body) else {
            return;
        };
        self.work += CLAIM_WORK + claim.vector.elements().len();
        let image = claim.visual_hash.as_ref();
        let vector = CopiedVector::of(claim.vector.elements());
        let question = Subject::new(claim.subject.as_str())
            .ok()
            .zip(Predicate::new(claim.predicate.as_str()).ok());
        let Some((subject, predicate)) = question else {
            return;
        };
        if image.is_none() && vector.is_none() {
            return;
        }
        let question = Question { subject, predicate };
        let number = *self.numbers.entry(question).or_insert_with_key(|question| {
            self.questions.push((record.home(), question.clone()));
            self.questions.len() - 1
        });
        self.images.extend(image.map(|hash| (hash.0, number)));
        if let Some(vector) = vector {
            self.bytes += vector.elements.len();
            if self.bytes > BYTES_MAX {
                return;
            }
            let vectors = self.vectors.entry(vector.elements.len()).or_default();
            vectors.push(&vector, number);
        }
    }

    fn find(
        &self,
        (near, scope): (&SimilarityQuery, &QuestionScope),
        homes: &HomeSet,
        wanted: usize,
    ) -> BTreeSet<Question> {
        let is_asked = |number: &usize| {
            self.questions
                .get(*number)
                .is_some_and(|(home, question)| homes.contains(*home) && scope.contains(question))
        };
        let mut found: Vec<(f32, usize)> = match near {
            SimilarityQuery::Image { hash, bits_max } => {
                let measured = self
                    .images
                    .iter()
                    .map(|(found, number)| (bits_apart(&hash.0, found), *number));
                let near = measured.filter(|(bits, number)| bits <= bits_max && is_asked(number));
                near.map(|(bits, number)| (-(bits as f32), number))
                    .collect()
            }
            SimilarityQuery::Vector { vector, similarity } => {
                let Some(wanted) = CopiedVector::of(vector.elements()) else {
                    return BTreeSet::new();
                };
                let least = *similarity as f32 / 1e6 - COPY_ERROR;
                let vectors = self.vectors.get(&wanted.elements.len());
                let near = vectors
                    .into_iter()
                    .flat_map(|vectors| vectors.near(&wanted, least));
                near.filter(|(_, number)| is_asked(number)).collect()
            }
        };
        found.sort_unstable_by(|(one, _), (other, _)| other.total_cmp(one));
        let mut nearest = BTreeSet::new();
        let mut seen = BTreeSet::new();
        for (_, number) in found {
            if nearest.len() == wanted {
                break;
            }
            if seen.insert(number) {
                nearest.extend(
                    self.questions
                        .get(number)
                        .map(|(_, question)| question.clone()),
                );
            }
        }
        nearest
    }
}

impl CopiedVectors {
    fn push(&mut self, vector: &CopiedVector, question: usize) {
        if self.heads.len() == self.blocks.len() * BLOCK_VECTORS {
            self.blocks
                .push(Vec::with_capacity(BLOCK_VECTORS * vector.elements.len()));
        }
        self.heads.push((vector.factor, question));
        if let Some(block) = self.blocks.last_mut() {
            block.extend_from_slice(&vector.elements);
        }
    }

    /// How like `wanted` each vector is that is at least so much alike, and its question.
    fn near(&self, wanted: &CopiedVector, least: f32) -> Vec<(f32, usize)> {
        let elements = self
            .blocks
            .iter()
            .flat_map(|block| block.chunks_exact(wanted.elements.len()));
        let mut near = Vec::new();
        for ((factor, number), elements) in self.heads.iter().zip(elements) {
            let cosine = product(&wanted.elements, elements) as f32 * factor * wanted.factor;
            if cosine >= least {
                near.push((cosine, *number));
            }
        }
        near
    }
}

#[cfg(test)]
#[expect(
    clippy::cast_possible_truncation,
    reason = "elements of vectors have 32 bits"
)]
mod tests {
    use super::*;
    use crate::read::answer_cache::tests::{WALL_MS, WrittenChange, agent, open, record};
    use ed25519_dalek::SigningKey;
    use model::record::Vector;
    use model::{RecordBody, RecordId, Timestamp, acceptance};
    use storage::store::StoreWriter;

    /// Directions in a plane, a degree apart, each on a question of its own.
    fn kept(degrees: impl Iterator<Item = usize>) -> KeptClaims {
        let mut kept = KeptClaims::default();
        for degree in degrees {
            let subject = Subject::new(format!("s{degree:04}")).unwrap();
            let predicate = Predicate::new("is").unwrap();
            kept.questions
                .push((Home::of(&subject), Question { subject, predicate }));
            let copied = CopiedVector::of(elements(degree).iter().map(|element| *element as f32));
            let vectors = kept.vectors.entry(3).or_default();
            vectors.push(&copied.unwrap(), kept.questions.len() - 1);
        }
        kept
    }

    fn elements(degree: usize) -> [f64; 3] {
        let angle = (degree as f64).to_radians();
        // As in a record: numbers that are exact in 32 bits.
        [angle.cos(), angle.sin(), 0.25].map(|element| f64::from(element as f32))
    }

    fn nearest(kept: &KeptClaims, degree: usize, wanted: usize) -> Vec<String> {
        let near = SimilarityQuery::Vector {
            vector: Vector::new(&elements(degree)).unwrap(),
            similarity: 900_000,
        };
        let found = kept.find((&near, &QuestionScope::default()), &HomeSet::all(), wanted);
        found
            .iter()
            .map(|question| question.subject.to_string())
            .collect()
    }

    #[test]
    fn the_nearest_questions_are_found_in_every_block() {
        // More than a block, three claims a question.
        let kept = kept((0..BLOCK_VECTORS + 56).map(|number| number % 360));
        for degree in [5, 100, 300] {
            let around = (degree - 5..=degree + 5).map(|degree| format!("s{degree:04}"));
            let around: BTreeSet<_> = around.collect();
            let found = nearest(&kept, degree, 3);
            assert!(
                found.iter().all(|found| around.contains(found)),
                "{found:?}"
            );
        }
        assert_eq!(nearest(&kept, 0, 0), Vec::<String>::new());
    }

    /// Stores so many claims with vectors, each on a question of its own.
    fn store(writer: &mut StoreWriter, count: usize) -> Vec<RecordId> {
        let claim = WrittenChange::Claim {
            author: 0,
            subject: 0,
            value: 0,
            rests: false,
            of_epoch: false,
            follows: false,
        };
        let (body, _) = record(claim, 1, &[]).unwrap().into_envelope().into_parts();
        let stored = (0..count).map(|number| {
            let mut body = body.clone();
            if let RecordBody::Assertion(claim) = &mut body {
                claim.subject = Subject::new(format!("s{number:04}")).unwrap();
                claim.vector = Vector::new(&elements(number)).unwrap();
            }
            let record = acceptance::sign(body, &[SigningKey::from_bytes(&[1; 32])]).unwrap();
            let id = record.id();
            writer.append(vec![record], WALL_MS).unwrap();
            id
        });
        stored.collect()
    }

    #[test]
    fn an_erased_claim_leaves_the_copies_while_searches_go_on() {
        let (mut writer, reader) = open();
        let ids = store(&mut writer, CLAIMS_AT_ONCE + 7);
        let similar = SimilarClaims::default();
        let steps = || {
            let steps = std::iter::repeat_with(|| similar.follow(&reader).unwrap());
            let steps = steps.take_while(|step| *step != LogProgress::NothingNew);
            let copies = steps.map(|_| similar.copies().answering.questions.len());
            copies.take(9).collect::<Vec<_>>()
        };
        assert_eq!(steps(), [CLAIMS_AT_ONCE, ids.len()]);
        writer
            .erase(*ids.first().unwrap(), agent(0), Timestamp::EPOCH)
            .unwrap();
        assert_eq!(steps(), [ids.len(), ids.len() - 1]);
        assert_eq!(nearest(&similar.copies().answering, 0, 1), ["s0360"]);
    }

    #[test]
    fn a_search_reads_a_short_tail_itself_and_is_refused_behind_a_long_one() {
        let (mut writer, reader) = open();
        let count = store(&mut writer, 3 * CLAIMS_AT_ONCE + 7).len();
        let mut kept = KeptClaims::default();
        let work_max = CLAIMS_AT_ONCE * CLAIM_WORK;
        let refused = kept.read_tail(&reader, work_max);
        assert!(matches!(refused, Err(ScanError::LoadingVectors)));
        assert_eq!(kept.questions.len(), CLAIMS_AT_ONCE);
        assert_eq!(kept.read_on(&reader).unwrap(), LogProgress::Behind);
        assert_eq!(kept.read_on(&reader).unwrap(), LogProgress::Behind);
        kept.read_tail(&reader, work_max).unwrap();
        assert_eq!(
            kept.vectors.get(&3).unwrap().heads.len(),
            count,
            "each once"
        );
        assert_eq!(kept.read_on(&reader).unwrap(), LogProgress::NothingNew);
    }

    #[test]
    fn less_similar_vectors_are_left_out() {
        let kept = kept([0, 10, 90, 180].into_iter());
        assert_eq!(nearest(&kept, 0, 10), ["s0000", "s0010"]);
    }

    #[test]
    fn a_vector_without_a_direction_is_near_to_nothing() {
        assert!(CopiedVector::of([0.0, 0.0].into_iter()).is_none());
        assert!(CopiedVector::of(std::iter::empty()).is_none());
    }
}

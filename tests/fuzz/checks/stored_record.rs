//! Invariants of reading any bytes as the archive of a stored record.
//!
//! The reader never panics and accepts no archive that breaks a rule of the format. An accepted
//! archive encodes again to a record with the same envelope and the same id.

use model::canonical::{canonical_bytes, id_of, signatures_digest};
use model::record::{
    Alias, Assertion, Authors, Brief, Confidence, Content, EpochSuccession, FiniteNumber, Meta,
    Object, Predicate, Subject, SubjectPair, Text, Validity, Vector, Vote, Weight,
};
use model::{Envelope, Home, InputRefusal, RecordBody, RecordId, Stamp, Timestamp};
use storage::log::{self, ArchiveKind};
use storage::stored::{StoredRecord, encode};

/// Reads `archive` as each kind of record, and panics if that violates an invariant.
pub(crate) fn check(archive: &[u8]) {
    for kind in ArchiveKind::ALL {
        let stored = stored(kind, archive);
        assert_eq!(stored.is_some(), StoredRecord::checked(kind, archive));
        if let Some(stored) = stored {
            check_taken(&stored);
        }
    }
}

fn stored(kind: ArchiveKind, archive: &[u8]) -> Option<StoredRecord> {
    let id = RecordId([7; 32]);
    let frame = log::RecordFrame {
        home: Home::GLOBAL,
        stamp: Stamp::ZERO,
        kind,
        id,
        archive,
    };
    StoredRecord::new(&frame, Stamp::MAX)
}

/// Checks a record whose archive passed validation.
fn check_taken(stored: &StoredRecord) {
    let Some(envelope) = stored.to_envelope() else {
        panic!("a record without an envelope was taken")
    };
    assert_eq!(broken_rule(&envelope), None);
    let id = stored.computed_id();
    assert_eq!(id, Some(id_of(&canonical_bytes(envelope.body()))));
    assert_eq!(
        stored.assertion().is_some(),
        stored.kind() == ArchiveKind::Assertion
    );
    assert_eq!(stored.vote().is_some(), stored.kind() == ArchiveKind::Vote);
    assert_eq!(
        stored.alias().is_some(),
        stored.kind() == ArchiveKind::Alias
    );
    assert_eq!(stored.signatures(), envelope.signatures());
    assert_eq!(
        stored.signatures_digest(),
        signatures_digest(envelope.signatures())
    );
    assert_eq!(
        stored.parts().map(|(authors, _)| authors).as_ref(),
        Some(envelope.body().authors())
    );

    let Ok((kind, archive)) = encode(&envelope) else {
        panic!("an envelope without an archive")
    };
    assert_eq!(kind, stored.kind());
    let Some(again) = self::stored(kind, &archive) else {
        panic!("the written record is refused")
    };
    assert_eq!(
        (again.to_envelope(), again.computed_id()),
        (Some(envelope), id)
    );
}

/// Revalidates the parts of `envelope` with their constructors. Returns the first error, or `None`
/// if all are valid.
fn broken_rule(envelope: &Envelope) -> Option<InputRefusal> {
    let broken = match envelope.body() {
        RecordBody::Assertion(assertion) => broken_in_assertion(assertion),
        RecordBody::Vote(vote) => broken_in_vote(vote),
        RecordBody::Alias(alias) => broken_in_alias(alias),
        RecordBody::Retraction(retraction) => {
            let subject = retraction
                .subject()
                .and_then(|subject| Subject::new(subject.as_str()).err());
            subject.or(Brief::new(retraction.reason.as_str()).err())
        }
        RecordBody::Source(source) => {
            let texts = [&source.title, &source.url].map(|text| Brief::new(text.as_str()).err());
            texts
                .into_iter()
                .flatten()
                .next()
                .or(Content::new(source.content.as_str()).err())
        }
        RecordBody::Epoch(epoch) => {
            let succession = epoch.succession.as_ref();
            let again = |succession: &EpochSuccession| {
                EpochSuccession::new(succession.epochs().to_vec(), *succession.how())
            };
            succession
                .and_then(|succession| again(succession).err())
                .or(Brief::new(epoch.name.as_str()).err())
        }
        RecordBody::GoldStandard(gold) => {
            let predicate = Predicate::new(gold.predicate.as_str()).err();
            Subject::new(gold.subject.as_str())
                .err()
                .or(predicate)
                .or(broken_in_object(&gold.object))
        }
        RecordBody::Outcome(_) | RecordBody::Opaque(_) => None,
    };
    broken.or(Authors::new(envelope.body().authors().as_slice().to_vec()).err())
}

fn broken_in_assertion(assertion: &Assertion) -> Option<InputRefusal> {
    let Assertion {
        timestamp,
        subject,
        predicate,
        object,
        confidence,
        vector,
        validity,
        meta,
        ..
    } = assertion;
    let elements: Vec<f64> = vector.as_slice().iter().copied().map(f64::from).collect();
    assert!(is_in_range(*timestamp));
    let object = broken_in_object(object);
    let subject = Subject::new(subject.as_str()).err();
    let predicate = Predicate::new(predicate.as_str()).err();
    let confidence = Confidence::new(confidence.get()).err();
    let [from, to] = validity.signed();
    let validity = Validity::from_signed(from, to).err();
    let vector = if elements.is_empty() {
        None
    } else {
        Vector::new(&elements).err()
    };
    let pairs = meta.as_slice();
    assert!(pairs.is_sorted_by(|(a, _), (b, _)| a < b));
    let meta = if pairs.is_empty() {
        None
    } else {
        Meta::new(pairs.to_vec()).err()
    };
    [
        subject, predicate, object, confidence, validity, vector, meta,
    ]
    .into_iter()
    .flatten()
    .next()
}

fn broken_in_object(object: &Object) -> Option<InputRefusal> {
    match object {
        Object::Text(text) => Text::new(text.as_str()).err(),
        Object::Reference(subject) => Subject::new(subject.as_str()).err(),
        Object::Number(number) => {
            assert_eq!(FiniteNumber::new(number.get()), Some(*number));
            None
        }
        Object::Boolean(_) => None,
    }
}

fn broken_in_vote(vote: &Vote) -> Option<InputRefusal> {
    assert!(is_in_range(vote.timestamp));
    Subject::new(vote.subject.as_str())
        .err()
        .or(Weight::new(vote.weight.get()).err())
}

fn broken_in_alias(alias: &Alias) -> Option<InputRefusal> {
    assert!(is_in_range(alias.timestamp));
    let from = Subject::new(alias.pair.from().as_str());
    let to = Subject::new(alias.pair.to().as_str());
    from.and_then(|from| SubjectPair::new(from, to?)).err()
}

fn is_in_range(time: Timestamp) -> bool {
    time.ms() < Timestamp::LIMIT
}

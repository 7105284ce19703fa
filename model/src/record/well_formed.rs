//! Checks that a stored record is within the limits of the format.
//!
//! rkyv checks the structure of an archive and knows nothing of ranges, orders and lengths. The
//! rules here are those of the constructors of the typed parts, read in place; nothing is copied,
//! verified or hashed.

use super::{
    ArchivedAlias, ArchivedAssertion, ArchivedEpoch, ArchivedGoldStandard, ArchivedObject,
    ArchivedOutcome, ArchivedRetraction, ArchivedSource, ArchivedStoredBody, ArchivedStoredOpaque,
    ArchivedVote, Authors, Brief, Confidence, Content, EpochSuccession, FiniteNumber, Meta,
    Predicate, Subject, Text, Validity, Vector, Weight,
};
use crate::id::AgentId;
use crate::time::{ArchivedTimestamp, Timestamp};
use rkyv::{Archive, Archived};

/// An archived body that can be validated in place.
pub trait WellFormed {
    /// The public keys of the record's authors, in ascending order.
    fn agents(&self) -> &[Archived<AgentId>];

    /// Whether all fields except the authors are within their limits. About 1 ns per byte of text.
    fn keeps_limits(&self) -> bool;
}

impl<B: Archive<Archived: WellFormed>> ArchivedStoredBody<B> {
    /// Whether the body is within its limits and has one signature per author. About 1 ns per byte
    /// of text.
    pub fn is_well_formed(&self) -> bool {
        is_signed(self.body.agents(), self.signatures.len()) && self.body.keeps_limits()
    }
}

macro_rules! well_formed {
    ($($archived:ident: |$body:ident| $limits:expr;)*) => {$(
        impl WellFormed for $archived {
            fn agents(&self) -> &[Archived<AgentId>] {
                self.authors.as_slice()
            }

            fn keeps_limits(&self) -> bool {
                let $body = self;
                is_time(&$body.timestamp) && $limits
            }
        }
    )*};
}

well_formed! {
    ArchivedAssertion: |body| is_assertion(body);
    ArchivedVote: |body| is_subject(body.subject.as_str())
        && is_same(body.weight.get(), |number| Weight::new(number).map(Weight::get).ok());
    ArchivedAlias: |body| is_subject(body.pair.from().as_str())
        && is_subject(body.pair.to().as_str())
        && body.pair.from() != body.pair.to();
    ArchivedRetraction: |body| body.subject()
        .is_none_or(|subject| is_subject(subject.as_str()))
        && body.reason.as_str().len() <= Brief::BYTES_MAX;
    ArchivedSource: |body| [&body.title, &body.url]
        .iter()
        .all(|text| text.as_str().len() <= Brief::BYTES_MAX)
        && body.content.as_str().len() <= Content::BYTES_MAX;
    ArchivedEpoch: |body| body.name.as_str().len() <= Brief::BYTES_MAX
        && body.succession.as_ref().is_none_or(|succession| {
            let epochs = succession.epochs();
            (1..=EpochSuccession::COUNT_MAX).contains(&epochs.len())
                && epochs.is_sorted_by(|a, b| a < b)
        });
    ArchivedGoldStandard: |body| is_subject(body.subject.as_str())
        && is_name(body.predicate.as_str(), Predicate::BYTES_MAX)
        && is_object(&body.object);
    ArchivedOutcome: |_body| true;
}

impl ArchivedStoredOpaque {
    /// Whether the record has one signature per author. Its canonical bytes are not checked.
    pub fn is_well_formed(&self) -> bool {
        is_signed(self.authors.as_slice(), self.signatures.len())
    }
}

fn is_assertion(assertion: &ArchivedAssertion) -> bool {
    let ArchivedAssertion {
        subject,
        predicate,
        object,
        confidence,
        vector,
        validity,
        meta,
        ..
    } = assertion;
    let validity: Validity = validity.into();
    let pairs = || meta.pairs();
    is_object(object)
        && is_subject(subject.as_str())
        && is_name(predicate.as_str(), Predicate::BYTES_MAX)
        && is_same(confidence.get(), |number| {
            Confidence::new(number).map(Confidence::get).ok()
        })
        && validity.is_well_formed()
        && vector.elements().len() <= Vector::COUNT_MAX
        && vector.elements().all(|element| is_number(element.into()))
        && pairs().filter(|(key, _)| !Meta::is_mark(key)).count() <= Meta::COUNT_MAX
        && pairs().all(|(key, value)| key.len() + value.len() <= Meta::ENTRY_BYTES_MAX)
        && pairs().is_sorted_by(|(a, _), (b, _)| a < b)
}

fn is_object(object: &ArchivedObject) -> bool {
    match object {
        ArchivedObject::Text(text) => text.as_str().len() <= Text::BYTES_MAX,
        ArchivedObject::Number(number) => is_number(number.get()),
        ArchivedObject::Boolean(_) => true,
        ArchivedObject::Reference(subject) => is_subject(subject.as_str()),
    }
}

fn is_signed<Agent: PartialOrd>(authors: &[Agent], signatures: usize) -> bool {
    (1..=Authors::COUNT_MAX).contains(&authors.len())
        && authors.len() == signatures
        && authors.is_sorted_by(|a, b| a < b)
}

fn is_time(time: &ArchivedTimestamp) -> bool {
    time.ms() < Timestamp::LIMIT
}

fn is_subject(text: &str) -> bool {
    is_name(text, Subject::BYTES_MAX)
}

fn is_name(text: &str, bytes_max: usize) -> bool {
    // Fast path: most names are printable ASCII, which can be checked many bytes at a time.
    let is_printable = (text.bytes()).fold(true, |all, byte| all & matches!(byte, b' '..=b'~'));
    (1..=bytes_max).contains(&text.len()) && (is_printable || !text.chars().any(char::is_control))
}

fn is_number(number: f64) -> bool {
    is_same(number, |number| {
        FiniteNumber::new(number).map(FiniteNumber::get)
    })
}

/// Whether `construct` accepts `number` and leaves its bits unchanged, which rules out NaN and -0.
fn is_same(number: f64, construct: impl Fn(f64) -> Option<f64>) -> bool {
    construct(number).is_some_and(|kept| kept.to_bits() == number.to_bits())
}

//! A stored claim as a lens sees it.
//!
//! A [`StoredClaim`] borrows texts and authors from the archive, and copies only fixed-size fields.
//! It never deserialises or revalidates a record.

use super::lists::{ADDED_META_KEY, ANY_ORDER, ORDER_META_KEY, POSITION_META_KEY};
use super::{Cardinality, ValueEnd};
use crate::comparison::{Quantity, UNIT_META_KEY};
use crate::id::{ArchivedAgentId, RecordId};
use crate::record::{
    ArchivedObject, ArchivedStoredBody, Assertion, ClaimMarks, Confidence, FiniteNumber, Lifecycle,
    Object, SourceClass, StatementRole, Validity,
};
use crate::time::{Stamp, Timestamp};
use crate::units::{WRITTEN_UNIT_META_KEY, WRITTEN_VALUE_META_KEY};
use icu_normalizer::ComposingNormalizerBorrowed;
use std::cmp::Ordering;

/// How far a claim's timestamp may be ahead of its acceptance before it is clamped: 5 minutes.
pub const TIMESTAMP_LEAD_MS_MAX: u64 = 5 * 60 * 1000;

/// An empty text that has a real address, for fields that are compared for every claim. The literal
/// `""` has none, and with AVX-512 the C library takes 70 times as long to compare it.
pub(crate) const NO_TEXT: &str = " ".split_at(0).0;

/// The effective timestamp of a claim or vote: its own, capped at [`TIMESTAMP_LEAD_MS_MAX`] after
/// its acceptance, so that no author can win with a future date.
pub fn clamped(timestamp: Timestamp, received_at: Stamp) -> Timestamp {
    let latest = Timestamp::from_ms(received_at.ms() + TIMESTAMP_LEAD_MS_MAX);
    latest.map_or(timestamp, |latest| timestamp.min(latest))
}

/// The borrowed value of a claim.
///
/// Texts are compared after trimming and Unicode normalisation (NFC), and numbers by value.
#[derive(Clone, Copy, Debug)]
pub enum ClaimValue<'a> {
    /// A text.
    Text(&'a str),
    /// A finite number, never -0.
    Number(f64),
    /// True or false.
    Boolean(bool),
    /// A link to another subject, by its name.
    Reference(&'a str),
}

impl<'a> ClaimValue<'a> {
    /// Whether the value is a number. Only numbers have units.
    pub fn is_number(&self) -> bool {
        matches!(self, Self::Number(_))
    }

    /// Formats the value as a user would type it.
    pub fn typed(self) -> String {
        match self {
            Self::Text(text) | Self::Reference(text) => text.trim().to_owned(),
            Self::Number(number) => ryu_js::Buffer::new().format(number).to_owned(),
            Self::Boolean(boolean) => boolean.to_string(),
        }
    }

    /// Whether the value needs no normalisation. Such values can be compared by [`Self::key`]
    /// alone.
    pub(crate) fn is_plain(&self) -> bool {
        let (.., text) = self.key();
        text.is_empty() || is_plain(text)
    }

    /// A raw sort key: the type tag, the number's bits and the unnormalised text.
    pub(crate) fn key(&self) -> (u8, u64, &'a str) {
        match *self {
            Self::Text(text) => (0, 0, text),
            Self::Number(0.0) => (1, 0, NO_TEXT), // and -0
            Self::Number(number) => (1, number.to_bits(), NO_TEXT),
            Self::Boolean(truth) => (2, u64::from(truth), NO_TEXT),
            Self::Reference(subject) => (3, 0, subject),
        }
    }
}

/// An arbitrary total order, used only to group equal values.
///
/// Cost: one pass over both texts; some 10 ns a letter more where one is not ASCII.
impl Ord for ClaimValue<'_> {
    fn cmp(&self, other: &Self) -> Ordering {
        let (kind, number, text) = self.key();
        let (other_kind, other_number, other_text) = other.key();
        (kind, number)
            .cmp(&(other_kind, other_number))
            .then_with(|| cmp_texts(text, other_text))
    }
}

impl PartialOrd for ClaimValue<'_> {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl Eq for ClaimValue<'_> {}

impl PartialEq for ClaimValue<'_> {
    fn eq(&self, other: &Self) -> bool {
        self.cmp(other).is_eq()
    }
}

/// Compares two texts after trimming them and normalising them to NFC.
fn cmp_texts(one: &str, other: &str) -> Ordering {
    if is_plain(one) && is_plain(other) {
        return one.cmp(other);
    }
    let one = one.trim();
    let other = other.trim();
    if one == other || (one.is_ascii() && other.is_ascii()) {
        return one.cmp(other);
    }
    let composer = ComposingNormalizerBorrowed::new_nfc();
    composer
        .normalize_iter(one.chars())
        .cmp(composer.normalize_iter(other.chars()))
}

/// Whether a text is ASCII without surrounding whitespace, which is the common case.
fn is_plain(text: &str) -> bool {
    let ends = text.as_bytes().first().zip(text.as_bytes().last());
    ends.is_some_and(|(first, last)| *first > b' ' && *last > b' ') && text.is_ascii()
}

impl<'a> From<&'a ArchivedObject> for ClaimValue<'a> {
    fn from(archived: &'a ArchivedObject) -> Self {
        match archived {
            ArchivedObject::Text(text) => Self::Text(text.as_str()),
            ArchivedObject::Number(number) => Self::Number(number.get()),
            ArchivedObject::Boolean(truth) => Self::Boolean(*truth),
            ArchivedObject::Reference(subject) => Self::Reference(subject.as_str()),
        }
    }
}

impl<'a> From<&'a Object> for ClaimValue<'a> {
    fn from(object: &'a Object) -> Self {
        match object {
            Object::Text(text) => Self::Text(text.as_str()),
            Object::Number(number) => Self::Number(number.get()),
            Object::Boolean(truth) => Self::Boolean(*truth),
            Object::Reference(subject) => Self::Reference(subject.as_str()),
        }
    }
}

/// A stored claim as a lens sees it: borrowed from the archive, nothing decoded.
#[derive(Clone, Copy, Debug)]
pub struct StoredClaim<'a> {
    /// The id of the claim.
    pub id: RecordId,
    /// When a node accepted the claim.
    pub received_at: Stamp,
    /// When the edition was accepted that has given the claim another timestamp; otherwise zero.
    pub restated_at: Stamp,
    /// The subject as the authors signed it. With aliases, the claims on a question have several.
    pub subject: &'a str,
    /// The identities of the claim's authors, in ascending order.
    pub authors: &'a [ArchivedAgentId],
    /// The keys that signed the claim, if they differ from `authors` because they are linked.
    pub linked_signers: Option<&'a [ArchivedAgentId]>,
    /// When the authors say they made the claim.
    pub timestamp: Timestamp,
    /// The claimed value.
    pub value: ClaimValue<'a>,
    /// The unit from the claim's `meta` if the value is a number; otherwise empty.
    pub unit: &'a str,
    /// The original number and unit, if an import converted the value.
    pub written: Option<Quantity<'a>>,
    /// The claim's position in its list, if it has one.
    pub position: Option<u64>,
    /// When the claim was appended to a list whose timestamp it took, in milliseconds. Additions
    /// were written so before format version 4.
    pub added: Option<u64>,
    /// True if the claim belongs to an unordered list.
    pub is_of_a_set: bool,
    /// How the claim relates to its author's other claims, if it says so.
    pub marks: ClaimMarks,
    /// The authors' confidence, from 0 to 1,000,000.
    pub confidence: u32,
    /// The tier that the claim declares for itself.
    pub source_class: SourceClass,
    /// The claim's lifecycle state.
    pub lifecycle: Lifecycle,
    /// The earlier claim that this one follows, and may supersede.
    pub parent: Option<RecordId>,
    /// The source on which the claim rests.
    pub source: Option<RecordId>,
    /// The epoch to which the claim belongs.
    pub epoch: Option<RecordId>,
    /// The period in which the claim is valid.
    pub validity: Validity,
    /// The end of the claim's value, once [`super::apply_ends`] has found it.
    pub end: Option<ValueEnd>,
}

impl<'a> StoredClaim<'a> {
    /// Creates the view of the stored claim `id`, which a node accepted at `received_at`.
    ///
    /// Cost: a few loads, and two passes over the keys of `meta`. No allocation; the same
    /// for every length of text and every number of authors.
    pub fn of(
        id: RecordId,
        received_at: Stamp,
        archived: &'a ArchivedStoredBody<Assertion>,
    ) -> Self {
        let assertion = &archived.body;
        let value = ClaimValue::from(&assertion.object);
        let mut claim = Self {
            id,
            received_at,
            restated_at: Stamp::ZERO,
            subject: assertion.subject.as_str(),
            authors: assertion.authors.as_slice(),
            linked_signers: None,
            timestamp: Timestamp::from(&assertion.timestamp),
            value,
            unit: NO_TEXT,
            written: None,
            position: None,
            added: None,
            is_of_a_set: false,
            marks: ClaimMarks::of(assertion.meta.pairs()),
            confidence: Confidence::from(&assertion.confidence)
                .millionths()
                .unsigned_abs(),
            source_class: SourceClass::from(&assertion.source_class),
            lifecycle: Lifecycle::from(&assertion.lifecycle),
            parent: assertion.parent_hash.as_ref().map(RecordId::from),
            source: assertion.source_hash.as_ref().map(RecordId::from),
            epoch: assertion.epoch.as_ref().map(RecordId::from),
            validity: (&assertion.validity).into(),
            end: None,
        };
        claim.read_meta(assertion.meta.pairs());
        claim
    }

    /// Reads the well-known `meta` keys. Their values are free text, so malformed ones are ignored.
    fn read_meta(&mut self, pairs: impl Iterator<Item = (&'a str, &'a str)>) {
        let mut written_number = None;
        let mut written_unit = None;
        for (key, text) in pairs {
            match key {
                POSITION_META_KEY => self.position = text.parse().ok(),
                ADDED_META_KEY => self.added = text.parse().ok(),
                ORDER_META_KEY => self.is_of_a_set = text == ANY_ORDER,
                _ if !self.value.is_number() => {}
                UNIT_META_KEY => self.unit = text,
                WRITTEN_VALUE_META_KEY => {
                    written_number = text.parse().ok().and_then(FiniteNumber::new)
                }
                WRITTEN_UNIT_META_KEY => written_unit = Some(text),
                _ => {}
            }
        }
        self.written = written_number
            .zip(written_unit)
            .map(|(number, unit)| Quantity {
                value: ClaimValue::Number(number.get()),
                unit,
            });
    }

    /// The keys that signed the claim. Curator rights, blocks and admission depend on these.
    pub fn signers(&self) -> &'a [ArchivedAgentId] {
        self.linked_signers.unwrap_or(self.authors)
    }

    /// Attributes the claim to `identities`, for which its signers speak.
    pub fn attribute_to(&mut self, identities: &'a [ArchivedAgentId]) {
        self.linked_signers = Some(self.signers());
        self.authors = identities;
    }

    /// Whether the claim asserts its value, as opposed to deprecating or rejecting it.
    pub fn is_active(&self) -> bool {
        self.lifecycle.is_active()
    }

    /// Whether the claim, if it is active, replaces its authors' older claims of other values too.
    pub fn replaces_other_values(&self, cardinality: Cardinality) -> bool {
        match self.marks.role {
            Some(StatementRole::Whole(_)) => true,
            Some(StatementRole::Addition(_)) => false,
            None => cardinality == Cardinality::One,
        }
    }

    /// Whether this is an undated claim that leaves `period` alone.
    pub fn spares(&self, period: Validity) -> bool {
        (self.marks).spare(self.validity, self.clamped_timestamp(), period)
    }

    /// The sort key for one author's list. A claim without a position comes first: it is the value
    /// to which the others were added.
    pub fn list_order(&self) -> (Timestamp, Option<u64>, Option<u64>) {
        (self.timestamp, self.position, self.added)
    }

    /// The claim's timestamp, capped at five minutes after its acceptance or its restatement.
    pub fn clamped_timestamp(&self) -> Timestamp {
        clamped(self.timestamp, self.received_at.max(self.restated_at))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::id::{AgentId, Signature};
    use crate::record::{Authors, Meta, Predicate, StoredBody, Subject, Vector};

    #[test]
    fn a_claim_shows_the_fields_of_its_archive() {
        let authors = Authors::new(vec![AgentId([1; 32]), AgentId([2; 32])]).unwrap();
        let [parent, epoch] = [RecordId([3; 32]), RecordId([4; 32])];
        let validity = Validity::new(crate::ValidTime::from_ms(5), None).unwrap();
        let stored = StoredBody {
            body: Assertion {
                authors,
                timestamp: Timestamp::from_ms(7).unwrap(),
                subject: Subject::new("Tesla_Inc").unwrap(),
                predicate: Predicate::new("founder").unwrap(),
                object: Object::Reference(Subject::new("Martin_Eberhard").unwrap()),
                confidence: Confidence::new(0.123_456_7).unwrap(),
                source_class: SourceClass::Clinical,
                lifecycle: Lifecycle::UnderReview,
                source_hash: None,
                parent_hash: Some(parent),
                epoch: Some(epoch),
                visual_hash: None,
                vector: Vector::default(),
                validity,
                meta: Meta::default(),
            },
            signatures: vec![Signature([0; 64]); 2],
        };
        let bytes = rkyv::to_bytes::<rkyv::rancor::Error>(&stored).unwrap();
        let archived =
            rkyv::access::<ArchivedStoredBody<Assertion>, rkyv::rancor::Error>(&bytes).unwrap();
        let claim = StoredClaim::of(RecordId([9; 32]), Stamp::from_bits(11), archived);
        assert_eq!(
            (claim.id, claim.received_at),
            (RecordId([9; 32]), Stamp::from_bits(11))
        );
        assert_eq!(
            claim.authors.iter().map(AgentId::from).collect::<Vec<_>>(),
            [AgentId([1; 32]), AgentId([2; 32])]
        );
        assert_eq!((claim.timestamp.ms(), claim.confidence), (7, 123_457));
        assert_eq!(claim.value, ClaimValue::Reference("Martin_Eberhard"));
        assert_eq!(
            (claim.source_class, claim.lifecycle),
            (SourceClass::Clinical, Lifecycle::UnderReview)
        );
        assert_eq!(
            (claim.parent, claim.epoch, claim.validity),
            (Some(parent), Some(epoch), validity)
        );
    }

    #[test]
    fn values_are_distinct_by_type_and_bytes() {
        let ascending = [
            ClaimValue::Text(""),
            ClaimValue::Text("true"),
            ClaimValue::Text("\u{e9}"), // not the same bytes as e and a combining accent
            ClaimValue::Number(0.0),
            ClaimValue::Number(1.0),
            ClaimValue::Boolean(false),
            ClaimValue::Boolean(true),
            ClaimValue::Reference("true"),
        ];
        assert!(ascending.is_sorted_by(|a, b| a.cmp(b) == Ordering::Less && a != b));
        assert_eq!(
            ClaimValue::Number(-0.0).cmp(&ClaimValue::Number(0.0)),
            Ordering::Equal
        );
        assert_eq!(ClaimValue::Number(-0.0), ClaimValue::Number(0.0));
    }
}

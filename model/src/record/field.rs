//! The validated field types of record bodies.

use super::{ClaimMarks, MODEL_META_KEY, SPARES_META_KEY, STATEMENT_META_KEY};
use crate::editions::{EDITION_META_KEY, EditionMark};
use crate::id::AgentId;
use crate::refusal::{InputRefusal, RefusalCode};
use rkyv::{Archive, Deserialize, Serialize};
use std::fmt;

macro_rules! text_field {
    (
        $(#[$doc:meta])*
        $name:ident,
        $archived:ident,
        $field:literal,
        $max:literal,
        $expected:literal,
        $controls:literal
    ) => {
        $(#[$doc])*
        #[derive(Archive, Serialize, Deserialize, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
        #[rkyv(derive(PartialEq, Eq))]
        pub struct $name(String);

        impl $name {
            /// Maximum length of the text, in bytes of UTF-8.
            pub const BYTES_MAX: usize = $max;

            /// Validates `text` against the type's limits.
            ///
            /// # Errors
            ///
            /// [`RefusalCode::TooLarge`] if the text is too long. Subjects and predicates also fail
            /// with [`RefusalCode::Empty`] or [`RefusalCode::ControlCharacter`].
            pub fn new(text: impl Into<String>) -> Result<Self, InputRefusal> {
                let text = text.into();
                let refuse = |code| Err(InputRefusal::new(code, $field, $expected));
                if text.len() > Self::BYTES_MAX {
                    return refuse(RefusalCode::TooLarge);
                }
                if !$controls && text.is_empty() {
                    return refuse(RefusalCode::Empty);
                }
                if !$controls && text.chars().any(char::is_control) {
                    return refuse(RefusalCode::ControlCharacter);
                }
                Ok(Self(text))
            }

            /// Returns the validated text as a string slice.
            pub fn as_str(&self) -> &str {
                &self.0
            }
        }

        impl $archived {
            /// The text, borrowed from the archive.
            pub fn as_str(&self) -> &str {
                self.0.as_str()
            }
        }

        impl fmt::Debug for $name {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                write!(f, "{:?}", self.0)
            }
        }

        impl fmt::Debug for $archived {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                write!(f, "{:?}", self.as_str())
            }
        }

        impl fmt::Display for $name {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.write_str(&self.0)
            }
        }
    };
}

text_field! {
    /// The entity that a claim is about: 1 to 1,024 bytes of UTF-8 without control characters.
    /// Compared bytewise, without normalisation.
    Subject,
    ArchivedSubject,
    "subject",
    1024,
    "1 to 1,024 bytes of UTF-8 without control characters",
    false
}
text_field! {
    /// An attribute of a subject: 1 to 256 bytes of UTF-8 without control characters.
    Predicate,
    ArchivedPredicate,
    "predicate",
    256,
    "1 to 256 bytes of UTF-8 without control characters",
    false
}
text_field! {
    /// The name of an embedding model: 1 to 256 bytes of UTF-8 without control characters.
    ModelName,
    ArchivedModelName,
    "model",
    256,
    "1 to 256 bytes of UTF-8 without control characters",
    false
}
text_field! {
    /// A text object: at most 65,536 bytes of UTF-8.
    Text, ArchivedText, "object.value", 65536, "at most 65,536 bytes of UTF-8", true
}

text_field! {
    /// A short text, such as a title or a reason: at most 1,024 bytes of UTF-8.
    Brief, ArchivedBrief, "text", 1024, "at most 1,024 bytes of UTF-8", true
}
text_field! {
    /// The text of a source: at most 1 MiB of UTF-8.
    Content, ArchivedContent, "content", 1_048_576, "at most 1,048,576 bytes of UTF-8", true
}

/// A finite IEEE 754 double; -0 is 0.
#[derive(Archive, Serialize, Deserialize, Clone, Copy, Debug, PartialEq, PartialOrd)]
#[rkyv(derive(Clone, Copy, Debug))]
pub struct FiniteNumber(f64);

impl FiniteNumber {
    /// Wraps a finite number, normalising -0 to 0; `None` for NaN and the infinities.
    pub fn new(number: f64) -> Option<Self> {
        number
            .is_finite()
            .then_some(Self(if number == 0.0 { 0.0 } else { number }))
    }

    /// The number, never -0, NaN or infinite.
    pub fn get(self) -> f64 {
        self.0
    }
}

impl std::borrow::Borrow<str> for Predicate {
    fn borrow(&self) -> &str {
        self.as_str()
    }
}

impl ArchivedFiniteNumber {
    /// The number, read from the archive.
    pub fn get(&self) -> f64 {
        self.0.to_native()
    }
}

impl From<&ArchivedFiniteNumber> for FiniteNumber {
    fn from(archived: &ArchivedFiniteNumber) -> Self {
        Self(archived.get())
    }
}

macro_rules! ranged_field {
    (
        $(#[$doc:meta])*
        $name:ident,
        $archived:ident,
        $field:literal,
        $range:expr,
        $expected:literal
    ) => {
        $(#[$doc])*
        #[derive(Archive, Serialize, Deserialize, Clone, Copy, Debug, PartialEq, PartialOrd)]
        #[rkyv(derive(Clone, Copy, Debug))]
        pub struct $name(FiniteNumber);

        impl $name {
            /// Validates `number` against the type's range.
            ///
            /// # Errors
            ///
            /// [`RefusalCode::OutOfRange`] if the number is out of range or NaN.
            pub fn new(number: f64) -> Result<Self, InputRefusal> {
                let in_range =
                    FiniteNumber::new(number).filter(|number| $range.contains(&number.get()));
                in_range
                    .map(Self)
                    .ok_or_else(|| InputRefusal::new(RefusalCode::OutOfRange, $field, $expected))
            }

            /// Returns the validated number as an `f64`.
            pub fn get(self) -> f64 {
                self.0.get()
            }

            /// The number in millionths, as lenses use it, rounded half away from zero.
            #[expect(clippy::cast_possible_truncation, reason = "the range is -1 to 1")]
            pub fn millionths(self) -> i32 {
                (self.get() * 1e6).round() as i32
            }
        }

        impl $archived {
            /// The number, read from the archive.
            pub fn get(&self) -> f64 {
                self.0.get()
            }
        }

        impl From<&$archived> for $name {
            fn from(archived: &$archived) -> Self {
                Self(FiniteNumber::from(&archived.0))
            }
        }
    };
}

ranged_field! {
    /// How sure the authors are, 0 to 1.
    Confidence, ArchivedConfidence, "confidence", (0.0..=1.0), "a number from 0 to 1"
}
ranged_field! {
    /// A vote's rating, from -1 (against) to 1 (for).
    Weight, ArchivedWeight, "weight", (-1.0..=1.0), "a number from -1 to 1"
}

/// The authors of a record: 1 to 16 agents, in ascending order, distinct.
#[derive(Archive, Serialize, Deserialize, Clone, Debug, PartialEq, Eq)]
#[rkyv(derive(Debug))]
pub struct Authors(Vec<AgentId>);

impl Authors {
    /// Maximum number of authors of a record.
    pub const COUNT_MAX: usize = 16;

    /// Validates a list of 1 to 16 distinct agents in ascending order.
    ///
    /// # Errors
    ///
    /// [`RefusalCode::Empty`] or [`RefusalCode::TooLarge`] if there are too few or too many agents,
    /// and [`RefusalCode::NotSorted`] unless they strictly ascend.
    pub fn new(agents: Vec<AgentId>) -> Result<Self, InputRefusal> {
        let refuse = |code| {
            Err(InputRefusal::new(
                code,
                "authors",
                "1 to 16 distinct public keys in ascending order",
            ))
        };
        if agents.is_empty() {
            return refuse(RefusalCode::Empty);
        }
        if agents.len() > Self::COUNT_MAX {
            return refuse(RefusalCode::TooLarge);
        }
        if !agents.is_sorted_by(|a, b| a < b) {
            return refuse(RefusalCode::NotSorted);
        }
        Ok(Self(agents))
    }

    /// The authors' public keys, in ascending order.
    pub fn as_slice(&self) -> &[AgentId] {
        &self.0
    }
}

impl ArchivedAuthors {
    /// The agents in ascending order, borrowed from the archive.
    pub fn as_slice(&self) -> &[rkyv::Archived<AgentId>] {
        self.0.as_slice()
    }
}

/// An ordered pair of different subjects, `from` and `to`.
#[derive(Archive, Serialize, Deserialize, Clone, Debug, PartialEq, Eq)]
#[rkyv(derive(Debug))]
pub struct SubjectPair {
    from: Subject,
    to: Subject,
}

impl SubjectPair {
    /// Pairs two subjects, whose bytes must differ.
    ///
    /// # Errors
    ///
    /// [`RefusalCode::NotDistinct`] on `to` if they are equal.
    pub fn new(from: Subject, to: Subject) -> Result<Self, InputRefusal> {
        if from == to {
            return Err(InputRefusal::new(
                RefusalCode::NotDistinct,
                "to",
                "a subject other than `from`",
            ));
        }
        Ok(Self { from, to })
    }

    /// The first subject.
    pub fn from(&self) -> &Subject {
        &self.from
    }

    /// The second subject.
    pub fn to(&self) -> &Subject {
        &self.to
    }
}

impl ArchivedSubjectPair {
    /// The first subject, borrowed from the archive.
    pub fn from(&self) -> &ArchivedSubject {
        &self.from
    }

    /// The second subject, borrowed from the archive.
    pub fn to(&self) -> &ArchivedSubject {
        &self.to
    }
}

/// An embedding: up to 4,096 finite 32-bit floats. Empty means that the claim has none.
#[derive(Archive, Serialize, Deserialize, Clone, Debug, PartialEq, Default)]
#[rkyv(derive(Debug))]
pub struct Vector(Vec<f32>);

impl Vector {
    /// Maximum number of dimensions of an embedding.
    pub const COUNT_MAX: usize = 4096;

    /// Builds a vector from 1 to 4,096 numbers, each exactly a finite `f32`; -0 becomes 0.
    ///
    /// # Errors
    ///
    /// [`RefusalCode::Empty`] or [`RefusalCode::TooLarge`] if there are too few or too many
    /// elements, and [`RefusalCode::OutOfRange`] if one is not exactly a finite `f32`.
    pub fn new(elements: &[f64]) -> Result<Self, InputRefusal> {
        let expected = "1 to 4,096 numbers, each exactly a finite 32-bit float: round them before \
                        you sign, as Math.fround and numpy.float32 do";
        if elements.is_empty() {
            return Err(InputRefusal::new(RefusalCode::Empty, "vector", expected));
        }
        if elements.len() > Self::COUNT_MAX {
            return Err(InputRefusal::new(RefusalCode::TooLarge, "vector", expected));
        }
        let exact = elements.iter().enumerate().map(|(position, element)| {
            exact_f32(*element).ok_or_else(|| {
                InputRefusal::new(
                    RefusalCode::OutOfRange,
                    format!("vector[{position}]"),
                    expected,
                )
            })
        });
        exact.collect::<Result<_, _>>().map(Self)
    }

    /// The elements; empty if the claim has no vector.
    pub fn as_slice(&self) -> &[f32] {
        &self.0
    }

    /// Iterates over the components of the embedding.
    pub fn elements(&self) -> impl ExactSizeIterator<Item = f32> {
        self.0.iter().copied()
    }
}

impl ArchivedVector {
    /// Iterates over the archived elements; empty if the claim has no vector.
    pub fn elements(&self) -> impl ExactSizeIterator<Item = f32> {
        self.0.iter().map(|element| element.to_native())
    }
}

#[expect(
    clippy::cast_possible_truncation,
    reason = "compared with the original right after"
)]
fn exact_f32(number: f64) -> Option<f32> {
    let narrow = FiniteNumber::new(number)?.get() as f32;
    (f64::from(narrow) == number && narrow.is_finite()).then_some(narrow)
}

/// A claim's free-form metadata: up to 32 text pairs with distinct keys, sorted by the key's UTF-8
/// bytes. A key and its value have at most 1,024 bytes together.
#[derive(Archive, Serialize, Deserialize, Clone, Debug, PartialEq, Eq, Default)]
#[rkyv(derive(Debug))]
pub struct Meta(Vec<(String, String)>);

impl Meta {
    /// Maximum number of key-value pairs in a claim's metadata, besides the mark of its edition.
    pub const COUNT_MAX: usize = 32;
    /// Maximum combined size of a key and its value, in bytes.
    pub const ENTRY_BYTES_MAX: usize = 1024;

    /// Validates 1 to 32 pairs, given in any order, and sorts them by key.
    ///
    /// # Errors
    ///
    /// [`RefusalCode::Empty`] if there are no pairs, [`RefusalCode::TooLarge`] if there are too
    /// many or one is too long, and [`RefusalCode::DuplicateKey`] if a key repeats.
    pub fn new(mut pairs: Vec<(String, String)>) -> Result<Self, InputRefusal> {
        let refuse = |code| {
            Err(InputRefusal::new(
                code,
                "meta",
                "1 to 32 text values with distinct keys, each pair at most 1,024 bytes",
            ))
        };
        if pairs.is_empty() {
            return refuse(RefusalCode::Empty);
        }
        let too_long =
            |(key, value): &(String, String)| key.len() + value.len() > Self::ENTRY_BYTES_MAX;
        let counted = pairs.iter().filter(|(key, _)| !Self::is_mark(key));
        if counted.count() > Self::COUNT_MAX || pairs.iter().any(too_long) {
            return refuse(RefusalCode::TooLarge);
        }
        pairs.sort();
        if !pairs.is_sorted_by(|(a, _), (b, _)| a < b) {
            return refuse(RefusalCode::DuplicateKey);
        }
        Ok(Self(pairs))
    }

    /// Whether `key` is that of a mark. Marks do not count towards [`Self::COUNT_MAX`].
    pub fn is_mark(key: &str) -> bool {
        [
            EDITION_META_KEY,
            MODEL_META_KEY,
            SPARES_META_KEY,
            STATEMENT_META_KEY,
        ]
        .contains(&key)
    }

    /// Removes the entry with this key, if there is one.
    pub fn remove(&mut self, key: &str) {
        self.0.retain(|(other, _)| other != key);
    }

    /// Sets the mark of the edition to which a claim belongs, or removes it.
    pub fn set_mark(&mut self, mark: Option<EditionMark>) {
        self.remove(EDITION_META_KEY);
        if let Some(mark) = mark {
            let place = self
                .0
                .partition_point(|(key, _)| key.as_str() < EDITION_META_KEY);
            self.0
                .insert(place, (EDITION_META_KEY.to_owned(), mark.to_string()));
        }
    }

    /// Sets the marks by which a claim relates to its author's other claims, and no others.
    pub fn set_marks(&mut self, marks: ClaimMarks) {
        self.0
            .retain(|(key, _)| key != SPARES_META_KEY && key != STATEMENT_META_KEY);
        self.0
            .extend(marks.entries().map(|(key, text)| (key.to_owned(), text)));
        self.0.sort();
    }

    /// Names the model of the claim's vector.
    pub fn set_model(&mut self, model: &ModelName) {
        self.remove(MODEL_META_KEY);
        self.0.push((MODEL_META_KEY.to_owned(), model.to_string()));
        self.0.sort();
    }

    /// The pairs, sorted by key; empty if the claim has no metadata.
    pub fn as_slice(&self) -> &[(String, String)] {
        &self.0
    }

    /// Looks up the value of `key`.
    pub fn get(&self, key: &str) -> Option<&str> {
        self.pairs()
            .find_map(|(other, text)| (other == key).then_some(text))
    }

    /// Iterates over the pairs in key order.
    pub fn pairs(&self) -> impl ExactSizeIterator<Item = (&str, &str)> {
        self.0
            .iter()
            .map(|(key, value)| (key.as_str(), value.as_str()))
    }
}

impl ArchivedMeta {
    /// Iterates over the archived pairs in key order; empty if the claim has no metadata.
    pub fn pairs(&self) -> impl ExactSizeIterator<Item = (&str, &str)> {
        self.0.iter().map(|pair| (pair.0.as_str(), pair.1.as_str()))
    }
}

//! The position of a value in a JSON text, for people: `object.value`, `signatures[1].agent_id`.
//!
//! A path is a chain of borrowed links, and is formatted only when there is an error.

use model::{InputRefusal, RefusalCode};
use std::borrow::Cow;
use std::fmt;

/// Maximum number of characters of a key that a path shows.
const KEY_CHARS_SHOWN: usize = 64;

/// A path into a JSON text: its last segment, which links to its parent.
#[derive(Clone, Copy, Debug)]
pub(crate) enum JsonPath<'p> {
    /// The path of the whole JSON text.
    Body,
    /// A member of the outermost object.
    Field(&'p str),
    /// A member of the object at a path.
    Member(&'p Self, &'p str),
    /// An element of the array at a path.
    Element(&'p Self, usize),
}

impl JsonPath<'_> {
    /// Creates an error for the value at this path.
    #[cold]
    pub(crate) fn refuse(
        &self,
        code: RefusalCode,
        expected: impl Into<Cow<'static, str>>,
    ) -> InputRefusal {
        InputRefusal::new(code, self.to_string(), expected)
    }

    /// Replaces the field named in `refusal` with this path.
    #[cold]
    pub(crate) fn relocate(&self, refusal: InputRefusal) -> InputRefusal {
        InputRefusal {
            field: self.to_string().into(),
            ..refusal
        }
    }
}

impl fmt::Display for JsonPath<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Body => f.write_str("body"),
            Self::Field(key) => write!(f, "{}", ShownKey(key)),
            Self::Member(Self::Body, key) => write!(f, "{}", ShownKey(key)),
            Self::Member(path, key) => write!(f, "{path}.{}", ShownKey(key)),
            Self::Element(path, index) => write!(f, "{path}[{index}]"),
        }
    }
}

/// A key as a path shows it: cut to a readable length, control characters replaced.
struct ShownKey<'k>(&'k str);

impl fmt::Display for ShownKey<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        use fmt::Write as _;
        let visible = |c: char| {
            if c.is_control() {
                char::REPLACEMENT_CHARACTER
            } else {
                c
            }
        };
        self.0
            .chars()
            .take(KEY_CHARS_SHOWN)
            .try_for_each(|c| f.write_char(visible(c)))?;
        if self.0.chars().nth(KEY_CHARS_SHOWN).is_some() {
            f.write_char('…')
        } else {
            Ok(())
        }
    }
}

#[test]
fn a_path_reads_like_code() {
    let signatures = JsonPath::Field("signatures");
    let second = JsonPath::Element(&signatures, 1);
    assert_eq!(
        JsonPath::Member(&second, "agent_id").to_string(),
        "signatures[1].agent_id"
    );
    assert_eq!(JsonPath::Body.to_string(), "body");
    assert_eq!(JsonPath::Field("a\nb").to_string(), "a\u{fffd}b");
    assert_eq!(
        JsonPath::Field(&"k".repeat(65)).to_string(),
        format!("{}…", "k".repeat(64))
    );
}

//! Plans for reading the history of imports.

use api_types::access::SubjectScope;
use model::{AgentId, RecordId, Timestamp};
use std::fmt;

/// Asks for the facts that a source's next import needs.
#[derive(Clone, Debug)]
pub struct NextImportPlan {
    /// The name of the import without its number.
    pub stem: String,
    /// A key of the source; `None` if only the name is wanted.
    pub agent: Option<AgentId>,
    /// Tables that reach outside these subjects are hidden.
    pub within: SubjectScope,
}

/// Selects a page of the history of imports.
#[derive(Clone, Debug, Default)]
pub struct ImportsPlan {
    /// Only the imports with this name.
    pub name: Option<String>,
    /// Only the import to which this `import` record belongs.
    pub id: Option<RecordId>,
    /// Only the shares of this key's source.
    pub agent: Option<AgentId>,
    /// Only the imports that were made before format version 4.
    pub only_migrated: bool,
    /// The last import of the previous page.
    pub after: Option<ImportPlace>,
    /// Maximum number of imports.
    pub limit: usize,
    /// Imports that reach outside these subjects are hidden.
    pub within: SubjectScope,
}

/// The time and the name that the records of one import share. The history is sorted by them.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct ImportPlace {
    /// When the import began.
    pub timestamp: Timestamp,
    /// The name of the import.
    pub name: String,
}

impl ImportPlace {
    /// Parses the `Display` form, which serves as a cursor.
    pub fn parse(cursor: &str) -> Option<Self> {
        let (ms, name) = cursor.split_once('.')?;
        Some(Self {
            timestamp: Timestamp::from_ms(ms.parse().ok()?)?,
            name: String::from_utf8(model::hex::parse_all(name)?).ok()?,
        })
    }
}

impl fmt::Display for ImportPlace {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}.", self.timestamp.ms())?;
        model::hex::write(self.name.as_bytes(), f)
    }
}

#[test]
fn a_cursor_reads_back_whatever_the_name() {
    for name in ["", "towns-3", &"ü.&".repeat(200)] {
        let place = ImportPlace {
            timestamp: Timestamp::EPOCH,
            name: name.to_owned(),
        };
        assert_eq!(ImportPlace::parse(&place.to_string()), Some(place));
    }
}

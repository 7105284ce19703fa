//! A note: a text about a subject, of no kind that the first version knows.
//!
//! It stands for whatever the next version brings, and is built only to show how that is done. It
//! is stored and sent as an [`OpaqueBody`] body, which every release keeps and forwards.

use super::{Authors, BODY_VERSION, OpaqueBody, OpaqueKind, OpaqueTopic, Subject, Text};
use crate::canonical::{CanonicalReader, JsonObject, hex_array, integer, string};
use crate::home::Home;
use crate::id::AgentId;
use crate::time::Timestamp;

/// A text about a subject.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Note {
    /// Who says it.
    pub authors: Authors,
    /// When they say they said it.
    pub timestamp: Timestamp,
    /// What it is about. It decides the home.
    pub subject: Subject,
    /// The text.
    pub text: Text,
}

impl OpaqueKind for Note {
    const KIND: &str = "note";
    const SINCE: u16 = 3;
    const LIST: Option<u8> = None;

    fn into_opaque(self) -> OpaqueBody {
        let canonical = self.canonical();
        OpaqueBody {
            home: Home::of(&self.subject),
            authors: self.authors,
            canonical,
        }
    }

    fn from_canonical(canonical: &[u8]) -> Option<Self> {
        let mut reader = CanonicalReader::new(canonical);
        let authors = reader.strings("authors")?;
        let authors = authors.iter().map(|author| AgentId::from_hex(author));
        let authors = Authors::new(authors.collect::<Option<_>>()?).ok()?;
        reader.string("kind").filter(|kind| kind == Self::KIND)?;
        let note = Self {
            authors,
            subject: Subject::new(reader.string("subject")?).ok()?,
            text: Text::new(reader.string("text")?).ok()?,
            timestamp: Timestamp::from_ms(reader.integer("timestamp")?)?,
        };
        (note.canonical() == canonical).then_some(note)
    }

    fn topic(self) -> OpaqueTopic {
        OpaqueTopic {
            subject: Some(self.subject),
            predicate: None,
        }
    }
}

impl Note {
    fn canonical(&self) -> Vec<u8> {
        let mut out = Vec::with_capacity(1024);
        let mut body = JsonObject::open(&mut out);
        hex_array(self.authors.as_slice(), body.key("authors"));
        string(Self::KIND, body.key("kind"));
        string(self.subject.as_str(), body.key("subject"));
        string(self.text.as_str(), body.key("text"));
        integer(self.timestamp.ms(), body.key("timestamp"));
        integer(BODY_VERSION, body.key("v"));
        body.close();
        out
    }
}

#[test]
fn a_note_lives_where_its_subject_does_under_the_name_of_its_canonical_bytes() {
    let authors = Authors::new(vec![AgentId([0xaa; 32])]).unwrap();
    let subject = Subject::new("a \"b\"").unwrap();
    let text = Text::new("one\ntwo").unwrap();
    let note = Note {
        authors,
        timestamp: Timestamp::from_ms(7).unwrap(),
        subject: subject.clone(),
        text,
    };
    let opaque = note.clone().into_opaque();
    assert_eq!(Note::from_canonical(&opaque.canonical), Some(note));
    let (kind, topic) = super::KnownKind::read(&opaque.canonical).unwrap();
    assert_eq!((kind.since, topic.subject.as_ref()), (3, Some(&subject)));
    assert_eq!(opaque.home, Home::of(&subject));
    let agent = "aa".repeat(32);
    let expected = format!(
        concat!(
            r#"{{"authors":["{agent}"],"kind":"note","subject":"a \"b\"","#,
            r#""text":"one\ntwo","timestamp":7,"v":1}}"#
        ),
        agent = agent
    );
    assert_eq!(String::from_utf8(opaque.canonical).unwrap(), expected);
}

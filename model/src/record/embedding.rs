//! A vector that is added to a claim after the claim was signed. No lens reads it.

use super::field::{Authors, ModelName, Subject, Vector};
use super::import::read_authors;
use super::{BODY_VERSION, OpaqueBody, OpaqueKind, OpaqueTopic};
use crate::canonical::{
    CanonicalReader, JsonObject, array, hex_array, integer, string, write_number,
};
use crate::home::Home;
use crate::id::RecordId;
use crate::time::Timestamp;

/// The meta key under which a claim names the model of its own vector.
pub const MODEL_META_KEY: &str = "stemedb.model";

/// The vector that a model made of a claim. It is stored in the claim's partition. Not signed.
#[derive(Clone, Debug, PartialEq)]
pub struct Embedding {
    /// The agents that ran the model. They need not be the claim's authors.
    pub authors: Authors,
    /// When the vector was made.
    pub timestamp: Timestamp,
    /// The subject of the claim. With any other subject, the record has no effect.
    pub subject: Subject,
    /// The id of the claim.
    pub target: RecordId,
    /// The model that made the vector.
    pub model: ModelName,
    /// The vector, which must not be empty. Only its direction matters.
    pub vector: Vector,
}

impl Embedding {
    fn canonical(&self) -> Vec<u8> {
        let mut out = Vec::with_capacity(2_048);
        let mut body = JsonObject::open(&mut out);
        hex_array(self.authors.as_slice(), body.key("authors"));
        string(Self::KIND, body.key("kind"));
        string(self.model.as_str(), body.key("model"));
        string(self.subject.as_str(), body.key("subject"));
        string(&self.target.to_string(), body.key("target"));
        integer(self.timestamp.ms(), body.key("timestamp"));
        integer(BODY_VERSION, body.key("v"));
        let elements = self.vector.elements().map(f64::from);
        array(elements, body.key("vector"), write_number);
        body.close();
        out
    }
}

impl OpaqueKind for Embedding {
    const KIND: &str = "embedding";
    const SINCE: u16 = 4;
    // Embeddings are indexed by their claims instead.
    const LIST: Option<u8> = None;

    fn into_opaque(self) -> OpaqueBody {
        OpaqueBody {
            home: Home::of(&self.subject),
            canonical: self.canonical(),
            authors: self.authors,
        }
    }

    fn from_canonical(canonical: &[u8]) -> Option<Self> {
        let mut reader = CanonicalReader::new(canonical);
        let authors = read_authors(&mut reader)?;
        if reader.string("kind")? != Self::KIND {
            return None;
        }
        let model = ModelName::new(reader.string("model")?).ok()?;
        let subject = Subject::new(reader.string("subject")?).ok()?;
        let target = RecordId::from_hex(&reader.string("target")?)?;
        let timestamp = Timestamp::from_ms(reader.integer("timestamp")?)?;
        reader.integer("v")?;
        let vector = Vector::new(&reader.numbers("vector")?).ok()?;
        let embedding = Self {
            authors,
            timestamp,
            subject,
            target,
            model,
            vector,
        };
        // Reject non-canonical input, which re-encodes to different bytes.
        (embedding.canonical() == canonical).then_some(embedding)
    }

    fn topic(self) -> OpaqueTopic {
        OpaqueTopic {
            subject: Some(self.subject),
            predicate: None,
        }
    }
}

#[test]
fn an_embedding_has_these_bytes_and_the_partition_of_its_claim() {
    let text = concat!(
        r#"{"authors":["ID"],"kind":"embedding","model":"m","subject":"a://b","target":"ID","#,
        r#""timestamp":7,"v":1,"vector":[127,-0.5,9.313225746154785e-10]}"#
    );
    let text = text.replace("ID", &"0a".repeat(32));
    let opaque = Embedding::from_canonical(text.as_bytes())
        .unwrap()
        .into_opaque();
    assert_eq!(opaque.home, Home::of_bytes(b"a://b"));
    assert_eq!(super::RecordBody::from(opaque).since(), 4);
    for (right, wrong) in [("127", "127.0"), ("-0.5", "0.1"), ("\"m\"", "\"\"")] {
        let text = text.replace(right, wrong);
        assert_eq!(Embedding::from_canonical(text.as_bytes()), None, "{wrong}");
    }
}

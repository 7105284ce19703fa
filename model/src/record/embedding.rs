//! A vector that is added to a claim after the claim was signed. No lens reads it.

use super::field::{Authors, ModelName, Subject, Vector};
use super::opaque_kind::members;
use super::{OpaqueKind, OpaqueTopic};
use crate::home::Home;
use crate::id::RecordId;
use crate::time::Timestamp;

/// The meta key under which a claim names the model of its own vector.
pub const MODEL_META_KEY: &str = "stemedb.model";
/// A claim that has no vector, and names this as its model, is never sent to any model.
pub const NO_MODEL: &str = "none";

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

impl OpaqueKind for Embedding {
    const KIND: &str = "embedding";
    const SINCE: u16 = 4;
    // Embeddings are indexed by their claims instead.
    const LIST: Option<u8> = None;

    members!(timestamp, subject, target, model, vector);

    fn home(&self) -> Home {
        Home::of(&self.subject)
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

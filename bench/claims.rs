//! The claims whose allocations are counted.

use ed25519_dalek::SigningKey;
use model::record::{
    Assertion, Authors, Confidence, Lifecycle, Meta, Object, Predicate, SourceClass, Subject, Text,
    Validity, Vector,
};
use model::{AgentId, Record, RecordBody, Timestamp, acceptance};

const NOW_MS: u64 = 1_785_000_000_000;

/// Builds a competing claim. `number` selects its author, one of ten values and one of three tiers.
pub(crate) fn rival(number: u8, subject: &str, predicate: &str) -> Record {
    let key = SigningKey::from_bytes(&[number + 1; 32]);
    let tiers = [
        SourceClass::Observational,
        SourceClass::Expert,
        SourceClass::Community,
    ];
    let assertion = Assertion {
        authors: Authors::new(vec![AgentId(key.verifying_key().to_bytes())]).unwrap(),
        timestamp: Timestamp::from_ms(NOW_MS - u64::from(number)).unwrap(),
        subject: Subject::new(subject).unwrap(),
        predicate: Predicate::new(predicate).unwrap(),
        object: Object::Text(
            Text::new(format!(
                "Capital number {}, and why it is that",
                number % 10
            ))
            .unwrap(),
        ),
        confidence: Confidence::new(f64::from(number % 37) / 37.0).unwrap(),
        source_class: *tiers.iter().cycle().nth(number.into()).unwrap(),
        lifecycle: Lifecycle::Proposed,
        source_hash: None,
        parent_hash: None,
        epoch: None,
        visual_hash: None,
        vector: Vector::default(),
        validity: Validity::default(),
        meta: Meta::default(),
    };
    acceptance::sign(RecordBody::Assertion(Box::new(assertion)), &[key]).unwrap()
}

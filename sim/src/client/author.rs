//! Authors of claims. Their keys are derived from a number, so signatures are reproducible.

use curve25519_dalek::edwards::EdwardsPoint;
use curve25519_dalek::scalar::Scalar;
use ed25519_dalek::SigningKey;
use model::record::{
    Authors, Confidence, Lifecycle, Meta, Object, Predicate, SourceClass, Subject, Text, Validity,
    Vector, Weight,
};
use model::{
    AgentId, Assertion, Envelope, InputRefusal, Record, RecordBody, RecordId, RefusalCode,
    Signature, Timestamp, Vote, acceptance, canonical,
};
use sha2::{Digest as _, Sha512};

/// An author that signs claims.
#[derive(Clone, Debug)]
pub struct SigningAuthor(SigningKey);

impl SigningAuthor {
    /// Creates the author whose key is derived from `number`.
    pub fn numbered(number: u64) -> Self {
        let mut secret = [0xA5; 32];
        secret
            .iter_mut()
            .zip(number.to_be_bytes())
            .for_each(|(slot, byte)| *slot = byte);
        Self(SigningKey::from_bytes(&secret))
    }

    /// The author that scenarios appoint as a curator.
    pub fn curator() -> Self {
        Self(SigningKey::from_bytes(&[0; 32]))
    }

    /// The curator that signs aliases and rules. No scenario dismisses it.
    pub fn steward() -> Self {
        Self(SigningKey::from_bytes(&[1; 32]))
    }

    /// The author's public key.
    pub fn agent(&self) -> AgentId {
        AgentId(self.0.verifying_key().to_bytes())
    }

    /// Signs `body` as its only author.
    ///
    /// # Panics
    ///
    /// If the body has other authors.
    #[expect(clippy::expect_used, reason = "the scenario builds the body")]
    pub fn sign(&self, body: RecordBody) -> Record {
        acceptance::sign(body, std::slice::from_ref(&self.0)).expect("a body with its author's key")
    }

    /// A signed claim that `subject` has `predicate` `value`, made at `timestamp_ms`.
    ///
    /// # Panics
    ///
    /// If a text or the timestamp is not valid in a claim.
    #[expect(
        clippy::expect_used,
        reason = "texts and times are made up by the scenario"
    )]
    pub fn claim(&self, subject: &str, predicate: &str, value: &str, timestamp_ms: u64) -> Record {
        let claim = self
            .assertion(subject, predicate, value, timestamp_ms)
            .expect("texts and a time of a claim");
        self.sign(claim.into())
    }

    /// Builds the unsigned body that [`SigningAuthor::claim`] signs.
    ///
    /// # Errors
    ///
    /// An [`InputRefusal`] if a text or the timestamp is not valid in a claim.
    pub fn assertion(
        &self,
        subject: &str,
        predicate: &str,
        value: &str,
        timestamp_ms: u64,
    ) -> Result<Assertion, InputRefusal> {
        let no_time = || {
            InputRefusal::new(
                RefusalCode::OutOfRange,
                "timestamp",
                "a time of this century",
            )
        };
        Ok(Assertion {
            authors: Authors::new(vec![self.agent()])?,
            timestamp: Timestamp::from_ms(timestamp_ms).ok_or_else(no_time)?,
            subject: Subject::new(subject)?,
            predicate: Predicate::new(predicate)?,
            object: Object::Text(Text::new(value)?),
            confidence: Confidence::new(0.8)?,
            source_class: SourceClass::Expert,
            lifecycle: Lifecycle::Approved,
            source_hash: None,
            parent_hash: None,
            epoch: None,
            visual_hash: None,
            vector: Vector::default(),
            validity: Validity::default(),
            meta: Meta::default(),
        })
    }

    /// A signed claim whose validity ends in 1969. Encoding it needs format version 3.
    ///
    /// # Panics
    ///
    /// If an argument is invalid, like [`SigningAuthor::claim`].
    #[expect(
        clippy::expect_used,
        reason = "texts and times are made up by the scenario"
    )]
    pub fn early_claim(&self, subject: &str, text: &str, timestamp_ms: u64) -> Record {
        let claim = self
            .assertion(subject, "was", text, timestamp_ms)
            .expect("a claim");
        let validity = Validity::from_signed(None, Some(-1)).expect("a period");
        self.sign(Assertion { validity, ..claim }.into())
    }

    /// A signed vote for a claim on `subject`.
    ///
    /// # Panics
    ///
    /// If an argument is invalid, like [`SigningAuthor::claim`].
    #[expect(
        clippy::expect_used,
        reason = "texts and times are made up by the scenario"
    )]
    pub fn vote(&self, subject: &str, target: RecordId, timestamp_ms: u64) -> Record {
        let vote = Vote {
            authors: Authors::new(vec![self.agent()]).expect("one author"),
            timestamp: Timestamp::from_ms(timestamp_ms).expect("a time of this century"),
            subject: Subject::new(subject).expect("a subject"),
            target,
            weight: Weight::new(1.0).expect("a weight"),
        };
        self.sign(vote.into())
    }

    /// Signs one of this author's claims again. The result has the same body and id, and a
    /// different valid signature.
    ///
    /// Ed25519 signers normally derive the nonce from the key and the message, but any nonce
    /// verifies. This function derives it from `nonce`.
    ///
    /// # Panics
    ///
    /// If the claim is not by this author.
    #[expect(clippy::expect_used, reason = "the scenario builds the claim")]
    pub fn sign_again(&self, claim: &Record, nonce: u64) -> Record {
        let nonce = Scalar::from(nonce) + Scalar::ONE;
        let public = self.0.verifying_key();
        let commitment = EdwardsPoint::mul_base(&nonce).compress().to_bytes();
        let message = canonical::signing_message(claim.id());
        let challenge = Sha512::new()
            .chain_update(commitment)
            .chain_update(public)
            .chain_update(message)
            .finalize();
        let answer =
            nonce + Scalar::from_bytes_mod_order_wide(&challenge.into()) * self.0.to_scalar();
        let mut signature = [0; 64];
        signature
            .iter_mut()
            .zip(commitment.into_iter().chain(answer.to_bytes()))
            .for_each(|(slot, byte)| *slot = byte);
        let envelope = Envelope::new(claim.envelope().body().clone(), vec![Signature(signature)]);
        acceptance::accept(envelope.expect("one signature for one author"))
            .expect("a valid signature")
    }
}

#[test]
fn a_claim_can_be_signed_twice() {
    let author = SigningAuthor::numbered(1);
    let claim = author.claim("a://b", "c", "d", 1);
    let again = author.sign_again(&claim, 7);
    assert_eq!(
        (again.id(), again.envelope().body()),
        (claim.id(), claim.envelope().body())
    );
    assert_ne!(again.envelope().signatures(), claim.envelope().signatures());
}

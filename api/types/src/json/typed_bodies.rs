//! Builds the bodies of the kinds that have a typed archive, from their parsed fields.

use super::declared::{CLASSES, LIFECYCLES, RecordFields, SUPERSESSIONS};
use super::fields::{HEX_64, required};
use super::path::JsonPath;
use model::record::{
    Authors, Epoch, EpochSuccession, GoldStandard, Outcome, Retraction, RetractionScope, Source,
    SubjectPair, Validity,
};
use model::{Alias, Assertion, InputRefusal, RefusalCode, Timestamp, ValidTime, Vote};

impl RecordFields {
    pub(super) fn assertion(
        self,
        authors: Authors,
        timestamp: Timestamp,
    ) -> Result<Assertion, InputRefusal> {
        Ok(Assertion {
            authors,
            timestamp,
            subject: required(self.subject, "subject", "a string")?,
            predicate: required(self.predicate, "predicate", "a string")?,
            object: required(self.object, "object", "an object with `type` and `value`")?,
            confidence: required(self.confidence, "confidence", "a number from 0 to 1")?,
            source_class: required(self.source_class, "source_class", CLASSES)?,
            lifecycle: required(self.lifecycle, "lifecycle", LIFECYCLES)?,
            source_hash: self.source_hash,
            parent_hash: self.parent_hash,
            epoch: self.epoch,
            visual_hash: self.visual_hash,
            vector: self.vector.unwrap_or_default(),
            validity: match self.v {
                Some(Validity::EXACT_BODY_VERSION) => {
                    Validity::new(self.valid_from, self.valid_to)?
                }
                Some(_) | None => Validity::from_signed(
                    self.valid_from.map(ValidTime::ms),
                    self.valid_to.map(ValidTime::ms),
                )?,
            },
            meta: self.meta.unwrap_or_default(),
        })
    }

    pub(super) fn vote(self, authors: Authors, timestamp: Timestamp) -> Result<Vote, InputRefusal> {
        Ok(Vote {
            authors,
            timestamp,
            subject: required(self.subject, "subject", "the subject of the target")?,
            target: required(self.target, "target", HEX_64)?,
            weight: required(self.weight, "weight", "a number from -1 to 1")?,
        })
    }

    pub(super) fn alias(
        self,
        authors: Authors,
        timestamp: Timestamp,
    ) -> Result<Alias, InputRefusal> {
        Ok(Alias {
            authors,
            timestamp,
            pair: SubjectPair::new(
                required(self.from, "from", "a subject")?,
                required(self.to, "to", "a subject")?,
            )?,
        })
    }

    pub(super) fn retraction(
        self,
        authors: Authors,
        timestamp: Timestamp,
    ) -> Result<Retraction, InputRefusal> {
        Ok(Retraction {
            authors,
            timestamp,
            target: required(self.target, "target", HEX_64)?,
            scope: match self.quarantine {
                None => self.subject.into(),
                Some(true) => RetractionScope::Quarantine(required(
                    self.subject,
                    "subject",
                    "the subject of the claim",
                )?),
                Some(false) => {
                    return Err(JsonPath::Field("quarantine")
                        .refuse(RefusalCode::UnknownValue, "true, or left out"));
                }
            },
            reason: required(self.reason, "reason", "a string")?,
        })
    }

    pub(super) fn source(
        self,
        authors: Authors,
        timestamp: Timestamp,
    ) -> Result<Source, InputRefusal> {
        Ok(Source {
            authors,
            timestamp,
            title: required(self.title, "title", "a string")?,
            url: required(self.url, "url", "a string, which may be empty")?,
            content: required(self.content, "content", "a string, which may be empty")?,
            source_class: required(self.source_class, "source_class", CLASSES)?,
        })
    }

    pub(super) fn epoch(
        self,
        authors: Authors,
        timestamp: Timestamp,
    ) -> Result<Epoch, InputRefusal> {
        let succession = match (self.supersedes, self.supersession) {
            (None, None) => None,
            (epochs, how) => {
                let how = required(how, "supersession", SUPERSESSIONS)?;
                Some(EpochSuccession::new(
                    required(epochs, "supersedes", "the ids of the superseded epochs")?,
                    how,
                )?)
            }
        };
        Ok(Epoch {
            authors,
            timestamp,
            name: required(self.name, "name", "a string")?,
            succession,
        })
    }

    pub(super) fn gold_standard(
        self,
        authors: Authors,
        timestamp: Timestamp,
    ) -> Result<GoldStandard, InputRefusal> {
        Ok(GoldStandard {
            authors,
            timestamp,
            subject: required(self.subject, "subject", "a string")?,
            predicate: required(self.predicate, "predicate", "a string")?,
            object: required(self.object, "object", "an object with `type` and `value`")?,
        })
    }

    pub(super) fn outcome(
        self,
        authors: Authors,
        timestamp: Timestamp,
    ) -> Result<Outcome, InputRefusal> {
        Ok(Outcome {
            authors,
            timestamp,
            agent: required(self.agent, "agent", HEX_64)?,
            correct: required(self.correct, "correct", "true or false")?,
            claim: required(self.claim, "claim", HEX_64)?,
            gold: required(self.gold, "gold", HEX_64)?,
        })
    }
}

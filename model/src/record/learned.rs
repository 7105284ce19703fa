//! The stored result of learning: the parts of an encoded model, and the run that names them.
//!
//! Both are [`OpaqueBody`]s in the global partition. A part has no timestamp, so equal parts by the
//! same signer are one record.

use super::field::{Authors, Brief, Subject};
use super::opaque_kind::members;
use super::{OpaqueKind, OpaqueTopic};
use crate::hex;
use crate::id::RecordId;
use crate::time::{Stamp, Timestamp};

/// A piece of an encoded [`crate::learning::ReliabilityModel`]. Not signed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LearnedPart {
    /// The agents that sign this piece of the learned model.
    pub authors: Authors,
    /// A chunk of the encoded model: 1 to [`Self::BYTES_MAX`] bytes.
    pub data: Vec<u8>,
}

/// A learning run: the parameters needed to repeat it, and its result. Not signed.
///
/// It counts if a curator signed it. All its numbers are below 2^53.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LearnedRun {
    /// The agents that sign the run.
    pub authors: Authors,
    /// When the authors signed the run.
    pub timestamp: Timestamp,
    /// The name of the learning method that produced the model.
    pub method: Brief,
    /// The model was learned from the records accepted up to this stamp.
    pub as_of: Stamp,
    /// The subject prefix that the model was learned from and applies to; `None` for all subjects.
    pub prefix: Option<Subject>,
    /// The learner's memory limit, which determines the sample.
    pub memory_bytes_max: u64,
    /// The sampling rate: one question in this many was kept.
    pub sampled_one_in: u64,
    /// Number of questions that the model was learned from.
    pub questions: u64,
    /// Number of claims on the sampled questions.
    pub claims: u64,
    /// Number of sampled questions whose true value was known.
    pub gold_questions: u64,
    /// The ids of 1 to [`Self::PARTS_MAX`] parts, whose concatenated data is the encoded model.
    pub parts: Vec<RecordId>,
}

impl LearnedPart {
    /// Maximum size of a part's data. Encoded as hex, it fits in [`super::BODY_BYTES_MAX`].
    pub const BYTES_MAX: usize = 48 * 1024;

    /// Decodes a part's data from lower-case hex; `None` if it is malformed, empty or too long.
    pub fn data_from_hex(text: &str) -> Option<Vec<u8>> {
        hex::parse_all(text).filter(|data| (1..=Self::BYTES_MAX).contains(&data.len()))
    }
}

impl OpaqueKind for LearnedPart {
    const KIND: &str = "learned_part";
    const SINCE: u16 = 1;
    const LIST: Option<u8> = None;

    members!(data);

    fn is_well_formed(&self) -> bool {
        (1..=Self::BYTES_MAX).contains(&self.data.len())
    }

    fn topic(self) -> OpaqueTopic {
        OpaqueTopic::NONE
    }
}

impl LearnedRun {
    /// Maximum number of parts in a model, which makes 48 MiB.
    pub const PARTS_MAX: usize = 1024;

    /// The run's subject prefix; empty for all subjects.
    pub fn beginning(&self) -> &str {
        self.prefix.as_ref().map_or("", Subject::as_str)
    }
}

impl OpaqueKind for LearnedRun {
    const KIND: &str = "learned_run";
    const SINCE: u16 = 1;
    const LIST: Option<u8> = Some(4);

    members!(
        timestamp,
        method,
        as_of,
        prefix,
        memory_bytes_max,
        sampled_one_in,
        questions,
        claims,
        gold_questions,
        parts
    );

    fn is_well_formed(&self) -> bool {
        (1..=Self::PARTS_MAX).contains(&self.parts.len())
    }

    fn topic(self) -> OpaqueTopic {
        OpaqueTopic::NONE
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::id::AgentId;
    use crate::record::BODY_BYTES_MAX;

    fn signers() -> Authors {
        Authors::new((0..16).map(|n| AgentId([n; 32])).collect()).unwrap()
    }

    fn run(prefix: Option<&str>, parts: usize) -> LearnedRun {
        LearnedRun {
            authors: signers(),
            timestamp: Timestamp::from_ms(9).unwrap(),
            method: Brief::new("agreement-1").unwrap(),
            as_of: Stamp::new(8, 7).unwrap(),
            prefix: prefix.map(|prefix| Subject::new(prefix).unwrap()),
            memory_bytes_max: 1 << 28,
            sampled_one_in: 2,
            questions: 3,
            claims: 4,
            gold_questions: 1,
            parts: vec![RecordId([5; 32]); parts],
        }
    }

    fn part(bytes: usize) -> LearnedPart {
        LearnedPart {
            authors: signers(),
            data: vec![0xa7; bytes],
        }
    }

    fn reads_back<Kind: OpaqueKind + Clone + PartialEq>(body: &Kind) -> bool {
        let canonical = body.clone().into_opaque().canonical;
        let json: serde_json::Value = serde_json::from_slice(&canonical).unwrap();
        assert_eq!(serde_jcs::to_vec(&json).unwrap(), canonical);
        assert!(canonical.len() <= BODY_BYTES_MAX);
        Kind::from_canonical(&canonical).as_ref() == Some(body)
    }

    #[test]
    fn runs_and_parts_read_back_within_their_limits_and_not_beyond() {
        assert!(reads_back(&run(None, 1)));
        assert!(reads_back(&run(Some("é://\""), LearnedRun::PARTS_MAX)));
        assert!(reads_back(&part(1)) && reads_back(&part(LearnedPart::BYTES_MAX)));
        assert!(!reads_back(&run(None, 0)));
        assert!(!reads_back(&run(None, LearnedRun::PARTS_MAX + 1)));
        assert!(!reads_back(&part(0)) && !reads_back(&part(LearnedPart::BYTES_MAX + 1)));
    }

    #[test]
    fn a_run_in_another_spelling_is_no_run() {
        let text = String::from_utf8(run(None, 1).canonical()).unwrap();
        for (right, wrong) in [
            ("\"8.7\"", "\"08.7\""),
            ("\"claims\":4", "\"claims\":9007199254740992"),
            ("\"v\":1", "\"v\":2"),
        ] {
            let changed = text.replace(right, wrong);
            assert_eq!(LearnedRun::from_canonical(changed.as_bytes()), None);
        }
    }
}

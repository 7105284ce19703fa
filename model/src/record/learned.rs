//! The stored result of learning: the parts of an encoded model, and the run that names them.
//!
//! Both are [`OpaqueBody`]s in the global partition. A part has no timestamp, so equal parts by the
//! same signer are one record.

use super::field::{Authors, Brief, Subject};
use super::{BODY_VERSION, OpaqueBody, OpaqueKind, OpaqueTopic};
use crate::canonical::{CanonicalReader, JsonObject, hex_array, integer, string};
use crate::hex;
use crate::home::Home;
use crate::id::{AgentId, RecordId};
use crate::time::{Stamp, Timestamp};

const ABOUT_ALL: OpaqueTopic = OpaqueTopic {
    subject: None,
    predicate: None,
};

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

    fn canonical(&self) -> Vec<u8> {
        let mut out = Vec::with_capacity(2 * self.data.len() + 256);
        let mut body = JsonObject::open(&mut out);
        hex_array(self.authors.as_slice(), body.key("authors"));
        let data = body.key("data");
        data.push(b'"');
        hex::push(&self.data, data);
        data.push(b'"');
        string(Self::KIND, body.key("kind"));
        integer(BODY_VERSION, body.key("v"));
        body.close();
        out
    }
}

impl OpaqueKind for LearnedPart {
    const KIND: &str = "learned_part";
    const SINCE: u16 = 1;
    const LIST: Option<u8> = None;

    fn into_opaque(self) -> OpaqueBody {
        OpaqueBody {
            home: Home::GLOBAL,
            canonical: self.canonical(),
            authors: self.authors,
        }
    }

    fn from_canonical(canonical: &[u8]) -> Option<Self> {
        let mut reader = CanonicalReader::new(canonical);
        let part = Self {
            authors: authors(&mut reader)?,
            data: Self::data_from_hex(&reader.string("data")?)?,
        };
        (part.canonical() == canonical).then_some(part)
    }

    fn topic(self) -> OpaqueTopic {
        ABOUT_ALL
    }
}

impl LearnedRun {
    /// Maximum number of parts in a model, which makes 48 MiB.
    pub const PARTS_MAX: usize = 1024;

    /// The run's subject prefix; empty for all subjects.
    pub fn beginning(&self) -> &str {
        self.prefix.as_ref().map_or("", Subject::as_str)
    }

    fn canonical(&self) -> Vec<u8> {
        let mut out = Vec::with_capacity(512);
        let mut body = JsonObject::open(&mut out);
        string(&self.as_of.to_string(), body.key("as_of"));
        hex_array(self.authors.as_slice(), body.key("authors"));
        integer(self.claims, body.key("claims"));
        integer(self.gold_questions, body.key("gold_questions"));
        string(Self::KIND, body.key("kind"));
        integer(self.memory_bytes_max, body.key("memory_bytes_max"));
        string(self.method.as_str(), body.key("method"));
        hex_array(&self.parts, body.key("parts"));
        if let Some(prefix) = &self.prefix {
            string(prefix.as_str(), body.key("prefix"));
        }
        integer(self.questions, body.key("questions"));
        integer(self.sampled_one_in, body.key("sampled_one_in"));
        integer(self.timestamp.ms(), body.key("timestamp"));
        integer(BODY_VERSION, body.key("v"));
        body.close();
        out
    }
}

impl OpaqueKind for LearnedRun {
    const KIND: &str = "learned_run";
    const SINCE: u16 = 1;
    const LIST: Option<u8> = Some(4);

    fn into_opaque(self) -> OpaqueBody {
        OpaqueBody {
            home: Home::GLOBAL,
            canonical: self.canonical(),
            authors: self.authors,
        }
    }

    fn from_canonical(canonical: &[u8]) -> Option<Self> {
        let mut reader = CanonicalReader::new(canonical);
        let as_of = reader.string("as_of")?.parse().ok()?;
        let authors = authors(&mut reader)?;
        let claims = count(&mut reader, "claims")?;
        let gold_questions = count(&mut reader, "gold_questions")?;
        if reader.string("kind")? != Self::KIND {
            return None;
        }
        let memory_bytes_max = count(&mut reader, "memory_bytes_max")?;
        let method = Brief::new(reader.string("method")?).ok()?;
        let parts = reader.strings("parts")?;
        let parts = parts.iter().map(|id| RecordId::from_hex(id));
        let parts = parts.collect::<Option<Vec<_>>>()?;
        let prefix = reader.optional_string("prefix")?.map(Subject::new);
        let run = Self {
            authors,
            method,
            as_of,
            prefix: prefix.transpose().ok()?,
            memory_bytes_max,
            claims,
            gold_questions,
            parts,
            questions: count(&mut reader, "questions")?,
            sampled_one_in: count(&mut reader, "sampled_one_in")?,
            timestamp: Timestamp::from_ms(reader.integer("timestamp")?)?,
        };
        // Reject non-canonical input, which re-encodes to different bytes.
        (run.parts.len() <= Self::PARTS_MAX && run.canonical() == canonical).then_some(run)
    }

    fn topic(self) -> OpaqueTopic {
        ABOUT_ALL
    }
}

fn authors(reader: &mut CanonicalReader<'_>) -> Option<Authors> {
    let authors = reader.strings("authors")?;
    let authors = authors.iter().map(|author| AgentId::from_hex(author));
    Authors::new(authors.collect::<Option<_>>()?).ok()
}

fn count(reader: &mut CanonicalReader<'_>, key: &str) -> Option<u64> {
    reader.integer(key).filter(|it| *it < Timestamp::LIMIT)
}

#[cfg(test)]
mod tests {
    use super::*;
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

//! The fields that only the records of a learned model have.

use super::fields::{
    HEX_64, TIME, brief, check_count, hex, once, refuse_foreign, required, subject, time,
};
use super::path::JsonPath;
use super::reader::JsonReader;
use model::record::{Authors, Brief, LearnedPart, LearnedRun, Subject};
use model::{InputRefusal, RecordId, RecordKind, RefusalCode, Stamp, Timestamp};

const STAMP: &str = "a stamp, `<ms>.<counter>`";
pub(super) const COUNT: &str = "a whole number, 0 to 2^53 - 1";
const DATA: &str = "1 to 49,152 bytes in lower-case hex";
const PARTS: &str = "1 to 1,024 ids of the learned model's parts";

/// The fields of a learned run or part that have been parsed so far.
#[derive(Default)]
pub(super) struct LearnedFields {
    data: Option<Vec<u8>>,
    as_of: Option<Stamp>,
    method: Option<Brief>,
    /// The subject prefix. Editions, rules and the records of merges use this field too.
    pub(super) prefix: Option<Subject>,
    parts: Option<Vec<RecordId>>,
    memory_bytes_max: Option<u64>,
    sampled_one_in: Option<u64>,
    questions: Option<u64>,
    claims: Option<u64>,
    gold_questions: Option<u64>,
}

impl LearnedFields {
    /// Parses the value of the field `key`. Returns `None`, consuming nothing, if `key` is not one
    /// of this struct's fields.
    pub(super) fn read(
        &mut self,
        reader: &mut JsonReader<'_>,
        key: &str,
    ) -> Option<Result<(), InputRefusal>> {
        let path = JsonPath::Field(key);
        Some(match key {
            "data" => once(&mut self.data, path, || {
                hex(reader, path, LearnedPart::data_from_hex, DATA)
            }),
            "as_of" => once(&mut self.as_of, path, || {
                let stamp = reader.string(path)?.parse();
                stamp.or(Err(path.refuse(RefusalCode::UnknownValue, STAMP)))
            }),
            "method" => once(&mut self.method, path, || brief(reader, path)),
            "prefix" => once(&mut self.prefix, path, || subject(reader, path)),
            "parts" => once(&mut self.parts, path, || parts(reader, path)),
            "memory_bytes_max" => once(&mut self.memory_bytes_max, path, || count(reader, path)),
            "sampled_one_in" => once(&mut self.sampled_one_in, path, || count(reader, path)),
            "questions" => once(&mut self.questions, path, || count(reader, path)),
            "claims" => once(&mut self.claims, path, || count(reader, path)),
            "gold_questions" => once(&mut self.gold_questions, path, || count(reader, path)),
            _ => return None,
        })
    }

    /// Fails if a field is present that does not belong to `kind`.
    pub(super) fn all_belong_to(
        &self,
        kind: RecordKind,
        has_timestamp: bool,
    ) -> Result<(), InputRefusal> {
        let is_part = kind == RecordKind::LearnedPart;
        let is_run = kind == RecordKind::LearnedRun;
        let is_of_merge = matches!(
            kind,
            RecordKind::MergeStart | RecordKind::MergeAliases | RecordKind::MergeRun
        );
        let fields = [
            ("timestamp", has_timestamp, !is_part),
            ("data", self.data.is_some(), is_part),
            ("as_of", self.as_of.is_some(), is_run),
            ("method", self.method.is_some(), is_run),
            (
                "prefix",
                self.prefix.is_some(),
                is_run
                    || is_of_merge
                    || matches!(kind, RecordKind::Edition | RecordKind::PredicateRule),
            ),
            ("parts", self.parts.is_some(), is_run),
            ("memory_bytes_max", self.memory_bytes_max.is_some(), is_run),
            ("sampled_one_in", self.sampled_one_in.is_some(), is_run),
            ("questions", self.questions.is_some(), is_run),
            ("claims", self.claims.is_some(), is_run),
            ("gold_questions", self.gold_questions.is_some(), is_run),
        ];
        refuse_foreign(fields)
    }

    pub(super) fn part(self, authors: Authors) -> Result<LearnedPart, InputRefusal> {
        let data = required(self.data, "data", DATA)?;
        Ok(LearnedPart { authors, data })
    }

    pub(super) fn run(
        self,
        authors: Authors,
        timestamp: Option<Timestamp>,
    ) -> Result<LearnedRun, InputRefusal> {
        Ok(LearnedRun {
            authors,
            timestamp: required(timestamp, "timestamp", TIME)?,
            method: required(self.method, "method", "a string")?,
            as_of: required(self.as_of, "as_of", STAMP)?,
            prefix: self.prefix,
            memory_bytes_max: required(self.memory_bytes_max, "memory_bytes_max", COUNT)?,
            sampled_one_in: required(self.sampled_one_in, "sampled_one_in", COUNT)?,
            questions: required(self.questions, "questions", COUNT)?,
            claims: required(self.claims, "claims", COUNT)?,
            gold_questions: required(self.gold_questions, "gold_questions", COUNT)?,
            parts: required(self.parts.filter(|ids| !ids.is_empty()), "parts", PARTS)?,
        })
    }
}

/// Parses a count, which has the same range as a timestamp.
pub(super) fn count(reader: &mut JsonReader<'_>, path: JsonPath<'_>) -> Result<u64, InputRefusal> {
    let read = time(reader, path).map(Timestamp::ms);
    read.map_err(|refusal| path.refuse(refusal.code, COUNT))
}

fn parts(reader: &mut JsonReader<'_>, path: JsonPath<'_>) -> Result<Vec<RecordId>, InputRefusal> {
    let mut ids = Vec::new();
    reader.array(path, |reader, position| {
        check_count(position, LearnedRun::PARTS_MAX, path, PARTS)?;
        let element = JsonPath::Element(&path, position);
        ids.push(hex(reader, element, RecordId::from_hex, HEX_64)?);
        Ok(())
    })?;
    Ok(ids)
}

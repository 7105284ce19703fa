//! The fields that only the records of a merge have.

use super::edition::ascending;
use super::fields::{
    HEX_64, TIME, check_count, hex, list, once, predicate, refuse_foreign, required, subject, time,
};
use super::learned::count;
use super::path::JsonPath;
use super::reader::JsonReader;
use model::editions::ContentDigest;
use model::record::{Authors, MergeAliases, MergeRun, MergeStart, Predicate, Subject};
use model::{InputRefusal, RecordId, RecordKind, RefusalCode, Timestamp};
use std::collections::BTreeSet;

const ALIASES: &str = "1 to 1,024 distinct ids of aliases, in ascending order";
const DIGEST: &str = "32 lower-case hex digits";
const JOINED: &str = "a count for each file";
const PREFIX: &str = "the prefix of the merge";
const PAIR: &str = "two subjects";
const COUNT: &str = "a whole number";

/// The fields of a merge's record that have been parsed so far.
#[derive(Default)]
pub(super) struct MergeFields {
    aliases: Option<BTreeSet<RecordId>>,
    editions: Option<ContentDigest>,
    fingerprint: Option<ContentDigest>,
    claim_time: Option<Timestamp>,
    basis: Option<ContentDigest>,
    joined: Option<Vec<u64>>,
    keyed: Option<u64>,
    doubtful: Option<u64>,
    pairs: Option<Vec<[Subject; 2]>>,
    columns: Option<Vec<Predicate>>,
}

impl MergeFields {
    /// Parses the value of the field `key`. Returns `None`, consuming nothing, if `key` is not one
    /// of this struct's fields.
    pub(super) fn read(
        &mut self,
        reader: &mut JsonReader<'_>,
        key: &str,
    ) -> Option<Result<(), InputRefusal>> {
        let path = JsonPath::Field(key);
        let digest =
            |reader: &mut JsonReader<'_>| hex(reader, path, ContentDigest::from_hex, DIGEST);
        Some(match key {
            "editions" => once(&mut self.editions, path, || digest(reader)),
            "fingerprint" => once(&mut self.fingerprint, path, || digest(reader)),
            "basis" => once(&mut self.basis, path, || digest(reader)),
            "claim_time" => once(&mut self.claim_time, path, || time(reader, path)),
            "keyed" => once(&mut self.keyed, path, || count(reader, path)),
            "doubtful" => once(&mut self.doubtful, path, || count(reader, path)),
            "joined" => once(&mut self.joined, path, || {
                list(reader, path, JOINED, |reader, path, _| count(reader, path))
            }),
            "columns" => once(&mut self.columns, path, || {
                list(reader, path, "predicates", |reader, path, _| {
                    predicate(reader, path)
                })
            }),
            "pairs" => once(&mut self.pairs, path, || {
                list(reader, path, "pairs of subjects", |reader, path, _| {
                    pair(reader, path)
                })
            }),
            "aliases" => once(&mut self.aliases, path, || {
                ascending(reader, path, ALIASES, |reader, element, position| {
                    check_count(position, MergeAliases::ALIASES_MAX, path, ALIASES)?;
                    hex(reader, element, RecordId::from_hex, HEX_64)
                })
            }),
            _ => return None,
        })
    }

    /// Fails if a field is present that does not belong to `kind`.
    pub(super) fn all_belong_to(&self, kind: RecordKind) -> Result<(), InputRefusal> {
        let is_list = kind == RecordKind::MergeAliases;
        let is_run = kind == RecordKind::MergeRun;
        refuse_foreign([
            ("aliases", self.aliases.is_some(), is_list),
            ("editions", self.editions.is_some(), is_run),
            ("fingerprint", self.fingerprint.is_some(), is_run),
            ("claim_time", self.claim_time.is_some(), is_run),
            ("basis", self.basis.is_some(), is_run),
            ("joined", self.joined.is_some(), is_run),
            ("keyed", self.keyed.is_some(), is_run),
            ("doubtful", self.doubtful.is_some(), is_run),
            ("pairs", self.pairs.is_some(), is_run),
            ("columns", self.columns.is_some(), is_run),
        ])
    }

    pub(super) fn start(
        authors: Authors,
        timestamp: Option<Timestamp>,
        prefix: Option<Subject>,
    ) -> Result<MergeStart, InputRefusal> {
        Ok(MergeStart {
            authors,
            timestamp: required(timestamp, "timestamp", TIME)?,
            prefix: required(prefix, "prefix", PREFIX)?,
        })
    }

    pub(super) fn aliases(
        self,
        authors: Authors,
        timestamp: Option<Timestamp>,
        prefix: Option<Subject>,
    ) -> Result<MergeAliases, InputRefusal> {
        Ok(MergeAliases {
            authors,
            timestamp: required(timestamp, "timestamp", TIME)?,
            prefix: required(prefix, "prefix", PREFIX)?,
            aliases: required(self.aliases, "aliases", ALIASES)?,
        })
    }

    pub(super) fn run(
        self,
        authors: Authors,
        timestamp: Option<Timestamp>,
        prefix: Option<Subject>,
    ) -> Result<MergeRun, InputRefusal> {
        Ok(MergeRun {
            authors,
            timestamp: required(timestamp, "timestamp", TIME)?,
            prefix: required(prefix, "prefix", PREFIX)?,
            editions: required(self.editions, "editions", DIGEST)?,
            fingerprint: self.fingerprint,
            claim_time: required(self.claim_time, "claim_time", TIME)?,
            basis: required(self.basis, "basis", DIGEST)?,
            joined: required(self.joined, "joined", JOINED)?,
            keyed: required(self.keyed, "keyed", COUNT)?,
            doubtful: required(self.doubtful, "doubtful", COUNT)?,
            pairs: self.pairs.unwrap_or_default(),
            columns: self.columns.unwrap_or_default(),
        })
    }
}

fn pair(reader: &mut JsonReader<'_>, path: JsonPath<'_>) -> Result<[Subject; 2], InputRefusal> {
    let names = list(reader, path, PAIR, |reader, path, _| subject(reader, path))?;
    let refusal = || path.relocate(InputRefusal::new(RefusalCode::WrongType, "", PAIR));
    names.try_into().ok().ok_or_else(refusal)
}

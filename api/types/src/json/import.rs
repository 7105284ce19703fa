//! The fields that only the records of an import have: `import`, `table_edition` and
//! `imported_records`.

use super::edition::{EditionFields, ascending};
use super::fields::{HEX_64, brief, hex, once, refuse_foreign, required, subject, time, word};
use super::learned::{COUNT, count};
use super::path::JsonPath;
use super::reader::JsonReader;
use model::editions::{ContentDigest, EditionId};
use model::record::{
    Authors, Brief, CellKey, EditionDating, EditionLists, Import, ImportedRecords, KeptCells,
    OpaqueKind as _, PrunedCells, Subject, TableEdition,
};
use model::{InputRefusal, RecordId, RecordKind, RefusalCode, Timestamp};
use std::collections::BTreeSet;

const DIGEST: &str = "32 lower-case hex digits";
const CELLS: &str = "one or more distinct cell keys of 16 hex digits, in ascending order";
const IDS: &str = "1 to 1,000 distinct record ids in all, in ascending order";
const PREFIXES: &str = "1 to 32 distinct prefixes, sorted in byte order";
const FOLLOWS: &str = "an edition with a smaller sequence, like `17.3fa9c2d1`";
const DATING: &str = "`dated` with a `date`, or `undated` or `per_claim` without one";
const KEEPING: &str = "`listed` or `scope`";
const PRUNING: &str = "one of `listed`, `scope`, `prefixes`";
const PART: &str = "a number from 1 to `part_count`, which is at most 100,000";
const TABLE: &str = "a name that is not empty";

/// The fields of an import's records that have been parsed so far.
#[derive(Default)]
pub(super) struct ImportFields {
    sequence: Option<u64>,
    file: Option<Brief>,
    input: Option<ContentDigest>,
    import: Option<RecordId>,
    table: Option<Brief>,
    follows: Option<EditionId>,
    prefixes: Option<BTreeSet<Subject>>,
    dating: Option<Brief>,
    adopts_until: Option<Timestamp>,
    keeping: Option<KeptCells>,
    pruning: Option<PrunedCells>,
    contents: Option<ContentDigest>,
    signed: Option<u64>,
    earliest: Option<Timestamp>,
    part: Option<u64>,
    part_count: Option<u64>,
    kept: Option<BTreeSet<CellKey>>,
    lacking: Option<BTreeSet<CellKey>>,
    ended: Option<BTreeSet<CellKey>>,
    claim_ids: Option<BTreeSet<RecordId>>,
    edition_ids: Option<BTreeSet<RecordId>>,
}

impl ImportFields {
    /// Parses the value of the field `key`. Returns `None`, consuming nothing, if `key` is not one
    /// of this struct's fields.
    pub(super) fn read(
        &mut self,
        reader: &mut JsonReader<'_>,
        key: &str,
    ) -> Option<Result<(), InputRefusal>> {
        let path = JsonPath::Field(key);
        Some(match key {
            "sequence" => once(&mut self.sequence, path, || count(reader, path)),
            "file" => once(&mut self.file, path, || brief(reader, path)),
            "input" => once(&mut self.input, path, || {
                hex(reader, path, ContentDigest::from_hex, DIGEST)
            }),
            "import" => once(&mut self.import, path, || {
                hex(reader, path, RecordId::from_hex, HEX_64)
            }),
            "table" => once(&mut self.table, path, || brief(reader, path)),
            "follows" => once(&mut self.follows, path, || {
                let exact = |text: &str| EditionId::parse(text).filter(|it| it.to_string() == text);
                word(reader, path, exact, FOLLOWS)
            }),
            "prefixes" => once(&mut self.prefixes, path, || {
                ascending(reader, path, PREFIXES, |reader, path, _| {
                    subject(reader, path)
                })
            }),
            "dating" => once(&mut self.dating, path, || brief(reader, path)),
            "adopts_until" => once(&mut self.adopts_until, path, || time(reader, path)),
            "keeping" => once(&mut self.keeping, path, || {
                word(reader, path, KeptCells::from_word, KEEPING)
            }),
            "pruning" => once(&mut self.pruning, path, || {
                word(reader, path, PrunedCells::from_word, PRUNING)
            }),
            "contents" => once(&mut self.contents, path, || {
                hex(reader, path, ContentDigest::from_hex, DIGEST)
            }),
            "signed" => once(&mut self.signed, path, || count(reader, path)),
            "earliest" => once(&mut self.earliest, path, || time(reader, path)),
            "part" => once(&mut self.part, path, || count(reader, path)),
            "part_count" => once(&mut self.part_count, path, || count(reader, path)),
            "kept" => once(&mut self.kept, path, || cells(reader, path)),
            "lacking" => once(&mut self.lacking, path, || cells(reader, path)),
            "ended" => once(&mut self.ended, path, || cells(reader, path)),
            "claim_ids" => once(&mut self.claim_ids, path, || ids(reader, path)),
            "edition_ids" => once(&mut self.edition_ids, path, || ids(reader, path)),
            _ => return None,
        })
    }

    /// Fails if a field is present that does not belong to `kind`.
    pub(super) fn all_belong_to(&self, kind: RecordKind) -> Result<(), InputRefusal> {
        let is_import = kind == RecordKind::Import;
        let is_edition = kind == RecordKind::TableEdition;
        let is_list = kind == RecordKind::ImportedRecords;
        let has_parts = is_edition || is_list;
        refuse_foreign([
            ("sequence", self.sequence.is_some(), is_import || is_edition),
            ("file", self.file.is_some(), is_import),
            ("input", self.input.is_some(), is_import),
            ("import", self.import.is_some(), has_parts),
            ("table", self.table.is_some(), is_edition),
            ("follows", self.follows.is_some(), is_edition),
            ("prefixes", self.prefixes.is_some(), has_parts),
            ("dating", self.dating.is_some(), is_edition),
            ("adopts_until", self.adopts_until.is_some(), is_edition),
            ("keeping", self.keeping.is_some(), is_edition),
            ("pruning", self.pruning.is_some(), is_edition),
            ("contents", self.contents.is_some(), is_edition),
            ("signed", self.signed.is_some(), is_edition),
            ("earliest", self.earliest.is_some(), is_edition),
            ("part", self.part.is_some(), has_parts),
            ("part_count", self.part_count.is_some(), has_parts),
            ("kept", self.kept.is_some(), is_edition),
            ("lacking", self.lacking.is_some(), is_edition),
            ("ended", self.ended.is_some(), is_edition),
            ("claim_ids", self.claim_ids.is_some(), is_list),
            ("edition_ids", self.edition_ids.is_some(), is_list),
        ])
    }

    pub(super) fn import(
        self,
        authors: Authors,
        timestamp: Timestamp,
        name: Option<Brief>,
    ) -> Result<Import, InputRefusal> {
        Ok(Import {
            authors,
            timestamp,
            sequence: required(self.sequence, "sequence", COUNT)?,
            name: required(name, "name", "a string")?,
            file: required(self.file, "file", "a string")?,
            input: self.input,
        })
    }

    pub(super) fn table_edition(
        self,
        authors: Authors,
        timestamp: Timestamp,
        shared: EditionFields,
        source_hash: Option<RecordId>,
    ) -> Result<TableEdition, InputRefusal> {
        let dating = required(self.dating, "dating", DATING)?;
        let dating = EditionDating::from_word(dating.as_str(), shared.date);
        let edition = TableEdition {
            authors,
            timestamp,
            import: required(self.import, "import", HEX_64)?,
            sequence: required(self.sequence, "sequence", COUNT)?,
            table: required(self.table, "table", TABLE)?,
            follows: self.follows,
            prefixes: self.prefixes.unwrap_or_default(),
            dating: dating.ok_or_else(|| wrong("dating", DATING))?,
            source_hash,
            adopts_until: self.adopts_until,
            keeping: required(self.keeping, "keeping", KEEPING)?,
            pruning: required(self.pruning, "pruning", PRUNING)?,
            contents: required(self.contents, "contents", DIGEST)?,
            signed: required(self.signed, "signed", COUNT)?,
            earliest: self.earliest,
            part: required(self.part, "part", PART)?,
            parts: required(self.part_count, "part_count", COUNT)?,
            lists: EditionLists {
                predicates: shared.predicates.unwrap_or_default(),
                periods: shared.periods.unwrap_or_default(),
                kept: self.kept.unwrap_or_default(),
                lacking: self.lacking.unwrap_or_default(),
                ended: self.ended.unwrap_or_default(),
            },
        };
        if edition.is_well_formed() {
            Ok(edition)
        } else if edition.table.as_str().is_empty() {
            Err(wrong("table", TABLE))
        } else if edition.prefixes.len() > TableEdition::PREFIXES_MAX {
            Err(wrong("prefixes", PREFIXES))
        } else if (edition.follows).is_some_and(|it| it.sequence >= edition.sequence) {
            Err(wrong("follows", FOLLOWS))
        } else {
            Err(wrong("part", PART))
        }
    }

    pub(super) fn imported_records(
        self,
        authors: Authors,
        timestamp: Timestamp,
    ) -> Result<ImportedRecords, InputRefusal> {
        let list = ImportedRecords {
            authors,
            timestamp,
            import: required(self.import, "import", HEX_64)?,
            prefixes: self.prefixes.unwrap_or_default(),
            part: required(self.part, "part", PART)?,
            parts: required(self.part_count, "part_count", COUNT)?,
            claims: self.claim_ids.unwrap_or_default(),
            editions: self.edition_ids.unwrap_or_default(),
        };
        if list.is_well_formed() {
            Ok(list)
        } else if list.prefixes.len() > TableEdition::PREFIXES_MAX {
            Err(wrong("prefixes", PREFIXES))
        } else if list.claims.len() + list.editions.len() > ImportedRecords::IDS_MAX {
            Err(wrong("claim_ids", IDS))
        } else {
            Err(wrong("part", PART))
        }
    }
}

fn wrong(field: &'static str, expected: &'static str) -> InputRefusal {
    InputRefusal::new(RefusalCode::UnknownValue, field, expected)
}

fn cells(
    reader: &mut JsonReader<'_>,
    path: JsonPath<'_>,
) -> Result<BTreeSet<CellKey>, InputRefusal> {
    ascending(reader, path, CELLS, |reader, element, _| {
        hex(reader, element, CellKey::from_hex, CELLS)
    })
}

fn ids(
    reader: &mut JsonReader<'_>,
    path: JsonPath<'_>,
) -> Result<BTreeSet<RecordId>, InputRefusal> {
    ascending(reader, path, IDS, |reader, element, _| {
        hex(reader, element, RecordId::from_hex, HEX_64)
    })
}

#[cfg(test)]
mod tests {
    use crate::json::parse_body;
    use model::canonical::canonical_bytes;
    use serde_json::{Value, json};

    fn samples() -> [Value; 3] {
        let id = "0b".repeat(32);
        let digest = "0c".repeat(16);
        let samples = [
            json!({
                "kind": "import", "name": "towns-2", "file": "to\"wns.csv", "input": digest,
                "sequence": 9,
            }),
            json!({
                "kind": "table_edition", "import": id, "sequence": 9, "table": "towns",
                "follows": "8.0a0b0c0d", "prefixes": ["lake", "town://"], "dating": "dated",
                "date": 5, "source_hash": id, "adopts_until": 4, "keeping": "scope",
                "pruning": "prefixes", "contents": digest, "signed": 3, "earliest": 5, "part": 1,
                "part_count": 2, "predicates": ["area", "size"], "periods": ["", "2019"],
                "kept": ["01".repeat(8)], "lacking": ["02".repeat(8)], "ended": ["03".repeat(8)],
            }),
            json!({
                "kind": "imported_records", "import": id, "part": 1, "part_count": 1,
                "prefixes": ["town://"], "claim_ids": [id], "edition_ids": ["0d".repeat(32)],
            }),
        ];
        samples.map(|mut sample| {
            sample["authors"] = json!(["0a".repeat(32)]);
            sample["timestamp"] = json!(17);
            sample["v"] = json!(1);
            sample
        })
    }

    #[test]
    fn the_records_of_an_import_keep_every_field_and_need_format_4() {
        for sample in samples() {
            let body = parse_body(sample.to_string().as_bytes()).unwrap();
            assert_eq!(body.kind_word(), sample["kind"].as_str());
            assert_eq!(body.since(), 4);
            let members = sample.as_object().unwrap().iter();
            let sorted = std::collections::BTreeMap::from_iter(members);
            assert_eq!(canonical_bytes(&body), serde_json::to_vec(&sorted).unwrap());
        }
    }

    #[test]
    fn a_malformed_edition_is_refused_with_its_field() {
        for (field, value) in [
            ("follows", json!("9.0a0b0c0d")),
            ("follows", json!("08.0a0b0c0d")),
            ("part", json!(3)),
            ("table", json!("")),
            ("dating", json!("undated")),
            ("prefixes", json!(["b", "a"])),
            ("file", json!("towns.csv")),
        ] {
            let [_, mut edition, _] = samples();
            edition[field] = value;
            let refusal = parse_body(edition.to_string().as_bytes()).unwrap_err();
            assert_eq!(refusal.field, field);
        }
    }
}

//! Builds the bodies of the kinds that are stored as canonical bytes, from their parsed fields.

use super::declared::{
    ALIASES, CARDINALITIES, DIGEST, FOLLOWS, IDS, JOINED, KEEPING, NAMES, PARTS, PREFIXES, PRUNING,
    RecordFields, STAMP,
};
use super::fields::{COUNT, HEX_64, TIME, required};
use super::path::JsonPath;
use model::comparison::ValueComparison;
use model::lens::PredicatePolicy;
use model::record::{
    Authors, Brief, DistinctNames, DistinctPredicates, DistinctSubjects, Edition, EditionDating,
    EditionLists, Embedding, Import, ImportedRecords, KeptCells, KeyChange, KeyLink, LearnedRun,
    MergeAliases, MergeRun, MergeStart, OpaqueKind as _, Predicate, PredicateAlias,
    PredicateDefinition, PredicateRule, RuleTerms, Subject, TableEdition,
};
use model::{Alias, InputRefusal, RefusalCode, Timestamp};

const DATING: &str = "`dated` with a `date`, or `undated` or `per_claim` without one";
const EDITION_PREFIX: &str = "a prefix that ends with `/`, `:` or `#`";
const MERGE_PREFIX: &str = "the prefix of the merge";
const PART: &str = "a number from 1 to `part_count`, which is at most 100,000";
const TABLE: &str = "a name that is not empty";

impl RecordFields {
    pub(super) fn embedding(
        self,
        authors: Authors,
        timestamp: Timestamp,
    ) -> Result<Embedding, InputRefusal> {
        Ok(Embedding {
            authors,
            timestamp,
            subject: required(self.subject, "subject", "the subject of the target")?,
            target: required(self.target, "target", HEX_64)?,
            model: required(self.model, "model", "the name of a model")?,
            vector: required(self.vector, "vector", "1 to 4,096 numbers")?,
        })
    }

    pub(super) fn predicate_alias(
        self,
        authors: Authors,
        timestamp: Timestamp,
    ) -> Result<PredicateAlias, InputRefusal> {
        let predicate = |name: Option<Subject>, field| {
            Predicate::new(required(name, field, "a predicate")?.as_str())
                .map_err(|refusal| JsonPath::Field(field).relocate(refusal))
        };
        let alias = PredicateAlias {
            authors,
            timestamp,
            from: predicate(self.from, "from")?,
            to: predicate(self.to, "to")?,
        };
        if alias.from == alias.to {
            let expected = "a predicate different from `from`";
            return Err(InputRefusal::new(RefusalCode::NotDistinct, "to", expected));
        }
        Ok(alias)
    }

    pub(super) fn distinct_subjects(
        self,
        authors: Authors,
        timestamp: Timestamp,
    ) -> Result<DistinctSubjects, InputRefusal> {
        let Alias { authors, pair, .. } = self.alias(authors, timestamp)?;
        Ok(DistinctNames {
            authors,
            timestamp,
            from: pair.from().clone(),
            to: pair.to().clone(),
        })
    }

    pub(super) fn distinct_predicates(
        self,
        authors: Authors,
        timestamp: Timestamp,
    ) -> Result<DistinctPredicates, InputRefusal> {
        let alias = self.predicate_alias(authors, timestamp)?;
        Ok(DistinctNames {
            authors: alias.authors,
            timestamp,
            from: alias.from,
            to: alias.to,
        })
    }

    pub(super) fn predicate_rule(
        self,
        authors: Authors,
        timestamp: Timestamp,
    ) -> Result<PredicateRule, InputRefusal> {
        let predicate = required(self.predicate, "predicate", "a string")?;
        let terms = RuleTerms {
            sources: self.sources.unwrap_or_default(),
            fallback: self.fallback,
            is_strict: self.order.is_some(),
            synonyms: self.synonyms.unwrap_or_default(),
            together: self.together.unwrap_or_default(),
        };
        terms.check(&predicate)?;
        Ok(PredicateRule {
            authors,
            timestamp,
            prefix: self.prefix,
            terms,
            predicate,
        })
    }

    pub(super) fn definition(
        self,
        authors: Authors,
        timestamp: Timestamp,
    ) -> Result<PredicateDefinition, InputRefusal> {
        Ok(PredicateDefinition {
            authors,
            timestamp,
            predicate: required(self.predicate, "predicate", "a string")?,
            cardinality: required(self.cardinality, "cardinality", CARDINALITIES)?,
            description: self.description.map_or_else(|| Brief::new(""), Ok)?,
            object_type: self.r#type,
            unit: self.unit.map_or_else(|| Brief::new(""), Ok)?,
            policy: PredicatePolicy {
                lens: self.lens,
                comparison: ValueComparison {
                    exact: self.compare.is_some(),
                    tolerance: self.tolerance,
                },
                takes_median: self.aggregate.is_some(),
            },
        })
    }

    pub(super) fn key_link(
        self,
        authors: Authors,
        timestamp: Timestamp,
    ) -> Result<KeyLink, InputRefusal> {
        let change = required(self.change, "change", "a string")?;
        let link = KeyLink {
            authors,
            timestamp,
            identity: required(self.identity, "identity", HEX_64)?,
            key: required(self.key, "key", HEX_64)?,
            change: KeyChange::new(&change, self.link)?,
        };
        link.checked()
    }

    pub(super) fn learned_run(
        self,
        authors: Authors,
        timestamp: Timestamp,
    ) -> Result<LearnedRun, InputRefusal> {
        Ok(LearnedRun {
            authors,
            timestamp,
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

    pub(super) fn edition(
        self,
        authors: Authors,
        timestamp: Timestamp,
    ) -> Result<Edition, InputRefusal> {
        let edition = Edition {
            authors,
            timestamp,
            date: required(self.date, "date", TIME)?,
            source_hash: self.source_hash,
            prefix: self.prefix,
            predicates: required(self.predicates, "predicates", NAMES)?,
            periods: required(self.periods, "periods", NAMES)?,
            except: self.except.unwrap_or_default(),
        };
        match edition.is_well_formed() {
            true => Ok(edition),
            false => Err(wrong("prefix", EDITION_PREFIX)),
        }
    }

    pub(super) fn import(
        self,
        authors: Authors,
        timestamp: Timestamp,
    ) -> Result<Import, InputRefusal> {
        Ok(Import {
            authors,
            timestamp,
            sequence: required(self.sequence, "sequence", COUNT)?,
            name: required(self.name, "name", "a string")?,
            file: required(self.file, "file", "a string")?,
            input: self.input,
        })
    }

    pub(super) fn table_edition(
        self,
        authors: Authors,
        timestamp: Timestamp,
    ) -> Result<TableEdition, InputRefusal> {
        let dating = required(self.dating, "dating", DATING)?;
        let dating = EditionDating::from_word(dating.as_str(), self.date);
        let edition = TableEdition {
            authors,
            timestamp,
            import: required(self.import, "import", HEX_64)?,
            sequence: required(self.sequence, "sequence", COUNT)?,
            table: required(self.table, "table", TABLE)?,
            follows: self.follows,
            prefixes: self.prefixes.unwrap_or_default(),
            dating: dating.ok_or_else(|| wrong("dating", DATING))?,
            source_hash: self.source_hash,
            adopts_until: self.adopts_until,
            keeping: required(self.keeping, "keeping", KEEPING)?,
            pruning: required(self.pruning, "pruning", PRUNING)?,
            contents: required(self.contents, "contents", DIGEST)?,
            signed: required(self.signed, "signed", COUNT)?,
            earliest: self.earliest,
            part: required(self.part, "part", PART)?,
            parts: required(self.part_count, "part_count", COUNT)?,
            lists: EditionLists {
                predicates: self.predicates.unwrap_or_default(),
                periods: self.periods.unwrap_or_default(),
                kept: self.kept.unwrap_or_default(),
                lacking: self.lacking.unwrap_or_default(),
                ended: self.ended.unwrap_or_default(),
                replaced: match (self.replacing, self.replaced) {
                    (None, Some(_)) => return Err(wrong("replacing", "`listed`, with `replaced`")),
                    (replacing, replaced) => replacing.map(|()| replaced.unwrap_or_default()),
                },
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
        } else if edition.keeping == KeptCells::Added && edition.lists.replaced.is_none() {
            Err(wrong("replacing", "`listed`, if `keeping` is `added`"))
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

    pub(super) fn merge_start(
        self,
        authors: Authors,
        timestamp: Timestamp,
    ) -> Result<MergeStart, InputRefusal> {
        Ok(MergeStart {
            authors,
            timestamp,
            prefix: required(self.prefix, "prefix", MERGE_PREFIX)?,
        })
    }

    pub(super) fn merge_aliases(
        self,
        authors: Authors,
        timestamp: Timestamp,
    ) -> Result<MergeAliases, InputRefusal> {
        Ok(MergeAliases {
            authors,
            timestamp,
            prefix: required(self.prefix, "prefix", MERGE_PREFIX)?,
            aliases: required(self.aliases, "aliases", ALIASES)?,
        })
    }

    pub(super) fn merge_run(
        self,
        authors: Authors,
        timestamp: Timestamp,
    ) -> Result<MergeRun, InputRefusal> {
        Ok(MergeRun {
            authors,
            timestamp,
            prefix: required(self.prefix, "prefix", MERGE_PREFIX)?,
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

fn wrong(field: &'static str, expected: &'static str) -> InputRefusal {
    InputRefusal::new(RefusalCode::UnknownValue, field, expected)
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

//! Declares each field of a record once: its key, its reader, and the kinds that have it.
//!
//! Only canonical spellings are accepted, since the text is signed.

use super::fields::{
    TYPES, agent, ascending, boolean, bound, brief, checked_number, checked_text, count, hex, id,
    ids, list, marker, meta, object, once, pair, predicate, subject, text, time, values, vector,
    version, word,
};
use super::path::JsonPath;
use super::reader::JsonReader;
use super::signers::{authors, signatures};
use model::RecordKind::{
    Alias, Assertion, DistinctPredicates, DistinctSubjects, Edition, Embedding, Epoch,
    GoldStandard, Import, ImportedRecords, KeyLink, LearnedPart, LearnedRun, MergeAliases,
    MergeRun, MergeStart, Outcome, Predicate as Definition, PredicateAlias, PredicateRule,
    Retraction, Source, TableEdition, Vote,
};
use model::comparison::Tolerance;
use model::editions::{ContentDigest, EditionId};
use model::id::VisualHash;
use model::lens::{Cardinality, Lens};
use model::record::{
    self, Authors, Brief, CellKey, Confidence, Content, EpochSuccession, KeptCells, Lifecycle,
    Meta, ModelName, Object, ObjectType, Predicate, PrunedCells, RuleFallback, RuleTerms,
    SourceClass, Subject, Supersession, Vector, Weight,
};
use model::{
    AgentId, InputRefusal, RecordId, RecordKind, RefusalCode, Signature, Stamp, Timestamp,
    ValidTime,
};
use std::collections::BTreeSet;

/// Takes a row for each field: `name: Type = reader(its further arguments), for Kind | Kind;`.
macro_rules! record_fields {
    ($($key:ident: $type:ty = $read:ident($($argument:expr),*), for $($kind:tt)|+;)*) => {
        /// The fields parsed so far, for every record kind.
        #[derive(Default)]
        pub(super) struct RecordFields {
            $(pub(super) $key: Option<$type>,)*
        }

        impl RecordFields {
            /// Parses the value of the field `key`. Returns `None`, consuming nothing, if no kind
            /// has such a field.
            pub(super) fn read(
                &mut self,
                reader: &mut JsonReader<'_>,
                key: &str,
            ) -> Option<Result<(), InputRefusal>> {
                let path = JsonPath::Field(key);
                $(if key == const { key_of(stringify!($key)) } {
                    return Some(once(&mut self.$key, path, || $read(reader, path, $($argument),*)));
                })*
                None
            }

            /// The key of a field that is present, but does not belong to `kind`.
            pub(super) fn foreign_key(&self, kind: RecordKind) -> Option<&'static str> {
                $(if self.$key.is_some() && !matches!(kind, $($kind)|+) {
                    return Some(key_of(stringify!($key)));
                })*
                None
            }
        }
    };
}

record_fields! {
    v: u64 = version(), for _;
    kind: String = text(), for _;
    authors: Authors = authors(), for _;
    signatures: Vec<(AgentId, Signature)> = signatures(), for _;
    timestamp: Timestamp = time(), for _;

    subject: Subject = subject(), for Assertion | Vote | Retraction | GoldStandard | Embedding;
    predicate: Predicate = predicate(), for Assertion | GoldStandard | Definition | PredicateRule;
    object: Object = object(), for Assertion | GoldStandard;
    confidence: Confidence = checked_number(Confidence::new), for Assertion;
    source_class: SourceClass = word(SourceClass::from_word, CLASSES), for Assertion | Source;
    lifecycle: Lifecycle = word(Lifecycle::from_word, LIFECYCLES), for Assertion;
    source_hash: RecordId = id(), for Assertion | Edition | TableEdition;
    parent_hash: RecordId = id(), for Assertion;
    epoch: RecordId = id(), for Assertion;
    visual_hash: VisualHash = hex(VisualHash::from_hex, HEX_16), for Assertion;
    vector: Vector = vector(), for Assertion | Embedding;
    valid_from: ValidTime = bound(), for Assertion;
    valid_to: ValidTime = bound(), for Assertion;
    meta: Meta = meta(), for Assertion;

    target: RecordId = id(), for Vote | Retraction | Embedding;
    model: ModelName = checked_text(ModelName::new), for Embedding;
    weight: Weight = checked_number(Weight::new), for Vote;
    from: Subject = subject(), for Alias | PredicateAlias | DistinctSubjects | DistinctPredicates;
    to: Subject = subject(), for Alias | PredicateAlias | DistinctSubjects | DistinctPredicates;
    quarantine: bool = boolean(), for Retraction;
    reason: Brief = brief(), for Retraction;
    title: Brief = brief(), for Source;
    url: Brief = brief(), for Source;
    content: Content = checked_text(Content::new), for Source;
    name: Brief = brief(), for Epoch | Import;
    supersedes: Vec<RecordId> = ids(EpochSuccession::COUNT_MAX, "at most 256 epochs"), for Epoch;
    supersession: Supersession = word(Supersession::from_word, SUPERSESSIONS), for Epoch;
    agent: AgentId = agent(), for Outcome;
    correct: bool = boolean(), for Outcome;
    claim: RecordId = id(), for Outcome;
    gold: RecordId = id(), for Outcome;

    cardinality: Cardinality = word(Cardinality::from_word, CARDINALITIES), for Definition;
    description: Brief = brief(), for Definition;
    r#type: ObjectType = word(ObjectType::from_word, TYPES), for Definition;
    unit: Brief = brief(), for Definition;
    lens: Lens = word(deciding_lens, LENSES), for Definition;
    compare: () = marker("exact"), for Definition;
    tolerance: Tolerance = word(tolerance, TOLERANCES), for Definition;
    aggregate: () = marker("median"), for Definition;

    date: Timestamp = time(), for Edition | TableEdition;
    predicates: BTreeSet<Predicate> = ascending(predicate, ANY, NAMES), for Edition | TableEdition;
    periods: BTreeSet<String> = ascending(text, ANY, NAMES), for Edition | TableEdition;
    except: BTreeSet<CellKey> = ascending(cell, record::Edition::EXCEPTIONS_MAX, EXCEPT),
        for Edition;

    sequence: u64 = count(), for Import | TableEdition;
    file: Brief = brief(), for Import;
    input: ContentDigest = digest(), for Import;
    import: RecordId = id(), for TableEdition | ImportedRecords;
    table: Brief = brief(), for TableEdition;
    follows: EditionId = word(edition, FOLLOWS), for TableEdition;
    prefixes: BTreeSet<Subject> = ascending(subject, ANY, PREFIXES),
        for TableEdition | ImportedRecords;
    dating: Brief = brief(), for TableEdition;
    adopts_until: Timestamp = time(), for TableEdition;
    keeping: KeptCells = word(KeptCells::from_word, KEEPING), for TableEdition;
    pruning: PrunedCells = word(PrunedCells::from_word, PRUNING), for TableEdition;
    contents: ContentDigest = digest(), for TableEdition;
    signed: u64 = count(), for TableEdition;
    earliest: Timestamp = time(), for TableEdition;
    part: u64 = count(), for TableEdition | ImportedRecords;
    part_count: u64 = count(), for TableEdition | ImportedRecords;
    kept: BTreeSet<CellKey> = ascending(cell, ANY, CELLS), for TableEdition;
    lacking: BTreeSet<CellKey> = ascending(cell, ANY, CELLS), for TableEdition;
    ended: BTreeSet<CellKey> = ascending(cell, ANY, CELLS), for TableEdition;
    replacing: () = marker("listed"), for TableEdition;
    replaced: BTreeSet<CellKey> = ascending(cell, ANY, CELLS), for TableEdition;
    claim_ids: BTreeSet<RecordId> = ascending(id, ANY, IDS), for ImportedRecords;
    edition_ids: BTreeSet<RecordId> = ascending(id, ANY, IDS), for ImportedRecords;

    aliases: BTreeSet<RecordId> = ascending(id, record::MergeAliases::ALIASES_MAX, ALIASES),
        for MergeAliases;
    editions: ContentDigest = digest(), for MergeRun;
    fingerprint: ContentDigest = digest(), for MergeRun;
    claim_time: Timestamp = time(), for MergeRun;
    basis: ContentDigest = digest(), for MergeRun;
    joined: Vec<u64> = list(count, ANY, JOINED), for MergeRun;
    keyed: u64 = count(), for MergeRun;
    doubtful: u64 = count(), for MergeRun;
    pairs: Vec<[Subject; 2]> = list(pair, ANY, "pairs of subjects"), for MergeRun;
    columns: Vec<Predicate> = list(predicate, ANY, "predicates"), for MergeRun;

    sources: Vec<AgentId> = list(agent, RuleTerms::SOURCES_MAX, SOURCES), for PredicateRule;
    fallback: RuleFallback = word(RuleFallback::from_word, FALLBACKS), for PredicateRule;
    order: () = marker("strict"), for PredicateRule;
    synonyms: Vec<Vec<Brief>> = list(values, ANY, "at least one set of values"), for PredicateRule;
    together: Vec<Predicate> = list(predicate, RuleTerms::TOGETHER_MAX, "1 to 7 predicates"),
        for PredicateRule;

    change: String = text(), for KeyLink;
    identity: AgentId = agent(), for KeyLink;
    key: AgentId = agent(), for KeyLink;
    link: RecordId = id(), for KeyLink;

    data: Vec<u8> = hex(record::LearnedPart::data_from_hex, DATA), for LearnedPart;
    as_of: Stamp = word(|text| text.parse().ok(), STAMP), for LearnedRun;
    method: Brief = brief(), for LearnedRun;
    prefix: Subject = subject(),
        for LearnedRun | MergeStart | MergeAliases | MergeRun | Edition | PredicateRule;
    parts: Vec<RecordId> = ids(record::LearnedRun::PARTS_MAX, PARTS), for LearnedRun;
    memory_bytes_max: u64 = count(), for LearnedRun;
    sampled_one_in: u64 = count(), for LearnedRun;
    questions: u64 = count(), for LearnedRun;
    claims: u64 = count(), for LearnedRun;
    gold_questions: u64 = count(), for LearnedRun;
}

/// The length limit of a list that only the size of its record, or a rule of its kind, limits.
const ANY: usize = usize::MAX;

// The descriptions of valid values, for refusals.
pub(super) const ALIASES: &str = "1 to 1,024 distinct ids of aliases, in ascending order";
pub(super) const CARDINALITIES: &str = "`one` or `many`";
const CELLS: &str = "one or more distinct cell keys of 16 hex digits, in ascending order";
pub(super) const CLASSES: &str =
    "one of `regulatory`, `clinical`, `observational`, `expert`, `community`, `anecdotal`";
pub(super) const DATA: &str = "1 to 49,152 bytes in lower-case hex";
pub(super) const DIGEST: &str = "32 lower-case hex digits";
const EXCEPT: &str = "1 to 4,096 distinct cell keys, in ascending order";
const FALLBACKS: &str = "one of `newest`, `largest`, `smallest`, `longest`";
pub(super) const FOLLOWS: &str = "an edition with a smaller sequence, like `17.3fa9c2d1`";
const HEX_16: &str = "16 lower-case hex digits";
pub(super) const IDS: &str = "1 to 1,000 distinct record ids in all, in ascending order";
pub(super) const JOINED: &str = "a count for each file";
pub(super) const KEEPING: &str = "`listed`, `scope` or `added`";
const LENSES: &str = "a lens that picks a winner, such as `recency`";
pub(super) const LIFECYCLES: &str =
    "one of `proposed`, `under_review`, `approved`, `deprecated`, `rejected`";
pub(super) const NAMES: &str = "one or more distinct strings, sorted in byte order";
pub(super) const PARTS: &str = "1 to 1,024 ids of the learned model's parts";
pub(super) const PREFIXES: &str = "1 to 32 distinct prefixes, sorted in byte order";
pub(super) const PRUNING: &str = "one of `listed`, `scope`, `prefixes`";
const SOURCES: &str = "1 to 64 public keys";
pub(super) const STAMP: &str = "a stamp, `<ms>.<counter>`";
pub(super) const SUPERSESSIONS: &str = "one of `replaces`, `refines`, `corrects`";
const TOLERANCES: &str = "a number or a percentage without needless zeros: `0.5%`";

/// The refusal of a field that the record's kind does not have.
pub(super) fn foreign_field(key: &str) -> InputRefusal {
    JsonPath::Field(key).refuse(RefusalCode::UnknownField, "only fields of this record kind")
}

/// The JSON key of a field, whose name in Rust may be a raw identifier.
const fn key_of(name: &'static str) -> &'static str {
    match name.as_bytes() {
        [b'r', b'#', ..] => name.split_at(2).1,
        _ => name,
    }
}

fn cell(reader: &mut JsonReader<'_>, path: JsonPath<'_>) -> Result<CellKey, InputRefusal> {
    hex(reader, path, CellKey::from_hex, HEX_16)
}

fn digest(reader: &mut JsonReader<'_>, path: JsonPath<'_>) -> Result<ContentDigest, InputRefusal> {
    hex(reader, path, ContentDigest::from_hex, DIGEST)
}

fn deciding_lens(text: &str) -> Option<Lens> {
    Lens::from_word(text).filter(|lens| lens.rule.picks_winner())
}

fn tolerance(text: &str) -> Option<Tolerance> {
    Tolerance::from_word(text).filter(|it| it.to_string() == text)
}

fn edition(text: &str) -> Option<EditionId> {
    EditionId::parse(text).filter(|it| it.to_string() == text)
}

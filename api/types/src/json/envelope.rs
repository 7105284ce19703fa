//! Parses a JSON object into an envelope.
//!
//! Fields may appear in any order, so the parser reads the fields of every record kind, and checks
//! at the end that they belong to this record's kind. Signatures are not verified.

use super::declared::{DATA, RecordFields, foreign_field};
use super::fields::{TIME, required};
use super::path::JsonPath;
use super::reader::JsonReader;
use super::signers::signed;
use model::record::{Authors, BODY_VERSION, LearnedPart, OpaqueKind};
use model::{Envelope, InputRefusal, RecordBody, RecordKind, RefusalCode, Signature};

const KINDS: &str = "one of `assertion`, `vote`, `alias`, `retraction`, `source`, `epoch`, \
                     `gold_standard`, `outcome`, `predicate`, `learned_part`, `learned_run`, \
                     `predicate_alias`, `edition`, `predicate_rule`, `distinct_subjects`, \
                     `distinct_predicates`, `key_link`, `import`, `table_edition`, \
                     `imported_records`, `merge_aliases`, `merge_run`, `merge_start`, `embedding`";

/// The route that takes one record of this kind.
pub fn submit_path(kind: RecordKind) -> &'static str {
    match kind {
        RecordKind::Assertion => "/v1/assert",
        RecordKind::Vote => "/v1/vote",
        RecordKind::Alias => "/v1/aliases",
        RecordKind::Retraction => "/v1/retract",
        RecordKind::Source => "/v1/sources",
        RecordKind::Epoch => "/v1/epoch",
        RecordKind::GoldStandard => "/v1/gold",
        RecordKind::Outcome => "/v1/outcomes",
        RecordKind::Predicate => "/v1/predicates",
        RecordKind::PredicateRule => "/v1/rules",
        RecordKind::LearnedPart
        | RecordKind::LearnedRun
        | RecordKind::PredicateAlias
        | RecordKind::DistinctSubjects
        | RecordKind::DistinctPredicates
        | RecordKind::KeyLink
        | RecordKind::Import
        | RecordKind::TableEdition
        | RecordKind::ImportedRecords
        | RecordKind::MergeAliases
        | RecordKind::MergeRun
        | RecordKind::MergeStart
        | RecordKind::Embedding
        | RecordKind::Edition => "/v1/records",
    }
}

/// Reads one envelope: the body's fields and `signatures`.
///
/// If the caller passes the expected `kind`, the text may omit its `kind` field. `v` and `authors`
/// may always be omitted. Parses in one pass without a tree, at about 1 ns per byte. The caller
/// must limit the size of `bytes`.
///
/// # Errors
///
/// Fails if the text is not a well-formed envelope. The [`InputRefusal`] names the first broken
/// rule and the path of the field.
pub fn parse_envelope(bytes: &[u8], kind: Option<RecordKind>) -> Result<Envelope, InputRefusal> {
    let (body, signatures) = parse_record(bytes, kind, |fields| {
        signed(fields.authors.take(), fields.signatures.take())
    })
    .map_err(|refusal| with_signing_advice(bytes, refusal))?;
    Envelope::new(body, signatures)
}

/// Explains signing to the sender of an unsigned body. The refusal keeps its code and its field.
fn with_signing_advice(bytes: &[u8], mut refusal: InputRefusal) -> InputRefusal {
    const ADVICE: &str = "records are signed, and this one has no `signatures`: use `stemedb \
                          assert` or an SDK, or see \"Write a claim\" in docs/guide/http.md";
    let is_of_fields =
        [RefusalCode::UnknownField, RefusalCode::MissingField].contains(&refusal.code);
    if is_of_fields && str::from_utf8(bytes).is_ok_and(|text| !text.contains("\"signatures\"")) {
        refusal.expected = format!("{}; {ADVICE}", refusal.expected).into();
    }
    refusal
}

/// Parses an unsigned record, which must include `kind` and `authors`.
///
/// # Errors
///
/// Fails on malformed input, like [`parse_envelope`], or if `signatures` is present.
pub fn parse_body(bytes: &[u8]) -> Result<RecordBody, InputRefusal> {
    let (body, _) = parse_record(bytes, None, |fields| {
        if fields.signatures.is_some() {
            return Err(foreign_field("signatures"));
        }
        Ok((
            required(fields.authors.take(), "authors", "public keys")?,
            Vec::new(),
        ))
    })?;
    Ok(body)
}

fn parse_record(
    bytes: &[u8],
    kind: Option<RecordKind>,
    signers: impl FnOnce(&mut RecordFields) -> Result<(Authors, Vec<Signature>), InputRefusal>,
) -> Result<(RecordBody, Vec<Signature>), InputRefusal> {
    let mut reader = JsonReader::new(bytes)?;
    let mut fields = RecordFields::default();
    // Deferred, so that an unsupported `kind` is reported in preference to its fields.
    let mut unknown = None;
    reader.object(JsonPath::Body, |reader, key| {
        fields.read(reader, key).unwrap_or_else(|| {
            unknown.get_or_insert_with(|| foreign_field(key));
            reader.skip(JsonPath::Field(key))
        })
    })?;
    reader.end()?;
    let kind = kind_of(fields.kind.as_deref(), kind)?;
    if let Some(refusal) = unknown.or_else(|| fields.foreign_key(kind).map(foreign_field)) {
        return Err(refusal);
    }
    let (authors, signatures) = signers(&mut fields)?;
    let version = fields.v.unwrap_or(BODY_VERSION);
    let body = body_of(kind, fields, authors)?;
    // Each body has one canonical form, so `v` may be 2 only if version 1 cannot express it.
    if version
        != body
            .assertion()
            .map_or(BODY_VERSION, |claim| claim.validity.body_version())
    {
        return Err(JsonPath::Field("v").refuse(RefusalCode::UnknownValue, "1"));
    }
    Ok((body, signatures))
}

/// Determines the record's kind from its `word` or from `expected`. If both are given, they must
/// agree.
fn kind_of(word: Option<&str>, expected: Option<RecordKind>) -> Result<RecordKind, InputRefusal> {
    let refuse = |code, phrase: String| Err(JsonPath::Field("kind").refuse(code, phrase));
    match (word, expected) {
        (None, Some(expected)) => Ok(expected),
        (None, None) => refuse(RefusalCode::MissingField, KINDS.into()),
        (Some(word), None) => RecordKind::from_word(word)
            .map_or_else(|| refuse(RefusalCode::UnknownKind, KINDS.into()), Ok),
        (Some(word), Some(expected)) if word == expected.as_str() => Ok(expected),
        (Some(_), Some(expected)) => refuse(
            RefusalCode::UnknownKind,
            format!("`{}`, or left out", expected.as_str()),
        ),
    }
}

fn body_of(
    kind: RecordKind,
    fields: RecordFields,
    authors: Authors,
) -> Result<RecordBody, InputRefusal> {
    let timestamp = required(fields.timestamp, "timestamp", TIME);
    Ok(match kind {
        RecordKind::Assertion => fields.assertion(authors, timestamp?)?.into(),
        RecordKind::Vote => fields.vote(authors, timestamp?)?.into(),
        RecordKind::Alias => fields.alias(authors, timestamp?)?.into(),
        RecordKind::Retraction => fields.retraction(authors, timestamp?)?.into(),
        RecordKind::Source => fields.source(authors, timestamp?)?.into(),
        RecordKind::Epoch => fields.epoch(authors, timestamp?)?.into(),
        RecordKind::GoldStandard => fields.gold_standard(authors, timestamp?)?.into(),
        RecordKind::Outcome => fields.outcome(authors, timestamp?)?.into(),
        RecordKind::Embedding => opaque(fields.embedding(authors, timestamp?)?),
        RecordKind::Predicate => opaque(fields.definition(authors, timestamp?)?),
        RecordKind::PredicateAlias => opaque(fields.predicate_alias(authors, timestamp?)?),
        RecordKind::DistinctSubjects => opaque(fields.distinct_subjects(authors, timestamp?)?),
        RecordKind::DistinctPredicates => opaque(fields.distinct_predicates(authors, timestamp?)?),
        RecordKind::PredicateRule => opaque(fields.predicate_rule(authors, timestamp?)?),
        RecordKind::KeyLink => opaque(fields.key_link(authors, timestamp?)?),
        RecordKind::Edition => opaque(fields.edition(authors, timestamp?)?),
        RecordKind::Import => opaque(fields.import(authors, timestamp?)?),
        RecordKind::TableEdition => opaque(fields.table_edition(authors, timestamp?)?),
        RecordKind::ImportedRecords => opaque(fields.imported_records(authors, timestamp?)?),
        RecordKind::MergeStart => opaque(fields.merge_start(authors, timestamp?)?),
        RecordKind::MergeAliases => opaque(fields.merge_aliases(authors, timestamp?)?),
        RecordKind::MergeRun => opaque(fields.merge_run(authors, timestamp?)?),
        RecordKind::LearnedRun => opaque(fields.learned_run(authors, timestamp?)?),
        RecordKind::LearnedPart if timestamp.is_ok() => return Err(foreign_field("timestamp")),
        RecordKind::LearnedPart => {
            let data = required(fields.data, "data", DATA)?;
            opaque(LearnedPart { authors, data })
        }
    })
}

fn opaque(record: impl OpaqueKind) -> RecordBody {
    record.into_opaque().into()
}

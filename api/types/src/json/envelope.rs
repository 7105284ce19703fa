//! Parses a JSON object into an envelope.
//!
//! Fields may appear in any order, so the parser reads the fields of every record kind, and checks
//! at the end that they belong to this record's kind. Signatures are not verified.

use super::definition::DefinitionFields;
use super::edition::EditionFields;
use super::fields::{
    HEX_64, TIME, bound, brief, epochs, hex, meta, number, object, once, refuse_foreign, required,
    subject, time, vector, version, word,
};
use super::import::ImportFields;
use super::key_link::KeyLinkFields;
use super::learned::LearnedFields;
use super::merge::MergeFields;
use super::path::JsonPath;
use super::reader::JsonReader;
use super::rule::RuleFields;
use super::signers::{authors, signatures, signed};
use model::id::VisualHash;
use model::record::{
    Authors, BODY_VERSION, Brief, Confidence, Content, DistinctNames, Embedding, Epoch,
    EpochSuccession, GoldStandard, Lifecycle, Meta, ModelName, Object, OpaqueKind as _, Outcome,
    Predicate, PredicateAlias, PredicateDefinition, PredicateRule, Retraction, RetractionScope,
    Source, SourceClass, Subject, SubjectPair, Supersession, Validity, Vector, Weight,
};
use model::{
    AgentId, Alias, Assertion, Envelope, InputRefusal, RecordBody, RecordId, RecordKind,
    RefusalCode, Signature, Timestamp, ValidTime, Vote,
};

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
        refuse_foreign([("signatures", fields.signatures.is_some(), false)])?;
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
    signers: impl FnOnce(&mut EnvelopeFields) -> Result<(Authors, Vec<Signature>), InputRefusal>,
) -> Result<(RecordBody, Vec<Signature>), InputRefusal> {
    let mut reader = JsonReader::new(bytes)?;
    let mut fields = EnvelopeFields::default();
    reader.object(JsonPath::Body, |reader, key| fields.read(reader, key))?;
    reader.end()?;
    let kind = fields.kind(kind)?;
    if let Some(unknown) = fields.unknown.take() {
        return Err(unknown);
    }
    fields.all_belong_to(kind)?;
    fields.definition.all_belong_to(kind)?;
    fields.edition.all_belong_to(kind)?;
    fields.import.all_belong_to(kind)?;
    fields.merge.all_belong_to(kind)?;
    fields.rule.all_belong_to(kind)?;
    fields.key_link.all_belong_to(kind)?;
    let has_timestamp = fields.timestamp.is_some();
    fields.learned.all_belong_to(kind, has_timestamp)?;
    let (authors, signatures) = signers(&mut fields)?;
    let version = fields.version.unwrap_or(BODY_VERSION);
    let body: RecordBody = match kind {
        RecordKind::Assertion => fields.assertion(authors)?.into(),
        RecordKind::Vote => fields.vote(authors)?.into(),
        RecordKind::Alias => fields.alias(authors)?.into(),
        RecordKind::Retraction => fields.retraction(authors)?.into(),
        RecordKind::Source => fields.source(authors)?.into(),
        RecordKind::Epoch => fields.epoch(authors)?.into(),
        RecordKind::GoldStandard => fields.gold_standard(authors)?.into(),
        RecordKind::Outcome => fields.outcome(authors)?.into(),
        RecordKind::Embedding => fields.embedding(authors)?.into_opaque().into(),
        RecordKind::LearnedPart => {
            RecordBody::Opaque(Box::new(fields.learned.part(authors)?.into_opaque()))
        }
        RecordKind::LearnedRun => {
            let run = fields.learned.run(authors, fields.timestamp)?;
            RecordBody::Opaque(Box::new(run.into_opaque()))
        }
        RecordKind::Predicate => RecordBody::Opaque(Box::new(
            fields.predicate_definition(authors)?.into_opaque(),
        )),
        RecordKind::PredicateAlias => {
            RecordBody::Opaque(Box::new(fields.predicate_alias(authors)?.into_opaque()))
        }
        RecordKind::DistinctSubjects => {
            let Alias {
                authors,
                timestamp,
                pair,
            } = fields.alias(authors)?;
            let (from, to) = (pair.from().clone(), pair.to().clone());
            let distinct = DistinctNames {
                authors,
                timestamp,
                from,
                to,
            };
            RecordBody::Opaque(Box::new(distinct.into_opaque()))
        }
        RecordKind::DistinctPredicates => {
            let PredicateAlias {
                authors,
                timestamp,
                from,
                to,
            } = fields.predicate_alias(authors)?;
            let distinct = DistinctNames {
                authors,
                timestamp,
                from,
                to,
            };
            RecordBody::Opaque(Box::new(distinct.into_opaque()))
        }
        RecordKind::KeyLink => {
            let timestamp = required(fields.timestamp, "timestamp", TIME)?;
            let link = fields.key_link.finish(authors, timestamp)?;
            RecordBody::Opaque(Box::new(link.into_opaque()))
        }
        RecordKind::PredicateRule => {
            RecordBody::Opaque(Box::new(fields.predicate_rule(authors)?.into_opaque()))
        }
        RecordKind::Import => {
            let timestamp = required(fields.timestamp, "timestamp", TIME)?;
            let import = fields.import.import(authors, timestamp, fields.name)?;
            import.into_opaque().into()
        }
        RecordKind::TableEdition => {
            let timestamp = required(fields.timestamp, "timestamp", TIME)?;
            let source = fields.source_hash;
            let edition = (fields.import).table_edition(authors, timestamp, fields.edition, source);
            edition?.into_opaque().into()
        }
        RecordKind::ImportedRecords => {
            let timestamp = required(fields.timestamp, "timestamp", TIME)?;
            let list = fields.import.imported_records(authors, timestamp)?;
            list.into_opaque().into()
        }
        RecordKind::MergeStart => {
            let start = MergeFields::start(authors, fields.timestamp, fields.learned.prefix)?;
            start.into_opaque().into()
        }
        RecordKind::MergeAliases => {
            let list = (fields.merge).aliases(authors, fields.timestamp, fields.learned.prefix)?;
            list.into_opaque().into()
        }
        RecordKind::MergeRun => {
            let run = (fields.merge).run(authors, fields.timestamp, fields.learned.prefix)?;
            run.into_opaque().into()
        }
        RecordKind::Edition => {
            let timestamp = required(fields.timestamp, "timestamp", TIME)?;
            let (prefix, source) = (fields.learned.prefix, fields.source_hash);
            let edition = fields.edition.finish(authors, timestamp, prefix, source)?;
            RecordBody::Opaque(Box::new(edition.into_opaque()))
        }
    };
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

/// The fields parsed so far, for every record kind.
#[derive(Default)]
struct EnvelopeFields {
    version: Option<u64>,
    kind: Option<String>,
    authors: Option<Authors>,
    signatures: Option<Vec<(AgentId, Signature)>>,
    timestamp: Option<Timestamp>,
    subject: Option<Subject>,
    predicate: Option<Predicate>,
    object: Option<Object>,
    confidence: Option<Confidence>,
    source_class: Option<SourceClass>,
    lifecycle: Option<Lifecycle>,
    source_hash: Option<RecordId>,
    parent_hash: Option<RecordId>,
    epoch: Option<RecordId>,
    visual_hash: Option<VisualHash>,
    vector: Option<Vector>,
    model: Option<ModelName>,
    valid_from: Option<ValidTime>,
    valid_to: Option<ValidTime>,
    meta: Option<Meta>,
    target: Option<RecordId>,
    weight: Option<Weight>,
    from: Option<Subject>,
    to: Option<Subject>,
    quarantine: Option<bool>,
    reason: Option<Brief>,
    title: Option<Brief>,
    url: Option<Brief>,
    content: Option<Content>,
    name: Option<Brief>,
    supersedes: Option<Vec<RecordId>>,
    supersession: Option<Supersession>,
    agent: Option<AgentId>,
    correct: Option<bool>,
    claim: Option<RecordId>,
    gold: Option<RecordId>,
    definition: DefinitionFields,
    edition: EditionFields,
    import: ImportFields,
    merge: MergeFields,
    rule: RuleFields,
    key_link: KeyLinkFields,
    learned: LearnedFields,
    /// The error for the first unknown key. It is deferred, so that an unsupported `kind` is
    /// reported in preference to its fields.
    unknown: Option<InputRefusal>,
}

impl EnvelopeFields {
    /// Parses the value of the field `key`.
    fn read(&mut self, reader: &mut JsonReader<'_>, key: &str) -> Result<(), InputRefusal> {
        let path = JsonPath::Field(key);
        match key {
            "v" => once(&mut self.version, path, || version(reader, path)),
            "kind" => once(&mut self.kind, path, || {
                reader.string(path).map(Cow::into_owned)
            }),
            "authors" => once(&mut self.authors, path, || authors(reader, path)),
            "signatures" => once(&mut self.signatures, path, || signatures(reader, path)),
            "timestamp" => once(&mut self.timestamp, path, || time(reader, path)),
            "subject" => once(&mut self.subject, path, || {
                Subject::new(reader.string(path)?)
            }),
            "predicate" => once(&mut self.predicate, path, || {
                Predicate::new(reader.string(path)?)
            }),
            "object" => once(&mut self.object, path, || object(reader, path)),
            "confidence" => once(&mut self.confidence, path, || {
                Confidence::new(number(reader, path)?.get())
            }),
            "source_class" => once(&mut self.source_class, path, || {
                word(reader, path, SourceClass::from_word, CLASSES)
            }),
            "lifecycle" => once(&mut self.lifecycle, path, || {
                word(reader, path, Lifecycle::from_word, LIFECYCLES)
            }),
            "source_hash" => once(&mut self.source_hash, path, || {
                hex(reader, path, RecordId::from_hex, HEX_64)
            }),
            "parent_hash" => once(&mut self.parent_hash, path, || {
                hex(reader, path, RecordId::from_hex, HEX_64)
            }),
            "epoch" => once(&mut self.epoch, path, || {
                hex(reader, path, RecordId::from_hex, HEX_64)
            }),
            "visual_hash" => once(&mut self.visual_hash, path, || {
                hex(reader, path, VisualHash::from_hex, HEX_16)
            }),
            "vector" => once(&mut self.vector, path, || vector(reader, path)),
            "model" => once(&mut self.model, path, || {
                ModelName::new(reader.string(path)?)
            }),
            "valid_from" => once(&mut self.valid_from, path, || bound(reader, path)),
            "valid_to" => once(&mut self.valid_to, path, || bound(reader, path)),
            "meta" => once(&mut self.meta, path, || meta(reader, path)),
            "target" => once(&mut self.target, path, || {
                hex(reader, path, RecordId::from_hex, HEX_64)
            }),
            "from" => once(&mut self.from, path, || subject(reader, path)),
            "to" => once(&mut self.to, path, || subject(reader, path)),
            "quarantine" => once(&mut self.quarantine, path, || reader.boolean(path)),
            "reason" => once(&mut self.reason, path, || brief(reader, path)),
            "title" => once(&mut self.title, path, || brief(reader, path)),
            "url" => once(&mut self.url, path, || brief(reader, path)),
            "content" => once(&mut self.content, path, || {
                Content::new(reader.string(path)?)
            }),
            "name" => once(&mut self.name, path, || brief(reader, path)),
            "supersedes" => once(&mut self.supersedes, path, || epochs(reader, path)),
            "supersession" => once(&mut self.supersession, path, || {
                word(reader, path, Supersession::from_word, SUPERSESSIONS)
            }),
            "agent" => once(&mut self.agent, path, || {
                hex(reader, path, AgentId::from_hex, HEX_64)
            }),
            "correct" => once(&mut self.correct, path, || reader.boolean(path)),
            "claim" => once(&mut self.claim, path, || {
                hex(reader, path, RecordId::from_hex, HEX_64)
            }),
            "gold" => once(&mut self.gold, path, || {
                hex(reader, path, RecordId::from_hex, HEX_64)
            }),
            "weight" => once(&mut self.weight, path, || {
                Weight::new(number(reader, path)?.get())
            }),
            _ => {
                let read = self.definition.read(reader, key);
                let read = read.or_else(|| self.edition.read(reader, key));
                let read = read.or_else(|| self.import.read(reader, key));
                let read = read.or_else(|| self.merge.read(reader, key));
                let read = read.or_else(|| self.rule.read(reader, key));
                let read = read.or_else(|| self.key_link.read(reader, key));
                if let Some(read) = read.or_else(|| self.learned.read(reader, key)) {
                    return read;
                }
                self.unknown.get_or_insert_with(|| {
                    path.refuse(RefusalCode::UnknownField, "only fields of this record kind")
                });
                reader.skip(path)
            }
        }
    }

    /// Determines the record's kind from the text or from `expected`. If both are given, they must
    /// agree.
    fn kind(&self, expected: Option<RecordKind>) -> Result<RecordKind, InputRefusal> {
        let refuse = |code, phrase: String| Err(JsonPath::Field("kind").refuse(code, phrase));
        match (self.kind.as_deref(), expected) {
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

    /// Fails if a field is present that does not belong to `kind`.
    fn all_belong_to(&self, kind: RecordKind) -> Result<(), InputRefusal> {
        use RecordKind::{
            Alias, Assertion, DistinctPredicates, DistinctSubjects, Edition, Embedding, Epoch,
            GoldStandard, Import, Outcome, Predicate, PredicateAlias, PredicateRule, Retraction,
            Source, TableEdition, Vote,
        };
        let of_two_names = [Alias, PredicateAlias, DistinctSubjects, DistinctPredicates];
        let fields: [(&'static str, bool, &[RecordKind]); 31] = [
            (
                "target",
                self.target.is_some(),
                &[Vote, Retraction, Embedding],
            ),
            ("model", self.model.is_some(), &[Embedding]),
            ("weight", self.weight.is_some(), &[Vote]),
            ("from", self.from.is_some(), &of_two_names),
            ("to", self.to.is_some(), &of_two_names),
            ("quarantine", self.quarantine.is_some(), &[Retraction]),
            ("reason", self.reason.is_some(), &[Retraction]),
            ("title", self.title.is_some(), &[Source]),
            ("url", self.url.is_some(), &[Source]),
            ("content", self.content.is_some(), &[Source]),
            ("name", self.name.is_some(), &[Epoch, Import]),
            ("supersedes", self.supersedes.is_some(), &[Epoch]),
            ("supersession", self.supersession.is_some(), &[Epoch]),
            ("agent", self.agent.is_some(), &[Outcome]),
            ("correct", self.correct.is_some(), &[Outcome]),
            ("claim", self.claim.is_some(), &[Outcome]),
            ("gold", self.gold.is_some(), &[Outcome]),
            (
                "subject",
                self.subject.is_some(),
                &[Assertion, Vote, Retraction, GoldStandard, Embedding],
            ),
            (
                "predicate",
                self.predicate.is_some(),
                &[Assertion, GoldStandard, Predicate, PredicateRule],
            ),
            ("object", self.object.is_some(), &[Assertion, GoldStandard]),
            ("confidence", self.confidence.is_some(), &[Assertion]),
            (
                "source_class",
                self.source_class.is_some(),
                &[Assertion, Source],
            ),
            ("lifecycle", self.lifecycle.is_some(), &[Assertion]),
            (
                "source_hash",
                self.source_hash.is_some(),
                &[Assertion, Edition, TableEdition],
            ),
            ("parent_hash", self.parent_hash.is_some(), &[Assertion]),
            ("epoch", self.epoch.is_some(), &[Assertion]),
            ("visual_hash", self.visual_hash.is_some(), &[Assertion]),
            ("vector", self.vector.is_some(), &[Assertion, Embedding]),
            ("valid_from", self.valid_from.is_some(), &[Assertion]),
            ("valid_to", self.valid_to.is_some(), &[Assertion]),
            ("meta", self.meta.is_some(), &[Assertion]),
        ];
        let fields = fields.iter();
        refuse_foreign(
            fields.map(|(name, present, kinds)| (*name, *present, kinds.contains(&kind))),
        )
    }

    fn assertion(self, authors: Authors) -> Result<Assertion, InputRefusal> {
        Ok(Assertion {
            authors,
            timestamp: required(self.timestamp, "timestamp", TIME)?,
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
            validity: match self.version {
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

    fn vote(self, authors: Authors) -> Result<Vote, InputRefusal> {
        Ok(Vote {
            authors,
            timestamp: required(self.timestamp, "timestamp", TIME)?,
            subject: required(self.subject, "subject", "the subject of the target")?,
            target: required(self.target, "target", HEX_64)?,
            weight: required(self.weight, "weight", "a number from -1 to 1")?,
        })
    }

    fn embedding(self, authors: Authors) -> Result<Embedding, InputRefusal> {
        Ok(Embedding {
            authors,
            timestamp: required(self.timestamp, "timestamp", TIME)?,
            subject: required(self.subject, "subject", "the subject of the target")?,
            target: required(self.target, "target", HEX_64)?,
            model: required(self.model, "model", "the name of a model")?,
            vector: required(self.vector, "vector", "1 to 4,096 numbers")?,
        })
    }

    fn alias(self, authors: Authors) -> Result<Alias, InputRefusal> {
        Ok(Alias {
            authors,
            timestamp: required(self.timestamp, "timestamp", TIME)?,
            pair: SubjectPair::new(
                required(self.from, "from", "a subject")?,
                required(self.to, "to", "a subject")?,
            )?,
        })
    }

    fn predicate_alias(self, authors: Authors) -> Result<PredicateAlias, InputRefusal> {
        let predicate = |name: Option<Subject>, field| {
            Predicate::new(required(name, field, "a predicate")?.as_str())
                .map_err(|refusal| JsonPath::Field(field).relocate(refusal))
        };
        let alias = PredicateAlias {
            authors,
            timestamp: required(self.timestamp, "timestamp", TIME)?,
            from: predicate(self.from, "from")?,
            to: predicate(self.to, "to")?,
        };
        if alias.from == alias.to {
            let expected = "a predicate different from `from`";
            return Err(InputRefusal::new(RefusalCode::NotDistinct, "to", expected));
        }
        Ok(alias)
    }

    fn retraction(self, authors: Authors) -> Result<Retraction, InputRefusal> {
        Ok(Retraction {
            authors,
            timestamp: required(self.timestamp, "timestamp", TIME)?,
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

    fn source(self, authors: Authors) -> Result<Source, InputRefusal> {
        Ok(Source {
            authors,
            timestamp: required(self.timestamp, "timestamp", TIME)?,
            title: required(self.title, "title", "a string")?,
            url: required(self.url, "url", "a string, which may be empty")?,
            content: required(self.content, "content", "a string, which may be empty")?,
            source_class: required(self.source_class, "source_class", CLASSES)?,
        })
    }

    fn epoch(self, authors: Authors) -> Result<Epoch, InputRefusal> {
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
            timestamp: required(self.timestamp, "timestamp", TIME)?,
            name: required(self.name, "name", "a string")?,
            succession,
        })
    }

    fn gold_standard(self, authors: Authors) -> Result<GoldStandard, InputRefusal> {
        Ok(GoldStandard {
            authors,
            timestamp: required(self.timestamp, "timestamp", TIME)?,
            subject: required(self.subject, "subject", "a string")?,
            predicate: required(self.predicate, "predicate", "a string")?,
            object: required(self.object, "object", "an object with `type` and `value`")?,
        })
    }

    fn outcome(self, authors: Authors) -> Result<Outcome, InputRefusal> {
        Ok(Outcome {
            authors,
            timestamp: required(self.timestamp, "timestamp", TIME)?,
            agent: required(self.agent, "agent", HEX_64)?,
            correct: required(self.correct, "correct", "true or false")?,
            claim: required(self.claim, "claim", HEX_64)?,
            gold: required(self.gold, "gold", HEX_64)?,
        })
    }

    fn predicate_rule(self, authors: Authors) -> Result<PredicateRule, InputRefusal> {
        let timestamp = required(self.timestamp, "timestamp", TIME)?;
        let predicate = required(self.predicate, "predicate", "a string")?;
        Ok(PredicateRule {
            authors,
            timestamp,
            prefix: self.learned.prefix,
            terms: self.rule.finish(&predicate)?,
            predicate,
        })
    }

    fn predicate_definition(self, authors: Authors) -> Result<PredicateDefinition, InputRefusal> {
        let timestamp = required(self.timestamp, "timestamp", TIME)?;
        let predicate = required(self.predicate, "predicate", "a string")?;
        self.definition.finish(authors, timestamp, predicate)
    }
}

const KINDS: &str = "one of `assertion`, `vote`, `alias`, `retraction`, `source`, `epoch`, \
                     `gold_standard`, `outcome`, `predicate`, `learned_part`, `learned_run`, \
                     `predicate_alias`, `edition`, `predicate_rule`, `distinct_subjects`, \
                     `distinct_predicates`, `key_link`, `import`, `table_edition`, \
                     `imported_records`, `merge_aliases`, `merge_run`, `merge_start`, `embedding`";
const SUPERSESSIONS: &str = "one of `replaces`, `refines`, `corrects`";
const CLASSES: &str =
    "one of `regulatory`, `clinical`, `observational`, `expert`, `community`, `anecdotal`";
const LIFECYCLES: &str = "one of `proposed`, `under_review`, `approved`, `deprecated`, `rejected`";
use std::borrow::Cow;

const HEX_16: &str = "16 lower-case hex digits";

//! Turns a line into the claim to send, and fills in the time, tier and key that the line leaves
//! open.

use super::changed_answers::ImportedSubjects;
use super::claim::{self, ImportLine};
use super::counts::{SharedQuestions, SourceCounts};
use super::edition::FileEdition;
use super::ledger::{ImportLedger, line_key};
use super::send::{ImportedClaim, SendPayload};
use super::sources::KnownSources;
use super::stated::{Saying, SourceQuestion, StatedClaim, value_key};
use super::units::UnitConverter;
use intake::PERIOD_META_KEY;
use model::canonical::CanonicalBody as _;
use model::lens::POSITION_META_KEY;
use model::record::{Object, SourceClass, Validity};
use model::{AgentId, Assertion, InputRefusal, RecordId, Timestamp};
use signing::key_folder::{KeyFolder, NamedKey};
use signing::schemes::SchemeChoice;
use signing::{not_ahead, signed_line};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use terminal::failure::CommandFailure;

/// Maximum characters of a value kept for reporting replacements.
const VALUE_LETTERS: usize = 60;
/// Maximum unknown field names remembered for the summary.
const UNREAD_MAX: usize = 20;
/// Initial buffer capacity, enough for the canonical bytes of a typical claim.
const SAID_BYTES: usize = 512;
/// Placeholder timestamp of an undated claim until the ledger assigns one.
const UNDATED: Timestamp = Timestamp::EPOCH;

/// Turns input lines into records to send.
pub(super) struct LineSigner {
    pub(super) sources: KnownSources,
    pub(super) keys: KeyFolder,
    pub(super) ledger: ImportLedger,
    pub(super) schemes: SchemeChoice,
    pub(super) units: UnitConverter,
    pub(super) timestamp: Option<Timestamp>,
    pub(super) now: Timestamp,
    /// The format version that is active in the cluster.
    pub(super) format: u16,
    /// Whether dated claims are known to be newer than all earlier claims of their authors.
    pub(super) is_newest: bool,
    /// When this import first began, if it was interrupted.
    pub(super) resumed: Option<Timestamp>,
    /// How many lines were left out because they have no value.
    pub(super) without_value: u64,
    /// Names of the unknown fields seen so far.
    pub(super) unread: BTreeSet<String>,
    /// Number of claims from each source.
    pub(super) source_counts: SourceCounts,
    pub(super) shared_questions: SharedQuestions,
    pub(super) subjects: ImportedSubjects,
    /// Collects the claims of known sources for comparison; `None` with `--add`.
    pub(super) edition: Option<FileEdition>,
    /// Cache of source record ids, keyed by agent, source title and tier.
    pub(super) sources_met: BTreeMap<(AgentId, String, SourceClass), Option<RecordId>>,
}

/// The claim of a line, before the ledger has dated it.
#[derive(Debug)]
pub(super) struct ReadClaim {
    /// The claim. Its timestamp is the date from the input, or else `UNDATED`.
    pub assertion: Assertion,
    pub is_dated: bool,
    /// The line's ledger key in the older format.
    pub line_key: Saying,
}

/// The reason why a line of an import is not sent to the node.
pub(super) enum UnsentReason {
    Refused(InputRefusal),
    Failed(CommandFailure),
}

impl LineSigner {
    /// Returns the records to send for a line: its source record if new, then the claim unless it
    /// is held back. An already signed line is moved out of `line`.
    pub(super) fn prepare(
        &mut self,
        number: u64,
        line: &mut Vec<u8>,
    ) -> Result<Vec<SendPayload>, UnsentReason> {
        let mut claim = match claim::parse(line).map_err(UnsentReason::Refused)? {
            ImportLine::Envelope => return Ok(self.as_it_stands(std::mem::take(line))),
            ImportLine::Fed(envelope) => return Ok(self.as_it_stands(envelope)),
            ImportLine::Nothing => return Ok(Vec::new()),
            ImportLine::Unsigned(claim) if claim.has_no_value() => {
                self.without_value += 1;
                return Ok(Vec::new());
            }
            ImportLine::Unsigned(claim) => claim,
        };
        self.units
            .convert(&mut claim)
            .map_err(UnsentReason::Failed)?;
        let edition = self.sources.edition(&claim.source);
        let author = edition.map_or(&claim.source, |edition| &edition.author);
        let key = self.keys.key_of(author).map_err(UnsentReason::Failed)?;
        let title = edition.map_or(&key.name, |edition| &edition.title).clone();
        let mut defaults = self.sources.defaults(&claim.source);
        let listed_class = defaults.source_class;
        defaults
            .source_class
            .get_or_insert_with(|| self.schemes.class_of(claim.subject.as_str()));
        let date = claim.timestamp.or(defaults.timestamp).or(self.timestamp);
        let date = date
            .map(|date| not_ahead(date, self.now))
            .transpose()
            .map_err(UnsentReason::Refused)?;
        for name in &claim.unread {
            if self.unread.len() < UNREAD_MAX && !self.unread.contains(name) {
                self.unread.insert(name.clone());
            }
        }
        let agent = key.agent_id();
        claim
            .spell_for(self.format.min(key.import_format))
            .map_err(UnsentReason::Refused)?;
        let mut assertion = claim
            .into_assertion(agent, &defaults, date.unwrap_or(UNDATED))
            .map_err(UnsentReason::Refused)?;
        // A claim weighs no more than its source, so give the source the stronger of the two tiers:
        // the sources table must not override a line.
        let class = assertion.source_class;
        let class = listed_class.map_or(class, |listed| listed.min(class));
        let (rests_on, source) = self
            .source_of(&key, &title, class)
            .map_err(UnsentReason::Refused)?;
        assertion.source_hash = assertion.source_hash.or(rests_on);
        self.source_counts
            .count(agent, &title, assertion.source_class);
        self.shared_questions.note(
            agent,
            assertion.subject.as_str(),
            assertion.predicate.as_str(),
        );
        self.subjects.note(assertion.subject.as_str());
        let read = ReadClaim {
            assertion,
            is_dated: date.is_some(),
            line_key: line_key(agent, line),
        };
        let is_new = self.is_new(&key, &read);
        if let Some(edition) = self.edition.as_mut().filter(|_| !is_new) {
            (edition.note(number, agent, &read)).map_err(UnsentReason::Failed)?;
            if edition.holds_back {
                return Ok(Vec::from_iter(source));
            }
        }
        let claim = self.dated(read, key).map_err(UnsentReason::Failed)?;
        Ok(source.into_iter().chain([claim]).collect())
    }

    /// Assigns a claim its timestamp using the ledger, and prepares it for signing with `key`.
    pub(super) fn dated(
        &mut self,
        read: ReadClaim,
        key: Arc<NamedKey>,
    ) -> Result<SendPayload, CommandFailure> {
        let (saying, is_new) = (read.saying(), self.is_new(&key, &read));
        if !is_new && !self.ledger.has_looked_up(&saying) {
            self.ledger.load()?;
        }
        let mut claim = Box::new(read.assertion);
        let date = read.is_dated.then_some(claim.timestamp);
        let now = self.resumed.filter(|_| is_new).unwrap_or(self.now);
        claim.timestamp = match date {
            Some(date) => self.ledger.known_time(&saying)?.unwrap_or(date),
            None => self.ledger.time_of(saying, &read.line_key, now)?,
        };
        let stated = (!is_new).then(|| stated(&claim, (key.agent_id(), date, saying)));
        Ok(SendPayload::Claim(Box::new(ImportedClaim {
            claim,
            key,
            stated,
        })))
    }

    fn as_it_stands(&mut self, envelope: Vec<u8>) -> Vec<SendPayload> {
        self.edition.iter_mut().for_each(FileEdition::note_envelope);
        vec![SendPayload::Envelope(envelope)]
    }

    /// Whether the claim's source has no earlier claims that it must be compared with.
    fn is_new(&self, key: &NamedKey, read: &ReadClaim) -> bool {
        let is_resumed = self.resumed.is_some() && key.source_since == self.resumed;
        is_resumed || (self.is_newest && read.is_dated) || self.keys.is_new(key.agent_id())
    }

    /// Returns the id of the source record for this key, title and tier. On first use, also returns
    /// the record to send.
    fn source_of(
        &mut self,
        key: &NamedKey,
        title: &str,
        class: SourceClass,
    ) -> Result<(Option<RecordId>, Option<SendPayload>), InputRefusal> {
        let met = (key.agent_id(), title.to_owned(), class);
        if let Some(known) = self.sources_met.get(&met) {
            return Ok((*known, None));
        }
        // An edition has its own date, independent of when its author's key was created.
        let is_edition = self.sources.edition(title).is_some();
        let date = self.sources.defaults(title).timestamp;
        let titled = NamedKey {
            name: title.to_owned(),
            source_since: date.filter(|_| is_edition).or(key.source_since),
            ..key.clone()
        };
        let source = titled.source(self.sources.url(title), class);
        let signed = source.map(|source| signed_line(source.into(), key));
        let (id, line) = signed.transpose()?.unzip();
        self.sources_met.insert(met, id);
        Ok((id, line.map(SendPayload::Source)))
    }
}

/// Extracts the data needed to reconcile a claim with its source's earlier claims.
fn stated(
    claim: &Assertion,
    (agent, date, saying): (AgentId, Option<Timestamp>, Saying),
) -> (SourceQuestion, StatedClaim) {
    let question = SourceQuestion {
        agent,
        subject: claim.subject.as_str().into(),
        predicate: claim.predicate.as_str().into(),
    };
    let value = value_text(&claim.object);
    let has_validity = claim.validity != Validity::default();
    let period = claim
        .meta
        .pairs()
        .find(|(key, _)| has_validity && *key == PERIOD_META_KEY);
    let claim = StatedClaim {
        id: RecordId([0; 32]), // known once it is signed
        timestamp: claim.timestamp,
        date,
        saying,
        is_new: true,
        listed_value: (claim.meta.get(POSITION_META_KEY)).map(|_| value_key(&value)),
        value: value.chars().take(VALUE_LETTERS).collect(),
        period: period.map(|(_, period)| period.to_owned()),
    };
    (question, claim)
}

impl ReadClaim {
    /// Hashes the claim's content. The hash covers the date only if the input gives one.
    pub(super) fn saying(&self) -> Saying {
        let mut said = Vec::with_capacity(SAID_BYTES);
        said.push(u8::from(self.is_dated));
        self.assertion.write_canonical(&mut said);
        blake3::derive_key("stemedb import: what is said", &said)
    }
}

fn value_text(object: &Object) -> String {
    match object {
        Object::Text(text) => text.as_str().to_owned(),
        Object::Number(number) => number.get().to_string(),
        Object::Boolean(value) => value.to_string(),
        Object::Reference(subject) => subject.as_str().to_owned(),
    }
}

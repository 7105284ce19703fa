//! Turns a line into the claim to send, and fills in the time, tier and key that the line leaves
//! open.

use super::changed_answers::ImportedSubjects;
use super::claim::{self, ImportLine};
use super::compat::format_3::Corrections;
use super::counts::{SharedQuestions, SourceCounts};
use super::edition::FileEdition;
use super::feed_copy::FeedCopy;
use super::identity::{IdentityChoice, SourceKey, source_key};
use super::send::{ImportedClaim, SendPayload};
use super::shares::ImportShares;
use super::sources::KnownSources;
use super::temporary::no_temporary_file;
use super::units::UnitConverter;
use api_types::answer::{IdentitySource, TraceShape};
use common::failure::CommandFailure;
use common::progress::SharedProgress;
use intake::WrittenCell;
use model::editions::{ClaimRole, EditionMark};
use model::record::SourceClass;
use model::{AgentId, Assertion, InputRefusal, RecordId, Timestamp};
use signing::identities::{IdentityLookup, look_up, with_key};
use signing::key_folder::{KeyFolder, NamedKey};
use signing::schemes::SchemeChoice;
use signing::{not_ahead, signed_line};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use stemedb_client::NodeClient;

/// Maximum unknown field names remembered for the summary.
const UNREAD_MAX: usize = 20;
/// Maximum number of source records of which an import asks whether they are withdrawn.
const CHECKED_SOURCES_MAX: usize = 16;
/// Placeholder timestamp of an undated claim until it is signed.
const UNDATED: Timestamp = Timestamp::EPOCH;

/// Turns input lines into records to send.
pub(super) struct LineSigner {
    pub(super) sources: KnownSources,
    pub(super) client: NodeClient,
    pub(super) progress: SharedProgress,
    pub(super) keys: KeyFolder,
    pub(super) identity: IdentityChoice,
    /// The key of each source name met so far.
    pub(super) by_name: BTreeMap<String, Arc<SourceKey>>,
    /// The same keys, by their ids.
    pub(super) by_key: BTreeMap<AgentId, Arc<SourceKey>>,
    pub(super) shares: ImportShares,
    pub(super) corrections: Corrections,
    /// Whether the claims join their sources' earlier ones instead of replacing them (`--add`).
    pub(super) add: bool,
    pub(super) schemes: SchemeChoice,
    pub(super) units: UnitConverter,
    pub(super) timestamp: Option<Timestamp>,
    pub(super) now: Timestamp,
    /// The format version that is active in the cluster.
    pub(super) format: u16,
    /// Whether dated claims are known to be newer than all earlier claims of their authors.
    pub(super) is_newest: bool,
    /// Whether the claims of new sources are held back too, to be checked against erasures.
    pub(super) holds_new_sources: bool,
    /// How many lines were left out because they have no value.
    pub(super) without_value: u64,
    pub(super) feed_copy: FeedCopy,
    /// Names of the unknown fields seen so far.
    pub(super) unread: BTreeSet<String>,
    /// Number of claims from each source.
    pub(super) source_counts: SourceCounts,
    pub(super) shared_questions: SharedQuestions,
    pub(super) subjects: ImportedSubjects,
    /// Collects the file's claims, and holds back those of known sources.
    pub(super) edition: FileEdition,
    /// The keys for which a source record with only their name was sent.
    pub(super) named: BTreeSet<AgentId>,
    /// Cache of source record ids, keyed by agent, source title and tier.
    pub(super) sources_met: BTreeMap<(AgentId, String, SourceClass), Option<RecordId>>,
}

/// The claim of a line, before it is dated and marked.
#[derive(Clone, Debug)]
pub(super) struct ReadClaim {
    /// The claim. Its timestamp is the date from the input, or else `UNDATED`.
    pub assertion: Assertion,
    pub is_dated: bool,
    pub written: WrittenCell,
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
        written: WrittenCell,
    ) -> Result<Vec<SendPayload>, UnsentReason> {
        let mut claim = match claim::parse(line).map_err(UnsentReason::Refused)? {
            ImportLine::Envelope => {
                self.edition.cancel_prefetch();
                return Ok(vec![SendPayload::Envelope(std::mem::take(line))]);
            }
            ImportLine::Fed(accepted, envelope) => {
                self.edition.cancel_prefetch();
                let held = self.feed_copy.hold(number, accepted, &envelope);
                held.map_err(|error| UnsentReason::Failed(no_temporary_file(error)))?;
                return Ok(Vec::new());
            }
            ImportLine::Limited(reason) => {
                self.feed_copy.limitation = Some(reason);
                return Ok(Vec::new());
            }
            ImportLine::Current => {
                self.feed_copy.catch_up();
                return Ok(Vec::new());
            }
            ImportLine::Erased => {
                self.feed_copy.erased += 1;
                return Ok(Vec::new());
            }
            ImportLine::Missing => {
                self.feed_copy.missing += 1;
                return Ok(Vec::new());
            }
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
        let author = self
            .sources
            .edition(&claim.source)
            .map(|it| it.author.clone());
        let author = self.source_key(author.as_ref().unwrap_or(&claim.source));
        let author = author.map_err(UnsentReason::Failed)?;
        let key = &author.key;
        let edition = self.sources.edition(&claim.source);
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
        let (rests_on, source) = self.source_of(&author, &title, class)?;
        let mut sources = Vec::from_iter(source);
        if self.shares.takes_editions && (title != key.name || rests_on.is_none()) {
            sources.extend(self.name_of(key, class).map_err(UnsentReason::Refused)?);
        }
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
            written,
        };
        let has_past = (self.shares.get(author.identity)).is_some_and(|it| it.has_past);
        let is_compared =
            self.holds_new_sources || (has_past && !(self.is_newest && read.is_dated));
        let is_held =
            (self.edition).note(number, author.identity, &read, is_compared, &self.shares);
        let mut payloads = sources;
        if !is_held.map_err(UnsentReason::Failed)? {
            let sent = self.marked(read, ClaimRole::Replaces);
            payloads.extend(sent.map_err(UnsentReason::Failed)?);
        }
        Ok(payloads)
    }

    /// The key that signs for the source `name`. On first use, it is checked against the node.
    pub(super) fn source_key(&mut self, name: &str) -> Result<Arc<SourceKey>, CommandFailure> {
        if let Some(known) = self.by_name.get(name) {
            return Ok(Arc::clone(known));
        }
        let source = Arc::new(source_key(
            &self.client,
            &mut self.keys,
            name,
            &self.identity,
            &self.progress,
        )?);
        self.shares.add(&source)?;
        self.by_name.insert(name.to_owned(), Arc::clone(&source));
        self.by_key
            .insert(source.key.agent_id(), Arc::clone(&source));
        Ok(source)
    }

    /// Dates a claim and marks it as part of its source's edition. Returns it ready for signing,
    /// after the record that begins the edition if this is its first claim.
    pub(super) fn marked(
        &mut self,
        read: ReadClaim,
        role: ClaimRole,
    ) -> Result<impl Iterator<Item = SendPayload> + use<>, CommandFailure> {
        let mut claim = Box::new(read.assertion);
        let author = claim.authors.as_slice().first();
        let source = (author.and_then(|it| self.by_key.get(it)))
            .unwrap_or_else(|| unreachable!("a claim is made with its source's key"));
        let (share, beginning) = self.shares.begin(source.identity)?;
        if !read.is_dated {
            claim.timestamp = share.began;
        }
        let role = if self.add { ClaimRole::Adds } else { role };
        let mark = share.edition().map(|edition| EditionMark { edition, role });
        claim.meta.set_mark(mark);
        if mark.is_none() && share.has_past {
            self.corrections
                .apply(source.identity, &mut claim, share.began)?;
        }
        share.signed += 1;
        share.earliest = share.earliest.into_iter().chain([claim.timestamp]).min();
        let key = Arc::clone(&source.key);
        let claim = SendPayload::Claim(Box::new(ImportedClaim { claim, key }));
        Ok(beginning
            .map(SendPayload::Source)
            .into_iter()
            .chain([claim]))
    }

    /// Returns a claim ready for signing, without beginning an edition.
    pub(super) fn unmarked(&self, read: ReadClaim) -> Option<SendPayload> {
        let claim = Box::new(read.assertion);
        let source = self.by_key.get(claim.authors.as_slice().first()?)?;
        let key = Arc::clone(&source.key);
        Some(SendPayload::Claim(Box::new(ImportedClaim { claim, key })))
    }

    /// The titles of the cited source records that are withdrawn, among the first that may be old.
    pub(super) fn withdrawn_titles(&self) -> impl Iterator<Item = &str> {
        let has_past = |key: &AgentId| self.by_key.get(key).is_some_and(|it| it.has_past);
        let cited = self.sources_met.iter();
        let old = cited.filter(move |((key, ..), _)| has_past(key));
        old.take(CHECKED_SOURCES_MAX)
            .filter_map(|((_, title, _), id)| {
                let reply = self
                    .client
                    .get(&format!("/v1/trace/{}", (*id)?), &[])
                    .ok()?;
                let retractions = reply.parsed::<TraceShape>().ok()?.retractions;
                (retractions.iter().any(|it| it.counts)).then_some(title.as_str())
            })
    }

    /// The database knows a source by the titles of its source records. If a key's claims cite none
    /// with its name, this returns such a record, on first use.
    fn name_of(
        &mut self,
        key: &NamedKey,
        class: SourceClass,
    ) -> Result<Option<SendPayload>, InputRefusal> {
        if !self.named.insert(key.agent_id()) {
            return Ok(None);
        }
        let dated = NamedKey {
            source_since: key.source_since.or(Some(Timestamp::EPOCH)),
            ..key.clone()
        };
        let source = dated.source(None, class);
        let signed = source.map(|source| signed_line(source.into(), key));
        Ok(signed
            .transpose()?
            .map(|(_, line)| SendPayload::Source(line)))
    }

    /// Returns the id of the source record for this key, title and tier. On first use, also returns
    /// the record to send.
    fn source_of(
        &mut self,
        author: &SourceKey,
        title: &str,
        class: SourceClass,
    ) -> Result<(Option<RecordId>, Option<SendPayload>), UnsentReason> {
        let key = &author.key;
        let met = (key.agent_id(), title.to_owned(), class);
        if let Some(known) = self.sources_met.get(&met) {
            return Ok((*known, None));
        }
        // An edition has its own date, independent of when its author's key was created.
        let is_edition = self.sources.edition(title).is_some();
        let date = self.sources.defaults(title).timestamp;
        let date = date.filter(|_| is_edition);
        let url = self.sources.url(title);
        let shared = self.shared_sources(author, title);
        let shared = shared
            .map_err(UnsentReason::Failed)?
            .into_iter()
            .find(|it| {
                it.url == url.map_or("", |url| url.as_str())
                    && *it.source_class == *class.as_str()
                    && date.is_none_or(|date| date.ms() == it.timestamp)
            });
        if let Some(shared) = shared {
            // Such a record only names an older key, whose claims cite no source.
            let is_only_a_name = shared.timestamp == 0 && shared.url.is_empty();
            let id = RecordId::from_hex(&shared.id).filter(|_| !is_only_a_name);
            self.sources_met.insert(met, id);
            return Ok((id, None));
        }
        let titled = NamedKey {
            name: title.to_owned(),
            source_since: date.or(key.source_since),
            ..NamedKey::clone(key)
        };
        let source = titled.source(url, class);
        let signed = source.map(|source| signed_line(source.into(), key));
        let (id, line) = signed.transpose().map_err(UnsentReason::Refused)?.unzip();
        self.sources_met.insert(met, id);
        Ok((id, line.map(SendPayload::Source)))
    }

    /// The source records of this title that an identity with several keys has, the oldest first.
    /// Its keys cite the same record, so that a file is unchanged whichever of them imports it.
    fn shared_sources(
        &self,
        author: &SourceKey,
        title: &str,
    ) -> Result<Vec<IdentitySource>, CommandFailure> {
        let key = author.key.agent_id();
        if author.has_other_keys
            && let IdentityLookup::Found(found) = look_up(&self.client, Some(title), Some(key))?
            && let Some(own) = with_key(&found.identities, key)
        {
            return Ok(own.sources.clone());
        }
        Ok(Vec::new())
    }
}

//! All notes of a store, indexed by what they concern. The result does not depend on their order.

use super::{
    ClaimPlace, ClaimShape, CoveredRecord, ErasedFile, ErasureNote, ErasureRule, KeyStart,
    NameDigest, start_of,
};
use crate::editions::EditionId;
use crate::lens::AuthorStanding;
use crate::record::{CellKey, SourceClass, TableEdition, Validity};
use crate::{AgentId, ErasedRecord, RecordId, Stamp};
use std::collections::{BTreeMap, BTreeSet};

/// The notes that a store has. Each takes 150 to 250 bytes of memory.
#[derive(Clone, Debug, Default)]
pub struct ErasureNotes {
    all: BTreeSet<ErasureNote>,
    /// The rule with the latest stamp for each subject.
    subjects: BTreeMap<NameDigest, KnownRule>,
    /// The same for prefixes, by their length.
    prefixes: BTreeMap<usize, BTreeMap<NameDigest, KnownRule>>,
    imports: BTreeMap<(KeyStart, EditionId), KnownRule>,
    /// The latest stamp that a rule for a subject or a prefix covers.
    until: Stamp,
    sources: BTreeMap<KeyStart, SourceNotes>,
    /// The notes on sources and epochs, each with its time, by the beginning of that record's id.
    evidence: BTreeMap<[u8; 19], BTreeMap<ErasureNote, Stamp>>,
    /// The gaps in claims, by the beginning of each claim's id.
    gaps: BTreeMap<[u8; 17], Vec<ClaimGap>>,
}

/// A period in which an erased claim had replaced one that stays. The claim does not count in it,
/// and still replaces those before it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct ClaimGap {
    /// An id that stands for the erased claim, usually that of its note.
    pub note: RecordId,
    /// The time of validity that the claim lacks.
    pub period: Validity,
    /// When the erased claim was accepted.
    pub since: Stamp,
    /// False if the gap follows from editions, so that a later one or an undo may close it.
    pub is_fixed: bool,
}

/// The notes that concern the editions and claims of one source.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct SourceNotes {
    /// The notes from which the other fields follow, each with [its time](ErasureNote::since).
    dated: BTreeSet<(Stamp, ErasureNote)>,
    /// The cells in which an edition had signed a claim that is erased.
    pub replaced: BTreeSet<(CellKey, EditionId)>,
    /// The erased claims of editions, by their question, each with its note's id and time.
    pub claims: BTreeMap<CellKey, BTreeMap<ClaimShape, (RecordId, Stamp)>>,
    /// The editions whose claims are all erased.
    pub erased: BTreeSet<EditionId>,
    /// The files of those editions.
    pub files: BTreeSet<ErasedFile>,
    /// The editions that stay undone, each with the id of its note.
    pub undone: BTreeMap<EditionId, RecordId>,
    /// The ids of those notes, by the beginning of the id of the import's record.
    undone_imports: BTreeMap<[u8; 12], RecordId>,
    ended: BTreeMap<ClaimPlace, u64>,
    /// The beginnings of the ids of the claims that are ended one by one.
    ended_ids: BTreeSet<[u8; 19]>,
    /// The key for which each stand-in speaks, by the beginning of the stand-in's id.
    stand_ins: BTreeMap<[u8; 19], KeyStart>,
}

#[derive(Clone, Copy, Debug)]
struct KnownRule {
    until: Stamp,
    /// The tombstone that stores the rule.
    stored: ErasedRecord,
}

impl ErasureNotes {
    /// Adds the note that a tombstone stores. Returns it if there is one, and it is new.
    pub fn add(&mut self, tombstone: &ErasedRecord) -> Option<ErasureNote> {
        let note = ErasureNote::of(tombstone).filter(|note| self.all.insert(*note))?;
        if let ErasureNote::Rule(rule) = note {
            self.add_rule(rule, *tombstone);
        } else if let ErasureNote::SupersededEpoch { record, .. }
        | ErasureNote::Author { record, .. } = note
        {
            let notes = self.evidence.entry(record).or_default();
            notes.insert(note, note.since(tombstone));
        } else if let ErasureNote::Gap { record, period } = note {
            self.gaps.entry(record).or_default().push(ClaimGap {
                note: tombstone.id,
                period,
                since: note.since(tombstone),
                is_fixed: true,
            });
        }
        if let Some(signer) = note.signer() {
            let source = self.sources.entry(signer).or_default();
            source.add(note.since(tombstone), note);
        }
        Some(note)
    }

    /// All notes, in their order.
    pub fn all(&self) -> &BTreeSet<ErasureNote> {
        &self.all
    }

    /// The tombstone of a rule that covers a record which was accepted at `stamp`, if there is one.
    pub fn rule_for(&self, record: CoveredRecord<'_>, stamp: Stamp) -> Option<&ErasedRecord> {
        let by_subject = || {
            let is_early = stamp <= self.until && stamp > Stamp::ZERO;
            let covering = |subject: &str| self.rules_on(subject).find(|it| stamp <= it.until);
            is_early.then(|| record.find_by_subject(covering))?
        };
        let by_edition = || {
            let imports = Some(&self.imports).filter(|it| !it.is_empty())?;
            imports.get(&record.edition()?)
        };
        by_subject().or_else(by_edition).map(|it| &it.stored)
    }

    /// Whether the subject was ever erased, by itself or with a prefix.
    pub fn has_subject(&self, subject: &str) -> bool {
        self.has_hash(RecordId::of_erased_subject(subject))
            || self.rules_on(subject).next().is_some()
    }

    /// Whether the subject or the value with this hash was erased.
    pub fn has_hash(&self, hash: RecordId) -> bool {
        self.all.contains(&ErasureNote::Hash(hash))
    }

    /// Whether there is any note that [`Self::has_hash`] could find.
    pub fn has_hashes(&self) -> bool {
        // Hashes come first in the order of notes.
        matches!(self.all.first(), Some(ErasureNote::Hash(_)))
    }

    /// The first note that keeps the epoch `id` of these `authors` superseded as of a time, on a
    /// subject with this `standing`. Returns its time and its id.
    pub fn successor_of(
        &self,
        id: RecordId,
        authors: &[AgentId],
        standing: &AuthorStanding,
        as_of: Stamp,
    ) -> Option<(Stamp, RecordId)> {
        let record = start_of(&id.0);
        let notes = self.evidence.get(&record)?.iter();
        let AuthorStanding {
            curators,
            identities,
            admission,
            ..
        } = standing;
        let counts = |note: &ErasureNote, since: Stamp| {
            let Some(key) = note.judge() else {
                return false;
            };
            let named = curators
                .iter()
                .chain(authors)
                .chain(admission.blocked.keys());
            let mut known = named.copied().chain(identities.known_keys());
            let Some(key) = known.find(|it| KeyStart::of(*it) == key) else {
                // Both epochs are erased, and only the beginning of their author's key is left.
                return self.all.contains(&ErasureNote::Author { record, key });
            };
            admission.bar(&[key], since).is_none()
                && (standing.may_judge::<AgentId, AgentId>(&[key], since, authors)
                    || identities.keys(key).any(|it| self.is_author(id, it)))
        };
        let counting = notes.filter(|(note, since)| **since <= as_of && counts(note, **since));
        counting.map(|(note, since)| (*since, note.id())).min()
    }

    /// Whether any note concerns the source or epoch `id`.
    pub fn has_evidence(&self, id: RecordId) -> bool {
        self.evidence.contains_key(&start_of(&id.0))
    }

    /// Whether a note gives `key` the right of an author to the source or epoch `id`.
    pub fn is_author(&self, id: RecordId, key: AgentId) -> bool {
        self.all.contains(&ErasureNote::author(id, key))
    }

    /// The tier of the source `id`, if it is erased.
    pub fn tier_of(&self, id: RecordId) -> Option<SourceClass> {
        let mut classes = SourceClass::ALL.iter().copied();
        classes.find(|it| self.all.contains(&ErasureNote::tier(id, *it)))
    }

    /// Whether any note keeps claims from counting.
    pub fn has_effects(&self) -> bool {
        self.has_sources() || !self.evidence.is_empty() || !self.gaps.is_empty()
    }

    /// The gaps in the claim `id`, in the order of their arrival.
    pub fn gaps_in(&self, id: RecordId) -> &[ClaimGap] {
        self.gaps.get(&start_of(&id.0)).map_or(&[], Vec::as_slice)
    }

    /// The notes on the source that has these keys.
    pub fn of_source(&self, keys: &[AgentId]) -> SourceNotes {
        let own = (keys.iter()).filter_map(|key| self.sources.get(&KeyStart::of(*key)));
        SourceNotes::of(own.flat_map(|it| &it.dated))
    }

    /// Whether an import that `key` had signed is erased.
    pub fn has_erased_import(&self, key: AgentId) -> bool {
        let own = self.sources.get(&KeyStart::of(key));
        own.is_some_and(|it| !it.erased.is_empty())
    }

    /// Whether any note concerns the editions or the claims of a source.
    pub fn has_sources(&self) -> bool {
        !self.sources.is_empty()
    }

    /// The key for which `record` speaks, if it stands in for an erased part of an edition.
    pub fn stood_in_for(&self, record: RecordId) -> Option<KeyStart> {
        (self.sources.values()).find_map(|source| source.stood_in_for(record))
    }

    fn add_rule(&mut self, rule: ErasureRule, stored: ErasedRecord) {
        let until = rule.until().unwrap_or(Stamp::MAX);
        let new = KnownRule { until, stored };
        let known = match rule {
            ErasureRule::Subject { name, .. } => self.subjects.entry(name),
            ErasureRule::Prefix { length, name, .. } => {
                self.prefixes.entry(length.into()).or_default().entry(name)
            }
            ErasureRule::Import { signer, edition } => {
                self.imports.insert((signer, edition), new);
                return;
            }
        };
        let known = known.or_insert(new);
        if known.until < until {
            *known = new;
        }
        self.until = self.until.max(until);
    }

    /// Yields the rules for a subject, and for the prefixes that cover it.
    fn rules_on<'s>(&'s self, subject: &str) -> impl Iterator<Item = &'s KnownRule> {
        let own = Some(&self.subjects).filter(|it| !it.is_empty());
        let own = own.and_then(|rules| rules.get(&NameDigest::of(subject)));
        let prefixes = self.prefixes.range(..=subject.len());
        let above = prefixes.filter_map(move |(length, rules)| {
            let prefix = subject.get(..*length)?;
            TableEdition::prefix_covers(prefix, subject)
                .then(|| rules.get(&NameDigest::of(prefix)))?
        });
        own.into_iter().chain(above)
    }
}

impl SourceNotes {
    /// The notes that count as of a time.
    #[must_use]
    pub fn as_of(&self, time: Stamp) -> Self {
        Self::of(self.dated.iter().take_while(|(since, _)| *since <= time))
    }

    /// The latest time up to `until` at which one of the notes began to count.
    pub fn changed_at(&self, until: Stamp) -> Stamp {
        let mut times = self.dated.iter().map(|(since, _)| *since);
        times.rfind(|it| *it <= until).unwrap_or(Stamp::ZERO)
    }

    /// The id of the note that keeps the import with this record undone, if there is one.
    pub fn undo_of(&self, import: RecordId) -> Option<RecordId> {
        self.undone_imports.get(&start_of(&import.0)).copied()
    }

    /// Whether an erased claim may have ended any of the source's claims.
    pub fn ends_claims(&self) -> bool {
        !self.ended.is_empty() || !self.ended_ids.is_empty()
    }

    /// Whether an erased claim has ended the claim `id`, which is in `place` and has this
    /// [`ClaimPlace::order_of`].
    pub fn ends(&self, id: RecordId, place: ClaimPlace, order: u64) -> bool {
        self.ended_ids.contains(&start_of(&id.0))
            || self.ended.get(&place).is_some_and(|until| order <= *until)
    }

    /// Whether any record stands in for an erased part of one of the source's editions.
    pub fn has_stand_ins(&self) -> bool {
        !self.stand_ins.is_empty()
    }

    /// The key for which `record` speaks, if it stands in for a part of one of those editions.
    pub fn stood_in_for(&self, record: RecordId) -> Option<KeyStart> {
        self.stand_ins.get(&start_of(&record.0)).copied()
    }

    fn of<'n>(dated: impl Iterator<Item = &'n (Stamp, ErasureNote)>) -> Self {
        let mut notes = Self::default();
        dated.for_each(|(since, note)| notes.add(*since, *note));
        notes
    }

    fn add(&mut self, since: Stamp, note: ErasureNote) {
        self.dated.insert((since, note));
        match note {
            ErasureNote::Rule(ErasureRule::Import { edition, .. }) => {
                self.erased.insert(edition);
            }
            ErasureNote::File { file, .. } => {
                self.files.insert(file);
            }
            ErasureNote::Hash(_)
            | ErasureNote::Rule(_)
            | ErasureNote::Gap { .. }
            | ErasureNote::SupersededEpoch { .. }
            | ErasureNote::Author { .. }
            | ErasureNote::Tier { .. } => {}
            ErasureNote::ReplacedCell { edition, cell, .. } => {
                self.replaced.insert((cell, edition));
            }
            ErasureNote::Claim {
                question, shape, ..
            } => {
                let known = self.claims.entry(question).or_default();
                known.insert(shape, (note.id(), since));
            }
            ErasureNote::EndedClaims { place, until, .. } => {
                let known = self.ended.entry(place).or_default();
                *known = until.max(*known);
            }
            ErasureNote::EndedClaim { record, .. } => {
                self.ended_ids.insert(record);
            }
            ErasureNote::Undone {
                sequence, import, ..
            } => {
                let [first, second, third, fourth, ..] = import;
                let tag = [first, second, third, fourth];
                self.undone_imports.insert(import, note.id());
                self.undone.insert(EditionId { sequence, tag }, note.id());
            }
            ErasureNote::StandIn { signer, record } => {
                self.stand_ins.insert(record, signer);
            }
        }
    }
}

#[test]
fn a_rule_covers_its_subject_or_the_subjects_under_its_prefix() {
    let name = |text| crate::record::Subject::new(text).unwrap();
    let until = Stamp::end_of_ms(9);
    let mut notes = ErasureNotes::default();
    for rule in [
        ErasureRule::of_subject(&name("hr://ada"), until),
        ErasureRule::of_prefix(&name("hr://bob"), until),
        ErasureRule::of_prefix(&name("tmp:"), until),
    ] {
        let note = ErasureNote::Rule(rule);
        let tombstone = note.tombstone(until, AgentId([1; 32]), crate::Timestamp::EPOCH);
        assert_eq!(notes.add(&tombstone), Some(note));
        assert_eq!(notes.add(&tombstone), None);
    }
    for (subject, is_erased) in [
        ("hr://ada", true),
        ("hr://ada/address", false),
        ("hr://bob", true),
        ("hr://bob/address", true),
        ("hr://bobby", false),
        ("tmp:é", true),
        ("tmpé", false),
    ] {
        assert_eq!(notes.has_subject(subject), is_erased, "{subject}");
    }
}

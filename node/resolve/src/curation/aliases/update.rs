//! Derives one set of aliases from another, by judging again only the aliases that may differ.
//!
//! Whether an alias is in force depends on its record, on its retractions and theirs, and on the
//! rulings about the signers of these records. An alias is always judged from the store, so the
//! order in which its records arrive does not matter.

use crate::curation::aliases::graph::{AliasReach, NameLink};
use crate::curation::aliases::set::{AliasSet, PREDICATE_ALIASES};
use crate::curation::curated::{curation_withdrawals, whole};
use crate::error::{ContextError, to_client_error};
use api_types::ALIASES_MAX;
use model::lens::{AuthorStanding, LensFeature};
use model::record::{Predicate, PredicateAlias, Subject};
use model::{AgentId, RecordId, SharedMap, Stamp, SubjectPrefix};
use plans::ReadError;
use std::collections::{BTreeMap, BTreeSet};
use std::ops::RangeInclusive;
use std::sync::Arc;
use storage::log::{ArchiveKind, LogPosition};
use storage::reference::ReferenceKind;
use storage::store::{self, GlobalMark, HomeElement, IdLookup, StoreReader};
use storage::stored::StoredRecord;

/// Maximum number of signers that a set remembers. With more, every ruling invalidates the set.
const SIGNERS_MAX: usize = 4_096;
/// The lengths of two ways to derive a set are compared in steps of this many records.
const COMPARED_AT_ONCE: usize = 64;
/// The longest chain that matters: a retraction, the retraction that it undoes, and an alias.
const CHAIN_RECORDS_MAX: usize = 3;

/// A set of aliases, with the conditions under which it holds.
#[derive(Clone, Debug)]
pub(super) struct KeptAliasSet {
    pub(super) set: Arc<AliasSet>,
    pub(super) standing: Arc<AuthorStanding>,
    /// The set reflects all changes to the store before this checkpoint.
    pub(super) mark: GlobalMark,
    /// The set holds from its last change up to this time.
    until: Stamp,
    /// Who signed aliases or their retractions, whether these count or not; `None` if unknown.
    signers: Option<SharedMap<AgentId, ()>>,
    /// One copy of each reach, which all aliases with that reach share.
    reaches: SharedMap<AliasReach, Arc<AliasReach>>,
}

impl KeptAliasSet {
    /// Whether the set held for the time `as_of` at its checkpoint.
    pub(super) fn spans(&self, as_of: Stamp) -> bool {
        (self.set.changed_at..=self.until).contains(&as_of)
    }

    /// Whether the same aliases are in force under `other` as under the set's own standing.
    pub(super) fn suits(&self, other: &Arc<AuthorStanding>) -> bool {
        let own = &self.standing;
        if Arc::ptr_eq(own, other) {
            return true;
        }
        let is_ruled_alike = |key: AgentId| {
            let is_admitted = |it: &AuthorStanding| {
                !it.admission.is_closed || it.admission.admitted.contains(&key)
            };
            own.curators.term_end(&key) == other.curators.term_end(&key)
                && own.prefix_curators.get(&key) == other.prefix_curators.get(&key)
                && own.admission.blocked.get(&key) == other.admission.blocked.get(&key)
                && is_admitted(own) == is_admitted(other)
        };
        let is_alike = |signer: &AgentId| {
            let mut keys = own.identities.keys(*signer);
            keys.clone().eq(other.identities.keys(*signer)) && keys.all(is_ruled_alike)
        };
        match &self.signers {
            // Under lens version 4, retractions outside the global partition count too.
            Some(signers) if own.has(LensFeature::JudgementsBySubject) => {
                own.lenses.version == other.lenses.version && signers.keys().all(is_alike)
            }
            Some(_) | None => own == other,
        }
    }

    /// The stamps of the records that lie between this set's time and `as_of`.
    fn gap_to(&self, as_of: Stamp) -> Option<RangeInclusive<Stamp>> {
        let gap = match as_of < self.set.changed_at {
            true => as_of.next()?..=self.set.changed_at,
            false => self.until.next()?..=as_of,
        };
        Some(gap).filter(|gap| !gap.is_empty())
    }
}

/// Returns the aliases in force at `as_of`, starting from whichever `known` set needs fewest reads.
pub(super) fn derive(
    reader: &StoreReader,
    known: &[KeptAliasSet],
    standing: Arc<AuthorStanding>,
    as_of: Stamp,
) -> Result<KeptAliasSet, ReadError> {
    // Take the checkpoint first, so that the next update sees whatever arrives during this one.
    let mark = reader.global_mark();
    let start = nearest_start(reader, known, &standing, as_of);
    let base = start.as_ref().map(|start| start.base);
    let mut update = AliasUpdate {
        reader,
        standing: &standing,
        as_of,
        known,
        set: base.map(|it| AliasSet::clone(&it.set)).unwrap_or_default(),
        signers: base.map_or(Some(SharedMap::default()), |it| it.signers.clone()),
        reaches: base.map(|it| it.reaches.clone()).unwrap_or_default(),
        relinked: BTreeSet::new(),
        must_judge_all: base.is_none_or(|it| !it.suits(&standing)),
    };
    update.run(start)?;
    let later = (as_of.next()).and_then(|next| reader.global_elements(next..=Stamp::MAX).next());
    Ok(KeptAliasSet {
        until: checked(later.transpose())?.map_or(Stamp::MAX, |next| next.stamp.previous()),
        set: Arc::new(update.set),
        signers: update.signers,
        reaches: update.reaches,
        standing,
        mark,
    })
}

/// The error for more than [`ALIASES_MAX`] aliases.
pub(super) fn too_many() -> ReadError {
    let what = format!(
        "curators have stated more than {ALIASES_MAX} aliases; retract some, or ask without \
         following aliases"
    );
    ReadError::NotReady { what }
}

/// A set to start from, and the stamps at which the store has changed since its checkpoint.
struct UpdateStart<'a> {
    base: &'a KeptAliasSet,
    changed: Vec<RangeInclusive<Stamp>>,
}

/// Chooses the set to start from; `None` if starting from nothing is best.
fn nearest_start<'a>(
    reader: &StoreReader,
    known: &'a [KeptAliasSet],
    standing: &Arc<AuthorStanding>,
    as_of: Stamp,
) -> Option<UpdateStart<'a>> {
    let starts = known.iter().filter_map(|base| {
        let changed = reader.global_changes(base.mark)?;
        Some(UpdateStart { base, changed })
    });
    let (suited, unsuited): (Vec<_>, Vec<_>) = starts.partition(|it| it.base.suits(standing));
    let mut ways = Vec::from_iter(suited.iter().map(|start| {
        Vec::from_iter(
            start
                .changed
                .iter()
                .cloned()
                .chain(start.base.gap_to(as_of)),
        )
    }));
    ways.push(vec![Stamp::ZERO..=as_of]);
    // A set under other rulings saves no reads, but the new set shares its memory.
    let nearest = suited.into_iter().nth(shortest(reader, ways));
    nearest.or_else(|| unsuited.into_iter().find(|it| it.base.spans(as_of)))
}

/// Returns the position of the way that passes about the fewest records. All ways are walked in
/// step, so a long way costs no more than the shortest.
fn shortest(reader: &StoreReader, ways: Vec<Vec<RangeInclusive<Stamp>>>) -> usize {
    let elements = |span| reader.global_elements(span);
    let mut walks = Vec::from_iter(
        ways.into_iter()
            .map(|way| way.into_iter().flat_map(elements)),
    );
    while walks.len() > 1 {
        if let Some(ended) = (walks.iter_mut()).position(|it| it.nth(COMPARED_AT_ONCE).is_none()) {
            return ended;
        }
    }
    0
}

/// A set of aliases while it is being brought to `standing` and `as_of`.
struct AliasUpdate<'a> {
    reader: &'a StoreReader,
    standing: &'a AuthorStanding,
    as_of: Stamp,
    known: &'a [KeptAliasSet],
    set: AliasSet,
    signers: Option<SharedMap<AgentId, ()>>,
    reaches: SharedMap<AliasReach, Arc<AliasReach>>,
    /// The predicates that have gained or lost an alias.
    relinked: BTreeSet<Predicate>,
    /// Whether it is unknown which aliases may differ.
    must_judge_all: bool,
}

impl AliasUpdate<'_> {
    fn run(&mut self, start: Option<UpdateStart<'_>>) -> Result<(), ReadError> {
        self.set.changed_at = self.set.changed_at.min(self.as_of);
        if let Some(UpdateStart { base, changed }) = start {
            for span in changed {
                self.visit(span, |update, element, kind| {
                    // A tombstone does not say which record the retraction had retracted.
                    update.must_judge_all |= element.erased && kind == ArchiveKind::Retraction;
                    update.follow(element, kind)
                })?;
            }
            if let Some(gap) = base.gap_to(self.as_of) {
                self.visit(gap, Self::follow)?;
            }
        }
        if self.must_judge_all {
            self.judge_all()?;
        }
        self.must_fit(ALIASES_MAX)?;
        self.group_predicates();
        Ok(())
    }

    /// Calls `step` for each record in `span` whose kind can affect aliases.
    fn visit(
        &mut self,
        span: RangeInclusive<Stamp>,
        step: impl Fn(&mut Self, &HomeElement, ArchiveKind) -> Result<(), ReadError>,
    ) -> Result<(), ReadError> {
        let reader = self.reader;
        for element in reader.global_elements(span) {
            let element = checked(element)?;
            if let Some(
                kind @ (ArchiveKind::Alias | ArchiveKind::Retraction | ArchiveKind::Opaque),
            ) = checked(reader.global_kind(&element.id))?
            {
                if element.stamp <= self.as_of {
                    self.set.changed_at = self.set.changed_at.max(element.stamp);
                }
                step(self, &element, kind)?;
            }
        }
        Ok(())
    }

    /// Judges the alias that a record states, retracts or restores.
    fn follow(&mut self, element: &HomeElement, kind: ArchiveKind) -> Result<(), ReadError> {
        if kind != ArchiveKind::Retraction && (element.erased || element.stamp > self.as_of) {
            self.remove(&element.id);
        } else if let Some(alias) = self.alias_behind(element.id)? {
            self.judge(&alias)?;
        }
        Ok(())
    }

    /// Judges every alias up to `as_of`. Fails if one is damaged.
    fn judge_all(&mut self) -> Result<(), ReadError> {
        let (reader, as_of) = (self.reader, self.as_of);
        self.signers = Some(SharedMap::default());
        self.visit(Stamp::ZERO..=as_of, |update, element, kind| {
            if kind == ArchiveKind::Retraction {
                update.alias_behind(element.id)?; // only to note the signers
            } else if kind == ArchiveKind::Alias {
                match checked(reader.get(&element.id))? {
                    IdLookup::Found(alias) => update.judge(&alias)?,
                    IdLookup::Damaged(position) => return Err(damaged(position)),
                    IdLookup::Erased(_) | IdLookup::Absent => {}
                }
            }
            Ok(())
        })?;
        // The index lists the predicate aliases, which saves reading all other opaque records.
        let mut judged = Ok(());
        let mut take = |alias: StoredRecord| {
            if judged.is_ok() {
                judged = self.judge(&alias);
            }
        };
        let (relation, from) = (ReferenceKind::Opaque, LogPosition::START);
        let visited = reader.visit_referring(PREDICATE_ALIASES, relation, from, as_of, &mut take);
        match checked(visited)?.damaged.first() {
            Some(position) => Err(damaged(*position)),
            None => judged,
        }
    }

    /// Follows retractions from the record `id` to an alias, and notes their signers.
    fn alias_behind(&mut self, mut id: RecordId) -> Result<Option<StoredRecord>, ReadError> {
        let mut signers = Vec::new();
        for _ in 0..CHAIN_RECORDS_MAX {
            match checked(self.reader.get(&id))? {
                IdLookup::Found(record) => {
                    if let Some(retraction) = record.retraction() {
                        id = RecordId::from(&retraction.body.target);
                        signers.extend(record.agents());
                        continue;
                    }
                    if record.alias().is_some() || record.view::<PredicateAlias>().is_some() {
                        self.note_signers(signers);
                        return Ok(Some(record));
                    }
                }
                // The missing target may be an alias that arrives later.
                IdLookup::Absent => self.note_signers(signers),
                // Judging all aliases fails if one of them depends on the damaged record.
                IdLookup::Damaged(_) => (self.must_judge_all, self.signers) = (true, None),
                IdLookup::Erased(_) => {}
            }
            break;
        }
        Ok(None)
    }

    /// Adds an alias to the set if it is in force, and removes it otherwise.
    fn judge(&mut self, alias: &StoredRecord) -> Result<(), ReadError> {
        self.note_signers(alias.agents());
        let store = (self.reader, self.standing);
        if let Some((from, to)) = subjects_of(alias) {
            let reach = reach_of(store, alias, [&from, &to], self.as_of)?;
            if reach.covers(&from) {
                let link = self.link_of(alias, (from, to), reach);
                self.link_subjects(link);
            } else {
                self.remove(&alias.id());
            }
        } else if let Some(PredicateAlias { from, to, .. }) = alias.view()
            && is_in_force(store, alias, self.as_of)?
        {
            self.relinked.extend([from.clone(), to.clone()]);
            let link = self.link_of(alias, (from, to), AliasReach::EVERYWHERE);
            self.set.predicate_graph.link(Arc::new(link));
        } else {
            self.remove(&alias.id());
        }
        // The set may still hold every former alias that this update is going to remove.
        self.must_fit(2 * ALIASES_MAX)
    }

    fn link_of<Name>(
        &mut self,
        alias: &StoredRecord,
        (from, to): (Name, Name),
        reach: AliasReach,
    ) -> NameLink<Name> {
        let reach = self.reaches.get(&reach).cloned().unwrap_or_else(|| {
            let shared = Arc::new(reach.clone());
            self.reaches.insert(reach, Arc::clone(&shared));
            shared
        });
        NameLink {
            id: alias.id(),
            stamp: alias.stamp(),
            from,
            to,
            reach,
        }
    }

    fn link_subjects(&mut self, link: NameLink<Subject>) {
        let id = link.id;
        let mut copies = self.known.iter().filter_map(|it| it.set.subjects.get(&id));
        let shared = copies.find(|it| ***it == link).cloned();
        if (self.set.subjects).link(shared.unwrap_or_else(|| Arc::new(link))) {
            self.set.digest ^= digest_of(&id);
        }
    }

    fn remove(&mut self, id: &RecordId) {
        if self.set.subjects.unlink(id).is_some() {
            self.set.digest ^= digest_of(id);
        } else if let Some(link) = self.set.predicate_graph.unlink(id) {
            self.relinked.extend([link.from.clone(), link.to.clone()]);
        }
    }

    fn note_signers(&mut self, agents: Vec<AgentId>) {
        if let Some(signers) = &mut self.signers {
            for agent in agents {
                signers.insert(agent, ());
            }
        }
        self.signers.take_if(|it| it.len() > SIGNERS_MAX);
    }

    /// Updates the names of all predicates that are connected to a relinked one.
    fn group_predicates(&mut self) {
        let graph = &self.set.predicate_graph;
        while let Some(name) = self.relinked.pop_first() {
            if !graph.is_linked(&name, &|_| true) {
                self.set.predicates.remove(&name);
                continue;
            }
            for (name, names) in graph.rows(&name, &|_| true, &|_| true) {
                self.relinked.remove(&name);
                self.set.predicates.insert(name, names);
            }
        }
    }

    fn must_fit(&self, max: usize) -> Result<(), ReadError> {
        match self.set.subjects.len().max(self.set.predicate_graph.len()) <= max {
            true => Ok(()),
            false => Err(too_many()),
        }
    }
}

/// Determines the queried names for which an alias applies. An alias changes the answers on both
/// its names and on the queried name, so a curator must cover all three to state or retract it.
fn reach_of(
    (reader, standing): (&StoreReader, &AuthorStanding),
    alias: &StoredRecord,
    names: [&Subject; 2],
    as_of: Stamp,
) -> Result<AliasReach, ReadError> {
    let counts = |standing: &AuthorStanding| is_in_force((reader, standing), alias, as_of);
    let [from, to] = names.map(Subject::as_str);
    let covers_both = |terms: &&BTreeMap<SubjectPrefix, Stamp>| {
        let covers = |name| terms.keys().any(|prefix| prefix.covers(name));
        covers(from) && covers(to)
    };
    let mut under = BTreeMap::new();
    let concerned = standing.prefix_curators.values().filter(covers_both);
    for prefix in concerned.flat_map(BTreeMap::keys) {
        let standing = standing.on(&[from, to, prefix.as_str()]);
        under.insert(prefix.clone(), counts(&standing)?);
    }
    Ok(AliasReach {
        under,
        elsewhere: counts(standing)?,
    })
}

/// Whether a curator had stated an alias by `as_of`, and no retraction of it was in force then.
fn is_in_force(
    (reader, standing): (&StoreReader, &AuthorStanding),
    alias: &StoredRecord,
    as_of: Stamp,
) -> Result<bool, ReadError> {
    let authors = alias.agents();
    let about = (alias.id(), authors.as_slice());
    Ok(alias.stamp() <= as_of
        && standing.has_curator::<AgentId>(&authors, alias.stamp())
        && standing.admission.bar(&authors, alias.stamp()).is_none()
        && whole(curation_withdrawals(reader, about, standing, as_of))?.is_empty())
}

/// Converts the error of a read into an error for the client.
pub(super) fn checked<T>(read: Result<T, store::ReadError>) -> Result<T, ReadError> {
    read.map_err(|error| to_client_error(&error))
}

fn damaged(position: LogPosition) -> ReadError {
    ContextError::Damaged(position.to_string()).into()
}

fn digest_of(id: &RecordId) -> u64 {
    u64::from_le_bytes(id.0.first_chunk().copied().unwrap_or_default())
}

fn subjects_of(alias: &StoredRecord) -> Option<(Subject, Subject)> {
    let pair = &alias.alias()?.body.pair;
    let from = Subject::new(pair.from().as_str()).ok()?;
    Some((from, Subject::new(pair.to().as_str()).ok()?))
}

//! Reads all aliases in force at a given time from this node's copy of the global partition.
//!
//! The result is cached until a curator's alias or opaque record arrives, or a retraction of one.

use crate::read::curation::aliases::graph::{AliasReach, NameGraph};
use crate::read::curation::curated::{curated, curation_withdrawals, upheld, whole};
use crate::read::error::to_client_error;
use api::database::{AliasedNames, ReadError};
use api_types::ALIASES_MAX;
use host::lock;
use model::lens::AuthorStanding;
use model::record::{OpaqueKind as _, Predicate, PredicateAlias, Subject};
use model::{AgentId, RecordId, Stamp, SubjectPrefix};
use std::collections::{BTreeMap, VecDeque};
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Mutex};
use storage::log::ArchiveKind;
use storage::reference::{ReferenceAnchor, ReferenceKind};
use storage::store::{self, GlobalMark, IdLookup, PostedRecords, StoreReader};
use storage::stored::StoredRecord;

/// Number of cached alias sets: the current one, and earlier ones that clients are paging through.
const SETS_KEPT_MAX: usize = 4;
pub(crate) const PREDICATE_ALIASES: ReferenceAnchor =
    ReferenceAnchor::list(PredicateAlias::LIST.unwrap());

/// The aliases in force at one time. Empty by default.
#[derive(Clone, Debug, Default)]
pub(crate) struct AliasSet {
    pub(crate) by_id: BTreeMap<RecordId, AliasedNames>,
    pub(crate) subjects: NameGraph<Subject>,
    /// Hash of all subject-alias ids; equal on nodes with the same aliases.
    pub(crate) digest: u64,
    /// Maps each aliased predicate to all its names, preferred name first.
    pub(crate) predicates: BTreeMap<Predicate, Arc<[Predicate]>>,
    /// The stamp of the last record that may have changed this set.
    pub(crate) changed_at: Stamp,
}

/// A cached alias set, valid under `standing` from its last change up to `until`.
#[derive(Debug)]
struct KeptAliasSet {
    set: Arc<AliasSet>,
    until: Stamp,
    standing: Arc<AuthorStanding>,
}

/// A cache of the most recently used alias sets.
#[derive(Debug, Default)]
pub(crate) struct AliasCache {
    kept: Mutex<KeptAliases>,
    /// The number of aliases in the present set, when that was last loaded.
    in_force: Arc<AtomicUsize>,
}

#[derive(Debug, Default)]
struct KeptAliases {
    mark: GlobalMark,
    /// The stamp of the latest record that may affect aliases.
    settled_at: Stamp,
    /// The cached sets, most recently used first.
    sets: VecDeque<KeptAliasSet>,
}

impl AliasCache {
    /// Returns the aliases in force at `as_of`. Blocks while another caller is loading a set.
    pub(crate) fn get(
        &self,
        reader: &StoreReader,
        standing: Arc<AuthorStanding>,
        as_of: Stamp,
    ) -> Result<Arc<AliasSet>, ReadError> {
        if has_none(reader, &standing).map_err(|error| to_client_error(&error))? {
            return Ok(Arc::default());
        }
        let mut kept = lock(&self.kept);
        kept.catch_up(reader)
            .map_err(|error| to_client_error(&error))?;
        let holds = |it: &KeptAliasSet| {
            (it.set.changed_at..=it.until).contains(&as_of) && it.standing == standing
        };
        let place = kept.sets.iter().position(holds);
        let used = match place.and_then(|place| kept.sets.remove(place)) {
            Some(known) => known,
            None => KeptAliasSet {
                set: Arc::new(self.load(&kept, reader, &standing, as_of)?),
                until: if as_of < kept.settled_at {
                    as_of
                } else {
                    Stamp::MAX
                },
                standing,
            },
        };
        let set = Arc::clone(&used.set);
        kept.sets.push_front(used);
        kept.sets.truncate(SETS_KEPT_MAX);
        Ok(set)
    }

    /// The number of aliases in force when a query last followed them, for metrics.
    pub(crate) fn in_force(&self) -> Arc<AtomicUsize> {
        Arc::clone(&self.in_force)
    }

    /// Builds a set that is not cached, and notes its size if it is the present one.
    fn load(
        &self,
        kept: &KeptAliases,
        reader: &StoreReader,
        standing: &Arc<AuthorStanding>,
        as_of: Stamp,
    ) -> Result<AliasSet, ReadError> {
        let made = kept.make_set(reader, standing, as_of);
        let size = match &made {
            Ok(set) => Some(set.by_id.len()),
            Err(error) => (*error == too_many()).then_some(ALIASES_MAX),
        };
        if let Some(size) = size.filter(|_| as_of >= kept.settled_at) {
            self.in_force.store(size, Ordering::Relaxed);
        }
        made
    }
}

impl KeptAliases {
    /// Builds the set for `as_of`, from the latest earlier cached set if possible. A new or
    /// retracted alias then delays queries only while the set is cloned, not while every alias is
    /// read again.
    fn make_set(
        &self,
        reader: &StoreReader,
        standing: &Arc<AuthorStanding>,
        as_of: Stamp,
    ) -> Result<AliasSet, ReadError> {
        let as_of = as_of.min(self.settled_at);
        let is_earlier = |it: &&KeptAliasSet| {
            (it.set.changed_at..=as_of).contains(&it.until) && it.standing == *standing
        };
        if let Some(earlier) = self
            .sets
            .iter()
            .filter(is_earlier)
            .max_by_key(|it| it.until)
        {
            let after = Some((earlier.until, RecordId([u8::MAX; 32])));
            let mut set = Some(AliasSet::clone(&earlier.set));
            let visited = reader.visit_global(after, as_of, &mut |element, kind| {
                if kind == ArchiveKind::Retraction {
                    set = (set.take())
                        .and_then(|it| it.after_retraction(reader, standing, &element.id, as_of));
                }
            });
            visited.map_err(|error| to_client_error(&error))?;
            if let Some(set) = set {
                return set.extended(reader, standing, after, as_of);
            }
        }
        AliasSet::default().extended(reader, standing, None, as_of)
    }

    fn catch_up(&mut self, reader: &StoreReader) -> Result<(), store::ReadError> {
        let mut changed_at = None;
        let (mark, is_anew) = reader.follow_global(self.mark, &mut |element, kind| {
            if changes_aliases(kind) {
                changed_at = changed_at.max(Some(element.stamp));
                for kept in self.sets.iter_mut().filter(|it| it.until >= element.stamp) {
                    if may_count(reader, &element.id, &kept.standing).unwrap_or(true) {
                        kept.until = element.stamp.previous();
                    }
                }
            }
        })?;
        self.mark = mark;
        if is_anew {
            self.settled_at = Stamp::ZERO;
            self.sets.clear();
        }
        self.settled_at = changed_at.unwrap_or(self.settled_at);
        Ok(())
    }
}

impl AliasSet {
    /// Adds the subject aliases that follow `after` in the global partition, and reloads all
    /// predicate aliases. Visits every index entry from there on, and reads each alias.
    fn extended(
        mut self,
        reader: &StoreReader,
        standing: &AuthorStanding,
        after: Option<(Stamp, RecordId)>,
        as_of: Stamp,
    ) -> Result<Self, ReadError> {
        self.predicates.clear();
        self.by_id
            .retain(|_, names| matches!(names, AliasedNames::Subjects(..)));
        let mut added = Ok(());
        let visited = reader.visit_global(after, as_of, &mut |element, kind| {
            if changes_aliases(kind) {
                self.changed_at = element.stamp;
            }
            if kind == ArchiveKind::Alias && added.is_ok() {
                added = self.add_subjects((reader, standing), &element.id, as_of);
            }
        });
        visited.map_err(|error| to_client_error(&error))?;
        added?;
        self.add_predicates((reader, standing), as_of)?;
        Ok(self)
    }

    /// Removes the alias that the retraction `id` targets. Returns `None` if the set must be
    /// rebuilt, because the retraction has some other effect on subject aliases or is unreadable.
    fn after_retraction(
        mut self,
        reader: &StoreReader,
        standing: &AuthorStanding,
        id: &RecordId,
        as_of: Stamp,
    ) -> Option<Self> {
        let retraction = posted(reader, id).ok()?.records.pop()?;
        let id = RecordId::from(&retraction.retraction()?.body.target);
        let target = posted(reader, &id).ok()?.records.pop()?;
        let Some((from, to)) = subjects_of(&target) else {
            return (target.kind() != ArchiveKind::Retraction).then_some(self);
        };
        if self.by_id.remove(&id).is_none() {
            return Some(self);
        }
        self.subjects.unlink(id, &from, &to);
        self.digest ^= digest_of(&id);
        let reach = reach_of((reader, standing), &target, [&from, &to], as_of).ok()?;
        (!reach.covers(&from)).then_some(self)
    }

    /// Adds the subject alias `id`, if it applies to any name.
    fn add_subjects(
        &mut self,
        (reader, standing): (&StoreReader, &AuthorStanding),
        id: &RecordId,
        as_of: Stamp,
    ) -> Result<(), ReadError> {
        let Some(alias) = whole(posted(reader, id))?.pop() else {
            return Ok(());
        };
        let Some((from, to)) = subjects_of(&alias) else {
            return Ok(());
        };
        let reach = reach_of((reader, standing), &alias, [&from, &to], as_of)?;
        if reach.covers(&from) {
            self.subjects.link(*id, &from, &to, &reach);
            self.digest ^= digest_of(id);
            self.by_id.insert(*id, AliasedNames::Subjects(from, to));
        }
        within_limit(self.by_id.len())
    }

    fn add_predicates(
        &mut self,
        (reader, standing): (&StoreReader, &AuthorStanding),
        as_of: Stamp,
    ) -> Result<(), ReadError> {
        let all = (PREDICATE_ALIASES, ReferenceKind::Opaque);
        let said = whole(curated((reader, standing), all, as_of, usize::MAX))?;
        let in_force = upheld(reader, said, standing, as_of)?;
        within_limit(in_force.len())?;
        let mut graph = NameGraph::default();
        for record in in_force {
            if let Some(PredicateAlias { from, to, .. }) = record.view() {
                graph.link(record.id(), &from, &to, &AliasReach::EVERYWHERE);
                let names = AliasedNames::Predicates(from, to);
                self.by_id.insert(record.id(), names);
            }
        }
        for name in graph.linked(None, |_| true, &|_| true) {
            if !self.predicates.contains_key(name) {
                let rows = graph.rows(name, &|_| true, &|_| true);
                self.predicates.extend(rows);
            }
        }
        Ok(())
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
    let authors = alias.agents();
    let counts = |standing: &AuthorStanding| {
        let is_stated = standing.has_curator::<AgentId>(&authors, alias.stamp())
            && standing.admission.bar(&authors, alias.stamp()).is_none();
        let withdrawn = || {
            whole(curation_withdrawals(
                reader,
                (alias.id(), &authors),
                standing,
                as_of,
            ))
        };
        Ok::<_, ReadError>(is_stated && withdrawn()?.is_empty())
    };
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

fn has_none(reader: &StoreReader, standing: &AuthorStanding) -> Result<bool, store::ReadError> {
    let relation = ReferenceKind::Opaque;
    Ok(reader.has_none(ReferenceKind::Alias)?
        && !reader.may_be_referred_to(PREDICATE_ALIASES, relation, &standing.curators)?)
}

/// Whether a record is by a curator, or may retract one that is. `None` if it cannot be read.
fn may_count(reader: &StoreReader, id: &RecordId, standing: &AuthorStanding) -> Option<bool> {
    let mut record = posted(reader, id).ok()?.records.pop()?;
    if let Some(retraction) = record.retraction() {
        record = match reader.get(&(&retraction.body.target).into()).ok()? {
            IdLookup::Found(target) => target,
            IdLookup::Absent | IdLookup::Erased(_) => return Some(false),
            IdLookup::Damaged(_) => return None,
        };
    }
    let authors = record.agents();
    Some(
        record.kind() == ArchiveKind::Retraction
            || standing.all_curators().any(|it| authors.contains(it)),
    )
}

fn digest_of(id: &RecordId) -> u64 {
    u64::from_le_bytes(id.0.first_chunk().copied().unwrap_or_default())
}

fn changes_aliases(kind: ArchiveKind) -> bool {
    matches!(
        kind,
        ArchiveKind::Alias | ArchiveKind::Retraction | ArchiveKind::Opaque
    )
}

fn posted(reader: &StoreReader, id: &RecordId) -> Result<PostedRecords, store::ReadError> {
    let mut posted = PostedRecords::default();
    match reader.get(id)? {
        IdLookup::Found(record) => posted.records.push(record),
        IdLookup::Damaged(position) => posted.damaged.push(position),
        IdLookup::Erased(_) | IdLookup::Absent => {}
    }
    Ok(posted)
}

fn subjects_of(alias: &StoredRecord) -> Option<(Subject, Subject)> {
    let pair = &alias.alias()?.body.pair;
    let from = Subject::new(pair.from().as_str()).ok()?;
    Some((from, Subject::new(pair.to().as_str()).ok()?))
}

fn within_limit(aliases: usize) -> Result<(), ReadError> {
    match aliases <= ALIASES_MAX {
        true => Ok(()),
        false => Err(too_many()),
    }
}

fn too_many() -> ReadError {
    let what = format!(
        "curators have stated more than {ALIASES_MAX} aliases; retract some, or ask without \
         following aliases"
    );
    ReadError::NotReady { what }
}

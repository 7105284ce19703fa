//! The aliases in force at one time, and a cache of such sets.
//!
//! Sets share their memory. A set that is not cached is [derived](super::update) from the cached
//! set that differs least from it.

use crate::curation::aliases::graph::NameGraph;
use crate::curation::aliases::update::{KeptAliasSet, checked, derive, too_many};
use api_types::ALIASES_MAX;
use host::lock;
use model::lens::AuthorStanding;
use model::record::{OpaqueKind as _, Predicate, PredicateAlias, Subject};
use model::{RecordId, SharedMap, Stamp};
use plans::{AliasPlan, AliasedNames, CountingAlias, ReadError};
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Mutex};
use storage::reference::{ReferenceAnchor, ReferenceKind};
use storage::store::{GlobalMark, StoreReader};

/// Number of cached alias sets: the current one, and earlier ones that clients are paging through.
const SETS_KEPT_MAX: usize = 4;
pub(crate) const PREDICATE_ALIASES: ReferenceAnchor =
    ReferenceAnchor::list(PredicateAlias::LIST.unwrap());

/// The aliases in force at one time. Empty by default. Cloning it takes constant time.
#[derive(Clone, Debug, Default)]
pub struct AliasSet {
    pub(crate) subjects: NameGraph<Subject>,
    /// Hash of all subject-alias ids; equal on nodes with the same aliases.
    pub digest: u64,
    pub(super) predicate_graph: NameGraph<Predicate>,
    /// Maps each aliased predicate to all its names, preferred name first.
    pub predicates: SharedMap<Predicate, Arc<[Predicate]>>,
    /// No record that is stamped later than this has changed the set.
    pub(crate) changed_at: Stamp,
}

/// A cache of the most recently used alias sets.
#[derive(Debug, Default)]
pub struct AliasCache {
    /// Never locked while the store is read.
    kept: Mutex<KeptAliases>,
    /// Held while a set is derived, so that concurrent queries do that work only once.
    deriving: Mutex<()>,
    /// The number of aliases in the present set, when that was last derived.
    in_force: Arc<AtomicUsize>,
}

#[derive(Debug, Default)]
struct KeptAliases {
    /// The cached sets, most recently used first.
    sets: Vec<KeptAliasSet>,
    /// The last checkpoint at which the store held no alias record at all.
    empty_at: Option<GlobalMark>,
}

impl AliasSet {
    /// The number of aliases of subjects and of predicates.
    pub fn len(&self) -> usize {
        self.subjects.len() + self.predicate_graph.len()
    }

    /// Whether no alias is in force.
    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// Returns the two subjects that the alias `id` joins, if it is in force.
    pub fn subjects_of(&self, id: &RecordId) -> Option<[&str; 2]> {
        let link = self.subjects.get(id)?;
        Some([link.from.as_str(), link.to.as_str()])
    }

    /// Lists one page of the aliases, in id order.
    pub fn page(&self, plan: &AliasPlan) -> Vec<CountingAlias> {
        let subjects = self.subjects.after(plan.after).map(|it| CountingAlias {
            id: it.id,
            names: AliasedNames::Subjects(it.from.clone(), it.to.clone()),
        });
        let predicates = (self.predicate_graph.after(plan.after)).map(|it| CountingAlias {
            id: it.id,
            names: AliasedNames::Predicates(it.from.clone(), it.to.clone()),
        });
        let subjects = subjects.filter(|it| plan.shows(&it.names)).take(plan.limit);
        let predicates = predicates.filter(|it| plan.shows(&it.names));
        let mut page = Vec::from_iter(subjects.chain(predicates.take(plan.limit)));
        page.sort_by_key(|it| it.id);
        page.truncate(plan.limit);
        page
    }
}

impl AliasCache {
    /// Returns the aliases in force at `as_of` if they are cached. Never waits for the disk.
    pub fn cached(
        &self,
        reader: &StoreReader,
        standing: &Arc<AuthorStanding>,
        as_of: Stamp,
    ) -> Option<Arc<AliasSet>> {
        let mut kept = lock(&self.kept);
        if (kept.empty_at).is_some_and(|mark| reader.is_global_unchanged(mark)) {
            return Some(Arc::default());
        }
        let holds = |it: &KeptAliasSet| {
            it.spans(as_of) && reader.is_global_unchanged(it.mark) && it.suits(standing)
        };
        let place = kept.sets.iter().position(holds)?;
        kept.sets.get_mut(..=place)?.rotate_right(1);
        let used = kept.sets.first_mut()?;
        // The next query then compares only the addresses of the standings.
        used.standing = Arc::clone(standing);
        Some(Arc::clone(&used.set))
    }

    /// Returns the aliases in force at `as_of`. Unless they are cached, blocks while another caller
    /// is deriving a set.
    pub fn get(
        &self,
        reader: &StoreReader,
        standing: Arc<AuthorStanding>,
        as_of: Stamp,
    ) -> Result<Arc<AliasSet>, ReadError> {
        let mark = reader.global_mark();
        if checked(reader.has_none(ReferenceKind::Alias))?
            && !has_predicate_aliases(reader, &standing)?
        {
            self.in_force.store(0, Ordering::Relaxed);
            let empty = KeptAliases {
                sets: Vec::new(),
                empty_at: Some(mark),
            };
            // The former sets are dropped after the lock is released.
            let _former = std::mem::replace(&mut *lock(&self.kept), empty);
            return Ok(Arc::default());
        }
        if let Some(set) = self.cached(reader, &standing, as_of) {
            return Ok(set);
        }
        let _turn = lock(&self.deriving);
        if let Some(set) = self.cached(reader, &standing, as_of) {
            return Ok(set);
        }
        // These clones also ensure that no large set is freed while `kept` is locked.
        let known = lock(&self.kept).sets.clone();
        let derived = derive(reader, &known, standing, as_of).inspect_err(|error| {
            if *error == too_many() && as_of >= reader.last_stamp() {
                self.in_force.store(ALIASES_MAX, Ordering::Relaxed);
            }
        })?;
        let set = Arc::clone(&derived.set);
        if derived.spans(Stamp::MAX) {
            self.in_force.store(set.len(), Ordering::Relaxed);
        }
        lock(&self.kept).keep(reader, derived, as_of);
        Ok(set)
    }

    /// Returns the names of each aliased predicate at `as_of`. Loads no set if there is none.
    pub fn predicates(
        &self,
        reader: &StoreReader,
        standing: &AuthorStanding,
        as_of: Stamp,
    ) -> Result<SharedMap<Predicate, Arc<[Predicate]>>, ReadError> {
        if !has_predicate_aliases(reader, standing)? {
            return Ok(SharedMap::default());
        }
        let set = self.get(reader, Arc::new(standing.clone()), as_of)?;
        Ok(set.predicates.clone())
    }

    /// The number of aliases in force when a query last followed them, for metrics.
    pub fn in_force(&self) -> Arc<AtomicUsize> {
        Arc::clone(&self.in_force)
    }
}

impl KeptAliases {
    /// Adds the set for `as_of`. Drops its former version, and sets that cannot be updated.
    fn keep(&mut self, reader: &StoreReader, new: KeptAliasSet, as_of: Stamp) {
        self.empty_at = None;
        self.sets.retain(|it| {
            let is_replaced = it.spans(as_of) && it.suits(&new.standing);
            !is_replaced && reader.global_changes(it.mark).is_some()
        });
        self.sets.insert(0, new);
        // Reads of the past never evict the present set.
        if self.sets.iter().position(|it| it.spans(Stamp::MAX)) == Some(SETS_KEPT_MAX) {
            self.sets.remove(SETS_KEPT_MAX - 1);
        }
        self.sets.truncate(SETS_KEPT_MAX);
    }
}

fn has_predicate_aliases(
    reader: &StoreReader,
    standing: &AuthorStanding,
) -> Result<bool, ReadError> {
    let relation = ReferenceKind::Opaque;
    checked(reader.may_be_referred_to(PREDICATE_ALIASES, relation, &standing.curators))
}

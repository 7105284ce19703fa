//! The view that one read has of the database: its time, the rulings, identities and aliases, and
//! how fresh this node's knowledge of them is.
//!
//! A view can only be opened on a node that may answer, so no read has to check that. It is meant
//! for one request or one step: whatever lasts longer opens a new view for each step.

use crate::read::gather::ClaimGatherer;
use crate::read::gather::owners::older;
use crate::replica::stable_time::CUTOFF_BACK_MS;
use ::cluster::control::ControlState;
use api::database::{AnswerPage, Consistency, ReadError};
use api_types::access::SubjectScope;
use model::lens::AuthorStanding;
use model::record::Subject;
use model::{Home, Stamp};
use resolve::curation::aliases::FollowedAliases;
use resolve::curation::aliases::set::AliasSet;
use resolve::error::to_client_error;
use resolve::scan::ReadCaches;
use std::borrow::Cow;
use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;
use storage::reference::ReferenceKind;
use storage::store::StoreReader;

/// The time, rulings and freshness on which all parts of one read agree.
#[derive(Clone, Debug)]
pub(crate) struct ReadView {
    /// Fetches records from their owners, as fresh as the request demands.
    pub(crate) gatherer: Arc<ClaimGatherer>,
    /// The time at which the view was opened.
    now: Stamp,
    /// The stable time of the global partition and the rulings. It was read before them, so it
    /// covers no alias or ruling that the view lacks.
    pub(crate) global_stable_at: Option<Stamp>,
    /// How long ago this node last had all global records; `None` if that is unknown.
    pub(crate) global_age_ms: Option<u64>,
    pub(crate) control: Arc<ControlState>,
    /// Whether every member has supplied its global records to this view.
    has_heard_all: bool,
}

impl ReadView {
    /// Opens the view of a client's request, once this node has the writes that it must see.
    pub(crate) async fn open(gatherer: &Arc<ClaimGatherer>) -> Result<Self, ReadError> {
        gatherer.prepare_to_read().await?;
        Self::at_present(gatherer).await
    }

    /// Opens a view for the next step of a request, and moves an idle node's time to the present.
    pub(crate) async fn at_present(gatherer: &Arc<ClaimGatherer>) -> Result<Self, ReadError> {
        let node = &gatherer.node;
        // In a cluster no time is final before it is stable, so a read need not wait for the disk.
        if node.store.renew_read_time() && node.is_alone() {
            Box::pin(node.store.read_time_renewed()).await;
        }
        Self::as_is(gatherer)
    }

    /// Opens a view of what the node knows, without waiting or writing anything.
    pub(crate) fn as_is(gatherer: &Arc<ClaimGatherer>) -> Result<Self, ReadError> {
        let ClaimGatherer { node, replica, .. } = &**gatherer;
        replica.must_answer()?;
        let global_stable_at = replica.global_stable_at();
        Ok(Self {
            gatherer: Arc::clone(gatherer),
            now: gatherer.now(),
            global_stable_at,
            global_age_ms: replica.global_age_ms(),
            control: node.control_state(),
            has_heard_all: node.is_alone(),
        })
    }

    /// Returns this view or, if `consistency` demands more, one that has all global records.
    pub(crate) async fn with(&self, consistency: Consistency) -> Result<Cow<'_, Self>, ReadError> {
        if consistency == Consistency::One || self.has_heard_all {
            return Ok(Cow::Borrowed(self));
        }
        Box::pin(self.gatherer.catch_up_with_all()).await?;
        let view = Self::as_is(&self.gatherer)?;
        // The stamps of the fetched records may be ahead of this node's clock.
        let fetched_until = self.gatherer.node.store.last_stamp().min(self.latest());
        Ok(Cow::Owned(Self {
            now: view.now.max(fetched_until),
            global_age_ms: Some(0),
            has_heard_all: true,
            ..view
        }))
    }

    /// The present: the time of a read that names none, unless it finds later records.
    pub(crate) fn now(&self) -> Stamp {
        self.gatherer.not_before_own_writes(self.now)
    }

    /// The time of a read that has found records with these stamps.
    pub(crate) fn time_covering(&self, found: impl IntoIterator<Item = Stamp>) -> Stamp {
        found.into_iter().fold(self.now(), Stamp::max)
    }

    /// The highest stamp that an acknowledged write can have. In a cluster, other nodes' clocks may
    /// be ahead of this one.
    pub(crate) fn latest(&self) -> Stamp {
        match self.gatherer.node.is_alone() {
            true => self.gatherer.now(),
            false => self.gatherer.node.ahead_of(self.now),
        }
    }

    /// Chooses the time of a read in several parts, such as a table, unless one is `wanted`. Unlike
    /// a query, such a read cannot derive its time from the claims that it finds.
    pub(crate) async fn scan_time(
        &self,
        consistency: Consistency,
        wanted: Option<Stamp>,
    ) -> Result<Stamp, ReadError> {
        let node = &self.gatherer.node;
        let present = match consistency {
            Consistency::All => Stamp::MAX,
            Consistency::One => {
                if self.gatherer.is_current() {
                    // An owner gives a late record a new stamp, which the time must cover.
                    Box::pin(self.gatherer.catch_up_everywhere()).await?;
                }
                self.time_covering([node.stamp_now(), node.store.last_stamp()])
            }
        };
        let latest = self.with(consistency).await?.latest();
        Ok(wanted.unwrap_or(present).min(latest))
    }

    /// A clock for deadlines, which has nothing to do with the time of the read.
    pub(crate) fn monotonic(&self) -> Duration {
        self.gatherer.node.clock.monotonic()
    }

    /// The operators' rulings at `as_of`, without the identities of keys.
    pub(crate) fn rulings(&self, as_of: Stamp) -> Arc<AuthorStanding> {
        self.gatherer.node.standing_in(&self.control, as_of)
    }

    /// The operators' rulings at `as_of`, with the identities that links make.
    pub(crate) async fn standing(&self, as_of: Stamp) -> Result<Arc<AuthorStanding>, ReadError> {
        let ruled = self.rulings(as_of);
        if self.has_none(ReferenceKind::Opaque) {
            return Ok(ruled);
        }
        let read = self.read_store(move |reader, caches| {
            let linked = caches.identities.linked(reader, &ruled, as_of);
            Ok(linked
                .map_err(|error| to_client_error(&error))?
                .unwrap_or(ruled))
        });
        read.await
    }

    /// Returns the aliases in force at `as_of`, for a read restricted to `within`.
    pub(crate) async fn aliases_within(
        &self,
        within: &SubjectScope,
        as_of: Stamp,
    ) -> Result<FollowedAliases, ReadError> {
        Ok(FollowedAliases {
            set: self.alias_set(self.rulings(as_of), as_of).await?,
            within: within.clone(),
            below: None,
        })
    }

    /// Returns the aliases between subjects under `prefix`, stated by curators of that whole
    /// prefix.
    pub(crate) async fn aliases_below(
        &self,
        prefix: Option<&Subject>,
        as_of: Stamp,
    ) -> Result<FollowedAliases, ReadError> {
        let whole = Vec::from_iter(prefix.map(Subject::as_str));
        let mut standing = self.rulings(as_of).on(&whole).into_owned();
        standing.prefix_curators.clear();
        Ok(FollowedAliases {
            set: self.alias_set(Arc::new(standing), as_of).await?,
            within: SubjectScope::Every,
            below: prefix.cloned(),
        })
    }

    async fn alias_set(
        &self,
        standing: Arc<AuthorStanding>,
        as_of: Stamp,
    ) -> Result<Arc<AliasSet>, ReadError> {
        let ClaimGatherer { node, caches, .. } = &*self.gatherer;
        if let Some(set) = caches.aliases.cached(node.store.reader(), &standing, as_of) {
            return Ok(set);
        }
        if self.has_none(ReferenceKind::Alias) && self.has_none(ReferenceKind::Opaque) {
            return Ok(Arc::default());
        }
        let read =
            move |reader: &_, caches: &ReadCaches| caches.aliases.get(reader, standing, as_of);
        self.read_store(read).await
    }

    fn has_none(&self, relation: ReferenceKind) -> bool {
        let reader = self.gatherer.node.store.reader();
        matches!(reader.has_none(relation), Ok(true))
    }

    /// Runs `work` against the local store on a blocking thread.
    pub(crate) async fn read_store<T: Send + 'static>(
        &self,
        work: impl FnOnce(&StoreReader, &ReadCaches) -> Result<T, ReadError> + Send + 'static,
    ) -> Result<T, ReadError> {
        self.gatherer.read_store(work).await
    }

    /// Builds a page of query results at `as_of` that contains no answers.
    pub(crate) fn empty_page(&self, as_of: Stamp) -> AnswerPage {
        AnswerPage {
            answers: Vec::new(),
            next: None,
            next_period: None,
            as_of,
            lenses: self.rulings(as_of).lenses,
            placement_epoch: self.gatherer.node.epoch().0,
            copies_consulted: 0,
            freshness_ms: None,
            stable_at: None,
            damaged: Vec::new(),
            may_be_incomplete: false,
            is_stale: self.gatherer.may_be_stale(),
            abridged: Vec::new(),
            names: Vec::new(),
            too_many_names: BTreeSet::new(),
            relayed: None,
        }
    }

    /// Whether the partitions that were read may lack records: lost ones, or the client's own.
    pub(crate) fn may_be_incomplete(&self, was_read: impl Fn(Home) -> bool) -> bool {
        self.gatherer.node.may_lack_records(was_read) || self.gatherer.may_miss_writes()
    }

    /// Marks a page as stale if this zone is cut off. Its owners then stay in sync with each other,
    /// yet miss the same writes.
    pub(crate) fn mark_if_cut_off(&self, page: &mut AnswerPage) {
        let node = &self.gatherer.node;
        if let Some(silence) = node.zone_silence() {
            let age_ms = (node.has_reached_other_zone()).then_some(silence.0 + CUTOFF_BACK_MS);
            page.freshness_ms = older(page.freshness_ms, age_ms);
            page.is_stale = true;
        }
    }
}

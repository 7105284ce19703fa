//! Resolves a range of table rows from this node's store.
//!
//! One core lists the range from the index, and the subjects are then dealt out to all cores. These
//! first read the columns that conditions use, and the rest only for subjects that may match.

use super::budget::{SUBJECT_BYTES_MAX, memory_per_core, too_large};
use super::rare_values::narrowed_stretch;
use super::rows::{RowMaker, StretchError};
use super::stretch::{TableStretch, TableTask};
use crate::read::gather::by_name::under_one_name;
use crate::read::gather::owners::older;
use crate::read::gather::tenure::HomeTenure;
use crate::read::view::ReadView;
use api::database::{QueryPlan, ReadError, TableProduct};
use api_types::access::SubjectScope;
use futures_util::future::try_join_all;
use model::record::Subject;
use model::{Question, Stamp};
use proto::limits::ANSWER_BYTES_MAX;
use proto::{
    HomeSet, NamedQuestions, RowsReply, RowsRequest, ScanRequest, ScanSelector, ValidMoments,
};
use resolve::curation::aliases::FollowedAliases;
use resolve::error::to_client_error;
use resolve::plan::{behind, joinable_votes, request};
use resolve::scan::companions::CompanionFinder;
use resolve::scan::recent::RecentCheck;
use resolve::scan::sweep::ClaimSweep;
use resolve::scan::{SCAN_BYTES_MAX, ScannedQuestion};
use std::collections::BTreeSet;
use std::sync::Arc;
use storage::store::{ListedQuestion, ListingTerms};

/// A batch of rows ends with the subject that takes it over this size, so that it fits in a
/// message.
const STRETCH_BYTES_FULL: usize = ANSWER_BYTES_MAX * 3 / 4;
/// Maximum number of questions in one batch of rows.
const QUESTIONS_MAX: usize = 500_000;
/// Each core gets about this many runs of consecutive subjects. The claims of a run mostly lie
/// together in the log. If one core's rows fill up early, the others have not gone much further.
const RUNS_PER_CORE: usize = 8;

/// Serves another node's request for a range of table rows.
pub(crate) async fn rows_for_another(
    view: &ReadView,
    mut request: RowsRequest,
) -> Result<RowsReply, ReadError> {
    let declined = |what: &str| ReadError::NotReady {
        what: what.to_owned(),
    };
    let replica = &view.gatherer.replica;
    let tenure = HomeTenure::begin(&view.gatherer.node, request.homes);
    let age_ms = older(replica.cutoff_age_ms(&request.homes), view.global_age_ms);
    let cutoff_age_ms = age_ms.ok_or_else(|| declined("this node is not in sync"))?;
    let stable_at = replica.stable_at(&request.homes).min(view.global_stable_at);
    let plan = api::relayed_table(std::mem::take(&mut request.query));
    let mut plan = plan.ok_or_else(|| declined("this release cannot parse the table query"))?;
    plan.terms.selection.within = SubjectScope::of(&request.readable);
    let task = Arc::new(TableTask::new(view, plan, request.as_of).await?);
    if task.aliases.set.digest != request.aliases {
        return Err(declined("this node has a different set of aliases"));
    }
    let stretch = own_stretch(view, &task, &request).await?;
    tenure.confirm()?;
    let is_whole = stretch.next_row.is_none();
    let stretch = serde_json::to_vec(&stretch).or(Err(ReadError::Fault))?;
    if !is_whole || stretch.len() > ANSWER_BYTES_MAX {
        return Err(declined("the rows do not fit in one message"));
    }
    Ok(RowsReply {
        stretch,
        cutoff_age_ms,
        stable_at,
    })
}

/// Resolves the next rows in the requested local partitions, skipping subjects with aliases.
pub(super) async fn own_stretch(
    view: &ReadView,
    task: &Arc<TableTask>,
    request: &RowsRequest,
) -> Result<TableStretch, ReadError> {
    match Box::pin(narrowed_stretch(view, task, request)).await? {
        Some(stretch) => Ok(stretch),
        None => stretch_of(view, task, request, None).await,
    }
}

/// Like [`own_stretch`], but reads only the given subjects, or all for `None`.
pub(super) async fn stretch_of(
    view: &ReadView,
    task: &Arc<TableTask>,
    request: &RowsRequest,
    subjects: Option<&BTreeSet<Subject>>,
) -> Result<TableStretch, ReadError> {
    let range = Arc::new(SubjectRange {
        prefix: request.prefix.clone(),
        after: request.after.clone(),
        subjects: subjects.cloned(),
        homes: request.homes,
        claims: request.claims as usize,
    });
    let mut task = Arc::clone(task);
    loop {
        match resolve_range(view, &task, &range).await {
            Ok(stretch) => return Ok(stretch),
            Err(StretchError::Lacks(part)) => task = Arc::new(task.reading(part)),
            Err(StretchError::Read(error)) => return Err(error),
        }
    }
}

async fn resolve_range(
    view: &ReadView,
    task: &Arc<TableTask>,
    range: &Arc<SubjectRange>,
) -> Result<TableStretch, StretchError> {
    let claims = range.claims;
    let listing = on_a_core(view, task, range, move |task, sweep| {
        SubjectListing::of(task, sweep, claims)
    });
    let shares = (listing.await?).deal(view.gatherer.scan_cores().for_one_scan());
    let count = shares.len();
    let resolve = |share: SubjectListing| {
        on_a_core(view, task, range, move |task, sweep| {
            share.resolve(task, sweep, count)
        })
    };
    let parts = try_join_all(Vec::from_iter(shares.into_iter().map(resolve)));
    Ok(TableStretch::merged(parts.await?))
}

/// Waits for a free core, and runs `work` there with a sweep over the range.
async fn on_a_core<T: Send + 'static>(
    view: &ReadView,
    task: &Arc<TableTask>,
    range: &Arc<SubjectRange>,
    work: impl FnOnce(&TableTask, ClaimSweep<'_>) -> Result<T, StretchError> + Send + 'static,
) -> Result<T, StretchError> {
    let turn = view.gatherer.scan_cores().turn().await;
    let task = Arc::clone(task);
    let range = Arc::clone(range);
    let done = view.read_store(move |reader, caches| {
        let _turn = turn; // held until the work is done, even if the caller cancels
        let standing = (caches.identities).standing(reader, &task.standing, task.as_of);
        let sweep = ClaimSweep {
            reader,
            caches,
            request: &range.scan_request(&task),
            standing: &*standing.map_err(|error| to_client_error(&error))?,
        };
        Ok(work(&task, sweep))
    });
    done.await?
}

/// The subjects and partitions whose rows are resolved, up to about `claims` claims.
struct SubjectRange {
    prefix: Option<Subject>,
    after: Option<Subject>,
    subjects: Option<BTreeSet<Subject>>,
    homes: HomeSet,
    claims: usize,
}

/// Questions listed from the index, grouped by subject.
type ListedSubjects = Vec<(Subject, Vec<ListedQuestion>)>;

/// The listed subjects of a range, or those that one core resolves.
struct SubjectListing {
    subjects: ListedSubjects,
    /// The last subject of the range, or `None` if no more follow.
    end: Option<String>,
}

impl SubjectRange {
    fn scan_request(&self, task: &TableTask) -> ScanRequest {
        let mut terms = task.scanned_terms();
        terms.selection.prefix.clone_from(&self.prefix);
        let mut request = ScanRequest {
            homes: self.homes,
            recent_statements: task.scanned_statements(),
            ..request(
                &terms,
                (task.as_of, task.as_of),
                self.after.as_ref().and_then(behind),
                1,
            )
        };
        if let Some(subjects) = self.subjects.clone() {
            request.selector = ScanSelector::Named(NamedQuestions {
                subjects,
                predicates: BTreeSet::new(),
            });
        }
        // A tally holds for one name, and for one time.
        if task.aliases.aliased_predicates().next().is_some() || task.earlier.is_some() {
            request.votes = joinable_votes(request.votes);
        }
        request
    }
}

impl SubjectListing {
    /// Lists the questions that the task reads, until about `claims` index entries are scanned.
    fn of(task: &TableTask, sweep: ClaimSweep<'_>, claims: usize) -> Result<Self, StretchError> {
        let ClaimSweep {
            reader, standing, ..
        } = sweep;
        let aliases = &task.aliases;
        let (authors, since) = match &task.plan.product {
            TableProduct::Rows => (None, None),
            TableProduct::Statements { authors, .. } => (authors.as_ref(), Some(Stamp::ZERO)),
            TableProduct::ChangeCounts { from, only_claimed } => {
                (None, only_claimed.then_some(*from))
            }
        };
        // A curator's claim may supersede those of an author.
        let curators = task.standing.all_curators().copied();
        let keys = authors.map(|all| all.iter().flat_map(|it| standing.identities.keys(*it)));
        let authors = keys.map(|keys| Vec::from_iter(curators.chain(keys)));
        let terms = ListingTerms {
            authors: authors.as_deref(),
            depth: sweep.depth(task.listed_statements()),
            ..sweep.terms(claims, QUESTIONS_MAX)
        };
        let listing = sweep
            .list(terms, &|subject| !aliases.is_aliased(subject))?
            .ok_or(ReadError::Fault)?;
        if let Some(last) = listing.questions.get(QUESTIONS_MAX - 1) {
            return Err(too_large(&last.question.subject, "too many claims").into());
        }
        let mut companions = TableCompanions::new(task, sweep);
        let mut subjects = ListedSubjects::new();
        for mut listed in listing.questions {
            if !task.reads(&listed.question.predicate) {
                continue;
            }
            if let Some(time) = since.filter(|time| !listed.lists_claim_after(*time))
                && aliases.predicates(&listed.question.predicate).len() == 1
                && !companions.has_any(&listed.question)?
            {
                match reader.if_skipped_claim_after(listed, time) {
                    Some(kept) => listed = kept,
                    None => continue,
                }
            }
            match subjects.last_mut() {
                Some((subject, questions)) if *subject == listed.question.subject => {
                    questions.push(listed)
                }
                Some(_) | None => subjects.push((listed.question.subject.clone(), vec![listed])),
            }
        }
        let end = listing.looked_to.map(|last| last.subject.to_string());
        Ok(Self { subjects, end })
    }

    /// Splits the subjects among at most this many cores.
    fn deal(self, cores: usize) -> Vec<Self> {
        let count = cores.min(self.subjects.len()).max(1);
        let run = self.subjects.len().div_ceil(count * RUNS_PER_CORE);
        let mut shares = Vec::from_iter((0..count).map(|_| Self {
            subjects: Vec::new(),
            end: self.end.clone(),
        }));
        for (number, listed) in self.subjects.into_iter().enumerate() {
            if let Some(share) = shares.get_mut(number / run % count) {
                share.subjects.push(listed);
            }
        }
        shares
    }

    /// Reads the claims and makes the rows, within the limits for one of this many `shares`.
    fn resolve(
        self,
        task: &TableTask,
        sweep: ClaimSweep<'_>,
        shares: usize,
    ) -> Result<TableStretch, StretchError> {
        let ClaimSweep { reader, caches, .. } = sweep;
        let Self { mut subjects, end } = self;
        let mut maker = RowMaker::new(task, reader, caches, memory_per_core(shares));
        maker.stretch.end = end;
        let mut companions = TableCompanions::new(task, sweep);
        let earlier = match &task.earlier {
            Some((from, ruled)) => Some((*from, caches.identities.standing(reader, ruled, *from)?)),
            None => None,
        };
        let mut checks = vec![sweep.recent_check().for_edition_of(compared_table(task))];
        checks.extend(earlier.iter().map(|(from, standing)| {
            RecentCheck::new(reader, caches, standing, *from, ValidMoments::Unknown)
        }));
        if !task.plan.conditions.is_empty() {
            subjects = candidates(subjects, task, &mut companions, &mut checks, &mut maker)?;
        }
        for read in read_subjects(subjects, sweep, &mut checks, &task.aliases)? {
            let (subject, mut found) = read?;
            companions.add_to(&mut found)?;
            maker.add(&subject, &found)?;
            if maker.is_full() || maker.bytes > STRETCH_BYTES_FULL / shares {
                maker.stretch.end = Some(subject.to_string());
                break;
            }
        }
        Ok(maker.stretch)
    }
}

/// The hash of the name of the table for whose next edition a task describes the cells, if any.
fn compared_table(task: &TableTask) -> Option<[u8; 32]> {
    match task.plan.product {
        TableProduct::Statements { table, .. } => table,
        TableProduct::Rows | TableProduct::ChangeCounts { .. } => None,
    }
}

/// Reads the questions that rules resolve together with a table's own, for each `as_of` that it
/// uses.
struct TableCompanions<'a> {
    plan: &'a QueryPlan,
    sweep: ClaimSweep<'a>,
    finders: Vec<CompanionFinder<'a>>,
}

impl<'a> TableCompanions<'a> {
    fn new(task: &'a TableTask, sweep: ClaimSweep<'a>) -> Self {
        Self {
            plan: &task.plan.terms,
            sweep,
            finders: task.companion_finders(sweep.reader, sweep.caches),
        }
    }

    fn has_any(&mut self, question: &Question) -> Result<bool, ReadError> {
        let later = self.finders.last_mut().map(|it| it.of(question));
        Ok(later.transpose()?.is_some_and(|all| !all.is_empty()))
    }

    fn add_to(&mut self, questions: &mut [ScannedQuestion]) -> Result<(), ReadError> {
        for finder in &mut self.finders {
            for found in &mut *questions {
                finder.read(self.plan, found, self.sweep)?;
            }
        }
        Ok(())
    }
}

/// Keeps the subjects that may have a matching row, reading only the columns used in conditions.
fn candidates(
    subjects: ListedSubjects,
    task: &TableTask,
    companions: &mut TableCompanions<'_>,
    checks: &mut [RecentCheck<'_>],
    maker: &mut RowMaker<'_>,
) -> Result<ListedSubjects, StretchError> {
    let aliases = &task.aliases;
    let named = task
        .plan
        .conditions
        .iter()
        .filter_map(|it| it.column.predicate());
    let named = Vec::from_iter(named.flat_map(|it| aliases.predicates(it)));
    let is_tested = |listed: &&ListedQuestion| named.contains(&&listed.question.predicate);
    let tested = subjects.iter().map(|(subject, questions)| {
        (
            subject.clone(),
            questions.iter().filter(is_tested).cloned().collect(),
        )
    });
    let mut kept = Vec::new();
    let tested = read_subjects(tested.collect(), companions.sweep, checks, aliases)?;
    for (read, listed) in tested.zip(subjects) {
        let (subject, mut found) = read?;
        companions.add_to(&mut found)?;
        if !maker.rules_out(&subject, &found)? {
            kept.push(listed);
        } else if maker.stretch.present.len() < task.names.values().flatten().count() {
            // Note the other columns, so that they are not reported absent if no row matches.
            let unread = listed
                .1
                .iter()
                .filter(|it| !is_tested(it))
                .filter_map(|it| task.names.get(aliases.preferred(&it.question.predicate)));
            maker
                .stretch
                .present
                .extend(unread.flatten().map(ToString::to_string));
        }
    }
    Ok(kept)
}

/// Reads the records on each subject's questions, merged under their preferred predicates. Recent
/// statements must pass all `checks`, of which there is one for each time that the task resolves.
fn read_subjects(
    subjects: ListedSubjects,
    sweep: ClaimSweep<'_>,
    checks: &mut [RecentCheck<'_>],
    aliases: &FollowedAliases,
) -> Result<impl Iterator<Item = ReadSubject>, StretchError> {
    let is_judged = sweep.may_be_judged()?;
    let mut all = Vec::new();
    let mut counts = Vec::with_capacity(subjects.len());
    for (subject, questions) in subjects {
        counts.push((subject, questions.len()));
        all.extend(questions);
    }
    let terms = sweep.terms(usize::MAX, QUESTIONS_MAX);
    let mut preloaded = (sweep.reader).read_listed(all, terms, move |question, recent| {
        checks.iter_mut().all(|it| it.completes(question, recent))
    });
    Ok(counts.into_iter().map(move |(subject, count)| {
        let mut found = Vec::with_capacity(count);
        let mut bytes = 0;
        for question in preloaded.by_ref().take(count) {
            let question = sweep.complete(question, is_judged, SCAN_BYTES_MAX)?;
            bytes += question.bytes();
            if bytes > SUBJECT_BYTES_MAX {
                return Err(too_large(&subject, "too many claims").into());
            }
            found.push(question);
        }
        if aliases.aliased_predicates().next().is_some() {
            found = under_one_name(&subject, found, aliases);
        }
        Ok((subject, found))
    }))
}

type ReadSubject = Result<(Subject, Vec<ScannedQuestion>), StretchError>;

#[test]
fn each_core_gets_runs_of_subjects_in_their_order() {
    let dealt = |subjects: u8, cores| {
        let subject = |it| Subject::new(char::from(b'a' + it).to_string()).unwrap();
        let listing = SubjectListing {
            subjects: Vec::from_iter((0..subjects).map(|it| (subject(it), Vec::new()))),
            end: None,
        };
        let shares = listing.deal(cores).into_iter().map(|it| it.subjects);
        Vec::from_iter(shares.map(|all| String::from_iter(all.iter().map(|it| it.0.as_str()))))
    };
    assert_eq!(dealt(0, 2), [""]);
    assert_eq!(dealt(2, 4), ["a", "b"]);
    assert_eq!(dealt(19, 2), ["abefijmnqr", "cdghklops"]);
}

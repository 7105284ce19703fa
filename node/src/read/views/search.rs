//! Searches a whole cluster as one index.
//!
//! Owners first report how many of their claims contain each word. The totals decide how the words
//! are matched and weighted, and each owner ranks its claims with those weights. A claim thus has
//! the same rank on any node, and the coordinator only merges.

use crate::read::gather::find::{find_everywhere, must_know};
use crate::read::view::ReadView;
use api::database::{CountPage, CountPlan, QueryPlan, ReadError, SearchPage, SearchPlan};
use model::lens::LensFeature;
use model::search::{ClaimSearch, FoundClaim, SearchStatistics, SubjectPart, WordMatching};
use model::{Home, Stamp};
use proto::limits::FOUND_MAX;
use proto::{FindReply, FindRequest, FindTask, HomeSet};
use resolve::curation::aliases::SubjectRows;
use search::search_words;
use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::num::NonZeroUsize;

/// Maximum number of subjects and prefixes per request to an owner. This many fit in a message even
/// at maximum length.
const REQUEST_SUBJECTS_MAX: usize = 1_024;

/// State shared by the rounds of requests in one search: weighting, then ranking or counting.
struct SearchRounds<'a> {
    view: &'a ReadView,
    /// The template for the next round's request; each round sets its own task and partitions.
    request: FindRequest,
    is_behind: bool,
}

/// Searches the cluster's claims, and returns one page of matching questions.
pub(crate) async fn search(view: &ReadView, plan: SearchPlan) -> Result<SearchPage, ReadError> {
    if plan
        .search
        .near
        .as_ref()
        .is_some_and(|it| it.model().is_some())
    {
        must_know(&view.gatherer, "model")?;
    }
    let as_of = plan.search.until.unwrap_or(Stamp::MAX);
    let limit = plan.limit.get().min(FOUND_MAX as usize - 1);
    let words = search_words(&plan.search.words);
    let default_lens = Some(view.rulings(as_of).lenses.default_lens);
    let mut rows = match &plan.aliases {
        Some(within) => {
            let aliases = view.aliases_within(within, as_of).await?;
            Some(aliases.rows(plan.search.subjects.clone()))
        }
        None => None,
    };
    // One extra hit shows whether another page follows.
    let mut rounds = SearchRounds::new(view, plan.search.clone(), limit + 1, plan.waits);
    rounds.request.weights = plan.weights;
    rounds.weigh().await?;
    let searches = match &mut rows {
        _ if is_hopeless(&plan.search) => Vec::new(),
        Some(rows) => under_all_names(&plan.search, rows),
        None => vec![plan.search.clone()],
    };
    let mut found = Vec::new();
    let mut lengths = BTreeSet::new();
    for search in searches {
        let replies = rounds.ask(search, FindTask::Rank).await?;
        lengths.extend(
            replies
                .iter()
                .flat_map(|reply| reply.vector_lengths.iter().copied()),
        );
        found.extend(replies.into_iter().flat_map(|reply| reply.found));
        found.sort_by_key(|found| Reverse(found.rank));
        found.truncate(limit + 1);
    }
    // Earlier releases do not report vector lengths, and a search by ids is part of a larger search
    // that has checked them.
    let knows_lengths = view.rulings(Stamp::MAX).has(LensFeature::VectorLengths)
        && !rounds.is_behind
        && plan.search.ids.is_empty();
    if let Some(asked) = plan.search.vector_length().filter(|_| knows_lengths)
        && !lengths.contains(&(asked as u64))
        && let Some(&stored) = lengths.last()
    {
        return Err(ReadError::VectorLength { asked, stored });
    }
    let has_more = found.len() > limit;
    found.truncate(limit);
    if let Some(rows) = &mut rows {
        found = once_each(found, &plan.search, rows);
    }
    let weights = rounds.request.weights;
    let weighed = words
        .into_iter()
        .zip(weights.iter().flat_map(|all| &all.words));
    let guessed = weighed.filter(|(_, weight)| weight.matching != WordMatching::Forms);
    Ok(SearchPage {
        found,
        has_more,
        as_of: rounds.request.search.until.unwrap_or(Stamp::ZERO),
        guessed_words: guessed.map(|(word, _)| word).collect(),
        weights,
        is_behind: rounds.is_behind,
        default_lens,
    })
}

/// Fails if vectors are stored in the query's scope, but none has the length of the query's vector.
pub(crate) async fn must_have_length(view: &ReadView, query: &QueryPlan) -> Result<(), ReadError> {
    let selection = &query.selection;
    let Some(subjects) = selection.readable() else {
        return Ok(());
    };
    let plan = SearchPlan {
        amounts: None,
        search: ClaimSearch {
            near: selection.near.clone(),
            subjects,
            until: query.as_of,
            ..ClaimSearch::default()
        },
        limit: NonZeroUsize::MIN,
        weights: None,
        waits: true,
        aliases: None,
    };
    match search(view, plan).await {
        Err(refusal @ ReadError::VectorLength { .. }) => Err(refusal),
        Ok(_) | Err(_) => Ok(()), // the query has its answer without the index
    }
}

/// Counts the matching claims, grouped by the plan's field.
pub(crate) async fn count_claims(view: &ReadView, plan: CountPlan) -> Result<CountPage, ReadError> {
    if is_hopeless(&plan.search) {
        return Ok(CountPage::default());
    }
    let limit = plan.limit.get();
    let mut rounds = SearchRounds::new(view, plan.search.clone(), limit, plan.waits);
    rounds.weigh().await?;
    let mut all: BTreeMap<String, u64> = BTreeMap::new();
    // Each owner returns its first `limit` groups, so the first `limit` overall have full counts.
    for reply in rounds
        .ask(plan.search, FindTask::Count(plan.field, plan.after))
        .await?
    {
        for (name, claims) in reply.counts {
            *all.entry(name).or_default() += claims;
        }
    }
    Ok(CountPage {
        names: all.into_iter().take(limit).collect(),
        is_behind: rounds.is_behind,
    })
}

/// Whether a search cannot match because its text, such as `?`, contains no searchable word.
fn is_hopeless(search: &ClaimSearch) -> bool {
    search.has_words() && search.near.is_none() && search_words(&search.words).is_empty()
}

impl<'a> SearchRounds<'a> {
    fn new(view: &'a ReadView, search: ClaimSearch, limit: usize, waits: bool) -> Self {
        let fresh_since_ms = search.until.map_or(u64::MAX, Stamp::ms);
        let request = FindRequest {
            search,
            homes: HomeSet::all(),
            limit: u32::try_from(limit).unwrap_or(u32::MAX).min(FOUND_MAX),
            task: FindTask::Rank,
            weights: None,
            fresh_since_ms: if waits || view.gatherer.has_recent_writes() {
                fresh_since_ms
            } else {
                0
            },
        };
        Self {
            view,
            request,
            is_behind: false,
        }
    }

    /// Computes the search words' weights from cluster-wide statistics, unless they are already
    /// known.
    async fn weigh(&mut self) -> Result<(), ReadError> {
        let search = self.request.search.clone();
        if self.request.weights.is_some() || search_words(&search.words).is_empty() {
            return Ok(());
        }
        let mut statistics = SearchStatistics::default();
        for reply in self.ask(search, FindTask::Weigh).await? {
            statistics.add(reply.statistics);
        }
        self.request.weights = Some(search::weights(&self.request.search, &statistics));
        Ok(())
    }

    /// Sends one round of requests to the owners. The first round pins `as_of` for the later ones.
    async fn ask(
        &mut self,
        search: ClaimSearch,
        task: FindTask,
    ) -> Result<Vec<FindReply>, ReadError> {
        let until = self.request.search.until;
        let request = FindRequest {
            homes: homes_of(&search)
                .filter(|_| task != FindTask::Weigh)
                .unwrap_or(HomeSet::all()),
            search: ClaimSearch { until, ..search },
            task,
            ..self.request.clone()
        };
        let replies = find_everywhere(&self.view.gatherer, request).await?;
        self.is_behind |= replies.iter().any(|reply| reply.is_behind);
        if until.is_none() {
            let latest = (self.view).time_covering(replies.iter().filter_map(|it| it.latest));
            self.request.search.until = Some(latest);
            self.request.fresh_since_ms = self.request.fresh_since_ms.min(latest.ms());
        }
        Ok(replies)
    }
}

/// Returns the partitions of a search's subjects, or `None` if it covers a prefix or all subjects.
fn homes_of(search: &ClaimSearch) -> Option<HomeSet> {
    let home = |part: &SubjectPart| match part {
        SubjectPart::One(subject) => Some(Home::of(subject)),
        SubjectPart::Beginning(_) => None,
    };
    (!search.subjects.is_empty()).then(|| search.subjects.iter().map(home).collect())?
}

/// Expands a search into several that together cover all aliases of its subjects and predicate.
fn under_all_names(search: &ClaimSearch, rows: &mut SubjectRows) -> Vec<ClaimSearch> {
    let mut outside = BTreeSet::new();
    for part in &search.subjects {
        for subject in rows
            .aliases
            .aliased_subjects(Some(part), None, None, usize::MAX)
        {
            let names = rows.of(&subject);
            outside.extend(names.iter().filter(|name| !rows.lists(name)).cloned());
        }
    }
    let mut parts = search.subjects.clone();
    parts.extend(outside.into_iter().map(SubjectPart::One));
    let mut chunks: Vec<_> = parts.chunks(REQUEST_SUBJECTS_MAX).collect();
    if chunks.is_empty() {
        chunks.push(&[]);
    }
    let predicates = match &search.predicate {
        Some(only) => rows.aliases.predicates(only).iter().map(Some).collect(),
        None => vec![None],
    };
    let mut searches = Vec::new();
    for subjects in chunks {
        searches.extend(predicates.iter().map(|predicate| ClaimSearch {
            subjects: subjects.to_vec(),
            predicate: predicate.cloned(),
            ..search.clone()
        }));
    }
    searches
}

/// Keeps the best hit on each question, renamed to the name that lists display.
fn once_each(
    best_first: Vec<FoundClaim>,
    search: &ClaimSearch,
    rows: &mut SubjectRows,
) -> Vec<FoundClaim> {
    let mut known = BTreeSet::new();
    let renamed = |found: FoundClaim| {
        let question = rows.shown(&found.question, search.predicate.as_ref())?;
        (known.insert(question.clone())).then_some(FoundClaim { question, ..found })
    };
    best_first.into_iter().filter_map(renamed).collect()
}

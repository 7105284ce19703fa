//! Gathers the questions of one page under all their names, and determines the page's `as_of`.

pub(crate) mod companions;

use crate::read::gather::aliased_list::{AliasedList, gather_again, gather_list};
use crate::read::gather::by_name::{NamedThing, ThingRequest, gather_by};
use crate::read::gather::owners::{GatheredAnswers, older};
use crate::read::page::companions::with_companions;
use crate::read::view::ReadView;
use api::database::{AnswerPage, ConflictFilter, Consistency, QueryPlan, ReadError, ValidAt};
use model::identities::Identities;
use model::lens::AuthorStanding;
use model::record::{Subject, Validity};
use model::search::SubjectPart;
use model::{Question, Stamp};
use proto::VoteForm;
use resolve::curation::aliases::FollowedAliases;
use resolve::curation::rules::may_have_rules;
use resolve::past::needs_the_past;
use resolve::plan::{WantedClaims, may_pass_only_old_claims, recent_statements, request};
use resolve::scan::ScannedQuestion;
use resolve::scan::selection::{is_answered, is_selected};
use std::collections::BTreeSet;
use std::sync::Arc;

/// Maximum number of consecutive scans for one page.
const ROUNDS_MAX: usize = 64;
/// Maximum number of scans per page when looking for disputes, where a scan may read many claims
/// and return none.
const SIFTING_ROUNDS_MAX: usize = 2;
/// Size limit for the claims on a page. The question that exceeds it is the page's last.
const PAGE_BYTES_MAX: u64 = 4 << 20;

/// Number of questions sampled to estimate the periods per question.
const SAMPLE_QUESTIONS: usize = 16;

/// The records on some questions, with what is needed to resolve them.
#[derive(Debug)]
pub(crate) struct GatheredPage {
    /// The page's metadata; its answers are still empty.
    pub(crate) page: AnswerPage,
    pub(crate) found: Vec<ScannedQuestion>,
    pub(crate) aliases: FollowedAliases,
    pub(crate) standing: Arc<AuthorStanding>,
}

/// Like [`gather_page`], but gathers again with all replaced claims if an answer needs some that no
/// owner could know to send. In that case it sets `reads_past` in the plan.
pub(crate) async fn gather_for_answers(
    view: &ReadView,
    plan: &mut QueryPlan,
    wanted: WantedClaims,
) -> Result<GatheredPage, ReadError> {
    let gathered = gather_page(view, plan, wanted).await?;
    let statements = recent_statements(plan);
    if !(gathered.found.iter()).any(|it| it.may_be_cut(statements)) {
        return Ok(gathered);
    }
    let standing = Box::pin(view.standing(gathered.page.as_of)).await?;
    let lacks_claims = |found: &ScannedQuestion| {
        may_pass_only_old_claims(&plan.filter) && !is_answered(plan, found, &standing.identities)
            || needs_the_past(found, &standing.on(&[found.question.subject.as_str()]))
    };
    if !gathered.found.iter().any(lacks_claims) {
        return Ok(gathered);
    }
    drop(gathered);
    plan.reads_past = true;
    Box::pin(gather_page(view, plan, wanted)).await
}

/// Gathers the records on the next questions of a plan, from whichever nodes hold them.
pub(crate) async fn gather_page(
    view: &ReadView,
    plan: &QueryPlan,
    wanted: WantedClaims,
) -> Result<GatheredPage, ReadError> {
    let view = &*view.with(plan.consistency).await?;
    let latest = view.latest();
    let as_of = plan.as_of.map_or(latest, |as_of| as_of.min(latest));
    // A similarity search is never final: newer claims may displace the earlier nearest ones.
    let is_fixed = plan.selection.near.is_none() || plan.selection.subject.is_some();
    let stable_at = view.global_stable_at.filter(|_| is_fixed);
    let selection = &plan.selection;
    let aliases = match selection.follow_aliases {
        true => view.aliases_within(&selection.within, as_of).await?,
        false => FollowedAliases::none(&selection.within),
    };
    let (names, gathered) =
        gather_questions(view, plan, &aliases, (view.now(), as_of), wanted).await?;
    let found = gathered.united.found;
    let mut page = AnswerPage {
        copies_consulted: gathered.copies,
        freshness_ms: older(gathered.freshness_ms, view.global_age_ms),
        stable_at: stable_at.min(gathered.stable_at),
        next: gathered.united.looked_to,
        names,
        too_many_names: (found.iter())
            .flat_map(|found| aliases.unfollowed(&found.question))
            .collect(),
        ..view.empty_page(as_of)
    };
    if plan.as_of.is_none() {
        let seen = found.iter().flat_map(|found| &found.claims);
        let seen = seen.map(|held| held.record.stamp());
        page.as_of = view.time_covering(seen.chain([aliases.changed_at()]));
    }
    let standing = view.rulings(page.as_of);
    page.lenses = standing.lenses;
    let gathered = GatheredPage {
        page,
        found,
        aliases,
        standing,
    };
    match may_have_rules(&gathered.standing) {
        true => Box::pin(with_companions(view, gathered, plan, Arc::default())).await,
        false => Ok(gathered),
    }
}

/// Gathers the questions of one page. Also returns the subject's names, if aliases were considered.
pub(super) async fn gather_questions(
    view: &ReadView,
    plan: &QueryPlan,
    aliases: &FollowedAliases,
    times: (Stamp, Stamp),
    wanted: WantedClaims,
) -> Result<(Vec<Subject>, GatheredAnswers), ReadError> {
    let selection = &plan.selection;
    let predicate = selection.predicate.as_ref();
    let subject = (selection.subject.as_ref()).filter(|_| selection.part_of.is_none());
    let mut names = subject.map_or_else(Vec::new, |subject| aliases.subjects(subject));
    let joined = subject.filter(|subject| {
        names.len() > 1 || aliases.concern(Some(&SubjectPart::One((*subject).clone())), predicate)
    });
    let mut list = AliasedList::of(selection, aliases);
    // A ranked query needs each owner's nearest questions, not its first ones.
    let is_ranked = selection.is_ranked();
    // Only an owner that has all claims on a question can tell that they agree.
    let only_differing = selection
        .conflicts
        .is_some_and(ConflictFilter::needs_a_difference)
        && plan.consistency == Consistency::One
        && selection.subject.is_none()
        && list.is_none()
        && !is_ranked;
    let scan = |after, limit| {
        let mut scan = request(plan, times, after, limit);
        scan.only_differing = only_differing;
        if let WantedClaims::Recent(statements) = wanted {
            scan.recent_statements = statements;
        }
        scan.abridge = wanted != WantedClaims::All;
        scan.is_large = wanted == WantedClaims::ThatCountAlone;
        if !scan.abridge && scan.votes == VoteForm::Counted {
            scan.votes = VoteForm::Whole;
        }
        scan
    };
    let identities = match plan.filter.agent.or(plan.filter.without) {
        Some(_) => Box::pin(view.standing(times.1)).await?.identities.clone(),
        None => Identities::default(),
    };
    let may_be_answered = |found: &ScannedQuestion| {
        is_answered(plan, found, &identities)
            || may_pass_only_old_claims(&plan.filter)
                && found.may_be_cut(recent_statements(plan))
                && is_selected(selection, &found.question)
    };
    let mut all = GatheredAnswers::nothing();
    let mut after = plan.after.clone();
    let mut found = Vec::new();
    for _ in 0..if only_differing {
        SIFTING_ROUNDS_MAX
    } else {
        ROUNDS_MAX
    } {
        let scan = scan(after.take(), questions_left(plan, &found));
        let gathered = match (list.as_mut().filter(|_| !is_ranked), joined) {
            (Some(list), _) => Box::pin(gather_list(&view.gatherer, list, plan, scan)).await?,
            (None, Some(shown)) => {
                let thing = NamedThing {
                    shown: shown.clone(),
                    unread: names.clone(),
                    read: Vec::new(),
                };
                Box::pin(gather_by(
                    &view.gatherer,
                    thing,
                    ThingRequest::of(plan, aliases, &scan),
                ))
                .await?
            }
            (None, None) => {
                view.gatherer
                    .gather(plan.consistency, &selection.subject, scan)
                    .await?
            }
        };
        let united = all.count_in(gathered);
        found.extend(united.found.into_iter().filter(may_be_answered));
        after = united.looked_to;
        let is_full = !is_ranked
            && ((names.len() <= 1 && end_page(&mut found, &mut after))
                || questions_left(plan, &found) == 0);
        if after.is_none() || is_full || list.as_ref().is_some_and(AliasedList::is_spent) {
            break;
        }
    }
    if let Some(list) = list.as_mut().filter(|_| is_ranked) {
        let scan = scan(None, 1);
        let wanted = ThingRequest::of(plan, aliases, &scan);
        let gathered = Box::pin(gather_again(&view.gatherer, list, found, wanted)).await?;
        found = all.count_in(gathered).found;
    }
    if names.len() == 1 && !selection.follow_aliases {
        names.clear();
    }
    all.united.found = found;
    all.united.looked_to = after;
    Ok((names, all))
}

/// How many more questions are likely to fill the page.
fn questions_left(plan: &QueryPlan, found: &[ScannedQuestion]) -> usize {
    let limit = plan.limit.get();
    if plan.selection.is_ranked() {
        return limit;
    }
    if plan.valid_at != ValidAt::Each {
        return limit.saturating_sub(found.len());
    }
    let periods = |found: &ScannedQuestion| {
        let claims = found
            .claims
            .iter()
            .filter_map(|held| held.record.assertion());
        let beginnings = claims.map(|signed| Validity::from((&signed.body.validity).into()));
        BTreeSet::from_iter(beginnings).len()
    };
    match found.iter().map(periods).sum() {
        0 => limit.min(SAMPLE_QUESTIONS),
        answers => (limit.saturating_sub(answers) * found.len()).div_ceil(answers),
    }
}

/// Truncates the page after the question that takes it over [`PAGE_BYTES_MAX`], and moves the
/// cursor `after` there. Returns whether the page is full.
fn end_page(found: &mut Vec<ScannedQuestion>, after: &mut Option<Question>) -> bool {
    let mut bytes = 0;
    let full = found.iter().position(|question| {
        bytes += question.bytes();
        bytes > PAGE_BYTES_MAX
    });
    let Some(full) = full else { return false };
    if full + 1 < found.len() {
        found.truncate(full + 1);
        *after = found.last().map(|last| last.question.clone());
    }
    true
}

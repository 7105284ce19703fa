//! Keeps the effect that an import has outside its own cells, before its claims are erased.
//!
//! An edition lists the cells in which it replaces claims. It does not list the source's claims for
//! overlapping periods, so those are searched for, and get notes.

use crate::erasure::claim::{mark, signer};
use crate::erasure::effects::not_read;
use crate::erasure::notes::DatedNotes;
use crate::erasure::questions::examine_page;
use crate::erasure::replaced::QuestionErasure;
use crate::read::view::ReadView;
use api::database::{EraseError, QueryPlan, ReadError, SubmitError, ValidAt};
use dates::{Period, PeriodStyle};
use model::editions::{EditionId, EditionLineage};
use model::lens::Rule;
use model::record::TableEdition;
use model::{AgentId, InputRefusal, RefusalCode, Stamp};
use resolve::curation::GlobalView;
use resolve::curation::editions::{AuthorEditions, EditionLookup};
use resolve::question::LoadedQuestion;
use std::collections::BTreeSet;
use std::num::NonZeroUsize;
use std::sync::Arc;

/// A source whose imports have signed more claims than this is searched only if its editions show
/// a reason, since the search delays the erasure.
const ALWAYS_SEARCHED_MAX: u64 = 50_000;
/// The most notes that an import may leave. Every node keeps them in memory.
const NOTES_MAX: usize = 100_000;
const PAGE_QUESTIONS: NonZeroUsize = NonZeroUsize::new(1_000).unwrap();

/// One source's share of an import: the key that signed it, and its edition.
pub(super) type SignedEdition = (AgentId, EditionId);

/// Finds the notes that keep the claims ended which the editions of an import have replaced.
pub(super) async fn notes_on_import(
    view: &ReadView,
    shares: &[SignedEdition],
) -> Result<DatedNotes, EraseError> {
    let mut notes = DatedNotes::new();
    for share @ (signer, edition) in shares.iter().copied() {
        let editions = editions_of(view, signer).await.map_err(not_read)?;
        let mut plan = QueryPlan {
            valid_at: ValidAt::Any,
            reads_past: true,
            limit: PAGE_QUESTIONS,
            ..QueryPlan::every(Rule::None.into())
        };
        plan.filter.agent = Some(signer);
        let mut has_more = needs_search(&editions.lineage, edition);
        while has_more {
            let editions = Arc::clone(&editions);
            let examine = move |it: &LoadedQuestion<'_>| notes_on(it, &editions.lineage, share);
            let page = examine_page(view, plan.clone(), examine).await;
            let page = page.map_err(not_read)?;
            // The erasure itself reports the damaged records.
            notes.extend(page.results.into_iter().flatten().flatten());
            if notes.len() > NOTES_MAX {
                return Err(too_many_notes());
            }
            has_more = page.next.is_some();
            plan.after = page.next;
        }
    }
    Ok(notes)
}

async fn editions_of(view: &ReadView, signer: AgentId) -> Result<Arc<AuthorEditions>, ReadError> {
    let standing = view.standing(Stamp::MAX).await?;
    let read = view.read_store(move |reader, caches| {
        let view = GlobalView {
            reader,
            caches,
            standing: &standing,
            as_of: Stamp::MAX,
        };
        Ok(EditionLookup::default().of(view, standing.identities.identity(signer))?)
    });
    read.await
}

fn notes_on(
    question: &LoadedQuestion<'_>,
    lineage: &EditionLineage,
    (key, id): SignedEdition,
) -> DatedNotes {
    if question.claims.len() < 2 {
        return DatedNotes::new();
    }
    let claims = question.views(0..question.claims.len());
    let goes = |claim: &_| signer(claim) == key && mark(claim).is_some_and(|it| it.edition == id);
    (QuestionErasure::of(question, &claims, goes).within(lineage.edition(id))).notes()
}

/// Whether the edition `id` may have replaced claims that it does not list.
fn needs_search(lineage: &EditionLineage, id: EditionId) -> bool {
    let Some(own) = lineage.edition(id) else {
        return true;
    };
    let mut others = lineage.editions().filter(|it| it.id() != id);
    lineage.editions().map(|it| it.signed).sum::<u64>() <= ALWAYS_SEARCHED_MAX
        || own.adopts_until.is_some()
        || others.any(|other| may_overlap(own, other))
}

/// Whether two editions may have claims on one question for different periods that overlap.
fn may_overlap(one: &TableEdition, other: &TableEdition) -> bool {
    let [one, other] = [&one.lists, &other.lists];
    !one.predicates.is_disjoint(&other.predicates)
        && have_overlap(one.periods.union(&other.periods).collect())
}

/// Whether any two of the periods with these names may overlap. The empty name is all time.
fn have_overlap(names: BTreeSet<&String>) -> bool {
    let names = Vec::from_iter(names.into_iter().map(String::as_str));
    let style = PeriodStyle::of(&names, None);
    let periods: Option<Vec<Period>> = names.iter().map(|it| dates::period(it, style)).collect();
    let Some(mut periods) = periods else {
        return names.len() > 1;
    };
    periods.sort_unstable();
    (periods.array_windows()).any(|[one, next]| next.start < one.end)
}

fn too_many_notes() -> EraseError {
    let expected = format!(
        "an import that replaces at most {NOTES_MAX} claims that its edition does not list, such \
         as those for other periods; undo it first, so that they count again, or erase its prefix"
    );
    let refusal = InputRefusal::new(RefusalCode::UnknownValue, "import", expected);
    SubmitError::Refused(refusal).into()
}

#[test]
fn only_different_periods_that_share_time_overlap() {
    for (names, expected) in [
        ("", false),
        ("2019,2020,2021", false),
        ("2020-Q4,2021", false),
        (",2020", true),
        ("2019-2021,2020", true),
        ("2020,2020-Q4", true),
        ("spring,2020", true),
    ] {
        let names = Vec::from_iter(names.split(',').map(str::to_owned));
        assert_eq!(have_overlap(names.iter().collect()), expected, "{names:?}");
    }
}

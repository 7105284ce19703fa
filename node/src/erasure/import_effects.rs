//! Keeps the effect that an import has outside its own cells, before its claims are erased.
//!
//! An edition lists the cells in which it replaces claims. It does not list the source's claims for
//! overlapping periods, so those are searched for.

use crate::erasure::claim::{mark, signer};
use crate::erasure::effects::not_read;
use crate::erasure::notes::DatedNotes;
use crate::erasure::questions::{editions_of, examine_page};
use crate::erasure::replaced::QuestionErasure;
use crate::read::view::ReadView;
use api::database::{EraseError, QueryPlan, SubmitError, ValidAt};
use api_types::admin::RELATED_CLAIMS_MAX;
use dates::{Period, PeriodStyle};
use model::editions::{EditionId, EditionLineage};
use model::lens::Rule;
use model::record::TableEdition;
use model::{AgentId, InputRefusal, RecordId, RefusalCode};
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

/// What the erasure of an import means for the claims that stay.
#[derive(Default)]
pub(super) struct ImportEffects {
    /// The notes that keep the claims ended which it has replaced.
    pub notes: DatedNotes,
    /// The first of the replaced claims that may count again.
    pub not_ended: Vec<RecordId>,
}

/// Reads the claims of an import's sources, as far as its editions do not say enough about them.
pub(super) async fn effects_of_import(
    view: &ReadView,
    shares: &[SignedEdition],
) -> Result<ImportEffects, EraseError> {
    let mut all = ImportEffects::default();
    for share @ (signer, edition) in shares.iter().copied() {
        let editions = editions_of(view, signer).await.map_err(not_read)?;
        let mut plan = QueryPlan {
            valid_at: ValidAt::Any,
            reads_past: true,
            limit: PAGE_QUESTIONS,
            ..QueryPlan::every(Rule::None.into())
        };
        plan.filter.agent = Some(signer);
        plan.selection.follow_aliases = true;
        let mut has_more = needs_search(&editions.lineage, edition);
        while has_more {
            let editions = Arc::clone(&editions);
            let examine = move |it: &LoadedQuestion<'_>| effects_on(it, &editions.lineage, share);
            let page = examine_page(view, plan.clone(), examine).await;
            let page = page.map_err(not_read)?;
            // The erasure itself reports the damaged records.
            for effects in page.results.into_iter().flatten() {
                all.notes.extend(effects.notes);
                all.not_ended.extend(effects.not_ended);
            }
            all.not_ended.truncate(RELATED_CLAIMS_MAX);
            if all.notes.len() > NOTES_MAX {
                return Err(too_many_notes());
            }
            has_more = page.next.is_some();
            plan.after = page.next;
        }
    }
    Ok(all)
}

fn effects_on(
    question: &LoadedQuestion<'_>,
    lineage: &EditionLineage,
    (key, id): SignedEdition,
) -> ImportEffects {
    if question.claims.len() < 2 {
        return ImportEffects::default();
    }
    let claims = question.views(0..question.claims.len());
    let goes = |claim: &_| signer(claim) == key && mark(claim).is_some_and(|it| it.edition == id);
    let erasure = QuestionErasure::of(question, &claims, goes).of_whole(lineage.edition(id));
    ImportEffects {
        notes: erasure.notes(),
        not_ended: erasure.not_ended(),
    }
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
        "an import of which at most {NOTES_MAX} claims affect others that its edition does not \
         list, such as those for overlapping periods; erase its prefix instead"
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

//! Counts the answers to a question that differ between two times.

use api_types::answer::ChangeCounts;
use model::lens::{Resolution, WinnerSupport};
use model::timeline::{QuestionTimeline, changed_periods};
use resolve::question::LoadedQuestion;

/// Counts a question's new, changed and removed answers. `earlier` is `None` if it had no claims
/// then.
pub(super) fn count_changes(
    earlier: Option<&LoadedQuestion<'_>>,
    later: &LoadedQuestion<'_>,
) -> ChangeCounts {
    let mut counts = ChangeCounts::default();
    if later.is_dated() {
        let no_claims = || QuestionTimeline::new(&[], &later.context, later.how());
        let earlier = earlier.map_or_else(no_claims, LoadedQuestion::timeline);
        return count_differences(&earlier, &later.timeline());
    }
    // The earlier claims are among the later ones. So most of an import is counted without a lens.
    if later.unanimous_claim().is_some() {
        let is_unchanged = |earlier: &LoadedQuestion<'_>| {
            earlier.unanimous_claim().is_some() && earlier.context.unit == later.context.unit
        };
        if earlier.is_none_or(is_unchanged) {
            counts.new = earlier.is_none().into();
            return counts;
        }
    }
    let before = earlier.map(|it| it.how().held(&it.claims, &it.context));
    let before = before.unwrap_or_default();
    let after = later.how().held(&later.claims, &later.context);
    if !before.are_the_same(&after) {
        counts.count(!before.is_empty(), !after.is_empty());
    }
    counts.ties = is_tie(&later.how().resolve(&later.claims, &later.context)).then_some(1);
    counts
}

/// Counts the periods whose answers differ between two timelines, and the ties in the later one.
pub(crate) fn count_differences<'t>(
    earlier: &'t QuestionTimeline<'t>,
    later: &'t QuestionTimeline<'t>,
) -> ChangeCounts {
    let mut counts = ChangeCounts::default();
    for change in changed_periods(earlier, later, None) {
        let (before, after) = (earlier.held(&change.before), later.held(&change.after));
        counts.count(!before.is_empty(), !after.is_empty());
    }
    let ties = (later.periods()).filter(|it| is_tie(&later.resolve(&it.claims)));
    counts.ties = Some(ties.count() as u64).filter(|count| *count > 0);
    counts
}

fn is_tie(resolution: &Resolution) -> bool {
    resolution.support().is_some_and(WinnerSupport::is_tie)
}

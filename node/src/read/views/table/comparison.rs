//! Counts the answers to a question that differ between two times.

use crate::read::resolve::question::LoadedQuestion;
use api_types::answer::ChangeCounts;
use model::lens::{Resolution, WinnerSupport};
use model::timeline::{HeldValues, QuestionTimeline, changed_periods};

/// Counts a question's new, changed and removed answers. `earlier` is `None` if it had no claims
/// then.
pub(super) fn count_changes(
    earlier: Option<&LoadedQuestion<'_>>,
    later: &LoadedQuestion<'_>,
) -> ChangeCounts {
    let mut counts = ChangeCounts::default();
    // The earlier claims are among the later ones. So most of an import is counted without a lens.
    if later.unanimous_claim().is_some() && !later.is_dated() {
        let is_unchanged = |earlier: &LoadedQuestion<'_>| {
            earlier.unanimous_claim().is_some() && earlier.context.unit == later.context.unit
        };
        if earlier.is_none_or(is_unchanged) {
            counts.new = earlier.is_none().into();
            return counts;
        }
    }
    let mut count = |before: &HeldValues<'_>, after: &HeldValues<'_>| match (
        before.is_empty(),
        after.is_empty(),
    ) {
        (true, _) => counts.new += 1,
        (false, true) => counts.gone += 1,
        (false, false) => counts.changed += 1,
    };
    let is_tie = |it: Resolution| u64::from(it.support().is_some_and(WinnerSupport::is_tie));
    let mut ties = 0;
    if later.is_dated() {
        let no_claims = || QuestionTimeline::new(&[], &later.context, later.how());
        let one = earlier.map_or_else(no_claims, LoadedQuestion::timeline);
        let other = later.timeline();
        for change in changed_periods(&one, &other, None) {
            count(&one.held(&change.before), &other.held(&change.after));
        }
        ties += other
            .periods()
            .map(|it| is_tie(other.resolve(&it.claims)))
            .sum::<u64>();
    } else {
        let before = earlier.map(|it| it.how().held(&it.claims, &it.context));
        let before = before.unwrap_or_default();
        let after = later.how().held(&later.claims, &later.context);
        if !before.are_the_same(&after) {
            count(&before, &after);
        }
        ties += is_tie(later.how().resolve(&later.claims, &later.context));
    }
    counts.ties = (ties > 0).then_some(ties);
    counts
}

//! Derives from the clients' acts which items each list has, by the rule of an observed-remove set.
//! It uses no lens, no timestamp and no stored record.
//!
//! A removal observes the additions that it retracts, if they have its author and its item. Drafts
//! come from current reads, so it must also observe those that were complete before it began.

use super::ListAct;
use model::RecordId;
use std::collections::BTreeMap;

/// Whether an item is in its list. Among the additions of one item, the greatest value decides.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum ItemPresence {
    Removed,
    /// It depends on a write that failed, and so may or may not have happened.
    Unknown,
    Present,
}

/// The presence of every item for which a claim was sent, by subject and item.
#[derive(Debug)]
pub(crate) struct ExpectedLists<'a>(BTreeMap<(&'a str, &'a str), ItemPresence>);

impl<'a> ExpectedLists<'a> {
    /// Computes the lists after `acts`, which are in the order in which they began.
    pub(crate) fn after(acts: &'a [ListAct]) -> Self {
        let mut by_author = BTreeMap::<_, Vec<_>>::new();
        for (index, act) in acts.iter().enumerate() {
            let key = (act.subject.as_str(), act.item, act.author);
            by_author.entry(key).or_default().push((index, act));
        }
        let mut items = BTreeMap::new();
        for ((subject, item, _), own) in by_author {
            let (removals, additions): (Vec<_>, Vec<_>) =
                own.into_iter().partition(|(_, act)| act.is_removal);
            for (_, addition) in additions {
                for claim in addition.claims.keys() {
                    let found = presence(addition, claim, &removals);
                    let known = items.entry((subject, item)).or_insert(found);
                    *known = found.max(*known);
                }
            }
        }
        Self(items)
    }

    /// Whether some item must be present, and some other item must have been removed.
    pub(crate) fn has_both_outcomes(&self) -> bool {
        [ItemPresence::Present, ItemPresence::Removed]
            .iter()
            .all(|wanted| self.0.values().any(|it| it == wanted))
    }

    /// Checks the pairs of a subject and an item that a node lists. The error names a wrong one.
    pub(crate) fn check(&self, listed: &[(&str, &str)]) -> Result<(), String> {
        let mut counts = BTreeMap::<(&str, &str), usize>::new();
        for key in self.0.keys() {
            counts.insert(*key, 0);
        }
        for key in listed {
            *counts.entry(*key).or_default() += 1;
        }
        for ((subject, item), count) in counts {
            let fault = match (self.0.get(&(subject, item)), count) {
                (None, _) => "was never added, but is in",
                (Some(ItemPresence::Present), 0) => "was added, but is missing from",
                (Some(ItemPresence::Removed), 1..) => "was removed, but is still in",
                (_, 2..) => "is more than once in",
                _ => continue,
            };
            return Err(format!("`{item}` {fault} {subject}"));
        }
        Ok(())
    }
}

/// Whether the `claim` of an addition outlasts its author's `removals` of the item, each of which
/// comes with its index.
fn presence(addition: &ListAct, claim: &RecordId, removals: &[(usize, &ListAct)]) -> ItemPresence {
    let retractions = removals.iter().filter_map(|(_, it)| it.claims.get(claim));
    let is_removed_later = removals
        .iter()
        .any(|(index, it)| addition.precedes(*index) && it.completed_before.is_some());
    match retractions.copied().max() {
        Some(true) => ItemPresence::Removed,
        // A later removal may have relied on this retraction before its only copy was lost.
        Some(false) => ItemPresence::Unknown,
        None if is_removed_later => ItemPresence::Removed,
        None if addition.completed_before.is_some() => ItemPresence::Present,
        None => ItemPresence::Unknown,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const MILK: (&str, &str) = ("list", "milk");

    fn add(claim: u8, completed_before: Option<usize>) -> ListAct {
        ListAct {
            subject: MILK.0.to_owned(),
            item: MILK.1,
            claims: BTreeMap::from([(RecordId([claim; 32]), completed_before.is_some())]),
            completed_before,
            ..ListAct::default()
        }
    }

    fn remove(claim: u8, completed_before: Option<usize>) -> ListAct {
        ListAct {
            is_removal: true,
            ..add(claim, completed_before)
        }
    }

    /// How many times the list may have the item after `acts`.
    fn allowed(acts: &[ListAct]) -> Vec<usize> {
        let expected = ExpectedLists::after(acts);
        Vec::from_iter((0..3).filter(|count| expected.check(&[MILK].repeat(*count)).is_ok()))
    }

    #[test]
    fn an_item_is_listed_once_from_its_addition_until_its_removal() {
        assert_eq!(allowed(&[]), [0]);
        assert_eq!(allowed(&[add(1, Some(1)), add(2, Some(2))]), [1]);
        assert_eq!(allowed(&[add(1, Some(1)), remove(1, Some(2))]), [0]);
    }

    #[test]
    fn a_removal_may_miss_a_concurrent_addition_but_no_earlier_one() {
        for (completed_before, count) in [(3, 1), (2, 0)] {
            let missed = add(2, Some(completed_before));
            let acts = [add(1, Some(1)), missed, remove(1, Some(3))];
            assert_eq!(allowed(&acts), [count]);
        }
    }

    #[test]
    fn a_failed_write_may_or_may_not_have_happened() {
        assert_eq!(allowed(&[add(1, None)]), [0, 1]);
        assert_eq!(allowed(&[add(1, Some(1)), remove(1, None)]), [0, 1]);
        assert_eq!(allowed(&[add(1, None), remove(1, Some(2))]), [0]);
    }

    #[test]
    fn a_removal_leaves_other_items_and_other_authors_alone() {
        for (item, author) in [("bread", 0), (MILK.1, 1)] {
            let removal = ListAct {
                item,
                author,
                ..remove(1, Some(2))
            };
            assert_eq!(allowed(&[add(1, Some(1)), removal]), [1]);
        }
    }
}

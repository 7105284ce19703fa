//! Keeps pairs doubtful that the learned weights would join.
//!
//! The weights are learned from the pairs that seem to match. If many of these are wrong in the
//! same way, the weights excuse that. An objection does not depend on the weights.

use crate::MatchTerms;
use crate::comparison::{Feature, RowComparer, RunningSum};
use crate::divisions::{self, DividingColumn};
use crate::headers::HeaderMeaning;
use crate::kinds::ColumnKind;
use crate::layout::ColumnLayout;
use crate::reasons::SAME;
use crate::source_pairs::SourcePair;
use std::collections::BTreeMap;

/// The highest probability of a pair that meets with an objection. A person must confirm it.
pub(crate) const OBJECTED_CHANCE_MAX: f32 = 0.2;
/// Minimum similarity at which two values are alike.
const ALIKE: f32 = 0.4;
/// Minimum similarity at which two full names share more than the family name.
const SAME_FULL_NAME: f32 = 0.75;
/// A value does not identify a row if this share of its column's values repeat in both sources.
const COMMON_REPEATS_MIN: f32 = 0.5;
/// Fewer matches than this cannot show that the sources name one thing differently.
const RENAMING_MATCHES_MIN: usize = 12;
/// Minimum similarity at which two names may be one, and at which a figure or a key shows that.
const RELATED_NAME: f32 = 0.5;
const SAME_FIGURE: f32 = 0.9;
/// A difference is unusual if this share of the other matches, and this many, agree exactly.
const USUAL_SHARE_MIN: f32 = 0.9;
const USUAL_MATCHES_MIN: usize = 10;
/// Maximum matches in which the agreement of the columns is counted.
const COUNTED_MATCHES_MAX: usize = 2_000;

/// Why two similar rows may well be different things.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum PairObjection {
    /// The rows differ in this column, which divides their sources.
    Divided(u32),
    /// The rows differ in this group of columns, in which nearly all other matches are equal.
    UnusualDifference(u32),
    /// The rows differ in what tells the members of a household apart.
    OtherPerson,
    /// The names differ, and neither a key nor a figure makes up for that.
    OtherName,
    /// The rows have only a category or a similar number in common.
    Unidentified,
}

/// The rules for objecting to pairs of two sources. The default objects to none.
#[derive(Default)]
pub(crate) struct ObjectionRules {
    first_source: u32,
    has_few_matches: bool,
    has_unrelated_place_names: bool,
    dividing: Vec<DividingColumn>,
    /// The groups of columns in which nearly all matches are equal.
    usually_equal: Vec<u32>,
    roles: BTreeMap<Feature, ColumnRole>,
}

/// The kind of evidence that a column gives about the identity of a row.
#[derive(Clone, Copy, PartialEq, Eq)]
enum ColumnRole {
    /// A given name or a date of birth.
    Personal,
    FullName,
    /// A code that no two things share.
    Key,
    /// Many rows have each value.
    Common,
    /// Some row of the other source always has a similar value.
    Figure,
    /// A figure that shows a place only together with the other coordinate.
    Coordinate,
}

impl ObjectionRules {
    /// `matches` are the pairs that match by the learned weights.
    pub(crate) fn of(
        comparer: &RowComparer,
        layout: &ColumnLayout,
        candidates: &SourcePair,
        matches: &[[u32; 2]],
        terms: &MatchTerms,
    ) -> Self {
        let roles = (0..comparer.table.columns.len() as u32).filter_map(|group| {
            let role = ColumnRole::of(comparer, layout, group, candidates.sources)?;
            Some((Feature::Column(group), role))
        });
        Self {
            first_source: candidates.sources[0],
            has_few_matches: matches.len() + (candidates.shared as usize) < RENAMING_MATCHES_MIN,
            has_unrelated_place_names: has_unrelated_place_names(
                comparer,
                layout,
                candidates.sources,
            ),
            dividing: divisions::find(comparer, layout, candidates, matches),
            usually_equal: match terms.excuses_differences {
                true => Vec::new(),
                false => usually_equal(comparer, layout, matches),
            },
            roles: roles.collect(),
        }
    }

    /// The objection to two rows that have these similarities, if there is one.
    pub(crate) fn against(
        &self,
        comparer: &RowComparer,
        mut rows: [u32; 2],
        similarities: &[(Feature, f32)],
    ) -> Option<PairObjection> {
        rows.sort_by_key(|row| comparer.table.source_of(*row) != self.first_source);
        if let Some(column) = self.dividing.iter().find(|it| it.divides(comparer, rows)) {
            Some(PairObjection::Divided(column.columns[0]))
        } else if self.is_other_person(similarities) {
            Some(PairObjection::OtherPerson)
        } else if let Some(group) = self.unusual_difference(similarities) {
            Some(PairObjection::UnusualDifference(group))
        } else if self.has_few_matches && self.has_other_name(similarities) {
            Some(PairObjection::OtherName)
        } else {
            (self.is_unidentified(similarities)).then_some(PairObjection::Unidentified)
        }
    }

    /// Whether two rows with these similarities differ in no column, or have the same key.
    pub(crate) fn may_be_certain(&self, similarities: &[(Feature, f32)]) -> bool {
        self.has_equal_key(similarities) || similarities.iter().all(|(_, it)| *it >= SAME)
    }

    fn has_equal_key(&self, similarities: &[(Feature, f32)]) -> bool {
        let mut equal = similarities.iter().filter(|(_, it)| *it >= SAME);
        equal.any(|(feature, _)| self.roles.get(feature) == Some(&ColumnRole::Key))
    }

    /// Rows with the same key are one thing, on which the sources then disagree.
    fn unusual_difference(&self, similarities: &[(Feature, f32)]) -> Option<u32> {
        let differs = |group: &u32| {
            let mut all = similarities.iter();
            all.any(|(feature, it)| *feature == Feature::Column(*group) && *it < SAME)
        };
        let group = self.usually_equal.iter().copied().find(differs);
        group.filter(|_| !self.has_equal_key(similarities))
    }

    /// Whether more speaks against one person than for one, leaving aside what a family shares.
    fn is_other_person(&self, similarities: &[(Feature, f32)]) -> bool {
        let vote = |(feature, similarity): &(Feature, f32)| match self.roles.get(feature) {
            Some(ColumnRole::Personal) if *similarity < ALIKE => -1,
            Some(ColumnRole::Personal) => 1,
            Some(ColumnRole::FullName) => i32::from(*similarity >= SAME_FULL_NAME),
            Some(ColumnRole::Key) => i32::from(*similarity >= 1.0),
            Some(ColumnRole::Common | ColumnRole::Figure | ColumnRole::Coordinate) | None => 0,
        };
        similarities.iter().map(vote).sum::<i32>() < 0
    }

    fn has_other_name(&self, similarities: &[(Feature, f32)]) -> bool {
        let of_role = |role: ColumnRole| {
            let all = similarities.iter();
            all.filter_map(move |(it, similarity)| {
                (self.roles.get(it) == Some(&role)).then_some(*similarity)
            })
        };
        let proofs = of_role(ColumnRole::Key).chain(of_role(ColumnRole::Figure));
        let name = of_role(ColumnRole::FullName).reduce(f32::max);
        let place = of_role(ColumnRole::Coordinate).reduce(f32::min);
        name.map_or(self.has_unrelated_place_names, |it| it < RELATED_NAME)
            && proofs.chain(place).all(|it| it < SAME_FIGURE)
    }

    fn is_unidentified(&self, similarities: &[(Feature, f32)]) -> bool {
        let mut alike = similarities.iter().filter(|(_, it)| *it >= ALIKE);
        let (Some((feature, similarity)), None) = (alike.next(), alike.next()) else {
            return false;
        };
        let role = self.roles.get(feature);
        matches!(role, Some(ColumnRole::Common | ColumnRole::Coordinate))
            || role == Some(&ColumnRole::Figure) && *similarity < 1.0
    }
}

impl ColumnRole {
    fn of(
        comparer: &RowComparer,
        layout: &ColumnLayout,
        group: u32,
        sources: [u32; 2],
    ) -> Option<Self> {
        let [one, other] = sources.map(|it| layout.profile(&comparer.profiles, group, it));
        let profiles = [one?, other?];
        let means = |meaning| profiles.iter().any(|it| it.meaning == meaning);
        let is_given_name = means(HeaderMeaning::GivenName) && !profiles[0].has_numbers();
        let is_unique = profiles.iter().any(|it| it.is_unique());
        match layout.kind(group) {
            _ if is_given_name || means(HeaderMeaning::BirthDate) => Some(Self::Personal),
            _ if means(HeaderMeaning::FullName) => Some(Self::FullName),
            _ if profiles.iter().all(|it| it.repeats >= COMMON_REPEATS_MIN) => Some(Self::Common),
            ColumnKind::Code => (is_unique && !means(HeaderMeaning::Contact)).then_some(Self::Key),
            ColumnKind::Coordinate => Some(Self::Coordinate),
            ColumnKind::Measure => Some(Self::Figure),
            ColumnKind::Category | ColumnKind::Name | ColumnKind::Title | ColumnKind::Prose => None,
        }
    }
}

/// The groups of columns in which a match that differs would be a rare exception.
fn usually_equal(comparer: &RowComparer, layout: &ColumnLayout, matches: &[[u32; 2]]) -> Vec<u32> {
    let mut groups = BTreeMap::<_, RunningSum>::new();
    for rows in matches
        .iter()
        .step_by(matches.len() / COUNTED_MATCHES_MAX + 1)
    {
        comparer.compare(layout, *rows, |feature, similarity| {
            if let Feature::Column(group) = feature {
                groups
                    .entry(group)
                    .or_default()
                    .add(f32::from(similarity >= SAME));
            }
        });
    }
    groups.retain(|_, all| {
        let others = all.count - 1;
        all.equal >= USUAL_MATCHES_MIN && all.equal as f32 >= USUAL_SHARE_MIN * others as f32
    });
    groups.into_keys().collect()
}

/// Whether two sources share coordinates, and each has names for its rows that the other lacks.
/// Their similar rows may then be neighbours, like two airports of one town.
fn has_unrelated_place_names(
    comparer: &RowComparer,
    layout: &ColumnLayout,
    sources: [u32; 2],
) -> bool {
    let mut has_coordinates = false;
    let mut has_own_names = [false; 2];
    for group in 0..comparer.table.columns.len() as u32 {
        match sources.map(|it| layout.profile(&comparer.profiles, group, it)) {
            [Some(_), Some(_)] => has_coordinates |= layout.kind(group) == ColumnKind::Coordinate,
            [Some(only), None] => has_own_names[0] |= only.has_unique_texts(),
            [None, Some(only)] => has_own_names[1] |= only.has_unique_texts(),
            [None, None] => {}
        }
    }
    has_coordinates && has_own_names == [true; 2]
}

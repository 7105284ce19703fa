//! Gives each group of matched columns one predicate, and its bare numbers a unit. No I/O.

use super::drafting::DraftedFile;
use super::rivals::{SeparateColumn, reason_to_part};
use super::{PlanAddition, PlanEntry, inline_rule};
use intake::{ClaimedColumn, ColumnRule, PredicateOrigin, Template, is_id};
use matching::SourceColumn;
use std::collections::{BTreeMap, BTreeSet};

/// A column of the merged table.
pub(super) struct MergedColumn {
    pub(super) predicate: String,
    /// A note for the user on columns that were joined or kept apart, if their names do not make it
    /// obvious.
    pub(super) guess: Option<String>,
    /// Edits to the merge plan that map newly added columns of known files to this merged column's
    /// predicate.
    pub(super) entries: Vec<PlanEntry>,
    pub(super) units: Vec<PlanAddition>,
    /// The columns that resemble this one, and stay apart.
    pub(super) separate: Vec<SeparateColumn>,
}

/// One input file's column, within a group of columns that hold the same attribute.
struct GroupMember {
    /// The file's index in the plan, and the column's index in the file.
    position: [usize; 2],
    matched: SourceColumn,
    claimed: ClaimedColumn,
    /// The first unit seen in the column's numbers.
    unit: Option<String>,
    has_several_units: bool,
    is_settled: bool,
    has_header: bool,
    /// The column that this one was matched with, if the two stay apart.
    rival: Option<RivalColumn>,
}

/// A matched column that another must not be merged with.
struct RivalColumn {
    position: [usize; 2],
    reason: String,
}

/// One or more columns that hold the same attribute, in the order of their files.
struct ColumnGroup(Vec<GroupMember>);

/// For each file, the predicates already assigned to its columns, including empty columns.
struct PlannedPredicates(Vec<BTreeSet<String>>);

/// Gives each group a distinct predicate, and updates the mappings of new files accordingly.
/// `looked_up` has the indexes of the files whose rows others look up.
pub(super) fn name_columns(
    files: &mut [DraftedFile],
    groups: Vec<Vec<SourceColumn>>,
    looked_up: &BTreeSet<usize>,
) -> Vec<MergedColumn> {
    let mut planned = PlannedPredicates::of(files);
    let groups = groups
        .into_iter()
        .filter_map(|it| ColumnGroup::of(it, files));
    let groups = groups.flat_map(|it| it.without_rivals(files));
    // The columns that link two files come last, and have the first right to a planned predicate.
    let mut groups = Vec::from_iter(groups.rev().flat_map(|it| it.split(&mut planned)));
    let planned = &planned;
    groups.sort_by_key(|group| group.0.first().map(|it| it.position));
    let mut namesakes = BTreeMap::<_, usize>::new();
    for group in groups.iter().filter(|it| it.lead().rival.is_none()) {
        *namesakes.entry(group.plain_name()).or_default() += 1;
    }
    let members = groups.iter().flat_map(|group| &group.0);
    let settled = members
        .filter(|it| it.is_settled)
        .map(|it| it.matched.name.clone());
    let mut taken = BTreeSet::from_iter(settled);
    let mut merged = Vec::new();
    for group in &groups {
        let has_namesake = namesakes.get(&group.plain_name()) > Some(&1);
        let predicate = group.predicate(has_namesake, planned, &mut taken);
        let mut entries = Vec::new();
        for GroupMember {
            position, claimed, ..
        } in group.0.iter().filter(|it| !it.is_settled)
        {
            match files.get_mut(position[0]) {
                Some(file) if file.is_new => file.file.mapping.rename_claimed(claimed, &predicate),
                Some(file) => {
                    entries.extend(file.release_predicate(&predicate));
                    entries.extend(file.column_entries(claimed, "predicate", &predicate));
                }
                None => {}
            }
        }
        merged.push(MergedColumn {
            guess: group.guess(&predicate),
            entries,
            units: group
                .0
                .iter()
                .filter_map(|it| group.unit(it, &predicate, files))
                .collect(),
            predicate,
            separate: Vec::new(),
        });
    }
    note_namesakes(&mut groups, looked_up);
    let predicates = Vec::from_iter(merged.iter().map(|it| it.predicate.clone()));
    for (group, own) in groups.iter().zip(&mut merged) {
        let others = groups.iter().zip(&predicates);
        let others = others.flat_map(|(other, name)| other.0.iter().map(move |it| (it, name)));
        let separate = others.filter_map(|(member, name)| {
            let file = files.get(member.position[0])?;
            group.separate_column(member, file, [name, &own.predicate])
        });
        own.separate = separate.collect();
    }
    merged
}

/// Makes each new column that was not matched with the first one of its name a rival of that one,
/// so that the user learns how to merge them. Ids and looked-up columns are no rivals.
fn note_namesakes(groups: &mut [ColumnGroup], looked_up: &BTreeSet<usize>) {
    let mut firsts = BTreeMap::new();
    for group in groups {
        let files = BTreeSet::from_iter(group.0.iter().map(|it| it.position[0]));
        if is_id(&group.plain_name()) || !files.is_disjoint(looked_up) {
            continue;
        }
        let (position, first_files) = firsts
            .entry(group.plain_name())
            .or_insert_with(|| (group.lead().position, files.clone()));
        let new = group
            .0
            .iter_mut()
            .filter(|it| !it.is_settled && it.has_header);
        for member in new.filter(|_| files.is_disjoint(first_files)) {
            member
                .rival
                .take_if(|it| !first_files.contains(&it.position[0]));
            member.rival.get_or_insert_with(|| RivalColumn {
                position: *position,
                reason: "they have only their name in common".to_owned(),
            });
        }
    }
}

impl PlannedPredicates {
    fn of(files: &[DraftedFile]) -> Self {
        let of_file = |file: &DraftedFile| {
            let kept = file
                .columns
                .iter()
                .filter(|it| it.is_planned && !file.is_new_column(it));
            kept.map(|it| it.predicate.clone()).collect()
        };
        Self(files.iter().map(of_file).collect())
    }

    /// Gives `predicate` to `member` if that is a new column. Returns false if it is taken.
    fn take(&mut self, member: &GroupMember, predicate: &str) -> bool {
        let own = self.0.get_mut(member.position[0]);
        member.is_settled || own.is_none_or(|it| it.insert(predicate.to_owned()))
    }

    /// Whether `member` is a new column, and another column of its file already has `predicate`.
    fn is_taken(&self, member: &GroupMember, predicate: &str) -> bool {
        !member.is_settled
            && self
                .0
                .get(member.position[0])
                .is_some_and(|it| it.contains(predicate))
    }
}

impl GroupMember {
    /// The predicate that the column would get if it were not matched with other files' columns.
    fn own_name(&self) -> &str {
        self.claimed
            .displaced_from
            .as_ref()
            .unwrap_or(&self.matched.name)
    }
}

impl ColumnGroup {
    /// Builds a group from matched columns. `None` if none of them was profiled, because of
    /// `PREDICATES_SURVEYED_MAX`.
    fn of(columns: Vec<SourceColumn>, files: &[DraftedFile]) -> Option<Self> {
        let member = |matched: SourceColumn| {
            let file = files.iter().find(|it| it.file.source() == matched.source)?;
            let (claimed, place) = file
                .columns
                .iter()
                .zip(0..)
                .find(|(it, _)| it.predicate == matched.name)?;
            let values = file.values.get(&matched.name)?;
            Some(GroupMember {
                position: [file.number, place],
                claimed: claimed.clone(),
                unit: values.units().first.clone(),
                has_several_units: values.units().are_several,
                is_settled: !file.is_new_column(claimed),
                has_header: file.file.place.header != Some(0)
                    || claimed.origin == PredicateOrigin::Rows,
                matched,
                rival: None,
            })
        };
        let mut members = Vec::from_iter(columns.into_iter().filter_map(member));
        members.sort_by_key(|it| it.position);
        (!members.is_empty()).then_some(Self(members))
    }

    /// Splits a group so that no new column is merged with one whose values it would hide, or lose
    /// its own to.
    fn without_rivals(mut self, files: &[DraftedFile]) -> Vec<Self> {
        let values = |it: &GroupMember| files.get(it.position[0])?.values.get(&it.matched.name);
        let rival = |member: &GroupMember, other: &GroupMember| {
            let mut differences = member.matched.differences.iter();
            let difference = differences.find(|it| it.source == other.matched.source)?;
            Some(RivalColumn {
                position: other.position,
                reason: reason_to_part([values(member)?, values(other)?], difference)?,
            })
        };
        self.0.sort_by_key(|it| !it.is_settled);
        let mut parts = Vec::<Self>::new();
        for mut member in self.0 {
            let mut rivals = Vec::from_iter(parts.iter().map(|part| {
                let mut others = part.0.iter().filter(|_| !member.is_settled);
                others.find_map(|other| rival(&member, other))
            }));
            let free = rivals.iter().position(Option::is_none);
            member.rival = rivals.first_mut().and_then(Option::take);
            match free.and_then(|at| parts.get_mut(at)) {
                Some(part) => part.0.push(member),
                None => parts.push(Self(vec![member])),
            }
        }
        (parts.iter_mut()).for_each(|part| part.0.sort_by_key(|it| it.position));
        parts
    }

    /// Describes `member`, a column of `file`, if it was kept apart from this group. The predicates
    /// are those of the column and of the group.
    fn separate_column(
        &self,
        member: &GroupMember,
        file: &DraftedFile,
        [predicate, resembles]: [&String; 2],
    ) -> Option<SeparateColumn> {
        let rival = member.rival.as_ref()?;
        let other = self.0.iter().find(|it| it.position == rival.position)?;
        let is_alike =
            member.unit.is_none() && member.matched.alike.contains(&other.matched.source);
        let unit = other.unit.as_deref().filter(|_| is_alike);
        let rule = ColumnRule {
            predicate: Some(resembles.clone()),
            unit: (member.claimed.rule.unit.clone()).or(unit.and_then(Template::parse)),
            ..member.claimed.rule.clone()
        };
        let names = member.claimed.names.iter().map(toml_edit::Key::new);
        let lines = match member.claimed.origin {
            PredicateOrigin::Measure => vec![format!("predicate = {resembles:?}")],
            PredicateOrigin::Columns | PredicateOrigin::Rows => {
                Vec::from_iter(names.map(|name| format!("{name} = {}", inline_rule(&rule))))
            }
        };
        Some(SeparateColumn {
            predicate: predicate.clone(),
            resembles: resembles.clone(),
            reason: rival.reason.clone(),
            file: file.file.place.path.clone(),
            lines,
        })
    }

    /// Splits a group of matched columns so that no file gets one predicate twice: a new column
    /// moves to a second group if another column of its file already has this group's predicate.
    fn split(self, planned: &mut PlannedPredicates) -> impl Iterator<Item = Self> + use<> {
        let lead = self.lead();
        let predicate = lead.is_settled.then(|| lead.matched.name.clone());
        let is_barred =
            |it: &GroupMember| (predicate.as_ref()).is_some_and(|name| !planned.take(it, name));
        let (barred, others) = self.0.into_iter().partition(is_barred);
        [others, barred]
            .into_iter()
            .map(Self)
            .filter(|it| !it.0.is_empty())
    }

    /// Picks the column that gives this group of matched columns its name. Columns headed only by
    /// years rank low, since they are named after their file.
    fn lead(&self) -> &GroupMember {
        let lead = self.0.iter().min_by_key(|it| {
            let has_file_name = it.claimed.origin == PredicateOrigin::Measure
                && it.matched.name == it.matched.source.replace('-', "_");
            (!it.is_settled, !it.has_header, has_file_name)
        });
        lead.expect("a group has a member")
    }

    /// The name of this group of matched columns without a unit suffix like `_km`. The merged
    /// table's header shows the unit anyway.
    fn plain_name(&self) -> String {
        let GroupMember { matched, unit, .. } = self.lead();
        let suffix = unit.as_ref().map(|it| format!("_{}", it.to_lowercase()));
        let bare = suffix.and_then(|it| matched.name.strip_suffix(&it));
        bare.unwrap_or(&matched.name).to_owned()
    }

    /// Chooses the predicate for a group of matched columns: the column name if that is
    /// unambiguous, otherwise the name prefixed with its source.
    fn predicate(
        &self,
        has_namesake: bool,
        planned: &PlannedPredicates,
        taken: &mut BTreeSet<String>,
    ) -> String {
        let lead = self.lead();
        if lead.is_settled {
            return lead.matched.name.clone();
        }
        let is_taken = |name: &String| {
            taken.contains(name) || self.0.iter().any(|it| planned.is_taken(it, name))
        };
        let mut name = self.plain_name();
        if has_namesake && self.0.len() == 1 || !lead.has_header || is_taken(&name) {
            name = format!(
                "{}_{}",
                lead.matched.source.replace('-', "_"),
                lead.matched.name
            );
        }
        while is_taken(&name) {
            name.push('_');
        }
        taken.insert(name.clone());
        name
    }

    /// Guesses the unit of a column that has none, from another file's column with the same
    /// numbers. Either file may have been added first.
    fn unit(
        &self,
        member: &GroupMember,
        predicate: &str,
        files: &[DraftedFile],
    ) -> Option<PlanAddition> {
        let GroupMember {
            matched, claimed, ..
        } = member;
        let is_kept_apart = member.is_settled && matched.name != predicate;
        if member.unit.is_some() || claimed.rule.unit.is_some() || is_kept_apart {
            return None;
        }
        let file = files.get(member.position[0])?;
        matched.alike.iter().find_map(|source| {
            let mut others = self
                .0
                .iter()
                .filter(|it| !(it.is_settled && member.is_settled));
            let alike = others.find(|it| it.matched.source == *source)?;
            let unit = alike
                .unit
                .as_ref()
                .filter(|it| !alike.has_several_units && Template::parse(it).is_some())?;
            Some(PlanAddition {
                guess: format!(
                    "{predicate} in {} is in {unit}, as in {source}",
                    matched.source
                ),
                entries: file.column_entries(claimed, "unit", unit),
            })
        })
    }

    fn guess(&self, predicate: &str) -> Option<String> {
        let renamed = self
            .0
            .iter()
            .filter(|it| !it.is_settled && it.own_name() != predicate);
        let renamed = renamed.map(|it| format!("{} in {}", it.own_name(), it.matched.source));
        let renamed = Vec::from_iter(renamed).join(", ");
        match self.0.as_slice() {
            _ if renamed.is_empty() => None,
            [only] if only.rival.is_some() => None,
            [only] if only.claimed.displaced_from.is_some() => Some(format!(
                "{predicate} = {renamed}, where another column has that predicate"
            )),
            [only] => (only.has_header && self.plain_name() != predicate)
                .then(|| format!("{predicate} = {renamed}, apart from other columns of that name")),
            _ => Some(format!("{predicate} = {renamed}")),
        }
    }
}

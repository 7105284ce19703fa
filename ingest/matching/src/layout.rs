//! The groups of columns by which rows are compared.

use crate::kinds::{ColumnKind, ColumnProfile, ColumnProfiles};
use crate::table::{TableCell, TableRow};
use std::collections::BTreeSet;

/// Groups of columns that hold the same attribute. A group has the index of one of its columns.
pub(crate) struct ColumnLayout {
    /// The group of each column.
    groups: Vec<u32>,
    /// The columns of each group.
    members: Vec<Vec<u32>>,
    kinds: Vec<ColumnKind>,
    /// Whether each group has dates that identify the rows of all its sources.
    calendars: Vec<bool>,
    /// The columns in which two sources each have ids of their own.
    own_ids: BTreeSet<ColumnPair>,
}

/// Two sources' columns, each as the column and the source, in ascending order.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct ColumnPair(pub(crate) [[u32; 2]; 2]);

impl ColumnPair {
    pub(crate) fn of(cells: [&TableCell; 2]) -> Self {
        let mut sides = cells.map(|it| [it.column, it.source]);
        sides.sort_unstable();
        Self(sides)
    }

    pub(crate) fn columns(self) -> [u32; 2] {
        self.0.map(|[column, _]| column)
    }

    /// The two sources, in ascending order.
    pub(crate) fn sources(self) -> [u32; 2] {
        let [[_, one], [_, other]] = self.0;
        [one.min(other), one.max(other)]
    }
}

impl ColumnLayout {
    pub(crate) fn new(
        groups: Vec<u32>,
        own_ids: BTreeSet<ColumnPair>,
        profiles: &ColumnProfiles,
    ) -> Self {
        let mut members = vec![Vec::new(); groups.len()];
        for (group, column) in groups.iter().zip(0..) {
            members[*group as usize].push(column);
        }
        let is_calendar = |columns: &Vec<u32>| {
            let mut all = columns.iter().flat_map(|it| profiles.of_column(*it));
            all.all(|(_, it)| it.is_calendar)
        };
        Self {
            calendars: members.iter().map(is_calendar).collect(),
            kinds: members.iter().map(|it| profiles.kind(it)).collect(),
            groups,
            members,
            own_ids,
        }
    }

    pub(crate) fn group_of(&self, column: u32) -> u32 {
        self.groups[column as usize]
    }

    pub(crate) fn kind(&self, group: u32) -> ColumnKind {
        self.kinds[group as usize]
    }

    pub(crate) fn is_calendar(&self, group: u32) -> bool {
        self.calendars[group as usize]
    }

    /// The cell of `row` with which `cell` is compared.
    pub(crate) fn counterpart<'r>(
        &self,
        cell: &TableCell,
        row: &'r TableRow,
    ) -> Option<&'r TableCell> {
        let columns = &self.members[self.group_of(cell.column) as usize];
        let mut found = columns.iter().filter_map(|it| row.cell((*it, cell.period)));
        found.find(|other| !self.own_ids.contains(&ColumnPair::of([cell, other])))
    }

    /// The profile of a source's values in a group; `None` if it has none.
    pub(crate) fn profile<'p>(
        &self,
        profiles: &'p ColumnProfiles,
        group: u32,
        source: u32,
    ) -> Option<&'p ColumnProfile> {
        let columns = self.members[group as usize].iter();
        let mut all = columns.flat_map(|it| profiles.of_column(*it));
        all.find_map(|(own, profile)| (own == source).then_some(profile))
    }
}

//! Gives each group of matched columns one predicate, unit, type and form of lists. No I/O.

use super::drafting::DraftedFile;
use intake::{ClaimedColumn, ColumnRule, ColumnType, Template, holds_codes};
use matching::{SourceColumn, StatedCell, StatedValue};
use std::collections::{BTreeMap, BTreeSet};

/// What may stand between the values of a list in one cell, the likeliest first.
const SEPARATORS: [char; 3] = [';', '|', ','];

/// What the cells of a column are.
#[derive(Clone, Default)]
pub(super) struct ColumnValues {
    /// The first that a number has.
    unit: Option<String>,
    has_numbers: bool,
    /// Texts that are plain numbers, as JSON often has them.
    has_numerals: bool,
    /// Texts that would lose something as numbers, like the postal code 01234.
    has_codes: bool,
    /// Texts that are amounts unless their column holds codes, like 1.10.
    has_trailing_zeros: bool,
    has_words: bool,
    has_fractions: bool,
    /// Whether a cell has several values.
    pub(super) has_lists: bool,
    /// Those that its texts have.
    separators: BTreeSet<char>,
}

/// A column of the merged table.
pub(super) struct MergedColumn {
    pub(super) predicate: String,
    /// What was joined or kept apart, where the names do not say it.
    pub(super) guess: Option<String>,
}

/// One file's column in a group.
struct GroupMember {
    /// The places of its file, and of itself there.
    position: [usize; 2],
    matched: SourceColumn,
    claimed: ClaimedColumn,
    values: ColumnValues,
    is_settled: bool,
    has_header: bool,
}

/// Columns that hold the same, in the order of their files. There is at least one.
struct ColumnGroup(Vec<GroupMember>);

impl ColumnValues {
    pub(super) fn note(&mut self, cell: &StatedCell<'_>) {
        if self.unit.is_none() && !cell.unit.is_empty() {
            self.unit = Some(cell.unit.to_owned());
        }
        match cell.value {
            StatedValue::Text(text) if numeral(text).is_some() => {
                self.has_numerals = true;
                self.has_trailing_zeros |= text.contains('.') && text.ends_with('0');
            }
            StatedValue::Text(text) if text.parse::<u128>().is_ok() => self.has_codes = true,
            StatedValue::Text(text) => {
                self.has_words = true;
                self.separators
                    .extend(text.chars().filter(|it| SEPARATORS.contains(it)));
            }
            StatedValue::Number(number) => {
                self.has_numbers = true;
                self.has_fractions |= number.fract() != 0.0;
            }
        }
    }
}

/// The number that a text is, unless it has a sign, zeros or digits that a number would lose.
pub(super) fn numeral(text: &str) -> Option<f64> {
    let number: f64 = serde_json::from_str(text).ok()?;
    (text.contains('.') || number.to_string() == text).then_some(number)
}

/// Changes the mappings of the new files. Different groups get different predicates.
pub(super) fn name_columns(
    files: &mut [DraftedFile],
    groups: Vec<Vec<SourceColumn>>,
) -> Vec<MergedColumn> {
    let mut groups = Vec::from_iter(
        groups
            .into_iter()
            .filter_map(|it| ColumnGroup::of(it, files)),
    );
    groups.sort_by_key(|group| group.0.first().map(|it| it.position));
    let mut rivals = BTreeMap::<_, usize>::new();
    for group in &groups {
        *rivals.entry(group.plain_name()).or_default() += 1;
    }
    let members = groups.iter().flat_map(|group| &group.0);
    let settled = members
        .filter(|it| it.is_settled)
        .map(|it| it.matched.name.clone());
    let mut taken = BTreeSet::from_iter(settled);
    let mut merged = Vec::new();
    for group in &groups {
        let has_namesake = rivals.get(&group.plain_name()) > Some(&1);
        let predicate = group.predicate(has_namesake, &mut taken);
        for member in group.0.iter().filter(|it| !it.is_settled) {
            if let Some(DraftedFile { file, .. }) = files.get_mut(member.position[0]) {
                file.mapping
                    .change_claimed(&member.claimed, group.rule(member, &predicate));
            }
        }
        merged.push(MergedColumn {
            guess: group.guess(&predicate),
            predicate,
        });
    }
    merged
}

impl ColumnGroup {
    /// `None` if rows name all its predicates: a mapping cannot change those.
    fn of(columns: Vec<SourceColumn>, files: &[DraftedFile]) -> Option<Self> {
        let member = |matched: SourceColumn| {
            let (file, number) = files
                .iter()
                .zip(0..)
                .find(|(it, _)| it.file.source() == matched.source)?;
            let (claimed, place) = file
                .columns
                .iter()
                .zip(0..)
                .find(|(it, _)| it.predicate == matched.name)?;
            Some(GroupMember {
                position: [number, place],
                claimed: claimed.clone(),
                values: file.values.get(&matched.name)?.clone(),
                is_settled: !file.is_new,
                has_header: file.file.place.header != Some(0),
                matched,
            })
        };
        let mut members = Vec::from_iter(columns.into_iter().filter_map(member));
        members.sort_by_key(|it| it.position);
        (!members.is_empty()).then_some(Self(members))
    }

    /// The member after which it is named.
    fn lead(&self) -> &GroupMember {
        let lead = self
            .0
            .iter()
            .min_by_key(|it| (!it.is_settled, !it.has_header));
        lead.expect("a group has a member")
    }

    /// Without a unit at its end, which the header of the merged table has anyway.
    fn plain_name(&self) -> String {
        let GroupMember {
            matched, values, ..
        } = self.lead();
        let suffix = values
            .unit
            .as_ref()
            .map(|it| format!("_{}", it.to_lowercase()));
        let bare = suffix.and_then(|it| matched.name.strip_suffix(&it));
        bare.unwrap_or(&matched.name).to_owned()
    }

    /// Its plain name if that is clear, and else one that begins with its source.
    fn predicate(&self, has_namesake: bool, taken: &mut BTreeSet<String>) -> String {
        let lead = self.lead();
        if lead.is_settled {
            return lead.matched.name.clone();
        }
        let mut name = self.plain_name();
        if has_namesake && self.0.len() == 1 || !lead.has_header || taken.contains(&name) {
            name = format!(
                "{}_{}",
                lead.matched.source.replace('-', "_"),
                lead.matched.name
            );
        }
        while !taken.insert(name.clone()) {
            name.push('_');
        }
        name
    }

    fn rule(&self, member: &GroupMember, predicate: &str) -> ColumnRule {
        // Bare numbers are in the unit of a column that has the same numbers.
        let unit_of = |source: &String| {
            let alike = self.0.iter().find(|it| it.matched.source == *source)?;
            Template::parse(alike.values.unit.as_ref()?)
        };
        let unit = member.matched.alike.iter().find_map(unit_of);
        ColumnRule {
            predicate: Some(predicate.to_owned()),
            unit: unit.filter(|_| member.values.unit.is_none()),
            column_type: self.column_type(&member.values),
            separator: self.separator(&member.values).map(String::from),
            ..ColumnRule::default()
        }
    }

    /// Where other files have lists, a sign in a member's texts that none of their values has.
    fn separator(&self, own: &ColumnValues) -> Option<char> {
        let lists = || self.0.iter().map(|it| &it.values).filter(|it| it.has_lists);
        lists().next()?;
        let mut signs = SEPARATORS
            .into_iter()
            .filter(|it| own.separators.contains(it));
        signs.find(|sign| lists().all(|it| !it.separators.contains(sign)))
    }

    /// What a member must be read as, so that equal values agree in all files.
    fn column_type(&self, own: &ColumnValues) -> Option<ColumnType> {
        let any = |has: fn(&ColumnValues) -> bool| self.0.iter().any(|it| has(&it.values));
        let is_named = self.0.iter().any(|it| holds_codes(&it.matched.name));
        let is_measured = any(|it| it.unit.is_some()) || !is_named && any(|it| it.has_fractions);
        let has_codes = any(|it| it.has_codes || it.has_numerals && it.has_words)
            || is_named && any(|it| it.has_trailing_zeros);
        if has_codes && !is_measured {
            return Some(ColumnType::Text);
        }
        (own.has_numerals && !own.has_words && any(|it| it.has_numbers))
            .then_some(ColumnType::Number)
    }

    fn guess(&self, predicate: &str) -> Option<String> {
        let renamed = self
            .0
            .iter()
            .filter(|it| !it.is_settled && it.matched.name != predicate);
        let renamed = renamed.map(|it| format!("{} in {}", it.matched.name, it.matched.source));
        let renamed = Vec::from_iter(renamed).join(", ");
        match self.0.as_slice() {
            _ if renamed.is_empty() => None,
            [only] => (only.has_header && self.plain_name() != predicate)
                .then(|| format!("{predicate} = {renamed}, whose values no other file has")),
            _ => Some(format!("{predicate} = {renamed}")),
        }
    }
}

//! Names that are joined so far, each group under its preferred name.

use crate::table::SourceSet;

/// Disjoint sets of the rows, or of the columns, of a table.
pub(crate) struct NameGroups<'t> {
    names: Vec<&'t str>,
    /// Maps each name's index to the index of its group's preferred name.
    preferred: Vec<u32>,
    /// The groups, each at the index of its preferred name.
    groups: Vec<NameGroup>,
}

#[derive(Default)]
pub(crate) struct NameGroup {
    pub(crate) members: Vec<u32>,
    pub(crate) sources: SourceSet,
}

impl<'t> NameGroups<'t> {
    /// Puts each name in a group of its own.
    pub(crate) fn new(named: impl Iterator<Item = (&'t str, &'t SourceSet)>) -> Self {
        let (names, groups): (Vec<_>, _) = (named.zip(0..))
            .map(|((name, sources), place)| {
                let (members, sources) = (vec![place], sources.clone());
                (name, NameGroup { members, sources })
            })
            .unzip();
        Self {
            preferred: (0..).take(names.len()).collect(),
            names,
            groups,
        }
    }

    pub(crate) fn of(&self, name: u32) -> &NameGroup {
        &self.groups[self.preferred[name as usize] as usize]
    }

    pub(crate) fn are_joined(&self, [one, other]: [u32; 2]) -> bool {
        self.preferred[one as usize] == self.preferred[other as usize]
    }

    pub(crate) fn share_a_source(&self, [one, other]: [u32; 2]) -> bool {
        !self.of(one).sources.is_disjoint(&self.of(other).sources)
    }

    /// Pairs each member of `one`'s group with each member of `other`'s.
    pub(crate) fn pairs_across(&self, [one, other]: [u32; 2]) -> impl Iterator<Item = [u32; 2]> {
        let others = &self.of(other).members;
        (self.of(one).members.iter()).flat_map(|one| others.iter().map(|other| [*one, *other]))
    }

    /// Joins the groups of two names. Returns their former preferred names, with the winner last:
    /// the one that more sources use, or else the less abbreviated one.
    pub(crate) fn join(&mut self, names: [u32; 2]) -> [u32; 2] {
        let mut preferred = names.map(|name| self.preferred[name as usize]);
        preferred.sort_by_key(|place| {
            let name = self.names[*place as usize];
            let sources = self.of(*place).sources.len();
            (sources, !name.contains(['.', ',', '(']), name.len())
        });
        self.absorb(preferred);
        preferred
    }

    /// Joins two groups, given by their preferred names, under the second.
    pub(crate) fn absorb(&mut self, [from, to]: [u32; 2]) {
        let joining = std::mem::take(&mut self.groups[from as usize]);
        for member in &joining.members {
            self.preferred[*member as usize] = to;
        }
        let group = &mut self.groups[to as usize];
        group.members.extend(joining.members);
        group.sources.extend(&joining.sources);
    }

    /// Returns, for each name, the index of its group's preferred name.
    pub(crate) fn preferred(&self) -> &[u32] {
        &self.preferred
    }
}

//! The graph of names linked by aliases: which names belong together, and which is preferred.
//!
//! The graph does no I/O, and serves both subjects and predicates.

use model::{RecordId, SubjectPrefix};
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::fmt::Display;
use std::ops::Bound;
use std::sync::Arc;

/// Maximum number of names for one entity. Beyond that its aliases are not followed, and answers
/// say so.
pub(crate) const NAMES_MAX: usize = 256;

/// The queried names for which an alias applies. A curator who is limited to prefixes affects only
/// names under those prefixes.
#[derive(Clone, Debug, Default)]
pub(crate) struct AliasReach {
    /// Whether the alias applies under each of these prefixes. The longest match decides.
    pub(crate) under: BTreeMap<SubjectPrefix, bool>,
    /// Whether the alias applies to names that match no prefix in `under`.
    pub(crate) elsewhere: bool,
}

impl AliasReach {
    pub(crate) const EVERYWHERE: Self = Self {
        under: BTreeMap::new(),
        elsewhere: true,
    };

    pub(crate) fn covers(&self, name: &impl Display) -> bool {
        let mut longest_first = self.under.iter().rev();
        let deciding = longest_first.find(|(prefix, _)| prefix.covers(&name.to_string()));
        deciding.map_or(self.elsewhere, |(_, counts)| *counts)
    }
}

/// Tests whether the caller may see a name. Aliases that involve a hidden name are ignored.
pub(crate) type SeenNames<'a, Name> = &'a dyn Fn(&Name) -> bool;

/// For each name, the names that an alias links it with.
#[derive(Clone, Debug)]
pub(crate) struct NameGraph<Name>(BTreeMap<Name, BTreeMap<Name, NameLink>>);

/// All aliases between one name and another, the newest last.
#[derive(Clone, Debug, Default)]
struct NameLink(Vec<LinkingAlias>);

#[derive(Clone, Debug)]
struct LinkingAlias {
    id: RecordId,
    prefers_other: bool,
    reach: AliasReach,
}

impl NameLink {
    fn prefers_other(&self) -> bool {
        self.0.last().is_some_and(|newest| newest.prefers_other)
    }
}

impl<Name> Default for NameGraph<Name> {
    fn default() -> Self {
        Self(BTreeMap::new())
    }
}

impl<Name: Ord + Clone + Display> NameGraph<Name> {
    /// Adds an alias. Aliases must be added oldest first.
    pub(crate) fn link(&mut self, id: RecordId, from: &Name, to: &Name, reach: &AliasReach) {
        for (name, other, prefers_other) in [(from, to, true), (to, from, false)] {
            let links = self.0.entry(name.clone()).or_default();
            let NameLink(aliases) = links.entry(other.clone()).or_default();
            aliases.reserve_exact(1);
            aliases.push(LinkingAlias {
                id,
                prefers_other,
                reach: reach.clone(),
            });
        }
    }

    /// Removes an alias, as if it had never been added.
    pub(crate) fn unlink(&mut self, id: RecordId, from: &Name, to: &Name) {
        for (name, other) in [(from, to), (to, from)] {
            if let Some(links) = self.0.get_mut(name)
                && let Some(NameLink(aliases)) = links.get_mut(other)
            {
                aliases.retain(|it| it.id != id);
                if aliases.is_empty() {
                    links.remove(other);
                }
                if links.is_empty() {
                    self.0.remove(name);
                }
            }
        }
    }

    /// Iterates in ascending order over the names that have an alias, from `first` until `wanted`
    /// returns `false`.
    pub(crate) fn linked<'a>(
        &'a self,
        first: Option<&Name>,
        wanted: impl Fn(&Name) -> bool + 'a,
        is_seen: SeenNames<'a, Name>,
    ) -> impl Iterator<Item = &'a Name> {
        let first = first.map_or(Bound::Unbounded, Bound::Included);
        let names = self.0.range::<Name, _>((first, Bound::Unbounded));
        names
            .take_while(move |(name, _)| wanted(name))
            .filter(move |(name, links)| is_seen(name) && links.keys().any(is_seen))
            .map(|(name, _)| name)
    }

    /// Whether `name` has an alias that `is_seen` accepts.
    pub(crate) fn is_linked(&self, name: &Name, is_seen: SeenNames<'_, Name>) -> bool {
        let links = self.0.get(name);
        links.is_some_and(|links| links.keys().any(is_seen))
    }

    /// Returns `names`, followed by their aliases that apply to a query for the first name, nearest
    /// first. Aliases are followed in both directions. Returns `None` if the total exceeds
    /// [`NAMES_MAX`].
    pub(crate) fn names(&self, names: &[Name], is_seen: SeenNames<'_, Name>) -> Option<Vec<Name>> {
        self.names_for(names.first()?, names, is_seen)
    }

    /// Expands `names` with the aliases that apply to a query for `asked`. Returns `None` if the
    /// total exceeds `NAMES_MAX`.
    pub(crate) fn names_for(
        &self,
        asked: &Name,
        names: &[Name],
        is_seen: SeenNames<'_, Name>,
    ) -> Option<Vec<Name>> {
        let counts = |link: &NameLink| link.0.iter().any(|it| it.reach.covers(asked));
        let names = self.walk(names, is_seen, &counts, NAMES_MAX + 1);
        (names.len() <= NAMES_MAX).then(|| names.into_iter().cloned().collect())
    }

    /// Groups `name` and all names connected to it into the rows of a list. Maps each name to the
    /// names of the row that holds its claims, displayed name first, or to an empty slice if no row
    /// does.
    ///
    /// A row is shown under the most preferred name that `is_listed`.
    pub(crate) fn rows(
        &self,
        name: &Name,
        is_seen: SeenNames<'_, Name>,
        is_listed: SeenNames<'_, Name>,
    ) -> BTreeMap<Name, Arc<[Name]>> {
        let connected = self.walk(std::slice::from_ref(name), is_seen, &|_| true, usize::MAX);
        let mut rows = BTreeMap::new();
        for shown in self.by_preference(&connected, is_seen) {
            if is_listed(shown) && !rows.contains_key(shown) {
                let alone = std::slice::from_ref(shown);
                let row = self.names(alone, is_seen);
                let row: Arc<[Name]> = row.map_or_else(|| alone.into(), Arc::from);
                for name in row.iter() {
                    rows.entry(name.clone()).or_insert_with(|| Arc::clone(&row));
                }
            }
        }
        for name in connected {
            rows.entry(name.clone()).or_default();
        }
        rows
    }

    /// Sorts names by preference: first those that point to no other name, then by distance from
    /// such a name, and last those in a cycle. The smaller name wins a tie.
    fn by_preference<'a>(
        &'a self,
        names: &[&'a Name],
        is_seen: SeenNames<'_, Name>,
    ) -> Vec<&'a Name> {
        let is_end = |name: &Name| {
            let mut links = self.links(name);
            !links.any(|(other, link)| link.prefers_other() && is_seen(other))
        };
        let ends = names.iter().copied().filter(|name| is_end(name));
        let mut waiting: VecDeque<_> = ends.map(|name| (name, 0)).collect();
        let mut distances = BTreeMap::new();
        while let Some((name, distance)) = waiting.pop_front() {
            if !distances.contains_key(name) {
                distances.insert(name, distance);
                let links = self.links(name);
                let pointing =
                    links.filter(|(other, link)| !link.prefers_other() && is_seen(other));
                waiting.extend(pointing.map(|(other, _)| (other, distance + 1)));
            }
        }
        let mut names = names.to_vec();
        names.sort_by_cached_key(|name| (*distances.get(name).unwrap_or(&usize::MAX), *name));
        names
    }

    /// Collects at most `max` names, breadth first from `start`.
    fn walk<'a>(
        &'a self,
        start: &'a [Name],
        is_seen: SeenNames<'_, Name>,
        counts: &dyn Fn(&NameLink) -> bool,
        max: usize,
    ) -> Vec<&'a Name> {
        let mut names: Vec<_> = start.iter().collect();
        let mut known: BTreeSet<_> = start.iter().collect();
        let mut at = 0;
        while let Some(name) = names.get(at).copied() {
            at += 1;
            let links = self.links(name);
            let new =
                links.filter(|(other, link)| is_seen(other) && counts(link) && known.insert(other));
            names.extend(new.map(|(other, _)| other).take(max - names.len()));
        }
        names
    }

    fn links<'a>(
        &'a self,
        name: &Name,
    ) -> impl Iterator<Item = (&'a Name, &'a NameLink)> + use<'a, Name> {
        self.0.get(name).into_iter().flatten()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const ID: RecordId = RecordId([0; 32]);

    /// Renders the rows of a list of the lower-case names. The name `?` is hidden, and repeating an
    /// alias removes it.
    fn rows(aliases: &str) -> String {
        let mut graph = NameGraph::default();
        let mut known = BTreeSet::new();
        for alias in aliases.split(' ') {
            let [from, to]: [char; 2] = Vec::from_iter(alias.chars()).try_into().unwrap();
            let id = RecordId(blake3::hash(alias.as_bytes()).into());
            match known.insert(id) {
                true => graph.link(id, &from, &to, &AliasReach::EVERYWHERE),
                false => graph.unlink(id, &from, &to),
            }
        }
        let rows = graph.rows(&'a', &|name| *name != '?', &|name| name.is_lowercase());
        let rows: BTreeSet<String> = rows.values().map(|row| row.iter().collect()).collect();
        Vec::from_iter(rows).join(" ")
    }

    #[test]
    fn a_row_is_shown_under_the_most_preferred_name_that_is_listed() {
        for (aliases, expected) in [
            ("ab", "ba"),
            ("ab bc", "cba"),
            ("ab ba", "ab"),
            ("ba ab", "ba"),
            ("ac ab", "bac"),
            ("ab bc ca", "abc"),
            ("ab bZ", "bZa"),
            ("aZ bZ", "aZb"),
            ("a? b?", "a"),
            ("ab b?", "ba"),
            ("ab ab", "a"),
            ("ab bc bc", "ba"),
            ("ab ba ba", "ba"),
            ("ab ba ab", "ab"),
        ] {
            assert_eq!(rows(aliases), expected, "{aliases}");
        }
    }

    #[test]
    fn too_many_names_are_not_joined_at_all() {
        let mut graph = NameGraph::default();
        for name in 1..NAMES_MAX {
            graph.link(ID, &name, &0, &AliasReach::EVERYWHERE);
        }
        assert_eq!(graph.names(&[7], &|_| true).unwrap().len(), NAMES_MAX);
        graph.link(ID, &NAMES_MAX, &0, &AliasReach::EVERYWHERE);
        assert_eq!(graph.names(&[7], &|_| true), None);
        let rows = graph.rows(&7, &|_| true, &|_| true);
        assert!(rows.iter().all(|(name, row)| **row == [*name]));
    }

    #[test]
    fn the_alias_of_a_curator_with_prefixes_changes_no_row_outside_of_them() {
        let own = AliasReach {
            under: [(SubjectPrefix::parse("own/").unwrap(), true)].into(),
            elsewhere: false,
        };
        let mut graph = NameGraph::default();
        graph.link(ID, &"own/a", &"own/b", &own);
        graph.link(ID, &"own/b", &"other", &AliasReach::EVERYWHERE);
        let rows = graph.rows(&"other", &|_| true, &|_| true);
        assert_eq!(
            graph.names_for(&"other", &["own/a"], &|_| true).unwrap(),
            ["own/a"]
        );
        assert_eq!(*rows["other"], ["other", "own/b"]);
        assert_eq!(*rows["own/a"], ["own/a", "own/b", "other"]);
    }
}

//! The graph of names linked by aliases: which names belong together, and which is preferred.
//!
//! The graph does no I/O, and serves both subjects and predicates.

use model::shared_map::members_past;
use model::{RecordId, SharedSet, Stamp, SubjectPrefix};
use std::cmp::{Ordering, Reverse};
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::fmt::Display;
use std::sync::Arc;

/// Maximum number of names for one entity. Beyond that its aliases are not followed, and answers
/// say so.
pub(crate) const NAMES_MAX: usize = 256;

/// The queried names for which an alias applies. A curator who is limited to prefixes affects only
/// names under those prefixes.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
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

/// Aliases, ordered by id and by each of their names. Each alias is stored once, and clones of the
/// graph share all that they have in common.
#[derive(Clone, Debug)]
pub(crate) struct NameGraph<Name: Ord> {
    by_id: SharedSet<LinkById<Name>>,
    ends: SharedSet<LinkEnd<Name>>,
}

/// An alias in force: `to` is the preferred name of `from`.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct NameLink<Name> {
    pub(crate) id: RecordId,
    pub(crate) stamp: Stamp,
    pub(crate) from: Name,
    pub(crate) to: Name,
    pub(crate) reach: Arc<AliasReach>,
}

#[derive(Clone, Debug)]
struct LinkById<Name>(Arc<NameLink<Name>>);

/// An alias as seen from one of its two names.
#[derive(Clone, Debug)]
struct LinkEnd<Name> {
    link: Arc<NameLink<Name>>,
    prefers_other: bool,
}

impl<Name> LinkById<Name> {
    fn key(&self) -> &RecordId {
        &self.0.id
    }
}

impl<Name> LinkEnd<Name> {
    fn both(link: &Arc<NameLink<Name>>) -> [Self; 2] {
        [true, false].map(|prefers_other| Self {
            link: Arc::clone(link),
            prefers_other,
        })
    }

    fn name(&self) -> &Name {
        match self.prefers_other {
            true => &self.link.from,
            false => &self.link.to,
        }
    }

    fn other(&self) -> &Name {
        match self.prefers_other {
            true => &self.link.to,
            false => &self.link.from,
        }
    }

    /// Among the aliases between two names, the newest sorts first.
    fn key(&self) -> (&Name, &Name, Reverse<(Stamp, &RecordId)>) {
        (
            self.name(),
            self.other(),
            Reverse((self.link.stamp, &self.link.id)),
        )
    }
}

/// Makes types compare by their method `key`.
macro_rules! ordered_by_key {
    ($($entry:ident),*) => {$(
        impl<Name: Ord> Ord for $entry<Name> {
            fn cmp(&self, other: &Self) -> Ordering {
                Ord::cmp(&self.key(), &other.key())
            }
        }

        impl<Name: Ord> PartialOrd for $entry<Name> {
            fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
                Some(self.cmp(other))
            }
        }

        impl<Name: Ord> PartialEq for $entry<Name> {
            fn eq(&self, other: &Self) -> bool {
                self.key() == other.key()
            }
        }

        impl<Name: Ord> Eq for $entry<Name> {}
    )*};
}

ordered_by_key!(LinkById, LinkEnd);

impl<Name: Ord> Default for NameGraph<Name> {
    fn default() -> Self {
        Self {
            by_id: SharedSet::default(),
            ends: SharedSet::default(),
        }
    }
}

impl<Name: Ord + Clone + Display> NameGraph<Name> {
    /// The number of aliases.
    pub(crate) fn len(&self) -> usize {
        self.by_id.len()
    }

    /// Returns the alias with this id.
    pub(crate) fn get(&self, id: &RecordId) -> Option<&Arc<NameLink<Name>>> {
        let LinkById(link) = members_past(&self.by_id, |it| it.key() < id).next()?;
        (link.id == *id).then_some(link)
    }

    /// Iterates in id order over the aliases after `id`, or over all for `None`.
    pub(crate) fn after(&self, id: Option<RecordId>) -> impl Iterator<Item = &NameLink<Name>> {
        let links = members_past(&self.by_id, |it| Some(*it.key()) <= id);
        links.map(|LinkById(link)| &**link)
    }

    /// Adds an alias, or replaces the alias with its id. Returns whether the id is new.
    pub(crate) fn link(&mut self, link: Arc<NameLink<Name>>) -> bool {
        let is_new = match self.get(&link.id) {
            Some(former) if *former == link => return false,
            Some(_) => self.unlink(&link.id).is_none(),
            None => true,
        };
        for end in LinkEnd::both(&link) {
            self.ends.insert(end);
        }
        self.by_id.insert(LinkById(link));
        is_new
    }

    /// Removes an alias, as if it had never been added, and returns it.
    pub(crate) fn unlink(&mut self, id: &RecordId) -> Option<Arc<NameLink<Name>>> {
        let link = Arc::clone(self.get(id)?);
        for end in LinkEnd::both(&link) {
            self.ends.remove(&end);
        }
        self.by_id.remove(&LinkById(Arc::clone(&link)));
        Some(link)
    }

    /// Iterates in ascending order over the names that have an alias, from `first` until `wanted`
    /// returns `false`.
    pub(crate) fn linked<'a>(
        &'a self,
        first: Option<&Name>,
        wanted: impl Fn(&Name) -> bool + 'a,
        is_seen: SeenNames<'a, Name>,
    ) -> impl Iterator<Item = &'a Name> {
        let ends = members_past(&self.ends, |end| Some(end.name()) < first);
        let mut previous = None;
        ends.take_while(move |end| wanted(end.name()))
            .filter(move |end| is_seen(end.name()) && is_seen(end.other()))
            .map(LinkEnd::name)
            .filter(move |name| previous.replace(*name) != Some(*name))
    }

    /// Whether `name` has an alias that `is_seen` accepts.
    pub(crate) fn is_linked(&self, name: &Name, is_seen: SeenNames<'_, Name>) -> bool {
        self.ends_at(name).any(|end| is_seen(end.other()))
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
        let counts = |link: &NameLink<Name>| link.reach.covers(asked);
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
            let mut links = self.newest_ends_at(name);
            !links.any(|end| end.prefers_other && is_seen(end.other()))
        };
        let ends = names.iter().copied().filter(|name| is_end(name));
        let mut waiting: VecDeque<_> = ends.map(|name| (name, 0)).collect();
        let mut distances = BTreeMap::new();
        while let Some((name, distance)) = waiting.pop_front() {
            if !distances.contains_key(name) {
                distances.insert(name, distance);
                let links = self.newest_ends_at(name);
                let pointing = links.filter(|end| !end.prefers_other && is_seen(end.other()));
                waiting.extend(pointing.map(|end| (end.other(), distance + 1)));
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
        counts: &dyn Fn(&NameLink<Name>) -> bool,
        max: usize,
    ) -> Vec<&'a Name> {
        let mut names: Vec<_> = start.iter().collect();
        let mut known: BTreeSet<_> = start.iter().collect();
        let mut at = 0;
        while let Some(name) = names.get(at).copied() {
            at += 1;
            let links = self.ends_at(name).filter(|end| counts(&end.link));
            let new = (links.map(LinkEnd::other)).filter(|it| is_seen(it) && known.insert(*it));
            names.extend(new.take(max - names.len()));
        }
        names
    }

    /// The aliases of a name, in the order of their other names.
    fn ends_at<'a>(&'a self, name: &'a Name) -> impl Iterator<Item = &'a LinkEnd<Name>> {
        let ends = members_past(&self.ends, |end| end.name() < name);
        ends.take_while(move |end| end.name() == name)
    }

    /// The newest alias between a name and each other name, which decides the preference.
    fn newest_ends_at<'a>(&'a self, name: &'a Name) -> impl Iterator<Item = &'a LinkEnd<Name>> {
        let mut previous = None;
        (self.ends_at(name)).filter(move |&end| previous.replace(end.other()) != Some(end.other()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn link<Name: Display>(from: Name, to: Name, reach: AliasReach) -> NameLink<Name> {
        NameLink {
            id: RecordId(blake3::hash(format!("{from} {to}").as_bytes()).into()),
            stamp: Stamp::ZERO,
            from,
            to,
            reach: Arc::new(reach),
        }
    }

    /// Renders the rows of a list of the lower-case names. The name `?` is hidden, and repeating an
    /// alias removes it.
    fn rows(aliases: &str) -> String {
        let mut graph = NameGraph::default();
        for (alias, ms) in aliases.split(' ').zip(1..) {
            let [from, to]: [char; 2] = Vec::from_iter(alias.chars()).try_into().unwrap();
            let mut link = link(from, to, AliasReach::EVERYWHERE);
            link.stamp = Stamp::end_of_ms(ms);
            if graph.unlink(&link.id).is_none() {
                graph.link(Arc::new(link));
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
            graph.link(link(name, 0, AliasReach::EVERYWHERE).into());
        }
        assert_eq!(graph.names(&[7], &|_| true).unwrap().len(), NAMES_MAX);
        graph.link(link(NAMES_MAX, 0, AliasReach::EVERYWHERE).into());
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
        graph.link(link("own/a", "own/b", own).into());
        graph.link(link("own/b", "other", AliasReach::EVERYWHERE).into());
        let rows = graph.rows(&"other", &|_| true, &|_| true);
        assert_eq!(
            graph.names_for(&"other", &["own/a"], &|_| true).unwrap(),
            ["own/a"]
        );
        assert_eq!(*rows["other"], ["other", "own/b"]);
        assert_eq!(*rows["own/a"], ["own/a", "own/b", "other"]);
    }
}

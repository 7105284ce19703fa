//! Prior knowledge for matching: which names are known to be the same, or different.

use std::collections::{BTreeMap, BTreeSet};

/// Names that aliases connect, in whichever direction.
#[derive(Clone, Debug, Default)]
pub struct JoinedNames {
    /// Maps each name to its group's representative. Representatives have no entry.
    roots: BTreeMap<String, String>,
}

/// The accepted and the rejected aliases of subjects, or of columns.
#[derive(Clone, Debug, Default)]
pub struct KnownNames {
    /// Names that aliases already join. They are not proposed again.
    pub same: JoinedNames,
    /// Pairs of group representatives known to differ, keyed by the one that sorts first.
    different: BTreeMap<String, BTreeSet<String>>,
}

impl JoinedNames {
    /// Returns the representative of the group that `name` belongs to.
    pub fn root<'n>(&'n self, name: &'n str) -> &'n str {
        self.roots.get(name).map_or(name, String::as_str)
    }

    /// Whether two names are known to mean the same thing, directly or through other names.
    pub fn joins(&self, [one, other]: [&str; 2]) -> bool {
        self.root(one) == self.root(other)
    }
}

/// Union-find with path halving, over pairs of which the second name is preferred.
impl<'n> FromIterator<[&'n str; 2]> for JoinedNames {
    fn from_iter<I: IntoIterator<Item = [&'n str; 2]>>(pairs: I) -> Self {
        let root = |parents: &mut BTreeMap<&'n str, &'n str>, mut name: &'n str| {
            while let Some(&parent) = parents.get(name) {
                let further = parents.get(parent).copied().unwrap_or(parent);
                parents.insert(name, further);
                name = further;
            }
            name
        };
        let mut parents = BTreeMap::new();
        for pair in pairs {
            let [from, to] = pair.map(|name| root(&mut parents, name));
            parents.extend((from != to).then_some((from, to)));
        }
        let names = Vec::from_iter(parents.keys().copied()).into_iter();
        let roots = names.map(|name| (name.to_owned(), root(&mut parents, name).to_owned()));
        Self {
            roots: roots.collect(),
        }
    }
}

impl KnownNames {
    /// Combines aliases with rejected pairs. A rejection applies to all aliases of both names.
    pub fn new<'n>(same: JoinedNames, refused: impl IntoIterator<Item = [&'n str; 2]>) -> Self {
        let mut different = BTreeMap::<_, BTreeSet<_>>::new();
        for pair in refused {
            let [one, other] = pair.map(|name| same.root(name));
            let greater = different.entry(one.min(other).to_owned()).or_default();
            greater.insert(one.max(other).to_owned());
        }
        Self { same, different }
    }

    pub(crate) fn are_different(&self, names: [&str; 2]) -> bool {
        let [one, other] = names.map(|name| self.same.root(name));
        (self.different.get(one.min(other))).is_some_and(|it| it.contains(one.max(other)))
    }
}

#[test]
fn a_refusal_reaches_names_over_forks_and_cycles() {
    let aliases = [["a", "b"], ["a", "c"], ["x", "y"], ["y", "z"], ["z", "x"]];
    let known = KnownNames::new(aliases.into_iter().collect(), [["b", "x"]]);
    assert!(known.are_different(["z", "c"]) && known.same.joins(["b", "c"]));
    assert!(!known.are_different(["a", "q"]) && !known.same.joins(["a", "x"]));
}

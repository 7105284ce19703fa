//! An ordered map whose clones share memory: a persistent B-tree.
//!
//! Cloning takes constant time, and a change copies only the nodes on its path. So the rulings on a
//! million agents can be handed to every query, and changed while queries use them.
//!
//! Nodes are split when they are full, and removed when they are empty. They are never merged, so
//! the depth is logarithmic in the number of insertions.

use std::fmt;
use std::sync::Arc;

/// Maximum number of entries in a leaf, and of children in a branch.
const WIDTH_MAX: usize = 16;

/// An ordered map with constant-time clones.
#[derive(Clone)]
pub struct SharedMap<K, V> {
    root: Option<Arc<MapNode<K, V>>>,
    len: usize,
}

/// An ordered set with constant-time clones.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SharedSet<K: Ord>(SharedMap<K, ()>);

/// Iterates over a [`SharedMap`] in the order of its keys.
#[derive(Debug)]
pub struct MapEntries<'a, K, V> {
    root: Option<&'a MapNode<K, V>>,
    /// The rest of the current leaf; empty at the end.
    leaf: &'a [(K, V)],
}

/// A node of the tree. It is never empty.
#[derive(Clone, Debug)]
enum MapNode<K, V> {
    Leaf(Vec<(K, V)>),
    /// The children, each with its smallest key.
    Branch(Vec<(K, Arc<Self>)>),
}

impl<K: Ord, V> SharedMap<K, V> {
    /// The number of entries.
    pub fn len(&self) -> usize {
        self.len
    }

    /// Whether the map has no entries.
    pub fn is_empty(&self) -> bool {
        self.len == 0
    }

    /// The value of `key`, if it has one.
    pub fn get(&self, key: &K) -> Option<&V> {
        let mut node = self.root.as_deref()?;
        loop {
            match node {
                MapNode::Leaf(entries) => {
                    return Some(&entries.get(search(entries, key).ok()?)?.1);
                }
                MapNode::Branch(children) => node = &children.get(child_for(children, key))?.1,
            }
        }
    }

    /// Whether `key` has a value.
    pub fn contains_key(&self, key: &K) -> bool {
        self.get(key).is_some()
    }

    /// Iterates over all entries.
    pub fn iter(&self) -> MapEntries<'_, K, V> {
        let root = self.root.as_deref();
        let leaf = root.map(|root| root.leaf_from(&|_| false));
        MapEntries {
            root,
            leaf: leaf.unwrap_or_default(),
        }
    }

    /// Iterates over the entries whose keys are at least `first`.
    pub fn iter_from(&self, first: &K) -> MapEntries<'_, K, V> {
        self.iter_past(|key| key < first)
    }

    /// Iterates from the first key that is not skipped. All skipped keys must sort before the rest.
    pub fn iter_past(&self, is_skipped: impl Fn(&K) -> bool) -> MapEntries<'_, K, V> {
        let root = self.root.as_deref();
        let leaf = root.map(|root| root.leaf_from(&is_skipped));
        MapEntries {
            root,
            leaf: leaf.unwrap_or_default(),
        }
    }

    /// Iterates over the keys in ascending order.
    pub fn keys(&self) -> impl Iterator<Item = &K> + Clone {
        self.iter().map(|(key, _)| key)
    }

    /// Iterates over the values in the order of their keys.
    pub fn values(&self) -> impl Iterator<Item = &V> + Clone {
        self.iter().map(|(_, value)| value)
    }

    /// Removes all entries.
    pub fn clear(&mut self) {
        *self = Self::default();
    }
}

impl<K: Ord + Clone, V: Clone> SharedMap<K, V> {
    /// Sets the value of `key`, and returns its previous value.
    pub fn insert(&mut self, key: K, value: V) -> Option<V> {
        let root = (self.root).get_or_insert_with(|| Arc::new(MapNode::Leaf(Vec::new())));
        let node = Arc::make_mut(root);
        let previous = node.insert(key, value);
        if let Some(upper) = node.split() {
            let halves = [Arc::clone(root), Arc::new(upper)];
            *root = Arc::new(MapNode::Branch(
                halves.into_iter().filter_map(keyed).collect(),
            ));
        }
        self.len += usize::from(previous.is_none());
        previous
    }

    /// Removes `key`, and returns its value.
    pub fn remove(&mut self, key: &K) -> Option<V> {
        self.get(key)?; // an absent key copies no nodes
        let removed = Arc::make_mut(self.root.as_mut()?).remove(key)?;
        self.len -= 1;
        self.root.take_if(|root| root.first_key().is_none());
        Some(removed)
    }
}

impl<K: Ord> SharedSet<K> {
    /// Whether `key` is a member.
    pub fn contains(&self, key: &K) -> bool {
        self.0.contains_key(key)
    }

    /// Iterates over the members that are at least `first`, in ascending order.
    pub fn iter_from<'a>(&'a self, first: &K) -> impl Iterator<Item = &'a K> + use<'a, K> {
        self.0.iter_from(first).map(|(key, ())| key)
    }
}

impl<K: Ord + Clone> SharedSet<K> {
    /// Adds `key`, and returns whether it is new.
    pub fn insert(&mut self, key: K) -> bool {
        self.0.insert(key, ()).is_none()
    }

    /// Removes `key`, and returns whether it was a member.
    pub fn remove(&mut self, key: &K) -> bool {
        self.0.remove(key).is_some()
    }
}

impl<K: Ord, V> MapNode<K, V> {
    fn first_key(&self) -> Option<&K> {
        match self {
            Self::Leaf(entries) => entries.first().map(|(key, _)| key),
            Self::Branch(children) => children.first().map(|(key, _)| key),
        }
    }

    /// Finds the first entry that is not skipped, and returns its leaf from there on.
    fn leaf_from(&self, is_skipped: &impl Fn(&K) -> bool) -> &[(K, V)] {
        match self {
            Self::Leaf(entries) => {
                let skipped = entries.partition_point(|(key, _)| is_skipped(key));
                entries.get(skipped..).unwrap_or_default()
            }
            Self::Branch(children) => {
                let skipped = children.partition_point(|(key, _)| is_skipped(key));
                let rest = children.iter().skip(skipped.saturating_sub(1));
                let mut leaves = rest.map(|(_, child)| child.leaf_from(is_skipped));
                leaves.find(|leaf| !leaf.is_empty()).unwrap_or_default()
            }
        }
    }

    fn entries(&self) -> MapEntries<'_, K, V> {
        MapEntries {
            root: Some(self),
            leaf: self.leaf_from(&|_| false),
        }
    }

    /// Whether two trees have the same entries. Subtrees that they share are not visited.
    fn equals(&self, other: &Self) -> bool
    where
        V: PartialEq,
    {
        if std::ptr::eq(self, other) {
            return true;
        }
        if let (Self::Branch(own), Self::Branch(others)) = (self, other)
            && (own.iter().map(|(key, _)| key)).eq(others.iter().map(|(key, _)| key))
        {
            let mut pairs = own.iter().zip(others);
            return pairs.all(|((_, one), (_, other))| one.equals(other));
        }
        self.entries().eq(other.entries())
    }
}

impl<K: Ord + Clone, V: Clone> MapNode<K, V> {
    /// Inserts an entry. The caller must then [split](Self::split) this node.
    fn insert(&mut self, key: K, value: V) -> Option<V> {
        match self {
            Self::Leaf(entries) => match search(entries, &key) {
                Ok(place) => Some(std::mem::replace(&mut entries.get_mut(place)?.1, value)),
                Err(place) => {
                    entries.reserve_exact(1);
                    entries.insert(place, (key, value));
                    None
                }
            },
            Self::Branch(children) => {
                let place = child_for(children, &key);
                let (smallest, child) = children.get_mut(place)?;
                if key < *smallest {
                    smallest.clone_from(&key);
                }
                let child = Arc::make_mut(child);
                let previous = child.insert(key, value);
                if let Some(upper) = child.split().map(Arc::new).and_then(keyed) {
                    children.insert(place + 1, upper);
                }
                previous
            }
        }
    }

    /// If this node is too wide, removes its upper half and returns that.
    fn split(&mut self) -> Option<Self> {
        match self {
            Self::Leaf(entries) => upper_half(entries).map(Self::Leaf),
            Self::Branch(children) => upper_half(children).map(Self::Branch),
        }
    }

    /// Removes an entry. The caller must then drop this node if it is empty.
    fn remove(&mut self, key: &K) -> Option<V> {
        match self {
            Self::Leaf(entries) => {
                let place = search(entries, key).ok()?;
                Some(entries.remove(place).1)
            }
            Self::Branch(children) => {
                let place = child_for(children, key);
                let (smallest, child) = children.get_mut(place)?;
                let removed = Arc::make_mut(child).remove(key);
                match child.first_key() {
                    Some(first) => smallest.clone_from(first),
                    None => drop(children.remove(place)),
                }
                removed
            }
        }
    }
}

fn search<K: Ord, T>(items: &[(K, T)], key: &K) -> Result<usize, usize> {
    items.binary_search_by(|(other, _)| other.cmp(key))
}

/// The position of the child in which `key` belongs.
fn child_for<K: Ord, T>(children: &[(K, T)], key: &K) -> usize {
    search(children, key).unwrap_or_else(|place| place.saturating_sub(1))
}

fn upper_half<T>(items: &mut Vec<T>) -> Option<Vec<T>> {
    (items.len() > WIDTH_MAX).then(|| {
        let upper = items.split_off(WIDTH_MAX / 2);
        items.shrink_to_fit();
        upper
    })
}

fn keyed<K: Ord + Clone, V>(node: Arc<MapNode<K, V>>) -> Option<(K, Arc<MapNode<K, V>>)> {
    Some((node.first_key()?.clone(), node))
}

impl<'a, K: Ord, V> Iterator for MapEntries<'a, K, V> {
    type Item = (&'a K, &'a V);

    fn next(&mut self) -> Option<Self::Item> {
        let ((key, value), rest) = self.leaf.split_first()?;
        self.leaf = match rest {
            [] => self.root?.leaf_from(&|other| other <= key),
            rest => rest,
        };
        Some((key, value))
    }
}

impl<K, V> Clone for MapEntries<'_, K, V> {
    fn clone(&self) -> Self {
        Self { ..*self }
    }
}

impl<K, V> Default for SharedMap<K, V> {
    fn default() -> Self {
        Self { root: None, len: 0 }
    }
}

impl<K: Ord> Default for SharedSet<K> {
    fn default() -> Self {
        Self(SharedMap::default())
    }
}

impl<K: Ord, V: PartialEq> PartialEq for SharedMap<K, V> {
    fn eq(&self, other: &Self) -> bool {
        let roots = self.root.as_ref().zip(other.root.as_ref());
        self.len == other.len && roots.is_none_or(|(own, other)| own.equals(other))
    }
}

impl<K: Ord, V: Eq> Eq for SharedMap<K, V> {}

impl<K: Ord + fmt::Debug, V: fmt::Debug> fmt::Debug for SharedMap<K, V> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_map().entries(self.iter()).finish()
    }
}

impl<K: Ord + Clone, V: Clone> FromIterator<(K, V)> for SharedMap<K, V> {
    fn from_iter<I: IntoIterator<Item = (K, V)>>(entries: I) -> Self {
        let mut map = Self::default();
        for (key, value) in entries {
            map.insert(key, value);
        }
        map
    }
}

impl<K: Ord + Clone> Extend<K> for SharedSet<K> {
    fn extend<I: IntoIterator<Item = K>>(&mut self, keys: I) {
        for key in keys {
            self.insert(key);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;
    use std::collections::BTreeMap;

    proptest! {
        #[test]
        fn it_behaves_like_a_b_tree_map_and_clones_keep_their_entries(
            changes in prop::collection::vec((0_u16..600, prop::option::of(0_u8..2)), 0..1_500),
            first in 0_u16..600,
        ) {
            let mut map = SharedMap::default();
            let mut model = BTreeMap::new();
            let mut earlier = Vec::new();
            for (step, (key, value)) in changes.into_iter().enumerate() {
                let before = map.clone();
                let (previous, expected) = match value {
                    Some(value) => (map.insert(key, value), model.insert(key, value)),
                    None => (map.remove(&key), model.remove(&key)),
                };
                prop_assert_eq!(previous, expected);
                prop_assert_eq!(map == before, previous == value);
                if step % 100 == 0 {
                    earlier.push((map.clone(), model.clone()));
                }
            }
            for (map, model) in earlier.into_iter().chain([(map, model)]) {
                prop_assert_eq!(map.len(), model.len());
                prop_assert!(map.iter().eq(&model));
                prop_assert!(map.iter_from(&first).eq(model.range(first..)));
                prop_assert!((0..600).all(|key| map.get(&key) == model.get(&key)));
                prop_assert_eq!(map, SharedMap::from_iter(model));
            }
        }
    }

    #[test]
    fn a_map_can_be_emptied_and_filled_again() {
        let mut map = SharedMap::from_iter((0..5_000).map(|key| (key, key)));
        for key in 0..5_000 {
            assert_eq!(map.keys().next(), Some(&key));
            assert_eq!(map.remove(&key), Some(key));
        }
        assert_eq!(map, SharedMap::default());
        map.insert(7, 7);
        assert!(map.values().eq([&7]));
    }
}

//! Names for blank nodes, derived from what a file says about them.
//!
//! A name is a hash of the node's own statements, including those of the blank nodes below it, and
//! of the path that leads to it. Labels, order, syntax and other statements do not change it. Two
//! nodes of one file never share a name: those with the same hash are numbered.

use super::claim::graph_iri;
use oxrdf::{BlankNode, NamedOrBlankNode, Quad, Term};
use std::collections::BTreeMap;

/// Hashing rounds for blank nodes on a cycle. A name reflects statements up to this many links
/// away.
const CYCLE_ROUNDS: usize = 8;

type Digest = u128;

/// The names of a file's blank nodes.
#[derive(Debug)]
pub(super) struct BlankNames {
    numbers: BTreeMap<String, usize>,
    /// Each node's hash, and the count of earlier nodes with the same hash. Indexed by node number.
    names: Vec<(Digest, usize)>,
}

/// The RDF statements in one direction of a blank node: either outgoing or incoming.
#[derive(Clone, Debug, Default)]
struct NodeEdges {
    /// Hashes of the RDF statements that link this blank node to an IRI or a literal.
    ground: Vec<Digest>,
    /// Hashes of the RDF statements that link this blank node to another, each with the other's
    /// index.
    links: Vec<(Digest, usize)>,
}

impl BlankNames {
    pub(super) fn of<'a>(quads: impl Iterator<Item = &'a Quad> + Clone) -> Self {
        let mut numbers = BTreeMap::new();
        for node in quads.clone().flat_map(blank_ends).flatten() {
            let next = numbers.len();
            numbers.entry(node.as_str().to_owned()).or_insert(next);
        }
        let mut below = vec![NodeEdges::default(); numbers.len()];
        let mut above = below.clone();
        for quad in quads.filter(|quad| has_blank_node(quad)) {
            let [subject, object] =
                blank_ends(quad).map(|node| numbers.get(node?.as_str()).copied());
            let graph = graph_iri(&quad.graph_name).unwrap_or_default();
            let label = format!("<{graph}> {}", quad.predicate);
            if let Some(edges) = subject.and_then(|subject| below.get_mut(subject)) {
                edges.add(&label, object, &quad.object);
            }
            if let Some(edges) = object.and_then(|object| above.get_mut(object)) {
                edges.add(&label, subject, &quad.subject);
            }
        }
        // Identify a blank parent by its non-blank values, so that a node's name does not depend on
        // its siblings.
        let own: Vec<_> = below
            .iter()
            .map(|edges| of_set(edges.ground.clone()))
            .collect();
        for (label, parent) in above.iter_mut().flat_map(|edges| &mut edges.links) {
            *label = of_pair(*label, own.get(*parent).copied().unwrap_or_default());
        }
        let mut seen = BTreeMap::new();
        let both = digests(&below).into_iter().zip(digests(&above));
        let names = both.map(|(below, above)| {
            let digest = of_pair(below, above);
            let count = seen.entry(digest).and_modify(|count| *count += 1);
            (digest, *count.or_insert(0))
        });
        Self {
            numbers,
            names: names.collect(),
        }
    }

    /// Returns the name of a blank node. Panics if it was not in the statements given to `of`.
    pub(super) fn name(&self, node: &BlankNode) -> String {
        let number = self.numbers.get(node.as_str());
        match number.and_then(|number| self.names.get(*number)) {
            Some((digest, 0)) => format!("_:{digest:032x}"),
            Some((digest, twin)) => format!("_:{digest:032x}/{twin}"),
            None => unreachable!("every blank node was numbered"),
        }
    }
}

pub(super) fn has_blank_node(quad: &Quad) -> bool {
    blank_ends(quad).iter().any(Option::is_some)
}

fn blank_ends(quad: &Quad) -> [Option<&BlankNode>; 2] {
    let subject = match &quad.subject {
        NamedOrBlankNode::BlankNode(node) => Some(node),
        NamedOrBlankNode::NamedNode(_) => None,
    };
    let object = match &quad.object {
        Term::BlankNode(node) => Some(node),
        Term::NamedNode(_) | Term::Literal(_) => None,
    };
    [subject, object]
}

impl NodeEdges {
    fn add(&mut self, label: &str, blank: Option<usize>, other_end: &impl std::fmt::Display) {
        match blank {
            Some(number) => self.links.push((of_bytes(label.as_bytes()), number)),
            None => self
                .ground
                .push(of_bytes(format!("{label} {other_end}").as_bytes())),
        }
    }

    fn digest(&self, known: &[Digest]) -> Digest {
        let links = self.links.iter();
        let links = links.filter_map(|(label, to)| Some(of_pair(*label, *known.get(*to)?)));
        of_set(links.chain(self.ground.iter().copied()).collect())
    }
}

/// Hashes each node together with everything reachable from it. Avoids recursion, since an RDF list
/// is a chain with one node per item.
#[expect(clippy::indexing_slicing, reason = "links are numbers of nodes")]
fn digests(nodes: &[NodeEdges]) -> Vec<Digest> {
    let mut dependents = vec![Vec::new(); nodes.len()];
    for (from, edges) in nodes.iter().enumerate() {
        edges
            .links
            .iter()
            .for_each(|(_, to)| dependents[*to].push(from));
    }
    let mut missing: Vec<_> = nodes.iter().map(|edges| edges.links.len()).collect();
    let mut ready: Vec<_> = (0..nodes.len())
        .filter(|node| missing[*node] == 0)
        .collect();
    let mut known = vec![0; nodes.len()];
    while let Some(node) = ready.pop() {
        known[node] = nodes[node].digest(&known);
        for &dependent in &dependents[node] {
            missing[dependent] -= 1;
            ready.extend((missing[dependent] == 0).then_some(dependent));
        }
    }
    let cyclic: Vec<_> = (0..nodes.len()).filter(|node| missing[*node] > 0).collect();
    for _ in 0..CYCLE_ROUNDS {
        let next: Vec<_> = cyclic
            .iter()
            .map(|node| nodes[*node].digest(&known))
            .collect();
        cyclic
            .iter()
            .zip(next)
            .for_each(|(node, digest)| known[*node] = digest);
    }
    known
}

fn of_set(mut members: Vec<Digest>) -> Digest {
    members.sort_unstable();
    members.dedup();
    let bytes: Vec<_> = members.into_iter().map(Digest::to_be_bytes).collect();
    of_bytes(bytes.as_flattened())
}

fn of_pair(first: Digest, second: Digest) -> Digest {
    of_bytes([first.to_be_bytes(), second.to_be_bytes()].as_flattened())
}

fn of_bytes(bytes: &[u8]) -> Digest {
    let hash = blake3::hash(bytes);
    Digest::from_be_bytes(hash.as_bytes().first_chunk().copied().unwrap_or_default())
}

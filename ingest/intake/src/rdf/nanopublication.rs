//! Nanopublications: their assertions rest on the source that their provenance names.
//!
//! The result never depends on the order of statements, which differs between syntaxes.

use super::claim::{ClaimOrigin, graph_iri};
use oxrdf::{GraphName, NamedOrBlankNode, Quad, Term};
use std::collections::{BTreeMap, BTreeSet};

pub(super) const HAS_ASSERTION: &str = "http://www.nanopub.org/nschema#hasAssertion";
const HAS_OTHER_GRAPH: [&str; 2] = [
    "http://www.nanopub.org/nschema#hasProvenance",
    "http://www.nanopub.org/nschema#hasPublicationInfo",
];
/// RDF properties that name a source. Here and in the two lists below, earlier entries take
/// precedence.
const SOURCES: [&str; 4] = [
    "http://www.w3.org/ns/prov#wasDerivedFrom",
    "http://www.w3.org/ns/prov#hadPrimarySource",
    "http://purl.org/dc/terms/source",
    "http://www.w3.org/ns/prov#wasAttributedTo",
];
const CREATORS: [&str; 2] = [
    "http://purl.org/dc/terms/creator",
    "http://purl.org/pav/createdBy",
];
const CREATED: [&str; 2] = [
    "http://purl.org/dc/terms/created",
    "http://purl.org/pav/createdOn",
];

/// The nanopublications of a file.
#[derive(Debug, Default)]
pub(super) struct Nanopublications {
    assertions: BTreeMap<String, ClaimOrigin>,
    /// Heads, provenance and publication info: graphs that assert nothing.
    others: BTreeSet<String>,
}

impl Nanopublications {
    pub(super) fn of<'a>(quads: impl Iterator<Item = &'a Quad> + Clone) -> Self {
        let named = quads.filter_map(|quad| {
            let NamedOrBlankNode::NamedNode(subject) = &quad.subject else {
                return None;
            };
            let object = match &quad.object {
                Term::NamedNode(name) => name.as_str(),
                Term::Literal(literal) => literal.value(),
                Term::BlankNode(_) => return None,
            };
            Some((
                subject.as_str(),
                quad.predicate.as_str(),
                object,
                &quad.graph_name,
            ))
        });
        let mut found = Self::default();
        let mut heads = BTreeSet::new();
        for (subject, predicate, object, graph) in named.clone() {
            if predicate == HAS_ASSERTION {
                heads.insert((subject, object));
                found.others.extend(graph_iri(graph).map(str::to_owned));
            } else if HAS_OTHER_GRAPH.contains(&predicate) {
                found.others.insert(object.to_owned());
            }
        }
        let mut least = BTreeMap::new();
        for (subject, predicate, object, graph) in named.take_while(|_| !heads.is_empty()) {
            let mut read = SOURCES.iter().chain(&CREATORS).chain(&CREATED);
            if !graph.is_default_graph() && read.any(|name| *name == predicate) {
                let known = least.entry((subject, predicate)).or_insert(object);
                *known = object.min(*known);
            }
        }
        for (publication, assertion) in heads {
            let about = |subject, names: &[&'static str]| {
                names
                    .iter()
                    .find_map(|name| least.get(&(subject, *name)).copied())
            };
            let source = about(assertion, &SOURCES).or_else(|| about(publication, &CREATORS));
            let origin = ClaimOrigin {
                source: Some(source.unwrap_or(publication).to_owned()),
                published: about(publication, &CREATED).map(str::to_owned),
                nanopublication: Some(publication.to_owned()),
            };
            found.assertions.insert(assertion.to_owned(), origin);
        }
        found
    }

    /// Whether the statements of a graph are claims.
    pub(super) fn is_asserted(&self, graph: &GraphName) -> bool {
        graph_iri(graph)
            .is_none_or(|name| self.assertions.contains_key(name) || !self.others.contains(name))
    }

    /// Returns the source and publication date for the claims of a graph.
    pub(super) fn origin(&self, graph: &GraphName) -> ClaimOrigin {
        let published = graph_iri(graph).and_then(|name| self.assertions.get(name));
        published.map_or_else(|| ClaimOrigin::of_graph(graph), Clone::clone)
    }
}

//! The predicate that an IRI becomes. It never depends on a file's prefixes.

use oxrdf::Quad;
use std::collections::{BTreeMap, BTreeSet};

/// Vocabularies whose terms are abbreviated. Adding one would rename stored predicates.
const KNOWN: [(&str, &str); 12] = [
    ("rdf", "http://www.w3.org/1999/02/22-rdf-syntax-ns#"),
    ("rdfs", "http://www.w3.org/2000/01/rdf-schema#"),
    ("owl", "http://www.w3.org/2002/07/owl#"),
    ("skos", "http://www.w3.org/2004/02/skos/core#"),
    ("prov", "http://www.w3.org/ns/prov#"),
    ("dc", "http://purl.org/dc/elements/1.1/"),
    ("dcterms", "http://purl.org/dc/terms/"),
    ("foaf", "http://xmlns.com/foaf/0.1/"),
    ("schema", "http://schema.org/"),
    ("wdt", "http://www.wikidata.org/prop/direct/"),
    ("np", "http://www.nanopub.org/nschema#"),
    ("pav", "http://purl.org/pav/"),
];

/// A predicate that earlier releases named after a prefix of the file.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RenamedPredicate {
    /// The predicate's name in earlier imports of the file, such as `ex:size`.
    pub former: String,
    /// The name that this release gives to the RDF predicate.
    pub current: String,
}

/// The prefixed name of a term of a well-known vocabulary, and otherwise the whole IRI.
pub(super) fn name(iri: &str) -> String {
    let scheme = iri.split(':').next();
    match shortest(iri, KNOWN.into_iter()) {
        Some(short) => short,
        // The IRI `schema:name` is not `http://schema.org/name`.
        None if KNOWN.iter().any(|(prefix, _)| Some(*prefix) == scheme) => format!("<{iri}>"),
        None => iri.to_owned(),
    }
}

/// The predicates of `quads` that had another name in a file with these prefixes.
pub(super) fn renamed<'a>(
    quads: impl Iterator<Item = &'a Quad>,
    prefixes: &BTreeMap<String, String>,
) -> Vec<RenamedPredicate> {
    let iris: BTreeSet<_> = quads.map(|quad| quad.predicate.as_str()).collect();
    let renamed = iris.into_iter().filter_map(|iri| {
        let own = prefixes.iter().map(|(name, start)| (&**name, &**start));
        let former = shortest(iri, own);
        let current = name(iri);
        let is_abbreviated = shortest(iri, KNOWN.into_iter()).is_some();
        let former = former.filter(|former| !is_abbreviated || former.len() < current.len())?;
        let former = former.trim_start_matches(':').to_owned();
        (former != current).then_some(RenamedPredicate { former, current })
    });
    renamed.collect()
}

fn shortest<'a>(iri: &str, prefixes: impl Iterator<Item = (&'a str, &'a str)>) -> Option<String> {
    let names = prefixes.filter_map(|(name, start)| {
        let rest = iri.strip_prefix(start)?;
        (!rest.is_empty() && !rest.contains(['/', '#'])).then(|| format!("{name}:{rest}"))
    });
    names.min_by_key(String::len)
}

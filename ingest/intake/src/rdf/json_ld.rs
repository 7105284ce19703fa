//! JSON-LD, as RDF. A remote context is never fetched.

use super::{RdfDataset, bad_base, no_base};
use crate::DEPTH_MAX;
use crate::contained::contained;
use crate::table::{Row, Table, TableError, TableLayout, some_of};
use oxjsonld::{JsonLdParser, JsonLdRemoteDocument};
use oxrdf::{BlankNode, GraphName, Literal, NamedNodeRef, NamedOrBlankNode, Quad, Term};
use serde_json::{Map, Value, json};
use std::collections::BTreeSet;

pub(crate) const CONTEXT: &str = "@context";
/// A built-in stand-in for the schema.org context, without its value types.
const SCHEMA_ORG: &str = r#"{"@context":
    {"@vocab":"http://schema.org/","schema":"http://schema.org/","id":"@id","type":"@type"}}"#;
/// A fallback vocabulary for detecting undefined terms, which JSON-LD would silently drop.
const UNDEFINED: &str = "urn:stemedb:undefined:";
/// A placeholder base for detecting relative IRIs, which JSON-LD would silently drop without a
/// base.
const NO_BASE: &str = "stemedb-no-base://x/";

/// Whether a document is JSON-LD, compact or expanded.
pub(crate) fn is_json_ld(document: &Value) -> bool {
    let node = document.get(0).unwrap_or(document);
    let is_expanded = || {
        let mut names = node
            .as_object()
            .into_iter()
            .flat_map(|fields| fields.keys());
        names.all(|name| name.starts_with('@') || name.contains(':'))
    };
    let has = |name| node.get(name).is_some();
    has(CONTEXT) || has("@graph") || ((has("@id") || has("@type")) && is_expanded())
}

/// Reads a JSON-LD document as statements. The inner `Err` says why it cannot be read as RDF.
pub(crate) fn table(
    document: &Value,
    layout: &TableLayout,
) -> Result<Result<Table, String>, TableError> {
    if has_long_chain(document, false, DEPTH_MAX) {
        return Ok(Err(format!(
            "terms of its {CONTEXT} are defined by each other in a circle, or more than \
             {DEPTH_MAX} levels deep"
        )));
    }
    let base = layout.base.as_deref().unwrap_or(NO_BASE);
    let parser = JsonLdParser::new().with_base_iri(base).map_err(bad_base)?;
    let text = document.to_string();
    let mut dataset = RdfDataset::of_file(text.len());
    for quad in quads(parser.clone(), &text) {
        match quad {
            Ok(quad) if super::iris(&quad).any(|iri| iri.starts_with(NO_BASE)) => {
                return Err(no_base());
            }
            Ok(quad) => dataset.add(quad)?,
            Err(why) => return Ok(Err(why)),
        }
    }
    if dataset.quads.is_empty() {
        return Ok(Err("it has no statements".to_owned()));
    }
    // The strict parser skips invalid statements without a word, and the lenient one yields them.
    let parser = parser.lenient();
    contained(|| {
        let all = quads(parser.clone(), &text).map_while(Result::ok);
        let all = all.filter(|quad| undefined_term(quad).is_none());
        let places = dataset.quads.len() as u64 + 1..;
        for (place, found) in places.zip(all.filter_map(|quad| invalid_part(&quad))) {
            let expected = "a statement with valid IRIs, blank node labels and language tags";
            dataset.add_broken(Row::broken(place, expected, found))?;
        }
        Ok(())
    })?;
    let mut table = dataset.table(layout)?;
    let context = json!({"@vocab": UNDEFINED});
    let text = format!(r#"{{"{CONTEXT}":{context},"@graph":{text}}}"#);
    let terms = quads(parser, &text).map_while(Result::ok);
    let terms = terms.filter_map(|quad| undefined_term(&quad).map(str::to_owned));
    let terms: BTreeSet<_> = contained(|| Ok(terms.collect()))?;
    let terms: Vec<_> = terms.iter().map(String::as_str).collect();
    table.left_out.extend((!terms.is_empty()).then(|| {
        format!(
            "left out, because {CONTEXT} does not define them: {}",
            some_of(&terms)
        )
    }));
    Ok(Ok(table))
}

/// The predicate of a statement, if that is a term which the context does not define.
fn undefined_term(quad: &Quad) -> Option<&str> {
    let name = quad.predicate.as_str();
    name.strip_prefix(UNDEFINED)
        .or((!name.contains(':')).then_some(name))
}

/// Whether a context in `value` defines terms by other terms more than `levels` deep. The parser
/// recurses for each level, and would overflow the stack.
fn has_long_chain(value: &Value, is_context: bool, levels: usize) -> bool {
    match value {
        Value::Array(all) => all.iter().any(|it| has_long_chain(it, is_context, levels)),
        Value::Object(fields) => {
            let mut levels = levels;
            let terms = fields.keys().filter(|_| is_context);
            let mut terms: BTreeSet<_> = terms.map(String::as_str).collect();
            while !terms.is_empty() {
                if levels == 0 {
                    return true;
                }
                levels -= 1;
                terms = terms
                    .into_iter()
                    .flat_map(|it| defining_terms(fields, it))
                    .collect();
            }
            fields
                .iter()
                .any(|(name, it)| has_long_chain(it, name == CONTEXT, levels))
        }
        Value::Null | Value::Bool(_) | Value::Number(_) | Value::String(_) => false,
    }
}

/// The other terms of `context` that the definition of `term` uses, whole or as a prefix.
fn defining_terms<'c>(
    context: &'c Map<String, Value>,
    term: &'c str,
) -> impl Iterator<Item = &'c str> {
    let definition = context.get(term);
    let parts = ["@id", "@type", "@reverse", "@index"].map(|key| definition?.get(key));
    let names = parts
        .into_iter()
        .chain([definition])
        .filter_map(|it| it?.as_str());
    let prefix = move |name: &'c str| {
        let (prefix, rest) = name.split_once(':')?;
        (name == term || !rest.starts_with("//")).then_some(prefix)
    };
    let names = names
        .chain([term])
        .flat_map(move |name| [Some(name), prefix(name)]);
    names
        .flatten()
        .filter(move |name| *name != term && !name.starts_with('@') && context.contains_key(*name))
}

/// The first IRI, blank node label or language tag of a statement that RDF does not allow.
fn invalid_part(quad: &Quad) -> Option<String> {
    if let Some(iri) = super::iris(quad).find(|iri| NamedNodeRef::new(iri).is_err()) {
        return Some(format!("<{}>", iri.strip_prefix(NO_BASE).unwrap_or(iri)));
    }
    let invalid = |node: &BlankNode| {
        BlankNode::new(node.as_str())
            .is_err()
            .then(|| node.to_string())
    };
    let subject = match &quad.subject {
        NamedOrBlankNode::BlankNode(node) => invalid(node),
        NamedOrBlankNode::NamedNode(_) => None,
    };
    let object = match &quad.object {
        Term::BlankNode(node) => invalid(node),
        Term::Literal(literal) => literal
            .language()
            .filter(|tag| Literal::new_language_tagged_literal("", *tag).is_err())
            .map(|tag| format!("@{tag}")),
        Term::NamedNode(_) => None,
    };
    let graph = match &quad.graph_name {
        GraphName::BlankNode(node) => invalid(node),
        GraphName::NamedNode(_) | GraphName::DefaultGraph => None,
    };
    subject.or(object).or(graph)
}

fn quads(parser: JsonLdParser, text: &str) -> impl Iterator<Item = Result<Quad, String>> {
    let parser = parser
        .for_slice(text)
        .with_load_document_callback(|url, _| {
            let host = url.trim_end_matches('/').split_once("://");
            match host {
                Some((_, "schema.org" | "www.schema.org")) => Ok(JsonLdRemoteDocument {
                    document: SCHEMA_ORG.into(),
                    document_url: url.to_owned(),
                }),
                Some(_) | None => Err("remote contexts are not fetched".into()),
            }
        });
    parser.map(|quad| quad.map_err(|error| error.to_string()))
}

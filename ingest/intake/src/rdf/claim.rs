//! The claim that an RDF statement becomes.

use super::predicate;
use crate::value::WHOLE_MAX;
use oxrdf::vocab::xsd;
use oxrdf::{BlankNode, GraphName, Literal, NamedOrBlankNode, Quad, Term};
use serde_json::{Map, Value, json};

const XSD: &str = "http://www.w3.org/2001/XMLSchema#";

/// The source and publication date of a claim.
#[derive(Clone, Debug, Default)]
pub(super) struct ClaimOrigin {
    pub(super) source: Option<String>,
    pub(super) published: Option<String>,
    pub(super) nanopublication: Option<String>,
}

impl ClaimOrigin {
    pub(super) fn of_graph(graph: &GraphName) -> Self {
        Self {
            source: graph_iri(graph).map(str::to_owned),
            ..Self::default()
        }
    }
}

pub(super) fn graph_iri(graph: &GraphName) -> Option<&str> {
    match graph {
        GraphName::NamedNode(name) => Some(name.as_str()),
        GraphName::BlankNode(_) | GraphName::DefaultGraph => None,
    }
}

/// Converts a statement to a claim, using `blank` to name blank nodes.
pub(super) fn claim(
    quad: &Quad,
    origin: ClaimOrigin,
    blank: impl Fn(&BlankNode) -> String,
) -> Value {
    let subject = match &quad.subject {
        NamedOrBlankNode::NamedNode(name) => name.as_str().to_owned(),
        NamedOrBlankNode::BlankNode(node) => blank(node),
    };
    let mut meta = Map::new();
    let object = match &quad.object {
        Term::NamedNode(name) => json!({"type": "Reference", "value": name.as_str()}),
        Term::BlankNode(node) => json!({"type": "Reference", "value": blank(node)}),
        Term::Literal(literal) => {
            let datatype = literal.datatype().as_str();
            if let Some(language) = literal.language() {
                meta.insert("language".to_owned(), language.into());
            } else if !datatype.starts_with(XSD) {
                meta.insert("datatype".to_owned(), datatype.into());
            }
            value(literal)
        }
    };
    let publication = origin.nanopublication.map(Value::from);
    meta.extend(publication.map(|id| ("nanopublication".to_owned(), id)));
    let fields = [
        ("subject", Some(subject.into())),
        (
            "predicate",
            Some(predicate::name(quad.predicate.as_str()).into()),
        ),
        ("object", Some(object)),
        ("source", origin.source.map(Value::from)),
        ("published", origin.published.map(Value::from)),
        ("meta", (!meta.is_empty()).then(|| meta.into())),
    ];
    let given = fields
        .into_iter()
        .filter_map(|(name, value)| Some((name, value?)));
    given.collect()
}

/// Numbers and Booleans keep their type; any other literal is text.
fn value(literal: &Literal) -> Value {
    let text = literal.value();
    let kind = literal.datatype();
    let numbers = [
        xsd::INTEGER,
        xsd::DECIMAL,
        xsd::DOUBLE,
        xsd::FLOAT,
        xsd::INT,
        xsd::LONG,
        xsd::SHORT,
        xsd::BYTE,
        xsd::NON_NEGATIVE_INTEGER,
        xsd::POSITIVE_INTEGER,
        xsd::UNSIGNED_INT,
        xsd::UNSIGNED_LONG,
        xsd::UNSIGNED_SHORT,
        xsd::UNSIGNED_BYTE,
        xsd::NEGATIVE_INTEGER,
        xsd::NON_POSITIVE_INTEGER,
    ];
    let number = numbers.contains(&kind).then(|| text.parse::<f64>().ok());
    // A long whole number would be rounded.
    let is_kept = |number: &f64| number.abs() < WHOLE_MAX || text.contains(['.', 'e', 'E']);
    if let Some(number) = number
        .flatten()
        .filter(|number| number.is_finite() && is_kept(number))
    {
        return json!({"type": "Number", "value": number});
    }
    match text {
        "true" | "1" if kind == xsd::BOOLEAN => json!({"type": "Boolean", "value": true}),
        "false" | "0" if kind == xsd::BOOLEAN => json!({"type": "Boolean", "value": false}),
        _ => json!({"type": "Text", "value": text}),
    }
}

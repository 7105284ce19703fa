//! RDF: N-Triples, N-Quads, Turtle and TriG, and the nanopublications in it.
//!
//! Each statement is a claim. A statement in a named graph rests on that graph. The assertions of a
//! nanopublication rest on the source that its provenance names.

use crate::lines::numbered;
use crate::table::{Row, Table, TableError};
use crate::value::WHOLE_MAX;
use crate::whole;
use oxrdf::vocab::xsd;
use oxrdf::{BlankNode, GraphName, Literal, NamedOrBlankNode, Quad, Term};
use oxttl::{NQuadsParser, TriGParser};
use serde_json::{Map, Value, json};
use std::collections::{BTreeMap, BTreeSet};
use std::io::Read;

/// Vocabularies that everybody abbreviates alike. Others go by the prefixes of the file.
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

/// Whether a text begins like RDF.
pub(crate) fn is_rdf(head: &[u8]) -> bool {
    let Some(first) = statements(head).next() else {
        return false;
    };
    let is_iri = |line: &[u8]| {
        let end = line.iter().position(|byte| *byte == b'>');
        let iri = end.and_then(|end| line.get(1..end)).unwrap_or_default();
        let next = end.and_then(|end| line.get(end + 1));
        iri.contains(&b':') && next.is_none_or(u8::is_ascii_whitespace)
    };
    let directives = ["@prefix", "@base", "prefix ", "base "];
    let begins = |word: &&str| {
        let begin = first.get(..word.len()).unwrap_or_default();
        begin.eq_ignore_ascii_case(word.as_bytes())
    };
    first.starts_with(b"_:")
        || (first.starts_with(b"<") && is_iri(first))
        || (directives.iter().any(begins) && first.contains(&b'<'))
}

/// The lines that are neither blank nor a comment.
fn statements(text: &[u8]) -> impl Iterator<Item = &[u8]> {
    let lines = text.split(|byte| *byte == b'\n').map(<[u8]>::trim_ascii);
    lines.filter(|line| !line.is_empty() && !line.starts_with(b"#"))
}

/// Reads the statements of a text that begins with `head`.
pub(crate) fn table(head: &[u8], text: impl Read + 'static) -> Result<Table, TableError> {
    let blank = BlankNames::of(head);
    let is_cut = !head.ends_with(b"\n");
    let mut first: Vec<_> = statements(head).collect();
    if is_cut && first.len() > 1 {
        first.pop();
    }
    let is_by_line = |line: &&[u8]| {
        NQuadsParser::new()
            .for_slice(*line)
            .all(|quad| quad.is_ok())
    };
    if first.iter().all(is_by_line) {
        return by_line(text, blank);
    }
    let text = whole(text)?;
    let mut parser = TriGParser::new().for_slice(&text);
    let mut quads = Vec::new();
    for quad in parser.by_ref() {
        quads.push(quad.map_err(|error| TableError::Malformed(error.to_string()))?);
    }
    number_blank_nodes(&mut quads);
    let prefixes = parser.prefixes();
    let prefixes = prefixes.map(|(name, iri)| (name.to_owned(), iri.to_owned()));
    let names = StatementNames {
        prefixes: prefixes.collect(),
        blank,
    };
    let published = Nanopublications::of(&quads);
    let claims = quads.iter().filter_map(|quad| {
        let origin = published.origin(&quad.graph_name)?;
        Some(names.claim(quad, origin))
    });
    let rows: Vec<_> = (1..)
        .zip(claims)
        .map(|(place, claim)| Ok(Row::of_claim(place, claim)))
        .collect();
    Table::of(Box::new(rows.into_iter()))
}

/// Names blank nodes by their order. The parser draws names for `[ … ]` at random, so a file would
/// have other subjects each time.
fn number_blank_nodes(quads: &mut [Quad]) {
    let mut numbers = BTreeMap::new();
    let mut rename = |node: &mut BlankNode| {
        let next = numbers.len();
        let number = numbers.entry(node.as_str().to_owned()).or_insert(next);
        *node = BlankNode::new_unchecked(format!("n{number}"));
    };
    for quad in quads {
        if let NamedOrBlankNode::BlankNode(node) = &mut quad.subject {
            rename(node);
        }
        if let Term::BlankNode(node) = &mut quad.object {
            rename(node);
        }
    }
}

/// Reads a statement a line.
fn by_line(text: impl Read + 'static, blank: BlankNames) -> Result<Table, TableError> {
    let names = StatementNames {
        prefixes: BTreeMap::new(),
        blank,
    };
    let rows = numbered(text).flat_map(move |line| {
        let (place, line) = match line {
            Ok(line) => line,
            Err(error) => return vec![Err(error)],
        };
        let row = |quad: &Quad| {
            let origin = ClaimOrigin::of_graph(&quad.graph_name);
            Ok(Row::of_claim(place, names.claim(quad, origin)))
        };
        let quads: Result<Vec<_>, _> = NQuadsParser::new().for_slice(line.as_bytes()).collect();
        match quads {
            Ok(quads) => quads.iter().map(row).collect(),
            Err(error) => {
                let found = error.message().to_owned();
                vec![Ok(Row::broken(place, "a statement of N-Triples", found))]
            }
        }
    });
    Table::of(Box::new(rows))
}

/// What a claim rests on, and when that was published.
#[derive(Clone, Debug, Default)]
struct ClaimOrigin {
    source: Option<String>,
    published: Option<String>,
    nanopublication: Option<String>,
}

impl ClaimOrigin {
    fn of_graph(graph: &GraphName) -> Self {
        let source = if let GraphName::NamedNode(name) = graph {
            Some(name.as_str().to_owned())
        } else {
            None
        };
        Self {
            source,
            ..Self::default()
        }
    }
}

/// The nanopublications of a file: the graphs that assert something, and those that are about that.
#[derive(Debug, Default)]
struct Nanopublications {
    assertions: BTreeMap<String, ClaimOrigin>,
    /// Graphs that assert nothing.
    others: BTreeSet<String>,
}

impl Nanopublications {
    fn of(quads: &[Quad]) -> Self {
        let np = |name: &str| format!("http://www.nanopub.org/nschema#{name}");
        let has = |name: &str| {
            let name = np(name);
            quads
                .iter()
                .filter(move |quad| quad.predicate.as_str() == name)
                .map(|quad| (text(&quad.subject), iri(&quad.object)))
        };
        let mut found = Self::default();
        let mut by_subject = BTreeMap::<_, Vec<_>>::new();
        for quad in quads
            .iter()
            .filter(|quad| !quad.graph_name.is_default_graph())
        {
            by_subject
                .entry(text(&quad.subject))
                .or_default()
                .push(quad);
        }
        for quad in quads
            .iter()
            .filter(|quad| quad.predicate.as_str() == np("hasAssertion"))
        {
            let publication = text(&quad.subject);
            let assertion = iri(&quad.object);
            let about = |subject: &str, names: &[&str]| {
                let said = by_subject.get(subject)?;
                names.iter().find_map(|name| {
                    let quad = said.iter().find(|quad| quad.predicate.as_str() == *name)?;
                    Some(iri(&quad.object))
                })
            };
            let source = about(
                &assertion,
                &[
                    "http://www.w3.org/ns/prov#wasDerivedFrom",
                    "http://www.w3.org/ns/prov#hadPrimarySource",
                    "http://purl.org/dc/terms/source",
                    "http://www.w3.org/ns/prov#wasAttributedTo",
                ],
            );
            let creators = [
                "http://purl.org/dc/terms/creator",
                "http://purl.org/pav/createdBy",
            ];
            let source = source.or_else(|| about(&publication, &creators));
            let created = [
                "http://purl.org/dc/terms/created",
                "http://purl.org/pav/createdOn",
            ];
            let origin = ClaimOrigin {
                source: source.or(Some(publication.clone())),
                published: about(&publication, &created),
                nanopublication: Some(publication),
            };
            found.assertions.insert(assertion, origin);
            if let GraphName::NamedNode(head) = &quad.graph_name {
                found.others.insert(head.as_str().to_owned());
            }
        }
        let others = has("hasProvenance").chain(has("hasPublicationInfo"));
        found.others.extend(others.map(|(_, graph)| graph));
        found
    }

    /// What the claims of a graph rest on; nothing of a graph that is only about others.
    fn origin(&self, graph: &GraphName) -> Option<ClaimOrigin> {
        let own = ClaimOrigin::of_graph(graph);
        let Some(name) = &own.source else {
            return Some(own);
        };
        match self.assertions.get(name) {
            Some(origin) => Some(origin.clone()),
            None => (!self.others.contains(name)).then_some(own),
        }
    }
}

fn text(subject: &NamedOrBlankNode) -> String {
    match subject {
        NamedOrBlankNode::NamedNode(name) => name.as_str().to_owned(),
        NamedOrBlankNode::BlankNode(blank) => blank.to_string(),
    }
}

/// An IRI as it is, of a literal its text.
fn iri(object: &Term) -> String {
    match object {
        Term::NamedNode(name) => name.as_str().to_owned(),
        Term::BlankNode(blank) => blank.to_string(),
        Term::Literal(literal) => literal.value().to_owned(),
    }
}

/// Names for nodes that have none: they hold in one file, so each file has names of its own.
#[derive(Clone, Copy, Debug)]
struct BlankNames(u64);

impl BlankNames {
    /// FNV-1a of the beginning of a file.
    fn of(head: &[u8]) -> Self {
        let fold = |sum: u64, byte: &u8| (sum ^ u64::from(*byte)).wrapping_mul(0x0100_0000_01b3);
        Self(head.iter().fold(0xcbf2_9ce4_8422_2325, fold))
    }
}

/// How the names of statements are written in claims.
struct StatementNames {
    prefixes: BTreeMap<String, String>,
    blank: BlankNames,
}

impl StatementNames {
    fn claim(&self, quad: &Quad, origin: ClaimOrigin) -> Value {
        let subject = match &quad.subject {
            NamedOrBlankNode::NamedNode(name) => name.as_str().to_owned(),
            NamedOrBlankNode::BlankNode(blank) => self.blank(blank.as_str()),
        };
        let mut meta = Map::new();
        let object = match &quad.object {
            Term::NamedNode(name) => json!({"type": "Reference", "value": name.as_str()}),
            Term::BlankNode(blank) => {
                json!({"type": "Reference", "value": self.blank(blank.as_str())})
            }
            Term::Literal(literal) => {
                let language = literal.language().map(Value::from);
                meta.extend(language.map(|language| ("language".to_owned(), language)));
                value(literal)
            }
        };
        let publication = origin.nanopublication.map(Value::from);
        meta.extend(publication.map(|id| ("nanopublication".to_owned(), id)));
        let mut claim = json!({
            "subject": subject,
            "predicate": self.short(quad.predicate.as_str()),
            "object": object,
        });
        let more = [
            ("source", origin.source.map(Value::from)),
            ("published", origin.published.map(Value::from)),
            (
                "meta",
                Some(Value::from(meta)).filter(|meta| meta != &json!({})),
            ),
        ];
        if let Some(fields) = claim.as_object_mut() {
            let given = more
                .into_iter()
                .filter_map(|(name, value)| Some((name.to_owned(), value?)));
            fields.extend(given);
        }
        claim
    }

    fn blank(&self, name: &str) -> String {
        format!("_:{:016x}/{name}", self.blank.0)
    }

    /// A property with the prefix of its vocabulary, if it has one.
    fn short(&self, iri: &str) -> String {
        let own = self
            .prefixes
            .iter()
            .map(|(name, begin)| (name.as_str(), begin.as_str()));
        let prefixes = KNOWN.into_iter().chain(own);
        let short = prefixes.filter_map(|(name, begin)| {
            let rest = iri.strip_prefix(begin)?;
            (!rest.is_empty() && !rest.contains(['/', '#'])).then(|| format!("{name}:{rest}"))
        });
        let short = short.min_by_key(String::len);
        short.map_or_else(
            || iri.to_owned(),
            |short| short.trim_start_matches(':').to_owned(),
        )
    }
}

/// Numbers and truths as such, everything else as its text.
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

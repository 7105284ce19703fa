//! RDF: N-Triples, N-Quads, Turtle, TriG, RDF/XML and JSON-LD.
//!
//! Each statement is a claim, and is the same claim in every syntax. A named graph is the source of
//! its statements.

mod blank;
mod by_line;
mod claim;
pub(crate) mod json_ld;
mod nanopublication;
mod predicate;
pub(crate) mod xml;

pub use predicate::RenamedPredicate;

use crate::table::{Row, Table, TableError, TableLayout};
use crate::{HEAD_BYTES, ReadBudget, whole};
use blank::BlankNames;
use nanopublication::{HAS_ASSERTION, Nanopublications};
use oxrdf::{NamedOrBlankNode, Quad, Term};
use oxttl::{NQuadsParser, TriGParser};
use std::collections::BTreeMap;
use std::io::{Cursor, Read};

/// Bytes of an apparently line-based file that are checked for Turtle syntax and nanopublications.
const LOOK_AHEAD_BYTES: u64 = 2 << 20;
/// A dummy base IRI for syntax checks.
const ANY_BASE: &str = "file:///";
const BY_LINE_ENDINGS: [&str; 2] = ["nt", "nq"];
const TURTLE_ENDINGS: [&str; 2] = ["ttl", "trig"];

/// Whether `head` is a valid start of Turtle or TriG with at least one statement.
pub(crate) fn is_valid(head: &[u8]) -> bool {
    is_turtle(head, head.len() as u64 == HEAD_BYTES)
}

/// Whether a text that may have errors is meant as RDF.
pub(crate) fn is_meant(head: &[u8], layout: &TableLayout) -> bool {
    let Some(first) = statements(head).next() else {
        return layout.has_ending(&BY_LINE_ENDINGS) || layout.has_ending(&TURTLE_ENDINGS);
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
    layout.has_ending(&BY_LINE_ENDINGS)
        || layout.has_ending(&TURTLE_ENDINGS)
        || first.starts_with(b"_:")
        || (first.starts_with(b"<") && is_iri(first))
        || (directives.iter().any(begins) && first.contains(&b'<'))
}

/// Reads the statements of a text that begins with `head`.
pub(crate) fn table(
    head: &[u8],
    mut text: impl Read + 'static,
    layout: &TableLayout,
) -> Result<Table, TableError> {
    if !is_by_line(head, layout) {
        return turtle(&whole(text)?, layout)?.table(layout);
    }
    let mut ahead = Vec::new();
    text.by_ref()
        .take(LOOK_AHEAD_BYTES)
        .read_to_end(&mut ahead)?;
    let is_cut = ahead.len() as u64 == LOOK_AHEAD_BYTES;
    // Multi-gigabyte dumps are often named `.ttl` but have one statement per line, and can be
    // streamed.
    let becomes_turtle = layout.has_ending(&TURTLE_ENDINGS)
        && !whole_lines(&ahead, is_cut).all(is_statement)
        && is_turtle(&ahead, is_cut);
    let has_nanopublication = String::from_utf8_lossy(&ahead).contains(HAS_ASSERTION);
    let text = Cursor::new(ahead).chain(text);
    if becomes_turtle {
        turtle(&whole(text)?, layout)?.table(layout)
    } else if has_nanopublication {
        by_line::dataset(text)?.table(layout)
    } else {
        by_line::table(head, text).map_err(name_emptiness)
    }
}

/// The lines that are neither blank nor a comment.
fn statements(text: &[u8]) -> impl Iterator<Item = &[u8]> {
    let lines = text.split(|byte| *byte == b'\n').map(<[u8]>::trim_ascii);
    lines.filter(|line| !line.is_empty() && !line.starts_with(b"#"))
}

fn whole_lines(text: &[u8], is_cut: bool) -> impl Iterator<Item = &[u8]> {
    let end = text
        .iter()
        .rposition(|byte| *byte == b'\n')
        .filter(|_| is_cut);
    statements(end.and_then(|end| text.get(..end)).unwrap_or(text))
}

fn is_statement(line: &[u8]) -> bool {
    NQuadsParser::new().for_slice(line).all(|quad| quad.is_ok())
}

/// Whether a text has one statement per line, so that a malformed line does not affect the others.
fn is_by_line(head: &[u8], layout: &TableLayout) -> bool {
    let is_cut = head.len() as u64 == HEAD_BYTES;
    let lines = || whole_lines(head, is_cut);
    let has_graph = |line| {
        let mut quads = NQuadsParser::new().for_slice(line);
        quads.any(|quad| quad.is_ok_and(|quad| !quad.graph_name.is_default_graph()))
    };
    let is_meant = || layout.has_ending(&BY_LINE_ENDINGS) || lines().take(1).any(has_graph);
    lines().all(is_statement) || (is_meant() && !is_turtle(head, is_cut))
}

fn is_turtle(text: &[u8], is_cut: bool) -> bool {
    let parser = TriGParser::new().with_base_iri(ANY_BASE);
    let mut parser = parser.unwrap_or_default().low_level();
    parser.extend_from_slice(text);
    if !is_cut {
        parser.end();
    }
    let mut quads = std::iter::from_fn(|| parser.parse_next()).peekable();
    quads.peek().is_some() && quads.all(|quad| quad.is_ok())
}

/// Reads Turtle or TriG.
fn turtle(text: &[u8], layout: &TableLayout) -> Result<RdfDataset, TableError> {
    let parser = match &layout.base {
        Some(base) => TriGParser::new().with_base_iri(base).map_err(bad_base)?,
        None => TriGParser::new(),
    };
    let mut parser = parser.for_slice(text);
    let mut dataset = RdfDataset::of_file(text.len());
    for quad in parser.by_ref() {
        let error = match quad {
            Ok(quad) => {
                dataset.add(quad)?;
                continue;
            }
            Err(error) => error,
        };
        if layout.base.is_none() && is_turtle(text, false) {
            return Err(no_base());
        }
        let line = usize::try_from(error.location().start.line).unwrap_or(usize::MAX);
        let line = text.split(|byte| *byte == b'\n').nth(line);
        let why = with_version_hint(&error.to_string(), line.unwrap_or_default());
        return Err(TableError::Malformed(why));
    }
    let prefixes = parser.prefixes();
    dataset.prefixes = prefixes
        .map(|(name, iri)| (name.to_owned(), iri.to_owned()))
        .collect();
    Ok(dataset)
}

/// Adds a hint to a syntax error if the line seems to use RDF 1.2.
fn with_version_hint(error: &str, line: &[u8]) -> String {
    let line = String::from_utf8_lossy(line).to_lowercase();
    let marks = ["<<", "{|", " ~", "--ltr", "--rtl"];
    let is_version = line.trim_start_matches(['@', ' ']).starts_with("version");
    match is_version || marks.iter().any(|mark| line.contains(mark)) {
        true => format!("{error}; {NO_RDF_12}"),
        false => error.to_owned(),
    }
}

const NO_RDF_12: &str = "RDF 1.2 (triple terms, annotations, text direction) is not supported";

fn no_base() -> TableError {
    TableError::Malformed("it has relative IRIs: give their base with --base".to_owned())
}

fn bad_base(error: impl std::fmt::Display) -> TableError {
    TableError::Malformed(format!(
        "the base is not a valid IRI ({error}): set it with --base"
    ))
}

fn name_emptiness(error: TableError) -> TableError {
    if matches!(error, TableError::Empty) {
        return TableError::Malformed("it is RDF without any statement to import".to_owned());
    }
    error
}

/// Estimates the memory that a buffered statement uses.
fn size_of_quad(quad: &Quad) -> usize {
    const OVERHEAD_BYTES: usize = 256;
    let object = match &quad.object {
        Term::Literal(literal) => literal.value().len() + literal.datatype().as_str().len(),
        Term::NamedNode(_) | Term::BlankNode(_) => 0,
    };
    OVERHEAD_BYTES + object + iris(quad).map(str::len).sum::<usize>()
}

fn iris(quad: &Quad) -> impl Iterator<Item = &str> {
    let subject = match &quad.subject {
        NamedOrBlankNode::NamedNode(name) => Some(name.as_str()),
        NamedOrBlankNode::BlankNode(_) => None,
    };
    let object = match &quad.object {
        Term::NamedNode(name) => Some(name.as_str()),
        Term::BlankNode(_) | Term::Literal(_) => None,
    };
    let graph = claim::graph_iri(&quad.graph_name);
    [subject, Some(quad.predicate.as_str()), object, graph]
        .into_iter()
        .flatten()
}

/// All statements of a file, each with its line or its number.
#[derive(Debug, Default)]
struct RdfDataset {
    quads: Vec<(u64, Quad)>,
    broken: Vec<Row>,
    /// The prefixes of a Turtle or TriG file.
    prefixes: BTreeMap<String, String>,
    budget: ReadBudget,
}

impl RdfDataset {
    /// Creates an empty dataset with a budget for a file of this size, since prefixes can expand to
    /// any length.
    fn of_file(file_bytes: usize) -> Self {
        Self {
            budget: ReadBudget::of_file(file_bytes),
            ..Self::default()
        }
    }

    fn add(&mut self, quad: Quad) -> Result<(), TableError> {
        self.add_at(self.quads.len() as u64 + 1, quad)
    }

    fn add_at(&mut self, place: u64, quad: Quad) -> Result<(), TableError> {
        // Naming a blank node roughly doubles the memory.
        let copies = 1 + usize::from(blank::has_blank_node(&quad));
        self.budget.spend(copies * size_of_quad(&quad))?;
        self.quads.push((place, quad));
        Ok(())
    }

    fn add_broken(&mut self, row: Row) -> Result<(), TableError> {
        let found = row.fault.as_ref().and_then(|fault| fault.found.as_ref());
        self.budget
            .spend(2 * size_of::<Row>() + found.map_or(0, String::len))?;
        self.broken.push(row);
        Ok(())
    }

    fn table(mut self, layout: &TableLayout) -> Result<Table, TableError> {
        let published = Nanopublications::of(self.quads.iter().map(|(_, quad)| quad));
        let count = self.quads.len();
        self.quads
            .retain(|(_, quad)| published.is_asserted(&quad.graph_name));
        let unasserted = count - self.quads.len();
        let unasserted = (unasserted > 0).then(|| {
            format!(
                "only the assertions of nanopublications are claims; statements left out of their \
                 heads, provenance and publication info: {unasserted}"
            )
        });
        let quads = self.quads.iter().map(|(_, quad)| quad);
        let is_local = |iri: &str| iri.starts_with("file:");
        let local_base = layout.base.as_ref().filter(|base| is_local(base));
        let local_base = local_base.filter(|_| quads.clone().flat_map(iris).any(is_local));
        let local_base = local_base.map(|base| {
            format!("relative IRIs are resolved against {base}; --base sets another base")
        });
        let renamed = predicate::renamed(quads.clone(), &self.prefixes);
        let names = BlankNames::of(quads);
        let claims = self.quads.into_iter().map(move |(place, quad)| {
            let origin = published.origin(&quad.graph_name);
            Row::of_claim(place, claim::claim(&quad, origin, |node| names.name(node)))
        });
        let rows = claims.chain(self.broken).map(Ok);
        let mut table = Table::of(Box::new(rows)).map_err(name_emptiness)?;
        table
            .left_out
            .extend(unasserted.into_iter().chain(local_base));
        table.renamed = renamed;
        Ok(table)
    }
}

#[cfg(test)]
mod tests;

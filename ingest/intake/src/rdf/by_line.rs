//! Streams N-Triples and N-Quads of any length, one statement per line.
//!
//! Statements with blank nodes are held back until the end, when those nodes can be named.

use super::blank::{BlankNames, has_blank_node};
use super::claim::{ClaimOrigin, claim};
use super::nanopublication::HAS_ASSERTION;
use super::{RdfDataset, size_of_quad, with_version_hint};
use crate::lines::numbered;
use crate::table::{Row, Rows, Table, TableError};
use oxrdf::Quad;
use oxttl::NQuadsParser;
use std::io::Read;

/// Memory limit for buffered statements with blank nodes. Beyond it, blank nodes are named by their
/// labels.
const HELD_BYTES_MAX: usize = 16 << 20;

/// Streams the statements of a text that begins with `head`.
pub(super) fn table(head: &[u8], text: impl Read + 'static) -> Result<Table, TableError> {
    Table::of(rows(head, text, HELD_BYTES_MAX))
}

/// Reads all statements into memory, since a nanopublication spans several graphs.
pub(super) fn dataset(text: impl Read) -> Result<RdfDataset, TableError> {
    let mut dataset = RdfDataset::default();
    for line in numbered(text) {
        let (place, line) = line?;
        match parsed(place, &line) {
            Ok(quads) => quads
                .into_iter()
                .try_for_each(|quad| dataset.add_at(place, quad))?,
            Err(broken) => dataset.add_broken(*broken)?,
        }
    }
    Ok(dataset)
}

fn parsed(place: u64, line: &str) -> Result<Vec<Quad>, Box<Row>> {
    let quads: Result<_, _> = NQuadsParser::new().for_slice(line.as_bytes()).collect();
    quads.map_err(|error| {
        let found = with_version_hint(error.message(), line.as_bytes());
        Box::new(Row::broken(place, "a statement of N-Triples", found))
    })
}

pub(super) fn rows(head: &[u8], text: impl Read + 'static, held_bytes_max: usize) -> Rows {
    // FNV-1a. Blank node labels are local to a file, so each file gets its own scope.
    let fold = |sum: u64, byte: &u8| (sum ^ u64::from(*byte)).wrapping_mul(0x0100_0000_01b3);
    let mut stream = StatementStream {
        held: Vec::new(),
        bytes_left: Some(held_bytes_max),
        scope: head.iter().fold(0xcbf2_9ce4_8422_2325, fold),
        has_nanopublication: false,
    };
    let lines = numbered(text).map(Some).chain([None]);
    Box::new(lines.flat_map(move |line| -> Rows {
        match line {
            Some(Ok((place, line))) => stream.take_line(place, &line),
            Some(Err(error)) => {
                stream.held.clear();
                Box::new(std::iter::once(Err(error)))
            }
            None => stream.finish(),
        }
    }))
}

struct StatementStream {
    held: Vec<(u64, Quad)>,
    /// Remaining memory budget for `held`; `None` once it was exceeded.
    bytes_left: Option<usize>,
    scope: u64,
    has_nanopublication: bool,
}

impl StatementStream {
    fn take_line(&mut self, place: u64, line: &str) -> Rows {
        let quads = match parsed(place, line) {
            Ok(quads) => quads,
            Err(broken) => return Box::new(std::iter::once(Ok(*broken))),
        };
        let mut notes = Vec::new();
        let mut ready = Vec::new();
        for quad in quads {
            let is_head = quad.predicate == HAS_ASSERTION && !quad.graph_name.is_default_graph();
            if is_head && !std::mem::replace(&mut self.has_nanopublication, true) {
                notes.push(format!(
                    "line {place} begins a nanopublication, too far into the file to be read as \
                     one: its graphs are imported like any others"
                ));
            }
            let Some(left) = self.bytes_left.filter(|_| has_blank_node(&quad)) else {
                ready.push((place, quad));
                continue;
            };
            self.bytes_left = left.checked_sub(size_of_quad(&quad));
            self.held.push((place, quad));
            if self.bytes_left.is_none() {
                ready.extend(std::mem::take(&mut self.held));
                notes.push(
                    "there are too many blank nodes to name them by their content: they are named \
                     by their labels and the beginning of the file"
                        .to_owned(),
                );
            }
        }
        let scope = self.scope;
        let claims = ready.into_iter().map(move |(place, quad)| {
            let origin = ClaimOrigin::of_graph(&quad.graph_name);
            let claim = claim(&quad, origin, |node| {
                format!("_:{scope:016x}/{}", node.as_str())
            });
            Row::of_claim(place, claim)
        });
        let notes = notes.into_iter().map(move |note| Row::of_note(place, note));
        Box::new(notes.chain(claims).map(Ok))
    }

    fn finish(&mut self) -> Rows {
        let held = std::mem::take(&mut self.held);
        let names = BlankNames::of(held.iter().map(|(_, quad)| quad));
        Box::new(held.into_iter().map(move |(place, quad)| {
            let origin = ClaimOrigin::of_graph(&quad.graph_name);
            Ok(Row::of_claim(
                place,
                claim(&quad, origin, |node| names.name(node)),
            ))
        }))
    }
}

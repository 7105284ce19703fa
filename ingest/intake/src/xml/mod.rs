//! XML: an element that repeats is a row, and its attributes and children are the cells.

mod tree;

pub(crate) use tree::{XML_NAMESPACE, XmlElement, XmlName};

use crate::table::{Row, Table, TableError, TableLayout, some_of};
use crate::{ReadBudget, foreign, rdf, whole_text};
use serde_json::{Map, Value};
use std::collections::{BTreeMap, BTreeSet};
use std::io::Read;
use std::sync::Arc;

const SCHEMA_INSTANCE: &str = "http://www.w3.org/2001/XMLSchema-instance";
/// Elements that stand for the column in their attribute `name`, as in `<field name="Year">`.
const FIELDS: [&str; 5] = ["field", "column", "col", "cell", "property"];
/// The longest path of an element, in bytes.
const PATH_BYTES_MAX: usize = 4096;
/// Repeated XML elements become one list per field. For up to this many elements, a missing field
/// is padded with null, so that the lists stay aligned.
const ALIGNED_ELEMENTS_MAX: usize = 32;

/// Whether a text begins like XML.
pub(crate) fn is_xml(head: &[u8], layout: &TableLayout) -> bool {
    let head = String::from_utf8_lossy(head.trim_ascii_start());
    let has_tags = || {
        let name = head
            .trim_start_matches('<')
            .split(['>', ' ', '\t', '\r', '\n'])
            .next();
        let is_name = name.is_some_and(|name| !name.is_empty() && !name.contains(['/', '#']));
        is_name
            && ["</", "\"/>", "'/>", " />", "xmlns"]
                .iter()
                .any(|mark| head.contains(mark))
    };
    let is_declared = ["<?xml", "<!"].iter().any(|mark| head.starts_with(mark));
    let is_meant = || layout.has_ending(&["xml"]) || (has_tags() && !layout.is_named_as_table());
    is_declared || (head.starts_with('<') && is_meant())
}

/// Reads the records of a document, or its statements if it is RDF/XML.
pub(crate) fn table(text: impl Read, layout: &TableLayout) -> Result<Table, TableError> {
    let text = whole_text(text)?;
    let root = XmlElement::parse(&text)?;
    foreign::refuse_xml(&root.name)?;
    if rdf::xml::is_root(&root) || layout.has_ending(&["rdf"]) {
        return rdf::xml::table(&root, &text, layout);
    }
    let mut paths = ElementPaths {
        budget: ReadBudget::of_file(text.len()),
        ..ElementPaths::default()
    };
    drop(text);
    paths.survey(&root, column(&root), false, false)?;
    let chosen = paths.choose(layout.sheet.as_deref())?;
    let mut records = RecordCollector {
        path: &chosen,
        records: Vec::new(),
        left_out: BTreeSet::new(),
        budget: paths.budget.clone(),
    };
    let spread = paths.spread_within(&chosen, layout);
    let note = paths.note_on_lists_within(&chosen, &spread);
    records.collect(root, "", &Arc::default(), false)?;
    let left_out: Vec<_> = records.left_out.iter().map(String::as_str).collect();
    let left_out = (layout.sheet.is_none() && !left_out.is_empty()).then(|| {
        format!(
            "reading `{chosen}` elements as records; skipped: {}; --records names \
             another element",
            some_of(&left_out)
        )
    });
    let rows = records
        .records
        .into_iter()
        .map(move |(element, inherited)| {
            let mut cells = Vec::clone(&inherited);
            add_cells("", &element, &spread, &mut cells);
            Ok(Row::of_cells(element.line, distinct(cells)))
        });
    let mut table = Table::of(Box::new(rows))?;
    table.left_out.extend(left_out.into_iter().chain(note));
    Ok(table)
}

/// Statistics on the elements at one path.
#[derive(Clone, Copy, Debug, Default)]
struct PathCount {
    elements: usize,
    /// The path's position in order of first appearance.
    order: usize,
    is_repeated: bool,
    is_within_repeated: bool,
    has_text: bool,
}

/// Statistics on the XML elements that could be rows, by dotted path such as `towns.town`.
#[derive(Debug, Default)]
struct ElementPaths {
    counts: BTreeMap<String, PathCount>,
    /// The paths of elements that occur exactly once in at least one parent, with or without cells.
    single: BTreeSet<String>,
    budget: ReadBudget,
}

impl ElementPaths {
    fn survey(
        &mut self,
        element: &XmlElement,
        path: &str,
        is_repeated: bool,
        is_within_repeated: bool,
    ) -> Result<(), TableError> {
        if path.len() > PATH_BYTES_MAX {
            let line = element.line;
            let why = format!("XML at line {line}: a path has more than {PATH_BYTES_MAX} bytes");
            return Err(TableError::Malformed(why));
        }
        // Each cell is named after the path.
        let cells = 1 + element.attributes.len() + element.children.len();
        self.budget.spend(cells * path.len())?;
        let order = self.counts.len();
        let count = self.counts.entry(path.to_owned()).or_insert(PathCount {
            order,
            ..PathCount::default()
        });
        count.elements += 1;
        count.has_text |= element.has_own_text();
        count.is_repeated |= is_repeated;
        count.is_within_repeated |= is_within_repeated;
        for (name, group) in groups(element)
            .into_iter()
            .filter(|_| !element.has_own_text())
        {
            if group.len() == 1 {
                self.single.insert(format!("{path}.{name}"));
            }
            for child in group.iter().filter(|child| has_cells(child)) {
                let is_within = is_repeated || is_within_repeated;
                self.survey(child, &format!("{path}.{name}"), group.len() > 1, is_within)?;
            }
        }
        Ok(())
    }

    /// Chooses the path of the records: the one that ends in `wanted`, else the most frequent of
    /// the outermost repeated elements, else the root.
    fn choose(&self, wanted: Option<&str>) -> Result<String, TableError> {
        let all = self.counts.iter();
        let rank = |(_, count): &(_, &PathCount)| (count.elements, std::cmp::Reverse(count.order));
        let chosen = match wanted.map(|wanted| wanted.trim_matches('/').replace('/', ".")) {
            Some(wanted) if wanted == "." => all.min_by_key(|(_, count)| count.order),
            Some(wanted) => all
                .filter(|(path, _)| format!(".{path}").ends_with(&format!(".{wanted}")))
                .max_by_key(rank),
            None => all
                .clone()
                .filter(|(_, count)| count.is_repeated && !count.is_within_repeated)
                .max_by_key(rank)
                .or_else(|| all.min_by_key(|(_, count)| count.order)),
        };
        let paths = || self.counts.keys().take(20).cloned().collect();
        let (path, _) = chosen.ok_or_else(|| TableError::NoSheet(paths()))?;
        Ok(path.clone())
    }

    /// Lists the paths, relative to a record, of repeated elements that have cells.
    fn lists_within(&self, chosen: &str) -> impl Iterator<Item = &str> {
        let repeated = self.counts.iter().filter(|(_, count)| count.is_repeated);
        repeated.filter_map(move |(path, _)| path.strip_prefix(chosen)?.strip_prefix('.'))
    }

    /// Finds the elements that repeat in some records but not in others. They are spread into
    /// columns, so that all records have the same ones, unless the mapping names only the element
    /// as a whole.
    fn spread_within(&self, chosen: &str, layout: &TableLayout) -> BTreeSet<String> {
        let is_wanted_whole = |inner: &str| {
            let part = format!("{inner}.");
            layout.names(inner) && !layout.named.iter().any(|name| name.starts_with(&part))
        };
        let is_spread = |inner: &&str| {
            let path = format!("{chosen}.{inner}");
            let has_text = self.counts.get(&path).is_some_and(|count| count.has_text);
            self.single.contains(&path) && (has_text || !is_wanted_whole(inner))
        };
        let spread = self.lists_within(chosen).filter(is_spread);
        spread.map(str::to_owned).collect()
    }

    fn note_on_lists_within(&self, chosen: &str, spread: &BTreeSet<String>) -> Option<String> {
        let inner: Vec<_> = self.lists_within(chosen).collect();
        let first = inner.first()?;
        let form = match inner
            .iter()
            .filter(|inner| spread.contains(**inner))
            .count()
        {
            0 => "JSON text",
            lists if lists == inner.len() => "lists",
            _ => "lists, or as JSON text if they always repeat",
        };
        Some(format!(
            "elements that repeat within a record are kept as {form}: {}; --records {first} reads \
             those as rows",
            some_of(&inner)
        ))
    }
}

type Cells = Vec<(Arc<str>, Value)>;

/// Finds the elements at a path, each with the cells that it inherits from its ancestors.
struct RecordCollector<'a> {
    path: &'a str,
    records: Vec<(XmlElement, Arc<Cells>)>,
    left_out: BTreeSet<String>,
    budget: ReadBudget,
}

impl RecordCollector<'_> {
    fn collect(
        &mut self,
        mut element: XmlElement,
        parent: &str,
        inherited: &Arc<Cells>,
        is_repeated: bool,
    ) -> Result<(), TableError> {
        let path = joined(parent, column(&element));
        if path == self.path {
            // If a list happens to have one record, unwrap it: the root is not the record.
            while parent.is_empty() && is_wrapper(&element) {
                element = element.children.remove(0);
            }
            self.records.push((element, Arc::clone(inherited)));
            return Ok(());
        }
        let leads_on = |path: &str| format!("{}.", self.path).starts_with(&format!("{path}."));
        let is_on_the_way = |name: &str| leads_on(&joined(&path, name));
        let name = column(&element);
        let mut cells = Vec::clone(inherited);
        let mut repeated = BTreeSet::new();
        for (attribute, value) in attributes(&element) {
            if parent.is_empty() {
                self.left_out.insert(joined(&path, attribute));
            } else {
                cells.push((joined(name, attribute).into(), value.into()));
            }
        }
        for (child, group) in groups(&element) {
            if is_on_the_way(child) {
                repeated.extend((group.len() > 1).then(|| child.to_owned()));
            } else if is_repeated {
                add_group(&joined(name, child), &group, &BTreeSet::new(), &mut cells);
            } else {
                self.left_out.insert(joined(&path, child));
            }
        }
        let bytes = cells
            .iter()
            .map(|(name, value)| name.len() + value.to_string().len() + 64);
        self.budget.spend(bytes.sum())?;
        let cells = Arc::new(cells);
        element
            .children
            .retain(|child| is_on_the_way(column(child)));
        for child in element.children {
            let is_repeated = repeated.contains(column(&child));
            self.collect(child, &path, &cells, is_repeated)?;
        }
        Ok(())
    }
}

fn is_wrapper(element: &XmlElement) -> bool {
    let is_bare = attributes(element).next().is_none() && !element.has_own_text();
    is_bare && matches!(element.children.as_slice(), [only] if has_cells(only))
}

fn has_cells(element: &XmlElement) -> bool {
    let has_fields = !element.children.is_empty() && !element.has_own_text();
    has_fields || attributes(element).next().is_some()
}

/// The column that an element fills in its parent.
fn column(element: &XmlElement) -> &str {
    field_name(element).unwrap_or(element.name.local())
}

fn field_name(element: &XmlElement) -> Option<&str> {
    let is_field = FIELDS.contains(&element.name.local()) && element.children.is_empty();
    element.attribute("", "name").filter(|_| is_field)
}

/// The XML attributes that become cells: all but schema-instance attributes and a field's `name`.
fn attributes(element: &XmlElement) -> impl Iterator<Item = (&str, &str)> {
    let is_field = field_name(element).is_some();
    let data = element.attributes.iter().filter(move |(name, _)| {
        &*name.namespace != SCHEMA_INSTANCE && !(is_field && name.written == "name")
    });
    data.map(|(name, value)| (name.local(), value.as_str()))
}

/// The children of an element by their columns, in the order of the document.
fn groups(element: &XmlElement) -> Vec<(&str, Vec<&XmlElement>)> {
    let mut groups = BTreeMap::<_, Vec<_>>::new();
    for child in &element.children {
        groups.entry(column(child)).or_default().push(child);
    }
    let mut groups: Vec<_> = groups.into_iter().collect();
    groups.sort_by_key(|(_, group)| group.first().map(|first| first.content.start));
    groups
}

/// Adds the cells of an element, whose own text is the column `path`.
fn add_cells(path: &str, element: &XmlElement, spread: &BTreeSet<String>, cells: &mut Cells) {
    let is_text = element.has_own_text() || !has_cells(element);
    if is_text {
        let name = if path.is_empty() {
            column(element)
        } else {
            path
        };
        cells.push((name.into(), element.all_text().trim().into()));
    }
    for (name, value) in attributes(element) {
        cells.push((joined(path, name).into(), value.into()));
    }
    for (name, group) in groups(element).into_iter().filter(|_| !is_text) {
        add_group(&joined(path, name), &group, spread, cells);
    }
}

fn add_group(path: &str, group: &[&XmlElement], spread: &BTreeSet<String>, cells: &mut Cells) {
    if let [only] = group {
        return add_cells(path, only, spread, cells);
    }
    if spread.contains(path) {
        return add_lists(path, group, spread, cells);
    }
    let items = group.iter().map(|element| {
        if !has_cells(element) {
            return Value::from(element.all_text().trim());
        }
        let mut cells = Vec::new();
        add_cells("", element, &BTreeSet::new(), &mut cells);
        let fields = distinct(cells)
            .into_iter()
            .map(|(name, cell)| (name.to_string(), cell));
        fields.collect::<Map<_, _>>().into()
    });
    cells.push((path.into(), items.collect()));
}

/// Adds the columns of a repeated element. Each cell is a list of the values in document order.
fn add_lists(path: &str, group: &[&XmlElement], spread: &BTreeSet<String>, cells: &mut Cells) {
    let mut lists = BTreeMap::<_, Vec<_>>::new();
    for (place, element) in group.iter().enumerate() {
        let mut own = Vec::new();
        add_cells(path, element, spread, &mut own);
        for (name, cell) in distinct(own) {
            let list = lists.entry(name).or_default();
            if place < ALIGNED_ELEMENTS_MAX && list.len() < place {
                list.resize(place, Value::Null);
            }
            if let Value::Array(inner) = cell {
                list.extend(inner);
            } else {
                list.push(cell);
            }
        }
    }
    cells.extend(lists.into_iter().map(|(name, list)| (name, list.into())));
}

/// Numbers the cells that share a name, as an attribute and a child may.
fn distinct(mut cells: Cells) -> Cells {
    let mut seen = BTreeMap::new();
    for (name, _) in &mut cells {
        let count = seen.entry(Arc::clone(name)).or_insert(0);
        *count += 1;
        if *count > 1 {
            *name = format!("{name} {count}").into();
        }
    }
    cells
}

fn joined(path: &str, name: &str) -> String {
    match path {
        "" => name.to_owned(),
        _ => format!("{path}.{name}"),
    }
}

//! An XML document as a tree, with namespaces and entities resolved. Nothing outside of the
//! document is ever read.

use crate::table::TableError;
use crate::{DEPTH_MAX, ReadBudget};
use quick_xml::escape::resolve_predefined_entity;
use quick_xml::events::{BytesStart, Event};
use quick_xml::{Reader, XmlVersion};
use std::collections::BTreeMap;
use std::fmt::Display;
use std::ops::Range;
use std::rc::Rc;

pub(crate) const XML_NAMESPACE: &str = "http://www.w3.org/XML/1998/namespace";
/// Maximum length of an entity's replacement text. Entities mostly abbreviate namespaces.
const ENTITY_BYTES_MAX: usize = 1024;

/// The name of an element or an attribute.
#[derive(Debug)]
pub(crate) struct XmlName {
    /// The qualified name, including any prefix.
    pub(crate) written: String,
    /// The namespace URI; empty if there is none.
    pub(crate) namespace: Rc<str>,
}

impl XmlName {
    pub(crate) fn local(&self) -> &str {
        self.written.rsplit(':').next().unwrap_or_default()
    }
}

#[derive(Debug)]
pub(crate) struct XmlElement {
    pub(crate) name: XmlName,
    /// The attributes, excluding namespace declarations.
    pub(crate) attributes: Vec<(XmlName, String)>,
    pub(crate) children: Vec<Self>,
    /// The text before the element's first child.
    pub(crate) text: String,
    /// The text between the element's end tag and the next tag.
    tail: String,
    /// The byte range in the document between the element's start and end tags.
    pub(crate) content: Range<usize>,
    pub(crate) line: u64,
}

impl XmlElement {
    /// Parses a document, and returns its root element.
    pub(crate) fn parse(text: &str) -> Result<Self, TableError> {
        let mut reader = Reader::from_str(text);
        reader.config_mut().expand_empty_elements = true;
        let mut tree = TreeBuilder {
            budget: ReadBudget::of_file(text.len()),
            ..TreeBuilder::default()
        };
        tree.namespaces
            .insert("xml".to_owned(), vec![XML_NAMESPACE.into()]);
        let position = |reader: &Reader<_>| usize::try_from(reader.buffer_position()).unwrap_or(0);
        loop {
            let start = position(&reader);
            let event = reader.read_event().map_err(|error| tree.invalid(error))?;
            let end = position(&reader);
            match event {
                Event::Start(tag) | Event::Empty(tag) => tree.open(&tag, end)?,
                Event::End(_) => tree.close(start),
                Event::Text(part) => tree.add_text(&part.xml10_content())?,
                Event::CData(part) => tree.add_text(&part.xml10_content())?,
                Event::GeneralRef(name) => {
                    let part = tree.expand(&format!("&{};", &*name))?;
                    tree.add_text(&part)?;
                }
                Event::DocType(declarations) => tree.declare(&declarations)?,
                Event::Comment(_) | Event::Decl(_) | Event::PI(_) => {}
                Event::Eof => break,
            }
            let read = text.as_bytes().get(start..end).unwrap_or_default();
            tree.lines_before += read.iter().filter(|byte| **byte == b'\n').count() as u64;
        }
        tree.root
            .take()
            .ok_or_else(|| tree.invalid("unexpected end of input"))
    }

    pub(crate) fn attribute(&self, namespace: &str, local: &str) -> Option<&str> {
        let mut all = self.attributes.iter();
        let found = all.find(|(name, _)| &*name.namespace == namespace && name.local() == local);
        found.map(|(_, value)| value.as_str())
    }

    /// Whether the element directly contains text other than whitespace.
    pub(crate) fn has_own_text(&self) -> bool {
        let tails = self.children.iter().map(|child| &child.tail);
        tails
            .chain([&self.text])
            .any(|text| !text.trim().is_empty())
    }

    /// The text of the element and its descendants, without markup.
    pub(crate) fn all_text(&self) -> String {
        let parts = self
            .children
            .iter()
            .map(|child| child.all_text() + &child.tail);
        std::iter::once(self.text.clone()).chain(parts).collect()
    }
}

#[derive(Debug, Default)]
struct TreeBuilder {
    /// The elements that are not closed yet, each with the prefixes that it declares.
    open: Vec<(XmlElement, Vec<String>)>,
    root: Option<XmlElement>,
    /// A stack of namespace URIs for each prefix, with the innermost declaration last.
    namespaces: BTreeMap<String, Vec<Rc<str>>>,
    no_namespace: Rc<str>,
    entities: BTreeMap<String, String>,
    lines_before: u64,
    budget: ReadBudget,
}

impl TreeBuilder {
    fn open(&mut self, tag: &BytesStart<'_>, content_start: usize) -> Result<(), TableError> {
        if self.root.is_some() {
            return Err(self.invalid("there is a second root element"));
        }
        if self.open.len() == DEPTH_MAX {
            return Err(self.invalid(format!("it is nested more than {DEPTH_MAX} levels deep")));
        }
        let mut prefixes = Vec::new();
        let mut attributes = Vec::new();
        for attribute in tag.attributes() {
            let attribute = attribute.map_err(|error| self.invalid(error))?;
            let name = attribute.key.into_inner();
            self.spend_on(&attribute.value)?;
            self.budget
                .spend(2 * size_of::<(XmlName, String)>() + name.len())?;
            let value = attribute
                .normalized_value_with(XmlVersion::Implicit1_0, 1, |name| {
                    resolve_predefined_entity(name).or_else(|| self.entity(name))
                })
                .map_err(|error| self.invalid(error))?;
            match name
                .strip_prefix("xmlns:")
                .or((name == "xmlns").then_some(""))
            {
                Some(prefix) => {
                    let declared = self.namespaces.entry(prefix.to_owned()).or_default();
                    declared.push(value.into());
                    prefixes.push(prefix.to_owned());
                }
                None => attributes.push((name.to_owned(), value.into_owned())),
            }
        }
        let attributes = attributes.into_iter();
        let attributes = attributes.map(|(name, value)| (self.name(name, None), value));
        let element = XmlElement {
            name: self.name(tag.name().into_inner().to_owned(), Some("")),
            attributes: attributes.collect(),
            children: Vec::new(),
            text: String::new(),
            tail: String::new(),
            content: content_start..content_start,
            line: self.lines_before + 1,
        };
        self.budget
            .spend(2 * size_of::<XmlElement>() + element.name.written.len())?;
        self.open.push((element, prefixes));
        Ok(())
    }

    fn close(&mut self, content_end: usize) {
        let Some((mut element, prefixes)) = self.open.pop() else {
            return;
        };
        for prefix in prefixes {
            self.namespaces.get_mut(&prefix).and_then(Vec::pop);
        }
        element.content.end = content_end;
        element.children.shrink_to_fit();
        match self.open.last_mut() {
            Some((parent, _)) => parent.children.push(element),
            None => self.root = Some(element),
        }
    }

    fn add_text(&mut self, text: &str) -> Result<(), TableError> {
        self.budget.spend(text.len())?;
        match self.open.last_mut() {
            Some((parent, _)) => match parent.children.last_mut() {
                Some(child) => child.tail.push_str(text),
                None => parent.text.push_str(text),
            },
            None if text.trim().is_empty() => {}
            None => return Err(self.invalid("there is text outside of the root element")),
        }
        Ok(())
    }

    /// Resolves a name's namespace. A name without a prefix uses `default_prefix`.
    fn name(&self, written: String, default_prefix: Option<&str>) -> XmlName {
        let prefix = written
            .split_once(':')
            .map(|(prefix, _)| prefix)
            .or(default_prefix);
        let namespace = prefix.and_then(|prefix| self.namespaces.get(prefix)?.last());
        let namespace = Rc::clone(namespace.unwrap_or(&self.no_namespace));
        XmlName { written, namespace }
    }

    /// Records the internal entities of a document type declaration.
    fn declare(&mut self, declarations: &str) -> Result<(), TableError> {
        for declaration in entity_declarations(declarations) {
            let parts = declaration.trim_start().split_once(char::is_whitespace);
            let entity = parts.and_then(|(name, rest)| {
                let (quote, rest) = rest.trim_start().split_at_checked(1)?;
                let (text, _) = rest.split_once(quote)?;
                (matches!(quote, "\"" | "'") && !text.contains('<')).then_some((name, text))
            });
            let Some((name, text)) = entity else {
                continue; // unsupported entity: a reference to it fails later
            };
            let text = self.expand(text)?;
            if text.len() > ENTITY_BYTES_MAX {
                let why = format!("the entity {name} has more than {ENTITY_BYTES_MAX} bytes");
                return Err(self.invalid(why));
            }
            self.entities.entry(name.to_owned()).or_insert(text);
        }
        Ok(())
    }

    fn entity(&self, name: &str) -> Option<&str> {
        self.entities.get(name).map(String::as_str)
    }

    /// Charges the budget for a text's expanded size, before its entities are expanded.
    fn spend_on(&mut self, text: &str) -> Result<(), TableError> {
        let names = text
            .split('&')
            .skip(1)
            .filter_map(|rest| rest.split(';').next());
        let expanded: usize = names
            .filter_map(|name| self.entity(name))
            .map(str::len)
            .sum();
        self.budget.spend(text.len() + expanded)
    }

    fn expand(&mut self, text: &str) -> Result<String, TableError> {
        self.spend_on(text)?;
        let entity = |name: &str| resolve_predefined_entity(name).or_else(|| self.entity(name));
        let text = quick_xml::escape::unescape_with(text, entity);
        text.map(String::from).map_err(|error| self.invalid(error))
    }

    fn invalid(&self, why: impl Display) -> TableError {
        TableError::Malformed(format!("XML at line {}: {why}", self.lines_before + 1))
    }
}

/// Yields the text after each `<!ENTITY` outside comments, processing instructions and quotes.
fn entity_declarations(mut rest: &str) -> impl Iterator<Item = &str> {
    const SKIPPED: [(&str, &str); 4] = [("<!--", "-->"), ("<?", "?>"), ("\"", "\""), ("'", "'")];
    std::iter::from_fn(move || {
        loop {
            rest = rest.get(rest.find(['<', '"', '\''])?..)?;
            if let Some(declaration) = rest.strip_prefix("<!ENTITY") {
                rest = declaration;
                return Some(declaration);
            }
            rest = match SKIPPED.iter().find(|(begin, _)| rest.starts_with(begin)) {
                Some((begin, end)) => rest.get(begin.len()..)?.split_once(end)?.1,
                None => rest.get(1..)?,
            };
        }
    })
}

//! RDF/XML, by the grammar of <https://www.w3.org/TR/rdf-syntax-grammar/#section-Infoset-Grammar>.
//!
//! An XML literal is kept as it is written, not in canonical form.

use super::{NO_RDF_12, RdfDataset, bad_base, no_base};
use crate::table::{Table, TableError, TableLayout};
use crate::xml::{XML_NAMESPACE, XmlElement, XmlName};
use oxiri::Iri;
use oxrdf::vocab::rdf;
use oxrdf::{BlankNode, GraphName, Literal, NamedNode, NamedOrBlankNode, Quad, Term};

const RDF: &str = "http://www.w3.org/1999/02/22-rdf-syntax-ns#";
/// The `rdf:` names that the RDF/XML syntax reserves, including obsolete ones.
const RESERVED: [&str; 10] = [
    "RDF",
    "ID",
    "about",
    "parseType",
    "resource",
    "nodeID",
    "datatype",
    "aboutEach",
    "aboutEachPrefix",
    "bagID",
];

/// Whether this is the root of an RDF/XML document.
pub(crate) fn is_root(root: &XmlElement) -> bool {
    rdf_name(&root.name).is_some() || attribute(root, "about").is_some()
}

/// Reads the statements of the document `text`, whose root is `root`.
pub(crate) fn table(
    root: &XmlElement,
    text: &str,
    layout: &TableLayout,
) -> Result<Table, TableError> {
    let base = layout.base.clone().map(Iri::parse).transpose();
    let scope = XmlScope {
        base: base.map_err(bad_base)?,
        language: None,
    };
    let mut reader = RdfXmlReader {
        dataset: RdfDataset::of_file(text.len()),
        text,
        blank_nodes: 0,
    };
    if rdf_name(&root.name) == Some("RDF") {
        let scope = scope.within(root)?;
        for node in &root.children {
            reader.node(node, &scope)?;
        }
    } else {
        reader.node(root, &scope)?;
    }
    reader.dataset.table(layout)
}

/// The `xml:base` and `xml:lang` that an element inherits.
#[derive(Clone, Debug)]
struct XmlScope {
    base: Option<Iri<String>>,
    language: Option<String>,
}

impl XmlScope {
    fn within(&self, element: &XmlElement) -> Result<Self, TableError> {
        if attribute(element, "version").is_some() {
            return Err(invalid(element, NO_RDF_12));
        }
        let mut scope = self.clone();
        if let Some(base) = element.attribute(XML_NAMESPACE, "base") {
            scope.base = Some(self.resolve(element, base)?);
        }
        if let Some(language) = element.attribute(XML_NAMESPACE, "lang") {
            scope.language = Some(language.to_owned()).filter(|tag| !tag.is_empty());
        }
        Ok(scope)
    }

    fn resolve(&self, element: &XmlElement, text: &str) -> Result<Iri<String>, TableError> {
        let iri = match &self.base {
            Some(base) => base.resolve(text),
            None if !text.contains(':') => return Err(no_base()),
            None => Iri::parse(text.to_owned()),
        };
        iri.map_err(|error| invalid(element, format!("{text:?} is not an IRI: {error}")))
    }

    fn iri(&self, element: &XmlElement, text: &str) -> Result<NamedNode, TableError> {
        Ok(NamedNode::new_unchecked(
            self.resolve(element, text)?.into_inner(),
        ))
    }

    fn literal(&self, element: &XmlElement, text: &str) -> Result<Term, TableError> {
        let literal = match &self.language {
            Some(language) => Literal::new_language_tagged_literal(text, language)
                .map_err(|error| invalid(element, format!("xml:lang {language:?}: {error}")))?,
            None => Literal::new_simple_literal(text),
        };
        Ok(literal.into())
    }

    /// Returns the RDF node that an element identifies with the attribute `by_iri` or with
    /// `rdf:nodeID`; `None` if it has neither.
    fn named(
        &self,
        element: &XmlElement,
        by_iri: &str,
    ) -> Result<Option<NamedOrBlankNode>, TableError> {
        Ok(
            match (attribute(element, by_iri), attribute(element, "nodeID")) {
                (Some(iri), None) => Some(self.iri(element, iri)?.into()),
                (None, Some(label)) => Some(BlankNode::new_unchecked(format!("l{label}")).into()),
                (None, None) => None,
                (Some(_), Some(_)) => {
                    return Err(invalid(
                        element,
                        "an element has more than one node identifier",
                    ));
                }
            },
        )
    }

    fn id(&self, element: &XmlElement) -> Result<Option<NamedNode>, TableError> {
        let id = attribute(element, "ID");
        id.map(|id| self.iri(element, &format!("#{id}")))
            .transpose()
    }
}

struct RdfXmlReader<'a> {
    dataset: RdfDataset,
    text: &'a str,
    blank_nodes: u64,
}

impl RdfXmlReader<'_> {
    fn node(
        &mut self,
        element: &XmlElement,
        scope: &XmlScope,
    ) -> Result<NamedOrBlankNode, TableError> {
        let scope = scope.within(element)?;
        only_with(element, &["about", "ID", "nodeID"])?;
        let subject = match (scope.named(element, "about")?, scope.id(element)?) {
            (Some(named), None) => named,
            (None, Some(id)) => id.into(),
            (None, None) => self.blank(),
            (Some(_), Some(_)) => {
                return Err(invalid(
                    element,
                    "an element has more than one node identifier",
                ));
            }
        };
        if rdf_name(&element.name) != Some("Description") {
            let class = term(element, &element.name, &["li"])?;
            self.add(&subject, rdf::TYPE, class)?;
        }
        self.property_attributes(&subject, element, &scope)?;
        self.properties(&subject, element, &scope)?;
        Ok(subject)
    }

    fn property_attributes(
        &mut self,
        subject: &NamedOrBlankNode,
        element: &XmlElement,
        scope: &XmlScope,
    ) -> Result<(), TableError> {
        for (name, value) in properties_among_attributes(element) {
            let predicate = term(element, name, &["li", "Description"])?;
            let object = match predicate == rdf::TYPE {
                true => scope.iri(element, value)?.into(),
                false => scope.literal(element, value)?,
            };
            self.add(subject, predicate, object)?;
        }
        Ok(())
    }

    fn properties(
        &mut self,
        subject: &NamedOrBlankNode,
        node: &XmlElement,
        scope: &XmlScope,
    ) -> Result<(), TableError> {
        without_text(node)?;
        let mut items = 0;
        for element in &node.children {
            let scope = scope.within(element)?;
            let predicate = if rdf_name(&element.name) == Some("li") {
                items += 1;
                NamedNode::new_unchecked(format!("{RDF}_{items}"))
            } else {
                term(element, &element.name, &["Description"])?
            };
            let object = self.object(element, &scope)?;
            if let Some(statement) = scope.id(element)?.map(NamedOrBlankNode::from) {
                self.add(&statement, rdf::TYPE, rdf::STATEMENT)?;
                self.add(&statement, rdf::SUBJECT, subject.clone())?;
                self.add(&statement, rdf::PREDICATE, predicate.clone())?;
                self.add(&statement, rdf::OBJECT, object.clone())?;
            }
            self.add(subject, predicate, object)?;
        }
        Ok(())
    }

    /// The value of a property element.
    fn object(&mut self, element: &XmlElement, scope: &XmlScope) -> Result<Term, TableError> {
        if let Some(kind) = attribute(element, "parseType") {
            only_with(element, &["ID", "parseType"])?;
            return self.parsed(kind, element, scope);
        }
        only_with(element, &["ID", "resource", "nodeID", "datatype"])?;
        let named = scope.named(element, "resource")?;
        let is_node = named.is_some() || properties_among_attributes(element).next().is_some();
        match (element.children.as_slice(), attribute(element, "datatype")) {
            ([], _) if is_node => {
                without_text(element)?;
                let object = named.unwrap_or_else(|| self.blank());
                self.property_attributes(&object, element, scope)?;
                Ok(object.into())
            }
            ([], Some(datatype)) => {
                let datatype = scope.iri(element, datatype)?;
                Ok(Literal::new_typed_literal(&element.text, datatype).into())
            }
            ([], None) => scope.literal(element, &element.text),
            ([node], None) if !is_node => {
                without_text(element)?;
                Ok(self.node(node, scope)?.into())
            }
            _ => Err(invalid(element, "a property has more than one value")),
        }
    }

    /// The value of a property element with `rdf:parseType`.
    fn parsed(
        &mut self,
        kind: &str,
        element: &XmlElement,
        scope: &XmlScope,
    ) -> Result<Term, TableError> {
        if properties_among_attributes(element).next().is_some() {
            return Err(invalid(element, "rdf:parseType allows no other properties"));
        }
        match kind {
            "Resource" => {
                let object = self.blank();
                self.properties(&object, element, scope)?;
                Ok(object.into())
            }
            "Collection" => {
                without_text(element)?;
                let mut rest = Term::from(rdf::NIL);
                for item in element.children.iter().rev() {
                    let item = self.node(item, scope)?;
                    let cell = self.blank();
                    self.add(&cell, rdf::FIRST, item)?;
                    self.add(&cell, rdf::REST, rest)?;
                    rest = cell.into();
                }
                Ok(rest)
            }
            "Triple" => Err(invalid(element, NO_RDF_12)),
            _ => {
                let markup = self.text.get(element.content.clone()).unwrap_or_default();
                Ok(Literal::new_typed_literal(markup, rdf::XML_LITERAL).into())
            }
        }
    }

    fn blank(&mut self) -> NamedOrBlankNode {
        self.blank_nodes += 1;
        BlankNode::new_unchecked(format!("n{}", self.blank_nodes)).into()
    }

    fn add(
        &mut self,
        subject: &NamedOrBlankNode,
        predicate: impl Into<NamedNode>,
        object: impl Into<Term>,
    ) -> Result<(), TableError> {
        let quad = Quad::new(subject.clone(), predicate, object, GraphName::DefaultGraph);
        self.dataset.add(quad)
    }
}

fn rdf_name(name: &XmlName) -> Option<&str> {
    (&*name.namespace == RDF).then_some(name.local())
}

fn attribute<'a>(element: &'a XmlElement, name: &str) -> Option<&'a str> {
    element.attribute(RDF, name)
}

fn properties_among_attributes(element: &XmlElement) -> impl Iterator<Item = &(XmlName, String)> {
    element.attributes.iter().filter(|(name, _)| {
        let is_xml = name
            .written
            .get(..3)
            .is_some_and(|start| start.eq_ignore_ascii_case("xml"));
        !is_xml && !rdf_name(name).is_some_and(|name| RESERVED.contains(&name))
    })
}

/// Returns the IRI of an RDF class or property, refusing reserved names and those in `forbidden`.
fn term(element: &XmlElement, name: &XmlName, forbidden: &[&str]) -> Result<NamedNode, TableError> {
    let written = &name.written;
    if rdf_name(name).is_some_and(|name| RESERVED.contains(&name) || forbidden.contains(&name)) {
        return Err(invalid(element, format!("{written} is not allowed here")));
    }
    let iri = NamedNode::new(format!("{}{}", name.namespace, name.local()));
    iri.map_err(|error| {
        invalid(
            element,
            format!("{written} has no valid namespace: {error}"),
        )
    })
}

/// Refuses reserved `rdf:` attributes other than `allowed`.
fn only_with(element: &XmlElement, allowed: &[&str]) -> Result<(), TableError> {
    let mut names = element
        .attributes
        .iter()
        .filter_map(|(name, _)| rdf_name(name));
    match names.find(|name| RESERVED.contains(name) && !allowed.contains(name)) {
        Some(name) => Err(invalid(element, format!("rdf:{name} is not allowed here"))),
        None => Ok(()),
    }
}

fn without_text(element: &XmlElement) -> Result<(), TableError> {
    match element.has_own_text() {
        true => Err(invalid(element, "text is not allowed here")),
        false => Ok(()),
    }
}

fn invalid(element: &XmlElement, why: impl std::fmt::Display) -> TableError {
    let XmlElement { line, name, .. } = element;
    TableError::Malformed(format!("RDF/XML at line {line}, <{}>: {why}", name.written))
}

use super::*;
use serde_json::Value;
use std::collections::BTreeSet;

fn read(text: &str, layout: &TableLayout) -> Result<Table, String> {
    crate::read(Cursor::new(text.to_owned()), layout).map_err(|error| error.to_string())
}

/// The claims of a text, in no particular order.
fn claims(text: &str) -> BTreeSet<String> {
    let rows = read(text, &TableLayout::default()).unwrap().rows();
    rows.map(|row| row.unwrap().claim.unwrap().to_string())
        .collect()
}

fn field(claims: &BTreeSet<String>, pointer: &str) -> BTreeSet<String> {
    let claims = claims
        .iter()
        .map(|claim| serde_json::from_str::<Value>(claim).unwrap());
    claims
        .map(|claim| claim.pointer(pointer).unwrap().as_str().unwrap().to_owned())
        .collect()
}

#[test]
fn a_graph_makes_the_same_claims_in_every_syntax() {
    let turtle = claims("@prefix v: <http://x.test/> . v:s v:size 5 ; v:at [ v:name \"Bo\"@en ] .");
    assert_eq!(turtle.len(), 3);
    for other in [
        "_:z <http://x.test/name> \"Bo\"@EN .\n<http://x.test/s> <http://x.test/at> _:z .\n\
         <http://x.test/s> <http://x.test/size> \
         \"5\"^^<http://www.w3.org/2001/XMLSchema#integer> .\n",
        "{ <http://x.test/s> <http://x.test/at> [ <http://x.test/name> 'Bo'@en ] ;\n\
         <http://x.test/size> 5 }",
        r#"{"@context": {"@vocab": "http://x.test/"}, "@id": "http://x.test/s", "size": 5,
            "at": {"name": {"@value": "Bo", "@language": "en"}}}"#,
        r#"<!DOCTYPE r:RDF [<!ENTITY x "http://x.test/">]>
        <r:RDF xmlns:r="http://www.w3.org/1999/02/22-rdf-syntax-ns#" xmlns="&x;">
          <r:Description r:about="&x;s">
            <size r:datatype="http://www.w3.org/2001/XMLSchema#integer">5</size>
            <at r:parseType="Resource"><name xml:lang="en">B&#111;</name></at>
          </r:Description>
        </r:RDF>"#,
    ] {
        assert_eq!(claims(other), turtle, "{other}");
    }
}

#[test]
fn a_predicate_is_named_by_its_iri_and_its_former_name_is_known() {
    let text = "@prefix ex: <http://x.test/> . @prefix dct: <http://purl.org/dc/terms/> .\n\
        @prefix long: <http://purl.org/pav/> .\n\
        ex:s ex:size 1 ; dct:title 2 ; long:version 3 ; <dcterms:title> 4 .";
    let names = [
        "<dcterms:title>",
        "dcterms:title",
        "http://x.test/size",
        "pav:version",
    ];
    assert_eq!(Vec::from_iter(field(&claims(text), "/predicate")), names);
    let renamed = read(text, &TableLayout::default()).unwrap().renamed;
    let renamed: Vec<_> = renamed
        .iter()
        .map(|name| (&*name.former, &*name.current))
        .collect();
    assert_eq!(
        renamed,
        [
            ("dct:title", "dcterms:title"),
            ("ex:size", "http://x.test/size")
        ]
    );
}

#[test]
fn blank_nodes_keep_their_names_through_unrelated_edits() {
    let before = claims("[ <a:part> [ <a:n> 1 ] ] <a:n> 0 . <a:s> <a:p> [ <a:q> [ <a:n> 2 ] ] .");
    let after = claims(
        "# new\n<a:s> <a:p> [ <a:n> 3 ], [ <a:q> [ <a:n> 2 ] ] ; <a:n> 4 .\n\
         [ <a:part> [ <a:n> 1 ] ] <a:n> 0 .",
    );
    assert!(before.is_subset(&after), "{before:?}\n{after:?}");
}

#[test]
fn different_blank_nodes_never_share_a_name() {
    let twins = claims("<a:s> <a:p> [ <a:n> 1 ], [ <a:n> 1 ] . _:x <a:p> _:y . _:y <a:p> _:x .");
    assert_eq!(field(&twins, "/subject").len(), 5);
    let of = |parent| field(&claims(&format!("{parent} <a:p> [] .")), "/object/value");
    assert_ne!(of("<a:one>"), of("<a:other>"));
    let list = claims(&format!("<a:s> <a:p> ({}) .", "1 ".repeat(5000)));
    assert_eq!(list.len(), 10_001);
}

#[test]
fn too_many_blank_nodes_to_hold_go_by_their_labels_and_that_is_told() {
    let text = "_:a <a:p> _:b .\n_:b <a:p> _:c .\n_:c <a:p> _:a .\n";
    let table = Table::of(by_line::rows(text.as_bytes(), text.as_bytes(), 300)).unwrap();
    assert!(table.left_out[0].contains("too many blank nodes"));
    let claims = table
        .rows()
        .map(|row| row.unwrap().claim.unwrap().to_string())
        .collect();
    assert_eq!(field(&claims, "/subject").len(), 3);
    assert_eq!(field(&claims, "/subject"), field(&claims, "/object/value"));
}

#[test]
fn relative_iris_need_a_base() {
    let layout = TableLayout {
        base: Some("http://x.test/card".to_owned()),
        ..TableLayout::default()
    };
    for text in [
        "<#me> <a:p> 1 .",
        r##"{"@context": {}, "@id": "#me", "a:p": 1}"##,
    ] {
        let refusal = read(text, &TableLayout::default()).unwrap_err();
        assert!(refusal.contains("--base"), "{refusal}");
        let table = read(text, &layout).unwrap();
        assert_eq!(table.first[0].cells[0].1, "http://x.test/card#me");
    }
}

#[test]
fn a_nanopublication_is_the_same_in_any_syntax_and_order() {
    let from = "<http://www.w3.org/ns/prov#wasDerivedFrom>";
    let trig = format!(
        "<a:head> {{ <a:np> <{HAS_ASSERTION}> <a:said> ;\n\
         <http://www.nanopub.org/nschema#hasProvenance> <a:why> }}\n\
         <a:said> {{ <a:s> <a:p> [] }} <a:why> {{ <a:said> {from} <a:two>, [], <a:one> }}"
    );
    let quads = format!(
        "<a:s> <a:p> _:b <a:said> .\n<a:said> {from} <a:one> <a:why> .\n\
         <a:said> {from} <a:two> <a:why> .\n<a:np> <{HAS_ASSERTION}> <a:said> <a:head> .\n\
         <a:np> <http://www.nanopub.org/nschema#hasProvenance> <a:why> <a:head> .\n"
    );
    assert_eq!(claims(&trig), claims(&quads));
    assert_eq!(Vec::from_iter(field(&claims(&quads), "/source")), ["a:one"]);
}

#[test]
fn what_cannot_be_read_is_named() {
    let later = read(
        "<a:s> <a:p> <<( <a:s> <a:p> 1 )>> .",
        &TableLayout::default(),
    );
    assert!(later.unwrap_err().contains("RDF 1.2"));
    let text = r#"{"@context": {"name": "a:name"}, "@id": "a:s", "name": "Bo", "age": 3}"#;
    let notes = read(text, &TableLayout::default()).unwrap().left_out;
    assert_eq!(
        notes,
        ["left out, because @context does not define them: age"]
    );
}

#[test]
fn json_ld_refuses_each_statement_with_an_invalid_name() {
    let text = r#"{"@context": {"p": "a:p"}, "@graph": [
        {"@id": "a:s", "p": [1, {"@id": "http://x.test/a b"},
            {"@value": "x", "@language": "en_US"}],
         "http://x.test/p q": 2, "first name": "Bo"},
        {"@id": "my thing", "p": 3}, {"@id": "_:a b", "p": 4}]}"#;
    let table = read(text, &TableLayout::default()).unwrap();
    let faults = table
        .first
        .iter()
        .filter_map(|row| row.fault.clone()?.found);
    let expected = [
        "<http://x.test/a b>",
        "<http://x.test/p q>",
        "<my thing>",
        "@en_US",
        "_:a b",
    ];
    assert_eq!(Vec::from_iter(BTreeSet::from_iter(faults)), expected);
    assert_eq!(table.sample().count(), 1);
    assert_eq!(
        table.left_out,
        ["left out, because @context does not define them: first name"]
    );
}

#[test]
fn json_ld_with_an_endless_chain_of_terms_is_read_as_json() {
    let chain = |length: usize| {
        let terms = (0..length).map(|at| format!(r#""t{at}": "t{}:a/","#, at + 1));
        let terms = String::from_iter(terms);
        let text = format!(r#"{{"@context": {{{terms} "t{length}": "a:p/"}}, "t0": 1}}"#);
        read(&text, &TableLayout::default()).unwrap()
    };
    assert!(chain(20).has_claims());
    assert!(chain(20_000).left_out[0].contains("defined by each other"));
}

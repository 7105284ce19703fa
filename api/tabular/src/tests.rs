use crate::{CellDetails, FileChunks, FileFormat, FoundColumns, LayoutError, TableLayout};
use api_types::answer::ResolvedRow;
use parquet::file::reader::{FileReader, SerializedFileReader};
use serde_json::{Value, json};
use std::future::ready;
use std::pin::pin;
use std::task::{Context, Poll, Waker};

fn row(cells: impl IntoIterator<Item = (impl ToString, Value)>) -> ResolvedRow {
    let cells = cells
        .into_iter()
        .map(|(name, it)| (name.to_string(), json!({"value": it})));
    serde_json::from_value(json!({"subject": "s", "cells": Value::from_iter(cells)})).unwrap()
}

fn layout<'r>(rows: impl IntoIterator<Item = &'r ResolvedRow>) -> TableLayout {
    let mut found = FoundColumns::default();
    rows.into_iter().for_each(|row| found.take(row).unwrap());
    found.into_layout(&[], &[], CellDetails::default())
}

fn encoded(rows: &[ResolvedRow], page_rows: usize) -> Vec<u8> {
    let written = pin!(async {
        let mut chunks = FileChunks::new(layout(rows).into(), FileFormat::Parquet).unwrap();
        let mut file = Vec::new();
        for page in rows.chunks(page_rows) {
            file.extend(chunks.push(page, || ready(())).await.unwrap());
        }
        [file, chunks.finish(|| ready(())).await.unwrap()].concat()
    });
    match written.poll(&mut Context::from_waker(Waker::noop())) {
        Poll::Ready(file) => file,
        Poll::Pending => unreachable!("no pause waits"),
    }
}

fn opened(rows: &[ResolvedRow]) -> impl FileReader + use<> {
    SerializedFileReader::new(bytes::Bytes::from(encoded(rows, 2))).unwrap()
}

#[test]
fn parquet_keeps_lists_and_empty_cells_in_their_rows() {
    let rows = [
        row([("a", json!("")), ("b", json!(true))]),
        row([("c", json!([1, 2, 3])), ("d", json!("2026-07-14"))]),
        row([("a", json!(7)), ("e", json!(0.5))]),
        row([("b", json!(false)), ("c", json!(4))]),
    ];
    let file = opened(&rows);
    let read = file.get_row_iter(None).unwrap();
    assert_eq!(
        Vec::from_iter(read.map(|row| row.unwrap().to_string())),
        [
            r#"{subject: "s", a: "", b: true, c: null, d: null, e: null}"#,
            r#"{subject: "s", a: null, b: null, c: [1, 2, 3], d: 2026-07-14, e: null}"#,
            r#"{subject: "s", a: "7", b: null, c: null, d: null, e: 0.5}"#,
            r#"{subject: "s", a: null, b: false, c: [4], d: null, e: null}"#,
        ]
    );
}

#[test]
fn empty_cells_do_not_fill_a_row_group() {
    let rows = Vec::from_iter((0..600).map(|number| row([(number, json!(1))])));
    assert_eq!(opened(&rows).num_row_groups(), 1);
}

#[test]
fn a_changed_row_group_moves_and_earlier_ones_stay() {
    let text = json!("x".repeat(60_000));
    let mut rows = vec![row([("n", json!(1)), ("text", text.clone())]); 150];
    assert!(encoded(&rows, 1) == encoded(&rows, 150));
    let offsets = |rows: &[ResolvedRow]| {
        let file = opened(rows);
        [0, 1].map(|group| file.metadata().row_group(group).column(0).byte_range().0)
    };
    let before = offsets(&rows);
    rows[149] = row([("n", json!(2)), ("text", text)]);
    let after = offsets(&rows);
    assert!(before[0] == after[0] && before[1] != after[1]);
}

#[test]
fn parquet_refuses_a_table_that_is_both_wide_and_long() {
    let wide = row((0..4_000).map(|number| (number, json!(1))));
    let long = row([("text", json!("x".repeat(60_000)))]);
    let long = std::iter::repeat_n(&long, 3_000);
    assert!(FileFormat::Parquet.encoder_memory(&layout([&wide])).is_ok());
    assert!(
        FileFormat::Parquet
            .encoder_memory(&layout(long.clone()))
            .is_ok()
    );
    let both = layout(long.chain([&wide]));
    assert_eq!(
        FileFormat::Parquet.encoder_memory(&both),
        Err(LayoutError::TooLarge)
    );
}

#[test]
fn column_names_differ_in_more_than_case() {
    let names = ["NAME", "Name", "Other", "Subject", "name"];
    let columns = layout([&row(names.map(|name| (name, json!(1))))]).columns;
    assert_eq!(
        Vec::from_iter(columns.into_iter().map(|it| it.name)),
        ["subject", "NAME_", "Name__", "Other", "Subject", "name"]
    );
}

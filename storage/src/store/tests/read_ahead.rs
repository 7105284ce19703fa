//! The index cache is warmed once, in steps.

use super::super::maintenance::read_ahead::{IndexReadAhead, STEP};
use super::world::{RECORDS, TestStore};
use crate::index::IndexEngine;
use std::ops::ControlFlow;

#[test]
fn an_index_is_read_ahead_to_its_end() {
    let folder = tempfile::tempdir().unwrap();
    let world = TestStore::on(IndexEngine::Sled, folder.path()).filled(0..RECORDS);
    let (appender, ..) = world.open();
    let shared = appender.shared();
    let mut entries = 0;
    let mut count = |_: &[u8], _: &[u8]| {
        entries += 1;
        ControlFlow::Continue(())
    };
    shared
        .with_index(|index| Ok(index.scan(&[], &[], &mut count)?))
        .unwrap();
    let mut ahead = IndexReadAhead::default();
    let mut steps = 0;
    while let Some(next) = shared.read_ahead(ahead).unwrap() {
        steps += 1;
        assert_eq!(next.entries, steps * STEP);
        ahead = next;
    }
    assert_eq!(steps, entries / STEP);
    assert!(steps > 1);
}

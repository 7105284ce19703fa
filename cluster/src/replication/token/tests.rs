//! Tests write tokens with four nodes in two zones, of which A and B own every partition.

use super::*;
use StoreRole::{Hint, Owned};

const A: NodeId = NodeId(1);
const B: NodeId = NodeId(2);
const C: NodeId = NodeId(3);
const D: NodeId = NodeId(4);
const CLUSTER: ClusterId = ClusterId([7; 16]);

fn topology() -> Topology {
    Topology::of_letters("aabb")
}

fn token(home: u16, keepers: &[NodeId], holders: &[(NodeId, StoreRole)]) -> WriteToken {
    let table = PlacementTable::new(TableEpoch(3), vec![vec![A, B]; 257]).unwrap();
    let mut token = WriteToken::new(CLUSTER, table.epoch(), Stamp::from_bits(0x99));
    let copies = WriteCopies {
        holders,
        table: &table,
        topology: &topology(),
    };
    token.add_gaps(
        Home::from_number(home).unwrap(),
        keepers.iter().copied(),
        copies,
    );
    token
}

fn lacking(token: &WriteToken) -> Vec<NodeId> {
    let nodes = [A, B, C, D].into_iter();
    nodes
        .filter(|node| token.gaps_of(*node).count() > 0)
        .collect()
}

#[test]
fn a_node_that_should_have_a_write_and_has_not_synced_it_has_a_gap() {
    assert_eq!(lacking(&token(0, &[A, B], &[(A, Owned), (B, Owned)])), []);
    assert_eq!(lacking(&token(0, &[A, B], &[(A, Owned), (C, Hint)])), [B]);
    let global = token(256, &[A, B, C, D], &[(A, Owned), (B, Owned), (D, Owned)]);
    assert_eq!(lacking(&global), [C]);
}

#[test]
fn any_node_may_lack_a_write_that_no_reader_has() {
    let token = token(0, &[A, B], &[(C, Hint), (D, Hint)]);
    assert_eq!(lacking(&token), [A, B, C, D]);
    assert_eq!(token.holders_after(Stamp::ZERO), [C, D].into());
    assert_eq!(token.holders_after(token.latest), [].into());
}

#[test]
fn a_gap_survives_fewer_nodes_than_its_copies_or_one_of_its_two_zones() {
    let survives = |holders: &[_], silent: &[NodeId]| {
        let (gap, _) = token(0, &[A, B], holders).gaps_of(B).next().unwrap();
        gap.survives(&silent.iter().copied().collect(), &topology())
    };
    assert!(survives(&[(A, Owned)], &[]));
    assert!(!survives(&[(A, Owned)], &[A]));
    assert!(survives(&[(C, Hint), (D, Hint)], &[C]));
    assert!(!survives(&[(C, Hint), (D, Hint)], &[C, D]));
    assert!(survives(&[(A, Owned), (C, Hint)], &[C, D]));
    assert!(!survives(&[(A, Owned), (C, Hint)], &[A, C]));
}

#[test]
fn the_text_is_frozen_and_only_its_own_cluster_reads_it() {
    let token = token(256, &[A, B], &[(A, Owned), (C, Owned)]);
    let text = "p-0707070707070707.8000000000000003,t-0707070707070707.0000000000000099,\
        g-0000000000000002-2zg.0000000000000099,\
        h-0000000000000001.0000000000000099,h-0000000000000003.0000000000000099";
    assert_eq!(token.to_string(), text);
    let read = |cluster| {
        let parts = text.split(',').filter_map(|part| part.split_once('.'));
        let parts = parts.map(|(name, number)| (name, from_hex(number).unwrap()));
        WriteToken::from_parts(cluster, parts.chain([("later", 1)]))
    };
    assert_eq!(read(CLUSTER), Some(token));
    assert_eq!(read(ClusterId([8; 16])), None);
}

//! Runs the real anti-entropy session on two sets in memory, and checks its findings, its transfers
//! and its cost.

#[path = "support/held.rs"]
mod held;

use cluster::NodeId;
use cluster::anti_entropy::SharedHomes;
use cluster::anti_entropy::question::{SetAnswer, SetQuestion, WantedRecords};
use cluster::anti_entropy::session::{
    CombinedRoot, Input, Output, SessionPurpose, SessionTerms, SyncSession, TransferResult,
};
use held::{HeldRecords, KEY, repair, run, sketch_key};
use model::set::{SetLeaf, SetSum};
use model::sketch::{SetSketch, SketchItem, SketchSymbol};
use model::tree::{SpanDigest, TimeSpan};
use model::{Home, HomeRange, RecordId, Stamp};
use proptest::prelude::*;
use std::collections::{BTreeMap, BTreeSet};

const START_MS: u64 = 1_785_000_000_000;

fn at(ms: u64) -> Stamp {
    Stamp::new(START_MS + ms, 0).unwrap()
}

/// Derives a record's partition and id from a hash of `number`.
fn record(number: u64) -> (Home, RecordId) {
    let id = RecordId(*blake3::hash(&number.to_le_bytes()).as_bytes());
    (Home::from_number(u16::from(id.0[0]) * 2 % 257).unwrap(), id)
}

/// Records of these numbers, a millisecond apart.
fn held(numbers: impl IntoIterator<Item = u64>) -> HeldRecords {
    let mut held = HeldRecords::default();
    for number in numbers {
        let (home, id) = record(number);
        held.merge(home, id, (at(number), 0));
    }
    held
}

fn all_arrive(_: &RecordId) -> bool {
    false
}

/// Runs and checks a two-way repair up to `cutoff`. Returns the numbers of records transferred.
fn check_repair(me: &mut HeldRecords, peer: &mut HeldRecords, cutoff: Stamp) -> (u64, u64) {
    let mine = me.until(cutoff);
    let theirs = peer.until(cutoff);
    let differ = mine
        .iter()
        .filter(|(id, form)| theirs.get(id) != Some(form))
        .count()
        + theirs
            .iter()
            .filter(|(id, form)| mine.get(id) != Some(form))
            .count();
    let ended = run(me, peer, &repair(cutoff), all_arrive, &mut |_, _| {});
    assert!(ended.summary.complete && !ended.summary.is_contradicted);
    assert_eq!(me.until(cutoff), peer.until(cutoff));
    assert_eq!(ended.needless, 0, "nothing is sent that is there");
    assert_eq!(
        ended.fetched + ended.given,
        differ as u64,
        "only the records that differ are sent"
    );
    assert_eq!((ended.in_sync.len(), ended.same.len()), (257, 257));
    (ended.fetched, ended.given)
}

#[test]
fn equal_nodes_exchange_one_sum_and_nothing_else() {
    let mut a = held(0..1_000);
    let mut b = held((0..1_000).rev());
    let mut asked = Vec::new();
    run(
        &mut a,
        &mut b,
        &repair(at(2_000)),
        all_arrive,
        &mut |output, _| asked.push(output.clone()),
    );
    assert!(matches!(asked[..], [Output::AskRoots(_)]), "{asked:?}");
}

#[test]
fn a_few_differences_anywhere_are_found_by_sketches_and_many_in_one_piece_by_the_tree() {
    let count = |me: &mut HeldRecords, peer: &mut HeldRecords| {
        let mut symbols = 0;
        let mut spans = 0;
        let mut items = 0;
        run(
            me,
            peer,
            &repair(at(90_000)),
            all_arrive,
            &mut |output, answer| match (output, answer) {
                (Output::AskSymbols(_, _, count), _) => symbols += count,
                (Output::AskBoth(SetQuestion::Children(_, asked)), _) => spans += asked.len(),
                (Output::AskBoth(_), Input::Peer(SetAnswer::Items(found))) => {
                    items += found.iter().map(Vec::len).sum::<usize>()
                }
                _ => {}
            },
        );
        assert_eq!(me.until(at(90_000)), peer.until(at(90_000)));
        (symbols, spans, items)
    };
    let (symbols, spans, _) = count(
        &mut held(0..20_000),
        &mut held((0..20_000).filter(|number| number % 200 != 7)),
    );
    assert!(
        spans == 0 && (100..200).contains(&symbols),
        "{symbols} symbols, {spans} stretches for 100 differences"
    );
    let (symbols, spans, items) = count(&mut held(0..20_000), &mut held(0..15_000));
    assert!(
        symbols == 0 && spans < 20 && items < 40,
        "{symbols}, {spans}, {items} for the last 5,000"
    );
    let (symbols, ..) = count(
        &mut held(0..20_000),
        &mut held((0..20_000).filter(|number| number % 10 != 7)),
    );
    assert!(
        (2_000..4_000).contains(&symbols),
        "{symbols} symbols for 2,000 differences that are scattered"
    );
}

#[test]
fn repair_succeeds_without_prepared_sketches() {
    for (mine, theirs) in [(true, false), (false, true), (false, false)] {
        let mut a = held(0..3_000);
        let mut b = held((0..3_000).filter(|number| number % 50 != 7));
        (a.has_sketches, b.has_sketches) = (mine, theirs);
        check_repair(&mut a, &mut b, at(9_000));
    }
}

#[test]
fn more_than_sketches_hold_is_found_by_the_trees_of_single_homes() {
    let home = Home::from_number(5).unwrap();
    let one_home = |kept: fn(&u64) -> bool| {
        let mut held = held(0..100);
        for number in (0..4_000).filter(kept) {
            held.merge(home, record(number).1, (at(number * 3), 0));
        }
        held
    };
    check_repair(
        &mut one_home(|number| number % 3 != 0),
        &mut one_home(|number| number % 3 != 1),
        at(90_000),
    );
}

#[test]
fn an_empty_replica_gets_every_record_in_a_few_requests() {
    let mut a = HeldRecords::default();
    let mut b = held(0..5_000);
    let mut wants = Vec::new();
    let mut asked = 0;
    run(
        &mut a,
        &mut b,
        &repair(at(9_000)),
        all_arrive,
        &mut |output, _| {
            asked += 1;
            if let Output::Fetch(named) = output {
                wants.extend(named.clone());
            }
        },
    );
    assert_eq!(a.len(), 5_000);
    assert!(wants.len() <= 4 && asked <= 5, "{wants:?}, {asked}");
}

#[test]
fn lost_records_come_back() {
    let mut a = held(0..2_000);
    let mut b = held(0..2_000);
    for number in [7, 700, 1_999] {
        let (home, id) = record(number);
        a.lose(home, id);
    }
    assert_eq!(check_repair(&mut a, &mut b, at(9_000)), (3, 0));
}

#[test]
fn records_stamped_after_the_cutoff_are_ignored() {
    let mut a = held((0..100).chain(200..300));
    let mut b = held((0..100).chain(300..350));
    let ended = run(
        &mut a,
        &mut b,
        &repair(at(150)),
        |_| panic!("a body was sent"),
        &mut |_, _| {},
    );
    assert_eq!(ended.same.len(), 257);
}

#[test]
fn a_record_that_does_not_arrive_is_missing_and_its_home_is_not_in_sync() {
    let mut a = held(0..100);
    let mut b = held((0..90).chain(200..210));
    let not_here = record(203);
    let not_there = record(95);
    let lost = |id: &RecordId| *id == not_here.1 || *id == not_there.1;
    let ended = run(&mut a, &mut b, &repair(at(900)), lost, &mut |_, _| {});
    assert!(ended.summary.complete);
    assert_eq!((ended.fetched, ended.given, ended.needless), (9, 9, 0));
    let homes = &ended.summary.homes;
    assert_eq!(homes[&not_here.0].missing_here.ids, [not_here.1].into());
    assert_eq!(homes[&not_there.0].missing_there.ids, [not_there.1].into());
    assert_eq!(homes[&not_there.0].missing_there.oldest, Some(at(95)));
    assert!(
        !ended.in_sync.contains(&not_here.0) && ended.in_sync.contains(&not_there.0),
        "it has all that the peer has there"
    );
}

/// Session terms that cover a single partition.
fn alone(home: Home, purpose: SessionPurpose) -> SessionTerms {
    SessionTerms {
        shared: SharedHomes::only(home),
        cutoff: at(9_000),
        near: at(9_000),
        purpose,
    }
}

#[test]
fn homes_apart_are_taken_or_handed_over_and_never_both() {
    let home = record(0).0;
    let in_home = |held: &HeldRecords| {
        held.until(at(9_000))
            .into_keys()
            .filter(|(at, _)| *at == home)
            .collect::<BTreeSet<_>>()
    };
    let sets = || (held(0..3_000), held((0..2_000).chain(4_000..5_000)));
    let (mut a, mut b) = sets();
    let mine = in_home(&a);
    let theirs = in_home(&b);
    let ended = run(
        &mut a,
        &mut b,
        &alone(home, SessionPurpose::Repair),
        all_arrive,
        &mut |_, _| {},
    );
    assert_eq!(
        (in_home(&a), in_home(&b)),
        (mine.union(&theirs).copied().collect(), theirs.clone())
    );
    assert_eq!(ended.in_sync, [home].into());
    assert_eq!(
        ended.summary.homes[&home].missing_there.count(),
        mine.difference(&theirs).count() as u64
    );

    let (mut a, mut b) = sets();
    let ended = run(
        &mut a,
        &mut b,
        &alone(home, SessionPurpose::HandOver),
        all_arrive,
        &mut |_, _| {},
    );
    assert_eq!(
        (in_home(&b), in_home(&a)),
        (mine.union(&theirs).copied().collect(), mine)
    );
    assert!(ended.in_sync.is_empty() && ended.summary.homes[&home].missing_there.count() == 0);

    let (mut a, mut b) = sets();
    let terms = SessionTerms {
        purpose: SessionPurpose::Compare,
        ..repair(at(9_000))
    };
    let ended = run(
        &mut a,
        &mut b,
        &terms,
        |_| panic!("a body was sent"),
        &mut |_, _| {},
    );
    assert!(ended.summary.complete && ended.same.is_empty());
}

#[test]
fn a_comparison_alone_tells_how_much_each_home_differs_and_sends_nothing() {
    let mut a = held(0..1_000);
    let mut b = held(3..1_001);
    let terms = SessionTerms {
        shared: repair(at(0)).shared.one_by_one(),
        purpose: SessionPurpose::Compare,
        ..repair(at(2_000))
    };
    let ended = run(&mut a, &mut b, &terms, all_arrive, &mut |output, _| {
        assert!(matches!(output, Output::AskRoots(_)), "{output:?}");
    });
    let homes = [0, 1, 2, 1_000].map(|number| record(number).0);
    assert!(ended.summary.complete && homes.iter().all(|home| !ended.in_sync.contains(home)));
    assert_eq!(
        (ended.in_sync.len(), ended.same.len(), a.len(), b.len()),
        (253, 253, 1_000, 998)
    );
    let lacking = |home: &Home| {
        let difference = &ended.summary.homes[home];
        (
            difference.missing_here.count(),
            difference.missing_there.count(),
        )
    };
    assert_eq!(
        homes.each_ref().map(lacking),
        [(0, 1), (0, 1), (0, 1), (1, 0)]
    );
}

#[test]
fn a_failure_or_an_impossible_answer_ends_a_session() {
    let children = |count| {
        Input::Peer(SetAnswer::Children(vec![
            [SpanDigest::NOTHING;
                TimeSpan::CHILDREN];
            count
        ]))
    };
    let wrong = [
        (Input::Failed, false),
        (Input::Fetched(TransferResult::default()), true),
        (Input::PeerSymbols(vec![SketchSymbol::EMPTY; 1_024]), true),
        (children(1), true),
    ];
    for (input, is_contradicted) in wrong {
        let mut out = Vec::new();
        let me = held(0..10);
        let mut session = SyncSession::start(sketch_key(), repair(at(900)), NodeId(9), &mut out);
        let roots = me.roots(&repair(at(900)).shared.all(), at(900));
        session.handle(Input::OwnRoots(roots), &mut out);
        let whole = CombinedRoot {
            sum: SetSum { sum: 1, count: 12 },
            ..CombinedRoot::default()
        };
        session.handle(Input::PeerRoots(whole, Default::default()), &mut out);
        session.handle(Input::OwnSketch(Some(SetSketch::new())), &mut out);
        let before = out.len();
        session.handle(input.clone(), &mut out);
        session.handle(Input::Failed, &mut out);
        let [Output::Finished(summary)] = &out[before..] else {
            panic!("{input:?}: {:?}", &out[before..])
        };
        assert!(!summary.complete && summary.homes.is_empty());
        assert_eq!(summary.is_contradicted, is_contradicted, "{input:?}");
    }
}

/// Runs a session against a peer that sends random responses. Returns the numbers of requests and
/// of records sent.
fn ask_a_liar(me: &mut HeldRecords, seed: u64, kind: u8) -> (usize, u64) {
    let terms = repair(at(90_000));
    let mut out = Vec::new();
    let mut session = SyncSession::start(sketch_key(), terms.clone(), NodeId(9), &mut out);
    let mut at_output = 0;
    let mut asked = 0;
    let mut sent = 0;
    let mut draws = 0_u64;
    let mut draw = || {
        draws += 1;
        u64::from_le_bytes(
            *blake3::hash(&[seed.to_le_bytes(), draws.to_le_bytes()].concat())
                .as_bytes()
                .first_chunk()
                .unwrap(),
        )
    };
    while let Some(output) = out.get(at_output).cloned() {
        at_output += 1;
        let input = match output {
            Output::ReadRoots(homes) => Input::OwnRoots(me.roots(&homes, terms.cutoff)),
            Output::AskRoots(_) => {
                let sum = SetSum {
                    sum: draw().into(),
                    count: draw() % 10_000,
                };
                Input::PeerRoots(
                    CombinedRoot {
                        sum,
                        ..CombinedRoot::default()
                    },
                    Default::default(),
                )
            }
            Output::AskBoth(question) => {
                asked += 1;
                session.handle(
                    Input::Own(me.answer(&terms.shared, terms.cutoff, &question)),
                    &mut out,
                );
                let mut digest = || match kind {
                    0 => SpanDigest {
                        hash: draw(),
                        count: draw() % 1_000,
                    },
                    1 => SpanDigest {
                        hash: draw(),
                        count: u64::MAX,
                    },
                    _ if draw() % 2 == 0 => SpanDigest::NOTHING,
                    _ => SpanDigest {
                        hash: draw(),
                        count: 1,
                    },
                };
                Input::Peer(match question {
                    SetQuestion::Children(_, spans) => SetAnswer::Children(
                        spans
                            .iter()
                            .map(|_| std::array::from_fn(|_| digest()))
                            .collect(),
                    ),
                    SetQuestion::Items(_, spans) => SetAnswer::Items(vec![Vec::new(); spans.len()]),
                })
            }
            Output::ReadSketch(range) => {
                Input::OwnSketch(me.sketch(&terms.shared.within(range), terms.cutoff))
            }
            Output::AskSymbols(_, _, count) => {
                asked += 1;
                let symbol = |_| {
                    let bytes: [u8; 17] = std::array::from_fn(|_| draw().to_le_bytes()[0]);
                    SketchSymbol::from_bytes(&bytes)
                };
                Input::PeerSymbols((0..count).map(symbol).collect())
            }
            Output::Fetch(_) => Input::Fetched(TransferResult::default()),
            Output::Give(wants) => {
                sent += WantedRecords::total(&wants);
                Input::Given(TransferResult::default())
            }
            Output::Same { .. } | Output::InSync(_) => continue,
            Output::Finished(_) => return (asked, sent),
        };
        session.handle(input, &mut out);
    }
    panic!("it waits for nothing")
}

#[test]
#[ignore = "a slow variant"]
fn a_peer_that_lies_costs_a_bounded_number_of_questions() {
    let mut me = held(0..3_000);
    for seed in 0..30 {
        for kind in 0..3 {
            let (asked, sent) = ask_a_liar(&mut me, seed, kind);
            // Each record may be sent twice: once via the tree of all partitions, and once via that
            // of its own partition.
            assert!(
                asked < 2_000 && sent <= 2 * 3_000,
                "{asked} questions, {sent} records, seed {seed}, kind {kind}"
            );
        }
    }
}

/// A client that chooses ids cannot choose their positions in the tree: nodes assign the stamps,
/// and all hashes are keyed.
#[test]
fn chosen_ids_make_no_tree_deep_and_cancel_out_nowhere() {
    let alike = |number: u64| {
        let mut id = [0xaa; 32];
        id[24..].copy_from_slice(&number.to_be_bytes());
        (Home::from_number(9).unwrap(), RecordId(id))
    };
    let set = |kept: fn(&u64) -> bool| {
        let mut held = held(0..200);
        for number in (0..3_000).filter(kept) {
            let (home, id) = alike(number);
            held.merge(home, id, (at(number / 100), 0)); // a hundred in a millisecond
        }
        held
    };
    let mut a = set(|number| number % 2 == 0);
    let mut b = set(|number| number % 3 == 0);
    let mut asked = 0;
    run(&mut a, &mut b, &repair(at(900)), all_arrive, &mut |_, _| {
        asked += 1
    });
    assert_eq!(a.until(at(900)), b.until(at(900)));
    assert!(asked < 60, "{asked} questions");
    let weights: BTreeSet<_> = (0..1_000)
        .map(|number| {
            let mut sum = SetSum::ZERO;
            sum.add(&KEY, SetLeaf::of(&alike(number).1, at(0), &[0; 32]));
            sum.sum
        })
        .collect();
    assert_eq!(weights.len(), 1_000);
}

#[test]
fn a_sketch_item_locates_its_record() {
    let (home, id) = record(3);
    let item = SketchItem::of(
        &sketch_key(),
        home,
        at(3),
        SetLeaf::of(&id, at(3), &[0; 32]),
    );
    let found = held(0..9).select(
        &repair(at(9)).shared,
        at(9),
        &[
            WantedRecords::One(item),
            WantedRecords::All(HomeRange::only(home), TimeSpan::ROOT, 1),
        ],
    );
    assert_eq!(found[0], (home, id, (at(3), 0)));
    assert!(found.len() > 1);
}

fn numbers() -> impl Strategy<Value = BTreeSet<u64>> {
    prop_oneof![
        prop::collection::btree_set(0..20_000_u64, 0..60),
        (0..20_000_u64, 0..1_500_u64).prop_map(|(from, count)| (from..from + count).collect()),
    ]
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(48))]

    #[test]
    fn just_the_symmetric_difference_travels(
        common in numbers(),
        a in numbers(),
        b in numbers(),
        cutoff in 0..22_000_u64,
    ) {
        let mut me = held(common.iter().chain(&a).copied());
        let mut peer = held(b.iter().chain(&common).copied());
        check_repair(&mut me, &mut peer, at(cutoff));
    }

    #[test]
    fn two_forms_of_a_record_become_one(
        common in numbers(),
        forms in prop::collection::btree_map(
            0..500_u64,
            ((0..900_u64, 0..3_u8), (0..900_u64, 0..3_u8)),
            0..40,
        ),
    ) {
        let mut me = held(common.clone());
        let mut peer = held(common);
        for (number, (mine, theirs)) in forms {
            let (home, id) = record(number);
            me.merge(home, id, (at(mine.0), mine.1));
            peer.merge(home, id, (at(theirs.0), theirs.1));
        }
        for _ in 0..2 {
            run(&mut me, &mut peer, &repair(at(30_000)), all_arrive, &mut |_, _| {});
        }
        prop_assert_eq!(me.until(at(30_000)), peer.until(at(30_000)));
    }

    #[test]
    fn a_synced_replica_has_all_that_the_peer_has(
        a in numbers(),
        b in numbers(),
        lost in any::<u32>(),
    ) {
        let mut me = held(a);
        let mut peer = held(b);
        let is_lost = |id: &RecordId| lost >> (id.0[7] % 32) & 1 == 1;
        let ended = run(&mut me, &mut peer, &repair(at(30_000)), is_lost, &mut |_, _| {});
        let mine = me.until(at(30_000));
        let theirs = peer.until(at(30_000));
        for ((home, id), _) in theirs {
            prop_assert!(!ended.in_sync.contains(&home) || mine.contains_key(&(home, id)));
        }
        let left: BTreeMap<_, _> = ended.summary.homes;
        prop_assert_eq!(left.len(), 257);
    }
}

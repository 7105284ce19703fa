//! The rules as data: facts in, findings out.

use super::*;
use crate::id::TableEpoch;

const A: NodeId = NodeId(1);
const B: NodeId = NodeId(2);
const C: NodeId = NodeId(3);

fn codes(findings: &[Finding]) -> Vec<&str> {
    findings
        .iter()
        .map(|finding| finding.code.as_ref())
        .collect()
}

/// Returns A's findings for three nodes with two copies of each partition, after applying `change`.
fn judged(
    change: impl FnOnce(&mut BTreeMap<NodeId, MemberFacts>),
) -> (Vec<Finding>, HomeAvailability) {
    judged_in("aaa", change)
}

/// Like `judged`, with each node in the zone that its letter in `zones` names.
fn judged_in(
    zones: &str,
    change: impl FnOnce(&mut BTreeMap<NodeId, MemberFacts>),
) -> (Vec<Finding>, HomeAvailability) {
    judged_by(of_cluster, zones, change)
}

fn judged_by<T>(
    rule: fn(ClusterFacts<'_>) -> T,
    zones: &str,
    change: impl FnOnce(&mut BTreeMap<NodeId, MemberFacts>),
) -> T {
    let pairs = [[A, B], [B, C], [C, A]];
    let table = PlacementTable::new(
        TableEpoch(1),
        pairs
            .iter()
            .cycle()
            .take(257)
            .map(|pair| pair.to_vec())
            .collect(),
    )
    .unwrap();
    let well = MemberFacts {
        contact: GossipContact::Alive,
        said: Some(MemberReport {
            findings: Some(Vec::new()),
            ..MemberReport::default()
        }),
        lag: Millis(0),
        is_slow: false,
        is_gossip_blocked: false,
        rpc: ([10, 0, 0, 2], 18_182).into(),
    };
    let mut members = [A, B, C].map(|node| (node, well.clone())).into();
    change(&mut members);
    rule(ClusterFacts {
        ack_copies: 2,
        table: &table,
        members: &members,
        topology: &Topology::of_letters(zones),
        has_leader: true,
        copies: 2,
    })
}

fn is_away(member: &mut MemberFacts, contact: GossipContact) {
    (member.contact, member.said) = (contact, None);
}

fn says(member: &mut MemberFacts, code: Code) {
    let finding = Finding::new(code, None, "so");
    member.said = Some(MemberReport {
        findings: Some(vec![finding]),
        ..MemberReport::default()
    });
}

#[test]
fn a_healthy_cluster_has_no_findings() {
    assert_eq!(
        judged(|_| {}),
        (
            vec![],
            HomeAvailability {
                homes: 257,
                reads: 257,
                writes: 257
            }
        )
    );
}

#[test]
fn with_two_of_three_down_no_write_succeeds_and_two_thirds_are_read() {
    let (findings, service) = judged(|members| {
        [B, C]
            .iter()
            .for_each(|node| is_away(members.get_mut(node).unwrap(), GossipContact::Down));
    });
    assert_eq!(
        service,
        HomeAvailability {
            homes: 257,
            reads: 171,
            writes: 0
        }
    );
    assert_eq!(codes(&findings), ["writes_fail", "node_down", "node_down"]);
    let what =
        "writes fail: 1 of 3 nodes can take them, and 2 must; reads work for 171 of 257 partitions";
    assert_eq!(findings[0].what, what);
}

#[test]
fn a_node_that_is_often_late_is_named() {
    let (findings, works) = judged(|members| members.get_mut(&B).unwrap().is_slow = true);
    assert_eq!((codes(&findings), works.writes), (vec!["node_slow"], 257));
}

#[test]
fn a_dead_node_is_named_in_the_command_that_replaces_it() {
    let (findings, _) =
        judged(|members| is_away(members.get_mut(&B).unwrap(), GossipContact::Down));
    assert!(
        findings[0]
            .remedy
            .contains("`stemedb node replace 0000000000000002 NEW`"),
        "{}",
        findings[0].remedy
    );
}

#[test]
fn homes_on_too_few_nodes_are_a_finding_even_without_missing_records() {
    let owners = |home: usize| if home < 56 { vec![A] } else { vec![A, B] };
    let table = PlacementTable::new(TableEpoch(1), (0..257).map(owners).collect()).unwrap();
    let said = Some(MemberReport {
        findings: Some(Vec::new()),
        ..MemberReport::default()
    });
    let well = MemberFacts {
        contact: GossipContact::Alive,
        said,
        lag: Millis(0),
        is_slow: false,
        is_gossip_blocked: false,
        rpc: ([10, 0, 0, 2], 18_182).into(),
    };
    let members = [A, B].map(|node| (node, well.clone())).into();
    let (findings, _) = of_cluster(ClusterFacts {
        topology: &Topology::default(),
        ack_copies: 2,
        table: &table,
        members: &members,
        has_leader: true,
        copies: 2,
    });
    assert_eq!(codes(&findings), ["copies_missing"]);
    assert_eq!(
        findings[0].what,
        "56 of 257 partitions are not on 2 nodes yet"
    );
}

#[test]
fn a_node_that_gossips_but_answers_no_call_is_a_finding() {
    let (findings, service) = judged(|members| {
        let member = members.get_mut(&B).unwrap();
        is_away(member, GossipContact::Alive);
        member.lag = Millis(12_000);
    });
    assert_eq!(
        (codes(&findings), service.writes),
        (vec!["node_unreached", "copies_late"], 257)
    );
}

#[test]
fn no_finding_advises_starting_or_replacing_nodes_that_are_running() {
    for contact in [GossipContact::Alive, GossipContact::Calling] {
        let (findings, _) = judged(|members| {
            for node in [B, C] {
                is_away(members.get_mut(&node).unwrap(), contact);
            }
        });
        assert_eq!(
            codes(&findings),
            ["writes_fail", "node_unreached", "node_unreached"]
        );
        assert!(findings[1].what.ends_with("10.0.0.2:18182"));
        for Finding { remedy, .. } in findings {
            assert!(remedy.contains("`rpc_addr`"), "{remedy}");
            assert!(!remedy.contains("start") && !remedy.contains("replace"));
        }
    }
}

#[test]
fn blocked_gossip_is_a_finding_that_limits_no_service() {
    let (findings, service) =
        judged(|members| members.get_mut(&B).unwrap().is_gossip_blocked = true);
    assert_eq!(
        (codes(&findings), service.writes),
        (vec!["gossip_blocked"], 257)
    );
}

#[test]
fn a_node_that_misses_a_deadline_is_named_as_slow_and_only_once() {
    let (findings, _) = judged(|members| {
        let member = members.get_mut(&B).unwrap();
        is_away(member, GossipContact::Late);
        member.is_slow = true;
    });
    assert_eq!(codes(&findings), ["node_slow"]);
}

#[test]
fn a_node_that_has_just_stopped_answering_is_down() {
    let silent =
        |members: &mut BTreeMap<_, _>| is_away(members.get_mut(&B).unwrap(), GossipContact::Silent);
    let (findings, service) = judged(silent);
    assert_eq!((codes(&findings), service.writes), (vec!["node_down"], 257));
    assert!(findings[0].remedy.contains("start the node;"));
}

#[test]
fn a_member_without_a_report_is_a_finding() {
    let empty_report = |members: &mut BTreeMap<_, MemberFacts>| {
        members.get_mut(&B).unwrap().said = Some(MemberReport::default())
    };
    assert_eq!(codes(&judged(empty_report).0), ["node_untold"]);
    let never_seen =
        |members: &mut BTreeMap<_, _>| is_away(members.get_mut(&B).unwrap(), GossipContact::NotYet);
    assert_eq!(codes(&judged(never_seen).0), ["node_unheard"]);
}

#[test]
fn findings_of_members_are_findings_of_the_cluster_and_limit_its_service() {
    let (findings, service) = judged(|members| {
        says(members.get_mut(&A).unwrap(), Code::ClockWrong);
        says(members.get_mut(&B).unwrap(), Code::DiskFull);
    });
    assert_eq!(
        codes(&findings),
        ["writes_fail", "clock_wrong", "disk_full"]
    );
    assert_eq!((service.reads, service.writes), (257, 0));
    let catching_up = judged(|members| {
        is_away(members.get_mut(&A).unwrap(), GossipContact::Down);
        says(members.get_mut(&B).unwrap(), Code::CatchingUp);
    });
    assert_eq!(
        catching_up.1.writes, 257,
        "it stores what others coordinate"
    );
}

#[test]
fn repeated_crashes_are_a_finding_for_one_hour() {
    let crashes = |minutes_ago: &[u64]| {
        let crashes = minutes_ago
            .iter()
            .map(|minutes| Millis(minutes * 60_000))
            .collect();
        of_node(
            A,
            &NodeFacts {
                crashes,
                ..NodeFacts::default()
            },
        )
    };
    assert_eq!(codes(&crashes(&[0, 1])), [""; 0]);
    assert_eq!(codes(&crashes(&[0, 1, 61])), [""; 0]);
    let [finding] = &crashes(&[5, 2, 60])[..] else {
        panic!("one finding")
    };
    assert_eq!(
        finding.what,
        "it crashed 3 times within an hour, most recently 2 min ago"
    );
}

#[test]
fn a_process_that_has_only_its_reserve_of_files_left_refuses_traffic() {
    let files = |open| NodeFacts {
        files: Some(OpenFiles {
            open,
            max: 256,
            reserve: 64,
        }),
        ..NodeFacts::default()
    };
    assert_eq!(codes(&of_node(A, &files(192))), [""; 0]);
    let findings = of_node(A, &files(193));
    assert_eq!(
        (codes(&findings), findings[0].severity),
        (vec!["files_exhausted"], FindingSeverity::RefusesTraffic)
    );
}

#[test]
fn a_rebuild_that_lacks_space_does_not_advise_waiting() {
    let remedy = |codes: &[Code]| {
        let facts = NodeFacts {
            noticed: Vec::from_iter(codes.iter().map(|code| (*code, "so".to_owned()))),
            ..NodeFacts::default()
        };
        of_node(A, &facts).remove(0).remedy
    };
    assert!(remedy(&[Code::IndexRebuilding]).starts_with("wait"));
    assert!(remedy(&[Code::SpaceLacking, Code::IndexRebuilding]).starts_with("free"));
}

#[test]
fn the_most_severe_finding_comes_first() {
    let noticed = [Code::IndexUnchecked, Code::DiskFull, Code::Stopping]
        .map(|code| (code, "so".to_owned()))
        .to_vec();
    let findings = of_node(
        A,
        &NodeFacts {
            noticed,
            damaged_records: 2,
            ..NodeFacts::default()
        },
    );
    assert_eq!(
        codes(&findings),
        [
            "stopping",
            "disk_full",
            "records_damaged",
            "index_unchecked"
        ]
    );
}

/// Checks the table in docs/reference/findings.md, and that the runbooks it names exist.
#[test]
fn the_document_has_a_row_for_every_code_and_every_runbook_exists() {
    let docs = std::path::Path::new(env!("CARGO_MANIFEST_DIR")).join("..");
    let rows = Code::ALL.iter().map(|code| {
        let severity = code.severity().as_str();
        let meanwhile = code.meanwhile();
        let remedy = code.remedy();
        format!(
            "| `{}` | {severity} | {meanwhile} | {remedy} |",
            code.as_str()
        )
    });
    let wanted: Vec<_> = rows.collect();
    let page = std::fs::read_to_string(docs.join("docs/reference/findings.md")).unwrap();
    let documented: Vec<_> = page
        .lines()
        .filter(|line| line.starts_with("| `"))
        .collect();
    assert_eq!(
        documented,
        wanted,
        "the rows as they should be:\n{}",
        wanted.join("\n")
    );
    let remedies = Code::ALL
        .iter()
        .flat_map(|code| code.remedy().split([' ', ')', ',']));
    for page in remedies.filter(|word| word.starts_with("docs/")) {
        assert!(docs.join(page).exists(), "{page}");
    }
}

#[test]
fn a_lost_zone_is_named_and_nothing_is_promised_that_fails() {
    let (findings, _) = judged_in("abb", |members| {
        says(members.get_mut(&A).unwrap(), Code::ZoneCutOff);
        for node in [B, C] {
            is_away(members.get_mut(&node).unwrap(), GossipContact::Down);
        }
    });
    let [writes, _, down, _] = findings.as_slice() else {
        panic!("{findings:?}")
    };
    assert_eq!(
        writes.what,
        "writes fail: they cannot reach a second zone; reads work for 171 of 257 partitions"
    );
    assert_eq!(down.what, format!("node {B} is down, as is all of zone b"));
    assert_eq!(down.meanwhile, writes.meanwhile);
    assert!(
        findings
            .iter()
            .all(|it| it.remedy.ends_with("lost-zone.md"))
    );

    for zones in ["abb", "abc"] {
        let down = |members: &mut BTreeMap<_, _>| {
            is_away(members.get_mut(&C).unwrap(), GossipContact::Down);
        };
        let (findings, _) = judged_in(zones, down);
        assert!(findings[0].remedy.ends_with("replace-node.md"), "{zones}");
    }
}

#[test]
fn a_reverted_node_serves_no_partition_and_cannot_be_replaced_beside_a_lost_one() {
    let judged_with = |is_other_lost: bool| {
        let (findings, works) = judged(|members| {
            says(members.get_mut(&B).unwrap(), Code::ReplacementDue);
            if is_other_lost {
                is_away(members.get_mut(&C).unwrap(), GossipContact::Down);
            }
        });
        let due = findings.into_iter().find(|it| it.is(Code::ReplacementDue));
        (due.unwrap().remedy, works.reads)
    };
    assert_eq!(
        judged_with(false),
        (Code::ReplacementDue.remedy().into(), 257)
    );
    assert_eq!(judged_with(true), (AMONG_SEVERAL_LOSSES.into(), 171));
}

#[test]
fn backups_are_judged_by_partitions() {
    let judged_with = |backs_up: [Option<bool>; 3], down: Option<NodeId>| {
        let (findings, _) = judged(|members| {
            for ((node, member), backs_up) in members.iter_mut().zip(backs_up) {
                member.said.as_mut().unwrap().backs_up = backs_up;
                member.said.take_if(|_| down == Some(*node));
            }
        });
        let about_backups = findings.into_iter().filter(|it| it.code.contains("back"));
        Vec::from_iter(about_backups.map(|it| format!("{}: {}", it.code, it.what)))
    };
    let [on, off] = [Some(true), Some(false)];
    assert!(judged_with([on; 3], None).is_empty());
    assert!(judged_with([on; 3], Some(B)).is_empty());
    assert!(judged_with([off; 3], None).is_empty());
    let note = [format!("node_without_backups: node {C} makes no backups")];
    assert_eq!(judged_with([on, on, off], None), note);
    assert_eq!(judged_with([on, None, off], None), note, "B may make some");
    let gap = "partitions_not_backed_up: the backups are incomplete: no running owner backs up 86 \
               of 257 partitions; nodes without backups:";
    assert_eq!(
        judged_with([on, off, off], None),
        [format!("{gap} {B}, {C}")]
    );
    assert_eq!(judged_with([on, on, off], Some(B)), [format!("{gap} {C}")]);
}

#[test]
fn the_backups_have_all_records_only_if_every_member_says_that_it_lacks_none() {
    let judged_with = |backs_up: [bool; 3], change_last: fn(&mut MemberFacts)| {
        judged_by(backups_have_all_records, "aaa", |members| {
            for (member, backs_up) in members.values_mut().zip(backs_up) {
                member.said.as_mut().unwrap().backs_up = Some(backs_up);
            }
            change_last(members.get_mut(&C).unwrap());
        })
    };
    assert!(judged_with([true, true, false], |_| ()));
    assert!(!judged_with([true, false, false], |_| ()));
    assert!(!judged_with([true; 3], |member| member.said = None));
    assert!(!judged_with([true; 3], |member| {
        let loss = Finding::new(Code::RecordsLost, Some(C), String::new());
        member.said.as_mut().unwrap().findings = Some(vec![loss]);
    }));
}

//! A node's report of its own state.

use super::headed;
use crate::field::{ascending, clipped, home, node, optional_node, required, texts, within};
use crate::limits::{KEYS_MAX, NAME_BYTES_MAX, NODES_MAX, TEXT_BYTES_MAX, TEXTS_MAX};
use crate::malformed::{FieldFault, MalformedMessage};
use crate::{Message, MessageHeader, wire};
use model::{Home, Stamp};
use std::collections::BTreeSet;

const HOMES_MAX: usize = Home::COUNT as usize;

/// Asks for a node's status report.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ReportRequest;

/// A node's status report.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct NodeReport {
    /// The reporting node's id.
    pub node: u64,
    /// The generation, which tells this run of the node from earlier ones.
    pub generation: u64,
    /// The node's software release, at most 64 bytes.
    pub release: String,
    /// The node's wall clock, in milliseconds since the Unix epoch.
    pub wall_ms: u64,
    /// The uptime of the node's process, in milliseconds.
    pub uptime_ms: u64,
    /// The epoch of the node's newest placement table; 0 if it has none.
    pub epoch: u64,
    /// The leader of the control plane; `None` if the node knows of none.
    pub leader: Option<u64>,
    /// The current Raft term.
    pub term: u64,
    /// The index of the last Raft entry that the node applied.
    pub applied: u64,
    /// Human-readable reasons why the node is not ready; empty if it is ready. Truncated to 64
    /// entries.
    pub problems: Vec<String>,
    /// Number of partitions that the node owns.
    pub homes_owned: u16,
    /// Number of owned partitions that the node may serve reads for.
    pub homes_fit: u16,
    /// Number of records that the node holds, excluding hints.
    pub records: u64,
    /// Counts of undelivered hints, by ascending partition. Partitions without hints are left out.
    pub hints: Vec<HomeHints>,
    /// Under-replicated records in the partitions that this node counts, by ascending partition.
    /// Partitions with an exact count of zero are left out.
    pub shortfalls: Vec<HomeShortfall>,
    /// How far each other owner lags behind this node, by ascending node id.
    pub lags: Vec<PeerLag>,
    /// The partitions in transit, under the table of `epoch`, that the node owns and has received
    /// in full from every reader.
    pub taken: BTreeSet<Home>,
    /// Number of partitions that the node no longer owns but still holds records of.
    pub homes_stray: u16,
    /// Whether the node has finished draining: it holds no records for other nodes, and accepts no
    /// more.
    pub can_leave: bool,
    /// The node's findings, the most severe first, at most 64. `None` if its release does not
    /// report findings.
    pub findings: Option<Vec<WireFinding>>,
    /// The quota usage of clients in the last second, by ascending key. Truncated to [`KEYS_MAX`]
    /// entries.
    pub used: Vec<KeyUse>,
    /// The records that the node has lost and not recovered, if any.
    pub loss: Option<RecordLoss>,
    /// Whether the node has a backup location; `None` if its release does not report this.
    pub makes_backups: Option<bool>,
    /// When the node last backed up a changed log: the time in the name of that snapshot.
    pub backup_at_ms: Option<u64>,
}

/// Records that a node lost with a part of its log.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RecordLoss {
    /// An upper bound on the stamps of the lost records. A later loss has a greater one.
    pub until: Stamp,
    /// A lower bound on the number of lost records.
    pub records: u64,
    /// The partitions affected by the loss of records.
    pub homes: BTreeSet<Home>,
}

/// The quota usage of one access key in one second.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct KeyUse {
    /// The id of the key, as a big-endian number.
    pub key: u64,
    /// Number of requests made with the access key in that second.
    pub requests: u64,
    /// Total bytes sent and received for this access key's requests.
    pub bytes: u64,
    /// The total time taken to respond to the requests, in microseconds.
    pub time_us: u64,
}

/// A problem that a node reports. Each text is truncated to 1 KiB.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct WireFinding {
    /// The finding's stable code.
    pub code: String,
    /// 0 is a note, 1 needs attention, 2 refuses traffic. A later release may send higher values.
    pub severity: u32,
    /// A description of the problem.
    pub what: String,
    /// Describes what still works while the problem lasts.
    pub meanwhile: String,
    /// The command or runbook that helps.
    pub remedy: String,
}

/// The number of hints that a node holds for a partition.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct HomeHints {
    /// The partition that the undelivered records belong to.
    pub home: Home,
    /// Number of undelivered hints.
    pub hints: u64,
}

/// The number of records in a partition that not every owner is known to have.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct HomeShortfall {
    /// The partition that has under-replicated records.
    pub home: Home,
    /// Number of under-replicated records.
    pub records: u64,
    /// Whether the count is exact; else it is a lower bound.
    pub exact: bool,
}

/// How far a peer lags behind the reporting node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct PeerLag {
    /// The peer's node id.
    pub node: u64,
    /// The peer's replication lag, in milliseconds.
    pub lag_ms: u64,
}

impl Message for ReportRequest {
    headed!(ReportRequest);

    fn seal(self, header: &MessageHeader) -> Self::Wire {
        wire::ReportRequest {
            header: header.into_wire(),
        }
    }

    fn open(_wire: Self::Wire) -> Result<Self, MalformedMessage> {
        Ok(Self)
    }
}

impl Message for NodeReport {
    headed!(ReportReply);

    fn seal(self, header: &MessageHeader) -> Self::Wire {
        let cut = |text| clipped(text, TEXT_BYTES_MAX);
        let report = wire::Report {
            node: self.node,
            generation: self.generation,
            release: clipped(self.release, NAME_BYTES_MAX),
            wall_ms: self.wall_ms,
            uptime_ms: self.uptime_ms,
            epoch: self.epoch,
            leader: self.leader.unwrap_or(0),
            term: self.term,
            applied: self.applied,
            problems: self.problems.into_iter().take(TEXTS_MAX).map(cut).collect(),
            homes_owned: u32::from(self.homes_owned),
            homes_fit: u32::from(self.homes_fit),
            records: self.records,
            hints: self.hints.into_iter().map(HomeHints::into_wire).collect(),
            shortfalls: self
                .shortfalls
                .into_iter()
                .map(HomeShortfall::into_wire)
                .collect(),
            lags: self
                .lags
                .iter()
                .map(|lag| wire::PeerLag {
                    node: lag.node,
                    lag_ms: lag.lag_ms,
                })
                .collect(),
            taken: self
                .taken
                .iter()
                .map(|home| u32::from(home.number()))
                .collect(),
            homes_stray: u32::from(self.homes_stray),
            can_leave: self.can_leave,
            findings: self.findings.map(|findings| wire::Findings {
                findings: findings
                    .into_iter()
                    .take(TEXTS_MAX)
                    .map(WireFinding::into_wire)
                    .collect(),
            }),
            used: self
                .used
                .into_iter()
                .take(KEYS_MAX)
                .map(KeyUse::into_wire)
                .collect(),
            loss: self.loss.map(RecordLoss::into_wire),
            makes_backups: self.makes_backups,
            backup_at_ms: self.backup_at_ms,
        };
        wire::ReportReply {
            header: header.into_wire(),
            report: Some(report),
        }
    }

    fn open(wire: Self::Wire) -> Result<Self, MalformedMessage> {
        let wire = required(wire.report, "report")?;
        within(wire.release.len(), NAME_BYTES_MAX, "report.release")?;
        within(wire.problems.len(), TEXTS_MAX, "report.problems")?;
        texts(&wire.problems, "report.problems")?;
        let homes = |number, name| match u16::try_from(number) {
            Ok(homes) if homes <= Home::COUNT => Ok(homes),
            _ => Err(FieldFault::OutOfRange.of(name)),
        };
        Ok(Self {
            node: node(wire.node, "report.node")?,
            generation: wire.generation,
            release: wire.release,
            wall_ms: wire.wall_ms,
            uptime_ms: wire.uptime_ms,
            epoch: wire.epoch,
            leader: optional_node(wire.leader),
            term: wire.term,
            applied: wire.applied,
            problems: wire.problems,
            homes_owned: homes(wire.homes_owned, "report.homes_owned")?,
            homes_fit: homes(wire.homes_fit, "report.homes_fit")?,
            records: wire.records,
            hints: hints(&wire.hints)?,
            shortfalls: shortfalls(&wire.shortfalls)?,
            lags: lags(&wire.lags)?,
            taken: home_list(&wire.taken, "report.taken")?,
            homes_stray: homes(wire.homes_stray, "report.homes_stray")?,
            can_leave: wire.can_leave,
            findings: wire
                .findings
                .map(|findings| WireFinding::all(findings.findings))
                .transpose()?,
            used: KeyUse::all(&wire.used)?,
            loss: wire.loss.as_ref().map(RecordLoss::from_wire).transpose()?,
            makes_backups: wire.makes_backups,
            backup_at_ms: wire.backup_at_ms,
        })
    }
}

impl RecordLoss {
    fn into_wire(self) -> wire::Loss {
        let homes = self.homes.iter().map(|home| u32::from(home.number()));
        wire::Loss {
            until: self.until.to_bits(),
            records: self.records,
            homes: homes.collect(),
        }
    }

    fn from_wire(wire: &wire::Loss) -> Result<Self, MalformedMessage> {
        Ok(Self {
            until: Stamp::from_bits(wire.until),
            records: wire.records,
            homes: home_list(&wire.homes, "report.loss.homes")?,
        })
    }
}

impl KeyUse {
    fn into_wire(self) -> wire::KeyUse {
        let Self {
            key,
            requests,
            bytes,
            time_us,
        } = self;
        wire::KeyUse {
            key,
            requests,
            bytes,
            time_us,
        }
    }

    fn all(wire: &[wire::KeyUse]) -> Result<Vec<Self>, MalformedMessage> {
        let name = "report.used";
        within(wire.len(), KEYS_MAX, name)?;
        ascending(wire.iter().map(|used| used.key), name)?;
        let used = |wire: &wire::KeyUse| Self {
            key: wire.key,
            requests: wire.requests,
            bytes: wire.bytes,
            time_us: wire.time_us,
        };
        Ok(wire.iter().map(used).collect())
    }
}

impl WireFinding {
    fn into_wire(self) -> wire::Finding {
        let cut = |text| clipped(text, TEXT_BYTES_MAX);
        let Self {
            code,
            severity,
            what,
            meanwhile,
            remedy,
        } = self;
        let code = cut(code);
        let what = cut(what);
        let meanwhile = cut(meanwhile);
        let remedy = cut(remedy);
        wire::Finding {
            code,
            severity,
            what,
            meanwhile,
            remedy,
        }
    }

    fn all(wire: Vec<wire::Finding>) -> Result<Vec<Self>, MalformedMessage> {
        let name = "report.findings";
        within(wire.len(), TEXTS_MAX, name)?;
        let finding = |wire: wire::Finding| {
            let wire::Finding {
                code,
                severity,
                what,
                meanwhile,
                remedy,
            } = wire;
            let fields = [code, what, meanwhile, remedy];
            texts(&fields, name)?;
            let [code, what, meanwhile, remedy] = fields;
            Ok(Self {
                code,
                severity,
                what,
                meanwhile,
                remedy,
            })
        };
        wire.into_iter().map(finding).collect()
    }
}

impl HomeHints {
    fn into_wire(self) -> wire::HomeHints {
        wire::HomeHints {
            home: u32::from(self.home.number()),
            hints: self.hints,
        }
    }
}

impl HomeShortfall {
    fn into_wire(self) -> wire::HomeShortfall {
        let Self {
            home,
            records,
            exact,
        } = self;
        wire::HomeShortfall {
            home: u32::from(home.number()),
            records,
            exact,
        }
    }
}

fn hints(wire: &[wire::HomeHints]) -> Result<Vec<HomeHints>, MalformedMessage> {
    let name = "report.hints";
    within(wire.len(), HOMES_MAX, name)?;
    ascending(wire.iter().map(|hints| hints.home), name)?;
    wire.iter()
        .map(|hints| {
            Ok(HomeHints {
                home: home(hints.home, name)?,
                hints: hints.hints,
            })
        })
        .collect()
}

fn shortfalls(wire: &[wire::HomeShortfall]) -> Result<Vec<HomeShortfall>, MalformedMessage> {
    let name = "report.shortfalls";
    within(wire.len(), HOMES_MAX, name)?;
    ascending(wire.iter().map(|short| short.home), name)?;
    let short = |short: &wire::HomeShortfall| {
        Ok(HomeShortfall {
            home: home(short.home, name)?,
            records: short.records,
            exact: short.exact,
        })
    };
    wire.iter().map(short).collect()
}

fn lags(wire: &[wire::PeerLag]) -> Result<Vec<PeerLag>, MalformedMessage> {
    let name = "report.lags";
    within(wire.len(), NODES_MAX, name)?;
    ascending(wire.iter().map(|lag| lag.node), name)?;
    wire.iter()
        .map(|lag| {
            Ok(PeerLag {
                node: node(lag.node, name)?,
                lag_ms: lag.lag_ms,
            })
        })
        .collect()
}

fn home_list(wire: &[u32], name: &'static str) -> Result<BTreeSet<Home>, MalformedMessage> {
    within(wire.len(), HOMES_MAX, name)?;
    ascending(wire.iter().copied(), name)?;
    wire.iter().map(|number| home(*number, name)).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::convert::laws::{self, refusal, sealed};
    use proptest::collection::{btree_map, btree_set, vec};
    use proptest::prelude::*;

    fn findings() -> impl Strategy<Value = WireFinding> {
        let texts = ("[a-z_]{0,9}", ".{0,9}", ".{0,9}", ".{0,9}");
        (texts, any::<u32>()).prop_map(|((code, what, meanwhile, remedy), severity)| WireFinding {
            code,
            severity,
            what,
            meanwhile,
            remedy,
        })
    }

    fn reports() -> impl Strategy<Value = NodeReport> {
        let numbers = (
            laws::nodes(),
            any::<[u64; 7]>(),
            0..=Home::COUNT,
            0..=Home::COUNT,
        );
        let lists = (
            vec(".{0,30}", 0..4),
            btree_map(laws::homes(), any::<u64>(), 0..5),
            btree_map(laws::homes(), (any::<u64>(), any::<bool>()), 0..5),
            btree_map(laws::nodes(), any::<u64>(), 0..5),
            btree_set(laws::homes(), 0..5),
            prop::option::of(vec(findings(), 0..3)),
            btree_map(any::<u64>(), any::<[u64; 3]>(), 0..4),
        );
        (
            numbers,
            prop::option::of(laws::nodes()),
            "[0-9.]{0,8}",
            lists,
        )
            .prop_map(
                |(
                    (node, numbers, homes_owned, homes_fit),
                    leader,
                    release,
                    (problems, hints, shortfalls, lags, taken, findings, used),
                )| {
                    NodeReport {
                        node,
                        generation: numbers[0],
                        release,
                        wall_ms: numbers[1],
                        uptime_ms: numbers[2],
                        epoch: numbers[3],
                        leader,
                        term: numbers[4],
                        applied: numbers[5],
                        problems,
                        homes_owned,
                        homes_fit,
                        records: numbers[6],
                        hints: hints
                            .into_iter()
                            .map(|(home, hints)| HomeHints { home, hints })
                            .collect(),
                        shortfalls: shortfalls
                            .into_iter()
                            .map(|(home, (records, exact))| HomeShortfall {
                                home,
                                records,
                                exact,
                            })
                            .collect(),
                        lags: lags
                            .into_iter()
                            .map(|(node, lag_ms)| PeerLag { node, lag_ms })
                            .collect(),
                        homes_stray: homes_owned
                            - homes_owned.min(u16::try_from(taken.len()).unwrap()),
                        can_leave: taken.is_empty(),
                        loss: leader.map(|records| RecordLoss {
                            until: Stamp::from_bits(numbers[0]),
                            records,
                            homes: taken.clone(),
                        }),
                        makes_backups: leader.map(|leader| leader % 2 == 0),
                        backup_at_ms: leader.map(|_| 7),
                        taken,
                        findings,
                        used: used
                            .into_iter()
                            .map(|(key, [requests, bytes, time_us])| KeyUse {
                                key,
                                requests,
                                bytes,
                                time_us,
                            })
                            .collect(),
                    }
                },
            )
    }

    #[test]
    fn the_laws_hold() {
        laws::holds(Just(ReportRequest));
        laws::holds(reports());
    }

    fn report() -> NodeReport {
        NodeReport {
            node: 1,
            generation: 2,
            release: String::new(),
            wall_ms: 3,
            uptime_ms: 4,
            epoch: 5,
            leader: None,
            term: 6,
            applied: 7,
            problems: vec![String::new(); TEXTS_MAX + 1],
            homes_owned: 257,
            homes_fit: 0,
            records: 8,
            hints: Vec::new(),
            shortfalls: Vec::new(),
            lags: Vec::new(),
            taken: BTreeSet::new(),
            homes_stray: 0,
            can_leave: true,
            findings: Some(vec![WireFinding::default(); TEXTS_MAX + 1]),
            used: Vec::new(),
            loss: None,
            makes_backups: None,
            backup_at_ms: None,
        }
    }

    #[test]
    fn too_many_problems_and_findings_are_cut() {
        let report = NodeReport::open(sealed(report())).unwrap();
        assert_eq!(
            (report.problems.len(), report.findings.map(|all| all.len())),
            (TEXTS_MAX, Some(TEXTS_MAX))
        );
    }

    #[test]
    fn a_report_that_breaks_a_rule_is_refused_with_the_field() {
        let spoilt = |spoil: fn(&mut wire::Report)| {
            let mut wire = sealed(report());
            wire.report.iter_mut().for_each(spoil);
            refusal::<NodeReport>(wire)
        };
        let hint = |home| wire::HomeHints { home, hints: 1 };
        let lag = |node| wire::PeerLag { node, lag_ms: 1 };
        assert_eq!(
            [
                spoilt(|wire| wire.homes_owned = 258),
                spoilt(|wire| wire.hints = [2, 1]
                    .map(|home| wire::HomeHints { home, hints: 1 })
                    .to_vec()),
                spoilt(|wire| wire.lags = [1, 1]
                    .map(|node| wire::PeerLag { node, lag_ms: 1 })
                    .to_vec()),
                spoilt(|wire| wire.problems = vec!["x".repeat(TEXT_BYTES_MAX + 1)]),
                spoilt(|wire| wire.taken = vec![2, 2]),
                spoilt(|wire| wire.homes_stray = 258),
                spoilt(|wire| wire.used = vec![wire::KeyUse::default(); 2]),
            ],
            [
                FieldFault::OutOfRange.of("report.homes_owned"),
                FieldFault::Unordered.of("report.hints"),
                FieldFault::Unordered.of("report.lags"),
                FieldFault::TooLong(TEXT_BYTES_MAX, TEXT_BYTES_MAX + 1).of("report.problems"),
                FieldFault::Unordered.of("report.taken"),
                FieldFault::OutOfRange.of("report.homes_stray"),
                FieldFault::Unordered.of("report.used"),
            ]
        );
        assert_eq!(
            hints(&[hint(257)]),
            Err(FieldFault::OutOfRange.of("report.hints"))
        );
        assert_eq!(
            lags(&[lag(0)]),
            Err(FieldFault::OutOfRange.of("report.lags"))
        );
    }
}

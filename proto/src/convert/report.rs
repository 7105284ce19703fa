//! A node's report of its own state.

use super::headed;
use crate::field::{ascending, clipped, home, node, optional_node, required, texts, within};
use crate::limits::{KEYS_MAX, NAME_BYTES_MAX, NODES_MAX, TEXT_BYTES_MAX, TEXTS_MAX};
use crate::malformed::{FieldFault, MalformedMessage};
use crate::{Message, MessageHeader, wire};
use model::{Home, Stamp};
use std::collections::BTreeSet;

const HOMES_MAX: usize = Home::COUNT as usize;

/// Asks how a node does.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ReportRequest;

/// How a node does.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct NodeReport {
    /// Who it is.
    pub node: u64,
    /// Which life of it.
    pub generation: u64,
    /// Its release, at most 64 bytes.
    pub release: String,
    /// Its wall clock, milliseconds since the Unix epoch.
    pub wall_ms: u64,
    /// How long its process runs, in milliseconds.
    pub uptime_ms: u64,
    /// The newest placement table that it knows; 0 before any.
    pub epoch: u64,
    /// The leader of the control plane, as far as it knows.
    pub leader: Option<u64>,
    /// The term of Raft.
    pub term: u64,
    /// The last entry of Raft's log that it applied.
    pub applied: u64,
    /// What keeps it from being ready, for people: at most 64, more are cut; none if it is ready.
    pub problems: Vec<String>,
    /// How many homes it owns.
    pub homes_owned: u16,
    /// How many of those it is fit to answer for.
    pub homes_fit: u16,
    /// How many records it holds, hints not counted.
    pub records: u64,
    /// Undischarged hints, by ascending home; homes without are left out.
    pub hints: Vec<HomeHints>,
    /// Of the homes that it counts, those with records short of a copy, or whose count is not
    /// exact; ascending.
    pub shortfalls: Vec<HomeShortfall>,
    /// How far it lags behind others, by ascending node.
    pub lags: Vec<PeerLag>,
    /// Homes in transit under the table of `epoch` that it owns and of which it has taken all that
    /// each reader holds.
    pub taken: BTreeSet<Home>,
    /// How many homes that are not its own it holds records of.
    pub homes_stray: u16,
    /// Whether it is to leave, holds nothing of others, and takes nothing for them any more.
    pub can_leave: bool,
    /// What is not well with it, the worst first, at most 64; none if its release does not tell.
    pub findings: Option<Vec<WireFinding>>,
    /// What clients used of their limits in its last second, by ascending key; at most
    /// [`KEYS_MAX`], more are cut.
    pub used: Vec<KeyUse>,
    /// The records that it lost and has not got back, if there are any.
    pub loss: Option<RecordLoss>,
}

/// Records that a node once held, and that are gone with a part of its log.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RecordLoss {
    /// A stamp that none of them exceeds. A later loss has a greater one.
    pub until: Stamp,
    /// How many they are at least.
    pub records: u64,
    /// Their homes.
    pub homes: BTreeSet<Home>,
}

/// What the holder of an access key used in a second.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct KeyUse {
    /// The id of the key, as a big-endian number.
    pub key: u64,
    /// Requests.
    pub requests: u64,
    /// Bytes, sent and received.
    pub bytes: u64,
    /// Microseconds until requests were answered.
    pub time_us: u64,
}

/// Something that is not well with a node. Its texts are cut after 1 KiB.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct WireFinding {
    /// Its stable name.
    pub code: String,
    /// 0 is a note, 1 needs attention, 2 keeps traffic away; more than that a later release may
    /// say.
    pub severity: u32,
    /// What is wrong.
    pub what: String,
    /// What works meanwhile.
    pub meanwhile: String,
    /// What helps.
    pub remedy: String,
}

/// The hints for a home.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct HomeHints {
    /// The home.
    pub home: Home,
    /// How many.
    pub hints: u64,
}

/// Records of a home that not every owner is known to have.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct HomeShortfall {
    /// The home.
    pub home: Home,
    /// How many.
    pub records: u64,
    /// Whether the count is exact; else it is a lower bound.
    pub exact: bool,
}

/// How far a node lags behind another.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct PeerLag {
    /// The other node.
    pub node: u64,
    /// How far, in milliseconds.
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

//! The rulings and settings of an imported export: which of them the cluster lacks, and applying
//! them.
//!
//! They are not signed, so whoever could edit the file could choose the curators. They are applied
//! only on the operator's request, with the operator's rights, and after the whole export was read.

use super::report::AcceptanceOrder;
use api_types::admin::{
    ClusterReport, ClusterSettings, CurrentAuthorities, DatedRuling, SubjectErasure,
};
use api_types::export::{ERASURES_A_LINE, ExportNotice, ExportedSettings};
use api_types::request::{RulingKind, RulingRequest, SettingsChange, SubjectErasureRequest};
use common::failure::CommandFailure;
use common::text::{counted, grouped, harmless};
use model::Stamp;
use model::erasure::{ErasureNote, ErasureRule};
use serde_json::{Value, json};
use std::collections::BTreeSet;
use stemedb_client::typed::{get, post, understood};
use stemedb_client::{ClientError, NodeClient};

const AUTHORITIES: &str = "/v1/admin/authorities";
/// Maximum number of rulings in the exports of one import. They are kept in memory.
const RULINGS_MAX: usize = 2_000_000;
/// Maximum number of changes that are listed for people.
const SHOWN_MAX: usize = 20;

/// The rulings and settings that the exports of an import carry besides records.
#[derive(Debug, Default)]
pub(super) struct ExportedRulings {
    /// The settings of the last export that has any.
    settings: Option<ExportedSettings>,
    /// Each ruling, with the latest stamp that this cluster gave to the records before it.
    rulings: Vec<(DatedRuling, Option<Stamp>)>,
    /// The notes of erasures, in the groups in which they were exported.
    erasures: Vec<Vec<String>>,
    /// The gaps that the exports report.
    gaps: BTreeSet<String>,
}

/// The admin listener of the cluster that an import writes to.
#[derive(Debug)]
pub(super) struct ClusterAdmin<'a> {
    client: &'a NodeClient,
    settings: ClusterSettings,
    authorities: CurrentAuthorities,
}

/// The changes that give a cluster the rulings and settings of an export.
#[derive(Debug, Default)]
pub struct RulingChanges {
    rulings: Vec<RulingRequest>,
    settings: SettingsChange,
    /// The groups of notes of erasures of which the cluster may lack one.
    erasures: Vec<Vec<String>>,
    /// Whether the cluster's own rulings were read. Otherwise it may have some of these already.
    is_compared: bool,
    are_applied: bool,
}

impl<'a> ClusterAdmin<'a> {
    /// Reads the cluster's rulings and settings.
    pub(super) fn of(admin: &'a NodeClient) -> Result<Self, CommandFailure> {
        let cluster: ClusterReport = get(admin, "/v1/admin/cluster")?;
        Ok(Self {
            client: admin,
            settings: cluster.settings,
            authorities: get(admin, AUTHORITIES)?,
        })
    }

    /// Gives the cluster notes of erasures, unless this is a dry run. Returns how many it lacked.
    fn give_notes(&self, notes: &[String], dry_run: bool) -> Result<u64, ClientError> {
        let request = SubjectErasureRequest {
            notes: notes.to_vec(),
            dry_run,
            ..SubjectErasureRequest::default()
        };
        let report = post(self.client, "/v1/admin/erase/subject", &request)?;
        Ok(understood::<SubjectErasure>(report)?.records)
    }
}

impl ExportedRulings {
    /// Takes a notice of an export. `latest` is the latest stamp of the records before it.
    pub(super) fn take(
        &mut self,
        notice: ExportNotice,
        latest: Option<Stamp>,
    ) -> Result<(), CommandFailure> {
        match notice {
            ExportNotice::Begin(head) => {
                if head.may_be_incomplete {
                    let gap = "the exported cluster had lost records, or could not reach them";
                    self.gaps.insert(gap.to_owned());
                }
                if head.settings.is_none() {
                    let gap = "the export was made with a key for some prefixes, and lacks the \
                               rulings and the records that hold for all subjects";
                    self.gaps.insert(gap.to_owned());
                }
                self.settings = head.settings.or(self.settings.take());
            }
            ExportNotice::Ruling(_) | ExportNotice::Erasures(_) if self.count() >= RULINGS_MAX => {
                let why = format!("an import takes at most {RULINGS_MAX} rulings");
                return Err(CommandFailure::Refused(why));
            }
            ExportNotice::Ruling(ruling) => self.rulings.push((ruling, latest)),
            ExportNotice::Erasures(notes) => self.erasures.push(notes),
            ExportNotice::End(counts) => {
                if counts.damaged > 0 {
                    let damaged = counted(counts.damaged, "damaged record");
                    self.gaps.insert(format!("the export lacks {damaged}"));
                }
                if counts.erasures > 0 && self.erasures.is_empty() {
                    let gap = "the export does not say what its cluster has erased, so replaced \
                               values may count here, and imports may store erased ones";
                    self.gaps.insert(gap.to_owned());
                }
            }
        }
        Ok(())
    }

    /// An upper bound on the number of rulings and notes.
    fn count(&self) -> usize {
        self.rulings.len() + self.erasures.len() * ERASURES_A_LINE
    }

    /// Whether the input had an export with rulings or settings.
    pub(super) fn are_any(&self) -> bool {
        self.settings.is_some() || self.count() > 0
    }

    /// Lists the reasons, other than missing rulings, why the table here may differ from that of
    /// the exported cluster.
    pub(super) fn warnings(
        &self,
        admin: Option<&ClusterAdmin<'_>>,
        order: AcceptanceOrder,
    ) -> Vec<String> {
        let there = self.settings.as_ref().map(|it| it.lens_version);
        let versions = there.zip(admin.map(|it| it.settings.lens_version));
        let lenses = versions.filter(|(there, here)| there != here);
        let lenses = lenses.map(|(there, here)| {
            format!("the exported cluster had lens version {there}, and this one has {here}")
        });
        let misplaced = (order.misplaced > 0).then(|| {
            format!(
                "this cluster accepted {} in another order than the exported one, such as those \
                 that it had before",
                counted(order.misplaced, "record")
            )
        });
        let reasons = self.gaps.iter().cloned().chain(lenses).chain(misplaced);
        Vec::from_iter(reasons.map(|why| format!("answers may differ: {why}")))
    }

    /// Finds the rulings and settings that the cluster lacks. Without `admin`, it is taken to be a
    /// new cluster.
    pub(super) fn changes(
        &self,
        admin: Option<&ClusterAdmin<'_>>,
        order: AcceptanceOrder,
    ) -> Result<RulingChanges, CommandFailure> {
        let in_force = admin.into_iter().flat_map(|admin| {
            let here = &admin.authorities;
            [&here.curators, &here.retired, &here.tiers, &here.agents]
        });
        let mut in_force = BTreeSet::from_iter(in_force.flatten().map(matter));
        let mut retired = BTreeSet::new();
        let mut rulings = Vec::new();
        for (ruling, latest) in &self.rulings {
            let kind: RulingKind = serde_json::from_value(json!(ruling.ruling)).or(Err(
                CommandFailure::Refused(format!(
                    "the export has the ruling `{}`, which only a later release can apply",
                    harmless(&ruling.ruling)
                )),
            ))?;
            // A retirement ends all appointments, so those that follow it are made again.
            let is_needed = !in_force.contains(&matter(ruling))
                || (kind == RulingKind::Appoint && retired.contains(&ruling.agent_id));
            if !is_needed {
                continue;
            }
            let request = RulingRequest {
                ruling: kind,
                agent_id: ruling.agent_id.clone().unwrap_or_default(),
                prefixes: Some(ruling.prefixes.clone()).filter(|it| !it.is_empty()),
                tier: ruling.tier.clone(),
                since: None,
            };
            let since = latest.or(order.earliest.map(Stamp::previous));
            let since = since.map(|stamp| stamp.to_string());
            if kind == RulingKind::Retire {
                retired.insert(&ruling.agent_id);
                rulings.push(RulingRequest {
                    ruling: RulingKind::Appoint,
                    ..request.clone()
                });
                rulings.push(RulingRequest {
                    prefixes: None,
                    since,
                    ..request
                });
            } else {
                in_force.insert(matter(ruling));
                let since = since.filter(|_| kind == RulingKind::Block);
                rulings.push(RulingRequest { since, ..request });
            }
        }
        let defaults = ClusterSettings::default();
        let here = admin.map_or(&defaults, |admin| &admin.settings);
        let settings = self.settings.as_ref().map(|there| SettingsChange {
            tiers_open: Some(there.tiers_open).filter(|it| *it != here.tiers_open),
            agents_open: Some(there.agents_open).filter(|it| *it != here.agents_open),
            default_lens: Some(there.default_lens.clone()).filter(|it| *it != here.default_lens),
            ..SettingsChange::default()
        });
        // A key that may not ask is told of all notes.
        let is_known = |notes: &&Vec<String>| {
            admin.is_some_and(|admin| admin.give_notes(notes, true).is_ok_and(|new| new == 0))
        };
        Ok(RulingChanges {
            erasures: (self.erasures.iter().filter(|it| !is_known(it)).cloned()).collect(),
            rulings,
            settings: settings.unwrap_or_default(),
            is_compared: admin.is_some(),
            are_applied: false,
        })
    }
}

/// The parts of a ruling that mean the same in every cluster: all but its times.
fn matter(ruling: &DatedRuling) -> (&str, Option<&str>, Option<&str>, &[String]) {
    let agent = ruling.agent_id.as_deref();
    let tier = ruling.tier.as_deref();
    (&ruling.ruling, agent, tier, &ruling.prefixes)
}

impl RulingChanges {
    /// Makes the changes. Admissions precede the setting that requires them.
    pub(super) fn apply(&mut self, admin: &ClusterAdmin<'_>) -> Result<(), CommandFailure> {
        let failed = |what: String, error| {
            let what = format!("the records are stored, but {what} and what follows it is not");
            CommandFailure::of(harmless(&what), &error)
        };
        for ruling in &self.rulings {
            let what = || format!("the ruling {}", json!(ruling));
            post(admin.client, AUTHORITIES, ruling).map_err(|error| failed(what(), error))?;
        }
        if self.settings != SettingsChange::default() {
            let changed = post(admin.client, "/v1/admin/settings", &self.settings);
            changed.map_err(|error| failed("the change of settings".to_owned(), error))?;
        }
        for notes in &self.erasures {
            let given = admin.give_notes(notes, false);
            given.map_err(|error| failed("what the export says of erasures".to_owned(), error))?;
        }
        self.are_applied = true;
        Ok(())
    }

    /// The changes as the requests that make them; `None` if there are none.
    pub fn json(&self) -> Option<Value> {
        (!self.lines().is_empty()).then(|| {
            json!({
                "applied": self.are_applied,
                "agents": self.rulings,
                "settings": self.settings,
                "erasures": self.erasures.iter().map(Vec::len).sum::<usize>(),
            })
        })
    }

    /// Says what was changed, or else what does not count, and that `command` changes that.
    pub(super) fn note(&self, command: &str) -> Option<String> {
        let mut lines = self.lines();
        let more = lines.len().checked_sub(SHOWN_MAX).filter(|more| *more > 0);
        lines.truncate(SHOWN_MAX);
        lines.extend(
            more.map(|more| format!("and {} more, listed by --json", grouped(more as u64))),
        );
        let list = String::from_iter(lines.iter().map(|line| format!("\n  {}", harmless(line))));
        let unless = match self.is_compared {
            true => "",
            false => ", unless this cluster has them already",
        };
        (!lines.is_empty()).then(|| match self.are_applied {
            true => format!("applied the export's rulings:{list}"),
            false => format!(
                "the export's rulings were not applied, so the following does not hold \
                 here{unless}:{list}\nif you trust the export, apply them as an operator: {command}"
            ),
        })
    }

    /// Describes the effect of each change.
    fn lines(&self) -> Vec<String> {
        let SettingsChange {
            tiers_open,
            agents_open,
            default_lens,
            ..
        } = &self.settings;
        let tiers = tiers_open.map(|are_open| match are_open {
            true => "claims have the tier that they state, even without a grant",
            false => "claims of sources without a granted tier are anecdotal",
        });
        let agents = agents_open.map(|are_open| match are_open {
            true => "the records of all sources count",
            false => "only the records of admitted sources count",
        });
        let lens = default_lens.iter();
        let lens = lens.map(|lens| format!("the default lens is {lens}"));
        let settings = tiers.into_iter().chain(agents).map(str::to_owned);
        let rulings = self.rulings.iter().map(effect);
        let others = settings.chain(lens).chain(rulings);
        self.erasure_lines().into_iter().chain(others).collect()
    }

    fn erasure_lines(&self) -> Vec<String> {
        let notes = self
            .erasures
            .iter()
            .flatten()
            .filter_map(|it| ErasureNote::parse(it));
        let imports =
            notes.filter(|it| matches!(it, ErasureNote::Rule(ErasureRule::Import { .. })));
        let imports = Some(imports.count() as u64)
            .filter(|count| *count > 0)
            .map(|count| {
                let count = counted(count, "erased import");
                format!("the claims of {count} are erased here too, if there are any")
            });
        let all = (!self.erasures.is_empty()).then(|| {
            "imports leave out what was erased, and the claims that erased or left-out ones \
             replaced stay ended"
                .to_owned()
        });
        all.into_iter().chain(imports).collect()
    }
}

fn effect(ruling: &RulingRequest) -> String {
    let agent = &ruling.agent_id;
    match ruling.ruling {
        RulingKind::Appoint => {
            let prefixes = ruling.prefixes.as_ref().map(|it| it.join(", "));
            let subjects = prefixes.unwrap_or_else(|| "all subjects".to_owned());
            format!(
                "{agent} curates {subjects}: its aliases, rules, decisions and retractions count"
            )
        }
        RulingKind::Retire => format!("{agent} has retired: only its earlier curation counts"),
        RulingKind::Grant => {
            let tier = ruling.tier.as_deref().unwrap_or_default();
            format!("claims of {agent} have tiers up to {tier}")
        }
        RulingKind::Admit => format!("{agent} is admitted"),
        RulingKind::Block => format!("{agent} is blocked: its later records do not count"),
        RulingKind::Dismiss => format!("{agent} is dismissed"),
        RulingKind::Revoke => format!("{agent} loses its tier"),
        RulingKind::Expel => format!("{agent} is no longer admitted"),
        RulingKind::Unblock => format!("{agent} is no longer blocked"),
    }
}

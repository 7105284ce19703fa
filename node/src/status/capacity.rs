//! How much of each limit that can fill up over the years is used, and findings for those that are
//! nearly reached. `docs/reference/limits.md` lists the limits.

use crate::status::StatusReporter;
use ::cluster::control::{LIFELONG_SINCE, NEW_ENTRIES_BYTES_MAX};
use ::cluster::findings::{Code, Finding};
use api_types::ALIASES_MAX;
use std::sync::atomic::Ordering;

/// The use at which a limit is reported, in percent. The alert `StemeDBCapacityLow` has the same.
const REPORTED_PERCENT: u64 = 80;

/// A limit that can fill up, and its use.
#[derive(Debug)]
struct LimitUse {
    /// The limit's label in metrics.
    name: &'static str,
    /// The things that the limit counts, in the plural.
    things: &'static str,
    used: u64,
    max: u64,
    way_out: String,
}

impl StatusReporter {
    /// The used share of each limit, by its label in metrics.
    pub(crate) fn capacity_ratios(&self) -> Vec<(&'static str, f64)> {
        let reader = self.node.store.reader();
        let records = reader.counts().records();
        let index = (reader.engine().records_max()).map(|max| ("index_records", records, max));
        let limits = self.limits().into_iter();
        let limits = limits.map(|it| (it.name, it.used, it.max)).chain(index);
        (limits.map(|(name, used, max)| (name, used as f64 / max as f64))).collect()
    }

    /// One finding for each nearly full limit of the cluster. The index has a finding of its own.
    pub(super) fn capacity_findings(&self) -> Vec<Finding> {
        self.limits().iter().filter_map(LimitUse::finding).collect()
    }

    fn limits(&self) -> Vec<LimitUse> {
        let state = self.node.control_state();
        let Some((rulings, rulings_max)) = state.rulings_used() else {
            return Vec::new();
        };
        vec![
            LimitUse {
                name: "rulings",
                things: "rulings on curators, tiers and agents",
                used: rulings as u64,
                max: rulings_max as u64,
                way_out: match state.active_version() < Some(LIFELONG_SINCE) {
                    true => format!("run `stemedb node activate {LIFELONG_SINCE}`"),
                    false => "move the records to a new cluster".to_owned(),
                },
            },
            LimitUse {
                name: "control_entries",
                things: "bytes for access keys and other entries of the control plane",
                used: state.entries_bytes() as u64,
                max: NEW_ENTRIES_BYTES_MAX as u64,
                way_out: self.consensus.room_remedy(),
            },
            LimitUse {
                name: "aliases",
                things: "aliases",
                used: self.aliases_in_force.load(Ordering::Relaxed) as u64,
                max: ALIASES_MAX as u64,
                way_out: "remove the aliases that are no longer needed".to_owned(),
            },
        ]
    }
}

impl LimitUse {
    fn finding(&self) -> Option<Finding> {
        let Self {
            things,
            used,
            max,
            way_out,
            ..
        } = self;
        (used * 100 >= max * REPORTED_PERCENT).then(|| {
            let what = format!("the cluster has {used} of at most {max} {things}: {way_out}");
            Finding::new(Code::CapacityLow, None, what)
        })
    }
}

#[test]
fn a_limit_is_reported_from_80_percent_on() {
    let said = |used| {
        let limit = LimitUse {
            name: "aliases",
            things: "aliases",
            used,
            max: 100,
            way_out: "remove some".to_owned(),
        };
        limit.finding().map(|finding| finding.what)
    };
    assert_eq!(said(79), None);
    let expected = "the cluster has 80 of at most 100 aliases: remove some";
    assert_eq!(said(80).unwrap(), expected);
}

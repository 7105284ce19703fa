//! Lists the faults and decisions that a sweep reached over all its scenarios, and those it missed.

use super::report::ScenarioReport;
use crate::coverage::sites;
use comfy_table::Table;

/// For each kind of fault and each fault-handling decision, the number of seeds that covered it.
#[derive(Debug)]
pub(super) struct SiteCoverage(Vec<(&'static str, usize)>);

impl SiteCoverage {
    /// Sums the coverage of all seeds in `reports`.
    pub(super) fn of(reports: &[ScenarioReport]) -> Self {
        let seeds = |site: &'static str| reports.iter().map(|report| report.reached(site)).sum();
        Self(
            sites()
                .into_iter()
                .map(|site| (site, seeds(site)))
                .collect(),
        )
    }

    /// Whether every fault and decision occurred in at least one seed.
    pub(super) fn is_whole(&self) -> bool {
        self.0.iter().all(|(_, seeds)| *seeds > 0)
    }

    /// Formats the coverage as a table, rarest first.
    pub(super) fn table(&self) -> String {
        let mut sites = self.0.clone();
        sites.sort_by_key(|(_, seeds)| *seeds);
        let mut table = Table::new();
        table
            .load_style(comfy_table::presets::NOTHING)
            .set_header(["fault or decision", "in seeds"]);
        for (site, seeds) in sites {
            table.add_row([
                site,
                &if seeds == 0 {
                    "NONE".to_owned()
                } else {
                    seeds.to_string()
                },
            ]);
        }
        table.to_string()
    }
}

#[test]
fn a_sweep_is_whole_only_if_everything_occurred_in_it() {
    let all: Vec<_> = sites().into_iter().map(|site| (site, 1)).collect();
    assert!(SiteCoverage(all.clone()).is_whole());
    let one_never = SiteCoverage(all.into_iter().chain([("a fault", 0)]).collect());
    assert!(!one_never.is_whole() && one_never.table().contains("NONE"));
    assert!(!SiteCoverage::of(&[]).is_whole());
}

//! Checks that the workload's imports, aliases and rules decide cells of the table. If they had no
//! effect, a cluster and a single node would agree on the table whatever happened to them.

use sim::chance::SimRng;
use sim::client::{HttpRequest, Workload};
use sim::cluster::ClusterShape;
use sim::run::SimRun;
use sim::trace::SimTime;
use std::collections::BTreeSet;
use std::time::Duration;

const LIMIT: Duration = Duration::from_secs(10);
/// Number of towns whose rows are checked. Each needs fewer than eight operations.
const TOWNS: usize = 8;

#[test]
fn editions_aliases_and_rules_decide_the_imported_rows() {
    let shape = ClusterShape {
        clients: 1,
        workload: Workload {
            every: LIMIT * 10,
            operation_pause: Duration::ZERO,
            ..Workload::default()
        },
        ..ClusterShape::default()
    };
    let mut run = SimRun::new(shape, Vec::new(), 1, SimTime::default());
    run.start_all(LIMIT).unwrap();
    run.appoint_curators(LIMIT).unwrap();
    run.cluster.operations().start(SimRng::of(1));
    run.cluster.set_writing(true);
    run.until("the towns are imported and curated", LIMIT, |run| {
        run.cluster.operations().acknowledged().len() >= TOWNS * 8
    })
    .unwrap();

    let writes = run.cluster.history().acknowledged(0);
    let kinds = BTreeSet::from_iter(writes.iter().flat_map(|it| it.record.body().kind_word()));
    assert_eq!(
        Vec::from_iter(kinds).join(" "),
        "alias assertion import predicate_alias predicate_rule retraction table_edition"
    );
    for town in 0..TOWNS {
        let request = HttpRequest::get(format!("/v1/table?prefix=shop://{town}/registry/"));
        let table = run.ask(0, request).unwrap().unwrap().json();
        let states =
            [0, 1, 2].map(|shop| table["result"]["rows"][shop]["cells"]["state"]["value"].clone());
        // In every other town, a rule prefers the survey to the registry's later edition.
        let disputed = ["moved", "open"][town % 2];
        assert_eq!(states, [disputed, "open", "open"], "{table}");
    }
}

//! A cluster is upgraded and activates a format version. Its settings, curators, quarantines and
//! dates before 1970 keep their meaning, and answers as of earlier times stay byte-identical.
//!
//! A client writes throughout without retries, skipping the restarting node as a load balancer
//! would. No write may fail.

use crate::support::cluster::{LONG_DEADLINES, ProcessCluster, pause_between_writes, until};
use crate::support::{claim, client, get, key, program, released};
use api_types::json::envelope_json;
use model::{Assertion, Record, Stamp, acceptance};
use serde_json::value::RawValue;
use serde_json::{Value, json};
use std::collections::BTreeMap;
use std::panic::{AssertUnwindSafe, catch_unwind, resume_unwind};
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::Mutex;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread;
use stemedb_client::NodeClient;

const NODES: usize = 3;
/// The value of `away` when no node is restarting, so that all nodes receive writes.
const NOBODY: usize = usize::MAX;
/// The start of 1950 as a day code. `MS_1950` is the same time in Unix milliseconds.
const CODE_1950: i64 = 712_223;
const MS_1950: i64 = -631_152_000_000;
const YEARS: [&str; 5] = ["1950", "1960", "1969", "1970", "2020"];

#[test]
#[ignore = "needs earlier releases"]
fn a_released_cluster_means_the_same_after_it_activates_version_3_under_writes() {
    let has_settings = |release: &Path| {
        let version = Command::new(release).arg("--version").output().unwrap();
        String::from_utf8(version.stdout)
            .unwrap()
            .contains("formats 1 to 2")
    };
    for release in released().iter().filter(|release| has_settings(release)) {
        let mut cluster = ProcessCluster::prepare(NODES);
        for node in 0..NODES {
            cluster.install(node, release);
            cluster.run(node);
        }
        until("the released nodes are one cluster", || cluster.whole());
        check_activation(&mut cluster, release, |cluster, away| {
            for node in 0..NODES {
                replace(cluster, node, program().to_str().unwrap(), away);
                if node + 1 < NODES {
                    let said = cluster.refused(node, &["node", "activate", "3"]);
                    assert!(said.contains("speaks 1 to 2"), "{said}");
                }
            }
        });
        cluster.terminate(0);
        cluster.install(0, release);
        cluster.run(0);
        let said = cluster.refusal(0);
        assert!(
            said.contains("run a release that speaks version 3"),
            "{said}"
        );
        cluster.install(0, program());
        cluster.run(0);
        until("the cluster is whole again", || cluster.whole());
        cluster.stop();
    }
}

#[test]
#[ignore = "needs earlier releases"]
fn a_released_cluster_means_the_same_after_it_activates_version_4_under_writes() {
    for release in &releases_with_format(3) {
        let mut cluster = ProcessCluster::prepare(NODES);
        for node in 0..NODES {
            cluster.install(node, release);
            cluster.run(node);
        }
        until("the released nodes are one cluster", || cluster.whole());
        run(&cluster, release, "identity add --name cora");
        run(&cluster, release, "agent curator add cora --prefix town://");
        import_years(&cluster, release, "Aldmere");
        quarantine_a_rumour(&cluster, release, "Aldmere");
        let past = stable_time(&cluster);
        let answers = results(&cluster, 0, past);
        let meant = meaning(&cluster, 0);
        let table = run(&cluster, release, "show table --prefix town://");
        let cora = meant["authorities"]["curators"][0]["agent_id"].as_str();
        let retire = ["agent", "curator", "remove", cora.unwrap()];
        // Without `--since`, the command would dismiss her before version 4.
        let retire_since = [&retire[..], &["--since", "2020-01-01T00:00:00Z"]].concat();

        let written = write_during(&mut cluster, |cluster, away| {
            for node in 0..NODES {
                replace(cluster, node, program().to_str().unwrap(), away);
                let said = cluster.refused(node, &retire_since);
                assert!(said.contains("`stemedb node activate 4`"), "{said}");
            }
            // Nothing new has been written, so a node can still go back.
            replace(cluster, 0, release.to_str().unwrap(), away);
            let said = cluster.refused(1, &["node", "activate", "4"]);
            assert!(said.contains("speaks 1 to 3"), "{said}");
            replace(cluster, 0, program().to_str().unwrap(), away);
            until("version 4 is activated", || {
                let done = cluster.command(2, &["node", "activate", "4"]);
                (done.status.success().then_some(())).ok_or(format!("{done:?}"))
            });
            until_all_go_by(cluster, 4);
        });
        for record in &written {
            fetch(&cluster, &record.id().to_string());
        }
        for node in 0..NODES {
            assert_eq!(meaning(&cluster, node), meant, "at node {node}");
        }
        cluster.done(1, &retire);
        stable_time(&cluster);
        assert_eq!(run(&cluster, release, "show table --prefix town://"), table);
        for node in 0..NODES {
            assert_eq!(results(&cluster, node, past), answers, "at node {node}");
        }
        cluster.stop();
    }
}

#[test]
fn a_cluster_at_version_1_can_do_all_and_means_the_same_at_version_3() {
    let compatible = ("STEMEDB_BOOTSTRAP_COMPATIBLE", "true");
    let [writes, reads] = LONG_DEADLINES;
    let mut cluster = ProcessCluster::start_with(NODES, &[compatible, writes, reads]);
    check_activation(&mut cluster, &program(), |_, _| {});
    cluster.stop();
}

/// Fills a cluster at format version 1 using the binary `former`, upgrades it, and activates
/// version 3.
fn check_activation(
    cluster: &mut ProcessCluster,
    former: &Path,
    upgrade: impl FnOnce(&mut ProcessCluster, &Mutex<usize>),
) {
    for words in [
        "cluster config set --default-lens recency",
        "cluster config set --ack local --zone-lag-max 77",
        "identity add --name cora",
        "agent curator add cora --prefix town://",
    ] {
        run(cluster, former, words);
    }
    import_years(cluster, former, "Aldmere");
    let rumour = quarantine_a_rumour(cluster, former, "Aldmere");
    let past = stable_time(cluster);
    let answers = results(cluster, 0, past);
    assert!(answers[0].contains(&format!("\"valid_from\":{CODE_1950}")));
    let meant = meaning(cluster, 0);
    assert_eq!(meant["years"], json!([5, null, 6, 7, 8]));
    assert_eq!(meant["quarantine"], json!(["quarantined", "a_rumour"]));

    let written = write_during(cluster, |cluster, away| {
        upgrade(cluster, away);
        until("all are known to speak version 3", || {
            let plan = cluster.command(2, &["node", "activate", "3", "--plan"]);
            plan.status
                .success()
                .then_some(())
                .ok_or(format!("{plan:?}"))
        });
        until_all_go_by(cluster, 1);
        assert_eq!(store_early_between_others(cluster), [false, true, false]);
        assert_eq!(ask(cluster, 2, "subject=a")["meta"]["lens_version"], 5);
        let said = cluster.done(2, &["node", "activate", "3"]);
        assert!(said.contains("version 3 is active"), "{said}");
        assert_eq!(ask(cluster, 2, "subject=a")["meta"]["lens_version"], 7);
        until_all_go_by(cluster, 3);
        assert_eq!(store_early_between_others(cluster), [false; 3]);
        stable_time(cluster);
    });
    assert!(!written.is_empty());
    for record in &written {
        fetch(cluster, &record.id().to_string());
    }
    for node in 0..NODES {
        assert_eq!(meaning(cluster, node), meant, "at node {node}");
    }
    check_both_spellings(cluster, former, &rumour);
    for node in 0..NODES {
        assert_eq!(results(cluster, node, past), answers, "at node {node}");
    }
}

/// Checks that the old binary's commands still work under version 3, and that this build's commands
/// sign typed records and can undo earlier decisions.
fn check_both_spellings(cluster: &ProcessCluster, former: &Path, rumour: &str) {
    let present = program();
    assert_eq!(import_years(cluster, &present, "Aldmere"), 0);
    for (commands, town) in [(former, "Brill"), (&present, "Cray")] {
        assert!(import_years(cluster, commands, town) > 0);
        quarantine_a_rumour(cluster, commands, town);
        stable_time(cluster);
        assert_eq!(populations(cluster, 1, town), json!([5, null, 6, 7, 8]));
        assert_eq!(exclusion(cluster, 1, town)["reason"], "quarantined");
    }
    let early = answer(cluster, 1, "Cray", "population&valid_at=1950");
    assert_eq!(early["winner"]["valid_from"], MS_1950);
    let mark = fetch(
        cluster,
        exclusion(cluster, 1, "Cray")["retracted_by"]
            .as_str()
            .unwrap(),
    );
    assert_eq!(
        json!([mark["quarantine"], mark["reason"]]),
        json!([true, "a_rumour"])
    );
    for claim in [rumour, mark["target"].as_str().unwrap()] {
        run(
            cluster,
            &present,
            &format!("quarantine release {claim} --key cora"),
        );
    }
    stable_time(cluster);
    assert!(exclusion(cluster, 1, "Aldmere").is_null() && exclusion(cluster, 1, "Cray").is_null());
    run(cluster, &present, "agent curator remove cora --withdraw");
    run(
        cluster,
        &present,
        "cluster config set --default-lens evidence --ack nodes",
    );
    let changed = meaning(cluster, 0);
    assert_eq!(changed["settings"], json!(["evidence", "nodes", 77]));
    assert_eq!(changed["authorities"]["curators"], json!([]));
}

/// Runs a command against node 0, and returns what it prints.
fn run(cluster: &ProcessCluster, commands: &Path, words: &str) -> String {
    let output = Command::new(commands)
        .args(words.split(' '))
        .current_dir(cluster.folder())
        .env("STEMEDB_KEY_DIR", cluster.folder().join("keys"))
        .env("STEMEDB_URL", cluster.clients[0].url())
        .env("STEMEDB_ADMIN_URL", cluster.admins[0].url())
        .output()
        .unwrap();
    assert!(output.status.success(), "{words}: {output:?}");
    String::from_utf8(output.stdout).unwrap()
}

/// Imports a town's census as a source of its own. Returns how many records are new.
fn import_years(cluster: &ProcessCluster, commands: &Path, town: &str) -> u64 {
    let table = format!("Town,1950,1969,1970,2020\n{town},5,6,7,8\n");
    std::fs::write(cluster.folder().join("census.csv"), table).unwrap();
    let import = "import census.csv --subject town://{Town} --predicate population --json";
    let said = run(cluster, commands, &format!("{import} --source {town}"));
    let summary: Value = serde_json::from_str(said.lines().last().unwrap()).unwrap();
    summary["created"].as_u64().unwrap()
}

/// Writes a claim about `town`, quarantines it, and returns its id.
fn quarantine_a_rumour(cluster: &ProcessCluster, commands: &Path, town: &str) -> String {
    let rumour = claim(&key(2), &format!("town://{town}"), "mayor", "a cat", 1);
    cluster.clients[0].submit(&rumour).unwrap();
    let id = rumour.id().to_string();
    run(
        cluster,
        commands,
        &format!("quarantine add {id} --reason a_rumour --key cora"),
    );
    id
}

/// Uploads three claims, the second with a real time before 1970 instead of a day code. Returns
/// which are refused.
fn store_early_between_others(cluster: &ProcessCluster) -> Vec<bool> {
    let lines = ["2019", "1950", "2020"].map(|year| {
        let plain = claim(&key(1), "test://early", "is", year, 1);
        let dated = Assertion {
            validity: api_types::time::period(year).unwrap(),
            ..plain.body().assertion().unwrap().clone()
        };
        envelope_json(
            acceptance::sign(dated.into(), &[key(1)])
                .unwrap()
                .envelope(),
        )
    });
    let client = NodeClient::new(cluster.clients[0].url()).unwrap();
    let reply = client.post(
        "/v1/records",
        &[],
        "application/x-ndjson",
        &lines.join(&b'\n'),
    );
    let results = String::from_utf8(reply.unwrap().body).unwrap();
    let is_refused = |result: &str| {
        assert_ne!(
            result.contains("node activate 3"),
            result.contains("received_at"),
            "{result}"
        );
        !result.contains("received_at")
    };
    results.lines().map(is_refused).collect()
}

/// Collects the settings and answers of a node that activating a version must not change.
fn meaning(cluster: &ProcessCluster, node: usize) -> Value {
    let shown = |words: &[&str]| serde_json::from_str::<Value>(&cluster.done(node, words)).unwrap();
    let described = cluster.admins[node]
        .get("/v1/admin/cluster", &[])
        .unwrap()
        .taken()
        .unwrap();
    let settings =
        ["default_lens", "ack", "zone_lag_max_s"].map(|name| &described["settings"][name]);
    let excluded = exclusion(cluster, node, "Aldmere");
    json!({
        "settings": settings,
        "authorities": shown(&["agent", "curator", "list", "--json"]),
        "years": populations(cluster, node, "Aldmere"),
        "quarantine": [excluded["reason"], excluded["retraction_reason"]],
    })
}

fn populations(cluster: &ProcessCluster, node: usize, town: &str) -> Value {
    let then = |year| answer(cluster, node, town, &format!("population&valid_at={year}"));
    json!(YEARS.map(|year| then(year)["winner"]["object"]["value"].clone()))
}

fn exclusion(cluster: &ProcessCluster, node: usize, town: &str) -> Value {
    answer(cluster, node, town, "mayor")["excluded"][0].clone()
}

fn answer(cluster: &ProcessCluster, node: usize, town: &str, predicate: &str) -> Value {
    let terms = format!("subject=town://{town}&predicate={predicate}");
    ask(cluster, node, &terms)["result"]["answers"][0].clone()
}

/// Returns the raw `result` for all towns at `as_of`, for several lenses and years.
fn results(cluster: &ProcessCluster, node: usize, as_of: Stamp) -> Vec<String> {
    let mut results = Vec::new();
    for lens in ["", "&lens=evidence", "&lens=skeptic", "&lens=none"] {
        for time in YEARS.into_iter().chain(["any", "712223"]) {
            let text = page(
                cluster,
                node,
                &format!("prefix=town://&as_of={as_of}&valid_at={time}{lens}"),
            );
            let parts: BTreeMap<&str, &RawValue> = serde_json::from_str(&text).unwrap();
            results.push(parts["result"].get().to_owned());
        }
    }
    results
}

/// Waits until a time after all writes so far is stable on every node, and returns it.
fn stable_time(cluster: &ProcessCluster) -> Stamp {
    let time = |node, field: &str| {
        ask(cluster, node, "prefix=town://")["meta"][field]
            .as_str()?
            .parse::<Stamp>()
            .ok()
    };
    let now = time(0, "as_of").unwrap();
    until("the present has become stable", || {
        let is_stable = (0..NODES).all(|node| time(node, "stable_at") >= Some(now));
        is_stable.then_some(()).ok_or(now)
    });
    now
}

fn ask(cluster: &ProcessCluster, node: usize, terms: &str) -> Value {
    serde_json::from_str(&page(cluster, node, terms)).unwrap()
}

fn page(cluster: &ProcessCluster, node: usize, terms: &str) -> String {
    let (status, text) = get(
        &client(),
        &format!("{}/v1/query?{terms}", cluster.clients[node].url()),
    );
    assert_eq!(status, 200, "{text}");
    text
}

fn fetch(cluster: &ProcessCluster, id: &str) -> Value {
    cluster.clients[1]
        .get(&format!("/v1/records/{id}"), &[])
        .unwrap()
        .taken()
        .unwrap()
}

/// The earlier releases whose newest format version is `newest`.
pub(crate) fn releases_with_format(newest: u16) -> Vec<PathBuf> {
    let mut releases = released();
    releases.retain(|release| {
        let version = Command::new(release).arg("--version").output().unwrap();
        String::from_utf8_lossy(&version.stdout).contains(&format!("formats 1 to {newest}"))
    });
    releases
}

/// Waits until every node uses the format `version`.
pub(crate) fn until_all_go_by(cluster: &ProcessCluster, version: u16) {
    until("all nodes use the version", || {
        let said: Vec<_> = (0..NODES)
            .map(|node| cluster.clients[node].format_version().ok())
            .collect();
        if said == [Some(version); NODES] {
            Ok(())
        } else {
            Err(format!("{said:?}"))
        }
    });
}

/// Restarts a node gracefully with the binary `program`, once no write to it is in flight. Waits
/// until the node has rejoined and all nodes are ready.
pub(crate) fn replace(
    cluster: &mut ProcessCluster,
    node: usize,
    program: &str,
    away: &Mutex<usize>,
) {
    *away.lock().unwrap() = node;
    cluster.terminate(node);
    cluster.install(node, program);
    cluster.run(node);
    until("the cluster is whole again", || cluster.whole());
    *away.lock().unwrap() = NOBODY;
}

/// Runs `work` while writing to each node in turn, except the one that is restarting. Every write
/// must succeed without a retry. Returns the records written.
pub(crate) fn write_during(
    cluster: &mut ProcessCluster,
    work: impl FnOnce(&mut ProcessCluster, &Mutex<usize>),
) -> Vec<Record> {
    // `away` changes only between two writes.
    let is_done = AtomicBool::new(false);
    let away = Mutex::new(NOBODY);
    let written = Mutex::new(Vec::new());
    let clients = cluster.clients.clone();
    thread::scope(|scope| {
        let writer = scope.spawn(|| {
            for number in 0_usize.. {
                pause_between_writes();
                if is_done.load(Ordering::SeqCst) {
                    return;
                }
                let at = [number % NODES, (number + 1) % NODES];
                let away = away.lock().unwrap();
                let to = at.into_iter().find(|node| *node != *away).unwrap();
                // Use a new connection, since a restart closes the old ones.
                let client = NodeClient::new(clients[to].url()).unwrap();
                let record = claim(
                    &key(1),
                    &format!("test://upgrade/{number}"),
                    "is",
                    "written",
                    1,
                );
                let body = envelope_json(record.envelope());
                let reply = client.post("/v1/assert", &[], "application/json", &body);
                let reply = reply.and_then(|reply| reply.taken());
                reply.unwrap_or_else(|why| panic!("write {number} to node {to} failed: {why}"));
                written.lock().unwrap().push(record);
            }
        });
        let worked = catch_unwind(AssertUnwindSafe(|| work(cluster, &away)));
        is_done.store(true, Ordering::SeqCst);
        let wrote = writer.join();
        worked.unwrap_or_else(|panic| resume_unwind(panic));
        wrote.unwrap_or_else(|panic| resume_unwind(panic));
    });
    written.into_inner().unwrap()
}

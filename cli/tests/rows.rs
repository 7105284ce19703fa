//! The claims of a row travel and are stored together, and each stays a record of its own.

use crate::support::cluster::{LONG_DEADLINES, ProcessCluster, until};
use crate::support::{NodeServer, claim, client, get, key, vote};
use api_types::json::{envelope_json, write_upload_line};
use model::Record;
use serde_json::Value;
use std::fs;
use std::os::unix::fs::FileExt as _;

fn cell(predicate: &str) -> Record {
    claim(&key(1), "town://Ulm", predicate, "a value", 1_000)
}

fn in_full(record: &Record) -> String {
    String::from_utf8(envelope_json(record.envelope())).unwrap()
}

fn as_cell(record: &Record) -> String {
    let mut line = Vec::new();
    write_upload_line(record.envelope(), Some(cell("any").envelope()), &mut line);
    String::from_utf8(line).unwrap()
}

#[test]
fn a_cell_line_is_the_claim_before_it_with_its_own_id_and_signature() {
    let data = tempfile::tempdir().unwrap();
    let node = NodeServer::start(data.path(), &[]);
    let [mayor, area, river, zip] = ["mayor", "area", "river", "zip"].map(cell);
    let lines = [
        as_cell(&zip),
        in_full(&mayor),
        as_cell(&area).replace("a value", "forged"),
        as_cell(&river),
        in_full(&vote(&key(1), "town://Ulm", mayor.id())),
        as_cell(&zip),
    ];
    let upload = client().post(format!("{}/v1/records", node.url));
    let upload = upload.header("content-type", "application/x-ndjson");
    let receipts = upload.body(lines.join("\n")).send().unwrap().text();
    let outcome = |line: &str| {
        let receipt: Value = line.parse().unwrap();
        let outcome = receipt["code"].as_str().or(receipt["id"].as_str());
        outcome.unwrap().to_owned()
    };
    let outcomes = Vec::from_iter(receipts.unwrap().lines().map(outcome));
    let [mayor, river] = [mayor, river].map(|it| it.id().to_string());
    assert_eq!(
        outcomes[..4],
        ["wrong_type", &mayor, "bad_signature", &river]
    );
    assert_eq!(outcomes[5..], ["wrong_type"]);
}

#[test]
fn a_replica_stores_rows_and_gets_all_claims_of_a_damaged_one_back() {
    let mut cluster = ProcessCluster::start_with(3, &LONG_DEADLINES);
    until("the cluster is whole", || cluster.whole());
    let file = cluster.folder().join("towns.csv");
    let rows = (0..60).map(|it| format!("t{it},Mayor number {it}x,{it},River {it}\n"));
    let header = "town,mayor,area,river\n";
    fs::write(&file, header.to_owned() + &String::from_iter(rows)).unwrap();
    let keys = cluster.folder().join("keys");
    let [file, keys] = [&file, &keys].map(|it| it.to_str().unwrap());
    let import = ["import", file, "--subject=t://{town}", "--key-dir", keys];
    cluster.done(0, &[&import[..], &["--source=Office"]].concat());
    until("all is replicated", || cluster.rested());
    let table = ["show", "table", "--prefix=t://"];
    let expected = cluster.done(0, &table);
    let own = cluster.own_records(1);

    cluster.terminate(1);
    let segments = fs::read_dir(cluster.data_dir(1).join("wal")).unwrap();
    let mut damaged = 0;
    for path in segments
        .map(|it| it.unwrap().path())
        .filter(|it| it.is_file())
    {
        let bytes = fs::read(&path).unwrap();
        let places = |text: &[u8]| {
            let windows = bytes.windows(text.len()).zip(0..);
            Vec::from_iter(windows.filter_map(|(it, at)| (it == text).then_some(at)))
        };
        let mayors = places(b"Mayor number");
        // A row has the mark of its edition once, and not in each of its three cells.
        assert!(places(model::editions::EDITION_META_KEY.as_bytes()).len() <= 2 * mayors.len());
        for at in mayors.into_iter().take(2) {
            let segment = fs::File::options().write(true).open(&path).unwrap();
            segment.write_all_at(b"m", at).unwrap();
            damaged += 1;
        }
    }
    assert_eq!(damaged, 2);
    cluster.run(1);
    until("the cluster is whole again", || cluster.whole());
    assert_eq!(cluster.done(1, &table), expected);
    until("the rows are repaired", || {
        let repaired = cluster.metric(1, "stemedb_healed_records_total");
        (repaired >= 6.0).then_some(()).ok_or(repaired)
    });
    let url = cluster.urls().remove(1);
    cluster.kill(0);
    cluster.kill(2);
    let client = client();
    for id in own {
        until("the replica serves the record by itself", || {
            let (status, text) = get(&client, &format!("{url}/v1/records/{id}"));
            (status == 200).then_some(()).ok_or(text)
        });
    }
}

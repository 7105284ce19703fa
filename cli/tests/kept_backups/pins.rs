//! Pinned backups: what they hold, and what a restore takes from them.

use super::*;

#[test]
fn every_node_backs_up_for_the_pin_of_an_activation() {
    let site = BackupSite::new();
    let cluster = site.cluster(&program(), &[(EVERY, "1h"), (COMPATIBLE, "true")]);
    cluster.done(0, &["node", "activate", "3"]);
    (0..3).for_each(|node| drop(cluster.done(node, &["backup"])));
    write(cluster.clients[0].url(), 0..30);
    until("every owner has all", || cluster.rested());
    cluster.done(0, &["node", "activate", "4"]);
    until("the backups have two copies of each claim", || {
        let (_, said) = site.run(&["record", "verify", "--json", "--backup"]);
        let report: Value = serde_json::from_str(said.lines().next().unwrap()).unwrap();
        (report["counts"]["records"] == 60)
            .then_some(())
            .ok_or(said)
    });
    assert_eq!(site.restore("back", &["--pin", "last-of-format-3"]).0, 0);
    assert_eq!(site.claims_in("back"), Vec::from_iter(0..30));
}

#[test]
fn a_damaged_pin_is_reported_and_restored_from_the_later_backups() {
    let site = BackupSite::new();
    let server = site.serve(&[]);
    write(&server.url, 0..3);
    done(&server, &["backup"]);
    assert_eq!(site.run(&["backup", "pin", "kept", "--from"]).0, 0);
    write(&server.url, 3..5);
    done(&server, &["backup"]);
    server.terminate();
    let (_, listed) = site.run(&["backup", "list", "--json", "--from"]);
    let listed: Value = serde_json::from_str(&listed).unwrap();
    let mut points = listed["points"].as_array().unwrap().iter();
    let pinned = points.find(|point| point["pin"] == "kept").unwrap();
    let snapshot = pinned["snapshots"][0].as_str().unwrap();
    let file = site.path(&format!("backups/{}", snapshot.replace('/', "/snapshots/")));
    fs::write(file, "damaged").unwrap();

    let (code, said) = site.verify();
    assert!(code == 3 && said.contains(snapshot), "{said}");
    let (code, said) = site.restore("kept", &["--pin", "kept"]);
    assert!(code == 0 && said.contains("was left out"), "{said}");
    assert_eq!(site.claims_in("kept"), [0, 1, 2]);
}

#[test]
fn a_pin_lacks_what_was_erased_in_the_cluster_that_was_restored_from_it() {
    let site = BackupSite::new();
    let server = site.serve(&[]);
    let ids = write(&server.url, 0..3);
    done(&server, &["backup"]);
    assert_eq!(site.run(&["backup", "pin", "kept", "--from"]).0, 0);
    server.terminate();
    fs::remove_dir_all(site.path("node")).unwrap();
    assert_eq!(site.restore("node", &["--pin", "kept"]).0, 0);
    let successor = site.serve(&[]);
    done(&successor, &["record", "erase", &ids[1], "--yes"]);
    done(&successor, &["backup"]);
    assert_eq!(site.restore("again", &["--pin", "kept"]).0, 0);
    assert_eq!(site.claims_in("again"), [0, 2]);

    successor.terminate();
    fs::remove_dir_all(site.path("node")).unwrap();
    let (_, said) = site.restore("node", &["--pin", "kept"]);
    assert!(!said.contains("have each replaced"), "{said}");
    done(&site.serve(&[]), &["backup"]);
    let (_, said) = site.restore("third", &["--pin", "kept"]);
    assert!(said.contains("have each replaced this one"), "{said}");
}

/// Pins six claims, then replaces the node by one that is restored to the time of the first three.
fn restore_too_early(site: &BackupSite, server: NodeServer) -> NodeServer {
    write(&server.url, 0..3);
    done(&server, &["backup"]);
    assert_eq!(site.run(&["backup", "pin", "early", "--from"]).0, 0);
    write(&server.url, 3..6);
    done(&server, &["backup"]);
    assert_eq!(site.run(&["backup", "pin", "all", "--from"]).0, 0);
    server.terminate();
    fs::remove_dir_all(site.path("node")).unwrap();
    assert_eq!(site.restore("node", &["--pin", "early"]).0, 0);
    site.serve(&[])
}

#[test]
fn the_file_of_an_erased_import_stays_refused_after_a_restore_to_before_the_import() {
    let site = BackupSite::new();
    let import = |server: &NodeServer, name: &str, rows: &str, flags: &[&str]| {
        let file = site.path(name);
        fs::write(&file, format!("id,phone\n{rows}\n")).unwrap();
        let keys = site.path("keys");
        let words = ["import", &file, "--url", &server.url, "--key-dir", &keys];
        let table = ["--subject", "p://{id}", "--header", "1", "--source", "Shop"];
        stemedb(&[&words[..], &table, flags].concat())
    };
    let server = site.serve(&[]);
    assert_eq!(import(&server, "staff.csv", "ada,a", &[]).0, 0);
    done(&server, &["backup"]);
    assert_eq!(site.run(&["backup", "pin", "before", "--from"]).0, 0);
    assert_eq!(import(&server, "staff.csv", "ada,secret", &[]).0, 0);
    done(
        &server,
        &["record", "erase", "--import", "staff-2", "--yes"],
    );
    done(&server, &["backup"]);
    server.terminate();
    assert_eq!(site.restore("back", &["--pin", "before"]).0, 0);

    let server = NodeServer::start(site.path("back").as_ref(), &[]);
    let (_, said) = import(&server, "staff.csv", "ada,secret\nbob,b", &[]);
    assert!(said.contains("an import of the table staff"), "{said}");
    let allowed = ["--allow-erased=import"];
    assert_eq!(import(&server, "staff.csv", "ada,c", &allowed).0, 0);
    assert_eq!(import(&server, "staff.csv", "ada,d", &[]).0, 0);
    let (code, said) = import(&server, "other.csv", "ada,secret", &[]);
    assert!(code == 3 && said.contains("the same contents"), "{said}");
}

#[test]
fn a_pin_lacks_a_subject_that_was_erased_in_a_later_cluster_without_its_claims() {
    let site = BackupSite::new();
    let successor = restore_too_early(&site, site.serve(&[]));
    done(
        &successor,
        &["record", "erase", "--subject", "test://4", "--yes"],
    );
    done(&successor, &["backup"]);
    assert_eq!(site.restore("all", &["--pin", "all"]).0, 0);
    assert_eq!(site.claims_in("all"), [0, 1, 2, 3, 5]);

    write(&successor.url, 4..5);
    done(&successor, &["backup"]);
    assert_eq!(site.restore("newest", &[]).0, 0);
    assert_eq!(
        site.claims_in("newest"),
        [0, 1, 2, 4],
        "it was written again"
    );
}

#[test]
fn a_listed_time_restores_its_own_cluster_and_a_time_alone_names_the_earlier_one() {
    let site = BackupSite::new();
    let successor = restore_too_early(&site, site.serve(&[]));
    done(&successor, &["backup"]);
    let (_, listed) = site.run(&["backup", "list", "--from"]);
    let words = Vec::from_iter(listed.split_whitespace());
    let options = words
        .windows(4)
        .filter(|words| words[0] == "--cluster" && words[2] == "--until");
    let options = Vec::from_iter(options);
    let mut counts = Vec::new();
    for (number, options) in options.iter().enumerate() {
        assert_eq!(site.restore(&number.to_string(), options).0, 0);
        counts.push(site.claims_in(&number.to_string()).len());
    }
    assert!(counts.contains(&6) && counts.contains(&3), "{listed}");
    let (_, said) = site.restore("alone", &options[0][2..]);
    assert!(said.contains("instead, add --cluster"), "{said}");
}

#[test]
fn a_pin_has_the_access_keys_of_the_cluster_that_was_restored_from_it() {
    let site = BackupSite::new();
    let successor = restore_too_early(&site, site.serve(&[]));
    let root = site.path("root.key");
    let mut first_key = Command::new(program());
    first_key.args(["--admin-url", &successor.admin_url, "key", "add", "root"]);
    first_key.args(["--root", "--out", &root]);
    first_key.env("STEMEDB_DATA_DIR", site.path("node"));
    assert!(first_key.output().unwrap().status.success());

    done(&successor, &["backup", "--access-key", &root]);
    assert_eq!(site.restore("all", &["--pin", "all"]).0, 0);
    let restored = NodeServer::start(site.path("all").as_ref(), &[]);
    let (status, _) = get(&client(), &format!("{}/v1/records", restored.url));
    assert_eq!(status, 401);
    done(&restored, &["key", "list", "--access-key", &root]);
}

#[test]
fn a_pin_has_a_write_with_a_stamp_that_is_ahead_after_a_restart() {
    let site = BackupSite::new();
    let server = site.serve(&[]);
    write(&server.url, 0..1);
    done(&server, &["backup"]);
    write(&server.url, 1..2);
    server.kill();
    let server = site.serve(&[]);
    write(&server.url, 2..3);
    assert_eq!(site.run(&["backup", "pin", "kept", "--from"]).0, 0);
    write(&server.url, 3..4);
    let (_, metrics) = get(&client(), &format!("{}/metrics", server.admin_url));
    assert!(metrics.contains("\nstemedb_backup_age_seconds "));
    done(&server, &["backup"]);
    assert_eq!(site.restore("kept", &["--pin", "kept"]).0, 0);
    assert_eq!(site.claims_in("kept"), [0, 1, 2]);
}

#[test]
fn a_pin_is_incomplete_if_backups_stopped_between_its_two_snapshots() {
    let site = BackupSite::new();
    let mut cluster = site.cluster(program().as_ref(), &[(EVERY, "1h")]);
    (0..3).for_each(|node| drop(cluster.done(node, &["backup"])));
    for node in [1, 2] {
        cluster.terminate(node);
        cluster.set(node, "STEMEDB_BACKUP_ADDRESS", "");
        cluster.run(node);
        until("the node is back", || cluster.whole());
    }
    write(cluster.clients[0].url(), 0..30);
    assert_eq!(site.run(&["backup", "pin", "kept", "--from"]).0, 0);
    cluster.done(0, &["backup"]);
    let (_, said) = site.run(&["backup", "list", "--from"]);
    let pin = said.lines().find(|line| line.contains("--pin kept"));
    assert!(pin.unwrap().contains("incomplete"), "{said}");
    assert_eq!(site.restore("kept", &["--pin", "kept"]).0, 4);
}

#[test]
fn a_pin_that_is_ahead_of_the_backups_says_so_until_the_node_has_backed_up_for_it() {
    let site = BackupSite::new();
    let server = site.serve(&[]);
    write(&server.url, 0..3);
    let backup: Value = serde_json::from_str(&done(&server, &["backup", "--json"])).unwrap();
    write(&server.url, 3..5);
    server.terminate();
    let (_, said) = site.run(&["backup", "pin", "kept", "--json", "--from"]);
    let pinned: Value = serde_json::from_str(said.lines().next().unwrap()).unwrap();
    assert_eq!(pinned["has_writes_until_ms"], backup["taken_at_ms"]);
    assert!(said.contains("the pin lacks"), "{said}");
    let listed = || site.run(&["backup", "list", "--from"]).1;
    assert!(listed().contains("writes only until"), "{}", listed());

    let _server = site.serve(&[]);
    until("the node backs up long before its interval ends", || {
        let said = listed();
        (!said.contains("only until")).then_some(()).ok_or(said)
    });
    assert_eq!(site.restore("kept", &["--pin", "kept"]).0, 0);
    assert_eq!(site.claims_in("kept"), Vec::from_iter(0..5));
}

#[test]
fn a_pin_among_several_clusters_is_removed_only_by_naming_its_cluster() {
    let site = BackupSite::new();
    let server = site.serve(&[]);
    write(&server.url, 0..3);
    done(&server, &["backup"]);
    assert_eq!(site.run(&["backup", "pin", "keep", "--from"]).0, 0);
    server.terminate();
    assert_eq!(site.restore("later", &[]).0, 0);
    let address = site.path("backups");
    let later = NodeServer::start(site.path("later").as_ref(), &["--backup-address", &address]);
    done(&later, &["backup"]);

    let (code, said) = site.run(&["backup", "unpin", "keep", "--from"]);
    let (_, rest) = said.split_once("--cluster ").unwrap();
    let id = rest.split_whitespace().next().unwrap();
    assert_eq!(code, 3, "{said}");
    let (code, said) = site.restore("earlier", &["--cluster", id]);
    assert!(code == 0 && said.contains("erasures and revoked"), "{said}");
    let (_, said) = site.run(&["backup", "list", "--from"]);
    assert!(
        said.contains(&format!("--cluster {id} --pin keep")),
        "{said}"
    );
    let unnamed = ["backup", "unpin", "keep", "--cluster", "", "--from"];
    assert_eq!(site.run(&unnamed).0, 2);
    let named = ["backup", "unpin", "keep", "--cluster", id, "--from"];
    assert_eq!(site.run(&named).0, 0);
}

/// Stores five claims under format version 3 and twelve more under version 4, and erases the first.
/// Returns a time just before the activation, in milliseconds.
fn upgrade(site: &BackupSite) -> String {
    let server = site.serve(&["--bootstrap-compatible"]);
    done(&server, &["node", "activate", "3"]);
    let ids = write(&server.url, 0..5);
    let backup: Value = serde_json::from_str(&done(&server, &["backup", "--json"])).unwrap();
    let said = done(&server, &["node", "activate", "4"]);
    assert!(said.contains("restore --pin last-of-format-3"), "{said}");
    for number in 5..17 {
        write(&server.url, number..number + 1);
        done(&server, &["backup"]);
    }
    done(&server, &["record", "erase", &ids[0], "--yes"]);
    server.terminate();
    // A start expires snapshots.
    done(&site.serve(&[]), &["backup"]);
    backup["taken_at_ms"].to_string()
}

#[test]
fn an_activation_pins_a_backup_that_restores_the_earlier_format_without_erased_records() {
    let site = BackupSite::new();
    let before = upgrade(&site);
    let (_, listed) = site.run(&["backup", "list", "--json", "--from"]);
    let listed: Value = serde_json::from_str(&listed).unwrap();
    let pinned = &listed["points"][1];
    assert_eq!(pinned["pin"], "last-of-format-3", "{listed}");
    let snapshot = pinned["snapshots"][0].as_str().unwrap();
    for (folder, options) in [
        ("pinned", ["--pin", "last-of-format-3"]),
        ("until", ["--until", &before]),
        ("named", ["--nodes", snapshot]),
    ] {
        let (code, said) = site.restore(folder, &options);
        assert_eq!(code, 0, "{said}");
        let manifest = fs::read_to_string(site.path(&format!("{folder}/wal/MANIFEST"))).unwrap();
        assert!(!manifest.starts_with("stemedb-log-manifest 4"), "{folder}");
        assert!(said.contains("has format version 3"), "{said}");
        assert_eq!(site.claims_in(folder), [1, 2, 3, 4], "{folder}");
    }

    assert_eq!(site.run(&["backup", "pin", "now", "--from"]).0, 0);
    let (code, said) = site.run(&["backup", "pin", "now", "--from"]);
    assert!(code == 3 && said.contains("has a pin named now"), "{said}");
    let (_, said) = site.restore("now", &["--pin", "now"]);
    assert!(said.contains("has format version 4"), "{said}");
    assert_eq!(site.claims_in("now"), Vec::from_iter(1..17));
    assert_eq!(site.run(&["backup", "unpin", "now", "--from"]).0, 0);
    let (code, said) = site.restore("gone", &["--pin", "now"]);
    assert!(code == 3 && said.contains("there is no pin"), "{said}");
}

#[test]
fn erased_records_leave_pinned_backups_without_an_order() {
    let site = BackupSite::new();
    let server = site.serve(&[]);
    let ids = write(&server.url, 0..3);
    done(&server, &["backup"]);
    assert_eq!(site.run(&["backup", "pin", "kept", "--from"]).0, 0);
    done(&server, &["record", "erase", &ids[1], "--yes"]);
    server.terminate();
    let holds = |text: &str| {
        let search = ["--recursive", "--quiet", text, &site.path("backups")];
        Command::new("grep")
            .args(search)
            .status()
            .unwrap()
            .success()
    };
    assert!(holds("value-1-end"));
    let server = site.serve(&[]);
    done(&server, &["backup"]);
    until("the erased value has left the backups", || {
        (!holds("value-1-end")).then_some(()).ok_or("it is there")
    });
    assert_eq!(site.restore("kept", &["--pin", "kept"]).0, 0);
    assert_eq!(site.claims_in("kept"), [0, 2]);
}

#[test]
#[ignore = "needs earlier releases"]
fn the_release_before_format_4_serves_the_pin_of_its_activation_and_reads_new_backups() {
    let site = BackupSite::new();
    upgrade(&site);
    assert_eq!(site.restore("back", &["--pin", "last-of-format-3"]).0, 0);
    for earlier in released() {
        let version = version_of(&earlier);
        if version.contains("formats 1 to 3") {
            let folder = site.path("back");
            let server = NodeServer::try_start_program(&earlier, folder.as_ref(), &[], &[]);
            assert_eq!(claims_at(&server.unwrap()), [1, 2, 3, 4]);
        } else if version.contains("formats 1 to 4") {
            let into = site.path("by-earlier");
            let restore = [
                "restore",
                "--from",
                &site.path("backups"),
                "--data-dir",
                &into,
            ];
            assert!(
                Command::new(&earlier)
                    .args(restore)
                    .status()
                    .unwrap()
                    .success()
            );
            assert_eq!(site.claims_in("by-earlier"), Vec::from_iter(1..17));
        }
    }
}

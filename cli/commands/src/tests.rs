//! The command line as a whole: help that stays in step with the code, and commands against a fake
//! node.

use super::*;
use ::node::serve::RestoreReport;
use model::Timestamp;

#[test]
fn the_documented_settings_are_those_of_the_code() {
    let defaults = ::node::settings::SettingSources::default().load().unwrap();
    expect_test::expect_file!["../../../docs/settings.toml"]
        .assert_eq(&::node::settings::to_toml(&defaults));
}

#[test]
fn config_shows_what_was_set_and_where() {
    let flags = vec![
        ("index.cache_bytes", "1024MiB".to_owned()),
        ("zone", "z".to_owned()),
    ];
    let changed = ::node::settings::SettingSources {
        flags,
        ..Default::default()
    }
    .load()
    .unwrap();
    let printed = ::node::settings::to_toml(&changed);
    let expected =
        "# Default: \"64MiB\"; set from the flag --index-cache-bytes.\ncache_bytes = \"1GiB\"\n";
    assert!(printed.contains(expected), "{printed}");
    let without_default = "\n# Set from the flag --zone.\nzone = \"z\"\n";
    assert!(printed.contains(without_default), "{printed}");
}

#[test]
fn the_env_file_for_systemd_lists_every_variable() {
    let env = ::node::settings::to_env();
    expect_test::expect_file!["../../../deploy/systemd/stemedb.env.example"].assert_eq(&env);
    assert!(
        ::node::settings::ALL
            .iter()
            .all(|setting| env.contains(&format!("\n#{}=", setting.variable()))),
        "{env}"
    );
}

fn failure_of(arguments: &[&str]) -> CommandFailure {
    printed_by(arguments).unwrap_err()
}

fn printed_by(arguments: &[&str]) -> Result<String, CommandFailure> {
    let arguments = help::parse(["stemedb"].iter().chain(arguments)).unwrap();
    let mut out = Vec::new();
    let mut console = CommandConsole {
        out: &mut out,
        is_json: false,
        for_person: false,
        color: false,
        columns: 100,
        progress: false,
        now: Timestamp::from_ms(1000).unwrap(),
        database: None,
    };
    let node = NodeFunctions {
        serve: |_| Err(CommandFailure::Failed("served".to_owned())),
        init: |settings| Ok(format!("a node in {}", settings.data_dir.display())),
        undo_init: |settings| Ok(format!("the node in {}", settings.data_dir.display())),
        verify: |_| Ok(VerifyReport::default()),
        verify_backup: |_, _| Ok(VerifyReport::default()),
        restore: |_, _, _| Ok(RestoreReport::default()),
    };
    act(arguments, node, &mut console)?;
    Ok(String::from_utf8(out).unwrap())
}

#[test]
fn a_first_node_is_made_only_with_the_key_by_which_others_join() {
    let without = printed_by(&["init", "--data-dir", "data"]).unwrap_err();
    assert!(
        matches!(&without, CommandFailure::Usage(why) if why.contains("stemedb cluster keygen")),
        "{without}"
    );
    let made = printed_by(&[
        "init",
        "--data-dir",
        "data",
        "--cluster-key-file",
        "cluster.key",
    ])
    .unwrap();
    assert!(
        made.starts_with("a node in data is the first node of its cluster"),
        "{made}"
    );
    let undone = printed_by(&["init", "--undo", "--data-dir", "data"]).unwrap();
    assert!(undone.starts_with("the node in data is undone"), "{undone}");
}

#[test]
fn the_key_of_a_cluster_is_made_once_for_the_owner_alone() {
    use std::os::unix::fs::PermissionsExt as _;
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("cluster.key");
    let keygen = || printed_by(&["keygen", "--cluster", "--out", path.to_str().unwrap()]);
    assert!(keygen().unwrap().contains("cluster_key_file"));
    let key = ::node::cluster_key::ClusterKeyFile::read(&storage::disk::StdDisk, &path).unwrap();
    assert_ne!(key.keys().key.0, [0; 32]);
    assert_eq!(
        std::fs::metadata(&path).unwrap().permissions().mode() & 0o777,
        0o600
    );
    assert!(matches!(keygen(), Err(CommandFailure::Refused(_))));
    let kept = std::fs::read(&path).unwrap();
    assert!(
        printed_by(&[
            "keygen",
            "--cluster",
            "--keep",
            "--out",
            path.to_str().unwrap()
        ])
        .is_ok()
    );
    assert_eq!(std::fs::read(&path).unwrap(), kept);
}

#[test]
fn the_key_of_a_cluster_changes_in_steps_that_say_what_comes_next() {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("cluster.key");
    let file = path.to_str().unwrap();
    let missing = printed_by(&["keygen", "--cluster", "--rotate", file]);
    assert!(matches!(missing, Err(CommandFailure::Failed(why)) if why.contains("does not exist")));
    printed_by(&["keygen", "--cluster", "--out", file]).unwrap();
    let read =
        || ::node::cluster_key::ClusterKeyFile::read(&storage::disk::StdDisk, &path).unwrap();
    let before = read();
    for (word, holds_two) in [("added", true), ("used", true), ("dropped", false)] {
        let said = printed_by(&["keygen", "--cluster", "--rotate", file]).unwrap();
        assert!(said.contains(word) && said.contains("SIGHUP"), "{said}");
        assert_eq!(read().keys().also.is_some(), holds_two);
    }
    assert_ne!(read().keys(), before.keys());
    assert_eq!(
        read().set_key().fingerprint(),
        before.set_key().fingerprint()
    );
}

#[test]
fn cluster_keygen_needs_no_flag_for_the_key_of_a_cluster() {
    let folder = tempfile::tempdir().unwrap();
    let paths = ["cluster.key", "backup.key"].map(|name| folder.path().join(name));
    let [file, backup] = paths.each_ref().map(|path| path.to_str().unwrap());
    for (flags, part) in [
        (&["--out", file][..], "cluster_key_file"),
        (&["--out", file, "--keep"], "cluster_key_file"),
        (&["--rotate", file], "added"),
        (&["--backup", "--out", backup], "backup.key_file"),
    ] {
        let said = printed_by(&[&["cluster", "keygen"], flags].concat()).unwrap();
        assert!(said.contains(part), "{said}");
    }
}

#[test]
fn errors_name_the_cause_and_the_next_step() {
    let folder = tempfile::tempdir().unwrap();
    let keys = folder.path().to_str().unwrap();
    for (arguments, kind, part) in [
        (
            &["assert", "s", "p", "v", "--key-dir", keys][..],
            1,
            "make one with `stemedb identity add`",
        ),
        (
            &["query", "s", "--url", "http://127.0.0.1:1"],
            1,
            "Start one with `stemedb serve`",
        ),
        (
            &["query", "s", "--url", "127.0.0.1:1"],
            2,
            "must begin with http://",
        ),
        (
            &[
                "erase",
                &"0".repeat(64),
                "--admin-url",
                "http://127.0.0.1:1",
            ],
            2,
            "add --yes",
        ),
        (
            &["serve", "--index-engine", "rocks"],
            2,
            "expected sled or fjall",
        ),
        (&["serve", "--index-engine", "fjall"], 1, "served"),
        (
            &["serve", "--seeds", "db-1:18183"],
            2,
            "seeds (from the flag --seeds) needs cluster_key_file",
        ),
    ] {
        let failure = failure_of(arguments);
        let code = match failure {
            CommandFailure::Failed(_) | CommandFailure::Output(_) => 1,
            CommandFailure::Usage(_) => 2,
            CommandFailure::Refused(_) => 3,
            CommandFailure::Incomplete(_) => 4,
            CommandFailure::Restart(_) => 75,
        };
        assert_eq!(code, kind, "{failure}");
        assert!(failure.to_string().contains(part), "{failure}");
    }
}

//! A claim log that is kept apart from the rest of its node.

use crate::support::folder::NodeFolder;
use crate::support::{copy_folder, program};
use std::io::Read as _;
use std::path::Path;
use std::process::{Command, Stdio};

#[test]
fn the_commands_in_the_refusal_of_a_copied_log_export_its_claims() {
    let original = NodeFolder::start();
    original.write("people.csv", "name,town\nada,Leeds\n");
    original.run("import people.csv --subject p://{name}");
    let fresh = NodeFolder::start();
    let data = original.folder.path().join("data");
    original.node.kill();
    for part in ["wal", "db"] {
        copy_folder(
            &data.join(part),
            &fresh.folder.path().join("Ann's copy").join(part),
        );
    }
    let refusal =
        fresh.warns("serve|--data-dir|Ann's copy|--bind-addr|127.0.0.1:0|--admin-addr|127.0.0.1:0");
    let as_folder = fresh.warns("record|export|--url|./Ann's copy");
    assert!(as_folder.contains("rescued.ndjson"), "{as_folder}");

    let commands = refusal.split('`').find(|part| part.starts_with("mkdir"));
    let script = format!(r#"stemedb() {{ "$0" "$@"; }}; {}"#, commands.unwrap());
    let mut shell = Command::new("sh");
    shell.args(["-c", &script]).arg(program());
    let rescue = shell.current_dir(&fresh.folder).output().unwrap();
    assert!(rescue.status.success(), "{rescue:?}");
    fresh.run("import rescued.ndjson");
    assert!(fresh.prints("query p://ada town").contains("Leeds"));
}

#[test]
fn a_node_whose_key_is_beside_its_log_does_not_start_anew_while_that_disk_is_missing() {
    let here = tempfile::tempdir().unwrap();
    let serve = || {
        let mut command = Command::new(program());
        command.args(["serve", "--wal-dir", "disk/wal", "--db-dir", "db"]);
        command.args(["--bind-addr", "127.0.0.1:0", "--admin-addr", "127.0.0.1:0"]);
        command.current_dir(&here).stderr(Stdio::piped());
        command.stdout(Stdio::piped()).spawn().unwrap()
    };
    let mut first = serve();
    let banner = first.stdout.as_mut().unwrap().read(&mut [0]).unwrap();
    first.kill().unwrap();
    first.wait().unwrap();
    assert!(banner == 1 && here.path().join("data/node.key").exists());
    // With an absolute link, a copy of the working directory would use the original's folder.
    let link = std::fs::read_link(here.path().join("data")).unwrap();
    assert_eq!(link, Path::new("disk/wal.node"));

    std::fs::rename(here.path().join("disk"), here.path().join("unmounted")).unwrap();
    let mut second = serve();
    let banner = second.stdout.as_mut().unwrap().read(&mut [0]).unwrap();
    second.kill().unwrap();
    let said = String::from_utf8(second.wait_with_output().unwrap().stderr).unwrap();
    assert!(banner == 0 && said.contains("Mount its disk"), "{said}");
}

#[test]
fn a_node_with_only_a_log_and_an_index_folder_is_found_from_any_working_directory() {
    let folder = tempfile::tempdir().unwrap();
    let [here, elsewhere] = [(); 2].map(|()| tempfile::tempdir().unwrap());
    let key = folder.path().join("cluster.key");
    let run = |directory: &Path, line: &str| {
        let mut command = Command::new(program());
        command.args(line.split(' ')).current_dir(directory);
        command.env("STEMEDB_WAL_DIR", folder.path().join("wal"));
        command.env("STEMEDB_DB_DIR", folder.path().join("db"));
        let output = command.env("STEMEDB_CLUSTER_KEY_FILE", &key).output();
        let output = output.unwrap();
        assert!(output.status.success(), "{line}: {output:?}");
    };
    run(folder.path(), "cluster keygen");
    run(here.path(), "node init");
    run(elsewhere.path(), "record verify");
    assert!(folder.path().join("wal.node/node.key").exists());
    assert_eq!(std::fs::read_dir(here.path()).unwrap().count(), 0);
}

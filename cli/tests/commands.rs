//! Commands as operators run them: one command reads another's output, and signals end them
//! wherever they run.

use crate::support::cluster::until;
use crate::support::{NodeServer, claim, client, get, key, signal};
use api_types::json::envelope_json;
use commands::demo::DemoGround;
use std::fs::{self, File};
use std::process::{Child, Command, Output, Stdio};
use stemedb_client::NodeClient;

fn stemedb(arguments: &[&str]) -> Command {
    let mut command = Command::new(env!("CARGO_BIN_EXE_stemedb"));
    command.args(arguments).stdin(Stdio::null());
    command
}

fn done(command: &mut Command) -> Output {
    let output = command.output().unwrap();
    assert!(
        output.status.success(),
        "{command:?}: {}",
        String::from_utf8_lossy(&output.stderr)
    );
    output
}

#[test]
fn an_export_is_imported_whole() {
    let folder = tempfile::tempdir().unwrap();
    let path = |name: &str| folder.path().join(name).to_str().unwrap().to_owned();
    let from = NodeServer::start(path("from").as_ref(), &[]);
    let to = NodeServer::start(path("to").as_ref(), &[]);
    // A source of maximum size: each quotation mark is escaped to two bytes, both when signed and
    // when exported.
    fs::write(path("content"), "\"".repeat(500_000) + &"x".repeat(250_000)).unwrap();
    let keys = ["--key-dir", &path("keys")];
    done(stemedb(&["keygen"]).args(keys));
    let source = [
        "source",
        "a long one",
        "--url",
        "https://example.com/it",
        "--content",
        &path("content"),
    ];
    done(stemedb(&source).args(keys).env("STEMEDB_URL", &from.url));
    done(&mut stemedb(&[
        "export",
        "--out",
        &path("all"),
        "--url",
        &from.url,
    ]));
    let exported = fs::read_to_string(path("all")).unwrap();
    assert!(
        exported.contains("https://example.com/it"),
        "the URL is the source's, and not the node's"
    );
    done(stemedb(&["import", &path("all"), "--node", &to.url]).args(keys));
    let again = done(&mut stemedb(&["export", "--node", &to.url]));
    assert!(
        exported == String::from_utf8(again.stdout).unwrap(),
        "something is missing or changed"
    );
    let fed = done(&mut stemedb(&["feed", "--json", "--url", &from.url]));
    fs::write(path("fed"), fed.stdout).unwrap();
    let imported = done(stemedb(&["import", &path("fed"), "--json", "--url", &to.url]).args(keys));
    assert_eq!(
        String::from_utf8(imported.stdout).unwrap(),
        "{\"created\":0,\"existing\":1,\"overruled\":0,\"refused\":0,\
         \"replaced\":0,\"without_value\":0}\n"
    );
    from.terminate();
    to.terminate();
}

#[test]
fn a_subject_is_asked_for_in_the_form_that_was_typed_and_composed() {
    let folder = tempfile::tempdir().unwrap();
    let server = NodeServer::start(&folder.path().join("node"), &[]);
    let node = NodeClient::new(&server.url).unwrap();
    let decomposed = "city://Tome\u{301}";
    let composed = "city://Tom\u{e9}";
    for (signer, subject) in [(1, decomposed), (2, composed)] {
        let line = envelope_json(claim(&key(signer), subject, "is", "there", 1).envelope());
        node.post("/v1/assert", &[], "application/json", &line)
            .unwrap()
            .taken()
            .unwrap();
    }
    for (subject, claims) in [(decomposed, 2), (composed, 1)] {
        for more in [None, Some(("predicate", "is".to_owned()))] {
            let asked = [("subject", subject.to_owned()), ("lens", "none".to_owned())]
                .into_iter()
                .chain(more);
            let page = node
                .get("/v1/query", &asked.collect::<Vec<_>>())
                .unwrap()
                .taken()
                .unwrap();
            let answers = page["result"]["answers"].as_array().unwrap();
            assert_eq!(answers.len(), 1, "{page}");
            assert_eq!(
                answers[0]["candidates"].as_array().unwrap().len(),
                claims,
                "{page}"
            );
        }
    }
    server.terminate();
}

#[test]
fn a_node_runs_though_its_output_cannot_be_written() {
    let folder = tempfile::tempdir().unwrap();
    let ground = DemoGround::prepare(Some(&folder.path().join("ground")), None, 1).unwrap();
    let place = &ground.places()[0];
    let full = || File::options().write(true).open("/dev/full").unwrap();
    let mut node = stemedb(&["serve"])
        .envs(ground.variables(place))
        .stdout(full())
        .stderr(full())
        .spawn()
        .unwrap();
    until("it is ready", || {
        assert_eq!(node.try_wait().unwrap(), None, "it ended");
        let answer = client().get(format!("{}/v1/ready", place.url())).send();
        answer
            .is_ok_and(|answer| answer.status().is_success())
            .then_some(())
            .ok_or("not yet")
    });
    signal(node.id(), "TERM");
    assert!(node.wait().unwrap().success());
}

/// Spawns `command` as PID 1 of a namespace, as in a container, where it receives only signals that
/// it handles. Without namespaces, returns `None` to skip the test, or panics if `CI` is set.
fn as_first(command: &Command) -> Option<Child> {
    const FIRST: [&str; 5] = [
        "--user",
        "--map-root-user",
        "--pid",
        "--fork",
        "--kill-child",
    ];
    let unshare = || {
        let mut unshare = Command::new("unshare");
        unshare.args(FIRST);
        unshare
    };
    if !unshare()
        .arg("true")
        .status()
        .is_ok_and(|status| status.success())
    {
        assert!(std::env::var_os("CI").is_none(), "there are no namespaces");
        eprintln!("left out: there are no namespaces");
        return None;
    }
    let mut first = unshare();
    first
        .arg(command.get_program())
        .args(command.get_args())
        .stdin(Stdio::piped())
        .stdout(Stdio::null());
    Some(first.spawn().unwrap())
}

/// Waits until the child of `unshare` has installed its signal handlers, and returns its pid.
fn inner(unshare: &Child) -> u32 {
    let mut inner = None;
    until("it listens", || {
        let pid = unshare.id();
        let children =
            fs::read_to_string(format!("/proc/{pid}/task/{pid}/children")).unwrap_or_default();
        let child = children
            .trim()
            .parse()
            .map_err(|_none| "there is no process yet".to_owned())?;
        let status = fs::read_to_string(format!("/proc/{child}/status")).unwrap_or_default();
        let caught = status
            .lines()
            .find_map(|line| line.strip_prefix("SigCgt:"))
            .unwrap_or_default()
            .trim();
        let caught = u64::from_str_radix(caught, 16).unwrap_or_default();
        inner = Some(child);
        // SIGINT is 2 and SIGTERM 15.
        if caught & (1 << 1) > 0 && caught & (1 << 14) > 0 {
            Ok(())
        } else {
            Err(status)
        }
    });
    inner.unwrap()
}

#[test]
fn signals_end_the_first_process_of_a_container() {
    let folder = tempfile::tempdir().unwrap();
    let server = NodeServer::start(&folder.path().join("node"), &[]);
    // With a FIFO as its settings file, a node blocks for ever during startup.
    let settings = folder.path().join("settings");
    done(Command::new("mkfifo").arg(&settings));
    let keys = folder.path().join("keys");
    let [settings, keys] = [&settings, &keys].map(|path| path.to_str().unwrap());
    for (arguments, signal_name, code) in [
        (&["feed", "--follow", "--url", &server.url][..], "INT", 130),
        (
            &["import", "-", "--key-dir", keys, "--url", &server.url],
            "TERM",
            143,
        ),
        (&["serve", "--config", settings], "TERM", 143),
    ] {
        let Some(mut unshare) = as_first(&stemedb(arguments)) else {
            return;
        };
        let _input = unshare.stdin.take(); // keep stdin open and empty
        signal(inner(&unshare), signal_name);
        let ended = unshare.wait().unwrap().code();
        // An import that has already started exits with 1 to report that it is incomplete.
        assert!(
            ended == Some(code) || (ended == Some(1) && arguments[0] == "import"),
            "{arguments:?}: {ended:?}"
        );
    }
    assert_eq!(get(&client(), &format!("{}/v1/ready", server.url)).0, 200);
    server.terminate();
}

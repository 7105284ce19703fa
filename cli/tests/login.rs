//! OIDC login against the Python package `oidc-provider-mock`. `ISSUER_PYTHON` must name an
//! interpreter that has it installed.

use crate::support::cluster::{ProcessCluster, until};
use crate::support::{program, without_load_notices};
use serde_json::Value;
use std::io::{BufRead as _, BufReader};
use std::net::TcpListener;
use std::process::{Child, Command, Stdio};

const NODES: usize = 3;
const ANN: &str =
    r#"{"sub": "7", "email": "ann@example.com", "email_verified": true, "groups": ["dba"]}"#;
const BOB: &str =
    r#"{"sub": "8", "email": "bob@example.com", "email_verified": true, "groups": ["sales"]}"#;

/// A mock OIDC issuer with two users.
struct TokenIssuer {
    process: Child,
    url: String,
}

impl TokenIssuer {
    /// Starts the issuer. If `ISSUER_PYTHON` is unset, returns `None` to skip the test, or panics
    /// in CI.
    fn start() -> Option<Self> {
        let Some(python) = std::env::var_os("ISSUER_PYTHON") else {
            assert!(std::env::var_os("CI").is_none(), "ISSUER_PYTHON is not set");
            return None;
        };
        let free = TcpListener::bind(("127.0.0.1", 0)).unwrap();
        let port = free.local_addr().unwrap().port();
        drop(free);
        let process = Command::new(python)
            .args(["-m", "oidc_provider_mock", "--port", &port.to_string()])
            .args(["--user-claims", ANN, "--user-claims", BOB])
            .stdout(Stdio::null())
            .stderr(Stdio::null())
            .spawn()
            .unwrap();
        let url = format!("http://127.0.0.1:{port}");
        until("the issuer answers", || {
            crate::support::client().get(&url).send().map(drop)
        });
        Some(Self { process, url })
    }
}

impl Drop for TokenIssuer {
    fn drop(&mut self) {
        self.process.kill().ok();
        self.process.wait().ok();
    }
}

/// Acts as the browser: logs in as `person` at `address`, and follows the redirect.
fn log_in(address: &str, person: &str) {
    let browser = crate::support::client();
    let sent_back = browser
        .post(address)
        .header("content-type", "application/x-www-form-urlencoded")
        .body(format!("sub={person}"))
        .send()
        .unwrap();
    let back = sent_back.headers()["location"].to_str().unwrap().to_owned();
    let page = browser.get(&back).send().unwrap();
    let text = page.text().unwrap();
    assert!(text.contains("close this page"), "{text}");
}

/// A person at a terminal with a folder of keys.
struct Person<'a> {
    cluster: &'a ProcessCluster,
    keys: String,
}

impl Person<'_> {
    fn command(&self, node: usize, arguments: &[&str]) -> Command {
        let mut command = Command::new(program());
        command
            .args(arguments)
            .env("STEMEDB_KEY_DIR", &self.keys)
            .env("STEMEDB_URL", self.cluster.clients[node].url())
            .env("STEMEDB_ADMIN_URL", self.cluster.admins[node].url());
        command
    }

    /// Runs `stemedb key login` as `person`, and returns its output or its error message.
    fn login(&self, person: &str) -> Result<String, String> {
        let mut command = self.command(0, &["login", "--no-browser"]);
        let mut login = command
            .stdout(Stdio::piped())
            .stderr(Stdio::piped())
            .spawn()
            .unwrap();
        let mut lines = BufReader::new(login.stdout.take().unwrap()).lines();
        let mut read = || lines.next().transpose().unwrap().unwrap_or_default();
        read();
        let address = read();
        let is_asked = !address.is_empty();
        if is_asked {
            log_in(&address, person);
        }
        let said = read();
        let ended = login.wait_with_output().map(without_load_notices).unwrap();
        if ended.status.success() {
            Ok(said)
        } else {
            Err(String::from_utf8(ended.stderr).unwrap())
        }
    }

    fn does(&self, node: usize, arguments: &[&str]) -> bool {
        let done = self.command(node, arguments).output().unwrap();
        done.status.success()
    }
}

#[test]
fn a_login_has_its_grants_on_every_node_until_the_logout() {
    let Some(issuer) = TokenIssuer::start() else {
        eprintln!("left out: ISSUER_PYTHON is not set");
        return;
    };
    let cluster = ProcessCluster::start_with(
        NODES,
        &[
            ("STEMEDB_LOGIN_ISSUER", &issuer.url),
            ("STEMEDB_LOGIN_CLIENT_SECRET", "none"),
            ("STEMEDB_LOGIN_GRANTS", "groups=dba: operate, read *"),
        ],
    );
    let folder = cluster.folder().join("ann");
    let ann = Person {
        cluster: &cluster,
        keys: folder.to_str().unwrap().to_owned(),
    };
    let open = ann.login("7").unwrap_err();
    assert!(open.contains("the cluster is open"), "{open}");

    let data_dir = cluster.data_dir(0);
    let made = ann
        .command(0, &["key", "create", "operators", "--root"])
        .env("STEMEDB_DATA_DIR", &data_dir)
        .output()
        .unwrap();
    assert!(made.status.success(), "{made:?}");
    assert!(!ann.does(0, &["query", "x", "y"]));
    assert_eq!(
        ann.login("7"),
        Ok("ann@example.com: logged in for 12 h".to_owned())
    );
    until("she is known everywhere", || {
        let knows = |node| ann.does(node, &["query", "x", "y"]) && ann.does(node, &["status"]);
        if (0..NODES).all(knows) {
            Ok(())
        } else {
            Err("not yet")
        }
    });
    // The operator role cannot manage keys, and writing needs its own grant.
    assert!(!ann.does(0, &["key", "list"]) && !ann.does(0, &["assert", "x", "y", "z"]));

    let nothing = ann.login("8").unwrap_err();
    assert!(
        nothing.contains("`login.grants` has no entry for login:bob@example.com"),
        "{nothing}"
    );
    let root = ann
        .command(0, &["key", "list", "--json"])
        .env("STEMEDB_DATA_DIR", &data_dir)
        .env("STEMEDB_KEY_DIR", cluster.folder())
        .output()
        .unwrap();
    let keys: Value = serde_json::from_slice(&root.stdout).unwrap();
    let names = keys["keys"]
        .as_array()
        .unwrap()
        .iter()
        .map(|key| key["name"].as_str().unwrap());
    let mut names: Vec<_> = names.collect();
    names.sort_unstable();
    assert_eq!(names, ["login:ann@example.com", "operators"]);

    // Log in repeatedly, as from many machines. The oldest logins end to make room for new ones.
    for _ in 0..8 {
        ann.login("7").unwrap();
    }
    let listed = ann
        .command(0, &["key", "list"])
        .env("STEMEDB_DATA_DIR", &data_dir)
        .env("STEMEDB_KEY_DIR", cluster.folder())
        .output()
        .unwrap();
    let listed = String::from_utf8(listed.stdout).unwrap();
    assert_eq!(
        listed.matches("login:ann@example.com").count(),
        8,
        "{listed}"
    );

    assert!(ann.does(0, &["logout"]));
    assert!(!ann.does(0, &["query", "x", "y"]) && !ann.does(0, &["logout"]));
    cluster.stop();
}

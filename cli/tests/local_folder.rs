//! Commands that are given a database folder instead of a node's URL.

use crate::support::cluster::{ProcessCluster, until};
use crate::support::{NodeServer, client, get, program, signal, without_load_notices};
use host::clock::{NodeClock, SystemClock};
use node::address_file::PublishedNode;
use node::serve::Daemon;
use node::settings::Settings;
use node_world::World;
use serde_json::{Value, json};
use std::fs::{self, File};
use std::io::{BufRead as _, BufReader, ErrorKind, Write as _};
use std::net::TcpListener;
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};
use std::process::{Child, ChildStdout, Command, Stdio};
use std::sync::Arc;
use std::time::Duration;

/// A home folder, in which commands use the database `./db`.
struct UserHome(tempfile::TempDir);

/// A child process that communicates in JSON lines, and is killed on drop.
struct FolderUser(Child, BufReader<ChildStdout>);

impl UserHome {
    fn new() -> Self {
        Self(tempfile::tempdir().unwrap())
    }

    fn path(&self, name: &str) -> PathBuf {
        self.0.path().join(name)
    }

    fn command(&self, line: &str) -> Command {
        self.command_of(&program(), line)
    }

    fn command_of(&self, program: &Path, line: &str) -> Command {
        let mut command = Command::new(program);
        command.args(line.split(' ')).current_dir(&self.0);
        command.env_clear().env("HOME", self.0.path());
        command
            .env("STEMEDB_URL", "./db")
            .env("TMPDIR", self.0.path());
        command
    }

    #[track_caller]
    fn run(&self, line: &str) -> String {
        let output = self.command(line).output().unwrap();
        assert!(output.status.success(), "{line}: {output:?}");
        String::from_utf8(output.stdout).unwrap()
    }

    #[track_caller]
    fn refusal(&self, line: &str) -> String {
        let output = self
            .command(line)
            .output()
            .map(without_load_notices)
            .unwrap();
        assert!(!output.status.success(), "{line}: {output:?}");
        String::from_utf8(output.stderr).unwrap()
    }

    fn agent(&self, name: &str) -> FolderUser {
        FolderUser::start(self.command(&format!("mcp --name {name}")))
    }

    fn node(&self) -> Option<PublishedNode> {
        PublishedNode::find(&self.path("db")).unwrap()
    }

    fn kill_node(&self) {
        if let Some(node) = self.node() {
            signal(node.urls.pid, "KILL");
            node.wait().unwrap();
        }
    }

    fn wait_for_the_end(&self) {
        let lock = File::open(self.path("db/local-node/node.lock")).unwrap();
        until("the node ends", || lock.try_lock());
    }
}

impl Drop for UserHome {
    fn drop(&mut self) {
        self.kill_node();
    }
}

impl FolderUser {
    fn start(mut command: Command) -> Self {
        command.stdin(Stdio::piped()).stdout(Stdio::piped());
        let mut child = command.spawn().unwrap();
        let output = BufReader::new(child.stdout.take().unwrap());
        Self(child, output)
    }

    fn read(&mut self) -> Value {
        let mut line = String::new();
        self.1.read_line(&mut line).unwrap();
        line.parse().unwrap()
    }

    fn send(&mut self, mut message: Value) {
        message["jsonrpc"] = json!("2.0");
        writeln!(self.0.stdin.as_ref().unwrap(), "{message}").unwrap();
    }

    fn initialized(mut self) -> Self {
        let client = json!({"name": "test", "version": "1"});
        let params =
            json!({"protocolVersion": "2025-06-18", "capabilities": {}, "clientInfo": client});
        self.send(json!({"id": "start", "method": "initialize", "params": params}));
        self.read();
        self.send(json!({"method": "notifications/initialized"}));
        self
    }

    fn begin_to_remember(&mut self, subject: &str) {
        let arguments = json!({"subject": subject, "property": "is", "value": "kept"});
        let params = json!({"name": "remember", "arguments": arguments});
        self.send(json!({"id": subject, "method": "tools/call", "params": params}));
    }

    fn remember(&mut self, subject: &str) {
        self.begin_to_remember(subject);
        let answer = self.read();
        assert_eq!(answer["result"]["isError"], false, "{answer}");
    }
}

impl Drop for FolderUser {
    fn drop(&mut self) {
        self.0.kill().ok();
        self.0.wait().ok();
    }
}

#[test]
fn two_agents_open_a_new_folder_at_once_and_one_is_killed_without_loss() {
    let home = UserHome::new();
    let agents = [home.agent("ann"), home.agent("bob")];
    let [mut ann, mut bob] = agents.map(FolderUser::initialized);
    for number in 0..5 {
        ann.remember(&format!("a://ann/{number}"));
        bob.remember(&format!("a://bob/{number}"));
    }
    let node = home.node().unwrap();
    ann.begin_to_remember("b://unanswered");
    drop(ann);
    bob.remember("a://bob/last");
    assert!(node.is_running());
    drop(bob);
    home.wait_for_the_end();
    assert_eq!(home.run("show table").matches("a://").count(), 11);
    let log = fs::read_to_string(home.path("db/local-node/node.log")).unwrap();
    assert!(log.contains("after a clean stop"), "{log}");
    let curators = home.run("agent curator list");
    assert!(!curators.contains("ann") && !curators.contains("bob"));
}

#[test]
fn a_killed_node_comes_back_and_nothing_goes_to_its_old_port() {
    let home = UserHome::new();
    let mut ann = home.agent("ann").initialized();
    ann.remember("a://before");
    let address = home.node().unwrap().urls.url.replace("http://", "");
    home.kill_node();
    let mut successor = None;
    until("the port is free", || {
        TcpListener::bind(&address).map(|listener| successor = Some(listener))
    });
    ann.remember("a://after");
    assert_eq!(home.run("show table").matches("a://").count(), 2);
    let successor = successor.unwrap();
    successor.set_nonblocking(true).unwrap();
    assert_eq!(
        successor.accept().unwrap_err().kind(),
        ErrorKind::WouldBlock
    );
}

#[test]
fn a_folder_is_private_and_takes_nothing_from_the_environment() {
    let home = UserHome::new();
    fs::create_dir(home.path("db")).unwrap();
    let mut command = home.command("node open db --json");
    command.env("STEMEDB_WAL_DIR", home.path("elsewhere"));
    command.env("STEMEDB_ACCESS_KEY_FILE", home.path("missing.key"));
    let mut user = FolderUser::start(command);
    let opened = user.read();
    for (listener, path) in [("url", "/v1/table"), ("admin_url", "/v1/admin/status")] {
        let url = format!("{}{path}", opened[listener].as_str().unwrap());
        assert_eq!(get(&client(), &url).0, 401);
        let key = opened["access_key"].as_str().unwrap();
        assert_eq!(
            client().get(url).bearer_auth(key).send().unwrap().status(),
            200
        );
    }
    let mode = fs::metadata(home.path("db")).unwrap().permissions().mode();
    assert_eq!(mode & 0o777, 0o700);
    assert_eq!(fs::read(home.path("db/.gitignore")).unwrap(), b"*\n");
    assert_eq!(fs::read_dir(&home.0).unwrap().count(), 1);
    drop(user.0.stdin.take());
    assert!(user.0.wait().unwrap().success());
}

#[test]
fn its_user_imports_decides_and_undoes_with_no_further_step() {
    let home = UserHome::new();
    fs::write(home.path("t.csv"), "name,owner\nbilling,ann\nmail,bob\n").unwrap();
    home.run("import t.csv --subject s://{name} --yes");
    home.run("decide s://billing owner cat --reason known");
    home.kill_node();
    let history = home.run("import --history --json --url ~/db");
    assert!(!history.contains("127.0.0.1"), "{history}");
    let history: Value = history.parse().unwrap();
    home.run(&format!(
        "import --undo {}",
        history["imports"][0]["import"].as_str().unwrap()
    ));
    let table = home.run(&format!(
        "show table --url file://{}",
        home.path("db").display()
    ));
    assert!(table.contains("cat") && !table.contains("bob"), "{table}");
    let authorities = || {
        home.run("agent curator list --json")
            .parse::<Value>()
            .unwrap()
    };
    assert_eq!(authorities()["tiers_open"], true);
    home.run("agent curator remove me");
    home.run("cluster config set --tiers-open false");
    assert_eq!(authorities()["curators"], json!([]));
    assert_eq!(authorities()["tiers_open"], false);
}

#[test]
fn nothing_is_created_without_need_or_among_other_files() {
    let home = UserHome::new();
    fs::write(home.path("notes.txt"), "").unwrap();
    home.run("node config");
    for command in ["status", "identity add", "mcp"] {
        assert!(
            home.refusal(&format!("{command} --url ."))
                .contains("no database")
        );
    }
    let refusal = home.refusal("status --url db");
    assert!(refusal.contains("http://") && refusal.contains("./"));
    for command in [
        "query a://1 is",
        "show table",
        "status",
        "key list",
        "learn",
    ] {
        assert!(
            home.refusal(command).contains("there is no folder"),
            "{command}"
        );
    }
    assert_eq!(fs::read_dir(&home.0).unwrap().count(), 1);
    home.run("identity add");
    assert!(home.node().is_none());
    fs::write(home.path("db/local-node/settings.toml"), "zone = '?'").unwrap();
    assert!(home.refusal("status").contains("zone"));
}

#[test]
fn a_read_only_folder_is_read_from_a_copy_that_takes_no_writes() {
    let home = UserHome::new();
    home.run("assert a://1 is kept");
    let mut ann = home.agent("ann").initialized();
    ann.remember("a://2");
    home.kill_node();
    let chmod = |mode| fs::set_permissions(home.path("db"), fs::Permissions::from_mode(mode));
    chmod(0o500).unwrap();
    assert_eq!(home.run("show table").matches("a://").count(), 2);
    for command in ["assert a://3 is lost", "agent curator remove me"] {
        assert!(home.refusal(command).contains("the folder is read-only"));
    }
    ann.begin_to_remember("a://3");
    assert_eq!(ann.read()["result"]["isError"], true);
    assert!(home.node().is_none());

    chmod(0o700).unwrap();
    until("the copies are deleted", || {
        let entries = fs::read_dir(&home.0).unwrap().count();
        (entries == 1).then_some(()).ok_or(entries)
    });
    ann.remember("a://4");
    assert_eq!(home.run("show table").matches("a://").count(), 3);
}

#[test]
#[ignore = "a slow variant"]
fn on_a_full_or_read_only_disk_a_folder_is_read_and_a_write_names_the_cause() {
    const SCRIPT: &str = r#"
        mkdir disk && mount -t tmpfs -o size=400m none disk && cd disk || exit
        "$0" assert a://1 is kept >/dev/null
        flock db/local-node/node.lock sh -c "$1" 2>/dev/null
        "$0" show table 2>/dev/null
        "$0" assert a://2 is lost
    "#;
    for (fault, cause) in [
        ("cat /dev/zero >filler", "disk has no space left"),
        ("mount --bind -o ro db db", "the folder is read-only"),
    ] {
        let home = UserHome::new();
        let mut shell = home.command_of(Path::new("unshare"), "--map-root-user --mount sh -c");
        let output = shell
            .arg(SCRIPT)
            .arg(program())
            .arg(fault)
            .output()
            .unwrap();
        assert!(
            String::from_utf8_lossy(&output.stdout).contains("kept"),
            "{output:?}"
        );
        assert!(
            String::from_utf8_lossy(&output.stderr).contains(cause),
            "{output:?}"
        );
    }
}

#[test]
fn an_agent_restarts_its_node_after_its_program_was_replaced_or_removed() {
    let home = UserHome::new();
    let bin = tempfile::tempdir_in(program().parent().unwrap()).unwrap();
    let installed = bin.path().join("stemedb");
    fs::hard_link(program(), &installed).unwrap();
    let mut ann = FolderUser::start(home.command_of(&installed, "mcp --name ann")).initialized();
    fs::remove_file(&installed).unwrap();
    home.kill_node();
    ann.remember("a://removed");
    fs::hard_link(program(), &installed).unwrap();
    home.kill_node();
    ann.remember("a://replaced");
    let running = fs::read_link(format!("/proc/{}/exe", home.node().unwrap().urls.pid));
    assert_eq!(running.unwrap(), installed.canonicalize().unwrap());
}

#[test]
#[ignore = "a slow variant"]
fn a_command_names_the_process_of_a_stopped_node_and_gives_up() {
    let home = UserHome::new();
    let mut user = FolderUser::start(home.command("node open db --json"));
    user.read();
    let pid = home.node().unwrap().urls.pid;
    signal(pid, "STOP");
    let output = home.command("show table").output().unwrap();
    assert!(!output.status.success(), "{output:?}");
    let refusal = String::from_utf8(output.stderr).unwrap();
    assert!(refusal.starts_with("Waiting for"), "{refusal}");
    assert!(refusal.contains(&format!("kill -CONT {pid}")), "{refusal}");
}

/// The machine's clock, an hour ahead.
#[derive(Debug)]
struct ClockAhead(SystemClock);

impl NodeClock for ClockAhead {
    fn wall_ms(&self) -> u64 {
        self.0.wall_ms() + 3_600_000
    }

    fn monotonic(&self) -> Duration {
        self.0.monotonic()
    }
}

#[test]
fn after_the_clock_is_set_back_a_command_does_not_wait_and_its_advice_works() {
    let home = UserHome::new();
    let settings = Settings {
        data_dir: home.path("db"),
        bind_addr: ([127, 0, 0, 1], 0).into(),
        admin_addr: ([127, 0, 0, 1], 0).into(),
        log_segment_bytes_max: 4 << 20,
        ..Settings::default()
    };
    let world = World {
        clock: Arc::new(ClockAhead(SystemClock::start())),
        ..World::machine()
    };
    let ahead = Daemon::start_in(&settings, world).unwrap();
    let url = ahead.client_addr();
    let admin_url = ahead.admin_addr();
    for command in ["identity add", "assert a://1 is kept"] {
        home.run(&format!(
            "{command} --url http://{url} --admin-url http://{admin_url}"
        ));
    }
    assert_eq!(ahead.stop(), None);

    let refusal = home.refusal("assert a://2 is kept");
    assert!(
        !refusal.contains("waited") && !refusal.contains("--accept"),
        "{refusal}"
    );
    assert!(refusal.contains("db/local-node/settings.toml"), "{refusal}");
    let advice = refusal.split('`').nth(1).unwrap();
    fs::write(home.path("db/local-node/settings.toml"), advice).unwrap();
    home.kill_node();
    home.run("assert a://2 is kept");
    assert_eq!(home.run("show table").matches("a://").count(), 2);
}

#[test]
fn a_folder_that_was_served_without_keys_is_shared_and_stays_open() {
    let home = UserHome::new();
    let served = NodeServer::start(&home.path("db"), &[]);
    home.run("assert a://1 is kept");
    assert_eq!(home.node().unwrap().urls.pid, served.pid());
    served.terminate();
    home.run("assert a://2 is kept");
    let served = NodeServer::start(&home.path("db"), &[]);
    assert_eq!(home.run("show table").matches("a://").count(), 2);
    assert_eq!(get(&client(), &format!("{}/v1/table", served.url)).0, 200);
}

#[test]
fn a_folder_is_served_later_and_grows_into_a_cluster() {
    let home = UserHome::new();
    home.run("assert a://1 is kept");
    let mut cluster = ProcessCluster::prepare(3);
    (0..3).for_each(|node| cluster.unset(node, "STEMEDB_BOOTSTRAP_EXPECT"));
    cluster.unset(0, "STEMEDB_SEEDS");
    cluster.set(0, "STEMEDB_DATA_DIR", home.path("db").to_str().unwrap());
    cluster.run(0);
    until("it is served", || cluster.ready(0));
    assert!(
        cluster
            .refused(0, &["show", "table"])
            .contains("--access-key")
    );
    for node in [1, 2] {
        cluster.run(node);
        let mut name = None;
        until("it waits to join", || {
            let list: Value = home.run("node list --json").parse().unwrap();
            name = list["candidates"][0]["node_id"].as_str().map(str::to_owned);
            name.as_ref().map(drop).ok_or(list)
        });
        home.run(&format!("node join {}", name.unwrap()));
        until("it is ready", || cluster.ready(node));
    }
    assert!(home.run("assert a://2 is kept").contains("2 copies"));
    let url = &cluster.urls()[2];
    let line = format!("query a://1 is --url {url} --access-key db/local-node/root.key");
    assert!(home.run(&line).contains("kept"));
    cluster.stop();
    assert!(home.refusal("status").contains("cluster of several nodes"));
    // Occupy the address, so that a node which overlooks the missing cluster key exits instead of
    // hanging the test.
    let taken = TcpListener::bind("127.0.0.1:0").unwrap();
    let address = taken.local_addr().unwrap();
    let refusal = home.refusal(&format!("serve --data-dir db --bind-addr {address}"));
    assert!(refusal.contains("name the file with its key"), "{refusal}");
}

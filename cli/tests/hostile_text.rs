//! Injection tests: hostile text in any field must be harmless in every output format.

use crate::support::cluster::until;
use crate::support::{NodeServer, TestRng, number, program};
use serde_json::{Value, json};
use std::io::{BufRead as _, BufReader, Write as _};
use std::process::{Command, Output, Stdio};

/// Prefixes that make a spreadsheet treat a cell as a formula.
const STARTS: [&str; 6] = ["=", "+", "-", "@", " =", "＝"];
/// Markup and special characters that every field accepts.
const MARKUP: [&str; 12] = [
    "<script>",
    "<img src=x onerror=x>",
    "![x](http://x.example/)",
    "`x`",
    "|",
    "\\",
    "\"",
    ",",
    "\u{202e}",
    "\u{2067}",
    "\u{200f}",
    "\u{2028}",
];
/// Control sequences that all fields except names accept. No output line may begin with `FORGED`.
const CONTROLS: [&str; 7] = [
    "\nFORGED",
    "\rx",
    "\u{1b}[2J",
    "\u{1b}[8m",
    "\u{1b}]0;x\u{7}",
    "\u{9b}2J",
    "\u{7f}",
];

/// Generates texts that contain every hostile fragment, in a seeded random order.
struct HostileTexts(TestRng);

impl HostileTexts {
    fn name(&mut self, marker: &str) -> String {
        self.of(marker, MARKUP.to_vec())
    }

    fn text(&mut self, marker: &str) -> String {
        self.of(marker, [&MARKUP[..], &CONTROLS[..]].concat())
    }

    fn of(&mut self, marker: &str, mut pieces: Vec<&str>) -> String {
        let mut text = format!("{}{marker} ", STARTS[self.0.below(STARTS.len())]);
        while !pieces.is_empty() {
            text += pieces.swap_remove(self.0.below(pieces.len()));
        }
        text + "."
    }
}

struct NodeUser {
    node: NodeServer,
    folder: tempfile::TempDir,
    seed: u64,
}

impl NodeUser {
    /// Builds a command from `words`, split at spaces, followed by `texts` verbatim.
    fn command(&self, words: &str, texts: &[&str]) -> Command {
        let mut command = Command::new(program());
        command
            .args(words.split(' '))
            .args(texts)
            .current_dir(self.folder.path())
            .env("STEMEDB_URL", &self.node.url)
            .env("STEMEDB_ADMIN_URL", &self.node.admin_url)
            .env("STEMEDB_KEY_DIR", self.folder.path().join("keys"));
        command
    }

    /// Runs a command that must succeed and print no terminal control characters. Returns its
    /// stdout.
    #[track_caller]
    fn run(&self, words: &str, texts: &[&str]) -> String {
        let output = self.command(words, texts).output().unwrap();
        assert!(output.status.success(), "{words}: {output:?}");
        let Output { stdout, stderr, .. } = output;
        self.must_be_inert(words, &String::from_utf8(stderr).unwrap());
        let printed = String::from_utf8(stdout).unwrap();
        self.must_be_inert(words, &printed);
        printed
    }

    /// Runs a command that creates a record or a key, and returns the record or agent id.
    #[track_caller]
    fn sign(&self, words: &str, texts: &[&str]) -> String {
        let receipt: Value = serde_json::from_str(&self.run(&format!("--json {words}"), texts))
            .unwrap_or_else(|error| panic!("{words}: {error}"));
        let id = receipt.get("id").or(receipt.get("agent_id"));
        id.and_then(Value::as_str).unwrap_or_default().to_owned()
    }

    #[track_caller]
    fn must_be_inert(&self, what: &str, printed: &str) {
        let acts = |c: char| {
            (c.is_control() && c != '\n') || "\u{202e}\u{2067}\u{200f}\u{2028}".contains(c)
        };
        // A quoted cell of CSV may have several lines.
        let is_forged = !what.contains("--csv") && printed.contains("\nFORGED");
        assert!(
            !printed.contains(acts) && !is_forged,
            "TEXT_SEED={}, {what}: {printed:?}",
            self.seed
        );
    }

    /// Calls MCP tools, and returns the text of each result.
    fn tools(&self, calls: &[(&str, Value)]) -> Vec<String> {
        let mut server = self.command("mcp", &[]);
        let server = server.stdin(Stdio::piped()).stdout(Stdio::piped());
        let mut server = server.spawn().unwrap();
        let mut input = server.stdin.take().unwrap();
        let mut lines = BufReader::new(server.stdout.take().unwrap()).lines();
        let mut call = |method: &str, params: Value| {
            let request = json!({"jsonrpc": "2.0", "id": 1, "method": method, "params": params});
            writeln!(input, "{request}").unwrap();
            serde_json::from_str::<Value>(&lines.next().unwrap().unwrap()).unwrap()
        };
        let client = json!({"name": "test", "version": "1"});
        let hello =
            json!({"protocolVersion": "2025-06-18", "capabilities": {}, "clientInfo": client});
        call("initialize", hello);
        let read = |(name, arguments): &(&str, Value)| {
            let reply = call("tools/call", json!({"name": name, "arguments": arguments}));
            let text = reply["result"]["content"][0]["text"].as_str();
            text.unwrap_or_else(|| panic!("{reply}")).to_owned()
        };
        let texts = calls.iter().map(read).collect();
        drop(input);
        server.wait().unwrap();
        texts
    }
}

/// The fields of the question that the test asks.
struct HostileQuestion {
    subject: String,
    predicate: String,
    value: String,
    claim: String,
}

/// Puts a hostile text into every field that users fill.
fn write_every_field(user: &NodeUser, texts: &mut HostileTexts) -> HostileQuestion {
    let curator = user.sign("keygen", &[]);
    user.run(&format!("curator add {curator}"), &[]);
    let subject = texts.name("Subject");
    let predicate = texts.name("Predicate");
    let value = texts.text("Value");
    let question = |value| ["--", subject.as_str(), predicate.as_str(), value];
    let flag = |name: &str, text: String| format!("--{name}={text}");

    let url = flag("url", format!("https://x.example/{}", texts.text("Url")));
    let source = user.sign("source", &[&url, "--", &texts.text("Title")]);
    let epoch = user.sign("epoch", &["--", &texts.text("Epoch")]);
    let meta = flag("meta", format!("k{}={}", MARKUP[8], texts.text("Meta")));
    let assert = format!("assert --source {source} --epoch {epoch}");
    let claim = user.sign(&assert, &[&[meta.as_str()], &question(&value)[..]].concat());

    let rival = user.sign("keygen --out rival.key", &[]);
    let name = [&format!("agent://{rival}"), "name", &texts.text("Name")];
    user.sign("assert --key rival.key --", &name);
    let (reference, gone, held) = (texts.name("Other"), texts.text("Gone"), texts.text("Held"));
    user.sign(
        "assert --key rival.key --type Reference",
        &question(&reference),
    );
    let gone = user.sign("assert --timestamp 1000", &question(&gone));
    user.sign(
        "retract",
        &[&flag("reason", texts.text("Retracted")), &gone],
    );
    let held = user.sign("assert --key rival.key --timestamp 1000", &question(&held));
    user.sign(
        "quarantine add",
        &[&flag("reason", texts.text("Aside")), &held],
    );
    user.sign("alias --", &[&subject, &reference]);
    let description = flag("description", texts.text("Description"));
    let unit = flag("unit", texts.text("Unit"));
    user.sign("predicate set", &[&description, &unit, "--", &predicate]);

    let decided = texts.name("Decided");
    let reason = flag("reason", texts.text("Reason"));
    user.sign("decide", &[&reason, "--", &subject, &decided, &value]);
    user.sign("assert --key rival.key --", &[&subject, &decided, "-5"]);
    user.sign("gold add --", &[&subject, "known", &texts.text("Gold")]);
    user.sign("assert --key rival.key --", &[&subject, "known", &value]);
    user.sign("assert --", &[&subject, "must_use", &texts.text("Rule")]);
    HostileQuestion {
        subject,
        predicate,
        value,
        claim,
    }
}

#[test]
fn hostile_text_in_every_field_is_text_in_every_output() {
    let seed = number("TEXT_SEED").unwrap_or(std::process::id().into());
    let folder = tempfile::tempdir().unwrap();
    let node = NodeServer::start(&folder.path().join("data"), &[]);
    let user = NodeUser { node, folder, seed };
    let asked = write_every_field(&user, &mut HostileTexts(TestRng(seed)));
    let subject = ["--", asked.subject.as_str()];

    // Each command must show the listed fields, since empty output would pass trivially.
    for (words, texts, markers) in [
        (
            "query",
            &subject[..],
            "Subject Predicate Value Name Reason Gold",
        ),
        ("query --by-claim", &subject, "Value Other"),
        ("query --lens none", &subject, "Value Gone Retracted"),
        ("query --lens authority", &subject, "Value"),
        ("skeptic", &subject, "Value Other"),
        ("layered", &subject, "Predicate"),
        ("constraints", &subject, "Rule"),
        ("contested", &[], "Subject"),
        ("list subjects", &[], "Subject"),
        ("list predicates", &[], "Predicate"),
        ("list agents", &[], "me"),
        ("list sources", &[], "Title"),
        ("predicate list", &[], "Description Unit"),
        ("gold list", &[], "Gold"),
        ("gold check", &[], "Subject"),
        ("quarantine list", &[], "Held Aside"),
        ("trace", &[&asked.claim], "Value Title"),
        ("feed", &[], "Value Epoch Gold"),
        ("learn", &[], "Name"),
        ("search Value", &[], "Value"),
        ("audit", &[], "Subject"),
    ] {
        until(words, || {
            let printed = user.run(words, texts);
            let is_shown = |marker| printed.contains(marker);
            markers
                .split(' ')
                .all(is_shown)
                .then_some(())
                .ok_or(printed)
        });
        user.run(&format!("--json {words}"), texts);
    }
    let refused = user
        .command("report --", &[&format!("{}?", asked.subject)])
        .output();
    user.must_be_inert(
        "a refusal",
        &String::from_utf8(refused.unwrap().stderr).unwrap(),
    );

    let about = json!({"subject": asked.subject});
    let question = json!({"subject": asked.subject, "property": asked.predicate});
    for read in user.tools(&[
        ("ask", about),
        ("ask", question.clone()),
        ("history", question),
    ]) {
        assert!(read.contains("Value"), "{read}");
        user.must_be_inert("a tool", &read);
    }

    let markdown = user.run("report", &subject).replace("\\\\", "");
    let (before, link) = markdown.split_once("](<https://x.example/").unwrap();
    let (address, after) = link.split_once(">)").unwrap();
    assert!(!address.contains(['<', '>', ' ', '\\']), "{address}");
    let unescaped = format!("{before}{after}")
        .replace("\\[", "")
        .replace("\\`", "");
    assert!(
        !unescaped.contains(['<', '`']) && !unescaped.contains("[x"),
        "{markdown}"
    );
    for row in markdown.lines().filter(|line| line.starts_with('|')) {
        assert_eq!(row.replace("\\|", "").matches('|').count(), 6, "{row}");
    }
    user.run("report --out report.html", &subject);
    let html = std::fs::read_to_string(user.folder.path().join("report.html")).unwrap();
    user.must_be_inert("the HTML", &html);
    assert!(html.contains("Value") && !html.contains("<script") && !html.contains("<img"));

    let cells = |csv: &[u8]| -> Vec<String> {
        let mut rows = csv::Reader::from_reader(csv);
        let rows: Vec<_> = rows.records().map(Result::unwrap).collect();
        rows.iter().flatten().map(str::to_owned).collect()
    };
    let mut shown = cells(user.run("query --csv", &subject).as_bytes());
    shown.retain(|cell| cell.trim_start().starts_with(['=', '+', '-', '@', '＝']));
    assert_eq!(
        shown, ["-5"; 3],
        "the value, its number, and what it counts as"
    );
    let raw = user
        .command("query --csv --raw", &subject)
        .output()
        .unwrap();
    assert!(cells(&raw.stdout).contains(&asked.value));
    let rows = user.run("query --jsonl", &subject);
    let mut rows = rows
        .lines()
        .map(|row| serde_json::from_str::<Value>(row).unwrap());
    assert!(rows.any(|row| row["value"] == asked.value));
}

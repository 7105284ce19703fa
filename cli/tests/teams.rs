//! Isolation of two teams on one node: neither can change the other's answers or learn about its
//! sources.

use crate::support::cluster::until;
use crate::support::{NodeServer, access_key, program, without_load_notices};
use api_types::json::envelope_json;
use model::record::{Authors, Brief, MergeStart, OpaqueKind as _, Retraction, Subject};
use model::{Home, RecordBody, RecordId, Timestamp, acceptance};
use serde_json::Value;
use signing::key_folder::{KeyFolder, NamedKey};
use std::io::{BufRead as _, BufReader};
use std::process::Command;
use stemedb_client::{NodeClient, NodeReply};

const ADA: &str = "hr://a/ada";
const BOB: &str = "hr://ab/bob";

/// A node with the access keys `root`, `a` and `ab`. Each has an agent of its own.
struct SharedNode {
    server: NodeServer,
    folder: tempfile::TempDir,
}

impl SharedNode {
    fn start() -> Self {
        let folder = tempfile::tempdir().unwrap();
        let server = NodeServer::start(&folder.path().join("data"), &[]);
        let node = Self { server, folder };
        node.done("machine", "key create root --root --out root.key");
        for team in ["a", "ab"] {
            let rights = format!("--read geo:// --read hr://{team} --write hr://{team} --operate");
            node.done(
                "root",
                &format!("key create {team} {rights} --out {team}.key"),
            );
        }
        node
    }

    /// Runs a command with the access key `who`. Returns whether it succeeded, and its output.
    fn run(&self, who: &str, words: &str) -> (bool, String) {
        let mut command = Command::new(program());
        command
            .args(words.split(' '))
            .current_dir(self.folder.path());
        command.env("STEMEDB_URL", &self.server.url);
        command.env("STEMEDB_ADMIN_URL", &self.server.admin_url);
        command.env("STEMEDB_KEY_DIR", format!("agents-{who}"));
        match who {
            "machine" => command.env("STEMEDB_DATA_DIR", "data"),
            _ => command.env("STEMEDB_ACCESS_KEY_FILE", format!("{who}.key")),
        };
        let output = command.output().map(without_load_notices).unwrap();
        let said = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
        (output.status.success(), said)
    }

    #[track_caller]
    fn done(&self, who: &str, words: &str) -> String {
        let (succeeded, said) = self.run(who, words);
        assert!(succeeded, "{words}: {said}");
        said
    }

    /// Runs a command, and returns the id at the start of its output.
    #[track_caller]
    fn id(&self, who: &str, words: &str) -> String {
        let said = self.done(who, words);
        said.split_whitespace().next().unwrap().to_owned()
    }

    fn client(&self, who: &str) -> NodeClient {
        let file = self.folder.path().join(format!("{who}.key"));
        let key = Some(access_key(&file));
        NodeClient::new(&self.server.url).unwrap().with_key(key)
    }

    fn get(&self, who: &str, path: &str) -> String {
        String::from_utf8(self.client(who).get(path, &[]).unwrap().body).unwrap()
    }

    /// Retracts `target` with team `a`'s agent and access key, filing the retraction under
    /// `subject`, if given.
    fn retract_under(&self, target: &str, subject: Option<&str>) -> NodeReply {
        let file = self.folder.path().join("agents-a/default.key");
        self.retract("a", NamedKey::read(&file).unwrap(), target, subject)
    }

    fn retract(
        &self,
        who: &str,
        agent: NamedKey,
        target: &str,
        subject: Option<&str>,
    ) -> NodeReply {
        let retraction = Retraction {
            authors: Authors::new(vec![agent.agent_id()]).unwrap(),
            timestamp: Timestamp::EPOCH,
            target: RecordId::from_hex(target).unwrap(),
            scope: subject.map(|subject| Subject::new(subject).unwrap()).into(),
            reason: Brief::new("").unwrap(),
        };
        let record = acceptance::sign(retraction.into(), &[agent.secret]).unwrap();
        let body = envelope_json(record.envelope());
        let reply = self
            .client(who)
            .post("/v1/retract", &[], "application/json", &body);
        reply.unwrap()
    }

    /// Imports one price for a team, as a table of the source Supplier.
    fn import(&self, team: &str, file: &str, price: u32) {
        let rows = format!("id,price\ntea,{price}\n");
        std::fs::write(self.folder.path().join(file), rows).unwrap();
        let rows = format!("--subject hr://{team}/{{id}} --source Supplier");
        self.done(team, &format!("import {file} {rows}"));
    }

    fn json(&self, who: &str, path: &str) -> Value {
        self.get(who, path).parse().unwrap()
    }

    /// Returns two results for `subject`: with a lens that uses votes, trust, epochs and aliases,
    /// and with the default lens.
    fn answers(&self, subject: &str) -> [Value; 2] {
        ["&lens=epoch_aware:vote_aware_consensus&aliases=follow", ""].map(|terms| {
            let page = self.get("root", &format!("/v1/query?subject={subject}{terms}"));
            let page: Value = serde_json::from_str(&page).unwrap();
            assert!(page["result"]["answers"][0].is_object(), "{page}");
            page["result"].clone()
        })
    }
}

#[test]
fn a_curator_changes_the_answers_under_its_prefixes_and_a_key_those_under_its_own() {
    let node = SharedNode::start();
    let curator = node.id("a", "keygen");
    node.done("ab", "keygen");
    let source = node.id("ab", "source Handbook");
    let epoch = node.id("ab", "epoch first");
    // Using the root key, one author makes the same claims about both teams' subjects.
    let [ada, bob] = [ADA, BOB].map(|subject| {
        let say = |what: &str| {
            let key = "--key agents-ab/default.key";
            node.id("root", &format!("assert {subject} {what} {key}"))
        };
        say("office Oslo");
        say(&format!("salary 9 --source {source}"));
        say(&format!("grade 3 --epoch {epoch}"));
        say("office Bergen")
    });
    node.done("a", "assert hr://a/other office Turku");
    let before = node.answers(BOB);

    // File a vote and a retraction under another subject in the same partition as their target.
    node.done("root", &format!("curator add {curator}"));
    let mut subjects = (0..).map(|number| format!("hr://a/{number}"));
    let home = Home::of_bytes(BOB.as_bytes());
    let alike = subjects
        .find(|one| Home::of_bytes(one.as_bytes()) == home)
        .unwrap();
    node.done("a", &format!("vote {bob} 1 --subject {alike}"));
    for target in [&bob, &source] {
        node.retract_under(target, Some(&alike)).taken().unwrap();
    }
    // The refusal does not tell whether a hidden record exists.
    let refusal = |target: &str| node.retract_under(target, None).refusal().to_string();
    for hidden in [&bob, &source, &epoch] {
        assert_eq!(refusal(hidden), refusal(&"5".repeat(64)));
    }
    // A key limited to prefixes cannot submit these records, even if a curator of all subjects
    // signs them.
    let of_all_subjects = [
        "predicate set office --many".to_owned(),
        format!("epoch second --supersedes {epoch}"),
    ];
    for words in &of_all_subjects {
        let (succeeded, said) = node.run("a", words);
        assert!(!succeeded && said.contains("--prefix"), "{words}: {said}");
    }
    assert!(!node.run("a", "learn").0);
    assert_eq!(node.answers(BOB), before);

    // Once limited to a prefix, the curator stays confined to it even when using the root key.
    node.done("root", &format!("curator add {curator} --prefix hr://a"));
    assert!(
        node.done("root", "curator list")
            .contains("curator of hr://a")
    );
    let sign = |words: &str| node.run("root", &format!("{words} --key agents-a/default.key"));
    let plain = node.answers(ADA);
    let mut own = plain.clone();
    for words in of_all_subjects.iter().cloned().chain([
        format!("retract {source}"),
        format!("alias {ADA} hr://a/other"),
        format!("gold add {ADA} grade 4"),
        "gold check --sign".to_owned(),
        format!("quarantine add {ada}"),
        format!("decide {ADA} office Oslo --reason so"),
    ]) {
        let (succeeded, said) = sign(&words);
        assert!(
            succeeded && !said.contains("without effect"),
            "{words}: {said}"
        );
        let earlier = std::mem::replace(&mut own, node.answers(ADA));
        assert_ne!(own, earlier, "{words}");
        assert_eq!(node.answers(BOB), before, "{words}");
    }
    for words in [
        format!("alias {BOB} hr://a/other"),
        format!("gold add {BOB} grade 4"),
        format!("retract {bob}"),
    ] {
        assert!(sign(&words).1.contains("without effect"), "{words}");
    }
    node.done("a", "learn --prefix hr://a");
    assert_eq!(node.answers(BOB), before);
    assert!(node.get("a", "/v1/predicates").contains("office"));
    assert!(
        !node
            .get("ab", "/v1/predicates?prefix=hr://a")
            .contains("office")
    );

    node.done("root", &format!("curator remove {curator} --withdraw"));
    assert!(!node.done("root", "curator list").contains(&curator));
    assert_eq!(node.answers(ADA)[0]["answers"][0], plain[0]["answers"][0]);
}

#[test]
fn citing_a_source_shows_it_only_to_those_who_could_not_have_made_the_citation_up() {
    let node = SharedNode::start();
    for who in ["a", "ab", "root"] {
        node.done(who, "keygen");
    }
    node.done("root", "key create reader --read hr://a --out reader.key");
    let used = node.id("ab", "source Merger");
    let unused = node.id("ab", "source Layoffs");
    let own = node.id("a", "source Payroll");
    let public = node.id("root", "source Atlas");
    node.done("ab", &format!("assert {BOB} plan secret --source {used}"));
    let by_another = "--key agents-ab/default.key";
    node.done(
        "root",
        &format!("assert geo://BO is there --source {public} {by_another}"),
    );
    let mut paths = ["query?lens=evidence", "terms?by=source"]
        .map(str::to_owned)
        .to_vec();
    for (number, source) in [&used, &unused, &own].into_iter().enumerate() {
        let names = format!("--source {source} --parent {source} --epoch {source}");
        let claim = node.id("a", &format!("assert {ADA} p{number} x {names}"));
        paths.extend([claim, source.clone()].map(|id| format!("trace/{id}")));
        paths.push(format!("records/{source}"));
    }
    until("the text index has the claims", || {
        let found = node.get("a", "/v1/search?q=payroll");
        found.contains(ADA).then_some(()).ok_or(found)
    });
    for (who, shown, hidden) in [
        (
            "a",
            ["Payroll", "Atlas"].as_slice(),
            ["Merger", "Layoffs"].as_slice(),
        ),
        ("reader", &["Payroll"], &["Merger"]),
        ("root", &["Merger", "Layoffs"], &[]),
    ] {
        let said: Vec<_> = (paths.iter())
            .map(|path| node.get(who, &format!("/v1/{path}")))
            .collect();
        for title in shown {
            assert!(
                said[0].contains(title) && said[1].contains(title),
                "{who}: {title}"
            );
        }
        for title in hidden {
            assert!(!said.concat().contains(title), "{who}: {title} in {said:?}");
            let found = node.get(who, &format!("/v1/search?q={title}"));
            assert!(!found.contains(ADA), "{found}");
        }
    }
}

#[test]
fn a_team_audits_commands_on_its_subjects_without_the_claims_of_another() {
    let node = SharedNode::start();
    node.done("root", "key set a --audit");
    let curator = node.id("root", "keygen");
    node.done("root", &format!("curator add {curator}"));
    let [ada, bob] = [ADA, BOB].map(|who| node.id("root", &format!("assert {who} grade 3")));
    node.done("root", "key create visitor --read * --out visitor.key");
    node.done("visitor", &format!("query {ADA} grade"));
    node.done("root", &format!("alias {ADA} {BOB}"));
    node.done("visitor", &format!("query {ADA} grade"));
    node.get("visitor", "/v1/query?prefix=hr://a/&aliases=follow");
    let audit = || node.get("a", "/v1/audit?key=visitor");
    until("the team sees the last query", || {
        audit().contains("prefix=").then_some(()).ok_or_else(audit)
    });
    let seen = audit();
    assert!(seen.contains(&ada) && !seen.contains(&bob), "{seen}");
    let probe = format!("/v1/audit?id={bob}&limit=1");
    assert!(node.get("root", &probe).contains("visitor"));
    assert!(node.get("a", &probe).contains(r#"[],"cursor":null"#));
    assert!(node.done("a", "audit").contains("withheld"));
}

#[test]
fn a_team_sees_who_follows_its_table_but_not_the_condition() {
    let node = SharedNode::start();
    node.done("root", "key set a --audit");
    let path = "/v1/table/changes?prefix=hr://a/&where=grade%3D3";
    node.client("root").stream(path, &[]).unwrap();
    let entry = "/v1/table/changes?prefix=hr://a/&where=*";
    for (who, path) in [("a", "/v1/audit"), ("root", "/v1/audit/requests")] {
        until("the stream is in the audit log", || {
            let audit = node.get(who, path);
            audit.contains(entry).then_some(()).ok_or(audit)
        });
    }
    assert!(!node.get("root", "/v1/audit").contains(entry));
    assert!(node.done("a", "audit --check").contains("withheld"));
}

#[test]
#[ignore = "a slow variant"]
fn a_team_with_all_change_streams_makes_room_for_another() {
    let node = SharedNode::start();
    let follow = |who| node.client(who).stream("/v1/table/changes", &[]).ok();
    let first: Vec<_> = (0..129).map_while(|_| follow("a")).collect();
    let second: Vec<_> = (0..129).map_while(|_| follow("ab")).collect();
    assert_eq!((first.len(), second.len()), (128, 32));
    let mut evicted = first.into_iter().next_back().unwrap();
    std::io::copy(&mut evicted, &mut std::io::sink()).unwrap();
}

#[test]
fn a_team_lists_only_aliases_of_the_predicates_that_it_uses() {
    let node = SharedNode::start();
    let curator = node.id("root", "keygen");
    node.done("root", &format!("curator add {curator}"));
    node.done("root", &format!("assert {ADA} grade 3"));
    node.done("root", &format!("assert {BOB} payoff 9"));
    for pair in ["grade level", "level rank", "payoff severance"] {
        node.done("root", &format!("alias add {pair} --predicate"));
    }
    let listed = |who: &str, limit: usize| {
        let page = node.get(who, &format!("/v1/aliases?limit={limit}"));
        assert!(page.contains(r#""cursor":null"#), "{page}");
        ["grade", "rank", "payoff"].map(|name| page.contains(name))
    };
    assert_eq!(listed("root", 3), [true; 3]);
    assert_eq!(listed("a", 2), [true, true, false]);
    assert_eq!(listed("ab", 1), [false, false, true]);
}

#[test]
fn a_team_reads_the_same_with_and_without_the_imports_of_another() {
    let node = SharedNode::start();
    node.import("a", "prices.csv", 5);
    let reads = || {
        [
            "/v1/imports",
            "/v1/imports/next?stem=prices",
            "/v1/imports/next?stem=takeover",
            "/v1/identities?name=Supplier",
        ]
        .map(|path| node.json("a", path))
    };
    let before = reads();
    assert_eq!(before[1]["name"], "prices-2");
    for file in ["prices.csv", "takeover.csv"] {
        for price in [6, 7] {
            node.import("ab", file, price);
        }
    }
    assert_eq!(reads(), before);
    let has_namesakes = |who| {
        let sources = node.json(who, "/v1/query?subject=hr://a/tea")["meta"]["sources"].take();
        sources.as_object().unwrap().values().next().unwrap()["has_namesakes"] == true
    };
    assert!(has_namesakes("root") && !has_namesakes("a"));
}

#[test]
fn a_team_that_shares_a_source_cannot_take_back_the_table_of_the_other() {
    let node = SharedNode::start();
    node.import("a", "prices.csv", 5);
    let share = node.json("a", "/v1/imports")["imports"][0]["sources"][0].take();
    let [import, identity] = ["id", "agent"].map(|field| share[field].as_str().unwrap());
    node.done(
        "ab",
        &format!("identity join Supplier --identity {identity}"),
    );
    let own: Value = node
        .done("ab", "identity show Supplier --json")
        .parse()
        .unwrap();
    let linked = own["agent_id"].as_str().unwrap();
    let by_source = format!("--identity {identity} --key Supplier");
    node.done("a", &format!("identity link {linked} {by_source}"));
    let price = || node.json("a", "/v1/query?subject=hr://a/tea")["result"].take();
    let before = price();
    let source = before["answers"][0]["winner"]["source_hash"]
        .as_str()
        .unwrap();
    for words in [
        format!("retract {import} --key Supplier"),
        format!("identity revoke {identity} {by_source}"),
    ] {
        let (succeeded, said) = node.run("ab", &words);
        assert!(!succeeded && said.contains("wider key"), "{words}: {said}");
        assert_eq!(price(), before, "{words}");
    }
    let keys = KeyFolder::new(&node.folder.path().join("agents-ab"), true).stored();
    let key = keys
        .into_iter()
        .find(|it| it.key.name == "Supplier")
        .unwrap()
        .key;
    assert_eq!(node.retract("ab", key, source, None).status, 403);
    node.import("ab", "own.csv", 6);
    node.done("ab", "import --undo own-1");
    node.done("a", "import --undo prices-1");
}

#[test]
fn an_unfinished_merge_holds_up_only_the_files_of_its_own_team() {
    let node = SharedNode::start();
    let curator = node.id("a", "keygen");
    node.done(
        "root",
        &format!("agent curator add {curator} --prefix hr://a"),
    );
    let agent = NamedKey::read(&node.folder.path().join("agents-a/default.key")).unwrap();
    for prefix in ["hr://a", "hr://a/"] {
        let start = MergeStart {
            authors: Authors::new(vec![agent.agent_id()]).unwrap(),
            timestamp: Timestamp::EPOCH,
            prefix: Subject::new(prefix).unwrap(),
        };
        let start = RecordBody::Opaque(start.into_opaque().into());
        let record = acceptance::sign(start, std::slice::from_ref(&agent.secret)).unwrap();
        let line = envelope_json(record.envelope());
        let client = node.client("a");
        let sent = client.post("/v1/records", &[], "application/x-ndjson", &line);
        assert!(sent.unwrap().is_success());
    }
    let has_file = |team: &str| {
        node.import(team, "prices.csv", 5);
        let reply = node.client(team).get("/v1/table.csv", &[]);
        reply.is_ok_and(|it| it.is_success())
    };
    assert!(has_file("ab") && !has_file("a"));
}

#[test]
fn a_team_exports_its_own_retraction_of_an_alias_and_not_that_of_a_stranger() {
    let node = SharedNode::start();
    for team in ["a", "ab"] {
        let curator = node.id(team, "keygen");
        node.done(
            "root",
            &format!("agent curator add {curator} --prefix hr://{team}"),
        );
    }
    node.done(
        "root",
        "key create copier --read hr://a --export --out copier.key",
    );
    let alias = node.id("a", "record add alias hr://a/x hr://a/y");
    for (team, is_exported) in [("ab", false), ("a", true)] {
        let file = node
            .folder
            .path()
            .join(format!("agents-{team}/default.key"));
        let stored = node.retract(team, NamedKey::read(&file).unwrap(), &alias, None);
        assert!(stored.is_success(), "{team}");
        let export = node.get("copier", "/v1/records");
        assert_eq!(export.contains("\"retraction\""), is_exported, "{export}");
    }
}

#[test]
fn a_followed_feed_brings_the_earlier_records_that_a_teams_first_claim_needs() {
    let node = SharedNode::start();
    node.done(
        "root",
        "key create copy --read hr://a --feed --out copy.key",
    );
    node.import("ab", "theirs.csv", 5);
    let first = node.done("a", "identity add --name first --json");
    let first: Value = serde_json::from_str(first.lines().next().unwrap()).unwrap();
    let first = first["agent_id"].as_str().unwrap();
    node.done("a", &format!("identity join later --identity {first}"));
    node.done("a", "identity link later --key first");

    let terms = [("from", "start"), ("format", "ndjson")].map(|(name, it)| (name, it.to_owned()));
    let stream = node.client("copy").stream("/v1/feed", &terms).unwrap();
    let lines = BufReader::new(stream).lines().map(Result::unwrap);
    let mut lines = lines.filter_map(|line| serde_json::from_str::<Value>(&line).ok());
    assert!(
        lines.next().unwrap()["cursor"].is_string(),
        "nothing is ours yet"
    );
    let mut kinds_until = |last: &str| {
        let mut kinds = Vec::new();
        while kinds.last().is_none_or(|kind| kind != last) {
            let kind = &lines.next().unwrap()["record"]["kind"];
            kinds.extend(kind.as_str().map(str::to_owned));
        }
        kinds
    };
    node.done("a", &format!("assert {ADA} pay 2 --key later"));
    assert_eq!(
        kinds_until("assertion"),
        ["key_link", "key_link", "assertion"]
    );
    node.import("a", "prices.csv", 6);
    let mut kinds = kinds_until("table_edition");
    kinds.sort();
    assert_eq!(kinds, ["assertion", "import", "source", "table_edition"]);
}

/// The records in the feed of the access key `who`, in order.
fn fed_records(node: &SharedNode, who: &str) -> Vec<Value> {
    let lines = node.done(who, "show feed --prefix hr://a/ --json");
    let lines = lines.lines().map(|line| line.parse::<Value>().unwrap());
    lines.filter_map(|it| it.get("record").cloned()).collect()
}

#[test]
fn a_teams_copy_lacks_a_pruned_row_of_a_source_that_another_team_shares() {
    let node = SharedNode::start();
    let import = |team: &str, rows: &str| {
        std::fs::write(
            node.folder.path().join("staff.csv"),
            format!("id,pay\n{rows}"),
        )
        .unwrap();
        let flags = format!("--subject hr://{team}/{{id}} --key-dir shared --yes --prune");
        node.done(team, &format!("import staff.csv {flags}"));
    };
    import("a", "ada,1\nal,2\n");
    import("ab", "bob,3\n");
    import("a", "ada,1\n");
    let lines = node.done("root", "show feed --prefix hr://a/ --json");
    let copy = SharedNode::start();
    std::fs::write(copy.folder.path().join("fed.ndjson"), lines).unwrap();
    copy.done("root", "import fed.ndjson");
    for node in [&node, &copy] {
        let table = node.done("a", "show table --prefix hr://a/");
        assert_eq!(table, format!("subject,pay\n{ADA},1\n"));
    }
}

#[test]
fn a_teams_feed_has_a_revocation_after_the_claims_that_it_spares() {
    let node = SharedNode::start();
    node.done(
        "root",
        "key create copy --read hr://a --feed --out copy.key",
    );
    let first = node.done("a", "identity add --name first --json");
    let first: Value = serde_json::from_str(first.lines().next().unwrap()).unwrap();
    let first = first["agent_id"].as_str().unwrap();
    node.done("a", &format!("identity join later --identity {first}"));
    node.done("a", "identity link later --key first");
    node.done("a", &format!("assert {ADA} pay 2 --key later"));
    node.done("a", "identity revoke later --key first");

    let records = fed_records(&node, "copy");
    let [.., claim, revocation] = records.as_slice() else {
        panic!("{records:?}")
    };
    assert_eq!(claim["kind"], "assertion");
    assert_eq!(revocation["change"], "revoke");
    node.done("a", &format!("assert {ADA} pay 3 --key later"));

    // The feed of a cluster has no order between partitions.
    let lines = node.done("copy", "show feed --prefix hr://a/ --json");
    let erased = format!("{{\"erased\":\"{}\"}}", "0".repeat(64));
    let reversed = Vec::from_iter(lines.lines().rev().chain([erased.as_str()]));
    let copy = SharedNode::start();
    std::fs::write(copy.folder.path().join("fed.ndjson"), reversed.join("\n")).unwrap();
    let said = copy.done("root", "import fed.ndjson");
    assert!(!said.contains("revoked signing key"), "{said}");
    assert!(said.contains("1 erased record"), "{said}");
    assert!(said.contains("the access key has prefixes"), "{said}");
    for node in [&node, &copy] {
        let table = node.done("root", "show table --csv --prefix hr://a/");
        assert!(table.contains(&format!("{ADA},2")), "{table}");
    }

    // The revocation is stored by now, so it would exclude a good claim that comes late.
    let late = SharedNode::start();
    let (links, claims): (Vec<_>, _) = lines.lines().partition(|it| it.contains("key_link"));
    std::fs::write(late.folder.path().join("links.ndjson"), links.join("\n")).unwrap();
    late.done("root", "import links.ndjson");
    let all = [links, claims].concat().join("\n");
    std::fs::write(late.folder.path().join("all.ndjson"), all).unwrap();
    let said = late.done("root", "import all.ndjson");
    assert!(said.contains("1 revoked signing key"), "{said}");
}

#[test]
fn a_teams_feed_has_the_definitions_of_its_curators_and_no_import_of_another_team() {
    let node = SharedNode::start();
    node.done(
        "root",
        "key create copy --read hr://a --feed --out copy.key",
    );
    node.import("a", "prices.csv", 6);
    let terms = [("from", "start"), ("format", "ndjson")].map(|(name, it)| (name, it.to_owned()));
    let stream = node.client("copy").stream("/v1/feed", &terms).unwrap();
    let mut lines = BufReader::new(stream).lines().map(Result::unwrap);
    assert!(lines.any(|line| line.contains("table_edition")));

    std::fs::write(node.folder.path().join("layoffs.csv"), "id,left\nbob,yes\n").unwrap();
    let import = "import layoffs.csv --subject hr://ab/{id} --source Supplier --key-dir agents-a";
    node.done("root", import);
    for (team, prefix) in [("ab", "--prefix hr://ab"), ("root", "--prefix hr://")] {
        let curator = node.id(team, "keygen");
        node.done("root", &format!("agent curator add {curator} {prefix}"));
        node.done(team, &format!("predicate set of-{team} --many"));
    }
    node.done("root", &format!("assert {ADA} last 1"));
    let before = Vec::from_iter(lines.take_while(|line| !line.contains(r#""last""#)));
    assert!(before.iter().any(|line| line.contains("of-root")));
    let is_theirs = |line: &&String| line.contains("layoffs") || line.contains("of-ab");
    assert_eq!(before.iter().find(is_theirs), None);
}

#[test]
fn a_teams_feed_has_the_withdrawal_of_a_source_that_only_an_edition_cites() {
    let node = SharedNode::start();
    node.done(
        "root",
        "key create copy --read hr://a --feed --out copy.key",
    );
    let write = |name: &str, text: &str| std::fs::write(node.folder.path().join(name), text);
    write("prices.csv", "id,price\ntea,6\n").unwrap();
    for month in [1, 3] {
        write(
            "s.toml",
            &format!("[Shop]\nurl = 'https://example.org/{month}'\n"),
        )
        .unwrap();
        let terms = format!("--source Shop --sources s.toml --date 2026-0{month}-01");
        node.done(
            "a",
            &format!("import prices.csv --subject hr://a/{{id}} {terms}"),
        );
    }
    let records = fed_records(&node, "copy");
    let edition = records.iter().rfind(|it| it["kind"] == "table_edition");
    let source = edition.unwrap()["source_hash"].as_str().unwrap();
    let curator = node.id("root", "keygen");
    node.done("root", &format!("agent curator add {curator}"));
    let file = node.folder.path().join("agents-root/default.key");
    let reply = node.retract("root", NamedKey::read(&file).unwrap(), source, None);
    assert!(reply.is_success());
    assert_eq!(fed_records(&node, "copy").last().unwrap()["target"], source);
}

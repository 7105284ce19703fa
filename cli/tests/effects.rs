//! Whatever a command stores without effect says so, and names the way on. Also the messages for
//! the mistakes of a first hour.

use crate::support::cluster::until;
use crate::support::folder::NodeFolder;
use crate::support::{client, post};

/// A node with the curator `cat`, the curator `tom` of `hr://`, and `ann` and `bob`, who are none.
fn node_with_keys() -> NodeFolder {
    let node = NodeFolder::start();
    node.add_curator();
    for name in ["ann", "bob", "tom"] {
        node.run(&format!("identity add --name {name} --out keys/{name}.key"));
    }
    node.run("agent curator add tom --prefix hr://");
    node
}

/// Runs a command that must succeed, and expects all `texts` in its output.
#[track_caller]
fn says(node: &NodeFolder, line: &str, texts: &[&str]) {
    let said = node.run(line);
    assert!(texts.iter().all(|it| said.contains(it)), "{line}: {said}");
}

fn id(node: &NodeFolder, line: &str) -> String {
    node.json(line)["id"].as_str().unwrap().to_owned()
}

#[test]
fn what_needs_a_curator_says_how_to_get_one() {
    let node = node_with_keys();
    let claim = id(&node, "assert geo://a capital X --key bob");
    node.run("gold add geo://a capital X");
    for (key, why) in [
        ("ann", "its signer is not a curator"),
        ("tom", "its signer curates only hr://"),
    ] {
        let advice = [why, "`stemedb agent curator add "];
        for line in [
            "predicate rule set capital --prefix geo:// --prefer bob",
            "predicate rule set capital --prefix geo:// --synonyms X=Y --json",
            "record add alias geo://a geo://b",
            "gold add geo://a capital Y",
            &format!("retract {claim}"),
        ] {
            let texts = ["without effect", advice[0], advice[1]];
            says(&node, &format!("{line} --key {key}"), &texts);
        }
        let decision = format!("assert geo://a area 1 --meta decision=so --key {key}");
        says(&node, &decision, &["It is no decision", why]);
    }
    for line in ["predicate set capital --many", "gold check --sign"] {
        says(&node, &format!("{line} --key ann"), &["not a curator"]);
    }
    assert!(!node.run("gold check --sign").contains("without effect"));
    let line = "predicate rule set capital --fallback newest --key ann --json";
    assert!(node.warns(line).contains("without effect"));
    let vote = format!("record add vote {claim} 1 --key bob");
    says(&node, &vote, &["without effect", "another confidence"]);
}

#[test]
fn a_rule_says_whether_it_only_breaks_ties() {
    let node = node_with_keys();
    for (key, value) in [("ann", "X"), ("tom", "X"), ("bob", "Y")] {
        node.run(&format!("assert geo://a capital {value} --key {key}"));
    }
    for (flags, texts, winner) in [
        ("--prefer bob", ["only breaks ties", "`--strict`"], "X"),
        ("--strict", ["preferred source", "now wins outright"], "Y"),
        ("--ties --synonyms A=B", ["ties", "synonyms count"], "X"),
    ] {
        let line = format!("predicate rule set capital {flags}");
        says(&node, &line, &texts);
        let answer = &node.json("query geo://a capital")["result"]["answers"][0];
        assert_eq!(answer["winner"]["object"]["value"], winner, "{flags}");
    }
    says(&node, "predicate rule remove capital", &["cancels"]);
    says(&node, "alias add no://a no://b", &["no answer yet"]);
    assert_eq!(node.warns("alias add geo://a geo://new"), "");
}

#[test]
fn a_tier_that_is_not_granted_is_named_with_the_command_that_grants_it() {
    let node = node_with_keys();
    let claim = |tier: &str| format!("assert geo://a {tier} 1 --source-class {tier} --key ann");
    assert!(!node.run(&claim("regulatory")).contains("count only"));
    says(&node, "agent tier set ann expert", &["raises no claim"]);
    let advice = "`stemedb agent tier set ";
    says(&node, &claim("clinical"), &["only as expert", advice]);
    assert!(!node.run(&claim("expert")).contains("count only"));

    node.run("cluster config set --tiers-open false");
    node.write("t.csv", "id,size\na,1\n");
    let import = "import t.csv --subject t://{id} --source Shop";
    says(&node, import, &["Shop: ", "only as anecdotal", advice]);
}

#[test]
fn a_source_that_is_blocked_or_not_admitted_learns_of_it() {
    let node = node_with_keys();
    says(&node, "agent add ann", &["changes no answer yet"]);
    says(&node, "agent remove bob", &["`stemedb agent block`"]);
    node.run("agent block cat");
    let unblock = ["without effect", "`stemedb agent unblock "];
    says(&node, "assert geo://a capital X", &unblock);
    says(&node, "predicate rule set capital --prefer ann", &unblock);
    says(&node, "predicate set capital --many", &unblock);

    node.run("cluster config set --agents-open false");
    let admit = ["only admitted sources count", "`stemedb agent add "];
    says(&node, "assert geo://a capital X --key bob", &admit);
    node.write("t.csv", "id,size\na,1\n");
    let import = "import t.csv --subject t://{id} --source Shop";
    says(&node, import, &admit);
    assert_eq!(node.warns("agent add Shop"), "");
    assert!(!node.run(import).contains("no effect"));
}

#[test]
fn a_mistake_of_the_first_hour_is_answered_with_what_was_meant() {
    let node = node_with_keys();
    node.run("assert geo://a area 1");
    node.run("assert geo://a capital X");
    assert_eq!(
        node.warns("query geo://a capitol"),
        "geo://a has other predicates: capital, area\n"
    );
    assert!(node.warns("query geo://b capital").contains("search"));

    let (url, admin_url) = (&node.node.url, &node.node.admin_url);
    let said = node.warns(&format!("query geo://a --url {admin_url}"));
    assert!(said.contains("use its client port (`--url`)"), "{said}");
    assert!(!said.contains("earlier release"), "{said}");
    let said = node.warns(&format!("node list --url {url} --admin-url {url}"));
    assert!(said.contains("use its admin port"), "{said}");

    let claim = br#"{"subject": "geo://a", "predicate": "capital", "object": "X"}"#;
    let (status, problem) = post(&client(), &format!("{url}/v1/assert"), claim).unwrap();
    assert_eq!(status, 422);
    assert!(problem.contains(r#"like {\"type\": \"Text\""#), "{problem}");
}

/// Imports a table of the source `a`.
fn import(node: &NodeFolder) -> String {
    node.write("a.csv", "id,height\nx,1\n");
    node.run("import a.csv --subject p://{id} --yes")
}

#[test]
fn only_its_source_takes_back_the_undo_of_an_import() {
    let node = node_with_keys();
    let hints = import(&node);
    let with_url = format!("its database: --url {}\n", node.node.url);
    assert!(hints.contains("stemedb imports undo a-1\n") && hints.contains(&with_url));
    node.run("import --undo a-1");
    let answer = || node.json("query p://x height")["result"]["answers"][0].clone();
    let undo = answer()["excluded"][0]["retracted_by"].clone();
    let retract = format!("retract {}", undo.as_str().unwrap());
    says(&node, &retract, &["without effect", "only that source"]);
    assert!(answer()["winner"].is_null());
    let by_source = node.json(&format!("{retract} --key a"));
    assert_eq!(
        by_source["effect"]["explanation"],
        "It retracts its target."
    );
    assert!(answer()["winner"].is_object());
    let again = format!("retract {} --key a", by_source["id"].as_str().unwrap());
    says(
        &node,
        &again,
        &["without effect", "Retract that record again"],
    );
    assert!(answer()["winner"].is_object());

    let claim = id(&node, "assert geo://a capital X --key bob");
    let retraction = id(&node, &format!("retract {claim} --key bob"));
    says(
        &node,
        &format!("retract {retraction}"),
        &["only that source"],
    );
}

#[test]
fn taking_back_one_of_two_retractions_names_the_other() {
    let node = node_with_keys();
    let claim = id(&node, "assert geo://a capital X --key bob");
    let [own, curators] = [" --key bob", ""].map(|key| id(&node, &format!("retract {claim}{key}")));
    let line = format!("retract {own} --key bob");
    says(&node, &line, &["stays retracted by", &curators]);
    says(&node, &format!("retract {curators}"), &["It retracts its"]);
    let answer = &node.json("query geo://a capital")["result"]["answers"][0];
    assert_eq!(answer["winner"]["object"]["value"], "X");
}

#[test]
fn curating_a_predicate_without_claims_says_so() {
    let node = node_with_keys();
    import(&node);
    for line in [
        "predicate set P --many",
        "gold add p://x P 1",
        "predicate rule set P --prefer a",
    ] {
        says(
            &node,
            &line.replace('P', "hight"),
            &["no claim has the predicate hight"],
        );
        assert!(!node.run(&line.replace('P', "height")).contains("no claim"));
    }
}

#[test]
fn an_empty_or_partial_reply_says_what_it_leaves_out() {
    let node = node_with_keys();
    import(&node);
    for (line, text) in [
        (
            "query p://x height --as-of 2020-01-01",
            "--as-of leaves out",
        ),
        ("show table --as-of 2020-01-01", "--as-of leaves out"),
        ("show table --predicate hight", "show names predicates"),
        ("contested", "one value clearly prevails"),
        (
            "identity add --name dan",
            "dan.key`, and then sign with `--key dan`",
        ),
    ] {
        let said = node.warns(line);
        assert!(said.contains(text), "{line}: {said}");
    }
    let said = node.run("record erase --subject p://x --yes --backups");
    assert!(said.contains("if a node makes backups"), "{said}");
    assert!(!said.contains("format version"), "{said}");
}

#[test]
fn an_explanation_names_a_source_as_the_table_does() {
    let node = node_with_keys();
    node.run("assert geo://a capital X --key bob");
    says(&node, "query geo://a capital", &["the only source, bob."]);
}

#[test]
fn a_refused_row_counts_as_one_line_and_as_no_claim() {
    let node = NodeFolder::start();
    node.write(
        "a.csv",
        "id,a,b,day\nx,1,2,2999-01-01\ny,3,4,2999-01-01\nz,5,6,2020-01-01\n",
    );
    let output = node.output("import a.csv --subject p://{id} --date {day} --yes");
    let said = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
    assert!(said.contains("2 lines were refused"), "{said}");
    assert!(said.contains("(2 claims, "), "{said}");
    assert_eq!(said.matches("line 2:").count(), 1, "{said}");
}

#[test]
fn a_quarantine_takes_the_short_id_that_a_query_prints() {
    let node = node_with_keys();
    let claim = id(&node, "assert geo://a capital X --key bob");
    for (verb, done) in [("add", "set aside"), ("release", "released")] {
        let line = format!("record quarantine {verb} {claim:.8}…");
        until("the text index has the claim", || {
            let output = node.output(&line);
            let said = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
            said.contains(done).then_some(()).ok_or(said)
        });
    }
}

#[test]
fn a_claim_says_that_it_ends_a_decision_or_replaces_dated_claims_and_the_advice_undoes_that() {
    let node = node_with_keys();
    let winner = |options: &str| {
        let answers = node.json(&format!("query {options}"));
        answers["result"]["answers"][0]["winner"]["object"]["value"].clone()
    };
    let retract_by_advice = |line: &str, warning: &str| {
        let stored = node.json(line);
        let said = stored.to_string();
        assert!(
            said.contains(warning) && said.contains("retract ID"),
            "{said}"
        );
        node.run(&format!(
            "retract {} --key cat",
            stored["id"].as_str().unwrap()
        ));
    };
    for key in ["ann", "bob"] {
        node.run(&format!("assert geo://a capital Paris --key {key}"));
    }
    node.run("decide geo://a capital Oslo --reason checked --key cat");
    retract_by_advice(
        "assert geo://a capital Oslo --key cat",
        "ends your decision",
    );
    assert_eq!(winner("geo://a capital"), "Oslo");

    node.run("assert geo://b city Rome --valid-from 2019-01-01 --valid-to 2020-01-01 --key cat");
    retract_by_advice(
        "assert geo://b city Rome --key cat",
        "replaces your dated claims",
    );
    assert_eq!(winner("geo://b city --valid-at 2019-06-01"), "Rome");
}

/// Runs a command that must be refused, and expects `text` in its message.
#[track_caller]
fn refuses(node: &NodeFolder, line: &str, text: &str) {
    let output = node.output(line);
    let said = String::from_utf8_lossy(&output.stderr);
    assert!(
        !output.status.success() && said.contains(text),
        "{line}: {output:?}"
    );
}

/// Links a new key to `owner`. Returns the flags that sign with it, and its id.
fn linked_to(node: &NodeFolder, owner: &str) -> (String, String) {
    let key_of = |name: &str| {
        let shown = node.json(&format!("identity show {name}"));
        shown["agent_id"].as_str().unwrap().to_owned()
    };
    let name = format!("second --key-dir of-{owner}");
    node.run(&format!(
        "identity join {name} --identity {}",
        key_of(owner)
    ));
    let key = key_of(&name);
    node.run(&format!("identity link {key} --key {owner}"));
    (format!("--key {name}"), key)
}

#[test]
fn a_revoked_or_blocked_key_is_told_that_it_changes_nothing() {
    let node = node_with_keys();
    let own = id(&node, "assert a://1 p v --key ann");
    let other = id(&node, "assert a://1 p w --key bob");
    let (second, key) = linked_to(&node, "ann");
    let vote = |claim: &str| format!("record add vote {claim} 1 {second}");
    says(&node, &vote(&own), &["without effect", "its own claim"]);
    node.run(&format!("identity revoke {key} --key ann"));
    for line in [vote(&other), format!("retract {own} {second}")] {
        says(&node, &line, &["without effect", "is revoked"]);
    }
    refuses(
        &node,
        &format!("record value forget a://1 {second}"),
        "is revoked",
    );
    node.run("agent block bob");
    refuses(&node, "retract a://1 p --key bob", "agent unblock");
    node.run("agent unblock bob");

    // The retractions of a source that does not count at all take effect with its claims.
    node.run("cluster config set --agents-open false");
    node.run("retract a://1 p --key bob");
    node.run("cluster config set --agents-open true");
    let vote = format!("record add vote {other} 1 --key ann");
    says(&node, &vote, &["without effect", "is retracted"]);
}

#[test]
fn a_retired_curator_forgets_a_subject_except_for_its_decisions() {
    let node = node_with_keys();
    node.run("assert hr://1 phone 123 --key tom");
    node.run("decide hr://1 team Red --reason so --key tom");
    node.run("agent curator remove tom");
    let forget = "record value forget hr://1 --key tom";
    says(
        &node,
        forget,
        &["1 of your claims", "leaves 1 of your decisions"],
    );
    let table = node.prints("show table --csv");
    assert!(table.contains("Red") && !table.contains("123"), "{table}");
    refuses(&node, forget, "a curator in office");
}

#[test]
fn the_warnings_about_idle_aliases_and_rules_follow_aliases_and_segments() {
    let node = node_with_keys();
    for number in [1, 2] {
        node.run(&format!(
            "assert hr://billing/{number} p {number} --key ann"
        ));
        node.run(&format!(
            "alias add hr://billing/{number} hr://name/{number} --key tom"
        ));
    }
    let joined = node.run("alias add hr://name/1 hr://name/2 --key tom");
    assert!(!joined.contains("changes no answer"), "{joined}");
    let rule = "predicate rule set p --prefer ann --strict --key tom --prefix hr://bill";
    says(&node, rule, &["changes no answer yet"]);
    node.run("agent block tom");
    refuses(&node, "alias add hr://1 hr://2 --key tom", "agent unblock");
}

#[test]
fn only_a_curator_in_office_is_told_that_a_decision_ends() {
    let node = node_with_keys();
    let decided = node.json("decide hr://1 p D --reason so --key tom");
    let decision = decided["ids"][0].as_str().unwrap();
    let (second, _) = linked_to(&node, "tom");
    says(
        &node,
        &format!("retract {decision} {second}"),
        &["no curator itself"],
    );
    refuses(
        &node,
        &format!("retract hr://1 p {second}"),
        "no curator itself",
    );
    let stated = node.run(&format!("assert hr://1 p F {second}"));
    assert!(!stated.contains("ends your decision"), "{stated}");
    let own = id(&node, &format!("assert hr://2 p own {second}"));
    refuses(
        &node,
        &format!("record quarantine add {own} --key tom"),
        "your own claim",
    );
    let elsewhere = id(&node, "assert geo://1 p v --key ann");
    let line = format!("record quarantine add {elsewhere} --key tom");
    refuses(&node, &line, "each old and new prefix");
    node.run("agent curator remove tom");
    refuses(&node, "retract hr://1 p D --key tom", "you have retired");
}

#[test]
fn an_effect_names_no_change_that_did_not_happen() {
    let node = node_with_keys();
    let claim = id(&node, "assert a://1 p v --key ann");
    let retraction = id(&node, &format!("retract {claim} --key ann"));
    let in_vain = id(&node, &format!("retract {retraction} --key cat"));
    says(
        &node,
        &format!("retract {in_vain} --key cat"),
        &["nothing to take back"],
    );
    node.run("predicate set p --lens recency --key cat");
    let backdated = "predicate set p --lens consensus --timestamp 2020-01-01 --key cat";
    says(
        &node,
        backdated,
        &["without effect", "the newer definition"],
    );
    node.run("assert a://2 p v --key ann");
    says(&node, "gold add a://3 p G --key cat", &["has no claim yet"]);
}

#[test]
fn revoking_the_last_active_key_says_that_the_retired_ones_return() {
    let node = node_with_keys();
    let (_, key) = linked_to(&node, "ann");
    node.run(&format!("identity succeed {key} --key cat"));
    let warned = node.warns(&format!("identity revoke {key} --key cat"));
    assert!(warned.contains("become active again"), "{warned}");
}

#[test]
fn a_count_says_that_it_includes_a_row_whose_period_is_over() {
    let node = node_with_keys();
    node.run("assert hr://1 away true --valid-to 2020-01-01 --key tom");
    node.run("assert hr://2 away true --key tom");
    let count = "show table --where away=true --count";
    says(&node, count, &["rows\n2", "includes 1 row with a period"]);
    assert_eq!(node.prints(&format!("{count} --valid-at now")), "rows\n1\n");
}

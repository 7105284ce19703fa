//! Lists, searches and learning follow aliases, on each of three nodes and within a key's prefixes.

use crate::access::{NODES, make_key, operator};
use crate::support::cluster::{LONG_DEADLINES, ProcessCluster, until};
use crate::support::{TestRng, alias, claim, key, vote};
use api_types::json::envelope_json;
use model::lens::{Cardinality, PredicatePolicy};
use model::record::{
    Authors, Brief, GoldStandard, Object, OpaqueKind, Predicate, PredicateAlias,
    PredicateDefinition, Retraction, RetractionScope, Subject, Text, Validity,
};
use model::{AgentId, Record, RecordBody, Stamp, Timestamp, acceptance};
use serde_json::{Value, json};
use stemedb_client::NodeClient;

const CURATOR: u8 = 9;
const YEAR_MS: u64 = 365 * 86_400_000;

/// Three nodes with a curator. Its clients have a root key.
pub(crate) struct AliasCluster(pub(crate) ProcessCluster);

impl AliasCluster {
    pub(crate) fn start() -> Self {
        let mut nodes = ProcessCluster::start_with(NODES, &LONG_DEADLINES);
        let (root, _) = make_key(&operator(&nodes), &["root"]);
        for client in nodes.clients.iter_mut().chain(&mut nodes.admins) {
            *client = client.clone().with_key(Some(root.clone()));
        }
        let cluster = Self(nodes);
        let ruling = json!({"ruling": "appoint", "agent_id": agent(CURATOR).to_string()});
        cluster.operate("/v1/admin/authorities", &ruling);
        cluster.clients_with(&["read *"]);
        cluster
    }

    pub(crate) fn operate(&self, path: &str, body: &Value) -> Value {
        let mut answer = Value::Null;
        until("the node does as it is told", || {
            let body = body.to_string();
            let reply = self.0.admins[0].post(path, &[], "application/json", body.as_bytes());
            reply.unwrap().taken().map(|taken| answer = taken)
        });
        answer
    }

    /// Creates a key with `scopes`, and returns a client for each node. Waits until every node
    /// knows the key, and thus all earlier changes to the control state.
    pub(crate) fn clients_with(&self, scopes: &[&str]) -> Vec<NodeClient> {
        let (key, _) = make_key(&operator(&self.0), scopes);
        let clients = self.0.clients.iter();
        let clients = clients.map(|client| client.clone().with_key(Some(key.clone())));
        let clients: Vec<_> = clients.collect();
        for client in &clients {
            until("the node knows the key", || {
                client.get("/v1/aliases", &[]).unwrap().taken().map(drop)
            });
        }
        clients
    }

    /// Stores records, and waits until every node's answers reflect them. Returns their stamps.
    pub(crate) fn store(&self, records: &[Record]) -> Vec<Stamp> {
        let mut stamps = Vec::new();
        let lines = records
            .iter()
            .map(|record| envelope_json(record.envelope()));
        let body = lines.collect::<Vec<_>>().join(&b'\n');
        until("all records are stored", || {
            let reply = self.0.clients[0].post("/v1/records", &[], "application/x-ndjson", &body);
            let receipts = String::from_utf8(reply.unwrap().body).unwrap();
            let stamp = |line: &str| {
                line.parse::<Value>().ok()?["received_at"]
                    .as_str()?
                    .parse::<Stamp>()
                    .ok()
            };
            stamps = receipts.lines().filter_map(stamp).collect();
            (stamps.len() == records.len())
                .then_some(())
                .ok_or(receipts)
        });
        let time = |client, field: &str| {
            let page = get(client, "/v1/query", "prefix=nobody");
            let stamp = page["meta"][field].as_str().unwrap_or("0.0");
            stamp.split('.').next().unwrap().parse::<u64>().unwrap()
        };
        let stored_at = time(&self.0.clients[0], "as_of");
        for client in &self.0.clients {
            until("the records are final", || {
                let is_final = time(client, "stable_at") > stored_at;
                is_final.then_some(()).ok_or("not yet")
            });
        }
        stamps
    }

    pub(crate) fn learn(&self, order: &Value) -> Value {
        self.operate("/v1/admin/learn", order)
    }
}

pub(crate) fn agent(number: u8) -> AgentId {
    AgentId(key(number).verifying_key().to_bytes())
}

/// Builds a record signed by the curator.
pub(crate) fn curated(body: impl FnOnce(Authors, Timestamp) -> RecordBody) -> Record {
    let authors = Authors::new(vec![agent(CURATOR)]).unwrap();
    let body = body(authors, Timestamp::from_ms(5).unwrap());
    acceptance::sign(body, &[key(CURATOR)]).unwrap()
}

pub(crate) fn same(from: &str, to: &str) -> Record {
    alias(&key(CURATOR), from, to)
}

pub(crate) fn same_predicate(from: &str, to: &str) -> Record {
    let [from, to] = [from, to].map(|name| Predicate::new(name).unwrap());
    curated(|authors, timestamp| {
        let alias = PredicateAlias {
            authors,
            timestamp,
            from,
            to,
        };
        RecordBody::Opaque(Box::new(alias.into_opaque()))
    })
}

pub(crate) fn gold(subject: &str, predicate: &str, value: &str) -> Record {
    curated(|authors, timestamp| {
        RecordBody::GoldStandard(Box::new(GoldStandard {
            authors,
            timestamp,
            subject: Subject::new(subject).unwrap(),
            predicate: Predicate::new(predicate).unwrap(),
            object: Object::Text(Text::new(value).unwrap()),
        }))
    })
}

pub(crate) fn retraction(target: &Record) -> Record {
    curated(|authors, timestamp| {
        RecordBody::Retraction(Box::new(Retraction {
            authors,
            timestamp,
            target: target.id(),
            scope: RetractionScope::Global,
            reason: Brief::new("").unwrap(),
        }))
    })
}

pub(crate) fn says(author: u8, subject: &str, predicate: &str, value: &str) -> Record {
    claim(&key(author), subject, predicate, value, 1)
}

/// Signs a copy of `claim` that is valid only in `year`, counted from 1970.
pub(crate) fn in_year(year: u64, author: u8, claim: Record) -> Record {
    let (RecordBody::Assertion(mut claim), _) = claim.into_envelope().into_parts() else {
        panic!("it is no claim");
    };
    let [from, to] =
        [year, year + 1].map(|year| Timestamp::from_ms(year * YEAR_MS).map(Into::into));
    claim.validity = Validity::new(from, to).unwrap();
    acceptance::sign(RecordBody::Assertion(claim), &[key(author)]).unwrap()
}

pub(crate) fn get(client: &NodeClient, path: &str, query: &str) -> Value {
    let pairs = query.split('&').filter_map(|pair| pair.split_once('='));
    let pairs: Vec<_> = pairs.map(|(name, text)| (name, text.to_owned())).collect();
    let mut page = Value::Null;
    until("the node answers", || {
        let reply = client.get(path, &pairs).unwrap();
        let body = String::from_utf8_lossy(&reply.body).into_owned();
        assert!(reply.is_success() || reply.is_worth_retrying(), "{body}");
        page = reply.taken().map_err(|error| error.to_string())?;
        // A node waits only a second for its text index.
        let is_behind = page["index_behind"] == true || page["meta"]["index_behind"] == true;
        (!is_behind).then_some(()).ok_or(body)
    });
    page
}

/// Fetches all pages of a response by following its cursors.
fn pages(client: &NodeClient, path: &str, query: &str) -> Vec<Value> {
    let mut pages = vec![get(client, path, query)];
    loop {
        let last = pages.last().unwrap();
        let Some(cursor) = last["meta"]["cursor"].as_str().or(last["cursor"].as_str()) else {
            return pages;
        };
        assert!(pages.len() < 500, "{query} never ends");
        pages.push(get(client, path, &format!("{query}&cursor={cursor}")));
    }
}

/// Formats an answer of the lens `none` as its subject, predicate and sorted values.
fn row(answer: &Value) -> String {
    let text = |value: &Value| value.as_str().unwrap().to_owned();
    let candidates = answer["candidates"].as_array().unwrap().iter();
    let mut values: Vec<_> = candidates
        .map(|one| text(&one["object"]["value"]))
        .collect();
    values.sort();
    let [subject, predicate] = [&answer["subject"], &answer["predicate"]].map(text);
    format!("{subject} {predicate} {}", values.join(","))
}

fn answers(client: &NodeClient, path: &str, query: &str) -> Vec<Value> {
    let pages = pages(client, path, &format!("aliases=follow&{query}"));
    let answers = pages.iter().map(|page| &page["result"]["answers"]);
    let answers = answers.flat_map(|answers| answers.as_array().unwrap());
    answers.cloned().collect()
}

fn rows(client: &NodeClient, query: &str) -> Vec<String> {
    let answers = answers(client, "/v1/query", &format!("lens=none&{query}"));
    answers.iter().map(row).collect()
}

/// Asserts that every node lists the `expected` rows, each node with a different page size.
#[track_caller]
fn lists(clients: &[NodeClient], query: &str, expected: &[&str]) {
    for (client, limit) in clients.iter().zip([1, 2, 100]) {
        let query = format!("{query}&limit={limit}");
        assert_eq!(rows(client, &query), expected, "{query}");
    }
}

/// Waits until a search on every node finds the `expected` rows, each node with a different page
/// size.
#[track_caller]
fn finds(clients: &[NodeClient], query: &str, expected: &[&str]) {
    for (client, limit) in clients.iter().zip([1, 2, 100]) {
        let query = format!("{query}&aliases=follow&lens=none&limit={limit}");
        until(&query, || {
            let pages = pages(client, "/v1/search", &query);
            let hits = pages.iter().map(|page| &page["result"]["hits"]);
            let hits = hits.flat_map(|hits| hits.as_array().unwrap());
            let mut found: Vec<_> = hits.map(|hit| row(&hit["answer"])).collect();
            found.sort();
            (found == expected).then_some(()).ok_or(found.join("\n"))
        });
    }
}

fn listed_aliases(client: &NodeClient) -> Vec<String> {
    let pages = pages(client, "/v1/aliases", "limit=2");
    let aliases = pages
        .iter()
        .flat_map(|page| page["aliases"].as_array().unwrap());
    let words = |one: &Value| ["kind", "from", "to"].map(|name| one[name].to_string());
    let mut aliases: Vec<_> = aliases
        .map(|one| words(one).join(" ").replace('"', ""))
        .collect();
    aliases.sort();
    aliases
}

/// Builds claims and aliases for countries. Korea has claims under two names. So has Bolivia, but
/// none under its preferred name.
fn countries() -> Vec<Record> {
    vec![
        says(1, "wb://Korea, Rep.", "people", "51"),
        says(1, "wb://Korea, Rep.", "area", "100"),
        says(2, "un://Korea", "people", "52"),
        says(1, "wb://Bolivia", "people", "12"),
        says(2, "un://Plurinational", "people", "12"),
        says(1, "wb://World", "people", "8000"),
        says(2, "un://Vatican", "people", "0"),
        same("wb://Korea, Rep.", "un://Korea"),
        same("wb://Bolivia", "geo://BO"),
        same("un://Plurinational", "geo://BO"),
        alias(&key(1), "wb://World", "un://Vatican"),
    ]
}

#[test]
fn lists_and_searches_show_each_thing_once_until_its_alias_is_retracted() {
    let cluster = AliasCluster::start();
    let clients = &cluster.0.clients;
    let records = countries();
    cluster.store(&records);
    let all = [
        "geo://BO people 12,12",
        "un://Korea area 100",
        "un://Korea people 51,52",
        "un://Vatican people 0",
        "wb://World people 8000",
    ];
    let [bolivia, area, korea, vatican, world] = all;
    lists(clients, "", &all);
    lists(clients, "consistency=all", &all);
    lists(
        clients,
        "predicate=people",
        &[bolivia, korea, vatican, world],
    );
    lists(clients, "prefix=geo://", &[bolivia]);
    let of_bank = [
        "wb://Bolivia people 12,12",
        "wb://Korea, Rep. area 100",
        "wb://Korea, Rep. people 51,52",
        world,
    ];
    lists(clients, "prefix=wb://", &of_bank);
    lists(clients, "prefix=un://&predicate=area", &[area]);
    let of_agent = ["geo://BO people 12", "un://Korea people 52", vatican];
    lists(clients, &format!("agent={}", agent(2)), &of_agent);
    let contested = answers(&clients[1], "/v1/skeptic", "verdict=contested");
    assert_eq!(
        Vec::from_iter(contested.iter().map(|one| &one["subject"])),
        ["un://Korea"]
    );
    let plain = get(&clients[2], "/v1/query", "predicate=people");
    assert_eq!(plain["result"]["answers"].as_array().unwrap().len(), 6);

    finds(clients, "q=people", &[bolivia, korea, vatican, world]);
    finds(clients, "q=plurinational", &[bolivia]);
    finds(clients, "q=area&prefix=un://", &[area]);
    finds(clients, "q=52&subject=wb://Korea, Rep.", &[of_bank[2]]);

    let one = "subject=un://Korea&predicate=people";
    lists(clients, one, &[korea]);
    let before = get(&clients[0], "/v1/query", one)["meta"]["as_of"].clone();
    cluster.store(&[retraction(&records[7])]);
    lists(clients, one, &["un://Korea people 52"]);
    lists(clients, "prefix=un://K", &["un://Korea people 52"]);
    let earlier = format!("prefix=un://K&as_of={}", before.as_str().unwrap());
    lists(clients, &earlier, &[area, korea]);
    assert_eq!(
        listed_aliases(&clients[2]),
        [
            "subject un://Plurinational geo://BO",
            "subject wb://Bolivia geo://BO"
        ]
    );

    // The answer is cached by now, and a new alias must invalidate it.
    cluster.store(&[same("un://Vatican", "un://Korea")]);
    lists(clients, one, &["un://Korea people 0,52"]);
}

/// The order matters: the first two steps list whole schemes, while the others read only their own
/// subjects.
#[test]
fn every_read_follows_aliases() {
    let cluster = AliasCluster::start();
    a_key_follows_only_aliases_between_names_that_it_may_read(&cluster);
    gold_and_votes_under_any_name_count_for_the_thing(&cluster);
    predicates_are_joined_under_the_preferred_name_and_its_definition(&cluster);
    references_agree_through_the_aliases_that_a_key_may_read(&cluster);
    a_long_list_is_whole_and_a_thing_with_too_many_names_is_reported(&cluster);
    a_cached_joined_answer_is_that_of_all_owners(&cluster);
}

fn a_cached_joined_answer_is_that_of_all_owners(cluster: &AliasCluster) {
    let query = "subject=kept://a&predicate=town&aliases=follow";
    let hits = || -> f64 {
        let of_node = |node| cluster.0.metric(node, "stemedb_cache_hits_total");
        (0..NODES).map(of_node).sum()
    };
    let other = says(2, "kept://b", "town", "Quito");
    let joining = same("kept://b", "kept://a");
    for records in [
        vec![says(1, "kept://a", "town", "Lima"), other, joining.clone()],
        vec![says(3, "kept://b", "town", "Quito")],
        vec![
            says(4, "kept://b", "seat", "Lima"),
            same_predicate("seat", "town"),
        ],
        vec![gold("kept://b", "seat", "Cusco")],
        vec![retraction(&joining)],
    ] {
        cluster.store(&records);
        let expected = get(
            &cluster.0.clients[0],
            "/v1/query",
            &format!("{query}&consistency=all"),
        );
        let hits_before = hits();
        // Among three nodes, any two partitions have an owner in common.
        until("an answer comes from a cache", || {
            for client in &cluster.0.clients {
                let page = get(client, "/v1/query", query);
                assert_eq!(page["result"], expected["result"]);
                assert_eq!(page["meta"]["names"], expected["meta"]["names"]);
            }
            (hits() > hits_before).then_some(()).ok_or("not yet")
        });
    }
}

fn a_key_follows_only_aliases_between_names_that_it_may_read(cluster: &AliasCluster) {
    cluster.store(&countries());
    let clients = cluster.clients_with(&["read wb://", "read un://"]);
    // Bolivia's two names stay separate, because only a hidden name links them.
    let both = [
        "un://Korea area 100",
        "un://Korea people 51,52",
        "un://Plurinational people 12",
        "un://Vatican people 0",
        "wb://Bolivia people 12",
        "wb://World people 8000",
    ];
    lists(&clients, "", &both);
    lists(&clients, "prefix=geo://", &[]);
    finds(&clients, "q=people", &both[1..]);
    assert_eq!(
        listed_aliases(&clients[0]),
        ["subject wb://Korea, Rep. un://Korea"]
    );

    let clients = cluster.clients_with(&["read wb://"]);
    let own = ["wb://Korea, Rep. area 100", "wb://Korea, Rep. people 51"];
    lists(&clients, "", &[both[4], own[0], own[1], both[5]]);
    finds(&clients, "q=korea", &own);
    finds(&clients, "q=52", &[]);
    assert_eq!(listed_aliases(&clients[1]), [""; 0]);

    // Each of these prefixes matches exactly one subject.
    let clients = cluster.clients_with(&["read geo://BO", "read wb://Bolivia"]);
    lists(&clients, "", &["geo://BO people 12"]);
    lists(&clients, "prefix=wb", &["wb://Bolivia people 12"]);
}

fn predicates_are_joined_under_the_preferred_name_and_its_definition(cluster: &AliasCluster) {
    let clients = &cluster.0.clients;
    let many = curated(|authors, timestamp| {
        let definition = PredicateDefinition {
            authors,
            timestamp,
            predicate: Predicate::new("drinks").unwrap(),
            cardinality: Cardinality::Many,
            description: Brief::new("").unwrap(),
            object_type: None,
            unit: Brief::new("").unwrap(),
            policy: PredicatePolicy::default(),
        };
        RecordBody::Opaque(Box::new(definition.into_opaque()))
    });
    let mut records = vec![
        same_predicate("sips", "drinks"),
        same_predicate("age", "years"),
        same("p://anne", "p://ann"),
        many,
        says(1, "p://ann", "drinks", "tea"),
        claim(&key(1), "p://anne", "sips", "milk", 2),
        says(1, "p://ann", "age", "30"),
        says(2, "p://anne", "years", "31"),
        says(1, "p://bob", "age", "40"),
        says(1, "p://bob", "sips", "beer"),
    ];
    // These predicates sort between the two names of an aliased predicate, so that no single scan
    // sees both.
    let between: Vec<_> = (10..50)
        .map(|number| format!("p://bob m{number} x"))
        .collect();
    records.extend((10..50).map(|number| says(1, "p://bob", &format!("m{number}"), "x")));
    cluster.store(&records);
    let ann = ["p://ann drinks milk,tea", "p://ann years 30,31"];
    let mut bob = vec!["p://bob drinks beer"];
    bob.extend(between.iter().map(String::as_str));
    bob.push("p://bob years 40");
    lists(clients, "prefix=p://", &[&ann, bob.as_slice()].concat());
    lists(clients, "subject=p://bob", &bob);
    lists(clients, "predicate=drinks", &[ann[0], bob[0]]);
    lists(
        clients,
        "predicate=sips",
        &["p://ann sips milk,tea", "p://bob sips beer"],
    );
    lists(
        clients,
        "subject=p://bob&predicate=years",
        &["p://bob years 40"],
    );
    finds(clients, "predicate=years", &[ann[1], "p://bob years 40"]);
    finds(clients, "q=beer", &[bob[0]]);
    assert!(listed_aliases(&clients[1]).contains(&"predicate age years".to_owned()));

    cluster.store(&[retraction(&records[0])]);
    lists(clients, "predicate=drinks", &["p://ann drinks tea"]);
}

fn gold_and_votes_under_any_name_count_for_the_thing(cluster: &AliasCluster) {
    let mut records = countries();
    records.extend([
        vote(&key(3), "wb://Korea, Rep.", records[0].id()),
        vote(&key(3), "un://Korea", records[2].id()),
        gold("wb://Bolivia", "people", "13"),
    ]);
    cluster.store(&records);
    for client in &cluster.0.clients {
        let decided = answers(client, "/v1/query", "prefix=geo://&lens=evidence");
        assert_eq!(decided[0]["winner"]["object"]["value"], "13");
        let voted = |query| {
            answers(
                client,
                "/v1/query",
                &format!("{query}&predicate=people&lens=vote_aware_consensus"),
            )
        };
        assert_eq!(voted("limit=100")[1], voted("subject=un://Korea")[0]);
    }
}

fn a_long_list_is_whole_and_a_thing_with_too_many_names_is_reported(cluster: &AliasCluster) {
    const THINGS: usize = 150;
    let mut records = vec![
        says(1, "many://0", "is", "x"),
        says(2, "many://1", "is", "y"),
    ];
    records.extend((1..=256).map(|name| same(&format!("many://{name}"), "many://0")));
    let mut expected = Vec::new();
    for thing in 0..THINGS {
        // The aliases sort in the opposite order to the preferred names.
        let [name, other] = [format!("t://z{thing:03}"), format!("t://a{}", 999 - thing)];
        records.extend([says(1, &name, "is", "x"), says(2, &other, "is", "y")]);
        records.push(same(&other, &name));
        expected.push(format!("{name} is x,y"));
    }
    cluster.store(&records);
    for (client, limit) in cluster.0.clients.iter().zip([7, 100, 1_000]) {
        assert_eq!(
            rows(client, &format!("prefix=t://&limit={limit}")),
            expected
        );
    }
    let page = get(
        &cluster.0.clients[0],
        "/v1/query",
        "prefix=many://&aliases=follow",
    );
    assert_eq!(
        page["meta"]["too_many_names"],
        json!(["many://0", "many://1"])
    );
    let table = |query| get(&cluster.0.clients[1], "/v1/table", query);
    assert_eq!(table("prefix=many://")["meta"]["gaps"][0]["count"], 2);
    let by_other_name = table("prefix=t://&where=subject = t://a999");
    assert_eq!(by_other_name["result"]["rows"][0]["subject"], "t://z000");
}

/// Each claim is made twice: under one name in `one://`, and under any of several in `all://`.
#[test]
#[ignore = "a slow variant"]
fn a_table_of_joined_rows_is_that_of_the_same_claims_under_one_name() {
    let cluster = AliasCluster::start();
    let mut chance = TestRng(68);
    let mut records = vec![same_predicate("hue", "colour")];
    for thing in 0..400 {
        let names = [
            format!("all://m{thing}"),
            format!("all://a{}", 999 - thing),
            format!("far://{thing}"),
        ];
        let names = &names[..=chance.below(3)];
        records.extend(names[1..].iter().map(|it| same(it, &names[0])));
        for (author, predicate) in [1, 2, 3]
            .into_iter()
            .flat_map(|it| [(it, "colour"), (it, "size"), (it, "tone")])
        {
            let value = ["x", "y"][chance.below(2)];
            let spelled = [predicate, "hue"][usize::from(predicate == "colour") * chance.below(2)];
            records.push(says(author, &format!("one://m{thing}"), predicate, value));
            records.push(says(
                author,
                &names[chance.below(names.len())],
                spelled,
                value,
            ));
        }
    }
    cluster.store(&records);
    let queries = [
        "limit=1000&marks=true",
        "limit=150&columns=hue",
        "limit=1000&where=colour=x&columns=size",
        "limit=1000&consistency=all",
    ];
    for (client, query) in cluster.0.clients.iter().cycle().zip(queries) {
        let [one, all] = ["one://", "all://"].map(|prefix| {
            let rows = crate::resolved_table::rows(client, &format!("prefix={prefix}&{query}"));
            Vec::from_iter(rows.iter().map(|it| it.to_string().replace(prefix, "")))
        });
        assert!(one.len() > 150, "{query}");
        assert_eq!(all, one, "{query}");
    }
}

#[test]
#[ignore = "a slow variant"]
fn learning_compares_claims_across_names_and_within_each_period() {
    let cluster = AliasCluster::start();
    let mut records = vec![same_predicate("pop", "people")];
    for year in 0..6 {
        let truth = format!("truth of {year}");
        let claims = [
            (1, says(1, "c://one", "people", &truth)),
            (2, says(2, "c://two", "pop", &truth)),
            (3, says(3, "x://three", "people", "a guess")),
        ];
        records.extend(claims.map(|(author, claim)| in_year(year, author, claim)));
    }
    // This gold standard has no period, so it judges no claim about a particular year.
    records.push(gold("c://one", "people", "a guess"));
    cluster.store(&records);
    let dry_run = json!({"dry_run": true});
    assert_eq!(cluster.learn(&dry_run)["questions"], 0);

    cluster.store(&[same("c://two", "c://one"), same("x://three", "c://one")]);
    let year = format!("valid_at={}", 2 * YEAR_MS);
    lists(
        &cluster.0.clients,
        &year,
        &["c://one people a guess,truth of 2,truth of 2"],
    );
    let record = |report: &Value, author: u8| {
        let mut authors = report["authors"].as_array().unwrap().iter();
        let found = authors.find(|one| one["agent_id"] == agent(author).to_string());
        found.map(|found| format!("{} of {}", found["right"], found["of"]))
    };
    let report = cluster.learn(&json!({}));
    assert_eq!(report["questions"], 6);
    let records = [1, 2, 3].map(|author| record(&report, author).unwrap());
    assert_eq!(records, ["6 of 6", "6 of 6", "0 of 6"]);
    assert_eq!(cluster.learn(&json!({"check": true}))["status"], "verified");
    let of_prefix = cluster.learn(&json!({"dry_run": true, "prefix": "c://"}));
    assert_eq!(
        (&of_prefix["questions"], record(&of_prefix, 3)),
        (&json!(6), None)
    );
}

fn references_agree_through_the_aliases_that_a_key_may_read(cluster: &AliasCluster) {
    let born = |author, place: &str| {
        let plain = claim(&key(author), "who://kipling", "born_in", place, 1);
        let mut body = plain.body().assertion().unwrap().clone();
        body.object = Object::Reference(Subject::new(place).unwrap());
        acceptance::sign(body.into(), &[key(author)]).unwrap()
    };
    let opposing = |clients: &[NodeClient]| -> Vec<_> {
        let ask = |client| {
            answers(
                client,
                "/v1/query",
                "subject=who://kipling&predicate=born_in",
            )
        };
        clients
            .iter()
            .map(|client| ask(client)[0]["opposing"].clone())
            .collect()
    };
    cluster.store(&[born(1, "geo://Bombay"), born(2, "geo://Mumbai")]);
    assert_eq!(opposing(&cluster.0.clients), [1; 3]);
    cluster.store(&[same("geo://Bombay", "geo://Mumbai")]);
    assert_eq!(opposing(&cluster.0.clients), [0; 3]);
    assert_eq!(opposing(&cluster.clients_with(&["read who://"])), [1; 3]);
}

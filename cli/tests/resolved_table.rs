//! The resolved table agrees with queries, at three nodes with keys and in pages of any size.

use crate::aliased_reads::{AliasCluster, get, gold, in_year, same, same_predicate, says};
use crate::disputes::{surveyed, taken_back};
use crate::support::cluster::{TIMEOUT, until, until_within};
use crate::support::folder::NodeFolder;
use crate::support::{claim, key};
use crate::timelines::measured;
use api_types::json::envelope_json;
use model::Record;
use parquet::file::reader::{FileReader as _, SerializedFileReader};
use serde_json::{Value, json};
use std::collections::BTreeMap;
use std::io::Write as _;
use stemedb_client::NodeClient;

const YEARS: u64 = 300;

#[test]
fn the_table_is_the_same_at_every_node_and_in_every_form() {
    let mut cluster = AliasCluster::start();
    let before = cluster
        .store(&[random_claims(), airports()].concat())
        .into_iter()
        .max()
        .unwrap();
    let first = rows(&cluster.0.clients[0], "prefix=r://&marks=true");
    cells_are_the_answers_of_queries(&cluster);
    pages_and_conditions_select_from_one_table(&cluster.0.clients[1]);
    airports_are_asked_for(&cluster.0.clients[2]);
    files_have_typed_columns(&cluster.0.clients[2]);

    cluster.store(&[
        same("r://a/1", "r://b/2"),
        same("r://a/3", "r://a/4"),
        same_predicate("y", "z"),
        same("land://Peru", "land://PE"),
    ]);
    cells_are_the_answers_of_queries(&cluster);
    pages_and_conditions_select_from_one_table(&cluster.0.clients[1]);
    assert_eq!(
        subjects(&cluster.0.clients[0], "where=land refers to land://Peru"),
        ["air://CUZ", "air://JUL", "air://LIM"]
    );
    an_erased_dispute_is_gone_at_every_node(&cluster);

    let file = |client: &NodeClient| {
        let reply = client
            .get("/v1/table.parquet", &[("prefix", "r://".to_owned())])
            .unwrap();
        assert!(reply.is_success(), "{}", reply.refusal());
        reply.body
    };
    let with_all_nodes = file(&cluster.0.clients[2]);
    cluster.0.kill(2);
    assert_eq!(
        rows(
            &cluster.0.clients[0],
            &format!("prefix=r://&marks=true&as_of={before}")
        ),
        first
    );
    assert!(file(&cluster.0.clients[0]) == with_all_nodes);
}

#[test]
fn a_filter_by_a_rare_value_needs_no_scan() {
    let node = NodeFolder::start();
    let client = NodeClient::new(&node.node.url).unwrap();
    // The first stretch of a scan would fill the page, and end before the last of these claims.
    let claims = (0..2_100).map(|it| {
        let column = if it < 100 { "code" } else { "other" };
        says(1, &format!("v://{}", it % 100), column, &format!("c{it}"))
    });
    let lines = Vec::from_iter(claims.map(|it| envelope_json(it.envelope()))).join(&b'\n');
    client
        .post("/v1/records", &[], "application/x-ndjson", &lines)
        .unwrap();
    let page = |condition| get(&client, "/v1/table", &format!("where={condition}&limit=1"));
    let scanned = page("code contains c0");
    assert!(scanned["meta"]["cursor"].is_string());
    // The indexer has a low priority, so it is slow on a busy machine.
    until_within(10 * TIMEOUT, "no further row can follow", || {
        // A search waits for the index, which leaves the processor to the indexer.
        get(&client, "/v1/search", "q=c0");
        let page = page("code = c0");
        assert_eq!(page["result"], scanned["result"]);
        page["meta"]["cursor"].is_null().then_some(()).ok_or(page)
    });
}

#[test]
fn a_filter_by_a_rare_value_gives_the_rows_of_a_scan() {
    let mut cluster = AliasCluster::start();
    let subject = |number: usize| format!("v://a/{number:03}");
    let city = |author, number, name| says(author, &subject(number), "city", name);
    let gone = says(1, &subject(204), "gone", "soon");
    let mut records = Vec::from_iter((70..210).map(|number| city(1, number, "Lima")));
    records.extend([
        says(1, "v://a/0", "city", "Cusco"),
        says(1, "v://a/spelt", "city", "NEW-YORK"),
        says(1, "v://a/town", "town", "New York"),
        says(1, "w://outside", "city", "New York"),
        says(1, "v://a/joined", "note", "has another name"),
        in_year(30, 1, says(1, "v://a/dated", "city", "New York")),
        city(2, 200, "Lima"),
        city(3, 200, "New York"),
        gold(&subject(201), "city", "new york"),
        measured(1, &subject(202), 5.0, "kg"),
        measured(1, &subject(203), 5_000.0, "g"),
        measured(1, &subject(204), 7.0, "m"),
        taken_back(&gone),
        gone,
    ]);
    let before = cluster.store(&records).into_iter().max().unwrap();
    cluster.store(&[
        same_predicate("town", "city"),
        same("w://outside", "v://a/joined"),
        claim(&key(1), "v://a/spelt", "city", "Quito", 9),
    ]);
    let mut clients = cluster.0.clients.iter().cycle();
    for (terms, count) in [
        ("where=city = New York", 4),
        (&format!("where=city = New York&as_of={before}"), 3),
        ("where=town in (Quito, Cusco)", 2),
        ("where=city = Nowhere&columns=city,is,nmae", 0),
        ("where=gone = never", 0),
        ("where=is = 5,000", 1),
        ("where=is = 5 kg", 2),
        ("where=is > 1 kg and city = lima", 2),
    ] {
        let client = clients.next().unwrap();
        let [narrowed, scanned] = ["one", "all"].map(|consistency| {
            let query = format!("prefix=v://a/&{terms}&consistency={consistency}");
            let meta = &get(client, "/v1/table/count", &query)["meta"];
            (rows(client, &query), json!([meta["absent"], meta["gaps"]]))
        });
        assert_eq!(narrowed, scanned, "{terms}");
        assert_eq!(narrowed.0.len(), count, "{terms}");
    }
    cluster.0.kill(2);
    let paged = "prefix=v://a/&where=city = New York&limit=1";
    assert_eq!(rows(&cluster.0.clients[0], paged).len(), 4);
}

/// Starts a node on which `t://b` has a figure for each of `YEARS`, and a long undated text.
fn long_series() -> (NodeFolder, NodeClient) {
    let node = NodeFolder::start();
    let client = NodeClient::new(&node.node.url).unwrap();
    let yearly = (1..=YEARS).map(|year| in_year(year, 1, measured(1, "t://b", year as f64, "m")));
    let undated = [
        says(1, "t://a", "about", "before"),
        says(1, "t://b", "about", &"x".repeat(60_000)),
        says(1, "t://c", "about", "after"),
    ];
    let lines = yearly.chain(undated).map(|it| envelope_json(it.envelope()));
    let lines = Vec::from_iter(lines).join(&b'\n');
    client
        .post("/v1/records", &[], "application/x-ndjson", &lines)
        .unwrap();
    (node, client)
}

#[test]
fn a_text_that_every_period_repeats_shortens_the_page() {
    let (_node, client) = long_series();
    let page = get(&client, "/v1/table", "limit=1000");
    assert!(page["result"]["rows"].as_array().unwrap().len() < 200);
    assert!(page["meta"]["cursor"].is_string());
}

#[test]
#[ignore = "a slow variant"]
fn a_subject_that_exceeds_the_memory_budget_is_read_in_parts() {
    let (_node, client) = long_series();
    let years = |query| {
        let rows = rows(&client, query).into_iter();
        Vec::from_iter(rows.map(|row| row["cells"]["is"]["value"].as_u64().unwrap_or(0)))
    };
    assert_eq!(years("limit=1000"), Vec::from_iter((0..=YEARS).chain([0])));
    assert_eq!(years("limit=200&where=is > 50"), Vec::from_iter(51..=YEARS));
    // All rows have the same sort key, so only their numbers tell them apart.
    assert_eq!(
        years("limit=200&subject=t://b&order=subject"),
        Vec::from_iter(1..=YEARS)
    );
    assert_eq!(
        get(&client, "/v1/table/count", "")["result"]["rows"],
        YEARS + 2
    );
    let stream = client
        .get("/v1/table/changes?from=start&follow=false", &[])
        .unwrap();
    let changes = String::from_utf8_lossy(&stream.body);
    let shown = ["t://a", "t://b", "t://c", "too_large"].map(|it| changes.contains(it));
    assert_eq!(shown, [true, false, true, true], "{changes}");

    client
        .submit(&says(2, "t://b", "is", &"x".repeat(60_000)))
        .unwrap();
    let periods = "subject=t://b&predicate=is&valid_at=each&limit=1000&lens=none";
    let page = get(&client, "/v1/query", periods);
    assert!((100..200).contains(&page["result"]["answers"].as_array().unwrap().len()));
}

#[test]
fn an_order_by_another_column_adds_no_rows() {
    let node = NodeFolder::start();
    let client = NodeClient::new(&node.node.url).unwrap();
    let yearly = |year, subject: &str, predicate: &str, value: &str| {
        in_year(year, 1, claim(&key(1), subject, predicate, value, 2))
    };
    for record in [
        says(1, "o://bare", "name", "Bare"),
        says(1, "o://nameless", "rank", "a"),
        says(1, "o://plain", "name", "Plain"),
        says(1, "o://plain", "rank", "d"),
        says(1, "o://ranked", "name", "Ranked"),
        yearly(30, "o://ranked", "rank", "z"),
        yearly(32, "o://ranked", "rank", "c"),
        yearly(30, "o://renamed", "name", "Old"),
        yearly(32, "o://renamed", "name", "New"),
        yearly(30, "o://renamed", "rank", "e"),
        says(1, "o://renamed", "rank", "b"),
    ] {
        client.submit(&record).unwrap();
    }
    let sorted = rows(&client, "prefix=o://&columns=name&order=rank&limit=2");
    let names = Vec::from_iter(sorted.iter().map(|row| &row["cells"]["name"]["value"]));
    assert_eq!(
        json!(names),
        json!(["New", "Ranked", "Plain", "Old", "Bare"])
    );
    let missing = "prefix=o://&columns=name&where=name is missing&order=rank";
    assert_eq!(subjects(&client, missing), ["o://nameless"]);

    // Both passes that produce the CSV file must use the same name for an aliased column.
    node.add_curator();
    node.run("alias add place rank --predicate --key cat");
    let terms = [
        ("subject", "o://plain".to_owned()),
        ("order", "place".to_owned()),
    ];
    let file = client.get("/v1/table.csv", &terms).unwrap();
    assert_eq!(file.body, b"subject,name,place\no://plain,Plain,d\n");
}

#[test]
fn a_mistyped_column_is_named_under_an_order_with_a_limit() {
    let node = NodeFolder::start();
    let client = NodeClient::new(&node.node.url).unwrap();
    for subject in ["m://a", "m://b"] {
        client.submit(&says(1, subject, "name", "Lima")).unwrap();
    }
    let warned = node.warns("show table --predicate name --order nmae --limit 1");
    assert!(warned.contains("No value holds for nmae."), "{warned}");
    assert!(!warned.contains("for name"), "{warned}");
}

/// Generates single values, lists and yearly values on a few subjects of two teams, and retracts
/// some.
pub(crate) fn random_claims() -> Vec<Record> {
    let mut records = vec![gold("r://a/0", "x", "gold")];
    for step in 0..=u8::MAX {
        let [team, subject, predicate, author, value, kind, time, ..] =
            model::canonical::id_of(&[step]).0;
        let subject = format!("r://{}/{}", ["a", "b"][usize::from(team % 2)], subject % 10);
        let predicate = ["x", "y", "z", "yearly"][usize::from(predicate % 4)];
        let value = ["red", "green", "blue"][usize::from(value % 3)];
        let author = 1 + author % 3;
        let mut stated = claim(&key(author), &subject, predicate, value, (time % 2).into());
        if predicate == "yearly" {
            stated = in_year((30 + kind % 3).into(), author, stated);
        }
        records.extend((kind % 8 == 0).then(|| taken_back(&stated)));
        records.push(stated);
    }
    records
}

fn airports() -> Vec<Record> {
    let all = [
        ("CUZ", "PE", 3_310.0, "m"),
        ("JUL", "PE", 12_552.0, "ft"),
        ("LIM", "PE", 3_400.0, "cm"),
        ("LPB", "BO", 4_061.0, "m"),
        ("XXX", "BO", 5.0, "kg"),
    ];
    let claims = all.map(|(code, land, number, unit)| {
        let subject = format!("air://{code}");
        [
            measured(1, &subject, number, unit),
            says(1, &subject, "land", &format!("land://{land}")),
        ]
    });
    [
        claims.concat(),
        vec![
            says(1, "air://LIM", "name", "=Lima"),
            says(1, "gone://a", "is", "a"),
            says(2, "gone://a", "is", "b"),
        ],
    ]
    .concat()
}

pub(crate) fn rows(client: &NodeClient, query: &str) -> Vec<Value> {
    let mut page = get(client, "/v1/table", query);
    let mut rows = Vec::new();
    loop {
        rows.append(page["result"]["rows"].as_array_mut().unwrap());
        let Some(cursor) = page["meta"]["cursor"].as_str() else {
            return rows;
        };
        page = get(client, "/v1/table", &format!("{query}&cursor={cursor}"));
    }
}

fn subjects(client: &NodeClient, query: &str) -> Vec<Value> {
    rows(client, query)
        .iter()
        .map(|row| row["subject"].clone())
        .collect()
}

fn items(value: &Value) -> Vec<&str> {
    let items = value
        .as_array()
        .map_or(std::slice::from_ref(value), Vec::as_slice);
    items.iter().filter_map(Value::as_str).collect()
}

fn cells_are_the_answers_of_queries(cluster: &AliasCluster) {
    let terms = "prefix=r://&valid_at=2001-06-01&aliases=follow&limit=1000";
    for client in cluster
        .0
        .clients
        .iter()
        .chain(&cluster.clients_with(&["read r://a", "read r://b/5"]))
    {
        let answers = |path, more| {
            get(client, path, &format!("{terms}&{more}"))["result"]["answers"]
                .as_array()
                .unwrap()
                .clone()
        };
        let question = |it: &Value| format!("{} {}", it["subject"], it["predicate"]);
        let contested = Vec::from_iter(
            answers("/v1/skeptic", "verdict=contested")
                .iter()
                .map(question),
        );
        let mut expected = BTreeMap::new();
        for answer in answers("/v1/query", "")
            .iter()
            .filter(|it| it["winner"].is_object())
        {
            let held = answer["beside"]
                .as_array()
                .unwrap()
                .iter()
                .chain([&answer["winner"]]);
            let mut values = Vec::from_iter(held.flat_map(|it| items(&it["object"]["value"])));
            values.sort_unstable();
            expected.insert(
                question(answer),
                json!([
                    values,
                    answer["tie"] == true,
                    contested.contains(&question(answer))
                ]),
            );
        }
        let table = rows(client, &format!("{terms}&marks=true"));
        let mut cells = BTreeMap::new();
        for row in &table {
            for (name, cell) in row["cells"].as_object().unwrap() {
                cells.insert(
                    format!("{} {name:?}", row["subject"]),
                    json!([
                        items(&cell["value"]),
                        cell["tie"] == true,
                        cell["contested"] == true
                    ]),
                );
            }
        }
        assert!(expected.len() > contested.len() && !contested.is_empty());
        assert_eq!(cells, expected);
        assert_eq!(
            get(client, "/v1/table/count", terms)["result"]["rows"],
            table.len()
        );
    }
}

fn pages_and_conditions_select_from_one_table(client: &NodeClient) {
    let table = |more: &str| {
        rows(
            client,
            &format!("prefix=r://&marks=true&sources=true&{more}"),
        )
    };
    let all = table("limit=1000");
    for more in ["limit=1", "limit=2", "consistency=all"] {
        assert_eq!(table(more), all, "{more}");
    }
    let assert_selects = |condition: &str, is_met: &dyn Fn(&Value) -> bool| {
        let expected = Vec::from_iter(all.iter().filter(|row| is_met(&row["cells"])).cloned());
        assert!((1..all.len()).contains(&expected.len()), "{condition}");
        assert_eq!(
            table(&format!("limit=3&where={condition}")),
            expected,
            "{condition}"
        );
    };
    assert_selects("x = RED", &|cells| {
        items(&cells["x"]["value"]).contains(&"red")
    });
    assert_selects("yearly = red", &|cells| {
        items(&cells["yearly"]["value"]).contains(&"red")
    });
    assert_selects("x is contested", &|cells| cells["x"]["contested"] == true);
    for condition in ["nope is missing", "period is missing"] {
        let mut found = table(&format!("columns=x&where={condition}"));
        found.retain(|row| row["cells"]["x"].is_object());
        assert_eq!(found, table("columns=x"), "{condition}");
    }
    let mut sorted = all.clone();
    sorted.sort_by_key(|row| {
        std::cmp::Reverse(
            items(&row["cells"]["x"]["value"])
                .first()
                .map(ToString::to_string),
        )
    });
    assert_eq!(table("order=x desc&limit=7"), sorted);
    for chosen in ["columns=x", "columns=yearly", "columns=subject"] {
        let mut sorted = table(&format!("{chosen}&order=y,yearly desc"));
        let mut unsorted = table(chosen);
        sorted.sort_by_key(Value::to_string);
        unsorted.sort_by_key(Value::to_string);
        assert_eq!(sorted, unsorted, "{chosen}");
    }
}

fn airports_are_asked_for(client: &NodeClient) {
    let high = "prefix=air://&where=is > 3,000 m";
    assert_eq!(
        subjects(
            client,
            &format!("{high} and land = land://PE&order=is desc")
        ),
        ["air://JUL", "air://CUZ"]
    );
    assert_eq!(
        subjects(client, "prefix=air://L&columns=name&where=name is missing"),
        ["air://LPB"]
    );
    let counted = get(client, "/v1/table/count", &format!("{high}&group=land"));
    assert_eq!(
        counted["result"]["groups"],
        json!([{"value": "land://PE", "rows": 2}, {"value": "land://BO", "rows": 1}])
    );
    let gap = &counted["meta"]["gaps"][0];
    assert_eq!(
        json!([gap["reason"], gap["count"]]),
        json!(["incomparable", 1])
    );
    assert_eq!(
        get(client, "/v1/table", "columns=name&where=lnad = x")["meta"]["absent"],
        json!(["lnad"])
    );
    let refused = client
        .get("/v1/table", &[("where", "a = 1 and b ~ 2".to_owned())])
        .unwrap();
    assert!(refused.refuses("where") && refused.refusal().to_string().contains("“b ~ 2”"));
}

fn files_have_typed_columns(client: &NodeClient) {
    let terms = [("prefix", "air://L"), ("columns", "name, is")]
        .map(|(name, text)| (name, text.to_owned()));
    let csv = String::from_utf8(client.get("/v1/table.csv", &terms).unwrap().body).unwrap();
    assert_eq!(
        csv,
        "subject,name,is (cm),is (m)\nair://LIM,'=Lima,3400,\nair://LPB,,,4061\n"
    );
    let unnamed = [("columns", "name, land"), ("where", "is > 4000 m")];
    let unnamed = unnamed.map(|(name, text)| (name, text.to_owned()));
    assert_eq!(
        String::from_utf8(client.get("/v1/table.csv", &unnamed).unwrap().body).unwrap(),
        "subject,name,land\nair://LPB,,land://BO\n"
    );
    let mut file = tempfile::tempfile().unwrap();
    file.write_all(&client.get("/v1/table.parquet", &terms).unwrap().body)
        .unwrap();
    let file = SerializedFileReader::new(file).unwrap();
    let first = file.get_row_iter(None).unwrap().next().unwrap().unwrap();
    assert_eq!(
        first.to_string(),
        r#"{subject: "air://LIM", name: "=Lima", is (cm): 3400, is (m): null}"#
    );

    let no_rows = [&terms[..], &[("where", "name = Nowhere".to_owned())]].concat();
    let mut empty = tempfile::tempfile().unwrap();
    empty
        .write_all(&client.get("/v1/table.parquet", &no_rows).unwrap().body)
        .unwrap();
    let empty = SerializedFileReader::new(empty).unwrap();
    let [empty, full] = [&empty, &file].map(|it| it.metadata().file_metadata());
    assert_eq!((empty.num_rows(), empty.schema()), (0, full.schema()));
}

fn an_erased_dispute_is_gone_at_every_node(cluster: &AliasCluster) {
    for total in [1, 0] {
        for client in &cluster.0.clients {
            until("the disputes are counted", || {
                let page = surveyed(client, "/v1/contested", "prefix=gone://");
                (page["result"]["total"] == total).then_some(()).ok_or(page)
            });
        }
        cluster.operate("/v1/admin/erase/subject", &json!({"subject": "gone://a"}));
    }
}

#[test]
fn statements_have_the_values_that_count_in_each_period() {
    let node = NodeFolder::start();
    let client = NodeClient::new(&node.node.url).unwrap();
    let yearly = |year, value: &str| in_year(year, 1, claim(&key(1), "v://a", "size", value, 2));
    let named = |value: &str, time| claim(&key(1), "v://a", "name", value, time);
    let records = [
        yearly(30, "small"),
        yearly(32, "large"),
        named("Old", 1),
        named("New", 2),
    ];
    for record in records {
        client.submit(&record).unwrap();
    }
    let page = client.statements(&[("values", "true".to_owned())]).next();
    let statements = page.unwrap().unwrap().result.statements;
    let cells = statements.iter().flat_map(|it| &it.cells);
    let mut cells = Vec::from_iter(cells.map(|it| (it.valid_from, &it.value)));
    cells.sort_by_key(|(from, _)| *from);
    let values = Vec::from_iter(
        cells
            .iter()
            .map(|(from, value)| json!([from.is_some(), value])),
    );
    assert_eq!(
        json!(values),
        json!([[false, "New"], [true, "small"], [true, "large"]])
    );
}

//! Timeline views agree with plain queries, on three nodes with access keys and a page size of one.

use crate::aliased_reads::{
    AliasCluster, get, gold, in_year, retraction, same, same_predicate, says,
};
use crate::disputes::{change, held, later, paged, rows, surveyed, taken_back};
use crate::support::cluster::until;
use crate::support::{claim, key};
use model::record::{FiniteNumber, Lifecycle, Meta, Object, Subject, Vector};
use model::{Assertion, Record, RecordBody, Stamp, acceptance};
use serde_json::Value;
use stemedb_client::NodeClient;

#[test]
fn the_views_of_a_timeline_agree_with_queries() {
    let cluster = AliasCluster::start();
    a_random_past_is_told_alike(&cluster, 0);
    a_long_series_loses_no_period(&cluster);
    a_vector_of_another_length_is_refused(&cluster);
    a_large_question_has_the_cardinality_of_its_alias(&cluster);
    a_range_with_a_unit_finds_other_units(&cluster);
    a_filter_does_not_hide_the_latest_period(&cluster);
    a_gold_standard_does_not_hide_the_latest_period(&cluster);
    a_question_is_listed_with_its_worst_open_period(&cluster);
    an_effect_covers_the_period_and_the_aliases(&cluster);
    a_dispute_is_found_and_judged_under_all_names(&cluster);
    a_step_counts_the_claims_that_it_leaves_out(&cluster);
}

#[test]
#[ignore = "a slow variant"]
fn the_views_of_further_random_histories_agree_with_queries() {
    let cluster = AliasCluster::start();
    for seed in 1..3 {
        a_random_past_is_told_alike(&cluster, seed);
    }
}

/// Generates a random history for two subject names: claims with and without years, and curators'
/// judgements of them.
fn random_past(seed: u8, names: &[String; 2]) -> Vec<Record> {
    let mut records = Vec::new();
    let mut judged = Vec::new();
    let mut curated = Vec::new();
    for step in 1..=24 {
        let [kind, name, author, value, pick, ..] = model::canonical::id_of(&[seed, step]).0;
        let name = usize::from(name % 2);
        let value = ["red", "green", "blue"][usize::from(value % 3)];
        let claim = later(1 + author % 3, &names[name], value, step.into());
        let earlier = |all: &[Record]| all[usize::from(pick) % all.len()].clone();
        let (record, like) = match kind % 12 {
            0..=2 if !judged.is_empty() => (taken_back(&earlier(&judged)), &mut judged),
            3 if !curated.is_empty() => (retraction(&earlier(&curated)), &mut curated),
            4 => (same(&names[name], &names[1 - name]), &mut curated),
            5 if step > 16 => (gold(&names[name], "is", value), &mut curated),
            6..=9 => (
                in_year((30 + pick % 3).into(), 1 + author % 3, claim),
                &mut judged,
            ),
            _ => (claim, &mut judged),
        };
        like.push(record.clone());
        records.push(record);
    }
    records
}

fn a_random_past_is_told_alike(cluster: &AliasCluster, seed: u8) {
    let names = ["a", "b"].map(|name| format!("s{seed}://{name}"));
    let times = cluster.store(&random_past(seed, &names));
    let client = &cluster.0.clients[usize::from(seed)];
    let question = format!("subject={}&predicate=is&aliases=follow", names[0]);
    let at = |terms: &str| {
        winner(&get(client, "/v1/query", &format!("{question}&{terms}"))["result"]["answers"][0])
    };

    let periods = paged(
        client,
        "/v1/query",
        &format!("{question}&valid_at=each"),
        "answers",
        |answer| {
            let moment = answer["period"]["valid_at"].as_str().unwrap_or("2020");
            assert_eq!(
                winner(answer),
                at(&format!("valid_at={moment}")),
                "seed {seed}"
            );
            winner(answer)
        },
    );
    let whole = get(client, "/v1/query", &format!("{question}&valid_at=each"));
    assert_eq!(periods, rows(&whole["result"]["answers"], winner));

    let in_2001 = format!("{question}&valid_at=2001-06-01");
    let step = |it: &Value| format!("{} {} {}", it["as_of"], it["cause"], held(&it["holds"]));
    let steps = get(client, "/v1/history", &in_2001)["result"]["steps"].take();
    assert_eq!(
        paged(client, "/v1/history", &in_2001, "steps", step),
        rows(&steps, step)
    );
    for time in &times {
        let as_of = |it: &Value| it["as_of"].as_str().unwrap().parse::<Stamp>().unwrap();
        let mut earlier = steps
            .as_array()
            .unwrap()
            .iter()
            .filter(|it| as_of(it) <= *time);
        // Consecutive retractions with the same timestamp form one step.
        let next = steps
            .as_array()
            .unwrap()
            .iter()
            .rfind(|it| as_of(it) > *time);
        if next.is_none_or(|it| it["claims"].as_array().unwrap().len() < 2) {
            let told = earlier
                .next()
                .map(|it| held(&it["holds"]))
                .unwrap_or_default();
            assert_eq!(
                told,
                at(&format!("valid_at=2001-06-01&as_of={time}")),
                "seed {seed}"
            );
        }
    }

    let since = format!("prefix=s{seed}://&aliases=follow&from={}", times[12]);
    let whole = get(client, "/v1/changes", &since);
    for list in ["changes", "periods"] {
        let checked = paged(client, "/v1/changes", &since, list, |row| {
            assert_change(client, row, times[12]);
            change(row)
        });
        assert_eq!(checked, rows(&whole["result"][list], change));
    }
}

fn assert_change(client: &NodeClient, row: &Value, from: Stamp) {
    let subject = row["subject"].as_str().unwrap();
    let moment = row["period"]["valid_at"].as_str().unwrap_or("2020");
    for (side, time) in [
        ("before", format!("as_of={from}")),
        ("after", String::new()),
    ] {
        let terms = format!("subject={subject}&aliases=follow&valid_at={moment}&{time}");
        assert_eq!(
            held(&row[side]),
            winner(&get(client, "/v1/query", &terms)["result"]["answers"][0])
        );
    }
}

fn a_long_series_loses_no_period(cluster: &AliasCluster) {
    let figure =
        |year, author, value| in_year(year, author, later(author, "gauge://a", value, year));
    let mut claims = Vec::from_iter((1..=1_100).map(|year| figure(year, 1, "low")));
    claims.push(figure(1, 2, "high"));
    let before = cluster.store(&claims).into_iter().max().unwrap();
    cluster.store(&[in_year(30, 1, later(1, "gauge://a", "revised", 2_000))]);
    let team = &cluster.clients_with(&["read gauge://"])[2];

    let each = "valid_at=each&detail=brief&limit=1000";
    let first = get(team, "/v1/query", each);
    let cursor = first["meta"]["cursor"].as_str().unwrap();
    let rest = get(team, "/v1/query", &format!("{each}&cursor={cursor}"));
    assert_eq!(
        [&first, &rest].map(|it| rows(&it["result"]["answers"], winner).len()),
        [1_000, 100]
    );
    let stranger = &cluster.clients_with(&["read other://"])[0];
    let stolen = get(stranger, "/v1/query", &format!("{each}&cursor={cursor}"));
    assert_eq!(rows(&stolen["result"]["answers"], winner), [""; 0]);

    let contested = surveyed(team, "/v1/contested", "");
    assert_eq!(
        rows(&contested["result"]["questions"], |it| {
            it["period"]["label"].to_string()
        }),
        ["1971"]
    );
    let changed = get(team, "/v1/changes", &format!("from={before}"));
    assert_eq!(
        rows(&changed["result"]["periods"], change),
        ["gauge://a changed low>revised"]
    );
    let found = get(team, "/v1/search", "q=revised&valid_at=each");
    assert_eq!(
        rows(&found["result"]["hits"], |hit| winner(&hit["answer"])),
        ["revised"]
    );
}

fn a_vector_of_another_length_is_refused(cluster: &AliasCluster) {
    let clients = cluster.clients_with(&["read note://"]);
    let store = |subject: &str| {
        let note = later(1, subject, "text", 1).into_envelope();
        let (RecordBody::Assertion(mut claim), _) = note.into_parts() else {
            panic!("it is no claim");
        };
        claim.vector = Vector::new(&[1.0, 0.0, 0.0]).unwrap();
        cluster.store(&[acceptance::sign(RecordBody::Assertion(claim), &[key(1)]).unwrap()]);
    };
    let refused = |client: &NodeClient, path, subject: Option<&str>| {
        let mut terms = vec![("vector", "1,0".to_owned())];
        terms.extend(subject.map(|subject| ("subject", subject.to_owned())));
        let body = String::from_utf8(client.get(path, &terms).unwrap().body).unwrap();
        let is_refused = body.contains("3 numbers like the stored vectors, not 2");
        is_refused.then_some(()).ok_or(body)
    };
    // A query waits for the index like a search. That wait ends after a second, which a busy
    // machine may exceed, so each attempt has a key for one claim that no read has asked for.
    for is_named in [false, true] {
        let is_refused_at_once = |attempt| {
            let subject = format!("note://{is_named}/{attempt}");
            let clients = cluster.clients_with(&[&format!("read {subject}")]);
            store(&subject);
            let named = is_named.then_some(subject.as_str());
            (clients.iter()).all(|it| refused(it, "/v1/query", named).is_ok())
        };
        assert!((0..4).any(is_refused_at_once), "named: {is_named}");
    }
    for client in &clients {
        for path in ["/v1/query", "/v1/search"] {
            until("the vector is refused", || refused(client, path, None));
            let found = get(client, path, "vector=1,0,0");
            assert!(found.to_string().contains("note://"));
        }
    }
}

fn a_large_question_has_the_cardinality_of_its_alias(cluster: &AliasCluster) {
    let banned = |time: u64| {
        claim(
            &key(1),
            "rules://a",
            "banned",
            &format!("v{}", time % 3),
            time,
        )
    };
    let mut records = Vec::from_iter((1..=1_001).map(banned));
    records.push(same_predicate("banned", "forbidden"));
    cluster.store(&records);
    for client in &cluster.0.clients {
        let page = get(
            client,
            "/v1/query",
            "subject=rules://a&aliases=follow&detail=brief",
        );
        assert_eq!(winner(&page["result"]["answers"][0]).split('+').count(), 3);
    }
}

/// Signs a claim whose value is a number with a unit.
pub(crate) fn measured(author: u8, subject: &str, number: f64, unit: &str) -> Record {
    let mut claim = later(author, subject, "-", 1)
        .body()
        .assertion()
        .unwrap()
        .clone();
    claim.object = Object::Number(FiniteNumber::new(number).unwrap());
    claim.meta = Meta::new(vec![("unit".to_owned(), unit.to_owned())]).unwrap();
    acceptance::sign(claim.into(), &[key(author)]).unwrap()
}

fn a_range_with_a_unit_finds_other_units(cluster: &AliasCluster) {
    cluster.store(&[
        measured(1, "box://heavy", 5_000.0, "g"),
        measured(1, "box://light", 5.0, "g"),
    ]);
    for (range, expected) in [
        ("min=4kg&max=6kg", "box://heavy"),
        ("min=4&max=6", "box://light"),
    ] {
        until("the box is found", || {
            let page = get(&cluster.0.clients[1], "/v1/search", range);
            let found = rows(&page["result"]["hits"], |it| {
                it["answer"]["subject"].to_string()
            });
            (found == [expected]).then_some(()).ok_or(page)
        });
    }
}

/// Signs a copy of a claim after applying `amend` to it.
fn amended(author: u8, record: &Record, amend: impl FnOnce(&mut Assertion)) -> Record {
    let mut claim = record.body().assertion().unwrap().clone();
    amend(&mut claim);
    acceptance::sign(claim.into(), &[key(author)]).unwrap()
}

fn a_filter_does_not_hide_the_latest_period(cluster: &AliasCluster) {
    let past = in_year(30, 1, later(1, "plan://a", "past", 1));
    cluster.store(&[
        amended(1, &past, |claim| claim.lifecycle = Lifecycle::Proposed),
        later(2, "plan://a", "present", 2),
    ]);
    for selection in ["subject=plan://a&predicate=is", "prefix=plan://"] {
        let terms = format!("{selection}&lifecycle=proposed&valid_at=latest");
        let page = get(&cluster.0.clients[0], "/v1/query", &terms);
        assert_eq!(rows(&page["result"]["answers"], winner), ["past"]);
    }
}

fn a_gold_standard_does_not_hide_the_latest_period(cluster: &AliasCluster) {
    let past = in_year(30, 1, later(1, "truth://a", "past", 1));
    cluster.store(&[past, gold("truth://a", "is", "past")]);
    for client in &cluster.0.clients {
        for selection in ["subject=truth://a&predicate=is", "prefix=truth://"] {
            let terms = format!("{selection}&valid_at=latest&lens=evidence");
            let page = get(client, "/v1/query", &terms);
            let period = &page["result"]["answers"][0]["period"];
            assert_eq!(period["valid_at"], "1999-12-25T00:00:00Z", "{page}");
        }
    }
}

fn a_question_is_listed_with_its_worst_open_period(cluster: &AliasCluster) {
    let years = [
        (10, "aab"),
        (11, "abc"),
        (12, "abc"),
        (13, "aab"),
        (14, "aaa"),
    ];
    let claims = years.into_iter().flat_map(|(year, values)| {
        let said = move |(author, value): (u8, char)| {
            in_year(
                year,
                author,
                later(author, "feud://a", &value.to_string(), 1),
            )
        };
        (1..).zip(values.chars()).map(said)
    });
    cluster.store(&Vec::from_iter(claims));
    let open = |which: &str| {
        let terms = format!("prefix=feud://&valid_at=each&open={which}");
        let page = get(&cluster.0.clients[1], "/v1/skeptic", &terms);
        page["result"]["answers"].as_array().unwrap().clone()
    };
    let periods = open("periods");
    let [worst] = open("questions").try_into().unwrap();
    assert_eq!(worst["period"]["valid_at"], "1981-12-29T00:00:00Z");
    assert_eq!(worst["other_periods"], periods.len() - 1);
    assert!((2..5).contains(&periods.len()), "{periods:?}");
}

fn an_effect_covers_the_period_and_the_aliases(cluster: &AliasCluster) {
    cluster.store(&[
        in_year(10, 1, later(1, "firm://old", "a", 1)),
        in_year(11, 1, later(1, "firm://new", "b", 2)),
        same("firm://old", "firm://new"),
    ]);
    let always = later(1, "firm://new", "c", 3);
    let effect = cluster.0.clients[2]
        .submit(&always)
        .unwrap()
        .effect
        .unwrap();
    let replaced = Vec::from_iter(effect.replaces.iter().map(|it| it.value.as_str()));
    assert_eq!(replaced, ["“a” (text)", "“b” (text)"]);
}

fn a_dispute_is_found_and_judged_under_all_names(cluster: &AliasCluster) {
    let refers = |author, name: &str| {
        amended(author, &later(author, "trip://a", "-", 1), |claim| {
            claim.object = Object::Reference(Subject::new(name).unwrap());
        })
    };
    cluster.store(&[
        refers(1, "town://Bombay"),
        refers(2, "town://Mumbai"),
        says(1, "town://Bombay", "hue", "red"),
        says(2, "town://Mumbai", "colour", "blue"),
        same("town://Bombay", "town://Mumbai"),
        same_predicate("hue", "colour"),
    ]);
    let client = &cluster.clients_with(&["read town://", "read trip://"])[0];
    let agreed = "subject=trip://a&predicate=is&aliases=follow&verdict=unanimous";
    let page = get(client, "/v1/skeptic", agreed);
    let name = |it: &Value| format!("{} {}", it["subject"], it["predicate"]);
    assert_eq!(rows(&page["result"]["answers"], name), ["trip://a is"]);
    for terms in ["subject=town://Bombay", "prefix=town://B", "predicate=hue"] {
        let page = surveyed(client, "/v1/contested", terms);
        let listed = rows(&page["result"]["questions"], name);
        assert_eq!(listed, ["town://Mumbai colour"], "{terms}");
    }
}

fn a_step_counts_the_claims_that_it_leaves_out(cluster: &AliasCluster) {
    let values = (0..23).map(|value| later(1, "list://a", &format!("v{value}"), 1));
    cluster.store(&Vec::from_iter(values));
    let question = "subject=list://a&predicate=is";
    let page = get(&cluster.0.clients[0], "/v1/history", question);
    let step = &page["result"]["steps"][0];
    assert_eq!(step["claims"].as_array().unwrap().len(), 20);
    assert_eq!(step["claims_left_out"], 3);
}

/// Joins an answer's winning value and the values listed `beside` it with `+`.
fn winner(answer: &Value) -> String {
    let beside = answer["beside"].as_array().into_iter().flatten();
    let values = [&answer["winner"]].into_iter().chain(beside);
    Vec::from_iter(values.filter_map(|it| it["object"]["value"].as_str())).join("+")
}

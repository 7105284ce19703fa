//! Tests the guesses of a merge without a node: the plan, and the values that it yields.

use crate::testing::PlanFolder;
use intake::RowNaming;
use serde_json::{Value, json};

/// Merges a CSV file with a JSON file, and returns for each the values that it claims for a
/// predicate.
fn claimed(csv: &str, records: &Value, predicate: &str) -> Value {
    claimed_in(&PlanFolder::on("id"), csv, records, predicate)
}

fn claimed_in(folder: &PlanFolder, csv: &str, records: &Value, predicate: &str) -> Value {
    let files = [("a.csv", csv), ("b.json", &records.to_string())];
    let plan = folder.plan(&files).unwrap();
    let values_by_file = plan
        .plan
        .files
        .iter()
        .zip(&plan.sources)
        .map(|(file, tables)| {
            let naming = RowNaming {
                prefix: &plan.plan.settings.prefix,
                source: file.source(),
                shared_key: &[],
                earlier_keys: &[],
                is_key_strict: true,
                id_name: None,
            };
            let mut values = Vec::new();
            let drafted = tables.draft(Some(&file.mapping), naming, |row| {
                let claims = row.claims.unwrap().into_iter();
                for claim in claims.filter(|it| it.predicate() == Some(predicate)) {
                    let value = claim.value().unwrap();
                    values.push(value.as_f64().map_or_else(|| value.clone(), Value::from));
                }
                true
            });
            drafted.unwrap();
            values
        });
    values_by_file.collect()
}

#[test]
fn versions_stay_as_written_beside_a_file_in_which_they_pass_for_numbers() {
    let csv = "id,version,price\nawl,1.2,3.5\nbit,2.4,7\nsaw,1.1,2\n";
    let tools = json!([
        {"id": "awl", "version": "1.2", "price": "3.50"},
        {"id": "bit", "version": "2.4", "price": "7.00"},
        {"id": "saw", "version": "1.10", "price": "2.00"},
        {"id": "vice", "version": "3.20", "price": "1.10"},
    ]);
    let versions = json!([["1.2", "2.4", "1.1"], ["1.2", "2.4", "1.10", "3.20"]]);
    assert_eq!(claimed(csv, &tools, "version"), versions);
    let prices = json!([[3.5, 7.0, 2.0], [3.5, 7.0, 2.0, 1.1]]);
    assert_eq!(claimed(csv, &tools, "price"), prices);
}

#[test]
fn a_cell_is_split_if_another_file_lists_its_parts() {
    let csv = "id,uses\nawl,leather; wood\nbit,\"steel, mild\"\nsaw,wood;bone\n";
    let tools = json!([
        {"id": "awl", "uses": ["leather", "wood"]},
        {"id": "bit", "uses": ["steel, mild"]},
        {"id": "saw", "uses": ["wood", "bone"]},
    ]);
    let uses = ["leather", "wood", "steel, mild", "wood", "bone"];
    assert_eq!(claimed(csv, &tools, "uses"), json!([uses, uses]));
}

#[test]
fn codes_with_a_comma_become_no_decimal_number() {
    let rows = json!([{"id": "x", "code": "5"}, {"id": "w", "code": "1,2"}]);
    let codes = claimed("id,code\nx,5\ny,70\n", &rows, "code");
    assert_eq!(codes, json!([["5", "70"], ["5", "1,2"]]));
}

#[test]
fn no_unit_is_guessed_from_several_or_kept_against_those_that_rows_bring() {
    let bare = "id,predicate,value\nx,top,101\ny,top,2020\nz,top,33\n";
    let mixed = "id,predicate,value,unit\nw,top,1,m\nx,top,101,ft\ny,top,2020,ft\nz,top,33,ft\n";
    let metres = mixed.replace("ft", "m");
    let guesses_metres = |folder: &PlanFolder, first: &str| {
        let plan = folder.plan(&[("a.csv", first), ("b.csv", bare)]).unwrap();
        plan.guesses.iter().any(|it| it.contains("is in m"))
    };
    assert!(!guesses_metres(&PlanFolder::on("id"), mixed));
    let folder = PlanFolder::on("id");
    assert!(guesses_metres(&folder, &metres));
    let edition = folder.plan(&[("a.csv", &metres), ("b.csv", mixed)]);
    let refusal = edition.err().unwrap().to_string();
    assert!(refusal.contains("put unit = \"{unit}\""), "{refusal}");
}

#[test]
fn words_for_true_and_false_are_booleans_only_beside_a_file_with_booleans() {
    let records = json!([{"id": "a", "is": true}, {"id": "b", "is": false}]);
    let booleans = json!([[true, false], [true, false]]);
    for csv in ["id,is\na,Yes\nb,no\n", "id,is\na,1\nb,0\n"] {
        assert_eq!(claimed(csv, &records, "is"), booleans, "{csv}");
    }
    let words = json!([{"id": "a", "is": "yes"}, {"id": "b", "is": "no"}]);
    let texts = json!([["yes", "no"], ["yes", "no"]]);
    assert_eq!(claimed("id,is\na,yes\nb,no\n", &words, "is"), texts);
}

#[test]
fn an_older_plan_keeps_its_words_beside_booleans() {
    let folder = PlanFolder::on("id");
    let records = json!([{"id": "a", "is": true}, {"id": "b", "is": false}]);
    let values = || claimed_in(&folder, "id,is\na,yes\nb,no\n", &records, "is");
    assert_eq!(values(), json!([[true, false], [true, false]]));
    folder.edit_plan("formats_by_value = true\n", "");
    assert_eq!(values(), json!([["yes", "no"], [true, false]]));
}

#[test]
fn keys_that_differ_by_a_last_zero_are_written_as_they_are() {
    let records = json!([{"id": "1.10", "y": "p"}]);
    let ids = claimed("id,x\n1.1,a\n1.10,b\n2.0,c\n", &records, "id");
    assert_eq!(ids, json!([["1.1", "1.10", "2.0"], ["1.10"]]));
}

#[test]
fn phone_numbers_dates_and_booleans_get_one_column_and_one_format() {
    let rows = (10..25).map(|it| {
        format!(
            "n{it},020 7946 00{it},19{it}03{it},{}\n",
            ["Y", "N"][it % 2]
        )
    });
    let csv = format!("id,phone,born,active\n{}", String::from_iter(rows));
    let records = Vec::from_iter((10..25).map(|it| {
        json!({
            "id": format!("n{it}"),
            "phone": format!("020794600{it}"),
            "born": format!("19{it}-03-{it}"),
            "active": it % 2 == 0,
        })
    }));
    for predicate in ["phone", "born", "active"] {
        let values = Vec::from_iter(records.iter().map(|it| &it[predicate]));
        assert_eq!(
            claimed(&csv, &json!(records), predicate),
            json!([values, values])
        );
    }
}

#[test]
fn two_counts_that_share_only_their_zeros_stay_apart() {
    let count =
        |row: usize, step: usize| usize::from(row.is_multiple_of(4)) * (1 + row * step % 97);
    let rows = (1..=200).map(|it| format!("p{it},{}\n", count(it, 7)));
    let csv = format!("id,deaths\n{}", String::from_iter(rows));
    let record = |it| json!({"id": format!("p{it}"), "recovered": count(it, 31)});
    let recovered = claimed(&csv, &(1..=200).map(record).collect(), "recovered");
    assert_eq!(recovered[1].as_array().unwrap().len(), 200);
}

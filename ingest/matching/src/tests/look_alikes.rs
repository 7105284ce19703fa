//! Rows that look alike but are different things, beside similar cases that must be joined.

use super::*;

/// Groups the columns of two sources and then matches their rows, as a merge does. `row` makes
/// `key|value|…` from a source and a thing. Returns the numbers of right and of wrong joins.
fn joins(
    columns: [&str; 2],
    things: [Range<usize>; 2],
    row: impl Fn(usize, usize) -> String,
) -> [usize; 2] {
    let sources = ["a", "b"];
    let line = |side: usize, thing| format!("t://{}/{}", sources[side], row(side, thing));
    let filled = |mut table: RowTable, columns: [&str; 2]| {
        for side in 0..2 {
            let rows = Vec::from_iter(things[side].clone().map(|it| line(side, it)));
            add(&mut table, sources[side], columns[side], &rows);
        }
        table
    };
    let groups = filled(RowTable::with_columns_apart(), columns)
        .group_columns(&mut CandidateCache::default());
    let renamed = [0, 1].map(|side| {
        let predicate = |name: &str| {
            let is_it = |it: &SourceColumn| it.source == sources[side] && it.name == name;
            match groups
                .iter()
                .find(|all| all.iter().any(is_it))
                .unwrap()
                .as_slice()
            {
                [_] => format!("{}_{name}", sources[side]),
                all => all[0].name.clone(),
            }
        };
        Vec::from_iter(columns[side].split('|').map(predicate)).join("|")
    });
    let found = rows(
        filled(RowTable::default(), [&renamed[0], &renamed[1]]),
        &above(0.8),
    );
    let subject = |side, thing| line(side, thing).split('|').next().unwrap().to_owned();
    let shared = things[0].clone().filter(|it| things[1].contains(it));
    let right = shared
        .filter(|it| found.contains(&[subject(0, *it), subject(1, *it)].join(" = ")))
        .count();
    [right, found.len() - right]
}

fn day(number: usize) -> String {
    format!(
        "{}-{:02}-{:02}",
        1970 + number / 336,
        number / 28 % 12 + 1,
        number % 28 + 1
    )
}

fn draw(thing: usize, salt: u32, choices: usize) -> usize {
    scrambled(thing, salt) as usize % choices
}

#[test]
fn namesakes_in_two_states_or_months_stay_apart() {
    for values in [["IN", "OH"], ["January", "February"], ["1", "2"]] {
        let row = |side: usize, it| format!("{it}|{}|{}", word(it % 40, 0), values[side]);
        assert_eq!(joins(["name|part"; 2], [0..40, 40..80], row), [0, 0]);
    }
}

#[test]
fn namesakes_with_other_codes_stay_apart() {
    let row = |side, it| {
        format!(
            "{it}|{}|{}",
            word(it % 140, 0),
            18_001 + 21_000 * side + 2 * it
        )
    };
    assert_eq!(joins(["name|fips"; 2], [0..88, 88..176], row), [0, 0]);
}

#[test]
fn another_notation_or_provenance_does_not_divide_two_sources() {
    for (columns, values) in [
        ("name|country", ["US", "USA"]),
        ("name|country", ["DE", "Germany"]),
        ("name|source", ["shop", "club"]),
    ] {
        let row = |side: usize, it| format!("{it}|{}|{}", word(it, 0), values[side]);
        assert_eq!(joins([columns; 2], [0..40, 0..40], row), [40, 0]);
    }
}

#[test]
fn a_key_outweighs_a_column_that_differs_throughout_but_a_date_does_not() {
    let shops = ["north", "south"];
    let keyed = |side: usize, it| format!("{it}|X{}|{}", draw(it, 0, 999_999), shops[side]);
    assert_eq!(joins(["code|shop"; 2], [0..40, 0..40], keyed), [40, 0]);
    let dated = |side: usize, it| format!("{it}|{}|{}", day(it % 40), shops[side]);
    assert_eq!(joins(["date|shop"; 2], [0..40, 40..80], dated), [0, 0]);
}

#[test]
fn the_number_of_a_repeated_key_is_not_compared() {
    let row = |_, it: usize| {
        let species = word(it % 3, 0);
        format!(
            "{species}~{}|{species}|{}.5",
            it % 60 / 3 + 2,
            draw(it, 1, 9)
        )
    };
    assert_eq!(joins(["species|length"; 2], [0..60, 60..120], row), [0, 0]);
}

#[test]
fn sales_of_one_product_with_other_receipts_stay_apart() {
    let row = |_, it| {
        let product = draw(it, 0, 30);
        format!("{it}|{it}|{}|{}", word(product, 0), draw(product, 1, 900))
    };
    assert_eq!(
        joins(["receipt|product|price"; 2], [1000..1030, 2000..2030], row),
        [0, 0]
    );
}

#[test]
fn two_persons_of_one_household_stay_apart() {
    let row = |_, it: usize| {
        let home = [1, 2, 3].map(|salt| word(it % 30, salt)).join("|");
        format!("{it}|{}|{home}|{}", word(it, 0), day(draw(it, 9, 12_000)))
    };
    let columns = ["first|last|street|town|born"; 2];
    assert_eq!(joins(columns, [0..30, 5..35], row), [25, 0]);
    assert_eq!(joins(columns, [0..30, 30..35], row), [0, 0]);
}

#[test]
fn a_similar_latitude_or_a_category_alone_joins_nothing() {
    let placed = |_, it| format!("{it}|{}", 30.0 + draw(it, 0, 999_999) as f64 / 99_999.0);
    assert_eq!(joins(["latitude"; 2], [0..100, 100..200], placed), [0, 0]);
    let sorted = |_, it| format!("{it}|{}", word(draw(it, 0, 90), 0));
    assert_eq!(joins(["sector"; 2], [0..100, 100..200], sorted), [0, 0]);
}

#[test]
fn two_airports_of_one_town_stay_apart() {
    let row = |side: usize, it: usize| {
        let town = it % 194;
        let [north, east] =
            [1, 2].map(|salt| 30.0 + (draw(town, salt, 9999) + 60 * side) as f64 / 999.0);
        format!("{it}|{}|{}|{north}|{east}", word(it, 0), word(town, 1))
    };
    let columns = ["name|city|latitude|longitude", "airport|town|lat|lng"];
    assert_eq!(joins(columns, [0..100, 100..200], row), [0, 0]);
}

#[test]
fn a_few_rows_with_other_names_are_not_joined_by_their_other_texts() {
    let row = |_, it| {
        format!(
            "{it}|{} Krone|{}|{}",
            word(it, 0),
            word(it % 10, 1),
            word(it % 10, 2)
        )
    };
    assert_eq!(joins(["name|sign|coin"; 2], [0..7, 4..11], row), [3, 0]);
}

#[test]
fn a_date_is_a_key_alone_or_with_a_place() {
    let figure = |side: usize, it| draw(it, side as u32, 50);
    let daily = |side, it| format!("{it}|{}|{}.5", day(it), figure(side, it));
    assert_eq!(
        joins(["date|rain", "day|wind"], [0..200, 100..300], daily),
        [100, 0]
    );
    let placed = |side, it| {
        format!(
            "{it}|{}|{}|{}.5",
            word(it % 3, 0),
            day(it / 3),
            figure(side, it)
        )
    };
    assert_eq!(
        joins(
            ["city|date|rain", "city|date|wind"],
            [0..120, 60..180],
            placed
        ),
        [60, 0]
    );
}

#[test]
fn a_copy_with_one_changed_figure_is_joined_though_its_values_are_common() {
    let row = |side, it| {
        let figures = [1, 2, 3, 4, 5, 6, 7].map(|salt| draw(it, salt, 12).to_string());
        let weight = 2000 + draw(it, 8, 2000) + 25 * side;
        format!(
            "{it}|{}|{}|{weight}",
            word(draw(it, 0, 300), 0),
            figures.join("|")
        )
    };
    assert_eq!(
        joins(["name|p|q|r|s|t|u|v|weight"; 2], [0..120, 114..234], row),
        [6, 0]
    );
}

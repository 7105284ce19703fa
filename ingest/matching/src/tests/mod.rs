mod look_alikes;

use super::*;
use std::collections::BTreeSet;
use std::ops::Range;

/// Adds rows that are given as `subject|value|…`.
fn add(table: &mut RowTable, source: &str, columns: &str, rows: &[impl AsRef<str>]) {
    for row in rows {
        let (subject, values) = row.as_ref().split_once('|').unwrap();
        for (column, text) in columns.split('|').zip(values.split('|')) {
            let (column, unit) = column.split_once(" in ").unwrap_or((column, ""));
            table.add(StatedCell {
                unit,
                source,
                subject,
                column,
                period: [None; 2],
                value: text
                    .parse()
                    .map_or(StatedValue::Text(text), StatedValue::Number),
            });
        }
    }
}

fn table(columns: &str, sources: &[&[&str]]) -> RowTable {
    let mut table = RowTable::default();
    for (source, rows) in sources.iter().enumerate() {
        add(&mut table, &source.to_string(), columns, rows);
    }
    table
}

impl RowTable {
    fn matches(self, terms: &MatchTerms) -> TableMatches {
        self.find_matches(terms, &mut CandidateCache::default())
    }
}

fn above(score_min: f64) -> MatchTerms {
    MatchTerms {
        score_min,
        ..MatchTerms::default()
    }
}

fn pairs(proposals: &[ProposedAlias]) -> BTreeSet<String> {
    let pair =
        |it: &ProposedAlias| format!("{} = {}", (&it.from).min(&it.to), (&it.from).max(&it.to));
    proposals.iter().map(pair).collect()
}

fn rows(table: RowTable, terms: &MatchTerms) -> Vec<String> {
    Vec::from_iter(pairs(&table.matches(terms).rows))
}

/// SplitMix64's finaliser.
fn scrambled(thing: usize, salt: u32) -> u32 {
    let mut bits = (thing as u64) << 32 | u64::from(salt);
    for (shift, factor) in [(30, 0xbf58_476d_1ce4_e5b9), (27, 0x94d0_49bb_1331_11eb)] {
        bits = (bits ^ (bits >> shift)).wrapping_mul(factor);
    }
    (bits >> 32) as u32
}

/// Generates a deterministic pseudo-random word.
fn word(thing: usize, salt: u32) -> String {
    let letter = |place: u32| scrambled(thing, 8 * salt + place) % 26;
    (0..7)
        .map(|place| char::from(b'a' + letter(place) as u8))
        .collect()
}

/// Generates a name, town, height and yes/no value for each thing. With `is_sloppy`, each row has
/// one mistake.
fn things(prefix: &str, things: Range<usize>, is_sloppy: bool) -> Vec<String> {
    let row = |thing: usize| {
        let mut name = format!("{} {}", word(thing, 0), word(thing % 9, 1));
        let mut town = word(thing % 40, 2);
        let mut height = f64::from(scrambled(thing, 99) % 90_000) / 7.0 + 0.01;
        match thing % 3 {
            _ if !is_sloppy => {}
            0 => drop(name.remove(3)),
            1 => town = word(thing, 4),
            _ => height *= 1.004,
        }
        format!(
            "{prefix}://{thing}|{name}|{town}|{height}|{}",
            ["yes", "no"][thing % 2]
        )
    };
    things.map(row).collect()
}

#[test]
fn names_match_despite_case_accents_order_abbreviations_and_spelling() {
    for (one, other) in [
        ("CÔTE D'IVOIRE", "Cote d’Ivoire"),
        ("St. Lucia", "Saint Lucia"),
        ("Congo, Dem. Rep.", "Democratic Republic of the Congo"),
        ("favorite_drink", "favourite_drink"),
    ] {
        let mut table = RowTable::default();
        add(&mut table, "one", "area", &[format!("{one}|3")]);
        add(&mut table, "other", "people", &[format!("{other}|900")]);
        assert_eq!(rows(table, &above(0.8)).len(), 1, "{one}");
    }
}

#[test]
fn similar_names_of_different_things_do_not_match() {
    for [one, other] in [
        ["Niger|5", "Nigeria|5"],
        ["Ward 11|5", "Ward 12|5"],
        ["Gambia|5", "Zambia|5"],
    ] {
        assert_eq!(
            rows(table("size", &[&[one], &[other]]), &above(0.8)),
            [""; 0]
        );
    }
}

#[test]
fn values_that_disagree_count_against_and_a_source_has_one_twin() {
    let north = "Dem. People's Republic of Korea|25.8";
    let south = "Korea, Rep.|51.7";
    let both = table("people", &[&[south], &[north, "Republic of Korea|51.8"]]);
    assert_eq!(rows(both, &above(0.8)), ["Korea, Rep. = Republic of Korea"]);
    assert_eq!(
        rows(table("people", &[&[south], &[north]]), &above(0.8)),
        [""; 0]
    );
}

#[test]
fn rows_and_columns_match_by_their_values_alone() {
    let mut table = RowTable::default();
    add(
        &mut table,
        "a",
        "name|town|height|open",
        &things("a", 0..300, false),
    );
    add(&mut table, "b", "w|x|y|z", &things("b", 100..400, true));
    let matches = table.matches(&above(0.5));
    let twins = (100..300).map(|it| format!("a://{it} = b://{it}"));
    assert_eq!(pairs(&matches.rows), twins.collect());
    let columns = ["height = y", "name = w", "open = z", "town = x"];
    assert_eq!(Vec::from_iter(pairs(&matches.columns)), columns);
}

#[test]
fn rows_that_agree_only_in_common_values_are_rarely_taken_for_twins() {
    let mut table = RowTable::default();
    add(
        &mut table,
        "a",
        "name|town|height|open",
        &things("a", 0..300, false),
    );
    add(
        &mut table,
        "b",
        "name|town|height|open",
        &things("b", 1000..1300, false),
    );
    // Most rows share town, second word and yes/no with an unrelated row; a few also have a similar
    // height.
    let found = table.matches(&above(0.5)).rows;
    assert!(found.len() <= 6, "{}: {found:?}", found.len());
}

#[test]
fn a_reason_names_the_rows_and_their_columns() {
    let one = "r://1|Café Ormolú|Lyon|40";
    let other = "r://22|Cafe Ormolu|Lyon|7";
    let matches = table("name|town|seats", &[&[one], &[other]]).matches(&above(0.5));
    let reason = "“Café Ormolú” and “Cafe Ormolu”; same: name, town; different: seats";
    assert_eq!(matches.rows[0].reason, reason);
}

#[test]
fn a_vague_row_does_not_chain_two_different_ones() {
    let illinois = "a://1|Springfield|Illinois|114394";
    let missouri = "c://1|Springfield|Missouri|1691";
    let vague = "b://1|Springfield";
    let columns = "name|state|people";
    for one in [illinois, missouri] {
        assert_eq!(
            rows(table(columns, &[&[one], &[vague]]), &above(0.5)).len(),
            1
        );
    }
    let mut all = table(columns, &[&[illinois], &[vague], &[missouri]]);
    // Other towns show that matching rows agree in all three columns.
    for source in ["0", "1", "2"] {
        let town = |it| {
            format!(
                "z{source}://{it}|{}|{}|{}",
                word(it, 0),
                word(it % 9, 1),
                977 * (it + 9)
            )
        };
        add(
            &mut all,
            source,
            columns,
            &Vec::from_iter((0..60).map(town)),
        );
    }
    let found = rows(all, &above(0.5));
    let of_springfield = found.iter().filter(|it| !it.starts_with('z'));
    assert_eq!((found.len(), of_springfield.count()), (121, 1), "{found:?}");
}

#[test]
fn a_row_that_differs_from_two_joined_ones_in_one_column_stays_doubtful() {
    let of_zagreb = |score| {
        let mut all = RowTable::default();
        for (source, money) in [("a", "EUR"), ("b", "EUR"), ("c", "HRK")] {
            let row = |it| {
                let (name, money) = (word(it, 0), word(it % 9, 1));
                format!("z{source}://{it}|{name}|{money}|{}", 977 * (it + 9))
            };
            let odd = format!("{source}://1|Zagreb|{money}|4267558");
            let lines = Vec::from_iter((0..60).map(row).chain([odd]));
            add(&mut all, source, "name|money|people", &lines);
        }
        let found = rows(all, &above(score));
        found.iter().filter(|it| !it.starts_with('z')).count()
    };
    assert_eq!([0.5, 0.1].map(of_zagreb), [1, 2]);
}

#[test]
fn names_that_are_known_to_differ_are_not_joined_by_way_of_a_third() {
    let three = || {
        table(
            "name",
            &[&["a://1|Avalon"], &["b://1|Avalon"], &["c://1|Avalon"]],
        )
    };
    assert_eq!(rows(three(), &above(0.5)).len(), 2);
    let mut terms = above(0.5);
    terms.rows = KnownNames::new(JoinedNames::default(), [["c://1", "a://1"]]);
    assert_eq!(rows(three(), &terms), ["a://1 = b://1"]);
}

#[test]
fn duplicates_of_one_source_are_found_on_request() {
    let one = || {
        let mut table = RowTable::default();
        let rows = [things("a", 0..200, false), things("b", 0..30, true)].concat();
        add(&mut table, "one", "name|town|height|open", &rows);
        table
    };
    assert_eq!(rows(one(), &above(0.5)), [""; 0]);
    let within = MatchTerms {
        within_sources: true,
        ..above(0.5)
    };
    let twins = (0..30).map(|it| format!("a://{it} = b://{it}"));
    assert_eq!(pairs(&one().matches(&within).rows), twins.collect());
}

#[test]
fn one_subject_for_two_things_is_pointed_out() {
    let mut table = RowTable::default();
    add(
        &mut table,
        "a",
        "name|town|height",
        &things("k", 0..40, false),
    );
    let mut others = things("k", 0..39, true);
    others.push("k://39|Smith Field|Fort Wayne|0.5".to_owned());
    add(&mut table, "b", "name|town|height", &others);
    let suspect = SuspectSubject {
        subject: "k://39".to_owned(),
        reason: "its sources differ in name, height".to_owned(),
    };
    assert_eq!(table.matches(&above(0.5)).suspects, [suspect]);
}

#[test]
fn years_are_found_and_a_row_is_quoted_by_its_rarest_text() {
    let peaks = |prefix: &str| {
        let peak = |it| format!("{prefix}://{it}|Nepal|{}|{}", word(it, 0), 1950 + it);
        Vec::from_iter((0..20).map(peak))
    };
    let mut table = RowTable::default();
    add(&mut table, "a", "country|peak|climbed", &peaks("a"));
    add(&mut table, "b", "country|peak|first_ascent", &peaks("b"));
    let matches = table.matches(&above(0.8));
    assert_eq!(
        Vec::from_iter(pairs(&matches.columns)),
        ["climbed = first_ascent"]
    );
    let reason = &matches.rows[0].reason;
    assert!(
        reason.starts_with(&format!("“{}”;", word(0, 0))),
        "{reason}"
    );
}

#[test]
fn an_empty_table_has_no_matches() {
    let matches = RowTable::default().matches(&above(0.0));
    assert!(matches.rows.is_empty() && matches.columns.is_empty());
}

#[test]
fn accepting_some_proposals_leaves_the_others_as_they_were() {
    let three = || {
        let mut table = RowTable::default();
        for (source, is_sloppy) in [("a", false), ("b", true), ("c", true)] {
            add(
                &mut table,
                source,
                "name|town|height|open",
                &things(source, 0..60, is_sloppy),
            );
        }
        table
    };
    let all = three().matches(&above(0.1)).rows;
    let (accepted, open): (Vec<_>, Vec<_>) = all.into_iter().partition(|it| !it.to.ends_with('7'));
    let mut terms = above(0.1);
    terms.rows.same = accepted.iter().map(|it| [&*it.from, &*it.to]).collect();
    assert!(!open.is_empty());
    assert_eq!(three().matches(&terms).rows, open);
}

#[test]
fn columns_are_grouped_across_units_and_own_ids_stay_apart() {
    let mut table = RowTable::with_columns_apart();
    for (source, columns, first_id, factor) in [
        ("a", "id|name|height in m", 100, 1.0),
        ("b", "id|title|tall in ft", 101, 1.0 / 0.3048),
    ] {
        let rows = (0..50).map(|thing| {
            let (id, height) = (
                first_id + thing,
                f64::from(scrambled(thing, 9) % 900) * factor,
            );
            format!("t://{source}/{id}|{id}|{}|{height:.1}", word(thing, 0))
        });
        add(&mut table, source, columns, &Vec::from_iter(rows));
    }
    let names =
        |group: &Vec<SourceColumn>| Vec::from_iter(group.iter().map(|it| &*it.name)).join("=");
    let mut groups = Vec::from_iter(
        table
            .group_columns(&mut CandidateCache::default())
            .iter()
            .map(names),
    );
    groups.sort();
    assert_eq!(groups, ["height=tall", "id", "id", "name=title"]);
}

/// Towns of one state, whose names repeat those of another state's towns.
fn towns(state: &str, numbers: Range<usize>, latitude: f64) -> Vec<String> {
    let row = |town: usize| {
        let north = latitude + f64::from(scrambled(town, state.len() as u32) % 1000) / 1000.0;
        let county = word(town % 8, 3 + state.len() as u32);
        format!(
            "{state}://{town}|{}|{county}|{state}|{north}",
            word(town, 0)
        )
    };
    numbers.map(row).collect()
}

#[test]
fn namesakes_in_other_places_are_not_joined_and_a_small_overlap_is_found() {
    let joined = |overlap: usize| {
        let mut table = RowTable::default();
        let columns = "name|county|state|latitude";
        let own = towns("vermont", 0..200, 43.0);
        add(&mut table, "one", columns, &own);
        let copied = own[..overlap].iter().map(|row| format!("copy-{row}"));
        let other = Vec::from_iter(towns("maine", 160..360, 45.0).into_iter().chain(copied));
        add(&mut table, "other", columns, &other);
        rows(table, &above(0.8))
    };
    assert_eq!(joined(0), [""; 0]);
    let few = joined(10);
    assert!(
        few.len() == 10 && few.iter().all(|it| it.starts_with("copy-")),
        "{few:?}"
    );
}

#[test]
fn a_shared_key_is_found_and_its_difference_forbids_a_join() {
    check_namesake_with_other_key(40);
}

#[test]
fn one_namesake_does_not_disprove_the_key_of_ten_rows() {
    check_namesake_with_other_key(9);
}

fn check_namesake_with_other_key(twins: usize) {
    let listed = |prefix: &str, last: &str| {
        let row = |it| {
            format!(
                "{prefix}://{it}|{}|{} Inc",
                word(it, 1).to_uppercase(),
                word(it, 0)
            )
        };
        Vec::from_iter(
            (0..twins)
                .map(row)
                .chain([format!("{prefix}://last|{last}")]),
        )
    };
    let mut table = RowTable::default();
    add(
        &mut table,
        "a",
        "symbol|name",
        &listed("a", "AIG|American International"),
    );
    add(
        &mut table,
        "b",
        "symbol|name",
        &listed("b", "BAIG|American International"),
    );
    let matches = table.matches(&above(0.5));
    assert_eq!(matches.keys, ["symbol"]);
    assert_eq!(matches.rows.len(), twins, "{:?}", matches.rows.last());
}

#[test]
fn subjects_that_both_sources_have_make_a_match_of_the_others_likelier() {
    let score = |shared: usize| {
        let mut table = RowTable::default();
        for (source, own) in [("a", "c://Slovakia"), ("b", "c://Slovak Republic")] {
            let names = (0..shared).map(|it| format!("c://{}", word(it, 0)));
            let rows = names
                .chain([own.to_owned()])
                .map(|name| format!("{name}|1"));
            add(&mut table, source, source, &Vec::from_iter(rows));
        }
        table.matches(&above(0.01)).rows[0].score
    };
    assert!(
        score(0) < 0.1 && score(200) > 0.4,
        "{} {}",
        score(0),
        score(200)
    );
}

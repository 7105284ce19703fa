use super::*;
use crate::lens::ClaimValue;
use crate::record::Validity;
use proptest::prelude::*;

/// Parses a test cell: `5:kg` is a number, `>x` a reference, and `a;b` a list.
fn cell(text: &str) -> CellView<'_> {
    let values = text.split_terminator(';').map(|text| {
        let (number, unit) = text.split_once(':').unwrap_or((text, ""));
        match (number.parse(), text.strip_prefix('>')) {
            (Ok(number), _) => Quantity {
                value: ClaimValue::Number(number),
                unit,
            },
            (_, name) => Quantity {
                value: name.map_or(
                    ClaimValue::Text(text.trim_matches('"')),
                    ClaimValue::Reference,
                ),
                unit: "",
            },
        }
    });
    CellView {
        values: values.collect(),
        ..CellView::default()
    }
}

#[test]
fn a_condition_is_met_or_not_or_cannot_be_told() {
    for (condition, met, unmet, unknown) in [
        (
            "x > 3,000 m",
            "3.1:km|10000:ft|1:m;4:km",
            "3000:m|9000:ft|",
            "4000|4000:kg|high",
        ),
        ("x>=3,000", "3000|3000:ft", "2999.5|-4000", "high"),
        ("x = new york", "New York|a;NEW YORK", "York|5|", "-"),
        ("x != Peru", "Chile|5", "peru|Chile;Peru|", "-"),
        ("x = 01234", "\"01234\"", "\"1234\"", "-"),
        (
            "born in = 'Trinidad and Tobago'",
            "Trinidad and Tobago",
            "Trinidad",
            "-",
        ),
        ("x NOT IN (a, 'b, c', 5)", "b|6", "a|b, c|5|", "-"),
        ("x = 1999", "1999|1999-03-04", "2000-01-01", "-"),
        (
            "x < 1999-03-04",
            "1998|1999-03-03",
            "1999-03-04T10:00Z|2000",
            "1999|soon",
        ),
        (
            "x < 2020-01-01T10:00Z",
            "2020-01-01T11:00+02:00",
            "2020-01-01T09:00-02:00",
            "-",
        ),
        ("x contains d'IV", "Côte d'Ivoire", "Peru", "-"),
        (
            "x refers to geo://PE",
            ">geo://PE|>a;>geo://PE",
            ">geo://pe",
            "-",
        ),
        (
            "valid until since 2023",
            "2023-01-01|2024",
            "2022-12-31",
            "soon",
        ),
        ("valid until is missing", "", "a", "-"),
        ("x < soon", "later|\"1984\"", "then", "2099-05-01|5"),
        ("x is missing", "", "a", "-"),
        ("x is not null", "a", "", "-"),
    ] {
        let [parsed] = parse_conditions(condition).unwrap().try_into().unwrap();
        for (cells, expected) in [(met, Some(true)), (unmet, Some(false)), (unknown, None)] {
            for text in cells.split('|').filter(|it| *it != "-") {
                assert_eq!(parsed.is_met(&cell(text)), expected, "{condition}: {text}");
            }
        }
    }
}

#[test]
fn now_is_compared_with_dates_of_every_precision() {
    let mut condition = parse_conditions("x < now").unwrap().remove(0);
    // It is one in the morning, two hours east of Greenwich.
    condition.read_dates(true, |_| {
        Some(DateOperand {
            days: "1970-01-02".to_owned().."1970-01-03".to_owned(),
            seconds: 82_800..82_801,
            local_seconds: 90_000..90_001,
        })
    });
    for (cells, expected) in [
        (
            "1969|1970-01-01|1970-01-01T22:59Z|1970-01-02 00:59",
            Some(true),
        ),
        (
            "1970|1970-01-02|1970-02|1970-01-01T23:01Z|2099-05-01",
            Some(false),
        ),
        ("\"1970\"|1970-01|later|5", None),
    ] {
        for text in cells.split('|') {
            assert_eq!(condition.is_met(&cell(text)), expected, "{text}");
        }
    }
    let changes = |text| condition.next_change_ms(ClaimValue::Text(text), Validity::default());
    assert_eq!(changes("1970-01-02 01:01"), Some(82_860_000));
    assert_eq!(changes("1970-01-01T23:00Z"), Some(82_801_000));
    assert_eq!(changes("1970-01-01T22:00Z"), None);
    let is_mismatched = |text| condition.is_mismatched(cell(text).values[0]);
    assert_eq!(
        ["5", "1970", "later"].map(is_mismatched),
        [true, false, false]
    );
}

#[test]
fn contains_ignores_the_accents_that_spellings_do() {
    for (part, text, is_met) in [
        ("sao p", "São Paulo", true),
        ("SÃO", "Sao Paulo", true),
        ("são", "Sa\u{303}o Paulo", true),
        ("strasse 5", "Hauptstraße 5", true),
        ("lodz", "Łódź", true),
        ("ΟΔΟΣ", "οδός", true),
        ("й", "чаи\u{306}", true),
        ("и", "чай", false),
        ("' de '", "Dresden", false),
    ] {
        let conditions = parse_conditions(&format!("x contains {part}")).unwrap();
        assert_eq!(conditions[0].is_met(&cell(text)), Some(is_met), "{part}");
    }
}

#[test]
fn a_condition_that_cannot_be_read_is_named() {
    for faulty in [
        "b 5",
        "b >",
        "= 5",
        "b => 5",
        "b ~ 5",
        "b = 1 or b = 2",
        "b = 1, c = 2",
        "b in 1",
        "b in (1,)",
        "b is big",
        "not b = 1",
        "(b = 1)",
        "'b = 1",
    ] {
        let refusal = parse_conditions(&format!("a = 1 and {faulty}")).unwrap_err();
        assert!(
            refusal.expected.ends_with(&format!("“{faulty}”")),
            "{refusal}"
        );
    }
}

#[test]
fn numbers_sort_across_units_and_empty_cells_come_last() {
    for (order, cells) in [
        ("x", "-2:m|-1:m|0:m|3:ft|1:m|1:km|1:kg|a|ab|B|"),
        ("x desc", "1:km|1:m|3:ft|-1:m|B|ab|a|"),
    ] {
        let mut order = parse_order(order).unwrap().remove(0);
        let keys = cells.split('|').map(|text| {
            let mut key = Vec::new();
            order.push_key(cell(text).values.pop(), &mut key);
            key
        });
        assert!(keys.is_sorted_by(|a, b| a < b), "{cells}");
    }
}

proptest! {
    #[test]
    fn any_predicate_can_be_named(name in "subject|[a'\", (=é]{1,8}") {
        let column = TableColumn::Predicate(Predicate::new(&*name).unwrap());
        let quoted = quoted_column(&name);
        assert_eq!(parse_conditions(&format!("{quoted} = 1")).unwrap()[0].column, column);
        assert_eq!(parse_columns("columns", &quoted).unwrap(), [column]);
    }
}

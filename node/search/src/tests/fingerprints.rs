//! Tests that a lookup by fingerprints misses no value that meets a table's condition.

use model::comparison::Quantity;
use model::lens::ClaimValue;
use model::table::{CellView, ValueFingerprint, parse_conditions};

#[test]
fn a_cell_without_a_fingerprint_of_the_condition_never_meets_it() {
    let texts = "New York|NEWYORK|new-york| New York |Málaga|Ma\u{301}laga|malaga|Straße|STRASSE|\
        D.C.|DC|true|tRuE|false|0|-0|5|5.0|+5|05|5,000|5000|5e3|5 kg|5kg|5000 g|5,000 g|5 %|$5|32F|\
        1999|1999 |1999.0|1999-12|1999-12-31|1999-12-31T23:30:00-01:00|2000-01-01 00:30Z|2000|\
        1999-12-31T23:30|org://A|org://a|1e+21|東京|?";
    let spelt = texts.split('|');
    let values = (spelt.clone().map(ClaimValue::Text))
        .chain(spelt.clone().map(ClaimValue::Reference))
        .chain([0.0, -0.0, 0.05, 5.0, 32.0, 1999.0, 5e3, 1e21].map(ClaimValue::Number))
        .chain([true, false].map(ClaimValue::Boolean));
    let mut ruled_out = 0;
    for operator in ["=", "!=", "refers to", "not refers to", ">=", "contains"] {
        let parse = |operand| parse_conditions(&format!("x {operator} '{operand}'"));
        for condition in spelt.clone().flat_map(parse).flatten() {
            let Some(needed) = condition.fingerprints() else {
                continue;
            };
            assert_eq!(condition.is_met(&CellView::default()), Some(false));
            for value in values
                .clone()
                .filter(|it| !needed.contains(&ValueFingerprint::of(*it)))
            {
                for (unit, is_exact) in [("", false), ("", true), ("kg", false)] {
                    let cell = CellView {
                        values: vec![Quantity { value, unit }],
                        is_exact,
                        ..CellView::default()
                    };
                    assert_eq!(
                        condition.is_met(&cell),
                        Some(false),
                        "{condition:?} {cell:?}"
                    );
                }
                ruled_out += 1;
            }
        }
    }
    assert!(ruled_out > 5_000, "{ruled_out}");
}

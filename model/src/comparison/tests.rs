use super::*;
use ClaimValue::{Boolean, Number, Reference, Text};
use ConflictKind::{NearNumbers, Spelling, Substance};
use proptest::prelude::*;

/// In each line, all texts agree.
const AGREEING: &[&str] = &[
    "Yaounde|Yaoundé|YAOUNDÉ|Yaounde\u{301}| yaounde ",
    "Port-au-Prince|Port au Prince|port–au–prince|Port - au - Prince|Port\u{a0}au  Prince",
    "Washington, D.C.|Washington DC|washington d.c.|Washington (D. C.)",
    "St. John's|St Johns|St.John’s|ST. JOHN'S",
    "Nuku'alofa|Nukuʻalofa|Nukualofa|Nuku`alofa",
    "Côte d'Ivoire|Cote D’Ivoire|COTE DIVOIRE",
    "Sana'a|Sanaa|Sanaʼa",
    "Viet Nam|Vietnam|Việt Nam",
    "Chișinău|Chişinău|Chisinau",
    "İstanbul|Istanbul|ıstanbul",
    "Łódź|Lodz",
    "Tromsø|Tromso",
    "Straße|STRASSE|STRAßE",
    "Αθήνα|ΑΘΗΝΑ|αθηνα",
    "Βόλος|ΒΟΛΟΣ",
    "Нижний Новгород|НИЖНИЙ-НОВГОРОД",
    "J. K. Rowling|J.K. Rowling|JK Rowling|j.k. rowling|J.K.Rowling",
    "McDonald|Mcdonald|MCDONALD",
    "Knuth, Donald; Graham, Ron|Knuth Donald, Graham Ron;",
    "Dune: Messiah|Dune - Messiah|\"Dune Messiah\"",
    "U.S.|US|U. S.",
    "U.S.A.|USA|usa",
    "no|No|NO|No.",
    "C++|c++",
    "A-|a-|A–",
    "AT&T|at&t|AT & T",
    "5 mg|5mg|5  mg|5 mg.",
    "10 Main Street|10 MAIN STREET",
    "Dec 5, 2020|DEC 5 2020|dec. 5 2020",
    "5 May|5 MAY",
    "3:15 PM|3:15pm|3:15 p.m.",
    "Henry VIII|henry viii",
    "2024-03-01T00:30:00Z|2024-02-29T19:30:00-05:00|2024-03-01 06:00:00.000+0530",
    "2024-01-01T00:00:00Z|2023-12-31t23:00-01|2024-01-01 00:00:00 UTC",
    "2024-01-01T00:00:00.5z|2024-01-01T00:00:00,500+00:00",
    "2024-01-01T12:00:00|2024-01-01 12:00",
];

/// In each line, no two texts agree.
const APART: &[&str] = &[
    "C++|C#|C|C+|C--",
    "A+|A-|A|A*|A'",
    "AB+|AB-|AB|A-B",
    "Rh- blood|Rh+ blood|Rh blood",
    "type A - rare|type A rare",
    "5 mg|5 Mg|5 MG|5 µg|5 g|-5 mg|0.5 mg|.5 mg",
    "5mW|5MW|5mw",
    "5 mmol|5 Mmol",
    "mmol|Mmol|pmol|Pmol",
    "5 Mbps|5 MBps|5 mbps",
    "5 pm|5 Pm",
    "5 mg/dL|5 Mg/dL",
    "take 5 mg daily|take 5 Mg daily",
    "1.5|15|1,5|1 5|1:5|1/5|1, 5",
    "1.5 litres|15 litres|1,5 litres|1 5 litres",
    "-5|5|+5|(5)|5%|$5|€5|<5|5'|5\"",
    "1-2|12|1 2",
    "10²|102|10^2",
    "m²|m2|m",
    "CO|Co|co",
    "mPa|MPa|MPA",
    "CoCl|COCl",
    "stage I-II|stage III",
    "I-V|IV",
    ".NET|NET",
    "yes|yes?",
    "-ing|ing",
    "https://example.com/Page|https://example.com/page|https://example.com/pa-ge",
    "example.com|example-com|Example.com",
    "ann.lee@example.com|annlee@example.com",
    "/usr/bin|/usr/Bin|usr/bin|usrbin",
    "C:\\Temp|C:\\temp",
    "user_name|username|userName|USER_NAME",
    "aGVsbG8=|AGVSBG8=|aGVsbG8",
    "dQwWgXcQ|dqwwgxcq|DQwWgXcQ",
    "v1.2.3|v1.23|v12.3",
    "мой|мои",
    "все|всё",
    "かき|がき|かぎ",
    "ハン|バン|パン",
    "कल|काल|कुल|क्ल",
    "ข้าว|ขาว|ข่าว",
    "a = b|a ≠ b|a < b",
    "|-|--|?|.|...|,|'|:)|:(",
    "N/A|NA",
    "Sucre|La Paz",
    "Guinea|Guinea-Bissau",
    "2024-01-01T00:00:00Z|2024-01-01T00:00:00|2024-01-01|2024-01-01T00:00:00+01:00",
    "2024-01-01T00:00:00.1Z|2024-01-01T00:00:00.01Z|2024-01-01T00:00:00Z",
    "2023-02-29T00:00:00Z|2023-03-01T00:00:00Z",
    "2016-12-31T23:59:60Z|2017-01-01T00:00:00Z",
];

fn within(word: &str) -> ValueComparison {
    ValueComparison {
        exact: false,
        tolerance: Some(Tolerance::from_word(word).unwrap()),
    }
}

fn grouped(numbers: &[f64], comparison: ValueComparison) -> ValueGroups {
    let values: Vec<_> = numbers.iter().copied().map(Number).collect();
    ValueGroups::of(&values, comparison)
}

/// Returns the pairs of texts within a line for which `agree` does not return `expected`.
fn misjudged(lines: &[&'static str], expected: bool) -> Vec<(&'static str, &'static str)> {
    let mut pairs = Vec::new();
    for line in lines {
        for (place, one) in line.split('|').enumerate() {
            pairs.extend(line.split('|').skip(place + 1).map(|other| (one, other)));
        }
    }
    let natural = ValueComparison::default();
    pairs.retain(|(one, other)| natural.agree(Text(one), Text(other)) != expected);
    pairs
}

#[test]
fn spellings_of_one_text_or_instant_agree() {
    assert_eq!(misjudged(AGREEING, true), []);
}

#[test]
fn texts_that_may_mean_different_things_stay_apart() {
    assert_eq!(misjudged(APART, false), []);
}

#[test]
fn types_and_references_stay_apart() {
    let values = [
        Text("5"),
        Number(5.0),
        Text("true"),
        Boolean(true),
        Text("Paris"),
        Reference("Paris"),
        Reference("paris"),
    ];
    assert_eq!(ValueGroups::of(&values, within("50%")).groups, values.len());
}

#[test]
fn keys_stay_as_learned_models_store_them() {
    let keys = [
        (Text("St. John's"), "t:stjohns"),
        (Text("Take 5Mg daily"), "t:take 5 Mg daily"),
        (Text("1970-01-02T01:00:07.50+01:00"), "i:1440:7.5"),
        (Number(-0.0), "n:0"),
        (Number(1.5), "n:1.5"),
        (Boolean(true), "b:true"),
        (Reference("La_Paz"), "r:La_Paz"),
    ];
    for (value, key) in keys {
        assert_eq!(comparison_key(value), key);
    }
}

#[test]
fn a_tolerance_has_one_spelling_and_nonsense_is_none() {
    let spellings = [
        ("0.5%", "0.5%"),
        (".50 %", "0.5%"),
        ("0.0001%", "0.0001%"),
        ("10%", "10%"),
        ("2.0", "2"),
        ("1e-9", "1e-9"),
        ("0", "0"),
    ];
    for (word, spelling) in spellings {
        assert_eq!(Tolerance::from_word(word).unwrap().to_string(), spelling);
    }
    for word in [
        "", "%", ".%", "-1", "-1%", "100%", "0.00001%", "inf", "NaN", "1e999", "2 kg",
    ] {
        assert_eq!(Tolerance::from_word(word), None, "{word}");
    }
}

#[test]
fn the_bound_of_a_tolerance_is_within_it() {
    assert!(within("0.1").agree(Number(1.0), Number(1.1)));
    assert!(!within("0.1").agree(Number(1.0), Number(1.100_001)));
    assert!(within("1%").agree(Number(-99.0), Number(-100.0)));
    assert!(!within("99%").agree(Number(-1.0), Number(1.0)));
    assert!(!within("99%").agree(Number(f64::MIN), Number(f64::MAX)));
    assert!(!within("0").agree(Number(1.0), Number(1.0 + f64::EPSILON)));
}

#[test]
fn numbers_gather_round_the_most_stated_and_form_no_chain() {
    let groups = |numbers: &[f64]| grouped(numbers, within("1")).group_of;
    assert_eq!(groups(&[1.0, 2.0, 3.0, 4.0, 5.0]), [0, 0, 0, 1, 1]);
    assert_eq!(groups(&[1.0, 1.0, 2.0, 3.0]), [0, 0, 0, 1]);
    assert_eq!(groups(&[1.0, 2.0, 3.0, 3.0]), [0, 1, 1, 1]);
    let many: Vec<_> = (0..100_000).map(f64::from).collect();
    assert_eq!(grouped(&many, within("1")).groups, 50_000); // 0 to 2, then pairs
    assert_eq!(grouped(&many, within("50000")).groups, 1);
}

#[test]
fn a_conflict_has_the_kind_of_its_greatest_difference() {
    let natural = ValueComparison::default();
    let summary = |groups: ValueGroups| (groups.groups, groups.kind);
    let texts = |texts: &[&str], comparison| {
        let values: Vec<_> = texts.iter().copied().map(Text).collect();
        summary(ValueGroups::of(&values, comparison))
    };
    assert_eq!(texts(&[], natural), (0, None));
    assert_eq!(texts(&["Lomé", "Lome\u{301} "], natural), (1, None));
    assert_eq!(texts(&["Lomé", "Lome"], natural), (1, Some(Spelling)));
    assert_eq!(
        texts(&["Lomé", "Lome"], ValueComparison::EXACT),
        (2, Some(Spelling))
    );
    assert_eq!(
        texts(&["Lomé", "Lome", "Kara"], natural),
        (2, Some(Substance))
    );
    let numbers = |numbers: &[f64], comparison| summary(grouped(numbers, comparison));
    let people = [66_987_244.0, 66_977_107.0];
    assert_eq!(numbers(&people, natural), (2, Some(NearNumbers)));
    assert_eq!(numbers(&people, within("0.5%")), (1, Some(NearNumbers)));
    assert_eq!(numbers(&people, within("2")), (2, Some(Substance)));
    assert_eq!(numbers(&[1900.0, 1903.0], natural), (2, Some(Substance)));
    assert_eq!(numbers(&[1900.0, 1903.5], natural), (2, Some(NearNumbers)));
    assert_eq!(numbers(&[1e6, 2e6], natural), (2, Some(Substance)));
}

fn any_value() -> impl Strategy<Value = ClaimValue<'static>> {
    let lines = AGREEING.iter().take(3).chain(APART.iter().take(2));
    let texts: Vec<_> = lines.flat_map(|line| line.split('|')).map(Text).collect();
    prop_oneof![
        proptest::sample::select(texts),
        (-12..12).prop_map(|number: i32| Number(f64::from(number))),
        any::<bool>().prop_map(Boolean),
    ]
}

proptest! {
    #[test]
    fn groups_follow_agreement_and_not_the_order_of_values(
        values in proptest::collection::vec(any_value(), 0..24),
        exact: bool,
        tolerance in proptest::sample::select(vec!["", "2", "30%"]),
    ) {
        let comparison = ValueComparison { exact, tolerance: Tolerance::from_word(tolerance) };
        let found = ValueGroups::of(&values, comparison);
        let reversed: Vec<_> = values.iter().rev().copied().collect();
        let mut again = ValueGroups::of(&reversed, comparison);
        again.group_of.reverse();
        again.variant_of.reverse();
        prop_assert_eq!(&found, &again);
        for group in 0..found.groups {
            let all = values.iter().zip(&found.group_of);
            let members: Vec<_> = all.filter(|(_, of)| **of == group).map(|(v, _)| *v).collect();
            let is_centre = |one| members.iter().all(|other| comparison.agree(one, *other));
            prop_assert!(members.iter().copied().any(is_centre));
        }
        for (i, one) in values.iter().enumerate() {
            for (j, other) in values.iter().enumerate() {
                prop_assert_eq!(found.variant_of[i] == found.variant_of[j], one == other);
                if comparison.tolerance.is_none() {
                    let together = found.group_of[i] == found.group_of[j];
                    prop_assert_eq!(together, comparison.agree(*one, *other));
                }
            }
        }
    }

    #[test]
    fn equal_texts_have_one_key(text in "\\PC{0,12}") {
        let decomposed = icu_normalizer::DecomposingNormalizerBorrowed::new_nfd().normalize(&text);
        let padded = format!(" {decomposed}\n");
        prop_assert_eq!(comparison_key(Text(&text)), comparison_key(Text(&padded)));
    }
}

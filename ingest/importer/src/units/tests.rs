//! Tests the conversion of units as publishers write them.

use super::plan::{PredicateUnit, UnitDoubt};

/// Formats a number and its unit after conversion, followed by `!` if there is a warning.
fn imported(known: &mut PredicateUnit, predicate: &str, number: f64, unit: &str) -> String {
    let plan = known.plan(predicate, unit);
    let (number, unit) = match &plan.change {
        Some((conversion, unit)) => (conversion.apply(number).unwrap(), unit.as_str()),
        None => (number, unit),
    };
    let doubt = if plan.doubt.is_some() { " !" } else { "" };
    format!("{}{doubt}", format!("{number} {unit}").trim())
}

fn in_use(units: &[&str]) -> PredicateUnit {
    PredicateUnit::InUse(units.iter().map(|unit| (*unit).to_owned()).collect())
}

/// Checks lines of the form `number | unit | the predicate's unit | result`.
fn check(cases: &str) {
    let lines = cases.lines().map(str::trim).filter(|line| !line.is_empty());
    let wrong = lines.filter_map(|line| {
        let cells: Vec<_> = line.split('|').map(str::trim).collect();
        let mut known = match cells[2] {
            "" => in_use(&[]),
            unit => PredicateUnit::Defined(unit.to_owned()),
        };
        let found = imported(&mut known, "p", cells[0].parse().unwrap(), cells[1]);
        (found != cells[3]).then(|| format!("{line}, not {found}"))
    });
    let wrong: Vec<_> = wrong.collect();
    assert!(wrong.is_empty(), "{wrong:#?}");
}

#[test]
fn scales_are_multiplied_out_exactly() {
    check(
        "
        5.2   | thousands                  | | 5200
        1.005 | Thousands                  | | 1005
        -8.2  | millions                   | | -8200000
        0     | millions                   | | 0
        4.35  | in thousands of persons    | | 4350 persons
        1.1   | persons, in thousands      | | 1100 persons
        1.1   | '000                       | | 1100
        1.1   | 000s                       | | 1100
        1.1   | in 1,000s                  | | 1100
        1.1   | x 1000                     | | 1100
        1.1   | 1 000 t                    | | 1100 t
        1.1   | tonnes x1000               | | 1100 tonnes
        1.1   | 10^6 m3                    | | 1100000 m3
        1.1   | bn                         | | 1100000000
        1.1   | mn                         | | 1100000
        1.1   | US$ millions               | | 1100000 US$
        1.1   | constant 2015 US$ millions | | 1100000 constant 2015 US$
        1.1   | millions of US dollars     | | 1100000 US dollars
        1.1   | $m                         | | 1100000 $
        1.1   | £bn                        | | 1100000000 £
        1.1   | £'000                      | | 1100 £
        1.1   | EUR m                      | | 1100000 EUR
        1.1   | kEUR                       | | 1100 EUR
        1.1   | Mio. EUR                   | | 1100000 EUR
        1.1   | 100 million yuan           | | 110000000 yuan
        1.1   | hundreds of thousands      | | 110000
        1.1   | Rs crore                   | | 11000000 Rs
        1.1   | thousand barrels per day   | | 1100 barrels per day
        1.1   | thousands/year             | | 1100 per year
        ",
    );
}

#[test]
fn what_only_looks_like_a_scale_is_none() {
    check(
        "
        5 | per thousand          | | 5 per thousand
        5 | per 100,000 people    | | 5 per 100,000 people
        5 | parts per million     | | 5 parts per million !
        5 | cities over 1 million | | 5 cities over 1 million !
        5 | one in a million      | | 5 one in a million !
        5 | index 1990 = 1000     | | 5 index 1990 = 1000 !
        5 | out of 1000           | | 5 out of 1000 !
        5 | 100 g                 | | 5 100 g !
        5 | m                     | | 5 m
        5 | M                     | | 5 M !
        5 | k                     | | 5 k !
        5 | M$                    | | 5 M$
        5 | USD/m                 | | 5 USD/m
        ",
    );
}

#[test]
fn numbers_are_converted_to_the_unit_of_the_definition() {
    check(
        "
        154.32 | lb                  | kg            | 69.9983745384 kg
        70     | Kg                  | lbs           | 154.32358352941 lbs
        2.4    | mg                  | g             | 0.0024 g
        250    | mcg                 | mg            | 0.25 mg
        7      | in kilograms        | kg            | 7 kg
        7      | kg                  | kg            | 7 kg
        1.5    | t                   | kg            | 1500 kg
        1.5    | million metric tons | kt            | 1500 kt
        1.5    | Mt CO2              | kt CO2        | 1500 kt CO2
        6      | ft                  | m             | 1.8288 m
        12     | in                  | feet          | 1 feet
        1      | sq. mi              | km²           | 2.589988110336 km²
        3      | 1000 ha             | square metres | 30000000 square metres
        2      | m3                  | litres        | 2000 litres
        1      | kWh                 | MJ            | 3.6 MJ
        1      | GiB                 | MB            | 1073.741824 MB
        60     | mph                 | km/h          | 96.56064 km/h
        90     | mg/dL               | g/L           | 0.9 g/L
        18     | months              | years         | 1.5 years
        5      | per cent of GDP     | % of GDP      | 5 % of GDP
        5      | ‰                   | %             | 0.5 %
        5      | per 1,000 people    | per 100,000   | 500 per 100,000
        100    | people per ha       | persons/km2   | 10000 persons/km2
        5.2    | millions            | thousands     | 5200 thousands
        5.2    | thousands           | persons       | 5200 persons
        5200   | persons             | thousands     | 5.2 thousands
        5.2    | US$ bn              | million USD   | 5200 million USD
        5      | http://www.wikidata.org/entity/Q828224 | m | 5000 m
        ",
    );
}

#[test]
fn temperatures_have_offsets_and_their_differences_are_kept() {
    check(
        "
        98.6   | °F      | °C    | 37 °C
        32     | F       | C     | 0 C
        -40    | celsius | deg F | -40 deg F
        273.16 | K       | °C    | 0.01 °C
        0      | °C      | K     | 273.15 K
        1      | °F/h    | °C/h  | 1 °F/h !
        ",
    );
    let mut known = PredicateUnit::Defined("°C".to_owned());
    assert_eq!(
        imported(&mut known, "temperature_anomaly", 1.8, "°F"),
        "1.8 °F !"
    );
}

#[test]
fn currencies_and_doubtful_units_are_kept_and_reported() {
    check(
        "
        5 | EUR           | USD       | 5 EUR !
        5 | EUR millions  | USD       | 5000000 EUR !
        5 | EUR millions  | millions  | 5000000 EUR !
        5 | $             | USD       | 5 $ !
        5 | current US$   | US$       | 5 current US$ !
        5 | tons          | kg        | 5 tons !
        5 | MT            | kg        | 5 MT !
        5 | Mg            | g         | 5 Mg !
        5 | pt            | L         | 5 pt !
        5 | gallons       | L         | 5 gallons !
        5 | nm            | km        | 5 nm !
        5 | m             | persons   | 5 m !
        5 | kg            | m         | 5 kg !
        5 | USD/oz        | USD/g     | 5 USD/oz !
        5 | g/kg          | mL/L      | 5 g/kg !
        5 | mg/kg         | %         | 5 mg/kg !
        5 | days          | months    | 5 days !
        5 | ft squared    | m squared | 5 ft squared !
        5 | mIU           | MIU       | 5 mIU !
        5 | 9^9^9^9 kg    | g         | 5 9^9^9^9 kg !
        ",
    );
}

#[test]
fn without_a_definition_the_unit_in_use_is_taken() {
    let mut known = in_use(&["", "EUR", "thousand kg", "lb"]);
    assert_eq!(imported(&mut known, "p", 1.0, "lb"), "0.45359237 kg");
    assert_eq!(imported(&mut known, "p", 1.0, "millions"), "1000000");
    let mut known = in_use(&[]);
    let found = ["mg", "g", "mL", "L"].map(|unit| imported(&mut known, "p", 5.0, unit));
    assert_eq!(found, ["5 mg", "5000 mg", "5 mL !", "5000 mL"]);
    let mut known = in_use(&["people"]);
    assert_eq!(
        imported(&mut known, "p", 1.0, "thousand persons"),
        "1000 persons"
    );
    let doubt = in_use(&[""]).plan("p", "kg").doubt;
    assert_eq!(doubt, Some(UnitDoubt::UnlikeOthers(String::new())));
    assert_eq!(in_use(&[""]).plan("p", "thousand persons").doubt, None);
}

#[test]
fn only_a_whole_unit_is_taken_out_of_a_cell() {
    for text in ["mg", "million", "%", "$ million", "EUR", "mg/dL", "km²"] {
        assert!(super::is_unit(text), "{text}");
    }
    for text in ["Main Street", "mg daily", "tons", "people", "mg/or less"] {
        assert!(!super::is_unit(text), "{text}");
    }
}

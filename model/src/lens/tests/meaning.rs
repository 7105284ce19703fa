//! Which values agree under version 6, and in what order they hold.

use super::scene::{LensScene, id};
use crate::comparison::{ConflictKind, Quantity, ValueComparison};
use crate::lens::*;
use crate::time::Stamp;

/// One author for each statement, each newer than the one before, and further lines. A statement is
/// a value, a `[list;of;values]` or a `{set;of;values}`; after each `|` follows a confidence or an
/// option of its claims. `5:kg` is a number with a unit.
pub(super) fn stating(statements: &str, more: &str) -> LensScene {
    let mut lines = format!("version 6\n{more}\n");
    let mut names = 'A'..;
    for (author, statement) in statements.split_whitespace().enumerate() {
        let (values, options) = statement.split_once('|').unwrap_or((statement, ""));
        let (confidence, options): (Vec<_>, Vec<_>) = options
            .split('|')
            .partition(|one| one.parse::<f64>().is_ok());
        let options = format!(
            "{} {}",
            confidence.first().unwrap_or(&"0.5"),
            options.join(" ")
        );
        for (position, value) in values
            .trim_matches(['[', ']', '{', '}'])
            .split(';')
            .enumerate()
        {
            let number = value
                .split_once(':')
                .filter(|(it, _)| it.parse::<f64>().is_ok());
            let (value, unit) = number.unwrap_or((value, ""));
            // Ids descend, so that no order of a list follows from them.
            let name = char::from(b'A' + b'~' - names.next().unwrap() as u8);
            lines += &format!("{name}@{author} a{author} {value} {options} unit={unit}");
            if values.starts_with('[') {
                lines += &format!(" position={position}");
            }
            lines.push('\n');
        }
    }
    LensScene::parse(&lines)
}

pub(super) fn resolved(scene: &LensScene, rule: Rule) -> Resolution {
    scene.resolve(rule, &LensTerms::at(Stamp::MAX))
}

pub(super) fn support(scene: &LensScene) -> WinnerSupport {
    resolved(scene, Rule::Evidence)
        .summary
        .unwrap()
        .support
        .unwrap()
}

fn conflict(scene: &LensScene) -> LensConflict {
    let LensOutcome::Conflict(conflict) = resolved(scene, Rule::Skeptic).outcome else {
        panic!("{scene:?}")
    };
    conflict
}

fn values(scene: &LensScene, claims: &[usize]) -> String {
    let values = claims
        .iter()
        .map(|claim| scene.owned[*claim].value.as_str());
    values.collect::<Vec<_>>().join(" ")
}

fn held(scene: &LensScene, rule: Rule) -> String {
    values(scene, &resolved(scene, rule).held())
}

fn is_unanimous(scene: &LensScene) -> bool {
    conflict(scene).verdict == ConflictVerdict::Unanimous
}

#[test]
fn values_agree_by_their_meaning_from_version_6_on() {
    for (statements, more) in [
        ("5:kg 5000:g 5:kilograms 0.005:t", ""),
        ("5 5000:g", "unit kg"),
        ("5.2:millions 5200000:people", ""),
        ("98.6:°F 37:°C 310.15:K", ""),
        ("30~seconds 30~s 0.5~min 30:s", ""),
        ("5~kg 5,000~g", ""),
        ("15.4:mi2 40:km2", ""),
        ("39.89:km2|written=15.4:mi2 40:km2 15.4:mi2", ""),
        ("39.885816899174:km2|written=15.4:mi2 40:km2", ""),
        ("70:°F 21:°C", ""),
        ("100:kg 100500:g", "tolerance 1%"),
        ("100500:g 100", "unit kg\ntolerance 1"),
        ("1999 1999-03 1999-03-04 1999-03-04T10:00Z", ""),
        ("1999|expert 1999-03-04", ""),
        ("1999 1999-03-04|expert", ""),
        (">bombay >mumbai", "alias bombay of mumbai"),
    ] {
        let mut scene = stating(statements, more);
        assert!(is_unanimous(&scene), "{statements}");
        scene.context.standing.lenses.version = LensVersion::V5;
        assert!(!is_unanimous(&scene), "{statements}");
    }
}

#[test]
fn doubtful_values_stay_apart() {
    for (statements, more) in [
        ("1900 1903", ""),
        ("1900:m 1903:m 1.18:mi", ""),
        ("40:km2 39.9:km2", ""),
        ("5:kg 5001:g", ""),
        ("1:h 61:min", ""),
        ("1:mi 2:km", ""),
        ("5:mg 5:g", ""),
        ("5:kg 5", ""),
        ("5:EUR 5:USD", ""),
        ("5:kg 5000:g", "exact"),
        ("1999 1999-03-04", "exact"),
        ("10C 50F", ""),
        ("1,5~kg 15~kg", ""),
        ("1000:km2|written=15.4:mi2 40:km2", ""),
        ("1999:m 1999-03-04", ""),
        ("1999 1999-02-30", ""),
        ("1999 1999-03-04 1999-07-01", ""),
        ("1999|expert 1999-03-04 1999-07-01|anecdotal", ""),
        (">bombay >delhi", "alias bombay of mumbai"),
    ] {
        assert!(!is_unanimous(&stating(statements, more)), "{statements}");
    }
}

#[test]
fn the_best_supported_value_holds_in_its_best_form() {
    for (statements, more, expected) in [
        ("1999 1999 1999-03-04 2005-01-02|1", "", "1999-03-04"),
        ("1999|expert 1999-03-04", "", "1999"),
        (
            "1999 1999-03-04|0.6 1999-07-01|0.1 1999-07-01|0.1",
            "",
            "1999-03-04",
        ),
        ("40:km2 39.89:km2|written=15.4:mi2|0.9 50:km2|1", "", "40"),
        ("5:kg 5000:g 5000:g", "unit kg", "5"),
        ("sucre|0.1|source=s sucre|0.9|source=s oruro", "", "sucre"),
        (
            "100|0.9|expert 100.8|expert 250|1|expert 99.2 99.2",
            "tolerance 1%",
            "100",
        ),
        ("1:kg 2000:g 3:kg 7:m", "median", "2000"),
    ] {
        assert_eq!(
            held(&stating(statements, more), Rule::Evidence),
            expected,
            "{statements}"
        );
    }
    let spread = support(&stating("1:kg 2000:g 3:kg", "median"))
        .spread
        .unwrap();
    assert_eq!((spread.min, spread.max), (1000.0, 3000.0));
}

#[test]
fn a_conflict_has_its_kind_across_units() {
    for (statements, kind, has_unlike_units) in [
        ("5:kg 5000:g", ConflictKind::Spelling, false),
        ("5:kg 5001:g", ConflictKind::NearNumbers, false),
        ("5:kg 5:g", ConflictKind::Substance, false),
        ("5:kg 5:m", ConflictKind::Substance, true),
    ] {
        let summary = resolved(&stating(statements, ""), Rule::Skeptic)
            .summary
            .unwrap();
        assert_eq!(
            (summary.kind, summary.has_unlike_units),
            (Some(kind), has_unlike_units)
        );
    }
}

#[test]
fn a_year_is_compatible_with_its_day_but_not_the_same() {
    let natural = ValueComparison::default();
    let number = |number, unit| Quantity {
        value: ClaimValue::Number(number),
        unit,
    };
    let day = Quantity {
        value: ClaimValue::Text("1999-03-04"),
        unit: "",
    };
    assert!(natural.same("p", number(5.0, "kg"), number(5000.0, "g")));
    assert!(!natural.compatible("p", number(5.0, "mg"), number(5.0, "g")));
    assert!(!natural.same("p", number(1999.0, ""), day));
    assert!(natural.compatible("p", number(1999.0, ""), day));
}

#[test]
fn lists_oppose_each_other_by_their_order_and_sets_do_not() {
    for (statements, more, agree) in [
        ("[a;b] [a;b]", "", true),
        ("[a;b] [b;a]", "", false),
        ("[a;b;a] [a;b]", "", false),
        ("[1;2] [2;1]", "", false),
        ("[1:kg;2:kg] [1000:g;2000:g]", "", true),
        ("{a;b} {b;a}", "", true),
        ("{a;b}|position=3 {b;a}|position=3", "", true),
        ("[1;2] {2;1}", "", true),
        ("[a;b] [b;a]|order=any", "", true),
        ("[a;b] [b;a]", "many values", true),
    ] {
        assert_eq!(
            is_unanimous(&stating(statements, more)),
            agree,
            "{statements}"
        );
    }
}

#[test]
fn a_list_holds_in_its_order_with_its_repeats_under_every_lens() {
    for (statements, expected, is_ordered) in [
        ("[stir;wait;stir;serve]", "stir wait stir serve", true),
        ("[0;0]", "0 0", true),
        ("[b;a] [a;b] [a;b]", "a b", true),
        ("[10;45;10] {45;10}", "10 45 10", true),
        ("[1;2;10] [1;3;10]", "1 3 10", true),
        ("[c;a;b]|order=any", "c a b", false),
    ] {
        let scene = stating(statements, "");
        for rule in Rule::ALL
            .iter()
            .filter(|rule| rule.picks_winner())
            .chain([&Rule::Layered])
        {
            assert_eq!(held(&scene, *rule), expected, "{rule:?}");
            assert_eq!(resolved(&scene, *rule).is_ordered(), is_ordered);
        }
    }
}

#[test]
fn a_value_that_two_writers_add_at_once_holds_once() {
    let scene =
        LensScene::parse("c@1 ann x 0.5\nb@1 ann y 0.5 position=1\na@1 ann y 0.5 position=1");
    assert_eq!(held(&scene, Rule::Evidence), "x y");
}

#[test]
fn an_outvoted_value_leaves_no_repeat_behind() {
    assert_eq!(held(&stating("a a a [a;b;a]", ""), Rule::Evidence), "a");
}

#[test]
fn a_set_stays_a_set_when_a_value_is_added() {
    for statements in ["{a;b;c} [a;b;c]", "{a;b;c} [b;a;c]"] {
        let mut scene = stating(statements, "");
        scene.owned[2].position = Some(2);
        assert!(is_unanimous(&scene), "{statements}");
    }
}

#[test]
fn a_later_claim_does_not_take_the_unit_from_a_decision() {
    let mut scene = stating("5:kg 5 5000:g", "curator a1");
    let decision = id(scene.owned[1].name);
    scene.context.decisions.insert(decision);
    assert!(is_unanimous(&scene));
}

#[test]
fn a_decision_gives_the_order() {
    let mut scene = stating("[a;b;a] [a;b;a] [b;a]", "curator a2");
    scene.context.decisions = scene.owned[6..].iter().map(|one| id(one.name)).collect();
    assert_eq!(held(&scene, Rule::Evidence), "b a");
}

#[test]
fn a_conflict_names_whole_statements() {
    let scene = stating("[a;b;a] [a;b;a] [b;a] c", "");
    let statements = conflict(&scene).statements;
    let shown = statements.iter().map(|one| {
        format!(
            "{} {:?}",
            values(&scene, &one.list.claims),
            one.support.share.unwrap()
        )
    });
    assert_eq!(
        shown.collect::<Vec<_>>(),
        ["a b a 500000", "c 250000", "b a 250000"]
    );
    assert_eq!(conflict(&stating("a [b]", "")).statements, []);
}

#[test]
fn the_values_of_one_list_neither_conflict_nor_divide_its_confidence() {
    for (statements, kind, confidence) in [
        ("[a;b;c]", None, 1_000_000),
        ("{a;b} {b;a}", None, 1_000_000),
        (
            "[oslo;rome] [Oslo;rome]",
            Some(ConflictKind::Spelling),
            1_000_000,
        ),
        (
            "[a;b] [a;b] [a;b] c",
            Some(ConflictKind::Substance),
            750_000,
        ),
        ("[a;b] [b;a]", Some(ConflictKind::Substance), 500_000),
    ] {
        let resolution = resolved(&stating(statements, ""), Rule::Evidence);
        let LensOutcome::Decision(Some(decision)) = resolution.outcome else {
            panic!("{statements}")
        };
        let found = (resolution.summary.unwrap().kind, decision.confidence);
        assert_eq!(found, (kind, confidence), "{statements}");
    }
}

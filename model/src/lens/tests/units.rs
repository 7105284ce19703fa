//! Numbers in different units.

use super::scene::{LensScene, agent, id};
use crate::comparison::{ConflictKind, Tolerance};
use crate::id::AgentId;
use crate::lens::*;
use crate::record::{Authors, FiniteNumber, GoldStandard, Object, Predicate, Subject};
use crate::time::{Stamp, Timestamp};

/// One author for each quantity, like `5:kg`, and further lines.
fn stating(quantities: &str, more: &str) -> LensScene {
    let claims = ('a'..).zip(quantities.split(' '));
    let lines = claims.map(|(name, quantity)| {
        let (value, unit) = quantity.split_once(':').unwrap_or((quantity, ""));
        format!("{name}@10 {name} {value} 0.5 unit={unit}\n")
    });
    LensScene::parse(&(lines.collect::<String>() + more))
}

fn resolved(scene: &LensScene, rule: Rule) -> Resolution {
    scene.resolve(rule, &LensTerms::at(Stamp::MAX))
}

fn verdict(scene: &LensScene) -> ConflictVerdict {
    let LensOutcome::Conflict(conflict) = resolved(scene, Rule::Skeptic).outcome else {
        panic!("{scene:?}")
    };
    conflict.verdict
}

fn support(scene: &LensScene) -> WinnerSupport {
    let summary = resolved(scene, Rule::Evidence).summary;
    summary.unwrap().support.unwrap()
}

#[test]
fn equal_numbers_agree_only_in_one_unit() {
    use ConflictVerdict::{Contested, Unanimous};
    for (quantities, more, expected) in [
        ("5.2:thousands 5.2:millions", "", Contested),
        ("5:mg 5:Mg", "", Contested),
        ("5:kg 5:kg", "", Unanimous),
        ("5:kg 5", "", Contested),
        ("5:kg 5", "unit kg", Unanimous),
        ("5:lb 5", "unit kg", Contested),
        ("5:persons 5:People 5", "", Unanimous),
        ("5:persons 5", "unit thousands", Contested),
        ("red:kg red:lb", "", Unanimous),
    ] {
        assert_eq!(
            verdict(&stating(quantities, more)),
            expected,
            "{quantities} {more}"
        );
    }
}

#[test]
fn version_4_knows_no_units() {
    let mut scene = stating("5:kg 5:lb", "");
    scene.context.standing.lenses = LensSettings::INHERITED;
    assert_eq!(verdict(&scene), ConflictVerdict::Unanimous);
}

#[test]
fn a_tolerance_holds_within_a_unit() {
    let mut scene = stating("100:kg 100.1:lb 100.2:kg red", "");
    scene.context.policy.comparison.tolerance = Tolerance::from_word("1%");
    let rows = support(&scene).rows;
    assert_eq!(
        rows.iter().map(|row| row.voices).collect::<Vec<_>>(),
        [2, 1, 1]
    );
    let summary = resolved(&stating("100.5:kg 100.6:lb", ""), Rule::Skeptic)
        .summary
        .unwrap();
    assert_eq!(summary.kind, Some(ConflictKind::Substance));
    assert!(summary.has_unlike_units);
}

#[test]
fn a_median_is_taken_in_the_predicate_s_unit_or_else_the_heaviest() {
    let range = |more| {
        let mut scene = stating("70:kg 72:kg 150:lb 154:lb 160:lb", more);
        scene.context.policy.takes_median = true;
        let spread = support(&scene).spread.unwrap();
        (spread.min, spread.max)
    };
    assert_eq!(range(""), (150.0, 160.0));
    assert_eq!(range("unit kg"), (70.0, 72.0));
}

#[test]
fn of_many_values_one_in_another_unit_replaces_nothing() {
    let excluded = |unit| {
        let lines = format!("many values\na@10 ann 5 0.5 unit=mg\nb@20 ann 5 0.5 unit={unit}");
        let resolution = resolved(&LensScene::parse(&lines), Rule::Constraints);
        let LensOutcome::Constraints(rows) = resolution.outcome else {
            panic!("{lines}")
        };
        (resolution.excluded.len(), rows.len())
    };
    assert_eq!([excluded("mg"), excluded("g")], [(1, 1), (0, 2)]);
}

#[test]
fn a_true_value_has_the_predicate_s_unit_or_else_that_of_all_claims() {
    let supporters = |quantities, more| {
        let mut scene = stating(quantities, more);
        scene.context.gold.push(KnownGold {
            id: id('z'),
            received_at: Stamp::new(20, 0).unwrap(),
            standard: GoldStandard {
                authors: Authors::new(vec![AgentId::from(&agent("cat"))]).unwrap(),
                timestamp: Timestamp::from_ms(20).unwrap(),
                subject: Subject::new("s").unwrap(),
                predicate: Predicate::new("p").unwrap(),
                object: Object::Number(FiniteNumber::new(5.0).unwrap()),
            },
        });
        support(&scene).rows[0].voices
    };
    assert_eq!(supporters("5:kg 5:kg 6:kg", ""), 2);
    assert_eq!(supporters("5:lb 5:lb 5:kg", "unit kg"), 1);
    assert_eq!(supporters("5:lb 5:kg", ""), 0);
    let mut scene = stating("5:kg 6:kg", "curator cat\nz@20 cat 5 1");
    scene.context.decisions.insert(id('z'));
    assert_eq!(support(&scene).rows.len(), 2);
}

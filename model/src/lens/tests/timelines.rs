//! Tests that a timeline agrees at every moment with running the lens on all claims.

use super::laws::scene;
use super::scene::{LensScene, OwnedClaim, show};
use crate::id::RecordId;
use crate::lens::*;
use crate::record::Validity;
use crate::time::{Stamp, Timestamp, ValidTime};
use crate::timeline::*;
use proptest::collection::vec;
use proptest::option::weighted;
use proptest::prelude::*;
use proptest::sample::select;

/// All times in a scene are multiples of this.
const TICK_MS: u32 = 100_000;

fn moment(tick: u32) -> ValidTime {
    ValidTime::from_ms((tick * TICK_MS).into()).unwrap()
}

fn stamp(tick: u32) -> Stamp {
    Stamp::new((tick * TICK_MS).into(), 0).unwrap()
}

/// Generates scenes with few authors, so that statements replace each other, and with periods that
/// overlap in all ways.
fn dated_scene() -> impl Strategy<Value = LensScene> {
    let ends = (
        weighted(0.6, 1..5u32),
        weighted(0.6, 1..4u32),
        any::<bool>(),
    );
    (scene(), vec(ends, 10)).prop_map(|(mut scene, ends)| {
        for (claim, (from, length, is_alone)) in scene.owned.iter_mut().zip(ends) {
            let to = length.map(|length| from.unwrap_or(0) + length);
            claim.validity = Validity::new(from.map(moment), to.map(moment)).unwrap();
            claim.authors.truncate(if is_alone { 1 } else { 3 });
        }
        scene
    })
}

fn lens() -> impl Strategy<Value = Lens> {
    select(Vec::from_iter(Lens::all()))
}

fn how(lens: Lens, as_of: Stamp, valid_at: Option<ValidTime>) -> TimelineTerms<'static> {
    TimelineTerms {
        lens: Some(lens),
        terms: LensTerms {
            valid_at,
            ..LensTerms::at(as_of)
        },
        chosen: &|_| true,
    }
}

impl LensScene {
    fn stored(&self) -> Vec<StoredClaim<'_>> {
        self.owned.iter().map(OwnedClaim::claim).collect()
    }

    fn outcome(&self, how: TimelineTerms<'_>) -> String {
        let mut resolution = how.resolve(&self.stored(), &self.context);
        resolution.excluded.clear();
        show(&resolution, &self.owned)
    }

    fn outcome_among(&self, timeline: &QuestionTimeline<'_>, claims: &[usize]) -> String {
        let owned = Vec::from_iter(claims.iter().map(|at| self.owned[*at].clone()));
        show(&timeline.resolve(claims), &owned)
    }

    fn held_values(&self, how: TimelineTerms<'_>) -> HeldValues<'_> {
        let claims = self.stored();
        HeldValues::of(
            &how.resolve(&claims, &self.context),
            &self.context.predicate,
            |at| Some((claims[at].value, claims[at].unit)),
        )
    }
}

proptest! {
    #[test]
    fn a_period_has_the_answer_of_each_of_its_moments(scene in dated_scene(), lens in lens()) {
        let claims = scene.stored();
        let timeline = QuestionTimeline::new(&claims, &scene.context, how(lens, Stamp::MAX, None));
        let periods: Vec<_> = timeline.periods().collect();
        prop_assert!(!periods.is_empty());
        for at in (0..9).map(moment) {
            let period = periods.iter().rfind(|it| it.validity.contains(at));
            let told = scene.outcome_among(&timeline, period.map_or(&[], |it| &it.claims));
            prop_assert_eq!(told, scene.outcome(how(lens, Stamp::MAX, Some(at))));
            if period.is_none() {
                let counting = periods.iter().filter(|it| !it.claims.is_empty());
                let nearest = counting.max_by_key(|it| nearness(Some(it.validity), at));
                prop_assert_eq!(timeline.latest_period(at), nearest.cloned());
            }
        }
        for first in 1..periods.len() {
            let rest: Vec<_> = timeline.periods_from(periods[first].validity).collect();
            prop_assert_eq!(&rest[..], &periods[first..]);
        }
    }

    #[test]
    fn a_step_has_the_answer_of_its_time(
        scene in dated_scene(),
        lens in lens(),
        retracted in vec(0..8u32, 3),
        valid_at in weighted(0.5, (0..8u32).prop_map(moment)),
    ) {
        let retracted_at = |by: RecordId| stamp(retracted[usize::from(by.0[0] - b'p')]);
        let mut events = HistoryEvents { follows_clock: valid_at.is_none(), ..Default::default() };
        for by in scene.context.retractions.iter().map(|it| it.by) {
            let received_at = retracted_at(by);
            let timestamp = Timestamp::from_ms(received_at.ms()).unwrap();
            events.retractions.insert(by, RetractionTimes { timestamp, received_at });
        }
        let claims = scene.stored();
        let now = how(lens, stamp(9), valid_at);
        let timeline = QuestionTimeline::new(&claims, &scene.context, now);
        let steps: Vec<_> = timeline.history(&events).collect();
        for as_of in (0..9).map(stamp) {
            let step = steps.iter().find(|step| step.begun_at <= as_of).unwrap();
            let mut then = scene.clone();
            then.context.retractions.retain(|it| retracted_at(it.by) <= as_of);
            let how = how(lens, as_of, valid_at.or(Some(as_of.into())));
            if step.as_of <= as_of {
                prop_assert_eq!(scene.outcome_among(&timeline, &step.claims), then.outcome(how));
                let resumed = QuestionTimeline::new(&claims, &then.context, how);
                prop_assert!(steps.ends_with(&Vec::from_iter(resumed.history(&events))));
            }
        }
    }

    #[test]
    fn changes_are_where_answers_differ(scene in dated_scene(), from in 0..4u32, now in 0..8u32) {
        let claims = scene.stored();
        let times = [stamp(from), Stamp::MAX];
        let both = |at| times.map(|as_of| how(Rule::Evidence.into(), as_of, Some(at)));
        let timelines = |at| both(at).map(|it| QuestionTimeline::new(&claims, &scene.context, it));
        let [earlier, later] = timelines(moment(now));
        let changes: Vec<_> = changed_periods(&earlier, &later, None).collect();
        for at in (0..9).map(moment) {
            let [before, after] = both(at).map(|how| scene.held_values(how));
            let [ones, others] = timelines(at).map(|it| it.present());
            let mut there = changes.iter().filter(|it| it.validity.contains(at));
            let is_listed = there.any(|it| it.before == ones && it.after == others);
            prop_assert_eq!(is_listed, !before.are_the_same(&after));
        }
        for first in 1..changes.len() {
            let rest = changed_periods(&earlier, &later, Some(changes[first].validity));
            prop_assert_eq!(&Vec::from_iter(rest)[..], &changes[first..]);
        }
    }

    #[test]
    fn a_table_has_all_winners_and_no_other(scenes in vec(dated_scene(), 2)) {
        let timelines: Vec<_> = scenes.iter().map(held_by_period).collect();
        let layout = RowLayout::by_period(timelines.clone());
        let rows = layout.periods();
        for (number, periods) in timelines.iter().enumerate() {
            let cell = |row: &Validity| -> Vec<_> {
                let places = layout.cell(number, *row).into_iter();
                places.map(|(period, place)| periods[period].claims[place]).collect()
            };
            let all: Vec<_> = rows.iter().flat_map(cell).collect();
            for at in (0..9).map(moment) {
                let period = periods.iter().rfind(|it| it.validity.contains(at));
                let held = period.map_or(&[][..], |it| &it.claims);
                prop_assert!(held.iter().all(|claim| all.contains(claim)));
                let there = rows.iter().filter(|it| it.contains(at));
                for row in there.filter(|it| it.is_bounded()) {
                    let whole = *row;
                    let has_parts = held.iter().all(|(_, it)| {
                        *it != whole && it.from() >= whole.from() && it.to() <= whole.to()
                    });
                    for claim in cell(row) {
                        prop_assert!(held.contains(&claim) || claim.1 == whole && has_parts);
                    }
                }
            }
        }
    }
}

fn held_by_period(scene: &LensScene) -> Vec<HeldInPeriod> {
    let claims = scene.stored();
    let timeline = QuestionTimeline::new(
        &claims,
        &scene.context,
        how(Rule::Evidence.into(), Stamp::MAX, None),
    );
    let held = |period: TimelinePeriod| {
        let held = timeline
            .resolve(&period.claims)
            .held()
            .into_iter()
            .map(|at| claims[period.claims[at]]);
        HeldInPeriod {
            validity: period.validity,
            is_stated_as_list: scene.context.cardinality == Cardinality::Many,
            claims: held.map(|it| (it.id, it.validity)).collect(),
        }
    };
    timeline.periods().map(held).collect()
}

#[test]
fn a_series_of_5000_open_periods_has_one_claim_in_each() {
    let scene = LensScene::parse("a@1 ann up 0.9");
    let claims = Vec::from_iter((1..=5_000u32).map(|tick| StoredClaim {
        id: crate::canonical::id_of(&tick.to_le_bytes()),
        timestamp: Timestamp::from_ms(tick.into()).unwrap(),
        received_at: stamp(tick),
        validity: Validity::new(Some(moment(tick)), None).unwrap(),
        ..scene.owned[0].claim()
    }));
    let timeline = QuestionTimeline::new(
        &claims,
        &scene.context,
        how(Rule::Evidence.into(), Stamp::MAX, None),
    );
    assert!(timeline.periods().flat_map(|it| it.claims).eq(0..5_000));
    let events = HistoryEvents::default();
    assert!(
        timeline
            .history(&events)
            .flat_map(|it| it.claims)
            .eq((0..5_000).rev())
    );
}

#[test]
fn another_unit_is_another_answer() {
    let how = how(Rule::Evidence.into(), Stamp::MAX, None);
    let scenes = ["mg", "g"].map(|unit| LensScene::parse(&format!("a@1 ann 5 0.9\nunit {unit}")));
    let [small, large] = scenes.each_ref().map(|it| it.held_values(how));
    assert!(small.are_the_same(&small) && !small.are_the_same(&large));
}

#[test]
fn equal_amounts_are_no_change_in_a_list_or_a_set() {
    let how = how(Rule::Evidence.into(), Stamp::MAX, None);
    for (before, after, is_same) in [
        ("[flour;5:kg]", "[flour;5000:g]", true),
        ("{1:kg;2:kg}", "{2000:g;1000:g}", true),
        ("[1:kg;2:kg]", "[2000:g;1000:g]", false),
        ("[flour;5:kg]", "[sugar;5000:g]", false),
    ] {
        let scenes = [before, after].map(|it| super::meaning::stating(it, ""));
        let [earlier, later] = scenes.each_ref().map(|it| it.held_values(how));
        assert_eq!(earlier.are_the_same(&later), is_same, "{before} {after}");
    }
}

#[test]
fn a_decision_without_a_unit_has_that_of_the_claims() {
    let how = how(Rule::Evidence.into(), Stamp::MAX, None);
    let [claimed, confirmed, smaller] = ["5:kg", "5:kg 5", "5:g 5"].map(|statements| {
        let mut scene = super::meaning::stating(statements, "curator a1");
        let decisions = scene.owned.iter().skip(1);
        scene.context.decisions = decisions.map(|one| super::scene::id(one.name)).collect();
        scene
    });
    let confirmed = confirmed.held_values(how);
    assert!(confirmed.are_the_same(&claimed.held_values(how)));
    assert!(!confirmed.are_the_same(&smaller.held_values(how)));
}

#[test]
fn a_finer_date_is_another_answer_and_another_spelling_is_not() {
    let how = how(Rule::Evidence.into(), Stamp::MAX, None);
    for (first, second, is_same) in [("1999", "1999-03-04", false), ("Yaounde", "YAOUNDE", true)] {
        let mut after = LensScene::parse(&format!("a@1 ann {first} 0.5\nb@2 bob {second} 0.9"));
        after.context.standing.lenses.version = LensVersion::V6;
        let mut before = after.clone();
        before.owned.pop();
        assert_eq!(
            before
                .held_values(how)
                .are_the_same(&after.held_values(how)),
            is_same
        );
    }
}

#[test]
fn a_replaced_claim_gives_the_undated_answer_no_period() {
    let scene = LensScene::parse("a@1 ann up 0.9");
    let since = Validity::new(Some(moment(1)), None).unwrap();
    let until = Validity::new(None, Some(moment(3))).unwrap();
    let claims =
        [(1u32, until), (2, Validity::default()), (3, since)].map(|(tick, validity)| StoredClaim {
            id: crate::canonical::id_of(&tick.to_le_bytes()),
            timestamp: Timestamp::from_ms(tick.into()).unwrap(),
            validity,
            ..scene.owned[0].claim()
        });
    let how = how(Rule::Evidence.into(), Stamp::MAX, None);
    let timeline = QuestionTimeline::new(&claims, &scene.context, how);
    let periods = Vec::from_iter(timeline.periods().map(|it| it.validity));
    assert_eq!(periods, [Validity::default(), since]);
}

#[test]
fn the_same_amount_in_another_unit_is_no_change() {
    let how = TimelineTerms {
        lens: Some(Rule::Evidence.into()),
        terms: LensTerms::at(Stamp::MAX),
        chosen: &|_| true,
    };
    for (after, more, is_same) in [
        ("5000:g", "", true),
        ("5:g", "", false),
        ("5000:g", "exact", false),
    ] {
        let [one, other] = ["5:kg", after].map(|it| super::meaning::stating(it, more));
        assert_eq!(
            one.held_values(how).are_the_same(&other.held_values(how)),
            is_same
        );
    }
}

#[test]
fn an_undoing_that_precedes_its_retraction_is_no_step() {
    let scene =
        LensScene::parse("a@1 ann up 0.9\nretraction r of a by ann\nretraction p of r by ann");
    let mut events = HistoryEvents::default();
    for (name, received_at) in [('p', stamp(1)), ('r', stamp(3))] {
        let times = RetractionTimes {
            timestamp: Timestamp::from_ms(received_at.ms()).unwrap(),
            received_at,
        };
        events.retractions.insert(super::scene::id(name), times);
    }
    let claims = scene.stored();
    let how = how(Rule::None.into(), stamp(9), None);
    let timeline = QuestionTimeline::new(&claims, &scene.context, how);
    let steps = Vec::from_iter(timeline.history(&events).map(|it| it.as_of));
    assert_eq!(steps, [stamp(3), claims[0].received_at, Stamp::ZERO]);
}

use super::*;
use crate::Envelope;

const EARLIER: &str = "say a @10; decide b @20; say c @20 by2";

fn drafted(line: &str) -> ActDraft {
    ActScene::after(Cardinality::One, EARLIER)
        .draft(&act(line))
        .unwrap()
}

#[track_caller]
fn check(line: &str, forge: impl Fn(&mut ActDraft)) {
    let mut draft = drafted(line);
    act(line).verify(&draft, &OtherNames::default()).unwrap();
    forge(&mut draft);
    act(line)
        .verify(&draft, &OtherNames::default())
        .unwrap_err();
}

#[test]
fn the_drafts_of_another_act_are_refused() {
    for (asked, other) in [
        ("say x @10", "say y @10"),
        ("say x @10", "say x @11"),
        ("say x @10", "say x @all"),
        ("say x @10", "decide x @10"),
        ("say x y @10", "say y x @10"),
        ("say 5:mg @10", "say 5:g @10"),
        ("say 5 @10", "say 5:g @10"),
        ("decide 5:mg @10", "decide 5:g @10"),
        ("add x @10", "add x y @10"),
        ("add x @10", "forget @10"),
        ("forget a", "say a @all"),
        ("forget @10", "forget"),
    ] {
        check(asked, |draft| *draft = drafted(other));
    }
}

#[test]
fn a_changed_claim_is_refused() {
    let changes: [fn(&mut Assertion); 6] = [
        |claim| claim.subject = Subject::new("other").unwrap(),
        |claim| claim.parent_hash = Some(RecordId([1; 32])),
        |claim| claim.confidence = Confidence::new(0.9).unwrap(),
        |claim| claim.validity = years(10, 12),
        |claim| claim.timestamp = Timestamp::EPOCH,
        |claim| claim.timestamp = Timestamp::from_ms(2 * NOW_MS).unwrap(),
    ];
    for change in changes {
        check("say x @10", |draft| change(&mut draft.claims[0].claim));
    }
    check("say x y @10", |draft| draft.claims.truncate(1));
}

#[test]
fn a_curator_is_not_led_to_retract_the_claim_of_another() {
    let foreign = drafted("forget by2").retractions.remove(0).target;
    check("forget", |draft| {
        draft.retractions[0].retraction.target = claim_id(&foreign)
    });
    check("forget", |draft| {
        draft.retractions[0] = act("forget").retraction(foreign.clone()).unwrap()
    });
}

#[test]
fn a_claim_under_another_name_is_retracted_only_through_an_alias() {
    let draft = drafted("forget");
    let mut asked = Act {
        subject: Subject::new("other").unwrap(),
        ..act("forget")
    };
    let names = asked.other_names(&draft);
    asked.verify(&draft, &names).unwrap();
    asked.verify(&draft, &OtherNames::default()).unwrap_err();
    asked.follows_aliases = false;
    asked.verify(&draft, &names).unwrap_err();
}

#[test]
fn only_a_signed_decision_makes_a_correction_one() {
    check("correct x @20", |draft| draft.follows = None);
    check("correct x @20", |draft| {
        let (body, mut signatures) = draft.follows.take().unwrap().into_parts();
        signatures[0].0[0] ^= 1;
        draft.follows = Envelope::new(body, signatures).ok();
    });
}

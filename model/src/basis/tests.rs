//! Decides and judges as a curator would, changes the sources, and checks the answer.

use super::*;
use crate::lens::{
    self, ClaimRetraction, DECISION_META_KEY, LensContext, LensTerms, LensVersion,
    POSITION_META_KEY, Rule, StoredClaim,
};
use crate::record::{
    ArchivedStoredBody, Authors, Confidence, Lifecycle, Object, Predicate, SourceClass, StoredBody,
    Subject, Text, Validity, Vector,
};
use crate::review::SAMPLE_META_KEY;
use crate::{AgentId, Assertion, RecordId, Stamp, Timestamp, ValidTime};
use proptest::collection::vec;
use proptest::prelude::*;
use proptest::sample::select;
use rkyv::rancor::Error;
use rkyv::util::AlignedVec;

const CURATOR: u8 = 0;
const SUBJECT: &str = "a://b";

/// The records on one question, each step signed one millisecond after the one before.
struct BasisScene {
    /// The claims in their order of arrival.
    archives: Vec<(RecordId, AlignedVec)>,
    context: LensContext,
    retracted_at: BTreeMap<RecordId, Timestamp>,
    now_ms: u64,
}

impl BasisScene {
    /// Runs steps such as `1 says a b; judge a; 1 retracts`. A number names a source. `@5-7` gives
    /// a period, `/alias` another subject, and `bare` leaves out the basis, as released clients do.
    fn after(steps: &str) -> Self {
        let mut scene = Self {
            archives: Vec::new(),
            context: LensContext::default(),
            retracted_at: BTreeMap::new(),
            now_ms: 0,
        };
        scene.context.standing.lenses.version = LensVersion::V7;
        let curator = AgentId([CURATOR; 32]);
        scene.context.standing.curators.insert(curator);
        steps.split(';').for_each(|step| scene.run(step));
        scene
    }

    fn run(&mut self, step: &str) {
        self.now_ms += 1;
        let mut words = Vec::from_iter(step.split_whitespace());
        let mut take = |mark: &str| {
            let at = words.iter().position(|it| it.starts_with(mark))?;
            Some(words.remove(at))
        };
        let time = |text: &str| ValidTime::from_ms(text.parse().unwrap());
        let ends = take("@").and_then(|it| it[1..].split_once('-'));
        let period = ends.map(|(from, to)| Validity::new(time(from), time(to)).unwrap());
        let period = period.unwrap_or_default();
        let subject = format!("{SUBJECT}{}", take("/").unwrap_or_default());
        let is_bare = take("bare").is_some();
        let (author, verb, values) = match words[0].parse() {
            Ok(source) => (source, words[1], &words[2..]),
            Err(_) => (CURATOR, words[0], &words[1..]),
        };
        if verb == "retracts" {
            return self.retract(AgentId([author; 32]));
        }
        let basis = self.basis(period).to_string();
        for (position, value) in values.iter().enumerate() {
            let meta = [
                Some((POSITION_META_KEY, position.to_string())),
                (verb != "says").then(|| (DECISION_META_KEY, "so".to_owned())),
                (verb != "says" && !is_bare).then(|| (BASIS_META_KEY, basis.clone())),
                (verb == "judge").then(|| (SAMPLE_META_KEY, "review".to_owned())),
            ];
            let meta = meta.into_iter().flatten();
            self.store(Assertion {
                authors: Authors::new(vec![AgentId([author; 32])]).unwrap(),
                timestamp: Timestamp::from_ms(self.now_ms).unwrap(),
                subject: Subject::new(&subject).unwrap(),
                predicate: Predicate::new("is").unwrap(),
                object: Object::Text(Text::new(*value).unwrap()),
                confidence: Confidence::new(0.5).unwrap(),
                source_class: SourceClass::Community,
                lifecycle: Lifecycle::Approved,
                source_hash: None,
                parent_hash: None,
                epoch: None,
                visual_hash: None,
                vector: Vector::default(),
                validity: period,
                meta: Meta::new(meta.map(|(key, it)| (key.to_owned(), it)).collect()).unwrap(),
            });
        }
    }

    fn store(&mut self, body: Assertion) {
        let id = RecordId([u8::try_from(self.archives.len()).unwrap(); 32]);
        let marked = |key| body.meta.get(key).map(|_| id);
        self.context.decisions.extend(marked(DECISION_META_KEY));
        self.context.sampled.extend(marked(SAMPLE_META_KEY));
        let signatures = Vec::new();
        let archive = rkyv::to_bytes::<Error>(&StoredBody { body, signatures });
        self.archives.push((id, archive.unwrap()));
    }

    /// Retracts all claims of an author.
    fn retract(&mut self, author: AgentId) {
        let claims = self.claims();
        let own = (claims.iter()).filter(|it| AgentId::from(&it.claim.authors[0]) == author);
        for target in Vec::from_iter(own.map(|it| it.claim.id)) {
            let by = RecordId(target.0.map(|byte| !byte));
            let now = Timestamp::from_ms(self.now_ms).unwrap();
            self.retracted_at.entry(by).or_insert(now);
            self.context.retractions.push(ClaimRetraction {
                target,
                by,
                signers: vec![author],
                received_at: Stamp::ZERO,
                is_quarantine: false,
            });
        }
    }

    /// Dismisses the curator, and sorts her claims as a node then does.
    fn withdraw(&mut self) {
        let curator = AgentId([CURATOR; 32]);
        self.context.standing.curators.set_term(curator, None);
        let standing = &self.context.standing;
        let mut claims = self.claims();
        claims.retain(|it| is_uncurated_decision(it.archive, it.claim.received_at, standing));
        let uncurated = claims.into_iter().map(|it| it.claim.id).collect();
        self.context.uncurated_decisions = uncurated;
        self.context.decisions.clear();
        self.context.sampled.clear();
    }

    fn claims(&self) -> Vec<ArchivedClaim<'_>> {
        let claims = self.archives.iter().zip(1..).map(|((id, bytes), ms)| {
            let stored = rkyv::access::<ArchivedStoredBody<Assertion>, Error>(bytes).unwrap();
            ArchivedClaim {
                claim: StoredClaim::of(*id, Stamp::end_of_ms(ms), stored),
                archive: &stored.body,
            }
        });
        claims.collect()
    }

    fn basis(&self, period: Validity) -> DecisionBasis {
        QuestionSources::new(self.claims(), &self.context).basis(period)
    }

    /// The answer at the moment 5, with the marks of its decision.
    fn answer(&self) -> String {
        self.answer_among(&self.claims())
    }

    fn answer_among(&self, archived: &[ArchivedClaim<'_>]) -> String {
        let context = LensContext {
            source_changes: SourceChanges::of(archived, &self.context, &self.retracted_at),
            ..self.context.clone()
        };
        let claims = Vec::from_iter(archived.iter().map(|it| it.claim));
        let terms = LensTerms {
            valid_at: ValidTime::from_ms(5),
            ..LensTerms::at(Stamp::MAX)
        };
        let resolution = lens::resolve(Rule::Evidence.into(), &claims, &terms, &context);
        let held = resolution.held().into_iter();
        let mut words = Vec::from_iter(held.map(|at| claims[at].value.typed()));
        if let Some(decision) = resolution.summary.and_then(|it| it.decision) {
            words.push("decided".to_owned());
            words.extend(decision.have_sources_changed.then(|| "changed".to_owned()));
            words.extend(decision.is_challenged.then(|| "challenged".to_owned()));
        }
        words.join(" ")
    }
}

fn check(cases: &[(&str, &str)]) {
    for (steps, expected) in cases {
        assert_eq!(BasisScene::after(steps).answer(), *expected, "{steps}");
    }
}

#[test]
fn a_judgement_lapses_when_a_source_that_it_judged_states_something_else() {
    for judge in ["judge", "judge bare"] {
        for (later, expected) in [
            ("1 says a", "z decided"),
            ("3 says z", "z decided"),
            ("1 says c; 2 says c", "c"),
            ("2 says a", "a"),
            ("2 retracts", "a"),
            ("1 retracts; 2 retracts", ""),
            ("2 says a; 2 says b", "z decided"),
            ("2 retracts; 2 says b", "z decided"),
        ] {
            let steps = format!("1 says x; 1 says a; 2 says b; {judge} z; {later}");
            // Without a basis, any disagreeing claim that arrives later is a challenge.
            let answer = BasisScene::after(&steps).answer();
            let ignored = if judge == "judge" { "!" } else { " challenged" };
            assert_eq!(answer.replace(ignored, ""), expected, "{steps}");
        }
    }
}

#[test]
fn a_new_source_challenges_a_judgement_and_ends_only_one_without_a_basis() {
    check(&[
        ("1 says a; judge a; 2 says b", "a decided challenged"),
        ("1 says a; judge bare a; 2 says b", "b"),
    ]);
}

#[test]
fn a_backdated_edition_ends_a_judgement() {
    for judge in ["judge z", "judge bare z"] {
        let mut scene = BasisScene::after("1 says a");
        scene.now_ms = 100;
        scene.run(judge);
        scene.now_ms = 50;
        scene.run("1 says b");
        assert_eq!(scene.answer(), "b", "{judge}");
    }
}

#[test]
fn another_decision_stays_and_is_marked() {
    check(&[
        ("1 says a; decide z; 1 says a", "z decided"),
        ("1 says a; decide z; 1 says z", "z decided changed"),
        ("1 says a; decide z; 1 retracts", "z decided changed"),
        ("1 says a; decide bare z; 1 retracts", "z decided changed"),
        ("1 says a; 1 retracts; decide bare z", "z decided"),
        ("decide z; 1 says a", "z decided challenged"),
        (
            "1 says a; decide z; 1 says b",
            "z decided changed challenged",
        ),
        ("1 says a; decide z; 1 says b; decide z", "z decided"),
    ]);
}

#[test]
fn a_list_lapses_as_a_whole_when_a_value_or_the_order_changes() {
    check(&[
        ("1 says a b; judge a c; 1 says a b", "a c decided"),
        ("1 says a b; judge a c; 1 says b a", "b a"),
        ("1 says a b; judge a c; 1 says a", "a"),
    ]);
}

#[test]
fn only_changes_within_its_period_end_a_judgement() {
    check(&[
        ("1 says a @4-6; judge z @4-6; 1 says b @6-8", "z decided"),
        ("1 says a @4-6; judge z @4-6; 1 says b @4-6", "b"),
        ("1 says a @4-6; judge z @4-6; 1 says a @0-9", "z decided"),
        ("1 says a @0-5; 2 says b @5-9; judge z @4-6", "z decided"),
    ]);
}

#[test]
fn a_curator_who_is_also_a_source_gets_her_claim_back() {
    check(&[
        ("0 says a; 1 says b; judge z", "z decided"),
        ("0 says a; 1 says b; judge z; 1 retracts", "a"),
    ]);
}

#[test]
fn joining_or_separating_rows_is_no_change_while_a_judged_source_is_left() {
    check(&[("1 says a; judge a; 1 says a /alias", "a decided")]);
    let scene = BasisScene::after("1 says a; 1 says b /alias; 2 says c /alias; judge z");
    let mut claims = scene.claims();
    claims.retain(|it| it.archive.subject.as_str() == SUBJECT);
    assert_eq!(scene.answer_among(&claims), "z decided");
    let scene = BasisScene::after("1 says a /alias; judge z; 2 says b");
    assert_eq!(scene.answer_among(&scene.claims()[1..]), "b");
}

#[test]
fn a_source_that_moves_its_value_to_another_name_of_the_row_has_not_changed() {
    for judge in ["judge a", "judge bare a"] {
        let moved = format!("1 says a; {judge}; 1 retracts; 1 says");
        check(&[
            (&format!("{moved} a /alias"), "a decided"),
            (&format!("{moved} b /alias"), "b"),
        ]);
    }
}

#[test]
fn a_basis_fits_into_meta_and_covers_any_number_of_sources() {
    let crowd = String::from_iter((1..=50).map(|source| format!("{source} says a; ")));
    check(&[(&format!("{crowd} judge z; 7 says a"), "z decided")]);
    for source in 1..=50 {
        check(&[(&format!("{crowd} judge z; {source} says b"), "a")]);
    }
}

#[test]
fn earlier_lens_versions_keep_a_judgement() {
    let mut scene = BasisScene::after("1 says a; judge a; 1 says b");
    scene.context.standing.lenses.version = LensVersion::V6;
    assert_eq!(scene.answer(), "a decided challenged");
}

#[test]
fn a_withdrawn_decision_counts_for_nothing_if_it_signs_a_basis() {
    for (steps, version, expected) in [
        ("1 says a; judge a; 1 says b", LensVersion::V7, "b"),
        ("1 says a; decide z; 1 retracts", LensVersion::V7, ""),
        ("0 says a; decide z", LensVersion::V7, "a"),
        ("0 says a; decide bare z", LensVersion::V7, "z"),
        ("0 says a; decide z", LensVersion::V6, "z"),
    ] {
        let mut scene = BasisScene::after(steps);
        scene.context.standing.lenses.version = version;
        scene.withdraw();
        assert_eq!(scene.answer(), expected, "{steps}");
    }
}

#[test]
fn a_withdrawn_decision_is_no_source_for_the_next_curator() {
    let mut scene = BasisScene::after("1 says a; decide z");
    let before = scene.basis(Validity::default());
    scene.withdraw();
    assert_eq!(scene.basis(Validity::default()), before);
}

#[test]
fn the_text_of_a_basis_never_changes() {
    let basis = BasisScene::after("1 says a; 2 says b c").basis(Validity::default());
    let text = "1 254f2182a172ef82853c048c9bc1e580 397788212ffa0361d317870aff9192f2";
    assert_eq!(basis.to_string(), text);
    assert_eq!(DecisionBasis::parse(text), Ok(basis));
    assert_eq!(DecisionBasis::parse("1"), Ok(DecisionBasis::default()));
    let repeated = format!("{text} {}", &text[2..34]);
    for malformed in ["", "2", "1 ", "1 é", &text[..30], &repeated] {
        assert!(DecisionBasis::parse(malformed).is_err(), "{malformed}");
    }
}

proptest! {
    #[test]
    fn the_order_of_arrival_changes_nothing(
        steps in vec(select(vec![
            "1 says a", "1 says b", "2 says a b", "2 says c @4-6", "3 says a /alias", "1 retracts",
            "judge a", "judge z", "judge b @4-6", "decide z",
        ]), 1..9),
        swaps in vec(0..16_usize, 16),
    ) {
        let mut scene = BasisScene::after(&steps.join(";"));
        let in_order = scene.answer();
        let count = scene.archives.len();
        for (at, other) in swaps.into_iter().take(count).enumerate() {
            scene.archives.swap(at, other % count);
        }
        prop_assert_eq!(scene.answer(), in_order);
    }
}

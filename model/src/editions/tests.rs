use super::*;
use crate::id::Signature;
use crate::lens::{self, ClaimRetraction, LensContext, LensTerms, Rule};
use crate::record::{
    ArchivedStoredBody, Authors, Confidence, Lifecycle, Meta, Object, Predicate, SourceClass,
    StoredBody, Subject, Text, Vector,
};
use crate::{AgentId, Assertion};
use rkyv::rancor::Error;
use rkyv::util::AlignedVec;

pub(super) fn at(ms: u64) -> Timestamp {
    Timestamp::from_ms(ms).unwrap()
}

pub(super) fn claim(author: u8, value: &str, ms: u64) -> Assertion {
    Assertion {
        authors: Authors::new(vec![AgentId([author; 32])]).unwrap(),
        timestamp: at(ms),
        subject: Subject::new("town://Ulm").unwrap(),
        predicate: Predicate::new("mayor").unwrap(),
        object: Object::Text(Text::new(value).unwrap()),
        confidence: Confidence::new(0.5).unwrap(),
        source_class: SourceClass::Community,
        lifecycle: Lifecycle::Proposed,
        source_hash: None,
        parent_hash: None,
        epoch: None,
        visual_hash: None,
        vector: Vector::default(),
        validity: Validity::default(),
        meta: Meta::default(),
    }
}

pub(super) fn archives(claims: &[Assertion]) -> Vec<AlignedVec> {
    let archive = |claim: &Assertion| {
        let stored = StoredBody {
            body: claim.clone(),
            signatures: vec![Signature([0; 64])],
        };
        rkyv::to_bytes::<Error>(&stored).unwrap()
    };
    claims.iter().map(archive).collect()
}

/// Claim number n has the id n, and was accepted at 100 times n + 1.
fn stored(archives: &[AlignedVec]) -> (Vec<StoredClaim<'_>>, Vec<&ArchivedAssertion>) {
    let stored = archives.iter().zip(0..).map(|(bytes, number)| {
        let archive = rkyv::access::<ArchivedStoredBody<Assertion>, Error>(bytes).unwrap();
        let received_at = Stamp::end_of_ms(100 * (u64::from(number) + 1));
        let claim = StoredClaim::of(RecordId([number; 32]), received_at, archive);
        (claim, &archive.body)
    });
    stored.unzip()
}

fn edition(date: u64, accepted_ms: u64) -> KnownEdition {
    KnownEdition {
        id: RecordId([99; 32]),
        received_at: Stamp::end_of_ms(accepted_ms),
        edition: Edition {
            authors: Authors::new(vec![AgentId([1; 32])]).unwrap(),
            timestamp: at(accepted_ms),
            date: at(date),
            source_hash: None,
            prefix: None,
            predicates: [Predicate::new("mayor").unwrap()].into(),
            periods: [String::new()].into(),
            except: [].into(),
        },
    }
}

pub(super) fn digest(claim: &Assertion) -> ContentDigest {
    ContentDigest::of(ClaimArchive::of(claim).claim())
}

#[test]
fn an_edition_confirms_what_was_the_last_word_when_it_came() {
    let archives = archives(&[claim(1, "Ann", 10), claim(1, "Bob", 30)]);
    let (claims, bodies) = stored(&archives);
    let editions = [
        (15, 50),
        (20, 150),
        (5, 160),
        (40, 250),
        (35, 260),
        (50, 270),
    ];
    let editions = editions.map(|(date, accepted_ms)| edition(date, accepted_ms));
    let mut all = ConfirmableClaim::all(claims.iter().zip(bodies), |id| {
        (id == claims[1].id).then(|| Stamp::end_of_ms(265))
    });
    all.sort_by_key(|it| it.id);
    let dates = |claim: &ConfirmableClaim<'_>| {
        Vec::from_iter(claim.confirming(&editions).map(|it| it.edition.date.ms()))
    };
    assert_eq!(dates(&all[0]), [20]);
    assert_eq!(dates(&all[1]), [35, 40]);
}

#[test]
fn a_confirmed_claim_competes_with_its_new_date_and_replaces_nothing_by_it() {
    let archives = archives(&[claim(1, "Ann", 10), claim(2, "Bob", 20), claim(1, "Cy", 15)]);
    let (claims, _) = stored(&archives);
    let mut context = LensContext::default();
    let newest = |claims: &[StoredClaim<'_>], context: &LensContext| {
        let terms = LensTerms::at(Stamp::end_of_ms(999));
        lens::resolve(Rule::Recency.into(), claims, &terms, context).held()
    };
    assert_eq!(newest(&claims[..2], &context), [1]);
    let confirmation = edition(30, 250).confirmation();
    context.confirmations.insert(claims[0].id, confirmation);
    assert_eq!(newest(&claims[..2], &context), [0]);
    assert_eq!(newest(&claims, &context), [1]);
}

#[test]
fn a_digest_leaves_out_the_date_the_source_and_the_edition_and_nothing_else() {
    let plain = claim(1, "Ann", 10);
    let changed = |change: fn(&mut Assertion)| {
        let mut other = plain.clone();
        change(&mut other);
        digest(&other) != digest(&plain)
    };
    assert!(!changed(|it| it.timestamp = at(11)));
    assert!(!changed(|it| it.source_hash = Some(RecordId([1; 32]))));
    assert!(!changed(|it| it
        .meta
        .set_mark(EditionMark::parse("7.0a0b0c0d"))));
    let changes: [fn(&mut Assertion); 11] = [
        |it| it.object = Object::Text(Text::new("ann").unwrap()),
        |it| it.object = Object::Reference(Subject::new("Ann").unwrap()),
        |it| it.confidence = Confidence::new(0.500_000_1).unwrap(),
        |it| it.source_class = SourceClass::Expert,
        |it| it.lifecycle = Lifecycle::Approved,
        |it| it.parent_hash = Some(RecordId([1; 32])),
        |it| it.epoch = Some(RecordId([1; 32])),
        |it| it.visual_hash = Some(crate::id::VisualHash([1; 8])),
        |it| it.vector = Vector::new(&[1.0]).unwrap(),
        |it| it.validity = Validity::new(None, ValidTime::from_ms(7)).unwrap(),
        |it| it.meta = Meta::new(vec![("unit".to_owned(), "m".to_owned())]).unwrap(),
    ];
    assert!(changes.into_iter().all(changed));
}

#[test]
fn a_cell_has_a_digest_only_if_its_latest_statement_is_all_that_counts() {
    let said = [claim(1, "Ann", 10), claim(1, "Bob", 20), claim(1, "Cy", 20)];
    let archives = archives(&said);
    let (claims, bodies) = stored(&archives);
    let cell = |retracted: &[u8], cardinality| {
        let retraction = |number: &u8| ClaimRetraction {
            target: RecordId([*number; 32]),
            by: RecordId([number + 50; 32]),
            signers: vec![AgentId([1; 32])],
            received_at: Stamp::ZERO,
            is_quarantine: false,
        };
        let context = LensContext {
            retractions: retracted.iter().map(retraction).collect(),
            cardinality,
            ..LensContext::default()
        };
        let as_of = Stamp::end_of_ms(999);
        let found = cell_statements(&claims, bodies.iter().copied(), &context, as_of);
        found.first().map(|it| (it.claims, it.digest))
    };
    let of = |claims: &[Assertion]| {
        let mut digests = Vec::from_iter(claims.iter().map(digest));
        Some(ContentDigest::of_set(&mut digests))
    };
    let (one, many) = (lens::Cardinality::One, lens::Cardinality::Many);
    assert_eq!(cell(&[], one), Some((3, of(&said[1..]))));
    assert_eq!(cell(&[1], one), Some((2, of(&said[2..]))));
    assert_eq!(cell(&[1, 2], one), Some((1, None)));
    assert_eq!(cell(&[], many), Some((3, None)));
    assert_eq!(cell(&[0, 1, 2], one), None);
}

#[test]
fn cells_whose_periods_overlap_have_no_digest() {
    let during = |from, to, name: &str| Assertion {
        validity: Validity::new(ValidTime::from_ms(from), ValidTime::from_ms(to)).unwrap(),
        meta: Meta::new(vec![("period".to_owned(), name.to_owned())]).unwrap(),
        ..claim(1, "Ann", 10)
    };
    let said = [
        (0, 9, "a"),
        (1, 2, "b"),
        (5, 6, "c"),
        (9, 12, "d"),
        (12, 13, "e"),
    ];
    let archives = archives(&said.map(|(from, to, name)| during(from, to, name)));
    let (claims, bodies) = stored(&archives);
    let as_of = Stamp::end_of_ms(999);
    let found = cell_statements(&claims, bodies.into_iter(), &LensContext::default(), as_of);
    let whole = found.iter().filter(|it| it.digest.is_some());
    assert_eq!(Vec::from_iter(whole.map(|it| it.cell.period)), ["d", "e"]);
}

#[test]
fn a_claim_whose_mark_exceeds_the_limit_of_metadata_waits_for_format_4() {
    let since = |pairs: usize| {
        let mut marked = claim(1, "Ann", 10);
        let pairs = (0..pairs).map(|number| (format!("k{number}"), "v".to_owned()));
        marked.meta = Meta::new(pairs.collect()).unwrap();
        marked.meta.set_mark(EditionMark::parse("7.0a0b0c0d"));
        crate::RecordBody::Assertion(Box::new(marked)).since()
    };
    assert_eq!([31, 32].map(since), [1, 4]);
}

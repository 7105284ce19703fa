//! Benchmarks every lens on 1 to 1,000 rival claims, read in place from their archives, against
//! decoding the same envelopes from JSON. Also resolves 100,000 claims on one question.
//!
//! Lenses run once with an empty context, and once with a source, a tier, trust and votes for each
//! claim. The measurements of one output line are interleaved within one run. Signatures are
//! dummies, because no lens reads them.

use criterion::measurement::{Measurement, WallTime};
use criterion::{Criterion, criterion_group, criterion_main};
use model::id::{AgentId, RecordId, Signature};
use model::lens::{
    HalfLife, KnownSource, Lens, LensContext, LensTerms, Rule, StoredClaim, VotePoll, resolve,
};
use model::record::{
    ArchivedStoredBody, Assertion, Authors, Confidence, Lifecycle, Meta, Object, Predicate,
    SourceClass, StoredBody, Subject, Text, Validity, Vector,
};
use model::time::{Stamp, Timestamp};
use serde::Deserialize;
use std::hint::black_box;
use std::time::Duration;

const RIVALS: [u32; 4] = [1, 10, 100, 1000];
const NOW_MS: u64 = 1_785_000_000_000;

/// A record as the log stores it: its id, stamp and archive.
type BenchRecord = (RecordId, Stamp, Vec<u8>);

/// The envelope as the API shows it, decoded as far as a lens would need: strings stay borrowed.
#[derive(Deserialize)]
#[expect(dead_code, reason = "decoded to be timed, not to be read")]
struct BenchEnvelope<'a> {
    v: u64,
    kind: &'a str,
    #[serde(borrow)]
    authors: Vec<&'a str>,
    timestamp: u64,
    subject: &'a str,
    predicate: &'a str,
    #[serde(borrow)]
    object: TextObject<'a>,
    confidence: f64,
    source_class: &'a str,
    lifecycle: &'a str,
    source_hash: &'a str,
    #[serde(borrow)]
    signatures: Vec<SignedBy<'a>>,
}

#[derive(Deserialize)]
#[expect(dead_code, reason = "decoded to be timed, not to be read")]
struct TextObject<'a> {
    r#type: &'a str,
    value: &'a str,
}

#[derive(Deserialize)]
#[expect(dead_code, reason = "decoded to be timed, not to be read")]
struct SignedBy<'a> {
    agent_id: &'a str,
    signature: &'a str,
}

fn agent(number: u32) -> AgentId {
    AgentId(*blake3::hash(&number.to_le_bytes()).as_bytes())
}

/// Builds rival claim `number`. Rivals have ten values, three tiers and distinct timestamps.
fn rival(number: u32) -> StoredBody<Assertion> {
    let tiers = [
        SourceClass::Observational,
        SourceClass::Expert,
        SourceClass::Community,
    ];
    StoredBody {
        body: Assertion {
            authors: Authors::new(vec![agent(number)]).expect("one author"),
            timestamp: Timestamp::from_ms(NOW_MS - u64::from(number) * 3_600_000).expect("a date"),
            subject: Subject::new("geo://country/BO").expect("a subject"),
            predicate: Predicate::new("capital").expect("a predicate"),
            object: Object::Text(
                Text::new(format!("Capital number {}", number % 10)).expect("a text"),
            ),
            confidence: Confidence::new(f64::from(number % 37) / 37.0).expect("a confidence"),
            source_class: *tiers.iter().cycle().nth(number as usize).expect("a tier"),
            lifecycle: Lifecycle::Proposed,
            source_hash: Some(source(number)),
            parent_hash: None,
            epoch: None,
            visual_hash: None,
            vector: Vector::default(),
            validity: Validity::default(),
            meta: Meta::default(),
        },
        signatures: vec![Signature([7; 64])],
    }
}

/// One of ten sources.
fn source(number: u32) -> RecordId {
    RecordId(*blake3::hash(&[1, (number % 10) as u8]).as_bytes())
}

fn stored(rival: &StoredBody<Assertion>, number: u32) -> BenchRecord {
    let bytes = rkyv::to_bytes::<rkyv::rancor::Error>(rival).expect("an archive");
    (
        RecordId(*blake3::hash(&u64::from(number).to_le_bytes()).as_bytes()),
        Stamp::end_of_ms(NOW_MS),
        bytes.to_vec(),
    )
}

/// Builds a context with a source, a tier, trust and votes for each claim.
fn known(claims: &[StoredClaim<'_>]) -> LensContext {
    let agents = || {
        claims
            .iter()
            .flat_map(|claim| claim.authors)
            .map(AgentId::from)
    };
    let mut context = LensContext {
        sources: claims
            .iter()
            .filter_map(|claim| {
                Some((
                    claim.source?,
                    KnownSource {
                        class: SourceClass::Expert,
                        identity: model::lens::SourceIdentity([0; 32]),
                        withdrawn_by: None,
                    },
                ))
            })
            .collect(),
        trust: agents().map(|agent| (agent, 600_000)).collect(),
        polls: claims
            .iter()
            .map(|claim| {
                (
                    claim.id,
                    VotePoll {
                        weight: 1_500_000,
                        voters: 3,
                    },
                )
            })
            .collect(),
        ..LensContext::default()
    };
    context.standing.tiers = agents()
        .map(|agent| (agent, SourceClass::Observational))
        .collect();
    context
}

fn json(rival: &StoredBody<Assertion>) -> String {
    let Object::Text(value) = &rival.body.object else {
        unreachable!("rivals state texts")
    };
    let signatures = rival.body.authors.as_slice().iter().zip(&rival.signatures);
    serde_json::json!({
        "v": 1,
        "kind": "assertion",
        "authors": rival.body.authors.as_slice().iter().map(AgentId::to_string).collect::<Vec<_>>(),
        "timestamp": rival.body.timestamp.ms(),
        "subject": rival.body.subject.as_str(),
        "predicate": rival.body.predicate.as_str(),
        "object": { "type": "Text", "value": value.as_str() },
        "confidence": rival.body.confidence.get(),
        "source_class": rival.body.source_class.as_str(),
        "lifecycle": rival.body.lifecycle.as_str(),
        "source_hash": rival.body.source_hash.map(|id| id.to_string()),
        "signatures": signatures.map(|(agent, signature)| serde_json::json!({
            "agent_id": agent.to_string(),
            "signature": signature.to_string(),
        })).collect::<Vec<_>>(),
    })
    .to_string()
}

/// Does a query's work after the read: validates each archive, views it in place and resolves.
fn answer(rule: Rule, stored: &[BenchRecord], terms: &LensTerms, context: &LensContext) {
    let claims: Vec<_> = stored.iter().map(view).collect();
    black_box(resolve(rule.into(), &claims, terms, context));
}

fn view((id, received_at, bytes): &BenchRecord) -> StoredClaim<'_> {
    let archived = rkyv::access::<ArchivedStoredBody<Assertion>, rkyv::rancor::Error>(bytes)
        .expect("an archive");
    StoredClaim::of(*id, *received_at, archived)
}

fn decode(envelopes: &[String]) {
    for envelope in envelopes {
        black_box(serde_json::from_str::<BenchEnvelope<'_>>(envelope).expect("an envelope"));
    }
}

#[expect(clippy::print_stdout, reason = "a benchmark reports to a person")]
fn rivals(_: &mut Criterion) {
    for number in RIVALS {
        let rivals: Vec<_> = (0..number).map(rival).collect();
        let stored: Vec<_> = rivals
            .iter()
            .zip(0..)
            .map(|(rival, number)| stored(rival, number))
            .collect();
        let envelopes: Vec<_> = rivals.iter().map(json).collect();
        let terms = LensTerms::at(Stamp::end_of_ms(NOW_MS));
        let fading = LensTerms {
            half_life: HalfLife::Class,
            ..terms
        };
        let known = known(&stored.iter().map(view).collect::<Vec<_>>());
        println!(
            "\n{number} rivals            serde_json   the lens  times   all known   and decay"
        );
        for rule in Rule::ALL {
            let [decoding, plain, all_known, decaying] = fastest([
                &|| decode(&envelopes),
                &|| answer(*rule, &stored, &terms, &LensContext::default()),
                &|| answer(*rule, &stored, &terms, &known),
                &|| answer(*rule, &stored, &fading, &known),
            ]);
            let name = rule.as_str();
            let ratio = decoding / plain;
            println!(
                "{name:<22} {decoding:>7.2} us {plain:>7.2} us {ratio:>6.1} {all_known:>8.2} us \
                 {decaying:>8.2} us"
            );
        }
    }
}

/// Returns each call's best time over 50 interleaved rounds, in microseconds. This approximates its
/// cost on an idle machine.
fn fastest<const N: usize>(calls: [&dyn Fn(); N]) -> [f64; N] {
    const CALLS: u32 = 10;
    let clock = WallTime;
    let mut fastest = [Duration::MAX; N];
    for _ in 0..50 {
        for (fastest, call) in fastest.iter_mut().zip(calls) {
            let start = clock.start();
            (0..CALLS).for_each(|_| call());
            *fastest = clock.end(start).min(*fastest);
        }
    }
    fastest.map(|elapsed| elapsed.as_secs_f64() * 1e6 / f64::from(CALLS))
}

/// Times only the resolution of one question with 100,000 authors and 1,000 values.
fn crowd(criterion: &mut Criterion) {
    let names: Vec<_> = (0..100_000u32)
        .map(|number| *blake3::hash(&number.to_le_bytes()).as_bytes())
        .collect();
    let values: Vec<_> = (0..1_000).map(|number| format!("value {number}")).collect();
    let template = stored(&rival(0), 0);
    let base = view(&template);
    let authors: Vec<_> = names
        .iter()
        .map(|name| [model::id::ArchivedAgentId(*name)])
        .collect();
    let claims: Vec<_> = authors
        .iter()
        .zip(&names)
        .zip(values.iter().cycle())
        .zip(0u32..)
        .map(|(((authors, name), value), number)| StoredClaim {
            end: None,
            id: RecordId(*name),
            authors,
            value: model::lens::ClaimValue::Text(value),
            confidence: number % 1_000_000,
            ..base
        })
        .collect();
    let terms = LensTerms::at(Stamp::end_of_ms(NOW_MS));
    let mut group = criterion.benchmark_group("100,000 claims");
    group.sample_size(10);
    let context = LensContext::default();
    for lens in Rule::ALL.iter().map(|rule| Lens::from(*rule)) {
        group.bench_function(lens.as_str(), |bencher| {
            bencher.iter(|| resolve(lens, &claims, &terms, &context))
        });
    }
    group.finish();
}

criterion_group!(benches, rivals, crowd);
criterion_main!(benches);

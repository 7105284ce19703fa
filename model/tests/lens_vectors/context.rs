//! The context of the claims, as the vector file writes it: votes and outcomes are counted here,
//! not in the file.

use super::claims::{authors, id, timestamp};
use super::{entries, list, text};
use model::id::{AgentId, RecordId, Signature};
use model::lens::{
    AuthorStanding, Cardinality, ClaimRetraction, KnownSource, LensContext, SourceIdentity,
    StoredBallot, StoredClaim, StoredOutcome, VoteCount, trust,
};
use model::record::{ArchivedStoredBody, Outcome, SourceClass, StoredBody, Subject, Vote, Weight};
use model::time::Stamp;
use rkyv::rancor::Error;
use serde_json::Value as Json;
use std::collections::BTreeMap;

pub(super) fn context(json: &Json, claims: &[StoredClaim<'_>], as_of: Stamp) -> LensContext {
    let standing = standing(json);
    let cardinality = json["cardinality"]
        .as_str()
        .and_then(Cardinality::from_word);
    LensContext {
        cardinality: cardinality.unwrap_or_default(),
        retractions: list(&json["retractions"]).map(retracted).collect(),
        sources: entries(&json["sources"]).map(source).collect(),
        superseded_epochs: entries(&json["superseded_epochs"])
            .map(|(epoch, by)| (record(epoch), named(by)))
            .collect(),
        trust: trusted(&json["outcomes"], &standing, as_of),
        polls: polls(&json["votes"], claims),
        referents: entries(&json["referents"])
            .map(|(name, thing)| (name.clone(), thing.as_str().unwrap().to_owned()))
            .collect(),
        standing,
        ..LensContext::default()
    }
}

fn record(hex: &str) -> RecordId {
    RecordId::from_hex(hex).unwrap()
}

fn named(json: &Json) -> RecordId {
    record(json.as_str().unwrap())
}

fn agent(hex: &str) -> AgentId {
    AgentId::from_hex(hex).unwrap()
}

fn class(json: &Json) -> SourceClass {
    SourceClass::from_word(json.as_str().unwrap()).unwrap()
}

fn standing(json: &Json) -> AuthorStanding {
    AuthorStanding {
        curators: list(&json["curators"])
            .map(|curator| agent(curator.as_str().unwrap()))
            .collect(),
        tiers: entries(&json["tiers"])
            .map(|(name, tier)| (agent(name), class(tier)))
            .collect(),
        tiers_open: json["tiers_open"].as_bool().unwrap_or(true),
        ..AuthorStanding::default()
    }
}

fn retracted(json: &Json) -> ClaimRetraction {
    ClaimRetraction {
        target: id(json, "target"),
        by: id(json, "id"),
        signers: authors(json).as_slice().to_vec(),
        received_at: Stamp::ZERO,
        is_quarantine: json["quarantine"].as_bool().unwrap_or(false),
    }
}

fn source((name, source): (&String, &Json)) -> (RecordId, KnownSource) {
    let withdrawn_by = source["withdrawn_by"].as_str().map(record);
    let [url, title] = ["url", "title"].map(|key| source[key].as_str().unwrap_or_default());
    (
        record(name),
        KnownSource {
            class: class(&source["source_class"]),
            identity: SourceIdentity::of(&record(name), url, title),
            withdrawn_by,
        },
    )
}

fn received_at(json: &Json) -> Stamp {
    text(json, "received_at").parse().unwrap()
}

fn trusted(outcomes: &Json, standing: &AuthorStanding, as_of: Stamp) -> BTreeMap<AgentId, u64> {
    let stored = |json: &Json| StoredBody {
        signatures: vec![Signature([0; 64]); authors(json).as_slice().len()],
        body: Outcome {
            authors: authors(json),
            timestamp: timestamp(&json["timestamp"]).unwrap(),
            agent: agent(text(json, "agent")),
            correct: json["correct"].as_bool().unwrap(),
            claim: id(json, "claim"),
            gold: id(json, "gold"),
        },
    };
    let archives: Vec<Vec<u8>> = list(outcomes)
        .map(|json| rkyv::to_bytes::<Error>(&stored(json)).unwrap().to_vec())
        .collect();
    trust(
        list(outcomes).zip(&archives).map(judgement),
        standing,
        as_of,
    )
}

fn judgement<'a>((json, archive): (&Json, &'a Vec<u8>)) -> StoredOutcome<'a> {
    let archived = rkyv::access::<ArchivedStoredBody<Outcome>, Error>(archive).unwrap();
    StoredOutcome::of(id(json, "id"), received_at(json), archived)
}

fn polls(votes: &Json, claims: &[StoredClaim<'_>]) -> BTreeMap<RecordId, model::lens::VotePoll> {
    let mut ballots = VoteCount::default();
    for json in list(votes) {
        let stored = StoredBody {
            signatures: vec![Signature([0; 64]); authors(json).as_slice().len()],
            body: Vote {
                authors: authors(json),
                timestamp: timestamp(&json["timestamp"]).unwrap(),
                subject: Subject::new("the same of all").unwrap(),
                target: id(json, "target"),
                weight: Weight::new(json["weight"].as_f64().unwrap()).unwrap(),
            },
        };
        let archive = rkyv::to_bytes::<Error>(&stored).unwrap();
        let archived = rkyv::access::<ArchivedStoredBody<Vote>, Error>(&archive).unwrap();
        let target = claims
            .iter()
            .find(|claim| claim.id == stored.body.target)
            .unwrap();
        ballots.take(
            &StoredBallot::of(id(json, "id"), received_at(json), archived),
            target.authors,
        );
    }
    ballots.polls().clone()
}

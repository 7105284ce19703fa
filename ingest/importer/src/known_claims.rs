//! Fetches one agent's claims on a question or a subject from a node, whether they count or not.

use api_types::answer::{Answer, Claim, QueryAnswer};
use host::text_input::composed;
use intake::PERIOD_META_KEY;
use model::lens::POSITION_META_KEY;
use model::record::Subject;
use model::{AgentId, RecordId, Timestamp};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::{AtomicUsize, Ordering};
use stemedb_client::NodeClient;
use stemedb_client::whole_answer::whole_query;
use terminal::failure::CommandFailure;

/// How many requests are in flight.
const ASKING: usize = 8;

/// A claim that one agent signed alone.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct KnownClaim {
    /// Its id.
    pub id: RecordId,
    /// The time that its author signed.
    pub timestamp: Timestamp,
    /// Its value as people read it.
    pub value: String,
    /// Whether it holds for a part of all time only.
    pub has_validity: bool,
    /// Whether it has a place in a list.
    pub has_position: bool,
    /// The period of a table that it is about, like `2019`.
    pub period: Option<String>,
    /// Whether it counts.
    pub state: ClaimState,
}

/// What became of a claim.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum ClaimState {
    /// It counts.
    Counts,
    /// Its author has said something else since, in this claim.
    Outdated(RecordId),
    /// This retraction takes it back.
    Retracted(RecordId),
    /// It does not count for another reason.
    Excluded,
}

/// Whose claims, and on what.
#[derive(Clone, Copy, Debug)]
pub(crate) struct AgentQuestion<'a> {
    /// The author.
    pub agent: AgentId,
    /// The subject of the question.
    pub subject: &'a str,
    /// The predicate of the question.
    pub predicate: &'a str,
}

impl AgentQuestion<'_> {
    /// The claims of the agent there, whatever time they hold for.
    ///
    /// # Errors
    ///
    /// [`CommandFailure`] if the node refuses or does not answer.
    pub(crate) fn ask(self, client: &NodeClient) -> Result<Vec<KnownClaim>, CommandFailure> {
        let parameters = [
            ("lens", "none".to_owned()),
            ("subject", composed(self.subject)),
            ("predicate", composed(self.predicate)),
            ("agent", self.agent.to_string()),
            ("valid_at", "any".to_owned()),
        ];
        Ok(known_claims(&whole_query(client, &parameters)?))
    }
}

/// The claims of an agent on a subject that an edition confirms.
pub(crate) fn confirmed_claims(
    client: &NodeClient,
    agent: AgentId,
    subject: &Subject,
) -> Result<BTreeSet<RecordId>, CommandFailure> {
    let mut confirmed = BTreeSet::new();
    let mut cursor = None;
    loop {
        let mut parameters = vec![
            ("lens", "none".to_owned()),
            ("subject", subject.to_string()),
            ("agent", agent.to_string()),
            ("valid_at", "any".to_owned()),
        ];
        parameters.extend(cursor.map(|it| ("cursor", it)));
        let page = whole_query(client, &parameters)?;
        for answer in &page.result.answers {
            let excluded = answer.excluded().iter().map(|it| &it.claim);
            let claims = answer.candidates().iter().chain(excluded);
            let claims = claims.filter(|it| it.confirmed.is_some());
            confirmed.extend(claims.filter_map(|it| RecordId::from_hex(&it.id)));
        }
        cursor = page.meta.cursor;
        if cursor.is_none() {
            return Ok(confirmed);
        }
    }
}

/// Asks about several items at a time, and returns the replies in their order.
pub(crate) fn ask_each<Item: Sync, Reply: Send>(
    items: &[Item],
    ask: impl Fn(&Item) -> Result<Reply, CommandFailure> + Sync,
) -> Result<Vec<Reply>, CommandFailure> {
    let next = AtomicUsize::new(0);
    let ask_some = || {
        let places = std::iter::repeat_with(|| next.fetch_add(1, Ordering::Relaxed));
        let taken = places.map_while(|at| Some((at, items.get(at)?)));
        taken
            .map(|(at, item)| Ok((at, ask(item)?)))
            .collect::<Result<Vec<_>, CommandFailure>>()
    };
    let mut replies = BTreeMap::new();
    std::thread::scope(|scope| {
        for thread in Vec::from_iter(items.iter().take(ASKING).map(|_| scope.spawn(ask_some))) {
            let ended = thread.join();
            replies.extend(ended.unwrap_or_else(|panic| std::panic::resume_unwind(panic))?);
        }
        Ok(replies.into_values().collect())
    })
}

fn known_claims(page: &QueryAnswer) -> Vec<KnownClaim> {
    let answers = page.result.answers.iter();
    let claims = answers.flat_map(claims_by_author);
    claims.map(|(_, claim)| claim).collect()
}

/// The claims in an answer of the lens `none` at any time, each with its only author.
fn claims_by_author(answer: &Answer) -> Vec<(AgentId, KnownClaim)> {
    let counting = answer.candidates().iter();
    let counting = counting.filter_map(|claim| known_claim(claim, ClaimState::Counts));
    let excluded = answer.excluded().iter().filter_map(|excluded| {
        let by = |id: &Option<String>| RecordId::from_hex(id.as_ref()?);
        let state = match &*excluded.reason {
            // Its author has no say in that either.
            "retracted" | "quarantined" => by(&excluded.retracted_by).map(ClaimState::Retracted),
            "outdated" => by(&excluded.outdated_by).map(ClaimState::Outdated),
            _ => None,
        };
        known_claim(&excluded.claim, state.unwrap_or(ClaimState::Excluded))
    });
    let mut claims: Vec<_> = counting.chain(excluded).collect();
    outdate_within_periods(&mut claims);
    claims
}

/// Asked for any time, a node lets a newer claim outdate those on other periods. At no single time
/// it does.
fn outdate_within_periods(claims: &mut [(AgentId, KnownClaim)]) {
    let mut periods = BTreeMap::<_, Vec<_>>::new();
    for (agent, claim) in claims {
        if let Some(period) = claim.period.clone()
            && matches!(claim.state, ClaimState::Counts | ClaimState::Outdated(_))
        {
            periods.entry((*agent, period)).or_default().push(claim);
        }
    }
    for claims in periods.into_values() {
        let newest = claims.iter().map(|claim| (claim.timestamp, claim.id)).max();
        for claim in claims {
            let newer = newest.filter(|(time, _)| *time > claim.timestamp);
            claim.state = newer.map_or(ClaimState::Counts, |(_, id)| ClaimState::Outdated(id));
        }
    }
}

/// Nothing for a claim of several authors.
fn known_claim(claim: &Claim, state: ClaimState) -> Option<(AgentId, KnownClaim)> {
    let [author] = claim.authors.as_slice() else {
        return None;
    };
    let has_validity = claim.valid_from.or(claim.valid_to).is_some();
    let known = KnownClaim {
        id: RecordId::from_hex(&claim.id)?,
        timestamp: Timestamp::from_ms(
            claim
                .confirmed
                .as_ref()
                .map_or(claim.timestamp, |it| it.timestamp),
        )?,
        value: claim.object.to_string(),
        has_validity,
        has_position: claim.meta.contains_key(POSITION_META_KEY),
        period: claim
            .meta
            .get(PERIOD_META_KEY)
            .filter(|_| has_validity)
            .cloned(),
        state,
    };
    Some((AgentId::from_hex(author)?, known))
}

#[test]
fn claims_are_read_with_their_states() {
    let a = "0a".repeat(32);
    let b = "0b".repeat(32);
    let c = "0c".repeat(32);
    let claim = |id: &str, more: &str| {
        format!(
            "{{\"id\":\"{id}\",\"authors\":[\"{a}\"],\"timestamp\":5,\
             \"object\":{{\"type\":\"Number\",\"value\":7}}{more}}}"
        )
    };
    let answer = format!(
        r#"{{"result":{{"answers":[{{"candidates":[{}],"excluded":[
            {{"reason":"outdated","outdated_by":"{a}","claim":{}}},
            {{"reason":"not_valid","claim":{}}}]}}]}}}}"#,
        claim(&a, ""),
        claim(&b, ""),
        claim(&c, r#","valid_to":9"#),
    );
    let claims = known_claims(&crate::samples::completed(answer.parse().unwrap()));
    let read: Vec<_> = claims
        .iter()
        .map(|claim| (claim.value.as_str(), claim.has_validity, claim.state))
        .collect();
    let outdated = ClaimState::Outdated(RecordId::from_hex(&a).unwrap());
    assert_eq!(
        read,
        [
            ("7", false, ClaimState::Counts),
            ("7", false, outdated),
            ("7", true, ClaimState::Excluded)
        ]
    );
}

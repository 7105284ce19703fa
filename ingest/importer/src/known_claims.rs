//! Fetches one agent's claims on a question or a subject from a node, whether they count or not.

use api_types::answer::{Answer, Claim, ImportShare, QueryAnswer};
use common::failure::CommandFailure;
use common::failure::damaged_claims;
use host::text_input::composed;
use intake::PERIOD_META_KEY;
use model::editions::{EditionId, EditionMark};
use model::record::Subject;
use model::{AgentId, RecordId, Timestamp};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::{AtomicUsize, Ordering};
use stemedb_client::NodeClient;
use stemedb_client::whole_answer::whole_query;

/// Maximum concurrent requests when fetching an agent's stored claims.
const ASKING: usize = 8;
/// Number of answers that one request for a whole table asks for.
const ANSWERS_A_PAGE: usize = 1_000;

/// A claim that one agent signed alone.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct KnownClaim {
    /// The claim's record id.
    pub id: RecordId,
    /// The claim's signed timestamp, or that of its confirmation by an edition.
    pub timestamp: Timestamp,
    /// The claim's value, formatted for display.
    pub value: String,
    /// Whether the claim has a `valid_from` or a `valid_to`.
    pub has_validity: bool,
    /// The named period that the claim is about, like `2019`.
    pub period: Option<String>,
    /// Whether the claim counts in answers, and if not, why.
    pub state: ClaimState,
}

/// The current status of a stored claim.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum ClaimState {
    /// The claim counts in answers.
    Counts,
    /// Replaced by the given newer claim of the same author.
    Outdated(RecordId),
    /// Retracted or quarantined by the given record.
    Retracted(RecordId),
    /// Excluded from answers for another reason.
    Excluded,
}

/// Selects one agent's claims on one question.
#[derive(Clone, Copy, Debug)]
pub(crate) struct AgentQuestion<'a> {
    /// The agent whose claims are fetched.
    pub agent: AgentId,
    /// The subject of the question.
    pub subject: &'a str,
    /// The predicate of the question.
    pub predicate: &'a str,
}

impl AgentQuestion<'_> {
    /// Fetches the agent's claims on the question, regardless of their validity period.
    ///
    /// # Errors
    ///
    /// [`CommandFailure`] if the node refuses or does not respond.
    pub(crate) fn ask(self, client: &NodeClient) -> Result<Vec<KnownClaim>, CommandFailure> {
        let parameters = [
            ("lens", "none".to_owned()),
            ("subject", composed(self.subject)),
            ("predicate", composed(self.predicate)),
            ("agent", self.agent.to_string()),
            ("valid_at", "any".to_owned()),
        ];
        Ok(known_claims(&undamaged_page(client, &parameters)?))
    }
}

/// Fetches the ids of an agent's claims on a subject that are confirmed by an edition.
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
        let page = undamaged_page(client, &parameters)?;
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

/// Counts the claims of a share of an import that count for any time. `edition` is the share's.
pub(crate) fn counting_claims_of(
    client: &NodeClient,
    share: &ImportShare,
    edition: EditionId,
) -> Result<u64, CommandFailure> {
    let is_own = |claim: &&Claim| {
        let mark = claim.edition.as_deref().and_then(EditionMark::parse);
        mark.is_some_and(|it| it.edition == edition)
    };
    let mut counting = BTreeSet::new();
    let mut cursor = None;
    loop {
        let mut parameters = vec![
            ("lens", "none".to_owned()),
            ("agent", share.agent.clone()),
            ("valid_at", "each".to_owned()),
            ("aliases", "ignore".to_owned()),
            ("limit", ANSWERS_A_PAGE.to_string()),
        ];
        if let [prefix] = share.prefixes.as_slice() {
            parameters.push(("prefix", prefix.clone()));
        }
        parameters.extend(cursor.map(|it| ("cursor", it)));
        let page = undamaged_page(client, &parameters)?;
        let claims = page.result.answers.iter().flat_map(Answer::candidates);
        counting.extend(
            claims
                .filter(is_own)
                .filter_map(|it| RecordId::from_hex(&it.id)),
        );
        cursor = page.meta.cursor;
        if cursor.is_none() {
            return Ok(counting.len() as u64);
        }
    }
}

fn undamaged_page(
    client: &NodeClient,
    parameters: &[(&str, String)],
) -> Result<QueryAnswer, CommandFailure> {
    let page = whole_query(client, parameters)?;
    match page.meta.damaged.is_empty() {
        true => Ok(page),
        false => Err(damaged_claims()),
    }
}

/// Calls `ask` for each item concurrently, and returns the results in the order of `items`.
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

/// Extracts the single-author claims from an answer to a query with `lens=none&valid_at=any`.
fn claims_by_author(answer: &Answer) -> Vec<(AgentId, KnownClaim)> {
    let counting = answer.candidates().iter();
    let counting = counting.filter_map(|claim| known_claim(claim, ClaimState::Counts));
    let excluded = answer.excluded().iter().filter_map(|excluded| {
        let by = |id: &Option<String>| RecordId::from_hex(id.as_ref()?);
        let state = match &*excluded.reason {
            // Like a curator's retraction, a quarantine cannot be overridden by the author.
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

/// Recomputes which claims are outdated within each period. With `valid_at=any`, the node lets a
/// newer claim outdate claims on other periods, which it never does for a specific time.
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

/// Converts an API claim and returns it with its author; `None` if it has several authors.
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

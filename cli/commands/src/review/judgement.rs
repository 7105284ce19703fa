//! Signs the judgements of a review, and prints their values.

use api_types::acts::{ActRequest, RequestedValue};
use api_types::answer::{Answer, Claim, QueryAnswer, ReviewQuestion};
use host::clock::{NodeClock as _, SystemClock};
use model::acts::ActKind;
use model::basis::BASIS_META_KEY;
use model::record::{Brief, Meta, Retraction, RetractionScope, Subject};
use model::review::SAMPLE_META_KEY;
use model::{RecordId, RecordKind, Timestamp};
use signing::no_curator;
use signing::options::{SigningOptions, post_for_effect};
use signing::{refused, signed_line, sole_author};
use std::path::Path;
use stemedb_client::typed::understood;
use stemedb_client::{ClientError, NodeClient};
use terminal::failure::CommandFailure;

/// The reason recorded in each judgement, which answers show.
const REASON: &str = "judged in a review";
/// Separates the values of a list in printed text.
const LIST_SEPARATOR: &str = "; ";

/// Signs a curator's decisions during a review, and remembers the judged questions.
pub(super) struct ReviewJudge<'a> {
    client: &'a NodeClient,
    signing: &'a SigningOptions,
    keys: &'a Path,
    /// The judged questions with the ids of their decision claims, oldest first.
    signed: Vec<(ReviewQuestion, Vec<RecordId>)>,
}

impl<'a> ReviewJudge<'a> {
    pub(super) fn new(client: &'a NodeClient, signing: &'a SigningOptions, keys: &'a Path) -> Self {
        Self {
            client,
            signing,
            keys,
            signed: Vec::new(),
        }
    }

    pub(super) fn judged(&self) -> usize {
        self.signed.len()
    }

    /// Signs a decision on a question, marked as part of a random sample.
    pub(super) fn sign(
        &mut self,
        question: ReviewQuestion,
        values: Vec<RequestedValue>,
    ) -> Result<(), CommandFailure> {
        let (key, _) = self.signing.key_and_time(self.keys, now())?;
        let period = question.period.as_ref();
        let request = ActRequest {
            predicate: Some(question.predicate.clone()),
            values: Some(values),
            period: Some(period.map_or("all", |it| &it.label).to_owned()),
            valid_from: period.and_then(|it| it.valid_from),
            valid_to: period.and_then(|it| it.valid_to),
            reason: Some(REASON.to_owned()),
            timestamp: self.signing.timestamp.map(Timestamp::ms),
            ..ActRequest::new(ActKind::Decide, key.agent_id(), now(), &question.subject)
        };
        let mut marks = vec![(SAMPLE_META_KEY.to_owned(), question.sample.clone())];
        // The curator saw the sources as they were when the question was drawn, maybe days ago.
        marks.extend((question.basis.clone()).map(|it| (BASIS_META_KEY.to_owned(), it)));
        Meta::new(marks.clone()).map_err(|why| refused(&why))?;
        let done = self.client.act_with(&request, &key.secret, |claims, _| {
            for drafted in claims {
                let mut meta = drafted.claim.meta.as_slice().to_vec();
                meta.retain(|(key, _)| marks.iter().all(|(marked, _)| marked != key));
                meta.extend(marks.iter().cloned());
                drafted.claim.meta = Meta::new(meta).expect("a draft has room for two more keys");
            }
        });
        let done = match done {
            Err(ClientError::Problem {
                code: Some(code), ..
            }) if code == "not_curator" => {
                return Err(no_curator("nothing is judged", &key));
            }
            done => done?,
        };
        let ids = done
            .stated
            .iter()
            .filter_map(|it| RecordId::from_hex(&it.id));
        self.signed.push((question, ids.collect()));
        Ok(())
    }

    /// Whether a review's decision with exactly these values is already in force on the question.
    pub(super) fn stands(
        &self,
        question: &ReviewQuestion,
        values: &[RequestedValue],
    ) -> Result<bool, CommandFailure> {
        let mut terms = vec![
            ("subject", question.subject.clone()),
            ("predicate", question.predicate.clone()),
            ("aliases", "follow".to_owned()),
        ];
        terms.extend((question.period.iter()).map(|it| ("valid_at", it.valid_at.clone())));
        let page: QueryAnswer = understood(self.client.get_in_turn("/v1/query", &terms)?.taken()?)?;
        let Some(Answer::Decision(answer)) = page.result.answers.first() else {
            return Ok(false);
        };
        let is_held = |(claim, value): (&Claim, &RequestedValue)| {
            claim.object == value.object
                && value.unit.iter().all(|it| Some(it) == claim.unit.as_ref())
        };
        Ok(
            (answer.support.decision.iter()).any(|it| it.reason == REASON)
                && answer.held().count() == values.len()
                && answer.held().zip(values).all(is_held),
        )
    }

    /// Retracts the last judgement, and returns its question.
    pub(super) fn undo(&mut self) -> Result<Option<ReviewQuestion>, CommandFailure> {
        let Some((question, claims)) = self.signed.pop() else {
            return Ok(None);
        };
        let (key, timestamp) = self.signing.key_and_time(self.keys, now())?;
        for target in claims {
            let signed = || {
                let retraction = Retraction {
                    authors: sole_author(key.agent_id())?,
                    timestamp,
                    target,
                    scope: RetractionScope::Subject(Subject::new(&question.subject)?),
                    reason: Brief::new("undone in a review")?,
                };
                signed_line(retraction.into(), &key)
            };
            let (_, line) = signed().map_err(|why| refused(&why))?;
            post_for_effect(self.client, RecordKind::Retraction, &line, false)?;
        }
        Ok(Some(question))
    }
}

/// The current time. A review runs for long, so each record gets the time at which it is signed.
pub(super) fn now() -> Timestamp {
    Timestamp::from_ms(SystemClock::start().wall_ms()).unwrap_or(Timestamp::EPOCH)
}

/// Formats a choice of values, like "15.4 sq mi" or "wash; peel".
pub(super) fn choice_text(choice: &[RequestedValue]) -> String {
    let text = |it: &RequestedValue| {
        let value = it.object.compared().map(|value| value.typed());
        Vec::from_iter(value.into_iter().chain(it.unit.clone())).join(" ")
    };
    Vec::from_iter(choice.iter().map(text)).join(LIST_SEPARATOR)
}

/// Formats a question with its period, like `co://acme  revenue (2019)`.
pub(super) fn question_text(question: &ReviewQuestion) -> String {
    let period = question
        .period
        .as_ref()
        .map(|it| format!(" ({})", it.label));
    let (subject, predicate) = (&question.subject, &question.predicate);
    format!("{subject}  {predicate}{}", period.unwrap_or_default())
}

/// Formats the facts that identify a question's subject, like "name: Acme, country: Peru".
pub(super) fn about_text(question: &ReviewQuestion) -> String {
    let cells = question.about.iter().map(|(name, cell)| {
        let values = Vec::from_iter(cell.quantities().map(|it| it.value.typed()));
        format!("{name}: {} {}", values.join(LIST_SEPARATOR), cell.unit)
            .trim_end()
            .to_owned()
    });
    Vec::from_iter(cells).join(", ")
}

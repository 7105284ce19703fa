//! Carries out acts: the node drafts the records, and the client checks, signs and sends them.

use crate::{ClientError, NodeClient, sign};
use api_types::acts::{ACTS_PATH, ActDrafts, ActRequest, AffectedClaim, ShownActEffect};
use api_types::answer::ShownPeriod;
use api_types::request::RequestBody as _;
use ed25519_dalek::SigningKey;
use model::acts::{ActDraft, DraftedClaim};
use serde::Serialize;
use serde_json::json;

/// The claims that an act, such as a decision or a correction, created and retracted.
#[derive(Debug, Default, Serialize)]
pub struct ActReceipt {
    /// The claims that the act created, except the `repeated` ones.
    pub stated: Vec<AffectedClaim>,
    /// The additions of items that the agent's list already had.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub repeated: Vec<AffectedClaim>,
    /// The claims that were retracted, whether they counted or not.
    pub retracted: Vec<AffectedClaim>,
    /// The period of the act; `None` if it is unbounded.
    pub period: Option<ShownPeriod>,
    /// The act's effect on the agent's earlier claims.
    pub effect: ShownActEffect,
}

impl NodeClient {
    /// Carries out an act with the key of its agent, and returns once its records are durable.
    ///
    /// # Errors
    ///
    /// Returns a [`ClientError`], such as [`ClientError::AmbiguousPeriod`], if the act is rejected
    /// or a request fails. An interrupted act may have stored some records; repeat it to complete
    /// it.
    pub fn act(&self, request: &ActRequest, key: &SigningKey) -> Result<ActReceipt, ClientError> {
        self.act_with(request, key, |_, _| ())
    }

    /// Like [`NodeClient::act`], but calls `amend` on the verified claims before signing them, for
    /// example to add a source or a vector.
    ///
    /// # Errors
    ///
    /// Fails like [`NodeClient::act`] if the act is rejected or a request fails.
    pub fn act_with(
        &self,
        request: &ActRequest,
        key: &SigningKey,
        mut amend: impl FnMut(&mut [DraftedClaim], &ShownActEffect),
    ) -> Result<ActReceipt, ClientError> {
        let mut request = request.clone().dated(self.zone().clone());
        let act = request.clone().check()?.act;
        let mut receipt = ActReceipt::default();
        let mut sent = Vec::new();
        loop {
            let drafts = self.drafts(&request)?;
            let mut draft = drafts.verified(&act).map_err(ClientError::WrongDrafts)?;
            amend(&mut draft.claims, &drafts.effect);
            let mut records = Vec::new();
            for drafted in draft.claims {
                let record = sign(drafted.claim.clone(), key)?;
                let claims = match drafted.is_repeated {
                    true => &mut receipt.repeated,
                    false => &mut receipt.stated,
                };
                claims.push(AffectedClaim::of(record.id(), &drafted.claim));
                records.push(record);
            }
            for it in draft.retractions {
                receipt
                    .retracted
                    .push(AffectedClaim::of(it.retraction.target, &it.target));
                records.push(sign(it.retraction, key)?);
            }
            self.submit_all(&records, &[])?;
            receipt.effect = receipt.effect.then(drafts.effect);
            receipt.period = drafts.period.or(receipt.period);
            if drafts.cursor.is_none() {
                return Ok(receipt);
            }
            if drafts.cursor == request.cursor && records == sent {
                return Err(ClientError::ActStalled);
            }
            request.cursor = drafts.cursor;
            sent = records;
        }
    }

    /// Returns the first records that an act would sign, and stores nothing.
    ///
    /// # Errors
    ///
    /// Fails like [`NodeClient::act`] if the act is rejected or a request fails.
    pub fn draft(&self, request: &ActRequest) -> Result<ActDraft, ClientError> {
        let request = request.clone().dated(self.zone().clone());
        let act = request.clone().check()?.act;
        let drafts = self.drafts(&request)?;
        drafts.verified(&act).map_err(ClientError::WrongDrafts)
    }

    fn drafts(&self, request: &ActRequest) -> Result<ActDrafts, ClientError> {
        let body = json!(request).to_string();
        let current = self.clone().reading_current();
        let terms = [("marks", "true".to_owned())];
        let reply =
            self.in_turn(|| current.post(ACTS_PATH, &terms, "application/json", body.as_bytes()))?;
        serde_json::from_slice(reply.accepted()?).map_err(ClientError::NotUnderstood)
    }
}

//! Manages access keys and logins.

use super::SharedDatabase;
use api::access::{KeyRing, QuotaMeter};
use api::database::{
    ChangeError, DatabaseFuture, DatabaseHealth as _, DatabaseKeys, DatabaseReads as _, LoginError,
    QueryPlan, ReadError,
};
use api_types::access::{ClientKey, IssuedKey, KeyId, KeyUpdate, LoginTokens, NewKey, TokenIssuer};
use model::AgentId;
use model::lens::Rule;
use std::sync::Arc;

#[deny(clippy::missing_trait_methods)]
impl DatabaseKeys for SharedDatabase {
    fn key_ring(&self) -> Arc<KeyRing> {
        self.0.services.access.key_ring()
    }

    fn meter(&self) -> Arc<QuotaMeter> {
        self.0.services.access.meter()
    }

    fn hears_of_keys(&self) -> bool {
        self.0.services.access.hears_of_keys()
    }

    fn knows_keys(&self) -> bool {
        self.0.services.node.table().is_some()
    }

    fn has_cluster_keys(&self) -> bool {
        self.0.services.access.has_cluster_keys()
    }

    fn may_miss_keys(&self) -> bool {
        self.0.services.access.may_miss_keys()
    }

    fn is_laggard(&self) -> bool {
        let node = &self.0.services.node;
        node.is_laggard(node.id)
    }

    fn keys(&self) -> Vec<ClientKey> {
        self.0.services.access.client_keys()
    }

    fn issue_key(&self, new: NewKey) -> DatabaseFuture<'_, Result<IssuedKey, ChangeError>> {
        Box::pin(async {
            let mut id = [0; 8];
            let mut secret = [0; 32];
            let drawn = self.0.entropy.fill(&mut id);
            drawn
                .and_then(|()| self.0.entropy.fill(&mut secret))
                .map_err(|error| {
                    let what = format!("cannot get random numbers from the system: {error}");
                    ChangeError::Read(ReadError::NotReady { what })
                })?;
            let secret = (KeyId(id), secret);
            // Other nodes may have claims although this one has none.
            let is_empty = self.key_ring().is_open() && self.0.reader.counts().records() == 0 && {
                let first = self.query(QueryPlan::every(Rule::None.into())).await;
                first.map_err(ChangeError::Read)?.answers.is_empty()
            };
            self.0
                .services
                .access
                .issue_key(new, secret, is_empty)
                .await
        })
    }

    fn update_key(
        &self,
        id: KeyId,
        update: KeyUpdate,
    ) -> DatabaseFuture<'_, Result<Option<ClientKey>, ChangeError>> {
        let change = move |key: &mut ClientKey| key.update(&update);
        Box::pin(self.0.services.access.change_key(id, change))
    }

    fn takes_logins(&self) -> bool {
        self.0.login.is_some()
    }

    fn issuer(&self) -> Option<TokenIssuer> {
        self.0.login.as_ref()?.issuer().cloned()
    }

    fn log_in(&self, tokens: LoginTokens) -> DatabaseFuture<'_, Result<IssuedKey, LoginError>> {
        Box::pin(async move {
            let disabled = LoginError::Refused("login is not set up here");
            let login = self.0.login.as_ref().ok_or(disabled)?;
            let new = login.admit(&tokens, self.wall_ms()).await?;
            tracing::info!(name = new.name, "login token accepted");
            self.issue_key(new).await.map_err(LoginError::Change)
        })
    }

    fn end_key(
        &self,
        id: KeyId,
        at: Option<u64>,
    ) -> DatabaseFuture<'_, Result<Option<ClientKey>, ChangeError>> {
        Box::pin(self.0.services.access.end_key(id, at))
    }

    fn enrol(
        &self,
        key: KeyId,
        agents: Vec<AgentId>,
        max: u32,
    ) -> DatabaseFuture<'_, Vec<Result<bool, ChangeError>>> {
        Box::pin(async move { self.0.services.access.enrol(key, &agents, max).await })
    }
}

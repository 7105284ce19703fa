//! The role [`DatabaseKeys`].

use crate::access::{KeyRing, QuotaMeter};
use crate::database::{ChangeError, DatabaseFuture, LoginError};
use api_types::access::{ClientKey, IssuedKey, KeyId, KeyUpdate, LoginTokens, NewKey, TokenIssuer};
use model::AgentId;
use std::sync::Arc;

/// Keeps the access keys of clients, and takes logins.
pub trait DatabaseKeys: Send + Sync {
    /// The keys of clients, as this node knows them. Cheap, never fails.
    fn key_ring(&self) -> Arc<KeyRing>;

    /// Counts what clients use.
    fn meter(&self) -> Arc<QuotaMeter>;

    /// Whether this node has heard of the control plane lately, so that it knows of keys that were
    /// revoked. Cheap.
    fn hears_of_keys(&self) -> bool;

    /// Whether this node knows if there are keys at all.
    fn knows_keys(&self) -> bool;

    /// Whether this node has ever had the current keys of its cluster. Until then any key in its
    /// ring may have been revoked long ago. Cheap.
    fn has_cluster_keys(&self) -> bool {
        true
    }

    /// Whether this node is asking the others for keys: it is new, or it knows none and may have
    /// missed the first one. Cheap.
    fn may_miss_keys(&self) -> bool {
        false
    }

    /// All keys, ascending by id.
    fn keys(&self) -> Vec<ClientKey>;

    /// Makes a key. It counts at this node when this returns, and at others soon after.
    fn issue_key(&self, new: NewKey) -> DatabaseFuture<'_, Result<IssuedKey, ChangeError>>;

    /// Gives a key new rights or limits, as soon as [`DatabaseKeys::issue_key`] makes one. Returns
    /// the key, if there is one.
    fn update_key(
        &self,
        id: KeyId,
        update: KeyUpdate,
    ) -> DatabaseFuture<'_, Result<Option<ClientKey>, ChangeError>>;

    /// Whether there is an issuer, for people or for jobs. Cheap.
    fn takes_logins(&self) -> bool {
        self.issuer().is_some()
    }

    /// Where people get the token to log in with, if they can. Cheap.
    fn issuer(&self) -> Option<TokenIssuer>;

    /// Makes a key for whom the issuer vouches with these tokens.
    fn log_in(&self, tokens: LoginTokens) -> DatabaseFuture<'_, Result<IssuedKey, LoginError>>;

    /// Has a key end at a time, in milliseconds since the Unix epoch; none: now, since it is
    /// revoked. One that ends earlier stays as it is. Returns the key, if there is one.
    fn end_key(
        &self,
        id: KeyId,
        at: Option<u64>,
    ) -> DatabaseFuture<'_, Result<Option<ClientKey>, ChangeError>>;

    /// Has an agent belong to a key, if fewer than `max` do and it belongs to no other one. Returns
    /// whether it does then.
    fn enrol(
        &self,
        key: KeyId,
        agent: AgentId,
        max: u32,
    ) -> DatabaseFuture<'_, Result<bool, ChangeError>>;
}

//! The role [`DatabaseKeys`].

use crate::access::{KeyRing, QuotaMeter};
use crate::database::{ChangeError, DatabaseFuture, LoginError};
use api_types::access::{ClientKey, IssuedKey, KeyId, KeyUpdate, LoginTokens, NewKey, TokenIssuer};
use model::AgentId;
use std::sync::Arc;

/// Manages the access keys of clients, and handles logins.
pub trait DatabaseKeys: Send + Sync {
    /// The keys of clients, as this node knows them. Cheap, never fails.
    fn key_ring(&self) -> Arc<KeyRing>;

    /// Returns the meter that counts the usage of clients.
    fn meter(&self) -> Arc<QuotaMeter>;

    /// Whether this node has heard from the control plane recently, and so knows of revoked keys.
    /// Cheap.
    fn hears_of_keys(&self) -> bool;

    /// Whether this node knows if there are keys at all.
    fn knows_keys(&self) -> bool;

    /// Whether this node has ever had the current keys of its cluster. Until then any key in its
    /// ring may have been revoked long ago. Cheap.
    fn has_cluster_keys(&self) -> bool {
        true
    }

    /// Whether this node is still asking other nodes for the cluster's access keys: it is new, or
    /// it knows no key and may have missed the first one. Cheap.
    fn may_miss_keys(&self) -> bool {
        false
    }

    /// Whether the other nodes go on without this one, so that it may lack changes of keys and
    /// rulings. Cheap.
    fn is_laggard(&self) -> bool;

    /// Returns all access keys of the cluster, sorted by id.
    fn keys(&self) -> Vec<ClientKey>;

    /// Creates an access key. It is valid on this node when this returns, and on others soon after.
    fn issue_key(&self, new: NewKey) -> DatabaseFuture<'_, Result<IssuedKey, ChangeError>>;

    /// Changes a key's rights or limits, taking effect as quickly as [`DatabaseKeys::issue_key`].
    /// Returns the key, or `None` if it does not exist.
    fn update_key(
        &self,
        id: KeyId,
        update: KeyUpdate,
    ) -> DatabaseFuture<'_, Result<Option<ClientKey>, ChangeError>>;

    /// Whether a login issuer is configured, for people or for jobs. Cheap.
    fn takes_logins(&self) -> bool {
        self.issuer().is_some()
    }

    /// The issuer of login tokens for people, if one is configured. Cheap.
    fn issuer(&self) -> Option<TokenIssuer>;

    /// Verifies an issuer's tokens, and creates an access key for their holder.
    fn log_in(&self, tokens: LoginTokens) -> DatabaseFuture<'_, Result<IssuedKey, LoginError>>;

    /// Makes a key expire at `at`, in milliseconds since the Unix epoch, or revokes it now if `at`
    /// is `None`. Never extends its life. Returns the key, if it exists.
    fn end_key(
        &self,
        id: KeyId,
        at: Option<u64>,
    ) -> DatabaseFuture<'_, Result<Option<ClientKey>, ChangeError>>;

    /// Enrols agents under a key, in order, unless the key has `max` agents or an agent belongs to
    /// another key. Returns for each agent whether it now belongs to the key.
    fn enrol(
        &self,
        key: KeyId,
        agents: Vec<AgentId>,
        max: u32,
    ) -> DatabaseFuture<'_, Vec<Result<bool, ChangeError>>>;
}

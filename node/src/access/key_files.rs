//! Access keys read from files, so that a cluster requires a key from the moment it starts.
//!
//! A node accepts such a key once it has its cluster's keys, and adds it to the control plane. The
//! key is added only once, so it stays revoked even if the file still exists.

use crate::access::ClientAccess;
use crate::settings::Settings;
use ::cluster::control::ControlState;
use api::database::ChangeError;
use api_types::access::{AccessToken, ClientKey, KeyLimits, KeyScope, NewKey};
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;
use storage::disk::Disk;

/// Name prefix of the entries that record which keys were added from files.
const ADDED: &str = "key-file/";
/// Maximum size of a key file, in bytes.
const FILE_BYTES_MAX: u64 = 1024;
/// Delay between attempts to add a key.
const RETRY_EVERY: Duration = Duration::from_secs(1);

/// A file holds no usable access key.
#[derive(Debug, thiserror::Error)]
#[error("{setting}: cannot use {path}")]
pub struct KeyFileError {
    setting: &'static str,
    path: PathBuf,
    source: io::Error,
}

/// Reads the root and metrics keys from the files configured in the settings.
pub(crate) fn read(
    settings: &Settings,
    disk: &dyn Disk,
    now_ms: u64,
) -> Result<Vec<ClientKey>, KeyFileError> {
    let files = [
        (
            "access.root_key_file",
            &settings.access_root_key_file,
            KeyScope::Root,
        ),
        (
            "access.metrics_key_file",
            &settings.access_metrics_key_file,
            KeyScope::Metrics,
        ),
    ];
    let mut keys: Vec<ClientKey> = Vec::new();
    for (setting, path, scope) in files {
        let Some(path) = path else { continue };
        let unusable = |source| KeyFileError {
            setting,
            path: path.clone(),
            source,
        };
        let key = read_key(disk, path, scope, now_ms).map_err(unusable)?;
        if keys.iter().any(|other| other.id == key.id) {
            return Err(unusable(io::Error::other("the file holds the root key")));
        }
        keys.push(key);
    }
    Ok(keys)
}

fn read_key(disk: &dyn Disk, path: &Path, scope: KeyScope, now_ms: u64) -> io::Result<ClientKey> {
    let bytes = disk.read_secret(path, FILE_BYTES_MAX)?;
    let Some(AccessToken::Key(id, secret)) =
        AccessToken::parse(String::from_utf8_lossy(&bytes).trim())
    else {
        let what = "the file holds no access key: `stemedb cluster keygen --access` creates one";
        return Err(io::Error::other(what));
    };
    let new = NewKey {
        name: format!("{scope}-{:.4}", id.to_string()),
        scopes: vec![scope],
        limits: KeyLimits::default(),
        family: None,
        person: None,
        expires_at: None,
    };
    Ok(ClientKey::issue(new, (id, secret), now_ms).0)
}

/// Returns the file keys that have never been added to the control plane.
pub(super) fn not_added<'a>(
    keys: &'a [ClientKey],
    state: &'a ControlState,
) -> impl Iterator<Item = &'a ClientKey> {
    keys.iter().filter(|key| state.entry(&added(key)).is_none())
}

fn added(key: &ClientKey) -> String {
    format!("{ADDED}{}", key.id)
}

/// Adds the keys from this node's key files to the control plane, retrying until all are added.
pub(crate) async fn add(this: Arc<ClientAccess>) {
    this.node.first_table().await;
    loop {
        let state = this.node.control_state();
        let Some(key) = not_added(&this.state.keys.of_files, &state).next() else {
            return;
        };
        if let Err(error) = this.add_from_file(key).await {
            tracing::debug!(%error, "cannot add the key from a key file yet");
            tokio::time::sleep(RETRY_EVERY).await;
        }
    }
}

impl ClientAccess {
    /// Adds a key unless one with its id exists, perhaps revoked, and then notes that it was added.
    async fn add_from_file(&self, key: &ClientKey) -> Result<(), ChangeError> {
        self.add_key(key).await?;
        let noted = self.consensus.set_entry(added(key), None, Some(Vec::new()));
        noted.await.map(drop)
    }
}

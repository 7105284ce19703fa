//! The name of the database in which a command makes a change that cannot be undone.

use super::agreement::{IDENTITY_DEADLINE, ReportedIdentity, cluster_at};
use serde::Serialize;
use std::fmt;
use stemedb_client::NodeClient;
use terminal::text::harmless;

/// A database, by its id and by the addresses at which the command has reached it.
#[derive(Clone, Debug, Serialize)]
pub(crate) struct NamedDatabase {
    /// `None` if the node is in no cluster, or does not say in which.
    cluster_id: Option<String>,
    /// The value of `--url`, if that is known to lead to this database.
    url: Option<String>,
    /// The admin address; `None` for a data folder.
    admin_url: Option<String>,
}

impl NamedDatabase {
    /// Asks the admin listener for its cluster. If that fails, the command will report why.
    pub(crate) fn at(admin: &NodeClient, url: Option<&str>) -> Self {
        let asked = admin.clone().within(IDENTITY_DEADLINE);
        let node = ReportedIdentity::of(&asked).ok();
        let of_earlier_release = || cluster_at(&asked).ok()?.cluster_id;
        let is_folder = admin.url() != admin.address();
        let address = Some(admin.url());
        Self {
            cluster_id: node.and_then(|node| node.cluster_id.or_else(of_earlier_release)),
            url: if is_folder { address } else { url }.map(str::to_owned),
            admin_url: address.filter(|_| !is_folder).map(str::to_owned),
        }
    }
}

impl fmt::Display for NamedDatabase {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let parts = [
            self.url.clone(),
            self.cluster_id.as_ref().map(|id| format!("cluster {id}")),
            (self.admin_url.as_ref()).map(|url| format!("admin listener {url}")),
        ];
        let parts = Vec::from_iter(parts.into_iter().flatten());
        write!(f, "database: {}", harmless(&parts.join(", ")))
    }
}

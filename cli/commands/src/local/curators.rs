//! Sets up the curator and tiers of a local data folder, so that its user need not act as an
//! operator.
//!
//! Each ruling is made only once, so it never overrides the user's later changes.

use super::folder::LocalFolder;
use crate::agent::AUTHORITIES;
use api_types::admin::{CurrentAuthorities, DatedRuling};
use api_types::request::{RulingKind, RulingRequest, SettingsChange};
use model::AgentId;
use stemedb_client::typed::{get, post};
use stemedb_client::{ClientError, NodeClient};

/// Makes `agent` a curator of a local database. Also turns on `tiers_open`, which starts off in a
/// folder with a root key, so that claims keep the tier that they state.
pub(super) fn appoint(
    folder: &LocalFolder,
    admin: &NodeClient,
    agent: AgentId,
) -> Result<(), ClientError> {
    let CurrentAuthorities { history, .. } = get(admin, AUTHORITIES)?;
    if folder.root_key().is_some() && history.iter().all(|it| it.ruling != "open_tiers") {
        let change = SettingsChange {
            tiers_open: Some(true),
            ..SettingsChange::default()
        };
        post(admin, "/v1/admin/settings", &change)?;
    }
    let id = Some(agent.to_string());
    let appoints = |it: &DatedRuling| it.ruling == "appoint" && it.agent_id == id;
    if !history.iter().any(appoints) {
        post(
            admin,
            AUTHORITIES,
            &RulingRequest::new(RulingKind::Appoint, agent),
        )?;
    }
    Ok(())
}

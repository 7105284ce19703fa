//! Changes how the cluster acknowledges writes.

use crate::consensus::ConsensusMember;
use ::cluster::control::RuledSetting;
use ::cluster::zones::{AckPolicy, Durability};
use api::database::ChangeError;
use api_types::admin::{AckChange, AckScope};

impl ConsensusMember {
    /// Changes the given fields of the acknowledgement policy. Returns once this node applies it.
    ///
    /// # Errors
    ///
    /// [`ChangeError`] if a member runs an earlier release or the change is not committed. Without
    /// a leader, it may still be committed later; retrying is harmless.
    pub(crate) async fn set_ack(&self, change: AckChange) -> Result<(), ChangeError> {
        let asked = self.stamp_request().await?;
        let is_current = self.learn_from_leader().await.is_some();
        let zones = self.node.zones();
        if !zones.all_count_zones {
            let why = "a member runs an earlier release, which would ignore this setting: upgrade \
                or remove it first";
            return Err(ChangeError::Refused(why.to_owned()));
        }
        let before = self.node.control_state().chosen_ack_policy();
        let policy = AckPolicy {
            durability: match change.scope {
                Some(AckScope::Nodes) => Durability::Nodes,
                Some(AckScope::Zones) => Durability::Zones,
                Some(AckScope::Local) => Durability::Local,
                None => before.durability,
            },
            copies: change.copies.unwrap_or(before.copies),
            zone_lag_max_s: change.zone_lag_max_s.unwrap_or(before.zone_lag_max_s),
        };
        if is_current && policy == before {
            return Ok(()); // the list of rulings is limited, so a repetition is not added to it
        }
        self.decide_setting(RuledSetting::AckPolicy(policy), asked)
            .await
    }
}

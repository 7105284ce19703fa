//! The lens settings of the cluster: the version follows the releases of the members, and operators
//! choose the default lens.
//!
//! All members must give identical answers, so the cluster uses the newest version that all
//! support. Any member may propose a change, since the leader may run an earlier release. It first
//! greets all members again: two members with stale greetings would undo each other's rulings.
//!
//! Formats 1 and 2 end at lens version 5. The activation of format 3 brings at least version 6.

use crate::consensus::ConsensusMember;
use ::cluster::NodeId;
use ::cluster::control::{ControlCommand, RuledSetting};
use api::database::ChangeError;
use futures_util::future::join_all;
use model::Stamp;
use model::lens::{Lens, LensFeature};
use std::time::Duration;

/// How often the active lens version is compared with the members' last greetings.
const COMPARE_EVERY: Duration = Duration::from_millis(100);
/// Delay before retrying a lens version change, if the members' fresh greetings do not confirm the
/// cached ones.
const GREET_AGAIN_AFTER: Duration = Duration::from_secs(1);
/// The error for choosing a default lens under lens version 4.
const NOT_UPGRADED: &str = "the default lens stays `authority` until every member runs a release \
                            with lens version 5: upgrade or remove the others first";

impl ConsensusMember {
    /// Sets the default lens, and returns once this node's queries use it.
    ///
    /// # Errors
    ///
    /// [`ChangeError`] if the lens picks no winner, a member runs an earlier release, or the change
    /// is not committed. Without a leader, it may still be committed later; retrying is harmless.
    pub(crate) async fn set_default_lens(&self, lens: Lens) -> Result<(), ChangeError> {
        let asked = self.stamp_request().await?;
        if !lens.rule.picks_winner() {
            let why = format!("the lens `{}` picks no winner", lens.as_str());
            return Err(ChangeError::Refused(why));
        }
        let is_current = self.learn_from_leader().await.is_some();
        let settings = self.node.standing(Stamp::MAX).lenses;
        if !settings.version.has(LensFeature::RuledSettings) {
            return Err(ChangeError::Refused(NOT_UPGRADED.to_owned()));
        }
        if is_current && settings.default_lens == lens {
            self.node.reach_rulings().await;
            return Ok(()); // the list of rulings is limited, so a repetition is not added to it
        }
        self.decide_setting(RuledSetting::DefaultLens(lens), asked)
            .await
    }

    /// Keeps the lens version at the newest that all members support, until the node stops.
    pub(super) async fn follow_releases(&self) {
        loop {
            if let Err(error) = self.adapt_lens_version().await {
                tracing::debug!(?error, "cannot change the lens version now");
            }
            tokio::time::sleep(COMPARE_EVERY).await;
        }
    }

    /// Puts the newest lens version that all members support in force, unless it already is.
    pub(super) async fn adapt_lens_version(&self) -> Result<(), ChangeError> {
        let state = self.node.control_state();
        let founded = state.members().zip(state.active_version());
        let Some((members, format)) = founded.filter(|_| self.node.store.is_indexed()) else {
            return Ok(());
        };
        let in_force = || self.node.standing(Stamp::MAX).lenses.version;
        let due = |announced: Vec<Option<u32>>| {
            // Even a member that is down supports the format's oldest lens version.
            let assured = in_force().max(*format.lens_versions().start());
            let version = format.common_lens_version(announced).unwrap_or(assured);
            (version != in_force()).then_some(version)
        };
        let others = || members.iter().filter(|(node, _)| **node != self.node.id);
        let known = others().map(|(node, _)| Some(self.node.neighbour(*node)?.lens_version));
        let Some(expected) = due(known.collect()) else {
            return Ok(());
        };
        let asked = Stamp::ZERO;
        // Dry-run first: a full list of rulings would refuse the change at every attempt.
        for ruling in self.rulings_for(RuledSetting::LensVersion(expected.number()), asked)? {
            state
                .what_if(&ControlCommand::Rule { ruling, asked })
                .map_err(|refusal| ChangeError::Refused(refusal.to_string()))?;
        }
        let greeted = join_all(others().map(|(node, member)| async move {
            let reply = self.node.handshake(member.rpc, false);
            let greeting = reply.await.ok()?.greeting;
            (NodeId(greeting.node) == *node).then_some(greeting.lens_version)
        }));
        let announced = greeted.await;
        let is_same_format = self.node.control_state().active_version() == Some(format);
        let Some(version) = due(announced).filter(|_| is_same_format) else {
            tokio::time::sleep(GREET_AGAIN_AFTER).await;
            return Ok(());
        };
        let asked = match version < in_force() {
            // An older member is already serving queries, so downgrade as early as time marks
            // allow.
            true => asked,
            false => self.stamp_request().await?,
        };
        self.decide_setting(RuledSetting::LensVersion(version.number()), asked)
            .await?;
        tracing::info!(
            version = version.number(),
            "lenses use the newest version that all members support"
        );
        Ok(())
    }

    /// Fetches the leader's control state, which may be newer than this node's. Returns `None` if
    /// no leader responds.
    pub(super) async fn learn_from_leader(&self) -> Option<()> {
        let leader = self.leader()?;
        let deadline = self.node.settings.owner_deadline;
        (leader == self.node.id || self.node.learn_from(leader, deadline).await).then_some(())
    }
}

//! The lens settings of the cluster: the version follows the releases of the members, and operators
//! choose the default lens.
//!
//! All members must give identical answers, so the cluster uses the newest version that all
//! support. Any member may propose a change, since the leader may run an earlier release. It first
//! greets all members again: two members with stale greetings would undo each other's rulings.
//!
//! Formats 1 and 2 end at lens version 5. Version 6 comes with the activation of format 3.

use crate::consensus::ConsensusMember;
use ::cluster::NodeId;
use ::cluster::control::{ControlCommand, RuledSetting, TYPED_SINCE};
use api::database::ChangeError;
use futures_util::future::join_all;
use model::Stamp;
use model::lens::{Lens, LensVersion};
use proto::NodeGreeting;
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
        if settings.version == LensVersion::V4 {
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

    async fn adapt_lens_version(&self) -> Result<(), ChangeError> {
        let state = self.node.control_state();
        let Some(members) = state.members().filter(|_| self.node.store.is_indexed()) else {
            return Ok(());
        };
        if state.active_version() >= Some(TYPED_SINCE) {
            return self.begin_lens_version_6().await;
        }
        let in_force = self.node.standing(Stamp::MAX).lenses.version;
        let others = || members.iter().filter(|(node, _)| **node != self.node.id);
        let known = others().map(|(node, _)| self.node.neighbour(*node));
        let Some(version) = common_version(known).filter(|version| *version != in_force) else {
            return Ok(());
        };
        let change = RuledSetting::LensVersion(version.number());
        let asked = Stamp::ZERO;
        // Dry-run first: a full list of rulings would refuse the change at every attempt.
        for ruling in self.rulings_for(change.clone(), asked)? {
            state
                .what_if(&ControlCommand::Rule { ruling, asked })
                .map_err(|refusal| ChangeError::Refused(refusal.to_string()))?;
        }
        let greeted = join_all(others().map(|(node, member)| async move {
            let reply = self.node.handshake(member.rpc, false);
            let greeting = reply.await.ok()?.greeting;
            (NodeId(greeting.node) == *node).then_some(greeting)
        }));
        if common_version(greeted.await) != Some(version) {
            tokio::time::sleep(GREET_AGAIN_AFTER).await;
            return Ok(());
        }
        let asked = match version {
            // An older member is already serving queries, so downgrade as early as time marks
            // allow.
            LensVersion::V4 => asked,
            LensVersion::V5 | LensVersion::V6 => self.stamp_request().await?,
        };
        self.decide_setting(change, asked).await?;
        tracing::info!(
            version = version.number(),
            "lenses use the newest version that all members support"
        );
        Ok(())
    }

    /// Switches to lens version 6, unless it is already in force. Format 3 must be active, which
    /// guarantees that every member supports it, even one that is down.
    pub(super) async fn begin_lens_version_6(&self) -> Result<(), ChangeError> {
        if self.node.standing(Stamp::MAX).lenses.version >= LensVersion::V6 {
            return Ok(());
        }
        let change = RuledSetting::LensVersion(LensVersion::V6.number());
        self.decide_setting(change, self.stamp_request().await?)
            .await
    }

    /// Fetches the leader's control state, which may be newer than this node's. Returns `None` if
    /// no leader responds.
    pub(super) async fn learn_from_leader(&self) -> Option<()> {
        let leader = self.leader()?;
        let deadline = self.node.settings.owner_deadline;
        (leader == self.node.id || self.node.learn_from(leader, deadline).await).then_some(())
    }
}

/// Returns the newest lens version up to 5 that all the greeted nodes support, or `None` if that
/// depends on a missing greeting.
pub(super) fn common_version(
    greetings: impl IntoIterator<Item = Option<NodeGreeting>>,
) -> Option<LensVersion> {
    let mut common = Some(LensVersion::V5);
    for greeting in greetings {
        match greeting {
            Some(greeting) if greeting.lens_version < LensVersion::V5.number() => {
                return Some(LensVersion::V4);
            }
            Some(_) => {}
            None => common = None,
        }
    }
    common
}

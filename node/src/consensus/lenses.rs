//! The lens settings of the cluster: the version follows the releases of the members, and operators
//! choose the default lens.
//!
//! All members must answer alike, so the cluster goes by the newest version that all of them have.
//! Any member proposes a change, since the leader may be of an earlier release. It does so only on
//! answers that it got just now: two members with old greetings would undo each other's rulings.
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

/// How often this node compares the version in force with the last greetings of the members.
const COMPARE_EVERY: Duration = Duration::from_millis(100);
/// How long it waits after a member did not bear its last greeting out.
const GREET_AGAIN_AFTER: Duration = Duration::from_secs(1);
/// Why no default lens can be chosen under version 4.
const NOT_UPGRADED: &str = "the default lens stays `authority` until every member runs a release \
                            with lens version 5: upgrade or remove the others first";

impl ConsensusMember {
    /// Makes a lens the default, and returns once that counts for the queries of this node.
    ///
    /// # Errors
    ///
    /// [`ChangeError`], for one while a member runs an earlier release. Without a leader, the
    /// change may still be made later; asking again is harmless.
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

    /// Keeps the version in force at the newest one that all members have, until the node stops.
    pub(super) async fn follow_releases(&self) {
        loop {
            if let Err(error) = self.adapt_lens_version().await {
                tracing::debug!(?error, "the version of the lenses cannot be changed now");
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
        // A full list of rulings would refuse it at every attempt.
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
            // The member of an earlier release answers already: as early as the marks allow.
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

    /// Puts version 6 in force from now on, unless it is. Format 3 must be active: every member
    /// has that version then, also one that is away.
    pub(super) async fn begin_lens_version_6(&self) -> Result<(), ChangeError> {
        if self.node.standing(Stamp::MAX).lenses.version >= LensVersion::V6 {
            return Ok(());
        }
        let change = RuledSetting::LensVersion(LensVersion::V6.number());
        self.decide_setting(change, self.stamp_request().await?)
            .await
    }

    /// Takes over the state of the leader, which may have a decision that this node has not heard
    /// of yet. `None` if there is no leader that answers.
    pub(super) async fn learn_from_leader(&self) -> Option<()> {
        let leader = self.leader()?;
        let deadline = self.node.settings.owner_deadline;
        (leader == self.node.id || self.node.learn_from(leader, deadline).await).then_some(())
    }
}

/// The newest version up to 5 that this node and all the others have, by their greetings. `None`
/// if that depends on one whose greeting is missing.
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

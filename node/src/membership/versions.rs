//! The format version in use, which decides the formats that this node writes and the messages that
//! it sends and accepts.
//!
//! The control plane decides which version is active. A node uses it once its log has been raised
//! to it. It never uses an inactive version, even one that it supports.

use crate::membership::LocalNode;
use ::cluster::control::{ClusterMember, FormatVersion, VersionRange};
use ::cluster::{Millis, NodeId};
use api::database::SubmitError;
use futures_util::future::join_all;
use host::lock;
use model::{InputRefusal, RecordBody, RefusalCode};
use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

/// Delay before retrying a failed upgrade of the log's format version.
const RAISE_EVERY: Duration = Duration::from_millis(200);

/// Switches to each format version as it becomes active, until the node stops.
pub(crate) async fn follow_active_version(this: Arc<LocalNode>) {
    let mut newest = this.newest.subscribe();
    loop {
        let active = newest.borrow_and_update().active_version();
        let is_new =
            |active: &FormatVersion| this.speaks.speak(*active) && this.version() != Some(*active);
        if let Some(version) = active.filter(is_new) {
            let to = this.log_version(version);
            while let Err(error) = this.store.raise_version(to.0).await {
                tracing::warn!(%version, ?error, "cannot upgrade the log format yet");
                tokio::time::sleep(RAISE_EVERY).await;
            }
            this.version_in_use.store(version.0, Ordering::Release);
            tracing::info!(%version, "this node now uses the cluster's active format version");
        }
        if newest.changed().await.is_err() {
            return;
        }
    }
}

impl LocalNode {
    /// The format version that this node uses; `None` before there is a cluster.
    pub(crate) fn version(&self) -> Option<FormatVersion> {
        Some(FormatVersion(self.version_in_use.load(Ordering::Acquire)))
            .filter(|version| version.0 > 0)
    }

    /// Refuses a client's record that needs a newer format version than this node uses.
    pub(crate) fn must_use_version_of(&self, body: &RecordBody) -> Result<(), SubmitError> {
        let since = FormatVersion(body.since());
        #[cfg(feature = "planted")]
        if planted::is(planted::PlantedBug::NextSentBeforeActive) && self.speaks.speak(since) {
            return Ok(());
        }
        if since <= self.version().unwrap_or(self.speaks.min) {
            return Ok(());
        }
        match self.control_state().active_version() {
            Some(active) if active < since => {
                let expected = format!(
                    "a record of format version {active}, which is active: this record needs \
                     `stemedb node activate {since}`"
                );
                Err(InputRefusal::new(RefusalCode::UnknownValue, "body", expected).into())
            }
            Some(_) | None => Err(SubmitError::NotReady {
                what: format!("log: not at format version {since} yet"),
            }),
        }
    }

    /// Returns the format version for this node's log: the cluster's `active` version, unless a
    /// simulation has planted a bug.
    fn log_version(&self, active: FormatVersion) -> FormatVersion {
        #[cfg(feature = "planted")]
        if planted::is(planted::PlantedBug::NextWrittenBeforeActive) {
            return self.speaks.max;
        }
        active
    }

    /// Returns why this node refuses all requests, or `None` if it is in service.
    pub(crate) fn out_of_service(&self) -> Option<String> {
        let barred = || {
            self.superseded
                .get()
                .filter(|barred| !barred.serves_others)
                .map(|barred| barred.why.clone())
        };
        self.removed()
            .or_else(barred)
            .or_else(|| self.foreign_version())
    }

    /// Returns an error message if this node does not support the active format version.
    fn foreign_version(&self) -> Option<String> {
        let active = self
            .newest
            .borrow()
            .active_version()
            .filter(|active| !self.speaks.speak(*active))?;
        Some(format!(
            "this node's release speaks version {} of formats and protocol, and version {active} \
             is active in its cluster: run a release that speaks version {active}",
            self.speaks
        ))
    }

    /// Records the outcome of a round of greetings: how many nodes `answered`, and the version
    /// range of each that `refused` this node's protocol version.
    pub(crate) fn note_refusals(&self, answered: usize, refused: &[(u32, u32)]) {
        let most = refused.iter().filter(|_| refused.len() > answered).max();
        let versions = most
            .filter(|(min, max)| !overlaps(self.speaks, *min, *max))
            .map(|versions| (*versions, self.now()));
        lock(&self.setup_trouble).foreign = versions;
    }

    /// Returns an error message if most other nodes accept none of this node's versions.
    pub(crate) fn refused_by_others(&self) -> Option<String> {
        let foreign = lock(&self.setup_trouble).foreign;
        let ((min, max), _) = foreign.filter(|(_, at)| self.now() - *at <= REFUSED_MS_MAX)?;
        Some(format!(
            "this node's release speaks version {} of formats and protocol, and other nodes accept \
             versions {min} to {max}: run a release that speaks version {min}",
            self.speaks
        ))
    }

    /// Greets every member again, and returns the supported versions of those that respond.
    ///
    /// A downgraded member may not have told the control plane yet, and cached greetings may be
    /// staler than the control plane.
    pub(crate) async fn ask_members(&self) -> BTreeMap<NodeId, VersionRange> {
        let state = self.control_state();
        let others = state
            .members()
            .into_iter()
            .flatten()
            .filter(|(node, _)| **node != self.id);
        let answers = join_all(others.map(|(node, member)| async move {
            let greeting = self.handshake(member.rpc, false).await.ok()?.greeting;
            let version = |number| u16::try_from(number).ok().map(FormatVersion);
            Some((
                *node,
                VersionRange {
                    min: version(greeting.protocol_min)?,
                    max: version(greeting.protocol_max)?,
                },
            ))
        }));
        answers
            .await
            .into_iter()
            .flatten()
            .chain([(self.id, self.speaks)])
            .collect()
    }

    /// Returns an error message listing the members that do not support `version`, according to the
    /// control plane or their fresh greetings in `said`.
    pub(crate) fn mute(
        &self,
        version: FormatVersion,
        said: &BTreeMap<NodeId, VersionRange>,
    ) -> Option<String> {
        let state = self.control_state();
        let speaks = |(node, member): (&NodeId, &ClusterMember)| {
            let versions = [Some(member.versions), said.get(node).copied()];
            let mute = versions
                .into_iter()
                .flatten()
                .find(|versions| !versions.speak(version));
            mute.map(|versions| format!("{node} speaks {versions}"))
        };
        let mute: Vec<_> = state
            .members()
            .into_iter()
            .flatten()
            .filter_map(speaks)
            .collect();
        (!mute.is_empty()).then(|| {
            format!(
                "not every member speaks version {version}: {}. Upgrade or remove them first",
                mute.join(", ")
            )
        })
    }
}

fn overlaps(speaks: VersionRange, min: u32, max: u32) -> bool {
    u32::from(speaks.min.0) <= max && min <= u32::from(speaks.max.0)
}

/// How long a version refusal by other nodes is remembered.
const REFUSED_MS_MAX: Millis = Millis(15_000);

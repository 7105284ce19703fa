//! The version that this node uses: it decides which formats the node writes, and which messages it
//! sends and takes.
//!
//! The control plane decides which version is active. A node uses it once its log was raised to it.
//! It never uses a version that is not active, even if it speaks it.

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

/// How long to wait before the log is raised again after a failure.
const RAISE_EVERY: Duration = Duration::from_millis(200);

/// Uses every version as it becomes active, until the node stops.
pub(crate) async fn follow_active_version(this: Arc<LocalNode>) {
    let mut newest = this.newest.subscribe();
    loop {
        let active = newest.borrow_and_update().active_version();
        let is_new =
            |active: &FormatVersion| this.speaks.speak(*active) && this.version() != Some(*active);
        if let Some(version) = active.filter(is_new) {
            let to = this.log_version(version);
            while let Err(error) = this.store.raise_version(to.0).await {
                tracing::warn!(%version, ?error, "log cannot be raised to the active version yet");
                tokio::time::sleep(RAISE_EVERY).await;
            }
            this.version_in_use.store(version.0, Ordering::Release);
            tracing::info!(%version, "this node uses the active version now");
        }
        if newest.changed().await.is_err() {
            return;
        }
    }
}

impl LocalNode {
    /// The version that this node uses; none before there is a cluster.
    pub(crate) fn version(&self) -> Option<FormatVersion> {
        Some(FormatVersion(self.version_in_use.load(Ordering::Acquire)))
            .filter(|version| version.0 > 0)
    }

    /// Refuses a client's record of a version that this node does not use.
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
                    "a record of format version {active}, which is active: this one needs \
                     `stemedb node activate {since}`"
                );
                Err(InputRefusal::new(RefusalCode::UnknownValue, "body", expected).into())
            }
            Some(_) | None => Err(SubmitError::NotReady {
                what: format!("log: not at format version {since} yet"),
            }),
        }
    }

    /// The version that the log should have while `active` is active.
    fn log_version(&self, active: FormatVersion) -> FormatVersion {
        #[cfg(feature = "planted")]
        if planted::is(planted::PlantedBug::NextWrittenBeforeActive) {
            return self.speaks.max;
        }
        active
    }

    /// Why this node serves nothing, if that is so.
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

    /// Names the active version, if this node does not speak it.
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

    /// Notes how other nodes took this node's greetings: so many answered, and these refused, since
    /// they accept other versions.
    pub(crate) fn note_refusals(&self, answered: usize, refused: &[(u32, u32)]) {
        let most = refused.iter().filter(|_| refused.len() > answered).max();
        let versions = most
            .filter(|(min, max)| !overlaps(self.speaks, *min, *max))
            .map(|versions| (*versions, self.now()));
        lock(&self.setup_trouble).foreign = versions;
    }

    /// Names the versions that most other nodes accept, if this node speaks none of them.
    pub(crate) fn refused_by_others(&self) -> Option<String> {
        let foreign = lock(&self.setup_trouble).foreign;
        let ((min, max), _) = foreign.filter(|(_, at)| self.now() - *at <= REFUSED_MS_MAX)?;
        Some(format!(
            "this node's release speaks version {} of formats and protocol, and other nodes accept \
             versions {min} to {max}: run a release that speaks version {min}",
            self.speaks
        ))
    }

    /// Greets every member anew, and returns the versions of those that answer. A member that went
    /// back to an earlier build may not have told the control plane yet. Older greetings of the
    /// others may be older than what the control plane knows.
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

    /// Names the members that do not speak a version, for people: by the control plane, or by what
    /// they `said` just now.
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

/// How long refusals by other nodes count.
const REFUSED_MS_MAX: Millis = Millis(15_000);

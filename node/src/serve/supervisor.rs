//! Notifies systemd when the node is ready, that it is alive, and when it stops.
//!
//! Nothing is sent unless `NOTIFY_SOCKET` is set, and nothing here ever stops a node. Source:
//! sd_notify(3).

use crate::serve::database::NodeDatabase;
use crate::store::writer::WriterJob;
pub(super) use sd_notify::NotifyState;
use std::error::Error;
use std::sync::Weak;
use std::time::Duration;
use tokio::sync::oneshot;
use tokio::time::sleep;

/// The longest interval between checks of the node.
const LOOK: Duration = Duration::from_secs(1);
/// How many keep-alive pings are sent per watchdog timeout.
const SIGNS: u32 = 3;

/// A handle for checking whether the node works. It does not keep the node alive.
#[derive(Debug)]
pub(super) struct NodePulse(pub(super) Weak<NodeDatabase>);

impl NodePulse {
    /// The reasons why the node is not ready, as a text that is empty if it is; `None` once it has
    /// stopped.
    fn lacks(&self) -> Option<String> {
        let parts = self.0.upgrade()?.readiness();
        let lacking = parts
            .iter()
            .filter(|part| !part.ok)
            .map(|part| format!("{}: {}", part.name, part.detail));
        Some(lacking.collect::<Vec<_>>().join("; ").replace('\n', " ")) // each line is a message
    }

    /// Sends a ping through the writer's queue and waits for the reply. Returns `None` once the
    /// writer has stopped.
    async fn beat(&self) -> Option<()> {
        let (reply, answer) = oneshot::channel();
        let writer = self.0.upgrade()?.writer.clone();
        writer.send(WriterJob::Answer { reply }).await.ok()?;
        drop(writer);
        answer.await.ok()
    }
}

/// Reports when the node is ready, and from then on that it is alive: the runtime runs this task,
/// and the writer answers. A disk that hangs blocks the writer, so the watchdog then ends the node.
pub(super) async fn inform(node: NodePulse) {
    if std::env::var_os("NOTIFY_SOCKET").is_none() {
        return;
    }
    let pause = sd_notify::watchdog_enabled().map_or(LOOK, |limit| LOOK.min(limit / SIGNS));
    let mut was_ready = false;
    let mut last_status = None;
    while let Some(lacks) = node.lacks() {
        if last_status.as_ref() != Some(&lacks) {
            let status = if lacks.is_empty() {
                "ready"
            } else {
                lacks.as_str()
            };
            notify(&[NotifyState::Status(status)]);
        }
        if lacks.is_empty() && !was_ready {
            notify(&[NotifyState::Ready]);
            was_ready = true;
        }
        last_status = Some(lacks);
        if was_ready {
            let Some(()) = node.beat().await else { return };
            notify(&[NotifyState::Watchdog]);
        }
        sleep(pause).await;
    }
}

/// Asks systemd to extend the timeout of a shutdown that is still making progress.
pub(super) fn ask_for_time() {
    const MORE_US: u32 = 60_000_000;
    notify(&[NotifyState::ExtendTimeoutUsec(MORE_US)]);
}

/// Sends a message to the supervisor, if there is one.
pub(super) fn notify(states: &[NotifyState<'_>]) {
    if let Err(error) = sd_notify::notify(states) {
        tracing::warn!(
            error = &error as &dyn Error,
            "cannot notify the supervisor at NOTIFY_SOCKET"
        );
    }
}

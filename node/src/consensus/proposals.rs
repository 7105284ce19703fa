//! Proposes commands to the leader of the control plane, be it this node or another one.

use crate::consensus::{ConsensusMember, not_running};
use ::cluster::control::{ClusterSetting, CommandOutcome, ControlCommand};
use ::cluster::timing::{LEADER_DEADLINE, PROPOSE_DEADLINE, leader_silence_max};
use api::database::ReadError;
use node_raft::ProposeError;
use proto::{CallRefusal, ProposeReply, ProposeRequest};
use std::num::NonZeroU8;
use std::time::Duration;

/// Delay between retries of a command while there is no leader.
const LEADER_EVERY: Duration = Duration::from_millis(100);

impl ConsensusMember {
    /// Proposes an operator's command, retrying for a while if there is no leader.
    ///
    /// The last leader may be the very node that is being replaced, and another node may respond at
    /// its address. Commands are idempotent.
    pub(super) async fn carry_out_in_time(
        &self,
        command: &ControlCommand,
    ) -> Result<CommandOutcome, ReadError> {
        let topology = &self.node.zones().topology;
        let silence = leader_silence_max(topology.farthest(), topology.may_be_remote());
        let until = self.node.now() + silence + LEADER_DEADLINE.into();
        loop {
            match self.carry_out(command).await {
                Err(_) if self.node.now() < until => tokio::time::sleep(LEADER_EVERY).await,
                done => return done.map_err(|what| not_decided(&what)),
            }
        }
    }

    /// Proposes a command once, forwarding it if another node is the leader.
    pub(super) async fn carry_out(
        &self,
        command: &ControlCommand,
    ) -> Result<CommandOutcome, String> {
        let control = self.control().ok_or("the control plane is not running")?;
        Ok(match control.propose(command, PROPOSE_DEADLINE).await {
            Ok(outcome) => outcome,
            Err(ProposeError::NotLeader(Some(leader))) => {
                let request = ProposeRequest {
                    command: command.encode(),
                };
                let reply = self
                    .node
                    .peers
                    .propose(leader, request, PROPOSE_DEADLINE)
                    .await;
                match reply.map_err(|error| error.to_string())? {
                    ProposeReply::Done(outcome) => {
                        CommandOutcome::decode(&outcome).map_err(|error| error.to_string())?
                    }
                    ProposeReply::NotLeader(_) => return Err("the leader is changing".to_owned()),
                }
            }
            Err(error) => return Err(error.to_string()),
        })
    }

    /// Sets the number of nodes that keep each record. The placement table follows by itself.
    ///
    /// # Errors
    ///
    /// [`ReadError::NotReady`] without a leader. The command may still be carried out later; asking
    /// again is harmless.
    pub(crate) async fn set_replication_factor(&self, copies: NonZeroU8) -> Result<(), ReadError> {
        let command = ControlCommand::SetSetting(ClusterSetting::ReplicationFactor(copies));
        match self.carry_out_in_time(&command).await? {
            CommandOutcome::Changed | CommandOutcome::Unchanged => Ok(()),
            CommandOutcome::Refused(refusal) => Err(not_decided(&refusal.to_string())),
        }
    }

    /// Proposes a command that another node forwarded, if this node is the leader.
    pub(crate) async fn propose_here(
        &self,
        request: ProposeRequest,
    ) -> Result<ProposeReply, CallRefusal> {
        let control = self.control().ok_or_else(not_running)?;
        let command = ControlCommand::decode(&request.command)
            .map_err(|error| CallRefusal::Refused(error.to_string()))?;
        match control.propose(&command, PROPOSE_DEADLINE).await {
            Ok(outcome) => Ok(ProposeReply::Done(outcome.encode())),
            Err(ProposeError::NotLeader(leader)) => {
                Ok(ProposeReply::NotLeader(leader.map(|leader| leader.0)))
            }
            Err(error) => Err(CallRefusal::Refused(error.to_string())),
        }
    }
}

/// Builds the error for a command that the control plane did not commit.
fn not_decided(why: &str) -> ReadError {
    ReadError::NotReady {
        what: format!("the control plane: {why}"),
    }
}

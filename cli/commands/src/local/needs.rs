//! The commands that create no database in a missing folder, besides those that only read claims.

use crate::agent::{AgentCommand, CuratorCommand, TierCommand};
use crate::cluster::config::SettingsCommand;
use crate::key::KeyCommand;
use crate::node::NodeCommand;
use crate::{
    AgentRoleCommand, CliCommand, ClusterCommand, FormerCommand, ImportAction, KeyOrLoginCommand,
    NodeTaskCommand, RecordCommand,
};

/// Whether a command uses the admin listener only to read, and so works on a read-only folder too.
pub(crate) fn only_inspects(command: &CliCommand) -> bool {
    matches!(
        command,
        CliCommand::Status(_)
            | CliCommand::Key(KeyOrLoginCommand::Manage(KeyCommand::List))
            | CliCommand::Node(NodeTaskCommand::Membership(NodeCommand::List(_)))
            | CliCommand::Agent(
                AgentRoleCommand::Admission(AgentCommand::List(_))
                    | AgentRoleCommand::Curator(CuratorCommand::List(_))
                    | AgentRoleCommand::Tier(TierCommand::List(_))
            )
            | CliCommand::Cluster(
                ClusterCommand::Audit(_)
                    | ClusterCommand::Doctor(_)
                    | ClusterCommand::Config(SettingsCommand::Show)
            )
            | CliCommand::Former(FormerCommand::Audit(_) | FormerCommand::Doctor(_))
    )
}

/// Whether a command works on stored records, so that a new database would be of no use to it.
pub(crate) fn needs_records(command: &CliCommand) -> bool {
    matches!(
        command,
        CliCommand::Backup(_)
            | CliCommand::Learn(_)
            | CliCommand::Retract(_)
            | CliCommand::Review(_)
            | CliCommand::Import(ImportAction::Past(_))
            | CliCommand::Record(RecordCommand::Embed(_) | RecordCommand::Erase(_))
            | CliCommand::Former(FormerCommand::Erase(_) | FormerCommand::Imports(_))
    )
}

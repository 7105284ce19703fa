//! What each command needs of its target, and what it does to it.

use crate::addresses::AdminPurpose;
use crate::agent::{AgentCommand, CuratorCommand, TierCommand};
use crate::cluster::config::SettingsCommand;
use crate::key::KeyCommand;
use crate::node::NodeCommand;
use crate::{
    AgentRoleCommand, CliCommand, ClusterCommand, FormerCommand, ImportAction, KeyOrLoginCommand,
    NodeTaskCommand, RecordCommand,
};

/// What a command does through the admin listener, if it uses that.
pub(crate) fn admin_purpose(command: &CliCommand) -> AdminPurpose {
    AdminPurpose {
        only_inspects: only_inspects(command),
        is_about_one_node: is_about_one_node(command),
        also_uses_url: matches!(
            command,
            CliCommand::Import(_)
                | CliCommand::Cluster(ClusterCommand::Audit(_))
                | CliCommand::Former(FormerCommand::Audit(_))
        ),
    }
}

/// Whether a command makes or previews a change through the admin listener that cannot be undone.
pub(crate) fn is_permanent(command: &CliCommand) -> bool {
    use NodeCommand::{Activate, Drain, Join, Remove, Replace};
    if let CliCommand::Node(NodeTaskCommand::Repair(repair))
    | CliCommand::Former(FormerCommand::Repair(repair)) = command
    {
        return repair.accept_loss;
    }
    matches!(
        command,
        CliCommand::Record(RecordCommand::Erase(_))
            | CliCommand::Former(FormerCommand::Erase(_))
            | CliCommand::Node(NodeTaskCommand::Membership(
                Activate(_) | Drain(_) | Join(_) | Remove(_) | Replace(_)
            ))
            | CliCommand::Key(KeyOrLoginCommand::Manage(
                KeyCommand::Revoke(_) | KeyCommand::Rotate(_)
            ))
    )
}

/// Whether a command prints a secret, which programs take to be all of its standard output.
pub(crate) fn prints_secret(command: &CliCommand) -> bool {
    matches!(
        command,
        CliCommand::Key(KeyOrLoginCommand::Manage(KeyCommand::Rotate(_)))
    )
}

fn is_about_one_node(command: &CliCommand) -> bool {
    if let CliCommand::Node(NodeTaskCommand::Repair(repair))
    | CliCommand::Former(FormerCommand::Repair(repair)) = command
    {
        return !repair.accept_loss;
    }
    matches!(
        command,
        CliCommand::Status(_)
            | CliCommand::Backup(_)
            | CliCommand::Node(NodeTaskCommand::Compact(_))
            | CliCommand::Node(NodeTaskCommand::Membership(NodeCommand::OkToStop(_)))
    )
}

/// Whether a command uses the admin listener only to read, and so works on a read-only folder too.
fn only_inspects(command: &CliCommand) -> bool {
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

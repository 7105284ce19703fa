//! The top-level commands of earlier releases. They work as before, but the help omits them.
//!
//! Each takes the arguments of its present command. Subcommands that were only renamed have a clap
//! `alias` where they are defined.

use super::audit::AuditCommand;
use super::bench::BenchCommand;
use super::cluster::{CuratorCommand, DoctorCommand, RepairCommand, SettingsCommand, TierCommand};
use super::config::ConfigCommand;
use super::erase::EraseCommand;
use super::export::ExportCommand;
use super::feed::FeedCommand;
use super::identity::KeysCommand;
use super::import::ImportsCommand;
use super::init::InitCommand;
use super::keygen::KeygenCommand;
use super::login::LoginCommand;
use super::read::{ConstraintsCommand, LayeredCommand, ListCommand, ReportCommand, SkepticCommand};
use super::sizing::SizingCommand;
use super::statements::{AliasCommand, EpochCommand, SourceCommand};
use super::trace::TraceCommand;
use super::verify::VerifyCommand;
use super::vote::VoteCommand;
use clap_complete::Shell;

/// A command under its former name.
#[derive(Clone, Debug, clap::Subcommand)]
pub enum FormerCommand {
    /// Former name of `stemedb query --lens skeptic`
    Skeptic(SkepticCommand),
    /// Former name of `stemedb query --lens layered`
    Layered(LayeredCommand),
    /// Former name of `stemedb show names`
    List(ListCommand),
    /// Former name of `stemedb show report`
    Report(ReportCommand),
    /// Former name of `stemedb show constraints`
    Constraints(ConstraintsCommand),
    /// Former name of `stemedb show trace`
    Trace(TraceCommand),
    /// Former name of `stemedb show feed`
    Feed(FeedCommand),
    /// Former name of `stemedb show completions`
    Completions {
        /// The shell
        shell: Shell,
    },
    /// Former name of `stemedb import --history` and `stemedb import --undo`
    #[command(subcommand)]
    Imports(ImportsCommand),
    /// Former name of `stemedb record add vote`
    Vote(VoteCommand),
    /// Former name of `stemedb record add source`
    Source(SourceCommand),
    /// Former name of `stemedb record add epoch`
    Epoch(EpochCommand),
    /// Former name of `stemedb record add alias`
    Alias(AliasCommand),
    /// Former name of `stemedb record export`
    Export(ExportCommand),
    /// Former name of `stemedb record verify`
    Verify(VerifyCommand),
    /// Former name of `stemedb record erase`
    Erase(EraseCommand),
    /// Former name of `stemedb key login`
    Login(LoginCommand),
    /// Former name of `stemedb key logout`
    Logout,
    /// Former name of `stemedb identity add` and `stemedb cluster keygen`
    Keygen(KeygenCommand),
    /// Former name of `stemedb identity`
    #[command(subcommand)]
    Keys(KeysCommand),
    /// Former name of `stemedb agent curator`
    #[command(subcommand)]
    Curator(CuratorCommand),
    /// Former name of `stemedb agent tier`
    ///
    /// Grants count after `stemedb cluster config set --tiers-open false`.
    #[command(subcommand)]
    Tier(TierCommand),
    /// Former name of `stemedb node init`
    Init(InitCommand),
    /// Former name of `stemedb node config`
    Config(ConfigCommand),
    /// Former name of `stemedb node repair`
    Repair(RepairCommand),
    /// Former name of `stemedb cluster config`
    #[command(subcommand)]
    Settings(SettingsCommand),
    /// Former name of `stemedb cluster doctor`
    Doctor(DoctorCommand),
    /// Former name of `stemedb cluster audit`
    Audit(AuditCommand),
    /// Former name of `stemedb cluster bench`
    Bench(BenchCommand),
    /// Former name of `stemedb cluster sizing`
    Sizing(SizingCommand),
}

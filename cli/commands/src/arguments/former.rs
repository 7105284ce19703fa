//! The top-level commands of earlier releases. They work as before, but the help omits them.
//!
//! Each takes the arguments of the command that replaced it. Subcommands that were only renamed
//! have a clap `alias` where they are defined.

use crate::agent::{CuratorCommand, TierCommand};
use crate::cluster::audit::AuditCommand;
use crate::cluster::bench::BenchCommand;
use crate::cluster::config::SettingsCommand;
use crate::cluster::doctor::DoctorCommand;
use crate::cluster::sizing::SizingCommand;
use crate::identity::KeysCommand;
use crate::identity::keygen::KeygenCommand;
use crate::import::ImportsCommand;
use crate::key::login::LoginCommand;
use crate::node::config::ConfigCommand;
use crate::node::init::InitCommand;
use crate::node::repair::RepairCommand;
use crate::quarantine::QuarantineCommand;
use crate::record::add::{EpochCommand, SourceCommand};
use crate::record::erase::EraseCommand;
use crate::record::export::ExportCommand;
use crate::record::verify::VerifyCommand;
use crate::record::vote::VoteCommand;
use crate::show::feed::FeedCommand;
use crate::show::names::ListCommand;
use crate::show::report::ReportCommand;
use crate::show::trace::TraceCommand;
use answers::RouteQuery;
use answers::constraints::ConstraintsCommand;
use clap_complete::Shell;

/// A command under its former name.
#[derive(Clone, Debug, clap::Subcommand)]
pub enum FormerCommand {
    /// Former name of `stemedb query --lens skeptic`
    Skeptic(RouteQuery),
    /// Former name of `stemedb query --lens layered`
    Layered(RouteQuery),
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
    /// Former name of `stemedb record export --records-only`
    Export(ExportCommand),
    /// Former name of `stemedb record verify`
    Verify(VerifyCommand),
    /// Former name of `stemedb record erase`
    Erase(EraseCommand),
    /// Former name of `stemedb record quarantine`
    #[command(subcommand)]
    Quarantine(QuarantineCommand),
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

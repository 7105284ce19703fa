//! Every command with its help. The settings of `serve` come from the table of settings.

use super::access::KeyCommand;
use super::audit::AuditCommand;
use super::backup::{BackupCommand, RestoreCommand};
use super::bench::BenchCommand;
use super::cluster::{
    AgentCommand, CuratorCommand, DoctorCommand, NodeCommand, REPAIR_HELP, RepairCommand,
    SettingsCommand as ClusterSettings, StatusCommand, TierCommand,
};
use super::decide::DecideCommand;
use super::demo::DemoCommand;
use super::erase::EraseCommand;
use super::export::ExportCommand;
use super::feed::FeedCommand;
use super::gold::GoldCommand;
use super::import::{ImportCommand, ImportsCommand};
use super::learn::LearnCommand;
use super::login::LoginCommand;
use super::mcp::McpCommand;
use super::operate::{InitCommand, VerifyCommand};
use super::own_keys::KeysCommand;
use super::predicate::PredicateCommand;
use super::quarantine::QuarantineCommand;
use super::read::{
    ConstraintsCommand, ContestedCommand, LayeredCommand, ListCommand, QueryCommand, ReportCommand,
    SearchCommand, SkepticCommand,
};
use super::settings::ConfigCommand;
use super::sizing::SizingCommand;
use super::statements::{AliasCommand, EpochCommand, RetractCommand, SourceCommand};
use super::trace::TraceCommand;
use super::write::{AssertCommand, KeygenCommand, VoteCommand};
use clap::{Args, Parser, Subcommand};
use clap_complete::Shell;
use node::settings::GivenFlags;
use std::path::PathBuf;

const EXIT_CODES: &str = "Exit codes:
  0  done
  1  failed: no node was reached, or something went wrong on the way
  2  wrong usage or settings
  3  refused: the input was looked at and will never be taken as it is";

/// A database of signed claims that may contradict each other
#[derive(Clone, Debug, Parser)]
#[command(name = "stemedb", version, after_help = EXIT_CODES, after_long_help = EXIT_CODES)]
#[command(
    max_term_width = 100,
    subcommand_required = true,
    arg_required_else_help = true
)]
pub struct CliArguments {
    /// Which node to talk to.
    #[command(flatten)]
    pub at: NodeArguments,
    /// Prints JSON, for programs
    #[arg(long, global = true)]
    pub json: bool,
    /// Where secret keys are kept, one per source [default: $XDG_DATA_HOME/stemedb/keys]
    #[arg(
        long,
        global = true,
        value_name = "DIR",
        env = "STEMEDB_KEY_DIR",
        hide_env_values = true
    )]
    pub key_dir: Option<PathBuf>,
    /// The command to run.
    #[command(subcommand)]
    pub command: CliCommand,
}

/// Which node to talk to.
#[derive(Clone, Debug, Args)]
pub struct NodeArguments {
    /// The node to talk to
    // Its id is its own: `source` has a --url that is the source's.
    #[arg(
        id = "node_url",
        long = "url",
        visible_alias = "node",
        global = true,
        value_name = "URL"
    )]
    #[arg(
        env = "STEMEDB_URL",
        hide_env_values = true,
        default_value = "http://127.0.0.1:18180"
    )]
    pub url: String,
    /// The admin listener of the node, for `agent`, `backup`, `curator`, `doctor`, `erase`, `key`,
    /// `learn`, `node`, `repair`, `settings`, `status` and `tier`
    #[arg(
        long,
        global = true,
        value_name = "URL",
        env = "STEMEDB_ADMIN_URL",
        hide_env_values = true
    )]
    #[arg(default_value = "http://127.0.0.1:18181")]
    pub admin_url: String,
    /// The authorities to trust with https://, as certificates in PEM [default: those that the
    /// system trusts]
    #[arg(
        long,
        global = true,
        value_name = "FILE",
        env = "STEMEDB_CA",
        hide_env_values = true
    )]
    pub ca: Option<PathBuf>,
    /// The file with the access key to send, where the cluster has keys [default: the key in
    /// STEMEDB_ACCESS_KEY; on the machine of a node, the key from its data folder]
    #[arg(
        long = "access-key",
        global = true,
        value_name = "FILE",
        env = "STEMEDB_ACCESS_KEY_FILE",
        hide_env_values = true
    )]
    pub access_key_file: Option<PathBuf>,
    /// Whether the command acts for other clients. It then sends only a key that was named, never
    /// that of the machine or of a login.
    #[arg(skip)]
    pub acts_for_others: bool,
}

/// The commands of `stemedb`.
#[derive(Clone, Debug, Subcommand)]
pub enum CliCommand {
    /// Runs a node on a data folder; nothing else is needed
    Serve(GivenFlags),
    /// Makes the first node of a cluster that others join later; once, before its first start
    ///
    /// Nodes that found a cluster together do not need this command, nor does a node that stays
    /// alone.
    Init(InitCommand),
    /// Starts three nodes on this machine, kills one while claims are written, and shows that no
    /// claim was lost
    Demo(DemoCommand),
    /// Prints every setting with its documentation, default and current value
    Config(ConfigCommand),
    /// Makes a secret key and prints the agent it signs as
    Keygen(KeygenCommand),
    /// The secret keys that sign on this machine
    #[command(subcommand)]
    Keys(KeysCommand),
    /// Signs one claim and sends it
    Assert(AssertCommand),
    /// Signs a verdict on a claim and sends it
    Vote(VoteCommand),
    /// Retracts a claim, or withdraws a source with all that rests on it
    Retract(RetractCommand),
    /// Signs a source that claims can rest on
    Source(SourceCommand),
    /// Signs an epoch that claims can belong to
    Epoch(EpochCommand),
    /// Signs that two subjects name one thing
    Alias(AliasCommand),
    /// Defines and lists predicates: their meaning, and how many values they have
    #[command(subcommand)]
    Predicate(PredicateCommand),
    /// Signs a curator's decision on a question, with its reason
    Decide(DecideCommand),
    /// Known truth, and how claims measure up to it
    #[command(subcommand)]
    Gold(GoldCommand),
    /// Learns which sources to believe, from how their claims agree, on the admin listener
    ///
    /// The node estimates how often each source is right, also by gold standards if there are any.
    /// It stores the result as signed records, and the lens `evidence` goes by it from then on.
    /// Answers as of an earlier time stay as they were.
    Learn(LearnCommand),
    /// Claims that a curator has set aside: they are shown, and do not count
    #[command(subcommand)]
    Quarantine(QuarantineCommand),
    /// Shows the origin and the history of a claim, with proofs that can be checked elsewhere
    Trace(TraceCommand),
    /// Finds claims by their words, or by ranges of their values
    Search(SearchCommand),
    /// Lists the subjects, predicates, agents or sources in use, with the number of their claims
    List(ListCommand),
    /// Shows the claim that wins under a lens, and why it won
    Query(QueryCommand),
    /// Shows how contested a question is: every value, its share and its supporters
    Skeptic(SkepticCommand),
    /// Lists the questions on which sources disagree, the most contested first
    Contested(ContestedCommand),
    /// Writes the claims on a subject, with their sources, as a page in HTML or Markdown
    Report(ReportCommand),
    /// Shows the answer of each tier of sources
    Layered(LayeredCommand),
    /// Shows the rules for an agent that is about to act: the things it must and must not use
    Constraints(ConstraintsCommand),
    /// Shows records as they are accepted anywhere in the cluster
    Feed(FeedCommand),
    /// Shows the questions that clients asked, and the claims that each was shown
    Audit(AuditCommand),
    /// Signs and sends claims from a file, or sends signed envelopes
    Import(ImportCommand),
    /// Lists and undoes the imports made with the keys of this machine
    #[command(subcommand)]
    Imports(ImportsCommand),
    /// Writes one node's records (in a cluster, its share) as signed envelopes that `import` takes
    /// anywhere
    Export(ExportCommand),
    /// Serves agents over the Model Context Protocol: they remember, ask and search with tools
    Mcp(McpCommand),
    /// Shows the state of the cluster and the node, problems first
    Status(StatusCommand),
    /// Tells whether the cluster is fit for production: a score, and a remedy for each problem
    Doctor(DoctorCommand),
    /// Shows the nodes of the cluster
    #[command(subcommand)]
    Node(NodeCommand),
    /// Shows how far a node is in sync with the others; pauses, limits or forces repair, on the
    /// admin listener
    #[command(long_about = REPAIR_HELP)]
    Repair(RepairCommand),
    /// Shows or changes the settings of the whole cluster, on the admin listener
    #[command(subcommand)]
    Settings(ClusterSettings),
    /// Manages the access keys of the cluster and their rights, on the admin listener
    #[command(subcommand)]
    Key(KeyCommand),
    /// Logs you in at the issuer of the cluster: for some hours, commands need no key of yours
    Login(LoginCommand),
    /// Ends your login
    Logout,
    /// Manages curators, the agents that may retract and judge the claims of others, on the admin
    /// listener
    #[command(subcommand)]
    Curator(CuratorCommand),
    /// Says which agents' claims may have which tier, on the admin listener
    #[command(subcommand)]
    Tier(TierCommand),
    /// Admits or blocks agents, which decides whether their records count, on the admin listener
    #[command(subcommand)]
    Agent(AgentCommand),
    /// Copies a node's new data to its backups, on the admin listener
    Backup(BackupCommand),
    /// Makes a node from the backups of a cluster, up to any point in time; others join it as
    /// always
    Restore(RestoreCommand),
    /// Sends requests at a steady rate, and shows how long answers take; or finds the highest rate
    /// that holds
    #[command(long_about = super::bench::HELP)]
    Bench(BenchCommand),
    /// Tells how much processor, memory, disk and network each node takes, from measured costs
    #[command(long_about = super::sizing::HELP)]
    Sizing(SizingCommand),
    /// Checks a data folder that no node has open, or backups where they are
    Verify(VerifyCommand),
    /// Erases a record for ever, or all that is said about a subject, on the admin listener
    Erase(EraseCommand),
    /// Prints a completion script for a shell
    Completions {
        /// Which shell
        shell: Shell,
    },
}

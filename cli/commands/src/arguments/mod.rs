//! Every command with its summary, as a tree. `help` adds groups and examples, and `former` has the
//! names of earlier releases.

pub(crate) mod former;

use crate::acts::decide::DecideCommand;
use crate::acts::retract::RetractCommand;
use crate::acts::value::ValueCommand;
use crate::agent::{AgentCommand, CuratorCommand, TierCommand};
use crate::alias::AliasArguments;
use crate::arguments::former::FormerCommand;
use crate::assert::AssertCommand;
use crate::backup::BackupCommand;
use crate::cluster::audit::AuditCommand;
use crate::cluster::bench::BenchCommand;
use crate::cluster::config::SettingsCommand;
use crate::cluster::doctor::DoctorCommand;
use crate::cluster::sizing::SizingCommand;
use crate::demo::DemoCommand;
use crate::gold::GoldCommand;
use crate::identity::KeysCommand;
use crate::identity::keygen::KeygenCommand;
use crate::identity::links::LinkCommand;
use crate::import::ImportAction;
use crate::key::KeyCommand;
use crate::key::login::LoginCommand;
use crate::learn::LearnCommand;
use crate::local::open::OpenCommand;
use crate::merge::MergeCommand;
use crate::node::NodeCommand;
use crate::node::compact::CompactCommand;
use crate::node::config::ConfigCommand;
use crate::node::init::InitCommand;
use crate::node::repair::RepairCommand;
use crate::predicate::PredicateCommand;
use crate::quarantine::QuarantineCommand;
use crate::record::add::{AliasCommand, EpochCommand, SourceCommand};
use crate::record::embed::EmbedCommand;
use crate::record::erase::EraseCommand;
use crate::record::export::ExportCommand;
use crate::record::verify::VerifyCommand;
use crate::record::vote::VoteCommand;
use crate::restore::RestoreCommand;
use crate::review::ReviewCommand;
use crate::search::SearchCommand;
use crate::show::changes::ChangesCommand;
use crate::show::feed::FeedCommand;
use crate::show::names::ListCommand;
use crate::show::report::ReportCommand;
use crate::show::table::TableCommand;
use crate::show::trace::TraceCommand;
use crate::status::StatusCommand;
use answers::QueryCommand;
use answers::constraints::ConstraintsCommand;
use answers::contested::ContestedCommand;
use clap::{Parser, Subcommand};
use clap_complete::Shell;
use mcp::McpCommand;
use node::settings::GivenFlags;
use std::path::PathBuf;
use terminal::connection::NodeArguments;

/// A database of signed claims that may contradict each other
#[derive(Clone, Debug, Parser)]
#[command(name = "stemedb", version = node::release::describe())]
#[command(
    max_term_width = 100,
    subcommand_required = true,
    arg_required_else_help = true
)]
pub struct CliArguments {
    /// The addresses of the node to talk to, and the credentials for it.
    #[command(flatten)]
    pub at: NodeArguments,
    /// Prints JSON
    #[arg(long, global = true)]
    pub json: bool,
    /// Key folder [default: $XDG_DATA_HOME/stemedb/keys]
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
    /// The command's `--prefix`, if it ends in a number, and so selects longer numbers too.
    #[arg(skip)]
    pub open_prefix: Option<String>,
}

/// The commands of `stemedb`.
#[derive(Clone, Debug, Subcommand)]
pub enum CliCommand {
    /// Answers a question: the value that wins under a lens, and why
    Query(QueryCommand),
    /// Finds claims by words or by a range of values
    Search(SearchCommand),
    /// Lists the questions on which sources disagree, the most contested first
    Contested(ContestedCommand),
    /// Shows names in use, reports, constraints, a claim's history or the feed
    #[command(subcommand)]
    Show(ShowCommand),
    /// Serves tools to AI agents over the Model Context Protocol
    Mcp(McpCommand),
    /// Merges tables into one, even if they share no key
    ///
    /// It writes its guesses to a plan beside the table, for you to edit. Without --url it keeps
    /// the claims in a folder there, and needs no server. Later runs store only what has changed.
    Merge(MergeCommand),
    /// Signs one claim and sends it
    Assert(AssertCommand),
    /// Retracts a claim, or a source with all claims that cite it
    Retract(RetractCommand),
    /// Imports claims from a file; lists or undoes earlier imports
    Import(ImportAction),
    /// Changes your values; adds, quarantines, exports, verifies and erases records
    #[command(subcommand)]
    Record(RecordCommand),
    /// Asks you to judge random questions, estimates the accuracy, and proposes rules
    ///
    /// Each judgement is signed as a curator's decision. The review ends when more judgements would
    /// hardly narrow the estimate. With piped input, each line stands for a key press.
    Review(ReviewCommand),
    /// Signs a curator's decision on a question, with its reason
    Decide(DecideCommand),
    /// Learns how reliable each source is, from gold standards and agreement
    ///
    /// The node weighs each source by gold standards and, with four or more sources, by their
    /// agreement. It stores the result as signed records, which the lens `evidence` uses from then
    /// on. Answers as of an earlier time do not change.
    Learn(LearnCommand),
    /// Defines predicates, and sets rules for which source to believe on them
    #[command(subcommand)]
    Predicate(PredicateCommand),
    /// Proposes, adds, lists and removes other names of subjects and predicates
    Alias(AliasArguments),
    /// Manages gold standards (values known to be true) and checks claims against them
    ///
    /// `gold check --sign` records the outcomes, which then raise or lower each source's trust.
    #[command(subcommand)]
    Gold(GoldCommand),
    /// Manages access keys, which say what a client may do; logs in and out
    #[command(subcommand)]
    Key(KeyOrLoginCommand),
    /// Manages signing keys: the secret keys with which sources sign their claims
    #[command(subcommand)]
    Identity(IdentityCommand),
    /// Sets whose claims count: admitted and blocked sources, curators and tiers
    ///
    /// After `stemedb cluster config set --agents-open false`, only admitted sources count.
    #[command(subcommand)]
    Agent(AgentRoleCommand),
    /// Starts three local nodes, kills one under load, and checks that nothing is lost
    Demo(DemoCommand),
    /// Runs a node on a data folder
    Serve(GivenFlags),
    /// Shows the state of the cluster and the node, problems first
    Status(StatusCommand),
    /// Sets up, lists, adds, removes and repairs nodes
    #[command(subcommand)]
    Node(NodeTaskCommand),
    /// Configures, checks, audits, benchmarks and sizes the cluster
    #[command(subcommand)]
    Cluster(ClusterCommand),
    /// Copies a node's new data to its backups; lists and pins backups
    Backup(BackupCommand),
    /// Restores a node from a cluster's backups, up to any point in time
    ///
    /// Other nodes then join the restored node as usual.
    Restore(RestoreCommand),
    /// A command under the name that it had in an earlier release.
    #[command(flatten)]
    Former(FormerCommand),
}

/// Subcommands of `show`.
#[derive(Clone, Debug, Subcommand)]
pub enum ShowCommand {
    /// Lists the subjects, predicates, agents or sources in use, with their number of claims
    Names(ListCommand),
    /// Writes the winning values as a table: a row per subject, a column per predicate
    Table(TableCommand),
    /// Prints the answers that changed since a time, or as they change
    Changes(ChangesCommand),
    /// Writes the claims on a subject, with their sources, as HTML or Markdown
    Report(ReportCommand),
    /// Shows what an AI agent must and must not use when it acts on a subject
    Constraints(ConstraintsCommand),
    /// Shows the origin and history of a claim, with proofs that can be verified offline
    Trace(TraceCommand),
    /// Shows records as they are accepted anywhere in the cluster
    Feed(FeedCommand),
    /// Prints a completion script for a shell
    Completions {
        /// The shell
        shell: Shell,
    },
    /// Writes a manual page for every command into a folder
    Manual {
        /// The folder, which is created if it is missing
        #[arg(value_name = "DIR")]
        folder: PathBuf,
    },
}

/// Subcommands of `record`.
#[derive(Clone, Debug, Subcommand)]
pub enum RecordCommand {
    /// Corrects, adds, removes or forgets your own values, for a period or for all time
    #[command(subcommand)]
    Value(ValueCommand),
    /// Signs and sends a vote, a source, an epoch or an alias
    #[command(subcommand)]
    Add(AddRecordCommand),
    /// Sets suspect claims aside, so that they are shown but do not count
    #[command(subcommand)]
    Quarantine(QuarantineCommand),
    /// Adds a vector to each claim that lacks one, so that searches find it by meaning
    Embed(EmbedCommand),
    /// Writes the cluster's signed records and its rulings, for `import` elsewhere
    Export(ExportCommand),
    /// Verifies a stopped node's data folder, backups, or a file of proofs
    Verify(VerifyCommand),
    /// Permanently erases a record, or everything about a subject
    Erase(EraseCommand),
}

/// Subcommands of `record add`.
#[derive(Clone, Debug, Subcommand)]
pub enum AddRecordCommand {
    /// Votes for or against a claim
    Vote(VoteCommand),
    /// Adds a source that claims can cite
    Source(SourceCommand),
    /// Adds an epoch that claims can belong to
    Epoch(EpochCommand),
    /// States that two subjects name the same thing
    Alias(AliasCommand),
}

/// Subcommands of `key`.
#[derive(Clone, Debug, Subcommand)]
pub enum KeyOrLoginCommand {
    /// Subcommands that manage the cluster's access keys.
    #[command(flatten)]
    Manage(KeyCommand),
    /// Logs in with OpenID Connect and stores a temporary key
    Login(LoginCommand),
    /// Ends your login
    Logout,
}

/// Subcommands of `identity`.
#[derive(Clone, Debug, Subcommand)]
pub enum IdentityCommand {
    /// Generates a signing key and prints the id of its source
    #[command(mut_args(KeygenCommand::for_identity))]
    Add(KeygenCommand),
    /// Subcommands that manage existing signing keys.
    #[command(flatten)]
    Manage(KeysCommand),
    /// Subcommands that link keys in the database.
    #[command(flatten)]
    Link(LinkCommand),
}

/// Subcommands of `agent`.
#[derive(Clone, Debug, Subcommand)]
pub enum AgentRoleCommand {
    /// Subcommands that admit and block sources.
    #[command(flatten)]
    Admission(AgentCommand),
    /// Manages curators, the sources that may retract and judge the claims of others
    #[command(subcommand)]
    Curator(CuratorCommand),
    /// Sets the strongest tier that a source's claims may have
    ///
    /// Grants count after `stemedb cluster config set --tiers-open false`.
    #[command(subcommand)]
    Tier(TierCommand),
}

/// Subcommands of `node`.
#[derive(Clone, Debug, Subcommand)]
pub enum NodeTaskCommand {
    /// Sets up the first node of a cluster that others join later
    ///
    /// Run it once, before the node's first start. Nodes that found a cluster together do not need
    /// it, nor does a node that stays alone.
    Init(InitCommand),
    /// Starts or shares the node of a folder, and prints its dashboard and access key
    ///
    /// It keeps the node running until Ctrl-C or, with --json, until standard input ends. Other
    /// commands do not need it: they accept the folder as --url.
    Open(OpenCommand),
    /// Prints every setting of a node with its documentation, default and current value
    Config(ConfigCommand),
    /// Subcommands that list and change the members of the cluster.
    #[command(flatten)]
    Membership(NodeCommand),
    /// Frees the disk space of records that a node no longer needs
    ///
    /// The node at --admin-url rewrites every segment of its log that holds such records, and keeps
    /// serving meanwhile. Nodes do this by themselves after an erasure, after partitions have moved
    /// away, and on a full disk. The metric stemedb_disk_reclaimable_bytes shows the gain.
    Compact(CompactCommand),
    /// Shows how far a node is in sync with the others; pauses, limits or forces repair
    ///
    /// Nodes compare their shared records every second or two and send each other the missing ones.
    /// A change made here applies to the node at --admin-url until it stops.
    ///
    /// A node stays out of sync: look at State. `unknown` means that the two nodes cannot reach
    /// each other; see `stemedb node list`. `differs` for more than a few seconds means that repair
    /// is paused on one of them, or that records are refused: the log of the node that lacks them
    /// says why.
    ///
    /// Repair slows clients down: use `--limit 4MiB`, or `--pause` until the load drops.
    /// Comparisons continue, since reads depend on them. While repair is paused, partitions that
    /// move from or to this node wait too, and a returning node serves no reads until it has caught
    /// up.
    ///
    /// After an outage, or before stopping another node: `--now` succeeds only when this node and
    /// every other live node have exchanged all that they had when it started, and no partition is
    /// left to move.
    Repair(RepairCommand),
}

/// Subcommands of `cluster`.
#[derive(Clone, Debug, Subcommand)]
pub enum ClusterCommand {
    /// Shows or changes the settings of the whole cluster
    #[command(subcommand)]
    Config(SettingsCommand),
    /// Generates or rotates the key that nodes share, or generates a key for backups
    #[command(mut_args(KeygenCommand::for_cluster))]
    Keygen(KeygenCommand),
    /// Checks whether the cluster is fit for production: a score, and a remedy for each problem
    Doctor(DoctorCommand),
    /// Shows the questions that clients asked, and the claims that each was shown
    Audit(AuditCommand),
    /// Measures latency at a steady request rate, or finds the highest sustainable rate
    ///
    /// Requests are scheduled at fixed times, whether or not earlier ones have completed, and
    /// latency is measured from the scheduled time. Claims are signed before the clock starts.
    /// Their subjects begin with bench:// and they stay in the database.
    Bench(BenchCommand),
    /// Estimates the CPU, memory, disk and network that each node needs
    ///
    /// Each figure comes with its formula. The costs were measured on one kind of machine
    /// (docs/reference/sizing.md): `stemedb cluster bench` shows how far yours differs.
    Sizing(SizingCommand),
}

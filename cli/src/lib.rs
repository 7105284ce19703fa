//! The command line of `stemedb`: everything of the program that is not the running node.
//!
//! [`run`] parses, acts and prints; it holds no rule of the database. Commands that talk to a node
//! know it only by its HTTP interface.

mod agent;
mod alias;
pub mod arguments;
mod assert;
mod backup;
pub mod client;
pub mod cluster;
mod contested;
mod decide;
pub mod demo;
mod gold;
mod help;
mod identity;
pub mod import;
mod key;
mod learn;
mod mcp;
mod node;
pub mod output;
mod predicate;
mod quarantine;
pub mod query;
mod record;
mod restore;
mod retract;
mod search;
mod show;
pub mod signing;
mod status;

pub use ::node::failure;
use ::node::serve::VerifyReport;
use ::node::settings::Settings;
use arguments::former::FormerCommand;
use arguments::{
    AddRecordCommand, AgentRoleCommand, CliArguments, CliCommand, ClusterCommand, IdentityCommand,
    KeyOrLoginCommand, NodeTaskCommand, RecordCommand, ShowCommand,
};
use client::NodeClient;
use client::access_key::AccessKey;
use failure::CommandFailure;
use host::stop;
use import::ImportAction;
use key::login::LoginPlace;
use output::console::CommandConsole;
pub use restore::{NodeRestorer, RestoreCommand};
use std::ffi::OsString;
use std::io::{self, Write as _};
use std::process::ExitCode;

/// What commands do that need the node itself. Both get settings that were checked.
#[derive(Clone, Copy, Debug)]
pub struct NodeFunctions {
    /// Runs a node and returns when it has stopped.
    pub serve: fn(Settings) -> Result<(), CommandFailure>,
    /// Makes the first node of a cluster, and returns its name.
    pub init: fn(Settings) -> Result<String, CommandFailure>,
    /// Takes back a founding in which nothing was kept, and returns the name of the node.
    pub undo_init: fn(Settings) -> Result<String, CommandFailure>,
    /// Reads and checks everything in a data folder.
    pub verify: fn(Settings) -> Result<VerifyReport, CommandFailure>,
    /// Reads and checks the backups at an address, with the keys in a file.
    pub verify_backup: fn(&str, Option<&std::path::Path>) -> Result<VerifyReport, CommandFailure>,
    /// Makes a node from backups.
    pub restore: NodeRestorer,
}

/// Runs the program with these arguments, the first of them its own name, and says how it ended.
pub fn run(arguments: impl IntoIterator<Item = OsString>, node: NodeFunctions) -> ExitCode {
    // Without this thread there is one way less to end it, and that is all.
    stop::end_by_signals().ok();
    let arguments = match help::parse(arguments) {
        Ok(arguments) => arguments,
        Err(message) => {
            // Where not even this can be printed, the exit code still tells.
            drop(message.print());
            return ExitCode::from(u8::try_from(message.exit_code()).unwrap_or(2));
        }
    };
    // Not locked: `mcp` writes to it from another thread.
    let mut out = io::BufWriter::new(io::stdout());
    let result = act(arguments, node, &mut CommandConsole::of_process(&mut out));
    match result.and_then(|()| Ok(out.flush()?)) {
        Ok(()) => ExitCode::SUCCESS,
        Err(failure) => {
            if failure.is_worth_telling() {
                output::console::tell(CommandFailure::of("stemedb", &failure));
            }
            failure.exit_code()
        }
    }
}

fn act(
    arguments: CliArguments,
    node: NodeFunctions,
    console: &mut CommandConsole<'_>,
) -> Result<(), CommandFailure> {
    use AddRecordCommand::{Alias, Epoch, Source, Vote};
    use AgentRoleCommand::{Admission, Curator, Tier};
    use CliCommand::{
        Agent, Assert, Backup, Cluster, Contested, Decide, Demo, Former, Gold, Identity, Import,
        Key, Learn, Mcp, Node, Predicate, Quarantine, Query, Record, Restore, Retract, Search,
        Serve, Show, Status,
    };
    use ClusterCommand::{Audit, Bench, Doctor, Keygen, Sizing};
    use FormerCommand as Old;
    use KeyOrLoginCommand::{Login, Logout};
    use NodeTaskCommand::{Init, Membership, Repair};
    use RecordCommand::{Add, Erase, Export, Verify};
    use ShowCommand::{Completions, Constraints, Feed, Manual, Names, Report, Table, Trace};

    let CliArguments {
        at,
        json,
        key_dir,
        command,
    } = arguments;
    console.is_json = json;
    let keys = key_dir.unwrap_or_else(|| {
        signing::key_folder::KeyFolder::default_path(|name| std::env::var(name).ok())
    });
    let reach = |url: &str| {
        let key = AccessKey::find(at.access_key_file.as_deref(), url, &keys)?;
        Ok::<_, CommandFailure>(NodeClient::trusting(url, at.ca.as_deref())?.with_key(key))
    };
    let client = || reach(&at.url);
    let admin = || reach(&at.admin_url);
    match command {
        Query(it) => it.run(&client()?, &keys, console),
        Former(Old::Skeptic(it)) => it.run(&client()?, &keys, console),
        Former(Old::Layered(it)) => it.run(&client()?, &keys, console),
        Search(it) => it.run(&client()?, &keys, console),
        Contested(it) => it.run(&client()?, &keys, console),
        Show(Names(it)) | Former(Old::List(it)) => it.run(&client()?, &keys, console),
        Show(Table(it)) => it.run(&client()?, console),
        Show(Report(it)) | Former(Old::Report(it)) => it.run(&client()?, &keys, console),
        Show(Constraints(it)) | Former(Old::Constraints(it)) => it.run(&client()?, &keys, console),
        Show(Trace(it)) | Former(Old::Trace(it)) => it.run(&client()?, console),
        Show(Feed(it)) | Former(Old::Feed(it)) => it.run(&client()?, &admin()?, &keys, console),
        Show(Completions { shell }) | Former(Old::Completions { shell }) => {
            show::completions::completions(shell, console)
        }
        Show(Manual { folder }) => show::manual::manual(&folder, console),
        Mcp(it) => it.run(at.clone(), &keys),

        Assert(it) => it.run(&client()?, &keys, console),
        Retract(it) => it.run(&client()?, &keys, console),
        Import(ImportAction::File(it)) => it.run(&client()?, &keys, console)?.verdict(),
        Import(ImportAction::Past(it)) | Former(Old::Imports(it)) => {
            it.run(&client()?, &keys, console)
        }
        Record(Add(Vote(it))) | Former(Old::Vote(it)) => it.run(&client()?, &keys, console),
        Record(Add(Source(it))) | Former(Old::Source(it)) => it.run(&client()?, &keys, console),
        Record(Add(Epoch(it))) | Former(Old::Epoch(it)) => it.run(&client()?, &keys, console),
        Record(Add(Alias(it))) => it.run(&client()?, &keys, console),
        Record(Export(it)) | Former(Old::Export(it)) => it.run(&client()?, console),
        Record(Verify(it)) | Former(Old::Verify(it)) => {
            it.run(node.verify, node.verify_backup, console)
        }
        Record(Erase(it)) | Former(Old::Erase(it)) => it.run(&admin()?, console),

        Decide(it) => it.run(&client()?, &keys, console),
        Learn(it) => it.run(&admin()?, console),
        Predicate(it) => it.run(&client()?, &keys, console),
        CliCommand::Alias(it) => it.run(&client()?, &keys, console),
        Gold(it) => it.run(&client()?, &keys, console),
        Quarantine(it) => it.run((&client()?, &admin()?), &keys, console),

        Key(KeyOrLoginCommand::Manage(it)) => it.run(&admin()?, console),
        Key(Login(it)) | Former(Old::Login(it)) => {
            let (client, admin) = (client()?, admin()?);
            it.run(
                LoginPlace::new(&client, &admin, &keys),
                at.ca.as_deref(),
                console,
            )
        }
        Key(Logout) | Former(Old::Logout) => {
            LoginPlace::new(&client()?, &admin()?, &keys).log_out(console)
        }
        Identity(IdentityCommand::Add(it)) | Former(Old::Keygen(it)) => it.run(&keys, console),
        Identity(IdentityCommand::Manage(it)) | Former(Old::Keys(it)) => {
            it.run(client, &keys, console)
        }
        Agent(Admission(it)) => it.run(&admin()?, &keys, console),
        Agent(Curator(it)) | Former(Old::Curator(it)) => it.run(&admin()?, &keys, console),
        Agent(Tier(it)) | Former(Old::Tier(it)) => it.run(&admin()?, &keys, console),

        Demo(it) => it.run(console),
        Serve(flags) => (node.serve)(node::config::load(&flags)?.settings),
        Status(it) => it.run(&client()?, &admin()?, console),
        Node(Init(it)) | Former(Old::Init(it)) => it.run(node.init, node.undo_init, console),
        Node(NodeTaskCommand::Config(it)) | Former(Old::Config(it)) => it.run(console),
        Node(Membership(it)) => it.run(&admin()?, console),
        Node(Repair(it)) | Former(Old::Repair(it)) => it.run(&admin()?, console),
        Cluster(ClusterCommand::Config(it)) | Former(Old::Settings(it)) => {
            it.run(&admin()?, console)
        }
        Cluster(Keygen(it)) => it.of_cluster().run(&keys, console),
        Cluster(Doctor(it)) | Former(Old::Doctor(it)) => it.run(&admin()?, console),
        Cluster(Audit(it)) | Former(Old::Audit(it)) => it.run(&client()?, &admin()?, console),
        Cluster(Bench(it)) | Former(Old::Bench(it)) => it.run(&client()?, console),
        Cluster(Sizing(it)) | Former(Old::Sizing(it)) => it.run(console),
        Backup(it) => it.run(&admin()?, console),
        Restore(it) => it.run(node.restore, console),
    }
}

#[cfg(test)]
mod tests;

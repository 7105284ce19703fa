//! The command line of `stemedb`, and the commands that have no crate of their own.
//!
//! [`run`] parses the arguments, runs the command and prints the result. This crate contains no
//! database logic, and commands talk to a node only through its HTTP API.

mod acts;
mod addresses;
mod agent;
mod alias;
pub mod arguments;
mod assert;
mod backup;
pub mod cluster;
pub mod demo;
mod gold;
mod help;
mod identity;
pub mod import;
mod key;
mod learn;
mod local;
mod merge;
mod node;
mod predicate;
mod quarantine;
mod record;
mod restore;
mod review;
mod rule;
mod search;
mod sending;
mod show;
mod status;
mod withdrawal;
mod withdrawn_links;
mod written_cell;

use ::node::failure::NodeFailure;
use ::node::serve::{self, VerifyReport};
use ::node::settings::Settings;
use arguments::former::FormerCommand;
use arguments::{
    AddRecordCommand, AgentRoleCommand, CliArguments, CliCommand, ClusterCommand, IdentityCommand,
    KeyOrLoginCommand, NodeTaskCommand, RecordCommand, ShowCommand,
};
use identity::links::LinkCommand;
use import::ImportAction;
use key::login::LoginPlace;
pub use key::lookup::machine_key;
use local::needs::{admin_purpose, is_permanent, needs_records, prints_secret};
use local::takeover::exclusively;
use local::target::NodeTarget;
pub use restore::{NodeRestorer, RestoreCommand};
use std::ffi::OsString;
use std::io::{self, Write as _};
use std::process::ExitCode;
use terminal::console::CommandConsole;
use terminal::failure::CommandFailure;

/// Entry points into the node's code, for commands that cannot use HTTP. They receive validated
/// settings.
#[derive(Clone, Copy, Debug)]
pub struct NodeFunctions {
    /// Runs a node and returns when it has stopped.
    pub serve: fn(Settings) -> Result<(), CommandFailure>,
    /// Initialises the first node of a cluster, and returns its id.
    pub init: fn(Settings) -> Result<String, CommandFailure>,
    /// Undoes the initialisation of a cluster that has stored nothing, and returns the node's id.
    pub undo_init: fn(Settings) -> Result<String, CommandFailure>,
    /// Reads and checks everything in a data folder.
    pub verify: fn(Settings) -> Result<VerifyReport, CommandFailure>,
    /// Reads and checks the backups at an address, with the keys in a file.
    pub verify_backup: fn(&str, Option<&std::path::Path>) -> Result<VerifyReport, CommandFailure>,
    /// Restores a node from backups.
    pub restore: NodeRestorer,
}

impl NodeFunctions {
    /// The real implementations, which run the daemon's code on this machine.
    pub const REAL: Self = Self {
        serve: |settings| exclusively(settings, serve::serve),
        init: |settings| serve::init(settings).map_err(node_failure),
        undo_init: |settings| serve::undo_init(settings).map_err(node_failure),
        verify: |settings| exclusively(settings, serve::verify),
        verify_backup: |address, keys| {
            let location = serve::BackupLocation::open(address, keys);
            location.and_then(|it| it.verify()).map_err(node_failure)
        },
        restore: |settings, order, tell| {
            serve::restore(settings, order, tell).map_err(node_failure)
        },
    };
}

/// Converts a node's error into the matching command error.
fn node_failure(failure: NodeFailure) -> CommandFailure {
    match failure {
        NodeFailure::Failed(message) => CommandFailure::Failed(message),
        NodeFailure::Usage(message) => CommandFailure::Usage(message),
        NodeFailure::Refused(message) => CommandFailure::Refused(message),
        NodeFailure::Restart(message) => CommandFailure::Restart(message),
    }
}

/// Runs the program and returns its exit code. The first argument is the program's name.
pub fn run(arguments: impl IntoIterator<Item = OsString>, node: NodeFunctions) -> ExitCode {
    // A failure to start the signal thread is not fatal: the program just has one less way to be
    // stopped.
    host::stop::end_by_signals().ok();
    let arguments = match help::parse(arguments) {
        Ok(arguments) => arguments,
        Err(message) => {
            // If the message cannot be printed, the exit code still reports the outcome.
            drop(message.print());
            return ExitCode::from(u8::try_from(message.exit_code()).unwrap_or(2));
        }
    };
    // A node's own zone plays no part, and its standard error is a structured log.
    if !matches!(arguments.command, CliCommand::Serve(_))
        && let Some(name) = stemedb_client::unknown_zone()
    {
        terminal::console::warn(&format!(
            "TZ={name:?} names no time zone, so days are read in UTC; use a name such as \
             Europe/Berlin"
        ));
    }
    if arguments.open_prefix.as_deref() == Some("") {
        terminal::console::warn("the prefix is empty, so it narrows nothing");
    } else if let Some(prefix) = &arguments.open_prefix {
        terminal::console::warn(&format!(
            "the prefix {prefix:?} also selects subjects with longer numbers; end it with a slash \
             for only the subjects below it"
        ));
    }
    // Standard output is not locked, because `mcp` writes to it from another thread.
    let mut out = io::BufWriter::new(io::stdout());
    let result = act(arguments, node, &mut CommandConsole::of_process(&mut out));
    match result.and_then(|()| Ok(out.flush()?)) {
        Ok(()) => ExitCode::SUCCESS,
        Err(failure) => {
            if failure.is_worth_telling() {
                terminal::console::tell(CommandFailure::of("stemedb", &failure));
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
        Key, Learn, Mcp, Merge, Node, Predicate, Query, Record, Restore, Retract, Review, Search,
        Serve, Show, Status,
    };
    use ClusterCommand::{Audit, Bench, Doctor, Keygen, Sizing};
    use FormerCommand as Old;
    use KeyOrLoginCommand::{Login, Logout};
    use NodeTaskCommand::{Compact, Init, Membership, Open, Repair};
    use RecordCommand::{Add, Embed, Erase, Export, Quarantine, Value, Verify};
    use ShowCommand::{
        Changes, Completions, Constraints, Feed, Manual, Names, Report, Table, Trace,
    };

    let CliArguments {
        at,
        json,
        key_dir,
        mut command,
        open_prefix: _,
    } = arguments;
    console.is_json = json;
    let target = NodeTarget::new(&at, key_dir.as_deref());
    let keys = target.keys.clone();
    let client = || target.client();
    let reader = || target.reader();
    let purpose = admin_purpose(&command);
    let admin = || target.admin(purpose);
    prepare(&mut command, &target, console)?;
    match command {
        Query(it) => it.run(&reader()?, &keys, console),
        Former(Old::Skeptic(it)) => it.run(&reader()?, "/v1/skeptic", &keys, console),
        Former(Old::Layered(it)) => it.run(&reader()?, "/v1/layered", &keys, console),
        Search(it) => it.run(&reader()?, &keys, console),
        Contested(it) => it.run(&reader()?, &keys, console),
        Show(Names(it)) | Former(Old::List(it)) => it.run(&reader()?, &keys, console),
        Show(Table(it)) => it.run(&reader()?, console),
        Show(Changes(it)) => it.run(&reader()?, console),
        Show(Report(it)) | Former(Old::Report(it)) => it.run(&reader()?, &keys, console),
        Show(Constraints(it)) | Former(Old::Constraints(it)) => it.run(&reader()?, &keys, console),
        Show(Trace(it)) | Former(Old::Trace(it)) => it.run(&reader()?, console),
        Show(Feed(it)) | Former(Old::Feed(it)) => it.run(&reader()?, &keys, console),
        Show(Completions { shell }) | Former(Old::Completions { shell }) => {
            show::completions::completions(shell, console)
        }
        Show(Manual { folder }) => show::manual::manual(&folder, console),
        Mcp(it) => it.run(at, &target.writable_keys()?, move || {
            target.lenient_client()
        }),

        Merge(it) => it.run(&target, console),
        Assert(it) => it.run(&client()?, &keys, console),
        Retract(it) => it.run(&client()?, &keys, console),
        Import(ImportAction::File(it)) => {
            let client = client()?;
            let admin = || match it.apply_rulings {
                true => admin(),
                false => target.admin_if_given(purpose),
            };
            import::run(&it, &client, Some(&admin), &keys, console)?.verdict()
        }
        Import(ImportAction::Past(it)) | Former(Old::Imports(it)) => {
            it.run(&client()?, &keys, console)
        }
        Record(Add(Vote(it))) | Former(Old::Vote(it)) => it.run(&client()?, &keys, console),
        Record(Add(Source(it))) | Former(Old::Source(it)) => it.run(&client()?, &keys, console),
        Record(Add(Epoch(it))) | Former(Old::Epoch(it)) => it.run(&client()?, &keys, console),
        Record(Add(Alias(it))) => it.run(&client()?, &keys, console),
        Record(Value(it)) => it.run(&client()?, &keys, console),
        Record(Embed(it)) => it.run(&client()?, &target.writable_keys()?, console),
        Record(Export(it)) => it.run(&reader()?, console),
        Former(Old::Export(it)) => it.without_notices().run(&reader()?, console),
        Record(Verify(it)) | Former(Old::Verify(it)) => {
            it.run(node.verify, node.verify_backup, console)
        }
        Record(Erase(it)) | Former(Old::Erase(it)) => it.run(&admin()?, &target, console),

        Review(it) => it.run(&client()?, &keys, console),
        Decide(it) => it.run(&client()?, &keys, console),
        Learn(it) => it.run(&admin()?, console),
        Predicate(it) if it.only_reads() => it.run(&reader()?, &keys, console),
        Predicate(it) => it.run(&client()?, &keys, console),
        CliCommand::Alias(it) if it.only_reads() => it.run(&reader()?, &keys, console),
        CliCommand::Alias(it) => it.run(&client()?, &keys, console),
        Gold(it @ gold::GoldCommand::List) => it.run(&reader()?, &keys, console),
        Gold(it) => it.run(&client()?, &keys, console),
        Record(Quarantine(it)) | Former(Old::Quarantine(it)) if it.only_reads() => {
            it.run(&reader()?, &keys, console)
        }
        Record(Quarantine(it)) | Former(Old::Quarantine(it)) => it.run(&client()?, &keys, console),

        Key(KeyOrLoginCommand::Manage(key::KeyCommand::Show(it))) => it.run(console),
        Key(KeyOrLoginCommand::Manage(it)) => it.run(&admin()?, console),
        Key(Login(it)) | Former(Old::Login(it)) => {
            let (client, admin) = (client()?, target.admin_of_login()?);
            it.run(
                LoginPlace::new(&client, admin.as_ref(), &keys),
                at.ca.as_deref(),
                console,
            )
        }
        Key(Logout) | Former(Old::Logout) => {
            LoginPlace::new(&client()?, target.admin_of_login()?.as_ref(), &keys).log_out(console)
        }
        Identity(IdentityCommand::Add(it)) | Former(Old::Keygen(it)) => {
            it.run(&target.writable_keys()?, console)
        }
        Identity(IdentityCommand::Manage(it)) | Former(Old::Keys(it)) => {
            it.run(client, &target.writable_keys()?, console)
        }
        Identity(IdentityCommand::Link(it @ LinkCommand::Whois { .. })) => {
            it.run(&reader()?, &keys, console)
        }
        Identity(IdentityCommand::Link(it)) => {
            target.must_exist()?;
            it.run(&client()?, &keys, console)
        }
        Agent(Admission(it)) => it.run(&admin()?, &keys, console),
        Agent(Curator(it)) | Former(Old::Curator(it)) => {
            it.run(&admin()?, &|| target.reader_beside_admin(), &keys, console)
        }
        Agent(Tier(it)) | Former(Old::Tier(it)) => it.run(&admin()?, &keys, console),

        Demo(it) => it.run(console),
        Serve(flags) => (node.serve)(node::config::load_quietly(&flags)?.settings),
        Status(it) => it.run(&target, purpose, console),
        Node(Init(it)) | Former(Old::Init(it)) => it.run(node.init, node.undo_init, console),
        Node(NodeTaskCommand::Config(it)) | Former(Old::Config(it)) => it.run(console),
        Node(Open(it)) => it.run(&at, key_dir, console),
        Node(Membership(it)) => it.run(&admin()?, console),
        Node(Compact(it)) => it.run(&admin()?, console),
        Node(Repair(it)) | Former(Old::Repair(it)) => it.run(&admin()?, console),
        Cluster(ClusterCommand::Config(it)) | Former(Old::Settings(it)) => {
            it.run(&admin()?, console)
        }
        Cluster(Keygen(it)) => it.of_cluster().run(&keys, console),
        Cluster(Doctor(it)) | Former(Old::Doctor(it)) => it.run(&admin()?, console),
        Cluster(Audit(it)) | Former(Old::Audit(it)) => {
            let admin = target.admin_listener(purpose)?.client();
            it.run(&reader()?, admin.ok().as_ref(), console)
        }
        Cluster(Bench(it)) | Former(Old::Bench(it)) => it.run(&target.lenient_client()?, console),
        Cluster(Sizing(it)) | Former(Old::Sizing(it)) => it.run(console),
        Backup(it) => match it.stored {
            Some(stored) => stored.run(console),
            None => backup::make(&admin()?, console),
        },
        Restore(it) => it.run(node.restore, console),
    }
}

/// Points a command at its database, and names that before a change that cannot be undone.
fn prepare(
    command: &mut CliCommand,
    target: &NodeTarget,
    console: &mut CommandConsole<'_>,
) -> Result<(), CommandFailure> {
    if let CliCommand::Restore(restore) = command {
        target.name_data_folder(&mut restore.flags);
    }
    if let CliCommand::Record(RecordCommand::Verify(verify))
    | CliCommand::Former(FormerCommand::Verify(verify)) = command
        && verify.backup.is_none()
        && verify.bundle.is_none()
    {
        target.name_data_folder(&mut verify.flags);
    }
    if needs_records(command) {
        target.must_exist()?;
    }
    if !is_permanent(command) {
        return Ok(());
    }
    let database = target.database(admin_purpose(command))?;
    if console.is_json {
        console.database = Some(serde_json::json!(database));
    } else if prints_secret(command) {
        terminal::console::tell(database);
    } else {
        console.line(database)?;
        console.out.flush()?;
    }
    Ok(())
}

#[cfg(test)]
mod tests;

#[cfg(test)]
#[path = "../../../api/types/samples.rs"]
mod samples;

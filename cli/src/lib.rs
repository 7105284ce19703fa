//! The command line of `stemedb`: everything of the program that is not the running node.
//!
//! [`run`] parses, acts and prints; it holds no rule of the database. Commands that talk to a node
//! know it only by its HTTP interface.

pub mod access;
pub mod arguments;
pub mod client;
pub mod cluster;
pub mod console;
pub mod demo;
pub mod import;
pub mod keys;
mod known_claims;
mod login;
mod mcp;
pub mod text;

mod audit;
mod backup;
mod bench;
mod decide;
mod erase;
mod escaping;
mod export;
mod feed;
mod feed_stream;
mod gold;
mod key_file;
mod key_terms;
mod learn;
mod operate;
mod output_file;
mod own_claims;
mod own_keys;
mod predicate;
mod quarantine;
pub mod read;
mod receipt;
pub mod record_name;
pub mod schemes;
mod settings;
mod signing;
mod sizing;
mod statements;
mod tls;
mod trace;
mod whole_answer;
mod write;

use access::AccessKey;
use arguments::{CliArguments, CliCommand};
pub use backup::{NodeRestorer, RestoreCommand};
use clap::Parser as _;
use client::NodeClient;
use console::CommandConsole;
use failure::CommandFailure;
use login::LoginPlace;
use node::serve::VerifyReport;
use node::settings::Settings;
pub use node::{failure, stop};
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
    let arguments = match CliArguments::try_parse_from(arguments) {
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
                console::tell(CommandFailure::of("stemedb", &failure));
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
    let CliArguments {
        at,
        json,
        key_dir,
        command,
    } = arguments;
    let keys =
        key_dir.unwrap_or_else(|| keys::KeyFolder::default_path(|name| std::env::var(name).ok()));
    let reach = |url: &str| {
        let file = at.access_key_file.as_deref();
        let key = match at.acts_for_others {
            true => AccessKey::named(file)?,
            false => AccessKey::find(file, url, &keys)?,
        };
        Ok::<_, CommandFailure>(NodeClient::trusting(url, at.ca.as_deref())?.with_key(key))
    };
    let client = || reach(&at.url);
    let admin = || reach(&at.admin_url);
    match command {
        CliCommand::Serve(flags) => (node.serve)(settings::load(&flags)?.settings),
        CliCommand::Init(init) => init.run(node.init, node.undo_init, json, console),
        CliCommand::Config(config) => config.run(json, console),
        CliCommand::Keygen(keygen) => keygen.run(&keys, json, console),
        CliCommand::Keys(command) => command.run(client, &keys, json, console),
        CliCommand::Assert(assert) => assert.run(&client()?, &keys, json, console),
        CliCommand::Vote(vote) => vote.run(&client()?, &keys, json, console),
        CliCommand::Retract(retract) => retract.run(&client()?, &keys, json, console),
        CliCommand::Source(source) => source.run(&client()?, &keys, json, console),
        CliCommand::Epoch(epoch) => epoch.run(&client()?, &keys, json, console),
        CliCommand::Alias(alias) => alias.run(&client()?, &keys, json, console),
        CliCommand::Decide(decide) => decide.run(&client()?, &keys, json, console),
        CliCommand::Gold(gold) => gold.run(&client()?, &keys, json, console),
        CliCommand::Learn(learn) => learn.run(&admin()?, json, console),
        CliCommand::Predicate(predicate) => predicate.run(&client()?, &keys, json, console),
        CliCommand::Quarantine(quarantine) => {
            quarantine.run((&client()?, &admin()?), &keys, json, console)
        }
        CliCommand::Trace(trace) => trace.run(&client()?, json, console),
        CliCommand::Query(query) => query.run(&client()?, &keys, json, console),
        CliCommand::Search(search) => search.run(&client()?, &keys, json, console),
        CliCommand::List(list) => list.run(&client()?, &keys, json, console),
        CliCommand::Skeptic(skeptic) => skeptic.run(&client()?, &keys, json, console),
        CliCommand::Contested(contested) => contested.run(&client()?, &keys, json, console),
        CliCommand::Report(report) => report.run(&client()?, &keys, console),
        CliCommand::Layered(layered) => layered.run(&client()?, &keys, json, console),
        CliCommand::Constraints(constraints) => constraints.run(&client()?, &keys, json, console),
        CliCommand::Import(import) => match import.run(&client()?, &keys, json, console)?.refused {
            0 => Ok(()),
            1 => Err(CommandFailure::Refused("1 line was refused".to_owned())),
            refused => Err(CommandFailure::Refused(format!(
                "{} lines were refused",
                text::grouped(refused)
            ))),
        },
        CliCommand::Imports(imports) => imports.run(&client()?, &keys, json, console),
        CliCommand::Export(export) => export.run(&client()?, console),
        CliCommand::Mcp(mcp) => mcp.run(at.clone(), &keys, node),
        CliCommand::Audit(audit) => audit.run(&client()?, &admin()?, json, console),
        CliCommand::Feed(feed) => feed.run(&client()?, &admin()?, &keys, json, console),
        CliCommand::Demo(demo) => demo.run(json, console),
        CliCommand::Status(status) => status.run(&client()?, &admin()?, json, console),
        CliCommand::Doctor(doctor) => doctor.run(&admin()?, json, console),
        CliCommand::Node(node) => node.run(&admin()?, json, console),
        CliCommand::Repair(repair) => repair.run(&admin()?, json, console),
        CliCommand::Settings(settings) => settings.run(&admin()?, json, console),
        CliCommand::Key(key) => key.run(&admin()?, json, console),
        CliCommand::Login(login) => {
            let client = &client()?;
            let admin = &admin()?;
            let keys = keys.as_path();
            let place = LoginPlace {
                client,
                admin,
                keys,
            };
            login.run(place, at.ca.as_deref(), json, console)
        }
        CliCommand::Logout => {
            let client = &client()?;
            let admin = &admin()?;
            let keys = keys.as_path();
            LoginPlace {
                client,
                admin,
                keys,
            }
            .log_out(console)
        }
        CliCommand::Curator(curator) => curator.run(&admin()?, &keys, json, console),
        CliCommand::Agent(agent) => agent.run(&admin()?, &keys, json, console),
        CliCommand::Tier(tier) => tier.run(&admin()?, &keys, json, console),
        CliCommand::Bench(bench) => bench.run(&client()?, json, console),
        CliCommand::Sizing(sizing) => sizing.run(json, console),
        CliCommand::Verify(verify) => verify.run(node.verify, node.verify_backup, json, console),
        CliCommand::Backup(backup) => backup.run(&admin()?, json, console),
        CliCommand::Restore(restore) => restore.run(node.restore, json, console),
        CliCommand::Erase(erase) => erase.run(&admin()?, json, console),
        CliCommand::Completions { shell } => operate::completions(shell, console),
    }
}

#[cfg(test)]
mod tests;

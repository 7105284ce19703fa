//! `stemedb node open`: keeps a folder's node running for a browser or another program.
//!
//! The command exits when the node does, so the printed address is valid while the command runs.

use super::dashboard::OpenedFolder;
use super::folder::LocalFolder;
use super::lease::{FolderAccess, NodeLease};
use super::{background, curators};
use model::AgentId;
use serde_json::json;
use std::io;
use std::path::PathBuf;
use terminal::connection::NodeArguments;
use terminal::console::CommandConsole;
use terminal::failure::CommandFailure;

/// Arguments of `node open`.
#[derive(Clone, Debug, clap::Args)]
pub struct OpenCommand {
    /// The folder, which is created if it is missing
    #[arg(value_parser = clap::builder::NonEmptyStringValueParser::new())]
    pub folder: String,
    /// Also makes the agent with this id a curator, unless it was one before
    #[arg(long, value_name = "AGENT", value_parser = agent_id)]
    pub curator: Option<AgentId>,
    /// Opens the table under this prefix in a browser, with you as curator
    #[arg(long, value_name = "PREFIX", num_args = 0..=1, default_missing_value = "")]
    pub dashboard: Option<String>,
    /// Runs the node itself; only for the process that holds the node lock
    #[arg(long, hide = true)]
    pub background: bool,
}

impl OpenCommand {
    /// Prints the node's addresses and access key, and keeps the node running.
    pub(crate) fn run(
        &self,
        at: &NodeArguments,
        key_dir: Option<PathBuf>,
        console: &mut CommandConsole<'_>,
    ) -> Result<(), CommandFailure> {
        let folder = LocalFolder::at(&self.folder);
        if self.background {
            return background::run(folder);
        }
        let keys = key_dir.unwrap_or_else(|| folder.signing_keys());
        if self.dashboard.is_some() {
            folder.must_exist()?;
        }
        let access = match self.curator.is_some() || self.dashboard.is_some() {
            true => FolderAccess::Write,
            false => FolderAccess::Read,
        };
        let lease = NodeLease::take(&folder, access, at, &keys)?;
        let urls = &lease.node.urls;
        if let Some(agent) = self.curator {
            curators::appoint(&folder, &lease.admin(at)?, agent)?;
        }
        let header = lease.key.header();
        let key = header.trim_start_matches("Bearer ");
        let owned = OpenedFolder {
            folder: &folder,
            url: &urls.url,
            access_key: key,
        };
        let link = (self.dashboard.as_ref()).map(|prefix| owned.link(prefix, &lease.admin(at)?));
        let link = link.transpose()?;
        if console.is_json {
            let opened = json!({
                "dashboard": link.as_ref().unwrap_or(&urls.url),
                "url": urls.url,
                "admin_url": urls.admin_url,
                "access_key": key,
                "folder": folder.to_string(),
                "key_dir": keys.to_string_lossy(),
                "pid": urls.pid,
            });
            writeln!(console.out, "{opened}")?;
            console.out.flush()?;
            exit_at_end_of_input()?;
        } else if let Some(link) = link {
            console.line(format_args!("{folder} is open until Ctrl-C"))?;
            console.line(format_args!(
                "This link has all rights, so keep it to yourself:\n{link}"
            ))?;
            console.out.flush()?;
            if console.for_person {
                owned.browse(&link)?;
            }
        } else {
            console.line(format_args!("{folder} is open until Ctrl-C"))?;
            console.line(format_args!("  dashboard   {}", urls.url))?;
            console.line(format_args!("  admin       {}", urls.admin_url))?;
            console.line(format_args!("  access key  {key}"))?;
            console.out.flush()?;
        }
        lease.node.wait().map_err(|error| folder.unusable(&error))?;
        Err(CommandFailure::Failed(format!(
            "the node on {folder} has ended: open the folder again"
        )))
    }
}

/// Exits the process when standard input closes, which happens even if the parent program crashes.
fn exit_at_end_of_input() -> Result<(), CommandFailure> {
    let thread = std::thread::Builder::new().name("input".to_owned());
    let started = thread.spawn(|| {
        io::copy(&mut io::stdin(), &mut io::sink()).ok();
        std::process::exit(0);
    });
    (started.map(drop)).map_err(|error| CommandFailure::of("cannot start a thread", &error))
}

fn agent_id(text: &str) -> Result<AgentId, &'static str> {
    AgentId::from_hex(text).ok_or("expected 64 lower-case hex digits")
}

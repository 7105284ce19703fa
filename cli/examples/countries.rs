//! An end-to-end example: starts a node, imports country data from four packages, and runs two
//! queries.
//!
//! Run with `cargo run --release --example countries`. The node listens on free loopback ports and
//! is stopped at the end. Its data and the sources' keys stay in `data/countries`, so a second run
//! creates no new records.

use answers::{PageOptions, QueryCommand, ReadTerms, RouteQuery};
use importer::ImportCommand;
use node::serve::Daemon;
use node::settings::Settings;
use std::io::{self, Write as _};
use std::net::{Ipv4Addr, SocketAddr};
use std::path::{Path, PathBuf};
use std::process::ExitCode;
use stemedb_client::NodeClient;
use terminal::console::{CommandConsole, TextTone};
use terminal::failure::CommandFailure;

const CLAIMS: &str = concat!(
    env!("CARGO_MANIFEST_DIR"),
    "/../examples/countries/countries.ndjson.gz"
);
const SOURCES: &str = concat!(
    env!("CARGO_MANIFEST_DIR"),
    "/../examples/countries/sources.toml"
);

fn main() -> ExitCode {
    let mut out = io::stdout().lock();
    match tour(&mut CommandConsole::of_process(&mut out)).and_then(|()| Ok(out.flush()?)) {
        Ok(()) => ExitCode::SUCCESS,
        Err(failure) => {
            eprintln!("{failure}");
            failure.exit_code()
        }
    }
}

fn tour(console: &mut CommandConsole<'_>) -> Result<(), CommandFailure> {
    let free_port = SocketAddr::from((Ipv4Addr::LOCALHOST, 0));
    let data_dir = PathBuf::from("data/countries");
    let keys = data_dir.join("keys");
    let settings = Settings {
        data_dir,
        bind_addr: free_port,
        admin_addr: free_port,
        ..Settings::default()
    };
    let node = Daemon::start(&settings)
        .map_err(|error| CommandFailure::of("the node did not start", &error))?;
    let result = ask(&format!("http://{}", node.client_addr()), &keys, console);
    match node.stop() {
        None => result,
        Some(why) => Err(CommandFailure::Failed(format!(
            "the node had to stop: {why}"
        ))),
    }
}

fn ask(url: &str, keys: &Path, console: &mut CommandConsole<'_>) -> Result<(), CommandFailure> {
    let client = NodeClient::new(url)?;
    say(
        console,
        &format!("A node is running at {url}. Four packages make claims about 252 countries:"),
    )?;
    let import = ImportCommand {
        file: CLAIMS.into(),
        sources: Some(SOURCES.into()),
        ..ImportCommand::default()
    };
    commands::import::run(&import, &client, None, keys, console)?;

    say(
        console,
        "\nWhat is the capital of Bolivia, by the evidence, and why?\n",
    )?;
    let query = QueryCommand {
        terms: ReadTerms::on("geo://country/BO", "capital"),
        lens: None,
        pages: PageOptions::default(),
    };
    query.run(&client, keys, console)?;

    say(console, "\nHow contested is the population of France?\n")?;
    let skeptic = RouteQuery {
        terms: ReadTerms::on("geo://country/FR", "population"),
        pages: PageOptions::default(),
    };
    skeptic.run(&client, "/v1/skeptic", keys, console)
}

fn say(console: &mut CommandConsole<'_>, text: &str) -> Result<(), CommandFailure> {
    let text = console.paint(TextTone::Strong, text);
    Ok(console.line(text)?)
}

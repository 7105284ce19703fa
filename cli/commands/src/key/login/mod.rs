//! `stemedb key login` and `stemedb key logout`: exchanges an issuer's token for an access key that
//! lasts some hours.
//!
//! The access key is stored in the key folder, and is sent only to the hosts that the user logged
//! in to.

mod browser;
mod connection;
mod device;
mod issuer;

use crate::key::lookup::is_here;
use api_types::access::{IssuedKey, LoginTokens};
use host::clock::{NodeClock as _, SystemClock};
use host::text_input;
use issuer::IssuerSession;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use signing::key_folder::write_synced;
use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use stemedb_client::typed::{get, post, understood};
use stemedb_client::{AccessKey, NodeClient};
use terminal::console::CommandConsole;
use terminal::failure::CommandFailure;

/// The subfolder of the key folder in which logins are stored.
const FOLDER: &str = "logins";

/// Logs in and stores a temporary access key.
#[derive(Clone, Debug, clap::Args)]
pub struct LoginCommand {
    /// Prints the URL instead of opening a browser
    #[arg(long)]
    pub no_browser: bool,
    /// Shows a code to enter in a browser on any other device: for a login over SSH
    #[arg(long, conflicts_with = "token")]
    pub device: bool,
    /// Logs in with the token in this file (`-` for standard input), for jobs whose platform issues
    /// one
    #[arg(long, value_name = "FILE", conflicts_with = "no_browser")]
    pub token: Option<PathBuf>,
}

/// A stored login: the access key and its expiry.
#[derive(Debug, Deserialize, Serialize)]
struct KeptLogin {
    token: String,
    /// Expiry time in milliseconds since the Unix epoch.
    expires_at: u64,
}

/// The hosts to which a login applies, and the folder in which it is stored.
#[derive(Clone, Copy, Debug)]
pub struct LoginPlace<'a> {
    /// A client of the node's client listener.
    pub client: &'a NodeClient,
    /// A client of the node's admin listener; `None` if `--admin-url` is another cluster's.
    pub admin: Option<&'a NodeClient>,
    /// The key folder, in which the login is stored.
    pub keys: &'a Path,
}

impl LoginCommand {
    /// Logs the user in at the issuer, exchanges the tokens for an access key, and stores that key.
    ///
    /// # Errors
    ///
    /// [`CommandFailure::Refused`] if the cluster has no issuer, or grants the user no rights.
    /// [`CommandFailure::Failed`] if the login times out.
    pub fn run(
        &self,
        place: LoginPlace<'_>,
        authorities: Option<&Path>,
        console: &mut CommandConsole<'_>,
    ) -> Result<(), CommandFailure> {
        let tokens = match &self.token {
            Some(file) => {
                let id_token = host::outside::read_secret(file).map_err(|error| {
                    CommandFailure::of(format!("cannot read {}", file.display()), &error)
                })?;
                LoginTokens {
                    id_token,
                    access_token: None,
                }
            }
            None => {
                let issuer = get(place.client, "/v1/login")?;
                let issuer = IssuerSession::begin(issuer, authorities)?;
                match self.device {
                    true => device::log_in(&issuer, console)?,
                    false => browser::log_in(&issuer, !self.no_browser, console)?,
                }
            }
        };
        let issued: IssuedKey = understood(buy_key(place.client, tokens)?)?;
        let kept = KeptLogin {
            token: issued.token,
            expires_at: issued.expires_at.unwrap_or(u64::MAX),
        };
        let written = json!(kept).to_string();
        for file in place.files() {
            write_synced(&file, &written).map_err(|error| {
                CommandFailure::of(format!("cannot write {}", file.display()), &error)
            })?;
        }
        if console.is_json {
            let name = issued.name;
            let expires_at = kept.expires_at;
            return Ok(console.json(&json!({"name": name, "expires_at": expires_at}))?);
        }
        let hours = kept.expires_at.saturating_sub(console.now.ms()) / 3_600_000;
        let name = issued
            .name
            .trim_start_matches(api_types::access::LOGIN_NAME);
        let name = terminal::text::harmless(name);
        Ok(console.line(format_args!("{name}: logged in for {} h", hours.max(1)))?)
    }
}

impl<'a> LoginPlace<'a> {
    /// Bundles the clients of both listeners with the key folder.
    pub fn new(client: &'a NodeClient, admin: Option<&'a NodeClient>, keys: &'a Path) -> Self {
        Self {
            client,
            admin,
            keys,
        }
    }

    /// The login files for the client host and the admin host. A local admin host is left out if
    /// the client host is remote, since it may belong to another cluster.
    fn files(&self) -> BTreeSet<PathBuf> {
        let client = self.client.address();
        let admin = self.admin.map(NodeClient::address);
        let is_meant = |admin: &&str| is_here(client) || !is_here(admin);
        let urls = [Some(client), admin.filter(is_meant)];
        let files = urls.into_iter().flatten();
        files.filter_map(|url| file(self.keys, url)).collect()
    }

    /// Revokes the login's access key, and deletes its files.
    ///
    /// # Errors
    ///
    /// [`CommandFailure::Refused`] if no login key is stored; [`CommandFailure::Failed`] if the
    /// node does not answer: then the key is kept.
    pub fn log_out(&self, console: &mut CommandConsole<'_>) -> Result<(), CommandFailure> {
        let Some(key) = kept(self.keys, self.client.address()) else {
            return Err(CommandFailure::Refused(
                "you are not logged in here".to_owned(),
            ));
        };
        let client = self.client.clone().with_key(Some(key));
        let reply = client.post("/v1/logout", &[], "application/json", b"{}")?;
        // A 401 means that the key is already invalid, so there is nothing to revoke.
        if !reply.is_success() && reply.status != 401 {
            return Err(reply.refusal().into());
        }
        for file in self.files() {
            std::fs::remove_file(&file).ok(); // a leftover file is harmless: its key is revoked
        }
        Ok(console.line("logged out")?)
    }
}

/// Exchanges tokens for an access key. Retries with only the ID token if the node's release rejects
/// access tokens, since operators must log in to upgrade it.
fn buy_key(client: &NodeClient, mut tokens: LoginTokens) -> Result<Value, CommandFailure> {
    if tokens.access_token.is_some() {
        let body = json!(tokens).to_string();
        let reply = client.post("/v1/login", &[], "application/json", body.as_bytes())?;
        if !reply.refuses("access_token") {
            return Ok(reply.taken()?);
        }
        tokens.access_token = None;
    }
    Ok(post(client, "/v1/login", &tokens)?)
}

/// The stored login key for the host of `url`. `None` if there is none, or it has expired.
pub(crate) fn kept(keys: &Path, url: &str) -> Option<AccessKey> {
    let text = text_input::read(&file(keys, url)?).ok()?;
    let login: KeptLogin = serde_json::from_str(&text).ok()?;
    let holds = SystemClock::start().wall_ms() < login.expires_at;
    login.token.parse().ok().filter(|_| holds)
}

fn file(keys: &Path, url: &str) -> Option<PathBuf> {
    let url = url::Url::parse(url).ok()?;
    Some(keys.join(FOLDER).join(format!("{}.login", url.host_str()?)))
}

#[test]
fn a_login_is_kept_for_its_host_alone() {
    let place = |url| file(Path::new("/keys"), url);
    let kept = |name: &str| Some(PathBuf::from("/keys/logins").join(name));
    let domain = place("https://db.example.com:18180");
    assert_eq!(domain, kept("db.example.com.login"));
    assert_eq!(place("http://[::1]:18181"), kept("[::1].login"));
}

//! A login in a browser: the authorization code flow of OAuth 2.0 with PKCE, and a page on this
//! machine to which the issuer sends the person back (RFC 8252).

use crate::client::NodeClient;
use crate::console::{CommandConsole, TextTone};
use crate::failure::CommandFailure;
use base64::Engine as _;
use base64::prelude::BASE64_URL_SAFE_NO_PAD as BASE64;
use model::hex;
use serde::Deserialize;
use serde_json::Value;
use sha2::{Digest as _, Sha256};
use std::collections::BTreeMap;
use std::io::{BufRead as _, BufReader, Read as _, Write as _};
use std::net::{TcpListener, TcpStream};
use std::path::Path;
use std::process::{Command, Stdio};
use std::sync::mpsc;
use std::time::Duration;
use url::Url;

/// How long a person may take.
const LOGIN_TIMEOUT: Duration = Duration::from_secs(300);
/// How long a browser may take to send one request.
const REQUEST_WITHIN: Duration = Duration::from_secs(5);
/// The longest first line of a request, in bytes.
const LINE_BYTES_MAX: u64 = 16 * 1024;
/// What is asked for: who it is.
const SCOPE: &str = "openid profile email";
/// What is asked for besides, where it is known: some issuers do not say it by themselves.
const GROUPS: &str = "groups";

/// Where people log in, as a node says.
#[derive(Debug, Deserialize)]
pub(super) struct IssuerReply {
    issuer: String,
    client_id: String,
    #[serde(default)]
    client_secret: String,
}

/// What an issuer says of itself.
#[derive(Debug, Deserialize)]
struct IssuerDescription {
    authorization_endpoint: String,
    token_endpoint: String,
    #[serde(default)]
    scopes_supported: Vec<String>,
}

/// One login.
pub(super) struct BrowserLogin<'a> {
    client_id: String,
    client_secret: String,
    authorization: Url,
    token: Url,
    /// Those of the cluster, if the system does not trust the issuer.
    authorities: Option<&'a Path>,
    scope: String,
    /// What ties the answers to this login: no other party knows these values.
    state: String,
    nonce: String,
    verifier: String,
}

/// What the browser brings back, by name.
type BroughtBack = BTreeMap<String, String>;

impl<'a> BrowserLogin<'a> {
    /// Asks the issuer where people log in.
    pub(super) fn new(
        reply: IssuerReply,
        authorities: Option<&'a Path>,
    ) -> Result<Self, CommandFailure> {
        let IssuerReply {
            issuer,
            client_id,
            client_secret,
        } = reply;
        let about = format!(
            "{}/.well-known/openid-configuration",
            issuer.trim_end_matches('/')
        );
        let (about, path) = split(&parse(&about)?);
        let ask = |authorities| {
            let client = NodeClient::trusting(&about, authorities)?;
            client.get(&path, &[])?.taken()
        };
        let (answer, authorities) = match ask(None) {
            Err(_) if authorities.is_some() => (ask(authorities), authorities),
            answer => (answer, None),
        };
        let answer = answer.map_err(|error| at_issuer(&issuer, &error))?;
        let about: IssuerDescription = serde_json::from_value(answer)
            .map_err(|error| CommandFailure::of(format!("{issuer} is no issuer"), &error))?;
        let has_groups = about.scopes_supported.iter().any(|scope| scope == GROUPS);
        let scope = match has_groups {
            true => format!("{SCOPE} {GROUPS}"),
            false => SCOPE.to_owned(),
        };
        Ok(Self {
            scope,
            client_id,
            client_secret,
            authorization: parse(&about.authorization_endpoint)?,
            token: parse(&about.token_endpoint)?,
            authorities,
            state: random()?,
            nonce: random()?,
            verifier: random()?,
        })
    }

    /// Has the person log in, and returns the token that the issuer gives for that.
    pub(super) fn run(
        self,
        opens_browser: bool,
        console: &mut CommandConsole<'_>,
    ) -> Result<String, CommandFailure> {
        let failed =
            |error: std::io::Error| CommandFailure::of("cannot wait for the browser", &error);
        let listener = TcpListener::bind(("127.0.0.1", 0)).map_err(failed)?;
        let port = listener.local_addr().map_err(failed)?.port();
        let back = format!("http://127.0.0.1:{port}/");
        let address = self.address(&back);
        let is_open = opens_browser && open(&address);
        let what = if is_open {
            "Log in in the browser, or open this address there:"
        } else {
            "Open this address in a browser on this machine, and log in:"
        };
        console.line(console.paint(TextTone::Dim, what))?;
        console.line(&address)?;
        console.out.flush()?;
        let (sender, receiver) = mpsc::channel();
        let state = self.state.clone();
        // It ends with the process, if no browser connects.
        let waits = std::thread::Builder::new().name("browser".to_owned());
        let answered = waits.spawn(move || {
            let browsers = listener.incoming().flatten();
            let brought = browsers.filter_map(|browser| answer(browser, &state).ok().flatten());
            for brought in brought {
                if sender.send(brought).is_err() {
                    return;
                }
            }
        });
        answered.map_err(failed)?;
        let brought = receiver.recv_timeout(LOGIN_TIMEOUT).map_err(|_timeout| {
            CommandFailure::Failed("the login was not completed within five minutes".to_owned())
        })?;
        let Some(code) = brought.get("code") else {
            let why = brought.get("error_description").or(brought.get("error"));
            let why = why.map_or("no code came", String::as_str);
            return Err(CommandFailure::Refused(format!("the issuer says: {why}")));
        };
        self.exchange(code, &back)
    }

    fn address(&self, back: &str) -> String {
        let challenge = BASE64.encode(Sha256::digest(self.verifier.as_bytes()));
        let mut address = self.authorization.clone();
        address
            .query_pairs_mut()
            .append_pair("response_type", "code")
            .append_pair("client_id", &self.client_id)
            .append_pair("redirect_uri", back)
            .append_pair("scope", &self.scope)
            .append_pair("state", &self.state)
            .append_pair("nonce", &self.nonce)
            .append_pair("code_challenge", &challenge)
            .append_pair("code_challenge_method", "S256");
        address.into()
    }

    /// Gets the token for a code.
    fn exchange(&self, code: &str, back: &str) -> Result<String, CommandFailure> {
        let mut form = url::form_urlencoded::Serializer::new(String::new());
        form.append_pair("grant_type", "authorization_code")
            .append_pair("code", code)
            .append_pair("redirect_uri", back)
            .append_pair("client_id", &self.client_id)
            .append_pair("code_verifier", &self.verifier);
        if !self.client_secret.is_empty() {
            form.append_pair("client_secret", &self.client_secret);
        }
        let form = form.finish();
        let (issuer, path) = split(&self.token);
        let kind = "application/x-www-form-urlencoded";
        let client = NodeClient::trusting(&issuer, self.authorities)?;
        let reply = client.post(&path, &[], kind, form.as_bytes());
        let reply = reply.map_err(|error| at_issuer(&issuer, &error))?;
        let answer: Value = serde_json::from_slice(&reply.body).unwrap_or_default();
        let text = |name: &str| answer.get(name).and_then(Value::as_str);
        let Some(token) = text("id_token") else {
            let why = text("error_description").or(text("error"));
            let why = why.map_or_else(|| format!("status {}", reply.status), str::to_owned);
            return Err(CommandFailure::Refused(format!(
                "{issuer} gives no token: {why}"
            )));
        };
        if nonce(token).as_ref() != Some(&self.nonce) {
            let what = "the issuer gave the token of another login";
            return Err(CommandFailure::Refused(what.to_owned()));
        }
        Ok(token.to_owned())
    }
}

/// What ties a token to the login that it was asked for in. Whether it is genuine the node finds
/// out.
fn nonce(token: &str) -> Option<String> {
    let claims = BASE64.decode(token.split('.').nth(1)?).ok()?;
    let claims: Value = serde_json::from_slice(&claims).ok()?;
    Some(claims.get("nonce")?.as_str()?.to_owned())
}

/// Answers a browser; nothing if it brings no answer to this login.
fn answer(browser: TcpStream, state: &str) -> std::io::Result<Option<BroughtBack>> {
    browser.set_read_timeout(Some(REQUEST_WITHIN))?;
    let mut line = String::new();
    BufReader::new((&browser).take(LINE_BYTES_MAX)).read_line(&mut line)?;
    let path = line.split(' ').nth(1).unwrap_or_default();
    let query = path.split_once('?').map_or("", |(_, query)| query);
    let pairs = url::form_urlencoded::parse(query.as_bytes()).into_owned();
    let brought: BroughtBack = pairs.collect();
    let is_ours = brought.get("state").is_some_and(|own| own == state);
    let (status, text) = match is_ours {
        true if brought.contains_key("code") => (
            "200 OK",
            "You can close this page and go on in the terminal.",
        ),
        true => ("200 OK", "That did not work. The terminal says why."),
        false => ("404 Not Found", "There is nothing here."),
    };
    let length = text.len();
    write!(
        &browser,
        "HTTP/1.1 {status}\r\ncontent-type: text/plain\r\ncontent-length: {length}\r\nconnection: \
         close\r\n\r\n{text}"
    )?;
    Ok(Some(brought).filter(|_| is_ours))
}

/// Whether a browser was asked to open an address. A missing browser is not reported as an error.
fn open(address: &str) -> bool {
    let program = if cfg!(target_os = "macos") {
        "open"
    } else {
        "xdg-open"
    };
    let mut command = Command::new(program);
    command.arg(address).stdin(Stdio::null());
    command.stdout(Stdio::null()).stderr(Stdio::null());
    command.spawn().is_ok()
}

/// 64 unguessable characters.
fn random() -> Result<String, CommandFailure> {
    let mut bytes = [0; 32];
    getrandom::fill(&mut bytes)
        .map_err(|error| CommandFailure::of("the system gives no randomness", &error))?;
    let mut text = Vec::with_capacity(64);
    hex::push(&bytes, &mut text);
    Ok(String::from_utf8_lossy(&text).into_owned())
}

fn parse(address: &str) -> Result<Url, CommandFailure> {
    Url::parse(address)
        .map_err(|error| CommandFailure::of(format!("{address:?} of the issuer"), &error))
}

/// The server of an address, and the path there.
fn split(address: &Url) -> (String, String) {
    let server = address.origin().ascii_serialization();
    (server, address.path().to_owned())
}

fn at_issuer(issuer: &str, error: &CommandFailure) -> CommandFailure {
    CommandFailure::of(format!("the issuer {issuer} cannot be asked"), error)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_browser_brings_back_the_answer_to_this_login_and_no_other() {
        let listener = TcpListener::bind(("127.0.0.1", 0)).unwrap();
        let address = listener.local_addr().unwrap();
        let ask = |path: &str| {
            let mut browser = TcpStream::connect(address).unwrap();
            write!(browser, "GET {path} HTTP/1.1\r\nhost: x\r\n\r\n").unwrap();
            let brought = answer(listener.accept().unwrap().0, "own").unwrap();
            let mut text = String::new();
            browser.read_to_string(&mut text).ok(); // it is closed with a request unread
            (brought, text)
        };
        let (brought, text) = ask("/?code=a%20b&state=own");
        assert_eq!(brought.unwrap()["code"], "a b");
        assert!(text.starts_with("HTTP/1.1 200 OK"), "{text}");
        for foreign in ["/?code=a&state=other", "/?code=a", "/favicon.ico", ""] {
            assert_eq!(ask(foreign).0, None, "{foreign}");
        }
    }
}

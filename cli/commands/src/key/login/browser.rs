//! Browser login: the OAuth 2.0 authorization code flow with PKCE and a loopback redirect (RFC
//! 8252).

use super::issuer::{IssuerSession, random};
use api_types::access::LoginTokens;
use base64::Engine as _;
use base64::prelude::BASE64_URL_SAFE_NO_PAD as BASE64;
use node::settings::LoopbackRedirect;
use serde_json::Value;
use std::collections::BTreeMap;
use std::io::{BufRead as _, BufReader, Read as _, Write as _};
use std::net::{TcpListener, TcpStream};
use std::process::{Command, Stdio};
use std::sync::mpsc;
use std::time::Duration;
use terminal::console::{CommandConsole, TextTone};
use terminal::failure::CommandFailure;
use terminal::text::harmless;

/// Timeout for the user to complete the login.
const LOGIN_TIMEOUT: Duration = Duration::from_secs(300);
/// How long a browser may take to send one request.
const REQUEST_WITHIN: Duration = Duration::from_secs(5);
/// Maximum length in bytes of the HTTP request line that the browser sends after a login.
const LINE_BYTES_MAX: u64 = 16 * 1024;
/// The redirect URI to use if none is registered: the loopback address, on any free port.
const ANY_PORT: &str = "http://127.0.0.1/";

/// The query parameters of the issuer's redirect.
type BroughtBack = BTreeMap<String, String>;

/// Runs the browser login, and returns the issuer's tokens.
pub(crate) fn log_in(
    issuer: &IssuerSession,
    opens_browser: bool,
    console: &mut CommandConsole<'_>,
) -> Result<LoginTokens, CommandFailure> {
    let (listener, back) = listen(issuer.redirect_uris())?;
    // The random state and nonce tie the responses to this login.
    let state = random()?;
    let own_nonce = random()?;
    let address = issuer.authorization_url(&[
        ("response_type", "code"),
        ("redirect_uri", &back),
        ("state", &state),
        ("nonce", &own_nonce),
    ])?;
    let is_open = opens_browser && open(address.as_str());
    let what = match (is_open, issuer.has_device_flow()) {
        (true, _) => "Log in in the browser, or open this address there:",
        (false, true) => "Open this address in a browser on this machine; over SSH use --device:",
        (false, false) => "Open this address in a browser on this machine, and log in:",
    };
    console.line(console.paint(TextTone::Dim, what))?;
    console.line(&address)?;
    console.out.flush()?;
    let brought = wait_for_browser(listener, state)?;
    let Some(code) = brought.get("code") else {
        let why = brought.get("error_description").or(brought.get("error"));
        let why = harmless(why.map_or("no authorization code was returned", String::as_str));
        return Err(CommandFailure::Refused(format!("the issuer says: {why}")));
    };
    let grant = [
        ("grant_type", "authorization_code"),
        ("code", code),
        ("redirect_uri", &back),
    ];
    let tokens = issuer.exchange(&grant)?.tokens()?;
    if nonce(&tokens.id_token) != Some(own_nonce) {
        let what = "the issuer returned the token of another login";
        return Err(CommandFailure::Refused(what.to_owned()));
    }
    Ok(tokens)
}

/// Listens at the first of these redirect URIs whose port is free, and returns that URI.
fn listen(registered: &[String]) -> Result<(TcpListener, String), CommandFailure> {
    let any = registered.is_empty().then_some(ANY_PORT);
    let mut failures = Vec::new();
    for uri in registered.iter().map(String::as_str).chain(any) {
        let Some(redirect) = LoopbackRedirect::parse(uri) else {
            failures.push(format!("{uri:?} does not lead to this machine"));
            continue;
        };
        let listener = TcpListener::bind(redirect.address);
        match listener.and_then(|listener| Ok((listener.local_addr()?.port(), listener))) {
            Ok((port, listener)) => return Ok((listener, redirect.at(port))),
            Err(error) => failures.push(format!("{uri}: {error}")),
        }
    }
    Err(CommandFailure::Failed(format!(
        "cannot wait for the browser: {}; --device needs no port",
        failures.join("; ")
    )))
}

fn wait_for_browser(listener: TcpListener, state: String) -> Result<BroughtBack, CommandFailure> {
    let (sender, receiver) = mpsc::sync_channel(1);
    // If no browser connects, this thread runs until the process exits.
    let waits = std::thread::Builder::new().name("browser".to_owned());
    let answered = waits.spawn(move || {
        let mut browsers = listener.incoming().flatten();
        if let Some(brought) = browsers.find_map(|browser| answer(browser, &state).ok().flatten()) {
            sender.send(brought).ok(); // fails only after the login has timed out
        }
    });
    answered.map_err(|error| CommandFailure::of("cannot wait for the browser", &error))?;
    receiver.recv_timeout(LOGIN_TIMEOUT).map_err(|_timeout| {
        let what = "the login was not completed within five minutes; if the issuer refused the \
                    redirect URI, set `login.redirect_uris` to one that is registered there";
        CommandFailure::Failed(what.to_owned())
    })
}

/// Extracts the `nonce` claim from an ID token. The signature is left for the node to verify.
fn nonce(token: &str) -> Option<String> {
    let claims = BASE64.decode(token.split('.').nth(1)?).ok()?;
    let claims: Value = serde_json::from_slice(&claims).ok()?;
    Some(claims.get("nonce")?.as_str()?.to_owned())
}

/// Serves one browser request, and returns its query parameters. `None` if its `state` is not this
/// login's.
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
            "You can close this page and return to the terminal.",
        ),
        true => ("200 OK", "Login failed. See the terminal for details."),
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

/// Tries to open `address` in a browser, and returns whether the launcher started.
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_browser_is_awaited_at_the_first_registered_port_that_is_free() {
        let (taken, uri) = listen(&[]).unwrap();
        assert_eq!(uri, format!("http://{}/", taken.local_addr().unwrap()));
        let foreign = "http://example.com/".to_owned();
        let uris = [uri, foreign, "http://localhost/back".to_owned()];
        assert!(listen(&uris[..2]).is_err());
        assert!(listen(&uris).unwrap().1.ends_with("/back"));
    }

    #[test]
    fn a_browser_brings_back_the_answer_to_this_login_and_no_other() {
        let listener = TcpListener::bind(("127.0.0.1", 0)).unwrap();
        let address = listener.local_addr().unwrap();
        let ask = |path: &str| {
            let mut browser = TcpStream::connect(address).unwrap();
            write!(browser, "GET {path} HTTP/1.1\r\nhost: x\r\n\r\n").unwrap();
            let brought = answer(listener.accept().unwrap().0, "own").unwrap();
            let mut text = String::new();
            browser.read_to_string(&mut text).ok(); // may be reset: the request is not fully read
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

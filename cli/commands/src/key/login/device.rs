//! A login on another device, for a machine without a browser: the device authorization grant of
//! OAuth 2.0 (RFC 8628).

use super::issuer::{IssuerAnswer, IssuerSession};
use api_types::access::LoginTokens;
use host::stop::StopRequest;
use std::time::Duration;
use terminal::console::{CommandConsole, TextTone};
use terminal::failure::CommandFailure;
use terminal::text::harmless;

const GRANT: &str = "urn:ietf:params:oauth:grant-type:device_code";
/// The default polling interval in seconds, and its increase after each `slow_down`.
const INTERVAL_S: u64 = 5;
/// Maximum time for the user to complete the login, in seconds.
const WAIT_S_MAX: u64 = 1800;

/// Shows the user a code, and returns the issuer's tokens once the code has been entered.
pub(crate) fn log_in(
    issuer: &IssuerSession,
    console: &mut CommandConsole<'_>,
) -> Result<LoginTokens, CommandFailure> {
    let begun = issuer.ask_for_device_code()?;
    // Google uses the non-standard `verification_url`.
    let names = [
        "verification_uri_complete",
        "verification_uri",
        "verification_url",
    ];
    let address = names.into_iter().find_map(|name| begun.text(name));
    let (Some(address), Some(user_code), Some(device_code)) =
        (address, begun.text("user_code"), begun.text("device_code"))
    else {
        return Err(begun.lacks("device code"));
    };
    let what = "Open this address in a browser on any device, and log in with the code below:";
    console.line(console.paint(TextTone::Dim, what))?;
    console.line(harmless(address))?;
    console.line(harmless(user_code))?;
    console.out.flush()?;
    let grant = [("grant_type", GRANT), ("device_code", device_code)];
    let wait = |seconds| {
        StopRequest::default().wait(Duration::from_secs(seconds));
    };
    poll(&begun, wait, || issuer.exchange(&grant))
}

/// Polls for the tokens at the issuer's interval, until the code expires.
fn poll(
    begun: &IssuerAnswer,
    mut wait: impl FnMut(u64),
    mut ask: impl FnMut() -> Result<IssuerAnswer, CommandFailure>,
) -> Result<LoginTokens, CommandFailure> {
    let seconds = |name: &str| begun.fields.get(name)?.as_u64();
    let mut interval_s = seconds("interval").unwrap_or(INTERVAL_S).max(1);
    let mut left_s = seconds("expires_in").unwrap_or(WAIT_S_MAX).min(WAIT_S_MAX);
    let mut unreached = None;
    while let Some(rest_s) = left_s.checked_sub(interval_s) {
        left_s = rest_s;
        wait(interval_s);
        unreached = None;
        match ask() {
            Ok(answer) if answer.text("error") == Some("authorization_pending") => {}
            Ok(answer) if answer.text("error") == Some("slow_down") || answer.status >= 500 => {
                interval_s += INTERVAL_S;
            }
            Ok(answer) => return answer.tokens(),
            Err(failure) => {
                interval_s *= 2;
                unreached = Some(failure);
            }
        }
    }
    let late = || CommandFailure::Failed("the code expired before it was entered".to_owned());
    Err(unreached.unwrap_or_else(late))
}

#[test]
fn the_issuer_sets_the_pace_and_ends_the_wait() {
    use serde_json::json;
    let run = |errors: &[&str]| {
        let answer = |fields| IssuerAnswer {
            status: 400,
            fields,
        };
        let begun = answer(json!({"interval": 2, "expires_in": 30}));
        let mut errors = errors.iter();
        let mut waits = Vec::new();
        let ask = || match errors.next() {
            Some(&"unreached") => Err(CommandFailure::Failed("unreached".to_owned())),
            Some(error) => Ok(answer(json!({"error": error}))),
            None => Ok(answer(json!({"id_token": "a.b.c"}))),
        };
        let ended = poll(&begun, |seconds| waits.push(seconds), ask);
        let ended = ended.map_or_else(|failure| failure.to_string(), |tokens| tokens.id_token);
        format!("{waits:?} {ended}")
    };
    let patient = ["authorization_pending", "unreached", "slow_down"];
    assert_eq!(run(&patient), "[2, 2, 4, 9] a.b.c");
    assert_eq!(
        run(&["access_denied"]),
        "[2] the issuer returned no ID token: access_denied"
    );
    assert_eq!(
        run(&["slow_down"; 9]),
        "[2, 7, 12] the code expired before it was entered"
    );
}

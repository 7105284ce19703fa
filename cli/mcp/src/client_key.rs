//! Extracts a client's access key from its HTTP request.
//!
//! Credentials meant for a proxy are ignored. Anything that looks like an access key is never
//! ignored: a mistyped key must not fall back to the rights of the server's key.

use api_types::access::AccessToken;
use axum::http::header::AUTHORIZATION;
use axum::http::{HeaderMap, HeaderValue};
use std::collections::BTreeSet;
use stemedb_client::AccessKey;
use terminal::failure::CommandFailure;

/// Advice for a client whose access key is missing or rejected.
pub(super) const KEY_HINT: &str = "Send an access key as `Authorization: Bearer sdb_…`";
/// Alternative header for the key, for when a proxy needs `Authorization` for itself.
const KEY_HEADER: &str = "stemedb-access-key";
/// The prefix of every access key.
const KEY_PREFIX: &str = "sdb_";
/// The number of hex digits in a key's id and in its secret.
const KEY_PART_CHARS: [usize; 2] = [16, 64];

/// Returns the access key in a request's headers; `None` if nothing looks like one. Fails if the
/// key is malformed, or there are several.
pub(super) fn client_key(headers: &HeaderMap) -> Result<Option<AccessKey>, CommandFailure> {
    let text = |value: &HeaderValue| String::from_utf8_lossy(value.as_bytes()).into_owned();
    let authorizations = headers.get_all(AUTHORIZATION).iter().map(text);
    let meant = authorizations.filter(|value| resembles_key(value));
    let meant = meant.chain(headers.get_all(KEY_HEADER).iter().map(text));
    let mut tokens: BTreeSet<_> = meant.map(|value| token(&value).to_owned()).collect();
    let Some(token) = tokens.pop_first() else {
        return Ok(None);
    };
    let refused = |why| CommandFailure::Refused(format!("{why}. {KEY_HINT}"));
    if !tokens.is_empty() {
        return Err(refused("the request has several access keys"));
    }
    // Never forward a machine token: the node would treat the client as a local operator.
    let is_issued = matches!(AccessToken::parse(&token), Some(AccessToken::Key(..)));
    let key = token.parse().ok().filter(|_| is_issued);
    let key = key.ok_or_else(|| refused("that is not an access key"))?;
    Ok(Some(key))
}

/// Whether any word begins or ends like an access key. The prefix is ignored inside a word, since a
/// long random token may contain it by chance.
fn resembles_key(value: &str) -> bool {
    let is_in_token = |letter: char| letter.is_ascii_alphanumeric() || "_-.+/~".contains(letter);
    let value = value.to_ascii_lowercase();
    value.split(|letter| !is_in_token(letter)).any(|word| {
        let mut parts = word.rsplit(['_', '-']);
        let is_next = |chars: &usize| {
            let is_hex = |part: &str| part.bytes().all(|byte| byte.is_ascii_hexdigit());
            (parts.next()).is_some_and(|part| part.len() == *chars && is_hex(part))
        };
        word.starts_with(KEY_PREFIX) || KEY_PART_CHARS.iter().rev().all(is_next)
    })
}

/// A header's value without the scheme `Bearer`.
fn token(value: &str) -> &str {
    match value.trim().split_once(' ') {
        Some((scheme, token)) if scheme.eq_ignore_ascii_case("bearer") => token.trim(),
        _ => value.trim(),
    }
}

#[test]
fn a_foreign_token_is_passed_over_and_a_broken_key_is_refused() {
    let secret = "0a".repeat(32);
    let key = format!("sdb_3b6a27bcceb6a42d_{secret}");
    let check = |lines: &str| {
        let mut headers = HeaderMap::new();
        let lines = lines.replace("KEY", &key).replace("SECRET", &secret);
        for line in lines.lines() {
            let (name, value) = match line.strip_prefix("own: ") {
                Some(value) => (KEY_HEADER, value),
                None => ("authorization", line),
            };
            headers.append(name, HeaderValue::from_bytes(value.as_bytes()).unwrap());
        }
        let found = client_key(&headers).ok()?;
        Some(found.map(|key| key.header()))
    };
    for foreign in [
        "",
        "Basic YTpi",
        "Bearer",
        "Bearer eyJhbGci.e30-sdb_x.c2ln",
        "Bearer SECRET",
        "Digest username=\"é\"",
        "Negotiate abc\nBearer def",
    ] {
        assert_eq!(check(foreign), Some(None), "{foreign}");
    }
    for own in [
        "Bearer KEY",
        "bearer  KEY",
        "KEY",
        "Bearer proxy\nBearer KEY",
        "Bearer proxy\nown: KEY",
        "Bearer KEY\nown: KEY",
    ] {
        assert_eq!(check(own), Some(Some(format!("Bearer {key}"))), "{own}");
    }
    for broken in [
        "Bearer sdb_0",
        "Bearer SDB_0",
        "Bearer xKEY",
        "Bearer 3b6a27bcceb6a42d_SECRET",
        "Bearer \"KEY\"",
        "Token KEY",
        "Bearer proxy, Bearer KEY",
        "Bearer sdb_local_SECRET",
        "Bearer KEY\nown: sdb_0000000000000000_SECRET",
        "own: ",
        "own: proxy",
    ] {
        assert_eq!(check(broken), None, "{broken}");
    }
}

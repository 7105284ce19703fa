//! Tests that valid tokens are accepted and all others are refused.

use super::*;
use base64::Engine as _;
use base64::prelude::BASE64_URL_SAFE_NO_PAD as BASE64;
use ed25519_dalek::{Signer as _, SigningKey};
use jsonwebtoken::jwk::JwkSet;
use serde_json::{Value, json};

const NOW_S: u64 = 1_785_000_000;
const ISSUER: &str = "https://login.example.com";
const JOBS: &str = "https://jobs.example.com";

fn key(number: u8) -> SigningKey {
    SigningKey::from_bytes(&[number; 32])
}

/// Sets up two issuers: the one for people signs with the first key, the one for jobs with the
/// third.
fn logins(userinfo_endpoint: Option<String>) -> ClientLogins {
    let settings = Settings {
        login_issuer: ISSUER.to_owned(),
        login_client_id: "db".to_owned(),
        login_grants: "groups=team: read hr://team, feed, storage 2KiB".to_owned(),
        login_hours: 2,
        login_job_issuer: JOBS.to_owned(),
        login_job_audience: "db".to_owned(),
        login_job_grants: "repository=maps: write geo://".to_owned(),
        ..Settings::default()
    };
    let mut logins = ClientLogins::new(&settings).unwrap();
    for (issuer, number) in logins.trusted.iter_mut().zip([1, 3]) {
        let x = BASE64.encode(key(number).verifying_key().as_bytes());
        let keys = json!({"keys": [{"kty": "OKP", "crv": "Ed25519", "kid": "one", "x": x}]});
        let keys: JwkSet = serde_json::from_value(keys).unwrap();
        issuer.client = IssuerClient::known(keys, userinfo_endpoint.clone(), NOW_S * 1000);
    }
    logins
}

fn claims(changes: Value) -> Value {
    let mut claims = json!({
        "iss": ISSUER, "aud": "db", "sub": "7", "email": "ann@example.com",
        "email_verified": true, "groups": ["team"], "exp": NOW_S + 300,
    });
    let (Value::Object(all), Value::Object(changes)) = (&mut claims, changes) else {
        panic!("claims are an object")
    };
    all.extend(changes);
    claims
}

fn signed(header: &Value, claims: &Value, signer: &SigningKey) -> String {
    let encode = |part: &Value| BASE64.encode(part.to_string());
    let text = format!("{}.{}", encode(header), encode(claims));
    let signature = signer.sign(text.as_bytes()).to_bytes();
    format!("{text}.{}", BASE64.encode(signature))
}

async fn admit(token: &str) -> Result<NewKey, LoginError> {
    let tokens = LoginTokens {
        id_token: token.to_owned(),
        access_token: None,
    };
    logins(None).admit(&tokens, NOW_S * 1000).await
}

#[tokio::test]
async fn a_valid_token_gets_a_key_with_the_granted_rights() {
    let header = json!({"alg": "EdDSA", "kid": "one", "typ": "JWT", "ver": 1});
    let of = async |changes| admit(&signed(&header, &claims(changes), &key(1))).await;
    let key = of(json!({})).await.unwrap();
    let scopes: Vec<_> = key.scopes.iter().map(ToString::to_string).collect();
    assert_eq!(scopes, ["read hr://team", "feed"]);
    assert_eq!(key.limits.storage_bytes, Some(2048));
    assert_eq!(
        (key.name.as_str(), key.person.as_deref(), key.expires_at),
        (
            "login:ann@example.com",
            Some("7"),
            Some((NOW_S + 2 * 3600) * 1000)
        )
    );
    let again = of(json!({"aud": ["x", "db"], "azp": "db", "typ": "ID", "exp": NOW_S - 30}))
        .await
        .unwrap();
    assert_eq!(again.family, key.family, "the clocks may differ a little");
    let other = of(json!({"sub": "8"})).await.unwrap();
    assert_ne!(other.family, key.family);
    let nothing = of(json!({"groups": ["other"]})).await;
    let name = "login:ann@example.com".to_owned();
    assert_eq!(nothing, Err(LoginError::NothingGranted(name)));
}

#[tokio::test]
async fn an_invalid_token_is_refused_with_the_reason() {
    let header = json!({"alg": "EdDSA", "kid": "one"});
    let refused = async |header: &Value, changes: Value, signer: u8| {
        let token = signed(header, &claims(changes), &key(signer));
        match admit(&token).await {
            Err(LoginError::Refused(why)) => why,
            other => panic!("{other:?}"),
        }
    };
    for (changes, why) in [
        (json!({"exp": NOW_S - 61}), "it has expired"),
        (json!({"exp": "never"}), "it has no expiry time"),
        (json!({"exp": null}), "it has no expiry time"),
        (json!({"nbf": NOW_S + 61}), "it is not valid yet"),
        (json!({"nbf": "soon"}), "it has no expiry time"),
        (
            json!({"aud": "another"}),
            "it was issued for another client",
        ),
        (json!({"aud": null}), "it was issued for another client"),
        (json!({"azp": "wiki"}), "it was issued for another client"),
        (
            json!({"client_id": "wiki"}),
            "it was issued for another client",
        ),
        (
            json!({"aud": ["db", "wiki"]}),
            "it was issued for other clients too, and `azp` does not name this one",
        ),
        (json!({"typ": "Bearer"}), "it is not an ID token"),
        (json!({"token_use": "access"}), "it is not an ID token"),
        (json!({"events": {}}), "it is not an ID token"),
        (
            json!({"iss": "https://evil.example.com"}),
            "untrusted issuer",
        ),
        (json!({"sub": null}), "missing user identifier"),
    ] {
        assert_eq!(refused(&header, changes.clone(), 1).await, why, "{changes}");
    }
    assert_eq!(
        refused(&header, json!({}), 2).await,
        "signature verification failed"
    );
    for (header, why) in [
        (json!({"alg": "none", "kid": "one"}), "malformed JWT"),
        (
            json!({"alg": "EdDSA", "typ": "at+jwt"}),
            "it is not an ID token",
        ),
        (
            json!({"alg": "EdDSA", "typ": "logout+jwt"}),
            "it is not an ID token",
        ),
        (
            json!({"alg": "EdDSA", "crit": ["b64"]}),
            "unsupported signature algorithm",
        ),
        (
            json!({"alg": "HS256", "kid": "one"}),
            "unsupported signature algorithm",
        ),
        (
            json!({"alg": "RS256", "kid": "one"}),
            "signature verification failed",
        ),
        (
            json!({"alg": "EdDSA", "kid": "two"}),
            "the issuer has no such key",
        ),
    ] {
        assert_eq!(refused(&header, json!({}), 1).await, why, "{header}");
    }
    assert_eq!(
        admit("a.b.c").await,
        Err(LoginError::Refused("malformed JWT"))
    );
}

#[tokio::test]
async fn each_issuer_has_its_own_keys_and_its_own_grants() {
    let header = json!({"alg": "EdDSA", "kid": "one"});
    let of = async |changes, signer| admit(&signed(&header, &claims(changes), &key(signer))).await;
    let job = json!({"iss": JOBS, "repository": "maps", "email": null, "azp": "7"});
    let key = of(job.clone(), 3).await.unwrap();
    let scopes: Vec<_> = key.scopes.iter().map(ToString::to_string).collect();
    assert_eq!(scopes, ["write geo://"], "and none for its `groups`");
    assert_eq!(key.name, "login:job:7");
    assert_eq!(key.expires_at, Some((NOW_S + 3600) * 1000));
    let person = of(json!({"repository": "maps"}), 1).await.unwrap();
    assert_eq!(person.scopes.len(), 2);
    assert_ne!(person.family, key.family);
    let forged = Err(LoginError::Refused("signature verification failed"));
    assert_eq!(of(job, 1).await, forged);
    assert_eq!(of(json!({}), 3).await, forged);
}

#[tokio::test]
async fn user_info_counts_only_for_the_person_and_the_login_of_the_id_token() {
    // This mock issuer's access tokens are simply subject names.
    let user_info = async |headers: axum::http::HeaderMap| {
        let subject = headers["authorization"]
            .to_str()
            .unwrap()
            .replace("Bearer ", "");
        json!({"sub": subject, "groups": ["team"]}).to_string()
    };
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
    let endpoint = format!("http://{}/", listener.local_addr().unwrap());
    let router = axum::Router::new().route("/", axum::routing::get(user_info));
    tokio::spawn(async { axum::serve(listener, router).await });
    let logins = logins(Some(endpoint));
    let is_admitted = async |changes, access_token: Option<&str>| {
        let mut claims = claims(changes);
        claims.as_object_mut().unwrap().remove("groups");
        let tokens = LoginTokens {
            id_token: signed(&json!({"alg": "EdDSA"}), &claims, &key(1)),
            access_token: access_token.map(str::to_owned),
        };
        logins.admit(&tokens, NOW_S * 1000).await.is_ok()
    };
    let hash = ring::digest::digest(&ring::digest::SHA512, b"7");
    let hash = BASE64.encode(&hash.as_ref()[..32]);
    assert!(is_admitted(json!({}), Some("7")).await);
    assert!(is_admitted(json!({"at_hash": hash}), Some("7")).await);
    assert!(!is_admitted(json!({}), None).await);
    assert!(!is_admitted(json!({}), Some("8")).await);
    assert!(!is_admitted(json!({"at_hash": "other"}), Some("7")).await);
}

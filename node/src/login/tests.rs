//! Tests that valid tokens are accepted and all others are refused.

use super::*;
use base64::Engine as _;
use base64::prelude::BASE64_URL_SAFE_NO_PAD as BASE64;
use ed25519_dalek::{Signer as _, SigningKey};
use jsonwebtoken::jwk::JwkSet;
use serde_json::{Value, json};

const NOW_S: u64 = 1_785_000_000;
const ISSUER: &str = "https://login.example.com";

fn key(number: u8) -> SigningKey {
    SigningKey::from_bytes(&[number; 32])
}

/// Somebody who logs in where the issuer signs with the first key.
fn login() -> PeopleLogin {
    let settings = Settings {
        login_issuer: ISSUER.to_owned(),
        login_client_id: "db".to_owned(),
        login_grants: "groups=team: read hr://team, feed".to_owned(),
        login_hours: 2,
        ..Settings::default()
    };
    let mut login = PeopleLogin::new(&settings).unwrap();
    let x = BASE64.encode(key(1).verifying_key().as_bytes());
    let keys = json!({"keys": [{"kty": "OKP", "crv": "Ed25519", "kid": "one", "x": x}]});
    let keys: JwkSet = serde_json::from_value(keys).unwrap();
    login.keys = IssuerKeys::known(keys, NOW_S * 1000);
    login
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
    login().admit(token, NOW_S * 1000).await
}

#[tokio::test]
async fn a_valid_token_gets_a_key_with_the_granted_rights() {
    let header = json!({"alg": "EdDSA", "kid": "one"});
    let of = async |changes| admit(&signed(&header, &claims(changes), &key(1))).await;
    let key = of(json!({})).await.unwrap();
    let scopes: Vec<_> = key.scopes.iter().map(ToString::to_string).collect();
    assert_eq!(scopes, ["read hr://team", "feed"]);
    assert_eq!(
        (key.name.as_str(), key.person.as_deref(), key.expires_at),
        (
            "login:ann@example.com",
            Some("7"),
            Some((NOW_S + 2 * 3600) * 1000)
        )
    );
    let again = of(json!({"aud": ["x", "db"], "exp": NOW_S - 30}))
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
        (json!({"exp": "never"}), "it does not say when it ends"),
        (json!({"exp": null}), "it does not say when it ends"),
        (json!({"nbf": NOW_S + 61}), "it does not hold yet"),
        (json!({"nbf": "soon"}), "it does not say when it ends"),
        (json!({"aud": "another"}), "it was made for another program"),
        (json!({"aud": null}), "it is no token"),
        (
            json!({"iss": "https://evil.example.com"}),
            "it is of another issuer",
        ),
        (json!({"sub": null}), "it is no token"),
    ] {
        assert_eq!(refused(&header, changes.clone(), 1).await, why, "{changes}");
    }
    assert_eq!(
        refused(&header, json!({}), 2).await,
        "the issuer did not sign it"
    );
    for (header, why) in [
        (json!({"alg": "none", "kid": "one"}), "it is no token"),
        (
            json!({"alg": "HS256", "kid": "one"}),
            "it is signed in a way that is not taken",
        ),
        (
            json!({"alg": "RS256", "kid": "one"}),
            "the issuer did not sign it",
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
        Err(LoginError::Refused("it is no token"))
    );
}

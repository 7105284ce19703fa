//! The rights of people who log in, derived from the claims in their issuer's tokens.

use super::scope::KeyScope;
use serde_json::{Map, Value};

/// Whose word counts on who people are, for those who are to get a token there.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TokenIssuer {
    /// Its address, as its tokens name it.
    pub issuer: String,
    /// What the cluster is called there.
    pub client_id: String,
    /// What the issuer wants from a program besides; empty for most. It is no secret.
    pub client_secret: String,
}

/// What an issuer says of a person.
#[derive(Clone, Debug, PartialEq)]
pub struct PersonClaims(pub Map<String, Value>);

/// What the names of people's keys begin with, and those of no others.
pub const LOGIN_NAME: &str = "login:";

impl PersonClaims {
    /// What people call them: an address that was verified, or a name, or what the issuer does.
    pub fn name(&self) -> Option<&str> {
        let text = |claim: &str| self.0.get(claim)?.as_str().filter(|text| !text.is_empty());
        let is_verified = self.is_verified();
        text("email")
            .filter(|_| is_verified)
            .or_else(|| text("preferred_username"))
            .or_else(|| text("sub"))
    }

    fn is_verified(&self) -> bool {
        self.0.get("email_verified") == Some(&Value::Bool(true))
    }

    /// Whether a claim has a value, or has it among others.
    fn has(&self, claim: &str, wanted: &str) -> bool {
        let is_wanted = |value: &Value| value.as_str() == Some(wanted);
        match self.0.get(claim) {
            _ if claim == "email" && !self.is_verified() => false,
            Some(Value::Array(values)) => values.iter().any(is_wanted),
            Some(value) => is_wanted(value),
            None => false,
        }
    }
}

/// What people may do: `groups=dba: root; email=ann@example.com: read geo://, feed`.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct PersonGrants(Vec<PersonGrant>);

/// What those may do of whom the issuer says something.
#[derive(Clone, Debug, PartialEq, Eq)]
struct PersonGrant {
    claim: String,
    value: String,
    scopes: Vec<KeyScope>,
}

impl PersonGrants {
    /// Reads grants as settings have them.
    pub fn parse(text: &str) -> Option<Self> {
        let grants = text.split(';').map(str::trim);
        let grants = grants.filter(|grant| !grant.is_empty());
        grants
            .map(PersonGrant::parse)
            .collect::<Option<_>>()
            .map(Self)
    }

    /// All that a person may do.
    pub fn scopes(&self, person: &PersonClaims) -> Vec<KeyScope> {
        let theirs = self
            .0
            .iter()
            .filter(|grant| person.has(&grant.claim, &grant.value));
        let mut scopes: Vec<_> = theirs.flat_map(|grant| grant.scopes.clone()).collect();
        scopes.sort();
        scopes.dedup();
        scopes
    }
}

impl PersonGrant {
    fn parse(text: &str) -> Option<Self> {
        let (who, scopes) = text.split_once(": ")?;
        let (claim, value) = who.split_once('=')?;
        let scopes = scopes.split(',').map(str::trim).map(KeyScope::parse);
        Some(Self {
            claim: Some(claim.trim().to_owned()).filter(|claim| !claim.is_empty())?,
            value: Some(value.trim().to_owned()).filter(|value| !value.is_empty())?,
            scopes: scopes.collect::<Option<_>>()?,
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    fn person(claims: Value) -> PersonClaims {
        let Value::Object(claims) = claims else {
            panic!("{claims}")
        };
        PersonClaims(claims)
    }

    #[test]
    fn a_person_has_the_rights_of_all_matching_grants() {
        let text =
            "groups=urn:x:dba: root; email=ann@example.com: read geo://, feed;groups=all: feed";
        let grants = PersonGrants::parse(text).unwrap();
        let scopes = |claims| {
            let scopes = grants.scopes(&person(claims));
            scopes.iter().map(ToString::to_string).collect::<Vec<_>>()
        };
        let ann =
            json!({"email": "ann@example.com", "email_verified": true, "groups": ["all", "other"]});
        assert_eq!(scopes(ann), ["read geo://", "feed"]);
        assert_eq!(scopes(json!({"groups": "urn:x:dba"})), ["root"]);
        for unverified in [json!(false), json!("true"), json!(null)] {
            let claims = json!({"email": "ann@example.com", "email_verified": unverified});
            assert_eq!(scopes(claims), [""; 0]);
        }
        assert_eq!(scopes(json!({"sub": "ann"})), [""; 0]);
    }

    #[test]
    fn a_grant_that_says_nothing_is_none() {
        for wrong in [
            "x",
            "a=b",
            "a=b: ",
            "a=b: teleport",
            "=b: feed",
            "a=: feed",
            "a=b:feed",
        ] {
            assert_eq!(PersonGrants::parse(wrong), None, "{wrong}");
        }
        assert_eq!(PersonGrants::parse(" ; "), Some(PersonGrants::default()));
    }

    #[test]
    fn a_person_is_named_by_verified_email_else_username_else_sub() {
        let ann = json!({
            "email": "ann@x",
            "email_verified": false,
            "preferred_username": "ann",
            "sub": "7",
        });
        assert_eq!(person(ann).name(), Some("ann"));
        assert_eq!(
            person(json!({"email": "ann@x", "email_verified": true, "sub": "7"})).name(),
            Some("ann@x")
        );
        assert_eq!(person(json!({"sub": "7"})).name(), Some("7"));
    }
}

//! The rights of people who log in, derived from the claims in their issuer's tokens.

use api_types::access::{KeyLimits, KeyScope, LimitKind};
use serde_json::{Map, Value};

/// The claims about a person in a login issuer's token.
#[derive(Clone, Debug, PartialEq)]
pub struct PersonClaims(pub Map<String, Value>);

impl PersonClaims {
    /// The person's display name: the verified email address, else the user name, else the issuer's
    /// `sub`.
    pub fn name(&self) -> Option<&str> {
        let text = |claim: &str| self.0.get(claim)?.as_str().filter(|text| !text.is_empty());
        let is_verified = self.is_verified();
        text("email")
            .filter(|_| is_verified)
            .or_else(|| text("preferred_username"))
            .or_else(|| text("sub"))
    }

    /// Adds missing claims from `other`. Never combines `email` with the `email_verified` of a
    /// different address.
    pub fn complete(&mut self, mut other: Self) {
        if !self.0.contains_key("email") {
            self.0.remove("email_verified");
        } else if self.0.get("email") != other.0.get("email") {
            other.0.remove("email_verified");
        }
        for (name, value) in other.0 {
            self.0.entry(name).or_insert(value);
        }
    }

    fn is_verified(&self) -> bool {
        self.0.get("email_verified") == Some(&Value::Bool(true))
    }

    /// Whether a token claim equals `wanted`, or is a list that contains it.
    fn has(&self, claim: &str, wanted: &str) -> bool {
        let is_wanted = |value: &Value| value.as_str() == Some(wanted);
        match find(&self.0, claim) {
            _ if claim == "email" && !self.is_verified() => false,
            Some(Value::Array(values)) => values.iter().any(is_wanted),
            Some(value) => is_wanted(value),
            None => false,
        }
    }
}

/// Finds a claim in a login token by its name, or else by a path like `realm_access.roles`. Names
/// may have dots of their own, like `https://example.com/roles`.
fn find<'a>(claims: &'a Map<String, Value>, path: &str) -> Option<&'a Value> {
    claims.get(path).or_else(|| {
        claims.iter().find_map(|(name, inner)| {
            let rest = path.strip_prefix(name.as_str())?.strip_prefix('.')?;
            find(inner.as_object()?, rest)
        })
    })
}

/// The rights granted to people who log in: `groups=dba: root; email=ann@example.com: read geo://,
/// feed, rate 200`.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct PersonGrants(Vec<PersonGrant>);

/// The rights granted to people whose token has a given claim and value.
#[derive(Clone, Debug, PartialEq, Eq)]
struct PersonGrant {
    claim: String,
    value: String,
    scopes: Vec<KeyScope>,
    limits: KeyLimits,
}

impl PersonGrants {
    /// Parses grants in the syntax of the settings. `size` parses a number of bytes, like `10GiB`.
    pub fn parse(text: &str, size: fn(&str) -> Option<u64>) -> Option<Self> {
        let grants = text.split(';').map(str::trim);
        let grants = grants.filter(|grant| !grant.is_empty());
        grants
            .map(|grant| PersonGrant::parse(grant, size))
            .collect::<Option<_>>()
            .map(Self)
    }

    /// Returns the scopes of all grants that match a person.
    pub fn scopes(&self, person: &PersonClaims) -> Vec<KeyScope> {
        let theirs = self.of(person);
        let mut scopes: Vec<_> = theirs.flat_map(|grant| grant.scopes.clone()).collect();
        scopes.sort();
        scopes.dedup();
        scopes
    }

    /// Returns the highest value that the person's grants set for each limit. A grant that omits a
    /// limit does not lift it.
    pub fn limits(&self, person: &PersonClaims) -> KeyLimits {
        let theirs = self.of(person).map(|grant| grant.limits);
        theirs.fold(KeyLimits::default(), KeyLimits::highest)
    }

    /// Whether any grant depends on a token claim that `person` lacks.
    pub fn need_more_than(&self, person: &PersonClaims) -> bool {
        let lacks = |claim: &str| find(&person.0, claim).is_none();
        let mut claims = self.0.iter().map(|grant| grant.claim.as_str());
        claims.any(|claim| lacks(claim) || (claim == "email" && lacks("email_verified")))
    }

    fn of(&self, person: &PersonClaims) -> impl Iterator<Item = &PersonGrant> {
        let grants = self.0.iter();
        grants.filter(move |grant| person.has(&grant.claim, &grant.value))
    }
}

impl PersonGrant {
    fn parse(text: &str, size: fn(&str) -> Option<u64>) -> Option<Self> {
        let (who, terms) = text.split_once(": ")?;
        let (claim, value) = who.split_once('=')?;
        let mut scopes = Vec::new();
        let mut limits = KeyLimits::default();
        for term in terms.split(',').map(str::trim) {
            let (word, number) = term.split_once(' ').unwrap_or((term, ""));
            let Some(kind) = LimitKind::of_word(word) else {
                scopes.push(KeyScope::parse(term)?);
                continue;
            };
            let number = match kind.is_size {
                true => size(number),
                false => number.parse().ok(),
            };
            *(kind.slot)(&mut limits) = Some(number.filter(|number| *number >= kind.min)?);
        }
        Some(Self {
            claim: Some(claim.trim().to_owned()).filter(|claim| !claim.is_empty())?,
            value: Some(value.trim().to_owned()).filter(|value| !value.is_empty())?,
            // A grant with only limits is invalid: a client could evade it, since the client
            // chooses which claims the node looks up.
            scopes: Some(scopes).filter(|scopes| !scopes.is_empty())?,
            limits,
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

    fn parse(text: &str) -> Option<PersonGrants> {
        PersonGrants::parse(text, |size| size.parse().ok())
    }

    #[test]
    fn a_claim_is_found_by_its_name_or_by_its_path() {
        let ann = person(json!({
            "realm_access": {"roles": ["dba"]},
            "https://example.com/roles": ["dba"],
            "kubernetes.io": {"pod": {"name": "dba"}},
        }));
        for claim in [
            "realm_access.roles",
            "https://example.com/roles",
            "kubernetes.io.pod.name",
        ] {
            assert!(ann.has(claim, "dba"), "{claim}");
        }
        for claim in [
            "roles",
            "realm_access",
            "realm_access.",
            "kubernetes.io.name",
        ] {
            assert!(!ann.has(claim, "dba"), "{claim}");
        }
    }

    #[test]
    fn a_person_has_the_highest_limits_that_their_grants_set() {
        let text = "g=all: feed, rate 10, storage 500; g=bulk: export, rate 90; g=dba: root";
        let limits = |groups| parse(text).unwrap().limits(&person(json!({"g": groups})));
        let both = limits(json!(["all", "bulk", "dba"]));
        assert_eq!((both.requests, both.storage_bytes), (Some(90), Some(500)));
        assert!(limits(json!(["dba"])).is_empty());
    }

    #[test]
    fn user_info_verifies_no_address_but_its_own() {
        let is_verified = |token, info| {
            let mut ann = person(token);
            ann.complete(person(info));
            ann.has("email", "boss@x")
        };
        let verified = |email| json!({"email": email, "email_verified": true});
        assert!(is_verified(json!({}), verified("boss@x")));
        assert!(is_verified(json!({"email": "boss@x"}), verified("boss@x")));
        assert!(!is_verified(json!({"email": "boss@x"}), verified("ann@x")));
        assert!(!is_verified(
            json!({"email_verified": true}),
            json!({"email": "boss@x"})
        ));
    }

    #[test]
    fn a_person_has_the_rights_of_all_matching_grants() {
        let text =
            "groups=urn:x:dba: root; email=ann@example.com: read geo://, feed;groups=all: feed";
        let grants = parse(text).unwrap();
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
            "a=b: rate 5",
            "a=b: feed, rate",
            "a=b: feed, rate 0",
            "a=b: feed, bytes 9",
        ] {
            assert_eq!(parse(wrong), None, "{wrong}");
        }
        assert_eq!(parse(" ; "), Some(PersonGrants::default()));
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

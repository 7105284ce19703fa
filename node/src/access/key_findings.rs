//! Findings about access keys that expire soon.
//!
//! A rotated key expires with the last of its secrets. Login keys raise no finding, since their
//! holders simply log in again.

use ::cluster::findings::{Code, Finding};
use api_types::access::{ClientKey, KEY_WARNING_MS};
use std::collections::BTreeMap;

/// Maximum number of keys listed in one finding.
const NAMED_MAX: usize = 5;
const HOUR_MS: u64 = 3_600_000;

/// Returns the expiry findings for `keys` at `now_ms`. An open cluster has none.
pub(crate) fn of_keys(keys: &[ClientKey], now_ms: u64) -> Vec<Finding> {
    let end = |key: &ClientKey| key.expires_at.unwrap_or(u64::MAX);
    let mut families = BTreeMap::<_, Vec<_>>::new();
    for key in keys.iter().filter(|key| key.person.is_none()) {
        families.entry(key.family()).or_default().push(key);
    }
    // For each key family: the secret that expires last, and when the first was created.
    let lasting = families.values().filter_map(|family| {
        let secrets = family.iter().copied();
        let made_at = secrets.clone().map(|key| key.created_at).min()?;
        let secrets = secrets.filter(|key| key.revoked_at.is_none() && key.lasts(now_ms));
        Some((secrets.max_by_key(|key| end(key))?, made_at))
    });
    let mut lasting: Vec<_> = lasting.collect();
    lasting.sort_by_key(|(key, _)| end(key));
    let last_root = lasting
        .iter()
        .map(|(key, _)| *key)
        .rfind(|key| key.is_root());
    let mut ending = BTreeMap::<_, Vec<_>>::new();
    for (key, made_at) in lasting {
        let left_ms = end(key).saturating_sub(now_ms);
        let code = if left_ms > KEY_WARNING_MS {
            break;
        } else if last_root.is_some_and(|root| root.id == key.id) {
            Code::LastRootKeyExpires
        } else if end(key).saturating_sub(made_at) > KEY_WARNING_MS {
            Code::KeyExpires
        } else {
            Code::TemporaryKeyExpires
        };
        let named = format!("`{}` in {}", key.name, span(left_ms));
        ending.entry(code).or_default().push(named);
    }
    let finding = |(code, mut named): (Code, Vec<String>)| {
        let who = match (code == Code::LastRootKeyExpires, named.len()) {
            (true, _) => "the last root key expires".to_owned(),
            (false, 1) => "an access key expires".to_owned(),
            (false, count) => format!("{count} access keys expire, soonest first"),
        };
        named.truncate(NAMED_MAX);
        Finding::new(code, None, format!("{who}: {}", named.join(", ")))
    };
    let no_root = (last_root.is_none() && !keys.is_empty()).then(|| {
        Finding::new(
            Code::NoRootKey,
            None,
            "every root key has expired or been revoked",
        )
    });
    ending.into_iter().map(finding).chain(no_root).collect()
}

fn span(ms: u64) -> String {
    match ms / HOUR_MS {
        0 => format!("{} min", ms.div_ceil(60_000)),
        hours @ 1..48 => format!("{hours} h"),
        hours => format!("{} days", hours / 24),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use api_types::access::{KeyId, KeyLimits, KeyScope, NewKey};

    const DAY_MS: u64 = 24 * HOUR_MS;

    /// Builds a key that is created on day `made` and expires on day `ends`.
    fn key(id: u8, scope: KeyScope, made: u64, ends: Option<u64>) -> ClientKey {
        let new = NewKey {
            name: format!("k{id}"),
            scopes: vec![scope],
            limits: KeyLimits::default(),
            family: None,
            person: None,
            expires_at: ends.map(|day| day * DAY_MS),
        };
        ClientKey::issue(new, (KeyId([id; 8]), [id; 32]), made * DAY_MS).0
    }

    fn found(keys: &[&ClientKey], day: u64) -> String {
        let keys: Vec<_> = keys.iter().copied().cloned().collect();
        let findings = of_keys(&keys, day * DAY_MS).into_iter();
        let lines = findings.map(|finding| format!("{}: {}", finding.code, finding.what));
        lines.collect::<Vec<_>>().join("\n")
    }

    #[test]
    fn a_key_is_warned_of_for_two_weeks_unless_it_has_a_successor_that_lasts() {
        let root = key(1, KeyScope::Root, 0, None);
        let app = key(2, KeyScope::Feed, 0, Some(90));
        let warning = "key_expires: an access key expires: `k2` in 10 days";
        assert_eq!(found(&[&root, &app], 75), "");
        assert_eq!(found(&[&root, &app], 80), warning);
        assert_eq!(found(&[&root, &app], 90), "");
        let mut next = key(3, KeyScope::Feed, 79, Some(90));
        next.family = Some(app.id.clone());
        assert!(found(&[&root, &app, &next], 80).starts_with("key_expires: an access key"));
        next.expires_at = Some(180 * DAY_MS);
        assert_eq!(found(&[&root, &app, &next], 80), "");
        let mut brief = key(4, KeyScope::Feed, 80, Some(81));
        assert!(found(&[&root, &brief], 80).starts_with("temporary_key_expires"));
        brief.person = Some("ann".to_owned());
        assert_eq!(found(&[&root, &brief], 80), "");
    }

    #[test]
    fn the_last_root_key_is_warned_of_before_and_after_its_end() {
        let root = key(1, KeyScope::Root, 0, Some(3));
        let mut other = key(2, KeyScope::Root, 0, None);
        assert!(found(&[&root, &other], 0).starts_with("temporary_key_expires"));
        other.revoked_at = Some(DAY_MS);
        let warning = "last_root_key_expires: the last root key expires: `k1` in 3 days";
        assert_eq!(found(&[&root, &other], 0), warning);
        assert_eq!(
            found(&[&root, &other], 3),
            "no_root_key: every root key has expired or been revoked"
        );
        assert_eq!(found(&[], 3), "");
    }
}

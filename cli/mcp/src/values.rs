//! Formats values for agents. User-written text is quoted, so it cannot pose as the server's.

use super::authors::quoted;
use super::size::{MENTION_BYTES_MAX, cut};
use api_types::acts::AffectedClaim;
use api_types::answer::{Claim, ClaimObject, ListedValue, ShownPeriod};
use terminal::escaping::printable;
use terminal::text::grouped;

/// A claim or list item that has a value.
pub(super) trait Valued {
    /// The value, its unit and its period.
    fn parts(&self) -> (&ClaimObject, Option<&str>, Option<&ShownPeriod>);
}

impl Valued for Claim {
    fn parts(&self) -> (&ClaimObject, Option<&str>, Option<&ShownPeriod>) {
        (&self.object, self.unit.as_deref(), self.period.as_ref())
    }
}

impl Valued for AffectedClaim {
    fn parts(&self) -> (&ClaimObject, Option<&str>, Option<&ShownPeriod>) {
        (&self.object, self.unit.as_deref(), self.period.as_ref())
    }
}

impl Valued for ListedValue {
    fn parts(&self) -> (&ClaimObject, Option<&str>, Option<&ShownPeriod>) {
        (&self.object, self.unit.as_deref(), None)
    }
}

/// Formats one value, or several as a list. Values are truncated before any is omitted.
pub(super) fn values<V: Valued>(list: &[&V], bytes_max: usize) -> String {
    let share = (bytes_max / list.len().max(1)).max(MENTION_BYTES_MAX);
    let value = |valued: &&V| {
        let (object, unit, during) = valued.parts();
        let value = printable(&object.value().to_string(), false).into_owned();
        let unit = unit
            .map(|it| format!(" {}", quoted(it)))
            .unwrap_or_default();
        format!("{}{unit}{}", cut(value, share), period(during))
    };
    if let [only] = list {
        return value(only);
    }
    let mut shown = Vec::new();
    let mut bytes = 0;
    for text in list.iter().map(value) {
        if bytes > bytes_max {
            shown.push(format!(
                "… {} more",
                grouped((list.len() - shown.len()) as u64)
            ));
            break;
        }
        bytes += text.len() + ", ".len();
        shown.push(text);
    }
    format!("[{}]", shown.join(", "))
}

/// Formats a subject or a predicate. It is quoted if it could pass for more than one name.
pub(super) fn name(name: &str) -> String {
    let is_plain = |it: char| it.is_alphanumeric() || "_-./:@#%+".contains(it);
    match name.chars().all(is_plain) {
        true => name.to_owned(),
        false => serde_json::json!(name).to_string(),
    }
}

/// Formats a period as a suffix in brackets. The label is quoted unless it is like `2020-Q1`.
pub(super) fn period(period: Option<&ShownPeriod>) -> String {
    let is_plain = |label: &str| {
        label.starts_with(|it: char| it.is_ascii_digit())
            && label.len() <= "2020-12-31".len()
            && label
                .chars()
                .all(|it| it.is_ascii_alphanumeric() || it == '-')
    };
    match period.map(|it| it.label.as_str()) {
        None => String::new(),
        Some(label) if is_plain(label) => format!(" [{label}]"),
        Some(label) => format!(" [period {}]", quoted(label)),
    }
}

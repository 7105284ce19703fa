//! A validity period, as shown to clients.

use crate::time::{period, valid_time, valid_time_text};
use model::ValidTime;
use model::compat::AFTER_DAY_CODES;
use model::record::Validity;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

/// A period of validity. Clients show its label, and send its other fields back as they are.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct ShownPeriod {
    /// A human-readable label: the source's name for the period, or else its year or its bounds.
    #[schema(examples("2019"))]
    pub label: String,
    /// The start of the period, in milliseconds since the Unix epoch; omitted if unbounded.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub valid_from: Option<i64>,
    /// The exclusive end of the period; omitted if unbounded.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub valid_to: Option<i64>,
    /// A time within the period, in the format of the `valid_at` parameter.
    #[schema(examples("2019-01-01T00:00:00Z"))]
    pub valid_at: String,
}

impl ShownPeriod {
    /// Describes a validity period, labelled `name` if given. Returns `None` if it is unbounded.
    pub fn of(validity: Validity, name: Option<&str>) -> Option<Self> {
        Some(Self {
            valid_at: moment_text(validity)?,
            label: name.map_or_else(|| label(validity), str::to_owned),
            valid_from: validity.from().map(ValidTime::ms),
            valid_to: validity.to().map(ValidTime::ms),
        })
    }

    /// The inverse of [`ShownPeriod::of`]; `None` if the period is empty or a bound is out of
    /// range.
    pub fn validity(&self) -> Option<Validity> {
        let end = |ms: Option<i64>| ms.map_or(Some(None), |ms| ValidTime::from_ms(ms).map(Some));
        Validity::new(end(self.valid_from)?, end(self.valid_to)?).ok()
    }
}

fn label(validity: Validity) -> String {
    let text = |time| valid_time_text(time).replace("T00:00:00Z", "");
    // A signed `valid_from` of 0 decodes as the earliest day code, but was meant as unbounded.
    let from = validity.from().filter(|from| *from > ValidTime::MIN);
    match (from.map(text), validity.to().map(text)) {
        (None, None) => "always".to_owned(),
        (None, Some(to)) => format!("before {to}"),
        (Some(from), None) => format!("from {from}"),
        (Some(from), Some(to)) => match from.strip_suffix("-01-01") {
            Some(year) if period(year) == Some(validity) => year.to_owned(),
            Some(_) | None => format!("from {from}, before {to}"),
        },
    }
}

/// Formats a time within the period for `valid_at`. That parameter interprets the first twelve
/// minutes of 1970 as day codes, so they are avoided if possible.
fn moment_text(validity: Validity) -> Option<String> {
    let moment = validity.moment()?;
    let mut texts = [moment, ValidTime::EPOCH, AFTER_DAY_CODES]
        .into_iter()
        .map(valid_time_text);
    let inside = texts.find(|text| valid_time(text).is_some_and(|read| validity.contains(read)));
    Some(inside.unwrap_or_else(|| valid_time_text(moment)))
}

#[test]
fn a_period_has_true_dates_and_a_moment_that_reads_back() {
    let at = ValidTime::from_ms;
    for (validity, label) in [
        (period("1950").unwrap(), "1950"),
        (period("1950").unwrap().for_format(2).unwrap(), "1950"),
        (period("1970").unwrap(), "1970"),
        (Validity::from_signed(Some(0), None).unwrap(), "always"),
        (
            period("1950-Q1").unwrap(),
            "from 1950-01-01, before 1950-04-01",
        ),
        (Validity::new(None, at(0)).unwrap(), "before 1970-01-01"),
        (
            Validity::new(at(1000), None).unwrap(),
            "from 1970-01-01T00:00:01Z",
        ),
    ] {
        let shown = ShownPeriod::of(validity, None).unwrap();
        assert_eq!(
            (shown.label.as_str(), shown.validity()),
            (label, Some(validity))
        );
        assert!(
            validity.contains(valid_time(&shown.valid_at).unwrap()),
            "{shown:?}"
        );
    }
    assert_eq!(ShownPeriod::of(Validity::default(), Some("1950")), None);
}

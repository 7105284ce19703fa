//! A period of validity as clients are told it.

use model::ValidTime;
use model::record::Validity;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

/// A period of validity. Clients show its label, and send its other fields back as they are.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct ShownPeriod {
    /// For people: as a source wrote it, else by its ends.
    #[schema(examples("2019"))]
    pub label: String,
    /// Its first moment, in milliseconds since the Unix epoch; omitted if it has no beginning.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub valid_from: Option<i64>,
    /// The first moment after it; omitted if it has no end.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub valid_to: Option<i64>,
    /// A moment in it, as the parameter `valid_at` takes one.
    #[schema(examples("2019-01-01T00:00:00Z"))]
    pub valid_at: String,
}

impl ShownPeriod {
    /// A validity under the name that a source gave it, if one did. Nothing for all time.
    pub fn of(validity: Validity, name: Option<&str>) -> Option<Self> {
        let by_ends = match (validity.from().map(printed), validity.to().map(printed)) {
            (None, None) => return None,
            (None, Some(to)) => format!("before {to}"),
            (Some(from), None) => format!("from {from}"),
            (Some(from), Some(to)) => format!("from {from}, before {to}"),
        };
        Some(Self {
            label: name.map_or_else(|| by_ends.replace("T00:00:00Z", ""), str::to_owned),
            valid_from: validity.from().map(|from| from.ms().cast_signed()),
            valid_to: validity.to().map(|to| to.ms().cast_signed()),
            valid_at: printed(validity.moment()?),
        })
    }

    /// The inverse of [`ShownPeriod::of`]; nothing if it ends before it begins.
    pub fn validity(&self) -> Option<Validity> {
        let time = |ms: i64| ValidTime::from_ms(ms.try_into().ok()?);
        Validity::new(self.valid_from.and_then(time), self.valid_to.and_then(time)).ok()
    }
}

fn printed(time: ValidTime) -> String {
    let civil = jiff::Timestamp::from_millisecond(time.ms().cast_signed());
    civil.map_or_else(|_| time.ms().to_string(), |civil| civil.to_string())
}

//! Lists in an answer: the order of the values that hold, and the statements that compete.

use super::{Claim, ClaimObject, Decided, Decimal, Tier};
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

/// The order of the values that hold. Before lens version 6 only with `statements=true`.
#[derive(Debug, Default, Serialize, Deserialize, ToSchema)]
pub struct HeldList {
    /// The claims that hold, in the order of their list and with its repeats. Omitted if they are
    /// just `winner`, then `beside`.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub held: Option<Vec<Claim>>,
    /// True if the order counts: the same values in another order are another answer.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub ordered: bool,
}

/// All that some authors state on a question.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct ShownStatement {
    /// The values in the order of their list, with its repeats: the first thousand.
    pub values: Vec<ListedValue>,
    /// How many more there are.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub values_left_out: Option<usize>,
    /// True if the order counts.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub ordered: bool,
    /// The weighted share of authors that state it, 0 to 1; null if no author has any weight.
    #[schema(value_type = Option<f64>)]
    pub share: Option<Decimal>,
    /// The sum of its authors' weights.
    #[schema(value_type = f64)]
    pub weight: Decimal,
    /// The authors that state it, ascending.
    pub authors: Vec<String>,
    /// The ids of their claims, list by list.
    pub claims: Vec<String>,
}

/// One value of a statement.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct ListedValue {
    /// The value.
    pub object: ClaimObject,
    /// The unit of a number: that of its claim, else that of the predicate.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false, examples("kg"))]
    pub unit: Option<String>,
}

impl HeldList {
    fn or<'a>(
        &'a self,
        winner: Option<&'a Claim>,
        beside: &'a [Claim],
    ) -> impl Iterator<Item = &'a Claim> + Clone {
        let first = winner.filter(|_| self.held.is_none());
        first
            .into_iter()
            .chain(self.held.as_deref().unwrap_or(beside))
    }
}

impl Decided {
    /// The claims that hold, in the order of their list and with its repeats.
    pub fn held(&self) -> impl Iterator<Item = &Claim> + Clone {
        self.list.or(self.winner.as_ref(), &self.beside)
    }
}

impl Tier {
    /// The claims that hold in the tier, in the order of their list and with its repeats.
    pub fn held(&self) -> impl Iterator<Item = &Claim> + Clone {
        self.list.or(Some(&self.winner), &self.beside)
    }
}

//! List-valued answers: the order of the winning values, and the competing statements.

use super::{Claim, ClaimObject, Decided, Decimal, Tier};
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

/// The order of the winning values. Before lens version 6, present only with `statements=true`.
#[derive(Debug, Default, Serialize, Deserialize, ToSchema)]
pub struct HeldList {
    /// The winning claims in list order, including duplicates. Omitted if they equal `winner`
    /// followed by `beside`.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub held: Option<Vec<Claim>>,
    /// True if order matters: the same values in another order are a different answer.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub ordered: bool,
}

/// A complete list of values that one or more authors state on a question.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct ShownStatement {
    /// The first 1,000 values in list order, including duplicates.
    pub values: Vec<ListedValue>,
    /// How many values were omitted from `values`.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub values_left_out: Option<usize>,
    /// True if the order of the values matters.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub ordered: bool,
    /// The weighted share of authors who make this statement, 0 to 1; null if no author has any
    /// weight.
    #[schema(value_type = Option<f64>)]
    pub share: Option<Decimal>,
    /// The total weight of the statement's authors.
    #[schema(value_type = f64)]
    pub weight: Decimal,
    /// The authors who make this statement, ascending.
    pub authors: Vec<String>,
    /// The ids of the authors' claims, one list after another.
    pub claims: Vec<String>,
}

/// One value of a statement.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct ListedValue {
    /// One of the typed values that the statement lists.
    pub object: ClaimObject,
    /// The unit of a number, from its claim or else from the predicate's definition.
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
    /// The winning claims in list order, including duplicates.
    pub fn held(&self) -> impl Iterator<Item = &Claim> + Clone {
        self.list.or(self.winner.as_ref(), &self.beside)
    }
}

impl Tier {
    /// The tier's winning claims in list order, including duplicates.
    pub fn held(&self) -> impl Iterator<Item = &Claim> + Clone {
        self.list.or(Some(&self.winner), &self.beside)
    }
}

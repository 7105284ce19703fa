//! The aliases that count.

use super::Word;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

/// One page of the aliases that count.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct Aliases {
    /// In the order of their ids.
    pub aliases: Vec<AliasShape>,
    /// Where the next page begins; null on the last page.
    pub cursor: Option<String>,
}

/// A curator's statement that two names mean the same.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
#[schema(as = ListedAlias)]
pub struct AliasShape {
    /// The record that says so.
    pub id: String,
    /// What the names are: `subject` or `predicate`.
    #[schema(value_type = String, examples("subject"))]
    pub kind: Word,
    /// The other name.
    pub from: String,
    /// The preferred name.
    pub to: String,
}

//! The list of aliases in force.

use super::Word;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

/// One page of the aliases in force.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct Aliases {
    /// The aliases, sorted by id.
    pub aliases: Vec<AliasShape>,
    /// Where the next page begins; null on the last page.
    pub cursor: Option<String>,
}

/// A curator's statement that two names mean the same.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
#[schema(as = ListedAlias)]
pub struct AliasShape {
    /// The id of the alias record.
    pub id: String,
    /// The kind of name: `subject` or `predicate`.
    #[schema(value_type = String, examples("subject"))]
    pub kind: Word,
    /// The alternative name.
    pub from: String,
    /// The preferred name.
    pub to: String,
}

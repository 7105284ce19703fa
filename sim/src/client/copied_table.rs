//! A copy of the resolved table, maintained from its change feed.

use serde_json::Value;
use std::collections::BTreeMap;

/// Query parameters that select the table to copy.
pub const TABLE_TERMS: &str = "marks=true";

/// The rows of each subject that has any.
pub type CopiedRows = BTreeMap<String, Vec<Value>>;

/// A subscriber's copy of the resolved table.
#[derive(Debug, Default)]
pub struct CopiedTable {
    /// The copy's current rows.
    pub rows: CopiedRows,
    /// Describes the last change whose `before` rows did not match the copy, if any.
    pub fault: Option<String>,
}

impl CopiedTable {
    /// Applies one line of the change feed: a reset or a batch of changes. Ignores other lines.
    pub fn apply(&mut self, line: &Value) {
        if line.get("reset").is_some() {
            self.rows.clear();
        }
        for change in line
            .get("changes")
            .and_then(Value::as_array)
            .into_iter()
            .flatten()
        {
            let rows = |name: &str| change.get(name).and_then(Value::as_array);
            let subject = change
                .get("subject")
                .map(Value::to_string)
                .unwrap_or_default();
            let had = self.rows.remove(&subject).unwrap_or_default();
            if rows("before").is_some_and(|before| *before != had) {
                self.fault = Some(format!(
                    "a copy with rows {had:?} got the mismatched change {change}"
                ));
            }
            if let Some(rows) = rows("rows").filter(|it| !it.is_empty()) {
                self.rows.insert(subject, rows.clone());
            }
        }
    }
}

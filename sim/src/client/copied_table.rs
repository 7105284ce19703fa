//! A copy of the resolved table, kept from its changes.

use serde_json::Value;
use std::collections::BTreeMap;

/// Which table is copied.
pub const TABLE_TERMS: &str = "marks=true";

/// The rows of each subject that has any.
pub type CopiedRows = BTreeMap<String, Vec<Value>>;

/// See the module.
#[derive(Debug, Default)]
pub struct CopiedTable {
    /// What it has.
    pub rows: CopiedRows,
    /// A change that named other rows than the copy had.
    pub fault: Option<String>,
}

impl CopiedTable {
    /// Applies a line, if it is a batch of changes.
    pub(super) fn apply(&mut self, line: &Value) {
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
                self.fault = Some(format!("a copy with {had:?} got {change}"));
            }
            if let Some(rows) = rows("rows").filter(|it| !it.is_empty()) {
                self.rows.insert(subject, rows.clone());
            }
        }
    }
}

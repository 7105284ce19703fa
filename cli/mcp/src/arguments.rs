//! Parses tool arguments leniently, as models write them: `5.0` and `"5"` are integers, and null or
//! an empty string means omitted. Only claim values keep their JSON type.

use super::prefix::PrefixScope;
use host::text_input::composed;
use model::record::Object;
use rmcp::model::JsonObject;
use serde_json::Value;
use signing::options::object;
use signing::refused;
use terminal::failure::CommandFailure;
use terminal::time_flags;

/// Maximum number of values in one call. Their claims go to the node in one request.
const VALUES_MAX: usize = 256;
/// Maximum number of entries in a page.
const LIMIT_MAX: usize = 100;

/// The definition of one of a tool's parameters.
pub(super) struct ToolField {
    pub(super) name: &'static str,
    pub(super) about: &'static str,
    pub(super) kind: FieldKind,
    pub(super) is_required: bool,
}

/// The type of a tool parameter.
#[derive(Clone, Copy)]
pub(super) enum FieldKind {
    Text,
    Number,
    Integer,
    Boolean,
    /// The value of a claim, or a list of them.
    Values,
}

impl ToolField {
    /// Defines an optional text parameter.
    pub(super) const fn text(name: &'static str, about: &'static str) -> Self {
        Self {
            name,
            about,
            kind: FieldKind::Text,
            is_required: false,
        }
    }

    pub(super) const fn of(self, kind: FieldKind) -> Self {
        Self { kind, ..self }
    }

    pub(super) const fn required(self) -> Self {
        Self {
            is_required: true,
            ..self
        }
    }
}

/// Arguments that have all required fields, and no unknown one.
pub(super) struct ToolArguments {
    given: JsonObject,
    /// The subjects that the field `prefix` selects. The server sets it before a tool runs.
    pub(super) scope: PrefixScope,
}

impl ToolArguments {
    pub(super) fn checked(
        fields: &[ToolField],
        mut given: JsonObject,
    ) -> Result<Self, CommandFailure> {
        given.retain(|_, value| !value.is_null());
        let names: Vec<_> = fields.iter().map(|field| field.name).collect();
        if let Some(unknown) = given.keys().find(|name| !names.contains(&name.as_str())) {
            let names = names.join(", ");
            return Err(usage(format!("there is no field {unknown}, only {names}")));
        }
        for ToolField {
            name,
            about,
            is_required,
            ..
        } in fields
        {
            match given.get(*name) {
                None if *is_required => return Err(usage(format!("{name} is missing: {about}"))),
                // A list of subjects would become one subject with brackets in its name.
                Some(Value::Array(_) | Value::Object(_))
                    if [
                        "subject", "prefix", "tail", "property", "columns", "where", "order",
                        "count_by",
                    ]
                    .contains(name) =>
                {
                    return Err(usage(format!("{name}: expected one text")));
                }
                _ => {}
            }
        }
        Ok(Self {
            given,
            scope: PrefixScope::default(),
        })
    }

    /// Whether the field is present, even if it is empty.
    pub(super) fn has(&self, name: &str) -> bool {
        self.given.contains_key(name)
    }

    /// Returns a field as NFC-normalised text, the form that is signed; `None` if absent or empty.
    pub(super) fn text(&self, name: &str) -> Option<String> {
        let value = self.given.get(name)?;
        let text = value.as_str().map_or_else(|| value.to_string(), composed);
        Some(text).filter(|text| !text.is_empty())
    }

    /// Returns a text field, and fails if it is absent or empty.
    pub(super) fn name(&self, name: &str) -> Result<String, CommandFailure> {
        self.text(name)
            .ok_or_else(|| usage(format!("{name} is empty")))
    }

    pub(super) fn is_set(&self, name: &str) -> Result<bool, CommandFailure> {
        match self.text(name).map(|text| text.to_lowercase()).as_deref() {
            None | Some("false") => Ok(false),
            Some("true") => Ok(true),
            Some(_) => Err(usage(format!("{name}: expected true or false"))),
        }
    }

    pub(super) fn number(&self, name: &str) -> Result<Option<f64>, CommandFailure> {
        let number = self.text(name).map(|text| text.parse()).transpose();
        number.map_err(|_no_number| usage(format!("{name}: expected a number")))
    }

    /// Returns the field `limit`, capped at the maximum page size.
    pub(super) fn limit(&self, default: usize) -> Result<usize, CommandFailure> {
        let Some(limit) = self.number("limit")? else {
            return Ok(default);
        };
        // A whole number prints without a fraction.
        let whole = limit.to_string().parse::<usize>().ok();
        let limit = whole.filter(|limit| *limit > 0).map(|it| it.min(LIMIT_MAX));
        limit.ok_or_else(|| usage(format!("limit: expected a whole number, 1 to {LIMIT_MAX}")))
    }

    /// The field `value`: no values if it is left out, else at least one.
    pub(super) fn values(&self) -> Result<Vec<Object>, CommandFailure> {
        match self.given.get("value") {
            None => Ok(Vec::new()),
            Some(Value::Array(list)) if (1..=VALUES_MAX).contains(&list.len()) => {
                list.iter().map(typed).collect()
            }
            Some(Value::Array(_)) => Err(usage(format!(
                "value: expected a list of 1 to {VALUES_MAX} values. `add` makes a longer one, \
                 and `forget` without a value removes all"
            ))),
            Some(value) => Ok(vec![typed(value)?]),
        }
    }

    /// Converts `as_of`, `valid_at`, `prefix` and `cursor`, where given, to query parameters.
    pub(super) fn parameters(&self) -> Vec<(&'static str, String)> {
        let given = ["as_of", "valid_at", "cursor"].into_iter();
        let parameter = |name| {
            let text = self.text(name)?;
            let Ok(text) = match name {
                "as_of" => time_flags::for_stamp_parameter(&text),
                "valid_at" => time_flags::for_time_parameter(&text),
                _ => Ok(text),
            };
            Some((name, text))
        };
        given
            .filter_map(parameter)
            .chain(self.scope.terms())
            .collect()
    }
}

/// Converts JSON to a claim value. A string that looks like a number stays text.
fn typed(value: &Value) -> Result<Object, CommandFailure> {
    let object = match value {
        Value::String(text) => object(text, Some("Text")),
        Value::Number(number) => object(&number.to_string(), Some("Number")),
        Value::Bool(boolean) => Ok(Object::Boolean(*boolean)),
        Value::Null | Value::Array(_) | Value::Object(_) => {
            let expected = "value: expected a text, a number, true or false, or a list of them. \
                            Give each field of an object a property of its own";
            return Err(usage(expected.to_owned()));
        }
    };
    object.map_err(|refusal| refused(&refusal))
}

fn usage(message: String) -> CommandFailure {
    CommandFailure::Usage(message)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::tools::TOOLS;
    use serde_json::json;

    fn checked(tool: &str, given: Value) -> Result<ToolArguments, String> {
        let tool = TOOLS.iter().find(|known| known.name == tool).unwrap();
        let given = serde_json::from_value(given).unwrap();
        ToolArguments::checked(tool.fields, given).map_err(|failure| failure.to_string())
    }

    #[test]
    fn a_value_keeps_the_type_that_it_was_sent_with() {
        let values = |value: Value| {
            let given = json!({"subject": "a", "property": "b", "value": value});
            checked("remember", given).unwrap().values()
        };
        let typed = values(json!(["7", 5.0, true, ""])).unwrap();
        assert!(matches!(
            typed.as_slice(),
            [
                Object::Text(_),
                Object::Number(_),
                Object::Boolean(true),
                Object::Text(_)
            ]
        ));
        for wrong in [json!([]), json!([["a"]]), json!([null]), json!({"a": 1})] {
            assert!(
                values(wrong)
                    .unwrap_err()
                    .to_string()
                    .starts_with("value: ")
            );
        }
    }

    #[test]
    fn arguments_are_read_as_models_write_them() {
        for (limit, expected) in [
            (json!(5.0), Some(5)),
            (json!("5"), Some(5)),
            (json!(1_000), Some(LIMIT_MAX)),
            (json!(""), Some(10)),
            (json!(null), Some(10)),
            (json!(0), None),
            (json!(1.5), None),
        ] {
            let given = checked("search", json!({"words": ["a", "b"], "limit": limit}));
            assert_eq!(given.unwrap().limit(10).ok(), expected, "{limit}");
        }
        assert!(checked("forget", json!({"subject": "a", "reason": {"code": 1}})).is_ok());
    }

    #[test]
    fn a_wrong_call_is_refused_with_the_cause() {
        for (given, expected) in [
            (
                json!({"subject": "a", "predicate": "b"}),
                "there is no field predicate, only subject, tail, property, as_of, valid_at, \
                 cursor, incoming",
            ),
            (json!({"subject": ["a"]}), "subject: expected one text"),
        ] {
            assert_eq!(checked("ask", given).err().as_deref(), Some(expected));
        }
        assert_eq!(
            checked("forget", json!({})).err().as_deref(),
            Some("subject is missing: The entity, like project://apollo")
        );
    }
}

//! Converts JSON parameters such as `{"subject":"a","vector":[1,0.5]}` to a query string.

use crate::json::path::JsonPath;
use crate::json::reader::JsonReader;
use model::{InputRefusal, RefusalCode};

const EXPECTED: &str = "a string, a number, or an array of numbers";

/// Converts a JSON object of parameters to a query string. Values may be strings, numbers (kept as
/// written) or arrays of numbers.
///
/// # Errors
///
/// Returns an [`InputRefusal`] if the JSON is malformed or a value has another type. Parameter
/// names are not checked here.
pub fn parse_question(bytes: &[u8]) -> Result<String, InputRefusal> {
    let mut query = String::new();
    let mut reader = JsonReader::new(bytes)?;
    reader.object(JsonPath::Body, |reader, key| {
        let path = JsonPath::Field(key);
        let value = match reader.peek() {
            Some(b'"') => reader.string(path)?.into_owned(),
            Some(b'[') => {
                let mut numbers = Vec::new();
                reader.array(path, |reader, position| {
                    numbers.push(reader.number(JsonPath::Element(&path, position))?);
                    Ok(())
                })?;
                numbers.join(",")
            }
            Some(b'-' | b'0'..=b'9') => reader.number(path)?.to_owned(),
            _ => {
                reader.skip(path)?;
                return Err(path.refuse(RefusalCode::WrongType, EXPECTED));
            }
        };
        query.extend([encoded(key).as_str(), "=", encoded(&value).as_str(), "&"]);
        Ok(())
    })?;
    reader.end()?;
    Ok(query)
}

/// Percent-encodes everything that has a meaning in a query string.
fn encoded(text: &str) -> String {
    let mut encoded = String::with_capacity(text.len());
    push_encoded(text, &mut encoded);
    encoded
}

/// Appends `text`, percent-encoded for a query string.
pub fn push_encoded(text: &str, out: &mut String) {
    for byte in text.bytes() {
        match byte {
            b'a'..=b'z' | b'A'..=b'Z' | b'0'..=b'9' | b'-' | b'.' | b'_' | b'~' | b'/' | b':' => {
                out.push(char::from(byte));
            }
            _ => out.push_str(&format!("%{byte:02X}")),
        }
    }
}

#[test]
fn a_question_in_json_says_the_same_as_one_in_an_address() {
    let parse = |text: &str| parse_question(text.as_bytes());
    let asked = r#"{"subject":"a &b","vector":[1,-0.5e3],"limit":5}"#;
    assert_eq!(
        parse(asked).unwrap(),
        "subject=a%20%26b&vector=1%2C-0.5e3&limit=5&"
    );
    assert_eq!(parse("{}").unwrap(), "");
    for (text, code) in [
        ("[]", RefusalCode::WrongType),
        (r#"{"limit":true}"#, RefusalCode::WrongType),
        (r#"{"vector":["1"]}"#, RefusalCode::WrongType),
        (r#"{"vector":[1,]}"#, RefusalCode::MalformedJson),
        (r#"{"limit":1}}"#, RefusalCode::MalformedJson),
    ] {
        assert_eq!(parse(text).unwrap_err().code, code, "{text}");
    }
}

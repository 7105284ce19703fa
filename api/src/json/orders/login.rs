//! From `{"id_token":"eyJ…"}` to the tokens of somebody who logs in.

use crate::access::LoginTokens;
use crate::json::path::JsonPath;
use crate::json::reader::JsonReader;
use model::{InputRefusal, RefusalCode};

const TOKEN: &str = "a token of the issuer: three parts with dots between them";

/// Reads `id_token`, and `access_token` if there is one.
///
/// # Errors
///
/// A [`InputRefusal`] that names the first rule broken and the field.
pub fn parse_login(bytes: &[u8]) -> Result<LoginTokens, InputRefusal> {
    let mut id_token = None;
    let mut access_token = None;
    let mut reader = JsonReader::new(bytes)?;
    reader.object(JsonPath::Body, |reader, key| {
        let path = JsonPath::Field(key);
        let token = match key {
            "id_token" => &mut id_token,
            "access_token" => &mut access_token,
            _ => {
                let expected = "`id_token` and `access_token`";
                return Err(path.refuse(RefusalCode::UnknownField, expected));
            }
        };
        let text = reader.string(path)?.into_owned();
        if key == "id_token" && text.split('.').count() != 3 {
            return Err(path.refuse(RefusalCode::UnknownValue, TOKEN));
        }
        match token.replace(text) {
            Some(_) => Err(path.refuse(RefusalCode::DuplicateKey, "every key once")),
            None => Ok(()),
        }
    })?;
    reader.end()?;
    let missing = || JsonPath::Field("id_token").refuse(RefusalCode::MissingField, TOKEN);
    Ok(LoginTokens {
        id_token: id_token.ok_or_else(missing)?,
        access_token,
    })
}

#[test]
fn a_login_is_an_id_token_and_perhaps_an_access_token() {
    let tokens = parse_login(br#"{"access_token":"x","id_token":"a.b.c"}"#).unwrap();
    assert_eq!(tokens.id_token, "a.b.c");
    assert_eq!(tokens.access_token.as_deref(), Some("x"));
    for (text, code) in [
        (r#"{}"#, RefusalCode::MissingField),
        (r#"{"id_token":"a"}"#, RefusalCode::UnknownValue),
        (r#"{"token":"a.b.c"}"#, RefusalCode::UnknownField),
        (
            r#"{"id_token":"a.b.c","id_token":"a.b.c"}"#,
            RefusalCode::DuplicateKey,
        ),
    ] {
        assert_eq!(
            parse_login(text.as_bytes()).unwrap_err().code,
            code,
            "{text}"
        );
    }
}

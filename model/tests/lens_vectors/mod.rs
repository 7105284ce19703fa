//! Checks the answers of lenses against `vectors/lenses*.json`, which other languages must pass.
//!
//! Each case holds claims, terms, their context, and one expected answer per lens; claims are
//! identified by index. Everything except the expected answers is edited directly in the file.
//! `UPDATE_VECTORS=1 cargo test -p model lens_vectors::` regenerates the answers. Those of existing
//! cases may only change with a new `LensVersion`.

mod answers;
mod claims;
mod context;
mod together;

use answers::{appraised, resolution};
use model::lens::{Lens, LensVersion, StoredClaim, resolve};
use serde_json::{Value as Json, json};
use std::path::PathBuf;

fn text<'j>(json: &'j Json, key: &str) -> &'j str {
    json[key]
        .as_str()
        .unwrap_or_else(|| panic!("{key} in {json}"))
}

/// The elements of a list, which may be left out.
fn list(json: &Json) -> impl Iterator<Item = &Json> {
    json.as_array().into_iter().flatten()
}

/// The entries of an object, which may be left out.
fn entries(json: &Json) -> impl Iterator<Item = (&String, &Json)> {
    json.as_object().into_iter().flatten()
}

/// Returns the case with the answers that the current code computes.
fn answered(mut case: Json, version: LensVersion) -> Json {
    let archives: Vec<_> = list(&case["claims"]).map(claims::archive).collect();
    let claims: Vec<StoredClaim<'_>> = list(&case["claims"])
        .zip(&archives)
        .map(claims::view)
        .collect();
    let terms = claims::terms(&case["terms"]);
    let known = &case["context"];
    let mut context = context::context(known, &claims, terms.as_of);
    context.standing.lenses.version = version;
    let lenses =
        Lens::all().filter(|lens| !lens.epoch_aware || known["superseded_epochs"].is_object());
    let answer = |lens: Lens| {
        (
            lens.as_str().to_owned(),
            resolution(&resolve(lens, &claims, &terms, &context)),
        )
    };
    let expected = lenses.map(answer).collect();
    if !known.is_null() {
        let none = resolve(model::lens::Rule::None.into(), &claims, &terms, &context);
        case["appraised"] = none.appraisals.iter().map(appraised).collect();
    }
    case["expected"] = Json::Object(expected);
    case
}

/// Formats the vector file with one line per claim and answer, to keep diffs readable.
fn written(file: &Json) -> String {
    let lines = |items: Vec<String>| items.join(",\n");
    let case = |case: &Json| {
        let each = |key: &str| lines(list(&case[key]).map(Json::to_string).collect());
        let pairs = |key: &str| {
            lines(
                entries(&case[key])
                    .map(|(name, of)| format!("{}:{of}", json!(name)))
                    .collect(),
            )
        };
        let name = &case["name"];
        let terms = &case["terms"];
        let claims = each("claims");
        let expected = pairs("expected");
        let known = || {
            format!(
                "\"context\":{{\n{}}},\n\"appraised\":[\n{}],\n",
                pairs("context"),
                each("appraised")
            )
        };
        let context = if case["context"].is_null() {
            String::new()
        } else {
            known()
        };
        format!(
            "{{\"name\":{name},\"terms\":{terms},\"claims\":[\n{claims}],\n\
             {context}\"expected\":{{\n{expected}}}}}"
        )
    };
    let about = &file["about"];
    let version = &file["lens_version"];
    let cases = lines(file["cases"].as_array().unwrap().iter().map(case).collect());
    format!("{{\"about\":{about},\n\"lens_version\":{version},\n\"cases\":[\n{cases}]}}\n")
}

#[test]
fn lenses_answer_as_the_vector_files_say() {
    check("vectors/lenses.json", LensVersion::V5);
    check("vectors/lenses-6.json", LensVersion::V6);
    check("vectors/lenses-7.json", LensVersion::V7);
}

#[test]
fn version_7_answers_a_question_without_lists_like_version_6() {
    let file: Json = include_str!("../../vectors/lenses-6.json").parse().unwrap();
    let cases = file["cases"].as_array().unwrap().iter();
    for case in cases.filter(|it| !it["claims"].to_string().contains("position")) {
        assert_eq!(answered(case.clone(), LensVersion::V7), *case);
    }
}

fn check(file: &str, version: LensVersion) {
    let path = PathBuf::from(env!("CARGO_MANIFEST_DIR")).join(file);
    let file: Json = serde_json::from_str(&std::fs::read_to_string(&path).unwrap()).unwrap();
    let kept = file["cases"].as_array().unwrap();
    let cases: Vec<_> = kept
        .iter()
        .map(|case| answered(case.clone(), version))
        .collect();
    let version = version.number();
    if std::env::var_os("UPDATE_VECTORS").is_some() {
        let anew = json!({ "about": file["about"], "lens_version": version, "cases": cases });
        std::fs::write(&path, written(&anew)).unwrap();
        return;
    }
    assert_eq!(file["lens_version"], version);
    assert!(!cases.is_empty());
    for (case, kept) in cases.iter().zip(kept) {
        assert_eq!(
            case,
            kept,
            "the case {:?} is answered otherwise; see the head of this test",
            text(case, "name")
        );
    }
}

//! Patterns for columns and cells: `*` stands for any text and `?` for one character.

/// Whether a text has a wildcard.
pub(crate) fn is_pattern(text: &str) -> bool {
    text.contains(['*', '?'])
}

/// Whether `text` matches `pattern`. Case is ignored only if the pattern has a wildcard.
pub(crate) fn matches(pattern: &str, text: &str) -> bool {
    if !is_pattern(pattern) {
        return pattern == text;
    }
    let pattern = pattern.to_lowercase();
    let text = text.to_lowercase();
    let mut parts = pattern.split('*');
    let Some(mut rest) = parts.next().and_then(|first| after(first, &text)) else {
        return false;
    };
    let Some(last) = parts.next_back() else {
        return rest.is_empty();
    };
    for part in parts {
        match endings(rest).find_map(|ending| after(part, ending)) {
            Some(left) => rest = left,
            None => return false,
        }
    }
    endings(rest).any(|ending| after(last, ending) == Some(""))
}

/// Strips a prefix that matches `part`, in which `?` is any character; `None` if it does not match.
fn after<'t>(part: &str, text: &'t str) -> Option<&'t str> {
    let mut letters = text.chars();
    let fits = |wanted| {
        letters
            .next()
            .is_some_and(|one| wanted == '?' || wanted == one)
    };
    part.chars().all(fits).then_some(letters.as_str())
}

/// Iterates over all suffixes of `text`, including the empty one.
fn endings(text: &str) -> impl Iterator<Item = &str> {
    (0..=text.len()).filter_map(|at| text.get(at..))
}

#[test]
fn wildcards_stand_for_any_text_or_one_character() {
    for (pattern, text, is_match) in [
        ("total pop*", "Total Population (thousands)", true),
        ("201?", "2019", true),
        ("201?", "2019 [YR2019]", false),
        ("*é?*x", "été x", true),
        ("a*a", "a", false),
        ("*b*c", "abcb", false),
        ("*", "", true),
        ("Name", "name", false),
    ] {
        assert_eq!(matches(pattern, text), is_match, "{pattern} {text}");
    }
}

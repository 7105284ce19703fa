//! Formats errors for display.

use std::error::Error;

/// Formats an error and its causes as one line.
pub fn chain(error: &dyn Error) -> String {
    let mut text = error.to_string();
    for cause in std::iter::successors(error.source(), |error| (*error).source()) {
        // Some libraries print the cause within their own message.
        let cause = cause.to_string();
        if !text.ends_with(&cause) {
            text = format!("{text}: {cause}");
        }
    }
    text
}

#[test]
fn a_cause_that_a_message_ends_with_is_not_repeated() {
    #[derive(Debug)]
    struct Caused(&'static str, Option<Box<Self>>);
    impl std::fmt::Display for Caused {
        fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
            f.write_str(self.0)
        }
    }
    impl Error for Caused {
        fn source(&self) -> Option<&(dyn Error + 'static)> {
            Some(self.1.as_deref()?)
        }
    }
    let wrap = |cause, text| Some(Box::new(Caused(text, cause)));
    let error = ["refused", "bucket: refused", "no backup"].into_iter();
    let error = error.fold(None, wrap).unwrap();
    assert_eq!(chain(&error), "no backup: bucket: refused");
}

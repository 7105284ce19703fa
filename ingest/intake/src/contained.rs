//! Calls into libraries that panic on some damaged files.

use crate::table::TableError;
use std::cell::Cell;
use std::panic::{self, AssertUnwindSafe};
use std::sync::Once;

thread_local! {
    static IS_CONTAINED: Cell<bool> = const { Cell::new(false) };
}

/// Runs `read`, and turns a panic into an error without printing it. Other panics still print.
///
/// After an error, the reader that `read` used may be inconsistent and must not be used again.
pub(crate) fn contained<T>(read: impl FnOnce() -> Result<T, TableError>) -> Result<T, TableError> {
    static HOOK: Once = Once::new();
    HOOK.call_once(|| {
        let print = panic::take_hook();
        panic::set_hook(Box::new(move |panic| {
            if !IS_CONTAINED.get() {
                print(panic);
            }
        }));
    });
    let was_contained = IS_CONTAINED.replace(true);
    let result = panic::catch_unwind(AssertUnwindSafe(read));
    IS_CONTAINED.set(was_contained);
    result.unwrap_or_else(|panic| {
        let text = panic.downcast_ref::<String>().map(String::as_str);
        let why = text.or_else(|| panic.downcast_ref::<&str>().copied());
        Err(TableError::damaged(
            why.unwrap_or("the file cannot be decoded"),
        ))
    })
}

#[test]
fn a_panic_becomes_an_error_with_its_message() {
    let error = contained::<()>(|| panic!("offset {}", -1)).unwrap_err();
    assert_eq!(error.to_string(), "it is damaged: offset -1");
    assert!(!IS_CONTAINED.get());
}

//! Converts the errors and panics of an index engine into [`IndexError`].
//!
//! Both engines sometimes panic on a damaged folder, and the process must survive to rebuild the
//! index. Nothing is retried here.

use super::{IndexEngine, IndexError};
use std::any::Any;
use std::panic::{AssertUnwindSafe, catch_unwind};

/// Runs an engine call and converts its error or panic. `doing` names the operation in the error.
///
/// Unwind safety: after a panic the engine is never called again, since the store gives the index
/// up.
pub(super) fn guarded<T, E: std::error::Error + Send + Sync + 'static>(
    engine: IndexEngine,
    doing: &'static str,
    call: impl FnOnce() -> Result<T, E>,
) -> Result<T, IndexError> {
    match catch_unwind(AssertUnwindSafe(call)) {
        Ok(result) => result.map_err(|source| IndexError::Broken {
            engine,
            doing,
            source: Box::new(source),
        }),
        Err(panic) => Err(IndexError::Panicked {
            engine,
            doing,
            message: message_of(panic.as_ref()),
        }),
    }
}

fn message_of(panic: &(dyn Any + Send)) -> String {
    let text = panic.downcast_ref::<&str>().map(|text| (*text).to_owned());
    text.or_else(|| panic.downcast_ref::<String>().cloned())
        .unwrap_or_else(|| "no message".to_owned())
}

#[test]
fn a_panic_becomes_an_error_with_its_message() {
    let panicked =
        guarded::<(), std::io::Error>(IndexEngine::Sled, "open", || panic!("page {} is gone", 7));
    assert_eq!(
        panicked.unwrap_err().to_string(),
        "the sled index panicked while trying to open: page 7 is gone"
    );
}

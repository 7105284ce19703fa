//! Shares work out among the cores.

use std::num::NonZeroUsize;
use std::ops::Range;
use std::panic::resume_unwind;
use std::thread;

/// Minimum number of items that are worth a thread.
const PART_ITEMS_MIN: usize = 2_000;

/// Calls `work` for consecutive parts of `0..count`, and concatenates the results in order. So the
/// result does not depend on the number of cores.
pub(crate) fn in_parts<Output: Send>(
    count: usize,
    work: impl Fn(Range<usize>) -> Vec<Output> + Sync,
) -> Vec<Output> {
    let cores = thread::available_parallelism().map_or(1, NonZeroUsize::get);
    let size = count.div_ceil(cores).max(PART_ITEMS_MIN);
    let work = &work;
    thread::scope(|scope| {
        let starts = (size..count).step_by(size);
        let later = starts.map(|at| scope.spawn(move || work(at..count.min(at + size))));
        let later = Vec::from_iter(later);
        let mut all = work(0..count.min(size));
        for part in later {
            all.extend(part.join().unwrap_or_else(|panic| resume_unwind(panic)));
        }
        all
    })
}

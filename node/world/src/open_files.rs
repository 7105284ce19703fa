//! The process's open file descriptors and their limit. Connections use descriptors too, so some
//! are reserved for the log and the index.
//!
//! See getrlimit(2). A new file gets the lowest free descriptor, so a new connection's descriptor
//! is a lower bound on the number of open files.

use cluster::findings::OpenFiles;
use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};
use std::os::fd::{AsFd, AsRawFd};

/// The directory that lists this process's file descriptors.
const LISTED: &str = if cfg!(target_os = "linux") {
    "/proc/self/fd"
} else {
    "/dev/fd"
};
/// A platform cap on the open file limit. macOS defaults to 256 files and reports no hard limit,
/// but may refuse more than its `OPEN_MAX`.
const SYSTEM_MAX: Option<u64> = if cfg!(target_os = "macos") {
    Some(10_240)
} else {
    None
};
/// Number of file descriptors reserved for the log and the index, capped at a quarter of the limit.
const RESERVE: u64 = 256;

/// Raises the soft limit on open files as far as the system allows; the low default exists only for
/// old programs. Returns the resulting limit, or `None` if unlimited.
pub fn raise_limit() -> Option<u64> {
    let limit = getrlimit(Resource::Nofile);
    let wanted = raised(limit, SYSTEM_MAX);
    if wanted != limit
        && let Err(error) = setrlimit(Resource::Nofile, wanted)
    {
        tracing::info!(?limit, %error, "cannot raise the limit on open files");
        return limit.current;
    }
    wanted.current
}

/// The number of open files; `None` if the system does not report it.
pub fn count() -> Option<OpenFiles> {
    let max = getrlimit(Resource::Nofile).current?;
    let open = match std::fs::read_dir(LISTED) {
        Ok(files) => files.count() as u64,
        Err(error) if is_for_want_of_files(&error) => max,
        Err(_) => return None,
    };
    Some(OpenFiles {
        open,
        max,
        reserve: reserve(max),
    })
}

/// Whether a newly accepted connection leaves enough file descriptors for the log and the index.
pub(crate) fn has_room(connection: &impl AsFd) -> bool {
    let number = u64::try_from(connection.as_fd().as_raw_fd()).unwrap_or(u64::MAX);
    // The node reports itself not ready before this threshold, so load balancers move to other
    // nodes before connections are rejected.
    getrlimit(Resource::Nofile)
        .current
        .is_none_or(|max| number < max - reserve(max) / 2)
}

fn reserve(max: u64) -> u64 {
    RESERVE.min(max / 4)
}

fn is_for_want_of_files(error: &std::io::Error) -> bool {
    use rustix::io::Errno;
    error.raw_os_error().is_some_and(|code| {
        [Errno::MFILE, Errno::NFILE]
            .iter()
            .any(|errno| errno.raw_os_error() == code)
    })
}

/// The highest limit to ask for. It is never lower than the present one.
fn raised(limit: Rlimit, system_max: Option<u64>) -> Rlimit {
    let ceiling = limit.maximum.into_iter().chain(system_max).min();
    let current = limit.current.zip(ceiling).map(|(now, most)| now.max(most));
    Rlimit { current, ..limit }
}

#[test]
fn the_limit_rises_to_what_the_system_grants_and_never_falls() {
    let limit = |current, maximum, system| raised(Rlimit { current, maximum }, system).current;
    assert_eq!(limit(Some(1024), Some(524_288), None), Some(524_288));
    assert_eq!(limit(Some(1024), None, None), None);
    assert_eq!(limit(Some(256), None, Some(10_240)), Some(10_240));
    assert_eq!(limit(Some(256), Some(512), Some(10_240)), Some(512));
    assert_eq!(limit(Some(65_536), None, Some(10_240)), Some(65_536));
}

#[test]
fn this_process_has_files_open_and_room_for_more() {
    let Some(OpenFiles { open, max, reserve }) = count() else {
        return;
    };
    assert!(
        open >= 3 && open + reserve <= max,
        "{open} of {max}, {reserve} in reserve"
    );
    assert!(has_room(&std::io::stderr()));
}

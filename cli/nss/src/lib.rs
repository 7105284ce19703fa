//! Keeps a static program from loading the machine's name service modules.
//!
//! A static glibc still loads the modules that `/etc/nsswitch.conf` lists, such as `myhostname`.
//! They load a second C library, and crash on its thread-local storage, as
//! `tests/trials/static_nss.py` shows. This crate holds the only unsafe code of the workspace.

/// Restricts a static glibc to its built-in name services: files and DNS. Does nothing in other
/// builds. Call it first in `main`.
pub fn use_built_in_services() {
    #[cfg(all(target_os = "linux", target_env = "gnu"))]
    if cfg!(target_feature = "crt-static") {
        configure(c"hosts", c"files dns");
        configure(c"passwd", c"files");
        configure(c"group", c"files");
    }
}

#[cfg(all(target_os = "linux", target_env = "gnu"))]
#[expect(
    unsafe_code,
    reason = "glibc has no variable or file of a process for this"
)]
fn configure(database: &'static std::ffi::CStr, services: &'static std::ffi::CStr) {
    use std::ffi::{c_char, c_int};
    unsafe extern "C" {
        fn __nss_configure_lookup(database: *const c_char, services: *const c_char) -> c_int;
    }
    // SAFETY: the declaration is that of <nss.h>, and both strings end in NUL and are never freed.
    let status = unsafe { __nss_configure_lookup(database.as_ptr(), services.as_ptr()) };
    assert_eq!(status, 0, "glibc knows {database:?} and {services:?}");
}

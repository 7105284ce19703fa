//! Tells a release build its commit. Other builds do without, so that a commit rebuilds nothing.
//! Links a debug build so that it starts quickly.
//!
//! Cargo compiles a whole package again after its build script has run, so this one has no library.

use std::env;
use std::process::Command;

fn main() {
    println!("cargo::rerun-if-env-changed=STEMEDB_COMMIT");
    let given = env::var("STEMEDB_COMMIT").ok().filter(|it| !it.is_empty());
    if let Some(commit) = given.or_else(checked_out) {
        println!("cargo::rustc-env=STEMEDB_BUILD_COMMIT={commit}");
    }
    // The tests start the program thousands of times, and an unoptimised one has 600,000 addresses
    // to relocate. Programs that ship stay position-independent.
    if is("PROFILE", "debug") && is("CARGO_CFG_TARGET_ENV", "gnu") {
        println!("cargo::rustc-link-arg-bins=-no-pie");
    }
}

fn is(variable: &str, value: &str) -> bool {
    env::var(variable).is_ok_and(|it| it == value)
}

fn checked_out() -> Option<String> {
    if !is("PROFILE", "release") {
        return None;
    }
    // Sources that were unpacked inside another repository do not have its commit.
    git(&["ls-files", "--error-unmatch", "build.rs"])?;
    for changing in ["HEAD", "logs/HEAD"] {
        let path = git(&["rev-parse", "--git-path", changing])?;
        if std::path::Path::new(&path).exists() {
            println!("cargo::rerun-if-changed={path}");
        }
    }
    git(&["rev-parse", "--short=8", "HEAD"])
}

fn git(arguments: &[&str]) -> Option<String> {
    let output = Command::new("git").args(arguments).output().ok()?;
    let text = String::from_utf8(output.stdout).ok()?;
    output.status.success().then(|| text.trim().to_owned())
}

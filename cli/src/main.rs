//! The program `stemedb`.

const _: () = assert!(
    !node::HAS_PLANTED_BUGS || cfg!(clippy), // lints look at both
    "planted bugs are for the simulation: the program never has them"
);

mod pages;

use commands::NodeFunctions;
use mimalloc::MiMalloc;
use node::release::ProgramBuild;
use std::process::ExitCode;

/// A write takes some hundred allocations, most of them freed on another thread: the system's
/// allocator took a seventh of a node's time, and that of a static build much more.
#[global_allocator]
static ALLOCATOR: MiMalloc = MiMalloc;

fn main() -> ExitCode {
    static_nss::use_built_in_services();
    let build = ProgramBuild {
        commit: option_env!("STEMEDB_BUILD_COMMIT"),
        pages: pages::PAGES,
    };
    build.install();
    // Its shells allow 256 files: too few for the connections of `mcp` or `cluster bench`.
    if cfg!(target_os = "macos") {
        node_world::open_files::raise_limit();
    }
    commands::run(std::env::args_os(), NodeFunctions::REAL)
}

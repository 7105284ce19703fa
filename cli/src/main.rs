//! The program `stemedb`.

const _: () = assert!(
    !node::HAS_PLANTED_BUGS || cfg!(clippy), // clippy may enable them
    "planted bugs are for the simulation: the program never has them"
);

mod pages;

use commands::NodeFunctions;
use mimalloc::MiMalloc;
use node::release::ProgramBuild;
use std::process::ExitCode;

/// A write makes on the order of a hundred allocations, mostly freed on another thread. The system
/// allocator costs a seventh of a node's CPU time, and much more in a static build.
#[global_allocator]
static ALLOCATOR: MiMalloc = MiMalloc;

fn main() -> ExitCode {
    static_nss::use_built_in_services();
    let build = ProgramBuild {
        commit: option_env!("STEMEDB_BUILD_COMMIT"),
        pages: pages::PAGES,
    };
    build.install();
    // macOS shells allow 256 open files: too few for the connections of `mcp` or `cluster bench`.
    if cfg!(target_os = "macos") {
        node_world::open_files::raise_limit();
    }
    commands::run(std::env::args_os(), NodeFunctions::REAL)
}
